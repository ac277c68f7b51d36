/* Response headers that report the caller's rate limits, in OpenAI's, Anthropic's and the IETF's
 * format. Every limited request gets them, so they are written without printf. */
#include "base/check.h"
#include "base/clock.h"
#include "node/pipeline/request/req.h"

#define LIMIT_UNITS 4
/* An item has two names, two numbers and some punctuation. */
#define LIMIT_ITEM_BYTES     (2 * PERMIT_KEY_BYTES + 2 * SLICE_U64_BYTES + 32)
#define LIMIT_DURATION_BYTES (SLICE_U64_BYTES + sizeof "h59m59s")

struct limit_names {
    struct slice limit, remaining, reset;
};
#define NAMES(limit, remaining, reset) {SLICE_INIT(limit), SLICE_INIT(remaining), SLICE_INIT(reset)}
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

/* A list with an item for each unit. */
struct limit_list {
    char *end;
    char text[LIMIT_UNITS * LIMIT_ITEM_BYTES];
};

static inline char *limit_put_number(char *to, uint64_t v, struct slice suffix)
{
    return slice_put(slice_put_u64(to, v), suffix);
}

/* Formats a duration as OpenAI does: "6m0s", "1.500s", "20ms". */
static char *limit_put_duration(char *to, uint64_t ms)
{
    uint64_t s = ms / 1000;

    if (s == 0) {
        return limit_put_number(to, ms, SLICE("ms"));
    }
    if (s < 60) {
        to = limit_put_number(to, s, slice_of(".00", ms % 1000 < 10 ? 3 : ms % 1000 < 100 ? 2 : 1));
        return limit_put_number(to, ms % 1000, SLICE("s"));
    }
    if (s >= 3600) {
        to = limit_put_number(to, s / 3600, SLICE("h"));
    }
    return limit_put_number(limit_put_number(to, s / 60 % 60, SLICE("m")), s % 60, SLICE("s"));
}

static struct slice limit_copy(struct headers *h, const struct limit_list *l)
{
    return arena_slice(h->arena, slice_of(l->text, (size_t)(l->end - l->text)));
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
    char *text = arena_alloc(h->arena, LIMIT_DURATION_BYTES);
    char *end = limit_put_duration(text, v->reset_ms);

    *end = 0;
    return slice_of(text, (size_t)(end - text));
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
                       struct limit_list *policy, struct limit_list *now)
{
    const struct slice meter = slice_str(permit_meter_name(v->meter));
    char *to = policy->end > policy->text ? slice_put(policy->end, SLICE(", ")) : policy->end;

    ASSERT(v->name.n + meter.n <= 2 * PERMIT_KEY_BYTES);
    to = slice_put(slice_put(to, SLICE("\"")), v->name);
    to = slice_put(slice_put(to, SLICE("/")), meter);
    now->end = slice_put(now->end, slice_of(policy->end, (size_t)(to - policy->end)));
    to = slice_put(slice_put(slice_put(to, SLICE("\";q=")), amounts->limit), SLICE(";w="));
    to = slice_put_u64(to, (uint64_t)permit_window_ms(v->meter) / 1000);
    policy->end =
        permit_unit(v->meter) == UNIT_REQUESTS ? to : slice_put(to, SLICE(";qu=\"tokens\""));
    to =
        slice_put(slice_put(slice_put(now->end, SLICE("\";r=")), amounts->remaining), SLICE(";t="));
    now->end = slice_put_u64(to, (v->reset_ms + 999) / 1000);
}

void req_limit_headers(struct req *r, struct headers *h)
{
    const struct permit_view *reached = r->error.rate_limit;
    struct limit_list policy, now;
    struct limit_amounts amounts;
    struct permit_view v;
    bool open = false;

    /* No attempt has looked up the limits. */
    if (r->record->attempts == 0 && r->caller.key != NULL) {
        (void)view_permits_find(r->view, r->caller.key, &r->caller.attribution, SLICE(""),
                                SLICE(""), &r->limits);
    }
    policy.end = policy.text;
    now.end = now.text;
    for (size_t i = 0; i < LIMIT_UNITS && r->limits.n > 0; i++) {
        if (!permit_path_tightest(gov_permits(r->worker->gov), &r->limits, limit_units[i].unit,
                                  &v)) {
            continue;
        }
        if (reached != NULL && permit_unit(reached->meter) == limit_units[i].unit) {
            v = *reached; /* Its reset is for the refused amount, as retry-after is. */
        }
        amounts = (struct limit_amounts){arena_u64_slice(h->arena, (uint64_t)v.limit),
                                         arena_u64_slice(h->arena, (uint64_t)v.remaining)};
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
    if (policy.end > policy.text) {
        headers_add_static(h, SLICE("ratelimit-policy"), limit_copy(h, &policy));
        headers_add_static(h, SLICE("ratelimit"), limit_copy(h, &now));
    }
    if (open) {
        headers_add_str(h, "x-ratelimit-degraded", "open");
    }
}
