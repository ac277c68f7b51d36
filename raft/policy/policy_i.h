/* Inside policy.c (SYNCs in, batches and replies out) and policy_decide.c (who gets how much). */
#ifndef RAFT_POLICY_I_H_
#define RAFT_POLICY_I_H_

#include "base/arena.h"
#include "base/limits.h"
#include "base/list.h"
#include "base/strmap.h"
#include "raft/policy/policy.h"
#include "raft/state/account_policy.h"

#define POLICY_PENDING_MAX \
    1024 /* SYNCs waiting for the next batch; more are dropped: nodes repeat. */
#define POLICY_WAIT_MS        2000  /* A waiter is forgotten: it has given up. */
#define POLICY_RECALL_MS      250   /* Between two recalls of one account. */
#define POLICY_ACTIVE_MS      5000  /* A node that was heard so recently counts as active. */
#define POLICY_FORGET_MS      60000 /* Demand unheard for so long is dropped. */
#define POLICY_FORGET_MANY_MS 3000  /* The same for numerous accounts, which come and go. */
#define POLICY_PROPOSED_MS    5000  /* Grants that were not applied by then do not count. */
#define POLICY_NOOP_MS        2000  /* The barrier of a new leader is repeated. */
#define POLICY_AMPLE_PERCENT  2     /* All nodes together may sit on so much of what is left. */

/* What one node wants of one account. */
struct policy_demand {
    struct list link; /* In policy_acct.demands. */
    struct list
        wait; /* In policy_acct.waiters, in order of arrival; alone when it does not wait. */
    struct slice node;
    uint32_t inc;
    bool is_gateway;
    bool is_active;         /* It is counted in policy_acct.n_active. */
    i128 free, gross, wmax; /* As in the node's last struct sync_item. */
    i128 ask;               /* Likewise, less what has been proposed. */
    uint64_t heard_ms;      /* When that item came. */
    i128 need_left;         /* What its parked requests still lack, */
    i128 need_sent;         /* and what of it is in batches that have not been applied yet. */
    uint64_t wait_until_ms; /* It stops waiting then, unless the node asks again. */
    uint32_t wid;           /* The window that G_seen is of. */
    i128 G_seen;            /* Granted as of the last batch that was applied. */
    i128 proposed;          /* In batches that have not been applied yet. */
    uint64_t proposed_ms;   /* When it last grew. */
    i128 R_seen;            /* Returned, as of the newest SYNC that is in a batch. */
    uint64_t less_round;    /* Before that round, it returned credit or got less than proposed. */
    i128 claimed;           /* Of what it has, by its older tickets, in the round of that number. */
    uint64_t claim_round;
    uint64_t short_round; /* The last round in which one of its tickets was short of it. */
};
struct policy_part { /* Of a ticket. */
    uint64_t acct;
    i128 w, lacks;
    bool is_short;           /* What it lacks was not there. */
    struct policy_demand *d; /* While it is looked at. */
};
struct policy_ticket {         /* policy_ticket.c */
    struct list link;          /* In policy.tickets, in order of arrival. */
    struct policy_node *owner; /* It is not freed while it has tickets. */
    struct slice node;         /* The owner's name. */
    uint32_t inc;
    uint64_t id;           /* The node's number for it. */
    uint64_t seen;         /* The last policy.seen_round whose SYNC named it. */
    uint64_t until_ms;     /* It is dropped then, unless it is named again. */
    uint64_t served_ms;    /* When it was last granted, or 0. */
    uint64_t served_round; /* The policy.serve_round of that grant. */
    struct policy_part *parts;
    size_t n;
};
struct policy_acct {
    uint64_t id;
    struct list demands, waiters;
    int64_t n_active;        /* Nodes that have lately asked for it or spent it. */
    struct list link;        /* In policy.waiting while waiters is not empty. */
    struct list got_back;    /* In policy.returns while returned is not 0. */
    struct list short_link;  /* In policy.borrowers once a node has heard that its pool is short. */
    struct list timed_link;  /* In policy.timed until its amount changes, */
    int64_t changes_ms;      /* at this time of the ledger. */
    i128 proposed, returned; /* returned: by the SYNCs of the batch being made. */
    uint64_t proposed_ms, recall_ms;
    const struct account_policy *policy; /* In a tree, `proposed` includes what is below it. */
    uint64_t pressed_until_ms;           /* See policy_child.c. */
    const struct policy_demand *ticket;  /* Of the first ticket short of it, in that round; */
    uint64_t ticket_round;
    bool ticket_nodes; /* and others are, of other nodes. */
    bool waiters_turn; /* What comes is for the waiters first, then for the tickets. */
};
struct policy_node {
    struct strmap tickets;
    struct slice name;
    uint32_t inc;
    uint64_t seq, heard_ms;
    bool fence;
};
struct policy_pending {
    struct list link;
    struct arena arena;
    struct sync_req r;
    bool repeated; /* Its number is not new, so it reports and asks for nothing. */
};
struct policy {
    const struct fsm *f;
    const struct policy_ops *ops;
    void *arg;
    bool is_ready; /* Our own NOOP is applied: the state is at least the one our term began with. */
    bool noop_sent;
    uint64_t noop_ms;
    char token[48];
    bool armed;        /* A flush is due, */
    uint64_t armed_ms; /* at this time. */
    uint64_t batch_ms; /* When the last batch was proposed. */
    bool is_in_flight; /* No batch has been applied since. */
    bool has_returns;  /* That batch returns credit. */
    bool is_awaited;   /* A request waits for the next batch. */
    struct list pending, waiting, returns, borrowers, timed;
    size_t n_pending;
    int64_t n_members; /* As of the entry members_index. */
    uint64_t members_index;
    struct strmap accts, nodes;
    struct strmap demands;                   /* By account and node. */
    uint64_t calendars_ms;                   /* Calendars were proposed then. */
    uint32_t newest_calendar;                /* The last one that was looked at. */
    uint64_t month_revision, month_retry_ms; /* policy_credit.c: the settings that it has seen. */
    struct list tickets;
    size_t n_tickets;
    uint64_t seen_round, serve_round;
    bool fences;          /* Some node's `fence` may be set. */
    int64_t inherited_ms; /* The ledger's time as the previous leader left it. */
};
struct policy_batch {
    struct policy *p;
    struct cmd_sync *syncs;
    size_t n, alloc, bytes;
    struct cmd_fence *fence;
    size_t n_fence;
    bool hold;        /* Only gathers. */
    bool is_proposed; /* At least one command of it was. */
    int rv;           /* Of the first submit that failed. */
};

