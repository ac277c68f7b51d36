/* Clocks step and are corrected, under load and with crashes. While no majority has been ahead:
 *
 *   the ledger's time, and each node's time for deletion and for timestamps, is near the true time.
 *
 * A majority that is ahead is followed, and CMD_SET_TIME must undo that. A run takes minutes, so in
 * the end every daily, monthly and rolling budget must hold what one without an end holds. */
#include "tests/sim/clocks.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/mem.h"
#include "raft/cluster/consensus_i.h"
#include "raft/state/usage.h"
#include "tests/sim/check.h"
#include "tests/sim/money.h"
#include "tests/sim/node.h"
#include "tests/sim/operator.h"
#include "tests/sim/run.h"

#define CLOCKS_ROUNDS   6
#define CLOCKS_NEAR_MS  10000 /* The tolerance, and what running slow can lose in a round. */
#define CLOCKS_HEALS_US (30 * SIM_S)
#define CLOCKS_DAY_MS   86400000ll
#define CLOCKS_SPEC(window) \
    "{\"match\":{\"org\":\"o\"},\"unit\":\"usd\",\"limit\":1000000,\"window\":" window "}"

static struct {
    int64_t lead_ms;   /* Of the clocks that the ledger is expected to follow. */
    bool may_be_ahead; /* A majority was ahead, and the time has not been set since. */
    bool has_crashed;
    struct cmd cmd; /* The command under way. */
    struct sim_event event;
    int status;
    bool is_answered;
} clocks;

static int64_t clocks_true_ms(void)
{
    return CHECK_T0_MS + (int64_t)(sim.now_us / 1000);
}

/* --- what must hold --- */

static void clocks_check_node(struct sim_node *n)
{
    struct clock *clock = &n->clock.clock;
    const int64_t true_ms = clocks_true_ms();
    const int64_t state_ms = clock->is_synced ? n->consensus->time.ledger_ms - CLOCKS_NEAR_MS : 0;

    if (clock_expiry_ms(clock) < clock_wall_ms(clock) ||
        clock_expiry_ms(clock) < clock_confirmed_ms(clock) || clock_expiry_ms(clock) < state_ms) {
        sim_fail("%s accepts credentials that have expired", n->name);
    } else if (clocks.may_be_ahead) {
        return;
    } else if (clock_confirmed_ms(clock) > true_ms + CLOCKS_NEAR_MS) {
        sim_fail("%s deletes by a time that is %lld ms ahead", n->name,
                 (long long)(clock_confirmed_ms(clock) - true_ms));
    } else if (clock->is_synced && llabs(clock_cluster_ms(clock) - true_ms) > CLOCKS_NEAR_MS) {
        sim_fail("%s writes timestamps that are off by %lld ms", n->name,
                 (long long)(clock_cluster_ms(clock) - true_ms));
    }
}

/* Returns false, so that run_until() goes on. */
static bool clocks_check(void)
{
    const int64_t lead_ms = fsm_now_ms(check_reference()) - clocks_true_ms();

    if (!clocks.may_be_ahead && lead_ms > CLOCKS_NEAR_MS) {
        sim_fail("the ledger is %lld ms ahead, which no majority has confirmed",
                 (long long)lead_ms);
    }
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        if (node_is_up(sim.nodes[i])) {
            clocks_check_node(sim.nodes[i]);
        }
    }
    return false;
}

static void clocks_pass(uint64_t least_s, uint64_t most_s)
{
    (void)run_until(clocks_check, sim_between(&sim.rng_fault, least_s * SIM_S, most_s * SIM_S));
}

static bool clocks_are_followed(void)
{
    const int64_t want_ms = clocks_true_ms() + clocks.lead_ms;
    bool all = !clocks_check() && llabs(fsm_now_ms(check_reference()) - want_ms) < 1500;

    for (unsigned i = 0; i < sim.n_nodes && all; i++) {
        struct sim_node *n = sim.nodes[i];
        all = node_is_up(n) && n->clock.clock.is_synced &&
              llabs((int64_t)consensus_time(n->consensus).now_ms - want_ms) < 1500;
    }
    return all;
}

static void clocks_await(int64_t lead_ms, const char *what)
{
    clocks.lead_ms = lead_ms;
    if (!run_until(clocks_are_followed, 2 * CLOCKS_HEALS_US)) {
        sim_fail("the cluster's time does not follow %s", what);
    }
}

/* --- commands --- */

struct clocks_submit {
    struct submit submit;
    struct buf bytes;
};

static void clocks_on_answer(struct submit *s)
{
    struct clocks_submit *own = CONTAINER_OF(s, struct clocks_submit, submit);

    clocks.status = s->result.status;
    clocks.is_answered = true;
    buf_deinit(&own->bytes);
    mem_free(own);
}

