#include "node/pipeline/attempt/upstream/upstream_health.h"

#include "base/log.h"
#include "node/gov/view/models/view_names.h"
#include "node/pipeline/attempt/failover/hedge.h"
#include "node/pipeline/attempt/failover/rejection.h"
#include "node/pipeline/attempt/money/sizing.h"
#include "node/pipeline/attempt/upstream/health_probe.h"

/* Clients can invent any number of names that match a pattern, a family or a provider's price. */
static bool attempt_is_configured(const struct attempt *a)
{
    const struct view_route *route = a->candidate.route;

    return (route != NULL && !spec_is_pattern(route->name)) ||
           (a->price != NULL && !view_price_is_of_family(a->price) &&
            !view_price_is_of_provider(a->price));
}

struct health_record *attempt_health_record(struct attempt *a)
{
    struct health *h = gov_health(a->worker->gov);
    struct candidate *c = &a->candidate;

    if (c->provider->spec.dialect == SPEC_DIALECT_SIM) {
        return NULL;
    }
    /* The target of a pattern lives only as long as the request. */
    if (c->health == NULL && (a->req != NULL || c->target == NULL)) {
        c->health = health_find_variant(h, c->provider->name, c->model, route_variant_of(c),
                                        attempt_is_configured(a) || health_has_room(h));
    }
    return c->health;
}

void attempt_health_tell(const struct req_worker *w, struct health_record *r)
{
    if (health_take_news(r)) {
        gov_health_news(w->gov);
    }
}

/* --- credentials --- */

uint64_t attempt_health_account(const struct view_provider *p, const struct credential *credential)
{
    return p->n_passes > 1 && credential != NULL ? health_account(credential->account) : 0;
}

static struct health_record *attempt_health_provider(const struct attempt *a, bool make)
{
    return health_find_cell(gov_health(a->worker->gov), a->candidate.provider->name, make);
}

struct health_standing attempt_health_of_credential(const struct attempt *a,
                                                    const struct credential *credential)
{
    const uint64_t id = health_account(credential->account), now_us = loop_now_us(a->worker->loop);
    struct health_record *provider =
        atomic_load(&credential->refused) != 0 ? attempt_health_provider(a, false) : NULL;
    struct health_standing s = {.way = HEALTH_FINE};

    if (provider != NULL) {
        s = health_ask_credential(provider, id, now_us);
    }
    if (s.way != HEALTH_FINE) {
        s.way = HEALTH_COOLING;
        s.cool_until_us = s.since_us + CREDENTIAL_COOLDOWN_US;
    } else if (a->candidate.health != NULL) {
        s = health_ask_credential(a->candidate.health, id, now_us);
        s.is_due = s.is_due && s.way != HEALTH_COOLING;
    }
    return s;
}

bool attempt_health_claim_credential(const struct attempt *a, const struct credential *credential)
{
    const struct health_scope of = {health_account(credential->account), 0, HEALTH_ANY_CLASS};
    const struct health_standing s = attempt_health_of_credential(a, credential);

    return s.is_due && health_claim(s.way == HEALTH_COOLING ? attempt_health_provider(a, false)
                                                            : a->candidate.health,
                                    of, false, loop_now_us(a->worker->loop));
}

void attempt_health_of_account(const struct attempt *a, const struct credential *credential,
                               enum health_input input, enum incident_cause cause)
{
    struct health_record *r = attempt_health_provider(a, input != HEALTH_ANSWER);

    if (r != NULL && (input != HEALTH_ANSWER || atomic_load(&r->is_uneasy))) {
        health_feed(r, (struct health_event){
                           .input = input,
                           .of = {health_account(credential->account), 0, HEALTH_ANY_CLASS},
                           .cause = cause,
                           .now_us = loop_now_us(a->worker->loop),
                           .sent_us = a->upstream.sent_us,
                           .pause_us = CREDENTIAL_COOLDOWN_US,
                           .is_last = true,
                           .is_exact = true});
    }
}

