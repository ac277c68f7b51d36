/* Graphs of working links follow each other without healing in between. Wherever some voter
 * reaches every node that runs, all of them must serve new users, and the leader must name the
 * links. Other seeds cut one link for ten minutes, or let it flap, and count the leaders. */
#include "tests/sim/links.h"

#include <stdio.h>

#include "base/check.h"
#include "raft/cluster/consensus_i.h"
#include "tests/sim/net.h"
#include "tests/sim/node.h"
#include "tests/sim/run.h"

#define GRAPH_ROUNDS     3
#define GRAPH_WITHIN_US  (25 * SIM_S)
#define GRAPH_WATCH_US   (10 * SIM_S)
#define GRAPH_CUT_US     (600 * SIM_S)
#define GRAPH_CUT_MOVES  2
#define GRAPH_FLAP_MOVES 4 /* The preferred member gets the lead back once, and loses it again. */
#define GRAPH_LINKS_MAX  64

static struct {
    unsigned n_users, n_leaders;
    uint64_t term, user_gap_us;
    uint64_t user_us[SIM_NODES_MAX]; /* When the next new user comes. */
    uint64_t served_us[SIM_NODES_MAX], refused_us[SIM_NODES_MAX]; /* The last time. */
    uint64_t lonely_us[SIM_NODES_MAX]; /* The last time without a link to the leader. */
} graph;

size_t sim_links_resources(struct cmd_resource_op *ops, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (ops[i].kind == KIND_BUDGET) {
            ops[i].spec = SLICE("{\"match\":{\"org\":\"o\"},\"unit\":\"usd\",\"limit\":1000000,"
                                "\"window\":{\"every\":\"once\"}}");
        }
    }
    ops[n] = (struct cmd_resource_op){
        .kind = KIND_BUDGET,
        .name = SLICE("b-users"),
        .spec = SLICE("{\"match\":{\"org\":\"o\"},\"each\":\"user\",\"unit\":\"usd\",\"limit\":3,"
                      "\"window\":{\"every\":\"once\"}}")};
    return n + 1;
}

/* The checks visit every account after every entry, so new users come only when they count. */
void sim_links_new_user(const struct sim_node *n, char value[EACH_VALUE_BYTES])
{
    if (sim.now_us >= graph.user_us[n->no]) {
        graph.user_us[n->no] = sim.now_us + graph.user_gap_us;
        (void)snprintf(value, EACH_VALUE_BYTES, "u%u", ++graph.n_users);
    }
}

void sim_links_ended(const struct sim_node *n, const char *value, bool is_served)
{
    if (!is_served || value[0] != 0) {
        (is_served ? graph.served_us : graph.refused_us)[n->no] = sim.now_us;
    }
}

static void graph_send_users(uint64_t from_us, uint64_t gap_us)
{
    graph.user_gap_us = gap_us;
    for (unsigned i = 0; i < SIM_NODES_MAX; i++) {
        graph.user_us[i] = from_us;
    }
}

static void graph_pass(uint64_t us)
{
    const uint64_t until_us = sim.now_us + us;

    while (sim.now_us < until_us && sim_run(sim.now_us + 100 * SIM_MS)) {
        const struct sim_node *leader = node_leader();
        if (leader != NULL && consensus_term(leader->consensus) > graph.term) {
            graph.term = consensus_term(leader->consensus);
            graph.n_leaders++;
        }
        for (unsigned i = 0; i < sim.n_nodes; i++) {
            if (leader == NULL || !net_is_linked(leader, sim.nodes[i])) {
                graph.lonely_us[i] = sim.now_us;
            }
        }
    }
}

static bool graph_is_voter(const struct sim_node *n)
{
    struct consensus_status s;

    if (!node_is_up(n)) {
        return false;
    }
    consensus_status(n->consensus, &s);
    return slice_eq(slice_str(s.role), SLICE("voter"));
}

static struct sim_node *graph_any_voter(void)
{
    const unsigned first = (unsigned)rng_below(&sim.rng_fault, sim.n_nodes);

    for (unsigned i = 0; i < sim.n_nodes; i++) {
        if (graph_is_voter(sim.nodes[(first + i) % sim.n_nodes])) {
            return sim.nodes[(first + i) % sim.n_nodes];
        }
    }
    return NULL;
}

static bool graph_has_hub(void)
{
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        bool is_hub = graph_is_voter(sim.nodes[i]);
        for (unsigned k = 0; k < sim.n_nodes; k++) {
            is_hub &= !node_is_up(sim.nodes[k]) || net_is_linked(sim.nodes[i], sim.nodes[k]);
        }
        if (is_hub) {
            return true;
        }
    }
    return false;
}

/* --- what must hold --- */

static void graph_expect_service(uint64_t since_us)
{
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        const uint64_t due_us = since_us + GRAPH_WITHIN_US;
        if (!node_is_up(sim.nodes[i])) {
            continue;
        }
        if (graph.lonely_us[i] > since_us) {
            sim_say("%s has had a leader since %.1f s after the fault", sim.nodes[i]->name,
                    (double)(graph.lonely_us[i] - since_us) / SIM_S);
        }
        if (graph.refused_us[i] > due_us || graph.served_us[i] < due_us) {
            sim_fail("%s does not serve new users within 25 s, although a voter reaches everyone",
                     sim.nodes[i]->name);
        }
    }
}

