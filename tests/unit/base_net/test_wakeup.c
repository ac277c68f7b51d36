/* Timers that other threads fire. */
#include <sched.h>
#include <stdatomic.h>

#include "base/net/wakeup.h"
#include "base/threads/thread.h"
#include "pair.h"

#define FAR_MS  60000 /* Only a lost wake-up reaches this deadline. */
#define ROUNDS  300
#define N_LOOPS 3

struct waiter {
    struct timer timer;
    uint64_t until_ms, fired_ms;
    unsigned n_fired;
    struct waiter *stops; /* Or NULL. */
    atomic_uint asked, answered;
};

static void waiter_on_fired(struct timer *t)
{
    struct waiter *w = CONTAINER_OF(t, struct waiter, timer);

    w->n_fired++;
    w->fired_ms = loop_now_ms(t->loop);
    if (w->stops != NULL) {
        timer_stop(&w->stops->timer);
    }
}

static void waiter_start(struct waiter *w, struct loop *l, uint64_t ms, void (*cb)(struct timer *t))
{
    w->until_ms = loop_now_ms(l) + ms;
    timer_init(&w->timer, l, cb);
    wakeup_wait(&w->timer, w->until_ms);
}

/* Asks the next question once the last one has been answered. */
static void waiter_on_round(struct timer *t)
{
    struct waiter *w = CONTAINER_OF(t, struct waiter, timer);

    w->fired_ms = loop_now_ms(t->loop);
    if (atomic_load(&w->answered) == ROUNDS || w->fired_ms >= w->until_ms) {
        return;
    }
    if (atomic_load(&w->answered) == atomic_load(&w->asked)) {
        atomic_fetch_add(&w->asked, 1);
    }
    wakeup_wait(t, w->until_ms);
}

static void waiter_run(void *arg)
{
    struct waiter *w = arg;
    struct loop *l = loop_new(clock_system());

    w->until_ms = loop_now_ms(l) + FAR_MS;
    timer_init(&w->timer, l, waiter_on_round);
    wakeup_wait(&w->timer, WAKEUP_NOW);
    loop_run(l);
    loop_free(l);
}

static void answerer_run(void *arg)
{
    const uint64_t until_ms = clock_mono_ms(clock_system()) + FAR_MS;
    struct waiter *w = arg;

    while (atomic_load(&w->answered) < ROUNDS && clock_mono_ms(clock_system()) < until_ms) {
        if (atomic_load(&w->answered) < atomic_load(&w->asked)) {
            atomic_fetch_add(&w->answered, 1);
            wakeup_all();
        } else {
            (void)sched_yield();
        }
    }
}

static void threads_wake_several_loops(void **state)
{
    struct waiter w[N_LOOPS] = {0};
    pthread_t loops[N_LOOPS], answerers[N_LOOPS];

    (void)state;
    for (size_t i = 0; i < N_LOOPS; i++) {
        assert_int_equal(thread_start(&loops[i], "waiter", waiter_run, &w[i]), 0);
        assert_int_equal(thread_start(&answerers[i], "answerer", answerer_run, &w[i]), 0);
    }
    for (size_t i = 0; i < N_LOOPS; i++) {
        thread_join(loops[i]);
        thread_join(answerers[i]);
        assert_int_equal(atomic_load(&w[i].answered), ROUNDS);
        assert_true(w[i].fired_ms < w[i].until_ms);
    }
}

/* Returns a loop that has seen all announcements so far. */
static struct loop *settled_loop(void)
{
    struct loop *l = loop_new(clock_system());
    struct waiter w = {0};

    waiter_start(&w, l, 0, waiter_on_fired);
    assert_int_equal(w.n_fired, 0);
    loop_run(l);
    assert_int_equal(w.n_fired, 1);
    return l;
}

static void a_change_between_check_and_wait_is_not_lost(void **state)
{
    struct loop *l = settled_loop();
    struct waiter w = {0};

    (void)state;
    wakeup_all();
    waiter_start(&w, l, FAR_MS, waiter_on_fired);
    loop_run(l);
    assert_int_equal(w.n_fired, 1);
    assert_true(w.fired_ms < w.until_ms);
    loop_free(l);
}

static void each_waiter_keeps_its_deadline(void **state)
{
    struct loop *l = settled_loop();
    struct waiter far = {0}, late = {.stops = &far}, soon = {0};

    (void)state;
    waiter_start(&far, l, FAR_MS, waiter_on_fired);
    waiter_start(&late, l, 30, waiter_on_fired);
    waiter_start(&soon, l, 10, waiter_on_fired);
    loop_run(l);
    assert_true(soon.n_fired == 1 && soon.fired_ms >= soon.until_ms);
    assert_true(late.n_fired == 1 && late.fired_ms >= late.until_ms);
    assert_int_equal(far.n_fired, 0);
    assert_true(loop_now_ms(l) < far.until_ms); /* A stopped waiter does not hold the loop. */
    loop_free(l);
}

static void a_stopped_or_restarted_timer_is_not_woken(void **state)
{
    struct loop *l = settled_loop();
    struct waiter second = {0}, first = {.stops = &second}, plain = {0};

    (void)state;
    waiter_start(&first, l, FAR_MS, waiter_on_fired);
    waiter_start(&second, l, FAR_MS, waiter_on_fired);
    waiter_start(&plain, l, 10, waiter_on_fired);
    timer_start(&plain.timer, 30);
    wakeup_all();
    loop_run(l);
    assert_int_equal(first.n_fired, 1);
    assert_int_equal(second.n_fired, 0);
    assert_true(plain.n_fired == 1 && plain.fired_ms >= plain.until_ms + 20);
    loop_free(l);
    wakeup_all(); /* The loop has left no subscription behind. */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(threads_wake_several_loops),
        cmocka_unit_test(a_change_between_check_and_wait_is_not_lost),
        cmocka_unit_test(each_waiter_keeps_its_deadline),
        cmocka_unit_test(a_stopped_or_restarted_timer_is_not_woken),
    };

    return cmocka_run_group_tests_name("wakeup", tests, NULL, NULL);
}
