/* Few providers give their errors a code, so most causes are recognized by their wording. */
#include "node/llm/dialect/error_read.h"

#include <ctype.h>

#include "base/body/body.h"
#include "base/body/plain.h"
#include "base/check.h"
#include "base/http/date.h"
#include "base/json.h"
#include "base/mem.h"

#define SEARCHED_BYTES    4096
#define RETRY_DELAY_MAX_S 300

/* Clients of these two dialects have no code to go by, and look for these words. */
#define TOO_LONG_ANTHROPIC "prompt is too long"
#define TOO_LONG_GEMINI    "exceeds the maximum number of tokens allowed"
/* Claude Code reads the numbers after these words, and lowers max_tokens. */
#define TOO_LONG_OUTPUT "exceed context limit"

static bool error_contains(struct slice text, const char *words)
{
    return slice_search(text, slice_str(words)) < text.n;
}

static struct slice error_lower(struct slice body, char space[SEARCHED_BYTES])
{
    const struct slice text = body_plain_ascii(body, space, SEARCHED_BYTES);

    for (size_t i = 0; i < text.n; i++) {
        space[i] = (char)tolower((unsigned char)space[i]);
    }
    return text;
}

/* @words are in lower case. */
static bool error_says(struct slice body, const char *const *words, size_t n)
{
    char space[SEARCHED_BYTES];
    const struct slice text = error_lower(body, space);

    for (size_t i = 0; i < n; i++) {
        if (error_contains(text, words[i])) {
            return true;
        }
    }
    return false;
}

bool error_is_too_long(struct slice body)
{
    static const char *const words[] = {
        "context_length_exceeded", /* OpenAI and most compatible servers */
        "context length exceeded",
        "context_window_exceeded",
        "contextwindowexceeded", /* LiteLLM */
        "exceeds the context window",
        "input tokens exceed the configured limit",
        TOO_LONG_ANTHROPIC,
        TOO_LONG_OUTPUT,
        "maximum number of tokens allowed",        /* Gemini */
        "but the model only supports up to",       /* Vertex AI */
        "input is too long",                       /* Bedrock */
        "too many input tokens",                   /* Bedrock */
        "too many total text bytes",               /* Bedrock */
        "maximum context length",                  /* vLLM, Mistral, OpenRouter, DeepSeek */
        "longer than the maximum model length",    /* vLLM */
        "model's context length",                  /* SGLang, vLLM */
        "exceeds the maximum allowed length",      /* SGLang */
        "exceed_context_size_error",               /* llama.cpp */
        "exceeds the available context size",      /* llama.cpp */
        "context size has been exceeded",          /* llama.cpp */
        "exceed context window",                   /* llama-cpp-python */
        "greater than the context length",         /* LM Studio */
        "when context the overflows",              /* LM Studio */
        "exceeds the context length",              /* Ollama */
        "prompt too long",                         /* Ollama */
        "`inputs` tokens + `max_new_tokens`",      /* Text Generation Inference, Together */
        "`inputs` must have less than",            /* Text Generation Inference */
        "maximum prompt length",                   /* xAI */
        "reduce the length of the messages",       /* Groq, Cerebras */
        "too many tokens:",                        /* Cohere */
        "exceeded model token limit",              /* Moonshot */
        "context window exceeds limit",            /* MiniMax */
        "range of input length should be",         /* Alibaba */
        "prompt exceeds max length",               /* Z.ai */
        "model_max_prompt_tokens_exceeded",        /* GitHub Copilot */
        "exceeded this model context window limit" /* Cloudflare */
    };

    return error_says(body, words, ARRAY_LEN(words));
}

bool error_is_filtered(struct slice body)
{
    static const char *const words[] = {
        "content_policy_violation",
        "responsibleaipolicyviolation", /* Azure */
        "moderation_blocked",
        "potentially violating our usage policy", /* OpenAI's reasoning models */
        "blocked by content filtering policy",    /* Anthropic */
        "data_inspection_failed",                 /* Alibaba */
        "content exists risk"                     /* DeepSeek */
    };
    char space[SEARCHED_BYTES];

    /* The answer is exact, because the text has no needless escapes. */
    return body_may_have(body_of_text(error_lower(body, space)), "content_filter") ||
           error_says(body, words, ARRAY_LEN(words));
}

