#include "tests/sim/hot.h"

#include <string.h>

#include "node/gov/lease/manager.h"
#include "raft/cluster/consensus_i.h"
#include "tests/sim/db.h"
#include "tests/sim/faults.h"
#include "tests/sim/node.h"

#define HOT_MS_LEAST 20 /* A node that loses power is back so soon, */
#define HOT_MS_MOST  80 /* or so late. */

static struct {
    struct sim_node *candidate; /* Reaches few; NULL: nobody. */
    raft_term term;
    bool votes[SIM_NODES_MAX]; /* Whom it reaches. */
    struct sim_event elected;
    struct sim_event founder_fails; /* Once in a run. */
    struct sim_event installs[SIM_NODES_MAX], lives[SIM_NODES_MAX], ends[SIM_NODES_MAX];
    struct sim_event probes[SIM_NODES_MAX];
    bool installing[SIM_NODES_MAX];
    uint32_t registered[SIM_NODES_MAX]; /* The life, + 1. */
} hot;

void hot_init(void)
{
    memset(&hot, 0, sizeof hot);
}

/* In @n profiles' worth of chance: none when all is calm or healed, or has not begun. */
static bool hot_chance(enum sim_profile at_home, unsigned per_mille)
{
    if (sim.healed || sim.shape.calm || sim.shape.until_us == UINT64_MAX ||
        sim.now_us >= sim.shape.until_us) {
        return false;
    }
    return sim_chance(&sim.rng_fault, sim.shape.profile == at_home ? per_mille : per_mille / 20);
}

static void hot_power(struct sim_node *n)
{
    if (n->fate != NODE_DOWN) {
        sim_count(SIM_crash_power);
        node_crash(n, true, "power");
        node_start_in(n, sim_between(&sim.rng_fault, HOT_MS_LEAST * SIM_MS, HOT_MS_MOST * SIM_MS));
    }
}

static void hot_part(unsigned a, unsigned b, uint64_t until_us)
{
    net_cut(a, b, until_us);
    net_cut(b, a, until_us);
}

/* --- votes --- */

static const struct sim_node *hot_node_of(raft_id id)
{
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        const struct sim_node *n = sim.nodes[i];
        if (n->fate == NODE_UP && n->consensus->engine != NULL && n->consensus->id == id) {
            return n;
        }
    }
    return NULL;
}

/* @n asks for votes: it reaches as many voters as it needs, and no more. */
static void hot_stands(struct sim_node *n, const struct raft *r)
{
    const struct raft_configuration *conf = &r->configuration;
    uint64_t until_us = faults_for(0) + sim_between(&sim.rng_fault, SIM_S, 4 * SIM_S);
    unsigned voters = 0, reached = 0, first;

    if (hot.elected.place != 0 || conf->n == 0 || !hot_chance(SIM_PROFILE_votes, 500)) {
        return;
    }
    for (unsigned i = 0; i < conf->n; i++) {
        voters += conf->servers[i].role == RAFT_VOTER;
    }
    memset(hot.votes, 0, sizeof hot.votes);
    first = (unsigned)rng_below(&sim.rng_fault, conf->n);
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *s = &conf->servers[(first + i) % conf->n];
        const struct sim_node *to = hot_node_of(s->id);
        if (to == NULL || to == n) {
            continue;
        }
        if (s->role == RAFT_VOTER && reached < voters / 2) {
            hot.votes[to->no] = true;
            reached++;
        } else {
            hot_part(n->no, to->no, until_us);
        }
    }
    sim_count(SIM_cut_both);
    sim_say("%s reaches %u of %u voters", n->name, reached, voters);
    hot.candidate = n;
    hot.term = raft_current_term(r);
}

/* Its votes are there: nobody else hears of it. */
static void hot_on_elected(struct sim_event *e)
{
    struct sim_node *n = hot.candidate;
    uint64_t until_us = faults_for(0) + sim_between(&sim.rng_fault, SIM_S, 4 * SIM_S);

    (void)e;
    hot.candidate = NULL;
    sim_count(SIM_cut_both);
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        if (i == n->no) {
            continue;
        }
        hot_part(i, n->no, until_us);
        if (hot.votes[i]) {
            hot_power(sim.nodes[i]);
        }
    }
}

void hot_stepped(struct raft *r, int state, raft_term term)
{
    struct sim_node *n = sim.cur;
    raft_term now = raft_current_term(r);

    if (raft_state(r) == RAFT_CANDIDATE && now > term) {
        hot_stands(n, r);
    } else if (raft_state(r) == RAFT_LEADER && state == RAFT_CANDIDATE && hot.candidate == n &&
               hot.term == now && hot.elected.place == 0) {
        hot.elected = (struct sim_event){.run = hot_on_elected};
        sim_at(&hot.elected, sim.now_us);
    }
}

enum net_fate hot_request_fate(void)
{
    if (!hot_chance(SIM_PROFILE_votes, 400)) {
        return net_fate();
    }
    if (sim_chance(&sim.rng_fault, 500)) {
        sim_count(SIM_frame_lost);
        return NET_LOST;
    }
    sim_count(SIM_frame_late);
    return NET_LATE;
}

