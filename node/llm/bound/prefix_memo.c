#include "node/llm/bound/prefix_memo.h"

#include <stdatomic.h>

#include "base/mem.h"

#define MEMO_SETS  (1u << 15) /* About 8 MiB; untouched pages are not resident. */
#define MEMO_WAYS  4
#define MEMO_AHEAD 8

/* Nobody waits for a set that is busy, because its holder may be a thread of low priority. */
struct memo_set {
    _Atomic bool busy;
    unsigned oldest;
    struct memo_entry {
        struct sip_id key;
        struct prefix_part part;
    } entries[MEMO_WAYS];
};

struct prefix_memo {
    struct memo_set sets[MEMO_SETS];
};

struct prefix_memo *prefix_memo_new(void)
{
    return mem_zalloc(sizeof(struct prefix_memo));
}

void prefix_memo_free(struct prefix_memo *m)
{
    mem_free(m);
}

/* Returns NULL if the set is busy. */
static struct memo_set *memo_lock(struct prefix_memo *m, struct sip_id key)
{
    struct memo_set *s = &m->sets[key.v[0] % MEMO_SETS];

    return atomic_exchange_explicit(&s->busy, true, memory_order_acquire) ? NULL : s;
}

static void memo_unlock(struct memo_set *s)
{
    atomic_store_explicit(&s->busy, false, memory_order_release);
}

static const struct memo_entry *memo_find(const struct memo_set *s, struct sip_id key)
{
    for (const struct memo_entry *e = s->entries; e < s->entries + MEMO_WAYS; e++) {
        if (e->key.v[0] == key.v[0] && e->key.v[1] == key.v[1]) {
            return e;
        }
    }
    return NULL;
}

void prefix_memo_get(struct prefix_memo *m, const struct sip_id *keys, struct prefix_part *parts,
                     size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct memo_set *ahead = &m->sets[keys[(i + MEMO_AHEAD) % n].v[0] % MEMO_SETS];
        struct memo_set *s;
        __builtin_prefetch(ahead);
        __builtin_prefetch(&ahead->entries[1]);
        s = memo_lock(m, keys[i]);
        if (s != NULL) {
            const struct memo_entry *e = memo_find(s, keys[i]);
            parts[i] = e != NULL ? e->part : parts[i];
            memo_unlock(s);
        }
    }
}

void prefix_memo_put(struct prefix_memo *m, struct sip_id key, const struct prefix_part *part)
{
    struct memo_set *s = memo_lock(m, key);

    if (s == NULL) {
        return;
    }
    if (memo_find(s, key) == NULL) {
        s->entries[s->oldest] = (struct memo_entry){key, *part};
        s->oldest = (s->oldest + 1) % MEMO_WAYS;
    }
    memo_unlock(s);
}
