/* The record store: restarts, paging, filters, expiry and retention. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include <cmocka.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/rng.h"
#include "node/telemetry/store/head.h"
#include "node/telemetry/store/store_i.h"
#include "tests/unit/scratch.h"

#define ROWS 4500

static char dir[SCRATCH_DIR_BYTES];

static int set_up(void **state)
{
    (void)state;
    return scratch_create(dir) ? 0 : -1;
}

static int tear_down(void **state)
{
    (void)state;
    return scratch_remove(dir) ? 0 : -1;
}

static struct store *open_store(uint64_t keep_ms, uint64_t bytes_max)
{
    static const uint8_t key[32] = {7};
    const struct store_cfg cfg = {dir, key, keep_ms, bytes_max, clock_system()};
    struct errmsg err = {{0}};
    struct store *s = NULL;

    assert_int_equal(store_open(&cfg, &s, &err), 0);
    return s;
}

static void add(struct store *s, unsigned i, uint64_t seen_us)
{
    char id[32], user[32];
    struct row r = {.seen_us = seen_us, .team = SLICE("dev")};
    struct buf b;

    (void)snprintf(id, sizeof id, "req_%05u", i);
    (void)snprintf(user, sizeof user, "u%u", i % 7);
    r.id = slice_str(id);
    r.user = slice_str(user);
    buf_init(&b, 1u << 20);
    row_add(&b, &r);
    assert_int_equal(store_add(s, buf_slice(&b), false, NULL), 0);
    buf_deinit(&b);
}

/* Counts the rows on all pages of @query, in minimal steps as on a busy node. */
static size_t search_all(struct store *s, const char *query, struct arena *a)
{
    char next[128] = "", text[256];
    uint64_t last = UINT64_MAX;
    size_t found = 0;

    do {
        struct search_page page;
        struct search *f;
        struct slice result;
        struct buf out;
        (void)snprintf(text, sizeof text, "%s%s", query, next);
        f = search_new(slice_str(text), NULL);
        assert_non_null(f);
        while (!search_step(f, s, clock_mono_us(clock_system()))) {
        }
        buf_init(&out, 64u << 20);
        search_result(f, &out);
        search_free(f);
        result = arena_slice(a, buf_slice(&out));
        buf_deinit(&out);
        search_merge(&result, 1, 100, a, &page);
        for (size_t i = 0; i < page.n; i++) {
            assert_true(page.rows[i].seen_us <= last);
            last = page.rows[i].seen_us;
        }
        found += page.n;
        next[0] = 0;
        if (page.next_us > 0) {
            (void)snprintf(next, sizeof next, "&after=%llu:%.*s", (unsigned long long)page.next_us,
                           SLICE_FMT(page.next_id));
        }
    } while (next[0] != 0);
    return found;
}

static void test_rows_are_found_after_a_restart(void **state)
{
    uint64_t now = (uint64_t)clock_wall_ms(clock_system()) * 1000 - ROWS;
    struct store *s = open_store(1000000, 1u << 30);
    struct arena a;
    struct rng g;

    (void)state;
    rng_init_seed(&g, 3);
    arena_init(&a, NULL);
    for (unsigned i = 0; i < ROWS; i++) {
        add(s, i, now + i / 3 - rng_below(&g, 50)); /* With ties, and out of order. */
    }
    assert_int_equal(search_all(s, "limit=100", &a), ROWS);
    store_close(s);
    s = open_store(1000000, 1u << 30);
    assert_int_equal(search_all(s, "limit=100", &a), ROWS);
    assert_int_equal(search_all(s, "limit=100&user=u3", &a), (ROWS + 3) / 7);
    assert_int_equal(search_all(s, "limit=100&id=req_00007", &a), 1);
    assert_int_equal(search_all(s, "limit=100&team=none", &a), 0);
    store_close(s);
    arena_deinit(&a);
}

