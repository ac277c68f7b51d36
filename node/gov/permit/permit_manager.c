/* Shares of rate limits on the raft loop: what this node wants, gives back and gets.
 *
 * Several times a second the shares in use are looked at: what has cooled is free again, what is
 * above a cap is given back, and the leader is asked when something has changed; once a second in
 * any case, since only who is heard may use more than its floors. When it does not go well: an
 * answer that is lost is made up for by the next; without a leader the deadline passes by itself,
 * and workers see it in the same word (permit_contact). */
#include "node/gov/permit/permit_manager.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/gov/permit/permit_class.h"

#define PERMIT_TICK_MS   200
#define PERMIT_SOON_MS   5       /* A request waits. */
#define PERMIT_GAP_US    50000   /* Between two questions, when somebody waits. */
#define PERMIT_SAY_US    1000000 /* A question at least so often. */
#define PERMIT_LOST_US   2500000 /* Unanswered for so long: nobody leads. */
#define PERMIT_IDLE_US   5000000 /* Without an offer for so long: its share may be lent. */
#define PERMIT_FORGET_US 30000000
#define PERMIT_AHEAD_S   4
#define PERMIT_TAU_MS    2000
/* PERMIT_REFUSING begins after a second of refusals with no long pause between them. */
#define PERMIT_REFUSING_US 1000000
#define PERMIT_PAUSE_US    600000

/* --- demand --- */

static int64_t permits_root(int64_t v)
{
    int64_t root = 0;

    for (int64_t bit = v < 256 ? 8 : (int64_t)1 << 30; bit > 0; bit >>= 1) {
        if ((root + bit) * (root + bit) <= v) {
            root += bit;
        }
    }
    return root;
}

static void permits_harvest(struct permit *p, uint64_t now_us)
{
    uint64_t ms = (now_us - p->harvested_us) / 1000;
    int64_t n, rate;

    if (ms == 0) {
        return;
    }
    n = atomic_exchange_explicit(&p->offered, 0, memory_order_relaxed);
    n = n < 0 ? 0 : n > PERMIT_MAX ? PERMIT_MAX : n;
    if (n > 0) {
        p->offered_us = now_us;
    }
    if (n > 0 && p->of_class == NULL) { /* One large request is soon forgotten. */
        const int64_t most = atomic_exchange_explicit(&p->wmax, 0, memory_order_relaxed);
        p->largest = most > p->largest / 2 ? most : p->largest / 2;
    }
    ms = ms > PERMIT_TAU_MS ? PERMIT_TAU_MS : ms;
    rate = (int64_t)((i128)n * 1000000 / (int64_t)ms);
    p->per_s += (int64_t)((i128)(rate - p->per_s) * (int64_t)ms / PERMIT_TAU_MS);
    p->harvested_us = now_us;
}

static void permits_note_pressure(struct permit *p, uint64_t now_us)
{
    if (atomic_load_explicit(&p->refused, memory_order_relaxed)) {
        atomic_store_explicit(&p->refused, false, memory_order_relaxed);
        p->refusing_us = now_us - p->refused_us > PERMIT_PAUSE_US ? now_us : p->refusing_us;
        p->refused_us = now_us;
    }
    if (atomic_load(&p->turns.n) > 0) {
        p->pressure = PERMIT_QUEUEING;
    } else if (now_us - p->refused_us <= PERMIT_PAUSE_US &&
               p->refused_us - p->refusing_us >= PERMIT_REFUSING_US) {
        p->pressure = PERMIT_REFUSING;
    } else {
        p->pressure = PERMIT_CALM;
    }
}

