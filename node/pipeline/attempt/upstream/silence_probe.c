#include "node/pipeline/attempt/upstream/silence_probe.h"

#include "node/gov/permit/permit_class.h"
#include "node/gov/view/models/view_output.h"
#include "node/gov/view/models/view_profile.h"
#include "node/gov/view/view_permits.h"
#include "node/gov/view/view_rules.h"
#include "node/pipeline/attempt/failover/probe.h"
#include "node/pipeline/attempt/prepare/fitting.h"
#include "node/pipeline/request/record/held_row.h"

#define SILENCE_PROBE_BYTES   128 /* More than its body has apart from the model's name. */
#define SILENCE_PROBE_TICK_MS 250
/* A probe stays open for this many times its wait, so that a slow target can still return. */
#define SILENCE_PROBE_OPEN_TIMES 3

struct silence_probe {
    struct probe_request request;
    struct attempt *attempt;
    struct chat_facts facts;
    struct view_path budgets;
    struct permit_path limits;
    struct fetch_request fetch; /* Written while the sponsor exists, and sent later. */
    struct headers headers;
    struct chunkq body;
    struct timer timer;
    uint64_t wait_us;
    bool is_overdue;
};

static void silence_probe_report(struct attempt *a, enum health_sign sign, uint64_t at_us)
{
    silence_on_probe(&a->candidate.health->silence, sign, at_us, loop_now_us(a->worker->loop));
    gov_health_news(a->worker->gov);
}

static void silence_probe_finish(struct silence_probe *p, bool is_error)
{
    struct attempt *a = p->attempt;

    timer_stop(&p->timer);
    chunkq_deinit(&p->body);
    a->upstream.probe = NULL;
    if (a->reservation.open != NULL) {
        attempt_settle(a, CHARGE_NOTHING, is_error);
    }
    if (a->upstream.sent) {
        a->worker->late_bytes += a->late.row.n; /* The row is stored with the attempt's cost. */
    } else {
        buf_deinit(&a->late.row);
    }
    a->worker->n_background--;
    attempt_finish(a, ATTEMPT_CUT);
}

/* --- in flight --- */

/* A rejection is a response too, because some models refuse so small a request. */
static void silence_probe_on_end(struct whole_fetch *f)
{
    struct silence_probe *p = CONTAINER_OF(f, struct silence_probe, request.fetch);
    struct attempt *a = p->attempt;
    const uint64_t now_us = loop_now_us(a->worker->loop);
    const bool is_served = probe_request_end(a) == PROBE_SERVED;
    struct record_call outcome = {
        .code = "", .status = f->status, .end_us = now_us - a->upstream.sent_us};

    if (is_served || p->request.has_content ||
        (f->status >= 400 && f->status < 500 && f->status != 408)) {
        silence_probe_report(a, HEALTH_SIGN_ANSWERED, now_us);
        outcome.reason = "It responded to a probe for silence.";
    } else if (f->error == Q_ECANCELED) {
        outcome.failed = p->is_overdue;
        outcome.code = p->is_overdue ? "upstream_timeout" : HELD_ROW_UNANSWERED;
        outcome.reason = "It did not respond to a probe for silence.";
    } else {
        outcome.failed = f->error != Q_EBUSY;
        outcome.code = "upstream_error";
        outcome.reason = "A probe for silence failed.";
    }
    a->upstream.status = f->status;
    held_row_set_outcome(&a->late.row, &outcome);
    silence_probe_finish(p, !is_served);
}

static void silence_probe_on_tick(struct timer *t)
{
    struct silence_probe *p = CONTAINER_OF(t, struct silence_probe, timer);
    struct attempt *a = p->attempt;
    const uint64_t now_us = loop_now_us(a->worker->loop), age_us = now_us - a->upstream.sent_us;

    if (!p->is_overdue && age_us >= p->wait_us) {
        p->is_overdue = true;
        if (probe_request_has_content(a)) {
            silence_probe_report(a, HEALTH_SIGN_ANSWERED, now_us);
        } else if (fetch_sent_us(p->request.fetch.fetch) != 0) {
            silence_probe_report(a, HEALTH_SIGN_SILENT, a->upstream.sent_us);
        }
    }
    if (age_us < SILENCE_PROBE_OPEN_TIMES * p->wait_us && a->worker->idle_cb == NULL) {
        timer_start(t, SILENCE_PROBE_TICK_MS);
        return;
    }
    whole_fetch_cancel(&p->request.fetch, "the probe was given up");
    silence_probe_on_end(&p->request.fetch);
}

