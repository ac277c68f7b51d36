/* Every state of three candidates, against a table of what each state allows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/lang.h"
#include "node/policy/routing/schedule.h"

#define S   1000000ull
#define NOW (1000 * S)
#define N   3

#define BLOCKED(why, s) .standing = CANDIDATE_BLOCKED, .block = BLOCK_##why, .ready_us = NOW + s * S

/* A lower rank is better. With a patience of 0, it is used only if it is ready. */
static const struct state {
    struct candidate is;
    int rank; /* -1: it never gets the request. */
    unsigned patience_s;
    bool is_retry;
} states[] = {
    {{.standing = CANDIDATE_OPEN}, 0, 0, false},
    {{BLOCKED(PAUSE, 2)}, 0, 30, false},
    {{BLOCKED(PAUSE, 20)}, 0, 30, false},
    {{BLOCKED(PAUSE, 50)}, 0, 30, false},
    {{BLOCKED(PAUSE, 50), .queue_us = 60 * S}, 0, 60, false},
    {{BLOCKED(PAUSE, 2), .is_tried = true}, 0, 30, true},
    {{BLOCKED(PAUSE, 20), .is_tried = true, .queue_us = 60 * S}, 0, 60, false},
    {{BLOCKED(CROWD, 1)}, 0, 30, false},
    {{BLOCKED(SPILL, 0)}, 1, 0, false},
    {{.standing = CANDIDATE_OPEN, .is_out = true}, 2, 0, false},
    {{BLOCKED(PAUSE, 2), .is_out = true}, 2, 30, false},
    {{BLOCKED(BACKOFF, 0), .is_tried = true}, 3, 30, true},
    {{BLOCKED(BACKOFF, 1), .is_tried = true}, 3, 30, true},
    {{BLOCKED(BACKOFF, 40), .is_tried = true}, 3, 30, true},
    {{BLOCKED(LOST, 0), .is_tried = true}, 3, 0, true},
    {{BLOCKED(PERMIT, 0)}, 3, 0, false},
    {{BLOCKED(PERMIT, 2)}, 3, 0, false},
    {{.standing = CANDIDATE_OPEN, .is_out = true, .has_failing_probes = true}, 4, 0, false},
    {{BLOCKED(BACKOFF, 1), .is_tried = true, .is_out = true}, 5, 30, true},
    {{BLOCKED(MONEY, 0), .refused_after = 1}, -1, 0, false},
    {{.standing = CANDIDATE_CLOSED, .is_tried = true}, -1, 0, false},
    {{.standing = CANDIDATE_IF_TOO_LONG}, -1, 0, false}};

static const struct circumstances {
    unsigned n_retries, waited_s, leaves_s, usual_s;
} circumstances[] = {{}, {.n_retries = 2}, {.waited_s = 29}, {.leaves_s = 25, .usual_s = 10}};

struct world {
    struct candidate candidates[N];
    struct route_plan plan;
    struct schedule s;
    const struct state *states[N];
    const struct circumstances *when;
};

static void world_init(struct world *w, size_t number)
{
    static const struct view_provider providers[N] = {
        {.name = SLICE_INIT("a")}, {.name = SLICE_INIT("b")}, {.name = SLICE_INIT("c")}};
    static const struct view_route route = {.spec.last_retries = -1};
    static struct extra_calls extra;

    memset(w, 0, sizeof *w);
    w->when = &circumstances[number % countof(circumstances)];
    number /= countof(circumstances);
    for (size_t i = 0; i < N; i++, number /= countof(states)) {
        struct candidate *c = &w->candidates[i];

        w->states[i] = &states[number % countof(states)];
        *c = w->states[i]->is;
        c->provider = &providers[i];
        c->route = &route;
        c->group = (uint16_t)i;
        c->affords_retry = true;
        c->usual_us = w->when->usual_s * S;
    }
    w->plan = (struct route_plan){.candidates = w->candidates, .n = N};
    w->s =
        (struct schedule){.plan = &w->plan,
                          .extra = &extra,
                          .leaves_us = w->when->leaves_s ? NOW + w->when->leaves_s * S : UINT64_MAX,
                          .n_retries = w->when->n_retries,
                          .n_failures = 1,
                          .affords_move = true,
                          .waited_us = w->when->waited_s * S};
}

#define WORLDS (countof(circumstances) * countof(states) * countof(states) * countof(states))

/* Returns in how many seconds the candidate @i can be called, or -1 if it cannot be used. */
static int ready_s(const struct world *w, size_t i)
{
    const struct state *x = w->states[i];
    const unsigned s = x->is.ready_us > NOW ? (unsigned)((x->is.ready_us - NOW) / S) : 0;
    unsigned patience_s = x->patience_s == 30 ? 30 - w->when->waited_s : x->patience_s;

    if (w->when->leaves_s != 0) {
        patience_s = MIN(patience_s, w->when->leaves_s - w->when->usual_s);
    }
    return x->rank < 0 || (x->is_retry && w->when->n_retries == 2) || s > patience_s ? -1 : (int)s;
}

