/* Prepaid credit in the state machine. kit_apply() recomputes all sums after every command. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "raft/state/credit/credit.h"
#include "raft/state/ledger.h"
#include "tests/unit/raft_state/kit.h"

#define USD    ((i128)PUSD_PER_USD)
#define WALLET "{\"each\":\"user\",\"match\":{\"team\":\"t\"},\"prepaid\":true}"
#define WALLET_THAT_WAITS \
    "{\"each\":\"user\",\"match\":{\"team\":\"t\"},\"prepaid\":true,\"release_after\":\"never\"}"
#define SEPTEMBER (2026 * 12 + 8)
#define DAY_MS    86400000ll

static struct kit kit;
static struct arena arena;

static int setup(void **state)
{
    (void)state;
    kit_start(&kit);
    kit_raise_level(&kit);
    arena_init(&arena, NULL);
    return kit_put(&kit, KIND_BUDGET, "wallet", WALLET);
}

static int teardown(void **state)
{
    (void)state;
    arena_deinit(&arena);
    kit_finish(&kit);
    return 0;
}

static int apply(const struct credit_cmd *c)
{
    return kit_apply(&kit,
                     &(struct cmd){.type = CMD_CREDIT, .credit = credit_cmd_write(c, &arena)});
}

static struct slice order(enum credit_kind kind, i128 amount, const char *id)
{
    struct slice bytes;
    struct buf b;

    buf_init(&b, 1024);
    credit_order_add(&b, &(struct credit_order){kind, amount, SLICE("wallet"), SLICE("ada"),
                                                slice_str(id), SLICE(""), 0});
    bytes = arena_slice(&arena, buf_slice(&b));
    buf_deinit(&b);
    return bytes;
}

static int book(enum credit_kind kind, i128 amount, const char *id)
{
    return apply(&(struct credit_cmd){.entries = order(kind, amount, id)});
}

static int open_as(uint32_t inc)
{
    return apply(&(struct credit_cmd){.op = CREDIT_OP_OPEN,
                                      .budget = SLICE("wallet"),
                                      .customer = SLICE("ada"),
                                      .node = SLICE("n1"),
                                      .lease = 25 * USD,
                                      .inc = inc});
}

static struct credit_account ada(void)
{
    struct credit_account a;

    assert_true(credit_account_find(kit.f, SLICE("wallet/ada"), &a));
    return a;
}

/* The usage that bills what a lease or a journal shows as settled. */
static void report_usage(uint32_t inc, i128 cost)
{
    struct sync_cell c = {.worker = (uint32_t)kit.index,
                          .hour = (uint32_t)(kit.t_ms / 3600000),
                          .dims.at[USAGE_PAYERS] = SLICE("wallet/ada\n"),
                          .sums = {.requests = 1, .cost_pusd = cost}};
    struct cmd_sync s = {.node = SLICE("n1"), .inc = inc, .cells = &c, .n_cells = 1};

    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}}), 0);
}

static void report(i128 settled, i128 returned)
{
    const struct account_view v = kit_view(&kit, "wallet/ada");

    assert_int_equal(kit_sync(&kit, "n1", 1, 0, v.acct, v.wid, settled, returned, 0), 0);
    report_usage(1, kit_view(&kit, "wallet/ada").posted - v.posted);
}

static void pass(int64_t ms)
{
    kit.t_ms += ms;
    for (int i = 0; i < 10; i++, kit.t_ms += 1000) {
        assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK, .jump_ok = true}), 0);
    }
}

static void close_with_journal(enum cmd_type type, bool is_whole, uint32_t inc, size_t n_finals)
{
    const struct account_view v = kit_view(&kit, "wallet/ada");
    struct cmd_final final = {v.acct, v.wid, .spent = 5 * USD, .unsure = 3 * USD};
    struct cmd c = {.type = type,
                    .reg = {.node = SLICE("n1"),
                            .inc = inc,
                            .journal_ok = is_whole,
                            .finals = &final,
                            .n_finals = n_finals}};

    assert_int_equal(kit_apply(&kit, &c), 0);
}