/* policy.c */
void policy_batch_add(struct policy_batch *b, const struct cmd_sync *s);
/* The nodes that know the account hear at once what it has left. */
void policy_tell_account(struct policy *p, uint64_t acct);
/* So do those that hold its credit and have been silent about it. */
void policy_tell_budget(struct policy *p, struct slice budget, uint64_t now_ms);

/* policy_schedule.c */
void policy_arm(struct policy *p, uint64_t ms, uint64_t now_ms); /* A flush is due within @ms. */
void policy_hurry(struct policy *p, uint64_t now_ms); /* A request waits for the next batch. */
bool policy_schedule_sync(struct policy *p, const struct sync_req *r, uint64_t now_ms);
void policy_schedule_applied(struct policy *p, const struct cmd *c, uint64_t now_ms);
bool policy_item_returns(const struct policy *p, const struct sync_req *r,
                         const struct sync_item *it, struct account_view *ret_account,
                         i128 *ret_known);

/* policy_child.c */
i128 policy_child_avail(struct policy *p, const struct policy_acct *a, uint64_t now_ms);
/* What one node may hold unused. */
i128 policy_child_spare(struct policy *p, uint64_t no, const struct account_policy *policy);
/* Presses the highest account that lacks @need while others hold its credit. False if none does. */
bool policy_child_press(struct policy *p, uint64_t no, i128 need, uint64_t now_ms);
/* These two take any account. */
bool policy_is_pressed(struct policy *p, const struct policy_acct *a, uint64_t now_ms);
void policy_add_proposed(struct policy *p, struct policy_acct *a, i128 more, uint64_t now_ms);

/* policy_pool.c. @v borrows, and has @avail in all. Returns how much of @g to grant. */
i128 policy_pool_trim(struct policy *p, const struct account_view *v, const struct policy_demand *d,
                      i128 g, i128 avail, uint64_t now_ms);
