/* Request and response formats of external guardrails: LiteLLM's guardrail API, Portkey's webhook,
 * OpenAI's moderations and an LLM judge. Does no I/O; fuzzed. */
#ifndef NODE_POLICY_GUARDRAILS_OTHERS_H_
#define NODE_POLICY_GUARDRAILS_OTHERS_H_

#include "base/arena.h"
#include "base/spec/spec.h"
#include "node/policy/guardrails/texts.h"

/* The request metadata that is sent along with the texts. */
struct others_facts {
    struct slice id, key, team, user, session, provider;
    const struct spec_kv *tags;
    size_t n_tags;
    bool stream;
};
struct others_ask {
    const struct spec_check *check;
    const struct others_facts *facts;
    unsigned side;      /* SPEC_ON_INPUT or SPEC_ON_OUTPUT. */
    enum doc_kind kind; /* The kind of @doc, which the texts come from. */
    struct slice doc;
    const struct slice *texts;
    size_t n;
};
void others_write(const struct others_ask *q, struct buf *out);

enum others_say { OTHERS_PASS, OTHERS_CHANGE, OTHERS_REFUSE, OTHERS_FAIL };
struct others_verdict {
    enum others_say say;
    const char *what;  /* The reason for a block. */
    struct slice *now; /* EXTERNAL_CHECK_MODIFY: one replacement for each text. */
};
/* Parses the service's response. An unusable one gives EXTERNAL_CHECK_ERROR. The verdict's strings
 * are allocated in @a. */
struct others_verdict others_read(const struct others_ask *q, struct arena *a, int status,
                                  struct slice response);

#endif /* NODE_POLICY_GUARDRAILS_OTHERS_H_ */
