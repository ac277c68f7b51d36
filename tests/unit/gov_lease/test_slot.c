/* The hot path: what a slot gives, takes back and counts, alone and under threads. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/gov/lease/slot.h"

#define THREADS 4
#define ROUNDS  20000

static i128 used_of(struct slot *s)
{
    return s->G - s->R - atomic_load(&s->avail);
}

static void test_take_or_nothing(void **state)
{
    struct slot *s = slot_new(7, 3, 1, UNIT_USD);

    (void)state;
    slot_grant(s, 100);
    assert_false(slot_take(s, 101));
    assert_true(slot_take(s, 60));
    assert_false(slot_take(s, 41));
    assert_int_equal(atomic_load(&s->avail), 40);
    assert_int_equal(slot_inflight(s), 1);
    assert_int_equal(slot_settle(s, 60, 25), 0);
    assert_int_equal(atomic_load(&s->avail), 75);
    slot_harvest(s, 1000);
    assert_true(s->S == 25 && s->O == 0);
    slot_free(s);
}

static void test_untake_leaves_no_trace(void **state)
{
    struct slot *s = slot_new(7, 3, 1, UNIT_USD);

    (void)state;
    slot_grant(s, 10);
    assert_true(slot_take(s, 10));
    slot_untake(s, 10);
    slot_harvest(s, 1000);
    assert_int_equal(atomic_load(&s->avail), 10);
    assert_int_equal(slot_inflight(s), 0);
    assert_true(s->S == 0 && s->gross_ps == 0);
    slot_free(s);
}

static void test_overrun_is_paid_from_what_is_here_then_counted(void **state)
{
    struct slot *s = slot_new(7, 3, 1, UNIT_USD);

    (void)state;
    slot_grant(s, 100);
    assert_true(slot_take(s, 40));
    assert_int_equal(slot_settle(s, 40, 130), 30); /* 40 reserved, 60 here, 30 beyond. */
    slot_harvest(s, 1000);
    assert_true(s->S == 100 && s->O == 30);
    assert_int_equal(atomic_load(&s->avail), 0);
    slot_free(s);
}

static void test_absurd_overruns_do_not_wrap(void **state)
{
    struct slot *s = slot_new(7, 3, 1, UNIT_OUTPUT_TOKENS);

    (void)state;
    slot_grant(s, 10);
    assert_true(slot_take(s, 5));
    assert_true(slot_take(s, 5));
    (void)slot_settle(s, 5, INT64_MAX);
    (void)slot_settle(s, 5, INT64_MAX);
    slot_harvest(s, 1000);
    assert_true(s->S == 10);
    assert_true(s->O == INT64_MAX);
    slot_free(s);
}

/* A limit of more than 2^63 is granted in parts that the atomics can hold. */
static void test_huge_grants_are_taken_in_parts(void **state)
{
    struct slot *s = slot_new(7, 3, 1, UNIT_USD);
    const i128 G = (i128)INT64_MAX * 10;

    (void)state;
    for (int i = 0; i < 20; i++) {
        slot_grant(s, G);
        assert_true(atomic_load(&s->avail) >= 0);
        assert_true(s->G <= G);
    }
    assert_true(s->G == SLOT_OUT_MAX);
    assert_true(slot_take(s, SLOT_OUT_MAX));
    (void)slot_settle(s, SLOT_OUT_MAX, SLOT_OUT_MAX);
    slot_harvest(s, 1000);
    slot_grant(s, G); /* Spent: the next part fits. */
    assert_true(s->G == 2 * (i128)SLOT_OUT_MAX);
    slot_free(s);
}

static void test_grants_are_cumulative(void **state)
{
    struct slot *s = slot_new(7, 3, 1, UNIT_USD);

    (void)state;
    slot_grant(s, 100);
    slot_grant(s, 100); /* The same reply twice. */
    slot_grant(s, 60);  /* An older one, late. */
    assert_int_equal(atomic_load(&s->avail), 100);
    s->R += slot_withdraw(s, 30);
    slot_grant(s, 100);
    assert_int_equal(atomic_load(&s->avail), 70);
    assert_int_equal(slot_withdraw(s, 500), 70);
    assert_int_equal(slot_withdraw(s, 1), 0);
    slot_free(s);
}

