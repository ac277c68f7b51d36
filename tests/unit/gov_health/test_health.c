/* How a node's requests see providers, and which way they are sent. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/gov/health/blame.h"
#include "node/gov/health/share.h"
#include "node/gov/health/usual_share.h"
#include "node/gov/health/watch.h"
#include "node/policy/routing/route.h"

#define SECOND 1000000ull
#define P      SLICE("p")
#define M      SLICE("m")
#define NOW    (100 * SECOND)
#define CALL   ((struct health_scope){.team = 1})

static enum health_way way(struct health_record *r, uint64_t now_us)
{
    return health_ask(r, CALL, false, now_us).way;
}

static void feed(struct health_record *r, struct health_event e, uint64_t now_us)
{
    e.of = e.of.team + e.of.credential + e.of.class != 0 ? e.of : CALL;
    e.now_us = now_us;
    e.sent_us = e.sent_us != 0 ? e.sent_us : now_us;
    health_feed(r, e);
}

static void eject(struct health_record *r, uint64_t now_us)
{
    for (int i = 0; i < 5; i++) {
        feed(r, (struct health_event){HEALTH_STRIKE, .cause = INCIDENT_ERRORS, .is_nobodys = true},
             now_us);
    }
}

static void pause_for(struct health_record *r, uint64_t us, uint64_t now_us)
{
    feed(r,
         (struct health_event){HEALTH_PAUSE, HEALTH_WHOLE, INCIDENT_RATE_LIMITED, .pause_us = us,
                               .is_exact = true},
         now_us);
}

static void test_a_probe_and_two_trials_bring_a_target_back(void **state)
{
    struct health *h = health_new();
    struct health_record *r = health_find(h, P, M, true);
    uint64_t now = NOW;

    (void)state;
    eject(r, now);
    for (uint64_t s = 2; s <= 16; s *= 2) { /* Each relapse doubles the wait. */
        assert_int_equal(health_probe_order(r, CALL, 0, now + s * SECOND - 1).need,
                         HEALTH_NO_PROBE);
        now += s * SECOND;
        assert_true(health_probe_order(r, CALL, 0, now).is_recovery);
        assert_false(health_claim(r, CALL, false, now));
        feed(r, (struct health_event){.input = HEALTH_PROBE_PASSED}, now);
        assert_true(health_claim(r, CALL, false, now));
        assert_false(health_claim(r, CALL, false, now));
        feed(r, (struct health_event){.input = HEALTH_TRIAL_UNSENT}, now);
        assert_true(health_claim(r, CALL, false, now));
        feed(r, (struct health_event){.input = HEALTH_ANSWER}, now);
        assert_int_equal(way(r, now), HEALTH_ILL);
        feed(
            r,
            (struct health_event){s < 16 ? HEALTH_STRIKE : HEALTH_ANSWER, .cause = INCIDENT_ERRORS},
            now);
    }
    assert_int_equal(way(r, now), HEALTH_FINE);
    for (int i = 0; i < 8; i++) { /* Calls that were lost in the outage end only now. */
        feed(r,
             (struct health_event){HEALTH_STRIKE, .cause = INCIDENT_CUT, .sent_us = NOW,
                                   .is_lost = true, .is_nobodys = true},
             now);
    }
    assert_int_equal(way(r, now), HEALTH_FINE);
    for (int i = 0; i < 8; i++) {
        feed(r, (struct health_event){.input = HEALTH_ANSWER}, now + 60 * SECOND);
    }
    assert_false(atomic_load(&r->is_uneasy));
    health_free(h);
}

static void test_what_nothing_confirms_ends(void **state)
{
    struct health *h = health_new();
    struct health_record *r = health_find(h, P, M, true);

    (void)state;
    eject(r, NOW);
    feed(r, (struct health_event){.input = HEALTH_TICK}, NOW + 599 * SECOND);
    assert_int_equal(way(r, NOW + 599 * SECOND), HEALTH_ILL);
    feed(r, (struct health_event){.input = HEALTH_TICK}, NOW + 600 * SECOND);
    assert_false(atomic_load(&r->is_uneasy));
    health_free(h);
}

