/* Takes settled charges to the ledger. Those of one value and window are merged until they are
 * sent.
 *
 * An id is the first incarnation of the process, and a count. An open charge has a count above all
 * settled ones, so that what a crash leaves in the journal is still in the order of booking. After
 * a restore, incarnations repeat, so the first part is at least one more than in any earlier id.
 *
 * Thread: raft. */
#include "base/metrics.h"
#include "node/gov/lease/each/unbooked_i.h"
#include "raft/cluster/propose.h"
#include "raft/state/each/fsm_each_read.h"

#define UNBOOKED_DRAIN_LOOK_MS 100

/* --- settled charges --- */

static struct batch *unbooked_batch(struct unbooked *u)
{
    return u->batch = u->batch != NULL ? u->batch : batch_new();
}

void unbooked_append(struct unbooked *u, struct charge *c)
{
    list_push_back(&u->charges, &c->link);
    list_push_front(&c->debt->settled, &c->of_debt);
    u->n_charges++;
    metric_add(METRIC_budget_unbooked, 1);
}

void unbooked_drop(struct unbooked *u, struct charge *c)
{
    unbooked_owe(c->debt, 0, -c->pub.spent);
    c->debt->ceiling = i128_max(0, c->debt->ceiling - c->pub.spent); /* The ledger has it now. */
    c->debt->until_us = MIN(c->debt->until_us, loop_now_us(u->gov->loop));
    list_remove(&c->link);
    list_remove(&c->of_debt);
    u->n_charges--;
    metric_add(METRIC_budget_unbooked, -1);
    unbooked_free(c);
}

/* Returns the unsent charge of the same value and window, or NULL. Reading a window is slow. */
static struct charge *unbooked_find(struct unbooked *u, struct charge *c)
{
    struct charge *last = list_empty(&c->debt->settled)
                              ? NULL
                              : LIST_FIRST(&c->debt->settled, struct charge, of_debt);
    struct account_view v;

    last = last != NULL && last->pub.id > u->sent && last->pub.unit == c->pub.unit ? last : NULL;
    if (last != NULL && c->pub.at_ms >= last->pub.at_ms && c->pub.at_ms < last->end_ms) {
        return last;
    }
    if (u->gov->sm.state == GOV_STATE_ACTIVE &&
        fsm_each_read_at(consensus_fsm(u->gov->consensus), c->pub.budget, c->pub.at_ms, &v) == 0 &&
        v.ends_at_ms != 0) {
        c->end_ms = v.ends_at_ms;
    }
    return last != NULL && last->end_ms == c->end_ms && u->gov->sm.state == GOV_STATE_ACTIVE ? last
                                                                                             : NULL;
}

static void unbooked_deliver_charge(struct letter *l)
{
    struct charge *c = CONTAINER_OF(l, struct charge, letter);
    struct unbooked *u = c->gov->shared.unbooked;
    struct charge *into = c->pub.spent > 0 ? unbooked_find(u, c) : NULL;
    bool has_drawn;

    journal_del_charge(unbooked_batch(u), c->pub.id);
    pthread_mutex_lock(&u->lock);
    has_drawn = c->debt->until_us != 0;
    if (into == NULL && c->pub.spent > 0) {
        c->pub.id = unbooked_new_id(u, 0);
        unbooked_append(u, into = c);
    } else {
        if (into != NULL) {
            into->pub.spent += c->pub.spent;
            into->pub.estimated += c->pub.estimated;
            into->pub.doubt += c->pub.doubt;
        }
        unbooked_free(c);
    }
    pthread_mutex_unlock(&u->lock);
    if (into != NULL) {
        unbooked_journal(into, u->batch);
    }
    if (u->gov->sm.state == GOV_STATE_ACTIVE) {
        if (has_drawn) { /* The rest of its draw is free again. */
            loop_at_turn_end(u->gov->loop, &u->wake);
        }
        unbooked_book(u->gov);
    }
}

void unbooked_written(struct list *charges)
{
    while (!list_empty(charges)) {
        struct charge *c = LIST_FIRST(charges, struct charge, link);
        list_remove(&c->link);
        c->letter.deliver = unbooked_deliver_charge;
        mailbox_send(c->gov->shared.mailbox, &c->letter);
    }
}

/* --- booking --- */

/* Only the ledger says what is booked, so a lost or repeated answer changes nothing. */
static void unbooked_drop_booked(struct unbooked *u)
{
    const i128 last = ledger_book_last(consensus_fsm(u->gov->consensus), slice_str(u->gov->name));

    pthread_mutex_lock(&u->lock);
    while (!list_empty(&u->charges)) {
        struct charge *c = LIST_FIRST(&u->charges, struct charge, link);
        if (c->pub.id > last) {
            break;
        }
        journal_del_charge(unbooked_batch(u), c->pub.id);
        unbooked_drop(u, c);
    }
    pthread_mutex_unlock(&u->lock);
}

