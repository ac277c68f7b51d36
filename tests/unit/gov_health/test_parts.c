/* Each part of the rule for risk (risk.h) has a simulated day that meets its bar, and misses it
 * without that part. A new part needs a row here. VERBOSE=1 prints both figures. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/plant.h"
#include "tests/unit/gov_health/tally.h"

#define PARTS_RUNS 20
#define HOUR       3600
#define STREAMS    (~(1u << 0 | 1u << HEALTH_LONG))

#define ANY        (DAY_OTHER_MODEL | DAY_ANY_LOAD)
#define BUSY       (DAY_OTHER_MODEL | DAY_BUSY)
#define WELL       DAY_QUICK_OTHER
#define SUB_AGENTS (WELL | DAY_BURSTS | DAY_SUDDEN)
#define ALONE      .has_no_fallback = true
#define UNSEEN     .spares_probes = true

static const struct part {
    const char *name;
    enum measure measure;
    double bar;
    unsigned limit_usd;
    struct day day;
} parts[] = {
    /* clang-format off */
    /* How large. */
    {"ample", MEASURE_CUT_OFF, 3, 20, {LOAD_AGENT, .seconds = 600, .traits = SUB_AGENTS}},
    {"twentieth", MEASURE_CUT_OFF, 20, 100,
     {.seconds = 600, .traits = WELL | DAY_LONG_ANSWERS | DAY_HUGE_ANSWERS}},
    {"eighth", MEASURE_FROZEN, 20, 5, {.faults = {{FAULT_HANG, 60, .is_single = true}}}},
    {"crowd", MEASURE_WAIT_S, 3, 100, {LOAD_CHAT, .traits = WELL | DAY_CROWD}},
    {"suspicion", MEASURE_FROZEN, 27, 20,
     {.faults = {{FAULT_PAGE, HOUR, .after_s = 5}}, .traits = ANY, ALONE}},
    {"overdue", MEASURE_LOST, 15, 20,
     {.faults = {{FAULT_HANG, 90, .percent = 30, UNSEEN}}, .traits = ANY}},
    {"doubt", MEASURE_FROZEN, 65, 100,
     {LOAD_MIXED, .faults = {{FAULT_CUT, 3 * HOUR, .after_s = 15}}, .traits = DAY_OTHER_MODEL}},
    {"one_break", MEASURE_CUT_OFF, 40, 12,
     {.faults = {{FAULT_CUT, 600, .after_s = 1, .classes = STREAMS, UNSEEN, .is_single = true}},
      .traits = WELL | DAY_LONG_ANSWERS}},
    {"forgetting", MEASURE_CUT_OFF, 30, 20,
     {.faults = {{FAULT_CUT, 240, .after_s = 1, .classes = STREAMS, UNSEEN}},
      .seconds = 3 * HOUR, .traits = WELL | DAY_LONG_ANSWERS}},
    {"trifle", MEASURE_CUT_OFF, 10, 500,
     {.faults = {{FAULT_ERROR, 600, .percent = 40}}, .traits = WELL | DAY_LONG_ANSWERS, ALONE}},
    {"thrift", MEASURE_LOST, 20, 2,
     {.faults = {{FAULT_HANG, 90, .percent = 30, UNSEEN}}, .gap_ms = 1000, .traits = BUSY}},
    {"thinking", MEASURE_CUT_OFF, 3, 20, {LOAD_AGENT, .seconds = 600, .traits = SUB_AGENTS}},
    {"patience", MEASURE_CUT_OFF, 3, 20,
     {LOAD_AGENT, .seconds = 600, .traits = SUB_AGENTS | DAY_NO_PROBES}},
    {"weariness", MEASURE_LOST, 20, 20, {LOAD_REASONING, .traits = WELL | DAY_CROWD}},
    {"repeat", MEASURE_STILL_CUT, 40, 5, {.seconds = 600, .traits = WELL | DAY_LONG_ANSWERS}},
    {"half", MEASURE_LOST, 3, 5, {.seconds = 600, .traits = WELL | DAY_LONG_ANSWERS}},
    {"kept_half", MEASURE_LOST, 70, 5,
     {.faults = {{FAULT_HANG, .seconds = 200}}, .gap_ms = 200000, .spent_percent = 95}},
    {"rest", MEASURE_LOST_ALONE, 55, 5,
     {.faults = {{FAULT_HANG, 300, UNSEEN, .is_single = true}}, .gap_ms = 100000,
      .hard = {.percent = 1},
      .spent_percent = 94, .traits = DAY_NO_PROBES, ALONE}},
    /* When. */
    {"stake", MEASURE_FROZEN, 55, 5,
     {.faults = {{FAULT_HANG, .seconds = 20}}, .gap_ms = 100, .traits = DAY_BUSY}},
    {"burst", MEASURE_WAIT_S, 3, 20, {LOAD_CHAT, .traits = WELL | DAY_CROWD}},
    {"silence", MEASURE_FROZEN, 27, 20,
     {.faults = {{FAULT_HANG, .seconds = 9}}, .gap_ms = 1000,
      .traits = BUSY | DAY_NO_PROBES, ALONE}},
    {"one_at_a_time", MEASURE_FROZEN, 8.5, 100,
     {.faults = {{FAULT_HANG, .seconds = 900}}, .gap_ms = 30000, .traits = BUSY, ALONE}},
    {"pause", MEASURE_FROZEN, 50, 10,
     {.faults = {{FAULT_CUT, .seconds = 120}}, .gap_ms = 1000,
      .traits = BUSY | DAY_NO_PROBES, ALONE}},
    {"growing_pause", MEASURE_FROZEN, 60, 10,
     {.faults = {{FAULT_CUT, .seconds = 900}}, .gap_ms = 3000,
      .traits = BUSY | DAY_NO_PROBES, ALONE}},
    {"probed_pause", MEASURE_FROZEN, 50, 5,
     {.faults = {{FAULT_CUT, .seconds = 1800}}, .gap_ms = 6000, .traits = BUSY, ALONE}},
    {"last_half", MEASURE_LOCKED, 25, 2,
     {.faults = {{FAULT_CUT, .seconds = 3 * HOUR}}, .gap_ms = 20000, .traits = BUSY, ALONE}},
    {"drain", MEASURE_FROZEN, 45, 5,
     {.faults = {{FAULT_CUT, 60, .percent = 10}}, .gap_ms = 300, .traits = DAY_BUSY}},
    {"blame", MEASURE_LOST, 5, 2,
     {.faults = {{FAULT_ERROR, 180, .percent = 30}, {FAULT_CUT, 180, .hits_fallback = true}},
      .gap_ms = 1000, .traits = BUSY}},
    {"room", MEASURE_LOST, 10, 5,
     {.faults = {{FAULT_HANG, 180, .flap_s = 10}}, .gap_ms = 500, .traits = BUSY}},
    {"rescue", MEASURE_LOST, 12, 5,
     {.faults = {{FAULT_HANG, .seconds = 30}}, .gap_ms = 150, .traits = BUSY}},
    {"diversion", MEASURE_LOST, 10, 5,
     {.faults = {{FAULT_HANG, .seconds = 60}}, .gap_ms = 1000, .traits = BUSY | DAY_NO_PROBES}},
    {"evidence", MEASURE_MOVED, 1, 20, {LOAD_AGENT, .seconds = 600, .traits = SUB_AGENTS}},
    {"probe", MEASURE_WAIT_S, 3, 20,
     {.faults = {{FAULT_CUT, 900, .nodes = 2}}, .gap_ms = 20000, .traits = BUSY | DAY_CUT_OFF,
      ALONE}},
    /* Between nodes. */
    {"survey_in_trouble", MEASURE_FROZEN, 20, 50,
     {.faults = {{FAULT_CUT, .seconds = 900}}, .gap_ms = 3000, .traits = BUSY, ALONE}},
    {"survey_of_stakes", MEASURE_FROZEN, 45, 5,
     {.faults = {{FAULT_HANG, .seconds = 90}}, .gap_ms = 100, .traits = BUSY}},
    {"survey_of_holders", MEASURE_LOST, 27, 100,
     {LOAD_CHAT, .faults = {{FAULT_HANG, 90, UNSEEN}}, .traits = DAY_OTHER_MODEL}},
    /* clang-format on */
};

static double part_measure(const struct part *p, bool has_it)
{
    struct day day = p->day;
    struct tally t = {0};
    char plant[64];

    (void)snprintf(plant, sizeof plant, "risk_lacks_%s", p->name);
    plant_set(has_it ? NULL : plant);
    day.limit_usd = p->limit_usd;
    tally_play(&t, day, day.traits & DAY_CROWD ? 3 : PARTS_RUNS, 1);
    plant_set(NULL);
    return tally_of(&t, p->measure);
}

static void each_part_has_a_day_that_fails_without_it(void **state)
{
    unsigned n_misses = 0;

    (void)state;
    for (const struct part *p = parts; p < parts + countof(parts); p++) {
        const double with = part_measure(p, true), without = part_measure(p, false);
        const bool is_miss = with > p->bar || without <= p->bar;

        if (is_miss || getenv("VERBOSE") != NULL) {
            print_message("%s: %.2f with it, %.2f without; the bar is %g\n", p->name, with, without,
                          p->bar);
        }
        n_misses += is_miss;
    }
    assert_int_equal(n_misses, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_part_has_a_day_that_fails_without_it)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
