/* Where the patterns of a check match in a text. Thread: worker. */
#ifndef NODE_POLICY_GUARDRAILS_SCANNER_H_
#define NODE_POLICY_GUARDRAILS_SCANNER_H_

#include "node/policy/guardrails/rules.h"

struct hs_scratch;
struct scanner_spans {
    struct scanner_span {
        size_t from, to;
    } * v;
    size_t n, alloc, at;
    struct slice words; /* The text, if only whole words count. */
};

/* From all->at on: the first ones first, of those the longest. The caller frees all->v. False:
 * there are too many, or it takes too long. */
bool scanner_find(const struct guard_patterns *p, struct slice text, struct hs_scratch *scratch,
                  struct scanner_spans *all);

#endif /* NODE_POLICY_GUARDRAILS_SCANNER_H_ */
