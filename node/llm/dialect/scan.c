/* What the gateway reads of a chat request: a few top-level fields, counts, and whether something
 * in it has no size of its own. */
#include <string.h>

#include "base/body/bulk.h"
#include "base/body/jsonscan.h"
#include "base/check.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/mem.h"
#include "node/llm/dialect/items.h"
#include "node/llm/dialect/prompt.h"
#include "node/llm/dialect/rescan.h"
#include "node/llm/dialect/scan.h"

const char *const chat_fields[FIELD_N_] = {
#define X(id, name) [FIELD_##id] = name,
    CHAT_FIELDS(X)
#undef X
};

/* No fact depends on the text of these, so the scanner need not try to capture it. */
#define CHAT_BULKY_FIELDS                                                                        \
    (1ull << FIELD_MESSAGES | 1ull << FIELD_INPUT | 1ull << FIELD_PROMPT | 1ull << FIELD_TOOLS | \
     1ull << FIELD_FUNCTIONS | 1ull << FIELD_PREDICTION)

/* Keys and types of parts whose tokens are not bounded by their bytes. */
static const char *const chat_deep_keys[] = {"image_url",
                                             "file_id",
                                             "file_ids",
                                             "input_audio",
                                             "file_data",
                                             "audio",
                                             "ttl",
                                             "signature",
                                             "reasoning_details",
                                             "summary",
                                             "encrypted_index",
                                             "extra_content",
                                             "previous_message_id",
                                             "tools",
                                             "service_tier",
                                             "speed",
                                             "reasoning_mode",
                                             "mcp_servers",
                                             "multi_agent",
                                             "web_search_options",
                                             "reasoning"};
#define CHAT_DEEP_FILE  1 /* And the next. */
#define CHAT_DEEP_AUDIO 5
/* The last are no such parts. */
#define CHAT_DEEP_TTL     (ARRAY_LEN(chat_deep_keys) - 15)
#define CHAT_DEEP_SIGN    (ARRAY_LEN(chat_deep_keys) - 14)
#define CHAT_DEEP_DETAILS (ARRAY_LEN(chat_deep_keys) - 13)
#define CHAT_DEEP_SUMMARY (ARRAY_LEN(chat_deep_keys) - 12)
#define CHAT_DEEP_INDEX   (ARRAY_LEN(chat_deep_keys) - 11)
#define CHAT_DEEP_EXTRA   (ARRAY_LEN(chat_deep_keys) - 10)
#define CHAT_DEEP_THREAD  (ARRAY_LEN(chat_deep_keys) - 9)
#define CHAT_DEEP_TOOLS   (ARRAY_LEN(chat_deep_keys) - 8)
#define CHAT_DEEP_TIER    (ARRAY_LEN(chat_deep_keys) - 7)
#define CHAT_DEEP_SPEED   (ARRAY_LEN(chat_deep_keys) - 6)
#define CHAT_DEEP_RARE    (ARRAY_LEN(chat_deep_keys) - 5) /* And the next three. */
/* Only the Responses API counts it, because Chat messages often have a text of that name. */
#define CHAT_DEEP_REASONING (ARRAY_LEN(chat_deep_keys) - 1)
/* The last type of each list is no such part, nor is the one before it in the Responses API. */
static const char *const chat_deep_types_openai[] = {
    "image_url",    "input_image", "input_audio", "file",  "input_file",  "video_url",
    "document_url", "audio_url",   "audio",       "video", "input_video", "mcp"};
static const char *const chat_deep_types_anthropic[] = {
    "image", "document", "container_upload", "search_result", "url", "file",
    "audio", "video",    "tool_definition"};
static const char *const chat_deep_types_responses[] = {"input_image",
                                                        "input_audio",
                                                        "input_file",
                                                        "audio",
                                                        "input_video",
                                                        "input_video_reference",
                                                        "video_read_call_output",
                                                        "item_reference",
                                                        "mcp",
                                                        "configuration_update"};

