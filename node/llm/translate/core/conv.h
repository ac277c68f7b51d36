/* The dialect-neutral form of a chat request. A reader fills it from the client's JSON, and a
 * writer turns it into the provider's JSON. It lives for one translation: its slices point into the
 * parsed request or into the arena. */
#ifndef NODE_LLM_TRANSLATE_CORE_CONV_H_
#define NODE_LLM_TRANSLATE_CORE_CONV_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/json.h"
#include "base/slice.h"

enum conv_role { CONV_SYSTEM, CONV_USER, CONV_ASSISTANT };

enum conv_kind {
    CONV_TEXT,
    CONV_REFUSAL,
    CONV_THINKING,
    CONV_IMAGE,
    CONV_FILE, /* A document. */
    CONV_AUDIO,
    CONV_CALL,  /* A tool call made by the model. */
    CONV_RESULT /* A tool result supplied by the client. */
};

/* The vendor that issued a reasoning signature. Only that vendor can verify it. */
enum conv_vendor {
    CONV_VENDOR_NONE,
    CONV_VENDOR_OPENAI,
    CONV_VENDOR_ANTHROPIC,
    CONV_VENDOR_GOOGLE
};

/* GPT labels its text as a remark made while it works, or as its answer. */
enum conv_phase { CONV_PHASE_NONE, CONV_PHASE_COMMENTARY, CONV_PHASE_FINAL };

/* How many tokens Gemini is to spend on an image or a video. */
enum conv_resolution {
    CONV_RESOLUTION_UNSET,
    CONV_RESOLUTION_LOW,
    CONV_RESOLUTION_MEDIUM,
    CONV_RESOLUTION_HIGH,
    CONV_RESOLUTION_ULTRA_HIGH
};

/* Fitting walks all parts many times, so what it tests in each one shares the first cache line. */
struct conv_part {
    struct conv_part *next;
    struct conv_part *parts; /* The text and media nested in a RESULT or FILE. */
    enum conv_kind kind;
    bool custom, failed; /* `custom` applies to a CALL, `failed` to a RESULT. */
    /* A prompt cache breakpoint follows this part; `cache_long` asks for the one-hour TTL. */
    bool cache_breakpoint, cache_long;
    /* Set for TEXT, REFUSAL, THINKING and a plain-text FILE. It may be abridged; see splice.h. */
    struct slice text;
    struct slice id;   /* The tool call's ID for CALL and RESULT, or the issuer's for THINKING. */
    struct slice tool; /* The tool's name. It is empty for a RESULT in dialects that match by ID. */
    /* The arguments of a CALL: a JSON object, or plain text for a custom tool. */
    struct slice args;
    struct slice signature;         /* The vendor expects this back with its THINKING or CALL. */
    struct conv_part **last;        /* The end of `parts`. */
    struct conv_part *pair;         /* Links a CALL and its RESULT to each other. */
    struct conv_part *next_same_id; /* The next CALL to which the client gave the same ID. */
    /* The message and part index in the client's request, for error messages. */
    unsigned turn_at, at;
    enum conv_vendor vendor;
    enum conv_resolution resolution;
    struct slice issuer; /* Who signed a THINKING, in more detail than `vendor`; may be empty. */
    enum conv_phase phase;
    bool redacted; /* The THINKING is redacted: only its signature is known. */
    bool cites;    /* The client wants citations from this FILE. */
    bool carried;  /* A repair passes the part on unread. */
    /* Set for IMAGE, FILE and AUDIO. The content is either base64 in `data`, which may be
     * abridged too, or at `url`. */
    struct slice mime, data, url, name, detail;
    /* The title of a FILE and a note about it. Both are meant for the model. `name` repeats the
     * title if the client gave no file name. */
    struct slice title, context;
    struct origin_part *origin; /* See origin.h. It is NULL in a translation. */
};

struct conv_turn {
    struct conv_turn *next;
    enum conv_role role;
    unsigned at;       /* The index in the client's request. */
    struct slice name; /* Tells participants with the same role apart. */
    struct conv_part *parts, **last;
};

