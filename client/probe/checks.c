/* The checks. Where a request fails, it is repeated without the feature that may be the cause, so
 * that a correction is suggested only if it is known to help. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "client/probe/probe.h"

/* Output limits. They leave room for a model that always reasons. */
#define LIMIT_USUAL     1024
#define LIMIT_REASONING 2048 /* Claude's smallest thinking budget is 1024. */
#define LIMIT_TIGHT     32
_Static_assert(5 * LIMIT_USUAL + 3 * LIMIT_REASONING + LIMIT_TIGHT <= PROBE_OUTPUT_TOKENS_MAX,
               "the stated total");

#define ASK(text) "\"messages\":[{\"role\":\"user\",\"content\":\"" text "\"}]"
#define QUESTION_TEXT \
    "What is the capital of France? Reply with one word, and do not add anything else to it."
#define QUESTION ASK(QUESTION_TEXT)
#define LONG_QUESTION                                                                       \
    ASK("Work out the first sixty prime numbers one by one, and explain each of them in a " \
        "sentence.")
#define WEATHER_TEXT "Use the tool to look up the weather in Paris."
#define CITY_SCHEMA                                                                                \
    "{\"type\":\"object\",\"properties\":{\"city\":{\"type\":\"string\"}},\"required\":[\"city\"]" \
    ",\"additionalProperties\":false}"
#define TOOLS                                                                                   \
    "\"tools\":[{\"type\":\"function\",\"function\":{\"name\":\"get_weather\",\"description\":" \
    "\"Returns the weather in a city.\","                                                       \
    "\"parameters\":" CITY_SCHEMA "}}]"
#define WEATHER ASK(WEATHER_TEXT) "," TOOLS
#define EFFORT  "\"reasoning_effort\":\"low\""
/* The question does not mention the member, so only an enforced schema can produce it. */
#define SCHEMA_MEMBER "seat_of_government"
#define SCHEMA                                                                                    \
    "\"response_format\":{\"type\":\"json_schema\",\"json_schema\":{\"name\":\"capital\","        \
    "\"strict\":true,\"schema\":{\"type\":\"object\","                                            \
    "\"properties\":{\"" SCHEMA_MEMBER "\":{\"type\":\"string\"}},\"required\":[\"" SCHEMA_MEMBER \
    "\"],\"additionalProperties\":false}}}"

/* --- results and corrections --- */

