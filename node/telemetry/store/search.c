/* Scans blocks from newest to oldest, in resumable steps, and stops when the rest is too old for
 * the page.
 *
 * Several nodes hold the same rows, and each may have covered a different time range. So each
 * result starts with the cursor down to which it is complete, and a merged page ends at the newest
 * of these cursors. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/mem.h"
#include "node/telemetry/store/store_i.h"

#define SEARCH_RESULT_BYTES (2u << 20)   /* Larger results delay the link. */
#define SEARCH_ROW_WEIGHT   (256u << 10) /* A row counts for at most this much of that. */
#define SEARCH_HITS_BYTES   (128u << 20)

struct hit {
    uint64_t seen_us;
    struct slice id;
    size_t at, n; /* Its range in `bytes`. */
};
struct search {
    struct arena arena;
    struct query query;
    struct buf bytes; /* The matching rows, encoded; search_trim() compacts them. */
    struct hit *hits;
    size_t n, alloc;
    bool searched_open, finished, unsorted, must_seek;
    uint64_t below;       /* Blocks below this key remain to be searched. */
    uint64_t complete_us; /* All rows that arrived since this time have been searched. */
    struct buf block;
    /* These two are set for each step. */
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
    f->below = UINT64_MAX;
    f->complete_us = UINT64_MAX;
    return f;
}

