/* Bills come from usage alone. After every command, kit_apply() checks that each month's charges
 * are the sum of its lines, and a statement asserts the same. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/admin/statements/monthly.h"
#include "node/admin/statements/monthly_subject.h"
#include "raft/state/credit/credit.h"
#include "raft/state/months/month_subject.h"
#include "tests/unit/raft_state/kit.h"

#define USD       ((i128)PUSD_PER_USD)
#define MINUTE_MS 60000ll
#define SEPTEMBER (2026 * 12 + 8)
#define OCTOBER   (SEPTEMBER + 1)

static struct kit kit;
static struct arena arena;
static uint32_t first_hour;

static void pass(int64_t ms)
{
    kit.t_ms += ms;
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK, .jump_ok = true}), 0);
}

/* After @ms, the cluster runs for a minute. */
static void rest(int64_t ms)
{
    pass(ms);
    for (int i = 0; i < 60; i++) {
        pass(1000);
    }
}

static void credit(const struct credit_cmd *c)
{
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_CREDIT, .credit = credit_cmd_write(c, &arena)}),
        0);
}

static void top_up(i128 amount)
{
    const char *id = arena_printf(&arena, "%llu", (unsigned long long)kit.index);
    struct buf b;

    buf_init(&b, 1024);
    credit_order_add(&b, &(struct credit_order){.amount = amount,
                                                .budget = SLICE("b"),
                                                .customer = SLICE(""),
                                                .id = slice_str(id),
                                                .reason = SLICE("")});
    credit(&(struct credit_cmd){.entries = buf_slice(&b)});
    buf_deinit(&b);
}

static void lease(i128 settled, i128 returned, i128 wanted)
{
    const struct account_view v = kit_view(&kit, "b");

    assert_int_equal(kit_sync(&kit, "n1", 1, 0, v.acct, v.wid, settled, returned, wanted), 0);
}

/* It is half an hour before the end of September. */
static int setup_old(void **state)
{
    (void)state;
    arena_init(&arena, NULL);
    kit_start(&kit);
    kit_raise_level_to(&kit, USAGE_PAYERS_LEVEL - 1);
    pass(month_start_ms(OCTOBER) - 30 * MINUTE_MS - kit.t_ms);
    first_hour = (uint32_t)(kit.t_ms / 3600000);
    return 0;
}

/* n1 holds all 100 USD of the team's balance. */
static void open_balance(void)
{
    assert_int_equal(
        kit_put(&kit, KIND_BUDGET, "b", "{\"match\":{\"team\":\"t\"},\"prepaid\":true}"), 0);
    top_up(100 * USD);
    lease(0, 0, 100 * USD);
}

static int setup(void **state)
{
    (void)setup_old(state);
    kit_raise_level(&kit);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    arena_deinit(&arena);
    return 0;
}

static struct sync_cell cell(const char *payers, i128 cost)
{
    struct sync_cell c = {.hour = first_hour, .sums = {.requests = 1, .cost_pusd = cost}};

    for (int i = 0; i < USAGE_DIMS; i++) {
        c.dims.at[i] = SLICE("");
    }
    c.dims.at[USAGE_TEAM] = SLICE("t");
    c.dims.at[USAGE_PROVIDER] = SLICE("p");
    c.dims.at[USAGE_MODEL] = SLICE("m");
    c.dims.at[USAGE_PAYERS] = slice_str(payers);
    return c;
}

static void report_as(uint32_t inc, struct sync_cell c)
{
    struct cmd_sync s = {.node = SLICE("n1"), .inc = inc, .cells = &c, .n_cells = 1};

    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}}), 0);
}

static void report(struct sync_cell c)
{
    report_as(1, c);
}

static struct credit_account account(void)
{
    struct credit_account a;

    assert_true(credit_account_find(kit.f, SLICE("b"), &a));
    return a;
}

