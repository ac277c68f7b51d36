#include "tests/unit/node_pipeline/quote_kit.h"

#include "base/check.h"
#include "node/pricing/likely.h"
#include "node/pricing/quote_job.h"

#define KIT_PRICE_MAX 90000000
#define KIT_RUNS_MAX  4

struct kit {
    struct slice bytes;
    struct spec_model listed, longer, held, chosen, other, own;
    struct tariff tariff;
    struct bound margin;
    struct quote_prices prices;
    struct quote_facts facts;
    enum usage_tier tier;
    bool may_be_us;
    int64_t searches, other_output;
    struct chat_usage reported;
    struct quote_usage usage;
};

/* Returns a number from 0 to @most, and often one of those two. */
static int64_t kit_upto(struct kit *k, int64_t most)
{
    uint64_t v = 0;

    for (int i = 0; i < 5 && k->bytes.n > 0; i++) {
        v = v << 8 | (uint8_t)k->bytes.p[0];
        k->bytes = slice_of(k->bytes.p + 1, k->bytes.n - 1);
    }
    if (v % 4 < 2) {
        return v % 4 == 0 ? 0 : most;
    }
    return (int64_t)(v / 4 % (uint64_t)(most + 1));
}

static bool kit_flip(struct kit *k)
{
    return kit_upto(k, 1) == 1;
}

static int64_t kit_maybe(struct kit *k, int64_t least, int64_t most)
{
    return kit_flip(k) ? least + kit_upto(k, most - least) : 0;
}

/* --- prices --- */

static void kit_price(struct kit *k, struct spec_price *p)
{
    int64_t *const all[] = {&p->input_pusd,
                            &p->output_pusd,
                            &p->cache_read_pusd,
                            &p->cache_write_pusd,
                            &p->cache_write_long_pusd,
                            &p->input_audio_pusd,
                            &p->input_image_pusd,
                            &p->input_video_pusd,
                            &p->reasoning_pusd,
                            &p->output_audio_pusd,
                            &p->output_image_pusd,
                            &p->output_video_pusd,
                            &p->cache_read_audio_pusd,
                            &p->cache_read_image_pusd,
                            &p->cache_read_explicit_pusd};

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        *all[i] = kit_upto(k, KIT_PRICE_MAX);
    }
    p->cache_read_pusd--;
    p->cache_write_pusd--;
}

static void kit_tokens(struct kit *k, struct spec_model *m)
{
    kit_price(k, &m->price);
    m->long_above = kit_maybe(k, 1, 300000);
    kit_price(k, &m->long_price);
    m->request_pusd = kit_upto(k, PUSD_PER_USD / 100);
}

static void kit_model(struct kit *k, struct spec_model *m)
{
    kit_tokens(k, m);
    m->source = kit_flip(k) ? SLICE("list") : SLICE("");
    m->search_pusd = 1 + kit_upto(k, PUSD_PER_USD / 50);
    m->max_input_tokens = 1 + kit_upto(k, 1000000);
    m->flex_times = kit_maybe(k, 1, SPEC_TIMES_ONE);
    m->balanced_times = kit_maybe(k, 1, SPEC_TIMES_ONE);
    m->batch_times = kit_maybe(k, 1, SPEC_TIMES_ONE);
    m->off_peak_times = kit_maybe(k, 1, SPEC_TIMES_ONE);
    m->window_2h_times = kit_maybe(k, 1, SPEC_TIMES_ONE);
    m->window_8h_times = kit_maybe(k, 1, SPEC_TIMES_ONE);
    m->priority_times = kit_maybe(k, SPEC_TIMES_ONE, 3ll * SPEC_TIMES_ONE);
    m->fast_times = kit_maybe(k, SPEC_TIMES_ONE, 6ll * SPEC_TIMES_ONE);
    m->ultrafast_times = kit_maybe(k, SPEC_TIMES_ONE, 9ll * SPEC_TIMES_ONE);
    m->us_times = kit_maybe(k, SPEC_TIMES_ONE, 2ll * SPEC_TIMES_ONE);
    m->region_times = kit_maybe(k, SPEC_TIMES_ONE / 2, 2ll * SPEC_TIMES_ONE);
}

