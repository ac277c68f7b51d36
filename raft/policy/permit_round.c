/* One decision about one pool: who takes part, what they are told, and what is proposed.
 *
 * If a waiting request does not fit, the other holders are polled. Its node hears "no" only when
 * all of them have reported their use since it asked. */
#include "base/check.h"
#include "raft/policy/permit_policy_i.h"

#define PERMIT_TELL_MS   200 /* The same is not told more often. */
#define PERMIT_POLL_MS   400 /* Nothing is expected back from a node that answers no sooner. */
#define PERMIT_RECENT_MS 300 /* A node under pressure reports this often by itself. */

struct permit_round { /* One decision about one pool. */
    struct permit_policy *p;
    struct permit_demand_pool *dp;
    struct permit_supply supply;
    struct permit_demand *all[PERMIT_NODES_MAX];
    size_t n;
    uint64_t now_ms;
};

/* What the node has given back and the state does not know yet. */
static int64_t permit_returned(const struct permit_demand *d, const struct permit_share *s)
{
    return s != NULL && s->epoch == d->epoch && d->R > s->R ? (d->R < s->G ? d->R : s->G) - s->R
                                                            : 0;
}

static void permit_round_add(struct permit_round *r, struct permit_demand *d)
{
    const struct permit_share *s = permit_share_get(r->p->f, r->dp->key, d->node, d->inc);

    if (r->n < PERMIT_NODES_MAX) {
        d->has = permit_size(s) - permit_returned(d, s);
        d->grant = 0;
        r->supply.usable += permit_size(s);
        r->supply.avail += permit_returned(d, s);
        r->all[r->n++] = d;
    }
}

/* Grants fit what nobody holds, so with them the shares add up to at most the limit. */
static void permit_assert_decision(const struct permit_round *r)
{
    int64_t granted = 0;

    for (size_t i = 0; i < r->n; i++) {
        const struct permit_demand *d = r->all[i];
        ASSERT(d->has >= 0 && d->grant >= 0 && d->cap >= -1);
        granted += d->grant;
    }
    ASSERT(granted == 0 || granted <= r->supply.avail);
}

/* Returns come first, because the state machine clips a grant to what is free by then. */
static void permit_propose(struct permit_round *r, struct permit_batch *b)
{
    r->dp->busy_ms = 0;
    for (size_t i = 0; i < 2 * r->n; i++) {
        const struct permit_demand *d = r->all[i % r->n];
        const struct permit_share *s = permit_share_get(r->p->f, r->dp->key, d->node, d->inc);
        if (i < r->n ? permit_returned(d, s) > 0 : d->grant > 0) {
            permit_add(r->p, b,
                       &(struct permit_op){.what = PERMIT_SHARE,
                                           .pool = r->dp->key,
                                           .node = d->node,
                                           .inc = d->inc,
                                           .epoch = s != NULL ? s->epoch : d->epoch,
                                           .R = s != NULL ? s->R + permit_returned(d, s) : 0,
                                           .g = i < r->n ? 0 : d->grant,
                                           .floor = r->supply.floor});
            r->dp->busy_ms = r->now_ms;
        }
    }
}

/* Whether @d may have permits free that it had not when a request began to wait at @asked_ms. */
static bool permit_is_stale(const struct permit_demand *d, uint64_t asked_ms)
{
    return d->has > 0 &&
           d->wished_ms + (d->pressure >= PERMIT_REFUSING ? PERMIT_RECENT_MS : 0) < asked_ms;
}

static bool permit_is_settled(const struct permit_round *r, const struct permit_demand *d)
{
    for (size_t i = 0; i < r->n; i++) {
        if (permit_is_stale(r->all[i], d->asked_ms)) {
            return false;
        }
    }
    return true;
}

static bool permit_should_poll(const struct permit_round *r, const struct permit_demand *d,
                               uint64_t asked_ms)
{
    return permit_is_stale(d, asked_ms) &&
           (d->polled_ms == 0 || r->now_ms - d->told_ms >= PERMIT_TELL_MS);
}

static bool permit_is_denied(const struct permit_demand *d)
{
    for (size_t i = 0; i < d->n_allotments; i++) {
        if (d->allotments[i].standing == PERMIT_DENIED) {
            return true;
        }
    }
    return false;
}

static bool permit_has_classes(const struct permit_demand_pool *dp, uint64_t now_ms)
{
    LIST_EACH (it, &dp->demands) {
        const struct permit_demand *d = LIST_ENTRY(it, struct permit_demand, link);
        if (d->n_claims > 0 && now_ms - d->wished_ms <= PERMIT_CLASSED_MS) {
            return true;
        }
    }
    return false;
}

static void permit_decide_classes(struct permit_round *r)
{
    uint64_t asked_ms = 0;

    LIST_EACH (it, &r->dp->demands) {
        struct permit_demand *d = LIST_ENTRY(it, struct permit_demand, link);
        if (r->now_ms - d->wished_ms <= PERMIT_CLASSED_MS) {
            permit_round_add(r, d);
        }
    }
    permit_allot(r->all, r->n, &r->supply, &r->dp->pace, r->now_ms);
    for (size_t i = 0; i < r->n; i++) {
        struct permit_demand *d = r->all[i];
        if (d->asked_ms != 0 && permit_is_denied(d) && permit_is_settled(r, d)) {
            d->asked_ms = 0;
            d->is_changed = false;
            permit_tell(r->p, r->dp, d, d->cap, PERMIT_MAX, r->now_ms); /* The allotments say it. */
        } else if (permit_is_denied(d) && d->asked_ms > asked_ms) {
            asked_ms = d->asked_ms;
        }
    }
    for (size_t i = 0; i < r->n; i++) {
        struct permit_demand *d = r->all[i];
        const bool polls = permit_should_poll(r, d, asked_ms);
        if (polls || d->is_changed) {
            permit_tell(r->p, r->dp, d, d->cap, polls ? PERMIT_POLL : PERMIT_UNDECIDED, r->now_ms);
        }
    }
}

