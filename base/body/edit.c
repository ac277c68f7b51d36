/* Edits. A placeholder is the marker of a gap (jsongaps.h), and `text` is the outline. */
#include "base/body/body_i.h"
#include "base/body/jsonscan_i.h"
#include "base/check.h"
#include "base/mem.h"

/* A marker's suffix in JSON, and in a parsed string. */
#define EDIT_SUFFIX_JSON "\\t"
#define EDIT_SUFFIX      "\t"

struct body_draft {
    struct body whole;
    struct jsongaps gaps;
    struct buf outline;
    size_t saved;         /* How much shorter omitted values have made the text; it may wrap. */
    struct buf valid;     /* Where the new body has text that need not be scanned again. */
    struct block *sealed; /* Holds what was in `out`, without its spare room. */
    size_t sealed_bytes;
};

void body_edit_init(struct body_edit *e, struct body whole)
{
    struct body_draft *d = mem_alloc(sizeof *d);
    static const struct chunkq none;

    ASSERT(whole.is_root_);
    *e = (struct body_edit){.draft_ = d};
    buf_init(&e->out, INT32_MAX);
    d->whole = whole;
    d->saved = 0;
    d->sealed = NULL;
    jsongaps_init(&d->gaps, whole.chunks_ != NULL ? whole.chunks_ : &none);
    buf_init(&d->outline, 0);
    buf_init(&d->valid, SIZE_MAX / 2);
}

void body_edit_deinit(struct body_edit *e)
{
    struct body_draft *d = e->draft_;

    if (d != NULL) {
        jsongaps_deinit(&d->gaps);
        buf_deinit(&d->outline);
        buf_deinit(&d->valid);
        block_unref(d->sealed);
        mem_free(d);
        buf_deinit(&e->out);
        e->draft_ = NULL;
    }
}

/* --- omitting --- */

static void edit_omit(struct body_draft *d, size_t at, size_t end)
{
    jsongaps_add(&d->gaps, at, end);
    d->saved += end - at - jsongaps_marker_bytes(&d->gaps);
}

void body_edit_omit(struct body_edit *e, struct body v)
{
    edit_omit(e->draft_, v.at_, v.at_ + body_size(v));
}

void body_edit_omit_parts(struct body_edit *e, const struct body_parts *p, size_t first, size_t end)
{
    edit_omit(e->draft_, body_item(p, first)->at, body_item(p, end - 1)->end);
}

size_t body_edit_part_offset(const struct body_edit *e, const struct body_parts *p, size_t i)
{
    return body_item(p, i)->at - e->draft_->saved;
}

void body_edit_omit_tails(struct body_edit *e, bool of_media)
{
    if (e->draft_->whole.index_ != NULL) {
        body_gap_tails(&e->draft_->gaps, e->draft_->whole.index_, of_media);
    }
}

void body_edit_omit_middles(struct body_edit *e,
                            size_t (*head)(const void *arg, const struct body_long_string *s),
                            const void *arg)
{
    struct body_draft *d = e->draft_;
    struct chunk_cursor c = chunk_cursor_of(d->gaps.body);
    size_t n = 0;
    const struct jsonindex_text *texts =
        d->whole.index_ != NULL ? jsonindex_texts(d->whole.index_, &n) : NULL;
    struct body_long_string s = {.value = body_range(&d->whole, 0, 0)};

    d->gaps.suffix = SLICE(EDIT_SUFFIX_JSON);
    for (size_t i = 0; i < n; i++) {
        char space[JSONGAPS_KEY_BYTES];
        size_t bytes;
        s.key = jsongaps_key_of(&c, texts[i], space);
        s.depth = texts[i].depth;
        s.value.end_ = texts[i].end;
        body_seek(&s.value, texts[i].at);
        bytes = head(arg, &s);
        if (bytes > 0) {
            jsongaps_add_middle(&d->gaps, texts[i], bytes);
        }
    }
}

static void edit_omit_messages(struct body_draft *d)
{
    const struct jsonindex *x = d->whole.index_;

    if (x != NULL && x->has_messages) {
        edit_omit(d, x->messages.at + 1, x->messages.end - 1);
    }
}

/* --- the text --- */

