/* Runs in which single links fail: --links. */
#ifndef TESTS_SIM_LINKS_H_
#define TESTS_SIM_LINKS_H_

#include "tests/sim/each.h"
#include "tests/sim/sim.h"

void sim_links_run(uint64_t seed, bool verbose);
/* Makes the budgets ample, and adds a hard one for each user. Returns the new number of @ops. */
size_t sim_links_resources(struct cmd_resource_op *ops, size_t n);
/* Names a new user if one is due, and otherwise leaves @value alone. */
void sim_links_new_user(const struct sim_node *n, char value[EACH_VALUE_BYTES]);
void sim_links_ended(const struct sim_node *n, const char *value, bool is_served);

#endif /* TESTS_SIM_LINKS_H_ */
