/* What child keys cost a cluster. Each function is a world for test_leases.c. */
#ifndef TESTS_UNIT_LEASES_CHILDREN_H_
#define TESTS_UNIT_LEASES_CHILDREN_H_

void children_share_rounds(void);
void children_are_billed_promptly(void);
void children_go_dormant(void);

#endif /* TESTS_UNIT_LEASES_CHILDREN_H_ */
