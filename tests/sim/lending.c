/* How much of a limit can be used. Each load has a provider of its own, and they run side by side:
 *
 *   requests of many sizes at half and twice a rate -> a full limit is flooded -> a node is lost
 *
 * By its number, a seed has 1, 3 or 20 nodes, in one region or several, and providers with or
 * without `shares`. Requests go to the nodes in turn or, in every other twelve seeds, at random. */
#include "tests/sim/lending.h"

#include <stdio.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "node/gov/lease/worker.h"
#include "node/gov/permit/permit_class.h"
#include "node/gov/view/view_permits.h"
#include "raft/cluster/consensus_i.h"
#include "tests/sim/check.h"
#include "tests/sim/net.h"
#include "tests/sim/node.h"
#include "tests/sim/run.h"

#define LENDING_TOKENS    100000
#define LENDING_LOADS_MAX 64
#define LENDING_WINDOWS   4 /* Of a minute. The first one is not measured. */
#define LENDING_SECONDS   12
#define LENDING_FLOOD_S   20
#define LENDING_ASKS_MAX  12 /* Of a node in a second, while it is flooded. */
#define LENDING_SLOTS     40
#define LENDING_SAMPLES   4096

struct lending_load {
    struct sim_event next;
    char name[8], spec[200];
    enum meter meter;
    int64_t limit;
    int64_t size; /* 0: any up to 60 %. */
    uint64_t every_us, lasts_us, queue_ms;
    uint64_t from_us, until_us; /* When it is measured. */
    unsigned turn;
    bool uses_nothing;     /* Its requests give back all that they took. */
    struct sim_node *only; /* NULL: all nodes get requests. */
    /* Its bars. */
    bool must_admit, is_exact; /* Never refused; only if the request did not fit. */
    unsigned least_percent;
    /* What happened. */
    struct {
        uint64_t us;
        int64_t amount;
    } sent[LENDING_SAMPLES];
    size_t n_sent;
    int64_t running, most_running, admitted;
    unsigned n_admitted[SIM_NODES_MAX];
};

struct lending_request {
    struct sim_event event;
    struct lending_load *load;
    struct sim_node *node;
    unsigned worker;
    struct view *view;
    struct permit_hold hold;
    struct bound bound;
    uint64_t came_us;
};

static struct {
    struct lending_load loads[LENDING_LOADS_MAX];
    size_t n_loads;
    bool is_wide, has_shares, is_random, is_applied;
    struct submit submit;
    struct buf cmd;
    struct sim_event event;
} lending;

static uint64_t lending_window_us(const struct lending_load *l)
{
    return (uint64_t)permit_window_ms(l->meter) * SIM_MS;
}

/* --- requests --- */

static int64_t lending_sent_since(const struct lending_load *l, uint64_t ago_us)
{
    int64_t sum = 0;

    for (size_t i = l->n_sent; i > 0 && sim.now_us - l->sent[(i - 1) % LENDING_SAMPLES].us < ago_us;
         i--) {
        ASSERT(l->n_sent - i < LENDING_SAMPLES);
        sum += l->sent[(i - 1) % LENDING_SAMPLES].amount;
    }
    return sum;
}

static void lending_drop(struct lending_request *q)
{
    view_unref(q->view);
    mem_free(q);
}

static void lending_on_end(struct sim_event *e)
{
    struct lending_request *q = CONTAINER_OF(e, struct lending_request, event);

    q->load->running--;
    permit_hold_end(&q->hold, q->load->uses_nothing ? &(struct bound){0} : &q->bound);
    lending_drop(q);
}

/* A permit is free up to a bucket late, and others may have been served while this one waited. */
static void lending_check_refusal(const struct lending_request *q)
{
    const struct lending_load *l = q->load;
    const int64_t amount = (int64_t)q->bound.amount[UNIT_TOKENS];
    const uint64_t late_us = lending_window_us(l) / PERMIT_BUCKETS + PERMIT_PARK_MS * SIM_MS;
    const int64_t used = l->is_exact ? lending_sent_since(l, lending_window_us(l) + late_us) : 0;

    if (l->must_admit || (l->is_exact && used + amount <= l->limit)) {
        sim_fail("%s refuses %lld after %llu ms, with %lld in use: %s %s", q->node->name,
                 (long long)amount, (unsigned long long)((sim.now_us - q->came_us) / SIM_MS),
                 (long long)(lending_sent_since(l, lending_window_us(l)) + l->running), l->name,
                 l->spec);
    }
}