static void no_request_fails_or_waits_without_need(void **state)
{
    unsigned n_moves[3] = {};

    (void)state;
    for (size_t number = 0; number < WORLDS; number++) {
        struct world w, before;
        struct schedule_move m;
        bool has_queue = false;
        size_t to;

        world_init(&w, number);
        memcpy(&before, &w, sizeof w);
        m = schedule_next(&w.s, &(struct schedule_calls){}, NOW);
        assert_memory_equal(&before, &w, sizeof w);
        n_moves[m.kind]++;
        if (m.kind == SCHEDULE_FAIL) {
            assert_true(ready_s(&w, 0) < 0 && ready_s(&w, 1) < 0 && ready_s(&w, 2) < 0);
            continue;
        }
        to = (size_t)(m.to - w.candidates);
        assert_true(ready_s(&w, to) >= 0);
        assert_int_equal(m.kind, ready_s(&w, to) > 0 ? SCHEDULE_WAIT : SCHEDULE_SEND);
        assert_int_equal(m.until_us, NOW + (unsigned)ready_s(&w, to) * S);
        for (size_t i = 0; i < N; i++) {
            has_queue |= w.candidates[i].queue_us > 0 && ready_s(&w, i) >= 0;
        }
        for (size_t i = 0; i < N; i++) {
            const int sooner_s = ready_s(&w, to) - ready_s(&w, i);

            if (ready_s(&w, i) < 0) {
                continue;
            }
            /* Only a better one is worth waiting for, and only briefly or in its queue. */
            assert_true(sooner_s <= 0 || w.states[to]->rank < w.states[i]->rank);
            assert_true(sooner_s <= 5 || has_queue);
            assert_true(w.states[i]->rank >= w.states[to]->rank ||
                        (sooner_s < 0 && ready_s(&w, i) > 5 && w.candidates[i].queue_us == 0));
        }
    }
    assert_true(n_moves[SCHEDULE_FAIL] > 0 && n_moves[SCHEDULE_SEND] > 0 &&
                n_moves[SCHEDULE_WAIT] > 0);
}

static void a_content_block_closes_them_all(void **state)
{
    (void)state;
    for (size_t number = 0; number < WORLDS; number++) {
        struct world w;

        world_init(&w, number);
        w.s.current = &w.candidates[number % N];
        w.s.current->standing = CANDIDATE_RUNNING;
        schedule_close(&w.s);
        schedule_on_failure(&w.s, BLOCK_BACKOFF, 0, NOW);
        for (size_t i = 0; i < N; i++) {
            assert_int_equal(w.candidates[i].standing, CANDIDATE_CLOSED);
        }
        assert_int_equal(schedule_next(&w.s, &(struct schedule_calls){}, NOW + 100 * S).kind,
                         SCHEDULE_FAIL);
    }
}

/* Whatever comes of each call, a request ends within its queue, its patience and its tries. */
static void every_request_ends(void **state)
{
    static const enum candidate_block outcomes[] = {BLOCK_PAUSE, BLOCK_BACKOFF, BLOCK_LOST,
                                                    BLOCK_PERMIT, BLOCK_NEVER};
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (size_t number = 0; number < WORLDS; number++) {
        uint64_t now_us = NOW;
        struct schedule_move m;
        struct world w;

        world_init(&w, number);
        while ((m = schedule_next(&w.s, &(struct schedule_calls){}, now_us)).kind !=
               SCHEDULE_FAIL) {
            const enum candidate_block why = outcomes[rng_below(&rng, countof(outcomes))];

            schedule_commit(&w.s, &m, &rng, now_us);
            if (m.kind == SCHEDULE_WAIT) {
                assert_true(m.until_us > now_us && m.until_us <= m.last_us);
                now_us = m.until_us;
            } else {
                now_us += S / 10;
                (why == BLOCK_PERMIT ? schedule_on_refusal : schedule_on_failure)(&w.s, why, S,
                                                                                  now_us);
            }
            assert_true(now_us < NOW + 95 * S && w.s.n_retries <= 2);
        }
    }
}

/* --- beside an open call --- */

/* The first candidate has a call that is late after 10 s. The others are open. */
static struct schedule_calls world_with_call(struct world *w, unsigned age_s)
{
    world_init(w, 0);
    w->s.current = w->candidates;
    w->candidates[0].standing = CANDIDATE_RUNNING;
    w->candidates[0].is_tried = w->candidates[1].is_other = w->candidates[2].is_other = true;
    return (struct schedule_calls){.latest = {.phase = SCHEDULE_SENT,
                                              .sent_us = NOW - age_s * S,
                                              .target = {.p99_us = 5 * S,
                                                         .late_us = 10 * S,
                                                         .early_us = 3 * S,
                                                         .n_samples = 100}},
                                   .n_races = 2};
}

