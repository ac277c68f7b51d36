/* Tests per-value budgets and limits (`each`) in the state machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "raft/state/each/fsm_each_read.h"
#include "raft/state/ledger.h"
#include "raft/state/ledger_loss.h"
#include "raft/state/permit.h"
#include "raft/state/quotas/fsm_quota.h"
#include "tests/unit/raft_state/kit.h"

#define DEVS                                                                          \
    "{\"each\":\"user\",\"limit\":20,\"match\":{\"team\":\"t\"},\"unit\":\"tokens\"," \
    "\"window\":{\"every\":\"once\"}}"

#define RATE(each) "{" each "\"match\":{\"team\":\"t\"},\"requests_per_minute\":6}"

static struct kit kit;

static int setup(void **state)
{
    kit_start(&kit);
    kit_raise_level(&kit);
    *state = &kit;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

static int each(enum kind kind, const char *name, const char *value)
{
    struct cmd c = {.type = CMD_EACH};

    c.each.kind = kind;
    c.each.name = slice_str(name);
    c.each.value = slice_str(value);
    return kit_apply(&kit, &c);
}

static bool has_spec(enum kind kind, const char *name, const char *spec)
{
    struct resource r;

    return fsm_get(kit.f, kind, slice_str(name), &r) && slice_eq(r.spec, slice_str(spec));
}

static void a_value_gets_a_budget_of_its_own_once(void **state)
{
    struct account_view a;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs", DEVS), 0);
    assert_int_equal(fsm_account_by_budget(kit.f, SLICE("devs"), &a), Q_ENOTFOUND);
    assert_int_equal(each(KIND_BUDGET, "devs", "ann@example.com"), 0);
    assert_true(has_spec(KIND_BUDGET, "devs/ann@example.com",
                         "{\"limit\":20,\"match\":{\"team\":\"t\",\"user\":\"ann@example.com\"},"
                         "\"of\":\"devs\",\"unit\":\"tokens\",\"window\":{\"every\":\"once\"}}"));
    a = kit_view(&kit, "devs/ann@example.com");
    assert_true(a.limit == 20);
    assert_int_equal(each(KIND_BUDGET, "devs", "ann@example.com"), 0); /* This is idempotent. */
    assert_true(kit_view(&kit, "devs/ann@example.com").acct == a.acct);
    assert_int_equal(each(KIND_BUDGET, "devs", "a b"), 0); /* A value may be any text. */
    assert_int_equal(each(KIND_BUDGET, "nobody", "x"), 0);
}

static void charge(const char *budget, i128 amount)
{
    struct cmd c = {
        .type = CMD_ADJUST,
        .adjust = {.what = CMD_ADJUST_SPENT, .budget = slice_str(budget), .amount = amount}};

    assert_int_equal(kit_apply(&kit, &c), 0);
}

static void learn_alias(const char *person, const char *alias)
{
    struct cmd c = {.type = CMD_PERSON,
                    .person = {.name = slice_str(person), .aliases = {slice_str(alias)}}};

    assert_int_equal(kit_apply(&kit, &c), 0);
}

static void spend_of_an_alias_moves_to_the_person_once(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs", DEVS), 0);
    assert_int_equal(each(KIND_BUDGET, "devs", "Ann@x"), 0);
    assert_int_equal(each(KIND_BUDGET, "devs", "7@issuer"), 0);
    charge("devs/Ann@x", 12);
    charge("devs/7@issuer", 11);
    learn_alias("ann@x", "Ann@x");
    learn_alias("ann@x", "Ann@x");
    learn_alias("ann@x", "never-seen@issuer");
    assert_true(kit_view(&kit, "devs/ann@x").posted == 12);
    assert_true(kit_view(&kit, "devs/Ann@x").posted == 0);
    learn_alias("ann@x", "7@issuer"); /* The sum may be over the limit. */
    assert_true(kit_view(&kit, "devs/ann@x").posted == 23);
    assert_true(kit_view(&kit, "devs/ann@x").overrun == 3);
    charge("devs/7@issuer", 1);
    learn_alias("bob@x", "7@issuer"); /* An alias has one person. */
    assert_false(fsm_get(kit.f, KIND_BUDGET, SLICE("devs/bob@x"), NULL));
}

