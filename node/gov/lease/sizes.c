/* How long the answers of a key and model usually are, for the first part of a metered stream: for
 * sizing only, nothing rests on it.
 *
 *   answers here, of all workers ---> an average that forgets in about eight of them
 *   none yet: after a start, or of a key of other nodes ---> the replicated usage of the last day
 *
 * A fixed table by hash: a key in the place of another starts from its number, and forgets it. */
#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "raft/usage/usage_scan.h"

#define SIZES_HOURS    24
#define SIZES_ROWS     2048 /* Of usage, looked at every second. */
#define SIZES_AGAIN_MS (10 * 60 * 1000)
#define SIZES_MAX      (UINT32_MAX / 16)

static _Atomic uint32_t *sizes_at(struct gov_shared *s, struct slice key, struct slice model)
{
    return &s->sizes_x8[slice_hash(model, slice_hash(key, 0)) % GOV_SIZES];
}

uint64_t gov_output_usual(struct gov_worker *w, struct slice key, struct slice model)
{
    return atomic_load_explicit(sizes_at(w->shared, key, model), memory_order_relaxed) / 8;
}

void gov_output_was(struct gov_worker *w, struct slice key, struct slice model, uint64_t tokens)
{
    _Atomic uint32_t *at = sizes_at(w->shared, key, model);
    uint32_t was = atomic_load_explicit(at, memory_order_relaxed);
    uint32_t now = tokens < SIZES_MAX ? (uint32_t)tokens : SIZES_MAX;

    /* Two at once: one of them is forgotten. */
    atomic_store_explicit(at, was == 0 ? now * 8 : was - was / 8 + now, memory_order_relaxed);
}

static void sizes_row(struct gov *g, const struct usage_row *r)
{
    uint64_t n = r->sums.requests - r->sums.errors;
    uint32_t none = 0;

    if (r->sums.requests > r->sums.errors && r->sums.output_tokens / n > 0) {
        uint64_t tokens = r->sums.output_tokens / n;
        (void)atomic_compare_exchange_strong_explicit(
            sizes_at(&g->shared, r->dims.at[USAGE_KEY], r->dims.at[USAGE_MODEL]), &none,
            (uint32_t)(tokens < SIZES_MAX ? tokens : SIZES_MAX) * 8, memory_order_relaxed,
            memory_order_relaxed);
    }
}

void sizes_look(struct gov *g)
{
    uint64_t now_ms = loop_now_ms(g->loop);
    uint32_t hour = (uint32_t)(loop_cluster_ms(g->loop) / 3600000);
    struct usage_row row;

    if (g->sizes_scan == NULL) {
        if (g->sizes_ms != 0 && now_ms - g->sizes_ms < SIZES_AGAIN_MS) {
            return;
        }
        g->sizes_ms = now_ms;
        g->sizes_scan = usage_scan_new(consensus_fsm(g->consensus), hour - SIZES_HOURS, hour + 1);
    }
    for (size_t i = 0; i < SIZES_ROWS; i++) {
        if (!usage_scan_next(g->sizes_scan, &row)) {
            sizes_deinit(g);
            return;
        }
        sizes_row(g, &row);
    }
}

void sizes_deinit(struct gov *g)
{
    if (g->sizes_scan != NULL) {
        usage_scan_free(g->sizes_scan);
        g->sizes_scan = NULL;
    }
}
