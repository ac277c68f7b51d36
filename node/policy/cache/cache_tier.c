/* Moves entries between the in-memory cache and its disk tier (disk_cache.h). */
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/policy/cache/cache_i.h"

void cache_attach_disk(struct cache *c, struct disk_cache *disk)
{
    c->disk = disk;
}

struct cache_job {
    struct disk_cache_job job;
    struct cache *cache;
    struct cache_entry *entry; /* The entry that a read fills. */
};

static struct cache_job *cache_job_new(struct cache *c, const struct cache_entry *a,
                                       void (*done)(struct disk_cache_job *j, bool ok))
{
    struct cache_job *j = mem_zalloc(sizeof *j);

    j->cache = c;
    j->job.done = done;
    memcpy(j->job.key, a->key, sizeof j->job.key);
    buf_init(&j->job.text, CACHE_ENTRY_BYTES);
    return j;
}

static void cache_job_free(struct disk_cache_job *job, bool ok)
{
    struct cache_job *j = CONTAINER_OF(job, struct cache_job, job);

    (void)ok;
    buf_deinit(&job->text);
    mem_free(j);
}

void cache_write(struct cache *c, const struct cache_entry *a, int64_t until_ms)
{
    struct cache_job *j = cache_job_new(c, a, cache_job_free);

    j->job.source = a->source;
    j->job.until_ms = until_ms;
    for (const struct cache_segment *p = a->first; p != NULL; p = atomic_load(&p->next)) {
        buf_add(&j->job.text, p->data, p->n);
    }
    if (!disk_cache_write(c->disk, &j->job)) {
        cache_job_free(&j->job, false);
    }
}

static void cache_on_loaded(struct disk_cache_job *job, bool ok)
{
    struct cache_job *j = CONTAINER_OF(job, struct cache_job, job);
    struct cache_entry *a = j->entry;

    if (ok) {
        metric_inc(METRIC_cache_disk_hits_total);
        atomic_store(&a->loaded, true);
        a->source = job->source;
        cache_entry_append(a, job->text.p, job->text.n);
        cache_lock(j->cache);
        a->n = job->text.n;
        cache_unlock(j->cache);
    }
    cache_finish(j->cache, a, ok ? CACHE_COMPLETE : CACHE_ABANDONED, job->until_ms);
    cache_job_free(job, ok);
}

void cache_load(struct cache *c, struct cache_entry *a)
{
    struct cache_job *j = cache_job_new(c, a, cache_on_loaded);

    j->entry = a;
    disk_cache_read(c->disk, &j->job);
}

bool cache_is_loading(const struct cache_reader *r)
{
    bool is;

    cache_lock(r->cache);
    is = r->entry->loading;
    cache_unlock(r->cache);
    return is;
}

void cache_disk_timed_out(const struct cache_reader *r)
{
    if (cache_is_loading(r)) {
        disk_cache_mark_slow(r->cache->disk);
    }
}
