/* Coding agents (Claude Code, Codex, Gemini CLI) report OTLP logs and metrics instead of spans.
 * Each event and data point becomes a span, and each turn of a session a trace. Ids are content
 * hashes, so resending a batch changes nothing. */
#include <math.h>

#include "base/check.h"
#include "base/crypto.h"
#include "node/telemetry/formats/otlp.h"
#include "node/telemetry/formats/otlp_messages.h"

#define EVENTS_SEVERITY_ERROR 17
#define EVENTS_HOUR_NS        3600000000000ull

/* Maps the agents' attribute names to those in attrs.def. */
static const char *const events_names[][2] = {
    {"model", "gen_ai.request.model"},
    {"cost_usd", "gen_ai.usage.cost"},
    {"conversation.id", "gen_ai.conversation.id"},
    {"user.email", "enduser.id"},
    {"prompt", "input.value"},
    {"tool_parameters", "input.value"},
    {"arguments", "input.value"},
    {"function_args", "input.value"},
    {"response_text", "output.value"},
    {"output", "output.value"},
    {"prompt.id", "prompt_id"}, /* It identifies a turn, not a stored prompt. */
};

static struct slice events_attr(const struct span *span, struct slice key)
{
    for (size_t i = 0; i < span->n_attrs; i++) {
        if (slice_eq(span->attrs[i].key, key)) {
            return span->attrs[i].value;
        }
    }
    return SLICE("");
}

/* Returns the first attribute present among the space-separated @keys. */
static struct slice events_text(const struct span *span, const char *keys)
{
    struct slice rest = slice_str(keys), found = SLICE("");

    while (rest.n > 0 && found.n == 0) {
        found = events_attr(span, scan_word(&rest));
    }
    return found;
}

static uint64_t events_sum(const struct span *span, const char *keys)
{
    uint64_t sum = 0, one;

    for (struct slice rest = slice_str(keys); rest.n > 0;) {
        sum += scan_u64(events_attr(span, scan_word(&rest)), UINT32_MAX, &one) == 0 ? one : 0;
    }
    return sum;
}

static uint64_t events_tokens(struct spans *s, const char *as, const char *keys)
{
    uint64_t n = events_sum(s->span, keys);

    span_add_attr(s->span, slice_str(as), slice_str(arena_u64(&s->arena, n)), true);
    return n;
}

static struct slice events_hash(struct spans *s, struct slice a, struct slice b, size_t bytes)
{
    uint8_t both[2 * SHA256_BYTES], digest[SHA256_BYTES];

    crypto_sha256(a, both);
    crypto_sha256(b, both + SHA256_BYTES);
    crypto_sha256(slice_of((const char *)both, sizeof both), digest);
    return otlp_id(s, slice_of((const char *)digest, bytes));
}

static void events_add(struct spans *s, struct slice bytes, const char *kind)
{
    struct span *span = s->span;
    struct slice session = events_text(span, "session.id conversation.id");

    span->id = events_hash(s, span->name, bytes, 8);
    if (!span_is_id(span->trace)) {
        span->parent = SLICE("");
        span->trace = events_hash(s, session.n > 0 ? session : span->id,
                                  events_text(span, "prompt.id prompt_id"), 16);
    }
    for (size_t i = 0; i < span->n_attrs; i++) {
        for (size_t k = 0; k < ARRAY_LEN(events_names); k++) {
            if (slice_eq(span->attrs[i].key, slice_str(events_names[k][0]))) {
                span->attrs[i].key = slice_str(events_names[k][1]);
            }
        }
    }
    span_add_attr(span, SLICE("langfuse.observation.type"), slice_str(kind), false);
    spans_add(s, span);
}

static bool events_is_from_agent(struct slice name)
{
    return slice_starts(name, SLICE("claude_code.")) || slice_starts(name, SLICE("codex.")) ||
           slice_starts(name, SLICE("gemini_cli."));
}

/* --- logs --- */