/* Used now, and a few seconds of what is asked for, with its scatter. */
static int64_t permits_want(const struct permit *p, uint64_t now_us)
{
    int64_t limit = atomic_load(&p->limit), need = atomic_load(&p->need);
    int64_t used = atomic_load(&p->total) - atomic_load(&p->free),
            most = p->of_class != NULL ? atomic_load(&p->wmax) : p->largest;
    int64_t ahead_ms = permit_window_ms(p->meter) == 0 ? 1000 : permit_window_ms(p->meter), ahead;
    i128 want;

    if (now_us - p->offered_us > PERMIT_IDLE_US && need == 0 && atomic_load(&p->debt) == 0) {
        return 0;
    }
    ahead_ms = ahead_ms > PERMIT_AHEAD_S * 1000 ? PERMIT_AHEAD_S * 1000 : ahead_ms;
    ahead = (int64_t)((i128)p->per_s * ahead_ms / 1000000);
    want = (i128)(used > 0 ? used : 0) + ahead + 2 * permits_root(ahead) * permits_root(most) +
           2 * (i128)most + need;
    return want < limit ? (int64_t)want : limit;
}

/* --- looking at what is held --- */

void permit_manager_watch(struct permit_manager *m, struct permit *p)
{
    if (list_empty(&p->active)) {
        p->harvested_us = loop_now_us(m->loop);
        p->offered_us = p->harvested_us;
        list_push_back(&m->permits, &permit_ref(p)->active);
        atomic_store(&p->is_active, true);
    }
    if (!timer_is_running(&m->timer)) {
        /* Nobody was asked while there was nothing to ask: a leader may well be there. */
        m->heard_us = loop_now_us(m->loop);
        atomic_store(&m->contact->lost, false);
        timer_start(&m->timer, PERMIT_TICK_MS);
    }
}

static void permits_note_urgent(struct permit_manager *m, struct permit *p)
{
    if (!p->news && p->cap < 0 && atomic_load(&p->waiters) == 0) {
        list_remove(&p->urgent);
    } else if (list_empty(&p->urgent) && !list_empty(&p->active)) {
        list_push_back(&m->urgent, &p->urgent);
    }
}

static void permits_unwatch(struct permit *p)
{
    list_remove(&p->active);
    list_remove(&p->urgent);
    atomic_store(&p->is_active, false);
    atomic_store(&p->elsewhere, atomic_load(&p->limit)); /* Nobody tells any more. */
    permit_unref(p);
}

/* Only what is free can be given back, and a queue would leave nothing free. */
static void permits_note_owed(struct permit *p)
{
    atomic_store(&p->owed, p->cap >= 0 && p->cap < atomic_load(&p->total));
}

static void permits_trim(struct permit *p, uint64_t now_us)
{
    bool idle = p->want == 0 && now_us - p->offered_us > PERMIT_FORGET_US;

    if (p->cap >= 0) {
        (void)permit_give(p, permit_classes_of(p) != NULL ? permit_classes_keep(p) : p->cap);
    } else if (idle) {
        (void)permit_give(p, 0);
    }
    permits_note_owed(p);
}

static void permits_cool(struct permit *p, uint64_t now_us)
{
    uint64_t next_us;

    if (now_us >= p->cool_us || atomic_load(&p->debt) > 0) {
        (void)permit_cool(p, now_us);
        next_us = permit_next_us(p, 1, now_us);
        p->cool_us = now_us + (next_us > 0 ? next_us : p->window_us);
    }
}

static bool permits_look_at_classes(struct permit *p, uint64_t now_us)
{
    struct permit_classes *all = atomic_load(&p->classes);

    if (all == NULL) {
        return false;
    }
    for (size_t i = 0; i < atomic_load(&all->n); i++) {
        struct permit *use = all->of[i].use;
        permits_harvest(use, now_us);
        permits_note_pressure(use, now_us);
        use->want = permits_want(use, now_us);
        p->pressure = use->pressure > p->pressure ? use->pressure : p->pressure;
    }
    return permit_classes_claim(p, now_us);
}

/* True when the leader should hear of it. */
static bool permits_look(struct permit *p, uint64_t now_us)
{
    int64_t total, change;

    permits_harvest(p, now_us);
    permits_note_pressure(p, now_us);
    permits_cool(p, now_us);
    p->want = permits_want(p, now_us);
    permits_trim(p, now_us);
    total = atomic_load(&p->total);
    change = p->want > p->said_want ? p->want - p->said_want : p->said_want - p->want;
    return permits_look_at_classes(p, now_us) || p->R != p->said_R ||
           (p->want == 0) != (p->said_want == 0) || (p->want > total && change > 0) ||
           change > p->said_want / 4 || atomic_load(&p->waiters) > 0 || p->is_polled ||
           p->pressure != PERMIT_CALM;
}

