/* Reads `contents` and `systemInstruction` from a Gemini request. */
#include <stdlib.h>

#include "base/json.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/gemini/gemini.h"

#define REASONING_BYTES_MAX (64u << 20)

/* What a result can name its call by. */
enum contents_key { CONTENTS_ID, CONTENTS_NAME, CONTENTS_KEYS_ };

/* An earlier tool call, remembered so that a result without an ID can be matched to it. */
struct contents_call {
    struct contents_call *next;
    struct slice keys[CONTENTS_KEYS_];
    size_t no;
    bool answered;
};
/* An index has the calls of a group, sorted by one of their keys and then by their position. */
struct contents_entry {
    struct slice key;
    struct contents_call *call;
    size_t skip; /* If the call is answered, so are the next ones, up to this entry. */
};
struct contents {
    struct conv *c;
    struct conv_turn *turn;
    /* Clients send stream chunks back unmerged, so reasoning accumulates here until a signature or
     * another kind of part ends it. */
    struct conv_part *reasoning;
    struct buf text; /* The text of that reasoning. */
    /* The latest group of tool calls. Results usually follow in order, so searches start at
     * `from`. */
    struct contents_call *calls, **last, *from;
    size_t n_calls;
    struct contents_entry *index[CONTENTS_KEYS_]; /* Built for the first result out of order. */
    bool in_results;
};

static int contents_bad(const struct contents *r, size_t at, const char *expected,
                        const char *member)
{
    return conv_invalid(r->c, expected, "contents[%u].parts[%zu]%s", r->turn->at, at, member);
}

static struct conv_part *contents_add(struct contents *r, enum conv_kind kind, size_t at)
{
    struct conv_part *p = conv_add(r->c, r->turn, kind);

    p->at = (unsigned)at;
    return p;
}

/* --- reasoning --- */

static void contents_reasoning_end(struct contents *r)
{
    if (r->reasoning != NULL) {
        r->reasoning->text = arena_slice(r->c->arena, buf_slice(&r->text));
        r->reasoning = NULL;
        buf_clear(&r->text);
    }
}

static void contents_reasoning(struct contents *r, size_t at, struct slice text,
                               struct slice signature)
{
    bool redacted;

    if (r->reasoning == NULL) {
        r->reasoning = contents_add(r, CONV_THINKING, at);
    }
    buf_add_slice(&r->text, text);
    if (signature.n > 0) {
        r->reasoning->vendor = gemini_signature_of(r->c->arena, &signature, &redacted);
        r->reasoning->signature = signature;
        r->reasoning->redacted = redacted;
        contents_reasoning_end(r);
    }
}

/* --- images, audio and documents --- */

static enum conv_kind contents_kind(struct slice mime)
{
    return slice_starts(mime, SLICE("image/"))   ? CONV_IMAGE
           : slice_starts(mime, SLICE("audio/")) ? CONV_AUDIO
                                                 : CONV_FILE;
}

static int contents_blob(struct contents *r, struct conv_part *within, yyjson_val *blob, size_t at)
{
    struct slice mime = take_str(r->c, blob, "mimeType");
    enum conv_kind kind = contents_kind(mime);
    struct conv_part *p =
        within != NULL ? conv_add_within(r->c, within, kind) : contents_add(r, kind, at);

    p->mime = mime;
    p->name = take_str(r->c, blob, "displayName");
    p->data = gemini_base64(r->c->arena, take_str(r->c, blob, "data"));
    if (p->data.n == 0 || mime.n == 0) {
        return contents_bad(r, at, "an object with mimeType and data", ".inlineData");
    }
    if (slice_starts(mime, SLICE("video/"))) {
        return settings_refuse_part(r->c, p, "it does not accept video");
    }
    return kind == CONV_IMAGE ? conv_check_image(r->c, p) : 0;
}

static int contents_file(struct contents *r, struct conv_part *within, yyjson_val *file, size_t at)
{
    struct slice mime = take_str(r->c, file, "mimeType");
    struct slice uri = take_str(r->c, file, "fileUri");
    struct conv_part *p = within != NULL ? conv_add_within(r->c, within, contents_kind(mime))
                                         : contents_add(r, contents_kind(mime), at);

    p->mime = mime;
    p->name = take_str(r->c, file, "displayName");
    if (slice_starts(mime, SLICE("video/"))) {
        return settings_refuse_part(r->c, p, "it does not accept video");
    }
    if (slice_search(uri, SLICE("generativelanguage.googleapis.com/")) < uri.n) {
        return settings_refuse_part(
            r->c, p, "only Google models can read files uploaded to Google; send the file inline");
    }
    return conv_read_url(p, uri) ? 0 : contents_bad(r, at, "a URL", ".fileData.fileUri");
}

/* --- tool calls and results --- */

static void contents_called(struct contents *r, const struct conv_part *p)
{
    struct contents_call *call = arena_zalloc(r->c->arena, sizeof *call);

    if (r->in_results || r->calls == NULL) {
        r->in_results = false;
        r->last = &r->calls;
        r->from = call;
        r->n_calls = 0;
        r->index[CONTENTS_ID] = r->index[CONTENTS_NAME] = NULL;
    }
    call->keys[CONTENTS_ID] = p->id;
    call->keys[CONTENTS_NAME] = p->tool;
    call->no = r->n_calls++;
    *r->last = call;
    r->last = &call->next;
}

