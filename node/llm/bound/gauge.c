#include "node/llm/bound/gauge.h"

#include "base/body/bulk.h"
#include "base/body/data.h"
#include "base/check.h"
#include "node/llm/bound/members.h"
#include "node/llm/dialect/dialog.h"

#define GAUGE_TOKEN_BYTES   4
#define GAUGE_SAMPLE_BYTES  (256u << 10)
#define GAUGE_SAMPLE_TEXT   (GAUGE_SAMPLE_BYTES / 4) /* With less, it says little of the rest. */
#define GAUGE_SAMPLE_VALUES 1024 /* Many short values are a good sample all the same. */
#define GAUGE_VALUES_MAX    65536
#define GAUGE_DEPTH_MAX     10
#define GAUGE_ITEM_DEPTH    3   /* That of a message's own members. */
#define GAUGE_HEAD_BYTES    128 /* Prose has a space within so many bytes. */

struct gauge_reader {
    uint64_t bytes; /* Of text. Whatever else has tokens is converted. */
    uint64_t fresh; /* The part of that from the last reply on. */
    bool has_reply, is_in_reply;
    size_t values;
};

static bool gauge_is_one_of(struct slice key, const char *const *names)
{
    while (*names != NULL && !slice_eq(key, slice_str(*names))) {
        names++;
    }
    return *names != NULL;
}

static bool gauge_find_space(void *found, struct slice piece)
{
    *(bool *)found = slice_find(piece, ' ') < piece.n;
    return !*(bool *)found;
}

/* Anthropic also has the text of a document under `data`. */
static bool gauge_is_media(struct slice key, struct body v)
{
    static const char *const names[] = {
        "url",  "image_url", "file_url", "file_data", "file_id", "fileUri",      "file_uri",
        "data", "bytes",     "image",    "b64_json",  "result",  "document_url", NULL};
    bool has_space = false;

    if (!gauge_is_one_of(key, names)) {
        return false;
    }
    body_string_while(body_head(v, GAUGE_HEAD_BYTES), gauge_find_space, &has_space);
    return !has_space;
}

static bool gauge_is_framing(struct slice key)
{
    static const char *const names[] = {"type",      "id",
                                        "object",    "finish_reason",
                                        "status",    "system_fingerprint",
                                        "signature", "thoughtSignature",
                                        "logprobs",  "thought_signature",
                                        "embedding", "encrypted_content",
                                        "usage",     "cache_control",
                                        NULL};

    return gauge_is_one_of(key, names);
}

static void gauge_add_text(void *reader, struct slice piece)
{
    ((struct gauge_reader *)reader)->bytes += piece.n;
}

static void gauge_add_string(struct gauge_reader *r, struct slice key, struct body v)
{
    if (gauge_is_media(key, v)) {
        r->bytes += (uint64_t)GAUGE_MEDIA_TOKENS * GAUGE_TOKEN_BYTES;
        return;
    }
    if (slice_eq(key, SLICE("role"))) {
        r->is_in_reply = dialog_role_in(v) == DIALOG_ASSISTANT;
    }
    body_string_each(v, gauge_add_text, r);
}

/* In the Responses API, a model's calls and reasoning are items without a role. */
static bool gauge_is_reply_type(struct body type)
{
    char word[64];

    return dialog_role_named(SLICE(""), body_string_in(type, word, sizeof word)) ==
           DIALOG_ASSISTANT;
}

/* @v is at @depth 1 if it is a member of the body, as the list of messages is. */
static void gauge_add(struct gauge_reader *r, struct slice key, struct body v, unsigned depth,
                      bool is_data)
{
    const enum body_type type = body_type(v);
    struct body_iter it;

    is_data = is_data || (type == BODY_OBJECT && body_data_of(key, depth == 1) != BODY_DATA_NONE);
    if (is_data) { /* The model reads the names in schemas and arguments too. */
        r->bytes += key.n;
        key = SLICE("");
    }
    if (depth == GAUGE_ITEM_DEPTH && slice_eq(key, SLICE("type"))) {
        r->is_in_reply = r->is_in_reply || gauge_is_reply_type(v);
    }
    if (gauge_is_framing(key) || (depth == 1 && members_is_setting(key))) {
        return;
    }
    if (type == BODY_STRING) {
        gauge_add_string(r, key, v);
    } else if (type == BODY_NUMBER && key.n == 0) { /* A prompt can be a list of token ids. */
        r->bytes += GAUGE_TOKEN_BYTES;
    }
    if (is_data && depth == GAUGE_DEPTH_MAX && (type == BODY_OBJECT || type == BODY_ARRAY)) {
        r->bytes += body_size(v); /* It is too deep to be read, but the provider bills it. */
    }
    body_iter_init(&it, v);
    while (depth < GAUGE_DEPTH_MAX && r->values < GAUGE_VALUES_MAX && body_next(&it)) {
        const uint64_t before = r->bytes;
        r->values++;
        gauge_add(r, it.key, it.value, depth + 1, is_data);
        if (depth == 1 && r->is_in_reply) {
            r->is_in_reply = false;
            r->has_reply = true;
            r->fresh = 0;
        }
        if (depth == 1 && !slice_eq(key, SLICE("tools")) && !slice_eq(key, SLICE("system"))) {
            r->fresh += r->bytes - before;
        }
    }
}

struct gauge gauge_body(struct body whole, bool may_have_media)
{
    const uint64_t size = body_size(whole);
    const bool is_sampled = !may_have_media && size > GAUGE_SAMPLE_BYTES;
    struct gauge_reader r = {0};
    struct gauge g = {0};

    gauge_add(&r, SLICE(""), is_sampled ? body_head(whole, GAUGE_SAMPLE_BYTES) : whole, 0, false);
    if (is_sampled && r.bytes < GAUGE_SAMPLE_TEXT && r.values < GAUGE_SAMPLE_VALUES) {
        r = (struct gauge_reader){0};
        gauge_add(&r, SLICE(""), whole, 0, false);
    } else if (is_sampled) {
        r.bytes = r.bytes * size / GAUGE_SAMPLE_BYTES;
    }
    ASSERT(r.fresh <= r.bytes);
    g.tokens = (r.bytes + GAUGE_TOKEN_BYTES - 1) / GAUGE_TOKEN_BYTES;
    if (r.has_reply) {
        g.repeated = (r.bytes - r.fresh) / GAUGE_TOKEN_BYTES;
    }
    return g;
}
