/* Removes from a text that is about to be stored what guardrails would redact or block. Only local
 * checks apply. Thread: one at a time. */
#ifndef NODE_POLICY_GUARDRAILS_WITHHOLD_H_
#define NODE_POLICY_GUARDRAILS_WITHHOLD_H_

#include "node/policy/guardrails/rules.h"

struct withhold {
    struct guard_rules **rules; /* The guardrails as they are configured. */
    size_t n;
    uint8_t key[32];            /* As in struct guard_context. */
    struct clean_cache *clean;  /* It may be NULL. */
    struct hs_scratch *scratch; /* withhold_deinit() frees it. */
};

/* Returns a guardrail whose patterns are not compiled, or NULL. */
const struct guard_rules *withhold_unready(const struct withhold *w);
/* Replaces *@text, plain text or JSON, by a copy in @a if something is found. JSON stays valid.
 * The guardrails of the input apply to both sides, since a response is the next turn's input.
 * Returns false, and leaves *@text empty, if it cannot be checked. */
bool withhold_text(struct withhold *w, unsigned side, struct slice *text, struct arena *a);
void withhold_deinit(struct withhold *w);

#endif /* NODE_POLICY_GUARDRAILS_WITHHOLD_H_ */
