/* Finds the signatures of reasoning in a request or a response, without parsing or changing it. A
 * signature is known by its fingerprint, which ignores JSON escapes and the base64 alphabet,
 * because SDKs change both. It covers the two ends, which hold the nonce and the authentication
 * tag. */
#ifndef NODE_LLM_DIALECT_SIGNATURE_H_
#define NODE_LLM_DIALECT_SIGNATURE_H_

#include "node/llm/dialect/dialect.h"

typedef void (*signature_cb)(void *arg, uint64_t fingerprint);

#define SIGNATURE_END_CHARS 64

/* The first and the last letters and digits of a signature. */
struct signature_ends {
    char first[SIGNATURE_END_CHARS];
    char last[SIGNATURE_END_CHARS]; /* It starts with zeros while there are too few. */
    size_t n_first;
};

struct signature_scan {
    struct slice name; /* How the name of a signature's member ends, with its closing quote. */
    size_t matched;    /* How much of `name` has been seen. */
    bool in_value;
    bool escaped;
    unsigned skip; /* The digits of a \u escape that are still to come. */
    struct signature_ends ends;
};

void signature_scan_init(struct signature_scan *s, enum dialect d);
/* The text may be split anywhere. */
void signature_scan_feed(struct signature_scan *s, struct slice text, signature_cb cb, void *arg);
/* The same for a whole request. */
void signature_scan_body(enum dialect d, struct body request, signature_cb cb, void *arg);
/* Returns the fingerprint of a parsed signature. */
uint64_t signature_fingerprint(struct slice signature);

#endif /* NODE_LLM_DIALECT_SIGNATURE_H_ */
