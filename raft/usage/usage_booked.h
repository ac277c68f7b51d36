/* What closing months adds to usage rows, so that the rows of an invoice add up to it: the
 * invoice's id, its corrections, and for each late charge a pair of rows that moves it from the
 * month of its use to the month that has it. Reads a clone of the state, on any one thread. */
#ifndef RAFT_USAGE_USAGE_BOOKED_H_
#define RAFT_USAGE_USAGE_BOOKED_H_

#include "raft/state/months/month.h"
#include "raft/usage/usage_scan.h"

enum usage_entry {
    USAGE_ENTRY_USE = 'u',
    USAGE_ENTRY_MOVED_OUT = 'o',
    USAGE_ENTRY_MOVED_IN = 'i',
    USAGE_ENTRY_CORRECTION = 'c',
};

struct usage_booking {
    enum usage_entry entry;
    enum month_kind kind;
    uint32_t used_in; /* 0 for ordinary use. */
    struct slice invoice;
};
struct usage_booking usage_booking_read(struct slice text); /* Of usage_row.booking. */

struct usage_booked;
/* Has the entries of the months from hour @first to hour @last, dated in @zone. Without
 * @shows_cost it has no invoices, and nothing that changes only our cost. Thread: raft. */
struct usage_booked *usage_booked_new(const struct fsm *f, uint32_t first, uint32_t last,
                                      struct slice zone, bool shows_cost);
void usage_booked_free(struct usage_booked *b);
/* The texts that these two set are valid until the next call. */
void usage_booked_mark(struct usage_booked *b, struct usage_row *use);
bool usage_booked_next(struct usage_booked *b, struct usage_row *ret);
/* Returns the amounts of @l as a row of @month. It is dated to the last day of the line's month of
 * use, or else to the first of a later month, in @zone. */
struct usage_row usage_booked_row(const struct fsm *f, const struct month_line *l, uint32_t month,
                                  int sign, struct slice zone, char space[USAGE_DAY_BYTES_MAX]);

#endif /* RAFT_USAGE_USAGE_BOOKED_H_ */
