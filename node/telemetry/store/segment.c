/* A copy's note holds its end, its `purged` and its regions. The note is written when the copy is
 * created and when blocks are removed; otherwise the end follows from the blocks and the tail. */
#include "node/telemetry/store/segment.h"

#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/telemetry/store/store_i.h"

#define PIECE_NUMBERS     9
#define PIECE_PLAIN_BYTES (8u << 20) /* The most whole rows that are compressed together. */

/* --- pieces --- */

size_t piece_head_bytes(struct slice regions)
{
    return PIECE_NUMBERS * sizeof(uint64_t) + regions.n;
}

void piece_write_head(const struct piece *p, struct buf *out)
{
    const uint64_t v[PIECE_NUMBERS] = {
        p->id,        p->after, p->from, p->to, p->at, p->purged, p->is_block + p->has_long_texts,
        p->regions.n, p->data.n};

    for (size_t i = 0; i < ARRAY_LEN(v); i++) {
        buf_add_u64le(out, v[i]);
    }
    buf_add_slice(out, p->regions);
}

void piece_write(const struct piece *p, struct buf *out)
{
    piece_write_head(p, out);
    buf_add_slice(out, p->data);
}

bool piece_read(struct slice *bytes, struct piece *ret)
{
    struct slice s = *bytes;
    uint64_t v[PIECE_NUMBERS];

    if (!row_numbers(&s, v, ARRAY_LEN(v)) || v[0] < SEGMENT_ID_MIN || v[0] > SEGMENT_ID_MAX ||
        v[1] > v[2] || v[2] > v[3] || v[3] > INT32_MAX || v[4] > INT64_MAX / 2 ||
        v[7] > SEGMENT_REGIONS_BYTES || v[7] > s.n || v[8] > s.n - v[7]) {
        return false;
    }
    *ret = (struct piece){.id = v[0],
                          .regions = slice_of(s.p, v[7]),
                          .after = v[1],
                          .from = v[2],
                          .to = v[3],
                          .at = v[4],
                          .purged = v[5],
                          .is_block = v[6] != 0,
                          .has_long_texts = v[6] > 1,
                          .data = slice_of(s.p + v[7], v[8])};
    *bytes = slice_of(s.p + v[7] + v[8], s.n - v[7] - v[8]);
    return true;
}

/* --- copies --- */

static void segment_set_regions(struct segment *g, struct slice regions)
{
    g->regions = slice_of(mem_strndup(regions.n > 0 ? regions.p : "", regions.n), regions.n);
}

void segment_save(struct store *s, const struct copy *c)
{
    struct buf note;

    if (c->segment.id == 0) {
        return;
    }
    buf_init(&note, 2 * SEGMENT_REGIONS_BYTES);
    buf_add_u64le(&note, c->segment.end - c->n_open);
    buf_add_u64le(&note, c->segment.purged);
    buf_add_slice(&note, c->segment.regions);
    shelf_note(s->shelf, c->segment.id, buf_slice(&note));
    buf_deinit(&note);
}

bool segment_load(void *store, uint64_t id, struct slice note)
{
    uint64_t v[2];

    if (id >= SEGMENT_ID_MIN && row_numbers(&note, v, ARRAY_LEN(v))) {
        struct segment *g = &store_copy(store, id)->segment;
        g->end = v[0];
        g->purged = v[1];
        segment_set_regions(g, note);
    }
    return true;
}

struct segment *segment_find(const struct store *s, uint64_t id)
{
    struct copy *c = strmap_get(&s->copies, store_id_key(&id));

    return c != NULL ? &c->segment : NULL;
}

struct segment *segment_next(const struct store *s, size_t *cursor)
{
    const struct strmap_entry *e;

    while ((e = strmap_next(&s->copies, cursor)) != NULL) {
        struct copy *c = e->value;
        if (c->segment.id != 0) {
            return &c->segment;
        }
    }
    return NULL;
}

int segment_drop(struct store *s, uint64_t id)
{
    struct copy *c = strmap_get(&s->copies, store_id_key(&id));

    if (c == NULL || (c->n_open > 0 && store_seal(s) != 0)) {
        return c == NULL ? 0 : Q_EIO;
    }
    store_begin(s);
    for (size_t i = blocks_find(s, c->first_at); i < s->n_blocks && s->blocks[i].at <= c->last_at;
         i++) {
        if (s->blocks[i].copy == c) {
            blocks_remove(s, &s->blocks[i]);
        }
    }
    blocks_compact(s);
    shelf_note(s->shelf, id, SLICE(""));
    store_free_copy(strmap_remove(&s->copies, store_id_key(&id)));
    return store_commit(s);
}

