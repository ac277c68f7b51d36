/* Lists the routes and priced models that the key may use, in the client's dialect. */
#include <string.h>

#include "base/crypto.h"
#include "base/json.h"
#include "node/endpoints/llm/gemini.h"
#include "node/filters/compat.h"
#include "node/gov/view/view_names.h"
#include "node/gov/view/view_rates.h"

#define MODELS_BYTES_MAX (4u << 20)

struct listing {
    struct req *r;
    struct jsonw w;
    bool openrouter;   /* The client is OpenRouter's SDK. */
    struct slice only; /* The one model that was requested; empty for all. */
    struct slice first, last;
    size_t n;
};

/* OpenRouter gives the price of a token as a string, with "-1" if it varies. */
static void models_write_price(struct jsonw *w, const char *key, int64_t pusd, int64_t otherwise)
{
    char text[AMOUNT_TEXT_BYTES];

    pusd = pusd < 0 ? otherwise : pusd;
    jsonw_kstr(w, key, pusd < 0 ? "-1" : amount_text(pusd, 12, text));
}

/* Adds the members that OpenRouter's SDK requires. */
static void models_write_openrouter(struct listing *l, struct slice id)
{
    size_t slash = slice_find(id, '/');
    const struct spec_model *listed =
        slash == id.n || view_route_find(l->r->view, id) != NULL
            ? NULL
            : view_model_find(l->r->view, slice_of(id.p, slash),
                              slice_of(id.p + slash + 1, id.n - slash - 1),
                              loop_cluster_ms(l->r->worker->loop));
    struct spec_model space;
    const struct spec_model *m =
        view_card_quote(l->r->view, l->r->caller.attribution.card, id, listed, &space);
    const bool by_token = m != NULL && view_price_unit(m, NULL) == NULL;
    int64_t input = by_token ? m->price.input_pusd : -1;
    int64_t context = listed != NULL ? listed->max_input_tokens : 0;
    struct jsonw *w = &l->w;

    jsonw_kslice(w, "name", id);
    jsonw_kslice(w, "canonical_slug", id);
    jsonw_key(w, "context_length");
    if (context > 0) {
        jsonw_i64(w, context);
    } else {
        jsonw_null(w);
    }
    jsonw_key(w, "pricing");
    jsonw_obj(w);
    models_write_price(w, "prompt", input, -1);
    models_write_price(w, "completion", by_token ? m->price.output_pusd : -1, -1);
    models_write_price(w, "input_cache_read", m != NULL ? m->price.cache_read_pusd : -1, input);
    jsonw_obj_end(w);
    jsonw_key(w, "architecture");
    jsonw_raw(w, SLICE("{\"modality\":null,\"input_modalities\":[\"text\"],"
                       "\"output_modalities\":[\"text\"]}"));
    jsonw_key(w, "top_provider");
    jsonw_raw(w, SLICE("{\"is_moderated\":false}"));
    jsonw_key(w, "links");
    jsonw_raw(w, SLICE("{\"details\":\"\"}"));
    jsonw_key(w, "supported_parameters");
    jsonw_raw(w, SLICE("[]"));
    jsonw_key(w, "default_parameters");
    jsonw_null(w);
    jsonw_key(w, "per_request_limits");
    jsonw_null(w);
    jsonw_key(w, "supported_voices");
    jsonw_null(w);
}

static void models_write_json(struct listing *l, struct slice id, struct slice owner)
{
    jsonw_obj(&l->w);
    if (l->r->dialect == DIALECT_GEMINI) {
        jsonw_kslice(&l->w, "name", slice_str(arena_join(l->r->arena, SLICE("models/"), id)));
        jsonw_kslice(&l->w, "displayName", id);
        jsonw_key(&l->w, "supportedGenerationMethods");
        jsonw_raw(&l->w, SLICE("[\"generateContent\",\"streamGenerateContent\"]"));
    } else if (l->r->dialect == DIALECT_ANTHROPIC) {
        jsonw_kstr(&l->w, "type", "model");
        jsonw_kslice(&l->w, "id", id);
        jsonw_kslice(&l->w, "display_name", id);
        jsonw_kstr(&l->w, "created_at", "1970-01-01T00:00:00Z");
    } else {
        jsonw_kslice(&l->w, "id", id);
        jsonw_kstr(&l->w, "object", "model");
        jsonw_ki64(&l->w, "created", 0);
        jsonw_kslice(&l->w, "owned_by", owner);
        if (l->openrouter) {
            models_write_openrouter(l, id);
        }
    }
    jsonw_obj_end(&l->w);
}

