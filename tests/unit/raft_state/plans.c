/* The world with grants, transfers, rollover and a pool: its operator and its oracle. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/state/pool/ledger_pool.h"
#include "tests/unit/raft_state/world_i.h"

static void plans_apply(struct world *w, struct cmd *c)
{
    (void)kit_apply(&w->k, c);
    plans_applied(w, c);
}

void plans_start(struct world *w)
{
    struct plan_change changes[PLAN_BUDGETS];
    struct cmd_resource_op ops[PLAN_BUDGETS];

    plan_book_init(&w->book, &w->rng, 1, true);
    for (size_t i = 0; i < NODES; i++) {
        (void)kit_apply(&w->k, &(struct cmd){.type = CMD_MEMBER,
                                             .member = {.name = slice_str(w->nodes[i].name),
                                                        .raft_id = i + 1,
                                                        .peer_addr = SLICE("127.0.0.1:8082"),
                                                        .level = LEVEL_POOLS}});
    }
    (void)kit_apply(&w->k, &(struct cmd){.type = CMD_GATE, .gate.level = LEVEL_POOLS});
    assert_int_equal(kit_put(&w->k, KIND_TEAM, "t0", "{}") | kit_put(&w->k, KIND_TEAM, "t1", "{}"),
                     0);
    for (int i = 0; i < PLAN_BUDGETS; i++) {
        plan_book_put(&w->book, i, 20, &changes[i]);
        ops[i] = changes[i].op;
    }
    plans_apply(w, &(struct cmd){.type = CMD_RESOURCES, .resources = {ops, PLAN_BUDGETS}});
    assert_int_equal(w->k.res.status, 0);
}

void plans_applied(struct world *w, const struct cmd *c)
{
    struct account_view pool;
    i128 borrowed = 0;

    plan_book_applied(&w->book, w->k.f, c);
    if (fsm_account_by_budget(w->k.f, SLICE("pool"), &pool) != 0 ||
        w->book.of[0].hours != w->book.of[PLAN_POOL].hours) {
        return;
    }
    for (uint64_t acct = 1; acct <= PLAN_MEMBERS; acct++) {
        borrowed += ledger_pool_borrowed(w->k.f, acct, pool.wid);
    }
    if (borrowed != pool.posted) {
        w->broken = "the pool counts something else than its members have borrowed";
    }
}

void plans_billed(struct world *w, const struct slot *s, i128 cost)
{
    plan_book_bill(&w->book, (int)s->acct - 1, s->wid, cost);
    w->broken = w->broken != NULL || cost == 0 ? w->broken : plan_book_check(&w->book);
}

/* The leader serves a waiter. It gets less only if the own amount is gone, and the cap or the pool
 * too. */
static void plans_serve(struct world *w, int member, const struct node *n)
{
    const struct account_view was = kit_view(&w->k, plan_names[member]);
    const struct member *m = fsm_member(w->k.f, slice_str(n->name));
    const i128 need = 1 + (i128)rng_below(&w->rng, 12);
    struct cmd_sync_item it = {.acct = was.acct, .wid = was.wid, .g = need};
    struct cmd_sync s = {.node = slice_str(n->name), .inc = m->inc, .items = &it, .n_items = 1};
    struct account_view is, pool;

    if (m->fenced) {
        return;
    }
    plans_apply(w, &(struct cmd){.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}});
    is = kit_view(&w->k, plan_names[member]);
    pool = kit_view(&w->k, "pool");
    if (is.wid != was.wid || is.held - was.held == need || is.stated == 0) {
        return;
    }
    const i128 excess = is.posted + is.held + is.presumed - is.limit;

    if (excess < 0) {
        w->broken = "a member is refused although its own amount can pay";
    } else if (account_free(&is) > 0 ||
               (excess < w->book.of[member].cap && account_free(&pool) > excess)) {
        w->broken = "a member is refused although it can borrow";
    }
}

static void plans_refund(struct world *w, int member)
{
    const struct account_view v = kit_view(&w->k, plan_names[member]);
    const i128 amount = i128_min(v.posted, 1 + (i128)rng_below(&w->rng, 20));

    plans_apply(w, &(struct cmd){.type = CMD_ADJUST,
                                 .adjust = {.what = CMD_ADJUST_SPENT,
                                            .budget = slice_str(plan_names[member]),
                                            .credit = true,
                                            .amount = amount,
                                            .reason = SLICE("a refund")}});
    if (w->k.res.status == 0) {
        plan_book_bill(&w->book, member, kit_view(&w->k, plan_names[member]).wid, -amount);
    }
}

void plans_step(struct world *w)
{
    const int member = (int)rng_below(&w->rng, PLAN_MEMBERS);
    const uint64_t what = rng_below(&w->rng, 10);
    struct plan_change change;

    if (what < 4) {
        plans_serve(w, member, &w->nodes[rng_below(&w->rng, NODES)]);
    } else if (what == 4) {
        plans_refund(w, member);
    } else {
        plan_book_draw(&w->book, w->k.f, &w->rng, &change);
        plans_apply(w, &change.cmd);
    }
}
