/* Rate limits: every request that leaves a node is stamped; never more than the limit leave in any
 * interval of a window's length, and never more are under way than a concurrency limit says. A node
 * without a leader admits its floor. */
#ifndef TESTS_SIM_RATES_H_
#define TESTS_SIM_RATES_H_

#include "node/gov/permit/permit_hold.h"
#include "tests/sim/sim.h"

struct rates_use { /* Of one request: under way from rates_sent() to rates_ended(). */
    struct list link;
    const struct permit_hold *hold;
    struct sim_node *node;
    uint32_t life, inc, resumes;
};

void rates_init(void);
/* Taken, and not sent yet; or not any more. */
void rates_taken(struct sim_node *n, const struct permit_hold *h, int64_t more);
/* The request leaves @n now. */
void rates_sent(struct rates_use *u, struct sim_node *n, const struct permit_hold *h);
void rates_ended(struct rates_use *u);
void rates_refused(const struct sim_node *n, const struct permit_hold *h,
                   const struct permit_refusal *why);
/* After an entry: the shares of a pool are not more than it. */
void rates_applied(const struct fsm *f);

#endif /* TESTS_SIM_RATES_H_ */
