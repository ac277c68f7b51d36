/* When calls are raced, and what that adds to the bill on seeded days. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/gov/health/usual.h"
#include "node/policy/routing/extra_calls.h"
#include "node/policy/routing/race.h"

#define S       1000000ull
#define NEVER   (600 * S)
#define HISTORY 100
#define CALLS   3000
#define SEEDS   4

/* A target whose calls take up to 5 s, and most of them 3 s. */
static struct race_facts usual(uint64_t waited_s)
{
    return (struct race_facts){.waited_us = waited_s * S,
                               .target.p80_us = 3 * S,
                               .target.p99_us = 5 * S,
                               .target.n_samples = HISTORY,
                               .next = RACE_TO_WELL};
}

/* Derives the times at which a call is early and late from the percentiles in @f. */
static enum race_move decide(struct race_facts *f, int n_left)
{
    const struct usual_times t = {f->target.p80_us, f->target.p99_us, f->target.p99_us,
                                  f->target.n_samples};

    f->target.late_us = usual_late_us(t);
    f->target.early_us = usual_early_us(t);
    return race_decide(f, n_left);
}

static bool pay(struct extra_allowance a, struct race_facts *f)
{
    const enum race_move move = decide(f, extra_left(a));

    extra_add(a, move == RACE_LATE || move == RACE_EARLY ? -1 : 0);
    return move != RACE_WAIT;
}

#define MOVE(expected, waited_s, ...)              \
    do {                                           \
        struct race_facts f = usual(waited_s);     \
        (void)(__VA_ARGS__);                       \
        assert_int_equal(decide(&f, 2), expected); \
    } while (0)

static void a_call_is_raced_when_it_is_late(void **state)
{
    (void)state;
    MOVE(RACE_WAIT, 9, 0);
    MOVE(RACE_LATE, 10, 0);
    MOVE(RACE_WAIT, 1, f.target.p99_us = 1000);
    MOVE(RACE_LATE, 2, f.target.p99_us = 1000);
    MOVE(RACE_WAIT, 49, f.target.n_samples = 4);
    MOVE(RACE_LATE, 50, f.target.n_samples = 4);
    MOVE(RACE_WAIT, 239, f.target.n_samples = 0);
    MOVE(RACE_LATE, 240, f.target.n_samples = 0);
    MOVE(RACE_WAIT, 399, f.target.p99_us = 200 * S);
}

static void trouble_shortens_the_wait(void **state)
{
    (void)state;
    MOVE(RACE_WAIT, 2, f.target.is_suspect = true);
    MOVE(RACE_EARLY, 3, f.target.is_suspect = true);
    MOVE(RACE_WAIT, 2, f.target.is_out = true);
    MOVE(RACE_FREE, 3, f.target.is_out = true);
    MOVE(RACE_FREE, 3, f.target.is_trial = true);
    MOVE(RACE_FREE, 0, f.target.is_out = f.target.has_failing_probes = true);
    MOVE(RACE_LATE, 3, f.target.is_out = true, f.next = RACE_TO_OUT);
}

static void some_calls_wait_for_evidence(void **state)
{
    (void)state;
    MOVE(RACE_WAIT, 500, f.is_shielded = f.target.is_suspect = true);
    MOVE(RACE_FREE, 3, f.is_shielded = f.target.is_out = true);
    MOVE(RACE_WAIT, 500, f.next = RACE_TO_SAME);
    MOVE(RACE_LATE, 10, f.next = RACE_TO_SAME, f.target.is_suspect = true);
    MOVE(RACE_WAIT, 500, f.next = RACE_TO_SAME,
         f.target.is_out = f.target.has_failing_probes = true);
    MOVE(RACE_WAIT, 500, f.next = RACE_TO_SAME, f.target.is_suspect = f.is_silent = true);
    MOVE(RACE_LATE, 10, f.is_silent = true);
    MOVE(RACE_WAIT, 500, f.n_earlier = 1);
    MOVE(RACE_LATE, 10, f.n_earlier = 1, f.first_is_suspect = true);
    MOVE(RACE_WAIT, 500, f.n_earlier = 2, f.first_is_suspect = f.target.is_out = true);
}

static unsigned pay_all(struct extra_allowance a, enum race_move move)
{
    struct race_facts f = usual(move == RACE_LATE ? 10 : 3);
    unsigned n = 0;

    f.target.is_suspect = true;
    f.target.is_out = move == RACE_FREE;
    while (n < 100 && pay(a, &f)) {
        n++;
    }
    return n;
}

static void the_allowance_is_earned_and_bounded(void **state)
{
    _Atomic int gained = 0;
    const struct extra_allowance a = {&gained, EXTRA_RACE};

    (void)state;
    assert_int_equal(pay_all(a, RACE_EARLY), 0);
    assert_int_equal(pay_all(a, RACE_LATE), 1);
    assert_int_equal(pay_all(a, RACE_FREE), 100);
    for (int i = 0; i < 99; i++) {
        extra_earn(a);
    }
    assert_int_equal(pay_all(a, RACE_LATE), 0);
    extra_earn(a);
    assert_int_equal(pay_all(a, RACE_LATE), 1);
    extra_add(a, RACE_REWARD);
    assert_int_equal(pay_all(a, RACE_EARLY), 2);
    extra_add(a, 50 * RACE_REWARD);
    assert_int_equal(pay_all(a, RACE_LATE), 10);
}