/* --- installs --- */

enum net_fate hot_frame_fate(struct slice bytes)
{
    struct wire_frame f;
    size_t took;

    if (sim.shape.datagrams && wire_next(bytes, &f, &took) == 1 && f.type == WIRE_RAFT &&
        f.body.n >= 2 && f.body.p[1] == RAFT_INSTALL_SNAPSHOT &&
        hot_chance(SIM_PROFILE_leaders, 700)) {
        sim_count(SIM_frame_twice);
        return NET_TWICE;
    }
    return net_fate();
}

/* The leader whose snapshot it is dies, the disk is slow, and the next leader has one too. */
static void hot_on_install(struct sim_event *e)
{
    struct sim_node *n = sim.nodes[e - hot.installs], *leader = node_leader();

    if (n->fate == NODE_UP && leader != NULL && leader != n) {
        sim_count(SIM_disk_slow);
        db_stall(n->db, sim_between(&sim.rng_fault, SIM_S, 3 * SIM_S));
        faults_crash(leader, sim_chance(&sim.rng_fault, 300));
    }
}

static void hot_look_at_install(struct sim_node *n)
{
    bool was = hot.installing[n->no];

    /* Only a write that is under way can stall. */
    hot.installing[n->no] =
        engine_is_installing(n->consensus->engine) && (was || db_is_writing(n->db));
    if (hot.installing[n->no] && !was && hot_chance(SIM_PROFILE_leaders, 500)) {
        hot.installs[n->no] = (struct sim_event){.run = hot_on_install};
        sim_at(&hot.installs[n->no], sim.now_us);
    }
}

/* --- lives --- */

static void hot_on_life_ends(struct sim_event *e)
{
    struct sim_node *n = sim.nodes[e - hot.ends], *leader = node_leader();

    if (n->fate == NODE_UP && leader != NULL && leader != n && !sim.healed) {
        net_clog(n->no, leader->no, 0);
        hot_power(n);
    }
}

/* Its path to the leader is slow, and the power fails. */
void hot_late_life(struct sim_node *n)
{
    const struct sim_node *leader = node_leader();

    if (leader != NULL && leader != n && n->fate == NODE_UP && hot.ends[n->no].place == 0) {
        sim_count(SIM_clog);
        net_clog(n->no, leader->no, sim.now_us + 400 * SIM_MS);
        hot.ends[n->no].run = hot_on_life_ends;
        sim_at(&hot.ends[n->no], sim.now_us + sim_between(&sim.rng_fault, 50, 350) * SIM_MS);
    }
}

static void hot_on_life(struct sim_event *e)
{
    if (!sim.healed) {
        hot_late_life(sim.nodes[e - hot.lives]);
    }
}

/* A life that has just begun has little to say that could be too much for the next one. */
static void hot_look_at_life(struct sim_node *n)
{
    if (n->gov->sm.state != GOV_STATE_ACTIVE || hot.registered[n->no] == n->life + 1) {
        return;
    }
    hot.registered[n->no] = n->life + 1;
    if (hot.lives[n->no].place == 0 && hot_chance(SIM_PROFILE_lives, 500)) {
        hot.lives[n->no] = (struct sim_event){.run = hot_on_life};
        sim_at(&hot.lives[n->no],
               sim.now_us + sim_between(&sim.rng_fault, 10 * SIM_MS, 600 * SIM_MS));
    }
}

static void hot_on_founder_fails(struct sim_event *e)
{
    (void)e;
    hot_power(sim.nodes[0]);
}

/* The first node is the only voter until the others have joined, which is before the random faults
 * begin. Its power fails as soon as it has sent entries to one of them. */
static void hot_look_at_founder(const struct sim_node *n)
{
    if (sim.shape.profile == SIM_PROFILE_lives && !sim.shape.calm && !sim.shape.elastic &&
        n->no == 0 && n->led_term != 0 && hot.founder_fails.run == NULL) {
        hot.founder_fails.run = hot_on_founder_fails;
        sim_at(&hot.founder_fails, sim.now_us);
    }
}

/* --- probes --- */

static void hot_on_probe(struct sim_event *e)
{
    hot_power(sim.nodes[e - hot.probes]);
}

/* Seeds about members are long and calm enough for breakers to get so far. */
void hot_probe_sent(const struct sim_node *n)
{
    if (hot.probes[n->no].place == 0 && hot_chance(SIM_PROFILE_members, 500)) {
        hot.probes[n->no] = (struct sim_event){.run = hot_on_probe};
        sim_at(&hot.probes[n->no], sim.now_us);
    }
}

void hot_node(struct sim_node *n)
{
    if (n->fate == NODE_UP && n->consensus != NULL && n->consensus->engine != NULL) {
        hot_look_at_install(n);
        hot_look_at_life(n);
        hot_look_at_founder(n);
    } else {
        hot.installing[n->no] = false;
    }
}
