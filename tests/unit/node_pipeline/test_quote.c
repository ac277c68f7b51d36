/* A cost never exceeds its quote, whichever features are combined. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/pricing/quote.h"
#include "tests/unit/node_pipeline/quote_kit.h"

#define QUOTE_CASES 10000
#define MILLI_USD   (PUSD_PER_USD / 1000)

static void test_no_cost_exceeds_its_quote(void **state)
{
    uint64_t words[QUOTE_KIT_BYTES / 8];
    unsigned close = 0;
    struct rng r;

    (void)state;
    rng_init_seed(&r, 1);
    for (int i = 0; i < QUOTE_CASES; i++) {
        for (size_t k = 0; k < ARRAY_LEN(words); k++) {
            words[k] = rng_below(&r, UINT64_MAX);
        }
        close += quote_kit_check(slice_of((const char *)words, sizeof words));
    }
    assert_true(close > QUOTE_CASES / 20); /* Otherwise the cases would prove little. */
}

static void test_a_quote_has_parts(void **state)
{
    const struct spec_model m = {.price = {2000000, 6000000, -1, .cache_write_pusd = -1}};
    const struct quote_facts f = {1000, 1000, 500000, 1, .terms = {.times = SPEC_TIMES_ONE}};
    const i128 allowance[UNIT_N_] = {[UNIT_USD] = 250 * MILLI_USD};
    const struct quote_prices p = {.listed = &m};
    i128 parts[QUOTE_PARTS];

    (void)state;
    quote_parts(&f, &p, (struct quote_policy){ALLOWANCE_NONE, NULL}, COUNTED_CHARGED, parts);
    assert_true(parts[QUOTE_PROMPT] == 2 * MILLI_USD && parts[QUOTE_OUTPUT] == 6 * MILLI_USD);
    assert_true(parts[QUOTE_REASONING] == 3000 * MILLI_USD && parts[QUOTE_ALLOWANCE] == 0);
    quote_parts(&f, &p, (struct quote_policy){ALLOWANCE_ALL, allowance}, COUNTED_CHARGED, parts);
    assert_true(parts[QUOTE_REASONING] == 0 && parts[QUOTE_ALLOWANCE] == 250 * MILLI_USD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_no_cost_exceeds_its_quote),
                                       cmocka_unit_test(test_a_quote_has_parts)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
