/* From feature level 7 on, long content is stored as chunks (storage/chunks.h), which a
 * team's rows on this node share. The row holds a reference instead. References never leave the
 * store: other nodes, backups and the archive get whole rows, and each store shares for itself.
 *
 * A reference is held by the open rows, and then by its block. Beside each such block is the list
 * of its references, so that a restart need not read the blocks. */
#include "base/jsonw.h"
#include "base/log.h"
#include "node/telemetry/store/foreign_lists.h"
#include "node/telemetry/store/store_i.h"

#define SHARING_BYTES_MIN (8u << 10) /* Shorter texts compress better together, in their block. */

/* --- writing --- */

/* Returns the end of `meta` from its first message on, or "". */
static struct slice sharing_meta_content(const struct row *r)
{
    const size_t at = (size_t)(r->flags >> ROW_META_CONTENT_SHIFT);

    return at > 0 && at < r->meta.n ? slice_of(r->meta.p + at, r->meta.n - at) : SLICE("");
}

static bool sharing_wants(struct slice bytes, struct row *ret)
{
    return bytes.n > SHARING_BYTES_MIN && row_read(bytes, ret) == 0 &&
           !ROW_IS_PERMANENT(ret->kind) &&
           (ret->input.n >= SHARING_BYTES_MIN || ret->output.n >= SHARING_BYTES_MIN ||
            ret->events.n + sharing_meta_content(ret).n >= SHARING_BYTES_MIN);
}

bool store_would_share(struct slice rows)
{
    struct slice bytes;
    struct row r;

    while (row_next(&rows, &bytes) == 1) {
        if (sharing_wants(bytes, &r)) {
            return true;
        }
    }
    return false;
}

/* Returns the length of the reference, which is appended to s->pinned. */
static size_t sharing_put(struct store *s, const struct row *r, struct slice text)
{
    const size_t at = s->pinned.n;

    chunks_put(s->chunks, r->team.n > 0 ? r->team : SLICE(""), text, &s->pinned);
    return s->pinned.n - at;
}

/* `events` gets two references: to the events, and to the end of `meta`. */
static void sharing_add_row(struct store *s, struct row *r, struct buf *out)
{
    const struct slice messages = sharing_meta_content(r);
    const size_t at = s->pinned.n;
    const size_t input = r->input.n >= SHARING_BYTES_MIN ? sharing_put(s, r, r->input) : 0;
    const size_t output = r->output.n >= SHARING_BYTES_MIN ? sharing_put(s, r, r->output) : 0;
    struct buf meta;

    buf_init(&meta, r->meta.n + 1);
    if (r->events.n + messages.n >= SHARING_BYTES_MIN) {
        size_t n = sharing_put(s, r, r->events);
        n += sharing_put(s, r, messages);
        r->events = slice_of(s->pinned.p + s->pinned.n - n, n);
        r->flags |= ROW_EVENTS_SHARED;
        buf_add(&meta, r->meta.p, r->meta.n - messages.n);
        if (messages.n > 0) {
            struct jsonw w;
            jsonw_resume(&w, &meta, true);
            jsonw_obj_end(&w);
        }
        r->meta = buf_slice(&meta);
    }
    r->input = input > 0 ? slice_of(s->pinned.p + at, input) : r->input;
    r->output = output > 0 ? slice_of(s->pinned.p + at + input, output) : r->output;
    r->flags |= (input > 0 ? ROW_INPUT_SHARED : 0) | (output > 0 ? ROW_OUTPUT_SHARED : 0);
    row_add(out, r);
    buf_deinit(&meta);
}

struct slice sharing_begin(struct store *s, struct slice rows, struct buf *out)
{
    struct slice bytes;
    struct row r;

    if (!store_would_share(rows)) {
        return rows;
    }
    store_begin(s);
    while (row_next(&rows, &bytes) == 1) {
        if (sharing_wants(bytes, &r)) {
            sharing_add_row(s, &r, out);
        } else {
            buf_add_u32le(out, (uint32_t)bytes.n);
            buf_add_slice(out, bytes);
        }
    }
    s->has_grown = true;
    (void)store_commit(s);
    return buf_slice(out);
}

void sharing_end(struct store *s)
{
    chunks_release(s->chunks, buf_slice(&s->pinned));
    buf_clear(&s->pinned);
}

uint64_t sharing_added_bytes(const struct row *r)
{
    return ((r->flags & ROW_INPUT_SHARED) != 0 ? chunks_added_bytes(r->input) : 0) +
           ((r->flags & ROW_OUTPUT_SHARED) != 0 ? chunks_added_bytes(r->output) : 0) +
           ((r->flags & ROW_EVENTS_SHARED) != 0 ? chunks_added_bytes(r->events) : 0);
}

/* --- holding --- */

void sharing_hold(struct store *s, const struct row *r, struct buf *refs)
{
    const size_t at = refs->n;

    if ((r->flags & ROW_SHARED) == 0) {
        return;
    }
    buf_add_slice(refs, (r->flags & ROW_INPUT_SHARED) != 0 ? r->input : SLICE(""));
    buf_add_slice(refs, (r->flags & ROW_OUTPUT_SHARED) != 0 ? r->output : SLICE(""));
    buf_add_slice(refs, (r->flags & ROW_EVENTS_SHARED) != 0 ? r->events : SLICE(""));
    if (refs->n > at) {
        chunks_hold(s->chunks, slice_of(refs->p + at, refs->n - at));
    }
}