/* --- days of one call a second, on which nothing ejects the target --- */

struct day {
    double median_s, fallback_s; /* Times are log-normal. */
    double long_jobs;            /* This share takes 30 times as long at either target. */
    double hangs;                /* This share of the calls after the first hundred. */
    bool counts_every_win;       /* A simpler rule, for comparison. */
};

static double uniform(struct rng *rng)
{
    return ((double)rng_below(rng, 1u << 30) + 0.5) / (1u << 30);
}

static uint64_t draw_us(struct rng *rng, double median_s)
{
    const double radius = sqrt(-2 * log(uniform(rng)));

    return (uint64_t)(median_s * exp(0.7 * radius * cos(2 * M_PI * uniform(rng))) * 1e6) + 1;
}

static int by_value(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

static struct race_facts facts_of(const uint64_t *times, unsigned n_times)
{
    struct race_facts f = {.target.n_samples = n_times < HISTORY ? n_times : HISTORY,
                           .next = RACE_TO_WELL};
    uint64_t sorted[HISTORY] = {0};

    memcpy(sorted, times, f.target.n_samples * sizeof *times);
    qsort(sorted, f.target.n_samples, sizeof *sorted, by_value);
    f.target.p80_us = sorted[f.target.n_samples * 80 / 100];
    f.target.p99_us = sorted[f.target.n_samples * 99 / 100];
    return f;
}

/* Returns the share of calls that were raced, and sets that which waited more than 30 s. */
static double play(struct day d, uint64_t seed, double *ret_lost)
{
    _Atomic int gained = 0;
    const struct extra_allowance allowance = {&gained, EXTRA_RACE};
    unsigned n_times = 0, n_raced = 0, n_lost = 0, suspect_until = 0;
    uint64_t times[HISTORY];
    struct rng rng;

    rng_init_seed(&rng, seed);
    for (unsigned i = 0; i < CALLS; i++) {
        const double size = uniform(&rng) < d.long_jobs ? 30 : 1;
        const bool hangs = i >= HISTORY && uniform(&rng) < d.hangs;
        const uint64_t own_us = hangs ? NEVER : draw_us(&rng, size * d.median_s);
        struct race_facts f = facts_of(times, n_times);
        uint64_t served_us = own_us;

        /* One early strike begins a minute of suspicion on every day. */
        f.target.is_suspect = i < suspect_until || (i >= HISTORY && i < HISTORY + 60);
        while (f.waited_us < own_us && !pay(allowance, &f)) {
            f.waited_us += S;
        }
        if (f.waited_us < own_us) {
            const uint64_t other_us = f.waited_us + draw_us(&rng, size * d.fallback_s);

            n_raced++;
            served_us = other_us < own_us ? other_us : own_us;
        }
        if (served_us < own_us && (d.counts_every_win || own_us >= race_loses_after_us(&f))) {
            extra_add(allowance, RACE_REWARD);
            suspect_until = i + 60;
        }
        if (!hangs) {
            times[n_times++ % HISTORY] = own_us;
        }
        extra_earn(allowance);
        n_lost += served_us > 30 * S;
    }
    *ret_lost = (double)n_lost / CALLS;
    return (double)n_raced / CALLS;
}

static void healthy_days_have_few_races(void **state)
{
    static const struct day days[] = {{.median_s = 1, .fallback_s = 1},
                                      {.median_s = 20, .fallback_s = 20},
                                      {.median_s = 1, .fallback_s = 1, .long_jobs = 0.2},
                                      {.median_s = 1, .fallback_s = 1, .long_jobs = 0.005},
                                      {.median_s = 20, .fallback_s = 1}};
    double lost;

    (void)state;
    for (size_t i = 0; i < SEEDS * (sizeof days / sizeof *days); i++) {
        assert_true(play(days[i / SEEDS], i, &lost) <= 0.015);
    }
}

static void a_quicker_fallback_would_win_for_ever_if_every_win_counted(void **state)
{
    const struct day day = {.median_s = 20, .fallback_s = 1, .counts_every_win = true};
    double lost, most = 0;

    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        most = fmax(most, play(day, seed, &lost));
    }
    assert_true(most > 0.1);
}

static void wins_pay_for_any_share_of_hangs(void **state)
{
    static const double shares[] = {0.03, 0.3, 0.8, 1};
    double lost;

    (void)state;
    for (size_t i = 0; i < SEEDS * (sizeof shares / sizeof *shares); i++) {
        (void)play((struct day){.median_s = 1, .fallback_s = 1, .hangs = shares[i / SEEDS]}, i,
                   &lost);
        assert_true(lost <= 0.002);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_call_is_raced_when_it_is_late),
        cmocka_unit_test(trouble_shortens_the_wait),
        cmocka_unit_test(some_calls_wait_for_evidence),
        cmocka_unit_test(the_allowance_is_earned_and_bounded),
        cmocka_unit_test(healthy_days_have_few_races),
        cmocka_unit_test(a_quicker_fallback_would_win_for_ever_if_every_win_counted),
        cmocka_unit_test(wins_pay_for_any_share_of_hangs),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
