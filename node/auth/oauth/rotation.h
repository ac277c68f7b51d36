/* The rule by which refresh tokens rotate. Pure. */
#ifndef NODE_AUTH_OAUTH_ROTATION_H_
#define NODE_AUTH_OAUTH_ROTATION_H_

#include "base/spec/node.h"
#include "raft/state/login/logins.h"

/* The least time between two refreshes of a login, which bounds the writes that it causes. */
#define ROTATION_PAUSE_MS 250

enum rotation_step {
    ROTATION_ASK,      /* Claim the login, ask the identity provider, and rotate. */
    ROTATION_WAIT,     /* Another request is doing that, or has only just done it. */
    ROTATION_SHARE,    /* Hand out the current generation again. */
    ROTATION_REPLAYED, /* The token or code has been used before. */
    ROTATION_DENIED,
    ROTATION_OVER
};

/* Decides on a request that arrived at @arrived_ms with a token of @generation. */
enum rotation_step rotation_decide(const struct login_record *l, const struct config_login *cfg,
                                   uint64_t generation, int64_t arrived_ms, int64_t now_ms);
/* Begins the next generation, for a person whom the identity provider has confirmed at
 * @confirmed_ms. */
void rotation_advance(struct login_record *l, const struct config_login *cfg, int64_t confirmed_ms);

#endif /* NODE_AUTH_OAUTH_ROTATION_H_ */
