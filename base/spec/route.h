#ifndef BASE_SPEC_ROUTE_H_
#define BASE_SPEC_ROUTE_H_

#include "base/spec/annotations.h"
#include "base/spec/labels.h"
#include "base/spec/mcp/mcp_grant.h"
#include "base/spec/routing/cache.h"
#include "base/spec/routing/failover_on.h"
#include "base/spec/routing/route_quality.h"
#include "base/spec/routing/transform.h"
#include "base/spec/routing/when.h"

struct spec_target {
    struct slice provider, model; /* Or else: */
    struct slice route;
    int64_t weight;
    struct slice region;
    struct spec_labels labels;
    struct spec_when when;
    struct spec_members set;
    struct spec_patterns aliases;
    /* What follows the model in the name of its health record: "" without `set`. */
    struct slice variant;
};
struct spec_targets {
    struct spec_target *of;
    size_t n;
};
struct spec_prompt_cache { /* Zero leaves the choice to an outer route or to the default. */
    enum { SPEC_MARKS_INHERIT, SPEC_MARKS_TRANSLATED, SPEC_MARKS_ALWAYS, SPEC_MARKS_NEVER } marks;
    enum { SPEC_TTL_INHERIT, SPEC_TTL_5M, SPEC_TTL_1H } ttl;
};
enum spec_hedge { SPEC_HEDGE_INHERIT, SPEC_HEDGE_NEVER, SPEC_HEDGE_CONFIRMED, SPEC_HEDGE_ANY };
struct spec_route {
    struct spec_targets targets, fallbacks;
    enum {
        SPEC_ROUTE_WEIGHTED,
        SPEC_ROUTE_PRIORITY,
        SPEC_ROUTE_LATENCY,
        SPEC_ROUTE_COST,
        SPEC_ROUTE_LEAST_BUSY,
        SPEC_ROUTE_HEADROOM,
        SPEC_ROUTE_QUALITY
    } strategy;
    enum { SPEC_STICKY_NONE, SPEC_STICKY_USER, SPEC_STICKY_SESSION, SPEC_STICKY_PREFIX } sticky;
    uint64_t connect_ms, first_byte_ms, idle_ms, total_ms; /* 0: default */
    uint64_t first_token_ms;                               /* 0: none */
    int64_t retries_max, attempts_max;                     /* attempts_max 0: no limit */
    int64_t last_retries;                                  /* -1: as in the outer route */
    enum { SPEC_UNSUPPORTED_REFUSE, SPEC_UNSUPPORTED_DROP } unsupported;
    enum { SPEC_FILTERED_REFUSE, SPEC_FILTERED_NEXT } filtered;
    enum { SPEC_REJECTED_NEXT, SPEC_REJECTED_REFUSE, SPEC_REJECTED_ANY } rejected;
    enum { SPEC_SILENCE_AVOID, SPEC_SILENCE_IGNORE } silence;
    enum spec_hedge hedge;
    struct spec_failover_on failover_on;
    struct spec_cache cache;
    struct spec_prompt_cache prompt_cache;
    struct spec_transform transform;
    struct spec_quality quality;
    struct spec_patterns aliases, listed_as;
    struct spec_annotations annotations;
};

/* A route whose name has a `*` serves every model name that matches it. */
static inline bool spec_is_pattern(struct slice name)
{
    return slice_find(name, '*') < name.n;
}

#define ROUTE_ALIAS_BYTES_MAX 256 /* The longest model name in a request. */

/* Whether a route can have @name as an alias. */
static inline bool spec_is_alias(struct slice name)
{
    for (size_t i = 0; i < name.n; i++) {
        if ((unsigned char)name.p[i] < ' ' || name.p[i] == 0x7f || name.p[i] == '*') {
            return false;
        }
    }
    return name.n > 0 && name.n <= ROUTE_ALIAS_BYTES_MAX;
}

#ifdef SPEC_TABLES
#define ROUTE_VARIANT_TIER_BYTES 16

static const struct field route_alias = {"", FIELD_TEXT, FIELD_FILLED,
                                         .max = ROUTE_ALIAS_BYTES_MAX};

