/* This node's master keys. The file lists them, and the replicated state says which one is active.
 *
 * Every key that the node needs is derived from the first master key. The later ones join the ring
 * in base/crypto.h, where the active one is mixed into all encryption. Thread: raft. */
#ifndef NODE_SECRETS_MASTER_KEY_H_
#define NODE_SECRETS_MASTER_KEY_H_

#include "base/keys/master_keys.h"
#include "base/spec/node.h"
#include "raft/state/fsm.h"

#define MASTER_KEY_CHECK_BYTES 32

struct master_key {
    const struct config *config; /* Borrowed. */
    struct loop *loop; /* The raft loop, for callers that poll. NULL outside a running node. */
    size_t n, n_wrapped;
    /* A check value identifies a key without revealing it. */
    uint8_t checks[MASTER_KEYS_MAX][MASTER_KEY_CHECK_BYTES];
    unsigned slots[MASTER_KEYS_MAX]; /* In the ring. */
    size_t active;                   /* A key's number is its place in the file, from 1. */
};

/* Reads the file, and may wait for a KMS. The first key is active until master_key_follow(). */
int master_key_init(struct master_key *m, const struct config *c, struct errmsg *err);
/* Reads the file again. If the active key or an earlier one has changed, the file is refused.
 * It never waits for a KMS, and fails as unwrap_poll() does. */
int master_key_reload(struct master_key *m, struct errmsg *err);
/* Activates the key that @f names. Returns Q_EPERM if the file does not have it. */
int master_key_follow(struct master_key *m, const struct fsm *f, struct errmsg *err);
/* Returns the check values of all keys, one after another. */
struct slice master_key_checks(const struct master_key *m);

#endif /* NODE_SECRETS_MASTER_KEY_H_ */
