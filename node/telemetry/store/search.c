/* Looks at blocks from the newest on, and stops when what is left can only be older than what a
 * page needs. What a step has not finished, the next one goes on with.
 *
 * Several nodes have the same rows, and each may know of a different stretch of time: an answer
 * says down to which place it is whole, and a page ends at the highest of these places. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/mem.h"
#include "node/telemetry/store/store_i.h"
#include "node/telemetry/store/sums.h"

#define SEARCH_MS           2500       /* Other nodes wait for 3 s. */
#define SEARCH_LIST_MS      700        /* For people, who can ask for the next page. */
#define SEARCH_ANSWER_BYTES (2u << 20) /* With one more row it goes from node to node. */

struct hit {
    uint64_t seen_us;
    struct slice id;
    size_t at, n; /* In `bytes`. */
};
struct search {
    struct arena arena;
    struct query query;
    struct buf bytes; /* Rows that match; what is cut off stays until the next tidying. */
    struct hit *hits;
    size_t n, alloc;
    bool looked_open, over, unsorted;
    struct sums *sums; /* In place of hits; NULL: it is for a list. */
    uint64_t below;    /* The blocks under this key are left. */
    uint64_t whole_us; /* Everything that came in since has been looked at. */
    uint64_t began_us;
    struct buf block;
    /* of a step */
    struct store *store;
    uint64_t until_us;
};

struct search *search_new(struct slice query, struct errmsg *err)
{
    struct search *f = mem_zalloc(sizeof *f);

    arena_init(&f->arena, NULL);
    if (query_read(arena_slice(&f->arena, query), &f->arena, &f->query, err) != 0) {
        arena_deinit(&f->arena);
        mem_free(f);
        return NULL;
    }
    buf_init(&f->bytes, 1u << 30);
    buf_init(&f->block, STORE_PLAIN_BYTES);
    f->began_us = (uint64_t)clock_wall_ms(clock_system()) * 1000;
    f->below = UINT64_MAX;
    f->whole_us = UINT64_MAX;
    return f;
}

void search_for_sums(struct search *f, uint64_t gap_us)
{
    f->sums = arena_alloc(&f->arena, sizeof *f->sums);
    sums_init(f->sums, f->query.by | QUERY_BIT(node), f->query.bucket_us);
    f->sums->has_gaps = f->query.since_us < gap_us;
    f->query.kind = f->query.has_kind ? f->query.kind : ROW_REQUEST;
    f->query.has_kind = true;
}

uint64_t search_patience_ms(const struct search *f)
{
    const struct query *q = &f->query;

    for (size_t i = 0; i < q->n_terms; i++) {
        if (q->terms[i].tag == QUERY_TAG_id || q->terms[i].tag == QUERY_TAG_trace) {
            return SEARCH_MS; /* An empty page would look like "not found". */
        }
    }
    /* SDKs ask with content, and may take a page for all there is. A list ends early only once it
     * has come some way, so that the next page begins further down. */
    return !q->content && f->sums == NULL &&
                   f->whole_us < (q->before_us > 0 ? q->before_us : f->began_us)
               ? SEARCH_LIST_MS
               : SEARCH_MS;
}

void search_free(struct search *f)
{
    if (f->sums != NULL) {
        sums_deinit(f->sums);
    }
    buf_deinit(&f->bytes);
    buf_deinit(&f->block);
    mem_free(f->hits);
    arena_deinit(&f->arena);
    mem_free(f);
}

/* --- hits --- */

static int hit_cmp(const void *a, const void *b)
{
    const struct hit *x = a, *y = b;

    return row_order(x->seen_us, x->id, y->seen_us, y->id);
}

/* Keeps the newest `limit`. */
static void search_cut(struct search *f)
{
    struct buf kept;

    if (f->n > 0) {
        qsort(f->hits, f->n, sizeof *f->hits, hit_cmp);
    }
    f->unsorted = false;
    if (f->n >= f->query.limit) {
        f->query.since_us = f->hits[f->query.limit - 1].seen_us;
    }
    if (f->n <= f->query.limit) {
        return;
    }
    f->n = f->query.limit;
    buf_init(&kept, 1u << 30);
    for (size_t i = 0; i < f->n; i++) {
        struct hit *h = &f->hits[i];
        size_t at = kept.n;
        buf_add(&kept, f->bytes.p + h->at, h->n);
        h->at = at;
    }
    buf_deinit(&f->bytes);
    f->bytes = kept;
}

