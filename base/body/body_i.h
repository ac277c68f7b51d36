/* Inside the module, a struct body also serves as a cursor over the bytes [at_, end_). The here_
 * bytes at p_ are contiguous, and may extend beyond end_. Until is_measured_ is set, end_ is only a
 * limit. */
#ifndef BASE_BODY_BODY_I_H_
#define BASE_BODY_BODY_I_H_

#include "base/body/bulk.h"
#include "base/body/jsongaps.h"

/* Moves @c to the offset @at, which does not precede it. */
static inline void body_seek(struct body *c, size_t at)
{
    size_t n = at - c->at_;

    c->at_ = at;
    while (n >= c->here_) {
        if (c->chunk_ == NULL || c->chunk_->next == NULL) {
            c->here_ = 0;
            return;
        }
        n -= c->here_;
        c->chunk_ = c->chunk_->next;
        c->p_ = c->chunk_->p;
        c->here_ = c->chunk_->n;
    }
    c->p_ += n;
    c->here_ -= n;
}

/* Returns the contiguous bytes at @c, which are empty only at its end. */
static inline struct slice body_piece(const struct body *c)
{
    const size_t left = c->end_ - c->at_;

    return slice_of(c->p_, left < c->here_ ? left : c->here_);
}

/* Returns the bytes [@at, @end), which do not precede @c. */
static inline struct body body_range(const struct body *c, size_t at, size_t end)
{
    struct body v = *c;

    body_seek(&v, at);
    v.end_ = end;
    v.is_root_ = false;
    v.is_measured_ = true;
    return v;
}

static inline const struct jsonindex_item *body_item(const struct body_parts *p, size_t i)
{
    size_t n;

    return jsonindex_items(p->member_.index_, &n) + p->first_ + i;
}

/* Appends the text of @c, which lies inside a string. */
void body_add_unescaped(struct body c, struct buf *out);
/* Returns the value of the member whose key ends at @c. It is absent if no colon follows. */
struct body body_after_key(struct body c);
/* Returns the position of the first item of @x that does not start before @at. */
size_t body_first_item(const struct jsonindex *x, size_t at);

/* abridge.c: the skeleton of a scanned body is its text with BODY_STRUCTURE. The index keeps it. */
struct slice body_skeleton(struct body whole);
void body_gap_tails(struct jsongaps *g, const struct jsonindex *x, bool of_media);

#endif /* BASE_BODY_BODY_I_H_ */
