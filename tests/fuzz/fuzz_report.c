/* The period of a usage report and the rule of an alert. The input is six lines: a zone, a start,
 * an end, a stored day, a threshold and the fields to group by. As a whole, it is also the filter
 * of a report, and a webhook's response. */
#include <stddef.h>
#include <stdint.h>

#include "base/calendar/named_period.h"
#include "base/check.h"
#include "node/admin/alerts/rule.h"
#include "node/admin/usage/period.h"
#include "node/admin/usage/usage_filter.h"
#include "node/admin/webhooks/payload.h"

#define NOW_MS 1790000000000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static struct slice next_line(struct slice *rest, size_t max)
{
    const size_t n = slice_find(*rest, '\n');
    const struct slice line = slice_of(rest->p, n < max ? n : max);

    *rest = n < rest->n ? slice_of(rest->p + n + 1, rest->n - n - 1) : SLICE("");
    return line;
}

static void fuzz_period(struct slice *rest)
{
    const struct slice zone = next_line(rest, 256), from = next_line(rest, 256);
    const struct slice to = next_line(rest, 256);
    struct usage_row row = {.hour = NOW_MS / 3600000};
    char text[CIVIL_TEXT_BYTES];
    struct period_place place;
    struct arena arena;
    struct period p;

    row.dims.at[USAGE_DAY] = next_line(rest, USAGE_DAY_BYTES_MAX);
    arena_init(&arena, NULL);
    ASSERT(named_period_is(named_period_month(from, NOW_MS, &(struct tz){0}, text)) ==
           named_period_is(from));
    if (period_parse(zone, from, to, NOW_MS, &arena, &p) == NULL) {
        uint32_t first, last;
        period_hours(&p, &first, &last);
        ASSERT(p.from_ms <= p.to_ms && first <= last);
        for (int is_day = 0; is_day < 2; is_day++) {
            row.is_day = is_day;
            if (period_place(&p, &row, &place)) {
                ASSERT(period_hour_text(&p, place.at_ms, text).n >= 20);
                ASSERT(period_day_text(place.day, text).n == 10);
            }
        }
    }
    arena_deinit(&arena);
}

static void fuzz_rule(struct slice measure, struct slice threshold, struct slice group_by)
{
    const struct spec_alert spec = {.source = SLICE("requests"),
                                    .filter = SLICE(""),
                                    .measure = measure,
                                    .group_by = group_by,
                                    .description = group_by,
                                    .above = threshold,
                                    .below = SLICE(""),
                                    .window_ms = 300000};
    const struct value one = {.type = VALUE_NUMBER, .number = 1};
    const struct value text = {.type = VALUE_TEXT, .text = group_by};
    const struct value keys[RULE_GROUP_BY_MAX] = {text, one}, measures[] = {one, one};
    const struct result_group g = {.keys = keys, .measures = measures};
    struct errmsg err = {{0}};
    struct buf group, out;
    struct rule rule;

    if (rule_read(&spec, &rule, &err) != 0) {
        ASSERT(err.text[0] != 0);
        return;
    }
    buf_init(&group, 8192);
    buf_init(&out, 16384);
    ASSERT(rule_fires(&rule, &g, NULL) == (rule.threshold < 1000000000000));
    ASSERT(rule.times == 0 || !rule_persists(&rule, &g, &(i128){1000000000000}));
    rule_group(&rule, &g, false, &group);
    rule_details(&rule, buf_slice(&group), &g, &rule.threshold, &out);
    ASSERT(out.n <= 8192);
    rule_query(&rule, NOW_MS, &out);
    rule_query_hours(&rule, 0, NOW_MS, &out);
    ASSERT(!out.full);
    buf_deinit(&group);
    buf_deinit(&out);
}

static void fuzz_filter(struct slice text)
{
    struct slice values[USAGE_FILTER_NAMES];
    struct errmsg err = {{0}};
    struct usage_filter f;
    struct arena a;

    arena_init(&a, NULL);
    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        values[i] = SLICE("a");
    }
    if (usage_filter_read(text, &a, &f, &err) == 0) {
        (void)usage_filter_may_match(&f, values, (unsigned)text.n & 3);
        (void)usage_filter_names_model(&f, values[0]);
    } else {
        ASSERT(err.text[0] != 0);
    }
    arena_deinit(&a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice rest = n > 0 ? slice_of((const char *)data, n) : SLICE(""), threshold, group_by;

    fuzz_filter(rest);
    ASSERT(payload_status(200, rest) <= 599 && payload_status(202, rest) == 202);
    fuzz_period(&rest);
    threshold = next_line(&rest, 64);
    group_by = next_line(&rest, 256);
    if (threshold.n > 0) {
        fuzz_rule(SLICE("avg(error)"), threshold, group_by);
        fuzz_rule(SLICE("p95(latency)"), threshold, group_by);
        fuzz_rule(SLICE("count"), threshold, group_by);
    }
    return 0;
}
