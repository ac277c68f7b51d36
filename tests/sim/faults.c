/* Faults come one after another, some last, several may be in force at once. */
#include "tests/sim/faults.h"

#include <string.h>

#include "base/check.h"
#include "node/gov/lease/manager.h"
#include "raft/cluster/consensus_i.h"
#include "raft/engine/engine_i.h"
#include "tests/sim/check.h"
#include "tests/sim/db.h"
#include "tests/sim/hot.h"
#include "tests/sim/loop.h"
#include "tests/sim/net.h"
#include "tests/sim/node.h"

static struct {
    struct sim_event next, elastic;
    struct sim_event ends[SIM_NODES_MAX]; /* Of a full disk. */
} faults;

static struct sim_node *faults_any(void)
{
    return sim.nodes[rng_below(&sim.rng_fault, sim.n_nodes)];
}

/* The leader more often than by chance: it is where things break. */
static struct sim_node *faults_victim(void)
{
    struct sim_node *leader = node_leader();

    return leader != NULL && sim_chance(&sim.rng_fault, 350) ? leader : faults_any();
}

uint64_t faults_for(uint64_t mean_us)
{
    uint64_t until = sim.now_us + 1000 + sim_around(&sim.rng_fault, mean_us);

    return until < sim.shape.until_us ? until : sim.shape.until_us;
}

/* --- lives --- */

static uint64_t faults_down_us(void)
{
    if (sim.shape.profile == SIM_PROFILE_copies || sim.shape.profile == SIM_PROFILE_disks ||
        sim.shape.profile == SIM_PROFILE_network) { /* Many lives are better than long deaths. */
        return sim_between(&sim.rng_fault, 20 * SIM_MS, 300 * SIM_MS);
    }
    return sim_chance(&sim.rng_fault, 100) ? sim_between(&sim.rng_fault, 5 * SIM_S, 15 * SIM_S)
                                           : sim_between(&sim.rng_fault, 20 * SIM_MS, 2 * SIM_S);
}

void faults_crash(struct sim_node *n, bool power)
{
    if (n->fate == NODE_DOWN) {
        return;
    }
    sim_count(power ? SIM_crash_power : SIM_crash_process);
    node_crash(n, power, power ? "power" : "killed");
    if (sim_chance(&sim.rng_fault, 350)) {
        check_flip(n);
    }
    node_start_in(n, faults_down_us());
}

static void faults_crash_process(void)
{
    faults_crash(faults_victim(), false);
}

static void faults_crash_power(void)
{
    faults_crash(faults_victim(), true);
}

static void faults_crash_all(void)
{
    sim_count(SIM_crash_all);
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        faults_crash(sim.nodes[i], true);
    }
}

/* Right inside a write: it is lost, torn, or durable and nobody was told. */
static void faults_crash_writing(void)
{
    unsigned first = (unsigned)rng_below(&sim.rng_fault, sim.n_nodes);

    for (unsigned i = 0; i < sim.n_nodes; i++) {
        struct sim_node *n = sim.nodes[(first + i) % sim.n_nodes];
        if (n->fate != NODE_DOWN && n->db != NULL && db_is_writing(n->db)) {
            faults_crash(n, true);
            return;
        }
    }
}

static void faults_stop_orderly(void)
{
    struct sim_node *n = faults_victim();

    if (n->fate == NODE_UP) {
        sim_count(SIM_stop_orderly);
        sim_say("is asked to stop");
        node_stop(n);
    }
}

/* Some nodes find no quorum to take their credit back. */
static void faults_stop_all(void)
{
    sim_count(SIM_stop_all);
    sim_say("all nodes are asked to stop");
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        node_stop(sim.nodes[i]);
    }
}

static void faults_pause(void)
{
    struct sim_node *n = faults_victim();

    sim_count(SIM_pause);
    n->paused_until_us = faults_for(sim_chance(&sim.rng_fault, 100) ? 10 * SIM_S : 700 * SIM_MS);
}

