#include "node/pipeline/attempt/prepare/betas.h"

#include <string.h>

#include "node/llm/translate/fit/beta.h"
#include "node/pipeline/attempt/prepare/fitting.h"
#include "node/pipeline/attempt/target_cure.h"

#define ANTHROPIC_BETA    "anthropic-beta"
#define ANTHROPIC_VERSION "anthropic-version"
#define FIRST_VERSION     "2023-06-01"
#define OPENAI_BETA       "openai-beta"

struct attempt_betas {
    enum {
        BETAS_UNCHANGED,
        BETAS_IN_HEADER,
        BETAS_IN_BODY,
        BETAS_DROPPED /* The model is not Claude. */
    } place;
    struct beta_flags flags; /* For BETAS_IN_HEADER and BETAS_IN_BODY. */
    bool drops_openai;
    bool lowers_version; /* The target gets the first version of the Messages API. */
};

static bool betas_is_vendor(const struct view_provider *p, const char *name)
{
    return p->vendor != NULL && strcmp(p->vendor->name, name) == 0;
}

/* Returns 0 for Anthropic, for servers about which nothing is known, and for other APIs. */
static enum beta_host betas_host(const struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;

    if (a->dialect != DIALECT_ANTHROPIC) {
        return a->dialect == DIALECT_BEDROCK ? BETA_CONVERSE : 0;
    }
    if (p->form == VIEW_FORM_VERTEX) {
        return BETA_VERTEX;
    }
    if (p->form == VIEW_FORM_INVOKE || betas_is_vendor(p, "bedrock-mantle")) {
        return BETA_INVOKE;
    }
    return betas_is_vendor(p, "azure") ? BETA_AZURE : 0;
}

/* The header may be repeated. */
static struct slice betas_sent(struct attempt *a, const struct headers *h)
{
    struct slice all;
    struct buf b;

    buf_init(&b, SIZE_MAX / 2);
    for (size_t i = 0; i < h->n; i++) {
        if (slice_eq(h->v[i].name, SLICE(ANTHROPIC_BETA))) {
            buf_printf(&b, "%.*s,", SLICE_FMT(h->v[i].value));
        }
    }
    all = arena_slice(&a->arena, buf_slice(&b));
    buf_deinit(&b);
    return all;
}

/* The configured headers belong to the operator's account. */
static struct slice betas_configured(const struct attempt *a)
{
    const struct spec_provider *p = &a->candidate.provider->spec;

    for (size_t i = 0; i < p->n_headers && !a->byok; i++) {
        if (slice_ieq(p->headers[i].key, SLICE(ANTHROPIC_BETA))) {
            return p->headers[i].value;
        }
    }
    return SLICE("");
}

/* Returns the client's version if that is a date after the first, or "". */
static struct slice betas_later_version(const struct headers *client)
{
    const struct slice s = headers_get(client, ANTHROPIC_VERSION);

    for (size_t i = 0; i < s.n; i++) {
        if (!((s.p[i] >= '0' && s.p[i] <= '9') || s.p[i] == '-')) {
            return SLICE("");
        }
    }
    return s.n == strlen(FIRST_VERSION) && !slice_eq(s, SLICE(FIRST_VERSION)) ? s : SLICE("");
}

static void betas_fit(struct attempt *a, enum beta_host host, const struct headers *client,
                      struct attempt_betas *b)
{
    const struct view_provider *p = a->candidate.provider;
    const struct beta_request q = {.host = host,
                                   .sent = betas_sent(a, client),
                                   .configured = betas_configured(a),
                                   .allowed = p->spec.beta_flags.of,
                                   .n_allowed = p->spec.beta_flags.n,
                                   .lenient = a->candidate.lenient};

    b->place =
        host == BETA_CONVERSE || p->form == VIEW_FORM_INVOKE ? BETAS_IN_BODY : BETAS_IN_HEADER;
    beta_fit_flags(&a->arena, &q, &b->flags);
    attempt_report_fitted(a, b->flags.ignored);
}

