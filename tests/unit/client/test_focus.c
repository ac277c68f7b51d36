/* Reading FOCUS files as the clouds write them and as spreadsheets save them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "base/threads/fileread.h"
#include "client/reconcile/focus_bill.h"

#define NOVEMBER_MS 1793491200000
#define HEADER                                                                          \
    "BilledCost;BillingCurrency;BillingPeriodStart;BillingPeriodEnd;ChargePeriodStart;" \
    "ServiceName\n"
#define DATES  ";USD;2026-11-01;2026-12-01;2026-11-03;S\n"
#define EITHER (FOCUS_BILL_POINT | FOCUS_BILL_COMMA)

static char result[4096];

static void describe(const struct billed *bill, struct buf *out)
{
    char usd[AMOUNT_TEXT_BYTES], tokens[AMOUNT_TEXT_BYTES];
    const struct billed_item *item;

    for (size_t i = 0; (item = billed_next(bill, &i)) != NULL;) {
        buf_printf(out, "%u %.*s %s %s %s\n", item->day + 1, SLICE_FMT(item->model),
                   sku_kind_name(item->kind), amount_text(item->tokens, 0, tokens),
                   amount_text(item->pusd, 12, usd));
    }
    for (size_t i = 0; i < bill->n_notes; i++) {
        buf_printf(out, "%s\n", bill->notes[i]);
    }
}

/* Reads @copies of @file in pieces, and returns the bill's items and notes, or the error. */
static const char *read_with(struct slice file, struct focus_bill_options options, size_t piece,
                             int copies)
{
    struct errmsg err = {{0}};
    struct focus_bill *f;
    struct billed bill;
    struct buf out;
    int rv = 0;

    billed_init(&bill, NOVEMBER_MS, NOVEMBER_MS + 30 * BILLED_DAY_MS);
    f = focus_bill_new(&bill, &options);
    for (; rv == 0 && copies > 0; copies--) {
        focus_bill_begin_file(f, "part");
        for (size_t at = 0; rv == 0 && at < file.n; at += piece) {
            rv = focus_bill_feed(
                f, slice_of(file.p + at, file.n - at < piece ? file.n - at : piece), &err);
        }
        rv = rv != 0 ? rv : focus_bill_end_file(f, &err);
    }
    rv = rv != 0 ? rv : focus_bill_finish(f, &err);
    buf_init(&out, sizeof result - 1);
    if (rv == 0) {
        describe(&bill, &out);
    } else {
        buf_add_str(&out, err.text);
    }
    assert_true(slice_copy_str(buf_slice(&out), result, sizeof result));
    buf_deinit(&out);
    focus_bill_free(f);
    billed_deinit(&bill);
    return result;
}

static const char *read_text(const char *text)
{
    return read_with(slice_str(text), (struct focus_bill_options){SLICE("*"), SLICE(""), EITHER}, 5,
                     1);
}

static const char *read_fixture(const char *name, const char *vendor, const char *projects,
                                int copies)
{
    const struct focus_bill_options options = {slice_str(focus_bill_services(slice_str(vendor))),
                                               slice_str(projects), EITHER};
    char path[1024];
    struct buf file;

    (void)snprintf(path, sizeof path, FIXTURES "%s", name);
    buf_init(&file, 1u << 16);
    assert_int_equal(fileread_get(FILEREAD_CONTENTS, path, &file), 0);
    (void)read_with(buf_slice(&file), options, 100, copies);
    buf_deinit(&file);
    return result;
}

static void expect_part(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) {
        fail_msg("\"%s\" lacks \"%s\"", text, part);
    }
}

