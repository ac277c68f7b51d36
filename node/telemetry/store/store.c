/* Rows are appended to the open block in memory and to the tail on disk, which is replayed at
 * startup. A full block is compressed and replaces the tail. Errors go to the caller, which drops
 * and counts the rows. */
#include "node/telemetry/store/store.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/telemetry/store/store_i.h"

#define STORE_OPEN_BYTES   (64u << 20) /* Older versions left up to this much in the tail. */
#define STORE_RESCUE_BYTES (8u << 20)  /* Permanent rows moved in one expiry pass. */
#define STORE_OPEN_MS      3600000 /* Only blocks expire, so a quiet node seals one this often. */

/* --- writing --- */

static bool store_replay(void *arg, uint64_t no, struct slice rows)
{
    struct store *s = arg;
    struct slice bytes, rest = rows;

    while (row_next(&rest, &bytes) == 1) {
        s->n_open++;
    }
    buf_add_slice(&s->open, rows);
    s->next_no = no + 1;
    return true;
}

/* Counts the new block at last_at. Returns true if a rollup is due. */
static bool store_count_block(struct store *s)
{
    s->rollup_from = s->n_unrolled == 0 ? s->last_at : s->rollup_from;
    s->n_unrolled = (s->n_unrolled + 1) % STORE_ROLLUP_BLOCKS;
    return s->n_unrolled == 0;
}

static bool store_count_head(void *arg, uint64_t at, struct slice bytes)
{
    struct store *s = arg;
    struct head h = {.n = 0};

    if (head_read(bytes, &h)) {
        s->bytes += h.bytes + bytes.n;
    }
    s->first_at = s->first_at == 0 ? at : s->first_at;
    s->last_at = at;
    (void)store_count_block(s);
    s->n_unrolled = h.rollup_from > 0 ? 0 : s->n_unrolled;
    return true;
}

int store_open(const struct store_cfg *cfg, struct store **ret, struct errmsg *err)
{
    struct store *s = mem_zalloc(sizeof *s);
    bool lost;
    int rv = shelf_open(cfg->dir, cfg->key, &s->shelf, &lost, err);

    if (rv != 0) {
        mem_free(s);
        return rv;
    }
    if (lost) {
        LOG_WARN("the record store is damaged; moved it aside and started a new one",
                 LOG_STR("folder", cfg->dir));
    }
    s->cfg = *cfg;
    s->next_no = 1;
    s->edits = clock_mono_us(clock_system()); /* Differs from a previous store's value. */
    s->followed_at = UINT64_MAX;
    buf_init(&s->open, STORE_OPEN_BYTES);
    strmap_init(&s->datasets);
    rollup_begin(&s->running);
    rv = shelf_tail(s->shelf, store_replay, s, err);
    rv = rv != 0 ? rv : shelf_heads_old(s->shelf, 0, store_count_head, s, err);
    if (rv != 0) {
        store_close(s);
        return rv;
    }
    s->running.stale = s->n_unrolled > 0;
    *ret = s;
    return 0;
}

void store_close(struct store *s)
{
    (void)shelf_sync(s->shelf, NULL);
    shelf_close(s->shelf);
    buf_deinit(&s->open);
    rollup_end(&s->running);
    strmap_deinit(&s->datasets);
    mem_free(s);
}

void store_datasets(struct store *s, struct slice names)
{
    strmap_deinit(&s->datasets);
    strmap_init(&s->datasets);
    while (names.n > 0) {
        size_t n = slice_find(names, '\n');
        (void)strmap_put(&s->datasets, slice_of(names.p, n), s);
        names = n < names.n ? slice_of(names.p + n + 1, names.n - n - 1) : SLICE("");
    }
    s->has_datasets = true;
}

/* A block packed for the shelf. */
struct store_packed {
    struct buf head, block;
};

static void store_pack(struct store *s, struct slice plain, struct store_packed *p)
{
    buf_init(&p->head, HEAD_BYTES_MAX);
    buf_init(&p->block, STORE_PLAIN_BYTES);
    if (plain.n > 0) {
        shelf_pack(s->shelf, plain, &p->block);
    }
}

static void store_packed_deinit(struct store_packed *p)
{
    buf_deinit(&p->head);
    buf_deinit(&p->block);
}

int store_put(struct store *s, uint64_t at, struct slice plain, struct head *rollup,
              uint64_t old_bytes, struct errmsg *err)
{
    struct store_packed p;
    int rv;

    store_pack(s, plain, &p);
    if (plain.n > 0 && rollup == NULL) {
        head_make(plain, p.block.n, NULL, NULL, &p.head);
    } else if (plain.n > 0) {
        rollup->bytes = p.block.n;
        head_write(rollup, &p.head);
    }
    s->running.stale = s->running.stale || (s->n_unrolled > 0 && at >= s->rollup_from);
    rv = shelf_put(s->shelf, at, buf_slice(&p.head), buf_slice(&p.block), err);
    s->bytes += p.head.n + p.block.n;
    s->bytes -= old_bytes < s->bytes ? old_bytes : s->bytes;
    store_packed_deinit(&p);
    s->edits += rollup == NULL;
    return rv;
}

