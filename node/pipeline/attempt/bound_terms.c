/* The most expensive prices at which a request may be served. */
#include <string.h>

#include "node/pipeline/attempt/bound.h"
#include "node/pipeline/attempt/target_cure.h"

/* Whether the owner of an account can make priority processing its default. OpenAI's projects and
 * Azure's deployments have that setting. Other vendors use such a tier only on request. */
static bool bound_has_default_tier(const struct attempt *a)
{
    const struct vendor *v = a->candidate.provider->biller;

    return (a->dialect == DIALECT_OPENAI || a->dialect == DIALECT_RESPONSES) &&
           vendor_may_be_openai(v);
}

static bool bound_client_sets_priority(const struct attempt *a)
{
    const struct headers *h = &exchange_request(a->req->exchange)->headers;

    for (size_t i = 0; i < h->n; i++) {
        if (slice_ieq(h->v[i].value, SLICE("priority")) &&
            (slice_eq(h->v[i].name, SLICE("x-vertex-ai-llm-shared-request-type")) ||
             slice_eq(h->v[i].name, SLICE("x-amzn-bedrock-service-tier")))) {
            return true;
        }
    }
    return false;
}

/* Vertex AI and Bedrock take the tier in a header, from the operator, the client or a
 * translation. */
static bool bound_has_priority_header(const struct attempt *a)
{
    const struct spec_provider *p = &a->candidate.provider->spec;
    const char *tier = translate_billing(a->translation.translator).vertex_tier;

    if ((tier != NULL && strcmp(tier, "priority") == 0) || bound_client_sets_priority(a)) {
        return true;
    }
    for (size_t i = 0; i < p->n_headers; i++) {
        if (slice_ieq(p->headers[i].value, SLICE("priority"))) {
            return true;
        }
    }
    return false;
}

static enum usage_tier bound_tier(const struct attempt *a, const struct spec_model *m)
{
    const struct chat_facts *f = a->translation.facts;

    if (f->tier != USAGE_TIER_STANDARD || m->priority_times == 0) {
        return f->tier;
    }
    if ((f->tier_open && !a->reservation.tier_pinned && bound_has_default_tier(a)) ||
        bound_has_priority_header(a)) {
        return USAGE_TIER_PRIORITY;
    }
    return USAGE_TIER_STANDARD;
}

struct price_terms bound_terms(const struct attempt *a, const struct spec_model *m)
{
    const struct chat_facts *f = a->translation.facts;

    return (struct price_terms){.times = price_times_most(m, bound_tier(a, m), f->may_be_us),
                                .media = f->media,
                                .brief = !f->long_cache && !attempt_is_passthrough(a)};
}

struct price_terms attempt_terms(const struct attempt *a)
{
    if (a->reservation.facts.terms.times > 0) {
        return a->reservation.facts.terms;
    }
    return (struct price_terms){.times = SPEC_TIMES_ONE,
                                .media = true,
                                .brief =
                                    a->dialect == DIALECT_ANTHROPIC && !a->reservation.long_cache};
}

static bool bound_tier_has_price(const struct attempt *a)
{
    const struct chat_facts *f = a->translation.facts;

    if (a->price == NULL) { /* A card's own prices take their multipliers from the list. */
        return !f->tier_odd && f->tier == USAGE_TIER_STANDARD;
    }
    if (f->tier == USAGE_TIER_ULTRAFAST && a->price->ultrafast_times == 0) {
        return false; /* A charge falls back to the priority price, but that is no bound. */
    }
    return !f->tier_odd && (f->tier == USAGE_TIER_STANDARD ||
                            price_times(a->price, f->tier, false) !=
                                price_times(a->price, USAGE_TIER_STANDARD, false));
}

bool bound_set_terms(struct attempt *a)
{
    static const struct spec_model unlisted;

    a->reservation.facts.terms = bound_terms(a, a->price != NULL ? a->price : &unlisted);
    if (a->req->budgets.hard_usd && !bound_tier_has_price(a)) {
        attempt_error(a, 400, "invalid_request",
                      "This service tier cannot be used under a hard budget: its price for %.*s is "
                      "not known. Leave out service_tier and speed, or ask your operator to set "
                      "the tier's multiplier on the model, beside same_as or its prices.",
                      SLICE_FMT(a->candidate.model));
        target_cure_tier(a);
        return false;
    }
    return true;
}

/* The region is never pinned, because an account's default may be there for data residency. Azure's
 * dated API versions may not know the field. */
bool attempt_pin_tier(struct attempt *a)
{
    struct attempt_reservation *r = &a->reservation;
    struct price_terms pinned;

    if (r->tier_pinned || a->price == NULL || a->api->input != CALL_INPUT_CHAT ||
        a->candidate.provider->form != VIEW_FORM_OWN) {
        return false;
    }
    r->tier_pinned = true;
    pinned = bound_terms(a, a->price);
    r->tier_pinned = pinned.times < r->facts.terms.times;
    if (r->tier_pinned) {
        r->facts.terms = pinned;
    }
    return r->tier_pinned;
}
