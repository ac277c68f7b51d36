#include "node/policy/cache/semantic_index.h"

#include <math.h>
#include <pthread.h>
#include <string.h>

#include "base/check.h"
#include "base/list.h"
#include "base/mem.h"

#define SEMANTIC_BUCKETS  4096
#define SEMANTIC_SCAN_MAX 1024 /* A lookup compares this many of a bucket's newest entries. */
#define SEMANTIC_BLOCK    128  /* The compiler vectorizes only a loop of a constant length. */

struct semantic_entry {
    struct list link, age; /* In its bucket, newest first, and in `ages`, oldest first. */
    uint8_t part[CACHE_KEY_BYTES], key[CACHE_KEY_BYTES];
    char request[SEMANTIC_ID_BYTES];
    int64_t until_ms;
    double norm;
    size_t n, text_n;
    int8_t v[]; /* The question's text follows the vector. */
};
struct semantic_index {
    pthread_mutex_t mutex;
    struct list buckets[SEMANTIC_BUCKETS], ages;
    uint64_t bytes, bytes_max;
};

bool semantic_vector_of(const double *from, size_t n, struct semantic_vector *ret)
{
    double largest = 0;

    for (size_t i = 0; i < n; i++) {
        largest = fabs(from[i]) > largest ? fabs(from[i]) : largest;
    }
    if (n == 0 || n > SEMANTIC_DIMS_MAX || !(largest > 0) || isinf(largest)) {
        return false;
    }
    ret->n = n;
    for (size_t i = 0; i < n; i++) {
        ret->v[i] = (int8_t)lrint(from[i] / largest * 127);
    }
    return true;
}

static int64_t semantic_dot(const int8_t *a, const int8_t *b, size_t n)
{
    int64_t sum = 0;

    for (; n >= SEMANTIC_BLOCK; n -= SEMANTIC_BLOCK, a += SEMANTIC_BLOCK, b += SEMANTIC_BLOCK) {
        int32_t partial = 0;
        for (size_t k = 0; k < SEMANTIC_BLOCK; k++) {
            partial += a[k] * b[k];
        }
        sum += partial;
    }
    for (size_t k = 0; k < n; k++) {
        sum += (int32_t)(a[k] * b[k]);
    }
    return sum;
}

static double semantic_norm(const int8_t *v, size_t n)
{
    return sqrt((double)semantic_dot(v, v, n));
}

int64_t semantic_vector_similarity(const struct semantic_vector *a, const struct semantic_vector *b)
{
    const double norms = semantic_norm(a->v, a->n) * semantic_norm(b->v, b->n);

    return a->n == b->n ? (int64_t)((double)semantic_dot(a->v, b->v, a->n) / norms * SEMANTIC_SCALE)
                        : SEMANTIC_SCALE;
}

struct semantic_index *semantic_index_new(uint64_t bytes_max)
{
    struct semantic_index *n = mem_zalloc(sizeof *n);

    (void)pthread_mutex_init(&n->mutex, NULL);
    for (size_t i = 0; i < SEMANTIC_BUCKETS; i++) {
        list_init(&n->buckets[i]);
    }
    list_init(&n->ages);
    n->bytes_max = bytes_max;
    return n;
}

static size_t semantic_bytes(const struct semantic_entry *e)
{
    return sizeof *e + e->n + e->text_n;
}

/* The lock must be held. */
static void semantic_shrink(struct semantic_index *n, uint64_t to)
{
    while (n->bytes > to) {
        struct semantic_entry *e = LIST_FIRST(&n->ages, struct semantic_entry, age);
        n->bytes -= semantic_bytes(e);
        list_remove(&e->age);
        list_remove(&e->link);
        mem_free(e);
    }
}

void semantic_index_free(struct semantic_index *n)
{
    if (n != NULL) {
        semantic_shrink(n, 0);
        (void)pthread_mutex_destroy(&n->mutex);
        mem_free(n);
    }
}

static struct list *semantic_bucket(struct semantic_index *n, const uint8_t part[CACHE_KEY_BYTES])
{
    return &n->buckets[(part[0] << 8 | part[1]) % SEMANTIC_BUCKETS];
}

void semantic_index_add(struct semantic_index *n, const struct semantic_question *q)
{
    size_t text_n = strlen(q->text);
    struct semantic_entry *e = mem_alloc(sizeof *e + q->vector.n + text_n);

    memcpy(e->part, q->part, sizeof e->part);
    memcpy(e->key, q->key, sizeof e->key);
    memcpy(e->request, q->request, sizeof e->request);
    memcpy(e->v, q->vector.v, q->vector.n);
    memcpy(e->v + q->vector.n, q->text, text_n);
    e->n = q->vector.n;
    e->text_n = text_n;
    e->until_ms = q->until_ms;
    e->norm = semantic_norm(e->v, e->n);
    (void)pthread_mutex_lock(&n->mutex);
    list_push_front(semantic_bucket(n, q->part), &e->link);
    list_push_back(&n->ages, &e->age);
    n->bytes += semantic_bytes(e);
    semantic_shrink(n, n->bytes_max);
    (void)pthread_mutex_unlock(&n->mutex);
}

/* Returns the cosine similarity of @e and @q, or 0 if @e is not an acceptable match. */
static int64_t semantic_similarity(const struct semantic_entry *e,
                                   const struct semantic_question *q, double norm, int64_t now_ms,
                                   int64_t threshold)
{
    struct slice text = slice_of((const char *)e->v + e->n, e->text_n);
    int64_t similarity;

    if (memcmp(e->part, q->part, sizeof e->part) != 0 || e->n != q->vector.n ||
        e->until_ms <= now_ms) {
        return 0;
    }
    similarity = (int64_t)((double)semantic_dot(e->v, q->vector.v, e->n) / (e->norm * norm) *
                           SEMANTIC_SCALE);
    return similarity >= threshold && equivalence_possible(text, slice_str(q->text)) ? similarity
                                                                                     : 0;
}

int64_t semantic_index_find(struct semantic_index *n, const struct semantic_question *q,
                            int64_t now_ms, int64_t threshold, struct semantic_question *ret)
{
    double norm = semantic_norm(q->vector.v, q->vector.n);
    int64_t best = 0;
    size_t compared = 0;

    (void)pthread_mutex_lock(&n->mutex);
    LIST_EACH (it, semantic_bucket(n, q->part)) {
        const struct semantic_entry *e = LIST_ENTRY(it, struct semantic_entry, link);
        int64_t similarity =
            semantic_similarity(e, q, norm, now_ms, best >= threshold ? best + 1 : threshold);
        if (similarity > best) {
            best = similarity;
            memcpy(ret->key, e->key, sizeof ret->key);
            memcpy(ret->request, e->request, sizeof ret->request);
            ret->until_ms = e->until_ms;
            (void)slice_copy_str(slice_of((const char *)e->v + e->n, e->text_n), ret->text,
                                 sizeof ret->text);
        }
        if (++compared == SEMANTIC_SCAN_MAX) {
            break;
        }
    }
    (void)pthread_mutex_unlock(&n->mutex);
    return best;
}
