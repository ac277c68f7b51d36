/* Metered reservation (LEDGER.md 4.6): where the provider stops billing when the connection closes,
 * a stream holds its prompt and a part of the output ahead of what was seen, takes more from the
 * credit here as it comes, and is cut when there is none.
 *
 *   seen + margin <= durable part <= metered_output        METER_AHEAD more when half of it is gone
 *
 * How long the answers of a key and model usually are decides how large the first part is: for
 * sizing only, nothing rests on it. */
#include "base/check.h"
#include "base/metrics.h"
#include "node/pipeline/request/attempt.h"

#define METER_AHEAD     1024 /* Bytes of output, each counted as a token: about 256 tokens. */
#define METER_AHEAD_MAX 16384
#define METER_LEAST     128

void attempt_meter_learn(struct attempt *a, uint64_t output_tokens)
{
    if (a->req != NULL) {
        gov_output_was(a->worker->gov, a->req->key->id, a->candidate.model, output_tokens);
    }
}

static int64_t meter_total(const struct attempt *a)
{
    return a->outputs * a->output_bound;
}

/* Four bytes a token are usual; what is usual is held from the beginning. */
static int64_t meter_first(const struct attempt *a)
{
    int64_t usual =
        4 * (int64_t)gov_output_usual(a->worker->gov, a->req->key->id, a->candidate.model);

    usual = usual < METER_AHEAD ? METER_AHEAD : usual;
    return usual < METER_AHEAD_MAX ? usual : METER_AHEAD_MAX;
}

static void meter_set(struct attempt *a, int64_t output)
{
    a->metered_output = output;
    attempt_bound_of(a, output);
}

void attempt_meter_begin(struct attempt *a)
{
    int64_t first;

    a->metered = a->hard_bounds && attempt_counts(a) && (a->job == NULL || !attempt_job_lasts(a));
    if (!a->metered) {
        return;
    }
    first = meter_first(a) + CANCEL_MARGIN_TOKENS;
    a->metered = first < meter_total(a); /* Else all of it is held at once. */
    meter_set(a, a->metered ? first : meter_total(a));
}

bool attempt_counts(const struct attempt *a)
{
    return a->stream && a->candidate.provider->spec.cancel != SPEC_CANCEL_NONE;
}

uint64_t attempt_seen(const struct attempt *a)
{
    if (a->passes) {
        return a->pass_output;
    }
    return attempt_counts(a) ? chat_answer_output_bytes(a->answer)
                             : chat_answer_text_bytes(a->answer);
}

/* Near the end of a budget a smaller part may be there when the usual one is not. */
static void meter_raise(struct attempt *a, int64_t seen)
{
    int64_t total = meter_total(a), held = a->metered_output;

    for (int64_t ahead = METER_AHEAD; ahead >= METER_LEAST && seen + ahead > held; ahead /= 2) {
        const struct bound was = a->bound;
        meter_set(a, seen + ahead < total ? seen + ahead : total);
        if (gov_raise(a->worker->gov, a->reservation, &a->bound)) {
            return;
        }
        a->bound = was;
        a->metered_output = held;
    }
}

/* Of the tightest hard budget that says one: which of them ended it is not told. */
static int meter_status(const struct attempt *a)
{
    const struct view_path *path = a->req != NULL ? &a->req->path : NULL;

    for (size_t i = path != NULL ? path->n : 0; i > 0; i--) {
        const struct spec_budget *b = &path->budgets[i - 1]->spec;
        if (b->mode == SPEC_MODE_HARD && b->status > 0) {
            return (int)b->status;
        }
    }
    return SPEC_BUDGET_STATUS;
}

/* A chat_observer of output. */
static int meter_on_event(struct chat_observer *o, struct chat_event *e)
{
    struct attempt *a = CONTAINER_OF(o, struct attempt, meter);
    int64_t seen, total = meter_total(a), held = a->metered_output;

    (void)e;
    if (a->reservation == NULL) {
        return 0;
    }
    seen = (int64_t)attempt_seen(a) + CANCEL_MARGIN_TOKENS;
    if (held < total && seen + METER_AHEAD / 2 > held) {
        meter_raise(a, seen);
    }
    if (gov_is_raised(a->reservation)) {
        a->metered_durable = a->metered_output;
    }
    /* At the whole bound the provider itself ends the answer: bytes beyond it are no tokens. */
    if (seen <= a->metered_durable || a->metered_durable == total) {
        return 0;
    }
    metric_inc(METRIC_budget_cut_total);
    return attempt_end_answer(a, meter_status(a), "budget_exceeded",
                              "The budget is used up: the answer ends here.");
}

void attempt_meter(struct attempt *a)
{
    a->metered_durable = a->metered_output;
    if (a->metered) {
        a->meter = (struct chat_observer){.wants = CHAT_OUTPUT, .on_event = meter_on_event};
        chat_answer_observe(a->answer, &a->meter);
    }
}