#define ROUTE_ALIASES_ROW(type, member, text) \
    {#member,                                 \
     FIELD_LIST,                              \
     FIELD_AT(type, member),                  \
     .read = route_read_aliases,              \
     .item = &route_alias,                    \
     .values = "a list of at most 256 names", \
     .doc = text}

static void route_read_aliases(struct field_reader *r, const struct field_at *at,
                               const struct field *f, yyjson_val *v, void *to)
{
    const struct spec_patterns *names = (void *)((char *)to + f->at);

    mcp_read_patterns(r, at, f, v, to);
    if (names->n > 0 && spec_is_pattern(r->name)) {
        field_fail(r, at, "a route that is named by a pattern can have no other names");
    }
    for (size_t i = 0; i < names->n && r->rv == 0; i++) {
        if (!spec_is_alias(names->of[i])) {
            field_fail(r, &(struct field_at){at, NULL, i},
                       "expected a name without * and control characters");
        }
    }
}

static const struct field route_target_rows[] = {
    {"provider", FIELD_NAME, FIELD_AT(spec_target, provider), .of = KIND_PROVIDER,
     .doc = "The provider to call. Required unless route is set."},
    {"model", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_target, model), NAME_BYTES_MAX,
     .doc = "The model name, as the provider calls it. Required with provider, except in a route "
            "named by a pattern: there the default is the requested name, and * stands for the "
            "text that the pattern matched."},
    {"route", FIELD_NAME, FIELD_AT(spec_target, route), .of = KIND_ROUTE,
     .doc = "A nested route, instead of provider and model. It chooses among its own targets."},
    {"weight", FIELD_COUNT, FIELD_AT(spec_target, weight), 1000000, .otherwise = "1",
     .doc = "The target's share of traffic, relative to the other weights. 0 gives it none."},
    {"when", FIELD_OBJECT, FIELD_AT(spec_target, when), .table = &when_table,
     .doc = "Conditional routing: uses the target only for matching requests. By default it serves "
            "all."},
    {"region", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_target, region), 64,
     .doc = "The target's region, if it differs from its provider's. Targets in the node's own "
            "region are preferred."},
    {"set", FIELD_MAP, FIELD_VERBATIM, FIELD_AT(spec_target, set), .read = transform_read_members,
     .values = TRANSFORM_FIELDS,
     .doc = "Request fields to set for this target, such as service_tier: flex. They are named as "
            "in the provider's API, and override the client's values. The target gets its own "
            "circuit breaker."},
    ROUTE_ALIASES_ROW(spec_target, aliases,
                      "Aliases of the route that select this target. A request for one goes only "
                      "to the targets that have it."),
    LABELS_ROW(spec_target, "Labels of the target, in addition to those of its provider."),
};

static const struct field *route_row(const char *name)
{
    const struct field *f = route_target_rows;

    while (strcmp(f->name, name) != 0) {
        f++;
    }
    return f;
}

/* The gateway has acted on these fields before it chooses a target. */
static bool route_may_set(struct slice name)
{
    return !slice_eq(name, SLICE("background")) && !slice_eq(name, SLICE("stream_options")) &&
           !slice_eq(name, SLICE("previous_response_id")) && !slice_eq(name, SLICE("models")) &&
           !slice_eq(name, SLICE("fallbacks"));
}

/* A lone service tier is shown by its name, and other fields by a hash that ignores their order. */
static struct slice route_variant(struct arena *a, const struct spec_members *set, yyjson_val *obj)
{
    const struct slice tier =
        json_slice(yyjson_obj_get(yyjson_obj_get(obj, "set"), "service_tier"));
    uint64_t hash = 0;

    if (set->n == 1 && tier.n > 0 && tier.n <= ROUTE_VARIANT_TIER_BYTES) {
        return slice_str(arena_printf(a, "#%.*s", SLICE_FMT(tier)));
    }
    for (size_t i = 0; i < set->n; i++) {
        hash += slice_hash(set->of[i].json, slice_hash(set->of[i].name, 0));
    }
    return slice_str(arena_printf(a, "#%08x", (unsigned)(hash >> 32)));
}

