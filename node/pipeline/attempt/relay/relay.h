/* The relay takes the provider's response through the parser, the translator and the response
 * filters to the client.
 *
 * The response is held back until the commit point, so that a failure before it can still fail
 * over. For a stream that is the first content event. A JSON response is normally held until it is
 * complete.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_RELAY_RELAY_H_
#define NODE_PIPELINE_ATTEMPT_RELAY_RELAY_H_

#include "base/body/document.h"
#include "base/buf.h"
#include "base/chunkq.h"
#include "node/http/client/fetch.h"
#include "node/pipeline/attempt/money/reservation.h"
#include "node/pipeline/request/offload/borrow.h"

struct relay_borrow;
struct response_filter_link;

struct attempt_relay {
    struct slice error_event;         /* An error that the parser does not keep, or empty. */
    bool has_error_event;             /* A 2xx response has held only an error. */
    enum attempt_charge event_charge; /* What that response shows of its cost. */
    struct chat_answer *parser; /* Finds events, usage and errors in the provider's dialect. */
    bool hide_usage;            /* The gateway asked for the usage event, but the client did not. */
    bool raw;                   /* A passthrough response that is relayed without parsing. */
    struct buf tail;            /* The last bytes of a raw response, where its usage may be. */
    bool raw_events;            /* That response is an event stream. */
    bool raw_results;           /* It may be the results of a batch. */
    struct buf unscreened;      /* The start of an event or line that may hold an error. */
    struct chunkq piece;        /* What has just been parsed, on its way to @hold or the client. */
    size_t completed_bytes;     /* The size of the events that end in @piece. */
    struct chunkq hold;         /* The response before the commit point, or an error body. */
    struct body_document document; /* @hold, once it is a complete JSON response. */
    /* With @keeps_untranslated, a copy of @hold as the translator got it, so after the screen. */
    struct chunkq untranslated;
    bool truncated;            /* @hold lacks some of the body. */
    struct chunkq last;        /* The end of a relayed response, while it is held or reviewed. */
    bool offloaded;            /* A step is on another thread, or is waiting (relay_borrow.c). */
    bool paused;               /* The client is slow, so the provider is not being read. */
    bool discards;             /* The rest is read only for its usage, and no filter sees it. */
    struct relay_borrow *work; /* NULL until something is offloaded. */

    /* The events before the first output, as they were before the translator and the filters. */
    struct buf opening;
    bool may_be_empty; /* A stream has finished without content, and is held for its usage. */

    size_t counted_bytes;   /* The memory of a complete response (fetch_memory.h). */
    unsigned n_held_pieces; /* In @hold. */

    bool keeps_scan;  /* The request's parser is kept beyond the commit point, for a restart. */
    bool is_broken;   /* The provider's side has ended the response early. */
    bool has_paused;  /* Output may have piled up unread. */
    uint64_t read_ms; /* When a Messages stream under a hard budget was last read before that. */

    /* Response filters may set these before the response arrives. */
    bool keeps_untranslated;
    bool hold_document; /* A JSON response is held until it is complete, however large. */
    bool hold_stream;   /* A stream is held until it is complete and has been reviewed. */
    bool holds_end;     /* So is the end of one that reaches its output limit; see restart.h. */

    /* Set by a filter whose error only rejects the content, so that the usage is still read. */
    const struct response_error *block;
    struct response_filter_link *reviewer; /* The filter whose review() is pending, or NULL. */
};

void attempt_relay_begin(struct attempt *a);
void attempt_relay_end(struct attempt *a);

/* The source of the response calls these. All but the first may free the attempt. */
void attempt_on_head(struct attempt *a, int status, const struct headers *h);
void attempt_on_body(struct attempt *a, struct block *block, const char *p, size_t n);
void attempt_on_end(struct attempt *a);
void attempt_on_fail(struct attempt *a, const struct fetch_failure *why);
/* The client can take more, so reading from the provider resumes. */
void attempt_on_writable(struct attempt *a);

/* Makes the error that a chat observer or response filter returns to end the response. The client
 * gets it as a status, or as an event if the response has begun. @message is static or in the
 * attempt's arena. */
[[nodiscard]] struct response_error *attempt_stop_error(struct attempt *a, int http,
                                                        const char *code, const char *message);
/* The error for a response that cannot be parsed or translated. */
extern const struct response_error attempt_malformed;
/* Ends the response with @e and frees the attempt. Only a filter's review needs to call it. */
void attempt_on_stopped(struct attempt *a, const struct response_error *e);
/* Whether the response is being held, to be sent as one JSON document. */
bool attempt_holds_document(const struct attempt *a);
/* Whether the provider has sent an error in its stream. */
bool attempt_stream_has_failed(const struct attempt *a);
/* A filter's review() has approved the response. This may free the attempt. */
void attempt_review_done(struct attempt *a);
/* Aborts a response that has begun, after an error event if it is a stream. */
void attempt_abort(struct attempt *a, int http, const char *code, const char *message);

