/* The request scanner's state, shared by the files that scan, bound and rewrite requests. */
#ifndef NODE_LLM_DIALECT_SCAN_H_
#define NODE_LLM_DIALECT_SCAN_H_

#include <stdio.h>

#include "base/body/jsonscan.h"
#include "node/llm/dialect/dialect.h"

/* The top-level fields that are read. All others are only checked for valid syntax. */
#define CHAT_FIELDS(X)                                \
    X(MODEL, "model")                                 \
    X(STREAM, "stream")                               \
    X(STREAM_OPTIONS, "stream_options")               \
    X(MAX_TOKENS, "max_tokens")                       \
    X(MAX_COMPLETION_TOKENS, "max_completion_tokens") \
    X(STORE, "store")                                 \
    X(N, "n")                                         \
    X(MESSAGES, "messages")                           \
    X(TOOLS, "tools")                                 \
    X(FUNCTIONS, "functions")                         \
    X(SERVICE_TIER, "service_tier")                   \
    X(SPEED, "speed")                                 \
    X(INFERENCE_GEO, "inference_geo")                 \
    X(CONTEXT_MANAGEMENT, "context_management")       \
    X(FALLBACKS, "fallbacks")                         \
    X(THINKING, "thinking")                           \
    X(REASONING, "reasoning")                         \
    X(REASONING_EFFORT, "reasoning_effort")           \
    X(OUTPUT_CONFIG, "output_config")                 \
    X(PREDICTION, "prediction")                       \
    X(WEB_SEARCH_OPTIONS, "web_search_options")       \
    X(PREVIOUS_RESPONSE_ID, "previous_response_id")   \
    X(CONTAINER, "container")                         \
    X(MCP_SERVERS, "mcp_servers")                     \
    X(INPUT, "input")                                 \
    X(MAX_OUTPUT_TOKENS, "max_output_tokens")         \
    X(CONVERSATION, "conversation")                   \
    X(PROMPT, "prompt")                               \
    X(BEST_OF, "best_of")                             \
    X(THREAD, "thread")                               \
    X(BACKGROUND, "background")                       \
    X(SEED, "seed")                                   \
    X(GUARDRAILS, "guardrails")                       \
    X(PROMPT_CACHE_OPTIONS, "prompt_cache_options")   \
    X(CACHE_TTL, "cache_ttl")                         \
    X(PROMPT_ID, "prompt_id")

enum chat_field {
#define X(id, name) FIELD_##id,
    CHAT_FIELDS(X)
#undef X
        FIELD_N_
};
extern const char *const chat_fields[FIELD_N_];

struct chat_scan {
    enum dialect dialect;
    struct jsonscan *json;
    /* For dialects with the model in the URL path (scan_path.c), `path` has their field names and
     * `config` scans the object that holds the output limit. Both are NULL otherwise. */
    const struct path_names *path;
    bool plain;  /* The request has no messages and no output to limit. */
    bool legacy; /* This is OpenAI's legacy Completions API, with a `prompt`. */
    struct jsonscan *config;
    struct jsonscan *extras; /* Bedrock's object for the model's own fields; otherwise NULL. */
    size_t n_deep_types;
    struct chat_facts facts;
    char error[160]; /* A validation error, as opposed to a JSON syntax error. */
    const char *param;
    bool items_declare; /* Beyond facts.inline_tools, an item may declare tools or settings. */
    char unknown_items[JSONSCAN_UNKNOWN_BYTES];
};

/* Checks a model name for control characters. The name goes into headers and logs, where a line
 * break would let a client inject a header. */
bool chat_is_plain(const char *text, size_t n);

/* Absent and null are the same: not given. */
bool scan_given(const struct chat_scan *s, enum chat_field f);

/* Sets facts.thinking from `budget_tokens` in @own and @other_name in @other. */
void scan_thinking(struct chat_facts *f, const struct jsonscan_value *own,
                   const struct jsonscan_value *other, const char *other_name);

/* Sets facts.is_hard if the word @effort, or @budget in tokens, asks for much reasoning. */
void scan_effort(struct chat_facts *f, struct body effort, struct body budget);

/* scan_tier.c */
void scan_tier(struct chat_scan *s);
/* Reads only the name of a service tier, in any vendor's spelling. */
void scan_tier_name(struct chat_facts *f, const struct jsonscan_value *tier);
void scan_tier_named(struct chat_facts *f, struct slice name);

/* scan_path.c */
void scan_path_init(struct chat_scan *s);
int scan_path_feed(struct chat_scan *s, const char *p, size_t n);
int scan_path_end(struct chat_scan *s);
void scan_path_rewrite(const struct chat_scan *s, int64_t max_output, struct chunkq *out);
const struct jsonscan_value *scan_path_turns(const struct chat_scan *s);
const struct jsonscan_value *scan_path_tools(const struct chat_scan *s);

#endif /* NODE_LLM_DIALECT_SCAN_H_ */
