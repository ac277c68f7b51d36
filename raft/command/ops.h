/* The operations that commands carry for rate limit permits, circuit breakers and authored data. */
#ifndef RAFT_COMMAND_OPS_H_
#define RAFT_COMMAND_OPS_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/slice.h"
#include "raft/command/spec.h"

/* --- operations: the body of CMD_PERMITS --- */
enum permit_what {
    PERMIT_SHARE = 1, /* A node reports R; @g more are granted as far as there are any. */
    PERMIT_CUT = 2,   /* Silent for too long: down to its floor, if it is still as @ver. */
    PERMIT_CLOSE = 3, /* Of an incarnation that has ended, and its last use has cooled: gone. */
    PERMIT_LEARN = 4, /* A provider takes @g of a model: @pool is a KIND_MODEL's. */
    /* The node's current incarnation takes over what those from number @epoch on hold, @g of it at
     * most: so much was used. The rest is everybody's. From CMD_LEVEL_MOVE on. */
    PERMIT_MOVE = 5
};
struct permit_op {
    enum permit_what what;
    struct slice pool, node;
    uint32_t inc;
    uint64_t epoch, ver;
    int64_t R, g, floor;
};

#define PERMIT_KEY_BYTES (NAME_BYTES_MAX + 3)
#define PERMIT_MAX       RATES_MAX /* The largest limit. */
#define PERMIT_OPS_MAX   4096

/* --- operations: the body of CMD_BREAKERS --- */
enum breaker_what {
    BREAKER_TRIP = 1,
    BREAKER_PROBE = 2,  /* @node gets a token, when it is time; with @good it is urgent. */
    BREAKER_PROBED = 3, /* How the probe with @token went. */
    BREAKER_CLOSE = 4   /* With @good it is known to work again. */
};
struct breaker_op {
    enum breaker_what what;
    struct slice key, node;
    uint64_t token;
    bool good;
};
#define BREAKER_OPS_MAX 4096

#define BREAKER_KEY_BYTES (2 * NAME_BYTES_MAX + 1)

/* The values of cmd.authored.what. They are part of the log's format. */
enum authored_op : uint32_t {
    AUTHORED_PUT = 1,  /* Stores `rows`. `name` is their dataset, or empty for scores. */
    AUTHORED_IMPORT,   /* The same for migrated rows, which may be old versions or repeats. */
    AUTHORED_EXPIRE,   /* Deletes the scores of the team `name` from before the time `number`. */
    AUTHORED_MIGRATED, /* The member with the raft id `number` has migrated. Not a change. */
    AUTHORED_DROP,     /* The dataset `name` has been deleted. Not a command. */
    /* Erases what the team `name` has recorded up to the time `number`. `rows` is not encrypted:
     * see raft/state/fsm_authored.h. */
    AUTHORED_ERASE
};

#endif /* RAFT_COMMAND_OPS_H_ */
