/* One node's copy of the authored rows, on disk. It is a function of the numbered changes that the
 * state machine emits (raft/state/fsm_authored.h): copies that have applied the same changes hold
 * the same rows. A copy that has missed a change is incomplete until it has been overwritten, page
 * by page, from a complete one. It does no network I/O and reads no clock. See README.md.
 *
 * Damage makes a copy incomplete. A function that returns Q_EIO has failed to write, and
 * only rowdb_close() may follow. Thread: one, the caller's. */
#ifndef NODE_TELEMETRY_ROWDB_ROWDB_H_
#define NODE_TELEMETRY_ROWDB_ROWDB_H_

#include "base/strmap.h"
#include "node/telemetry/store/query.h"
#include "raft/state/fsm_authored.h"

#define ROWDB_HOLDS(kind)    ((kind) == ROW_SCORE || ROW_IS_PERMANENT(kind))
#define ROWDB_PAGE_BYTES_MAX (3u << 20)
#define ROWDB_KEY_BYTES      24

struct erasures;
struct rowdb;
struct rowdb_cfg {
    const char *dir; /* Created by the first change. */
    uint8_t key[32];
    size_t page_bytes; /* A page ends with the row that reaches this size. */
    /* rowdb_salvage(), or NULL if the store that replaces a damaged one starts empty. */
    int (*salvage)(struct rowdb *db, const char *damaged, struct errmsg *err);
    /* Statements leave out the rows that these cover. It may be NULL, and outlasts the store. */
    struct erasures *erasures;
};
/* Fills the empty store with the rows that can be read in the directory @damaged. */
int rowdb_salvage(struct rowdb *db, const char *damaged, struct errmsg *err);
/* Returns Q_EPERM if the store was written with another key. */
int rowdb_open(const struct rowdb_cfg *cfg, struct rowdb **ret, struct errmsg *err);
void rowdb_close(struct rowdb *db); /* Does not sync. Release all views and searches first. */

struct rowdb_status {
    uint64_t seq;        /* The last change that was applied or skipped. */
    uint64_t synced_seq; /* A crash returns the store to this change or a later one. */
    bool incomplete;
    uint64_t rows, bytes;
};
struct rowdb_usage { /* The index is 1 for dataset rows and 0 for scores. */
    uint64_t rows[2], bytes[2];
};
struct rowdb_status rowdb_status(struct rowdb *db);                  /* Thread: any. */
struct rowdb_usage rowdb_usage(struct rowdb *db, struct slice team); /* Thread: any. */

/* --- following the state machine --- */

/* Whether storing @r deletes the row with its trace and id. Unlike other permanent rows, a deleted
 * item leaves a tombstone, because that is a version of its dataset. Thread: any. */
bool rowdb_is_removal(const struct row *r);
/* Encrypts @rows, from row_add(), for authored_change.rows. Thread: any. */
void rowdb_seal(const struct rowdb *db, struct slice rows, struct buf *out);
/* Copies @c, and its name and rows into @space, which has room for both. Thread: any. */
void rowdb_change_copy(const struct authored_change *c, struct authored_change *ret, char *space);
/* Names the cluster that the changes come from. Rows of another cluster are moved aside. */
int rowdb_bind(struct rowdb *db, const uint8_t uuid[16], struct errmsg *err);
/* Ignores a change that was applied before. A change after a gap makes the store incomplete. */
int rowdb_apply(struct rowdb *db, const struct authored_change *c, struct errmsg *err);
/* The state machine is at @seq. If the store is not, it has missed changes. */
int rowdb_skip_to(struct rowdb *db, uint64_t seq, struct errmsg *err);
int rowdb_sync(struct rowdb *db, struct errmsg *err);
/* Call this about once a second. It syncs, releases idle views and frees disk space. */
int rowdb_tick(struct rowdb *db, struct errmsg *err);
/* Checks about @bytes more of the files. Returns 1 if more remain, 0 at the end, or an error. */
int rowdb_scrub(struct rowdb *db, size_t bytes, struct errmsg *err);
/* Deletes all files, and goes on as an empty, incomplete store. */
int rowdb_discard(struct rowdb *db, struct errmsg *err);
/* Declares an incomplete store complete, because there is no better one, and syncs. */
int rowdb_accept(struct rowdb *db, struct errmsg *err);
/* Declares the rows to be the complete state at @seq of a new cluster, and syncs. */
int rowdb_adopt(struct rowdb *db, uint64_t seq, struct errmsg *err);

/* Returns the time for an AUTHORED_EXPIRE that deletes a bounded number of @team's oldest scores,
 * all from before @before_us. Returns 0 if there are none. */
uint64_t rowdb_expiry_us(struct rowdb *db, struct slice team, uint64_t before_us);

struct rowdb_growth {
    struct slice rows;  /* What has not been measured yet. */
    int64_t bytes[2];   /* As in struct rowdb_usage. Replaced and deleted rows count against it. */
    struct strmap seen; /* The caller initialises and frees it. */
};
/* Adds to g->bytes what storing the next @rows rows would add. The result may be too high, but not
 * too low. Returns 1 if rows remain, and otherwise 0. */
int rowdb_growth_step(struct rowdb *db, struct rowdb_growth *g, size_t rows);

/* --- views: the rows as of one change --- */

struct rowdb_view;
/* Returns the view at @seq if it is still retained, and otherwise one of the present rows. Returns
 * NULL if the store is incomplete. */
