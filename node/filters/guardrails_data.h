/* Guardrails on JSON values that are not part of a model call, such as the arguments and the result
 * of a tool. Thread: worker. */
#ifndef NODE_FILTERS_GUARDRAILS_DATA_H_
#define NODE_FILTERS_GUARDRAILS_DATA_H_

#include "base/json.h"
#include "node/pipeline/request/req.h"

/* The values of @doc to check. They are redacted in place. Everything must outlive the check. */
struct guardrails_values {
    unsigned side; /* SPEC_ON_INPUT or SPEC_ON_OUTPUT. */
    yyjson_mut_doc *doc;
    yyjson_mut_val **v;
    size_t n;
    size_t bytes; /* About the size of @doc as JSON. */
    bool *edited; /* Set if a value changes. */
    /* Shows the owner output that has passed, before values are restored in it. It is not called if
     * there are none to restore, and may be NULL. Thread: any. */
    void (*before_restore)(void *owner);
    void (*done)(void *owner, enum step_result result);
    void *owner;
};

struct guardrails_data;
/* Finds the guardrails of @r, by r->caller.attribution. *@ret is NULL if there are none. Returns
 * false after req_fail(). */
bool guardrails_data_begin(struct req *r, struct guardrails_data **ret);
/* Runs the local and the external checks. Returns STEP_NEXT, STEP_REFUSED after req_fail(), or
 * STEP_WAIT, after which done() gets one of the other two. One check runs at a time. In output, the
 * values that were redacted from input with `restore` are put back. */
enum step_result guardrails_data_check(struct guardrails_data *g,
                                       const struct guardrails_values *q);
/* Returns the `answer` of the guardrail that has blocked the input, or NULL. @g may be NULL. */
const char *guardrails_data_answer(const struct guardrails_data *g);
/* Ends a check that is waiting, without calling done(). NULL is fine. */
void guardrails_data_cancel(struct guardrails_data *g);

#endif /* NODE_FILTERS_GUARDRAILS_DATA_H_ */
