/* Presents the values of an MCP message to the checks, in documents of forms that they know, and
 * takes their changes back. Thread: any. */
#ifndef NODE_FILTERS_GUARDRAILS_VALUES_H_
#define NODE_FILTERS_GUARDRAILS_VALUES_H_

#include "node/filters/guardrails_data.h"
#include "node/policy/guardrails/text.h"

#define GUARD_VALUES_BYTES_MAX (128u << 20)

/* One check of one message. */
struct guardrails_subject {
    struct guardrails_values q;
    struct slice call_id;
    struct buf values; /* Of yyjson_mut_val *: q.v, and the texts of files. */
    struct buf texts;  /* The files that are text, as they were decoded. */
    struct buf images; /* Of const struct guardrails_file *: what only a service can read. */
    bool changed;
    bool breaks_schema; /* A change to the arguments has been refused. */
};

void guardrails_values_init(struct guardrails_subject *s, const struct guardrails_values *q,
                            struct slice call_id);
void guardrails_values_deinit(struct guardrails_subject *s);

/* Decodes the files and runs the local checks. Returns false if they block the message. */
bool guardrails_values_inspect(struct guardrails_subject *s, struct guard_context *c);
/* Returns the message as external checks get it: a request or a response of Chat Completions. */
struct slice guardrails_values_write(const struct guardrails_subject *s, struct arena *a);
/* Takes that document as a service has rewritten it. Returns false if it cannot be used. */
bool guardrails_values_read(struct guardrails_subject *s, struct slice json);
/* Encodes the files whose text has changed. */
void guardrails_values_finish(struct guardrails_subject *s);

#endif /* NODE_FILTERS_GUARDRAILS_VALUES_H_ */
