/* Metered reservation. If the provider stops billing when the connection closes, a stream need not
 * reserve all of its output at once. It reserves its prompt and a piece of output, raises the
 * reservation from the node's credit as output arrives, and is cut when the credit runs out.
 *
 * The invariant is: seen + margin <= metered_durable <= metered_output. */
#include "base/check.h"
#include "base/metrics.h"
#include "node/pipeline/attempt/added_limit.h"
#include "node/pipeline/attempt/closing.h"
#include "node/pipeline/attempt/output_limit.h"
#include "node/pipeline/request/budget_cure.h"

#define METER_LEAST 128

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

uint64_t attempt_output_seen(const struct attempt *a)
{
    if (attempt_is_passthrough(a)) {
        return a->reservation.assumed_output;
    }
    return a->stream && closing_stops_billing(a) ? chat_answer_output_bytes(a->relay.parser)
                                                 : chat_answer_text_bytes(a->relay.parser);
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
            return;
        }
        a->admission.bound = was;
        a->admission.facts.metered_output = held;
    }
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
        arena_printf(&a->arena, "The budget is exhausted, so the response was cut off.%s",
                     a->req != NULL ? budget_cure_cut(a->req) : ""));

    e->http_is_set = status > 0;
    return e;
}

/* Runs for every output event. */
static const struct response_error *meter_on_event(struct chat_observer *o, struct chat_event *e)
{
    struct attempt *a = CONTAINER_OF(o, struct attempt, reservation.meter);
    int64_t seen, total = meter_total(a), held = a->admission.facts.metered_output;

    (void)e;
    if (a->reservation.open == NULL) {
        return NULL;
    }
    seen = (int64_t)attempt_output_seen(a) + CANCEL_MARGIN_TOKENS;
    if (held < total && seen + METER_AHEAD / 2 > held) {
        meter_raise(a, seen);
    }
    if (gov_is_raised(a->reservation.open)) {
        a->reservation.metered_durable = a->admission.facts.metered_output;
    }
    /* Once the whole bound is reserved, the provider enforces the limit itself. */
    if (seen <= a->reservation.metered_durable || a->reservation.metered_durable >= total) {
        return NULL;
    }
    metric_inc(METRIC_budget_cut_total);
    return meter_cut(a);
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
