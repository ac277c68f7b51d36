/* A line of plain text for each of a row's input and output: the user's last message and the
 * response. Previews are content, but are stored with the light fields, so that lists need not read
 * the content. Does no I/O; fuzzed. */
#ifndef NODE_TELEMETRY_FORMATS_PREVIEW_H_
#define NODE_TELEMETRY_FORMATS_PREVIEW_H_

#include "base/body/body.h"
#include "base/levels.h"
#include "node/telemetry/store/row.h"

#define PREVIEW_BYTES_MAX 160

struct preview {
    char input[PREVIEW_BYTES_MAX], output[PREVIEW_BYTES_MAX];
};

/* Sets the previews of @r, which then lie in @space. */
void preview_set(struct row *r, struct preview *space);
/* Returns the input preview of a scanned request, in @a, or "" if its index does not lead to it. */
struct slice preview_of_request(struct body request, struct arena *a);
/* Adds previews to those of the encoded @rows, from the offset @at on, that have content. A request
 * keeps an input preview that it has. */
void preview_add_all(struct buf *rows, size_t at);

#endif /* NODE_TELEMETRY_FORMATS_PREVIEW_H_ */
