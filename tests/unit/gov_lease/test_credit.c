/* A customer's first request, and what a node's journal says of a prepaid account. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/gov/lease/each/each.h"
#include "node/gov/lease/manager.h"
#include "raft/state/credit/credit.h"
#include "tests/unit/gov_lease/lone.h"

static struct lone n;

static int setup(void **state)
{
    const struct credit_order order = {CREDIT_TOP_UP,
                                       (i128)20 * LONE_USD,
                                       SLICE("wallet"),
                                       SLICE("ada"),
                                       SLICE("p"),
                                       SLICE(""),
                                       0};
    struct cmd c = {.type = CMD_CREDIT};
    struct arena arena;
    struct buf b;

    (void)state;
    lone_init(&n);
    kit_raise_level(&n.kit);
    n.facts.user = SLICE("ada");
    assert_int_equal(kit_delete(&n.kit, KIND_BUDGET, "b"), 0);
    assert_int_equal(kit_put(&n.kit, KIND_BUDGET, "wallet",
                             "{\"each\":\"user\",\"match\":{\"team\":\"t\"},\"prepaid\":true}"),
                     0);
    arena_init(&arena, NULL);
    buf_init(&b, 1024);
    credit_order_add(&b, &order);
    c.credit = credit_cmd_write(&(struct credit_cmd){.entries = buf_slice(&b)}, &arena);
    assert_int_equal(kit_apply(&n.kit, &c), 0);
    buf_deinit(&b);
    arena_deinit(&arena);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    lone_deinit(&n);
    return 0;
}

static size_t find_lacking(struct view_each *ret)
{
    const struct view *v = gov_view(n.workers[0]);

    return view_each_lacking(v, view_key_find(v, SLICE("k0000000001")), &n.facts, ret);
}

static bool has_budget(struct lone *l)
{
    struct view_each lacking[VIEW_EACH_MAX];

    (void)l;
    return find_lacking(lacking) == 0;
}

static struct reservation *first_request(int64_t bound)
{
    struct view_each lacking[VIEW_EACH_MAX];

    assert_int_equal(find_lacking(lacking), 1);
    lacking[0].bound = bound;
    (void)gov_each(n.workers[0], lacking, 1, NULL, NULL);
    lone_run(&n, has_budget);
    return lone_admit(&n, 0, bound);
}

/* No SYNC reaches the log, so every commit is one that the request has waited for. */
static void count_commits(bool watermark)
{
    struct reservation *r;
    uint64_t before;

    n.watermark = watermark;
    n.fine_clock = true;
    lone_start(&n);
    n.deaf = true;
    before = n.kit.index;
    r = first_request(19 * LONE_USD);
    assert_int_equal(n.kit.index - before, 1);
    n.deaf = false;
    lone_settle(&n, 0, r, LONE_USD);
    lone_stop(&n, true);
    assert_true(kit_view(&n.kit, "wallet/ada").posted == LONE_USD);
}

static void a_first_request_waits_for_one_commit(void **state)
{
    (void)state;
    count_commits(true);
}

static void also_with_the_strict_journal(void **state)
{
    (void)state;
    count_commits(false);
}

static bool has_synced_thrice(struct lone *l)
{
    return l->n_syncs >= 3;
}

static void the_journal_bills_what_the_ledger_has_not_heard_of(void **state)
{
    struct reservation *r;
    struct account_view v;

    (void)state;
    n.watermark = true;
    lone_start(&n);
    n.deaf = true; /* A SYNC during the first request would extend the lease. */
    r = first_request(LONE_USD / 100);
    assert_true(kit_view(&n.kit, "wallet/ada").held == 2 * LONE_USD / 100);
    lone_settle(&n, 0, r, LONE_USD / 200);
    lone_settle(&n, 1, lone_admit(&n, 1, LONE_USD / 100), LONE_USD / 400);
    n.n_syncs = 0;
    lone_run(&n, has_synced_thrice);
    lone_stop(&n, false);
    assert_true(kit_view(&n.kit, "wallet/ada").posted == 0);
    n.deaf = false;
    lone_start(&n);
    v = kit_view(&n.kit, "wallet/ada");
    assert_true(v.posted == LONE_USD / 200 + LONE_USD / 400 && v.presumed == 0);
    lone_stop(&n, true);
}

/* Returns what a crash withholds, a few SYNCs after a request with @bound has ended. */
static i128 withheld_after(int64_t bound)
{
    i128 held;

    n.watermark = true;
    lone_start(&n);
    lone_settle(&n, 0, first_request(bound), LONE_USD / 1000);
    for (int i = 0; i < 2; i++) {
        n.n_syncs = 0;
        lone_run(&n, has_synced_thrice);
    }
    lone_stop(&n, false);
    held = kit_view(&n.kit, "wallet/ada").held;
    lone_start(&n);
    assert_true(kit_view(&n.kit, "wallet/ada").presumed <= held);
    lone_stop(&n, true);
    return held;
}

static void a_crash_withholds_a_few_small_bounds(void **state)
{
    (void)state;
    assert_true(withheld_after(LONE_USD / 100) <= 5 * LONE_USD / 100);
}

static void and_a_small_share_of_the_balance_after_a_large_one(void **state)
{
    (void)state;
    assert_true(withheld_after(12 * LONE_USD) <= 4 * LONE_USD);
}

static bool has_nothing_released(struct lone *l)
{
    struct credit_account a;

    assert_true(credit_account_find(l->kit.f, SLICE("wallet/ada"), &a));
    return a.released == 0;
}

static bool is_idle(void)
{
    return !fsm_get(n.kit.f, KIND_BUDGET, SLICE("wallet/ada"), NULL);
}

/* The node is cut off from before the grant until the customer has been idle and come back. */
static void a_released_lease_that_the_node_never_heard_of_is_proved_unused(void **state)
{
    struct cmd_open_item item = {KIND_BUDGET, SLICE("wallet"), SLICE("ada"), true, LONE_USD};
    struct cmd come_back = {.type = CMD_EACH, .each = {KIND_BUDGET, item.name, item.value}};
    struct cmd open = {.type = CMD_OPEN, .team = SLICE("t"), .open = {.node = SLICE("n1")}};

    (void)state;
    n.resumes = true;
    lone_start(&n);
    open.open.inc = n.gov->meta.registered;
    open.open.items = &item;
    open.open.n = 1;
    assert_int_equal(kit_apply(&n.kit, &open), 0);
    lone_fence(&n);
    for (int s = 0; s < 7200 && (!is_idle() || has_nothing_released(&n)); s++) {
        n.kit.t_ms += 1000;
        assert_int_equal(kit_apply(&n.kit, &(struct cmd){.type = CMD_TICK, .jump_ok = true}), 0);
    }
    assert_true(is_idle());
    assert_int_equal(kit_apply(&n.kit, &come_back), 0);
    assert_false(has_nothing_released(&n));
    lone_run(&n, has_nothing_released);
    assert_int_equal(n.n_registers, 1);
    lone_stop(&n, true);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_first_request_waits_for_one_commit),
        TEST(also_with_the_strict_journal),
        TEST(the_journal_bills_what_the_ledger_has_not_heard_of),
        TEST(a_crash_withholds_a_few_small_bounds),
        TEST(and_a_small_share_of_the_balance_after_a_large_one),
        TEST(a_released_lease_that_the_node_never_heard_of_is_proved_unused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
