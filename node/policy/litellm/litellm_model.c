#include "node/policy/litellm/litellm_model.h"

#include "interop/litellm/object.h"
#include "node/gov/view/view_labels.h"
#include "node/policy/routing/route_terms.h"

struct model_entries {
    const struct litellm_model_query *query;
    struct jsonw *w;
    struct slice name;
    const char *mode;
    unsigned n; /* Targets so far. Hidden ones count, so that all readers get the same ids. */
};

const struct litellm_model_mode *litellm_model_mode(const struct view_offers *o)
{
    static const struct litellm_model_mode modes[] = {
        {"rerank", "rerank", "rerank"},
        {"embed", "embedding", "embeddings"},
        {"bge-", "embedding", "embeddings"},
        {"whisper", "audio_transcription", "audio/transcriptions"},
        {"transcribe", "audio_transcription", "audio/transcriptions"},
        {"tts", "audio_speech", "audio/speech"},
        {"dall-e", "image_generation", "images/generations"},
        {"image", "image_generation", "images/generations"},
        {"moderation", "moderation", "moderations"},
        {NULL, "chat", "chat/completions"}};
    const struct litellm_model_mode *mode = modes;
    struct slice model = o->model;

    for (const struct view_route *r = o->route; r != NULL && r->n > 0; r = r->targets[0].route) {
        if (r->targets[0].provider != NULL && !view_name_is_glob(r->targets[0].spec->model)) {
            model = r->targets[0].spec->model;
        }
    }
    while (mode->word != NULL && slice_search(model, slice_str(mode->word)) == model.n) {
        mode++;
    }
    return mode;
}

/* An amount below @least is unknown. */
static void model_amount(struct jsonw *w, const char *name, int64_t n, int64_t least, int decimals)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kraw(w, name, slice_str(n < least ? "null" : amount_text(n, decimals, text)));
}

static void model_prices(struct jsonw *w, const struct tariff *t, const struct spec_model *listed)
{
    struct spec_model m = {
        .price = {
            .input_pusd = -1, .output_pusd = -1, .cache_read_pusd = -1, .cache_write_pusd = -1}};

    if (t->own != NULL && view_price_unit(listed, NULL) == NULL) {
        m = *t->own;
    } else if (listed != NULL) {
        m = tariff_prices(t, listed);
    }
    model_amount(w, "input_cost_per_token", m.price.input_pusd, 0, 12);
    model_amount(w, "output_cost_per_token", m.price.output_pusd, 0, 12);
    model_amount(w, "cache_read_input_token_cost", m.price.cache_read_pusd, 0, 12);
    model_amount(w, "cache_creation_input_token_cost", m.price.cache_write_pusd, 0, 12);
    model_amount(w, "input_cost_per_character", m.character_pusd, 1, 12);
    model_amount(w, "input_cost_per_second", m.input_second_pusd, 1, 12);
    model_amount(w, "output_cost_per_second", m.output_second_pusd, 1, 12);
    model_amount(w, "output_cost_per_image", m.image_pusd, 1, 12);
}

/* Returns the imported model_info of the target @t of @route, or NULL. Free *@ret_doc. */
static yyjson_val *model_imported(const struct view_route *route, const struct spec_target *t,
                                  struct arena *a, yyjson_doc **ret_doc)
{
    const struct slice text =
        route != NULL ? annotations_get(&route->spec.annotations, LITELLM_MODEL_INFO) : SLICE("");

    *ret_doc = NULL;
    return text.n > 0 && json_parse_raw_numbers(text, ret_doc, NULL) == 0
               ? yyjson_obj_get(
                     yyjson_doc_get_root(*ret_doc),
                     arena_printf(a, "%.*s/%.*s", SLICE_FMT(t->provider), SLICE_FMT(t->model)))
               : NULL;
}

/* Without an imported id, the targets of @name are numbered from 1. */
static struct slice model_id(yyjson_val *info, struct slice name, size_t number, struct arena *a)
{
    if (litellm_text(info, "id").n > 0) {
        return arena_slice(a, litellm_text(info, "id"));
    }
    return number > 1 ? slice_str(arena_printf(a, "%.*s~%zu", SLICE_FMT(name), number)) : name;
}

static void model_write_imported(struct jsonw *w, yyjson_val *info, bool is_admin)
{
    yyjson_val *name, *v;
    size_t i, n;

    yyjson_obj_foreach(info, i, n, name, v)
    {
        if (is_admin ? !litellm_matches("id mode", json_slice(name))
                     : litellm_matches("supports_* supported_*", json_slice(name))) {
            jsonw_key_slice(w, json_slice(name));
            jsonw_val(w, v);
        }
    }
}