static void faults_stall(void)
{
    struct sim_node *n = faults_victim();
    uint64_t which = rng_below(&sim.rng_fault, SIM_WORKERS + 1);

    if (n->fate == NODE_UP) {
        sim_count(SIM_stall);
        loop_stall(which == 0 ? n->loop : n->worker_loops[which - 1], faults_for(400 * SIM_MS));
    }
}

/* --- disks --- */

static void faults_on_space(struct sim_event *e)
{
    sim.nodes[e - faults.ends]->disk.full = false;
}

static void faults_disk_full(void)
{
    struct sim_node *n = faults_victim();

    if (!n->disk.full) {
        sim_count(SIM_disk_full);
        n->disk.full = true;
        faults.ends[n->no].run = faults_on_space;
        sim_at(&faults.ends[n->no], faults_for(2 * SIM_S));
    }
}

/* The leader knows that @other has all that @n has. As many entries would not do: they may be of an
 * older term, and on their way to be written over. */
static bool faults_has_all_of(const struct sim_node *leader, const struct sim_node *other,
                              const struct sim_node *n)
{
    raft_index last = engine_raft(n->consensus->engine)->last_stored, match;

    return other == leader || other == n ||
           (raft_match_index(engine_raft(leader->consensus->engine), other->consensus->id,
                             &match) == 0 &&
            match >= last);
}

/* A voter or not, as it is now: everybody else has in its log, on disk, all that this node has, and
 * nobody can ask for a vote of the present term any more. Otherwise an old disk breaks the promise
 * that Raft rests on (what was acknowledged stays), and no software can help. */
static bool faults_may_forget(struct sim_node *n)
{
    const struct sim_node *leader = node_leader();
    raft_term term;

    if (leader == NULL || leader == n || n->fate != NODE_UP || n->consensus->engine == NULL) {
        return false;
    }
    term = raft_current_term(engine_raft(leader->consensus->engine));
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        const struct sim_node *other = sim.nodes[i];
        const struct consensus *c = other->consensus;
        if (other->gone || other->is_gateway) {
            continue;
        }
        if (other->fate == NODE_DOWN || c == NULL || c->engine == NULL ||
            raft_current_term(engine_raft(c->engine)) != term ||
            consensus_leader_id((struct consensus *)(uintptr_t)c) != leader->consensus->id ||
            c->n_meta_writes > 0 ||
            engine_raft(c->engine)->last_stored < engine_raft(n->consensus->engine)->last_stored ||
            !faults_has_all_of(leader, other, n)) {
            return false;
        }
    }
    return true;
}

/* The ledger has a SYNC that left after the copy was made: its number proves the copy old. Without
 * one, the copy is what a crash in the instant of copying would have left: nothing in it or in the
 * ledger tells the two apart, and what was admitted since is on no disk. */
static bool faults_is_provably_old(const struct sim_node *n)
{
    const struct member *m = fsm_member(check_reference(), slice_str(n->name));

    return m != NULL && (m->inc > n->old_meta.inc || m->seq > n->old_meta.seq);
}

/* The membership of the cluster, when @n has applied it and none is on its way; 0: unknown. A node
 * that lags may know an older one only, in which it is alone. */
static uint64_t faults_conf(const struct sim_node *n)
{
    const struct sim_node *leader = node_leader();
    const struct engine *e = leader != NULL ? leader->consensus->engine : NULL;

    return e != NULL && e->raft.configuration_uncommitted_index == 0 &&
                   e->conf_index == n->consensus->engine->conf_index
               ? e->conf_index
               : 0;
}

bool faults_copy_disk(struct sim_node *n)
{
    if (n->fate != NODE_UP || n->consensus->engine == NULL || faults_conf(n) == 0) {
        return false;
    }
    disk_copy(&n->disk, &n->old);
    n->old_conf = faults_conf(n);
    n->old_meta = n->gov->meta;
    return true;
}

