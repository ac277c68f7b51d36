#include "base/chunkq.h"

#include <stdatomic.h>
#include <string.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/pool.h"

/* Each thread keeps chunks and blocks for reuse, so a request or an event passes without an
 * allocation. Small blocks come in powers of two, and the last two pools are for the sizes that
 * streams read into. */
#define BLOCK_SMALL_SHIFT    6
#define BLOCK_SMALL_SIZES    7
#define BLOCK_SMALL_MIN      (1u << BLOCK_SMALL_SHIFT)
#define BLOCK_SMALL_MAX      (BLOCK_SMALL_MIN << (BLOCK_SMALL_SIZES - 1))
#define BLOCK_READ_CAP       16384
#define BLOCK_BULK_CAP       131072
#define BLOCK_POOL_MAX       256
#define BLOCK_POOL_BYTES_MAX (4u << 20)
#define CHUNK_POOL_MAX       1024
#define CHUNK_SLAB_CHUNKS    100
#define CHUNK_KEPT_BYTES_MIN 64
#define CHUNK_WASTE_FACTOR   8 /* A full HTTP/2 frame or TLS record may keep a bulk block. */

/* A translated turn has hundreds of chunks. If they were scattered over the heap, each step along
 * its queue would miss the cache. */
struct chunk_slab {
    _Atomic size_t n_kept; /* In a queue, or in the pool of any thread. */
    struct chunk v[CHUNK_SLAB_CHUNKS];
};

struct block_pool {
    size_t n;
    struct block *first; /* The data of each holds the address of the next. */
};
static _Thread_local struct block_pool block_pools[BLOCK_SMALL_SIZES + 2];
static _Thread_local struct {
    struct chunk *first;
    size_t n;
} chunk_pool;
static _Thread_local unsigned block_n_loans;

static unsigned block_small_index(size_t cap)
{
    return 64 - BLOCK_SMALL_SHIFT -
           (unsigned)__builtin_clzll(cap > BLOCK_SMALL_MIN ? cap - 1 : BLOCK_SMALL_MIN - 1);
}

/* NULL: blocks of this size are not kept. */
static struct block_pool *block_pool_of(size_t cap)
{
    return cap <= BLOCK_SMALL_MAX  ? &block_pools[block_small_index(cap)]
           : cap == BLOCK_READ_CAP ? &block_pools[BLOCK_SMALL_SIZES]
           : cap == BLOCK_BULK_CAP ? &block_pools[BLOCK_SMALL_SIZES + 1]
                                   : NULL;
}

static struct block *block_pool_take(struct block_pool *pool)
{
    struct block *b = pool->first;

    memcpy(&pool->first, b->data, sizeof(struct block *));
    pool->n--;
    return b;
}

struct block *block_new(size_t cap)
{
    struct block_pool *pool = block_pool_of(cap);
    struct block *b;

    if (pool != NULL && pool->n > 0) {
        b = block_pool_take(pool);
    } else {
        ASSERT(cap <= UINT32_MAX);
        cap = cap <= BLOCK_SMALL_MAX ? BLOCK_SMALL_MIN << block_small_index(cap) : cap;
        b = mem_alloc(sizeof *b + cap);
        b->cap = (uint32_t)cap;
    }
    b->refs = 1;
    return b;
}

/* Moving bytes that are in the CPU's cache costs less than copying them to other memory. */
struct block *block_take(struct buf *from)
{
    size_t n;
    char *p = buf_take(from, &n);
    struct block *b;

    if (block_pool_of(n) != NULL) {
        b = block_new(n);
        (void)slice_put(b->data, slice_of(p, n));
        mem_free(p);
        return b;
    }
    ASSERT(n <= UINT32_MAX);
    b = mem_realloc(p, sizeof *b + n);
    memmove(b->data, b, n);
    *b = (struct block){.refs = 1, .cap = (uint32_t)n};
    return b;
}

void block_lend_begin(void)
{
    block_n_loans++;
}

void block_lend_end(void)
{
    ASSERT(block_n_loans > 0);
    block_n_loans--;
}

struct block *block_ref(struct block *b)
{
    if (__builtin_expect(block_n_loans == 0, 1)) {
        b->refs++;
    } else {
        (void)__atomic_add_fetch(&b->refs, 1, __ATOMIC_RELAXED);
    }
    return b;
}

