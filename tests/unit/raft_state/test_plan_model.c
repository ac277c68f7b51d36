/* The world of test_ledger.c at the newest level, where two budgets borrow from a pool, and all
 * three have grants, transfers and rollover. plan_book.h judges every bill. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/plant.h"
#include "tests/unit/raft_state/world.h"

#define STEPS 3000

static void no_group_is_billed_more_than_its_limits_and_grants(void **state)
{
    const char *more = getenv("SEEDS");
    const uint64_t n = more != NULL ? strtoull(more, NULL, 10) : 30;
    struct world_counts counts = {0};

    (void)state;
    for (uint64_t seed = 1; seed <= n; seed++) {
        const char *broken = world_run_plans(seed, STEPS, &counts);

        if (broken != NULL) {
            fail_msg("seed %llu: %s", (unsigned long long)seed, broken);
        }
    }
    print_message("%llu borrowed, %llu carried, %llu granted, %llu transfers\n",
                  (unsigned long long)counts.borrowed, (unsigned long long)counts.carried,
                  (unsigned long long)counts.granted, (unsigned long long)counts.transfers);
    assert_true(counts.borrowed > 10 * n && counts.carried > n && counts.granted > 10 * n);
    assert_true(counts.transfers > n);
}

static void planted_faults_are_found(void **state)
{
    static const char *const plants[] = {"plan_lent_twice", "plan_leases_carry",
                                         "plan_grant_twice"};
    struct world_counts counts = {0};

    (void)state;
    for (size_t i = 0; i < sizeof plants / sizeof plants[0]; i++) {
        uint64_t seed = 1;

        plant_set(plants[i]);
        while (seed <= 100 && world_run_plans(seed, STEPS, &counts) == NULL) {
            seed++;
        }
        plant_set(NULL);
        print_message("%s: seed %llu\n", plants[i], (unsigned long long)seed);
        assert_true(seed <= 100);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_group_is_billed_more_than_its_limits_and_grants),
        cmocka_unit_test(planted_faults_are_found),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
