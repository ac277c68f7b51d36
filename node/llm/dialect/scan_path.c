/* Scans and rewrites Gemini and Bedrock requests, whose model and streaming mode are in the URL
 * path. Their output limit is nested in an object, so a second scanner reads that object. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "node/llm/dialect/answer.h"
#include "node/llm/dialect/scan.h"

/* Google accepts two spellings of a name. They occupy an even index and the next one. */
enum path_field {
    PATH_CONFIG = 0,
    PATH_CACHED = 2,
    PATH_TIER = 4,
    PATH_TURNS = 6,
    PATH_TOOLS,
    PATH_EXTRAS /* Only Bedrock has it. */
};
enum path_config {
    CONFIG_MAX_OUTPUT = 0,
    CONFIG_N = 2,
    CONFIG_THINKING = 4 /* Only Gemini has it. */
};

struct path_names {
    const char *const *fields, *const *config;
    size_t n_fields, n_config;
};
static const char *const gemini_fields[] = {
    "generationConfig", "generation_config", "cachedContent", "cached_content",
    "serviceTier",      "service_tier",      "contents",      "tools"};
static const char *const gemini_config[] = {"maxOutputTokens", "max_output_tokens",
                                            "candidateCount",  "candidate_count",
                                            "thinkingConfig",  "thinking_config"};
/* Fields that Bedrock lacks get names that no request contains. */
static const char *const bedrock_fields[] = {"inferenceConfig",
                                             "\1",
                                             "\2",
                                             "\3",
                                             "serviceTier",
                                             "\5",
                                             "messages",
                                             "toolConfig",
                                             "additionalModelRequestFields"};
static const char *const bedrock_config[] = {"maxTokens", "\1", "\2", "\3"};
/* Claude takes its thinking budget under either name. */
static const char *const bedrock_extras[] = {"thinking", "reasoning_config"};
static const struct path_names path_gemini = {gemini_fields, gemini_config,
                                              ARRAY_LEN(gemini_fields), ARRAY_LEN(gemini_config)};
static const struct path_names path_bedrock = {
    bedrock_fields, bedrock_config, ARRAY_LEN(bedrock_fields), ARRAY_LEN(bedrock_config)};

/* These keys mark parts that are external or not text. */
static const char *const path_media[] = {
    "inlineData", "inline_data", "fileData", "file_data",        "image",
    "document",   "s3Location",  "name",     "thoughtSignature", "ttl"};
/* The last three keys are not media. They bound the tools, and show reasoning and long caching. */
#define PATH_MEDIA_N   (ARRAY_LEN(path_media) - 3)
#define PATH_NAME      PATH_MEDIA_N
#define PATH_SIGNATURE (PATH_MEDIA_N + 1)
#define PATH_TTL       (PATH_MEDIA_N + 2)

void scan_path_init(struct chat_scan *s)
{
    s->path = s->dialect == DIALECT_GEMINI ? &path_gemini : &path_bedrock;
    s->json = jsonscan_new(s->path->fields, s->path->n_fields, path_media, ARRAY_LEN(path_media),
                           NULL, 0);
    s->config = jsonscan_new(s->path->config, s->path->n_config, NULL, 0, NULL, 0);
    if (s->dialect == DIALECT_BEDROCK) {
        s->extras = jsonscan_new(bedrock_extras, ARRAY_LEN(bedrock_extras), NULL, 0, NULL, 0);
        jsonscan_ignore_spelling(s->extras, UINT64_MAX);
    }
}

/* Returns the value under whichever spelling was sent. */
static const struct jsonscan_value *path_either(const struct jsonscan *json, unsigned field)
{
    const struct jsonscan_value *v = jsonscan_get(json, field);

    return v->kind != JSONSCAN_ABSENT ? v : jsonscan_get(json, field + 1);
}

