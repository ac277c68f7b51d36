/* A batch team floods three nodes, and production comes and goes:
 *
 *   production is idle -> it sends within its guarantee -> the same while nodes and leaders fail
 *
 * The provider has four slots, or in every fourth seed a token rate and many slots. */
#include "tests/sim/shares.h"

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

#define SHARES_NODES      3
#define SHARES_SLOTS      4
#define SHARES_GUARANTEED 2      /* Slots. */
#define SHARES_TPM        600000 /* Production is guaranteed 60 %, and sends 45 %. */
#define SHARES_TOKENS     1000   /* Of a request, on average. */
#define SHARES_FLOOD      12     /* Batch requests on each node. */
#define SHARES_STEP_US    (10 * SIM_MS)
#define SHARES_LONGEST_US (4 * SIM_S)
#define SHARES_SLACK_US   (300 * SIM_MS) /* For the way to the leader and back. */
#define SHARES_ROUNDS     6
#define SHARES_STAMPS     (1 << 15)

enum shares_phase { SHARES_IDLE, SHARES_CALM, SHARES_FAULTS };

struct shares_request {
    struct list link;
    struct sim_event event;
    struct sim_node *node;
    unsigned worker;
    uint32_t life;
    struct view *view;
    struct permit_hold hold;
    struct bound bound;
    uint64_t came_us;
    bool is_production, runs;
    bool is_excused; /* Its node was cut off, or failed nodes held the slots that it needed. */
};

static struct {
    bool has_rate, is_applied;
    enum shares_phase phase;
    struct list requests;
    struct sim_node *cut_off;
    struct submit submit;
    struct buf cmd;
    struct sim_event event;
    struct {
        uint64_t us;
        int64_t tokens;
    } stamps[SHARES_STAMPS];
    size_t n_stamps, first_stamp;
    int64_t window_tokens;
    uint64_t n_served[SHARES_FAULTS + 1], longest_us[SHARES_FAULTS + 1], n_excused;
} shares;

/* --- the provider --- */

static unsigned shares_count(bool (*counts)(const struct shares_request *q, const void *arg),
                             const void *arg)
{
    unsigned n = 0;

    LIST_EACH (it, &shares.requests) {
        const struct shares_request *q = LIST_ENTRY(it, struct shares_request, link);
        n += q->life == q->node->life && counts(q, arg);
    }
    return n;
}

static bool shares_runs(const struct shares_request *q, const void *arg)
{
    (void)arg;
    return q->runs;
}

static bool shares_is_batch_at(const struct shares_request *q, const void *node)
{
    return !q->is_production && q->node == node;
}

static bool shares_is_production(const struct shares_request *q, const void *arg)
{
    (void)arg;
    return q->is_production;
}

static bool shares_is_overtaken(const struct shares_request *q, const void *arg)
{
    (void)arg;
    return q->is_production && !q->runs && sim.now_us - q->came_us > SHARES_SLACK_US;
}

static int64_t shares_window(void)
{
    while (shares.first_stamp < shares.n_stamps &&
           sim.now_us - shares.stamps[shares.first_stamp].us >= 60 * SIM_S) {
        shares.window_tokens -= shares.stamps[shares.first_stamp++].tokens;
    }
    return shares.window_tokens;
}

static void shares_check_limits(const struct shares_request *q)
{
    ASSERT(shares.n_stamps < SHARES_STAMPS);
    shares.stamps[shares.n_stamps].us = sim.now_us;
    shares.stamps[shares.n_stamps].tokens = (int64_t)q->bound.amount[UNIT_TOKENS];
    shares.window_tokens += shares.stamps[shares.n_stamps++].tokens;
    if (shares.has_rate ? shares_window() > SHARES_TPM
                        : shares_count(shares_runs, NULL) > SHARES_SLOTS) {
        sim_fail("the provider's limit is exceeded");
    }
}

/* Under a rate, steady production traffic waits only when a node fails. */
static void shares_check_wait(const struct shares_request *q)
{
    const uint64_t us = sim.now_us - q->came_us;
    const bool may_wait = !shares.has_rate || shares.phase == SHARES_FAULTS;

    if (q->is_excused) {
        shares.n_excused++;
        return;
    }
    shares.n_served[shares.phase]++;
    if (us > shares.longest_us[shares.phase]) {
        shares.longest_us[shares.phase] = us;
    }
    if (!q->runs || us > SHARES_SLACK_US + (may_wait ? SHARES_LONGEST_US : 0)) {
        sim_fail("production %s after %llu ms at %s", q->runs ? "is served" : "is refused",
                 (unsigned long long)(us / SIM_MS), q->node->name);
    }
}

