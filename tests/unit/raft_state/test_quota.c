/* Tests quotas per team in the state machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "raft/state/fsm_i.h"
#include "raft/state/quotas/fsm_quota.h"
#include "tests/unit/raft_state/kit.h"

#define OF_A "{\"team\":\"a\"}"
#define PER_USER                                                                     \
    "{\"each\":\"user\",\"limit\":20,\"match\":{\"org\":\"o\"},\"unit\":\"tokens\"," \
    "\"window\":{\"every\":\"once\"}}"

static struct kit kit;

static int setup_new(void **state)
{
    (void)state;
    kit_init(&kit);
    kit_raise_level(&kit);
    return 0;
}

static int setup_upgraded(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level_to(&kit, COMPATIBILITY_LEVEL_2);
    return 0;
}

/* A restored snapshot must count as the original does. */
static int teardown(void **state)
{
    struct fsm *copy = kit_copy(kit.f);

    (void)state;
    assert_true(copy->tables[FSM_X_QUOTA].hash == kit.f->tables[FSM_X_QUOTA].hash);
    assert_int_equal(fsm_quota_enforced(copy), fsm_quota_enforced(kit.f));
    fsm_free(copy);
    kit_finish(&kit);
    return 0;
}

static void team(const char *name, const char *quotas)
{
    char spec[256];

    (void)snprintf(spec, sizeof spec, "{\"quotas\":{%s}}", quotas);
    assert_int_equal(kit_put(&kit, KIND_TEAM, name, spec), 0);
}

static uint64_t used(const char *name, enum quota q)
{
    return fsm_quota_used(kit.f, slice_str(name), q);
}

static void enforce(bool on)
{
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_QUOTAS, .quotas = {on}}), 0);
}

static int prompt(const char *name, int chars)
{
    char spec[4096];

    (void)snprintf(spec, sizeof spec,
                   "{\"messages\":[{\"content\":\"%0*d\",\"role\":\"user\"}],\"team\":\"a\"}",
                   chars, 0);
    return kit_put(&kit, KIND_PROMPT, name, spec);
}

static void a_new_cluster_refuses_by_name(void **state)
{
    (void)state;
    team("a", "\"users\":1");
    team("b", "");
    assert_int_equal(kit_put(&kit, KIND_USER, "u1", OF_A), 0);
    assert_int_equal(kit_put(&kit, KIND_USER, "u2", OF_A), Q_EQUOTA);
    assert_non_null(strstr(kit.res.err.text, "quotas.users"));
    assert_int_equal(kit_put(&kit, KIND_USER, "u2", "{\"team\":\"b\"}"), 0);
    assert_int_equal(kit_put(&kit, KIND_USER, "u2", OF_A), Q_EQUOTA); /* A move counts too. */
    assert_int_equal(kit_delete(&kit, KIND_USER, "u1"), 0);
    assert_int_equal(kit_put(&kit, KIND_USER, "u2", OF_A), 0);
    assert_int_equal(used("a", QUOTA_users), 1);
    assert_int_equal(used("b", QUOTA_users), 0);
}

static void a_change_is_judged_as_a_whole(void **state)
{
    struct cmd_resource_op ops[] = {
        {false, KIND_USER, SLICE("u2"), SLICE(OF_A), -1},
        {true, KIND_USER, SLICE("u1"), SLICE(""), -1},
        {false, KIND_USER, SLICE("u3"), SLICE(OF_A), -1},
        {false, KIND_TEAM, SLICE("a"), SLICE("{\"quotas\":{\"users\":2}}"), -1},
        {true, KIND_USER, SLICE("nobody"), SLICE(""), -1}};
    struct cmd c = {.type = CMD_RESOURCES, .resources = {ops, 3}};

    (void)state;
    team("a", "\"users\":1");
    assert_int_equal(kit_put(&kit, KIND_USER, "u1", OF_A), 0);
    assert_int_equal(kit_apply(&kit, &c), Q_EQUOTA);
    c.resources.n = 5;
    assert_int_equal(kit_apply(&kit, &c), Q_ENOTFOUND);
    assert_int_equal(used("a", QUOTA_users), 1);
    c.resources.n = 4;
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_int_equal(used("a", QUOTA_users), 2);
}

