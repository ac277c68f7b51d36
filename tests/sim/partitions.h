/* Runs whose links fail for long, flap and heal, under overdrafts: `script/sim --partitions`. */
#ifndef TESTS_SIM_PARTITIONS_H_
#define TESTS_SIM_PARTITIONS_H_

#include "node/gov/lease/reserve.h"
#include "raft/command/cmd.h"

struct sim_node;

void partitions_run(uint64_t seed, bool verbose);
/* Changes the budgets among the @n first resources, and adds one. Returns the new number. */
size_t partitions_resources(struct cmd_resource_op *ops, size_t n);

/* Clients call these in every kind of run. @drawn is what a request holds of the overdraft of
 * b-team, which partitions_admitted() returns. */
i128 partitions_admitted(const struct sim_node *n, const struct reservation *r);
void partitions_billed(const struct sim_node *n, const char *key, i128 drawn, i128 cost);
void partitions_refused(const struct sim_node *n, const char *key, const struct gov_refusal *why);

#endif /* TESTS_SIM_PARTITIONS_H_ */
