/* Bodies that come compressed. */
#ifndef BASE_HTTP_GUNZIP_H_
#define BASE_HTTP_GUNZIP_H_

#include "base/buf.h"
#include "base/err.h"

/* gzip or zlib. Appends to @out: Q_ETOOBIG when there is more than its cap, whatever the sender
 * says of it; Q_EPROTO. */
[[nodiscard]] int gunzip(struct slice packed, struct buf *out);

#endif /* BASE_HTTP_GUNZIP_H_ */