static void children_follow_their_parent(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs", DEVS), 0);
    assert_int_equal(each(KIND_BUDGET, "devs", "ann"), 0);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs",
                             "{\"each\":\"user\",\"limit\":30,\"match\":{\"team\":\"t\"},"
                             "\"unit\":\"tokens\",\"window\":{\"every\":\"once\"}}"),
                     0);
    assert_true(kit_view(&kit, "devs/ann").limit == 30);
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "devs"), 0);
    assert_false(fsm_get(kit.f, KIND_BUDGET, SLICE("devs/ann"), NULL));
}

static void per_key_limit_is_deleted_with_the_key(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&kit, KIND_KEY, "k", "{" KIT_MAC ",\"team\":\"t\"}"), 0);
    assert_int_equal(kit_put(&kit, KIND_LIMIT, "rate",
                             "{\"each\":\"key\",\"match\":{\"team\":\"t\"},"
                             "\"requests_per_minute\":6}"),
                     0);
    assert_int_equal(each(KIND_LIMIT, "rate", "k"), 0);
    assert_true(fsm_get(kit.f, KIND_LIMIT, SLICE("rate/k"), NULL));
    assert_int_equal(kit_delete(&kit, KIND_KEY, "k"), 0);
    assert_false(fsm_get(kit.f, KIND_LIMIT, SLICE("rate/k"), NULL));
}

static void seconds(int n)
{
    struct cmd tick = {.type = CMD_TICK};

    for (int i = 0; i < n; i++) {
        kit.t_ms += 1000;
        assert_int_equal(kit_apply(&kit, &tick), 0);
    }
}

static void minutes(int n)
{
    struct cmd tick = {.type = CMD_TICK};

    for (int i = 0; i < 6 * n; i++) {
        kit.t_ms += 10 * 1000 + 1;
        assert_int_equal(kit_apply(&kit, &tick), 0);
    }
}

static void hours(int n)
{
    struct cmd tick = {.type = CMD_TICK};

    for (int i = 0; i < 12 * n; i++) {
        kit.t_ms += 5 * 60 * 1000 + 1001; /* Longer than a full sweep (EACH_SWEEP_S). */
        assert_int_equal(kit_apply(&kit, &tick), 0);
    }
}

static bool budget_exists(const char *budget)
{
    return fsm_get(kit.f, KIND_BUDGET, slice_str(budget), NULL);
}

static uint64_t acct_of(const char *budget)
{
    return ledger_budget_account(kit.f, slice_str(budget));
}

static uint64_t spend(const char *budget, int64_t amount)
{
    static uint64_t seq = 1;
    struct account_view a = kit_view(&kit, budget);

    assert_int_equal(kit_sync(&kit, "n1", 1, seq++, a.acct, a.wid, 0, 0, amount), 0);
    assert_int_equal(kit_sync(&kit, "n1", 1, seq++, a.acct, a.wid, amount, 0, 0), 0);
    assert_true(kit_view(&kit, budget).posted == amount);
    return a.acct;
}

static void idle_value_without_spend_is_dropped(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs", DEVS), 0);
    assert_int_equal(each(KIND_BUDGET, "devs", "ann"), 0);
    seconds(55);
    assert_true(budget_exists("devs/ann"));
    seconds(25);
    assert_false(budget_exists("devs/ann"));
    assert_true(acct_of("devs/ann") == 0);
    assert_int_equal(each(KIND_BUDGET, "devs", "ann"), 0);
}

static void reading_an_idle_or_new_value_changes_nothing(void **state)
{
    struct account_view a;
    uint64_t hash;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs", DEVS), 0);
    assert_int_equal(each(KIND_BUDGET, "devs", "ann"), 0);
    (void)spend("devs/ann", 15);
    minutes(11);
    assert_false(budget_exists("devs/ann"));
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs",
                             "{\"each\":\"user\",\"limit\":30,\"match\":{\"team\":\"t\"},"
                             "\"unit\":\"tokens\",\"window\":{\"every\":\"once\"}}"),
                     0);
    hash = fsm_hash(kit.f);
    assert_int_equal(fsm_each_read_account(kit.f, SLICE("devs/ann"), &a), 0);
    assert_true(a.limit == 30 && a.posted == 15);
    assert_int_equal(fsm_each_read_account(kit.f, SLICE("devs/bob"), &a), 0);
    assert_true(a.limit == 30 && a.posted == 0);
    assert_int_equal(fsm_each_read_account(kit.f, SLICE("nobody/bob"), &a), Q_ENOTFOUND);
    assert_true(fsm_hash(kit.f) == hash);
}

