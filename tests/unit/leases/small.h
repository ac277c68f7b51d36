/* Single requests under small budgets: what they wait for, and what their node holds. Each function
 * is a world for test_leases.c. */
#ifndef TESTS_UNIT_LEASES_SMALL_H_
#define TESTS_UNIT_LEASES_SMALL_H_

void small_requests_need_no_timer(void);
void small_spare_is_a_share(void);
void small_idle_node_is_quiet(void);
void small_users_share_rounds(void);

#endif /* TESTS_UNIT_LEASES_SMALL_H_ */