static void lending_on_permits(void *owner, const struct permit_refusal *why)
{
    struct lending_request *q = owner;
    struct lending_load *l = q->load;
    const int64_t amount = (int64_t)q->bound.amount[UNIT_TOKENS];

    sim_say("%s: %lld are %s", l->name, (long long)amount, why == NULL ? "admitted" : "refused");
    if (why != NULL) {
        sim.n_refused++;
        lending_check_refusal(q);
        lending_drop(q);
        return;
    }
    l->sent[l->n_sent % LENDING_SAMPLES].us = sim.now_us;
    l->sent[l->n_sent++ % LENDING_SAMPLES].amount = l->uses_nothing ? 0 : amount;
    l->running++;
    l->most_running = l->running > l->most_running ? l->running : l->most_running;
    if (sim.now_us >= l->from_us && sim.now_us < l->until_us) {
        l->admitted += amount;
        l->n_admitted[q->node->no]++;
    }
    if ((l->meter == METER_CONCURRENCY ? l->running : lending_sent_since(l, lending_window_us(l))) >
        l->limit) {
        sim_fail("the limit is exceeded: %s %s", l->name, l->spec);
    }
    permit_hold_sent(&q->hold);
    q->event.run = lending_on_end;
    sim_at(&q->event, sim.now_us + l->lasts_us);
}

/* As node/pipeline/attempt/money/rate_limit.c does. */
static void lending_on_arrival(struct sim_event *e)
{
    struct lending_request *q = CONTAINER_OF(e, struct lending_request, event);
    struct gov_worker *w = q->node->workers[q->worker];
    const struct view_key *key = view_key_find(gov_view(w), SLICE("k0000000001"));
    const struct view_provider *p = view_provider_find(gov_view(w), slice_str(q->load->name));
    const struct view_facts facts = {0};
    struct permit_path limits, path;
    struct permit_refusal why;
    enum permit_taken taken;

    ASSERT(view_permits_find(gov_view(w), key, &facts, p->name, SLICE("m"), &limits));
    path = limits;
    if (lending.has_shares) {
        ASSERT(permit_class_path(&limits, permit_class_id(view_share_find(p, key)->name), &path));
    }
    q->view = view_ref(gov_view(w));
    q->hold = (struct permit_hold){.queue_ms = q->load->queue_ms,
                                   .has_classes = lending.has_shares,
                                   .cb = lending_on_permits,
                                   .owner = q};
    taken = permit_hold_take(gov_permits(w), &q->hold, &path, &q->bound, PERMIT_PARK_MS, &why);
    if (taken != PERMIT_PARKED) {
        lending_on_permits(q, taken == PERMIT_TAKEN ? NULL : &why);
    }
}

static void lending_on_next(struct sim_event *e)
{
    struct lending_load *l = CONTAINER_OF(e, struct lending_load, next);
    const uint64_t no = lending.is_random ? rng_below(&sim.rng_load, sim.n_nodes) : l->turn++;
    struct lending_request *q;

    if (sim.now_us >= l->until_us) {
        return;
    }
    q = mem_zalloc(sizeof *q);
    q->load = l;
    q->node = l->only != NULL ? l->only : sim.nodes[no % sim.n_nodes];
    q->worker = (unsigned)rng_below(&sim.rng_load, SIM_WORKERS);
    q->came_us = sim.now_us;
    q->bound.amount[UNIT_REQUESTS] = 1;
    q->bound.amount[UNIT_TOKENS] =
        l->size > 0 ? l->size : (int64_t)sim_between(&sim.rng_load, 1, LENDING_TOKENS * 6 / 10);
    q->bound.amount[UNIT_INPUT_TOKENS] = q->bound.amount[UNIT_OUTPUT_TOKENS] =
        q->bound.amount[UNIT_TOKENS];
    q->event = (struct sim_event){
        .run = lending_on_arrival, .node = q->node, .loop = q->node->worker_loops[q->worker]};
    sim_at(&q->event, sim.now_us);
    sim_at(e, sim.now_us + l->every_us);
    sim.n_requests++;
}

