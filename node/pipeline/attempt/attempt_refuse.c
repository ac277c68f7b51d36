/* What governance says no to, in the words of CONTRACT.md; and clamping: where a budget allows it,
 * a request that does not fit goes on with fewer output tokens, if they are still of use. */
#include <stdio.h>

#include "base/clock.h"
#include "base/json.h"
#include "node/pipeline/request/attempt.h"

#define CLAMP_USEFUL_TOKENS  256 /* Fewer help nobody, unless the request wanted no more. */
#define CLAMPS_MAX           4
#define RESERVED_RETRY_S_MAX 5 /* More is longer than requests usually hold what they do not use. */

static const char *attempt_window_name(const struct gov_refusal *why, char *text)
{
    return window_text(why->every, why->rolling_ms, text);
}

/* Output tokens of each choice that what is left would still pay for; -1: not even the prompt. */
static int64_t attempt_affordable(const struct attempt *a, const struct gov_refusal *why)
{
    int64_t output = -1;
    i128 left = why->left;

    if (a->passes) { /* No limit of output could be sent with it. */
        return -1;
    }
    switch (why->unit) {
    case UNIT_USD:
        output = attempt_bound_affordable(a, left);
        break;
    case UNIT_TOKENS:
        output = i128_to_i64_sat(left - a->prompt_bound - a->beside.amount[UNIT_TOKENS]);
        break;
    case UNIT_OUTPUT_TOKENS:
        output = i128_to_i64_sat(left - a->beside.amount[UNIT_OUTPUT_TOKENS]);
        break;
    case UNIT_INPUT_TOKENS:
    case UNIT_REQUESTS:
    case UNIT_N_:
        break;
    }
    return output < 0 ? -1 : output / a->outputs;
}

/* What is left may be held by others: then half of it is tried, and half of that. */
static bool attempt_clamp(struct attempt *a, const struct gov_refusal *why)
{
    int64_t useful = a->output_bound < CLAMP_USEFUL_TOKENS ? a->output_bound : CLAMP_USEFUL_TOKENS;
    int64_t thinking = a->facts->thinking;
    int64_t output = attempt_affordable(a, why);

    if (why->code == GOV_RESERVED && output > a->output_bound / 2) {
        output = a->output_bound / 2;
    }
    useful = useful > thinking ? useful : thinking + 1; /* The answer comes after it. */
    if (!why->clamp || why->code == GOV_UNAVAILABLE || a->clamps == CLAMPS_MAX || output < useful ||
        output >= a->output_bound) {
        return false;
    }
    a->clamps++;
    a->output_bound = output;
    attempt_bound_of(a, a->outputs * output);
    record_why(a->req->record, "The output bound was lowered to %lld tokens: the budget %s.",
               (long long)output, why->budget);
    return true;
}

static void attempt_extra(struct attempt *a, const struct gov_refusal *why)
{
    char text[CIVIL_TEXT_BYTES], amount[AMOUNT_TEXT_BYTES], window[WINDOW_TEXT_BYTES];
    struct req *r = a->req;
    struct jsonw w;
    struct buf b;

    buf_init(&b, 2048);
    jsonw_init(&w, &b);
    jsonw_obj(&w);
    jsonw_kstr(&w, "name", why->budget);
    jsonw_kstr(&w, "scope", why->scope);
    jsonw_kstr(&w, "window", attempt_window_name(why, window));
    if (why->resets_at_ms > 0) {
        civil_text(why->resets_at_ms, text);
        jsonw_kstr(&w, "resets_at", text);
    }
    if (r->key->spec.see_amounts) {
        int decimals = unit_decimals(why->unit);
        jsonw_kstr(&w, "limit", amount_text(why->limit, decimals, amount));
        jsonw_kstr(&w, "left", amount_text(why->left, decimals, amount));
    }
    if (why->code == GOV_EXCEEDED && attempt_affordable(a, why) > 0) {
        jsonw_ki64(&w, "affordable_output_tokens", attempt_affordable(a, why));
    }
    jsonw_obj_end(&w);
    r->last.extra = arena_strdup(r->arena, slice_of(b.p + 1, b.n - 2)); /* Without the braces. */
    buf_deinit(&b);
}

/* When what is held may be back: as fast as settlements have been giving back on this node, spread
 * over one second more so that not all who were refused come at the same time. */
static int64_t attempt_reserved_s(struct attempt *a, const struct gov_refusal *why)
{
    int64_t s = why->back_s > 0 ? why->back_s : RESERVED_RETRY_S_MAX;

    s += (int64_t)rng_below(&a->worker->rng, 2);
    return s < RESERVED_RETRY_S_MAX ? s : RESERVED_RETRY_S_MAX;
}

bool attempt_refused(struct attempt *a, const struct gov_refusal *why)
{
    int64_t now_ms = loop_wall_ms(a->worker->loop);
    char window[WINDOW_TEXT_BYTES];
    struct req *r = a->req;
    int64_t affordable = attempt_affordable(a, why);
    const char *would;

    if (attempt_clamp(a, why)) {
        return true;
    }
    switch (why->code) {
    case GOV_EXCEEDED:
        would = affordable <= 0
                    ? ""
                    : arena_printf(r->arena, "; it would pay for max_tokens %lld%s",
                                   (long long)affordable,
                                   affordable <= a->facts->thinking
                                       ? ", and thinking alone may take more (budget_tokens)"
                                       : "");
        if (why->too_large) {
            attempt_error(a, why->status, "budget_exceeded",
                          "This request may cost more than the budget %s (%s) lets one request "
                          "hold (max_request_share)%s.",
                          why->budget, why->scope, would);
        } else {
            attempt_error(
                a, why->status, "budget_exceeded",
                "The budget %s (%s) has too little left for this request in this window (%s)%s.",
                why->budget, why->scope, attempt_window_name(why, window), would);
        }
        r->last.should_retry = 0;
        if (!why->too_large && why->resets_at_ms > now_ms &&
            why->resets_at_ms - now_ms <= RETRY_AFTER_S_MAX * 1000) {
            r->last.retry_after_s = (why->resets_at_ms - now_ms + 999) / 1000;
        }
        break;
    case GOV_RESERVED:
        attempt_error(a, 429, "budget_reserved",
                      "What is left of the budget %s (%s) is held by requests in flight; retry.",
                      why->budget, why->scope);
        r->last.should_retry = 1;
        r->last.retry_after_s = attempt_reserved_s(a, why);
        break;
    case GOV_UNAVAILABLE:
        attempt_error(
            a, 503, "budget_unavailable",
            "The budget %s (%s) cannot be checked: this node has no contact with a quorum.",
            why->budget, why->scope);
        r->last.should_retry = 1;
        r->last.retry_after_s = 1;
        break;
    }
    attempt_extra(a, why);
    return false;
}
