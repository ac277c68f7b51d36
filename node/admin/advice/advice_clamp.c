#include "node/admin/advice/advice_clamp.h"

#include "base/clock.h"
#include "base/http/url.h"
#include "base/spec/profile/profile.h"
#include "base/text/split.h"
#include "base/wording/rounded.h"
#include "node/gov/view/catalogue.h"
#include "node/gov/view/models/view_identity.h"
#include "node/gov/view/models/view_output.h"
#include "node/pricing/price.h"

/* The raft loop has more to do than this. */
#define CLAMP_MODELS_MAX    2000
#define CLAMP_RESOURCES_MAX 200

struct clamp_model {
    struct slice name; /* provider/model */
    int64_t tokens;
    const struct spec_model *price;
};

struct clamp_advice {
    const struct fsm *f;
    const struct view *view; /* May be NULL. */
    struct arena *arena;
    struct clamp_model *models; /* NULL until a budget needs them. */
    size_t n, n_rows;
};

static bool clamp_parse(struct clamp_advice *c, enum kind kind, struct slice name, struct spec *ret)
{
    struct errmsg ignored;
    struct resource r;

    return fsm_get(c->f, kind, name, &r) &&
           spec_parse(kind, name, r.spec, c->arena, ret, &ignored) == 0;
}

static void clamp_add(struct clamp_advice *c, struct slice name, const struct spec_model *m)
{
    if (c->n < CLAMP_MODELS_MAX && m->max_output_tokens > 0 && m->price.output_pusd > 0 &&
        !m->routes) {
        c->models[c->n++] =
            (struct clamp_model){name, view_output_limit(m, 0), arena_dup(c->arena, m, sizeof *m)};
    }
}

/* The list's own date decides, so that the advice does not depend on a node's clock. */
static bool clamp_is_current(const struct spec_pricelist *list, struct slice model)
{
    struct model_profile p = {.family = ""};
    char day[CIVIL_TEXT_BYTES];

    (void)profile_apply(&p, catalogue_settings(list->profiles, model));
    civil_text(p.retires_ms, day);
    return p.retires_ms == 0 || slice_cmp(slice_of(day, list->date.n), list->date) > 0;
}

static void clamp_add_listed(struct clamp_advice *c, struct slice provider)
{
    struct spec_pricelist lists[2];
    const struct vendor *v;
    struct errmsg ignored;
    struct spec s;
    struct url url;

    if (!clamp_parse(c, KIND_PROVIDER, provider, &s) ||
        url_parse(s.provider.base_url, &url, &ignored) != 0) {
        return;
    }
    v = vendor_of_provider(s.provider.behaves_as, slice_str(url.host));
    const struct slice vendor =
        s.provider.prices.n > 0 ? s.provider.prices : slice_str(v != NULL ? v->name : "");
    const bool imported = catalogue_lists(c->f, vendor, c->arena, lists) > 1;
    for (struct slice rows = lists[0].prices, text; rows.n > 0 && c->n_rows++ < CLAMP_MODELS_MAX;) {
        const struct slice model = pricelist_next(&rows, &text);
        const struct slice name =
            slice_str(arena_printf(c->arena, "%.*s/%.*s", SLICE_FMT(provider), SLICE_FMT(model)));
        struct spec_model m;
        if (catalogue_region(model).n == 0 && clamp_is_current(&lists[0], model) &&
            !fsm_get(c->f, KIND_MODEL, name, NULL)) {
            catalogue_row_read(vendor, model, text, imported, CATALOGUE_GLOBAL, c->arena, &m);
            m.source = lists[0].source;
            clamp_add(c, name, &m);
        }
    }
}

static void clamp_find_models(struct clamp_advice *c)
{
    size_t looks = 0;
    struct spec s;

    c->models = arena_alloc(c->arena, CLAMP_MODELS_MAX * sizeof *c->models);
    for (struct resource r = {0};
         looks++ < CLAMP_RESOURCES_MAX && fsm_next(c->f, KIND_MODEL, &r);) {
        if (clamp_parse(c, KIND_MODEL, r.name, &s)) {
            clamp_add(c, arena_slice(c->arena, r.name), &s.model);
        }
    }
    looks = 0;
    for (struct resource r = {0}; looks++ < CLAMP_RESOURCES_MAX && c->n_rows < CLAMP_MODELS_MAX &&
                                  fsm_next(c->f, KIND_PROVIDER, &r);) {
        clamp_add_listed(c, r.name);
    }
}