void sharing_attach(struct store *s, uint64_t at, struct slice rows)
{
    struct store_block *b = blocks_get(s, at);
    struct buf refs, packed;
    struct slice bytes;
    struct row r;

    if (b == NULL || chunks_bytes(s->chunks) == 0) {
        return;
    }
    buf_init(&refs, STORE_PLAIN_BYTES);
    buf_init(&packed, STORE_PLAIN_BYTES);
    while (row_next(&rows, &bytes) == 1 && row_read(bytes, &r) == 0) {
        sharing_hold(s, &r, &refs);
    }
    b->has_refs = refs.n > 0;
    if (b->has_refs) {
        shelf_pack(s->shelf, buf_slice(&refs), &packed);
        shelf_put_extra(s->shelf, SHELF_REFERENCES, at, buf_slice(&packed));
    }
    buf_deinit(&refs);
    buf_deinit(&packed);
}

static void sharing_count(struct store *s, struct slice packed,
                          void (*count)(struct chunks *c, struct slice refs))
{
    struct buf refs;

    buf_init(&refs, STORE_PLAIN_BYTES);
    if (shelf_unpack(s->shelf, packed, &refs) == 0) {
        count(s->chunks, buf_slice(&refs));
    }
    buf_deinit(&refs);
}

/* If the list cannot be read, its chunks stay until the next start. */
void sharing_detach(struct store *s, const struct store_block *b)
{
    struct buf packed;

    if (!b->has_refs) {
        return;
    }
    buf_init(&packed, STORE_PLAIN_BYTES);
    if (shelf_extra(s->shelf, SHELF_REFERENCES, b->at, &packed) == 0) {
        sharing_count(s, buf_slice(&packed), chunks_release);
    }
    shelf_put_extra(s->shelf, SHELF_REFERENCES, b->at, SLICE(""));
    buf_deinit(&packed);
}

bool sharing_load(void *store, uint64_t at, struct slice packed)
{
    struct store_block *b = blocks_get(store, at);

    if (b != NULL) {
        b->has_refs = true;
        sharing_count(store, packed, chunks_hold);
    }
    return true;
}

/* --- reading --- */

/* Appends the text of a reference, and returns its length. */
static size_t sharing_get(struct store *s, struct row *r, struct slice ref, struct buf *out)
{
    const size_t at = out->n;

    if (ref.n > 0 && !chunks_get(s->chunks, ref, out)) {
        LOG_WARN("the content of a record is damaged and is left out");
        r->flags |= ROW_CUT;
        out->n = at;
    }
    return out->n - at;
}

/* Appends the whole `meta`, and returns its length, or 0 if the row has all of it. */
static size_t sharing_get_meta(struct store *s, struct row *r, struct slice ref, struct buf *out)
{
    const size_t at = out->n;

    buf_add(out, r->meta.p, r->meta.n - (r->meta.n > 0));
    return sharing_get(s, r, ref, out) > 0 ? out->n - at : 0;
}

void store_whole(struct store *s, struct row *r, struct buf *scratch)
{
    const bool has_input = (r->flags & ROW_INPUT_SHARED) != 0;
    const bool has_output = (r->flags & ROW_OUTPUT_SHARED) != 0;
    size_t input, output, events, meta;

    if ((r->flags & ROW_SHARED) == 0) {
        return;
    }
    buf_clear(scratch);
    (void)buf_reserve(scratch, 1);
    input = has_input ? sharing_get(s, r, r->input, scratch) : 0;
    output = has_output ? sharing_get(s, r, r->output, scratch) : 0;
    if ((r->flags & ROW_EVENTS_SHARED) != 0) {
        const struct slice first = chunks_first(r->events);
        events = sharing_get(s, r, first, scratch);
        meta = sharing_get_meta(s, r, slice_of(first.p + first.n, r->events.n - first.n), scratch);
        r->events = slice_of(scratch->p + input + output, events);
        r->meta = meta > 0 ? slice_of(r->events.p + events, meta) : r->meta;
    }
    r->input = has_input ? slice_of(scratch->p, input) : r->input;
    r->output = has_output ? slice_of(scratch->p + input, output) : r->output;
    r->flags &= ~(uint64_t)ROW_SHARED;
    foreign_lists_hide(r);
}

uint64_t sharing_add_whole(struct store *s, struct slice bytes, struct buf *out)
{
    struct buf scratch;
    uint64_t added;
    struct row r;

    if (row_read(bytes, &r) != 0 || (r.flags & ROW_SHARED) == 0) {
        buf_add_u32le(out, (uint32_t)bytes.n);
        buf_add_slice(out, bytes);
        return 0;
    }
    added = sharing_added_bytes(&r);
    buf_init(&scratch, ROW_LONG_BYTES_MAX);
    store_whole(s, &r, &scratch);
    row_add(out, &r);
    buf_deinit(&scratch);
    return added;
}
