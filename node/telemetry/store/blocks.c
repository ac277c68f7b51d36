/* The index of all blocks, the totals that follow from it, and the rewriting of single blocks. */
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "node/telemetry/store/store_i.h"

#define BLOCKS_GARBAGE_UNITS 4 /* The garbage that may wait for a compaction. */
#define BLOCKS_RANGE_UNITS   4 /* The live data that one compaction may rewrite. */

/* --- the index --- */

size_t blocks_find(const struct store *s, uint64_t at)
{
    size_t low = 0, high = s->n_blocks;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (s->blocks[middle].at < at) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct store_block *blocks_get(const struct store *s, uint64_t at)
{
    size_t i = blocks_find(s, at);

    return i < s->n_blocks && s->blocks[i].at == at ? &s->blocks[i] : NULL;
}

/* Returns the entry for @at, which is new unless blocks_remove() has left one. */
static struct store_block *blocks_slot(struct store *s, uint64_t at)
{
    size_t i = blocks_find(s, at);

    if (i < s->n_blocks && s->blocks[i].at == at) {
        return &s->blocks[i];
    }
    if (s->n_blocks == s->alloc_blocks) {
        s->alloc_blocks = 2 * s->alloc_blocks + 16;
        s->blocks = mem_realloc(s->blocks, s->alloc_blocks * sizeof *s->blocks);
    }
    memmove(&s->blocks[i + 1], &s->blocks[i], (s->n_blocks++ - i) * sizeof *s->blocks);
    return &s->blocks[i];
}

void blocks_compact(struct store *s)
{
    size_t n = 0;

    for (size_t i = 0; i < s->n_blocks; i++) {
        if (s->blocks[i].copy != NULL) {
            s->blocks[n++] = s->blocks[i];
        }
    }
    s->n_blocks = n;
}

struct team_usage *blocks_team(struct store *s, struct slice name)
{
    struct team_usage *u = strmap_get(&s->teams, name);

    if (u == NULL) {
        u = mem_alloc(sizeof *u);
        *u = (struct team_usage){.first_at = UINT64_MAX};
        (void)strmap_put(&s->teams, name, u);
    }
    return u;
}

static void blocks_count_team(struct store *s, struct slice name, uint64_t at, uint64_t bytes,
                              bool adds)
{
    struct team_usage *u = blocks_team(s, name);

    bytes = adds || bytes < u->bytes ? bytes : u->bytes;
    u->bytes = adds ? u->bytes + bytes : u->bytes - bytes;
    s->teams_bytes = adds ? s->teams_bytes + bytes : s->teams_bytes - bytes;
    u->first_at = adds && at < u->first_at ? at : u->first_at;
}

/* Teams pay for the header too, because a thinned block is little else. A header of an older
 * version has no teams, and counts for the rows without one. */
static void blocks_count_teams(struct store *s, const struct store_block *b, const struct head *h,
                               bool adds)
{
    struct head_team t;

    if (!h->has_teams) {
        blocks_count_team(s, SLICE(""), b->at, b->bytes, adds);
    }
    for (struct slice teams = h->teams; head_next_team(&teams, &t);) {
        const uint64_t inside = t.bytes < h->bytes ? t.bytes : h->bytes; /* The rest is chunks. */
        blocks_count_team(s, t.name, b->at,
                          inside * b->bytes / (h->bytes + 1) + 1 + t.bytes - inside, adds);
    }
}

struct store_block *blocks_enter(struct store *s, uint64_t at, const struct head *h,
                                 size_t head_bytes)
{
    struct copy *c = store_copy(s, h->segment);
    struct segment *g = &c->segment;
    struct store_block *b = blocks_slot(s, at);

    *b = (struct store_block){.at = at,
                              .copy = c,
                              .from = h->from,
                              .to = h->to,
                              .n = h->n,
                              .bytes = h->bytes + head_bytes,
                              .oldest_us = h->oldest_us,
                              .newest_us = h->newest_us,
                              .can_expire = !h->has_teams || h->teams.n > 0,
                              .may_have_permanent = bloom_may_have_permanent(h->bloom)};
    purge_lists_note(s, b, h);
    s->bytes += b->bytes;
    s->last_at = at > s->last_at ? at : s->last_at;
    c->first_at = c->first_at == 0 || at < c->first_at ? at : c->first_at;
    c->last_at = at > c->last_at ? at : c->last_at;
    g->rows += h->n;
    g->end = h->to > g->end ? h->to : g->end;
    g->oldest_us = h->oldest_us < g->oldest_us ? h->oldest_us : g->oldest_us;
    g->newest_us = h->newest_us > g->newest_us ? h->newest_us : g->newest_us;
    blocks_count_teams(s, b, h, true);
    return b;
}

/* --- changes --- */

struct store_block *blocks_put(struct store *s, uint64_t at, const struct head *h,
                               struct slice block)
{
    struct store_block *b;
    struct buf head;

    buf_init(&head, HEAD_BYTES_MAX);
    head_write(h, &head);
    shelf_put(s->shelf, at, buf_slice(&head), block);
    b = blocks_enter(s, at, h, head.n);
    buf_deinit(&head);
    return b;
}

bool blocks_head(struct store *s, uint64_t at, struct buf *bytes, struct head *ret)
{
    buf_clear(bytes);
    return shelf_head(s->shelf, at, bytes, NULL) == 0 && head_read(buf_slice(bytes), ret);
}

void blocks_remove(struct store *s, struct store_block *b)
{
    const struct garbage old = {b->at, b->bytes};
    struct buf bytes;
    struct head h;

    buf_init(&bytes, HEAD_BYTES_MAX);
    if (blocks_head(s, b->at, &bytes, &h)) {
        blocks_count_teams(s, b, &h, false);
    }
    buf_deinit(&bytes);
    b->copy->segment.rows -= b->n;
    sharing_detach(s, b);
    walk_forget(s, b);
    s->bytes -= b->bytes;
    s->garbage_bytes += b->bytes;
    buf_add(&s->garbage, &old, sizeof old);
    shelf_put(s->shelf, b->at, SLICE(""), SLICE(""));
    b->copy = NULL;
}

struct thinning {
    struct head head;
    struct buf head_bytes, rows, kept_rows, kept;
    uint64_t n;
    bool changed;
};

static void thinning_keep(struct thinning *t, uint64_t position)
{
    uint64_t bit = position - t->head.from;

    t->n++;
    if (t->head.segment != 0 && position < t->head.to) {
        while (t->kept.n <= bit / 8 && !t->kept.full) {
            buf_add_u8(&t->kept, 0);
        }
        if (!t->kept.full) {
            t->kept.p[bit / 8] = (char)((uint8_t)t->kept.p[bit / 8] | 1u << bit % 8);
        }
    }
}

/* A row changes only by losing some of these. */
static size_t thinning_text_bytes(const struct row *r)
{
    return r->input.n + r->output.n + r->events.n + r->input_preview.n + r->output_preview.n +
           r->meta.n + r->trace_meta.n + r->details.n + r->links.n + r->why.n + r->failures.n;
}

static void thinning_filter(struct thinning *t, store_keep keep, void *arg)
{
    struct slice rest = buf_slice(&t->rows), bytes;
    uint64_t position = t->head.from;
    struct row r;

    for (; row_next(&rest, &bytes) == 1 && row_read_stored(bytes, &r) == 0; position++) {
        const size_t had_bytes = thinning_text_bytes(&r);
        position = head_next_position(&t->head, position);
        if (!keep(arg, &r, bytes)) {
            t->changed = true;
            continue;
        }
        thinning_keep(t, position);
        if (thinning_text_bytes(&r) != had_bytes) {
            t->changed = true;
            row_add(&t->kept_rows, &r);
        } else { /* A newer node's row may have fields that this version does not know. */
            buf_add_u32le(&t->kept_rows, (uint32_t)bytes.n);
            buf_add_slice(&t->kept_rows, bytes);
        }
    }
}

static void thinning_write(struct store *s, struct thinning *t, struct store_block *b)
{
    struct copy *c = b->copy;
    struct buf head, block;
    struct head h;

    blocks_remove(s, b);
    if (t->n == 0) {
        segment_save(s, c); /* The block may have been the only trace of the copy's end. */
        blocks_compact(s);
        return;
    }
    buf_init(&head, HEAD_BYTES_MAX);
    buf_init(&block, STORE_PLAIN_BYTES);
    shelf_pack(s->shelf, buf_slice(&t->kept_rows), &block);
    head_make(buf_slice(&t->kept_rows), block.n, &head);
    (void)head_read(buf_slice(&head), &h);
    h.segment = c->segment.id;
    h.from = t->head.from;
    h.to = t->head.to;
    h.kept = buf_slice(&t->kept);
    sharing_attach(s, blocks_put(s, b->at, &h, buf_slice(&block))->at, buf_slice(&t->kept_rows));
    buf_deinit(&head);
    buf_deinit(&block);
}

/* A block that is damaged has no rows to keep. */
int store_thin(struct store *s, uint64_t at, store_keep keep, void *arg)
{
    struct store_block *b = blocks_get(s, at);
    struct thinning t = {.n = 0};

    if (b == NULL || s->failed) {
        return s->failed ? Q_EIO : 0;
    }
    buf_init(&t.head_bytes, HEAD_BYTES_MAX);
    buf_init(&t.rows, STORE_PLAIN_BYTES);
    buf_init(&t.kept_rows, STORE_PLAIN_BYTES);
    buf_init(&t.kept, STORE_BLOCK_BYTES);
    store_begin(s);
    if (shelf_block(s->shelf, at, &t.rows, &s->failure) == Q_EIO) {
        (void)store_check(s, Q_EIO);
    } else if (blocks_head(s, at, &t.head_bytes, &t.head)) {
        thinning_filter(&t, keep, arg);
    }
    if (!s->failed && (t.changed || t.n == 0 || !t.head.has_teams)) {
        thinning_write(s, &t, b);
    }
    buf_deinit(&t.head_bytes);
    buf_deinit(&t.rows);
    buf_deinit(&t.kept_rows);
    buf_deinit(&t.kept);
    return store_commit(s);
}

/* --- disk space --- */

static int garbage_cmp(const void *a, const void *b)
{
    const struct garbage *x = a, *y = b;

    return (x->at > y->at) - (x->at < y->at);
}

/* Returns the end of the run of garbage from @first on that has little live data in between. */
static size_t garbage_run(const struct store *s, const struct garbage *v, size_t n, size_t first,
                          uint64_t *ret_bytes)
{
    size_t end = first, block = blocks_find(s, v[first].at);
    uint64_t live = 0;

    for (*ret_bytes = 0; end < n; *ret_bytes += v[end++].bytes) {
        while (block < s->n_blocks && s->blocks[block].at < v[end].at &&
               live <= BLOCKS_RANGE_UNITS * s->unit) {
            live += s->blocks[block++].bytes;
        }
        if (live > BLOCKS_RANGE_UNITS * s->unit) {
            break;
        }
    }
    return end;
}

uint64_t store_working_bytes(const struct store *s)
{
    return SHELF_ROOM_BYTES + BLOCKS_RANGE_UNITS * s->unit;
}

/* This RocksDB aborts if a compaction fills the disk. */
bool blocks_can_reclaim(const struct store *s)
{
    return shelf_has_room(s->cfg.dir, BLOCKS_RANGE_UNITS * s->unit);
}

/* RocksDB would compact old keys only when their level fills up, which may be never. */
static bool blocks_reclaim_above(struct store *s, uint64_t least)
{
    struct garbage *v = (struct garbage *)(void *)s->garbage.p;
    size_t n = s->garbage.n / sizeof *v, from = 0, to = 0;
    const bool has_garbage = s->garbage_bytes >= least && n > 0;
    uint64_t most = 0, bytes;

    if (s->failed || (!has_garbage && chunks_waste_bytes(s->chunks) <= least) ||
        !blocks_can_reclaim(s)) {
        return false;
    }
    if (!has_garbage) {
        return chunks_reclaim(s->chunks, least);
    }
    qsort(v, n, sizeof *v, garbage_cmp);
    for (size_t first = 0, end; first < n; first = end) {
        end = garbage_run(s, v, n, first, &bytes);
        if (bytes >= most) {
            most = bytes;
            from = first;
            to = end;
        }
    }
    /* Below the first block there may be garbage from before a restart. */
    shelf_reclaim(s->shelf, blocks_find(s, v[from].at) > 0 ? v[from].at : 0, v[to - 1].at);
    memmove(v + from, v + to, (n - to) * sizeof *v);
    s->garbage.n -= (to - from) * sizeof *v;
    s->garbage_bytes = s->garbage.n > 0 ? s->garbage_bytes - most : 0;
    return true;
}

bool blocks_reclaim(struct store *s)
{
    return blocks_reclaim_above(s, BLOCKS_GARBAGE_UNITS * s->unit);
}

void store_reclaim_all(struct store *s)
{
    while (blocks_reclaim_above(s, 1)) {
    }
}