/* An idle holder sends no wishes, so a new leader knows it only from the state. */
static void permit_find_holders(struct permit_round *r)
{
    const struct permit_share *s = NULL;

    while ((s = permit_share_next(r->p->f, r->dp->key, s)) != NULL) {
        bool lives;
        const struct slice node = permit_share_owner(r->p->f, s, &lives);
        struct permit_demand *d = lives ? permit_demand(r->dp, node) : NULL;
        if (d != NULL && d->inc != s->inc) {
            d->inc = s->inc;
            permit_note_wish(
                d, &(struct permit_wish){.used = permit_size(s), .pressure = PERMIT_CALM}, 0);
        }
    }
}

/* Drops what a silent node has reported. */
static void permit_assume(struct permit_demand *d, uint64_t now_ms)
{
    if (now_ms - d->wished_ms > PERMIT_FRESH_MS) {
        d->need = 0;
        d->asked_ms = 0;
        d->pressure = PERMIT_CALM;
    }
    if (d->polled_ms != 0 && now_ms - d->polled_ms > PERMIT_POLL_MS) {
        d->used = d->has;
    }
}

/* Tells @d what has changed since its cap was @before. @lack: what waiting requests did not get,
 * the last of them since @asked_ms. */
static void permit_announce(struct permit_round *r, struct permit_demand *d, int64_t before,
                            int64_t lack, uint64_t asked_ms)
{
    const bool is_due = r->now_ms - d->told_ms >= PERMIT_TELL_MS;
    const bool was_capped = before >= 0 && before < d->has;
    const bool is_capped = d->cap >= 0 && d->cap < d->has;
    const bool is_recalled = is_capped && d->used < d->has;

    if (d->asked_ms != 0 && d->served < d->used + d->need && permit_is_settled(r, d)) {
        d->asked_ms = 0;
        if (d->pressure != PERMIT_QUEUEING && d->need > d->due - d->used) {
            d->need = d->due - d->used; /* The node refuses the rest. */
        }
        permit_tell(r->p, r->dp, d, d->cap, d->due, r->now_ms);
        if (!permit_is_stale(d, asked_ms)) {
            return;
        }
    }
    if (permit_should_poll(r, d, asked_ms)) {
        /* It returns what is free with its answer, which saves a round trip. */
        const int64_t keep = d->served > d->used ? d->served : d->has - lack;
        const int64_t cap = is_capped && d->cap < keep ? d->cap : keep;
        permit_tell(r->p, r->dp, d, cap > 0 ? cap : 0, PERMIT_POLL, r->now_ms);
    } else if (is_recalled && (!was_capped || d->cap < before || is_due)) {
        permit_tell(r->p, r->dp, d, d->cap, PERMIT_POLL, r->now_ms);
    } else if (is_capped != was_capped || (is_due && is_capped)) {
        permit_tell(r->p, r->dp, d, d->cap, PERMIT_UNDECIDED, r->now_ms);
    }
}

static void permit_decide_plain(struct permit_round *r, bool is_live)
{
    /* Such an instance is not full: the request that waits for it has it made again. */
    const bool has_ended = !is_live && permit_key_is_instance(r->dp->key);
    int64_t before[PERMIT_NODES_MAX], lack = 0;
    uint64_t asked_ms = 0;

    permit_find_holders(r);
    LIST_EACH (it, &r->dp->demands) {
        struct permit_demand *d = LIST_ENTRY(it, struct permit_demand, link);
        if (r->n < PERMIT_NODES_MAX && permit_is_active(r->p, d, r->now_ms)) {
            before[r->n] = d->cap;
            permit_round_add(r, d);
            permit_assume(d, r->now_ms);
        }
    }
    if (!is_live) {
        r->supply.usable = r->supply.avail = 0;
    }
    permit_split(r->all, r->n, &r->supply);
    for (size_t i = 0; i < r->n; i++) {
        struct permit_demand *d = r->all[i];
        if (has_ended || d->has + d->grant >= d->used + d->need) {
            d->asked_ms = 0;
        } else if (d->asked_ms != 0 && d->served < d->used + d->need) {
            lack += d->used + d->need - d->served;
            asked_ms = d->asked_ms > asked_ms ? d->asked_ms : asked_ms;
        }
    }
    for (size_t i = 0; i < r->n; i++) {
        permit_announce(r, r->all[i], before[i], lack, asked_ms);
    }
}

void permit_decide(struct permit_policy *p, struct permit_demand_pool *dp, struct permit_batch *b,
                   uint64_t now_ms)
{
    const struct permit_pool *pool = permit_pool_get(p->f, dp->key);
    struct permit_round r;

    if (pool == NULL) {
        return;
    }
    r.p = p;
    r.dp = dp;
    r.n = 0;
    r.now_ms = now_ms;
    r.supply.usable = r.supply.avail = pool->limit - permit_held(p->f, dp->key);
    r.supply.floor = permit_floor(p->f, pool->limit);
    r.supply.window_ms = permit_window_ms(pool->meter);
    dp->has_classes = pool->live && permit_has_classes(dp, now_ms);
    if (dp->has_classes) {
        permit_decide_classes(&r);
    } else {
        permit_decide_plain(&r, pool->live);
    }
    permit_assert_decision(&r);
    permit_propose(&r, b);
}
