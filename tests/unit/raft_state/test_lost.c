/* What a lost node held: customers' credit, which returns by itself, and the settlement of the
 * rest. kit_apply() recomputes all sums after every command. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/state/credit/credit.h"
#include "raft/state/ledger.h"
#include "tests/unit/raft_state/kit.h"

#define USD    ((i128)PUSD_PER_USD)
#define WALLET "{\"each\":\"user\",\"match\":{\"team\":\"t\"},\"prepaid\":true"
#define DAILY \
    "{\"limit\":100,\"match\":{\"team\":\"t\"},\"unit\":\"usd\",\"window\":{\"every\":\"day\"}"

static struct kit kit;
static struct arena arena;
static struct account_view leased; /* Ada's account when n1 took its lease. */

static void apply_credit(const struct credit_cmd *c)
{
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_CREDIT, .credit = credit_cmd_write(c, &arena)}),
        0);
}

static void report(const char *node, const char *budget, struct cmd_sync_item item)
{
    const struct account_view v = kit_view(&kit, budget);
    struct cmd_sync sync = {.node = slice_str(node), .inc = 1, .items = &item, .n_items = 1};

    item.acct = v.acct;
    item.wid = v.wid;
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_BATCH, .batch = {.syncs = &sync, .n_syncs = 1}}),
        0);
}

static void lease_of_ada(const char *node, i128 amount)
{
    struct cmd each = {.type = CMD_EACH, .each = {KIND_BUDGET, SLICE("wallet"), SLICE("ada")}};

    assert_int_equal(kit_apply(&kit, &each), 0);
    report(node, "wallet/ada", (struct cmd_sync_item){.g = amount});
}

/* Ada has paid 10 USD, of which n1 holds 8. */
static void begin_at(uint32_t level)
{
    struct buf b;

    kit_start(&kit);
    kit_raise_level_to(&kit, level);
    arena_init(&arena, NULL);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", WALLET "}"), 0);
    buf_init(&b, 1024);
    credit_order_add(&b, &(struct credit_order){.kind = CREDIT_TOP_UP,
                                                .amount = 10 * USD,
                                                .budget = SLICE("wallet"),
                                                .customer = SLICE("ada"),
                                                .id = SLICE("p")});
    apply_credit(&(struct credit_cmd){.entries = buf_slice(&b)});
    buf_deinit(&b);
    lease_of_ada("n1", 8 * USD);
    leased = kit_view(&kit, "wallet/ada");
}

static int setup(void **state)
{
    (void)state;
    begin_at(COMPATIBILITY_LEVEL_2); /* Spellings are still apart, and the rise merges them. */
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    arena_deinit(&arena);
    kit_finish(&kit);
    return 0;
}

static struct credit_account ada(void)
{
    struct credit_account a;

    assert_true(credit_account_find(kit.f, SLICE("wallet/ada"), &a));
    return a;
}

static void pass(int seconds)
{
    for (int i = 0; i < seconds; i++) {
        kit.t_ms += 1000;
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK}), 0);
    }
}

static void fence(void)
{
    struct cmd_fence n1 = {SLICE("n1"), 1};

    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_BATCH, .batch = {NULL, 0, &n1, 1}}),
                     0);
}

static void lose_n1(void)
{
    fence();
    pass(SPEC_RELEASE_AFTER_MS / 1000);
    assert_true(ada().presumed == 0 && ada().balance == 10 * USD && ada().released == 8 * USD);
    fsm_free(kit_copy(kit.f));
}

/* The journal of n1 shows 6 USD as settled, and 1 USD more as possibly spent. */
static void read_journal(enum cmd_type type, size_t n_finals)
{
    struct cmd_final final = {leased.acct, leased.wid, .spent = 7 * USD, .unsure = USD};
    struct cmd c = {.type = type,
                    .reg = {.node = SLICE("n1"),
                            .inc = type == CMD_REGISTER ? 2 : 1,
                            .journal_ok = type == CMD_REGISTER,
                            .finals = &final,
                            .n_finals = n_finals}};

    assert_int_equal(kit_apply(&kit, &c), 0);
}

static void start_n2(void)
{
    assert_int_equal(kit_member(&kit, "n2", 2), 0);
    assert_int_equal(kit_register(&kit, "n2", 1), 0);
}

static void credit_returns_after_the_wait_and_not_before(void **state)
{
    (void)state;
    fence();
    pass(SPEC_RELEASE_AFTER_MS / 1000 - 1);
    assert_true(ada().presumed == 8 * USD);
    pass(1);
    assert_true(ada().presumed == 0 && ada().charges == 0 && ada().released == 8 * USD);
}

