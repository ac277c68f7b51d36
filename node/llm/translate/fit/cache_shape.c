/* Measures the beginning of a request, in any client's dialect. */
#include "base/body/bulk.h"
#include "base/check.h"
#include "node/llm/dialect/dialog.h"
#include "node/llm/translate/fit/cache.h"

#define SHAPE_MESSAGES_MAX      64
#define SHAPE_START_BYTES       512
#define SHAPE_ENDS_MESSAGES_MAX 1024
#define SHAPE_HASH_BYTES_MAX    (128u << 10) /* Of each part of a prompt. */
#define SHAPE_QUESTION_BYTES    1024

static size_t shape_size(struct body v)
{
    return body_is_given(v) ? body_size(v) : 0;
}

static void shape_read_messages(enum dialect d, struct body list, struct cache_shape *s)
{
    bool has_question = false, has_reply = false;
    struct body_iter it;

    for (body_iter_init(&it, list);
         s->turn != CACHE_TURN_LATER && body_next(&it) && it.no < SHAPE_MESSAGES_MAX;) {
        const enum dialog_role role = dialog_role_of(d, it.value);
        const bool is_client = role != DIALOG_SYSTEM && role != DIALOG_ASSISTANT;
        if (role == DIALOG_SYSTEM && !body_is_given(s->first)) {
            s->system = s->system_bytes > 0 ? s->system : it.value;
            s->system_bytes += body_size(it.value);
            continue;
        }
        s->first = body_is_given(s->first) ? s->first : it.value;
        if (is_client && has_reply) {
            s->turn = s->turn == CACHE_TURN_FIRST ? CACHE_TURN_SECOND : CACHE_TURN_LATER;
        }
        has_question = has_question || is_client;
        has_reply = role == DIALOG_SYSTEM ? has_reply : role == DIALOG_ASSISTANT && has_question;
        if (s->turn == CACHE_TURN_FIRST && !has_reply) {
            s->opening_bytes += body_size(it.value);
        }
    }
}

void cache_shape_read(enum dialect d, struct body request, struct cache_shape *ret)
{
    const struct body messages = dialog_messages(d, request);

    *ret = (struct cache_shape){.tools = body_get(request, "tools")};
    ret->system = dialog_system(d, request);
    ret->tools_bytes = body_is_given(body_get(ret->tools, "0")) ? body_size(ret->tools) : 0;
    ret->system_bytes = shape_size(ret->system);
    if (body_type(messages) == BODY_STRING) {
        ret->first = messages;
        ret->opening_bytes = body_size(messages);
    }
    ret->dialect = d;
    ret->messages = messages;
    shape_read_messages(d, messages, ret);
}

static bool shape_add_piece(void *arg, struct slice piece)
{
    struct buf *out = arg;
    const size_t room = out->n < SHAPE_START_BYTES ? SHAPE_START_BYTES - out->n : 0;

    buf_add_slice(out, slice_of(piece.p, piece.n < room ? piece.n : room));
    return piece.n < room;
}

void cache_shape_add_start(const struct cache_shape *s, struct buf *out)
{
    if (s->tools_bytes > 0) {
        body_add_json(body_head(s->tools, SHAPE_START_BYTES), out);
    } else {
        body_string_while(dialog_first_text(s->system_bytes > 0 ? s->system : s->first),
                          shape_add_piece, out);
    }
}

/* --- prefixes --- */

/* Sizes of beginnings of the list of messages; 0 where there is no such message. */
struct shape_ends {
    size_t system;    /* Up to the last of the leading system messages. */
    size_t client[3]; /* Up to the end of each of the client's last turns, the latest first. */
    size_t reply;     /* Up to the reply before the client's last turn. */
    struct body last; /* The client's last message. */
};

static bool shape_read_ends(const struct cache_shape *s, size_t messages_max, struct shape_ends *e)
{
    size_t reply = 0;
    struct body_iter it;

    *e = (struct shape_ends){0};
    if (body_type(s->messages) != BODY_ARRAY) {
        e->client[0] = shape_size(s->messages);
        return true;
    }
    for (body_iter_init(&it, s->messages); body_next(&it);) {
        const size_t end = body_offset(it.value) + body_size(it.value) - body_offset(s->messages);
        const enum dialog_role role = dialog_role_of(s->dialect, it.value);
        if (it.no >= messages_max) {
            return false;
        }
        if (role == DIALOG_ASSISTANT) {
            reply = end;
        } else if (role != DIALOG_SYSTEM) {
            if (reply > e->client[0]) {
                e->client[2] = e->client[1];
                e->client[1] = e->client[0];
                e->reply = reply;
            }
            e->client[0] = end;
            e->last = it.value;
        } else if (reply + e->client[0] == 0) {
            e->system = end;
        }
    }
    return true;
}

/* Hashes the first @bytes of @v. Of a very long text, only the beginning and the size count. */
static uint64_t shape_hash(struct body v, size_t bytes, uint64_t seed)
{
    struct buf text;
    uint64_t hash;

    if (bytes == 0) {
        return seed;
    }
    buf_init(&text, SIZE_MAX / 2);
    body_add_json(body_head(v, bytes < SHAPE_HASH_BYTES_MAX ? bytes : SHAPE_HASH_BYTES_MAX), &text);
    buf_add_u64le(&text, bytes);
    hash = slice_hash(buf_slice(&text), seed);
    buf_deinit(&text);
    return hash;
}

bool cache_shape_prefixes(const struct cache_shape *s, unsigned marks, uint64_t seed,
                          struct cache_prefixes *ret)
{
    static const unsigned readers[] = {CACHE_AT_END, CACHE_AT_PREVIOUS, CACHE_AT_PREVIOUS};
    const size_t head_bytes = s->tools_bytes + s->system_bytes;
    uint64_t id = shape_hash(s->tools, s->tools_bytes, seed);
    struct shape_ends e;

    ret->n = 0;
    if (!shape_read_ends(s, SHAPE_ENDS_MESSAGES_MAX, &e)) {
        return false;
    }
    if (marks & CACHE_AT_TOOLS) {
        ret->of[ret->n++] = (struct cache_prefix){id, s->tools_bytes, CACHE_AT_TOOLS};
    }
    id = shape_hash(s->messages, e.system, shape_hash(s->system, shape_size(s->system), id));
    if (marks & CACHE_AT_SYSTEM) {
        ret->of[ret->n++] = (struct cache_prefix){id, head_bytes, CACHE_AT_SYSTEM};
    }
    /* A client that rewrites its last message still reads what the request before has marked. */
    for (size_t i = ARRAY_LEN(e.client); i-- > 0;) {
        if (e.client[i] > 0 && (marks & readers[i])) {
            ret->of[ret->n++] =
                (struct cache_prefix){shape_hash(s->messages, e.client[i], id),
                                      head_bytes + e.client[i] - e.system, readers[i]};
        }
    }
    return true;
}

/* A request with tools usually continues, whatever it begins with. */
bool cache_shape_examples(const struct cache_shape *s, uint64_t seed, struct cache_examples *ret)
{
    struct shape_ends e;

    if (s->turn == CACHE_TURN_FIRST || s->tools_bytes > 0 ||
        !shape_read_ends(s, SHAPE_MESSAGES_MAX, &e)) {
        return false;
    }
    ret->id = shape_hash(s->messages, e.reply, seed);
    ret->question = shape_hash(e.last, SHAPE_QUESTION_BYTES, ret->id + e.client[0]);
    return true;
}