/* Returns the candidate that gets the request, or -1 if it waits. */
static int next_of(const struct world *w, const struct schedule_calls *open)
{
    const struct schedule_move m = schedule_next(&w->s, open, NOW);

    assert_int_not_equal(m.kind, SCHEDULE_FAIL);
    return m.kind == SCHEDULE_SEND ? (int)(m.to - w->candidates) : -1;
}

#define NEXT(expected, age_s, ...)                               \
    do {                                                         \
        struct world w;                                          \
        struct schedule_calls open = world_with_call(&w, age_s); \
        (void)(__VA_ARGS__);                                     \
        assert_int_equal(next_of(&w, &open), expected);          \
    } while (0)
#define DECLARES(n) (w.s.timeout_us = n * S, w.s.leaves_us = open.latest.sent_us + n * S)
#define IS_RACED (open.first = open.latest, open.n_raced = 1, open.latest.phase = SCHEDULE_NO_CALL)

static void another_model_answers_only_on_evidence(void **state)
{
    (void)state;
    NEXT(-1, 199, 0);
    NEXT(1, 200, open.n_races = 0);
    NEXT(-1, 39, DECLARES(60));
    NEXT(1, 40, DECLARES(60));
    NEXT(-1, 9, DECLARES(9)); /* It is not late. */
    NEXT(1, 200, DECLARES(600));
    NEXT(1, 40, DECLARES(60), open.latest.target = (struct target_health){.late_us = 240 * S});
    NEXT(1, 3, open.latest.target.is_suspect = true);
    NEXT(1, 10, open.races_any = true);
    NEXT(-1, 9, w.candidates[2].is_other = false);
    NEXT(2, 10, w.candidates[2].is_other = false);
    NEXT(-1, 10, w.candidates[2].is_other = false, open.n_races = 0);
    /* The other host has failed, and the first call is still only slow. */
    NEXT(-1, 20, IS_RACED);
    NEXT(1, 200, IS_RACED);
    NEXT(1, 20, IS_RACED, open.first.target.is_suspect = true);
}

static void a_line_is_left_only_for_a_better_target(void **state)
{
    (void)state;
    NEXT(-1, 50, open.latest.phase = SCHEDULE_FOR_MONEY);
    NEXT(-1, 50, open.latest.phase = SCHEDULE_FOR_PERMIT);
    NEXT(1, 0, open.latest.phase = SCHEDULE_FOR_PERMIT, open.latest.is_last = true);
    NEXT(1, 0, open.latest.phase = SCHEDULE_FOR_MONEY, open.latest.target.is_out = true);
    NEXT(-1, 0, open.latest.phase = SCHEDULE_FOR_MONEY, open.latest.target.is_out = true,
         w.candidates[1].is_out = w.candidates[2].is_out = true);
    NEXT(2, 0, open.latest.phase = SCHEDULE_FOR_MONEY, open.latest.target.is_out = true,
         w.candidates[1].standing = CANDIDATE_BLOCKED, w.candidates[1].block = BLOCK_PERMIT,
         w.candidates[1].refused_after = 1,
         w.candidates[2].is_tried = w.candidates[2].is_paid = true,
         w.candidates[2].standing = CANDIDATE_BLOCKED, w.candidates[2].block = BLOCK_BACKOFF);
}

static void what_has_refused_a_race_is_asked_again_when_the_call_fails(void **state)
{
    (void)state;
    for (enum candidate_block why = BLOCK_PERMIT; why <= BLOCK_MONEY; why++) {
        struct schedule_move m = {.kind = SCHEDULE_SEND, .price = EXTRA_NONE};
        struct world w;

        (void)world_with_call(&w, 20);
        w.plan.n = 2;
        m.to = &w.candidates[1];
        schedule_commit(&w.s, &m, NULL, NOW);
        schedule_on_refusal(&w.s, why, 0, NOW);
        schedule_on_race_end(&w.s, w.candidates);
        schedule_on_failure(&w.s, BLOCK_NEVER, 0, NOW);
        assert_int_equal(next_of(&w, &(struct schedule_calls){}), 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_request_fails_or_waits_without_need),
        cmocka_unit_test(a_content_block_closes_them_all),
        cmocka_unit_test(every_request_ends),
        cmocka_unit_test(another_model_answers_only_on_evidence),
        cmocka_unit_test(a_line_is_left_only_for_a_better_target),
        cmocka_unit_test(what_has_refused_a_race_is_asked_again_when_the_call_fails),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
