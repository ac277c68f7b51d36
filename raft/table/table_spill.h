/* Tables whose values are on disk (spill.h). A record has the hash of its value in place of the
 * value, so the table's hash does not depend on where the bytes are. Clones share values, as they
 * share records. The table's type has a head of TABLE_SPILL_HEAD_BYTES, and no bind().
 * Thread: as table.h, but putting and reading block on the disk. */
#ifndef RAFT_TABLE_TABLE_SPILL_H_
#define RAFT_TABLE_TABLE_SPILL_H_

#include "raft/table/spill.h"
#include "raft/table/table.h"

#define TABLE_SPILL_HEAD_BYTES sizeof(void *)

/* Adds a record. Returns Q_EPROTO if it is too long or there already. Without @keeps_value, the
 * record only counts in the hash, and cannot be read. */
int table_spill_add(struct table *t, struct slice key, struct slice value, bool keeps_value);
void table_spill_read(const struct table_rec *r, struct buf *out); /* As spill_read(). */

#endif /* RAFT_TABLE_TABLE_SPILL_H_ */
