#include "tests/last100/real.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/gov/lease/worker.h"
#include "raft/cluster/consensus_i.h"
#include "tests/sim/check.h"
#include "tests/sim/heap.h"
#include "tests/sim/net.h"
#include "tests/sim/node.h"

#define REAL_KEY     "k0000000001"
#define REAL_MAC     "\"mac\":\"00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff\""
#define REAL_UP_US   (15 * LOAD_S) /* The cluster is there, and every node has the budget. */
#define REAL_REST_US (200 * LOAD_S)

struct real_req {
    const struct load_ask *ask;
    struct sim_event event; /* Arrives; then looks at its stream until it ends. */
    struct reservation *r;
    struct check_charge charge;
    uint64_t began_us, asked_us;
    int64_t held_out; /* Tokens. */
};

static struct {
    const struct load *load;
    struct load_result *out;
    bool metered;
    unsigned limit_usd;
    struct sim_event set_up;
    struct submit submit;
    struct buf cmd;
    bool is_set_up, is_submitted;
    struct real_req *reqs;
    size_t n_over, n_waited;
} real;

/* --- streams --- */

static unsigned real_worker(const struct real_req *q)
{
    return (unsigned)((size_t)(q - real.reqs) % SIM_WORKERS);
}

static struct gov_worker *real_gov(const struct real_req *q)
{
    return sim.nodes[q->ask->node]->workers[real_worker(q)];
}

static struct bound real_amounts(int64_t usd)
{
    struct bound b;

    memset(&b, 0, sizeof b);
    b.amount[UNIT_USD] = usd;
    return b;
}

static void real_end(struct real_req *q, int64_t cost)
{
    const struct gov_actual a = {.cost = real_amounts(cost), .output_tokens = 1};

    check_billed(&q->charge, cost);
    real.out->spent += cost;
    real.n_over++;
    gov_settle(real_gov(q), q->r, &a);
}

/* More of the output is held ahead; what was raised counts at the provider before it is used. */
static void real_meter(struct real_req *q, int64_t seen)
{
    int64_t want = load_meter(q->ask, seen, q->held_out);
    struct bound to = real_amounts(q->ask->prompt_bound + want * LOAD_OUT);
    struct check_charge more = q->charge;

    if (want > q->held_out && gov_raise(real_gov(q), q->r, &to)) {
        more.bound = (want - q->held_out) * LOAD_OUT;
        check_admitted(&more);
        q->charge.bound += more.bound;
        q->held_out = want;
    }
}

static void real_on_stream(struct sim_event *e)
{
    struct real_req *q = CONTAINER_OF(e, struct real_req, event);
    uint64_t us = sim.now_us - q->began_us, next_us;
    int64_t seen = load_seen(q->ask, us);

    if (us >= q->ask->takes_us) {
        real_end(q, load_cost(q->ask));
        return;
    }
    if (real.metered) {
        real_meter(q, seen);
    }
    if (seen >= q->held_out) {
        real.out->n_cut++;
        real_end(q, q->ask->prompt + q->held_out * LOAD_OUT);
        return;
    }
    next_us = real.metered ? us + LOAD_METER_US : q->ask->takes_us;
    next_us = next_us < q->ask->takes_us ? next_us : q->ask->takes_us;
    sim_at(&q->event, q->began_us + next_us);
}

static void real_begin(struct real_req *q, struct reservation *r)
{
    const struct slot *s = r->slots[0];

    ASSERT(r->n_slots == 1 && s != NULL);
    real.n_waited += r->parked_us >= q->asked_us; /* For credit, not for its own disk. */
    q->r = r;
    q->began_us = sim.now_us;
    q->charge = (struct check_charge){s->acct, s->wid, s->unit, r->amounts[0], false};
    check_admitted(&q->charge);
    q->event.run = real_on_stream;
    sim_at(&q->event,
           q->began_us + (real.metered && q->ask->takes_us > LOAD_METER_US ? LOAD_METER_US
                                                                           : q->ask->takes_us));
}

static void real_on_reserved(void *owner, struct reservation *r, const struct gov_refusal *why)
{
    struct real_req *q = owner;

    if (r != NULL) {
        real_begin(q, r);
        return;
    }
    if (real.out->unspent < 0) {
        real.out->unspent = real.limit_usd * LOAD_USD - real.out->spent;
    }
    sim_trace(why->code);
    real.out->n_refused++;
    real.n_over++;
}

static void real_on_arrival(struct sim_event *e)
{
    struct real_req *q = CONTAINER_OF(e, struct real_req, event);
    struct gov_worker *w = real_gov(q);
    struct reservation *r, *pending = NULL;
    const struct view_facts facts = {0};
    struct gov_reserve ask = {.view = gov_view(w),
                              .provider = SLICE("p"),
                              .model = SLICE("m"),
                              .user = SLICE(""),
                              .park_ms = LOAD_PARK_US / 1000,
                              .cb = real_on_reserved,
                              .owner = q};

    ask.key = view_key_find(ask.view, SLICE(REAL_KEY));
    ASSERT(ask.key != NULL);
    ASSERT(view_path_find(ask.view, ask.key, &facts, ask.provider, ask.model, &ask.path));
    q->held_out = real.metered && q->ask->out_max > LOAD_AHEAD ? LOAD_AHEAD : q->ask->out_max;
    q->asked_us = sim.now_us;
    ask.bound = real_amounts(q->ask->prompt_bound + q->held_out * LOAD_OUT);
    r = gov_reserve(w, &ask, &pending);
    if (r != NULL) {
        real_begin(q, r);
    }
}

/* --- the budget --- */

