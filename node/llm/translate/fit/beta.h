/* Fits Anthropic's beta flags, and the request fields that belong to them, to a platform that
 * rejects what it does not know. beta.def has the data. Pure; fuzzed. */
#ifndef NODE_LLM_TRANSLATE_FIT_BETA_H_
#define NODE_LLM_TRANSLATE_FIT_BETA_H_

#include "base/body/body.h"

enum beta_host { BETA_INVOKE = 1, BETA_CONVERSE = 2, BETA_VERTEX = 4, BETA_AZURE = 8 };

struct beta_request {
    enum beta_host host;
    struct slice sent;           /* The client's flags, separated by commas. */
    struct slice configured;     /* The operator's flags, which are always sent. */
    const struct slice *allowed; /* Patterns of further flags that the host accepts. */
    size_t n_allowed;
    bool lenient; /* Fields that the response depends on may be dropped too. */
};

struct beta_flags {
    struct beta_request request;
    struct slice kept;    /* What the host gets, separated by commas. */
    const char *ignored;  /* The others, as x-quorate-ignored names them. */
    bool drops_new_flags; /* Unknown flags were dropped, and none was kept. */
};

void beta_fit_flags(struct arena *a, const struct beta_request *request, struct beta_flags *ret);

/* The rest is for Messages requests. */

/* Returns false only if beta_fit_fields() would change nothing. It does not parse. */
bool beta_may_have_fields(const struct beta_flags *f, struct body request);
/* Returns a field that the host lacks and the response depends on, or NULL. */
const char *beta_refused_field(struct arena *a, const struct beta_flags *f, struct body request);
/* Appends @body to @out without the fields of the flags that the host lacks, and returns their
 * names. Returns NULL, and appends nothing, if there are none. */
const char *beta_fit_fields(struct arena *a, const struct beta_flags *f, struct slice body,
                            struct buf *out);

#endif /* NODE_LLM_TRANSLATE_FIT_BETA_H_ */
