/* The leader's policy: SYNCs in, one batch, replies; scarcity, waiters, recall, fencing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "raft/state/ledger.h"
#include "tests/unit/raft_policy/policy_bench.h"

/* A request that waits for a budget of another zone is served as soon as its calendar is there. */
static void test_the_leader_gives_calendars(void **state)
{
    struct bench *b = *state;
    struct cmd_resource_op op = {
        .kind = KIND_BUDGET,
        .name = SLICE("b"),
        .spec = SLICE("{\"match\":{\"team\":\"t\"},\"unit\":\"tokens\",\"limit\":1000,"
                      "\"window\":{\"every\":\"week\",\"tz\":\"Asia/Tokyo\"}}"),
        .expect_revision = -1};
    struct cmd c = {.type = CMD_RESOURCES, .resources = {&op, 1}};

    bench_commit(b);
    assert_int_equal(kit_apply(&b->k, &c), 0);
    assert_true(kit_view(&b->k, "b").pending);
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 10, 10));
    bench_turn(b);
    assert_true(kit_view(&b->k, "b").held == 0);
    policy_applied(b->p, b->k.index, &c, b->now_ms);
    assert_int_equal(b->n_queued, 1);
    bench_commit(b);
    assert_false(kit_view(&b->k, "b").pending);
    bench_turn(b);
    assert_true(kit_view(&b->k, "b").held == 10);
    policy_tick(b->p, b->now_ms += 5000); /* Nothing more is wanted. */
    assert_int_equal(b->n_queued, 0);
}

/* Nodes that were told "spent" hear at once that it is so no longer. */
static void test_a_change_by_hand_is_told_at_once(void **state)
{
    struct bench *b = *state;
    struct cmd c = {.type = CMD_ADJUST};

    bench_commit(b);
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 1000, 1000));
    bench_turn(b);
    bench_send(b, "n1", 2, bench_item(b, 1000, 0, 10, 10));
    bench_turn(b);
    assert_true(kit_view(&b->k, "b").posted == 1000);
    b->n_replies = 0;
    c.adjust.what = CMD_ADJUST_OVERRIDE;
    c.adjust.budget = SLICE("b");
    c.adjust.amount = 5000;
    c.adjust.until_ms = b->k.t_ms + 1000000;
    assert_int_equal(kit_apply(&b->k, &c), 0);
    policy_applied(b->p, b->k.index, &c, b->now_ms);
    assert_int_equal(b->n_replies, 1);
    bench_turn(b); /* And the one that waited is served. */
    assert_true(kit_view(&b->k, "b").held == 10);
}

static uint64_t watched; /* An account. */
static size_t n_told;
static i128 told_left;

static void count_told(const struct sync_reply *r)
{
    if (r->n_grants > 0 && r->grants[0].acct == watched) {
        n_told++;
        told_left = r->grants[0].left;
    }
}

/* Returns how many replies about the watched account a grant to @budget causes. */
static size_t replies_after_grant(struct bench *b, const char *budget, int amount)
{
    struct cmd c = {.type = CMD_ADJUST};

    c.adjust.what = CMD_ADJUST_GRANT;
    c.adjust.budget = slice_str(budget);
    c.adjust.credit = amount > 0;
    c.adjust.amount = amount > 0 ? amount : -amount;
    assert_int_equal(kit_apply(&b->k, &c), 0);
    n_told = 0;
    policy_applied(b->p, b->k.index, &c, b->now_ms);
    return n_told;
}

