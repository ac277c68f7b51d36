/* The traced calls without a price, which `doctor` and `coverage` report. Only a query finds them,
 * since a span that has joined a gateway request has that request's cost. */
#ifndef CLIENT_DOCTOR_UNPRICED_H_
#define CLIENT_DOCTOR_UNPRICED_H_

#include "client/cli.h"

/* The period is short so that the nodes need no archive for it, which may be down. */
#define UNPRICED_QUERY                                          \
    "/admin/v1/query?since=1h&group=model&sort=-count&limit=10" \
    "&filter=unpriced%3Dtrue%20kind!%3Drequest"

#define UNPRICED_NOTE_BYTES 2048

/* Appends a note on the @result of that query, unless it is NULL or has found nothing. */
void unpriced_describe(yyjson_val *result, struct buf *out);

#endif /* CLIENT_DOCTOR_UNPRICED_H_ */
