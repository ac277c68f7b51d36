/* Runs whose faults are wrong wall clocks: `script/sim --clocks`. */
#ifndef TESTS_SIM_CLOCKS_H_
#define TESTS_SIM_CLOCKS_H_

#include <stdbool.h>
#include <stdint.h>

void clocks_run(uint64_t seed, bool verbose);

#endif /* TESTS_SIM_CLOCKS_H_ */
