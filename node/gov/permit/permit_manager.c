/* Shares of rate limits on the raft loop: when they are looked at, and when the leader is asked.
 *
 * Several times a second the busy shares are looked at: what has cooled is free again, what is
 * above a cap is given back, and the leader is asked when something has changed; once a second in
 * any case, since only who is heard may use more than its floors. A share that no request has come
 * for rests until something of it is to be returned. All work is done in slices.
 *
 * When it does not go well: an answer that is lost is made up for by the next; without a leader the
 * deadline passes by itself, and workers see it in the same word (permit_contact). */
#include "node/gov/permit/permit_manager.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/gov/permit/permit_class.h"
#include "raft/state/permit_hurry.h"

#define PERMIT_TICK_MS      200
#define PERMIT_GAP_US       50000    /* Between two questions about a limit that is full. */
#define PERMIT_SAY_MS       1000     /* A question so often, while contact is needed. */
#define PERMIT_LOST_MS      2500     /* Unanswered for so long, or for an election: nobody leads. */
#define PERMIT_REST_SAVE_US 60000000 /* The store is saved so often while no ring changes. */
#define PERMIT_VISITS       1024     /* Permits that are looked at in one turn of the loop. */
#define PERMIT_RESTERS      4096     /* Those of a resting list that are checked each second. */
#define PERMIT_REPEATS      32       /* Ample shares that are reported again each second. */
#define PERMIT_SHORT_MS     60000    /* Shares of windows up to this are never dormant. */

/* --- the lists --- */

static void permits_move(struct permit *p, struct list *to)
{
    list_remove(&p->active);
    list_push_back(to, &p->active);
}

static void permits_look_within(struct permit_manager *m, uint64_t ms)
{
    if (!timer_is_running(&m->timer)) {
        /* Nobody was asked while there was nothing to ask: a leader may well be there. */
        m->unanswered_us = 0;
        atomic_store(&m->contact->lost, false);
    }
    if (!timer_is_running(&m->timer) || m->timer.at_ms > loop_now_ms(m->loop) + ms) {
        timer_start(&m->timer, ms);
    }
}

void permit_manager_watch(struct permit_manager *m, struct permit *p)
{
    if (list_empty(&p->active)) {
        p->offered_us = loop_now_us(m->loop);
        p->lapses = m->lapses; /* It holds nothing that they could have taken. */
        permit_table_attach(m->table, permit_ref(p));
    }
    if (!atomic_load(&p->is_active)) {
        p->harvested_us = loop_now_us(m->loop);
        permit_share_catch_up(m, p);
        permits_move(p, &m->busy);
        atomic_store(&p->is_active, true);
    }
    permits_look_within(m, PERMIT_TICK_MS);
}

void permit_manager_note_urgent(struct permit_manager *m, struct permit *p)
{
    const bool is_capped = p->cap >= 0 && (atomic_load(&p->owed) || permit_classes_of(p) != NULL);

    if (!p->news && !is_capped && atomic_load(&p->waiters) == 0) {
        list_remove(&p->urgent);
    } else if (list_empty(&p->urgent) && !list_empty(&p->active)) {
        list_push_back(&m->urgent, &p->urgent);
    }
}

void permit_manager_poll(struct permit_manager *m, struct permit *p)
{
    p->news = p->is_polled = true;
    permit_manager_note_urgent(m, p);
}

static void permits_unwatch(struct permit *p)
{
    list_remove(&p->active);
    list_remove(&p->urgent);
    atomic_store(&p->is_active, false);
    atomic_store(&p->elsewhere, atomic_load(&p->limit)); /* Nobody tells any more. */
    permit_unref(p);
}

/* --- looking at what is held --- */

/* The leader neither cuts such a share nor has anything to recall of it. */
static bool permits_needs_no_contact(const struct permit *p)
{
    return permit_window_ms(p->meter) > PERMIT_SHORT_MS && atomic_load(&p->total) <= p->floor &&
           atomic_load(&p->free) <= 0;
}

/* A report may be lost, or its leader may fall, so a return is repeated until the state has it. */
static bool permits_is_returning(const struct permit_manager *m, const struct permit *p)
{
    const struct fsm *f = m->ops->state(m->arg);
    const struct permit_share *s;
    bool ends;

    if (p->R == 0) {
        return false;
    }
    s = permit_share_get(f, permit_key_of(p), slice_str(m->name), m->ops->life(m->arg, &ends));
    return s != NULL && s->epoch == p->epoch ? s->R < p->R : fsm_applied(f) < p->ver;
}

