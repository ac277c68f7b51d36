/* Who may answer a request: trees of routes, conditions, regions, and what teams require. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "tests/unit/node_routing/ways.h"

#define T(p)          "{\"provider\":\"" p "\",\"model\":\"m\"}"
#define T_AND(p, and) "{\"provider\":\"" p "\",\"model\":\"m\"," and "}"
#define ROUTE(list)   "{\"strategy\":\"priority\",\"targets\":[" list "]}"

static struct ways w;

static int setup(void **state)
{
    (void)state;
    ways_init(&w, 1);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    ways_deinit(&w);
    return 0;
}

static void a_route_in_a_route_stands_where_it_is_named(void **state)
{
    (void)state;
    ways_put(&w, KIND_ROUTE, "inner",
             "{\"strategy\":\"priority\",\"targets\":[" T("b") "," T(
                 "c") "],"
                      "\"timeouts\":{\"idle\":\"2s\"}}");
    ways_put(&w, KIND_ROUTE, "outer",
             "{\"strategy\":\"priority\",\"targets\":[{\"route\":\"inner\"}," T(
                 "a") "],"
                      "\"fallbacks\":[" T("c") "," T("b") "],\"timeouts\":{\"connect\":\"1s\"}}");
    assert_string_equal(ways_ask(&w, "outer"), "bcacb");
    assert_int_equal(route_timeouts(&w.plan, &w.plan.candidates[0]).idle_ms, 2000);
    assert_int_equal(route_timeouts(&w.plan, &w.plan.candidates[0]).connect_ms, 1000);
    assert_int_equal(route_timeouts(&w.plan, &w.plan.candidates[2]).idle_ms, 0);
    atomic_store(&ways_record(&w, "b")->gate, HEALTH_OPEN);
    atomic_store(&w.health->led, true);
    assert_string_equal(ways_ask(&w, "outer"), "cacbb"); /* Who fails is asked last. */
}

static void conditions_choose_between_targets(void **state)
{
    struct spec_kv tag = {SLICE("tier"), SLICE("gold-2")};

    (void)state;
    ways_put(&w, KIND_ROUTE, "r",
             ROUTE(T_AND("a", "\"when\":{\"tag.tier\":\"gold*\"}") "," T_AND(
                 "b", "\"when\":{\"prompt_above\":2000,\"tools\":false}") "," T("c")));
    assert_string_equal(ways_ask(&w, "r"), "c");
    w.facts.tags = &tag;
    w.facts.n_tags = 1;
    assert_string_equal(ways_ask(&w, "r"), "ac");
    w.chat.body_bytes = 9000;
    assert_string_equal(ways_ask(&w, "r"), "abc");
    w.chat.n_tools = 1;
    assert_string_equal(ways_ask(&w, "r"), "ac");
    ways_put(&w, KIND_ROUTE, "r", ROUTE(T_AND("a", "\"when\":{\"team\":\"other\"}")));
    assert_string_equal(ways_ask(&w, "r"), "");
    assert_int_equal(w.plan.unmet.n, 0);
}

static void hours_are_by_the_clock_of_their_zone(void **state)
{
    static const struct {
        int64_t unix_s;
        const char *who;
    } at[] = {
        {1767607200, "ac"}, /* Monday 2026-01-05 10:00 UTC: 11:00 in Paris. */
        {1767634200, "bc"}, /* 17:30 UTC, 18:30 there. */
        {1767592800, "bc"}, /* 06:00 UTC. */
        {1767520800, "c"},  /* Sunday at noon there. */
    };

    (void)state;
    ways_put(
        &w, KIND_ROUTE, "r",
        ROUTE(T_AND("a",
                    "\"when\":{\"hours\":\"08:00-18:00\",\"days\":\"mon-fri\","
                    "\"tz\":\"Europe/Paris\"}") "," T_AND("b",
                                                          "\"when\":{\"hours\":\"18:00-08:00\","
                                                          "\"days\":\"mon-fri\","
                                                          "\"tz\":\"Europe/Paris\"}") "," T("c")));
    for (size_t i = 0; i < ARRAY_LEN(at); i++) {
        w.ask.wall_ms = at[i].unix_s * 1000;
        assert_string_equal(ways_ask(&w, "r"), at[i].who);
    }
}

static void the_own_region_comes_first_while_it_is_well(void **state)
{
    (void)state;
    ways_put(&w, KIND_ROUTE, "r",
             ROUTE(T_AND("a", "\"region\":\"us\"") "," T_AND("b", "\"region\":\"eu\"") "," T("c")));
    assert_string_equal(ways_ask(&w, "r"), "abc"); /* The node has none. */
    w.ask.region = SLICE("asia");
    assert_string_equal(ways_ask(&w, "r"), "cab"); /* Nothing is measured yet. */
    assert_true(w.health->distances.wanted);
    for (uint32_t i = 0; i < 2; i++) {
        w.health->distances.of[i].region = slice_hash(i == 0 ? SLICE("eu") : SLICE("us"), 0) | 1;
        w.health->distances.of[i].steps = 9 + 4 * i;
    }
    assert_string_equal(ways_ask(&w, "r"), "cba");
    w.ask.region = SLICE("eu");
    assert_string_equal(ways_ask(&w, "r"), "bca");
    atomic_store(&w.health->led, true);
    atomic_store(&ways_record(&w, "b")->gate, HEALTH_OPEN);
    assert_string_equal(ways_ask(&w, "r"), "cab");
}

