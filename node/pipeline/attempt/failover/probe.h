/* A probe shows whether a target that has refused a request refuses everything. It is a fixed
 * greeting with a small output limit, and has nothing of the client's body or headers.
 * Other APIs, such as those for media, get an empty probe: a request without input, which a working
 * account refuses in other words, and from which nothing can be generated.
 *
 * It uses the attempt's credential and reservation. A probe that is rejected costs nothing, and
 * after any other the attempt ends, so the reservation pays for one response at most.
 * A health probe is an attempt of its own (health_probe.h).
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_FAILOVER_PROBE_H_
#define NODE_PIPELINE_ATTEMPT_FAILOVER_PROBE_H_

#include "node/http/client/whole.h"
#include "node/pipeline/attempt/attempt.h"

enum probe_result { PROBE_UNKNOWN, PROBE_SERVED, PROBE_REJECTED };
typedef void (*probe_cb)(struct attempt *a, enum probe_result result);

/* Calls @done with a recent result at once, or with that of a probe later. */
void probe_ask(struct attempt *a, probe_cb done);
/* Stops the probe, or the wait for another attempt's. No callback follows. */
void probe_cancel(struct attempt *a);

/* --- probe_request.c --- */

struct probe_request {
    struct whole_fetch fetch; /* The caller sets its `done`. */
    struct buf response;
    int64_t output_limit;
    /* If set, it gets the request, which is then not sent. */
    void (*defer)(struct attempt *a, const struct fetch_request *q);
    /* These are set when the response is read. */
    bool has_content;
    bool is_unfinished;    /* It is malformed, or has ended early. */
    uint64_t output_bytes; /* Of a stream. */
    struct slice text;     /* A 2xx response, unpacked. */
    struct slice error;    /* Its error body or event, also after content; or empty. */
};

/* Whether the probe in the attempt's API is a greeting, rather than empty. */
bool probe_has_greeting(const struct attempt *a);
/* Whether the attempt's reservation can pay for a probe. */
bool probe_is_possible(const struct attempt *a);
/* Whether a probe is evidence only if it is rejected in the words of the attempt's error. */
bool probe_needs_same_words(const struct attempt *a);
int64_t probe_least_output(const struct attempt *a);
/* Reads what a probe that is in flight has streamed so far, and returns the size of its output. */
uint64_t probe_request_output_bytes(struct attempt *a);
/* Sends a->upstream.probe. */
void probe_request_send(struct attempt *a);
/* Reads and frees the response, also after a cancellation. Sets a->upstream.probe_bill unless the
 * provider has done no work. */
enum probe_result probe_request_end(struct attempt *a);
/* The same for a health probe. */
struct verdict probe_request_verdict(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_FAILOVER_PROBE_H_ */