/* --- admission --- */

static void silence_probe_on_permitted(void *owner, const struct permit_refusal *why)
{
    struct silence_probe *p = owner;
    struct attempt *a = p->attempt;

    if (why != NULL) {
        silence_probe_finish(p, false);
        return;
    }
    attempt_on_sent(a);
    silence_probe_report(a, HEALTH_SIGN_PROBED, a->upstream.sent_us);
    timer_start(&p->timer, SILENCE_PROBE_TICK_MS);
    whole_fetch_start(&p->request.fetch, a->worker->upstream, &p->fetch);
}

static void silence_probe_on_reserved(void *owner, struct reservation *r,
                                      const struct gov_refusal *unused)
{
    struct silence_probe *p = owner;
    struct attempt *a = p->attempt;
    enum permit_taken taken = PERMIT_TAKEN;
    struct permit_refusal why;
    struct bound bound;

    (void)unused;
    attempt_reserve_end(a, r);
    if (r == NULL) {
        silence_probe_finish(p, false);
        return;
    }
    if (p->limits.n > 0) {
        quote_set(&bound, 0, a->admission.facts.prompt, p->request.output_limit);
        a->permits.cb = silence_probe_on_permitted;
        a->permits.owner = p;
        taken = permit_hold_take(gov_permits(a->worker->gov), &a->permits, &p->limits, &bound,
                                 PERMIT_PARK_MS, &why);
    }
    if (taken != PERMIT_PARKED) {
        silence_probe_on_permitted(p, taken == PERMIT_REFUSED ? &why : NULL);
    }
}

/* The caller has not made this request, so it counts in none of the caller's rate limits, and in no
 * budget of requests. */
