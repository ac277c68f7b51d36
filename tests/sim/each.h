/* Simulates per-value budgets and limits (`each`). Values appear, go idle and return, and the clock
 * jumps so that idle ones are evicted. Nodes that predate the feature are first upgraded one by
 * one. The invariant is that no value spends more than its limit. */
#ifndef TESTS_SIM_EACH_H_
#define TESTS_SIM_EACH_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/money.h"

#define EACH_VALUE_BYTES 16

struct cmd_resource_op;

void each_start(void);
/* Fills @ops with the budget and the limit, and returns their count. Returns 0 if they are not
 * wanted, already exist, or are not yet supported by every member. */
size_t each_resources(struct cmd_resource_op *ops);
void each_made(void); /* Records that the resources were committed. */
bool each_are_there(void);
/* Picks the user of the next request. An empty string means no user. */
void each_pick(char value[EACH_VALUE_BYTES]);
/* Records an admitted request's bound for @value. each_billed() later records its actual cost. */
void each_admitted(const char *value, uint64_t acct, i128 bound_usd);
/* Returns whether all nodes have dropped the retired accounts. If not, @why names one. */
bool each_is_forgotten(char *why, size_t cap);
void each_billed(const char *value, i128 bound_usd, i128 cost_usd);

#endif /* TESTS_SIM_EACH_H_ */
