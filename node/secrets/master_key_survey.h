/* Asks every member whether its file has all of this node's master keys, and whether it can unwrap
 * them. Thread: raft. */
#ifndef NODE_SECRETS_MASTER_KEY_SURVEY_H_
#define NODE_SECRETS_MASTER_KEY_SURVEY_H_

#include "base/arena.h"
#include "node/secrets/master_key.h"
#include "raft/cluster/consensus.h"

#define ASK_MASTER_KEY 90 /* consensus_call.what */

struct master_key_node {
    struct consensus_call call;
    struct master_key_survey *survey;
    struct slice name;
    bool is_reachable, has_keys;
    bool has_details; /* The node has answered, so the following are set. */
    uint64_t n_clear, n_wrapped;
    struct slice kms_error; /* Of its last probe, or "". */
};

struct master_key_survey {
    void (*done)(struct master_key_survey *s); /* May run before the start returns. */
    bool probes; /* Set by the caller: the nodes are to ask their KMS now. */
    struct arena *arena;
    struct cmd_master_key newest; /* The last of the keys that were asked about. */
    struct master_key_node *nodes;
    size_t n_nodes, n_waiting;
    bool is_unwrapping; /* A node still waits for its KMS. */
    bool is_probing;
};

/* The results are allocated in @a. */
void master_key_survey_start(struct master_key_survey *s, const struct master_key *m,
                             struct consensus *c, struct arena *a);
/* Answers ASK_MASTER_KEY, after reading the file again. */
void master_key_survey_answer(struct master_key *m, struct consensus *c,
                              const struct consensus_called *q);

#endif /* NODE_SECRETS_MASTER_KEY_SURVEY_H_ */
