/* Remembers texts that passed all checks, because each turn of a conversation repeats the earlier
 * ones. It stores a keyed 128-bit hash per text, so a client cannot craft a collision. A new entry
 * overwrites the old one in its slot. All workers of a node share it. Thread: any. */
#ifndef NODE_POLICY_GUARDRAILS_SEEN_H_
#define NODE_POLICY_GUARDRAILS_SEEN_H_

#include "base/crypto.h"

struct guard_seen;
struct guard_seen *guard_seen_new(void);
void guard_seen_free(struct guard_seen *s); /* NULL is fine. */
/* @rules identifies the guardrails and their revisions (guard_rules_id()). @part distinguishes uses
 * of the same rules, such as input and output. */
struct sip_id guard_seen_id(const struct guard_seen *s, uint64_t rules, uint64_t part,
                            struct slice text);
bool guard_seen_has(const struct guard_seen *s, struct sip_id id);
void guard_seen_add(struct guard_seen *s, struct sip_id id);

#endif /* NODE_POLICY_GUARDRAILS_SEEN_H_ */
