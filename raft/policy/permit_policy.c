/* Who gets how much of each rate limit.
 *
 *   ask -> demand noted, answered at once with what is -> flush: a decision -> one CMD_PERMITS
 *       -> applied: who got something is told
 *
 * The answer at once is what a node's right to its share above the floor rests on: it says that a
 * leader has heard it. It counts from when the question left, so a late answer is worth less, and
 * PERMIT_SLACK_MS covers a leader that has been deposed and does not know it yet. */
#include "raft/policy/permit_policy.h"

#include <string.h>

#include "base/capacity/memory_count.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "raft/policy/permit_policy_i.h"
#include "raft/state/permit_hurry.h"

#define PERMIT_ACTIVE_MS   5000  /* The wishes of a node unheard for longer count no more. */
#define PERMIT_FORGET_MS   60000 /* ... and are forgotten. */
#define PERMIT_BUSY_MS     2000  /* A proposal that has not been applied by then is forgotten. */
#define PERMIT_DECISIONS   1024  /* Pools in one flush. */
#define PERMIT_TIDIES      4096  /* Pools that one tick checks for demands to forget. */
#define PERMIT_TIDY_MS     5000  /* A demand is kept for so long after its last report. */
#define PERMIT_ENTRY_BYTES 96    /* About what an entry of `pools` takes, with its key. */

struct permit_policy *permit_policy_new(const struct fsm *f, const struct permit_policy_ops *ops,
                                        void *arg, uint64_t now_ms)
{
    struct permit_policy *p = mem_zalloc(sizeof *p);

    p->f = f;
    p->ops = ops;
    p->arg = arg;
    p->began_ms = now_ms;
    strmap_init(&p->pools);
    strmap_init(&p->heard);
    strmap_init(&p->ended);
    list_init(&p->dirty);
    list_init(&p->tidy);
    return p;
}

static void permit_note_releases(struct permit_demand *d, const struct permit_release *all,
                                 size_t n)
{
    if (n != d->n_releases) {
        metric_add(METRIC_memory_permits_bytes,
                   ((int64_t)n - (int64_t)d->n_releases) * (int64_t)sizeof *all);
        mem_free(d->releases);
        d->releases = n > 0 ? mem_alloc(n * sizeof *all) : NULL;
    }
    for (d->n_releases = 0; d->n_releases < n; d->n_releases++) {
        d->releases[d->n_releases] = all[d->n_releases];
    }
}

static void permit_demand_free(struct permit_demand *d)
{
    list_remove(&d->link);
    permit_note_releases(d, NULL, 0);
    mem_free(d->claims);
    mem_free(d->allotments);
    mem_free(d->teams);
    mem_free(d->others);
    mem_free(memory_count_out(METRIC_memory_permits_bytes, d));
}

static void permit_pool_free(struct permit_demand_pool *dp)
{
    LIST_EACH_SAFE (it, &dp->demands) {
        permit_demand_free(LIST_ENTRY(it, struct permit_demand, link));
    }
    list_remove(&dp->dirty);
    list_remove(&dp->tidy);
    metric_add(METRIC_memory_permits_bytes, -PERMIT_ENTRY_BYTES);
    mem_free(memory_count_out(METRIC_memory_permits_bytes, dp));
}

void permit_policy_free(struct permit_policy *p)
{
    if (p == NULL) {
        return;
    }
    LIST_EACH_SAFE (it, &p->tidy) {
        permit_pool_free(LIST_ENTRY(it, struct permit_demand_pool, tidy));
    }
    strmap_deinit(&p->pools);
    permit_expiry_deinit(p);
    mem_free(p);
}

/* --- demand --- */

static struct permit_demand_pool *permit_demand_pool(struct permit_policy *p, struct slice key)
{
    struct permit_demand_pool *dp = strmap_get(&p->pools, key);

    if (dp == NULL) {
        dp = memory_count_in(METRIC_memory_permits_bytes, mem_zalloc(sizeof *dp + key.n));
        metric_add(METRIC_memory_permits_bytes, PERMIT_ENTRY_BYTES);
        dp->key = slice_of(memcpy(dp + 1, key.p, key.n), key.n);
        list_init(&dp->demands);
        list_init(&dp->dirty);
        list_push_back(&p->tidy, &dp->tidy);
        (void)strmap_put(&p->pools, key, dp);
    }
    return dp;
}

