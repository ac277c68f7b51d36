/* Explaining the difference between a bill and the ledger, and dividing it among teams. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "client/reconcile/corrections.h"
#include "client/reconcile/cost_api.h"

#define NOVEMBER_MS 1793491200000
#define MILLION     1000000
#define USD(n)      ((i128)(n) * PUSD_PER_USD)

static struct billed bill;
static struct recorded ledger;
static struct variance_options options;
static struct variance variance;

static int begin(void **state)
{
    (void)state;
    billed_init(&bill, NOVEMBER_MS, NOVEMBER_MS + 30 * BILLED_DAY_MS);
    bill.n_days_covered = 30;
    ledger = (struct recorded){.zone = "UTC"};
    options = (struct variance_options){.settled_ms = INT64_MAX};
    return 0;
}

static int end(void **state)
{
    (void)state;
    billed_deinit(&bill);
    return 0;
}

static void add_item(const char *model, const char *key, unsigned day, enum sku_tier tier,
                     enum sku_kind kind, i128 tokens, i128 pusd)
{
    const struct billed_item item = {slice_str(model), slice_str(key), day,   tier,      kind,
                                     tokens,           pusd,           false, BILLED_USE};

    assert_int_equal(billed_add(&bill, &item, NULL), 0);
}

/* The vendor bills 2 USD for a million tokens of input, and 10 for a million of output. */
static void bills(const char *model, const char *key, unsigned day, int input, int output)
{
    add_item(model, key, day, SKU_STANDARD, SKU_INPUT, (i128)input * MILLION, USD(2 * input));
    add_item(model, key, day, SKU_STANDARD, SKU_OUTPUT, (i128)output * MILLION, USD(10 * output));
}

static struct recorded_row *add_row(struct recorded_row row)
{
    const struct recorded_use use = {ledger.uses,
                                     row.team,
                                     SLICE("p"),
                                     row.model,
                                     false,
                                     row.pusd,
                                     row.basis == RECORDED_UNCONFIRMED ? row.pusd : 0};

    row.next = ledger.rows;
    row.provider = use.provider;
    ledger.rows = arena_dup(&bill.arena, &row, sizeof row);
    if (row.place == RECORDED_INSIDE) {
        ledger.uses = arena_dup(&bill.arena, &use, sizeof use);
        ledger.pusd += row.pusd;
    }
    return ledger.rows;
}

static struct recorded_row *records(const char *team, const char *model, unsigned day, int input,
                                    int output, int output_price)
{
    const i128 prices[SKU_TOKEN_KINDS] = {[SKU_INPUT] = USD(2), [SKU_OUTPUT] = USD(output_price)};

    return add_row((struct recorded_row){
        .team = slice_str(team),
        .model = slice_str(model),
        .day = day,
        .tokens = {[SKU_INPUT] = (i128)input * MILLION, [SKU_OUTPUT] = (i128)output * MILLION},
        .pusd = USD(2 * input + output_price * output),
        .prices = arena_dup(&bill.arena, prices, sizeof prices)});
}

static void expect_lines(const char *expected)
{
    const char *text = "";
    char usd[AMOUNT_TEXT_BYTES];

    variance_explain(&bill, &ledger, &options, &variance);
    for (size_t i = 0; i < variance.n_lines; i++) {
        const struct variance_line *l = variance.lines[i];

        text = arena_printf(&bill.arena, "%s%s %s [%.*s] %s%.*s\n", text,
                            amount_text(l->pusd, 12, usd), variance_cause_name(l->cause),
                            SLICE_FMT(l->model), l->token_kind != NULL ? l->token_kind : "",
                            SLICE_FMT(l->api_key));
    }
    assert_string_equal(text, expected);
}

static void expect_corrected(const char *outside_team, const char *team, int usd)
{
    i128 sum = 0;

    for (const struct correction *c =
             corrections_divide(&variance, slice_str(outside_team), &bill.arena);
         c != NULL; c = c->next) {
        sum += slice_eq(c->team, slice_str(team)) ? c->pusd : 0;
    }
    assert_int_equal((int64_t)(exact_round(sum, EXACT_CENT) / EXACT_CENT), 100 * usd);
}

