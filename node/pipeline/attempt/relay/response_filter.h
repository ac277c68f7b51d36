/* Response filters follow the provider's response to one attempt: they inspect it, edit it, delay
 * it or store it.
 *
 * A filter's send() hook or an API's operation adds one with response_filter_add(). Its state lives
 * in the attempt's arena and can outlive the request, so hooks must expect a->req to be NULL. Hooks
 * run in the reverse order of adding, and all are optional.
 * Thread: worker. For a large response or event, on_page(), on_document() and on_events() run on
 * another thread, where they may use the attempt and the request, but not the worker. */
#ifndef NODE_PIPELINE_ATTEMPT_RELAY_RESPONSE_FILTER_H_
#define NODE_PIPELINE_ATTEMPT_RELAY_RESPONSE_FILTER_H_

#include <stdalign.h>

#include "base/chunkq.h"
#include "node/pipeline/attempt/money/reservation.h"

struct body_document;

struct response_filter {
    /* Sees the body of a successful response as the provider sent it, after attempt_unpack(). It is
     * for accounting: whatever keeps or passes on content must use a later hook. */
    void (*on_upstream)(void *state, const char *p, size_t n);
    /* Edits, or holds back, events of a stream in the client's dialect. An error stops the
     * response; see attempt_stop_error(). */
    const struct response_error *(*on_events)(void *state, struct chunkq *events, bool end);
    /* Reads a complete JSON response as the provider sent it, before the API's next_page(). */
    void (*on_page)(void *state, const struct chunkq *doc);
    /* Edits a complete JSON response, whose tree all filters share. An error stops it. */
    const struct response_error *(*on_document)(void *state, struct body_document *doc);
    /* The response is complete, and @rest is what the client has not received. Returns true to
     * delay it; the filter then calls attempt_review_done() or attempt_on_stopped(), unless end()
     * comes first. */
    bool (*review)(void *state, struct chunkq *rest);
    /* Sees the final bytes of the response, before edits that are specific to this client. */
    void (*on_output)(void *state, const struct chunkq *q);
    /* on_output() has seen the whole response. */
    void (*on_complete)(void *state);
    /* The client is gone. Returns true if the response should still be read. It is called again
     * periodically during the drain. */
    bool (*on_client_gone)(void *state);
    /* Another attempt follows while this one goes on (failover/hedge.h). */
    void (*on_standby)(void *state);
    /* The attempt is about to be charged. The filter may change @charge, or settle the reservation
     * itself and return true. */
    bool (*on_settle)(void *state, enum attempt_charge *charge);
    void (*end)(void *state);
};

struct response_filter_link {
    struct response_filter_link *next;
    const struct response_filter *filter;
    alignas(16) char state[];
};

/* Adds @filter to @a and returns its state: @size zeroed bytes. */
void *response_filter_add(struct attempt *a, const struct response_filter *filter, size_t size);
/* Returns the state of @filter, or NULL if it has not been added to @a. */
void *response_filter_state(const struct attempt *a, const struct response_filter *filter);

/* Iterates over the response filters that have @hook. */
#define RESPONSE_FILTER_EACH(it, a, hook)                                           \
    for (struct response_filter_link *it = (a)->filters; it != NULL; it = it->next) \
        if (it->filter->hook != NULL)

#endif /* NODE_PIPELINE_ATTEMPT_RELAY_RESPONSE_FILTER_H_ */
