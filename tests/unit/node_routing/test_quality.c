/* The rules of strategy quality: the scale, verdicts, exploration and conversations. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/policy/routing/route_quality.h"
#include "raft/state/conditions/fsm_ranking.h"
#include "tests/unit/node_routing/ranking.h"
#include "tests/unit/node_routing/talk.h"

#define CONVERSATIONS 400

struct scene {
    struct talk t;
    struct ranking k;
    uint64_t requests;
};

static void put(struct scene *s, const char *listed, const char *settings)
{
    fixture_put(&s->t.w, KIND_ROUTE, "r", ranking_spec(&s->t.w.arena, listed, settings));
}

static int scene_init(void **state)
{
    static struct scene s;

    talk_init(&s.t);
    ranking_init(&s.k, &s.t.w);
    talk_begin(&s.t);
    put(&s, "cba", RANKING_DEFAULTS);
    *state = &s;
    return 0;
}

static int scene_deinit(void **state)
{
    struct scene *s = *state;

    ranking_deinit(&s->k);
    talk_deinit(&s->t);
    return 0;
}

/* Gives the listed target @i first @good scores of 1 and then @bad of 0, and reports the result. */
static void score(struct scene *s, size_t i, unsigned good, unsigned bad)
{
    for (unsigned n = 0; n < good + bad; n++) {
        ranking_score(&s->k, i, ++s->requests, n < good);
    }
    (void)ranking_decide(&s->k);
    ranking_commit(&s->k);
}

static const char *usual(struct scene *s)
{
    const char *plan;

    s->t.w.request.is_preview = true;
    plan = fixture_plan(&s->t.w, "r");
    s->t.w.request.is_preview = false;
    return plan;
}

static const struct spec_quality *settings_of(struct scene *s, const char *more)
{
    put(s, "cba", arena_printf(&s->t.w.arena, "\"score\":\"s\",\"teams\":[\"t\"],%s", more));
    return &view_route_find(s->t.w.view, SLICE("r"))->spec.quality;
}

/* Returns the scaled value, or -1. */
static double scaled(const struct spec_quality *q, const char *type, const char *value,
                     const char *number)
{
    double v;

    return quality_scale(q, slice_str(type), slice_str(value), slice_str(number), &v) ? v : -1;
}
#define assert_near(a, b) assert_float_equal(a, b, 1e-4)

static void values_are_scaled_or_invalid(void **state)
{
    const struct spec_quality *q = settings_of(*state, "\"floor\":0.8");

    assert_near(scaled(q, "NUMERIC", "2.5e-1", ""), 0.25);
    assert_near(scaled(q, "NUMERIC", "4", ""), -1);
    assert_near(scaled(q, "NUMERIC", "-0.1", ""), -1);
    assert_near(scaled(q, "NUMERIC", "1e400", ""), -1);
    assert_near(scaled(q, "BOOLEAN", "true", ""), 1);
    assert_near(scaled(q, "CATEGORICAL", "good", ""), -1);
    assert_near(scaled(q, "CATEGORICAL", "good", "0.5"), 0.5);
    q = settings_of(*state, "\"floor\":-0.5,\"min\":-1,\"max\":3,\"labels\":[\"Good\"]");
    assert_near(quality_floor(q), 0.125);
    assert_near(scaled(q, "NUMERIC", "1", ""), 0.5);
    assert_near(scaled(q, "BOOLEAN", "1", ""), 1);
    assert_near(scaled(q, "BOOLEAN", "0", ""), 0);
    assert_near(scaled(q, "CATEGORICAL", "good", "0"), 1);
    assert_near(scaled(q, "CATEGORICAL", "fair", "3"), 0);
    q = settings_of(*state, "\"ceiling\":0.1");
    assert_near(quality_floor(q), 0.9);
    assert_near(scaled(q, "BOOLEAN", "true", ""), 0);
    assert_near(quality_unscale(q, scaled(q, "NUMERIC", "0.3", "")), 0.3);
}

/* One-sided bounds at 97.5 % are those of the usual two-sided interval at 95 %. */
static void the_interval_is_wilsons(void **state)
{
    const struct spec_quality *q = settings_of(*state, "\"floor\":0.8,\"confidence\":\"97.5%\"");
    const struct quality_interval i =
        quality_interval(q, &(struct quality_target){.n = 100, .mean = 0.9});

    assert_near(i.low, 0.8256);
    assert_near(i.high, 0.9448);
}

