/* The in-memory response cache: request coalescing, expiry and eviction. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/policy/cache/cache.h"

struct fixture {
    struct loop *loop;
    struct mailbox *mailbox;
    struct cache *cache;
};

static void fixture_init(struct fixture *s, uint64_t bytes_max)
{
    s->loop = loop_new(clock_system());
    s->mailbox = mailbox_new(s->loop);
    s->cache = cache_new(bytes_max);
}

static void fixture_deinit(struct fixture *s)
{
    mailbox_close(s->mailbox);
    loop_run(s->loop);
    loop_free(s->loop);
    cache_free(s->cache);
}

static void count_update(void *owner)
{
    ++*(unsigned *)owner;
}

static enum cache_get_result get(struct fixture *s, uint8_t no, int64_t now_ms, bool fresh,
                                 unsigned *updates, struct cache_entry **fill,
                                 struct cache_reader **reader)
{
    uint8_t key[CACHE_KEY_BYTES] = {no, 1};

    return cache_get(s->cache, key, now_ms, fresh, s->mailbox, count_update, updates, fill, reader);
}

static void add(struct fixture *s, struct cache_entry *a, const char *text, size_t n)
{
    struct chunkq q;

    chunkq_init(&q);
    chunkq_add_copy(&q, text, n);
    (void)cache_add(s->cache, a, &q);
    chunkq_deinit(&q);
}

static enum cache_status read_all(struct cache_reader *r, struct chunkq *q)
{
    return cache_read(r, false, q);
}

static void test_readers_follow_a_growing_entry(void **state)
{
    static char text[200000];
    static char got[sizeof text];
    struct cache_source source = {.provider = "p", .model = "m", .at_ms = 5};
    struct cache_entry *fill = NULL;
    struct cache_reader *early = NULL, *late = NULL;
    unsigned updates = 0;
    struct fixture s;
    struct chunkq q;
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 3);
    for (size_t i = 0; i < sizeof text; i++) {
        text[i] = (char)rng_below(&rng, 256);
    }
    fixture_init(&s, 1u << 20);
    chunkq_init(&q);
    assert_int_equal(get(&s, 1, 0, false, &updates, &fill, &early), CACHE_FILL);
    assert_int_equal(get(&s, 1, 0, true, &updates, &fill, &early), CACHE_READ);
    cache_begin(s.cache, fill, &source);
    for (size_t at = 0, n; at < sizeof text; at += n) {
        n = rng_below(&rng, 9000);
        n = n < sizeof text - at ? n : sizeof text - at;
        add(&s, fill, text + at, n);
        assert_int_equal(read_all(early, &q), CACHE_PENDING);
        assert_int_equal(q.n_bytes, at + n);
    }
    cache_end(s.cache, fill, 100);
    assert_int_equal(read_all(early, &q), CACHE_COMPLETE);
    assert_int_equal(chunkq_peek(&q, 0, got, sizeof got), sizeof text);
    assert_memory_equal(got, text, sizeof text);
    assert_false(cache_was_stored(early));
    chunkq_consume(&q, q.n_bytes);

    assert_int_equal(get(&s, 1, 99, false, &updates, &fill, &late), CACHE_READ);
    assert_true(cache_was_stored(late));
    assert_int_equal(read_all(late, &q), CACHE_COMPLETE);
    assert_int_equal(q.n_bytes, sizeof text);
    assert_string_equal(cache_source(late)->model, "m");
    cache_close(early);
    cache_close(late);
    chunkq_deinit(&q);

    assert_int_equal(get(&s, 1, 100, false, &updates, &fill, &late),
                     CACHE_FILL); /* It has expired. */
    assert_int_equal(cache_count(s.cache).entries, 0);
    cache_drop(s.cache, fill, true);
    fixture_deinit(&s);
}

static void test_an_abandoned_entry_can_be_refilled(void **state)
{
    struct cache_entry *fill = NULL, *next = NULL;
    struct cache_reader *reader = NULL;
    unsigned updates = 0;
    struct fixture s;
    struct chunkq q;

    (void)state;
    fixture_init(&s, 1u << 20);
    chunkq_init(&q);
    assert_int_equal(get(&s, 1, 0, false, &updates, &fill, &reader), CACHE_FILL);
    assert_int_equal(get(&s, 1, 0, false, &updates, &next, &reader), CACHE_READ);
    assert_true(cache_has_readers(s.cache, fill));
    cache_drop(s.cache, fill, false);
    assert_int_equal(read_all(reader, &q), CACHE_ABANDONED);
    cache_close(reader);
    assert_int_equal(get(&s, 1, 0, false, &updates, &next, &reader), CACHE_FILL);
    cache_end(s.cache, next, 0); /* Not stored. */
    assert_int_equal(get(&s, 1, 0, false, &updates, &fill, &reader), CACHE_FILL);
    cache_drop(s.cache, fill, true);
    chunkq_deinit(&q);
    fixture_deinit(&s);
}

static void test_memory_is_bounded(void **state)
{
    static char text[3000];
    struct cache_entry *fill = NULL;
    struct cache_reader *reader = NULL;
    unsigned updates = 0;
    struct fixture s;

    (void)state;
    fixture_init(&s, 100000);
    for (int i = 0; i < 250; i++) {
        assert_int_equal(get(&s, (uint8_t)i, 0, false, &updates, &fill, &reader), CACHE_FILL);
        add(&s, fill, text, sizeof text);
        cache_end(s.cache, fill, 10);
        assert_true(cache_count(s.cache).bytes <= 100000);
    }
    assert_in_range(cache_count(s.cache).entries, 20, 33);
    /* The newest survives. */
    assert_int_equal(get(&s, 249, 0, false, &updates, &fill, &reader), CACHE_READ);
    cache_close(reader);
    fixture_deinit(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_readers_follow_a_growing_entry),
        cmocka_unit_test(test_an_abandoned_entry_can_be_refilled),
        cmocka_unit_test(test_memory_is_bounded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
