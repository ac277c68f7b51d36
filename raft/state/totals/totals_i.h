/* The records of totals. Days count from 1970, in the reporting zone.
 *
 * FSM_T_TOTAL: team's number, user -> entries, in the order of day and shape
 *
 * FSM_T_TOTAL_META:
 *   'b'                              -> the bytes of FSM_T_TOTAL
 *   'd'                              -> totals_first_day()
 *   'e' hash of a user, team or 0    -> the last day that is erased
 *   'm' month, 'a' node, inc, worker -> the last note that was applied
 *   'm' month, 'i' shape             -> its number; without a shape, the last number
 *   'm' month, 'q' team              -> its users, its quota, and the revision of that
 *   'm' month, 's' number, day       -> struct totals_sums
 *   'p', 'w'                         -> see totals_sweep.c
 *   't' team                         -> its number; 'T' has the last one */
#ifndef RAFT_STATE_TOTALS_TOTALS_I_H_
#define RAFT_STATE_TOTALS_TOTALS_I_H_

#include "raft/state/totals/totals.h"

#define TOTALS_DAY_MS 86400000ll

struct totals_key {
    size_t n;
    char bytes[TABLE_KEY_MAX];
};
static inline struct slice totals_key_slice(const struct totals_key *k)
{
    return slice_of(k->bytes, k->n);
}
void totals_key_begin(struct totals_key *k, char tag);
void totals_key_of_month(struct totals_key *k, uint32_t day, char tag);
void totals_key_of_shape(struct totals_key *k, uint32_t day, const struct usage_dims *d);
void totals_key_of_erasure(struct totals_key *k, uint64_t hash, uint32_t team);
void totals_key_add(struct totals_key *k, struct slice bytes);
void totals_key_u32(struct totals_key *k, uint32_t v);

/* Numbers in FSM_T_TOTAL_META. An absent record stands for 0. */
uint64_t totals_get(const struct table *meta, struct slice key);
void totals_set(struct fsm *f, struct slice key, uint64_t v);
/* Returns the number under @key. A new one follows that under @counter. */
uint32_t totals_intern(struct fsm *f, struct slice key, struct slice counter);
uint32_t totals_team(const struct totals *t, struct slice team); /* 0 if it has no number. */
uint32_t totals_team_add(struct fsm *f, struct slice team);
/* Sets the first day, unless there is one. Until then, nothing is swept. */
void totals_begin(struct fsm *f);

void totals_sums_add(struct fsm *f, uint32_t day, uint32_t shape, const struct totals_sums *more);
/* Appends @e, which follows an entry of @previous_day. That is 0 for the first. */
void totals_entry_write(struct buf *out, uint32_t previous_day, const struct totals_entry *e);
/* Writes @entries to @out, with @e added. */
void totals_entry_add(struct slice entries, struct totals_entry e, struct buf *out);
/* Stores or, if it is empty, removes a user's record. @was_n is the size of its former value. */
void totals_user_put(struct fsm *f, struct slice key, size_t was_n, struct slice value);

#endif /* RAFT_STATE_TOTALS_TOTALS_I_H_ */
