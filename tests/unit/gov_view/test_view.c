/* When a new view is made, and what it knows of teams: only those with keys are in it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/gov/view/view_i.h"
#include "tests/unit/raft_state/kit.h"

static const uint8_t secret[32] = {1};
static const struct view_secrets secrets;
static struct kit kit;
static struct view_builder *builder;
static struct view *view; /* The newest. */

static int setup(void **state)
{
    (void)state;
    kit_init(&kit);
    assert_int_equal(kit_put(&kit, KIND_TEAM, "t", "{}"), 0);
    assert_int_equal(kit_put(&kit, KIND_KEY, "k0000000001", "{\"team\":\"t\"," KIT_MAC "}"), 0);
    builder = view_builder_new(&secrets, secret, secret);
    view = view_build(builder, kit.f);
    assert_non_null(view);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    view_unref(view);
    view_builder_free(builder);
    kit_deinit(&kit);
    return 0;
}

/* True: there is a new one. */
static bool build(void)
{
    struct view *v = view_build(builder, kit.f);

    if (v == NULL) {
        return false;
    }
    view_unref(view);
    view = v;
    return true;
}

static const struct view_team *team_of(const char *key)
{
    const struct view_key *k = view_key_find(view, slice_str(key));

    assert_non_null(k);
    return view_team_find(view, k);
}

static void a_team_without_keys_makes_no_new_view(void **state)
{
    (void)state;
    assert_false(build());
    assert_int_equal(kit_put(&kit, KIND_TEAM, "idle", "{}"), 0);
    assert_false(build());
    assert_int_equal(kit_put(&kit, KIND_TEAM, "idle", "{\"blocked\":true}"), 0);
    assert_false(build());
    assert_int_equal(kit_delete(&kit, KIND_TEAM, "idle"), 0);
    assert_false(build());
}

static void a_change_of_a_team_reaches_its_keys(void **state)
{
    (void)state;
    assert_false(team_of("k0000000001")->blocked);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(kit_put(&kit, KIND_TEAM, "idle", i == 1 ? "{\"blocked\":true}" : "{}"), 0);
        assert_int_equal(kit_put(&kit, KIND_TEAM, "t", "{\"blocked\":true}"), 0);
        assert_true(build());
        assert_true(team_of("k0000000001")->blocked);
        assert_false(build());
        assert_int_equal(kit_put(&kit, KIND_TEAM, "t", "{}"), 0);
        assert_true(build());
        assert_false(team_of("k0000000001")->blocked);
    }
}

static void a_team_is_there_with_its_first_key(void **state)
{
    (void)state;
    assert_int_equal(kit_put(&kit, KIND_TEAM, "new", "{\"blocked\":true}"), 0);
    assert_false(build());
    assert_int_equal(kit_put(&kit, KIND_KEY, "k0000000002", "{\"team\":\"new\"," KIT_MAC "}"), 0);
    assert_true(build());
    assert_true(team_of("k0000000002")->blocked);
    assert_true(slice_eq(team_of("k0000000002")->name, SLICE("new")));
    assert_false(team_of("k0000000001")->blocked);
    assert_int_equal(kit_put(&kit, KIND_TEAM, "new", "{}"), 0);
    assert_true(build());
    assert_false(team_of("k0000000002")->blocked);
}

/* Whoever still holds the view of before sees what was. */
static void an_older_view_does_not_change(void **state)
{
    struct view *old = view_ref(view);

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_TEAM, "t", "{\"blocked\":true}"), 0);
    assert_true(build());
    assert_false(view_team_find(old, view_key_find(old, SLICE("k0000000001")))->blocked);
    assert_true(team_of("k0000000001")->blocked);
    view_unref(old);
}

/* Prices are built in for vendors at their own addresses: by the exact name, else the family's. */
static void dated_names_have_prices(void **state)
{
    static const struct {
        const char *provider, *model;
        int64_t output_pusd;
    } cases[] = {
        {"a", "claude-haiku-4-5-20251001", 5000000}, {"a", "claude-haiku-4-5", 5000000},
        {"o", "gpt-4o-2024-08-06", 10000000},        {"o", "gpt-4o-2024-05-13", 15000000},
        {"o", "gpt-5-chat-latest", 10000000},        {"o", "ft:gpt-4o:quorate::x1", 15000000},
        {"o", "gpt-4o-mini-2024-07-18", 600000},
    };

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_PROVIDER, "a",
                             "{\"dialect\":\"anthropic\",\"base_url\":"
                             "\"https://api.anthropic.com/v1\"}"),
                     0);
    assert_int_equal(kit_put(&kit, KIND_PROVIDER, "o",
                             "{\"dialect\":\"openai\",\"base_url\":\"https://api.openai.com/v1\"}"),
                     0);
    assert_true(build());
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct spec_model *m =
            view_model_find(view, slice_str(cases[i].provider), slice_str(cases[i].model), 0);
        assert_non_null(m);
        assert_int_equal(m->price.output_pusd, cases[i].output_pusd);
    }
    assert_null(view_model_find(view, SLICE("o"), SLICE("gpt-4o-of-mine"), 0));
}

static i128 price_of_output(const struct view *v)
{
    const struct spec_model *m = view_model_find(v, SLICE("p"), SLICE("m"), 0);

    assert_non_null(m);
    return m->price.output_pusd;
}

/* A request that has begun is bounded and settled by the prices of its own view. */
static void a_price_changes_while_requests_run(void **state)
{
    struct view *old;
    i128 was;

    (void)state;
    assert_int_equal(kit_put(&kit, KIND_PROVIDER, "p", "{\"dialect\":\"sim\"}"), 0);
    assert_int_equal(
        kit_put(&kit, KIND_MODEL, "p/m", "{\"input_usd_per_mtok\":1,\"output_usd_per_mtok\":2}"),
        0);
    assert_true(build());
    old = view_ref(view);
    was = price_of_output(old);
    assert_int_equal(
        kit_put(&kit, KIND_MODEL, "p/m", "{\"input_usd_per_mtok\":10,\"output_usd_per_mtok\":20}"),
        0);
    assert_true(build());
    assert_true(price_of_output(old) == was && price_of_output(view) == 10 * was);
    view_unref(old);
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(a_team_without_keys_makes_no_new_view),
        T(a_change_of_a_team_reaches_its_keys),
        T(a_team_is_there_with_its_first_key),
        T(an_older_view_does_not_change),
        T(dated_names_have_prices),
        T(a_price_changes_while_requests_run),
    };

    return cmocka_run_group_tests_name("view", tests, NULL, NULL);
}
