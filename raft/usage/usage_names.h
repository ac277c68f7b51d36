/* Gives the rows of the user "other" back to their users, for one report.
 *
 * Totals (raft/state/totals/README.md) divide the sum of all such rows of one shape and one day or
 * month: a span. They cannot tell its hours, nodes or tags apart. So a span is divided only if the
 * report puts all its rows in the same place, and the totals claim no more than those rows have.
 * Whatever is not divided stays "other", and so the report's sum never changes.
 *
 * Made on the raft loop; used and freed on any one thread. Its steps read the disk. */
#ifndef RAFT_USAGE_USAGE_NAMES_H_
#define RAFT_USAGE_USAGE_NAMES_H_

#include "raft/usage/usage_scan.h"

#define USAGE_NAMES_PLACE_BYTES 32768

struct usage_names_reader {
    bool (*wants)(void *arg, struct slice user);
    void (*add)(void *arg, struct usage_row *r);
    void *arg;
};

struct usage_names;
/* Returns NULL if there are no totals. Otherwise it widens the hours to scan to whole spans. */
struct usage_names *usage_names_new(const struct fsm *f, uint32_t *first, uint32_t *last,
                                    struct usage_names_reader reader);
void usage_names_free(struct usage_names *n);
/* Takes each row of "other". @place is equal for rows that the report does not tell apart, and ""
 * for those that it leaves out. Returns false if the caller must add @r as it is. */
bool usage_names_hold(struct usage_names *n, const struct usage_row *r, struct slice place);
/* After the last row of @scan, adds the rows of one span or user. Returns how much work that was,
 * or 0 at the end. */
size_t usage_names_step(struct usage_names *n, struct usage_scan *scan);
/* Whether a span has stayed "other" because the report divides it in another way. */
bool usage_names_has_cut(const struct usage_names *n);

#endif /* RAFT_USAGE_USAGE_NAMES_H_ */
