/* The records thread. It stores a row for each request and each span that applications report, and
 * replicates them through a placer (placer.h). Other threads reach it by message:
 *
 *     records_add()     a worker's rows, synced within a second
 *     records_ingest()  an SDK's batch, synced and replicated before done()
 *     records_query()   a search, run in short steps between writes
 *
 * Failures never block requests. Rows that a full or failing disk cannot take are dropped and
 * counted, and records_ingest() reports that to its caller. */
#ifndef NODE_TELEMETRY_STORE_RECORDS_H_
#define NODE_TELEMETRY_STORE_RECORDS_H_

#include "base/net/mailbox.h"
#include "node/telemetry/store/query.h"

/* The most bytes of rows per call between nodes, so that heartbeats on the link are not delayed. */
#define RECORDS_PART_BYTES (256u << 10)

struct records;
struct erasures;
struct records_placer;
struct records_query;
struct retention;
struct store;
/* An external database that follows the store and serves queries like a node. Thread: records. */
struct records_archive {
    const char *name;
    void (*start)(struct records_archive *a, struct records *r, struct loop *l);
    /* Must lead to records_query_done(). */
    void (*query)(struct records_archive *a, struct records_query *q);
    void (*stop)(struct records_archive *a); /* Cancels queries and releases the loop. */
};
struct records_cfg {
    const char *dir;
    uint8_t key[32]; /* The encryption key for data on disk. */
    uint64_t keep_ms, bytes_max;
    const _Atomic bool *disk_low;
    /* Unless @dir is a volume of its own, rows are evicted to keep so much of the disk free, and
     * refused if less than the floor is. May be NULL. */
    const _Atomic uint64_t *reserve_bytes, *floor_bytes;
    /* Called periodically to pass on changes with records_retain(). May be NULL. Thread:
     * records. */
    void (*tick)(void *arg);
    void *arg;
    struct records_archive *archive; /* May be NULL. */
    struct records_placer *placer;   /* May be NULL. */
    struct erasures *erasures;       /* May be NULL. */
    /* Gets this node's own rows as they arrive, from the offset @at on, and may add fields to them.
     * May be NULL. Thread: records. */
    void (*on_rows)(void *arg, struct buf *rows, size_t at);
    /* Observes the rows that SDKs send to this node. */
    void (*on_spans)(void *arg, struct slice rows);
    void *on_rows_arg;
};
/* If the directory cannot be opened, that is retried. */
struct records *records_start(const struct records_cfg *cfg);
/* Call this after the last row and query. @closed is sent to @to once everything is on disk and no
 * copy is in flight. Then call records_free(). */
void records_close(struct records *r, struct letter *closed, struct mailbox *to);
void records_free(struct records *r); /* NULL is fine. */
/* Whether the thread hangs on its disk. Batches and queries then fail at once. Thread: any. */
bool records_is_stalled(const struct records *r);
/* Whether the store had no rows when the node started. Thread: any. */
bool records_began_empty(const struct records *r);

/* Passes the names of existing datasets, one per line, to store_datasets(). Thread: any. */
void records_datasets(struct records *r, struct slice names);
void records_retain(struct records *r, struct retention *rules); /* Takes ownership. Thread: any. */

/* Takes the rows and leaves the buffer empty. Thread: any. */
void records_add(struct records *r, struct buf *rows);
/* The same for one long row that follows RECORDS_HEADROOM_BYTES of unused space. The call that
 * stores it gets its header there, so the row is not copied. */
#define RECORDS_HEADROOM_BYTES 512
void records_add_long(struct records *r, struct buf *row);

struct records_ingest {
    struct letter letter;
    struct buf rows; /* The caller frees it. */
    bool is_derived; /* The rows repeat stored ones, so on_spans() does not see them. */
    struct mailbox *reply;
    void (*done)(struct records_ingest *k); /* Called on the loop of `reply`. */
    /* 0, Q_ENOSPC if this node cannot store rows now, or Q_ENOQUORUM if no other node has them
     * yet. */
    int status;
    struct records *records; /* Internal. */
    struct records_ingest *next;
};
void records_ingest(struct records *r, struct records_ingest *k); /* Thread: any. */

struct search;
struct records_query {
    struct letter letter;
    struct buf query; /* The text for query_read(). The caller frees both buffers. */
    struct buf result;
    bool to_archive;
    bool is_statement; /* `query` is SQL for the archive, and `result` is its response. */
    bool is_patient;   /* The archive has just responded, so a delay is no outage. */
    struct query_targets targets; /* For the archive. They must outlast the query. */
    struct mailbox *reply;
    void (*done)(struct records_query *a); /* Called on the loop of `reply`. */
    int status;                            /* On Q_EINVAL, `err` has the reason. */
    struct errmsg err;
    struct records *records; /* Internal. */
    struct search *search;
    uint64_t began_ms;
};
void records_query_init(struct records_query *a, struct slice query, struct mailbox *reply,
                        void (*done)(struct records_query *a));
void records_query(struct records *r, struct records_query *a); /* Thread: any. */
uint64_t records_keep_ms(const struct records *r);              /* Thread: any. */
const char *records_archive_name(const struct records *r);      /* NULL if none. Thread: any. */

/* --- for the archive; results are valid for this loop turn, and may be NULL --- */
struct store *records_store(struct records *r);
const struct retention *records_rules(const struct records *r);
struct erasures *records_erasures(const struct records *r); /* Thread: any. */
void records_query_done(struct records_query *a, int status);

/* --- a worker's buffer, which batches rows for the records thread --- */
#define RECORDS_OUT_LONG_MAX 8
struct records_out {
    struct records *to; /* NULL if records are disabled. */
    struct buf rows;
    struct buf long_rows[RECORDS_OUT_LONG_MAX]; /* One each, for records_add_long(). */
    size_t n_long, long_bytes;
    struct timer timer;
};
void records_out_init(struct records_out *o, struct loop *l);
void records_out_deinit(struct records_out *o);
void records_out_flush(struct records_out *o); /* Sends the buffered rows now. */
void records_out_add(struct records_out *o, const struct row *r);
struct chunkq;
/* The same with @body as its input. */
void records_out_add_with_body(struct records_out *o, const struct row *r,
                               const struct chunkq *body);
/* Prepares @row for one long row, which row_add() may then append on any thread. */
void records_out_init_long(struct buf *row);
/* Adds that row, without copying it unless it is short, and leaves @row empty. */
void records_out_take_long(struct records_out *o, struct buf *row);

#endif /* NODE_TELEMETRY_STORE_RECORDS_H_ */