static struct permit_demand *permit_demand_find(const struct permit_demand_pool *dp,
                                                struct slice node)
{
    LIST_EACH (it, &dp->demands) {
        struct permit_demand *d = LIST_ENTRY(it, struct permit_demand, link);
        if (slice_eq(d->node, node)) {
            return d;
        }
    }
    return NULL;
}

struct permit_demand *permit_demand(struct permit_demand_pool *dp, struct slice node)
{
    struct permit_demand *d = permit_demand_find(dp, node);

    if (d == NULL) {
        d = memory_count_in(METRIC_memory_permits_bytes, mem_zalloc(sizeof *d + node.n));
        d->node = slice_of(memcpy(d + 1, node.p, node.n), node.n);
        d->cap = -1;
        list_push_back(&dp->demands, &d->link);
    }
    return d;
}

static void permit_note_claims(struct permit_demand *d, const struct permit_wish *w)
{
    ASSERT(w->n_claims <= PERMIT_CLASSES_MAX);
    if (w->n_claims > 0 && d->claims == NULL) {
        d->claims = mem_zalloc(PERMIT_CLASSES_MAX * sizeof *d->claims);
        d->allotments = mem_zalloc(PERMIT_CLASSES_MAX * sizeof *d->allotments);
    }
    for (d->n_claims = 0; d->n_claims < w->n_claims; d->n_claims++) {
        d->claims[d->n_claims] = w->claims[d->n_claims];
    }
    d->n_allotments = w->n_claims > 0 ? d->n_allotments : 0;
    d->unclassed = w->unclassed;
    ASSERT(w->n_teams <= PERMIT_TEAMS_MAX);
    if (w->n_teams > 0 && d->teams == NULL) {
        d->teams = mem_zalloc(PERMIT_TEAMS_MAX * sizeof *d->teams);
        d->others = mem_zalloc(PERMIT_TEAMS_MAX * sizeof *d->others);
    }
    for (d->n_teams = 0; d->n_teams < w->n_teams; d->n_teams++) {
        d->teams[d->n_teams] = w->teams[d->n_teams];
    }
    d->n_others = w->n_teams > 0 ? d->n_others : 0;
}

void permit_note_wish(struct permit_demand *d, const struct permit_wish *w, uint64_t now_ms)
{
    const bool is_pressed = w->pressure >= PERMIT_REFUSING;

    d->epoch = w->epoch;
    d->R = w->R;
    d->want = w->want;
    d->used = w->used;
    d->need = w->need;
    d->size = w->size > 0 ? w->size : 1;
    d->pressure = w->pressure;
    d->wished_ms = now_ms;
    d->polled_ms = 0;
    if (w->need == 0 && !is_pressed) {
        d->since_ms = 0;
    } else if (d->since_ms == 0 || (is_pressed && d->used >= d->size)) {
        d->since_ms = now_ms; /* A node that has had its turn goes to the back. */
    }
    if (w->need == 0 || d->asked_ms == 0) {
        d->asked_ms = w->need > 0 ? now_ms : 0;
    }
    permit_note_claims(d, w);
    permit_note_releases(d, w->releases, w->n_releases);
}

static bool permit_is_busy(uint64_t since_ms, uint64_t now_ms)
{
    return since_ms != 0 && now_ms - since_ms < PERMIT_BUSY_MS;
}

/* Whether requests wait for the leader. Those under a full limit wait for other requests. */
static bool permit_is_awaited(const struct permit_demand_pool *dp)
{
    LIST_EACH (it, &dp->demands) {
        const struct permit_demand *d = LIST_ENTRY(it, struct permit_demand, link);
        if (d->need > 0 && d->pressure == PERMIT_CALM) {
            return true;
        }
    }
    return false;
}

static void permit_dirty(struct permit_policy *p, struct permit_demand_pool *dp, uint64_t now_ms)
{
    if (list_empty(&dp->dirty)) {
        list_push_back(&p->dirty, &dp->dirty);
    }
    if (!p->is_awaited && permit_is_awaited(dp)) {
        p->is_awaited = permit_may_hurry(&dp->hurry_ms, now_ms);
    }
}

static void permit_arm(struct permit_policy *p, enum permit_flush when)
{
    if (when > p->flush && !list_empty(&p->dirty)) {
        p->flush = when;
        p->ops->arm(p->arg, when == PERMIT_FLUSH_NOW ? 0 : PERMIT_BATCH_MS);
    }
}

