/* Tests that teams take turns on the threads that parse large bodies. */
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/clock.h"
#include "node/pipeline/request/offload/offload.h"

#define BUSY_TEAMS 4 /* As many as there are threads. */

static struct job {
    struct offload_job job;
    sem_t go;
} jobs[BUSY_TEAMS + OFFLOAD_QUEUE_MAX + 2];
static struct mailbox *mailbox;
static _Atomic(struct job *) last_started;
static sem_t started;
static size_t n_jobs, n_done;

static void run(struct offload_job *j)
{
    last_started = (struct job *)j;
    (void)sem_post(&started);
    (void)sem_wait(&((struct job *)j)->go);
}

static void done(struct letter *l)
{
    (void)l;
    if (++n_done == n_jobs) {
        mailbox_close(mailbox);
    }
}

static bool submit(struct offload *o, const char *team)
{
    struct job *j = &jobs[n_jobs];
    bool taken;

    j->job = (struct offload_job){.run = run, .done.deliver = done, .reply = mailbox};
    (void)sem_init(&j->go, 0, 0);
    taken = offload_submit(o, slice_str(team), &j->job);
    n_jobs += taken;
    return taken;
}

static void a_long_queue_does_not_delay_another_team(void **state)
{
    static const char *const busy[BUSY_TEAMS] = {"a", "b", "c", "d"};
    struct loop *loop = loop_new(clock_system());
    struct offload *o = offload_new(1);

    (void)state;
    mailbox = mailbox_new(loop);
    (void)sem_init(&started, 0, 0);
    for (size_t i = 0; i < BUSY_TEAMS; i++) {
        assert_true(submit(o, busy[i]));
        (void)sem_wait(&started);
    }
    while (submit(o, "a")) {
    }
    assert_int_equal(n_jobs, BUSY_TEAMS + OFFLOAD_QUEUE_MAX);
    assert_true(submit(o, "late"));
    (void)sem_post(&jobs[0].go);
    (void)sem_wait(&started);
    assert_ptr_equal(last_started, &jobs[n_jobs - 1]);
    for (size_t i = 0; i < n_jobs; i++) {
        (void)sem_post(&jobs[i].go);
    }
    loop_run(loop);
    offload_free(o);
    loop_free(loop);
    assert_int_equal(n_done, n_jobs);
}

static void only_a_waiting_job_can_be_withdrawn(void **state)
{
    struct loop *loop = loop_new(clock_system());
    struct offload *o = offload_new(1);

    (void)state;
    n_jobs = n_done = 0;
    mailbox = mailbox_new(loop);
    (void)sem_init(&started, 0, 0);
    assert_true(submit(o, "a"));
    (void)sem_wait(&started);
    assert_true(submit(o, "a"));
    assert_false(offload_withdraw(o, &jobs[0].job));
    assert_true(offload_withdraw(o, &jobs[1].job));
    n_jobs--;
    (void)sem_post(&jobs[0].go);
    loop_run(loop);
    offload_free(o);
    loop_free(loop);
    assert_ptr_equal(last_started, &jobs[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_queue_does_not_delay_another_team),
        cmocka_unit_test(only_a_waiting_job_can_be_withdrawn),
    };

    return cmocka_run_group_tests_name("offload", tests, NULL, NULL);
}
