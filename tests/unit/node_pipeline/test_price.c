/* Bounds are bounds: of any usage within the counts, at any length, in any tier and region. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/pricing/price.h"
#include "raft/command/usage_dims.h"

#define ONE SPEC_TIMES_ONE

static const struct price_terms once = {.times = ONE};
static const struct spec_model plain = {
    .price = {.input_pusd = 2, .output_pusd = 5, .cache_read_pusd = -1, .cache_write_pusd = -1}};
static const struct spec_model tiered = {
    .price = {.input_pusd = 2, .output_pusd = 5, .cache_read_pusd = 1, .cache_write_pusd = 3},
    .long_above = 100,
    .long_price = {.input_pusd = 4, .output_pusd = 4, .cache_read_pusd = 1, .cache_write_pusd = 9}};

static i128 cost(const struct spec_model *m, uint64_t input, uint64_t read, uint64_t write,
                 uint64_t output)
{
    const uint64_t tokens[BUCKET_N_] = {[BUCKET_INPUT] = input,
                                        [BUCKET_CACHE_READ] = read,
                                        [BUCKET_CACHE_WRITE] = write,
                                        [BUCKET_OUTPUT] = output};

    return price_of(m, tokens, ONE);
}

static void test_prices_of_lengths(void **state)
{
    (void)state;
    assert_true(cost(&plain, 2, 4, 4, 3) == 10 * 2 + 3 * 5);
    assert_true(cost(&tiered, 70, 10, 20, 3) == 70 * 2 + 10 + 20 * 3 + 15);
    assert_true(cost(&tiered, 71, 10, 20, 3) == 71 * 4 + 10 + 20 * 9 + 12);
    assert_true(price_max(&tiered, &once, 100, 3) == 100 * 3 + 15);
    assert_true(price_max(&tiered, &once, 101, 3) == 101 * 9 + 15); /* Output: dearer when short. */
}

/* A ladder of lengths: the last step that a prompt is above. */
static void test_prices_of_more_lengths(void **state)
{
    const struct spec_model top = {
        .long_above = 1000,
        .long_price = {
            .input_pusd = 10, .output_pusd = 20, .cache_read_pusd = -1, .cache_write_pusd = -1}};
    struct spec_model m = tiered;

    (void)state;
    m.longer = &top;
    assert_true(cost(&m, 100, 0, 0, 1) == 205 && cost(&m, 101, 0, 0, 1) == 408);
    assert_true(cost(&m, 1000, 0, 0, 1) == 4004 && cost(&m, 900, 0, 101, 1) == 10030);
    assert_true(price_max(&m, &once, 1000, 1) == 9005);
    assert_true(price_max(&m, &once, 1001, 1) == 10030);
}

/* Each bucket has its own price, or that of its kind. */
static void test_prices_of_buckets(void **state)
{
    struct spec_model m = plain;

    (void)state;
    for (int b = 0; b < BUCKET_N_; b++) {
        uint64_t tokens[BUCKET_N_] = {0};
        tokens[b] = 10;
        assert_true(price_of(&m, tokens, ONE) == (b < BUCKET_OUTPUT ? 20 : 50));
    }
    m.price = (struct spec_price){1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 0, 11, 12, 13, 14, 15};
    for (int b = 0; b < BUCKET_N_; b++) {
        static const int64_t want[BUCKET_N_] = {1, 3, 4, 5, 6, 7, 14, 3, 11, 12, 2, 8, 9, 10, 15};
        uint64_t tokens[BUCKET_N_] = {0};
        tokens[b] = 10;
        assert_true(price_of(&m, tokens, ONE) == 10 * want[b]);
    }
}

