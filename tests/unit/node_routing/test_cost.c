/* Times a routing decision over 50 targets with each strategy. The times are reported, not
 * asserted; script/bench inline runs this in a release build. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/clock.h"
#include "tests/unit/node_routing/fixture.h"

#define TARGETS   50
#define DECISIONS 200 /* Per round. The best round counts, because the CPU is shared. */

static void report_cost(const char *strategy)
{
    uint64_t best_us = UINT64_MAX;
    int values[TARGETS];
    struct fixture w;

    fixture_init(&w, 1);
    for (int i = 0; i < TARGETS; i++) {
        values[i] = 1 + (int)rng_below(&w.rng, 100);
    }
    fixture_put_many(&w, "r", strategy, values, TARGETS, strstr(strategy, "weighted") != NULL);
    for (int round = 0; round < 50; round++) {
        uint64_t from_us = clock_mono_us(clock_system()), us;
        for (int i = 0; i < DECISIONS; i++) {
            uint64_t user = rng_u64(&w.rng);
            w.facts.user = slice_of((const char *)&user, sizeof user);
            (void)fixture_plan(&w, "r");
        }
        us = clock_mono_us(clock_system()) - from_us;
        best_us = us < best_us ? us : best_us;
        assert_int_equal(w.plan.n, TARGETS);
    }
    print_message("50 targets, %s: %.2f us a decision\n", strategy, (double)best_us / DECISIONS);
    fixture_deinit(&w);
}

static void all_of_fifty_targets_are_planned(void **state)
{
    (void)state;
    report_cost("\"strategy\":\"priority\"");
    report_cost("\"strategy\":\"weighted\"");
    report_cost("\"strategy\":\"weighted\",\"sticky\":\"user\"");
    report_cost("\"strategy\":\"latency\"");
    report_cost("\"strategy\":\"cost\"");
    report_cost("\"strategy\":\"least_busy\"");
    report_cost("\"strategy\":\"headroom\"");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_of_fifty_targets_are_planned)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
