#include "node/policy/guardrails/clean_cache.h"

#include <stdatomic.h>
#include <sys/mman.h>

#include "base/crypto.h"
#include "base/mem.h"

#define CLEAN_CACHE_SLOTS (1u << 18) /* 4 MiB; untouched pages are not resident. */
#define HUGE_PAGE_BYTES   (2u << 20)

struct clean_cache {
    uint8_t key[SIP_KEY_BYTES];
    _Atomic uint32_t now_s;
    /* No lock is needed: a torn entry mixes two hashes and matches no text. The upper half of v[1]
     * is the time at which the entry expires, or 0. */
    struct clean_slot {
        _Atomic uint64_t v[2];
    } *ids;
    char room[CLEAN_CACHE_SLOTS * sizeof(struct clean_slot) + HUGE_PAGE_BYTES];
};

struct clean_cache *clean_cache_new(void)
{
    struct clean_cache *s = mem_zalloc(sizeof *s);

    /* A turn looks up hundreds of random slots, and with small pages each one misses the TLB. */
    s->ids = (struct clean_slot *)(void *)(s->room + -(uintptr_t)s->room % HUGE_PAGE_BYTES);
    (void)madvise(s->ids, CLEAN_CACHE_SLOTS * sizeof *s->ids, MADV_HUGEPAGE);
    crypto_random(s->key, sizeof s->key);
    return s;
}

void clean_cache_free(struct clean_cache *s)
{
    mem_free(s);
}

struct sip_id clean_cache_id(const struct clean_cache *s, uint64_t rules, uint64_t part,
                             struct slice text)
{
    return crypto_sip_id(s->key, (const uint64_t[]){rules, part}, text);
}

/* With two slots in a set, two texts of a conversation cannot evict each other in every turn. */
static struct clean_slot *clean_cache_set(const struct clean_cache *s, struct sip_id id)
{
    return &s->ids[id.v[0] % (CLEAN_CACHE_SLOTS / 2) * 2];
}

void clean_cache_prefetch(const struct clean_cache *s, struct sip_id id)
{
    __builtin_prefetch(clean_cache_set(s, id));
}

static struct sip_id clean_slot_get(const struct clean_slot *slot)
{
    return (struct sip_id){{atomic_load_explicit(&slot->v[0], memory_order_relaxed),
                            atomic_load_explicit(&slot->v[1], memory_order_relaxed)}};
}

static void clean_slot_set(struct clean_slot *slot, struct sip_id id)
{
    atomic_store_explicit(&slot->v[0], id.v[0], memory_order_relaxed);
    atomic_store_explicit(&slot->v[1], id.v[1], memory_order_relaxed);
}

static bool clean_is_same(struct sip_id held, struct sip_id id)
{
    return held.v[0] == id.v[0] && (uint32_t)held.v[1] == (uint32_t)id.v[1];
}

static uint32_t clean_now_s(const struct clean_cache *s)
{
    return atomic_load_explicit(&s->now_s, memory_order_relaxed);
}

static bool clean_slot_has(const struct clean_cache *s, const struct clean_slot *slot,
                           struct sip_id id)
{
    const struct sip_id held = clean_slot_get(slot);

    return clean_is_same(held, id) && (held.v[1] >> 32 == 0 || held.v[1] >> 32 > clean_now_s(s));
}

bool clean_cache_has(const struct clean_cache *s, struct sip_id id)
{
    const struct clean_slot *set = clean_cache_set(s, id);

    return clean_slot_has(s, &set[0], id) || clean_slot_has(s, &set[1], id);
}

void clean_cache_add_for(struct clean_cache *s, struct sip_id id, uint32_t keep_s)
{
    struct clean_slot *set = clean_cache_set(s, id);
    const struct sip_id newest = clean_slot_get(&set[0]);
    const uint64_t until_s = keep_s > 0 ? clean_now_s(s) + keep_s : 0;

    if (!clean_is_same(newest, id)) {
        clean_slot_set(&set[1], newest);
    }
    clean_slot_set(&set[0], (struct sip_id){{id.v[0], until_s << 32 | (uint32_t)id.v[1]}});
}

void clean_cache_add(struct clean_cache *s, struct sip_id id)
{
    clean_cache_add_for(s, id, 0);
}

void clean_cache_set_time(struct clean_cache *s, uint64_t now_ms)
{
    if (now_ms / 1000 > clean_now_s(s)) {
        atomic_store_explicit(&s->now_s, (uint32_t)(now_ms / 1000), memory_order_relaxed);
    }
}