static bool clamp_matches(struct slice pattern, struct slice name)
{
    const size_t skip = slice_find(name, '/') + 1;

    return slice_glob(pattern, name) || slice_glob(pattern, slice_of(name.p + skip, name.n - skip));
}

static bool clamp_may_use(const struct view *v, const struct spec_match *match,
                          const struct spec_team *team, struct slice name)
{
    struct slice model = name;
    const struct slice provider = split_next(&model, '/');
    bool is_allowed = !team->models.given;

    for (size_t i = 0; !is_allowed && i < team->models.n; i++) {
        is_allowed = clamp_matches(team->models.of[i], name);
    }
    return is_allowed && (v != NULL ? view_matches_model(v, match, name, provider, model)
                                    : view_matches_spelling(match, name, provider, model));
}

/* Returns the model whose output alone exceeds the budget by the least, or "". That one is more
 * likely to be in use than the dearest. */
static struct slice clamp_too_large(struct clamp_advice *c, const struct spec_budget *b,
                                    i128 *ret_needed)
{
    const i128 room = b->share_millionth > 0 ? b->limit / 1000000 * b->share_millionth : b->limit;
    struct slice found = SLICE("");
    struct spec team;

    if (!clamp_parse(c, KIND_TEAM, b->match.team, &team)) {
        team.team = (struct spec_team){.max_output_tokens = 0};
    }
    if (c->models == NULL) {
        clamp_find_models(c);
    }
    for (const struct clamp_model *m = c->models; m < c->models + c->n; m++) {
        const int64_t most = team.team.max_output_tokens;
        const int64_t tokens = most > 0 && most < m->tokens ? most : m->tokens;
        const i128 needed = b->unit == UNIT_USD ? price_of_text(m->price, tokens) : tokens;
        if (needed > room && (found.n == 0 || needed < *ret_needed) &&
            clamp_may_use(c->view, &b->match, &team.team, m->name)) {
            found = m->name;
            *ret_needed = needed;
        }
    }
    return found;
}

const char *advice_clamp(const struct fsm *f, const struct view *v,
                         const struct cmd_resource_op *ops, size_t n, struct arena *arena)
{
    struct clamp_advice c = {.f = f, .view = v, .arena = arena};
    char amount[AMOUNT_TEXT_BYTES];
    const char *first = NULL;
    size_t looks = 0, more = 0;
    struct spec s;

    for (size_t i = 0; i < n && looks < CLAMP_RESOURCES_MAX; i++) {
        const struct spec_budget *b = &s.budget;
        struct slice model;
        i128 needed = 0;
        if (ops[i].kind != KIND_BUDGET || !clamp_parse(&c, KIND_BUDGET, ops[i].name, &s) ||
            b->mode != SPEC_MODE_HARD || b->clamp || b->is_pool || b->limit == 0 ||
            b->unit == UNIT_REQUESTS || b->unit == UNIT_INPUT_TOKENS) {
            continue;
        }
        looks++;
        model = clamp_too_large(&c, b, &needed);
        more += model.n > 0 && first != NULL;
        if (model.n > 0 && first == NULL) {
            first = arena_printf(
                arena,
                "the budget %.*s rejects a request to %.*s without max_tokens even while it is "
                "unused, because that reserves at least %s %s; remove its clamp: false",
                SLICE_FMT(ops[i].name), SLICE_FMT(model),
                b->unit == UNIT_USD ? rounded_usd(needed, amount) : amount_text(needed, 0, amount),
                b->unit == UNIT_USD ? "USD" : "tokens");
        }
    }
    return more > 0
               ? arena_printf(arena, "%s, and on at least %zu more of these budgets", first, more)
               : first;
}
