/* A peer with the gateways' certificate submits every command to a real leader, over TLS. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "raft/cluster/gateway_rights.h"
#include "raft/state/child/child.h"
#include "raft/state/credit/credit.h"
#include "tests/unit/raft_cluster/pair.h"

#define OWN    SLICE("n2")
#define OWN_ID 2
#define OTHER  SLICE("n1")
#define ANY    SLICE("x")

static struct trial {
    const char *text;
    enum cmd_type type;
    bool is_accepted;
    struct buf bytes;
} trials[256];
static size_t n_trials, n_done, n_wrong;
static struct arena arena;
static struct submit submit;

/* Each is well formed, so that only the gateway's rights can be the reason for a refusal. */
static struct trial *add(bool is_accepted, const char *text, struct cmd c)
{
    struct trial *t = &trials[n_trials++];
    struct errmsg err = {{0}};

    ASSERT(n_trials <= ARRAY_LEN(trials));
    *t = (struct trial){.text = text, .type = c.type, .is_accepted = is_accepted};
    buf_init(&t->bytes, CMD_BYTES_MAX);
    if (cmd_encode(&c, &t->bytes) != 0 || cmd_decode(buf_slice(&t->bytes), &arena, &c, &err) != 0) {
        fail_msg("%s: %s", text, err.text);
    }
    return t;
}
#define ACCEPTED_IF(is, ...) add(is, #__VA_ARGS__, (struct cmd){.type = __VA_ARGS__})
#define ACCEPTED(...)        add(true, #__VA_ARGS__, (struct cmd){.type = __VA_ARGS__})
#define REFUSED(...)         add(false, #__VA_ARGS__, (struct cmd){.type = __VA_ARGS__})

static struct slice credit(enum credit_op op, struct slice node)
{
    return credit_cmd_write(&(struct credit_cmd){.op = op, .node = node, .month = 2026 * 12},
                            &arena);
}

static void add_ledger(void)
{
    struct cmd_sync own = {.node = OWN}, other = {.node = OTHER};
    struct cmd_sync grant = {.node = OWN, .items = &(struct cmd_sync_item){.g = 1}, .n_items = 1};

    ACCEPTED(CMD_REGISTER, .reg = {.node = OWN, .inc = 1});
    REFUSED(CMD_REGISTER, .reg = {.node = OTHER, .inc = 1});
    ACCEPTED(CMD_RELEASE, .reg = {.node = OWN, .inc = 1});
    REFUSED(CMD_RELEASE, .reg = {.node = OTHER, .inc = 1});
    ACCEPTED(CMD_BATCH, .batch = {&own, 1, NULL, 0});
    REFUSED(CMD_BATCH, .batch = {&other, 1, NULL, 0});
    REFUSED(CMD_BATCH, .batch = {&grant, 1, NULL, 0});
    REFUSED(CMD_BATCH, .batch = {&own, 1, &(struct cmd_fence){OTHER, 1}, 1});
    ACCEPTED(CMD_EACH, .each = {KIND_BUDGET, ANY, ANY});
    ACCEPTED(CMD_OPEN, .open = {.node = OWN});
    REFUSED(CMD_OPEN, .open = {.node = OTHER});
    ACCEPTED(CMD_BOOK, .origin = OWN);
    REFUSED(CMD_BOOK, .origin = OTHER);
    REFUSED(CMD_BOOK);
    for (enum permit_what w = PERMIT_SHARE; w <= PERMIT_MOVE; w++) {
        struct permit_op op = {.what = w, .pool = ANY, .node = OWN};
        ACCEPTED_IF(w == PERMIT_LEARN || w == PERMIT_MOVE, CMD_PERMITS, .permits = {&op, 1});
        op.node = OTHER;
        ACCEPTED_IF(w == PERMIT_LEARN, CMD_PERMITS, .permits = {&op, 1});
    }
    for (enum credit_op op = 0; op < CREDIT_OP_N_; op++) {
        ACCEPTED_IF(op == CREDIT_OP_OPEN || op == CREDIT_OP_REFUSED || op == CREDIT_OP_SHORT ||
                        op == CREDIT_OP_WAITED,
                    CMD_CREDIT, .credit = credit(op, OWN));
    }
    REFUSED(CMD_CREDIT, .credit = credit(CREDIT_OP_OPEN, OTHER));
}

static struct slice revocation(struct slice root)
{
    struct slice bytes;
    struct buf b;

