/* What a MANIFEST says about write-ahead logs: from which one on they are needed. */
#ifndef STORAGE_EDIT_H_
#define STORAGE_EDIT_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

#define EDIT_FAMILIES_MAX 16

struct edits {
    struct {
        uint32_t family;
        uint64_t log; /* It needs this log and later ones. */
    } v[EDIT_FAMILIES_MAX];
    size_t n;
    uint64_t keep_log; /* RocksDB may have deleted the write-ahead logs before this one. */
    bool unknown;      /* Something could not be read: every log is taken for needed. */
};
void edit_read(struct edits *e, struct slice record);
uint64_t edits_oldest_log(const struct edits *e);

#endif /* STORAGE_EDIT_H_ */