/* A router has the highest prices of its models, with its fee. */
static void kit_router(struct kit *k)
{
    const int64_t fee = kit_upto(k, KIT_PRICE_MAX / 100);

    k->chosen = k->listed;
    k->listed.routes = true;
    k->listed.router_fee_pusd = fee;
    k->listed.long_above = 0;
    k->listed.price =
        (struct spec_price){KIT_PRICE_MAX + fee, KIT_PRICE_MAX, -1, .cache_write_pusd = -1};
}

static void kit_prices(struct kit *k)
{
    kit_model(k, &k->listed);
    k->prices.listed = &k->listed;
    if (k->listed.long_above > 0 && kit_flip(k)) {
        kit_tokens(k, &k->longer);
        k->longer.long_above += k->listed.long_above;
        k->listed.longer = &k->longer;
    }
    if (kit_upto(k, 7) == 1) {
        kit_router(k);
    } else if (kit_flip(k)) {
        kit_model(k, &k->held);
        k->prices.held = &k->held;
    }
    if (kit_flip(k)) {
        k->tariff.terms.discount_ppm = kit_upto(k, SPEC_PPM);
        k->tariff.terms.is_rated = kit_flip(k);
        k->tariff.terms.is_on_cost = kit_flip(k);
        k->tariff.terms.charge_ppm = kit_upto(k, 3 * SPEC_PPM);
        k->tariff.reports_net = kit_flip(k);
        k->prices.tariff = &k->tariff;
    }
    if (k->tariff.terms.is_rated && kit_flip(k)) {
        kit_tokens(k, &k->own);
        tariff_inherit(&k->own, &k->listed);
        k->tariff.own = &k->own;
    }
    if (kit_flip(k)) {
        const i128 usd = kit_upto(k, PUSD_PER_USD / 10);
        const int64_t input = kit_upto(k, 100000);
        quote_set(&k->margin, usd, input, kit_upto(k, 100000));
        k->margin.amount[UNIT_REQUESTS] = 0;
        k->prices.margin = &k->margin;
    }
}

/* --- the request --- */

static void kit_facts(struct kit *k)
{
    struct quote_facts *f = &k->facts;

    f->prompt = kit_upto(k, 1000000);
    f->output = kit_upto(k, 128000);
    f->reasoning = kit_maybe(k, 1, 500000);
    f->choices = 1 + kit_maybe(k, 1, 7);
    k->tier = (enum usage_tier)kit_upto(k, USAGE_TIER_BALANCED);
    k->may_be_us = kit_flip(k);
    f->terms.times = price_times_most(&k->listed, k->tier, k->may_be_us);
    f->terms.media = kit_flip(k);
    f->terms.brief = kit_flip(k);
    f->fees = k->listed.request_pusd;
    f->tool_runs = kit_maybe(k, 1, KIT_RUNS_MAX);
    k->searches = f->tool_runs > 0 ? kit_upto(k, 20) : 0;
    f->tool_fees = (i128)k->searches * k->listed.search_pusd;
    f->metered = f->tool_runs == 0 && kit_flip(k);
    f->metered_output = kit_upto(k, f->choices * f->output);
    if (kit_flip(k)) { /* A fallback to another model, or else compaction by the same one. */
        struct price_terms terms = f->terms;
        f->other_models = kit_flip(k);
        k->other = k->listed;
        if (f->other_models) {
            k->other.routes = false;
            kit_model(k, &k->other);
        }
        k->other_output = kit_upto(k, 64000);
        terms.times = price_times_most(&k->other, k->tier, k->may_be_us);
        quote_set(&f->further, price_max(&k->other, &terms, f->prompt, k->other_output), f->prompt,
                  k->other_output);
        /* The router's fee is for all tokens. */
        f->further.amount[UNIT_USD] += (i128)f->prompt * k->listed.router_fee_pusd;
    }
}

/* --- the response --- */

static bool kit_may_use(const struct kit *k, enum usage_bucket b)
{
    if (b == BUCKET_INPUT_AUDIO || b == BUCKET_INPUT_IMAGE || b == BUCKET_INPUT_VIDEO) {
        return k->facts.terms.media;
    }
    return b != BUCKET_CACHE_WRITE_LONG || !k->facts.terms.brief;
}