static void test_a_repayment_is_told_only_to_members_that_lacked_it(void **state)
{
#define HOURLY "\"unit\":\"tokens\",\"limit\":1000,\"window\":{\"every\":\"hour\"}}"
    static const char member[] =
        "{\"match\":{\"team\":\"t\"},\"borrow\":{\"from\":\"p\",\"max\":100}," HOURLY;
    struct bench *b = *state;

    bench_commit(b);
    bench_raise_level(b);
    assert_int_equal(kit_put(&b->k, KIND_BUDGET, "p", "{\"pool\":true," HOURLY), 0);
    assert_int_equal(kit_put(&b->k, KIND_BUDGET, "b", member), 0);
    assert_int_equal(kit_put(&b->k, KIND_BUDGET, "c", member), 0);
    watched = kit_view(&b->k, "c").acct;
    b->replied = count_told;
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 1100, 1100));
    bench_turn(b);
    bench_send(b, "n1", 2, bench_item(b, 1100, 0, 0, 0));
    bench_send(b, "n2", 1,
               (struct sync_item){.acct = watched, .wid = kit_view(&b->k, "c").wid, .ask = 1});
    bench_turn(b);
    assert_true(kit_view(&b->k, "p").posted == 100);
    assert_int_equal(replies_after_grant(b, "b", 10), 0);
    assert_int_equal(replies_after_grant(b, "p", -850), 1);
    assert_true(told_left == 1000 + 60);
    assert_int_equal(replies_after_grant(b, "b", 50), 1);
    assert_true(told_left == 1000 + 100);
    assert_int_equal(replies_after_grant(b, "b", 10), 0);
}

static void test_the_end_of_a_grant_or_an_override_is_told_once(void **state)
{
    struct bench *b = *state;
    struct cmd c = {.type = CMD_ADJUST};

    bench_commit(b);
    bench_raise_level(b);
    c.adjust.budget = SLICE("b");
    c.adjust.credit = true;
    c.adjust.amount = 5000;
    for (int i = 1; i <= 2; i++) {
        c.adjust.what = i == 1 ? CMD_ADJUST_GRANT : CMD_ADJUST_OVERRIDE;
        c.adjust.until_ms = b->k.t_ms + i * 3000ll;
        assert_int_equal(kit_apply(&b->k, &c), 0);
    }
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 10, 10));
    bench_turn(b);
    watched = b->acct;
    b->replied = count_told;
    n_told = 0;
    for (size_t s = 1; s <= 8; s++) {
        b->k.t_ms += 1000;
        assert_int_equal(kit_apply(&b->k, &(struct cmd){.type = CMD_TICK}), 0);
        policy_tick(b->p, b->now_ms += 1000);
        assert_int_equal(n_told, s / 3);
        assert_true(s < 3 || told_left == (s < 6 ? 5000 : 1000));
    }
}

static void test_the_refund_of_a_job_is_told_at_once(void **state)
{
    struct bench *b = *state;
    struct cmd_resource_op op = {
        .kind = KIND_OBJECT,
        .name = SLICE("job"),
        .spec = SLICE("{\"bill\":{\"basis\":\"result\",\"input_tokens\":100,\"requests\":1},"
                      "\"provider\":\"p\",\"team\":\"t\"}"),
        .expect_revision = -1};
    struct cmd end = {.type = CMD_RESOURCES, .resources = {&op, 1}};
    char job[256];

    bench_commit(b);
    bench_raise_level(b);
    (void)snprintf(job, sizeof job,
                   "{\"job\":{\"at_ms\":%lld,\"holds\":\"%d %llu %u 1000 b\\n\",\"kind\":\"batch\","
                   "\"team\":\"t\"},\"model\":\"m\",\"provider\":\"p\",\"team\":\"t\"}",
                   (long long)b->k.t_ms, UNIT_TOKENS, (unsigned long long)b->acct,
                   kit_view(&b->k, "b").wid);
    assert_int_equal(kit_put(&b->k, KIND_OBJECT, "job", job), 0);
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 1000, 1000));
    bench_turn(b);
    bench_send(b, "n1", 2, bench_item(b, 1000, 0, 10, 10));
    bench_turn(b);
    b->n_replies = 0;
    assert_int_equal(kit_apply(&b->k, &end), 0);
    policy_applied(b->p, b->k.index, &end, b->now_ms);
    assert_int_equal(b->n_replies, 1);
    assert_true(b->grants[0].left == 900);
}

