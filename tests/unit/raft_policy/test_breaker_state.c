/* Tests circuit breakers in the state machine. */
#include "base/check.h"
#include "base/rng.h"
#include "tests/unit/raft_policy/breakers.h"

static void test_a_probes_owner_dies(void **state)
{
    uint64_t first, second;
    struct kit k;

    (void)state;
    begin(&k);
    op(&k, (struct breaker_op){.what = BREAKER_TRIP, .key = key_in("eu")});
    probe(&k, "n1");
    assert_int_equal(eu(&k)->stage, BREAKER_OPEN); /* The backoff has not elapsed. */
    k.t_ms += BREAKER_BACKOFF_MS;
    probe(&k, "n1");
    first = eu(&k)->token;
    assert_int_not_equal(first, 0);
    assert_true(slice_eq(breaker_owner(k.f, eu(&k)), SLICE("n1")));
    probe(&k, "n2"); /* Only one probe may be in flight. */
    assert_int_equal(eu(&k)->token, first);
    k.t_ms += BREAKER_PROBE_MS; /* n1 does not report a result. */
    probe(&k, "n2");
    second = eu(&k)->token;
    assert_int_not_equal(second, first);
    probe_result(&k, first, true); /* The late result from n1 is ignored. */
    assert_int_equal(eu(&k)->token, second);
    assert_int_equal(eu(&k)->good, 0);
    probe_result(&k, second, true);
    assert_int_equal(eu(&k)->good, 1);
    probe(&k, "n1");
    probe_result(&k, eu(&k)->token, true);
    assert_int_equal(eu(&k)->stage, BREAKER_RAMP);
    end(&k);
}

static void test_a_models_breakers_are_found(void **state)
{
    static const char *const cells[] = {"a/m", "a/m2", "a/l"};
    const struct breaker *b;
    char space[BREAKER_KEY_BYTES];
    struct kit k;

    (void)state;
    begin(&k);
    for (size_t i = 0; i < 2 * ARRAY_LEN(cells); i++) {
        op(&k, (struct breaker_op){.what = BREAKER_TRIP,
                                   .key = breaker_key(space, slice_str(cells[i / 2]),
                                                      i % 2 ? SLICE("eu") : SLICE(""))});
    }
    b = breaker_of(k.f, SLICE("a/m"), NULL);
    assert_int_equal(b->region.n, 0);
    b = breaker_of(k.f, SLICE("a/m"), b);
    assert_true(slice_eq(b->region, SLICE("eu")));
    assert_null(breaker_of(k.f, SLICE("a/m"), b));
    assert_null(breaker_of(k.f, SLICE("a"), NULL));
    end(&k);
}

static void test_backoff_doubles_after_a_failed_probe(void **state)
{
    int64_t ms = BREAKER_BACKOFF_MS;
    struct kit k;

    (void)state;
    begin(&k);
    op(&k, (struct breaker_op){.what = BREAKER_TRIP, .key = key_in("eu")});
    for (int i = 0; i < 10; i++) {
        assert_int_equal(eu(&k)->until_ms - eu(&k)->since_ms, ms);
        k.t_ms += ms;
        probe(&k, "n1");
        probe_result(&k, eu(&k)->token, false);
        ms = ms * 2 < BREAKER_BACKOFF_MAX ? ms * 2 : BREAKER_BACKOFF_MAX;
    }
    end(&k);
}

/* For any sequence of commands, a probe token belongs to a member, and a result with another token
 * does not replace it before it expires. */
static void test_there_is_one_token_at_most(void **state)
{
    static const char *const nodes[] = {"n1", "n2", "n3", "n9"};
    uint64_t tokens[64] = {0};
    struct rng rng;
    struct kit k;

    (void)state;
    begin(&k);
    rng_init_seed(&rng, 7);
    for (int i = 0; i < 4000; i++) {
        struct breaker_op o = {.what = (enum breaker_what)(1 + rng_below(&rng, 4)),
                               .key = key_in("eu"),
                               .node = slice_str(nodes[rng_below(&rng, 4)]),
                               .token = tokens[rng_below(&rng, 64)],
                               .good = rng_below(&rng, 3) > 0};
        struct breaker was = {0};
        const struct breaker *b = eu(&k);
        if (b != NULL) {
            was = *b;
        }
        k.t_ms += (int64_t)rng_below(&rng, 4000);
        op(&k, o);
        b = eu(&k);
        if (was.token != 0 && k.t_ms < was.until_ms && o.what != BREAKER_CLOSE &&
            !(o.what == BREAKER_PROBED && o.token == was.token)) {
            assert_int_equal(b->token, was.token);
        }
        if (b != NULL) {
            assert_true((b->token != 0) == (b->stage == BREAKER_PROBING));
            assert_true((b->token != 0) == (breaker_owner(k.f, b).n > 0));
            tokens[i % 64] = b->token;
        }
    }
    end(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_probes_owner_dies),
        cmocka_unit_test(test_a_models_breakers_are_found),
        cmocka_unit_test(test_backoff_doubles_after_a_failed_probe),
        cmocka_unit_test(test_there_is_one_token_at_most),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
