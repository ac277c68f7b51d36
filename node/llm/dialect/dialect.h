/* Chat formats as bytes: what the gateway reads in passing from requests and answers, and the few
 * bytes it splices in. Pure: no I/O, no clock. Same-dialect traffic is never re-encoded. Fuzzed.
 *
 *   request:  chat_scan_feed()* -> facts -> chat_rewrite() = the same bytes with spliced model /
 *   include_usage / output bound
 *   answer:   chat_answer_feed()* -> bytes to forward + usage, terminal, error seen; each event is
 *   read once and shown to observers, which may change, keep or drop it
 */
#ifndef NODE_LLM_DIALECT_DIALECT_H_
#define NODE_LLM_DIALECT_DIALECT_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/body/body.h"
#include "base/buf.h"
#include "base/chunkq.h"
#include "base/err.h"
#include "base/slice.h"
#include "node/llm/dialect/finish.h"
#include "node/llm/dialect/observe.h"
#include "node/llm/dialect/usage.h"

enum dialect {
    DIALECT_OPENAI, /* Chat completions. */
    DIALECT_ANTHROPIC,
    DIALECT_RESPONSES, /* OpenAI's newer API. */
    DIALECT_GEMINI,
    DIALECT_BEDROCK, /* Of providers alone. */
    DIALECT_N_
};
const char *dialect_name(enum dialect d);

/* --- requests --- */
#define CHAT_MODEL_BYTES_MAX 256

struct chat_facts {
    char model[CHAT_MODEL_BYTES_MAX + 1];
    char odd_tier[USAGE_TIER_NAME_BYTES]; /* With @tier_odd, its name if it has just one. */
    bool stream;
    bool include_usage; /* OpenAI: stream_options.include_usage was true. Anthropic: always true. */
    int64_t
        /* The client's own bound; -1: none. The smaller when several fields are given. */
        max_output;
    /* What the request sets aside for thinking: the output's bound must be above it. 0: none. */
    int64_t thinking;
    bool is_hard;  /* It asks for high reasoning effort, or has a large thinking budget. */
    bool predicts; /* OpenAI's `prediction`, which forbids max_completion_tokens. */
    int64_t n;     /* Choices; 1 when absent. */
    uint64_t body_bytes;
    uint64_t n_messages, n_tools;
    bool
        /* Some part refers to content that is not in the bytes (URL, file id, image, document,
         * audio, previous response): the prompt bound is the model's limit. */
        refers;
    bool files; /* It names some that lie with the provider. */
    bool state; /* What the provider keeps belongs to the prompt: an earlier answer, a container. */
    bool
        /* A top-level option that runs a tool at the provider (OpenAI's web_search_options); for
         * the rest see node/llm/fields. */
        hosted_tools;
    /* The tier that it names. Cheaper ones count as standard, because a provider may fall back. */
    enum usage_tier tier;
    enum usage_tier likely_tier; /* The same with the cheaper ones. */
    bool tier_open;  /* It names none, or `auto`, so a default of the account may apply. */
    bool tier_odd;   /* One that we do not know. */
    bool may_be_us;  /* Inference may be kept in the US. */
    bool media;      /* Sound or pictures come or go. */
    bool long_cache; /* Something is to be kept in a cache for longer than usual. */
    bool compacts;   /* The provider may summarise the prompt first, which is a pass of its own. */
    bool named;      /* The model by the path: the body may have another name, or none. */
    bool prompts;    /* Responses API: it names a prompt that somebody keeps, perhaps no model. */
    bool litellm;    /* It has fields by which LiteLLM's clients name guardrails and prompts. */
    bool may_name_user; /* A key is as long as one under which clients name their user. */
    bool thread;        /* Goes on from an answer of Anthropic's that only its maker keeps. */
    bool begins_thread; /* Asks Anthropic to keep its answer for that. */
    bool background;    /* Responses API: the provider works on after it has answered. */
    bool thoughts;      /* With signatures, which only one maker's models can read. */
    bool mcp_tools;     /* Some tool has the type `mcp`. */
    bool audio;         /* It asks for speech, or refers to earlier speech. */
    bool inline_tools;  /* Its messages may declare further tools. */
    size_t n_fallbacks; /* Models that may be asked after the first. */
};

struct chat_scan;
struct chat_scan *chat_scan_new(enum dialect d);
void chat_scan_free(struct chat_scan *s);
void chat_scan_reset(struct chat_scan *s);
/* Gemini, Bedrock: what the path says, before the body comes. False: that is no model's name. */
bool chat_scan_path(struct chat_scan *s, struct slice model, bool stream);
/* It asks for no answer of a model: texts are to be counted, or embedded. */
void chat_scan_plain(struct chat_scan *s);
/* OpenAI's older completions: one `prompt` or several, in place of messages. */
void chat_scan_legacy(struct chat_scan *s);
/* The model that the path names counts, whatever the body says. False: that is no model's name. */
bool chat_scan_named(struct chat_scan *s, struct slice model);
/* Q_EPROTO with chat_scan_error(): not JSON, or a field we read is given twice. */
int chat_scan_feed(struct chat_scan *s, const char *p, size_t n);
/* Feeds @body up to its first error, which chat_scan_end() repeats. */
int chat_scan_feed_all(struct chat_scan *s, const struct chunkq *body);
/* A body_piece_cb that feeds the scan @s. chat_scan_end() reports errors. */
void chat_scan_feed_piece(void *s, struct slice piece, bool is_valid);
/* Q_EINVAL: JSON but a field we read has the wrong type ("`model` must be a non-empty string of at
 * most 256 bytes"); the message names the field. */