static void test_a_change_reaches_a_node_that_opened_an_account_without_credit(void **state)
{
    struct bench *b = *state;
    struct cmd_open_item item = {KIND_BUDGET, SLICE("day"), SLICE("ada"), false, 0};
    struct cmd open = {.type = CMD_OPEN, .open = {SLICE("n1"), 1, false, &item, 1, SLICE("")}};
    struct cmd raise = {.type = CMD_ADJUST,
                        .adjust = {.what = CMD_ADJUST_OVERRIDE,
                                   .budget = SLICE("day/ada"),
                                   .amount = 5000,
                                   .until_ms = b->k.t_ms + 1000000}};

    bench_commit(b);
    bench_raise_level(b);
    assert_int_equal(kit_put(&b->k, KIND_BUDGET, "day",
                             "{\"each\":\"user\",\"limit\":20,\"match\":{\"team\":\"t\"},"
                             "\"unit\":\"tokens\",\"window\":{\"every\":\"once\"}}"),
                     0);
    assert_int_equal(kit_apply(&b->k, &open), 0);
    policy_applied(b->p, b->k.index, &open, b->now_ms);
    b->n_replies = 0;
    assert_int_equal(kit_apply(&b->k, &raise), 0);
    policy_applied(b->p, b->k.index, &raise, b->now_ms);
    assert_int_equal(b->n_replies, 1);
    assert_true(b->grants[0].left == 5000);
}

/* A batch is dropped if it waits too long for room in the log, or for a transfer of leadership. */
static void test_a_lost_batch_does_not_stall_the_budget(void **state)
{
    struct bench *b = *state;

    bench_commit(b);
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 1000, 1000));
    policy_flush(b->p, b->now_ms += 10);
    assert_int_equal(b->n_queued, 1);
    buf_deinit(&b->queue[--b->n_queued]);
    for (uint64_t seq = 2; seq < 10 && kit_view(&b->k, "b").held == 0; seq++) {
        policy_tick(b->p, b->now_ms += 1000);
        bench_send(b, "n1", seq, bench_item(b, 0, 0, 1000, 1000));
        bench_turn(b);
    }
    assert_true(kit_view(&b->k, "b").held == 1000);
}

static void test_nothing_is_granted_before_the_leader_is_ready(void **state)
{
    struct bench *b = *state;

    assert_int_equal(b->n_queued, 1); /* The NOOP. */
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 10, 10));
    b->armed = false;
    policy_flush(b->p, b->now_ms += 10);
    assert_int_equal(b->n_queued, 1);
    assert_int_equal(b->n_replies, 0);
    bench_commit(b);
    bench_turn(b);
    assert_int_equal(b->n_replies, 1);
    assert_int_equal(b->last.seq, 1);
    assert_true(b->grants[0].G >= 10);
}

static void test_a_need_is_answered_by_the_next_batch(void **state)
{
    struct bench *b = *state;

    bench_commit(b);
    bench_send(b, "n2", 1, bench_item(b, 0, 0, 10, 10));
    assert_true(b->armed && b->armed_ms == b->now_ms);
    bench_turn(b);
    assert_string_equal(b->last_node, "n2");
    assert_int_equal(b->last.status, 0);
    assert_int_equal(b->last.n_grants, 1);
    assert_true(b->grants[0].G >= 10 && b->grants[0].G <= 500);
    assert_true(b->grants[0].left == 1000 && b->grants[0].limit == 1000);
    assert_true(b->grants[0].flags == 0);
    assert_true(b->grants[0].win_left_ms > 0 && b->grants[0].win_left_ms <= 3600000);
}

