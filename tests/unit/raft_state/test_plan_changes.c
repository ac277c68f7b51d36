/* Grants, transfers, rollover and loans while their budgets, or the time, are changed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/unit/raft_state/books.h"

#define DAY_MS   (24 * HOUR_MS)
#define TEAM     "\"match\":{\"team\":\"t\"},"
#define BORROWS  "\"borrow\":{\"from\":\"p\",\"max\":30},"
#define ROLLOVER "\"rollover\":{\"max\":50},"
#define GRANT(from) \
    "\"grants\":[{\"name\":\"g\",\"amount\":8,\"from\":\"" from "\",\"until\":\"2027-01-01\"}],"

static struct books b; /* It starts on 21 September 2026, at 14:13. */
static uint32_t inc;   /* Of the node. */

static struct account_view view(const char *name)
{
    return kit_view(&b.k, name);
}

static int usd(i128 amount)
{
    return (int)(amount / USD);
}

static void put(const char *name, const char *more, int limit, const char *every)
{
    assert_int_equal(
        kit_put(&b.k, KIND_BUDGET, name,
                arena_printf(&b.arena,
                             "{%s\"unit\":\"usd\",\"limit\":%d,\"window\":{\"every\":\"%s\"}}",
                             more, limit, every)),
        0);
}

static int start(void **state)
{
    (void)state;
    books_start(&b, 1, LEVEL_POOLS);
    inc = 1;
    put("p", "\"pool\":true,", 50, "month");
    put("other", TEAM, 10, "day");
    return 0;
}

static int end(void **state)
{
    (void)state;
    kit_replay(&b.k);
    books_end(&b);
    return 0;
}

static void pass(int64_t ms)
{
    assert_int_equal(books_pass(&b, ms), 0);
}

/* That fences the node, whose journal then shows what it has spent of the window @v. */
static void set_time_back(int64_t ms, struct account_view v, int spent)
{
    b.k.t_ms -= ms;
    assert_int_equal(
        kit_apply(&b.k, &(struct cmd){.type = CMD_SET_TIME, .jump_ok = true, .who = SLICE("ann")}),
        0);
    assert_int_equal(
        books_restart(&b, 0, inc++, 0,
                      &(struct cmd_final){.acct = v.acct, .wid = v.wid, .spent = spent * USD}),
        0);
}

/* The node settles so much more of the window @v, and asks for @wanted. Returns what it gets. */
static int report(struct account_view v, int settled, int wanted)
{
    struct cmd_sync_item item = {.acct = v.acct, .wid = v.wid, .g = wanted * USD};
    struct account_node was = {.G = 0}, is = {.G = 0};

    (void)fsm_lease(b.k.f, v.acct, v.wid, SLICE("n1"), inc, &was);
    item.S = was.S + settled * USD;
    assert_int_equal(books_sync(&b, 0, inc, 0, item), 0);
    return fsm_lease(b.k.f, v.acct, v.wid, SLICE("n1"), inc, &is) ? usd(is.G - was.G) : 0;
}

/* Spends as much of @amount as the ledger leases, and returns that. */
static int spend(const char *name, int amount)
{
    const struct account_view v = view(name);
    const int leased = report(v, 0, amount);

    (void)report(v, leased, 0);
    return leased;
}

static int transfer(const char *from, const char *to, int amount)
{
    return books_adjust(&b, from, CMD_ADJUST_TRANSFER, false, amount * USD, to);
}

static void meet(const char *user)
{
    struct cmd c = {.type = CMD_EACH, .each = {KIND_BUDGET, SLICE("b"), slice_str(user)}};

    assert_int_equal(kit_apply(&b.k, &c), 0);
}

static void a_shorter_window_renews_no_grant_and_no_carry(void **state)
{
    (void)state;
    put("b", TEAM ROLLOVER GRANT("2026-09-01"), 10, "month");
    assert_int_equal(spend("b", 6), 6);
    pass(12 * DAY_MS);
    assert_int_equal(spend("b", 10 + 4 + 5), 19);
    pass(5 * DAY_MS);
    put("b", TEAM ROLLOVER GRANT("2026-09-01"), 1, "day");
    assert_int_equal(spend("b", 100), 1 + 3);
}

