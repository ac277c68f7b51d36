/* The operator: the first resources, then writes and reads on any node, and limits that change. */
#ifndef TESTS_SIM_OPERATOR_H_
#define TESTS_SIM_OPERATOR_H_

#include <stdbool.h>

struct sim_node;

void operator_start(void);
bool operator_is_set_up(void);    /* The budgets are there. */
void operator_set_up_again(void); /* With the limit that sim.shape has now. */
/* A write since the last operator_mark() was acknowledged. */
void operator_mark(void);
bool operator_has_written(void);
/* Asks the leader, if there is one, to count all that is presumed of @n as spent. */
void operator_settle(struct sim_node *n);
/* It was asked to leave, and whether that came through may be unknown. */
bool operator_has_asked(const struct sim_node *n);

#endif /* TESTS_SIM_OPERATOR_H_ */
