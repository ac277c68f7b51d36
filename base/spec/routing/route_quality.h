/* The settings of a route with `strategy: quality`. */
#ifndef BASE_SPEC_ROUTING_ROUTE_QUALITY_H_
#define BASE_SPEC_ROUTING_ROUTE_QUALITY_H_

#include "base/spec/field.h"

#define ROUTE_QUALITY_DECIMALS   6
#define ROUTE_QUALITY_NONE       INT64_MIN
#define ROUTE_QUALITY_ALL        100000 /* 100 percent, in thousandths. */
#define ROUTE_QUALITY_NAMES_MAX  32
#define ROUTE_QUALITY_NAME_BYTES 256
#define ROUTE_QUALITY_WINDOW_MAX 2000
#define ROUTE_QUALITY_AGE_MS_MAX 31536000000
#define ROUTE_QUALITY_NUMBER_MAX 1000000000000000

struct spec_quality_names {
    struct slice *of;
    size_t n;
};
struct spec_quality {
    struct slice score;
    struct spec_quality_names teams, labels;
    int64_t floor, ceiling;          /* One of them is ROUTE_QUALITY_NONE. */
    int64_t min, max;                /* These four have ROUTE_QUALITY_DECIMALS. */
    int64_t confidence, exploration; /* Parts of ROUTE_QUALITY_ALL. */
    int64_t window, min_scores;
    uint64_t max_age_ms;
};

#ifdef SPEC_TABLES
static void route_quality_read_names(struct field_reader *r, const struct field_at *at,
                                     const struct field *f, yyjson_val *v, void *to)
{
    struct spec_quality_names *names = (void *)((char *)to + f->at);
    yyjson_val *item;
    size_t i, n = yyjson_arr_size(v);

    if (n == 0 || n > ROUTE_QUALITY_NAMES_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    *names = (struct spec_quality_names){arena_zalloc(r->arena, n * sizeof *names->of), n};
    yyjson_arr_foreach(v, i, n, item)
    {
        field_value(r, &(struct field_at){at, NULL, i}, f->item, item, &names->of[i]);
    }
}

static void route_quality_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                                void *to)
{
    const struct spec_quality *q = to;
    const bool has_floor = q->floor != ROUTE_QUALITY_NONE;
    const int64_t limit = has_floor ? q->floor : q->ceiling;

    (void)obj;
    if (has_floor == (q->ceiling != ROUTE_QUALITY_NONE)) {
        field_fail(r, at, "expected either floor, or ceiling if lower scores are better");
    } else if (q->min >= q->max) {
        field_fail(r, &(struct field_at){at, "max", 0}, "expected a number above min");
    } else if (limit <= q->min || limit >= q->max) {
        field_fail(r, &(struct field_at){at, has_floor ? "floor" : "ceiling", 0},
                   "expected a number between min and max, which are 0 and 1 by default");
    } else if (q->confidence < ROUTE_QUALITY_ALL / 2) {
        field_fail(r, &(struct field_at){at, "confidence", 0},
                   "expected a percentage from 50 to 99.9, such as 95");
    } else if (q->min_scores > q->window) {
        field_fail(r, &(struct field_at){at, "min_scores", 0}, "expected at most window");
    }
}

static const struct field route_quality_name = {"", FIELD_TEXT, FIELD_FILLED,
                                                .max = ROUTE_QUALITY_NAME_BYTES};

#define ROUTE_QUALITY_NUMBER(member, ...)                         \
    {#member,                                                     \
     FIELD_DECIMAL,                                               \
     FIELD_SIGNED,                                                \
     FIELD_AT(spec_quality, member),                              \
     ROUTE_QUALITY_NUMBER_MAX,                                    \
     ROUTE_QUALITY_NONE,                                          \
     .decimals = ROUTE_QUALITY_DECIMALS,                          \
     .values = "a decimal number such as 0.8 or -1, no exponent", \
     __VA_ARGS__}

static const struct field route_quality_rows[] = {
    {"score", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(spec_quality, score),
     ROUTE_QUALITY_NAME_BYTES,
     .doc = "The name of the score or evaluator. A score counts for the target that answered its "
            "request, or all of this route's requests in its trace. Each request counts once, with "
            "its latest score. Scores of sessions, cache hits and failed requests do not count."},
    {"teams", FIELD_LIST, FIELD_REQUIRED, FIELD_AT(spec_quality, teams),
     .read = route_quality_read_names, .item = &route_quality_name,
     .values = "a list of 1 to 32 teams or patterns, such as [support]",
     .doc = "The teams whose scores steer the route for all callers, as names or patterns. Every "
            "key of such a team can send scores, but only for that team's requests."},
    ROUTE_QUALITY_NUMBER(floor, .doc = "The lowest average score that is good enough. Required "
                                       "unless ceiling is set."),
    ROUTE_QUALITY_NUMBER(ceiling, .doc = "The highest average score that is good enough, for a "
                                         "score where lower is better."),
    ROUTE_QUALITY_NUMBER(min, .otherwise = "0",
                         .doc = "The lowest possible score, and the value of false. Lower numbers "
                                "are reported as invalid and do not count."),
    ROUTE_QUALITY_NUMBER(max, .otherwise = "1",
                         .doc = "The highest possible score, and the value of true. Higher numbers "
                                "are reported as invalid and do not count."),
    {"labels", FIELD_LIST, FIELD_AT(spec_quality, labels), .read = route_quality_read_names,
     .item = &route_quality_name, .values = "a list of 1 to 32 categories, such as [correct]",
     .doc = "For a categorical score: the categories that count as max, ignoring case. All others "
            "count as min. By default a category has the value from its score config, and is "
            "invalid without one."},
    {"confidence", FIELD_DECIMAL, FIELD_AT(spec_quality, confidence), 99900, .decimals = 3,
     .unit = "%", .otherwise = "95", .values = "a percentage from 50 to 99.9, such as 95",
     .doc = "The one-sided confidence level of the Wilson bound that must pass the floor for a "
            "target to become adequate. It then stays adequate until its average fails the floor."},
    {"exploration", FIELD_DECIMAL, FIELD_FILLED, FIELD_AT(spec_quality, exploration),
     ROUTE_QUALITY_ALL / 2, .decimals = 3, .unit = "%", .otherwise = "10",
     .values = "a percentage above 0 and up to 50",
     .doc = "The percentage of new conversations that all other targets get together, so that "
            "their scores stay current. Those that may replace the preferred one get most of it."},
    {"window", FIELD_COUNT, FIELD_FILLED, FIELD_AT(spec_quality, window), ROUTE_QUALITY_WINDOW_MAX,
     .otherwise = "250",
     .doc = "The number of each target's latest scored requests that count. A larger window can "
            "confirm a target that is closer to the floor, and notices a decline later."},
    {"min_scores", FIELD_COUNT, FIELD_FILLED, FIELD_AT(spec_quality, min_scores),
     ROUTE_QUALITY_WINDOW_MAX, .otherwise = "30",
     .doc = "A target with fewer scores is undecided, whatever they are."},
    {"max_age", FIELD_DURATION, FIELD_FILLED, FIELD_AT(spec_quality, max_age_ms),
     ROUTE_QUALITY_AGE_MS_MAX, .otherwise = "30d",
     .doc = "Scores of older requests do not count. A request must also still be recorded."},
};
static const struct field_table route_quality_table = {
    .doc = "The score that strategy quality follows, and what is good enough.",
    FIELD_ROWS(route_quality_rows),
    .check = route_quality_check};
#endif

#endif /* BASE_SPEC_ROUTING_ROUTE_QUALITY_H_ */
