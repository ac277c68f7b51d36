#include "node/llm/bound/count_request.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/json.h"
#include "node/llm/bound/members.h"

#define COUNT_TOKENS_MAX (1ull << 32)

/* Returns how many objects it has opened. */
static unsigned count_open(const struct count_target *to, struct jsonw *w)
{
    char model[CHAT_MODEL_BYTES_MAX + sizeof "models/"];

    jsonw_obj(w);
    if (to->dialect == DIALECT_BEDROCK) {
        jsonw_key(w, "input");
        jsonw_obj(w);
        jsonw_key(w, "converse");
        jsonw_obj(w);
        return 3;
    }
    if (to->dialect != DIALECT_GEMINI) {
        jsonw_kslice(w, "model", to->model);
        if (to->vertex) {
            jsonw_kstr(w, "anthropic_version", "vertex-2023-10-16");
        }
        return 1;
    }
    if (to->vertex) {
        return 1;
    }
    /* The Gemini API counts tools only within a full request. */
    (void)snprintf(model, sizeof model, "models/%.*s", SLICE_FMT(to->model));
    jsonw_key(w, "generateContentRequest");
    jsonw_obj(w);
    jsonw_kstr(w, "model", model);
    return 2;
}

static int64_t count_write_members(const struct count_target *to, yyjson_val *request,
                                   struct jsonw *w)
{
    int64_t omitted = 0;
    yyjson_val *key, *val;
    size_t i, n;

    yyjson_obj_foreach(request, i, n, key, val)
    {
        struct slice name = json_slice(key);
        size_t len = 0;
        char *text;
        if (members_is_setting(name) || yyjson_is_null(val)) {
            continue;
        }
        text = yyjson_val_write(val, 0, &len);
        ASSERT(text != NULL); /* It has just been parsed strictly. */
        if (members_is_counted(to->dialect, to->vertex, name)) {
            jsonw_key_slice(w, name);
            jsonw_raw(w, slice_of(text, len));
        } else {
            omitted += (int64_t)(name.n + len) + COUNT_OPTION_TOKENS;
        }
        free(text);
    }
    return omitted;
}

static int64_t count_write(const struct count_target *to, bool is_chat, struct slice body,
                           struct buf *out)
{
    int64_t omitted;
    yyjson_doc *doc;
    struct jsonw w;
    unsigned depth;

    if (json_parse_raw_numbers(body, &doc, NULL) != 0) {
        return -1;
    }
    jsonw_init(&w, out);
    depth = count_open(to, &w);
    omitted = is_chat ? count_chat_write(to->dialect, yyjson_doc_get_root(doc), &w)
                      : count_write_members(to, yyjson_doc_get_root(doc), &w);
    for (; depth > 0; depth--) {
        jsonw_obj_end(&w);
    }
    yyjson_doc_free(doc);
    return out->full ? -1 : omitted;
}

int64_t count_request_write(const struct count_target *to, struct slice body, struct buf *out)
{
    return count_write(to, false, body, out);
}

int64_t count_request_write_chat(const struct count_target *to, struct slice body, struct buf *out)
{
    return count_write(to, true, body, out);
}

int64_t count_response_parse(struct slice body)
{
    static const char *const names[] = {"input_tokens", "totalTokens", "inputTokens"};
    int64_t tokens = -1;
    yyjson_doc *doc;

    if (json_parse_loose(body, &doc) != 0) {
        return -1;
    }
    for (size_t i = 0; i < ARRAY_LEN(names) && tokens < 0; i++) {
        yyjson_val *v = yyjson_obj_get(yyjson_doc_get_root(doc), names[i]);
        if (yyjson_is_uint(v) && yyjson_get_uint(v) <= COUNT_TOKENS_MAX) {
            tokens = (int64_t)yyjson_get_uint(v);
        }
    }
    yyjson_doc_free(doc);
    return tokens;
}

int64_t count_with_margin(int64_t tokens)
{
    return tokens + (tokens * COUNT_MARGIN_PERCENT + 99) / 100 + COUNT_MARGIN_TOKENS;
}
