#include "node/policy/cache/cache.h"

#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/policy/cache/cache_i.h"

#define CACHE_BUCKETS_MIN 1024
#define CACHE_PIECE_BYTES (64u << 10) /* The largest that is made ahead of what comes. */

struct cache *cache_new(uint64_t bytes_max)
{
    struct cache *c = mem_zalloc(sizeof *c);

    (void)pthread_mutex_init(&c->mutex, NULL);
    list_init(&c->kept);
    c->bytes_max = bytes_max;
    c->n_buckets = CACHE_BUCKETS_MIN;
    while (c->n_buckets < bytes_max / 4096 && c->n_buckets < 1u << 24) {
        c->n_buckets *= 2;
    }
    c->buckets = mem_zalloc(c->n_buckets * sizeof(struct cache_answer *));
    return c;
}

void cache_lock(struct cache *c)
{
    (void)pthread_mutex_lock(&c->mutex);
}

void cache_unlock(struct cache *c)
{
    (void)pthread_mutex_unlock(&c->mutex);
}

static void answer_unref(struct cache_answer *a)
{
    struct cache_piece *next;

    if (atomic_fetch_sub_explicit(&a->refs, 1, memory_order_acq_rel) != 1) {
        return;
    }
    for (struct cache_piece *p = a->first; p != NULL; p = next) {
        next = atomic_load_explicit(&p->next, memory_order_relaxed);
        mem_free(p);
    }
    mem_free(a);
}

static struct cache_answer **cache_place(struct cache *c, const uint8_t key[CACHE_KEY_BYTES])
{
    struct cache_answer **at;
    uint64_t hash;

    memcpy(&hash, key, sizeof hash); /* It is a hash already. */
    at = &c->buckets[hash & (c->n_buckets - 1)];
    while (*at != NULL && memcmp((*at)->key, key, CACHE_KEY_BYTES) != 0) {
        at = &(*at)->next;
    }
    return at;
}

/* Nobody finds it any more. True: the reference of the table is the caller's, to be given back
 * without the lock. */
static bool cache_forget(struct cache *c, struct cache_answer *a)
{
    struct cache_answer **at;

    if (!a->known) {
        return false;
    }
    at = cache_place(c, a->key);
    ASSERT(*at == a);
    *at = a->next;
    a->known = false;
    if (!list_empty(&a->link)) {
        list_remove(&a->link);
        c->counts.bytes -= a->alloc;
        c->counts.answers--;
    }
    return true;
}

/* One that must go for others to have room; NULL: none. */
static struct cache_answer *cache_oldest(struct cache *c)
{
    struct cache_answer *a = NULL;

    cache_lock(c);
    if (c->counts.bytes > c->bytes_max && !list_empty(&c->kept)) {
        a = LIST_ENTRY(c->kept.next, struct cache_answer, link);
        (void)cache_forget(c, a);
    }
    cache_unlock(c);
    return a;
}

void cache_free(struct cache *c)
{
    struct cache_answer *a;

    if (c == NULL) {
        return;
    }
    kept_stop(c->disk);
    c->bytes_max = 0;
    while ((a = cache_oldest(c)) != NULL) {
        answer_unref(a);
    }
    (void)pthread_mutex_destroy(&c->mutex);
    mem_free(c->buckets);
    mem_free(c);
}

static struct cache_reader *reader_new(struct cache *c, struct mailbox *m,
                                       void (*on_news)(void *owner), void *owner)
{
    struct cache_reader *r = mem_zalloc(sizeof *r);

    list_init(&r->link);
    r->cache = c;
    r->mailbox = m;
    r->on_news = on_news;
    r->owner = owner;
    return r;
}

static void reader_deliver(struct letter *l);

/* Locked. */
static void reader_tell(struct cache_reader *r)
{
    if (!r->posted) {
        r->posted = true;
        r->letter.deliver = reader_deliver;
        mailbox_send(r->mailbox, &r->letter);
    }
}

static void reader_join(struct cache_reader *r, struct cache_answer *a)
{
    atomic_fetch_add_explicit(&a->refs, 1, memory_order_relaxed);
    r->answer = a;
    r->kept = a->news == CACHE_WHOLE;
    list_push_back(&a->readers, &r->link);
    if (a->n > 0 || a->news != CACHE_MORE) {
        reader_tell(r);
    }
}

static struct cache_answer *answer_new(const uint8_t key[CACHE_KEY_BYTES])
{
    struct cache_answer *a = mem_zalloc(sizeof *a);