static void test_needs_share_a_batch_behind_the_one_in_flight(void **state)
{
    struct bench *b = *state;

    bench_commit(b);
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 10, 10));
    policy_flush(b->p, b->now_ms);
    b->now_ms += 1;
    bench_send(b, "n2", 1, bench_item(b, 0, 0, 10, 10));
    bench_send(b, "n3", 1, bench_item(b, 0, 0, 10, 10));
    assert_true(b->armed_ms == b->now_ms + POLICY_BATCH_MS - 1);
    bench_commit(b);
    assert_true(b->armed_ms == b->now_ms);
    policy_flush(b->p, b->now_ms);
    assert_int_equal(b->n_queued, 1);
    bench_commit(b);
    assert_int_equal(b->n_replies, 3);
}

/* Otherwise every report, or every refused request of a flood, would cost a commit. */
static void test_reports_and_hopeless_needs_are_gathered(void **state)
{
    struct bench *b = *state;

    bench_commit(b);
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 10, 0));
    assert_true(b->armed_ms == b->now_ms + POLICY_BATCH_MS);
    bench_send(b, "n2", 1, bench_item(b, 0, 0, 2000, 2000));
    bench_turn(b);
    bench_send(b, "n2", 2, bench_item(b, 0, 0, 2000, 2000));
    assert_true(b->armed_ms == b->now_ms + POLICY_BATCH_MS);
}

static void test_a_repeated_sync_is_not_granted_twice(void **state)
{
    struct bench *b = *state;
    struct sync_item item = bench_item(b, 0, 0, 10, 10);

    bench_commit(b);
    bench_send(b, "n1", 1, item);
    bench_turn(b);
    bench_send(b, "n1", 1, item);
    bench_turn(b);
    assert_int_equal(b->n_replies, 2);
    assert_true(kit_view(&b->k, "b").held == b->grants[0].G);
    assert_true(b->grants[0].G <= 20);
}

/* Three nodes that ask for everything leave room for each other. */
static void test_nobody_takes_all(void **state)
{
    struct bench *b = *state;

    bench_commit(b);
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 1000, 1));
    bench_send(b, "n2", 1, bench_item(b, 0, 0, 1000, 1));
    bench_send(b, "n3", 1, bench_item(b, 0, 0, 1000, 1));
    bench_turn(b);
    assert_true(kit_view(&b->k, "b").held < 900);
    assert_int_equal(b->n_replies, 3);
    assert_true(b->grants[0].G >= 1); /* The last of them has got something. */
}

static void give_everything_to(struct bench *b, const char *node)
{
    kit_sync(&b->k, node, 1, 1, b->acct, kit_view(&b->k, "b").wid, 0, 0, 1000);
    assert_true(kit_view(&b->k, "b").held == 1000);
}

static void test_idle_credit_is_recalled_for_a_waiter(void **state)
{
    struct bench *b = *state;

    bench_commit(b);
    give_everything_to(b, "n1");
    bench_send(b, "n2", 1, bench_item(b, 0, 0, 40, 40));
    bench_turn(b);
    assert_int_equal(b->n_replies, 1);
    assert_true(b->grants[0].G == 0);
    assert_int_equal(b->grants[0].flags, SYNC_EXHAUSTED);
    assert_true(b->grants[0].left == 1000); /* It is only held: not a final no. */
    assert_int_equal(b->n_recalls, 1);
    assert_string_equal(b->recalled, "n1");
    bench_send(b, "n1", 2, bench_item(b, 0, 700, 0, 0));
    bench_turn(b);
    assert_int_equal(b->n_replies, 3); /* n1's own and the grant. */
    assert_string_equal(b->last_node, "n2");
    assert_int_equal(b->last.seq, 0);
    assert_true(b->grants[0].G == 40);
    assert_true(kit_view(&b->k, "b").held == 340);
}

/* Two nodes wait and each holds a fragment: together it is enough for the first in line. Neither
 * would let go of its own by itself. */
