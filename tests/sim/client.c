/* A client of one worker asks again and again. When a request is admitted, the provider has it: the
 * provider's bill is the truth, whatever happens to the node or to the client afterwards. */
#include "tests/sim/client.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/gov/lease/each/each.h"
#include "node/gov/lease/each/join.h"
#include "node/gov/lease/each/unopened.h"
#include "node/gov/lease/overdraft.h"
#include "node/gov/lease/worker.h"
#include "node/gov/view/view_child.h"
#include "tests/sim/check.h"
#include "tests/sim/children/children.h"
#include "tests/sim/credit.h"
#include "tests/sim/each.h"
#include "tests/sim/fleet/fleet.h"
#include "tests/sim/links.h"
#include "tests/sim/money.h"
#include "tests/sim/node.h"
#include "tests/sim/partitions.h"
#include "tests/sim/plans.h"
#include "tests/sim/probes.h"
#include "tests/sim/rates.h"
#include "tests/sim/users.h"

#define CLIENT_PARK_MS   700
#define CLIENT_PERMIT_MS 300
#define CLIENT_CROWD_KEY 2   /* Of a team without rate limits. */
#define CLIENT_CROWD_ONE 500 /* Of a crowd in one go. */
#define CLIENT_CROWDS    6

enum client_ending { CLIENT_TOLD, CLIENT_SILENT, CLIENT_FREE, CLIENT_GONE, CLIENT_ENDINGS };

struct node_client {
    struct sim_node *node;
    unsigned worker;
    struct timer next;
    unsigned n_open;
    unsigned crowd; /* Users who are still to come, each with one small request. */
    bool stopped;
};

struct client_request {
    struct node_client *client;
    struct reservation *r;
    uint32_t life;
    struct sim_event billed; /* The provider is done: of the world, no node's. */
    struct sim_event answer; /* The gateway knows how it ended, or that nobody waits. */
    enum client_ending ending;
    i128 bound_usd, cost_usd, drawn_usd;
    struct check_charge charges[PATH_BUDGETS_MAX];
    size_t n_charges;
    char key_id[16], value[EACH_VALUE_BYTES];
    struct gov_each *each; /* Under way: its value has no budget or limit yet. */
    uint64_t each_until_ms;
    struct timer deadline;
    struct view *view;
    const struct view_key *key; /* Of the view. */
    struct view_path path;
    uint64_t child;                /* The number of its child key, or 0. */
    bool is_held;                  /* To the budget of its value. */
    struct view_stand_in stand_in; /* If it goes on without the budgets of its value. */
    struct view_each lacking[VIEW_EACH_MAX];
    size_t n_lacking;
    struct users_use of_user;
    struct permit_hold hold;
    struct rates_use use;
    struct probes_use probe;
    char user[16]; /* One of a crowd; "" else. */
};

/* --- the provider --- */

static i128 client_cost_in(const struct client_request *q, enum unit unit)
{
    if (unit == UNIT_USD) {
        return q->cost_usd;
    }
    return unit == UNIT_REQUESTS ? q->ending != CLIENT_FREE : q->cost_usd / 1000000000;
}

static void client_on_billed(struct sim_event *e)
{
    struct client_request *q = CONTAINER_OF(e, struct client_request, billed);

    sim.n_bills++;
    partitions_billed(q->client->node, q->key_id, q->drawn_usd, q->cost_usd);
    for (size_t i = 0; i < q->n_charges; i++) {
        check_billed(&q->charges[i], client_cost_in(q, q->charges[i].unit));
    }
    if (q->child != 0) {
        children_billed(q->child, q->bound_usd, q->cost_usd);
    }
    users_billed(&q->of_user, q->cost_usd);
    if (q->is_held) {
        each_billed(q->value, q->bound_usd, q->cost_usd);
    }
    if (q->ending != CLIENT_GONE && q->answer.node->life == q->life) {
        sim_at(&q->answer, sim.now_us + sim_between(&sim.rng_load, 1, 5 * SIM_MS));
    }
}

/* --- the gateway --- */

static void client_bound(const struct client_request *q, struct bound *ret)
{
    memset(ret, 0, sizeof *ret);
    ret->amount[UNIT_USD] = q->bound_usd;
    ret->amount[UNIT_REQUESTS] = 1;
    ret->amount[UNIT_TOKENS] = q->bound_usd / 1000000000;
}

