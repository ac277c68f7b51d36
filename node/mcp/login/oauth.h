/* The documents of OAuth as an MCP client reads them, and the tokens that it keeps. Results are in
 * the arena, and no error quotes a secret. Does no I/O. All readers are fuzzed. */
#ifndef NODE_MCP_LOGIN_OAUTH_H_
#define NODE_MCP_LOGIN_OAUTH_H_

#include "base/arena.h"
#include "base/spec/spec.h"
#include "raft/state/mcp/mcp_logins.h"

#define MCP_OAUTH_TOKEN_BYTES_MAX 8192

/* The gateway as a client of one authorization server. */
struct mcp_client {
    struct slice setup; /* mcp_oauth_setup() when the login began. */
    struct slice issuer, token_url, revoke_url, resource;
    struct slice id;
    struct slice secret; /* Of a registered client. A configured one's is not copied. */
    bool is_registered, secret_in_form;
};

struct mcp_tokens {
    struct mcp_client client;
    struct slice access, refresh, scope;
    int64_t renew_ms, expires_ms; /* Of the access token; INT64_MAX if it names no end. */
};

/* A digest of the settings that a user consents to. Tokens are never used under other settings. */
struct slice mcp_oauth_setup(const struct spec_mcp_server *s, struct arena *a);
/* Whether a URL that the server or its issuer has named may be used. It must be https, and no
 * private address, unless the operator has configured that host. */
bool mcp_oauth_url_ok(const struct spec_mcp_server *s, struct slice url);
/* Returns "https://host:port" and sets @ret_path, without a final slash. */
struct slice mcp_oauth_origin(struct slice url, struct slice *ret_path);

/* --- discovery --- */

/* Returns a parameter of the Bearer challenge in a WWW-Authenticate header, or "". */
struct slice mcp_oauth_challenge(struct slice header, const char *name, struct arena *a);

struct mcp_resource { /* RFC 9728 */
    struct slice resource, issuer, scope;
};
int mcp_oauth_read_resource(const struct spec_mcp_server *s, struct slice json, struct arena *a,
                            struct mcp_resource *ret, struct errmsg *err);

struct mcp_issuer { /* RFC 8414 */
    struct slice name, authorize_url, token_url, register_url, revoke_url;
    bool sends_iss; /* RFC 9207 */
    bool has_offline_access, has_refresh, has_public_clients, secret_in_form;
};
int mcp_oauth_read_issuer(const struct spec_mcp_server *s, struct slice expected, struct slice json,
                          struct arena *a, struct mcp_issuer *ret, struct errmsg *err);

/* Reads the response to a registration (RFC 7591) into the id and secret of @ret. */
int mcp_oauth_read_client(int status, struct slice json, struct arena *a, struct mcp_client *ret,
                          struct errmsg *err);

/* --- tokens --- */

/* Reads the token endpoint's response into @t, which keeps what is not repeated. Returns Q_EPERM if
 * the grant is no longer valid, and Q_EPROTO for any other failure. */
int mcp_oauth_read_tokens(int status, struct slice json, int64_t now_ms, struct arena *a,
                          struct mcp_tokens *t, struct errmsg *err);
/* Returns @code if it can be an error code of OAuth, and otherwise "unknown". */
struct slice mcp_oauth_error_code(struct slice code);

struct slice mcp_oauth_pack_client(const struct mcp_client *c, struct arena *a);
bool mcp_oauth_unpack_client(struct slice bytes, struct mcp_client *ret); /* It borrows @bytes. */

/* Sealed tokens open only as the login @id. @key has 32 bytes. */
struct slice mcp_oauth_seal(const uint8_t *key, const struct mcp_login_id *id,
                            const struct mcp_tokens *t, struct arena *a);
bool mcp_oauth_open(const uint8_t *key, const struct mcp_login *l, struct arena *a,
                    struct mcp_tokens *ret);
/* The same, but it also fails if the login was made under other settings than @s. */
bool mcp_oauth_open_for(const struct spec_mcp_server *s, const uint8_t *key,
                        const struct mcp_login *l, struct arena *a, struct mcp_tokens *ret);
/* Returns the tokens sealed anew if an earlier master key has sealed them, and otherwise "". */
struct slice mcp_oauth_reseal(const uint8_t *key, const struct mcp_login *l, struct arena *a);
/* Writes `created_at`, and `refreshed_at` if there is one. */
void mcp_oauth_write_times(const struct mcp_login *l, struct jsonw *w);

#endif /* NODE_MCP_LOGIN_OAUTH_H_ */
