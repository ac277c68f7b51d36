/* Rate limits in a view. Those that operators write, providers' own and learned ones are few, and
 * are a table that is built again when one changes. Those that `each` or a portal makes come with
 * every new user, so they are followed one by one, as budgets are (view_scope.c). */
#include "base/body/body.h"
#include "base/capacity/memory_count.h"
#include "base/mem.h"
#include "node/gov/permit/permit_class.h"
#include "node/gov/view/coverage.h"
#include "node/gov/view/view_i.h"

static const struct spec_shares view_no_shares;

/* A portal's limits have annotations. Searches for `each` and for tags read only the table. */
static bool view_limit_is_followed(const struct resource *r, const struct spec_limit *s)
{
    const struct spec_match *m = &s->match;

    return spec_is_child(r->name) || (match_only(m->team).n + m->key.n + m->user.n > 0 &&
                                      s->each.n + m->n_tags + m->provider.n == 0 &&
                                      body_may_have(body_of_text(r->spec), ANNOTATIONS));
}

static void view_limit_free(void *entry)
{
    struct view_limit *l = entry;

    for (size_t i = 0; i < l->n; i++) {
        permit_unref(l->permits[i]);
    }
}

static void view_limit_fill(struct view_builder *b, struct view_limit *l, enum kind owner,
                            struct slice name, const struct spec_limit *spec)
{
    l->owner = owner;
    l->pub.name = name;
    l->pub.spec.match = spec->match;
    l->pub.spec.each = spec->each;
    l->pub.spec.of = spec->of;
    l->pub.spec.on_loss = spec->on_loss == SPEC_LOSS_OPEN ? BUDGET_LOSS_OPEN : BUDGET_LOSS_STATIC;
    for (int m = 0; m < METER_N_; m++) {
        if (spec->rates.of[m] >= 0 && spec->each.n == 0) {
            l->permits[l->n++] = view_permit(b, owner, name, (enum meter)m, spec);
        }
    }
}

static struct view_limit *view_add_limit(struct view_builder *b, struct view_table *t,
                                         enum kind owner, struct slice name,
                                         const struct spec_limit *spec)
{
    struct view_limit *l = arena_zalloc(&t->arena, sizeof *l);
    char bytes[PERMIT_KEY_BYTES];

    view_limit_fill(b, l, owner, name, spec);
    l->of_each = spec->each.n > 0 ? arena_dup(&t->arena, spec, sizeof *spec) : NULL;
    (void)strmap_put(&t->map, permit_key(bytes, owner, METER_CONCURRENCY, name), l);
    return l;
}

uint64_t view_learned_stamp(const struct fsm *f)
{
    uint64_t stamp = 0;

    for (const struct permit_pool *p = NULL; (p = permit_learned_next(f, p)) != NULL;) {
        stamp += p->live ? slice_hash(p->key, (uint64_t)p->limit) : 0;
    }
    return stamp;
}

/* What answers have told of models. */
static void view_add_learned(struct view_builder *b, struct view_table *t, const struct fsm *f,
                             const struct view_table *providers)
{
    const struct permit_pool *p = NULL;

    while ((p = permit_learned_next(f, p)) != NULL) {
        size_t slash = slice_find(p->name, '/');
        const struct view_provider *provider;
        struct spec_limit spec = {.on_loss = SPEC_LOSS_STATIC};
        struct view_limit *l;
        struct slice name;
        if (!p->live || slash == p->name.n) {
            continue;
        }
        l = arena_zalloc(&t->arena, sizeof *l);
        name = arena_slice(&t->arena, p->name);
        l->owner = KIND_MODEL;
        l->pub.name = name;
        l->pub.spec.match.provider = slice_of(name.p, slash);
        l->pub.spec.match.model = slice_of(name.p + slash + 1, name.n - slash - 1);
        provider = strmap_get(&providers->map, l->pub.spec.match.provider);
        spec.rates.of[p->meter] = p->limit;
        spec.rates.estimates = provider != NULL && provider->spec.rates.estimates;
        l->permits[l->n++] = view_permit(b, KIND_MODEL, name, p->meter, &spec);
        (void)strmap_put(&t->map, p->key, l);
    }
}

/* A provider's shares divide every limit that describes its capacity. */
static void view_divide_limit(const struct view_limit *l, const struct view_table *providers)
{
    const struct spec_budget *spec = &l->pub.spec;
    const struct view_provider *p = spec_shares_cover(&spec->match, spec->each)
                                        ? strmap_get(&providers->map, spec->match.provider)
                                        : NULL;

    for (size_t i = 0; i < l->n; i++) {
        permit_classes_set(l->permits[i], p != NULL ? &p->spec.shares : &view_no_shares,
                           p != NULL && (atomic_load(&l->permits[i]->queue_ms) > 0 ||
                                         spec_shares_queue(&p->spec.shares, p->spec.queue_ms)));
    }
}

