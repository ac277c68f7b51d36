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

#include "base/check.h"
#include "base/limits.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "raft/policy/permit_policy_i.h"

#define PERMIT_ACTIVE_MS    5000  /* The wishes of a node unheard for longer count no more. */
#define PERMIT_FORGET_MS    60000 /* ... and are forgotten. */
#define PERMIT_BUSY_MS      2000  /* A proposal that has not been applied by then is forgotten. */
#define PERMIT_TIDY_TICKS   10    /* Forgetting looks at every pool, and is never urgent. */
#define PERMIT_DEMAND_BYTES (PERMIT_KEY_BYTES + NAME_BYTES_MAX)

struct permit_seen { /* A share of a life that is over. */
    uint64_t since_ms, round;
};
struct permit_heard {
    uint32_t inc;
    uint64_t ms;
};

struct permit_policy *permit_policy_new(const struct fsm *f, const struct permit_policy_ops *ops,
                                        void *arg, uint64_t now_ms)
{
    struct permit_policy *p = mem_zalloc(sizeof *p);

    p->f = f;
    p->ops = ops;
    p->arg = arg;
    p->began_ms = now_ms;
    strmap_init(&p->pools);
    strmap_init(&p->demands);
    strmap_init(&p->heard);
    strmap_init(&p->seen);
    list_init(&p->dirty);
    return p;
}

static struct slice permit_demand_key(char out[PERMIT_DEMAND_BYTES], struct slice pool,
                                      struct slice node)
{
    ASSERT(pool.n + node.n <= PERMIT_DEMAND_BYTES);
    memcpy(out, pool.p, pool.n);
    memcpy(out + pool.n, node.p, node.n);
    return slice_of(out, pool.n + node.n);
}

static void permit_demand_free(struct permit_demand *d)
{
    list_remove(&d->link);
    mem_free((char *)(uintptr_t)d->node.p);
    mem_free(d->claims);
    mem_free(d->allotments);
    mem_free(d);
}

static void permit_pool_free(struct permit_demand_pool *dp)
{
    LIST_EACH_SAFE (it, &dp->demands) {
        permit_demand_free(LIST_ENTRY(it, struct permit_demand, link));
    }
    list_remove(&dp->dirty);
    mem_free((char *)(uintptr_t)dp->key.p);
    mem_free(dp);
}

void permit_policy_free(struct permit_policy *p)
{
    struct strmap_entry *e;

    if (p == NULL) {
        return;
    }
    for (size_t i = 0; (e = strmap_next(&p->pools, &i)) != NULL;) {
        permit_pool_free(e->value);
    }
    for (size_t i = 0; (e = strmap_next(&p->heard, &i)) != NULL;) {
        mem_free(e->value);
    }
    for (size_t i = 0; (e = strmap_next(&p->seen, &i)) != NULL;) {
        mem_free(e->value);
    }
    strmap_deinit(&p->pools);
    strmap_deinit(&p->demands);
    strmap_deinit(&p->heard);
    strmap_deinit(&p->seen);
    mem_free(p);
}

/* --- demand --- */

static struct permit_demand_pool *permit_demand_pool(struct permit_policy *p, struct slice key)
{
    struct permit_demand_pool *dp = strmap_get(&p->pools, key);

    if (dp == NULL) {
        dp = mem_zalloc(sizeof *dp);
        dp->key = slice_of(mem_strndup(key.p, key.n), key.n);
        list_init(&dp->demands);
        list_init(&dp->dirty);
        (void)strmap_put(&p->pools, key, dp);
    }
    return dp;
}

struct permit_demand *permit_demand(struct permit_policy *p, struct permit_demand_pool *dp,
                                    struct slice node)
{
    char bytes[PERMIT_DEMAND_BYTES];
    const struct slice key = permit_demand_key(bytes, dp->key, node);
    struct permit_demand *d = strmap_get(&p->demands, key);

