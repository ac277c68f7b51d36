/* What each budget could have held of late, wherever its credit was: a refusal is false if the
 * request would have fitted. Looked at every few milliseconds of virtual time, from outside all
 * nodes. */
#ifndef TESTS_UNIT_LEASES_ROOM_H_
#define TESTS_UNIT_LEASES_ROOM_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/money.h"

/* Two round trips, a batch, and twice the time between two recalls of an account
 * (POLICY_RECALL_MS): what was granted to a request that just gave up is recalled once more. */
#define ROOM_US 550000ull

void room_start(void);
/* A request has been admitted with that. */
void room_taken(uint64_t acct, i128 w);
/* For all of the last ROOM_US, in one window, at least @w of it was of use to nobody: what others
 * were admitted with meanwhile does not count. */
bool room_had(uint64_t acct, i128 w);
void room_say(uint64_t acct); /* To the log. */

#endif /* TESTS_UNIT_LEASES_ROOM_H_ */
