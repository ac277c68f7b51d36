/* Batches this node's own rows. A quiet node writes and replicates rows as they come. A busy node
 * gathers a whole block first, so that the rows bypass the tail and are compressed and indexed only
 * once for all copies. */
#include "base/check.h"
#include "node/telemetry/store/records_i.h"

#define GATHER_MS 800 /* With a worker's own delay, under the second that a crash may lose. */
/* Rows with content fill blocks by their size, long before they do by their number. */
#define GATHER_BUSY_BYTES (2 * STORE_BLOCK_BYTES)

static void gather_submit_rows(struct records *r, struct slice rows)
{
    if (records_place(r, rows, NULL)) {
        return;
    }
    buf_add_slice(&r->pending, rows);
    loop_at_turn_end(r->loop, &r->flush);
}

/* Returns false if the block cannot be written. */
static bool gather_submit_block(struct records *r, struct slice rows)
{
    struct buf block;
    bool written;

    if (records_place(r, rows, NULL)) {
        return true;
    }
    if (!records_has_room(r, rows.n)) {
        return false;
    }
    buf_init(&block, 2 * STORE_BLOCK_BYTES);
    store_make_block(r->store, rows, &block);
    written = !block.full && records_write_block(r, buf_slice(&block)) == 0;
    buf_deinit(&block);
    return written;
}

void gather_flush(struct records *r)
{
    struct gather *g = &r->gather;

    timer_stop(&g->timer);
    if (g->rows.n > 0) {
        gather_submit_rows(r, buf_slice(&g->rows));
    }
    buf_clear(&g->rows);
    g->n = 0;
}

static void gather_on_timer(struct timer *t)
{
    gather_flush(CONTAINER_OF(t, struct records, gather.timer));
}

/* A node is busy if a block's worth of rows arrived in this window of GATHER_MS or the last. */
static bool gather_is_busy(struct gather *g, size_t n_more, size_t bytes, uint64_t now_ms)
{
    uint64_t window = now_ms / GATHER_MS;

    g->n_window = (window == g->window ? g->n_window : 0) + n_more;
    g->window_bytes = (window == g->window ? g->window_bytes : 0) + bytes;
    g->window = window;
    if (g->n_window >= STORE_BLOCK_ROWS || g->window_bytes >= GATHER_BUSY_BYTES) {
        g->quiet_window = window + 2;
    }
    return window < g->quiet_window;
}

void gather_add(struct records *r, struct slice rows)
{
    struct gather *g = &r->gather;
    size_t n = records_count(rows);
    bool busy = gather_is_busy(g, n, rows.n, loop_now_ms(r->loop));

    if (!busy || r->closing || rows.n > RECORDS_PART_BYTES) {
        gather_submit_rows(r, rows);
        return;
    }
    buf_add_slice(&g->rows, rows);
    g->n += n;
    if (g->n >= STORE_BLOCK_ROWS || g->rows.n >= RECORDS_PART_BYTES) {
        if (gather_submit_block(r, buf_slice(&g->rows))) {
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