static const struct chat_deep_types {
    const char *const *names;
    size_t n;
} chat_deep_types[DIALECT_N_] = {
    [DIALECT_OPENAI] = {chat_deep_types_openai, ARRAY_LEN(chat_deep_types_openai)},
    [DIALECT_ANTHROPIC] = {chat_deep_types_anthropic, ARRAY_LEN(chat_deep_types_anthropic)},
    [DIALECT_RESPONSES] = {chat_deep_types_responses, ARRAY_LEN(chat_deep_types_responses)},
};

const char *dialect_name(enum dialect d)
{
    switch (d) {
    case DIALECT_OPENAI:
        return "OpenAI";
    case DIALECT_ANTHROPIC:
        return "Anthropic";
    case DIALECT_RESPONSES:
        return "OpenAI Responses";
    case DIALECT_GEMINI:
        return "Gemini";
    case DIALECT_BEDROCK:
        return "Bedrock";
    case DIALECT_N_:
        break;
    }
    UNREACHABLE();
}

static bool chat_knows_type(struct slice type)
{
    return items_kind_of(type) != ITEMS_UNKNOWN;
}

struct chat_scan *chat_scan_new(enum dialect d)
{
    struct chat_scan *s = mem_zalloc(sizeof *s);
    const struct chat_deep_types *types = &chat_deep_types[d];

    s->dialect = d;
    if (d == DIALECT_GEMINI || d == DIALECT_BEDROCK) {
        scan_path_init(s);
        return s;
    }
    s->n_deep_types = types->n - (d == DIALECT_RESPONSES ? 2 : 1);
    s->json = jsonscan_new(chat_fields, FIELD_N_, chat_deep_keys,
                           CHAT_DEEP_REASONING + (d == DIALECT_RESPONSES), types->names, types->n);
    jsonscan_ignore_spelling(s->json, ~CHAT_BULKY_FIELDS);
    jsonscan_watch_types(s->json, d == DIALECT_RESPONSES ? FIELD_INPUT : FIELD_MESSAGES,
                         d == DIALECT_RESPONSES ? 3 : 5, chat_knows_type);
    return s;
}

void chat_scan_free(struct chat_scan *s)
{
    if (s != NULL) {
        jsonscan_free(s->json);
        jsonscan_free(s->config);
        jsonscan_free(s->extras);
        mem_free(s);
    }
}

struct chat_scan *chat_scan_split(struct chat_scan *s)
{
    struct chat_scan *rest = mem_dup(s, sizeof *s);

    s->json = s->config = s->extras = NULL;
    return rest;
}

bool chat_scan_is_split(const struct chat_scan *s)
{
    return s->json == NULL;
}

void chat_scan_reset(struct chat_scan *s)
{
    jsonscan_reset(s->json);
    if (s->config != NULL) {
        jsonscan_reset(s->config);
    }
    if (s->extras != NULL) {
        jsonscan_reset(s->extras);
    }
    s->facts = (struct chat_facts){0};
    s->error[0] = s->unknown_items[0] = 0;
    s->param = NULL;
    s->plain = s->legacy = s->items_declare = false;
}

int chat_scan_feed(struct chat_scan *s, const char *p, size_t n)
{
    s->facts.body_bytes += n;
    return s->path != NULL ? scan_path_feed(s, p, n) : jsonscan_feed(s->json, p, n);
}

int chat_scan_feed_all(struct chat_scan *s, const struct chunkq *body)
{
    int rv = 0;

    for (const struct chunk *c = body->first; c != NULL && rv == 0; c = c->next) {
        rv = chat_scan_feed(s, c->p, c->n);
    }
    return rv;
}

void chat_scan_feed_piece(void *scan, struct slice piece, bool is_valid)
{
    struct chat_scan *s = scan;

    if (is_valid && s->path == NULL && jsonscan_skip_text(s->json, piece.n)) {
        s->facts.body_bytes += piece.n;
    } else {
        (void)chat_scan_feed(s, piece.p, piece.n);
    }
}

