/* Compares a request with an earlier one: how they are related, whether the later one has missed
 * the cache, and why. Pure. */
#ifndef NODE_TELEMETRY_MISSES_CAUSE_H_
#define NODE_TELEMETRY_MISSES_CAUSE_H_

#include "node/telemetry/misses/turn.h"

/* What a request should have found of an earlier one in the cache. */
enum cause_relation {
    RELATION_CONTINUES, /* All of it, because it repeats or continues its messages. */
    RELATION_EDITS,     /* All of it, but for a change to its messages. */
    RELATION_VARIES,    /* The tools and the system prompt, but for a small change to them. */
    RELATION_SHARES     /* The tools and the system prompt, which are the same. */
};

/* Whether @now, whose messages begin with those of @earlier, is a turn of the same agent. */
bool cause_is_same_agent(const struct turn *earlier, const struct turn *now);
/* Whether @now goes on from @earlier with changed messages. That is not so for another
 * conversation, a branch, or a compaction. */
bool cause_is_edit(const struct turn *earlier, const struct turn *now);
/* Whether the system prompts are the same, or differ as if by a timestamp. */
bool cause_has_similar_system(const struct turn *a, const struct turn *b);

void cause_find(const struct turn *earlier, const struct turn *now, enum cause_relation relation,
                struct turn_verdict *ret);

#endif /* NODE_TELEMETRY_MISSES_CAUSE_H_ */