void search_free(struct search *f)
{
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

/* Keeps the newest `limit` hits. */
static void search_trim(struct search *f)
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
        row_drop_content(r);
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
    if (f->bytes.n > SEARCH_HITS_BYTES) { /* No page has that many, so the page gets shorter. */
        f->query.limit = f->n / 2 < f->query.limit ? f->n / 2 + 1 : f->query.limit;
    }
    if (f->n >= 2 * f->query.limit + 64 || f->bytes.n > SEARCH_HITS_BYTES) {
        search_trim(f);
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
    const struct slice id = search_id(&f->query);
    struct slice bytes;
    struct row r;

    while (row_next(&rows, &bytes) == 1) {
        if ((id.n == 0 || row_may_be(bytes, id)) && row_read(bytes, &r) == 0 &&
            query_matches(&f->query, &r)) {
            search_hit(f, &r);
        }
    }
}

/* --- blocks --- */

static void search_open(struct search *f, const struct store *s)
{
    size_t n;
    const struct run *runs = store_runs(s, &n);

    f->searched_open = true;
    f->below = s->last_at + 1; /* Later blocks have the same rows. */
    for (size_t i = 0; i < n; i++) {
        if (runs[i].bytes > 0) {
            search_rows(f, slice_of(s->open.p + runs[i].at, runs[i].bytes));
        }
    }
}

/* Returns whether the index alone shows that the block need not be read. */
static bool search_skips(const struct search *f, const struct store_block *b)
{
    const struct query *q = &f->query;

    return (q->until_us > 0 && b->oldest_us >= q->until_us) ||
           (q->before_us > 0 && b->oldest_us > q->before_us);
}

/* Moves f->below over such blocks. Returns whether there were any. */
static bool search_skip(struct search *f)
{
    size_t from = blocks_find(f->store, f->below), i = from;

    while (i > 0 && search_skips(f, &f->store->blocks[i - 1])) {
        f->below = f->store->blocks[--i].at;
        if (f->below + STORE_SKEW_US < f->query.since_us) {
            break; /* The search ends at the next header. */
        }
    }
    return i < from;
}

/* Returns the oldest arrival time that can still enter the page. */
static uint64_t search_floor_us(struct search *f)
{
    if (f->n >= f->query.limit && f->unsorted) {
        search_trim(f);
    }
    return f->query.since_us;
}

static bool search_head(void *arg, uint64_t at, struct slice bytes)
{
    struct search *f = arg;
    struct head h = {.n = 0};

    if (at + STORE_SKEW_US < search_floor_us(f)) {
        f->finished = true;
        return false;
    }
    f->below = at;
    if (!head_read(bytes, &h) || head_may_match(&h, &f->query)) {
        buf_clear(&f->block);
        if (store_block_rows(f->store, at, &f->block) != 0) {
            buf_clear(&f->block);
        }
        search_rows(f, buf_slice(&f->block));
    }
    /* The time is checked last, so each step makes progress. */
    f->must_seek = search_skip(f);
    if (clock_mono_us(clock_system()) >= f->until_us) {
        f->complete_us = at + STORE_SKEW_US;
    }
    return !f->must_seek && f->complete_us == 0;
}

bool search_step(struct search *f, struct store *s, uint64_t until_us)
{
    uint64_t complete = f->complete_us;

    f->store = s;
    f->until_us = until_us;
    if (!f->searched_open) {
        search_open(f, s);
    }
    f->complete_us = 0;
    (void)search_skip(f);
    for (f->must_seek = true; f->must_seek && !f->finished && f->complete_us == 0;) {
        f->must_seek = false;
        if (shelf_heads(s->shelf, f->below, search_head, f, NULL) != 0) {
            f->finished = true;
            f->complete_us = complete; /* Do not report unreadable blocks as searched. */
        }
    }
    f->finished = f->finished || f->complete_us == 0;
    return f->finished;
}

/* --- results: the cursor down to which they are complete, then the rows --- */

void search_result(struct search *f, struct buf *out)
{
    struct row cursor = {.seen_us = f->finished ? 0 : f->complete_us};
    struct buf rows;
    size_t n = 0;

    if (f->query.before_us > 0 && cursor.seen_us >= f->query.before_us) {
        /* Never move the cursor backward. */
        cursor = (struct row){.seen_us = f->query.before_us, .id = f->query.before_id};
    }
    search_trim(f);
    buf_init(&rows, SEARCH_RESULT_BYTES + 2 * ROW_LONG_BYTES_MAX);
    for (size_t weight = 0; n < f->n && weight < SEARCH_RESULT_BYTES; n++) {
        const struct hit *h = &f->hits[n];
        const size_t before = rows.n;
        (void)sharing_add_whole(f->store, slice_of(f->bytes.p + h->at + 4, h->n - 4), &rows);
        if (n > 0 && rows.n > ROW_LONG_BYTES_MAX) {
            rows.n = before;
            break;
        }
        weight += rows.n - before < SEARCH_ROW_WEIGHT ? rows.n - before : SEARCH_ROW_WEIGHT;
    }
    if (n > 0 && (n == f->query.limit || n < f->n)) { /* There may be more. */
        const struct hit *last = &f->hits[n - 1];
        if (row_order(last->seen_us, last->id, cursor.seen_us, cursor.id) < 0) {
            cursor = (struct row){.seen_us = last->seen_us, .id = last->id};
        }
    }
    row_add(out, &cursor);
    buf_add_slice(out, buf_slice(&rows));
    buf_deinit(&rows);
}

static int page_cmp(const void *a, const void *b)
{
    const struct row *x = a, *y = b;

    return row_order(x->seen_us, x->id, y->seen_us, y->id);
}

static size_t search_count(const struct slice *results, size_t n)
{
    size_t rows = 0;
    struct slice bytes;

    for (size_t i = 0; i < n; i++) {
        struct slice rest = results[i];
        while (row_next(&rest, &bytes) == 1) {
            rows++;
        }
    }
    return rows;
}

/* Compares identities. Clients choose span ids, so a span must not be able to merge with another
 * team's row or with a gateway request. */
static int page_cmp_identity(const struct row *x, const struct row *y)
{
    int by = slice_cmp(x->id, y->id);

    by = by != 0 ? by : slice_cmp(x->trace, y->trace);
    by = by != 0 ? by : slice_cmp(x->team, y->team);
    return by != 0 ? by : (x->kind == ROW_REQUEST) - (y->kind == ROW_REQUEST);
}

/* Sorts by identity, then newest first. */
static int page_cmp_id(const void *a, const void *b)
{
    int by = page_cmp_identity(a, b);

    return by != 0 ? by : page_cmp(a, b);
}

/* This also removes replicas, and batches that were sent twice. */
size_t search_unique(struct row *v, size_t n, struct arena *a)
{
    struct row **versions;
    size_t kept = 0;

    if (n == 0) {
        return 0;
    }
    versions = mem_alloc(n * sizeof(struct row *));
    qsort(v, n, sizeof *v, page_cmp_id);
    for (size_t i = 0, k; i < n; i += k) {
        for (k = 0; i + k < n && (k == 0 || page_cmp_identity(&v[i], &v[i + k]) == 0); k++) {
            versions[k] = &v[i + k];
        }
        row_merge_all(versions, k, a);
        v[kept++] = v[i];
    }
    mem_free(versions);
    qsort(v, kept, sizeof *v, page_cmp);
    return kept;
}

void search_merge(const struct slice *results, size_t n, size_t limit, struct arena *a,
                  struct search_page *ret)
{
    struct row *rows = arena_alloc(a, (search_count(results, n) + 1) * sizeof *rows);
    struct row low = {.seen_us = 0}, r;
    struct slice bytes;
    size_t n_rows = 0, i;

    for (i = 0; i < n; i++) {
        struct slice rest = results[i];
        if (row_next(&rest, &bytes) == 1 && row_read(bytes, &r) == 0 &&
            row_order(r.seen_us, r.id, low.seen_us, low.id) < 0) {
            low = r;
        }
        while (row_next(&rest, &bytes) == 1) {
            n_rows += row_read(bytes, &rows[n_rows]) == 0;
        }
    }
    n_rows = search_unique(rows, n_rows, a);
    for (i = 0; i < n_rows && i < limit; i++) {
        if (low.seen_us > 0 && row_order(low.seen_us, low.id, rows[i].seen_us, rows[i].id) < 0) {
            break; /* Some node has not searched this far back. */
        }
    }
    *ret = (struct search_page){.rows = rows, .n = i, .next_us = low.seen_us, .next_id = low.id};
    if (i < n_rows && i == limit) {
        ret->next_us = rows[i - 1].seen_us;
        ret->next_id = rows[i - 1].id;
    }
}