static void a_journal_ends_the_doubt_at_once(void **state)
{
    (void)state;
    read_journal(CMD_REGISTER, 1);
    assert_true(ada().charges == 6 * USD && ada().balance == 4 * USD && ada().released == USD);
}

static void a_lost_journal_ends_it_after_the_wait(void **state)
{
    (void)state;
    assert_int_equal(kit_register(&kit, "n1", 2), 0);
    assert_true(ada().presumed == 8 * USD);
    pass(SPEC_RELEASE_AFTER_MS / 1000);
    assert_true(ada().balance == 10 * USD && ada().released == 8 * USD);
}

static void the_setting_counts_when_it_changes(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", WALLET ",\"release_after\":\"never\"}"),
                     0);
    fence();
    pass(400);
    assert_true(ada().presumed == 8 * USD);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", WALLET ",\"release_after\":\"7m\"}"), 0);
    pass(19);
    assert_true(ada().presumed == 8 * USD);
    pass(1);
    assert_true(ada().presumed == 0);
    assert_int_not_equal(kit_put(&kit, KIND_BUDGET, "wallet", WALLET ",\"release_after\":\"0s\"}"),
                         0);
    assert_int_not_equal(kit_put(&kit, KIND_BUDGET, "b", DAILY ",\"release_after\":\"1m\"}"), 0);
}

static void the_wait_begins_with_the_upgrade(void **state)
{
    (void)teardown(state);
    begin_at(CMD_LEVEL_SETTLE - 1);
    read_journal(CMD_REGISTER, 1);
    pass(400);
    assert_true(ada().presumed == USD && ada().released == 0);
    kit_raise_level(&kit);
    pass(SPEC_RELEASE_AFTER_MS / 1000);
    assert_true(ada().presumed == USD);
    pass(1);
    assert_true(ada().presumed == 0 && ada().released == USD);
}

static void late_use_is_billed_once_under_a_new_account_number(void **state)
{
    (void)state;
    lose_n1();
    start_n2();
    lease_of_ada("n2", USD);
    assert_true(kit_view(&kit, "wallet/ada").acct != leased.acct);
    read_journal(CMD_RELEASE, 1); /* A part of a long journal may come twice. */
    read_journal(CMD_RELEASE, 1);
    read_journal(CMD_REGISTER, 1);
    assert_true(ada().balance == 4 * USD && ada().released == USD && ada().loss == 0);
}

static void a_lease_that_the_journal_omits_was_unused(void **state)
{
    (void)state;
    lose_n1();
    read_journal(CMD_REGISTER, 0);
    assert_true(ada().balance == 10 * USD && ada().released == 0);
}

static void late_use_beyond_the_balance_is_our_loss(void **state)
{
    struct credit_entry e = {0};

    (void)state;
    lose_n1();
    start_n2();
    lease_of_ada("n2", 9 * USD);
    report("n2", "wallet/ada", (struct cmd_sync_item){.S = 9 * USD});
    read_journal(CMD_REGISTER, 1);
    assert_true(ada().charges == 10 * USD && ada().balance == 0 && ada().loss == 5 * USD);
    assert_true(credit_entry_next(kit.f, SLICE("wallet/ada"), &e));
    assert_true(e.kind == CREDIT_REVERSAL && e.amount == 5 * USD);
}

static void late_use_takes_leased_credit_unless_that_is_spent_first(void **state)
{
    (void)state;
    lose_n1();
    start_n2();
    lease_of_ada("n2", 10 * USD);
    read_journal(CMD_REGISTER, 1);
    assert_true(ada().balance == 4 * USD && ada().loss == 0);
    report("n2", "wallet/ada", (struct cmd_sync_item){.S = 5 * USD, .R = 5 * USD});
    assert_true(ada().balance == 0 && ada().loss == USD);
    report("n2", "wallet/ada", (struct cmd_sync_item){.S = 5 * USD, .R = 5 * USD, .O = USD});
    assert_true(ada().balance == -USD && ada().loss == USD); /* An overrun is no late use. */
}

static void what_an_operator_released_is_never_billed(void **state)
{
    (void)state;
    fence();
    apply_credit(&(struct credit_cmd){.op = CREDIT_OP_RELEASE, .node = SLICE("n1")});
    read_journal(CMD_REGISTER, 1);
    assert_true(ada().balance == 10 * USD && ada().loss == 6 * USD && ada().released == USD);
}

