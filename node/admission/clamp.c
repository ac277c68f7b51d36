/* Clamping: turns a request into the amounts that the rule in node/gov/lease/survey/risk.h
 * compares, and its verdict back into an output limit. */
#include "base/check.h"
#include "node/admission/admission.h"
#include "node/pricing/guess.h"

#define CLAMP_TOKENS_MAX (1ll << 40)
#define CLAMP_SHORT_PART 10 /* Some providers stop a little short of the limit. */

/* The bound only grows with the output, so bisection finds the largest that fits. */
static int64_t clamp_bisect(const struct admission *x, const struct spec_budget *b, int64_t prompt,
                            i128 amount, int64_t high)
{
    int64_t low = 0;

    /* An output limit cannot be added to a passthrough request, and does not help where output is
     * free. */
    if (x->in.is_passthrough || x->facts.choices == 0 ||
        admission_need_for(x, b, prompt, low) > amount ||
        admission_need_for(x, b, prompt, high) <= amount) {
        return -1;
    }
    while (high - low > 1) {
        int64_t middle = low + (high - low) / 2;
        *(admission_need_for(x, b, prompt, middle) <= amount ? &low : &high) = middle;
    }
    return low;
}

int64_t clamp_affordable(const struct admission *x, const struct spec_budget *b, int64_t prompt,
                         i128 amount)
{
    return clamp_bisect(x, b, prompt, amount, CLAMP_TOKENS_MAX);
}

int64_t clamp_useful(const struct admission *x)
{
    const int64_t least = MAX(CLAMP_USEFUL_TOKENS, x->least_output);

    return MAX(MIN(x->facts.output, least), x->in.chat->thinking + 1);
}

int64_t clamp_floor(const struct admission *x)
{
    return i128_to_i64_sat(
        i128_max(RISK_FLOOR_TOKENS + i128_max(0, x->in.chat->thinking), x->least_output));
}

bool clamp_is_allowed(const struct admission *x, const struct view_budget *b)
{
    return b->spec.clamp || x->clamps_all;
}

bool clamp_has_cut(const struct admission *x, uint64_t output_tokens)
{
    const uint64_t limit = (uint64_t)x->facts.output;

    return x->lowered_for != NULL && output_tokens >= limit - limit / CLAMP_SHORT_PART;
}

/* The API has no field for a limit, so the model's own is the only one that holds. */
static bool clamp_has_no_field(const struct admission *x)
{
    const struct spec_model *m = x->in.to.price;

    return x->in.limit_is_optional && m != NULL && x->facts.output == m->max_output_tokens;
}

/* A metered stream may need less for its whole limit than another request for a low one. */
static i128 clamp_need_at(const struct admission *x, const struct spec_budget *b, int64_t output)
{
    const i128 wanted = admission_need(x, b);

    return output < x->facts.output
               ? i128_min(wanted, admission_need_for(x, b, x->facts.prompt, output))
               : wanted;
}

static bool clamp_may_lower(const struct admission *x, const struct view_budget *b)
{
    return clamp_is_allowed(x, b) && admission_can_shrink(x, b) && !clamp_has_no_field(x);
}

struct risk_case clamp_case(const struct admission *x, const struct admission_room *room)
{
    const struct spec_budget *b = &room->budget->spec;
    struct risk_case c = room->risk;
    struct risk_call *k = &c.call;

    k->prompt = k->least = k->floor = k->ample = k->wanted = admission_need(x, b);
    if (clamp_may_lower(x, room->budget)) {
        k->prompt = clamp_need_at(x, b, 0);
        k->least = clamp_need_at(x, b, clamp_useful(x));
        k->floor = i128_max(k->least, clamp_need_at(x, b, clamp_floor(x)));
        k->ample = clamp_need_at(x, b, RISK_AMPLE_TOKENS);
    }
    return c;
}

static void clamp_lower(struct admission *x, const struct view_budget *b, int64_t limit)
{
    ASSERT(limit < x->facts.output);
    x->lowered_for = b;
    admission_set_output(x, limit);
}

enum risk_action clamp_apply(struct admission *x, const struct admission_room *room)
{
    const struct view_budget *b = room->budget;
    const struct risk_case c = clamp_case(x, room);
    const struct risk_verdict v = risk_judge(&c);
    int64_t fits;

    if (room->rate_output > 0 && room->rate_output < x->facts.output && clamp_may_lower(x, b) &&
        (v.amount < c.call.wanted || admission_adds_limit(x))) {
        clamp_lower(x, b, room->rate_output);
        return clamp_apply(x, room);
    }
    if (v.amount < c.call.wanted) {
        fits = clamp_bisect(x, &b->spec, x->facts.prompt, v.amount, x->facts.output);
        if (fits >= clamp_useful(x)) { /* Otherwise the ledger refuses it. */
            clamp_lower(x, b, fits);
        }
    }
    return v.action;
}
