#include "tests/unit/raft_state/storm.h"

#include "base/check.h"
#include "tests/unit/raft_state/books.h"

#define STORM_STEPS 150
#define STORM_KEPT  3 /* Jobs, child keys and earlier windows that can still be named. */

struct storm {
    struct books b;
    uint32_t inc[BOOKS_NODES];
    uint64_t seq;
    const char *jobs[STORM_KEPT];
    uint64_t children[STORM_KEPT];
    struct account_view seen[STORM_KEPT];
};

static int draw(struct storm *s, int below)
{
    return books_draw(&s->b, below);
}

static i128 draw_usd(struct storm *s)
{
    return draw(s, 3) == 0 ? 0 : (1 + draw(s, 20)) * USD;
}

/* The budget, the balance, a child key, or a window that one of them had earlier. */
static struct account_view draw_account(struct storm *s)
{
    const int which = draw(s, 8), i = draw(s, STORM_KEPT);
    const char *name = which < 2 ? "w" : "b";
    struct account_view v = {.acct = 0};

    if (which == 7) {
        return s->seen[i];
    }
    if (which == 6) {
        return (struct account_view){.acct = s->children[i], .budget = SLICE("b")};
    }
    (void)fsm_account_by_budget(s->b.k.f, slice_str(name), &v);
    v.budget = slice_str(name);
    s->seen[i] = draw(s, 4) == 0 ? v : s->seen[i];
    return v;
}

/* The unconfirmed counts have no relation to the amounts, and may fall again. */
static struct cmd_sync_item draw_report(struct storm *s, int node)
{
    const struct account_view v = draw_account(s);
    struct cmd_sync_item it = {.acct = v.acct, .wid = v.wid};
    struct account_node l = {.G = 0};

    (void)fsm_lease(s->b.k.f, v.acct, v.wid, slice_str(books_node(node)), s->inc[node], &l);
    it.S = l.S + i128_min(draw_usd(s), l.G - l.S - l.R + (draw(s, 20) == 0));
    it.R = l.R + (draw(s, 4) == 0 ? i128_max(0, l.G - it.S - l.R) : 0);
    it.O = l.O + (draw(s, 5) == 0 ? draw_usd(s) : 0);
    it.unsure = (it.S + it.O) * draw(s, 5) / 4;
    it.unsure += draw_usd(s);
    it.doubt = it.unsure * draw(s, 3) / 2;
    if (l.G + it.O == 0 && fsm_level(s->b.k.f) < LEDGER_LEVEL_SUMS) {
        it.unsure = it.doubt = 0; /* Those levels would mark a bucket, but not its account. */
    }
    it.g = 2 * draw_usd(s);
    return it;
}

static void storm_node(struct storm *s)
{
    const int node = draw(s, BOOKS_NODES), what = draw(s, 16);
    const struct cmd_sync_item it = draw_report(s, node);
    struct cmd_final final = {it.acct, it.wid, it.S + it.g, it.O, it.g, it.unsure, it.doubt};

    if (what == 0) {
        (void)books_fence(&s->b, node, s->inc[node]);
    } else if (what == 1) {
        (void)books_fence(&s->b, node, s->inc[node]);
        (void)books_settle(&s->b, node, (enum cmd_spent)draw(s, 3));
    } else if (what < 4) {
        s->inc[node] +=
            books_restart(&s->b, node, s->inc[node], s->seq, what == 2 ? &final : NULL) == 0;
    } else {
        (void)books_sync(&s->b, node, s->inc[node], ++s->seq, it);
    }
}

static void storm_admin(struct storm *s)
{
    static const enum cmd_adjust kinds[] = {CMD_ADJUST_SPENT, CMD_ADJUST_SPENT, CMD_ADJUST_RESOLVE,
                                            CMD_ADJUST_DOUBT, CMD_ADJUST_SET};
    const enum cmd_adjust kind = kinds[draw(s, ARRAY_LEN(kinds))];
    const bool may_credit = kind == CMD_ADJUST_SPENT || kind == CMD_ADJUST_RESOLVE;
    const bool credit = draw(s, 4) > 0 && may_credit, has_node = draw(s, 3) == 0;
    const char *budget = draw(s, 6) == 0 ? "w" : "b";
    const i128 amount = draw_usd(s);
    const int what = draw(s, 12);

    if (what == 0) {
        (void)books_override(&s->b, 4 * amount, HOUR_MS);
    } else if (what == 1) {
        (void)books_import(&s->b, 3 * amount);
    } else if (what < 5) {
        (void)books_credit(&s->b, (enum credit_kind)draw(s, CREDIT_KIND_N_), amount + USD);
    } else {
        (void)books_adjust(&s->b, budget, kind, credit, amount,
                           has_node && kind == CMD_ADJUST_RESOLVE ? "n1" : "");
    }
}

