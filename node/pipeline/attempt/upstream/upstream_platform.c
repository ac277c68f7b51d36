/* Dialects that are hosted on another platform: Claude on Vertex AI and Bedrock, Mistral on Vertex
 * AI, and OpenAI's models on Azure's dated API. The model moves into the path and a few fields
 * differ. Cohere's API is close enough to OpenAI's to be handled the same way. */
#include "base/check.h"
#include "base/text/percent.h"
#include "node/llm/provider/cohere.h"
#include "node/llm/provider/provider_util.h"
#include "node/pipeline/attempt/prepare/betas.h"

#define VERTEX_VERSION     "vertex-2023-10-16"
#define VERTEX_TIER_HEADER "x-vertex-ai-llm-shared-request-type"
#define BEDROCK_VERSION    "bedrock-2023-05-31"

static char *platform_vertex(struct attempt *a, struct slice base)
{
    if (a->api->output == CALL_OUTPUT_TOKEN_COUNT) {
        return arena_printf(&a->arena, "%.*s/models/count-tokens:rawPredict", SLICE_FMT(base));
    }
    return arena_printf(
        &a->arena, "%.*s/models/%.*s:%s", SLICE_FMT(base),
        SLICE_FMT(percent_encode_copy(&a->arena, a->candidate.model, PERCENT_UNRESERVED "@")),
        a->stream ? "streamRawPredict" : "rawPredict");
}

/* Model calls address a deployment, but Responses, files and jobs address the account. A base_url
 * that already names a deployment is used as it is. */
static char *platform_azure(struct attempt *a, struct slice base, struct slice path)
{
    struct slice version = a->candidate.provider->spec.api_version;
    bool named = slice_search(base, SLICE("/deployments/")) < base.n;

    if (named || a->dialect == DIALECT_RESPONSES || a->api->account_level) {
        return arena_printf(&a->arena, "%.*s%.*s%capi-version=%.*s", SLICE_FMT(base),
                            SLICE_FMT(path), slice_find(path, '?') < path.n ? '&' : '?',
                            SLICE_FMT(version));
    }
    return arena_printf(
        &a->arena, "%.*s/deployments/%.*s%.*s?api-version=%.*s", SLICE_FMT(base),
        SLICE_FMT(percent_encode_copy(&a->arena, a->candidate.model, PERCENT_UNRESERVED)),
        SLICE_FMT(path), SLICE_FMT(version));
}

/* Cohere serves OpenAI-style embeddings under a separate path. */
static char *platform_cohere(struct attempt *a, struct slice base, struct slice path)
{
    if (a->translation.cohere != NULL) {
        return arena_join(&a->arena, base, SLICE("/chat"));
    }
    return slice_eq(path, SLICE("/embeddings"))
               ? arena_join(&a->arena, slice_of(base.p, base.n - 2),
                            SLICE("compatibility/v1/embeddings"))
               : arena_join(&a->arena, base, path);
}

bool attempt_platform_converts(const struct attempt *a)
{
    return a->candidate.provider->form == VIEW_FORM_COHERE && a->dialect == DIALECT_OPENAI &&
           a->api->input == CALL_INPUT_CHAT && a->api->target == NULL;
}

/* The model and the limits have been rewritten, so @body needs an index of its own. */
void attempt_platform_convert(struct attempt *a, struct chunkq *body)
{
    struct chat_scan *scan = call_scan_take(a->worker, a->dialect);
    const struct chat_facts *unused;
    struct chunkq theirs;
    struct body_edit e;

    (void)chat_scan_feed_all(scan, body);
    (void)chat_scan_end(scan, &unused);
    cohere_request(body_edit_begin(&e, chat_body(scan, body), BODY_STRUCTURE), &e.out);
    body_edit_finish(&e, &theirs);
    body_edit_deinit(&e);
    call_scan_release(a->worker, a->dialect, scan);
    chunkq_consume(body, body->n_bytes);
    chunkq_move(body, &theirs);
}

