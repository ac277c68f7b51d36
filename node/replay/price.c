/* What a recorded request costs at one target. An unknown cache state makes that a range. */
#include "base/check.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/models/view_output.h"
#include "node/replay/attempt.h"

struct price_tokens {
    uint64_t cached, written, output;
};

static bool price_is_free(const struct replay_call *c)
{
    return (c->flags & ROW_CACHE_HIT) != 0 || replay_endpoint(c) == FACTS_COUNT ||
           (!c->is_estimated && (c->flags & ROW_UNPRICED) == 0 &&
            c->list_pusd + c->usage.input + c->usage.output == 0);
}

/* Whether the record has all that its cost was computed from. */
static bool price_is_regular(const struct replay_call *c)
{
    return c->is_estimated || (FACT(&c->recorded, has_usage) && !FACT(&c->recorded, is_irregular) &&
                               replay_endpoint(c) != FACTS_OTHER);
}

/* Prices the usage at @m. Unless @list is negative, it stands for the list price. */
static struct bound price_usage(const struct replay_attempt *a, const struct spec_model *m,
                                struct price_tokens t, i128 list)
{
    const struct replay_call *c = a->call;
    const int64_t at_ms = (int64_t)(c->at_us / 1000);
    uint64_t tokens[BUCKET_N_] = {[BUCKET_INPUT] = c->usage.input - t.cached - t.written,
                                  [BUCKET_CACHE_READ] = t.cached,
                                  [BUCKET_CACHE_WRITE] = t.written,
                                  [BUCKET_OUTPUT] = t.output};
    struct quote_prices prices = {m, .tariff = a->admission.in.tariff};
    struct chat_usage u;
    struct quote_usage usage = {&u, m, {m}, .long_cache = a->sent.long_cache};
    struct tariff gross;

    ASSERT(t.cached + t.written <= c->usage.input);
    facts_get_usage(&c->recorded, tokens, &u);
    if (!a->is_as_recorded) {
        u.tier = a->sent.likely_tier;
    } else if (a->fit->caching.adds_hour == c->caching.adds_hour) {
        usage.long_cache = FACT(&c->recorded, wrote_long);
    }
    if (m != NULL) {
        u.tier = price_tier_between(m, u.tier == USAGE_TIER_OFF_PEAK ? USAGE_TIER_STANDARD : u.tier,
                                    at_ms, at_ms + (int64_t)(c->usage.total_us / 1000));
        u.tools.searches = admission_searches(&a->admission, m, u.tools.searches);
        usage.fees = price_of_fees(m, price_of_tools(m, &u.tools, 0));
    }
    u.cost_told = list >= 0;
    u.cost_pusd = i128_to_i64_sat(list);
    if (u.cost_told && prices.tariff != NULL && prices.tariff->reports_net) {
        gross = *prices.tariff;
        gross.reports_net = FACT(&c->recorded, cost_told);
        u.cost_pusd = i128_to_i64_sat(
            gross.reports_net && c->list_pusd > 0 ? list * c->cost_pusd / c->list_pusd : list);
        prices.tariff = &gross;
    }
    return quote_cost(&prices, &usage).total;
}

/* Whether the cost is that of the record, because it cannot be computed again. */
static bool price_is_kept(const struct replay_attempt *a)
{
    const struct replay_call *c = a->call;

    return a->is_as_recorded && (c->flags & ROW_UNPRICED) == 0 &&
           (FACT(&c->recorded, cost_told) ||
            (!price_is_regular(c) && (a->target->price != NULL || !a->target->is_repriced)));
}

/* A kept cost changes by as much as that of its tokens. */
static struct bound price_tokens(const struct replay_attempt *a, struct price_tokens t)
{
    const struct replay_usage *u = &a->call->usage;
    const struct spec_model *m = a->admission.in.to.price;
    struct bound was, computed;

    if (!price_is_kept(a)) {
        return price_usage(a, m, t, -1);
    }
    if (!a->target->is_repriced && t.cached == u->cached && t.written == u->written &&
        t.output == u->output) {
        quote_set(&was, i128_to_i64_sat(a->call->list_pusd), (int64_t)u->input, (int64_t)u->output);
        return a->admission.in.tariff != NULL ? price_usage(a, m, t, a->call->list_pusd) : was;
    }
    computed = price_usage(a, m, t, -1);
    was = price_usage(a, FACT(&a->call->recorded, cost_told) ? m : a->target->present_price,
                      (struct price_tokens){u->cached, u->written, u->output}, -1);
    return price_usage(
        a, m, t,
        i128_max(0, a->call->list_pusd + computed.amount[UNIT_USD] - was.amount[UNIT_USD]));
}

/* --- the prompt cache --- */

