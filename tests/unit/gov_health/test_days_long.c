/* The bars of gov_days with more runs, and other seeds. VERBOSE=1 prints a row for each day. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/unit/gov_health/bars.h"

static void other_seeds_meet_the_bars(void **state)
{
    (void)state;
    bars_check(BARS_LONG);
}

static void other_seeds_meet_them_with_another_model(void **state)
{
    (void)state;
    bars_check_other_model(BARS_LONG);
}

static void other_seeds_leave_healthy_days_alone(void **state)
{
    (void)state;
    bars_check_healthy(BARS_LONG);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(other_seeds_meet_the_bars),
                                       cmocka_unit_test(other_seeds_meet_them_with_another_model),
                                       cmocka_unit_test(other_seeds_leave_healthy_days_alone)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
