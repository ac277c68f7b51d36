/* A run: a cluster forms, the operator sets it up, faults and load for a while, healing, then load
 * ends and everything must come to rest:
 *
 *   forming -> set up -> faults ... -> healed -> quiet -> equal, at rest, all credit back */
#include "tests/sim/run.h"

#include "base/check.h"
#include "base/log.h"
#include "raft/cluster/consensus.h"
#include "tests/sim/check.h"
#include "tests/sim/children/children.h"
#include "tests/sim/credit.h"
#include "tests/sim/each.h"
#include "tests/sim/faults.h"
#include "tests/sim/heap.h"
#include "tests/sim/hot.h"
#include "tests/sim/money.h"
#include "tests/sim/net.h"
#include "tests/sim/node.h"
#include "tests/sim/operator.h"
#include "tests/sim/plans.h"
#include "tests/sim/progress.h"

#define RUN_FAULTS_US  (45 * SIM_S)
#define RUN_WRITE_US   (30 * SIM_S)  /* A healed cluster takes a write within. */
#define RUN_REST_US    (200 * SIM_S) /* ... and is at rest within: leaving may take 120 s. */
#define RUN_SET_UP_US  (60 * SIM_S)
#define RUN_LEAST_US   (60 * SIM_S)
#define RUN_LOOK_US    (50 * SIM_MS)
#define RUN_SETTLES_US (4 * SIM_S)

#define RUN_CHILDREN_US       (10 * SIM_S)
#define RUN_CHILDREN_THINK_US (200 * SIM_MS)

bool run_all_have_children, run_has_admin, run_has_plans;

static const char *const run_profiles[] = {
#define X(name, text) text,
    SIM_PROFILES(X)
#undef X
};

/* By the number of the seed. What takes long to happen once has two turns of ten. */
static const enum sim_profile run_turns[] = {
    SIM_PROFILE_mixed,   SIM_PROFILE_disks,   SIM_PROFILE_members, SIM_PROFILE_copies,
    SIM_PROFILE_network, SIM_PROFILE_leaders, SIM_PROFILE_members, SIM_PROFILE_copies,
    SIM_PROFILE_votes,   SIM_PROFILE_lives};

/* Differences of the profiles from what all have. */
static void run_shape_profile(struct sim_shape *s, struct rng *r)
{
    switch (s->profile) {
    case SIM_PROFILE_mixed:
        s->members = sim_chance(r, 500);
        s->datagrams = sim_chance(r, 500);
        s->calm = sim_chance(r, 300);
        break;
    case SIM_PROFILE_disks:
        s->fault_us = sim_between(r, 80, 250) * SIM_MS;
        break;
    case SIM_PROFILE_members:
        s->members = true;
        s->datagrams = sim_chance(r, 200);
        s->fault_us = sim_between(r, 300, 1500) * SIM_MS;
        s->faults_us = 110 * SIM_S;
        s->think_us = sim_between(r, 100, 300) * SIM_MS;
        s->latency_us = s->latency_us > 10000 ? s->latency_us / 4 : s->latency_us;
        break;
    case SIM_PROFILE_copies:
        s->fault_us = sim_between(r, 100, 300) * SIM_MS;
        s->faults_us = 60 * SIM_S;
        break;
    case SIM_PROFILE_network:
        s->datagrams = true;
        s->frames = 15;
        s->late_us = sim_between(r, 50, 3000) * SIM_MS;
        break;
    case SIM_PROFILE_leaders:
        s->members = sim_chance(r, 300);
        s->datagrams = sim_chance(r, 600);
        s->frames = 40;
        s->late_us = sim_between(r, 5, 60) * SIM_MS;
        s->snapshot_entries = (unsigned)sim_between(r, 20, 60);
        s->trailing = (unsigned)sim_between(r, 2, 8);
        break;
    case SIM_PROFILE_votes:
        s->datagrams = sim_chance(r, 500);
        s->fault_us = sim_between(r, 200, 800) * SIM_MS;
        break;
    case SIM_PROFILE_lives:
        s->fault_us = sim_between(r, 200, 800) * SIM_MS;
        s->think_us = sim_between(r, 10, 40) * SIM_MS;
        break;
    case SIM_PROFILE_N_:
        break;
    }
    if (s->profile == SIM_PROFILE_mixed || s->profile == SIM_PROFILE_lives) {
        s->crowd = sim_chance(r, 100) ? (unsigned)sim_between(r, 1000, 5000) : 0;
    }
    if (s->calm) {
        s->members = false;
        s->datagrams = false;
    }
}