/* --- appending --- */

/* Skips the first @n rows, and returns how many there were. */
static uint64_t segment_skip(struct slice *rows, uint64_t n)
{
    struct slice bytes;
    uint64_t skipped = 0;

    while (skipped < n && row_next(rows, &bytes) == 1) {
        skipped++;
    }
    return skipped;
}

/* Adds the part of a block that lies beyond the copy's end, and shares its long texts. */
static uint64_t segment_add_rest(struct store *s, struct copy *c, uint64_t at, const struct head *h,
                                 struct slice block)
{
    uint64_t end = c->segment.end > h->from ? c->segment.end : h->from, n = 0;
    struct buf rows, shared, packed, kept;
    struct slice rest;
    struct head part;

    buf_init(&rows, STORE_PLAIN_BYTES);
    buf_init(&packed, STORE_PLAIN_BYTES);
    buf_init(&kept, STORE_BLOCK_BYTES);
    buf_init(&shared, STORE_PLAIN_BYTES);
    (void)shelf_unpack(s->shelf, block, &rows);
    buf_add_slice(&kept, h->kept);
    for (uint64_t i = head_next_position(h, h->from); i < end; i = head_next_position(h, i + 1)) {
        uint64_t bit = i - h->from;
        if (bit / 8 < kept.n) {
            kept.p[bit / 8] = (char)((uint8_t)kept.p[bit / 8] & ~(1u << bit % 8));
        }
        n++;
    }
    rest = buf_slice(&rows);
    (void)segment_skip(&rest, n);
    rest = sharing_begin(s, rest, &shared);
    if (rest.n > 0) {
        store_make_block(s, rest, &packed);
    }
    if (store_split_block(buf_slice(&packed), &part, &block)) {
        part.from = kept.n > 0 ? h->from : end;
        part.to = h->to;
        part.kept = buf_slice(&kept);
        at = store_append(s, c, at, &part, block);
        sharing_attach(s, at, rest);
    } else {
        at = 0;
    }
    sharing_end(s);
    buf_deinit(&shared);
    buf_deinit(&rows);
    buf_deinit(&packed);
    buf_deinit(&kept);
    return at;
}

/* Rows that already have a key become blocks at once. */
static void segment_add_old_rows(struct store *s, struct copy *c, uint64_t at, struct slice rows)
{
    struct slice rest = rows, bytes;

    for (uint64_t n = 1; row_next(&rest, &bytes) == 1; n++) {
        if (rest.n == 0 || rows.n - rest.n >= STORE_BLOCK_BYTES) {
            (void)store_append_rows(s, c, at, slice_of(rows.p, rows.n - rest.n),
                                    c->segment.end + n);
            rows = rest;
            n = 0;
        }
    }
}

int piece_rows(const struct piece *p)
{
    struct slice rest = p->data, block;
    struct head h;
    uint64_t n;

    if (p->is_block) {
        return store_split_block(p->data, &h, &block) &&
                       (h.kept.n > 0 ? h.n <= p->to - p->from : h.n == p->to - p->from)
                   ? (int)h.n
                   : Q_EPROTO;
    }
    n = segment_skip(&rest, UINT64_MAX);
    return rest.n == 0 && n == p->to - p->from && (n == 0 || p->after == p->from) ? (int)n
                                                                                  : Q_EPROTO;
}

static void segment_add_stored(struct store *s, struct copy *c, const struct piece *p,
                               struct retention *rules)
{
    struct slice block, rows = p->data;
    uint64_t at = 0;
    struct head h;

    store_begin(s);
    if (c->n_open > 0) {
        (void)store_seal(s);
    }
    if (p->is_block && store_split_block(p->data, &h, &block)) {
        h.from = p->from;
        h.to = p->to;
        at = p->from < c->segment.end || p->has_long_texts
                 ? segment_add_rest(s, c, p->at, &h, block)
                 : store_append(s, c, p->at, &h, block);
    } else if (rows.n > 0) {
        (void)segment_skip(&rows, c->segment.end - p->from);
        segment_add_old_rows(s, c, p->at, rows);
    }
    if (c->segment.end < p->to) {
        c->segment.end = p->to;
        segment_save(s, c);
    }
    if (store_commit(s) == 0 && at != 0 && rules != NULL) {
        sweep_one(s, rules, at);
    }
}