static i128 sum_of(const struct monthly *s, enum monthly_type type)
{
    i128 sum = 0;

    for (size_t i = 0; i < s->n_lines; i++) {
        sum += s->lines[i].type == type ? s->lines[i].amount.exact : 0;
    }
    return sum;
}

/* The account's statement and its team's must agree. */
static i128 billed(uint32_t month, enum monthly_type type)
{
    struct monthly own = {.fsm = kit.f, .arena = &arena, .month = month}, team = own;
    const struct credit_account a = account();

    (void)monthly_of_account(&own, &a);
    (void)monthly_of_team(&team, SLICE("t"));
    assert_true(sum_of(&own, type) == sum_of(&team, type));
    return sum_of(&own, type);
}

static void a_charge_is_in_the_month_of_its_line(void **state)
{
    (void)state;
    open_balance();
    report(cell("b\n", 2 * USD));
    lease(5 * USD, 0, 0);
    pass(29 * MINUTE_MS);
    lease(5 * USD, 0, 0);
    pass(2 * MINUTE_MS);
    report(cell("b\n", 5 * USD));
    assert_true(billed(SEPTEMBER, MONTHLY_USE) == 2 * USD);
    assert_true(billed(SEPTEMBER, MONTHLY_TOTAL) == 2 * USD);
    assert_true(billed(OCTOBER, MONTHLY_USE) == 3 * USD);
    assert_true(billed(OCTOBER, MONTHLY_CLOSING) == 95 * USD);
}

static void use_before_the_budget_is_not_billed_to_it(void **state)
{
    (void)state;
    open_balance();
    report(cell("", USD));
    rest(20 * MINUTE_MS);
    assert_true(billed(SEPTEMBER, MONTHLY_TOTAL) == 0 && account().charges == 0);
}

static void lose_disk(void)
{
    assert_int_equal(kit_register(&kit, "n1", 2), 0);
    credit(&(struct credit_cmd){.op = CREDIT_OP_RELEASE, .node = SLICE("n1")});
}

static void what_has_no_line_returns_to_the_balance(void **state)
{
    (void)state;
    open_balance();
    report(cell("b\n", 2 * USD));
    lease(5 * USD, 0, 0);
    lose_disk();
    pass(9 * MINUTE_MS);
    assert_true(account().balance == 95 * USD && billed(SEPTEMBER, MONTHLY_CLOSING) == 98 * USD);
    rest(MINUTE_MS + 1000);
    assert_true(account().balance == 98 * USD);
}

static void a_line_without_its_lease_is_taken_from_the_balance(void **state)
{
    (void)state;
    open_balance();
    report(cell("b\n", 2 * USD));
    lose_disk();
    rest(11 * MINUTE_MS);
    assert_true(account().balance == 98 * USD);
    report_as(2, cell("b\n", 101 * USD));
    rest(11 * MINUTE_MS);
    assert_true(account().balance == 0 && account().loss == 3 * USD);
    assert_true(billed(SEPTEMBER, MONTHLY_CLOSING) == 0);
    assert_true(billed(SEPTEMBER, MONTHLY_ADJUSTMENT) == -3 * USD);
}

/* The journal of n1 has 2 USD, both as usage and as settled. */
static void return_with_journal(void)
{
    const struct account_view v = kit_view(&kit, "b");
    struct cmd_final final = {.acct = v.acct, .wid = v.wid, .spent = 2 * USD};
    struct sync_cell used = cell("b\n", 2 * USD);
    struct cmd c = {.type = CMD_REGISTER,
                    .reg = {.node = SLICE("n1"),
                            .inc = 2,
                            .journal_ok = true,
                            .last_seq = 1000,
                            .finals = &final,
                            .n_finals = 1,
                            .cells = &used,
                            .n_cells = 1}};

    fsm_free(kit_copy(kit.f));
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_true(account().balance == 98 * USD && account().released == 0);
    assert_true(credit_pending_of(kit.f, SLICE("b")).pusd == 0);
}

