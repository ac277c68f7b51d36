/* A condition variable for an event loop. Each waiter has a condition and a deadline, and whoever
 * changes what the conditions read has them checked. Thread: the loop's, unless noted. */
#ifndef BASE_NET_WAITLIST_H_
#define BASE_NET_WAITLIST_H_

#include <stdatomic.h>

#include "base/net/loop.h"
#include "base/net/mailbox.h"

struct waitlist {
    struct loop *loop;
    struct mailbox *mailbox; /* Of that loop. */
    struct list entries;
    struct letter check;
    atomic_bool is_check_sent;
};

struct waitlist_entry { /* Zeroed before its first use. */
    struct list link;
    struct timer deadline;
    bool (*is_met)(struct waitlist_entry *e);
    void (*done)(struct waitlist_entry *e, bool is_met);
    atomic_bool is_abandoned;
};

void waitlist_init(struct waitlist *l, struct loop *loop, struct mailbox *mailbox);
/* Ends all waits as their deadlines would. @l must stay until its mailbox is closed. */
void waitlist_deinit(struct waitlist *l);
/* Calls @done once, never before returning: when @is_met holds, or when loop_now_ms() reaches
 * @until_ms. Every check calls @is_met, so it must be cheap. */
void waitlist_add(struct waitlist *l, struct waitlist_entry *e, uint64_t until_ms,
                  bool (*is_met)(struct waitlist_entry *e),
                  void (*done)(struct waitlist_entry *e, bool is_met));
void waitlist_check(struct waitlist *l);
/* Has the loop call waitlist_check(). Thread: any. */
void waitlist_notify(struct waitlist *l);
/* Ends this and any later wait of @e early, as its deadline would. Thread: any. */
void waitlist_abandon(struct waitlist *l, struct waitlist_entry *e);

#endif /* BASE_NET_WAITLIST_H_ */
