/* Tests when the join index takes a revision, with notes in any order; and its marks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/telemetry/query/join_index.h"

#define SEGMENT   7
#define SECOND_US 1000000u
#define TRACE     0x100u
#define RIVAL     0x200u
#define REQUEST   0x300u
#define START     0x400u

#define SPANS(key_, sum) {NOTE_SPANS, (key_), .segment = SEGMENT, .value = (sum), .n = 1}
/* A revision of two rows at @at. */
#define REVISION(key_, second, sum, at)                                                     \
    {NOTE_JOINED, (key_), (second) * SECOND_US, .segment = SEGMENT, .value = (at), .n = 2}, \
        {NOTE_SUMMARY, (key_), (second) * SECOND_US, .value = (sum), .n = 2}
#define CLAIM(key_, second) {NOTE_CLAIM, (key_), (second) * SECOND_US, REQUEST, .value = 1}

static void add(struct join_index *x, const struct scan_note *notes, size_t n)
{
    struct buf out;

    buf_init(&out, 1u << 20);
    for (size_t i = 0; i < n; i++) {
        scan_call_write_note(&notes[i], &out);
    }
    join_index_add(x, buf_slice(&out));
    buf_deinit(&out);
}

/* Adds the notes in a random order. With @has_request, the request is at the position 0. */
static void build(struct join_index *x, struct scan_note *notes, size_t n, uint64_t seed,
                  bool has_request)
{
    struct rng g;

    rng_init_seed(&g, seed);
    for (size_t i = 1; i < n; i++) {
        const size_t k = rng_below(&g, i + 1);
        const struct scan_note other = notes[k];

        notes[k] = notes[i];
        notes[i] = other;
    }
    join_index_init(x);
    add(x, notes, n);
    add(x, &(struct scan_note){NOTE_PLACE, .key = REQUEST, .segment = SEGMENT}, has_request);
    join_index_settle(x);
}

static uint64_t marked(struct join_index *x)
{
    const struct marks *m = &join_index_segment(x, SEGMENT)->marks;

    return m->n_words > 0 ? m->words[0] : 0;
}

static uint64_t pending(const struct join_index *x)
{
    assert_null(join_index_pending(x, 1));
    return join_index_pending(x, 0) != NULL ? join_index_pending(x, 0)->key : 0;
}

static void test_only_the_newest_revision_counts(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct scan_note notes[] = {SPANS(TRACE, 5),           SPANS(TRACE, 6),
                                    REVISION(TRACE, 1, 5, 2),  CLAIM(TRACE, 1),
                                    REVISION(TRACE, 2, 11, 4), CLAIM(TRACE, 2)};
        struct join_index x;

        build(&x, notes, ARRAY_LEN(notes), seed, true);
        assert_int_equal(pending(&x), 0);
        assert_int_equal(marked(&x), 0x31);
        assert_int_equal(join_index_holder(&x, REQUEST), TRACE);
        add(&x, &(struct scan_note)SPANS(TRACE, 7), 1);
        join_index_settle(&x);
        assert_int_equal(pending(&x), TRACE);
        assert_int_equal(marked(&x), 0);
        assert_int_equal(join_index_holder(&x, REQUEST), 0);
        join_index_deinit(&x);
    }
}

static void test_pruning_discards_only_revisions_that_lost_a_row(void **state)
{
    (void)state;
    for (uint64_t gone = 0; gone < 4; gone++) { /* The request, another row, and the revision. */
        struct scan_note notes[] = {SPANS(TRACE, 5), REVISION(TRACE, 1, 5, 2), CLAIM(TRACE, 1),
                                    SPANS(RIVAL, 6), REVISION(RIVAL, 2, 6, 4)};
        struct buf present, keys;
        struct join_index x;

        build(&x, notes, ARRAY_LEN(notes), gone, true);
        buf_init(&present, 1024);
        buf_init(&keys, 1024);
        scan_call_write_note(&(struct scan_note){NOTE_PRESENT, .segment = SEGMENT, .n = gone},
                             &present);
        scan_call_write_note(
            &(struct scan_note){NOTE_PRESENT, .segment = SEGMENT, .value = gone + 1, .n = 9},
            &present);
        join_index_prune(&x, buf_slice(&present), &keys);
        add(&x, &(struct scan_note)SPANS(TRACE, 5), keys.n / sizeof(uint64_t));
        join_index_settle(&x);
        assert_int_equal(pending(&x), gone == 1 ? 0 : TRACE);
        assert_int_equal(marked(&x), gone == 1 ? 0x3d : 0x30);
        assert_int_equal(join_index_holder(&x, REQUEST), gone == 1 ? TRACE : 0);
        buf_deinit(&present);
        buf_deinit(&keys);
        join_index_deinit(&x);
    }
}

static void test_a_request_counts_for_one_trace(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct scan_note notes[] = {SPANS(TRACE, 5), REVISION(TRACE, 1, 5, 2), CLAIM(TRACE, 1),
                                    SPANS(RIVAL, 6), REVISION(RIVAL, 2, 6, 4), CLAIM(RIVAL, 2)};
        struct join_index x;

        build(&x, notes, ARRAY_LEN(notes), seed, true);
        assert_int_equal(pending(&x), RIVAL);
        assert_int_equal(marked(&x), 0xd);
        join_index_deinit(&x);
    }
}