/* The provider might obey the spelling that the cost bound has ignored, even if one is null. */
static bool path_is_twice(const struct jsonscan *json, unsigned field)
{
    return jsonscan_get(json, field)->kind != JSONSCAN_ABSENT &&
           jsonscan_get(json, field + 1)->kind != JSONSCAN_ABSENT;
}

static int path_bad(struct chat_scan *s, const char *name, const char *expected)
{
    (void)snprintf(s->error, sizeof s->error, "`%s` must be %s", name, expected);
    s->param = name;
    return Q_EINVAL;
}

/* Feeds @inner those of the latest @n bytes that lie within the object @field. */
static int path_feed_object(struct chat_scan *s, struct jsonscan *inner, unsigned field,
                            const char *p, size_t n)
{
    const struct jsonscan_value *v = jsonscan_get(s->json, field);
    size_t base = (size_t)s->facts.body_bytes - n;
    size_t from = v->at > base ? v->at : base;
    size_t to = v->end > 0 && v->end < base + n ? v->end : base + n;

    if (v->kind != JSONSCAN_OBJECT || from >= to) {
        return 0;
    }
    if (jsonscan_feed(inner, p + (from - base), to - from) != 0) {
        (void)path_bad(s, s->path->fields[field], "given only once and have no duplicate members");
        return Q_EPROTO;
    }
    return 0;
}

int scan_path_feed(struct chat_scan *s, const char *p, size_t n)
{
    int rv = jsonscan_feed(s->json, p, n);

    for (unsigned i = 0; i < 2 && rv == 0; i++) {
        rv = path_feed_object(s, s->config, PATH_CONFIG + i, p, n);
    }
    return rv == 0 && s->extras != NULL ? path_feed_object(s, s->extras, PATH_EXTRAS, p, n) : rv;
}

/* Also accepts a string, which is how Google's JSON writes 64-bit integers. */
static int path_count(struct chat_scan *s, unsigned field, int64_t *ret)
{
    const struct jsonscan_value *v = path_either(s->config, field);
    char text[24];
    uint64_t n;
    size_t len;

    if (path_is_twice(s->config, field)) {
        return path_bad(s, s->path->config[field], "given once");
    }
    if (v->kind == JSONSCAN_ABSENT || v->kind == JSONSCAN_NULL) {
        return 0;
    }
    if (jsonscan_u64(v, 1ull << 40, &n) != 0 &&
        (jsonscan_string(v, text, sizeof text, &len) != 0 ||
         scan_u64(slice_of(text, len), 1ull << 40, &n) != 0)) {
        return path_bad(s, s->path->config[field], "a whole number");
    }
    *ret = (int64_t)n;
    return 0;
}

/* Of the types default, flex, reserved and priority, only the last costs more for each token. */
static void path_bedrock_tier(struct chat_facts *f, const struct jsonscan_value *tier)
{
    f->tier_open = tier->kind == JSONSCAN_ABSENT || tier->kind == JSONSCAN_NULL;
    if (f->tier_open) {
        return;
    }
    f->tier_odd = !tier->captured;
    if (tier->captured && body_may_have(jsonscan_captured(tier), "priority")) {
        f->tier = f->likely_tier = USAGE_TIER_PRIORITY;
    } else if (tier->captured && body_may_have(jsonscan_captured(tier), "flex")) {
        f->likely_tier = USAGE_TIER_FLEX;
    }
}

static void path_gemini_effort(struct chat_facts *f, const struct jsonscan_value *thinking)
{
    const struct body v = jsonscan_captured(thinking);

    if (thinking->captured) {
        scan_effort(f, body_get(v, "thinkingLevel"), body_get(v, "thinkingBudget"));
        scan_effort(f, body_get(v, "thinking_level"), body_get(v, "thinking_budget"));
    }
}

