/* Rows of records, as other nodes and ClickHouse send them, and what is asked of them. */
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/check.h"
#include "node/telemetry/clickhouse/rowbinary.h"
#include "node/telemetry/clickhouse/sql.h"
#include "node/telemetry/store/head.h"
#include "node/telemetry/store/store_i.h"
#include "node/telemetry/store/sums.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void as_answers(struct slice s, struct buf *out)
{
    const struct query q = {
        .limit = 10, .by = QUERY_BIT(team), .bucket_us = QUERY_HOUR_US, .min_total_us = 1};
    struct rollup_running running;
    struct sums sums;
    struct jsonw w;
    struct head h;

    (void)rowbinary_list(s, s.n % 2 == 0, &q, out);
    (void)rowbinary_sums(s, s.n % 2 == 0, &q, out);
    if (head_read(s, &h)) {
        (void)head_may_match(&h, &q);
    }
    rollup_begin(&running);
    rollup_add_written(&running, s);
    rollup_end(&running);
    sums_init(&sums, q.by, q.bucket_us);
    sums_merge(&sums, &(struct sums_answer){SLICE("n"), s}, 1, SLICE(""));
    jsonw_init(&w, out);
    sums_json(&sums, &w);
    sums_deinit(&sums);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice s = slice_of((const char *)data, n), rest = s, bytes;
    struct search_page page;
    struct query q;
    struct arena a;
    struct jsonw w;
    struct buf out;
    struct row r;

    arena_init(&a, NULL);
    buf_init(&out, 64u << 20);
    while (row_next(&rest, &bytes) == 1) {
        if (row_read(bytes, &r) == 0) {
            jsonw_init(&w, &out);
            row_json(&w, &r, true);
        }
    }
    if (query_read(s, &a, &q, NULL) == 0) {
        ASSERT(q.limit >= 1 && q.limit <= QUERY_LIMIT_MAX);
        (void)bloom_may_match(s, &q);
        sql_list(&q, &out);
    }
    as_answers(s, &out);
    search_merge(&s, 1, 10, &a, &page);
    ASSERT(page.n <= 10);
    buf_deinit(&out);
    arena_deinit(&a);
    return 0;
}