/* Adds a pass of @m with at most these tokens. */
static void kit_pass(struct kit *k, const struct spec_model *m, int64_t input, int64_t output)
{
    struct chat_usage *u = &k->reported;
    uint64_t *tokens = u->parts[u->n_parts].tokens;

    k->usage.parts[u->n_parts++] = m;
    for (int i = 0; i < 3; i++) {
        const enum usage_bucket in = (enum usage_bucket)kit_upto(k, BUCKET_OUTPUT - 1);
        const int64_t out = BUCKET_OUTPUT + kit_upto(k, BUCKET_N_ - BUCKET_OUTPUT - 1);
        const int64_t n_in = kit_may_use(k, in) ? input - kit_upto(k, input) : 0;
        const int64_t n_out = output - kit_upto(k, output);
        tokens[in] += (uint64_t)n_in;
        tokens[out] += (uint64_t)n_out;
        u->input_tokens += (uint64_t)n_in;
        u->output_tokens += (uint64_t)n_out;
        input -= n_in;
        output -= n_out;
    }
    u->cache_write_tokens += tokens[BUCKET_CACHE_WRITE] + tokens[BUCKET_CACHE_WRITE_LONG];
}

/* The provider bills @m for the request's own model. */
static void kit_usage(struct kit *k, const struct spec_model *m)
{
    const struct quote_facts *f = &k->facts;
    const int64_t output =
        (f->metered ? f->metered_output : f->choices * f->output) + f->choices * f->reasoning;

    k->reported = (struct chat_usage){.known = true, .tier = k->tier};
    k->reported.in_us = k->may_be_us && kit_flip(k);
    k->reported.write_told = kit_flip(k);
    if (kit_upto(k, 3) == 1) { /* A provider may serve another tier as the standard one. */
        k->reported.tier = USAGE_TIER_STANDARD;
    }
    if (k->reported.tier == USAGE_TIER_STANDARD && kit_flip(k)) { /* The hour or the window. */
        k->reported.tier = (enum usage_tier)(USAGE_TIER_OFF_PEAK + kit_upto(k, 2));
    }
    k->usage = (struct quote_usage){&k->reported, m, .long_cache = !f->terms.brief,
                                    .may_be_other = f->other_models};
    k->usage.fees = m->request_pusd + (i128)kit_upto(k, k->searches) * m->search_pusd;
    kit_pass(k, m, f->prompt, output);
    for (int64_t runs = kit_upto(k, f->tool_runs); runs > 0; runs--) {
        kit_pass(k, m, k->listed.max_input_tokens, output);
    }
    if (f->further.amount[UNIT_REQUESTS] > 0) {
        kit_pass(k, f->other_models ? &k->other : m, f->prompt, k->other_output);
    }
}

/* --- the properties --- */

static void kit_assert_within(const struct bound *b, const struct bound *most)
{
    for (int what = 0; what <= COUNTED_CHARGED; what++) {
        ASSERT(bound_counted(b, (enum counted)what) >= 0);
        ASSERT(bound_counted(b, (enum counted)what) <= bound_counted(most, (enum counted)what));
    }
}

static void kit_check_parts(const struct kit *k, struct quote_policy policy)
{
    const struct bound whole = quote(&k->facts, &k->prices, policy);

    for (int what = 0; what <= COUNTED_CHARGED; what++) {
        i128 parts[QUOTE_PARTS], sum = 0;
        quote_parts(&k->facts, &k->prices, policy, (enum counted)what, parts);
        for (size_t i = 0; i < QUOTE_PARTS; i++) {
            sum += parts[i];
        }
        ASSERT(sum == bound_counted(&whole, (enum counted)what));
    }
}

/* Nothing that an allowance stands for changes the quote. */
static void kit_check_allowance(struct kit *k)
{
    const i128 amounts[UNIT_N_] = {[UNIT_USD] = kit_upto(k, PUSD_PER_USD / 10), [UNIT_TOKENS] = 99};
    const struct quote_policy policy = {ALLOWANCE_ALL, amounts};
    const struct bound with = quote(&k->facts, &k->prices, policy);
    struct quote_facts plain = k->facts;
    struct bound without;

    plain.reasoning = plain.tool_runs = 0;
    plain.tool_fees = 0;
    without = quote(&plain, &k->prices, policy);
    kit_assert_within(&with, &without);
    ASSERT(bound_counted(&with, COUNTED_CHARGED) >= amounts[UNIT_USD]);
    kit_check_parts(k, policy);
}