static void test_fragments_of_nodes_that_wait_are_recalled(void **state)
{
    struct bench *b = *state;
    uint32_t wid = kit_view(&b->k, "b").wid;
    struct sync_item it = bench_item(b, 0, 0, 600, 600);

    it.free = 500;
    bench_commit(b);
    kit_sync(&b->k, "n1", 1, 1, b->acct, wid, 0, 0, 500);
    kit_sync(&b->k, "n2", 1, 1, b->acct, wid, 0, 0, 500);
    bench_send(b, "n2", 2, it);
    bench_turn(b);
    b->n_recalls = 0;
    b->now_ms += 1000;
    bench_send(b, "n1", 2, it);
    bench_send(b, "n2", 3, it);
    bench_turn(b);
    assert_int_equal(b->n_recalls, 2);
    bench_send(b, "n1", 3, bench_item(b, 0, 500, 600, 600));
    bench_send(b, "n2", 4, bench_item(b, 0, 500, 600, 600));
    bench_turn(b);
    assert_true(kit_view(&b->k, "b").held == 600);
    assert_string_equal(b->last_node, "n2");
    assert_true(b->grants[0].G == 1100);
}

static void test_recalls_are_few(void **state)
{
    struct bench *b = *state;
    uint64_t end;

    bench_commit(b);
    give_everything_to(b, "n1");
    end = b->now_ms + 1000;
    for (uint64_t seq = 1; b->now_ms < end; seq++) {
        bench_send(b, "n2", seq, bench_item(b, 0, 0, 40, 40));
        bench_turn(b);
    }
    assert_in_range(b->n_recalls, 3, 5);
}

static void test_a_waiter_is_overtaken_by_who_fits(void **state)
{
    struct bench *b = *state;

    bench_commit(b);
    give_everything_to(b, "n1");
    bench_send(b, "n2", 1, bench_item(b, 0, 0, 80, 80));
    bench_turn(b);
    bench_send(b, "n3", 1, bench_item(b, 0, 0, 10, 10));
    bench_turn(b);
    bench_send(b, "n1", 2, bench_item(b, 0, 50, 0, 0)); /* Enough for n3, not for n2. */
    bench_turn(b);
    assert_true(kit_view(&b->k, "b").held == 960);
    assert_string_equal(b->last_node, "n3");
    assert_true(b->grants[0].G == 10);
    bench_send(b, "n1", 3, bench_item(b, 0, 90, 0, 0));
    bench_turn(b);
    assert_true(kit_view(&b->k, "b").held == 1000);
    assert_string_equal(b->last_node, "n2");
    assert_true(b->grants[0].G == 80);
}

static void test_a_raised_limit_serves_waiters(void **state)
{
    struct bench *b = *state;
    struct cmd c = {.type = CMD_RESOURCES};

    bench_commit(b);
    give_everything_to(b, "n1");
    bench_send(b, "n2", 1, bench_item(b, 0, 0, 40, 40));
    bench_turn(b);
    assert_int_equal(kit_put(&b->k, KIND_BUDGET, "b",
                             "{\"match\":{\"team\":\"t\"},\"unit\":\"tokens\",\"limit\":1040,"
                             "\"window\":{\"every\":\"hour\"}}"),
                     0);
    policy_applied(b->p, b->k.index, &c, b->now_ms);
    assert_true(b->armed_ms <= b->now_ms + POLICY_BATCH_MS);
    bench_turn(b);
    assert_string_equal(b->last_node, "n2");
    assert_true(b->grants[0].G == 40);
}

static void test_a_waiter_is_forgotten_in_time(void **state)
{
    struct bench *b = *state;

    bench_commit(b);
    give_everything_to(b, "n1");
    bench_send(b, "n2", 1, bench_item(b, 0, 0, 40, 40));
    for (int i = 0; i < 20 && b->armed; i++) {
        bench_turn(b);
    }
    assert_false(b->armed);
    bench_send(b, "n1", 2, bench_item(b, 0, 700, 0, 0));
    bench_turn(b);
    assert_true(kit_view(&b->k, "b").held == 300);
}

