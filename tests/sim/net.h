/* The network between the nodes: who reaches whom, and how fast. One direction at a time. */
#ifndef TESTS_SIM_NET_H_
#define TESTS_SIM_NET_H_

#include "tests/sim/sim.h"

void net_init(void);
bool net_is_cut(const struct sim_node *from, const struct sim_node *to);
void net_cut(unsigned from, unsigned to, uint64_t until_us);
void net_clog(unsigned from, unsigned to, uint64_t until_us);
void net_heal(void);
/* A firewall drops the connections that @from dials to @to. Those that @to dials work. */
bool net_is_blocked(const struct sim_node *from, const struct sim_node *to);
/* A proxy on the path holds the data and keeps the connection up, so TCP notices nothing. */
bool net_is_mute(const struct sim_node *from, const struct sim_node *to);
/* Replaces all faults of the network by an arbitrary graph of working links, until net_heal(). A
 * link fails in both directions or in one. All links of @hub work, unless it is NULL. */
void net_draw_graph(const struct sim_node *hub);
/* Whether both nodes can send to each other. */
bool net_is_linked(const struct sim_node *a, const struct sim_node *b);
/* How long something sent now travels. */
uint64_t net_travel_us(const struct sim_node *from, const struct sim_node *to);
/* What to do with a frame inside a connection. */
enum net_fate { NET_OK, NET_LOST, NET_TWICE, NET_LATE };
enum net_fate net_fate(void);

#endif /* TESTS_SIM_NET_H_ */
