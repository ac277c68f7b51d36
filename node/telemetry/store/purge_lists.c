/* Removes what foreign_lists.h describes from the blocks. Which of them have been checked is not
 * stored, because a block may come from an older node or a backup at any time. */
#include "node/telemetry/store/foreign_lists.h"
#include "node/telemetry/store/store_i.h"

struct purge_pass {
    struct store *store;
    uint64_t n;
};

void purge_lists_note(struct store *s, struct store_block *b, const struct head *h)
{
    b->may_have_lists = false;
    for (size_t i = 0; i < FOREIGN_LISTS_MODELS && !b->may_have_lists; i++) {
        const struct query q = {.terms = {{QUERY_TAG_model_asked, foreign_lists_models[i]},
                                          {QUERY_TAG_model, foreign_lists_models[i]}},
                                .n_terms = 2};
        b->may_have_lists = bloom_may_match(h->bloom, &q);
    }
    s->may_have_lists = s->may_have_lists || b->may_have_lists;
}

static bool purge_keeps(void *arg, struct row *r, struct slice bytes)
{
    struct purge_pass *p = arg;
    struct row whole = *r;
    struct buf scratch;

    (void)bytes;
    if (r->output.n == 0 || !foreign_lists_may_be_in(r)) {
        return true;
    }
    buf_init(&scratch, ROW_LONG_BYTES_MAX);
    store_whole(p->store, &whole, &scratch);
    foreign_lists_hide(&whole);
    if (whole.output.n == 0) {
        row_purge_content(r);
        p->n++;
    }
    buf_deinit(&scratch);
    return true;
}

static void purge_block(struct store *s, struct store_block *b)
{
    struct purge_pass p = {s, 0};
    const uint64_t at = b->at;
    struct copy *c = b->copy;

    store_begin(s);
    (void)store_thin(s, at, purge_keeps, &p);
    if (p.n > 0) {
        c->segment.purged += p.n; /* As for content that retention removes. */
        segment_save(s, c);
    }
    (void)store_commit(s);
    b = blocks_get(s, at);
    if (b != NULL) {
        b->may_have_lists = false;
    }
}

bool purge_lists_step(struct store *s)
{
    for (size_t i = s->n_blocks; s->may_have_lists && i > 0; i--) {
        if (s->blocks[i - 1].may_have_lists && s->blocks[i - 1].copy != NULL) {
            purge_block(s, &s->blocks[i - 1]);
            return true;
        }
    }
    s->may_have_lists = false;
    return false;
}