void chat_scan_feed_edit(struct chat_scan *s, const struct chat_scan *before,
                         const struct body_edit *e, const struct chunkq *body)
{
    if (s->path != NULL) {
        body_edit_feed(e, body, chat_scan_feed_piece, s);
        return;
    }
    s->facts.body_bytes += body->n_bytes;
    jsonscan_feed_edit(s->json, before != NULL ? before->json : NULL, e, body);
}

struct body chat_body(const struct chat_scan *s, const struct chunkq *bytes)
{
    bool has_input;

    if (s == NULL || chat_scan_is_split(s)) {
        return body_of_chunks(bytes);
    }
    if (s->path != NULL) {
        return jsonscan_body(s->json, bytes, scan_path_turns(s), scan_path_tools(s));
    }
    has_input = s->dialect == DIALECT_RESPONSES || (s->plain && scan_given(s, FIELD_INPUT));
    return jsonscan_body(s->json, bytes,
                         jsonscan_get(s->json, has_input ? FIELD_INPUT : FIELD_MESSAGES),
                         jsonscan_get(s->json, FIELD_TOOLS));
}

void chat_scan_forget(struct chat_scan *s)
{
    if (!chat_scan_is_split(s)) {
        jsonscan_forget(s->json);
    }
}

void chat_scan_trim(const struct chat_scan *s)
{
    if (s != NULL && !chat_scan_is_split(s)) {
        jsonscan_trim(s->json);
    }
}

const char *chat_scan_error(const struct chat_scan *s)
{
    return s->error[0] != 0 ? s->error : jsonscan_error(s->json);
}

const char *chat_scan_param(const struct chat_scan *s)
{
    return s->param;
}

static int chat_bad(struct chat_scan *s, enum chat_field f, const char *expected)
{
    (void)snprintf(s->error, sizeof s->error, "`%s` must be %s", chat_fields[f], expected);
    s->param = chat_fields[f];
    return Q_EINVAL;
}

static const struct jsonscan_value *chat_get(const struct chat_scan *s, enum chat_field f)
{
    return jsonscan_get(s->json, f);
}

bool scan_given(const struct chat_scan *s, enum chat_field f)
{
    enum jsonscan_kind k = chat_get(s, f)->kind;

    return k != JSONSCAN_ABSENT && k != JSONSCAN_NULL;
}

bool chat_is_plain(const char *text, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if ((unsigned char)text[i] < ' ' || text[i] == 0x7f) {
            return false;
        }
    }
    return true;
}

bool chat_scan_path(struct chat_scan *s, struct slice model, bool stream)
{
    s->facts.stream = stream;
    return model.n > 0 && chat_is_plain(model.p, model.n) &&
           slice_copy_str(model, s->facts.model, sizeof s->facts.model);
}

void chat_scan_plain(struct chat_scan *s)
{
    s->plain = true;
}

void chat_scan_legacy(struct chat_scan *s)
{
    s->legacy = true;
}

bool chat_scan_named(struct chat_scan *s, struct slice model)
{
    s->facts.named = chat_scan_path(s, model, false);
    return s->facts.named;
}

static int chat_scan_model(struct chat_scan *s)
{
    size_t n;

    s->facts.prompts = s->dialect == DIALECT_RESPONSES && scan_given(s, FIELD_PROMPT);
    s->facts.litellm = scan_given(s, FIELD_GUARDRAILS) || scan_given(s, FIELD_PROMPT_ID);
    if (s->facts.named || (s->facts.prompts && !scan_given(s, FIELD_MODEL))) {
        return 0;
    }
    if (jsonscan_string(chat_get(s, FIELD_MODEL), s->facts.model, sizeof s->facts.model, &n) != 0 ||
        n == 0 || !chat_is_plain(s->facts.model, n)) {
        return chat_bad(s, FIELD_MODEL, "a string of 1 to 256 bytes without control characters");
    }
    return 0;
}