/* Turns the bound in @a into an estimate and doubt. The estimate is too low, so that only the doubt
 * keeps a hard budget true. A balance counts no doubt, so its estimate covers the bill. */
static void client_estimate(const struct client_request *q, struct gov_actual *a)
{
    const struct bound worst = a->cost;

    if (!gov_is_for_customer(q->r)) {
        a->cost.amount[UNIT_USD] = q->cost_usd / 2;
    } else if (q->ending == CLIENT_SILENT) { /* Otherwise the provider has not billed it yet. */
        a->cost.amount[UNIT_USD] = q->cost_usd;
    }
    a->doubt = doubt_beyond(&a->cost, &worst);
    a->is_estimate = true;
}

static void client_let_go(struct client_request *q)
{
    if (q->stand_in.budget != NULL) {
        view_budget_unref(q->stand_in.budget);
    }
    view_unref(q->view);
}

static void client_on_answer(struct sim_event *e)
{
    struct client_request *q = CONTAINER_OF(e, struct client_request, answer);
    struct node_client *c = q->client;
    struct gov_actual a = {.input_tokens = 10, .output_tokens = 20};

    client_bound(q, &a.cost);
    if (q->ending == CLIENT_TOLD || q->ending == CLIENT_FREE) {
        for (int u = 0; u < UNIT_N_; u++) {
            a.cost.amount[u] = client_cost_in(q, (enum unit)u);
        }
    } else {
        client_estimate(q, &a);
    }
    if (q->is_held) {
        sim_credit_settled(q->value, a.cost.amount[UNIT_USD]);
    }
    permit_hold_end(&q->hold, &a.cost);
    rates_ended(&q->use);
    if (q->ending != CLIENT_GONE) {
        probes_answered(&q->probe, c->node, c->worker);
    }
    if (q->r->inc <= c->node->workers[c->worker]->closed_inc && !gov_is_for_customer(q->r)) {
        sim_say("a request that costs %lld ends late", (long long)a.cost.amount[UNIT_USD]);
        q->r->dims.at[USAGE_PROVIDER] = SLICE(MONEY_LATE);
        c->node->late_pusd += a.cost.amount[UNIT_USD];
        money_ended_late(a.cost.amount[UNIT_USD]);
    }
    gov_settle(c->node->workers[c->worker], q->r, &a);
    client_let_go(q);
    c->n_open--;
}

static enum client_ending client_ending(void)
{
    uint64_t x = rng_below(&sim.rng_load, 100);

    if (x < 88 || sim.shape.calm) {
        return CLIENT_TOLD; /* Calm: all that is billed is known, so that books must agree. */
    }
    if (x < 92) {
        sim_count(SIM_bill_silent);
        return CLIENT_SILENT;
    }
    if (x < 96) {
        sim_count(SIM_bill_free);
        return CLIENT_FREE;
    }
    sim_count(SIM_client_gone);
    return CLIENT_GONE;
}

static void client_refused(struct client_request *q)
{
    sim.n_refused++;
    sim_links_ended(q->client->node, q->value, false);
    q->client->n_open--;
    client_let_go(q);
    mem_free(q);
}

/* It leaves now, or not at all: permits that were taken long ago are taken anew. */
static bool client_sends(struct client_request *q, struct reservation *r)
{
    const struct gov_actual nothing = {.error = true};
    struct sim_node *n = q->client->node;
    struct permit_refusal why;

    rates_taken(n, &q->hold, -1);
    if (permit_hold_renew(&q->hold, &why)) {
        permit_hold_sent(&q->hold);
        rates_sent(&q->use, n, &q->hold);
        probes_sent(&q->probe, n, q->client->worker);
        return true;
    }
    rates_refused(n, &q->hold, &why);
    sim_trace(why.meter);
    gov_settle(n->workers[q->client->worker], r, &nothing);
    client_refused(q);
    return false;
}

