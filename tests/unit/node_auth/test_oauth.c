/* Tests the parts of the gateway's OAuth issuer that do no I/O. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/rng.h"
#include "node/auth/oauth/access.h"
#include "node/auth/oauth/client.h"
#include "node/auth/oauth/rotation.h"
#include "node/auth/oauth/user_code.h"

#define NOW_MS 1790000000000

static const uint8_t key[32] = {1};
static const struct oauth_sealer sealer = {key, NOW_MS, false, NULL};
static struct arena arena;

static void test_pkce_matches_the_example_of_rfc_7636(void **state)
{
    (void)state;
    assert_string_equal(
        arena_strdup(&arena, oauth_pkce_challenge(
                                 SLICE("dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"), &arena)),
        "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM");
}

static void test_a_sealed_text_opens_only_unchanged_for_its_purpose_in_time(void **state)
{
    struct slice in[3], out[4];
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 36);
    for (int round = 0; round < 200; round++) {
        char *text;
        size_t at;

        for (size_t i = 0; i < ARRAY_LEN(in); i++) {
            in[i] = slice_of(oauth_random(&arena).p, rng_below(&rng, 44));
        }
        text = arena_strdup(&arena, oauth_seal(&sealer, "a", NOW_MS + round % 2, in, 3, &arena));
        assert_int_equal(oauth_open(&sealer, "a", slice_str(text), out, 3, &arena),
                         round % 2 ? 0 : Q_ETIMEDOUT);
        assert_true(slice_eq(in[0], out[0]) && slice_eq(in[1], out[1]) && slice_eq(in[2], out[2]));
        assert_int_equal(oauth_open(&sealer, "b", slice_str(text), out, 3, &arena), Q_EPERM);
        assert_int_equal(oauth_open(&sealer, "a", slice_str(text), out, 4, &arena), Q_EPERM);
        at = rng_below(&rng, strlen(text) - 1); /* The last character has unused bits. */
        text[at] = text[at] == 'A' ? 'B' : 'A';
        assert_int_equal(oauth_open(&sealer, "a", slice_str(text), out, 3, &arena), Q_EPERM);
    }
    in[0] = slice_of(arena_zalloc(&arena, 70000), 70000);
    assert_int_equal(oauth_seal(&sealer, "a", OAUTH_NEVER, in, 1, &arena).n, 0);
}

static void test_user_codes_last_and_reveal_most_typing_errors(void **state)
{
    const struct oauth_sealer later = {key, NOW_MS + USER_CODE_MS, false, NULL};
    const struct oauth_sealer too_late = {key, NOW_MS + 2 * USER_CODE_MS, false, NULL};
    int n_unnoticed = 0;

    (void)state;
    for (int i = 0; i < 500; i++) {
        const struct slice code = user_code_new(&sealer, &arena);
        char *typed = arena_strdup(&arena, code);

        assert_true(slice_eq(user_code_read(&later, code, &arena), code));
        typed[i % 4] = typed[i % 4] == 'B' ? 'C' : 'B';
        n_unnoticed += user_code_read(&sealer, slice_str(typed), &arena).n > 0;
        n_unnoticed += user_code_read(&too_late, code, &arena).n > 0;
    }
    assert_in_range(n_unnoticed, 0, 50); /* About five are expected. */
}

static void test_redirects_match_exactly_except_for_loopback_ports(void **state)
{
    static const char *const refused[] = {"",
                                          "http://localhost/cb",
                                          "http://127.0.0.1/cb/",
                                          "http://127.0.0.1/cb#x",
                                          "http://127.0.0.1:/cb",
                                          "http://127.0.0.1:99999/cb",
                                          "http://127.0.0.1:1@127.0.0.2/cb",
                                          "http://127.0.0.10/cb",
                                          "app://login/"};
    const struct config_texts allowed = {(const char *[]){"app://login"}, 1}, none = {NULL, 0};
    struct oauth_client c;

    (void)state;
    assert_null(oauth_client_read(
        SLICE("{\"redirect_uris\":[\"http://127.0.0.1:5/cb\",7,\"app://login\",\"app://x\"]}"),
        &allowed, &c, &arena, NULL));
    assert_true(oauth_client_find(&sealer, oauth_client_id(&sealer, &c, &arena), &c, &arena));
    assert_true(oauth_client_redirects_to(&c, &allowed, SLICE("http://127.0.0.1:6/cb")));
    assert_true(oauth_client_redirects_to(&c, &allowed, SLICE("app://login")));
    assert_false(oauth_client_redirects_to(&c, &none, SLICE("app://login")));
    for (size_t i = 0; i < ARRAY_LEN(refused); i++) {
        assert_false(oauth_client_redirects_to(&c, &allowed, slice_str(refused[i])));
    }
}