static void stay_away(void)
{
    struct cmd_fence n1 = {SLICE("n1"), 1};

    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_BATCH, .batch = {NULL, 0, &n1, 1}}),
                     0);
    rest(20 * MINUTE_MS);
    assert_true(account().presumed == 0);
}

static void use_counts_once_after_an_outage_of_the_cluster(void **state)
{
    (void)state;
    open_balance();
    report(cell("b\n", 2 * USD));
    pass(20 * MINUTE_MS);
    return_with_journal();
}

static void use_counts_once_if_its_lease_is_reported_late(void **state)
{
    (void)state;
    open_balance();
    report(cell("b\n", 2 * USD));
    stay_away();
    return_with_journal();
}

static void use_counts_once_if_its_line_is_reported_late(void **state)
{
    (void)state;
    open_balance();
    lease(2 * USD, 0, 0);
    stay_away();
    return_with_journal();
}

static void a_node_that_has_stopped_cleanly_is_not_awaited(void **state)
{
    struct cmd stop = {.type = CMD_RELEASE,
                       .reg = {.node = SLICE("n1"), .inc = 2, .journal_ok = true}};

    (void)state;
    open_balance();
    lease(5 * USD, 0, 0);
    lose_disk();
    assert_int_equal(kit_apply(&kit, &stop), 0);
    rest(11 * MINUTE_MS);
    assert_true(account().balance == 100 * USD);
}

static void begin_job(void)
{
    const struct account_view v = kit_view(&kit, "b");
    const char *spec = arena_printf(
        &arena,
        "{\"job\":{\"at_ms\":%lld,\"holds\":\"0 %llu %u %lld b\\n\",\"kind\":\"batch\","
        "\"team\":\"t\"},\"model\":\"m\",\"provider\":\"sim\",\"team\":\"t\"}",
        (long long)kit.t_ms, (unsigned long long)v.acct, v.wid, (long long)(40 * USD));

    assert_int_equal(kit_put(&kit, KIND_OBJECT, "job", spec), 0);
    lease(40 * USD, 60 * USD, 0);
}

static void end_job_in_october(void)
{
    rest(60 * MINUTE_MS);
    assert_true(credit_pending_of(kit.f, SLICE("b")).jobs == 40 * USD);
    assert_true(account().balance == 60 * USD);
    assert_int_equal(kit_put(&kit, KIND_OBJECT, "job",
                             "{\"bill\":{\"basis\":\"result\","
                             "\"requests\":1,\"usd\":1},\"provider\":\"sim\",\"team\":\"t\"}"),
                     0);
    assert_true(billed(SEPTEMBER, MONTHLY_TOTAL) == 0);
    assert_true(billed(OCTOBER, MONTHLY_USE) == USD && billed(OCTOBER, MONTHLY_TOTAL) == USD);
    assert_true(account().balance == 99 * USD && credit_pending_of(kit.f, SLICE("b")).pusd == 0);
}

static void a_job_holds_its_bound_and_is_billed_its_cost(void **state)
{
    (void)state;
    open_balance();
    begin_job();
    end_job_in_october();
}

static void a_job_that_its_provider_has_lost_is_our_cost(void **state)
{
    struct month_provider p;

    (void)state;
    open_balance();
    begin_job();
    assert_int_equal(kit_put(&kit, KIND_OBJECT, "job",
                             "{\"bill\":{\"basis\":\"bound\",\"usd\":40},\"provider\":\"sim\","
                             "\"team\":\"t\"}"),
                     0);
    assert_true(month_provider_get(kit.f, SEPTEMBER, SLICE("sim"), &p) &&
                p.ledger_pusd == 40 * USD);
    assert_true(billed(SEPTEMBER, MONTHLY_TOTAL) == 0 && account().balance == 100 * USD);
}

