/* Finds one page of the list that GET /admin/v1/requests returns. It runs the query of each of the
 * list's sources in turn, and merges their items. Thread: any that has a mailbox. */
#ifndef NODE_TELEMETRY_QUERY_REQUEST_LIST_H_
#define NODE_TELEMETRY_QUERY_REQUEST_LIST_H_

#include "node/telemetry/model/list_params.h"
#include "node/telemetry/query/trace_query.h"

/* The caller owns it, and must keep it until done() and then call request_list_end(). */
struct request_list {
    /* Set by the caller. Other fields start as zero. The page is allocated from params.arena. */
    struct list_params params;
    const struct cluster_query_env *by;
    struct mailbox *reply;
    void (*done)(struct request_list *l); /* Called on the loop of `reply`. */
    struct slice team;                    /* "" for all teams. */
    bool sees_cost;                       /* As in struct trace_query. */
    const atomic_bool *client_left;       /* Likewise. */
    /* The outcome, as in struct trace_query. */
    int status;
    struct errmsg err;
    struct result result;
    /* Internal. */
    struct list_part {
        struct trace_query query;
        struct request_list *list;
    } parts[LIST_SOURCES_MAX];
    size_t n_parts;
    size_t n_found; /* The items of the page, and those that are known to follow it. */
};

void request_list_begin(struct request_list *l);
/* Ends the page after its first @n items, of which there must be at least one. */
void request_list_cut(struct request_list *l, size_t n);
void request_list_end(struct request_list *l);

#endif /* NODE_TELEMETRY_QUERY_REQUEST_LIST_H_ */
