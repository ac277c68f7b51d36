/* Commands on their way to another node's log: which results are taken for theirs. The engine and
 * the link are played. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <string.h>

#include "raft/cluster/consensus_i.h"

#define LEADER 2

/* --- an engine that has applied everything, a link that keeps the last frame's number --- */

struct engine {
    raft_index applied;
};

static struct engine engine = {.applied = 100};
static struct consensus c;
static uint64_t sent_seq;

raft_index engine_applied(const struct engine *e)
{
    return e->applied;
}

raft_index engine_last(const struct engine *e)
{
    return e->applied;
}

bool engine_is_leader(const struct engine *e)
{
    (void)e;
    return false;
}

int engine_submit(struct engine *e, const struct slice *cmds, unsigned n, raft_index *ret_first)
{
    (void)e;
    (void)cmds;
    (void)n;
    (void)ret_first;
    fail_msg("nobody leads here");
    return -1;
}

struct raft *engine_raft(struct engine *e)
{
    (void)e;
    fail_msg("nobody leads here");
    return NULL;
}

void engine_tell_commit(struct engine *e, raft_id to)
{
    (void)e;
    (void)to;
    fail_msg("nobody leads here");
}

static bool missing;

bool leader_is_missing(const struct consensus *us)
{
    (void)us;
    return missing;
}

raft_id consensus_leader_id(struct consensus *us)
{
    (void)us;
    return LEADER;
}

void consensus_rearm(struct consensus *us)
{
    (void)us;
}

void timekeeper_stamp(struct consensus *us, char *cmd, size_t n)
{
    (void)us;
    (void)cmd;
    (void)n;
}

void read_reset(struct consensus *us)
{
    (void)us;
}

bool consensus_send_frame(struct consensus *us, raft_id to, struct slice bytes)
{
    struct wire_frame f;
    struct wire_submit m;
    size_t took;

    (void)us;
    assert_int_equal(to, LEADER);
    assert_int_equal(wire_next(bytes, &f, &took), 1);
    assert_int_equal(f.type, WIRE_SUBMIT);
    assert_int_equal(wire_read_submit(f.body, NULL, &m), 0);
    sent_seq = m.seq;
    return true;
}

/* --- a life --- */

static int n_done;

static void on_done(struct submit *s)
{
    (void)s;
    n_done++;
}

/* Its first command is on its way. Returns the number under which it is. */
static uint64_t live(struct submit *s)
{
    struct cmd noop = {.type = CMD_NOOP};
    struct buf b;

    memset(&c, 0, sizeof c);
    c.loop = loop_new(clock_system());
    c.fsm = fsm_new();
    c.engine = &engine;
    submit_init(&c);
    buf_init(&b, CMD_BYTES_MAX);
    assert_int_equal(cmd_encode(&noop, &b), 0);
    *s = (struct submit){.cmd = buf_slice(&b), .cb = on_done};
    sent_seq = 0;
    n_done = 0;
    consensus_submit(&c, s);
    buf_deinit(&b);
    loop_run(c.loop);
    assert_int_equal(n_done, 0);
    assert_true(sent_seq != 0);
    return sent_seq;
}

static void die(void)
{
    submit_fail_all(&c, Q_ECANCELED);
    c.stopping = true;
    loop_run(c.loop);
    fsm_free(c.fsm);
    loop_free(c.loop);
}

static void a_result_ends_its_submit(void **state)
{
    struct submit s;
    uint64_t seq = live(&s);

    (void)state;
    submit_on_result(&c, &(struct wire_result){.seq = seq, .index = 7, .revision = 3});
    assert_int_equal(n_done, 1);
    assert_int_equal(s.result.status, 0);
    assert_int_equal(s.index, 7);
    assert_int_equal(s.result.revision, 3);
    die();
}

static void a_client_hears_of_a_change_after_the_workers(void **state)
{
    struct submit s;
    uint64_t seq = live(&s);

    (void)state;
    s.follows_hooks = true;
    c.applied_dirty = true;
    submit_on_result(&c, &(struct wire_result){.seq = seq, .index = 7});
    assert_int_equal(n_done, 0);
    submit_applied_all(&c);
    assert_int_equal(n_done, 1);
    assert_int_equal(s.result.status, 0);
    die();
}

