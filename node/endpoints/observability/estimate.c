#include "node/endpoints/observability/estimate.h"

#include <pthread.h>

#include "base/check.h"
#include "base/json.h"
#include "node/gov/view/catalogue.h"
#include "node/gov/view/models/view_names.h"
#include "node/pricing/likely.h"

#define ESTIMATE_NAME_BYTES 120
#define ESTIMATE_NAMES      8    /* The models whose prices one batch remembers. */
#define ESTIMATE_STARTED    8192 /* The calls whose models the node remembers. */

struct estimator {
    const struct view *view;
    struct arena *arena;
    struct {
        struct slice provider, model;
        const struct spec_model *price; /* NULL if it has none. */
    } known[ESTIMATE_NAMES];
    size_t n_known;
};

/* Langfuse's older SDKs name the model when a call starts, and its tokens in a later batch. */
static pthread_mutex_t estimate_lock = PTHREAD_MUTEX_INITIALIZER;
static struct estimate_started {
    uint64_t call;
    char model[ESTIMATE_NAME_BYTES];
} estimate_started[ESTIMATE_STARTED];

struct estimator *estimator_new(const struct view *view, struct arena *a)
{
    return arena_dup(a, &(struct estimator){.view = view, .arena = a}, sizeof(struct estimator));
}

/* --- finding the model --- */

/* Maps what the conventions call a provider, such as "gcp.vertex_ai" or "openai.chat", to a
 * vendor. */
static struct slice estimate_vendor(struct slice provider)
{
    static const char *const vendors[][2] = {
        {"*vertex*", "vertex"},    {"*bedrock*", "bedrock"},   {"aws", "bedrock"},
        {"az*", "azure"},          {"*gemini*", "gemini"},     {"google*", "gemini"},
        {"gcp.*", "gemini"},       {"mistral*", "mistral"},    {"x_ai", "xai"},
        {"together*", "together"}, {"fireworks*", "fireworks"}};

    for (size_t i = 0; i < ARRAY_LEN(vendors); i++) {
        if (slice_glob(slice_str(vendors[i][0]), provider)) {
            return slice_str(vendors[i][1]);
        }
    }
    return slice_of(provider.p, slice_find(provider, '.'));
}

static const struct spec_model *estimate_of_vendor(struct estimator *e, struct slice vendor,
                                                   struct slice model)
{
    struct spec_model m;

    return catalogue_find(vendor, model, e->arena, &m) ? arena_dup(e->arena, &m, sizeof m) : NULL;
}

/* A provider of the cluster comes first, because its prices may be negotiated or newer. */
static const struct spec_model *estimate_at(struct estimator *e, struct slice provider,
                                            struct slice model)
{
    const struct spec_model *m = view_model_find(e->view, provider, model, 0);
    char *lower = arena_strdup(e->arena, provider);
    const struct view_provider *p;
    struct slice vendor;

    for (size_t i = 0; i < provider.n; i++) {
        lower[i] = lower[i] >= 'A' && lower[i] <= 'Z' ? (char)(lower[i] | 0x20) : lower[i];
    }
    vendor = estimate_vendor(slice_of(lower, provider.n));
    for (size_t at = 0; m == NULL && (p = view_provider_next(e->view, &at)) != NULL;) {
        if (p->biller != NULL && slice_eq(slice_str(p->biller->name), vendor)) {
            m = view_provider_is_routed(p->name) ? NULL
                                                 : view_model_find(e->view, p->name, model, 0);
        }
    }
    return m != NULL ? m : estimate_of_vendor(e, vendor, model);
}

/* Many SDKs name no provider, or "openai" for every API that is compatible with it. */
static const struct spec_model *estimate_find(struct estimator *e, struct slice provider,
                                              struct slice model)
{
    static const char *const makers[] = {"openai",   "anthropic", "gemini", "mistral",   "deepseek",
                                         "xai",      "cohere",    "voyage", "bedrock",   "vertex",
                                         "moonshot", "alibaba",   "zai",    "perplexity"};
    const size_t slash = slice_find(model, '/');
    const struct spec_model *m = provider.n > 0 ? estimate_at(e, provider, model) : NULL;
    const struct view_provider *p;

    /* A name such as "openai/gpt-4o" or "models/gemini-2.5-pro" may have its provider in it. */
    if (m == NULL && slash > 0 && slash + 1 < model.n && !slice_glob(SLICE("*/*/*/*/*"), model)) {
        m = estimate_find(e, slice_of(model.p, slash),
                          slice_of(model.p + slash + 1, model.n - slash - 1));
    }
    for (size_t at = 0; m == NULL && (p = view_provider_next(e->view, &at)) != NULL;) {
        m = view_provider_is_routed(p->name) ? NULL : view_model_find(e->view, p->name, model, 0);
        /* Only what a model resource states. */
        m = m != NULL && m->source.n == 0 && !view_price_is_of_provider(m) ? m : NULL;
    }
    for (size_t i = 0; m == NULL && i < ARRAY_LEN(makers); i++) {
        m = estimate_at(e, slice_str(makers[i]), model);
    }
    return m;
}

