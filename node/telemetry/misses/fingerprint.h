/* Reduces a request to a keyed hash of each tool, system block and message. Cache marks, Claude
 * Code's billing header and the JSON's white space make no difference. Thread: any. */
#ifndef NODE_TELEMETRY_MISSES_FINGERPRINT_H_
#define NODE_TELEMETRY_MISSES_FINGERPRINT_H_

#include "base/body/memo.h"
#include "node/llm/dialect/dialect.h"
#include "node/telemetry/misses/turn.h"
#include "node/telemetry/parts/outline.h"

struct fingerprint_request {
    enum dialect dialect;
    uint8_t key[BODY_DIGEST_KEY_BYTES]; /* The one that every body_hash() of the body gets. */
    uint64_t team;                      /* A hash under @key, which an org's teams share. */
    struct body_memo *memo;             /* With it, a turn parses only its new messages. */
    bool only_outline;                  /* Nothing is hashed or copied, and there is no turn. */
};

/* Returns a turn without facts, which the caller frees with mem_free(). Returns NULL if @body has
 * no messages, or more than TURN_BLOCKS_MAX blocks. In any case, it initializes @ret. */
struct turn *fingerprint_make(const struct fingerprint_request *q, struct body body,
                              struct outline *ret);
/* The same, but returns false and sets nothing if the memo lacks over @new_bytes_max of @body. */
bool fingerprint_try(const struct fingerprint_request *q, struct body body, size_t new_bytes_max,
                     struct turn **ret_turn, struct outline *ret);

#endif /* NODE_TELEMETRY_MISSES_FINGERPRINT_H_ */
