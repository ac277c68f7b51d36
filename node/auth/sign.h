/* Verifies JWT signatures with public keys built from JSON Web Key parameters (RFC 7517, RFC 7518).
 * Thread: any. */
#ifndef NODE_AUTH_SIGN_H_
#define NODE_AUTH_SIGN_H_

#include <stdbool.h>

#include "base/slice.h"

enum sign_alg { SIGN_RS256, SIGN_PS256, SIGN_ES256, SIGN_ALG_N_ };

struct sign_key;
/* Takes big-endian integers. Returns NULL for an invalid key or one under 2048 bits. */
struct sign_key *sign_key_rsa(struct slice modulus, struct slice exponent);
struct sign_key *sign_key_p256(struct slice x, struct slice y); /* Each coordinate has 32 bytes. */
void sign_key_free(struct sign_key *k);
/* Also returns false if the key's type does not match @alg. An ES256 @signature is r followed by s,
 * 32 bytes each. */
bool sign_verify(const struct sign_key *k, enum sign_alg alg, struct slice text,
                 struct slice signature);

#endif /* NODE_AUTH_SIGN_H_ */