/* The files contain no plaintext. */
static void test_data_is_encrypted(void **state)
{
    struct store *s = open_store(1000000, 1u << 30);
    char command[SCRATCH_PATH_BYTES];

    (void)state;
    for (unsigned i = 0; i < 1500; i++) { /* One block and some open rows. */
        add(s, i, (uint64_t)clock_wall_ms(clock_system()) * 1000);
    }
    store_close(s);
    (void)snprintf(command, sizeof command, "grep -rqa req_0 '%s'", dir);
    assert_int_not_equal(system(command), 0);
}

static void test_expires(void **state)
{
    int64_t now_ms = clock_wall_ms(clock_system());
    struct store *s = open_store(1000000, 1u << 30);
    uint64_t before;
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    for (unsigned i = 0; i < 2000; i++) {
        add(s, i, (uint64_t)now_ms * 1000 + i);
    }
    before = store_bytes(s);
    assert_int_equal(store_expire(s, now_ms, NULL), 0);
    assert_int_equal(search_all(s, "limit=100", &a), 2000);
    assert_int_equal(store_expire(s, now_ms + 1000100, NULL), 0);
    assert_int_equal(search_all(s, "limit=100", &a), 0);
    assert_true(store_bytes(s) < before / 10);
    store_close(s);
    s = open_store(1000000, 1); /* With no room, only the open rows stay. */
    for (unsigned i = 0; i < 2500; i++) {
        add(s, i, (uint64_t)now_ms * 1000 + i);
    }
    assert_int_equal(store_expire(s, now_ms, NULL), 0);
    assert_int_equal(search_all(s, "limit=100", &a), 500);
    store_close(s);
    arena_deinit(&a);
}

/* Dataset rows outlive the records around them. */
static void test_dataset_rows_do_not_expire(void **state)
{
    int64_t now_ms = clock_wall_ms(clock_system());
    struct store *s = open_store(1000000, 1u << 30);
    struct row r = {.seen_us = (uint64_t)now_ms * 1000,
                    .kind = ROW_ITEM,
                    .trace = SLICE("set"),
                    .dataset = SLICE("set"),
                    .parent = SLICE("span"),
                    .input = SLICE("{\"q\":1}")};
    struct arena a;
    struct buf b;
    char id[32];

    (void)state;
    arena_init(&a, NULL);
    buf_init(&b, 1u << 20);
    for (unsigned i = 0; i < 30; i++) {
        (void)snprintf(id, sizeof id, "item_%u", i);
        r.id = slice_str(id);
        row_add(&b, &r);
    }
    assert_int_equal(store_add(s, buf_slice(&b), true, NULL), 0);
    buf_deinit(&b);
    for (unsigned i = 0; i < STORE_BLOCK_ROWS - 30; i++) {
        add(s, i, (uint64_t)now_ms * 1000 + i);
    }
    for (unsigned i = 0; i < 3; i++) { /* Repeated expiry keeps them. */
        assert_int_equal(store_expire(s, now_ms + 1000100 + 100000, NULL), 0);
        assert_int_equal(search_all(s, "limit=100", &a), 0);
        assert_int_equal(search_all(s, "limit=100&kind=item&trace=set", &a), 30);
        assert_int_equal(search_all(s, "limit=100&lasting=1&parent=span", &a), 30);
        assert_int_equal(search_all(s, "limit=100&kind=item&trace=other", &a), 0);
    }
    store_close(s);
    s = open_store(1000000, 1u << 30);
    assert_int_equal(search_all(s, "limit=100&kind=item&id=item_7", &a), 1);
    for (unsigned i = 0; i < STORE_BLOCK_ROWS; i++) {
        add(s, i, (uint64_t)now_ms * 1000 + i);
    }
    store_datasets(s, SLICE("other\nset\n"));
    assert_int_equal(store_expire(s, now_ms + 1000100 + 100000, NULL), 0);
    assert_int_equal(search_all(s, "limit=100&kind=item", &a), 30);
    for (unsigned i = 0; i < STORE_BLOCK_ROWS; i++) {
        add(s, i, (uint64_t)now_ms * 1000 + i);
    }
    store_datasets(s, SLICE("other\n")); /* Their dataset is deleted. */
    assert_int_equal(store_expire(s, now_ms + 1000100 + 100000, NULL), 0);
    assert_int_equal(search_all(s, "limit=100&kind=item", &a), 0);
    store_close(s);
    arena_deinit(&a);
}