static void storm_advance(struct storm *s)
{
    const int what = draw(s, 5), i = draw(s, STORM_KEPT);
    const struct account_view v = draw_account(s);
    const i128 amount = draw_usd(s) + USD;

    if (what == 0) {
        s->jobs[i] = books_job(&s->b, &v, amount);
    } else if (what == 1 && s->jobs[i] != NULL) {
        const bool is_estimate = draw(s, 2) == 0;

        (void)books_job_end(&s->b, s->jobs[i], draw(s, 10), is_estimate);
    } else if (what == 2) {
        s->children[i] = books_child(&s->b, amount);
    } else if (s->children[i] != 0) {
        (void)books_child_change(&s->b, what == 3 ? CHILD_TOP_UP : CHILD_REVOKE, s->children[i],
                                 what == 3 ? amount : 0);
    }
}

static void storm_budget(struct storm *s)
{
    static const char *const windows[] = {"hour", "day", "once", "rolling 1h", "rolling 10h"};
    const char *window = windows[draw(s, ARRAY_LEN(windows))];
    const char *mode = draw(s, 8) == 0 ? "soft" : "hard";
    const bool continues = draw(s, 2) == 0;

    (void)books_budget(&s->b, 20 + draw(s, 200), window, mode, continues);
}

static void storm_time(struct storm *s)
{
    static const int64_t spans_ms[] = {3000, 20000, 70000, 600000, 1200000, 3 * HOUR_MS};
    const int64_t ms = draw(s, 40) == 0 ? 60 * HOUR_MS : spans_ms[draw(s, ARRAY_LEN(spans_ms))];

    if (draw(s, 10) > 0) {
        (void)books_pass(&s->b, ms);
        return;
    }
    s->b.k.t_ms -= ms;
    (void)kit_apply(&s->b.k, &(struct cmd){.type = CMD_SET_TIME, .jump_ok = true});
    for (int node = 0; node < BOOKS_NODES; node++) {
        const struct cmd_sync_item it = draw_report(s, node);
        struct cmd_final final = {it.acct, it.wid, it.S, it.O, 0, it.unsure, it.doubt};

        s->inc[node] += books_restart(&s->b, node, s->inc[node], s->seq, &final) == 0;
    }
}

uint64_t storm_run(uint64_t seed, uint32_t from, uint32_t to)
{
    static void (*const steps[])(struct storm *) = {
        storm_node,  storm_node,  storm_node,    storm_node,    storm_node, storm_node,
        storm_admin, storm_admin, storm_advance, storm_advance, storm_time, storm_time};
    struct storm s = {.inc = {1, 1}};
    uint64_t hash = 0;
    int gate_step;

    books_start(&s.b, seed, from);
    gate_step = draw(&s, STORM_STEPS);
    (void)kit_put(&s.b.k, KIND_BUDGET, "w", "{\"match\":{\"team\":\"t\"},\"prepaid\":true}");
    (void)books_credit(&s.b, CREDIT_TOP_UP, draw(&s, 3) * 40 * USD + USD);
    storm_budget(&s);
    for (int i = 0; i < STORM_STEPS; i++) {
        if (i == gate_step && to > from) {
            ASSERT(books_gate(&s.b, to) == 0);
        }
        s.b.k.t_ms++;
        (draw(&s, 30) == 0 ? storm_budget : steps[draw(&s, ARRAY_LEN(steps))])(&s);
        hash = i % 10 == 9 ? hash * 31 + fsm_hash(s.b.k.f) : hash;
    }
    books_end(&s.b);
    return hash;
}
