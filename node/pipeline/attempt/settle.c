/* Settlement: the only path from a response's usage to money. A refused request costs nothing. A
 * request that may have been processed, but reported no usage, costs an upper bound. */
#include "base/check.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/gov/view/view_profile.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/attempt/sizing.h"
#include "node/pipeline/request/body_work.h"

/* No model that hides its output generates faster than this. */
#define HIDDEN_TOKENS_PER_SECOND 1000

/* --- from usage to cost --- */

/* Some models search on every request without reporting it, and some bill all searches as one. */
static uint64_t cost_searches(const struct attempt *a, uint64_t reported)
{
    const struct view_provider *p = a->candidate.provider;
    struct model_profile profile;

    if (reported <= 1) {
        return reported == 1 || a->reservation.searches ||
               vendor_searches(p->biller, p->spec.dialect, a->candidate.model);
    }
    view_profile(a->view, p, a->dialect, a->candidate.model, &profile);
    return profile.search_per_prompt ? 1 : reported;
}

static void cost_read_options(const struct attempt *a, struct hosted_options *ret)
{
    const struct chat_facts *f = a->translation.facts;
    const size_t n = f->n_tools > 0 ? f->tools_end - f->tools_at : 0;
    char *flat = mem_alloc(n + 1);
    yyjson_doc *doc = NULL;

    (void)json_parse_loose(slice_of(flat, chunkq_peek(a->translation.body, f->tools_at, flat, n)),
                           &doc);
    hosted_read_options(yyjson_doc_get_root(doc), ret);
    yyjson_doc_free(doc);
    mem_free(flat);
}

void attempt_fees_late(struct attempt *a)
{
    if (a->req != NULL && a->dialect == DIALECT_RESPONSES && a->translation.facts->n_tools > 0) {
        struct hosted_options *options = arena_alloc(&a->arena, sizeof *options);
        cost_read_options(a, options);
        a->reservation.tools = options;
    }
}

static i128 cost_tools(const struct attempt *a, struct usage_tools tools, uint64_t searches)
{
    struct hosted_options options = {.container_gb = 0};

    if (a->reservation.tools != NULL) {
        options = *a->reservation.tools;
    } else if (a->req != NULL && (tools.containers > 0 || usage_has_image(&tools))) {
        cost_read_options(a, &options);
    }
    tools.searches = searches;
    return fees_of_tools(a->view, a->candidate.provider->name, a->price, &tools, &options,
                         a->req != NULL ? body_work_wall_ms(a->req)
                                        : loop_wall_ms(a->worker->loop));
}

i128 attempt_fees(const struct attempt *a, const struct usage_tools *tools)
{
    static const struct usage_tools none;
    uint64_t searches;

    if (a->price == NULL) {
        return 0;
    }
    tools = tools != NULL ? tools : &none;
    searches = cost_searches(a, tools->searches);
    if (searches + tools->file_searches + tools->containers == 0 && !usage_has_image(tools)) {
        return a->price->request_pusd;
    }
    return a->price->request_pusd + cost_tools(a, *tools, searches);
}

/* A total alone does not say how many tokens have the output price, unless none do. Rerankers
 * and moderation models are assumed to generate a single token. */
static bool cost_lacks_split(const struct attempt *a, const struct chat_usage *u)
{
    return u->total_only && !u->cost_told &&
           (a->api->output == CALL_OUTPUT_TEXT || a->reservation.assumed_output > 1);
}

/* Returns the model that produced this part of the response, if it has its own price. */
static const struct spec_model *cost_model(const struct attempt *a, const struct usage_part *p)
{
    struct slice name = slice_str(p->model);
    const struct spec_model *other = name.n == 0 || slice_eq(name, a->candidate.model)
                                         ? NULL
                                         : view_model_find(a->view, a->candidate.provider->name,
                                                           name, loop_wall_ms(a->worker->loop));

    return other != NULL ? other : a->price;
}

