/* Announces that a key in use expires within a week. The leader finds such keys in the usage of the
 * last week, so idle keys cost nothing, and child keys and personal keys never appear. An
 * announcement is a condition of the key, named by the time of expiry. The state machine therefore
 * emits key.expiring once for each such time, whichever node leads. Thread: raft. */
#ifndef NODE_ADMIN_ALERTS_EXPIRY_H_
#define NODE_ADMIN_ALERTS_EXPIRY_H_

#include "base/clock.h"
#include "base/jsonw.h"
#include "base/limits.h"
#include "base/strmap.h"
#include "raft/cluster/consensus.h"

struct expiry {              /* It starts zeroed. */
    struct usage_scan *scan; /* NULL between passes. */
    uint64_t due_ms, day_ends_ms;
    struct strmap announced; /* How many keys of each team, until day_ends_ms. */
    /* The announcement that was last checked for its end. */
    char last_key[NAME_BYTES_MAX + 1], last_time[CIVIL_TEXT_BYTES];
};

/* Does a bounded part of a pass. The leader calls it at least once a second. */
void expiry_step(struct expiry *e, struct consensus *c, uint64_t now_ms);
void expiry_reset(struct expiry *e);
/* Writes the list of announced keys that are still about to expire. */
void expiry_write_list(const struct fsm *f, struct jsonw *w);

#endif /* NODE_ADMIN_ALERTS_EXPIRY_H_ */