static void test_prices_of_tiers(void **state)
{
    const struct spec_model m = {.price = {.input_pusd = 150000},
                                 .priority_times = 1666666667,
                                 .flex_times = ONE / 2,
                                 .fast_times = 2ll * ONE,
                                 .us_times = 1100000000};
    const uint64_t million[BUCKET_N_] = {1000000};

    (void)state;
    assert_true(price_times(&plain, USAGE_TIER_PRIORITY, true) == ONE); /* It has no tiers. */
    assert_true(price_times(&m, USAGE_TIER_STANDARD, false) == ONE);
    assert_true(price_times(&m, USAGE_TIER_FAST, true) == 2200000000);
    assert_true(price_of(&m, million, price_times(&m, USAGE_TIER_FLEX, false)) == 75000000000);
    assert_true(price_of(&m, million, price_times(&m, USAGE_TIER_PRIORITY, false)) / 1000 ==
                250000000);
}

static struct spec_price any_price(struct rng *rng)
{
    int64_t v[16];

    for (int i = 0; i < 16; i++) {
        v[i] = (int64_t)rng_below(rng, 50) - (i == 2 || i == 3 ? 1 : 0);
    }
    return (struct spec_price){v[0], v[1], v[2],  v[3],  v[4],  v[5],  v[6],  v[7],
                               v[8], v[9], v[10], v[11], v[12], v[13], v[14], v[15]};
}

static int64_t any_times(struct rng *rng)
{
    return rng_below(rng, 4) == 0 ? 0 : (int64_t)rng_below(rng, 3ull * ONE) + 1;
}

/* Up to @n tokens in all, in buckets [from, to); gives how many. */
static int64_t any_tokens(struct rng *rng, uint64_t *tokens, int from, int to, bool media)
{
    uint64_t left = rng_below(rng, 100), sum = 0;

    for (int b = from; b < to; b++) {
        bool is_media =
            b == BUCKET_INPUT_AUDIO || b == BUCKET_INPUT_IMAGE || b == BUCKET_INPUT_VIDEO;
        tokens[b] = (is_media && !media) || rng_below(rng, 3) > 0 ? 0 : rng_below(rng, left + 1);
        left -= tokens[b];
        sum += tokens[b];
    }
    return (int64_t)sum;
}

static void test_no_usage_is_above_its_bound(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int i = 0; i < 200000; i++) {
        const struct spec_model m = {.long_above = (int64_t)rng_below(&rng, 60),
                                     .price = any_price(&rng),
                                     .long_price = any_price(&rng),
                                     .priority_times = any_times(&rng),
                                     .flex_times = any_times(&rng),
                                     .fast_times = any_times(&rng),
                                     .us_times = any_times(&rng)};
        enum usage_tier tier = (enum usage_tier)rng_below(&rng, USAGE_TIER_FAST + 1);
        bool in_us = rng_below(&rng, 2) == 0;
        int64_t times = price_times(&m, tier, in_us);
        const struct price_terms worst = {.times = times > ONE ? times : ONE,
                                          .media = rng_below(&rng, 2) == 0};
        uint64_t tokens[BUCKET_N_];
        int64_t more_in =
            any_tokens(&rng, tokens, 0, BUCKET_OUTPUT, worst.media) + (int64_t)rng_below(&rng, 50);
        int64_t more_out = any_tokens(&rng, tokens, BUCKET_OUTPUT, BUCKET_N_, worst.media) +
                           (int64_t)rng_below(&rng, 50);
        i128 bound = price_max(&m, &worst, more_in, more_out);
        assert_true(price_of(&m, tokens, times) <= bound);
    }
}

static void test_names_of_tiers_fit_the_stored_formats(void **state)
{
    (void)state;
    for (int tier = USAGE_TIER_STANDARD + 1; tier <= USAGE_TIER_BALANCED; tier++) {
        assert_in_range(strlen(price_tier_name((enum usage_tier)tier)), 1, USAGE_TIER_BYTES_MAX);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_prices_of_lengths),
        cmocka_unit_test(test_prices_of_more_lengths),
        cmocka_unit_test(test_prices_of_buckets),
        cmocka_unit_test(test_prices_of_tiers),
        cmocka_unit_test(test_no_usage_is_above_its_bound),
        cmocka_unit_test(test_names_of_tiers_fit_the_stored_formats),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
