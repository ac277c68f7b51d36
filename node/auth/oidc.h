/* People who log in at an issuer of OpenID Connect: where it is asked, by which keys it signs, and
 * who somebody is by what it has signed.
 *
 *   code (from the browser) -> oidc_redeem() -> the issuer -> a token -> oidc_person()
 *
 * The issuer is asked when it is needed: nobody logs in, nothing is sent. What it told holds for an
 * hour, or until a token names a key that is not known. Thread: worker. */
#ifndef NODE_AUTH_OIDC_H_
#define NODE_AUTH_OIDC_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/limits.h"
#include "base/list.h"
#include "base/net/loop.h"
#include "node/http/client/fetch.h"

#define LOGIN_MS_MAX 86400000 /* Whatever a token says: so long a logout is remembered. */

struct oidc_cfg { /* Borrowed for the life of it. */
    const char *issuer, *client_id;
    const char *client_secret; /* NULL: none, as for a page alone. */
    const char *scope;
    const char *groups;                                    /* The claim that has them. */
    const char *admin_group, *operator_group, *read_group; /* For oidc_is_in(). */
    const char *team_admin_prefix;                         /* NULL: no group stands for a team. */
};

struct oidc;
struct oidc *oidc_new(const struct oidc_cfg *cfg, struct loop *loop, struct upstream *u);
/* All that is under way ends now, as failed: before upstream_close(). */
void oidc_cancel(struct oidc *o);
void oidc_free(struct oidc *o); /* After oidc_cancel(). */

const struct oidc_cfg *oidc_cfg(const struct oidc *o);
/* Where people log in; "": not known yet. */
const char *oidc_authorize_url(const struct oidc *o);
/* Why the issuer is not known; "": it is. */
const char *oidc_trouble(const struct oidc *o);

struct oidc_wait {
    struct list link;
    void (*cb)(struct oidc_wait *w);
};
/* Asks the issuer for its addresses and keys; @w->cb follows, never before this has returned.
 * False, and nothing follows: it was asked a moment ago, and what is known is what it said. */
bool oidc_refresh(struct oidc *o, struct oidc_wait *w);

struct oidc_person { /* In the arena. */
    struct slice name;
    struct slice *groups;
    size_t n_groups;
    int64_t issued_ms; /* Less than LOGIN_MS_MAX ago. */
};
/* A login was asked for by us; a client of the gateway may have asked for its token itself. */
enum oidc_use { OIDC_LOGIN, OIDC_CLIENT };
/* Q_EAGAIN: oidc_refresh() first. Q_EPERM says why it is nobody. */
int oidc_person(struct oidc *o, struct slice token, enum oidc_use use, struct arena *a,
                struct oidc_person *ret, struct errmsg *err);
/* @group "*": everybody. NULL: nobody. */
bool oidc_is_in(const struct oidc_person *p, const char *group);

struct oidc_redeem {
    struct slice code, verifier, redirect; /* As the browser has them. Borrowed until @cb. */
    void (*cb)(struct oidc_redeem *r, struct slice token); /* "": @err says why not. */
    struct errmsg err;
};
/* @r->cb follows; Q_EINVAL: never. Requires that the issuer is known. */
int oidc_redeem(struct oidc *o, struct oidc_redeem *r);

#endif /* NODE_AUTH_OIDC_H_ */