static void test_a_burst_of_hangs_moves_a_team_only_if_it_has_two_credentials(void **state)
{
    struct health *h = health_new();
    struct health_record *r = health_find(h, P, M, true);
    struct health_event e = {
        HEALTH_STRIKE, {7, 1, 0}, INCIDENT_HANGING, .sent_us = NOW - 2 * SECOND, .is_lost = true};

    (void)state;
    atomic_store(&r->proven_us[0], NOW - SECOND);
    for (int i = 0; i < HEALTH_RESULTS; i++) {
        feed(r, e, NOW);
    }
    assert_int_equal(way(r, NOW), HEALTH_FINE);
    e.of.credential++;
    feed(r, e, NOW);
    assert_int_equal(way(r, NOW), HEALTH_DEGRADED);
    health_free(h);
}

static void test_a_credential_that_hangs_spares_its_target_and_its_teams(void **state)
{
    struct health *h = health_new();
    struct health_record *r = health_find(h, P, M, true);
    const struct health_scope good = {1, 1, 0}, bad = {2, 1, 0};

    (void)state;
    for (uint64_t i = 0; i < 4; i++) {
        feed(r, (struct health_event){HEALTH_STRIKE, bad, INCIDENT_HANGING, .is_lost = true}, NOW);
        feed(r, (struct health_event){HEALTH_ANSWER, .of = good}, NOW);
    }
    assert_int_equal(health_probe_order(r, CALL, 0, NOW).credential, bad.credential);
    feed(r,
         (struct health_event){HEALTH_PROBE_FAILED, bad, INCIDENT_SILENT, .is_lost = true,
                               .is_nobodys = true},
         NOW);
    assert_int_equal(health_ask_credential(r, bad.credential, NOW).way, HEALTH_DEGRADED);
    assert_int_equal(health_ask(r, good, false, NOW).way, HEALTH_FINE);
    assert_int_equal(way(r, NOW), HEALTH_FINE);
    health_free(h);
}

static void test_a_pause_ends_no_ejection(void **state)
{
    struct health *h = health_new();
    struct health_record *r = health_find(h, P, M, true);

    (void)state;
    pause_for(r, 20 * SECOND, NOW);
    assert_true(health_take_news(r));
    assert_false(health_ask(r, CALL, false, NOW).is_suspect);
    assert_int_equal(way(r, NOW + 20 * SECOND - 1), HEALTH_COOLING);
    assert_int_equal(way(r, NOW + 20 * SECOND), HEALTH_FINE);
    eject(r, NOW + SECOND);
    pause_for(r, 20 * SECOND, NOW + 2 * SECOND);
    assert_int_equal(way(r, NOW + 21 * SECOND), HEALTH_COOLING);
    assert_int_equal(way(r, NOW + 22 * SECOND), HEALTH_ILL);
    health_free(h);
}

/* One client's requests are too long for the provider's limit: it says 429 to each of them, and
 * takes those of all others. */
static void test_one_clients_429_do_not_stop_the_others(void **state)
{
    struct health *h = health_new();
    struct health_record *r = health_find(h, P, M, true);
    uint64_t now = NOW, refused = 0, asked = 0;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 3);
    for (int i = 0; i < 6000; i++, now += SECOND / 100) { /* A minute. */
        const bool was_paused = way(r, now) == HEALTH_COOLING;
        const bool sent = !was_paused || health_claim(r, CALL, false, now);

        if (rng_below(&rng, 10) == 0) {
            if (sent) {
                pause_for(r, 30 * SECOND, now);
            }
            continue;
        }
        asked++;
        refused += !sent;
        if (sent) {
            feed(r, (struct health_event){HEALTH_ANSWER, .was_paused = was_paused}, now);
        }
    }
    assert_in_range(refused * 100 / asked, 1, 15); /* A second of every ten or so. */
    for (int i = 0; i < 100; i++) {                /* It takes nothing from anybody. */
        pause_for(r, 30 * SECOND, now);
    }
    assert_int_equal(way(r, now), HEALTH_COOLING);
    health_free(h);
}

/* Each stream makes @bytes of output every @every_s, for a minute. Returns whether it is struck. */
static bool is_struck(struct health_record *r, uint64_t bytes, uint64_t every_s, uint64_t *now_us)
{
    struct health_watch w = {.record = r, .of = {0, 1, HEALTH_STREAMED}, .sent_us = *now_us};

    health_watch_on_output(&w, *now_us);
    for (uint64_t s = 1; s <= 60; s++) {
        *now_us += SECOND;
        (void)health_watch_on_tick(&w, bytes * (1 + s / every_s), *now_us);
    }
    health_watch_on_answer(&w, *now_us);
    health_watch_end(&w);
    return w.is_struck;
}