static void events_log_add(struct spans *s, struct slice bytes)
{
    struct span *span = s->span;
    uint64_t took_ns = events_sum(span, "duration_ms") * 1000000, tokens;
    bool tool =
        slice_ends(span->name, SLICE("tool_result")) || slice_ends(span->name, SLICE("tool_call"));

    /* Claude's input count excludes cached tokens, and Gemini's output count excludes reasoning. */
    tokens =
        events_tokens(s, "gen_ai.usage.input_tokens",
                      "input_tokens cache_read_tokens cache_creation_tokens input_token_count");
    tokens += events_tokens(s, "gen_ai.usage.output_tokens",
                            "output_tokens output_token_count thoughts_token_count");
    (void)events_tokens(s, "gen_ai.usage.cache_read.input_tokens",
                        "cache_read_tokens cached_token_count cached_content_token_count");
    if (events_sum(span, "cache_creation_tokens") > 0) {
        (void)events_tokens(s, "gen_ai.usage.cache_creation.input_tokens", "cache_creation_tokens");
    }
    if (slice_eq(span->name, SLICE("claude_code.assistant_response"))) {
        span_add_attr(span, SLICE("output.value"), events_text(span, "response"), false);
    }
    span->begin_ns = span->end_ns > took_ns ? span->end_ns - took_ns : span->end_ns;
    span->message = events_text(span, "error error.message");
    span->failed = span->failed || span->message.n > 0 ||
                   slice_eq(events_text(span, "success"), SLICE("false"));
    if (tokens == 0 && !span->failed && slice_eq(span->name, SLICE("codex.sse_event"))) {
        return; /* Codex logs one of these for every stream chunk. */
    }
    events_add(s, bytes, tool ? "tool" : tokens > 0 ? "generation" : "event");
}

bool otlp_log(struct spans *s, struct slice bytes)
{
    struct proto p = proto_of(bytes);
    struct span *span = s->span;
    struct proto_field f;
    struct slice name;

    span_init(span);
    while (proto_next(&p, &f)) {
        if ((f.no == 1 && f.v > 0) || (f.no == 11 && span->end_ns == 0)) {
            span->end_ns = f.v;
        } else if (f.no == 2) {
            span->failed = f.v >= EVENTS_SEVERITY_ERROR;
        } else if (f.no == 5) {
            otlp_value(s, span, SLICE("body"), proto_of(f.bytes));
        } else if (f.no == 6) {
            otlp_attr(s, span, f.bytes);
        } else if (f.no == 9 && f.bytes.n == 16) {
            span->trace = otlp_id(s, f.bytes);
        } else if (f.no == 10 && f.bytes.n == 8) {
            span->parent = otlp_id(s, f.bytes);
        } else if (f.no == 12) {
            span->name = f.bytes;
        }
    }
    name =
        events_text(span, events_is_from_agent(events_text(span, "body")) ? "body" : "event.name");
    span->name = name.n > 0 ? name : span->name;
    if (span->name.n == 0) {
        spans_refuse(s, "a log record has no event name: only events are stored");
    } else if (!p.bad && !otlp_messages_take(s)) {
        events_log_add(s, bytes);
    }
    return !p.bad;
}

/* --- metrics; values stay in metadata, because events already count tokens and cost --- */

static bool events_point(struct spans *s, struct slice name, struct slice bytes)
{
    struct proto p = proto_of(bytes);
    struct span *span = s->span;
    struct proto_field f;

    span_init(span);
    span->name = name;
    while (proto_next(&p, &f)) {
        double v = f.no == 4 ? otlp_double(f.v) : (double)(int64_t)f.v;

        if (f.no == 3) {
            span->begin_ns = f.v;
        } else if (f.no == 7) {
            otlp_attr(s, span, f.bytes);
        } else if ((f.no == 4 || f.no == 6) && isfinite(v)) {
            span_add_attr(span, SLICE("value"), slice_str(arena_printf(&s->arena, "%.15g", v)),
                          true);
        }
    }
    if (events_text(span, "session.id conversation.id").n == 0) { /* Codex: a trace an hour. */
        span->trace = events_hash(s, s->defaults.key,
                                  arena_u64_slice(&s->arena, span->begin_ns / EVENTS_HOUR_NS), 16);
        span_add_attr(span, SLICE("langfuse.trace.name"), SLICE("counters"), false);
    }
    if (!p.bad) {
        events_add(s, bytes, "event");
    }
    return !p.bad;
}

bool otlp_metric(struct spans *s, struct slice bytes)
{
    struct proto p = proto_of(bytes), points = proto_of(SLICE(""));
    struct slice name = SLICE("");
    struct proto_field f;

    while (proto_next(&p, &f)) {
        if (f.no == 1 && f.bytes.n <= UINT8_MAX) { /* OpenTelemetry's limit for names. */
            name = f.bytes;
        } else if (f.no == 5 || f.no == 7) { /* A gauge or a sum. */
            points = proto_of(f.bytes);
        }
    }
    while (events_is_from_agent(name) && !s->rows->full && proto_next(&points, &f)) {
        if (f.no == 1 && !events_point(s, name, f.bytes)) {
            return false;
        }
    }
    return !p.bad && !points.bad;
}
