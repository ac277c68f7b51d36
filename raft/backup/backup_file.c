#include "raft/backup/backup_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto.h"
#include "raft/state/fsm.h"
#include "raft/state/totals/totals.h"
#include "raft/table/record.h"
#include "raft/table/snapshot_file.h"

#define FILE_MAGIC       SLICE("QSNP")
#define FILE_HEAD_BYTES  8
#define FRAME_HEAD_BYTES 9

/* --- writing --- */

static void file_put(struct backup_file_writer *w, enum backup_frame type, uint32_t rows,
                     struct slice payload, struct buf *out)
{
    const size_t at = out->n;

    ASSERT(payload.n <= BACKUP_FRAME_BYTES_MAX);
    buf_add_u8(out, (uint8_t)type);
    buf_add_u32le(out, rows);
    buf_add_u32le(out, (uint32_t)payload.n);
    buf_add_slice(out, payload);
    ASSERT(!out->full);
    w->crc = crypto_crc32c(w->crc, out->p + at, out->n - at);
}

void backup_file_begin(struct backup_file_writer *w, struct buf *out)
{
    const size_t at = out->n;

    buf_add_slice(out, FILE_MAGIC);
    buf_add_u32le(out, BACKUP_FILE_VERSION);
    w->crc = crypto_crc32c(0, out->p + at, out->n - at);
}

void backup_file_add_state(struct backup_file_writer *w, struct slice plain, struct buf *out)
{
    struct buf packed;

    buf_init(&packed, SNAPSHOT_PACKED_BYTES_MAX);
    snapshot_pack(plain, &packed);
    file_put(w, BACKUP_FRAME_STATE, 0, buf_slice(&packed), out);
    buf_deinit(&packed);
}

void backup_file_add_rows(struct backup_file_writer *w, enum backup_frame type, uint32_t rows,
                          struct slice chunk, struct buf *out)
{
    ASSERT(type == BACKUP_FRAME_AUTHORED || type == BACKUP_FRAME_TELEMETRY);
    file_put(w, type, rows, chunk, out);
}

void backup_file_end(struct backup_file_writer *w, struct buf *out)
{
    file_put(w, BACKUP_FRAME_END, 0, SLICE(""), out);
    buf_add_u32le(out, w->crc);
}

void backup_file_fail(struct backup_file_writer *w, const char *why, struct buf *out)
{
    file_put(w, BACKUP_FRAME_FAILURE, 0, slice_str(why), out);
}

/* --- reading --- */

struct file_reader {
    FILE *f;
    uint32_t crc;
    struct buf bytes, plain;
    struct backup_contents found; /* Without `fsm`, the state is not decoded. */
    backup_rows_cb cb;
    void *arg;
};

/* A failure is only noted, so that a damaged file is reported as such by its checksum. */
static int file_on_state(void *arg, struct slice plain)
{
    struct backup_contents *c = &((struct file_reader *)arg)->found;
    const int rv = c->fsm != NULL ? fsm_restore_chunk(c->fsm, plain, &c->state_error) : 0;

    if (rv != 0) {
        if (c->state_error.text[0] == 0) {
            errmsg_set(&c->state_error, "%s", err_str(rv));
        }
        fsm_free(c->fsm);
        c->fsm = NULL;
    }
    return 0;
}

/* Reads the next @n bytes into r->bytes. */
static int file_take(struct file_reader *r, size_t n, struct record_reader *ret, struct errmsg *err)
{
    *ret = (struct record_reader){SLICE(""), false};
    if (n == 0) {
        return 0;
    }
    buf_clear(&r->bytes);
    if (fread(buf_reserve(&r->bytes, n), 1, n, r->f) != n) {
        const bool failed = ferror(r->f) != 0;
        errmsg_set(err, "%s",
                   failed ? strerror(errno)
                          : "it ends before its checksum: it is cut short or damaged");
        return failed ? Q_EIO : Q_EPROTO;
    }
    r->crc = crypto_crc32c(r->crc, r->bytes.p, n);
    r->found.bytes += n;
    ret->rest = slice_of(r->bytes.p, n);
    return 0;
}

static int file_damaged(struct errmsg *err)
{
    errmsg_set(err, "it is damaged: it does not match its checksum");
    return Q_EPROTO;
}

static int file_read_end(struct file_reader *r, struct errmsg *err)
{
    const uint32_t crc = r->crc;
    struct record_reader word;
    const int rv = file_take(r, 4, &word, err);

    if (rv != 0) {
        return rv;
    }
    if (record_u32(&word) != crc || fgetc(r->f) != EOF || !r->found.has_authored) {
        return file_damaged(err);
    }
    return file_on_state(r, SLICE(""));
}

static int file_read_failure(struct slice why, struct errmsg *err)
{
    for (size_t i = 0; i < why.n; i++) {
        if (why.p[i] < ' ' || why.p[i] > '~') {
            return file_damaged(err);
        }
    }
    errmsg_set(err, "the node could not finish it: %.*s", SLICE_FMT(why));
    return Q_ECANCELED;
}