static void impossible_settings_are_refused(void **state)
{
    static const char *const cases[][2] = {
        {"\"score\":\"s\",\"floor\":0.8", "quality.teams"},
        {"\"score\":\"s\",\"teams\":[\"t\"]", "either floor"},
        {RANKING_DEFAULTS ",\"ceiling\":0.2", "either floor"},
        {RANKING_DEFAULTS ",\"max\":0.8", "between min and max"},
        {RANKING_DEFAULTS ",\"min\":1", "above min"},
        {RANKING_DEFAULTS ",\"confidence\":0.95", "quality.confidence"},
        {RANKING_DEFAULTS ",\"exploration\":0", "quality.exploration"},
        {RANKING_DEFAULTS ",\"window\":10", "at most window"}};
    struct fixture *w = &((struct scene *)*state)->t.w;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_not_equal(
            kit_put(&w->kit, KIND_ROUTE, "x", ranking_spec(&w->arena, "ab", cases[i][0])), 0);
        assert_non_null(strstr(w->kit.res.err.text, cases[i][1]));
    }
}

static void a_verdict_stands_between_its_thresholds(void **state)
{
    struct scene *s = *state;

    assert_string_equal(usual(s), "cba");
    score(s, 2, 29, 0);
    assert_string_equal(usual(s), "cba");
    assert_non_null(strstr(s->t.w.plan.candidates[0].why, "listed order"));
    score(s, 1, 50, 0);
    assert_string_equal(usual(s), "bca");
    score(s, 2, 11, 0);
    assert_string_equal(usual(s), "abc");
    score(s, 2, 0, 10); /* Its average is exactly the floor. */
    assert_string_equal(usual(s), "abc");
    score(s, 2, 0, 1);
    assert_string_equal(usual(s), "bca");
    score(s, 2, 10, 0);
    assert_string_equal(usual(s), "bca");
    score(s, 2, 40, 0);
    assert_string_equal(usual(s), "abc");
}

static void without_an_adequate_target_the_clearly_best_leads(void **state)
{
    struct scene *s = *state;

    score(s, 0, 60, 40);
    assert_string_equal(usual(s), "bac");
    score(s, 1, 50, 50);
    score(s, 2, 58, 42);
    assert_string_equal(usual(s), "acb");
    score(s, 0, 50, 0);
    assert_string_equal(usual(s), "cab");
    assert_non_null(strstr(s->t.w.plan.candidates[0].why, "no target is good enough"));
}

static void a_cost_within_its_error_moves_nothing(void **state)
{
    const struct spec_quality *q = settings_of(*state, "\"floor\":0.8");
    const struct quality_state before = {.targets = {{.id = 2}}, .n = 1};

    for (int cost = 80; cost <= 90; cost += 10) {
        struct quality_state now = {.n = 3,
                                    .targets = {{0, 99, 1, INFINITY, .weight = 1},
                                                {1, 99, 1, cost, 5, .weight = 1},
                                                {2, 99, 1, 100, 5, .weight = 1}}};
        quality_decide(q, &before, &now);
        assert_int_equal(now.targets[0].id, cost == 80 ? 1 : 2);
        assert_int_equal(now.targets[2].id, 0);
    }
}

static void a_request_counts_once_and_old_ones_leave(void **state)
{
    struct quality_window w = {0};

    (void)state;
    for (uint64_t i = 5; i > 0; i--) {
        quality_window_add(&w, 3,
                           &(struct quality_sample){.request = i, .at_us = i, .scored_us = 9});
    }
    quality_window_add(&w, 3, &(struct quality_sample){4, .at_us = 4, .scored_us = 10, .value = 1});
    quality_window_add(&w, 3, &(struct quality_sample){5, .at_us = 5, .scored_us = 8, .value = 1});
    assert_int_equal(w.n, 3);
    assert_int_equal(w.v[0].request, 3);
    assert_near(quality_window_summarize(&w).value, 1.0 / 3);
    quality_window_clear(&w);
}