static void probe_report(struct probe *p, enum probe_result result, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static void probe_report(struct probe *p, enum probe_result result, const char *format, ...)
{
    static const char *const words[] = {[PROBE_PASS] = "pass",
                                        [PROBE_FAIL] = "FAIL",
                                        [PROBE_UNSUPPORTED] = "unsupported",
                                        [PROBE_SKIPPED] = "skipped"};
    char detail[512];
    va_list ap;

    va_start(ap, format);
    (void)vsnprintf(detail, sizeof detail, format, ap);
    va_end(ap);
    jsonw_obj(&p->results);
    jsonw_kstr(&p->results, "check", p->check);
    jsonw_kstr(&p->results, "result", words[result]);
    jsonw_kstr(&p->results, "detail", detail);
    jsonw_obj_end(&p->results);
    p->has_failed = p->has_failed || result == PROBE_FAIL;
}

/* @pointer begins with /model or /provider. */
static void probe_correct(struct probe *p, const char *pointer, yyjson_mut_val *value)
{
    (void)yyjson_mut_doc_ptr_set(p->corrections, pointer, value);
}

static void probe_correct_bool(struct probe *p, const char *pointer, bool value)
{
    probe_correct(p, pointer, yyjson_mut_bool(p->corrections, value));
}

/* Returns false, after reporting why, unless @r is a complete response. */
static bool probe_succeeded(struct probe *p, const struct probe_reply *r)
{
    if (r->error != NULL && r->was_sent) {
        probe_report(p, PROBE_FAIL, "%s", r->error);
    } else if (r->error != NULL) {
        probe_report(p, PROBE_SKIPPED, "not sent: %s", r->error);
        p->has_failed = true;
    }
    return r->error == NULL;
}

static bool probe_is_rejected(const struct probe_reply *r)
{
    return r->provider_status == 400 || r->provider_status == 422;
}

static bool probe_contains(struct slice text, const char *word)
{
    return slice_search(text, slice_str(word)) < text.n;
}

static bool probe_was_cut(const struct probe_reply *r)
{
    return r->finish != NULL && strcmp(r->finish, "length") == 0;
}

/* Every word is at least one token. */
static int64_t probe_count_words(struct slice text)
{
    int64_t n = 0;

    while (text.n > 0) {
        n += scan_word(&text).n > 0;
    }
    return n;
}

/* Providers of OpenAI's format differ in the name of the output limit. */
static bool probe_correct_limit_field(struct probe *p, const struct probe_reply *r)
{
    const bool is_new = probe_contains(r->provider_request, "\"max_completion_tokens\"");

    if (!r->is_chat_completions) {
        return false;
    }
    probe_correct(p, "/provider/max_tokens_field",
                  yyjson_mut_str(p->corrections, is_new ? "max_tokens" : "max_completion_tokens"));
    return true;
}

/* --- checks --- */

static bool probe_response(struct probe *p, const struct probe_reply *r)
{
    if (probe_is_rejected(r) && (probe_contains(r->provider_response, "max_tokens") ||
                                 probe_contains(r->provider_response, "max_completion_tokens"))) {
        (void)probe_correct_limit_field(p, r);
    }
    if (!probe_succeeded(p, r)) {
        return false;
    }
    if (r->text.n == 0 && !probe_was_cut(r)) {
        probe_report(p, PROBE_FAIL, "the response has no text");
    } else {
        probe_report(p, PROBE_PASS, "it responds");
    }
    return true;
}

/* The gateway fills in estimates, so the provider's own bytes tell whether it counted. */
static bool probe_has_counts(const struct probe_reply *r)
{
    return probe_contains(r->provider_response, "_tokens\"") ||
           probe_contains(r->provider_response, "Tokens\"") ||
           probe_contains(r->provider_response, "TokenCount\"");
}

static void probe_usage(struct probe *p, const char *check, const struct probe_reply *r)
{
    p->check = check;
    if (r->error != NULL) {
        probe_report(p, PROBE_SKIPPED, "there is no response to check");
    } else if (slice_eq(slice_str(p->provider), SLICE("sim")) && !probe_has_counts(r)) {
        probe_report(p, PROBE_SKIPPED, "the gateway counts the tokens of its simulator");
    } else if (!probe_has_counts(r) && r->is_stream_complete && r->is_chat_completions &&
               !probe_contains(r->provider_request, "include_usage")) {
        probe_report(p, PROBE_UNSUPPORTED, "stream_usage is off for this provider");
    } else if (!probe_has_counts(r)) {
        probe_report(p, PROBE_FAIL, "it reports no token counts, so its cost is not exact");
    } else {
        const bool is_plausible = r->input_tokens >= probe_count_words(SLICE(QUESTION_TEXT)) &&
                                  r->output_tokens > 0 &&
                                  r->output_tokens >= probe_count_words(r->text);
        probe_report(p, is_plausible ? PROBE_PASS : PROBE_FAIL,
                     "%lld input and %lld output tokens%s", (long long)r->input_tokens,
                     (long long)r->output_tokens,
                     is_plausible ? "" : ", which is fewer than there are words");
    }
}

static void probe_streaming(struct probe *p)
{
    struct probe_reply r;

    p->check = "streaming";
    r = probe_send(p, SLICE(QUESTION ",\"stream\":true"), LIMIT_USUAL);
    if (probe_is_rejected(&r) && (probe_contains(r.provider_response, "stream_options") ||
                                  probe_contains(r.provider_response, "include_usage"))) {
        probe_correct_bool(p, "/provider/stream_usage", false);
    }
    if (!probe_succeeded(p, &r)) {
        /* It has been reported. */
    } else if (r.message != NULL) {
        probe_report(p, PROBE_FAIL, "it returned one document instead of events");
    } else if (!r.is_stream_complete || r.finish == NULL) {
        probe_report(p, PROBE_FAIL, "the stream ends without a finish reason");
    } else if (r.text.n == 0 && !probe_was_cut(&r)) {
        probe_report(p, PROBE_FAIL, "the stream has no text");
    } else {
        probe_report(p, PROBE_PASS, "the stream is complete");
    }
    probe_usage(p, "usage in streams", &r);
}

static yyjson_val *probe_first_call(const struct probe_reply *r)
{
    return yyjson_ptr_get(r->message, "/tool_calls/0");
}

static bool probe_has_valid_call(struct probe *p, const struct probe_reply *r)
{
    yyjson_val *function = yyjson_obj_get(probe_first_call(r), "function");

    return yyjson_equals_str(yyjson_obj_get(function, "name"), "get_weather") &&
           yyjson_is_str(yyjson_obj_get(
               owned_parse(p->cli, json_slice(yyjson_obj_get(function, "arguments"))), "city"));
}

/* Returns a response with a tool call, if there has been one. */
static struct probe_reply probe_tools(struct probe *p)
{
    struct probe_reply forced, unforced;

    p->check = "tools";
    forced = probe_send(p, SLICE(WEATHER ",\"tool_choice\":\"required\""), LIMIT_USUAL);
    if (probe_contains(forced.ignored, "tool_choice.as_structured_output") ||
        (forced.error != NULL && !forced.was_sent &&
         probe_contains(slice_str(forced.error), "tool_choice"))) {
        /* The gateway emulates or refuses what the profile rules out. */
        forced = probe_send(p, SLICE(WEATHER), LIMIT_USUAL);
        forced.ignored = SLICE("tool_choice");
    }
    if (probe_has_valid_call(p, &forced)) {
        probe_report(p, PROBE_PASS, "it calls the tool with valid arguments");
        return forced;
    }
    if (probe_is_rejected(&forced) &&
        (unforced = probe_send(p, SLICE(WEATHER), LIMIT_USUAL)).error == NULL) {
        probe_correct_bool(p,
                           unforced.has_reasoned ? "/model/profile/forced_tool_use_with_reasoning"
                                                 : "/model/profile/forced_tool_use",
                           false);
        probe_report(p, PROBE_FAIL, "it rejects a required tool call: %s", forced.error);
        return unforced;
    }
    if (!probe_succeeded(p, &forced)) {
        /* It has been reported. */
    } else if (probe_first_call(&forced) != NULL) {
        probe_report(p, PROBE_FAIL, "its tool call does not match the tool's name and schema");
    } else if (probe_contains(forced.ignored, "tool_choice")) {
        probe_report(
            p, PROBE_UNSUPPORTED,
            "it chose not to call the tool, and its profile says that a call cannot be required");
    } else if (probe_was_cut(&forced)) {
        probe_report(p, PROBE_FAIL, "it reached %d output tokens without the required tool call",
                     LIMIT_USUAL);
    } else {
        probe_correct_bool(p, "/model/profile/forced_tool_use", false);
        probe_report(p, PROBE_FAIL, "it ignores that a tool call is required");
    }
    return forced;
}

/* Sends back the message of @first, as an SDK does, and the result of each call in it. */
static struct probe_reply probe_continue(struct probe *p, const struct probe_reply *first,
                                         const char *more)
{
    yyjson_val *calls = yyjson_obj_get(first->message, "tool_calls"), *call;
    struct jsonw_object request;
    struct jsonw *w = jsonw_begin(&request);
    size_t i, n;

    jsonw_items(w, slice_str(more));
    jsonw_karr(w, "messages");
    jsonw_raw(w, SLICE("{\"role\":\"user\",\"content\":\"" WEATHER_TEXT "\"}"));
    jsonw_val(w, first->message);
    yyjson_arr_foreach(calls, i, n, call)
    {
        jsonw_obj(w);
        jsonw_kstr(w, "role", "tool");
        jsonw_kstr(w, "tool_call_id", cli_text(call, "id", ""));
        jsonw_kstr(w, "content", "Sunny, 21 degrees.");
        jsonw_obj_end(w);
    }
    if (n == 0) {
        jsonw_raw(w, SLICE("{\"role\":\"user\",\"content\":\"Thank you. Now say goodbye.\"}"));
    }
    jsonw_arr_end(w);
    return probe_send(p, jsonw_finish_members(&request, &p->arena), LIMIT_REASONING);
}

static void probe_second_turn(struct probe *p, const struct probe_reply *first, const char *more)
{
    const struct probe_reply second = probe_continue(p, first, more);

    if (probe_is_rejected(&second) && first->has_reasoned &&
        probe_contains(second.provider_response, "reasoning_content")) {
        probe_correct_bool(p, "/model/profile/replays_reasoning",
                           !probe_contains(second.provider_request, "\"reasoning_content\""));
    }
    if (probe_succeeded(p, &second)) {
        probe_report(p, PROBE_PASS, "it accepts its own %s",
                     first->has_reasoned ? "reasoning in the history" : "tool call and the result");
    }
}

static void probe_tool_results(struct probe *p, const struct probe_reply *called)
{
    p->check = "tool results";
    if (probe_first_call(called) == NULL) {
        probe_report(p, PROBE_SKIPPED, "it has not called a tool");
    } else {
        probe_second_turn(p, called, TOOLS);
    }
}

static void probe_reasoning(struct probe *p, bool has_tools)
{
    const char *more = has_tools ? TOOLS "," EFFORT : EFFORT;
    struct probe_reply first;

    p->check = "second turn with reasoning";
    first =
        probe_send(p, has_tools ? SLICE(WEATHER "," EFFORT) : SLICE(ASK(WEATHER_TEXT) "," EFFORT),
                   LIMIT_REASONING);
    if (probe_is_rejected(&first)) {
        if (has_tools && probe_send(p, SLICE(QUESTION "," EFFORT), LIMIT_REASONING).error == NULL) {
            probe_correct_bool(p, "/model/profile/effort_with_tools", false);
        } else {
            probe_correct(p, "/model/profile/reasoning", yyjson_mut_arr(p->corrections));
        }
        probe_report(p, PROBE_FAIL, "it rejects a reasoning effort: %s", first.error);
    } else if (!probe_succeeded(p, &first)) {
        /* It has been reported. */
    } else if (first.has_reasoned) {
        probe_second_turn(p, &first, more);
    } else if (probe_contains(first.ignored, "reasoning_effort")) {
        probe_report(p, PROBE_UNSUPPORTED, "its profile has no reasoning control for this request");
    } else {
        probe_report(p, PROBE_UNSUPPORTED,
                     "it accepts a reasoning effort, but showed no reasoning");
    }
}

static void probe_structured_output(struct probe *p)
{
    struct probe_reply r;
    yyjson_val *object;

    p->check = "structured output";
    r = probe_send(p, SLICE(QUESTION "," SCHEMA), LIMIT_USUAL);
    object = owned_parse(p->cli, r.text);
    if (yyjson_obj_size(object) == 1 && yyjson_is_str(yyjson_obj_get(object, SCHEMA_MEMBER))) {
        probe_report(p, PROBE_PASS, "the response matches the schema");
    } else if (probe_contains(r.ignored, "response_format") ||
               (!r.was_sent && probe_contains(slice_str(r.error), "response_format"))) {
        probe_report(p, PROBE_UNSUPPORTED, "its profile has no structured output");
    } else if (probe_is_rejected(&r)) {
        probe_correct_bool(p,
                           probe_contains(r.provider_request, "json_object")
                               ? "/model/profile/json_mode"
                               : "/model/profile/structured_output",
                           false);
        probe_report(p, PROBE_FAIL, "it rejects a response schema: %s", r.error);
    } else if (!probe_succeeded(p, &r)) {
        /* It has been reported. */
    } else if (probe_was_cut(&r)) {
        probe_report(p, PROBE_FAIL, "it reached %d output tokens before the JSON was complete",
                     LIMIT_USUAL);
    } else {
        probe_correct_bool(p, "/model/profile/structured_output", false);
        probe_report(p, PROBE_FAIL, "it accepts a response schema, but does not enforce it");
    }
}

static void probe_output_limit(struct probe *p)
{
    struct probe_reply r;
    long long visible;

    p->check = "output limit";
    r = probe_send(p, SLICE(LONG_QUESTION), LIMIT_TIGHT);
    if (!probe_succeeded(p, &r)) {
        return;
    }
    visible = probe_has_counts(&r) ? r.output_tokens - r.reasoning_tokens : 0;
    visible = visible > probe_count_words(r.text) ? visible : probe_count_words(r.text);
    if (visible > LIMIT_TIGHT) {
        probe_report(
            p, PROBE_FAIL,
            "it wrote %lld tokens with a limit of %d, so it can exceed a hard budget%s", visible,
            LIMIT_TIGHT,
            probe_correct_limit_field(p, &r) ? "; it may expect the limit under another name" : "");
    } else if (!probe_has_counts(&r) || r.output_tokens <= LIMIT_TIGHT) {
        probe_report(p, probe_was_cut(&r) ? PROBE_PASS : PROBE_SKIPPED,
                     probe_was_cut(&r) ? "it stops at the limit of %d tokens"
                                       : "it ended before the limit of %d tokens",
                     LIMIT_TIGHT);
    } else if (r.reasoning_allowance != 0) {
        probe_report(p, PROBE_PASS,
                     "%lld reasoning tokens are outside the limit, and budgets allow for that",
                     (long long)r.reasoning_tokens);
    } else {
        probe_correct(p, "/model/reasoning_bounded", yyjson_mut_null(p->corrections));
        probe_correct(p, "/provider/reasoning_bounded", yyjson_mut_null(p->corrections));
        probe_report(
            p, PROBE_FAIL,
            "%lld reasoning tokens are outside the limit of %d, which budgets assume to cover them",
            (long long)r.reasoning_tokens, LIMIT_TIGHT);
    }
}

void probe_run_checks(struct probe *p)
{
    struct probe_reply plain, called;

    p->check = "response";
    plain = probe_send(p, SLICE(QUESTION), LIMIT_USUAL);
    if (!probe_response(p, &plain)) {
        return;
    }
    probe_usage(p, "usage", &plain);
    probe_output_limit(p);
    probe_streaming(p);
    called = probe_tools(p);
    probe_tool_results(p, &called);
    probe_reasoning(p, called.error == NULL);
    probe_structured_output(p);
}
