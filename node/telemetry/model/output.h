/* Writes a query's result as the admin API shows it. Does no I/O. */
#ifndef NODE_TELEMETRY_MODEL_OUTPUT_H_
#define NODE_TELEMETRY_MODEL_OUTPUT_H_

#include "node/telemetry/model/statement.h"

struct output {
    const struct statement *statement;
    /* If not NULL, writes each record, score and summary in place of row_json(). */
    void (*row)(void *arg, struct jsonw *w, const struct row *r, bool content);
    void *arg;
};

void output_value(const struct value *v, enum operand_type type, struct jsonw *w);
void output_item(const struct output *o, const struct item *item, struct jsonw *w);
/* Writes what sums count of a record as members of an open object. */
void output_net(const struct item *item, struct jsonw *w);
/* These write members into an open object: all of them, or those that tell what may be missing. */
void output_result(const struct output *o, const struct result *r, struct jsonw *w);
void output_caveats(const struct result *r, struct jsonw *w);
/* Writes an array that describes the fields of @source. */
void output_fields(enum query_source source, struct jsonw *w);

#endif /* NODE_TELEMETRY_MODEL_OUTPUT_H_ */