/* --- loads --- */

static void lending_describe(struct lending_load *l, const char *more)
{
    (void)snprintf(l->spec, sizeof l->spec, "{\"dialect\":\"sim\",\"%s\":%lld%s%s}",
                   permit_meter_name(l->meter), (long long)l->limit, more,
                   lending.has_shares ? ",\"shares\":[{\"match\":{\"team\":\"t0\"},\"priority\":1}]"
                                      : "");
}

static struct lending_load *lending_add(enum meter meter, int64_t limit, int64_t size)
{
    struct lending_load *l = &lending.loads[lending.n_loads++];

    ASSERT(lending.n_loads <= LENDING_LOADS_MAX);
    l->meter = meter;
    l->limit = limit;
    l->size = size;
    l->lasts_us = 100 * SIM_MS;
    (void)snprintf(l->name, sizeof l->name, "p%u", (unsigned char)lending.n_loads);
    lending_describe(l, "");
    return l;
}

static void lending_add_rates(enum meter meter)
{
    static const int64_t per_mille[] = {1, 10, 30, 70, 100, 200, 340, 450, 600};

    for (size_t i = 0; i < ARRAY_LEN(per_mille); i++) {
        const int64_t size = LENDING_TOKENS * per_mille[i] / 1000;
        struct lending_load *l = lending_add(meter, LENDING_TOKENS, size);
        l->every_us = lending_window_us(l) * (uint64_t)per_mille[i] / 500;
        l->must_admit = true;
        if (per_mille[i] <= 100) {
            l = lending_add(meter, LENDING_TOKENS, size);
            l->every_us = lending_window_us(l) * (uint64_t)per_mille[i] / 2000;
            l->least_percent = 80;
        }
    }
}

static void lending_add_all(void)
{
    struct lending_load *l;

    lending_add_rates(METER_TOKENS_MINUTE);
    if (!lending.is_wide) { /* Between regions, moving a permit takes a third of such a window. */
        lending_add_rates(METER_TOKENS_SECOND);
    }
    l = lending_add(METER_TOKENS_MINUTE, LENDING_TOKENS, 0);
    l->every_us = 3 * SIM_S;
    l->is_exact = true;
    /* At most three of four slots are wanted at once, and then the only one. */
    l = lending_add(METER_CONCURRENCY, 4, 1);
    l->every_us = 400 * SIM_MS;
    l->lasts_us = 600 * SIM_MS;
    l->must_admit = true;
    l = lending_add(METER_CONCURRENCY, 1, 1);
    l->every_us = SIM_S;
    l->must_admit = true;
    /* Each request must recall all three rates, which takes too long one after the other. */
    l = lending_add(METER_TOKENS_MINUTE, LENDING_TOKENS, LENDING_TOKENS * 9 / 10);
    l->every_us = 2 * SIM_S;
    l->must_admit = l->uses_nothing = true;
    lending_describe(l, ",\"input_tokens_per_minute\":100000,\"output_tokens_per_minute\":100000");
    /* Queues on all nodes take turns at a limit that is too small to divide. */
    l = lending_add(METER_CONCURRENCY, 2, 1);
    l->every_us = 250 * SIM_MS;
    l->lasts_us = SIM_S;
    l->queue_ms = 30000;
}

static void lending_start(struct lending_load *l, uint64_t after_us, uint64_t for_us)
{
    l->from_us = sim.now_us + after_us;
    l->until_us = l->from_us + for_us;
    l->next.run = lending_on_next;
    sim_at(&l->next, sim.now_us + rng_below(&sim.rng_load, SIM_S));
}