/* What requests wait for is decided at once, or else when the command under way is applied. */
static void permit_schedule(struct permit_policy *p, uint64_t now_ms)
{
    const bool is_urgent = p->is_awaited && !permit_is_busy(p->proposed_ms, now_ms);

    permit_arm(p, is_urgent ? PERMIT_FLUSH_NOW : PERMIT_FLUSH_LATER);
}

/* --- answers --- */

/* What other nodes than @of hold but do not use. A share counts as used unless its holder is in
 * contact and has reported otherwise. */
static int64_t permit_unused_by_others(const struct permit_policy *p,
                                       const struct permit_demand_pool *dp,
                                       const struct permit_demand *of, uint64_t now_ms)
{
    int64_t sum = 0;

    LIST_EACH (it, &dp->demands) {
        const struct permit_demand *d = LIST_ENTRY(it, struct permit_demand, link);
        if (d != of && permit_is_active(p, d, now_ms)) {
            sum += permit_size(permit_share_get(p->f, dp->key, d->node, d->inc)) - d->used;
        }
    }
    return sum;
}

/* Returns how many of the permits that nodes have reported as used are free again at @at_ms. */
static i128 permit_released_by(const struct permit_demand_pool *dp, uint64_t at_ms)
{
    i128 sum = 0;

    LIST_EACH (it, &dp->demands) {
        const struct permit_demand *d = LIST_ENTRY(it, struct permit_demand, link);
        for (size_t i = 0; i < d->n_releases && d->wished_ms + d->releases[i].after_ms <= at_ms;
             i++) {
            sum += d->releases[i].n;
        }
    }
    return sum;
}

/* Finds when the cluster, which has @room now, has room for @size. */
static struct permit_release permit_next_room(const struct permit_demand_pool *dp, int64_t size,
                                              int64_t room, uint64_t now_ms)
{
    uint64_t early_ms = 0, late_ms = 1;

    if (room >= size || room + permit_released_by(dp, now_ms + INT32_MAX) < size) {
        return (struct permit_release){0};
    }
    while (room + permit_released_by(dp, now_ms + late_ms) < size) {
        early_ms = late_ms;
        late_ms *= 2;
    }
    while (late_ms - early_ms > 1) {
        const uint64_t ms = (early_ms + late_ms) / 2;
        if (room + permit_released_by(dp, now_ms + ms) < size) {
            early_ms = ms;
        } else {
            late_ms = ms;
        }
    }
    return (struct permit_release){late_ms, size};
}

static struct permit_grant permit_grant_now(const struct permit_policy *p,
                                            const struct permit_demand_pool *dp,
                                            const struct permit_demand *d, uint64_t now_ms)
{
    const struct permit_share *s = permit_share_get(p->f, dp->key, d->node, d->inc);
    const struct permit_pool *pool = permit_pool_get(p->f, dp->key);
    int64_t left = pool != NULL ? pool->limit - permit_held(p->f, dp->key) : 0;

    left += permit_unused_by_others(p, dp, d, now_ms);
    return (struct permit_grant){
        .pool = dp->key,
        .epoch = s != NULL ? s->epoch : 0,
        .ver = s != NULL ? s->ver : fsm_applied(p->f),
        .G = s != NULL ? s->G : 0,
        .floor = s != NULL ? s->floor : 0,
        .cap = d->cap,
        .due = PERMIT_UNDECIDED,
        .elsewhere = left > 0 ? left : 0,
        .next = permit_next_room(dp, d->size, left + permit_size(s) - d->used, now_ms),
        .allotments = d->allotments,
        .n_allotments = d->n_allotments,
        .teams = d->others,
        .n_teams = d->n_others};
}

void permit_tell(struct permit_policy *p, struct permit_demand_pool *dp, struct permit_demand *d,
                 int64_t cap, int64_t due, uint64_t now_ms)
{
    struct permit_grant g = permit_grant_now(p, dp, d, now_ms);
    const struct permit_answer a = {.inc = d->inc, .grants = &g, .n = 1};

    g.cap = cap;
    g.due = due;
    if (due == PERMIT_POLL && d->polled_ms == 0) {
        d->polled_ms = now_ms;
    }
    d->told_ms = now_ms;
    p->ops->answer(p->arg, d->node, &a);
}