static void each_change_of_the_preferred_target_is_one_event(void **state)
{
    struct scene *s = *state;
    const uint64_t before = fsm_event_last(s->t.w.kit.f);
    struct event_view e;

    score(s, 0, 0, 0);
    score(s, 0, 50, 0);
    score(s, 2, 50, 0);
    score(s, 2, 5, 0);
    assert_int_equal(fsm_event_last(s->t.w.kit.f), before + 1);
    assert_true(fsm_event_next(s->t.w.kit.f, before, &e));
    assert_true(slice_eq(e.details, SLICE("{\"target\":\"a/m\",\"previous\":\"c/m\","
                                          "\"reason\":\"cheapest_adequate\"}")));
    kit_replay(&s->t.w.kit);
    assert_int_equal(kit_delete(&s->t.w.kit, KIND_ROUTE, "r"), 0);
    assert_int_equal(fsm_ranking(s->t.w.kit.f, SLICE("r")).n, 0);
}

static void the_ranking_outlasts_an_edit_but_not_another_score(void **state)
{
    struct scene *s = *state;

    score(s, 2, 50, 0);
    put(s, "dca", RANKING_DEFAULTS);
    assert_string_equal(usual(s), "acd");
    put(s, "dca", "\"score\":\"other\",\"teams\":[\"t\"],\"floor\":0.8");
    assert_string_equal(usual(s), "dca");
}

static enum quality_verdict verdict_after_edit(struct scene *s, const char *settings)
{
    const struct view_route *r;
    struct quality_state state;

    put(s, "cba", arena_printf(&s->t.w.arena, "\"score\":\"s\",\"teams\":[\"t\"],%s", settings));
    score(s, 2, 0, 0);
    r = view_route_find(s->t.w.view, SLICE("r"));
    quality_state_read(&r->spec.quality, fsm_ranking(s->t.w.kit.f, r->name), &state);
    return quality_find(&state, r->targets[2].hash)->verdict;
}

/* The average is 0.9, and its lower bound is 0.84. */
static void a_verdict_does_not_outlast_its_floor_or_confidence(void **state)
{
    struct scene *s = *state;

    score(s, 2, 90, 10);
    assert_int_equal(verdict_after_edit(s, "\"floor\":0.88"), QUALITY_UNDECIDED);
    assert_int_equal(verdict_after_edit(s, "\"floor\":0.95"), QUALITY_INADEQUATE);
    assert_int_equal(verdict_after_edit(s, "\"floor\":0.88"), QUALITY_UNDECIDED);
    assert_int_equal(verdict_after_edit(s, "\"floor\":0.8"), QUALITY_ADEQUATE);
    assert_int_equal(verdict_after_edit(s, "\"floor\":0.8,\"confidence\":99.9"), QUALITY_UNDECIDED);
}

static void a_damaged_report_is_read_in_full_or_not_at_all(void **state)
{
    struct scene *s = *state;
    const struct spec_quality *q = settings_of(s, "\"floor\":0.8");
    struct quality_state read;

    for (int i = 0; i < 2000; i++) {
        (void)ranking_decide(&s->k);
        s->k.report.p[rng_below(&s->t.w.rng, s->k.report.n)] = "09-.,[]\"x"[i % 9];
        quality_state_read(q, buf_slice(&s->k.report), &read);
        for (size_t k = 0; k < read.n; k++) {
            assert_true(read.targets[k].mean <= 1 && read.targets[k].verdict <= QUALITY_INADEQUATE);
        }
    }
}

static void conditions_weights_and_nested_routes_apply(void **state)
{
    struct scene *s = *state;
    struct fixture *w = &s->t.w;
    unsigned explored = 0;

    fixture_put(w, KIND_ROUTE, "inner", ranking_spec(&w->arena, "cd", RANKING_DEFAULTS));
    fixture_put(w, KIND_ROUTE, "r",
                "{\"strategy\":\"quality\",\"quality\":{" RANKING_DEFAULTS "},\"targets\":["
                "{\"provider\":\"a\",\"model\":\"m\",\"weight\":0},{\"route\":\"inner\"},"
                "{\"provider\":\"b\",\"model\":\"m\",\"when\":{\"user\":\"ann\"}}]}");
    assert_string_equal(usual(s), "cda");
    assert_true(slice_eq(route_quality_marks(&w->plan.candidates[0], &w->arena),
                         SLICE("[\"inner > c/m\",\"r > route inner\"]")));
    w->facts.user = SLICE("ann");
    w->request.sort = ROUTE_BY_COST; /* A client cannot choose a cheaper target. */
    for (int i = 0; i < 2000; i++) {
        const char first = fixture_plan(w, "r")[0];
        assert_int_not_equal(first, 'a');
        explored += first == 'b';
    }
    assert_in_range(explored, 150, 250);
}

