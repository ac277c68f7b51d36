/* The gateway of these tests stores and queries no telemetry. Defining these functions here keeps
 * the linker from adding the real cluster, which lone.c replaces. */
#include "base/check.h"
#include "node/policy/items/item_store.h"
#include "node/telemetry/authored/write.h"
#include "node/telemetry/query/cluster_query.h"
#include "node/telemetry/query/trace_query.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

void item_store_put(struct item_store *s, struct slice team, struct slice name, uint64_t keep_ms,
                    struct buf *value)
{
    UNREACHABLE();
}

void item_store_get(struct item_store *s, struct slice team, struct slice name,
                    enum item_reach reach, struct mailbox *reply, item_store_cb cb, void *owner)
{
    UNREACHABLE();
}

void item_store_spread(struct item_store *s, struct slice team, struct slice name, uint64_t keep_ms,
                       struct slice value)
{
    UNREACHABLE();
}

void item_store_delete(struct item_store *s, struct slice team, struct slice name, uint64_t keep_ms)
{
    UNREACHABLE();
}

struct erasures *authored_erasures(struct authored *a)
{
    UNREACHABLE();
}

void authored_ingest(struct authored *a, struct records_ingest *k, struct errmsg *err)
{
    UNREACHABLE();
}

void cluster_query_begin(struct cluster_query *f, const struct cluster_query_env *by,
                         struct slice query, size_t limit, struct mailbox *reply,
                         void (*done)(struct cluster_query *f))
{
    UNREACHABLE();
}

void cluster_query_page(struct cluster_query *f, const struct cluster_query_env *by,
                        struct slice query, uint64_t view, struct mailbox *reply,
                        void (*done)(struct cluster_query *f))
{
    UNREACHABLE();
}

void cluster_query_end(struct cluster_query *f)
{
    UNREACHABLE();
}

void trace_query_begin(struct trace_query *q, struct slice json)
{
    UNREACHABLE();
}

void trace_query_cancel(struct trace_query *q)
{
    UNREACHABLE();
}

void trace_query_end(struct trace_query *q)
{
    UNREACHABLE();
}

struct authored_usage authored_team_usage(struct authored *a, struct slice team)
{
    UNREACHABLE();
}

void trace_query_json(const struct trace_query *q, struct jsonw *w)
{
    UNREACHABLE();
}

const struct statement *trace_query_statement(const struct trace_query *q)
{
    UNREACHABLE();
}
