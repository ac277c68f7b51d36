#include "node/llm/translate/fit/rejects.h"

#include "base/check.h"
#include "node/llm/dialect/dialog.h"
#include "node/llm/translate/fit/fit_i.h"

/* --- the history --- */

/* In the order of turns, every item without a known role stands where a tool's result does. */
static enum dialog_role rejects_role_of(struct body message)
{
    const enum dialog_role role = dialog_role_in(body_get(message, "role"));

    return role != DIALOG_NO_ROLE ? role : DIALOG_TOOL;
}

static bool rejects_late_system(const struct model_profile *p)
{
    return !p->late_system && !p->tolerates_late_system;
}

static bool rejects_succession(const struct model_profile *p, enum dialog_role before,
                               enum dialog_role role)
{
    switch (role) {
    case DIALOG_SYSTEM:
        return before != DIALOG_NO_ROLE && rejects_late_system(p);
    case DIALOG_USER:
        return (before == DIALOG_USER && p->alternate) ||
               (before == DIALOG_TOOL && !p->user_after_result);
    case DIALOG_ASSISTANT:
        return (before == DIALOG_ASSISTANT && p->alternate) ||
               (before <= DIALOG_SYSTEM && p->user_first);
    case DIALOG_TOOL:
    case DIALOG_NO_ROLE:
        break;
    }
    return false;
}

/* Gemini checks only the last turn. */
static bool rejects_gemini_end(struct body request, const struct translate_target *to)
{
    bool has_result = false, is_result = false;
    struct body last = {0};
    struct body_iter it;

    for (body_iter_init(&it, body_get(request, "contents")); body_next(&it);) {
        last = it.value;
    }
    for (body_iter_init(&it, body_get(last, "parts")); body_next(&it);) {
        is_result = dialog_part_of(it.value).kind == DIALOG_RESULT;
        has_result = has_result || is_result;
    }
    if (has_result) {
        return !is_result && !to->profile->user_after_result;
    }
    return !to->profile->prefill && !to->counts && body_is(body_get(last, "role"), SLICE("model"));
}

static bool rejects_history(struct body request, const struct translate_target *to)
{
    const struct model_profile *p = to->profile;
    const bool reads_roles =
        rejects_late_system(p) || p->alternate || p->user_first || !p->user_after_result;
    enum dialog_role before = DIALOG_NO_ROLE;
    struct body last = {0};
    struct body_iter it;

    if (to->dialect == DIALECT_GEMINI) {
        return (!p->prefill || !p->user_after_result) && rejects_gemini_end(request, to);
    }
    if (!reads_roles && p->prefill) {
        return false;
    }
    if (to->dialect == DIALECT_ANTHROPIC || body_is_given(dialog_system(to->dialect, request))) {
        before = DIALOG_SYSTEM; /* The system prompt has a field of its own. */
    }
    for (body_iter_init(&it, dialog_messages(to->dialect, request)); body_next(&it);) {
        last = it.value;
        if (reads_roles) {
            const enum dialog_role role = rejects_role_of(it.value);
            if (rejects_succession(p, before, role)) {
                return true;
            }
            before = role;
        }
    }
    /* Mistral and DeepSeek continue a message that is marked as a prefix. */
    return !p->prefill && !to->counts && rejects_role_of(last) == DIALOG_ASSISTANT &&
           body_type(body_get(last, "prefix")) != BODY_TRUE;
}

unsigned fit_rejects_history(struct body request, const struct translate_target *to)
{
    return rejects_history(request, to) ? FIT_HISTORY : 0;
}

/* --- earlier calls --- */

static bool rejects_id(void *profile, struct body value)
{
    const struct model_profile *p = profile;
    char space[BODY_KEY_BYTES];
    const struct slice id = body_string_in(value, space, sizeof space);

    if (id.n == 0) { /* It may be too long to judge here. */
        return body_type(value) == BODY_STRING && !body_is(value, id);
    }
    return !fit_is_name(id, p->call_id_chars, p->call_id_max);
}

