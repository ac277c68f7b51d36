/* Months: usage is booked once, a closed month never changes, and invoices add up to the cent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/admin/statements/monthly.h"
#include "node/admin/statements/monthly_subject.h"
#include "raft/state/credit/credit.h"
#include "raft/state/months/month_account.h"
#include "raft/state/usage.h"
#include "raft/usage/usage_booked.h"
#include "tests/unit/raft_state/kit.h"

#define HOUR_MS   3600000ll
#define SEPTEMBER (2026 * 12 + 8)
#define OCTOBER   (SEPTEMBER + 1)
#define CENT      ((i128)PUSD_PER_CENT)
#define USD       ((i128)PUSD_PER_USD)

static struct kit kit;
static struct arena arena;
static uint64_t seed;

static uint64_t draw(uint64_t below)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (seed >> 16) % below;
}

static void move_to(int64_t ms)
{
    kit.t_ms = ms;
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_TICK, .jump_ok = true}), 0);
}

static void set_time(int64_t ms)
{
    kit.t_ms = ms;
    assert_int_equal(kit_apply(&kit, &(struct cmd){.type = CMD_SET_TIME, .jump_ok = true}), 0);
}

static int setup_old(void **state)
{
    (void)state;
    seed = 1;
    arena_init(&arena, NULL);
    kit_start(&kit);
    kit_raise_level_to(&kit, CMD_LEVEL_MONTH - 1);
    move_to(month_start_ms(OCTOBER) - HOUR_MS / 2);
    return 0;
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

static struct sync_cell cell(const char *team, const char *provider, i128 cost)
{
    struct sync_cell c = {.hour = (uint32_t)(kit.t_ms / HOUR_MS),
                          .sums = {.requests = 1, .cost_pusd = cost}};

    for (int i = 0; i < USAGE_DIMS; i++) {
        c.dims.at[i] = SLICE("");
    }
    c.dims.at[USAGE_TEAM] = slice_str(team);
    c.dims.at[USAGE_PROVIDER] = slice_str(provider);
    c.dims.at[USAGE_MODEL] = SLICE("m");
    return c;
}

static void report_all(struct sync_cell *cells, size_t n)
{
    struct cmd_sync s = {.node = SLICE("n1"), .inc = 1, .cells = cells, .n_cells = n};

    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_BATCH, .batch = {.syncs = &s, .n_syncs = 1}}), 0);
}

static void report(struct sync_cell c)
{
    report_all(&c, 1);
}

static int submit(struct month_cmd m)
{
    struct buf bytes;
    int status;

    m.month = m.month != 0 ? m.month : SEPTEMBER;
    m.zone = SLICE("UTC");
    m.ends_ms = month_start_ms(m.month + 1);
    buf_init(&bytes, CMD_MONTH_BYTES_MAX);
    month_cmd_encode(&m, &bytes);
    status = kit_apply(
        &kit, &(struct cmd){.type = CMD_MONTH, .who = SLICE("ann"), .month = buf_slice(&bytes)});
    buf_deinit(&bytes);
    return status;
}

static int close_month(uint32_t month)
{
    return submit((struct month_cmd){.op = MONTH_OP_CLOSE, .month = month});
}

/* An invoice of the provider p, with one correction for the team t. */
static int invoice(enum month_op op, const char *id, i128 amount, i128 ledger, i128 correction)
{
    struct month_correction k = {MONTH_PRICE, SLICE("t"), SLICE("p"), .pusd = correction};

    return submit((struct month_cmd){.op = op,
                                     .id = slice_str(id),
                                     .amount_pusd = amount,
                                     .ledger_pusd = ledger,
                                     .providers = {SLICE("p")},
                                     .n_providers = 1,
                                     .corrections = &k,
                                     .n_corrections = 1});
}

static i128 ledger_of(uint32_t month, const char *provider)
{
    struct month_provider p;

    (void)month_provider_get(kit.f, month, slice_str(provider), &p);
    return p.ledger_pusd;
}

static struct monthly statement(uint32_t month, struct slice team)
{
    struct monthly s = {.fsm = kit.f, .arena = &arena, .month = month, .shows_cost = true};

