/* Server-sent events per the WHATWG rules: LF, CRLF, CR, BOM, multi-line data, comments.
 * Incremental, one event at a time; any split of the
 * input gives the same events. An event that lies in one piece of input is not copied. */
#ifndef BASE_HTTP_SSE_H_
#define BASE_HTTP_SSE_H_

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"

struct sse {
    struct buf line; /* An unfinished line of earlier pieces. */
    struct buf data, event;
    /* Lie in the piece that is being fed, or in the buffers above. */
    struct slice data_view, event_view;
    size_t max;    /* Most bytes of an event, line ends not counted. */
    size_t n_held; /* Of the event that is not complete yet. */
    bool begun;    /* The first line has been seen: no BOM any more. */
    bool after_cr; /* A LF that comes next belongs to that CR. */
    bool has_data, failed;
    /* Set after sse_init() to get the fields for resuming, and the events that have only those. */
    bool resumable;
    struct buf id;
    uint64_t retry_ms;
};

struct sse_event {
    struct slice event; /* "" when not given. */
    struct slice data;
    struct slice id;   /* The event's own, if the stream is resumable; else empty. */
    uint64_t retry_ms; /* Likewise; 0 if it has none. */
    bool is_comment;   /* A comment line; data is its text. */
};

typedef void (*sse_cb)(void *arg, const struct sse_event *ev);

void sse_init(struct sse *s, size_t max_event_bytes);
void sse_deinit(struct sse *s);
/* Calls @cb for each event that is complete; slices are valid during the call. Q_ETOOBIG when an
 * event passes the maximum, and for ever after. */
[[nodiscard]] int sse_feed(struct sse *s, const char *p, size_t n, sse_cb cb, void *arg);
/* Lets a callback keep the data of its event without a copy. Returns the memory that holds it, for
 * mem_free(), or NULL if it lies in the piece that is being fed. That memory may be as large as any
 * earlier line, so data of up to @copy_bytes_max gives NULL too. Not for comments. */
char *sse_take_data(struct sse *s, size_t copy_bytes_max);

#endif /* BASE_HTTP_SSE_H_ */
