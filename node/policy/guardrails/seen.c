#include "node/policy/guardrails/seen.h"

#include <stdatomic.h>

#include "base/crypto.h"
#include "base/mem.h"

#define SEEN_MAX (1u << 18) /* 4 MiB, of which only what is used is there. */

struct guard_seen {
    uint8_t key[SIP_KEY_BYTES];
    /* Half of one and half of another make no third one: no lock is needed. */
    struct {
        _Atomic uint64_t v[2];
    } ids[SEEN_MAX];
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
    const _Atomic uint64_t *v = s->ids[id.v[0] % SEEN_MAX].v;

    return atomic_load_explicit(&v[0], memory_order_relaxed) == id.v[0] &&
           atomic_load_explicit(&v[1], memory_order_relaxed) == id.v[1];
}

void guard_seen_add(struct guard_seen *s, struct sip_id id)
{
    _Atomic uint64_t *v = s->ids[id.v[0] % SEEN_MAX].v;

    atomic_store_explicit(&v[0], id.v[0], memory_order_relaxed);
    atomic_store_explicit(&v[1], id.v[1], memory_order_relaxed);
}
