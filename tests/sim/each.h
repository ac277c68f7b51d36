/* Worlds with a budget and a limit for every value (`each`): values come, go and come back, clocks
 * go faster so that idle ones are dropped, and programs that do not know of it are replaced node by
 * node before. Whatever becomes of the ledger's accounts, no value spends more than its limit. */
#ifndef TESTS_SIM_EACH_H_
#define TESTS_SIM_EACH_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/money.h"

#define EACH_VALUE_BYTES 16

struct cmd_resource_op;

void each_start(void);
/* The two resources, once every member knows of them; 0: not now. */
size_t each_resources(struct cmd_resource_op *ops);
void each_made(void); /* They were acknowledged. */
bool each_are_there(void);
/* Whose request comes now: "" nobody's. */
void each_pick(char value[EACH_VALUE_BYTES]);
/* What the provider may bill, then what it has billed, for @value. */
void each_admitted(const char *value, uint64_t acct, i128 bound_usd);
/* Nodes have nothing left of accounts whose numbers are never used again; else @why says who. */
bool each_is_forgotten(char *why, size_t cap);
void each_billed(const char *value, i128 bound_usd, i128 cost_usd);

#endif /* TESTS_SIM_EACH_H_ */