static int chat_scan_count(struct chat_scan *s, enum chat_field f, uint64_t max, int64_t *ret)
{
    uint64_t v;

    if (!scan_given(s, f)) {
        return 0;
    }
    if (jsonscan_u64(chat_get(s, f), max, &v) != 0) {
        char expected[64];
        (void)snprintf(expected, sizeof expected, "a whole number from 0 to %llu",
                       (unsigned long long)max);
        return chat_bad(s, f, expected);
    }
    if (*ret < 0 || (int64_t)v < *ret) {
        *ret = (int64_t)v;
    }
    return 0;
}

/* Each prompt has answers of its own, and more are made than are told: `best_of`. Tokens in place
 * of text look like so many prompts: nothing here tells them apart. */
static int chat_scan_prompts(struct chat_scan *s)
{
    const struct jsonscan_value *v = chat_get(s, FIELD_PROMPT);
    int64_t best = -1;
    int rv = chat_scan_count(s, FIELD_BEST_OF, 1u << 20, &best);

    s->facts.n = best > s->facts.n ? best : s->facts.n;
    if (v->kind == JSONSCAN_ARRAY && v->n_items > 1) {
        s->facts.n *= v->n_items < 1u << 20 ? (int64_t)v->n_items : 1 << 20;
    }
    return rv;
}

static int chat_scan_bounds(struct chat_scan *s)
{
    struct chat_facts *f = &s->facts;
    bool responses = s->dialect == DIALECT_RESPONSES;
    int rv = chat_scan_count(s, responses ? FIELD_MAX_OUTPUT_TOKENS : FIELD_MAX_TOKENS, 1ull << 40,
                             &f->max_output);

    if (rv == 0 && s->dialect == DIALECT_OPENAI) {
        rv = chat_scan_count(s, FIELD_MAX_COMPLETION_TOKENS, 1ull << 40, &f->max_output);
    }
    f->n = -1;
    if (rv == 0 && s->dialect == DIALECT_OPENAI) {
        rv = chat_scan_count(s, FIELD_N, 1u << 20, &f->n);
    }
    f->n = f->n < 0 ? 1 : f->n;
    return rv == 0 && s->legacy ? chat_scan_prompts(s) : rv;
}

/* A count in an object of which everything else is the provider's business; 0: there is none. */
static int64_t chat_count_in(const struct jsonscan_value *v, const char *name)
{
    uint64_t n;

    return v->captured && body_u64(body_get(jsonscan_captured(v), name), (1ull << 40) - 1, &n)
               ? (int64_t)n
               : 0;
}

#define CHAT_HARD_TOKENS 8192 /* A larger thinking budget is more than medium effort. */

void scan_effort(struct chat_facts *f, struct body effort, struct body budget)
{
    char space[8];
    const struct slice word = body_string_in(effort, space, sizeof space);
    uint64_t tokens;

    f->is_hard = f->is_hard || slice_ieq(word, SLICE("high")) || slice_eq(word, SLICE("xhigh")) ||
                 slice_eq(word, SLICE("max")) ||
                 (body_u64(budget, UINT64_MAX, &tokens) && tokens > CHAT_HARD_TOKENS);
}

static void chat_scan_effort(struct chat_scan *s)
{
    const struct jsonscan_value *word = chat_get(s, FIELD_REASONING_EFFORT),
                                *object = chat_get(s, s->dialect == DIALECT_ANTHROPIC
                                                          ? FIELD_OUTPUT_CONFIG
                                                          : FIELD_REASONING);

    if (word->captured) {
        scan_effort(&s->facts, jsonscan_captured(word), (struct body){0});
    }
    if (object->captured) {
        scan_effort(&s->facts, body_get(jsonscan_captured(object), "effort"), (struct body){0});
    }
}

