/* Removes erased rows from the store. Each block remembers the last erasure that it was checked
 * against. That is not stored, so all blocks are checked again after a restart, and a block from
 * another node is checked against every erasure. Until then, reads leave the rows out. */
#include "node/telemetry/store/store_i.h"

#define ERASE_PROBES_MAX 4096 /* With more things than this, reading a block is cheaper. */
#define ERASE_HEADS_MAX  64   /* The headers that one step reads. */

struct erase_probe {
    const struct head *head;
    unsigned n;
};

static bool erase_may_have(const struct head *h, unsigned tag, struct slice id)
{
    const struct query q = {.terms = {{tag, id}}, .n_terms = 1};

    return bloom_may_match(h->bloom, &q);
}

static bool erase_may_have_thing(const struct head *h, enum erase_what what, struct slice id)
{
    if (what == ERASE_USER || what == ERASE_SESSION || what == ERASE_PROJECT) {
        return erase_may_have(h, erasure_tag(what), id);
    }
    return erase_may_have(h, erasure_tag(what), id) || erase_may_have(h, QUERY_TAG_id, id);
}

static bool erase_spares(void *arg, const struct erasure *e)
{
    struct erase_probe *p = arg;
    bool has_team = !p->head->has_teams;
    enum erase_what what;
    struct head_team t;
    struct slice id;

    if (p->head->oldest_us > e->until_us) {
        return true;
    }
    for (struct slice teams = p->head->teams; !has_team && head_next_team(&teams, &t);) {
        has_team = erasure_has_team(e, t.name);
    }
    has_team = has_team || erase_may_have(p->head, QUERY_TAG_owners, e->team);
    for (struct slice things = e->things; has_team && erasure_next_thing(&things, &what, &id);) {
        if (erase_may_have_thing(p->head, what, id) || ++p->n > ERASE_PROBES_MAX) {
            return false;
        }
    }
    return ++p->n <= ERASE_PROBES_MAX;
}

struct erase_pass {
    struct erasures *erasures;
    uint64_t n;
};

static bool erase_keeps(void *arg, struct row *r, struct slice bytes)
{
    struct erase_pass *p = arg;
    bool goes = erasures_cover(p->erasures, r);

    (void)bytes;
    p->n += goes;
    return !goes;
}

static void erase_from(struct store *s, const struct store_block *b)
{
    struct erase_pass p = {s->erasures, 0};
    struct copy *c = b->copy;

    store_begin(s);
    (void)store_thin(s, b->at, erase_keeps, &p);
    if (p.n > 0) {
        c->segment.purged += 2 * p.n; /* As for rows that retention removes. */
        segment_save(s, c);
    }
    (void)store_commit(s);
}

bool erase_spares_block(struct store *s, struct store_block *b)
{
    const uint64_t last = erasures_last(s->erasures);
    struct buf bytes;
    struct head h;
    bool spares;

    buf_init(&bytes, HEAD_BYTES_MAX);
    spares = blocks_head(s, b->at, &bytes, &h) &&
             !erasures_each(s->erasures, b->erased_no, erase_spares, &(struct erase_probe){&h, 0});
    buf_deinit(&bytes);
    b->erased_no = spares ? last : b->erased_no;
    return spares;
}

/* Returns whether the block had to be read. */
static bool erase_block(struct store *s, uint64_t at, uint64_t last)
{
    struct store_block *b = blocks_get(s, at);
    const bool was_cached = b->cached != NULL;

    if (erase_spares_block(s, b)) {
        return false;
    }
    erase_from(s, b);
    b = blocks_get(s, at);
    if (b != NULL) {
        b->erased_no = last;
    }
    if (b != NULL && was_cached && b->cached == NULL && !s->failed) {
        walk_renew(s, b);
    }
    return true;
}

static bool erase_is_older(void *block, const struct erasure *e)
{
    return e->until_us < ((const struct store_block *)block)->oldest_us;
}

/* The newest blocks come first, because they are read most. */
bool erase_step(struct store *s)
{
    const uint64_t last = erasures_last(s->erasures);
    unsigned n = 0;

    erase_open(s);
    if (s->erasing_is_paused) {
        return false;
    }
    for (size_t i = s->n_blocks; last > 0 && i > 0 && n < ERASE_HEADS_MAX; i--) {
        struct store_block *b = &s->blocks[i - 1];
        if (b->erased_no >= last) {
            continue;
        }
        if (!erasures_each(s->erasures, b->erased_no, erase_is_older, b)) {
            b->erased_no = last;
        } else if (erase_block(s, b->at, last)) {
            return true;
        } else {
            n++;
        }
    }
    return n > 0;
}

void erase_open(struct store *s)
{
    const uint64_t last = erasures_last(s->erasures);
    struct slice rest = buf_slice(&s->open), bytes;
    struct row r;

    if (last == 0 || s->depth > 0 || s->failed) {
        return;
    }
    if (s->open_erased_no == last && s->open_checked > 0) {
        rest = slice_of(rest.p + s->open_checked, rest.n - s->open_checked);
    }
    s->open_erased_no = last;
    s->open_checked = s->open.n;
    while (row_next(&rest, &bytes) == 1) {
        if (row_read(bytes, &r) == 0 && erasures_cover(s->erasures, &r)) {
            (void)store_seal(s);
            return;
        }
    }
}

void store_set_erasures(struct store *s, struct erasures *erasures)
{
    s->erasures = erasures;
    erase_open(s);
}

int store_block_rows(struct store *s, uint64_t at, struct buf *out)
{
    const struct store_block *b = blocks_get(s, at);
    const size_t from = out->n;
    int rv = shelf_block(s->shelf, at, out, NULL);

    if (rv == 0 && b != NULL && b->erased_no < erasures_last(s->erasures)) {
        erasures_filter(s->erasures, out, from);
    }
    return rv;
}
