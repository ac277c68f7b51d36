/* Moments at which a fault matters: found as they come, where chance alone would wait for long.
 *
 *   votes      a candidate reaches a bare majority; who voted loses power when the votes are there;
 *              the new leader is cut off, so that the voters come back to other candidates
 *   installs   a snapshot is being written: the disk stalls, and another leader comes with its own
 *   lives      what a life said last arrives when the next one has begun
 *   probes     the power fails during a trial: the next life finds an open breaker
 *
 * How often is a matter of the profile. Nothing here knows of the planted faults. */
#ifndef TESTS_SIM_HOT_H_
#define TESTS_SIM_HOT_H_

#include <raft.h>

#include "tests/sim/net.h"
#include "tests/sim/sim.h"

void hot_init(void);
/* After each step of @n. */
void hot_node(struct sim_node *n);
/* raft_step() of the node that runs has returned. */
void hot_stepped(struct raft *r, int state, raft_term term);
/* A vote is being asked for, in a world of datagrams. */
enum net_fate hot_request_fate(void);
/* Any other frame: the offer of a snapshot may come again while it is being written. */
enum net_fate hot_frame_fate(struct slice bytes);
void hot_late_life(struct sim_node *n);
void hot_probe_sent(const struct sim_node *n);

#endif /* TESTS_SIM_HOT_H_ */