    monthly_read_issues(&s, &arena);
    (void)monthly_of_team(&s, team);
    return s;
}

static struct monthly_line line_of(struct monthly s, enum monthly_type type)
{
    for (size_t i = 0; i < s.n_lines; i++) {
        if (s.lines[i].type == type) {
            return s.lines[i];
        }
    }
    return (struct monthly_line){0};
}

static struct monthly_line total_of(uint32_t month, const char *team)
{
    return line_of(statement(month, slice_str(team)), MONTHLY_TOTAL);
}

/* All statements of a month, as CSV. */
static const char *printed(uint32_t month)
{
    struct month_team team;
    struct buf out;
    char *text;

    buf_init(&out, 1 << 20);
    for (struct slice at = SLICE(""); month_team_next(kit.f, month, &at, &team);) {
        const struct monthly s = statement(month, team.name);
        monthly_csv(&s, &out);
    }
    text = arena_strdup(&arena, buf_slice(&out));
    buf_deinit(&out);
    return text;
}

/* The sum of the rows that a FOCUS export would give that invoice. */
static i128 exported(const char *id)
{
    struct usage_booked *b = usage_booked_new(kit.f, 0, UINT32_MAX, SLICE("UTC"), true);
    struct usage_scan *scan = usage_scan_new(kit.f, 0, UINT32_MAX);
    struct usage_row r;
    i128 sum = 0;

    while (usage_scan_next(scan, &r)) {
        usage_booked_mark(b, &r);
        sum +=
            slice_eq(usage_booking_read(r.booking).invoice, slice_str(id)) ? r.sums.cost_pusd : 0;
    }
    while (usage_booked_next(b, &r)) {
        sum +=
            slice_eq(usage_booking_read(r.booking).invoice, slice_str(id)) ? r.sums.cost_pusd : 0;
    }
    usage_scan_free(scan);
    usage_booked_free(b);
    return sum;
}

static void test_reports_are_booked_once_in_the_month_of_their_day(void **state)
{
    struct sync_cell tokyo = cell("t", "p", 7 * USD), held = cell("t", "p", 100 * USD);
    char day[USAGE_DAY_BYTES_MAX];

    (void)state;
    report(cell("t", "p", 2 * USD));
    report(cell("t", "p", 5 * USD));
    report(cell("t", "p", 2 * USD));
    tokyo.dims.at[USAGE_DAY] = usage_dims_day(tokyo.hour / 24 + 1, SLICE("Asia/Tokyo"), day);
    report(tokyo);
    held.dims.at[USAGE_TAGS] = SLICE(USAGE_TAGS_HELD);
    report(held);
    assert_true(ledger_of(SEPTEMBER, "p") == 5 * USD && ledger_of(OCTOBER, "p") == 7 * USD);
    assert_true(line_of(statement(SEPTEMBER, SLICE("t")), MONTHLY_USE).source.sums.requests == 1);
}

static void test_a_close_is_refused_unless_it_is_right(void **state)
{
    (void)state;
    report(cell("t", "p", 5 * USD));
    assert_int_equal(close_month(SEPTEMBER), MONTH_NOT_ENDED);
    assert_int_equal(invoice(MONTH_OP_INVOICE, "A", 6 * USD, 5 * USD, USD), MONTH_NOT_ENDED);
    move_to(month_start_ms(OCTOBER));
    assert_int_equal(invoice(MONTH_OP_INVOICE, "A", 6 * USD, 4 * USD, 2 * USD), MONTH_STALE);
    assert_int_equal(invoice(MONTH_OP_INVOICE, "A", 6 * USD, 5 * USD, USD + 1), MONTH_UNBALANCED);
    assert_int_equal(invoice(MONTH_OP_INVOICE, "A", 5 * USD + 1, 5 * USD, 1), MONTH_UNBALANCED);
    assert_int_equal(invoice(MONTH_OP_REPLACE, "A", 6 * USD, 5 * USD, USD), Q_ENOTFOUND);
    assert_true(total_of(SEPTEMBER, "t").cost.exact == 5 * USD);
    assert_int_equal(invoice(MONTH_OP_INVOICE, "A", 6 * USD, 5 * USD, USD), 0);
    assert_int_equal(invoice(MONTH_OP_INVOICE, "A", 6 * USD, 5 * USD, USD), 0);
    assert_int_equal(kit.res.revision, 3);
    assert_int_equal(invoice(MONTH_OP_INVOICE, "B", 6 * USD, 5 * USD, USD), MONTH_HAS_INVOICE);
    assert_true(total_of(SEPTEMBER, "t").amount.exact == 6 * USD);
}