static void search_hit(struct search *f, struct row *r)
{
    struct hit *h;

    if (!f->query.content) {
        r->input = r->output = SLICE("");
    }
    if (f->n == f->alloc) {
        struct hit *more = mem_alloc((f->alloc * 2 + 64) * sizeof *more);
        if (f->n > 0) {
            memcpy(more, f->hits, f->n * sizeof *more);
        }
        mem_free(f->hits);
        f->hits = more;
        f->alloc = f->alloc * 2 + 64;
    }
    f->unsorted = true;
    h = &f->hits[f->n++];
    *h = (struct hit){r->seen_us, arena_slice(&f->arena, r->id), f->bytes.n, 0};
    row_add(&f->bytes, r);
    h->n = f->bytes.n - h->at;
    if (f->n >= 2 * f->query.limit + 64) {
        search_cut(f);
    }
}

static struct slice search_id(const struct query *q)
{
    for (size_t i = 0; i < q->n_terms; i++) {
        if (q->terms[i].tag == QUERY_TAG_id) {
            return q->terms[i].value;
        }
    }
    return SLICE("");
}

void search_rows(struct search *f, struct slice rows)
{
    struct slice bytes, needle = f->query.text, id = search_id(&f->query);
    size_t left = needle.n > 0 ? rows.n - slice_search(rows, needle) : rows.n; /* From it on. */
    struct row r;

    if (f->sums != NULL && left > 0) {
        sums_add_rows(f->sums, 1, &f->query, rows);
        return;
    }
    while (left > 0 && row_next(&rows, &bytes) == 1) {
        if (rows.n >= left || (id.n > 0 && !row_may_be(bytes, id))) {
            continue;
        }
        if (row_read(bytes, &r) == 0 && query_matches(&f->query, &r, bytes)) {
            search_hit(f, &r);
        }
        left = needle.n > 0 ? rows.n - slice_search(rows, needle) : rows.n;
    }
}

/* --- blocks --- */

static void search_block(struct search *f, uint64_t at)
{
    buf_clear(&f->block);
    if (shelf_block(f->store->shelf, at, &f->block, NULL) == 0) {
        search_rows(f, buf_slice(&f->block));
    }
}

/* What came in before this is of no use: the page is full of newer rows. */
static uint64_t search_floor_us(struct search *f)
{
    if (f->n >= f->query.limit && f->unsorted) {
        search_cut(f);
    }
    return f->query.since_us;
}

/* True: the blocks that it covers need not be read. */
static bool search_rollup(struct search *f, uint64_t at, const struct head *h)
{
    struct query timeless = f->query; /* Its cells have the hour, not the time. */
    struct slice cells;

    buf_clear(&f->block);
    if (f->sums == NULL || !rollup_answers(f->store, h, &f->query) ||
        shelf_block(f->store->shelf, at, &f->block, NULL) != 0) {
        return false;
    }
    timeless.since_us = 0;
    cells = rollup_sums(buf_slice(&f->block), &f->query);
    sums_add_cells(f->sums, &timeless, cells);
    return cells.n > 0;
}

static bool search_is_too_new(const struct query *q, const struct head *h)
{
    return (q->until_us > 0 && h->oldest_us >= q->until_us) ||
           (q->before_us > 0 && h->oldest_us > q->before_us);
}

static bool search_head(void *arg, uint64_t at, struct slice bytes)
{
    struct search *f = arg;
    struct head h;

    if (at + STORE_SKEW_US < search_floor_us(f)) {
        f->over = true;
        return false;
    }
    f->below = at;
    if (!head_read(bytes, &h) || head_may_match(&h, &f->query)) {
        search_block(f, at);
    } else if (h.rollup_from > 0 &&
               (search_is_too_new(&f->query, &h) || search_rollup(f, at, &h))) {
        f->below = h.rollup_from; /* The next step begins under its blocks. */
        f->whole_us = at + STORE_SKEW_US;
        return false;
    }
    if (clock_mono_us(clock_system()) >= f->until_us) { /* At least one block a step. */
        f->whole_us = at + STORE_SKEW_US;
        return false;
    }
    return true;
}

bool search_step(struct search *f, struct store *s, uint64_t until_us)
{
    uint64_t whole = f->whole_us;

    f->store = s;
    f->until_us = until_us;
    if (!f->looked_open) {
        f->looked_open = true;
        search_rows(f, buf_slice(&s->open));
    }
    f->whole_us = 0;
    if (!f->over && shelf_heads(s->shelf, f->below, search_head, f, NULL) != 0) {
        f->over = true;
        f->whole_us = whole; /* What cannot be read is not said to be whole. */
    }
    f->over = f->over || f->whole_us == 0;
    return f->over;
}

