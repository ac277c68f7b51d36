/* What nodes ask of the simulator's own clients, faults and operator, for worlds that bring their
 * own load: there are none. In the place of children.c, client.c, hot.c, operator.c and plans.c. */
#include "base/mem.h"
#include "tests/sim/children/children.h"
#include "tests/sim/client.h"
#include "tests/sim/hot.h"
#include "tests/sim/operator.h"
#include "tests/sim/plans.h"

struct node_client {
    char none;
};

struct node_client *client_start(struct sim_node *n, unsigned worker)
{
    (void)n;
    (void)worker;
    return mem_zalloc(sizeof(struct node_client));
}

void client_stop(struct node_client *c)
{
    (void)c;
}

bool client_is_idle(const struct node_client *c)
{
    (void)c;
    return true;
}

void children_applied(const struct fsm *f, bool moves_leases)
{
    (void)f;
    (void)moves_leases;
}

void hot_node(struct sim_node *n)
{
    (void)n;
}

void hot_probe_sent(const struct sim_node *n)
{
    (void)n;
}

void hot_stepped(struct raft *r, int state, raft_term term)
{
    (void)r;
    (void)state;
    (void)term;
}

enum net_fate hot_frame_fate(struct slice bytes)
{
    (void)bytes;
    return net_fate();
}

enum net_fate hot_request_fate(void)
{
    return NET_OK;
}

bool operator_is_set_up(void)
{
    return true;
}

bool operator_has_asked(const struct sim_node *n)
{
    (void)n;
    return false;
}

void plans_applied(const struct fsm *f, struct slice entry)
{
    (void)f;
    (void)entry;
}

void plans_billed(uint64_t acct, uint32_t wid, i128 cost)
{
    (void)acct;
    (void)wid;
    (void)cost;
}
