/* Builds the plan for a client that sets fallbacks, provider order, price limits or weights in its
 * request, as other gateways allow. */
#include "node/policy/filters/compat.h"

static bool routing_lists(const struct compat_names *names, const struct view_provider *p)
{
    for (size_t i = 0; i < names->n; i++) {
        struct slice name = compat_vendor_name(names->v[i]);
        if (slice_eq(name, p->name) ||
            (p->vendor != NULL && slice_eq(name, slice_str(p->vendor->name)))) {
            return true;
        }
    }
    return false;
}

/* Returns the position of @p in the client's provider order. */
static size_t routing_rank(const struct compat_options *h, const struct view_provider *p)
{
    size_t i = 0;

    while (i < h->order.n &&
           !routing_lists(&(const struct compat_names){.v = {h->order.v[i]}, .n = 1}, p)) {
        i++;
    }
    return i;
}

/* An unknown price fails the limit. The body's size in bytes bounds its tokens, and so the price
 * tier. */
static bool routing_affords(const struct compat_options *h, const struct route_request *q,
                            const struct candidate *c)
{
    const struct spec_model *m = view_model_find(q->view, c->provider->name, c->model, q->wall_ms);
    const struct spec_price *p;

    if (m == NULL) {
        return false;
    }
    p = &m->price;
    for (const struct spec_model *tier = m;
         tier != NULL && tier->long_above > 0 && q->chat->body_bytes > (uint64_t)tier->long_above;
         tier = tier->longer) {
        p = &tier->long_price;
    }
    return p->input_pusd <= h->max_price.input_pusd && p->output_pusd <= h->max_price.output_pusd &&
           m->request_pusd <= h->max_price.request_pusd;
}

static bool routing_allows(const struct compat_options *h, const struct route_request *q,
                           const struct candidate *c)
{
    return (h->only.n == 0 || routing_lists(&h->only, c->provider)) &&
           !routing_lists(&h->ignore, c->provider) &&
           (!h->max_price.is_set || routing_affords(h, q, c));
}

static void routing_add(struct req *r, struct compat_options *h, const struct route_request *q,
                        struct slice model, struct route_plan *all)
{

    const struct spec_labels wants = {.of = h->wants, .n = h->n_wants};
    struct route_request query = *q;
    struct route_plan one;

    query.model = model;
    query.sort = h->sort == COMPAT_UNSORTED   ? ROUTE_AS_CONFIGURED
                 : h->sort == COMPAT_BY_PRICE ? ROUTE_BY_COST
                                              : ROUTE_BY_LATENCY;
    query.wants = &wants;
    if (!view_key_allows_model(r->caller.key, model) || route_plan(&query, r->arena, &one) != 0) {
        return;
    }
    all->unmet = all->unmet.n > 0 ? all->unmet : one.unmet;
    for (size_t i = 0; i < one.n && all->n < ROUTE_PLAN_MAX; i++) {
        if (routing_allows(h, q, &one.candidates[i])) {
            all->candidates[all->n++] = one.candidates[i];
        }
    }
    all->retries_max = one.retries_max > all->retries_max ? one.retries_max : all->retries_max;
    all->route = all->route != NULL ? all->route : one.route;
    all->timeouts = all->n == one.n ? one.timeouts : all->timeouts; /* The first model's apply. */
}

static void routing_sort(const struct compat_options *h, struct route_plan *p)
{
    for (size_t i = 1; h->order.n > 0 && i < p->n; i++) { /* A stable insertion sort. */
        struct candidate c = p->candidates[i];
        size_t rank = routing_rank(h, c.provider), at = i;
        for (; at > 0 && routing_rank(h, p->candidates[at - 1].provider) > rank; at--) {
            p->candidates[at] = p->candidates[at - 1];
        }
        p->candidates[at] = c;
    }
}

