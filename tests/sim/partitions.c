/* Some nodes are cut off until they are fenced, while long requests run. Their links then flap, and
 * heal. Unless a process dies or an admin settles, all books must then equal the bill. */
#include "tests/sim/partitions.h"

#include <stdio.h>
#include <string.h>

#include "node/gov/lease/manager.h"
#include "node/gov/lease/overdraft.h"
#include "raft/usage/usage_scan.h"
#include "tests/sim/check.h"
#include "tests/sim/net.h"
#include "tests/sim/node.h"
#include "tests/sim/operator.h"
#include "tests/sim/run.h"
#include "tests/sim/users.h"

#define PARTITIONS_ROUNDS    2
#define PARTITIONS_JUMP_MS   240000 /* After three of these, idle soft values would end. */
#define PARTITIONS_AMPLE_USD 100000
#define PARTITIONS_SMALL_USD 5
#define PARTITIONS_OPEN_KEY  "k0000000002" /* All of its hard budgets have an overdraft. */
#define PARTITIONS_T1_KEY    "k0000000003"

static struct {
    unsigned overdraft_usd;
    bool crashes, settles;
    bool must_serve; /* No request with the open key may be refused. */
    bool is_cut[SIM_NODES_MAX];
    i128 billed[2];            /* By team. */
    i128 drawn[SIM_NODES_MAX]; /* Of the overdraft of b-team: billed, or the bound until then. */
} partitions;

size_t partitions_resources(struct cmd_resource_op *ops, size_t n)
{
    static char specs[2][256];

    for (size_t i = 0; i < n; i++) {
        const bool is_team = slice_eq(ops[i].name, SLICE("b-team"));
        if (is_team || slice_eq(ops[i].name, SLICE("b-org"))) {
            (void)snprintf(
                specs[is_team], sizeof specs[0],
                "{\"match\":{%s},\"unit\":\"usd\",\"limit\":1000000,\"window\":{\"every\":"
                "\"%s\"},\"on_quorum_loss\":\"open\",\"overdraft_per_node\":%u}",
                is_team ? "\"team\":\"t0\"" : "\"org\":\"o\"", is_team ? "once" : "hour",
                is_team ? partitions.overdraft_usd : PARTITIONS_AMPLE_USD);
            ops[i].spec = slice_str(specs[is_team]);
        }
    }
    ops[n] = (struct cmd_resource_op){
        .kind = KIND_BUDGET,
        .name = SLICE("b-soft"),
        .spec = SLICE("{\"match\":{\"team\":\"t0\"},\"unit\":\"usd\",\"limit\":1,\"mode\":\"soft\","
                      "\"window\":{\"every\":\"once\"}}")};
    return n + 1;
}

/* --- what must hold --- */

i128 partitions_admitted(const struct sim_node *n, const struct reservation *r)
{
    i128 of_team = 0;

    for (size_t i = 0; sim.shape.partitions && i < r->n_slots; i++) {
        const struct slot *s = r->slots[i];
        const int64_t drawn = overdraft_drawn(r, i);
        struct account_node lease = {.G = 0};
        if (r->amounts[i] == 0 || s == NULL) {
            continue;
        }
        (void)fsm_lease(check_reference(), s->acct, s->wid, slice_str(n->name), s->inc, &lease);
        if (drawn == 0 && lease.revoked > 0) {
            sim_fail("%s spends credit that was settled or released", n->name);
        }
        if (drawn > 0 && slice_eq(r->path.budgets[i]->name, SLICE("b-team"))) {
            of_team = drawn;
            partitions.drawn[n->no] += drawn;
            if (s->inc == 1 && /* Later leases lack what was booked before. */
                partitions.drawn[n->no] - lease.O > (i128)partitions.overdraft_usd * PUSD_PER_USD) {
                sim_fail("%s exceeds its overdraft", n->name);
            }
        }
    }
    return of_team;
}

void partitions_billed(const struct sim_node *n, const char *key, i128 drawn, i128 cost)
{
    partitions.billed[strcmp(key, PARTITIONS_T1_KEY) == 0] += cost;
    partitions.drawn[n->no] -= drawn > 0 ? drawn - cost : 0;
}

void partitions_refused(const struct sim_node *n, const char *key, const struct gov_refusal *why)
{
    if (partitions.must_serve && strcmp(key, PARTITIONS_OPEN_KEY) == 0) {
        sim_fail("%s refuses with code %d, although %s has an overdraft", n->name, why->code,
                 why->budget);
    }
}

static void partitions_expect(const char *what, i128 counted, i128 billed)
{
    if (counted != billed) {
        sim_fail("%s counts %lld, and the provider has billed %lld", what, (long long)counted,
                 (long long)billed);
    }
}

/* run_end() has compared the hard budgets and the balances. */
static void partitions_check_bill(void)
{
    struct usage_scan *scan = usage_scan_new(check_reference(), 0, UINT32_MAX);
    struct account_view soft = {.posted = 0};
    i128 t0 = 0, t1 = 0, all = 0;
    struct usage_row row;

    while (usage_scan_next(scan, &row)) {
        t0 += slice_eq(row.dims.at[USAGE_TEAM], SLICE("t0")) ? row.sums.cost_pusd : 0;
        t1 += slice_eq(row.dims.at[USAGE_TEAM], SLICE("t1")) ? row.sums.cost_pusd : 0;
        all += row.sums.cost_pusd;
    }
    usage_scan_free(scan);
    (void)fsm_account_by_budget(check_reference(), SLICE("b-soft"), &soft);
    partitions_expect("the usage of t0", t0, partitions.billed[0]);
    partitions_expect("the usage of t1", t1, partitions.billed[1]);
    partitions_expect("the usage of no team", all - t0 - t1, 0);
    partitions_expect("the soft budget", soft.posted, partitions.billed[0]);
}