struct rowdb_view *rowdb_view(struct rowdb *db, uint64_t seq);
uint64_t rowdb_view_seq(const struct rowdb_view *v);
void rowdb_view_release(struct rowdb_view *v); /* NULL is fine. */

/* --- copying --- */

struct rowdb_cursor { /* All zeros before the first row. */
    uint8_t key[ROWDB_KEY_BYTES];
};
struct rowdb_page_info {
    uint64_t rows;
    bool last;
};
/* Appends the encrypted page of the rows after @at, and advances @at. */
int rowdb_page(struct rowdb_view *v, struct rowdb_cursor *at, struct buf *out,
               struct rowdb_page_info *ret, struct errmsg *err);
/* Returns false if no page is needed now. Otherwise get the page after *@ret_at from a view at
 * *@ret_seq or later, and call rowdb_copy_end(). Changes are queued in memory meanwhile. */
bool rowdb_copy_begin(struct rowdb *db, struct rowdb_cursor *ret_at, uint64_t *ret_seq);
/* @page is empty if none could be fetched. It is installed when the store reaches the change that
 * it was read at. Returns Q_EPROTO, and continues without it, if it is not the page asked for. */
int rowdb_copy_end(struct rowdb *db, struct slice page, struct errmsg *err);
/* Installs the next page of a backup. The first page must come first, into an empty store. */
int rowdb_load(struct rowdb *db, struct slice page, struct errmsg *err);

/* --- answering a statement, in steps --- */

/* The fields that a statement FROM_AUTHORED finds in the column of the scores' values. */
#define ROWDB_COLUMN_TAGS                                                      \
    (QUERY_BIT(team) | QUERY_BIT(name) | QUERY_BIT(output) | QUERY_BIT(tags) | \
     QUERY_BIT(model_asked) | QUERY_BIT(at_us) | QUERY_BIT(seen_us))

enum rowdb_form {
    ROWDB_NOTHING,
    ROWDB_ROWS,   /* They include all that the result needs, in the format of row_add(). */
    ROWDB_GROUPS, /* From aggregate_write(). */
    ROWDB_VALUES  /* A column of model/score_index.h, with the scores that the statement reads. */
};
struct statement;
struct rowdb_selection;
struct rowdb_select {
    /* Set by the caller. Other fields start as zero. */
    struct slice team;
    bool all_teams;
    /* Unless it is FROM_AUTHORED, the values of scores are wanted. */
    const struct statement *statement;
    struct slice targets; /* From rowdb_add_target(). If set, their scores are wanted instead. */
    bool takes_values;    /* ROWDB_VALUES would do for a statement FROM_AUTHORED. */
    bool takes_all;       /* All matching rows are wanted, and not only a page. */
    bool asks_indirect;   /* For `has_indirect`. */
    size_t page_bytes;    /* Unless it is 0, a page may end once it has this size. */
    uint64_t since_us;    /* The earliest arrival. */
    bool (*is_over)(struct rowdb_select *q); /* Optional. It is asked between steps. */
    struct buf *out;
    /* The outcome. */
    enum rowdb_form form;
    bool is_cut, has_total; /* The first means that is_over() or a full `out` has ended it. */
    bool has_indirect;      /* score_index_is_indirect() may hold for one of the team's scores. */
    uint64_t total;         /* Of the rows that match. */
    size_t skipped;         /* So many rows of the statement's offset are left out. */
    size_t limit;           /* Unless it is 0, `page_bytes` has lowered the limit to this. */
    uint64_t n_read;        /* The rows that it has cost. */
    struct rowdb_selection *selection; /* Internal. */
};
/* @tag is that of a score's trace, parent or session. Thread: any. */
void rowdb_add_target(struct buf *targets, unsigned tag, struct slice team, struct slice id);
/* Reads about @rows rows, and returns 1 if it must be called again. Returns Q_EAGAIN if the store
 * is incomplete, and Q_ETOOBIG if the memory budget is too small, so that a search must do. */
int rowdb_select_step(struct rowdb *db, struct rowdb_select *q, size_t rows, struct errmsg *err);
/* The same for ROWDB_VALUES alone. */
int rowdb_column_step(struct rowdb *db, struct rowdb_select *q, size_t rows, struct errmsg *err);

/* --- searching, in steps --- */

struct rowdb_search;
/* Takes over the caller's reference to @v. Returns NULL if @query is invalid. */
struct rowdb_search *rowdb_search_new(struct rowdb_view *v, struct slice query);
/* Leaves out most tombstones, for a caller that has no older rows for them to hide. A few stay,
 * because the time of a deletion is a version of the dataset. */
void rowdb_search_omit_tombstones(struct rowdb_search *s);
/* Examines about @rows rows. Returns 1 if work remains, 0 when done, or an error. */
int rowdb_search_step(struct rowdb_search *s, size_t rows, struct errmsg *err);
/* Whether a result that is taken now would end further down than where the search began. */
bool rowdb_search_has_advanced(const struct rowdb_search *s);
/* Writes what has been found, in the format of search_result(). With @retain, the view stays for a
 * few seconds if there may be another page. */
void rowdb_search_result(struct rowdb_search *s, bool retain, struct buf *out);
void rowdb_search_free(struct rowdb_search *s); /* NULL is fine. */

#endif /* NODE_TELEMETRY_ROWDB_ROWDB_H_ */
