/* Two nodes' records with their threads: the neighbour has every row, whichever way it went. */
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
#include "node/telemetry/store/sums.h"

struct pair {
    char dirs[2][64];
    struct loop *loop;
    struct mailbox *mailbox;
    struct records *nodes[2];
    _Atomic bool disk_low;     /* Of the first. */
    _Atomic bool is_away;      /* The second. */
    struct records_copy *copy; /* One is under way at a time. */
    struct records_keep keep;
    unsigned n_added, n_copies, n_blocks, n_answers;
};
static struct pair w;
static char folder[32];

static void on_kept(struct records_keep *k)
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
    if (atomic_load(&w.is_away)) {
        records_copied(c, Q_ENOQUORUM);
        return;
    }
    w.copy = c;
    w.keep = (struct records_keep){.rows = c->rows,
                                   .is_copy = true,
                                   .is_block = c->is_block,
                                   .reply = w.mailbox,
                                   .done = on_kept};
    records_keep(w.nodes[1], &w.keep);
}

static void on_letter(struct letter *l)
{
    (void)l;
    w.n_answers++;
    loop_stop(w.loop);
}

static void on_answer(struct records_ask *a)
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
    (void)snprintf(folder, sizeof folder, "/tmp/copies-XXXXXX");
    assert_non_null(mkdtemp(folder));
    for (int i = 0; i < 2; i++) {
        (void)snprintf(w.dirs[i], sizeof w.dirs[i], "%s/%d", folder, i);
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
    char command[64];

    (void)state;
    for (int i = 0; i < 2; i++) {
        struct letter closed = {.deliver = on_letter};
        records_close(w.nodes[i], &closed, w.mailbox);
        until_more(&w.n_answers);
        records_free(w.nodes[i]);
    }
    mailbox_close(w.mailbox);
    loop_free(w.loop);
    (void)snprintf(command, sizeof command, "rm -rf %s", folder);
    return system(command);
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

/* Returns when the neighbour has them. */
static void add(unsigned n)
{
    send_rows(n, SLICE(""));
    until_more(&w.n_copies);
}

/* By the answers of the nodes @from to @to. */
static uint64_t count(size_t from, size_t to, const char *query, bool partial)
{
    struct sums_answer answers[2] = {{.node = SLICE("n1")}, {.node = SLICE("n2")}};
    struct records_ask asks[2];
    const uint64_t *v;
    struct sums all;
    uint64_t n;

    for (size_t i = from; i <= to; i++) {
        records_ask_init(&asks[i], slice_str(query), w.mailbox, on_answer);
        asks[i].sums = true;
        records_ask(w.nodes[i], &asks[i]);
        until_more(&w.n_answers);
        answers[i].written = buf_slice(&asks[i].answer);
    }
    sums_init(&all, 0, 0);
    sums_merge(&all, answers + from, to - from + 1, SLICE(""));
    assert_int_equal(all.partial, partial);
    v = strmap_get(&all.cells, SLICE(""));
    n = v != NULL ? v[SUMS_REQUESTS] : 0;
    sums_deinit(&all);
    for (size_t i = from; i <= to; i++) {
        buf_deinit(&asks[i].query);
        buf_deinit(&asks[i].answer);
    }
    return n;
}

static void test_a_busy_node_sends_blocks(void **state)
{
    (void)state;
    add(3);
    assert_int_equal(w.n_blocks, 0);
    for (int i = 0; i < STORE_ROLLUP_BLOCKS + 2; i++) {
        add(STORE_BLOCK_ROWS);
    }
    add(7); /* The rest waits for its block, but not for ever. */
    assert_int_equal(w.n_blocks, STORE_ROLLUP_BLOCKS + 2);
    assert_int_equal(count(0, 1, "", false), w.n_added);
    assert_int_equal(count(1, 1, "", false), w.n_added);
    assert_int_equal(count(1, 1, "id=2500", false), 1);
}

static void test_what_a_full_disk_dropped_is_counted_by_the_neighbour(void **state)
{
    (void)state;
    add(3);
    atomic_store(&w.disk_low, true);
    add(STORE_BLOCK_ROWS);
    atomic_store(&w.disk_low, false);
    assert_int_equal(count(0, 0, "", true), 3);
    assert_int_equal(count(0, 1, "", true), w.n_added);
    assert_int_equal(count(0, 1, "since=9000000000000", false), 0);
}

static void test_a_search_finds_what_waits_for_its_block(void **state)
{
    (void)state;
    add(STORE_BLOCK_ROWS);
    send_rows(7, SLICE(""));
    assert_int_equal(count(0, 0, "", false), w.n_added);
    assert_int_equal(count(0, 0, "id=1003", false), 1);
    until_more(&w.n_copies);
    assert_int_equal(count(0, 1, "", false), w.n_added);
}

static void test_copies_that_cannot_wait_are_counted(void **state)
{
    static const char text[32u << 10];
    const int64_t before = metric_read(METRIC_records_uncopied_total);

    (void)state;
    atomic_store(&w.is_away, true);
    for (int i = 0; i < 24; i++) { /* 12 MiB, of which 8 can wait. */
        send_rows(16, slice_of(text, sizeof text));
    }
    assert_int_equal(count(0, 0, "", false), w.n_added);
    assert_in_range(metric_read(METRIC_records_uncopied_total) - before, 7 * 16, 9 * 16);
}

#define PAIR_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        PAIR_TEST(test_a_busy_node_sends_blocks),
        PAIR_TEST(test_what_a_full_disk_dropped_is_counted_by_the_neighbour),
        PAIR_TEST(test_a_search_finds_what_waits_for_its_block),
        PAIR_TEST(test_copies_that_cannot_wait_are_counted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
