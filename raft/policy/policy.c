/* SYNCs in, batches into the log, replies out.
 *
 *   policy_sync() -> pending -> policy_flush(): one BATCH -> the log -> policy_applied(): replies
 *
 * A batch is the reports of all pending SYNCs, in order, each with its grant; then, with number 0,
 * grants to waiters, which may use what the reports before them returned. Replies are made from the
 * state after apply, so they say what is, whoever proposed it. When a batch is lost with the
 * leadership, so is the policy; nodes repeat themselves to the next leader. */
#include "raft/policy/policy.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/plant.h"
#include "raft/policy/policy_i.h"
#include "raft/state/approvals/budget_request.h"
#include "raft/state/child/child_tree.h"
#include "raft/state/credit/credit.h"

#define POLICY_CMD_BYTES  (CMD_BYTES_MAX / 2) /* A command is closed when it may be larger. */
#define POLICY_ITEM_BYTES 96
#define POLICY_CELL_BYTES 104 /* And its texts. */
#define POLICY_RETRY_MS   50
#define POLICY_TIMED_MAX \
    1024 /* Accounts that one tick tells. All users' grants may end together. */

struct policy *policy_new(const struct fsm *f, const struct policy_ops *ops, void *arg)
{
    struct policy *p = mem_zalloc(sizeof *p);

    p->f = f;
    p->ops = ops;
    p->arg = arg;
    p->inherited_ms = fsm_now_ms(f);
    list_init(&p->pending);
    list_init(&p->waiting);
    list_init(&p->returns);
    list_init(&p->borrowers);
    list_init(&p->timed);
    list_init(&p->tickets);
    strmap_init(&p->accts);
    strmap_init(&p->nodes);
    strmap_init(&p->demands);
    return p;
}

static void policy_drop_pending(struct policy *p)
{
    LIST_EACH_SAFE (it, &p->pending) {
        struct policy_pending *s = LIST_ENTRY(it, struct policy_pending, link);
        list_remove(&s->link);
        arena_deinit(&s->arena);
        mem_free(s);
    }
    p->n_pending = 0;
}

void policy_free(struct policy *p)
{
    struct strmap_entry *e;

    if (p == NULL) {
        return;
    }
    policy_drop_pending(p);
    policy_tickets_drop(p);
    for (size_t i = 0; (e = strmap_next(&p->accts, &i)) != NULL;) {
        policy_acct_free(p, e->value);
    }
    for (size_t i = 0; (e = strmap_next(&p->nodes, &i)) != NULL;) {
        policy_node_free(p, e->value);
    }
    strmap_deinit(&p->accts);
    strmap_deinit(&p->nodes);
    strmap_deinit(&p->demands);
    mem_free(p);
}

/* Before our first own entry is applied we may not know all that earlier leaders granted: the
 * ledger would clip, but a fenced node could be answered as if it were not. */
static void policy_be_ready(struct policy *p, uint64_t now_ms)
{
    struct cmd c = {.type = CMD_NOOP};
    struct buf b;

    if (p->is_ready || (p->noop_sent && now_ms - p->noop_ms < POLICY_NOOP_MS)) {
        return;
    }
    if (p->token[0] == 0) { /* Any of the tries will do, however slow commits are. */
        (void)snprintf(p->token, sizeof p->token, "policy %" PRIx64 " %" PRIx64, fsm_applied(p->f),
                       now_ms);
    }
    c.origin = slice_str(p->token);
    buf_init(&b, 256);
    if (cmd_encode(&c, &b) == 0) {
        p->noop_sent = p->ops->submit(p->arg, buf_slice(&b)) == 0;
        p->noop_ms = now_ms;
    }
    buf_deinit(&b);
}

/* --- replies --- */

static void policy_refuse(struct policy *p, struct slice node, uint64_t seq)
{
    const struct member *m = fsm_member(p->f, node);
    struct sync_reply r = {
        .status = Q_EPERM, .inc = m != NULL ? m->inc : 0, .seq = seq, .now_ms = fsm_now_ms(p->f)};

    p->ops->reply(p->arg, node, &r);
}

