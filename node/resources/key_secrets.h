/* Decides which secrets a key has after a rotation, or after a file has listed their hashes. A
 * secret is either current, listed by a file, or replaced and valid until a deadline. Pure. */
#ifndef NODE_RESOURCES_KEY_SECRETS_H_
#define NODE_RESOURCES_KEY_SECRETS_H_

#include "base/jsonw.h"
#include "raft/state/fsm.h"

#define KEY_SECRET_MEMBERS "mac old_mac old_until older"
#define KEY_OVERLAP_MS     86400000 /* By default, a replaced secret stays valid for a day. */

struct key_secrets {
    struct spec_key_secret of[2 * KEY_SECRETS_MAX]; /* The first is the current one. */
    size_t n;
};

struct key_secrets key_secrets_of(const struct spec_key *k);
bool key_secrets_are_same(const struct spec_key *a, const struct spec_key *b);
void key_secrets_add(struct key_secrets *s, const uint8_t mac[32], int64_t until_ms);
/* Makes @mac current. Earlier overlaps keep their deadlines, but one of 0 ends them all. */
struct key_secrets key_secrets_rotated(const struct spec_key *was, const uint8_t mac[32],
                                       int64_t now_ms, int64_t overlap_ms);
/* Gives the key the @listed secrets, and ends its other imported ones. Overlaps keep their
 * deadlines, and a generated secret, which no file can list, gets the default one. */
struct key_secrets key_secrets_listed(const struct spec_key *was, const struct key_secrets *listed,
                                      int64_t now_ms);
/* Writes the members of a spec that hold them. */
void key_secrets_write(const struct key_secrets *s, struct jsonw *w);

#endif /* NODE_RESOURCES_KEY_SECRETS_H_ */