static bool price_caches_alike(const struct replay_attempt *a, const struct replay_caching *is)
{
    const struct replay_caching *was = &a->call->caching;

    if (is->adds_marks != was->adds_marks || is->adds_hour != was->adds_hour ||
        is->stays < was->stays) {
        return false;
    }
    /* A later candidate gets only some turns of a conversation. */
    return a->is_as_recorded ||
           (a->candidate == a->plan.candidates && is->of_model.kind != PROFILE_CACHE_NONE &&
            is->of_model.kind == was->of_model.kind && is->of_model.ttl_s >= was->of_model.ttl_s &&
            (is->of_model.min_tokens == was->of_model.min_tokens ||
             (int64_t)a->call->usage.cached >= is->of_model.min_tokens));
}

static void price_widen(struct replay_attempt *a, struct price_tokens t)
{
    const struct bound cost = price_tokens(a, t);

    if (cost.amount[UNIT_USD] < a->least.amount[UNIT_USD]) {
        a->least = cost;
    }
    if (cost.amount[UNIT_USD] > a->most.amount[UNIT_USD]) {
        a->most = cost;
    }
}

/* The recorded hits show how much of the prompt was a repeat. At best the target finds as much, and
 * at worst it writes all of the prompt and never reads it. */
static void price_set_cost(struct replay_attempt *a, uint64_t output)
{
    const struct replay_call *c = a->call;
    const struct replay_usage *u = &c->usage;
    const struct spec_model *m = a->admission.in.to.price;
    const struct replay_caching is = replay_caching(a);
    const bool needs_marks = is.of_model.kind == PROFILE_CACHE_MARKS;
    const bool took_marks = c->caching.of_model.kind == PROFILE_CACHE_MARKS;
    const bool was_cached = u->cached + u->written > 0;
    const bool has_marks = is.adds_marks || (took_marks && was_cached && !c->caching.adds_marks);
    struct price_tokens t = {u->cached, u->written, output};
    bool is_sure = c->served_by == 0 || price_caches_alike(a, &is);

    if (!is_sure &&
        ((is.of_model.kind != PROFILE_CACHE_NONE && (int64_t)u->input < is.of_model.min_tokens) ||
         (needs_marks && took_marks && !has_marks && !was_cached))) {
        t.cached = t.written = 0;
        is_sure = true;
    } else if (!is_sure && needs_marks) {
        t.cached = has_marks ? u->cached : 0;
        t.written = has_marks && was_cached ? u->input - u->cached : 0;
    }
    a->cached = t.cached;
    a->least = a->most = a->cost = price_tokens(a, t);
    if (!is_sure && was_cached) {
        price_widen(a, (struct price_tokens){u->cached, 0, output});
        price_widen(a, (struct price_tokens){0, 0, output});
    }
    if (!is_sure && m != NULL && (needs_marks || m->price.cache_write_pusd > 0)) {
        price_widen(a, (struct price_tokens){0, u->input, output});
    }
}

/* --- the outcome --- */

/* Another maker's tokenizer counts the same text differently. */
static void price_widen_tokens(struct replay_attempt *a)
{
    for (int u = 0; u < UNIT_N_; u++) {
        a->most.amount[u] += a->most.amount[u] / REPLAY_TOKENS_PART;
    }
    a->most.to_cost += a->most.to_cost / REPLAY_TOKENS_PART;
    a->most.to_charged += a->most.to_charged / REPLAY_TOKENS_PART;
}

static void price_note_shortened(const struct replay_attempt *a, struct replay_outcome *ret)
{
    const struct admission *x = &a->admission;

    ret->is_shortened = true;
    if (x->lowered_for != NULL) {
        ret->kind = KIND_BUDGET;
        ret->name = x->lowered_for->name;
    } else if (x->facts.output != x->in.output_max) {
        ret->kind = KIND_MODEL;
        ret->name = slice_str(
            arena_printf(a->arena, "%.*s/%.*s", SLICE_FMT(ret->provider), SLICE_FMT(ret->model)));
    } else if (a->key->spec.max_output_tokens == x->in.output_max) {
        ret->kind = KIND_KEY;
        ret->name = a->key->id;
    } else {
        ret->kind = KIND_TEAM;
        ret->name = a->key->spec.team;
    }
}

