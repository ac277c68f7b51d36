/* The leader, who passes on what nodes tell of providers, and records it in breakers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/rng.h"
#include "raft/link/wire.h"
#include "raft/policy/health_policy.h"
#include "tests/unit/raft_policy/breakers.h"

struct desk { /* What the policy sends and submits. */
    struct kit *k;
    struct buf cmds; /* n u32, bytes */
    size_t submits;
    struct { /* Of the newest message to each node. */
        unsigned n;
        struct health_cell cell;
        size_t n_moves;
        struct health_usual usual;
    } to[4];
};

static void desk_tell(void *arg, struct slice node, const struct health_report *r)
{
    struct desk *d = arg;
    unsigned i = (unsigned)(node.p[1] - '0');

    assert_true(i < ARRAY_LEN(d->to));
    d->to[i].n++;
    d->to[i].cell = r->n > 0 ? r->cells[0] : d->to[i].cell;
    d->to[i].n_moves = r->n_moves;
    d->to[i].usual = r->n_usuals > 0 ? r->usuals[0] : d->to[i].usual;
}

static void desk_submit(void *arg, struct slice cmd)
{
    struct desk *d = arg;

    d->submits++;
    buf_add_u32le(&d->cmds, (uint32_t)cmd.n);
    buf_add_slice(&d->cmds, cmd);
}

static void desk_apply(struct desk *d)
{
    struct arena a;
    size_t at = 0;

    arena_init(&a, NULL);
    while (at < d->cmds.n) {
        uint32_t n;
        struct cmd c;
        memcpy(&n, d->cmds.p + at, sizeof n);
        assert_int_equal(cmd_decode(slice_of(d->cmds.p + at + 4, n), &a, &c, NULL), 0);
        assert_int_equal(kit_apply(d->k, &c), 0);
        at += 4 + n;
    }
    d->cmds.n = 0;
    arena_deinit(&a);
}

static const struct health_policy_ops desk_ops = {.tell = desk_tell, .submit = desk_submit};

static struct health_policy *desk_begin(struct desk *d, struct kit *k)
{
    *d = (struct desk){.k = k};
    buf_init(&d->cmds, 64 << 20);
    return health_policy_new(k->f, &desk_ops, d);
}

static void desk_end(struct desk *d, struct health_policy *p)
{
    health_policy_free(p);
    buf_deinit(&d->cmds);
    end(d->k);
}

static void hear(struct health_policy *p, const char *node, struct health_cell c, uint64_t now_ms)
{
    struct health_report r = {.node = slice_str(node), .cells = &c, .n = 1};

    c.cell = CELL;
    health_policy_hear(p, &r, now_ms);
}

static void turn(struct desk *d, struct health_policy *p, uint64_t *now_ms, uint64_t ms)
{
    *now_ms += ms;
    d->k->t_ms += (int64_t)ms;
    op(d->k, (struct breaker_op){.what = BREAKER_PROBED, .key = SLICE("x\0y")}); /* Time goes on. */
    health_policy_tick(p, *now_ms);
    desk_apply(d);
}

static void test_a_breaker_follows_the_nodes_of_its_region(void **state)
{
    uint64_t now_ms = 100000;
    struct health_policy *p;
    struct desk d;
    struct kit k;

    (void)state;
    begin(&k);
    p = desk_begin(&d, &k);
    hear(p, "n3", (struct health_cell){.good = 30}, now_ms);
    hear(p, "n2", (struct health_cell){.good = 30}, now_ms);
    hear(p, "n1", (struct health_cell){.bad = 15, .has_errors = true}, now_ms);
    turn(&d, p, &now_ms, 1000);
    assert_null(eu(&k)); /* It may be that node's path. */
    hear(p, "n2", (struct health_cell){.has_errors = true}, now_ms);
    turn(&d, p, &now_ms, 1000);
    assert_non_null(eu(&k));
    assert_null(breaker_get(k.f, key_in("us"))); /* From there it works. */
    health_policy_free(p);
    p = health_policy_new(k.f, &desk_ops, &d);
    for (int i = 0; i < 20; i++) { /* A new leader waits for the reports. */
        turn(&d, p, &now_ms, 1000);
        assert_non_null(eu(&k));
        hear(p, "n2", (struct health_cell){.has_errors = true}, now_ms);
    }
    hear(p, "n2", (struct health_cell){.good = 2}, now_ms);
    turn(&d, p, &now_ms, HEALTH_REPORT_MS);
    assert_null(eu(&k));
    desk_end(&d, p);
}