/* Also stores the parts that usage reports show apart, where they are known. */
static i128 cost_usd(const struct attempt *a, const struct chat_usage *u, struct gov_actual *parts)
{
    i128 usd = attempt_fees(a, &u->tools);

    if (a->byok) {
        return 0;
    }
    if (u->cost_told) { /* The provider's own figure takes precedence. */
        return u->cost_pusd;
    }
    parts->tool_fees_pusd = a->price != NULL ? usd - a->price->request_pusd : 0;
    for (size_t i = 0; a->price != NULL && i < u->n_parts; i++) {
        const struct spec_model *m = cost_model(a, &u->parts[i]);
        usd += price_of_part(m, u, &u->parts[i], a->reservation.long_cache);
        if (u->cache_write_tokens > 0) {
            parts->cache_write_pusd +=
                price_of_cache_writes(m, u, &u->parts[i], a->reservation.long_cache);
        }
    }
    return usd;
}

static void cost_of_usage(const struct attempt *a, const struct chat_usage *u,
                          struct gov_actual *ret)
{
    attempt_bound_set(&ret->cost, cost_usd(a, u, ret), (int64_t)u->input_tokens,
                      (int64_t)u->output_tokens);
    ret->input_tokens = u->input_tokens;
    ret->cached_tokens = u->cache_read_tokens;
    ret->cache_write_tokens = u->cache_write_tokens;
    ret->tier = price_tier_name(u->tier);
    ret->output_tokens = u->output_tokens;
}

static bool cost_is_reported(const struct attempt *a, const struct chat_usage *u)
{
    return u->known && !u->odd && !cost_lacks_split(a, u);
}

uint64_t attempt_reported_pusd(const struct attempt *a)
{
    const struct chat_usage *u = chat_answer_usage(a->relay.parser);
    struct gov_actual parts = {.error = false};

    return cost_is_reported(a, u) ? (uint64_t)i128_to_i64_sat(cost_usd(a, u, &parts)) : 0;
}

/* Returns what the provider's prompt cache has saved. */
static uint64_t cost_discount_pusd(const struct attempt *a, const struct chat_usage *u)
{
    i128 sum = 0;

    for (size_t i = 0; a->price != NULL && !a->byok && i < u->n_parts; i++) {
        sum += price_of_cache_discount(cost_model(a, &u->parts[i]), u, &u->parts[i]);
    }
    return (uint64_t)i128_to_i64_sat(sum);
}

/* Formats the request's total cost for a usage event. */
static struct slice cost_text(void *arg, const struct chat_usage *u, char space[CHAT_COST_BYTES])
{
    const struct attempt *a = arg;
    struct gov_actual actual = {.error = false};

    static_assert(CHAT_COST_BYTES >= AMOUNT_TEXT_BYTES, "an amount fits");
    if (a->req == NULL || !cost_is_reported(a, u)) {
        return SLICE("");
    }
    cost_of_usage(a, u, &actual);
    return slice_str(
        amount_text(a->req->record->cost_pusd + actual.cost.amount[UNIT_USD], 12, space));
}

void attempt_cost_observe(struct attempt *a)
{
    if (a->call->include_cost) {
        chat_answer_want_cost(a->relay.parser, cost_text, a);
    }
}

/* --- without usage --- */

enum attempt_charge attempt_cut_charge(const struct attempt *a)
{
    if (attempt_is_free(a)) {
        return CHARGE_NOTHING;
    }
    if (answer_partial_usage(a->relay.parser) == NULL) {
        if (chat_answer_usage(a->relay.parser)->known) {
            return CHARGE_USAGE;
        }
    } else if (chat_answer_error(a->relay.parser).n > 0) {
        return CHARGE_OBSERVED; /* The provider itself has stopped. */
    }
    return a->candidate.provider->spec.cancel == SPEC_CANCEL_NONE ? CHARGE_BOUND : CHARGE_OBSERVED;
}

