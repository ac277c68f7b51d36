/* The worker's side of governance, and what it shares with the manager (manager.h). */
#ifndef NODE_GOV_WORKER_H_
#define NODE_GOV_WORKER_H_

#include <stdatomic.h>

#include "base/arena.h"
#include "base/limits.h"
#include "base/net/waitlist.h"
#include "base/strmap.h"
#include "node/gov/lease/journal.h"
#include "node/gov/lease/reserve.h"
#include "node/gov/lease/slot.h"
#include "node/gov/lease/survey/counts.h"

#define GOV_SIZES          4096 /* sizes.c */
#define GOV_SURVEY_BUCKETS 1024 /* survey.c hashes accounts into so many. */
#define GOV_QUEUES         256  /* Parked requests are hashed by the account that they wait for. */

/* What both sides read without mail. */
struct gov_shared {
    struct clock *clock;
    struct db *db;
    struct live *live;
    struct mailbox *mailbox; /* Of the raft loop. */
    _Atomic uint32_t
        inc; /* The registered incarnation; 0: not registered, no admission under budgets. */
    _Atomic uint64_t
        fresh_until_us;             /* Escrow may be spent until then (last SYNC answer + stale). */
    _Atomic uint64_t leaderless_us; /* Since when; 0: a leader is known. */
    _Atomic uint64_t overdraft_us;  /* Overdrafts are open from then on; 0: the leader answers. */
    _Atomic bool disk_stalled;
    struct permit_contact permits;
    struct health *health;
    struct unbooked *unbooked;
    bool watermark; /* The journal's mode; fixed. */
    uint8_t pepper[32], seal_key[32];
    _Atomic uint32_t usage_open;     /* Cells in the state, all nodes', */
    _Atomic uint32_t usage_open_max; /* and their cap. */
    _Atomic uint32_t usage_backlog;  /* Cells and notes that the manager has yet to report. */
    _Atomic uint32_t usage_untold;   /* The first hour of which the ledger has yet to hear here. */
    _Atomic uint32_t sizes_x8[GOV_SIZES]; /* Output tokens, by key and model; 0: not known. */
    _Atomic uint32_t contenders[GOV_SURVEY_BUCKETS]
                               [2]; /* Large requests, by account and enum survey_role. */
    pthread_mutex_t lines_lock;
    struct list lines
        [GOV_SURVEY_BUCKETS]; /* Of struct survey_waiter, by account and in order of arrival. */
    struct gov_remote_line {  /* An account for which a request waits at another node. */
        _Atomic uint64_t acct;
        _Atomic uint64_t until_us; /* It is forgotten then, unless the waiter asks again. */
    } remote_lines[GOV_SURVEY_BUCKETS];
    /* By account. It is odd while a waiter watches, and the next release then advances it. */
    _Atomic uint32_t releases[GOV_SURVEY_BUCKETS];
    /* Waits on the raft loop. They are checked after entries are applied, a view is published or
     * marks become durable. */
    struct waitlist waits;
    struct counts counts;
    struct stakes *stakes;
};

/* What a usage cell takes besides itself and two copies of its texts: its entry in a map, the rest
 * of its key there, and the allocator's headers. */
#define GOV_CELL_EXTRA_BYTES 144

/* Refusals are told to the ledger for so long. */
#define GOV_REFUSED_US 3000000

enum gov_unregistered { GOV_NO_INC = 0 };

/* --- letters to the manager --- */
/* A request is parked under several hard budgets. The worker lets go when it waits no more. */
struct gov_ticket {
    struct letter letter;
    struct gov *gov;
    struct list link; /* In gov's; raft loop only. */
    _Atomic uint32_t refs;
    _Atomic bool over;
    uint64_t id;
    size_t n;
    struct gov_ticket_part {
        struct gacct *acct; /* A reference. */
        int64_t w;
    } parts[];
};
struct gov_need { /* An account is short: look at it now. */
    struct letter letter;
    struct gov *gov;
    struct gacct *acct; /* A reference. */
};
struct gov_news { /* Of providers: look at their records now. */
    struct letter letter;
    struct gov *gov;
};
struct gov_cells { /* Usage cells of one worker that have changed. */
    struct letter letter;
    struct list link; /* Of the journal write that they wait for. */
    struct gov *gov;
    uint32_t inc;
    unsigned worker;
    struct arena arena;
    struct sync_cell *cells;
    size_t n;
    bool is_last; /* Of an incarnation that is closed: see gov_deliver_flush(). */
};

