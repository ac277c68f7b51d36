/* The ledger: accounts of budgets, their windows, and what nodes hold of them.
 *
 *   account 7 "research-month"              lease (7, w683, node 2, inc 5): G 90, S 60, R 10
 *     window 683 (now): limit 500           lease (7, w683, node 3, inc 2): G 50, S 20, R  0
 *       posted 340, held 50, presumed 0     held = (90-60-10) + (50-20-0)
 *     window 682 (old): held or presumed is not 0 yet, else it is history
 *
 * Only sums.c changes these sums. INV-L, after every command, for each window:
 *   posted - overrun + held + presumed <= ceil, where ceil = limit, or, when the limit was lowered
 * below that sum, the sum at that moment, falling with it; held = sum of G-S-R of the open leases;
 * presumed = sum of G-S-R of the presumed ones; every term >= 0.
 *
 * A lease is open while its incarnation is the node's and not fenced; after FENCE, or after a
 * REGISTER without a journal, it is presumed: it counts as if spent until a proof says less,
 * or until the node resumes (ledger_resume.c).
 * Only customers' credit returns by time (credit_release.c). Otherwise the window's end plus
 * LEDGER_CLOSE_MS turns presumed into posted, for good. */
#ifndef RAFT_LEDGER_H_
#define RAFT_LEDGER_H_

#include "raft/state/changes/ledger_dates.h"
#include "raft/state/doubt/doubt_notes.h"
#include "raft/state/forecast/forecast.h"
#include "raft/state/fsm_i.h"

#define LEDGER_CLOSE_MS (48ll * 3600 * 1000)
#define LEDGER_LATE_MS  (10ll * 60 * 1000) /* Soft windows hear late reports for so long. */
#define LEDGER_PENDING  0
/* Bytes by which the first reports make the record of an idle account longer. That its page need
 * not move then halves what the very first costs. */
#define LEDGER_ACCOUNT_GROWS         16
#define LEDGER_CALENDARS_MAX         4096 /* Rules and zones in use; refuse. */
#define LEDGER_BUCKETS               60   /* Of a rolling window. */
#define LEDGER_HISTORY_MAX           32   /* Windows remembered of an account; the oldest goes. */
#define LEDGER_SWEEP_ACCOUNTS        16   /* Looked at by each TICK and BATCH, at least. */
#define LEDGER_SWEEP_TICKS           256  /* In so many TICKs all are looked at. */
#define LEDGER_EVENTS_MAX            4096 /* The oldest goes. */
#define LEDGER_BURN_MS               (5ll * 60 * 1000) /* tau of the burn rate */
#define LEDGER_AMOUNT_MAX            ((i128)1 << 120)
#define LEDGER_BUCKET_MS(rolling_ms) (((rolling_ms) + LEDGER_BUCKETS - 1) / LEDGER_BUCKETS)
#define LEDGER_G_MAX                 ((i128)1 << 110) /* Of one lease: sums stay far below 2^127. */

struct ledger_window {
    uint32_t wid;
    int64_t end_ms; /* INT64_MAX: once, rolling. LEDGER_PENDING: its calendar is not known yet. */
    i128 limit, posted, held, presumed, overrun, ceil;
    /* Of what was posted: estimates and doubt. */
    i128 unsure;
    i128 doubt;        /* Of that: what is no cost, but might have been billed. */
    uint8_t marks;     /* ledger_event.c: thresholds that were told, bit by bit; */
    uint8_t over_bits; /* and how long a number the overrun was when it was last told. */

    struct ledger_terms terms;   /* They are a part of `limit`. */
    struct ledger_passed passed; /* Once it has ended. */