static void test_the_three_clouds(void **state)
{
    (void)state;
    assert_string_equal(read_fixture("aws-1.0.csv", "bedrock", "", 1),
                        "3 Claude Sonnet 4.5 input 375000000 1237.5\n"
                        "3 Claude Sonnet 4.5 output 1500000 24.75\n"
                        "17 NovaLite input 2000000 0.12\n"
                        "17 NovaLite output 1 0.00000024\n"
                        "1 Tax extra 0 101.25\n"
                        "1 Credit extra 0 -50\n"
                        "Left out 1 row of other services (2.30 USD).\n");
    assert_string_equal(read_fixture("aws-1.2.csv", "bedrock", "111122223333", 1),
                        "3 Claude Sonnet 4.5 cache_read 2000000 0.66\n"
                        "Left out 1 row of other accounts or projects (4.13 USD).\n"
                        "Left out 1 row of other services (0.02 USD).\n");
    assert_string_equal(
        read_fixture("azure-1.0.csv", "azure", "AAAA0A0A-bb1b-cc2c-dd3d-eeeeee4e4e4e", 1),
        "3 gpt 4o 1120 input 864000 2.16\n"
        "3 gpt 4o 1120 cache_read 10 0.0000125\n"
        "13 5.4 output 2000000 30\n"
        "13 (provisioned capacity) other 0 360\n"
        "Left out 1 row of other services (1.00 USD).\n");
    assert_string_equal(
        read_fixture("google-1.0.csv", "vertex", "", 1),
        "3 Gemini 2.5 Flash input 3000000 0.9\n"
        "31 Gemini 2.5 Flash output 1000000 2.5\n"
        "3 Claude Sonnet 4.5 input 1000000 3\n"
        "3 Online Prediction RAM other 0 7\n"
        "1 Corrections of earlier months extra 0 -0.3\n"
        "Left out 1 row of other billing periods (0.30 USD).\n"
        "Left out 1 row of tax or credit that is not for this service (0.55 USD).\n");
}

#define AZURE_ROW(category, meter) \
    "5;USD;2026-11-01;2026-12-01;2026-11-03;S;" category ";" meter ";7\n"

static void test_meters_of_azure(void **state)
{
    static const char *const cases[][2] = {
        {AZURE_ROW("Usage;Foundry Models;Azure OpenAI Media", "gpt img 1.5 in txt gl 1M Tokens"),
         "3 gpt img 1.5 input 7 5\n"},
        {AZURE_ROW("Usage;SaaS;Claude Opus 4.6",
                   "Claude Opus 4.6 - anthropic-claude-opus-4-6-plan - paygo-inf-output-tokens"),
         "3 Claude Opus 4.6 output 7 5\n"},
        {AZURE_ROW("Usage;SaaS;Claude Opus 4.6",
                   "Claude Opus 4.6 - claude-opus-4-6-ccu-plan - claude-consumption-units"),
         "3 Claude Opus 4.6 input 0 5\n"},
        {AZURE_ROW("Purchase;Foundry Models;Reservation", "Provisioned Managed Global Unit"),
         "3 (provisioned capacity) other 0 5\n"},
        {AZURE_ROW("Tax;Foundry Models;Reservation", "Provisioned Managed Global Unit"),
         "3 Tax extra 0 5\n"},
        {AZURE_ROW("Usage;Bandwidth;Regional", "Data Transfer In"),
         "3 Data Transfer In other 0 5\n"},
    };
    char file[512];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        (void)snprintf(file, sizeof file,
                       "%.*s;ChargeCategory;x_SkuMeterCategory;x_SkuMeterSubcategory;SkuMeter;"
                       "ConsumedQuantity\n%s",
                       (int)strlen(HEADER) - 1, HEADER, cases[i][0]);
        assert_string_equal(read_text(file), cases[i][1]);
    }
    assert_int_equal(sku_tier_of(SLICE("56sol LoCo Opt Fl Gl 1M Tokens")), SKU_FLEX);
}

static void test_use_counts_by_its_effective_cost(void **state)
{
    static const char *const cases[][2] = {
        {"0;Usage;50;m input;", "3 m input 0 50\n3 Use that a purchase has paid for extra 0 -50\n"},
        {"900;Purchase;0;Commitment;", "3 Purchase extra 0 900\n"},
        {"900;Purchase;0;Provisioned Throughput;", "3 Purchase extra 0 900\n"},
        {"7;Usage;0;m input;", "3 m input 0 7\n"},
        {"7;Usage;7;Write Input;\"{\"\"ModelId\"\":\"\"m-2\"\"}\"", "3 m-2 cache_write 0 7\n"},
    };
    char file[512];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        (void)snprintf(file, sizeof file,
                       "BilledCost;ChargeCategory;EffectiveCost;SkuMeter;SkuPriceDetails%s%s" DATES,
                       strchr(HEADER, ';'), cases[i][0]);
        assert_string_equal(read_text(file), cases[i][1]);
    }
}