/* The ledger has closed that incarnation, for certain. One that is newer than ours may have been
 * registered by an entry that this node applies a little later than the node itself: it goes into
 * the batch, which stands behind that entry in the log. */
static bool policy_closed(const struct policy *p, struct slice node, uint32_t inc)
{
    const struct member *m = fsm_member(p->f, node);

    return m != NULL && !PLANTED(no_incarnation) &&
           (inc < m->inc || (inc == m->inc && m->fenced && !m->may_resume));
}

static bool policy_current(const struct policy *p, struct slice node, uint32_t inc)
{
    const struct member *m = fsm_member(p->f, node);

    return m != NULL && m->inc == inc && inc > 0 && !m->fenced;
}

/* Notes that the amount of @acct changes at @at_ms, unless that is 0. Before a distant time, a
 * node will have reported again or been forgotten. */
static void policy_expect(struct policy *p, uint64_t acct, int64_t at_ms)
{
    const int64_t in_ms = at_ms - fsm_now_ms(p->f);
    struct policy_acct *a = in_ms > 0 && in_ms <= 2 * (int64_t)POLICY_FORGET_MS
                                ? strmap_get(&p->accts, slice_of((const char *)&acct, sizeof acct))
                                : NULL;

    if (a != NULL && (list_empty(&a->timed_link) || at_ms < a->changes_ms)) {
        a->changes_ms = at_ms;
        list_remove(&a->timed_link);
        list_push_back(&p->timed, &a->timed_link);
    }
}

static void policy_grant_now(struct policy *p, const struct account_view *v, struct slice node,
                             uint32_t inc, struct sync_grant *g)
{
    struct account_node lease = {.G = 0};

    (void)fsm_lease(p->f, v->acct, v->wid, node, inc, &lease);
    *g = account_policy_grant(p->f, v, lease.G);
    g->flags |= policy_demand_waits(p, v->acct, node) ? SYNC_EXHAUSTED : 0u;
    g->flags |= lease.revoked > 0 ? SYNC_REVOKED : 0u;
    g->keep = policy_is_gateway(p, node) ? 0 : policy_ample(p, v);
    policy_pool_note(p, v);
    policy_expect(p, v->acct, v->override_until_ms);
    policy_expect(p, v->acct, v->changes_at_ms);
}

/* One or two grants for an item: of an earlier window its G and SYNC_ROLLED, and the present
 * window. */
static size_t policy_grants_of(struct policy *p, const struct cmd_sync *s,
                               const struct cmd_sync_item *it, struct sync_grant *out)
{
    struct account_node lease = {.G = 0};
    struct account_view v;
    size_t n = 0;

    if (fsm_account_by_id(p->f, it->acct, &v) != 0) {
        out[0] = (struct sync_grant){
            .acct = it->acct, .wid = it->wid, .flags = SYNC_FROZEN, .win_left_ms = -1};
        return 1;
    }
    if (it->wid != v.wid) {
        (void)fsm_lease(p->f, it->acct, it->wid, s->node, s->inc, &lease);
        out[n++] =
            (struct sync_grant){.acct = it->acct,
                                .wid = it->wid,
                                .G = lease.G,
                                .flags = SYNC_ROLLED | (lease.revoked > 0 ? SYNC_REVOKED : 0u),
                                .win_left_ms = 0};
    }
    if (!v.pending) { /* Else there is no window to speak of yet. */
        policy_grant_now(p, &v, s->node, s->inc, &out[n++]);
    }
    return n;
}