static void test_a_closed_month_never_changes(void **state)
{
    struct sync_cell p = cell("t", "p", 5 * USD), q = cell("t", "q", USD);
    const char *closed;

    (void)state;
    report(p);
    move_to(month_start_ms(OCTOBER));
    assert_int_equal(invoice(MONTH_OP_INVOICE, "A", 6 * USD, 5 * USD, USD), 0);
    p.sums.cost_pusd += 2 * USD;
    report(p);
    report(q); /* This provider is still open. */
    assert_int_equal(close_month(SEPTEMBER), 0);
    closed = printed(SEPTEMBER);
    q.sums.cost_pusd += 4 * USD;
    report(q);
    assert_true(total_of(SEPTEMBER, "t").cost.exact == 7 * USD);
    assert_true(total_of(OCTOBER, "t").cost.exact == 6 * USD);
    assert_non_null(strstr(printed(OCTOBER), "m (late charge for 2026-09)"));
    assert_true(exported("A") == 6 * USD);

    for (int repeat = 0; repeat < 2; repeat++) {
        assert_int_equal(invoice(MONTH_OP_REPLACE, "B", 8 * USD, 5 * USD, 3 * USD), 0);
    }
    assert_int_equal(invoice(MONTH_OP_REPLACE, "C", 4 * USD, 5 * USD, -USD), 0);
    assert_true(total_of(OCTOBER, "t").cost.exact == 4 * USD);
    assert_true(exported("A") == 0 && exported("B") == 0 && exported("C") == 4 * USD);

    assert_int_equal(kit_delete(&kit, KIND_TEAM, "t"), 0);
    for (int64_t days = 500; days < 600; days += 10) { /* Until the usage itself has expired. */
        move_to(month_start_ms(OCTOBER) + days * 24 * HOUR_MS);
        move_to(kit.t_ms + CMD_JUMP_MS_MAX);
    }
    assert_string_equal(printed(SEPTEMBER), closed);
}

static void test_an_invoice_after_the_final_close_goes_into_the_next_open_month(void **state)
{
    (void)state;
    report(cell("t", "p", 5 * USD));
    move_to(month_start_ms(OCTOBER + 1));
    assert_int_equal(close_month(SEPTEMBER), 0);
    assert_int_equal(close_month(OCTOBER), 0);
    assert_int_equal(invoice(MONTH_OP_INVOICE, "A", 6 * USD, 5 * USD, USD), 0);
    assert_true(total_of(SEPTEMBER, "t").cost.exact == 5 * USD);
    assert_true(total_of(OCTOBER, "t").cost.exact == 0);
    assert_true(total_of(OCTOBER + 1, "t").cost.exact == USD && exported("A") == 6 * USD);
}

static void test_a_rate_card_keeps_corrections_from_the_team(void **state)
{
    struct monthly own = {.arena = &arena, .month = SEPTEMBER};
    struct sync_cell c = cell("t", "p", 5 * USD);

    (void)state;
    c.sums.markup_pusd = 2 * USD;
    report(c);
    move_to(month_start_ms(OCTOBER));
    assert_int_equal(invoice(MONTH_OP_INVOICE, "A", 6 * USD, 5 * USD, USD), 0);
    assert_true(total_of(SEPTEMBER, "t").cost.exact == 6 * USD);
    assert_true(total_of(SEPTEMBER, "t").amount.exact == 7 * USD);
    own.fsm = kit.f;
    (void)monthly_of_team(&own, SLICE("t"));
    assert_int_equal(own.n_lines, 2);
}

