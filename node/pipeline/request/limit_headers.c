/* Response headers that report the caller's rate limits, in OpenAI's, Anthropic's and the IETF's
 * format. Every limited request gets them, so they are written without printf. */
#include "base/check.h"
#include "base/clock.h"
#include "node/pipeline/request/req.h"

#define LIMIT_UNITS 4
/* An item has two names, two numbers and some punctuation. */
#define LIMIT_ITEM_BYTES (2 * PERMIT_KEY_BYTES + 2 * SLICE_U64_BYTES + 32)

struct limit_names {
    struct slice limit, remaining, reset;
};
#define NAMES(limit, remaining, reset)                              \
    {                                                               \
        SLICE_INIT(limit), SLICE_INIT(remaining), SLICE_INIT(reset) \
    }
#define OPENAI(unit) \
    NAMES("x-ratelimit-limit-" unit, "x-ratelimit-remaining-" unit, "x-ratelimit-reset-" unit)
#define ANTHROPIC(unit)                                                                   \
    NAMES("anthropic-ratelimit-" unit "-limit", "anthropic-ratelimit-" unit "-remaining", \
          "anthropic-ratelimit-" unit "-reset")
static const struct {
    enum unit unit;
    struct limit_names openai, anthropic;
} limit_units[LIMIT_UNITS] = {{UNIT_REQUESTS, OPENAI("requests"), ANTHROPIC("requests")},
                              {UNIT_TOKENS, OPENAI("tokens"), ANTHROPIC("tokens")},
                              {UNIT_INPUT_TOKENS, NAMES("", "", ""), ANTHROPIC("input-tokens")},
                              {UNIT_OUTPUT_TOKENS, NAMES("", "", ""), ANTHROPIC("output-tokens")}};

/* Every format has these numbers, so they are written once. */
struct limit_amounts {
    struct slice limit, remaining;
};

struct limit_text {
    size_t n;
    char p[LIMIT_UNITS * LIMIT_ITEM_BYTES];
};

static inline __attribute__((always_inline)) void limit_put(struct limit_text *t, struct slice s)
{
    ASSERT(s.n <= sizeof t->p - t->n);
    (void)slice_put(t->p + t->n, s);
    t->n += s.n;
}

static void limit_put_number(struct limit_text *t, uint64_t v, struct slice suffix)
{
    char digits[SLICE_U64_BYTES];

    limit_put(t, slice_u64(v, digits));
    limit_put(t, suffix);
}

/* Formats a duration as OpenAI does: "6m0s", "1.500s", "20ms". */
static void limit_put_duration(struct limit_text *t, uint64_t ms)
{
    uint64_t s = ms / 1000;

    if (s == 0) {
        limit_put_number(t, ms, SLICE("ms"));
    } else if (s < 60) {
        limit_put_number(t, s, slice_of(".00", ms % 1000 < 10 ? 3 : ms % 1000 < 100 ? 2 : 1));
        limit_put_number(t, ms % 1000, SLICE("s"));
    } else {
        if (s >= 3600) {
            limit_put_number(t, s / 3600, SLICE("h"));
        }
        limit_put_number(t, s / 60 % 60, SLICE("m"));
        limit_put_number(t, s % 60, SLICE("s"));
    }
}

static struct slice limit_copy(struct headers *h, const struct limit_text *t)
{
    return arena_slice(h->arena, slice_of(t->p, t->n));
}

static struct slice limit_number(struct headers *h, int64_t v)
{
    char digits[SLICE_U64_BYTES];

    return arena_slice(h->arena, slice_u64((uint64_t)v, digits));
}

static void limit_add_three(struct headers *h, const struct limit_names *names,
                            const struct limit_amounts *amounts, struct slice reset)
{
    headers_add_static(h, names->limit, amounts->limit);
    headers_add_static(h, names->remaining, amounts->remaining);
    headers_add_static(h, names->reset, reset);
}

static struct slice limit_openai_reset(struct headers *h, const struct permit_view *v)
{
    struct limit_text reset;

    reset.n = 0;
    limit_put_duration(&reset, v->reset_ms);
    return limit_copy(h, &reset);
}

static struct slice limit_anthropic_reset(struct req *r, struct headers *h,
                                          const struct permit_view *v)
{
    char text[CIVIL_TEXT_BYTES];

    civil_text(loop_wall_ms(r->worker->loop) + (int64_t)v->reset_ms + 999, text);
    return arena_slice(h->arena, slice_str(text));
}

/* Appends one item to each of the two lists of draft-ietf-httpapi-ratelimit-headers. */
static void limit_ietf(const struct permit_view *v, const struct limit_amounts *amounts,
                       struct limit_text *policy, struct limit_text *now)
{
    size_t at = policy->n;

    limit_put(policy, at > 0 ? SLICE(", \"") : SLICE("\""));
    limit_put(policy, v->name);
    limit_put(policy, SLICE("/"));
    limit_put(policy, slice_str(permit_meter_name(v->meter)));
    limit_put(now, slice_of(policy->p + at, policy->n - at));
    limit_put(policy, SLICE("\";q="));
    limit_put(policy, amounts->limit);
    limit_put(policy, SLICE(";w="));
    limit_put_number(policy, (uint64_t)permit_window_ms(v->meter) / 1000,
                     permit_unit(v->meter) == UNIT_REQUESTS ? SLICE("") : SLICE(";qu=\"tokens\""));
    limit_put(now, SLICE("\";r="));
    limit_put(now, amounts->remaining);
    limit_put(now, SLICE(";t="));
    limit_put_number(now, (v->reset_ms + 999) / 1000, SLICE(""));
}

void req_limit_headers(struct req *r, struct headers *h)
{
    struct limit_text policy, now;
    struct limit_amounts amounts;
    struct permit_view v;
    bool open = false;

    /* No attempt has looked up the limits. */
    if (r->record->attempts == 0 && r->caller.key != NULL) {
        (void)view_permits_find(r->view, r->caller.key, &r->caller.attribution, SLICE(""),
                                SLICE(""), &r->limits);
    }
    policy.n = now.n = 0;
    for (size_t i = 0; i < LIMIT_UNITS && r->limits.n > 0; i++) {
        if (!permit_path_tightest(gov_permits(r->worker->gov), &r->limits, limit_units[i].unit,
                                  &v)) {
            continue;
        }
        amounts = (struct limit_amounts){limit_number(h, v.limit), limit_number(h, v.remaining)};
        if (limit_units[i].openai.limit.n > 0) {
            limit_add_three(h, &limit_units[i].openai, &amounts, limit_openai_reset(h, &v));
        }
        if (r->dialect == DIALECT_ANTHROPIC) {
            limit_add_three(h, &limit_units[i].anthropic, &amounts,
                            limit_anthropic_reset(r, h, &v));
        }
        limit_ietf(&v, &amounts, &policy, &now);
        open = open || v.open;
    }
    if (policy.n > 0) {
        headers_add_static(h, SLICE("ratelimit-policy"), limit_copy(h, &policy));
        headers_add_static(h, SLICE("ratelimit"), limit_copy(h, &now));
    }
    if (open) {
        headers_add_str(h, "x-ratelimit-degraded", "open");
    }
}
