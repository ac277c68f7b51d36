/* The leader's division of a pool with classes, and the messages that carry it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "raft/link/wire.h"
#include "raft/policy/permit_allot.h"

#define NODES 3

enum { PRODUCTION, WEB, BATCH, CLASSES };

struct pool {
    int64_t limit, window_ms;
    uint64_t now_ms;
    struct permit_pace pace;
    struct permit_demand nodes[NODES];
    struct permit_claim claims[NODES][CLASSES];
    struct permit_allotment allotments[NODES][PERMIT_CLASSES_MAX];
};

static void pool_init(struct pool *p, int64_t limit, int64_t production, int64_t batch)
{
    *p = (struct pool){.limit = limit, .now_ms = 1000000};
    for (size_t i = 0; i < NODES; i++) {
        const int64_t guaranteed[CLASSES] = {production, 0, batch};
        for (int c = 0; c < CLASSES; c++) {
            p->claims[i][c] = (struct permit_claim){.id = (uint64_t)c + 1,
                                                    .priority = 1 + 4 * c,
                                                    .guaranteed = guaranteed[c],
                                                    .unlent = 25,
                                                    .largest = 1};
        }
        p->nodes[i] = (struct permit_demand){
            .claims = p->claims[i], .n_claims = CLASSES, .allotments = p->allotments[i], .cap = -1};
    }
}

/* Each node holds what it uses. Returns what is left to nobody after the grants. */
static int64_t pool_decide(struct pool *p)
{
    struct permit_supply supply = {p->limit, p->limit, 0, p->window_ms};
    struct permit_demand *all[NODES];

    for (size_t i = 0; i < NODES; i++) {
        all[i] = &p->nodes[i];
        all[i]->wished_ms = p->now_ms;
        all[i]->grant = all[i]->has = 0;
        for (int c = 0; c < CLASSES; c++) {
            all[i]->has += p->claims[i][c].used;
        }
        supply.avail -= all[i]->has;
    }
    permit_allot(all, NODES, &supply, &p->pace, p->now_ms);
    for (size_t i = 0; i < NODES; i++) {
        supply.avail -= all[i]->grant;
    }
    return supply.avail;
}

static int64_t pool_allotted(const struct pool *p, int which)
{
    int64_t sum = 0;

    for (size_t i = 0; i < NODES; i++) {
        sum += p->allotments[i][which].allotted;
    }
    return sum;
}

static void pool_flood(struct pool *p, int which, int64_t used)
{
    for (size_t i = 0; i < NODES; i++) {
        p->claims[i][which].used = used;
        p->claims[i][which].need = 1000;
    }
}

static void test_borrowers_stop_on_all_nodes_while_a_guarantee_is_not_met(void **state)
{
    struct pool p;

    (void)state;
    pool_init(&p, 4, 2, 0);
    pool_flood(&p, BATCH, 1);
    assert_int_equal(pool_decide(&p), 1);
    assert_int_equal(pool_allotted(&p, BATCH), 3);
    p.claims[1][PRODUCTION].need = 2;
    assert_int_equal(pool_decide(&p), 0);
    assert_int_equal(p.nodes[1].grant, 1);
    assert_int_equal(p.allotments[1][PRODUCTION].assured, 2);
    assert_int_equal(pool_allotted(&p, BATCH), 0);
}

static void test_a_guarantee_comes_before_a_priority(void **state)
{
    struct pool p;

    (void)state;
    pool_init(&p, 100, 50, 20);
    for (int c = 0; c < CLASSES; c++) {
        pool_flood(&p, c, 0);
    }
    assert_int_equal(pool_decide(&p), 0);
    assert_int_equal(pool_allotted(&p, PRODUCTION), 80);
    assert_int_equal(pool_allotted(&p, WEB), 0);
    assert_int_equal(pool_allotted(&p, BATCH), 20);
}

static void test_nodes_take_turns_at_less_than_a_request_each(void **state)
{
    unsigned served = 0;
    struct pool p;

    (void)state;
    pool_init(&p, 600, 0, 0);
    pool_flood(&p, BATCH, 0);
    p.claims[0][BATCH].largest = 500;
    for (int turn = 0; turn < NODES; turn++, p.now_ms += 2000) {
        (void)pool_decide(&p);
        for (unsigned i = 0; i < NODES; i++) {
            served |= p.nodes[i].grant >= 500 ? 1u << i : 0;
        }
    }
    assert_int_equal(served, (1 << NODES) - 1);
}

