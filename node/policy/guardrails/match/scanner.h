/* Finds all matches of a check's patterns or words in a text. Thread: worker. */
#ifndef NODE_POLICY_GUARDRAILS_MATCH_SCANNER_H_
#define NODE_POLICY_GUARDRAILS_MATCH_SCANNER_H_

#include "node/policy/guardrails/match/patterns.h"

struct hs_scratch;
struct scanner_spans {
    struct scanner_span {
        size_t from, to;
    } *v;
    size_t n, alloc, at;
    struct slice words; /* The text if only whole words may match, otherwise empty. */
};

/* Collects the matches from all->at, sorted by start and then longest first. The caller frees
 * all->v. Returns false if there are too many or the search exceeds its limit. */
bool scanner_find(const struct guard_patterns *p, struct slice text, struct hs_scratch *scratch,
                  struct scanner_spans *all);

#endif /* NODE_POLICY_GUARDRAILS_MATCH_SCANNER_H_ */