/* A remedy never raises a quote. A margin is rounded as a ratio, so it is left out. */
static void kit_check_remedies(struct kit *k, struct quote_policy policy)
{
    struct quote_prices prices = k->prices;
    struct quote_facts less = k->facts;
    struct bound before, after;

    prices.margin = NULL;
    before = quote(&less, &prices, policy);
    less.output = kit_upto(k, less.output);
    less.prompt = kit_upto(k, less.prompt);
    after = quote(&less, &prices, policy);
    kit_assert_within(&after, &before);
}

static void kit_check_estimate(struct kit *k, struct quote_policy policy, const struct bound *most,
                               const struct bound *cost)
{
    struct quote_unreported u = {kit_flip(k) ? cost : NULL, (int64_t)k->reported.input_tokens,
                                 (int64_t)k->reported.output_tokens, .reserved = most};
    struct bound estimate;

    u.output += kit_upto(k, 1000000);
    u.fees = u.known == NULL ? k->usage.fees : 0;
    u.ran_further = kit_flip(k);
    estimate = quote_estimate(&k->facts, &k->prices, policy, &u);
    kit_assert_within(&estimate, most);
    if (u.known != NULL) {
        kit_assert_within(u.known, &estimate);
    }
}

/* Routing and spans get the price that settlement does. */
static void kit_check_likely(const struct kit *k)
{
    const struct spec_model *m = &k->listed;
    struct likely_usage likely = {.tier = k->reported.tier};
    struct chat_usage first = k->reported;
    const struct quote_usage usage = {&first, m, {m}, .fees = m->request_pusd};

    first.n_parts = 1;
    first.in_us = first.cost_told = false;
    memcpy(likely.tokens, first.parts[0].tokens, sizeof likely.tokens);
    ASSERT(likely_price(m, &likely) ==
           quote_cost(&(struct quote_prices){.listed = m}, &usage).total.amount[UNIT_USD]);
}

/* A batch's bound covers its requests, although each of them is rounded up. */
static void kit_check_batch(struct kit *k)
{
    const int64_t n = 1 + kit_upto(k, 50000), input = kit_upto(k, k->facts.prompt),
                  output = k->facts.output;
    const struct quote_batch batch = {
        n, n * input, n * output, input, k->facts.terms.media, k->may_be_us, kit_flip(k)};
    const struct bound most = quote_batch(&batch, &k->prices);
    struct bound one;

    k->reported =
        (struct chat_usage){.known = true, .tier = USAGE_TIER_BATCH, .in_us = k->may_be_us};
    k->usage = (struct quote_usage){&k->reported, &k->listed,
                                    .fees = price_of_request(&k->listed, batch.searches)};
    kit_pass(k, &k->listed, input, output);
    one = quote_cost(&k->prices, &k->usage).total;
    for (int what = 0; what <= COUNTED_CHARGED; what++) {
        ASSERT(n * bound_counted(&one, (enum counted)what) <=
               bound_counted(&most, (enum counted)what));
    }
}

bool quote_kit_check(struct slice bytes)
{
    const struct quote_policy strict = {ALLOWANCE_NONE, NULL};
    struct kit k = {.bytes = bytes};
    struct bound most, cost;

    kit_prices(&k);
    kit_facts(&k);
    most = quote(&k.facts, &k.prices, strict);
    if (k.prices.held != NULL) { /* A card's own prices and the amount charged stay as approved. */
        const struct quote_prices billed = {&k.held, .tariff = k.prices.tariff};
        kit_usage(&k, &k.held);
        cost = quote_cost(&billed, &k.usage).total;
        ASSERT(bound_counted(&cost, COUNTED_COST) <= bound_counted(&most, COUNTED_COST));
    }
    kit_usage(&k, k.listed.routes ? &k.chosen : &k.listed);
    cost = quote_cost(&k.prices, &k.usage).total;
    kit_assert_within(&cost, &most);
    if (kit_flip(&k)) { /* The provider reports a figure of its own, at most the list price. */
        struct bound told;
        k.reported.cost_told = true;
        k.reported.cost_pusd = (int64_t)(cost.amount[UNIT_USD] * kit_upto(&k, 100) / 100);
        told = quote_cost(&k.prices, &k.usage).total;
        kit_assert_within(&told, &most);
    }
    kit_check_estimate(&k, strict, &most, &cost);
    kit_check_parts(&k, strict);
    kit_check_remedies(&k, strict);
    kit_check_allowance(&k);
    kit_check_likely(&k);
    kit_check_batch(&k);
    return 2 * cost.amount[UNIT_USD] > most.amount[UNIT_USD];
}
