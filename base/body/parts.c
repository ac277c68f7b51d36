/* What the index of a scanned body offers: its parts and their digests, and a copy of both. */
#include "base/body/body_i.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/thresholds.h"

#define PARTS_GARBLED_BYTES 12 /* What a cut pair of surrogates can leave. */

bool body_is_scanned(struct body whole)
{
    return whole.index_ != NULL;
}

bool body_is_bulky(struct body whole)
{
    return whole.index_ != NULL && whole.end_ >= THRESHOLD_INDEX_BYTES;
}

/* Returns the offset after the string @v. The index has the long ones. */
static size_t parts_string_end(struct body v)
{
    size_t n = 0;
    const struct jsonindex_text *texts = v.index_ != NULL ? jsonindex_texts(v.index_, &n) : NULL;

    while (n > 0 && texts[n - 1].at > v.at_) {
        n--;
    }
    return n > 0 && texts[n - 1].at == v.at_ ? texts[n - 1].end : v.at_ + body_size(v);
}

/* No escape is open after a byte that is not a backslash, except for digits, which read as text.
 * Escapes shrink, so the next try starts earlier if too little is left. */
void body_string_tail(struct body v, size_t bytes, struct buf *out)
{
    const size_t wanted = bytes + PARTS_GARBLED_BYTES, before = out->n;
    size_t end;

    if (body_type(v) != BODY_STRING) {
        return;
    }
    end = parts_string_end(v);
    for (size_t back = wanted + wanted / 4;; back *= 2) {
        const bool is_all = end - v.at_ <= back;
        struct body c = body_range(&v, is_all ? v.at_ : end - back, end);

        for (char byte = '\\'; byte == '\\' && c.at_ < end; body_seek(&c, c.at_ + 1)) {
            byte = c.p_[0];
        }
        out->n = before;
        body_add_unescaped(c, out);
        if (is_all || out->full || out->n - before >= wanted) {
            return;
        }
    }
}

struct body body_inside(struct body v, size_t offset)
{
    if (offset >= v.end_ - v.at_) {
        return (struct body){0};
    }
    body_seek(&v, v.at_ + offset);
    v.is_root_ = v.is_measured_ = false;
    return v;
}

const char *body_peek(struct body *v, size_t at, size_t n, char *space)
{
    ASSERT(at >= v->at_ && at + n <= v->end_);
    body_seek(v, at);
    if (n <= v->here_) {
        return v->p_;
    }
    for (struct body c = body_range(v, at, at + n); c.at_ < c.end_;) {
        const struct slice piece = body_piece(&c);
        memcpy(space + (c.at_ - at), piece.p, piece.n);
        body_seek(&c, c.at_ + piece.n);
    }
    return space;
}

/* --- clones --- */

static void parts_copy_list(struct buf *to, const struct buf *from)
{
    buf_init(to, from->cap);
    buf_add_slice(to, buf_slice(from));
    to->full = from->full;
}

struct body body_clone(struct body whole, struct chunkq *bytes)
{
    const struct jsonindex *x = whole.index_;
    struct jsonindex *copy = x != NULL ? mem_dup(x, sizeof *x) : NULL;
    struct body clone;

    ASSERT(whole.is_root_ && chunkq_empty(bytes));
    body_share_json(whole, bytes);
    if (x != NULL) {
        parts_copy_list(&copy->members, &x->members);
        parts_copy_list(&copy->items, &x->items);
        parts_copy_list(&copy->texts, &x->texts);
        parts_copy_list(&copy->digests, &x->digests);
        buf_init(&copy->skeleton, x->skeleton.cap);
        buf_init(&copy->cuts, x->cuts.cap);
    }
    clone = body_of_chunks(bytes);
    clone.index_ = copy;
    return clone;
}

void body_clone_free(struct body clone)
{
    if (clone.index_ != NULL) {
        jsonindex_deinit(clone.index_);
        mem_free(clone.index_);
    }
}

/* --- parts --- */

void body_parts_init(struct body_parts *p, struct body member)
{
    p->member_ = p->cursor_ = body_range(&member, member.at_, member.at_ + body_size(member));
    p->first_ = p->n = 0;
    if (member.index_ != NULL) {
        p->first_ = body_first_item(member.index_, member.at_);
        p->n = body_first_item(member.index_, p->member_.end_) - p->first_;
    }
}