/* Appends a block that replaces the tail. Its rows must already be in the running sums. */
static int store_append(struct store *s, struct slice head, struct slice block, struct errmsg *err)
{
    uint64_t now = (uint64_t)clock_wall_ms(s->cfg.clock) * 1000;
    int rv;

    s->last_at = now > s->last_at ? now : s->last_at + 1;
    rv = s->n_open > 0 ? shelf_seal(s->shelf, s->next_no - 1, s->last_at, head, block, err)
                       : shelf_put(s->shelf, s->last_at, head, block, err);
    if (rv != 0) {
        return rv;
    }
    s->bytes += head.n + block.n;
    s->n_open = 0;
    buf_clear(&s->open);
    if (store_count_block(s)) {
        rv = rollup_make(s, s->rollup_from, ++s->last_at, 0, err);
        rollup_end(&s->running);
        rollup_begin(&s->running);
    }
    return rv;
}

int store_seal(struct store *s, struct errmsg *err)
{
    struct store_packed p;
    int rv;

    store_pack(s, buf_slice(&s->open), &p);
    head_make(buf_slice(&s->open), p.block.n, rollup_add, &s->running, &p.head);
    rv = store_append(s, buf_slice(&p.head), buf_slice(&p.block), err);
    store_packed_deinit(&p);
    return rv;
}

/* The format is the header and the block, each prefixed with its length, followed by the sums. */
void store_make_block(struct store *s, struct slice rows, struct buf *out)
{
    struct rollup_running sums;
    struct store_packed p;

    rollup_begin(&sums);
    store_pack(s, rows, &p);
    head_make(rows, p.block.n, rollup_add, &sums, &p.head);
    buf_add_u32le(out, (uint32_t)p.head.n);
    buf_add_slice(out, buf_slice(&p.head));
    buf_add_u32le(out, (uint32_t)p.block.n);
    buf_add_slice(out, buf_slice(&p.block));
    rollup_write(&sums, out);
    rollup_end(&sums);
    store_packed_deinit(&p);
}

int store_add_block(struct store *s, struct slice packed, struct errmsg *err)
{
    struct slice head, block;
    struct head h;
    int rv;

    if (row_next(&packed, &head) != 1 || row_next(&packed, &block) != 1 || !head_read(head, &h) ||
        h.bytes != block.n || h.rollup_from != 0 || h.n > INT32_MAX) {
        return Q_EPROTO;
    }
    rv = s->n_open > 0 ? store_seal(s, err)
                       : 0; /* Archive cursors expect the open rows in the next block. */
    if (rv == 0) {
        rollup_add_written(&s->running, packed);
        rv = store_append(s, head, block, err);
    }
    return rv != 0 ? rv : (int)h.n;
}

/* Rows that fill a block go straight into it; only the rest is written to the tail. */
int store_add(struct store *s, struct slice rows, bool sync, struct errmsg *err)
{
    struct slice rest = rows, bytes;
    int rv = 0;

    while (rv == 0 && row_next(&rest, &bytes) == 1) {
        if (++s->n_open >= STORE_BLOCK_ROWS || s->open.n + rows.n - rest.n >= STORE_BLOCK_BYTES) {
            buf_add(&s->open, rows.p, rows.n - rest.n);
            rows = rest;
            rv = store_seal(s, err);
        }
    }
    rows.n -= rest.n;
    if (rv == 0 && rows.n > 0) {
        buf_add_slice(&s->open, rows);
        return shelf_add(s->shelf, s->next_no++, rows, sync, err);
    }
    return rv == 0 && sync ? shelf_sync(s->shelf, err) : rv;
}

int store_sync(struct store *s, struct errmsg *err)
{
    return shelf_sync(s->shelf, err);
}

uint64_t store_bytes(const struct store *s)
{
    return s->bytes + s->open.n;
}

/* --- expiry --- */

struct expiry {
    struct store *s;
    uint64_t before_us, drop_at; /* Blocks up to drop_at are dropped. */
    struct buf block, permanent; /* The permanent rows rescued from them. */
};

/* Collects a block's permanent rows, to be rewritten in the newest block. */
static void store_rescue(struct expiry *e, uint64_t at)
{
    struct slice rest, bytes;
    struct row r;

    buf_clear(&e->block);
    if (shelf_block(e->s->shelf, at, &e->block, NULL) != 0) {
        return;
    }
    rest = buf_slice(&e->block);
    while (row_next(&rest, &bytes) == 1) {
        if (row_read(bytes, &r) == 0 && ROW_IS_PERMANENT(r.kind) &&
            (!e->s->has_datasets || strmap_get(&e->s->datasets, r.dataset) != NULL)) {
            row_add(&e->permanent, &r);
        }
    }
}

