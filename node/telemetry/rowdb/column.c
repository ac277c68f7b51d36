/* Keeps the targets and the value of each score in memory while queries ask for them. Changes are
 * followed from before the first row is read, so reading needs no view. */
#include <string.h>

#include "base/capacity/memory_budget.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/telemetry/model/score_index.h"
#include "node/telemetry/model/statement.h"
#include "node/telemetry/rowdb/rowdb_i.h"
#include "node/telemetry/store/erasures.h"

#define COLUMN_IDLE_TICKS 3600
#define COLUMN_SHARE      8   /* Of the memory budget. */
#define COLUMN_SLOT_BYTES 128 /* What a score costs in the hash table and the allocator. */

struct column_score {
    uint64_t value, at_us, seen_us; /* The first is a hash of the name and the value. */
    struct score_cell cell;
    char bytes[];
};

static int64_t column_cost(const struct column_score *s)
{
    return s != NULL ? (int64_t)(sizeof *s + s->cell.row.n + COLUMN_SLOT_BYTES) : 0;
}

static void column_count(struct rowdb *db, int64_t bytes)
{
    db->column.bytes += (uint64_t)bytes;
    metric_add(METRIC_memory_columns_bytes, bytes);
}

void rowdb_column_clear(struct rowdb *db)
{
    column_count(db, -(int64_t)db->column.bytes);
    db->column.is_too_large = false;
    rowdb_free_values(&db->column.scores);
    db->column.ticks = 0;
    db->column.next = rowdb_key(ROWDB_ROW, "", 0);
}

void rowdb_column_put(struct rowdb *db, struct slice key, const struct row *r)
{
    struct column_score *s;
    struct buf value;

    if (db->column.ticks == 0 || db->column.is_too_large) {
        return;
    }
    s = strmap_remove(&db->column.scores, key);
    column_count(db, -column_cost(s));
    mem_free(s);
    if (r == NULL || r->kind != ROW_SCORE || erasures_cover(db->cfg.erasures, r)) {
        return;
    }
    buf_init(&value, ROWDB_VALUE_BYTES);
    row_add(&value, &(struct row){.kind = r->kind,
                                  .flags = r->flags,
                                  .team = r->team,
                                  .name = r->name,
                                  .output = r->output,
                                  .tags = r->tags,
                                  .model_asked = r->model_asked});
    s = mem_alloc(sizeof *s + value.n);
    memcpy(s->bytes, value.p, value.n);
    s->value = slice_hash(buf_slice(&value), 0);
    s->at_us = r->at_us;
    s->seen_us = r->seen_us;
    s->cell = score_index_cell(r, slice_of(s->bytes + 4, value.n - 4));
    (void)strmap_put(&db->column.scores, key, s);
    buf_deinit(&value);
    column_count(db, column_cost(s));
    if (db->column.bytes > memory_budget_bytes() / COLUMN_SHARE) {
        rowdb_column_clear(db);
        db->column.is_too_large = true;
        db->column.ticks = COLUMN_IDLE_TICKS;
    }
}

/* The first row of a dataset shows that its group can be skipped. */
static int column_fill(struct rowdb *db, size_t rows, struct errmsg *err)
{
    const struct rowdb_key all = rowdb_key(ROWDB_ROW, "", 0);
    struct kv_iter *it = kv_iter_new(db->kv, NULL);
    bool more = kv_iter_seek(it, rowdb_key_slice(&all), rowdb_key_slice(&db->column.next));
    struct rowdb_record r;
    int rv = 0, ended;

    for (; more && rv == 0 && rows > 0; rows--) {
        const struct slice key = kv_iter_key(it);

        rv = rowdb_unseal(db, key, kv_iter_value(it), &db->value, err);
        if (rv != 0 || !rowdb_record_read(buf_slice(&db->value), &r)) {
            errmsg_set(err, "a row cannot be read");
            rv = Q_ECORRUPT;
        } else if (rowdb_dataset_of(&r.row).n == 0) {
            rowdb_column_put(db, key, &r.row);
            db->column.next = rowdb_key_end(rowdb_key(ROWDB_ROW, key.p + 1, key.n - 1));
            more = kv_iter_next(it);
        } else {
            db->column.next = rowdb_key_end(rowdb_key(ROWDB_ROW, key.p + 1, ROWDB_GROUP_BYTES));
            more = kv_iter_seek(it, rowdb_key_slice(&all), rowdb_key_slice(&db->column.next));
        }
    }
    ended = kv_iter_end(it, err);
    rv = rowdb_read_status(db, rv != 0 ? rv : ended, err);
    db->column.next.n = rv != 0 || more ? db->column.next.n : 0;
    return rv != 0 ? rv : db->column.is_too_large ? Q_ETOOBIG : more;
}

/* Scores have few values, so the outcome for each is remembered: 1 fails, and 2 passes. */
static bool column_is_read(const struct rowdb_select *q, const struct column_score *s,
                           struct keymap *verdicts)
{
    uint64_t verdict = keymap_get(verdicts, s->value);
    struct row score;

    if (verdict == 0) {
        score_index_row(&s->cell, &score);
        verdict = statement_reads_score(q->statement, &score) ? 2 : 1;
        keymap_put(verdicts, s->value, verdict);
    }
    return verdict == 2;
}

static void column_write_item(struct rowdb *db, const struct column_score *s, struct keymap *values,
                              struct buf *out)
{
    struct row score;

    score_index_row(&s->cell, &score);
    score.at_us = s->at_us;
    score.seen_us = s->seen_us;
    buf_clear(&db->value);
    row_add(&db->value, &score);
    score_index_write(&(struct score_cell){.row = slice_of(db->value.p + 4, db->value.n - 4)},
                      values, out);
}

int rowdb_column_step(struct rowdb *db, struct rowdb_select *q, size_t rows, struct errmsg *err)
{
    struct keymap values = {.n = 0}, verdicts = {.n = 0};
    char group[ROWDB_GROUP_BYTES];
    const struct strmap_entry *e;
    int rv = db->incomplete ? Q_EAGAIN : 0;

    if (db->column.is_too_large) {
        return Q_ETOOBIG;
    }
    db->column.ticks = COLUMN_IDLE_TICKS;
    rv = rv == 0 && db->kv != NULL && db->column.next.n > 0 ? column_fill(db, rows, err) : rv;
    rowdb_group_id(db, q->team, SLICE(""), group);
    for (size_t i = 0; rv == 0 && (e = strmap_next(&db->column.scores, &i)) != NULL;) {
        const struct column_score *s = e->value;

        if (s->seen_us < q->since_us ||
            (!q->all_teams && memcmp(e->key + 1, group, sizeof group) != 0)) {
            continue;
        }
        if (q->statement->source == FROM_AUTHORED) {
            column_write_item(db, s, &values, q->out);
        } else if (column_is_read(q, s, &verdicts)) {
            score_index_write(&s->cell, &values, q->out);
        }
    }
    keymap_clear(&values);
    keymap_clear(&verdicts);
    q->form = rv == 0 ? ROWDB_VALUES : ROWDB_NOTHING;
    return rv;
}
