/* A quote is built up in the order: list prices, held prices, the tariff, the allowance and the
 * margin. Every step rounds up.
 *
 * The list price covers the prompt, the most output, and the request's fees. Each run that a hosted
 * tool may cause adds a whole context and that output again, unless an allowance replaces the runs.
 * At 1 USD per million tokens, a prompt of 10,000 and an output of 2,000 are 0.012 USD. Five runs
 * with a context of 198,000 add 1 USD, while an allowance of 0.10 USD adds only that. */
#include "node/pricing/quote.h"

#include "base/check.h"

/* A listed router has the prices of its dearest model, at which an agent's prompt would need tens
 * of dollars. Beside an allowance, each token of the prompt's bound counts at most this much. That
 * bound has a token for each byte, so it pays for 40 USD per million tokens of usual text. */
#define ROUTER_TOKEN_PUSD_MAX 10000000

void quote_set(struct bound *b, i128 usd, int64_t input, int64_t output)
{
    b->amount[UNIT_USD] = usd;
    b->amount[UNIT_INPUT_TOKENS] = input;
    b->amount[UNIT_OUTPUT_TOKENS] = output;
    b->amount[UNIT_TOKENS] = (i128)input + output;
    b->amount[UNIT_REQUESTS] = 1;
    b->to_cost = b->to_charged = 0;
}

void quote_add(struct bound *to, const struct bound *more, int64_t times)
{
    for (int u = 0; u < UNIT_N_; u++) {
        to->amount[u] += u == UNIT_REQUESTS ? 0 : times * more->amount[u];
    }
}

struct bound quote_excess(const struct bound *b, const struct bound *less)
{
    const i128 cost = bound_counted(b, COUNTED_COST) - bound_counted(less, COUNTED_COST);
    const i128 charged = bound_counted(b, COUNTED_CHARGED) - bound_counted(less, COUNTED_CHARGED);
    struct bound excess;

    for (int u = 0; u < UNIT_N_; u++) {
        excess.amount[u] = i128_max(0, b->amount[u] - less->amount[u]);
    }
    excess.to_cost = i128_max(0, cost) - excess.amount[UNIT_USD];
    excess.to_charged = i128_max(0, charged) - excess.amount[UNIT_USD];
    return excess;
}

struct quote_facts quote_plain_facts(const struct spec_model *m, enum usage_tier tier,
                                     int64_t prompt, int64_t output)
{
    struct quote_facts f = {prompt, output, .choices = 1, .terms = {SPEC_TIMES_ONE, .brief = true}};

    if (m != NULL) {
        f.terms.times = price_times_most(m, tier, false);
        f.fees = m->request_pusd;
    }
    return f;
}

struct bound quote_run(const struct spec_model *m, const struct price_terms *t, int64_t input,
                       int64_t output)
{
    struct bound run;

    quote_set(&run, price_max(m, t, input, output) + m->request_pusd, input, output);
    return run;
}

bool quote_is_free(const struct quote_facts *f, const struct quote_prices *p, enum unit unit)
{
    const struct spec_model *all[] = {p->listed, p->held,
                                      p->tariff != NULL ? p->tariff->own : NULL};
    const int64_t input = unit == UNIT_INPUT_TOKENS ? INT32_MAX : 0;
    bool is_free = p->listed != NULL && !p->listed->routes && !f->other_models &&
                   (p->margin == NULL || p->margin->amount[UNIT_USD] == 0);

    for (size_t i = 0; i < ARRAY_LEN(all) && is_free; i++) {
        is_free = all[i] == NULL ||
                  price_max_many(all[i], &f->terms, INT32_MAX, input, INT32_MAX - input) == 0;
    }
    return is_free;
}

static int64_t quote_tokens(const struct bound *b, enum unit unit)
{
    return i128_to_i64_sat(b->amount[unit]);
}

/* --- held prices --- */

