/* Each turn of a conversation repeats the turns before it. If a provider has reported the tokens of
 * an earlier request that this one begins with, only the rest needs to be bounded by its bytes.
 *
 * A prefix is everything outside the list of messages, plus the first few messages. Two prefixes
 * have the same id if their values are identical, apart from what agents change on every turn:
 * cache markers and Claude Code's billing header. Those are paid for by their bytes.
 * Thread: any. */
#ifndef NODE_LLM_BOUND_PREFIX_H_
#define NODE_LLM_BOUND_PREFIX_H_

#include "base/crypto.h"
#include "node/llm/dialect/dialect.h"

#define PREFIXES_MAX 64
/* Covers what a provider adds where the known part ends and the rest begins. */
#define PREFIX_MARGIN_TOKENS 256

struct prefix_request {
    enum dialect dialect;
    enum media_images images;
    const struct chat_facts *facts; /* Of @body. */
    struct body body;
    /* With this, and if the body has been hashed, only new messages are parsed. */
    struct prefix_memo *memo;
    const uint8_t *key;      /* SIP_KEY_BYTES that no client knows. */
    struct sip_id target;    /* All else that a count depends on, such as the model. */
    struct pdf_helper *pdfs; /* Without it, a PDF has no bound. With it, the caller blocks. */
};

struct prefixes {
    /* The first has no messages, and the others are the longest. The last is the whole request.
     * There are none if a count of this request would say nothing about another. */
    size_t n;
    struct sip_id ids[PREFIXES_MAX];
    int64_t rest[PREFIXES_MAX]; /* A bound on the tokens beyond each; -1 if there is none. */
    int64_t whole;              /* A bound on the prompt without any count; -1 if there is none. */
    int64_t text_bytes;         /* The request's bytes apart from media. */
    int64_t signature_bytes;    /* Those of them that are Google's thought signatures. */
    bool is_valid;              /* The body is strict JSON; otherwise nothing is known. */
    bool has_pdfs;
    bool remote;      /* The content can change between two requests, so no count holds. */
    bool has_replies; /* Some message is not the user's or the system's. */
    bool has_stored;  /* The messages continue a conversation that the provider has stored. */
};

/* Returns false, without a result, if it would have to parse more than @bytes_max. */
bool prefixes_parse(const struct prefix_request *q, size_t bytes_max, struct prefixes *ret);
/* Returns the lowest bound, given the reported @tokens of each prefix, which are -1 where none is
 * known. Returns -1 if there is no bound. */
int64_t prefixes_bound(const struct prefixes *p, const int64_t *tokens);
/* Whether a count of the whole request is also a bound on its prefix @i. */
bool prefixes_is_covered(const struct prefixes *p, size_t i);
/* Whether @tokens can be a count of the whole request. Some servers report placeholders, or only
 * the tokens that they did not have in a cache. */
bool prefixes_is_plausible(const struct prefixes *p, int64_t tokens);

#endif /* NODE_LLM_BOUND_PREFIX_H_ */