static void a_shorter_window_keeps_a_grant_that_was_not_needed(void **state)
{
    (void)state;
    put("b", TEAM GRANT("2026-09-01"), 10, "month");
    assert_int_equal(spend("b", 9), 9);
    pass(5 * DAY_MS);
    put("b", TEAM GRANT("2026-09-01"), 1, "day");
    assert_int_equal(spend("b", 100), 1 + 8);
}

static void a_postponed_grant_keeps_what_it_has_paid(void **state)
{
    (void)state;
    put("b", TEAM GRANT("2026-09-01"), 10, "day");
    assert_int_equal(spend("b", 15), 15);
    put("b", TEAM GRANT("2026-09-23"), 10, "day");
    pass(2 * DAY_MS);
    assert_int_equal(spend("b", 100), 10 + 3);
}

static void a_rolling_window_transfers_a_grant_once(void **state)
{
    (void)state;
    put("b", TEAM GRANT("2026-09-01"), 10, "rolling 1h");
    assert_int_equal(transfer("b", "other", 15), 0);
    pass(2 * HOUR_MS);
    assert_int_equal(usd(view("b").limit), 10 + 3);
    assert_int_equal(spend("b", 100), 10 + 3);
}

static void what_was_transferred_outlasts_its_budget(void **state)
{
    (void)state;
    put("b", TEAM, 10, "rolling 1h");
    assert_int_equal(transfer("b", "other", 7), 0);
    assert_int_equal(kit_delete(&b.k, KIND_BUDGET, "b"), 0);
    pass(1000);
    pass(1000);
    put("b", TEAM, 10, "rolling 1h");
    assert_int_equal(spend("b", 100), 3);
}

static void a_deleted_team_neither_gives_nor_takes(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&b.k, KIND_TEAM, "u", "{}"), 0);
    put("b", "\"each\":\"team\",", 10, "day");
    assert_int_equal(kit_delete(&b.k, KIND_TEAM, "u"), 0);
    assert_int_equal(transfer("b/u", "b/t", 5), Q_ENOTFOUND);
    assert_int_equal(transfer("b/t", "b/u", 5), Q_ENOTFOUND);
    assert_int_equal(books_adjust(&b, "b/u", CMD_ADJUST_GRANT, true, USD, ""), Q_ENOTFOUND);
}

static void a_raise_of_all_teams_leaves_a_stopped_one_stopped(void **state)
{
    static const char teams[] =
        "\"each\":\"team\"," BORROWS "\"exceptions\":{\"t\":{\"limit\":0}},";
    struct cmd c = {.type = CMD_ADJUST};

    (void)state;
    assert_int_equal(kit_put(&b.k, KIND_TEAM, "u", "{}"), 0);
    put("b", teams, 10, "day");
    put("none",
        "\"each\":\"team\"," BORROWS
        "\"exceptions\":{\"t\":{\"borrow\":null},\"u\":{\"limit\":0}},",
        0, "day");
    c.adjust.what = CMD_ADJUST_OVERRIDE;
    c.adjust.amount = 20 * USD;
    c.adjust.until_ms = b.k.t_ms + HOUR_MS;
    c.adjust.budget = SLICE("b");
    assert_int_equal(kit_apply(&b.k, &c), 0);
    c.adjust.budget = SLICE("none");
    assert_int_equal(kit_apply(&b.k, &c), 0);
    assert_int_equal(spend("b/t", 100), 0);
    assert_int_equal(spend("b/u", 100), 20 + 30);
    assert_int_equal(spend("none/t", 100), 20); /* A raise of a limit of 0 can mean nothing else. */
    assert_int_equal(spend("none/u", 100), 0);
    c.adjust.budget = SLICE("b/t");
    c.adjust.amount = 5 * USD;
    assert_int_equal(kit_apply(&b.k, &c), 0);
    assert_int_equal(usd(view("b/t").limit), 5);
}

static void an_edit_takes_nothing_from_an_exception_that_has_child_keys(void **state)
{
    static const char teams[] =
        "\"each\":\"team\",\"exceptions\":{\"t\":{\"limit\":40,\"rollover\":{\"max\":50}}},";

    (void)state;
    put("b", teams, 10, "day");
    pass(DAY_MS);
    assert_int_not_equal(books_child_of(&b, "b/t", 30 * USD), 0);
    put("b", teams, 11, "day");
    assert_int_equal(usd(view("b/t").posted), 30);
    assert_int_equal(usd(view("b/t").limit), 80);
}