/* The terms keep only their multiplier, so every tier that has it may be the request's. */
static struct price_terms quote_held_terms(const struct quote_facts *f,
                                           const struct quote_prices *p)
{
    struct price_terms terms = f->terms;

    terms.times = 0;
    for (int tier = USAGE_TIER_STANDARD; tier <= USAGE_TIER_BALANCED; tier++) {
        for (int in_us = 0; in_us < 2; in_us++) {
            if (price_times_most(p->listed, (enum usage_tier)tier, in_us) == f->terms.times) {
                terms.times =
                    MAX(terms.times, price_times_most(p->held, (enum usage_tier)tier, in_us));
            }
        }
    }
    return terms.times > 0 ? terms : f->terms;
}

/* The fees of tools grow at most as the price that rises most. */
static i128 quote_held_fees(const struct quote_prices *p, i128 fees)
{
    const int64_t pairs[][2] = {{p->listed->search_pusd, p->held->search_pusd},
                                {p->listed->file_search_pusd, p->held->file_search_pusd}};
    i128 most = 0;

    for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
        const int64_t old = pairs[i][0], rise = pairs[i][1] - old;
        if (old > 0 && rise > 0) {
            most = i128_max(most, ((i128)i128_to_i64_sat(fees) * rise + old - 1) / old);
        }
    }
    return i128_to_i64_sat(most);
}

/* Returns what one run costs more at the held price. Each run has its own context-length tier. */
static i128 quote_held_run(const struct quote_facts *f, const struct quote_prices *p,
                           const struct price_terms *held, int64_t input, int64_t output)
{
    return price_max(p->held, held, input, output) - price_max(p->listed, &f->terms, input, output);
}

/* Returns what the request's own model costs more at the held price. */
static i128 quote_held(const struct quote_facts *f, const struct quote_prices *p, int64_t output,
                       int64_t tool_runs, i128 fees)
{
    const struct bound *further = &f->further;
    const struct price_terms held = quote_held_terms(f, p);
    const i128 first = quote_held_run(f, p, &held, f->prompt, output) + p->held->request_pusd -
                       p->listed->request_pusd;

    return i128_max(0, first) + quote_held_fees(p, fees - p->listed->request_pusd) +
           tool_runs *
               i128_max(0, quote_held_run(f, p, &held, p->listed->max_input_tokens, output)) +
           i128_max(0, quote_held_run(f, p, &held, quote_tokens(further, UNIT_INPUT_TOKENS),
                                      quote_tokens(further, UNIT_OUTPUT_TOKENS)));
}

/* --- tariffs --- */

static struct price_terms quote_own_terms(const struct quote_facts *f, const struct quote_prices *p)
{
    const int64_t region = p->listed != NULL ? p->listed->region_times : 0;
    struct price_terms terms = f->terms;

    if (region > 0 && region < SPEC_TIMES_ONE) { /* Own prices do not have this reduction. */
        terms.times = (int64_t)((i128)terms.times * SPEC_TIMES_ONE / region + 1);
    }
    return terms;
}

/* Own prices are not for other models that the request allows, so all of it may have the markup. */
void quote_rate(const struct quote_facts *f, const struct quote_prices *p, i128 fees,
                struct bound *b)
{
    const i128 list = b->amount[UNIT_USD];
    const struct tariff_work work = {.terms = quote_own_terms(f, p),
                                     .longest = quote_tokens(b, UNIT_INPUT_TOKENS),
                                     .requests = 1,
                                     .fees = f->other_models ? list : i128_min(fees, list)};

    tariff_bound(p->tariff, &work, b);
}

/* --- margins --- */

static i128 quote_grow(i128 amount, i128 ppm)
{
    return amount + (amount * ppm + SPEC_PPM - 1) / SPEC_PPM;
}

static void quote_add_margin(const struct quote_facts *f, const struct quote_prices *p,
                             struct bound *b)
{
    const struct bound plain = *b;
    const i128 list = plain.amount[UNIT_USD];