static void test_printed_cents_add_up_to_the_invoice(void **state)
{
    i128 ledger = 0, sum = 0;
    struct month_team team;

    (void)state;
    for (int i = 0; i < 300; i++) {
        struct sync_cell c = cell(arena_printf(&arena, "t%d", i % 37), "p", draw(PUSD_PER_USD));
        c.dims.at[USAGE_MODEL] = slice_str(arena_printf(&arena, "m%d", i));
        ledger += c.sums.cost_pusd;
        report(c);
    }
    move_to(month_start_ms(OCTOBER));
    assert_int_equal(invoice(MONTH_OP_INVOICE, "A", 140 * USD, ledger, 140 * USD - ledger), 0);
    for (struct slice at = SLICE(""); month_team_next(kit.f, SEPTEMBER, &at, &team);) {
        const struct monthly s = statement(SEPTEMBER, team.name);
        const struct monthly_amount total = line_of(s, MONTHLY_TOTAL).amount;
        i128 rest = total.rounded;

        for (const struct monthly_line *l = s.lines; monthly_is_charge(l); l++) {
            const i128 error = l->amount.rounded - l->amount.exact;
            assert_true(l->amount.rounded % CENT == 0 && error < CENT && error > -CENT);
            rest -= l->amount.rounded;
        }
        assert_true(rest == 0 && total.exact == total.rounded);
        sum += total.rounded;
    }
    assert_true(sum == 140 * USD && exported("A") == sum);
}

static void book(enum credit_kind kind, const char *budget, const char *customer, i128 amount)
{
    const char *id = arena_printf(&arena, "%llu", (unsigned long long)kit.index);
    struct cmd c = {.type = CMD_CREDIT};
    struct buf entries;

    buf_init(&entries, 4096);
    credit_order_add(&entries,
                     &(struct credit_order){kind, amount, slice_str(budget), slice_str(customer),
                                            slice_str(id), SLICE(""), 0});
    c.credit = credit_cmd_write(
        &(struct credit_cmd){.op = CREDIT_OP_BOOK, .entries = buf_slice(&entries)}, &arena);
    assert_int_equal(kit_apply(&kit, &c), 0);
    buf_deinit(&entries);
}

static void test_balances_add_up_and_carry_over(void **state)
{
    struct monthly_amount closing = {0};

    (void)state;
    assert_int_equal(
        kit_put(&kit, KIND_BUDGET, "b", "{\"match\":{\"team\":\"t\"},\"prepaid\":true}"), 0);
    for (uint32_t month = SEPTEMBER; month < SEPTEMBER + 40; month++) {
        book(CREDIT_TOP_UP, "b", "", 2 * USD + draw(PUSD_PER_USD));
        book(CREDIT_REFUND, "b", "", 1 + draw(PUSD_PER_USD));
        book(CREDIT_CHARGE, "b", "", 1 + draw(PUSD_PER_USD));
        report(cell("t", "p", draw(PUSD_PER_USD)));
        move_to(month_start_ms(month + 1));
    }
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "b"), 0);
    for (uint32_t month = SEPTEMBER; month < SEPTEMBER + 40; month++) {
        const struct monthly s = statement(month, SLICE("t"));
        struct monthly_amount sum = line_of(s, MONTHLY_OPENING).amount;

        assert_true(sum.exact == closing.exact && sum.rounded == closing.rounded);
        for (const struct monthly_line *l = s.lines + 1; l->type != MONTHLY_TOTAL; l++) {
            sum.exact += l->type == MONTHLY_CREDIT ? l->amount.exact : -l->amount.exact;
            sum.rounded += l->type == MONTHLY_CREDIT ? l->amount.rounded : -l->amount.rounded;
        }
        assert_int_equal(s.n_payments, 2);
        assert_true(s.payments[0].amount.rounded == line_of(s, MONTHLY_CREDIT).amount.rounded);
        assert_true(s.payments[1].amount.exact == -line_of(s, MONTHLY_REFUND).amount.exact);
        closing = line_of(s, MONTHLY_CLOSING).amount;
        assert_true(sum.exact == closing.exact && sum.rounded == closing.rounded);
    }
    assert_true(closing.exact == kit_view(&kit, "b").limit - kit_view(&kit, "b").posted);
    assert_int_equal(month_account_of_team(kit.f, SEPTEMBER + 41, SLICE("t")).n, 0);
}

