/* JSON Web Tokens (RFC 7519) and the keys that sign them (RFC 7517), as bytes. Whoever presents one
 * is nobody until jwt_parse(), sign_verify() and jwt_check() have all said yes. Fuzzed. */
#ifndef NODE_AUTH_JWT_H_
#define NODE_AUTH_JWT_H_

#include "base/arena.h"
#include "base/json.h"
#include "node/auth/sign.h"

#define JWT_BYTES_MAX 16384
#define JWT_SKEW_S    60 /* Clocks differ. */
#define JWKS_MAX      32
#define JWT_KID_BYTES 256

struct jwt {
    enum sign_alg alg;
    struct slice kid;             /* Whose key; "": it does not say. */
    struct slice text, signature; /* What is signed, and how. */
    yyjson_doc *claims;
};
/* Three parts: worth a jwt_parse(). */
bool jwt_has_form(struct slice token);
/* Q_EINVAL says what is wrong with it. Texts are @token's or in @a. */
int jwt_parse(struct slice token, struct arena *a, struct jwt *ret, struct errmsg *err);
void jwt_deinit(struct jwt *t);

struct jwt_wanted {
    const char *issuer, *audience;
    int64_t now_s;  /* Unix time. */
    bool any_party; /* An access token: another client (azp) has asked for it, for us. */
};
/* Is it from there, for us, and of now? Q_EPERM says why not. */
int jwt_check(const struct jwt *t, const struct jwt_wanted *wanted, struct errmsg *err);

struct jwks {
    struct jwk {
        char kid[JWT_KID_BYTES];
        struct sign_key *key;
    } v[JWKS_MAX];
    size_t n;
};
/* Keys of other kinds, or for other uses, are passed over. Q_EINVAL: there is none for us. */
int jwks_parse(struct slice json, struct jwks *ret);
void jwks_deinit(struct jwks *k);
/* NULL: there is no such key. */
const struct sign_key *jwks_find(const struct jwks *k, struct slice kid);

#endif /* NODE_AUTH_JWT_H_ */