    buf_init(&b, CMD_CHILD_BYTES_MAX);
    child_cmd_add(&b, &(struct child_cmd){.op = CHILD_REVOKE, .caller.root = root, .id = ANY});
    bytes = arena_slice(&arena, buf_slice(&b));
    buf_deinit(&b);
    return bytes;
}

static void add_client_work(void)
{
    for (enum kind k = 0; k < KIND_N_; k++) {
        struct cmd_resource_op ops[] = {{true, KIND_PROMPT, ANY, SLICE(""), -1},
                                        {false, k, ANY, SLICE("{}"), -1}};
        ACCEPTED_IF(k == KIND_OBJECT || k == KIND_PROMPT || k == KIND_DATASET, CMD_RESOURCES,
                    .resources = {ops, 2})
            ->text = arena_printf(&arena, "CMD_RESOURCES of a %s", kind_name(k));
    }
    ACCEPTED(CMD_AUTHORED, .authored.what = AUTHORED_PUT);
    ACCEPTED(CMD_AUTHORED, .authored.what = AUTHORED_ERASE);
    REFUSED(CMD_AUTHORED, .authored.what = AUTHORED_IMPORT);
    REFUSED(CMD_AUTHORED, .authored.what = AUTHORED_EXPIRE);
    REFUSED(CMD_AUTHORED, .authored.what = AUTHORED_MIGRATED);
    ACCEPTED(CMD_CONDITION, .condition = {.kind = KIND_PROVIDER, .name = ANY, .active = true});
    REFUSED(CMD_CONDITION, .condition = {.kind = KIND_PROVIDER, .name = ANY});
    ACCEPTED(CMD_CONDITION, .condition = {.kind = KIND_MCP_SERVER, .name = ANY});
    REFUSED(CMD_CONDITION, .condition = {.kind = KIND_MCP_SERVER, .name = ANY, .event = 1});
    REFUSED(CMD_CONDITION, .condition = {.kind = KIND_ALERT, .name = ANY});
    REFUSED(CMD_CONDITION, .condition = {.kind = KIND_ROUTE, .name = ANY});
    ACCEPTED(CMD_CONDITION, .condition = {KIND_ROUTE, ANY, .key = ANY, .active = true,
                                          .event = EVENT_TARGET_REJECTING});
    REFUSED(CMD_CONDITION,
            .condition = {KIND_ROUTE, ANY, .active = true, .event = EVENT_TARGET_REJECTING});
    ACCEPTED(CMD_CHILD, .child = revocation(ANY));
    REFUSED(CMD_CHILD, .child = revocation(SLICE("")));
    ACCEPTED(CMD_PERSON, .person.name = ANY);
    ACCEPTED(CMD_LOGIN);
    ACCEPTED(CMD_MCP_LOGIN);
    ACCEPTED(CMD_ITEMS, .origin = OWN, .reqno = 1);
    REFUSED(CMD_ITEMS, .origin = OTHER, .reqno = 1);
    REFUSED(CMD_ITEMS, .reqno = 1);
    /* Its time is unsigned, so the leader could not stamp it. */
    const struct trial *unstamped = REFUSED(CMD_ITEMS);
    unstamped->bytes.p[3] = (char)0xcf;
}

static void add_administration(void)
{
    REFUSED(CMD_NOOP);
    REFUSED(CMD_RECONCILE, .reconcile = {.node = OWN, .proof = CMD_PROOF_OPERATOR});
    REFUSED(CMD_TICK);
    REFUSED(CMD_CLUSTER);
    REFUSED(CMD_CALENDAR);
    REFUSED(CMD_ADJUST, .adjust.what = CMD_ADJUST_OVERRIDE);
    REFUSED(CMD_GATE, .gate.level = CMD_LEVEL);
    REFUSED(CMD_NOTIFIED);
    REFUSED(CMD_BREAKERS);
    REFUSED(CMD_INCIDENT);
    REFUSED(CMD_TOKEN, .who = SLICE("admin"), .token.name = ANY);
    REFUSED(CMD_NOTE);
    REFUSED(CMD_QUOTAS);
    REFUSED(CMD_BACKUP, .backup.name = ANY);
    REFUSED(CMD_MASTER_KEY);
    REFUSED(CMD_BUDGET_REQUEST);
    REFUSED(CMD_SET_TIME);
    REFUSED(CMD_PRICES);
    REFUSED(CMD_MONTH);
    REFUSED(CMD_SCIM);
    ACCEPTED(CMD_MEMBER, .member = {.name = OWN, .raft_id = OWN_ID, .gateway = true});
    REFUSED(CMD_MEMBER, .member = {.name = OWN, .raft_id = OWN_ID});
    REFUSED(CMD_MEMBER, .member = {.name = OWN, .raft_id = 3, .gateway = true});
    REFUSED(CMD_MEMBER, .member = {.name = OWN, .wish = WISH_VOTER, .gateway = true});
    REFUSED(CMD_MEMBER, .member = {.name = ANY, .wish = WISH_AUTO, .invite = true});
    REFUSED(CMD_MEMBER, .member = {.name = OTHER, .raft_id = 1, .remove = true});
}

