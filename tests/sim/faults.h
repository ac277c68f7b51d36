/* What goes wrong, and when it stops. */
#ifndef TESTS_SIM_FAULTS_H_
#define TESTS_SIM_FAULTS_H_

#include "tests/sim/sim.h"

void faults_start(void); /* From now on. */
void faults_heal(void);  /* Everything is mended; nodes that are down start. */
/* For other files that break things: about @mean_us from now, and not after the last fault. */
uint64_t faults_for(uint64_t mean_us);
void faults_crash(struct sim_node *n, bool power); /* It starts again by and by. */
/* Copies the disk of @n, and later restarts it from that copy. Both return false, and do nothing,
 * at a moment at which that would break an assumption of Raft or of the ledger. */
bool faults_copy_disk(struct sim_node *n);
bool faults_revert_disk(struct sim_node *n);

#endif /* TESTS_SIM_FAULTS_H_ */
