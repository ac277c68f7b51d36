/* The OAuth clients of the gateway (RFC 7591). A registration is sealed into the client's id, so
 * anyone can register without storing anything. Does no I/O. */
#ifndef NODE_AUTH_OAUTH_CLIENT_H_
#define NODE_AUTH_OAUTH_CLIENT_H_

#include "base/spec/node.h"
#include "node/auth/oauth/sealed.h"

#define OAUTH_CLIENT_URIS       8
#define OAUTH_CLIENT_URI_BYTES  512
#define OAUTH_CLIENT_NAME_BYTES 64

struct oauth_client {
    struct slice name;                    /* Its own claim. */
    struct slice uris[OAUTH_CLIENT_URIS]; /* Unused ones are "". */
};

/* Reads a registration request, and keeps the redirect URIs that are on loopback or in @allowed.
 * Returns NULL, or an error code of RFC 7591 with the reason in @err. It is fuzzed. */
const char *oauth_client_read(struct slice json, const struct config_texts *allowed,
                              struct oauth_client *ret, struct arena *a, struct errmsg *err);
struct slice oauth_client_id(const struct oauth_sealer *by, const struct oauth_client *c,
                             struct arena *a);
/* Returns false if this cluster did not issue @id. The id "quoratectl" needs no registration. */
bool oauth_client_find(const struct oauth_sealer *by, struct slice id, struct oauth_client *ret,
                       struct arena *a);
/* Whether @c has registered @uri, and it is still allowed. On loopback the port may differ
 * (RFC 8252, 7.3). It is fuzzed. */
bool oauth_client_redirects_to(const struct oauth_client *c, const struct config_texts *allowed,
                               struct slice uri);
bool oauth_uri_is_loopback(struct slice uri);

#endif /* NODE_AUTH_OAUTH_CLIENT_H_ */
