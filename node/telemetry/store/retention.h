/* What teams say about how long their records stay, and how much of them. */
#ifndef NODE_TELEMETRY_STORE_RETENTION_H_
#define NODE_TELEMETRY_STORE_RETENTION_H_

#include "base/strmap.h"

struct retention_rule {
    uint64_t keep_ms, content_ms, bytes_max; /* 0: no bound. */
    uint64_t bytes;                          /* That a sweep has passed so far. */
};
struct retention {
    struct strmap teams;  /* Name -> its rule; only teams that have one. */
    uint64_t hash;        /* Of all rules, in the order in which they were added. */
    uint64_t shortest_ms; /* Of their times; UINT64_MAX: there is none. */
};
struct retention *retention_new(void);
void retention_free(struct retention *r); /* NULL is fine. */
void retention_add(struct retention *r, struct slice team, const struct retention_rule *rule);
struct retention_rule *retention_of(const struct retention *r, struct slice team); /* Or NULL. */

#endif /* NODE_TELEMETRY_STORE_RETENTION_H_ */
