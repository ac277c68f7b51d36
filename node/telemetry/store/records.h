/* What happened to each request, and what applications tell of themselves, kept on this node and
 * in copy on another one.
 *
 *   worker ── records_add ───────► this thread ── shelf, a sync a second
 *   an SDK's batch, records_keep ─►   │ synced at once, then with a neighbour, then done()
 *   anybody, records_ask ─────────►   │ searched in short steps
 *                                     └── cfg.copy ──► raft loop ──► another node: records_keep
 *
 * When it does not go well: nobody waits and nothing stops. What a full or broken disk does not
 * take is dropped and counted; records_keep() says so to who waits for it. */
#ifndef NODE_TELEMETRY_STORE_RECORDS_H_
#define NODE_TELEMETRY_STORE_RECORDS_H_

#include "base/net/mailbox.h"
#include "node/telemetry/store/row.h"

/* Rows in one copy or one call: as much as a link between nodes carries beside its heartbeats. */
#define RECORDS_PART_BYTES (256u << 10)

struct records;
struct records_copy { /* Ours until done(), on the thread of the records. */
    struct letter letter;
    struct buf rows;
    bool is_block; /* @rows is what store_make_block() has made. */
    void (*done)(struct records_copy *c);
    int status; /* 0: another node has them, or there is no other. */
    struct records *records;
    void *owner;
};
struct records_ask;
struct retention;
struct store;
/* A database elsewhere, which follows the store and answers as a node does. Thread: records. */
struct records_archive {
    const char *name;
    void (*start)(struct records_archive *a, struct records *r, struct loop *l);
    void (*ask)(struct records_archive *a, struct records_ask *ask); /* Then records_answered(). */
    void (*stop)(struct records_archive *a); /* Ends what is asked, and lets go of the loop. */
};
struct records_cfg {
    const char *dir;
    uint8_t key[32]; /* Seals what is on the disk. */
    uint64_t keep_ms, bytes_max;
    const _Atomic bool *disk_low;
    /* Gives @c->rows to another node, then records_copied(). Thread: records. */
    void (*copy)(void *arg, struct records_copy *c);
    /* Now is the time for records_retain(), if there is news; may be NULL. Thread: records. */
    void (*tick)(void *arg);
    void *arg;
    struct records_archive *archive; /* May be NULL. */
    /* Is told of this node's own rows as they come; may be NULL. Thread: records. */
    void (*told)(void *arg, struct slice rows);
    void *told_arg;
};
/* A folder that cannot be used is tried again every half a minute. */
struct records *records_start(const struct records_cfg *cfg);
/* Nobody sends rows or questions any more: @closed goes to @to when everything is on the disk and
 * every copy is back. Then records_free(). */
void records_close(struct records *r, struct letter *closed, struct mailbox *to);
void records_free(struct records *r);                    /* NULL is fine. */
void records_copied(struct records_copy *c, int status); /* Thread: any. */

/* The datasets that there are, a line each: store_datasets(). Thread: any. */
void records_datasets(struct records *r, struct slice names);
void records_retain(struct records *r, struct retention *rules); /* Takes them. Thread: any. */

/* Takes the rows; the buffer is empty afterwards. Thread: any. */
void records_add(struct records *r, struct buf *rows);

struct records_keep {
    struct letter letter;
    struct buf rows; /* The caller frees it. */
    bool is_copy;    /* Of another node's: it need go nowhere else. */
    bool is_block;   /* As in records_copy. */
    struct mailbox *reply;
    void (*done)(struct records_keep *k); /* On @reply's loop. */
    int status;                           /* 0; Q_ENOSPC: this node takes none now;
                                             Q_ENOQUORUM: no other node has them yet. */
    struct records *records;              /* Internal. */
    struct records_keep *next;
    size_t n_copied;
    struct records_copy copy;
};
void records_keep(struct records *r, struct records_keep *k); /* Thread: any. */

struct search;
struct records_ask {
    struct letter letter;
    struct buf query; /* As query_read() takes it; the caller frees both. */
    struct buf answer;
    bool sums, of_archive;
    struct mailbox *reply;
    void (*done)(struct records_ask *a); /* On @reply's loop. */
    int status;                          /* Q_EINVAL: @err says why. */
    struct errmsg err;
    struct records *records; /* Internal. */
    struct search *search;
    uint64_t began_ms;
};
void records_ask_init(struct records_ask *a, struct slice query, struct mailbox *reply,
                      void (*done)(struct records_ask *a));
void records_ask(struct records *r, struct records_ask *a); /* Thread: any. */
const char *records_archive_name(const struct records *r);  /* NULL: it has none. Thread: any. */

/* --- for the archive; what it is given holds for this turn, and is NULL while there is none --- */
struct store *records_store(struct records *r);
const struct retention *records_rules(const struct records *r);
void records_answered(struct records_ask *a, int status);

/* --- a worker's own: rows gather before they leave --- */
struct records_out {
    struct records *to; /* NULL: nothing is kept. */
    struct buf rows;
    struct timer timer;
};
void records_out_init(struct records_out *o, struct loop *l);
void records_out_deinit(struct records_out *o);
void records_out_flush(struct records_out *o); /* What it has goes now. */
void records_out_add(struct records_out *o, const struct row *r);

#endif /* NODE_TELEMETRY_STORE_RECORDS_H_ */