void attempt_health_pause(struct attempt *a, uint64_t credential, int64_t ms)
{
    const int64_t ms_max = credential != 0 ? CREDENTIAL_COOLDOWN_US / 1000 : HEALTH_COOL_MS;
    struct health_record *r = attempt_health_record(a);

    if (r != NULL) {
        health_feed(r, (struct health_event){.input = HEALTH_PAUSE,
                                             .of = {credential, 0, HEALTH_ANY_CLASS},
                                             .cause = INCIDENT_RATE_LIMITED,
                                             .now_us = loop_now_us(a->worker->loop),
                                             .pause_us = (uint64_t)MIN(ms, ms_max) * 1000,
                                             .is_exact = true});
        attempt_health_tell(a->worker, r);
    }
}

static bool attempt_health_has_bad_credential(const struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;
    bool has_spare = false;

    if (!atomic_load(&a->candidate.health->diverts) ||
        attempt_health_of_credential(a, a->credential.current).cause == INCIDENT_NONE) {
        return false;
    }
    for (size_t i = 0; i < p->n_passes && !has_spare; i++) {
        has_spare = p->passes[i]->broken == NULL &&
                    attempt_health_of_credential(a, p->passes[i]).way == HEALTH_FINE;
    }
    return has_spare;
}

/* --- watching --- */

/* A target gets its record only once it has answered, failed or kept a request waiting. */
struct health_watch *attempt_health_watch(struct attempt *a)
{
    struct health_watch *w = &a->upstream.health.watch;

    if (w->record == NULL && (w->of.team == 0 || (w->record = attempt_health_record(a)) == NULL)) {
        return NULL;
    }
    w->of.credential = attempt_health_account(a->candidate.provider, a->credential.current);
    w->has_bad_credential = w->of.credential != 0 && attempt_health_has_bad_credential(a);
    return w;
}

/* The attempt may also be waiting for a guardrail, another thread or its client. A large document
 * that is being relayed has no output to measure. */
static bool attempt_health_is_up_to_provider(const struct attempt *a)
{
    return a->upstream.fetch != NULL && a->upstream.sent && !a->relay.offloaded &&
           !a->relay.paused && !a->relay.raw && (a->req == NULL || !borrow_is_pending(a->req)) &&
           (a->stream || a->upstream.first_us == 0);
}

static void attempt_health_on_tick(struct timer *t)
{
    struct attempt *a = CONTAINER_OF(t, struct attempt, upstream.health.timer);
    const uint64_t now_us = loop_now_us(a->worker->loop);
    struct health_watch *w = &a->upstream.health.watch;
    enum health_need need;

    timer_start(t, HEALTH_TICK_MS);
    if (attempt_wait_on_tick(a, attempt_health_is_up_to_provider(a))) {
        return;
    }
    if (!attempt_health_is_up_to_provider(a) || attempt_health_watch(a) == NULL) {
        health_watch_on_pause(w, now_us);
        sizing_set_stalled(a, false);
        return;
    }
    need = (enum health_need)health_watch_on_tick(
        w, a->stream ? chat_answer_output_bytes(a->relay.parser) : 0, now_us);
    sizing_set_stalled(a, health_watch_seems_stalled(w, now_us));
    attempt_health_tell(a->worker, w->record);
    if (a->call != NULL && (need != HEALTH_NO_PROBE || atomic_load(&w->record->wants_probe)) &&
        health_probe_if_due(a, &a->candidate, need)) {
        w->probed = (int)i128_max(w->probed, need);
    }
    hedge_on_tick(a);
}

void attempt_health_on_left(struct attempt *a)
{
    struct health_watch *w = &a->upstream.health.watch;
    enum health_need need;

    if (!a->upstream.health.is_watched || !attempt_health_is_up_to_provider(a) ||
        upstream_has_error(&a->upstream) || w->record == NULL) {
        return;
    }
    need = (enum health_need)health_watch_last_need(w, loop_now_us(a->worker->loop));
    if (need != HEALTH_NO_PROBE) {
        (void)health_probe_if_due(a, &a->candidate, need);
    }
}

void attempt_health_sponsor(struct attempt *a)
{
    const struct route_plan *plan = &a->call->plan;

    for (const struct candidate *c = plan->candidates; c < plan->candidates + plan->n; c++) {
        if (c->health != NULL && atomic_load(&c->health->wants_probe) && c->way != HEALTH_COOLING &&
            (c->standing != CANDIDATE_CLOSED || c->is_tried)) {
            (void)health_probe_if_due(a, c, HEALTH_NO_PROBE);
        }
    }
}