static void test_another_incarnation_is_refused_with_the_ledgers(void **state)
{
    struct bench *b = *state;

    bench_commit(b);
    assert_int_equal(kit_register(&b->k, "n1", 2), 0);
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 10, 10));
    assert_int_equal(b->n_replies, 1);
    assert_int_equal(b->last.status, Q_EPERM);
    assert_int_equal(b->last.inc, 2);
    bench_send(b, "n9", 1,
               bench_item(b, 0, 0, 10, 10)); /* Perhaps a member by an entry under way. */
    bench_turn(b);
    assert_int_equal(b->last.status, Q_EPERM);
    assert_int_equal(b->last.inc, 0);
}

/* A follower may apply its REGISTER before the leader does. */
static void test_an_incarnation_that_is_under_way_is_not_refused(void **state)
{
    struct bench *b = *state;
    struct sync_item item = bench_item(b, 0, 0, 10, 10);
    struct sync_req r = {.node = SLICE("n1"), .inc = 2, .seq = 1, .items = &item, .n_items = 1};

    bench_commit(b);
    policy_sync(b->p, &r, b->now_ms);
    b->armed = false;
    policy_flush(b->p, b->now_ms += 10);
    assert_int_equal(b->n_replies, 0);
    assert_int_equal(kit_register(&b->k, "n1", 2), 0); /* It stands before the batch in the log. */
    bench_commit(b);
    assert_int_equal(b->n_replies, 1);
    assert_int_equal(b->last.status, 0);
    assert_true(b->grants[0].G >= 10);
}

static void test_a_silent_node_is_fenced(void **state)
{
    struct bench *b = *state;
    uint64_t seq = 1;

    bench_commit(b);
    bench_send(b, "n3", 1, bench_item(b, 0, 0, 10, 10));
    bench_turn(b);
    for (int s = 0; s < 33; s++) {
        b->now_ms += 1000;
        policy_tick(b->p, b->now_ms);
        bench_send(b, "n1", seq, bench_item(b, 0, 0, 0, 0));
        bench_send(b, "n2", seq++, bench_item(b, 0, 0, 0, 0));
        bench_turn(b);
    }
    assert_false(fsm_member(b->k.f, SLICE("n1"))->fenced);
    assert_true(fsm_member(b->k.f, SLICE("n3"))->fenced);
    assert_true(kit_view(&b->k, "b").presumed > 0);
    bench_send(b, "n3", 2, bench_item(b, 0, 0, 10, 10));
    assert_int_equal(b->last.status, Q_EPERM);
    assert_int_equal(b->last.inc, 1);
}

static void raise_level(struct bench *b)
{
    static const char *const names[] = {"n1", "n2", "n3"};

    bench_commit(b);
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        struct cmd c = {
            .type = CMD_MEMBER,
            .member = {.name = slice_str(names[i]), .raft_id = i + 1, .level = CMD_LEVEL}};
        assert_int_equal(kit_apply(&b->k, &c), 0);
    }
    kit_raise_level(&b->k);
}

static void test_answers_say_revoked_until_settled_credit_is_back(void **state)
{
    struct cmd settle = {
        .type = CMD_ADJUST,
        .adjust = {CMD_ADJUST_SETTLE, .node = SLICE("n3"), .spent = CMD_SPENT_ALL}};
    struct cmd_fence n3 = {SLICE("n3"), 1};
    struct bench *b = *state;

    raise_level(b);
    bench_send(b, "n3", 1, bench_item(b, 0, 0, 1000, 1000));
    bench_turn(b);
    assert_int_equal(kit_apply(&b->k, &(struct cmd){.type = CMD_BATCH, .batch = {NULL, 0, &n3, 1}}),
                     0);
    assert_int_equal(kit_apply(&b->k, &settle), 0);
    bench_send(b, "n3", 2, bench_item(b, 10, 0, 0, 0));
    bench_turn(b);
    assert_true(b->last.seq == 2 && (b->grants[0].flags & SYNC_REVOKED) != 0);
    bench_send(b, "n3", 3, bench_item(b, 20, 980, 0, 0));
    bench_turn(b);
    assert_true((b->grants[0].flags & SYNC_REVOKED) == 0 && b->grants[0].left == 0);
}