#define TEAMS                                                                        \
    "{\"each\":\"team\",\"exceptions\":{\"z\":{\"limit\":7}},\"limit\":20,\"unit\":" \
    "\"tokens\",\"window\":{\"every\":\"once\"}}"

static void a_team_keeps_its_budget_until_it_is_deleted(void **state)
{
    struct account_view a;
    char name[16];

    (void)state;
    for (int i = 0; i < EACH_SLICE_MAX; i++) {
        (void)snprintf(name, sizeof name, "u%04d", i);
        assert_int_equal(kit_put(&kit, KIND_TEAM, name, "{}"), 0);
    }
    assert_int_equal(kit_put(&kit, KIND_TEAM, "z", "{}"), 0);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "teams", TEAMS), 0);
    /* The last team has found no room in that command, but one with an exception always does. */
    assert_false(budget_exists("teams/u0999"));
    assert_int_equal(each(KIND_BUDGET, "teams", "u0999"), 0);
    assert_int_equal(each(KIND_BUDGET, "teams", "nosuch"), 0);
    minutes(11);
    assert_true(budget_exists("teams/u0999") && budget_exists("teams/t"));
    assert_false(budget_exists("teams/nosuch"));
    assert_int_equal(fsm_each_read_account(kit.f, SLICE("teams/z"), &a), 0);
    assert_true(a.limit == 7);
    assert_int_equal(kit_delete(&kit, KIND_TEAM, "z"), Q_EINVAL);
    assert_int_equal(kit_delete(&kit, KIND_TEAM, "u0999"), 0);
    assert_false(budget_exists("teams/u0999"));
}

static void spend_of_an_idle_value_still_counts(void **state)
{
    struct cmd adjust = {.type = CMD_ADJUST};
    uint64_t acct;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs", DEVS), 0);
    assert_int_equal(each(KIND_BUDGET, "devs", "ann"), 0);
    (void)spend("devs/ann", 15);
    minutes(11);
    assert_false(budget_exists("devs/ann"));
    acct = acct_of("devs/ann");
    assert_true(fsm_budget_rests(kit.f, SLICE("devs/ann")));
    hours(72);
    assert_true(acct_of("devs/ann") == acct);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs",
                             "{\"each\":\"user\",\"limit\":20,\"match\":{\"team\":\"t\"},"
                             "\"unit\":\"requests\",\"window\":{\"every\":\"once\"}}"),
                     Q_EINVAL); /* The unit cannot change while spend is recorded. */
    adjust.adjust.what = CMD_ADJUST_SPENT;
    adjust.adjust.budget = SLICE("devs/ann");
    adjust.adjust.credit = true;
    adjust.adjust.amount = 3;
    adjust.adjust.reason = SLICE("refund");
    assert_int_equal(kit_apply(&kit, &adjust), 0);
    assert_int_equal(each(KIND_BUDGET, "devs", "ann"), 0);
    assert_true(acct_of("devs/ann") > acct); /* Nodes have dropped the old account ID. */
    assert_true(fsm_account_rests(kit.f, acct));
    assert_true(kit_view(&kit, "devs/ann").posted == 12);
    assert_true(kit_view(&kit, "devs/ann").ends_at_ms == 0);
}

/* The spend of idle values in a `once` window is dropped when the budget gets a finite window, or
 * some time after the budget is deleted. */
