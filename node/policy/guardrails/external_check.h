/* Request and response formats of external guardrails: LiteLLM's guardrail API, Portkey's webhook,
 * OpenAI's moderations and an LLM judge. Does no I/O; fuzzed. */
#ifndef NODE_POLICY_GUARDRAILS_EXTERNAL_CHECK_H_
#define NODE_POLICY_GUARDRAILS_EXTERNAL_CHECK_H_

#include "base/arena.h"
#include "base/spec/spec.h"
#include "node/policy/guardrails/texts.h"

/* The request metadata that is sent along with the texts. */
struct external_check_metadata {
    struct slice id, key, team, user, session, provider;
    const struct spec_kv *tags;
    size_t n_tags;
    bool stream;
};
struct external_check_request {
    const struct spec_check *check;
    const struct external_check_metadata *facts;
    unsigned side;      /* SPEC_ON_INPUT or SPEC_ON_OUTPUT. */
    enum doc_kind kind; /* The kind of @doc, which the texts come from. */
    struct slice doc;
    const struct slice *texts;
    size_t n;
};
void external_check_write(const struct external_check_request *q, struct buf *out);

enum external_check_outcome {
    EXTERNAL_CHECK_PASS,
    EXTERNAL_CHECK_MODIFY,
    EXTERNAL_CHECK_BLOCK,
    EXTERNAL_CHECK_ERROR
};
struct external_check_verdict {
    enum external_check_outcome outcome;
    const char *what;    /* The reason for a block. */
    struct slice *texts; /* EXTERNAL_CHECK_MODIFY: one replacement for each text. */
};
/* Parses the service's response. An unusable one gives EXTERNAL_CHECK_ERROR. The verdict's strings
 * are allocated in @a. */
struct external_check_verdict external_check_read(const struct external_check_request *q,
                                                  struct arena *a, int status,
                                                  struct slice response);

#endif /* NODE_POLICY_GUARDRAILS_EXTERNAL_CHECK_H_ */
