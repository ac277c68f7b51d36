/* Parses the tables in a plain-text pg_dump ("COPY public.x (a, b) FROM stdin;"). It does no I/O
 * and is fuzzed. */
#ifndef INTEROP_LITELLM_DUMP_H_
#define INTEROP_LITELLM_DUMP_H_

#include "base/buf.h"
#include "base/err.h"
#include "base/json.h"
#include "base/slice.h"

/* Appends {"TABLE": [{"COLUMN": "text", ...}]} for the tables whose names begin with @prefix. NULL
 * fields are omitted. Returns Q_EPROTO, with the line number, for a malformed dump. */
int dump_parse(struct slice text, struct slice prefix, struct buf *out, struct errmsg *err);

/* Unquotes the next element of an array literal such as `{a,"b c"}` into @out. Returns false at the
 * end. */
bool dump_next_element(struct slice *array, struct buf *out);

#endif /* INTEROP_LITELLM_DUMP_H_ */
