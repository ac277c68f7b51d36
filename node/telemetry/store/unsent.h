/* Rows that a node has given up although no archive has them. The keeper remembers their period. */
#ifndef NODE_TELEMETRY_STORE_UNSENT_H_
#define NODE_TELEMETRY_STORE_UNSENT_H_

#include "node/telemetry/store/row.h"

struct unsent {
    uint64_t rows;
    uint64_t oldest_us, newest_us; /* Their earliest start, and their latest arrival. */
    uint64_t segment, end; /* They were evicted from before this position; 0 if never stored. */
    uint64_t teams;        /* A Bloom filter of their teams. */
};

void unsent_add(struct unsent *u, const struct row *r);
void unsent_merge(struct unsent *u, const struct unsent *more);
bool unsent_has_team(uint64_t teams, struct slice team);

struct store;
/* @tell runs in the transaction that evicts the rows. */
void unsent_watch(struct store *s, void (*tell)(void *arg, const struct unsent *u), void *arg);
/* Returns the seconds until rows are evicted unsent, or -1 while the archive keeps up. */
int64_t unsent_seconds_left(struct store *s, uint64_t now_us);

#endif /* NODE_TELEMETRY_STORE_UNSENT_H_ */
