/* The internals of the store. README.md describes its keys. */
#ifndef NODE_TELEMETRY_ROWDB_ROWDB_I_H_
#define NODE_TELEMETRY_ROWDB_ROWDB_I_H_

#include <pthread.h>

#include "base/crypto.h"
#include "base/list.h"
#include "base/strmap.h"
#include "node/telemetry/rowdb/catalog.h"
#include "node/telemetry/rowdb/rowdb.h"
#include "storage/kv.h"

#define ROWDB_GROUP_BYTES 8
#define ROWDB_META_BYTES  (2 + 8 + ROWDB_KEY_BYTES + 16)
#define ROWDB_VALUE_BYTES (2u << 20) /* More than a row with every text at its limit. */

/* The first byte of a key. */
#define ROWDB_META    'm'
#define ROWDB_GROUP   'g'
#define ROWDB_RECLAIM 'c'
#define ROWDB_ROW     'r'
#define ROWDB_INDEX   'x'

/* The flags of a stored row. They decide how a migrated version combines with it. */
#define ROWDB_LIVE  1u /* It was written through the log, not migrated. */
#define ROWDB_WHOLE 2u /* It is or follows a deletion, so older versions add nothing to it. */

struct rowdb_key {
    char bytes[48];
    size_t n;
};

struct rowdb_group { /* A team's rows of one dataset, or its scores. */
    char id[ROWDB_GROUP_BYTES];
    uint64_t rows, bytes;
    struct list dirty; /* In rowdb.dirty while its totals are not committed. */
    struct slice team, dataset;
    char text[];
};

struct rowdb_record {
    uint8_t flags;
    struct slice bytes;
    struct row row;
};

struct rowdb_tie;
struct rowdb_view {
    struct list link;
    struct rowdb *db;
    struct kv_snapshot *snapshot; /* NULL if the store had no files yet, or with `lost`. */
    uint64_t seq;
    unsigned refs;
    unsigned ticks; /* How long it stays without references. */
    bool lost;      /* Its files have been moved aside. */
    struct rowdb_tie *tie;
};

struct rowdb_page {
    struct buf plain; /* Empty if there is no page. */
    uint64_t seq;
    bool last;
    struct rowdb_cursor after;
    struct slice records;
};

struct rowdb {
    struct rowdb_cfg cfg;
    struct arena arena;
    uint8_t hash_key[32];
    struct kv *kv; /* NULL until the first write. */

    /* These four are committed with every write. */
    uint64_t seq;
    bool incomplete;
    struct rowdb_cursor copied; /* In an incomplete store, the rows up to here are right. */
    uint8_t uuid[16];           /* All zeros: the store belongs to the next cluster to bind it. */

    uint64_t synced_seq;
    bool unsynced;
    struct strmap groups; /* Maps an id to its struct rowdb_group. */
    struct list dirty;
    struct strmap staged; /* Maps the key of each uncommitted row to its flags and bytes. */
    struct buf sealed, value, merged;

    bool fetching;     /* Between rowdb_copy_begin() and rowdb_copy_end(). */
    struct list queue; /* The changes that arrived meanwhile. */
    struct rowdb_page page;

    struct rowdb_key scrubbed; /* Where rowdb_scrub() continues. */
    struct list views;         /* Oldest first. */
    struct {
        uint64_t seq; /* Of the last deletion. Older views keep its rows on disk. */
        bool due;
        struct rowdb_key running; /* The marker of the range that is being compacted. */
    } reclaim;
    struct {
        struct strmap scores;  /* By the key of their row. */
        struct rowdb_key next; /* Where reading continues; empty after the last row. */
        unsigned ticks;        /* How long it stays unused; 0 if it is not kept. */
        uint64_t bytes;
        bool is_too_large; /* It was dropped, and is tried again when the ticks have run out. */
    } column;
    struct {
        struct catalog of[ROW_MEDIA]; /* By kind. */
        struct rowdb_key next;        /* Where loading continues; empty after the last row. */
        uint32_t dropped;             /* A bit for each kind that has outgrown the memory. */
        uint64_t dropped_at_rows;     /* With half as many rows, those are tried again. */
        uint64_t walks;
    } catalogs;

    pthread_mutex_t lock; /* Protects the next two fields. */
    struct rowdb_status status;
    struct strmap teams; /* Maps a name to its struct rowdb_usage. */
    uint64_t rows, bytes;
};

static inline struct slice rowdb_key_slice(const struct rowdb_key *k)
{
    return slice_of(k->bytes, k->n);
}

