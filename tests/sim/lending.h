/* Runs that measure how much of a limit can be used: `script/sim --lending`. */
#ifndef TESTS_SIM_LENDING_H_
#define TESTS_SIM_LENDING_H_

#include <stdbool.h>
#include <stdint.h>

void lending_run(uint64_t seed, bool verbose);

#endif /* TESTS_SIM_LENDING_H_ */
