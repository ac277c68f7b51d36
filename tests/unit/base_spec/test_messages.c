/* A refusal names the cause and the way out: inputs that people were left alone with. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/spec/spec.h"

static void says(enum kind kind, const char *json, const char *text)
{
    struct errmsg err = {{0}};
    struct arena arena;
    struct spec s;

    arena_init(&arena, NULL);
    assert_int_equal(spec_parse_new(kind, SLICE("n"), slice_str(json), &arena, &s, &err), Q_EINVAL);
    if (strstr(err.text, text) == NULL) {
        fail_msg("%s: \"%s\" does not say \"%s\"", json, err.text, text);
    }
    arena_deinit(&arena);
}

static void test_the_cause_and_the_way_out(void **state)
{
#define BUDGET(match, window) \
    "{\"match\":{" match "},\"unit\":\"usd\",\"limit\":5,\"window\":{" window "}}"
#define TEAM "\"team\":\"t\""
#define DAY  "\"every\":\"day\""
    (void)state;
    says(KIND_PROVIDER,
         "{\"dialect\":\"openai\",\"base_url\":\"https://h\",\"api_key\":{\"file\":null}}",
         "spec.api_key.file: has no value; expected the name of a file");
    says(KIND_ROUTE, "{\"targets\":[{\"provider\":\"a\",\"model\":\"m\"}],\"timeouts\":null}",
         "spec.timeouts: has no value; expected an object, or remove the line");
    says(KIND_BUDGET, BUDGET("\"team\":[\"a\",\"b\"]", DAY),
         "spec.match.team: expected the name of a team, not a list: create a separate resource");
    says(KIND_BUDGET, BUDGET("\"team\":123", DAY), "not a number: write \"123\", in quotes");
    says(KIND_BUDGET, BUDGET("\"tag.a\":1", DAY), "spec.match.tag.<k>: expected");
    says(KIND_BUDGET, BUDGET(TEAM, "\"every\":\"month\",\"anchor\":15"),
         "spec.window.anchor: expected a date such as 2026-01-15, on whose day it begins");
    says(KIND_BUDGET, BUDGET("\"user\":\"*\"", DAY),
         "spec.match.user: \"*\" is not a wildcard here");
    says(KIND_BUDGET, BUDGET("\"key\":\"*\"", DAY),
         "each key separately, write `each: key` beside match");
    says(KIND_BUDGET, BUDGET("\"tag.job\":\"*\"", DAY), "write `each: tag.job` beside match");
    says(KIND_KEY, "{\"models\":\"a, b\"}",
         "spec.models: expected a list of at most 256 patterns, "
         "in [ ]");
    says(KIND_TEAM, "{\"colour\":1}",
         "spec.colour: unknown field; valid fields: org blocked record_content protect_records "
         "record_content_keep record_keep residency record_size responses_keep require_targets "
         "tools quotas");
    says(KIND_PROVIDER, "{\"vendor\":\"nobody\",\"dialect\":\"openai\"}",
         "spec.vendor: expected a vendor that `quoratectl provider vendors` lists");
    says(KIND_ROUTE, "{\"targets\":[{\"provider\":\"a\",\"model\":\"m\"}],\"regions\":null}",
         "spec.regions: not enforced by this version: set `region` on each target");
    says(KIND_BUDGET,
         "{\"match\":{\"team\":\"t\"},\"unit\":\"usd\",\"limit\":5,"
         "\"window\":{\"every\":\"day\"},\"status\":500}",
         "spec.status: expected 402, 403 or 429");
#undef BUDGET
}

static void test_a_target_is_named_by_its_place(void **state)
{
    (void)state;
    says(KIND_ROUTE, "{\"targets\":[{\"provider\":\"a\",\"model\":\"m\"},{\"provider\":\"b\"}]}",
         "spec.targets.1.model: required");
}

static void test_users_may_be_named_by_their_address(void **state)
{
    struct errmsg err;

    (void)state;
    assert_int_equal(spec_check_name(KIND_USER, SLICE("ann+ci@corp.example"), &err), 0);
    assert_int_equal(spec_check_name(KIND_TEAM, SLICE("ann@corp.example"), &err), Q_EINVAL);
    assert_int_equal(spec_check_level(KIND_USER, SLICE("a@b"), SLICE("{}"), 2, &err), Q_EINVAL);
    assert_int_equal(spec_check_level(KIND_USER, SLICE("a@b"), SLICE("{}"), 3, &err), 0);
}

/* A cluster that is being upgraded takes no field that some of its members would refuse. */
static void test_new_fields_wait_for_old_members(void **state)
{
    struct slice hook = SLICE("{\"ca\":\"/ca.pem\"}");
    struct slice google = SLICE("{\"dialect\":\"gemini\"}");
    struct errmsg err;

    (void)state;
    assert_int_equal(spec_check_level(KIND_WEBHOOK, SLICE("w"), hook, 1, &err), Q_EINVAL);
    assert_non_null(strstr(err.text, "spec.ca: not available until all nodes"));
    assert_int_equal(spec_check_level(KIND_WEBHOOK, SLICE("w"), hook, 2, &err), 0);
    assert_int_equal(spec_check_level(KIND_PROVIDER, SLICE("p"), google, 4, &err), Q_EINVAL);
    assert_non_null(strstr(err.text, "spec.dialect: not available until all nodes"));
    assert_int_equal(spec_check_level(KIND_PROVIDER, SLICE("p"), google, 5, &err), 0);
    assert_int_equal(
        spec_check_level(KIND_PROVIDER, SLICE("p"), SLICE("{\"dialect\":\"openai\"}"), 4, &err), 0);
}

