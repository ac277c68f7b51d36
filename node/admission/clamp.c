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
    return MAX(MIN(x->facts.output, CLAMP_USEFUL_TOKENS), x->in.chat->thinking + 1);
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

struct risk_case clamp_case(const struct admission *x, const struct admission_room *room)
{
    const struct spec_budget *b = &room->budget->spec;
    struct risk_case c = room->risk;
    struct risk_call *k = &c.call;

    k->prompt = k->least = k->floor = k->ample = k->wanted = admission_need(x, b);
    if (clamp_is_allowed(x, room->budget) && admission_can_shrink(x, room->budget) &&
        !clamp_has_no_field(x)) {
        k->prompt = clamp_need_at(x, b, 0);
        k->least = clamp_need_at(x, b, clamp_useful(x));
        k->floor = i128_max(k->least, clamp_need_at(x, b, room->floor));
        k->ample = clamp_need_at(x, b, RISK_AMPLE_TOKENS);
        k->takes_rest =
            room->waited_for > 0 &&
            admission_need_for(x, b, x->facts.prompt, MIN(room->waited_for, room->floor)) >
                c.budget.left - c.budget.held;
    }
    return c;
}

int64_t clamp_limit(const struct admission *x, const struct admission_room *room)
{
    const struct risk_case c = clamp_case(x, room);
    const i128 amount = risk_judge(&c).amount;
    int64_t limit = x->facts.output;

    if (clamp_has_no_field(x)) {
        return limit;
    }
    if (amount < c.call.wanted) {
        const int64_t fits = clamp_bisect(x, &room->budget->spec, x->facts.prompt, amount, limit);

        limit = fits >= clamp_useful(x) ? fits : limit; /* Otherwise the ledger refuses it. */
    }
    if (room->spares_rate && !c.call.takes_all &&
        (limit < x->facts.output || admission_adds_limit(x))) {
        limit = MIN(limit, room->floor);
    }
    return limit;
}
