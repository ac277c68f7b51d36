/* What has been written to the client. If the provider or the gateway fails, a customer pays for
 * that and for no more, whatever the provider may bill us. One who hangs up, sets a deadline or
 * is blocked by a guardrail pays as if nothing had failed.
 *
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_DELIVERY_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_DELIVERY_H_

#include "base/chunkq.h"
#include "node/gov/gov.h"

struct attempt;
struct req;

struct attempt_delivery {
    /* The output so far. The relay counts it only for customers. */
    uint64_t text_bytes, audio_bytes;
    bool has_media;
    bool is_counted;
    bool is_stopped;   /* A guardrail or a budget has ended the response. */
    bool is_tentative; /* A repeat may take the place of this JSON response. */
    struct chat_answer
        *reader;              /* Of what the client gets, if that is not what the provider sent. */
    struct delivery_due *due; /* See delivery_post(). */
};

/* The response is about to be relayed. */
void delivery_begin(struct attempt *a);
/* @q goes to the client. Only needed if a->delivery.is_counted. */
void delivery_count(struct attempt *a, const struct chunkq *q);
/* Lowers what a customer is charged for @actual, if the attempt has failed without their doing. */
void delivery_settle(struct attempt *a, struct gov_actual *actual);
/* Settles @r. For a customer's JSON response that may yet fail, that waits for delivery_end(). */
void delivery_post(struct attempt *a, struct reservation *r, const struct gov_actual *actual);
/* It is now known whether the response ends with an error. Further calls do nothing. */
void delivery_end(struct attempt *a, bool is_error);

/* A customer pays for one response of a call that the gateway repeats. */

/* Settles a complete stream that its repeat replaces. */
void delivery_discard(struct attempt *a);
/* Moves the charge for a tentative response to its request, which does not count it yet. Returns
 * NULL unless there is a customer. */
struct delivery_due *delivery_set_aside(struct attempt *a);
/* Settles such a charge, which may be NULL. */
void delivery_resolve(struct req *r, struct delivery_due *due, bool is_paid);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_DELIVERY_H_ */
