#include "node/pipeline/attempt/upstream/health_probe.h"

#include "base/metrics.h"
#include "node/gov/permit/permit_class.h"
#include "node/gov/view/models/view_profile.h"
#include "node/gov/view/view_child.h"
#include "node/gov/view/view_permits.h"
#include "node/gov/view/view_rules.h"
#include "node/pipeline/attempt/failover/probe.h"
#include "node/pipeline/attempt/prepare/fitting.h"
#include "node/pipeline/request/record/held_row.h"
#include "node/policy/routing/route_terms.h"

#define HEALTH_PROBE_BYTES   128 /* More than its body has apart from the model's name. */
#define HEALTH_PROBE_TICK_MS 250
/* A probe stays open for three deadlines, and at least this long, so that its time is learned. */
#define HEALTH_PROBE_OPEN_US (30 * HEALTH_SECOND_US)
/* A probe that is due waits this long for a request in whose API it can be sent. */
#define HEALTH_PROBE_SPONSOR_US (5 * HEALTH_SECOND_US)
/* An own server may queue a probe, or have to load its model after an idle time. */
#define HEALTH_PROBE_OWN_US  (10 * HEALTH_SECOND_US)
#define HEALTH_PROBE_COLD_US (30 * HEALTH_SECOND_US)
#define HEALTH_PROBE_IDLE_US (60 * HEALTH_SECOND_US)
/* What a probe counts at least toward the daily limit, so that free ones are limited too. */
#define HEALTH_PROBE_PUSD_MIN (PUSD_PER_USD / 10000)

struct health_probe {
    struct probe_request request;
    struct attempt *attempt;
    struct chat_facts facts;
    struct view_path budgets;
    struct permit_path limits;
    /* These are written while the sponsor exists, and used later. */
    struct gov_reserve reserve;
    struct fetch_request fetch;
    struct headers headers;
    struct chunkq body;
    struct timer timer;
    struct health_probe *second; /* It is written, but not sent; or NULL. */
    uint64_t half_bytes;         /* Its output before half of its deadline. */
};

static void health_probe_send(struct health_probe *p);

static void health_probe_finish(struct health_probe *p, bool is_error)
{
    struct attempt *a = p->attempt;

    if (p->second != NULL) {
        health_probe_finish(p->second, false);
    }
    timer_stop(&p->timer);
    chunkq_deinit(&p->body);
    a->upstream.probe = NULL;
    if (a->reservation.open != NULL) {
        attempt_settle(a, CHARGE_NOTHING, is_error);
    }
    if (a->upstream.sent) {
        const struct probe_bill *bill = a->upstream.probe_bill;
        const i128 worst_pusd = a->late.cost.pusd + (bill != NULL ? bill->doubt_pusd : 0);

        health_count_probe(a->candidate.health, attempt_wall_ms(a),
                           (int64_t)MAX(0, worst_pusd - HEALTH_PROBE_PUSD_MIN));
    } else {
        buf_deinit(&a->late.row);
    }
    attempt_health_tell(a->worker, a->candidate.health);
    a->worker->n_background--;
    attempt_finish(a, ATTEMPT_CUT);
}

/* --- in flight --- */

static void health_probe_send_second(struct health_probe *p)
{
    struct health_probe *second = p->second;

    if (second != NULL && !p->attempt->worker->leaving) {
        p->second = NULL;
        health_probe_send(second);
    }
}

/* A rejection shows nothing about the model, and a trial can find out about an account. But a
 * target that is out for 429s needs no trial while even a probe gets one. */
static bool health_probe_has_failed(const struct health_watch *w, const struct verdict *v)
{
    if (v->outcome == VERDICT_RATE_LIMITED) {
        return health_ask(w->record, w->of, false, w->sent_us).cause == INCIDENT_RATE_LIMITED;
    }
    return v->fault == VERDICT_FAULT_PROVIDER && !verdict_has(v->outcome, VERDICT_IS_KEY);
}

/* A probe shares the cause of the clients' calls that fail alike. Before the response's head, its
 * only time limit is that for connecting. */
static const char *health_probe_code(const struct whole_fetch *f)
{
    return f->error == 0 || f->status >= 400
               ? "upstream_error"
               : upstream_failure_code(f->error,
                                       f->status > 0 ? FETCH_STREAMING : FETCH_CONNECTING);
}