/* A member that was forgotten loses even its floors, and may return in the same incarnation. */
static void permits_drop_closed(const struct permit_manager *m, struct permit *p)
{
    const struct fsm *f = m->ops->state(m->arg);
    const struct member *self = fsm_member(f, slice_str(m->name));

    if (self != NULL && self->resumes > 0 && p->epoch != 0 && fsm_applied(f) >= p->ver &&
        permit_share_get(f, permit_key_of(p), self->name, self->inc) == NULL) {
        permit_learn(p, 0, fsm_applied(f), 0, 0);
    }
}

/* Repeating the report of an ample share only refreshes the response headers. Among thousands of
 * occasional users, that would be most of the leader's work. */
static bool permits_take_repeat(struct permit_manager *m, const struct permit *p)
{
    return permit_demand_is_worth_repeating(p) &&
           (!permit_demand_is_ample(p) || m->n_repeats++ < PERMIT_REPEATS);
}

/* @p may be gone afterwards. */
static void permits_visit(struct permit_manager *m, struct permit *p, bool repeats, uint64_t now_us)
{
    permit_share_catch_up(m, p);
    permits_drop_closed(m, p);
    if (permit_demand_look(p, now_us) || (repeats && permits_take_repeat(m, p))) {
        p->news = true;
    }
    permit_manager_note_urgent(m, p);
    if (!list_empty(&p->urgent) || permit_demand_is_worth_repeating(p)) {
        return;
    }
    if (permits_is_returning(m, p)) {
        p->news = repeats;
        permit_manager_note_urgent(m, p);
    } else if (atomic_load(&p->total) == 0 && atomic_load(&p->free) == 0 &&
               permit_demand_is_idle(p, now_us)) {
        permits_unwatch(p);
    } else if (permit_classes_of(p) == NULL) {
        atomic_store(&p->is_active, false); /* The next request tells us. */
        permits_move(p, permits_needs_no_contact(p) ? &m->dormant : &m->resting);
    }
}

/* Nobody has asked for it since the last look, and nothing cools: a look a second is enough. */
static bool permits_is_quiet(const struct permit *p, uint64_t now_us)
{
    return p->offered_us < p->harvested_us && now_us < p->cool_us && list_empty(&p->urgent) &&
           atomic_load(&p->offered) == 0;
}

static bool permits_rest_is_over(const struct permit *p, uint64_t now_us)
{
    const int64_t free = atomic_load(&p->free);

    return atomic_load(&p->offered) != 0 || permit_demand_used(p) != p->said_used ||
           (p->window_us > 0 && now_us >= p->cool_us) ||
           (permit_demand_is_idle(p, now_us) && (free > 0 || free == atomic_load(&p->total)));
}

static void permits_wake_some(struct permit_manager *m, struct list *from, uint64_t now_us)
{
    struct list checked;

    list_init(&checked);
    for (size_t i = 0; i < PERMIT_RESTERS && !list_empty(from); i++) {
        struct permit *p = LIST_FIRST(from, struct permit, active);
        if (permits_rest_is_over(p, now_us)) {
            permit_manager_watch(m, p);
        } else {
            permits_move(p, &checked);
        }
    }
    list_splice_back(from, &checked);
}

/* --- asking --- */

static void permits_wish(const struct permit_manager *m, struct permit *p, struct arena *a,
                         struct permit_wish *ret)
{
    permit_demand_report(p, ret);
    permit_demand_add_releases(p, loop_now_us(m->loop), a, ret);
    if (permit_share_is_joining(m, p)) { /* Otherwise the leader would grant a second time. */
        ret->want = ret->need = ret->size = p->said_want = p->said_need = 0;
    }
}

/* What does not fit is first next time. */
static void permits_wishes(struct permit_manager *m, struct arena *a, struct permit_ask *ask)
{
    struct list said;

    list_init(&said);
    LIST_EACH_SAFE (it, &m->urgent) {
        struct permit *p = LIST_ENTRY(it, struct permit, urgent);
        if (ask->n == PERMIT_WISHES_MAX) {
            m->is_ask_held = true;
            break;
        }
        if (p->news) {
            permits_wish(m, p, a, &ask->wishes[ask->n++]);
            list_remove(it);
            list_push_back(&said, it);
            permit_manager_note_urgent(m, p);
        }
    }
    list_splice_back(&m->urgent, &said);
}

/* Reports only what is news. The leader remembers the rest; one that is new, or that has missed
 * something, hears of busy shares once a second, and polls for ample ones when it needs them. */
