/* The request as the provider receives it, and the way back for its response.
 *
 * If the provider speaks another dialect than the client, the body is translated and scanned again,
 * so that all later steps see what is really sent. The response is metered as the provider sent it,
 * and translated afterwards.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_PREPARE_TRANSLATION_H_
#define NODE_PIPELINE_ATTEMPT_PREPARE_TRANSLATION_H_

#include "base/body/body.h"
#include "base/chunkq.h"
#include "node/llm/provider/provider.h"
#include "node/llm/translate/translate.h"
#include "node/pipeline/request/step.h"

struct attempt_translation {
    /* The body, its scan and its facts: the client's own, or those of the translation. */
    const struct chunkq *body;
    const struct chat_scan *scan;
    const struct chat_facts *facts;
    struct translate *translator; /* NULL if the response needs no translation. */
    struct chunkq own_body;       /* Storage for a body that differs from the client's. */
    struct chat_scan *own_scan;
    const char *fitted; /* The fields that were changed without a translation, or NULL. */
    unsigned repair;    /* The rules (FIT_*) that a request in the provider's own API needs. */
    const struct repair_plan *plan;    /* See repair.h; NULL unless the target has rejected it. */
    const struct attempt_betas *betas; /* See betas.h; NULL if the headers pass unchanged. */
    uint64_t input_estimate; /* The tokens that a stream's first event reports by default. */
    bool reasoning_removed;  /* Signed reasoning was left out of the body. */
    /* The lifetime of the cache marks that the gateway added, or 0 if it added none. */
    uint32_t added_marks_ttl_s;

    bool framed;           /* The response must be unpacked before it can be parsed. */
    struct cohere *cohere; /* Unpacks Cohere's format; NULL for other providers. */
    struct frames frames;  /* Unpacks Bedrock's binary event stream. */
};

/* Chooses among the provider's APIs, and runs the API's prepare(). */
extern const struct attempt_step attempt_prepare_step;
/* Fits the request to the target (fitting.h), and runs the API's respond_locally(). */
extern const struct attempt_step attempt_translate_step;

/* Returns the provider's request. It is valid until that is replaced. */
struct body attempt_body(const struct attempt *a);
/* Like body_edit_begin() with BODY_STRUCTURE, but signatures and media are whole. */
struct slice attempt_edit_signed(struct attempt *a, struct body_edit *e);
/* Ends an edit of attempt_body(). If @changed, the result replaces the body. */
enum step_result attempt_edit_end(struct attempt *a, struct body_edit *e, bool changed);

/* Whether the provider has a token counter that accepts the model, as far as its profile says. */
bool attempt_can_count(const struct attempt *a);
/* Prepares for the response, just before the request is sent. */
void attempt_translate_begin(struct attempt *a);
/* Feeds a piece of a framed response, or its end, to the response parser. */
int attempt_unpack(struct attempt *a, const char *p, size_t n, struct chunkq *out);
int attempt_unpack_end(struct attempt *a, struct chunkq *out);
/* Converts events of a stream to the client's dialect, in place. */
int attempt_translate_stream(struct attempt *a, struct chunkq *out, bool end);
/* Frees the request's body in all its forms. Only its facts and the translator remain. */
void attempt_translate_forget(struct attempt *a);
void attempt_translate_end(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_PREPARE_TRANSLATION_H_ */