static void health_probe_on_end(struct whole_fetch *f)
{
    struct health_probe *p = CONTAINER_OF(f, struct health_probe, request.fetch);
    struct attempt *a = p->attempt;
    struct health_watch *w = attempt_health_watch(a);
    const uint64_t now_us = loop_now_us(a->worker->loop);
    const struct verdict v = probe_request_verdict(a);
    struct record_call outcome = {
        .code = "", .status = f->status, .end_us = now_us - a->upstream.sent_us};

    if (v.outcome == VERDICT_SERVED) {
        outcome.reason = w->is_struck ? "It responded late to a health probe."
                                      : "It responded to a health probe.";
        health_watch_on_probe_answer(w, now_us);
    } else if (f->error == Q_ECANCELED) {
        outcome.failed = w->is_struck;
        outcome.code = w->is_struck ? "upstream_timeout" : HELD_ROW_UNANSWERED;
        outcome.reason = "It did not complete a health probe.";
    } else if (health_probe_has_failed(w, &v)) {
        health_watch_on_probe_strike(w, attempt_health_strike(&v), now_us);
        health_probe_send_second(p);
        outcome.failed = true;
        outcome.code = health_probe_code(f);
        outcome.reason = "A health probe failed.";
    } else {
        health_watch_on_probe_unclear(w, now_us);
        outcome.reason = "A health probe was rejected, and shows nothing.";
    }
    a->upstream.status = f->status;
    held_row_set_outcome(&a->late.row, &outcome);
    health_probe_finish(p, v.outcome != VERDICT_SERVED);
}

static void health_probe_on_overdue(struct health_probe *p, uint64_t now_us)
{
    struct attempt *a = p->attempt;
    const uint64_t bytes = probe_request_output_bytes(a);
    const enum incident_cause cause = !p->request.has_content ? INCIDENT_HANGING
                                      : bytes > p->half_bytes ? INCIDENT_SLOW
                                                              : INCIDENT_STALLED;

    health_watch_on_probe_strike(attempt_health_watch(a), (struct health_strike){cause, true, true},
                                 now_us);
    attempt_health_tell(a->worker, a->candidate.health);
}

static uint64_t health_probe_deadline(const struct attempt *a, uint64_t now_us)
{
    const struct view_provider *provider = a->candidate.provider;
    struct health_record *r = a->candidate.health;
    const uint64_t us = health_probe_deadline_us(r, now_us),
                   answered_us = atomic_load(&r->answered_us);
    const bool is_idle =
        answered_us != 0 && health_age(answered_us, a->upstream.sent_us) > HEALTH_PROBE_IDLE_US;

    if (!provider->is_own_server || provider->biller != NULL) {
        return us;
    }
    return MAX(us, is_idle ? HEALTH_PROBE_COLD_US : HEALTH_PROBE_OWN_US);
}

static void health_probe_on_tick(struct timer *t)
{
    struct health_probe *p = CONTAINER_OF(t, struct health_probe, timer);
    struct attempt *a = p->attempt;
    const uint64_t now_us = loop_now_us(a->worker->loop), age_us = now_us - a->upstream.sent_us;
    const uint64_t deadline_us = health_probe_deadline(a, now_us);

    if (age_us < deadline_us / 2) {
        p->half_bytes = probe_request_output_bytes(a);
    } else {
        health_probe_send_second(p);
    }
    /* This node's lack of connections, which its clients can cause, is not the target's fault. */
    if (age_us >= deadline_us && !a->upstream.health.watch.is_struck &&
        fetch_sent_us(p->request.fetch.fetch) != 0) {
        health_probe_on_overdue(p, now_us);
    }
    if ((age_us < 3 * deadline_us || age_us < HEALTH_PROBE_OPEN_US) && a->worker->idle_cb == NULL) {
        timer_start(t, HEALTH_PROBE_TICK_MS);
        return;
    }
    whole_fetch_cancel(&p->request.fetch, "the probe was given up");
    health_probe_on_end(&p->request.fetch);
}

/* --- admission --- */

static void health_probe_on_refused(struct health_probe *p)
{
    health_watch_on_probe_unclear(attempt_health_watch(p->attempt),
                                  loop_now_us(p->attempt->worker->loop));
    health_probe_finish(p, false);
}

static void health_probe_on_permitted(void *owner, const struct permit_refusal *why)
{
    struct health_probe *p = owner;
    struct attempt *a = p->attempt;

    if (why != NULL) {
        health_probe_on_refused(p);
        return;
    }
    metric_inc(METRIC_upstream_probes_total);
    attempt_on_sent(a);
    a->upstream.health.watch.sent_us = a->upstream.sent_us;
    health_count_probe(a->candidate.health, attempt_wall_ms(a), HEALTH_PROBE_PUSD_MIN);
    timer_start(&p->timer, HEALTH_PROBE_TICK_MS);
    whole_fetch_start(&p->request.fetch, a->worker->upstream, &p->fetch);
}