/* These two are not inlined, so that block_drop() can be. */
__attribute__((noinline)) static void block_free(struct block *b)
{
    struct block_pool *pool = block_pool_of(b->cap);

    if (POOL_REUSES && pool != NULL && pool->n < BLOCK_POOL_MAX &&
        pool->n * b->cap < BLOCK_POOL_BYTES_MAX) {
        memcpy(b->data, &pool->first, sizeof(struct block *));
        pool->first = b;
        pool->n++;
    } else {
        mem_free(b);
    }
}

__attribute__((noinline, cold)) static void block_unref_lent(struct block *b)
{
    if (__atomic_sub_fetch(&b->refs, 1, __ATOMIC_ACQ_REL) == 0) {
        block_free(b);
    }
}

__attribute__((always_inline)) static inline void block_drop(struct block *b)
{
    if (block_n_loans > 0) {
        block_unref_lent(b);
    } else if (--b->refs == 0) {
        block_free(b);
    }
}

void block_unref(struct block *b)
{
    if (b != NULL) {
        block_drop(b);
    }
}

static void chunk_pool_add(struct chunk *c)
{
    c->next = chunk_pool.first;
    chunk_pool.first = c;
    chunk_pool.n++;
}

__attribute__((noinline)) static void chunk_pool_fill(void)
{
    struct chunk_slab *slab = mem_alloc(sizeof *slab);

    atomic_init(&slab->n_kept, CHUNK_SLAB_CHUNKS);
    for (size_t i = CHUNK_SLAB_CHUNKS; i-- > 0;) {
        slab->v[i].slab = slab;
        chunk_pool_add(&slab->v[i]);
    }
}

static void chunk_retire(struct chunk *c)
{
    struct chunk_slab *slab = c->slab;

    if (atomic_fetch_sub(&slab->n_kept, 1) == 1) {
        mem_free(slab);
    }
}

void block_pool_release(void)
{
    for (size_t i = 0; i < ARRAY_LEN(block_pools); i++) {
        while (block_pools[i].n > 0) {
            mem_free(block_pool_take(&block_pools[i]));
        }
    }
    while (chunk_pool.first != NULL) {
        struct chunk *c = chunk_pool.first;
        chunk_pool.first = c->next;
        chunk_retire(c);
    }
    chunk_pool.n = 0;
}

static inline struct chunk *chunk_new(struct block *block, const char *p, size_t n)
{
    struct chunk *c;

    if (!POOL_REUSES) {
        return mem_dup(&(struct chunk){.block = block_ref(block), .p = p, .n = n}, sizeof *c);
    }
    if (chunk_pool.first == NULL) {
        chunk_pool_fill();
    }
    c = chunk_pool.first;
    chunk_pool.first = c->next;
    chunk_pool.n--;
    *c = (struct chunk){.block = block_ref(block), .p = p, .n = n, .slab = c->slab};
    return c;
}

static void chunk_free(struct chunk *c)
{
    block_drop(c->block);
    if (!POOL_REUSES) {
        mem_free(c);
    } else if (chunk_pool.n < CHUNK_POOL_MAX) {
        chunk_pool_add(c);
    } else {
        chunk_retire(c);
    }
}

void chunkq_init(struct chunkq *q)
{
    *q = (struct chunkq){0};
    q->last = NULL;
}

static void chunkq_push(struct chunkq *q, struct chunk *c)
{
    c->next = NULL;
    if (q->first == NULL) {
        q->first = c;
    } else {
        *q->last = c;
    }
    q->last = &c->next;
    q->n_bytes += c->n;
}

static struct chunk *chunkq_pop(struct chunkq *q)
{
    struct chunk *c = q->first;

    q->first = c->next;
    q->n_bytes -= c->n;
    if (q->first == NULL) {
        q->last = NULL;
    }
    return c;
}

void chunkq_deinit(struct chunkq *q)
{
    while (q->first != NULL) {
        chunk_free(chunkq_pop(q));
    }
}

static struct chunk *chunkq_last(const struct chunkq *q)
{
    return q->first == NULL ? NULL : CONTAINER_OF(q->last, struct chunk, next);
}