/* An import keeps LiteLLM's name for the upstream model as an alias, which clients can request. */
static struct slice model_upstream_name(const struct candidate *c, const struct spec_target *t,
                                        struct slice vendor, struct slice id, struct arena *a)
{
    for (size_t i = 0; t != NULL && i < t->aliases.n; i++) {
        if (slice_ends(t->aliases.of[i], c->model) && !slice_eq(t->aliases.of[i], id)) {
            return t->aliases.of[i];
        }
    }
    return slice_str(arena_printf(a, "%.*s/%.*s", SLICE_FMT(vendor), SLICE_FMT(c->model)));
}

static void model_entry(struct model_entries *e, const struct candidate *c,
                        const struct spec_target *target)
{
    const struct litellm_model_query *q = e->query;
    const struct view_provider *p = c->provider;
    const struct spec_model *m = view_model_find(q->view, p->name, c->model, q->now_ms);
    const struct slice vendor = p->biller != NULL ? slice_str(p->biller->name) : p->name;
    int64_t output = m != NULL ? m->max_output_tokens : 0;
    yyjson_doc *doc;
    yyjson_val *info = model_imported(c->route, target, q->arena, &doc);
    const struct slice id = model_id(info, e->name, ++e->n, q->arena);
    const struct slice mode = litellm_text(info, "mode");
    struct jsonw *w = e->w;

    if ((q->id.n > 0 && !slice_eq(q->id, id)) ||
        view_labels_lacking(q->labels, &p->spec, target).n > 0) {
        yyjson_doc_free(doc);
        return;
    }
    if (q->output_max > 0 && (output == 0 || q->output_max < output)) {
        output = q->output_max;
    }
    jsonw_obj(w);
    jsonw_kslice(w, "model_name", e->name);
    jsonw_kobj(w, "litellm_params");
    jsonw_kslice(w, "model", model_upstream_name(c, target, vendor, id, q->arena));
    jsonw_obj_end(w);
    jsonw_kobj(w, "model_info");
    jsonw_kslice(w, "id", id);
    jsonw_kslice(w, "key", c->model);
    jsonw_kslice(w, "litellm_provider", vendor);
    jsonw_kslice(w, "mode", mode.n > 0 ? mode : slice_str(e->mode));
    model_amount(w, "max_input_tokens", m != NULL ? m->max_input_tokens : 0, 1, 0);
    model_amount(w, "max_output_tokens", output, 1, 0);
    model_amount(w, "max_tokens", output, 1, 0);
    model_prices(w, route_tariff(c, q->card, m, q->arena), m);
    model_write_imported(w, info, q->is_admin);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    yyjson_doc_free(doc);
}

static void model_route(struct model_entries *e, const struct view_route *route)
{
    for (size_t i = 0; i < route->spec.targets.n; i++) {
        const struct view_target *t = &route->targets[i];
        const struct candidate c = {
            .provider = t->provider, .model = t->spec->model, .route = route, .named = e->name};

        if (t->provider != NULL) {
            model_entry(e, &c, t->spec);
        } else if (t->route != NULL) {
            model_route(e, t->route);
        }
    }
}

void litellm_model_write(struct jsonw *w, const struct litellm_model_query *q, struct slice name,
                         const struct view_offers *o)
{
    struct model_entries e = {q, w, name, litellm_model_mode(o)->name, 0};

    if (o->route != NULL) {
        model_route(&e, view_route_bind(q->view, o->route, name, q->arena));
    } else if (o->n > 0) {
        model_entry(&e, &(struct candidate){.provider = o->providers[0], .model = o->model}, NULL);
    }
}

/* A route that a target or fallback names has entries of its own. */
static struct slice model_find_id(const struct view_route *route, struct slice provider,
                                  struct slice model, struct arena *a)
{
    struct slice id = SLICE("");

    for (size_t i = 0; i < route->n && id.n == 0; i++) {
        const struct view_target *t = &route->targets[i];
        yyjson_doc *doc;

        if (t->route != NULL) {
            id = model_find_id(t->route, provider, model, a);
        } else if (i < route->spec.targets.n && slice_eq(t->spec->provider, provider) &&
                   slice_glob(t->spec->model, model)) {
            id = model_id(model_imported(route, t->spec, a, &doc),
                          route->spec.listed_as.n > 0 ? route->spec.listed_as.of[0] : route->name,
                          i + 1, a);
            yyjson_doc_free(doc);
        }
    }
    return id;
}

struct slice litellm_model_id(const struct view *v, struct slice name, struct slice provider,
                              struct slice model, struct arena *a)
{
    struct view_offers o;

    return v != NULL && view_name_resolve(v, NULL, name, &o) && o.route != NULL
               ? model_find_id(o.route, provider, model, a)
               : SLICE("");
}
