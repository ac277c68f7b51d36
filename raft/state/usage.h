/* Usage: what was settled, by hour and dimensions. Three tables, each row in one of them:
 *
 *   cells   by node, incarnation and worker, cumulative, merged by max() per field: a report can be
 *           lost, repeated and reordered. An hour is open for reports for USAGE_HOURS_LATE.
 *   hours   then its cells are at rest: summed per node, kept for USAGE_HOURS_KEPT
 *   days    then summed per day (in the reporting zone), kept for USAGE_DAYS_KEPT: 13 months
 *
 * A row moves as a whole, a few by each command, so that sums never change by it. Where there are
 * more at rest than their cap, the oldest give up their users and tags: these become "other".
 * A team that has many is the first, when it comes to rest. Users' amounts stay in totals/. */
#ifndef RAFT_USAGE_H_
#define RAFT_USAGE_H_

#include "raft/state/fsm_i.h"

#define USAGE_HOURS_LATE       72 /* A cell may be reported so long after its hour, */
#define USAGE_HOURS_EARLY      2  /* and so early: clocks differ. Others are dropped. */
#define USAGE_HOURS_KEPT       (31 * 24)
#define USAGE_DAYS_KEPT        (13 * 31)
#define USAGE_ROWS_MAX         400000 /* Of hours, and of days; about 250 bytes each. */
#define USAGE_ROWS_TEAM_MAX    4096   /* With users and tags, of one team and hour or day; */
#define USAGE_ROWS_TEAM_FAIR   512    /* when half of all are used. */
#define USAGE_MOVE_PER_COMMAND 64
#define USAGE_NODE_RECOVERED   0
#define USAGE_NODE_DEPARTED    UINT32_MAX       /* At rest: all gateways that had left by then. */
#define USAGE_NODE_IDLE        (UINT32_MAX - 1) /* A flat cost that nobody has shared. */

struct usage_cell {
    uint32_t hour, node, inc, worker; /* inc and worker are 0 where rows are at rest. */
    struct usage_dims dims;
    struct usage_sums sums;
};

int usage_cell_bind(void *head, struct slice key, struct slice value);
/* Decodes @rec into @ret and returns that, or returns NULL for NULL. The texts are valid until the
 * table changes. Rows are not kept decoded, because that would double their memory. */
const struct usage_cell *usage_read(const struct table_rec *rec, struct usage_cell *ret);
/* The same for the row of @t that has the key of @c. */
const struct usage_cell *usage_find(struct fsm *f, enum fsm_table t, const struct usage_cell *c,
                                    struct usage_cell *ret);
/* Returns the day of a row, in its zone. A day is stored under the first hour that its date has in
 * UTC. */
uint32_t usage_day(uint32_t hour, const struct usage_dims *d);
void usage_key(struct buf *k, const struct usage_cell *c);
void usage_put(struct fsm *f, enum fsm_table t, const struct usage_cell *c);
/* Merges the cells of a node's incarnation; gives by how much usage_sums_spent() has grown. */
i128 usage_merge(struct fsm *f, uint32_t node, uint32_t inc, const struct sync_cell *cells,
                 size_t n);
bool usage_is_late(const struct fsm *f, uint32_t hour); /* Its reports are no longer taken. */
size_t usage_n_open(const struct fsm *f);               /* Cells that are not at rest. */
size_t usage_n_rows(const struct fsm *f);               /* Of all three tables. */

struct usage_caps {
    size_t at_rest; /* Rows of hours, and of days. */
    size_t open;    /* As USAGE_CELLS_OPEN_MAX. */
};
/* Returns the caps that keep usage within a quarter of the servers' memory budget. */
struct usage_caps usage_caps_of(const struct fsm *f);
/* What has been merged of that cell; false: nothing. */
bool usage_known(const struct fsm *f, struct slice node, uint32_t inc, const struct sync_cell *c,
                 struct usage_sums *ret);
/* What a recovery charged and no cell explains: a row without dimensions. */
void usage_recovered(struct fsm *f, uint32_t node, uint32_t inc, i128 cost_pusd);
/* What the job of @o has cost, in the present hour, as @node has found. */
void usage_job(struct fsm *f, uint32_t node, const struct spec_object *o, const struct spec_bill *b,
               struct slice payers);
/* Moves what has come to rest, forgets what is too old; a few rows at a time. */
void usage_sweep(struct fsm *f);
/* Takes the name from @rec, a row at rest in @t, if its user has been erased. */
void usage_erase_row(struct fsm *f, enum fsm_table t, const struct table_rec *rec);
/* Counts the rows of teams: after a restore. */
void usage_rebuild(struct fsm *f);

#endif /* RAFT_USAGE_H_ */