static void a_pool_pays_once_for_what_a_change_of_each_moves(void **state)
{
    (void)state;
    put("b", TEAM BORROWS "\"each\":\"user\",", 10, "month");
    meet("ann");
    assert_int_equal(spend("b/ann", 25), 25);
    put("b", TEAM BORROWS, 10, "month");
    assert_int_equal(spend("b", 1), 1);
    assert_int_equal(usd(view("p").posted), 16);
    put("b", TEAM BORROWS, 20, "month");
    assert_int_equal(usd(view("p").posted), 6);
}

static void a_pool_pays_once_when_the_time_is_set_back(void **state)
{
    (void)state;
    put("b", TEAM BORROWS, 10, "day");
    assert_int_equal(spend("b", 25), 25);
    pass(3 * DAY_MS);
    assert_int_equal(spend("b", 1), 1);
    set_time_back(3 * DAY_MS, view("b"), 1);
    assert_int_equal(spend("b", 1), 1);
    assert_int_equal(usd(view("p").posted), 17);
}

static void a_pool_pays_for_a_lease_from_before_the_time_was_set_back(void **state)
{
    struct account_view first;

    (void)state;
    put("b", TEAM BORROWS, 10, "day");
    first = view("b");
    assert_int_equal(report(first, 0, 25), 25);
    pass(3 * DAY_MS);
    assert_int_equal(spend("b", 1), 1);
    set_time_back(3 * DAY_MS, first, 22);
    assert_int_equal(usd(view("p").posted), 12);
    assert_int_equal(spend("b", 1), 1);
    assert_int_equal(usd(view("p").posted), 14);
}

static void a_transfer_stays_when_the_time_is_set_back(void **state)
{
    (void)state;
    put("b", TEAM, 10, "day");
    put("c", TEAM GRANT("2026-09-01"), 10, "day");
    assert_int_equal(transfer("b", "other", 7) | transfer("c", "other", 12), 0);
    assert_int_equal(spend("other", 100), 29);
    pass(3 * DAY_MS);
    assert_int_equal(spend("b", 1) + spend("c", 1), 2);
    set_time_back(3 * DAY_MS, view("b"), 1);
    assert_int_equal(spend("b", 100), 2);
    assert_int_equal(spend("c", 100), 5);
    pass(DAY_MS);
    assert_int_equal(spend("b", 100), 10);
    assert_int_equal(spend("c", 100), 10);
}

static const char *draw(const char *const *of)
{
    int n = 0;

    while (of[n] != NULL) {
        n++;
    }
    return of[books_draw(&b, n)];
}
#define DRAW(...) draw((const char *const[]){__VA_ARGS__, NULL})

/* The state machine refuses some of these. */
static void edit_any(const char *name)
{
    const char *every = DRAW("hour", "day", "day", "month", "once", "rolling 2h");
    const char *kind = name[0] == 'p'
                           ? DRAW("\"pool\":true,", "\"pool\":true,", TEAM)
                           : DRAW(TEAM, TEAM BORROWS, TEAM BORROWS, TEAM "\"mode\":\"soft\",",
                                  TEAM BORROWS "\"each\":\"user\",", BORROWS "\"each\":\"team\",");
    const char *rollover = DRAW("", ROLLOVER);
    const char *grants = DRAW("", GRANT("2026-09-01"), GRANT("2026-09-24"));

    (void)kit_put(
        &b.k, KIND_BUDGET, name,
        arena_printf(&b.arena,
                     "{%s%s%s\"unit\":\"usd\",\"limit\":%d,\"window\":{\"every\":\"%s\"}}", kind,
                     rollover, grants, 10 * books_draw(&b, 5), every));
}

static void settle_any(struct account_view v)
{
    struct account_node l;

    if (fsm_lease(b.k.f, v.acct, v.wid, SLICE("n1"), inc, &l)) {
        const i128 out = l.G - l.S - l.R, spent = books_draw(&b, usd(out) + 1) * USD;
        const struct cmd_sync_item item = {.acct = v.acct,
                                           .wid = v.wid,
                                           .S = l.S + spent,
                                           .R = l.R + (books_draw(&b, 2) == 0 ? out - spent : 0)};

        assert_int_equal(books_sync(&b, 0, inc, 0, item), 0);
    }
}

