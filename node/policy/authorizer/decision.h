/* Reads an authorizer's response. Whatever is not plainly an approval admits nothing, and an
 * unknown member is an error, because it may be a misspelled restriction. Pure, and fuzzed. */
#ifndef NODE_POLICY_AUTHORIZER_DECISION_H_
#define NODE_POLICY_AUTHORIZER_DECISION_H_

#include "base/http/headers.h"
#include "base/spec/spec.h"

#define DECISION_TAGS_MAX      16
#define DECISION_MODELS_MAX    256
#define DECISION_MODEL_BYTES   256
#define DECISION_MESSAGE_BYTES 400

enum [[nodiscard]] decision_verdict {
    DECISION_FAILED, /* There is none, for the reason in `message`. */
    DECISION_ALLOWED,
    DECISION_REFUSED,
    DECISION_THROTTLED /* The service was not called. */
};

/* What the service has left out is empty. */
struct decision {
    enum decision_verdict verdict;
    int status; /* Of a refusal: 400 to 499. */
    struct slice message;
    struct slice key, team, user;
    int64_t issued_ms; /* Of the token, or 0. */
    struct spec_kv *tags;
    size_t n_tags;
    struct spec_patterns models;
    struct slice model;
    struct slice messages; /* A JSON array. */
};

struct decision_response {
    int status;
    const struct headers *headers;
    struct slice body;
    struct slice token; /* It was sent, and must not come back in what is recorded. */
};

/* The texts of @ret are constant, or lie in @a or in the response. */
void decision_read(const struct spec_authorizer *spec, const struct decision_response *response,
                   struct arena *a, struct decision *ret);
/* Whether the decision has no list of models, or one that has @name. */
bool decision_allows(const struct decision *d, struct slice name);
/* Copies the lists and texts of @d to @to, and makes @d point there. Returns their size, and does
 * nothing else if @to is NULL. */
size_t decision_pack(struct decision *d, char *to);

#endif /* NODE_POLICY_AUTHORIZER_DECISION_H_ */
