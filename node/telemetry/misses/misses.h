/* Explains this node's prompt cache misses. It asks the server that has the team's history, adds
 * the verdict to the request's row, and records writes that were never read.
 * Thread: raft, unless noted. Turns are compared on the query thread. */
#ifndef NODE_TELEMETRY_MISSES_MISSES_H_
#define NODE_TELEMETRY_MISSES_MISSES_H_

#include "base/levels.h"
#include "node/telemetry/misses/turn.h"
#include "node/telemetry/parts/divide.h"
#include "node/telemetry/store/records.h"

#define MISSES_CALL 80 /* As consensus_call.what. */

struct consensus;
struct consensus_called;

struct misses_cfg {
    struct loop *loop, *query_loop;
    struct mailbox *mailbox, *query_mailbox;
    struct consensus *consensus;
    struct slice name;       /* This node's. */
    struct records *records; /* NULL if the node only answers others. */
};

struct misses;
struct misses *misses_new(const struct misses_cfg *cfg);
/* Passes on all rows that wait, and then delivers @stopped. The workers must have stopped. */
void misses_stop(struct misses *m, struct letter *stopped);
void misses_free(struct misses *m); /* Call this when consensus has stopped. */
/* Serves another node's call. Returns false if the call is for somebody else. */
bool misses_on_called(struct misses *m, const struct consensus_called *q);
struct body_memo *misses_memo(struct misses *m); /* Thread: any. */

/* One amount in the prices that the caller is charged, and in those that we pay. */
struct misses_amount {
    uint64_t charged_pusd, cost_pusd;
};
/* What a request has paid for the tokens that it did not read from the cache. */
struct misses_prices {
    /* In the order in which they lie in a prompt: long-lived writes, other writes, plain input. */
    struct misses_price {
        uint64_t tokens;
        struct misses_amount extra; /* How much more they have cost than reading them. */
    } of[3];
    struct misses_amount write_premium; /* How much more writes have cost than plain input. */
    enum row_cache_setting setting;
    struct misses_price dearer; /* The tokens that @setting would make dearer, and by how much. */
};
/* Returns the cost of not reading the first @tokens of those. */
struct misses_amount misses_loss(const struct misses_prices *p, uint64_t tokens);

/* What is known of a request when it has ended. */
struct misses_request {
    struct turn *turn; /* NULL if it cannot be compared with others. */
    struct misses_prices prices;
    struct divide_bill *bill; /* NULL if its cost is not divided. */
    struct outline outline;
    struct buf row; /* It is empty, or from records_out_init_long(). */
    bool awaits_verdict;
};
/* Takes all that @r owns, and stores the row once it has its parts and its verdict. A row that need
 * not wait goes to @out. Thread: that of @out. */
void misses_ask(struct misses *m, const struct misses_request *r, struct records_out *out);

#endif /* NODE_TELEMETRY_MISSES_MISSES_H_ */