static void route_check_set(struct field_reader *r, const struct field_at *at,
                            struct spec_target *t)
{
    const struct field_at set = {at, "set", 0};

    if (t->route.n > 0) {
        field_fail(r, &set, "cannot be combined with route; set it on the targets of that route");
    }
    for (size_t i = 0; i < t->set.n; i++) {
        if (!route_may_set(t->set.of[i].name)) {
            field_fail(r, &set, "%.*s cannot be set for one target; use the route's transform",
                       SLICE_FMT(t->set.of[i].name));
        }
    }
}

/* A provider and its model, or a route. */
static void route_check_target(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                               void *to)
{
    struct field_at provider = {at, "provider", 0}, model = {at, "model", 0};
    struct spec_target *t = to;

    if (t->set.n > 0) {
        route_check_set(r, at, t);
        t->variant = route_variant(r->arena, &t->set, obj);
    }
    if (t->route.n > 0 && t->aliases.n > 0) {
        field_fail(r, &(struct field_at){at, "aliases", 0},
                   "cannot be combined with route; set it on that route");
    }
    if (t->route.n == 0 && t->provider.n == 0) {
        field_refuse(r, &provider, route_row("provider"), NULL);
    } else if (spec_is_pattern(t->route)) {
        field_fail(r, &(struct field_at){at, "route", 0}, "a pattern cannot be a nested route");
    } else if (t->route.n == 0 && t->model.n == 0 && spec_is_pattern(r->name)) {
        t->model = SLICE("*");
    } else if (t->route.n == 0 && t->model.n == 0) {
        field_refuse(r, &model, route_row("model"), NULL);
    } else if (t->route.n > 0 && (t->provider.n > 0 || t->model.n > 0)) {
        field_fail(r, t->provider.n > 0 ? &provider : &model,
                   "cannot be combined with route; set either route, or provider and model");
    }
}