static bool store_expire_block(void *arg, uint64_t at, struct slice bytes)
{
    struct expiry *e = arg;
    struct head h;
    bool has_permanent, old;

    if (!head_read(bytes, &h)) {
        h = (struct head){.bytes = 0};
    }
    has_permanent = h.bloom.n > 0 && bloom_may_have_permanent(h.bloom);
    /* Rescued rows age by block key, or they would move again at once. */
    old = (has_permanent ? at : h.newest_us) < e->before_us;
    if ((!old && e->s->bytes <= e->s->cfg.bytes_max) || e->permanent.n > STORE_RESCUE_BYTES) {
        return false;
    }
    if (has_permanent) {
        store_rescue(e, at);
    }
    e->s->bytes -= h.bytes + bytes.n < e->s->bytes ? h.bytes + bytes.n : e->s->bytes;
    if (at > e->s->followed_at && h.rollup_from == 0) {
        metric_add(METRIC_clickhouse_dropped_total, (int64_t)h.n);
    }
    e->drop_at = at;
    return true;
}

static bool store_open_is_old(const struct store *s, uint64_t now_ms)
{
    uint64_t age_ms = s->cfg.keep_ms < STORE_OPEN_MS ? s->cfg.keep_ms : STORE_OPEN_MS;
    struct slice rest = buf_slice(&s->open), bytes;
    struct row r;

    while (row_next(&rest, &bytes) == 1) {
        if (row_read(bytes, &r) == 0 && !ROW_IS_PERMANENT(r.kind)) {
            return r.seen_us / 1000 + age_ms < now_ms;
        }
    }
    return false;
}

int store_expire(struct store *s, int64_t now_ms, struct errmsg *err)
{
    uint64_t now = (uint64_t)now_ms;
    struct expiry e = {.s = s,
                       .before_us = now > s->cfg.keep_ms ? (now - s->cfg.keep_ms) * 1000 : 0};
    int rv;

    buf_init(&e.block, 2 * STORE_OPEN_BYTES);
    buf_init(&e.permanent, 2 * STORE_OPEN_BYTES);
    rv = store_open_is_old(s, now) ? store_seal(s, err) : 0;
    rv = rv != 0 ? rv : shelf_heads_old(s->shelf, s->first_at, store_expire_block, &e, err);
    if (rv == 0 && e.permanent.n > 0) { /* Write the new copies before dropping the old. */
        rv = store_add(s, buf_slice(&e.permanent), true, err);
    }
    if (rv == 0 && e.drop_at > 0) {
        s->first_at = e.drop_at + 1;
        rv = shelf_drop(s->shelf, s->first_at, err);
    }
    buf_deinit(&e.block);
    buf_deinit(&e.permanent);
    return rv;
}

/* --- for an archive --- */

struct store_follower {
    struct store *s;
    struct store_cursor *cursor;
    size_t bytes;
    struct buf *out;
    struct buf block;
};

static void store_follow_rows(struct store_follower *f, struct slice rows)
{
    if (f->cursor->offset < rows.n) {
        buf_add(f->out, rows.p + f->cursor->offset, rows.n - f->cursor->offset);
    }
}

static bool store_follow_block(void *arg, uint64_t at, struct slice bytes)
{
    struct store_follower *f = arg;
    struct head h;

    buf_clear(&f->block);
    if (head_read(bytes, &h) && h.rollup_from == 0 &&
        shelf_block(f->s->shelf, at, &f->block, NULL) == 0) {
        store_follow_rows(f, buf_slice(&f->block));
    }
    f->cursor->at = at;
    f->cursor->offset = 0;
    return f->out->n < f->bytes;
}

void store_follow(struct store *s, struct store_cursor *c, size_t bytes, struct buf *out)
{
    struct store_follower f = {.s = s, .cursor = c, .bytes = bytes, .out = out};

    c->offset = c->edits == s->edits && c->at + 1 >= s->first_at ? c->offset : 0;
    c->edits = s->edits;
    buf_init(&f.block, STORE_PLAIN_BYTES);
    if (shelf_heads_old(s->shelf, c->at + 1, store_follow_block, &f, NULL) == 0 && out->n < bytes) {
        store_follow_rows(&f, buf_slice(&s->open));
        c->at = s->last_at;
        c->offset = s->open.n; /* The next block will start with these same bytes. */
    }
    buf_deinit(&f.block);
}

void store_followed(struct store *s, uint64_t at)
{
    s->followed_at = at;
}
