/* Whose usage the rows of the user "other" hold. README.md has the model. Thread: raft, except that
 * a `struct totals` of cloned tables can be read on any one thread. */
#ifndef RAFT_STATE_TOTALS_TOTALS_H_
#define RAFT_STATE_TOTALS_TOTALS_H_

#include "raft/state/usage.h"

#define TOTALS_DAYS_KEPT    32 /* Before today. Earlier days are summed by month. */
#define TOTALS_RECORD_BYTES (16u << 10)
#define TOTALS_BYTES_MAX    (2ull << 30) /* On disk. */
#define TOTALS_USERS_FAIR   512          /* Of a team and month, beyond that. */
#define TOTALS_RECENT_BYTES (16u << 20)  /* In memory. More than that starts a pass. */
#define TOTALS_ERASED       "(erased)"

/* --- writing --- */

/* Notes that @c, which names a user, is counted in a row of "other". */
void totals_book(struct fsm *f, const struct usage_cell *c);
/* Returns false if @note has been applied. Otherwise it counts as applied from now on. */
bool totals_take_note(struct fsm *f, uint32_t node, uint32_t inc, const struct sync_cell *note);
bool totals_has_note(const struct fsm *f, struct slice node, uint32_t inc,
                     const struct sync_cell *note);
/* Returns false if the quota is known to leave no room for the user of @note. */
bool totals_may_admit(const struct fsm *f, const struct sync_cell *note);

/* Appends @user to the list that totals_erase() takes. */
void totals_add_erased(struct buf *users, struct slice user);
/* Until the end of today, the usage of @users is that of TOTALS_ERASED. @team "*" means all. */
void totals_erase(struct fsm *f, struct slice team, struct slice users);
void totals_sweep(struct fsm *f);
/* Whether the next totals_sweep() reads or writes blocks. Nothing else above does. */
bool totals_sweep_uses_disk(const struct fsm *f);

/* Makes a restore into @f check the blocks, but keep none. Nothing may read them afterwards. */
static inline void totals_skip_blocks(struct fsm *f)
{
    f->skips_blocks = true;
}

/* --- reading --- */

struct totals {
    const struct table *recent, *meta, *blocks;
};
static inline struct totals totals_of(const struct fsm *f)
{
    return (struct totals){&f->tables[FSM_T_TOTAL], &f->tables[FSM_T_TOTAL_META],
                           &f->tables[FSM_T_TOTAL_BLOCK]};
}

/* Earlier days are kept by month. */
uint32_t totals_first_day(const struct totals *t);
/* Returns @day, or the first of its month if it is before @first_day. */
uint32_t totals_span_start(uint32_t day, uint32_t first_day);

/* A shape is what the rows of one total share: org, team, key, model, provider, tier, time zone and
 * mark. Returns its number in the month of @day, or 0 if it has no totals. */
uint32_t totals_shape(const struct totals *t, uint32_t day, const struct usage_dims *d);

struct totals_sums {
    struct usage_sums all;
    struct usage_sums erased, dropped; /* Parts of `all` that are in no user's record. */
};
/* Sums all users of @shape in the day or month that starts with @day. */
struct totals_sums totals_sums_of(const struct totals *t, uint32_t day, uint32_t shape);

struct totals_entry {
    uint32_t day, shape;
    struct usage_sums sums;
};
struct totals_user {
    struct slice name, rest;
    uint32_t team;            /* Its number. */
    struct totals_entry last; /* Of totals_entry_next(). */
};
/* Advances u->last, in the order of days. */
bool totals_entry_next(struct totals_user *u);

/* Reads all records. A user can have two: a recent one, and one in a block. */
struct totals_reader {
    const struct totals *totals;
    const struct table_rec *recent, *block; /* The next ones. */
    struct table_cursor recent_at, block_at;
    struct buf bytes; /* Of the current block. */
    struct slice rest;
};
void totals_reader_init(struct totals_reader *r, const struct totals *t);
void totals_reader_deinit(struct totals_reader *r);
/* Blocks on the disk. @ret is valid until the next call. */
bool totals_reader_next(struct totals_reader *r, struct totals_user *ret);

bool totals_have_erasures(const struct totals *t);
/* Returns the last day on which the usage of @u counts as erased, or 0. */
uint32_t totals_erased_until(const struct totals *t, const struct totals_user *u);
bool totals_is_erased(const struct totals *t, const struct usage_dims *d, uint32_t day);

#endif /* RAFT_STATE_TOTALS_TOTALS_H_ */
