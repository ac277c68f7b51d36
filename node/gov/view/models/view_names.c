#include "node/gov/view/models/view_names.h"

#include <stdlib.h>
#include <string.h>

#include "node/gov/view/view_i.h"

/* --- patterns --- */

/* Returns the text of @name that the `*` of @pattern matches, or a NULL pointer. */
static struct slice view_pattern_match(struct slice pattern, struct slice name)
{
    const size_t before = slice_find(pattern, '*'), after = pattern.n - before - 1;

    if (name.n < pattern.n || !slice_starts(name, slice_of(pattern.p, before)) ||
        !slice_ends(name, slice_of(pattern.p + before + 1, after))) {
        return (struct slice){NULL, 0};
    }
    return slice_of(name.p + before, name.n - before - after);
}

static const struct view_provider *view_named_provider(const struct view *v, struct slice name)
{
    const size_t slash = slice_find(name, '/');

    return slash + 1 < name.n && !view_provider_is_routed(name)
               ? view_provider_find(v, slice_of(name.p, slash))
               : NULL;
}

static int view_pattern_order(const void *a, const void *b)
{
    const struct slice x = (*(const struct view_route *const *)a)->name;
    const struct slice y = (*(const struct view_route *const *)b)->name;

    return x.n != y.n ? (x.n > y.n ? -1 : 1) : slice_cmp(y, x);
}

void view_patterns_index(struct view_table *routes)
{
    struct strmap_entry *e;

    routes->patterns = (const struct view_route **)arena_alloc(
        &routes->arena, (routes->map.n_live + 1) * sizeof *routes->patterns);
    for (size_t i = 0; (e = strmap_next(&routes->map, &i)) != NULL;) {
        const struct view_route *r = e->value;
        if (spec_is_pattern(r->name)) {
            routes->patterns[routes->n_patterns++] = r;
        }
    }
    qsort((void *)routes->patterns, routes->n_patterns, sizeof *routes->patterns,
          view_pattern_order);
}

const struct view_route *view_route_find(const struct view *v, struct slice name)
{
    const struct view_table *t = v->routes;
    const struct view_route *exact = strmap_get(&t->map, name);
    bool has_provider;

    /* The length limit keeps a target's model within that of a model name. */
    if (exact != NULL || t->n_patterns == 0 || name.n > NAME_BYTES_MAX) {
        return exact;
    }
    has_provider = view_named_provider(v, name) != NULL;
    for (size_t i = 0; i < t->n_patterns; i++) {
        const struct slice pattern = t->patterns[i]->name;
        if ((!has_provider || slice_find(pattern, '/') < slice_find(pattern, '*')) &&
            view_pattern_match(pattern, name).p != NULL) {
            return t->patterns[i];
        }
    }
    return NULL;
}

/* A lone `*` stands for the whole name, without the folder that the pattern may begin with. */
static struct slice view_pattern_fill(struct slice pattern, struct slice name, struct slice model,
                                      struct arena *a)
{
    const size_t star = slice_find(model, '*'), slash = slice_find(pattern, '/');
    const size_t skip = slash < slice_find(pattern, '*') ? slash + 1 : 0;
    const struct slice text =
        model.n == 1 ? slice_of(name.p + skip, name.n - skip) : view_pattern_match(pattern, name);

    return slice_str(arena_printf(a, "%.*s%.*s%.*s", (int)star, model.p, SLICE_FMT(text),
                                  (int)(model.n - star - 1), model.p + star + 1));
}

const struct view_route *view_route_bind(const struct view *v, const struct view_route *found,
                                         struct slice name, struct arena *a)
{
    struct view_route *r;

    if (v->routes->n_patterns == 0 || !spec_is_pattern(found->name)) {
        return found;
    }
    r = arena_dup(a, found, sizeof *r);
    r->targets = arena_zalloc(a, (r->n + 1) * sizeof *r->targets);
    for (size_t i = 0; i < r->n; i++) {
        const struct view_target *from = &found->targets[i];
        struct view_target *t = &r->targets[i];
        struct spec_target *spec = arena_dup(a, from->spec, sizeof *spec);
        if (spec_is_pattern(spec->model)) {
            spec->model = view_pattern_fill(found->name, name, spec->model, a);
        }
        /* The health record is left out: other workers set it, and it depends on the model. */
        t->spec = spec;
        t->provider = from->provider;
        t->route = from->route;
        t->price = view_table_model(v->models, spec->provider, spec->model);
        t->zone = from->zone;
        t->hash = from->hash;
        t->permits = from->permits;
        t->n_permits = from->n_permits;
    }
    return r;
}

/* --- bare names --- */

/* Vendors by how their own models' names begin, so that a new model is found before any list has
 * it. */