/* --- requests --- */

static void shares_drop(struct shares_request *q)
{
    list_remove(&q->link);
    view_unref(q->view);
    mem_free(q);
}

static void shares_on_end(struct sim_event *e)
{
    struct shares_request *q = CONTAINER_OF(e, struct shares_request, event);

    sim_say("%s ends", q->is_production ? "production" : "batch");
    permit_hold_end(&q->hold, &q->bound);
    shares_drop(q);
}

static void shares_on_permits(void *owner, const struct permit_refusal *why)
{
    struct shares_request *q = owner;

    q->runs = why == NULL;
    sim_say("%s %s", q->is_production ? "production" : "batch", q->runs ? "starts" : "is refused");
    if (q->is_production) {
        shares_check_wait(q);
    }
    if (!q->runs) {
        shares_drop(q);
        return;
    }
    if (!q->is_production && shares.phase == SHARES_CALM &&
        shares_count(shares_is_overtaken, NULL) > 0) {
        sim_fail("a batch request starts at %s while production waits", q->node->name);
    }
    shares_check_limits(q);
    permit_hold_sent(&q->hold);
    q->event.run = shares_on_end;
    sim_at(&q->event, sim.now_us + sim_between(&sim.rng_load, SIM_S, SHARES_LONGEST_US));
}

/* As node/pipeline/attempt/money/rate_limit.c does. */
static void shares_on_arrival(struct sim_event *e)
{
    struct shares_request *q = CONTAINER_OF(e, struct shares_request, event);
    struct gov_worker *w = q->node->workers[q->worker];
    const struct view_key *key =
        view_key_find(gov_view(w), q->is_production ? SLICE("production") : SLICE("batch"));
    const struct view_provider *p = view_provider_find(gov_view(w), SLICE("gpu"));
    const struct view_facts facts = {0};
    struct permit_path limits, path;
    struct permit_refusal why;
    enum permit_taken taken;

    ASSERT(view_permits_find(gov_view(w), key, &facts, p->name, SLICE("m"), &limits));
    ASSERT(permit_class_path(&limits, permit_class_id(view_share_find(p, key)->name), &path));
    q->view = view_ref(gov_view(w));
    q->bound.amount[UNIT_REQUESTS] = 1;
    q->bound.amount[UNIT_TOKENS] =
        sim_between(&sim.rng_load, SHARES_TOKENS / 2, SHARES_TOKENS * 3 / 2);
    q->hold = (struct permit_hold){.queue_ms = p->spec.queue_ms,
                                   .team = q->is_production,
                                   .has_classes = true,
                                   .cb = shares_on_permits,
                                   .owner = q};
    if (q->is_production) {
        sim_say("production arrives");
    }
    taken = permit_hold_take(gov_permits(w), &q->hold, &path, &q->bound, PERMIT_PARK_MS, &why);
    if (taken != PERMIT_PARKED) {
        shares_on_permits(q, taken == PERMIT_TAKEN ? NULL : &why);
    }
}

static bool shares_serves(const struct sim_node *n)
{
    bool serves = node_is_up(n) && n->gov != NULL && n->gov->sm.state == GOV_STATE_ACTIVE;

    for (unsigned i = 0; serves && i < SIM_WORKERS; i++) {
        const struct view *v = gov_view(n->workers[i]);
        serves = v != NULL && view_provider_find(v, SLICE("gpu")) != NULL;
    }
    return serves;
}

static void shares_send(struct sim_node *n, bool is_production)
{
    struct shares_request *q = mem_zalloc(sizeof *q);

    q->node = n;
    q->worker = (unsigned)rng_below(&sim.rng_load, SIM_WORKERS);
    q->life = n->life;
    q->came_us = sim.now_us;
    q->is_production = is_production;
    q->event =
        (struct sim_event){.run = shares_on_arrival, .node = n, .loop = n->worker_loops[q->worker]};
    list_push_back(&shares.requests, &q->link);
    sim_at(&q->event, sim.now_us);
    sim.n_requests++;
}

/* --- load --- */

/* Nobody can know whether a silent node's requests still run, so its slots stay its own until it is
 * fenced. */
