/* Tests that any tokens, in any order with changes of provisioned users, leave people sound.
 * tests/e2e/access/people-model.test.mjs compares the credentials with a model. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "raft/state/people/people_i.h"
#include "tests/unit/raft_state/kit.h"

#define NAMES 5

static struct kit kit;
static struct arena arena;
static struct rng rng;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, NULL);
    rng_init_seed(&rng, 1);
    kit_start(&kit);
    kit_raise_level_to(&kit, COMPATIBILITY_LEVEL_2); /* The setting can still change. */
    return 0;
}

/* This compares the state with its snapshot and its replay. */
static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    arena_deinit(&arena);
    return 0;
}

static struct slice any(const char *prefix, const char *suffix)
{
    return slice_str(
        arena_printf(&arena, "%s%u%s", prefix, (unsigned)rng_below(&rng, NAMES), suffix));
}

static struct slice perhaps(struct slice text)
{
    return rng_below(&rng, 3) == 0 ? text : SLICE("");
}

static struct people_token any_token(void)
{
    const bool is_home = rng_below(&rng, 2) == 0;
    const struct slice sub = any(rng_below(&rng, 2) == 0 ? "s" : "t", "");
    struct people_token t = {.address = rng_below(&rng, 2) == 0 ? any("a", "@x") : SLICE(""),
                             .login = perhaps(perhaps(any("a", "@x"))),
                             .account = perhaps(any("s", "@idp")),
                             .verified = rng_below(&rng, 2) == 0,
                             .is_home = is_home,
                             .issued_ms = kit.t_ms - (int64_t)rng_below(&rng, 2) * 5000};

    t.subject_name = slice_str(arena_join(&arena, sub, is_home ? SLICE("@idp") : SLICE("@other")));
    t.subject = is_home ? sub : t.subject_name;
    t.has_tenant = t.account.n > 0 && rng_below(&rng, 2) == 0;
    t.is_bare = t.address.n == 0 && rng_below(&rng, 2) == 0;
    t.name = t.is_bare ? t.subject_name : any("s", "@idp");
    t.name = t.address.n > 0 ? t.address : t.name;
    for (size_t i = 0; i < PEOPLE_HINTS_MAX; i++) {
        t.hints[i] = i == 0 ? t.address : perhaps(perhaps(any("A", "@x")));
    }
    return t;
}

static void change_any_user(void)
{
    struct scim_record r = {.id = any("", "000000000000000000000")};
    const bool deletes = fsm_scim_get(kit.f, r.id, &r) && rng_below(&rng, 4) == 0;
    const struct slice id = any("s", "");

    r.is_active = rng_below(&rng, 4) > 0;
    r.json = deletes ? SLICE("") : SLICE("{}");
    r.names[0] = (struct scim_name){any("a", "@x"), SCIM_CLAIM_PRIMARY};
    r.names[1] = (struct scim_name){any("a", "@x"), (enum scim_claim)(1 + 2 * rng_below(&rng, 2))};
    r.names[2] = (struct scim_name){id, SCIM_CLAIM_NONE};
    r.names[3] =
        (struct scim_name){slice_str(arena_join(&arena, id, SLICE("@idp"))), SCIM_CLAIM_PRIMARY};
    r.n_names = deletes ? 0 : (size_t)1 << rng_below(&rng, 3);
    (void)kit_apply(&kit, &(struct cmd){.type = CMD_SCIM, .scim = fsm_scim_encode(&r, &arena)});
}

static void learn(struct slice token)
{
    const struct slice none = SLICE("");
    struct cmd c = {.type = CMD_PERSON,
                    .person = {SLICE("x@x"), none, .aliases = {none, none, none}, .token = token}};

    assert_int_equal(kit_apply(&kit, &c), 0);
}

static struct people_match identify(const struct people_token *t)
{
    const struct people people = people_of(kit.f);
    struct people_match m;

    people_identify(&people, t, &arena, &m);
    m.name = arena_slice(&arena, m.name);
    return m;
}

static void set_compatibility(int level)
{
    assert_int_equal(
        kit_put(&kit, KIND_SETTING, "compatibility", arena_printf(&arena, "{\"level\":%d}", level)),
        0);
}

static void check_names(const struct people *p, const struct people_match *m)
{
    struct slice name;

    for (struct people_key at = {.n = 0};
         people_have_one_name(p) && people_name_next(p, m->id, &at, &name);) {
        assert_true(slice_eq(people_user_of(p->records, name), m->name));
    }
}

/* Otherwise each request would cost a commit, or act under a name that is not its holder's. */
static void test_what_a_token_shows_is_learned_and_then_known(void **state)
{
    size_t n_admitted = 0;

    for (int round = 0; round < 40; round++) {
        set_compatibility(round % 2);
        for (int i = 0; i < 60; i++) {
            const struct people people = people_of(kit.f);
            const struct people_token t = any_token();
            const struct slice token = people_token_encode(&t, &arena);
            const uint64_t hash = people.records->hash;
            struct people_match m = identify(&t);

            learn(token);
            assert_int_equal(people.records->hash != hash, m.news != PEOPLE_NEWS_NONE);
            learn(token);
            m = identify(&t);
            assert_int_equal(m.news, PEOPLE_NEWS_NONE);
            if (m.verdict == PEOPLE_ADMITTED && t.issued_ms > m.ended_ms) {
                assert_true(m.id != 0 && people_id_of(&people, m.name) == m.id);
                assert_false(people_is_locked_out(&people, m.name));
                check_names(&people, &m);
                n_admitted++;
            }
            if (rng_below(&rng, 5) == 0) {
                change_any_user();
            }
            if (i == 40) {
                set_compatibility(round / 2 % 2);
            }
            kit.t_ms += 2000;
        }
        kit_finish(&kit);
        kit_start(&kit);
        kit_raise_level_to(&kit, COMPATIBILITY_LEVEL_2); /* The setting can still change. */
    }
    (void)state;
    assert_true(n_admitted > 500);
}

