/* Tests that logins change only by compare-and-swap, are bounded, and leave the state. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/rng.h"
#include "raft/state/login/logins.h"
#include "tests/unit/raft_state/kit.h"

#define ANN     "ann@corp.example"
#define HOUR_MS 3600000

static struct kit kit;

static int setup(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level(&kit);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

struct step {
    const char *person, *code;
    unsigned no;
    enum login_op op;
    enum login_stage stage;
    uint64_t version;
};

static struct slice id_of(unsigned no)
{
    static char id[16];

    return slice_of(id, (size_t)snprintf(id, sizeof id, "id%u", no));
}

static int apply(struct step s)
{
    const struct login_change change = {s.op,
                                        {.person = slice_str(s.person != NULL ? s.person : ANN),
                                         .id = id_of(s.no),
                                         .version = s.version,
                                         .stage = s.stage,
                                         .until_ms = ++kit.t_ms + HOUR_MS,
                                         .issued_ms = {kit.t_ms},
                                         .client = SLICE("client"),
                                         .team = SLICE("t"),
                                         .grant = SLICE("sealed")},
                                        slice_str(s.code != NULL ? s.code : "")};
    struct buf body;
    int rv;

    buf_init(&body, CMD_LOGIN_BYTES_MAX);
    logins_change_write(&change, &body);
    rv = kit_apply(&kit, &(struct cmd){.type = CMD_LOGIN, .login = buf_slice(&body)});
    buf_deinit(&body);
    return rv;
}

static int log_in(const char *person, unsigned no)
{
    const int rv = apply((struct step){person, .no = no});

    return rv != 0 ? rv : apply((struct step){person, .no = no, .stage = LOGIN_LIVE, .version = 1});
}

static enum login_stage stage_of(const char *person, unsigned no)
{
    struct login_record l;

    assert_true(logins_find(fsm_logins(kit.f), slice_str(person), id_of(no), &l));
    return l.stage;
}

static void wait_until_all_have_expired(void)
{
    for (int i = 0; i < 20; i++) {
        kit.t_ms += CMD_JUMP_MS_MAX / 2;
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
}

static void test_a_change_needs_the_current_version(void **state)
{
    (void)state;
    assert_int_equal(apply((struct step){.version = 1}), Q_ECONFLICT);
    assert_int_equal(apply((struct step){.code = "CODE"}), 0);
    assert_int_equal(apply((struct step){.code = "CODE"}), Q_ECONFLICT);
    assert_int_equal(apply((struct step){"bob@corp.example", "CODE", .no = 1}), Q_EEXIST);
    assert_int_equal(apply((struct step){.stage = LOGIN_LIVE, .version = 1}), 0);
    assert_int_equal(apply((struct step){.stage = LOGIN_LIVE, .version = 1}), Q_ECONFLICT);
    assert_int_equal(apply((struct step){.op = LOGIN_END_REVOKED}), 0);
    for (uint64_t version = 0; version < 5; version++) {
        assert_int_equal(apply((struct step){.stage = LOGIN_LIVE, .version = version}),
                         Q_ECONFLICT);
    }
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_LOGIN, .login = SLICE("x")}),
                     Q_EPROTO);
}

static void test_a_person_has_a_bounded_number_of_logins(void **state)
{
    (void)state;
    for (unsigned i = 0; i <= LOGINS_WAITING_MAX; i++) {
        assert_int_equal(apply((struct step){"bob@corp.example", .no = 1000 + i}),
                         i < LOGINS_WAITING_MAX ? 0 : Q_EQUOTA);
    }
    for (unsigned i = 0; i <= LOGINS_KEPT_MAX; i++) {
        assert_int_equal(log_in(ANN, i), i < LOGINS_KEPT_MAX ? 0 : Q_EQUOTA);
    }
    for (unsigned i = 0; i < LOGINS_KEPT_MAX; i++) {
        assert_int_equal(stage_of(ANN, i),
                         i < LOGINS_KEPT_MAX - LOGINS_LIVE_MAX ? LOGIN_ENDED : LOGIN_LIVE);
    }
}

static void test_only_an_admins_logout_ends_them_under_any_name(void **state)
{
    struct cmd logout = {.type = CMD_TOKEN,
                         .token = {.name = SLICE("Ann@corp.example"),
                                   .role = TOKEN_LOGOUT,
                                   .expires_ms = KIT_T0 + HOUR_MS}};
    struct cmd alias = {
        .type = CMD_PERSON,
        .person = {SLICE(ANN), SLICE(""), .aliases = {SLICE("7@idp"), SLICE(""), SLICE("")}}};

    (void)state;
    assert_int_equal(log_in(ANN, 0) | log_in("7@idp", 1) | log_in(ANN "s", 2), 0);
    assert_int_equal(kit_apply(&kit, &alias) | kit_apply(&kit, &logout), 0);
    assert_int_equal(stage_of(ANN, 0), LOGIN_LIVE);
    logout.token.is_delete = true;
    assert_int_equal(kit_apply(&kit, &logout), 0);
    assert_int_equal(stage_of(ANN, 0), LOGIN_ENDED);
    assert_int_equal(stage_of("7@idp", 1), LOGIN_ENDED);
    assert_int_equal(stage_of(ANN "s", 2), LOGIN_LIVE);
}

static void test_any_history_leaves_only_the_stamp(void **state)
{
    static const char *const people[] = {ANN, "bob@corp.example", "cy@corp.example"};
    static const char *const codes[] = {"", "", "A", "B", "C"};
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 36);
    for (int i = 0; i < 1500; i++) {
        const unsigned no = (unsigned)rng_below(&rng, 40);
        const bool ends = rng_below(&rng, 8) == 0;
        kit.t_ms += (int64_t)rng_below(&rng, 20000);
        (void)apply((struct step){
            people[no % 3], codes[rng_below(&rng, 5)], no, ends ? LOGIN_END_REPLAYED : LOGIN_PUT,
            (enum login_stage)rng_below(&rng, LOGIN_ENDED), rng_below(&rng, 3)});
    }
    assert_true(fsm_logins(kit.f)->n > 20);
    fsm_free(kit_copy(kit.f));
    wait_until_all_have_expired();
    assert_int_equal(fsm_logins(kit.f)->n, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_change_needs_the_current_version, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_person_has_a_bounded_number_of_logins, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_only_an_admins_logout_ends_them_under_any_name, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_any_history_leaves_only_the_stamp, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