static void test_a_revision_must_be_whole(void **state)
{
    struct scan_note cut[] = {SPANS(TRACE, 5), {NOTE_SUMMARY, TRACE, 1, .value = 5, .n = 2}};
    struct scan_note twice[] = {SPANS(TRACE, 5), REVISION(TRACE, 1, 5, 2),
                                REVISION(TRACE, 1, 5, 4)};
    struct scan_note without_request[] = {SPANS(TRACE, 5), REVISION(TRACE, 1, 5, 2),
                                          CLAIM(TRACE, 1)};
    struct scan_note without_spans[] = {REVISION(TRACE, 1, 5, 2)};
    const struct {
        struct scan_note *notes;
        size_t n;
        uint64_t pending;
    } cases[] = {{cut, ARRAY_LEN(cut), TRACE},
                 {twice, ARRAY_LEN(twice), TRACE},
                 {without_request, ARRAY_LEN(without_request), TRACE},
                 {without_spans, ARRAY_LEN(without_spans), 0}};

    (void)state;
    for (size_t i = 0; i < 20 * ARRAY_LEN(cases); i++) {
        struct join_index x;

        build(&x, cases[i / 20].notes, cases[i / 20].n, i, false);
        assert_int_equal(pending(&x), cases[i / 20].pending);
        assert_int_equal(marked(&x), 0);
        join_index_deinit(&x);
    }
}

static void test_a_late_request_outdates_an_open_call(void **state)
{
    const struct scan_note request = {NOTE_REQUESTS, 0, SECOND_US, START, .n = 1};
    struct scan_note notes[] = {SPANS(TRACE, 5),
                                REVISION(TRACE, 60, 5, 2),
                                {NOTE_OPEN, TRACE, 60 * SECOND_US, START, .n = 0},
                                request};
    struct join_index x;

    (void)state;
    build(&x, notes, ARRAY_LEN(notes), 1, false);
    assert_int_equal(pending(&x), 0); /* That one was there when the revision was made. */
    add(&x, &request, 1);
    join_index_settle(&x);
    assert_int_equal(pending(&x), TRACE);
    join_index_deinit(&x);
}

/* The request arrived before the revision was made, but reached a store only afterwards. */
static void test_the_writer_notices_a_missed_request(void **state)
{
    const struct scan_note requests[] = {{NOTE_REQUESTS, 0, SECOND_US, START, .n = 1},
                                         {NOTE_REQUESTS, TRACE, SECOND_US, START + 2, .n = 1},
                                         {NOTE_REQUESTS, RIVAL, SECOND_US, START + 2, .n = 1}};
    const struct scan_note revision[] = {REVISION(TRACE, 60, 5, 2),
                                         {NOTE_OPEN, TRACE, 60 * SECOND_US, START, .n = 0}};

    (void)state;
    for (size_t i = 0; i < 2 * ARRAY_LEN(requests); i++) {
        struct scan_note notes[] = {SPANS(TRACE, 5), requests[0]};
        struct join_index x;

        build(&x, notes, ARRAY_LEN(notes), 1, false);
        x.is_writing = true;
        add(&x, &requests[i / 2], 1);
        if (i % 2 == 1) {
            join_index_settle(&x); /* A query came in between. */
        }
        add(&x, revision, ARRAY_LEN(revision));
        join_index_settle(&x);
        join_index_review(&x);
        assert_int_equal(pending(&x), requests[i / 2].trace != RIVAL ? TRACE : 0);
        join_index_deinit(&x);
    }
}

static void test_marks(void **state)
{
    enum { N = 700 };

    (void)state;
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct marks m = {.n_words = 0}, copy = {.n_words = 0};
        bool expected[N] = {false};
        struct buf out;
        struct rng g;
        size_t end;

        rng_init_seed(&g, seed);
        for (unsigned i = 0; i < 12; i++) {
            const size_t from = rng_below(&g, N),
                         n = rng_below(&g, N - from + 1) >> rng_below(&g, 6);

            marks_set(&m, from, n, i % 3 != 0);
            memset(expected + from, i % 3 != 0, n);
        }
        end = rng_below(&g, N);
        buf_init(&out, 1u << 20);
        marks_write(&m, &out);
        assert_true(marks_read(&copy, buf_slice(&out), end));
        for (size_t i = 0; i < N; i++) {
            assert_int_equal(marks_has(&m, i), expected[i]);
            assert_int_equal(marks_has(&copy, i), expected[i] && i < end);
        }
        buf_deinit(&out);
        marks_clear(&m);
        marks_clear(&copy);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_the_newest_revision_counts),
        cmocka_unit_test(test_pruning_discards_only_revisions_that_lost_a_row),
        cmocka_unit_test(test_a_request_counts_for_one_trace),
        cmocka_unit_test(test_a_revision_must_be_whole),
        cmocka_unit_test(test_a_late_request_outdates_an_open_call),
        cmocka_unit_test(test_the_writer_notices_a_missed_request),
        cmocka_unit_test(test_marks),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