int chat_scan_end(struct chat_scan *s, const struct chat_facts **ret);
const char *chat_scan_error(const struct chat_scan *s);
/* The name of the offending field, for OpenAI's `param`; NULL when none. */
const char *chat_scan_param(const struct chat_scan *s);

/* Returns @bytes as a body. It is a scanned one if @s, which may be NULL, has accepted them. */
struct body chat_body(const struct chat_scan *s, const struct chunkq *bytes);
/* The bytes that @s has accepted have been replaced. */
void chat_scan_forget(struct chat_scan *s);
/* Frees what searches of the body have prepared. Accepts NULL. */
void chat_scan_trim(const struct chat_scan *s);
/* Moves the parser and the index, which are most of the memory of @s, to a new scan and returns
 * that. @s keeps its facts, at the same address, and can otherwise only be freed. */
struct chat_scan *chat_scan_split(struct chat_scan *s);
/* Whether chat_scan_split() has left only the facts. */
bool chat_scan_is_split(const struct chat_scan *s);

/* Replaces the role `developer` of messages with `system`. Returns false if there was none. */
bool roles_plain(struct body_edit *e);

struct chat_change {
    struct slice model;           /* Replaces the model name; "" leaves it. */
    bool include_usage;           /* OpenAI streams: force stream_options.include_usage = true. */
    int64_t max_output;           /* >= 0: every bound of the output that is sent says this. */
    const char *max_output_field; /* "max_tokens" or "max_completion_tokens": where the client has
                                     sent neither. */
    bool max_output_field_only;   /* The provider knows no other: the client's is renamed. */
    bool drop_store, drop_stream_options; /* The provider refuses them. */
    const char *seed_field;               /* What it calls `seed`; NULL: that. */
    bool standard_tier;                   /* OpenAI's APIs: set `service_tier` to `default`. */
    /* Anthropic elsewhere: `anthropic_version`, in place of the model unless @keep_model. */
    const char *version;
    bool keep_model;
    bool drop_stream;  /* The path says it. */
    struct slice beta; /* The header's features, as a member; "" none. */
};
/* @body: the request as received (shared, stays). Appends the changed request to @out: slices of
 * the original blocks with small fresh pieces between. */
void chat_rewrite(const struct chat_scan *s, const struct chat_change *c, const struct chunkq *body,
                  struct chunkq *out);
/* An upper bound of the prompt's tokens from its wire size: bytes + overhead per message and tool.
 * Only meaningful without `refers`. */
int64_t chat_prompt_bound(const struct chat_facts *f);

/* How a model behind OpenAI's APIs counts the tokens of an image: the profile's `image_tokens`. */
enum media_images {
    MEDIA_IMAGES_UNKNOWN,
    MEDIA_IMAGES_PATCHES,
    MEDIA_IMAGES_TILES,
    MEDIA_IMAGES_COSTLY_TILES
};

/* The same where what is referred to is text after all, or pictures and sound that have a bound of
 * their own (media.h); -1: there is more. Parses the body: to be asked when money hangs on it. */
int64_t prompt_bound_of_media(const struct chat_scan *s, const struct chunkq *body,
                              enum media_images images);

/* --- answers --- */
struct chat_answer;
struct chat_answer *chat_answer_new(enum dialect d);
void chat_answer_free(struct chat_answer *a);
/* @stream: the body is SSE, else one JSON document. @hide_usage: OpenAI streams whose client did
 * not ask: the extra usage event (choices empty) is left out. @choices: how many were asked for. */
void chat_answer_begin(struct chat_answer *a, bool stream, bool hide_usage, int64_t choices);
/* @o is told after those that are there already, until chat_answer_over(). */
void chat_answer_observe(struct chat_answer *a, struct chat_observer *o);
/* Nobody observes any more. */
void chat_answer_over(struct chat_answer *a);
/* The error of the observer that has stopped the response, or NULL. */
const struct response_error *chat_answer_stop(const struct chat_answer *a);
/* Appends what may be forwarded now to @out. Streams: whole events, but for those that are too long
 * to wait for. Q_EPROTO (a document that is no object), or Q_EPERM if an observer stops it. */
int chat_answer_feed(struct chat_answer *a, struct block *block, const char *p, size_t n,
                     struct chunkq *out);
/* The upstream has ended. Streams: appends a final `data: [DONE]` for OpenAI when all choices have
 * ended but no [DONE] came. Returns 0 when the answer is complete, Q_ERESET when it was cut
 * (no terminal event; JSON not complete). */
