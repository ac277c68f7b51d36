#include "node/telemetry/placement/placement.h"

#include "base/rng.h"
#include "base/text/split.h"

bool placement_allows(struct slice regions, struct slice region)
{
    bool allows = regions.n == 0;

    while (!allows && regions.n > 0 && region.n > 0) {
        allows = slice_glob(split_next(&regions, ','), region);
    }
    return allows;
}

static uint64_t placement_hash(uint64_t segment, uint64_t node)
{
    uint64_t x = segment ^ rng_splitmix(&node);

    return rng_splitmix(&x);
}

static bool placement_prefers(uint64_t segment, const struct placement_candidate *a,
                              const struct placement_candidate *b)
{
    if ((a->copy == NULL) != (b->copy == NULL)) {
        return a->copy != NULL;
    }
    if (a->copy != NULL &&
        (catalog_is_better(a->copy, b->copy) || catalog_is_better(b->copy, a->copy))) {
        return catalog_is_better(a->copy, b->copy);
    }
    if (a->copy == NULL && a->fill != b->fill) {
        return a->fill < b->fill;
    }
    return placement_hash(segment, a->id) > placement_hash(segment, b->id);
}

size_t placement_choose(uint64_t segment, const struct placement_candidate *v, size_t n,
                        const struct placement_candidate *ret[PLACEMENT_COPIES])
{
    const struct placement_candidate *first = NULL, *second = NULL;
    bool is_apart = false;

    for (size_t i = 0; i < n; i++) {
        first = first == NULL || placement_prefers(segment, &v[i], first) ? &v[i] : first;
    }
    for (size_t i = 0; i < n; i++) {
        bool apart = !slice_eq(v[i].region, first->region);
        if (&v[i] != first &&
            (second == NULL ||
             (apart != is_apart ? apart : placement_prefers(segment, &v[i], second)))) {
            second = &v[i];
            is_apart = apart;
        }
    }
    ret[0] = first;
    ret[1] = second;
    return n < PLACEMENT_COPIES ? n : PLACEMENT_COPIES;
}

/* Returns whether @a has evicted rows that @b still has. */
static bool placement_lacks_rows(const struct catalog_entry *a, const struct catalog_entry *b)
{
    return a->purged <= b->purged && a->rows < b->rows && a->end - a->rows > b->end - b->rows;
}

/* The writer's own copy is never behind, even if its catalog is a moment older than the others. It
 * is passed over only if it lacks rows for which its disk had no space. */
const struct listing *placement_reader(const struct listing *v, size_t n)
{
    const struct listing *best = NULL, *writer = NULL;

    for (const struct listing *l = v; l < v + n; l++) {
        if ((l->entry.flags & CATALOG_HELD) == 0) {
            continue;
        }
        if ((l->entry.flags & CATALOG_OPEN) != 0) {
            writer = l;
        } else if (best == NULL || catalog_is_better(&l->entry, &best->entry)) {
            best = l;
        }
    }
    if (writer == NULL || (best != NULL && placement_lacks_rows(&writer->entry, &best->entry))) {
        return best;
    }
    return writer;
}
