/* Reading usage: a consistent copy (copy-on-write) of all rows of a time range. Made on the raft
 * loop; read and freed on any one thread. */
#ifndef RAFT_USAGE_SCAN_H_
#define RAFT_USAGE_SCAN_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "raft/command/usage_dims.h"

struct fsm;
struct usage_scan;

struct usage_row {
    uint32_t hour; /* Unix time / 3600; of rows that are kept by day, the day's first. */
    bool is_day;
    bool is_named;     /* It is from the totals, so even the user "other" is a real name. */
    struct slice node; /* "recovered": what a recovery charged; its dimensions are empty. */
    struct usage_dims dims;
    struct usage_sums sums;
    struct slice booking; /* Only in FOCUS exports: usage_booked.h. */
};

static inline bool usage_sums_are_empty(const struct usage_sums *s)
{
    return (s->requests | s->errors | s->input_tokens | s->cached_tokens | s->output_tokens) == 0 &&
           s->cost_pusd == 0 && s->discount_pusd == 0 && s->markup_pusd == 0;
}

/* Rows of hours @from to @to, and of days whose first hour is among them. */
struct usage_scan *usage_scan_new(const struct fsm *f, uint32_t from, uint32_t to);
void usage_scan_free(struct usage_scan *s);
/* The next row; several may have the same hour, node and dimensions. False at the end. Its texts
 * are valid until usage_scan_free(). Shares of flat costs are rows too (state/usage_flat.h). */
bool usage_scan_next(struct usage_scan *s, struct usage_row *ret);
/* Returns the user under whom the rows of @name appear: a person, if @name is an alias. */
struct slice usage_scan_user(struct usage_scan *s, struct slice name);
/* The same for the user of @d, unless their usage of @day has been erased. */
struct slice usage_scan_stored_user(struct usage_scan *s, const struct usage_dims *d, uint32_t day);

#endif /* RAFT_USAGE_SCAN_H_ */
