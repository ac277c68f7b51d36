/* Adds up random replies to ASK_COVERAGE, and compares the result with a model. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/gov/coverage_report.h"
#include "raft/table/record.h"

#define SEEDS 100
#define NODES 3

/* COVERAGE_APPLIED is never sent, so its place has a reason of a later version. */
static const char *const reasons[COVERAGE_REASONS] = {
    "unheard_of",
#define X(NAME, reason, ...) reason,
#include "node/gov/view/coverage.def"
#undef X
};

static uint64_t add_number(struct rng *g, struct buf *reply)
{
    const uint64_t n = rng_below(g, UINT64_C(1) << 42);

    buf_add_u64le(reply, n);
    return n;
}

static void add_count(struct rng *g, struct buf *reply, struct coverage_count *sum)
{
    sum->n += add_number(g, reply);
    sum->last_ms = (int64_t)i128_max(sum->last_ms, add_number(g, reply));
}

static void add_rule(struct rng *g, struct buf *reply, struct coverage_figures *sum)
{
    const bool is_counted = rng_below(g, 4) > 0;

    buf_add_u8(reply, is_counted);
    if (!is_counted) {
        return;
    }
    sum->age_ms = (uint64_t)i128_max(sum->age_ms, add_number(g, reply));
    sum->requests += add_number(g, reply);
    add_count(g, reply, &sum->matched);
    record_add_text(reply, SLICE("p/m"));
    for (uint64_t left = rng_below(g, 5); left > 0; left--) {
        const uint64_t i = rng_below(g, COVERAGE_REASONS);

        record_add_text(reply, slice_str(reasons[i]));
        add_count(g, reply, &sum->skipped[i > 0 ? i : COVERAGE_OTHER]);
    }
    record_add_text(reply, SLICE(""));
}

static void check_truncations(struct slice reply)
{
    for (size_t n = 0; n < reply.n; n++) {
        struct coverage_row last = {0}, first = {.next = &last};

        assert_false(coverage_report_add(&first, slice_of(reply.p, n)));
    }
}

static void test_replies_add_up_and_truncated_ones_are_refused(void **state)
{
    struct buf reply;
    struct rng g;

    (void)state;
    buf_init(&reply, 4096);
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct coverage_row last = {0}, first = {.next = &last};
        struct coverage_figures sums[2] = {{0}};

        rng_init_seed(&g, seed);
        for (size_t i = 0; i < NODES; i++) {
            buf_clear(&reply);
            add_rule(&g, &reply, &sums[0]);
            add_rule(&g, &reply, &sums[1]);
            assert_true(coverage_report_add(&first, buf_slice(&reply)));
            check_truncations(buf_slice(&reply));
        }
        assert_memory_equal(&first.sum, &sums[0], offsetof(struct coverage_figures, unpriced));
        assert_memory_equal(&last.sum, &sums[1], offsetof(struct coverage_figures, unpriced));
        assert_string_equal(last.sum.unpriced,
                            sums[1].skipped[COVERAGE_UNPRICED].n > 0 ? "p/m" : "");
    }
    buf_deinit(&reply);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_replies_add_up_and_truncated_ones_are_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