static void health_probe_on_reserved(void *owner, struct reservation *r,
                                     const struct gov_refusal *unused)
{
    struct health_probe *p = owner;
    struct attempt *a = p->attempt;
    enum permit_taken taken = PERMIT_TAKEN;
    struct permit_refusal why;
    struct bound bound;

    (void)unused;
    attempt_reserve_end(a, r);
    if (r == NULL) {
        health_probe_on_refused(p);
        return;
    }
    if (p->limits.n > 0) {
        quote_set(&bound, 0, a->admission.facts.prompt, p->request.output_limit);
        a->permits.cb = health_probe_on_permitted;
        a->permits.owner = p;
        taken = permit_hold_take(gov_permits(a->worker->gov), &a->permits, &p->limits, &bound,
                                 PERMIT_PARK_MS, &why);
    }
    if (taken != PERMIT_PARKED) {
        health_probe_on_permitted(p, taken == PERMIT_REFUSED ? &why : NULL);
    }
}

static bool health_probe_counts_in(const struct attempt *a, const struct view_budget *b)
{
    const struct view_child *child = a->req->caller.key->child;
    const struct spec_match *m = &b->spec.match;
    const bool is_callers = m->team.n + m->key.n + m->user.n + m->session.n + m->n_tags > 0 ||
                            spec_is_child(b->name) || b->spec.prepaid ||
                            (child != NULL && b == child->budget);

    return b->spec.unit != UNIT_REQUESTS && !is_callers;
}

static struct gov_reserve health_probe_reserve_request(struct health_probe *p)
{
    static const struct view_key nobody = {.id = {"", 0}, .user = {"", 0}, .spec.team = {"", 0}};
    struct gov_reserve q = attempt_reserve_request(p->attempt);

    q.path = p->budgets;
    q.cb = health_probe_on_reserved;
    q.owner = p;
    q.key = &nobody;
    q.user = SLICE("");
    q.tags = NULL;
    q.n_tags = 0;
    q.is_rated = q.is_user_inferred = false;
    q.timeout_ms = 0;
    return q;
}

/* The caller has not made this request, so it counts in none of the caller's rate limits. */
static bool health_probe_match(struct health_probe *p)
{
    struct attempt *a = p->attempt;
    const struct candidate *c = &a->candidate;
    const struct view_key *key = a->req->caller.key;
    struct view_facts facts = a->req->caller.attribution;
    struct view_path budgets;
    struct permit_path limits;
    struct slice name;

    /* A child key's own amount stands in for the budgets that it was set aside from. */
    while (view_child_parent(key) != NULL) {
        key = view_child_parent(key);
    }
    facts.stand_ins = NULL; /* They end with the request. */
    facts.listed = c->named.p != facts.asked.p ? c->named : SLICE("");
    if (!view_path_find(a->view, key, &facts, c->provider->name, c->model, &budgets) ||
        !view_permits_find(a->view, key, &facts, c->provider->name, c->model, &limits)) {
        return false;
    }
    /* No rate card applies. */
    a->tariff = route_has_tariff(c, NULL) ? route_tariff(c, NULL, a->price, &a->arena) : NULL;
    view_path_clear(&p->budgets);
    for (size_t i = 0; i < budgets.n; i++) {
        if (health_probe_counts_in(a, budgets.budgets[i])) {
            view_path_append(&p->budgets, budgets.budgets[i]);
        }
    }
    for (size_t i = 0; i < limits.n; i++) {
        if (permit_owner(limits.permits[i], &name) != KIND_LIMIT) {
            p->limits.permits[p->limits.n++] = limits.permits[i];
        }
    }
    limits = p->limits;
    a->permits.has_classes = c->provider->spec.shares.n > 0;
    return !a->permits.has_classes ||
           permit_class_path(&limits, permit_class_id(view_share_find(c->provider, key)->name),
                             &p->limits);
}