/* The cursor makes a walk over all parts linear in the number of chunks. */
static inline struct body parts_range(struct body_parts *p, size_t at, size_t end)
{
    if (at < p->cursor_.at_) {
        p->cursor_ = p->member_;
    }
    body_seek(&p->cursor_, at);
    return body_range(&p->cursor_, at, end);
}

struct body body_part(struct body_parts *p, size_t i)
{
    return parts_range(p, body_item(p, i)->at, body_item(p, i)->end);
}

struct slice body_last_message(const struct body *whole, struct slice *ret_end)
{
    const struct jsonindex *x = whole->index_;
    const struct jsonindex_item *last;
    struct body c = *whole;
    struct slice start;
    size_t n, end;

    if (x == NULL || !x->has_messages) {
        return SLICE("");
    }
    last = jsonindex_items(x, &n);
    end = n > 0 && last[n - 1].at < x->messages.end ? n : body_first_item(x, x->messages.end);
    if (end == 0 || last[end - 1].end + 1 != x->messages.end) {
        return SLICE("");
    }
    last += end - 1;
    body_seek(&c, last->at);
    c.end_ = last->end;
    for (*ret_end = start = body_piece(&c); c.at_ + ret_end->n < c.end_;
         *ret_end = body_piece(&c)) {
        body_seek(&c, c.at_ + ret_end->n);
    }
    return start;
}

size_t body_part_size(const struct body_parts *p, size_t i)
{
    return body_item(p, i)->end - body_item(p, i)->at;
}

size_t body_part_no(const struct body_parts *p, size_t i)
{
    return body_item(p, i)->no;
}

struct body body_part_type(struct body_parts *p, size_t i)
{
    const struct jsonindex_item *item = body_item(p, i);
    const struct body part = parts_range(p, item->at, item->end);

    if (part.p_[0] != '{' || item->type_at == UINT32_MAX) {
        return body_of_text(SLICE("null"));
    }
    return item->type_at > 0 ? body_after_key(body_range(&part, item->type_at, item->end))
                             : (struct body){0};
}

void body_parts_add_before(struct body_parts *p, size_t i, struct buf *out)
{
    const size_t at = i > 0 ? body_item(p, i - 1)->end : p->member_.at_;
    const size_t end = i < p->n ? body_item(p, i)->at : p->member_.end_;

    if (at < p->cursor_.at_) {
        p->cursor_ = p->member_;
    }
    body_seek(&p->cursor_, at);
    if (end - at <= p->cursor_.here_) { /* It is usually a comma. */
        buf_add(out, p->cursor_.p_, end - at);
    } else {
        body_add_json(body_range(&p->cursor_, at, end), out);
    }
}

/* --- digests --- */

struct bulk_hash *body_hash_new(const uint8_t key[BODY_DIGEST_KEY_BYTES])
{
    return crypto_bulk_hash_new(
        crypto_sip_id(key + SIP_KEY_BYTES, (const uint64_t[2]){0}, SLICE("message digests")));
}

void body_hash(struct body whole, const uint8_t key[BODY_DIGEST_KEY_BYTES])
{
    struct jsonindex *x = whole.index_;
    size_t n;
    const struct jsonindex_item *items = jsonindex_items(x, &n);
    uint8_t digest[BODY_DIGEST_BYTES];
    struct bulk_hash *g;

    if (x->digests.n == n * BODY_DIGEST_BYTES) {
        return;
    }
    g = body_hash_new(key);
    for (size_t i = 0; i < n; i++) {
        body_seek(&whole, items[i].at);
        for (whole.end_ = items[i].end; whole.at_ < whole.end_;) {
            const struct slice piece = body_piece(&whole);
            crypto_bulk_hash_add(g, piece);
            body_seek(&whole, whole.at_ + piece.n);
        }
        crypto_bulk_hash_end(g, digest);
        buf_add(&x->digests, digest, sizeof digest);
    }
    crypto_bulk_hash_free(g);
}

bool body_is_hashed(struct body whole)
{
    return whole.index_ != NULL && whole.index_->digests.n > 0;
}

void body_adopt_hashes(struct body whole, struct body clone)
{
    if (whole.index_ != NULL && !body_is_hashed(whole)) {
        buf_add_slice(&whole.index_->digests, buf_slice(&clone.index_->digests));
    }
}

const char *body_parts_digests(const struct body_parts *p)
{
    return p->n > 0 ? p->member_.index_->digests.p + p->first_ * BODY_DIGEST_BYTES : NULL;
}