static bool betas_is_openai(enum dialect d)
{
    return d == DIALECT_OPENAI || d == DIALECT_RESPONSES;
}

void attempt_betas_choose(struct attempt *a, const struct model_profile *profile)
{
    const bool is_claude = profile->maker == PROFILE_ANTHROPIC;
    const enum beta_host host = betas_host(a);
    const struct headers *client;
    struct attempt_betas b = {0};

    if ((host == 0 && a->dialect == a->req->dialect) || a->provider == NULL) {
        return;
    }
    client = &exchange_request(a->req->exchange)->headers;
    if (host != 0 && (host != BETA_CONVERSE || is_claude)) {
        betas_fit(a, host, client, &b);
    } else if (a->dialect != DIALECT_ANTHROPIC && headers_has(client, ANTHROPIC_BETA) &&
               !is_claude) { /* Routers pass the flags on to Claude. */
        b.place = BETAS_DROPPED;
        attempt_report_fitted(a, ANTHROPIC_BETA);
    }
    if (!betas_is_openai(a->dialect) && headers_has(client, OPENAI_BETA)) {
        b.drops_openai = true;
        attempt_report_fitted(a, OPENAI_BETA);
    }
    /* A translation is written in the first version, which accepts all that later ones do. */
    if (a->dialect == DIALECT_ANTHROPIC && betas_later_version(client).n > 0 &&
        (a->req->dialect != DIALECT_ANTHROPIC ||
         (host == BETA_INVOKE && !profile->later_versions))) {
        b.lowers_version = true;
        attempt_report_fitted(a, ANTHROPIC_VERSION);
    }
    if (b.place != BETAS_UNCHANGED || b.drops_openai || b.lowers_version) {
        a->translation.betas = arena_dup(&a->arena, &b, sizeof b);
    }
}

struct slice attempt_later_version(const struct attempt *a)
{
    const struct attempt_betas *b = a->translation.betas;

    return b != NULL && b->lowers_version
               ? SLICE("")
               : betas_later_version(&exchange_request(a->req->exchange)->headers);
}

struct slice attempt_betas_in_body(const struct attempt *a)
{
    const struct attempt_betas *b = a->translation.betas;

    return b != NULL && b->place == BETAS_IN_BODY ? b->flags.kept : SLICE("");
}

enum step_result attempt_betas_fit_body(struct attempt *a)
{
    const struct beta_flags *flags = &a->translation.betas->flags;
    const char *refused, *dropped;
    struct body_edit e;
    struct slice body;

    if (a->translation.betas->place == BETAS_UNCHANGED ||
        !beta_may_have_fields(flags, attempt_body(a))) {
        return STEP_NEXT;
    }
    refused = beta_refused_field(a->req->arena, flags, attempt_body(a));
    if (refused != NULL) {
        attempt_error(a, 400, "unsupported_parameter",
                      "`%s` cannot be used with the provider %.*s: its platform lacks this beta "
                      "feature.",
                      refused, SLICE_FMT(a->candidate.provider->name));
        target_cure_drop(a);
        a->call->last_error.param = refused;
        a->call->last_error.try_next = true;
        return STEP_REFUSED;
    }
    body = attempt_edit_signed(a, &e);
    dropped = beta_fit_fields(&a->arena, flags, body, &e.out);
    attempt_report_fitted(a, dropped);
    return attempt_edit_end(a, &e, dropped != NULL);
}

void attempt_betas_headers(const struct attempt *a, struct headers *h)
{
    const struct attempt_betas *b = a->translation.betas;

    if (b->lowers_version) {
        headers_set(h, ANTHROPIC_VERSION, SLICE(FIRST_VERSION));
    }
    if (b->drops_openai) {
        headers_remove(h, OPENAI_BETA);
    }
    if (b->place != BETAS_UNCHANGED) {
        headers_remove(h, ANTHROPIC_BETA);
    }
    if (b->place == BETAS_IN_HEADER && b->flags.kept.n > 0) {
        headers_set(h, ANTHROPIC_BETA, b->flags.kept);
    }
}
