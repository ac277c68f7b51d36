/* Commands at random, sensible or not. None may trip an assertion or ledger_check(). */
#ifndef TESTS_UNIT_RAFT_STATE_STORM_H_
#define TESTS_UNIT_RAFT_STATE_STORM_H_

#include <stdint.h>

/* Starts at the level @from, and goes to @to on the way. Returns a hash of all states. */
uint64_t storm_run(uint64_t seed, uint32_t from, uint32_t to);

#endif /* TESTS_UNIT_RAFT_STATE_STORM_H_ */