static int contents_call(struct contents *r, yyjson_val *call, size_t at, struct slice signature)
{
    yyjson_val *args = take_any(r->c, call, "args");
    struct conv_part *p = contents_add(r, CONV_CALL, at);

    p->tool = take_str(r->c, call, "name");
    p->id = take_str(r->c, call, "id");
    if (p->id.n == 0) {
        p->id = slice_str(arena_printf(r->c->arena, "call_%u_%zu", r->turn->at, at));
    }
    if (signature.n > 0) {
        p->vendor = gemini_signature_of(r->c->arena, &signature, &p->redacted);
        p->signature = signature;
    }
    if (p->tool.n == 0 || (args != NULL && !yyjson_is_obj(args))) {
        return contents_bad(r, at, "an object with a name and an args object", ".functionCall");
    }
    p->args = yyjson_is_obj(args) ? conv_json(r->c, args) : SLICE("{}");
    contents_called(r, p);
    return 0;
}

static int contents_order(const struct contents_entry *e, struct slice key, size_t no)
{
    const int order = slice_cmp(e->key, key);

    return order != 0 ? order : (e->call->no > no) - (e->call->no < no);
}

static int contents_compare(const void *a, const void *b)
{
    const struct contents_entry *other = b;

    return contents_order(a, other->key, other->call->no);
}

static struct contents_entry *contents_index(struct contents *r, enum contents_key k)
{
    struct contents_entry *index = r->index[k];

    if (index == NULL) {
        index = r->index[k] = arena_alloc(r->c->arena, r->n_calls * sizeof *index);
        for (struct contents_call *call = r->calls; call != NULL; call = call->next) {
            index[call->no] = (struct contents_entry){.key = call->keys[k], .call = call};
        }
        qsort(index, r->n_calls, sizeof *index, contents_compare);
        for (size_t i = 0; i < r->n_calls; i++) {
            index[i].skip = i + 1;
        }
    }
    return index;
}

/* Returns the first unanswered call with @key from the position @no on, or NULL. */
static struct contents_call *contents_search(struct contents *r, enum contents_key k,
                                             struct slice key, size_t no)
{
    struct contents_entry *index = contents_index(r, k);
    size_t at = 0, end = r->n_calls;

    while (at < end) {
        const size_t middle = at + (end - at) / 2;
        if (contents_order(&index[middle], key, no) < 0) {
            at = middle + 1;
        } else {
            end = middle;
        }
    }
    while (end < r->n_calls && index[end].call->answered) {
        end = index[end].skip;
    }
    while (at < end) { /* The next search passes these in one step. */
        const size_t next = index[at].skip;
        index[at].skip = end;
        at = next;
    }
    return end < r->n_calls && slice_eq(index[end].key, key) ? index[end].call : NULL;
}

/* Marks the call of @result as answered and returns its ID. IDs are optional, even within one
 * conversation. A result without one belongs to the next unanswered call of the same name. */
static struct slice contents_answer(struct contents *r, const struct conv_part *result)
{
    const enum contents_key k = result->id.n > 0 ? CONTENTS_ID : CONTENTS_NAME;
    const struct slice key = result->id.n > 0 ? result->id : result->tool;
    struct contents_call *call = r->from;

    r->in_results = true;
    if (call != NULL && (call->answered || !slice_eq(call->keys[k], key))) {
        call = contents_search(r, k, key, call->no);
    }
    if (call == NULL && r->calls != NULL) {
        call = contents_search(r, k, key, 0);
    }
    if (call == NULL) {
        return result->id;
    }
    call->answered = true;
    r->from = call->next;
    return call->keys[CONTENTS_ID];
}

/* SDKs wrap a value that is not an object, as in {"result": "..."}. This unwraps it. */
static void contents_output(struct contents *r, struct conv_part *result, yyjson_val *response)
{
    static const char *const names[] = {"error", "result", "output"};
    struct conv_part *p = conv_add_within(r->c, result, CONV_TEXT);

    for (size_t i = 0; i < 3 && yyjson_obj_size(response) == 1; i++) {
        yyjson_val *v = yyjson_obj_get(response, names[i]);
        if (v != NULL) {
            result->failed = i == 0;
            response = v;
            break;
        }
    }
    if (!take_text(r->c, p, response)) {
        p->text = response != NULL ? conv_json(r->c, response) : SLICE("{}");
    }
}