static void test_customers_are_itemized_by_their_budgets_conditions(void **state)
{
    struct month_line lines[MONTH_ACCOUNT_LINES_MAX + 1];
    struct sync_cell c = cell("t", "p", USD);

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_BUDGET, "b",
                             "{\"match\":{\"team\":\"t\",\"tag.app\":\"x\"},\"each\":\"tag.c\","
                             "\"prepaid\":true}"),
                     0);
    book(CREDIT_TOP_UP, "b", "ann", USD);
    c.dims.at[USAGE_PAYERS] = SLICE(USAGE_PAYERS_MANY);
    c.dims.at[USAGE_TAGS] = SLICE("app\037y\037c\037ann\037");
    report(c);
    c.dims.at[USAGE_TAGS] = SLICE("app\037x\037c\037ann\037");
    for (int i = 0; i < 90; i++) {
        c.dims.at[USAGE_MODEL] = slice_str(arena_printf(&arena, "m%d", i));
        report(c);
    }
    assert_int_equal(month_account_lines(kit.f, SEPTEMBER, SLICE("b/ann"), lines), 65);
    assert_true(slice_eq(lines[64].model, SLICE(USAGE_OTHER)));
    assert_true(lines[64].sums.charged_pusd == 26 * USD);
    move_to(month_start_ms(OCTOBER));
    c.dims.at[USAGE_MODEL] = SLICE("m");
    report(c);
    c.dims.at[USAGE_TEAM] = SLICE("another");
    report(c);
    assert_int_equal(month_account_lines(kit.f, OCTOBER, SLICE("b/ann"), lines), 1);
    assert_true(lines[0].used_in == SEPTEMBER && lines[0].sums.charged_pusd == USD);
}

static void test_an_upgrade_books_earlier_usage_while_reports_go_on(void **state)
{
    struct sync_cell *cells = arena_alloc(&arena, 256 * sizeof *cells);
    struct sync_cell first = cell("t", "p", USD), last = first;

    (void)state;
    first.hour -= 40;
    for (uint32_t back = 0; back <= 40; back++) {
        for (uint32_t i = 0; i < 256; i++) {
            cells[i] = cell("t", "p", USD);
            cells[i].hour -= back;
            cells[i].worker = i;
        }
        report_all(cells, 256);
    }
    assert_int_equal(kit.f->tables[FSM_T_MONTH].n, 0);
    kit_raise_level(&kit);
    assert_false(month_is_ready(kit.f));
    assert_int_equal(close_month(SEPTEMBER - 1), Q_EBUSY);
    fsm_free(kit_copy(kit.f));
    first.sums.cost_pusd = last.sums.cost_pusd = 2 * USD;
    report_all((struct sync_cell[]){first, last}, 2);
    assert_true(month_is_ready(kit.f));
    assert_true(ledger_of(SEPTEMBER, "p") == (41 * 256 + 2) * USD);
}

static void test_flat_costs_and_use_follow_the_time_when_it_is_set_back(void **state)
{
    const int64_t true_ms = kit.t_ms;

    (void)state;
    assert_int_equal(
        kit_put(&kit, KIND_PROVIDER, "p", "{\"dialect\":\"sim\",\"flat_usd_per_hour\":10}"), 0);
    report(cell("t", "p", 0));
    move_to(month_start_ms(OCTOBER) + 2 * HOUR_MS);
    assert_true(total_of(SEPTEMBER, "t").cost.exact == 5 * USD);
    assert_true(total_of(OCTOBER, "").cost.exact == 20 * USD);
    move_to(kit.t_ms + 100 * HOUR_MS);
    move_to(kit.t_ms + CMD_JUMP_MS_MAX);
    report(cell("t", "q", 3 * USD));
    set_time(true_ms);
    assert_true(ledger_of(OCTOBER, "p") == 0 && ledger_of(OCTOBER, "q") == 0);
    move_to(month_start_ms(OCTOBER));
    assert_true(ledger_of(SEPTEMBER, "p") == 5 * USD && ledger_of(SEPTEMBER, "q") == 3 * USD);
}

