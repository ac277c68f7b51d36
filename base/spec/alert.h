/* A query with a threshold, which the leader evaluates on a schedule (node/admin/alerts). */
#ifndef BASE_SPEC_ALERT_H_
#define BASE_SPEC_ALERT_H_

#include "base/levels.h"
#include "base/spec/field.h"

struct spec_alert {
    struct slice source, filter, measure, group_by, description;
    uint64_t window_ms, every_ms;
    struct slice above, below; /* One of them is "". They are read as values of a filter are. */
    struct slice min_value, team, webhook;
    int64_t min_count;
};

#ifdef SPEC_TABLES
static void alert_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                        void *to)
{
    const struct spec_alert *a = to;

    (void)obj;
    if ((a->above.n == 0) == (a->below.n == 0)) {
        field_fail(r, at, "expected exactly one of above and below");
    } else if (a->every_ms < 1000) {
        field_fail(r, &(struct field_at){at, "every", 0}, "expected at least 1s");
    } else if (a->window_ms < a->every_ms) {
        field_fail(r, &(struct field_at){at, "window", 0},
                   "expected at least as long as every, or some records would not be checked");
    }
}

/* A threshold is a number, or a text with a unit. */
static void alert_read_threshold(struct field_reader *r, const struct field_at *at,
                                 const struct field *f, yyjson_val *v, void *to)
{
    const struct slice text = field_text(v);

    if (text.n == 0 || text.n > (size_t)f->max) {
        field_refuse(r, at, f, v);
    } else {
        *(struct slice *)(void *)((char *)to + f->at) = arena_slice(r->arena, text);
    }
}

static int alert_threshold_level(yyjson_val *v)
{
    const struct slice text = slice_trim(json_slice(v));

    return text.n > 0 && (text.p[text.n - 1] | 0x20) == 'x' ? ALERT_LEVEL_TEAMS : 0;
}

static const struct field alert_rows[] = {
    {"measure", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(spec_alert, measure), 256,
     .doc = "What is measured, as in a query: avg(error), p95(latency) or sum(cost)."},
    {"above", FIELD_TEXT, FIELD_AT(spec_alert, above), 64, .read = alert_read_threshold,
     .level_of = alert_threshold_level,
     .values = "a number, a percentage, a duration or a multiple",
     .doc = "The alert fires while the measure is greater than this number, percentage or "
            "duration: 100, 5% or 2s. A multiple such as 3x compares each group with its own usual "
            "hour."},
    {"below", FIELD_TEXT, FIELD_AT(spec_alert, below), 64, .read = alert_read_threshold,
     .values = "a number, a percentage or a duration",
     .doc = "The alert fires while the measure is less than this."},
    {"source", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_alert, source), 32, .otherwise = "requests",
     .doc = "The source of the query, such as requests, attempts, records, traces or scores."},
    {"filter", FIELD_TEXT, FIELD_AT(spec_alert, filter), 4096,
     .doc = "The rows to measure, in the text syntax of filters: team=research model=gpt-4o*."},
    {"group_by", FIELD_TEXT, FIELD_AT(spec_alert, group_by), 256,
     .doc = "Fields, separated by commas. Each group fires and resolves separately."},
    {"window", FIELD_DURATION, FIELD_AT(spec_alert, window_ms), 31 * 86400000ll, .otherwise = "5m",
     .values = "a duration from 1s to 31d, such as \"15m\"",
     .doc = "The period that is measured. It ends at the time of the evaluation."},
    {"every", FIELD_DURATION, FIELD_AT(spec_alert, every_ms), 86400000, .otherwise = "1m",
     .values = "a duration from 1s to 1d, such as \"30s\"",
     .doc = "The time between two evaluations."},
    {"min_count", FIELD_COUNT, FIELD_AT(spec_alert, min_count), 1000000000, .otherwise = "0",
     .doc = "The alert does not fire for a group that has fewer rows in the window."},
    {"min_value", FIELD_TEXT, FIELD_AT(spec_alert, min_value), 64, .read = alert_read_threshold,
     .level = ALERT_LEVEL_TEAMS, .values = "a number, a percentage or a duration",
     .doc = "With a multiple, the alert does not fire while the measure is less than this."},
    {"team", FIELD_NAME, FIELD_AT(spec_alert, team), .of = KIND_TEAM, .level = ALERT_LEVEL_TEAMS,
     .doc = "The team whose admins manage the alert. It then measures only that team's records, at "
            "the prices that it is charged, and notifies only that team's webhooks."},
    {"webhook", FIELD_NAME, FIELD_AT(spec_alert, webhook), .of = KIND_WEBHOOK,
     .level = ALERT_LEVEL_TEAMS,
     .doc = "The only webhook to notify. It must have the same team as the alert."},
    {"description", FIELD_TEXT, FIELD_AT(spec_alert, description), 1024,
     .doc = "A text that is sent with the alert, such as a link to a runbook."},
    MANAGED_BY_ROW,
};
static const struct field_table alert_table = {
    .doc = "A query with a threshold. Crossing it emits an event, which webhooks deliver.",
    .level = 7,
    FIELD_ROWS(alert_rows),
    .check = alert_check};
#endif

#endif /* BASE_SPEC_ALERT_H_ */
