#include "node/gov/view/models/view_book.h"

#include "base/text/split.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/models/view_output.h"
#include "node/gov/view/view_i.h"

/* Prices depend on a provider's address and vendor, but not on its credentials. */
static void book_add_provider(struct view_table *t, struct slice name,
                              const struct spec_provider *spec)
{
    struct view_provider *p = arena_zalloc(&t->arena, sizeof *p);
    struct errmsg err = {{0}};

    p->name = arena_slice(&t->arena, name);
    p->spec = *spec;
    if (spec->base_url.n > 0) {
        (void)url_parse(spec->base_url, &p->url, &err);
    }
    view_vendor(p);
    (void)strmap_put(&t->map, name, p);
}

struct view_book view_book_new(const struct fsm *f, enum catalogue_variant variant)
{
    struct view_table *providers = view_table_new(0);
    struct spec s;

    for (struct resource r = {0}; fsm_next(f, KIND_PROVIDER, &r);) {
        if (view_parse(&providers->arena, &r, &s)) {
            book_add_provider(providers, r.name, &s.provider);
        }
    }
    if (strmap_get(&providers->map, SLICE("sim")) == NULL) {
        book_add_provider(providers, SLICE("sim"),
                          &(struct spec_provider){.dialect = SPEC_DIALECT_SIM});
    }
    return (struct view_book){providers, view_build_models(f, providers, variant, 0)};
}

struct view_book view_book_of(const struct view *v)
{
    return (struct view_book){NULL, view_table_ref(v->models)};
}

bool view_book_is_of(const struct view_book *b, const struct view *v)
{
    return b->models == v->models;
}

struct view_book view_book_share(const struct view_book *b)
{
    return (struct view_book){NULL, view_table_ref(b->models)};
}

void view_book_deinit(struct view_book *b)
{
    view_table_unref(b->models);
    view_table_unref(b->providers);
    *b = (struct view_book){NULL, NULL};
}

const struct spec_model *view_book_price(const struct view_book *b, struct slice provider,
                                         struct slice model, int64_t now_ms)
{
    return view_model_now(view_table_model(b->models, provider, model), now_ms);
}

const struct spec_model *view_book_held_price(const struct view_book *b, struct slice provider,
                                              struct slice model, int64_t now_ms)
{
    const struct view_table *t = b->models->held != NULL ? b->models->held : b->models;

    return view_model_now(view_table_model(t, provider, model), now_ms);
}

bool view_book_has_held(const struct view *v)
{
    return v->models->held != NULL;
}

const struct spec_model *view_book_held_in(const struct view *v, struct slice provider,
                                           struct slice model, int64_t now_ms)
{
    return view_model_now(view_table_model(v->models->held, provider, model), now_ms);
}

const struct view_provider *view_book_provider(const struct view_book *b, struct slice name)
{
    return strmap_get(&b->providers->map, name);
}

void view_book_profile(const struct view_book *b, const struct view_provider *p, struct slice model,
                       struct model_profile *ret)
{
    view_profile_make(b->models, p, DIALECT_OPENAI, model, ret);
}

bool view_book_has_vendor(const struct view_book *b, struct slice vendor)
{
    return strmap_get(&b->models->profiles, vendor) != NULL;
}

bool view_book_follows(const struct view_book *b, const struct view_provider *p, struct slice model,
                       struct slice vendor, struct slice row)
{
    const struct spec_model *m = view_table_listed(b->models, p->name, model);
    const struct slice region = catalogue_region(row);
    struct slice own = view_list_vendor(p);

    if (m != NULL && m->source.n == 0) {
        return false; /* A resource states it. */
    }
    if (m != NULL && m->same_as.n > 0) {
        model = m->same_as;
        own = split_next(&model, '/');
    } else if (region.n > 0 && slice_search(p->vendor_host, region) < p->vendor_host.n) {
        row = slice_of(row.p + region.n + 1, row.n - region.n - 1);
    }
    while (!slice_eq(model, row) && catalogue_family(model).n < model.n) {
        model = catalogue_family(model);
    }
    return slice_eq(own, vendor) && slice_eq(model, row);
}
