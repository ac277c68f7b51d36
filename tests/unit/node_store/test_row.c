/* Row encoding, query matching, the Bloom filter and the merging of row versions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/arena.h"
#include "base/mem.h"
#include "base/rng.h"
#include "node/telemetry/store/bloom.h"
#include "node/telemetry/store/store.h"

#define ROUNDS 500

static struct slice any_text(struct rng *g, struct arena *a)
{
    size_t n = rng_below(g, 40);
    char *p = arena_alloc(a, n + 1);

    for (size_t i = 0; i < n; i++) {
        p[i] = (char)rng_below(g, 256);
    }
    return slice_of(p, n);
}

static void any_row(struct rng *g, struct arena *a, struct row *r)
{
#define ANY_TEXT(member)     r->member = any_text(g, a);
#define ANY_NUM(member)      r->member = rng_u64(g) >> rng_below(g, 64);
#define X(tag, type, member) ANY_##type(member)
#include "node/telemetry/store/row.def"
#undef X
    r->flags &= ~(uint64_t)ROW_CUT;
}

static void check_same(const struct row *a, const struct row *b)
{
#define SAME_TEXT(member)    assert_true(slice_eq(a->member, b->member));
#define SAME_NUM(member)     assert_true(a->member == b->member);
#define X(tag, type, member) SAME_##type(member)
#include "node/telemetry/store/row.def"
#undef X
}

static void test_round_trip(void **state)
{
    struct slice rest, bytes;
    struct row in, out;
    struct arena a;
    struct rng g;
    struct buf b;

    (void)state;
    rng_init_seed(&g, 7);
    buf_init(&b, 1u << 20);
    for (unsigned i = 0; i < ROUNDS; i++) {
        arena_init(&a, NULL);
        buf_clear(&b);
        any_row(&g, &a, &in);
        row_add(&b, &in);
        row_add(&b, &in);
        rest = buf_slice(&b);
        assert_int_equal(row_next(&rest, &bytes), 1);
        assert_int_equal(row_read(bytes, &out), 0);
        check_same(&in, &out);
        assert_int_equal(row_next(&rest, &bytes), 1);
        assert_int_equal(row_next(&rest, &bytes), 0);
        rest = slice_of(b.p, b.n / 2 - 1 - rng_below(&g, 3));
        assert_int_equal(row_next(&rest, &bytes), Q_EPROTO);
        arena_deinit(&a);
    }
    buf_deinit(&b);
}

/* A long text is truncated at a character boundary, and the row is flagged. */
static void test_long_text(void **state)
{
    size_t n = ROW_TEXT_BYTES_MAX + 11;
    char *text = mem_alloc(n);
    struct row in = {.id = SLICE("x")}, out;
    struct slice rest, bytes;
    struct buf b;

    (void)state;
    for (size_t i = 0; i < n; i++) {
        text[i] = "\xe2\x82\xac"[i % 3];
    }
    in.input = slice_of(text, n);
    buf_init(&b, 1u << 20);
    row_add(&b, &in);
    rest = buf_slice(&b);
    assert_int_equal(row_next(&rest, &bytes), 1);
    assert_int_equal(row_read(bytes, &out), 0);
    assert_int_equal(out.input.n % 3, 0);
    assert_true(out.input.n > ROW_TEXT_BYTES_MAX - 4 && (out.flags & ROW_CUT) != 0);
    buf_deinit(&b);
    mem_free(text);
}

static bool matches(const char *query, const struct row *r)
{
    struct slice rest, bytes;
    struct errmsg err = {{0}};
    struct arena a;
    struct query q;
    struct buf b;
    struct row read;
    bool found;

    arena_init(&a, NULL);
    buf_init(&b, 1u << 20);
    row_add(&b, r);
    rest = buf_slice(&b);
    assert_int_equal(row_next(&rest, &bytes), 1);
    assert_int_equal(row_read(bytes, &read), 0);
    assert_int_equal(query_read(slice_str(query), &a, &q, &err), 0);
    found = query_matches(&q, &read);
    buf_deinit(&b);
    arena_deinit(&a);
    return found;
}

