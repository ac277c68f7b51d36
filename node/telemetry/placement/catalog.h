/* A catalog lists the segments that a node has. Nodes exchange catalogs every second, and derive
 * from them what to repair, what may be dropped and what is lost. Does no I/O. */
#ifndef NODE_TELEMETRY_PLACEMENT_CATALOG_H_
#define NODE_TELEMETRY_PLACEMENT_CATALOG_H_

#include "node/telemetry/store/row.h"

#define CATALOG_BYTES_MAX (4u << 20) /* It must fit in a call between nodes. */

/* The bits of catalog.flags. */
#define CATALOG_HAS_ROOM   1u
#define CATALOG_LEAVING    2u
#define CATALOG_SENT_SHIFT 16 /* The rest is the second up to which its rows are in the archive. */
/* The bits of catalog_entry.flags. */
#define CATALOG_HELD     1u /* The node has a copy. */
#define CATALOG_OPEN     2u /* The node is the writer, and may still append. */
#define CATALOG_DROPPING 4u /* The node may drop its copy, so no other node may rely on it. */
#define CATALOG_LOST     8u /* This was the longest copy, and it is gone. */
/* With CATALOG_LOST: no archive has the rows, and `oldest_us` is their earliest start. */
#define CATALOG_UNSENT 16u

struct catalog_entry { /* The numbers are those of struct segment. */
    uint64_t id, flags, end, rows, purged, oldest_us, newest_us;
    struct slice text; /* The segment's regions; with CATALOG_LOST, the node that had the copy. */
};
struct catalog {
    uint64_t store_id; /* Differs for each disk; 0 if the node stores nothing. */
    uint64_t flags;
    uint64_t fill;  /* From store_fill(). */
    uint64_t loose; /* Its rows that are not in a segment yet. */
    struct slice entries;
};

void catalog_write(const struct catalog *c, struct buf *out); /* The entries may follow later. */
void catalog_write_entry(const struct catalog_entry *e, struct buf *out);
/* Returns false if @bytes are malformed. "" is the catalog of a node that stores nothing. */
bool catalog_read(struct slice bytes, struct catalog *ret);
bool catalog_next(struct slice *entries, struct catalog_entry *ret); /* Consumes an entry. */
/* Finds the longest entry of segment @id that has @flag. */
bool catalog_find(struct slice entries, uint64_t id, uint64_t flag, struct catalog_entry *ret);
/* Returns whether @a is a better copy to read than @b. A copy that a retention rule has been
 * applied to beats one that has missed it, so that removed rows do not come back. */
bool catalog_is_better(const struct catalog_entry *a, const struct catalog_entry *b);

/* The entries of several catalogs, ordered by segment. */
struct listing {
    struct catalog_entry entry;
    size_t node; /* The caller's number for the catalog. */
};
void catalog_list(struct buf *listings, struct slice entries, size_t node);
struct listing *catalog_sort(struct buf *listings, size_t *ret_n);
size_t catalog_run(const struct listing *v, size_t n); /* How many have the id of the first. */

#endif /* NODE_TELEMETRY_PLACEMENT_CATALOG_H_ */
