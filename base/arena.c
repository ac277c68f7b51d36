#include "base/arena.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/pool.h"
#include "base/text/format.h"

/* Every open request holds several arenas, so their first blocks are small. Sizes up to the largest
 * come in steps, and each step has a free list. */
#define ARENA_STEP_BYTES      512
#define ARENA_BLOCK_BYTES_MAX (ARENA_POOL_SIZES * ARENA_STEP_BYTES)
#define ARENA_POOL_BLOCKS_MAX 8192
#define ARENA_REDZONE_BYTES   (POOL_REUSES ? 0 : 16) /* Poisoned, after each allocation. */

struct arena_block {
    struct arena_block *next;
    size_t cap;
    _Alignas(16) char data[];
};

void arena_pool_init(struct arena_pool *p)
{
    *p = (struct arena_pool){0};
}

void arena_pool_deinit(struct arena_pool *p)
{
    for (size_t i = 0; i < ARENA_POOL_SIZES; i++) {
        while (p->free[i] != NULL) {
            struct arena_block *b = p->free[i];
            p->free[i] = b->next;
            mem_free(b);
        }
    }
    p->n_free = 0;
}

void arena_init(struct arena *a, struct arena_pool *pool)
{
    *a = (struct arena){.pool = pool};
}

/* Returns the free list for blocks of @cap bytes, or NULL if they are not kept. */
static struct arena_block **arena_free_list(struct arena_pool *pool, size_t cap)
{
    return POOL_REUSES && pool != NULL && cap <= ARENA_BLOCK_BYTES_MAX
               ? &pool->free[cap / ARENA_STEP_BYTES - 1]
               : NULL;
}

/* Blocks grow with the arena, so that the unused end of the last one stays a small part of it. */
static size_t arena_block_bytes(const struct arena *a, size_t n)
{
    size_t cap = a->used_bytes / 8 + 1;

    if (n > ARENA_BLOCK_BYTES_MAX) {
        return n;
    }
    cap = cap > ARENA_BLOCK_BYTES_MAX ? ARENA_BLOCK_BYTES_MAX : cap;
    cap = cap < n ? n : cap;
    return (cap + ARENA_STEP_BYTES - 1) / ARENA_STEP_BYTES * ARENA_STEP_BYTES;
}

static char *arena_add_block(struct arena *a, size_t cap)
{
    struct arena_block **list = arena_free_list(a->pool, cap), *b;

    if (list != NULL && *list != NULL) {
        b = *list;
        *list = b->next;
        a->pool->n_free--;
    } else {
        b = mem_alloc(sizeof *b + cap);
        b->cap = cap;
        POOL_POISON(b->data, cap);
    }
    b->next = a->block;
    a->block = b;
    return b->data;
}

/* Allocates from a new block. It is not inlined, so that arena_alloc() can be. */
__attribute__((noinline)) static void *arena_grow(struct arena *a, size_t size)
{
    const size_t cap = arena_block_bytes(a, size);
    char *p = arena_add_block(a, cap);

    if (cap - size >= a->room) { /* The block with more room left takes the next allocations. */
        a->at = p + size;
        a->room = cap - size;
    }
    return p;
}

void *arena_alloc(struct arena *a, size_t n)
{
    const size_t size = ((n + 15) & ~(size_t)15) + ARENA_REDZONE_BYTES;
    char *p = a->at;

    ASSERT(size >= n);
    if (size > a->room || p == NULL) {
        p = arena_grow(a, size);
    } else {
        a->at += size;
        a->room -= size;
    }
    a->used_bytes += size - ARENA_REDZONE_BYTES;
    POOL_UNPOISON(p, n);
    return p;
}

void arena_reserve(struct arena *a, size_t n)
{
    if (n > ARENA_BLOCK_BYTES_MAX) {
        a->at = arena_add_block(a, n);
        a->room = n;
    }
}

void arena_deinit(struct arena *a)
{
    struct arena_pool *pool = a->pool;
    struct arena_block *b = a->block;

    while (b != NULL) { /* @a may lie inside one of its own blocks: not touched any more. */
        struct arena_block *next = b->next, **list = arena_free_list(pool, b->cap);
        if (list != NULL && pool->n_free < ARENA_POOL_BLOCKS_MAX) {
            b->next = *list;
            *list = b;
            pool->n_free++;
        } else {
            mem_free(b);
        }
        b = next;
    }
}

void arena_adopt(struct arena *a, struct arena *from)
{
    struct arena_block **last = &from->block;

    while (*last != NULL) {
        last = &(*last)->next;
    }
    *last = a->block;
    a->block = from->block;
    a->used_bytes += from->used_bytes;
    arena_init(from, from->pool);
}

void *arena_zalloc(struct arena *a, size_t n)
{
    return memset(arena_alloc(a, n), 0, n);
}

void *arena_dup(struct arena *a, const void *p, size_t n)
{
    void *copy = arena_alloc(a, n);

    if (n > 0) {
        memcpy(copy, p, n);
    }
    return copy;
}

char *arena_strdup(struct arena *a, struct slice s)
{
    char *copy = arena_alloc(a, s.n + 1);

    *slice_put(copy, s) = 0;
    return copy;
}

struct slice arena_slice(struct arena *a, struct slice s)
{
    return slice_of(arena_strdup(a, s), s.n);
}

char *arena_join(struct arena *a, struct slice first, struct slice second)
{
    char *text = arena_alloc(a, first.n + second.n + 1);

    *slice_put(slice_put(text, first), second) = 0;
    return text;
}

char *arena_u64(struct arena *a, uint64_t v)
{
    return (char *)(uintptr_t)arena_u64_slice(a, v).p;
}

struct slice arena_u64_slice(struct arena *a, uint64_t v)
{
    char *text = arena_alloc(a, SLICE_U64_BYTES + 1), *end = slice_put_u64(text, v);

    *end = 0;
    return slice_of(text, (size_t)(end - text));
}

char *arena_printf(struct arena *a, const char *fmt, ...)
{
    va_list ap;
    char usual[512], *text;
    size_t n;

    va_start(ap, fmt);
    n = format_text(usual, sizeof usual, fmt, ap);
    va_end(ap);
    text = arena_alloc(a, n + 1);
    if (n < sizeof usual) {
        return memcpy(text, usual, n + 1);
    }
    va_start(ap, fmt);
    (void)format_text(text, n + 1, fmt, ap);
    va_end(ap);
    return text;
}