static void an_upgraded_cluster_keeps_what_is_above_a_quota(void **state)
{
    (void)state;
    team("a", "\"config_size\":\"1\",\"keys\":0,\"prompt_size\":\"1KiB\"");
    assert_false(fsm_quota_enforced(kit.f));
    assert_int_equal(prompt("p1", 2000), 0);
    assert_int_equal(prompt("p2", 2000), 0);
    assert_int_equal(kit_put(&kit, KIND_KEY, "k", "{" KIT_MAC ",\"team\":\"a\"}"), 0);
    enforce(true);
    assert_int_equal(prompt("p3", 1), Q_EQUOTA);
    assert_int_equal(prompt("p1", 2001), Q_EQUOTA);
    assert_int_equal(prompt("p1", 1500), 0);
    assert_int_equal(kit_put(&kit, KIND_KEY, "k", "{" KIT_MAC ",\"revoked\":true,\"team\":\"a\"}"),
                     0);
    assert_int_equal(kit_delete(&kit, KIND_PROMPT, "p2"), 0);
    assert_in_range(used("a", QUOTA_prompt_size), 1500, 1600);
    enforce(false);
    assert_int_equal(prompt("p3", 1), 0);

    kit_raise_level(&kit); /* From here on, quotas are enforced for good. */
    enforce(false);
    assert_int_equal(fsm_quota_limits(kit.f, SLICE("a")).of[QUOTA_prompt_size],
                     2 * used("a", QUOTA_prompt_size));
    assert_int_equal(prompt("p4", 1000), 0);
    assert_int_equal(prompt("p5", 1000), Q_EQUOTA);
}

static void objects_are_listed_by_team_and_age(void **state)
{
    static const char spec[] = "{\"provider\":\"p\",\"team\":\"a\"}";
    struct quota_item at = {.team = SLICE("a")};
    struct slice name = SLICE("");

    (void)state;
    team("a", "\"files\":0");
    assert_int_equal(kit_put(&kit, KIND_OBJECT, "resp_z", spec), 0);
    kit.t_ms += 1000;
    assert_int_equal(kit_put(&kit, KIND_OBJECT, "resp_y", spec), 0);
    assert_int_equal(kit_put(&kit, KIND_OBJECT, "resp_x", "{\"provider\":\"p\",\"team\":\"ab\"}"),
                     0);
    assert_int_equal(kit_put(&kit, KIND_OBJECT, "file-1", spec), 0); /* It exists already. */
    assert_int_equal(kit_put(&kit, KIND_OBJECT, "batch_1",
                             "{\"job\":{\"kind\":\"batch\"},\"provider\":\"p\",\"team\":\"a\"}"),
                     0);
    assert_true(fsm_quota_item_next(kit.f, QUOTA_responses, &at));
    assert_true(slice_eq(at.name, SLICE("resp_z")));
    assert_true(fsm_quota_item_next(kit.f, QUOTA_responses, &at));
    assert_true(slice_eq(at.name, SLICE("resp_y")));
    assert_false(fsm_quota_item_next(kit.f, QUOTA_responses, &at));
    assert_int_equal(used("a", QUOTA_files), 1);
    assert_int_equal(used("a", QUOTA_batches), 1);
    assert_true(fsm_quota_job_next(kit.f, &name) && slice_eq(name, SLICE("batch_1")));
    assert_false(fsm_quota_job_next(kit.f, &name));
}

static int each(const char *of_team, const char *value)
{
    struct cmd c = {.type = CMD_EACH, .team = slice_str(of_team)};

    c.each.kind = KIND_BUDGET;
    c.each.name = SLICE("users");
    c.each.value = slice_str(value);
    return kit_apply(&kit, &c);
}

