/* Reads a generateContent request. Tables map each member to its reader. */
#include "node/llm/translate/gemini/gemini.h"

#define STOPS_MAX 64

struct gemini_member {
    const char *name;
    int (*read)(struct conv *c, yyjson_val *v); /* NULL skips the member silently. */
};

/* Also matches the snake_case spelling: "top_p" for "topP". */
static bool gemini_is_name(struct slice key, const char *name)
{
    size_t i = 0;

    for (; *name != 0 && i < key.n; name++, i++) {
        bool other = key.p[i] == '_' && i + 1 < key.n && *name >= 'A' && *name <= 'Z';
        i += other;
        if (key.p[i] != (other ? *name - 'A' + 'a' : *name)) {
            return false;
        }
    }
    return *name == 0 && i == key.n;
}

static bool gemini_is_member(const struct gemini_member *rows, size_t n, struct slice key)
{
    for (size_t i = 0; i < n; i++) {
        if (gemini_is_name(key, rows[i].name)) {
            return true;
        }
    }
    return false;
}

/* Reads members in the order of @rows, and reports all others as ignored. */
static int gemini_read_members(struct conv *c, yyjson_val *obj, const struct gemini_member *rows,
                               size_t n_rows)
{
    yyjson_val *key, *v;
    size_t i, n;
    int rv = 0;

    for (i = 0; i < n_rows && rv == 0; i++) {
        v = gemini_get(obj, rows[i].name);
        rv = v != NULL && !yyjson_is_null(v) && rows[i].read != NULL ? rows[i].read(c, v) : 0;
    }
    yyjson_obj_foreach(obj, i, n, key, v)
    {
        if (!yyjson_is_null(v) && !gemini_is_member(rows, n_rows, json_slice(key))) {
            conv_ignore(c, arena_strdup(c->arena, json_slice(key)));
        }
    }
    return rv;
}

/* --- generationConfig --- */

static int gemini_number(struct conv *c, yyjson_val *v, const char *name, struct slice *ret)
{
    *ret = conv_number(c, v);
    return ret->n > 0 ? 0 : conv_invalid(c, "a number", "generationConfig.%s", name);
}
#define GEMINI_NUMBERS(X)                    \
    X(temperature, "temperature")            \
    X(top_p, "topP")                         \
    X(top_k, "topK")                         \
    X(frequency_penalty, "frequencyPenalty") \
    X(presence_penalty, "presencePenalty")   \
    X(seed, "seed")
#define X(id, name)                                            \
    static int gemini_read_##id(struct conv *c, yyjson_val *v) \
    {                                                          \
        return gemini_number(c, v, name, &c->id);              \
    }
GEMINI_NUMBERS(X)
#undef X

static int gemini_read_max(struct conv *c, yyjson_val *v)
{
    uint64_t n;

    if (scan_u64(json_slice(v), 1ull << 40, &n) == 0) {
        /* Google also accepts the number as a string. */
        c->max_output = (int64_t)n;
    } else {
        c->max_output = conv_count(v);
    }
    return c->max_output >= 0
               ? 0
               : conv_invalid(c, "a whole number", "generationConfig.maxOutputTokens");
}

static int gemini_read_n(struct conv *c, yyjson_val *v)
{
    c->n = conv_count(v);
    if (c->n < 1 || c->n > CONV_CHOICES_MAX) {
        return conv_invalid(c, "a whole number from 1 to 8", "generationConfig.candidateCount");
    }
    return 0;
}

static int gemini_read_stops(struct conv *c, yyjson_val *v)
{
    yyjson_val *one;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > STOPS_MAX) {
        return conv_invalid(c, "a list of at most 64 strings", "generationConfig.stopSequences");
    }
    c->stops = arena_alloc(c->arena, STOPS_MAX * sizeof *c->stops);
    yyjson_arr_foreach(v, i, n, one)
    {
        c->stops[c->n_stops++] = json_slice(one);
    }
    return 0;
}

static int gemini_read_mime(struct conv *c, yyjson_val *v)
{
    if (slice_eq(json_slice(v), SLICE("application/json"))) {
        c->output_format = CONV_OUTPUT_JSON;
    } else if (!slice_eq(json_slice(v), SLICE("text/plain"))) {
        return conv_refuse(c, "generationConfig.responseMimeType",
                           "it can return only text or JSON");
    }
    return 0;
}

