/* Prepares in the background what the first query would have to wait for: the columns of the blocks
 * that queries read on this node, the join index, and the revisions of traces. Thread: raft. */
#ifndef NODE_TELEMETRY_QUERY_WARMUP_H_
#define NODE_TELEMETRY_QUERY_WARMUP_H_

struct cluster_query_env;
struct loop;

void warmup_start(const struct cluster_query_env *by, struct loop *loop);
/* Calls @done, possibly before it returns, once the records are no longer used. */
void warmup_stop(const struct cluster_query_env *by, void (*done)(void *arg), void *arg);

#endif /* NODE_TELEMETRY_QUERY_WARMUP_H_ */