static void submit_next(void);

static void on_result(struct submit *s)
{
    const struct trial *t = &trials[n_done++];
    const bool is_logged = s->index != 0;
    const bool is_refused = !is_logged && strcmp(s->result.err.text, GATEWAY_RIGHTS_REFUSAL) == 0;
    const bool is_right = t->is_accepted ? is_logged : is_refused;

    (void)fprintf(stderr, "%s%s %s\n", is_right ? "" : "WRONGLY ",
                  is_logged ? "accepted" : "refused ", t->text);
    n_wrong += !is_right;
    if (n_done == n_trials) {
        _exit(n_wrong > 0);
    }
    submit_next();
}

static void submit_next(void)
{
    submit = (struct submit){.cmd = buf_slice(&trials[n_done].bytes), .cb = on_result};
    consensus_submit(pair.joiner, &submit);
}

static void on_gateway_applied(void *arg)
{
    (void)arg;
    if (submit.cb == NULL && pair.joiner != NULL &&
        fsm_member(consensus_fsm(pair.joiner), OWN) != NULL) {
        submit_next();
    }
}

static void on_sync_reply(void *arg, const struct sync_reply *r)
{
    (void)arg;
    (void)r;
}

/* A gateway dials the address in the server's record, so that must have the real port. */
static void on_server_applied(void *arg)
{
    static const struct consensus_hooks hooks = {.applied = on_gateway_applied,
                                                 .sync_reply = on_sync_reply,
                                                 .leader = pair_on_leader,
                                                 .fatal = pair_on_fatal};
    static char addr[32];

    (void)arg;
    if (pair.joiner != NULL || !pair_is_founded()) {
        return;
    }
    (void)snprintf(addr, sizeof addr, "127.0.0.1:%u", listener_port(pair.founder->peers.listener));
    pair.founder->cfg.peer_advertise = addr;
    if (slice_eq(fsm_member(consensus_fsm(pair.founder), OTHER)->peer_addr, slice_str(addr))) {
        pair_join_as_gateway(&hooks);
    }
}

static void every_command_has_a_decision_that_the_leader_follows(void **state)
{
    static const struct consensus_hooks hooks = {
        .applied = on_server_applied, .leader = pair_on_leader, .fatal = pair_on_fatal};
    bool is_tried[CMD_TYPE_LAST + 1] = {false};

    (void)state;
    arena_init(&arena, NULL);
    add_ledger();
    add_client_work();
    add_administration();
    for (size_t i = 0; i < n_trials; i++) {
        is_tried[trials[i].type] = true;
    }
    for (int type = CMD_NOOP; type <= CMD_TYPE_LAST; type++) {
        if (!is_tried[type]) {
            fail_msg("decide whether a gateway may submit command %d, and list it here", type);
        }
    }
    pair_run(&hooks, NULL);
    for (size_t i = 0; i < n_trials; i++) {
        buf_deinit(&trials[i].bytes);
    }
    arena_deinit(&arena);
}

static void only_the_listed_frames_are_heard(void **state)
{
    static const bool heard[256] = {
        [WIRE_HELLO] = true,        [WIRE_JOIN] = true,   [WIRE_ADMIT] = true,
        [WIRE_SNAPSHOT_GET] = true, [WIRE_FOLLOW] = true, [WIRE_ASK] = true,
        [WIRE_SUBMIT] = true,       [WIRE_SYNC] = true,   [WIRE_PERMIT] = true,
        [WIRE_HEALTH] = true,       [WIRE_CALL] = true,   [WIRE_CALL_ANSWER] = true,
        [WIRE_RELAY] = true,        [WIRE_LINKS] = true};

    (void)state;
    for (size_t type = 0; type < ARRAY_LEN(heard); type++) {
        assert_int_equal(gateway_rights_allow_frame((enum wire_type)type), heard[type]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(every_command_has_a_decision_that_the_leader_follows,
                                        pair_make, pair_clean),
        cmocka_unit_test(only_the_listed_frames_are_heard),
    };

    return cmocka_run_group_tests_name("gateway_rights", tests, NULL, NULL);
}
