/* Paths of the vendors' official SDKs that the gateway does not serve. The error says so and names
 * the alternative, where an unknown path would suggest a wrong base URL. */
#include "base/check.h"
#include "base/jsonw.h"
#include "base/text/split.h"
#include "node/pipeline/request/req.h"

#define PASSTHROUGH                                                                            \
    "call the vendor directly, or have your operator list the path in the provider's `paths` " \
    "and send it to /PROVIDER/PATH"

/* A name that starts with a colon or a slash matches the end of a path. Any other matches the
 * segments after the version, and may have wildcards. The first row that matches wins. */
static const struct unserved {
    const char *names, *what, *instead;
} unserved_rows[] = {
    {"/converse /converse-stream", "Bedrock's Converse API",
     "use /v1/chat/completions or /v1/messages, which reach every model on Bedrock, or "
     "InvokeModel in Claude's format"},
    {"/count-tokens :computeTokens", "this token counter",
     "use /v1/messages/count_tokens, /v1/responses/input_tokens or :countTokens"},
    {"guardrail guardrail-checks", "Bedrock's guardrail API",
     "have your operator add the check to a guardrail of the gateway"},
    {":predict", "Google's predict method",
     "use :embedContent for embeddings, and :generateContent or /v1/images/generations with a "
     "Gemini image model"},
    {":predictLongRunning :fetchPredictOperation operations async-invoke",
     "long-running operations", "use /v1/videos for videos, or " PASSTHROUGH},
    {":batchGenerateContent :asyncBatchEmbedContent batches batchPredictionJobs "
     "/batchPredictionJobs",
     "this batch API", "use /v1/batches or /v1/messages/batches"},
    {":generateContent :streamGenerateContent :countTokens :embedContent /interactions",
     "Gemini under this prefix",
     "set the SDK up for the Gemini API with the version v1beta, which also reaches Vertex AI"},
    {"interactions", "background or live interactions",
     "create one with `stream: true`, and close the connection to cancel it"},
    {"files:register uploads files", "Gemini's file API or uploads in parts",
     "send the content inline in the request, or use /v1/files with OpenAI's or Anthropic's SDK"},
    {"cachedContents /cachedContents", "Gemini's explicit caches",
     "put the content at the start of each request, where Gemini caches it implicitly"},
    {"conversations", "OpenAI's conversations",
     "use `previous_response_id` with /v1/responses, which works with every model"},
    {"assistants threads", "OpenAI's Assistants API", "use /v1/responses"},
    {"decisions", "decisions at this path",
     "use POST /v1/decisions in OpenAI's format, or ask for structured output with an enum"},
    {"complete", "Anthropic's Text Completions API", "use /v1/messages"},
    {"chat/completions", "stored chat completions", "query the gateway's request records"},
    {"realtime live auth_tokens /invoke-with-bidirectional-stream",
     "this kind of realtime session or client secret",
     "open a WebSocket at /v1/realtime, with a child key from /v1/quorate/keys if it should "
     "expire"},
    {"vector_stores fileSearchStores", "hosted search indexes",
     "use /v1/embeddings with an index of your own, or " PASSTHROUGH},
    {"evals", "OpenAI's evals", "use the gateway's datasets and evaluators, or " PASSTHROUGH},
    {"fine_tuning tunedModels tuningJobs /tuningJobs", "fine-tuning",
     "train at the vendor, and then name the tuned model in requests to the gateway"},
    {"agents chatkit containers skills sessions environments deployments deployment_runs dreams "
     "memory_stores vaults tunnels triggers credentials user_profiles",
     "hosted agents and their resources",
     "run the agent yourself against /v1/responses or /v1/messages, or " PASSTHROUGH},
    {"organization organizations compliance /roles webhooks webhook_endpoints webhook_event_types "
     "projects/*/roles/*",
     "a vendor's administration API",
     "use /v1/quorate/quota for this key's budgets, and the gateway's admin API for keys and "
     "usage"},
    {"videos/characters videos/edits videos/extensions", "this part of the video API",
     "use /v1/videos/ID/remix, or " PASSTHROUGH},
    {"voices audio/voices audio/voice_consents safety content_provenance_checks", "this API",
     PASSTHROUGH},
};

/* The starts of the vendors' paths. Another start more likely comes from a wrong base URL. */
static const struct unserved_root {
    const char *prefix;
    bool is_aws; /* The name of the resource is part of the prefix. */
} unserved_roots[] = {{"/v1/", false},        {"/v1beta/", false},    {"/v1beta1/", false},
                      {"/v1alpha/", false},   {"/upload/v1/", false}, {"/upload/v1beta/", false},
                      {"/openai/v1/", false}, {"/openai/", false},    {"/model/", true},
                      {"/guardrail", true},   {"/async-invoke", true}};

static const struct unserved_root *unserved_root_of(struct slice path)
{
    for (size_t i = 0; i < ARRAY_LEN(unserved_roots); i++) {
        if (slice_starts(path, slice_str(unserved_roots[i].prefix))) {
            return &unserved_roots[i];
        }
    }
    return NULL;
}

static bool unserved_matches(struct slice rest, struct slice name)
{
    if (name.p[0] == ':' || name.p[0] == '/') {
        return slice_ends(rest, name);
    }
    if (slice_glob(name, rest)) {
        return true;
    }
    return slice_starts(rest, name) && (rest.n == name.n || rest.p[name.n] == '/');
}

static const struct unserved *unserved_find(struct slice path)
{
    const struct unserved_root *root = unserved_root_of(path);
    size_t skipped;

    if (root == NULL || slice_starts(path, SLICE("/openai/deployments/")) ||
        slice_starts(path, SLICE("/v1/v1"))) {
        return NULL;
    }
    skipped = root->is_aws ? 1 : strlen(root->prefix);
    for (size_t i = 0; i < ARRAY_LEN(unserved_rows); i++) {
        for (struct slice names = slice_str(unserved_rows[i].names); names.n > 0;) {
            if (unserved_matches(slice_of(path.p + skipped, path.n - skipped),
                                 split_next(&names, ' '))) {
                return &unserved_rows[i];
            }
        }
    }
    return NULL;
}

static bool unserved_accepts(const struct req_worker *w, const struct exchange_request *q)
{
    (void)w;
    return unserved_find(q->path) != NULL;
}

static enum step_result unserved_run(struct req *r)
{
    const struct unserved *row = unserved_find(exchange_request(r->exchange)->path);

    return req_fail(r, 404, "invalid_request", "The gateway does not serve %s (%s). Instead, %s.",
                    row->what, req_shown_path(r), row->instead);
}

/* AWS's SDKs show only a message at the top level. */
static bool unserved_send_error(struct req *r)
{
    struct headers h;
    struct jsonw w;
    struct buf out;

    if (r->error.http != 404 || !unserved_root_of(exchange_request(r->exchange)->path)->is_aws) {
        return false;
    }
    headers_init(&h, r->arena);
    headers_add_str(&h, "x-amzn-errortype", "ResourceNotFoundException");
    req_response_headers(r, &h);
    buf_init(&out, INT32_MAX);
    jsonw_init_obj(&w, &out);
    jsonw_kstr(&w, "message", r->error.message);
    jsonw_kobj(&w, "error");
    jsonw_kstr(&w, "message", r->error.message);
    jsonw_kstr(&w, "code", r->error.code);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    exchange_reply(r->exchange, 404, "application/json", buf_slice(&out), &h);
    buf_deinit(&out);
    return true;
}

const struct handler unserved_handler = {.accepts = unserved_accepts,
                                         .shares_path = true,
                                         .run = unserved_run,
                                         .send_error = unserved_send_error};
