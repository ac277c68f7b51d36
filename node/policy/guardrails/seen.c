#include "node/policy/guardrails/seen.h"

#include <stdatomic.h>

#include "base/crypto.h"
#include "base/mem.h"

#define CLEAN_CACHE_SLOTS (1u << 18) /* 4 MiB; untouched pages are not resident. */

struct guard_seen {
    uint8_t key[SIP_KEY_BYTES];
    /* No lock is needed: a torn entry mixes two hashes and matches no text. */
    struct {
        _Atomic uint64_t v[2];
    } ids[CLEAN_CACHE_SLOTS];
};

struct guard_seen *guard_seen_new(void)
{
    struct guard_seen *s = mem_zalloc(sizeof *s);

    crypto_random(s->key, sizeof s->key);
    return s;
}

void guard_seen_free(struct guard_seen *s)
{
    mem_free(s);
}

struct sip_id guard_seen_id(const struct guard_seen *s, uint64_t rules, uint64_t part,
                            struct slice text)
{
    return crypto_sip_id(s->key, (const uint64_t[]){rules, part}, text);
}

bool guard_seen_has(const struct guard_seen *s, struct sip_id id)
{
    const _Atomic uint64_t *v = s->ids[id.v[0] % CLEAN_CACHE_SLOTS].v;

    return atomic_load_explicit(&v[0], memory_order_relaxed) == id.v[0] &&
           atomic_load_explicit(&v[1], memory_order_relaxed) == id.v[1];
}

void guard_seen_add(struct guard_seen *s, struct sip_id id)
{
    _Atomic uint64_t *v = s->ids[id.v[0] % CLEAN_CACHE_SLOTS].v;

    atomic_store_explicit(&v[0], id.v[0], memory_order_relaxed);
    atomic_store_explicit(&v[1], id.v[1], memory_order_relaxed);
}