static void test_three_causes_on_one_model_and_day(void **state)
{
    (void)state;
    records("a", "m", 3, 10, 3, 8);
    records("b", "m", 3, 18, 1, 8);
    records("b", "m", 3, 1, 2, 8)->basis = RECORDED_UNCONFIRMED;
    bills("m-2026-01-31", "ours", 3, 29, 5);
    bills("m-2026-01-31", "stolen", 3, 3, 1);
    expect_lines("16 outside [m] stolen\n8 price [m] output\n-6 unconfirmed [m] \n");
    expect_corrected("c", "a", 6);
    expect_corrected("c", "b", 2 - 6);
    expect_corrected("c", "c", 16);
}

static void test_outside_traffic_on_the_gateways_own_key(void **state)
{
    (void)state;
    records("a", "m", 3, 15, 0, 10);
    records("b", "m", 3, 0, 1, 10)->basis = RECORDED_UNCONFIRMED;
    bills("m", "ours", 3, 15, 0);
    bills("m", "ours", 9, 4, 0);
    expect_lines("8 outside [m] \n-10 unconfirmed [m] \n");
    assert_true(variance.lines[0]->days[9] == USD(8));
    expect_corrected("", "a", 6);
}

static void test_a_second_key_of_the_gateway_is_not_blamed(void **state)
{
    (void)state;
    records("a", "m", 3, 100, 0, 10);
    bills("m", "ours-1", 3, 70, 0);
    bills("m", "ours-2", 3, 30, 0);
    bills("m", "x", 3, 21, 0);
    bills("m", "y", 3, 20, 0);
    expect_lines("42 outside [m] x\n40 outside [m] y\n");
}

static void test_keys_that_look_alike_are_not_named(void **state)
{
    (void)state;
    records("a", "m", 3, 10, 1, 10);
    bills("m", "x", 3, 10, 1);
    bills("m", "y", 3, 10, 1);
    expect_lines("30 outside [m] \n");
}

static void test_days_tell_keys_apart(void **state)
{
    (void)state;
    records("a", "m", 3, 10, 1, 10);
    bills("m", "x", 3, 10, 1);
    bills("m", "y", 8, 10, 1);
    expect_lines("30 outside [m] y\n");
}

static void test_a_key_whose_only_request_was_interrupted(void **state)
{
    (void)state;
    records("a", "m", 3, 1, 5, 10)->basis = RECORDED_UNCONFIRMED;
    bills("m", "ours", 3, 1, 1);
    expect_lines("-40 unconfirmed [m] \n");
}

static void test_a_price_that_has_changed_since_names_no_kind(void **state)
{
    static const i128 today[SKU_TOKEN_KINDS] = {[SKU_INPUT] = USD(2), [SKU_OUTPUT] = USD(10)};

    (void)state;
    records("a", "m", 3, 1, 1, 8)->prices = today;
    bills("m", "", 3, 1, 1);
    expect_lines("2 price [m] \n");
    assert_string_equal(variance.lines[0]->detail, "billed per million tokens: input 2 output 10");
}

static void test_a_wrong_price_goes_to_those_who_got_it(void **state)
{
    (void)state;
    /* The vendor has raised its price on day 20, and c has a discount that does not exist. */
    records("a", "m", 3, 0, 5, 10);
    bills("m", "", 3, 0, 5);
    records("b", "m", 20, 0, 1, 10);
    add_item("m", "", 20, SKU_STANDARD, SKU_OUTPUT, MILLION, USD(30));
    records("a", "m", 5, 0, 1, 10);
    records("c", "m", 5, 0, 1, 7);
    bills("m", "", 5, 0, 2);
    /* The price of batches is wrong in the other direction. */
    records("d", "m", 5, 0, 1, 10)->tier = SKU_BATCH;
    add_item("m", "", 5, SKU_BATCH, SKU_OUTPUT, MILLION, USD(5));
    expect_lines("18 price [m] output\n");
    expect_corrected("", "a", 0);
    expect_corrected("", "b", 20);
    expect_corrected("", "c", 3);
    expect_corrected("", "d", -5);
}

