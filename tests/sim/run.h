/* One seed from the beginning to rest. */
#ifndef TESTS_SIM_RUN_H_
#define TESTS_SIM_RUN_H_

#include <stdbool.h>
#include <stdint.h>

/* Everything is in `sim` afterwards: failure, trace, counts. */
extern bool run_all_have_children; /* Otherwise only some seeds have child keys. */
extern bool run_has_admin;         /* corrections.h */
extern bool run_has_plans;         /* plans.h */
void run_seed(uint64_t seed, bool verbose);

/* Its parts, for runs of another shape. */
void run_begin(uint64_t seed, bool verbose);
bool run_form(void); /* Starts the nodes of sim.shape, until the operator has set them up. */
/* Looks again and again until @is_done; false after @within_us or a failure. */
bool run_until(bool (*is_done)(void), uint64_t within_us);
void run_end(void); /* Heals, and waits until all is at rest. */

#endif /* TESTS_SIM_RUN_H_ */