static void lifetime_spend_is_dropped_with_its_budget(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs", DEVS), 0);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "ops", DEVS), 0);
    assert_int_equal(each(KIND_BUDGET, "devs", "ann"), 0);
    assert_int_equal(each(KIND_BUDGET, "ops", "ann"), 0);
    (void)spend("devs/ann", 15);
    (void)spend("ops/ann", 15);
    minutes(11);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs",
                             "{\"each\":\"user\",\"limit\":20,\"match\":{\"team\":\"t\"},"
                             "\"unit\":\"tokens\",\"window\":{\"every\":\"day\"}}"),
                     0);
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "ops"), 0);
    minutes(5);
    assert_true(acct_of("devs/ann") == 0);
    assert_true(acct_of("ops/ann") != 0);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "ops", DEVS), 0);
    assert_int_equal(each(KIND_BUDGET, "ops", "ann"), 0);
    assert_true(kit_view(&kit, "ops/ann").posted == 15);
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "ops"), 0);
    hours(49);
    assert_true(acct_of("ops/ann") == 0);
}

static void a_rolling_window_ages(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs",
                             "{\"each\":\"user\",\"limit\":20,\"match\":{\"team\":\"t\"},"
                             "\"unit\":\"tokens\",\"window\":{\"every\":\"rolling 1h\"}}"),
                     0);
    assert_int_equal(each(KIND_BUDGET, "devs", "ann"), 0);
    (void)spend("devs/ann", 5);
    minutes(45);
    assert_false(budget_exists("devs/ann"));
    assert_true(acct_of("devs/ann") != 0); /* Its spend of 5 still counts. */
    minutes(20);
    assert_true(acct_of("devs/ann") == 0);
}

static void share(int64_t g, int64_t R, uint64_t epoch)
{
    char bytes[PERMIT_KEY_BYTES];
    struct permit_op op = {
        .what = PERMIT_SHARE,
        .pool = permit_key(bytes, KIND_LIMIT, METER_REQUESTS_MINUTE, SLICE("rate/ann")),
        .node = SLICE("n1"),
        .inc = 1,
        .epoch = epoch,
        .R = R,
        .g = g};
    struct cmd c = {.type = CMD_PERMITS, .permits = {&op, 1}};

    assert_int_equal(kit_apply(&kit, &c), 0);
}

static void limit_is_dropped_when_no_node_holds_a_share(void **state)
{
    char bytes[PERMIT_KEY_BYTES];
    struct slice pool;
    const struct permit_share *s;

    (void)state;
    pool = permit_key(bytes, KIND_LIMIT, METER_REQUESTS_MINUTE, SLICE("rate/ann"));
    assert_int_equal(kit_put(&kit, KIND_LIMIT, "plain", RATE("")), 0);
    assert_int_equal(kit_put(&kit, KIND_LIMIT, "rate", RATE("\"each\":\"user\",")), 0);
    assert_int_equal(kit_put(&kit, KIND_LIMIT, "rate2", RATE("\"each\":\"user\",")), 0);
    assert_int_equal(each(KIND_LIMIT, "rate", "ann"), 0);
    assert_int_equal(each(KIND_LIMIT, "rate", "bob"), 0);
    assert_int_equal(each(KIND_LIMIT, "rate2", "bob"), 0);
    share(3, 0, 0);
    seconds(55);
    assert_true(fsm_get(kit.f, KIND_LIMIT, SLICE("rate/bob"), NULL));
    seconds(615);
    assert_true(fsm_get(kit.f, KIND_LIMIT, SLICE("rate/ann"), NULL));
    assert_false(fsm_get(kit.f, KIND_LIMIT, SLICE("rate/bob"), NULL));
    assert_false(fsm_get(kit.f, KIND_LIMIT, SLICE("rate2/bob"), NULL));
    s = permit_share_next(kit.f, pool, NULL);
    assert_non_null(s);
    share(0, 3, s->epoch);
    seconds(60);
    assert_false(fsm_get(kit.f, KIND_LIMIT, SLICE("rate/ann"), NULL));
    assert_null(permit_pool_get(kit.f, pool));
    assert_true(fsm_get(kit.f, KIND_LIMIT, SLICE("rate"), NULL));
    assert_true(fsm_get(kit.f, KIND_LIMIT, SLICE("plain"), NULL));
}