static void client_admitted(struct client_request *q, struct reservation *r)
{
    /* Who leaves waits for its requests. */
    unsigned long_ones =
        sim.shape.profile == SIM_PROFILE_members || sim.shape.fleet_usd > 0 ? 2 : 50;
    uint64_t us = sim_around(&sim.rng_load, q->user[0] != 0                        ? 10 * SIM_MS
                                            : sim_chance(&sim.rng_load, long_ones) ? 5 * SIM_S
                                                                                   : 300 * SIM_MS);
    struct node_client *c = q->client;

    if (!client_sends(q, r)) {
        return;
    }
    if (sim.shape.partitions && sim_chance(&sim.rng_load, 50)) { /* It may outlast a fence. */
        us = sim_between(&sim.rng_load, 10, 100) * SIM_S;
    }
    q->drawn_usd = partitions_admitted(c->node, r);
    sim_links_ended(c->node, q->value, true);
    q->r = r;
    q->life = c->node->life;
    q->ending = client_ending();
    q->cost_usd =
        q->ending == CLIENT_FREE ? 0 : (i128)sim_between(&sim.rng_load, 1, (uint64_t)q->bound_usd);
    for (size_t i = 0; i < r->n_slots; i++) {
        const struct slot *s = r->slots[i];
        if (r->path.budgets[i]->spec.mode == SPEC_MODE_HARD &&
            !(sim.shape.users && r->path.budgets[i]->spec.of.n > 0)) {
            struct check_charge *charge = &q->charges[q->n_charges++];
            *charge = (struct check_charge){s->acct, s->wid, s->unit, r->amounts[i],
                                            overdraft_drawn(r, i) > 0};
            check_admitted(charge);
        }
    }
    if (q->child != 0 && children_admitted(q->key, q->bound_usd, &q->charges[q->n_charges])) {
        check_admitted(&q->charges[q->n_charges++]);
    }
    for (size_t i = 0; i < q->n_lacking; i++) {
        if (q->lacking[i].parent->spec.mode != SPEC_MODE_HARD) {
            unopened_add(r, q->lacking[i].parent, slice_str(q->value));
        }
    }
    users_admitted(&q->of_user, c->node, r, q->value);
    for (size_t i = 0; i < q->path.n && !sim.shape.users;
         i++) { /* As the view had it that was looked at. */
        if (q->path.budgets[i]->spec.of.n > 0) {
            q->is_held = true;
            each_admitted(q->value, q->path.budgets[i]->acct, q->bound_usd);
        }
    }
    sim_trace((uint64_t)q->cost_usd);
    q->billed = (struct sim_event){.run = client_on_billed};
    sim_at(&q->billed, sim.now_us + us);
    q->answer = (struct sim_event){
        .run = client_on_answer, .node = c->node, .loop = c->node->worker_loops[c->worker]};
    if (q->ending == CLIENT_GONE) {
        sim_at(&q->answer, sim.now_us + 1 + rng_below(&sim.rng_load, us + 1));
    }
}

static void client_on_reserved(void *owner, struct reservation *r, const struct gov_refusal *why)
{
    struct client_request *q = owner;

    if (r != NULL) {
        client_admitted(q, r);
        return;
    }
    sim_trace(why->code);
    fleet_refused(why);
    plans_refused(why);
    partitions_refused(q->client->node, q->key_id, why);
    rates_taken(q->client->node, &q->hold, -1);
    permit_hold_end(&q->hold, NULL);
    client_refused(q);
}

static bool client_is_held(const struct client_request *q)
{
    for (size_t i = 0; i < q->path.n; i++) {
        if (q->path.budgets[i]->spec.of.n > 0) {
            return true;
        }
    }
    return false;
}

static void client_reserve(struct client_request *q)
{
    struct node_client *c = q->client;
    struct reservation *r, *pending = NULL;
    const struct spec_kv tag = {SLICE("job"), slice_str(q->user)};
    const bool is_customer = sim.shape.prepaid && client_is_held(q);
    struct gov_reserve ask = {
        .view = q->view,
        .key = q->key,
        .path = q->path,
        .provider = SLICE("p"),
        .model = SLICE("m"),
        .user = slice_str(is_customer ? q->value : q->user),
        .tags = &tag,
        .n_tags = q->user[0] != 0,
        .park_ms = sim.shape.fleet_usd > 0 || sim.shape.partitions ? PARK_MS : CLIENT_PARK_MS,
        .owner = q,
        .cb = client_on_reserved};

    rates_taken(c->node, &q->hold, 1);
    client_bound(q, &ask.bound);
    r = gov_reserve(c->node->workers[c->worker], &ask, &pending);
    if (r != NULL) {
        client_admitted(q, r);
    }
}