/* --- the worker --- */
enum reservation_step {
    RESERVATION_PARKED,
    RESERVATION_WRITING,
    RESERVATION_OPEN,
    RESERVATION_RAISING /* Open, and its larger RES is being written. */
};

struct reservation {
    struct list link; /* Parked list, or the writing list of a journal write. */
    struct gov_worker *worker;
    enum reservation_step step;
    bool canceled, is_rated, is_user_inferred;
    uint64_t rid;
    uint32_t inc;
    struct view *view;
    const struct view_key *key;
    char provider[NAME_BYTES_MAX + 1], model[NAME_BYTES_MAX * 2 + 1], user[NAME_BYTES_MAX + 1];
    char tags[USAGE_TEXT_BYTES_MAX]; /* usage_dims_tags() */
    char day[USAGE_DAY_BYTES_MAX];   /* usage_dims_day() */
    struct usage_dims dims;          /* Of those texts, and of @view. */
    int64_t at_ms;                   /* When it was asked for. */
    uint32_t hour;
    struct bound bound;
    const struct bound *surplus; /* As in struct gov_reserve. */
    enum allowance surplus_below;
    void (*cb)(void *owner, struct reservation *r, const struct gov_refusal *why);
    void *owner;
    struct view_path path;
    struct slot
        *slots[PATH_BUDGETS_MAX]; /* NULL: a soft budget had none, or a value uses its overdraft. */
    int64_t amounts[PATH_BUDGETS_MAX]; /* Of soft ones 0. */
    size_t n_slots;
    struct live_call *live; /* NULL until it has its credit. */
    struct list soft_link;  /* cover.h: in one of its worker's lists, */
    struct bound worst;     /* what it can cost, */
    struct cover *covers;   /* and what it holds of each budget for that; usually NULL. */
    struct bound (*worst_of)(void *owner);
    uint64_t joined_revision;      /* It has looked for new budgets up to this one. */
    struct overdraft_draws *draws; /* The parts of @amounts that no lease covers; usually NULL. */
    const struct view_budget *short_of; /* Parked: the first budget that had too little. */
    int64_t short_by;                   /* Its bound there. */
    bool too_large;                     /* It is more than one request may hold. */
    struct gov_ticket *ticket;          /* Parked under several hard budgets; else NULL. */
    struct timer park;
    uint64_t parked_us;   /* When its wait began. */
    uint64_t give_up_us;  /* The end of its wait for a silent leader; 0 if it may not wait. */
    bool is_unanswered;   /* The leader was silent when @park last fired. */
    uint64_t reprieve_ms; /* Its wait, should credit arrive just before a certain refusal. */
    struct list queue;    /* Parked: in one of its worker's queues, */
    uint64_t queue_no;    /* and its place in the order of arrival. */
    /* References to the budgets in @path that @view lacks: newer ones, and stand-ins. */
    const struct view_budget *revived[2 * VIEW_EACH_MAX];
    size_t n_revived;
    uint64_t awaited; /* The sum of the accounts whose children it has asked for, */
    const struct view_budget *missing; /* and one of those children, or NULL. */
    const struct view_budget *changed; /* A child that its parent would not create again. */
    struct revive_request {
        struct reservation *reservation;
        const struct view_budget *budget;
        struct gov_each *pending; /* NULL if this entry is free. */
    } requests[VIEW_EACH_MAX];
    size_t n_requests;
    struct unopened *unopened; /* See unopened.h; usually NULL. */
};

static inline i128 worker_surplus(const struct reservation *r, const struct view_budget *b)
{
    return r->surplus != NULL && budget_allows(&b->spec) < r->surplus_below
               ? bound_for_budget(r->surplus, &b->spec)
               : 0;
}

/* Returns what @r needs of the hard budget @b. */
static inline i128 worker_need(const struct reservation *r, const struct view_budget *b)
{
    return bound_for_budget(&r->bound, &b->spec) + worker_surplus(r, b);
}