/* A quiet node never fills a block, but its rows must expire too. */
static void test_few_expire_too(void **state)
{
    int64_t now_ms = clock_wall_ms(clock_system());
    struct store *s = open_store(1000000, 1u << 30);
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    add(s, 1, (uint64_t)now_ms * 1000);
    assert_int_equal(store_expire(s, now_ms + 1000100, NULL), 0);
    assert_int_equal(search_all(s, "limit=100", &a), 0);
    store_close(s);
    arena_deinit(&a);
}

/* --- many rows, one per second, from three teams in turn --- */

#define MANY     (33 * STORE_BLOCK_ROWS + 300)
#define FIRST_MS 1700000000000ll
#define END_MS   (FIRST_MS + MANY * 1000ll)

static struct store *open_many(struct buf *rows)
{
    struct store *s = open_store(UINT64_MAX / 2, 1u << 30);
    struct rng g;
    char id[32];

    rng_init_seed(&g, 18);
    buf_init(rows, 64u << 20);
    for (unsigned i = 0; i < MANY; i++) {
        bool fails = rng_below(&g, 2000) == 0;
        struct row r = {.seen_us = (uint64_t)(FIRST_MS + i * 1000ll) * 1000,
                        .node = SLICE("n1"),
                        .team = slice_of(&"abc"[i % 3], 1),
                        .key = slice_of(&"vwxyz"[i % 5], 1),
                        .model = rng_below(&g, 2000) == 0 ? SLICE("rare") : SLICE("usual"),
                        .status = fails ? 429 : 200,
                        .code = fails ? SLICE("limit") : SLICE(""),
                        .input = SLICE("said"),
                        .total_us = rng_below(&g, 1000000),
                        .cost_pusd = rng_below(&g, 1000000)};
        (void)snprintf(id, sizeof id, "req_%05u", i);
        r.id = slice_str(id);
        row_add(rows, &r);
    }
    assert_int_equal(store_add(s, buf_slice(rows), false, NULL), 0);
    return s;
}

/* Counts the matching rows, and those of them that have content. */
static size_t count_with_content(struct store *s, const char *query, size_t *ret_with_content)
{
    struct search_page page = {.next_us = UINT64_MAX, .next_id = SLICE("")};
    struct arena a;
    size_t n = 0;

    arena_init(&a, NULL);
    for (*ret_with_content = 0; page.next_us > 0; n += page.n) {
        struct search *f = search_new(
            slice_str(arena_printf(&a, "%s&content=1&limit=1000&after=%llu:%.*s", query,
                                   (unsigned long long)page.next_us, SLICE_FMT(page.next_id))),
            NULL);
        struct slice result;
        struct buf out;

        assert_true(search_step(f, s, UINT64_MAX));
        buf_init(&out, 64u << 20);
        search_result(f, &out);
        search_free(f);
        result = arena_slice(&a, buf_slice(&out));
        buf_deinit(&out);
        search_merge(&result, 1, 1000, &a, &page);
        for (size_t i = 0; i < page.n; i++) {
            *ret_with_content += row_has_content(&page.rows[i]);
        }
    }
    arena_deinit(&a);
    return n;
}

static size_t count_of(struct store *s, const char *query)
{
    size_t with_content;

    return count_with_content(s, query, &with_content);
}

