/* Claude at Google's Vertex and at Amazon's Bedrock, OpenAI's models at Azure by date: the dialect
 * is its maker's, the path says the model, and a few members differ. Cohere's own API is near
 * enough to OpenAI's to be such a form, too. */
#include "base/check.h"
#include "node/llm/provider/cohere.h"
#include "node/llm/provider/pass.h"
#include "node/pipeline/request/attempt.h"

#define FORM_VERTEX_VERSION "vertex-2023-10-16"
#define FORM_INVOKE_VERSION "bedrock-2023-05-31"
#define FORM_FIRST_VERSION  "2023-06-01"

static char *form_vertex(struct attempt *a, struct slice base)
{
    if (a->req->counts) {
        return arena_printf(&a->arena, "%.*s/models/count-tokens:rawPredict", SLICE_FMT(base));
    }
    return arena_printf(&a->arena, "%.*s/models/%.*s:%s", SLICE_FMT(base),
                        SLICE_FMT(provider_escape(&a->arena, a->candidate.model, "@")),
                        a->stream ? "streamRawPredict" : "rawPredict");
}

/* Chats, embeddings and completions are of a deployment; what else there is has the model inside.
 * A base_url that names a deployment stays as it is. */
static char *form_deployment(struct attempt *a, struct slice base, struct slice path)
{
    struct slice version = a->candidate.provider->spec.api_version;
    bool named = slice_search(base, SLICE("/deployments/")) < base.n;

    if (named || a->dialect == DIALECT_RESPONSES || a->req->files != NULL || a->job != NULL) {
        return arena_printf(&a->arena, "%.*s%.*s%capi-version=%.*s", SLICE_FMT(base),
                            SLICE_FMT(path), slice_find(path, '?') < path.n ? '&' : '?',
                            SLICE_FMT(version));
    }
    return arena_printf(&a->arena, "%.*s/deployments/%.*s%.*s?api-version=%.*s", SLICE_FMT(base),
                        SLICE_FMT(provider_escape(&a->arena, a->candidate.model, "")),
                        SLICE_FMT(path), SLICE_FMT(version));
}

/* Embeddings in OpenAI's form are beside it. */
static char *form_cohere(struct attempt *a, struct slice base, struct slice path)
{
    if (a->cohere != NULL) {
        return arena_join(&a->arena, base, SLICE("/chat"));
    }
    return slice_eq(path, SLICE("/embeddings"))
               ? arena_join(&a->arena, slice_of(base.p, base.n - 2),
                            SLICE("compatibility/v1/embeddings"))
               : arena_join(&a->arena, base, path);
}

void attempt_form_body(struct attempt *a, struct chunkq *body)
{
    enum view_form form = a->candidate.provider->form;
    size_t n = body->n_bytes;
    struct buf theirs;
    char *ours;

    a->framed = a->framed || (form == VIEW_FORM_INVOKE && a->stream);
    if (form != VIEW_FORM_COHERE || a->dialect != DIALECT_OPENAI || a->req->plain != NULL ||
        a->req->legacy) {
        return;
    }
    a->framed = true;
    a->cohere =
        arena_alloc(&a->arena, sizeof *a->cohere); /* Of a refusal before, it has nothing. */
    cohere_init(a->cohere, a->stream, a->candidate.model, loop_wall_ms(a->worker->loop) / 1000);
    ours = arena_alloc(&a->arena, n + 1);
    buf_init(&theirs, INT32_MAX);
    cohere_request(slice_of(ours, chunkq_peek(body, 0, ours, n)), &theirs);
    chunkq_consume(body, n);
    chunkq_add_copy(body, theirs.p, theirs.n);
    buf_deinit(&theirs);
}

struct slice attempt_form_target(struct attempt *a, struct slice path)
{
    struct slice base = slice_str(a->candidate.provider->url.path);

    switch (a->candidate.provider->form) {
    case VIEW_FORM_VERTEX:
        return slice_str(form_vertex(a, base));
    case VIEW_FORM_INVOKE:
        return slice_str(arena_printf(&a->arena, "%.*s/%.*s/%s", SLICE_FMT(base),
                                      SLICE_FMT(provider_escape(&a->arena, a->candidate.model, "")),
                                      a->stream ? "invoke-with-response-stream" : "invoke"));
    case VIEW_FORM_DEPLOYMENT:
        return slice_str(form_deployment(a, base, path));
    case VIEW_FORM_COHERE:
        return slice_str(form_cohere(a, base, path));
    case VIEW_FORM_OWN:
        break;
    }
    UNREACHABLE();
}

/* "2026-10-21" */
static bool form_is_date(struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        if (!((s.p[i] >= '0' && s.p[i] <= '9') || s.p[i] == '-')) {
            return false;
        }
    }
    return s.n == 10;
}

void attempt_form_change(struct attempt *a, struct chat_change *c)
{
    enum view_form form = a->candidate.provider->form;
    const struct headers *client;
    struct slice version;

    if (form != VIEW_FORM_VERTEX && form != VIEW_FORM_INVOKE) {
        return;
    }
    client = &exchange_request(a->req->exchange)->headers;
    version = headers_get(client, "anthropic-version");
    c->version = form == VIEW_FORM_VERTEX ? FORM_VERTEX_VERSION : FORM_INVOKE_VERSION;
    if (a->req->dialect == DIALECT_ANTHROPIC && form_is_date(version) &&
        !slice_eq(version, SLICE(FORM_FIRST_VERSION))) {
        c->version = arena_strdup(&a->arena, version); /* Later ones are the same everywhere. */
    }
    c->keep_model = a->req->counts;
    if (form == VIEW_FORM_INVOKE) {
        c->drop_stream = true;
        c->beta = headers_get(client, "anthropic-beta");
    }
}

void attempt_form_headers(struct attempt *a, struct headers *h)
{
    enum view_form form = a->candidate.provider->form;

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
