/* The provider's books against the ledger's. */
#ifndef TESTS_SIM_MONEY_H_
#define TESTS_SIM_MONEY_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/money.h"

struct fsm;

void money_init(void);
/* The ledger has changed: every window holds at least what it is answerable for. */
void money_applied(const struct fsm *f, bool resources); /* The entry changed some. */
/* Held and presumed are back in the pool everywhere; in a calm run posted is what was billed. */
bool money_credit_is_back(const struct fsm *f, char *why, size_t cap);
/* A request has outlasted its incarnation, so it is in the usage, and its bound is doubt. The
 * client gives it this provider, so that all other usage can be compared exactly. */
#define MONEY_LATE "late"
void money_ended_late(i128 cost);
/* The cost in the usage before @hour, without late requests. Theirs must be at least @late_least,
 * and no more than they have cost. */
i128 money_used(const struct fsm *f, uint32_t hour, i128 late_least);
/* An admin has given @amount back, so the window need not cover that much of its bill. */
void money_forgive(uint64_t acct, uint32_t wid, i128 amount);
i128 money_billed(uint64_t acct, uint32_t wid);
i128 money_open(uint64_t acct, uint32_t wid); /* The bounds of requests in flight. */
/* And usage says the same of the operator's budgets. */
bool money_is_back(const struct fsm *f, char *why, size_t cap);

#endif /* TESTS_SIM_MONEY_H_ */
