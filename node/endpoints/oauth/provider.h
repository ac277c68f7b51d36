/* Asks the identity provider who someone is, with a code or a refresh token. Thread: worker. */
#ifndef NODE_ENDPOINTS_OAUTH_PROVIDER_H_
#define NODE_ENDPOINTS_OAUTH_PROVIDER_H_

#include "node/auth/oidc.h"
#include "node/endpoints/oauth/visit.h"

enum [[nodiscard]] provider_verdict {
    PROVIDER_CONFIRMED,
    PROVIDER_REFUSED,
    VERDICT_FAILED /* It says nothing about the person, and a retry may succeed. */
};

struct provider_check { /* In the visit's arena, as are its texts. */
    struct visit *visit;
    struct oidc_redeem redeem; /* The caller sets what is to be redeemed. */
    void (*done)(struct provider_check *c);
    enum provider_verdict verdict;
    const char *why;
    struct slice refresh_token; /* The one to use next time, whatever the verdict; may be "". */
    struct slice person, subject;
    struct view_groups groups;
    /* Internal. */
    struct oidc_wait wait;
    struct slice token;
    struct oidc_user user;
    unsigned n_fetches, n_handovers;
};

/* Calls @c->done once, possibly before it returns. */
void provider_check(struct provider_check *c);
/* Returns the name under which the confirmed person uses the @n @keys. */
struct slice provider_user(const struct provider_check *c, const struct view_key *const *keys,
                           size_t n);

#endif /* NODE_ENDPOINTS_OAUTH_PROVIDER_H_ */