    memcpy(a->key, key, CACHE_KEY_BYTES);
    list_init(&a->link);
    list_init(&a->readers);
    atomic_store(&a->refs, 2); /* The table's, and who fills it. */
    a->alloc = sizeof *a;
    return a;
}

/* Locked. One that is there and may be given, or will be. */
static struct cache_answer *cache_find(struct cache *c, const uint8_t key[CACHE_KEY_BYTES],
                                       int64_t now_ms, bool fresh, struct cache_answer **ret_gone)
{
    struct cache_answer *a = *cache_place(c, key);

    if (a != NULL && ((a->news == CACHE_WHOLE && (fresh || a->until_ms <= now_ms)) ||
                      (a->loads && (fresh || kept_is_slow(c->disk))))) {
        *ret_gone = cache_forget(c, a) ? a : NULL;
        a = NULL;
    }
    return a;
}

enum cache_got cache_get(struct cache *c, const uint8_t key[CACHE_KEY_BYTES], int64_t now_ms,
                         bool fresh, struct mailbox *m, void (*on_news)(void *owner), void *owner,
                         struct cache_answer **ret_fill, struct cache_reader **ret_reader)
{
    struct cache_reader *r = reader_new(c, m, on_news, owner);
    struct cache_answer *mine = answer_new(key), *gone = NULL, *a;
    bool loads = false;

    cache_lock(c);
    a = cache_find(c, key, now_ms, fresh, &gone);
    if (a == NULL) {
        mine->known = true;
        *cache_place(c, key) = mine;
        loads = mine->loads = !fresh && c->disk != NULL && kept_has(c->disk, key, now_ms);
    }
    if (a != NULL || loads) {
        reader_join(r, a != NULL ? a : mine);
    }
    cache_unlock(c);

    if (gone != NULL) {
        answer_unref(gone);
    }
    if (loads) {
        cache_load(c, mine);
    } else if (a != NULL) {
        mem_free(mine);
    }
    if (a != NULL || loads) {
        *ret_reader = r;
        return CACHE_READ;
    }
    mem_free(r);
    *ret_fill = mine;
    return CACHE_FILL;
}

struct cache_reader *cache_join(struct cache *c, const uint8_t key[CACHE_KEY_BYTES], int64_t now_ms,
                                bool kept, struct mailbox *m, void (*on_news)(void *owner),
                                void *owner, int64_t *ret_until_ms)
{
    struct cache_reader *r = reader_new(c, m, on_news, owner);
    struct cache_answer *a;

    r->away = true;
    cache_lock(c);
    a = *cache_place(c, key);
    if (a != NULL &&
        (a->news == CACHE_WHOLE ? a->until_ms <= now_ms : kept || a->copy || a->loads)) {
        a = NULL;
    }
    if (a != NULL) {
        *ret_until_ms = a->news == CACHE_WHOLE ? a->until_ms : 0;
        reader_join(r, a);
    }
    cache_unlock(c);
    if (a == NULL) {
        mem_free(r);
        r = NULL;
    }
    return r;
}

/* --- filling --- */

void cache_begin(struct cache *c, struct cache_answer *a, const struct cache_source *s)
{
    (void)c; /* Read only once bytes have been told of. */
    a->source = *s;
}

void cache_answer_write(struct cache_answer *a, const char *p, size_t n)
{
    while (n > 0) {
        struct cache_piece *last = a->last;
        size_t room = last != NULL ? last->cap - last->n : 0;
        size_t some = n < room ? n : room;
        if (some == 0) {
            size_t cap = last == NULL ? n : 2 * last->cap;
            struct cache_piece *more;
            cap = cap > CACHE_PIECE_BYTES ? CACHE_PIECE_BYTES : cap;
            cap = cap < n ? n : cap;
            more = mem_alloc(sizeof *more + cap);
            atomic_init(&more->next, NULL);
            more->n = 0;
            more->cap = cap;
            a->alloc += sizeof *more + cap;
            if (last == NULL) {
                a->first = more;
            } else {
                atomic_store_explicit(&last->next, more, memory_order_release);
            }
            a->last = more;
            continue;
        }
        memcpy(last->data + last->n, p, some);
        last->n += some;
        p += some;
        n -= some;
    }
}

/* Locked. */
static void answer_tell(struct cache_answer *a)
{
    for (struct list *l = a->readers.next; l != &a->readers; l = l->next) {
        reader_tell(LIST_ENTRY(l, struct cache_reader, link));
    }
}

