/* Spending that is imported from another gateway counts once, whenever the import is repeated. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/state/ledger.h"
#include "tests/unit/raft_state/kit.h"

#define DAY_MS      86400000ll
#define MIDNIGHT(n) ((KIT_T0 / DAY_MS + (n)) * DAY_MS)
#define USD(n)      ((i128)(n) * PUSD_PER_USD)
#define BUDGET(each, every)                                                                   \
    "{" each                                                                                  \
    "\"limit\":20,\"match\":{\"team\":\"t\"},\"unit\":\"usd\",\"window\":{\"every\":\"" every \
    "\"}}"
#define EACH "\"each\":\"user\","

static struct kit kit;

static int setup(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level(&kit);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "users", BUDGET(EACH, "day")), 0);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "team", BUDGET("", "day")), 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

static struct cmd adjustment(enum cmd_adjust what, const char *budget, const char *reason)
{
    return (struct cmd){.type = CMD_ADJUST,
                        .adjust = {.what = what,
                                   .budget = slice_str(budget),
                                   .reason = slice_str(reason),
                                   .key = SLICE(""),
                                   .who = SLICE(""),
                                   .node = SLICE("")}};
}

static int import_all(struct cmd_import *items, size_t n)
{
    struct cmd c = adjustment(CMD_ADJUST_IMPORT, "", "");

    c.adjust.imports = items;
    c.adjust.n_imports = n;
    return kit_apply(&kit, &c);
}

static struct account_view import_ada(int spent, int limit, int64_t resets_ms)
{
    assert_int_equal(import_all(&(struct cmd_import){SLICE("users"), SLICE("ada"), USD(spent),
                                                     USD(limit), resets_ms, false, 0},
                                1),
                     0);
    return kit_view(&kit, "users/ada");
}

static void pass_day(void)
{
    for (int i = 0; i < 288; i++) {
        kit.t_ms += DAY_MS / 288;
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
}

static void only_an_increase_is_charged(void **state)
{
    (void)state;
    assert_true(import_ada(5, 0, MIDNIGHT(1)).posted == USD(5));
    assert_true(import_ada(5, 0, MIDNIGHT(1)).posted == USD(5));
    assert_true(import_ada(3, 0, MIDNIGHT(1)).posted == USD(5));
    assert_true(import_ada(7, 0, MIDNIGHT(2)).posted == USD(7));
    assert_true(import_ada(25, 0, MIDNIGHT(2)).posted == USD(25));
}

static void a_new_period_starts_from_nothing(void **state)
{
    (void)state;
    (void)import_ada(5, 0, MIDNIGHT(1));
    pass_day();
    assert_int_equal(ledger_budget_account(kit.f, SLICE("users/ada")), 0);
    assert_true(import_ada(5, 0, MIDNIGHT(1)).posted == 0);
    assert_true(import_ada(6, 0, MIDNIGHT(2)).posted == USD(6));
    assert_true(import_ada(1, 0, MIDNIGHT(3)).posted == USD(7));
    assert_true(import_ada(6, 0, MIDNIGHT(2)).posted == USD(7));
}

static void a_period_can_outlast_the_window(void **state)
{
    (void)state;
    (void)import_ada(5, 0, MIDNIGHT(3));
    pass_day();
    assert_true(import_ada(7, 0, MIDNIGHT(3)).posted == USD(2));
}

static void an_unknown_period_ends_when_the_total_falls(void **state)
{
    (void)state;
    (void)import_ada(5, 0, 0);
    assert_true(import_ada(2, 0, 0).posted == USD(5));
    pass_day();
    assert_true(import_ada(5, 0, 0).posted == 0);
    assert_true(import_ada(2, 0, 0).posted == USD(2));
}

static void another_window_gets_the_total_once(void **state)
{
    (void)state;
    (void)import_ada(5, 0, MIDNIGHT(1));
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "users", BUDGET(EACH, "month")), 0);
    assert_true(import_ada(5, 0, MIDNIGHT(10)).posted == USD(5));
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "users", BUDGET(EACH, "day")), 0);
    assert_true(import_ada(5, 0, MIDNIGHT(1)).posted == USD(5));
}

static void an_override_lasts_until_it_is_changed(void **state)
{
    struct cmd clear = adjustment(CMD_ADJUST_OVERRIDE, "users/ada", "abuse");

    (void)state;
    (void)import_ada(5, 50, MIDNIGHT(1));
    pass_day();
    assert_true(kit_view(&kit, "users/ada").limit == USD(50));
    assert_true(import_ada(6, 50, MIDNIGHT(2)).posted == USD(6));
    assert_true(import_ada(0, 0, 0).limit == USD(20));
    assert_true(import_ada(0, 60, 0).limit == USD(60));
    assert_int_equal(kit_apply(&kit, &clear), 0);
    assert_true(import_ada(0, 70, 0).limit == USD(20));
}

static void a_charge_by_hand_is_not_repeated(void **state)
{
    struct cmd charge = adjustment(CMD_ADJUST_SPENT, "team", "import");

    (void)state;
    charge.adjust.amount = USD(5);
    assert_int_equal(kit_apply(&kit, &charge), 0);
    assert_int_equal(
        import_all(&(struct cmd_import){SLICE("team"), SLICE(""), USD(6), 0, MIDNIGHT(1), false, 0},
                   1),
        0);
    assert_true(kit_view(&kit, "team").posted == USD(6));
}

static void a_refused_import_charges_nothing(void **state)
{
    struct cmd_import items[] = {{SLICE("team"), SLICE(""), 1, 0, 0, false, 0},
                                 {SLICE("users"), SLICE(""), 1, 0, 0, false, 0}};

    (void)state;
    assert_int_equal(import_all(items, 2), Q_EINVAL);
    items[1].budget = SLICE("gone");
    assert_int_equal(import_all(items, 2), Q_ENOTFOUND);
    assert_true(kit_view(&kit, "team").posted == 0);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_an_increase_is_charged),        TEST(a_new_period_starts_from_nothing),
        TEST(a_period_can_outlast_the_window),    TEST(an_unknown_period_ends_when_the_total_falls),
        TEST(another_window_gets_the_total_once), TEST(an_override_lasts_until_it_is_changed),
        TEST(a_charge_by_hand_is_not_repeated),   TEST(a_refused_import_charges_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
