/* Placement and repair of telemetry: seeded histories of faults under writes, and single cases.
 *
 *   test_node_placement [SEEDS [FIRST]] */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/telemetry/placement/placement.h"
#include "tests/unit/node_placement/world.h"

#define EPISODES     4
#define SETTLE_MS    120000
#define KEEP_MS      4000 /* Team "t" gets this retention for a while. */
#define IN_FLIGHT_MS 2500

#define EACH_MEMBER(n)                                                            \
    for (struct world_node *n = world.nodes; n < world.nodes + MEMORY_DISKS; n++) \
        if (n->member.id != 0)
#define EXPECT(condition)                                                    \
    do {                                                                     \
        if (!(condition)) {                                                  \
            fail_msg("seed %llu: %s", (unsigned long long)seed, #condition); \
        }                                                                    \
    } while (0)

static uint64_t n_seeds = 40, first_seed = 1, seed;
static struct {
    unsigned n_regions;
    bool writes;
    bool is_required[WORLD_ROWS]; /* It was stored, and nothing may have removed it. */
    bool is_removed[WORLD_ROWS];  /* Retention has removed it from every node. */
} history;

static uint64_t draw(uint64_t n)
{
    return rng_below(&world.rng, n);
}

static struct world_node *any_running(void)
{
    struct world_node *n;

    do {
        n = &world.nodes[draw(MEMORY_DISKS)];
    } while (n->store == NULL);
    return n;
}

static void run(uint64_t ms)
{
    for (uint64_t end = world.now_ms + ms; world.now_ms < end; world_step()) {
        if (history.writes && draw(3) == 0) {
            struct world_node *n = any_running();
            char team = "aet"[draw(3)];
            bool is_request = draw(2) == 0;
            world_write(n, team, is_request, 1 + (unsigned)draw(3));
        }
    }
}

static bool is_settled(uint64_t since_ms)
{
    EACH_MEMBER(n)
    {
        if (n->store != NULL &&
            (n->status_ms < since_ms || n->status.under_replicated + n->status.loose > 0)) {
            return false;
        }
    }
    return true;
}

/* Runs until every node reports that all is in place. */
static void settle(void)
{
    uint64_t began_ms = world.now_ms;

    world.loss_percent = 0;
    do {
        run(WORLD_STEP_MS);
        EXPECT(world.now_ms < began_ms + SETTLE_MS);
    } while (!is_settled(began_ms + 2 * IN_FLIGHT_MS));
}

/* --- what must hold --- */

static unsigned members_in(const char *region)
{
    unsigned bits = 0;

    EACH_MEMBER(n)
    {
        bits |=
            region == NULL || strcmp(n->member.region, region) == 0 ? 1u << (n - world.nodes) : 0;
    }
    return bits;
}

static bool is_in_one_region(unsigned bits)
{
    return (bits & ~members_in(world.nodes[__builtin_ctz(bits)].member.region)) == 0;
}

static void check_row(size_t i, bool is_final)
{
    const struct world_row *r = &world.rows[i];
    unsigned allowed = members_in(r->team == 'e' ? "r0" : NULL);
    int wanted = __builtin_popcount(allowed) < 2 ? 1 : 2;

    EXPECT(r->holders != 0 || !(history.is_required[i] || r->is_acknowledged));
    EXPECT(r->holders == 0 || !history.is_removed[i]);
    EXPECT((r->holders & ~allowed) == 0 || (r->written_ms == 0 && !is_final));
    if (r->holders != 0 && r->written_ms + IN_FLIGHT_MS < world.now_ms && r->team != 't' &&
        (r->team != 'e' || r->is_acknowledged || is_final)) {
        EXPECT(__builtin_popcount(r->holders) >= wanted);
        EXPECT(!is_in_one_region(r->holders) || is_in_one_region(allowed));
        history.is_required[i] = true;
    }
    EXPECT(!is_final || !r->is_request || __builtin_popcount(r->holders) <= wanted);
}

static void check(bool is_final)
{
    uint64_t n_requests = 0;

    world_scan();
    for (size_t i = 0; i < world.n_rows; i++) {
        check_row(i, is_final);
        n_requests += world.rows[i].is_request && world.rows[i].holders != 0;
    }
    EXPECT(world_count() <= n_requests);
    EXPECT(!is_final || world_count() == n_requests);
}

/* --- faults --- */

static void restart(void)
{
    struct world_node *n = any_running();

    world_crash(n);
    run(draw(3 * WORLD_DELAY_MS));
    world_start(n);
}

static void partition(void)
{
    struct world_node *n = any_running();

    n->is_cut_off = true;
    world_tell_members();
    run(draw(3 * WORLD_DELAY_MS));
    n->is_cut_off = false;
    world_tell_members();
}

static void lose_messages(void)
{
    world.loss_percent = 20;
    run(4000);
}

static unsigned region_of(const struct world_node *n)
{
    return (unsigned)(n->member.region[1] - '0');
}

/* Rows of team "e" have no copy outside r0, so they go with it, and with its only node. */
static void lose(unsigned bits)
{
    unsigned regions[MEMORY_DISKS], count = 0;
    bool loses_e = (members_in("r0") & ~bits) == 0, must_report = false;

    for (size_t i = 0; i < world.n_rows && loses_e; i++) {
        must_report = must_report || (world.rows[i].team == 'e' && history.is_required[i]);
    }
    EACH_MEMBER(n)
    {
        if ((bits >> (n - world.nodes) & 1) != 0) {
            regions[count++] = region_of(n);
            world_crash(n);
        }
    }
    for (size_t i = 0; i < world.n_rows && loses_e; i++) {
        if (world.rows[i].team == 'e') {
            history.is_required[i] = false;
            world.rows[i].is_acknowledged = false;
        }
    }
    run(WORLD_STEP_MS + draw(2 * WORLD_DELAY_MS));
    for (size_t i = 0; i < world.n_rows && loses_e; i++) { /* Responses that were on their way. */
        world.rows[i].is_acknowledged = world.rows[i].is_acknowledged && world.rows[i].team != 'e';
    }
    EACH_MEMBER(n)
    {
        if (n->store == NULL) {
            world_remove(n);
        }
    }
    while (count > 0) {
        (void)world_add(regions[--count]);
    }
    settle();
    EACH_MEMBER(n)
    {
        EXPECT(!must_report || n->status.lost > 0);
    }
}

static void lose_disk(void)
{
    lose(1u << (any_running() - world.nodes));
}

static void lose_region(void)
{
    if (history.n_regions > 1) {
        lose(members_in(any_running()->member.region));
    }
}

static bool has_handed_over(const struct world_node *n)
{
    for (const struct keeper_member_status *m = n->status.members;
         m < n->status.members + n->status.n_members; m++) {
        if (m->id == n->member.id) {
            return m->is_leaving && m->is_reachable && m->pending + m->loose == 0;
        }
    }
    return false;
}

/* Two nodes may leave at once, and hold both copies of a row. */
static void replace(void)
{
    struct world_node *old[] = {any_running(), any_running()};
    uint64_t began_ms = world.now_ms;

    for (size_t i = 0; i < ARRAY_LEN(old); i++) {
        if (!old[i]->member.is_leaving) {
            (void)world_add(region_of(old[i]));
            old[i]->member.is_leaving = true;
        }
    }
    world_tell_members();
    world.loss_percent = (unsigned)draw(2) * 5;
    while (old[0]->member.id != 0 || old[1]->member.id != 0) {
        run(WORLD_STEP_MS);
        EXPECT(world.now_ms < began_ms + SETTLE_MS);
        for (size_t i = 0; i < ARRAY_LEN(old); i++) {
            if (old[i]->member.id != 0 && has_handed_over(old[i])) {
                world_remove(old[i]);
            }
        }
    }
}

static void set_rule(uint64_t keep_ms)
{
    retention_free(world.rules);
    world.rules = retention_new();
    retention_add(world.rules, SLICE("t"), &(struct retention_rule){.keep_ms = keep_ms});
}

/* Some nodes apply a rule before others. Copies made meanwhile must obey it, whatever their
 * source. */
static void retain(void)
{
    uint64_t rule_ms = world.now_ms;
    unsigned unswept = 0;

    set_rule(KEEP_MS);
    EACH_MEMBER(n)
    {
        if (draw(2) == 0) {
            world_sweep(n);
        } else {
            unswept |= 1u << (n - world.nodes);
        }
    }
    for (size_t i = 0; i < world.n_rows; i++) {
        world.rows[i].is_acknowledged = world.rows[i].is_acknowledged && world.rows[i].team != 't';
    }
    replace();
    settle();
    world_scan();
    for (size_t i = 0; i < world.n_rows; i++) {
        const struct world_row *r = &world.rows[i];
        history.is_removed[i] = r->team == 't' && r->written_ms + KEEP_MS + WORLD_STEP_MS < rule_ms;
        EXPECT(!history.is_removed[i] || (r->holders & ~unswept) == 0);
    }
    EACH_MEMBER(n)
    {
        world_sweep(n);
    }
    set_rule(0);
    for (size_t i = 0; i < world.n_rows; i++) {
        struct world_row *r = &world.rows[i];
        r->is_acknowledged =
            r->is_acknowledged && (r->team != 't' || r->written_ms + KEEP_MS > world.now_ms);
    }
}

/* As at level 6: on the node that served them and on any other, and some on that one alone. */
static void add_old_rows(void)
{
    struct buf rows;

    buf_init(&rows, 1u << 20);
    for (unsigned i = 0; i < 20; i++) {
        struct world_node *origin = any_running(), *other = any_running();
        buf_clear(&rows);
        for (unsigned j = 0; j < 3; j++) {
            history.is_required[world.n_rows] = j < 2;
            world_make_row(origin, "aet"[j], true, &rows);
        }
        assert_int_equal(store_add(other->store, buf_slice(&rows), true, NULL), 0);
        if (other != origin && draw(5) > 0) {
            assert_int_equal(store_add(origin->store, buf_slice(&rows), true, NULL), 0);
        }
    }
    buf_deinit(&rows);
}

static void test_no_row_is_lost_or_comes_back(void **state)
{
    static void (*const faults[])(void) = {restart, partition, lose_messages, replace,
                                           retain,  lose_disk, lose_region};

    (void)state;
    for (seed = first_seed; seed < first_seed + n_seeds; seed++) {
        memset(&history, 0, sizeof history);
        world_begin(seed);
        history.writes = true;
        history.n_regions = 1 + (unsigned)draw(3);
        for (unsigned i = 0, n = 3 + (unsigned)draw(3); i < n; i++) {
            (void)world_add(i % history.n_regions);
        }
        if (draw(2) == 0) {
            add_old_rows();
            faults[draw(4)](); /* While they are being moved. */
        }
        for (unsigned i = 0; i < EPISODES; i++) {
            settle();
            check(false);
            faults[draw(ARRAY_LEN(faults))]();
        }
        history.writes = false;
        settle();
        settle(); /* Surplus copies go in a later round. */
        check(true);
        world_end();
    }
}

/* --- single cases --- */

static void begin_quiet(unsigned n_nodes)
{
    memset(&history, 0, sizeof history);
    world_begin(seed = 0);
    while (n_nodes-- > 0) {
        (void)world_add(0);
    }
    settle();
}

static struct world_node *other_holder(size_t row, const struct world_node * not)
{
    world_scan();
    return &world.nodes[__builtin_ctz(world.rows[row].holders & ~(1u << (not -world.nodes)))];
}

static void test_a_copy_that_missed_a_rule_is_dropped(void **state)
{
    struct world_node *stale;

    (void)state;
    begin_quiet(3);
    world_write(world.nodes, 't', true, 3);
    world_write(world.nodes, 'a', true, 3);
    run(2 * KEEP_MS);
    stale = other_holder(0, world.nodes);
    world_crash(stale);
    set_rule(KEEP_MS);
    world_sweep(world.nodes);
    set_rule(0);
    settle();
    world_start(stale);
    assert_int_equal(world_count(), 3);
    settle();
    world_scan();
    assert_int_equal(world.rows[0].holders, 0);
    assert_int_equal(__builtin_popcount(world.rows[3].holders), 2);
    world_end();
}

/* The second copy stopped in the middle of what is one thinned block on the first. */
static void test_a_short_copy_gets_only_the_rest(void **state)
{
    struct world_node *behind = &world.nodes[1];

    (void)state;
    begin_quiet(2);
    world_write(world.nodes, 't', true, 2);
    world_write(world.nodes, 'a', true, 3);
    run(2 * KEEP_MS);
    behind->is_cut_off = true; /* Without telling anybody, so that the segment stays open. */
    world_write(world.nodes, 'a', true, 4);
    world_step();
    set_rule(KEEP_MS);
    world_sweep(world.nodes);
    set_rule(0);
    behind->is_cut_off = false;
    settle();
    world_crash(world.nodes);
    assert_int_equal(world_count(), 2 + 3 + 4);
    world_end();
}

static void test_a_loss_outlives_all_who_saw_it(void **state)
{
    struct world_node *second, *witness, *heir;

    (void)state;
    begin_quiet(3);
    world_write(world.nodes, 'a', true, 5);
    run(7000);
    second = other_holder(0, world.nodes);
    witness = &world.nodes[3 - (second - world.nodes)];
    world_crash(witness);
    world_remove(world.nodes);
    world_remove(second);
    world_start(witness);
    heir = world_add(0);
    settle();
    world_remove(witness);
    settle();
    assert_int_equal(heir->status.lost, 5);
    world_end();
}

static void test_rows_wait_for_their_region(void **state)
{
    struct world_node *outside;

    (void)state;
    begin_quiet(1);
    outside = world_add(1);
    settle();
    world_crash(world.nodes);
    world_write(outside, 'e', false, 1);
    world_write(outside, 'e', true, 1);
    run(5000);
    world_scan();
    assert_false(world.rows[0].is_acknowledged);
    assert_int_equal(world.rows[0].holders | world.rows[1].holders, 0);
    world_start(world.nodes);
    settle();
    world_scan();
    assert_int_equal(world.rows[1].holders, 1);
    world_end();
}

static void test_rows_wait_while_the_store_makes_room(void **state)
{
    struct world_node *n = world.nodes;
    size_t row;

    (void)state;
    begin_quiet(1);
    for (unsigned i = 0; i < 8; i++) {
        world_write(n, 't', true, 20);
        run(3000);
    }
    row = world.n_rows;
    n->is_full = true;
    world_write(n, 'a', true, 3);
    set_rule(21500); /* One batch goes every 3 s. */
    for (unsigned i = 0; i < 7; i++) {
        world_sweep(n);
        run(3000);
    }
    n->is_full = false;
    settle();
    world_scan();
    assert_int_equal(n->status.lost, 0);
    assert_int_equal(world.rows[row].holders, 1);
    world_end();
}

static void test_rows_that_find_no_room_are_a_loss(void **state)
{
    (void)state;
    begin_quiet(1);
    world.nodes->is_full = true;
    world_write(world.nodes, 'a', true, 3);
    run(10000);
    assert_int_equal(world.nodes->status.lost, 3);
    world_end();
}

static void test_derived_rows_are_repaired_but_not_counted(void **state)
{
    struct world_node *heir;

    (void)state;
    begin_quiet(2);
    world_write(world.nodes, 'a', false, 2);
    world_write_derived(world.nodes, 'a', 4);
    world_write(world.nodes, 'a', false, 1);
    settle();
    assert_int_equal(world.nodes->status.rows, 3);
    assert_int_equal(world.nodes->status.members[0].rows, 3);
    world_remove(world.nodes);
    (void)world_add(0);
    settle();
    world_scan();
    assert_int_equal(__builtin_popcount(world.rows[2].holders), 2);

    heir = world_add(0);
    settle();
    world_remove(&world.nodes[0]);
    world_remove(&world.nodes[1]);
    settle();
    assert_int_equal(heir->status.lost, 3);
    world_end();
}

/* A running node that is no member is a gateway. Each of its lives leaves a segment behind. */
static void test_a_gateway_reads_long_catalogs_less_often(void **state)
{
    struct world_node *gateway = &world.nodes[3];
    unsigned rounds = 0;

    (void)state;
    begin_quiet(3);
    *gateway = (struct world_node){.disk = "3"};
    for (unsigned i = 0; i < 700; i++) {
        world_start(gateway);
        world_write(gateway, 'a', true, 1);
        world_step();
        world_crash(gateway);
    }
    world_start(gateway);
    for (uint64_t end_ms = world.now_ms + 60000; world.now_ms < end_ms;) {
        world_step();
        rounds += gateway->status_ms == world.now_ms;
    }
    assert_int_equal(gateway->status.rows, 700);
    assert_int_equal(rounds, 3); /* 84 kB each; short catalogs are read six times. */
    world_remove(gateway);
    world_end();
}

static void test_a_gateway_reports_no_losses_of_a_replaced_cluster(void **state)
{
    struct world_node *gateway = &world.nodes[3];

    (void)state;
    begin_quiet(3);
    *gateway = (struct world_node){.disk = "3"};
    world_start(gateway);
    world_write(gateway, 'a', true, 10);
    while (gateway->status.rows < 10) {
        world_step();
    }
    assert_int_equal(store_sync(gateway->store, NULL), 0);
    world_crash(gateway);
    for (unsigned i = 0; i < 3; i++) {
        world_remove(&world.nodes[i]);
    }
    (void)world_add(0);
    world_start(gateway);
    while (gateway->status_ms == 0) {
        world_step();
    }
    assert_int_equal(gateway->status.lost, 0);
    world_remove(gateway);
    world_end();
}

static void test_servers_remember_what_a_gateway_has_dropped(void **state)
{
    struct world_node *gateway = &world.nodes[3];
    const uint64_t now_us = UINT64_MAX / 2; /* It does not expire. */

    (void)state;
    begin_quiet(3);
    *gateway = (struct world_node){.disk = "3"};
    world_start(gateway);
    run(1000);
    assert_true(keeper_lose_unsent(gateway->keeper,
                                   &(struct unsent){7, now_us, .newest_us = now_us}, NULL));
    run(3000);
    world_remove(gateway);
    run(3000);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(world.nodes[i].status.lost, 7);
        assert_true(world.nodes[i].status.losses->is_unsent);
    }
    world_end();
}

