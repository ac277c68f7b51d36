/* Translates between API dialects, so that any client can use any provider. Requests pass through a
 * neutral conversation (core/conv.h) and responses through neutral events (core/emit.h). A dialect
 * therefore needs only one `struct format`. The module does no I/O and reads no clock.
 *
 *   translate_request()                        once per attempt
 *   translate_feed()* -> translate_end()       a streaming response, split anywhere
 *   translate_document()                       a non-streaming response */
#ifndef NODE_LLM_TRANSLATE_TRANSLATE_H_
#define NODE_LLM_TRANSLATE_TRANSLATE_H_

#include "base/arena.h"
#include "base/buf.h"
#include "base/chunkq.h"
#include "base/err.h"
#include "node/llm/dialect/dialect.h"
#include "node/llm/translate/core/target.h"

struct translate_error {
    const char *param; /* The offending field, allocated in the arena, or NULL. */
    bool unsupported;  /* The request is valid, and another provider may accept it. */
    bool droppable;    /* A route with `unsupported: drop` would have dropped the field. */
    struct errmsg text;
};

struct body_edit;
struct translate;

/* Translates @body from dialect @from and appends the request for @to to @out. On failure it
 * returns NULL and sets @err. The arena must outlive the returned object. */
struct translate *translate_request(struct arena *a, enum dialect from, struct slice body,
                                    const struct translate_target *to, struct buf *out,
                                    struct translate_error *err);
/* Repairs @body by the rules in to->repairs, without preparing for the response. Returns NULL if
 * nothing changes. Otherwise it returns the fields to report, and appends the new body to @out
 * unless that is NULL. @edit is where @body comes from; it may be NULL. @to must have a profile. */
const char *translate_repair(struct arena *a, struct slice body, struct body_edit *edit,
                             const struct translate_target *to, struct buf *out);
/* Like translate_request(), for embeddings between the OpenAI and Gemini dialects. */
struct translate *translate_embed(struct arena *a, enum dialect from, struct slice body,
                                  const struct translate_target *to, struct buf *out,
                                  struct translate_error *err);
/* Writes a token count response in the client's dialect. */
void translate_encode_count(enum dialect client, uint64_t tokens, struct buf *out);
void translate_free(struct translate *t); /* Accepts NULL. */
/* Returns the dropped request fields, such as "seed, logit_bias", or an empty string. */
const char *translate_ignored(const struct translate *t);
/* Returns zeros if @t is NULL. */
struct translate_billing translate_billing(const struct translate *t);
/* For a repair: whether the request has changed, and whether the response must be translated. */
bool translate_changes_request(const struct translate *t);
bool translate_changes_response(const struct translate *t);
/* Returns how many numbered events the client has been sent, or 0 if @t is NULL. */
unsigned translate_events(const struct translate *t);

/* Call this before feeding the response. The request ID @id and the time @now_s go into the
 * client's response. The caller keeps @usage up to date; it is read when the response ends. */
void translate_begin_response(struct translate *t, const char *id, const struct chat_usage *usage,
                              int64_t now_s);
/* Sets the prompt tokens that a stream's first event reports if the provider's does not. */
void translate_expect_input(struct translate *t, uint64_t tokens);
/* Consumes @in and appends complete events to @out. Returns Q_EPROTO for an unusable response. */
int translate_feed(struct translate *t, struct chunkq *in, struct chunkq *out);
/* Call this when the provider's stream has ended normally. */
int translate_end(struct translate *t, struct chunkq *out);
/* Replaces the non-streaming response in @doc with its translation. */
int translate_document(struct translate *t, struct chunkq *doc);

/* Removes other vendors' reasoning from a request that otherwise needs no translation. With
 * @no_signatures it also removes Google's tool call signatures. Returns false, and leaves @out
 * unchanged, if there is nothing to remove. */
bool translate_strip(enum dialect d, struct slice body, bool no_signatures, struct buf *out);

#endif /* NODE_LLM_TRANSLATE_TRANSLATE_H_ */
