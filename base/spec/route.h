#ifndef BASE_SPEC_ROUTE_H_
#define BASE_SPEC_ROUTE_H_

#include "base/spec/cache.h"
#include "base/spec/labels.h"
#include "base/spec/transform.h"
#include "base/spec/when.h"

#define ROUTE_LEVEL \
    6 /* Routes in routes, and all that chooses between targets by more than order. */

struct spec_target {
    struct slice provider, model; /* Or else: */
    struct slice route;
    int64_t weight;
    struct slice region;
    struct spec_labels labels;
    struct spec_when when;
};
struct spec_targets {
    struct spec_target *of;
    size_t n;
};
struct spec_route {
    struct spec_targets targets, fallbacks;
    enum {
        SPEC_ROUTE_WEIGHTED,
        SPEC_ROUTE_PRIORITY,
        SPEC_ROUTE_LATENCY,
        SPEC_ROUTE_COST,
        SPEC_ROUTE_LEAST_BUSY,
        SPEC_ROUTE_HEADROOM
    } strategy;
    enum { SPEC_STICKY_NONE, SPEC_STICKY_USER, SPEC_STICKY_SESSION, SPEC_STICKY_PREFIX } sticky;
    uint64_t connect_ms, first_byte_ms, idle_ms, total_ms; /* 0: default */
    int64_t retries_max;
    enum { SPEC_UNSUPPORTED_REFUSE, SPEC_UNSUPPORTED_DROP } unsupported;
    enum { SPEC_FILTERED_REFUSE, SPEC_FILTERED_NEXT } filtered;
    struct spec_cache cache;
    struct spec_transform transform;
};

#ifdef SPEC_TABLES
static const struct field route_target_rows[] = {
    {"provider", FIELD_NAME, FIELD_AT(spec_target, provider), .of = KIND_PROVIDER,
     .doc = "Who is asked; required, unless there is a route."},
    {"model", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_target, model), NAME_BYTES_MAX,
     .doc = "The model, as the provider calls it; required with provider."},
    {"route", FIELD_NAME, FIELD_AT(spec_target, route), .of = KIND_ROUTE, .level = ROUTE_LEVEL,
     .doc = "In place of both: another route, which chooses among its own targets."},
    {"weight", FIELD_COUNT, FIELD_AT(spec_target, weight), 1000000, .otherwise = "1",
     .doc = "Its share of the requests, beside the weights of the others; 0: none."},
    {"when", FIELD_OBJECT, FIELD_AT(spec_target, when), .table = &when_table, .level = ROUTE_LEVEL,
     .doc = "Which requests it is for; without it all."},
    {"region", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_target, region), 64, .level = ROUTE_LEVEL,
     .doc =
         "Where it is, if not where its provider is: targets of a node's own region come first."},
    LABELS_ROW(spec_target, "What is true of it beside the labels of its provider."),
};

static const struct field *route_row(const char *name)
{
    const struct field *f = route_target_rows;

    while (strcmp(f->name, name) != 0) {
        f++;
    }
    return f;
}

/* A provider and its model, or a route. */
static void route_check_target(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                               void *to)
{
    struct field_at provider = {at, "provider", 0}, model = {at, "model", 0};
    const struct spec_target *t = to;

    (void)obj;
    if (t->route.n == 0 && t->provider.n == 0) {
        field_refuse(r, &provider, route_row("provider"), NULL);
    } else if (t->route.n == 0 && t->model.n == 0) {
        field_refuse(r, &model, route_row("model"), NULL);
    } else if (t->route.n > 0 && (t->provider.n > 0 || t->model.n > 0)) {
        field_fail(r, t->provider.n > 0 ? &provider : &model,
                   "not beside route, which has its own");
    }
}

static const struct field_table route_target_table = {.doc = "A model of a provider, or a route.",
                                                      FIELD_ROWS(route_target_rows),
                                                      .check = route_check_target};
static const struct field route_target = {"", FIELD_OBJECT, .table = &route_target_table};