bool error_is_about_reasoning(struct slice body)
{
    static const char *const signed_words[] = {"signature", "bound to a different",
                                               "encrypted_content", "encrypted content", "decrypt"};
    static const char *const blocks[] = {
        "thinking` block",  "thinking block",      "redacted_thinking", "reasoning item",
        "'reasoning' item", "of type 'reasoning'", "with id 'rs_"};
    /* Leaving out more would not help a request that lacks something. */
    static const char *const lacks[] = {"missing a thought_signature", "expected `thinking`"};

    return (error_says(body, signed_words, ARRAY_LEN(signed_words)) ||
            error_says(body, blocks, ARRAY_LEN(blocks))) &&
           !error_says(body, lacks, ARRAY_LEN(lacks));
}

/* --- the error object --- */

/* Google wraps its error in a list, and the Responses API wraps it in the failed response. */
static yyjson_val *error_object(yyjson_val *root)
{
    yyjson_val *inner;

    root = yyjson_is_arr(root) ? yyjson_arr_get_first(root) : root;
    inner = yyjson_obj_get(root, "response");
    root = yyjson_is_obj(inner) ? inner : root;
    inner = yyjson_obj_get(root, "error");
    return yyjson_is_obj(inner) ? inner : root;
}

/* Servers built on FastAPI nest the text, as in {"message": {"detail": [{"msg": "..."}]}}. */
static struct slice error_message(yyjson_val *v, unsigned depth)
{
    static const char *const names[] = {"message", "Message", "detail", "error", "msg"};
    struct slice text;

    v = yyjson_is_arr(v) ? yyjson_arr_get_first(v) : v;
    text = json_slice(v);
    for (size_t i = 0; i < ARRAY_LEN(names) && text.n == 0 && depth < 4 && yyjson_is_obj(v); i++) {
        text = error_message(yyjson_obj_get(v, names[i]), depth + 1);
    }
    return text;
}

/* Reads {"@type": "...RetryInfo", "retryDelay": "26.2s"} and rounds up. */
static int64_t error_retry_delay_ms(yyjson_val *error)
{
    yyjson_val *detail;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(error, "details"), i, n, detail)
    {
        const struct slice delay = json_slice(yyjson_obj_get(detail, "retryDelay"));
        const int64_t ms = slice_ends(delay, SLICE("s"))
                               ? http_delay_ms(slice_of(delay.p, delay.n - 1), 1000)
                               : -1;
        if (ms >= 0) {
            return ms < RETRY_DELAY_MAX_S * 1000 ? ms : RETRY_DELAY_MAX_S * 1000;
        }
    }
    return -1;
}

static enum error_cause error_cause_of_name(struct slice name)
{
    static const char *const limited[] = {"rate_limit", "resource_exhausted", "throttling",
                                          "too_many_requests"};
    static const char *const overloaded[] = {"overloaded", "unavailable", "slow_down"};

    return slice_eq(name, SLICE("429")) || error_says(name, limited, ARRAY_LEN(limited))
               ? ERROR_RATE_LIMITED
           : error_says(name, overloaded, ARRAY_LEN(overloaded)) ? ERROR_OVERLOADED
                                                                 : ERROR_OTHER;
}

/* An event has no HTTP status, so its type or code stands in for it. */
static enum error_cause error_cause_of_type(yyjson_val *error, struct slice event)
{
    static const char *const members[] = {"code", "type", "status", "status_code"};
    enum error_cause cause = error_cause_of_name(event);

    for (size_t i = 0; i < ARRAY_LEN(members) && cause == ERROR_OTHER; i++) {
        yyjson_val *v = yyjson_obj_get(error, members[i]);
        uint64_t status = yyjson_is_uint(v) ? yyjson_get_uint(v) : 0;
        cause = status == 429                    ? ERROR_RATE_LIMITED
                : status == 503 || status == 529 ? ERROR_OVERLOADED
                                                 : error_cause_of_name(json_slice(v));
    }
    return cause;
}

