/* The raft loop's side of rate limits: this node's shares. Thread: raft. */
#ifndef NODE_GOV_PERMIT_MANAGER_H_
#define NODE_GOV_PERMIT_MANAGER_H_

#include "base/net/loop.h"
#include "base/net/mailbox.h"
#include "base/strmap.h"
#include "node/gov/permit/permit_hold.h"
#include "node/gov/permit/permit_store.h"
#include "raft/cluster/consensus.h"

#define PERMIT_SENT_RING 64 /* Questions whose sending time is remembered. */

/* What the manager asks of who has it. */
struct permit_manager_ops {
    /* The life of this node that the ledger knows; 0: none. *@ret_ends: it only gives back. */
    uint32_t (*life)(void *arg, bool *ret_ends);
    bool (*is_built)(void *arg); /* find() knows the limits of the present. */
    struct permit *(*find)(void *arg, struct slice pool); /* NULL: no such limit. */
    void (*retry)(void *arg); /* Workers look at what is parked there. */
};

struct permit_manager {
    const struct permit_manager_ops *ops;
    void *arg;
    struct loop *loop;
    struct mailbox *mailbox;
    const char *name;            /* Of this node; borrowed. */
    struct consensus *consensus; /* NULL: not yet. */
    struct permit_contact *contact;
    struct permit_store *store; /* Borrowed. */
    struct list permits;        /* Looked at. */
    struct list urgent;         /* Of those: with news, or waited for, here or elsewhere. */
    struct timer timer;
    uint64_t seq, said_us, said_all_us, looked_us, heard_us, saved_us;
    uint64_t sent_us[PERMIT_SENT_RING], sent_seq[PERMIT_SENT_RING];
    /* permit_told.c */
    struct strmap told; /* permit key -> when the ledger was told last */
    size_t n_telling;   /* Commands under way. */
    struct {
        bool due; /* Nothing is asked for before it is done. */
        bool busy;
        struct submit submit;
        struct buf cmd;
        struct timer timer;
    } takeover;
};

/* loop, mailbox, name, contact, store, ops and arg are set. */
void permit_manager_init(struct permit_manager *m);
void permit_manager_deinit(struct permit_manager *m);
void permit_manager_stop(struct permit_manager *m); /* This life ends: nothing is held any more. */
void permit_manager_hear(struct permit_manager *m, const struct permit_answer *a);

/* --- letters of workers --- */
struct permit_need { /* A share is used, or short: look at it. */
    struct letter letter;
    struct permit_manager *manager;
    struct permit *permit; /* A reference. */
};
void permit_manager_deliver(struct letter *l);

void permit_manager_watch(struct permit_manager *m, struct permit *p); /* Until it is idle. */
void permit_manager_soon(struct permit_manager *m);                    /* Asks before the tick. */

/* permit_takeover.c */
void permit_takeover_init(struct permit_manager *m);
void permit_takeover_deinit(struct permit_manager *m);
void permit_takeover_begin(struct permit_manager *m); /* A life of this node begins. */
void permit_takeover_look(struct permit_manager *m);  /* The state or the view has changed. */

/* permit_told.c */
void permit_told_init(struct permit_manager *m);
void permit_told_deinit(struct permit_manager *m);

#endif /* NODE_GOV_PERMIT_MANAGER_H_ */
