#include "node/telemetry/store/walk.h"

#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/telemetry/store/records_i.h"
#include "node/telemetry/store/store_i.h"

#define WALK_CACHE_BYTES_MAX   (512u << 20)
#define WALK_TURN_MS           200
#define WALK_ROWS_BYTES        (128u << 20)
#define WALK_UNARCHIVED_BLOCKS 64 /* The headers of further ones must do. */
#define WALK_CACHE_SHARE       7  /* Of the memory budget. */

uint64_t walk_top(const struct store *s)
{
    return s->last_at + 1;
}

void walk_forget(struct store *s, struct store_block *b)
{
    mem_free(b->cached);
    s->cached_bytes -= b->cached_bytes;
    metric_add(METRIC_memory_columns_bytes, -(int64_t)b->cached_bytes);
    b->cached = NULL;
    b->cached_bytes = 0;
}

bool walk_next(struct store *s, uint64_t below, struct walk_block *ret)
{
    const uint64_t erased_no = erasures_last(s->erasures);

    for (size_t i = blocks_find(s, below); i-- > 0;) {
        struct store_block *b = &s->blocks[i];

        if (b->copy == NULL) {
            continue;
        }
        *ret =
            (struct walk_block){b->at,        b->copy->segment.id,   b->from, b->to, b->oldest_us,
                                b->newest_us, .erased_no = erased_no};
        ret->is_stale = b->cached != NULL && b->erased_no < erased_no &&
                        b->cached_erased_no < erased_no && !erase_spares_block(s, b);
        ret->cached = ret->is_stale ? NULL : b->cached;
        if (ret->segment == 0) {
            ret->from = b->at;
            ret->to = b->at + 1;
        }
        return true;
    }
    return false;
}

bool walk_head(struct store *s, uint64_t at, struct buf *bytes, struct head *ret)
{
    return blocks_head(s, at, bytes, ret);
}

int walk_rows(struct store *s, uint64_t at, struct buf *out)
{
    struct store_block *b = blocks_get(s, at);
    const uint64_t erased_no = erasures_last(s->erasures);
    const int rv = shelf_block(s->shelf, at, out, NULL);

    if (rv == 0 && b != NULL && b->erased_no < erased_no && !erasures_blank(s->erasures, out)) {
        b->erased_no = erased_no; /* Its Bloom filter was wrong, so its cache stays. */
    }
    return rv;
}

uint64_t walk_open(struct store *s, uint64_t segment, struct buf *out)
{
    const struct copy *c = strmap_get(&s->copies, store_id_key(&segment));
    size_t n;
    const struct run *runs = store_runs(s, &n);

    for (size_t i = 0; c != NULL && c->n_open > 0 && i < n; i++) {
        if (runs[i].copy == c && runs[i].bytes > 0) {
            buf_add(out, s->open.p + runs[i].at, runs[i].bytes);
        }
    }
    return c != NULL ? c->segment.end - c->n_open : 0;
}

static uint64_t walk_cache_bytes_max(void)
{
    const uint64_t share = memory_budget_bytes() / WALK_CACHE_SHARE;

    return share < WALK_CACHE_BYTES_MAX ? share : WALK_CACHE_BYTES_MAX;
}

/* Scans go from new to old, so evicting what was used least recently would evict everything. */
bool walk_cache(struct store *s, const struct walk_block *found, void *data, size_t bytes)
{
    struct store_block *b = blocks_get(s, found->at);

    s->cached_bytes_max = s->cached_bytes_max > 0 ? s->cached_bytes_max : walk_cache_bytes_max();
    walk_forget(s, b);
    for (struct store_block *old = s->blocks; s->cached_bytes + bytes > s->cached_bytes_max;
         old++) {
        if (old == b) {
            return false;
        }
        walk_forget(s, old);
    }
    b->cached = data;
    b->cached_bytes = bytes;
    b->cached_erased_no = found->erased_no;
    s->cached_bytes += bytes;
    metric_add(METRIC_memory_columns_bytes, (int64_t)bytes);
    return true;
}

void walk_set_maker(struct store *s, walk_maker make)
{
    s->make_cached = make;
}

void walk_renew(struct store *s, const struct store_block *b)
{
    struct buf rows, head;
    struct walk_block found;
    struct head h;

    buf_init(&rows, WALK_ROWS_BYTES);
    buf_init(&head, HEAD_BYTES_MAX);
    if (walk_next(s, b->at + 1, &found) && walk_rows(s, found.at, &rows) == 0 &&
        walk_head(s, found.at, &head, &h)) {
        size_t bytes;
        void *data;

        h.from = found.from;
        data = s->make_cached(buf_slice(&rows), &h, &bytes);
        if (!walk_cache(s, &found, data, bytes)) {
            mem_free(data);
        }
    }
    buf_deinit(&rows);
    buf_deinit(&head);
}