enum attempt_charge attempt_end_charge(const struct attempt *a)
{
    if (attempt_is_free(a)) {
        return CHARGE_NOTHING;
    }
    if (a->reservation.billing == BILLING_BOUND) {
        return chat_answer_usage(a->relay.parser)->known ? CHARGE_USAGE : CHARGE_BOUND;
    }
    if (a->reservation.billing == BILLING_ESTIMATE && !chat_answer_usage(a->relay.parser)->known) {
        return CHARGE_OBSERVED;
    }
    if (chat_answer_is_empty(a->relay.parser)) {
        return CHARGE_NOTHING;
    }
    /* Usage that comes with every chunk is not final if an error follows it. */
    return chat_answer_error(a->relay.parser).n > 0 && answer_partial_usage(a->relay.parser) != NULL
               ? CHARGE_OBSERVED
               : CHARGE_USAGE;
}

/* An HTML page comes from a proxy in front of the provider, and an empty body from no model. */
enum attempt_charge attempt_unread_charge(const struct attempt *a)
{
    bool page = slice_starts(headers_get(&a->upstream.headers, "content-type"), SLICE("text/html"));
    bool empty = a->req != NULL && a->relay.hold.n_bytes == 0 && !a->relay.truncated;

    return page || empty ? CHARGE_NOTHING : attempt_cut_charge(a);
}

/* An error from the provider means that it did no work. Only a timeout reported by an intermediary
 * leaves that open. */
enum attempt_charge attempt_error_charge(const struct attempt *a)
{
    bool timeout = a->upstream.status == 504 || a->upstream.status == 524;
    bool own =
        slice_starts(headers_get(&a->upstream.headers, "content-type"), SLICE("application/json"));

    return timeout && !own ? attempt_cut_charge(a) : CHARGE_NOTHING;
}

/* Returns the most that these tokens can cost. Without a hard budget there are no terms yet. */
static i128 cost_at_most(const struct attempt *a, int64_t input, int64_t output)
{
    const struct price_terms once = {.times = SPEC_TIMES_ONE,
                                     .media = true,
                                     .brief = a->dialect == DIALECT_ANTHROPIC &&
                                              !a->reservation.long_cache};
    const struct price_terms *terms =
        a->reservation.terms.times > 0 ? &a->reservation.terms : &once;

    return a->price != NULL ? price_max(a->price, terms, input, output) : 0;
}

/* Adds what was reserved for hosted tools and further model runs, which only the end of a response
 * accounts for. */
static void cost_add_further_runs(const struct attempt *a, int64_t output, struct bound *cost)
{
    struct bound all = attempt_bound_for(a, 0, output), first;

    attempt_bound_set(&first, cost_at_most(a, 0, output) + attempt_fees(a, NULL), 0, output);
    for (size_t i = 0; i < UNIT_N_; i++) {
        cost->amount[i] += all.amount[i] - first.amount[i];
    }
}

/* Estimates the cost from the prompt's bound and one token for each byte of output. @u, which may
 * be NULL, is what little the response has reported. */
static void cost_of_seen(const struct attempt *a, const struct chat_usage *u,
                         uint64_t output_tokens, struct gov_actual *ret)
{
    int64_t input = a->reservation.prompt_bound >= 0 ? a->reservation.prompt_bound : 0;
    int64_t output = output_tokens > INT32_MAX ? INT32_MAX : (int64_t)output_tokens;

    if (u != NULL && u->total_only) { /* Hidden reasoning is what the prompt cannot account for. */
        i128 total = u->input_tokens;
        output = (int64_t)i128_min(total, i128_max(output, total - input));
        input = (int64_t)total - output;
    }
    attempt_bound_set(
        &ret->cost, cost_at_most(a, input, output) + attempt_fees(a, u != NULL ? &u->tools : NULL),
        input, output);
    if (a->reservation.hosted.name != NULL) {
        cost_add_further_runs(a, output, &ret->cost);
    }
    /* Never exceed the reservation. */
    for (size_t i = 0; a->reservation.hard && i < UNIT_N_; i++) {
        ret->cost.amount[i] = i128_min(ret->cost.amount[i], a->reservation.bound.amount[i]);
    }
}

