/* The bytes of a cached response on disk, before they are encrypted. Does no I/O. */
#ifndef NODE_POLICY_CACHE_DISK_ENTRY_H_
#define NODE_POLICY_CACHE_DISK_ENTRY_H_

#include <zstd.h>

#include "node/policy/cache/disk_cache.h"

size_t disk_entry_bytes_max(void);
/* Initializes @out with the source and the text of @j, compressed. */
void disk_entry_pack(ZSTD_CCtx *packer, const struct disk_cache_job *j, struct buf *out);
/* Fills in the source and the text of @j. Returns false if @compressed is malformed. */
bool disk_entry_unpack(struct slice compressed, struct disk_cache_job *j);

#endif /* NODE_POLICY_CACHE_DISK_ENTRY_H_ */
