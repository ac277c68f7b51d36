/* Stored observations as other nodes and ClickHouse send them, and the queries that filter them.
 * A block's head must never rule out a row of the block that matches the query.
 *
 * Input: a query string on the first line, then the bytes. */
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/check.h"
#include "node/telemetry/clickhouse/rowbinary.h"
#include "node/telemetry/clickhouse/sql.h"
#include "node/telemetry/placement/placement.h"
#include "node/telemetry/store/head.h"
#include "node/telemetry/store/row_content.h"
#include "node/telemetry/store/store_i.h"

/* The input is repeated until it must be cut. */
static void fuzz_cut(struct slice bytes, struct arena *a)
{
    struct buf text;

    buf_init(&text, 4 * ROW_TEXT_BYTES_MAX);
    buf_add_u8(&text, '[');
    while (bytes.n > 0 && text.n <= ROW_TEXT_BYTES_MAX && !text.full) {
        buf_add_slice(&text, bytes);
    }
    ASSERT(row_cut(buf_slice(&text), ROW_TEXT_BYTES_MAX, a).n <= ROW_TEXT_BYTES_MAX);
    buf_deinit(&text);
}

static void fuzz_content(struct slice bytes, struct arena *a)
{
    struct row r = {.kind = ROW_SPAN, .meta = bytes, .details = bytes, .links = bytes};

    (void)row_content_strip(&r, a);
    r.failures = bytes;
    (void)row_content_strip_errors(&r, a);
}

static void fuzz_erasures(struct slice things, struct buf *out)
{
    struct erasures *all = erasures_new(64);

    for (uint64_t no = 1; no <= 3; no++) {
        erasures_add(all, &(struct erasure){no, no, SLICE(""), things});
    }
    (void)erasures_cover(all, &(struct row){.id = things, .user = things});
    (void)sql_erased(all, 0, UINT64_MAX, true, out);
    erasures_free(all);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

/* Returns whether any row matches. */
static bool fuzz_rows(struct slice rows, const struct query *q, struct buf *out)
{
    struct row r, previous = {.seen_us = 0};
    bool matches = false;
    struct slice bytes;
    struct jsonw w;

    while (row_next(&rows, &bytes) == 1 && row_read(bytes, &r) == 0) {
        (void)row_may_be(bytes, previous.id);
        matches = query_matches(q, &r) || matches;
        jsonw_init(&w, out);
        row_json(&w, &r, true);
        row_fill(&r, &previous);
        row_add(out, &r);
        previous = r;
    }
    return matches;
}

static void fuzz_head(struct slice bytes, const struct query *q, bool has_match)
{
    struct buf written;
    struct head h;

    if (head_read(bytes, &h)) {
        (void)head_may_match(&h, q);
        (void)head_next_position(&h, h.from);
    }
    (void)bloom_may_match(bytes, q);
    buf_init(&written, HEAD_BYTES_MAX);
    head_make(bytes, bytes.n, &written);
    ASSERT(head_read(buf_slice(&written), &h));
    ASSERT(head_may_match(&h, q) || !has_match);
    buf_deinit(&written);
}

/* Reads the input as a catalog and as pieces. */
static void fuzz_segments(struct slice bytes)
{
    struct buf listings, written;
    const struct listing *v;
    struct catalog c;
    struct piece p;
    size_t n;

    buf_init(&listings, 1u << 30);
    buf_init(&written, 1u << 30);
    if (bytes.n > 0 && catalog_read(bytes, &c)) {
        catalog_write(&c, &written);
        ASSERT(slice_eq(buf_slice(&written), bytes));
    }
    catalog_list(&listings, bytes, 0);
    v = catalog_sort(&listings, &n);
    for (size_t i = 0; i < n; i += catalog_run(v + i, n - i)) {
        (void)placement_reader(v + i, catalog_run(v + i, n - i));
        catalog_write_entry(&v[i].entry, &written);
    }
    for (struct slice rest = bytes; piece_read(&rest, &p);) {
        ASSERT(piece_rows(&p) < 0 || (uint64_t)piece_rows(&p) <= p.to - p.from);
    }
    buf_deinit(&listings);
    buf_deinit(&written);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice all = slice_of((const char *)data, n);
    size_t line = slice_find(all, '\n');
    struct slice bytes = line < n ? slice_of(all.p + line + 1, n - line - 1) : all;
    struct search_page page;
    struct query q;
    struct arena a;
    struct buf out;

    arena_init(&a, NULL);
    buf_init(&out, 64u << 20);
    if (query_read(slice_of(all.p, line), &a, &q, NULL) != 0) {
        q = (struct query){.limit = 10};
    }
    ASSERT(q.limit >= 1 && q.limit <= QUERY_LIMIT_MAX);
    sql_list(&q, (struct query_targets){0}, &out);
    fuzz_head(bytes, &q, fuzz_rows(bytes, &q, &out));
    fuzz_segments(bytes);
    fuzz_erasures(bytes, &out);
    if (n % 8 == 0) {
        fuzz_cut(all, &a);
        fuzz_content(all, &a);
    }
    (void)rowbinary_list(bytes, n % 2 == 0, &q, &out);
    search_merge(&bytes, 1, 10, &a, &page);
    ASSERT(page.n <= 10);
    buf_deinit(&out);
    arena_deinit(&a);
    return 0;
}
