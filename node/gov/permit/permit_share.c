/* How this node learns what it holds, from the leader's answers and from its own copy of the state,
 * and what a lapse of contact or the end of an incarnation does to its shares.
 *
 * A share is never cut while the node is in contact with a leader. So the node's own state shows
 * every cut once it has applied as much as the leader had when that contact began. */
#include "node/gov/permit/permit_class.h"
#include "node/gov/permit/permit_manager.h"

#define SHARE_LAPSE_SLICE 2048   /* Permits that a lapse is applied to in one turn of the loop. */
#define SHARE_SEARCH      256    /* Shares of the state that are compared in one tidying. */
#define SHARE_TIDY_US     500000 /* Between two tidyings, at least. */
/* With less contact left than this, a question goes with the command that opens an instance. */
#define SHARE_RENEW_US 2500000

/* Returns the incarnation that may take and use shares, or 0. */
static uint32_t share_inc(const struct permit_manager *m)
{
    bool ends = false;
    const uint32_t inc = m->ops->life(m->arg, &ends);

    return ends ? 0 : inc;
}

/* --- lapses --- */

void permit_share_catch_up(struct permit_manager *m, struct permit *p)
{
    if (p->lapses < m->ended_lapse) {
        permit_drop(p);
    } else if (p->lapses < m->lapses && permit_doubt(p)) {
        permit_manager_poll(m, p);
        permit_manager_now(m);
    }
    p->lapses = m->lapses;
}

static void share_apply_lapse(struct permit_manager *m)
{
    for (size_t i = 0; i < SHARE_LAPSE_SLICE && !list_empty(&m->lapsed); i++) {
        struct permit *p = LIST_FIRST(&m->lapsed, struct permit, active);
        atomic_store(&p->is_active, false);
        permit_manager_watch(m, p);
    }
    if (list_empty(&m->lapsed)) {
        atomic_store(&m->contact->until_us, m->until_us);
    } else {
        loop_at_next_turn(m->loop, &m->lapse_task);
    }
}

static void share_on_lapse_task(struct loop_task *t)
{
    struct permit_manager *m = CONTAINER_OF(t, struct permit_manager, lapse_task);

    share_apply_lapse(m);
    if (list_empty(&m->lapsed)) {
        m->ops->retry(m->arg);
        permit_takeover_look(m);
    }
}

static void share_begin_lapse(struct permit_manager *m)
{
    m->lapses++;
    list_splice_back(&m->lapsed, &m->busy);
    list_splice_back(&m->lapsed, &m->round);
    list_splice_back(&m->lapsed, &m->resting);
}

void permit_manager_stop(struct permit_manager *m)
{
    permit_manager_return_all(m); /* What is free is lent to others at once. */
    m->until_us = m->contact_index = 0;
    atomic_store(&m->contact->until_us, 0);
    share_begin_lapse(m);
    list_splice_back(&m->lapsed, &m->dormant);
    m->ended_lapse = m->lapses;
    share_apply_lapse(m);
}

/* --- the state --- */

/* Returns NULL if the pool is not in this node's state. */
static struct permit *share_open(struct permit_manager *m, struct slice key)
{
    struct permit *p = permit_table_find(m->table, key);
    const struct permit_pool *pool = p == NULL ? permit_pool_get(m->ops->state(m->arg), key) : NULL;

    return pool != NULL ? permit_table_open(m->table, key, pool->meter, pool->limit) : p;
}

/* Returns whether requests wait for it. */
static bool share_adopt(struct permit_manager *m, const struct permit_share *s)
{
    const struct fsm *f = m->ops->state(m->arg);
    struct permit *p = share_open(m, s->pool);
    int64_t others;

    if (p == NULL || s->ver <= p->ver) {
        return false;
    }
    permit_manager_watch(m, p);
    permit_share_catch_up(m, p);
    others = atomic_load(&p->elsewhere) + atomic_load(&p->total);
    if (m->contact_index != 0 && fsm_applied(f) >= m->contact_index) {
        permit_learn(p, s->epoch, s->ver, s->G, s->floor);
    } else {
        permit_learn_floor(p, s->epoch, s->ver, s->G, s->floor);
        permit_manager_poll(m, p);
        permit_manager_now(m);
    }
    others -= atomic_load(&p->total);
    atomic_store(&p->elsewhere, others > 0 ? others : 0);
    return atomic_load(&p->waiters) > 0;
}

