/* Warns of providers and models that cannot serve a request, or whose cost is unknown. */
#include "base/clock.h"
#include "base/http/url.h"
#include "base/mem.h"
#include "base/spec/profile/profile.h"
#include "node/admin/advice/advice_address.h"
#include "node/admin/advice/advice_i.h"
#include "node/admin/advice/advice_reasoning.h"
#include "node/admin/advice/advice_spelling.h"
#include "node/gov/view/catalogue.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/models/view_output.h"
#include "node/gov/view/view_builder.h"

/* --- one model of a provider --- */

static void advice_lacks(struct buf *out, const char *what)
{
    buf_printf(out, "%s%s", out->n > 0 ? ", " : "", what);
}

/* Lists the settings without which the pipeline would refuse the model. @m may be NULL. */
static void advice_gaps(const struct advice *a, const struct view_provider *p, struct slice model,
                        const struct spec_model *m, struct buf *out)
{
    bool unlimited = a->hard.n > 0 && view_output_reasoning(p, model, m) < 0;

    /* Only a model that has a price has limits. */
    if (m == NULL && (a->hard_usd || a->hard.n == 0 || unlimited)) {
        advice_lacks(out, "input_usd_per_mtok, output_usd_per_mtok");
    }
    if (unlimited) {
        advice_lacks(out, "max_input_tokens");
    }
}

/* The newest list's own date decides, so that the advice does not depend on a node's clock. */
static void advice_retired(struct advice *a, const char *who, struct slice name,
                           struct slice vendor, struct slice model, struct slice own_settings)
{
    struct model_profile p = {.family = ""};
    struct spec_pricelist lists[2];
    char day[CIVIL_TEXT_BYTES];

    for (size_t i = catalogue_lists(a->f, vendor, &a->arena, lists); i > 0; i--) {
        (void)profile_apply(&p, catalogue_settings(lists[i - 1].profiles, model));
    }
    (void)profile_apply(&p, own_settings);
    civil_text(p.retires_ms, day);
    day[sizeof "2026-01-15" - 1] = 0;
    if (p.retires_ms > 0 && slice_cmp(slice_str(day), lists[0].date) <= 0) {
        advice_say(a, slice_str(arena_printf(
                          &a->arena, "%s%.*s was due to be retired on %s: use %.*s instead", who,
                          SLICE_FMT(name), day,
                          SLICE_FMT(p.successor.n > 0 ? p.successor : SLICE("another model")))));
    }
}

/* @name: provider/model; @vendor: of whose models its prices are, "" nobody's. */
static void advice_model(struct advice *a, const char *who, struct slice name, struct slice vendor,
                         const struct view_provider *p)
{
    size_t slash = slice_find(name, '/');
    struct slice model = slice_of(name.p + slash + 1, name.n - slash - 1), meant = SLICE("");
    const struct spec_model *m = NULL, *stated = NULL;
    struct spec_model known;
    struct buf lacks, text;
    struct spec own;

    if (advice_read(a, KIND_MODEL, name, &own)) {
        size_t cut = slice_find(own.model.same_as, '/');
        stated = &own.model;
        if (cut < stated->same_as.n) {
            vendor = slice_of(stated->same_as.p, cut);
            model = slice_of(stated->same_as.p + cut + 1, stated->same_as.n - cut - 1);
        }
    }
    if (view_price_unit(stated, NULL) != NULL &&
        catalogue_price(a->f, vendor, model, &a->arena, &known) && known.price.output_pusd > 0) {
        advice_say(
            a, slice_str(arena_printf(&a->arena,
                                      "%s%.*s loses its listed token prices, so chat has no price: "
                                      "set input_usd_per_mtok and output_usd_per_mtok too",
                                      who, SLICE_FMT(name))));
    }
    if (stated != NULL && stated->price.input_pusd >= 0) {
        known = *stated;
        known.model = model;
        catalogue_complete(&known, p->biller, p->spec.dialect, &a->arena);
        m = &known;
    } else if (catalogue_price(a->f, vendor, model, &a->arena, &known)) {
        m = &known;
    } else if (p->spec.has_price) {
        known = view_provider_price(p);
        m = &known;
    }
    if (m != NULL && stated != NULL) {
        known.max_input_tokens =
            stated->max_input_tokens > 0 ? stated->max_input_tokens : known.max_input_tokens;
        known.reasoning_bounded = known.reasoning_bounded || stated->reasoning_bounded;
    }
    advice_retired(a, who, name, vendor, model, stated != NULL ? stated->profile : SLICE(""));
    buf_init(&lacks, ERRMSG_BYTES_MAX);
    buf_init(&text, 2 * ERRMSG_BYTES_MAX);
    advice_gaps(a, p, model, m, &lacks);
    if (lacks.n > 0) {
        buf_printf(&text, "%s%.*s ", who, SLICE_FMT(name));
        if (m == NULL && p->spec.unpriced == SPEC_UNPRICED_FAMILY) {
            buf_add_str(&text, "has no price and costs the highest of its family, if it has one");
        } else if (a->hard.n > 0) {
            buf_printf(&text, "cannot be used under the hard budget %.*s", SLICE_FMT(a->hard));
        } else {
            buf_add_str(&text, "has no price and counts as 0 USD");
        }
        buf_printf(&text, ": set %.*s ", SLICE_FMT(buf_slice(&lacks)));
        if (m == NULL && p->is_own_server) {
            buf_printf(&text, "on the provider %.*s, as 'provider add --price' does, or ",
                       SLICE_FMT(p->name));
        }
        buf_printf(&text, "in a resource of kind model, name %.*s", SLICE_FMT(name));
        meant = m == NULL ? advice_meant(vendor, model) : meant;
        if (meant.n > 0) {
            buf_printf(&text, ". Did you mean %.*s?", SLICE_FMT(meant));
        }
        advice_say(a, buf_slice(&text));
    }
    buf_deinit(&lacks);
    buf_deinit(&text);
}