/* Anthropic's list is paginated; this is its only page. */
static void models_write_page(struct listing *l)
{
    jsonw_kbool(&l->w, "has_more", false);
    jsonw_key(&l->w, "first_id");
    if (l->n > 0) {
        jsonw_slice(&l->w, l->first);
    } else {
        jsonw_null(&l->w);
    }
    jsonw_key(&l->w, "last_id");
    if (l->n > 0) {
        jsonw_slice(&l->w, l->last);
    } else {
        jsonw_null(&l->w);
    }
}

static bool models_write_each(void *arg, struct slice id, struct slice owner)
{
    struct listing *l = arg;

    if ((l->only.n == 0 || slice_eq(l->only, id)) &&
        view_key_allows_model(l->r->view, l->r->caller.key, id)) {
        models_write_json(l, id, owner);
        l->last = arena_slice(l->r->arena, id);
        l->first = l->n++ == 0 ? l->last : l->first;
    }
    return true;
}

/* Bare names and those that match a pattern are not listed, but can be looked up. */
static void models_write_unlisted(struct listing *l)
{
    const struct req *r = l->r;
    struct view_offers offers;

    if (!view_key_allows_name(r->view, r->caller.key, l->only)) {
        return;
    }
    view_offers_find(r->view, r->caller.key, l->only, &offers);
    if (view_route_find(r->view, l->only) != NULL) {
        models_write_json(l, l->only, SLICE("quorate"));
        l->n++;
    } else if (offers.n > 0 && offers.model.n == l->only.n) {
        models_write_json(l, l->only, offers.providers[0]->name);
        l->n++;
    }
}

static enum step_result models_run(struct req *r)
{
    const struct compat_options *compat = compat_filter_options(r);
    struct listing l = {.r = r,
                        .openrouter = compat != NULL && compat->gateway == COMPAT_OPENROUTER};
    bool one = r->params[0].n > 0;
    struct headers h;
    struct buf out;

    if (l.openrouter && view_has_cards(r->view) && !req_attribution_read(r)) {
        return STEP_REFUSED;
    }
    if (one) {
        l.only = percent_decode(r->arena, r->params[0]);
    }
    buf_init(&out, MODELS_BYTES_MAX);
    jsonw_init(&l.w, &out);
    if (!one) {
        jsonw_obj(&l.w);
        if (r->dialect == DIALECT_OPENAI) {
            jsonw_kstr(&l.w, "object", "list");
        }
        jsonw_key(&l.w, r->dialect == DIALECT_GEMINI ? "models" : "data");
        jsonw_arr(&l.w);
    }
    view_models_each(r->view, models_write_each, &l);
    if (!one) {
        jsonw_arr_end(&l.w);
        if (l.openrouter) {
            jsonw_ku64(&l.w, "total_count", l.n);
            jsonw_key(&l.w, "links");
            jsonw_raw(&l.w, SLICE("{\"next\":null}"));
        }
        if (r->dialect == DIALECT_ANTHROPIC) {
            models_write_page(&l);
        }
        jsonw_obj_end(&l.w);
    }
    if (one && l.n == 0) {
        models_write_unlisted(&l);
    }
    if (one && l.n == 0) {
        const struct dialect_error e = {
            .http = 404,
            .code = "model_not_found",
            .request_id = r->id,
            .message = "Model not found, or not allowed for this key. GET /v1/models lists "
                       "the available models."};
        buf_clear(&out);
        dialect_error_body(r->dialect, &e, &out);
    }
    headers_init(&h, r->arena);
    return req_respond_json(r, one && l.n == 0 ? 404 : 200, &h, &out);
}

/* A GET of a Gemini method is a wrong method, not a model's name. */
static bool models_accepts(const struct req_worker *w, const struct exchange_request *q)
{
    (void)w;
    return !gemini_has_method(q->path);
}

const struct handler models_handler = {.accepts = models_accepts, .run = models_run};