static const struct field_table route_target_table = {
    .doc = "A target: a provider's model, or another route.",
    .whole = "provider/model",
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

#define ROUTE_TIMEOUT(name, member, usual, text) \
    {name,                                       \
     FIELD_DURATION,                             \
     FIELD_FILLED | FIELD_ELSEWHERE,             \
     FIELD_AT(spec_route, member),               \
     86400000,                                   \
     .otherwise = usual,                         \
     .doc = text}

static const struct field route_timeout_rows[] = {
    ROUTE_TIMEOUT("connect", connect_ms, "3s", "The time limit for connecting to the provider."),
    ROUTE_TIMEOUT("first_byte", first_byte_ms, "10m",
                  "The time limit from sending the request to receiving the response headers."),
    {"first_token", FIELD_DURATION, FIELD_FILLED, FIELD_AT(spec_route, first_token_ms), 86400000,
     .doc = "The time limit until the first content of a stream. Keep-alives do not reset it. The "
            "default is the sum of first_byte and idle if both are set, and otherwise none."},
    ROUTE_TIMEOUT("idle", idle_ms, "10m",
                  "The longest allowed pause between two chunks of the response."),
    ROUTE_TIMEOUT("total", total_ms, NULL,
                  "The time limit for the whole response. By default there is none while data "
                  "keeps arriving."),
};
static const struct field_table route_timeout_table = {
    .doc = "Timeouts for calls to a provider. After a timeout, the request fails over to the next "
           "target.",
    FIELD_ROWS(route_timeout_rows)};

static const struct field route_retry_rows[] = {
    {"max", FIELD_COUNT, FIELD_AT(spec_route, retries_max), ROUTE_RETRIES_MAX, .otherwise = "2",
     .doc = "The maximum number of other targets to try after the first attempt. Fallbacks do not "
            "count."},
    {"last_target", FIELD_COUNT, FIELD_ELSEWHERE, FIELD_AT(spec_route, last_retries),
     ROUTE_RETRIES_MAX, .unset = -1, .otherwise = "2",
     .doc = "How often the last target is retried after a 429, a 5xx or a failed connection, when "
            "no other remains. Retries use exponential backoff and honor retry-after."},
    {"attempts", FIELD_COUNT, FIELD_FILLED, FIELD_AT(spec_route, attempts_max), ROUTE_PLAN_MAX,
     .doc = "The maximum number of attempts for one request, including fallbacks. By default every "
            "fallback is tried."},
    FIELD_NOT_YET("on"),
    FIELD_NOT_YET("backoff"),
};
static const struct field_table route_retry_table = {
    .doc = "How often a failed request is retried.", FIELD_ROWS(route_retry_rows)};

static const struct field route_prompt_cache_rows[] = {
    {"marks", FIELD_WORD, FIELD_AT(spec_route, prompt_cache.marks),
     .values = "inherit translated always never", .otherwise = "inherit",
     .doc = "Which requests get cache marks and a prompt_cache_key if they have none: translated "
            "ones, all or none. inherit follows an outer route, and otherwise means translated."},
    {"ttl", FIELD_WORD, FIELD_AT(spec_route, prompt_cache.ttl), .values = "inherit 5m 1h",
     .otherwise = "inherit",
     .doc =
         "The lifetime of added marks, where the model offers a choice. inherit follows an outer "
         "route, and otherwise means 5m."},
};
static const struct field_table route_prompt_cache_table = {
    .doc = "How the gateway uses the provider's prompt cache. A client's own marks always win.",
    FIELD_ROWS(route_prompt_cache_rows)};

static void route_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                        void *to)
{
    const struct spec_route *s = to;
    const struct field_at targets = {at, "targets", 0};

    if (s->strategy != SPEC_ROUTE_QUALITY) {
        return;
    }
    if (yyjson_obj_get(obj, "quality") == NULL) {
        field_fail(r, &(struct field_at){at, "quality", 0},
                   "required for strategy quality, such as {score: helpful, floor: 0.8, teams: "
                   "[support]}");
    }
    for (size_t i = 0; i < s->targets.n && spec_is_pattern(r->name); i++) {
        if (spec_is_pattern(s->targets.of[i].model)) {
            field_fail(r, &(struct field_at){&(struct field_at){&targets, NULL, i}, "model", 0},
                       "strategy quality compares fixed models; name one without *");
        }
    }
}