static void test_queries(void **state)
{
    const struct row r = {.id = SLICE("req_7"),
                          .team = SLICE("a b&c"),
                          .user = SLICE("ann"),
                          .name = SLICE("plan a trip"),
                          .seen_us = 5000000,
                          .total_us = 250000,
                          .cost_pusd = 2000000000,
                          .status = 200,
                          .kind = ROW_GENERATION};
    struct errmsg err = {{0}};
    struct arena a;
    struct query q;

    (void)state;
    assert_true(matches("", &r));
    assert_true(matches("team=a%20b%26c&user=ann", &r));
    assert_true(matches("team=a+b%26c", &r));
    assert_false(matches("team=a", &r));
    assert_true(matches("kind=generation", &r));
    assert_false(matches("kind=request", &r));
    assert_true(matches("since=5000&until=5001", &r));
    assert_false(matches("since=5001", &r));
    assert_false(matches("until=5000", &r));
    assert_true(matches("after=5000000:req_8", &r));
    assert_false(matches("after=5000000:req_7", &r));
    assert_false(matches("after=4999999:", &r));
    arena_init(&a, NULL);
    assert_int_equal(query_read(SLICE("team=x&colour=red"), &a, &q, &err), Q_EINVAL);
    assert_non_null(strstr(err.text, "colour"));
    assert_true(matches("id=a", &(struct row){.id = SLICE("a"), .kind = ROW_SPAN}));
    assert_false(matches("id=a", &(struct row){.id = SLICE("a"), .kind = ROW_JOINED + ROW_SPAN}));
    /* An earlier version may send these, and must not get the rows without the filter. */
    assert_int_equal(query_read(SLICE("status=200"), &a, &q, &err), Q_EINVAL);
    assert_int_equal(query_read(SLICE("errors=1"), &a, &q, &err), Q_EINVAL);
    assert_int_equal(query_read(SLICE("text=trip"), &a, &q, &err), Q_EINVAL);
    assert_int_equal(query_read(SLICE("limit=1001"), &a, &q, &err), Q_EINVAL);
    assert_int_equal(query_read(SLICE("since=yesterday"), &a, &q, &err), Q_EINVAL);
    arena_deinit(&a);
}

/* The filter has no false negatives and few false positives. */
static void test_bloom_filter(void **state)
{
    struct bloom builder;
    struct buf bloom;
    char id[32], text[64];
    struct arena a;
    struct query q;
    unsigned false_positives = 0;

    (void)state;
    arena_init(&a, NULL);
    bloom_begin(&builder);
    buf_init(&bloom, 1u << 20);
    for (unsigned i = 0; i < 1000; i++) {
        (void)snprintf(id, sizeof id, "req_%u", i);
        bloom_add(&builder, &(struct row){.id = slice_str(id), .team = SLICE("dev")});
    }
    bloom_end(&builder, &bloom);
    for (unsigned i = 0; i < 3000; i++) {
        (void)snprintf(text, sizeof text, "team=dev&id=req_%u", i);
        assert_int_equal(query_read(slice_str(text), &a, &q, NULL), 0);
        if (i < 1000) {
            assert_true(bloom_may_match(buf_slice(&bloom), &q));
        } else {
            false_positives += bloom_may_match(buf_slice(&bloom), &q);
        }
    }
    assert_true(false_positives < 60);
    buf_deinit(&bloom);
    arena_deinit(&a);
}

/* Clients choose span ids, and could reuse those of another team or of a gateway request. */
static void test_only_a_teams_own_spans_merge(void **state)
{
    const struct row span = {
        .kind = ROW_SPAN, .team = SLICE("a"), .trace = SLICE("t"), .id = SLICE("1")};
    struct row rows[] = {span, span, span, span};

    (void)state;
    for (size_t i = 0; i < 4; i++) {
        rows[i].seen_us = 1 + i;
    }
    rows[0].kind = ROW_REQUEST;
    rows[1].input = SLICE("of a");
    rows[2].team = SLICE("b");
    assert_int_equal(search_unique(rows, 4, NULL), 3);
    assert_true(slice_eq(rows[0].team, SLICE("a")) && slice_eq(rows[0].input, SLICE("of a")));
    assert_true(slice_eq(rows[1].team, SLICE("b")) && rows[1].input.n == 0);
    assert_true(rows[2].kind == ROW_REQUEST && rows[2].input.n == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_round_trip),
        cmocka_unit_test(test_long_text),
        cmocka_unit_test(test_queries),
        cmocka_unit_test(test_bloom_filter),
        cmocka_unit_test(test_only_a_teams_own_spans_merge),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