/* --- answers: down to where it is whole, then the rows --- */

void search_answer(struct search *f, struct buf *out)
{
    struct row place = {.seen_us = f->over ? 0 : f->whole_us};
    size_t bytes = 0, n = 0;

    if (f->sums != NULL) {
        f->sums->partial = f->sums->partial || !f->over || f->whole_us > 0;
        sums_write(f->sums, out);
        return;
    }
    if (f->query.before_us > 0 && place.seen_us >= f->query.before_us) { /* Never back up. */
        place = (struct row){.seen_us = f->query.before_us, .id = f->query.before_id};
    }
    search_cut(f);
    while (n < f->n && bytes < SEARCH_ANSWER_BYTES) {
        bytes += f->hits[n++].n;
    }
    if (n > 0 && (n == f->query.limit || n < f->n)) { /* There may be more. */
        const struct hit *last = &f->hits[n - 1];
        if (row_order(last->seen_us, last->id, place.seen_us, place.id) < 0) {
            place = (struct row){.seen_us = last->seen_us, .id = last->id};
        }
    }
    row_add(out, &place);
    for (size_t i = 0; i < n; i++) {
        buf_add(out, f->bytes.p + f->hits[i].at, f->hits[i].n);
    }
}

static int page_cmp(const void *a, const void *b)
{
    const struct row *x = a, *y = b;

    return row_order(x->seen_us, x->id, y->seen_us, y->id);
}

static size_t search_count(const struct slice *answers, size_t n)
{
    size_t rows = 0;
    struct slice bytes;

    for (size_t i = 0; i < n; i++) {
        struct slice rest = answers[i];
        while (row_next(&rest, &bytes) == 1) {
            rows++;
        }
    }
    return rows;
}

/* By what a row is about. Clients choose ids, so these reach neither into another team nor into the
 * gateway's own records. */
static int page_cmp_about(const struct row *x, const struct row *y)
{
    int by = slice_cmp(x->id, y->id);

    by = by != 0 ? by : slice_cmp(x->trace, y->trace);
    by = by != 0 ? by : slice_cmp(x->team, y->team);
    return by != 0 ? by : (x->kind == ROW_REQUEST) - (y->kind == ROW_REQUEST);
}

/* Then the newest first. */
static int page_cmp_id(const void *a, const void *b)
{
    int by = page_cmp_about(a, b);

    return by != 0 ? by : page_cmp(a, b);
}

/* The same row from a node and from its neighbour is one; so is a batch that was sent twice. */
size_t search_unique(struct row *v, size_t n)
{
    size_t kept = 0;

    if (n > 0) {
        qsort(v, n, sizeof *v, page_cmp_id);
    }
    for (size_t i = 0; i < n; i++) {
        if (kept == 0 || page_cmp_about(&v[i], &v[kept - 1]) != 0) {
            v[kept++] = v[i];
        } else {
            row_fill(&v[kept - 1], &v[i]);
        }
    }
    if (kept > 0) {
        qsort(v, kept, sizeof *v, page_cmp);
    }
    return kept;
}

void search_merge(const struct slice *answers, size_t n, size_t limit, struct arena *a,
                  struct search_page *ret)
{
    struct row *rows = arena_alloc(a, (search_count(answers, n) + 1) * sizeof *rows);
    struct row low = {.seen_us = 0}, r;
    struct slice bytes;
    size_t n_rows = 0, i;

    for (i = 0; i < n; i++) {
        struct slice rest = answers[i];
        if (row_next(&rest, &bytes) == 1 && row_read(bytes, &r) == 0 &&
            row_order(r.seen_us, r.id, low.seen_us, low.id) < 0) {
            low = r;
        }
        while (row_next(&rest, &bytes) == 1) {
            n_rows += row_read(bytes, &rows[n_rows]) == 0;
        }
    }
    n_rows = search_unique(rows, n_rows);
    for (i = 0; i < n_rows && i < limit; i++) {
        if (low.seen_us > 0 && row_order(low.seen_us, low.id, rows[i].seen_us, rows[i].id) < 0) {
            break; /* Some node has not looked so far back. */
        }
    }
    *ret = (struct search_page){.rows = rows, .n = i, .next_us = low.seen_us, .next_id = low.id};
    if (i < n_rows && i == limit) {
        ret->next_us = rows[i - 1].seen_us;
        ret->next_id = rows[i - 1].id;
    }
}
