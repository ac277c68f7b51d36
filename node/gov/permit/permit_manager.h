/* The raft loop's side of rate limits: this node's shares. Thread: raft. */
#ifndef NODE_GOV_PERMIT_MANAGER_H_
#define NODE_GOV_PERMIT_MANAGER_H_

#include "base/net/loop.h"
#include "base/net/mailbox.h"
#include "base/strmap.h"
#include "node/gov/permit/permit_hold.h"
#include "node/gov/permit/permit_table.h"
#include "raft/cluster/consensus.h"

#define PERMIT_SENT_RING 64 /* Questions whose sending time is remembered. */

/* What the manager asks of who has it. */
struct permit_manager_ops {
    /* The incarnation of this node that the ledger knows; 0: none. *@ret_ends: it only returns. */
    uint32_t (*life)(void *arg, bool *ret_ends);
    const struct fsm *(*state)(void *arg); /* As far as this node has applied the log. */
    void (*retry)(void *arg);              /* Workers look at what is parked there. */
};

struct permit_manager {
    const struct permit_manager_ops *ops;
    void *arg;
    struct loop *loop;
    struct mailbox *mailbox;
    const char *name;            /* Of this node; borrowed. */
    struct consensus *consensus; /* NULL: not yet. */
    struct permit_contact *contact;
    struct permit_table *table; /* Borrowed, and so is */
    struct permit_store *store; /* its store. */
    /* A permit that is in use is in one of these five lists, which has a reference to it. */
    struct list busy;    /* Requests have come lately, so it is looked at on every tick. */
    struct list round;   /* Busy, and this tick has not come to it yet. */
    struct list resting; /* It only waits to cool or to be returned. */
    struct list dormant; /* The same, and it needs no contact with the leader meanwhile. */
    struct list lapsed;  /* The last lapse has not been applied to it yet. */
    struct list urgent;  /* Of those: with news, or waited for, here or elsewhere. */
    struct timer timer;
    struct loop_task ask_task, round_task, lapse_task;
    bool is_full_round; /* It repeats what the leader has been told already. */
    bool must_ask;      /* A question is due, even if there is nothing to report. */
    bool is_ask_held;   /* A question waits for the reply to the last one. */
    size_t n_repeats;   /* Reports of ample shares that this round has repeated. */
    uint64_t seq, said_us, said_all_us, looked_us, saved_us, tidied_us;
    uint64_t unanswered_us; /* Since when questions have had no reply; 0: the last one has. */
    uint64_t sent_us[PERMIT_SENT_RING], sent_seq[PERMIT_SENT_RING];
    /* permit_share.c */
    uint64_t until_us;      /* The end of contact, which workers get once `lapsed` is empty. */
    uint64_t contact_index; /* The leader's applied index when that contact began; 0: unknown. */
    uint64_t lapses;        /* How often contact has been renewed, or an incarnation has ended. */
    uint64_t ended_lapse;   /* The last of them that was the end of an incarnation. */
    struct permit_cursor adopt_at; /* The search for shares that this node does not know of. */
    struct strmap joining;         /* key -> permit; see permit_manager_join(). */
    /* permit_told.c */
    struct strmap told; /* permit key -> when the ledger was told last */
    size_t n_telling;   /* Commands under way. */
    struct {
        bool due; /* Nothing is asked for before it is done. */
        bool busy;
        bool is_moved;               /* Only the new shares remain to be loaded. */
        bool has_skipped;            /* A share stays behind, because its use is unknown. */
        struct permit_cursor at, to; /* Before and after the shares of the command under way. */
        struct loop_task task;
        struct submit submit;
        struct timer timer;
    } takeover;
};

/* loop, mailbox, name, contact, table, store, ops and arg are set. */
void permit_manager_init(struct permit_manager *m);
void permit_manager_deinit(struct permit_manager *m);
void permit_manager_stop(struct permit_manager *m); /* The incarnation ends, and holds nothing. */
void permit_manager_hear(struct permit_manager *m, const struct permit_answer *a);
void permit_manager_on_applied(struct permit_manager *m);
void permit_manager_on_leader(struct permit_manager *m); /* There is a new one. */

/* For the command that opens the instance @limit, and grants first shares of it (permit_open()).
 * Call the first before it is submitted, so that contact with the leader is renewed while it
 * commits, and the second when this node has applied it. */
void permit_manager_expect(struct permit_manager *m);
void permit_manager_adopt(struct permit_manager *m, struct slice limit);
/* The same for an instance that other nodes use already. The first returns whether that command
 * would grant a share. If so, the leader is not asked for one until the second is called. */
bool permit_manager_join(struct permit_manager *m, struct slice limit);
void permit_manager_join_end(struct permit_manager *m, struct slice limit);

/* --- letters of workers --- */
struct permit_need { /* A share is used, or short: look at it. */
    struct letter letter;
    struct permit_manager *manager;
    struct permit *permit; /* A reference. */
};
void permit_manager_deliver(struct letter *l);

/* permit_manager.c */
void permit_manager_watch(struct permit_manager *m, struct permit *p); /* Makes it busy. */
void permit_manager_poll(struct permit_manager *m, struct permit *p);  /* It is to be reported. */
void permit_manager_note_urgent(struct permit_manager *m, struct permit *p);
/* Asks in this turn, or else when the question under way has its reply. */
void permit_manager_now(struct permit_manager *m);
void permit_manager_soon(struct permit_manager *m); /* Asks before the tick, but not too often. */
/* Reports @p at once, or soon if its limit is full. */
void permit_manager_report(struct permit_manager *m, struct permit *p);
void permit_manager_return_all(struct permit_manager *m);

/* permit_demand.c */
bool permit_demand_look(struct permit *p, uint64_t now_us); /* Returns whether there is news. */
void permit_demand_trim(struct permit *p, uint64_t now_us); /* Returns what is not to be kept. */
void permit_demand_note_owed(struct permit *p);
void permit_demand_report(struct permit *p, struct permit_wish *ret);
void permit_demand_add_releases(const struct permit *p, uint64_t now_us, struct arena *a,
                                struct permit_wish *w);
bool permit_demand_is_worth_repeating(const struct permit *p);
bool permit_demand_is_ample(const struct permit *p);
bool permit_demand_is_idle(const struct permit *p, uint64_t now_us);
int64_t permit_demand_used(const struct permit *p);

/* permit_share.c */
void permit_share_init(struct permit_manager *m);
void permit_share_catch_up(struct permit_manager *m, struct permit *p); /* With the lapses. */
/* Loads the next @n shares of incarnation @inc from the state. Returns false after the last. */
bool permit_share_adopt_some(struct permit_manager *m, uint32_t inc, struct permit_cursor *at,
                             size_t n);
bool permit_share_is_joining(const struct permit_manager *m, const struct permit *p);
bool permit_share_is_ours(const struct permit_manager *m, const struct permit_share *s);

/* permit_takeover.c */
void permit_takeover_init(struct permit_manager *m);
void permit_takeover_deinit(struct permit_manager *m);
void permit_takeover_begin(struct permit_manager *m); /* An incarnation begins. */
void permit_takeover_look(struct permit_manager *m);  /* The state has changed. */

/* permit_told.c */
void permit_told_init(struct permit_manager *m);
void permit_told_deinit(struct permit_manager *m);

#endif /* NODE_GOV_PERMIT_MANAGER_H_ */
