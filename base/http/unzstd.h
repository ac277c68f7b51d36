/* Bodies that are compressed with Zstandard. */
#ifndef BASE_HTTP_UNZSTD_H_
#define BASE_HTTP_UNZSTD_H_

#include "base/buf.h"
#include "base/err.h"

/* Appends the content of all frames to @out. Returns Q_ETOOBIG if that exceeds the buffer's cap,
 * whatever the frames announce, and Q_EPROTO if they are damaged or cut off. */
[[nodiscard]] int unzstd(struct slice packed, struct buf *out);

#endif /* BASE_HTTP_UNZSTD_H_ */
