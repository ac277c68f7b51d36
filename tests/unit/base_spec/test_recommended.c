/* Tests the tables of recommended settings and of corrections. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/spec/compatibility.h"
#include "base/spec/convert/recommended.h"

static void expect(enum kind kind, int level, const char *given, const char *wanted)
{
    struct arena a;
    struct slice spec;

    arena_init(&a, NULL);
    spec = recommended_add(kind, slice_str(given), level, &a, NULL);
    assert_string_equal(arena_printf(&a, "%.*s", SLICE_FMT(spec)), wanted != NULL ? wanted : given);
    arena_deinit(&a);
}

static void a_choice_of_the_user_wins(void **state)
{
    (void)state;
    expect(KIND_BUDGET, 10, "{\"limit\":0.10}", "{\"limit\":0.10,\"clamp\":true}");
    expect(KIND_BUDGET, 10, "{\"clamp\":false}", NULL);
    expect(KIND_BUDGET, 10, "{\"clamp\":null}", "{}");
}

static void declining_one_rule_for_lost_calls_declines_both(void **state)
{
    static const char *const specs[][2] = {
        {"{\"clamp\":null}", "{\"lost_calls\":\"estimate\",\"broken_streams\":\"ended\"}"},
        {"{\"clamp\":true,\"broken_streams\":\"running\"}", NULL},
        {"{\"clamp\":true,\"lost_calls\":\"worst_case\"}", NULL},
        {"{\"clamp\":null,\"broken_streams\":null}", "{}"},
        {"{\"clamp\":null,\"lost_calls\":null}", "{}"}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(specs); i++) {
        expect(KIND_BUDGET, BUDGET_LEVEL_LOST, specs[i][0], specs[i][1]);
    }
    expect(KIND_BUDGET, BUDGET_LEVEL_LOST - 1, specs[0][0], "{\"broken_streams\":\"ended\"}");
}

static void nothing_is_added_where_it_has_no_effect(void **state)
{
    (void)state;
    expect(KIND_BUDGET, CMD_LEVEL, "{\"mode\":\"Soft\"}", NULL);
    expect(KIND_BUDGET, CMD_LEVEL, "{\"unit\":\"Requests\"}", NULL);
    expect(KIND_LIMIT, CMD_LEVEL, "{\"requests_per_day\":1,\"tokens_per_day\":null}", NULL);
    expect(KIND_TEAM, TEAM_PROTECT_LEVEL - 1, "{}", NULL);
    expect(KIND_ROUTE, CMD_LEVEL, "[]", NULL);
    expect(KIND_ROUTE, CMD_LEVEL, "{", NULL);
}

static void every_level_accepts_what_it_is_given(void **state)
{
    const struct recommended *r;
    struct errmsg err;
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    for (size_t i = 0; (r = recommended_at(i)) != NULL; i++) {
        assert_true(recommended_fits_level(r, CMD_LEVEL));
        for (int level = LEVEL_SERVED; level <= CMD_LEVEL; level++) {
            const struct slice spec =
                recommended_add(r->kind, SLICE("{\"tokens_per_minute\":1}"), level, &a, NULL);
            assert_int_equal(spec_check_level(r->kind, SLICE("a"), spec, level, &err), 0);
        }
    }
    arena_deinit(&a);
}

static void corrections_are_off_at_0_and_on_at_the_newest_level(void **state)
{
    (void)state;
    for (enum compatibility_correction c = 0; c < CORRECTION_N_; c++) {
        assert_false(compatibility_has(0, c));
        assert_true(compatibility_has(COMPATIBILITY_NEWEST, c));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_choice_of_the_user_wins),
        cmocka_unit_test(declining_one_rule_for_lost_calls_declines_both),
        cmocka_unit_test(nothing_is_added_where_it_has_no_effect),
        cmocka_unit_test(every_level_accepts_what_it_is_given),
        cmocka_unit_test(corrections_are_off_at_0_and_on_at_the_newest_level),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
