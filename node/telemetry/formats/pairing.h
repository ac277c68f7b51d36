/* Pairs a gateway request with an SDK's span of the same model call, so that the call counts once.
 * In this order, they match by the request's id, by the request's traceparent, by the response's
 * id, and by resemblance: the prompt's hash, the model, any token counts, and the time. Such a pair
 * has ROW_GUESSED unless the prompt or the tokens single its request out. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_PAIRING_H_
#define NODE_TELEMETRY_FORMATS_PAIRING_H_

#include "base/arena.h"
#include "node/telemetry/store/row.h"

#define PAIRING_SKEW_US  2000000u /* The tolerated clock skew between application and node. */
#define PAIRING_SLACK_US 50000u   /* A client may finish before the gateway records the request. */
/* Marks the result of pairing_join() in row.flags. It has texts of the span, whatever its kind. */
#define PAIRING_JOINED (1ull << 63)

struct pairing {
    /* Set by the caller. It returns the key of a span's trace, or of the trace that a request has
     * joined earlier, or 0 if the request is free. With NULL, all requests are. */
    uint64_t (*holder)(const void *arg, const struct row *r);
    const void *arg;
    /* The outcome, by the index of a row. */
    struct row **other; /* Its partner, or NULL. */
    bool *is_echo;      /* It is a further span of a call that another record counts. */
    /* Internal. */
    struct row *rows;
    size_t n;
    uint64_t *holders;
    bool *is_named; /* An id has decided its pair. */
    struct buf edges;
};

bool pairing_is_call(const struct row *r); /* Whether @r is a span of a model call. */
/* A span names either the requested model or the provider's version of it, which may add a date. */
bool pairing_is_model(struct slice of_span, struct slice asked, struct slice served);
/* Returns how long the client of the request @r has waited at least. */
uint64_t pairing_waited_us(const struct row *r, bool has_same_prompt);
void pairing_find(struct pairing *t, struct row *rows, size_t n, struct arena *a);
/* Merges a pair: the gateway's tokens, cost and outcome, at the span's position in its trace. With
 * @as_span the row has the span's id and kind, which SDKs know; otherwise the request's. */
struct row pairing_join(const struct row *request, const struct row *span, bool as_span);

static inline bool pairing_has_tokens(const struct row *r)
{
    return r->input_tokens > 0 || r->output_tokens > 0;
}

#endif /* NODE_TELEMETRY_FORMATS_PAIRING_H_ */