/* --- providers --- */

static bool advice_has_key(const struct spec_provider *p)
{
    for (size_t i = 0; i < p->n_headers; i++) {
        if (slice_ieq(p->headers[i].key, SLICE("authorization")) ||
            slice_ieq(p->headers[i].key, SLICE("x-api-key")) ||
            slice_ieq(p->headers[i].key, SLICE("api-key"))) {
            return true;
        }
    }
    return p->api_key.from != SPEC_SECRET_NONE || p->n_api_keys > 0 ||
           p->identity != SPEC_IDENTITY_NONE;
}

static const char *advice_secret(struct advice *a, const struct spec_secret *s)
{
    const char *why = NULL;
    struct buf secret;

    if (s->from != SPEC_SECRET_NONE && s->from != SPEC_SECRET_SEALED) {
        buf_init(&secret, VIEW_SECRET_BYTES_MAX);
        why = view_secret_read(a->secrets, s, &secret);
        mem_wipe(secret.p, secret.n);
        buf_deinit(&secret);
    }
    return why;
}

/* Why the provider cannot be asked, as far as this node knows. */
static const char *advice_credential(struct advice *a, const struct spec_provider *p,
                                     const struct vendor *v)
{
    const char *why = advice_secret(a, &p->api_key);

    if (v != NULL && v->retired != NULL) {
        return arena_printf(&a->arena, "the service %s was retired on %s; choose another vendor",
                            v->name, v->retired);
    }
    if (v != NULL && !advice_has_key(p)) {
        return "it has no api_key";
    }
    for (size_t i = 0; i < p->n_api_keys && why == NULL; i++) {
        why = advice_secret(a, &p->api_keys[i]);
    }
    return why;
}

/* False: it cannot be asked, which is said once, @who or not. */
static bool advice_can_ask(struct advice *a, const char *who, struct slice provider,
                           const struct spec_provider *p, const struct vendor *v)
{
    const char *why = advice_credential(a, p, v);
    const bool awaits_variable = why == view_secret_odd && p->api_key.from == SPEC_SECRET_ENV;
    const char *text =
        arena_printf(&a->arena, "the provider %.*s cannot be used: %s%s", SLICE_FMT(provider),
                     why != NULL ? why : "",
                     awaits_variable ? ". Set the variable where the nodes start, or store the key "
                                       "from your shell with `quoratectl provider add`"
                                     : "");

    if (why != NULL && !advice_is_known(a, slice_str(text)) && advice_is_new(a, text)) {
        advice_say(a, slice_str(arena_printf(&a->arena, "%s%s", who, text)));
    }
    return why == NULL;
}

/* Returns the vendor whose prices apply, or "". */
static struct slice advice_vendor(const struct spec_provider *p, const struct url *url)
{
    const struct vendor *v = vendor_of_provider(p->behaves_as, slice_str(url->host));

    return p->prices.n > 0 ? p->prices : slice_str(v != NULL ? v->name : "");
}

