/* The endpoints of docs/guides/querying.md. Thread: the worker. */
#ifndef NODE_ADMIN_API_RECORDS_QUERIES_H_
#define NODE_ADMIN_API_RECORDS_QUERIES_H_

#include "node/admin/api/api_i.h"
#include "node/telemetry/model/statement.h"
#include "node/telemetry/query/trace_query.h"

/* Whether @s reads what an analyst may not see. */
bool queries_read_content(const struct statement *s);
/* Responds with the outcome of a query that has failed. */
void queries_refuse(struct call *c, int status, const struct errmsg *err);
/* Writes one comparison of a filter. */
void queries_write_term(struct jsonw *w, struct slice field, const char *op, struct slice value);
bool queries_may_see_content(const struct call *c, struct slice team);
/* Returns the `meta` of @r if it has only a request's tags, which are not content, or else "". */
struct slice queries_public_meta(const struct row *r);
/* Writes @row as the caller may see it. */
void queries_write_row(const struct call *c, struct jsonw *w, const struct row *row, bool content);
/* Adds `targets` to the record that @w has just written, unless its first target has served it. */
void queries_write_targets(const struct row *r, bool shows_texts, struct jsonw *w);
/* Returns a query of the records that the caller may see. It stops if the client leaves. */
struct trace_query queries_prepare(struct call *c, void (*done)(struct trace_query *q));

#endif /* NODE_ADMIN_API_RECORDS_QUERIES_H_ */
