/* A client of one dialect, a provider of another. Requests go through a neutral conversation
 * (conv.h), answers through a neutral stream (say.h); each dialect has one `struct format`, and any
 * pair of them works. Pure: no I/O, no clock.
 *
 *   translate_request()                        once an attempt
 *   translate_feed()* -> translate_end()       a stream, in whatever pieces it comes
 *   translate_whole()                          one JSON document */
#ifndef NODE_LLM_TRANSLATE_TRANSLATE_H_
#define NODE_LLM_TRANSLATE_TRANSLATE_H_

#include "base/arena.h"
#include "base/buf.h"
#include "base/chunkq.h"
#include "base/err.h"
#include "node/llm/dialect/dialect.h"

/* What the writer of a request must know of who is asked. */
struct translate_to {
    enum dialect dialect;
    struct slice model;
    int64_t max_output; /* For dialects that must have a bound, where the client has none. */
    bool stream;        /* The client's path says so. */
    bool lenient;       /* Leave out what the provider cannot do, in place of a refusal. */
    bool replays;       /* It wants to see its own reasoning again, as plain text. */
    bool no_signs;      /* It would refuse Google's signatures of calls. */
    unsigned tools_max; /* 0: any number. */
    bool top_k;         /* It takes it, beside what its dialect has. */
    bool counts;        /* It is asked how many tokens the prompt has, not for an answer. */
};

struct translate_error {
    const char *param; /* In the arena; NULL none. */
    bool unsupported;  /* By this provider; another may take it. */
    struct errmsg text;
};

struct translate;

/* @body, in the dialect @from, becomes a request for @to at the end of @out. NULL: @err says why
 * not. The arena must live as long as what is returned. */
struct translate *translate_request(struct arena *a, enum dialect from, struct slice body,
                                    const struct translate_to *to, struct buf *out,
                                    struct translate_error *err);
/* The same of texts that are to become vectors, between OpenAI's dialect and Google's. */
struct translate *translate_embed(struct arena *a, enum dialect from, struct slice body,
                                  const struct translate_to *to, struct buf *out,
                                  struct translate_error *err);
/* How many tokens a prompt has, in a client's own form. */
void translate_tell_count(enum dialect client, uint64_t tokens, struct buf *out);
void translate_free(struct translate *t); /* NULL is fine. */
/* "seed, logit_bias": what was left out of the request; "" nothing. */
const char *translate_ignored(const struct translate *t);
/* How many events the client was told, for dialects that number them; NULL: 0. */
unsigned translate_events(const struct translate *t);

/* Before the answer. @id: of the request, for dialects whose answers have one; @usage: read while
 * the answer passes, told when it ends; @now_s: for dialects that say when. */
void translate_answer(struct translate *t, const char *id, const struct chat_usage *usage,
                      int64_t now_s);
/* Takes all of @in, and appends whole events to @out. Q_EPROTO: it is not what it should be. */
int translate_feed(struct translate *t, struct chunkq *in, struct chunkq *out);
/* The provider's stream has ended as it should. */
int translate_end(struct translate *t, struct chunkq *out);
/* @doc, a whole answer, becomes the client's. */
int translate_whole(struct translate *t, struct chunkq *doc);

/* Both sides speak @d, but other makers' models have answered before: what only those can read is
 * left out. @no_signs: as above. False: there is nothing of the kind, and @out stays as it is. */
bool translate_strip(enum dialect d, struct slice body, bool no_signs, struct buf *out);

/* What a provider's error says: a sentence, for the client's own dialect; "" nothing is known. */
struct slice translate_error_text(struct arena *a, struct slice body);

#endif /* NODE_LLM_TRANSLATE_TRANSLATE_H_ */