static int contents_result(struct contents *r, yyjson_val *result, size_t at)
{
    struct conv_part *p = contents_add(r, CONV_RESULT, at);
    yyjson_val *part;
    size_t i, n;
    int rv = 0;

    p->tool = take_str(r->c, result, "name");
    p->id = take_str(r->c, result, "id");
    p->id = contents_answer(r, p);
    if (p->id.n == 0) { /* It has no call, which fitting repairs. */
        p->id = slice_str(arena_printf(r->c->arena, "result_%u_%zu", r->turn->at, at));
    }
    contents_output(r, p, take_any(r->c, result, "response"));
    yyjson_arr_foreach(take_peek(r->c, result, "parts"), i, n, part)
    {
        yyjson_val *file = take_peek(r->c, part, "fileData");
        struct conv_part **end = p->last;
        if (rv == 0) {
            rv = file != NULL ? contents_file(r, p, file, at)
                              : contents_blob(r, p, take_peek(r->c, part, "inlineData"), at);
            rv = origin_part(r->c, &p->last, end, part, rv);
        }
    }
    return rv;
}

/* --- parts --- */

static int contents_part(struct contents *r, yyjson_val *part, size_t at)
{
    yyjson_val *text = take_peek(r->c, part, "text"), *v;
    struct slice signature = take_str(r->c, part, "thoughtSignature");
    bool call = (v = take_peek(r->c, part, "functionCall")) != NULL;

    if (take_flag(r->c, part, "thought") && !call) {
        contents_reasoning(r, at, take_str(r->c, part, "text"), signature);
        return 0;
    }
    /* The last chunk of a stream has an empty text, or only a signature. */
    if (take_word(r->c, part, "text", "") ? !call : signature.n > 0 && yyjson_obj_size(part) == 1) {
        if (r->turn->role == CONV_USER) {
            (void)contents_add(r, CONV_TEXT, at);
        }
        return 0;
    }
    contents_reasoning_end(r);
    if (call) {
        return contents_call(r, v, at, signature);
    }
    if (r->c->origin != NULL && signature.n > 0 && yyjson_is_str(text) &&
        slice_trim(json_slice(text)).n == 0) {
        return 0; /* A repair carries it for its signature. */
    }
    if (yyjson_is_str(text)) {
        (void)take_text(r->c, contents_add(r, CONV_TEXT, at), text);
        return 0;
    }
    if ((v = take_peek(r->c, part, "functionResponse")) != NULL) {
        return contents_result(r, v, at);
    }
    if ((v = take_peek(r->c, part, "inlineData")) != NULL) {
        return contents_blob(r, NULL, v, at);
    }
    if ((v = take_peek(r->c, part, "fileData")) != NULL) {
        return contents_file(r, NULL, v, at);
    }
    if (yyjson_obj_size(part) > 0) { /* For example, a part of a server-side tool. */
        (void)take_value(r->c, part);
        return conv_refuse_part(r->c, contents_add(r, CONV_TEXT, at),
                                "only Google models support this kind of part");
    }
    return contents_bad(r, at, "an object with text, inlineData, functionCall or the like", "");
}

/* A bare string is accepted as a single text part. */
static int contents_parts(struct contents *r, yyjson_val *content)
{
    yyjson_val *parts = take_peek(r->c, content, "parts"), *part;
    size_t i, n;
    int rv = 0;

    if (yyjson_is_str(content)) {
        (void)take_text(r->c, contents_add(r, CONV_TEXT, 0), content);
        return 0;
    }
    CONV_FOREACH (parts, i, n, part) {
        struct conv_part **end = r->turn->last;
        rv = rv != 0 ? rv : origin_part(r->c, &r->turn->last, end, part, contents_part(r, part, i));
    }
    return rv;
}

int gemini_read_system(struct conv *c, yyjson_val *content)
{
    struct contents r = {.c = c, .turn = conv_add_turn(c, CONV_SYSTEM, 0)};
    int rv;

    buf_init(&r.text, REASONING_BYTES_MAX);
    (void)take_str(c, content, "role"); /* Google ignores it here. */
    rv = contents_parts(&r, content);
    buf_deinit(&r.text);
    return rv;
}

int gemini_read_contents(struct conv *c, yyjson_val *contents)
{
    struct contents r = {.c = c};
    yyjson_val *content;
    size_t i, n;
    int rv = 0;

    if (yyjson_arr_size(contents) == 0) {
        return conv_invalid(c, "a list of at least one item", "contents");
    }
    buf_init(&r.text, REASONING_BYTES_MAX);
    yyjson_arr_foreach(contents, i, n, content)
    {
        struct slice role = take_str(c, content, "role");
        bool model = slice_eq(role, SLICE("model"));
        struct conv_turn **end = c->last;
        if (rv != 0) {
            break;
        }
        if (!model && role.n > 0 && !slice_eq(role, SLICE("user")) &&
            !slice_eq(role, SLICE("function")) && !slice_eq(role, SLICE("tool"))) {
            rv = conv_invalid(c, "user or model", "contents[%zu].role", i);
            rv = origin_message(c, end, content, rv);
            continue;
        }
        if (!model) {
            r.in_results = true; /* Even without results, the next call begins a new group. */
            contents_reasoning_end(&r);
        }
        r.turn = conv_add_turn(c, model ? CONV_ASSISTANT : CONV_USER, i);
        rv = origin_message(c, end, content, contents_parts(&r, content));
    }
    contents_reasoning_end(&r);
    buf_deinit(&r.text);
    return rv;
}