static void test_needs_add_up_without_overflow(void **state)
{
    struct gacct *a = gacct_new(1, UNIT_USD);
    i128 sum = 0;

    (void)state;
    for (int i = 0; i < 1000; i++) {
        gacct_need_add(a, INT64_MAX - i);
        sum += INT64_MAX - i;
    }
    assert_true(gacct_need(a) == sum);
    for (int i = 0; i < 1000; i++) {
        gacct_need_sub(a, INT64_MAX - i);
    }
    assert_true(gacct_need(a) == 0);
    gacct_unref(a);
}

/* --- threads --- */

struct spender {
    struct slot *slots[2]; /* All or nothing over both. */
    uint64_t seed;
    i128 spent;
    uint64_t admitted;
};

static void *spender_run(void *arg)
{
    struct spender *p = arg;
    struct rng rng;

    rng_init_seed(&rng, p->seed);
    for (int i = 0; i < ROUNDS; i++) {
        int64_t w = 1 + (int64_t)rng_below(&rng, 50);
        int64_t cost = (int64_t)rng_below(&rng, (uint64_t)w + 1);
        if (!slot_take(p->slots[0], w)) {
            continue;
        }
        if (!slot_take(p->slots[1], w)) {
            slot_untake(p->slots[0], w);
            continue;
        }
        assert_true(atomic_load(&p->slots[0]->avail) >= 0);
        (void)slot_settle(p->slots[0], w, cost);
        (void)slot_settle(p->slots[1], w, cost);
        p->spent += cost;
        p->admitted++;
    }
    return NULL;
}

/* At every look of the manager: S + R <= G, and what is used never exceeds G - R. */
static void test_threads_never_use_more_than_is_granted(void **state)
{
    struct slot *s[2] = {slot_new(1, 0, 1, UNIT_USD), slot_new(2, 0, 1, UNIT_USD)};
    struct spender p[THREADS];
    pthread_t t[THREADS];
    i128 G = 0, spent = 0;
    uint64_t admitted = 0;

    (void)state;
    G = 1000; /* There is something to do from the beginning. */
    slot_grant(s[0], G);
    slot_grant(s[1], G);
    for (size_t i = 0; i < THREADS; i++) {
        p[i] = (struct spender){.slots = {s[0], s[1]}, .seed = i + 1};
        assert_int_equal(pthread_create(&t[i], NULL, spender_run, &p[i]), 0);
    }
    for (uint64_t now = 1; G < 200000; now++) {
        G += 100;
        for (size_t i = 0; i < 2; i++) {
            slot_grant(s[i], G);
            slot_harvest(s[i], now);
            assert_true(s[i]->S + s[i]->R <= s[i]->G);
            s[i]->R += now % 7 == 0 ? slot_withdraw(s[i], 20) : 0;
            assert_true(used_of(s[i]) >= s[i]->S);
        }
    }
    for (size_t i = 0; i < THREADS; i++) {
        pthread_join(t[i], NULL);
        spent += p[i].spent;
        admitted += p[i].admitted;
    }
    for (size_t i = 0; i < 2; i++) {
        slot_harvest(s[i], 1u << 30);
        assert_true(s[i]->S == spent && s[i]->O == 0);
        assert_true(s[i]->S + s[i]->R + atomic_load(&s[i]->avail) == s[i]->G);
        assert_int_equal(slot_inflight(s[i]), 0);
    }
    assert_true(admitted > 0);
    slot_free(s[0]);
    slot_free(s[1]);
}

/* What is left falls with each settlement here, before the ledger has heard of it, and no cost is
 * taken off twice once it has. */
