/* Writes and reads the file of `snapshot save`. README.md describes the format. Thread: any. */
#ifndef RAFT_BACKUP_BACKUP_FILE_H_
#define RAFT_BACKUP_BACKUP_FILE_H_

#include <stdio.h>

#include "base/buf.h"
#include "base/err.h"

#define BACKUP_FILE_VERSION    3
#define BACKUP_FRAME_BYTES_MAX (16u << 20) /* The limit for a frame's payload. */

/* The values are part of the format, and frames follow each other in this order. */
enum backup_frame {
    BACKUP_FRAME_STATE = 1,
    BACKUP_FRAME_AUTHORED,
    BACKUP_FRAME_TELEMETRY,
    BACKUP_FRAME_END,
    BACKUP_FRAME_FAILURE
};

/* --- writing. Each function appends to @out --- */

struct backup_file_writer {
    uint32_t crc;
};
void backup_file_begin(struct backup_file_writer *w, struct buf *out);
void backup_file_add_state(struct backup_file_writer *w, struct slice plain, struct buf *out);
/* Adds a chunk of authored data or telemetry. An empty one only says that the part is included. */
void backup_file_add_rows(struct backup_file_writer *w, enum backup_frame type, uint32_t rows,
                          struct slice chunk, struct buf *out);
void backup_file_end(struct backup_file_writer *w, struct buf *out);
/* Ends the file so that every reader refuses it and reports @why. */
void backup_file_fail(struct backup_file_writer *w, const char *why, struct buf *out);

/* --- reading. These functions block, and hold one frame of rows at a time --- */

struct fsm;
struct backup_contents {
    uint32_t format;
    uint64_t bytes;
    /* The caller frees it. It is NULL if the file is intact but this version cannot decode the
     * state; `state_error` then says why. */
    struct fsm *fsm;
    struct errmsg state_error;
    bool has_authored, has_telemetry;
    uint64_t authored_rows, telemetry_rows;
};
/* Verifies all of @file, which may also have the format of raft/table/snapshot_file.h. Returns
 * Q_EPROTO if it is damaged or cut short, Q_EVERSION for an unknown format, and Q_ECANCELED if the
 * node failed while writing it. */
int backup_file_read(const char *file, struct backup_contents *ret, struct errmsg *err);
/* The same for an open file, which messages call @name. */
int backup_file_read_stream(FILE *f, const char *name, struct backup_contents *ret,
                            struct errmsg *err);

/* The two above keep no totals of users, which can be large, so their state is only for reports.
 * This one keeps them. */
int backup_file_load(const char *file, struct backup_contents *ret, struct errmsg *err);

/* A result other than 0 ends the reading. */
typedef int (*backup_rows_cb)(void *arg, enum backup_frame type, struct slice chunk,
                              struct errmsg *err);
/* Passes each chunk of rows to @cb. Call backup_file_read() first, because the checksum is only at
 * the end of the file. */
int backup_file_each(const char *file, backup_rows_cb cb, void *arg, struct errmsg *err);

#endif /* RAFT_BACKUP_BACKUP_FILE_H_ */