static void put_team_budget(const char *name)
{
    const char *spec =
        arena_printf(&arena, "{\"match\":{\"team\":\"t\"},\"prepaid\":true,\"low_balance\":%llu}",
                     (unsigned long long)kit.index);

    assert_int_equal(kit_put(&kit, KIND_BUDGET, name, spec), 0);
}

static i128 closing_of(uint32_t month)
{
    return line_of(statement(month, SLICE("t")), MONTHLY_CLOSING).amount.exact;
}

static void test_a_balance_stays_closed_when_the_time_is_set_back(void **state)
{
    (void)state;
    put_team_budget("b");
    book(CREDIT_TOP_UP, "b", "", 5 * USD);
    move_to(month_start_ms(OCTOBER) + HOUR_MS);
    assert_int_equal(close_month(SEPTEMBER), 0);
    set_time(month_start_ms(OCTOBER) - HOUR_MS);
    book(CREDIT_TOP_UP, "b", "", USD);
    set_time(month_start_ms(SEPTEMBER) - HOUR_MS);
    book(CREDIT_TOP_UP, "b", "", USD);
    assert_true(closing_of(SEPTEMBER) == 5 * USD && closing_of(OCTOBER) == 7 * USD);
}

static void announce(uint32_t month)
{
    const struct credit_cmd c = {
        .op = CREDIT_OP_MONTH, .month = month, .end_ms = month_start_ms(month + 1)};

    assert_int_equal(
        kit_apply(&kit, &(struct cmd){.type = CMD_CREDIT, .credit = credit_cmd_write(&c, &arena)}),
        0);
}

/* With a time zone, the month returns only when the leader announces it. */
static void test_credit_returns_from_a_wrong_future(void **state)
{
    struct month_line lines[MONTH_ACCOUNT_LINES_MAX + 1];
    const int64_t true_ms = kit.t_ms;
    struct sync_cell paid;

    (void)state;
    for (int has_zone = 0; has_zone <= 1; has_zone++) {
        move_to(month_start_ms(OCTOBER + 12));
        if (has_zone) {
            announce(OCTOBER + 12);
        }
        put_team_budget("b");
        book(CREDIT_TOP_UP, "b", "", 5 * USD);
        paid = cell("t", "p", USD);
        paid.dims.at[USAGE_PAYERS] = SLICE("b\n");
        report(paid); /* The second time, n1 is fenced. */
        set_time(true_ms);
        if (has_zone) {
            announce(SEPTEMBER);
        }
        assert_true(closing_of(SEPTEMBER) == (1 + has_zone) * 5 * USD - USD);
        assert_true(closing_of(OCTOBER + 12) == closing_of(SEPTEMBER));
        assert_int_equal(month_account_lines(kit.f, SEPTEMBER, SLICE("b"), lines), 1);
        assert_int_equal(month_account_lines(kit.f, OCTOBER + 12, SLICE("b"), lines), 0);
    }
}

static void test_a_team_keeps_its_balance_when_that_budget_is_edited(void **state)
{
    (void)state;
    put_team_budget("old");
    move_to(month_start_ms(OCTOBER));
    put_team_budget("new");
    move_to(month_start_ms(OCTOBER + 1));
    put_team_budget("old");
    assert_true(slice_eq(month_account_of_team(kit.f, OCTOBER + 2, SLICE("t")), SLICE("old")));
}

static void report_rated(const char *user)
{
    struct sync_cell c = cell("t", "p", USD);

    c.dims.at[USAGE_USER] = slice_str(user);
    c.dims.at[USAGE_PAYERS] = strcmp(user, "prepaid") == 0 ? SLICE("b\n") : SLICE("");
    c.sums.markup_pusd = USD;
    report(c);
}

