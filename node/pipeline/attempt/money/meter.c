/* Metered reservation. If the provider stops billing when the connection closes, a stream need not
 * reserve all of its output at once. It reserves its prompt and a piece of output, raises the
 * reservation from the node's credit as output arrives, and is cut when the credit runs out.
 *
 * The invariant is: relayed + margin <= metered_durable <= metered_output. Output that arrives
 * faster than its reservation can follow waits for it. */
#include "base/check.h"
#include "base/metrics.h"
#include "node/gov/lease/survey/survey.h"
#include "node/pipeline/attempt/money/added_limit.h"
#include "node/pipeline/attempt/money/closing.h"
#include "node/pipeline/attempt/money/worst.h"
#include "node/pipeline/attempt/prepare/output_limit.h"
#include "node/pipeline/request/budget_cure.h"

#define METER_LEAST    128
#define METER_WAIT_MS  5000 /* The provider goes on generating meanwhile, so it is short. */
#define METER_BURST_MS 20   /* A stream that uses its reserve this fast left no time to get more. */

void attempt_meter_learn(struct attempt *a, uint64_t output_tokens)
{
    output_limit_check_usage(a, output_tokens);
    added_limit_learn(a);
    if (a->req != NULL) {
        gov_output_was(a->worker->gov, a->req->caller.key->id, a->candidate.model, output_tokens);
    }
}

static int64_t meter_total(const struct attempt *a)
{
    return a->admission.facts.choices * a->admission.facts.output;
}

static void meter_set(struct attempt *a, int64_t output)
{
    a->admission.facts.metered_output = output;
    admission_requote(&a->admission);
}

void attempt_meter_begin(struct attempt *a)
{
    if (a->stream && !a->must_drain && admission_can_meter(&a->admission)) {
        admission_meter(&a->admission, gov_output_usual(a->worker->gov, a->req->caller.key->id,
                                                        a->candidate.model));
    }
}

static uint64_t meter_output_read(const struct attempt *a)
{
    if (attempt_is_passthrough(a)) {
        return a->reservation.assumed_output;
    }
    return a->stream && closing_stops_billing(a) ? chat_answer_output_bytes(a->relay.parser)
                                                 : chat_answer_text_bytes(a->relay.parser);
}

/* Returns a bound on what the provider has generated during the current wait. */
static int64_t meter_output_unread(const struct attempt *a)
{
    const uint64_t until_ms = a->reservation.meter_wait_until_ms;

    if (until_ms == 0) {
        return 0;
    }
    return (int64_t)(loop_now_ms(a->worker->loop) + METER_WAIT_MS - until_ms) *
           HIDDEN_TOKENS_PER_SECOND / 1000;
}

uint64_t attempt_output_seen(const struct attempt *a)
{
    return (uint64_t)(i128_max(meter_output_read(a), a->reservation.meter_generated) +
                      meter_output_unread(a));
}

int64_t attempt_meter_unreserved(const struct attempt *a)
{
    if (a->reservation.meter_wait_until_ms == 0 && a->reservation.meter_generated == 0) {
        return 0;
    }
    return (int64_t)MAX(0, i128_min(attempt_output_seen(a) + CANCEL_MARGIN_TOKENS, meter_total(a)) -
                               a->admission.facts.metered_output);
}

/* A nearly exhausted budget may still have room for a smaller piece. */
static void meter_raise(struct attempt *a, int64_t seen)
{
    int64_t total = meter_total(a), held = a->admission.facts.metered_output;

    for (int64_t ahead = METER_AHEAD; ahead >= METER_LEAST && seen + ahead > held; ahead /= 2) {
        const struct bound was = a->admission.bound;
        meter_set(a, seen + ahead < total ? seen + ahead : total);
        if (gov_raise(a->worker->gov, a->reservation.open, &a->admission.bound)) {
            attempt_record_reserved(a);
            a->reservation.meter_short_ms = 0;
            return;
        }
        a->admission.bound = was;
        a->admission.facts.metered_output = held;
    }
    if (a->reservation.meter_short_ms == 0) {
        a->reservation.meter_short_ms = loop_now_ms(a->worker->loop);
    }
}

/* Whether every budget has plenty left for @seen tokens, although this node's lease has not. */
static bool meter_is_ample(const struct attempt *a, int64_t seen)
{
    const struct quote_prices prices = admission_prices(&a->admission);
    struct quote_facts facts = a->admission.facts;
    struct bound need;

    if (a->req == NULL) {
        return false;
    }
    facts.metered_output = seen;
    need = quote(&facts, &prices, admission_policy(&a->admission, NULL));
    for (size_t i = 0; i < a->req->budgets.n; i++) {
        const struct view_budget *b = a->req->budgets.budgets[i];
        if (b->spec.mode == SPEC_MODE_HARD && b->spec.unit != UNIT_REQUESTS &&
            survey_room(a->worker->gov, b) < SIZING_LARGE * bound_for_budget(&need, &b->spec)) {
            return false;
        }
    }
    return true;
}