static void what_a_team_requires_holds_for_all_who_answer(void **state)
{
    static struct slice region[] = {SLICE("region.us")};
    const struct spec_labels wish = {region, 1};

    (void)state;
    ways_put(
        &w, KIND_ROUTE, "r",
        "{\"strategy\":\"priority\",\"targets\":[" T("a") "," T_AND(
            "b", "\"labels\":[\"zdr\"],\"region\":\"eu-west\"") "],\"fallbacks\":[" T("c") "]}");
    ways_put(&w, KIND_TEAM, "t", "{\"require_targets\":[\"zdr\",\"region.eu-*\"]}");
    assert_string_equal(ways_ask(&w, "r"), "b");
    assert_string_equal(ways_ask(&w, "b/m"), ""); /* The provider by itself has no label. */
    assert_true(slice_eq(w.plan.unmet, SLICE("zdr")));
    ways_put(&w, KIND_PROVIDER, "c",
             "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1:22001\","
             "\"labels\":[\"zdr\"],\"region\":\"eu-north\"}");
    assert_string_equal(ways_ask(&w, "r"), "bc");
    w.ask.wants = &wish; /* A request narrows what its key allows. */
    assert_string_equal(ways_ask(&w, "r"), "");
    ways_put(&w, KIND_TEAM, "t", "{}");
    w.ask.wants = NULL;
    assert_string_equal(ways_ask(&w, "r"), "abc");
}

static void a_long_prompt_goes_where_it_fits(void **state)
{
    (void)state;
    ways_put(&w, KIND_ROUTE, "r", ROUTE(T("a") "," T("b") "," T("c")));
    ways_put(&w, KIND_MODEL, "a/m",
             "{\"input_usd_per_mtok\":1,\"output_usd_per_mtok\":1,\"max_input_tokens\":8000}");
    ways_put(&w, KIND_MODEL, "b/m",
             "{\"input_usd_per_mtok\":1,\"output_usd_per_mtok\":1,\"max_input_tokens\":90000}");
    assert_string_equal(ways_ask(&w, "r"), "abc");
    w.chat.body_bytes = 40000;
    assert_string_equal(ways_ask(&w, "r"), "bca");
    w.chat.body_bytes = 400000;
    assert_string_equal(ways_ask(&w, "r"), "cab");
    w.chat.media = true;
    assert_string_equal(ways_ask(&w, "r"), "abc");
}

static void prompts_that_begin_alike_go_to_the_same_cache(void **state)
{
    char text[6000], first[2] = {0};
    unsigned to_a = 0;

    (void)state;
    ways_put(&w, KIND_ROUTE, "r", "{\"sticky\":\"prefix\",\"targets\":[" T("a") "," T("b") "]}");
    for (int i = 0; i < 400; i++) { /* 40 beginnings, 10 ends each. */
        struct chunkq body;
        memset(text, 'x', sizeof text);
        text[100] = (char)(i / 10);
        text[5999] = (char)i;
        chunkq_init(&body);
        chunkq_add_copy(&body, text, sizeof text);
        w.ask.body = &body;
        first[1] = ways_ask(&w, "r")[0];
        first[0] = i % 10 == 0 ? first[1] : first[0];
        assert_int_equal(first[0], first[1]);
        to_a += first[1] == 'a';
        chunkq_deinit(&body);
    }
    w.ask.body = NULL;
    assert_in_range(to_a, 80, 320);
}

static void the_decision_is_told(void **state)
{
    struct route_notes notes = {.arena = &w.arena};

    (void)state;
    ways_put(&w, KIND_ROUTE, "r",
             ROUTE(T("a") "," T_AND("b", "\"when\":{\"tools\":true}") "," T("c")));
    w.ask.notes = &notes;
    assert_string_equal(ways_ask(&w, "r"), "ac");
    route_tell(&w.plan, &notes);
    assert_int_equal(notes.n, 3);
    assert_string_equal(notes.of[0].name, "a/m");
    assert_string_equal(notes.of[0].why, "1: by priority");
    assert_string_equal(notes.of[2].name, "b/m");
    assert_string_equal(notes.of[2].why, "not asked: when.tools");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_route_in_a_route_stands_where_it_is_named),
        TEST(conditions_choose_between_targets),
        TEST(hours_are_by_the_clock_of_their_zone),
        TEST(the_own_region_comes_first_while_it_is_well),
        TEST(what_a_team_requires_holds_for_all_who_answer),
        TEST(a_long_prompt_goes_where_it_fits),
        TEST(prompts_that_begin_alike_go_to_the_same_cache),
        TEST(the_decision_is_told),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