static void test_region_patterns(void **state)
{
    (void)state;
    assert_true(placement_allows(SLICE(""), SLICE("")));
    assert_true(placement_allows(SLICE("ap,eu-*"), SLICE("eu-west")));
    assert_false(placement_allows(SLICE("ap,eu"), SLICE("eu-west")));
    assert_false(placement_allows(SLICE("*"), SLICE("")));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_region_patterns),
        cmocka_unit_test(test_a_copy_that_missed_a_rule_is_dropped),
        cmocka_unit_test(test_a_short_copy_gets_only_the_rest),
        cmocka_unit_test(test_a_loss_outlives_all_who_saw_it),
        cmocka_unit_test(test_rows_wait_for_their_region),
        cmocka_unit_test(test_rows_wait_while_the_store_makes_room),
        cmocka_unit_test(test_rows_that_find_no_room_are_a_loss),
        cmocka_unit_test(test_derived_rows_are_repaired_but_not_counted),
        cmocka_unit_test(test_a_gateway_reads_long_catalogs_less_often),
        cmocka_unit_test(test_a_gateway_reports_no_losses_of_a_replaced_cluster),
        cmocka_unit_test(test_servers_remember_what_a_gateway_has_dropped),
        cmocka_unit_test(test_no_row_is_lost_or_comes_back),
    };

    n_seeds = argc > 1 ? strtoull(argv[1], NULL, 10) : n_seeds;
    first_seed = argc > 2 ? strtoull(argv[2], NULL, 10) : first_seed;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