struct conv_tool {
    struct conv_tool *next;
    struct slice name, description; /* The description may be abridged; see splice.h. */
    /* The tool's namespace, if any, and its name within that namespace. */
    struct slice group, local_name;
    yyjson_val *schema; /* NULL if the tool declares no parameters. */
    bool custom;        /* The tool takes plain text instead of JSON. */
    bool strict, cache_breakpoint, cache_long;
    bool deferred; /* The model sees the tool only after a tool search has found it. */
    bool removed;  /* A message withdraws the tool, or the choice in a repair excludes it. */
    bool carried;  /* A repair passes the tool on unread. */
    struct origin_tool *origin;
};

/* Options for web search run by the provider. */
struct conv_search {
    const char *field;     /* The request field that asked for search, or NULL if none did. */
    struct slice max_uses; /* Empty means unlimited. */
    yyjson_val *allowed, *blocked; /* These are lists of domains. */
    yyjson_val *user_location; /* The user's location: {"city", "region", "country", "timezone"}. */
    struct slice context_size; /* OpenAI's "low" or "high". Empty means the default. */
};

enum conv_choice { CONV_CHOICE_AUTO, CONV_CHOICE_NONE, CONV_CHOICE_ANY, CONV_CHOICE_ONE };
enum conv_modalities { CONV_MODALITIES_TEXT, CONV_MODALITIES_IMAGE, CONV_MODALITIES_BOTH };
enum conv_output_format { CONV_OUTPUT_TEXT, CONV_OUTPUT_JSON, CONV_OUTPUT_SCHEMA };

/* Reasoning effort levels, in increasing order. */
#define CONV_EFFORTS(X)   \
    X(NONE, "none")       \
    X(MINIMAL, "minimal") \
    X(LOW, "low")         \
    X(MEDIUM, "medium")   \
    X(HIGH, "high")       \
    X(XHIGH, "xhigh")     \
    X(MAX, "max")
enum conv_effort {
    CONV_EFFORT_UNSET,
#define X(id, name) CONV_EFFORT_##id,
    CONV_EFFORTS(X)
#undef X
};

/* The options that decide the price. After fitting, they are exactly what is to be sent. */
struct conv_billing {
    struct slice tier;
    const char *tier_field; /* The client's name for it. */
    struct slice cache_key, cache_retention;
    struct slice cache_mode, cache_ttl; /* OpenAI's `prompt_cache_options`. */
    /* Marks have OpenAI's form, in which the long lifetime is 12 hours. */
    bool breakpoints;
    bool no_cache_writes; /* The mode is explicit, and nothing is marked. */
    /* A Chat Completions request asks the provider to store the response, with these labels. */
    bool store;
    yyjson_val *metadata;
};

#define TOOL_SEARCH "tool_search" /* The function that stands for the client's tool search. */

#define CONV_IGNORED_BYTES 1024
#define CONV_CHOICES_MAX   8 /* The most choices that a translated request may ask for. */

struct conv {
    struct arena *arena;
    struct arena *kept; /* For what a response or an error needs. By default it is @arena. */

