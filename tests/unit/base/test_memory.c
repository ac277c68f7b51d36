/* Buffers, arenas, chunk queues and maps against simple models of them. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/chunkq.h"
#include "base/mem.h"
#include "base/pool.h"
#include "base/reclaim/reclaim.h"
#include "base/rng.h"
#include "base/strmap.h"

static void a_buffer_stops_at_its_cap(void **state)
{
    struct buf b;
    char *mine;
    size_t n;

    (void)state;
    buf_init(&b, 4);
    buf_add_str(&b, "abc");
    assert_false(b.full);
    buf_add_str(&b, "de"); /* does not fit: nothing of it is added */
    assert_true(b.full);
    assert_true(slice_eq(buf_slice(&b), SLICE("abc")));
    buf_clear(&b);
    buf_printf(&b, "%d", 1234); /* exactly the cap, though printf wants a 0 behind */
    assert_false(b.full);
    assert_int_equal(b.n, 4);
    buf_printf(&b, "%s", "x");
    assert_true(b.full);
    assert_null(buf_reserve(&b, SIZE_MAX));
    buf_consume(&b, 1);
    assert_true(slice_eq(buf_slice(&b), SLICE("234")));
    mine = buf_take(&b, &n);
    assert_int_equal(n, 3);
    assert_int_equal(b.n, 0);
    mem_free(mine);
    buf_deinit(&b);
    buf_init(&b, 0);
    buf_add_u8(&b, 1);
    assert_true(b.full);
    buf_deinit(&b);
}

static void a_large_incoming_buffer_is_not_moved(void **state)
{
    static const char piece[64u << 10];
    struct buf b;

    (void)state;
    buf_init_incoming(&b, 64 * sizeof piece);
    for (int use = 0; use < 2; use++) {
        for (size_t i = 0; i < 64; i++) {
            buf_add(&b, piece, sizeof piece);
            assert_true(i < 8 ? b.alloc <= 2 * b.n : b.alloc == b.cap);
        }
        assert_false(b.full);
        buf_add_u8(&b, 1);
        assert_true(b.full);
        buf_deinit(&b);
    }
}

static void printf_fills_the_callers_room_exactly(void **state)
{
    char room[5];
    struct buf b = buf_over(room, sizeof room);

    (void)state;
    buf_printf(&b, "%d", 1234);
    assert_false(b.full);
    assert_ptr_equal(b.p, room);
    assert_string_equal(room, "1234");
    buf_add_u8(&b, '5');
    assert_true(b.full);
}

static void printf_grows_a_buffer_without_a_cap(void **state)
{
    struct buf b;

    (void)state;
    buf_init(&b, SIZE_MAX);
    for (int i = 0; i < 1000; i++) {
        buf_printf(&b, "%04d", i);
    }
    assert_false(b.full);
    assert_int_equal(b.n, 4000);
    assert_true(slice_ends(buf_slice(&b), SLICE("09980999")));
    buf_deinit(&b);
}

static void printf_does_not_raise_the_cap(void **state)
{
    struct buf b;

    (void)state;
    buf_init(&b, 4);
    buf_printf(&b, "%d", 1); /* This allocates a fifth byte for the terminator. */
    buf_add_str(&b, "2345");
    assert_true(b.full);
    assert_int_equal(b.n, 1);
    buf_clear(&b);
    for (int i = 0; i < 5; i++) {
        buf_add_u8(&b, 'x');
    }
    assert_true(b.full);
    assert_int_equal(b.n, 4);
    buf_deinit(&b);
}

static void a_buffer_writes_bytes_in_order(void **state)
{
    struct buf b;

    (void)state;
    buf_init(&b, 1 << 20);
    buf_add_u16le(&b, 0x0201);
    buf_add_u32le(&b, 0x06050403);
    buf_add_u64le(&b, 0x0e0d0c0b0a090807);
    buf_add_u64be(&b, 0x0f10111213141516);
    for (size_t i = 0; i < b.n; i++) {
        assert_int_equal(b.p[i], (char)(i + 1));
    }
    assert_int_equal(b.n, 22);
    for (int i = 0; i < 10000; i++) {
        buf_add_str(&b, "0123456789");
    }
    assert_int_equal(b.n, 100022);
    assert_memory_equal(b.p + b.n - 10, "0123456789", 10);
    buf_deinit(&b);
}