static void adjust_any(const char *name, int amount)
{
    static const enum cmd_adjust whats[] = {CMD_ADJUST_SPENT, CMD_ADJUST_OVERRIDE,
                                            CMD_ADJUST_GRANT};
    struct cmd c = {.type = CMD_ADJUST,
                    .adjust = {.budget = slice_str(name), .amount = amount * USD}};

    c.adjust.what = whats[books_draw(&b, 3)];
    c.adjust.credit = books_draw(&b, 3) > 0;
    if (c.adjust.what != CMD_ADJUST_SPENT && books_draw(&b, 3) > 0) {
        c.adjust.until_ms = b.k.t_ms + (1 + books_draw(&b, 50)) * HOUR_MS;
    }
    c.adjust.amount *= c.adjust.what != CMD_ADJUST_OVERRIDE || books_draw(&b, 3) > 0;
    (void)kit_apply(&b.k, &c);
}

/* The node gets at least what readers are told is free of the own amount. */
static void lease_any(struct account_view v, int amount)
{
    const int leased = report(v, 0, amount);

    if (v.live && v.mode == SPEC_MODE_HARD && !v.is_pool) {
        assert_in_range(
            leased, i128_max(0, i128_min(amount, usd(v.limit - v.posted - v.held - v.presumed))),
            amount);
    }
}

static void play(void)
{
    struct account_view leased[8] = {{.acct = 0}}, v;

    for (int i = 0; i < 400; i++) {
        const char *name = DRAW("b", "b", "b/ann", "b/t", "other", "p");
        const int amount = 1 + books_draw(&b, 25), what = books_draw(&b, 40);
        struct account_view *lease = &leased[books_draw(&b, 8)];

        if (what < 5) {
            edit_any(DRAW("b", "b", "other", "p"));
            meet("ann");
        } else if (what == 5) {
            (void)kit_delete(&b.k, KIND_BUDGET, name);
        } else if (what == 6) {
            set_time_back(amount * HOUR_MS, *lease, 0);
        } else if (what == 7) {
            (void)books_child_of(&b, name, (1 + amount / 5) * USD);
        } else if (what < 13) {
            pass(amount * (what < 10 ? HOUR_MS : 120000));
        } else if (what < 18) {
            adjust_any(name, amount);
        } else if (what < 21) {
            (void)transfer(name, DRAW("b", "b/ann", "b/t", "other", "p"), amount);
        } else if (what < 30) {
            settle_any(*lease);
        } else if (fsm_account_by_budget(b.k.f, slice_str(name), &v) == 0 && !v.is_pool) {
            settle_any(*lease);
            lease_any(v, amount);
            *lease = v;
        }
    }
}

/* The kit checks the ledger after each command. */
static void any_mix_of_changes_keeps_the_ledger_sound(void **state)
{
    for (uint64_t seed = 1; seed <= 12; seed++) {
        (void)start(state);
        rng_init_seed(&b.rng, seed);
        play();
        (void)end(state);
    }
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, start, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_shorter_window_renews_no_grant_and_no_carry),
        TEST(a_shorter_window_keeps_a_grant_that_was_not_needed),
        TEST(a_postponed_grant_keeps_what_it_has_paid),
        TEST(a_rolling_window_transfers_a_grant_once),
        TEST(what_was_transferred_outlasts_its_budget),
        TEST(a_deleted_team_neither_gives_nor_takes),
        TEST(a_raise_of_all_teams_leaves_a_stopped_one_stopped),
        TEST(an_edit_takes_nothing_from_an_exception_that_has_child_keys),
        TEST(a_pool_pays_once_for_what_a_change_of_each_moves),
        TEST(a_pool_pays_once_when_the_time_is_set_back),
        TEST(a_pool_pays_for_a_lease_from_before_the_time_was_set_back),
        TEST(a_transfer_stays_when_the_time_is_set_back),
        cmocka_unit_test(any_mix_of_changes_keeps_the_ledger_sound),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
