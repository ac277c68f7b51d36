#include "node/llm/dialect/body_edit.h"

#include "base/thresholds.h"
#include "node/llm/dialect/outline.h"
#include "node/llm/dialect/skeleton.h"

struct slice body_edit_init_gaps(struct body_edit *e, const struct chat_scan *s)
{
    e->index = chat_scan_index(s, e->gaps.body);
    jsongaps_outline(&e->gaps, &e->outline);
    buf_init(&e->out, INT32_MAX);
    buf_init(&e->valid, SIZE_MAX / 2);
    return buf_slice(&e->outline);
}

struct slice body_edit_init(struct body_edit *e, const struct chat_scan *s,
                            const struct chunkq *body, enum body_edit_scope scope)
{
    if (body->n_bytes < THRESHOLD_INDEX_BYTES) {
        jsongaps_init(&e->gaps, body, SLICE(""));
    } else if (scope == BODY_EDIT_MESSAGES) {
        skeleton_gap_tails(&e->gaps, s, body, true);
    } else {
        skeleton_gap_messages(&e->gaps, s, body);
    }
    return body_edit_init_gaps(e, s);
}

void body_edit_deinit(struct body_edit *e)
{
    jsongaps_deinit(&e->gaps);
    buf_deinit(&e->outline);
    buf_deinit(&e->out);
    buf_deinit(&e->valid);
}

void body_edit_finish(struct body_edit *e, struct chunkq *ret)
{
    chunkq_init(ret);
    jsongaps_restore(&e->gaps, buf_slice(&e->out), ret);
    if (e->index != NULL) {
        jsongaps_map_texts(&e->gaps, e->index, &e->valid);
    }
}

static void edit_feed(struct chat_scan *s, struct chunk_cursor *c, size_t at, size_t end,
                      bool is_valid)
{
    while (at < end) {
        const struct slice piece = chunk_cursor_piece(c, at, end);
        if (is_valid) {
            chat_scan_feed_text(s, piece);
        } else {
            (void)chat_scan_feed(s, piece.p, piece.n);
        }
        at += piece.n;
    }
}

void body_edit_scan(const struct body_edit *e, const struct chunkq *body, struct chat_scan *s)
{
    const struct jsongaps_range *valid = e != NULL ? (const void *)e->valid.p : NULL;
    struct chunk_cursor c = chunk_cursor_of(body);
    size_t at = 0;

    for (size_t i = 0; valid != NULL && i < e->valid.n / sizeof *valid; i++) {
        edit_feed(s, &c, at, valid[i].at, false);
        edit_feed(s, &c, valid[i].at, valid[i].end, true);
        at = valid[i].end;
    }
    edit_feed(s, &c, at, body->n_bytes, false);
}