static void test_refusals_name_the_cause(void **state)
{
    static const char *const cases[][2] = {
        {"PAR1\x15\x04", "Parquet"},
        {"PK\x03\x04", "Excel workbook"},
        {"", "no header with the column BilledCost"},
        {"BilledCost,ServiceName\n", "line 1: the header has no column BillingCurrency"},
        {HEADER, "no charges"},
        {HEADER "1;EUR;2026-11-01;2026-12-01;2026-11-03;S\n",
         "line 2: BillingCurrency \"EUR\" is not USD"},
        {HEADER "1;USD;2026-10-01;2026-11-01;2026-10-03;S\n", "the rows are for 2026-10"},
        {HEADER "1;USD;2026-11-01;2026-12-01;2026-11-31;S\n",
         "ChargePeriodStart \"2026-11-31\" is not a date"},
        {HEADER "1;USD;2026-11-01;2026-12-01;00:00.0;S\n", "is not a date"},
        {HEADER "1" DATES "1.234" DATES, "line 3: BilledCost \"1.234\" may have a decimal mark"},
        {HEADER "0.12" DATES "1.234.567" DATES,
         "line 3: BilledCost \"1.234.567\" does not fit the file's decimal mark"},
        {HEADER "#VALUE!" DATES, "is not a number"},
        {HEADER "NULL" DATES, "is not a number"},
        {HEADER "1e10" DATES, "is not a number"},
        {HEADER "1;5" DATES, "7 values, but the header has 6"},
        {HEADER "1" DATES "1;USD;2026-11-01;2026-12", "line 3: the file ends within a row"},
        {HEADER "\"1" DATES, "line 2: a quoted value does not end"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        expect_part(read_text(cases[i][0]), cases[i][1]);
    }
    expect_part(read_fixture("aws-1.0.csv", "azure", "", 1),
                "--service from: Claude Sonnet 4.5 (Amazon Bedrock Edition), Amazon Bedrock");
    expect_part(read_fixture("aws-1.0.csv", "bedrock", "99", 1), "the account or project 99");
    expect_part(read_fixture("aws-1.0.csv", "bedrock", "", 2), "are repeated here");
}

static void test_the_decimal_mark_comes_from_the_whole_file(void **state)
{
    (void)state;
    assert_string_equal(read_text(HEADER "1.234" DATES "0,5" DATES), "3 S other 0 1234.5\n");
    assert_string_equal(read_text(HEADER "1.234" DATES "0.5" DATES), "3 S other 0 1.734\n");
    assert_string_equal(
        read_with(SLICE(HEADER "1.234" DATES),
                  (struct focus_bill_options){SLICE("*"), SLICE(""), FOCUS_BILL_COMMA}, 9, 1),
        "3 S other 0 1234\n");
}

static void test_titles_totals_and_joined_files(void **state)
{
    (void)state;
    assert_string_equal(
        read_text("sep=;\n\"Costs, November\";;\n\n" HEADER "1" DATES ";;;;;\n"
                  "\xef\xbb\xbfServiceName;BilledCost;BillingCurrency;BillingPeriodStart;"
                  "BillingPeriodEnd;ChargePeriodStart\n"
                  "S;2;USD;2026-11-01;2026-12-01;2026-11-03\nTotal;3;;;;\n"),
        "3 S other 0 3\nLeft out 1 row without dates, such as totals.\n");
}

static void test_numbers(void **state)
{
    static const char *const cases[][3] = {
        /* The text, and its value with a decimal point and with a decimal comma. */
        {"1,234.50", "1234.5", ""},
        {"1.234,50", "", "1234.5"},
        {"1 234,5", "", "1234.5"},
        {"1'234.5", "1234.5", ""},
        {"12,34,567.5", "1234567.5", ""},
        {"($1,234.50)", "-1234.5", ""},
        {"-$5", "-5", "-5"},
        {"5,5-", "", "-5.5"},
        {"\xe2\x88\x92"
         "2 USD",
         "-2", "-2"},
        {"1,5E-07", "", "0.00000015"},
        {"1.5e+3", "1500", ""},
        {"0E-6176", "0", "0"},
        {"0,123", "", "0.123"},
        {"1,234", "1234", "1.234"},
        {".5", "0.5", ""},
        {"1,23", "", "1.23"},
        {"--1", "", ""},
        {"(1", "", ""},
        {"1e", "", ""},
        {"5%", "", ""},
        {"-", "", ""},
        {"0.30000000000000004", "0.3", ""},
        {"\xe2\x82\xac"
         "5",
         "", ""},
    };
    char text[AMOUNT_TEXT_BYTES];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        for (enum typed_mark mark = TYPED_POINT; mark <= TYPED_COMMA; mark++) {
            i128 v;
            const int rv = typed_number(slice_str(cases[i][0]), mark, 12, &v);

            assert_string_equal(rv == 0 ? amount_text(v, 12, text) : "", cases[i][1 + mark]);
        }
    }
}