/* No working link is named, nor one to a dead node. Those between servers are all named. */
static void graph_expect_names(const struct sim_node *asked)
{
    struct consensus_link links[GRAPH_LINKS_MAX];
    const size_t n = consensus_failed_links(asked->consensus, links, GRAPH_LINKS_MAX);
    unsigned named = 0, broken = 0;

    ASSERT(n <= GRAPH_LINKS_MAX);
    for (size_t i = 0; i < n; i++) {
        const struct sim_node *a = node_find(links[i].a->name), *b = node_find(links[i].b->name);
        if (!node_is_up(a) || !node_is_up(b) || net_is_linked(a, b)) {
            sim_fail("%s says that the link between %s and %s has failed", asked->name, a->name,
                     b->name);
        }
        named += !a->is_gateway && !b->is_gateway;
    }
    for (unsigned i = 0; i < sim.shape.n_nodes; i++) {
        for (unsigned k = 0; k < i; k++) {
            broken += node_is_up(sim.nodes[i]) && node_is_up(sim.nodes[k]) &&
                      !net_is_linked(sim.nodes[i], sim.nodes[k]);
        }
    }
    if (named != broken) {
        sim_fail("%s names %u of %u failed links between servers", asked->name, named, broken);
    }
}

/* --- faults --- */

/* The next hub misses entries, so it cannot be elected. */
static void graph_isolate(const struct sim_node *n)
{
    net_heal();
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        net_cut(i, n->no, UINT64_MAX);
        net_cut(n->no, i, UINT64_MAX);
    }
    graph_pass(sim_between(&sim.rng_fault, 3, 20) * SIM_S);
}

static void graph_round(void)
{
    const struct sim_node *hub = sim_chance(&sim.rng_fault, 850) ? graph_any_voter() : NULL;
    struct sim_node *victim = sim.nodes[rng_below(&sim.rng_fault, sim.n_nodes)];
    const bool dies = victim != hub && node_is_up(victim) && sim_chance(&sim.rng_fault, 400);
    const bool returns = dies && sim_chance(&sim.rng_fault, 400);
    uint64_t since_us;

    if (hub != NULL && sim_chance(&sim.rng_fault, 300)) {
        graph_isolate(hub);
    }
    sim_say("a new graph, around %s", hub != NULL ? hub->name : "nobody");
    net_draw_graph(hub);
    if (dies) {
        node_crash(victim, sim_chance(&sim.rng_fault, 500), "a dead node is no failed link");
    }
    if (returns) {
        node_start_in(victim, 100 * SIM_MS);
    }
    since_us = sim.now_us;
    graph_send_users(since_us + GRAPH_WITHIN_US, GRAPH_WATCH_US / 2);
    graph_pass(GRAPH_WITHIN_US + GRAPH_WATCH_US);
    graph_send_users(UINT64_MAX, 0);
    if (graph_has_hub()) {
        graph_expect_service(since_us);
    }
    if (graph_has_hub() && node_leader() != NULL) {
        graph_expect_names(node_leader());
    }
    if (dies && !returns) {
        node_start_in(victim, SIM_MS);
        net_heal();
        graph_pass(15 * SIM_S);
    }
}

/* The first server prefers to lead, so the lead is pulled both ways. */
static void graph_cut_one(bool flaps)
{
    const unsigned far = 1 + (unsigned)rng_below(&sim.rng_fault, sim.n_nodes - 1);
    const uint64_t since_us = sim.now_us;

    graph.n_leaders = 0;
    graph_send_users(since_us + GRAPH_WITHIN_US, GRAPH_CUT_US / 5);
    while (sim.now_us < since_us + GRAPH_CUT_US && sim.failure[0] == 0) {
        net_cut(0, far, UINT64_MAX);
        net_cut(far, 0, UINT64_MAX);
        graph_pass(flaps ? 25 * SIM_S : GRAPH_CUT_US);
        if (!flaps) {
            graph_expect_service(since_us);
        }
        net_heal();
        graph_pass(flaps ? 45 * SIM_S : 0);
    }
    sim_say("the leader has changed %u times", graph.n_leaders);
    if (graph.n_leaders == 0 || graph.n_leaders > (flaps ? GRAPH_FLAP_MOVES : GRAPH_CUT_MOVES)) {
        sim_fail("the leader has changed %u times", graph.n_leaders);
    }
    graph_pass(60 * SIM_S);
    if (!flaps && node_leader() != sim.nodes[0]) {
        sim_fail("the preferred member does not lead again");
    }
}

void sim_links_run(uint64_t seed, bool verbose)
{
    const bool cuts_one = seed % 10 == 0, is_wan = cuts_one || seed % 3 == 0;
    const unsigned voters = seed % 4 < 2 ? 5 : 3;

    run_begin(seed, verbose);
    sim.shape = (struct sim_shape){.links = true,
                                   .partitions = true,
                                   .n_nodes = voters + (seed % 7 < 2),
                                   .n_voters = voters,
                                   .n_gateways = 2,
                                   .has_preferred = cuts_one || seed % 5 == 1,
                                   .watermark = 500,
                                   .preset = is_wan ? CONSENSUS_WAN : CONSENSUS_LAN,
                                   .latency_us = is_wan ? 80 * SIM_MS : 2 * SIM_MS,
                                   .until_us = UINT64_MAX,
                                   .snapshot_entries = seed % 2 == 0 ? 2000 : 200,
                                   .trailing = seed % 2 == 0 ? 1000 : 40,
                                   .think_us = (cuts_one ? 8000 : 1500) * SIM_MS};
    graph_send_users(UINT64_MAX, 0);
    if (!run_form()) {
        return;
    }
    graph_pass(30 * SIM_S); /* The servers become voters. */
    if (cuts_one) {
        graph_cut_one(seed % 30 == 0);
    }
    for (unsigned i = 0; i < GRAPH_ROUNDS && !cuts_one && sim.failure[0] == 0; i++) {
        graph_round();
    }
    if (sim.failure[0] == 0) {
        run_end();
    }
}