static const struct view_vendor_names {
    const char *vendor, *patterns;
} view_makers[] = {
    {"anthropic", "claude-*"},
    {"openai", "gpt-* chatgpt-* codex-* o? o?-* text-embedding-* dall-e-* tts-* whisper-* sora-*"},
    {"gemini", "gemini-*"},
    {"vertex", "gemini-*"},
    {"xai", "grok-*"},
    {"mistral", "mistral-* ministral-* magistral-* codestral-* devstral-*"},
    {"deepseek", "deepseek-*"},
    {"cohere", "command-*"},
};

static bool view_names_have(const struct view_vendor_names *rows, size_t n,
                            const struct view_provider *p, struct slice model)
{
    const struct slice vendor = view_list_vendor(p);

    for (size_t i = 0; i < n; i++) {
        struct slice rest = slice_str(rows[i].patterns);
        while (slice_eq(vendor, slice_str(rows[i].vendor)) && rest.n > 0) {
            if (slice_glob(scan_word(&rest), model)) {
                return true;
            }
        }
    }
    return false;
}

bool view_provider_makes(const struct view_provider *p, struct slice model)
{
    return view_names_have(view_makers, ARRAY_LEN(view_makers), p, model);
}

/* Vertex AI has one list for all publishers, but a provider's address reaches only one of them. */
static bool view_provider_reaches(const struct view_provider *p, struct slice model)
{
    const bool is_claude = slice_starts(model, SLICE("claude-"));

    if (p->form == VIEW_FORM_MISTRAL) {
        return slice_starts(model, SLICE("mistral-")) || slice_starts(model, SLICE("codestral"));
    }
    return p->form == VIEW_FORM_VERTEX ? is_claude
                                       : p->spec.dialect != SPEC_DIALECT_GEMINI || !is_claude;
}

/* Names that price lists keep without a retirement date, although the vendor does not take them. */
static const struct view_vendor_names view_unserved[] = {
    {"anthropic", "claude-v1 claude-2 claude-3-* *-latest"},
    {"deepseek", "deepseek-chat-* deepseek-coder deepseek-r1* deepseek-v3*"},
    {"openai", "ada babbage curie davinci text-ada-* text-curie-* text-davinci-* gpt-35-* "
               "gpt-3.5-* gpt-4-* gpt-4.5-* gpt-5-? gpt-5-?-* gpt-5*-image* gpt-*-chat gpt-oss-* "
               "o1-* *-high *:* chatgpt-4o* codex-mini computer-use text-embedding-ada *-002-v2"},
};

bool view_provider_takes_name(const struct view_provider *p, struct slice model)
{
    return !slice_starts(model, SLICE("ft:")) && !slice_ends(model, SLICE("-")) &&
           view_provider_reaches(p, model) &&
           !view_names_have(view_unserved, ARRAY_LEN(view_unserved), p, model);
}

/* Higher is better, and 0 means that @p does not offer the model. */
static int view_offer_rank(const struct view *v, const struct view_provider *p, struct slice model)
{
    if (p->spec.dialect == SPEC_DIALECT_SIM || view_provider_is_routed(p->name) ||
        !view_provider_reaches(p, model)) {
        return 0;
    }
    return 2 * (view_table_listed(v->models, p->name, model) != NULL) +
           view_provider_makes(p, model);
}

static bool view_offer_is_better(const struct view *v, const struct view_provider *p,
                                 const struct view_provider *than, struct slice model)
{
    const int order = view_offer_rank(v, p, model) - view_offer_rank(v, than, model);

    return order != 0 ? order > 0 : slice_cmp(p->name, than->name) < 0;
}

static void view_offers_add(const struct view *v, struct view_offers *o,
                            const struct view_provider *p)
{
    size_t at = o->n;

    o->n += o->n < VIEW_OFFERS_MAX;
    for (; at > 0 && view_offer_is_better(v, p, o->providers[at - 1], o->model); at--) {
        if (at < VIEW_OFFERS_MAX) {
            o->providers[at] = o->providers[at - 1];
        }
    }
    if (at < VIEW_OFFERS_MAX) {
        o->providers[at] = p;
    }
}

static void view_offers_of_bare(const struct view *v, const struct view_key *key,
                                struct view_offers *o)
{
    const bool anywhere = key == NULL || view_key_allows_model(v, key, o->model);
    const size_t slash = slice_find(o->model, '/');
    const struct view_provider *p;