void error_read(struct arena *a, struct slice body, struct slice event, struct error_report *ret)
{
    yyjson_doc *doc = NULL;
    yyjson_val *error = NULL;

    if (json_parse_loose(body, &doc) == 0) {
        error = error_object(yyjson_doc_get_root(doc));
    }
    *ret = (struct error_report){
        .cause = error_cause_of_type(error, event),
        .message = arena_slice(a, error_message(error, 0)),
        .policy_code = yyjson_equals_str(yyjson_obj_get(error, "code"), "content_policy_violation"),
        .retry_after_ms = error_retry_delay_ms(error)};
    yyjson_doc_free(doc);
    if (ret->cause == ERROR_OTHER) { /* JSON may escape the wording, so both are searched. */
        ret->cause = error_is_too_long(body) || error_is_too_long(ret->message) ? ERROR_TOO_LONG
                     : error_is_filtered(body)                                  ? ERROR_FILTERED
                                                                                : ERROR_OTHER;
    }
}

/* --- toward the client --- */

static const char *error_too_long_text(struct arena *a, enum dialect d, struct slice text)
{
    const char *prefix = "";

    if (d == DIALECT_ANTHROPIC && !slice_starts(text, SLICE(TOO_LONG_ANTHROPIC)) &&
        !error_contains(text, TOO_LONG_OUTPUT)) {
        prefix = TOO_LONG_ANTHROPIC ": ";
    } else if (d == DIALECT_GEMINI && !error_contains(text, TOO_LONG_GEMINI)) {
        prefix = "The input token count " TOO_LONG_GEMINI ": ";
    }
    return arena_join(a, slice_str(prefix), text);
}

bool error_for_client(struct arena *a, enum dialect d, const struct error_report *r,
                      struct dialect_error *e)
{
    static const struct dialect_error too_long = {.http = 400, .code = "context_length_exceeded"},
                                      filtered = {.http = 400, .code = "content_filter"},
                                      policy = {.http = 400, .code = "content_policy_violation"},
                                      limited = {.http = 429, .code = "rate_limit_exceeded"};
    const struct dialect_error *form = r->cause == ERROR_TOO_LONG       ? &too_long
                                       : r->cause == ERROR_RATE_LIMITED ? &limited
                                       : r->cause != ERROR_FILTERED     ? NULL
                                       : r->policy_code                 ? &policy
                                                                        : &filtered;
    struct slice text = r->message.n > 0 ? r->message : SLICE("The provider gave no reason.");

    if (form == NULL) {
        return false;
    }
    e->http = form->http;
    e->code = form->code;
    e->message = form == &too_long ? error_too_long_text(a, d, text) : arena_strdup(a, text);
    return true;
}

static void error_set(yyjson_mut_doc *doc, yyjson_mut_val *obj, const char *key, const char *text)
{
    (void)yyjson_mut_obj_remove_key(obj, key);
    (void)yyjson_mut_obj_add_str(doc, obj, key, text);
}

struct slice error_mark_too_long(struct arena *a, enum dialect d, const struct error_report *r,
                                 struct slice body)
{
    const char *message = error_too_long_text(a, d, r->message), *code = "context_length_exceeded";
    bool by_words = d == DIALECT_ANTHROPIC || d == DIALECT_GEMINI;
    yyjson_mut_val *root, *error;
    yyjson_mut_doc *copy;
    yyjson_doc *doc = NULL;
    size_t n = 0;
    char *text;

    if (json_parse_loose_raw(body, &doc) != 0) {
        return body;
    }
    copy = yyjson_doc_mut_copy(doc, NULL);
    root = yyjson_mut_doc_get_root(copy);
    error = yyjson_mut_obj_get(root, "error");
    if (!yyjson_mut_is_obj(error) ||
        (by_words ? strlen(message) > r->message.n
                  : !yyjson_mut_equals_str(yyjson_mut_obj_get(error, "code"), code))) {
        if (!yyjson_mut_is_obj(error)) { /* SDKs read only this member. */
            error = yyjson_mut_obj(copy);
            error_set(copy, error, "type", "invalid_request_error");
            (void)yyjson_mut_obj_remove_key(root, "error");
            (void)yyjson_mut_obj_add_val(copy, root, "error", error);
        }
        error_set(copy, error, "message", message);
        if (!by_words) {
            error_set(copy, error, "code", code);
        }
        text = yyjson_mut_write(copy, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
        body = text != NULL ? arena_slice(a, slice_of(text, n)) : body;
        mem_free(text);
    }
    yyjson_mut_doc_free(copy);
    yyjson_doc_free(doc);
    return body;
}