static void test_moves_stay_in_their_region(void **state)
{
    struct health_move move = {.cell = CELL, .cause = INCIDENT_SILENT};
    struct health_policy *p;
    struct desk d;
    struct kit k;

    (void)state;
    begin(&k);
    p = desk_begin(&d, &k);
    health_policy_hear(p, &(struct health_report){SLICE("n1"), .moves = &move, .n_moves = 1}, 5000);
    assert_true(d.to[1].n == 0 && d.to[2].n_moves == 1 && d.to[3].n == 0);
    desk_end(&d, p);
}

static void test_usual_times_are_asked_in_the_region_and_told_to_the_asker(void **state)
{
    struct health_usual u = {.cell = CELL, .asker = SLICE("")};
    struct health_policy *p;
    struct desk d;
    struct kit k;

    (void)state;
    begin(&k);
    p = desk_begin(&d, &k);
    health_policy_hear(p, &(struct health_report){SLICE("n1"), .usuals = &u, .n_usuals = 1}, 5000);
    assert_true(d.to[1].n == 0 && d.to[2].n == 1 && d.to[3].n == 0);
    u = d.to[2].usual;
    u.n = 1;
    health_policy_hear(p, &(struct health_report){SLICE("n2"), .usuals = &u, .n_usuals = 1}, 5000);
    assert_true(d.to[1].usual.n == 1 && d.to[2].n == 1 && d.to[3].n == 0);
    desk_end(&d, p);
}

static void test_a_lost_429_is_said_again(void **state)
{
    uint64_t now_ms = 100000;
    struct health_policy *p;
    struct desk d;
    struct kit k;

    (void)state;
    begin(&k);
    p = desk_begin(&d, &k);
    hear(p, "n1", (struct health_cell){.cool_ms = 20000}, now_ms);
    assert_int_equal(d.to[1].n, 0); /* It knows. */
    assert_int_equal(d.to[2].cell.cool_ms, 20000);
    assert_int_equal(d.to[3].cell.cool_ms, 20000);
    memset(d.to, 0, sizeof d.to); /* Lost. */
    hear(p, "n1", (struct health_cell){.cool_ms = 19000}, now_ms + 1000);
    assert_int_equal(d.to[2].n, 0); /* It is the same one. */
    turn(&d, p, &now_ms, 2000);
    assert_int_equal(d.to[2].cell.cool_ms, 18000);
    hear(p, "n3", (struct health_cell){.cool_over = true}, now_ms);
    assert_true(d.to[1].cell.cool_over);
    turn(&d, p, &now_ms, 1000);
    assert_int_equal(d.to[2].cell.cool_ms, 0);
    desk_end(&d, p);
}

/* n3 found out that it is over while n2 still repeated what it knew: it stays over. */
static void test_a_pause_that_is_over_does_not_come_back(void **state)
{
    uint64_t now_ms = 100000;
    struct health_policy *p;
    struct desk d;
    struct kit k;

    (void)state;
    begin(&k);
    p = desk_begin(&d, &k);
    hear(p, "n1", (struct health_cell){.cool_ms = 50000}, now_ms);
    hear(p, "n3", (struct health_cell){.cool_over = true}, now_ms);
    assert_true(d.to[3].cell.cool_over); /* To it too: what was shared before may come after it. */
    hear(p, "n2", (struct health_cell){.cool_ms = 49900}, now_ms + 100);
    assert_true(d.to[1].cell.cool_over);
    turn(&d, p, &now_ms, 1000);
    assert_int_equal(d.to[1].cell.cool_ms, 0);
    hear(p, "n2", (struct health_cell){.cool_ms = 30000}, now_ms + HEALTH_FREE_MS); /* It lasts. */
    assert_int_equal(d.to[1].cell.cool_ms, 30000);
    desk_end(&d, p);
}