static void test_trickling_is_a_strike_and_usual_pauses_are_none(void **state)
{
    struct health *h = health_new();
    struct health_record *quick = health_find(h, P, M, true);
    struct health_record *thinker = health_find(h, P, SLICE("thinker"), true);
    uint64_t now = NOW;

    (void)state;
    for (int i = 0; i < 10; i++) {
        assert_false(is_struck(quick, 200, 1, &now));
        assert_false(is_struck(thinker, 200, 25, &now));
    }
    assert_true(is_struck(quick, 5, 1, &now));
    health_free(h);
}

/* The leader who told of it has died, and the next one knows nothing of that model. */
static void test_sums_grow_old(void **state)
{
    struct health *h = health_new();
    struct health_record *r = health_find(h, P, M, true);

    (void)state;
    atomic_store(&r->all_good, 7);
    atomic_store(&r->all_us, 100 * SECOND);
    assert_int_equal(health_sums(r, 110 * SECOND).good, 7);
    assert_int_equal(health_sums(r, 110 * SECOND + 1).good, 0);
    health_free(h);
}

/* To a node of feature level 13, the class 4 is the whole target, and higher ones mean nothing. */
static void test_classes_keep_their_numbers_between_nodes(void **state)
{
    (void)state;
    for (uint8_t class = 0; class <= HEALTH_ANY_CLASS; class ++) {
        struct health *from = health_new(), *to = health_new();
        struct health_record *r = health_find(from, P, M, true);
        struct health_report report = {.cells = &(struct health_cell){}};
        SCOPED(arena_deinit) struct arena a = {};

        health_feed(r, (struct health_event){HEALTH_EJECT,
                                             {.class = class},
                                             INCIDENT_STALLED,
                                             .now_us = NOW,
                                             .sent_us = NOW,
                                             .is_exact = true});
        health_say(r, false, NOW, &a, &report);
        assert_int_equal(report.n_moves, 1);
        assert_true(class == HEALTH_ANY_CLASS ? report.moves->class == 4
                    : class < HEALTH_HARD     ? report.moves->class == class
                                              : report.moves->class > 4);
        health_hear(to, &report, NOW);
        for (uint8_t call = 0; call < HEALTH_CLASSES; call++) {
            const struct health_scope of = {.team = 1, .class = call};

            assert_int_equal(health_of_target(health_find(to, P, M, false), of, false, NOW).is_out,
                             class == call || class == HEALTH_ANY_CLASS);
        }
        health_free(from);
        health_free(to);
    }
}

/* A call waits at the first of @nodes. Returns what that node then knows. */
static struct target_health ask_others(struct health *nodes[3], uint64_t now_us, size_t n_questions)
{
    struct health_record *r = health_find(nodes[0], P, M, true);
    struct health_watch w = {.record = r, .of = CALL, .sent_us = now_us - SECOND};
    SCOPED(arena_deinit) struct arena a = {};
    struct health_report question = {};

    (void)health_watch_on_tick(&w, 0, now_us);
    health_watch_end(&w);
    usual_share_ask(r, now_us, &a, &question);
    assert_int_equal(question.n_usuals, n_questions);
    for (size_t i = 1; i < 3; i++) {
        struct health_report answer = {}, none = {};

        usual_share_hear(nodes[i], &question, &a, &answer);
        usual_share_hear(nodes[0], &answer, &a, &none);
        assert_int_equal(none.n_usuals, 0);
    }
    return health_of_target(r, CALL, false, now_us);
}

