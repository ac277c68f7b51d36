/* After every STORE_ROLLUP_BLOCKS blocks comes a rollup block with their hourly sums, so that
 * aggregating a day reads few rows. A search reaches it before the blocks that it covers, and reads
 * rows only where there is none.
 *
 * On disk, each grouping of rollup_by is a length and the sums. The length is 0 if there were too
 * many groups. */
#include "base/check.h"
#include "node/telemetry/store/store_i.h"
#include "node/telemetry/store/sums.h"

#define ROLLUP_BY (QUERY_BIT(node) | QUERY_BIT(team) | QUERY_BIT(status) | QUERY_BIT(code))

/* Keys and models are grouped separately, because their product has nearly one group per row. */
static const uint64_t rollup_by[ROLLUP_KINDS] = {ROLLUP_BY | QUERY_BIT(provider) | QUERY_BIT(model),
                                                 ROLLUP_BY | QUERY_BIT(key)};

static const struct query rollup_requests = {.has_kind = true, .kind = ROW_REQUEST};

struct rollup {
    struct store *store;
    struct head head;
    struct rollup_running read;
    bool reads; /* If false, the store's running sums are used. */
    bool unreadable;
    struct buf block;
};

void rollup_begin(struct rollup_running *r)
{
    for (size_t i = 0; i < ROLLUP_KINDS; i++) {
        sums_init(&r->sums[i], rollup_by[i], QUERY_HOUR_US);
    }
    r->stale = false;
}

void rollup_end(struct rollup_running *r)
{
    for (size_t i = 0; i < ROLLUP_KINDS; i++) {
        sums_deinit(&r->sums[i]);
    }
}

void rollup_add(void *running, const struct row *row)
{
    struct rollup_running *r = running;

    for (size_t i = 0; i < ROLLUP_KINDS && !r->stale; i++) {
        sums_add_row(&r->sums[i], row);
    }
}

static bool rollup_block(void *arg, uint64_t at, struct slice bytes)
{
    struct rollup *r = arg;
    struct head h;

    if (at < r->head.rollup_from) {
        return false;
    }
    if (!head_read(bytes, &h)) {
        return true;
    }
    r->head.n += h.n;
    r->head.oldest_us = h.oldest_us < r->head.oldest_us ? h.oldest_us : r->head.oldest_us;
    r->head.newest_us = h.newest_us > r->head.newest_us ? h.newest_us : r->head.newest_us;
    if (r->reads && head_may_match(&h, &rollup_requests)) {
        buf_clear(&r->block);
        r->unreadable = shelf_block(r->store->shelf, at, &r->block, NULL) != 0;
        sums_add_rows(r->read.sums, ROLLUP_KINDS, &rollup_requests, buf_slice(&r->block));
    }
    return !r->unreadable;
}

void rollup_write(const struct rollup_running *r, struct buf *out)
{
    for (const struct sums *s = r->sums; s < r->sums + ROLLUP_KINDS; s++) {
        buf_add_u64le(out, s->partial ? 0 : 1 + s->bytes);
        if (!s->partial) {
            sums_write(s, out);
        }
    }
}

/* Consumes the sums of the next grouping, which may be "". */
static struct slice rollup_next(struct slice *written)
{
    uint64_t n;

    if (!row_numbers(written, &n, 1) || n > written->n) {
        *written = SLICE("");
        return SLICE("");
    }
    *written = slice_of(written->p + n, written->n - n);
    return slice_of(written->p - n, n);
}

void rollup_add_written(struct rollup_running *r, struct slice written)
{
    for (size_t i = 0; i < ROLLUP_KINDS && !r->stale; i++) {
        struct slice cells = rollup_next(&written);
        sums_add_cells(&r->sums[i], &rollup_requests, cells);
        r->stale = cells.n == 0;
    }
}

int rollup_make(struct store *s, uint64_t from, uint64_t at, uint64_t old_bytes, struct errmsg *err)
{
    struct rollup r = {.store = s, .head = {.rollup_from = from, .oldest_us = UINT64_MAX}};
    int rv;

    r.reads = old_bytes > 0 || s->running.stale;
    rollup_begin(&r.read);
    buf_init(&r.block, STORE_PLAIN_BYTES);
    rv = shelf_heads(s->shelf, at, rollup_block, &r, err);
    buf_clear(&r.block);
    if (!r.unreadable && r.head.n > 0) {
        rollup_write(r.reads ? &r.read : &s->running, &r.block);
    }
    rollup_end(&r.read);
    rv = rv != 0 ? rv : store_put(s, at, buf_slice(&r.block), &r.head, old_bytes, err);
    buf_deinit(&r.block);
    return rv;
}

static bool rollup_covers(uint64_t by, const struct query *q)
{
    uint64_t needs = q->by;

    for (size_t i = 0; i < q->n_terms; i++) {
        needs |= 1ull << q->terms[i].tag;
    }
    return (needs & ~by) == 0;
}

struct slice rollup_sums(struct slice block, const struct query *q)
{
    for (size_t i = 0; i < ROLLUP_KINDS; i++) {
        struct slice cells = rollup_next(&block);
        if (cells.n > 0 && rollup_covers(rollup_by[i], q)) {
            return cells;
        }
    }
    return SLICE("");
}

bool rollup_can_serve(const struct store *s, const struct head *h, const struct query *q)
{
    return (rollup_covers(rollup_by[0], q) || rollup_covers(rollup_by[1], q)) &&
           h->rollup_from >= s->first_at && h->oldest_us >= q->since_us &&
           (q->until_us == 0 || h->newest_us < q->until_us) && q->before_us == 0 &&
           q->text.n == 0 && q->min_total_us == 0 && q->min_cost_pusd == 0 &&
           q->n_input_tokens == 0;
}