static void test_silence_adds_up_over_leaders_but_not_without_one(void **state)
{
    struct bench *b = *state;

    raise_level(b);
    bench_send(b, "n3", 1, bench_item(b, 0, 0, 10, 10));
    bench_turn(b);
    for (uint64_t s = 1; s <= 33; s++) {
        assert_true(s > 29 || !fsm_member(b->k.f, SLICE("n3"))->fenced);
        b->now_ms += 1000;
        b->k.t_ms += 1000;
        if (s % 12 == 0) {
            bench_elect(b);
        }
        policy_tick(b->p, b->now_ms);
        bench_send(b, "n1", s, bench_item(b, 0, 0, 0, 0));
        bench_turn(b);
    }
    assert_true(fsm_member(b->k.f, SLICE("n3"))->fenced);
    b->k.t_ms += 60000;
    bench_elect(b);
    policy_tick(b->p, b->now_ms);
    b->now_ms += 20000;
    policy_tick(b->p, b->now_ms);
    bench_send(b, "n3", 2, bench_item(b, 0, 0, 0, 0));
    bench_turn(b);
    assert_false(fsm_member(b->k.f, SLICE("n1"))->fenced);
    assert_true(b->last.status == 0 && b->last.resumes == 1 && kit_view(&b->k, "b").presumed == 0);
}

static void test_a_new_leader_becomes_ready_while_commits_are_slow(void **state)
{
    struct bench *b = *state;

    b->now_ms += 3000;
    policy_tick(b->p, b->now_ms);
    assert_int_equal(b->n_queued, 2);
    buf_deinit(&b->queue[--b->n_queued]); /* Only the first of its entries is committed by now. */
    bench_commit(b);
    bench_send(b, "n1", 1, bench_item(b, 0, 0, 10, 10));
    bench_turn(b);
    assert_true(b->n_replies > 0 && b->grants[0].G >= 10);
}

/* The leader's tick comes between the REGISTER and the first SYNC. */
static void test_a_node_that_returns_is_not_fenced_again(void **state)
{
    struct bench *b = *state;
    struct cmd again = {.type = CMD_REGISTER, .reg = {.node = SLICE("n3"), .inc = 2}};

    bench_commit(b);
    policy_tick(b->p, b->now_ms);
    b->now_ms += 60000;
    policy_tick(b->p, b->now_ms);
    bench_turn(b);
    assert_true(fsm_member(b->k.f, SLICE("n3"))->fenced);
    assert_int_equal(kit_register(&b->k, "n3", 2), 0);
    policy_applied(b->p, b->k.index, &again, b->now_ms);
    b->now_ms += 1000;
    policy_tick(b->p, b->now_ms);
    policy_flush(b->p, b->now_ms);
    bench_commit(b);
    assert_false(fsm_member(b->k.f, SLICE("n3"))->fenced);
    b->now_ms += 30000;
    policy_tick(b->p, b->now_ms);
    bench_turn(b);
    assert_true(fsm_member(b->k.f, SLICE("n3"))->fenced);
}