bool faults_revert_disk(struct sim_node *n)
{
    /* Of another membership it would count to another majority. */
    if (!faults_may_forget(n) || n->old_conf != faults_conf(n)) {
        if (n->fate == NODE_UP && n->consensus->engine != NULL && faults_conf(n) != 0 &&
            n->old_conf != faults_conf(n)) {
            disk_clear(&n->old);
        }
        return false;
    }
    if (!faults_is_provably_old(n)) {
        return false; /* By and by it is. */
    }
    sim_count(SIM_disk_old);
    sim_say("%s gets an old copy of its disk", n->name);
    node_crash(n, true, "restored from a copy");
    n->vote_term = 0; /* Nobody asks for votes of that term any more: see faults_may_forget(). */
    disk_clear(&n->disk);
    disk_copy(&n->old, &n->disk);
    disk_clear(&n->old);
    node_start_in(n, faults_down_us());
    return true;
}

/* The machine was restored from a snapshot. A leader that stays believes that it has more. */
static void faults_disk_old(void)
{
    struct sim_node *n = faults_any(), *leader = node_leader();

    if (disk_is_empty(&n->old)) {
        (void)faults_copy_disk(n);
    } else if (faults_revert_disk(n) && sim_chance(&sim.rng_fault, 500)) {
        node_crash(leader, true, "power");
        node_start_in(leader, faults_down_us());
    }
}

static void faults_write_error(void)
{
    struct sim_node *n = faults_victim();

    sim_count(SIM_write_error);
    n->disk.write_error = true;
}

static void faults_disk_slow(void)
{
    struct sim_node *n = faults_victim();

    sim_count(SIM_disk_slow);
    n->disk.slow_until_us = faults_for(2 * SIM_S);
}

/* Some stalls end before they are noticed. */
static void faults_disk_stall(void)
{
    struct sim_node *n = faults_victim();

    sim_count(SIM_disk_stall);
    n->disk.stalled_until_us = faults_for(5 * SIM_S);
}

/* --- network --- */

static void faults_isolate(const struct sim_node *n, uint64_t until)
{
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        if (i != n->no) {
            net_cut(i, n->no, until);
            net_cut(n->no, i, until);
        }
    }
}

static void faults_cut_both(void)
{
    struct sim_node *n = faults_victim();
    /* Sometimes for so long that the leader fences it. */
    uint64_t until = faults_for(sim_chance(&sim.rng_fault, 30) ? 30 * SIM_S : 2 * SIM_S);

    sim_count(SIM_cut_both);
    faults_isolate(n, until);
}

/* Cut off until the others have made snapshots: what it needs is not in their logs any more. */
static void faults_fall_behind(void)
{
    struct sim_node *n = faults_any();
    uint64_t until = faults_for(0) + sim_between(&sim.rng_fault, SIM_S, 3 * SIM_S);

    sim_count(SIM_cut_both);
    faults_isolate(n, until);
}

static void faults_cut_one_way(void)
{
    struct sim_node *a = faults_victim(), *b = faults_any();

    if (a != b) {
        bool turn = sim_chance(&sim.rng_fault, 500);
        sim_count(SIM_cut_one_way);
        net_cut(turn ? a->no : b->no, turn ? b->no : a->no, faults_for(3 * SIM_S));
    }
}

static void faults_cut_halves(void)
{
    uint64_t side = rng_u64(&sim.rng_fault), until = faults_for(3 * SIM_S);

    sim_count(SIM_cut_halves);
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        for (unsigned k = 0; k < sim.n_nodes; k++) {
            if ((side >> i & 1) != (side >> k & 1)) {
                net_cut(i, k, until);
            }
        }
    }
}

static void faults_clog(void)
{
    struct sim_node *a = faults_victim(), *b = faults_any();

    if (a != b) {
        sim_count(SIM_clog);
        net_clog(a->no, b->no, faults_for(3 * SIM_S));
    }
}