/* A return may be lost, so it is repeated until the share is gone. With classes, a new leader must
 * also learn what an idle node still has in use. */
static bool permits_must_report(const struct permit *p)
{
    return p->epoch != 0 && (atomic_load(&p->total) == 0 || permit_classes_of(p) != NULL);
}

static bool permits_is_over(const struct permit_manager *m, const struct permit *p, uint64_t now_us)
{
    return atomic_load(&p->total) == 0 && atomic_load(&p->free) == 0 && p->want == 0 &&
           p->said_want == 0 && p->said_R == p->R && !p->is_polled &&
           now_us - p->offered_us > PERMIT_FORGET_US &&
           (!permits_must_report(p) || m->ops->find(m->arg, permit_key_of(p)) != p);
}

/* Gives p->news. @p may be gone afterwards. */
static bool permits_visit(struct permit_manager *m, struct permit *p, uint64_t now_us)
{
    bool news = permits_look(p, now_us);

    p->news = news;
    permits_note_urgent(m, p);
    if (permits_is_over(m, p, now_us)) {
        permits_unwatch(p);
    }
    return news;
}

/* Nobody has asked for it since the last look, and nothing cools: a look a second is enough. */
static bool permits_rests(const struct permit *p, uint64_t now_us)
{
    return p->offered_us < p->harvested_us && now_us < p->cool_us && list_empty(&p->urgent) &&
           atomic_load(&p->offered) == 0;
}

/* --- asking --- */

static void permits_look_within(struct permit_manager *m, uint64_t ms)
{
    if (!timer_is_running(&m->timer) || m->timer.at_ms > loop_now_ms(m->loop) + ms) {
        timer_start(&m->timer, ms);
    }
}

static int64_t permits_amount(int64_t n, int64_t most)
{
    n = n < most ? n : most;
    return n > 0 ? n : 0;
}

static void permits_wish(struct permit_ask *ask, struct permit *p)
{
    const int64_t least = atomic_exchange(&p->least, 0);
    const struct permit_classes *all = permit_classes_of(p);
    struct permit_wish *w = &ask->wishes[ask->n++];

    *w = (struct permit_wish){
        .pool = permit_key_of(p), .epoch = p->epoch, .R = p->R, .want = p->want};
    w->used = permits_amount(atomic_load(&p->total) - atomic_load(&p->free), PERMIT_MAX);
    w->need = permits_amount(atomic_load(&p->need), atomic_load(&p->limit));
    p->size = least > 0 ? least : p->size;
    w->size = w->need > 0 ? permits_amount(p->size, w->need) : permits_amount(p->largest, p->want);
    w->pressure = p->pressure;
    if (all != NULL) {
        w->claims = all->claims;
        w->n_claims = all->n_claims;
        w->unclassed = all->unclassed;
    }
    p->said_want = p->want;
    p->said_R = p->R;
    p->said_need = w->need;
    p->news = p->is_polled = false;
}

static bool permits_is_worth_repeating(const struct permit *p)
{
    return p->R != p->said_R || p->want != p->said_want || p->want > 0 || permits_must_report(p);
}

/* What does not fit is first next time. */
static void permits_wishes(struct permit_manager *m, bool all, struct permit_ask *ask)
{
    struct list said, *from = all ? &m->permits : &m->urgent;

    list_init(&said);
    LIST_EACH_SAFE (it, from) {
        struct permit *p =
            all ? LIST_ENTRY(it, struct permit, active) : LIST_ENTRY(it, struct permit, urgent);
        if (ask->n == PERMIT_WISHES_MAX) {
            break;
        }
        if (p->news || (all && permits_is_worth_repeating(p))) {
            permits_wish(ask, p);
            list_remove(it);
            list_push_back(&said, it);
        }
    }
    list_splice_back(from, &said);
}