void attempt_platform_begin(struct attempt *a)
{
    enum view_form form = a->candidate.provider->form;

    a->translation.framed = a->translation.framed || (form == VIEW_FORM_INVOKE && a->stream);
    if (!attempt_platform_converts(a)) {
        return;
    }
    a->translation.framed = true;
    a->translation.cohere = arena_alloc(&a->arena, sizeof *a->translation.cohere);
    cohere_init(a->translation.cohere, a->stream, a->candidate.model,
                loop_wall_ms(a->worker->loop) / 1000);
}

struct slice attempt_platform_target(struct attempt *a, struct slice path)
{
    struct slice base = slice_str(a->candidate.provider->url.path);

    switch (a->candidate.provider->form) {
    case VIEW_FORM_VERTEX:
    case VIEW_FORM_MISTRAL:
        return slice_str(platform_vertex(a, base));
    case VIEW_FORM_INVOKE:
        return slice_str(arena_printf(
            &a->arena, "%.*s/%.*s/%s", SLICE_FMT(base),
            SLICE_FMT(percent_encode_copy(&a->arena, a->candidate.model, PERCENT_UNRESERVED)),
            a->stream ? "invoke-with-response-stream" : "invoke"));
    case VIEW_FORM_DEPLOYMENT:
        return slice_str(platform_azure(a, base, path));
    case VIEW_FORM_COHERE:
        return slice_str(platform_cohere(a, base, path));
    case VIEW_FORM_OWN:
        break;
    }
    UNREACHABLE();
}

const char *attempt_platform_version(const struct attempt *a)
{
    if (a->candidate.provider->form == VIEW_FORM_VERTEX) {
        return VERTEX_VERSION;
    }
    return a->candidate.provider->form == VIEW_FORM_INVOKE ? BEDROCK_VERSION : NULL;
}

void attempt_platform_rewrite(struct attempt *a, struct chat_change *c)
{
    enum view_form form = a->candidate.provider->form;
    struct slice version;

    if (form == VIEW_FORM_MISTRAL) { /* Only the path has the model's version. */
        c->model = slice_of(a->candidate.model.p, slice_find(a->candidate.model, '@'));
        c->seed_field = vendor_find(SLICE("mistral"))->seed_field;
        c->drop_store = true;
    }
    if (form != VIEW_FORM_VERTEX && form != VIEW_FORM_INVOKE) {
        return;
    }
    version = attempt_later_version(a);
    c->version = attempt_platform_version(a);
    if (version.n > 0) { /* Only the first version has a name for each platform. */
        c->version = arena_strdup(&a->arena, version);
    }
    c->keep_model = a->api->output == CALL_OUTPUT_TOKEN_COUNT;
    if (form == VIEW_FORM_INVOKE) {
        c->drop_stream = true;
        c->beta = attempt_betas_in_body(a);
    }
}

/* A header from the operator or the client takes precedence. */
static void platform_vertex_tier(const struct attempt *a, struct headers *h)
{
    const char *tier = translate_billing(a->translation.translator).vertex_tier;

    if (tier != NULL && headers_get(h, VERTEX_TIER_HEADER).n == 0) {
        headers_set(h, VERTEX_TIER_HEADER, slice_str(tier));
    }
}

void attempt_platform_headers(struct attempt *a, struct headers *h)
{
    enum view_form form = a->candidate.provider->form;

    if (a->dialect == DIALECT_GEMINI) {
        platform_vertex_tier(a, h);
    }
    if (a->translation.betas != NULL) {
        attempt_betas_headers(a, h);
    }
    if (form != VIEW_FORM_VERTEX && form != VIEW_FORM_INVOKE) {
        return;
    }
    headers_remove(h, "anthropic-version");
    if (form == VIEW_FORM_INVOKE) {
        headers_remove(h, "anthropic-beta");
        if (a->stream) {
            headers_set(h, "accept", SLICE("application/vnd.amazon.eventstream"));
        }
    }
}
