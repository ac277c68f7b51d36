/* Amazon's event streams: binary frames with headers and two checksums, one frame an event.
 * Incremental: any split of the input gives the same events. Fuzzed.
 *
 *   u32 length of all | u32 of the headers | u32 CRC of these | headers | payload | u32 CRC */
#ifndef BASE_HTTP_FRAMES_H_
#define BASE_HTTP_FRAMES_H_

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"

#define FRAMES_BYTES_MAX (16u << 20) /* Of one frame: Amazon's own limit. */

struct frame {
    enum { FRAME_EVENT, FRAME_EXCEPTION, FRAME_ERROR } kind; /* Both others end the stream. */
    struct slice type; /* "contentBlockDelta", "throttlingException"; of an ERROR its code. */
    struct slice text; /* Of an ERROR, which has no payload. */
    struct slice payload;
};
typedef void (*frames_cb)(void *arg, const struct frame *f);

struct frames {
    struct buf held; /* A frame that is not complete yet. */
    bool failed;
};
void frames_init(struct frames *f);
void frames_deinit(struct frames *f);
/* Slices are valid during the call. Q_EPROTO, and for ever after: these are no frames. */
[[nodiscard]] int frames_feed(struct frames *f, const char *p, size_t n, frames_cb cb, void *arg);

#endif /* BASE_HTTP_FRAMES_H_ */