static bool health_probe_bound(struct health_probe *p)
{
    struct attempt *a = p->attempt;
    struct admission *x = &a->admission;
    struct chat_tools tools = {.hosted = false};

    p->facts = (struct chat_facts){.stream = a->stream,
                                   .max_output = probe_least_output(a),
                                   .n = 1,
                                   .body_bytes = HEALTH_PROBE_BYTES,
                                   .n_messages = 1,
                                   .tier_open = true,
                                   .may_be_us = a->dialect == DIALECT_ANTHROPIC};
    a->translation.facts = &p->facts;
    a->long_cache = false;
    *x = (struct admission){.in = {.to = attempt_fitness_target(a),
                                   .tariff = a->tariff,
                                   .key = a->req->caller.key,
                                   .budgets = &p->budgets,
                                   .chat = &p->facts,
                                   .is_chat = a->api->input == CALL_INPUT_CHAT,
                                   .generates_text = a->api->output == CALL_OUTPUT_TEXT},
                            .arena = &a->arena,
                            .hard = p->budgets.hard_bounds};
    x->in.held = admission_held_price(x, a->candidate.model, a->price, attempt_wall_ms(a));
    if (admission_measure(x, -1) != ADMISSION_OK ||
        (x->hard && admission_bound(x, &tools) != ADMISSION_OK)) {
        return false;
    }
    if (x->hard) {
        admission_finish(x);
    }
    return true;
}

/* --- writing it --- */

static void health_probe_keep(struct attempt *a, const struct fetch_request *q)
{
    struct health_probe *p = CONTAINER_OF(a->upstream.probe, struct health_probe, request);

    headers_init(&p->headers, &a->arena);
    headers_copy(&p->headers, q->headers);
    chunkq_move(&p->body, q->body);
    p->fetch = *q;
    p->fetch.headers = &p->headers;
    p->fetch.body = &p->body;
    p->fetch.timeouts = (struct fetch_timeouts){.connect_ms = q->timeouts.connect_ms};
}

/* It prefers the credential that is @wanted, then one that is well and is not @avoided. One that is
 * resting would only be rejected. */
static bool health_probe_credential(struct attempt *a, uint64_t wanted, uint64_t avoided)
{
    const struct view_provider *p = a->candidate.provider;
    struct credential *best = NULL;
    int best_rank = -1;

    for (size_t i = 0; i < p->n_passes; i++) {
        const uint64_t id = health_account(p->passes[i]->account);
        const enum health_way way = attempt_health_of_credential(a, p->passes[i]).way;
        const int rank = 4 * (id == wanted) + 2 * (way == HEALTH_FINE) + (id != avoided);

        a->credential.current = p->passes[i];
        if (rank > best_rank && p->passes[i]->broken == NULL &&
            (way != HEALTH_COOLING || p->n_passes == 1) && attempt_credential_grant(a)) {
            best = p->passes[i];
            best_rank = rank;
        }
    }
    a->credential.current = best;
    return best != NULL ? attempt_credential_grant(a) : p->n_passes == 0;
}

/* A model that searches or researches by itself would do so for a greeting too. */
static bool health_probe_suits(const struct attempt *a)
{
    const struct candidate *c = &a->candidate;
    struct model_profile profile;

    view_profile(a->view, c->provider, a->dialect, c->model, &profile);
    return probe_has_greeting(a) && profile.work == PROFILE_WORK_NONE &&
           c->provider->trouble == NULL &&
           (a->api->input == CALL_INPUT_CHAT || a->dialect == DIALECT_OPENAI) &&
           (c->named.n == 0 || call_allows_model(a->call, c->named));
}

static void health_probe_drop(struct health_probe *p)
{
    p->attempt->req = NULL;
    p->attempt->call = NULL;
    health_probe_finish(p, false);
}

/* Returns NULL if the sponsor has no suitable probe. @first is NULL unless this is its second. */
static struct health_probe *health_probe_new(const struct attempt *sponsor,
                                             const struct candidate *c, uint64_t credential,
                                             const struct attempt *first)
{
    struct call *call = sponsor->call;
    struct repair_plan *repairs = call->repairs;
    struct attempt *a = attempt_new(call, *c);
    struct health_probe *p = arena_zalloc(&a->arena, sizeof *p);

    call->repairs = repairs; /* They are for the sponsor's next attempt. */
    p->attempt = a;
    p->request =
        (struct probe_request){.fetch.done = health_probe_on_end, .defer = health_probe_keep};
    chunkq_init(&p->body);
    timer_init(&p->timer, a->worker->loop, health_probe_on_tick);
    a->worker->n_background++;
    a->candidate.way = HEALTH_FINE; /* A trial remains the sponsor's. */
    a->upstream.is_probe = true;
    a->upstream.probe = &p->request;
    if (c != &sponsor->candidate && fitness_has_two_apis(c->provider) &&
        a->api->input == CALL_INPUT_CHAT) {
        attempt_choose_api(a);
    }
    a->upstream.health.watch = (struct health_watch){.record = c->health,
                                                     .of = call_health_scope(call),
                                                     .sent_us = loop_now_us(a->worker->loop)};
    if (first != NULL && a->api->input == CALL_INPUT_CHAT) {
        a->stream = !a->stream;
        a->upstream.health.watch.of.class ^= HEALTH_STREAMED;
    }
    a->translation.framed = a->stream && a->dialect == DIALECT_BEDROCK;
    if (health_probe_suits(a) &&
        health_probe_credential(
            a, credential,
            first != NULL ? attempt_health_account(c->provider, first->credential.current) : 0) &&
        health_probe_match(p) && health_probe_bound(p)) {
        return p;
    }
    health_probe_drop(p);
    return NULL;
}