bool permit_share_is_ours(const struct permit_manager *m, const struct permit_share *s)
{
    bool is_current;

    return slice_eq(permit_share_owner(m->ops->state(m->arg), s, &is_current), slice_str(m->name));
}

bool permit_share_adopt_some(struct permit_manager *m, uint32_t inc, struct permit_cursor *at,
                             size_t n)
{
    bool has_waiters = false;

    for (; n > 0; n--) {
        const struct permit_share *s = permit_cursor_next(m->ops->state(m->arg), at);
        if (s == NULL || s->inc != inc || !permit_share_is_ours(m, s)) {
            break;
        }
        has_waiters = share_adopt(m, s) || has_waiters;
    }
    if (has_waiters) {
        m->ops->retry(m->arg);
    }
    return n == 0;
}

void permit_manager_expect(struct permit_manager *m)
{
    if (m->until_us < loop_now_us(m->loop) + SHARE_RENEW_US) {
        m->must_ask = true;
        permit_manager_now(m);
    }
}

void permit_manager_adopt(struct permit_manager *m, struct slice limit)
{
    const uint32_t inc = m->takeover.due ? 0 : share_inc(m); /* A takeover loads all shares. */
    char bytes[PERMIT_KEY_BYTES];
    bool has_waiters = false;

    for (int meter = 0; inc != 0 && meter < METER_N_; meter++) {
        const struct slice key = permit_key(bytes, KIND_LIMIT, (enum meter)meter, limit);
        const struct permit_share *s =
            permit_share_get(m->ops->state(m->arg), key, slice_str(m->name), inc);
        has_waiters = (s != NULL && share_adopt(m, s)) || has_waiters;
    }
    if (has_waiters) {
        m->ops->retry(m->arg);
    }
}

bool permit_share_is_joining(const struct permit_manager *m, const struct permit *p)
{
    return p->epoch == 0 && strmap_get(&m->joining, permit_key_of(p)) != NULL;
}

/* A report still goes with the command. Its reply renews contact, and says what the other nodes
 * have left, which response headers need. */
bool permit_manager_join(struct permit_manager *m, struct slice limit)
{
    const struct fsm *f = m->ops->state(m->arg);
    char bytes[PERMIT_KEY_BYTES];
    bool joins = false;

    if (m->takeover.due || atomic_load(&m->contact->lost)) {
        return false;
    }
    for (int meter = 0; meter < METER_N_; meter++) {
        const struct slice key = permit_key(bytes, KIND_LIMIT, (enum meter)meter, limit);
        struct permit *p = permit_table_find(m->table, key);
        const struct permit_pool *pool = p != NULL ? permit_pool_get(f, key) : NULL;
        if (pool != NULL && pool->live && p->epoch == 0 && !atomic_load(&p->is_active) &&
            permit_held(f, key) < pool->limit) {
            (void)strmap_put(&m->joining, key, p);
            permit_manager_watch(m, p);
            permit_manager_poll(m, p);
            loop_at_turn_end(m->loop, &m->ask_task);
            joins = true;
        }
    }
    return joins;
}

void permit_manager_join_end(struct permit_manager *m, struct slice limit)
{
    char bytes[PERMIT_KEY_BYTES];

    permit_manager_adopt(m, limit);
    for (int meter = 0; meter < METER_N_; meter++) {
        const struct slice key = permit_key(bytes, KIND_LIMIT, (enum meter)meter, limit);
        struct permit *p =
            strmap_remove(&m->joining, key) != NULL ? permit_table_find(m->table, key) : NULL;
        if (p != NULL && atomic_load(&p->need) > atomic_load(&p->free)) {
            permit_manager_report(m, p);
        }
    }
    if (m->joining.n_live == 0) { /* A map does not shrink by itself. */
        strmap_deinit(&m->joining);
        strmap_init(&m->joining);
    }
}

/* A share whose command timed out, or whose grant was lost, would never be returned. */
static void share_search(struct permit_manager *m, uint32_t inc)
{
    const struct fsm *f = m->ops->state(m->arg);

    if (m->adopt_at.n == 0 && fsm_member(f, slice_str(m->name)) != NULL) {
        m->adopt_at = permit_cursor_at(f, slice_str(m->name), inc);
    }
    if (!permit_share_adopt_some(m, inc, &m->adopt_at, SHARE_SEARCH)) {
        m->adopt_at.n = 0;
    }
}