static int64_t shares_reachable_slots(void)
{
    char bytes[PERMIT_KEY_BYTES];
    const struct slice pool = permit_key(bytes, KIND_PROVIDER, METER_CONCURRENCY, SLICE("gpu"));
    const struct permit_share *s = NULL;
    int64_t slots = SHARES_SLOTS;

    while ((s = permit_share_next(check_reference(), pool, s)) != NULL) {
        bool lives;
        const struct sim_node *n = node_find(permit_share_owner(check_reference(), s, &lives));
        slots -= !lives || !shares_serves(n) || n == shares.cut_off ? s->G - s->R : 0;
    }
    return slots;
}

static void shares_step(void)
{
    struct sim_node *any = sim.nodes[rng_below(&sim.rng_load, SHARES_NODES)];
    const unsigned n_production = shares_count(shares_is_production, NULL);
    const bool is_short = !shares.has_rate && shares_reachable_slots() < n_production;

    for (unsigned i = 0; i < SHARES_NODES; i++) {
        if (shares_serves(sim.nodes[i]) && shares_count(shares_is_batch_at, sim.nodes[i]) <
                                               SHARES_FLOOD * (shares.has_rate ? 4 : 1)) {
            shares_send(sim.nodes[i], false);
        }
    }
    LIST_EACH_SAFE (it, &shares.requests) {
        struct shares_request *q = LIST_ENTRY(it, struct shares_request, link);
        q->is_excused = q->is_excused || is_short || q->node == shares.cut_off;
        if (q->life != q->node->life) {
            list_remove(it); /* It died with its node. */
        }
    }
    if (shares.phase != SHARES_IDLE && shares_serves(any) && any != shares.cut_off &&
        (shares.has_rate ? sim.now_us / SHARES_STEP_US % 22 == 0
                         : n_production < SHARES_GUARANTEED && sim_chance(&sim.rng_load, 5))) {
        shares_send(any, true);
    }
}

/* Returns the percentage of the time in which all slots but one were busy. */
static unsigned shares_pass(uint64_t seconds)
{
    const uint64_t n = seconds * SIM_S / SHARES_STEP_US;
    uint64_t busy = 0;

    for (uint64_t i = 0; i < n && sim_run(sim.now_us + SHARES_STEP_US); i++) {
        shares_step();
        busy += shares_count(shares_runs, NULL) >= SHARES_SLOTS - 1;
    }
    return (unsigned)(busy * 100 / n);
}

/* One node is killed, loses power or is cut off; in every other round it is the leader. */
static void shares_fail_one(unsigned round)
{
    struct sim_node *leader = node_leader();
    struct sim_node *n = sim.nodes[((leader != NULL ? leader->no : 0) + round % 2) % SHARES_NODES];
    const uint64_t seconds = sim_between(&sim.rng_fault, 3, 25);
    const uint64_t kind = rng_below(&sim.rng_fault, 3);

    if (kind == 0) {
        sim_count(SIM_cut_both);
        sim_say("%s is cut off", n->name);
        shares.cut_off = n;
        for (unsigned i = 0; i < SHARES_NODES; i++) {
            net_cut(n->no, i, sim.now_us + seconds * SIM_S);
            net_cut(i, n->no, sim.now_us + seconds * SIM_S);
        }
    } else {
        sim_count(kind == 1 ? SIM_crash_process : SIM_crash_power);
        node_crash(n, kind == 2, "a fault");
        node_start_in(n, seconds * SIM_S);
    }
    (void)shares_pass(seconds + 5); /* It takes a moment to link up again. */
    shares.cut_off = NULL;
    /* A failed node keeps its part of a rate for a window, so closer failures would add up. */
    (void)shares_pass(shares.has_rate ? 75 : 15);
}

/* --- the run --- */

static void shares_on_applied(struct submit *s)
{
    if (s->result.status != 0) {
        sim_fail("the shares are refused: %s", s->result.err.text);
    }
    buf_deinit(&shares.cmd);
    shares.is_applied = true;
}

/* clang-format off */
#define SHARES_KEY(team) \
    "{\"team\":\"" team "\"," \
    "\"mac\":\"00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff\"}"
#define SHARES_PROVIDER(limits, percent) \
    "{\"dialect\":\"sim\"," limits ",\"queue\":\"60s\",\"shares\":[" \
    "{\"match\":{\"team\":\"production\"},\"guaranteed\":" percent ",\"priority\":1}," \
    "{\"match\":{\"team\":\"batch\"},\"priority\":9}]}"
/* clang-format on */

