/* When a target is probed, and what nodes conclude from each other's reports. Whole outages are in
 * test_outages.c. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/gov/health/vitals.h"

#define SECOND 1000000ull
#define START  (1000 * SECOND)

static struct vitals_watch begin(struct vitals *v, uint32_t caller, uint64_t now_us)
{
    struct vitals_watch w = {.of.target = v, .caller = caller};

    vitals_watch_begin(&w, now_us);
    return w;
}

static void serve(struct vitals *v, uint64_t us, uint64_t *now_us)
{
    struct vitals_watch w = begin(v, 1, *now_us);

    *now_us += us;
    vitals_watch_on_useful(&w, 0, *now_us);
}

static bool is_due(const struct vitals *v, bool is_costly, uint64_t now_us)
{
    return vitals_probe_need(v, (struct vitals_asker){.is_costly = is_costly}, now_us) !=
           VITALS_NO_PROBE;
}

/* Lets three attempts wait, and returns the seconds until a probe is due. */
static unsigned wait_for_probe(struct vitals *v, uint64_t *now_us, bool is_costly)
{
    unsigned seconds = 0;

    for (; !is_due(v, is_costly, *now_us); seconds++) {
        *now_us += SECOND;
        for (int i = 0; i < 3; i++) {
            struct vitals_watch w = begin(v, 1, *now_us - SECOND);

            vitals_watch_on_tick(&w, 0, *now_us);
            vitals_watch_end(&w);
        }
    }
    return seconds;
}

static void probe_in_vain(struct vitals *v, uint64_t *now_us)
{
    const struct vitals_subject of = {.target = v};
    const uint64_t sent_us = *now_us;

    vitals_probe_on_sent(&of, sent_us);
    *now_us += vitals_probe_wait_us(v);
    vitals_probe_on_failed(&of, VITALS_NO_OUTPUT, sent_us, *now_us);
}

static void share(const struct vitals *from, struct vitals *to, uint64_t now_us)
{
    struct health_cell c = {.good = 0};

    assert_true(vitals_report(from, now_us, &c));
    vitals_merge(to, &c, now_us);
}

static struct vitals a, b;

static int set_up(void **state)
{
    (void)state;
    vitals_init(&a);
    vitals_init(&b);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    vitals_deinit(&a);
    vitals_deinit(&b);
    return 0;
}

static void test_patience_follows_the_usual_wait_but_not_one_long_job(void **state)
{
    uint64_t now_us = START;

    (void)state;
    serve(&a, SECOND, &now_us);
    serve(&a, 300 * SECOND, &now_us);
    assert_int_equal(wait_for_probe(&a, &now_us, false), 10);
    serve(&b, 60 * SECOND - 1, &now_us);
    assert_int_equal(wait_for_probe(&b, &now_us, false), 180);
    assert_int_equal(vitals_probe_wait_us(&b), 120 * SECOND);
}

static void test_a_cold_start_gets_more_time_and_teaches_how_much(void **state)
{
    uint64_t now_us = START;

    (void)state;
    serve(&a, SECOND, &now_us);
    now_us += 300 * SECOND;
    assert_int_equal(wait_for_probe(&a, &now_us, false), 30);
    serve(&a, 60 * SECOND - 1, &now_us);
    assert_int_equal(wait_for_probe(&a, &now_us, false), 10);
    now_us += 300 * SECOND;
    assert_int_equal(wait_for_probe(&a, &now_us, false), 90);
}

static void test_idle_time_is_no_wait(void **state)
{
    struct vitals_watch w = begin(&a, 1, START - SECOND);
    uint64_t now_us = 2 * START;

    (void)state;
    vitals_watch_on_tick(&w, 0, START);
    assert_int_equal(wait_for_probe(&a, &now_us, false), 9);
}

static void test_nodes_share_the_probe_and_its_verdict(void **state)
{
    uint64_t now_us = START;

    (void)state;
    (void)wait_for_probe(&b, &now_us, false);
    vitals_probe_on_sent(&(struct vitals_subject){.target = &a}, now_us);
    share(&a, &b, now_us);
    assert_false(is_due(&b, false, now_us + 9 * SECOND));
    probe_in_vain(&a, &now_us);
    share(&a, &b, now_us);
    assert_true(vitals_has_no_output(&b) && vitals_trouble(&b).is_probed);

    serve(&b, 0, &now_us);
    share(&a, &b, now_us + SECOND); /* The old verdict is repeated. */
    share(&b, &a, now_us + SECOND);
    assert_false(vitals_is_failing(&a) || vitals_is_failing(&b));
    assert_int_equal(a.healed_us, now_us);
}