    struct slice model; /* The provider's name for the model. */
    bool stream, include_usage;
    struct conv_turn *turns, **last;
    struct conv_tool *tools, **last_tool;
    struct conv_search search;
    enum conv_choice choice;
    bool choice_set;
    struct slice choice_name;
    bool no_parallel_calls; /* Parallel tool calls are disabled. */
    /* The client uses OpenAI's legacy `functions`, so the response needs `function_call`. */
    bool functions;
    /* The latest legacy function call. Its result refers to it by name, not by ID. */
    const struct conv_part *called;
    int64_t max_output; /* -1 if unset. */
    int64_t n;          /* The number of choices. */
    /* Numbers are kept as text so that they keep their digits. Empty means unset. */
    struct slice temperature, top_p, top_k, frequency_penalty, presence_penalty, seed;
    struct slice *stops;
    size_t n_stops;
    enum conv_effort effort;
    int64_t thinking; /* The reasoning budget in tokens, or -1 if unset. */
    /* The client wants reasoning and leaves the amount to the model or to `effort`. Reasoning that
     * is turned off is CONV_EFFORT_NONE. */
    bool thinking_auto;
    bool thinking_between_tools; /* The least that some Claude models allow. */
    const char *video;           /* The field of a `video_url` part, or NULL. */
    struct slice verbosity;      /* OpenAI's "low" or "high". Empty means the default. */
    enum conv_output_format output_format;
    struct slice schema_name, schema_description;
    yyjson_val *response_schema;
    bool schema_strict;
    /* Set if fitting emulates structured output with a call of SCHEMA_TOOL. */
    bool schema_as_tool;
    enum conv_modalities modalities;
    const char *modalities_field;          /* The request field that asked for images. */
    struct slice aspect_ratio, image_size; /* Of generated images, such as "16:9" and "2K". */
    struct slice user;                     /* The end user's identifier. */
    /* The client wants the whole prompt cached; `cache_long` asks for the one-hour TTL. */
    bool cache_breakpoint, cache_long;
    struct conv_billing billing;
    /* Safety settings in their vendors' forms, or NULL: Gemini's `safetySettings`, Converse's
     * `guardrailConfig` and OpenAI's `moderation`. A writer passes them on or refuses. */
    yyjson_val *safety_settings, *guardrail_config, *moderation;
    int64_t top_logprobs;
    bool logprobs;
    bool cites;        /* At least one document has citations enabled. */
    struct slice echo; /* JSON members that the response must repeat from the request. */
    /* What the gateway does for the target; see struct translate_target. */
    bool stores;
    struct slice previous_response;
    /* Who searches the deferred tools. The client's own search is the tool TOOL_SEARCH. */
    bool client_searches_tools, provider_searches_tools;
    struct conv_tool *found;    /* The names of the tools that searches have found. */
    struct conv_tool *withheld; /* The tools that the provider is not to see. */
    /* The names of the tools that messages add or remove, newest first. */
    struct conv_tool *tool_changes;
    struct conv_part *summary; /* The latest text that replaces all messages before it. */
    unsigned n_client_tools;   /* How many of Claude's built-in tools have become functions. */
    unsigned built_in_tools;   /* The set of GPT's that have; see responses/client_tools.c. */
    /* The latest settings in the history. They replace those of the request. */
    enum conv_effort late_effort;
    yyjson_val *late_format;

    struct body_edit *edit; /* It omits the long texts (splice.h); may be NULL. */

    /* These fields belong to take.c. There is one mark for each value of the request. */
    const yyjson_val *request;
    uint8_t *marks;
    size_t n_marks;
    struct origin *origin; /* It is set in a repair, which passes the unread values on. */
    bool snake_case;       /* A camelCase member may also be spelled in snake_case. */

    /* These fields report what could not be translated. */
    bool is_regional; /* See struct translate_target. */
    bool lenient;     /* The route has `unsupported: drop`, so unsupported fields are dropped. */
    char ignored[CONV_IGNORED_BYTES]; /* The dropped fields, such as "seed, logit_bias". */
    struct errmsg error;              /* A complete sentence, or empty if there is no error. */
    const char *param;                /* The field that caused the error, or NULL. */
    bool unsupported; /* The request is valid, and another provider may accept it. */
    bool droppable;   /* A lenient route would have dropped the field. */
    /* The client's names for the two lists, such as "messages" and "content". */
    const char *turns_name, *parts_name;
};

void conv_init(struct conv *c, struct arena *a);

/* --- for readers --- */