unsigned fit_rejects_call_ids(struct body request, const struct translate_target *to)
{
    const struct slice key = dialog_apis[to->dialect].result_id;
    struct model_profile p = *to->profile;

    /* Other servers with the Messages API need their own IDs back. */
    if (key.n == 0 || (p.call_id_max == 0 && p.call_id_chars == PROFILE_CHARS_ANY) ||
        (to->dialect == DIALECT_ANTHROPIC && strcmp(p.family, "claude") != 0)) {
        return 0;
    }
    return body_is_given(body_find(request, key.p, rejects_id, &p)) ? FIT_CALL_IDS : 0;
}

/* Only the first of a message's calls has a signature. */
static bool rejects_unsigned(struct body message)
{
    const struct body call = body_get(message, "tool_calls.0");
    struct body_iter it;

    if (body_is_given(call)) {
        return !body_is_given(body_get(call, "extra_content.google.thought_signature"));
    }
    for (body_iter_init(&it, body_get(message, "parts")); body_next(&it);) {
        if (body_is_given(dialog_member(it.value, "functionCall function_call"))) {
            return !body_is_given(dialog_member(it.value, "thoughtSignature thought_signature"));
        }
    }
    return false;
}

unsigned fit_rejects_signatures(struct body request, const struct translate_target *to)
{
    struct body_iter it;

    if (!fit_needs_signatures(to)) {
        return 0;
    }
    for (body_iter_init(&it, dialog_messages(to->dialect, request)); body_next(&it);) {
        if (rejects_unsigned(it.value)) {
            return FIT_CALL_REASONING;
        }
    }
    return 0;
}

/* --- tools --- */

static bool rejects_has_type(struct body request, const char *list, const char *type)
{
    struct body_iter it;

    for (body_iter_init(&it, body_get(request, list)); body_next(&it);) {
        if (body_is(body_get(it.value, "type"), slice_str(type))) {
            return true;
        }
    }
    return false;
}

static bool rejects_tool_types(struct body request, const struct translate_target *to)
{
    static const struct {
        unsigned bit;
        const char *type, *item; /* The item can declare or call such a tool in the history. */
    } rows[] = {{PROFILE_TOOL_CUSTOM, "custom", "custom_tool_call"},
                {PROFILE_TOOL_NAMESPACE, "namespace", "additional_tools"},
                {PROFILE_TOOL_SEARCH, "tool_search", "tool_search_output"}};

    for (size_t i = 0; i < ARRAY_LEN(rows) && to->dialect == DIALECT_RESPONSES; i++) {
        if (to->profile->tool_types & rows[i].bit) {
            continue;
        }
        if (rejects_has_type(request, "tools", rows[i].type) ||
            (body_may_have(request, rows[i].item) &&
             rejects_has_type(request, "input", rows[i].item))) {
            return true;
        }
    }
    return false;
}

/* Items that become calls and results may then be out of order. */
unsigned fit_rejects_tool_types(struct body request, const struct translate_target *to)
{
    return rejects_tool_types(request, to) ? FIT_TOOL_TYPES | FIT_HISTORY : 0;
}

/* Whether the model has Claude's limits behind an API whose clients do not know them. */
static bool rejects_as_claude(const struct translate_target *to)
{
    return to->dialect != DIALECT_ANTHROPIC && to->profile->schema == PROFILE_SCHEMA_ANTHROPIC;
}

static bool rejects_tools(struct body request, const struct translate_target *to)
{
    const struct model_profile *p = to->profile;
    struct body_iter it;

    for (body_iter_init(&it, body_get(request, "tools")); body_next(&it);) {
        const struct body tool =
            to->dialect == DIALECT_OPENAI ? body_get(it.value, "function") : it.value;
        const struct body name = body_get(tool, "name");
        char space[2 * BODY_KEY_BYTES];
        const struct slice text = body_string_in(name, space, sizeof space);
        if (!fit_is_name(text, p->tool_name_chars, p->tool_name_max) ||
            (text.n == 0 && body_size(name) >= sizeof space && p->tool_name_max > 0) ||
            ((!p->strict_tools || rejects_as_claude(to)) &&
             body_type(body_get(tool, "strict")) == BODY_TRUE)) {
            return true;
        }
    }
    return false;
}

/* --- other options --- */

