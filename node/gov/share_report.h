/* What each of a provider's `shares` uses and waits for, on this node or in the whole cluster.
 * Thread: raft. */
#ifndef NODE_GOV_SHARE_REPORT_H_
#define NODE_GOV_SHARE_REPORT_H_

#include "base/arena.h"
#include "node/gov/gov.h"
#include "raft/cluster/broadcast.h"

#define ASK_SHARES 73 /* consensus_call.what; the body is empty. */

enum share_figure { SHARE_USED, SHARE_WAITING, SHARE_SPILLED, SHARE_REJECTED, SHARE_FIGURES };

struct share_row {     /* One share of one limit. */
    struct slice pool; /* The limit's permit key. */
    struct slice name;
    uint64_t id;
    size_t position;
    bool is_listed; /* Otherwise it stands for a lowered priority, or has been removed. */
    bool has_queue;
    int64_t priority, guaranteed;
    int64_t figures[SHARE_FIGURES];
};

struct share_report {
    struct share_row *rows; /* By pool, then in the order of the provider's list. */
    size_t n;
    struct broadcast others; /* It names the nodes whose figures are missing. */
};

/* Fills @ret with this node's own figures, allocated in @a. */
void share_report_local(struct gov *g, struct arena *a, struct share_report *ret);
/* Adds those of all other nodes to @r, and then calls @done, possibly before it returns. */
void share_report_gather(struct share_report *r, struct gov *g, struct arena *a,
                         void (*done)(struct broadcast *others));
void share_report_called(struct gov *g, const struct consensus_called *q); /* ASK_SHARES */
/* Adds a node's reply to @r, without the shares that @r lacks. False: the reply is malformed. */
bool share_report_add(struct share_report *r, struct slice reply);
/* Returns the rows of one limit. */
struct share_row *share_report_of(const struct share_report *r, struct slice pool, size_t *ret_n);
/* Whether the row is worth showing: it is listed, or has figures. */
bool share_report_shows(const struct share_row *row);
/* Appends @r as Prometheus text. */
void share_report_print(const struct share_report *r, struct buf *out);

#endif /* NODE_GOV_SHARE_REPORT_H_ */