void attempt_health_begin(struct attempt *a)
{
    const struct route_plan *plan = &a->call->plan;
    const struct candidate *c = &a->candidate;
    struct upstream_health *h = &a->upstream.health;
    struct health_record *r = c->route != NULL ? attempt_health_record(a) : c->health;

    h->in_flight = r != NULL;
    if (r != NULL) {
        atomic_fetch_add_explicit(&r->open, 1, memory_order_relaxed);
    }
    h->watch.record = r;
    h->watch.of = call_health_scope(a->call);
    h->watch.sent_us = loop_now_us(a->worker->loop);
    h->watch.ignores_silence = route_ignores_silence(c);
    h->watch.is_last = plan->n == 1 || c->way > HEALTH_PROBE;
    h->watch.was_paused = c->way == HEALTH_COOLING;
    /* A session may rest, and a token count does not show that the model runs. */
    h->watch.is_light =
        a->api->send != NULL || attempt_is_free(a) || a->api->output == CALL_OUTPUT_TOKEN_COUNT;
    if (!h->watch.is_light && a->provider != NULL) {
        h->is_watched = true;
        timer_init(&h->timer, a->worker->loop, attempt_health_on_tick);
        timer_start(&h->timer, HEALTH_TICK_MS);
    }
    attempt_health_sponsor(a);
}

void attempt_health_success(struct attempt *a)
{
    struct health_watch *w = attempt_health_watch(a);

    if (a->call != NULL && a->call->rejection != NULL) {
        rejection_on_success(a);
    }
    if (w != NULL && w->first_us == 0) {
        health_watch_on_output(w, loop_now_us(a->worker->loop));
    }
    if (w != NULL && (!a->stream || a->relay.raw || w->is_light)) {
        health_watch_on_answer(w, loop_now_us(a->worker->loop));
        attempt_health_tell(a->worker, w->record);
    }
}

/* --- verdicts --- */

struct health_strike attempt_health_strike(const struct verdict *v)
{
    static const struct health_strike strikes[VERDICT_N_] = {
        [VERDICT_BAD_CREDENTIAL] = {INCIDENT_CREDENTIAL, false, false},
        [VERDICT_NO_FUNDS] = {INCIDENT_QUOTA, false, false},
        [VERDICT_RATE_LIMITED] = {INCIDENT_RATE_LIMITED, false, false},
        [VERDICT_TIMEOUT] = {INCIDENT_HANGING, true, false},
        [VERDICT_SILENT] = {INCIDENT_HANGING, true, false},
        [VERDICT_STALLED] = {INCIDENT_STALLED, true, false},
        [VERDICT_RESET] = {INCIDENT_CUT, true, false},
        [VERDICT_BROKEN] = {INCIDENT_CUT, true, false},
        [VERDICT_EMPTY] = {INCIDENT_EMPTY, true, false}};
    struct health_strike s = strikes[v->outcome];

    s.cause = s.cause != INCIDENT_NONE ? s.cause : INCIDENT_ERRORS;
    s.is_nobodys = !v->may_have_run && v->outcome != VERDICT_FAILED;
    return s;
}

static void attempt_health_failure(struct attempt *a, struct health_watch *w)
{
    const struct verdict *v = &a->upstream.verdict;
    const int64_t ms =
        v->outcome == VERDICT_RATE_LIMITED
            ? provider_retry_after_ms(&a->upstream.headers, loop_wall_ms(a->worker->loop))
            : 0;
    struct health_strike s = attempt_health_strike(v);

    /* An ejection sends all content past the target's filters. */
    if (v->may_be_content && v->outcome != VERDICT_EMPTY) {
        return;
    }
    if (ms > 0) {
        attempt_health_pause(a, 0, ms);
        return;
    }
    s.is_nobodys = s.is_nobodys || !a->upstream.sent || a->upstream.drilled;
    atomic_fetch_add(&w->record->bad, 1);
    health_watch_on_strike(w, s, loop_now_us(a->worker->loop));
    /* No fallback can save a call that has had output, so probes supply the further strikes. */
    if (w->first_us != 0 && s.is_lost && a->call != NULL && a->call->plan.n > 1 &&
        !borrow_is_pending(a->req)) {
        (void)health_probe_if_due(a, &a->candidate, HEALTH_ROUTINE_PROBE);
    }
}

