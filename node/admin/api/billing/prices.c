/* GET prices lists the prices of the models that resources mention, with the source of each price.
 * ?used= adds further models, such as "openai/gpt-5,sim/echo". ?model= selects one model instead,
 * and adds its profile. ?all=true lists every known model of the providers, with capabilities. */
#include "base/clock.h"
#include "base/money.h"
#include "base/strmap.h"
#include "base/text/split.h"
#include "node/admin/api/api_i.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/models/view_profile.h"

#define PRICES_DAY_MS 86400000

struct prices_writer {
    struct call *c;
    const struct view *view;
    struct jsonw w;
    struct strmap seen;
    int64_t now_ms;
};

static void prices_amount(struct jsonw *w, const char *key, int64_t pusd)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, key, amount_text(pusd, 6, text));
}

static void prices_source(struct prices_writer *t, const struct spec_model *m)
{
    const struct slice resource = view_price_is_of_provider(m) ? SLICE("provider") : SLICE("model");
    char day[16];
    int64_t ms;

    jsonw_kslice(&t->w, "source", m->source.n > 0 ? m->source : resource);
    if (slice_copy_str(m->date, day, sizeof day) && civil_parse(day, &ms) == 0) {
        jsonw_kslice(&t->w, "date", m->date);
        jsonw_ki64(&t->w, "age_days", t->now_ms > ms ? (t->now_ms - ms) / PRICES_DAY_MS : 0);
    }
}

static void prices_write_price(struct prices_writer *t, const struct spec_model *m)
{
    char text[AMOUNT_TEXT_BYTES];
    int64_t pusd;
    const char *unit = view_price_unit(m, &pusd);

    if (unit != NULL) {
        jsonw_kstr(&t->w, "unit", unit);
        jsonw_kstr(&t->w, "usd_per_unit", amount_text(pusd, 12, text));
        prices_source(t, m);
    } else if (m != NULL) {
        prices_amount(&t->w, "input_usd_per_mtok", m->price.input_pusd);
        prices_amount(&t->w, "output_usd_per_mtok", m->price.output_pusd);
        if (m->price.cache_read_pusd >= 0) {
            prices_amount(&t->w, "cache_read_usd_per_mtok", m->price.cache_read_pusd);
        }
        if (m->peak_hours.n > 0 && m->off_peak_times > 0) {
            jsonw_kslice(&t->w, "peak_hours", m->peak_hours);
            jsonw_kstr(&t->w, "off_peak_multiplier", amount_text(m->off_peak_times, 9, text));
        }
        if (m->max_input_tokens > 0) {
            jsonw_ki64(&t->w, "max_input_tokens", m->max_input_tokens);
        }
        if (m->max_output_tokens > 0) {
            jsonw_ki64(&t->w, "max_output_tokens", m->max_output_tokens);
        }
        prices_source(t, m);
    }
}

static void prices_write_retired(struct prices_writer *t, const struct view_provider *p,
                                 struct slice model)
{
    if (p != NULL && view_model_is_retired(t->view, p, model, t->now_ms)) {
        jsonw_kbool(&t->w, "retired", true);
    } else if (p != NULL && !view_provider_takes_name(p, model) &&
               !view_has_model(t->view, p->name, model)) {
        jsonw_kbool(&t->w, "unlisted", true); /* /v1/models leaves it out too. */
    }
}

static void prices_write_model(void *arg, struct slice provider, struct slice model,
                               const struct spec_model *m)
{
    struct prices_writer *t = arg;
    char *name = arena_printf(&t->c->arena, "%.*s/%.*s", SLICE_FMT(provider), SLICE_FMT(model));

    if (strmap_put(&t->seen, slice_str(name), t) != NULL) {
        return;
    }
    jsonw_obj(&t->w);
    jsonw_kstr(&t->w, "name", name);
    prices_write_price(t, view_model_now(m, t->now_ms));
    prices_write_retired(t, view_provider_find(t->view, provider), model);
    jsonw_obj_end(&t->w);
}

static void prices_write_profile(struct prices_writer *t, const struct view *v,
                                 const struct view_provider *p, struct slice model,
                                 const struct model_profile *profile)
{
    struct buf value;

    buf_init(&value, 1024);
    jsonw_karr(&t->w, "profile");
    for (size_t i = 0; profile_name(i) != NULL; i++) {
        buf_clear(&value);
        profile_add_value(profile, i, &value);
        jsonw_obj(&t->w);
        jsonw_kstr(&t->w, "name", profile_name(i));
        jsonw_kslice(&t->w, "value", buf_slice(&value));
        jsonw_kslice(&t->w, "source", view_profile_source(v, p, model, profile_name(i)));
        jsonw_obj_end(&t->w);
    }
    jsonw_arr_end(&t->w);
    buf_deinit(&value);
}

/* The dialect in which a translated request reaches the model. */
static enum dialect prices_dialect(const struct view *v, const struct view_provider *p,
                                   struct slice model)
{
    struct model_profile chat;

