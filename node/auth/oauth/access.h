/* The access tokens that the gateway issues. They are sealed, so that a worker checks one without
 * asking anyone. Does no I/O. */
#ifndef NODE_AUTH_OAUTH_ACCESS_H_
#define NODE_AUTH_OAUTH_ACCESS_H_

#include "node/auth/oauth/sealed.h"

#define ACCESS_PREFIX "qlogin-"

struct access_token {
    struct slice person, login; /* These name the record of the login. */
    struct slice user;          /* The person's current name. */
    struct slice key, group;    /* The key that it stands for, while that has this oidc_group. */
    struct slice audience;      /* The path that it is limited to; "" for the whole gateway. */
    int64_t expires_ms;         /* Set by access_open(). */
};

static inline bool access_is_token(struct slice text)
{
    return slice_starts(text, SLICE(ACCESS_PREFIX));
}
struct slice access_seal(const struct oauth_sealer *by, const struct access_token *t,
                         int64_t expires_ms, struct arena *a);
/* Returns what oauth_open() does. */
int access_open(const struct oauth_sealer *by, struct slice text, struct access_token *ret,
                struct arena *a);

/* Whether a token may be limited to @path: "/mcp" or "/mcp/SERVER", with a plain name. */
bool access_is_audience(struct slice path);
/* Whether @path is @audience or below it. */
bool access_covers(struct slice audience, struct slice path);

#endif /* NODE_AUTH_OAUTH_ACCESS_H_ */