/* Afterwards it no longer needs its sponsor. */
static void health_probe_write(struct health_probe *p)
{
    struct attempt *a = p->attempt;

    attempt_platform_begin(a);
    probe_request_send(a);
    held_row_of_probe(a->req, a->candidate.provider->name, a->candidate.model, &a->late.row);
    p->reserve = health_probe_reserve_request(p);
    a->req = NULL;
    a->call = NULL;
}

static void health_probe_send(struct health_probe *p)
{
    if (attempt_reserve_begin(p->attempt, &p->reserve)) {
        health_probe_on_reserved(p, p->attempt->reservation.open, NULL);
    }
}

/* --- when --- */

/* Each node may spend an equal part of the provider's daily limit. Routine probes stop at half of
 * it, so that they leave enough for an outage. */
static bool health_probe_is_affordable(const struct attempt *sponsor, const struct candidate *c,
                                       enum health_need need)
{
    struct health *h = gov_health(sponsor->worker->gov);
    const int64_t parts = (int64_t)atomic_load(&h->n_nodes) * (need == HEALTH_URGENT_PROBE ? 1 : 2);

    return health_probe_spend(h, c->provider->name, attempt_wall_ms(sponsor)) <
           c->provider->spec.probe_pusd / parts;
}

/* No probe follows @o. If one was to end an ejection, trials must do that. */
static void health_probe_give_up(const struct attempt *sponsor, const struct candidate *c,
                                 struct health_order o)
{
    const uint64_t now_us = loop_now_us(sponsor->worker->loop);
    struct health_watch w = {.record = c->health, .of = call_health_scope(sponsor->call)};

    w.of.credential = o.credential;
    w.sent_us = now_us;
    health_watch_on_probe_unclear(&w, now_us);
}

bool health_probe_if_due(struct attempt *sponsor, const struct candidate *c, enum health_need own)
{
    const uint64_t now_us = loop_now_us(sponsor->worker->loop);
    /* A request that has no other way, and puts no budget at risk, is as good as a probe. */
    const bool has_stake =
        sponsor->call->plan.n > 1 || c->provider->n_passes > 1 || sponsor->admission.hard;
    struct health_scope of = call_health_scope(sponsor->call);
    struct health_probe *p = NULL;
    struct health_order o;

    of.credential = own != HEALTH_NO_PROBE ? sponsor->upstream.health.watch.of.credential : 0;
    /* Unless its client leaves, for then it shows nothing until the call times out. */
    if (!has_stake && c->route == NULL && !sponsor->upstream.health.watch.has_left) {
        own = HEALTH_NO_PROBE;
    }
    o = health_probe_order(c->health, of, own, now_us);
    if (o.need == HEALTH_NO_PROBE || (o.is_recovery && !has_stake) || sponsor->worker->leaving) {
        return false;
    }
    if (!sponsor->byok && !sponsor->upstream.health.watch.is_light && !route_ignores_silence(c)) {
        p = health_probe_new(sponsor, c, o.credential, NULL);
    }
    if (p == NULL) {
        if (o.is_recovery &&
            health_probe_order(c->health, of, own, health_age(HEALTH_PROBE_SPONSOR_US, now_us))
                .is_recovery) {
            health_probe_give_up(sponsor, c, o);
        }
        return own != HEALTH_NO_PROBE; /* Its call need not ask again. */
    }
    if (!health_probe_is_affordable(sponsor, c, o.need)) {
        health_probe_save(c->health, now_us);
        if (o.need == HEALTH_URGENT_PROBE) {
            health_probe_give_up(sponsor, c, o);
        }
    } else if (health_probe_claim(c->health, now_us)) {
        health_probe_write(p);
        p->second = o.has_second ? health_probe_new(sponsor, c, 0, p->attempt) : NULL;
        if (p->second != NULL) {
            health_probe_write(p->second);
        }
        health_probe_send(p);
        return true;
    }
    health_probe_drop(p);
    return false;
}