    /* The current window's last refusal (ledger_refusal.h), or 0. */
    int64_t refused_ms;
    i128 refused_left; /* It holds while no more than this is left. */
};
#define LEDGER_REFUNDS_MAX 4
struct ledger_refund {
    int64_t at_ms;
    i128 amount; /* What older advances have yet to forfeit. */
};
struct ledger_account {
    uint64_t id;
    struct slice budget;
    enum unit unit;
    enum spec_mode
        mode; /* Credit is granted of hard ones only; what others cost is in `overrun`. */
    enum window_every every;
    uint32_t cal;         /* Its calendar; 0: plain UTC, once or rolling. */
    int64_t rolling_ms;   /* every rolling. */
    i128 base;            /* The limit that its budget states. */
    i128 ovr_limit;       /* Instead of it until */
    int64_t ovr_until_ms; /* then; 0: no. */
    bool live;            /* The budget exists; else frozen. */
    int64_t wid_base; /* wid = wid_base + window_id(every, t): grows also when `every` changes. */
    uint32_t n_history, n_old;
    uint8_t n_alerts, alerts[SPEC_ALERTS_MAX]; /* Percent of the limit, rising. */
    int64_t burn, burn_ms, warned_ms;          /* ledger_forecast.c */
    struct forecast_pace pace;
    struct forecast_days days;
    struct forecast_mean rise; /* What has been spent at an unusual rate without a pause. */
    /* credit.h. Then `base` is its credit, and with an entry it is kept for good. */
    bool prepaid, has_entries;
    bool low_told; /* Since the last top-up. */
    i128 low_balance;
    i128 released, loss;
    i128 uncovered;   /* Of charges that were proved late: what nodes still hold as leases. */
    bool is_repaired; /* It has no stale doubt from below LEDGER_LEVEL_SUMS (ledger_repair.c). */
    /* Of the present window, oldest first (ledger_advance.c). */
    uint8_t n_refunds;
    struct ledger_refund refunds[LEDGER_REFUNDS_MAX];
    struct ledger_dates dates;
    struct doubt_notes doubts;
    int64_t waited_ms; /* When a request last waited for reserved money (ledger_refusal.h). */
    struct ledger_plan plan;
    struct ledger_window cur;
};
struct ledger_lease {
    uint64_t acct;
    uint32_t wid, node, inc;
    i128 G, S, R, O;
    i128 unsure, doubt; /* Of S and O, as in its window. */
    bool presumed;
    bool in_doubt; /* Presumed, of a prepaid account, although its journal has been read. */
    /* From CMD_LEVEL_SETTLE on. */
    int64_t active_ms;   /* When requests last used it; 0 if it only stands ready. */
    int64_t presumed_ms; /* Of a prepaid account: since when it is presumed; 0 if unknown. */
    /* From LEDGER_LEVEL_RESUME on. */
    i128 revoked; /* Settled or released during a fence, although the node may still have it. */
    i128 excused; /* Of that: posted or waived by an admin, so its use is not charged again. */
};

/* An account and one of its windows, opened for a change. */
struct ledger_at {
    struct ledger_account a;
    struct ledger_window w;
    bool is_cur;
    struct table_place place; /* Of the account. */
};

static inline i128 ledger_out(const struct ledger_lease *l)
{
    return l->G - l->S - l->R - l->revoked;
}
/* Whether a presumed lease only keeps its counters for a node that may resume. */
static inline bool ledger_is_vacant(const struct ledger_lease *l)
{
    return l->presumed && l->G == l->S + l->R && l->O == 0;
}
static inline i128 ledger_avail(const struct ledger_window *w)
{
    return i128_max(0, w->limit - w->posted - w->held - w->presumed);
}

static inline bool ledger_rolls(const struct ledger_at *at)
{
    return at->is_cur && at->a.every == WINDOW_ROLLING;
}

/* Until an account is repaired, a refund can have left less posted than was in doubt. */
static inline i128 ledger_doubt(const struct ledger_window *w)
{
    return i128_min(w->doubt, w->posted);
}

/* ledger_record.c */
int ledger_account_bind(void *head, struct slice key, struct slice value);
int ledger_window_bind(void *head, struct slice key, struct slice value);
int ledger_history_bind(void *head, struct slice key, struct slice value);
int ledger_lease_bind(void *head, struct slice key, struct slice value);
void ledger_lease_of_rec(const struct table_rec *rec, struct ledger_lease *ret);
/* The budget's name is valid until the next write to the accounts. False: there is none. */
bool ledger_account(const struct fsm *f, uint64_t acct, struct ledger_account *ret);
/* In order of ids: for (struct ledger_account a = {0}; ledger_account_next(f, &a);) */
bool ledger_account_next(const struct fsm *f, struct ledger_account *at);
void ledger_account_put(struct fsm *f, const struct ledger_account *a);
void ledger_window_put(struct fsm *f, uint64_t acct, const struct ledger_window *w);
void ledger_history_put(struct fsm *f, uint64_t acct, const struct ledger_window *w);
bool ledger_history_has(struct fsm *f, uint64_t acct, uint32_t wid);
/* The account at its place (table_find_at()), for a put that follows. */
bool ledger_account_find(const struct fsm *f, uint64_t acct, struct ledger_account *ret,
                         struct table_place *place);
