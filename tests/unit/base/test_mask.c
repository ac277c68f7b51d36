/* Masking secrets, and leaving names alone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/rng.h"
#include "base/text/mask.h"
#include "base/text/percent.h"

#define RANDOM "Zq7Lw2Xc9Vb4Nm1Ks8Jd5Hf3Gp6Ty0Ru"

static const char *issue(struct arena *a, const char *prefix)
{
    const char *head = arena_printf(a, "%s" RANDOM, prefix);
    char crc[7];

    base62_u32(crypto_crc32(slice_str(head)), crc);
    return arena_printf(a, "%s%s", head, crc);
}

static void expect_masked(struct arena *a, const char *text)
{
    const struct slice masked = mask_copy(slice_str(text), a);
    char *same = arena_strdup(a, slice_str(text));

    if (masked.p == text || strstr(arena_strdup(a, percent_decode(a, masked)), "Vb4Nm1") != NULL) {
        fail_msg("%s became %s", text, masked.p);
    }
    assert_false(mask_has_secret(masked));
    mask_in_place(same);
    assert_string_equal(same, masked.p);
}

static void test_every_form_is_masked_in_every_wrapping(void **state)
{
    static const char *const around[][2] = {{"", ""},
                                            {"Bearer ", ""},
                                            {"\"", "\""},
                                            {"'", "'."},
                                            {"keys/", "/revoke"},
                                            {"?key=", "&a"},
                                            {"Bearer%20", "%0A"},
                                            {"%22", ""},
                                            {"openai/", ":x"},
                                            {"Bearer+", ""},
                                            {"5% of ", " %"},
                                            {"Bearer%2520", ""}};
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    mask_learn(SLICE("p@ss/" RANDOM));
    const char *const secrets[] = {
        issue(&a, "qk-ci-"),      issue(&a, "qk-my.app_2-eu-"),
        issue(&a, "qk-ck_1f-"),   issue(&a, "qt-"),
        "qk-ci-Zq7Lw2Xc9Vb4Nm1K", "qlogin-" RANDOM "-_",
        "qrefresh-" RANDOM,       "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhIn0." RANDOM,
        "sk-Vb4Nm1Ks8Jd5H",       "sk-ant-api03-" RANDOM,
        "sk-or-v1-" RANDOM,       "AIzaSyA" RANDOM,
        "gsk_" RANDOM RANDOM,     "hf_" RANDOM,
        "whsec_ab+/" RANDOM "=",  "p@ss/" RANDOM};

    for (size_t i = 0; i < ARRAY_LEN(secrets); i++) {
        struct buf encoded;

        for (size_t k = 0; k < ARRAY_LEN(around); k++) {
            expect_masked(&a, arena_printf(&a, "%s%s%s", around[k][0], secrets[i], around[k][1]));
        }
        expect_masked(&a, arena_printf(&a, "%s %s", secrets[i], secrets[0]));
        buf_init(&encoded, 1000);
        percent_encode_all(&encoded, slice_str(secrets[i]), PERCENT_LOWER);
        expect_masked(&a, arena_strdup(&a, buf_slice(&encoded)));
        buf_deinit(&encoded);
    }
    expect_masked(&a, "bearer x" RANDOM);
    assert_true(mask_has_secret(SLICE("AKIAIOSFODNN7EXAMPLE")));
    assert_true(mask_has_secret(SLICE("sk-lf-7c9e6679-7425-40de-944b-e07fc1f90ae7")));
    for (size_t i = 0; i < ARRAY_LEN(secrets); i++) {
        assert_int_equal(mask_has_proven(slice_str(secrets[i])), i < 4 || secrets[i][0] == 'p');
    }
    expect_masked(&a, arena_printf(&a, "key-%s_old", secrets[0]));
    arena_deinit(&a);
}

static void test_a_key_keeps_its_id(void **state)
{
    struct arena a;
    struct slice key;

    (void)state;
    arena_init(&a, NULL);
    key = slice_str(issue(&a, "qk-my-app-"));
    assert_true(slice_eq(mask_key_id(key), SLICE("my-app")));
    assert_true(slice_starts(mask_copy(key, &a), SLICE("qk-my-app-***")));
    assert_int_equal(mask_key_id(SLICE("qk-my-app-" RANDOM "000000")).n, 0);
    assert_int_equal(mask_key_id(slice_str(issue(&a, "qt-"))).n, 0);
    assert_false(
        slice_eq(mask_copy(SLICE("sk-a" RANDOM), &a), mask_copy(SLICE("sk-b" RANDOM), &a)));
    arena_deinit(&a);
}

static void test_names_are_kept(void **state)
{
    static const char *const names[] = {
        "sk-telecom-production-2026",
        "sk-hynix-gpt4o-eu-20260301",
        "qt-desktop-application-v2",
        "sk-MyTeamProduction",
        "sk-customer-10042",
        "sk-prod-202601-eu",
        "qt-OpenAI-assistant",
        "sk-Llama-3-70B-chat",
        "vllm/sk-mixtral-8x7b-it",
        "sk-MyTeamProductionEurope",
        "sk-llama70b-mixtral8x7b",
        "sk-customer-a3f9b2c1",
        "sk-k8sCluster01-ec2worker",
        "sk-OpenAIGPT4oMini",
        ("task-" RANDOM),
        "risk-0123456789abcdef0123",
        "550e8400-e29b-41d4-a716-446655440000",
        "us.anthropic.claude-sonnet-4-5-20250929-v1:0",
        "hf_meta-llama/Llama-3.3-70B-Instruct",
        "pplx-70b-online-large-context",
        "pat.johnson-smith@example.com",
        ("user_" RANDOM "_account__session_0f3a"),
        "eyJhZnRlciI6ImEgY3Vyc29yIn0",
        "Send it as a bearer token-in-the-header, 100% of the time."};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (mask_has_secret(slice_str(names[i]))) {
            fail_msg("%s", names[i]);
        }
    }
}

/* LiteLLM's keys are the shortest that are generated, and the adapter's names are as random. */
static void test_random_keys_are_masked_and_random_names_are_not(void **state)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    char key[3 + 22 + 1] = "sk-", name[4 + 43 + 1] = "key_";
    struct rng rng;
    int missed = 0;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int i = 0; i < 20000; i++) {
        for (size_t k = 0; k < 43; k++) {
            key[3 + k % 22] = name[4 + k] = digits[rng_below(&rng, 64)];
        }
        missed += !mask_has_secret(slice_str(key));
        assert_false(mask_has_secret(slice_str(name)));
    }
    print_message("%d of 20000 keys were missed\n", missed);
    assert_in_range(missed, 0, 300);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_form_is_masked_in_every_wrapping),
        cmocka_unit_test(test_a_key_keeps_its_id), cmocka_unit_test(test_names_are_kept),
        cmocka_unit_test(test_random_keys_are_masked_and_random_names_are_not)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