void chunkq_add(struct chunkq *q, struct block *block, const char *p, size_t n)
{
    struct chunk *last = chunkq_last(q);

    if (n == 0) {
        return;
    }
    ASSERT(p >= block->data && p + n <= block->data + block->cap);
    if (last != NULL && last->block == block && last->p + last->n == p) {
        last->n += n;
        q->n_bytes += n;
        return;
    }
    chunkq_push(q, chunk_new(block, p, n));
}

void chunkq_add_copy(struct chunkq *q, const void *p, size_t n)
{
    struct chunk *last = chunkq_last(q);
    struct block *b;

    if (n == 0) {
        return;
    }
    /* If only the last chunk refers to its block, the rest of that block is free. */
    if (last != NULL && block_is_exclusive(last->block)) {
        size_t used = (size_t)(last->p - last->block->data) + last->n;
        if (n <= last->block->cap - used) {
            memcpy(last->block->data + used, p, n);
            last->n += n;
            q->n_bytes += n;
            return;
        }
    }
    b = block_new(n);
    memcpy(b->data, p, n);
    chunkq_add(q, b, b->data, n);
    block_unref(b);
}

void chunkq_add_compact(struct chunkq *q, struct block *block, const char *p, size_t n)
{
    const struct chunk *last = chunkq_last(q);
    bool is_kept = n >= block->cap / CHUNK_WASTE_FACTOR && n >= CHUNK_KEPT_BYTES_MIN;

    if (last == NULL) { /* Most queues get no second piece. */
        is_kept = is_kept || block->cap <= BLOCK_READ_CAP;
    } else {
        is_kept = is_kept || (last->block == block && last->p + last->n == p);
    }
    if (is_kept) {
        chunkq_add(q, block, p, n);
    } else {
        chunkq_add_copy(q, p, n);
    }
}

void chunkq_move_compact(struct chunkq *q, struct chunkq *from)
{
    for (const struct chunk *c = from->first; c != NULL; c = c->next) {
        chunkq_add_compact(q, c->block, c->p, c->n);
    }
    chunkq_deinit(from);
}

void chunkq_move(struct chunkq *q, struct chunkq *from)
{
    if (from->first == NULL) {
        return;
    }
    if (q->first == NULL) {
        q->first = from->first;
    } else {
        *q->last = from->first;
    }
    q->last = from->last;
    q->n_bytes += from->n_bytes;
    chunkq_init(from);
}

void chunkq_move_n(struct chunkq *q, struct chunkq *from, size_t n)
{
    while (n > 0 && from->first != NULL) {
        struct chunk *c = from->first;
        if (c->n > n) {
            chunkq_add(q, c->block, c->p, n);
            chunkq_consume(from, n);
            return;
        }
        n -= c->n;
        chunkq_push(q, chunkq_pop(from));
    }
}

void chunkq_share(struct chunkq *q, const struct chunkq *from)
{
    const struct chunk *c = from->first;

    if (c == NULL) {
        return;
    }
    chunkq_add(q, c->block, c->p, c->n); /* It may continue the last chunk. */
    while ((c = c->next) != NULL) {
        chunkq_push(q, chunk_new(c->block, c->p, c->n));
    }
}

void chunkq_share_range(struct chunkq *q, const struct chunkq *from, size_t at, size_t end)
{
    struct chunkq all;

    chunkq_init(&all);
    chunkq_share(&all, from);
    chunkq_consume(&all, at);
    chunkq_move_n(q, &all, end - at);
    chunkq_deinit(&all);
}

void chunkq_consume(struct chunkq *q, size_t n)
{
    ASSERT(n <= q->n_bytes);
    while (n > 0) {
        struct chunk *c = q->first;
        if (c->n > n) {
            c->p += n;
            c->n -= n;
            q->n_bytes -= n;
            return;
        }
        n -= c->n;
        chunk_free(chunkq_pop(q));
    }
}

size_t chunkq_peek(const struct chunkq *q, size_t at, void *out, size_t n)
{
    char *to = out;
    size_t done = 0;

    for (const struct chunk *c = q->first; c != NULL && done < n; c = c->next) {
        size_t take;
        if (at >= c->n) {
            at -= c->n;
            continue;
        }
        take = c->n - at < n - done ? c->n - at : n - done;
        memcpy(to + done, c->p + at, take);
        done += take;
        at = 0;
    }
    return done;
}
