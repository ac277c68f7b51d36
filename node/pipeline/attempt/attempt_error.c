/* What went wrong at a provider, in our words, and whether a client may see its own. */
#include "base/check.h"
#include "base/json.h"
#include "node/pipeline/request/attempt.h"

#define SECRET_PART_BYTES 12 /* Of a credential: it is not to be seen. */
#define SECRET_BYTES_MIN  8  /* Less is a word for servers that want none: "x", "EMPTY". */

/* Also where it is shown in part: "sk-proj-12345***". */
static bool attempt_tells_secret(const struct attempt *a, struct slice body)
{
    struct slice secret = attempt_credential(a);

    secret.n = secret.n > 2 * SECRET_PART_BYTES ? SECRET_PART_BYTES : secret.n;
    return secret.n >= SECRET_BYTES_MIN && slice_search(body, secret) < body.n;
}

bool attempt_body_is_fit(struct attempt *a, struct slice *ret)
{
    yyjson_doc *doc = NULL;
    struct slice body;
    bool fit;
    char *flat;

    if (a->hold_cut || !provider_content_ok(&a->up_headers)) {
        return false;
    }
    flat = arena_alloc(&a->arena, a->hold.n_bytes + 1);
    body = slice_of(flat, chunkq_peek(&a->hold, 0, flat, a->hold.n_bytes));
    fit = json_parse(body, &doc, NULL) == 0 && yyjson_is_obj(yyjson_doc_get_root(doc)) &&
          !attempt_tells_secret(a, body);
    yyjson_doc_free(doc);
    *ret = body;
    return fit;
}

void attempt_verdict_error(struct attempt *a)
{
    if (a->own_key && a->status < 500 && a->verdict != PROVIDER_BAD) {
        attempt_upstream_error(a, a->status, "upstream_auth",
                               "it refused the key that came with the request (%d)", a->status);
        return;
    }
    switch (a->verdict) {
    case PROVIDER_OK:
        UNREACHABLE();
    case PROVIDER_TOO_LONG:
        attempt_upstream_error(a, 502, "no_healthy_upstream", "the prompt is too long for %.*s",
                               SLICE_FMT(a->candidate.model));
        break;
    case PROVIDER_FILTERED:
        attempt_upstream_error(a, 502, "no_healthy_upstream", "its content filter refused");
        break;
    case PROVIDER_FORBIDDEN: /* Without reasons that can be shown. */
    case PROVIDER_AUTH:
        attempt_upstream_error(a, 502, "upstream_auth", "it refused our credential (%d)",
                               a->status);
        break;
    case PROVIDER_RATE_LIMITED:
        attempt_upstream_error(a, 429, "upstream_rate_limited", "it is rate limited");
        if (a->req != NULL) {
            int64_t s = provider_retry_after_s(&a->up_headers, loop_wall_ms(a->worker->loop));
            a->req->last.retry_after_s = s >= 0 ? s : 1;
            a->req->last.should_retry = 1;
        }
        break;
    case PROVIDER_QUOTA:
        attempt_upstream_error(a, 502, "upstream_quota", "its account is out of credit");
        break;
    case PROVIDER_OVERLOADED:
    case PROVIDER_FAILED:
    case PROVIDER_CLIENT_ERROR:
    case PROVIDER_NO_MODEL:
        attempt_upstream_error(a, 502, "no_healthy_upstream", "it answered %d", a->status);
        break;
    case PROVIDER_BAD:
        attempt_upstream_error(a, 502, "upstream_bad_response",
                               "its answer (%d) is not what was asked for", a->status);
        break;
    }
}