void ledger_account_put_at(struct fsm *f, const struct ledger_account *a,
                           const struct table_place *place);
bool ledger_lease(const struct fsm *f, uint64_t acct, uint32_t wid, uint32_t node, uint32_t inc,
                  struct ledger_lease *ret);
void ledger_lease_put(struct fsm *f, const struct ledger_lease *l);
/* The amounts of the lease that @l says it is, likewise: false, and they are 0. Then put: @found as
 * it was said. */
bool ledger_lease_find(const struct fsm *f, struct ledger_lease *l, struct table_place *place);
/* Where the accounts and leases of the next reports of a node are. */
struct ledger_ahead {
    struct table_place accounts[TABLE_FIND_MAX], leases[TABLE_FIND_MAX];
};
void ledger_look_ahead(const struct fsm *f, uint32_t node, uint32_t inc,
                       const struct cmd_sync_item *items, size_t n, struct ledger_ahead *ret);
void ledger_lease_put_at(struct fsm *f, const struct ledger_lease *l, bool found,
                         const struct table_place *place);
void ledger_lease_remove(struct fsm *f, const struct ledger_lease *l);
void ledger_lease_index(struct fsm *f, const struct ledger_lease *l);
/* The leases of one window, in order of node and incarnation; they may be changed meanwhile:
 * for (struct ledger_lease l = {0}; ledger_lease_next(f, acct, wid, &l);) */
bool ledger_lease_next(const struct fsm *f, uint64_t acct, uint32_t wid, struct ledger_lease *at);
/* The leases of one incarnation, in order of account and window; (*acct, *wid) is the place, 0, 0
 * to begin; false at the end. */
bool ledger_lease_of(struct fsm *f, uint32_t node, uint32_t inc, uint64_t *acct, uint32_t *wid,
                     bool first, struct ledger_lease *ret);
/* All leases of which something is out, in order of node, incarnation, account and window. Start
 * with {0}, or with only a node. They may be changed or removed meanwhile. */
bool ledger_outstanding_next(const struct fsm *f, struct ledger_lease *at);
/* The same, but only the presumed ones. */
bool ledger_presumed_next(const struct fsm *f, struct ledger_lease *at);
const struct ledger_window *ledger_old_next(const struct fsm *f, uint64_t acct, uint32_t after,
                                            bool at_or_above);

/* ledger.c */
/* Rolls the account to the ledger's time and finds its window @wid. False: no such account, or the
 * window is closed. */
bool ledger_open(struct fsm *f, uint64_t acct, uint32_t wid, struct ledger_at *ret);
/* The same, where at->place says that the account is. */
bool ledger_open_at(struct fsm *f, uint64_t acct, uint32_t wid, struct ledger_at *at);
/* Opens the present window of an account that exists. */
void ledger_open_present(struct fsm *f, uint64_t acct, struct ledger_at *ret);
/* Writes it back; an earlier window that has become empty is closed. Asserts INV-L. */
void ledger_save(struct fsm *f, struct ledger_at *at);
/* 0, or Q_EINVAL with a sentence: what the account of that name does not allow. Pure. */
int ledger_budget_check(const struct fsm *f, struct slice name, const struct spec_budget *b,
                        struct errmsg *err);
void ledger_budget_set(struct fsm *f, struct slice name, const struct spec_budget *b);
/* The same, but a new window takes over the spending, whatever its length. */
void ledger_budget_set_carried(struct fsm *f, struct slice name, const struct spec_budget *b);
void ledger_budget_drop(struct fsm *f, struct slice name);
uint64_t ledger_budget_account(const struct fsm *f, struct slice name); /* 0: none */
void ledger_name(struct fsm *f, struct slice name, uint64_t id);
/* Freezes the account @id under another @name. */
void ledger_account_rename(struct fsm *f, uint64_t id, struct slice name);
/* Forgets the oldest closed window of @a, which the caller stores. */
void ledger_history_drop_oldest(struct fsm *f, struct ledger_account *a);
/* Removes an account that has no earlier windows, with its leases. */
void ledger_forget(struct fsm *f, const struct ledger_account *a);
/* What may be granted of the present window @w of @a. A child key's ancestors limit it too. */
i128 ledger_room(struct fsm *f, const struct ledger_account *a, const struct ledger_window *w);
/* Closes what time closes; of @n accounts at a time. */
void ledger_sweep(struct fsm *f, size_t n);