static void real_on_written(struct submit *s)
{
    real.is_submitted = false;
    real.is_set_up = s->result.status == 0;
    buf_deinit(&real.cmd);
}

static void real_write(struct consensus *c)
{
    char budget[128];
    struct cmd_resource_op ops[] = {
        {.kind = KIND_PROVIDER, .name = SLICE("p"), .spec = SLICE("{\"dialect\":\"sim\"}")},
        {.kind = KIND_TEAM, .name = SLICE("t"), .spec = SLICE("{}")},
        {.kind = KIND_KEY, .name = SLICE(REAL_KEY), .spec = SLICE("{\"team\":\"t\"," REAL_MAC "}")},
        {.kind = KIND_BUDGET, .name = SLICE("b")},
    };
    struct cmd cmd = {.type = CMD_RESOURCES, .resources = {ops, ARRAY_LEN(ops)}};

    (void)snprintf(budget, sizeof budget,
                   "{\"match\":{\"team\":\"t\"},\"unit\":\"usd\",\"limit\":%u,"
                   "\"window\":{\"every\":\"once\"}}",
                   real.limit_usd);
    ops[ARRAY_LEN(ops) - 1].spec = slice_str(budget);
    for (size_t i = 0; i < ARRAY_LEN(ops); i++) {
        ops[i].expect_revision = -1;
    }
    consensus_origin(c, &cmd.origin, &cmd.origin_inc);
    cmd.reqno = consensus_reqno(c);
    buf_init(&real.cmd, CMD_BYTES_MAX);
    ASSERT(cmd_encode(&cmd, &real.cmd) == 0);
    real.submit = (struct submit){.cmd = buf_slice(&real.cmd),
                                  .deadline_ms = loop_now_ms(sim.nodes[0]->loop) + 3000,
                                  .cb = real_on_written};
    real.is_submitted = true;
    consensus_submit(c, &real.submit);
}

static void real_on_set_up(struct sim_event *e)
{
    struct consensus *c = sim.nodes[0]->consensus;

    if (!real.is_set_up && !real.is_submitted && c->engine != NULL) {
        real_write(c);
    }
    if (!real.is_set_up) {
        sim_at(e, sim.now_us + 200 * SIM_MS);
    }
}

/* --- a run --- */

static void real_start(uint64_t seed)
{
    sim_init(seed);
    heap_init();
    log_set_level((enum log_level)(LOG_LEVEL_ERROR + 1));
    sim.shape = (struct sim_shape){.n_nodes = LOAD_NODES,
                                   .watermark = 1000,
                                   .preset = CONSENSUS_LAN,
                                   .calm = true,
                                   .counts = true,
                                   .latency_us = 500,
                                   .fault_us = LOAD_S,
                                   .until_us = UINT64_MAX,
                                   .snapshot_entries = 4096,
                                   .trailing = 1024,
                                   .think_us = LOAD_S};
    net_init();
    check_init();
    for (unsigned i = 0; i < LOAD_NODES; i++) {
        node_start_in(node_new(i == 0), i * 10 * SIM_MS);
    }
    do { /* The simulated disk sometimes fails a start. */
        (void)sim_run(sim.now_us + SIM_S);
    } while (sim.nodes[0]->consensus == NULL && sim.failure[0] == 0 && sim.now_us < REAL_UP_US);
    real.set_up =
        (struct sim_event){.run = real_on_set_up, .node = sim.nodes[0], .loop = sim.nodes[0]->loop};
    sim_at(&real.set_up, sim.now_us);
    (void)sim_run(REAL_UP_US);
}

static bool real_is_right(void)
{
    struct account_view v;

    if (sim.failure[0] != 0) {
        (void)fprintf(stderr, "%s\n", sim.failure);
        return false;
    }
    ASSERT(fsm_account_by_budget(check_reference(), SLICE("b"), &v) == 0);
    if (real.n_over < real.load->n || v.posted != real.out->spent || v.posted > v.limit) {
        (void)fprintf(stderr, "%zu of %zu are over; posted %.3f USD, billed %.3f USD\n",
                      real.n_over, real.load->n, (double)v.posted / (double)LOAD_USD,
                      (double)real.out->spent / (double)LOAD_USD);
        return false;
    }
    return true;
}

bool real_run(const struct load *l, uint64_t seed, bool metered, unsigned limit_usd,
              struct load_result *ret)
{
    uint64_t before;

    *ret = (struct load_result){.unspent = -1};
    memset(&real, 0, sizeof real);
    real.load = l;
    real.out = ret;
    real.metered = metered;
    real.limit_usd = limit_usd;
    real_start(seed);
    if (!real.is_set_up || sim.failure[0] != 0) {
        (void)fprintf(stderr, "the cluster does not come up: %s\n", sim.failure);
        return false;
    }
    real.reqs = mem_zalloc(l->n * sizeof *real.reqs);
    for (size_t i = 0; i < l->n; i++) {
        struct real_req *q = &real.reqs[i];
        q->ask = &l->asks[i];
        q->event = (struct sim_event){
            .run = real_on_arrival,
            .node = sim.nodes[q->ask->node],
            .loop = sim.nodes[q->ask->node]->worker_loops[real_worker(q)],
        };
        sim_at(&q->event, REAL_UP_US + q->ask->at_us);
    }
    before = sim.n_lease_ops;
    (void)sim_run(REAL_UP_US + LOAD_SECONDS * LOAD_S);
    ret->ops = (double)(sim.n_lease_ops - before) / (double)l->n;
    (void)sim_run(REAL_UP_US + LOAD_SECONDS * LOAD_S + REAL_REST_US);
    ret->trips = (double)real.n_waited / (double)l->n;
    return real_is_right();
}