static void test_rounding_a_line_does_not_scale_its_opposite_parts(void **state)
{
    (void)state;
    /* The vendor bills a's usage in the month before, and b's of the next month in this one. */
    records("a", "m", 3, 50, 0, 10);
    ledger.rows = NULL;
    ledger.uses->pusd = ledger.pusd -= EXACT_CENT * 6 / 10;
    records("b", "m", 29, 50, 0, 10);
    ledger.uses = ledger.uses->next;
    ledger.pusd -= USD(100);
    bills("m", "", 29, 50, 0);
    expect_lines("0.01 period [] \n-0.004 rounding [] \n");
    expect_corrected("", "b", 100);
}

static void test_a_wrong_hourly_cost_is_a_price(void **state)
{
    (void)state;
    records("a", "m", 3, 1, 1, 10);
    bills("m", "", 3, 1, 1);
    add_row(
        (struct recorded_row){.team = SLICE("b"), .model = SLICE(SKU_CAPACITY), .pusd = USD(100)});
    add_item(SKU_CAPACITY, "", 0, SKU_STANDARD, SKU_OTHER, 0, USD(120));
    expect_lines("20 price [" SKU_CAPACITY "] \n");
    expect_corrected("", "b", 20);
}

static void test_fractions_of_cents_go_to_one_team(void **state)
{
    const struct correction *c;

    (void)state;
    records("a", "m", 3, 1, 0, 10);
    records("b", "m", 3, 3, 0, 10)->pusd += 7;
    ledger.uses->pusd += 7;
    ledger.pusd += 7;
    records("c", "m", 3, 1, 0, 10);
    bills("m", "", 3, 5, 0);
    expect_lines("-0.000000000007 rounding [] \n");
    c = corrections_divide(&variance, SLICE(""), &bill.arena);
    assert_true(slice_eq(c->team, SLICE("b")) && c->pusd == -7 && c->next == NULL);
}

static void test_midnight_is_no_difference(void **state)
{
    (void)state;
    records("a", "m", 3, 1, 1, 10);
    bills("m", "ours", 4, 1, 1);
    expect_lines("");
}

static void test_presumed_charges(void **state)
{
    (void)state;
    records("a", "m", 3, 1, 1, 10);
    bills("m", "ours", 3, 2, 1);
    ledger.presumed_pusd = ledger.presumed_days[4] = USD(5);
    ledger.pusd += USD(5);
    expect_lines("-5 presumed [] \n2 presumed [m] \n");
    expect_corrected("", "a", 2);
    expect_corrected("", "", -5);
}

static void test_fewer_tokens_are_pending_only_while_figures_lag(void **state)
{
    (void)state;
    records("a", "m", 3, 5, 0, 10);
    records("a", "m", 20, 4, 0, 10);
    bills("m", "", 3, 4, 0);
    bills("m", "", 20, 1, 0);
    expect_lines("-8 unexplained [m] \n");
    options.settled_ms = NOVEMBER_MS + 20 * BILLED_DAY_MS;
    expect_lines("-6 pending [m] \n-2 unexplained [m] \n");
}

static void test_an_edge_explains_at_most_its_day(void **state)
{
    (void)state;
    records("a", "m", 0, 9, 0, 10);
    add_row((struct recorded_row){.team = SLICE("a"),
                                  .model = SLICE("m"),
                                  .place = RECORDED_MAY_BE_UNBILLED,
                                  .pusd = USD(4)});
    bills("m", "", 5, 6, 0);
    expect_lines("-4 period [m] \n-2 unexplained [m] \n");
}

static void test_unmatched_names_are_not_called_outside_traffic(void **state)
{
    (void)state;
    records("a", "prod-chat", 3, 1, 1, 8);
    bills("gpt 4o 1120", "", 3, 1, 1);
    expect_lines("2 unexplained [(unmatched models)] \n");
    assert_non_null(
        strstr(bill.notes[0], "Only the ledger has prod-chat, and only the bill has gpt 4o 1120."));
    options.aliases = SLICE("prod-chat=gpt-4o");
    expect_lines("2 price [prod-chat] output\n");
}