static void each_team_has_its_own_values(void **state)
{
    (void)state;
    team("a", "\"each_values\":2");
    team("b", "\"each_values\":2");
    assert_int_equal(kit_put(&kit, KIND_ORG, "o", "{}"), 0);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "users", PER_USER), 0);
    assert_int_equal(each("a", "a1"), 0);
    assert_int_equal(each("a", "a2"), 0);
    assert_int_equal(each("a", "a3"), Q_EQUOTA);
    assert_non_null(strstr(kit.res.err.text, "quotas.each_values"));
    assert_int_equal(each("b", "b1"), 0);
    assert_int_equal(each("a", "b1"), 0); /* An existing value takes no room. */
    assert_int_equal(each("", "c1"), 0);
    assert_int_equal(used("a", QUOTA_each_values), 2);
    kit.t_ms += 61000;
    assert_int_equal(each("a", "a3"), 0); /* The idle ones make room. */
    assert_int_equal(each("b", "a1"), 0);
    assert_int_equal(used("a", QUOTA_each_values), 1);
    assert_int_equal(
        fsm_each_team_count(kit.f, KIND_BUDGET, SLICE("users"), SLICE("a"), EACH_ACCOUNT), 2);
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "users"), 0);
    assert_int_equal(used("a", QUOTA_each_values) + used("b", QUOTA_each_values), 0);
}

static void a_value_that_is_not_utf8_is_refused(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&kit, KIND_ORG, "o", "{}"), 0);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "users", PER_USER), 0);
    assert_int_equal(each("", "Jos\xe9"), Q_EINVAL);
    assert_int_equal(each("t", "\xff"), Q_EINVAL);
    assert_int_equal(used("t", QUOTA_each_values), 0);
}

/* Writes @n entries, and returns the number of the last. */
static uint64_t notes(const char *of_team, size_t n)
{
    struct cmd c = {.type = CMD_NOTE, .who = SLICE("someone"), .team = slice_str(of_team)};

    c.note.what = c.note.kind = c.note.name = SLICE("x");
    while (n-- > 0) {
        assert_int_equal(kit_apply(&kit, &c), 0);
    }
    return kit.f->s.audit_next;
}

static bool is_kept(uint64_t no)
{
    struct chain_link l;

    return fsm_quota_note_next(kit.f, no - 1, &l) && l.no == no;
}

static void a_team_displaces_only_its_own_audit_entries(void **state)
{
    uint64_t old, admins, of_b, of_a;
    struct chain_link first;

    (void)state;
    kit_start(&kit);
    kit.f->s.level = QUOTA_LEVEL - 1;
    old = notes("", 1);
    kit_raise_level(&kit);
    team("b", "\"audit_entries\":2");
    admins = notes("", 1);
    of_b = notes("b", 3);
    of_a = notes("t", 1);
    (void)notes("t", FSM_NOTES_MAX);
    assert_true(fsm_note_next(kit.f, 0, &first) && first.no == of_a + 1);
    assert_true(is_kept(old) && is_kept(admins) && is_kept(of_b) && is_kept(of_b - 1));
    assert_false(is_kept(of_b - 2) || is_kept(of_a));
    assert_int_equal(used("t", QUOTA_audit_entries), 5000);
    assert_int_equal(kit_delete(&kit, KIND_TEAM, "b"), 0);
    assert_true(is_kept(of_b));
    assert_int_equal(used("b", QUOTA_audit_entries), 0);
    fsm_free(kit_copy(kit.f));
    kit_deinit(&kit);
}

#define NEW(name)      cmocka_unit_test_setup_teardown(name, setup_new, teardown)
#define UPGRADED(name) cmocka_unit_test_setup_teardown(name, setup_upgraded, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        NEW(a_new_cluster_refuses_by_name),
        NEW(a_change_is_judged_as_a_whole),
        UPGRADED(an_upgraded_cluster_keeps_what_is_above_a_quota),
        NEW(objects_are_listed_by_team_and_age),
        NEW(each_team_has_its_own_values),
        UPGRADED(a_value_that_is_not_utf8_is_refused),
        cmocka_unit_test(a_team_displaces_only_its_own_audit_entries),
    };

    return cmocka_run_group_tests_name("quota", tests, NULL, NULL);
}