/* A budget of the output limit or more covers several responses, and does not bear on it. */
void scan_thinking(struct chat_facts *f, const struct jsonscan_value *own,
                   const struct jsonscan_value *other, const char *other_name)
{
    const int64_t a = chat_count_in(own, "budget_tokens"), b = chat_count_in(other, other_name);

    f->thinking = a > b ? a : b;
    f->is_hard = f->thinking > CHAT_HARD_TOKENS;
    if (f->max_output >= 0 && f->thinking >= f->max_output) {
        f->thinking = 0;
    }
}

/* {"include_usage": true, ...}; everything else of it is the provider's business. */
static int chat_scan_stream_options(struct chat_scan *s)
{
    const struct jsonscan_value *v = chat_get(s, FIELD_STREAM_OPTIONS);
    yyjson_doc *doc;

    if (s->dialect != DIALECT_OPENAI) {
        s->facts.include_usage = true;
        return 0;
    }
    if (!scan_given(s, FIELD_STREAM_OPTIONS)) {
        return 0;
    }
    if (v->kind != JSONSCAN_OBJECT || !v->captured ||
        json_parse(slice_of(v->raw, v->raw_n), &doc, NULL) != 0) {
        return chat_bad(s, FIELD_STREAM_OPTIONS, "an object of at most 512 bytes");
    }
    s->facts.include_usage =
        yyjson_is_true(yyjson_obj_get(yyjson_doc_get_root(doc), "include_usage"));
    yyjson_doc_free(doc);
    return 0;
}

/* What makes the provider run a model more than once for one answer. */
static void chat_scan_passes(struct chat_scan *s)
{
    const struct jsonscan_value *edits = chat_get(s, FIELD_CONTEXT_MANAGEMENT);

    if (s->dialect == DIALECT_OPENAI) {
        return;
    }
    s->facts.compacts = scan_given(s, FIELD_CONTEXT_MANAGEMENT) &&
                        (!edits->captured || body_may_have(jsonscan_captured(edits), "*compact*"));
    s->facts.n_fallbacks = chat_get(s, FIELD_FALLBACKS)->n_items;
}

/* Whether the request spells out the default lifetime of OpenAI's prompt cache. */
static bool chat_has_default_ttl(const struct chat_scan *s)
{
    const struct jsonscan_value *v = chat_get(s, FIELD_PROMPT_CACHE_OPTIONS);

    return body_is(body_get(jsonscan_captured(v), "ttl"), SLICE("30m"));
}

/* This is Vercel's field for the lifetime. */
static bool chat_has_long_cache_ttl(const struct chat_scan *s)
{
    return scan_given(s, FIELD_CACHE_TTL) &&
           !body_is(jsonscan_captured(chat_get(s, FIELD_CACHE_TTL)), SLICE("5m"));
}

static bool chat_has_inner(const struct chat_scan *s, size_t key_no, enum chat_field f)
{
    const unsigned n = jsonscan_deep(s->json, key_no);

    return n > 1 || (n == 1 && chat_get(s, f)->kind == JSONSCAN_ABSENT);
}

/* Any item that declares something has an unknown type, or one of these words. */
static void chat_scan_items(struct chat_scan *s)
{
    unsigned rare = 0;

    for (size_t i = CHAT_DEEP_RARE; i < CHAT_DEEP_REASONING; i++) {
        rare |= jsonscan_deep(s->json, i);
    }
    s->items_declare = jsonscan_unknown_types(s->json, s->unknown_items) || rare != 0 ||
                       chat_has_inner(s, CHAT_DEEP_TOOLS, FIELD_TOOLS) ||
                       chat_has_inner(s, CHAT_DEEP_TIER, FIELD_SERVICE_TIER) ||
                       chat_has_inner(s, CHAT_DEEP_SPEED, FIELD_SPEED) ||
                       (s->dialect == DIALECT_RESPONSES &&
                        (jsonscan_deep_type(s->json, s->n_deep_types + 1) > 0 ||
                         chat_has_inner(s, CHAT_DEEP_REASONING, FIELD_REASONING)));
}