static void a_job_with_an_estimated_bill_leaves_doubt_in_a_hard_budget(void **state)
{
    struct month_provider p;
    struct account_view v;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "b",
                             "{\"match\":{\"team\":\"t\"},\"unit\":\"usd\",\"limit\":100,"
                             "\"window\":{\"every\":\"rolling 60m\"}}"),
                     0);
    lease(0, 0, 100 * USD);
    begin_job();
    rest(10 * MINUTE_MS);
    assert_int_equal(kit_put(&kit, KIND_OBJECT, "job",
                             "{\"bill\":{\"basis\":\"bound\",\"usd\":3},\"provider\":\"sim\","
                             "\"team\":\"t\"}"),
                     0);
    v = kit_view(&kit, "b");
    assert_true(v.posted == 40 * USD && v.unsure == 40 * USD && v.doubt == 37 * USD);
    assert_true(month_provider_get(kit.f, SEPTEMBER, SLICE("sim"), &p) && p.ledger_pusd == 3 * USD);
}

static void an_upgrade_turns_the_bound_of_a_job_into_a_hold(void **state)
{
    (void)state;
    open_balance();
    begin_job();
    assert_true(billed(SEPTEMBER, MONTHLY_UNITEMIZED) == 40 * USD);
    kit_raise_level(&kit);
    end_job_in_october();
}

static void an_upgrade_keeps_stored_lines_and_bills_reports_in_flight_once(void **state)
{
    struct sync_cell c = cell("", 2 * USD);

    (void)state;
    open_balance();
    lease(USD, 0, 0);
    pass(60 * MINUTE_MS);
    c.hour++;
    lease(3 * USD, 0, 0);
    kit_raise_level(&kit);
    report(c);
    c.sums.cost_pusd += 4 * USD; /* The node has not heard of the level yet. */
    report(c);
    lease(7 * USD, 0, 0);
    rest(20 * MINUTE_MS);
    assert_true(billed(SEPTEMBER, MONTHLY_UNITEMIZED) == USD);
    assert_true(billed(OCTOBER, MONTHLY_USE) == 6 * USD &&
                billed(OCTOBER, MONTHLY_TOTAL) == 6 * USD);
    assert_true(account().balance == 93 * USD);
}

/* Each of the two reports is lost half of the time, and the state is restored from its snapshot. */
static void lines_equal_totals_in_any_order_of_reports(void **state)
{
    i128 used = 0, told = 0;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    open_balance();
    for (int i = 0; i < 200; i++) {
        struct fsm *restored = kit_copy(kit.f);

        fsm_free(kit.f);
        kit.f = restored;
        used += (i128)rng_below(&rng, PUSD_PER_USD / 4);
        if (rng_below(&rng, 2) == 0) {
            lease(used, 0, 0);
        }
        if (rng_below(&rng, 2) == 0) {
            report(cell("b\n", told = used));
        }
        pass((int64_t)rng_below(&rng, MINUTE_MS));
        assert_true(billed(SEPTEMBER, MONTHLY_USE) + billed(OCTOBER, MONTHLY_USE) == told);
        assert_true(billed(OCTOBER, MONTHLY_CLOSING) == 100 * USD - told);
    }
    lose_disk();
    rest(11 * MINUTE_MS);
    assert_true(account().balance == 100 * USD - told);
}

/* --- keys, users and cost centres --- */

static void use(const char *team, const char *key, const char *tags, i128 cost)
{
    struct sync_cell c = cell("", cost);

    c.dims.at[USAGE_TEAM] = slice_str(team);
    c.dims.at[USAGE_KEY] = c.dims.at[USAGE_USER] = slice_str(key);
    c.dims.at[USAGE_TAGS] = slice_str(tags);
    report(c);
}

static void close_september(struct month_cmd m)
{
    struct buf bytes;

    m.month = SEPTEMBER;
    m.zone = SLICE("UTC");
    m.ends_ms = month_start_ms(OCTOBER);
    buf_init(&bytes, CMD_MONTH_BYTES_MAX);
    month_cmd_encode(&m, &bytes);
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_MONTH, .month = buf_slice(&bytes)}),
                     0);
    buf_deinit(&bytes);
}