static void provision(struct slice id, struct slice address)
{
    struct scim_record r = {.id = id, .is_active = true, .json = SLICE("{}")};

    (void)fsm_scim_get(kit.f, r.id, &r);
    r.names[0] = (struct scim_name){address, SCIM_CLAIM_PRIMARY};
    r.n_names = 1;
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_SCIM, .scim = fsm_scim_encode(&r, &arena)}), 0);
}

static void rename_user(struct slice address)
{
    provision(SLICE("0000000000000000000000"), address);
}

static void put_monthly_budget(void)
{
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "b",
                             "{\"each\":\"user\",\"limit\":900,\"match\":{\"team\":\"t\"},"
                             "\"unit\":\"requests\",\"window\":{\"every\":\"month\"}}"),
                     0);
}

/* Asks for more under @user, or reports some of what the node holds. Returns what was spent. */
static i128 use_account(struct slice user)
{
    const char *budget = arena_join(&arena, SLICE("b/"), user);
    struct account_node l = {.G = 0};
    struct account_view v;
    i128 spent;

    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_EACH, .each = {KIND_BUDGET, SLICE("b"), user}}),
        0);
    v = kit_view(&kit, budget);
    (void)fsm_lease(kit.f, v.acct, v.wid, SLICE("n1"), 1, &l);
    spent = rng_below(&rng, (uint64_t)(l.G - l.S - l.R) + 1);
    assert_int_equal(kit_sync(&kit, "n1", 1, 0, v.acct, v.wid, l.S + spent, l.R, 7), 0);
    return spent;
}

/* The node goes on using every name, as requests that began before a rename do. */
static void test_renames_neither_lose_nor_repeat_spend(void **state)
{
    i128 spent = 0;

    (void)state;
    set_compatibility(1);
    put_monthly_budget();
    for (int i = 0; i < NAMES; i++) {
        rename_user(slice_str(arena_printf(&arena, "a%d@x", i)));
    }
    for (int i = 0; i < 300; i++) {
        const struct slice name = any("a", "@x");
        struct account_view v;

        spent += use_account(any("a", "@x"));
        rename_user(name);
        v = kit_view(&kit, arena_join(&arena, SLICE("b/"), name));
        assert_true(v.posted == spent && v.posted + v.held <= 900);
        kit.t_ms += 1000;
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
    assert_true(spent == 900);
    set_compatibility(0);
}

static void test_a_late_report_follows_the_former_holder_of_an_address(void **state)
{
    struct account_view was;

    (void)state;
    kit_raise_level(&kit);
    put_monthly_budget();
    rename_user(SLICE("a@x"));
    assert_true(use_account(SLICE("a@x")) == 0);
    was = kit_view(&kit, "b/a@x");
    rename_user(SLICE("b@x"));
    provision(SLICE("1000000000000000000000"), SLICE("a@x"));
    assert_true(kit_view(&kit, "b/b@x").held == 7);

    assert_int_equal(kit_sync(&kit, "n1", 1, 0, was.acct, was.wid, 3, 4, 0), 0);
    assert_true(use_account(SLICE("a@x")) == 0);
    for (int i = 0; i < 2; i++) { /* The sweep forwards it, and nothing counts twice. */
        assert_true(kit_view(&kit, "b/b@x").posted == 3 && kit_view(&kit, "b/b@x").held == 0);
        assert_true(kit_view(&kit, "b/a@x").posted == 0);
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
}

static void test_damaged_tokens_leave_a_sound_state(void **state)
{
    (void)state;
    for (int i = 0; i < 2000; i++) {
        const struct people_token t = any_token();
        const struct slice token = people_token_encode(&t, &arena);
        char *damaged = arena_dup(&arena, token.p, token.n);

        damaged[rng_below(&rng, token.n)] = (char)rng_below(&rng, 256);
        learn(slice_of(damaged, token.n));
        if (i % 10 == 0) {
            change_any_user();
        }
    }
}

static void test_folding_keeps_the_length_and_merges_nothing_with_ascii(void **state)
{
    static const char upper[] = "ÉMILE ŁÓDŹ ΣΩ ЖЁ Ế \xe2\x84\xaa İ";
    static const char lower[] = "émile łódź σω жё ế \xe2\x84\xaa İ";
    char text[8], once[sizeof upper], twice[sizeof upper];

    (void)state;
    assert_true(slice_eq(people_fold(SLICE(upper), once), SLICE(lower)));
    for (int i = 0; i < 20000; i++) {
        const size_t n = rng_below(&rng, sizeof text + 1);
        for (size_t k = 0; k < n; k++) {
            text[k] = (char)rng_below(&rng, 256);
        }
        (void)people_fold(people_fold(slice_of(text, n), once), twice);
        for (size_t k = 0; k < n; k++) {
            assert_true(once[k] == twice[k] && (once[k] & 0x80) == (text[k] & 0x80));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_a_token_shows_is_learned_and_then_known, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_renames_neither_lose_nor_repeat_spend, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_late_report_follows_the_former_holder_of_an_address,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_damaged_tokens_leave_a_sound_state, setup, teardown),
        cmocka_unit_test_setup_teardown(test_folding_keeps_the_length_and_merges_nothing_with_ascii,
                                        setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
