/* The records of totals. Days count from 1970, in the reporting zone.
 *
 * FSM_T_TOTAL: team's number, user -> entries since the last pass, in the order of day and shape
 *
 * FSM_T_TOTAL_BLOCK: its last key -> such records in the order of their keys, each as the key's
 *                                    size, the key, the entries' size and the entries
 *
 * FSM_T_TOTAL_META:
 *   'B', 'b'                         -> the bytes of FSM_T_TOTAL_BLOCK, and of FSM_T_TOTAL
 *   'c' month, team, part of a hash  -> the other part u32, of each user who counts in the quota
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
void totals_key_of_counted(struct totals_key *k, uint32_t day); /* Begins a key with 'c'. */
void totals_key_of_shape(struct totals_key *k, uint32_t day, const struct usage_dims *d);
void totals_key_of_erasure(struct totals_key *k, uint64_t hash, uint32_t team);
void totals_key_add(struct totals_key *k, struct slice bytes);
static inline void totals_key_set(struct totals_key *k, struct slice bytes)
{
    k->n = 0;
    totals_key_add(k, bytes);
}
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
struct totals_user totals_user_of(struct slice key, struct slice entries);
/* Appends @e, which follows an entry of @previous_day. That is 0 for the first. */
void totals_entry_write(struct buf *out, uint32_t previous_day, const struct totals_entry *e);
/* Writes @entries to @out, with @e added. */
void totals_entry_add(struct slice entries, struct totals_entry e, struct buf *out);
/* Stores or, if it is empty, removes a recent record. @was_n is the size of its former value. */
void totals_user_put(struct fsm *f, struct slice key, size_t was_n, struct slice value);

struct totals_record {
    struct slice key, entries;
};
/* Rewrites the blocks from some key on. It takes them out of the table one by one, and puts in new
 * ones with the records that are added, which must come in the order of their keys. */
struct totals_rewrite {
    struct fsm *f;
    struct totals_record next; /* Of the old blocks. Its key is empty at their end. */
    struct slice rest;         /* Of `in`, after `next`. */
    struct buf in, out;
    struct totals_key taken, last; /* The keys of those two. */
};
void totals_rewrite_begin(struct totals_rewrite *w, struct fsm *f, struct slice after);
void totals_rewrite_drop(struct totals_rewrite *w); /* Moves w->next on, without keeping it. */
void totals_rewrite_add(struct totals_rewrite *w, struct totals_record r);
void totals_rewrite_end(struct totals_rewrite *w); /* Keeps w->next and all after it. */

#endif /* RAFT_STATE_TOTALS_TOTALS_I_H_ */