/* Returns "value total" for each statement, beginning with the one without a value. */
static const char *listed(uint32_t month, const char *by, const char *team)
{
    struct monthly_subjects all = {.by = slice_str(by), .has_team = *team, .team = slice_str(team)};
    struct monthly s = {.fsm = kit.f, .arena = &arena, .month = month};
    struct slice value = SLICE("");
    char usd[AMOUNT_TEXT_BYTES];
    const char *text = "";

    monthly_subjects_begin(&all, kit.f, month);
    do {
        if (monthly_of_subject(&s, &all, value)) {
            text = arena_printf(&arena, "%s%.*s %s, ", text, SLICE_FMT(value),
                                amount_text(sum_of(&s, MONTHLY_TOTAL), 12, usd));
        }
    } while (monthly_subjects_next(&all, &value));
    return text;
}

static void corrections_are_shared_by_use_and_add_up_to_the_invoice(void **state)
{
    struct month_correction corrections[] = {
        {.kind = MONTH_PRICE, .team = SLICE("t"), .provider = SLICE("p"), .pusd = 4 * USD},
        {.kind = MONTH_OUTSIDE, .provider = SLICE("p"), .pusd = 7 * USD}};

    (void)state;
    use("t", "k1", "cc\037a\037", USD);
    use("t", "k2", "cc\037b\037", 5 * USD);
    use("t", "k2", "", 2 * USD);
    use("u", "k3", "cc\037a\037", 3 * USD);
    pass(60 * MINUTE_MS);
    close_september((struct month_cmd){.op = MONTH_OP_CLOSE});
    close_september((struct month_cmd){.op = MONTH_OP_INVOICE,
                                       .id = SLICE("A"),
                                       .amount_pusd = 22 * USD,
                                       .ledger_pusd = 11 * USD,
                                       .providers = {SLICE("p")},
                                       .n_providers = 1,
                                       .corrections = corrections,
                                       .n_corrections = 2});
    assert_string_equal(listed(SEPTEMBER, "tag.cc", ""), " 2, a 4, b 5, ");
    assert_string_equal(listed(OCTOBER, "tag.cc", ""), " 8, a 0.5, b 2.5, ");
    assert_string_equal(listed(SEPTEMBER, "tag.cc", "u"), "a 3, ");
    assert_string_equal(listed(OCTOBER, "key", "t"), "k1 0.5, k2 3.5, ");
    assert_string_equal(listed(SEPTEMBER, "user", "t"), "k1 1, k2 7, ");
}

static void invented_tags_do_not_displace_a_pinned_one(void **state)
{
    (void)state;
    assert_int_equal(
        kit_put(&kit, KIND_KEY, "k", "{\"team\":\"t\",\"pin\":{\"tag.cc\":\"x\"}," KIT_MAC "}"), 0);
    for (int i = 0; i < MONTH_SUBJECT_VALUES_MAX + 2; i++) {
        use("t", "k", arena_printf(&arena, "job\037%d\037n%d\0371\037", i, i), USD);
    }
    use("t", "k", "cc\037x\037other", USD);
    assert_string_equal(listed(SEPTEMBER, "tag.cc", ""), " 502, x 1, ");
    assert_non_null(strstr(listed(SEPTEMBER, "tag.job", ""), "other 2, "));
    assert_string_equal(listed(SEPTEMBER, "tag.n400", ""), " 503, ");
}

static bool warns(const char *by, const char *team)
{
    struct monthly_subjects all = {.by = slice_str(by), .has_team = *team, .team = slice_str(team)};

    monthly_subjects_begin(&all, kit.f, SEPTEMBER);
    return all.warning != NULL;
}