static void an_arena_aligns_and_keeps(void **state)
{
    static const size_t sizes[] = {0, 1, 15, 16, 17, 4000, 8192, 8193, 100000};
    struct arena_pool pool;
    struct arena a;

    (void)state;
    arena_pool_init(&pool);
    for (int round = 0; round < 3; round++) {
        char *all[90];
        arena_init(&a, &pool);
        for (size_t i = 0; i < 90; i++) {
            arena_reserve(&a, i % 20 == 0 ? 1001 * i : 0);
            all[i] = arena_alloc(&a, sizes[i % 9]);
            assert_int_equal((uintptr_t)all[i] % 16, 0);
            memset(all[i], (int)i, sizes[i % 9]);
        }
        for (size_t i = 0; i < 90; i++) {
            for (size_t k = 0; k < sizes[i % 9]; k++) {
                assert_int_equal(all[i][k], (char)i);
            }
        }
        assert_string_equal(arena_printf(&a, "%s-%d", "n", 7), "n-7");
        assert_string_equal(arena_printf(&a, "%s, %.*s%.*s%%", "a", 2, "bcd", 9, "e"), "a, bce%");
        assert_string_equal(arena_printf(&a, "%s, %.*s%.*s.", "a", 2, "bcd", 9, "e"), "a, bce.");
        assert_int_equal(strlen(arena_printf(&a, "%s.", arena_printf(&a, "%511d", 7))), 512);
        assert_string_equal(arena_strdup(&a, SLICE("abc")), "abc");
        assert_string_equal(arena_strdup(&a, slice_of(NULL, 0)), "");
        for (size_t i = 0; i < 64; i++) { /* reused blocks hold old bytes: zalloc clears them */
            assert_int_equal(((char *)arena_zalloc(&a, 64))[i], 0);
        }
        assert_true(a.used_bytes > 10 * (4000 + 8192 + 8193 + 100000));
        arena_deinit(&a);
        assert_int_equal(pool.n_free > 0, POOL_REUSES);
    }
    arena_pool_deinit(&pool);
    arena_pool_deinit(&pool);
}

/* The whole content, to compare with the model. */
static void queue_is(const struct chunkq *q, const char *model, size_t n)
{
    char *out = mem_alloc(n + 1);

    assert_int_equal(q->n_bytes, n);
    assert_int_equal(chunkq_peek(q, 0, out, n + 1), n);
    assert_memory_equal(out, model, n);
    if (n > 2) {
        assert_int_equal(chunkq_peek(q, n / 2, out, n), n - n / 2);
        assert_memory_equal(out, model + n / 2, n - n / 2);
    }
    mem_free(out);
}

static void an_arena_joins_and_writes_numbers(void **state)
{
    struct arena a;

    (void)state;
    arena_init(&a, NULL);
    assert_string_equal(arena_join(&a, SLICE("host:"), SLICE("8080")), "host:8080");
    assert_string_equal(arena_join(&a, (struct slice){NULL, 0}, (struct slice){NULL, 0}), "");
    assert_string_equal(arena_u64(&a, 0), "0");
    assert_string_equal(arena_u64(&a, 1234567), "1234567");
    arena_deinit(&a);
}

static void a_chunk_queue_is_a_string(void **state)
{
    struct chunkq a, b;
    struct rng r;
    char model_a[8192] = {0}, model_b[8192] = {0};
    size_t na = 0, nb = 0;

    (void)state;
    rng_init_seed(&r, 3);
    chunkq_init(&a);
    chunkq_init(&b);
    for (int i = 0; i < 20000; i++) {
        char text[50];
        size_t n = rng_below(&r, sizeof text + 1);
        switch (rng_below(&r, 3)) {
        case 0:
            memset(text, 'a' + i % 26, sizeof text);
            if (na + n <= 4096) {
                chunkq_add_copy(&a, text, n);
                memcpy(model_a + na, text, n);
                na += n;
            }
            break;
        case 1:
            n = n > na ? na : n;
            if (nb + n <= 4096) {
                chunkq_move_n(&b, &a, n);
                memcpy(model_b + nb, model_a, n);
                nb += n;
                memmove(model_a, model_a + n, na -= n);
            }
            break;
        default:
            n = n > nb ? nb : n;
            chunkq_consume(&b, n);
            memmove(model_b, model_b + n, nb -= n);
            break;
        }
        queue_is(&a, model_a, na);
        queue_is(&b, model_b, nb);
    }
    chunkq_move(&b, &a);
    memcpy(model_b + nb, model_a, na);
    queue_is(&b, model_b, nb + na);
    assert_true(chunkq_empty(&a));
    chunkq_move(&b, &a); /* from an empty one */
    chunkq_deinit(&a);
    chunkq_deinit(&b);
    block_pool_release();
}