static void test_counts_in_another_unit_are_not_trusted(void **state)
{
    (void)state;
    records("a", "m", 3, 5, 0, 10);
    add_item("m", "", 3, SKU_STANDARD, SKU_INPUT, 5000, USD(11));
    expect_lines("1 unexplained [m] \n");
    bills("m", "", 3, 5, 0);
    billed_next(&bill, &(size_t){0})->is_uncounted = true;
    expect_lines("11 unexplained [m] \n");
}

static void test_priority_tier_tax_and_tool_fees(void **state)
{
    (void)state;
    bill.omits_priority = true;
    records("a", "m", 3, 5, 0, 10)->tier = SKU_PRIORITY;
    add_row((struct recorded_row){
        .team = SLICE("b"), .model = SLICE("m"), .pusd = USD(10), .fee_pusd = USD(10)});
    add_item("Web Search", "", 3, SKU_STANDARD, SKU_TOOL, 0, USD(10));
    add_item("Tax", "", 0, SKU_STANDARD, SKU_EXTRA, 0, USD(4));
    options.has_total = true;
    options.total_pusd = USD(10 + 4 + 13);
    expect_lines("13 unreported [] \n-10 unreported [m] \n4 other [] \n");
    expect_corrected("", "a", 3 + 2);
}

/* Team a has reported 20 USD. Team b has an estimate of 4, which may have been 10. */
static void records_an_estimate(void)
{
    records("a", "m", 3, 10, 0, 10);
    add_row((struct recorded_row){.team = SLICE("b"),
                                  .model = SLICE("m"),
                                  .day = 3,
                                  .basis = RECORDED_UNCONFIRMED,
                                  .pusd = USD(4),
                                  .room_pusd = USD(6)});
}

static void test_the_difference_to_a_total_goes_to_estimates_first(void **state)
{
    static const struct {
        int total, a, b;
    } cases[] = {{20, 0, -4}, {23, 0, -1}, {29, 0, 5}, {36, 5, 7}, {14, -6, -4}};

    for (size_t i = 0; i < 2 * ARRAY_LEN(cases); i++) {
        records_an_estimate();
        bill.is_total_only = i % 2 == 0;
        if (!bill.is_total_only) {
            bills("m", "ours", 3, 11, 0);
        }
        options.has_total = true;
        options.total_pusd = USD(cases[i / 2].total);
        variance_explain(&bill, &ledger, &options, &variance);
        expect_corrected("", "a", cases[i / 2].a);
        expect_corrected("", "b", cases[i / 2].b);
        (void)end(state);
        (void)begin(state);
    }
}

static void test_a_total_that_equals_the_ledger_leaves_estimates_alone(void **state)
{
    (void)state;
    records_an_estimate();
    ledger.presumed_pusd = USD(6);
    ledger.pusd += USD(6);
    bill.is_total_only = options.has_total = true;
    options.total_pusd = ledger.pusd;
    expect_lines("-6 presumed [] \n6 presumed [] \n");
}

static void test_an_estimate_that_was_too_low_is_no_outside_traffic(void **state)
{
    (void)state;
    records_an_estimate();
    bills("m", "ours", 3, 16, 0);
    expect_lines("2 outside [m] \n6 unconfirmed [m] \n");
    expect_corrected("c", "b", 6);
}

static void test_scaling_is_exact(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int i = 0; i < 2000; i++) {
        const i128 a = (i128)rng_u64(&rng) << rng_below(&rng, 20),
                   k = (i128)rng_below(&rng, 1000000);
        const i128 c = ((i128)rng_u64(&rng) << rng_below(&rng, 20)) + 1;

        assert_true(exact_scale(-a, c * k, c) == -a * k);
        assert_true(exact_scale(a, k, c) == a * k / c);
    }
}