static void statements_by_tag_say_when_tags_are_merged(void **state)
{
    (void)state;
    use("calm", "k", "cc\037other\037other\037x\037", USD);
    for (int i = 0; i <= MONTH_SUBJECT_VALUES_MAX; i++) {
        assert_false(warns("tag.job", ""));
        use("t", "k", arena_printf(&arena, "cc\037x\037job\037%d\037", i), USD);
    }
    assert_true(warns("tag.job", "") && warns("tag.job", "t") && !warns("tag.cc", ""));
    for (int i = 0; i < MONTH_SUBJECT_TAGS_MAX; i++) {
        use("t", "k", arena_printf(&arena, "n%d\0371\037", i), USD);
    }
    assert_true(warns("tag.n31", "t") && !warns("tag.n0", "t"));
    use("t", "k", USAGE_OTHER, USD);
    assert_true(warns("tag.cc", "") && !warns("tag.cc", "calm") && !warns("key", ""));
}

static void the_bound_of_a_job_is_not_billed_when_its_tags_are_folded(void **state)
{
    const struct spec_kv pinned = {SLICE("cc"), SLICE("x")};
    struct sync_cell held = cell("b\n", 40 * USD);
    char tags[USAGE_TEXT_BYTES_MAX];

    (void)state;
    open_balance();
    held.dims.at[USAGE_TAGS] = usage_dims_keep_tags(SLICE(USAGE_TAGS_HELD), &pinned, 1, tags);
    report(held);
    assert_true(billed(SEPTEMBER, MONTHLY_TOTAL) == 0);
}

/* A free model is served without credit, and its provider may bill a fee all the same. */
static void an_overrun_before_the_first_top_up_is_our_cost(void **state)
{
    struct cmd_sync_item item = {.O = USD};
    struct cmd_sync s = {.node = SLICE("n1"), .inc = 1, .items = &item, .n_items = 1};

    (void)state;
    assert_int_equal(
        kit_put(&kit, KIND_BUDGET, "b", "{\"match\":{\"team\":\"t\"},\"prepaid\":true}"), 0);
    item.acct = kit_view(&kit, "b").acct;
    item.wid = kit_view(&kit, "b").wid;
    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}}), 0);
    assert_true(kit_view(&kit, "b").posted == USD);
    top_up(100 * USD);
    assert_true(account().balance == 100 * USD && billed(SEPTEMBER, MONTHLY_CLOSING) == 100 * USD);
}

#define T(name)   cmocka_unit_test_setup_teardown(name, setup, teardown)
#define OLD(name) cmocka_unit_test_setup_teardown(name, setup_old, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(a_charge_is_in_the_month_of_its_line),
        T(use_before_the_budget_is_not_billed_to_it),
        T(what_has_no_line_returns_to_the_balance),
        T(a_line_without_its_lease_is_taken_from_the_balance),
        T(a_node_that_has_stopped_cleanly_is_not_awaited),
        T(use_counts_once_after_an_outage_of_the_cluster),
        T(use_counts_once_if_its_lease_is_reported_late),
        T(use_counts_once_if_its_line_is_reported_late),
        T(a_job_holds_its_bound_and_is_billed_its_cost),
        T(a_job_that_its_provider_has_lost_is_our_cost),
        T(a_job_with_an_estimated_bill_leaves_doubt_in_a_hard_budget),
        OLD(an_upgrade_turns_the_bound_of_a_job_into_a_hold),
        OLD(an_upgrade_keeps_stored_lines_and_bills_reports_in_flight_once),
        T(lines_equal_totals_in_any_order_of_reports),
        T(corrections_are_shared_by_use_and_add_up_to_the_invoice),
        T(invented_tags_do_not_displace_a_pinned_one),
        T(statements_by_tag_say_when_tags_are_merged),
        T(the_bound_of_a_job_is_not_billed_when_its_tags_are_folded),
        T(an_overrun_before_the_first_top_up_is_our_cost),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