static void permits_ask(struct permit_manager *m)
{
    bool ends;
    struct permit_ask ask = {.node = slice_str(m->name), .inc = m->ops->life(m->arg, &ends)};
    const uint64_t now_us = loop_now_us(m->loop);
    struct arena arena;

    if (ask.inc == 0 || m->takeover.due) {
        m->unanswered_us = m->unanswered_us != 0 ? m->unanswered_us : now_us;
        return;
    }
    m->is_ask_held = false;
    arena_init(&arena, loop_arena_pool(m->loop));
    ask.wishes = arena_alloc(&arena, PERMIT_WISHES_MAX * sizeof *ask.wishes);
    permits_wishes(m, &arena, &ask);
    if (ask.n > 0 || m->must_ask) {
        ask.seq = ++m->seq;
        m->must_ask = false;
        m->said_us = now_us;
        m->unanswered_us = m->unanswered_us != 0 ? m->unanswered_us : now_us;
        m->sent_us[ask.seq % PERMIT_SENT_RING] = now_us;
        m->sent_seq[ask.seq % PERMIT_SENT_RING] = ask.seq;
        if (consensus_permit(m->consensus, &ask) == 0) {
            metric_inc(METRIC_limit_asked_total);
        }
    }
    arena_deinit(&arena);
}

/* Looks at the permits with news, and with @repeats also at those that are still waited for. */
static void permits_ask_urgent(struct permit_manager *m, bool repeats)
{
    const uint64_t now_us = loop_now_us(m->loop);
    size_t n = 0;

    LIST_EACH_SAFE (it, &m->urgent) {
        struct permit *p = LIST_ENTRY(it, struct permit, urgent);
        if (n == PERMIT_VISITS) {
            break;
        }
        if (repeats || p->news) {
            permits_visit(m, p, false, now_us);
            n++;
        }
    }
    permits_ask(m);
}

static void permits_go_round(struct permit_manager *m)
{
    const uint64_t now_us = loop_now_us(m->loop);

    for (size_t i = 0; i < PERMIT_VISITS && !list_empty(&m->round); i++) {
        struct permit *p = LIST_FIRST(&m->round, struct permit, active);
        permits_move(p, &m->busy);
        if (m->is_full_round || !permits_is_quiet(p, now_us)) {
            permits_visit(m, p, m->is_full_round, now_us);
        }
    }
    permits_ask(m);
    if (!list_empty(&m->round)) {
        loop_at_next_turn(m->loop, &m->round_task);
    }
}

static void permits_on_ask_task(struct loop_task *t)
{
    permits_ask_urgent(CONTAINER_OF(t, struct permit_manager, ask_task), false);
}

static void permits_on_round_task(struct loop_task *t)
{
    permits_go_round(CONTAINER_OF(t, struct permit_manager, round_task));
}

static bool permits_any_busy(const struct permit_manager *m)
{
    return !list_empty(&m->busy) || !list_empty(&m->round) || !list_empty(&m->lapsed);
}

static void permits_begin_second(struct permit_manager *m, uint64_t now_us)
{
    m->said_all_us = now_us;
    m->n_repeats = 0;
    permits_wake_some(m, &m->resting, now_us);
    permits_wake_some(m, &m->dormant, now_us);
    if (permits_any_busy(m) || !list_empty(&m->resting) || m->unanswered_us != 0) {
        m->must_ask = true;
    }
    if (permits_any_busy(m) || now_us - m->saved_us >= PERMIT_REST_SAVE_US) {
        m->saved_us = now_us;
        permit_store_save(m->store);
    }
}

static bool permits_is_lost(const struct permit_manager *m, uint64_t now_us)
{
    const uint64_t election_ms = m->contact->leader_wait_ms;
    const uint64_t lost_ms = election_ms > PERMIT_LOST_MS ? election_ms : PERMIT_LOST_MS;

    return m->unanswered_us != 0 && now_us - m->unanswered_us >= lost_ms * 1000;
}