static void an_id_is_booked_once_for_good(void **state)
{
    (void)state;
    assert_int_equal(open_as(1), Q_ENOSPC);
    assert_int_equal(book(CREDIT_REFUND, USD, "r"), Q_ENOTFOUND);
    assert_int_equal(kit.f->tables[FSM_T_ACCOUNT].n + kit.f->tables[FSM_T_CREDIT].n, 0);
    assert_int_equal(book(CREDIT_TOP_UP, 10 * USD, "p"), 0);
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "wallet"), 0);
    pass(900 * DAY_MS);
    pass(3 * DAY_MS);
    assert_int_equal(book(CREDIT_TOP_UP, 10 * USD, "p"), 0);
    assert_int_equal(kit.res.revision, 0);
    assert_int_equal(book(CREDIT_TOP_UP, USD, "p"), Q_ECONFLICT);
    assert_int_equal(book(CREDIT_TOP_UP, USD, "q"), Q_ENOTFOUND);
    assert_true(ada().balance == 10 * USD);
    assert_int_equal(book(CREDIT_REFUND, 0, "r"), 0);
    assert_int_equal(book(CREDIT_REFUND, 0, "r"), 0);
    assert_true(ada().credit == 0);
}

static void a_refund_takes_nothing_that_is_spent_or_leased(void **state)
{
    (void)state;
    assert_int_equal(book(CREDIT_TOP_UP, 100 * USD, "p"), 0);
    assert_int_equal(open_as(1), 0);
    assert_int_equal(open_as(1), 0);
    assert_true(ada().leased == 25 * USD);
    report(USD, 0);
    assert_int_equal(book(CREDIT_REFUND, 100 * USD, "r"), Q_ENOSPC);
    assert_int_equal(book(CREDIT_REFUND, 0, "r"), Q_EAGAIN);
    report(2 * USD, 23 * USD);
    assert_int_equal(book(CREDIT_REFUND, 0, "r"), 0);
    assert_true(ada().credit == 2 * USD && ada().balance == 0);
}

static void doubt_stays_apart_until_an_operator_releases_it(void **state)
{
    const struct credit_cmd release = {.op = CREDIT_OP_RELEASE, .node = SLICE("n1")};
    uint64_t acct;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", WALLET_THAT_WAITS), 0);
    assert_int_equal(book(CREDIT_TOP_UP, 10 * USD, "p"), 0);
    assert_int_equal(open_as(1), 0);
    acct = kit_view(&kit, "wallet/ada").acct;
    close_with_journal(CMD_RELEASE, false, 1, 1); /* The journal comes in parts, twice. */
    close_with_journal(CMD_RELEASE, false, 1, 1);
    close_with_journal(CMD_REGISTER, true, 2, 0);
    report_usage(2, 2 * USD);
    pass(900 * DAY_MS);
    assert_true(fsm_account_rests(kit.f, acct)); /* Nodes can forget the customer. */
    assert_int_equal(open_as(2), 0);
    assert_true(ada().charges == 2 * USD && ada().presumed == 3 * USD && ada().leased == 5 * USD);
    assert_int_equal(kit_register(&kit, "n1", 3), 0); /* The journal is lost. */
    assert_true(ada().charges == 2 * USD && ada().presumed == 8 * USD);
    assert_int_equal(apply(&release), 0);
    assert_true(ada().charges == 2 * USD && ada().balance == 8 * USD);
}

static void a_journal_still_counts_after_the_customer_went_idle(void **state)
{
    struct cmd_fence fence = {SLICE("n1"), 1};
    uint64_t acct;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", WALLET_THAT_WAITS), 0);
    assert_int_equal(book(CREDIT_TOP_UP, 10 * USD, "p"), 0);
    assert_int_equal(open_as(1), 0);
    acct = kit_view(&kit, "wallet/ada").acct;
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_BATCH, .batch = {NULL, 0, &fence, 1}}), 0);
    pass(900 * DAY_MS);
    assert_true(kit_view(&kit, "wallet/ada").acct == acct && ada().presumed == 10 * USD);
    close_with_journal(CMD_REGISTER, true, 2, 1);
    assert_true(ada().charges == 2 * USD && ada().presumed == 3 * USD);
}

static void an_idle_customer_keeps_no_budget_and_no_lease(void **state)
{
    (void)state;
    assert_int_equal(book(CREDIT_TOP_UP, 10 * USD, "p"), 0);
    assert_int_equal(open_as(1), 0);
    pass(DAY_MS);
    assert_true(kit_view(&kit, "wallet/ada").live); /* A long stream may hold the lease. */
    report(USD, 9 * USD);
    pass(61000);
    assert_false(fsm_get(kit.f, KIND_BUDGET, SLICE("wallet/ada"), NULL));
    assert_int_equal(kit.f->tables[FSM_T_LEASE].n, 0);
    assert_true(ada().balance == 9 * USD);
}