static void test_users_in_arrears_are_bounded_and_add_up_to_their_team(void **state)
{
    struct monthly s = {.arena = &arena, .month = SEPTEMBER};
    struct sync_cell unrated = cell("t", "p", USD);
    size_t n = 0;
    i128 sum = 0;

    (void)state;
    for (int i = 0; i < MONTH_CUSTOMERS_MAX + 5; i++) {
        report_rated(arena_printf(&arena, "u%d", i));
    }
    unrated.dims.at[USAGE_USER] = SLICE("staff");
    report(unrated);
    put_team_budget("b");
    report_rated("prepaid");
    s.fsm = kit.f;
    for (struct slice user = SLICE("");
         month_account_user_next(kit.f, SEPTEMBER, SLICE("t"), &user); n++) {
        assert_true(monthly_of_user(&s, SLICE("t"), user) && s.may_lack_use);
        sum += line_of(s, MONTHLY_TOTAL).amount.exact;
    }
    assert_int_equal(n, MONTH_CUSTOMERS_MAX + 1);
    assert_true(sum == (MONTH_CUSTOMERS_MAX + 5) * 2 * USD);
}

static void test_old_months_are_forgotten(void **state)
{
    (void)state;
    report(cell("t", "p", USD));
    report_rated("ann");
    move_to(month_start_ms(SEPTEMBER + MONTH_KEPT));
    move_to(kit.t_ms + CMD_JUMP_MS_MAX);
    move_to(month_start_ms(OCTOBER + MONTH_KEPT));
    move_to(kit.t_ms + CMD_JUMP_MS_MAX);
    assert_true(ledger_of(SEPTEMBER, "p") == 2 * USD); /* The jump may still prove wrong. */
    while (kit.t_ms < month_start_ms(OCTOBER + MONTH_KEPT) + HOUR_MS * 24 * 8) {
        move_to(kit.t_ms + CMD_JUMP_MS_MAX);
    }
    assert_int_equal(kit.f->tables[FSM_T_MONTH].n, 0);
}

static struct sync_cell unpriced_cell(const char *user, uint64_t requests, i128 charged)
{
    struct sync_cell c = cell("t", "p", 0);

    c.dims.at[USAGE_USER] = slice_str(user);
    c.dims.at[USAGE_TAGS] = SLICE(USAGE_MARK "\037" USAGE_MARK_UNPRICED "\037");
    c.sums.requests = requests;
    c.sums.markup_pusd = charged;
    return c;
}

static void test_unpriced_use_is_on_every_kind_of_statement(void **state)
{
    struct monthly_subjects users = {.by = SLICE("user"), .has_team = true, .team = SLICE("t")};
    struct monthly s = {.arena = &arena, .month = SEPTEMBER};
    struct sync_cell ann = unpriced_cell("ann", 3, 0);

    (void)state;
    ann.sums.rated_requests = 3;
    report(ann);
    report(unpriced_cell("bob", 2, USD)); /* His rate card has a price of its own. */
    report(cell("t", "p", USD));          /* The model has got a price since. */
    s.fsm = kit.f;
    monthly_subjects_begin(&users, kit.f, SEPTEMBER);
    assert_true(monthly_of_team(&s, SLICE("t")));
    assert_string_equal(monthly_warning(&s), "The total leaves out 3 calls without a price.");
    assert_true(monthly_of_user(&s, SLICE("t"), SLICE("ann")));
    assert_true(slice_eq(s.lines[0].description, SLICE("m (3 calls without a price)")));
    assert_true(monthly_of_subject(&s, &users, SLICE("ann")) && monthly_warning(&s) != NULL);
    assert_true(monthly_of_subject(&s, &users, SLICE("")) && monthly_warning(&s) == NULL);
    assert_true(monthly_of_user(&s, SLICE("t"), SLICE("bob")) && monthly_warning(&s) == NULL);
    s = statement(SEPTEMBER, SLICE("t"));
    assert_string_equal(monthly_warning(&s), "The cost leaves out 5 calls without a price.");
}

static void set_reporting(const char *spec)
{
    assert_int_equal(kit_put(&kit, KIND_SETTING, SETTING_REPORTING, spec), 0);
}

