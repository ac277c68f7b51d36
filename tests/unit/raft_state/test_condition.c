/* Tests that a condition emits one event for each change, however often it is reported. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "raft/state/conditions/fsm_condition.h"
#include "tests/unit/raft_state/kit.h"

#define ALERT "{\"measure\":\"count\",\"above\":1}"

static struct kit kit;

static int setup(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level(&kit);
    assert_int_equal(kit_put(&kit, KIND_ALERT, "a", ALERT), 0);
    assert_int_equal(kit_put(&kit, KIND_ALERT, "ab", ALERT), 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

static int report(const char *name, const char *key, bool active, uint64_t revision)
{
    struct cmd c = {.type = CMD_CONDITION,
                    .condition = {KIND_ALERT, slice_str(name), revision, slice_str(key), active,
                                  active ? EVENT_FIRING : EVENT_RESOLVED, SLICE("{\"n\":1}")}};

    return kit_apply(&kit, &c);
}

static void test_only_changes_are_events(void **state)
{
    struct event_view e;

    (void)state;
    for (int i = 0; i < 6; i++) {
        assert_int_equal(report("a", "", i >= 2 && i < 4, 0), 0);
    }
    assert_int_equal(report("absent", "", true, 0), 0);
    assert_int_equal(report("a", "", true, 999), 0);
    assert_int_equal(fsm_event_last(kit.f), 2);
    assert_true(fsm_event_next(kit.f, 0, &e) && e.what == EVENT_FIRING);
    assert_true(slice_eq(e.budget, SLICE("a")) && slice_eq(e.details, SLICE("{\"n\":1}")));
    assert_true(fsm_event_next(kit.f, 1, &e) && e.what == EVENT_RESOLVED);
}

static void test_conditions_are_bounded_and_go_with_their_resource(void **state)
{
    char key[16];

    (void)state;
    assert_int_equal(report("ab", "", true, 0), 0);
    for (int i = 0; i <= CONDITIONS_MAX; i++) {
        (void)snprintf(key, sizeof key, "%d", i);
        assert_int_equal(report("a", key, true, 0), i < CONDITIONS_MAX ? 0 : Q_EQUOTA);
    }
    assert_int_equal(kit_delete(&kit, KIND_ALERT, "a"), 0);
    assert_false(fsm_condition_next(kit.f, KIND_ALERT, SLICE("a"), &(struct condition){0}));
    assert_true(fsm_condition(kit.f, KIND_ALERT, SLICE("ab"), SLICE(""), NULL));
}

static void test_a_deleted_alert_resolves_from_level_8_on(void **state)
{
    static const char group[] = "0123456789abcdef0123456789abcdef";

    (void)state;
    for (uint32_t level = 7; level <= 8; level++) {
        struct event_view e;

        kit_start(&kit);
        kit_raise_level_to(&kit, level);
        assert_int_equal(kit_put(&kit, KIND_ALERT, "a", ALERT), 0);
        assert_int_equal(report("a", group, true, 0), 0);
        assert_int_equal(report("a", "trouble", true, 0), 0);
        assert_int_equal(kit_delete(&kit, KIND_ALERT, "a"), 0);
        assert_int_equal(fsm_event_last(kit.f), level == 7 ? 2 : 3);
        if (fsm_event_next(kit.f, 2, &e)) {
            assert_int_equal(e.what, EVENT_RESOLVED);
            assert_true(slice_eq(e.details, SLICE("{\"n\":1,\"value\":null,\"count\":0,"
                                                  "\"reason\":\"deleted\"}")));
        }
        kit_finish(&kit);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_deleted_alert_resolves_from_level_8_on),
        cmocka_unit_test_setup_teardown(test_only_changes_are_events, setup, teardown),
        cmocka_unit_test_setup_teardown(test_conditions_are_bounded_and_go_with_their_resource,
                                        setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