    for (size_t u = 0; u < UNIT_N_; u++) {
        b->amount[u] += i128_min(p->margin->amount[u], (MARGIN_TIMES_MAX - 1) * b->amount[u]);
    }
    /* It is learned at list prices, and the other amounts grow in proportion. */
    if (b->amount[UNIT_USD] > list && (b->to_cost != 0 || b->to_charged != 0)) {
        const i128 ppm = ((b->amount[UNIT_USD] - list) * SPEC_PPM + list - 1) / list;
        b->to_cost = i128_min(0, quote_grow(list + b->to_cost, ppm) - b->amount[UNIT_USD]);
        b->to_charged = plain.to_charged == plain.to_cost
                            ? b->to_cost
                            : quote_grow(list + b->to_charged, ppm) - b->amount[UNIT_USD];
    }
    /* Where the list price is low, or there is none, only its tokens show in own prices. */
    if (p->tariff != NULL && p->tariff->own != NULL) {
        const struct price_terms terms = quote_own_terms(f, p);
        const struct bound more = quote_excess(b, &plain);
        const i128 charged =
            bound_counted(&plain, COUNTED_CHARGED) +
            price_max_many(p->tariff->own, &terms, quote_tokens(b, UNIT_INPUT_TOKENS),
                           quote_tokens(&more, UNIT_INPUT_TOKENS),
                           quote_tokens(&more, UNIT_OUTPUT_TOKENS));
        b->to_charged = i128_max(b->to_charged, charged - b->amount[UNIT_USD]);
    }
}

/* --- allowances --- */

i128 quote_router_prompt(const struct spec_model *m, const struct price_terms *t, int64_t prompt)
{
    const i128 most = price_max(m, t, prompt, 0);

    ASSERT(m->routes);
    return m->source.n > 0 ? i128_min(most, (i128)prompt * ROUTER_TOKEN_PUSD_MAX) : most;
}

/* Tokens that were quoted and not used cover nothing, because the next request may be clamped. */
struct bound quote_allowance_used(const struct quote_facts *f, const struct quote_prices *p,
                                  enum allowance allows, const struct bound *cost)
{
    static const i128 nothing[UNIT_N_];
    const struct quote_prices approved = {p->listed, .tariff = p->tariff};
    struct quote_facts used = *f;
    struct bound covered;

    ASSERT(allows != ALLOWANCE_NONE);
    used.prompt = (int64_t)MIN(f->prompt, cost->amount[UNIT_INPUT_TOKENS]);
    used.metered = true;
    used.metered_output =
        (int64_t)MIN((i128)f->choices * f->output, cost->amount[UNIT_OUTPUT_TOKENS]);
    covered = quote(&used, &approved, (struct quote_policy){allows, nothing});
    return quote_excess(cost, &covered);
}

/* --- the quote --- */

struct bound quote(const struct quote_facts *f, const struct quote_prices *p,
                   struct quote_policy policy)
{
    const bool allows_all = policy.allows == ALLOWANCE_ALL;
    /* A router's prices are the highest that it can choose, so they are no tight bound. */
    const bool has_price = p->listed != NULL && !(allows_all && p->listed->routes);
    const struct bound *further =
        allows_all && f->further_tight != NULL ? f->further_tight : &f->further;
    const int64_t output = (f->metered ? f->metered_output : f->choices * f->output) +
                           (allows_all ? 0 : f->choices * f->reasoning);
    const int64_t tool_runs = policy.allows == ALLOWANCE_NONE ? f->tool_runs : 0;
    i128 fees = f->fees;
    struct bound b, run;

