/* What a node may use after the leader's replies. */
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

static void test_a_share_is_confirmed_again_after_a_silence(void **state)
{
    static const struct clock_ops clock_ops = {bench_mono_us, bench_wall_ms};
    static const struct permit_manager_ops ops = {.life = bench_life, .find = bench_find};
    char key[PERMIT_KEY_BYTES];
    const struct permit_grant grant = {
        .pool = permit_key(key, KIND_LIMIT, METER_REQUESTS_SECOND, SLICE("l")),
        .epoch = 5,
        .ver = 5,
        .G = SHARE,
        .floor = FLOOR,
        .cap = -1,
        .due = PERMIT_UNDECIDED};
    struct bench b = {.clock = {.ops = &clock_ops}, .now_us = 1000000000};

    (void)state;
    b.permit = permit_new(grant.pool, METER_REQUESTS_SECOND, 40, SPEC_LOSS_STATIC);
    b.manager = (struct permit_manager){
        .ops = &ops, .arg = &b, .loop = loop_new(&b.clock), .name = "n1", .contact = &b.contact};
    permit_manager_init(&b.manager);
    reply(&b, 0, &grant);
    b.now_us += 4000000;
    reply(&b, 0, NULL);
    assert_int_equal(usable(&b), SHARE);

    b.now_us += 22000000; /* The share may have been cut, and the notice lost. */
    assert_int_equal(usable(&b), FLOOR);
    reply(&b, 21000, &grant); /* This one has waited in the connection. */
    reply(&b, 0, NULL);
    assert_int_equal(usable(&b), FLOOR);
    assert_true(b.permit->news);
    reply(&b, 0, &grant);
    assert_int_equal(usable(&b), SHARE);

    permit_manager_deinit(&b.manager);
    loop_free(b.manager.loop);
    permit_unref(b.permit);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_share_is_confirmed_again_after_a_silence),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
