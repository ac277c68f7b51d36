/* SQL and RowBinary encoding with arbitrary bytes. clickhouse.test.mjs tests against the engine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/telemetry/clickhouse/rowbinary.h"
#include "node/telemetry/clickhouse/sql.h"

#define TEXT_BYTES    300
#define TRAILER_BYTES 16 /* The digest and two expiry times, which results omit. */

static struct slice any_text(struct rng *g, char text[TEXT_BYTES])
{
    for (size_t i = 0; i < TEXT_BYTES; i++) {
        text[i] = (char)rng_below(g, 256);
    }
    return slice_of(text, 1 + rng_below(g, TEXT_BYTES));
}

/* Hashes the statement without its \xHH escapes. */
static uint64_t shape_with(struct slice v)
{
    const struct query q = {
        .terms = {{QUERY_TAG_user, v}}, .n_terms = 1, .before_us = 1, .before_id = v};
    uint64_t hash = 0;
    struct buf sql;

    buf_init(&sql, 1u << 20);
    sql_list(&q, (struct query_targets){0}, &sql);
    for (size_t i = 0; i < sql.n; i += sql.p[i] == '\\' ? 4 : 1) {
        hash = sql.p[i] == '\\' ? hash : hash * 31 + (uint8_t)sql.p[i];
    }
    buf_deinit(&sql);
    return hash;
}

static void test_text_never_changes_a_statement(void **state)
{
    char text[TEXT_BYTES];
    struct rng g;

    (void)state;
    rng_init_seed(&g, 1);
    for (unsigned i = 0; i < 50; i++) {
        assert_int_equal(shape_with(any_text(&g, text)), shape_with(SLICE("a")));
    }
}

static void test_rows_come_back_whole_or_not_at_all(void **state)
{
    const struct query q = {.limit = 5};
    struct retention *rules = retention_new();
    char text[TEXT_BYTES];
    struct buf row, wire, back;
    struct rng g;

    (void)state;
    rng_init_seed(&g, 2);
    for (unsigned i = 0; i < 500; i++) {
        struct row r = {.id = any_text(&g, text),
                        .input = any_text(&g, text),
                        .cost_pusd = rng_below(&g, UINT64_MAX)};
        buf_init(&row, 1u << 20);
        buf_init(&wire, 1u << 20);
        buf_init(&back, 1u << 20);
        row_add(&row, &r);
        assert_int_equal(rowbinary_write(buf_slice(&row), false, rules, 1000, &wire), 1);
        wire.n -= TRAILER_BYTES;
        assert_int_equal(
            rowbinary_list(slice_of(wire.p, 1 + rng_below(&g, wire.n - 1)), false, &q, &back),
            Q_EPROTO);
        assert_int_equal(rowbinary_list(buf_slice(&wire), false, &q, &back), 0);
        assert_true(slice_ends(buf_slice(&back), buf_slice(&row)));
        buf_deinit(&row);
        buf_deinit(&wire);
        buf_deinit(&back);
    }
    retention_free(rules);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_text_never_changes_a_statement),
        cmocka_unit_test(test_rows_come_back_whole_or_not_at_all),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
