/* Decides which groups of an alert begin or cease to fire. Its time grows with the groups, so it
 * stays off the Raft thread. Does no I/O. */
#ifndef NODE_ADMIN_ALERTS_VERDICT_H_
#define NODE_ADMIN_ALERTS_VERDICT_H_

#include "base/strmap.h"
#include "node/admin/alerts/usual.h"

struct verdict_change {
    struct verdict_change *next;
    struct slice key, details; /* Of its condition. The key is a SHA-256. */
    bool fires;
};

struct verdict {
    struct verdict_change *changes;
    const char *trouble; /* NULL, or why it is incomplete. */
    bool has_unknown;    /* A group could fire, but has no usual hour. */
};

/* @firing maps the keys of the groups that fire to their details, as C strings. Those that are in
 * @result are removed from it. The verdict is in @arena. */
struct verdict verdict_make(const struct rule *r, const struct usual *usual,
                            const struct result *result, struct strmap *firing,
                            struct arena *arena);

#endif /* NODE_ADMIN_ALERTS_VERDICT_H_ */
