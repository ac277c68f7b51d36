/* Whose large response is read while memory is short. The sizes are only counted, and the test
 * gives the ticks. */
#include "base/capacity/memory_budget.h"
#include "node/http/client/fetch_i.h"
#include "site.h"

#define MIB (1u << 20)

static struct {
    struct loop *loop;
    struct pool pool;
    struct conn conn;
    struct fetch first, second;
} the;

static void ignore_pause(struct conn *c, struct fetch *f, bool paused)
{
    (void)c;
    (void)f;
    (void)paused;
}

static void ignore_taken(struct conn *c, struct fetch *f, size_t n)
{
    (void)c;
    (void)f;
    (void)n;
}

static void tick(void)
{
    the.pool.memory.timer.cb(&the.pool.memory.timer);
}

static int begin(void **state)
{
    static const struct conn_ops ops = {.pause = ignore_pause, .taken = ignore_taken};

    (void)state;
    (void)memory_plan(UINT64_C(2048) * MIB, NULL, 0);
    the.loop = loop_new(clock_system());
    the.conn.ops = &ops;
    the.first = the.second = (struct fetch){.pool = &the.pool, .conn = &the.conn};
    fetch_memory_init(&the.pool.memory, the.loop);
    fetch_memory_set(&the.first, 900 * MIB);
    fetch_memory_set(&the.second, 900 * MIB);
    tick();
    assert_true(!the.first.memory.is_waiting && the.second.memory.is_waiting);
    return 0;
}

static int end(void **state)
{
    (void)state;
    fetch_memory_set(&the.first, 0);
    fetch_memory_set(&the.second, 0);
    loop_free(the.loop);
    return 0;
}

/* The first grows by @bytes in each tick, for up to six seconds. */
static void assert_turn_passes(size_t bytes)
{
    for (int i = 0; i < 120 && the.second.memory.is_waiting; i++) {
        fetch_memory_set(&the.first, the.first.memory.bytes + bytes);
        tick();
    }
    assert_true(the.first.memory.is_waiting && !the.second.memory.is_waiting);
    assert_false(the.first.done);
}

static void a_response_that_trickles_passes_its_turn_on(void **state)
{
    (void)state;
    assert_turn_passes(4096);
}

static void a_response_that_this_node_has_paused_is_not_ended(void **state)
{
    (void)state;
    the.first.paused = true;
    assert_turn_passes(0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_response_that_trickles_passes_its_turn_on, begin, end),
        cmocka_unit_test_setup_teardown(a_response_that_this_node_has_paused_is_not_ended, begin,
                                        end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