size_t body_edit_size(const struct body_edit *e)
{
    const struct body_draft *d = e->draft_;

    return jsongaps_outline_offset(&d->gaps, d->whole.end_);
}

void body_edit_write_to(const struct body_edit *e, struct buf *ret)
{
    ASSERT(e->draft_->whole.chunks_ != NULL);
    jsongaps_outline(&e->draft_->gaps, ret);
}

struct slice body_edit_write(struct body_edit *e)
{
    struct body_draft *d = e->draft_;

    if (d->whole.chunks_ == NULL) {
        return e->text = body_text(d->whole, BODY_WHOLE, NULL);
    }
    buf_deinit(&d->outline);
    body_edit_write_to(e, &d->outline);
    return e->text = buf_slice(&d->outline);
}

struct slice body_edit_begin(struct body_edit *e, struct body whole, enum body_scope scope)
{
    body_edit_init(e, whole);
    if (scope == BODY_STRUCTURE) {
        body_edit_omit_tails(e, true);
    } else if (scope == BODY_SETTINGS) {
        edit_omit_messages(e->draft_);
    }
    return body_edit_write(e);
}

/* --- placeholders --- */

size_t body_edit_count(const struct body_edit *e)
{
    size_t n;

    (void)jsongaps_list(&e->draft_->gaps, &n);
    return n;
}

static struct jsongap *edit_gap(const struct body_edit *e, size_t no)
{
    size_t n;

    return jsongaps_list(&e->draft_->gaps, &n) + no;
}

struct body body_edit_omitted(const struct body_edit *e, size_t no)
{
    const struct jsongap *gap = edit_gap(e, no);
    const struct chunk *chunk = gap->cursor.chunk;

    return body_range(
        &(struct body){.p_ = chunk->p, .here_ = chunk->n, .at_ = gap->cursor.at, .chunk_ = chunk},
        gap->at, gap->end);
}

bool body_edit_keep(struct body_edit *e, size_t no)
{
    const bool was_omitted = !edit_gap(e, no)->filled;

    edit_gap(e, no)->filled = true;
    return was_omitted;
}

size_t body_edit_next(const struct body_edit *e, struct slice *rest, struct slice *ret_before)
{
    const struct jsongap *gap = jsongaps_next(&e->draft_->gaps, rest, ret_before);

    return gap != NULL ? (size_t)(gap - edit_gap(e, 0)) : BODY_NO_PLACEHOLDER;
}

bool body_edit_is_in_text(struct slice rest)
{
    return slice_starts(rest, SLICE(EDIT_SUFFIX));
}

void body_edit_add_string(const struct body_edit *e, struct slice string, struct buf *out)
{
    struct slice before;
    size_t no;

    while ((no = body_edit_next(e, &string, &before)) != BODY_NO_PLACEHOLDER) {
        buf_add_slice(out, before);
        body_add_unescaped(body_edit_omitted(e, no), out);
        if (e->draft_->gaps.suffix.n > 0) {
            ASSERT(body_edit_is_in_text(string));
            string = slice_of(string.p + 1, string.n - 1);
        }
    }
    buf_add_slice(out, before);
}

/* --- the result --- */

void body_edit_replace(struct body_edit *e, struct body v, struct slice json)
{
    ASSERT(v.at_ >= e->copied_ && v.at_ < v.end_ && v.end_ <= e->text.n);
    buf_add(&e->out, e->text.p + e->copied_, v.at_ - e->copied_);
    buf_add_slice(&e->out, json);
    e->copied_ = v.at_ + body_size(v);
}

void body_edit_restore(struct body_edit *e, struct slice json, struct chunkq *out)
{
    jsongaps_restore(&e->draft_->gaps, json, out);
}

void body_edit_finish(struct body_edit *e, struct chunkq *ret)
{
    struct body_draft *d = e->draft_;

    chunkq_init(ret);
    if (d->sealed != NULL) {
        jsongaps_join(&d->gaps, d->sealed, slice_of(d->sealed->data, d->sealed_bytes), ret);
        return;
    }
    if (e->copied_ > 0) {
        buf_add(&e->out, e->text.p + e->copied_, e->text.n - e->copied_);
        e->copied_ = e->text.n;
    }
    jsongaps_restore(&d->gaps, buf_slice(&e->out), ret);
    if (d->whole.index_ != NULL) {
        jsongaps_map_texts(&d->gaps, d->whole.index_, &d->valid);
    }
}