/* Leaves out what costs time and has nothing to do with child keys, so that many seeds fit. */
static void run_shape_children(struct sim_shape *s)
{
    s->children_only = true;
    s->n_nodes = s->n_nodes == 7 ? 5 : 3;
    s->n_gateways = s->n_gateways > 0 ? 1 : 0;
    s->each = s->each_first = s->prepaid = s->calm = false;
    s->crowd = 0;
    s->faults_us = RUN_CHILDREN_US;
    s->fault_us = s->fault_us < 400 * SIM_MS ? s->fault_us : 400 * SIM_MS;
    s->think_us = RUN_CHILDREN_THINK_US;
}

static void run_shape(void)
{
    struct rng r;
    struct sim_shape *s = &sim.shape;
    uint64_t x;

    rng_init_seed(&r, sim.seed * 8);
    s->profile = run_turns[sim.seed % ARRAY_LEN(run_turns)];
    x = rng_below(&r, 100);
    s->n_nodes = x < 60 ? 3 : x < 90 ? 5 : 7;
    x = rng_below(&r, 100);
    s->preset = x < 75 ? CONSENSUS_LAN : x < 90 ? CONSENSUS_TEST : CONSENSUS_WAN;
    s->latency_us = s->preset == CONSENSUS_LAN    ? sim_between(&r, 50, 2000)
                    : s->preset == CONSENSUS_TEST ? sim_between(&r, 500, 10000)
                                                  : sim_between(&r, 20000, 80000);
    x = rng_below(&r, 100);
    s->watermark = x < 50 ? 1000 : x < 75 ? 0 : 500;
    s->fault_us = sim_between(&r, 80, 400) * SIM_MS;
    s->faults_us = RUN_FAULTS_US;
    s->snapshot_entries = (unsigned)sim_between(&r, 30, 300);
    s->trailing = (unsigned)sim_between(&r, 5, 60);
    s->think_us = sim_between(&r, 30, 200) * SIM_MS;
    s->until_us = UINT64_MAX;
    s->frames = 10;
    s->late_us = 100 * SIM_MS;
    run_shape_profile(s, &r);
    s->each = sim.seed / 10 % 4 == 3; /* Of each profile. */
    s->view_steps = sim_chance(&r, 600) ? sim_between(&r, 1, 100) : 0;
    if (s->each) {
        s->each_first = sim_chance(&r, 600);
        s->passing_us = sim_chance(&r, 200) ? 50 * SIM_MS : sim_between(&r, 100, 900) * SIM_MS;
    }
    s->prepaid = sim.seed / 10 % 8 == 3;
    s->each_first = s->each_first || s->prepaid;
    s->children = run_all_have_children || sim.seed / 10 % 4 == 2 || sim.seed % 20 == 15;
    s->elastic = sim.seed / 10 % 4 == 1;
    if (s->elastic) {
        s->n_gateways = (unsigned)sim_between(&r, 2, 4);
        s->n_regions = (unsigned)sim_between(&r, 1, 3);
        s->n_nodes += s->n_nodes == 3 && sim_chance(&r, 600);
        /* A leader must last for some seconds to find a member dead. */
        s->fault_us *= sim_between(&r, 1, 10);
    }
    if (run_all_have_children) {
        run_shape_children(s);
    }
    if (run_has_admin) { /* Those runs know what the team's budget must show. */
        s->admin = true;
        s->children = s->calm = false;
    }
    if (run_has_plans) { /* They move the clocks themselves, and need the newest level at once. */
        s->plans = true;
        s->each = s->each_first = s->prepaid = s->children = s->calm = false;
        s->crowd = 0;
        s->fault_us *= sim_between(&r, 2, 12); /* Windows must also be used up under faults. */
    }
}