static void test_an_item_of_an_old_window_learns_of_the_new_one(void **state)
{
    struct bench *b = *state;
    struct sync_item old = bench_item(b, 0, 0, 10, 10);

    bench_commit(b);
    bench_send(b, "n1", 1, old);
    bench_turn(b);
    for (int i = 0; i < 6; i++) {
        struct cmd noop = {.type = CMD_NOOP};
        b->k.t_ms += 599000;
        kit_apply(&b->k, &noop);
    }
    bench_send(b, "n1", 2, old);
    bench_turn(b);
    /* The answer to the SYNC, then the grant in the new window. */
    assert_true(b->grants[0].wid == old.wid + 1 && b->grants[0].G >= 10);
    assert_true((b->grants[0].flags & SYNC_ROLLED) == 0);
    assert_true(kit_view(&b->k, "b").held == b->grants[0].G);
    bench_send(b, "n1", 3, (struct sync_item){.acct = b->acct, .wid = old.wid});
    bench_turn(b);
    assert_int_equal(b->last.n_grants, 2);
    assert_int_equal(b->grants[0].flags, SYNC_ROLLED);
    assert_true(b->grants[0].wid == old.wid && b->grants[1].wid == old.wid + 1);
}

static void test_a_large_sync_is_split(void **state)
{
    struct bench *b = *state;
    static struct sync_cell cells[SYNC_CELLS_MAX];
    struct sync_req r = {
        .node = SLICE("n1"), .inc = 1, .seq = 1, .cells = cells, .n_cells = SYNC_CELLS_MAX};
    char user[SYNC_CELLS_MAX][12];
    char model[200];

    bench_commit(b);
    memset(model, 'm', sizeof model);
    for (size_t i = 0; i < SYNC_CELLS_MAX; i++) {
        (void)snprintf(user[i], sizeof user[i], "u%zu", i);
        cells[i] = (struct sync_cell){.hour = (uint32_t)(KIT_T0 / 3600000),
                                      .dims = {{[USAGE_USER] = slice_str(user[i]),
                                                [USAGE_MODEL] = slice_of(model, sizeof model)}},
                                      .sums = {.requests = 1}};
    }
    policy_sync(b->p, &r, b->now_ms);
    bench_turn(b);
    assert_int_equal(b->k.f->tables[FSM_T_USAGE].n, SYNC_CELLS_MAX);
    assert_int_equal(b->n_replies, 1);
    assert_int_equal(b->last.seq, 1);
}

#define T(name) cmocka_unit_test_setup_teardown(name, bench_setup, bench_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_the_leader_gives_calendars),
        T(test_a_change_by_hand_is_told_at_once),
        T(test_a_repayment_is_told_only_to_members_that_lacked_it),
        T(test_the_end_of_a_grant_or_an_override_is_told_once),
        T(test_the_refund_of_a_job_is_told_at_once),
        T(test_a_change_reaches_a_node_that_opened_an_account_without_credit),
        T(test_a_lost_batch_does_not_stall_the_budget),
        T(test_nothing_is_granted_before_the_leader_is_ready),
        T(test_a_need_is_answered_by_the_next_batch),
        T(test_needs_share_a_batch_behind_the_one_in_flight),
        T(test_reports_and_hopeless_needs_are_gathered),
        T(test_a_repeated_sync_is_not_granted_twice),
        T(test_nobody_takes_all),
        T(test_idle_credit_is_recalled_for_a_waiter),
        T(test_fragments_of_nodes_that_wait_are_recalled),
        T(test_recalls_are_few),
        T(test_a_waiter_is_overtaken_by_who_fits),
        T(test_a_raised_limit_serves_waiters),
        T(test_a_waiter_is_forgotten_in_time),
        T(test_another_incarnation_is_refused_with_the_ledgers),
        T(test_an_incarnation_that_is_under_way_is_not_refused),
        T(test_a_silent_node_is_fenced),
        T(test_a_new_leader_becomes_ready_while_commits_are_slow),
        T(test_answers_say_revoked_until_settled_credit_is_back),
        T(test_silence_adds_up_over_leaders_but_not_without_one),
        T(test_a_node_that_returns_is_not_fenced_again),
        T(test_an_item_of_an_old_window_learns_of_the_new_one),
        T(test_a_large_sync_is_split),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
