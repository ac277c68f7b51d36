/* Gives node/pricing the facts of a recorded request, for its bound and its cost at one target. */
#include "base/check.h"
#include "node/gov/view/view_margin.h"
#include "node/gov/view/view_names.h"
#include "node/gov/view/view_output.h"
#include "node/llm/bound/count_request.h"
#include "node/policy/routing/route_terms.h"
#include "node/pricing/guess.h"
#include "node/replay/replay_i.h"

#define PRICE_DAY_MS 86400000

static bool price_is_as_recorded(const struct replay_attempt *a)
{
    return slice_eq(a->candidate->provider->name, a->call->provider) &&
           slice_eq(a->candidate->model, a->call->model);
}

/* Records count no images, characters or seconds, so such a call keeps its recorded list price. */
static void price_set_cost(struct replay_attempt *a, int64_t output)
{
    const struct replay_call *c = a->call;
    const struct replay_usage *u = &c->usage;
    const struct spec_model *m = a->prices.listed;
    const int64_t at_ms = (int64_t)(c->at_us / 1000);
    const uint64_t tokens[BUCKET_N_] = {[BUCKET_INPUT] = u->input - u->cached - u->written,
                                        [BUCKET_CACHE_READ] = u->cached,
                                        [BUCKET_CACHE_WRITE] = u->written,
                                        [BUCKET_OUTPUT] = (uint64_t)output};
    const bool has_tokens = m != NULL && view_price_unit(m, NULL) == NULL;
    struct chat_usage reported;
    const struct quote_usage usage = {&reported, m, {m}, .fees = a->most.fees};

    usage_clear(&reported);
    reported.cost_pusd = i128_to_i64_sat(c->list_pusd);
    usage_supply(&reported, tokens);
    if (m != NULL) {
        reported.cost_told =
            (!has_tokens || m->routes) && !c->is_estimated && price_is_as_recorded(a);
        reported.tier = price_tier_between(m, USAGE_TIER_STANDARD, at_ms,
                                           at_ms + (int64_t)(u->total_us / 1000));
    }
    a->cost = quote_cost(&a->prices, &usage).total;
    a->is_unpriced = !has_tokens && !reported.cost_told;
}

static int64_t price_output_limit(const struct replay_attempt *a, int64_t asked)
{
    return view_output_least(asked, view_key_output_max(a->side->view, a->key), a->prices.listed);
}

static const struct replay_target *price_find_target(const struct replay_attempt *a)
{
    const struct candidate *to = a->candidate;
    const uint64_t hash = slice_hash(to->model, slice_hash(to->provider->name, 0));
    const int64_t at_ms = (int64_t)(a->call->at_us / 1000);
    struct replay_target *t = &a->side->targets[hash % ARRAY_LEN(a->side->targets)];

    if (t->hash != hash || t->day != at_ms / PRICE_DAY_MS) {
        t->hash = hash;
        t->day = at_ms / PRICE_DAY_MS;
        t->price = view_model_find(a->side->view, to->provider->name, to->model, at_ms);
        t->margin = view_margin_find(a->side->view, to->provider->name, to->model);
        t->searches = vendor_searches(to->provider->biller, to->provider->spec.dialect, to->model);
        t->reasoning =
            (int64_t)i128_max(0, view_output_reasoning(to->provider, to->model, t->price));
    }
    return t;
}

