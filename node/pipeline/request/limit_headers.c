/* Response headers that report the caller's rate limits, in OpenAI's, Anthropic's and the IETF's
 * format. */
#include "base/clock.h"
#include "node/pipeline/request/req.h"

static const char *limit_number(struct req *r, int64_t v)
{
    return arena_printf(r->arena, "%lld", (long long)v);
}

/* Formats a duration as OpenAI does: "6m0s", "1.500s", "20ms". */
static const char *limit_duration(struct req *r, uint64_t ms)
{
    uint64_t s = ms / 1000;

    if (ms < 1000) {
        return arena_printf(r->arena, "%llums", (unsigned long long)ms);
    }
    if (s >= 3600) {
        return arena_printf(r->arena, "%lluh%llum%llus", (unsigned long long)(s / 3600),
                            (unsigned long long)(s / 60 % 60), (unsigned long long)(s % 60));
    }
    if (s >= 60) {
        return arena_printf(r->arena, "%llum%llus", (unsigned long long)(s / 60),
                            (unsigned long long)(s % 60));
    }
    return arena_printf(r->arena, "%llu.%03llus", (unsigned long long)s,
                        (unsigned long long)(ms % 1000));
}

static void limit_add(struct req *r, struct headers *h, const char *prefix, const char *first,
                      const char *second, const char *value)
{
    headers_add_str(h, arena_printf(r->arena, "%s-%s-%s", prefix, first, second), value);
}

static void limit_openai(struct req *r, struct headers *h, const char *unit,
                         const struct permit_view *v)
{
    static const char form[] = "x-ratelimit";

    limit_add(r, h, form, "limit", unit, limit_number(r, v->limit));
    limit_add(r, h, form, "remaining", unit, limit_number(r, v->remaining));
    limit_add(r, h, form, "reset", unit, limit_duration(r, v->reset_ms));
}

static void limit_anthropic(struct req *r, struct headers *h, const char *unit,
                            const struct permit_view *v)
{
    static const char form[] = "anthropic-ratelimit";
    char text[CIVIL_TEXT_BYTES];

    civil_text(loop_wall_ms(r->worker->loop) + (int64_t)v->reset_ms + 999, text);
    limit_add(r, h, form, unit, "limit", limit_number(r, v->limit));
    limit_add(r, h, form, unit, "remaining", limit_number(r, v->remaining));
    limit_add(r, h, form, unit, "reset", arena_strdup(r->arena, slice_str(text)));
}

/* Appends one item to each of the two lists of draft-ietf-httpapi-ratelimit-headers. */
static void limit_ietf(struct req *r, const struct permit_view *v, const char **policy,
                       const char **now)
{
    const char *comma = (*policy)[0] != 0 ? ", " : "";
    struct slice name = v->name;
    const char *meter = permit_meter_name(v->meter);

    *policy =
        arena_printf(r->arena, "%s%s\"%.*s/%s\";q=%lld;w=%lld%s", *policy, comma, SLICE_FMT(name),
                     meter, (long long)v->limit, (long long)(permit_window_ms(v->meter) / 1000),
                     permit_unit(v->meter) == UNIT_REQUESTS ? "" : ";qu=\"tokens\"");
    *now = arena_printf(r->arena, "%s%s\"%.*s/%s\";r=%lld;t=%lld", *now, comma, SLICE_FMT(name),
                        meter, (long long)v->remaining, (long long)((v->reset_ms + 999) / 1000));
}

void req_limit_headers(struct req *r, struct headers *h)
{
    static const struct {
        enum unit unit;
        const char *openai, *anthropic;
    } units[] = {{UNIT_REQUESTS, "requests", "requests"},
                 {UNIT_TOKENS, "tokens", "tokens"},
                 {UNIT_INPUT_TOKENS, NULL, "input-tokens"},
                 {UNIT_OUTPUT_TOKENS, NULL, "output-tokens"}};
    const char *policy = "", *now = "";
    struct permit_view v;
    bool open = false;

    /* No attempt has looked up the limits. */
    if (r->record->attempts == 0 && r->caller.key != NULL) {
        (void)view_permits_find(r->view, r->caller.key, &r->caller.attribution, SLICE(""),
                                SLICE(""), &r->limits);
    }
    for (size_t i = 0; i < ARRAY_LEN(units) && r->limits.n > 0; i++) {
        if (!permit_path_tightest(gov_permits(r->worker->gov), &r->limits, units[i].unit, &v)) {
            continue;
        }
        if (units[i].openai != NULL) {
            limit_openai(r, h, units[i].openai, &v);
        }
        if (r->dialect == DIALECT_ANTHROPIC) {
            limit_anthropic(r, h, units[i].anthropic, &v);
        }
        limit_ietf(r, &v, &policy, &now);
        open = open || v.open;
    }
    if (policy[0] != 0) {
        headers_add_str(h, "ratelimit-policy", policy);
        headers_add_str(h, "ratelimit", now);
    }
    if (open) {
        headers_add_str(h, "x-ratelimit-degraded", "open");
    }
}