/* The window of the ledger's time. False: it cannot be said (its calendar is not known). */
bool ledger_window_now(const struct fsm *f, const struct ledger_account *a, uint32_t *ret_wid,
                       int64_t *ret_end_ms);
/* The same for a later time. */
bool ledger_window_at(const struct fsm *f, const struct ledger_account *a, int64_t at_ms,
                      uint32_t *ret_wid, int64_t *ret_end_ms);

/* Moves what is posted in one account's present window to another's, if both exist. */
void ledger_move_spent(struct fsm *f, uint64_t from, uint64_t to);

/* What the stored window of @a may spend now. */
i128 ledger_limit(const struct fsm *f, const struct ledger_account *a);

/* ledger_adjust.c: corrections and exceptions by operators, and the record of them. */
#define LEDGER_AUDIT_MAX 4096
struct ledger_audit {
    struct audit_view pub;
};
int ledger_audit_bind(void *head, struct slice key, struct slice value);
void ledger_audit_add(struct fsm *f, const struct audit_view *a);
void ledger_audit_index(struct fsm *f, const struct ledger_audit *a);
/* Adds the change @a of a window to that record and to the audit log. */
void ledger_adjust_record(struct fsm *f, const struct cmd *c, const struct audit_view *a,
                          const struct ledger_window *was, const struct ledger_window *is);
void ledger_adjust_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret);
/* Charges @more to the present window of an account that exists. A negative amount is a refund of
 * what was charged to window @wid, at or after @from_ms. */
void ledger_correct(struct fsm *f, uint64_t acct, uint32_t wid, i128 more, int64_t from_ms);
/* An object that was @old (revision 0: none) becomes @now. The first may refuse; the second
 * puts the bill of a job in the place of its bound. */
void ledger_job_check(struct fsm *f, const struct cmd *c, const struct resource *old,
                      const struct spec_object *now, struct fsm_result *ret);
void ledger_job_settle(struct fsm *f, const struct cmd *c, const struct resource *old,
                       const struct spec_object *now);
/* Keeps the sums that running jobs hold of prepaid accounts. @now is NULL for a deletion. */
void ledger_job_follow(struct fsm *f, const struct resource *old, const struct spec_object *now);
/* Returns what the jobs that began before @ms and still run hold of the present window of @a. */
i128 ledger_job_held_before(struct fsm *f, const struct ledger_account *a, int64_t ms);
/* Calls @each, which must not write, for every hold of a running job. */
typedef void ledger_hold_cb(void *arg, const struct spec_job *job, const struct ledger_account *a,
                            uint32_t wid, i128 amount);
void ledger_job_holds(struct fsm *f, ledger_hold_cb *each, void *arg);
/* Turns the bounds of running jobs, which level 8 has charged, into holds. */
void ledger_job_uncharge(struct fsm *f);

/* ledger_event.c */
struct ledger_event {
    struct event_view pub;
};
int ledger_event_bind(void *head, struct slice key, struct slice value);
/* One response cost @overrun more than it had reserved of @acct, and has raised a margin. */
void ledger_event_margin(struct fsm *f, uint64_t acct, i128 overrun, struct slice details);
/* Takes over the thresholds of a spec; marks of those that stay, stay. */
void ledger_event_condition(struct fsm *f, enum event_what what, struct slice name,
                            struct slice details);
void ledger_event_thresholds(struct ledger_account *a, const struct spec_budget *b);
/* Before @a becomes hard, soft or shadow. */
void ledger_event_mode(const struct fsm *f, struct ledger_account *a, enum spec_mode mode);
/* Marks of what is not used that far any more are taken back. */
void ledger_event_rearm(const struct ledger_account *a, struct ledger_window *w);
/* Adds the events that the window's numbers make, and marks them as told. */
/* A node has refused a request under it for good. True: that is told. */
bool ledger_event_refused(struct fsm *f, const struct ledger_account *a, struct ledger_window *w);
bool ledger_event_is_reached(const struct account_view *v, uint8_t percent);
void ledger_event_look(struct fsm *f, const struct ledger_account *a, struct ledger_window *w);

