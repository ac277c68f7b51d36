#include "node/policy/cache/content.h"

#include "base/check.h"
#include "base/http/sse.h"
#include "node/llm/dialect/dialog.h"
#include "node/llm/dialect/finish.h"
#include "node/llm/dialect/items.h"

#define CONTENT_WORD_BYTES  64
#define CONTENT_PIECE_BYTES 1024

/* Output other than text. */
static const char *const content_others[] = {"embedding", "embeddings", "inlineData", "images",
                                             "audio"};

static bool content_is_blank(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if ((unsigned char)text.p[i] > ' ') {
            return false;
        }
    }
    return true;
}

static bool content_is_reasoning(yyjson_val *object)
{
    struct slice type = json_slice(yyjson_obj_get(object, "type"));

    return yyjson_is_true(yyjson_obj_get(object, "thought")) ||
           slice_search(type, SLICE("reasoning")) < type.n ||
           slice_search(type, SLICE("thinking")) < type.n ||
           slice_search(type, SLICE("refusal")) < type.n;
}

static bool content_find(void *arg, yyjson_val *v)
{
    bool *found = arg;

    if (*found || content_is_reasoning(v)) {
        return false;
    }
    *found = !content_is_blank(json_slice(v));
    for (size_t i = 0; !*found && i < ARRAY_LEN(content_others); i++) {
        *found = yyjson_get_len(yyjson_obj_get(v, content_others[i])) > 0;
    }
    return !*found;
}

bool cache_document_has_content(yyjson_val *document)
{
    bool found = false;

    dialog_walk(document, content_find, &found);
    return found;
}

static void content_on_event(void *arg, const struct sse_event *e)
{
    yyjson_doc *doc = NULL;
    bool *found = arg;

    if (!*found && !e->is_comment && json_parse_loose(e->data, &doc) == 0) {
        dialog_walk(yyjson_doc_get_root(doc), content_find, found);
    }
    yyjson_doc_free(doc);
}

/* The stream is fed in pieces, so that the search stops soon after the first content. */
bool cache_stream_has_content(struct slice events)
{
    bool found = false;
    struct sse s;

    sse_init(&s, events.n);
    for (size_t at = 0, n; at < events.n && !found; at += n) {
        n = events.n - at < CONTENT_PIECE_BYTES ? events.n - at : CONTENT_PIECE_BYTES;
        (void)sse_feed(&s, events.p + at, n, content_on_event, &found);
    }
    sse_deinit(&s);
    return found;
}

/* --- tool calls and failures --- */

static bool content_has(struct body response, const char *key,
                        bool (*accepts)(void *arg, struct body value))
{
    return body_type(body_find_field(response, key, accepts, NULL)) != BODY_ABSENT;
}

static bool content_is_call_type(void *arg, struct body value)
{
    char space[CONTENT_WORD_BYTES];
    const enum items_kind kind = items_kind_of(body_string_in(value, space, sizeof space));

    (void)arg;
    return items_is_call(kind) || kind == ITEMS_HOSTED;
}

/* Accepts an object, or a list of them. */
static bool content_is_call(void *arg, struct body value)
{
    (void)arg;
    return body_type(body_type(value) == BODY_ARRAY ? body_get(value, "0") : value) == BODY_OBJECT;
}

bool cache_calls_tools(struct body response)
{
    return content_has(response, "tool_calls", content_is_call) ||
           content_has(response, "function_call", content_is_call) ||
           content_has(response, "functionCall", content_is_call) ||
           content_has(response, "type", content_is_call_type) ||
           content_has(response, "stop_reason", content_is_call_type);
}

static bool content_is_failure(void *arg, struct body reason)
{
    const enum finish_kind kind = finish_classify_value(reason);

    (void)arg;
    return kind == FINISH_FAILED || kind == FINISH_UNKNOWN;
}

/* Translation reports a failed generation with this error code. */
static bool content_is_translated_failure(void *arg, struct body code)
{
    (void)arg;
    return body_is(code, SLICE("upstream_bad_response"));
}

bool cache_has_failed(struct body response)
{
    return content_has(response, "finish_reason", content_is_failure) ||
           content_has(response, "finishReason", content_is_failure) ||
           content_has(response, "code", content_is_translated_failure) ||
           content_has(response, "reason", content_is_translated_failure);
}