int chat_answer_end(struct chat_answer *a, struct chunkq *out);
const struct chat_usage *chat_answer_usage(const struct chat_answer *a);
/* What a stream that has not finished has reported so far, if that includes its prompt; else
 * NULL. */
const struct chat_usage *answer_partial_usage(const struct chat_answer *a);
/* Whether the stream shows that the model is not in the middle of output that it holds back, such
 * as reasoning or the arguments of a tool call. */
bool answer_shows_all(const struct chat_answer *a);
/* A `usage` of OpenAI's form that was found elsewhere. */
void answer_usage_told(struct chat_answer *a, struct slice usage);
/* Content has been appended to what may be forwarded: the commit point. */
bool chat_answer_content_sent(const struct chat_answer *a);
/* After a clean end: no model has answered. There was nothing, or an error in place of content. */
bool chat_answer_is_empty(const struct chat_answer *a);
/* [DONE], message_stop, or every choice that was asked for has ended. */
bool chat_answer_terminal_seen(const struct chat_answer *a);
/* Streams: the final event has come, so not even usage can follow. */
bool chat_answer_is_done(const struct chat_answer *a);
/* Why the model has ended. Of several choices, one that has reached its limit counts. */
enum finish_kind chat_answer_finish(const struct chat_answer *a);
/* Streams: what has been appended ends with a whole event. */
bool chat_answer_is_between(const struct chat_answer *a);
/* Streams: how much has been appended of a long event that is not complete yet. */
size_t chat_answer_unfinished_bytes(const struct chat_answer *a);
/* Streams: a count of the events so far, without those that only continue a text. */
unsigned chat_answer_parsed_events(const struct chat_answer *a);
/* An error event or object in place of content: its JSON text (bounded), else "". */
struct slice chat_answer_error(const struct chat_answer *a);
/* Whether what has been fed may hold an error anywhere, even beside content. It becomes true with
 * the first byte of such an error. */
bool chat_answer_may_have_error(const struct chat_answer *a);
/* The provider tells its cost itself, as this member of `usage`: usage_read_cost(). After
 * chat_answer_begin(). */
void answer_cost_told(struct chat_answer *a, const char *member, int decimals);
/* Returns the usage, so that what the body does not say can be added. After chat_answer_begin(). */
struct chat_usage *answer_amend_usage(struct chat_answer *a);
/* The client wants to see the cost: in a stream, asked of @cb for every usage that may be the last
 * (after the end of the text), it becomes the member `cost` of that usage. @cb gives a JSON number,
 * in @space if it likes; "" when there is none. After chat_answer_begin(). */
#define CHAT_COST_BYTES 64
typedef struct slice (*chat_cost_cb)(void *arg, const struct chat_usage *u,
                                     char space[CHAT_COST_BYTES]);
void chat_answer_want_cost(struct chat_answer *a, chat_cost_cb cb, void *arg);
/* After the end of a JSON answer of which nothing has been sent: @doc, all that was fed, gets
 * @cost. Left alone when it has no usage. */
void chat_answer_add_cost(const struct chat_answer *a, struct slice cost, struct chunkq *doc);
/* The bytes of what the model has put out in a stream: texts, reasoning, calls; at least as many as
 * tokens. */
uint64_t chat_answer_output_bytes(const struct chat_answer *a);
/* The same without images, audio and encrypted data. */
uint64_t chat_answer_prose_bytes(const struct chat_answer *a);
/* Whether a stream that has not finished has clearly delivered more than @tokens. */
bool chat_answer_exceeds(const struct chat_answer *a, uint64_t tokens);
uint64_t chat_answer_text_bytes(
    const struct chat_answer *a); /* Bytes of the events forwarded: a basis for estimates. */

/* --- errors, in the dialect of the client --- */
struct dialect_error {
    int http;
    const char *code; /* The same in every dialect, such as "budget_exceeded". */
    const char *message;
    const char *param; /* OpenAI; NULL: null. */
    struct slice
        /* More members as JSON text without braces ("\"resets_at\":\"...\""), put into the error
         * object; "" none. */
        extra;
    const char *request_id;
    const char *type;      /* Replaces the type that follows from the status; may be NULL. */
    const char *quota_id;  /* Gemini: names the exhausted quota; may be NULL. */
    unsigned n_events;     /* Of the stream so far, for the Responses API, which numbers them. */
    struct slice response; /* Responses API: see translate_response_head(). It may be empty. */
    const char *model;     /* These two are used if it is. @model may be NULL. */
    int64_t now_s;
    bool numbered; /* `code` is the status: OpenRouter's own client reads nothing else. */
};
/* Returns the settings that a response of the Responses API must have, as JSON members. */
struct slice dialect_default_settings(void);
/* A whole body. */
void dialect_error_body(enum dialect d, const struct dialect_error *e, struct buf *out);
/* An error event for a stream that has begun; never followed by [DONE] or message_stop. */
void dialect_error_event(enum dialect d, const struct dialect_error *e, struct buf *out);
/* The same of a provider's own error: a JSON object, perhaps on several lines. */
void dialect_own_error_event(enum dialect d, struct slice json, struct buf *out);

#endif /* NODE_LLM_DIALECT_DIALECT_H_ */