static void clocks_on_turn(struct sim_event *e)
{
    struct clocks_submit *own = mem_zalloc(sizeof *own);
    struct consensus *c = e->node->consensus;

    consensus_origin(c, &clocks.cmd.origin, &clocks.cmd.origin_inc);
    clocks.cmd.reqno = consensus_reqno(c);
    buf_init(&own->bytes, CMD_BYTES_MAX);
    ASSERT(cmd_encode(&clocks.cmd, &own->bytes) == 0);
    own->submit = (struct submit){.cmd = buf_slice(&own->bytes), .cb = clocks_on_answer};
    consensus_submit(c, &own->submit);
}

static bool clocks_is_answered(void)
{
    return clocks.is_answered;
}

/* On any node that is up. It is repeated until it succeeds, as an operator would. */
static void clocks_command(struct cmd cmd)
{
    for (unsigned tries = 0; tries < 20 && sim.failure[0] == 0; tries++) {
        struct sim_node *n = node_for_admin(sim.nodes[rng_below(&sim.rng_fault, sim.n_nodes)]);
        if (node_is_up(n) && n->consensus != NULL) {
            clocks.cmd = cmd;
            clocks.is_answered = false;
            clocks.event = (struct sim_event){
                .run = clocks_on_turn, .node = n, .loop = n->loop, .life = n->life};
            sim_at(&clocks.event, sim.now_us);
            if (run_until(clocks_is_answered, CLOCKS_HEALS_US) && clocks.status == 0) {
                return;
            }
        }
        clocks_pass(1, 1);
    }
    sim_fail("a command of type %d keeps failing: %s", cmd.type, err_str(clocks.status));
}

/* --- faults --- */

static int64_t clocks_step_ms(void)
{
    static const int64_t sizes[] = {20 * 60000, 3 * 3600000, 2 * CLOCKS_DAY_MS, 40 * CLOCKS_DAY_MS,
                                    900 * CLOCKS_DAY_MS};

    sim_count(SIM_clock_step);
    return sizes[rng_below(&sim.rng_fault, ARRAY_LEN(sizes))];
}

/* Steps the clocks of @n servers, which begin with the leader in every other case, and of some
 * gateways. */
static void clocks_step(unsigned n, int64_t ms)
{
    const struct sim_node *leader = node_leader();
    const unsigned first = leader != NULL && sim_chance(&sim.rng_fault, 500)
                               ? leader->no
                               : (unsigned)rng_below(&sim.rng_fault, sim.shape.n_nodes);

    sim_say("the clocks of %u servers step by %lld ms", n, (long long)ms);
    for (unsigned i = 0; i < n; i++) {
        sim.nodes[(first + i) % sim.shape.n_nodes]->wall_offset_ms = ms;
    }
    for (unsigned i = sim.shape.n_nodes; i < sim.n_nodes; i++) {
        sim.nodes[i]->wall_offset_ms = sim_chance(&sim.rng_fault, 500) ? ms : 0;
    }
}

static void clocks_correct(void)
{
    sim_say("the clocks are corrected");
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        sim.nodes[i]->wall_offset_ms = 0;
    }
}

static void clocks_crash(struct sim_node *n)
{
    clocks.has_crashed = true;
    n->late_pusd = 0; /* Such usage waits in memory for the next incarnation. */
    sim_count(SIM_crash_process);
    node_crash(n, false, "killed");
    node_start_in(n, sim_between(&sim.rng_fault, 100 * SIM_MS, 3 * SIM_S));
}

static void clocks_maybe_crash(void)
{
    struct sim_node *n = sim_chance(&sim.rng_fault, 500)
                             ? node_leader()
                             : sim.nodes[rng_below(&sim.rng_fault, sim.shape.n_nodes)];

    if (sim.seed % 5 >= 2 && n != NULL && sim_chance(&sim.rng_fault, 500)) {
        clocks_crash(n);
    }
}

/* An only voter believes its clock at a start, so it does not crash while that is wrong. */
static void clocks_unconfirmed(unsigned n, int64_t ms)
{
    clocks_step(n, ms);
    clocks_pass(1, 5);
    if (sim.shape.n_nodes > 1 && n == 1) {
        clocks_maybe_crash();
    }
    clocks_pass(4, 10);
    if (fsm_now_ms(check_reference()) < clocks_true_ms() - CLOCKS_NEAR_MS) {
        sim_fail("the ledger's time stands still");
    }
    clocks_correct();
    clocks_await(0, "the corrected clocks");
}

static void clocks_confirmed(int64_t ms)
{
    clocks.may_be_ahead = true;
    clocks_step(sim.shape.n_nodes / 2 + 1, ms);
    if (sim.shape.n_nodes == 1 && sim_chance(&sim.rng_fault, 500)) {
        clocks_command((struct cmd){.type = CMD_SET_TIME});
    } else if (sim.shape.n_nodes == 1) {
        clocks_crash(sim.nodes[0]);
    }
    clocks_await(ms, "a majority");
    clocks_pass(1, 8);
    clocks_correct();
    clocks_pass(1, 4);
    clocks_maybe_crash();
    clocks_command((struct cmd){.type = CMD_SET_TIME});
    clocks_maybe_crash();
    clocks_await(0, "the command");
    clocks.may_be_ahead = false;
}