/* Creates their budgets as a first request would, but with one command. */
static void put_customers(char initial)
{
    struct cmd_resource_op ops[256];

    for (size_t i = 0; i < ARRAY_LEN(ops); i++) {
        const char *spec = arena_printf(&arena,
                                        "{\"match\":{\"team\":\"t\",\"user\":\"%c%zu\"},"
                                        "\"of\":\"wallet\",\"prepaid\":true}",
                                        initial, i);
        ops[i] = (struct cmd_resource_op){
            .kind = KIND_BUDGET,
            .name = slice_str(arena_printf(&arena, "wallet/%c%zu", initial, i)),
            .spec = slice_str(spec)};
    }
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_RESOURCES, .resources = {ops, ARRAY_LEN(ops)}}),
        0);
}

static void a_tick_checks_a_bounded_number_of_customers(void **state)
{
    struct cmd tick = {.type = CMD_TICK};
    size_t n;

    (void)state;
    assert_int_equal(book(CREDIT_TOP_UP, USD, "p"), 0);
    put_customers('z');
    kit.t_ms += 61000;
    for (const char *initial = "bcdefghi"; *initial != 0; initial++) {
        put_customers(*initial);
    }
    n = kit.f->tables[FSM_T_RESOURCE].n;
    assert_int_equal(kit_apply(&kit, &tick), 0);
    assert_int_equal(kit.f->tables[FSM_T_RESOURCE].n, n);
    fsm_free(kit_copy(kit.f));
    assert_int_equal(kit_apply(&kit, &tick), 0); /* It continues after the active ones. */
    assert_int_equal(kit.f->tables[FSM_T_RESOURCE].n, n - 256);
}

static void months_follow_the_announced_boundary(void **state)
{
    const int64_t end_ms = kit.t_ms + 9 * DAY_MS; /* It is still September in UTC. */
    struct credit_month m = {0};

    (void)state;
    assert_int_equal(
        apply(&(struct credit_cmd){.op = CREDIT_OP_MONTH, .month = SEPTEMBER, .end_ms = end_ms}),
        0);
    assert_int_equal(book(CREDIT_TOP_UP, 10 * USD, "p"), 0);
    assert_int_equal(open_as(1), 0);
    report(USD, 0);
    pass(9 * DAY_MS);
    report(3 * USD, 7 * USD);
    assert_int_equal(book(CREDIT_CHARGE, 9 * USD, "c"), 0);
    assert_true(ada().balance == -2 * USD);
    assert_int_equal(book(CREDIT_REVERSAL, 5 * USD, "v"), 0);
    assert_int_equal(book(CREDIT_REFUND, USD, "r"), 0);
    assert_true(credit_month_next(kit.f, SLICE("wallet/ada"), &m));
    assert_true(m.month == SEPTEMBER && m.added == 10 * USD && m.charges == USD);
    assert_true(credit_month_next(kit.f, SLICE("wallet/ada"), &m));
    assert_true(m.month == SEPTEMBER + 1 && m.charges == 2 * USD && m.adjustments == 4 * USD &&
                m.refunded == USD);
    assert_false(credit_month_next(kit.f, SLICE("wallet/ada"), &m));
}

static i128 first_lease_at(uint32_t level)
{
    const struct credit_cmd open = {.op = CREDIT_OP_OPEN,
                                    .budget = SLICE("wallet"),
                                    .customer = SLICE("ada"),
                                    .node = SLICE("n1"),
                                    .lease = level >= CREDIT_LEVEL_SIZED ? USD / 100 : 0,
                                    .inc = 1};

    kit_finish(&kit);
    kit_start(&kit);
    kit_raise_level_to(&kit, level);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", WALLET), 0);
    assert_int_equal(book(CREDIT_TOP_UP, 100 * USD, "p"), 0);
    assert_int_equal(apply(&open), 0);
    return ada().leased;
}

static void a_first_lease_is_what_the_node_asks_for_from_level_9(void **state)
{
    (void)state;
    assert_true(first_lease_at(8) == 25 * USD);
    assert_true(first_lease_at(9) == USD / 100);
}

static void a_budget_that_becomes_prepaid_starts_without_charges(void **state)
{
    struct cmd each = {.type = CMD_EACH, .each = {KIND_BUDGET, SLICE("wallet"), SLICE("ada")}};
    const char *limited = "{\"each\":\"user\",\"limit\":5,\"match\":{\"team\":\"t\"},"
                          "\"unit\":\"usd\",\"window\":{\"every\":\"day\"}}";
    struct cmd spend = {.type = CMD_ADJUST,
                        .adjust = {CMD_ADJUST_SPENT, SLICE("wallet/ada"), .amount = USD}};

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", limited), 0);
    assert_int_equal(kit_apply(&kit, &each), 0);
    assert_int_equal(kit_apply(&kit, &spend), 0);
    assert_int_equal(book(CREDIT_TOP_UP, USD, "p"), Q_EINVAL);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", WALLET), 0);
    assert_int_equal(book(CREDIT_TOP_UP, USD, "p"), 0);
    assert_true(ada().balance == USD);
    assert_int_equal(kit_apply(&kit, &spend), Q_EINVAL);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", limited), Q_EINVAL);
}

