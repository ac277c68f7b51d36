/* Standing credit: a cold key waits for nobody, and nothing is kept from who needs it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/gov/lease/manager.h"
#include "tests/unit/gov_lease/lone.h"

#define KEY_BUDGET(limit)                                                        \
    "{\"match\":{\"key\":\"k0000000001\"},\"unit\":\"usd\",\"limit\":" limit "," \
    "\"window\":{\"every\":\"hour\"}}"

static struct lone n;

static int setup(void **state)
{
    (void)state;
    lone_init(&n);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    lone_deinit(&n);
    return 0;
}

static uint64_t wait_until_ms;

static bool the_wait_is_over(struct lone *l)
{
    return loop_now_ms(l->loop) >= wait_until_ms;
}

/* A node sends five if it has something to report, and fewer if not. */
static void wait_a_few_syncs(void)
{
    wait_until_ms = loop_now_ms(n.loop) + 5 * LEASE_TICK_MS;
    lone_run(&n, the_wait_is_over);
}

static bool it_is_open(struct lone *l)
{
    return l->n_open == 1;
}

static void test_the_first_request_of_a_cold_key_waits_for_nobody(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&n.kit, KIND_BUDGET, "c", KEY_BUDGET("100")), 0);
    lone_start(&n);
    wait_a_few_syncs();
    n.deaf = true; /* From here on nobody answers. */
    n.n_replies = 0;
    (void)lone_reserve(&n, 0, LONE_USD / 50, LONE_PARK_MS);
    lone_run(&n, it_is_open);
    assert_int_equal(n.n_replies, 0);
    lone_settle(&n, 0, n.open[0], LONE_USD / 100);
    n.deaf = false;
    lone_stop(&n, true);
    assert_true(kit_view(&n.kit, "c").posted == LONE_USD / 100);
    assert_true(kit_view(&n.kit, "c").held == 0);
}

/* The first request of a window is no other. */
static void test_a_new_window_begins_with_it(void **state)
{
    uint32_t wid;

    (void)state;
    assert_int_equal(kit_put(&n.kit, KIND_BUDGET, "c", KEY_BUDGET("100")), 0);
    n.tells_window_end = true;
    lone_start(&n);
    wait_a_few_syncs();
    wid = kit_view(&n.kit, "c").wid;
    lone_pass_hour(&n);
    lone_skip(3600 * 1000); /* By this node's clock it is over too. */
    wait_a_few_syncs();
    assert_int_equal(kit_view(&n.kit, "c").wid, wid + 1);
    assert_true(kit_view(&n.kit, "c").held > 0);
    lone_stop(&n, true);
}

/* After use four bounds stay, at most 5 % of what is left; then nothing more is said of it. */
static void test_what_stays_is_little_and_quiet(void **state)
{
    const i128 bound = LONE_USD / 50;
    i128 held;

    (void)state;
    assert_int_equal(kit_put(&n.kit, KIND_BUDGET, "c", KEY_BUDGET("100")), 0);
    lone_start(&n);
    for (int i = 0; i < 20; i++) {
        lone_settle(&n, 0, lone_admit(&n, 0, (int64_t)bound), 0);
    }
    for (int i = 0; i < 5; i++) {
        wait_a_few_syncs();
    }
    held = kit_view(&n.kit, "c").held;
    assert_true(held >= bound && held <= 5 * bound);
    n.max_items = 0;
    wait_a_few_syncs();
    assert_int_equal(n.max_items, 0);
    lone_stop(&n, true);
    assert_true(kit_view(&n.kit, "c").held == 0);
}

static bool thirty_are_open(struct lone *l)
{
    return l->n_open == 30;
}

/* Thirty budgets are in use; who needs credit of another does not wait for the reports of all. */
static void test_an_urgent_sync_names_who_is_in_need(void **state)
{
    static char names[31][16];

    (void)state;
    for (int i = 0; i <= 30; i++) {
        char spec[160];
        (void)snprintf(names[i], sizeof names[i], "u%02d", i);
        (void)snprintf(spec, sizeof spec,
                       "{\"match\":{\"user\":\"u%02d\"},\"unit\":\"usd\",\"limit\":0.03,"
                       "\"window\":{\"every\":\"hour\"}}",
                       i);
        assert_int_equal(kit_put(&n.kit, KIND_USER, names[i], "{}"), 0);
        assert_int_equal(kit_put(&n.kit, KIND_BUDGET, names[i], spec), 0);
    }
    lone_start(&n);
    for (int i = 0; i < 30; i++) {
        n.facts.user = slice_str(names[i]);
        (void)lone_reserve(&n, 0, LONE_USD / 50, LONE_PARK_MS);
    }
    lone_run(&n, thirty_are_open);
    for (int i = 0; i < 30; i++) {
        lone_settle(&n, 0, n.open[i], LONE_USD / 100);
    }
    wait_a_few_syncs();
    wait_a_few_syncs(); /* Ten seconds: they are not idle yet. */
    n.max_items = 0;
    n.facts.user = slice_str(names[30]);
    lone_settle(&n, 0, lone_admit(&n, 0, LONE_USD / 50), LONE_USD / 100);
    assert_in_range(n.max_items, 1, 4);
    lone_stop(&n, true);
    assert_true(kit_view(&n.kit, "b").posted == 31 * (LONE_USD / 100)); /* Nothing is forgotten. */
}