/* Returns the percentage of a rate that was used. */
static unsigned lending_check_use(const struct lending_load *l)
{
    const unsigned percent = (unsigned)((uint64_t)l->admitted * 100 * lending_window_us(l) /
                                        (l->until_us - l->from_us) / (uint64_t)l->limit);

    if (percent < l->least_percent) {
        sim_fail("requests of %lld use %u %%: %s %s", (long long)l->size, percent, l->name,
                 l->spec);
    }
    for (unsigned i = 0; l->queue_ms > 0 && i < sim.n_nodes; i++) {
        if ((int64_t)l->n_admitted[i] * 4 * sim.n_nodes < l->admitted) {
            sim_fail("the queue of %s gets %u of %lld turns", sim.nodes[i]->name, l->n_admitted[i],
                     (long long)l->admitted);
        }
    }
    return percent;
}

/* Returns the least percentage that an overloaded rate was used to. */
static unsigned lending_measure(size_t n_loads)
{
    unsigned least = 100;

    for (struct lending_load *l = lending.loads; l < lending.loads + n_loads; l++) {
        if (l->meter == METER_TOKENS_SECOND) {
            lending_start(l, 2 * SIM_S, LENDING_SECONDS * SIM_S);
        } else {
            lending_start(l, 60 * SIM_S, (LENDING_WINDOWS - 1) * 60 * SIM_S);
        }
    }
    if (!sim_run(sim.now_us + LENDING_WINDOWS * 60 * SIM_S)) {
        return 0;
    }
    for (const struct lending_load *l = lending.loads; l < lending.loads + n_loads; l++) {
        const unsigned percent = lending_check_use(l);
        least = l->least_percent > 0 && percent < least ? percent : least;
    }
    return least;
}

static uint64_t lending_asks(void)
{
    uint64_t n = 0;

    for (unsigned i = 0; i < sim.n_nodes; i++) {
        n += sim.nodes[i]->gov->permits.seq;
    }
    return n;
}

/* Returns how often a node asks the leader in a second. */
static unsigned lending_flood(struct lending_load *l)
{
    uint64_t asks;

    (void)sim_run(sim.now_us + 40 * SIM_S); /* The queues drain. */
    l->every_us = 10 * SIM_MS / sim.n_nodes;
    lending_start(l, 5 * SIM_S, LENDING_FLOOD_S * SIM_S);
    (void)sim_run(l->from_us);
    asks = lending_asks();
    (void)sim_run(l->until_us);
    asks = (lending_asks() - asks) / LENDING_FLOOD_S / sim.n_nodes;
    if (asks > LENDING_ASKS_MAX) {
        sim_fail("a node asks %llu times a second for a full limit", (unsigned long long)asks);
    }
    return (unsigned)asks;
}

/* Cuts off a node that uses all slots. Returns the seconds until another has all but its floor. */
static unsigned lending_lose(struct lending_load *l, struct sim_node *lost)
{
    const int64_t floor = permit_floor(check_reference(), l->limit);
    uint64_t lost_us;

    l->every_us = 20 * SIM_MS;
    l->lasts_us = 2 * SIM_S;
    l->only = lost;
    lending_start(l, 0, 200 * SIM_S);
    (void)sim_run(sim.now_us + 8 * SIM_S);
    if (l->most_running < l->limit) {
        sim_fail("one node uses only %lld slots", (long long)l->most_running);
    }
    lost_us = sim.now_us;
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        net_cut(lost->no, i, UINT64_MAX);
        net_cut(i, lost->no, UINT64_MAX);
    }
    (void)sim_run(sim.now_us + 10 * SIM_S);
    if (l->running > floor) {
        sim_fail("a node that is cut off uses %lld slots", (long long)l->running);
    }
    l->only = sim.nodes[(lost->no + 1) % 3];
    (void)sim_run(sim.now_us + 3 * SIM_S);
    for (l->most_running = 0; l->most_running < l->limit - floor && sim_run(sim.now_us + SIM_S);) {
        if (sim.now_us - lost_us > 90 * SIM_S) {
            sim_fail("a survivor can use only %lld slots", (long long)l->most_running);
        }
    }
    return (unsigned)((sim.now_us - lost_us) / SIM_S);
}