static void policy_answer(struct policy *p, const struct cmd_sync *s)
{
    struct sync_reply r = {.inc = s->inc, .seq = s->seq, .now_ms = fsm_now_ms(p->f)};
    const struct member *m = fsm_member(p->f, s->node);

    if (m != NULL && m->inc == s->inc && m->may_resume) {
        return; /* A refusal would end the incarnation, which its next SYNC resumes. */
    }
    if (m == NULL || !policy_current(p, s->node, s->inc)) {
        policy_refuse(p, s->node, s->seq);
        return;
    }
    if (s->seq == 0 && s->n_items == 0) {
        return; /* A part of a large SYNC. */
    }
    r.resumes = m->resumes;
    r.grants = mem_alloc((2 * s->n_items + 1) * sizeof *r.grants);
    for (size_t i = 0; i < s->n_items; i++) {
        r.n_grants += policy_grants_of(p, s, &s->items[i], &r.grants[r.n_grants]);
    }
    p->ops->reply(p->arg, s->node, &r);
    mem_free(r.grants);
}

/* --- SYNCs in --- */

static void policy_copy(struct policy_pending *s, const struct sync_req *r)
{
    s->r = *r;
    s->r.node = arena_slice(&s->arena, r->node);
    s->r.items = arena_dup(&s->arena, r->items, r->n_items * sizeof *r->items);
    s->r.tickets = arena_dup(&s->arena, r->tickets, r->n_tickets * sizeof *r->tickets);
    s->r.cells = arena_dup(&s->arena, r->cells, r->n_cells * sizeof *r->cells);
    for (size_t i = 0; i < r->n_cells; i++) {
        usage_dims_keep(&s->r.cells[i].dims, &s->arena);
    }
}

bool policy_sync(struct policy *p, const struct sync_req *r, uint64_t now_ms)
{
    struct policy_pending *s;
    struct policy_node *n;

    if (r->n_items > SYNC_ITEMS_MAX || r->n_cells > SYNC_CELLS_MAX ||
        r->n_tickets > SYNC_TICKETS_MAX || p->n_pending >= POLICY_PENDING_MAX) {
        return false;
    }
    if (p->is_ready && policy_closed(p, r->node, r->inc)) {
        policy_refuse(p, r->node, r->seq);
        return false;
    }
    n = policy_node_heard(p, r->node, now_ms);
    s = mem_zalloc(sizeof *s);
    s->repeated = n->inc == r->inc && r->seq <= n->seq;
    n->seq = s->repeated ? n->seq : r->seq;
    n->inc = r->inc;
    arena_init(&s->arena, NULL);
    policy_copy(s, r);
    list_push_back(&p->pending, &s->link);
    p->n_pending++;
    policy_be_ready(p, now_ms);
    return policy_schedule_sync(p, r, now_ms);
}

/* --- batches out --- */

static void policy_batch_submit(struct policy_batch *b)
{
    struct cmd c = {.type = CMD_BATCH};
    struct buf out;

    if (b->rv == 0 && (b->n > 0 || b->n_fence > 0)) {
        c.batch.syncs = b->syncs;
        c.batch.n_syncs = b->n;
        c.batch.fence = b->fence;
        c.batch.n_fence = b->n_fence;
        buf_init(&out, CMD_BYTES_MAX);
        b->rv = cmd_encode(&c, &out);
        if (b->rv == 0) {
            b->rv = b->p->ops->submit(b->p->arg, buf_slice(&out));
            b->is_proposed = b->is_proposed || b->rv == 0;
        }
        buf_deinit(&out);
    }
    b->n = b->n_fence = b->bytes = 0;
}

static size_t policy_sync_bytes(const struct cmd_sync *s)
{
    size_t n = 64 + s->node.n + s->n_items * POLICY_ITEM_BYTES;

    for (size_t i = 0; i < s->n_cells; i++) {
        n += POLICY_CELL_BYTES + usage_dims_bytes(&s->cells[i].dims);
    }
    return n;
}

void policy_batch_add(struct policy_batch *b, const struct cmd_sync *s)
{
    size_t bytes = policy_sync_bytes(s);

    if (!b->hold && b->n > 0 && b->bytes + bytes > POLICY_CMD_BYTES) {
        policy_batch_submit(b);
    }
    if (b->n == b->alloc) {
        b->alloc = b->alloc == 0 ? 16 : b->alloc * 2;
        b->syncs = mem_realloc(b->syncs, b->alloc * sizeof *b->syncs);
    }
    b->syncs[b->n++] = *s;
    b->bytes += bytes;
}

