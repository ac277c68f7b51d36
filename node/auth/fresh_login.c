#include "node/auth/fresh_login.h"

#include "node/auth/jwt.h"
#include "node/auth/oidc.h"

#define FRESH_ROUNDING_S 2 /* The claims are in whole seconds. */
#define FRESH_SKEW_S     60

static const char *fresh_judge(yyjson_val *claims, struct slice nonce, int64_t began_ms,
                               int64_t now_ms)
{
    int64_t issued_s, authenticated_s;

    if (!slice_eq(json_slice(yyjson_obj_get(claims, "nonce")), nonce)) {
        return "it was not started for this approval";
    }
    if (!token_claims_read_time(claims, "iat", &issued_s) ||
        !token_claims_read_time(claims, "auth_time", &authenticated_s) || authenticated_s <= 0) {
        return "the identity provider did not report when you logged in. An admin must add the "
               "claim auth_time to its ID tokens";
    }
    /* Each duration is measured on one side, so this needs no allowance for clock skew. */
    if (issued_s - authenticated_s > (now_ms - began_ms) / 1000 + FRESH_ROUNDING_S) {
        return "the identity provider reused an earlier login. Log out there, and try again";
    }
    /* Entra ID backdates iat by five minutes, which would hide a login of that age. */
    if (authenticated_s < began_ms / 1000 - FRESH_SKEW_S) {
        return "the identity provider reused an earlier login, or its clock is behind";
    }
    return NULL;
}

const char *fresh_login_refusal(struct slice token, struct slice nonce, int64_t began_ms,
                                int64_t now_ms, struct arena *a)
{
    const char *refusal = "its ID token is unusable";
    struct errmsg err;
    struct jwt t;

    if (jwt_parse(slice_of(token.p, slice_find(token, OIDC_TOKEN_SEPARATOR)), a, &t, &err) == 0) {
        refusal = fresh_judge(yyjson_doc_get_root(t.claims), nonce, began_ms, now_ms);
        jwt_deinit(&t);
    }
    return refusal;
}
