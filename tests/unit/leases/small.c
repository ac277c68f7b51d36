#include "tests/unit/leases/small.h"

#include <stdio.h>

#include "base/check.h"
#include "node/gov/lease/manager.h"
#include "raft/cluster/consensus_i.h"
#include "raft/cluster/propose.h"
#include "tests/sim/check.h"
#include "tests/sim/loop.h"
#include "tests/sim/node.h"
#include "tests/unit/leases/cluster.h"

#define CENT    ((i128)10000000000)
#define HOLD_US (250 * SIM_MS) /* Longer than a few rounds, and shorter than an election. */
#define KEY_T0  "k0000000001"
#define KEY_T1  "k0000000003"

struct caller {
    struct sim_event event;
    struct gov_worker *worker;
    const char *key;
    char user[16];
    struct submit submit;
    bool is_created; /* The user has an account. */
    i128 bound, cost;
    struct reservation *open;
};

static void pass(uint64_t us)
{
    (void)sim_run(sim.now_us + us);
}

static void put_budget(const char *name, const char *match, int usd)
{
    char spec[160];

    (void)snprintf(spec, sizeof spec,
                   "{\"match\":{%s},\"unit\":\"usd\",\"limit\":%d,\"window\":{\"every\":\"once\"}}",
                   match, usd);
    ASSERT(cluster_put(KIND_BUDGET, name, spec) == 0);
    pass(2 * SIM_S);
}

static struct account_view account(const char *name)
{
    struct account_view v;

    ASSERT(fsm_account_by_budget(check_reference(), slice_str(name), &v) == 0);
    return v;
}

static void caller_on_reserved(void *owner, struct reservation *r, const struct gov_refusal *why)
{
    ASSERT(why == NULL);
    ((struct caller *)owner)->open = r;
}

static void caller_on_reserve(struct sim_event *e)
{
    struct caller *c = CONTAINER_OF(e, struct caller, event);
    struct gov_reserve q = {.view = gov_view(c->worker),
                            .provider = SLICE("p"),
                            .model = SLICE("m"),
                            .user = SLICE(""),
                            .park_ms = 1500,
                            .cb = caller_on_reserved,
                            .owner = c};
    const struct view_facts facts = {.user = slice_str(c->user)};
    struct reservation *pending;

    q.key = view_key_find(q.view, slice_str(c->key));
    q.bound.amount[UNIT_USD] = c->bound;
    ASSERT(view_path_find(q.view, q.key, &facts, q.provider, q.model, &q.path));
    c->open = gov_reserve(c->worker, &q, &pending);
}

static void caller_start(struct caller *c, unsigned node, const char *key, i128 bound)
{
    struct sim_node *n = sim.nodes[node];

    *c = (struct caller){.worker = n->workers[0], .key = key, .bound = bound};
    c->event = (struct sim_event){.run = caller_on_reserve, .node = n, .loop = n->worker_loops[0]};
    sim_at(&c->event, sim.now_us);
}

static void caller_on_settle(struct sim_event *e)
{
    struct caller *c = CONTAINER_OF(e, struct caller, event);

    gov_settle(c->worker, c->open, &(struct gov_actual){.cost.amount[UNIT_USD] = c->cost});
}

static void caller_settle(struct caller *c, i128 cost)
{
    ASSERT(c->open != NULL);
    c->cost = cost;
    c->event.run = caller_on_settle;
    sim_at(&c->event, sim.now_us);
    pass(SIM_MS);
}

/* Starts @n requests a moment apart while no timer of the cluster fires. They cost nothing. */
static void serve_without_timers(const char *what, unsigned node, const char *key, i128 bound,
                                 size_t n)
{
    static struct caller callers[8];

    timer_hold_all(sim.now_us + HOLD_US);
    for (size_t i = 0; i < n; i++) {
        caller_start(&callers[i], node, key, bound);
        pass(700);
    }
    pass(HOLD_US - 10 * SIM_MS);
    for (size_t i = 0; i < n; i++) {
        if (callers[i].open == NULL) {
            sim_fail("%s on node %u waits for a timer", what, node);
            return;
        }
        caller_settle(&callers[i], 0);
    }
    pass(300 * SIM_MS);
}

void small_requests_need_no_timer(void)
{
    put_budget("t0", "\"team\":\"t0\"", 100);
    put_budget("t1", "\"team\":\"t1\"", 100);
    put_budget("key", "\"key\":\"" KEY_T1 "\"", 100);
    for (unsigned node = 0; node < CLUSTER_NODES; node++) {
        serve_without_timers("a first lease", node, KEY_T0, 500 * CENT, 1);
        serve_without_timers("a ticket", node, KEY_T1, 500 * CENT, 1);
    }
    pass(25 * SIM_S);
    for (unsigned node = 0; node < CLUSTER_NODES; node++) {
        serve_without_timers("standing credit", node, KEY_T0, CENT, 1);
        serve_without_timers("a burst", node, KEY_T0, 500 * CENT, 8);
    }
    for (unsigned node = 0; node < CLUSTER_NODES; node++) {
        serve_without_timers("recalled credit", node, KEY_T0, 10000 * CENT, 1);
    }
}