static int gemini_read_own_schema(struct conv *c, yyjson_val *v)
{
    c->output_format = CONV_OUTPUT_SCHEMA;
    c->response_schema = gemini_read_schema(c, v);
    return yyjson_is_obj(v) ? 0 : conv_invalid(c, "a schema", "generationConfig.responseSchema");
}
static int gemini_read_json_schema(struct conv *c, yyjson_val *v)
{
    c->output_format = CONV_OUTPUT_SCHEMA;
    c->response_schema = v;
    return yyjson_is_obj(v) ? 0
                            : conv_invalid(c, "a schema", "generationConfig.responseJsonSchema");
}

static int gemini_read_modalities(struct conv *c, yyjson_val *v)
{
    bool text =
        yyjson_arr_size(v) == 1 && slice_ieq(json_slice(yyjson_arr_get_first(v)), SLICE("text"));

    return text ? 0
                : conv_refuse(c, "generationConfig.responseModalities", "it can return only text");
}

/* Reads `thinkingBudget` (0 is off, -1 lets the model decide) or `thinkingLevel`. */
static int gemini_read_thinking(struct conv *c, yyjson_val *v)
{
    yyjson_val *budget = gemini_get(v, "thinkingBudget"), *level = gemini_get(v, "thinkingLevel");
    char name[16];
    size_t n = yyjson_get_len(level);

    if (conv_count(budget) == 0) {
        c->effort = CONV_EFFORT_NONE;
    } else {
        c->thinking = conv_count(budget);
    }
    if (yyjson_is_str(level) && n < sizeof name) {
        for (size_t i = 0; i < n; i++) {
            char ch = yyjson_get_str(level)[i];
            name[i] = (char)(ch >= 'A' && ch <= 'Z' ? ch - 'A' + 'a' : ch);
        }
        c->effort = conv_effort_of(slice_of(name, n));
    }
    return 0;
}

static int gemini_read_logprobs(struct conv *c, yyjson_val *v)
{
    c->logprobs = yyjson_is_true(v);
    return 0;
}
static int gemini_read_top_logprobs(struct conv *c, yyjson_val *v)
{
    c->top_logprobs = conv_count(v);
    return c->top_logprobs >= 0 ? 0
                                : conv_invalid(c, "a whole number", "generationConfig.logprobs");
}

static const struct gemini_member gemini_config[] = {
#define X(id, name) {name, gemini_read_##id},
    GEMINI_NUMBERS(X)
#undef X
        {"maxOutputTokens", gemini_read_max},
    {"candidateCount", gemini_read_n},
    {"stopSequences", gemini_read_stops},
    {"responseMimeType", gemini_read_mime},
    {"responseSchema", gemini_read_own_schema},
    {"responseJsonSchema", gemini_read_json_schema},
    {"responseModalities", gemini_read_modalities},
    {"thinkingConfig", gemini_read_thinking},
    {"responseLogprobs", gemini_read_logprobs},
    {"logprobs", gemini_read_top_logprobs},
};

static int gemini_read_config(struct conv *c, yyjson_val *v)
{
    return yyjson_is_obj(v) ? gemini_read_members(c, v, gemini_config,
                                                  sizeof gemini_config / sizeof gemini_config[0])
                            : conv_invalid(c, "an object", "generationConfig");
}

/* --- top-level members --- */

static int gemini_read_cached(struct conv *c, yyjson_val *v)
{
    (void)v;
    return conv_refuse(c, "cachedContent",
                       "only Google models can read cached content; send the content inline");
}

/* The order matters: `toolConfig` refers to `tools`. */
static const struct gemini_member gemini_members[] = {
    {"systemInstruction", gemini_read_system},
    {"contents", gemini_read_contents},
    {"generationConfig", gemini_read_config},
    {"tools", gemini_read_tools},
    {"toolConfig", gemini_read_tool_config},
    {"cachedContent", gemini_read_cached},
    {"model", NULL},
    {"labels", NULL},
};

int gemini_read(struct conv *c, yyjson_val *request)
{
    /* countTokens wraps the request in this member. */
    yyjson_val *inner = gemini_get(request, "generateContentRequest");

    request = inner != NULL ? inner : request;
    c->turns_name = "contents";
    c->parts_name = "parts";
    c->include_usage = true;
    return gemini_read_members(c, request, gemini_members,
                               sizeof gemini_members / sizeof gemini_members[0]);
}