static const struct field route_rows[] = {
    {"targets", FIELD_LIST, FIELD_REQUIRED, FIELD_AT(spec_route, targets),
     .read = route_read_targets, .item = &route_target, .values = "a list of 1 to 64 targets",
     .doc = "The models or routes that serve requests, load-balanced according to strategy."},
    ROUTE_ALIASES_ROW(
        spec_route, aliases,
        "Other names that clients may request, in free text. Allowlists, budgets, guardrails and "
        "usage see the route's own name. A name that is already served keeps its meaning."),
    ROUTE_ALIASES_ROW(spec_route, listed_as,
                      "Aliases that GET /v1/models lists instead of the route's own name. An empty "
                      "list hides the route."),
    {"strategy", FIELD_WORD, FIELD_AT(spec_route, strategy),
     .values = "weighted priority latency cost least_busy headroom quality",
     .otherwise = "weighted",
     .doc = "The load balancing strategy. weighted splits traffic by weight, priority picks the "
            "first healthy target, latency the fastest, cost the cheapest for the request and its "
            "prompt cache, "
            "least_busy the one with the fewest requests in flight, headroom the one furthest "
            "from its rate limits, and quality the cheapest one whose scores are good enough."},
    {"quality", FIELD_OBJECT, FIELD_AT(spec_route, quality), .table = &route_quality_table,
     .when = "strategy=quality", .effect = "only for strategy quality",
     .doc =
         "Required for strategy quality. Adequate targets come first by cost, with unpriced ones "
         "last; then undecided ones as listed; then the others by score. A nested route counts "
         "as one target. Regions, and weights other than 0, have no effect."},
    {"fallbacks", FIELD_LIST, FIELD_AT(spec_route, fallbacks), .read = route_read_targets,
     .item = &route_target, .values = "a list of 1 to 64 targets",
     .doc = "Fallback targets for failover, tried in order when no target can serve the request. "
            "They have the same fields as targets, but weights do not apply."},
    {"sticky", FIELD_WORD, FIELD_AT(spec_route, sticky), .values = "none user session prefix",
     .when = "strategy=weighted",
     .effect = "only for strategy weighted; quality always keeps a conversation on its target",
     .otherwise = "none",
     .doc =
         "Session affinity: keeps a user or session on the same target and provider credential "
         "while they are healthy. prefix does so for each conversation, with or without a session "
         "header, to hit the provider's prompt cache."},
    {"unsupported", FIELD_WORD, FIELD_AT(spec_route, unsupported), .values = "refuse drop",
     .otherwise = "refuse",
     .doc = "What happens when a request uses a parameter that the model does not support: refuse "
            "rejects the request, and drop removes the parameter."},
    {"filtered", FIELD_WORD, FIELD_AT(spec_route, filtered), .values = "refuse next",
     .otherwise = "refuse",
     .doc = "What happens when a provider's filter or policy blocks a request: refuse returns the "
            "error, and next fails over to another target."},
    {"rejected", FIELD_WORD, FIELD_AT(spec_route, rejected), .values = "next refuse any",
     .otherwise = "next",
     .doc = "What happens when a provider rejects a request as invalid, such as with status 400: "
            "next fails over if there is evidence that the content is not the cause, any tries one "
            "other provider without evidence, and refuse returns the error at once."},
    {"silence", FIELD_WORD, FIELD_AT(spec_route, silence), .values = "avoid ignore",
     .otherwise = "avoid",
     .doc =
         "What happens when a target accepts requests but responds to none: avoid probes it, and "
         "prefers other targets if the probe waits too. ignore keeps using it, as for a busy "
         "server of your own, and also applies to nested routes."},
    {"hedge", FIELD_WORD, FIELD_AT(spec_route, hedge), .values = "inherit never confirmed any",
     .otherwise = "inherit", .level = LEVEL_HEALTHY_DAY, .newer = "any",
     .doc = "With confirmed, a request whose call is unusually late also goes to another host of "
            "its model, and the first output wins. Another model gets it only if the target is "
            "failing, or the client is about to time out. any prefers a quick answer from any "
            "model. Both calls may be billed. inherit follows an outer route, and otherwise means "
            "confirmed."},
    {"failover_on", FIELD_OBJECT, FIELD_AT(spec_route, failover_on), .table = &failover_on_table,
     .doc = "Further errors that mean that a target cannot serve the request, in addition to the "
            "built-in ones. After one of them, the request fails over."},
    {"timeouts", FIELD_OBJECT, .table = &route_timeout_table,
     .doc = "Timeouts for calls to a provider. After a timeout, the request fails over to the next "
            "target."},
    {"retries", FIELD_OBJECT, .table = &route_retry_table,
     .doc = "How often a failed request is retried."},
    {"cache", FIELD_OBJECT, FIELD_AT(spec_route, cache), .read = cache_read, .table = &cache_table,
     .doc = "Turns on response caching. Without it, every request goes to a provider."},
    {"prompt_cache", FIELD_OBJECT, .table = &route_prompt_cache_table,
     .doc = "How the gateway uses the provider's prompt cache. A client's own marks always win."},
    {"transform", FIELD_OBJECT, FIELD_AT(spec_route, transform), .read = transform_read,
     .table = &transform_table,
     .doc =
         "Rewrites requests that name this route: adds messages, and sets or removes parameters."},
    FIELD_NOT_YET("guardrails"),
    FIELD_INSTEAD("regions", "set `region` on each target instead"),
    ANNOTATIONS_ROW(FIELD_AT(spec_route, annotations)),
    MANAGED_BY_ROW,
};
static const struct field_table route_table = {
    .doc = "A model alias that clients request, with load balancing, retries and failover across "
           "its targets. Its name may be a pattern, such as claude-*.",
    FIELD_ROWS(route_rows),
    .check = route_check};
_Static_assert(ROUTE_TARGETS_MAX == 64, "what `targets` expects says so");
#endif

#endif /* BASE_SPEC_ROUTE_H_ */