static void number_of_values_is_capped_at_level_8(void **state)
{
    char value[16];

    (void)state;
    kit_finish(&kit);
    kit_start(&kit);
    kit_raise_level_to(&kit, 8);
    assert_int_equal(fsm_quota_limits(kit.f, SLICE("t")).of[QUOTA_each_values], 1000);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs", DEVS), 0);
    for (int i = 0; i < EACH_MAX; i++) {
        (void)snprintf(value, sizeof value, "u%d", i);
        assert_int_equal(each(KIND_BUDGET, "devs", value), 0);
    }
    assert_int_equal(each(KIND_BUDGET, "devs", "one-more"), Q_ETOOBIG);
    assert_int_equal(each(KIND_BUDGET, "devs", "u7"), 0);
    seconds(61); /* Values idle for a minute are evicted to make room. */
    assert_int_equal(each(KIND_BUDGET, "devs", "one-more"), 0);
    assert_false(budget_exists("devs/u7"));
}

static struct ledger_loss loss_of_each(struct slice to, size_t room)
{
    struct spec_budget was = {
        .unit = UNIT_TOKENS, .each = SLICE("user"), .window.every = WINDOW_DAY};
    struct spec_budget is = was;

    is.each = to;
    return ledger_loss_of(kit.f, SLICE("devs"), &was, &is, &room);
}

static void a_loss_includes_idle_values_and_reads_a_bounded_number(void **state)
{
    struct ledger_loss loss;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs",
                             "{\"each\":\"user\",\"limit\":20,\"match\":{\"team\":\"t\"},"
                             "\"unit\":\"tokens\",\"window\":{\"every\":\"day\"}}"),
                     0);
    assert_int_equal(each(KIND_BUDGET, "devs", "ann"), 0);
    assert_int_equal(each(KIND_BUDGET, "devs", "bob"), 0);
    charge("devs/ann", 3);
    charge("devs/bob", 4);
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "devs/bob"), 0); /* As when it is idle. */
    loss = loss_of_each(SLICE("key"), 2);
    assert_true(loss.amount[LEDGER_FATE_DETACHED] == 7 && !loss.is_partial);
    loss = loss_of_each(SLICE("key"), 1);
    assert_true(loss.amount[LEDGER_FATE_DETACHED] == 3 && loss.is_partial);
    assert_false(loss_of_each(SLICE("user"), 1).is_partial);
}

static void put_devs_every(const char *every)
{
    char spec[256];

    (void)snprintf(spec, sizeof spec,
                   "{\"each\":\"user\",\"limit\":20,\"match\":{\"team\":\"t\"},"
                   "\"unit\":\"tokens\",\"window\":{\"every\":\"%s\"}}",
                   every);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "devs", spec), 0);
}

static void an_idle_value_follows_a_window_as_of_its_change(void **state)
{
    static const struct {
        const char *from, *to;
        int posted;
    } cases[] = {{"hour", "once", 4},
                 {"rolling 1h", "once", 4},
                 {"once", "hour", 0},
                 {"once", "rolling 1h", 0},
                 {"hour", "rolling 5h", 4}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char user[] = {(char)('a' + i), 0}, name[] = {'d', 'e', 'v', 's', '/', user[0], 0};

        put_devs_every(cases[i].from);
        assert_int_equal(each(KIND_BUDGET, "devs", user), 0);
        charge(name, 4);
        assert_int_equal(kit_delete(&kit, KIND_BUDGET, name), 0); /* As when it is idle. */
        put_devs_every(cases[i].to);
        for (int minutes = 0; minutes < 130; minutes += 5) {
            seconds(300);
        }
        assert_int_equal(each(KIND_BUDGET, "devs", user), 0);
        assert_int_equal(kit_view(&kit, name).posted, cases[i].posted);
    }
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(a_value_gets_a_budget_of_its_own_once),
        T(spend_of_an_alias_moves_to_the_person_once),
        T(children_follow_their_parent),
        T(per_key_limit_is_deleted_with_the_key),
        T(idle_value_without_spend_is_dropped),
        T(reading_an_idle_or_new_value_changes_nothing),
        T(a_team_keeps_its_budget_until_it_is_deleted),
        T(spend_of_an_idle_value_still_counts),
        T(lifetime_spend_is_dropped_with_its_budget),
        T(a_rolling_window_ages),
        T(an_idle_value_follows_a_window_as_of_its_change),
        T(a_loss_includes_idle_values_and_reads_a_bounded_number),
        T(limit_is_dropped_when_no_node_holds_a_share),
        T(number_of_values_is_capped_at_level_8),
    };

    return cmocka_run_group_tests_name("each", tests, NULL, NULL);
}
