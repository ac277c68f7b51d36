/* Recognizes damage in the RocksDB stores of shelf.h and kv.h, and makes a damaged one readable.
 * Thread: any that may block on a disk. */
#ifndef STORAGE_DAMAGE_H_
#define STORAGE_DAMAGE_H_

#include <rocksdb/c.h>
#include <stdbool.h>

#include "base/err.h"

/* Frees RocksDB's message @why, which may be NULL, and copies it to @err. Returns 0, Q_ECORRUPT for
 * a damaged, unreadable or missing file, or Q_EIO. */
[[nodiscard]] int damage_status(char *why, struct errmsg *err);
/* Returns Q_ECORRUPT for damage that RocksDB would pass over when it opens @dir. */
[[nodiscard]] int damage_check(const char *dir, struct errmsg *err);
/* Rebuilds the list of tables from the files that can be read. Values that a lost table had
 * replaced or deleted come back. Returns false if that fails, or was interrupted before. */
bool damage_repair(const rocksdb_options_t *options, const char *dir);

#endif /* STORAGE_DAMAGE_H_ */
