/* Catches batches from an SDK whose URL has a segment too many or too few. They are authenticated
 * before they get their 404, so that the key's team can see the wrong path in its records. */
#include "node/endpoints/observability/sdk.h"

/* Only the gateway's own prefixes are matched, because others can be names of providers. */
static bool misdirected_accepts(const struct req_worker *w, const struct exchange_request *q)
{
    static const char *const bare[] = {"/", "/v1", "/traces", "/api/public/otel"};
    static const char *const ends[] = {"/traces",           "/v1/logs",       "/v1/metrics",
                                       "/public/ingestion", "/public/scores", "/v1/log"};
    struct slice path = q->path;
    bool ours = slice_starts(path, SLICE("/v1/")) || slice_starts(path, SLICE("/api/public/"));
    bool is = false;

    (void)w;

    for (size_t i = 0; i < ARRAY_LEN(bare); i++) {
        is = is || slice_eq(path, slice_str(bare[i]));
    }
    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        is = is || (ours && slice_ends(path, slice_str(ends[i])));
    }
    return is;
}

static enum step_result misdirected_refuse(struct sdk_request *t)
{
    return ingest_refuse(
        t->req, 404,
        arena_printf(t->req->arena,
                     "Path %s not found. Send OTLP to /v1/traces, and give Langfuse a "
                     "base URL without a path.",
                     req_shown_path(t->req)));
}

const struct handler misdirected_handler = {
    .accepts = misdirected_accepts, SDK_HANDLER_MEMBERS(misdirected_refuse, SDK_NEEDS_STORE)};