/* @name: provider/model. */
bool advice_read_provider(struct advice *a, struct slice name, struct view_provider *ret)
{
    struct errmsg ignored;
    struct spec s;

    *ret = (struct view_provider){.name = name};
    if (!advice_read(a, KIND_PROVIDER, name, &s) || s.provider.dialect == SPEC_DIALECT_SIM ||
        url_parse(s.provider.base_url, &ret->url, &ignored) != 0) {
        return false;
    }
    ret->spec = s.provider;
    view_vendor(ret);
    return true;
}

void advice_target(struct advice *a, const char *who, struct slice name)
{
    struct slice provider = slice_of(name.p, slice_find(name, '/'));
    struct view_provider p;

    if (advice_read_provider(a, provider, &p) &&
        advice_can_ask(a, who, provider, &p.spec, p.vendor) && !spec_is_pattern(name)) {
        advice_model(a, who, name, advice_vendor(&p.spec, &p.url), &p);
    }
}

static void advice_bounded(struct advice *a, enum kind kind, struct slice name)
{
    const char *text = advice_reasoning(a->f, kind, name, &a->arena);
    const struct named_price *counter = NULL;
    struct spec s;

    if (text != NULL && advice_is_new(a, text)) {
        advice_say(a, slice_str(text));
    }
    if (advice_read(a, kind, name, &s)) {
        counter = (kind == KIND_MODEL ? s.model.named : s.provider.named)[NAMED_COUNTER];
    }
    while (counter != NULL && counter->value == 0) {
        counter = counter->next;
    }
    if (counter != NULL) {
        advice_sayf(a,
                    "%s %.*s: counter_usd is charged but not reserved, because a counter has no "
                    "known bound; requests in flight can exceed a hard budget by that cost",
                    kind_name(kind), SLICE_FMT(name));
    }
}

/* An agent reads most of its prompt from Claude's cache, at a tenth of the input price or less. */
static void advice_cache_prices(struct advice *a, struct slice name)
{
    struct view_provider p;
    struct spec s;

    if (advice_read(a, KIND_MODEL, name, &s) && s.model.price.input_pusd > 0 &&
        (s.model.price.cache_read_pusd < 0 || s.model.price.cache_write_pusd < 0) &&
        slice_search(s.model.model, SLICE("claude")) < s.model.model.n &&
        advice_read_provider(a, s.model.provider, &p) && p.biller != NULL) {
        advice_sayf(a,
                    "the model %.*s charges its prompt cache at the input price; set "
                    "cache_read_usd_per_mtok and cache_write_usd_per_mtok",
                    SLICE_FMT(name));
    }
}

void advice_own_model(struct advice *a, struct slice name)
{
    if (advice_is_new(a, arena_strdup(&a->arena, name)) && fsm_get(a->f, KIND_MODEL, name, NULL)) {
        advice_bounded(a, KIND_MODEL, name);
        advice_cache_prices(a, name);
        advice_target(a, "", name);
    }
}

static bool advice_has_price_list(struct advice *a, struct slice vendor)
{
    struct spec_pricelist lists[2];

    return vendor.n > 0 &&
           (catalogue_lists(a->f, vendor, &a->arena, lists) > 1 || lists[0].prices.n > 0);
}

/* Its credential; and when nothing says yet which models it has, what they need. */
void advice_provider(struct advice *a, struct slice provider)
{
    struct slice model = SLICE(""), route = SLICE(""), guardrail = SLICE("");
    const struct vendor *v;
    struct errmsg ignored;
    struct spec s;
    struct url url;

    advice_bounded(a, KIND_PROVIDER, provider);
    if (!advice_read(a, KIND_PROVIDER, provider, &s) ||
        url_parse(s.provider.base_url, &url, &ignored) != 0) {
        return; /* sim, or deleted. */
    }
    const char *own = advice_address_fault(a->f, provider, &url, &a->arena);
    if (own != NULL) {
        advice_say(
            a, slice_str(arena_printf(&a->arena, "provider %.*s: %s", SLICE_FMT(provider), own)));
    }
    v = vendor_of_provider(s.provider.behaves_as, slice_str(url.host));
    if (advice_can_ask(a, "", provider, &s.provider, v) && a->hard.n > 0 && v == NULL &&
        s.provider.priced_calls.n == 0 && !advice_has_price_list(a, s.provider.prices) &&
        !fsm_referrer_next(a->f, KIND_PROVIDER, provider, KIND_ROUTE, &route) &&
        !fsm_referrer_next(a->f, KIND_PROVIDER, provider, KIND_GUARDRAIL, &guardrail) &&
        !fsm_referrer_next(a->f, KIND_PROVIDER, provider, KIND_MODEL, &model)) {
        advice_target(a, "", slice_str(arena_printf(&a->arena, "%.*s/MODEL", SLICE_FMT(provider))));
    }
}