    /* "openai/gpt-5" without that provider is a mistake, even if a reseller lists it so. */
    if (slash < o->model.n && vendor_find(slice_of(o->model.p, slash)) != NULL) {
        return;
    }
    for (size_t at = 0; (p = view_provider_next(v, &at)) != NULL;) {
        char full[VIEW_MODEL_NAME_BYTES];
        if (view_offer_rank(v, p, o->model) > 0 &&
            (anywhere ||
             view_key_allows_either(v, key, view_model_name(full, p->name, o->model), o->model))) {
            view_offers_add(v, o, p);
        }
    }
}

static void view_offers_find(const struct view *v, const struct view_key *key, struct slice name,
                             struct view_offers *ret)
{
    const size_t slash = slice_find(name, '/');

    ret->providers[0] = view_named_provider(v, name);
    ret->n = ret->providers[0] != NULL;
    ret->model = ret->n > 0 ? slice_of(name.p + slash + 1, name.n - slash - 1) : name;
    if (ret->n == 0) {
        view_offers_of_bare(v, key, ret);
    }
    if (ret->n == 0 && key != NULL) { /* The gateway's own calls are not limited by the key. */
        view_offers_of_bare(v, NULL, ret);
    }
}

bool view_name_resolve(const struct view *v, const struct view_key *key, struct slice name,
                       struct view_offers *ret)
{
    ret->route = view_route_find(v, name);
    ret->n = 0;
    ret->model = name;
    if (ret->route == NULL) {
        view_offers_find(v, key, name, ret);
    }
    return ret->route != NULL || ret->n > 0;
}

const struct spec_model *view_offers_price(const struct view *v, const struct view_offers *o,
                                           int64_t now_ms)
{
    return o->n > 0 ? view_model_find(v, o->providers[0]->name, o->model, now_ms) : NULL;
}

struct slice view_offers_target(const struct view_offers *o, struct arena *a)
{
    return o->n == 0 ? o->model
                     : slice_str(arena_printf(a, "%.*s/%.*s", SLICE_FMT(o->providers[0]->name),
                                              SLICE_FMT(o->model)));
}

struct slice view_name_for_key(const struct view *v, const struct view_key *key, struct slice id)
{
    const struct view_provider *p = view_named_provider(v, id);
    struct view_offers offers;
    struct slice bare;

    if (view_key_allows_model(v, key, id)) {
        return id;
    }
    if (p == NULL) {
        return SLICE("");
    }
    bare = slice_of(id.p + p->name.n + 1, id.n - p->name.n - 1);
    return view_key_allows_target(v, key, p->name, bare) && view_key_allows_name(v, key, bare) &&
                   view_name_resolve(v, key, bare, &offers)
               ? bare
               : SLICE("");
}

struct slice view_name_next_granted(const struct view *v, const struct view_key *key, size_t *at,
                                    struct view_offers *ret)
{
    const struct view_team *team = view_team_find(v, key);
    const size_t n_own = key->spec.n_models;

    while (*at < n_own || (team != NULL && *at < n_own + team->models.n)) {
        const struct slice name =
            *at < n_own ? key->spec.models[*at] : team->models.of[*at - n_own];
        ++*at;
        if (name.n > 0 && !view_name_is_glob(name) && view_key_allows_name(v, key, name) &&
            view_name_resolve(v, key, name, ret) && ret->model.n == name.n) {
            return name;
        }
    }
    return SLICE("");
}

bool view_key_allows_name(const struct view *v, const struct view_key *key, struct slice name)
{
    struct view_offers offers;

    if (view_key_allows_model(v, key, name)) {
        return true;
    }
    if (view_route_find(v, name) != NULL || view_named_provider(v, name) != NULL) {
        return false;
    }
    offers = (struct view_offers){.model = name};
    view_offers_of_bare(v, key, &offers);
    return offers.n > 0;
}

bool view_key_allows_target(const struct view *v, const struct view_key *key, struct slice provider,
                            struct slice model)
{
    char full[VIEW_MODEL_NAME_BYTES];

    /* In a list, "openai/gpt-5" is not that model of a reseller. */
    return view_key_allows_either(v, key, view_model_name(full, provider, model),
                                  view_named_provider(v, model) == NULL ? model : SLICE(""));
}

const char *view_price_unit(const struct spec_model *m, int64_t *ret_pusd)
{
    int64_t second;

    if (m == NULL || (m->price.input_pusd | m->price.output_pusd) != 0) {
        return NULL;
    }
    second = m->input_second_pusd > 0 ? m->input_second_pusd : m->output_second_pusd;
    if (ret_pusd != NULL) {
        *ret_pusd = m->character_pusd > 0 ? m->character_pusd : second > 0 ? second : m->image_pusd;
    }
    return m->character_pusd > 0 ? "character"
           : second > 0          ? "second"
           : m->image_pusd > 0   ? "image"
                                 : NULL;
}