int segment_append(struct store *s, const struct piece *p, struct retention *rules)
{
    const struct segment *g = segment_find(s, p->id);
    uint64_t end = g != NULL ? g->end : 0;
    struct slice rows = p->data;
    int n = piece_rows(p);
    struct copy *c;

    if (n < 0 || p->after > end) {
        return n < 0 ? n : Q_ECONFLICT;
    }
    if (p->to <= end) {
        return 0;
    }
    n = (uint64_t)n > p->to - end ? (int)(p->to - end) : n;
    c = store_copy(s, p->id);
    if (g == NULL) {
        segment_set_regions(&c->segment, p->regions);
        c->segment.purged = p->purged;
        store_begin(s);
        segment_save(s, c);
        (void)store_commit(s);
    }
    if (!p->is_block && p->at == 0 && rows.n > 0) {
        struct buf shared;
        buf_init(&shared, STORE_PLAIN_BYTES);
        (void)segment_skip(&rows, end - p->from);
        (void)store_add_rows(s, c, sharing_begin(s, rows, &shared));
        sharing_end(s);
        buf_deinit(&shared);
    } else {
        segment_add_stored(s, c, p, rules);
    }
    return s->failed ? Q_EIO : n;
}

/* --- reading --- */

static void segment_join(struct slice head, struct slice block, struct buf *out)
{
    buf_add_u32le(out, (uint32_t)head.n);
    buf_add_slice(out, head);
    buf_add_u32le(out, (uint32_t)block.n);
    buf_add_slice(out, block);
}

/* Writes the block at @at as the piece after *@p. A damaged block becomes a hole, so that the rest
 * of the segment can still be copied. */
static int segment_read_block(struct store *s, uint64_t at, struct piece *p, struct buf *out)
{
    struct buf head, block, data;
    struct head h = {.n = 0};
    int rv;

    buf_init(&head, HEAD_BYTES_MAX);
    buf_init(&block, STORE_PLAIN_BYTES);
    buf_init(&data, STORE_PLAIN_BYTES);
    rv = shelf_packed(s->shelf, at, &block, NULL);
    if (rv == 0 && blocks_head(s, at, &head, &h)) {
        segment_join(buf_slice(&head), buf_slice(&block), &data);
        p->after = p->to < h.from ? p->to : h.from;
        p->from = h.from;
        p->to = h.to;
        p->at = at;
        p->data = buf_slice(&data);
        piece_write(p, out);
    } else if (rv != Q_EIO) {
        LOG_WARN("a damaged block of records is left out of a copy", LOG_U64("segment", p->id));
    }
    buf_deinit(&head);
    buf_deinit(&block);
    buf_deinit(&data);
    return rv == Q_EIO ? rv : 0;
}

struct selection { /* Whole rows of a block, for one piece. */
    struct buf rows, kept;
    uint64_t from, to;
};

/* Takes the @rows of the block @h from position x->from on, while they compress to about @bytes. */
static void segment_select(struct store *s, const struct head *h, struct slice rows, size_t bytes,
                           struct selection *x)
{
    uint64_t position = h->from, added = 0;
    struct slice one;

    x->to = h->to;
    for (; row_next(&rows, &one) == 1; position++) {
        const size_t before = x->rows.n;
        uint64_t bit;
        position = head_next_position(h, position);
        if (position < x->from) {
            continue;
        }
        added += sharing_add_whole(s, one, &x->rows);
        if (before > 0 && (x->rows.n > PIECE_PLAIN_BYTES || added > bytes)) {
            x->rows.n = before;
            x->to = position;
            return;
        }
        for (bit = position - x->from; x->kept.n <= bit / 8;) {
            buf_add_u8(&x->kept, 0);
        }
        x->kept.p[bit / 8] = (char)((uint8_t)x->kept.p[bit / 8] | 1u << bit % 8);
    }
}

static void segment_write_selection(struct store *s, const struct selection *x, struct piece *p,
                                    struct buf *out)
{
    struct buf made, head, data;
    struct slice block;
    struct head h;

    buf_init(&made, STORE_PLAIN_BYTES);
    buf_init(&head, HEAD_BYTES_MAX);
    buf_init(&data, STORE_PLAIN_BYTES);
    store_make_block(s, buf_slice(&x->rows), &made);
    ASSERT(store_split_block(buf_slice(&made), &h, &block));
    h.segment = p->id;
    h.from = p->from = x->from;
    h.to = p->to = x->to;
    h.kept = buf_slice(&x->kept);
    head_write(&h, &head);
    segment_join(buf_slice(&head), block, &data);
    p->data = buf_slice(&data);
    p->has_long_texts = true;
    piece_write(p, out);
    p->has_long_texts = false;
    buf_deinit(&made);
    buf_deinit(&head);
    buf_deinit(&data);
}

