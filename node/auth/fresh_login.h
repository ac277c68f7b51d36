/* Decides whether an ID token proves that its holder has just authenticated. A browser can remove
 * `prompt=login` and `max_age` from its request, so only the signed `nonce` and `auth_time` count
 * (OpenID Connect Core 1.0, 3.1.2.1 and 3.1.3.7). Pure. */
#ifndef NODE_AUTH_FRESH_LOGIN_H_
#define NODE_AUTH_FRESH_LOGIN_H_

#include "base/arena.h"

/* Returns why @token is not from the login that was demanded with @nonce at @began_ms, or NULL.
 * The issuer must have just returned @token for a code, and oidc_user() must have accepted it. */
const char *fresh_login_refusal(struct slice token, struct slice nonce, int64_t began_ms,
                                int64_t now_ms, struct arena *a);

#endif /* NODE_AUTH_FRESH_LOGIN_H_ */
