/* The hash for a table in memory whose keys a peer chooses. Its seed is secret, so that nobody can
 * prepare keys that collide. It differs between processes: never store or send it. Thread: any. */
#ifndef BASE_TABLE_HASH_H_
#define BASE_TABLE_HASH_H_

#include "base/slice.h"

/* Call it before any table has an entry. Without it the seed is 0, so that a simulation repeats. */
void table_hash_init(void);
uint64_t table_hash(struct slice key);

#endif /* BASE_TABLE_HASH_H_ */