static void test_nodes_share_few_times_and_count_each_once(void **state)
{
    struct health *nodes[] = {health_new(), health_new(), health_new()};
    struct usual *own = &health_find(nodes[0], P, M, true)->usual_first[0];
    struct target_health t;

    (void)state;
    assert_int_equal(ask_others(nodes, NOW, 1).late_us, 240 * SECOND);
    for (size_t i = 0; i < countof(nodes); i++) {
        usual_add(&health_find(nodes[i], P, M, true)->usual_first[0], (i + 1) * SECOND - 1);
    }
    assert_int_equal(ask_others(nodes, NOW + SECOND, 0).n_samples, 1);
    for (uint64_t s = 10; s <= 30; s += 10) {
        t = ask_others(nodes, NOW + s * SECOND, 1);
        assert_true(t.n_samples == 3 && t.p99_us == 3 * SECOND && t.late_us == 40 * SECOND);
    }
    for (int i = 0; i < USUAL_FEW; i++) {
        usual_add(own, SECOND - 1);
    }
    assert_int_equal(ask_others(nodes, NOW + 60 * SECOND, 0).late_us, 2 * SECOND);
    for (size_t i = 0; i < countof(nodes); i++) {
        health_free(nodes[i]);
    }
}

static void test_leaving_a_silent_call_asks_for_a_probe_and_is_no_strike(void **state)
{
    struct health *h = health_new();
    struct health_watch w = {health_find(h, P, M, true), CALL, NOW, .is_last = true};

    (void)state;
    assert_int_equal(health_watch_on_tick(&w, 0, NOW + 3 * SECOND), HEALTH_NO_PROBE);
    assert_int_equal(health_watch_last_need(&w, NOW + SECOND), HEALTH_NO_PROBE);
    assert_int_equal(health_watch_last_need(&w, NOW + 3 * SECOND), HEALTH_ROUTINE_PROBE);
    health_watch_on_left(&w, NOW + 500 * SECOND);
    assert_false(w.is_struck);
    health_watch_on_output(&w, NOW + 3 * SECOND);
    assert_int_equal(health_watch_last_need(&w, NOW + 9 * SECOND), HEALTH_NO_PROBE);
    health_free(h);
}

static void test_usual_wait_needs_no_probe_while_the_only_target_answers(void **state)
{
    struct health *h = health_new();
    struct health_record *r = health_find(h, P, M, true);
    struct health_watch earlier = {r, CALL, NOW - 6 * SECOND, .is_last = true};
    struct health_watch only = {r, CALL, NOW, .is_last = true};
    struct health_watch first = {r, CALL, NOW, .is_last = false};
    struct health_watch later = {r, CALL, NOW + 2 * SECOND, .is_last = true};

    (void)state;
    health_watch_on_output(&earlier, NOW + SECOND);
    health_watch_on_answer(&earlier, NOW + SECOND);
    assert_int_equal(health_watch_last_need(&only, NOW + 5 * SECOND), HEALTH_NO_PROBE);
    assert_int_equal(health_watch_last_need(&only, NOW + 60 * SECOND), HEALTH_URGENT_PROBE);
    assert_int_equal(health_watch_last_need(&first, NOW + 5 * SECOND), HEALTH_ROUTINE_PROBE);
    assert_int_equal(health_watch_last_need(&later, NOW + 7 * SECOND), HEALTH_ROUTINE_PROBE);
    usual_add(&r->usual_first[0], 20 * SECOND);
    assert_int_equal(health_watch_last_need(&only, NOW + 5 * SECOND), HEALTH_ROUTINE_PROBE);
    health_free(h);
}

/* --- routes --- */

static const struct view_provider providers[] = {
    {.name = {"a", 1}}, {.name = {"b", 1}}, {.name = {"c", 1}}};

static struct route_plan plan_of(struct candidate *c)
{
    for (size_t i = 0; i < 3; i++) {
        c[i] = (struct candidate){.provider = &providers[i], .model = M};
    }
    return (struct route_plan){.candidates = c, .n = 3};
}

static void assert_order(const struct route_plan *p, const char *names)
{
    char got[4] = "";

    for (size_t i = 0, n = 0; i < p->n; i++) {
        if (p->candidates[i].standing == CANDIDATE_OPEN) {
            got[n++] = p->candidates[i].provider->name.p[0];
        }
    }
    assert_string_equal(got, names);
}

static struct route_plan plan_at(struct health *h, struct candidate *space, uint64_t now_us)
{
    struct route_plan p = plan_of(space);

    p.caller = CALL.team;
    route_by_health(&p, h, now_us);
    return p;
}