/* Returns of this batch can be granted again in it, by an entry after all reports. */
static void policy_count_returns(struct policy *p, uint64_t now_ms)
{
    struct account_view v;
    i128 known;

    LIST_EACH (it, &p->pending) {
        const struct policy_pending *s = LIST_ENTRY(it, struct policy_pending, link);
        for (size_t i = 0; i < s->r.n_items && policy_current(p, s->r.node, s->r.inc); i++) {
            const struct sync_item *item = &s->r.items[i];
            if (policy_item_returns(p, &s->r, item, &v, &known)) {
                struct policy_acct *a = policy_acct(p, item->acct);
                policy_returned(p, a, policy_demand(p, a, s->r.node, s->r.inc, now_ms), item->R,
                                known);
            }
        }
    }
}

/* A grant that is not in the node's own report: number 0. */
static void policy_extra(struct policy_batch *later, struct arena *arena, struct slice node,
                         uint32_t inc, uint64_t acct, uint32_t wid, i128 g, bool busy)
{
    struct cmd_sync s = {.node = arena_slice(arena, node), .inc = inc, .n_items = 1};

    s.items = arena_zalloc(arena, sizeof *s.items);
    s.items[0] = (struct cmd_sync_item){.acct = acct, .wid = wid, .g = g, .busy = busy};
    policy_batch_add(later, &s);
}

/* What a node has neither settled, returned nor free is reserved by its requests. */
static bool policy_is_busy(const struct policy *p, const struct sync_req *r,
                           const struct sync_item *it)
{
    struct account_node lease;

    return it->need > 0 ||
           (it->gross > 0 && fsm_lease(p->f, it->acct, it->wid, r->node, r->inc, &lease) &&
            lease.G - it->S - it->R > it->free);
}

static void policy_batch_item(struct policy *p, const struct policy_pending *s, size_t i,
                              struct cmd_sync_item *out, struct policy_batch *later,
                              struct arena *arena, uint64_t now_ms)
{
    const struct sync_item *it = &s->r.items[i];
    struct account_view v;
    i128 g = 0;

    *out = (struct cmd_sync_item){.acct = it->acct,
                                  .wid = it->wid,
                                  .S = it->S,
                                  .R = it->R,
                                  .O = it->O,
                                  .unsure = it->unsure,
                                  .doubt = it->doubt,
                                  .refused = it->refused,
                                  .busy = policy_is_busy(p, &s->r, it)};
    if (s->repeated || fsm_account_by_id(p->f, it->acct, &v) != 0) {
        return;
    }
    if (it->wid == v.wid || it->ask > 0) {
        g = policy_decide(p, &v, s->r.node, s->r.inc, it, now_ms);
    }
    if (g > 0 && (it->wid != v.wid || policy_acct(p, it->acct)->returned > 0)) {
        policy_extra(later, arena, s->r.node, s->r.inc, it->acct, v.wid, g, out->busy);
    } else {
        out->g = g;
    }
}

/* One pending SYNC; more cells than fit go before it as parts that nobody answers. */
static void policy_batch_sync(struct policy *p, const struct policy_pending *s,
                              struct policy_batch *b, struct policy_batch *later,
                              struct arena *arena, uint64_t now_ms)
{
    struct cmd_sync out = {.node = s->r.node, .inc = s->r.inc};
    size_t done = 0;

    if (policy_closed(p, s->r.node, s->r.inc)) {
        policy_refuse(p, s->r.node, s->r.seq);
        return;
    }
    while (s->r.n_cells - done > CMD_PART_SYNC_CELLS) {
        out.cells = s->r.cells + done;
        out.n_cells = CMD_PART_SYNC_CELLS;
        policy_batch_add(b, &out);
        done += CMD_PART_SYNC_CELLS;
    }
    out.cells = s->r.cells + done;
    out.n_cells = s->r.n_cells - done;
    out.seq = s->r.seq;
    out.n_items = s->r.n_items;
    out.items = arena_alloc(arena, (out.n_items + 1) * sizeof *out.items);
    for (size_t i = 0; i < s->r.n_items; i++) {
        policy_batch_item(p, s, i, &out.items[i], later, arena, now_ms);
    }
    policy_batch_add(b, &out);
    if (!s->repeated) {
        policy_tickets_seen(p, &s->r, now_ms);
    }
}