void permit_manager_on_applied(struct permit_manager *m)
{
    const uint64_t now_us = loop_now_us(m->loop);
    uint32_t inc;

    permit_takeover_look(m);
    if (m->takeover.due || now_us - m->tidied_us < SHARE_TIDY_US || (inc = share_inc(m)) == 0) {
        return;
    }
    m->tidied_us = now_us;
    share_search(m, inc);
    permit_table_sweep(m->table, m->ops->state(m->arg), slice_str(m->name), inc, now_us);
}

/* --- answers --- */

/* The permit that has used and returned such a share may have been freed since. */
static bool share_has_ended(const struct permit_manager *m, uint32_t inc,
                            const struct permit_grant *g)
{
    const struct fsm *f = m->ops->state(m->arg);
    const struct permit_share *s;

    if (g->epoch == 0 || g->ver > fsm_applied(f)) {
        return false;
    }
    s = permit_share_get(f, g->pool, slice_str(m->name), inc);
    return s == NULL || s->epoch != g->epoch;
}

/* Returns whether requests wait for it. */
static bool share_grant(struct permit_manager *m, uint32_t inc, const struct permit_grant *g)
{
    const uint64_t now_us = loop_now_us(m->loop);
    struct permit *p;
    bool is_recalled;

    if (share_has_ended(m, inc, g)) {
        return false;
    }
    p = g->epoch != 0 ? share_open(m, g->pool) : permit_table_find(m->table, g->pool);
    if (p == NULL) {
        return false;
    }
    if (g->G > 0 || g->due == PERMIT_POLL || !list_empty(&p->active)) {
        permit_manager_watch(m, p);
        permit_share_catch_up(m, p);
    }
    permit_classes_learn(p, g, now_us); /* First, or another class takes the grant. */
    if (g->ver >= p->ver) {
        atomic_store(&p->elsewhere, g->elsewhere);
        atomic_store(&p->fits, g->next.n);
        atomic_store(&p->fits_us, g->next.n > 0 ? now_us + g->next.after_ms * 1000 : 0);
    }
    permit_learn(p, g->epoch, g->ver, g->G, g->floor);
    p->cap = g->cap;
    permit_demand_note_owed(p);
    if (g->due >= 0) {
        atomic_store(&p->due, g->due);
        atomic_store(&p->due_us, now_us + (p->pressure == PERMIT_REFUSING ? PERMIT_BELIEVE_US : 0));
    }
    permit_manager_note_urgent(m, p);
    p->is_polled = p->is_polled || g->due == PERMIT_POLL;
    is_recalled = atomic_load(&p->owed) && atomic_load(&p->free) > 0;
    if (g->due == PERMIT_POLL || (is_recalled && permit_classes_of(p) == NULL)) {
        permit_manager_report(m, p); /* A request on another node waits for it. */
    } else if (is_recalled) {
        permit_manager_soon(m); /* Its classes may keep more than the cap, so this can recur. */
    }
    return atomic_load(&p->waiters) > 0 && !permit_share_is_joining(m, p);
}

void permit_manager_hear(struct permit_manager *m, const struct permit_answer *a)
{
    const size_t at = a->seq % PERMIT_SENT_RING;
    const bool is_reply = a->seq != 0 && m->sent_seq[at] == a->seq;
    const uint64_t now_us = loop_now_us(m->loop);
    const uint64_t until_us = is_reply ? m->sent_us[at] + PERMIT_TTL_MS * 1000 : 0;
    bool has_waiters = false;

    if (a->inc == 0 || a->inc != share_inc(m)) {
        return;
    }
    if (is_reply) {
        m->unanswered_us = 0;
        atomic_store(&m->contact->lost, false);
        atomic_store(&m->contact->heard_us, now_us);
    }
    /* Contact returns for all shares at once, but any of them may have been cut without notice. */
    if (m->until_us <= now_us && until_us > now_us) {
        share_begin_lapse(m);
        m->contact_index = a->applied;
        has_waiters = true;
    }
    for (size_t i = 0; i < a->n; i++) {
        has_waiters = share_grant(m, a->inc, &a->grants[i]) || has_waiters;
    }
    m->until_us = until_us > m->until_us ? until_us : m->until_us;
    share_apply_lapse(m);
    if (is_reply && m->is_ask_held) {
        permit_manager_now(m);
    }
    if (has_waiters) {
        m->ops->retry(m->arg);
    }
}

void permit_share_init(struct permit_manager *m)
{
    strmap_init(&m->joining);
    loop_task_init(&m->lapse_task, share_on_lapse_task);
}