bool cache_add(struct cache *c, struct cache_answer *a, const struct chunkq *q)
{
    bool wanted = true, forgotten = false;

    for (const struct chunk *k = q->first; k != NULL; k = k->next) {
        cache_answer_write(a, k->p, k->n);
    }
    cache_lock(c);
    a->n += q->n_bytes;
    if (a->n > CACHE_ANSWER_BYTES) {
        forgotten = cache_forget(c, a);
        wanted = !list_empty(&a->readers) && a->n <= CACHE_ALONG_BYTES;
    }
    answer_tell(a);
    cache_unlock(c);
    if (forgotten) {
        answer_unref(a);
    }
    return wanted;
}

void cache_copies(struct cache *c, struct cache_answer *a)
{
    cache_lock(c);
    a->copy = true;
    answer_tell(a);
    cache_unlock(c);
}

bool cache_is_read(struct cache *c, struct cache_answer *a)
{
    bool is;

    cache_lock(c);
    is = !list_empty(&a->readers);
    cache_unlock(c);
    return is;
}

void cache_over(struct cache *c, struct cache_answer *a, enum cache_news state, int64_t until_ms)
{
    struct cache_answer *old;
    bool forgotten = false;

    cache_lock(c);
    a->news = state;
    a->until_ms = until_ms;
    a->loads = false;
    if (state == CACHE_WHOLE && until_ms > 0 && a->known) {
        list_push_back(&c->kept, &a->link);
        c->counts.bytes += a->alloc;
        c->counts.answers++;
    } else {
        forgotten = cache_forget(c, a);
    }
    answer_tell(a);
    cache_unlock(c);
    if (forgotten) {
        answer_unref(a);
    }
    answer_unref(a);
    while ((old = cache_oldest(c)) != NULL) {
        answer_unref(old);
    }
}

/* --- the end of it --- */

void cache_end(struct cache *c, struct cache_answer *a, int64_t until_ms)
{
    if (c->disk != NULL && until_ms > 0 && a->n <= CACHE_ANSWER_BYTES) {
        cache_write(c, a, until_ms);
    }
    cache_over(c, a, CACHE_WHOLE, until_ms);
}

void cache_drop(struct cache *c, struct cache_answer *a, bool failed)
{
    cache_over(c, a, failed ? CACHE_BROKEN : CACHE_LEFT, 0);
}

void cache_copy(const struct cache_answer *a, struct chunkq *out)
{
    for (struct cache_piece *p = a->first; p != NULL; p = atomic_load(&p->next)) {
        chunkq_add_copy(out, p->data, p->n);
    }
}

/* --- reading --- */

static void reader_free(struct cache_reader *r)
{
    answer_unref(r->answer);
    mem_free(r);
}

static void reader_deliver(struct letter *l)
{
    struct cache_reader *r = CONTAINER_OF(l, struct cache_reader, letter);
    struct cache *c = r->cache;

    if (r->owner == NULL) { /* Closed on this thread: nobody else knows it. */
        reader_free(r);
        return;
    }
    cache_lock(c);
    r->posted = false;
    cache_unlock(c);
    r->on_news(r->owner);
}

enum cache_news cache_read(struct cache_reader *r, bool whole, struct chunkq *out)
{
    struct cache_answer *a = r->answer;
    enum cache_news news;
    size_t n;

    cache_lock(r->cache);
    news = r->away && a->copy && a->news != CACHE_WHOLE ? CACHE_LEFT : a->news;
    n = whole && news != CACHE_WHOLE ? 0 : a->n;
    cache_unlock(r->cache);
    if (r->piece == NULL) {
        r->piece = a->first;
    }
    while (r->seen < n) {
        size_t some = r->piece->cap - r->at;
        some = some < n - r->seen ? some : n - r->seen;
        if (some == 0) {
            r->piece = atomic_load_explicit(&r->piece->next, memory_order_acquire);
            r->at = 0;
            continue;
        }
        chunkq_add_copy(out, r->piece->data + r->at, some);
        r->at += some;
        r->seen += some;
    }
    return news;
}

const struct cache_source *cache_source(const struct cache_reader *r)
{
    return &r->answer->source;
}

bool cache_was_kept(const struct cache_reader *r)
{
    return r->kept || atomic_load(&r->answer->loaded);
}

void cache_close(struct cache_reader *r)
{
    bool posted;

    if (r == NULL) {
        return;
    }
    cache_lock(r->cache);
    list_remove(&r->link);
    posted = r->posted;
    r->owner = NULL;
    cache_unlock(r->cache);
    if (!posted) {
        reader_free(r);
    }
}

struct cache_counts cache_count(struct cache *c)
{
    struct cache_counts counts;

    cache_lock(c);
    counts = c->counts;
    cache_unlock(c);
    return counts;
}
