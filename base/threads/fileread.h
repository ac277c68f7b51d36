/* Reads small files, such as secrets, certificates and time zones, without letting a hung file
 * system stop an event loop.
 *
 * On a thread that has called fileread_never_block(), a helper thread does the read. The caller
 * waits up to 100 ms, and then gets what the file held at the last read, or ETIMEDOUT. Nobody waits
 * again for that file or its directory while it is slow. Other threads read directly.
 * Thread: any. */
#ifndef BASE_THREADS_FILEREAD_H_
#define BASE_THREADS_FILEREAD_H_

#include <stdint.h>

#include "base/buf.h"

#define FILEREAD_BYTES_MAX (4u << 20)

enum fileread_kind {
    FILEREAD_CONTENTS,
    FILEREAD_SECRET, /* The same, but no copy stays in memory. */
    FILEREAD_STATIC, /* The same, but a copy is good for a minute. */
    FILEREAD_NAMES,  /* A directory's entries, each ending in a 0. Also good for a minute. */
    FILEREAD_STAMP,  /* Opaque bytes that change whenever the file does. */
};

/* From now on, reads keep copies. Call it before other threads start. */
void fileread_start(void);
void fileread_never_block(void);
/* Appends as much as fits into @out. Returns 0, or an error code with errno set. */
[[nodiscard]] int fileread_get(enum fileread_kind kind, const char *path, struct buf *out);
/* Counts the reads that ended after their caller had gone on with something else. When it changes,
 * whatever was built from files should be built again. */
uint64_t fileread_late_changes(void);

#endif /* BASE_THREADS_FILEREAD_H_ */