/* The leader answers what it was sent before we crashed: our new life has sent as many. */
static void a_result_of_an_earlier_life_is_not_ours(void **state)
{
    struct submit s;
    uint64_t before = live(&s), now;

    (void)state;
    die();
    now = live(&s);
    submit_on_result(&c, &(struct wire_result){.seq = before, .index = 7, .revision = 3});
    assert_int_equal(n_done, 0);
    submit_on_result(&c, &(struct wire_result){.seq = now, .index = 8});
    assert_int_equal(n_done, 1);
    assert_int_equal(s.index, 8);
    die();
}

static void a_stop_does_not_hide_a_change_that_is_applied(void **state)
{
    struct submit s;
    uint64_t seq = live(&s);
    struct fsm_result result;

    (void)state;
    s.follows_hooks = true;
    fsm_apply(c.fsm, 7, submit_cmd(&s), &result);
    c.applied_dirty = true;
    submit_on_result(&c, &(struct wire_result){.seq = seq, .index = 7});
    die();
    assert_int_equal(n_done, 1);
    assert_int_equal(s.result.status, 0);
}

/* --- no result comes --- */

/* How it ends when its time is over. */
static int status_when_late(struct submit *s)
{
    s->deadline_ms = 1;
    submit_sweep(&c);
    assert_int_equal(n_done, 1);
    return s->result.status;
}

static void what_nobody_took_is_surely_not_done(void **state)
{
    struct submit s;
    uint64_t seq = live(&s);

    (void)state;
    submit_on_result(&c, &(struct wire_result){.seq = seq, .status = Q_ENOTLEADER});
    assert_int_equal(status_when_late(&s), Q_ENOQUORUM);
    die();
}

static void what_a_leader_had_may_be_done(void **state)
{
    struct submit s;
    uint64_t seq = live(&s);

    (void)state;
    assert_int_equal(status_when_late(&s), Q_EUNKNOWN);
    die();
    (void)live(&s);
    submit_leader_changed(&c); /* It waits again, for another leader. */
    assert_int_equal(status_when_late(&s), Q_EUNKNOWN);
    die();
    seq = live(&s);
    submit_on_result(&c, &(struct wire_result){.seq = seq, .status = Q_EUNKNOWN});
    assert_int_equal(status_when_late(&s), Q_EUNKNOWN);
    die();
    (void)live(&s);
    die(); /* This node stops meanwhile. */
    assert_int_equal(s.result.status, Q_EUNKNOWN);
}

/* A second leader's refusal says nothing about the log of the first. */
static void a_refusal_is_of_one_try(void **state)
{
    struct submit s;
    uint64_t first = live(&s);

    (void)state;
    submit_leader_changed(&c);
    loop_run(c.loop); /* Sent again. */
    assert_true(sent_seq > first);
    submit_on_result(&c, &(struct wire_result){.seq = sent_seq, .status = Q_ENOTLEADER});
    assert_int_equal(status_when_late(&s), Q_EUNKNOWN);
    die();
}

/* A person or a program waits for the answer: it comes as soon as it is known. */
static void who_needs_a_leader_does_not_wait_for_none(void **state)
{
    struct submit s;
    uint64_t seq = live(&s);

    (void)state;
    submit_on_result(&c, &(struct wire_result){.seq = seq, .status = Q_ENOTLEADER});
    missing = true;
    submit_sweep(&c);
    assert_int_equal(n_done, 0); /* What nobody waits for goes on waiting. */
    s.needs_leader = true;
    submit_sweep(&c);
    assert_int_equal(n_done, 1);
    assert_int_equal(s.result.status, Q_ENOQUORUM);
    missing = false;
    die();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_result_ends_its_submit),
        cmocka_unit_test(a_stop_does_not_hide_a_change_that_is_applied),
        cmocka_unit_test(a_client_hears_of_a_change_after_the_workers),
        cmocka_unit_test(a_result_of_an_earlier_life_is_not_ours),
        cmocka_unit_test(what_nobody_took_is_surely_not_done),
        cmocka_unit_test(what_a_leader_had_may_be_done),
        cmocka_unit_test(a_refusal_is_of_one_try),
        cmocka_unit_test(who_needs_a_leader_does_not_wait_for_none),
    };

    return cmocka_run_group_tests_name("submit", tests, NULL, NULL);
}