/* Recalls the idle credit of the members that hold some of the pool @acct. */
void policy_pool_press(struct policy *p, uint64_t acct, uint64_t except, uint64_t now_ms);
/* Does that if @member lacks what the others hold. It takes any account. */
void policy_pool_recall(struct policy *p, uint64_t member, i128 lacks, uint64_t now_ms);
/* A node hears what @v has left. It takes any account. */
void policy_pool_note(struct policy *p, const struct account_view *v);
void policy_pool_note_all(struct policy *p, uint64_t pool); /* The pool may have shrunk. */
void policy_pool_tell(struct policy *p, uint64_t pool);     /* Tells the members that were noted. */

/* policy_credit.c */
bool policy_credit_is_first_request(const struct cmd *c);
void policy_credit_tick(struct policy *p, uint64_t now_ms);

/* policy_node.c */
struct policy_node *policy_node(struct policy *p, struct slice name, uint64_t now_ms);
struct policy_node *policy_node_heard(struct policy *p, struct slice name, uint64_t now_ms);
void policy_node_free(struct policy *p, struct policy_node *n);
bool policy_nodes_look(struct policy *p, uint64_t now_ms); /* Whether a fence is due. */
void policy_batch_fences(struct policy *p, struct policy_batch *b, struct arena *arena);

/* policy_ticket.c */
void policy_tickets_drop(struct policy *p);
void policy_tickets_seen(struct policy *p, const struct sync_req *r, uint64_t now_ms);
void policy_tickets_expire(struct policy *p, uint64_t now_ms);
void policy_tickets_serve(struct policy *p, struct policy_batch *later, struct arena *arena,
                          uint64_t now_ms);
void policy_tickets_recall(struct policy *p, uint64_t now_ms);
/* One is short of that account, as of the last serving. */
bool policy_ticket_stands(const struct policy *p, const struct policy_acct *a);
/* The node of all that are; none when there are several nodes, or no ticket. */
struct slice policy_ticket_alone(const struct policy *p, const struct policy_acct *a);
bool policy_ticket_waits(const struct policy *p, const struct policy_demand *d);

/* policy_calendar.c: proposes boundaries that are wanted. */
void policy_calendars(struct policy *p, uint64_t now_ms);

/* policy_decide.c */
struct policy_acct *policy_acct(struct policy *p, uint64_t id);
struct policy_demand *policy_demand(struct policy *p, struct policy_acct *a, struct slice node,
                                    uint32_t inc, uint64_t now_ms);
struct policy_demand *policy_demand_find(const struct policy *p, uint64_t acct, struct slice node);
/* Whether requests of that node wait for the account because it has too little. */
bool policy_demand_waits(const struct policy *p, uint64_t acct, struct slice node);
void policy_acct_free(struct policy *p, struct policy_acct *a);
/* Its node has returned @R in all, and the ledger knows of @known. */
void policy_returned(struct policy *p, struct policy_acct *a, struct policy_demand *d, i128 R,
                     i128 known);
bool policy_is_gateway(const struct policy *p, struct slice node);
int64_t policy_members(struct policy *p);
i128 policy_avail(struct policy *p, struct policy_acct *a, const struct account_view *v,
                  uint64_t now_ms);
i128 policy_ample(struct policy *p, const struct account_view *v);
/* Takes note of what an item asks for; gives the grant to propose now. */
i128 policy_decide(struct policy *p, const struct account_view *v, struct slice node, uint32_t inc,
                   const struct sync_item *it, uint64_t now_ms);
/* The first waiter of @a that can be served, and how much it gets; NULL when none can. */
struct policy_demand *policy_serve(struct policy *p, struct policy_acct *a, uint64_t now_ms,
                                   i128 *ret_g);
void policy_propose(struct policy *p, struct policy_acct *a, struct policy_demand *d, i128 g,
                    uint64_t now_ms);
/* A proposed grant has been applied, perhaps clipped. */
void policy_granted(struct policy *p, uint64_t acct, struct slice node, uint32_t inc, uint32_t wid,
                    i128 g, uint64_t now_ms);
void policy_expire_waiters(struct policy *p, uint64_t now_ms);
/* @lacks: what a ticket lacks of it; 0 if only its waiters are meant. */
void policy_recall(struct policy *p, struct policy_acct *a, i128 lacks, uint64_t now_ms);
void policy_recall_holders(struct policy *p, uint64_t acct, struct slice except, uint64_t now_ms);
void policy_forget_old(struct policy *p, uint64_t now_ms);

#endif /* RAFT_POLICY_I_H_ */
