/* The errors of replicated commands are decoded and reworded, and keep their values. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raft/command/reason.h"

static void expect(const char *stored, const char *clear)
{
    struct errmsg err = {{0}};

    reason_reword(stored, &err);
    assert_string_equal(err.text, clear);
}

static void test_values_are_kept(void **state)
{
    (void)state;
    expect("budget per-user/$1 %s *: nothing is presumed of n2",
           "budget per-user/$1 %s *: node n2 has no presumed spending to resolve");
    expect("route a: spec.fallbacks.0.route: a circle: b leads back to a",
           "route a: spec.fallbacks.0.route: routes form a cycle: b leads back to a");
    expect("key k is of team u, and its user ann of team t",
           "key k belongs to team u, but its user ann belongs to team t; use the same team for "
           "both");
    expect("There are 1000 tokens already.",
           "The limit of 1000 admin tokens is reached. Delete one first.");
}

static void test_reasons_have_values(void **state)
{
    static const struct {
        const char *stored;
        enum reason_code code;
        size_t index;
        const char *value;
    } cases[] = {
        {"The budget u/a has b has too little left to set this amount aside.",
         REASON_TOO_LITTLE_LEFT, 0, "u/a has b"},
        {"The quota child_keys of 0 is used up. Revoke", REASON_CHILD_KEYS_QUOTA, 0, "0"},
        {"Quota each_values reached: Team t has 20 values in use in the", REASON_EACH_VALUES_QUOTA,
         1, "20"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct reason r = reason_of(cases[i].stored);

        assert_int_equal(r.code, cases[i].code);
        assert_true(slice_eq(r.values[cases[i].index], slice_str(cases[i].value)));
        expect(cases[i].stored, cases[i].stored);
    }
    assert_int_equal(reason_of("budget b does not exist").code, REASON_OTHER);
}

static void test_other_messages_are_unchanged(void **state)
{
    static const char *const others[] = {"", "budget ", "budget b does not exist",
                                         "budget b: all that was spent is confirmed twice", NULL};

    (void)state;
    for (const char *const *text = others; *text != NULL; text++) {
        expect(*text, *text);
    }
}

static void test_the_field_is_found(void **state)
{
    static const char *const cases[][2] = {
        {"route a:b: spec.targets.0.model: required; expected a text", "spec.targets.0.model"},
        {"team a b: name: expected letters", "name"},
        {"name: expected 1 to 128 characters", "name"},
        {"key: spec.expires: expected a time", "spec.expires"},
        {"team spec.x: it refers to org o, which does not exist", ""},
        {"team t: unknown: spec.org: text", ""},
        {"spec.org", ""},
        {"", ""}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_true(slice_eq(reason_field(cases[i][0]), slice_str(cases[i][1])));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values_are_kept),
        cmocka_unit_test(test_reasons_have_values),
        cmocka_unit_test(test_the_field_is_found),
        cmocka_unit_test(test_other_messages_are_unchanged),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
