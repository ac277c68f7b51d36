/* Reads the store in the order of its keys, for an archive. */
#include "node/telemetry/store/store_i.h"

/* Consumes @rows and appends them whole, until @out has @bytes. Returns how many it took. */
static uint64_t follow_rows(struct store *s, struct slice *rows, size_t bytes, struct buf *out)
{
    struct slice one;
    struct row r;
    uint64_t n = 0;

    for (; out->n < bytes && row_next(rows, &one) == 1; n++) {
        if (erasures_last(s->erasures) == 0 || row_read(one, &r) != 0 ||
            !erasures_cover(s->erasures, &r)) {
            (void)sharing_add_whole(s, one, out);
        }
    }
    return n;
}

/* Returns @rows without those that were read while they were the open rows of @generation. */
static struct slice follow_unread(const struct store_cursor *c, struct slice rows,
                                  uint64_t generation)
{
    size_t offset = c->edits == generation ? c->offset : 0;

    return offset < rows.n ? slice_of(rows.p + offset, rows.n - offset) : SLICE("");
}

/* A block with references can stand for gigabytes, so it is read in parts. */
static void follow_block(struct store *s, const struct store_block *b, struct store_cursor *c,
                         size_t bytes, struct buf *out)
{
    struct slice rest = SLICE(""), one;
    struct buf rows;

    buf_init(&rows, STORE_PLAIN_BYTES);
    if (shelf_block(s->shelf, b->at, &rows, NULL) == 0) {
        rest = follow_unread(c, buf_slice(&rows), b->generation);
    }
    if (c->part_at != b->at || c->part_n != b->n + b->generation) {
        c->part_at = b->at;
        c->part_n = b->n + b->generation; /* It changes when the block is rewritten. */
        c->part_read = 0;
    }
    for (uint64_t i = 0; i < c->part_read; i++) {
        (void)row_next(&rest, &one);
    }
    c->part_read += follow_rows(s, &rest, b->has_refs ? bytes : SIZE_MAX, out);
    c->at = row_next(&rest, &one) == 1 ? c->at : b->at;
    buf_deinit(&rows);
}

void store_follow(struct store *s, struct store_cursor *c, size_t bytes, struct buf *out)
{
    struct slice rest;

    for (size_t i = blocks_find(s, c->at + 1); i < s->n_blocks && out->n < bytes; i++) {
        follow_block(s, &s->blocks[i], c, bytes, out);
    }
    if (out->n < bytes) {
        rest = follow_unread(c, buf_slice(&s->open), s->generation);
        (void)follow_rows(s, &rest, s->open_refs.n > 0 ? bytes : SIZE_MAX, out);
        *c = (struct store_cursor){
            .at = s->last_at, .offset = s->open.n - rest.n, .edits = s->generation};
    }
}

void store_followed(struct store *s, uint64_t at)
{
    s->followed_at = at;
}
