/* Tests lockouts against a model of who has which name. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "raft/state/people/fsm_scim.h"
#include "tests/unit/raft_state/kit.h"

#define USERS 6

static struct kit kit;
static struct arena arena;

enum stage { ABSENT, ACTIVE, INACTIVE };

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, NULL);
    kit_start(&kit);
    kit_raise_level(&kit);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    arena_deinit(&arena);
    return 0;
}

/* Users 0 and 1 share an address, and so on. */
static struct cmd change(unsigned user, enum stage to)
{
    struct scim_record r = {.id = slice_str(arena_printf(&arena, "%022u", user))};

    (void)fsm_scim_get(kit.f, r.id, &r);
    r.is_active = to == ACTIVE;
    r.json = to == ABSENT ? SLICE("") : SLICE("{}");
    r.n_names = to == ABSENT ? 0 : 2;
    r.names[0] = (struct scim_name){r.id, SCIM_CLAIM_PRIMARY};
    r.names[1] =
        (struct scim_name){slice_str(arena_printf(&arena, "%u@x", user / 2)), SCIM_CLAIM_PRIMARY};
    return (struct cmd){.type = CMD_SCIM, .scim = fsm_scim_encode(&r, &arena)};
}

static void test_an_address_is_locked_out_while_no_active_user_has_it(void **state)
{
    enum stage stages[USERS] = {ABSENT};
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int i = 0; i < 500; i++) {
        const unsigned user = (unsigned)rng_below(&rng, USERS);
        const enum stage to =
            (enum stage)(stages[user] == ABSENT ? 1 + rng_below(&rng, 2) : rng_below(&rng, 3));
        const struct slice address = slice_str(arena_printf(&arena, "%u@X", user / 2));
        struct cmd c = change(user, to), stale = c;
        assert_int_equal(kit_apply(&kit, &c), 0);
        assert_int_equal(kit_apply(&kit, &stale), Q_ECONFLICT);
        stages[user] = to;
        assert_int_equal(fsm_token_logout_ms(kit.f, address) == SCIM_LOCKED_OUT,
                         to != ACTIVE && stages[user ^ 1] != ACTIVE);
    }
}

static void test_a_late_personal_key_is_refused(void **state)
{
    static const char key[] =
        "{" KIT_MAC ",\"personal\":{\"key\":\"k\",\"tie\":\"0\",\"user\":\"0@x\"}}";
    struct cmd c = change(0, INACTIVE);

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_KEY, "me-1", key), 0);
    assert_int_equal(kit_put(&kit, KIND_KEY, "me-2", key), 0);
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_int_equal(kit_put(&kit, KIND_KEY, "me-3", key), Q_EINVAL);
    assert_false(fsm_next(kit.f, KIND_KEY, &(struct resource){0}));
}

static void test_a_first_import_does_not_wait_for_the_audit_webhook(void **state)
{
    struct cmd c;
    int rv = 0;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_WEBHOOK, "w",
                             "{\"format\":\"otlp\",\"url\":\"http://127.0.0.1:9/v1/logs\"}"),
                     0);
    for (unsigned user = 0; rv == 0 && user < 5600; user++) {
        c = change(user, ACTIVE);
        c.who = SLICE("idp");
        c.by = CMD_BY_SCIM;
        rv = kit_apply(&kit, &c);
    }
    assert_int_equal(rv, 0);
}

/* The teardown compares the state with its snapshot and its replay. */
static void test_damaged_commands_leave_a_sound_state(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 2);
    for (unsigned i = 0; i < 1000; i++) {
        struct cmd c = change(i % USERS, (enum stage)rng_below(&rng, 3));
        char *damaged = arena_dup(&arena, c.scim.p, c.scim.n);
        const size_t at = rng_below(&rng, c.scim.n);
        damaged[at] = (char)rng_below(&rng, 256);
        c.scim.p = damaged;
        (void)kit_apply(&kit, &c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_address_is_locked_out_while_no_active_user_has_it,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_late_personal_key_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_first_import_does_not_wait_for_the_audit_webhook,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_damaged_commands_leave_a_sound_state, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