static void test_heads_agree_with_rows(void **state)
{
    static const char *const queries[] = {
        "key=x&team=a",        "code=limit",
        "model=rare&team=b",   "since=1700031000001&kind=request",
        "until=1700000150000", "since=1700031990000&until=1700032010000"};
    struct buf rows;
    struct store *s = open_many(&rows);
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    for (size_t i = 0; i < ARRAY_LEN(queries); i++) {
        struct query q;
        struct row r;
        size_t n = 0;

        assert_int_equal(query_read(slice_str(queries[i]), &a, &q, NULL), 0);
        for (struct slice rest = buf_slice(&rows), bytes; row_next(&rest, &bytes) == 1;) {
            n += row_read(bytes, &r) == 0 && query_matches(&q, &r);
        }
        assert_true(n > 0);
        assert_int_equal(count_of(s, queries[i]), n);
    }
    store_close(s);
    s = open_store((MANY - STORE_BLOCK_ROWS) * 1000ull, 1u << 30);
    assert_int_equal(store_expire(s, END_MS, NULL), 0);
    assert_int_equal(count_of(s, "until=1700002000000"), 2000 - STORE_BLOCK_ROWS);
    store_close(s);
    buf_deinit(&rows);
    arena_deinit(&a);
}

static void sweep(struct store *s, const char *team, struct retention_rule rule)
{
    struct retention *rules = retention_new();
    int rv;

    retention_add(rules, slice_str(team), &rule);
    assert_int_equal(sweep_begin(s, rules, END_MS, NULL), 0);
    while ((rv = sweep_step(s, rules, 0, NULL)) == 1) {
    }
    assert_int_equal(rv, 0);
    retention_free(rules);
}

static void test_team_retention(void **state)
{
    struct buf rows;
    struct store *s = open_many(&rows);
    uint64_t before = store_bytes(s), after;
    size_t with_content;

    (void)state;
    sweep(s, "c", (struct retention_rule){.bytes_max = before / 30}); /* A tenth of its share. */
    assert_in_range(count_of(s, "team=c"), MANY / 30, MANY / 15);
    assert_int_equal(count_of(s, "team=c&until=1700020000000"), 0);
    sweep(s, "a", (struct retention_rule){.keep_ms = 4500000});
    assert_int_equal(count_of(s, "team=a"), 1500);
    sweep(s, "b", (struct retention_rule){.content_ms = 150000}); /* Includes open rows. */
    after = store_bytes(s);
    assert_true(after < before * 2 / 3);
    store_close(s);
    s = open_store(UINT64_MAX / 2, 1u << 30);
    assert_int_equal(store_bytes(s), after);
    assert_int_equal(count_with_content(s, "team=b", &with_content), MANY / 3);
    assert_int_equal(with_content, 50);
    assert_int_equal(count_with_content(s, "team=a", &with_content), 1500);
    assert_int_equal(with_content, 1500);
    store_close(s);
    buf_deinit(&rows);
}

/* Earlier versions wrote a block of sums after every 32 blocks of rows. */
static void test_a_rollup_is_removed_when_the_store_opens(void **state)
{
    struct buf rows, block;
    struct store *s = open_many(&rows);
    const uint64_t at = s->last_at + 1, bytes = store_bytes(s);
    const uint64_t n_rows = store_copy(s, 0)->segment.rows;
    struct head h = {.n = 32000, .rollup_from = s->blocks[0].at, .newest_us = END_MS * 1000};

    (void)state;
    buf_init(&block, 1u << 20);
    shelf_pack(s->shelf, SLICE("sums"), &block);
    h.bytes = block.n;
    store_begin(s);
    (void)blocks_put(s, at, &h, buf_slice(&block));
    assert_int_equal(store_commit(s), 0);
    assert_true(blocks_head(s, at, &block, &h));
    store_close(s);
    s = open_store(UINT64_MAX / 2, 1u << 30);
    assert_false(blocks_head(s, at, &block, &h));
    assert_null(store_failure(s));
    assert_int_equal(store_bytes(s), bytes);
    assert_int_equal(store_copy(s, 0)->segment.rows, n_rows);
    assert_int_equal(count_of(s, "key=x&team=a"), MANY / 15);
    store_close(s);
    buf_deinit(&block);
    buf_deinit(&rows);
}