static void faults_reset(void)
{
    struct sim_node *a = faults_victim(), *b = faults_any();

    if (a != b) {
        sim_count(SIM_reset);
        stream_reset_some(a, b);
    }
}

static void faults_late_life(void)
{
    hot_late_life(faults_any());
}

/* --- clocks --- */

static void faults_clock_step(void)
{
    struct sim_node *n = faults_victim();
    int64_t hour_ms = 3600 * 1000;

    sim_count(SIM_clock_step);
    if (sim_chance(&sim.rng_fault, 300)) {
        n->wall_offset_ms =
            (int64_t)sim_between(&sim.rng_fault, 0, 2 * (uint64_t)hour_ms) - hour_ms;
    } else if (sim_chance(&sim.rng_fault, 500)) {
        n->wall_offset_ms = (int64_t)sim_between(&sim.rng_fault, 0, 120000) - 60000;
    } else {
        n->wall_offset_ms = 0;
    }
}

static void faults_clock_drift(void)
{
    sim_count(SIM_clock_drift);
    node_set_drift(faults_victim(), (int64_t)sim_between(&sim.rng_fault, 0, 100000) - 50000);
}

/* --- members --- */

static void faults_on_transfer(struct sim_event *e)
{
    if (e->node->consensus != NULL && node_is_leader(e->node)) {
        consensus_transfer(e->node->consensus, SLICE(""));
    }
}

static void faults_transfer(void)
{
    static struct sim_event event;
    struct sim_node *n = node_leader();

    if (n != NULL && n->fate == NODE_UP && event.place == 0) {
        sim_count(SIM_transfer);
        event = (struct sim_event){.run = faults_on_transfer, .node = n, .loop = n->loop};
        sim_at(&event, sim.now_us);
    }
}

/* --- of elastic seeds; they come beside the others --- */

static struct sim_node *faults_gateway(void)
{
    return sim.nodes[sim.shape.n_nodes + rng_below(&sim.rng_fault, sim.shape.n_gateways)];
}

static void faults_on_elastic(struct sim_event *e)
{
    struct sim_node *n = faults_gateway();
    uint64_t x = rng_below(&sim.rng_fault, 100);
    uint64_t until = faults_for(0) + sim_between(&sim.rng_fault, 4 * SIM_S, 20 * SIM_S);

    if (sim.now_us >= sim.shape.until_us) {
        return;
    }
    sim_at(e, faults_for(2 * SIM_S));
    if (x >= 85) {
        n = sim.nodes[rng_below(&sim.rng_fault, sim.shape.n_nodes)];
    }
    if (n->fate != NODE_UP) {
        return;
    }
    if (x < 45) {
        sim_count(SIM_gateway_depart);
        n->departs = true;
        node_stop(n);
    } else if (x < 70 && sim.seed % 2 == 0) {
        sim_count(SIM_gateway_vanish);
        node_crash(n, true, "vanishes");
        node_replace(n);
    } else if (x < 85) {
        sim_count(SIM_gateway_cut);
        faults_isolate(n, until);
    } else {
        sim_count(SIM_server_absent);
        node_crash(n, true, "is absent for long");
        node_start_in(n, until - sim.now_us);
    }
}

/* --- one after another --- */