/* The node has nothing and asks for nothing, so there is nothing to decide. */
static bool permit_is_inquiry(const struct permit_wish *w)
{
    return w->epoch == 0 && w->want == 0 && w->need == 0 && w->used == 0 && w->n_claims == 0 &&
           w->pressure == PERMIT_CALM;
}

void permit_policy_ask(struct permit_policy *p, const struct permit_ask *a, uint64_t now_ms)
{
    struct permit_grant *grants;
    struct permit_answer answer = {.inc = a->inc, .seq = a->seq, .applied = fsm_applied(p->f)};

    if (permit_awaits_cut(p, a->node, now_ms) || !permit_hear(p, a->node, a->inc, now_ms)) {
        return; /* We may be behind, or it is: it asks again. */
    }
    grants = mem_zalloc((a->n + 1) * sizeof *grants);
    for (size_t i = 0; i < a->n; i++) {
        const struct permit_wish *w = &a->wishes[i];
        struct permit_demand_pool *dp;
        struct permit_demand *d;
        bool is_first;
        if (permit_pool_get(p->f, w->pool) == NULL) { /* Nor is there a share, then. */
            grants[answer.n++] = (struct permit_grant){
                .pool = w->pool, .ver = fsm_applied(p->f), .cap = -1, .due = PERMIT_UNDECIDED};
            continue;
        }
        dp = permit_demand_pool(p, w->pool);
        d = permit_demand(dp, a->node);
        is_first = d->inc == 0;
        d->inc = a->inc;
        permit_note_wish(d, w, now_ms);
        grants[answer.n++] = permit_grant_now(p, dp, d, now_ms);
        if (!is_first || !permit_is_inquiry(w)) {
            permit_dirty(p, dp, now_ms);
        }
    }
    answer.grants = grants;
    p->ops->answer(p->arg, a->node, &answer);
    mem_free(grants);
    permit_schedule(p, now_ms);
}

/* --- deciding --- */

/* Its last wish stands while the node is heard. */
bool permit_is_active(const struct permit_policy *p, const struct permit_demand *d, uint64_t now_ms)
{
    return permit_silent_ms(p, d->node, d->inc, now_ms) <= PERMIT_ACTIVE_MS;
}

static void permit_submit(struct permit_policy *p, struct permit_batch *b)
{
    struct buf out;

    if (b->cmd.permits.n == 0) {
        return;
    }
    buf_init(&out, CMD_BYTES_MAX);
    if (cmd_encode(&b->cmd, &out) == 0) {
        p->ops->submit(p->arg, buf_slice(&out));
    }
    buf_deinit(&out);
    b->cmd.permits.n = 0;
    b->bytes = 0;
}

void permit_add(struct permit_policy *p, struct permit_batch *b, const struct permit_op *op)
{
    b->ops[b->cmd.permits.n++] = *op;
    b->bytes += cmd_permit_bytes(op);
    if (!cmd_permits_has_room(b->cmd.permits.n, b->bytes)) {
        permit_submit(p, b);
    }
}

struct permit_batch permit_batch_new(void)
{
    struct permit_batch b = {.cmd = {.type = CMD_PERMITS}};

    b.ops = b.cmd.permits.ops = mem_alloc(PERMIT_OPS_MAX * sizeof *b.ops);
    return b;
}

void permit_batch_end(struct permit_policy *p, struct permit_batch *b, uint64_t now_ms)
{
    if (b->cmd.permits.n > 0) {
        p->proposed_ms = now_ms;
    }
    permit_submit(p, b);
    mem_free(b->ops);
}

void permit_policy_flush(struct permit_policy *p, uint64_t now_ms)
{
    struct permit_batch b = permit_batch_new();

    p->flush = PERMIT_FLUSH_NONE;
    p->is_awaited = false;
    for (size_t n = 0; n < PERMIT_DECISIONS && !list_empty(&p->dirty); n++) {
        struct permit_demand_pool *dp = LIST_FIRST(&p->dirty, struct permit_demand_pool, dirty);
        list_remove(&dp->dirty);
        dp->is_put_off = permit_is_busy(dp->busy_ms, now_ms);
        if (!dp->is_put_off) {
            permit_decide(p, dp, &b, now_ms);
        }
    }
    permit_batch_end(p, &b, now_ms);
    permit_arm(p, PERMIT_FLUSH_NOW);
}