static void policy_batch_waiters(struct policy *p, struct policy_batch *later, struct arena *arena,
                                 uint64_t now_ms)
{
    struct policy_demand *d;
    i128 g;

    LIST_EACH_SAFE (it, &p->waiting) {
        struct policy_acct *a = LIST_ENTRY(it, struct policy_acct, link);
        while ((d = policy_serve(p, a, now_ms, &g)) != NULL) {
            policy_extra(later, arena, d->node, d->inc, a->id, d->wid, g, true);
            policy_propose(p, a, d, g, now_ms);
            a->waiters_turn = false;
            if (d->need_left > 0) {
                break; /* It got a part: the rest must come first. */
            }
        }
    }
}

static void policy_returns_over(struct policy *p)
{
    LIST_EACH_SAFE (it, &p->returns) {
        struct policy_acct *a = LIST_ENTRY(it, struct policy_acct, got_back);
        a->returned = 0;
        list_remove(&a->got_back);
    }
}

static void policy_build(struct policy *p, uint64_t now_ms)
{
    struct policy_batch b = {.p = p}, later = {.p = p, .hold = true};
    struct arena arena;

    arena_init(&arena, NULL);
    policy_count_returns(p, now_ms);
    policy_batch_fences(p, &b, &arena);
    LIST_EACH (it, &p->pending) {
        policy_batch_sync(p, LIST_ENTRY(it, struct policy_pending, link), &b, &later, &arena,
                          now_ms);
    }
    policy_tickets_serve(p, &later, &arena, now_ms);
    policy_batch_waiters(p, &later, &arena, now_ms);
    for (size_t i = 0; i < later.n; i++) {
        policy_batch_add(&b, &later.syncs[i]);
    }
    policy_batch_submit(&b);
    if (b.is_proposed) {
        p->batch_ms = now_ms;
        p->is_in_flight = true;
        p->has_returns = !list_empty(&p->returns);
    }
    policy_returns_over(p);
    mem_free(b.syncs);
    mem_free(later.syncs);
    arena_deinit(&arena);
}

void policy_flush(struct policy *p, uint64_t now_ms)
{
    p->armed = p->is_awaited = false;
    policy_be_ready(p, now_ms);
    if (!p->is_ready) {
        policy_arm(p, POLICY_RETRY_MS, now_ms);
        return;
    }
    policy_expire_waiters(p, now_ms);
    policy_tickets_expire(p, now_ms);
    policy_build(p, now_ms);
    policy_drop_pending(p);
    LIST_EACH (it, &p->waiting) {
        policy_recall(p, LIST_ENTRY(it, struct policy_acct, link), 0, now_ms);
    }
    policy_tickets_recall(p, now_ms);
    if (!list_empty(&p->waiting) || !list_empty(&p->tickets)) {
        policy_arm(p, POLICY_RECALL_MS, now_ms);
    }
}

/* --- applied --- */

static void policy_applied_batch(struct policy *p, const struct cmd *c, uint64_t now_ms)
{
    for (size_t i = 0; i < c->batch.n_syncs; i++) {
        const struct cmd_sync *s = &c->batch.syncs[i];
        for (size_t k = 0; k < s->n_items; k++) {
            if (s->items[k].g > 0) {
                policy_granted(p, s->items[k].acct, s->node, s->inc, s->items[k].wid, s->items[k].g,
                               now_ms);
            }
        }
    }
    /* Every reply reflects the whole batch. A node that got the reply to an earlier SYNC first
     * would subtract the costs of its later ones again (slot_heard()). */
    for (size_t i = c->batch.n_syncs; i-- > 0;) {
        if (c->batch.syncs[i].seq != 0) {
            policy_answer(p, &c->batch.syncs[i]);
        }
    }
    for (size_t i = 0; i < c->batch.n_syncs; i++) {
        if (c->batch.syncs[i].seq == 0) {
            policy_answer(p, &c->batch.syncs[i]);
        }
    }
}