static void put_job(const char *name, const struct account_view *v)
{
    const char *spec =
        arena_printf(&arena,
                     "{\"job\":{\"at_ms\":%lld,\"holds\":\"0 %llu %u %lld wallet/ada\\n\","
                     "\"kind\":\"batch\"},\"provider\":\"sim\",\"team\":\"t\"}",
                     (long long)kit.t_ms, (unsigned long long)v->acct, v->wid, (long long)USD);

    assert_int_equal(kit_put(&kit, KIND_OBJECT, name, spec), 0);
}

static void a_job_refunds_only_the_balance_that_paid_for_it(void **state)
{
    struct cmd each = {.type = CMD_EACH, .each = {KIND_BUDGET, SLICE("wallet"), SLICE("ada")}};
    const char *limited = "{\"each\":\"user\",\"limit\":5,\"match\":{\"team\":\"t\"},"
                          "\"unit\":\"usd\",\"window\":{\"every\":\"once\"}}";
    const char *ended = "{\"bill\":{\"basis\":\"result\"},\"provider\":\"sim\",\"team\":\"t\"}";
    struct account_view v;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", limited), 0);
    assert_int_equal(kit_apply(&kit, &each), 0);
    v = kit_view(&kit, "wallet/ada");
    put_job("before", &v);
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "wallet", WALLET), 0);
    assert_int_equal(book(CREDIT_TOP_UP, 10 * USD, "p"), 0);
    assert_int_equal(open_as(1), 0);
    v = kit_view(&kit, "wallet/ada");
    put_job("after", &v);
    report(3 * USD, 7 * USD);
    pass(61000); /* The account gets a new number. */
    assert_int_equal(kit_put(&kit, KIND_OBJECT, "before", ended), 0);
    assert_true(ada().charges == 3 * USD);
    assert_int_equal(kit_put(&kit, KIND_OBJECT, "after", ended), 0);
    assert_true(ada().charges == 2 * USD);
}

static void an_alias_takes_nobodys_credit(void **state)
{
    struct cmd c = {.type = CMD_PERSON,
                    .person = {.name = SLICE("eve"), .aliases = {SLICE("ada")}}};

    (void)state;
    assert_int_equal(book(CREDIT_TOP_UP, 10 * USD, "p"), 0);
    assert_int_equal(open_as(1), 0);
    report(USD, 0);
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_true(ada().balance == 9 * USD);
    assert_int_equal(kit.f->tables[FSM_T_ACCOUNT].n, 1);
}

static void damaged_commands_leave_the_books_in_order(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int i = 0; i < 2000; i++) {
        const struct credit_cmd c = {
            .op = i % 4 == 0 ? (enum credit_op)rng_below(&rng, CREDIT_OP_N_) : CREDIT_OP_BOOK,
            .entries = order((enum credit_kind)rng_below(&rng, CREDIT_KIND_N_),
                             (i128)rng_below(&rng, 9) * USD, arena_printf(&arena, "%d", i / 8)),
            .budget = SLICE("wallet"),
            .customer = SLICE("ada"),
            .node = SLICE("n1"),
            .inc = 1};
        const struct slice bytes = credit_cmd_write(&c, &arena);
        char *damaged = arena_dup(&arena, bytes.p, bytes.n);
        damaged[rng_below(&rng, bytes.n)] ^= (char)(1 << rng_below(&rng, 8));
        (void)kit_apply(&kit, &(struct cmd){.type = CMD_CREDIT, .credit = {damaged, bytes.n}});
    }
    assert_true(ada().credit > 0);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_id_is_booked_once_for_good),
        TEST(a_refund_takes_nothing_that_is_spent_or_leased),
        TEST(doubt_stays_apart_until_an_operator_releases_it),
        TEST(a_journal_still_counts_after_the_customer_went_idle),
        TEST(an_idle_customer_keeps_no_budget_and_no_lease),
        TEST(a_first_lease_is_what_the_node_asks_for_from_level_9),
        TEST(a_tick_checks_a_bounded_number_of_customers),
        TEST(months_follow_the_announced_boundary),
        TEST(a_budget_that_becomes_prepaid_starts_without_charges),
        TEST(a_job_refunds_only_the_balance_that_paid_for_it),
        TEST(an_alias_takes_nobodys_credit),
        TEST(damaged_commands_leave_the_books_in_order),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
