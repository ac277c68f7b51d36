/* A disk that outlives its node: what is durable, per column family, in the order of the keys. */
#ifndef TESTS_SIM_DISK_H_
#define TESTS_SIM_DISK_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "storage/batch.h"

struct disk_record {
    uint32_t refs, key_n, value_n;
    bool damaged; /* The storage's own checksum is wrong: reading it fails. */
    char bytes[]; /* Key, value. */
};
struct disk_table {
    struct disk_record **v;
    size_t n, alloc;
};
struct disk {
    struct disk_table tables[DB_CF_N_];
    bool full, write_error;
    unsigned read_error_per_mille;
    uint64_t slow_until_us, stalled_until_us;
    uint64_t sync_us; /* Added to every sync. */
};

void disk_apply(struct disk *d, const struct batch *b);
/* The first record that is not before @key. */
size_t disk_find(const struct disk_table *t, struct slice key, bool *ret_equal);
void disk_copy(const struct disk *from, struct disk *to); /* @to is empty. */
void disk_clear(struct disk *d);
bool disk_is_empty(const struct disk *d);
struct slice disk_key(const struct disk_record *r);
struct slice disk_value(const struct disk_record *r);
/* A copy of a record with one bit changed, or marked damaged. Gives what it replaces, for
 * disk_unflip(); NULL when the table is empty. */
struct disk_record *disk_flip(struct disk *d, enum db_cf cf, size_t at, size_t bit, bool silent);

#endif /* TESTS_SIM_DISK_H_ */