/* --- faults --- */

static void partitions_pass(uint64_t least_ms, uint64_t most_ms)
{
    (void)sim_run(sim.now_us + sim_between(&sim.rng_fault, least_ms, most_ms) * SIM_MS);
}

/* One cut in three leaves one direction working. With users, half are arbitrary graphs. */
static void partitions_cut(void)
{
    const uint64_t way = rng_below(&sim.rng_fault, 6);

    if (sim.shape.users && sim_chance(&sim.rng_fault, 500)) {
        net_draw_graph(NULL);
        return;
    }
    sim_count(way < 2 ? SIM_cut_one_way : SIM_cut_halves);
    for (unsigned from = 0; from < sim.n_nodes; from++) {
        for (unsigned to = 0; to < sim.n_nodes; to++) {
            if (partitions.is_cut[from] != partitions.is_cut[to] &&
                way != partitions.is_cut[from]) {
                net_cut(from, to, UINT64_MAX);
            }
        }
    }
}

/* Half of the time, the link works just long enough for the ledger to hear the node. */
static void partitions_mend_briefly(const struct sim_node *n)
{
    const uint64_t until_us = sim.now_us + sim_between(&sim.rng_fault, 10, 8000) * SIM_MS;
    const bool ends_when_heard = sim_chance(&sim.rng_fault, 500);

    net_heal();
    sim_say("the links work");
    while (sim.now_us < until_us && sim_run(sim.now_us + sim.shape.latency_us)) {
        const struct member *m = fsm_member(check_reference(), slice_str(n->name));
        if (ends_when_heard && m != NULL && !m->fenced) {
            return;
        }
    }
}

static void partitions_round(void)
{
    struct sim_node *victim = sim.nodes[rng_below(&sim.rng_fault, sim.n_nodes)];

    for (unsigned i = 0; i < sim.n_nodes; i++) {
        partitions.is_cut[i] = i == victim->no || sim_chance(&sim.rng_fault, 150);
    }
    partitions_cut();
    partitions_pass(36000, sim.shape.each ? 90000 : 45000); /* Idle values end after a minute. */
    for (unsigned i = 0; sim.shape.users && sim.seed % 18 == 6 && i < 3; i++) {
        sim.ahead_ms += PARTITIONS_JUMP_MS;
        partitions_pass(12000, 12000);
    }
    if (partitions.settles) {
        operator_settle(victim);
        partitions_pass(1000, 3000);
    }
    for (uint64_t flaps = rng_below(&sim.rng_fault, 5); flaps > 0; flaps--) {
        partitions_mend_briefly(victim);
        if (partitions.crashes && node_is_up(victim) && sim_chance(&sim.rng_fault, 500)) {
            node_crash(victim, sim_chance(&sim.rng_fault, 500), "it is rejoining");
            node_start_in(victim, sim_between(&sim.rng_fault, 10, 3000) * SIM_MS);
        }
        partitions_cut();
        partitions_pass(50, sim_chance(&sim.rng_fault, 200) ? 40000 : 4000);
    }
    net_heal();
    partitions_pass(5000, 15000);
}

void partitions_run(uint64_t seed, bool verbose)
{
    const bool has_users = seed % 3 == 0, is_elastic = seed % 4 == 2;

    run_begin(seed, verbose);
    partitions.crashes = seed % 5 == 4;
    partitions.settles = seed % 7 == 5;
    partitions.overdraft_usd = seed % 3 == 1 ? PARTITIONS_SMALL_USD : PARTITIONS_AMPLE_USD;
    sim.shape = (struct sim_shape){.partitions = true,
                                   .calm = !partitions.crashes && !partitions.settles,
                                   .n_nodes = seed % 36 == 12 ? 5 : 3,
                                   .n_gateways = seed % 2 == 0 ? 2 : 0,
                                   .elastic = is_elastic,
                                   .each = has_users,
                                   .users = seed % 6 == 0,
                                   .prepaid = seed % 6 == 3 && seed % 9 != 0,
                                   .passing_us = 30 * SIM_S,
                                   .watermark = 500,
                                   .preset = CONSENSUS_LAN,
                                   .latency_us = sim_between(&sim.rng_net, 500, 10000),
                                   .until_us = UINT64_MAX,
                                   .snapshot_entries = 200,
                                   .trailing = 40,
                                   .think_us = 800 * SIM_MS};
    if (!run_form()) {
        return;
    }
    partitions_pass(15000, 25000); /* The servers become voters. The hour ends in the first cut. */
    partitions.must_serve = seed % 3 == 2 && !partitions.crashes;
    for (unsigned i = 0; i < PARTITIONS_ROUNDS && sim.failure[0] == 0; i++) {
        partitions_round();
    }
    run_end();
    partitions_pass(10000, 10000); /* Usage whose SYNC was lost is sent again. */
    users_check_bill();
    if (sim.shape.calm) {
        partitions_check_bill();
    }
}
