/* How a model API plugs into the pipeline.
 *
 * Chat, embeddings, media, files and realtime sessions all share one path: admission, routing,
 * attempts and billing. A struct call_api describes what is special about one of them, as data
 * where possible and as optional operations otherwise. The instances are in node/endpoints/.
 * Thread: worker. */
#ifndef NODE_PIPELINE_CALL_API_H_
#define NODE_PIPELINE_CALL_API_H_

#include "base/chunkq.h"
#include "base/http/headers.h"
#include "node/http/client/fetch.h"
#include "node/pipeline/request/step.h"

struct call;
struct response_error;
struct spec_guardrail;

/* What the request body holds. */
enum call_input {
    CALL_INPUT_CHAT,   /* A conversation, which can be translated to another dialect. */
    CALL_INPUT_PROMPT, /* The single prompt of a legacy text completion. */
    CALL_INPUT_JSON,   /* Other JSON, of which the scanner reads little more than the model. */
    /* Anything. The API's parse() reads it, and request and response are not translated. */
    CALL_INPUT_PASSTHROUGH
};

/* What the client gets back. */
enum call_output {
    CALL_OUTPUT_TEXT, /* Generated tokens, whose number the gateway can limit. */
    CALL_OUTPUT_TOKEN_COUNT,
    CALL_OUTPUT_EMBEDDINGS,
    CALL_OUTPUT_OTHER
};

/* What a successful response costs when it reports no usage. */
enum call_billing {
    BILLING_IF_OUTPUT, /* An estimate from what was seen, or nothing if the response is empty. */
    BILLING_ESTIMATE,  /* An estimate, always. */
    BILLING_BOUND,     /* An estimate, and the rest of the reservation is in doubt. */
    BILLING_FIXED,     /* A price for each call; see fixed_charge_bound(). */
    /* No model runs, so nothing is ever charged. An `error` member in the response describes a
     * stored object and is not a failure. */
    BILLING_FREE
};

/* A zeroed struct describes chat. */
struct call_api {
    enum call_input input;
    enum call_output output;
    enum call_billing billing; /* The default for call->billing. */
    const char *operation;     /* The default for call->operation. */
    bool reserves_nothing;     /* The default bound is one request, with no tokens and no cost. */
    bool forwards_method;      /* The provider gets the client's HTTP method instead of POST. */
    bool omits_client_headers; /* The provider gets none of them, not even those of its API. */
    bool account_level;        /* At Azure, the path does not name a deployment. */
    /* write_body() edits the whole body and changes nothing else, so it may run before the send
     * step and on another thread. */
    bool writes_early;
    /* The body goes through the translator even if the provider speaks its dialect. */
    bool always_translates;

    /* --- the request --- */

    /* Runs before the body is scanned, and again when a filter replaces a scanned body. It passes
     * what the path says to call->scan. Returns false after req_fail(). */
    bool (*begin)(struct call *call);
    /* Sets call->facts once the body is complete, in place of chat_scan_end(). */
    enum step_result (*parse)(struct call *call);
    /* Refuses the request if the guardrail @g, which applies to it, cannot inspect this API. */
    enum step_result (*check_guardrail)(struct call *call, const struct spec_guardrail *g,
                                        struct slice name);
    /* Runs before routing and may wait. It may fix the target with call_pin_target(). */
    enum step_result (*resolve)(struct call *call);
    void (*cancel_resolve)(struct call *call);

    /* --- each attempt, in this order --- */

    /* Refuses a target that cannot serve this API, and may add a response filter. */
    enum step_result (*prepare)(struct attempt *a);
    /* May respond without a provider. It runs after translation. */
    enum step_result (*respond_locally)(struct attempt *a);
    /* Computes what to reserve, in place of attempt_bound(). Returns false after
     * attempt_error(). */
    bool (*bound)(struct attempt *a);
    /* Writes the provider's request body. Returns false to get the default: the scanned body with
     * the model and the output limit replaced. */
    bool (*write_body)(struct attempt *a, struct chunkq *out);
    /* Returns the provider's path and query, in place of the one derived from call->operation. */
    struct slice (*target)(struct attempt *a);
    /* Sends the request in place of fetch_start(), and later reports the response through
     * attempt_on_head() and its siblings. @h are the headers of @q. */
    void (*send)(struct attempt *a, struct fetch_request *q, struct headers *h);
    /* Sees the first bytes of an error response. Returns true after responding in its place. */
    bool (*on_error)(struct attempt *a, struct slice error);
    /* Sees a complete JSON response. Returns true to discard it and send the request again, after
     * updating call->operation. */
    bool (*next_page)(struct attempt *a, const struct chunkq *doc);
    /* Removes from a complete JSON response what is not the caller's, before anything else sees it.
     * An error stops the response. */
    const struct response_error *(*finish_document)(struct attempt *a, struct chunkq *doc);

    /* --- the response --- */

    /* Converts an event stream, piece by piece, to another format. That has the type @stream_type,
     * or is an event stream too if this is NULL. A JSON response comes as a single piece. */
    void (*encode_stream)(struct call *call, struct chunkq *piece, bool end);
    const char *stream_type;
};

#endif /* NODE_PIPELINE_CALL_API_H_ */
