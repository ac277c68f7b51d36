/* Stores rows on a node's disk, through storage/shelf.h. The newest rows are in memory and in the
 * shelf's tail, and the rest in compressed blocks of about a thousand. Thread: records. */
#ifndef NODE_TELEMETRY_STORE_STORE_H_
#define NODE_TELEMETRY_STORE_STORE_H_

#include "base/arena.h"
#include "base/clock.h"
#include "node/telemetry/store/query.h"
#include "node/telemetry/store/retention.h"

#define STORE_BLOCK_ROWS  1000
#define STORE_BLOCK_BYTES (1u << 20)

struct store;
struct store_cfg {
    const char *dir;
    const uint8_t *key;          /* The 32-byte encryption key, which is copied. */
    uint64_t keep_ms, bytes_max; /* bytes_max covers all files; 0 means no limit. */
    struct clock *clock;         /* Supplies the block keys. */
};
/* A damaged store is moved aside, and a new one started. */
int store_open(const struct store_cfg *cfg, struct store **ret, struct errmsg *err);
/* Opens what was moved aside, for segment_read() of the rows that are left. */
int store_open_aside(const struct store_cfg *cfg, struct store **ret, struct errmsg *err);
/* A store in which damage was found is moved aside. */
void store_close(struct store *s);
/* Returns why a write failed or what is damaged, or NULL. The store can then only be closed. */
const struct errmsg *store_failure(const struct store *s);
/* Adds @rows from row_add() outside any segment (segment.h). With @sync, they are durable when this
 * returns. */
int store_add(struct store *s, struct slice rows, bool sync, struct errmsg *err);
/* Packs @rows as a compressed block with its header, which any store can add without
 * parsing the rows. */
void store_make_block(struct store *s, struct slice rows, struct buf *out);
/* Returns the block's row count, or an error. On Q_EPROTO nothing was written. */
int store_add_block(struct store *s, struct slice block, struct errmsg *err);
bool store_needs_sync(const struct store *s);
int store_sync(struct store *s, struct errmsg *err);
/* Sets the existing datasets, one name per line. Rows of other datasets are then removed. Before
 * the first call, and after store_keep_datasets(), all dataset rows are kept. */
void store_datasets(struct store *s, struct slice names);
void store_keep_datasets(struct store *s);
/* Starts to remove what exceeds the age or size limit. store_tidy() continues. */
int store_expire(struct store *s, int64_t now_ms, struct errmsg *err);
/* Does one step of pending upkeep. Returns 1 if there was one, 0 if not, or an error. */
int store_tidy(struct store *s, struct errmsg *err);
uint64_t store_bytes(const struct store *s);
/* Checks about @bytes more of the files for damage. Returns false after the last of them. */
bool store_scrub(struct store *s, uint64_t bytes);

/* Changes bytes_max. store_tidy() removes what exceeds it. */
void store_set_limit(struct store *s, uint64_t bytes_max);
/* The free disk space without which the store cannot free any. */
uint64_t store_working_bytes(const struct store *s);
/* Whether the store has more rows than its limit allows. */
bool store_is_over(const struct store *s);
/* Whether its files were sized for a very different limit, so that it should be reopened. */
bool store_is_missized(const struct store *s);
/* Frees the space of all removed rows, which a reopened store would not know about. */
void store_reclaim_all(struct store *s);

/* Starts a sweep, which removes from blocks whatever the teams' retention rules do not allow. */
int sweep_begin(struct store *s, struct retention *rules, int64_t now_ms, struct errmsg *err);
/* Continues the sweep with the same rules until the monotonic time @until_us. Returns 1 if work
 * remains, 0 when done, or an error. */
int sweep_step(struct store *s, struct retention *rules, uint64_t until_us, struct errmsg *err);

/* From now on the store hides the rows that @erasures cover, and store_tidy() removes them. Call it
 * again before a read if there may be new ones. */
struct erasures;
void store_set_erasures(struct store *s, struct erasures *erasures);
/* Whether a store would keep some content of @rows apart, so that they must not be sent to it as a
 * plain block. */
bool store_would_share(struct slice rows);
/* Appends the rows of the block at @at, without those that have been erased. Their long input and
 * output may be references, which must not leave the store: see store_whole(). */
int store_block_rows(struct store *s, uint64_t at, struct buf *out);
/* Resolves the references in a row of this store, in the step in which the row was read. The texts
 * replace the contents of @scratch, whose cap is ROW_LONG_BYTES_MAX. It is cheap if there are
 * none. */
void store_whole(struct store *s, struct row *r, struct buf *scratch);

/* How far an archive has read. */
struct store_cursor {
    uint64_t at;     /* The key of the last block that was read. */
    uint64_t offset; /* Bytes read of the rows that were not in a block yet. */
    uint64_t edits;  /* Names the open rows that `offset` counts in. */
    /* Of the version `part_n` of the block at `part_at`, the first `part_read` rows are read. */
    uint64_t part_at, part_n, part_read;
};
/* Appends about @bytes of the rows after @c, and advances @c. A row may be returned twice. */
void store_follow(struct store *s, struct store_cursor *c, size_t bytes, struct buf *out);
/* Records the archive's progress. Rows that expire in blocks above @at are counted as lost to
 * it. */
void store_followed(struct store *s, uint64_t at);

/* A search runs in steps, so that it does not block writers. */
struct search;
struct search *search_new(struct slice query, struct errmsg *err); /* NULL if it is invalid. */
/* Also searches @rows, which are not stored yet. Call it just before the first step. */
void search_rows(struct search *f, struct slice rows);
void search_free(struct search *f);
/* Searches until the monotonic time @until_us at most. Returns true when the search is finished. */
bool search_step(struct search *f, struct store *s, uint64_t until_us);
/* Writes the rows found, newest first, for search_merge(). The store must still be open. */
void search_result(struct search *f, struct buf *out);

/* Merges the versions of each row, with newer fields winning, and sorts newest first. Returns the
 * remaining count. */
size_t search_unique(struct row *rows, size_t n, struct arena *a);
/* One page, merged from the results of several nodes. */
struct search_page {
    struct row *rows;
    size_t n;
    uint64_t next_us; /* Where the next page starts; 0 if there is none. */
    struct slice next_id;
};
void search_merge(const struct slice *results, size_t n, size_t limit, struct arena *a,
                  struct search_page *ret);

#endif /* NODE_TELEMETRY_STORE_STORE_H_ */
