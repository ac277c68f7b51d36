/* Warns of a pattern of models that fits nothing, or that misses its model at some host. */
#include "base/text/split.h"
#include "node/admin/advice/advice_i.h"
#include "node/gov/view/catalogue.h"
#include "node/gov/view/models/view_identity.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/models/view_rates.h"

/* Price lists have thousands of names. Beyond this, a change's patterns are assumed to fit. */
#define PATTERN_COMPARISONS_MAX 50000

struct pattern_search {
    struct advice *advice;
    const struct view *view;
    const struct spec_match *match;
    struct slice provider;      /* Of the price list that is being searched. */
    const struct spec *literal; /* The resource, if its patterns see no other names. */
    bool fits;
    const char *missed; /* A target that only its other names match. */
};

static bool pattern_try(struct pattern_search *s, struct slice provider, struct slice model)
{
    s->fits = s->fits || s->advice->n_comparisons++ > PATTERN_COMPARISONS_MAX ||
              view_matches_spelling(s->match, model, provider, model) ||
              (s->literal == NULL && view_matches_identity(s->view, s->match, provider, model));
    return !s->fits;
}

static bool pattern_on_listed(void *search, struct slice id, struct slice owner)
{
    const struct slice provider = split_next(&id, '/');

    return !slice_eq(provider, owner) || pattern_try(search, provider, id);
}

static bool pattern_on_row(void *search, struct slice model, struct slice text)
{
    struct pattern_search *s = search;

    (void)text;
    return pattern_try(s, s->provider, model);
}

/* Whether another entry of a rate card or of a provider's discounts has the model. */
static bool pattern_has_entry(const struct spec *s, struct slice provider, struct slice model)
{
    if (s != NULL && s->kind == KIND_RATECARD) {
        return view_card_rate(&s->ratecard, provider, model, NULL, 0) != NULL;
    }
    return s != NULL && (s->kind != KIND_PROVIDER ||
                         view_discount_ppm(&s->provider, model) != s->provider.discount_ppm);
}

static void pattern_on_target(void *search, struct slice provider, struct slice model,
                              const struct spec_model *price)
{
    struct pattern_search *s = search;

    (void)price;
    if (s->advice->n_comparisons++ > PATTERN_COMPARISONS_MAX ||
        view_matches_spelling(s->match, model, provider, model)) {
        s->fits = true;
    } else if (s->missed == NULL && view_matches_identity(s->view, s->match, provider, model) &&
               !pattern_has_entry(s->literal, provider, model)) {
        s->fits = true;
        s->missed =
            arena_printf(&s->advice->arena, "%.*s/%.*s", SLICE_FMT(provider), SLICE_FMT(model));
    }
}

/* A route that takes every name would hide every typo. */
static bool pattern_fits_route(struct advice *a, struct slice pattern)
{
    for (struct resource r = {0}; fsm_next(a->f, KIND_ROUTE, &r);) {
        if (a->n_comparisons++ > PATTERN_COMPARISONS_MAX || slice_glob(pattern, r.name) ||
            (r.name.n > 1 && slice_glob(r.name, pattern))) {
            return true;
        }
    }
    return false;
}

/* A tool is named SERVER__TOOL, and only its server knows the second part. */
static bool pattern_fits_tool(struct advice *a, struct slice pattern)
{
    bool fits;

    if (slice_starts(pattern, SLICE("mcp/"))) {
        (void)split_next(&pattern, '/');
    }
    const struct slice server = slice_of(pattern.p, slice_search(pattern, SLICE("__")));

    if (server.n == pattern.n && !view_name_is_glob(pattern)) {
        return false;
    }
    fits = slice_glob(server, SLICE(MCP_OWN_SERVER));
    for (struct resource r = {0}; !fits && fsm_next(a->f, KIND_MCP_SERVER, &r);) {
        fits = slice_glob(server, r.name) || (server.n == pattern.n && pattern.p[0] == '*');
    }
    return fits;
}

/* A server without a price list may have any model. It is believed to have those that a rule
 * expects of it by name, and all well-known ones. */
static void pattern_try_providers(struct pattern_search *s)
{
    const struct slice pattern = s->match->model;
    const struct slice first = slice_of(pattern.p, slice_find(pattern, '/'));
    const struct view_provider *p;

    for (size_t at = 0; !s->fits && (p = view_provider_next(s->view, &at)) != NULL;) {
        if (p->spec.dialect != SPEC_DIALECT_SIM && p->biller == NULL) {
            s->provider = p->name;
            s->fits =
                match_lists(s->match->provider, p->name) ||
                (s->match->provider.n == 0 && first.n < pattern.n && slice_glob(first, p->name));
        }
        /* Requests that name no model count under these names. */
        for (struct slice rest = SLICE("files batches responses videos native"); rest.n > 0;) {
            (void)pattern_try(s, p->name, scan_word(&rest));
        }
    }
    for (struct slice rest = SLICE("openai openrouter"); s->provider.n > 0 && rest.n > 0;) {
        catalogue_each(scan_word(&rest), pattern_on_row, s);
    }
}

static void pattern_check(struct advice *a, const char *who, const struct spec_match *m,
                          const struct spec *literal)
{
    struct pattern_search s = {
        .advice = a, .view = advice_names(a), .match = m, .literal = literal};

    /* A rule with exactly a route's name means that route. */
    if (a->n_comparisons > PATTERN_COMPARISONS_MAX || fsm_get(a->f, KIND_ROUTE, m->model, NULL)) {
        return;
    }
    s.fits = pattern_fits_route(a, m->model);
    view_prices_each(s.view, pattern_on_target, &s);
    pattern_try_providers(&s);
    view_models_each(s.view, pattern_on_listed, &s);
    if (!s.fits) {
        advice_sayf(a, "%s %.*s matches no route or known model%s%.*s; check its spelling", who,
                    SLICE_FMT(m->model), m->provider.n > 0 ? " of the provider " : "",
                    SLICE_FMT(m->provider.n > 0 ? m->provider : SLICE("")));
    } else if (s.missed != NULL && literal != NULL) {
        advice_sayf(a,
                    "%s %.*s misses %s, which is such a model under another name; give it an entry "
                    "of its own",
                    who, SLICE_FMT(m->model), s.missed);
    }
}

static void pattern_check_rule(struct advice *a, const char *who, const struct spec_match *m,
                               unsigned applies_to)
{
    if (slice_eq(m->model, SLICE("*")) ||
        ((applies_to & SPEC_APPLIES_TOOLS) != 0 && pattern_fits_tool(a, m->model))) {
        return;
    }
    if (applies_to == SPEC_APPLIES_TOOLS) {
        advice_sayf(a, "%smatch.model %.*s matches no MCP tool; write SERVER__TOOL or SERVER__*",
                    who, SLICE_FMT(m->model));
        return;
    }
    pattern_check(a, arena_printf(&a->arena, "%smatch.model", who), m, NULL);
}

void advice_pattern_of_rule(struct advice *a, const char *who, const struct spec_match *m,
                            unsigned applies_to)
{
    for (struct slice rest = m->model; rest.n > 0;) {
        const struct spec_match one = {.provider = m->provider,
                                       .model = match_next_model(m, &rest)};

        pattern_check_rule(a, who, &one, applies_to);
    }
}

void advice_pattern_of_field(struct advice *a, const char *who, const struct spec *s,
                             struct slice provider, struct slice pattern)
{
    if (pattern.n > 0 && !pattern_fits_tool(a, pattern)) {
        pattern_check(a, arena_printf(&a->arena, "%smodel", who),
                      &(struct spec_match){.provider = provider, .model = pattern}, s);
    }
}