void replay_price(struct replay_attempt *a)
{
    const struct replay_call *c = a->call;
    const struct candidate *to = a->candidate;
    const struct view *v = a->side->view;
    const struct replay_target *target = price_find_target(a);
    const struct spec_model *m = target->price;
    const bool was_free = !c->is_estimated && c->list_pusd == 0 && (c->flags & ROW_UNPRICED) == 0;
    const int64_t output =
        view_output_least((int64_t)c->usage.output, view_key_output_max(v, a->key), NULL);

    a->prices = (struct quote_prices){m, .margin = target->margin};
    if (route_has_tariff(to, a->facts.card)) {
        a->prices.tariff = route_tariff(to, a->facts.card, m, a->arena);
    }
    a->most = quote_plain_facts(
        m, USAGE_TIER_STANDARD, chat_prompt_bound(&a->chat),
        (c->flags & ROW_EMBEDS) == 0 ? price_output_limit(a, a->chat.max_output) : 0);
    a->most.reasoning = target->reasoning;
    if (m != NULL) {
        a->most.fees = price_of_request(m, target->searches);
    }
    /* So many bytes are media, whose bound does not follow from their size. */
    a->most.prompt =
        a->chat.media ? (int64_t)c->usage.input * LIKELY_BYTES_PER_TOKEN : a->most.prompt;
    a->is_free =
        (c->flags & ROW_CACHE_HIT) != 0 || (was_free && c->usage.input + c->usage.output == 0);
    a->is_byok = was_free && a->key->spec.byok == SPEC_BYOK_ALLOW && to->route == NULL;
    a->is_unpriced = false;
    if (a->is_free) {
        quote_set(&a->cost, 0, 0, 0);
    } else if (a->is_byok) {
        quote_set(&a->cost, 0, (int64_t)c->usage.input, output);
    } else {
        price_set_cost(a, output);
    }
}

bool replay_tighten(struct replay_attempt *a)
{
    const int64_t counted = count_with_margin((int64_t)a->call->usage.input);
    const struct candidate *to = a->candidate;

    if (a->most.prompt < SIZING_PROMPT_TOKENS_MIN || counted >= a->most.prompt ||
        (to->dialect == DIALECT_OPENAI && !to->provider->spec.responses)) {
        return false;
    }
    a->most.prompt = counted;
    return true;
}

i128 replay_need(const struct replay_attempt *a, const struct spec_budget *b)
{
    const struct candidate *to = a->candidate;
    const i128 cost = bound_for_budget(&a->cost, b);
    struct quote_facts f = a->most;
    struct bound most;
    i128 need;

    if (a->is_free || b->unit == UNIT_REQUESTS || a->call->usage.output == 0) {
        return cost;
    }
    if (a->chat.max_output < 0) {
        f.output = price_output_limit(a, view_output_limit(a->prices.listed, f.prompt));
    }
    if (b->clamp ||
        ((a->call->flags & ROW_STREAM) != 0 && to->provider->spec.cancel != SPEC_CANCEL_NONE)) {
        f.output = (int64_t)i128_min(f.output, CLAMP_USEFUL_TOKENS);
    }
    most = quote(&f, &a->prices, (struct quote_policy){ALLOWANCE_NONE, NULL});
    need = bound_for_budget(&most, b);
    if (budget_allows(b) == ALLOWANCE_ALL) {
        i128 allowance[UNIT_N_] = {0};
        allowance[b->unit] = b->allowance;
        most = quote(&f, &a->prices, (struct quote_policy){ALLOWANCE_ALL, allowance});
        need = i128_min(need, bound_for_budget(&most, b));
    }
    return i128_max(cost, need);
}

int64_t replay_permit_amount(const struct replay_attempt *a, const struct permit *p)
{
    const int64_t limit = a->most.output;
    const struct permit_estimate likely = {
        .is_set = true,
        .is_open_ended = a->chat.max_output < 0,
        .input = (int64_t)i128_min(a->most.prompt,
                                   a->chat.media ? a->call->usage.input
                                                 : 1 + a->chat.body_bytes / LIKELY_BYTES_PER_TOKEN),
        .output = view_output_least(limit, LIKELY_OUTPUT_TOKENS, NULL)};
    struct bound worst;

    quote_set(&worst, 0, a->most.prompt, limit >= 0 ? limit : RATE_OUTPUT_GUESS);
    return permit_estimate_amount(p, &worst, &likely);
}
