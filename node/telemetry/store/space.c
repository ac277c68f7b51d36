/* Fits the store to its disk. The limit is records.size, or what the store's files take plus the
 * free space above the node's reserve, whichever is less. It follows the disk in both directions,
 * so records make way for anything else that grows there.
 *
 * Freeing space takes space, because RocksDB rewrites files. A large store therefore keeps a
 * ballast file, which it deletes when another program has filled the disk at a stroke. */
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/check.h"
#include "base/metrics.h"
#include "node/telemetry/store/records_i.h"
#include "node/telemetry/store/segment.h"
#include "storage/files.h"
#include "storage/shelf.h"

#define SPACE_LOOK_MS      500
#define SPACE_MARGIN_BYTES (8u << 20) /* The least distance between eviction and refusal. */
/* Evicting the last few records would not help the disk. */
#define SPACE_LEAST_BYTES (32u << 20)
#define SPACE_LEAST_SHARE 32
#define SPACE_ASIDE_FILL  6 /* In eighths. */

struct space_look {
    uint64_t free_bytes, reserve_bytes;
};

static uint64_t space_less(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static void space_ballast_path(const struct records *r, char ret[FILES_PATH_BYTES])
{
    (void)snprintf(ret, FILES_PATH_BYTES, "%s/BALLAST", r->cfg.dir);
}

/* Some file systems report freed space late, and a compaction may end between the two measurements.
 * Eviction cannot be undone, so a lower limit must last a while, unless space is short already. */
static void space_set_limit(struct records *r, uint64_t sample, bool is_urgent)
{
    struct space *p = &r->space;
    uint64_t limit = sample;

    p->samples[p->n_samples++ % ARRAY_LEN(p->samples)] = sample;
    for (size_t i = 0; i < ARRAY_LEN(p->samples); i++) {
        p->samples[i] = is_urgent ? MIN(p->samples[i], sample) : p->samples[i];
        limit = MAX(limit, p->samples[i]);
    }
    metric_add(METRIC_records_limit_bytes, (int64_t)limit - (int64_t)p->limit);
    p->limit = limit;
}

static struct space_look space_measure(struct records *r)
{
    struct space *p = &r->space;
    const bool is_shared = r->cfg.reserve_bytes != NULL && !files_is_volume(r->cfg.dir);
    const struct files_space v = files_space(r->cfg.dir);
    struct space_look look = {.free_bytes = v.size_bytes > 0 ? v.free_bytes : UINT64_MAX};
    uint64_t limit = r->cfg.bytes_max > 0 ? r->cfg.bytes_max : INT64_MAX;

    p->floor_bytes = MAX(is_shared ? atomic_load(r->cfg.floor_bytes) : 0, SHELF_ROOM_BYTES);
    look.reserve_bytes =
        MAX(is_shared ? atomic_load(r->cfg.reserve_bytes) : 0, p->floor_bytes + SPACE_MARGIN_BYTES);
    if (space_less(look.free_bytes, look.reserve_bytes) < limit) {
        const uint64_t least = MIN(v.size_bytes / SPACE_LEAST_SHARE + 1, SPACE_LEAST_BYTES);
        const uint64_t room =
            space_less(files_bytes(r->cfg.dir) + look.free_bytes, look.reserve_bytes);
        limit = MIN(limit, MAX(room, least));
    }
    limit = MAX(space_less(limit, p->ballast_bytes), MIN(limit / 2, SPACE_LEAST_BYTES));
    space_set_limit(r, limit, look.free_bytes < look.reserve_bytes);
    return look;
}

static void space_tend_ballast(struct records *r, const struct space_look *look)
{
    struct space *p = &r->space;
    const uint64_t working = r->store != NULL ? store_working_bytes(r->store) : SHELF_ROOM_BYTES;
    const uint64_t stored = r->store != NULL ? store_bytes(r->store) : UINT64_MAX;
    char path[FILES_PATH_BYTES];

    space_ballast_path(r, path);
    if (p->ballast_bytes > 0 && (look->free_bytes < working || stored < p->ballast_bytes)) {
        files_remove(path);
        p->ballast_bytes = 0;
    } else if (p->ballast_bytes == 0 && r->store != NULL && stored > 2 * working &&
               space_less(look->free_bytes, look->reserve_bytes) > working + SPACE_MARGIN_BYTES &&
               files_allocate(path, working + SPACE_MARGIN_BYTES) == 0) {
        p->ballast_bytes = working + SPACE_MARGIN_BYTES;
    }
}

void space_check_aside(struct records *r)
{
    if (r->has_aside && r->store != NULL && store_fill(r->store) >= SPACE_ASIDE_FILL &&
        r->space.limit + r->space.ballast_bytes < r->cfg.bytes_max) {
        records_drop_aside(r);
    }
}

static void space_on_timer(struct timer *t)
{
    struct records *r = CONTAINER_OF(t, struct records, space.timer);
    const struct space_look look = space_measure(r);

    timer_start_on_beat(t, SPACE_LOOK_MS);
    if (r->has_aside && look.free_bytes < look.reserve_bytes) {
        records_drop_aside(r);
        return;
    }
    space_tend_ballast(r, &look);
    if (records_store(r) == NULL) {
        return;
    }
    store_set_limit(r->store, r->space.limit);
    if (store_is_over(r->store)) {
        records_tidy(r);
    } else if (store_is_missized(r->store) && r->n_searches == 0 &&
               look.free_bytes >= store_working_bytes(r->store)) {
        store_reclaim_all(r->store);
        records_reopen(r);
    }
}

void space_init(struct records *r)
{
    char path[FILES_PATH_BYTES];

    (void)mkdir(r->cfg.dir, 0700);
    space_ballast_path(r, path);
    files_remove(path); /* Opening may need its space. */
    (void)space_measure(r);
    timer_init(&r->space.timer, r->loop, space_on_timer);
    timer_start_on_beat(&r->space.timer, SPACE_LOOK_MS);
}

void space_stop(struct records *r)
{
    char path[FILES_PATH_BYTES];

    timer_stop(&r->space.timer);
    space_ballast_path(r, path);
    files_remove(path);
}
