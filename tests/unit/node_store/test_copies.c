/* Replication between two records threads: the replica gets every row, as rows or in blocks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/metrics.h"
#include "node/telemetry/store/records.h"
#include "node/telemetry/store/store.h"
#include "tests/unit/scratch.h"

struct pair {
    char dirs[2][SCRATCH_PATH_BYTES];
    struct loop *loop;
    struct mailbox *mailbox;
    struct records *nodes[2];
    _Atomic bool disk_low;     /* The first node's disk. */
    _Atomic bool is_down;      /* The second node. */
    struct records_copy *copy; /* Only one is in flight at a time. */
    struct records_ingest ingest;
    unsigned n_added, n_copies, n_blocks, n_replies;
};
static struct pair w;
static char dir[SCRATCH_DIR_BYTES];

static void on_stored(struct records_ingest *k)
{
    assert_int_equal(k->status, 0);
    w.n_copies++;
    w.n_blocks += k->is_block;
    records_copied(w.copy, 0);
    loop_stop(w.loop);
}

static void on_copy(void *arg, struct records_copy *c)
{
    (void)arg;
    if (atomic_load(&w.is_down)) {
        records_copied(c, Q_ENOQUORUM);
        return;
    }
    w.copy = c;
    w.ingest = (struct records_ingest){.rows = c->rows,
                                       .is_copy = true,
                                       .is_block = c->is_block,
                                       .reply = w.mailbox,
                                       .done = on_stored};
    records_ingest(w.nodes[1], &w.ingest);
}

static void on_letter(struct letter *l)
{
    (void)l;
    w.n_replies++;
    loop_stop(w.loop);
}

static void on_result(struct records_query *a)
{
    on_letter(&a->letter);
}

static void until_more(const unsigned *count)
{
    for (unsigned was = *count; *count == was;) {
        loop_run(w.loop);
    }
}

static int set_up(void **state)
{
    (void)state;
    w = (struct pair){.loop = loop_new(clock_system())};
    w.mailbox = mailbox_new(w.loop);
    assert_true(scratch_create(dir));
    for (int i = 0; i < 2; i++) {
        (void)snprintf(w.dirs[i], sizeof w.dirs[i], "%s/%d", dir, i);
        w.nodes[i] = records_start(&(struct records_cfg){.dir = w.dirs[i],
                                                         .keep_ms = 3600000,
                                                         .bytes_max = 1u << 30,
                                                         .disk_low = i == 0 ? &w.disk_low : NULL,
                                                         .copy = i == 0 ? on_copy : NULL});
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        struct letter closed = {.deliver = on_letter};
        records_close(w.nodes[i], &closed, w.mailbox);
        until_more(&w.n_replies);
        records_free(w.nodes[i]);
    }
    mailbox_close(w.mailbox);
    loop_free(w.loop);
    return scratch_remove(dir) ? 0 : -1;
}

static void send_rows(unsigned n, struct slice input)
{
    struct row r = {.node = SLICE("n1"),
                    .input = input,
                    .seen_us = (uint64_t)clock_wall_ms(clock_system()) * 1000};
    char id[SLICE_U64_BYTES];
    struct buf rows;

    buf_init(&rows, 4 * RECORDS_PART_BYTES);
    while (n-- > 0) {
        r.id = slice_u64(++w.n_added, id);
        row_add(&rows, &r);
    }
    records_add(w.nodes[0], &rows);
}

/* Adds @n rows and waits until they are replicated. */
static void add(unsigned n)
{
    send_rows(n, SLICE(""));
    until_more(&w.n_copies);
}

/* Counts the rows that nodes @from to @to have between them. */
static uint64_t count(size_t from, size_t to, const char *query)
{
    struct search_page page = {.next_us = UINT64_MAX, .next_id = SLICE("")};
    struct slice results[2];
    struct records_query q;
    struct arena a;
    uint64_t n = 0;

    arena_init(&a, NULL);
    for (; page.next_us > 0; n += page.n) {
        const char *text = arena_printf(&a, "%s&limit=1000&after=%llu:%.*s", query,
                                        (unsigned long long)page.next_us, SLICE_FMT(page.next_id));

        for (size_t i = from; i <= to; i++) {
            records_query_init(&q, slice_str(text), w.mailbox, on_result);
            records_query(w.nodes[i], &q);
            until_more(&w.n_replies);
            assert_int_equal(q.status, 0);
            results[i] = arena_slice(&a, buf_slice(&q.result));
            buf_deinit(&q.query);
            buf_deinit(&q.result);
        }
        search_merge(results + from, to - from + 1, 1000, &a, &page);
    }
    arena_deinit(&a);
    return n;
}

static void test_a_busy_node_sends_blocks(void **state)
{
    (void)state;
    add(3);
    assert_int_equal(w.n_blocks, 0);
    for (int i = 0; i < 4; i++) {
        add(STORE_BLOCK_ROWS);
    }
    add(7); /* A partial block is sent after a timeout. */
    assert_int_equal(w.n_blocks, 4);
    assert_int_equal(count(0, 1, ""), w.n_added);
    assert_int_equal(count(1, 1, ""), w.n_added);
    assert_int_equal(count(1, 1, "id=2500"), 1);
}

static void test_large_rows_make_a_node_busy(void **state)
{
    static const char text[ROW_TEXT_BYTES_MAX];

    (void)state;
    for (int i = 0; i < 48; i++) { /* 6 MiB in fewer than 100 rows. */
        send_rows(2, slice_of(text, sizeof text));
    }
    assert_int_equal(count(0, 0, ""), w.n_added);
    while (w.n_blocks == 0) {
        until_more(&w.n_copies);
    }
    assert_int_equal(count(0, 1, ""), w.n_added);
}

static void test_the_replica_has_what_a_full_disk_dropped(void **state)
{
    (void)state;
    add(3);
    atomic_store(&w.disk_low, true);
    add(STORE_BLOCK_ROWS);
    atomic_store(&w.disk_low, false);
    assert_int_equal(count(0, 0, ""), 3);
    assert_int_equal(count(0, 1, ""), w.n_added);
}

static void test_a_search_finds_gathered_rows(void **state)
{
    (void)state;
    add(STORE_BLOCK_ROWS);
    send_rows(7, SLICE(""));
    assert_int_equal(count(0, 0, ""), w.n_added);
    assert_int_equal(count(0, 0, "id=1003"), 1);
    until_more(&w.n_copies);
    assert_int_equal(count(0, 1, ""), w.n_added);
}

static void test_replication_overflow_is_counted(void **state)
{
    static const char text[32u << 10];
    const int64_t before = metric_read(METRIC_records_uncopied_total);

    (void)state;
    atomic_store(&w.is_down, true);
    for (int i = 0; i < 24; i++) { /* 12 MiB, of which the queue holds 8. */
        send_rows(16, slice_of(text, sizeof text));
    }
    assert_int_equal(count(0, 0, ""), w.n_added);
    assert_in_range(metric_read(METRIC_records_uncopied_total) - before, 7 * 16, 9 * 16);
}

#define PAIR_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        PAIR_TEST(test_a_busy_node_sends_blocks),
        PAIR_TEST(test_large_rows_make_a_node_busy),
        PAIR_TEST(test_the_replica_has_what_a_full_disk_dropped),
        PAIR_TEST(test_a_search_finds_gathered_rows),
        PAIR_TEST(test_replication_overflow_is_counted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