/* As many as there can be, with the longest names, on all members at once: one frame holds them,
 * and all of them trip. */
static void test_thousands_of_models_fail(void **state)
{
    struct health_cell *cells = mem_zalloc(HEALTH_CELLS_MAX * sizeof *cells);
    char (*names)[NAME_BYTES_MAX] = mem_zalloc((size_t)HEALTH_CELLS_MAX * NAME_BYTES_MAX);
    struct health_report r = {.cells = cells, .n = HEALTH_CELLS_MAX}, got;
    uint64_t now_ms = 100000;
    struct health_policy *p;
    struct wire_frame f;
    struct desk d;
    struct arena a;
    struct buf b;
    struct kit k;
    size_t took, n = 0;

    (void)state;
    begin(&k);
    p = desk_begin(&d, &k);
    for (size_t i = 0; i < HEALTH_CELLS_MAX; i++) {
        memset(names[i], 'm', NAME_BYTES_MAX);
        (void)snprintf(names[i], 16, "openai/%06zu", i);
        names[i][13] = '-';
        cells[i] = (struct health_cell){.cell = slice_of(names[i], NAME_BYTES_MAX),
                                        .good = HEALTH_COUNTS_MAX,
                                        .bad = HEALTH_COUNTS_MAX,
                                        .has_errors = true,
                                        .cool_ms = HEALTH_COOL_MS + 7}; /* Clocks of two threads. */
    }
    arena_init(&a, NULL);
    buf_init(&b, WIRE_FRAME_BYTES_MAX);
    wire_health(&b, WIRE_HEALTH, &r);
    assert_false(b.full);
    assert_int_equal(wire_next(buf_slice(&b), &f, &took), 1);
    assert_int_equal(wire_read_health(f.body, &a, &got), 0);
    assert_int_equal(got.n, HEALTH_CELLS_MAX);
    assert_int_equal(got.cells[0].cool_ms, HEALTH_COOL_MS);
    for (int i = 1; i <= 3; i++) {
        const char *const nodes[] = {"", "n1", "n2", "n3"};
        got.node = slice_str(nodes[i]);
        health_policy_hear(p, &got, now_ms);
    }
    turn(&d, p, &now_ms, 1000);
    for (const struct breaker *i = NULL; (i = breaker_next(k.f, i)) != NULL;) {
        n++;
    }
    assert_int_equal(n, BREAKERS_MAX);
    assert_int_equal(breaker_count(k.f), BREAKERS_MAX);
    assert_in_range(d.submits, 1, 2 * BREAKERS_MAX / 64 + 1);
    health_policy_hear(p, &got, now_ms);
    d.submits = 0;
    health_policy_tick(p, now_ms); /* No more can be agreed on: nothing gets into the log. */
    assert_int_equal(d.submits, 0);
    d.cmds.n = 0;
    buf_deinit(&b);
    arena_deinit(&a);
    mem_free(names);
    mem_free(cells);
    desk_end(&d, p);
}

static void test_latencies_and_checks_stay_in_their_region(void **state)
{
    static const char *const names[] = {"", "n1", "n2", "n3"};
    struct health_policy *p;
    struct desk d;
    struct kit k;
    int one, other;

    (void)state;
    begin(&k);
    p = desk_begin(&d, &k);
    hear(p, "n1", (struct health_cell){.good = 1, .first_us = 900, .token_us = 7}, 5000);
    for (int i = 1; i <= 3; i++) {
        hear(p, names[i], (struct health_cell){.checks = true}, 5000);
    }
    health_policy_tick(p, 5000);
    assert_true(d.to[2].cell.first_us == 900 && d.to[2].cell.token_us == 7);
    assert_true(d.to[1].cell.first_us == 0 && d.to[3].cell.first_us == 0);
    assert_true(d.to[1].cell.checks != d.to[2].cell.checks && d.to[3].cell.checks);
    one = d.to[1].cell.checks ? 1 : 2;
    other = 3 - one;
    hear(p, names[one], (struct health_cell){.checks = true, .verdict = HEALTH_DOWN}, 5000);
    hear(p, names[other], (struct health_cell){.checks = true}, 5000 + HEALTH_REPORT_MS);
    health_policy_tick(p, 5000 + HEALTH_REPORT_MS); /* The one that checked has gone silent. */
    assert_true(d.to[other].cell.checks && !d.to[one].cell.checks);
    assert_int_equal(d.to[other].cell.verdict, HEALTH_DOWN);
    assert_int_equal(d.to[3].cell.verdict, HEALTH_UNCHECKED);
    assert_int_equal(d.to[2].cell.first_us, 0);
    desk_end(&d, p);
}