static void test_an_audience_covers_whole_segments(void **state)
{
    (void)state;
    assert_true(access_covers(SLICE("/mcp"), SLICE("/mcp/a")));
    assert_false(access_covers(SLICE("/mcp"), SLICE("/mcp-login")));
    assert_false(access_covers(SLICE("/mcp/a"), SLICE("/mcp")));
    assert_false(access_is_audience(SLICE("/mcp/a\"")) || access_is_audience(SLICE("/mcpa")));
}

static void test_a_replaced_token_works_only_during_the_grace(void **state)
{
    const struct config_login cfg = {.token_ms = 60000, .max_ms = 600000, .grace_ms = 40000};
    struct login_record l = {.stage = LOGIN_APPROVED, .until_ms = 1000};

    (void)state;
    assert_int_equal(rotation_decide(&l, &cfg, 0, 0, 0), ROTATION_ASK);
    for (int64_t ms = 0; ms <= 5000; ms += 1000) { /* Generations 1 to 6. */
        rotation_advance(&l, &cfg, ms);
    }
    assert_int_equal(rotation_decide(&l, &cfg, 6, 5001, 5001), ROTATION_WAIT);
    assert_int_equal(rotation_decide(&l, &cfg, 6, 6000, 6000), ROTATION_ASK);
    assert_int_equal(rotation_decide(&l, &cfg, 7, 6000, 6000), ROTATION_OVER);
    assert_int_equal(rotation_decide(&l, &cfg, 2, 6000, 6000), ROTATION_SHARE);
    assert_int_equal(rotation_decide(&l, &cfg, 1, 6000, 6000), ROTATION_REPLAYED);
    assert_int_equal(rotation_decide(&l, &cfg, 0, 6000, 6000), ROTATION_REPLAYED);
    assert_int_equal(rotation_decide(&l, &cfg, 5, 44999, 50000), ROTATION_ASK);
    assert_int_equal(rotation_decide(&l, &cfg, 5, 45000, 50000), ROTATION_REPLAYED);
    l.claimed_until_ms = 7000; /* Its node has failed. */
    assert_int_equal(rotation_decide(&l, &cfg, 6, 6000, 6999), ROTATION_WAIT);
    assert_int_equal(rotation_decide(&l, &cfg, 6, 6000, 7000), ROTATION_ASK);
    rotation_advance(&l, &cfg, 590000);
    assert_int_equal(l.access_until_ms, 600000);
    assert_int_equal(rotation_decide(&l, &cfg, 7, 600000, 600000), ROTATION_OVER);
}

static void test_a_retired_master_key_is_accepted_only_on_request(void **state)
{
    const struct oauth_sealer any = {key, NOW_MS, true, NULL};
    const unsigned slot = crypto_ring_add((const uint8_t[MASTER_KEY_BYTES]){2});
    const struct slice before = oauth_seal(&sealer, "a", OAUTH_NEVER, NULL, 0, &arena);
    struct slice after;

    (void)state;
    crypto_ring_activate(slot);
    after = oauth_seal(&sealer, "a", OAUTH_NEVER, NULL, 0, &arena);
    assert_int_equal(oauth_open(&sealer, "a", before, NULL, 0, &arena), Q_EPERM);
    assert_int_equal(oauth_open(&any, "a", before, NULL, 0, &arena), 0);
    crypto_ring_activate(0); /* As on a node that has not applied the rotation yet. */
    assert_int_equal(oauth_open(&sealer, "a", after, NULL, 0, &arena), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pkce_matches_the_example_of_rfc_7636),
        cmocka_unit_test(test_a_sealed_text_opens_only_unchanged_for_its_purpose_in_time),
        cmocka_unit_test(test_user_codes_last_and_reveal_most_typing_errors),
        cmocka_unit_test(test_redirects_match_exactly_except_for_loopback_ports),
        cmocka_unit_test(test_an_audience_covers_whole_segments),
        cmocka_unit_test(test_a_replaced_token_works_only_during_the_grace),
        cmocka_unit_test(test_a_retired_master_key_is_accepted_only_on_request),
    };
    int n_failed;

    arena_init(&arena, NULL);
    n_failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return n_failed;
}
