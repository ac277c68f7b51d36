/* A decision over 50 targets, by each strategy. Its time is told, not judged:
 * script/bench inline runs this in a release build. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/clock.h"
#include "tests/unit/node_routing/ways.h"

#define TARGETS   50
#define DECISIONS 200 /* A round; the best one counts, for others use the processor too. */

static void tell_cost(const char *how)
{
    uint64_t best_us = UINT64_MAX;
    int values[TARGETS];
    struct ways w;

    ways_init(&w, 1);
    for (int i = 0; i < TARGETS; i++) {
        values[i] = 1 + (int)rng_below(&w.rng, 100);
    }
    ways_put_many(&w, "r", how, values, TARGETS, strstr(how, "weighted") != NULL);
    for (int round = 0; round < 50; round++) {
        uint64_t from_us = clock_mono_us(clock_system()), us;
        for (int i = 0; i < DECISIONS; i++) {
            uint64_t user = rng_u64(&w.rng);
            w.facts.user = slice_of((const char *)&user, sizeof user);
            (void)ways_ask(&w, "r");
        }
        us = clock_mono_us(clock_system()) - from_us;
        best_us = us < best_us ? us : best_us;
        assert_int_equal(w.plan.n, TARGETS);
    }
    print_message("50 targets, %s: %.2f us a decision\n", how, (double)best_us / DECISIONS);
    ways_deinit(&w);
}

static void all_of_fifty_targets_are_planned(void **state)
{
    (void)state;
    tell_cost("\"strategy\":\"priority\"");
    tell_cost("\"strategy\":\"weighted\"");
    tell_cost("\"strategy\":\"weighted\",\"sticky\":\"user\"");
    tell_cost("\"strategy\":\"latency\"");
    tell_cost("\"strategy\":\"cost\"");
    tell_cost("\"strategy\":\"least_busy\"");
    tell_cost("\"strategy\":\"headroom\"");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_of_fifty_targets_are_planned)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