/* What usage shows of an attempt, in the terms of the budget @b. */
static inline int64_t worker_cost(const struct gov_actual *a, const struct spec_budget *b)
{
    const i128 forgiven = budget_counted(b) == COUNTED_CHARGED ? a->forgiven_pusd : 0;

    return i128_to_i64_sat(bound_for_budget(&a->cost, b) - forgiven);
}

/* What was settled on a slot since the last write: reported when the journal has its usage. */
struct gov_spend {
    struct list link;
    struct slot *slot;
    struct gacct *acct; /* Of the slot, which stays while it has something to report. */
    int64_t spent, over;
    uint32_t n;
};

struct gov_write { /* One journal write of a turn. */
    struct db_write write;
    struct gov_worker *worker;
    struct gov_write *older, *newer; /* Among those that are not durable yet. */
    struct list waiting;             /* Reservations whose RES is in it. */
    struct list spends;              /* struct gov_spend: their usage is in it. */
    struct list cells;               /* struct gov_cells: told to the manager when it is durable. */
    struct list margins;             /* struct learn: likewise, after the spends. */
    struct list charges;             /* each/unbooked.c: likewise. */
    uint64_t live_no;                /* See live_flush(). */
    size_t n_ops;
};

/* learn.c: hands the margins of a durable write to the manager. */
void learn_margins_written(struct gov_worker *w, struct list *margins);

struct gov_sum {
    i128 spent;
    uint64_t acct;
    uint32_t inc, wid;
};

/* Settlements in strict mode that belong to the open write and are not in its batch yet. */
struct gov_settled {
    struct gov_sum sums[8];
    uint64_t rids[64]; /* Their reservations, all of incarnation @inc. */
    size_t n_sums, n_rids;
    uint32_t inc;
    unsigned n_opened; /* Reservations since @counted_ms. */
    uint64_t counted_ms, busy_until_ms;
    struct timer due; /* Sends the write if no reservation does. */
};

struct gov_worker {
    struct gov_shared *shared;
    struct gov *gov;
    struct loop *loop;
    struct mailbox *mailbox;
    unsigned no;
    struct live_lane *live;
    struct view *view;
    bool is_registered; /* As of the last letter. */
    void (*on_ready)(struct gov_worker *w, void *arg);
    void *on_ready_arg;
    struct list view_waits; /* struct loop_task: each runs after the next view has come. */
    struct list soft_calls, other_calls; /* cover.h */
    uint64_t joined_revision;            /* `other_calls` are not older than this one. */
    struct timer cover_timer;
    uint64_t cover_ms; /* Its last wait; 0 while no call lacks credit. */
    struct list parked;
    size_t n_parked;
    struct list queues[GOV_QUEUES];
    uint64_t queue_no;
    struct permit_desk permits;
    struct list free;             /* Reservations for reuse. */
    struct list spends;           /* struct gov_spend: their usage is in no write yet. */
    struct list free_spends;      /* For reuse. */
    struct gov_write *open_write; /* Filled in this turn. */
    struct gov_write *last_write; /* The newest that is not durable yet; they end in order. */
    struct loop_task flush;
    struct gov_settled settled;
    size_t n_writes;         /* Under way. */
    _Atomic size_t n_eaches; /* Questions without an answer. owners_record() adds on any thread. */
    struct list deferred;    /* worker_revive.c: costs that wait for their account. */
    uint64_t rid_next;
    struct strmap cells;         /* inc|hour|dims -> struct worker_cell */
    struct strmap tallies;       /* inc|hour|team -> how many of them */
    struct strmap notes;         /* Those that have not been sent (usage_note.h). */
    uint64_t n_notes;            /* The number of the last one. */
    uint32_t cells_hour;         /* When it began, old cells were dropped. */
    uint32_t told_inc;           /* Of that incarnation, */
    uint32_t told_before;        /* the cells before this hour are dropped, */
    i128 told_pusd;              /* and have cost so much. */
    uint32_t closed_inc;         /* The manager gets no more usage of it, or of earlier ones. */
    struct list waiting_cells;   /* Of requests that ended while the node had no incarnation. */
    struct list dirty_cells;     /* The manager has not been told. */
    struct list unwritten_cells; /* In no write of the journal yet. */
    struct timer cells_timer, cells_due;
    uint64_t cells_last_ms, cells_until_ms; /* The last settlement; the write's deadline. */
    uint64_t cells_quiet_ms; /* The write is also due after so long without a settlement. */
    bool has_urgent_cells;   /* They go to the manager with the next write. */
    bool closing, close_sent;
    void (*close_cb)(void *arg);
    void *close_arg;
    struct list link; /* In gov's list; raft loop only. */
};