/* Somebody waits elsewhere: it goes, and does not come back by itself at once. */
static void test_it_is_recalled_whole(void **state)
{
    struct sync_recall recall;
    struct account_view v;

    (void)state;
    assert_int_equal(kit_put(&n.kit, KIND_BUDGET, "c", KEY_BUDGET("100")), 0);
    lone_start(&n);
    wait_a_few_syncs();
    v = kit_view(&n.kit, "c");
    assert_true(v.held > 0);
    recall = (struct sync_recall){v.acct, v.wid};
    gov_on_recall(n.gov, &recall);
    for (int i = 0; i < 3; i++) {
        wait_a_few_syncs();
        assert_true(kit_view(&n.kit, "c").held == 0);
    }
    lone_stop(&n, true);
}

static void test_a_small_budget_has_none(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&n.kit, KIND_BUDGET, "c", KEY_BUDGET("0.5")), 0);
    lone_start(&n);
    wait_a_few_syncs();
    assert_true(kit_view(&n.kit, "c").held == 0);
    lone_stop(&n, true);
}

/* --- homes --- */

#define HOMES_ACCTS 1000

static void test_every_account_has_three_homes_that_change_little(void **state)
{
    static const char *const names[] = {"n1", "n2", "n3", "n4", "n5"};
    static bool was[HOMES_ACCTS][ARRAY_LEN(names)];
    size_t of_node[ARRAY_LEN(names)] = {0};
    struct cmd_fence fence = {SLICE("n5"), 1};
    struct cmd c = {.type = CMD_BATCH};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        (void)kit_member(&n.kit, names[i], i + 1);
        assert_int_equal(kit_register(&n.kit, names[i], 1), 0);
    }
    assert_int_equal(standing_homes(n.kit.f), 3);
    for (uint64_t acct = 0; acct < HOMES_ACCTS; acct++) {
        size_t homes = 0;
        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
            was[acct][i] = standing_is_home(n.kit.f, acct, slice_str(names[i]));
            homes += was[acct][i];
            of_node[i] += was[acct][i];
        }
        assert_int_equal(homes, 3);
    }
    for (size_t i = 0; i < ARRAY_LEN(names); i++) { /* 600 would be even. */
        assert_in_range(of_node[i], 520, 680);
    }
    c.batch.fence = &fence;
    c.batch.n_fence = 1;
    assert_int_equal(kit_apply(&n.kit, &c), 0);
    for (uint64_t acct = 0; acct < HOMES_ACCTS; acct++) {
        size_t more = 0;
        for (size_t i = 0; i < 4; i++) {
            bool is = standing_is_home(n.kit.f, acct, slice_str(names[i]));
            assert_true(is || !was[acct][i]);
            more += is && !was[acct][i];
        }
        assert_int_equal(more, was[acct][4]);
    }
}

/* A request that comes to another region's node would wait for a round trip between them. */
static void test_every_region_has_homes(void **state)
{
    static const char *const regions[] = {"eu", "eu", "us", "us", "asia"};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(regions); i++) {
        struct cmd c = {.type = CMD_MEMBER};
        char name[] = "n1", addr[] = "h:1";
        name[1] = addr[2] = (char)('1' + i);
        c.member.name = slice_str(name);
        c.member.raft_id = i + 1;
        c.member.peer_addr = slice_str(addr);
        c.member.region = slice_str(regions[i]);
        assert_int_equal(kit_apply(&n.kit, &c), 0);
        assert_int_equal(kit_register(&n.kit, name, 1), 0);
    }
    assert_int_equal(standing_homes(n.kit.f), 5);
    for (uint64_t acct = 0; acct < HOMES_ACCTS; acct++) {
        assert_true(standing_is_home(n.kit.f, acct, SLICE("n5")));
        assert_true(standing_is_home(n.kit.f, acct, SLICE("n1")));
    }
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_the_first_request_of_a_cold_key_waits_for_nobody),
        T(test_a_new_window_begins_with_it),
        T(test_what_stays_is_little_and_quiet),
        T(test_an_urgent_sync_names_who_is_in_need),
        T(test_it_is_recalled_whole),
        T(test_a_small_budget_has_none),
        T(test_every_account_has_three_homes_that_change_little),
        T(test_every_region_has_homes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
