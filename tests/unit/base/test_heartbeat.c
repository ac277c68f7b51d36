/* Tests the heartbeats against a clock that the test moves. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/threads/heartbeat.h"

static uint64_t now_us;

static uint64_t fake_mono_us(struct clock *c)
{
    (void)c;
    return now_us;
}

static struct clock fake = {.ops = &(const struct clock_ops){.mono_us = fake_mono_us}};

static void assert_exported(const char *sample)
{
    struct buf out;

    buf_init(&out, 1u << 16);
    heartbeat_print(&out);
    assert_non_null(memmem(out.p, out.n, sample, strlen(sample)));
    buf_deinit(&out);
}

static void test_a_stall_belongs_to_one_heartbeat(void **state)
{
    struct heartbeat *stuck = heartbeat_new(HEARTBEAT_STORAGE, &fake);
    struct heartbeat *idle = heartbeat_new(HEARTBEAT_STORAGE, &fake);

    (void)state;
    heartbeat_begin(stuck);
    now_us += 2000000;
    assert_int_equal(heartbeat_stuck_ms(stuck), 2000);
    assert_false(heartbeat_is_stalled(stuck));
    now_us += 4500000;
    assert_true(heartbeat_is_stalled(stuck));
    assert_int_equal(heartbeat_stuck_ms(idle), 0);
    assert_int_equal(heartbeat_longest_ms(HEARTBEAT_STORAGE), 6500);
    assert_int_equal(heartbeat_longest_ms(HEARTBEAT_RECORDS), 0);
    assert_exported("quorate_thread_stall_seconds{thread=\"storage\"} 6.500\n");
    heartbeat_end(stuck);
    assert_exported("quorate_thread_stall_seconds{thread=\"storage\"} 0.000\n");
    assert_exported("quorate_thread_latency_seconds_bucket{thread=\"storage\",le=\"5\"} 0\n");
    assert_exported("quorate_thread_latency_seconds_bucket{thread=\"storage\",le=\"+Inf\"} 1\n");
    assert_exported("quorate_thread_latency_seconds_sum{thread=\"storage\"} 6.500000\n");
    heartbeat_free(stuck);
    heartbeat_free(idle);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_stall_belongs_to_one_heartbeat)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