/* After a refund, or a change of a limit or of what was spent, nodes that know the account hear of
 * it at once, so that nobody goes on refusing by what was true before. */
void policy_tell_account(struct policy *p, uint64_t acct)
{
    struct account_view v;
    const struct policy_acct *a;
    struct sync_grant g;

    if (fsm_account_by_id(p->f, acct, &v) != 0 || v.pending) {
        return;
    }
    if (v.is_pool) {
        policy_pool_tell(p, acct);
    }
    a = strmap_get(&p->accts, slice_of((const char *)&v.acct, sizeof v.acct));
    if (a == NULL) {
        return;
    }
    LIST_EACH (it, &a->demands) {
        const struct policy_demand *d = LIST_ENTRY(it, struct policy_demand, link);
        struct sync_reply r = {
            .inc = d->inc, .now_ms = fsm_now_ms(p->f), .grants = &g, .n_grants = 1};
        if (policy_current(p, d->node, d->inc)) {
            r.resumes = fsm_member(p->f, d->node)->resumes;
            policy_grant_now(p, &v, d->node, d->inc, &g);
            p->ops->reply(p->arg, d->node, &r);
        }
    }
}

/* A node that holds credit of a dormant account may have been silent about it for long. */
static void policy_meet_holders(struct policy *p, const struct account_view *v, uint64_t now_ms)
{
    struct account_node *nodes = mem_alloc((MEMBERS_MAX + GATEWAYS_MAX) * sizeof *nodes);
    const size_t n = fsm_account_holders(p->f, v->acct, nodes, MEMBERS_MAX + GATEWAYS_MAX);

    for (size_t i = 0; i < n; i++) {
        if (policy_current(p, nodes[i].node, nodes[i].inc)) {
            (void)policy_demand(p, policy_acct(p, v->acct), nodes[i].node, nodes[i].inc, now_ms);
        }
    }
    mem_free(nodes);
}

/* A node that opens an account and gets no credit refuses requests before its first SYNC arrives.
 * It is no holder, but must also hear of a top-up. */
static void policy_meet_opener(struct policy *p, const struct cmd_open *open, uint64_t now_ms)
{
    struct arena arena;

    arena_init(&arena, NULL);
    for (const struct cmd_open_item *it = open->items; it < open->items + open->n; it++) {
        struct account_node lease;
        struct account_view v;

        if (it->kind == KIND_BUDGET &&
            fsm_account_by_budget(p->f, fsm_each_name(&arena, it->name, it->value), &v) == 0 &&
            (!fsm_lease(p->f, v.acct, v.wid, open->node, open->inc, &lease) || lease.G == 0)) {
            (void)policy_demand(p, policy_acct(p, v.acct), open->node, open->inc, now_ms);
        }
    }
    arena_deinit(&arena);
}

void policy_tell_budget(struct policy *p, struct slice budget, uint64_t now_ms)
{
    struct account_view v;

    if (fsm_account_by_budget(p->f, budget, &v) != 0) {
        return;
    }
    if (v.is_pool) {
        policy_pool_note_all(p, v.acct);
    }
    if (v.is_pool && account_free(&v) < 0) {
        policy_pool_press(p, v.acct, 0, now_ms);
    }
    if (v.held > 0 && account_policy_of(&v)->is_numerous) {
        policy_meet_holders(p, &v, now_ms);
    }
    policy_tell_account(p, v.acct);
}

static void policy_tell_approval(struct policy *p, const struct cmd_budget_request *c,
                                 uint64_t now_ms)
{
    struct budget_request r;
    struct arena a;

    if (c->what == CMD_BUDGET_STEP) {
        arena_init(&a, NULL);
        policy_tell_budget(p, c->value.n > 0 ? fsm_each_name(&a, c->budget, c->value) : c->budget,
                           now_ms);
        arena_deinit(&a);
    } else if (c->what == BUDGET_REQUEST_APPROVED &&
               budget_request_get(fsm_budget_requests(p->f), fsm_now_ms(p->f), c->id, &r)) {
        policy_tell_budget(p, r.budget, now_ms);
    }
}

