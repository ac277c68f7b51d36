/* This node's own rows. A quiet node writes and copies them as they come. A busy one gathers a
 * whole block first: then they never pass through the tail, and are compressed and indexed once,
 * here, for the neighbour too. */
#include "base/check.h"
#include "base/metrics.h"
#include "node/telemetry/store/records_i.h"

#define GATHER_MS 800 /* With a worker's own wait, under the second that a crash may cost. */

/* Whether @bytes, which are @rows in some form, go into @queue for the neighbour. */
static bool gather_may_copy(const struct records *r, const struct buf *queue, size_t bytes,
                            struct slice rows)
{
    if (r->cfg.copy != NULL && queue->n + bytes > RECORDS_COPIES_BYTES) {
        metric_add(METRIC_records_uncopied_total, records_count(rows));
        return false;
    }
    return r->cfg.copy != NULL;
}

static void gather_pass_rows(struct records *r, struct slice rows)
{
    buf_add_slice(&r->news, rows);
    if (gather_may_copy(r, &r->copies, rows.n, rows)) {
        buf_add_slice(&r->copies, rows);
    }
    loop_at_turn_end(r->loop, &r->flush);
}

/* False: the disk does not take it. */
static bool gather_pass_block(struct records *r, struct slice rows)
{
    struct buf made;
    bool written;

    if (!records_has_room(r, rows.n)) {
        return false;
    }
    buf_init(&made, 2 * STORE_BLOCK_BYTES);
    store_make_block(r->store, rows, &made);
    written = !made.full && records_write_block(r, buf_slice(&made)) == 0;
    if (written && gather_may_copy(r, &r->blocks, sizeof(uint32_t) + made.n, rows)) {
        buf_add_u32le(&r->blocks, (uint32_t)made.n);
        buf_add_slice(&r->blocks, buf_slice(&made));
    }
    buf_deinit(&made);
    return written;
}

void gather_flush(struct records *r)
{
    struct gather *g = &r->gather;

    timer_stop(&g->timer);
    if (g->rows.n > 0) {
        gather_pass_rows(r, buf_slice(&g->rows));
    }
    buf_clear(&g->rows);
    g->n = 0;
}

static void gather_on_timer(struct timer *t)
{
    gather_flush(CONTAINER_OF(t, struct records, gather.timer));
}

/* Busy: a block's worth has come in this span of GATHER_MS, or in the one before. */
static bool gather_is_busy(struct gather *g, size_t n_more, uint64_t now_ms)
{
    uint64_t span = now_ms / GATHER_MS;

    g->n_span = (span == g->span ? g->n_span : 0) + n_more;
    g->span = span;
    g->quiet_span = g->n_span >= STORE_BLOCK_ROWS ? span + 2 : g->quiet_span;
    return span < g->quiet_span;
}

void gather_add(struct records *r, struct slice rows)
{
    struct gather *g = &r->gather;
    size_t n = records_count(rows);
    bool busy = gather_is_busy(g, n, loop_now_ms(r->loop));

    if (!busy || r->closing || rows.n > RECORDS_PART_BYTES) {
        gather_pass_rows(r, rows);
        return;
    }
    buf_add_slice(&g->rows, rows);
    g->n += n;
    if (g->n >= STORE_BLOCK_ROWS || g->rows.n >= RECORDS_PART_BYTES) {
        if (gather_pass_block(r, buf_slice(&g->rows))) {
            buf_clear(&g->rows);
        }
        gather_flush(r);
    } else if (!timer_is_running(&g->timer)) {
        timer_start(&g->timer, GATHER_MS);
    }
}

void gather_init(struct records *r)
{
    buf_init(&r->gather.rows, 2 * RECORDS_PART_BYTES);
    timer_init(&r->gather.timer, r->loop, gather_on_timer);
}