/* Adds the headers that follow from the attempt, rather than from its request. */
void attempt_own_headers(struct attempt *a, struct headers *h);
/* Sends the head of the response. A negative @length means that it is unknown. */
void attempt_respond(struct attempt *a, int64_t length, bool with_cost);
/* Notes in the record what the client's dialect could not carry. */
void attempt_record_left_out(struct attempt *a);
/* Shows the end of the response to the response filters. */
void attempt_show_last_output(struct attempt *a, const struct chunkq *q);
/* Sets the error for a response that cannot be parsed or translated. */
void attempt_unusable_error(struct attempt *a);
/* Lets the filters from @link on review the complete response, and then sends what is left of it.
 * This may free the attempt. */
void attempt_review(struct attempt *a, struct response_filter_link *link);

/* A relay_step.run() that edits a->relay.piece for the client, unless that has left. */
const struct response_error *attempt_edit_piece(struct attempt *a);

/* --- relay_borrow.c --- */

/* A step runs at once if it has little to do, and otherwise on another thread. Meanwhile nothing
 * else happens to the attempt or its request, so it may use all of their memory. */
struct relay_step {
    const struct response_error *(*run)(struct attempt *a); /* It must not use the worker. */
    /* It gets the result of run(), and may free the attempt. */
    void (*next)(struct attempt *a, const struct response_error *e);
    /* If the client disconnects, the attempt may drain. Both functions then still run, with
     * a->req NULL. Otherwise the response is complete, and is just dropped. */
    bool drains;
};

/* Runs step->run(), which works on @q, a queue of the attempt, and processes about @bytes of JSON.
 * Returns true if it has finished. Otherwise step->next() follows, unless the attempt ends. */
bool relay_borrow_try(struct attempt *a, const struct relay_step *step, struct chunkq *q,
                      size_t bytes, const struct response_error **ret_error);

/* The same, but step->next() follows in both cases. */
static inline void relay_borrow_run(struct attempt *a, const struct relay_step *step,
                                    struct chunkq *q, size_t bytes)
{
    const struct response_error *e;

    if (!borrow_is_large(bytes)) {
        step->next(a, step->run(a));
    } else if (relay_borrow_try(a, step, q, bytes, &e)) {
        step->next(a, e);
    }
}

/* Holds the fetch still for a moment. Then step->next() follows, unless the attempt ends. */
void relay_borrow_wait(struct attempt *a, const struct relay_step *step);
/* The fetch has ended during a step. @why is NULL if it has succeeded. */
void relay_borrow_defer_end(struct attempt *a, const struct fetch_failure *why);
/* The response is not read any further, so an end that was deferred must not arrive. */
void relay_borrow_forget_end(struct attempt *a);
/* Whether a step is pending that is of no use without the client. */
bool relay_borrow_is_for_client(const struct attempt *a);
/* Whether the provider has finished, and only steps are left. */
bool relay_borrow_is_last(const struct attempt *a);
/* Completes a pending step after borrow_cancel(). This may free the attempt. */
void relay_borrow_drain(struct attempt *a);
void relay_borrow_end(struct attempt *a);

/* --- document.c: both may free the attempt --- */

/* The JSON response in a->relay.hold is complete. */
void attempt_end_document(struct attempt *a);
/* It has been reviewed. */
void attempt_send_document(struct attempt *a);

/* --- relay_empty.c --- */

/* Keeps the provider's @events until there is output, and frees them. */
void attempt_empty_note(struct attempt *a, const struct chunkq *events);
void attempt_empty_forget(struct attempt *a);
/* Whether a stream that has reached its commit point may yet turn out to be empty. */
bool attempt_empty_holds(struct attempt *a);
/* Concludes a complete response if it is empty. Returns true if that has freed the attempt. */
bool attempt_on_empty(struct attempt *a);

/* --- relay_error.c --- */

/* A response with an error status is complete. This may free the attempt. */
void attempt_on_error_end(struct attempt *a);
/* A response with status 200 holds an error instead of content. If that is a context overflow, a
 * rate limit or a content filter, this frees the attempt and returns true. */
bool attempt_on_error_event(struct attempt *a, enum attempt_charge charge);
/* Discards an error response and sends the request again. */
void attempt_send_again(struct attempt *a);
/* Whether a 2xx response that has failed was refused, rather than broken. */
bool attempt_was_refused(struct attempt *a);

/* --- relay_parse.c --- */

/* These take a piece of a successful response, or its end, through the parser, the screen for
 * errors, the translator and the response filters. What the client may see is left in
 * a->relay.piece for the two below. */
void attempt_parse(struct attempt *a, struct block *block, const char *p, size_t n);
void attempt_parse_end(struct attempt *a);
/* @e is NULL if the response goes on. All four may free the attempt. */
void attempt_on_parsed(struct attempt *a, const struct response_error *e);
void attempt_on_parsed_end(struct attempt *a, const struct response_error *e);
/* Whether a translator or a filter parses the events of a stream, and may hold some back. */
bool attempt_reads_events(const struct attempt *a);
/* Returns how much call_filter_output() has to process when it is given @q. */
size_t attempt_output_work(const struct attempt *a, const struct chunkq *q);

#endif /* NODE_PIPELINE_ATTEMPT_RELAY_RELAY_H_ */