static int file_read_frame(struct file_reader *r, enum backup_frame type, uint32_t rows,
                           struct slice payload, struct errmsg *err)
{
    switch (type) {
    case BACKUP_FRAME_STATE:
        buf_clear(&r->plain);
        return snapshot_unpack(payload, &r->plain) != 0 ? file_damaged(err)
                                                        : file_on_state(r, buf_slice(&r->plain));
    case BACKUP_FRAME_AUTHORED:
        r->found.has_authored = true;
        r->found.authored_rows += rows;
        break;
    case BACKUP_FRAME_TELEMETRY:
        r->found.has_telemetry = true;
        r->found.telemetry_rows += rows;
        break;
    case BACKUP_FRAME_END:
        return file_read_end(r, err);
    case BACKUP_FRAME_FAILURE:
        return file_read_failure(payload, err);
    }
    return r->cb != NULL && payload.n > 0 ? r->cb(r->arg, type, payload, err) : 0;
}

static int file_read_frames(struct file_reader *r, struct errmsg *err)
{
    uint8_t last = BACKUP_FRAME_STATE;
    int rv = 0;

    while (rv == 0 && last != BACKUP_FRAME_END) {
        struct record_reader in;
        uint32_t rows, n;
        uint8_t type;
        if ((rv = file_take(r, FRAME_HEAD_BYTES, &in, err)) != 0) {
            return rv;
        }
        type = record_u8(&in);
        rows = record_u32(&in);
        n = record_u32(&in);
        if (type < last || type > BACKUP_FRAME_FAILURE || n > BACKUP_FRAME_BYTES_MAX) {
            return file_damaged(err);
        }
        last = type;
        rv = file_take(r, n, &in, err);
        rv = rv != 0 ? rv : file_read_frame(r, (enum backup_frame)type, rows, in.rest, err);
    }
    return rv;
}

static int file_read_all(struct file_reader *r, struct errmsg *err)
{
    struct record_reader head;
    const int rv = file_take(r, FILE_HEAD_BYTES, &head, err);

    if (rv == Q_EIO) {
        return rv;
    }
    if (rv != 0 || !slice_eq(record_bytes(&head, FILE_MAGIC.n), FILE_MAGIC)) {
        errmsg_set(err, "it is not a snapshot file");
        return Q_EPROTO;
    }
    r->found.format = record_u32(&head);
    if (r->found.format == SNAPSHOT_FILE_VERSION) {
        return snapshot_file_read_rest(r->f, file_on_state, r, err);
    }
    if (r->found.format != BACKUP_FILE_VERSION) {
        errmsg_set(err, "it has format %u; this version reads %d and %d", r->found.format,
                   SNAPSHOT_FILE_VERSION, BACKUP_FILE_VERSION);
        return Q_EVERSION;
    }
    return file_read_frames(r, err);
}

static int file_read(const char *name, struct file_reader *r, struct errmsg *err)
{
    off_t end;
    int rv;

    buf_init(&r->bytes, BACKUP_FRAME_BYTES_MAX);
    buf_init(&r->plain, SNAPSHOT_CHUNK_BYTES);
    rv = file_read_all(r, err);
    if (rv != 0) {
        errmsg_wrap(err, "%s", name);
    }
    end = ftello(r->f);
    r->found.bytes = end > 0 ? (uint64_t)end : r->found.bytes;
    buf_deinit(&r->bytes);
    buf_deinit(&r->plain);
    return rv;
}

static int file_open(const char *file, FILE **ret, struct errmsg *err)
{
    int rv = 0;

    *ret = fopen(file, "re");
    if (*ret == NULL) {
        rv = err_from_errno(errno);
        errmsg_set(err, "%s: %s", file, strerror(errno));
    }
    return rv;
}

static int file_read_state(FILE *f, const char *name, bool is_summary, struct backup_contents *ret,
                           struct errmsg *err)
{
    struct file_reader r = {.f = f, .found.fsm = fsm_new()};
    int rv;

    if (is_summary) {
        totals_skip_blocks(r.found.fsm);
    }
    rv = file_read(name, &r, err);
    if (rv != 0 && r.found.fsm != NULL) {
        fsm_free(r.found.fsm);
        r.found.fsm = NULL;
    }
    *ret = r.found;
    return rv;
}

static int file_read_path(const char *file, bool is_summary, struct backup_contents *ret,
                          struct errmsg *err)
{
    FILE *f;
    int rv = file_open(file, &f, err);

    *ret = (struct backup_contents){.fsm = NULL};
    if (f != NULL) {
        rv = file_read_state(f, file, is_summary, ret, err);
        (void)fclose(f);
    }
    return rv;
}

int backup_file_read_stream(FILE *f, const char *name, struct backup_contents *ret,
                            struct errmsg *err)
{
    return file_read_state(f, name, true, ret, err);
}

int backup_file_read(const char *file, struct backup_contents *ret, struct errmsg *err)
{
    return file_read_path(file, true, ret, err);
}

int backup_file_load(const char *file, struct backup_contents *ret, struct errmsg *err)
{
    return file_read_path(file, false, ret, err);
}

int backup_file_each(const char *file, backup_rows_cb cb, void *arg, struct errmsg *err)
{
    struct file_reader r = {.cb = cb, .arg = arg};
    int rv = file_open(file, &r.f, err);

    if (r.f != NULL) {
        rv = file_read(file, &r, err);
        (void)fclose(r.f);
    }
    return rv;
}