static void client_on_permits(void *owner, const struct permit_refusal *why)
{
    struct client_request *q = owner;

    if (why == NULL) {
        client_reserve(q);
        return;
    }
    sim_trace(why->meter);
    rates_refused(q->client->node, &q->hold, why);
    client_refused(q);
}

/* Rate limits first, as the gateway does. */
static void client_take(struct client_request *q, const struct permit_path *limits)
{
    struct node_client *c = q->client;
    struct permit_refusal why;
    struct bound bound;

    client_bound(q, &bound);
    q->hold.cb = client_on_permits;
    q->hold.owner = q;
    if (gov_join_may_help(limits)) {
        const struct gov_reserve next = {.view = q->view,
                                         .key = q->key,
                                         .path = q->path,
                                         .provider = SLICE("p"),
                                         .model = SLICE("m"),
                                         .bound = bound};
        gov_join(c->node->workers[c->worker], &next,
                 &(struct view_facts){.user = slice_str(q->value)}, limits, &bound);
    }
    switch (permit_hold_take(gov_permits(c->node->workers[c->worker]), &q->hold, limits, &bound,
                             CLIENT_PERMIT_MS, &why)) {
    case PERMIT_TAKEN:
        client_reserve(q);
        return;
    case PERMIT_REFUSED:
        client_on_permits(q, &why);
        return;
    case PERMIT_PARKED:
        return;
    }
}

static bool client_find(struct client_request *q, struct view *view)
{
    const struct view_facts facts = {.user = slice_str(q->value),
                                     .stand_ins = q->stand_in.budget != NULL ? &q->stand_in : NULL};
    struct permit_path limits;

    q->key = q->user[0] == 0 ? children_pick(view) : NULL;
    q->child = q->key != NULL ? q->key->child->no : 0;
    q->key = q->key != NULL ? q->key : view_key_find(view, slice_str(q->key_id));
    if (q->key == NULL || !view_path_find(view, q->key, &facts, SLICE("p"), SLICE("m"), &q->path) ||
        !view_permits_find(view, q->key, &facts, SLICE("p"), SLICE("m"), &limits)) {
        return false;
    }
    q->view = view_ref(view);
    q->bound_usd =
        (i128)sim_between(&sim.rng_load, 1, 1000) * (q->user[0] != 0 ? 1000000 : 1000000000);
    q->bound_usd /= q->child != 0 ? 10 : 1;
    sim.n_requests++;
    client_take(q, &limits);
    return true;
}

/* --- values --- */

static void client_drop(struct client_request *q)
{
    sim_links_ended(q->client->node, q->value, false);
    q->client->n_open--;
    mem_free(q);
}

static void client_look(struct client_request *q);

/* The cluster does not create what the request lacks. Only the rules of users.c do without. */
static void client_go_without(struct client_request *q)
{
    struct view *view = gov_view(q->client->node->workers[q->client->worker]);
    const struct view_key *key = view_key_find(view, slice_str(q->key_id));
    const struct view_facts facts = {.user = slice_str(q->value)};

    if (!sim.shape.users || key == NULL) {
        client_drop(q);
        return;
    }
    q->n_lacking = view_each_lacking(view, key, &facts, q->lacking);
    for (const struct view_each *e = q->lacking; e < q->lacking + q->n_lacking; e++) {
        if (e->may_overdraw) {
            q->stand_in.budget = view_stand_in_new(e->parent, e->value, e->team);
        }
    }
    if (!client_find(q, view)) {
        client_drop(q);
    }
}

static void client_on_each(void *owner, const struct gov_each_result *result)
{
    struct client_request *q = owner;

    sim_trace((uint64_t)result->status);
    q->each = NULL;
    timer_stop(&q->deadline);
    if (result->status != 0) {
        client_go_without(q);
    } else {
        client_look(q);
    }
}