/* Whatever the two sides hold, nothing is lost, and the rounding hides nothing. */
static void test_everything_adds_up(void **state)
{
    static const char *const names[] = {"a", "b", "c", "d"};
    struct rng rng;

    rng_init_seed(&rng, 2);
    for (int round = 0; round < 300; round++) {
        i128 lines = 0, corrected = 0;

        for (uint64_t n = rng_below(&rng, 12); n > 0; n--) {
            const uint64_t r = rng_u64(&rng);
            struct recorded_row *row =
                records(names[r % 4], names[r / 4 % 3], (unsigned)(r / 16 % 30), (int)(r >> 12 & 3),
                        (int)(r >> 14 & 3), (int)(r >> 16 & 15));

            row->basis = (enum recorded_basis)rng_below(&rng, 3);
            row->room_pusd = USD(row->basis == RECORDED_UNCONFIRMED);
            row->tier = (enum sku_tier)rng_below(&rng, SKU_TIERS);
            row->fee_pusd = row->pusd / 7 * (i128)rng_below(&rng, 2);
            ledger.uses->is_late = rng_below(&rng, 9) == 0;
            ledger.presumed_days[row->day] = USD(rng_below(&rng, 9) == 0);
        }
        for (uint64_t n = rng_below(&rng, 30); n > 0; n--) {
            const uint64_t r = rng_u64(&rng);

            add_item(names[r % 4], names[r / 4 % 4], (unsigned)(r / 16 % 30),
                     (enum sku_tier)(r >> 12 & 3), (enum sku_kind)((r >> 14) % 7),
                     (i128)(r >> 20 & 3) * 777777, (i128)(r >> 24 & 3) * (i128)(r >> 22));
        }
        bill.omits_priority = round % 2 == 0;
        bill.lacks_days = round % 3 == 0;
        options.settled_ms = NOVEMBER_MS + round % 60 * BILLED_DAY_MS;
        variance_explain(&bill, &ledger, &options, &variance);
        for (size_t i = 0; i < variance.n_lines; i++) {
            lines += variance.lines[i]->pusd;
            assert_true(variance.lines[i]->cause != VARIANCE_ROUNDING ||
                        exact_abs(variance.lines[i]->pusd) < (i128)10 * EXACT_CENT);
        }
        for (const struct correction *c = corrections_divide(&variance, SLICE(""), &bill.arena);
             c != NULL; c = c->next) {
            corrected += c->pusd;
        }
        assert_true(ledger.pusd + lines == exact_round(bill.pusd, EXACT_CENT) &&
                    corrected == lines);
        (void)end(state);
        (void)begin(state);
    }
}

static void test_many_teams_fit_one_invoice(void **state)
{
    size_t n = 0;

    (void)state;
    for (int team = 0; team < 1500; team++) {
        for (int model = 1; model <= 3; model++) {
            const char *name = arena_printf(&bill.arena, "m%d", model);

            records(arena_printf(&bill.arena, "t%d", team), name, 3, 0, 1, 8);
            bills(name, "", 3, 0, 1);
        }
    }
    expect_lines("3000 price [m1] output\n3000 price [m2] output\n3000 price [m3] output\n");
    for (const struct correction *c = corrections_divide(&variance, SLICE(""), &bill.arena);
         c != NULL; c = c->next, n++) {
        assert_true(c->pusd == USD(6));
    }
    assert_int_equal(n, 1500);
}

/* --- the vendors' reports --- */

static int read_page(enum cost_api_report report, const char *page, struct errmsg *err)
{
    struct cost_api api;
    struct buf cursor;
    int rv;

    cost_api_init(&api, &bill, SLICE(""));
    buf_init(&cursor, 64);
    rv = cost_api_parse(&api, report, slice_str(page), &cursor, err);
    buf_deinit(&cursor);
    cost_api_deinit(&api);
    return rv;
}

