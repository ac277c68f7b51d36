/* What an attempt did cost: the one way from what the answer said to money. A refusal costs
 * nothing; what may have been processed, and nothing says at what cost, costs a bound. */
#include "base/check.h"
#include "base/json.h"
#include "base/metrics.h"
#include "node/pipeline/request/attempt.h"

/* --- from usage to cost --- */

/* Models that search for every answer say so in their names, and their usage does not count it. */
static uint64_t cost_searches(const struct attempt *a, uint64_t told)
{
    const struct view_provider *p = a->candidate.provider;
    bool always = vendor_searches(p->biller, p->spec.dialect, a->candidate.model);

    return told == 0 && (always || a->searches) ? 1 : told;
}

i128 attempt_fees(const struct attempt *a, uint64_t searches)
{
    return a->price == NULL
               ? 0
               : a->price->request_pusd + (i128)cost_searches(a, searches) * a->price->search_pusd;
}

/* The model that made this part of the answer, when it has a price of its own. */
static const struct spec_model *cost_model(const struct attempt *a, const struct usage_part *p)
{
    struct slice name = slice_str(p->model);
    const struct spec_model *other = name.n == 0 || slice_eq(name, a->candidate.model)
                                         ? NULL
                                         : view_model_find(a->view, a->candidate.provider->name,
                                                           name, loop_wall_ms(a->worker->loop));

    return other != NULL ? other : a->price;
}

static i128 cost_usd(const struct attempt *a, const struct chat_usage *u)
{
    i128 usd = attempt_fees(a, u->searches);

    if (a->own_key) {
        return 0;
    }
    if (u->cost_told) { /* Who sends the bill knows best. */
        return u->cost_pusd;
    }
    for (size_t i = 0; a->price != NULL && i < u->n_parts; i++) {
        usd += price_of_part(cost_model(a, &u->parts[i]), u, &u->parts[i], a->long_cache);
    }
    return usd;
}

static void cost_of_usage(const struct attempt *a, const struct chat_usage *u,
                          struct gov_actual *ret)
{
    attempt_bound_set(&ret->cost, cost_usd(a, u), (int64_t)u->input_tokens,
                      (int64_t)u->output_tokens);
    ret->input_tokens = u->input_tokens;
    ret->cached_tokens = u->cache_read_tokens;
    ret->output_tokens = u->output_tokens;
}

/* A chat_cost_cb. */
static struct slice cost_text(void *arg, const struct chat_usage *u, char space[CHAT_COST_BYTES])
{
    const struct attempt *a = arg;
    struct gov_actual actual = {.error = false};

    static_assert(CHAT_COST_BYTES >= AMOUNT_TEXT_BYTES, "an amount fits");
    if (a->req == NULL || !u->known || u->odd) {
        return SLICE("");
    }
    cost_of_usage(a, u, &actual);
    return slice_str(amount_text(a->req->cost_pusd + actual.cost.amount[UNIT_USD], 12, space));
}

void attempt_show_cost(struct attempt *a)
{
    if (a->req->include_cost) {
        chat_answer_want_cost(a->answer, cost_text, a);
    }
}

/* --- without usage --- */

enum attempt_charge attempt_cut_charge(const struct attempt *a)
{
    if (a->keeps) {
        return CHARGE_NOTHING;
    }
    if (chat_answer_usage(a->answer)->known) {
        return CHARGE_USAGE;
    }
    return a->candidate.provider->spec.cancel == SPEC_CANCEL_NONE ? CHARGE_BOUND : CHARGE_OBSERVED;
}

enum attempt_charge attempt_end_charge(const struct attempt *a)
{
    if (a->keeps) {
        return CHARGE_NOTHING;
    }
    if (a->turn != NULL) {
        return chat_answer_usage(a->answer)->known ? CHARGE_USAGE : CHARGE_BOUND;
    }
    if (a->embeds && !chat_answer_usage(a->answer)->known) {
        return CHARGE_OBSERVED;
    }
    return chat_answer_is_empty(a->answer) ? CHARGE_NOTHING : CHARGE_USAGE;
}

/* A page for people is of something in front of the provider, and nothing is nobody's answer. */
enum attempt_charge attempt_unread_charge(const struct attempt *a)
{
    bool page = slice_starts(headers_get(&a->up_headers, "content-type"), SLICE("text/html"));
    bool empty = a->req != NULL && a->hold.n_bytes == 0 && !a->hold_cut;

    return page || empty ? CHARGE_NOTHING : attempt_cut_charge(a);
}

/* The provider itself says that it did not do it. Only of a timeout that something in between tells
 * it is not known what the provider has done. */
