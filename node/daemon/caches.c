#include "node/daemon/caches.h"

#include "base/crypto.h"
#include "base/mem.h"
#include "node/llm/bound/prefix_memo.h"
#include "node/policy/cache/disk_cache.h"
#include "node/policy/cache/semantic_index.h"
#include "node/policy/guardrails/clean_cache.h"
#include "node/policy/singleflight/unread.h"

#define CACHES_PAUSE_MS 100 /* Only for responses, which memory serves in the meantime. */

/* @name is the directory, and the purpose that the encryption key is derived for. */
static struct disk_cache *caches_start_disk(struct node *n, const char *name, uint64_t bytes_max,
                                            bool unmetered)
{
    struct disk_cache_cfg cfg = {.dir = arena_printf(&n->cfg.arena, "%s/%s", n->cfg.data_dir, name),
                                 .bytes_max = bytes_max,
                                 .pause_ms = unmetered ? 0 : CACHES_PAUSE_MS,
                                 .unmetered = unmetered,
                                 .room_bytes = &n->disk.cache_room_bytes};
    struct disk_cache *disk;

    if (bytes_max == 0) {
        return NULL;
    }
    crypto_derive(gov_seal_key(n->gov), arena_printf(&n->cfg.arena, "quorate %s seal v1", name),
                  cfg.key);
    disk = disk_cache_start(&cfg);
    mem_wipe(cfg.key, sizeof cfg.key);
    return disk;
}

void caches_start(struct node *n)
{
    const struct item_store_cfg items = {
        .loop = n->loop,
        .mailbox = n->mailbox,
        .consensus = n->consensus,
        .region = slice_str(n->cfg.region),
        .bytes_max = n->cfg.responses_bytes_max,
        .disk = caches_start_disk(n, "items", n->cfg.responses_disk_bytes_max, true)};

    n->items = item_store_new(&items);
    n->unread = unread_table_new(n->cfg.bodies_bytes_max / 4);
    n->seen = clean_cache_new();
    n->prefixes = prefix_memo_new();
    if (n->cfg.cache_bytes_max > 0) {
        n->cache = cache_new(n->cfg.cache_bytes_max);
        n->claims = claims_new();
        n->nearby = semantic_index_new(n->cfg.cache_bytes_max / 8);
        cache_attach_disk(n->cache,
                          caches_start_disk(n, "answers", n->cfg.cache_disk_bytes_max, false));
    }
}
