/* Guardrails on JSON values that are not part of a model call, such as the arguments and the result
 * of a tool. Thread: worker. */
#ifndef NODE_FILTERS_GUARDRAILS_DATA_H_
#define NODE_FILTERS_GUARDRAILS_DATA_H_

#include "base/json.h"
#include "node/pipeline/request/req.h"

/* A file in base64. */
struct guardrails_file {
    yyjson_mut_val *data; /* A string. */
    struct slice mime;
    bool is_media; /* A client may decode it as more than text, whatever its label says. */
};

/* The values of @doc to check. They are redacted in place. Everything must outlive the check. */
struct guardrails_values {
    unsigned side; /* SPEC_ON_INPUT or SPEC_ON_OUTPUT. */
    yyjson_mut_doc *doc;
    yyjson_mut_val **v;
    size_t n;
    const struct guardrails_file *files;
    size_t n_files;
    struct slice tool;         /* The name of the tool, if the message calls one. */
    yyjson_mut_val *arguments; /* Of that call, or NULL. They are not among @v. */
    size_t bytes;              /* About the size of @doc as JSON. */
    bool *edited;              /* Set if a value changes. */
    void (*done)(void *owner, enum step_result result);
    void *owner;
};

struct guardrails_data;
/* Finds the guardrails of @r, by r->caller.attribution. *@ret is NULL if there are none. Returns
 * false after req_fail(). */
bool guardrails_data_begin(struct req *r, struct guardrails_data **ret);
/* Runs the local and the external checks. Returns STEP_NEXT, STEP_REFUSED after req_fail(), or
 * STEP_WAIT, after which done() gets one of the other two. One check runs at a time. Nothing is
 * restored, because that would hide from an agent what its tool has received. */
enum step_result guardrails_data_check(struct guardrails_data *g,
                                       const struct guardrails_values *q);
/* Whether the latest check has changed a value. @g may be NULL. */
bool guardrails_data_has_changed(const struct guardrails_data *g);
/* Returns a hash of the guardrails that can change a call of @r to @model, or its result; 0 if none
 * can. An empty @model stands for any tool. Thread: any. */
uint64_t guardrails_data_rewriters(const struct req *r, struct slice model);
/* Returns a hash of all guardrails that can apply to a call of @r. */
uint64_t guardrails_data_stamp(const struct req *r);
/* Returns the `answer` of the guardrail that has blocked the input, or NULL. @g may be NULL. */
const char *guardrails_data_answer(const struct guardrails_data *g);
/* Ends a check that is waiting, without calling done(). NULL is fine. */
void guardrails_data_cancel(struct guardrails_data *g);

#endif /* NODE_FILTERS_GUARDRAILS_DATA_H_ */
