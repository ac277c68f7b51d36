/* Tests how teams share the memory for accounts, and that usage cells follow the memory budget. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/capacity/memory_budget.h"
#include "base/metrics.h"
#include "node/gov/quota/account_memory.h"
#include "raft/state/quotas/fsm_memory.h"
#include "raft/state/usage.h"
#include "tests/unit/gov_lease/lone.h"

#define ACCOUNT_BYTES 1000
#define CAPACITY      100000

/* Gives a team one more account if it has room. */
static bool add(uint64_t *of_team, uint64_t *all)
{
    const bool has_room = account_memory_has_room(&(struct account_memory){
        *all * ACCOUNT_BYTES, (uint64_t)CAPACITY * ACCOUNT_BYTES, *all, *of_team});

    *of_team += has_room;
    *all += has_room;
    return has_room;
}

static void test_each_flood_leaves_room_for_the_next_team(void **state)
{
    static const uint64_t expected[] = {80000, 16000, 3200, 640};
    uint64_t all = 0;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(expected); i++) {
        uint64_t n = 0;
        while (add(&n, &all)) {
        }
        assert_int_equal(n, expected[i]);
    }
}

/* The accounts of both teams end at the same rate, and both ask for new ones all the time. */
static void test_a_late_team_catches_up(void **state)
{
    uint64_t n[2] = {80000, 0}, all = n[0];

    (void)state;
    for (int round = 0; round < 100; round++) {
        all -= n[0] / 10 + n[1] / 10;
        n[0] -= n[0] / 10;
        n[1] -= n[1] / 10;
        for (bool grows = true; grows;) {
            grows = add(&n[0], &all);
            grows = add(&n[1], &all) || grows;
        }
        assert_true(all <= CAPACITY);
    }
    assert_in_range(n[1], n[0] - 10, n[0] + 10);
}

static void test_a_small_team_may_exceed_the_limit_a_little(void **state)
{
    uint64_t n = 0, all = CAPACITY;

    (void)state;
    while (add(&n, &all)) {
    }
    assert_int_equal(n, 100);
    assert_false(add(&(uint64_t){0}, &(uint64_t){CAPACITY + CAPACITY / 8}));
}

static void test_a_value_of_any_limit_is_not_new(void **state)
{
    struct cmd each = {
        .type = CMD_EACH, .team = SLICE("t"), .each = {KIND_LIMIT, SLICE("daily"), SLICE("ada")}};
    struct kit k;

    (void)state;
    kit_start(&k);
    kit_raise_level(&k);
    assert_int_equal(
        kit_put(&k, KIND_LIMIT, "daily",
                "{\"match\":{\"team\":\"t\"},\"each\":\"user\",\"requests_per_day\":9}"),
        0);
    assert_int_equal(kit_apply(&k, &each), 0);
    assert_true(fsm_memory_knows(k.f, SLICE("t"), SLICE("ada")));
    assert_false(fsm_memory_knows(k.f, SLICE("t"), SLICE("bob")));
    assert_false(fsm_memory_knows(k.f, SLICE("other"), SLICE("ada")));
    kit_finish(&k);
}

static void test_soft_accounts_leave_memory_for_hard_ones(void **state)
{
    struct errmsg err;
    struct kit k;
    int64_t tenth;

    (void)state;
    kit_start(&k);
    kit_raise_level(&k);
    tenth = (int64_t)(memory_accounts_limit(fsm_memory_smallest(k.f)) / 10);
    metric_add(METRIC_memory_accounts_bytes, 7 * tenth);
    assert_int_equal(account_memory_admit_value(k.f, SLICE("t"), SLICE("ada"), true, &err), 0);
    metric_add(METRIC_memory_accounts_bytes, 2 * tenth);
    assert_int_equal(account_memory_admit_value(k.f, SLICE("t"), SLICE("ada"), true, &err),
                     Q_ENOMEM);
    assert_int_equal(account_memory_admit_value(k.f, SLICE("t"), SLICE("ada"), false, &err), 0);
    metric_add(METRIC_memory_accounts_bytes, -9 * tenth);
    kit_finish(&k);
}

static bool has_synced(struct lone *l)
{
    return l->n_replies >= 4;
}

static void send_users(struct lone *l, unsigned first, unsigned n)
{
    char name[16];

    for (unsigned i = first; i < first + n; i++) {
        struct spec_kv tag = {SLICE("job"), {name, (size_t)snprintf(name, sizeof name, "u%u", i)}};
        l->facts = (struct view_facts){.user = tag.value, .tags = &tag, .n_tags = 1};
        l->n_open = 0;
        lone_settle(l, 0, lone_admit(l, 0, LONE_USD / 10000), LONE_USD / 10000);
    }
    l->facts = (struct view_facts){.user = SLICE("")};
    l->n_replies = 0;
    lone_run(l, has_synced);
}

static void test_cells_merge_once_their_memory_is_full(void **state)
{
    enum { CELLS = 40 };
    static struct lone l;
    struct cmd announce = {.type = CMD_MEMBER,
                           .member = {.name = SLICE("n1"),
                                      .raft_id = 1,
                                      .level = CMD_LEVEL,
                                      .memory_bytes = (uint64_t)CELLS * 3 * 1024}};

    (void)state;
    lone_init(&l);
    kit_raise_level(&l.kit);
    assert_int_equal(kit_apply(&l.kit, &announce), 0);
    lone_start(&l);
    send_users(&l, 0, CELLS);
    assert_int_equal(usage_n_open(l.kit.f), CELLS);
    assert_true(metric_read(METRIC_memory_usage_bytes) > 0);
    send_users(&l, CELLS, CELLS);
    assert_int_equal(usage_n_open(l.kit.f), CELLS + 1);
    lone_stop(&l, true);
    lone_deinit(&l);
    for (enum metric m = METRIC_memory_accounts_bytes; m <= METRIC_memory_usage_bytes; m++) {
        assert_int_equal(metric_read(m), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_flood_leaves_room_for_the_next_team),
        cmocka_unit_test(test_a_late_team_catches_up),
        cmocka_unit_test(test_a_small_team_may_exceed_the_limit_a_little),
        cmocka_unit_test(test_a_value_of_any_limit_is_not_new),
        cmocka_unit_test(test_soft_accounts_leave_memory_for_hard_ones),
        cmocka_unit_test(test_cells_merge_once_their_memory_is_full),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