static void test_reports_travel(void **state)
{
    struct health_cell cells[] = {
        {.cell = CELL, .good = 1, .bad = 2, .cool_ms = 4, .is_news = true},
        {.cell = SLICE("a/b"),
         .cool_over = true,
         .first_us = 5,
         .token_us = 6,
         .has_errors = true,
         .waiting = 8,
         .checks = true,
         .verdict = HEALTH_DOWN}};
    struct health_move move = {CELL, UINT64_MAX, 3, INCIDENT_STALLED, 9};
    struct health_usual usual = {CELL, SLICE("n2"), 7, 10, 11, 12};
    struct health_report r = {SLICE("n1"),      cells,        2, .moves = &move, .n_moves = 1,
                              .usuals = &usual, .n_usuals = 1},
                         got;
    struct wire_frame f;
    struct arena a;
    struct buf b;
    size_t took;

    (void)state;
    arena_init(&a, NULL);
    buf_init(&b, 4096);
    wire_health(&b, WIRE_HEALTH, &r);
    assert_int_equal(wire_next(buf_slice(&b), &f, &took), 1);
    assert_int_equal(wire_read_health(f.body, &a, &got), 0);
    assert_int_equal(got.n, 2);
    assert_true(slice_eq(got.node, r.node));
    assert_true(slice_eq(got.cells[0].cell, CELL));
    assert_int_equal(got.cells[0].good, 1);
    assert_int_equal(got.cells[0].bad, 2);
    assert_int_equal(got.cells[0].cool_ms, 4);
    assert_true(got.cells[0].is_news && !got.cells[0].cool_over);
    assert_true(got.cells[1].cool_over && !got.cells[1].is_news);
    assert_true(got.cells[1].first_us == 5 && got.cells[1].token_us == 6 &&
                got.cells[1].has_errors);
    assert_true(got.cells[1].checks && got.cells[1].verdict == HEALTH_DOWN && !got.cells[0].checks);
    assert_int_equal(got.cells[1].waiting, 8);
    assert_true(got.n_moves == 1 && slice_eq(got.moves->cell, CELL) && got.moves->class == 3);
    assert_true(got.moves->credential == UINT64_MAX && got.moves->age_ms == 9);
    assert_int_equal(got.moves->cause, INCIDENT_STALLED);
    assert_true(got.n_usuals == 1 && slice_eq(got.usuals->asker, usual.asker));
    assert_true(slice_eq(got.usuals->cell, CELL) && got.usuals->class == 7 && got.usuals->n == 10);
    assert_true(got.usuals->p80_ms == 11 && got.usuals->p99_ms == 12);
    for (size_t n = 0; n < f.body.n; n++) {
        assert_int_not_equal(wire_read_health(slice_of(f.body.p, n), &a, &got), 0);
    }
    buf_deinit(&b);
    arena_deinit(&a);
}

/* Checks that the events after @after are exactly one, and returns its number. */
static uint64_t expect_event(const struct kit *k, uint64_t after, enum event_what what,
                             const char *details)
{
    struct event_view e;

    assert_true(fsm_event_next(k->f, after, &e));
    assert_int_equal(e.no, fsm_event_last(k->f));
    assert_int_equal(e.what, what);
    assert_true(slice_eq(e.budget, SLICE("openai")));
    if (!slice_eq(e.details, slice_str(details))) {
        fail_msg("%.*s", SLICE_FMT(e.details));
    }
    return e.no;
}