uint64_t walk_erased_no(const struct store *s)
{
    return erasures_last(s->erasures);
}

void walk_release(struct store *s, const struct walk_block *b)
{
    if (s->cached_bytes > s->cached_bytes_max - s->cached_bytes_max / 16) {
        walk_forget(s, blocks_get(s, b->at));
    }
}

void walk_set_archived(struct store *s, const struct store_cursor *c)
{
    size_t n_runs, n = 0;
    const struct run *runs = store_runs(s, &n_runs);

    for (; c->edits == s->generation && n < n_runs && runs[n].at + runs[n].bytes <= c->offset;
         n++) {
        runs[n].copy->sent_end = runs[n].copy->segment.end - runs[n].copy->n_open;
    }
    for (size_t i = 0; i < n; i++) {
        runs[i].copy->sent_end += records_count(slice_of(s->open.p + runs[i].at, runs[i].bytes));
    }
    s->archived = *c;
    store_followed(s, c->at);
}

/* Only blocks are evicted, but a store without room evicts the open rows once they are one. */
bool walk_archive_is_due(const struct store *s)
{
    return s->last_at > s->archived.at || 2 * (s->open.n + s->open_added) > s->budget;
}

bool walk_is_waiting(const struct store *s, uint64_t segment)
{
    const struct copy *c = strmap_get(&s->copies, store_id_key(&segment));
    const size_t read = s->archived.edits == s->generation ? s->archived.offset : 0;
    bool is = c != NULL && c->last_at > s->archived.at;
    size_t n;
    const struct run *runs = store_runs(s, &n);

    for (size_t i = 0; i < n; i++) {
        is = is || (runs[i].copy == c && runs[i].at + runs[i].bytes > read);
    }
    return is && s->coverage != NULL && !s->coverage->is_down;
}

/* Joined rows have the arrival of their spans, and the archive knows when it lacks them. */
static uint64_t walk_first_arrival_us(struct slice rows, uint64_t first_us)
{
    struct slice bytes;
    struct row r;

    while (row_next(&rows, &bytes) == 1) {
        if (row_read(bytes, &r) == 0 && r.seen_us < first_us && !ROW_IS_JOINED(r.kind)) {
            first_us = r.seen_us;
        }
    }
    return first_us;
}

static uint64_t walk_unarchived_us(struct store *s)
{
    const struct store_cursor *c = &s->archived;
    const size_t read = c->edits == s->generation ? c->offset : 0;
    uint64_t first_us = walk_first_arrival_us(
        read < s->open.n ? slice_of(s->open.p + read, s->open.n - read) : SLICE(""), UINT64_MAX);
    size_t n_read = 0;
    struct buf rows;

    buf_init(&rows, WALK_ROWS_BYTES);
    for (size_t i = blocks_find(s, c->at + 1); i < s->n_blocks; i++) {
        const struct store_block *b = &s->blocks[i];

        if (b->copy == NULL || b->oldest_us >= first_us) {
            continue;
        }
        buf_clear(&rows);
        if (n_read++ < WALK_UNARCHIVED_BLOCKS && store_block_rows(s, b->at, &rows) == 0) {
            first_us = walk_first_arrival_us(buf_slice(&rows), first_us);
        } else {
            first_us = b->oldest_us;
        }
    }
    buf_deinit(&rows);
    return first_us;
}

/* The first number is unused. */
void walk_write_coverage(struct store *s, bool with_backlog, struct buf *out)
{
    buf_add_u64le(out, 0);
    buf_add_u64le(out, with_backlog ? walk_unarchived_us(s) : 0);
    for (size_t i = 0; s->coverage != NULL && i < COVERAGE_N_; i++) {
        buf_add_u64le(out, s->coverage->us[i]);
    }
}

void walk_send(struct records *r, struct letter *l)
{
    mailbox_send(r->mailbox, l);
}

void walk_on_turn(struct timer *t)
{
    struct records *r = CONTAINER_OF(t, struct records, turn);

    r->store->erasing_is_paused = false;
    records_tidy(r);
}

void walk_take_turn(struct records *r)
{
    r->store->erasing_is_paused = true;
    if (!timer_is_running(&r->turn)) {
        timer_start(&r->turn, WALK_TURN_MS);
    }
}

struct store *walk_store(struct records *r)
{
    if (r->closing) {
        return NULL;
    }
    records_flush(r);
    return records_store(r);
}
