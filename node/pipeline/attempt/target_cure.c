#include "node/pipeline/attempt/target_cure.h"

#include "node/gov/view/models/view_names.h"
#include "node/pipeline/request/key_cure.h"
#include "node/pricing/price.h"

const char *target_cure_prices(struct attempt *a)
{
    const struct fitness_target target = attempt_fitness_target(a);
    const bool reads = a->api->output == CALL_OUTPUT_TEXT;
    struct model_profile p;
    bool writes;

    fitness_profile(&target, &p);
    writes = reads && (p.cache == PROFILE_CACHE_MARKS || p.cache_breakpoints ||
                       p.cache_takes_marks || a->dialect == DIALECT_ANTHROPIC);
    return arena_printf(&a->arena, "input_usd_per_mtok=PRICE output_usd_per_mtok=PRICE%s%s",
                        reads ? " cache_read_usd_per_mtok=PRICE" : "",
                        writes ? " cache_write_usd_per_mtok=PRICE cache_write_1h_usd_per_mtok=PRICE"
                               : "");
}

void target_cure_model(struct attempt *a, const char *changes)
{
    const struct req *r = a->req;
    const struct slice name =
        slice_str(arena_printf(r->arena, "%.*s/%.*s", SLICE_FMT(a->candidate.provider->name),
                               SLICE_FMT(a->candidate.model)));

    if (key_cure_is_name(name)) {
        a->call->last_error.cure = key_cure_of_target(r, "With the vendor's figures, an admin",
                                                      cure_set(r->arena, "model", name, changes));
    }
}

void target_cure_tier(struct attempt *a)
{
    const struct chat_facts *f = a->translation.facts;
    const struct vendor *v = a->candidate.provider->biller;
    const char *prices = arena_printf(&a->arena, "%s ", target_cure_prices(a));

    if (f->tier_odd) {
        if (f->odd_tier[0] != 0 && a->price != NULL) {
            target_cure_model(a,
                              arena_printf(&a->arena, "tier_multipliers.%s=FACTOR", f->odd_tier));
        }
        return;
    }
    if (a->price != NULL && (a->price->source.n == 0 || a->price->same_as.n > 0)) {
        prices = ""; /* Its resource has them. */
    } else if (a->price != NULL && v != NULL && !view_price_is_of_provider(a->price)) {
        prices = arena_printf(&a->arena, "same_as=%s/%s ", v->name,
                              cure_quote(&a->arena, a->candidate.model));
    }
    target_cure_model(
        a, arena_printf(&a->arena, "%s%s_multiplier=FACTOR", prices,
                        f->tier == USAGE_TIER_ULTRAFAST ? "ultrafast" : price_tier_name(f->tier)));
}

/* The new route has the name that the client uses, so the client need not change. */
static const char *target_new_route(const struct req *r, const struct candidate *c)
{
    const char *changes;

    if (!key_cure_is_name(c->named) || !key_cure_is_name(c->model) ||
        view_route_find(r->view, c->named) != NULL) {
        return NULL;
    }
    changes = arena_printf(r->arena, "targets.0.provider=%s targets.0.model=%s unsupported=drop",
                           cure_quote(r->arena, c->provider->name), cure_quote(r->arena, c->model));
    /* A list that allows provider/model also allows its bare name, but not a route of that name. */
    return cure_both(r->arena, cure_set(r->arena, "route", c->named, changes),
                     key_cure_model_command(r, c->named));
}

void target_cure_drop(struct attempt *a)
{
    const struct candidate *c = &a->candidate;
    const struct req *r = a->req;
    const char *who = "To have a route drop such parameters, an admin";

    if (c->route == NULL && slice_eq(c->named, c->model)) {
        who = "To have a route drop such parameters (other keys and teams with a list of models "
              "must then list the route too), an admin";
    }
    a->call->last_error.cure = key_cure_of_target(
        r, who,
        c->route != NULL ? cure_set(r->arena, "route", c->route->name, "unsupported=drop")
                         : target_new_route(r, c));
}
