/* Rows on a node's disk: the newest in memory and in the shelf's tail, the rest in compressed
 * blocks of a thousand. Thread: one, that of records.c. */
#ifndef NODE_TELEMETRY_STORE_STORE_H_
#define NODE_TELEMETRY_STORE_STORE_H_

#include "base/arena.h"
#include "base/clock.h"
#include "node/telemetry/store/query.h"
#include "node/telemetry/store/retention.h"

#define STORE_BLOCK_ROWS    1000
#define STORE_ROLLUP_BLOCKS 32
#define STORE_BLOCK_BYTES   (1u << 20)

struct store;
struct store_cfg {
    const char *dir;
    const uint8_t *key;          /* 32 bytes that seal it; copied. */
    uint64_t keep_ms, bytes_max; /* What is older or more goes, the oldest first. */
    struct clock *clock;         /* Orders the blocks. */
};
int store_open(const struct store_cfg *cfg, struct store **ret, struct errmsg *err);
void store_close(struct store *s);
/* @rows: made by row_add(). @sync: on the disk when this returns. */
int store_add(struct store *s, struct slice rows, bool sync, struct errmsg *err);
/* @rows as a block that any store takes without reading them: compressed, with its head and its
 * sums. */
void store_make_block(struct store *s, struct slice rows, struct buf *out);
/* Gives how many rows it has, or an error. Q_EPROTO: nothing was written. */
int store_add_block(struct store *s, struct slice made, struct errmsg *err);
int store_sync(struct store *s, struct errmsg *err);
/* Of datasets that are not among @names, a line each, nothing is kept any longer than of the rest;
 * before the first call everything that lasts is. */
void store_datasets(struct store *s, struct slice names);
/* Drops what is too old or too much. */
int store_expire(struct store *s, int64_t now_ms, struct errmsg *err);
uint64_t store_bytes(const struct store *s);

/* A sweep takes out of blocks what their teams' rules no longer allow, in steps. */
int sweep_begin(struct store *s, struct retention *rules, int64_t now_ms, struct errmsg *err);
/* With the same rules, until @until_us of the monotonic clock. 1: more is left; 0; an error. */
int sweep_step(struct store *s, struct retention *rules, uint64_t until_us, struct errmsg *err);

/* How far an archive has read. */
struct store_cursor {
    uint64_t at;     /* All blocks up to this key, */
    uint64_t offset; /* and so many bytes of the next, */
    uint64_t edits;  /* unless blocks have changed since. */
};
/* Appends some @bytes of the rows after @c, which it moves on. A row may come twice. */
void store_follow(struct store *s, struct store_cursor *c, size_t bytes, struct buf *out);
/* Rows of blocks above @at that expire from now on are counted as lost to the archive. */
void store_followed(struct store *s, uint64_t at);

/* A search goes on in steps, so that writers need not wait for it. */
struct search;
struct search *search_new(struct slice query, struct errmsg *err); /* NULL: not understood. */
/* Its answer is then for sums_merge(). Rows from before @gap_us may be missing here. */
void search_for_sums(struct search *f, uint64_t gap_us);
/* Rows that are in no store yet; right before the first step. */
void search_rows(struct search *f, struct slice rows);
/* How long it may go on before it answers with what it has. */
uint64_t search_patience_ms(const struct search *f);
void search_free(struct search *f);
/* True: it is over, or @until_us (of the monotonic clock) has come. */
bool search_step(struct search *f, struct store *s, uint64_t until_us);
/* What was found, the newest first, for search_merge(). */
void search_answer(struct search *f, struct buf *out);

/* Rows of the same become one, with what the newest say; the newest first. How many are left. */
size_t search_unique(struct row *rows, size_t n);
/* Answers of several nodes as one page. */
struct search_page {
    struct row *rows;
    size_t n;
    uint64_t next_us; /* Where the next page begins; 0: there is none. */
    struct slice next_id;
};
void search_merge(const struct slice *answers, size_t n, size_t limit, struct arena *a,
                  struct search_page *ret);

#endif /* NODE_TELEMETRY_STORE_STORE_H_ */