enum attempt_charge attempt_error_charge(const struct attempt *a)
{
    bool timeout = a->status == 504 || a->status == 524;
    bool own = slice_starts(headers_get(&a->up_headers, "content-type"), SLICE("application/json"));

    return timeout && !own ? attempt_cut_charge(a) : CHARGE_NOTHING;
}

/* The prompt's bound, and as many tokens of output as bytes were seen. */
static void cost_of_seen(const struct attempt *a, uint64_t output_tokens, struct gov_actual *ret)
{
    const struct price_terms once = {.times = SPEC_TIMES_ONE,
                                     .media = true,
                                     .brief = a->dialect == DIALECT_ANTHROPIC && !a->long_cache};
    const struct price_terms *terms = a->terms.times > 0 ? &a->terms : &once;
    int64_t input = a->prompt_bound >= 0 ? a->prompt_bound : 0;
    int64_t output = output_tokens > INT32_MAX ? INT32_MAX : (int64_t)output_tokens;
    i128 usd = a->price != NULL ? price_max(a->price, terms, input, output) : 0;

    attempt_bound_set(&ret->cost, usd + attempt_fees(a, 0), input, output);
    for (size_t i = 0; a->hard_bounds && i < UNIT_N_; i++) { /* The bound is a bound. */
        ret->cost.amount[i] = i128_min(ret->cost.amount[i], a->bound.amount[i]);
    }
}

static void cost_set_tokens(struct gov_actual *ret)
{
    ret->input_tokens = (uint64_t)i128_to_i64_sat(ret->cost.amount[UNIT_INPUT_TOKENS]);
    ret->output_tokens = (uint64_t)i128_to_i64_sat(ret->cost.amount[UNIT_OUTPUT_TOKENS]);
}

/* A picture or a minute that costs as a request does: no usage is needed to know it. */
static bool cost_is_fee(const struct attempt *a, const struct gov_actual *actual)
{
    return a->passes && a->price != NULL && actual->cost.amount[UNIT_USD] == attempt_fees(a, 0);
}

void attempt_settle(struct attempt *a, enum attempt_charge charge, bool error)
{
    struct gov_actual actual = {.error = error};
    const struct chat_usage *u = a->answer != NULL ? chat_answer_usage(a->answer) : NULL;
    struct reservation *r = a->reservation;

    if (a->job != NULL && attempt_job_settle(a, &charge)) {
        return;
    }
    ASSERT(r != NULL);
    if (charge == CHARGE_USAGE && (u == NULL || !u->known || u->odd)) {
        charge = u != NULL && u->odd ? CHARGE_BOUND : CHARGE_OBSERVED;
    }
    if (charge == CHARGE_BOUND && !a->hard_bounds) { /* Nothing was reserved. */
        charge = CHARGE_OBSERVED;
    }
    switch (charge) {
    case CHARGE_NOTHING:
        break;
    case CHARGE_USAGE:
        cost_of_usage(a, u, &actual);
        attempt_meter_learn(a, u->output_tokens);
        if (a->dialect == DIALECT_ANTHROPIC) { /* What comes from a cache is free of its limits. */
            a->permits.uncounted = (int64_t)u->cache_read_tokens;
        }
        break;
    case CHARGE_OBSERVED:
        attempt_bound_late(a);
        cost_of_seen(a, (a->answer != NULL ? attempt_seen(a) : 0) + CANCEL_MARGIN_TOKENS, &actual);
        cost_set_tokens(&actual);
        break;
    case CHARGE_BOUND:
        actual.cost = a->bound;
        cost_set_tokens(&actual);
        break;
    }
    if (a->own_key) { /* The vendor bills the client. */
        actual.cost.amount[UNIT_USD] = 0;
    }
    actual.is_bound =
        (charge == CHARGE_OBSERVED && !cost_is_fee(a, &actual)) || charge == CHARGE_BOUND;
    actual.is_unpriced = charge != CHARGE_NOTHING && a->price == NULL && !a->own_key &&
                         !(charge == CHARGE_USAGE && u->cost_told);
    if (actual.is_unpriced) {
        attempt_unpriced(a);
    }
    a->reservation = NULL;
    permit_hold_end(&a->permits, &actual.cost);
    if (a->req != NULL) {
        a->req->cost_pusd += actual.cost.amount[UNIT_USD];
        a->req->input_tokens += actual.input_tokens;
        a->req->cached_tokens += actual.cached_tokens;
        a->req->output_tokens += actual.output_tokens;
    }
    gov_settle(a->worker->gov, r, &actual);
}
