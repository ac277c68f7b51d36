/* The leader tells the state machine the months of the reporting time zone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/clock.h"
#include "raft/state/credit/credit.h"
#include "tests/unit/raft_policy/policy_bench.h"

#define SEPTEMBER (2026 * 12 + 8)

static void set_zone(struct bench *b, const char *zone)
{
    char spec[96];

    (void)snprintf(spec, sizeof spec, "{\"time_zone\":\"%s\"}", zone);
    assert_int_equal(kit_put(&b->k, KIND_SETTING, SETTING_REPORTING, spec), 0);
}

static void set_time(struct bench *b, const char *time)
{
    assert_int_equal(civil_parse(time, &b->k.t_ms), 0);
    assert_int_equal(kit_apply(&b->k, &(struct cmd){.type = CMD_NOOP, .jump_ok = true}), 0);
}

static uint32_t month_after_ticks(struct bench *b)
{
    for (int i = 0; i < 2; i++) {
        b->now_ms += 2000;
        policy_tick(b->p, b->now_ms);
        bench_commit(b);
    }
    return credit_month_now(b->k.f);
}

static void months_begin_in_the_reporting_zone_and_never_go_back(void **state)
{
    static const char *const nodes[] = {"n1", "n2", "n3"};
    struct bench *b = *state;

    for (size_t i = 0; i < sizeof nodes / sizeof *nodes; i++) {
        struct cmd c = {.type = CMD_MEMBER,
                        .member = {.name = slice_str(nodes[i]),
                                   .raft_id = i + 1,
                                   .peer_addr = SLICE("127.0.0.1:8082"),
                                   .level = CMD_LEVEL}};
        assert_int_equal(kit_apply(&b->k, &c), 0);
    }
    kit_raise_level(&b->k);
    set_zone(b, "Asia/Tokyo");
    assert_int_equal(month_after_ticks(b), SEPTEMBER);
    set_time(b, "2026-09-30T15:00:00Z");
    assert_int_equal(credit_month_now(b->k.f), SEPTEMBER + 1); /* The leader need not act first. */
    set_zone(b, "America/New_York");
    assert_int_equal(month_after_ticks(b), SEPTEMBER + 1);
    set_time(b, "2026-11-01T03:59:59Z");
    assert_int_equal(month_after_ticks(b), SEPTEMBER + 1);
    set_time(b, "2026-11-01T04:00:00Z");
    assert_int_equal(month_after_ticks(b), SEPTEMBER + 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(months_begin_in_the_reporting_zone_and_never_go_back,
                                        bench_setup, bench_teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