/* Tells the nodes whose shares have changed. */
static void permit_ops_applied(struct permit_policy *p, const struct cmd *c, uint64_t now_ms)
{
    bool has_ends = false;

    p->proposed_ms = 0;
    for (size_t i = 0; i < c->permits.n; i++) {
        const struct permit_op *op = &c->permits.ops[i];
        struct permit_demand_pool *dp = strmap_get(&p->pools, op->pool);
        const bool is_last = i + 1 == c->permits.n || !slice_eq(op[1].pool, op->pool);
        struct permit_demand *d;
        has_ends = has_ends || op->what == PERMIT_CUT || op->what == PERMIT_CLOSE;
        if (op->what == PERMIT_MOVE) { /* The node has a share before its first wish. */
            (void)permit_hear(p, op->node, op->inc, now_ms);
        }
        if (dp == NULL) {
            continue;
        }
        dp->busy_ms = 0;
        d = permit_demand_find(dp, op->node);
        if (d != NULL && d->inc == op->inc) {
            permit_tell(p, dp, d, d->cap, PERMIT_UNDECIDED, now_ms);
        }
        if (is_last && (dp->has_classes || dp->is_put_off)) {
            permit_dirty(p, dp, now_ms);
        }
    }
    if (has_ends && p->has_more_ends) {
        permit_expire(p, now_ms);
    }
}

/* The instances of a limit with `each` are left to the nodes that use them, which report a
 * changed limit within a second. */
static void permit_resource_applied(struct permit_policy *p, const struct cmd_resource_op *op,
                                    uint64_t now_ms)
{
    char key[PERMIT_KEY_BYTES];

    if ((op->kind != KIND_LIMIT && op->kind != KIND_PROVIDER) || op->name.n == 0 ||
        op->name.n > NAME_BYTES_MAX) {
        return;
    }
    for (int m = 0; m < METER_N_; m++) {
        struct permit_demand_pool *dp =
            strmap_get(&p->pools, permit_key(key, op->kind, (enum meter)m, op->name));
        if (dp != NULL) {
            permit_dirty(p, dp, now_ms);
        }
    }
}

void permit_policy_applied(struct permit_policy *p, const struct cmd *c, uint64_t now_ms)
{
    if (c->type == CMD_PERMITS) {
        permit_ops_applied(p, c, now_ms);
    }
    for (size_t i = 0; c->type == CMD_RESOURCES && i < c->resources.n; i++) {
        permit_resource_applied(p, &c->resources.ops[i], now_ms);
    }
    permit_schedule(p, now_ms);
}

/* --- forgetting --- */

/* A node that wants nothing and uses all that it holds is no different from one that is known only
 * from the state. */
static bool permit_may_forget(const struct permit_policy *p, const struct permit_demand_pool *dp,
                              const struct permit_demand *d, uint64_t now_ms)
{
    return permit_silent_ms(p, d->node, d->inc, now_ms) > PERMIT_FORGET_MS ||
           (d->want == 0 && now_ms - d->wished_ms > PERMIT_TIDY_MS &&
            d->used >= permit_size(permit_share_get(p->f, dp->key, d->node, d->inc)));
}

static void permit_tidy(struct permit_policy *p, struct permit_demand_pool *dp, uint64_t now_ms)
{
    LIST_EACH_SAFE (it, &dp->demands) {
        struct permit_demand *d = LIST_ENTRY(it, struct permit_demand, link);
        if (permit_may_forget(p, dp, d, now_ms)) {
            permit_demand_free(d);
        }
    }
    if (list_empty(&dp->demands)) {
        (void)strmap_remove(&p->pools, dp->key);
        permit_pool_free(dp);
    } else {
        list_remove(&dp->tidy);
        list_push_back(&p->tidy, &dp->tidy);
    }
}

void permit_policy_tick(struct permit_policy *p, uint64_t now_ms)
{
    const size_t n = p->pools.n_live / 8 + 1;

    permit_expire(p, now_ms);
    for (size_t i = 0; i < n && i < PERMIT_TIDIES && !list_empty(&p->tidy); i++) {
        permit_tidy(p, LIST_FIRST(&p->tidy, struct permit_demand_pool, tidy), now_ms);
    }
    if (p->pools.n_live == 0) { /* A map does not shrink by itself. */
        strmap_deinit(&p->pools);
        strmap_init(&p->pools);
    }
}