/* Does the same for a block with references. Its whole rows may need several pieces, of which
 * this writes the next. Returns 1 if it did. */
static int segment_read_shared(struct store *s, uint64_t at, size_t bytes, struct piece *p,
                               struct buf *out)
{
    struct selection x = {.from = 0};
    struct buf head, rows;
    struct head h;
    int rv;

    buf_init(&head, HEAD_BYTES_MAX);
    buf_init(&rows, STORE_PLAIN_BYTES);
    buf_init(&x.rows, STORE_PLAIN_BYTES);
    buf_init(&x.kept, STORE_PLAIN_BYTES);
    rv = shelf_block(s->shelf, at, &rows, NULL);
    if (rv == 0 && blocks_head(s, at, &head, &h)) {
        x.from = p->to > h.from ? p->to : h.from;
        segment_select(s, &h, buf_slice(&rows), bytes, &x);
    } else if (rv != Q_EIO) {
        LOG_WARN("a damaged block of records is left out of a copy", LOG_U64("segment", p->id));
    }
    if (x.rows.n > 0) {
        p->after = p->to;
        p->at = at;
        segment_write_selection(s, &x, p, out);
        rv = 1;
    }
    buf_deinit(&head);
    buf_deinit(&rows);
    buf_deinit(&x.rows);
    buf_deinit(&x.kept);
    return rv == Q_EIO || rv == 1 ? rv : 0;
}

int segment_read(struct store *s, uint64_t id, uint64_t after, size_t bytes, struct buf *out)
{
    struct copy *c = id != 0 ? strmap_get(&s->copies, store_id_key(&id)) : NULL;
    struct piece p = {.id = id, .to = after, .is_block = true};
    int rv;

    if (c == NULL) {
        return Q_ENOTFOUND;
    }
    rv = c->n_open > 0 ? store_seal(s) : 0;
    p.regions = c->segment.regions;
    p.purged = c->segment.purged;
    for (size_t i = blocks_find(s, c->first_at);
         rv == 0 && out->n < bytes && i < s->n_blocks && s->blocks[i].at <= c->last_at; i++) {
        const struct store_block *b = &s->blocks[i];
        if (b->copy == c && b->to > p.to) {
            rv = b->has_refs ? segment_read_shared(s, b->at, bytes, &p, out)
                             : segment_read_block(s, b->at, &p, out);
        }
    }
    if (rv == 1) { /* The caller asks again, so that one call is never much work. */
        return 0;
    }
    if (rv == 0 && out->n < bytes && p.to < c->segment.end) { /* The rest is holes. */
        p = (struct piece){id, p.regions, p.to, c->segment.end, c->segment.end, .purged = p.purged};
        piece_write(&p, out);
    }
    return rv;
}

uint64_t store_next_loose(struct store *s, uint64_t after, struct buf *rows)
{
    const struct copy *c = store_copy(s, 0);

    if (c->n_open > 0 && store_seal(s) != 0) {
        return 0;
    }
    for (size_t i = blocks_find(s, after + 1); i < s->n_blocks && s->blocks[i].at <= c->last_at;
         i++) {
        if (s->blocks[i].copy == c) {
            return shelf_block(s->shelf, s->blocks[i].at, rows, NULL) != Q_EIO ? s->blocks[i].at
                                                                               : 0;
        }
    }
    return 0;
}

int store_visit(struct store *s, const struct store_visitor *v)
{
    size_t n;
    const struct run *runs = store_runs(s, &n);
    struct buf rows;
    int rv = 0;

    for (size_t i = 0; i < n; i++) {
        const struct segment *g = &runs[i].copy->segment;
        if (runs[i].bytes > 0) {
            v->visit(v->arg, g, g->end, slice_of(s->open.p + runs[i].at, runs[i].bytes));
        }
    }
    buf_init(&rows, STORE_PLAIN_BYTES);
    for (size_t i = 0; i < s->n_blocks && rv != Q_EIO; i++) {
        const struct store_block *b = &s->blocks[i];
        if (v->wants(v->arg, b->oldest_us, b->newest_us)) {
            buf_clear(&rows);
            rv = shelf_block(s->shelf, b->at, &rows, NULL);
            v->visit(v->arg, &b->copy->segment, b->to, buf_slice(&rows));
        }
    }
    buf_deinit(&rows);
    return rv == Q_EIO ? rv : 0;
}
