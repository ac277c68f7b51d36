/* The mark: what this folder has acknowledged, written beside RocksDB and never by it.
 *
 * RocksDB cannot tell a write that was torn by a crash from an acknowledged one whose end was
 * damaged later, and takes both for the former. The mark tells: it holds the number of the last
 * write that was durable, and how far the MANIFEST came. It is never ahead of the disk, and
 * behind it by one write, or after a power cut by MARK_SYNC_MS.
 *
 *   MARK, two slots at 0 and 4096, the one with the higher count holds:
 *   0        8        16       24          32              40     48     52
 *   | QMARK1 | count  | seq    | manifest  | manifest len  | note | crc  |   little endian
 *
 *   52           60     64
 *   | oldest log | crc  |   of all 60 bytes, so void once an older version has written the slot */
#ifndef STORAGE_MARK_H_
#define STORAGE_MARK_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

#define MARK_SYNC_MS 1000

struct mark {
    int fd;         /* -1: closed. */
    uint8_t *slots; /* The file, mapped: writing it is no system call. */
    uint64_t count;
    uint64_t seq;            /* RocksDB's number of the last acknowledged operation. */
    uint64_t manifest;       /* Its number and */
    uint64_t manifest_bytes; /* synced length. */
    uint64_t oldest_log;     /* The first write-ahead log that is needed; 0: not known. */
    uint64_t note;           /* The user's. */
};

/* Q_ENOTFOUND: none. Q_ECORRUPT: neither slot can be read. */
[[nodiscard]] int mark_read(const char *dir, struct mark *ret, struct errmsg *err);
/* For writing; creates it when it is missing. Leaves the numbers as they are. */
[[nodiscard]] int mark_open(const char *dir, struct mark *m, struct errmsg *err);
void mark_write(struct mark *m);             /* Survives the process. */
[[nodiscard]] int mark_sync(struct mark *m); /* Survives the machine. An errno's code. */
void mark_close(struct mark *m);

#endif /* STORAGE_MARK_H_ */
