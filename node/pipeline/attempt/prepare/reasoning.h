/* Signed and encrypted reasoning, which only the account that produced it accepts, and only after
 * an unchanged conversation.
 *
 * Signatures pass through unchanged. Where a call can reach several accounts, the node remembers
 * which one issued each signature. A later turn prefers that account's key, and other accounts do
 * not get the reasoning. A signature that this node has not seen is sent; if the provider rejects
 * it, the attempt is repeated with the provider's other keys, and then without the reasoning.
 * Thread: worker. All workers share the table of signatures. */
#ifndef NODE_PIPELINE_ATTEMPT_PREPARE_REASONING_H_
#define NODE_PIPELINE_ATTEMPT_PREPARE_REASONING_H_

#include "base/slice.h"
#include "node/pipeline/request/step.h"

struct reasoning_list;

struct attempt_reasoning {
    unsigned keys_tried; /* Other keys that were tried after a rejection. */
    unsigned removals;   /* Rejections that were answered by removing reasoning. */
    /* What those removed. It counts as rejected once the provider accepts the rest. */
    struct reasoning_list *removed;
};

/* Whether the request may have signatures. If so, the next three functions search its body. */
bool attempt_reasoning_is_present(const struct attempt *a);
/* Returns the index of the provider's credential that issued the request's latest known signature,
 * or -1. */
int attempt_reasoning_credential(struct attempt *a);
/* Call this once, when the credential has been chosen. It runs attempt_reasoning_fit() and watches
 * the response for signatures. */
enum step_result attempt_reasoning_begin(struct attempt *a);
/* Removes the reasoning that the current credential is known not to accept. */
enum step_result attempt_reasoning_fit(struct attempt *a);
/* The provider has returned the error @body. Returns true if it rejected reasoning and the request
 * has been sent again. */
bool attempt_reasoning_retry(struct attempt *a, struct slice body);
/* The provider has accepted a request from which a retry removed reasoning. */
void attempt_reasoning_accepted(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_PREPARE_REASONING_H_ */