/* @at is the turn's index in the client's request. */
struct conv_turn *conv_add_turn(struct conv *c, enum conv_role role, size_t at);
struct conv_part *conv_add(struct conv *c, struct conv_turn *t, enum conv_kind kind);
struct conv_part *conv_add_within(struct conv *c, struct conv_part *result, enum conv_kind kind);
struct conv_tool *conv_add_tool(struct conv *c, struct slice name);
/* Moves the tool at *@at to c->withheld. */
void conv_withhold_tool(struct conv *c, struct conv_tool **at);
/* Records the error "`FIELD` must be EXPECTED." and returns Q_EINVAL. The first error wins. */
int conv_invalid(struct conv *c, const char *expected, const char *field, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns a number's original text, or an empty slice if @v is not a number. */
struct slice conv_number(const struct conv *c, yyjson_val *v);
/* Returns a non-negative integer, or -1 if @v is not one. */
int64_t conv_count(yyjson_val *v);
enum conv_effort conv_effort_of(struct slice name); /* Returns UNSET for an unknown name. */
/* Reads a data: URL or a remote URL into @p. Returns false if @url is neither. */
bool conv_read_url(struct conv_part *p, struct slice url);
/* Reads a file that has no media type. It is a PDF unless its name and content say otherwise.
 * Returns false if @data is empty, or a malformed data URL. */
bool conv_read_base64_file(struct conv_part *p, struct slice data);
/* Parses a provider's response leniently, with numbers as raw text. JSON lacks NaN and Infinity, so
 * those become null and the largest double. */
int conv_parse_response(struct slice text, yyjson_doc **ret);
/* Parses @json into the arena, with numbers as raw text. Returns NULL if it is invalid. */
yyjson_val *conv_parse(const struct conv *c, struct slice json);
/* Serializes @v into the arena, so the text outlives the document. */
struct slice conv_json(const struct conv *c, yyjson_val *v);

/* A single value in place of a list is a list of one. Null, false, "" and {} are empty lists. */
static inline size_t conv_list_size(yyjson_val *v)
{
    return yyjson_is_arr(v) ? yyjson_arr_size(v) : yyjson_get_len(v) > 0 || yyjson_is_true(v);
}
static inline yyjson_val *conv_list_first(yyjson_val *v)
{
    return yyjson_is_arr(v) ? yyjson_arr_get_first(v) : v;
}
#define CONV_FOREACH(list, i, n, one)                                                      \
    for ((one) = (list), (i) = 0, (n) = conv_list_size(one), (one) = conv_list_first(one); \
         (i) < (n); (i)++, (one) = unsafe_yyjson_get_next(one))

/* --- report.c: for readers and writers --- */

/* Drops a field that does not affect the response, and reports its name to the client. A list that
 * is full ends in "...". */
void conv_ignore(struct conv *c, const char *field);
/* Rejects a field that would affect the response, and returns Q_EINVAL. On a lenient route it drops
 * the field instead and returns 0. */
int conv_refuse(struct conv *c, const char *field, const char *why);
/* Like conv_refuse(), even on a lenient route. It is for safety settings and conversation state. */
int conv_refuse_always(struct conv *c, const char *field, const char *why);
/* Like conv_refuse(), for one part of a message. */
int conv_refuse_part(struct conv *c, const struct conv_part *p, const char *why);

/* --- for writers --- */

const char *conv_effort_name(enum conv_effort e);
/* Returns the MIME type of an image in base64, or an empty slice for an unknown format. */
struct slice conv_image_kind(struct slice data);
/* Sets an inline image's MIME type from its magic bytes, and rejects unknown formats. */
#define CONV_IMAGE_MAGIC_BYTES 16 /* How much of the base64 text it reads. */
int conv_check_image(struct conv *c, struct conv_part *p);
/* Returns the call or result with @id in turn @t, or NULL. The search starts at @from because calls
 * and results are usually in the same order. */
const struct conv_part *conv_find(const struct conv_turn *t, const struct conv_part *from,
                                  enum conv_kind kind, struct slice id);
/* Appends the texts nested in a RESULT or FILE, separated by newlines. */
void conv_add_texts(struct buf *b, const struct conv_part *p);
/* Returns the content of a text FILE, decoding base64 if needed. It is empty for other files. */
struct slice conv_file_text(const struct conv *c, const struct conv_part *p);
void conv_write(struct jsonw *w, const char *key, yyjson_val *v); /* Numbers keep their digits. */
void conv_write_number(struct jsonw *w, const char *key, struct slice text); /* Skips empty text. */
void conv_write_stops(const struct conv *c, struct jsonw *w, const char *key);
void conv_write_mark(struct jsonw *w, bool set, bool hour); /* Writes `cache_control` if @set. */
/* Writes tool arguments as an object. Truncated JSON is wrapped as {"_raw": text}. */
void conv_write_args(struct jsonw *w, const char *key, struct slice text);
/* Writes the members of the user's location into the open object. */
void conv_write_location(const struct conv *c, struct jsonw *w);
/* Writes "user_location" in the flat form of the Messages and Responses APIs. */
void conv_write_user_location(const struct conv *c, struct jsonw *w);
/* Providers without custom tools get a function with a single string parameter instead. */
#define CONV_TEXT_SCHEMA                                                                   \
    "{\"type\":\"object\",\"properties\":{\"input\":{\"type\":\"string\"}},\"required\":[" \
    "\"input\"]}"
/* Writes @schema, or an empty object schema if the tool has no parameters. */
void conv_write_schema(struct jsonw *w, const char *key, yyjson_val *schema);

#endif /* NODE_LLM_TRANSLATE_CORE_CONV_H_ */