static bool unbooked_may_book(const struct unbooked *u)
{
    return u->gov->sm.state == GOV_STATE_ACTIVE ||
           (u->gov->sm.state == GOV_STATE_RELEASING && u->drained != NULL);
}

static void unbooked_on_submitted(struct submit *s)
{
    struct unbooked *u = CONTAINER_OF(s, struct unbooked, submit);

    u->is_submitting = false;
    if (s->result.status == 0 && unbooked_may_book(u)) {
        unbooked_drop_booked(u);
        unbooked_book(u->gov);
    }
}

/* The journal has each charge as it is sent, so a crash cannot book a part of it again. */
static void unbooked_on_durable(struct db_write *w)
{
    struct unbooked *u = CONTAINER_OF(w, struct unbooked, write);
    struct buf charges;
    size_t n = 0;

    u->is_writing = false;
    buf_init(&charges, CMD_BOOK_BYTES_MAX);
    LIST_EACH (it, &u->charges) {
        const struct charge *c = LIST_ENTRY(it, struct charge, link);
        if (c->pub.id > u->sent || n++ == BOOK_CHARGES_MAX) {
            break;
        }
        book_charge_write(&charges, &c->pub);
    }
    if (n > 0 && !u->is_submitting && unbooked_may_book(u)) {
        u->is_submitting = true;
        u->submit = (struct submit){.needs_leader = true, .cb = unbooked_on_submitted};
        propose(u->gov->consensus, &u->submit,
                &(struct cmd){.type = CMD_BOOK, .book = buf_slice(&charges)}, PROPOSE_NAMED);
    }
    buf_deinit(&charges);
}

static void unbooked_write(struct unbooked *u)
{
    u->is_writing = true;
    u->write = (struct db_write){
        .batch = unbooked_batch(u), .reply = u->gov->mailbox, .cb = unbooked_on_durable};
    u->batch = NULL;
    db_write(u->gov->shared.db, &u->write);
}

void unbooked_book(struct gov *g)
{
    struct unbooked *u = g->shared.unbooked;
    size_t n = 0;

    if (list_empty(&u->charges) || u->is_writing || u->is_submitting ||
        atomic_load(&g->shared.leaderless_us) != 0) {
        return;
    }
    for (struct list *it = u->charges.next; it != &u->charges && n++ < BOOK_CHARGES_MAX;
         it = it->next) {
        u->sent = i128_max(u->sent, LIST_ENTRY(it, struct charge, link)->pub.id);
    }
    unbooked_write(u);
}

/* A charge that was open in an old copy has been settled under a higher count since. If the ledger
 * has no such count, the charge cannot have been booked, and stays. */
void unbooked_distrust(struct gov *g)
{
    const i128 last = ledger_book_last(consensus_fsm(g->consensus), slice_str(g->name));
    struct unbooked *u = g->shared.unbooked;

    if (u->inc != 0) {
        return; /* The charges are this process's own. */
    }
    pthread_mutex_lock(&u->lock);
    LIST_EACH_SAFE (it, &u->charges) {
        struct charge *c = LIST_ENTRY(it, struct charge, link);
        if ((c->pub.id & UNBOOKED_OPEN) != 0 && c->pub.id - UNBOOKED_OPEN < last) {
            journal_del_charge(unbooked_batch(u), c->pub.id);
            unbooked_drop(u, c);
        }
    }
    pthread_mutex_unlock(&u->lock);
}

void unbooked_start(struct gov *g)
{
    const i128 last = ledger_book_last(consensus_fsm(g->consensus), slice_str(g->name));
    struct unbooked *u = g->shared.unbooked;

    if (u->inc == 0) {
        const i128 next = (i128_max(last, u->sent) >> 64) + 1;
        u->inc = (uint32_t)MIN(MAX(g->meta.registered, next), UINT32_MAX);
    }
    unbooked_book(g);
}

void unbooked_look(struct gov *g)
{
    struct unbooked *u = g->shared.unbooked;

    unbooked_drop_booked(u);
    unbooked_book(g);
    if (u->batch != NULL && !u->is_writing) {
        unbooked_write(u);
    }
    unbooked_sweep(u);
}

static void unbooked_on_drain(struct timer *t)
{
    struct unbooked *u = CONTAINER_OF(t, struct unbooked, drain_timer);
    const uint64_t now_ms = loop_now_ms(u->gov->loop);
    void (*done)(struct gov *g) = u->drained;

    unbooked_look(u->gov);
    if ((!list_empty(&u->charges) || u->batch != NULL) && now_ms < u->drain_until_ms) {
        timer_start(t, UNBOOKED_DRAIN_LOOK_MS);
    } else {
        u->drained = NULL;
        done(u->gov);
    }
}

void unbooked_drain(struct gov *g, uint64_t max_ms, void (*done)(struct gov *g))
{
    struct unbooked *u = g->shared.unbooked;

    u->drained = done;
    u->drain_until_ms = loop_now_ms(g->loop) + max_ms;
    timer_init(&u->drain_timer, g->loop, unbooked_on_drain);
    unbooked_on_drain(&u->drain_timer);
}