int scan_path_end(struct chat_scan *s)
{
    struct chat_facts *f = &s->facts;
    const struct jsonscan_value *turns = jsonscan_get(s->json, PATH_TURNS);
    int rv = 0;

    if (s->plain) {
        f->max_output = 1; /* The cost bound needs an output limit. */
        f->n = 1;
        return 0;
    }
    if (turns->kind != JSONSCAN_ARRAY) {
        return path_bad(s, s->path->fields[PATH_TURNS], "an array");
    }
    for (unsigned field = PATH_CONFIG; field < PATH_TURNS; field += 2) {
        if (path_is_twice(s->json, field)) {
            return path_bad(s, s->path->fields[field], "given once");
        }
    }
    f->max_output = -1;
    f->n = 1;
    rv = path_count(s, CONFIG_MAX_OUTPUT, &f->max_output);
    if (rv == 0) {
        rv = path_count(s, CONFIG_N, &f->n);
    }
    f->include_usage = true;
    f->n_messages = turns->n_items;
    f->n_tools =
        jsonscan_get(s->json, PATH_TOOLS)->n_items > 0 ? jsonscan_deep(s->json, PATH_NAME) : 0;
    s->facts.state = path_either(s->json, PATH_CACHED)->kind == JSONSCAN_STRING;
    f->refers = f->state;
    for (size_t i = 0; i < PATH_MEDIA_N; i++) {
        f->refers = f->refers || jsonscan_deep(s->json, i) > 0;
    }
    f->media = f->refers;
    f->thoughts = jsonscan_deep(s->json, PATH_SIGNATURE) > 0;
    f->long_cache = jsonscan_deep(s->json, PATH_TTL) > 0;
    if (s->dialect == DIALECT_BEDROCK) {
        path_bedrock_tier(f, jsonscan_get(s->json, PATH_TIER));
        scan_thinking(f, jsonscan_get(s->extras, 0), jsonscan_get(s->extras, 1), "budget_tokens");
    } else {
        scan_tier_name(f, path_either(s->json, PATH_TIER));
        path_gemini_effort(f, path_either(s->config, CONFIG_THINKING));
    }
    return rv;
}

/* --- rewriting --- */

void scan_path_rewrite(const struct chat_scan *s, int64_t max_output, struct chunkq *out)
{
    const struct jsonscan_value *config = path_either(s->json, PATH_CONFIG);
    const struct jsonscan_value *v = path_either(s->config, CONFIG_MAX_OUTPUT);
    const char *key = s->path->config[CONFIG_MAX_OUTPUT];
    size_t at = config->at, end = config->end;
    struct buf text;
    struct jsonw w;
    uint64_t old;

    if (s->plain || max_output < 0 ||
        (jsonscan_u64(v, INT64_MAX, &old) == 0 && old == (uint64_t)max_output)) {
        return;
    }
    buf_init(&text, 128);
    jsonw_init(&w, &text);
    if (config->kind == JSONSCAN_OBJECT && v->kind != JSONSCAN_ABSENT) {
        jsonw_i64(&w, max_output);
        at = config->at + v->at;
        end = config->at + v->end;
    } else if (config->kind == JSONSCAN_OBJECT) {
        jsonw_ki64(&w, key, max_output);
        buf_add_str(&text, config->n_items > 0 ? "," : "");
        at = end = config->at + 1;
    } else if (config->kind != JSONSCAN_ABSENT) { /* The value is null. */
        jsonw_obj(&w);
        jsonw_ki64(&w, key, max_output);
        jsonw_obj_end(&w);
    } else {
        jsonw_kobj(&w, s->path->fields[PATH_CONFIG]);
        jsonw_ki64(&w, key, max_output);
        jsonw_obj_end(&w);
        buf_add_u8(&text, ','); /* The request is never empty: it has messages. */
        at = end = jsonscan_object_at(s->json) + 1;
    }
    answer_replace(out, at, end, buf_slice(&text));
    buf_deinit(&text);
}

const struct jsonscan_value *scan_path_turns(const struct chat_scan *s)
{
    return jsonscan_get(s->json, PATH_TURNS);
}

const struct jsonscan_value *scan_path_tools(const struct chat_scan *s)
{
    return jsonscan_get(s->json, PATH_TOOLS);
}