/* Plans turn @turns of a conversation on another node each time. Returns the first provider. */
static char turn(struct scene *s, uint64_t conversation, uint64_t turns, size_t bytes)
{
    talk_begin(&s->t);
    for (uint64_t i = 0; i < turns; i++) {
        if (i > 0) {
            talk_say(&s->t, "assistant", i, bytes);
        }
        talk_say(&s->t, "user", conversation * 100 + i, bytes);
    }
    s->t.w.chat.body_bytes = s->t.body.n;
    return talk_plan(&s->t, conversation + turns, "r");
}

/* They begin too short for a prompt cache, and outgrow that. */
static void conversations_stay_when_the_preferred_target_changes(void **state)
{
    struct scene *s = *state;
    unsigned explored = 0, preferred = 0;
    char began[CONVERSATIONS];

    for (uint64_t i = 0; i < CONVERSATIONS; i++) {
        began[i] = turn(s, i, 1, 500);
        talk_served(&s->t, 0);
        explored += began[i] != 'c';
    }
    assert_in_range(explored, 20, 60);
    score(s, 2, 50, 0);
    for (uint64_t i = 0; i < CONVERSATIONS; i++) {
        for (uint64_t turns = 2; turns <= 4; turns++) {
            assert_int_equal(turn(s, i, turns, 500), began[i]);
            talk_served(&s->t, 0);
        }
        preferred += turn(s, CONVERSATIONS + i, 1, 500) == 'a';
    }
    assert_in_range(preferred, 340, 380);
}

static void a_conversation_stays_where_it_has_failed_over(void **state)
{
    struct scene *s = *state;
    char second;

    (void)turn(s, 1, 1, 10);
    second = s->t.w.plan.candidates[1].provider->name.p[0];
    talk_served(&s->t, 1);
    assert_int_equal(turn(s, 1, 2, 10), second);
}

static void a_repeated_question_is_explored_and_follows_the_ranking(void **state)
{
    struct scene *s = *state;

    for (int round = 0; round < 2; round++) {
        unsigned preferred = 0;
        for (int i = 0; i < 1000; i++) {
            preferred += turn(s, 1, 1, 10) == (round == 0 ? 'c' : 'a');
            talk_served(&s->t, 0);
        }
        assert_in_range(preferred, 860, 940);
        score(s, 2, 50, 0);
    }
}

static struct slice trace_of(void *talk)
{
    struct scene *s = CONTAINER_OF(talk, struct scene, t);

    return slice_of((const char *)&s->requests, sizeof s->requests);
}

static void the_calls_of_a_trace_share_their_target(void **state)
{
    struct scene *s = *state;
    unsigned explored = 0;

    s->t.w.request.trace = trace_of;
    for (s->requests = 0; s->requests < CONVERSATIONS; s->requests++) {
        const char first = turn(s, 2 * s->requests, 1, 10);
        assert_int_equal(turn(s, 2 * s->requests + 1, 1, 10), first);
        explored += first != 'c';
    }
    assert_in_range(explored, 20, 60);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, scene_init, scene_deinit)
    const struct CMUnitTest tests[] = {
        TEST(values_are_scaled_or_invalid),
        TEST(the_interval_is_wilsons),
        TEST(impossible_settings_are_refused),
        TEST(a_verdict_stands_between_its_thresholds),
        TEST(without_an_adequate_target_the_clearly_best_leads),
        TEST(a_cost_within_its_error_moves_nothing),
        TEST(a_request_counts_once_and_old_ones_leave),
        TEST(each_change_of_the_preferred_target_is_one_event),
        TEST(the_ranking_outlasts_an_edit_but_not_another_score),
        TEST(a_verdict_does_not_outlast_its_floor_or_confidence),
        TEST(a_damaged_report_is_read_in_full_or_not_at_all),
        TEST(conditions_weights_and_nested_routes_apply),
        TEST(conversations_stay_when_the_preferred_target_changes),
        TEST(a_conversation_stays_where_it_has_failed_over),
        TEST(a_repeated_question_is_explored_and_follows_the_ranking),
        TEST(the_calls_of_a_trace_share_their_target),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
