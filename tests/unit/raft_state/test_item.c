/* Tests the owners of response items in the state machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "raft/state/fsm.h"
#include "tests/unit/raft_state/kit.h"

static struct kit kit;

static struct item_key key_of(const char *team, size_t no)
{
    char id[32];

    (void)snprintf(id, sizeof id, "msg_%zu", no);
    return fsm_item_key(slice_str(id), slice_str(team));
}

static void give(const char *team, size_t first, size_t n)
{
    static struct item_key keys[CMD_PART_ITEMS];
    struct cmd c = {.type = CMD_ITEMS, .items = slice_of((const char *)keys, n * sizeof *keys)};

    for (size_t i = 0; i < n; i++) {
        keys[i] = key_of(team, first + i);
    }
    assert_int_equal(kit_apply(&kit, &c), 0);
}

static enum item_owner owner(const char *team, size_t no)
{
    struct item_key k = key_of(team, no);

    return fsm_item_owner(kit.f, &k);
}

static void an_item_belongs_to_the_teams_that_were_given_it(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level(&kit);
    give("a", 1, 2);
    give("a", 1, 2);
    assert_int_equal(owner("a", 1), ITEM_OWN);
    assert_int_equal(owner("b", 1), ITEM_FOREIGN);
    assert_int_equal(owner("b", 3), ITEM_UNKNOWN);
    give("b", 2, 1);
    assert_int_equal(owner("a", 2), ITEM_OWN);
    assert_int_equal(owner("b", 2), ITEM_OWN);
    assert_int_equal(owner("c", 2), ITEM_FOREIGN);
    kit_finish(&kit);
}

static void a_busy_team_forgets_only_its_own_oldest(void **state)
{
    size_t next = 1;

    (void)state;
    kit_start(&kit);
    kit_raise_level(&kit);
    give("quiet", 0, 1);
    for (; next <= ITEMS_MAX; next += CMD_PART_ITEMS) {
        give("busy", next, CMD_PART_ITEMS);
    }
    assert_int_equal(owner("busy", 0), ITEM_FOREIGN);
    assert_int_equal(owner("busy", next - ITEMS_MAX - 1), ITEM_UNKNOWN);
    assert_int_equal(owner("busy", next - ITEMS_MAX + 100), ITEM_OWN);
    kit_deinit(&kit);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_item_belongs_to_the_teams_that_were_given_it),
        cmocka_unit_test(a_busy_team_forgets_only_its_own_oldest),
    };

    return cmocka_run_group_tests_name("item", tests, NULL, NULL);
}
