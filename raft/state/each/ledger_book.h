/* CMD_BOOK: what a node without a leader has spent for values of `each`. A charge names its value,
 * because the account may not exist, or may have got a new number meanwhile.
 *
 * A node's charges have rising ids, never change once they are sent, and are sent in order. The
 * ledger keeps the last id of each node and skips those up to it, so each is booked once. */
#ifndef RAFT_STATE_EACH_LEDGER_BOOK_H_
#define RAFT_STATE_EACH_LEDGER_BOOK_H_

#include "raft/state/fsm.h"
#include "raft/table/record.h"

#define BOOK_CHARGES_MAX 256 /* In one command. */

struct book_charge {
    i128 id;
    struct slice budget; /* PARENT/VALUE */
    struct slice user;   /* The one that it matches, or "". */
    struct slice team;   /* Whose quota the value counts toward. */
    enum unit unit;
    int64_t at_ms;                /* It counts in the window of this time. */
    i128 spent, estimated, doubt; /* The last two are parts of the first. */
};
#define BOOK_CHARGE_BYTES_MAX (3 * (2 + NAME_BYTES_MAX) + 1 + 5 * RECORD_VAR_BYTES)

/* The command is a sequence of these, and a node's journal has them in the same form. */
void book_charge_write(struct buf *out, const struct book_charge *c);
/* Returns false if it is malformed. Its texts point into @r. */
bool book_charge_read(struct record_reader *r, struct book_charge *ret);

/* The command's origin is the node that has spent. */
void ledger_book_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret);
/* Returns the id of the last charge of @node that was booked, or 0. */
i128 ledger_book_last(const struct fsm *f, struct slice node);
/* The record of the member with that number is pruned. */
void ledger_book_forget(struct fsm *f, uint32_t node);

#endif /* RAFT_STATE_EACH_LEDGER_BOOK_H_ */