static void permits_on_timer(struct timer *t)
{
    struct permit_manager *m = CONTAINER_OF(t, struct permit_manager, timer);
    const uint64_t now_us = loop_now_us(m->loop);
    const bool is_second = now_us - m->said_all_us >= (PERMIT_SAY_MS - LOOP_BEAT_MS) * 1000;

    if (!permits_any_busy(m) && list_empty(&m->resting) && list_empty(&m->dormant)) {
        atomic_store(&m->contact->lost, false);
        return; /* The next that is used starts it again. */
    }
    timer_start(&m->timer, PERMIT_TICK_MS);
    atomic_store(&m->contact->lost, permits_is_lost(m, now_us));
    if ((is_second || now_us - m->looked_us >= PERMIT_TICK_MS * 1000) && list_empty(&m->round)) {
        m->looked_us = now_us;
        m->is_full_round = is_second;
        if (is_second) {
            permits_begin_second(m, now_us);
        }
        list_splice_back(&m->round, &m->busy);
        permits_go_round(m);
    } else {
        permits_ask_urgent(m, true);
    }
    if (!permits_any_busy(m)) {
        timer_start_on_beat(&m->timer, PERMIT_SAY_MS);
    }
}

void permit_manager_soon(struct permit_manager *m)
{
    const uint64_t since_us = loop_now_us(m->loop) - m->said_us;

    if (since_us >= PERMIT_GAP_US) {
        loop_at_turn_end(m->loop, &m->ask_task);
    } else {
        permits_look_within(m, (PERMIT_GAP_US - since_us) / 1000 + 1);
    }
}

void permit_manager_now(struct permit_manager *m)
{
    if (m->unanswered_us == 0) {
        loop_at_turn_end(m->loop, &m->ask_task);
    } else {
        m->is_ask_held = true;
        permit_manager_soon(m); /* The reply may be far away, or lost. */
    }
}

/* Requests under a limit that is full wait for other requests, and not for the leader. */
void permit_manager_report(struct permit_manager *m, struct permit *p)
{
    const bool is_due = p->news && !list_empty(&m->ask_task.link);

    p->news = true;
    permit_manager_note_urgent(m, p);
    if (is_due) {
        return;
    }
    if (p->pressure == PERMIT_CALM && permit_may_hurry(&p->hurry_ms, loop_now_ms(m->loop))) {
        permit_manager_now(m);
    } else {
        permit_manager_soon(m);
    }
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
        permit_demand_trim(p, loop_now_us(m->loop));
        p->news = p->news || p->R != p->said_R;
        permit_manager_note_urgent(m, p);
        permit_manager_soon(m);
    }
    if (atomic_load_explicit(&p->waiters, memory_order_acquire) > 0 &&
        !permit_share_is_joining(m, p)) {
        m->ops->retry(m->arg); /* One may have ended on another worker. */
        permit_manager_note_urgent(m, p);
        if (p->pressure != PERMIT_REFUSING || p->said_need == 0 || permit_classes_of(p) != NULL) {
            permit_manager_report(m, p); /* Otherwise the leader knows enough until the tick. */
        }
    }
    permit_unref(p);
}

void permit_manager_on_leader(struct permit_manager *m)
{
    if (!list_empty(&m->urgent)) {
        permits_look_within(m, 1);
    }
}

/* --- incarnations --- */

/* One message must do. What does not fit is freed by the takeover, or after a window. */
void permit_manager_return_all(struct permit_manager *m)
{
    struct list *const lists[] = {&m->busy, &m->round, &m->resting};
    size_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        LIST_EACH (it, lists[i]) {
            struct permit *p = LIST_ENTRY(it, struct permit, active);
            if (n++ >= PERMIT_WISHES_MAX) {
                break;
            }
            p->want = 0;
            (void)permit_give(p, 0);
            permit_manager_poll(m, p);
        }
    }
    permits_ask(m);
}

void permit_manager_init(struct permit_manager *m)
{
    list_init(&m->busy);
    list_init(&m->round);
    list_init(&m->resting);
    list_init(&m->dormant);
    list_init(&m->lapsed);
    list_init(&m->urgent);
    loop_task_init(&m->ask_task, permits_on_ask_task);
    loop_task_init(&m->round_task, permits_on_round_task);
    permit_share_init(m);
    permit_told_init(m);
    permit_takeover_init(m);
    timer_init(&m->timer, m->loop, permits_on_timer);
}

void permit_manager_deinit(struct permit_manager *m)
{
    struct list *const lists[] = {&m->busy, &m->round, &m->resting, &m->dormant, &m->lapsed};

    timer_stop(&m->timer);
    loop_task_cancel(&m->ask_task);
    loop_task_cancel(&m->round_task);
    loop_task_cancel(&m->lapse_task);
    strmap_deinit(&m->joining);
    permit_told_deinit(m);
    permit_takeover_deinit(m);
    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        LIST_EACH_SAFE (it, lists[i]) {
            permits_unwatch(LIST_ENTRY(it, struct permit, active));
        }
    }
}
