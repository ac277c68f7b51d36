/* A node that has served thousands of users: whatever ends its life, the ledger hears of each of
 * them, and the sums are what was charged. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/plant.h"
#include "node/gov/lease/manager.h"
#include "raft/state/usage_scan.h"
#include "tests/unit/gov_lease/lone.h"

#define TEAMS   20
#define USERS   300
#define BUDGETS 250 /* Of five teams. */
#define COST    (LONE_USD / 10000)

enum account_part { POSTED, HELD, PRESUMED };

static struct lone n;

static int setup(void **state)
{
    char name[16], spec[160];

    (void)state;
    lone_init(&n);
    n.watermark = true; /* A reservation waits for nothing. */
    kit_raise_level(&n.kit);
    assert_int_equal(kit_put(&n.kit, KIND_ORG, "o", "{}"), 0);
    assert_int_equal(kit_put(&n.kit, KIND_BUDGET, "all",
                             "{\"match\":{\"org\":\"o\"},\"unit\":\"usd\",\"limit\":100,"
                             "\"window\":{\"every\":\"once\"}}"),
                     0);
    for (int t = 0; t < TEAMS; t++) {
        (void)snprintf(name, sizeof name, "t%d", t);
        assert_int_equal(kit_put(&n.kit, KIND_TEAM, name, "{\"org\":\"o\"}"), 0);
        (void)snprintf(spec, sizeof spec, "{\"team\":\"t%d\",\"mac\":\"%064x\"}", t, t + 1);
        (void)snprintf(name, sizeof name, "k%010d", 100 + t);
        assert_int_equal(kit_put(&n.kit, KIND_KEY, name, spec), 0);
    }
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    n.facts = (struct view_facts){.user = SLICE("")};
    n.key = NULL;
    plant_set(NULL);
    lone_deinit(&n);
    return 0;
}

/* Each user of each team asks once, of either worker; nothing of it is told before the end. */
static void a_crowd_comes(void)
{
    char key[16], user[16];

    n.key = "k0000000100";
    lone_settle(&n, 0, lone_admit(&n, 0, LONE_USD * 20), 0); /* Credit for all of them. */
    n.deaf = true;
    n.key = key;
    for (unsigned i = 0; i < TEAMS * USERS; i++) {
        (void)snprintf(key, sizeof key, "k%010u", 100 + i % TEAMS);
        (void)snprintf(user, sizeof user, "u%u", i / TEAMS);
        n.facts.user = slice_str(user);
        n.n_open = 0;
        (void)lone_reserve(&n, i / TEAMS % 2, COST, LONE_PARK_MS);
        assert_int_equal(n.n_open, 1);
        lone_settle(&n, i / TEAMS % 2, n.open[0], COST);
    }
    n.key = "k0000000100";
    n.facts = (struct view_facts){.user = SLICE("")};
}

/* What the ledger says of each user, and of all that was ever charged. */
static struct usage_sums told[TEAMS][USERS];

static i128 look(void)
{
    struct usage_scan *scan = usage_scan_new(n.kit.f, 0, UINT32_MAX);
    struct usage_row row;
    uint64_t t, u;
    i128 sum = 0;

    memset(told, 0, sizeof told);
    while (usage_scan_next(scan, &row)) {
        struct slice team = row.dims.at[USAGE_TEAM], user = row.dims.at[USAGE_USER];
        sum += row.sums.cost_pusd;
        if (user.n > 1 && scan_u64(slice_of(team.p + 1, team.n - 1), TEAMS - 1, &t) == 0 &&
            scan_u64(slice_of(user.p + 1, user.n - 1), USERS - 1, &u) == 0) {
            usage_sums_add(&told[t][u], &row.sums);
        }
    }
    usage_scan_free(scan);
    return sum;
}

static bool all_is_told(struct lone *l)
{
    return gov_ready(l->workers[0]) && look() >= kit_view(&l->kit, "all").posted;
}

static void everybody_is_told_of(void)
{
    assert_true(look() == kit_view(&n.kit, "all").posted);
    for (int t = 0; t < TEAMS; t++) {
        for (int u = 0; u < USERS; u++) {
            assert_int_equal(told[t][u].requests, 1);
            assert_true(told[t][u].cost_pusd == COST);
        }
    }
}

static bool registers_in_vain(struct lone *l)
{
    return l->no_quorum && l->n_registers >= 4;
}

static void test_killed(void **state)
{
    (void)state;
    lone_start(&n);
    a_crowd_comes();
    lone_stop(&n, false);
    n.deaf = false;
    lone_start(&n);
    lone_run(&n, all_is_told);
    everybody_is_told_of();
    lone_stop(&n, true);
    everybody_is_told_of();
}

