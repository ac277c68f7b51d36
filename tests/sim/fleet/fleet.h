/* A run with many gateways and no faults, which measures what they cost. */
#ifndef TESTS_SIM_FLEET_FLEET_H_
#define TESTS_SIM_FLEET_FLEET_H_

#include <stdbool.h>
#include <stdint.h>

#define FLEET_GATEWAYS_MAX 59

struct gov_refusal;

/* Prints its figures. @churn gateways are stopped and replaced by new ones meanwhile. */
void fleet_run(uint64_t seed, unsigned gateways, unsigned churn, bool verbose);
void fleet_refused(const struct gov_refusal *why); /* A request got no credit. */

#endif /* TESTS_SIM_FLEET_FLEET_H_ */