/* The archive gets each row exactly once, however writes and reads interleave. */
static void test_an_archive_gets_each_row_once(void **state)
{
    struct store *s = open_store(1000000, 1u << 30);
    struct store_cursor cursor = {0};
    unsigned added = 0, got = 0;
    struct buf out;
    struct rng g;
    struct row r;

    (void)state;
    rng_init_seed(&g, 5);
    buf_init(&out, 64u << 20);
    for (unsigned turn = 0; turn < 30; turn++) {
        for (uint64_t n = turn < 12 ? rng_below(&g, turn % 3 == 0 ? 2500 : 300) : 0; n > 0; n--) {
            added++;
            add(s, added, added);
        }
        buf_clear(&out);
        store_follow(s, &cursor, 1 + rng_below(&g, 50000), &out);
        for (struct slice rest = buf_slice(&out), bytes; row_next(&rest, &bytes) == 1;) {
            assert_int_equal(row_read(bytes, &r), 0);
            assert_int_equal(r.seen_us, ++got);
        }
    }
    assert_int_equal(got, added);
    buf_deinit(&out);
    store_close(s);
}

/* An old header has no teams or outcomes, so its block must be read. */
static void test_old_header_format(void **state)
{
    const char bytes[41] = {[0] = 1, [8] = 99, [16] = 5, [24] = 5, [32] = 0x46};
    const struct query q = {.has_kind = true, .kind = ROW_TOOL};
    struct head h;

    (void)state;
    assert_true(head_read(slice_of(bytes, sizeof bytes), &h));
    assert_int_equal(h.bytes, 99);
    assert_true(head_may_match(&h, &q));
}

/* Adds @n rows with 60 KB of content each in one call. */
static int add_large(struct store *s, unsigned n)
{
    static const char text[60000];
    struct row r = {.seen_us = 1, .node = SLICE("n1"), .input = slice_of(text, sizeof text)};
    struct buf b;
    char id[32];
    int rv;

    buf_init(&b, 128u << 20);
    for (unsigned i = 0; i < n; i++) {
        (void)snprintf(id, sizeof id, "span_%u", i);
        r.id = slice_str(id);
        row_add(&b, &r);
    }
    rv = store_add(s, buf_slice(&b), true, NULL);
    buf_deinit(&b);
    return rv;
}

/* A burst may exceed the capacity of the open block. */
static void test_burst(void **state)
{
    struct store *s = open_store(1000000, 1u << 30);

    (void)state;
    assert_int_equal(add_large(s, 1200), 0);
    store_close(s);
    s = open_store(1000000, 1u << 30);
    assert_int_equal(count_of(s, ""), 1200);
    store_close(s);
}

static void test_failed_write(void **state)
{
    struct store *s = open_store(1000000, 1u << 30);
    struct rlimit was;
    int rv;

    (void)state;
    assert_int_equal(add_large(s, 1), 0);
    (void)signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &was), 0);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){4096, was.rlim_max}), 0);
    rv = add_large(s, 1);
    store_close(s);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &was), 0);
    assert_int_equal(rv, Q_EIO);
    s = open_store(1000000, 1u << 30);
    assert_int_equal(count_of(s, ""), 1);
    store_close(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_rows_are_found_after_a_restart, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_data_is_encrypted, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_expires, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_dataset_rows_do_not_expire, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_few_expire_too, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_heads_agree_with_rows, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_team_retention, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_rollup_is_removed_when_the_store_opens, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_an_archive_gets_each_row_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_burst, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_failed_write, set_up, tear_down),
        cmocka_unit_test(test_old_header_format),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