static void variable(const char *value, const char *name)
{
    struct slice found = {"", 0};

    assert_int_equal(secret_names_env(slice_str(value), &found), name[0] != 0);
    assert_true(slice_eq(found, slice_str(name)));
}

static void test_a_variable_is_told_from_a_credential(void **state)
{
    (void)state;
    variable("os.environ/OPENAI_API_KEY", "OPENAI_API_KEY");
    variable("${OPENAI_API_KEY}", "OPENAI_API_KEY");
    variable("$OPENAI_API_KEY", "OPENAI_API_KEY");
    variable("env:KEY_2", "KEY_2");
    variable("sk-proj-OPENAI", "");
    variable("$2b$10$abc", "");
    variable("OPENAI_API_KEY", "");
    variable("${", "");
}

static void test_a_place_for_a_credential_is_none(void **state)
{
    (void)state;
    assert_true(secret_is_left_open(SLICE("{{ openai_key }}")));
    assert_true(secret_is_left_open(SLICE("${{ secrets.KEY }}")));
    assert_true(secret_is_left_open(SLICE("<your-key>")));
    assert_true(secret_is_left_open(SLICE("sk-...")));
    assert_false(secret_is_left_open(SLICE("sk-proj-a.b_c-d")));
    assert_false(secret_is_left_open(SLICE("")));
}

static void test_long_routes_wait_for_all_members(void **state)
{
#define EIGHT "{},{},{},{},{},{},{},{},"
    struct slice route = SLICE("{\"targets\":[" EIGHT EIGHT EIGHT EIGHT "{}]}");
    struct errmsg err = {{0}};

    (void)state;
    assert_int_equal(spec_check_level(KIND_ROUTE, SLICE("r"), route, 6, &err), 0);
    assert_int_equal(spec_check_level(KIND_ROUTE, SLICE("r"), route, 5, &err), Q_EINVAL);
}

/* A value that only level 7 understands needs that level, although its field is older. */
static void test_new_values_wait_for_all_members(void **state)
{
    static const struct {
        enum kind kind;
        const char *spec;
        bool is_old;
    } cases[] = {
        {KIND_GUARDRAIL, "{\"checks\":[{\"entities\":[\"phone\"]}]}", true},
        {KIND_GUARDRAIL, "{\"checks\":[{\"entities\":[\"phone\",\"ipv6\"]}]}", false},
        {KIND_GUARDRAIL, "{\"checks\":[{\"schema\":{\"items\":{\"$ref\":\"#\"},\"minItems\":1}}]}",
         true},
        {KIND_GUARDRAIL, "{\"checks\":[{\"schema\":{\"items\":{\"if\":{}}}}]}", false},
        {KIND_GUARDRAIL, "{\"checks\":[{\"schema\":{\"format\":\"path\"}}]}", false},
        {KIND_PROMPT, "{\"messages\":[{\"role\":\"user\"}]}", true},
        {KIND_PROMPT, "{\"messages\":[{\"type\":\"placeholder\",\"name\":\"a\"}]}", false}};
    struct errmsg err;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice spec = slice_str(cases[i].spec);
        assert_int_equal(spec_check_level(cases[i].kind, SLICE("a"), spec, 6, &err) == 0,
                         cases[i].is_old);
        assert_int_equal(spec_check_level(cases[i].kind, SLICE("a"), spec, 7, &err), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_new_values_wait_for_all_members),
        cmocka_unit_test(test_long_routes_wait_for_all_members),
        cmocka_unit_test(test_the_cause_and_the_way_out),
        cmocka_unit_test(test_a_target_is_named_by_its_place),
        cmocka_unit_test(test_users_may_be_named_by_their_address),
        cmocka_unit_test(test_new_fields_wait_for_old_members),
        cmocka_unit_test(test_a_variable_is_told_from_a_credential),
        cmocka_unit_test(test_a_place_for_a_credential_is_none),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