static void test_what_is_left_counts_each_cost_once(void **state)
{
    struct slot *s = slot_new(7, 3, 1, UNIT_USD);
    i128 left = -1;

    (void)state;
    assert_false(slot_left(s, &left));
    assert_true(left == -1);
    slot_grant(s, 1000);
    slot_heard(s, 0, 5000);
    atomic_store(&s->left_at_us, 1);
    assert_true(slot_take(s, 100));
    assert_true(slot_left(s, &left) && left == 5000);
    (void)slot_settle(s, 100, 30);
    assert_true(slot_left(s, &left) && left == 4970);
    slot_harvest(s, 1000); /* Into SYNC 8. */
    slot_said(s, 8);
    assert_true(slot_left(s, &left) && left == 4970);
    assert_true(slot_take(s, 100));
    (void)slot_settle(s, 100, 7);
    assert_true(slot_left(s, &left) && left == 4963);
    slot_heard(s, 8, 4970); /* Its answer: the 30 are in it. */
    assert_true(slot_left(s, &left) && left == 4963);
    slot_harvest(s, 2000);
    slot_said(s, 9);
    slot_heard(s, 8, 4970); /* A late repeat says nothing of the 7. */
    assert_true(slot_left(s, &left) && left == 4963);
    slot_heard(s, 0, 4963); /* Said unasked, when the leader had the 7 already: who knows? */
    assert_true(slot_left(s, &left) && left == 4963);
    assert_true(slot_take(s, 1));
    (void)slot_settle(s, 1, 2000); /* Overrun counts too. */
    assert_true(slot_left(s, &left) && left == 2963);
    slot_free(s);
}

/* The next SYNC leaves before the answer to the last one comes. */
static void test_answers_of_several_syncs_are_told_apart(void **state)
{
    struct slot *s = slot_new(7, 3, 1, UNIT_USD);
    i128 left = -1;

    (void)state;
    slot_grant(s, 1000);
    slot_heard(s, 0, 5000);
    atomic_store(&s->left_at_us, 1);
    for (uint64_t seq = 1; seq <= 3; seq++) {
        assert_true(slot_take(s, 10));
        (void)slot_settle(s, 10, 10);
        slot_harvest(s, seq * 1000);
        slot_said(s, seq);
    }
    for (uint64_t seq = 1; seq <= 3; seq++) {
        slot_heard(s, seq, 5000 - 10 * (int64_t)seq);
        assert_true(slot_left(s, &left) && left == 4970);
    }
    slot_free(s);
}

static _Atomic bool all_spent;

static void *spend_each(void *arg)
{
    struct slot *s = arg;
    i128 left;

    for (int i = 1; i <= ROUNDS; i++) {
        assert_true(slot_take(s, 1));
        (void)slot_settle(s, 1, 1);
        assert_true(slot_left(s, &left));
        assert_int_equal(left, ROUNDS - i);
    }
    atomic_store(&all_spent, true);
    return NULL;
}

/* Whoever spends sees each cost in one place, wherever it is on its way to the ledger. */
static void test_a_cost_that_moves_counts_once(void **state)
{
    struct slot *s = slot_new(7, 3, 1, UNIT_USD);
    pthread_t thread;

    (void)state;
    slot_grant(s, ROUNDS);
    slot_heard(s, 0, ROUNDS);
    atomic_store(&s->left_at_us, 1);
    assert_int_equal(pthread_create(&thread, NULL, spend_each, s), 0);
    for (uint64_t seq = 1; !atomic_load(&all_spent); seq++) {
        slot_harvest(s, seq);
        slot_said(s, seq);
        slot_heard(s, seq, ROUNDS - (int64_t)s->S);
    }
    assert_int_equal(pthread_join(thread, NULL), 0);
    slot_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_answers_of_several_syncs_are_told_apart),
        cmocka_unit_test(test_a_cost_that_moves_counts_once),
        cmocka_unit_test(test_take_or_nothing),
        cmocka_unit_test(test_untake_leaves_no_trace),
        cmocka_unit_test(test_overrun_is_paid_from_what_is_here_then_counted),
        cmocka_unit_test(test_absurd_overruns_do_not_wrap),
        cmocka_unit_test(test_huge_grants_are_taken_in_parts),
        cmocka_unit_test(test_grants_are_cumulative),
        cmocka_unit_test(test_needs_add_up_without_overflow),
        cmocka_unit_test(test_what_is_left_counts_each_cost_once),
        cmocka_unit_test(test_threads_never_use_more_than_is_granted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
