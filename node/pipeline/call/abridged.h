/* A copy of a JSON response in which long strings, such as images, are empty. It is for code that
 * needs only the response's ids and status, and is made as the response arrives. */
#ifndef NODE_PIPELINE_CALL_ABRIDGED_H_
#define NODE_PIPELINE_CALL_ABRIDGED_H_

#include "base/http/sse.h"

#define ABRIDGED_STRING_BYTES_MAX 4096

struct abridged {
    struct buf text;  /* The owner initializes and frees it. The rest starts zeroed. */
    size_t string_at; /* Where the unfinished string begins in @text; 0 if there is none. */
    size_t string_bytes;
    bool escaped;
};

void abridged_add(struct abridged *a, struct slice more);
/* The same for a stream. The copy is not kept, but fed to @events. */
void abridged_add_events(struct abridged *a, struct slice more, struct sse *events, sse_cb cb,
                         void *arg);

#endif /* NODE_PIPELINE_CALL_ABRIDGED_H_ */