/* As node/pipeline/request/each.c does: the budget or limit of a new value comes first. */
static void client_look(struct client_request *q)
{
    struct gov_worker *w = q->client->node->workers[q->client->worker];
    const struct view_facts facts = {.user = slice_str(q->value)};
    uint64_t now_ms = loop_now_ms(q->client->node->worker_loops[q->client->worker]);
    const struct view_key *key = view_key_find(gov_view(w), slice_str(q->key_id));
    struct view_each lacking[VIEW_EACH_MAX];
    const size_t n = key != NULL ? view_each_lacking(gov_view(w), key, &facts, lacking) : 0;

    if (n > 0) {
        q->each_until_ms = q->each_until_ms > 0 ? q->each_until_ms : now_ms + PARK_MS;
        if (now_ms >= q->each_until_ms || (sim.shape.users && gov_is_cut_off(w))) {
            client_go_without(q);
            return;
        }
        lacking[0].bound = PUSD_PER_USD / 100; /* An estimate, which may be too low or high. */
        q->each = gov_each(w, lacking, n, client_on_each, q);
        timer_start(&q->deadline, q->each_until_ms - now_ms);
    } else if (!client_find(q, gov_view(w))) {
        client_drop(q);
    }
}

static void client_on_deadline(struct timer *t)
{
    struct client_request *q = CONTAINER_OF(t, struct client_request, deadline);

    gov_each_cancel(q->each);
    client_go_without(q);
}

/* @user: of a crowd, or 0. */
static void client_ask(struct node_client *c, unsigned user)
{
    struct client_request *q = mem_zalloc(sizeof *q);

    q->client = c;
    (void)snprintf(q->key_id, sizeof q->key_id, "k%010u",
                   user > 0 || sim.shape.links
                       ? CLIENT_CROWD_KEY
                       : (unsigned)sim_between(&sim.rng_load, 1, CHECK_KEYS));
    if (user > 0) {
        (void)snprintf(q->user, sizeof q->user, "u%u", user);
    } else if (sim.shape.links) {
        sim_links_new_user(c->node, q->value);
    } else {
        each_pick(q->value);
    }
    timer_init(&q->deadline, c->node->worker_loops[c->worker], client_on_deadline);
    c->n_open++;
    if (gov_view(c->node->workers[c->worker]) == NULL) {
        client_drop(q);
    } else {
        client_look(q);
    }
}

/* Its key is known here: before that nobody of it would be counted. */
static bool client_crowd_may(const struct node_client *c)
{
    struct view *view = gov_view(c->node->workers[c->worker]);
    char id[16];

    (void)snprintf(id, sizeof id, "k%010u", CLIENT_CROWD_KEY);
    return view != NULL && view_key_find(view, slice_str(id)) != NULL;
}

static void client_on_next(struct timer *t)
{
    struct node_client *c = CONTAINER_OF(t, struct node_client, next);
    unsigned burst = sim_chance(&sim.rng_load, 50) ? 8 : 1;

    for (unsigned i = 0; i < burst && !c->stopped && !check_is_quiet(); i++) {
        client_ask(c, 0);
    }
    for (unsigned i = 0; i < CLIENT_CROWD_ONE && c->crowd > 0 && !c->stopped && !check_is_quiet() &&
                         client_crowd_may(c);
         i++) {
        client_ask(c, c->crowd--);
    }
    if (!c->stopped && !check_is_quiet()) {
        children_manage(c->node->workers[c->worker]);
    }
    if (!c->stopped) {
        timer_start(t, 1 + sim_around(&sim.rng_load, sim.shape.think_us) / 1000);
    }
}

struct node_client *client_start(struct sim_node *n, unsigned worker)
{
    struct node_client *c = mem_zalloc(sizeof *c);

    c->node = n;
    c->worker = worker;
    if (sim.n_crowds < CLIENT_CROWDS) {
        sim.n_crowds++;
        c->crowd = sim.shape.crowd;
    }
    timer_init(&c->next, n->worker_loops[worker], client_on_next);
    timer_start(&c->next, 1 + rng_below(&sim.rng_load, 50));
    return c;
}

void client_stop(struct node_client *c)
{
    c->stopped = true;
}

bool client_is_idle(const struct node_client *c)
{
    return c->n_open == 0;
}
