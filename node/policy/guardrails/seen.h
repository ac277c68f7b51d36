/* Texts in which nothing was found: with the next turn of a conversation they come again. Of each
 * 128 bits are kept, which nobody can aim at from outside; a new one takes an old one's place.
 * Shared by the workers of a node. Thread: any. */
#ifndef NODE_POLICY_GUARDRAILS_SEEN_H_
#define NODE_POLICY_GUARDRAILS_SEEN_H_

#include "base/crypto.h"

struct guard_seen;
struct guard_seen *guard_seen_new(void);
void guard_seen_free(struct guard_seen *s); /* NULL is fine. */
/* @rules: by what, in which version (guard_rules_id()); @part: by which part of it. */
struct sip_id guard_seen_id(const struct guard_seen *s, uint64_t rules, uint64_t part,
                            struct slice text);
bool guard_seen_has(const struct guard_seen *s, struct sip_id id);
void guard_seen_add(struct guard_seen *s, struct sip_id id);

#endif /* NODE_POLICY_GUARDRAILS_SEEN_H_ */
