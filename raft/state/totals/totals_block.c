/* Blocks of users' records, which are on disk. See totals_i.h for their form. */
#include "base/check.h"
#include "raft/state/totals/totals_i.h"
#include "raft/table/table_spill.h"

/* Takes the first record of a block. Returns false at its end, or at a malformed record. */
static bool block_take(struct slice *rest, struct totals_record *ret)
{
    struct record_reader r = {*rest, false};

    ret->key = record_bytes(&r, record_var(&r));
    ret->entries = record_bytes(&r, record_var(&r));
    *rest = r.rest;
    return !r.bad && ret->key.n > 0 && ret->key.n <= TABLE_KEY_MAX;
}

/* --- reading --- */

void totals_reader_init(struct totals_reader *r, const struct totals *t)
{
    *r = (struct totals_reader){.totals = t, .rest = SLICE("")};
    r->recent = table_first(t->recent, SLICE(""), &r->recent_at);
    r->block = table_first(t->blocks, SLICE(""), &r->block_at);
    buf_init(&r->bytes, SPILL_SLOT_BYTES);
}

void totals_reader_deinit(struct totals_reader *r)
{
    buf_deinit(&r->bytes);
}

bool totals_reader_next(struct totals_reader *r, struct totals_user *ret)
{
    struct totals_record record;

    if (r->recent != NULL) {
        *ret = totals_user_of(table_key(r->recent), table_value(r->recent));
        r->recent = table_step(r->totals->recent, &r->recent_at);
        return true;
    }
    while (!block_take(&r->rest, &record)) {
        if (r->block == NULL) {
            return false;
        }
        buf_clear(&r->bytes);
        table_spill_read(r->block, &r->bytes);
        r->rest = buf_slice(&r->bytes);
        r->block = table_step(r->totals->blocks, &r->block_at);
    }
    *ret = totals_user_of(record.key, record.entries);
    return true;
}

/* --- rewriting --- */

static void block_count(struct fsm *f, int64_t bytes)
{
    totals_set(f, SLICE("B"), totals_get(totals_of(f).meta, SLICE("B")) + (uint64_t)bytes);
}

/* Moves the block after w->taken into w->in. Without one, w->next stays empty from now on. */
static void block_load(struct totals_rewrite *w, bool at_or_above)
{
    struct table *blocks = &w->f->tables[FSM_T_TOTAL_BLOCK];

    for (;;) {
        const struct table_rec *rec = table_next(blocks, totals_key_slice(&w->taken), at_or_above);

        if (rec == NULL) {
            w->next = (struct totals_record){SLICE(""), SLICE("")};
            return;
        }
        buf_clear(&w->in);
        table_spill_read(rec, &w->in);
        totals_key_set(&w->taken, table_key(rec));
        (void)table_remove(blocks, totals_key_slice(&w->taken));
        block_count(w->f, -(int64_t)w->in.n);
        w->rest = buf_slice(&w->in);
        if (block_take(&w->rest, &w->next)) {
            return;
        }
    }
}

static void block_flush(struct totals_rewrite *w)
{
    /* Only a forged snapshot can have blocks that overlap, and so make this fail. */
    if (w->out.n > 0 &&
        table_spill_add(&w->f->tables[FSM_T_TOTAL_BLOCK], totals_key_slice(&w->last),
                        buf_slice(&w->out), true) == 0) {
        block_count(w->f, (int64_t)w->out.n);
    }
    buf_clear(&w->out);
}

void totals_rewrite_add(struct totals_rewrite *w, struct totals_record r)
{
    char sizes[2 * RECORD_VAR_BYTES];
    const char *end = record_put_var(record_put_var(sizes, r.key.n), r.entries.n);

    if (w->out.n + (size_t)(end - sizes) + r.key.n + r.entries.n > SPILL_BYTES_MAX) {
        block_flush(w);
    }
    record_add_var(&w->out, r.key.n);
    buf_add_slice(&w->out, r.key);
    record_add_var(&w->out, r.entries.n);
    buf_add_slice(&w->out, r.entries);
    ASSERT(!w->out.full);
    totals_key_set(&w->last, r.key);
}

void totals_rewrite_drop(struct totals_rewrite *w)
{
    if (!block_take(&w->rest, &w->next)) {
        block_load(w, false);
    }
}

/* It starts in the block that has @after, and so fills what the previous part left of it. */
void totals_rewrite_begin(struct totals_rewrite *w, struct fsm *f, struct slice after)
{
    w->f = f;
    totals_key_set(&w->taken, after);
    buf_init(&w->in, SPILL_SLOT_BYTES);
    buf_init(&w->out, SPILL_BYTES_MAX + RECORD_VAR_BYTES);
    block_load(w, true);
    while (w->next.key.n > 0 && slice_cmp(w->next.key, after) <= 0) {
        totals_rewrite_add(w, w->next);
        totals_rewrite_drop(w);
    }
}

void totals_rewrite_end(struct totals_rewrite *w)
{
    for (bool has_more = w->next.key.n > 0; has_more; has_more = block_take(&w->rest, &w->next)) {
        totals_rewrite_add(w, w->next);
    }
    block_flush(w);
    buf_deinit(&w->in);
    buf_deinit(&w->out);
}