/* Returns the HTTP status of the most specific hard budget that sets one, or 0. It is not known
 * which budget ran out. */
static int meter_status(const struct attempt *a)
{
    const struct view_path *path = a->req != NULL ? &a->req->budgets : NULL;

    for (size_t i = path != NULL ? path->n : 0; i > 0; i--) {
        const struct spec_budget *b = &path->budgets[i - 1]->spec;
        if (b->mode == SPEC_MODE_HARD && b->status > 0) {
            return (int)b->status;
        }
    }
    return 0;
}

static const struct response_error *meter_cut(struct attempt *a)
{
    const int status = meter_status(a);
    struct response_error *e = attempt_stop_error(
        a, status > 0 ? status : SPEC_BUDGET_STATUS, "budget_exceeded",
        arena_printf(&a->arena, "The budget is exhausted, so the response was cut off%s.",
                     a->req != NULL ? budget_cure_cut(a->req) : ""));

    metric_inc(METRIC_budget_cut_total);
    e->http_is_set = status > 0;
    return e;
}

/* Whether the budgets can pay for the output that piles up behind @seen tokens. It raises only
 * once, because each raise starts the wait for the disk anew. */
static bool meter_covers_wait(struct attempt *a, int64_t seen)
{
    const int64_t total = meter_total(a);
    const int64_t so_far = MIN(seen + meter_output_unread(a), total);
    const int64_t most = MIN(seen + METER_WAIT_MS * HIDDEN_TOKENS_PER_SECOND / 1000, total);

    if (so_far > a->admission.facts.metered_output && a->reservation.meter_short_ms == 0) {
        meter_raise(a, most);
    }
    return so_far <= a->admission.facts.metered_output || meter_is_ample(a, most);
}

/* The output is ahead of the durable reservation. A steady stream that finds no credit does not
 * wait, because nothing would pay for what is generated meanwhile. */
static const struct response_error *meter_wait(struct attempt *a, int64_t seen)
{
    struct attempt_reservation *r = &a->reservation;
    const uint64_t now_ms = loop_now_ms(a->worker->loop);
    const bool is_held = seen <= a->admission.facts.metered_output;
    const bool is_waiting = r->meter_wait_until_ms != 0;

    if (!is_waiting && a->upstream.fetch == NULL) { /* No other source can be paused. */
        return is_held ? NULL : meter_cut(a);
    }
    if (!is_held && ((!is_waiting && now_ms > r->meter_short_ms + METER_BURST_MS) ||
                     !meter_is_ample(a, seen))) {
        return meter_cut(a);
    }
    if (!is_waiting) {
        r->meter_wait_until_ms = now_ms + METER_WAIT_MS;
    }
    if (now_ms < r->meter_wait_until_ms && (!is_held || meter_covers_wait(a, seen))) {
        return NULL;
    }
    if (!is_held) {
        return meter_cut(a);
    }
    return attempt_stop_error(a, 503, "budget_unavailable",
                              "This node's disk did not record the response's spending in time, "
                              "so the response was cut off. Try again.");
}

static void meter_note_durable(struct attempt *a)
{
    if (gov_is_raised(a->reservation.open)) {
        a->reservation.metered_durable = a->admission.facts.metered_output;
    }
}

const struct response_error *attempt_meter_check(struct attempt *a)
{
    const int64_t total = meter_total(a), held = a->admission.facts.metered_output;
    const int64_t seen = (int64_t)meter_output_read(a) + CANCEL_MARGIN_TOKENS;
    /* Once the whole bound is reserved, the provider enforces the limit itself. */
    const int64_t needed = seen < total ? seen : total;
    /* Refused raises add up to the next lease, so the rest of a burst does not ask again. */
    const bool has_asked = a->reservation.meter_wait_until_ms != 0 &&
                           a->reservation.meter_short_ms == loop_now_ms(a->worker->loop);

    meter_note_durable(a);
    if (held < total && seen + METER_AHEAD / 2 > held && !has_asked) {
        meter_raise(a, seen);
        meter_note_durable(a);
    }
    if (needed > a->reservation.metered_durable) {
        return meter_wait(a, needed);
    }
    if (a->reservation.meter_wait_until_ms != 0) {
        a->reservation.meter_generated = attempt_output_seen(a);
        a->reservation.meter_wait_until_ms = 0;
    }
    return NULL;
}

/* Runs for every output event. */
static const struct response_error *meter_on_event(struct chat_observer *o, struct chat_event *e)
{
    struct attempt *a = CONTAINER_OF(o, struct attempt, reservation.meter);

    (void)e;
    return a->reservation.open != NULL ? attempt_meter_check(a) : NULL;
}

void attempt_meter_observe(struct attempt *a)
{
    a->reservation.metered_durable = a->admission.facts.metered_output;
    if (a->admission.facts.metered) {
        a->reservation.meter =
            (struct chat_observer){.wants = CHAT_OUTPUT, .on_event = meter_on_event};
        chat_answer_observe(a->relay.parser, &a->reservation.meter);
    }
}