static void cost_set_tokens(struct gov_actual *ret)
{
    ret->input_tokens = (uint64_t)i128_to_i64_sat(ret->cost.amount[UNIT_INPUT_TOKENS]);
    ret->output_tokens = (uint64_t)i128_to_i64_sat(ret->cost.amount[UNIT_OUTPUT_TOKENS]);
}

/* Returns a bound on what the model has generated without showing it. */
static uint64_t cost_hidden_output(const struct attempt *a)
{
    return answer_shows_all(a->relay.parser)
               ? 0
               : (loop_now_us(a->worker->loop) - a->upstream.sent_us) / 1000 *
                     HIDDEN_TOKENS_PER_SECOND / 1000;
}

/* Whether a hard budget must pay for hidden output when a response reports no usage. A token for
 * each byte of the prompt leaves some room for it, but not for a model that is known to reason. */
static bool cost_needs_hidden_output(const struct attempt *a)
{
    struct model_profile profile;

    if (a->reservation.sizing != NULL && a->reservation.sizing->prompt.is_tight) {
        return true;
    }
    if (!a->reservation.hard || a->api->output != CALL_OUTPUT_TEXT) {
        return false;
    }
    view_profile(a->view, a->candidate.provider, a->dialect, a->candidate.model, &profile);
    return profile.family[0] != 0 && profile.maker != PROFILE_OTHER && profile.reasoning != 0;
}

/* Returns a bound on the output of a stream that has stopped. */
static int64_t cost_output_so_far(const struct attempt *a, const struct chat_usage *partial)
{
    const struct attempt_reservation *r = &a->reservation;
    i128 output = i128_max(attempt_output_seen(a), partial->output_tokens) + CANCEL_MARGIN_TOKENS;

    output += cost_hidden_output(a);
    return (int64_t)i128_min(output, r->hard ? r->outputs * r->output_bound : INT32_MAX);
}

/* A broken stream costs what it has reported, plus a bound for the rest of its output. */
static void cost_of_broken(const struct attempt *a, const struct chat_usage *partial,
                           enum attempt_charge charge, struct gov_actual *ret)
{
    const struct attempt_reservation *r = &a->reservation;
    int64_t input = (int64_t)partial->input_tokens, reported = (int64_t)partial->output_tokens;
    int64_t output =
        charge == CHARGE_BOUND ? r->outputs * r->output_bound : cost_output_so_far(a, partial);
    struct bound most;

    output = output > reported ? output : reported;
    cost_of_usage(a, partial, ret);
    attempt_bound_set(&most,
                      ret->cost.amount[UNIT_USD] + cost_at_most(a, input, output) -
                          cost_at_most(a, input, reported),
                      input, output);
    if (charge == CHARGE_BOUND || r->hosted.name != NULL) {
        cost_add_further_runs(a, output, &most);
    }
    for (size_t i = 0; i < UNIT_N_; i++) { /* Only what was reported may exceed the reservation. */
        ret->cost.amount[i] =
            r->hard ? i128_max(ret->cost.amount[i], i128_min(most.amount[i], r->bound.amount[i]))
                    : most.amount[i];
    }
}