static const struct spec_model *estimate_model(struct estimator *e, struct slice provider,
                                               struct slice model)
{
    size_t i = 0;

    while (i < e->n_known && i < ESTIMATE_NAMES &&
           !(slice_eq(e->known[i].provider, provider) && slice_eq(e->known[i].model, model))) {
        i++;
    }
    if (i == e->n_known || i == ESTIMATE_NAMES) {
        i = e->n_known++ % ESTIMATE_NAMES;
        e->known[i].provider = arena_slice(e->arena, provider);
        e->known[i].model = arena_slice(e->arena, model);
        e->known[i].price = estimate_find(e, provider, model);
    }
    return e->known[i].price;
}

/* Remembers the model of a call without tokens, or recalls it into @model. */
static void estimate_recall(const struct row *r, char model[ESTIMATE_NAME_BYTES])
{
    const uint64_t call = slice_hash(r->id, slice_hash(r->trace, slice_hash(r->team, 0)));
    struct estimate_started *s = &estimate_started[call % ESTIMATE_STARTED];

    (void)pthread_mutex_lock(&estimate_lock);
    if (r->model.n > 0) {
        s->call = call;
        (void)slice_copy_str(r->model, s->model, sizeof s->model);
    } else if (s->call == call) {
        memcpy(model, s->model, sizeof s->model);
    }
    (void)pthread_mutex_unlock(&estimate_lock);
}

/* --- the price --- */

static uint64_t estimate_take(uint64_t *whole, uint64_t part)
{
    part = part < *whole ? part : *whole;
    *whole -= part;
    return part;
}

/* Returns the service tier that the object @json names, or else @otherwise. */
static enum usage_tier estimate_tier_in(struct slice json, enum usage_tier otherwise)
{
    yyjson_doc *doc = NULL;
    enum usage_tier tier;

    if (json.n == 0 || slice_search(json, SLICE("service_tier")) == json.n) {
        return otherwise;
    }
    (void)json_parse_loose(json, &doc);
    tier = usage_tier_named(json_slice(yyjson_obj_get(yyjson_doc_get_root(doc), "service_tier")),
                            otherwise);
    yyjson_doc_free(doc);
    return tier;
}

static enum usage_tier estimate_tier(const struct span_details *d)
{
    const enum usage_tier asked = estimate_tier_in(d->parameters, USAGE_TIER_STANDARD);

    return estimate_tier_in(d->usage, usage_tier_named(d->tier, asked));
}

bool estimate_call(void *estimator, const struct row *r, const struct span_details *d,
                   struct span_price *ret)
{
    const struct span_tokens *t = &d->tokens;
    struct likely_usage u = {.sent_ms = (int64_t)((r->at_us > 0 ? r->at_us : r->seen_us) / 1000)};
    uint64_t *tokens = u.tokens;
    char recalled[ESTIMATE_NAME_BYTES] = "";
    const struct spec_model *m = NULL;
    struct slice model;
    i128 input, all;

    if ((r->model.n > 0) != (t->input + t->output > 0)) {
        estimate_recall(r, recalled);
    }
    model = r->model.n > 0 ? r->model : slice_str(recalled);
    if (t->input + t->output > 0 && model.n > 0 && model.n < 2 * ESTIMATE_NAME_BYTES) {
        m = estimate_model(estimator, r->provider.n < ESTIMATE_NAME_BYTES ? r->provider : SLICE(""),
                           model);
    }
    m = m != NULL ? view_model_now(m, u.sent_ms) : m;
    if (m == NULL || m->price.input_pusd < 0 || m->price.output_pusd < 0 ||
        view_price_unit(m, NULL) != NULL) {
        return false;
    }
    u.ended_ms = (int64_t)i128_max(u.sent_ms, r->end_us / 1000);
    u.tier = estimate_tier(d);
    u.searches = vendor_searches(NULL, SPEC_DIALECT_OPENAI, model);
    likely_set_prompt(&u, t->input, t->cache_read, t->cache_write);
    tokens[BUCKET_CACHE_WRITE_LONG] =
        estimate_take(&tokens[BUCKET_CACHE_WRITE], t->cache_write_long);
    tokens[BUCKET_INPUT_AUDIO] = estimate_take(&tokens[BUCKET_INPUT], t->input_audio);
    input = likely_price(m, &u) - price_of_request(m, u.searches);
    tokens[BUCKET_OUTPUT] = t->output;
    tokens[BUCKET_REASONING] = estimate_take(&tokens[BUCKET_OUTPUT], t->reasoning);
    tokens[BUCKET_OUTPUT_AUDIO] = estimate_take(&tokens[BUCKET_OUTPUT], t->output_audio);
    all = likely_price(m, &u);
    ret->prompt_pusd = (uint64_t)i128_to_i64_sat(input);
    ret->total_pusd = (uint64_t)i128_to_i64_sat(all);
    return true;
}