/* The second life has told nothing of what it has inherited either. */
static void test_killed_twice(void **state)
{
    (void)state;
    lone_start(&n);
    a_crowd_comes();
    lone_stop(&n, false);
    lone_start(&n);
    lone_stop(&n, false);
    n.deaf = false;
    lone_start(&n);
    lone_run(&n, all_is_told);
    everybody_is_told_of();
    lone_stop(&n, true);
}

/* The answer to the REGISTER that closes the first life is lost. */
static void test_killed_while_it_registers(void **state)
{
    (void)state;
    lone_start(&n);
    a_crowd_comes();
    lone_stop(&n, false);
    n.deaf = false;
    n.cut_off = true;
    lone_begin(&n);
    lone_run(&n, registers_in_vain);
    n.no_quorum = false;
    lone_run(&n, all_is_told);
    everybody_is_told_of();
    lone_stop(&n, true);
}

static void test_stopped(void **state)
{
    (void)state;
    lone_start(&n);
    a_crowd_comes();
    n.deaf = false;
    lone_stop(&n, true);
    everybody_is_told_of();
    lone_start(&n);
    lone_stop(&n, true);
    everybody_is_told_of();
}

static bool it_lives_anew(struct lone *l)
{
    return fsm_member(l->kit.f, SLICE("n1"))->inc == 2 && all_is_told(l);
}

static void test_fenced_while_alive(void **state)
{
    (void)state;
    lone_start(&n);
    a_crowd_comes();
    lone_fence(&n);
    n.deaf = false;
    lone_run(&n, it_lives_anew);
    everybody_is_told_of();
    lone_stop(&n, true);
    everybody_is_told_of();
}

/* --- accounts --- */

static i128 in_all(enum account_part what)
{
    i128 sum = 0;
    char name[16];

    for (unsigned i = 0; i < BUDGETS; i++) {
        (void)snprintf(name, sizeof name, "b%u", i);
        struct account_view v = kit_view(&n.kit, name);
        sum += what == POSTED ? v.posted : what == HELD ? v.held : v.presumed;
    }
    return sum;
}

/* A life under more budgets than its last command holds: each is charged what was used of it, and
 * the rest is free again. */
static void many_accounts(bool gracefully, bool fenced)
{
    char name[16], spec[160];

    for (unsigned i = 0; i < BUDGETS; i++) {
        (void)snprintf(name, sizeof name, "b%u", i);
        (void)snprintf(spec, sizeof spec,
                       "{\"match\":{\"team\":\"t%u\"},\"unit\":\"usd\",\"limit\":9,"
                       "\"window\":{\"every\":\"once\"}}",
                       i % 5);
        assert_int_equal(kit_put(&n.kit, KIND_BUDGET, name, spec), 0);
    }
    lone_start(&n);
    for (unsigned t = 0; t < 5; t++) {
        (void)snprintf(name, sizeof name, "k%010u", 100 + t);
        n.key = name;
        lone_settle(&n, 0, lone_admit(&n, 0, COST), COST);
    }
    n.deaf = true;
    plant_set("cmd_small");
    lone_stop(&n, gracefully);
    n.deaf = false;
    if (fenced) {
        lone_fence(&n);
    }
    if (!gracefully) {
        lone_start(&n);
        assert_true(n.journal_ok);
        lone_stop(&n, true);
    }
    assert_true(in_all(HELD) == 0 && in_all(PRESUMED) == 0);
    assert_true(in_all(POSTED) >= BUDGETS * COST);
    assert_true(!gracefully || in_all(POSTED) == BUDGETS * COST);
    assert_true(look() == kit_view(&n.kit, "all").posted);
}

static void test_many_accounts_released(void **state)
{
    (void)state;
    many_accounts(true, false);
}

static void test_many_accounts_killed(void **state)
{
    (void)state;
    many_accounts(false, false);
}

static void test_many_accounts_killed_and_fenced(void **state)
{
    (void)state;
    many_accounts(false, true);
}

/* --- bounds --- */

static bool some_answers(struct lone *l)
{
    return l->n_replies >= 4;
}

static void ask(const char *key, const char *user, const char *job)
{
    struct spec_kv tag = {SLICE("job"), slice_str(job)};

    n.key = key;
    n.facts = (struct view_facts){.user = slice_str(user), .tags = &tag, .n_tags = 1};
    n.n_open = 0;
    (void)lone_reserve(&n, 0, COST, LONE_PARK_MS);
    assert_int_equal(n.n_open, 1);
    lone_settle(&n, 0, n.open[0], COST);
    n.facts = (struct view_facts){.user = SLICE("")};
}