/* Returns the output tokens under the attempt's limit. */
static uint64_t price_output(const struct replay_attempt *a, struct replay_outcome *ret)
{
    const struct admission *x = &a->admission;
    const uint64_t output = a->call->usage.output;
    /* A model's own limit ends a response too, but the recorded one has fitted it. */
    const bool applies =
        x->in.generates_text && x->facts.output > 0 && x->limit_rule != LIMIT_OMITTED &&
        (admission_is_bounded(x) || !a->is_as_recorded || a->sent.max_output != a->chat.max_output);
    uint64_t most = (uint64_t)admission_worst_output(x);

    ret->output_limit = x->in.generates_text && x->facts.output > 0 ? x->facts.output : INT64_MAX;
    if (!applies || output <= most || x->facts.output == a->chat.max_output) {
        return output;
    }
    if (view_output_reasoning(x->in.to.provider, x->in.to.model, x->in.to.price) != 0) {
        most += FACT(&a->call->recorded, reasoning_tokens); /* The limit does not cover them. */
    }
    if (output <= most) {
        return output;
    }
    price_note_shortened(a, ret);
    return most;
}

static bool price_is_unknown(const struct replay_attempt *a)
{
    const struct replay_call *c = a->call;
    const struct spec_model *m = a->admission.in.to.price;

    if (a->is_as_recorded) {
        return a->target->is_repriced && !price_is_regular(c) && !FACT(&c->recorded, cost_told);
    }
    if (!price_is_regular(c) || (m != NULL && m->routes) || replay_endpoint(c) == FACTS_OTHER) {
        return true;
    }
    if (c->is_estimated) {
        return c->is_guessed || a->chat.media || FACT(&c->recorded, hosted);
    }
    /* Models differ widely in their tokens for media, the results of tools and reasoning. */
    return !slice_eq(c->model, a->candidate->model) &&
           (a->chat.media || FACT(&c->recorded, hosted) || (a->fit->reasons && !c->reasoned));
}

/* Raises a->most to the bound of a request whose tokens are unknown. Returns false without one. */
static bool price_widen_to_bound(struct replay_attempt *a, uint64_t output)
{
    const struct admission *x = &a->admission;
    const struct spec_model *m = x->in.to.price;
    const struct replay_call *recorded = a->call;
    struct replay_call worst = *recorded;
    int64_t prompt = x->facts.prompt;

    if (m == NULL || m->routes || !x->in.is_chat || !price_is_regular(recorded) ||
        FACT(&recorded->recorded, hosted)) {
        return false;
    }
    if (a->chat.refers) { /* The recorded bound of media holds only for the recorded model. */
        prompt = m->max_input_tokens;
    }
    if (recorded->is_estimated || (a->fit->reasons && !recorded->reasoned)) {
        if (x->facts.output <= 0 ||
            view_output_reasoning(x->in.to.provider, x->in.to.model, m) != 0) {
            return false;
        }
        output = (uint64_t)admission_worst_output(x);
    }
    worst.usage.input = (uint64_t)i128_max(prompt, worst.usage.input);
    a->call = &worst;
    price_widen(a, (struct price_tokens){0, 0, output});
    price_widen(a, (struct price_tokens){0, worst.usage.input, output});
    a->call = recorded;
    return prompt > 0;
}

void replay_price(struct replay_attempt *a, struct replay_outcome *ret)
{
    const enum counted shown = a->side->replay->cfg.team.n > 0 ? COUNTED_CHARGED : COUNTED_COST;
    const struct admission_input *in = &a->admission.in;
    const struct replay_call *c = a->call;
    const uint64_t output = price_output(a, ret);

    if (price_is_free(c) || FACT(&c->recorded, is_byok)) {
        const bool uses = !price_is_free(c);

        quote_set(&a->cost, 0, uses ? (int64_t)c->usage.input : 0, uses ? (int64_t)output : 0);
        a->least = a->most = a->cost;
        a->cached = uses ? c->usage.cached : 0;
        return;
    }
    price_set_cost(a, output);
    if (c->served_by != 0 && a->fit->maker != c->maker && !slice_eq(c->model, in->to.model)) {
        price_widen_tokens(a);
    }
    if (price_is_unknown(a)) {
        a->unknown |= replay_why_unknown(c, REPLAY_UNKNOWN(price));
    }
    ret->is_repriced = a->target->is_repriced;
    ret->list_pusd = a->cost.amount[UNIT_USD];
    ret->charged_pusd = bound_counted(&a->cost, COUNTED_CHARGED);
    ret->is_unpriced = (in->to.price == NULL || view_price_unit(in->to.price, NULL) != NULL) &&
                       !price_is_kept(a) &&
                       (shown == COUNTED_COST || in->tariff == NULL || in->tariff->own == NULL);
    if (!ret->is_unpriced) {
        ret->pusd = bound_counted(&a->cost, shown);
        ret->less_pusd = i128_max(0, ret->pusd - bound_counted(&a->least, shown));
        ret->more_pusd = i128_max(0, bound_counted(&a->most, shown) - ret->pusd);
        ret->bound_pusd = price_is_unknown(a) && price_widen_to_bound(a, output)
                              ? bound_counted(&a->most, shown)
                              : 0;
    }
}