static bool silence_probe_match(struct silence_probe *p)
{
    struct attempt *a = p->attempt;
    const struct candidate *c = &a->candidate;
    const struct view_key *key = a->req->caller.key;
    struct view_facts facts = a->req->caller.attribution;
    struct view_path budgets;
    struct permit_path limits;
    struct slice name;

    facts.listed = c->named.p != facts.asked.p ? c->named : SLICE("");
    if (!view_path_find(a->view, key, &facts, c->provider->name, c->model, &budgets) ||
        !view_permits_find(a->view, key, &facts, c->provider->name, c->model, &limits)) {
        return false;
    }
    view_path_clear(&p->budgets);
    for (size_t i = 0; i < budgets.n; i++) {
        if (budgets.budgets[i]->spec.unit != UNIT_REQUESTS) {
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

static bool silence_probe_bound(struct silence_probe *p)
{
    struct attempt *a = p->attempt;
    struct admission *x = &a->admission;
    struct chat_tools tools = {.hosted = false};

    p->facts = (struct chat_facts){.stream = a->stream,
                                   .max_output = probe_least_output(a->dialect),
                                   .n = 1,
                                   .body_bytes = SILENCE_PROBE_BYTES,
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

static void silence_probe_keep(struct attempt *a, const struct fetch_request *q)
{
    struct silence_probe *p = CONTAINER_OF(a->upstream.probe, struct silence_probe, request);

    headers_init(&p->headers, &a->arena);
    headers_copy(&p->headers, q->headers);
    chunkq_move(&p->body, q->body);
    p->fetch = *q;
    p->fetch.headers = &p->headers;
    p->fetch.body = &p->body;
    p->fetch.timeouts = (struct fetch_timeouts){.connect_ms = q->timeouts.connect_ms};
}

static bool silence_probe_credential(struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;
    struct loop *l = a->worker->loop;

    for (size_t i = 0; i < p->n_passes; i++) {
        a->credential.current = p->passes[i];
        if (p->passes[i]->broken == NULL && !credential_in_cooldown(p->passes[i], loop_now_us(l)) &&
            attempt_credential_grant(a)) {
            return true;
        }
    }
    return p->n_passes == 0;
}

/* A model that searches or researches by itself would do so for a greeting too. */
static bool silence_probe_suits(const struct attempt *a)
{
    const struct candidate *c = &a->candidate;
    struct model_profile profile;

    view_profile(a->view, c->provider, a->dialect, c->model, &profile);
    return probe_has_greeting(a) && profile.work == PROFILE_WORK_NONE &&
           c->provider->trouble == NULL &&
           (a->api->input == CALL_INPUT_CHAT || a->dialect == DIALECT_OPENAI) &&
           (c->named.n == 0 || call_allows_model(a->call, c->named));
}

static bool silence_probe_start(const struct attempt *sponsor, const struct candidate *c)
{
    struct attempt *a = attempt_new(sponsor->call, *c);
    struct silence_probe *p = arena_zalloc(&a->arena, sizeof *p);
    struct gov_reserve q;
    bool is_ready;

    p->attempt = a;
    p->request =
        (struct probe_request){.fetch.done = silence_probe_on_end, .defer = silence_probe_keep};
    p->wait_us = silence_probe_wait_us(&c->health->silence);
    chunkq_init(&p->body);
    timer_init(&p->timer, a->worker->loop, silence_probe_on_tick);
    a->worker->n_background++;
    a->candidate.way = HEALTH_FINE; /* A breaker's trial remains the sponsor's. */
    a->upstream.is_probe = true;
    a->upstream.probe = &p->request;
    if (c != &sponsor->candidate && fitness_has_two_apis(c->provider) &&
        a->api->input == CALL_INPUT_CHAT) {
        attempt_choose_api(a);
    }
    a->translation.framed = a->stream && a->dialect == DIALECT_BEDROCK;
    is_ready = silence_probe_suits(a) && silence_probe_credential(a) && silence_probe_match(p) &&
               silence_probe_bound(p) &&
               silence_claim(&c->health->silence, loop_now_us(a->worker->loop));
    if (is_ready) {
        attempt_platform_begin(a);
        probe_request_send(a);
        held_row_of_probe(a->req, c->provider->name, c->model, &a->late.row);
        q = attempt_reserve_request(a);
        q.path = p->budgets;
        q.cb = silence_probe_on_reserved;
        q.owner = p;
    }
    a->req = NULL;
    a->call = NULL;
    if (!is_ready) {
        silence_probe_finish(p, false);
        return false;
    }
    if (attempt_reserve_begin(a, &q)) {
        silence_probe_on_reserved(p, a->reservation.open, NULL);
    }
    return true;
}

/* An unanswered probe leaves all the reasoning that its output limit does not cover in doubt. */
static bool silence_probe_is_costly(const struct attempt *sponsor, const struct candidate *c)
{
    return sponsor->admission.hard &&
           view_output_reasoning(c->provider, c->model,
                                 view_model_find(sponsor->view, c->provider->name, c->model,
                                                 attempt_wall_ms(sponsor))) != 0;
}

bool silence_probe_if_due(const struct attempt *sponsor, const struct candidate *c)
{
    const struct silence *s = &c->health->silence;
    uint64_t stagger_us;

    if (atomic_load(&s->quiet_us) == 0 && !silence_is_confirmed(s)) {
        return false;
    }
    stagger_us = atomic_load(&gov_health(sponsor->worker->gov)->stagger_us);
    /* Below that level, no route could turn this off. */
    return view_feature_level(sponsor->view) >= SILENCE_LEVEL && !sponsor->byok &&
           !sponsor->worker->leaving && !route_ignores_silence(c) &&
           silence_probe_is_due(s, stagger_us,
                                silence_is_confirmed(s) && silence_probe_is_costly(sponsor, c),
                                loop_now_us(sponsor->worker->loop)) &&
           silence_probe_start(sponsor, c);
}