static void cost_of_charge(struct attempt *a, enum attempt_charge charge,
                           const struct chat_usage *u, struct gov_actual *ret)
{
    const struct chat_usage *partial;

    if (charge == CHARGE_NOTHING) {
        return;
    }
    if (charge == CHARGE_USAGE) {
        cost_of_usage(a, u, ret);
        attempt_meter_learn(a, u->output_tokens);
        if (a->dialect == DIALECT_ANTHROPIC) { /* Cache reads are exempt from its rate limits. */
            a->permits.uncounted = (int64_t)u->cache_read_tokens;
        }
        if (a->reservation.sizing != NULL) {
            sizing_prompt_learn(a->reservation.sizing, u);
        }
        return;
    }
    partial =
        u != NULL && !attempt_is_passthrough(a) ? answer_partial_usage(a->relay.parser) : NULL;
    if (partial != NULL) {
        cost_of_broken(a, partial, charge, ret);
    } else if (charge == CHARGE_BOUND) {
        ret->cost = a->reservation.bound;
    } else {
        uint64_t output = u == NULL ? 0 : attempt_output_seen(a);
        output += u != NULL && cost_needs_hidden_output(a) ? cost_hidden_output(a) : 0;
        attempt_bound_late(a);
        cost_of_seen(a, u, output + CANCEL_MARGIN_TOKENS, ret);
    }
    cost_set_tokens(ret);
}

/* For a model that is priced per request, the cost is exact without any usage. */
static bool cost_is_fee(const struct attempt *a, const struct gov_actual *actual)
{
    return attempt_is_passthrough(a) && a->price != NULL &&
           actual->cost.amount[UNIT_USD] == attempt_fees(a, NULL);
}

/* Whether the response has images whose tokens it does not report. */
static bool cost_has_estimate(const struct chat_usage *u)
{
    return usage_has_image(&u->tools) && !u->tools.image_told && !u->cost_told;
}

static void attempt_log_cost(struct attempt *a, const struct chat_usage *u,
                             const struct gov_actual *actual)
{
    const struct req_cost cost = {
        .pusd = actual->cost.amount[UNIT_USD],
        .input_tokens = actual->input_tokens,
        .cached_tokens = actual->cached_tokens,
        .output_tokens = actual->output_tokens,
        .saved_pusd = actual->cached_tokens > 0 && u != NULL ? cost_discount_pusd(a, u) : 0};

    if (a->req != NULL) {
        req_add_cost(a->req, &cost);
    } else {
        a->late.cost = cost;
    }
}

void attempt_settle(struct attempt *a, enum attempt_charge charge, bool error)
{
    struct gov_actual actual = {.error = error};
    const struct chat_usage *u =
        a->relay.parser != NULL ? chat_answer_usage(a->relay.parser) : NULL;
    struct reservation *r = a->reservation.open;

    RESPONSE_FILTER_EACH (it, a, on_settle) {
        if (it->filter->on_settle(it->state, &charge)) {
            return;
        }
    }
    ASSERT(r != NULL);
    if (charge == CHARGE_USAGE && (u == NULL || !cost_is_reported(a, u))) {
        charge = u != NULL && u->odd ? CHARGE_BOUND : CHARGE_OBSERVED;
    }
    if (charge == CHARGE_BOUND && !a->reservation.hard) { /* No bound was computed. */
        charge = CHARGE_OBSERVED;
    }
    cost_of_charge(a, charge, u, &actual);
    sizing_end(a);
    if (a->byok) { /* The provider bills the client directly. */
        actual.cost.amount[UNIT_USD] = 0;
    }
    actual.is_bound = charge == CHARGE_USAGE      ? cost_has_estimate(u)
                      : charge == CHARGE_OBSERVED ? !cost_is_fee(a, &actual)
                                                  : charge == CHARGE_BOUND;
    actual.is_unpriced = charge != CHARGE_NOTHING && a->price == NULL && !a->byok &&
                         !(charge == CHARGE_USAGE && u->cost_told);
    if (actual.is_unpriced) {
        attempt_warn_unpriced(a);
    }
    a->reservation.open = NULL;
    permit_hold_end(&a->permits, &actual.cost);
    attempt_log_cost(a, u, &actual);
    gov_settle(a->worker->gov, r, &actual);
}
