/* What a response did cost: by its usage, or at most if that is missing.
 *
 * Without final usage, the estimate is what is known, plus the further tokens at their highest
 * prices, plus fees. It is cut to the reservation, but never below what is known. A stream has
 * reported 0.02 USD, and 1,000 tokens at 10 USD per million follow before it breaks. The
 * estimate is 0.03, or 0.025 if only that much was reserved. */
#include "base/check.h"
#include "node/pricing/quote.h"

/* --- reported usage --- */

/* A router's own prices are the highest that it can choose, and include its fee. */
static i128 cost_router_fee(const struct quote_prices *p, const struct quote_usage *u)
{
    return p->listed != NULL && u->model != NULL && !u->model->routes
               ? (i128)u->reported->input_tokens * p->listed->router_fee_pusd
               : 0;
}

static i128 cost_listed(const struct quote_prices *p, const struct quote_usage *u)
{
    const struct chat_usage *reported = u->reported;
    i128 usd = u->fees;

    if (u->model == NULL) {
        return 0;
    }
    for (size_t i = 0; i < reported->n_parts; i++) {
        usd += price_of_part(u->parts[i], reported, &reported->parts[i], u->long_cache);
    }
    if (reported->citation_tokens > 0 || u->has_units) {
        usd += price_of_extras(u->model, reported);
    }
    return usd + cost_router_fee(p, u);
}

/* Own prices replace those of the tokens, unless the client has let another model produce them. */
static i128 cost_own_charge(const struct quote_prices *p, const struct quote_usage *u)
{
    const struct chat_usage *reported = u->reported;
    i128 rest = cost_listed(p, u) - cost_router_fee(p, u), charged = p->tariff->own->request_pusd;

    for (size_t i = 0; i < reported->n_parts; i++) {
        const struct usage_part *part = &reported->parts[i];
        const struct spec_model *listed = u->parts[i];
        if (listed == NULL || listed == p->listed || !u->may_be_other) {
            charged += price_of_part(p->tariff->own, reported, part, u->long_cache);
            rest -= listed != NULL ? price_of_part(listed, reported, part, u->long_cache) : 0;
        }
    }
    return charged + tariff_charge(p->tariff, rest);
}

/* Completes @c, which has the list price or the provider's figure. */
static void cost_rate(const struct quote_prices *p, const struct quote_usage *u,
                      struct quote_cost *c)
{
    const struct tariff *t = p->tariff;
    i128 list = c->total.amount[UNIT_USD], cost = tariff_cost(t, list);

    if (u->reported->cost_told && t->reports_net) {
        cost = list;
        list = t->terms.discount_ppm > 0 ? i128_max(cost, cost_listed(p, u)) : cost;
    }
    c->total.amount[UNIT_USD] = list;
    c->total.to_cost = cost - list;
    c->total.to_charged =
        (t->own != NULL ? cost_own_charge(p, u) : tariff_charge_net(t, list, cost)) - list;
    c->cache_write = tariff_cost(t, c->cache_write);
    c->tool_fees = tariff_cost(t, c->tool_fees);
}

struct quote_cost quote_cost(const struct quote_prices *p, const struct quote_usage *u)
{
    const struct chat_usage *reported = u->reported;
    struct quote_cost c;

    /* The provider knows best. */
    quote_set(&c.total, reported->cost_told ? reported->cost_pusd : cost_listed(p, u),
              (int64_t)reported->input_tokens, (int64_t)reported->output_tokens);
    c.cache_write = c.tool_fees = 0;
    if (!reported->cost_told && u->model != NULL) {
        c.tool_fees = u->fees - u->model->request_pusd;
        for (size_t i = 0; reported->cache_write_tokens > 0 && i < reported->n_parts; i++) {
            c.cache_write +=
                price_of_cache_writes(u->parts[i], reported, &reported->parts[i], u->long_cache);
        }
        ASSERT(c.cache_write + c.tool_fees <= c.total.amount[UNIT_USD]);
    }
    if (p->tariff != NULL) {
        cost_rate(p, u, &c);
    }
    ASSERT(bound_counted(&c.total, COUNTED_COST) >= 0 && c.total.to_cost <= 0);
    ASSERT(bound_counted(&c.total, COUNTED_CHARGED) >= 0);
    return c;
}

/* --- missing usage --- */

static i128 cost_at_most(const struct quote_facts *f, const struct quote_prices *p, int64_t input,
                         int64_t output)
{
    return p->listed != NULL ? price_max(p->listed, &f->terms, input, output) : 0;
}

/* Adds all that is quoted beside the first run, which only the end of a response accounts for. */
static void cost_add_further(const struct quote_facts *f, const struct quote_prices *p,
                             struct quote_policy policy, int64_t output, struct bound *cost)
{
    const struct quote_prices approved = {p->listed, .tariff = p->tariff, .margin = p->margin};
    struct quote_facts rest = *f;
    struct bound all, first;

    rest.prompt = 0;
    rest.metered = true;
    rest.metered_output = output;
    all = quote(&rest, &approved, policy);
    quote_set(&first, cost_at_most(f, p, 0, output) + f->fees, 0, output);
    all = quote_excess(&all, &first);
    quote_add(cost, &all, 1);
}

/* Limits @estimate to the reservation, but not below what is known. */
static i128 cost_within(const struct quote_unreported *u, i128 known, i128 estimate, i128 reserved)
{
    return i128_max(known, u->reserved != NULL ? i128_min(estimate, reserved) : estimate);
}

struct bound quote_estimate(const struct quote_facts *f, const struct quote_prices *p,
                            struct quote_policy policy, const struct quote_unreported *u)
{
    static const struct bound nothing;
    const struct bound *known = u->known != NULL ? u->known : &nothing;
    const struct bound *reserved = u->reserved != NULL ? u->reserved : &nothing;
    const int64_t reported = i128_to_i64_sat(known->amount[UNIT_OUTPUT_TOKENS]);
    const i128 paid = u->known != NULL ? cost_at_most(f, p, u->input, reported) : 0;
    const i128 tool_fees = policy.allows == ALLOWANCE_NONE ? f->tool_fees : 0;
    struct bound most, more;
    i128 cost, charged;

    quote_set(&most,
              known->amount[UNIT_USD] + cost_at_most(f, p, u->input, u->output) - paid + u->fees,
              u->input, u->output);
    if (u->ran_further) {
        cost_add_further(f, p, policy, u->output, &most);
    }
    for (size_t i = 0; i < UNIT_N_; i++) {
        most.amount[i] = cost_within(u, known->amount[i], most.amount[i], reserved->amount[i]);
    }
    if (p->tariff == NULL) {
        return most;
    }
    /* Own prices need not guess the tokens that are known. */
    more = quote_excess(&most, known);
    quote_rate(f, p, f->fees + f->further.amount[UNIT_USD] + tool_fees, &more);
    if (p->tariff->own != NULL && u->known != NULL) {
        more.to_charged -= p->tariff->own->request_pusd;
    }
    cost = bound_counted(known, COUNTED_COST);
    charged = bound_counted(known, COUNTED_CHARGED);
    cost = cost_within(u, cost, cost + bound_counted(&more, COUNTED_COST),
                       bound_counted(reserved, COUNTED_COST));
    charged = cost_within(u, charged, charged + bound_counted(&more, COUNTED_CHARGED),
                          bound_counted(reserved, COUNTED_CHARGED));
    most.to_cost = cost - most.amount[UNIT_USD];
    most.to_charged = charged - most.amount[UNIT_USD];
    return most;
}
