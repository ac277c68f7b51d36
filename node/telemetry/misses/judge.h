/* A server's part: it answers the nodes' questions about its teams from their history.
 *
 * A call is a list of questions, and its answer has a verdict for each. Consecutive turns come from
 * different nodes and can overtake each other. So calls wait for a moment, and their questions are
 * then judged in the order of the requests. Does no I/O. */
#ifndef NODE_TELEMETRY_MISSES_JUDGE_H_
#define NODE_TELEMETRY_MISSES_JUDGE_H_

#include "node/telemetry/misses/turn.h"

#define JUDGE_TICK_MS 100

/* The first byte of a question. A turn follows. */
enum judge_question {
    JUDGE_MISSED, /* Has this request missed the cache? */
    JUDGE_UNREAD  /* Has nobody read what it wrote? Only its team and its id count. */
};

typedef void (*judge_cb)(void *owner, struct slice answer);

struct judge;
struct judge *judge_new(size_t history_bytes);
void judge_free(struct judge *j); /* No call may be waiting. */

/* Returns Q_EPROTO for a malformed call, and Q_ENOSPC if too many are waiting. Otherwise @done
 * follows in the second judge_tick() from now. */
int judge_add(struct judge *j, struct slice questions, judge_cb done, void *owner);
/* Returns whether calls are still waiting. */
bool judge_tick(struct judge *j);

#endif /* NODE_TELEMETRY_MISSES_JUDGE_H_ */