#ifdef POOL_UNDER_ASAN
static void the_sanitizer_sees_into_arenas_and_pools(void **state)
{
    (void)state;
    struct block *block = block_new(16384);
    struct arena_pool pool;
    const void *chunk;
    struct chunkq q;
    struct arena a;
    char *p;

    arena_pool_init(&pool);
    arena_init(&a, &pool);
    p = arena_alloc(&a, 32);
    (void)arena_alloc(&a, 32);
    assert_false(__asan_address_is_poisoned(p + 31));
    assert_true(__asan_address_is_poisoned(p + 32));
    arena_deinit(&a);
    assert_true(__asan_address_is_poisoned(p));

    chunkq_init(&q);
    chunkq_add(&q, block, p = block->data, 1);
    chunk = q.first;
    block_unref(block);
    chunkq_deinit(&q);
    assert_true(__asan_address_is_poisoned(chunk));
    assert_true(__asan_address_is_poisoned(p + 64));
}
#endif

static void shared_bytes_live_until_the_last_reader(void **state)
{
    struct block *block = block_new(16384);
    struct chunkq a, b;

    (void)state;
    memcpy(block->data, "hello world", 11);
    chunkq_init(&a);
    chunkq_init(&b);
    chunkq_add(&a, block, block->data, 5);
    chunkq_add(&a, block, block->data + 5, 6); /* adjacent: one chunk, one reference */
    assert_int_equal(block->refs, 2);
    chunkq_add(&a, block, block->data, 0);
    chunkq_share(&b, &a);
    assert_int_equal(block->refs, 3);
    block_unref(block);
    chunkq_consume(&a, 11);
    assert_true(chunkq_empty(&a));
    queue_is(&b, "hello world", 11);
    chunkq_deinit(&b);
    block_unref(NULL);
    block = block_new(16384); /* from the thread's pool; its own again */
    assert_int_equal(block->refs, 1);
    block_unref(block);
    block_pool_release();
}

/* Some of these sizes have a pool, from which the next block of that size is then filled. */
static void a_block_takes_over_a_buffer(void **state)
{
    static const size_t sizes[] = {0, 1, 100, 4096, 4097, 16384, 65535, 131072};

    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        struct block *block;
        struct buf b;
        buf_init(&b, sizes[i]);
        while (b.n < b.cap) {
            buf_add_u8(&b, (uint8_t)(b.n % 127));
        }
        block = block_take(&b);
        assert_true(b.p == NULL && block->refs == 1 && block->cap >= sizes[i]);
        for (size_t k = 0; k < sizes[i]; k++) {
            assert_int_equal(block->data[k], k % 127);
        }
        block_unref(block);
        block = block_new(sizes[i]);
        memset(block->data, 0, block->cap);
        block_unref(block);
    }
    block_pool_release();
}

static void *share_while_lent(void *queue)
{
    block_lend_begin();
    for (int i = 0; i < 200000; i++) {
        struct chunkq copy;
        chunkq_init(&copy);
        chunkq_share(&copy, queue);
        chunkq_deinit(&copy);
    }
    block_lend_end();
    block_pool_release();
    return NULL;
}

static void two_threads_may_share_a_lent_block(void **state)
{
    pthread_t other;
    struct chunkq q;

    (void)state;
    chunkq_init(&q);
    chunkq_add_copy(&q, "lent", 4);
    assert_int_equal(pthread_create(&other, NULL, share_while_lent, &q), 0);
    (void)share_while_lent(&q);
    assert_int_equal(pthread_join(other, NULL), 0);
    assert_true(block_is_exclusive(q.first->block));
    chunkq_deinit(&q);
    block_pool_release();
}