    ASSERT(f->prompt >= 0 && output >= 0 && f->reasoning >= 0);
    quote_set(&b, has_price ? price_max(p->listed, &f->terms, f->prompt, output) : 0, f->prompt,
              output);
    quote_add(&b, further, 1);
    if (policy.allows != ALLOWANCE_NONE) {
        ASSERT(policy.allowance[UNIT_USD] >= 0);
        if (p->listed != NULL && !has_price) {
            b.amount[UNIT_USD] += quote_router_prompt(p->listed, &f->terms, f->prompt);
        }
        /* An allowance never replaces the prompt. */
        ASSERT(b.amount[UNIT_USD] > 0 || p->listed == NULL ||
               price_max(p->listed, &f->terms, f->prompt, 0) == 0);
        for (int u = 0; u < UNIT_N_; u++) {
            b.amount[u] += u != UNIT_USD ? policy.allowance[u] : 0;
        }
    } else if (tool_runs > 0) {
        const int64_t context = p->listed->max_input_tokens;
        ASSERT(context > 0);
        quote_set(&run, price_max(p->listed, &f->terms, context, output), context, output);
        quote_add(&b, &run, tool_runs);
        fees += f->tool_fees;
    }
    b.amount[UNIT_USD] += fees;
    if (p->held != NULL) {
        b.amount[UNIT_USD] +=
            (has_price ? quote_held(f, p, output, tool_runs, fees) : 0) + f->further_held;
    }
    if (p->tariff != NULL) {
        quote_rate(f, p, fees + further->amount[UNIT_USD], &b);
        if (p->tariff->own != NULL && b.amount[UNIT_INPUT_TOKENS] > f->prompt) {
            b.to_charged += USAGE_PARTS_MAX; /* The charge for each run is rounded up on its own. */
        }
    }
    /* The allowance is in each budget's dollars, so it has no tariff. */
    if (policy.allows != ALLOWANCE_NONE) {
        b.amount[UNIT_USD] += policy.allowance[UNIT_USD];
    }
    if (p->margin != NULL) {
        quote_add_margin(f, p, &b);
    }
    ASSERT(b.amount[UNIT_USD] + i128_min(0, i128_min(b.to_cost, b.to_charged)) >= 0);
    return b;
}

static bool quote_has_further(const struct quote_facts *f)
{
    bool has = f->further_tight != NULL || f->further_held != 0 || f->further.to_cost != 0 ||
               f->further.to_charged != 0;

    for (int u = 0; u < UNIT_N_; u++) {
        has = has || f->further.amount[u] != 0;
    }
    return has;
}

/* A part is what the quote loses without it, once the parts after it are gone. */
void quote_parts(const struct quote_facts *f, const struct quote_prices *p,
                 struct quote_policy policy, enum counted what, i128 ret[QUOTE_PARTS])
{
    static const i128 nothing[UNIT_N_];
    struct quote_facts facts = *f;
    struct quote_prices prices = *p;
    bool has_changed = true; /* Most parts are absent, and need no quote of their own. */
    i128 rest = 0;

    for (int part = QUOTE_PARTS - 1; part >= 0; part--) {
        if (has_changed) {
            const struct bound with = quote(&facts, &prices, policy);
            rest = bound_counted(&with, what);
        }
        ret[part] = rest;
        switch ((enum quote_part)part) {
        case QUOTE_MARGIN:
            has_changed = prices.margin != NULL;
            prices.margin = NULL;
            break;
        case QUOTE_ALLOWANCE:
            has_changed = policy.allows != ALLOWANCE_NONE;
            policy.allowance = nothing;
            break;
        case QUOTE_FURTHER:
            has_changed = quote_has_further(&facts);
            facts.further = (struct bound){.to_cost = 0};
            facts.further_held = 0;
            facts.further_tight = NULL;
            break;
        case QUOTE_TOOLS:
            has_changed = facts.tool_runs != 0;
            facts.tool_runs = 0;
            break;
        case QUOTE_REASONING:
            has_changed = facts.reasoning != 0;
            facts.reasoning = 0;
            break;
        case QUOTE_OUTPUT:
            has_changed = true;
            facts.output = facts.metered_output = 0;
            break;
        case QUOTE_PROMPT:
        case QUOTE_PARTS:
            break;
        }
    }
    for (int part = QUOTE_PARTS - 1; part > 0; part--) {
        ret[part] -= ret[part - 1];
    }
}
