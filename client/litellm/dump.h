/* Tables out of what pg_dump prints ("COPY public.x (a, b) FROM stdin;"). Pure; fuzzed. */
#ifndef CLIENT_LITELLM_DUMP_H_
#define CLIENT_LITELLM_DUMP_H_

#include "base/buf.h"
#include "base/err.h"
#include "base/json.h"
#include "base/slice.h"

/* Appends {"TABLE": [{"COLUMN": "text", ...}]} of the tables whose names begin with @prefix; NULLs
 * are left out. Q_EPROTO with the line that makes no sense. */
int dump_parse(struct slice text, struct slice prefix, struct buf *out, struct errmsg *err);

/* The next element of an array's text, `{a,"b c"}`, unquoted into @out. False: there is none. */
bool dump_next_element(struct slice *array, struct buf *out);

#endif /* CLIENT_LITELLM_DUMP_H_ */