static void clocks_round(void)
{
    const int64_t ms = clocks_step_ms();

    switch (rng_below(&sim.rng_fault, 4)) {
    case 0:
        clocks_unconfirmed(1, ms);
        break;
    case 1:
        clocks_unconfirmed(1, -ms);
        break;
    case 2:
        clocks_unconfirmed(sim.shape.n_nodes / 2 + 1, -ms);
        break;
    default:
        clocks_confirmed(ms);
    }
}

/* --- money --- */

static const struct cmd_resource_op clocks_budgets[] = {
#define X(id, window) {false, KIND_BUDGET, SLICE_INIT(id), SLICE_INIT(CLOCKS_SPEC(window)), -1}
    X("c-once", "{\"every\":\"once\"}"),
    X("c-day", "{\"every\":\"day\"}"),
    X("c-month", "{\"every\":\"month\"}"),
    X("c-zone", "{\"every\":\"day\",\"tz\":\"America/New_York\"}"),
    X("c-rolling", "{\"every\":\"rolling 1h\"}"),
#undef X
};

static i128 clocks_spent(struct slice budget)
{
    struct account_view v;

    ASSERT(fsm_account_by_budget(check_reference(), budget, &v) == 0);
    return v.posted + v.presumed;
}

static i128 clocks_cost(struct slice budget)
{
    struct account_view v;

    ASSERT(fsm_account_by_budget(check_reference(), budget, &v) == 0);
    return clocks_spent(budget) - v.doubt;
}

static i128 clocks_used(void)
{
    const uint32_t next_hour = (uint32_t)(clocks_true_ms() / 3600000) + 1;
    i128 late = 0;

    for (unsigned i = 0; i < sim.n_nodes; i++) {
        late += sim.nodes[i]->late_pusd;
    }
    return money_used(check_reference(), next_hour + USAGE_HOURS_EARLY, late);
}

static char clocks_why[SIM_TEXT];

static bool clocks_is_at_rest(void)
{
    return money_credit_is_back(check_reference(), clocks_why, sizeof clocks_why);
}

/* What a crashed node held when the time was set back may be counted twice, but never lost. */
static void clocks_check_money(void)
{
    const i128 all = clocks_spent(clocks_budgets[0].name), org = clocks_cost(SLICE("b-org"));

    if (all == 0) {
        sim_fail("nothing was spent");
    }
    for (size_t i = 1; i < ARRAY_LEN(clocks_budgets); i++) {
        const i128 spent = clocks_spent(clocks_budgets[i].name);
        if (spent < all || (spent > all && !clocks.has_crashed)) {
            sim_fail("%.*s counts %lld of %lld", SLICE_FMT(clocks_budgets[i].name),
                     (long long)spent, (long long)all);
        }
    }
    if (clocks_used() != org) {
        sim_fail("usage up to the present counts %lld of %lld", (long long)clocks_used(),
                 (long long)org);
    }
}

void clocks_run(uint64_t seed, bool verbose)
{
    static const unsigned servers[] = {3, 1, 3, 5};
    struct cmd_resource_op budgets[ARRAY_LEN(clocks_budgets)];

    run_begin(seed, verbose);
    sim.shape = (struct sim_shape){.n_nodes = servers[seed % ARRAY_LEN(servers)],
                                   .n_gateways = seed % 3 == 0,
                                   .fleet_usd = 1000000, /* No budget runs out, and all vote. */
                                   .clocks = true,
                                   .preset = CONSENSUS_LAN,
                                   .latency_us = SIM_MS,
                                   .until_us = UINT64_MAX,
                                   .snapshot_entries = 200,
                                   .trailing = 40,
                                   .think_us = 300 * SIM_MS};
    sim.check_more = clocks_check_node; /* Replaying a wrong future takes only milliseconds. */
    if (!run_form()) {
        return;
    }
    clocks_pass(15, 15); /* The servers become voters. */
    memcpy(budgets, clocks_budgets, sizeof budgets);
    clocks_command((struct cmd){.type = CMD_RESOURCES, .resources = {budgets, ARRAY_LEN(budgets)}});
    clocks_pass(2, 4);
    for (unsigned i = 0; i < CLOCKS_ROUNDS && sim.failure[0] == 0; i++) {
        clocks_round();
        clocks_pass(1, 3);
    }
    check_quiet();
    clocks_pass(40, 40);
    if (!run_until(clocks_is_at_rest, 4 * CLOCKS_HEALS_US)) {
        sim_fail("not at rest: %s", clocks_why);
    } else {
        clocks_check_money();
    }
}