/* Each of the four budgets has leased 5 USD to n1, which is then lost. */
static void settle(enum cmd_spent spent)
{
    static const char *const budgets[] = {"unused", "earlier", "recent", "streaming"};
    struct cmd c = {.type = CMD_ADJUST,
                    .adjust = {CMD_ADJUST_SETTLE, .node = SLICE("n1"), .spent = spent}};

    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(kit_put(&kit, KIND_BUDGET, budgets[i], DAILY "}"), 0);
        report("n1", budgets[i], (struct cmd_sync_item){.g = 5 * USD});
    }
    report("n1", "earlier", (struct cmd_sync_item){.S = USD});
    pass(15);
    report("n1", "earlier", (struct cmd_sync_item){.S = USD});
    report("n1", "recent", (struct cmd_sync_item){.S = USD});
    report("n1", "streaming", (struct cmd_sync_item){.busy = true});
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_int_equal(kit.res.revision, 0); /* A node that is not fenced keeps its leases. */
    pass(30);
    fence();
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_int_equal(kit.res.revision, 5);
    assert_false(ledger_outstanding_next(kit.f, &(struct ledger_lease){.node = 0}));
    assert_true(ada().balance == 10 * USD);
}

static void an_operator_can_count_active_leases(void **state)
{
    (void)state;
    settle(CMD_SPENT_ACTIVE);
    assert_true(kit_view(&kit, "unused").posted == 0 && kit_view(&kit, "earlier").posted == USD);
    assert_true(kit_view(&kit, "recent").posted == 5 * USD);
    assert_true(kit_view(&kit, "streaming").posted == 5 * USD);
}

static void an_operator_can_count_all_leases(void **state)
{
    (void)state;
    settle(CMD_SPENT_ALL);
    assert_true(kit_view(&kit, "unused").posted == 5 * USD);
}

static void an_operator_can_count_no_lease(void **state)
{
    (void)state;
    settle(CMD_SPENT_NONE);
    assert_true(kit_view(&kit, "recent").posted == USD && kit_view(&kit, "streaming").posted == 0);
}

/* --- a node that was only cut off --- */

static void resume(const struct account_view *v, i128 settled, i128 returned)
{
    const uint64_t seq = fsm_member(kit.f, SLICE("n1"))->seq + 1;

    assert_int_equal(kit_sync(&kit, "n1", 1, seq, v->acct, v->wid, settled, returned, 0), 0);
    fsm_free(kit_copy(kit.f));
}

static i128 revoked(const struct account_view *v)
{
    struct account_node lease;

    assert_true(fsm_lease(kit.f, v->acct, v->wid, SLICE("n1"), 1, &lease));
    return lease.revoked;
}

static bool is_fenced(void)
{
    return fsm_member(kit.f, SLICE("n1"))->fenced;
}

static void only_its_own_sync_ends_the_fence(void **state)
{
    (void)state;
    fence();
    report("n1", "wallet/ada", (struct cmd_sync_item){.g = USD});
    assert_true(is_fenced() && ada().presumed == 8 * USD);
    resume(&leased, USD, 0);
    assert_true(!is_fenced() && ada().charges == USD && ada().leased == 7 * USD);
    assert_int_equal(fsm_nodes_presumed(kit.f), 0);
}

static void a_fence_from_before_the_upgrade_is_final(void **state)
{
    (void)teardown(state);
    begin_at(LEDGER_LEVEL_RESUME - 1);
    fence();
    kit_raise_level(&kit);
    fence();
    resume(&leased, USD, 0);
    assert_true(is_fenced() && ada().presumed == 8 * USD);
}

static void a_late_sync_does_not_reopen_what_a_journal_has_closed(void **state)
{
    (void)state;
    fence();
    read_journal(CMD_RELEASE, 1);
    resume(&leased, USD, 0);
    assert_true(is_fenced() && ada().charges == 6 * USD);
}

static void released_credit_is_billed_as_requests_end(void **state)
{
    (void)state;
    lose_n1();
    resume(&leased, USD, 2 * USD);
    assert_true(ada().charges == USD && ada().leased == 0 && revoked(&leased) == 5 * USD);
    lease_of_ada("n1", USD);
    assert_true(kit_view(&kit, "wallet/ada").acct != leased.acct);
    resume(&leased, 2 * USD, 2 * USD);
    resume(&leased, USD, 2 * USD);
    assert_true(ada().charges == 2 * USD && ada().released == 4 * USD);
    resume(&leased, 3 * USD, 5 * USD);
    resume(&leased, 3 * USD, 5 * USD);
    assert_true(ada().charges == 3 * USD && ada().released == 0 && ada().loss == 0);
}

static void waived_credit_is_not_billed_after_a_rejoin(void **state)
{
    (void)state;
    fence();
    apply_credit(&(struct credit_cmd){.op = CREDIT_OP_RELEASE, .node = SLICE("n1")});
    resume(&leased, 6 * USD, 0);
    assert_true(ada().balance == 10 * USD && ada().loss == 6 * USD && ada().released == 0);
}