static void shares_on_set_up(struct sim_event *e)
{
    struct cmd_resource_op ops[] = {
        {false, KIND_TEAM, SLICE("production"), SLICE("{}"), -1},
        {false, KIND_TEAM, SLICE("batch"), SLICE("{}"), -1},
        {false, KIND_KEY, SLICE("production"), SLICE(SHARES_KEY("production")), -1},
        {false, KIND_KEY, SLICE("batch"), SLICE(SHARES_KEY("batch")), -1},
        {false, KIND_PROVIDER, SLICE("gpu"),
         slice_str(shares.has_rate
                       ? SHARES_PROVIDER("\"tokens_per_minute\":600000,\"concurrency\":100", "60")
                       : SHARES_PROVIDER("\"concurrency\":4", "50")),
         -1}};
    struct cmd cmd = {.type = CMD_RESOURCES, .resources = {ops, ARRAY_LEN(ops)}};
    struct consensus *c = e->node->consensus;

    consensus_origin(c, &cmd.origin, &cmd.origin_inc);
    cmd.reqno = consensus_reqno(c);
    buf_init(&shares.cmd, CMD_BYTES_MAX);
    ASSERT(cmd_encode(&cmd, &shares.cmd) == 0);
    shares.submit = (struct submit){.cmd = buf_slice(&shares.cmd), .cb = shares_on_applied};
    consensus_submit(c, &shares.submit);
}

static bool shares_is_applied(void)
{
    return shares.is_applied;
}

static bool shares_set_up(void)
{
    if (!run_form()) {
        return false;
    }
    check_quiet();                           /* The usual clients stop. */
    if (!sim_run(sim.now_us + 15 * SIM_S)) { /* The servers become voters. */
        return false;
    }
    shares.event = (struct sim_event){
        .run = shares_on_set_up, .node = sim.nodes[0], .loop = sim.nodes[0]->loop};
    sim_at(&shares.event, sim.now_us);
    if (!run_until(shares_is_applied, 10 * SIM_S)) {
        sim_fail("the shares are not applied");
    }
    return sim.failure[0] == 0;
}

/* Returns the percentage of the time with three busy slots, or of the rate that was used. */
static unsigned shares_check_lending(void)
{
    unsigned percent;

    shares.phase = SHARES_IDLE;
    (void)shares_pass(shares.has_rate ? 30 : 5);
    percent = shares_pass(shares.has_rate ? 100 : 40);
    percent = shares.has_rate ? (unsigned)(shares_window() * 100 / SHARES_TPM) : percent;
    if (percent < (shares.has_rate ? 80 : 90)) {
        sim_fail("too little is lent while production is idle: %u %%", percent);
    }
    return percent;
}

void shares_run(uint64_t seed, bool verbose)
{
    unsigned lent;

    run_begin(seed, verbose);
    sim.shape = (struct sim_shape){.n_nodes = SHARES_NODES,
                                   .fleet_usd = 1000000, /* No budget runs out, and all vote. */
                                   .preset = CONSENSUS_LAN,
                                   .latency_us = SIM_MS,
                                   .until_us = UINT64_MAX,
                                   .snapshot_entries = 200,
                                   .trailing = 40,
                                   .think_us = SIM_S};
    shares.has_rate = seed % 4 == 0;
    list_init(&shares.requests);
    if (!shares_set_up()) {
        return;
    }
    lent = shares_check_lending();
    shares.phase = SHARES_CALM;
    (void)shares_pass(90);
    shares.phase = SHARES_FAULTS;
    for (unsigned round = 0; round < (shares.has_rate ? 2 : SHARES_ROUNDS) && sim.failure[0] == 0;
         round++) {
        shares_fail_one(round);
    }
    shares.phase = SHARES_IDLE;
    (void)shares_pass(shares.has_rate ? 60 : 5);
    (void)shares_check_lending(); /* Nothing was lost for good. */
    if (shares.n_served[SHARES_CALM] < 10) {
        sim_fail("production was hardly served");
    }
    (void)printf(
        "seed %llu, %s: %u %% busy while idle; longest wait %llu ms of %llu requests, with "
        "faults %llu ms of %llu, %llu not judged\n",
        (unsigned long long)seed, shares.has_rate ? "rate" : "slots", lent,
        (unsigned long long)(shares.longest_us[SHARES_CALM] / SIM_MS),
        (unsigned long long)shares.n_served[SHARES_CALM],
        (unsigned long long)(shares.longest_us[SHARES_FAULTS] / SIM_MS),
        (unsigned long long)shares.n_served[SHARES_FAULTS], (unsigned long long)shares.n_excused);
    (void)fflush(stdout);
}