static void route_read_targets(struct field_reader *r, const struct field_at *at,
                               const struct field *f, yyjson_val *v, void *to)
{
    struct spec_targets *list = (void *)((char *)to + f->at);
    size_t n = yyjson_arr_size(v);
    int64_t weight = 0;

    if (!yyjson_is_arr(v) || n == 0 || n > ROUTE_TARGETS_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    list->of = arena_zalloc(r->arena, n * sizeof *list->of);
    for (; list->n < n && r->rv == 0; list->n++) {
        struct spec_target *t = &list->of[list->n];
        struct field_at here = {at, NULL, list->n};
        field_read(r, &here, f->item->table, yyjson_arr_get(v, list->n), t);
        weight += t->weight;
    }
    if (weight == 0) {
        field_fail(r, at, "expected at least one weight above 0");
    }
}

#define ROUTE_TIMEOUT(name, member, usual, text)                                            \
    {                                                                                       \
        name, FIELD_DURATION, FIELD_FILLED | FIELD_ELSEWHERE, FIELD_AT(spec_route, member), \
            86400000, .otherwise = usual, .doc = text                                       \
    }

static const struct field route_timeout_rows[] = {
    ROUTE_TIMEOUT("connect", connect_ms, "3s", "For the connection to the provider."),
    ROUTE_TIMEOUT("first_byte", first_byte_ms, "10m", "From the request to the answer's head."),
    ROUTE_TIMEOUT("idle", idle_ms, "10m", "Between two pieces of the answer."),
    ROUTE_TIMEOUT("total", total_ms, NULL, "For all of it; else it may last while it flows."),
};
static const struct field_table route_timeout_table = {
    .doc = "How long a provider may take; then the next target is asked.",
    FIELD_ROWS(route_timeout_rows)};

static const struct field route_retry_rows[] = {
    {"max", FIELD_COUNT, FIELD_AT(spec_route, retries_max), ROUTE_RETRIES_MAX, .otherwise = "2",
     .doc = "Attempts after the first one."},
    FIELD_NOT_YET("on"),
    FIELD_NOT_YET("backoff"),
};
static const struct field_table route_retry_table = {.doc = "What follows a failed attempt.",
                                                     FIELD_ROWS(route_retry_rows)};

static const struct field route_rows[] = {
    {"targets", FIELD_LIST, FIELD_REQUIRED, FIELD_AT(spec_route, targets),
     .read = route_read_targets, .item = &route_target, .values = "a list of 1 to 64 targets",
     .doc = "Who can answer."},
    {"strategy", FIELD_WORD, FIELD_AT(spec_route, strategy),
     .values = "weighted priority latency cost least_busy headroom",
     .newer = "latency cost least_busy headroom", .newer_level = ROUTE_LEVEL,
     .otherwise = "weighted",
     .doc =
         "weighted: shares as the weights say; priority: the first that is well; latency: who "
         "answers soonest; cost: who is cheapest for this request; least_busy: who has the "
         "fewest open requests; headroom: whose own limits are the furthest from being reached."},
    {"fallbacks", FIELD_LIST, FIELD_AT(spec_route, fallbacks), .read = route_read_targets,
     .item = &route_target, .values = "a list of 1 to 64 targets", .level = ROUTE_LEVEL,
     .doc = "Who is asked, in this order, when no target can answer; as targets, without shares."},
    {"sticky", FIELD_WORD, FIELD_AT(spec_route, sticky), .values = "none user session prefix",
     .when = "strategy=weighted", .effect = "only for strategy weighted", .level = ROUTE_LEVEL,
     .otherwise = "none",
     .doc =
         "The same user or session stays with its target while that is well; prefix: prompts that "
         "begin alike do, so that the provider finds them in its cache."},
    {"unsupported", FIELD_WORD, FIELD_AT(spec_route, unsupported), .values = "refuse drop",
     .otherwise = "refuse", .level = 5,
     .doc = "What a model cannot do and a request asks for: drop goes on without it."},
    {"filtered", FIELD_WORD, FIELD_AT(spec_route, filtered), .values = "refuse next",
     .otherwise = "refuse", .level = ROUTE_LEVEL,
     .doc = "When a provider's content filter refuses a request: next asks another target."},
    {"timeouts", FIELD_OBJECT, .table = &route_timeout_table,
     .doc = "How long a provider may take."},
    {"retries", FIELD_OBJECT, .table = &route_retry_table, .doc = "How often another is asked."},
    {"cache", FIELD_OBJECT, FIELD_AT(spec_route, cache), .read = cache_read, .table = &cache_table,
     .level = 6, .doc = "Without it every request is asked anew."},
    {"transform", FIELD_OBJECT, FIELD_AT(spec_route, transform), .read = transform_read,
     .table = &transform_table, .level = ROUTE_LEVEL,
     .doc = "What is changed in requests that ask for it by its name."},
    FIELD_NOT_YET("guardrails"),
    FIELD_NOT_YET("hedge"),
    FIELD_INSTEAD("regions", "each target has its `region`"),
};
static const struct field_table route_table = {
    .doc = "A name that clients ask for as a model, and who answers.", FIELD_ROWS(route_rows)};
_Static_assert(ROUTE_TARGETS_MAX == 64, "what `targets` expects says so");
#endif

#endif /* BASE_SPEC_ROUTE_H_ */
