/* A change goes to the other nodes as five words of 64 bits, little endian:
 *
 *   | hash 0 | hash 1 | kind << 32, caller | value | milliseconds to live |
 *
 * A node ignores kinds that it does not know. */
#include "node/gov/health/hints.h"

#include <endian.h>
#include <pthread.h>

#include "base/err.h"
#include "base/mem.h"

#define HINT_SETS  (1u << 12) /* 1.3 MiB; untouched pages are not resident. */
#define HINT_WAYS  8
#define HINT_WORDS 5
#define HINT_BYTES (HINT_WORDS * sizeof(uint64_t))

struct hint_entry {
    struct sip_id hash;
    uint64_t value, until_ms;
    enum hint_kind kind;
};

struct hint_table {
    pthread_mutex_t lock; /* Also held while the atomics of struct hints are written. */
    struct buf news;
    struct hint_entry entries[HINT_SETS][HINT_WAYS];
};

struct hints *hints_new(void)
{
    struct hints *h = mem_zalloc(sizeof *h);

    h->table = mem_zalloc(sizeof *h->table);
    pthread_mutex_init(&h->table->lock, NULL);
    buf_init(&h->table->news, HINT_NEWS_MAX * HINT_BYTES);
    return h;
}

void hints_free(struct hints *h)
{
    pthread_mutex_destroy(&h->table->lock);
    buf_deinit(&h->table->news);
    mem_free(h->table);
    mem_free(h);
}

static bool hint_matches(const struct hint_entry *e, enum hint_kind kind, struct sip_id hash)
{
    return e->kind == kind && e->hash.v[0] == hash.v[0] && e->hash.v[1] == hash.v[1];
}

/* Returns the entry of a hint, or else the one that it would replace. */
static struct hint_entry *hint_slot(struct hint_table *t, enum hint_kind kind, struct sip_id hash)
{
    struct hint_entry *set = t->entries[hash.v[0] % HINT_SETS], *soonest = set;

    for (struct hint_entry *e = set; e < set + HINT_WAYS; e++) {
        if (hint_matches(e, kind, hash)) {
            return e;
        }
        soonest = e->until_ms < soonest->until_ms ? e : soonest;
    }
    return soonest;
}

static uint64_t hint_value(struct hint_table *t, enum hint_kind kind, struct sip_id hash,
                           uint64_t now_ms)
{
    const struct hint_entry *e = hint_slot(t, kind, hash);

    return hint_matches(e, kind, hash) && now_ms < e->until_ms ? e->value : 0;
}

uint64_t hints_get(struct hints *h, enum hint_kind kind, struct hint_id id, uint64_t now_ms)
{
    uint64_t value;

    pthread_mutex_lock(&h->table->lock);
    value = hint_value(h->table, kind, id.hash, now_ms);
    pthread_mutex_unlock(&h->table->lock);
    return value;
}

static void hint_raise(_Atomic uint64_t *at, uint64_t until_ms)
{
    if (atomic_load_explicit(at, memory_order_relaxed) < until_ms) {
        atomic_store_explicit(at, until_ms, memory_order_relaxed);
    }
}

static void hint_store(struct hints *h, const struct hint *hint, uint64_t now_ms)
{
    const uint64_t until_ms =
        now_ms + (hint->ttl_ms < HINT_TTL_MS_MAX ? hint->ttl_ms : HINT_TTL_MS_MAX);
    struct hint_entry *e = hint_slot(h->table, hint->kind, hint->id.hash);

    if (hint->value != 0) {
        *e = (struct hint_entry){hint->id.hash, hint->value, until_ms, hint->kind};
        hint_raise(&h->until_ms[hint->kind][hint->id.caller % HINT_CALLERS], until_ms);
        hint_raise(&h->any_until_ms[hint->kind], until_ms);
    } else if (hint_matches(e, hint->kind, hint->id.hash)) {
        e->until_ms = 0;
    }
}

struct hints_change hints_put(struct hints *h, const struct hint *hint, uint64_t now_ms)
{
    struct hint_table *t = h->table;
    struct hints_change change = {0};

    pthread_mutex_lock(&t->lock);
    change.old_value = hint_value(t, hint->kind, hint->id.hash, now_ms);
    hint_store(h, hint, now_ms);
    if ((hint->value != 0 || change.old_value != 0) && t->news.n < HINT_NEWS_MAX * HINT_BYTES) {
        change.must_send = t->news.n == 0;
        buf_add_u64le(&t->news, hint->id.hash.v[0]);
        buf_add_u64le(&t->news, hint->id.hash.v[1]);
        buf_add_u64le(&t->news, (uint64_t)hint->kind << 32 | hint->id.caller);
        buf_add_u64le(&t->news, hint->value);
        buf_add_u64le(&t->news, hint->ttl_ms);
    }
    pthread_mutex_unlock(&t->lock);
    return change;
}

void hints_take_news(struct hints *h, struct buf *out)
{
    pthread_mutex_lock(&h->table->lock);
    buf_add_slice(out, buf_slice(&h->table->news));
    buf_clear(&h->table->news);
    pthread_mutex_unlock(&h->table->lock);
}

int hints_hear(struct hints *h, struct slice news, uint64_t now_ms)
{
    if (news.n % HINT_BYTES != 0 || news.n > HINT_NEWS_MAX * HINT_BYTES) {
        return Q_EPROTO;
    }
    for (size_t at = 0; at < news.n; at += HINT_BYTES) {
        uint64_t w[HINT_WORDS];

        memcpy(w, news.p + at, sizeof w);
        for (size_t i = 0; i < HINT_WORDS; i++) {
            w[i] = le64toh(w[i]);
        }
        if (w[2] >> 32 < HINT_KINDS_N_) {
            const struct hint hint = {.kind = (enum hint_kind)(w[2] >> 32),
                                      .id = {{{w[0], w[1]}}, (uint32_t)w[2]},
                                      .value = w[3],
                                      .ttl_ms = w[4]};
            pthread_mutex_lock(&h->table->lock);
            hint_store(h, &hint, now_ms);
            pthread_mutex_unlock(&h->table->lock);
        }
    }
    return 0;
}