static void chat_scan_references(struct chat_scan *s)
{
    const unsigned ttls = jsonscan_deep(s->json, CHAT_DEEP_TTL);
    const bool has_servers = chat_get(s, FIELD_MCP_SERVERS)->n_items > 0;
    bool refers =
        scan_given(s, FIELD_PREVIOUS_RESPONSE_ID) || scan_given(s, FIELD_CONTAINER) || has_servers;

    if (s->dialect == DIALECT_RESPONSES) {
        refers = refers || scan_given(s, FIELD_CONVERSATION) || scan_given(s, FIELD_PROMPT);
        s->facts.background = scan_given(s, FIELD_BACKGROUND) &&
                              chat_get(s, FIELD_BACKGROUND)->kind != JSONSCAN_FALSE;
    }
    /* {"type": "continue", "previous_message_id": "..."}; one that begins refers to nothing. */
    s->facts.thread = s->dialect == DIALECT_ANTHROPIC && scan_given(s, FIELD_THREAD) &&
                      jsonscan_deep(s->json, CHAT_DEEP_THREAD) > 0;
    s->facts.begins_thread =
        s->dialect == DIALECT_ANTHROPIC && scan_given(s, FIELD_THREAD) && !s->facts.thread;
    refers = refers || s->facts.thread;
    s->facts.state = refers;
    for (size_t i = 0; i < CHAT_DEEP_TTL; i++) {
        refers = refers || jsonscan_deep(s->json, i) > 0;
    }
    for (size_t i = 0; i < s->n_deep_types; i++) {
        refers = refers || jsonscan_deep_type(s->json, i) > 0;
    }
    s->facts.refers = refers;
    s->facts.files =
        jsonscan_deep(s->json, CHAT_DEEP_FILE) + jsonscan_deep(s->json, CHAT_DEEP_FILE + 1) > 0;
    s->facts.media = refers;
    s->facts.audio =
        refers && s->dialect == DIALECT_OPENAI && jsonscan_deep(s->json, CHAT_DEEP_AUDIO) > 0;
    s->facts.mcp_tools =
        s->dialect != DIALECT_ANTHROPIC && jsonscan_deep_type(s->json, s->n_deep_types) > 0;
    s->facts.long_cache =
        ttls > 1 || (ttls == 1 && !chat_has_default_ttl(s)) || chat_has_long_cache_ttl(s);
    s->facts.thoughts =
        jsonscan_deep(s->json, s->dialect == DIALECT_ANTHROPIC   ? CHAT_DEEP_SIGN
                               : s->dialect == DIALECT_RESPONSES ? CHAT_DEEP_SUMMARY
                                                                 : CHAT_DEEP_DETAILS) > 0 ||
        jsonscan_deep(s->json, CHAT_DEEP_INDEX) > 0 || jsonscan_deep(s->json, CHAT_DEEP_EXTRA) > 0;
    s->facts.inline_tools = s->dialect == DIALECT_ANTHROPIC
                                ? jsonscan_deep_type(s->json, s->n_deep_types) > 0
                                : chat_has_inner(s, CHAT_DEEP_TOOLS, FIELD_TOOLS);
    s->facts.hosted_tools = scan_given(s, FIELD_WEB_SEARCH_OPTIONS) || has_servers;
}

/* The Responses API has `input`, which may be one text, or wait at the provider; embeddings have
 * it, too, and completions a `prompt`. */