/* rowdb.c */
int rowdb_create(struct rowdb *db, struct errmsg *err); /* Opens `kv` if it is NULL. */
int rowdb_commit(struct rowdb *db, bool sync, struct errmsg *err);
/* Returns @rv, except that it handles Q_ECORRUPT by starting an empty, incomplete store. */
int rowdb_survive(struct rowdb *db, int rv, struct errmsg *err);
void rowdb_put_sealed(struct rowdb *db, const struct rowdb_key *k, struct slice plain);
/* Replaces the contents of @out. Returns Q_ECORRUPT if the value is not authentic. */
int rowdb_unseal(const struct rowdb *db, struct slice key, struct slice sealed, struct buf *out,
                 struct errmsg *err);
int rowdb_drain(struct rowdb *db, struct errmsg *err); /* Applies the queued changes. */
void rowdb_completed(struct rowdb *db);

/* index.c */
struct rowdb_key rowdb_key(char space, const void *rest, size_t n);
void rowdb_key_add(struct rowdb_key *k, const void *p, size_t n);
struct rowdb_key rowdb_key_end(struct rowdb_key prefix); /* Above all keys with the prefix. */
void rowdb_group_id(const struct rowdb *db, struct slice team, struct slice dataset,
                    char ret[ROWDB_GROUP_BYTES]);
struct slice rowdb_dataset_of(const struct row *r); /* Empty for a score. */
struct rowdb_key rowdb_row_key(const struct rowdb *db, const struct row *r);
/* Adds the index entries of the row at @k, or deletes them. */
void rowdb_index(struct rowdb *db, const struct rowdb_key *k, const struct row *r, bool add);
/* Returns the prefix of the most selective index of @g that has all rows that match @q. */
struct rowdb_key rowdb_index_for(const struct rowdb *db, const struct rowdb_group *g,
                                 const struct query *q);
/* Moves to the newest entry of an index that is not newer than @at_us. */
bool rowdb_index_seek(struct kv_iter *it, const struct rowdb_key *index, uint64_t at_us);
uint64_t rowdb_index_time(struct slice entry);
struct rowdb_key rowdb_index_row(struct slice entry);

/* rows.c; writes are staged until rowdb_commit() */
bool rowdb_is_tombstone(const struct row *r);
bool rowdb_record_read(struct slice value, struct rowdb_record *ret);
/* The record is valid until the next call. With a @view of NULL, staged rows are visible. */
int rowdb_get(struct rowdb *db, const struct rowdb_view *view, const struct rowdb_key *k,
              struct rowdb_record *ret, struct errmsg *err);
/* Replaces @old, or NULL if there is none, with @now, or NULL to delete it. */
void rowdb_replace(struct rowdb *db, const struct rowdb_key *k, const struct rowdb_record *old,
                   const struct rowdb_record *now);
void rowdb_drop_group(struct rowdb *db, struct rowdb_group *g);
int rowdb_change(struct rowdb *db, const struct authored_change *c, struct errmsg *err);
int rowdb_groups_load(struct rowdb *db, struct errmsg *err);
void rowdb_groups_stage(struct rowdb *db); /* Stages the totals, and forgets the staged rows. */
void rowdb_groups_clear(struct rowdb *db);
void rowdb_free_values(struct strmap *m);

/* catalog.c */
struct catalog *rowdb_catalog(struct rowdb *db, uint64_t kind); /* NULL if it has been dropped. */
/* Reads about @rows more rows into the catalogs. Returns 1 if more remain, 0, or an error. */
int rowdb_catalogs_load(struct rowdb *db, size_t rows, struct errmsg *err);
void rowdb_catalogs_replace(struct rowdb *db, struct slice key, const struct row *old,
                            const struct row *now); /* Either may be NULL. */
void rowdb_catalogs_clear(struct rowdb *db);

/* column.c */
void rowdb_column_put(struct rowdb *db, struct slice key, const struct row *r); /* NULL removes. */
void rowdb_column_clear(struct rowdb *db);

/* erase.c */
int rowdb_erase(struct rowdb *db, const struct authored_change *c, struct errmsg *err);

/* copy.c */
/* Installs the waiting page if the store has reached its change. */
int rowdb_install_due(struct rowdb *db, struct errmsg *err);

/* view.c */
void rowdb_view_retain(struct rowdb_view *v);
void rowdb_views_tick(struct rowdb *db);
void rowdb_views_lose(struct rowdb *db); /* Call this before `kv` is closed. */
int rowdb_view_check(const struct rowdb_view *v, struct errmsg *err);
/* Returns the status of a read, after rowdb_survive() has dealt with damage. */
int rowdb_read_status(struct rowdb *db, int rv, struct errmsg *err);
void rowdb_reclaim_mark(struct rowdb *db, const char group[ROWDB_GROUP_BYTES]);
int rowdb_reclaim_step(struct rowdb *db, struct errmsg *err);

/* search.c */
void rowdb_tie_free(struct rowdb_tie *t); /* NULL is fine. */

#endif /* NODE_TELEMETRY_ROWDB_ROWDB_I_H_ */
