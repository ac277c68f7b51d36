/* The tables of base/spec as JSON Schema (draft 7), by which editors complete and check a file. */
#ifndef BASE_SPEC_SCHEMA_H_
#define BASE_SPEC_SCHEMA_H_

#include "base/buf.h"
#include "base/spec/field.h"

/* Of each document of a cluster file. */
void schema_add_cluster(struct buf *out);
/* Of a node's configuration. */
void schema_add_node(struct buf *out);
/* Writes the schema of an object with the fields of @t, and of @extra unless it is NULL. */
void schema_write(struct jsonw *w, const struct field_table *t, const struct field_table *extra);

#endif /* BASE_SPEC_SCHEMA_H_ */
