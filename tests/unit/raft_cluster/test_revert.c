/* A server that learns from the leader that its disk is an older copy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/log.h"
#include "raft/cluster/consensus_i.h"

#define SELF 2

static struct consensus node;

static int set_up(void **state)
{
    (void)state;
    log_set_level(LOG_LEVEL_ERROR);
    node = (struct consensus){.id = SELF};
    node.engine = engine_new(SELF, "n2@h:2", &consensus_engine_ops, &node);
    engine_raft(node.engine)->current_term = 3;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    engine_free(node.engine);
    return 0;
}

static void hear(raft_term term, raft_id of, raft_index match)
{
    revert_on_seen(&node, &(struct wire_seen){.members = {{of, match, 0}}, .n = 1, .term = term});
}

static bool considers(raft_term last_term, raft_index last_index)
{
    const struct raft_message m = {
        .type = RAFT_REQUEST_VOTE,
        .request_vote = {.term = 9, .last_log_term = last_term, .last_log_index = last_index}};

    return revert_admits(&node, NULL, &m);
}

static void it_votes_as_if_it_had_what_it_acknowledged(void **state)
{
    (void)state;
    assert_true(considers(4, 99));
    hear(4, SELF, 100);
    assert_true(revert_is_catching_up(&node));
    assert_false(considers(4, 99));
    assert_false(considers(3, 500));
    assert_true(considers(4, 100));
    assert_true(considers(5, 50));
}

static void other_reports_prove_nothing(void **state)
{
    (void)state;
    hear(2, SELF, 100); /* Of an earlier leader, whose entries may have been replaced. */
    hear(4, SELF + 1, 100);
    hear(4, SELF, 0);
    assert_false(revert_is_catching_up(&node));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
        TEST(it_votes_as_if_it_had_what_it_acknowledged),
        TEST(other_reports_prove_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
