/* Token counts. Agents size their context by them, so the provider is called whenever it can count.
 * Otherwise the count is estimated, and a header says so. */
#include "base/json.h"
#include "node/endpoints/llm/llm.h"

#define COUNT_BYTES_A_TOKEN 4    /* This holds for English text and for JSON. */
#define COUNT_MEDIA_BYTES   1024 /* A longer string without spaces is an image or a file. */
#define COUNT_MEDIA_TOKENS  1600 /* What most models charge for one. */

static uint64_t count_text(struct slice text)
{
    bool media = text.n > COUNT_MEDIA_BYTES && slice_find(text, ' ') == text.n;

    return media ? COUNT_MEDIA_TOKENS : (text.n + COUNT_BYTES_A_TOKEN - 1) / COUNT_BYTES_A_TOKEN;
}

/* Sums over all strings in @v. The parser limits the depth. */
static uint64_t count_value(yyjson_val *v)
{
    yyjson_val *key, *child;
    uint64_t sum = 0;
    size_t i, n;

    if (yyjson_is_str(v)) {
        return count_text(json_slice(v));
    }
    yyjson_arr_foreach(v, i, n, child)
    {
        sum += count_value(child);
    }
    yyjson_obj_foreach(v, i, n, key, child)
    {
        sum += count_value(child);
    }
    return sum;
}

static uint64_t count_estimate(struct attempt *a)
{
    uint64_t sum = 0;
    yyjson_doc *doc;

    if (json_parse_loose(attempt_body(a), &doc) == 0) {
        sum = count_value(yyjson_doc_get_root(doc));
        yyjson_doc_free(doc);
    }
    return sum;
}

enum step_result llm_estimate_tokens(struct attempt *a)
{
    struct headers h;
    struct buf out;

    if (a->provider != NULL && a->provider->count_path != NULL &&
        a->candidate.provider->form != VIEW_FORM_INVOKE) {
        return STEP_NEXT;
    }
    buf_init(&out, 256);
    translate_encode_count(a->req->dialect, count_estimate(a), &out);
    headers_init(&h, a->req->arena);
    headers_add_static(&h, SLICE("x-quorate-estimated"), SLICE("true"));
    return req_respond_json(a->req, 200, &h, &out);
}