static void test_serving_only_probes_is_no_recovery(void **state)
{
    uint64_t now_us = START;

    (void)state;
    (void)wait_for_probe(&a, &now_us, false);
    vitals_probe_on_passed(&(struct vitals_subject){.target = &a}, now_us);
    assert_int_equal(a.resumed_us, 0);
    assert_int_equal(wait_for_probe(&a, &now_us, false), 10);
}

static void test_a_long_outage_has_few_probes_and_expires_without_any(void **state)
{
    (void)state;
    for (int is_costly = 0; is_costly < 2; is_costly++) {
        struct vitals *v = is_costly ? &a : &b;
        uint64_t now_us = START;
        unsigned n = 0;

        for (; now_us < START + 3600 * SECOND; n++) {
            (void)wait_for_probe(v, &now_us, is_costly);
            vitals_expire(v, now_us);
            assert_int_equal(vitals_is_failing(v), n > 0);
            probe_in_vain(v, &now_us);
        }
        assert_in_range(n, 12, is_costly ? 20 : 90);
        vitals_expire(v, now_us + 601 * SECOND);
        assert_false(vitals_is_failing(v));
    }
}

static void test_requests_are_trials_only_while_probes_show_nothing(void **state)
{
    uint64_t now_us = START;
    unsigned n = 0;

    (void)state;
    probe_in_vain(&a, &now_us);
    for (int i = 0; i < 120; i++) {
        if (i == 60) {
            assert_int_equal(n, 0);
            vitals_probe_on_unclear(&(struct vitals_subject){.target = &a}, now_us);
        }
        n += vitals_claim_trial(&a, 1, 0, now_us += SECOND);
    }
    assert_int_equal(n, 3);
}

static bool counts(struct vitals *v, uint32_t caller, bool is_provokable)
{
    struct vitals_watch w = begin(v, caller, START);

    return vitals_watch_on_failure(
        &w, (struct vitals_failure){.cause = VITALS_ERROR, .is_provokable = is_provokable}, START);
}

static void test_errors_reach_the_breaker_unless_they_are_one_callers_own(void **state)
{
    uint64_t now_us = START;

    (void)state;
    assert_true(counts(&a, 2, true)); /* Nobody else is known. */
    assert_int_equal(a.losses.only_failer, 2);
    serve(&a, 0, &now_us);
    assert_false(counts(&a, 2, true));
    assert_true(counts(&a, 3, true) && counts(&a, 2, true));
    assert_int_equal(a.losses.only_failer, 0);
    serve(&b, 0, &now_us);
    assert_true(counts(&b, 2, false));
}

static void test_a_diverted_callers_errors_start_probes_while_nobody_is_served(void **state)
{
    const struct vitals_failure f = {.cause = VITALS_ERROR, .is_provokable = true};
    uint64_t now_us = START;
    struct vitals_watch w;

    (void)state;
    serve(&a, 0, &now_us);
    vitals_probe_on_passed(&(struct vitals_subject){.target = &a}, now_us);
    while (!vitals_diverts(&a, 2)) {
        assert_false(counts(&a, 2, true));
    }
    now_us += 40 * SECOND;
    assert_false(is_due(&a, false, now_us));
    w = begin(&a, 2, now_us);
    assert_false(vitals_watch_on_failure(&w, f, now_us));
    assert_true(is_due(&a, false, now_us));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_patience_follows_the_usual_wait_but_not_one_long_job),
        TEST(test_a_cold_start_gets_more_time_and_teaches_how_much),
        TEST(test_idle_time_is_no_wait),
        TEST(test_nodes_share_the_probe_and_its_verdict),
        TEST(test_serving_only_probes_is_no_recovery),
        TEST(test_a_long_outage_has_few_probes_and_expires_without_any),
        TEST(test_requests_are_trials_only_while_probes_show_nothing),
        TEST(test_errors_reach_the_breaker_unless_they_are_one_callers_own),
        TEST(test_a_diverted_callers_errors_start_probes_while_nobody_is_served),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