static void test_line_items_of_openai(void **state)
{
    static const struct {
        const char *line, *model;
        enum sku_tier tier;
        enum sku_kind kind;
    } cases[] = {
        {"gpt-5-mini-2025-08-07, cached input", "gpt-5-mini-2025-08-07", SKU_STANDARD,
         SKU_CACHE_READ},
        {"gpt-5.6-terra, cache writes", "gpt-5.6-terra", SKU_STANDARD, SKU_CACHE_WRITE},
        {"gpt-6.3-astra, input_tokens", "gpt-6.3-astra", SKU_STANDARD, SKU_INPUT},
        {"priority | gpt-5.4, input", "gpt-5.4", SKU_PRIORITY, SKU_INPUT},
        {"batch api | gpt-image-1 image, output", "gpt-image-1", SKU_BATCH, SKU_OUTPUT},
        {"gpt-4o-search-preview, output", "gpt-4o-search-preview", SKU_STANDARD, SKU_OUTPUT},
        {"text-embedding-3-small", "text-embedding-3-small", SKU_STANDARD, SKU_INPUT},
        {"web search tool calls", "web search tool calls", SKU_STANDARD, SKU_TOOL},
        {"whisper", "whisper", SKU_STANDARD, SKU_OTHER},
    };
    size_t cursor = 0;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct billed_item *item;

        assert_int_equal(
            read_page(
                COST_API_OPENAI_COSTS,
                arena_printf(
                    &bill.arena,
                    "{\"has_more\":false,\"data\":[{\"start_time\":1793577600,\"results\":["
                    "{\"amount\":{\"value\":0E-6176}},{\"amount\":{\"value\":\"1.5e-3\"},"
                    "\"quantity\":1.5,\"quantity_unit\":\"1000_tokens\",\"line_item\":\"%s\"}]}]}",
                    cases[i].line),
                NULL),
            0);
        item = billed_next(&bill, &cursor);
        assert_true(slice_eq(item->model, slice_str(cases[i].model)));
        assert_true(item->tier == cases[i].tier && item->kind == cases[i].kind && item->day == 1);
        assert_true(item->pusd == 1500000000 &&
                    item->tokens == (item->kind < SKU_TOKEN_KINDS ? 1500 : 0));
    }
}

static void test_unusable_pages_are_refused(void **state)
{
    static const char *const cases[][2] = {
        {"<html>", "it is not JSON"},
        {"{\"data\":[]}", "has_more"},
        {"{\"data\":[],\"has_more\":true}", "next_page"},
        {"{\"has_more\":false,\"data\":[{\"results\":[]}]}", "starting_at"},
        {"{\"has_more\":false,\"data\":[{\"starting_at\":\"2026-11-02T00:00:00Z\",\"results\":[{}]}"
         "]}",
         "\"amount\" is not a number"},
        {"{\"has_more\":false,\"data\":[{\"starting_at\":\"2026-11-02T00:00:00Z\",\"results\":[{"
         "\"amount\":\"1\",\"currency\":\"EUR\"}]}]}",
         "is not USD"},
    };
    struct errmsg err;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(read_page(COST_API_ANTHROPIC_COST, cases[i][0], &err), Q_EPROTO);
        assert_non_null(strstr(err.text, cases[i][1]));
    }
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_three_causes_on_one_model_and_day),
        TEST(test_outside_traffic_on_the_gateways_own_key),
        TEST(test_a_second_key_of_the_gateway_is_not_blamed),
        TEST(test_keys_that_look_alike_are_not_named),
        TEST(test_days_tell_keys_apart),
        TEST(test_a_key_whose_only_request_was_interrupted),
        TEST(test_a_price_that_has_changed_since_names_no_kind),
        TEST(test_a_wrong_price_goes_to_those_who_got_it),
        TEST(test_rounding_a_line_does_not_scale_its_opposite_parts),
        TEST(test_a_wrong_hourly_cost_is_a_price),
        TEST(test_fractions_of_cents_go_to_one_team),
        TEST(test_midnight_is_no_difference),
        TEST(test_presumed_charges),
        TEST(test_fewer_tokens_are_pending_only_while_figures_lag),
        TEST(test_an_edge_explains_at_most_its_day),
        TEST(test_unmatched_names_are_not_called_outside_traffic),
        TEST(test_counts_in_another_unit_are_not_trusted),
        TEST(test_priority_tier_tax_and_tool_fees),
        TEST(test_the_difference_to_a_total_goes_to_estimates_first),
        TEST(test_a_total_that_equals_the_ledger_leaves_estimates_alone),
        TEST(test_an_estimate_that_was_too_low_is_no_outside_traffic),
        TEST(test_scaling_is_exact),
        TEST(test_everything_adds_up),
        TEST(test_many_teams_fit_one_invoice),
        TEST(test_line_items_of_openai),
        TEST(test_unusable_pages_are_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
