/* Gateways in the state: their number, their departure, and the pruning of their records. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <stdio.h>

#include "base/limits.h"
#include "kit.h"
#include "raft/state/usage.h"
#include "raft/usage/usage_scan.h"

#define BUDGET                                                                                \
    "{\"match\":{\"team\":\"t\"},\"unit\":\"requests\",\"limit\":1000,\"window\":{\"every\":" \
    "\"once\"}}"
#define RECORDS 1024
#define HOUR_MS 3600000ll

static int setup(void **state)
{
    static struct kit k;

    kit_start(&k);
    kit_raise_level(&k);
    assert_int_equal(kit_put(&k, KIND_BUDGET, "b", BUDGET), 0);
    *state = &k;
    return 0;
}

static int teardown(void **state)
{
    kit_finish(*state);
    return 0;
}

static int join_as(struct kit *k, const char *name, uint64_t raft_id)
{
    return kit_apply(k, &(struct cmd){.type = CMD_MEMBER,
                                      .member = {.name = slice_str(name),
                                                 .raft_id = raft_id,
                                                 .level = CMD_LEVEL,
                                                 .gateway = true}});
}

/* Joins and registers, and returns the incarnation. */
static uint32_t start(struct kit *k, const char *name)
{
    uint32_t inc;

    assert_int_equal(join_as(k, name, fsm_raft_id_next(k->f)), 0);
    inc = fsm_member(k->f, slice_str(name))->inc + 1;
    assert_int_equal(kit_register(k, name, inc), 0);
    return inc;
}

static void forget(struct kit *k, const char *name)
{
    struct cmd c = {.type = CMD_MEMBER,
                    .member = {.remove = true, .may_return = true, .name = slice_str(name)}};

    assert_int_equal(kit_apply(k, &c), 0);
}

static void churn(struct kit *k, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "pod%u", i);
        (void)start(k, name);
        forget(k, name);
    }
}

static void gateways_are_no_servers(void **state)
{
    struct kit *k = *state;
    struct cmd promote = {.type = CMD_MEMBER, .member = {.name = SLICE("g1"), .wish = WISH_VOTER}};
    unsigned n = 0;

    for (unsigned i = 0; i < 3 * MEMBERS_MAX; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "g%u", i);
        (void)start(k, name);
    }
    for (const struct member *m = NULL; (m = fsm_node_next(k->f, m)) != NULL;) {
        n++;
    }
    assert_int_equal(n, 3 * MEMBERS_MAX + 1);
    assert_null(fsm_member_next(k->f, fsm_member_next(k->f, NULL)));
    assert_int_equal(kit_member(k, "n2", fsm_raft_id_next(k->f)), 0);
    assert_int_equal(kit_apply(k, &promote), Q_EINVAL);
    assert_int_equal(join_as(k, "n1", fsm_raft_id_next(k->f)), Q_EPERM);
    assert_int_equal(kit_member(k, "g1", fsm_raft_id_next(k->f)), Q_EPERM);
}

static void only_a_forgotten_member_may_return(void **state)
{
    struct kit *k = *state;
    struct cmd remove = {.type = CMD_MEMBER, .member = {.remove = true, .name = SLICE("n3")}};

    assert_int_equal(kit_member(k, "n2", 2), 0);
    assert_int_equal(kit_member(k, "n3", 3), 0);
    forget(k, "n2");
    assert_int_equal(kit_apply(k, &remove), 0);
    assert_null(fsm_member_by_raft_id(k->f, 2));
    assert_true(fsm_member_forgotten(k->f, SLICE("n2"), 2));
    assert_false(fsm_member_forgotten(k->f, SLICE("n3"), 3));
    assert_int_equal(kit_member(k, "n2", 2), 0);
    assert_int_equal(kit_member(k, "n3", 3), Q_EPERM);
    assert_false(fsm_member_forgotten(k->f, SLICE("n2"), 2));
    assert_non_null(fsm_member_by_raft_id(k->f, 2));

    forget(k, "n2");
    remove.member.remove = false; /* As `cluster remove` asks for it. */
    remove.member.name = SLICE("n2");
    remove.member.wish = WISH_LEAVE;
    assert_int_equal(kit_apply(k, &remove), 0);
    assert_false(fsm_member_forgotten(k->f, SLICE("n2"), 2));
    assert_int_equal(kit_member(k, "n2", 2), Q_EPERM);
}

/* A node that was paused until it was forgotten may repeat a command whose answer it missed. */
static void results_outlast_silence_but_not_a_departure(void **state)
{
    struct kit *k = *state;
    struct cmd_resource_op op = {.kind = KIND_TEAM, .name = SLICE("u"), .spec = SLICE("{}")};
    struct cmd create = {.type = CMD_RESOURCES,
                         .origin = SLICE("g1"),
                         .origin_inc = 1,
                         .reqno = 1,
                         .resources = {&op, 1}};
    struct cmd depart = {.type = CMD_MEMBER,
                         .origin = SLICE("g1"),
                         .member = {.remove = true, .may_return = true, .name = SLICE("g1")}};

    (void)start(k, "g1");
    assert_int_equal(kit_apply(k, &create), 0);
    forget(k, "g1");
    assert_int_equal(kit_apply(k, &create), 0);
    assert_int_equal(kit_apply(k, &depart), 0);
    assert_null(table_get(&k->f->tables[FSM_T_ORIGIN], SLICE("g1")));
}

