/* The guardrail setting `uninspectable_files`. */
#ifndef NODE_POLICY_GUARDRAILS_UNINSPECTABLE_H_
#define NODE_POLICY_GUARDRAILS_UNINSPECTABLE_H_

#include "node/policy/guardrails/doc.h"
#include "node/policy/guardrails/text.h"

/* What the guardrails with that setting need. It is all zero if there are none. */
struct uninspectable {
    uint64_t rules; /* A hash of them and their revisions. */
    bool blocks;    /* Some do not only log. */
    bool needs_places;
};

struct uninspectable uninspectable_of(const struct guard_context *c);
/* Records a file that cannot be read as text. Returns false if that blocks the request. */
bool uninspectable_report(struct guard_context *c, struct turns_place place, bool is_image);
/* The same for a file that goes to a tool or comes from one. Only the guardrails of @side count. */
bool uninspectable_report_data(struct guard_context *c, unsigned side, bool is_image);
/* Whether a check of @g would have read a prompt that is no conversation. */
bool uninspectable_misses_prompt(const struct spec_guardrail *g);

#endif /* NODE_POLICY_GUARDRAILS_UNINSPECTABLE_H_ */