bool run_until(bool (*is_done)(void), uint64_t within_us)
{
    uint64_t end_us = sim.now_us + within_us;

    while (!is_done()) {
        if (sim.now_us >= end_us ||
            !sim_run(sim.now_us + RUN_LOOK_US * (sim.shape.partitions ? 7 : 1))) {
            return false;
        }
    }
    return sim.failure[0] == 0;
}

static char run_why[SIM_TEXT];

static bool run_is_at_rest(void)
{
    for (unsigned i = 0; i < sim.shape.n_nodes; i++) {
        node_end_if_stranded(sim.nodes[i]);
    }
    return check_converged(run_why, sizeof run_why) &&
           (!sim.shape.each || each_is_forgotten(run_why, sizeof run_why)) &&
           (!sim.shape.prepaid || sim_credit_adds_up(run_why, sizeof run_why)) &&
           (!sim.shape.children || children_are_gone(run_why, sizeof run_why));
}

void run_end(void)
{
    faults_heal();
    sim_say("healed");
    if (!sim_run(sim.now_us + 2 * SIM_S)) {
        return;
    }
    operator_mark();
    if (!run_until(operator_has_written, RUN_WRITE_US)) {
        check_say_state();
        sim_fail("no write succeeds after healing");
        return;
    }
    plans_drain();
    if (!sim_run(sim.now_us + RUN_SETTLES_US)) {
        return;
    }
    check_quiet();
    sim_say("quiet");
    if (!run_until(run_is_at_rest, RUN_REST_US)) {
        char money[SIM_TEXT];
        check_say_state();
        (void)money_is_back(check_reference(), money, sizeof money);
        sim_fail("not at rest: %s; %s", run_why, money);
        return;
    }
    if (sim.now_us < RUN_LEAST_US && !sim.shape.children_only) {
        (void)sim_run(RUN_LEAST_US);
    }
    if (!run_until(run_is_at_rest, 5 * SIM_S)) {
        sim_fail("not at rest any more: %s", run_why);
    }
}

void run_begin(uint64_t seed, bool verbose)
{
    sim_init(seed);
    heap_init();
    sim.verbose = verbose;
    log_set_level(verbose ? LOG_LEVEL_DEBUG : (enum log_level)(LOG_LEVEL_ERROR + 1));
}

bool run_form(void)
{
    net_init();
    check_init();
    hot_init();
    for (unsigned i = 0; i < sim.shape.n_nodes; i++) {
        node_start_in(node_new(i == 0 && !sim.shape.elastic), i * 10 * SIM_MS);
    }
    for (unsigned i = 0; i < sim.shape.n_gateways; i++) {
        (void)node_new_gateway();
    }
    operator_start();
    each_start();
    plans_start();
    sim_credit_start();
    children_start();
    if (!run_until(operator_is_set_up, RUN_SET_UP_US)) {
        sim_fail("no cluster comes together");
    }
    return sim.failure[0] == 0;
}

void run_seed(uint64_t seed, bool verbose)
{
    run_begin(seed, verbose);
    run_shape();
    sim_say("seed %llu (%s): %u nodes, preset %u, latency %llu us, %s, %s journal%s%s",
            (unsigned long long)seed, run_profiles[sim.shape.profile], sim.shape.n_nodes,
            sim.shape.preset, (unsigned long long)sim.shape.latency_us,
            sim.shape.datagrams ? "datagrams" : "streams",
            sim.shape.watermark == 0      ? "strict"
            : sim.shape.watermark == 1000 ? "watermark"
                                          : "either",
            sim.shape.calm ? ", calm" : "", sim.shape.crowd > 0 ? ", crowds" : "");
    if (!run_form()) {
        return;
    }
    if (sim.shape.each_first && !run_until(each_are_there, RUN_SET_UP_US)) {
        sim_fail("no node by node upgrade comes to its end");
        return;
    }
    if (sim.shape.profile == SIM_PROFILE_disks && !sim.shape.children_only && !progress_run()) {
        return;
    }
    sim.shape.until_us = sim.now_us + sim.shape.faults_us;
    sim_say("set up");
    faults_start();
    if (sim_run(sim.shape.until_us)) {
        run_end();
    }
    sim.end_us = sim.now_us;
}