static void test_who_answers_comes_first(void **state)
{
    struct health *h = health_new();
    struct health_record *a = health_find(h, SLICE("a"), M, true);
    struct health_record *b = health_find(h, SLICE("b"), M, true);
    const uint64_t now = NOW + 2 * SECOND;
    struct candidate space[3];
    struct route_plan p;

    (void)state;
    eject(a, NOW);
    p = plan_at(h, space, NOW);
    assert_order(&p, "bca");
    assert_int_equal(p.retries_max, 0);
    feed(a, (struct health_event){.input = HEALTH_PROBE_UNCLEAR}, now);
    p = plan_at(h, space, now); /* One request finds out, and may fall back without retries. */
    assert_order(&p, "abc");
    assert_int_equal(p.retries_max, 1);
    pause_for(b, SECOND, now); /* It takes nothing: it is not asked. */
    p = plan_at(h, space, now);
    assert_order(&p, "ca");
    eject(b, now);
    eject(health_find(h, SLICE("c"), M, true), now);
    p = plan_at(h, space, now + SECOND);
    assert_order(&p, "abc"); /* All are out: as if none were. */
    health_free(h);
}

static void test_all_want_a_pause(void **state)
{
    struct health *h = health_new();
    struct candidate space[3];
    struct route_plan p;

    (void)state;
    for (size_t i = 0; i < 3; i++) {
        pause_for(health_find(h, providers[i].name, M, true), (9 - 2 * i) * SECOND, NOW);
    }
    p = plan_at(h, space, NOW);
    assert_order(&p, "");
    assert_int_equal(p.candidates[2].ready_us, NOW + 5 * SECOND);
    for (size_t i = 0; i < 4; i++) { /* A second later each is asked by one. */
        p = plan_at(h, space, NOW + SECOND);
        assert_order(&p, (const char *[]){"a", "b", "c", ""}[i]);
    }
    health_free(h);
}

/* --- threads --- */

#define CELLS 500

static void *finds(void *arg)
{
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < CELLS; i++) {
            char name[8];
            int n = snprintf(name, sizeof name, "m%d", i);
            struct health_record *r = health_find(arg, P, slice_of(name, (size_t)n), true);
            atomic_fetch_add(&r->good, 1);
        }
    }
    return NULL;
}

static void test_threads_share_one_record_a_model(void **state)
{
    struct health *h = health_new();
    struct health_record *r;
    pthread_t threads[4];
    unsigned n = 0;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(threads); i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, finds, h), 0);
    }
    for (size_t i = 0; i < ARRAY_LEN(threads); i++) {
        (void)pthread_join(threads[i], NULL);
    }
    for (size_t i = 0; (r = health_next(h, &i)) != NULL; n++) {
        assert_int_equal(atomic_load(&r->good), 2 * ARRAY_LEN(threads));
    }
    assert_int_equal(n, CELLS);
    assert_int_equal(atomic_load(&h->n), CELLS);
    health_free(h);
}

static void test_there_is_an_end_to_records(void **state)
{
    struct health *h = health_new();
    char name[16];

    (void)state;
    for (int i = 0; i < HEALTH_CELLS_MAX; i++) {
        int n = snprintf(name, sizeof name, "m%d", i);
        assert_non_null(health_find(h, P, slice_of(name, (size_t)n), true));
    }
    assert_null(health_find(h, P, SLICE("one more"), true));
    health_free(h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_probe_and_two_trials_bring_a_target_back),
        cmocka_unit_test(test_what_nothing_confirms_ends),
        cmocka_unit_test(test_a_burst_of_hangs_moves_a_team_only_if_it_has_two_credentials),
        cmocka_unit_test(test_a_credential_that_hangs_spares_its_target_and_its_teams),
        cmocka_unit_test(test_a_pause_ends_no_ejection),
        cmocka_unit_test(test_one_clients_429_do_not_stop_the_others),
        cmocka_unit_test(test_trickling_is_a_strike_and_usual_pauses_are_none),
        cmocka_unit_test(test_sums_grow_old),
        cmocka_unit_test(test_classes_keep_their_numbers_between_nodes),
        cmocka_unit_test(test_nodes_share_few_times_and_count_each_once),
        cmocka_unit_test(test_leaving_a_silent_call_asks_for_a_probe_and_is_no_strike),
        cmocka_unit_test(test_usual_wait_needs_no_probe_while_the_only_target_answers),
        cmocka_unit_test(test_who_answers_comes_first),
        cmocka_unit_test(test_all_want_a_pause),
        cmocka_unit_test(test_threads_share_one_record_a_model),
        cmocka_unit_test(test_there_is_an_end_to_records),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
