/* A node that has joined, and was removed before its log reached it: members dial it no more, so it
 * asks whom it asked to join. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "tests/unit/raft_cluster/pair.h"

#define JOINER_ID 2

static struct db_write identity;
static struct submit comes, goes;
static struct buf cmds[2];
static bool asked;

/* What it is told names who says so and what an operator does about it. */
static void on_removed(void *arg, const char *why)
{
    (void)arg;
    ASSERT(pair.joiner != NULL && pair.joiner->id == JOINER_ID);
    ASSERT(strncmp(why, "n1 reports that this node was removed", 37) == 0);
    ASSERT(strstr(why, "quoratectl cluster add") != NULL);
    _exit(0);
}

static const struct consensus_hooks joiner_hooks = {.applied = pair_on_applied,
                                                    .leader = pair_on_leader,
                                                    .removed = on_removed,
                                                    .fatal = pair_on_fatal};

/* The identity is on its disk, and nothing else. */
static void on_identity(struct db_write *w)
{
    (void)w;
    pair_join(&joiner_hooks);
}

static void on_come(struct submit *s)
{
    ASSERT(s->result.status == 0);
}

static void on_gone(struct submit *s)
{
    uint8_t uuid[16], check[32];

    ASSERT(s->result.status == 0);
    ASSERT(fsm_member_gone(consensus_fsm(pair.founder), SLICE("n2"), JOINER_ID));
    ASSERT(fsm_cluster(consensus_fsm(pair.founder), uuid, check));
    identity = (struct db_write){.batch = batch_new(), .reply = pair.mailbox, .cb = on_identity};
    rlog_put_node(identity.batch, JOINER_ID, uuid);
    db_write(pair.disks[1], &identity);
}

static void ask(struct submit *s, struct buf *b, bool remove, void (*cb)(struct submit *s))
{
    struct cmd c = {.type = CMD_MEMBER};

    c.member.name = SLICE("n2");
    c.member.raft_id = JOINER_ID;
    c.member.remove = remove;
    buf_init(b, CMD_BYTES_MAX);
    ASSERT(cmd_encode(&c, b) == 0);
    *s = (struct submit){.cmd = buf_slice(b), .cb = cb};
    consensus_submit(pair.founder, s);
}

/* The founder has its own entry: another one comes and goes before anything reaches its disk. */
static void on_applied(void *arg)
{
    (void)arg;
    if (!asked && pair_is_founded()) {
        asked = true;
        ask(&comes, &cmds[0], false, on_come);
        ask(&goes, &cmds[1], true, on_gone);
    }
}

static void who_was_removed_before_its_log_came_is_told(void **state)
{
    static const struct consensus_hooks hooks = {
        .applied = on_applied, .leader = pair_on_leader, .fatal = pair_on_fatal};

    (void)state;
    pair_run(&hooks, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(who_was_removed_before_its_log_came_is_told, pair_make,
                                        pair_clean),
    };

    return cmocka_run_group_tests_name("awaits_log", tests, NULL, NULL);
}
