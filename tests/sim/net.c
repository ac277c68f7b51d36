#include "tests/sim/net.h"

#include <string.h>

#include "tests/sim/node.h"

#define NET_NEAR_US 500 /* Within a region. */

struct net_path {
    uint64_t cut_until_us, clog_until_us;
    uint64_t base_us;
    bool is_blocked, is_mute;
};

static struct net_path net_paths[SIM_NODES_MAX][SIM_NODES_MAX];

void net_init(void)
{
    memset(net_paths, 0, sizeof net_paths);
    for (size_t i = 0; i < SIM_NODES_MAX; i++) {
        for (size_t k = 0; k < SIM_NODES_MAX; k++) {
            unsigned regions = sim.shape.n_regions;
            bool is_near = regions > 0 && i % regions == k % regions;
            uint64_t us =
                is_near && sim.shape.latency_us > NET_NEAR_US ? NET_NEAR_US : sim.shape.latency_us;
            net_paths[i][k].base_us = us / 2 + rng_below(&sim.rng_net, us + 1);
        }
    }
}

static struct net_path *net_path(const struct sim_node *from, const struct sim_node *to)
{
    return &net_paths[from->no][to->no];
}

bool net_is_cut(const struct sim_node *from, const struct sim_node *to)
{
    return net_path(from, to)->cut_until_us > sim.now_us;
}

void net_cut(unsigned from, unsigned to, uint64_t until_us)
{
    net_paths[from][to].cut_until_us = until_us;
}

void net_clog(unsigned from, unsigned to, uint64_t until_us)
{
    net_paths[from][to].clog_until_us = until_us;
}

void net_heal(void)
{
    for (size_t i = 0; i < SIM_NODES_MAX; i++) {
        for (size_t k = 0; k < SIM_NODES_MAX; k++) {
            net_paths[i][k].cut_until_us = 0;
            net_paths[i][k].clog_until_us = 0;
            net_paths[i][k].is_blocked = net_paths[i][k].is_mute = false;
        }
    }
}

bool net_is_blocked(const struct sim_node *from, const struct sim_node *to)
{
    return net_path(from, to)->is_blocked;
}

bool net_is_mute(const struct sim_node *from, const struct sim_node *to)
{
    return net_path(from, to)->is_mute;
}

bool net_is_linked(const struct sim_node *a, const struct sim_node *b)
{
    return !net_is_cut(a, b) && !net_is_cut(b, a) && !net_is_blocked(a, b) && !net_is_blocked(b, a);
}

static void net_break(struct sim_node *from, struct sim_node *to)
{
    const uint64_t way = rng_below(&sim.rng_fault, 6);
    const bool is_both = way < 3, is_blocked = way == 3 && !to->is_gateway;

    sim_say("the link from %s to %s is %s%s", from->name, to->name,
            is_blocked     ? "blocked"
            : way % 2 == 0 ? "cut"
                           : "mute",
            is_both ? ", and back" : "");
    sim_count(is_both ? SIM_cut_halves : SIM_cut_one_way);
    if (is_blocked) {
        net_path(from, to)->is_blocked = true;
        stream_reset_some(from, to);
        return;
    }
    net_cut(from->no, to->no, UINT64_MAX);
    net_cut(to->no, from->no, is_both ? UINT64_MAX : 0);
    net_path(from, to)->is_mute = net_path(to, from)->is_mute = way % 2 == 1;
}

void net_draw_graph(const struct sim_node *hub)
{
    static const unsigned per_mille[] = {150, 300, 500, 800, 1000};
    const unsigned broken = per_mille[rng_below(&sim.rng_fault, hub != NULL ? 5 : 4)];

    net_heal();
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        for (unsigned k = 0; k < i; k++) {
            struct sim_node *a = sim.nodes[i], *b = sim.nodes[k];
            if (a != hub && b != hub && !(a->is_gateway && b->is_gateway) &&
                sim_chance(&sim.rng_fault, broken)) {
                const bool is_reversed = sim_chance(&sim.rng_fault, 500);
                net_break(is_reversed ? b : a, is_reversed ? a : b);
            }
        }
    }
}

uint64_t net_travel_us(const struct sim_node *from, const struct sim_node *to)
{
    const struct net_path *p = net_path(from, to);
    uint64_t us = p->base_us + rng_below(&sim.rng_net, p->base_us / 4 + 1);

    if (sim_chance(&sim.rng_net, 5)) { /* A packet was sent again. */
        us += sim_between(&sim.rng_net, 1000, 30000);
    }
    if (p->clog_until_us > sim.now_us) {
        us += sim_between(&sim.rng_net, 50000, 1500000);
    }
    return us;
}

enum net_fate net_fate(void)
{
    uint64_t x;

    if (!sim.shape.datagrams || sim.healed) {
        return NET_OK;
    }
    x = rng_below(&sim.rng_net, 1000);
    if (x < sim.shape.frames) {
        sim_count(SIM_frame_lost);
        return NET_LOST;
    }
    if (x < 2 * sim.shape.frames) {
        sim_count(SIM_frame_twice);
        return NET_TWICE;
    }
    if (x < 3 * sim.shape.frames) {
        sim_count(SIM_frame_late);
        return NET_LATE;
    }
    return NET_OK;
}