static void test_models_match_across_spellings(void **state)
{
    /* A model as the gateway knows it, and a vendor's meter. No two rows are the same model. */
    static const char *const cases[][2] = {
        {"us.anthropic.claude-sonnet-4-5-20250929-v1:0", "Claude Sonnet 4.5 - Input Tokens"},
        {"claude-3-5-haiku@20241022", "Claude Haiku 3.5 Output"},
        {"claude-sonnet-5-4", "Claude Sonnet 5.4 Output"},
        {"us.amazon.nova-2-lite-v1:0", "Nova2.0Lite-cache-read-input-token-count"},
        {"meta.llama3-3-70b-instruct-v1:0", "Llama3-3-70B-input-tokens"},
        {"gpt-4o-mini", "gpt-4o-mini-0718-Inp-glbl Tokens"},
        {"o4-mini-2025-04-16", "o4-mini 0416 Batch Outp glbl Tokens"},
        {"gpt-4o-2024-11-20", "gpt 4o 1120 cached Inp glbl Tokens"},
        {"gpt-5.6-terra", "5.6 terra ShortCo Cd Inp PP Gl 1M Tokens"},
        {"gpt-5-mini", "5 mini pp Inp Gl 1M Tokens"},
        {"text-embedding-3-small", "text-embedding-3-small-glbl Tokens"},
        {"gemini-3-pro-preview", "Gemini 3.0 Pro Global Text Input (Long) - Predictions"},
        {"gemini-2.5-flash-preview-05-20", "Gemini 2.5 Flash GA Audio Input - Predictions"},
        {"gemini-2.5-flash-lite", "Gemini 2.5 Flash Lite Text Input Caching"},
        {"gemini-3.1-flash-image", "Gemini 3.1 Flash Image Image Output - Predictions"},
        {"models/gemini-3.8-flash",
         "Generate content cached input token count gemini 3.8 flash text"},
        {"gpt-5.6-luna", "56luna ShCo Cd Wr Fl Gl 1M Tokens"},
        {"gpt-35-turbo", "gpt-3.5-turbo-0125 Inp regnl Tokens"},
        {"gpt-audio-mini", "gpt aud mn txt in gl 1215 1M Tokens"},
        {"gpt-realtime-1.5", "gpt rt 1.5 aud cd inp Gl 1M Tokens"},
        {"gpt-4o-realtime-preview", "gpt4o realtimePrvwTxtInp DataZone Tokens"},
        {"gpt-4o-mini-realtime-preview", "gpt4omini-rt-aud1217 cchd Inp glbl Tokens"},
        {"gpt-4o-mini-audio-preview", "gpt4omini-aud1217-txt Outp glbl Tokens"},
        {"gpt-image-1.5", "gpt img 1.5 in img DZ 1M Tokens"},
        {"text-embedding-ada-002", "embedding-ada-datazone Tokens"},
        {"openai.gpt-oss-120b-1:0", "openai.gpt-oss-120b-mantle-input-tokens-standard"},
        {"mistral.mistral-large-3-675b-instruct", "Mistral-Large-3-675b-Instruct-output-tokens"},
        {"qwen.qwen3-32b-v1:0", "Qwen3-32B-input-tokens"},
        {"amazon.titan-embed-text-v2:0", "TitanEmbeddingV2-Text-input-tokens"},
        {"ft:gpt-4o-2024-08-06:acme::9abc", "ft-gpt-4o-2024-08-06 input"},
    };
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        for (size_t k = 0; k < ARRAY_LEN(cases); k++) {
            if (slice_eq(sku_key_of(slice_str(cases[i][0]), &a),
                         sku_key_of(sku_model_of(slice_str(cases[k][1]), &a), &a)) != (i == k)) {
                fail_msg("%s and %s", cases[i][0], cases[k][1]);
            }
        }
    }
    arena_deinit(&a);
}

/* --- any bill, as any spreadsheet saves it --- */

struct locale {
    char separator, mark;
    const char *group, *line_end;
    unsigned date_form;
};

