/* Step count: how many tokens a prompt has. The provider is asked where it can tell: agents size
 * their context by it, so its errors go through, too. Else it is estimated, and said so. */
#include "base/json.h"
#include "node/pipeline/request/attempt.h"

#define COUNT_BYTES_A_TOKEN 4    /* Of English text, and of JSON. */
#define COUNT_MEDIA_BYTES   1024 /* Longer strings without blanks are pictures or files. */
#define COUNT_MEDIA_TOKENS  1600 /* What most models take for one. */

static uint64_t count_text(struct slice text)
{
    bool media = text.n > COUNT_MEDIA_BYTES && slice_find(text, ' ') == text.n;

    return media ? COUNT_MEDIA_TOKENS : (text.n + COUNT_BYTES_A_TOKEN - 1) / COUNT_BYTES_A_TOKEN;
}

/* All that is said anywhere in it. The depth is bounded by the parser. */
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

    if (json_parse_loose(attempt_flat(a), &doc) == 0) {
        sum = count_value(yyjson_doc_get_root(doc));
        yyjson_doc_free(doc);
    }
    return sum;
}

enum step_next attempt_count(struct attempt *a)
{
    struct headers h;
    struct buf out;

    if (!a->req->counts || (a->provider != NULL && a->provider->count_path != NULL &&
                            a->candidate.provider->form != VIEW_FORM_INVOKE)) {
        return STEP_ON;
    }
    buf_init(&out, 256);
    translate_tell_count(a->req->dialect, count_estimate(a), &out);
    headers_init(&h, a->req->arena);
    headers_add_static(&h, SLICE("x-quorate-estimated"), SLICE("true"));
    return req_answer_json(a->req, 200, &h, &out);
}