/* @all: or else only of what has changed, since thousands may be in use when one is wanted soon.
 * The leader remembers the others; one that is new, or that missed something, hears all once a
 * second. */
static void permits_ask(struct permit_manager *m, bool all)
{
    bool ends;
    struct permit_ask ask = {.node = slice_str(m->name), .inc = m->ops->life(m->arg, &ends)};
    uint64_t now_us = loop_now_us(m->loop);
    struct arena arena;

    if (ask.inc == 0 || m->takeover.due) {
        return;
    }
    arena_init(&arena, loop_arena_pool(m->loop));
    ask.seq = ++m->seq;
    ask.wishes = arena_alloc(&arena, PERMIT_WISHES_MAX * sizeof *ask.wishes);
    permits_wishes(m, all, &ask);
    if (ask.n == PERMIT_WISHES_MAX) { /* Somebody may wait for what did not fit. */
        permits_look_within(m, all ? PERMIT_SOON_MS : PERMIT_GAP_US / 1000);
    }
    m->said_us = now_us;
    m->said_all_us = all ? now_us : m->said_all_us;
    m->sent_us[ask.seq % PERMIT_SENT_RING] = now_us;
    m->sent_seq[ask.seq % PERMIT_SENT_RING] = ask.seq;
    if (consensus_permit(m->consensus, &ask) == 0) {
        metric_inc(METRIC_limit_asked_total);
    }
    arena_deinit(&arena);
}

static void permits_on_timer(struct timer *t)
{
    struct permit_manager *m = CONTAINER_OF(t, struct permit_manager, timer);
    uint64_t now_us = loop_now_us(m->loop);
    bool all = now_us - m->said_all_us >= PERMIT_SAY_US, ask = all;
    bool tick = all || now_us - m->looked_us >= PERMIT_TICK_MS * 1000;

    if (tick) {
        m->looked_us = now_us;
        LIST_EACH_SAFE (it, &m->permits) {
            struct permit *p = LIST_ENTRY(it, struct permit, active);
            ask = ((all || !permits_rests(p, now_us)) && permits_visit(m, p, now_us)) || ask;
        }
    } else {
        LIST_EACH_SAFE (it, &m->urgent) {
            ask = permits_visit(m, LIST_ENTRY(it, struct permit, urgent), now_us) || ask;
        }
    }
    atomic_store(&m->contact->lost, now_us - m->heard_us >= PERMIT_LOST_US);
    if (now_us - m->saved_us >= PERMIT_SAVE_MS * 1000) {
        m->saved_us = now_us;
        permit_store_save(m->store);
    }
    if (list_empty(&m->permits)) {
        return; /* The next that is used starts it again. */
    }
    timer_start(&m->timer, PERMIT_TICK_MS);
    if (ask) {
        permits_ask(m, all);
    }
}

void permit_manager_soon(struct permit_manager *m)
{
    uint64_t since_us = loop_now_us(m->loop) - m->said_us;

    permits_look_within(m, since_us >= PERMIT_GAP_US ? PERMIT_SOON_MS
                                                     : (PERMIT_GAP_US - since_us) / 1000 + 1);
}

void permit_manager_deliver(struct letter *l)
{
    struct permit_need *n = CONTAINER_OF(l, struct permit_need, letter);
    struct permit *p = n->permit;
    struct permit_manager *m = n->manager;

    mem_free(n);
    atomic_store_explicit(&p->woken, false, memory_order_release);
    permit_manager_watch(m, p);
    if (atomic_load(&p->owed)) { /* At once, or this node's next request takes it again. */
        permits_trim(p, loop_now_us(m->loop));
        permit_manager_soon(m);
    }
    if (atomic_load_explicit(&p->waiters, memory_order_acquire) > 0) {
        m->ops->retry(m->arg); /* One may have ended on another worker. */
        permits_note_urgent(m, p);
        if (p->pressure != PERMIT_REFUSING || p->said_need == 0 || permit_classes_of(p) != NULL) {
            permit_manager_soon(m); /* Otherwise the leader knows enough until the next tick. */
        }
        if (p->said_want == 0) { /* The gap is for who asks again, not for a first request. */
            permits_look_within(m, PERMIT_SOON_MS);
        }
    }
    permit_unref(p);
}

