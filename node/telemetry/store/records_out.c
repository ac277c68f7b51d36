/* Batches a worker's rows before they are sent to the records thread. */
#include "base/check.h"
#include "node/telemetry/store/records.h"
#include "node/telemetry/store/row_body.h"

#define OUT_BYTES     (120u << 10)
#define OUT_CAP_BYTES (ROW_LONG_BYTES_MAX + OUT_BYTES)
/* Waking the records thread for a long row costs about as much as storing it. */
#define OUT_LONG_BYTES (2u << 20)
#define OUT_MS         100

void records_out_flush(struct records_out *o)
{
    timer_stop(&o->timer);
    if (o->to != NULL && o->rows.n > 0) {
        records_add(o->to, &o->rows);
    }
    for (size_t i = 0; i < o->n_long; i++) {
        records_add_long(o->to, &o->long_rows[i]);
        buf_deinit(&o->long_rows[i]);
    }
    o->n_long = o->long_bytes = 0;
}

static void out_on_timer(struct timer *t)
{
    records_out_flush(CONTAINER_OF(t, struct records_out, timer));
}

void records_out_init(struct records_out *o, struct loop *l)
{
    buf_init(&o->rows, OUT_CAP_BYTES);
    o->n_long = o->long_bytes = 0;
    timer_init(&o->timer, l, out_on_timer);
}

void records_out_deinit(struct records_out *o)
{
    timer_stop(&o->timer);
    buf_deinit(&o->rows);
    while (o->n_long > 0) {
        buf_deinit(&o->long_rows[--o->n_long]);
    }
}

static void out_on_added(struct records_out *o)
{
    if (o->rows.n >= OUT_BYTES || o->long_bytes >= OUT_LONG_BYTES ||
        o->n_long == RECORDS_OUT_LONG_MAX) {
        records_out_flush(o);
    } else if (!timer_is_running(&o->timer)) {
        timer_start(&o->timer, OUT_MS);
    }
}

void records_out_add(struct records_out *o, const struct row *r)
{
    if (o->to == NULL) {
        return;
    }
    row_add(&o->rows, r);
    out_on_added(o);
}

void records_out_init_long(struct buf *row)
{
    buf_init(row, OUT_CAP_BYTES);
    (void)buf_reserve(row, RECORDS_HEADROOM_BYTES);
    row->n = RECORDS_HEADROOM_BYTES;
}

void records_out_take_long(struct records_out *o, struct buf *row)
{
    if (o->to == NULL || row->n <= RECORDS_HEADROOM_BYTES) {
        buf_deinit(row);
        return;
    }
    if (row->n <= RECORDS_HEADROOM_BYTES + RECORDS_PART_BYTES) { /* It is gathered with others. */
        if (o->rows.n + row->n > RECORDS_PART_BYTES) {
            records_out_flush(o);
        }
        buf_add(&o->rows, row->p + RECORDS_HEADROOM_BYTES, row->n - RECORDS_HEADROOM_BYTES);
        buf_deinit(row);
    } else {
        o->long_rows[o->n_long++] = *row;
        o->long_bytes += row->n;
        buf_init(row, 0);
    }
    out_on_added(o);
}

void records_out_add_with_body(struct records_out *o, const struct row *r,
                               const struct chunkq *body)
{
    struct buf row;

    if (o->to == NULL) {
        return;
    }
    if (body->n_bytes <= RECORDS_PART_BYTES) { /* It can be gathered with others. */
        row_add_with_body(&o->rows, r, body);
        out_on_added(o);
    } else {
        records_out_init_long(&row);
        row_add_with_body(&row, r, body);
        records_out_take_long(o, &row);
    }
}