/* worker_write.c. Returns the open write, which then leaves at the end of this turn. */
struct gov_write *worker_write(struct gov_worker *w);
/* Strict mode: a new reservation, the deletion of a settled one, and what a slot has spent. */
void worker_write_opened(struct gov_worker *w, struct reservation *r);
void worker_write_closed(struct gov_worker *w, const struct reservation *r);
void worker_write_sum(struct gov_worker *w, const struct gov_sum *sum);

void worker_retry_parked(struct gov_worker *w);
void worker_maybe_closed(struct gov_worker *w);
void worker_cells_init(struct gov_worker *w);
void worker_cells_deinit(struct gov_worker *w);
/* Puts all that have changed into the write that is about to leave. */
void worker_cells_journal(struct gov_worker *w, struct batch *b);
void worker_cells_written(struct gov_worker *w, struct list *cells);
/* Usage of one settled attempt: counts it, marks it for the journal and the manager. */
void worker_cells_count(struct gov_worker *w, const struct reservation *r,
                        const struct gov_actual *a);

/* worker_refuse.c */
void worker_refusal(const struct reservation *r, enum gov_refusal_code code,
                    struct gov_refusal *ret);
/* "team research, model gpt-4o" */
void worker_scope(const struct spec_match *m, char *out, size_t cap);
void worker_count_refusal(enum gov_refusal_code code);
/* worker_settle.c: the journal has the usage of all @spends, so the ledger may hear of them. */
void worker_report(struct gov_worker *w, struct list *spends);

/* Journals the overrun in @t. What open requests have drawn is in it as doubt. */
void worker_journal_over(struct batch *b, const struct slot *s, const struct slot_totals *t);

/* The most that one request may hold of that budget. */
i128 worker_share(const struct view_budget *b);

/* worker_revive.c. Before credit is taken. Returns whether a child of an `each` budget on the path
 * has ended or come back since the last call. */
bool worker_revive(struct reservation *r);
/* Before settling. A soft budget holds no credit, so its child can end while the request runs. */
void worker_revive_soft(struct reservation *r, const struct gov_actual *a);
/* Charges the deferred costs whose child is in the worker's view, or with @all every one. */
void worker_revive_charge(struct gov_worker *w, bool all);
void worker_revive_release(struct reservation *r);

/* Refuses @r, which is parked, because there is no room for its instance of budget @b.
 * Without @why, it is because the customer has no credit. */
void worker_refuse_no_room(struct reservation *r, const struct view_budget *b, const char *why);

/* ticket.c; thread: the worker's. */
void ticket_open(struct gov_worker *w, struct reservation *r);
void ticket_close(struct reservation *r);

/* What worker.c and worker_settle.c share. */
void worker_wake_manager(struct gov_worker *w, struct gacct *a);
/* ... when little is left of @s. */
void worker_look_low(struct gov_worker *w, struct gacct *a, const struct slot *s);
/* Whether the disk has yet to allow what @r holds. A mark does that ahead, but only for leases. */
static inline bool worker_must_journal(const struct gov_worker *w, const struct reservation *r)
{
    return (!w->shared->watermark && r->path.n_hard > 0) || r->draws != NULL;
}
/* Tells the live journal what @r holds now. */
void worker_note_open(struct gov_worker *w, struct reservation *r);
/* Puts RES into the write of this turn, and @r on its list. */
void worker_journal_res(struct gov_worker *w, struct reservation *r);
void worker_free_reservation(struct reservation *r);
/* A budget that has been deleted since the request's view was made limits it no more. */
void worker_skip_gone(struct reservation *r);
bool worker_slot_usable(struct gov_worker *w, const struct slot *s);

#endif /* NODE_GOV_WORKER_H_ */