/* An agent sends one request at a time, which can cost a dollar and does cost a cent. */
void small_spare_is_a_share(void)
{
    const struct gov *g = sim.nodes[1]->gov;
    struct account_node lease;
    struct caller c;
    size_t n_short = 0;

    put_budget("t0", "\"team\":\"t0\"", 20);
    for (size_t i = 0; i < 20; i++) {
        const struct account_view v = account("t0");
        const struct slot *s = lease_cur(view_builder_acct(g->builder, v.acct));
        n_short += s == NULL || mark_free(g, s) < 100 * CENT;
        caller_start(&c, 1, KEY_T0, 100 * CENT);
        pass(1300 * SIM_MS);
        ASSERT(fsm_lease(check_reference(), v.acct, v.wid, slice_str(g->name), g->meta.registered,
                         &lease));
        if (lease.G - lease.S - lease.R > 250 * CENT) {
            sim_fail("the node holds %d cents", (int)((lease.G - lease.S - lease.R) / CENT));
        }
        caller_settle(&c, CENT);
        pass(i % 4 * 600 * SIM_MS);
    }
    if (n_short > 1) {
        sim_fail("%zu of 20 requests had to ask the leader", n_short);
    }
    /* A small share must not keep the last money from requests that need it. */
    for (unsigned i = 0; i < 19; i++) {
        caller_start(&c, i % CLUSTER_NODES, KEY_T0, 100 * CENT);
        pass(600 * SIM_MS);
        caller_settle(&c, 100 * CENT);
    }
    pass(2 * SIM_S);
    ASSERT(account("t0").posted == 1920 * CENT);
}

void small_idle_node_is_quiet(void)
{
    struct gov *g = sim.nodes[1]->gov;
    struct caller c;
    uint64_t before;

    g->stale_ms = 60000; /* The default. The simulator's is shorter. */
    put_budget("t0", "\"team\":\"t0\"", 100);
    pass(20 * SIM_S);
    before = g->meta.seq;
    pass(70 * SIM_S);
    if (g->meta.seq - before > 20) {
        sim_fail("an idle node sent %d SYNCs in 70 s", (int)(g->meta.seq - before));
        return;
    }
    /* It has been neither fenced nor stale, and reports a cost as promptly as a busy node. */
    ASSERT(g->meta.registered == 1 && g->sm.state == GOV_STATE_ACTIVE);
    ASSERT(atomic_load(&g->shared.fresh_until_us) > loop_now_us(g->loop) + g->stale_ms * 850);
    caller_start(&c, 1, KEY_T0, CENT);
    pass(100 * SIM_MS);
    caller_settle(&c, CENT);
    pass(1200 * SIM_MS);
    ASSERT(account("t0").posted == CENT);
}

/* --- users --- */

#define USERS 120

static void user_on_created(struct submit *s)
{
    ASSERT(s->result.status == 0);
    CONTAINER_OF(s, struct caller, submit)->is_created = true;
}

static void user_on_create(struct sim_event *e)
{
    struct caller *c = CONTAINER_OF(e, struct caller, event);
    struct cmd_open_item item = {
        .kind = KIND_BUDGET, .name = SLICE("users"), .value = slice_str(c->user)};
    struct cmd open = {
        .type = CMD_OPEN,
        .team = SLICE("t0"),
        .open = {.node = slice_str(e->node->name), .inc = 1, .items = &item, .n = 1}};

    c->submit = (struct submit){.cb = user_on_created};
    ASSERT(propose_try(e->node->consensus, &c->submit, &open, PROPOSE_NUMBERED) == 0);
}

static void user_create(struct caller *c, unsigned i)
{
    struct sim_node *n = sim.nodes[i % CLUSTER_NODES];

    *c = (struct caller){.event = {.run = user_on_create, .node = n, .loop = n->loop}};
    (void)snprintf(c->user, sizeof c->user, "u%u", i);
    sim_at(&c->event, sim.now_us);
}

/* It is larger than any standing credit. */
static void user_request(struct caller *c, unsigned i)
{
    caller_start(c, i % CLUSTER_NODES, KEY_T0, 500 * CENT);
    (void)snprintf(c->user, sizeof c->user, "u%u", i);
}

static bool user_is_served(const struct caller *c)
{
    return c->is_created || c->open != NULL;
}

static void users_share_rounds(void (*start)(struct caller *c, unsigned i))
{
    static struct caller callers[USERS];
    const struct consensus *leader = node_leader()->consensus;
    unsigned i = 0, rounds = 0;

    for (; i < USERS / 6; i++) { /* A single client is never held back. */
        start(&callers[i], i);
        while (!user_is_served(&callers[i]) && sim_run(sim.now_us + 100)) {
            ASSERT(!timer_is_running(&leader->pace.timer));
        }
    }
    for (; i < USERS; i++) { /* They come every 2 ms. */
        start(&callers[i], i);
        for (unsigned step = 0; step < 20; step++) {
            const raft_index before = engine_last(leader->engine);
            pass(100);
            rounds += engine_last(leader->engine) != before;
        }
    }
    pass(100 * SIM_MS); /* The last ones do not wait for more to come. */
    for (i = 0; i < USERS; i++) {
        if (!user_is_served(&callers[i])) {
            sim_fail("user %u still waits", i);
        }
    }
    if (rounds > USERS / 2) { /* It is about 25, and 100 without pacing. */
        sim_fail("%d users took %u rounds", USERS, rounds);
    }
}

void small_users_share_rounds(void)
{
    ASSERT(
        cluster_put(KIND_BUDGET, "users",
                    "{\"each\":\"user\",\"match\":{\"team\":\"t0\"},\"unit\":\"usd\",\"limit\":100,"
                    "\"window\":{\"every\":\"once\"}}") == 0);
    pass(2 * SIM_S);
    users_share_rounds(user_create);
    pass(3 * SIM_S);
    users_share_rounds(user_request);
}
