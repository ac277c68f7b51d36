/* The raft loop's side of classes: their terms, what the leader hears of them, and its answers. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/money.h"
#include "node/gov/permit/permit_class.h"

/* A refused request counts as demand for one to two periods, so that a class that cannot queue
 * still gets its guarantee back. */
#define CLAIM_PERIOD_US 2500000

_Static_assert(SHARES_MAX + SHARE_PRIORITY_LAST <= PERMIT_CLASSES_MAX, "every class has a slot");

/* --- terms --- */

static bool claim_is_active(const struct permit_class *c)
{
    return permit_class_used(c) > 0 || atomic_load(&c->use->waiters) > 0 || c->use->want > 0;
}

static struct permit_class *claim_find(struct permit_classes *all, uint64_t id)
{
    for (size_t i = 0; i < atomic_load(&all->n); i++) {
        if (atomic_load(&all->of[i].id) == id) {
            return &all->of[i];
        }
    }
    return NULL;
}

static struct permit_class *claim_new_slot(struct permit *p, struct permit_classes *all)
{
    struct permit_class *c = &all->of[atomic_load(&all->n)];

    c->pool = p;
    c->use = permit_new(permit_key_of(p), p->meter, 0, SPEC_LOSS_STATIC);
    c->use->ahead_us = p->ahead_us; /* Both rings then cool at the same moments. */
    c->use->of_class = c;
    atomic_store(&c->use->is_active, true); /* The manager reaches it through the pool. */
    atomic_fetch_add(&all->n, 1);
    return c;
}

/* A retired class is reused last, because its requests may still run or wait. */
static struct permit_class *claim_slot(struct permit *p, struct permit_classes *all)
{
    struct permit_class *found = NULL;

    if (atomic_load(&all->n) < PERMIT_CLASSES_MAX) {
        return claim_new_slot(p, all);
    }
    for (struct permit_class *c = all->of; c < all->of + PERMIT_CLASSES_MAX; c++) {
        if (c->origin == CLASS_RETIRED && (found == NULL || !claim_is_active(c))) {
            found = c;
        }
    }
    ASSERT(found != NULL);
    atomic_store(&found->spilled, 0);
    atomic_store(&found->rejected, 0);
    return found;
}

static struct permit_class *claim_define(struct permit *p, uint64_t id, int64_t priority,
                                         int64_t guaranteed)
{
    struct permit_classes *all = atomic_load(&p->classes);
    struct permit_class *c = claim_find(all, id);

    if (c == NULL || atomic_load(&c->guaranteed) != guaranteed) {
        c = c != NULL ? c : claim_slot(p, all);
        atomic_store(&c->standing, guaranteed > 0 ? PERMIT_ENTITLED : PERMIT_BORROWING);
    }
    atomic_store(&c->use->limit, atomic_load(&p->limit));
    atomic_store(&c->guaranteed, guaranteed);
    atomic_store(&c->priority, (int)priority);
    atomic_store(&c->id, id);
    return c;
}

static void claim_retire_others(struct permit_classes *all, const struct spec_shares *shares)
{
    for (struct permit_class *c = all->of; c < all->of + atomic_load(&all->n); c++) {
        bool stays = c->origin == CLASS_LOWERED;
        for (size_t i = 0; i < shares->n && !stays; i++) {
            stays = atomic_load(&c->id) == permit_class_id(shares->of[i].name);
        }
        if (stays && c->origin == CLASS_RETIRED) {
            c->origin = CLASS_SHARE;
        } else if (!stays) {
            c->origin = CLASS_RETIRED;
            c->position = PERMIT_CLASSES_MAX;
            atomic_store(&c->guaranteed, 0);
        }
    }
}

void permit_classes_set(struct permit *p, const struct spec_shares *shares, bool has_queue)
{
    struct permit_classes *all = atomic_load(&p->classes);
    int64_t percent = 0, given = 0;

    if (all == NULL && shares->n == 0) {
        return;
    }
    if (all == NULL) {
        all = mem_zalloc(sizeof *all);
        (void)pthread_mutex_init(&all->lock, NULL);
        atomic_store(&p->classes, all);
    }
    claim_retire_others(all, shares);
    for (size_t i = 0; i < shares->n; i++) {
        const struct spec_share *s = &shares->of[i];
        const int64_t before = given;
        struct permit_class *c;
        /* Rounding the running sum keeps the guarantees together within the limit. */
        percent += s->guaranteed;
        given = (atomic_load(&p->limit) * percent + 50) / 100;
        c = claim_define(p, permit_class_id(s->name), s->priority, given - before);
        (void)slice_copy_str(s->name, c->name, sizeof c->name);
        c->origin = CLASS_SHARE;
        c->position = i;
        c->unlent = s->unlent;
    }
    for (int priority = SHARE_PRIORITY_FIRST + 1; priority <= SHARE_PRIORITY_LAST; priority++) {
        struct permit_class *c = claim_define(p, permit_class_id_lowered(priority), priority, 0);
        (void)snprintf(c->name, sizeof c->name, SHARE_LOWERED "%d", priority);
        c->origin = CLASS_LOWERED;
        c->position = SHARES_MAX + (size_t)priority;
    }
    all->has_queue = has_queue;
    atomic_store(&all->is_on, shares->n > 0);
}