/* --- the run --- */

static void lending_on_applied(struct submit *s)
{
    if (s->result.status != 0) {
        sim_fail("the providers are refused: %s", s->result.err.text);
    }
    buf_deinit(&lending.cmd);
    lending.is_applied = true;
}

static void lending_on_set_up(struct sim_event *e)
{
    struct cmd_resource_op ops[LENDING_LOADS_MAX];
    struct cmd cmd = {.type = CMD_RESOURCES, .resources = {ops, lending.n_loads}};
    struct consensus *c = e->node->consensus;

    for (size_t i = 0; i < lending.n_loads; i++) {
        ops[i] = (struct cmd_resource_op){false, KIND_PROVIDER, slice_str(lending.loads[i].name),
                                          slice_str(lending.loads[i].spec), -1};
    }
    consensus_origin(c, &cmd.origin, &cmd.origin_inc);
    cmd.reqno = consensus_reqno(c);
    buf_init(&lending.cmd, CMD_BYTES_MAX);
    ASSERT(cmd_encode(&cmd, &lending.cmd) == 0);
    lending.submit = (struct submit){.cmd = buf_slice(&lending.cmd), .cb = lending_on_applied};
    consensus_submit(c, &lending.submit);
}

static bool lending_is_applied(void)
{
    return lending.is_applied;
}

static bool lending_set_up(void)
{
    if (!run_form()) {
        return false;
    }
    check_quiet();                           /* The usual clients stop. */
    if (!sim_run(sim.now_us + 20 * SIM_S)) { /* The servers become voters. */
        return false;
    }
    lending.event = (struct sim_event){
        .run = lending_on_set_up, .node = sim.nodes[0], .loop = sim.nodes[0]->loop};
    sim_at(&lending.event, sim.now_us);
    if (!run_until(lending_is_applied, 10 * SIM_S)) {
        sim_fail("the providers are not applied");
    }
    return sim_run(sim.now_us + 2 * SIM_S);
}

void lending_run(uint64_t seed, bool verbose)
{
    static const unsigned nodes[] = {1, 3, 20};
    const unsigned n = nodes[(seed + 2) % 3];
    unsigned percent, asks, seconds = 0;
    struct lending_load *flooded, *slots;

    lending.is_wide = (seed + 23) / 3 % 2 == 1;
    lending.has_shares = (seed + 23) / 6 % 2 == 1;
    lending.is_random = (seed + 23) / 12 % 2 == 1;
    run_begin(seed, verbose);
    sim.shape = (struct sim_shape){.n_nodes = n < 3 ? n : 3,
                                   .n_gateways = n < 3 ? 0 : n - 3,
                                   .fleet_usd = 1000000, /* No budget runs out, and all vote. */
                                   .preset = lending.is_wide ? CONSENSUS_WAN : CONSENSUS_LAN,
                                   .latency_us = lending.is_wide ? 50 * SIM_MS : SIM_MS,
                                   .until_us = UINT64_MAX,
                                   .snapshot_entries = 2000,
                                   .trailing = 400,
                                   .think_us = SIM_S};
    lending_add_all();
    flooded = lending_add(METER_REQUESTS_MINUTE, 100, 1);
    slots = lending_add(METER_CONCURRENCY, LENDING_SLOTS, 1);
    if (!lending_set_up()) {
        return;
    }
    percent = lending_measure((size_t)(flooded - lending.loads));
    asks = lending_flood(flooded);
    if (n > 1 && sim.failure[0] == 0) {
        seconds = lending_lose(slots, lending.is_random ? node_leader() : sim.nodes[n - 1]);
    }
    (void)printf("seed %llu, %u nodes%s%s%s: at least %u %% used; %u asks a second when full; "
                 "slots return in %u s\n",
                 (unsigned long long)seed, n, lending.is_wide ? ", regions" : "",
                 lending.has_shares ? ", shares" : "", lending.is_random ? ", random" : "", percent,
                 asks, seconds);
    (void)fflush(stdout);
}
