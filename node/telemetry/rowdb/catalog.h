/* The catalog has a small entry for each row, in memory, by kind and in the order of their starts.
 * The fields that many rows share are their *shape*, which is kept once. So most filters, orders
 * and counts need no row from disk. It is built from the rows and follows every change, so the
 * files stay as earlier versions read and write them. Thread: that of the store. */
#ifndef NODE_TELEMETRY_ROWDB_CATALOG_H_
#define NODE_TELEMETRY_ROWDB_CATALOG_H_

#include "base/strmap.h"
#include "node/telemetry/model/operand.h"
#include "node/telemetry/store/query.h"

#define CATALOG_CHUNK_ENTRIES 256
#define CATALOG_GROUP_BYTES   8
#define CATALOG_ROW_BYTES     16
#define CATALOG_NO_VALUE      INT64_MIN

/* The traits of a shape. */
#define CATALOG_INDIRECT 1u /* See score_index_is_indirect(). */
#define CATALOG_TEXT     2u /* The score's value is a text. */
#define CATALOG_ERASED   4u /* The row arrived before an erasure, but was committed after it. */

struct catalog_shape {
    char group[CATALOG_GROUP_BYTES];
    uint64_t n_rows;
    uint64_t traits; /* The row has them as its status. */
    struct {         /* What the walk with this number has found. */
        uint64_t walk;
        struct aggregate_cell *cells; /* Of its group in the bucket. */
        int64_t bucket_us;
        bool passes;
    } seen;
    size_t n;
    char bytes[]; /* A row with the fields of catalog_tags(). */
};

struct catalog_entry {
    uint64_t at_us, seen_us;
    uint64_t id; /* From catalog_id(). */
    struct catalog_shape *shape;
    int64_t value;      /* Of a score, as in a filter but saturated; or CATALOG_NO_VALUE. */
    uint32_t hashes[2]; /* The catalog_hash() of `ran` and `parent`, which rule out most rows. */
    char row[CATALOG_ROW_BYTES]; /* The end of the row's key. */
};

struct catalog_chunk { /* It is never empty. */
    size_t n;
    struct catalog_shape *shape; /* That of all its entries, or NULL. */
    uint64_t first_seen_us;      /* None of them has arrived earlier. */
    struct catalog_entry v[CATALOG_CHUNK_ENTRIES];
};

struct catalog {
    struct catalog_chunk **chunks;
    size_t n_chunks, alloc;
    struct strmap shapes; /* By their bytes. */
    uint64_t bytes;
};

row_tags catalog_tags(uint64_t kind); /* The fields of a shape. */
/* Returns a number that orders ids as their bytes do, except that it may be equal for two. */
uint64_t catalog_id(struct slice id);
int64_t catalog_number(i128 number); /* Saturates it, as in an entry. */
static inline uint32_t catalog_hash(struct slice text)
{
    return text.n > 0 ? (uint32_t)slice_hash(text, 0) : 0;
}
bool catalog_has_indirect(const struct catalog *c, const char *group); /* NULL means any. */

/* @key is the group and the row, as in the row's key. */
void catalog_add(struct catalog *c, const char *key, const struct row *r, bool is_erased);
void catalog_remove(struct catalog *c, const char *key, const struct row *r);
void catalog_remove_group(struct catalog *c, const char *group);
void catalog_clear(struct catalog *c); /* Also initializes one that is all zeros. */

#endif /* NODE_TELEMETRY_ROWDB_CATALOG_H_ */