    switch (p->spec.dialect) {
    case SPEC_DIALECT_ANTHROPIC:
        return DIALECT_ANTHROPIC;
    case SPEC_DIALECT_GEMINI:
        return DIALECT_GEMINI;
    case SPEC_DIALECT_BEDROCK:
        return DIALECT_BEDROCK;
    case SPEC_DIALECT_OPENAI:
    case SPEC_DIALECT_SIM:
        break;
    }
    view_profile(v, p, DIALECT_OPENAI, model, &chat);
    return p->spec.responses && chat.api == PROFILE_API_RESPONSES ? DIALECT_RESPONSES
                                                                  : DIALECT_OPENAI;
}

/* Writes nothing for a name that has no resource, price or family. */
static void prices_one(struct prices_writer *t, const struct view *v, struct slice name)
{
    size_t slash = slice_find(name, '/');
    const struct view_provider *p =
        slash < name.n ? view_provider_find(v, slice_of(name.p, slash)) : NULL;
    const struct spec_model *price;
    struct model_profile profile;
    enum dialect dialect;
    struct slice model;

    if (p == NULL) {
        return;
    }
    model = slice_of(name.p + slash + 1, name.n - slash - 1);
    price = view_model_find(v, p->name, model, t->now_ms);
    dialect = prices_dialect(v, p, model);
    view_profile(v, p, dialect, model, &profile);
    if (price == NULL && profile.family[0] == 0 && !view_has_model(v, p->name, model)) {
        return;
    }
    jsonw_obj(&t->w);
    jsonw_kslice(&t->w, "name", name);
    jsonw_kbool(&t->w, "has_resource", view_has_model(v, p->name, model));
    jsonw_kstr(&t->w, "family", profile.family);
    jsonw_kstr(&t->w, "dialect", dialect_name(dialect));
    prices_write_price(t, price);
    prices_write_profile(t, v, p, model, &profile);
    jsonw_obj_end(&t->w);
}

static void prices_write_capabilities(struct jsonw *w, const struct model_profile *p)
{
    const struct {
        const char *name;
        bool has;
    } all[] = {{"reasoning", p->reasoning != 0},
               {"structured_output", p->structured_output},
               {"prompt_cache", p->cache != PROFILE_CACHE_NONE},
               {"web_search", p->web_search != PROFILE_SEARCH_NONE}};

    jsonw_karr(w, "capabilities");
    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        if (all[i].has) {
            jsonw_str(w, all[i].name);
        }
    }
    jsonw_arr_end(w);
}

/* Also receives the names of routes, whose @provider is not their first segment. */
static bool prices_write_listed(void *arg, struct slice name, struct slice provider)
{
    struct prices_writer *t = arg;
    const struct view_provider *p = view_provider_find(t->view, provider);
    const size_t slash = slice_find(name, '/');
    struct model_profile profile;
    struct slice model;

    if (p == NULL || slash == name.n || !slice_eq(slice_of(name.p, slash), provider) ||
        strmap_put(&t->seen, name, t) != NULL) {
        return true;
    }
    model = slice_of(name.p + slash + 1, name.n - slash - 1);
    view_profile(t->view, p, prices_dialect(t->view, p, model), model, &profile);
    jsonw_obj(&t->w);
    jsonw_kslice(&t->w, "name", name);
    jsonw_kbool(&t->w, "has_resource", view_has_model(t->view, provider, model));
    prices_write_price(t, view_model_find(t->view, provider, model, t->now_ms));
    prices_write_retired(t, p, model);
    if (profile.family[0] != 0) { /* Otherwise the profile holds only the dialect's assumptions. */
        prices_write_capabilities(&t->w, &profile);
    }
    jsonw_obj_end(&t->w);
    return true;
}

static void prices_used(struct prices_writer *t, const struct view *v)
{
    struct slice rest = call_param(t->c, "used");

    while (rest.n > 0) {
        const struct slice name = split_next(&rest, ',');
        const size_t slash = slice_find(name, '/');
        if (slash < name.n) {
            struct slice provider = slice_of(name.p, slash);
            struct slice model = slice_of(name.p + slash + 1, name.n - slash - 1);
            prices_write_model(t, provider, model, view_model_find(v, provider, model, t->now_ms));
        }
    }
}

void prices_get(struct call *c)
{
    const struct view *v = gov_view_here(c->api->cfg.gov);
    struct prices_writer t = {
        .c = c, .view = v, .now_ms = clock_cluster_ms(loop_clock(c->api->cfg.loop))};

    strmap_init(&t.seen);
    jsonw_init_obj(&t.w, &c->out);
    jsonw_karr(&t.w, "items");
    if (v != NULL && call_param(c, "model").n > 0) {
        prices_one(&t, v, call_param(c, "model"));
        call_ignore(c, "all used");
    } else if (v != NULL) {
        if (call_flag(c, "all")) {
            view_models_each(v, prices_write_listed, &t);
        }
        view_prices_each(v, prices_write_model, &t);
        prices_used(&t, v);
    }
    jsonw_arr_end(&t.w);
    jsonw_obj_end(&t.w);
    strmap_deinit(&t.seen);
    call_answer(c, 200);
}
