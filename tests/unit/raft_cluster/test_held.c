/* Messages that follow a term or a vote do not leave before it is on disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/mem.h"
#include "raft/cluster/consensus_i.h"
#include "tests/unit/storage/folder.h"

static struct folder f;
static struct consensus c;
static struct timer look;
static unsigned n_looks;

static int make(void **state)
{
    struct errmsg err;

    (void)state;
    folder_init(&f);
    assert_int_equal(folder_open(&f, &err), 0);
    c = (struct consensus){.loop = f.loop, .db = f.db, .mailbox = f.mailbox};
    list_init(&c.held);
    list_init(&c.writes);
    list_init(&c.peers.all);
    c.peers.loop = f.loop;
    rng_init_seed(&c.peers.rng, 1);
    /* Not connected: what is sent to it is dropped. */
    (void)peers_get(&c.peers, 2, SLICE(""), SLICE(""));
    loop_task_init(&c.flush, consensus_on_flush);
    n_looks = 0;
    return 0;
}

static int clean(void **state)
{
    (void)state;
    peers_forget(&c.peers, 2);
    strmap_deinit(&c.peers.by_id);
    folder_deinit(&f);
    return 0;
}

static size_t n_held(void)
{
    size_t n = 0;

    LIST_EACH (it, &c.held) {
        n++;
    }
    return n;
}

static void send_vote(raft_term term)
{
    struct raft_message m = {
        .type = RAFT_REQUEST_VOTE_RESULT, .server_id = 2, .server_address = "b"};

    m.request_vote_result.term = term;
    m.request_vote_result.vote_granted = true;
    consensus_engine_ops.send(&c, &m, NULL);
}

static void expect_meta(raft_term term, raft_id vote)
{
    struct rlog_state s;
    struct errmsg err;
    struct rlog l;

    assert_int_equal(rlog_load(&l, f.db, &s, &err), 0);
    assert_int_equal(s.term, term);
    assert_int_equal(s.vote, vote);
    raft_configuration_close(&s.snapshot.conf);
    rlog_deinit(&l);
}

/* As long as a term is on its way, everything waits; and no longer. */
static void on_look(struct timer *t)
{
    n_looks++;
    assert_true(c.n_meta_writes == 0 || n_held() > 0);
    assert_true(c.n_meta_writes > 0 || n_held() == 0);
    if (c.n_meta_writes == 0) {
        loop_stop(f.loop);
    } else {
        timer_start(t, 1);
    }
}

static void run_until_durable(void)
{
    timer_init(&look, f.loop, on_look);
    timer_start(&look, 1);
    loop_run(f.loop);
    assert_true(n_looks > 0);
}

static void without_a_term_nothing_waits(void **state)
{
    (void)state;
    send_vote(4);
    assert_int_equal(n_held(), 0);
}

static void a_vote_leaves_when_it_is_on_disk(void **state)
{
    (void)state;
    consensus_engine_ops.set_meta(&c, 5, 2);
    send_vote(5);
    send_vote(5);
    assert_int_equal(n_held(), 2);
    run_until_durable();
    assert_int_equal(n_held(), 0);
    expect_meta(5, 2);
}

/* What follows the second term does not leave with the first. */
static void each_term_is_waited_for(void **state)
{
    (void)state;
    consensus_engine_ops.set_meta(&c, 5, 2);
    send_vote(5);
    consensus_on_flush(&c.flush); /* Lets messages go first, */
    consensus_on_flush(&c.flush); /* then writes. */
    consensus_engine_ops.set_meta(&c, 6, 3);
    send_vote(6);
    assert_int_equal(c.n_meta_writes, 2);
    run_until_durable();
    expect_meta(6, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(without_a_term_nothing_waits, make, clean),
        cmocka_unit_test_setup_teardown(a_vote_leaves_when_it_is_on_disk, make, clean),
        cmocka_unit_test_setup_teardown(each_term_is_waited_for, make, clean),
    };

    return cmocka_run_group_tests_name("held", tests, NULL, NULL);
}