void attempt_health_on_race_lost(struct attempt *a)
{
    struct health_watch *w = attempt_health_watch(a);

    if (w != NULL) {
        health_watch_on_strike(w, (struct health_strike){INCIDENT_HANGING, true, false},
                               loop_now_us(a->worker->loop));
        attempt_health_tell(a->worker, w->record);
    }
}

void attempt_health_verdict(struct attempt *a)
{
    const struct verdict *v = &a->upstream.verdict;
    struct health_watch *w = &a->upstream.health.watch;

    if ((w->record == NULL && v->fault != VERDICT_FAULT_PROVIDER) ||
        (w->is_counted && v->fault != VERDICT_FAULT_PROVIDER) || attempt_health_watch(a) == NULL) {
        return;
    }
    if (!v->is_final) {
        health_watch_on_left(w, loop_now_us(a->worker->loop));
    } else if (v->fault == VERDICT_FAULT_PROVIDER) {
        attempt_health_failure(a, w);
    } else if (w->first_us != 0 && (v->outcome != VERDICT_ABANDONED || w->is_answered)) {
        health_watch_on_answer(w, loop_now_us(a->worker->loop));
    }
    attempt_health_tell(a->worker, w->record);
}

/* --- speed --- */

void attempt_health_first_token(struct attempt *a)
{
    uint64_t now_us = loop_now_us(a->worker->loop);

    a->upstream.first_us = now_us;
    if (a->upstream.health.in_flight && now_us > a->upstream.sent_us) {
        health_quick(a->candidate.health, now_us - a->upstream.sent_us, 0, 0, now_us);
    }
}

/* For a response that is not streamed, the time to the first token is estimated by subtracting the
 * usual time for its output. */
void attempt_health_complete(struct attempt *a)
{
    uint64_t tokens = chat_answer_usage(a->relay.parser)->output_tokens;
    uint64_t now_us = loop_now_us(a->worker->loop), us, flow_us;
    struct health_record *r = a->candidate.health;

    if (!a->upstream.health.in_flight || tokens == 0) {
        return;
    }
    if (a->upstream.first_us > 0) {
        health_quick(r, 0, now_us - a->upstream.first_us, tokens, now_us);
        return;
    }
    us = now_us > a->upstream.sent_us ? now_us - a->upstream.sent_us : 1;
    flow_us = tokens * atomic_load_explicit(&r->token_us, memory_order_relaxed);
    health_quick(r, flow_us < us / 2 ? us - flow_us : us / 2, 0, 0, now_us);
}

/* A trial that was never sent is left to another request. */
void attempt_health_end(struct attempt *a)
{
    struct upstream_health *h = &a->upstream.health;
    const struct candidate *c = &a->candidate;

    if (h->is_watched) {
        timer_stop(&h->timer);
        health_watch_end(&h->watch);
    }
    if (h->in_flight) {
        atomic_fetch_sub_explicit(&c->health->open, 1, memory_order_relaxed);
    }
    if ((c->way == HEALTH_PROBE || c->way == HEALTH_COOLING) && h->watch.of.team == 0 &&
        a->call != NULL) {
        health_feed(c->health, (struct health_event){.input = HEALTH_TRIAL_UNSENT,
                                                     .of = call_health_scope(a->call),
                                                     .now_us = loop_now_us(a->worker->loop),
                                                     .was_paused = c->way == HEALTH_COOLING});
    }
}

void attempt_warn_unpriced(struct attempt *a)
{
    struct health_record *r = attempt_health_record(a);

    if (r != NULL && !atomic_exchange_explicit(&r->unpriced, true, memory_order_relaxed)) {
        LOG_WARN("a model without a price was used; its cost counts as 0 in usage "
                 "reports and soft budgets; add a `model` resource for it",
                 LOG_SLICE("provider", a->candidate.provider->name),
                 LOG_SLICE("model", a->candidate.model));
    }
}
