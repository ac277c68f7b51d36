/* Shares out the process's file descriptors, so that no kind of connection can take those that the
 * node's files or another kind need. Without descriptors_plan() there are no limits.
 * Thread: any. */
#ifndef BASE_CAPACITY_DESCRIPTORS_H_
#define BASE_CAPACITY_DESCRIPTORS_H_

#include <stdbool.h>
#include <stdint.h>

enum descriptors_use {
    DESCRIPTORS_CLIENT,
    DESCRIPTORS_PROVIDER, /* Also every other outgoing HTTP connection. */
    DESCRIPTORS_ADMIN,    /* The admin and metrics listeners. */
    DESCRIPTORS_PEER,     /* Connections to the peer port. */
    DESCRIPTORS_USE_N_
};

/* Raises the soft limit to the hard one, and returns it. */
uint64_t descriptors_raise_limit(void);
/* Call it before other threads start. */
void descriptors_plan(uint64_t limit, unsigned workers);

/* Returns false, and logs it now and then, if the share is used up. */
bool descriptors_take(enum descriptors_use use);
void descriptors_give(enum descriptors_use use);

/* How many connections beyond its share each listener may hold, to answer health probes. */
unsigned descriptors_for_probes(void);
/* How many files each RocksDB database may keep open. */
int descriptors_for_database(void);

#endif /* BASE_CAPACITY_DESCRIPTORS_H_ */