/* What the usage says of that user and job; NULL: of any. */
static unsigned asked(const char *key, const char *user, const char *job)
{
    struct usage_scan *scan = usage_scan_new(n.kit.f, 0, UINT32_MAX);
    struct usage_row row;
    uint64_t sum = 0;

    while (usage_scan_next(scan, &row)) {
        struct slice at = usage_dims_tag(row.dims.at[USAGE_TAGS], SLICE("job"));
        bool is = slice_eq(row.dims.at[USAGE_KEY], slice_str(key)) &&
                  (user == NULL || slice_eq(row.dims.at[USAGE_USER], slice_str(user))) &&
                  (job == NULL || slice_eq(at, slice_str(job)));
        sum += is ? row.sums.requests : 0;
    }
    usage_scan_free(scan);
    return (unsigned)sum;
}

/* One team's requests each have a job of their own, another's each a user: the users of the first
 * are all there, and the jobs of the second, and everything of the third. */
static void test_what_is_made_up_becomes_other(void **state)
{
    enum { MANY = USAGE_CELLS_TEAM_MAX + 2 * USAGE_CELLS_OTHER_MAX };
    static const char *const keys[] = {"k0000000100", "k0000000101", "k0000000102"};
    char name[16], few[16];

    (void)state;
    lone_start(&n);
    n.key = keys[0];
    lone_settle(&n, 0, lone_admit(&n, 0, LONE_USD * 20), 0);
    for (unsigned i = 0; i < MANY; i++) {
        (void)snprintf(name, sizeof name, "x%u", i);
        (void)snprintf(few, sizeof few, "few%u", i % 4);
        ask(keys[0], few, name);
        ask(keys[1], name, few);
        if (i % 1000 == 0) { /* Credit gets old. */
            n.n_replies = 0;
            lone_run(&n, some_answers);
        }
    }
    ask(keys[2], "ann", "a job");
    lone_stop(&n, true);
    assert_int_equal(asked(keys[0], NULL, NULL), MANY + 1);
    assert_int_equal(asked(keys[0], "few3", NULL), MANY / 4);
    assert_int_equal(asked(keys[0], NULL, USAGE_OTHER), MANY + 1 - USAGE_CELLS_TEAM_MAX);
    assert_int_equal(asked(keys[1], NULL, NULL), MANY);
    assert_int_equal(asked(keys[1], USAGE_OTHER, NULL),
                     MANY - USAGE_CELLS_TEAM_MAX - USAGE_CELLS_OTHER_MAX);
    assert_int_equal(asked(keys[1], USAGE_OTHER, "few3"), USAGE_CELLS_OTHER_MAX / 4);
    assert_int_equal(asked(keys[2], "ann", "a job"), 1);
    assert_true(look() == kit_view(&n.kit, "all").posted);
}

/* --- long lives --- */

static size_t in_journal(void)
{
    struct journal_past past;
    struct errmsg err = {{0}};
    struct arena arena;

    arena_init(&arena, NULL);
    assert_int_equal(journal_load(n.db, &arena, &past, &err), 0);
    arena_deinit(&arena);
    return past.n_cells;
}

/* Hour by hour others ask. What is told of hours that are over is one sum in the journal, so that
 * the next life has little to read, and charges the same. Who ends hours later counts too. */
static void test_a_long_life_leaves_little(void **state)
{
    enum { HOURS = 6, EACH = 100 };
    struct reservation *late = NULL;
    char name[16];

    (void)state;
    lone_start(&n);
    n.key = "k0000000100";
    lone_settle(&n, 0, lone_admit(&n, 0, LONE_USD * 20), 0);
    late = lone_admit(&n, 0, COST);
    for (unsigned h = 0; h < HOURS; h++) {
        for (unsigned i = 0; i < EACH; i++) {
            (void)snprintf(name, sizeof name, "h%u-%u", h, i);
            ask("k0000000100", name, "j");
        }
        n.n_replies = 0;
        lone_run(&n, some_answers);
        lone_pass_hour(&n);
    }
    lone_settle(&n, 0, late, COST);
    n.n_replies = 0;
    lone_run(&n, some_answers);
    assert_true(in_journal() <= 2 * EACH + 8);
    lone_stop(&n, false);
    lone_start(&n);
    lone_run(&n, all_is_told);
    assert_true(look() == kit_view(&n.kit, "all").posted);
    assert_int_equal(asked("k0000000100", NULL, NULL), HOURS * EACH + 2);
    assert_int_equal(asked("k0000000100", "h0-7", "j"), 1);
    lone_stop(&n, true);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_killed),
        T(test_killed_twice),
        T(test_killed_while_it_registers),
        T(test_stopped),
        T(test_fenced_while_alive),
        T(test_what_is_made_up_becomes_other),
        T(test_a_long_life_leaves_little),
        T(test_many_accounts_released),
        T(test_many_accounts_killed),
        T(test_many_accounts_killed_and_fenced),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
