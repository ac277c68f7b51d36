#include "base/net/waitlist.h"

static void waitlist_finish(struct waitlist_entry *e, bool is_met)
{
    list_remove(&e->link);
    timer_stop(&e->deadline);
    e->done(e, is_met);
}

static void waitlist_on_deadline(struct timer *t)
{
    waitlist_finish(CONTAINER_OF(t, struct waitlist_entry, deadline), false);
}

static bool waitlist_is_due(struct waitlist_entry *e)
{
    return atomic_load(&e->is_abandoned) || e->is_met(e);
}

void waitlist_check(struct waitlist *l)
{
    struct list due;

    list_init(&due);
    LIST_EACH_SAFE (it, &l->entries) {
        if (waitlist_is_due(LIST_ENTRY(it, struct waitlist_entry, link))) {
            list_remove(it);
            list_push_back(&due, it);
        }
    }
    while (!list_empty(&due)) { /* Callbacks come last, because they may wait again. */
        struct waitlist_entry *e = LIST_FIRST(&due, struct waitlist_entry, link);
        waitlist_finish(e, !atomic_load(&e->is_abandoned));
    }
}

static void waitlist_on_notified(struct letter *letter)
{
    struct waitlist *l = CONTAINER_OF(letter, struct waitlist, check);

    atomic_store(&l->is_check_sent, false);
    waitlist_check(l);
}

void waitlist_notify(struct waitlist *l)
{
    if (!atomic_exchange(&l->is_check_sent, true)) {
        mailbox_send(l->mailbox, &l->check);
    }
}

void waitlist_abandon(struct waitlist *l, struct waitlist_entry *e)
{
    atomic_store(&e->is_abandoned, true);
    waitlist_notify(l);
}

void waitlist_add(struct waitlist *l, struct waitlist_entry *e, uint64_t until_ms,
                  bool (*is_met)(struct waitlist_entry *e),
                  void (*done)(struct waitlist_entry *e, bool is_met))
{
    const uint64_t now_ms = loop_now_ms(l->loop);

    e->is_met = is_met;
    e->done = done;
    list_init(&e->link);
    list_push_back(&l->entries, &e->link);
    timer_init(&e->deadline, l->loop, waitlist_on_deadline);
    timer_start(&e->deadline, until_ms > now_ms ? until_ms - now_ms : 1);
    if (waitlist_is_due(e)) {
        waitlist_notify(l);
    }
}

void waitlist_init(struct waitlist *l, struct loop *loop, struct mailbox *mailbox)
{
    *l = (struct waitlist){.loop = loop, .mailbox = mailbox, .check.deliver = waitlist_on_notified};
    list_init(&l->entries);
}

void waitlist_deinit(struct waitlist *l)
{
    while (!list_empty(&l->entries)) {
        waitlist_finish(LIST_FIRST(&l->entries, struct waitlist_entry, link), false);
    }
}