static void policy_tell_changes(struct policy *p, const struct cmd *c, uint64_t now_ms)
{
    size_t n_refunded;
    const uint64_t *refunded = fsm_refunded(p->f, &n_refunded);

    for (size_t i = 0; i < n_refunded; i++) {
        policy_tell_account(p, refunded[i]);
    }
    if (c->type == CMD_ADJUST) {
        struct arena a;

        arena_init(&a, NULL);
        policy_tell_budget(p, c->adjust.budget, now_ms);
        if (c->adjust.what == CMD_ADJUST_TRANSFER) {
            policy_tell_budget(p, c->adjust.to, now_ms);
        }
        for (size_t i = 0; i < c->adjust.n_imports; i++) {
            const struct cmd_import *it = &c->adjust.imports[i];
            policy_tell_budget(
                p, it->value.n > 0 ? fsm_each_name(&a, it->budget, it->value) : it->budget, now_ms);
        }
        arena_deinit(&a);
    }
    if (c->type == CMD_BUDGET_REQUEST) {
        policy_tell_approval(p, &c->budget_request, now_ms);
    }
    for (size_t i = 0; c->type == CMD_RESOURCES && i < c->resources.n; i++) {
        if (c->resources.ops[i].kind == KIND_BUDGET) {
            policy_tell_budget(p, c->resources.ops[i].name, now_ms);
        }
    }
}

void policy_applied(struct policy *p, uint64_t index, const struct cmd *c, uint64_t now_ms)
{
    (void)index;
    if (c->type == CMD_OPEN && p->is_ready && policy_current(p, c->open.node, c->open.inc)) {
        policy_meet_opener(p, &c->open, now_ms);
    }
    if (c->type == CMD_OPEN || c->type == CMD_EACH || policy_credit_is_first_request(c)) {
        policy_calendars(p, now_ms); /* The first user of a time zone waits for its calendar. */
        return; /* It frees nothing, and there are too many to look at all waiters after each. */
    }
    if (c->type == CMD_NOOP && p->noop_sent && slice_eq(c->origin, slice_str(p->token))) {
        p->is_ready = true;
        if (p->n_pending > 0) {
            policy_hurry(p, now_ms);
        }
    }
    if (c->type == CMD_REGISTER && policy_current(p, c->reg.node, c->reg.inc)) {
        (void)policy_node_heard(p, c->reg.node, now_ms); /* Its first SYNC may follow a tick. */
    }
    if (c->type == CMD_BATCH && p->is_ready) {
        p->is_in_flight = false;
        policy_applied_batch(p, c, now_ms);
    }
    if (p->is_ready) {
        policy_tell_changes(p, c, now_ms);
    }
    if (c->type == CMD_RESOURCES) {
        policy_calendars(p, now_ms);
    }
    policy_schedule_applied(p, c, now_ms);
}

/* A quiet node reports rarely, and would go on spending a grant or an override that has ended. */
static void policy_tell_timed(struct policy *p)
{
    size_t n = 0;

    LIST_EACH_SAFE (it, &p->timed) {
        const struct policy_acct *a = LIST_ENTRY(it, struct policy_acct, timed_link);

        if (a->changes_ms <= fsm_now_ms(p->f) && n++ < POLICY_TIMED_MAX) {
            list_remove(it);
            policy_tell_account(p, a->id);
        }
    }
}

void policy_tick(struct policy *p, uint64_t now_ms)
{
    policy_be_ready(p, now_ms);
    if (!p->is_ready) {
        return;
    }
    if (policy_nodes_look(p, now_ms)) {
        policy_arm(p, POLICY_BATCH_MS, now_ms);
    }
    policy_forget_old(p, now_ms);
    policy_tell_timed(p);
    policy_credit_tick(p, now_ms);
    policy_calendars(p, now_ms);
}
