/* The most expensive prices at which a request may be served. */
#include "node/admission/admission.h"
#include "node/pricing/named.h"

/* Whether the owner of an account can make priority processing its default. OpenAI's projects and
 * Azure's deployments have that setting. Other vendors use such a tier only on request. */
static bool terms_has_default_tier(const struct admission *x)
{
    const struct vendor *v = x->in.to.provider->biller;

    return (x->in.to.dialect == DIALECT_OPENAI || x->in.to.dialect == DIALECT_RESPONSES) &&
           vendor_may_be_openai(v);
}

/* Vertex AI and Bedrock take the tier in a header, from the operator, the client or a
 * translation. */
static bool terms_has_priority_header(const struct admission *x)
{
    const struct spec_provider *p = &x->in.to.provider->spec;

    if (x->in.has_priority_header) {
        return true;
    }
    for (size_t i = 0; i < p->n_headers; i++) {
        if (slice_ieq(p->headers[i].value, SLICE("priority"))) {
            return true;
        }
    }
    return false;
}

static enum usage_tier terms_tier(const struct admission *x, const struct spec_model *m)
{
    const struct chat_facts *f = x->in.chat;

    if (f->tier != USAGE_TIER_STANDARD || m->priority_times == 0) {
        return f->tier;
    }
    if ((f->tier_open && !x->tier_pinned && terms_has_default_tier(x)) ||
        terms_has_priority_header(x)) {
        return USAGE_TIER_PRIORITY;
    }
    return USAGE_TIER_STANDARD;
}

struct price_terms admission_terms(const struct admission *x, const struct spec_model *m)
{
    const struct chat_facts *f = x->in.chat;
    const struct spec_provider *p = &x->in.to.provider->spec;
    const struct spec_model *asked = x->in.to.price;
    int64_t times = price_times_most(m, terms_tier(x, m), f->may_be_us);

    if (f->tier_odd) {
        times = named_times_most(p, asked, f->odd_tier, times);
    } else if ((p->named[NAMED_TIER] != NULL || m->named[NAMED_TIER] != NULL) && f->tier_open &&
               !x->tier_pinned && terms_has_default_tier(x)) {
        const int64_t standard = price_times_most(m, USAGE_TIER_STANDARD, f->may_be_us);
        times = MAX(times, named_times_most(p, asked, NULL, standard));
    }
    return (struct price_terms){
        .times = times, .media = f->media, .brief = !f->long_cache && !x->in.is_passthrough};
}

static bool terms_tier_has_price(const struct admission *x)
{
    const struct chat_facts *f = x->in.chat;

    if (f->tier_odd &&
        named_find(&x->in.to.provider->spec, x->in.to.price, NAMED_TIER, f->odd_tier) < 0) {
        return false;
    }
    if (x->in.to.price == NULL) { /* A card's own prices take their multipliers from the list. */
        return f->tier == USAGE_TIER_STANDARD;
    }
    return price_tier_times(x->in.to.price, f->tier) > 0;
}

enum admission_verdict admission_set_terms(struct admission *x)
{
    static const struct spec_model unlisted;

    x->facts.terms = admission_terms(x, x->in.to.price != NULL ? x->in.to.price : &unlisted);
    return x->in.budgets->hard_usd && !terms_tier_has_price(x) ? ADMISSION_NO_TIER_PRICE
                                                               : ADMISSION_OK;
}

/* The region is never pinned, because an account's default may be there for data residency. Azure's
 * dated API versions may not know the field. */
void admission_pin_tier(struct admission *x)
{
    struct price_terms pinned;

    if (x->tier_pinned || x->in.to.price == NULL || !x->in.is_chat ||
        x->in.to.provider->form != VIEW_FORM_OWN) {
        return;
    }
    x->tier_pinned = true;
    pinned = admission_terms(x, x->in.to.price);
    x->tier_pinned = pinned.times < x->facts.terms.times;
    if (x->tier_pinned) {
        x->facts.terms = pinned;
    }
}