/* --- answers --- */

static bool permits_grant(struct permit_manager *m, const struct permit_grant *r)
{
    struct permit *p = m->ops->find(m->arg, r->pool);
    const uint64_t now_us = loop_now_us(m->loop);
    int64_t total;

    if (p == NULL) {
        return false;
    }
    permit_classes_learn(p, r, now_us); /* First, or another class takes the grant. */
    permit_learn(p, r->epoch, r->ver, r->G, r->floor);
    total = atomic_load(&p->total);
    p->cap = r->cap;
    permits_note_owed(p);
    atomic_store(&p->elsewhere, r->pool_free);
    if (r->due >= 0) {
        atomic_store(&p->due, r->due);
        atomic_store(&p->due_us, now_us + (p->pressure == PERMIT_REFUSING ? PERMIT_BELIEVE_US : 0));
    }
    if (r->due == PERMIT_POLL) {
        p->news = p->is_polled = true;
    }
    if (total > 0 || p->is_polled) {
        permit_manager_watch(m, p);
    }
    permits_note_urgent(m, p);
    if (p->is_polled || (atomic_load(&p->owed) && atomic_load(&p->free) > 0)) {
        permit_manager_soon(m); /* Somebody waits for it. */
    }
    return atomic_load(&p->waiters) > 0;
}

/* Contact returns for all shares at once, but any of them may have been cut without notice. */
static void permits_doubt(struct permit_manager *m)
{
    LIST_EACH (it, &m->permits) {
        struct permit *p = LIST_ENTRY(it, struct permit, active);
        if (permit_doubt(p)) {
            p->news = p->is_polled = true;
            permits_note_urgent(m, p);
            permit_manager_soon(m);
        }
    }
}

void permit_manager_hear(struct permit_manager *m, const struct permit_answer *a)
{
    const size_t at = a->seq % PERMIT_SENT_RING;
    const bool is_reply = a->seq != 0 && m->sent_seq[at] == a->seq;
    const uint64_t now_us = loop_now_us(m->loop), before_us = atomic_load(&m->contact->until_us);
    const uint64_t until_us = is_reply ? m->sent_us[at] + PERMIT_TTL_MS * 1000 : 0;
    bool waiters = false, ends = false;

    if (a->inc != m->ops->life(m->arg, &ends) || ends) {
        return;
    }
    if (before_us <= now_us && until_us > now_us) {
        permits_doubt(m);
    }
    for (size_t i = 0; i < a->n; i++) {
        waiters = permits_grant(m, &a->grants[i]) || waiters;
    }
    m->heard_us = is_reply ? now_us : m->heard_us;
    if (until_us > before_us) {
        atomic_store(&m->contact->until_us, until_us);
    }
    if (waiters) {
        m->ops->retry(m->arg);
    }
}

/* --- lives --- */

void permit_manager_stop(struct permit_manager *m)
{
    LIST_EACH (it, &m->permits) {
        struct permit *p = LIST_ENTRY(it, struct permit, active);
        p->want = 0;
        (void)permit_give(p, 0);
    }
    permits_ask(m, true); /* What is free is lent to others at once. */
    LIST_EACH (it, &m->permits) {
        struct permit *p = LIST_ENTRY(it, struct permit, active);
        permit_drop(p);
    }
    atomic_store(&m->contact->until_us, 0);
}

void permit_manager_init(struct permit_manager *m)
{
    list_init(&m->permits);
    list_init(&m->urgent);
    permit_told_init(m);
    permit_takeover_init(m);
    timer_init(&m->timer, m->loop, permits_on_timer);
}

void permit_manager_deinit(struct permit_manager *m)
{
    timer_stop(&m->timer);
    permit_told_deinit(m);
    permit_takeover_deinit(m);
    LIST_EACH_SAFE (it, &m->permits) {
        permits_unwatch(LIST_ENTRY(it, struct permit, active));
    }
}