/* ledger_forecast.c */
void ledger_burn_add(const struct fsm *f, struct ledger_account *a, i128 amount);
i128 ledger_burn_per_hour(const struct ledger_account *a, int64_t now_ms);
/* Emits budget.running_out if that is due. The caller saves the account. */
void ledger_forecast_warn(struct fsm *f, struct ledger_at *at);

/* ledger_rolling.c: what a rolling window holds, by the time when it was posted. */
struct ledger_bucket {
    uint64_t acct;
    int64_t no; /* Since 1970, each rolling_ms / LEDGER_BUCKETS long. */
    i128 posted, over;
    i128 unsure;
    i128 doubt;
};
void ledger_bucket_read_sums(struct record_reader *v,
                             struct ledger_bucket *b); /* ledger_record.c */
int ledger_bucket_bind(void *head, struct slice key, struct slice value);
/* The number of the bucket of @at_ms; 0 unless @a is rolling. */
int64_t ledger_bucket_no(const struct ledger_account *a, int64_t at_ms);
int64_t ledger_bucket_gone_ms(const struct ledger_account *a, int64_t no);
/* The first from number @from on, or NULL. It is valid until the next write to the buckets. */
const struct ledger_bucket *ledger_bucket_next(const struct fsm *f, uint64_t acct, int64_t from);
/* Likewise, but a window that does not roll counts as one bucket with the number 0. */
bool ledger_part_next(const struct fsm *f, const struct ledger_at *at, int64_t from,
                      struct ledger_bucket *ret);
struct ledger_span { /* Of bucket numbers, both included. */
    int64_t first, last;
    bool is_newest_first;
};
/* The buckets from @from_ms on. None if that time has left the window. */
struct ledger_span ledger_span_since(const struct fsm *f, const struct ledger_at *at,
                                     int64_t from_ms);
/* Returns the spending of @w as the bucket of @at_ms. */
struct ledger_bucket ledger_bucket_of(const struct ledger_account *a, const struct ledger_window *w,
                                      int64_t at_ms);
/* Adds up the buckets from number @from on. With @trims, each counts as the repair leaves it. */
struct ledger_bucket ledger_bucket_total(const struct fsm *f, uint64_t acct, int64_t from,
                                         bool trims);
/* Returns what is in the window by now, and when the next bucket leaves it; 0: nothing is in. */
struct ledger_bucket ledger_bucket_read(const struct fsm *f, const struct ledger_account *a,
                                        int64_t *ret_next_ms);
void ledger_bucket_put(struct fsm *f, const struct ledger_bucket *b);
void ledger_bucket_remove(struct fsm *f, const struct ledger_bucket *b);
void ledger_bucket_drop(struct fsm *f, uint64_t acct); /* All of them. */

/* ledger_calendar.c: lists of boundaries, shared by all accounts of the same rule and zone. */
struct ledger_calendar {
    uint32_t id, refs;
    struct slice name;  /* calendar.h */
    uint32_t first, n;  /* bounds[i] begins window first + i; n 0: not known yet. */
    struct slice bytes; /* n x i64. */
};
int ledger_calendar_bind(void *head, struct slice key, struct slice value);
const struct ledger_calendar *ledger_calendar(const struct fsm *f, uint32_t id);
const struct ledger_calendar *ledger_calendar_next(const struct fsm *f, uint32_t after);
int64_t ledger_calendar_bound(const struct ledger_calendar *c, uint32_t i);
/* The window that holds @t_ms: its number and end. False when the list does not say. */
bool ledger_calendar_find(const struct ledger_calendar *c, int64_t t_ms, uint32_t *ret_no,
                          int64_t *ret_end_ms);
/* The calendar of @w, made if need be, with one more user; 0 for plain windows. */
uint32_t ledger_calendar_take(struct fsm *f, const struct spec_window *w);
void ledger_calendar_leave(struct fsm *f, uint32_t id);
void ledger_calendar_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret);

/* ledger_sync.c */
void ledger_sync(struct fsm *f, const struct cmd_sync *s);