#define OPENED         "{\"model\":\"gpt-4o\",\"region\":\"eu\"}"
#define CLOSED(reason) "{\"model\":\"gpt-4o\",\"region\":\"eu\",\"reason\":\"" reason "\"}"

static void test_an_outage_has_two_events(void **state)
{
    uint64_t now_ms = 100000, seen;
    struct health_policy *p;
    struct desk d;
    struct kit k;

    (void)state;
    begin_old(&k); /* test_incident.c has these events with their incident. */
    assert_int_equal(
        kit_apply(&k, &(struct cmd){.type = CMD_GATE, .gate = {.level = INCIDENT_LEVEL - 1}}), 0);
    p = desk_begin(&d, &k);
    hear(p, "n1", (struct health_cell){.bad = 5, .has_errors = true}, now_ms);
    hear(p, "n2", (struct health_cell){.has_errors = true}, now_ms);
    turn(&d, p, &now_ms, 1000);
    seen = expect_event(&k, 0, EVENT_BREAKER_OPENED, OPENED);
    hear(p, "n1", (struct health_cell){.good = 2}, now_ms);
    turn(&d, p, &now_ms, HEALTH_REPORT_MS + 1);
    seen = expect_event(&k, seen, EVENT_BREAKER_CLOSED, CLOSED("recovered"));

    op(&k, (struct breaker_op){.what = BREAKER_TRIP, .key = key_in("eu")});
    seen = expect_event(&k, seen, EVENT_BREAKER_OPENED, OPENED);
    turn(&d, p, &now_ms, HEALTH_WINDOW_S * 1000);
    (void)expect_event(&k, seen, EVENT_BREAKER_CLOSED, CLOSED("unused"));
    desk_end(&d, p);
}

static void test_a_breaker_ends_with_its_provider(void **state)
{
    (void)state;
    for (uint32_t level = BREAKER_EVENTS_LEVEL - 1; level <= BREAKER_EVENTS_LEVEL; level++) {
        uint64_t now_ms = 100000;
        struct health_policy *p;
        struct desk d;
        struct kit k;

        begin_old(&k);
        assert_int_equal(kit_apply(&k, &(struct cmd){.type = CMD_GATE, .gate = {.level = level}}),
                         0);
        p = desk_begin(&d, &k);
        hear(p, "n1", (struct health_cell){.has_errors = true}, now_ms);
        turn(&d, p, &now_ms, 1000);
        assert_int_equal(kit_delete(&k, KIND_PROVIDER, "openai"), 0);
        if (level == BREAKER_EVENTS_LEVEL) {
            assert_null(eu(&k));
            (void)expect_event(&k, 1, EVENT_BREAKER_CLOSED, CLOSED("deleted"));
        } else { /* The state is the one that older members compute. */
            assert_non_null(eu(&k));
        }
        for (int i = 0; i < 2; i++) { /* Late reports open nothing. */
            hear(p, "n1", (struct health_cell){.has_errors = true}, now_ms);
            turn(&d, p, &now_ms, 1000);
            assert_null(eu(&k));
        }
        assert_int_equal(fsm_event_last(k.f), level == BREAKER_EVENTS_LEVEL ? 2 : 0);
        desk_end(&d, p);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_breaker_follows_the_nodes_of_its_region),
        cmocka_unit_test(test_moves_stay_in_their_region),
        cmocka_unit_test(test_usual_times_are_asked_in_the_region_and_told_to_the_asker),
        cmocka_unit_test(test_a_lost_429_is_said_again),
        cmocka_unit_test(test_a_pause_that_is_over_does_not_come_back),
        cmocka_unit_test(test_thousands_of_models_fail),
        cmocka_unit_test(test_latencies_and_checks_stay_in_their_region),
        cmocka_unit_test(test_reports_travel),
        cmocka_unit_test(test_an_outage_has_two_events),
        cmocka_unit_test(test_a_breaker_ends_with_its_provider),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