static void test_a_rate_is_lent_evenly_over_its_window(void **state)
{
    struct pool p;

    (void)state;
    pool_init(&p, 1000, 800, 0);
    p.window_ms = 60000;
    p.pace.at_ms = p.now_ms;
    pool_flood(&p, BATCH, 0);
    for (int64_t second = 0; second <= 70; second++, p.now_ms += 1000) {
        (void)pool_decide(&p);
        assert_int_equal(pool_allotted(&p, BATCH), 200 + (second < 54 ? 60 + 10 * second : 600));
    }
}

static void test_any_demand_gets_its_guarantee_and_no_more_than_there_is(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int round = 0; round < 5000; round++) {
        const uint64_t limit = 1 + rng_below(&rng, round % 2 == 0 ? 8 : 1000);
        const uint64_t production = rng_below(&rng, limit + 1);
        int64_t demand[CLASSES] = {0};
        uint64_t left = limit;
        struct pool p;
        pool_init(&p, (int64_t)limit, (int64_t)production,
                  (int64_t)rng_below(&rng, limit - production + 1));
        p.window_ms = round % 3 == 0 ? 60000 : 0;
        for (size_t i = 0; i < NODES * CLASSES; i++) {
            struct permit_claim *k = &p.claims[i % NODES][CLASSES - 1 - i / NODES];
            k->used = (int64_t)rng_below(&rng, left / 2 + 1);
            k->need = (int64_t)(rng_below(&rng, 2) * rng_below(&rng, limit));
            k->ahead = (int64_t)rng_below(&rng, limit);
            left -= (uint64_t)k->used;
            demand[k->id - 1] += k->used + k->need;
        }
        assert_true(pool_decide(&p) >= 0);
        for (int c = 0; c < CLASSES; c++) {
            const int64_t due = (int64_t)i128_min(demand[c], p.claims[0][c].guaranteed);
            int64_t has = 0;
            for (size_t i = 0; i < NODES; i++) {
                has += (int64_t)i128_max(p.claims[i][c].used, p.allotments[i][c].assured);
            }
            assert_true(has >= due);
        }
    }
}

/* One team waits on every node, and another only on the last. They share 60 slots, of which each
 * node gives those that it is allotted to its team with the fewest. */
static void test_teams_get_equal_parts_wherever_they_wait(void **state)
{
    struct permit_team teams[NODES][2], others[NODES][PERMIT_TEAMS_MAX];
    int64_t used[NODES][2] = {{20, 0}, {20, 0}, {20, 0}}, sums[2] = {60, 0};
    struct pool p;

    (void)state;
    pool_init(&p, 60, 0, 0);
    for (int round = 0; round < 200; round++, p.now_ms += 50) {
        for (size_t i = 0; i < NODES; i++) {
            for (uint64_t t = 0; t < 2; t++) {
                teams[i][t] = (struct permit_team){BATCH + 1, t, used[i][t] * PERMIT_TEAM_SCALE,
                                                   99,        0, false};
            }
            p.nodes[i].teams = teams[i];
            p.nodes[i].others = others[i];
            p.nodes[i].n_teams = i == NODES - 1 ? 2 : 1;
            p.nodes[i].pressure = PERMIT_QUEUEING;
            p.claims[i][BATCH].used = used[i][0] + used[i][1];
            p.claims[i][BATCH].need = 99 * (int64_t)p.nodes[i].n_teams;
        }
        (void)pool_decide(&p);
        assert_int_equal(others[0][0].served, (sums[0] - used[0][0]) * PERMIT_TEAM_SCALE);
        assert_in_range(pool_allotted(&p, BATCH), 58, 60);
        for (size_t i = 0; i < NODES; i++) { /* All requests end, and others begin. */
            sums[0] -= used[i][0];
            sums[1] -= used[i][1];
            used[i][0] = used[i][1] = 0;
            for (int64_t n = p.allotments[i][BATCH].allotted; n > 0; n--) {
                const bool is_second = i == NODES - 1 && sums[1] < sums[0];
                used[i][is_second]++;
                sums[is_second]++;
            }
        }
    }
    assert_in_range(sums[0], 28, 32);
    assert_in_range(sums[1], 28, 32);
}

