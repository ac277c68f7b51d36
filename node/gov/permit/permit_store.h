/* The recent use of each rate limit, stored so that the next incarnation of the node can take over
 * the shares of this one (permit_takeover.c).
 *
 * The rings of permits lie in shared memory (permit_file.h), so that counting there is no system
 * call, and what a killed process has counted is all there. Power cuts may take the last
 * PERMIT_SAVE_MS of it. Thread: raft, but for the rings. */
#ifndef NODE_GOV_PERMIT_STORE_H_
#define NODE_GOV_PERMIT_STORE_H_

#include "base/clock.h"
#include "node/gov/permit/permit.h"

#define PERMIT_SAVE_MS 1000

struct permit_store;
/* @dir NULL: in memory alone. A file that cannot be used is logged, and memory is used instead. A
 * damaged file loses only its damaged part. */
struct permit_store *permit_store_new(const char *dir, struct clock *clock);
void permit_store_free(struct permit_store *s); /* No permit on it is left. */

/* Gives the bare permit @p a ring, with what is known of its use. One at a time for each key. */
void permit_store_attach(struct permit_store *s, struct permit *p);
bool permit_store_has(const struct permit_store *s, struct slice key); /* Any use of it. */
/* Whether the store has been too full for @key, so that earlier use of it may be missing. */
bool permit_store_may_miss(const struct permit_store *s, struct slice key);
/* The permit that was attached is gone and nothing of it cools: its place is free. */
void permit_store_forget(struct permit_store *s, struct slice key);
/* Frees some slots of earlier processes that have cooled, and returns unused room to the system.
 * Only after the takeover, because the store may then forget the earlier incarnations. */
void permit_store_tidy(struct permit_store *s);
/* Counts the use of incarnation @inc from now on. */
void permit_store_begin(struct permit_store *s, uint32_t inc);
/* Returns the first incarnation whose use is counted here. */
uint32_t permit_store_since(const struct permit_store *s);
/* Forgets the earlier incarnations, because the file has turned out to be an old copy. */
void permit_store_distrust(struct permit_store *s);
/* On its way to the disk; waits for nothing. */
void permit_store_save(struct permit_store *s);

#endif /* NODE_GOV_PERMIT_STORE_H_ */