static void records_are_pruned_but_presumed_credit_stays(void **state)
{
    struct kit *k = *state;
    const struct account_view b = kit_view(k, "b");
    uint32_t old;

    assert_int_equal(kit_sync(k, "lost", start(k, "lost"), 1, b.acct, b.wid, 0, 0, 40), 0);
    forget(k, "lost");
    old = start(k, "again");
    forget(k, "again");
    churn(k, 0, RECORDS + 200);
    assert_int_equal(k->f->tables[FSM_T_MEMBER].n, RECORDS);
    assert_true(kit_view(k, "b").presumed == 40);
    assert_non_null(fsm_member_find(k->f, SLICE("lost")));

    /* A late report of the pruned incarnation must not count for the name's next one. */
    assert_null(fsm_member_find(k->f, SLICE("again")));
    assert_true(start(k, "again") > old + 1);
    (void)kit_sync(k, "again", old, 9, b.acct, b.wid, 0, 0, 7);
    assert_true(kit_view(k, "b").held == 0);
}

static void a_record_that_stays_keeps_all_of_its_counters(void **state)
{
    struct kit *k = *state;
    const uint32_t inc = start(k, "away");
    struct cmd_sync_item items[2] = {{.O = 5}, {.g = 40}};
    struct cmd_sync s = {.node = SLICE("away"), .inc = inc, .seq = 1, .items = items, .n_items = 2};
    struct cmd report = {.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}};

    assert_int_equal(kit_put(k, KIND_BUDGET, "c", BUDGET), 0);
    items[0].acct = kit_view(k, "b").acct;
    items[1].acct = kit_view(k, "c").acct;
    items[0].wid = items[1].wid = kit_view(k, "b").wid;
    assert_int_equal(kit_apply(k, &report), 0);
    forget(k, "away");
    churn(k, 0, RECORDS);
    assert_int_equal(join_as(k, "away", fsm_raft_id_next(k->f)), 0);
    assert_int_equal(kit_apply(k, &report), 0);
    assert_true(kit_view(k, "b").posted == 5 && kit_view(k, "c").held == 40);
}

static void spend(struct kit *k, const char *name, uint32_t inc)
{
    struct sync_cell cell = {.hour = (uint32_t)(k->t_ms / HOUR_MS),
                             .sums = {.requests = 1, .cost_pusd = 7}};
    struct cmd_sync s = {.node = slice_str(name), .inc = inc, .cells = &cell, .n_cells = 1};

    for (int i = 0; i < USAGE_DIMS_BASIC; i++) {
        cell.dims.at[i] = SLICE("x");
    }
    assert_int_equal(
        kit_apply(k, &(struct cmd){.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}}), 0);
}

static void assert_next_row(struct usage_scan *scan, const char *node, unsigned requests)
{
    struct usage_row row;

    assert_true(usage_scan_next(scan, &row));
    assert_true(slice_eq(row.node, slice_str(node)));
    assert_int_equal(row.sums.requests, requests);
    assert_true(row.sums.cost_pusd == 7 * requests);
}

static void departed_gateways_share_their_usage_at_rest(void **state)
{
    struct kit *k = *state;
    struct usage_scan *scan;
    struct usage_row row;

    spend(k, "n1", 1);
    spend(k, "stays", start(k, "stays"));
    for (unsigned i = 0; i < RECORDS + 100; i++) { /* The first lose their records too. */
        char name[16];
        (void)snprintf(name, sizeof name, "pod%u", i);
        spend(k, name, start(k, name));
        forget(k, name);
    }
    k->t_ms += (USAGE_HOURS_LATE + 1) * HOUR_MS;
    while (usage_n_open(k->f) > 0) {
        k->t_ms += 1000; /* Reports are taken for some seconds after a jump. */
        assert_int_equal(kit_apply(k, &(struct cmd){.type = CMD_TICK, .jump_ok = true}), 0);
    }
    scan = usage_scan_new(k->f, 0, UINT32_MAX);
    assert_next_row(scan, "n1", 1);
    assert_next_row(scan, "stays", 1);
    assert_next_row(scan, "departed", RECORDS + 100);
    assert_false(usage_scan_next(scan, &row));
    usage_scan_free(scan);
}

/* The count behind the floor is kept up to date, and rebuilt from a snapshot. */
static void the_floor_of_a_rate_limit_follows_the_members(void **state)
{
    struct kit *k = *state;
    const int64_t alone = permit_floor(k->f, 1200);
    struct fsm *copy;

    (void)start(k, "g1");
    (void)start(k, "g2");
    assert_int_equal(join_as(k, "unregistered", fsm_raft_id_next(k->f)), 0);
    assert_int_equal(permit_floor(k->f, 1200), alone / 3);
    forget(k, "g1");
    churn(k, 0, 10);
    assert_int_equal(permit_floor(k->f, 1200), alone / 2);
    copy = kit_copy(k->f);
    assert_int_equal(permit_floor(copy, 1200), alone / 2);
    fsm_free(copy);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(gateways_are_no_servers, setup, teardown),
        cmocka_unit_test_setup_teardown(only_a_forgotten_member_may_return, setup, teardown),
        cmocka_unit_test_setup_teardown(results_outlast_silence_but_not_a_departure, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_record_that_stays_keeps_all_of_its_counters, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(records_are_pruned_but_presumed_credit_stays, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(departed_gateways_share_their_usage_at_rest, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_floor_of_a_rate_limit_follows_the_members, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