/* ledger_resume.c. The caller saves @at, and except for ledger_revoke() also @l. */
/* Ends the fence of @node, whose presumed leases are held again. */
void ledger_resume(struct fsm *f, struct slice node);
/* Revokes the presumed lease @l. Does nothing and returns false if its node cannot resume. */
bool ledger_revoke(struct fsm *f, struct ledger_at *at, const struct ledger_lease *l, i128 excused);
/* Books the part of a report of @settled and @returned that falls on revoked credit. */
void ledger_revoked_report(struct fsm *f, struct ledger_at *at, struct ledger_lease *l,
                           i128 settled, i128 returned);
/* Replaces revoked credit with a new grant, as far as the window has room. */
void ledger_revoked_replace(struct fsm *f, struct ledger_at *at, struct ledger_lease *l);

/* ledger_close.c */
/* In the revision of REGISTER's result, beside the incarnation: the node's disk is no old copy. */
#define LEDGER_BELIEVED (1ull << 32)
void ledger_register(struct fsm *f, const struct cmd *c, struct fsm_result *ret);
void ledger_release(struct fsm *f, const struct cmd *c, struct fsm_result *ret);
bool ledger_holds(struct fsm *f, uint32_t node, uint32_t inc); /* A lease that is not vacant. */
void ledger_fence(struct fsm *f, struct slice node, uint32_t inc);
/* The same for a node that is only silent, and may resume. */
void ledger_fence_silent(struct fsm *f, struct slice node, uint32_t inc);
/* What is presumed of that node in that window, over all of its lives. */
i128 ledger_presumed_of(const struct fsm *f, uint64_t acct, uint32_t wid, uint32_t node);
/* Closes the presumed lease @l, of whose outstanding credit @spent was spent. */
void ledger_resolve_lease(struct fsm *f, struct ledger_at *at, const struct ledger_lease *l,
                          i128 spent);
/* Ends it: @spent of it, at most all, is posted, the rest is free again. The caller saves. */
void ledger_resolve(struct fsm *f, struct ledger_at *at, uint32_t node, i128 spent);
void ledger_reconcile(struct fsm *f, const struct cmd *c, struct fsm_result *ret);

/* ledger_advance.c. The caller saves the account. */
void ledger_refund_add(struct ledger_account *a, struct ledger_refund r);
bool ledger_refunded_since(const struct ledger_account *a, int64_t ms);
/* An advance from @paid_ms, which lies in the buckets from @from_ms on, wants to withdraw or mark
 * @amount. Returns what it may, and forfeits the rest. */
i128 ledger_advance_claim(struct fsm *f, struct ledger_at *at, i128 amount, int64_t paid_ms,
                          int64_t from_ms);

/* ledger_repair.c. The level is about to reach LEDGER_LEVEL_SUMS. */
void ledger_repair_refunds(struct fsm *f);

/* ledger_check.c: recomputes INV-L from the leases; Q_ECORRUPT with a sentence. */
int ledger_check(const struct fsm *f, struct errmsg *err);

/* fsm_child.c: brings the sums of a child key's ancestors up to date with its account. */
void fsm_child_books(struct fsm *f, const struct ledger_account *a, const struct ledger_window *w);

/* From EACH_LEVEL_SLICES on, one command settles or releases at most so many presumed leases. */
#define LEDGER_SETTLE_MAX 1000
static inline uint64_t ledger_settle_max(const struct fsm *f)
{
    return f->s.level >= EACH_LEVEL_SLICES ? LEDGER_SETTLE_MAX : UINT64_MAX;
}
/* ledger_settle.c. The result's revision counts the leases. */
void ledger_settle_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret);
/* How much of the lease @l of @a that would count as spent. */
i128 ledger_settle_spent(const struct ledger_account *a, const struct ledger_lease *l,
                         enum cmd_spent spent);

/* ledger_each.c */
/* 0, or Q_EINVAL: a budget with `each` counts in the unit that its values have spent in. */
int ledger_each_check(const struct fsm *f, struct slice name, const struct spec_budget *b,
                      struct errmsg *err);
/* The account of a budget that is made or changed; 0: none. That of a value which was idle goes on
 * under a new number. */
uint64_t ledger_child_renew(struct fsm *f, struct slice name);
/* Of a frozen account of which nothing is out: whether it can go though its window has no end. */
bool ledger_child_ends(struct fsm *f, const struct ledger_account *a);

#endif /* RAFT_LEDGER_H_ */