static void test_level_8_stores_what_its_release_does(void **state)
{
    (void)state;
    kit_raise_level_to(&kit, CMD_LEVEL_MONTH);
    set_reporting("{}");
    assert_int_equal(kit.f->tables[FSM_T_MONTH].n, 0);
    report(unpriced_cell("", 3, 0));
    assert_true(total_of(SEPTEMBER, "t").source.sums.unpriced == 0);
}

static void check_issuers(uint32_t month, const char *of_teams, const char *of_customers)
{
    const struct monthly s = statement(month, SLICE("t"));

    assert_true(slice_eq(s.of_teams.issuer, slice_str(of_teams)));
    assert_true(slice_eq(s.of_customers.issuer, slice_str(of_customers)));
}

static void test_a_final_statement_keeps_its_issuer(void **state)
{
    (void)state;
    move_to(month_start_ms(OCTOBER));
    set_reporting("{\"issuer\":\"A\"}");
    check_issuers(SEPTEMBER, "A", "A"); /* The first issuer may come after the month's end. */
    assert_int_equal(close_month(SEPTEMBER), 0);
    set_reporting("{\"issuer\":\"B\"}");
    move_to(month_start_ms(OCTOBER + 1));
    set_reporting("{\"issuer\":\"C\"}");
    set_reporting("{\"issuer\":\"D\"}");
    assert_int_equal(close_month(OCTOBER), 0);
    assert_int_equal(kit_delete(&kit, KIND_SETTING, SETTING_REPORTING), 0);
    check_issuers(SEPTEMBER, "A", "A");
    check_issuers(OCTOBER, "D", "B");
    check_issuers(OCTOBER + 1, "", "");
}

static void test_payments_and_the_issuer_return_from_a_wrong_future(void **state)
{
    const int64_t right_ms = kit.t_ms;

    (void)state;
    assert_int_equal(
        kit_put(&kit, KIND_BUDGET, "b", "{\"match\":{\"team\":\"t\"},\"prepaid\":true}"), 0);
    set_reporting("{\"issuer\":\"A\"}");
    move_to(month_start_ms(OCTOBER));
    set_reporting("{\"issuer\":\"B\"}");
    book(CREDIT_TOP_UP, "b", "", USD);
    set_time(right_ms);
    move_to(month_start_ms(OCTOBER));
    book(CREDIT_TOP_UP, "b", "", 2 * USD);
    check_issuers(SEPTEMBER, "B", "B");
    for (uint32_t i = 0; i < 2; i++) {
        const struct monthly s = statement(SEPTEMBER + i, SLICE("t"));

        assert_true(s.n_payments == 1 && s.payments[0].amount.exact == (i + 1) * USD);
    }
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_reports_are_booked_once_in_the_month_of_their_day),
        T(test_a_close_is_refused_unless_it_is_right),
        T(test_a_closed_month_never_changes),
        T(test_an_invoice_after_the_final_close_goes_into_the_next_open_month),
        T(test_a_rate_card_keeps_corrections_from_the_team),
        T(test_printed_cents_add_up_to_the_invoice),
        T(test_balances_add_up_and_carry_over),
        T(test_customers_are_itemized_by_their_budgets_conditions),
        cmocka_unit_test_setup_teardown(test_an_upgrade_books_earlier_usage_while_reports_go_on,
                                        setup_old, teardown),
        T(test_flat_costs_and_use_follow_the_time_when_it_is_set_back),
        T(test_a_balance_stays_closed_when_the_time_is_set_back),
        T(test_credit_returns_from_a_wrong_future),
        T(test_a_team_keeps_its_balance_when_that_budget_is_edited),
        T(test_users_in_arrears_are_bounded_and_add_up_to_their_team),
        T(test_unpriced_use_is_on_every_kind_of_statement),
        cmocka_unit_test_setup_teardown(test_level_8_stores_what_its_release_does, setup_old,
                                        teardown),
        T(test_a_final_statement_keeps_its_issuer),
        T(test_payments_and_the_issuer_return_from_a_wrong_future),
        T(test_old_months_are_forgotten),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