static void what_an_admin_posted_is_neither_posted_again_nor_freed(void **state)
{
    struct account_view v;

    (void)state;
    settle(CMD_SPENT_ALL);
    v = kit_view(&kit, "streaming");
    resume(&v, USD, USD);
    v = kit_view(&kit, "streaming");
    assert_true(v.posted == 5 * USD && v.held == 3 * USD && revoked(&v) == 0);
    resume(&v, 2 * USD, 3 * USD); /* That was a new grant. */
    assert_true(kit_view(&kit, "streaming").posted == 6 * USD);
}

static void what_an_admin_freed_and_others_hold_stays_revoked(void **state)
{
    struct account_view v;

    (void)state;
    settle(CMD_SPENT_NONE);
    start_n2();
    report("n2", "streaming", (struct cmd_sync_item){.g = 99 * USD});
    v = kit_view(&kit, "streaming");
    resume(&v, 2 * USD, USD);
    v = kit_view(&kit, "streaming");
    assert_true(v.posted == 2 * USD && v.overrun == USD && v.held == 99 * USD);
    assert_true(revoked(&v) == 2 * USD);
    assert_int_equal(kit_register(&kit, "n1", 2), 0);
    assert_false(fsm_lease(kit.f, v.acct, v.wid, SLICE("n1"), 1, &(struct account_node){.G = 0}));
}

static struct account_view open_user(const char *user)
{
    struct cmd each = {.type = CMD_EACH, .each = {KIND_BUDGET, SLICE("users"), slice_str(user)}};

    assert_int_equal(kit_apply(&kit, &each), 0);
    return kit_view(&kit, arena_printf(&arena, "users/%s", user));
}

static void merge_spellings(void)
{
    kit_raise_level(&kit);
}

static void a_merged_account_counts_a_resumed_lease_once(void **state)
{
    struct account_view former, v;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "users", DAILY ",\"each\":\"user\"}"), 0);
    former = open_user("Bo@x");
    report("n1", "users/Bo@x", (struct cmd_sync_item){.g = 60 * USD});
    fence();
    merge_spellings();
    start_n2();
    (void)open_user("bo@x");
    report("n2", "users/bo@x", (struct cmd_sync_item){.g = 100 * USD});
    for (int i = 0; i < 2; i++) {
        resume(&former, 10 * USD, 20 * USD);
        pass(2);
        v = kit_view(&kit, "users/bo@x");
        assert_true(v.posted == 10 * USD && v.held == 70 * USD && v.presumed == 0);
    }
}

static void a_soft_account_keeps_its_number_for_a_late_report(void **state)
{
    uint64_t acct;

    (void)state;
    assert_int_equal(
        kit_put(&kit, KIND_BUDGET, "users", DAILY ",\"each\":\"user\",\"mode\":\"soft\"}"), 0);
    acct = open_user("bo@x").acct;
    (void)open_user("Bo@x");
    (void)open_user("idle");
    report("n1", "users/bo@x", (struct cmd_sync_item){.O = USD});
    report("n1", "users/Bo@x", (struct cmd_sync_item){.O = USD});
    fence();
    merge_spellings();
    assert_int_equal(open_user("bo@x").acct, acct);
    pass(11 * 60);
    assert_false(fsm_get(kit.f, KIND_BUDGET, SLICE("users/idle"), NULL));
    assert_int_equal(open_user("bo@x").acct, acct);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(credit_returns_after_the_wait_and_not_before),
        TEST(a_journal_ends_the_doubt_at_once),
        TEST(a_lost_journal_ends_it_after_the_wait),
        TEST(the_setting_counts_when_it_changes),
        TEST(the_wait_begins_with_the_upgrade),
        TEST(late_use_is_billed_once_under_a_new_account_number),
        TEST(a_lease_that_the_journal_omits_was_unused),
        TEST(late_use_beyond_the_balance_is_our_loss),
        TEST(late_use_takes_leased_credit_unless_that_is_spent_first),
        TEST(what_an_operator_released_is_never_billed),
        TEST(an_operator_can_count_active_leases),
        TEST(an_operator_can_count_all_leases),
        TEST(an_operator_can_count_no_lease),
        TEST(only_its_own_sync_ends_the_fence),
        TEST(a_fence_from_before_the_upgrade_is_final),
        TEST(a_late_sync_does_not_reopen_what_a_journal_has_closed),
        TEST(released_credit_is_billed_as_requests_end),
        TEST(waived_credit_is_not_billed_after_a_rejoin),
        TEST(what_an_admin_posted_is_neither_posted_again_nor_freed),
        TEST(what_an_admin_freed_and_others_hold_stays_revoked),
        TEST(a_merged_account_counts_a_resumed_lease_once),
        TEST(a_soft_account_keeps_its_number_for_a_late_report),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