struct view_table *view_build_limits(struct view_builder *b, const struct fsm *f,
                                     const struct view *v, uint64_t stamp)
{
    const struct view_table *providers = v->providers;
    struct view_table *t = view_table_new(stamp);
    char past[NAME_BYTES_MAX + 1];
    struct strmap_entry *e;
    struct spec s;

    t->entry_free = view_limit_free;
    for (struct resource r = {0}; fsm_next(f, KIND_LIMIT, &r);) {
        if (spec_is_child(r.name)) {
            r.name = fsm_each_past(r.name, past);
        } else if (view_parse(&t->arena, &r, &s) && !view_limit_is_followed(&r, &s.limit)) {
            struct view_limit *l =
                view_add_limit(b, t, KIND_LIMIT, arena_slice(&t->arena, r.name), &s.limit);
            l->pub.revision = r.revision;
            l->pub.coverage = coverage_find(v, KIND_LIMIT, r.name);
        }
    }
    for (size_t i = 0; (e = strmap_next(&providers->map, &i)) != NULL;) {
        const struct view_provider *p = e->value;
        struct slice name = arena_slice(&t->arena, p->name);
        const struct spec_limit own = {.match = {.provider = name}, .rates = p->spec.rates};
        if (p->spec.rates.n > 0) {
            (void)view_add_limit(b, t, KIND_PROVIDER, name, &own);
        }
    }
    view_add_learned(b, t, f, providers);
    for (size_t i = 0; (e = strmap_next(&t->map, &i)) != NULL;) {
        const struct view_limit *l = e->value;
        char name[VIEW_LIST_NAME_BYTES];
        view_divide_limit(l, providers);
        (void)view_list_edit(&t->lists, view_list_of(&l->pub.spec.match, name), SLICE(""), &l->pub);
    }
    return t;
}

/* --- the limits that are followed --- */

static void view_limit_ref(const struct view_budget *b)
{
    struct view_limit_entry *e = (struct view_limit_entry *)(void *)(uintptr_t)b;

    atomic_fetch_add_explicit(&e->refs, 1, memory_order_relaxed);
}

static void view_limit_unref(const struct view_budget *b)
{
    struct view_limit_entry *e = (struct view_limit_entry *)(void *)(uintptr_t)b;

    if (atomic_fetch_sub_explicit(&e->refs, 1, memory_order_acq_rel) == 1) {
        view_limit_free(&e->limit);
        mem_free(memory_count_out(METRIC_memory_accounts_bytes, e));
    }
}

static void view_limit_list_free(struct pmap_entry *e)
{
    const struct view_list *l = CONTAINER_OF(e, struct view_list, e);

    for (size_t i = 0; i < l->n; i++) {
        view_limit_unref(l->budgets[i]);
    }
    view_list_free(e);
}

void view_limits_init(struct view_lists *l)
{
    view_lists_init(l, view_limit_ref, view_limit_list_free);
}

/* Parses @r, which may be NULL, and returns whether it is followed. If not, the table is stale. */
static bool view_limit_read(struct view_follow *s, struct arena *a, const struct resource *r,
                            struct spec *ret)
{
    const bool is_followed =
        r != NULL && view_parse(a, r, ret) && view_limit_is_followed(r, &ret->limit);

    s->limit_changes += r != NULL && !is_followed;
    return is_followed;
}

void view_limits_change(struct view_follow *s, const struct resource *was,
                        const struct resource *is)
{
    char text[VIEW_LIST_NAME_BYTES];
    struct arena arena;
    struct spec spec;

    arena_init(&arena, &s->pool);
    if (view_limit_read(s, &arena, was, &spec)) {
        (void)view_list_edit(&s->now.limits, view_list_of(&spec.limit.match, text), was->name,
                             NULL);
    }
    if (view_limit_read(s, &arena, is, &spec)) {
        struct view_limit limit = {.pub.revision = is->revision};
        const struct view_budget *added;

        view_limit_fill(s->builder, &limit, KIND_LIMIT, is->name, &spec.limit);
        limit.pub.coverage =
            coverage_add(&s->now, KIND_LIMIT, is->name, is->revision, &spec.limit.match);
        for (size_t i = 0; i < limit.n; i++) { /* It may have matched a provider before. */
            permit_classes_set(limit.permits[i], &view_no_shares, false);
        }
        added = &view_limit_pack(&limit)->limit.pub;
        (void)view_list_edit(&s->now.limits, view_list_of(&spec.limit.match, text), is->name,
                             added);
        view_limit_unref(added);
    }
    s->changed = true;
    arena_deinit(&arena);
}
