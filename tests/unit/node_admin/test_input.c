/* Tests the admin API's reading of input with random queries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/admin/input/input.h"

static const struct api_row input_row = {
    .method = "POST",
    .flags = API_PREVIEWS,
    .query = "flag:boolean~ size:1..9 lasts:duration~ word:up|down"};

/* What the handler gets is valid, so reading it again changes and reports nothing. */
static void test_each_name_is_honored_refused_or_reported(void **state)
{
    static const char *const names[] = {"flag", "size", "lasts", "word", "other"};
    static const char *const values[] = {"True", "0",  "1", "%31", "10",
                                         "5s",   "UP", "%", "=",   "%00"};
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int round = 0; round < 5000; round++) {
        const char *query = "";
        struct input in, again;
        struct arena a;
        struct headers h;

        arena_init(&a, NULL);
        headers_init(&h, &a);
        for (uint64_t n = rng_below(&rng, 5); n > 0; n--) {
            const char *name = names[rng_below(&rng, ARRAY_LEN(names))];
            query = arena_printf(&a, "%s&%s=%s", query, name,
                                 values[rng_below(&rng, ARRAY_LEN(values))]);
        }
        input_init(&in, &input_row, slice_str(query), &h, SLICE(""), &a);
        input_init(&again, &input_row, in.query, &h, SLICE(""), &a);
        for (size_t i = 0; i < ARRAY_LEN(names) && in.refusal == NULL; i++) {
            const struct slice name = slice_str(names[i]);
            assert_int_equal(strstr(query, names[i]) != NULL,
                             input_param(in.query, name).n > 0 ||
                                 slice_search(in.ignored, name) < in.ignored.n);
        }
        assert_true(slice_eq(again.query, in.query) && again.ignored.n == 0 && !in.dry_run);
        input_deinit(&in);
        input_deinit(&again);
        arena_deinit(&a);
    }
}

static void test_a_long_report_is_cut_and_says_so(void **state)
{
    struct arena a;
    struct input in = {.arena = &a, .ignored = SLICE("")};

    (void)state;
    arena_init(&a, NULL);
    for (int i = 0; i < 1000; i++) {
        input_ignore(&in, slice_str(arena_printf(&a, "%*d", i, i)));
    }
    assert_true(in.ignored.n <= INPUT_IGNORED_BYTES_MAX && slice_ends(in.ignored, SLICE(", ...")));
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_name_is_honored_refused_or_reported),
        cmocka_unit_test(test_a_long_report_is_cut_and_says_so),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
