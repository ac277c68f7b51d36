/* Responds with 501 to the operations of the SDKs' APIs that Quorate does not have. */
#include "node/endpoints/observability/sdk.h"

/* Phoenix shares /v1 with the model vendors, so only these collections count as its API. */
#define PHOENIX_COLLECTIONS                                                               \
    "agent_sessions annotation_configs custom_model_providers dataset_labels datasets "   \
    "document_annotations experiment_evaluations experiments model_providers projects "   \
    "prompt_versions prompts secrets session_annotations session_notes span_annotations " \
    "span_notes spans system trace_annotations trace_notes traces user users"

/* The row's description in endpoints.def names what is missing. */
static enum step_result sdk_unsupported(struct sdk_request *t)
{
    return req_fail(t->req, 501, "invalid_request", "%s", t->req->endpoint->description);
}

SDK_HANDLER(sdk_unsupported, SDK_NEEDS_NOTHING);

static bool unknown_accepts(const struct req_worker *w, const struct exchange_request *q)
{
    const struct slice rest = slice_of(q->path.p + strlen("/v1/"), q->path.n - strlen("/v1/"));

    (void)w;
    /* OPTIONS must list only methods that work, and projects with locations are Vertex AI's. */
    if (slice_eq(q->method, SLICE("OPTIONS")) || slice_glob(SLICE("projects/*/locations*"), rest)) {
        return false;
    }
    return !slice_starts(q->path, SLICE("/v1/")) ||
           url_params_is_listed(SLICE(PHOENIX_COLLECTIONS),
                                slice_of(rest.p, slice_find(rest, '/')));
}

static enum step_result unknown_refuse(struct sdk_request *t)
{
    return req_fail(t->req, 501, "invalid_request",
                    "%s: Not supported: %.*s %s. The manual lists the supported operations in "
                    "reference/sdk-apis.md.",
                    sdk_is_langfuse(t->req) ? "Langfuse" : "Phoenix",
                    SLICE_FMT(exchange_request(t->req->exchange)->method), req_shown_path(t->req));
}

const struct handler sdk_unknown_handler = {.accepts = unknown_accepts,
                                            SDK_HANDLER_MEMBERS(unknown_refuse, SDK_NEEDS_NOTHING)};
