/* Signatures of others, checked by public keys as the web tells them (RFC 7517, 7518).
 * Thread: any. */
#ifndef NODE_AUTH_SIGN_H_
#define NODE_AUTH_SIGN_H_

#include <stdbool.h>

#include "base/slice.h"

enum sign_alg { SIGN_RS256, SIGN_PS256, SIGN_ES256, SIGN_ALG_N_ };

struct sign_key;
/* Big-endian numbers. NULL: that is no key, or one of less than 2048 bits. */
struct sign_key *sign_key_rsa(struct slice modulus, struct slice exponent);
struct sign_key *sign_key_p256(struct slice x, struct slice y); /* 32 bytes each. */
void sign_key_free(struct sign_key *k);
/* False also when the key is not of @alg's kind. @signature of ES256: r and s, 32 bytes each. */
bool sign_verify(const struct sign_key *k, enum sign_alg alg, struct slice text,
                 struct slice signature);

#endif /* NODE_AUTH_SIGN_H_ */
