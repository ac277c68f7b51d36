/* `provider test --full`: small requests to one model, which show where it differs from its
 * profile.
 *
 * They are chat completions that a node runs through its whole pipeline, so they are translated,
 * charged and recorded as a client's are. The node also returns what it exchanged with the
 * provider. */
#ifndef CLIENT_PROBE_PROBE_H_
#define CLIENT_PROBE_PROBE_H_

#include "base/arena.h"
#include "base/jsonw.h"
#include "base/money.h"
#include "client/cli.h"

#define PROBE_OUTPUT_TOKENS_MAX 12000 /* Of all requests together. */

enum probe_result {
    PROBE_PASS,
    PROBE_FAIL,
    PROBE_UNSUPPORTED, /* The configuration already says that the model lacks the feature. */
    PROBE_SKIPPED,
};

/* The outcome of one request. */
struct probe_reply {
    bool was_sent;     /* It reached the provider. Otherwise `error` says why not. */
    const char *error; /* NULL after a complete response. */
    int provider_status;
    bool is_chat_completions; /* The provider was called in that API. */
    struct slice provider_request, provider_response;
    struct slice ignored; /* The fields that the gateway left out. */
    int64_t reasoning_allowance;

    yyjson_val *message; /* Not of a stream. */
    struct slice text;
    const char *finish;
    bool is_stream_complete, has_reasoned;
    int64_t input_tokens, output_tokens, reasoning_tokens;
    i128 cost;
};

struct probe {
    struct cli *cli;
    struct arena arena;
    const char *provider, *model; /* The model's name includes the provider's. */
    const char *key;
    i128 budget, spent;             /* In picodollars. */
    i128 input_price, output_price; /* Of a token; 0 without a price. */
    int rc;                         /* Not CLI_OK once a node has failed. */
    const char *check;              /* The one that is running. */
    struct jsonw results, saved;    /* The elements of two arrays. */
    bool has_failed;                /* A check has failed, or its request was not sent. */
    yyjson_mut_doc *corrections;    /* {"model": PATCH, "provider": PATCH} */
};

/* --- request.c --- */

/* Sends a request with the further members @members, such as "messages":[...], and at most @limit
 * output tokens. It is not sent if it could exceed the budget. */
struct probe_reply probe_send(struct probe *p, struct slice members, int limit);

/* --- checks.c --- */

/* Runs all checks, and adds their results and corrections to @p. */
void probe_run_checks(struct probe *p);

#endif /* CLIENT_PROBE_PROBE_H_ */
