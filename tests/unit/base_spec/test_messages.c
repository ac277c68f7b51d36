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
    says(KIND_BUDGET, BUDGET("\"org\":[\"a\",\"b\"]", DAY),
         "spec.match.org: expected the name of an org, not a list: create a separate resource");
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
}

/* A cluster that is being upgraded takes no field that some of its members would refuse. */
static void test_new_fields_wait_for_old_members(void **state)
{
    static const struct field inner_rows[] = {{"old", FIELD_BOOL, .level = 0},
                                              {"new", FIELD_BOOL, .level = CMD_LEVEL}};
    static const struct field_table inner = {FIELD_ROWS(inner_rows)};
    static const struct field item = {"", FIELD_OBJECT, .table = &inner};
    static const struct field rows[] = {{"list", FIELD_LIST, .item = &item}};
    static const struct field_table table = {FIELD_ROWS(rows)};
    static const struct field_at top = {NULL, "spec", 0};
    struct errmsg err;
    struct field_reader r = {.err = &err};
    yyjson_doc *doc;

    (void)state;
    assert_int_equal(
        json_parse_raw_numbers(SLICE("{\"list\":[{\"old\":true},{\"new\":true}]}"), &doc, &err), 0);
    field_check_level(&r, &top, &table, yyjson_doc_get_root(doc), CMD_LEVEL);
    assert_int_equal(r.rv, 0);
    field_check_level(&r, &top, &table, yyjson_doc_get_root(doc), CMD_LEVEL - 1);
    assert_int_equal(r.rv, Q_EINVAL);
    assert_non_null(strstr(err.text, "spec.list.1.new: not available until all nodes"));
    yyjson_doc_free(doc);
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_cause_and_the_way_out),
        cmocka_unit_test(test_a_target_is_named_by_its_place),
        cmocka_unit_test(test_users_may_be_named_by_their_address),
        cmocka_unit_test(test_new_fields_wait_for_old_members),
        cmocka_unit_test(test_a_variable_is_told_from_a_credential),
        cmocka_unit_test(test_a_place_for_a_credential_is_none),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