static int chat_scan_messages(struct chat_scan *s)
{
    bool input = s->dialect == DIALECT_RESPONSES || s->plain;
    enum chat_field f = input ? FIELD_INPUT : s->legacy ? FIELD_PROMPT : FIELD_MESSAGES;
    const struct jsonscan_value *v = chat_get(s, f);
    bool optional = f != FIELD_MESSAGES && !s->plain;

    s->facts.n_messages = v->kind == JSONSCAN_ARRAY ? v->n_items : 1;
    if ((optional && !scan_given(s, f)) || (f != FIELD_MESSAGES && v->kind == JSONSCAN_STRING)) {
        return 0;
    }
    return v->kind == JSONSCAN_ARRAY
               ? 0
               : chat_bad(s, f, f == FIELD_MESSAGES ? "an array" : "a string or an array");
}

#define CHAT_KEY_BIT(key) JSONSCAN_LENGTH_BIT(sizeof(key) - 1)
#define CHAT_USER_KEYS                                                                     \
    (CHAT_KEY_BIT("user") | CHAT_KEY_BIT("safety_identifier") | CHAT_KEY_BIT("metadata") | \
     CHAT_KEY_BIT("prompt_cache_key"))

int chat_scan_end(struct chat_scan *s, const struct chat_facts **ret)
{
    struct chat_facts *f = &s->facts;
    const struct jsonscan_value *stream;
    int rv = jsonscan_end(s->json);

    if (f->body_bytes == 0) {
        (void)snprintf(s->error, sizeof s->error, "it is empty; a JSON object is expected");
        return Q_EINVAL;
    }
    f->may_name_user = (jsonscan_other_lengths(s->json) & CHAT_USER_KEYS) != 0;
    if (s->path != NULL) {
        *ret = f;
        return rv == 0 ? scan_path_end(s) : rv;
    }
    stream = chat_get(s, FIELD_STREAM);
    f->max_output = -1;
    if (rv == 0) {
        rv = chat_scan_model(s);
    }
    if (rv == 0 && scan_given(s, FIELD_STREAM) && stream->kind != JSONSCAN_TRUE &&
        stream->kind != JSONSCAN_FALSE) {
        rv = chat_bad(s, FIELD_STREAM, "true or false");
    }
    if (rv == 0) {
        rv = chat_scan_messages(s);
    }
    if (rv == 0 && s->plain) {
        f->max_output = f->n = 1; /* For bounds, which need one. */
        *ret = f;
        return 0;
    }
    if (rv == 0) {
        rv = chat_scan_bounds(s);
    }
    if (rv == 0) {
        rv = chat_scan_stream_options(s);
    }
    if (rv != 0) {
        return rv;
    }
    f->stream = stream->kind == JSONSCAN_TRUE;
    f->n_tools = chat_get(s, FIELD_TOOLS)->n_items + chat_get(s, FIELD_FUNCTIONS)->n_items;
    scan_thinking(f, chat_get(s, FIELD_THINKING), chat_get(s, FIELD_REASONING), "max_tokens");
    chat_scan_effort(s);
    f->predicts = s->dialect == DIALECT_OPENAI && scan_given(s, FIELD_PREDICTION);
    scan_tier(s);
    chat_scan_passes(s);
    chat_scan_items(s);
    chat_scan_references(s);
    *ret = f;
    return 0;
}

/* Recorded responses bill about 120 tokens around each question. The bound allows twice as many. */
#define CHAT_MESSAGES_PER_QUESTION 16

void chat_scan_questions(struct chat_scan *s, size_t n)
{
    ASSERT(s->plain && s->path == NULL);
    s->facts.n_messages = chat_get(s, FIELD_INPUT)->n_items + CHAT_MESSAGES_PER_QUESTION * n;
    s->facts.max_output = (int64_t)n;
    chat_scan_references(s);
}

/* Every token stands for at least one byte of the text that is tokenised; what the provider adds
 * around messages and tools is small and counted generously. */
int64_t chat_prompt_bound(const struct chat_facts *f)
{
    int64_t bound = (int64_t)f->body_bytes + 32 + 16 * (int64_t)f->n_messages;

    return f->n_tools > 0 ? bound + 1024 + 64 * (int64_t)f->n_tools : bound;
}
