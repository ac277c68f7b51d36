/* Runs a pure function on a body: at once if that is cheap, and otherwise on another thread. A
 * request has at most one such read, which is cancelled together with the step that waits for it.
 * Thread: worker, except for run(). */
#ifndef NODE_PIPELINE_REQUEST_BODY_READ_H_
#define NODE_PIPELINE_REQUEST_BODY_READ_H_

#include "node/pipeline/request/body_job.h"

/* All that run() may use, apart from its state, the request's view and the node. */
struct body_source {
    const struct chunkq *body;
    struct jsonindex *index;
    struct slice argument;
    struct slice text;   /* With `flattens`, a temporary copy that JSON_ROOM spare bytes follow. */
    struct arena *arena; /* For the results. They last as long as the request. */
};

struct body_read {
    void (*run)(void *state, const struct body_source *from);
    /* It is copied to the other thread and back, so run() must not follow its pointers into the
     * request, or leave pointers into the state. */
    void *state;
    size_t state_bytes;
    const struct chunkq *body;
    struct jsonindex *index; /* May be NULL. */
    struct slice argument;
    bool flattens;
    bool abridges; /* The text is the skeleton, without spare bytes. This needs the index. */
    size_t here_bytes_max; /* A larger body goes to another thread. */
    void (*done)(void *owner);
    void *owner;
};

/* Returns true if the state has the result. Otherwise q->done() follows when it has. */
bool body_read_run(struct req *r, const struct body_read *q);
/* The same for the request's own body. The text may be only its skeleton, without spare bytes. The
 * argument is the boundary of a form. */
bool body_read_structure(struct req *r, void (*run)(void *state, const struct body_source *from),
                         void *state, size_t state_bytes, void (*done)(void *state));
/* Does nothing if no read is pending. */
void body_read_cancel(struct req *r);

#endif /* NODE_PIPELINE_REQUEST_BODY_READ_H_ */
