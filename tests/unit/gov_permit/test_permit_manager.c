/* What a node may use, and what it repeats, when messages to and from the leader are lost. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "node/gov/permit/permit_manager.h"

#define SHARE 30
#define FLOOR 4

struct bench {
    struct clock clock;
    uint64_t now_us;
    struct permit_contact contact;
    struct permit_manager manager;
    struct permit *permit;
    char key[PERMIT_KEY_BYTES];
    struct permit_grant grant;
    size_t n_returns; /* Wishes that return the whole share. */
};

static uint64_t bench_mono_us(struct clock *c)
{
    return CONTAINER_OF(c, struct bench, clock)->now_us;
}

static int64_t bench_wall_ms(struct clock *c)
{
    return (int64_t)(bench_mono_us(c) / 1000);
}

static uint32_t bench_life(void *arg, bool *ret_ends)
{
    (void)arg;
    *ret_ends = false;
    return 1;
}

static struct permit *bench_find(void *arg, struct slice pool)
{
    (void)pool;
    return ((struct bench *)arg)->permit;
}

/* The leader replies to a question that was sent @ago_ms ago, with @grant or about no share. */
static void reply(struct bench *b, uint64_t ago_ms, const struct permit_grant *grant)
{
    struct permit_manager *m = &b->manager;
    struct permit_grant copy = grant != NULL ? *grant : (struct permit_grant){0};
    const struct permit_answer a = {.inc = 1, .seq = ++m->seq, .grants = &copy, .n = grant != NULL};

    m->sent_seq[a.seq % PERMIT_SENT_RING] = a.seq;
    m->sent_us[a.seq % PERMIT_SENT_RING] = b->now_us - ago_ms * 1000;
    permit_manager_hear(m, &a);
}

static int64_t usable(struct bench *b)
{
    int64_t n = 0;

    while (permit_take(b->permit, 1, b->now_us, b->now_us < b->contact.until_us)) {
        n++;
    }
    permit_untake(b->permit, n);
    return n;
}

/* The consensus of this program is the bench. */
int consensus_permit(struct consensus *c, const struct permit_ask *a)
{
    struct bench *b = (void *)c;

    b->n_returns += a->n > 0 && a->wishes[0].R == SHARE;
    return 0;
}

static void pass(struct bench *b, uint64_t seconds)
{
    for (uint64_t i = 0; i < 5 * seconds; i++) {
        b->now_us += 200000;
        b->manager.timer.cb(&b->manager.timer);
    }
}

static int setup(void **state)
{
    static const struct clock_ops clock_ops = {bench_mono_us, bench_wall_ms};
    static const struct permit_manager_ops ops = {.life = bench_life, .find = bench_find};
    static struct bench b;

    b = (struct bench){.clock = {.ops = &clock_ops}, .now_us = 1000000000};
    b.grant = (struct permit_grant){
        .pool = permit_key(b.key, KIND_PROVIDER, METER_REQUESTS_SECOND, SLICE("p")),
        .epoch = 5,
        .ver = 5,
        .G = SHARE,
        .floor = FLOOR,
        .cap = -1,
        .due = PERMIT_UNDECIDED};
    b.permit = permit_new(b.grant.pool, METER_REQUESTS_SECOND, 40, SPEC_LOSS_STATIC);
    b.manager = (struct permit_manager){.ops = &ops,
                                        .arg = &b,
                                        .loop = loop_new(&b.clock),
                                        .name = "n1",
                                        .consensus = (void *)&b,
                                        .contact = &b.contact,
                                        .store = permit_store_new(NULL, &b.clock)};
    permit_manager_init(&b.manager);
    *state = &b;
    return 0;
}

static int teardown(void **state)
{
    struct bench *b = *state;

    permit_manager_deinit(&b->manager);
    permit_store_free(b->manager.store);
    loop_free(b->manager.loop);
    permit_unref(b->permit);
    return 0;
}

static void test_a_share_is_confirmed_again_after_a_silence(void **state)
{
    struct bench *b = *state;

    reply(b, 0, &b->grant);
    b->now_us += 4000000;
    reply(b, 0, NULL);
    assert_int_equal(usable(b), SHARE);

    b->now_us += 22000000; /* The share may have been cut, and the notice lost. */
    assert_int_equal(usable(b), FLOOR);
    reply(b, 21000, &b->grant); /* This one has waited in the connection. */
    reply(b, 0, NULL);
    assert_int_equal(usable(b), FLOOR);
    assert_true(b->permit->news);
    reply(b, 0, &b->grant);
    assert_int_equal(usable(b), SHARE);
}

static void test_a_return_is_repeated_until_the_share_is_gone(void **state)
{
    struct bench *b = *state;

    reply(b, 0, &b->grant);
    pass(b, 40);
    assert_true(b->n_returns >= 5);
    b->grant.epoch = 0;
    b->grant.G = b->grant.floor = 0;
    b->grant.ver++;
    reply(b, 0, &b->grant);
    pass(b, 2);
    assert_true(list_empty(&b->manager.permits));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_share_is_confirmed_again_after_a_silence, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_return_is_repeated_until_the_share_is_gone, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
