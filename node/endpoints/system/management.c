#include "node/endpoints/system/management.h"

#include "base/check.h"
#include "base/crypto.h"
#include "base/limits.h"
#include "node/pipeline/request/req.h"

uint8_t management_file_token[SHA256_BYTES];

static struct slice management_token(const struct exchange_request *q)
{
    static const char *const names[] = {"x-litellm-api-key", "authorization", "api-key",
                                        "x-api-key", "x-goog-api-key"};
    struct slice v = SLICE("");

    for (size_t i = 0; i < ARRAY_LEN(names) && v.n == 0; i++) {
        v = headers_get(&q->headers, names[i]);
    }
    return v.n > 7 && slice_ieq(slice_of(v.p, 7), SLICE("bearer "))
               ? slice_trim(slice_of(v.p + 7, v.n - 7))
               : v;
}

static bool management_is_on(const struct req_worker *w)
{
    const struct view *view = gov_view(w->gov);

    return view != NULL && view_management(view)->serve;
}

static bool management_knows(const struct req_worker *w, struct slice token)
{
    uint8_t hash[SHA256_BYTES];

    crypto_sha256(token, hash);
    return view_has_token(gov_view(w->gov), hash) ||
           crypto_equal(hash, management_file_token, sizeof hash);
}

/* The admin API decides about the token in any case. One that is known here only spares the relay
 * from asking before it reads the body. */
static void management_serve(struct exchange *e, struct req_worker *w)
{
    const struct slice token = management_token(exchange_request(e));

    exchange_set_header(e, "authorization",
                        slice_str(arena_join(exchange_arena(e), SLICE("Bearer "), token)));
    if (token.n > 0 && management_is_on(w) && management_knows(w, token)) {
        exchange_set_authenticated(e, MANAGEMENT_BODY_BYTES_MAX);
    }
    w->relay(e, w);
}

static bool management_accepts(const struct req_worker *w, const struct exchange_request *q)
{
    struct slice paths =
        SLICE("/key/* /team/* /user/* /budget/* /spend/* /global/* /customer/* /end_user/* /tag/* "
              "/organization/* /project/* /model/new /model/delete /model/*update /model_group/* "
              "/credentials* /guardrails* /config/* /router/* /cache/* /health/test_connection "
              "/health/services /public/* "
              "/v2/key/* /v2/team/* /v2/user/* /v2/model/* /v1/access_group* /v1/keys /v1/keys/* "
              "/v1/credits /v1/activity /v1/analytics/* /v2/guardrails/* /policies/*");
    bool is_listed = false;

    while (paths.n > 0 && !is_listed) {
        is_listed = slice_glob(scan_word(&paths), q->path);
    }
    /* Clients probe such paths for a balance, and would take a 403 for a bad key. */
    return is_listed && (!slice_starts(management_token(q), SLICE("qk-")) || management_is_on(w));
}

/* API keys use these paths too. A master key is both, and may ask about itself. */
static bool management_accepts_token(const struct req_worker *w, const struct exchange_request *q)
{
    const struct slice token = management_token(q);

    if (token.n == 0 || !management_is_on(w) ||
        (q->query.n == 0 && slice_eq(q->path, SLICE("/key/info")))) {
        return false;
    }
    return slice_starts(token, SLICE("qt-")) || management_knows(w, token);
}

const struct handler management_handler = {
    .accepts = management_accepts, .shares_path = true, .serve = management_serve};
const struct handler management_info_handler = {
    .accepts = management_accepts_token, .shares_path = true, .serve = management_serve};
