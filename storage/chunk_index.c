#include "storage/chunk_index.h"

#include "base/mem.h"

#define INDEX_WAYS     4
#define INDEX_SETS_MIN (1u << 8)
#define INDEX_SETS_MAX (1u << 16) /* The index knows the last 700 MB or so that were used. */

struct chunk_slot *chunk_index_slot(struct chunk_index *x, struct sip_id hash)
{
    struct chunk_slot *set = x->slots + (hash.v[0] & (x->n_sets - 1)) * INDEX_WAYS;
    struct chunk_slot found = {.hash = hash};
    size_t i = 0;

    while (i < INDEX_WAYS && memcmp(&set[i].hash, &hash, sizeof hash) != 0) {
        i++;
    }
    x->n_entered += i == INDEX_WAYS;
    found = i < INDEX_WAYS ? set[i] : found;
    memmove(set + 1, set, (i < INDEX_WAYS ? i : INDEX_WAYS - 1) * sizeof *set);
    *set = found;
    return set;
}

/* Below its greatest size the index has two sets for each hash, so that hardly any overflows. */
void chunk_index_reserve(struct chunk_index *x, size_t n)
{
    struct chunk_index old = *x;
    size_t n_sets = x->n_sets > 0 ? x->n_sets : INDEX_SETS_MIN;

    while (n_sets < INDEX_SETS_MAX && n_sets < 2 * (x->n_entered + n)) {
        n_sets *= 2;
    }
    if (n_sets == old.n_sets) {
        return;
    }
    *x = (struct chunk_index){mem_zalloc(sizeof *x->slots * n_sets * INDEX_WAYS), n_sets, 0};
    for (size_t i = old.n_sets * INDEX_WAYS; i-- > 0;) { /* Backwards, so sets keep their order. */
        if (old.slots[i].no != 0) {
            *chunk_index_slot(x, old.slots[i].hash) = old.slots[i];
        }
    }
    chunk_index_deinit(&old);
}

void chunk_index_deinit(struct chunk_index *x)
{
    mem_free(x->slots);
}
