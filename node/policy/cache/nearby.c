#include "node/policy/cache/nearby.h"

#include <math.h>
#include <pthread.h>
#include <string.h>

#include "base/check.h"
#include "base/list.h"
#include "base/mem.h"

#define NEARBY_BUCKETS   4096
#define NEARBY_LOOKS_MAX 1024 /* Questions of a part that are compared: the newest. */

struct nearby_entry {
    struct list link, age; /* In its bucket, newest first; of all, oldest first. */
    uint8_t part[CACHE_KEY_BYTES], key[CACHE_KEY_BYTES];
    int64_t until_ms;
    double length;
    size_t n, text_n;
    int8_t v[]; /* Then the text. */
};
struct nearby {
    pthread_mutex_t mutex;
    struct list buckets[NEARBY_BUCKETS], ages;
    uint64_t bytes, bytes_max;
};

bool nearby_vector_of(const double *from, size_t n, struct nearby_vector *ret)
{
    double most = 0;

    for (size_t i = 0; i < n; i++) {
        most = fabs(from[i]) > most ? fabs(from[i]) : most;
    }
    if (n == 0 || n > NEARBY_DIMS_MAX || !(most > 0) || isinf(most)) {
        return false;
    }
    ret->n = n;
    for (size_t i = 0; i < n; i++) {
        ret->v[i] = (int8_t)lrint(from[i] / most * 127);
    }
    return true;
}

static int64_t nearby_product(const int8_t *a, const int8_t *b, size_t n)
{
    int64_t sum = 0;

    for (size_t i = 0; i < n; i += 1024) { /* 32 bits hold so many products. */
        int32_t some = 0;
        size_t end = i + 1024 < n ? i + 1024 : n;
        for (size_t k = i; k < end; k++) {
            some += a[k] * b[k];
        }
        sum += some;
    }
    return sum;
}

static double nearby_length(const int8_t *v, size_t n)
{
    return sqrt((double)nearby_product(v, v, n));
}

struct nearby *nearby_new(uint64_t bytes_max)
{
    struct nearby *n = mem_zalloc(sizeof *n);

    (void)pthread_mutex_init(&n->mutex, NULL);
    for (size_t i = 0; i < NEARBY_BUCKETS; i++) {
        list_init(&n->buckets[i]);
    }
    list_init(&n->ages);
    n->bytes_max = bytes_max;
    return n;
}

static size_t nearby_bytes(const struct nearby_entry *e)
{
    return sizeof *e + e->n + e->text_n;
}

/* Locked. */
static void nearby_shrink(struct nearby *n, uint64_t to)
{
    while (n->bytes > to) {
        struct nearby_entry *e = LIST_FIRST(&n->ages, struct nearby_entry, age);
        n->bytes -= nearby_bytes(e);
        list_remove(&e->age);
        list_remove(&e->link);
        mem_free(e);
    }
}

void nearby_free(struct nearby *n)
{
    if (n != NULL) {
        nearby_shrink(n, 0);
        (void)pthread_mutex_destroy(&n->mutex);
        mem_free(n);
    }
}

static struct list *nearby_bucket(struct nearby *n, const uint8_t part[CACHE_KEY_BYTES])
{
    return &n->buckets[(part[0] << 8 | part[1]) % NEARBY_BUCKETS];
}

void nearby_add(struct nearby *n, const struct nearby_question *q)
{
    size_t text_n = strlen(q->text);
    struct nearby_entry *e = mem_alloc(sizeof *e + q->vector.n + text_n);

    memcpy(e->part, q->part, sizeof e->part);
    memcpy(e->key, q->key, sizeof e->key);
    memcpy(e->v, q->vector.v, q->vector.n);
    memcpy(e->v + q->vector.n, q->text, text_n);
    e->n = q->vector.n;
    e->text_n = text_n;
    e->until_ms = q->until_ms;
    e->length = nearby_length(e->v, e->n);
    (void)pthread_mutex_lock(&n->mutex);
    list_push_front(nearby_bucket(n, q->part), &e->link);
    list_push_back(&n->ages, &e->age);
    n->bytes += nearby_bytes(e);
    nearby_shrink(n, n->bytes_max);
    (void)pthread_mutex_unlock(&n->mutex);
}

/* How alike, if it may be the same question at all. */
static int64_t nearby_look(const struct nearby_entry *e, const struct nearby_question *q,
                           double length, int64_t now_ms, int64_t least)
{
    struct slice text = slice_of((const char *)e->v + e->n, e->text_n);
    int64_t similar;

    if (memcmp(e->part, q->part, sizeof e->part) != 0 || e->n != q->vector.n ||
        e->until_ms <= now_ms) {
        return 0;
    }
    similar = (int64_t)((double)nearby_product(e->v, q->vector.v, e->n) / (e->length * length) *
                        NEARBY_ONE);
    return similar >= least && alike_may(text, slice_str(q->text)) ? similar : 0;
}

int64_t nearby_find(struct nearby *n, const struct nearby_question *q, int64_t now_ms,
                    int64_t least, struct nearby_question *ret)
{
    double length = nearby_length(q->vector.v, q->vector.n);
    int64_t best = 0;
    size_t looks = 0;

    (void)pthread_mutex_lock(&n->mutex);
    LIST_EACH (it, nearby_bucket(n, q->part)) {
        const struct nearby_entry *e = LIST_ENTRY(it, struct nearby_entry, link);
        int64_t similar = nearby_look(e, q, length, now_ms, best >= least ? best + 1 : least);
        if (similar > best) {
            best = similar;
            memcpy(ret->key, e->key, sizeof ret->key);
            ret->until_ms = e->until_ms;
            (void)slice_copy_str(slice_of((const char *)e->v + e->n, e->text_n), ret->text,
                                 sizeof ret->text);
        }
        if (++looks == NEARBY_LOOKS_MAX) {
            break;
        }
    }
    (void)pthread_mutex_unlock(&n->mutex);
    return best;
}
