/* Guardrails and translation copy a large body several times before the copies are counted, and a
 * query copies its rows and its result. Other large work must leave room for that. Thread: any. */
#ifndef BASE_CAPACITY_WORKING_COPIES_H_
#define BASE_CAPACITY_WORKING_COPIES_H_

#include <stdbool.h>
#include <stdint.h>

#define WORKING_COPIES 5
/* Queries and lists of this size work even if memory is short. */
#define WORKING_SMALL_BYTES (1u << 20)
#define WORKING_NO_ROOM                                                                  \
    "This node has too little free memory for the query. Retry, ask for less, or raise " \
    "limits.memory."

/* Announces copies of @bytes in place of those in *@announced, which starts and must end as 0. */
void working_copies_announce(uint64_t *announced, uint64_t bytes);
/* Returns the room to leave for the announced copies, and for bodies of @held_bytes in all. */
uint64_t working_copies_bytes(uint64_t held_bytes);
/* Returns whether the memory budget has room for @bytes beside all those copies, the program's
 * code, and the growth of client connections. */
bool working_copies_have_room(uint64_t bytes);

#endif /* BASE_CAPACITY_WORKING_COPIES_H_ */
