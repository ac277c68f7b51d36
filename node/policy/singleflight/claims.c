#include "node/policy/singleflight/claims.h"

#include <pthread.h>
#include <string.h>

#include "base/mem.h"

#define CLAIMS_SETS 4096
#define CLAIMS_WAYS 4 /* A full set evicts the claim that expires first. */

struct claim {
    uint8_t key[CACHE_KEY_BYTES];
    int64_t until_ms;
    char name[NAME_BYTES_MAX + 1];
};
struct claims {
    pthread_mutex_t mutex;
    struct claim v[CLAIMS_SETS][CLAIMS_WAYS];
};

struct claims *claims_new(void)
{
    struct claims *c = mem_zalloc(sizeof *c);

    (void)pthread_mutex_init(&c->mutex, NULL);
    return c;
}

void claims_free(struct claims *c)
{
    if (c != NULL) {
        (void)pthread_mutex_destroy(&c->mutex);
        mem_free(c);
    }
}

/* Returns the slot that holds @key, or the one to evict. */
static struct claim *claims_slot(struct claims *c, const uint8_t key[CACHE_KEY_BYTES])
{
    struct claim *set = c->v[(key[8] << 8 | key[9]) % CLAIMS_SETS], *oldest = set;

    for (size_t i = 0; i < CLAIMS_WAYS; i++) {
        if (memcmp(set[i].key, key, CACHE_KEY_BYTES) == 0) {
            return &set[i];
        }
        oldest = set[i].until_ms < oldest->until_ms ? &set[i] : oldest;
    }
    return oldest;
}

void claims_take(struct claims *c, const uint8_t key[CACHE_KEY_BYTES], struct slice node,
                 struct slice failed, int64_t now_ms, int64_t ms, char ret[NAME_BYTES_MAX + 1])
{
    struct claim *at;
    bool taken;

    (void)pthread_mutex_lock(&c->mutex);
    at = claims_slot(c, key);
    taken = memcmp(at->key, key, CACHE_KEY_BYTES) == 0 && at->until_ms > now_ms &&
            !slice_eq(slice_str(at->name), failed);
    if (!taken) {
        memcpy(at->key, key, CACHE_KEY_BYTES);
        at->until_ms = now_ms + ms;
        (void)slice_copy_str(node, at->name, sizeof at->name);
    }
    memcpy(ret, at->name, sizeof at->name);
    (void)pthread_mutex_unlock(&c->mutex);
}
