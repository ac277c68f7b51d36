/* The ledger's time: how it advances, and CMD_SET_TIME, which may set it back.
 *
 * Setting it back follows two rules. What was spent stays spent, in the window of the new time.
 * What had expired stays expired, and what was created in the wrong future keeps the lifetime that
 * it had left. */
#ifndef RAFT_STATE_TIME_FSM_TIME_H_
#define RAFT_STATE_TIME_FSM_TIME_H_

#include "raft/state/ledger.h"

int fsm_time_bind(void *head, struct slice key, struct slice value);
/* Moves the time forward to the stamp of @c. Returns false if the stamp is refused. */
bool fsm_time_advance(struct fsm *f, const struct cmd *c, struct fsm_result *ret);
void fsm_time_set(struct fsm *f, const struct cmd *c, struct fsm_result *ret);
void fsm_time_sweep(struct fsm *f);

/* A jump forward may prove wrong, so spending that it ends is remembered for as long as it would
 * have counted without the jump, for a week at most. This tells whether @end_ms has passed, but
 * only because of such a jump. */
bool fsm_time_has_skipped(const struct fsm *f, int64_t end_ms);
/* Whether nodes have had their time to report, up to @end_ms. A jump gives them none. */
bool fsm_time_has_waited(const struct fsm *f, int64_t end_ms);
/* The time without the jumps of the last seconds, during which nodes still report by the former. */
int64_t fsm_time_settled_ms(const struct fsm *f);
int64_t fsm_time_rewound_to_ms(const struct fsm *f); /* 0 if it was never set back. */
/* Remembers a bucket of @a that has left its rolling window at @gone_ms, if that was skipped. */
void fsm_time_keep_bucket(struct fsm *f, const struct ledger_account *a,
                          const struct ledger_bucket *b, int64_t gone_ms);

/* --- setting it back: each part is in the file of its records, and sees the new time in @f --- */

struct rewind {
    int64_t from_ms, to_ms;
};

static inline int64_t rewind_past(const struct rewind *r, int64_t ms)
{
    return ms < r->to_ms ? ms : r->to_ms;
}

/* The end of something that is to keep the time that it had left. */
static inline int64_t rewind_end(const struct rewind *r, int64_t ms)
{
    return ms > r->from_ms ? ms - (r->from_ms - r->to_ms) : rewind_past(r, ms);
}

/* The same, but an end that was chosen at a time that stays valid, and is still ahead, is kept. */
static inline int64_t rewind_expiry(const struct rewind *r, int64_t ms, int64_t chosen_ms)
{
    return ms > r->from_ms && chosen_ms <= r->to_ms ? ms : rewind_end(r, ms);
}

void ledger_rewind(struct fsm *f, const struct rewind *r);
void ledger_calendar_rewind(struct fsm *f);
void ledger_bucket_rewind(struct fsm *f, const struct ledger_account *a);
void ledger_bucket_gather(struct fsm *f, const struct ledger_account *a, int64_t at_ms);
/* Returns a remembered bucket to the window of @a, which the caller stores. */
void ledger_bucket_restore(struct fsm *f, struct ledger_account *a, struct ledger_bucket b,
                           int64_t gone_ms);
void fsm_backup_rewind(struct fsm *f, const struct rewind *r);
void fsm_child_rewind(struct fsm *f, const struct rewind *r);
void fsm_condition_rewind(struct fsm *f, const struct rewind *r);
void fsm_resource_rewind(struct fsm *f, const struct rewind *r);
void fsm_token_rewind(struct fsm *f, const struct cmd *c, const struct rewind *r);
void breaker_rewind(struct fsm *f, const struct rewind *r);
void incident_rewind(struct fsm *f, const struct rewind *r);
void usage_rewind(struct fsm *f);

/* --- ledger_rewind.c --- */

/* The time has jumped forward, and what the accounts have open was really spent by @spent_ms. */
void ledger_return(struct fsm *f, int64_t spent_ms);
/* Whether a window of @a has ended only because of a jump, so that the account must be kept. */
bool ledger_has_skipped(const struct fsm *f, const struct ledger_account *a);
/* Moves what is posted in the earlier window @w to the present one. The caller stores both. */
void ledger_carry_over(struct fsm *f, struct ledger_account *a, struct ledger_window *w);

#endif /* RAFT_STATE_TIME_FSM_TIME_H_ */