void permit_classes_free(struct permit_classes *all)
{
    if (all == NULL) {
        return;
    }
    for (size_t i = 0; i < atomic_load(&all->n); i++) {
        permit_unref(all->of[i].use);
    }
    (void)pthread_mutex_destroy(&all->lock);
    mem_free(all);
}

/* --- claims --- */

static int64_t claim_amount(i128 n)
{
    return (int64_t)MIN(MAX(n, 0), PERMIT_MAX);
}

static void claim_turn_period(const struct permit *p, struct permit_classes *all, uint64_t now_us)
{
    const uint64_t period_us =
        p->window_us > 0 && p->window_us < CLAIM_PERIOD_US ? p->window_us / 2 : CLAIM_PERIOD_US;

    if (now_us - all->period_us < period_us) {
        return;
    }
    all->period_us = now_us;
    for (size_t i = 0; i < atomic_load(&all->n); i++) {
        all->of[i].missed_before = atomic_exchange(&all->of[i].missed, 0);
    }
}

static struct permit_claim claim_of(struct permit_class *c)
{
    const int64_t used = permit_class_used(c), waited = atomic_load(&c->use->need);
    const int64_t guaranteed = atomic_load(&c->guaranteed);
    i128 need = (i128)waited + atomic_load(&c->missed) + c->missed_before;

    /* Otherwise a request under two limits could lose each while it waits for the other. Beyond the
     * guarantee, holding one limit idle for that would cost more than it is worth. */
    need += i128_max(0, i128_min(atomic_load(&c->also), guaranteed - used - need));
    return (struct permit_claim){.id = atomic_load(&c->id),
                                 .priority = atomic_load(&c->priority),
                                 .guaranteed = guaranteed,
                                 .unlent = c->unlent,
                                 .used = claim_amount(used),
                                 .need = claim_amount(need),
                                 .ahead = claim_amount(c->use->want - used - waited),
                                 .largest = claim_amount(atomic_load(&c->use->wmax))};
}

bool permit_classes_claim(struct permit *p, uint64_t now_us)
{
    struct permit_classes *all = atomic_load(&p->classes);
    struct permit_claim claims[PERMIT_CLASSES_MAX];
    int64_t unclassed;
    bool news = false;
    size_t n = 0;

    claim_turn_period(p, all, now_us);
    (void)pthread_mutex_lock(&all->lock);
    (void)permit_cool(p, now_us);
    unclassed = atomic_load(&p->total) - atomic_load(&p->free);
    for (struct permit_class *c = all->of; c < all->of + atomic_load(&all->n); c++) {
        if (permit_class_used(c) > 0) {
            (void)permit_cool(c->use, now_us);
        }
        if (!claim_is_active(c)) {
            atomic_store(&c->use->wmax, 0);
        }
        if (atomic_load(&all->is_on) && (c->origin == CLASS_SHARE || claim_is_active(c))) {
            claims[n] = claim_of(c);
            unclassed -= claims[n].used;
            news = news || claims[n].need > 0;
            n++;
        }
    }
    permit_teams_claim(p, now_us);
    (void)pthread_mutex_unlock(&all->lock);
    unclassed = n > 0 ? claim_amount(unclassed) : 0;
    news = news || n != all->n_claims || unclassed != all->unclassed ||
           memcmp(claims, all->claims, n * sizeof *claims) != 0;
    memcpy(all->claims, claims, n * sizeof *claims);
    all->n_claims = n;
    all->unclassed = unclassed;
    return news;
}

/* --- answers --- */

void permit_classes_learn(struct permit *p, const struct permit_grant *g, uint64_t now_us)
{
    struct permit_classes *all = permit_classes_of(p);

    if (all == NULL || g->n_allotments == 0) {
        return; /* A new leader has not decided yet, and the last decision stands. */
    }
    (void)pthread_mutex_lock(&all->lock);
    for (struct permit_class *c = all->of; c < all->of + atomic_load(&all->n); c++) {
        struct permit_allotment a = {.standing = PERMIT_BORROWING};
        for (size_t i = 0; i < g->n_allotments; i++) {
            a = g->allotments[i].id == atomic_load(&c->id) ? g->allotments[i] : a;
        }
        atomic_store(&c->assured, a.assured);
        atomic_store(&c->allotted, a.allotted);
        atomic_store(&c->standing, (int)a.standing);
        atomic_store(&c->use->due, a.standing == PERMIT_DENIED ? a.allotted : PERMIT_MAX);
        if (c->use->pressure == PERMIT_REFUSING) {
            atomic_store(&c->use->due_us, now_us + PERMIT_BELIEVE_US);
        } else if (g->due >= 0) {
            atomic_store(&c->use->due_us, now_us);
        }
    }
    permit_teams_learn(p, g);
    (void)pthread_mutex_unlock(&all->lock);
}

int64_t permit_classes_keep(struct permit *p)
{
    struct permit_classes *all = atomic_load(&p->classes);
    int64_t keep;

    (void)pthread_mutex_lock(&all->lock);
    keep = atomic_load(&p->total) - atomic_load(&p->free);
    for (size_t i = 0; i < atomic_load(&all->n); i++) {
        keep += claim_amount(atomic_load(&all->of[i].allotted) - permit_class_used(&all->of[i]));
    }
    (void)pthread_mutex_unlock(&all->lock);
    return keep;
}
