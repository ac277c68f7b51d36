/* The connection settings and the token for requests to Vault. Thread: raft. */
#ifndef NODE_SECRETS_VAULT_LOGIN_H_
#define NODE_SECRETS_VAULT_LOGIN_H_

#include "base/spec/node.h"
#include "node/http/client/post.h"

struct vault_login {
    const struct config_vault *cfg;
    struct url url;
    struct tls_ctx *tls; /* NULL for the system's trust store. */
    struct poster *poster;
    struct buf token;
    uint64_t renew_ms; /* When to log in again, on the loop's clock. */
};

/* Checks @cfg, which is borrowed. On failure there is nothing to release. */
int vault_login_init(struct vault_login *l, const struct config_vault *cfg, struct errmsg *err);
void vault_login_deinit(struct vault_login *l);
/* Reads the CA's file again. On failure the previous certificates stay in use. */
int vault_login_load_ca(struct vault_login *l, struct errmsg *err);
/* Returns 0 if there is a token. With Q_EAGAIN, the caller sends *@ret, a login request that it
 * passes to vault_login_finish() from @done. */
int vault_login_begin(struct vault_login *l, uint64_t now_ms, void (*done)(struct post *p),
                      void *owner, struct post **ret, struct errmsg *err);
int vault_login_finish(struct vault_login *l, uint64_t now_ms, const struct post *p,
                       struct errmsg *err);
/* Drops a token that Vault has rejected. */
void vault_login_forget(struct vault_login *l);
/* Returns a GET request for @path that carries the token. */
struct post *vault_login_get(const struct vault_login *l, struct slice path,
                             void (*done)(struct post *p), void *owner);

#endif /* NODE_SECRETS_VAULT_LOGIN_H_ */