/* Picks the first target at random, by weight. */
static size_t routing_draw(struct req *r, const struct compat_options *h)
{

    uint64_t sum = 0, at;
    size_t i = 0;

    for (size_t k = 0; k < h->targets.n; k++) {
        sum += h->weights[k];
    }
    if (!h->balanced || sum == 0) {
        return 0;
    }
    for (at = rng_below(&r->worker->rng, sum); at >= h->weights[i]; i++) {
        at -= h->weights[i];
    }
    return i;
}

static void routing_add_targets(struct req *r, struct compat_options *h,
                                const struct route_request *q, struct slice model,
                                struct route_plan *all)
{

    size_t first = routing_draw(r, h);

    for (size_t i = 0; i < h->targets.n; i++) {
        struct slice target = h->targets.v[(first + i) % h->targets.n];
        routing_add(r, h, q,
                    slice_ends(target, SLICE("/")) ? slice_str(arena_join(r->arena, target, model))
                                                   : target,
                    all);
    }
}

static int routing_plan(struct req *r, struct compat_options *h, const struct route_request *q)
{
    struct call *call = call_of(r);

    struct route_plan all = {0};
    size_t slash = slice_find(q->model, '/');

    if (h->targets.n + h->models.n + h->order.n + h->only.n + h->ignore.n + h->n_wants == 0 &&
        !h->exact && !h->max_price.is_set && h->sort == COMPAT_UNSORTED) {
        int rv = route_plan(q, r->arena, &call->plan);
        call->plan.retries_max = h->retries >= 0 ? (unsigned)h->retries : call->plan.retries_max;
        return rv;
    }
    all.candidates = arena_alloc(r->arena, ROUTE_PLAN_MAX * sizeof *all.candidates);
    if (h->targets.n > 0) {
        routing_add_targets(r, h, q,
                            slash < q->model.n
                                ? slice_of(q->model.p + slash + 1, q->model.n - slash - 1)
                                : q->model,
                            &all);
    } else {
        routing_add(r, h, q, q->model, &all);
    }
    for (size_t i = 0; i < h->models.n; i++) {
        struct slice other = compat_model_name(h, h->models.v[i]);
        if (!slice_eq(other, q->model)) {
            routing_add(r, h, q, other, &all);
        }
    }
    if (all.n == 0) {
        (void)req_fail(r, 400, "invalid_request",
                       "None of the models and providers that the request names can be "
                       "used%s%.*s.",
                       all.unmet.n > 0       ? ": they lack the label "
                       : h->max_price.is_set ? " within provider.max_price"
                                             : "",
                       SLICE_FMT(all.unmet));
        return Q_EPERM;
    }
    routing_sort(h, &all);
    if (h->exact) {
        all.retries_max = 0;
    } else if (h->retries >= 0) {
        all.retries_max = (unsigned)h->retries;
    } else if (all.n > all.retries_max + 1) {
        all.retries_max = (unsigned)all.n - 1;
    }
    all.n_all = all.n;
    call->plan = all;
    return 0;
}

/* A budget's cheaper route must still respect the providers that the client has excluded. */
static int routing_plan_near_end(struct req *r, struct compat_options *h,
                                 const struct route_request *q)
{
    struct call *call = call_of(r);

    const struct spec_labels wants = {.of = h->wants, .n = h->n_wants};
    struct route_request query = *q;
    struct route_plan one;
    size_t n = 0;
    int rv;

    query.wants = &wants;
    rv = h->exact ? Q_ENOTFOUND : route_plan(&query, r->arena, &one);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < one.n; i++) {
        if (routing_allows(h, q, &one.candidates[i])) {
            one.candidates[n++] = one.candidates[i];
        }
    }
    one.n = n;
    one.n_all = n;
    call->plan = one;
    return 0;
}

int compat_filter_plan(void *state, const struct route_request *q, bool near_end)
{
    struct compat_state *s = state;

    return near_end ? routing_plan_near_end(s->req, s->options, q)
                    : routing_plan(s->req, s->options, q);
}