static void edit_feed(struct body *c, size_t end, bool is_valid, body_piece_cb cb, void *arg)
{
    for (c->end_ = end; c->at_ < end; body_seek(c, c->at_ + body_piece(c).n)) {
        cb(arg, body_piece(c), is_valid);
    }
}

struct edit_feeder {
    struct body rest;
    const struct jsongaps_range *valid;
    size_t n_valid;
    body_piece_cb cb;
    void *arg;
};

static struct edit_feeder edit_feeder_of(const struct body_edit *e, const struct chunkq *body,
                                         body_piece_cb cb, void *arg)
{
    struct edit_feeder f = {.rest = body_of_chunks(body), .cb = cb, .arg = arg};

    if (e != NULL) {
        f.valid = (const void *)e->draft_->valid.p;
        f.n_valid = e->draft_->valid.n / sizeof *f.valid;
    }
    return f;
}

/* @end does not lie in a valid range. */
static void edit_feed_to(struct edit_feeder *f, size_t end)
{
    for (; f->n_valid > 0 && f->valid->at < end; f->valid++, f->n_valid--) {
        if (f->valid->end > f->rest.at_) {
            edit_feed(&f->rest, f->valid->at, false, f->cb, f->arg);
            edit_feed(&f->rest, f->valid->end, true, f->cb, f->arg);
        }
    }
    edit_feed(&f->rest, end, false, f->cb, f->arg);
}

void body_edit_feed(const struct body_edit *e, const struct chunkq *body, body_piece_cb cb,
                    void *arg)
{
    struct edit_feeder f = edit_feeder_of(e, body, cb, arg);

    edit_feed_to(&f, body->n_bytes);
}

static void edit_scan_piece(void *scan, struct slice piece, bool is_valid)
{
    if (!is_valid || !jsonscan_skip_text(scan, piece.n)) {
        (void)jsonscan_feed(scan, piece.p, piece.n);
    }
}

void jsonscan_feed_edit(struct jsonscan *s, const struct jsonscan *before,
                        const struct body_edit *e, const struct chunkq *body)
{
    const struct jsongaps *g = &e->draft_->gaps;
    const struct jsongaps_place *places = (const void *)g->found.p;
    const struct jsonindex *x = e->draft_->whole.index_;
    const size_t n_places = before != NULL && x == &before->index ? g->found.n / sizeof *places : 0;
    struct edit_feeder f = edit_feeder_of(e, body, edit_scan_piece, s);
    size_t n, growth = 0; /* This and the shift may wrap around. */

    for (size_t i = 0; i < n_places; i++) {
        const struct jsongap *gap = places[i].gap;
        const struct jsonindex_item *items = jsonindex_items(x, &n);
        const size_t shift = places[i].at + growth - gap->at;
        const size_t first = body_first_item(x, gap->at);

        /* A gap has either whole values or a part of one string. */
        if (first < n && items[first].at < gap->end) {
            edit_feed_to(&f, items[first].at + shift);
            if (jsonscan_skip_items(s, before, first, body_first_item(x, gap->end))) {
                body_seek(&f.rest, s->at);
            }
        }
        growth += gap->end - gap->at - jsongaps_marker_bytes(g);
    }
    edit_feed_to(&f, body->n_bytes);
}

bool body_edit_is_intact(struct body_edit *e)
{
    return jsongaps_find(&e->draft_->gaps, buf_slice(&e->out));
}

struct edit_sink {
    body_piece_cb cb;
    void *arg;
};

static void edit_seal_piece(void *sink, struct block *block, struct slice piece)
{
    const struct edit_sink *s = sink;

    s->cb(s->arg, piece, block != NULL);
}

void body_edit_seal(struct body_edit *e, body_piece_cb cb, void *arg)
{
    struct body_draft *d = e->draft_;

    jsongaps_each(&d->gaps, buf_slice(&e->out), edit_seal_piece, &(struct edit_sink){cb, arg});
    d->sealed_bytes = e->out.n;
    d->sealed = block_take(&e->out);
}