    if (d == NULL) {
        d = mem_zalloc(sizeof *d);
        d->node = slice_of(mem_strndup(node.p, node.n), node.n);
        d->cap = -1;
        list_push_back(&dp->demands, &d->link);
        (void)strmap_put(&p->demands, key, d);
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
    d->is_older = w->pressure == PERMIT_UNREPORTED;
    permit_note_claims(d, w);
}

static void permit_dirty(struct permit_policy *p, struct permit_demand_pool *dp)
{
    if (list_empty(&dp->dirty)) {
        list_push_back(&p->dirty, &dp->dirty);
    }
    if (!p->armed) {
        p->armed = true;
        p->ops->arm(p->arg, PERMIT_BATCH_MS);
    }
}

static int64_t permit_share_now(const struct permit_policy *p, struct slice pool,
                                const struct permit_demand *d)
{
    return permit_size(permit_share_get(p->f, pool, d->node, d->inc));
}

/* --- answers --- */

static struct permit_grant permit_grant_now(const struct permit_policy *p,
                                            const struct permit_demand_pool *dp,
                                            const struct permit_demand *d)
{
    const struct permit_share *s = permit_share_get(p->f, dp->key, d->node, d->inc);
    const struct permit_pool *pool = permit_pool_get(p->f, dp->key);
    int64_t left = pool != NULL ? pool->limit - permit_held(p->f, dp->key) : 0;

    return (struct permit_grant){.pool = dp->key,
                                 .epoch = s != NULL ? s->epoch : 0,
                                 .ver = s != NULL ? s->ver : fsm_applied(p->f),
                                 .G = s != NULL ? s->G : 0,
                                 .floor = s != NULL ? s->floor : 0,
                                 .cap = d->cap,
                                 .due = PERMIT_UNDECIDED,
                                 .pool_free = left > 0 ? left : 0,
                                 .allotments = d->allotments,
                                 .n_allotments = d->n_allotments};
}

void permit_tell(struct permit_policy *p, struct permit_demand_pool *dp, struct permit_demand *d,
                 int64_t cap, int64_t due, uint64_t now_ms)
{
    struct permit_grant g = permit_grant_now(p, dp, d);
    const struct permit_answer a = {.inc = d->inc, .grants = &g, .n = 1};

    g.cap = cap;
    g.due = due;
    if (d->is_older) { /* It refuses without asking until it is told a higher amount. */
        g.due = !dp->has_classes && d->fair < d->want ? d->due : PERMIT_MAX;
    }
    if (due == PERMIT_POLL && d->polled_ms == 0) {
        d->polled_ms = now_ms;
    }
    d->told_ms = now_ms;
    p->ops->answer(p->arg, d->node, &a);
}

/* Notes contact with a node, unless @inc is not its current incarnation. */
static bool permit_hear(struct permit_policy *p, struct slice node, uint32_t inc, uint64_t now_ms)
{
    const struct member *m = fsm_member(p->f, node);
    struct permit_heard *h = strmap_get(&p->heard, node);

    if (m == NULL || m->inc != inc || inc == 0) {
        return false;
    }
    if (h == NULL) {
        h = mem_zalloc(sizeof *h);
        (void)strmap_put(&p->heard, node, h);
    }
    h->inc = inc;
    h->ms = now_ms;
    return true;
}

static bool permit_awaits_cut(struct permit_policy *p, struct slice node, uint64_t now_ms);

void permit_policy_ask(struct permit_policy *p, const struct permit_ask *a, uint64_t now_ms)
{
    struct permit_grant *grants;
    struct permit_answer answer = {.inc = a->inc, .seq = a->seq};

    if (permit_awaits_cut(p, a->node, now_ms) || !permit_hear(p, a->node, a->inc, now_ms)) {
        return; /* We may be behind, or it is: it asks again. */
    }
    grants = mem_zalloc((a->n + 1) * sizeof *grants);
    for (size_t i = 0; i < a->n; i++) {
        const struct permit_wish *w = &a->wishes[i];
        struct permit_demand_pool *dp;
        struct permit_demand *d;
        if (permit_pool_get(p->f, w->pool) == NULL) { /* Nor is there a share, then. */
            grants[answer.n++] = (struct permit_grant){
                .pool = w->pool, .ver = fsm_applied(p->f), .cap = -1, .due = PERMIT_UNDECIDED};
            continue;
        }
        dp = permit_demand_pool(p, w->pool);
        d = permit_demand(p, dp, a->node);
        d->inc = a->inc;
        permit_note_wish(d, w, now_ms);
        grants[answer.n++] = permit_grant_now(p, dp, d);
        permit_dirty(p, dp);
    }
    answer.grants = grants;
    p->ops->answer(p->arg, a->node, &answer);
    mem_free(grants);
}

/* --- deciding --- */

/* Its last wish stands while the node is heard. */
bool permit_is_active(const struct permit_policy *p, const struct permit_demand *d, uint64_t now_ms)
{
    const struct permit_heard *h = strmap_get(&p->heard, d->node);

    return h != NULL && h->inc == d->inc && now_ms - h->ms <= PERMIT_ACTIVE_MS;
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

void permit_policy_flush(struct permit_policy *p, uint64_t now_ms)
{
    struct permit_batch b = {.cmd = {.type = CMD_PERMITS}};
    struct list all;

    p->armed = false;
    b.ops = mem_alloc(PERMIT_OPS_MAX * sizeof *b.ops);
    b.cmd.permits.ops = b.ops;
    list_init(&all);
    list_splice_back(&all, &p->dirty);
    while (!list_empty(&all)) {
        struct permit_demand_pool *dp = LIST_FIRST(&all, struct permit_demand_pool, dirty);
        list_remove(&dp->dirty);
        dp->is_put_off = dp->busy_ms != 0 && now_ms - dp->busy_ms < PERMIT_BUSY_MS;
        if (!dp->is_put_off) {
            permit_decide(p, dp, &b, now_ms);
        }
    }
    permit_submit(p, &b);
    mem_free(b.ops);
}

void permit_policy_applied(struct permit_policy *p, const struct cmd *c, uint64_t now_ms)
{
    for (size_t i = 0; c->type == CMD_PERMITS && i < c->permits.n; i++) {
        const struct permit_op *op = &c->permits.ops[i];
        struct permit_demand_pool *dp = strmap_get(&p->pools, op->pool);
        const bool is_last = i + 1 == c->permits.n || !slice_eq(op[1].pool, op->pool);
        char key[PERMIT_DEMAND_BYTES];
        struct permit_demand *d;
        if (op->what == PERMIT_MOVE) { /* The node has a share before its first wish. */
            (void)permit_hear(p, op->node, op->inc, now_ms);
        }
        if (dp == NULL) {
            continue;
        }
        dp->busy_ms = 0;
        d = strmap_get(&p->demands, permit_demand_key(key, dp->key, op->node));
        if (d != NULL && d->inc == op->inc) {
            permit_tell(p, dp, d, d->cap, PERMIT_UNDECIDED, now_ms);
        }
        if (is_last && (dp->has_classes || dp->is_put_off)) {
            permit_dirty(p, dp);
        }
    }
    if (c->type == CMD_RESOURCES) { /* Limits may have changed. */
        struct strmap_entry *e;
        for (size_t i = 0; (e = strmap_next(&p->pools, &i)) != NULL;) {
            permit_dirty(p, e->value);
        }
    }
}

/* --- what silent nodes and lives that are over hold --- */

static uint64_t permit_wait_ms(const struct permit_pool *pool, bool lives)
{
    uint64_t ms = (uint64_t)permit_window_ms(pool->meter) +
                  (lives ? PERMIT_TTL_MS + PERMIT_SLACK_MS : PERMIT_REGISTER_MS);

    return ms + ms * 2 * PERMIT_DRIFT_PPM / 1000000 + 1;
}

/* Since when this share could not be used any more; a life that is over since we first saw it. */
static uint64_t permit_since(struct permit_policy *p, const struct permit_share *s, bool lives,
                             struct slice node, uint64_t now_ms)
{
    struct slice name = permit_share_name(s);
    const struct permit_heard *h = strmap_get(&p->heard, node);
    struct permit_seen *seen;

    if (lives) {
        return h != NULL && h->inc == s->inc ? h->ms : p->began_ms;
    }
    seen = strmap_get(&p->seen, name);
    if (seen == NULL) {
        seen = mem_zalloc(sizeof *seen);
        seen->since_ms = now_ms;
        (void)strmap_put(&p->seen, name, seen);
    }
    seen->round = p->round;
    return seen->since_ms;
}

/* Whether the share is to be cut or closed. */
static bool permit_is_due(struct permit_policy *p, const struct permit_share *s, bool lives,
                          struct slice node, uint64_t now_ms)
{
    const struct permit_pool *pool;
    uint64_t silent_ms;

    if (lives && s->G - s->R == s->floor) {
        return false;
    }
    silent_ms = now_ms - permit_since(p, s, lives, node, now_ms);
    pool = lives && silent_ms <= PERMIT_TTL_MS ? NULL : permit_pool_get(p->f, s->pool);
    /* Its requests may still run, so slots are cut only when the node is given up for lost. */
    return pool != NULL && silent_ms > permit_wait_ms(pool, lives) &&
           (!lives || pool->meter != METER_CONCURRENCY || fsm_member(p->f, node)->fenced);
}

/* The cut may be in the log already. A reply would let the node use permits that go to others. */
static bool permit_awaits_cut(struct permit_policy *p, struct slice node, uint64_t now_ms)
{
    const struct permit_heard *h = strmap_get(&p->heard, node);
    const struct permit_share *s = NULL;

    if (now_ms - (h != NULL ? h->ms : p->began_ms) <= PERMIT_TTL_MS + PERMIT_SLACK_MS) {
        return false;
    }
    while ((s = permit_share_any(p->f, s)) != NULL) {
        bool lives;
        if (slice_eq(permit_share_owner(p->f, s, &lives), node) && lives &&
            permit_is_due(p, s, true, node, now_ms)) {
            return true;
        }
    }
    return false;
}

static void permit_forget_old(struct permit_policy *p, uint64_t now_ms)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&p->heard, &i)) != NULL;) {
        if (fsm_member(p->f, slice_of(e->key, e->key_n)) == NULL) {
            mem_free(strmap_remove(&p->heard, slice_of(e->key, e->key_n)));
        }
    }
    for (size_t i = 0; (e = strmap_next(&p->pools, &i)) != NULL;) {
        struct permit_demand_pool *dp = e->value;
        LIST_EACH_SAFE (it, &dp->demands) {
            struct permit_demand *d = LIST_ENTRY(it, struct permit_demand, link);
            const struct permit_heard *h = strmap_get(&p->heard, d->node);
            bool idle = d->want == 0 && permit_share_now(p, dp->key, d) == 0;
            if (idle || h == NULL || now_ms - h->ms > PERMIT_FORGET_MS) {
                char key[PERMIT_DEMAND_BYTES];
                (void)strmap_remove(&p->demands, permit_demand_key(key, dp->key, d->node));
                permit_demand_free(d);
            }
        }
        if (list_empty(&dp->demands)) {
            (void)strmap_remove(&p->pools, dp->key);
            permit_pool_free(dp);
        }
    }
    for (size_t i = 0; (e = strmap_next(&p->seen, &i)) != NULL;) {
        struct permit_seen *seen = e->value;
        if (seen->round != p->round) { /* The share is gone. */
            (void)strmap_remove(&p->seen, slice_of(e->key, e->key_n));
            mem_free(seen);
        }
    }
}

void permit_policy_tick(struct permit_policy *p, uint64_t now_ms)
{
    struct permit_batch b = {.cmd = {.type = CMD_PERMITS}};
    const struct permit_share *s = NULL;

    p->round++;
    b.ops = mem_alloc(PERMIT_OPS_MAX * sizeof *b.ops);
    b.cmd.permits.ops = b.ops;
    while ((s = permit_share_any(p->f, s)) != NULL) {
        bool lives;
        const struct slice node = permit_share_owner(p->f, s, &lives);
        if (permit_is_due(p, s, lives, node, now_ms)) {
            permit_add(p, &b,
                       &(struct permit_op){.what = lives ? PERMIT_CUT : PERMIT_CLOSE,
                                           .pool = s->pool,
                                           .node = node,
                                           .inc = s->inc,
                                           .ver = s->ver});
        }
    }
    permit_submit(p, &b);
    mem_free(b.ops);
    if (p->round % PERMIT_TIDY_TICKS == 0) {
        permit_forget_old(p, now_ms);
    }
}
