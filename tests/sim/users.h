/* Users' budgets in `script/sim --partitions`: a hard one with an overdraft, a soft one and a
 * shadow one. Their accounts come and go, so these books go by the user's name. */
#ifndef TESTS_SIM_USERS_H_
#define TESTS_SIM_USERS_H_

#include "node/gov/lease/reserve.h"
#include "raft/command/cmd.h"

#define USERS_RESOURCES 3

struct sim_node;

struct users_use { /* Of one admitted request. */
    struct users_book *user;
    struct users_draws *draws; /* NULL if a lease covers it. */
    i128 *drawn_by_user;
    i128 bound;
};

/* Begins the books, fills @ops with USERS_RESOURCES resources, and returns that number. */
size_t users_resources(struct cmd_resource_op *ops);
/* Checks that no node exceeds its overdraft, and no user their limit or their part of that. */
void users_admitted(struct users_use *use, const struct sim_node *n, const struct reservation *r,
                    const char *user);
void users_billed(const struct users_use *use, i128 cost);
/* After healing, each user's figures equal the bill. After crashes, the hard one covers it. */
void users_check_bill(void);

#endif /* TESTS_SIM_USERS_H_ */
