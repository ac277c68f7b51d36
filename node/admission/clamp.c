/* Clamping: lowers a request's output limit to what a budget can pay for. The rule is in
 * docs/explanations/reservations.md#clamping.
 *
 * A request's share is what the budget has left, divided among the requests that want it at the
 * same time. Its stake is the part of that share which it may put at risk: its prompt, and a third
 * of what the budget has beyond that. The limit is the most output that the stake pays for. Two
 * floors keep it useful: CLAMP_FLOOR_TOKENS if the request could have them when alone, and
 * CLAMP_AMPLE_TOKENS if they fit at all. After a response that such a limit has cut off before its
 * text, the next request stakes all that no other holds.
 *
 * With 10 USD left, a prompt of 1 USD and output at 100 USD per million tokens, a lone request
 * stakes 1 + 9 / 3 = 4 USD, and gets 30,000 tokens. As one of five, its share of 2 USD pays for
 * 10,000, which the first floor raises to 16,384. */
#include "base/check.h"
#include "node/admission/admission.h"
#include "node/pricing/guess.h"

#define CLAMP_AMPLE_TOKENS 4096  /* It may have these even if they take all that is left. */
#define CLAMP_FLOOR_TOKENS 16384 /* Other requests never push a limit below this. */
/* A response that breaks off may leave its whole reservation in doubt. So that the caller can go
 * on, the output takes only this part of what the prompt leaves. */
#define CLAMP_OUTPUT_PART 3
#define CLAMP_WAYS_MAX    16
#define CLAMP_TOKENS_MAX  (1ll << 40)

static int64_t clamp_min(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t clamp_max(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* The bound only grows with the output, so bisection finds the largest that fits. */
int64_t clamp_affordable(const struct admission *x, const struct spec_budget *b, int64_t prompt,
                         i128 amount)
{
    int64_t low = 0, high = CLAMP_TOKENS_MAX;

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

int64_t clamp_useful(const struct admission *x)
{
    return clamp_max(clamp_min(x->facts.output, CLAMP_USEFUL_TOKENS), x->in.chat->thinking + 1);
}

bool clamp_is_allowed(const struct admission *x, const struct view_budget *b)
{
    return b->spec.clamp || x->clamps_all;
}

/* A client's own limit stays if it fits, except in a run, which has no next window. */
bool clamp_chooses(const struct admission *x, const struct view_budget *b)
{
    return clamp_is_allowed(x, b) && (x->in.chat->max_output < 0 || x->in.key->child != NULL);
}

/* Returns the part of @share that the request may put at risk when its budget has @unspent. */
static i128 clamp_stake(const struct admission *x, const struct view_budget *b, i128 unspent,
                        i128 share)
{
    const i128 prompt = admission_need_for(x, &b->spec, x->facts.prompt, 0);

    if (!clamp_is_allowed(x, b) || (!clamp_chooses(x, b) && admission_need(x, &b->spec) <= share) ||
        unspent <= prompt || x->takes_all) {
        return share;
    }
    return i128_min(share, prompt + (unspent - prompt) / CLAMP_OUTPUT_PART);
}

/* An agent's subagents come back turn after turn, so room is left for as many as there were
 * recently. While their number is growing, it is left for one more. */
i128 clamp_share(const struct admission *x, const struct view_budget *b,
                 const struct survey_result *demand, i128 left)
{
    const int64_t present = demand->holders + clamp_max(demand->seekers, 1);
    const int64_t ways = present > demand->peak ? present + (demand->holders > 0) : demand->peak;
    const i128 unused = demand->left - demand->busy;
    const i128 share = i128_min(demand->left / clamp_min(ways, CLAMP_WAYS_MAX),
                                unused / clamp_min(ways - demand->holders, CLAMP_WAYS_MAX));

    return clamp_stake(x, b, demand->left, i128_min(left, x->takes_all ? unused : share));
}

int64_t clamp_limit(const struct admission *x, const struct view_budget *b, i128 unspent, i128 left,
                    i128 share)
{
    const struct quote_facts *f = &x->facts;
    const int64_t thinking = x->in.chat->thinking;
    const int64_t most = clamp_affordable(x, &b->spec, f->prompt, left);
    const int64_t alone =
        clamp_max(clamp_affordable(x, &b->spec, f->prompt, clamp_stake(x, b, unspent, left)),
                  clamp_min(most, CLAMP_AMPLE_TOKENS + thinking));
    const int64_t limit = clamp_max(clamp_affordable(x, &b->spec, f->prompt, share),
                                    clamp_min(alone, CLAMP_FLOOR_TOKENS + thinking));

    ASSERT(share <= left);
    /* If too little fits, the refusal is the ledger's to give. */
    return limit >= clamp_useful(x) ? clamp_min(limit, f->output) : f->output;
}
