/* Keeps the log probabilities of a stream in which nothing is redacted.
 *
 * Their tokens spell the text, so the checked events have them blanked. From such an event on, the
 * events wait in two versions, checked and intact, until their texts are decided. Then the client
 * gets the intact ones, unless something has been redacted. */
#ifndef NODE_POLICY_GUARDRAILS_LOGPROBS_H_
#define NODE_POLICY_GUARDRAILS_LOGPROBS_H_

#include "base/buf.h"

struct logprobs_hold {
    bool is_waiting;
    struct buf checked, intact;
    /* The rest is about the events since the wait began, or else about the current one. */
    uint64_t first_event;
    int64_t added;    /* How many synthesized events the intact version has before it. */
    size_t undecided; /* The bytes of their texts that are held back. */
    bool has_text;
    bool is_mixed; /* They continue a text whose end was held back, so they cannot stay intact. */
};

enum [[nodiscard]] logprobs_verdict { LOGPROBS_UNDECIDED, LOGPROBS_CLEAN, LOGPROBS_REDACTED };

void logprobs_init(struct logprobs_hold *h);
void logprobs_deinit(struct logprobs_hold *h);
/* Precedes each event. It does nothing during a wait. */
void logprobs_begin(struct logprobs_hold *h, uint64_t event_no, int64_t added);
/* While waiting, takes the checked events that @out has from @start on. Once @verdict ends the
 * wait, it appends all events in one version. Returns true if that is the intact one. */
bool logprobs_settle(struct logprobs_hold *h, enum logprobs_verdict verdict, struct buf *out,
                     size_t start);

#endif /* NODE_POLICY_GUARDRAILS_LOGPROBS_H_ */
