/* Others that look at texts: how they want to be asked, and what their answers mean. Pure; fuzzed.
 */
#ifndef NODE_POLICY_GUARDRAILS_OTHERS_H_
#define NODE_POLICY_GUARDRAILS_OTHERS_H_

#include "base/arena.h"
#include "base/spec/spec.h"
#include "node/policy/guardrails/texts.h"

/* What is said of a request beside its texts. */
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
    enum doc_kind kind; /* Of @doc, which the texts are from. */
    struct slice doc;
    const struct slice *texts;
    size_t n;
};
void others_write(const struct others_ask *q, struct buf *out);

enum others_say { OTHERS_PASS, OTHERS_CHANGE, OTHERS_REFUSE, OTHERS_FAIL };
struct others_verdict {
    enum others_say say;
    const char *what;  /* Of a refusal. */
    struct slice *now; /* OTHERS_CHANGE: as many texts as there were. */
};
/* OTHERS_FAIL: nobody can read it. What is given lives in @a. */
struct others_verdict others_read(const struct others_ask *q, struct arena *a, int status,
                                  struct slice answer);

#endif /* NODE_POLICY_GUARDRAILS_OTHERS_H_ */