static void a_map_follows_its_model(void **state)
{
    uintptr_t model[500] = {0};
    struct strmap m;
    struct rng r;
    char key[16];
    size_t live = 0, seen = 0, cursor = 0;
    struct strmap_entry *e;

    (void)state;
    rng_init_seed(&r, 5);
    strmap_init(&m);
    assert_null(strmap_get(&m, SLICE("a")));
    assert_null(strmap_remove(&m, SLICE("a")));
    for (uintptr_t i = 1; i < 100000; i++) {
        size_t k = rng_below(&r, 500);
        struct slice s = slice_of(key, (size_t)snprintf(key, sizeof key, "%zu", k));
        uintptr_t old;
        if (rng_below(&r, 2) == 0) {
            old = (uintptr_t)strmap_put(&m, s, (void *)i);
            assert_int_equal(old, model[k]);
            model[k] = i;
        } else {
            old = (uintptr_t)strmap_remove(&m, s);
            assert_int_equal(old, model[k]);
            model[k] = 0;
        }
        assert_int_equal((uintptr_t)strmap_get(&m, s), model[k]);
    }
    for (size_t k = 0; k < 500; k++) {
        live += model[k] != 0;
    }
    assert_int_equal(m.n_live, live);
    while ((e = strmap_next(&m, &cursor)) != NULL) {
        uint64_t k;
        assert_int_equal(scan_u64(slice_of(e->key, e->key_n), 499, &k), 0);
        assert_int_equal((uintptr_t)e->value, model[k]);
        seen++;
    }
    assert_int_equal(seen, live);
    assert_true(m.alloc < 4096); /* holes are reused */
    strmap_deinit(&m);
}

static void a_map_keeps_the_order_and_the_empty_key(void **state)
{
    static const char *const want[] = {"b", "", "c", "a"};
    struct strmap_entry *e;
    struct strmap m;
    size_t at = 0;

    (void)state;
    strmap_init(&m);
    (void)strmap_put(&m, SLICE("b"), &m);
    (void)strmap_put(&m, SLICE("a"), &m);
    (void)strmap_put(&m, SLICE(""), &m);
    (void)strmap_put(&m, SLICE("c"), &m);
    (void)strmap_remove(&m, SLICE("a"));
    (void)strmap_put(&m, SLICE("a"), &at); /* again: at the end */
    for (size_t i = 0; (e = strmap_next(&m, &i)) != NULL;) {
        assert_string_equal(e->key, want[at++]);
    }
    assert_int_equal(at, 4);
    assert_ptr_equal(strmap_get(&m, SLICE("")), &m);
    strmap_deinit(&m);
}

static void chance_repeats_with_its_seed(void **state)
{
    unsigned seen[10] = {0};
    struct rng a, b, c;

    (void)state;
    rng_init_seed(&a, 42);
    rng_init_seed(&b, 42);
    rng_init_seed(&c, 43);
    for (int i = 0; i < 100; i++) {
        uint64_t v = rng_u64(&a);
        assert_true(v == rng_u64(&b));
        assert_true(v != rng_u64(&c));
    }
    for (int i = 0; i < 10000; i++) {
        seen[rng_below(&a, 10)]++;
    }
    for (int i = 0; i < 10; i++) { /* 1000 expected, sigma 30 */
        assert_in_range(seen[i], 800, 1200);
    }
    assert_int_equal(rng_below(&a, 1), 0);
}

/* The leak sanitizer reports whatever the helper has not freed. */
static void a_helper_frees_only_large_blocks(void **state)
{
    void *small = mem_alloc(64), *large = mem_alloc(RECLAIM_BLOCK_BYTES_MIN);

    (void)state;
    assert_false(reclaim_take(large));
    reclaim_init(RECLAIM_WAITING_BYTES_MAX);
    assert_false(reclaim_take(NULL));
    assert_false(reclaim_take(small));
    assert_true(reclaim_take(large));
    for (int i = 0; i < 100; i++) {
        mem_free(mem_alloc(RECLAIM_WAITING_BYTES_MAX / 32));
    }
    reclaim_deinit();
    mem_free(small);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_buffer_stops_at_its_cap),
        cmocka_unit_test(a_large_incoming_buffer_is_not_moved),
        cmocka_unit_test(printf_fills_the_callers_room_exactly),
        cmocka_unit_test(printf_grows_a_buffer_without_a_cap),
        cmocka_unit_test(printf_does_not_raise_the_cap),
        cmocka_unit_test(a_buffer_writes_bytes_in_order),
        cmocka_unit_test(an_arena_aligns_and_keeps),
        cmocka_unit_test(an_arena_joins_and_writes_numbers),
        cmocka_unit_test(a_helper_frees_only_large_blocks),
        cmocka_unit_test(a_chunk_queue_is_a_string),
#ifdef POOL_UNDER_ASAN
        cmocka_unit_test(the_sanitizer_sees_into_arenas_and_pools),
#endif
        cmocka_unit_test(shared_bytes_live_until_the_last_reader),
        cmocka_unit_test(a_block_takes_over_a_buffer),
        cmocka_unit_test(two_threads_may_share_a_lent_block),
        cmocka_unit_test(a_map_follows_its_model),
        cmocka_unit_test(a_map_keeps_the_order_and_the_empty_key),
        cmocka_unit_test(chance_repeats_with_its_seed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