/* How often, in each profile: mixed, disks, members, copies, network, leaders, votes, lives. */
static const struct {
    unsigned weights[SIM_PROFILE_N_];
    void (*run)(void);
} faults_kinds[] = {
    {{14, 4, 3, 0, 10, 6, 20, 6}, faults_crash_process},
    {{6, 4, 1, 0, 14, 3, 8, 6}, faults_crash_power},
    {{6, 5, 1, 1, 4, 5, 6, 4}, faults_crash_all},
    {{30, 110, 1, 0, 24, 14, 10, 6}, faults_crash_writing},
    {{6, 5, 5, 3, 5, 6, 4, 10}, faults_stop_orderly},
    {{3, 2, 0, 1, 2, 1, 1, 6}, faults_stop_all},
    {{6, 3, 4, 4, 6, 8, 12, 4}, faults_pause},
    {{6, 2, 8, 6, 8, 8, 6, 6}, faults_stall},
    {{4, 6, 2, 1, 4, 3, 2, 2}, faults_disk_full},
    {{4, 8, 1, 0, 3, 3, 2, 2}, faults_write_error},
    {{5, 14, 3, 2, 5, 10, 6, 6}, faults_disk_slow},
    {{2, 3, 1, 0, 1, 2, 1, 2}, faults_disk_stall},
    {{6, 1, 1, 2, 8, 6, 20, 4}, faults_cut_both},
    {{8, 1, 3, 3, 10, 6, 14, 6}, faults_cut_one_way},
    {{6, 1, 1, 2, 8, 6, 14, 4}, faults_cut_halves},
    {{6, 2, 3, 4, 10, 5, 8, 10}, faults_clog},
    {{10, 4, 6, 6, 10, 8, 8, 10}, faults_reset},
    {{5, 4, 6, 8, 5, 5, 4, 5}, faults_clock_step},
    {{4, 4, 8, 8, 4, 4, 4, 4}, faults_clock_drift},
    {{10, 0, 0, 60, 4, 4, 0, 0}, faults_disk_old},
    {{14, 6, 16, 0, 8, 60, 20, 4}, faults_transfer},
    {{4, 0, 0, 0, 4, 12, 0, 0}, faults_fall_behind},
    {{3, 0, 0, 0, 25, 0, 0, 10}, faults_late_life},
};

static void faults_on_next(struct sim_event *e)
{
    const enum sim_profile profile = sim.shape.profile;
    unsigned total = 0, at;
    size_t i = 0;

    if (sim.now_us >= sim.shape.until_us) {
        return;
    }
    for (size_t k = 0; k < ARRAY_LEN(faults_kinds); k++) {
        total += faults_kinds[k].weights[profile];
    }
    at = (unsigned)rng_below(&sim.rng_fault, total);
    while (at >= faults_kinds[i].weights[profile]) {
        at -= faults_kinds[i++].weights[profile];
    }
    faults_kinds[i].run();
    faults_disk_old(); /* Rarely allowed: tried each time. */
    sim_at(e, faults_for(sim.shape.fault_us));
}

/* Clean stops are no faults: a calm run must stay exact through them. */
static void faults_on_calm(struct sim_event *e)
{
    if (sim.now_us < sim.shape.until_us) {
        faults_stop_all();
        sim_at(e, sim.now_us + sim_between(&sim.rng_fault, 6 * SIM_S, 12 * SIM_S));
    }
}

void faults_start(void)
{
    memset(&faults, 0, sizeof faults);
    faults.next.run = sim.shape.calm ? faults_on_calm : faults_on_next;
    sim_at(&faults.next, faults_for(sim.shape.calm ? 5 * SIM_S : sim.shape.fault_us));
    if (sim.shape.elastic && !sim.shape.calm) {
        faults.elastic.run = faults_on_elastic;
        sim_at(&faults.elastic, faults_for(SIM_S));
    }
}

void faults_heal(void)
{
    sim.healed = true;
    net_heal();
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        struct sim_node *n = sim.nodes[i];
        n->disk.full = false;
        n->disk.write_error = false;
        n->disk.slow_until_us = 0;
        n->wall_offset_ms = 0;
        node_set_drift(n, 0);
        if (n->paused_until_us > sim.now_us) {
            n->paused_until_us = sim.now_us;
        }
        if (n->fate == NODE_DOWN && !n->gone) {
            node_start_in(n, sim_between(&sim.rng_fault, 1000, 500 * SIM_MS));
        }
    }
}