static bool rejects_choice(struct body request, const struct translate_target *to)
{
    const struct body choice = body_get(request, "tool_choice");
    struct body type = body_type(choice) == BODY_OBJECT ? body_get(choice, "type") : choice;

    if (body_is(type, SLICE("allowed_tools"))) {
        type = body_get(choice, to->dialect == DIALECT_OPENAI ? "allowed_tools.mode" : "mode");
    }
    return body_is_given(type) && !body_is(type, SLICE("auto")) && !body_is(type, SLICE("none")) &&
           !to->profile->forced_tool_use;
}

unsigned fit_rejects_choice(struct body request, const struct translate_target *to)
{
    return rejects_choice(request, to) ? FIT_CHOICE : 0;
}

static bool rejects_effort(struct body request, const struct translate_target *to)
{
    const struct model_profile *p = to->profile;
    struct body effort;

    if (p->effort_with_tools || body_count(body_get(request, "tools")) == 0) {
        return false;
    }
    effort =
        body_get(request, to->dialect == DIALECT_OPENAI ? "reasoning_effort" : "reasoning.effort");
    return body_is_given(effort) ? !body_is(effort, SLICE("none"))
                                 : p->thinking == PROFILE_THINKING_ON;
}

static bool rejects_format(struct body request, const struct translate_target *to)
{
    static const char *const paths[DIALECT_N_] = {[DIALECT_OPENAI] = "response_format.type",
                                                  [DIALECT_RESPONSES] = "text.format.type",
                                                  [DIALECT_ANTHROPIC] =
                                                      "output_config.format.type"};
    const struct model_profile *p = to->profile;
    const struct body type = body_get(request, paths[to->dialect]);

    return ((!p->structured_output || rejects_as_claude(to)) &&
            body_is(type, SLICE("json_schema"))) ||
           (!p->json_mode && body_is(type, SLICE("json_object")));
}

static bool rejects_stops(struct body request, const struct translate_target *to)
{
    const struct model_profile *p = to->profile;
    const struct body stops =
        body_get(request, to->dialect == DIALECT_ANTHROPIC ? "stop_sequences" : "stop");
    const size_t n = body_type(stops) == BODY_STRING ? 1 : body_count(stops);

    return n > 0 &&
           (!(p->sampling & PROFILE_STOP) || (p->stops_max > 0 && (int64_t)n > p->stops_max));
}

/* Another model has made a call without reasoning. OpenRouter and vLLM have their own names for
 * it. */
static bool rejects_missing_reasoning(struct body request, const struct translate_target *to)
{
    struct body_iter it;

    if (to->dialect != DIALECT_OPENAI || !to->profile->replays_reasoning) {
        return false;
    }
    for (body_iter_init(&it, body_get(request, "messages")); body_next(&it);) {
        if (body_count(body_get(it.value, "tool_calls")) > 0 &&
            !body_is_given(
                dialog_member(it.value, "reasoning_content reasoning reasoning_details"))) {
            return true;
        }
    }
    return false;
}

static bool rejects_surplus_mark(void *allowed, struct body value)
{
    int64_t *left = allowed;

    return body_is_given(value) && --*left < 0;
}

static bool rejects_marks(struct body request, const struct translate_target *to)
{
    int64_t left = to->profile->cache_marks_max;

    return left > 0 && rejects_as_claude(to) &&
           (body_is_given(body_find(request, "cache_control", rejects_surplus_mark, &left)) ||
            body_is_given(
                body_find(request, "prompt_cache_breakpoint", rejects_surplus_mark, &left)));
}

unsigned fit_rejects_options(struct body request, const struct translate_target *to)
{
    static const struct {
        bool (*rejects)(struct body request, const struct translate_target *to);
        unsigned groups;
    } rows[] = {{rejects_tools, FIT_TOOLS},
                {rejects_choice, FIT_CHOICE},
                {rejects_effort, FIT_SETTINGS | FIT_CHOICE},
                {rejects_format, FIT_OUTPUT},
                {rejects_stops, FIT_STOPS},
                {rejects_marks, FIT_MARKS},
                {rejects_missing_reasoning, FIT_CALL_REASONING}};
    unsigned groups = 0;

    for (size_t i = 0; i < ARRAY_LEN(rows) && to->dialect != DIALECT_GEMINI; i++) {
        if (rows[i].rejects(request, to)) {
            groups |= rows[i].groups;
        }
    }
    return groups;
}
