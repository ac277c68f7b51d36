#include "node/admin/webhooks/retry.h"

#include "base/json.h"

#define RETRY_TOO_LARGE_MAX 5

enum retry_step retry_judge(struct retry *r, bool is_otlp, int status)
{
    r->n_too_large = status == 413 ? r->n_too_large + 1 : 0;
    if (status >= 200 && status < 300) {
        return RETRY_DELIVERED;
    }
    /* A JSON receiver may use any status for a passing fault. Only a size stays what it is. */
    if (is_otlp ? status != 400 && status != 413 : r->n_too_large < RETRY_TOO_LARGE_MAX) {
        return RETRY_LATER;
    }
    r->n_too_large = 0;
    return RETRY_REFUSED;
}

uint64_t retry_count_rejected(struct slice response)
{
    yyjson_doc *doc;
    yyjson_val *count;
    uint64_t n;

    if (response.n == 0 || json_parse_loose(response, &doc) != 0) {
        return 0;
    }
    count = yyjson_obj_get(yyjson_obj_get(yyjson_doc_get_root(doc), "partialSuccess"),
                           "rejectedLogRecords");
    if (scan_u64(json_slice(count), INT32_MAX, &n) != 0) {
        n = yyjson_get_uint(count) & INT32_MAX;
    }
    yyjson_doc_free(doc);
    return n;
}
