/* When a target is probed for silence, and what nodes conclude from each other's reports. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/gov/health/silence.h"

#define SECOND 1000000ull
#define START  (1000 * SECOND)

/* Lets three attempts wait, and returns the seconds until a probe is due. */
static unsigned wait_for_probe(struct silence *s, uint64_t *now_us, bool is_costly)
{
    unsigned seconds = 0;

    for (; !silence_probe_is_due(s, 0, is_costly, *now_us); seconds++) {
        *now_us += SECOND;
        for (int i = 0; i < 3; i++) {
            silence_on_wait(s, *now_us);
        }
    }
    return seconds;
}

static void probe_in_vain(struct silence *s, uint64_t *now_us)
{
    const uint64_t sent_us = *now_us;

    silence_on_probe(s, HEALTH_SIGN_PROBED, sent_us, sent_us);
    *now_us += silence_probe_wait_us(s);
    silence_on_probe(s, HEALTH_SIGN_SILENT, sent_us, *now_us);
}

static void share(const struct silence *from, struct silence *to, uint64_t now_us)
{
    struct health_cell c = {.good = 0};

    assert_true(silence_report(from, now_us, &c));
    silence_merge(to, &c, now_us);
}

static void test_patience_follows_the_usual_wait_but_not_one_long_job(void **state)
{
    struct silence quick = {0}, slow = {0};
    uint64_t now_us = START;

    (void)state;
    silence_learn(&quick, now_us - SECOND, now_us);
    silence_learn(&quick, now_us - 300 * SECOND, now_us);
    assert_int_equal(wait_for_probe(&quick, &now_us, false), 10);
    silence_learn(&slow, now_us - 60 * SECOND + 1, now_us);
    assert_int_equal(wait_for_probe(&slow, &now_us, false), 180);
    assert_int_equal(silence_probe_wait_us(&slow), 120 * SECOND);
}

static void test_idle_time_is_no_wait(void **state)
{
    struct silence s = {0};
    uint64_t now_us = 2 * START;

    (void)state;
    silence_on_wait(&s, START);
    assert_int_equal(wait_for_probe(&s, &now_us, false), 9);
}

static void test_nodes_share_the_probe_and_its_verdict(void **state)
{
    struct silence a = {0}, b = {0};
    uint64_t now_us = START;

    (void)state;
    (void)wait_for_probe(&b, &now_us, false);
    silence_on_probe(&a, HEALTH_SIGN_PROBED, now_us, now_us);
    share(&a, &b, now_us);
    assert_false(silence_probe_is_due(&b, 0, false, now_us + 9 * SECOND));
    probe_in_vain(&a, &now_us);
    share(&a, &b, now_us);
    assert_true(silence_is_confirmed(&b));

    silence_on_output(&b, now_us);
    share(&a, &b, now_us + SECOND); /* The old verdict is repeated. */
    share(&b, &a, now_us + SECOND);
    assert_false(silence_is_confirmed(&a) || silence_is_confirmed(&b));
    assert_int_equal(a.recovered_us, now_us);
}

static void test_serving_only_probes_is_no_recovery(void **state)
{
    struct silence s = {0};
    uint64_t now_us = START;

    (void)state;
    (void)wait_for_probe(&s, &now_us, false);
    silence_on_probe(&s, HEALTH_SIGN_ANSWERED, now_us, now_us);
    assert_int_equal(s.recovered_us, 0);
    assert_int_equal(wait_for_probe(&s, &now_us, false), 10);
}

static void test_a_long_outage_has_few_probes_and_expires_without_any(void **state)
{
    (void)state;
    for (int is_costly = 0; is_costly < 2; is_costly++) {
        struct silence s = {0};
        uint64_t now_us = START;
        unsigned n = 0;

        for (; now_us < START + 3600 * SECOND; n++) {
            (void)wait_for_probe(&s, &now_us, is_costly);
            silence_expire(&s, now_us);
            assert_int_equal(silence_is_confirmed(&s), n > 0);
            probe_in_vain(&s, &now_us);
        }
        assert_in_range(n, 12, is_costly ? 20 : 75);
        silence_expire(&s, now_us + 601 * SECOND);
        assert_false(silence_is_confirmed(&s));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_patience_follows_the_usual_wait_but_not_one_long_job),
        cmocka_unit_test(test_idle_time_is_no_wait),
        cmocka_unit_test(test_nodes_share_the_probe_and_its_verdict),
        cmocka_unit_test(test_serving_only_probes_is_no_recovery),
        cmocka_unit_test(test_a_long_outage_has_few_probes_and_expires_without_any),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