static void add_date(struct buf *out, const struct locale *l, int month, int day, int hour)
{
    switch (l->date_form) {
    case 0:
        buf_printf(out, "2026-%02d-%02dT%02d:00:00Z", month, day, hour);
        break;
    case 1:
        buf_printf(out, "%02d.%02d.2026 %02d:00", day, month, hour);
        break;
    case 2:
        buf_printf(out, "%d/%d/26 %d:00 %s", month, day, (hour + 11) % 12 + 1,
                   hour < 12 ? "AM" : "PM");
        break;
    case 3:
        buf_printf(out, "%02d/%02d/2026", day, month);
        break;
    case 4:
        buf_printf(out, "%d-%s-26", day, month == 11 ? "Nov" : "Dec");
        break;
    case 5:
        buf_printf(out, "2026/%d/%d %d:00", month, day, hour);
        break;
    default:
        buf_printf(out, "\"%d%c%04d\"", 46326 + (month - 11) * 30 + day, l->mark,
                   hour * 10000 / 24);
    }
    buf_add_u8(out, (uint8_t)l->separator);
}

static void add_file(struct buf *out, const struct locale *l, uint64_t seed)
{
    const char s = l->separator;
    struct rng rng;

    rng_init_seed(&rng, seed);
    buf_printf(out,
               "BillingPeriodStart%cBillingPeriodEnd%cChargePeriodStart%cTags%cBilledCost%"
               "cBillingCurrency%cServiceName%s",
               s, s, s, s, s, s, l->line_end);
    for (int row = 0; row < 12; row++) {
        const unsigned thousands = (unsigned)rng_below(&rng, 3),
                       units = (unsigned)rng_below(&rng, 1000);
        const int day = 1 + (int)rng_below(&rng, 30);

        add_date(out, l, 11, 1, 0);
        add_date(out, l, 12, 1, 0);
        add_date(out, l, 11, day, (int)rng_below(&rng, 24));
        buf_printf(out, "\"a;b,\"\"c\"\"\n\"%c\"", s);
        if (thousands > 0) {
            buf_printf(out, "%u%s%03u", thousands, l->group, units);
        } else {
            buf_printf(out, "%u", units);
        }
        /* Only the last row is sure to show which sign is the decimal mark. */
        buf_printf(out, "%c%s\"%cUSD%cS%s", l->mark, row < 11 ? "125" : "5", s, s, l->line_end);
    }
}

static void test_every_locale_gives_the_same_bill(void **state)
{
    static const char *const line_ends[] = {"\n", "\r\n", "\r"};
    const struct focus_bill_options options = {SLICE("*"), SLICE(""), EITHER};
    char expected[sizeof result];
    struct buf file, wide;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    buf_init(&file, 1u << 16);
    buf_init(&wide, 1u << 17);
    for (uint64_t seed = 0; seed < 400; seed++) {
        const size_t comma = rng_below(&rng, 2), high = rng_below(&rng, 2);
        const char *const groups[] = {"", comma ? "." : ",", " ", "'"};
        struct locale l = {.mark = ".,"[comma]};

        l.separator = ",;\t"[rng_below(&rng, 3)];
        l.group = groups[rng_below(&rng, ARRAY_LEN(groups))];
        l.line_end = line_ends[rng_below(&rng, ARRAY_LEN(line_ends))];
        l.date_form = (unsigned)rng_below(&rng, 7);
        buf_clear(&file);
        add_file(&file, &(struct locale){',', '.', "", "\n", 0}, seed);
        (void)snprintf(expected, sizeof expected, "%s",
                       read_with(buf_slice(&file), options, file.n, 1));
        expect_part(expected, " S other 0 ");
        buf_clear(&file);
        add_file(&file, &l, seed);
        assert_string_equal(read_with(buf_slice(&file), options, 1 + rng_below(&rng, 200), 1),
                            expected);
        buf_clear(&wide);
        buf_add_str(&wide, high ? "\xfe\xff" : "\xff\xfe");
        for (size_t i = 0; i < file.n; i++) {
            buf_add_u16le(&wide, (uint16_t)((uint8_t)file.p[i] << 8 * high));
        }
        assert_string_equal(read_with(buf_slice(&wide), options, 1 + rng_below(&rng, 200), 1),
                            expected);
    }
    buf_deinit(&file);
    buf_deinit(&wide);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_three_clouds),
        cmocka_unit_test(test_meters_of_azure),
        cmocka_unit_test(test_use_counts_by_its_effective_cost),
        cmocka_unit_test(test_refusals_name_the_cause),
        cmocka_unit_test(test_the_decimal_mark_comes_from_the_whole_file),
        cmocka_unit_test(test_titles_totals_and_joined_files),
        cmocka_unit_test(test_numbers),
        cmocka_unit_test(test_models_match_across_spellings),
        cmocka_unit_test(test_every_locale_gives_the_same_bill)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