/* Returns what a team with a long queue gets of the 600 that are free of 1,200 a minute. */
static int64_t pool_beside_another_team(int64_t served, int64_t burst, int64_t others_burst)
{
    struct permit_team others[PERMIT_TEAMS_MAX];
    struct permit_team teams[] = {
        {BATCH + 1, 0, served * PERMIT_TEAM_SCALE, 5000, burst * PERMIT_TEAM_SCALE, false},
        {BATCH + 1, 1, PERMIT_TEAM_SCALE, 0, others_burst * PERMIT_TEAM_SCALE, false}};
    struct pool p;

    pool_init(&p, 1200, 0, 0);
    p.window_ms = 60000;
    p.nodes[0].teams = teams;
    p.nodes[0].others = others;
    p.nodes[0].n_teams = 2;
    p.nodes[0].pressure = PERMIT_QUEUEING;
    p.claims[0][BATCH].used = 600;
    p.claims[0][BATCH].need = 5000;
    (void)pool_decide(&p);
    assert_int_equal(others[0].is_held, pool_allotted(&p, BATCH) <= 600);
    return (int64_t)i128_max(pool_allotted(&p, BATCH) - 600, 0);
}

static void test_a_team_beyond_its_part_is_paced_while_another_may_return(void **state)
{
    (void)state;
    assert_in_range(pool_beside_another_team(600, 0, 1), 149, 159); /* An eighth of the limit. */
    assert_int_equal(pool_beside_another_team(600, 150, 1), 0);
    assert_in_range(pool_beside_another_team(200, 150, 1), 400, 410); /* Up to its half. */
    assert_int_equal(pool_beside_another_team(600, 150, 0), 600);
}

static void test_classes_and_use_travel_in_optional_fields(void **state)
{
    const struct permit_claim claim = {UINT64_MAX, 1, 2, 3, 4, 5, 6, 7};
    const struct permit_allotment allotment = {9, 1, 2, PERMIT_DENIED};
    static const struct permit_team team = {1, UINT64_MAX, PERMIT_TEAM_MOST, 4, 5, true};
    struct permit_wish wishes[] = {
        {.pool = SLICE("a"), .want = 9, .used = 3, .need = 2, .size = 1, .pressure = PERMIT_CALM},
        {.pool = SLICE("b"), .claims = &claim, .n_claims = 1, .unclassed = 8}};
    struct permit_grant grants[] = {
        {.pool = SLICE("a")}, {.pool = SLICE("b"), .allotments = &allotment, .n_allotments = 1}};
    struct permit_answer answer = {.grants = grants, .n = 2};
    struct permit_ask ask = {.node = SLICE("n"), .wishes = wishes, .n = 2};
    struct arena arena;
    struct buf b;

    (void)state;
    arena_init(&arena, NULL);
    buf_init(&b, 4096);
    wishes[1].teams = grants[1].teams = &team;
    wishes[1].n_teams = grants[1].n_teams = 1;
    wire_permit(&b, &ask);
    assert_int_equal(
        wire_read_permit(slice_of(b.p + WIRE_HEAD_BYTES, b.n - WIRE_HEAD_BYTES), &arena, &ask), 0);
    assert_true(ask.wishes[0].n_claims == 0 && ask.wishes[1].n_claims == 1 &&
                ask.wishes[1].unclassed == 8);
    assert_true(ask.wishes[0].used == 3 && ask.wishes[0].need == 2 && ask.wishes[0].size == 1 &&
                ask.wishes[0].pressure == PERMIT_CALM);
    assert_memory_equal(ask.wishes[1].claims, &claim, sizeof claim);
    assert_memory_equal(ask.wishes[1].teams, &team, sizeof team);
    buf_clear(&b);
    wire_permit_answer(&b, &answer);
    assert_int_equal(wire_read_permit_answer(slice_of(b.p + WIRE_HEAD_BYTES, b.n - WIRE_HEAD_BYTES),
                                             &arena, &answer),
                     0);
    assert_true(answer.grants[0].n_allotments == 0 && answer.grants[1].n_allotments == 1);
    assert_memory_equal(answer.grants[1].teams, &team, sizeof team);
    assert_memory_equal(answer.grants[1].allotments, &allotment,
                        offsetof(struct permit_allotment, standing) + sizeof allotment.standing);
    buf_deinit(&b);
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_borrowers_stop_on_all_nodes_while_a_guarantee_is_not_met),
        cmocka_unit_test(test_a_guarantee_comes_before_a_priority),
        cmocka_unit_test(test_nodes_take_turns_at_less_than_a_request_each),
        cmocka_unit_test(test_a_rate_is_lent_evenly_over_its_window),
        cmocka_unit_test(test_any_demand_gets_its_guarantee_and_no_more_than_there_is),
        cmocka_unit_test(test_teams_get_equal_parts_wherever_they_wait),
        cmocka_unit_test(test_a_team_beyond_its_part_is_paced_while_another_may_return),
        cmocka_unit_test(test_classes_and_use_travel_in_optional_fields),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
