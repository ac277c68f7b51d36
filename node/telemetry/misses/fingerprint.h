/* Reduces a request to a keyed hash of each tool, system block and message. Cache marks, Claude
 * Code's billing header and the JSON's white space make no difference. Thread: any. */
#ifndef NODE_TELEMETRY_MISSES_FINGERPRINT_H_
#define NODE_TELEMETRY_MISSES_FINGERPRINT_H_

#include "base/body/bulk.h"
#include "node/llm/dialect/dialect.h"
#include "node/telemetry/misses/turn.h"

/* Remembers the hashes of blocks by their digests, so that a turn reads only its new messages. */
struct fingerprint_memo;
struct fingerprint_memo *fingerprint_memo_new(void);
void fingerprint_memo_free(struct fingerprint_memo *m);

struct fingerprint_request {
    enum dialect dialect;
    uint8_t key[BODY_DIGEST_KEY_BYTES]; /* The one that every body_hash() of the body gets. */
    uint64_t team;                      /* A keyed hash. Teams of one org share @key. */
    struct fingerprint_memo *memo;
};

/* Returns a turn without facts, which the caller frees with mem_free(). Returns NULL if @body has
 * no messages, or more than TURN_BLOCKS_MAX blocks. */
struct turn *fingerprint_make(const struct fingerprint_request *q, struct body body);

#endif /* NODE_TELEMETRY_MISSES_FINGERPRINT_H_ */
