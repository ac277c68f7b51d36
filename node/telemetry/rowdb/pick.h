/* Evaluates a statement on a catalog: it counts entries, sums them into groups, and picks the next
 * ones in the statement's order. Does no I/O. Thread: that of the store. */
#ifndef NODE_TELEMETRY_ROWDB_PICK_H_
#define NODE_TELEMETRY_ROWDB_PICK_H_

#include "node/telemetry/model/keyset.h"
#include "node/telemetry/model/statement.h"
#include "node/telemetry/rowdb/catalog.h"
#include "node/telemetry/rowdb/rowdb.h"

/* The beginning of a sort key (model/sort_key.h): two sorted times or a score's value, the start,
 * and the id. Only their rows can order two entries of the same rank. */
struct pick_rank {
    uint64_t v[4];
};
struct pick {
    struct pick_rank rank;
    struct rowdb_cursor row;
};

struct picker {
    const struct rowdb_select *select;
    bool is_exact;   /* The entries decide the whole filter. */
    bool is_ordered; /* The statement asks for a page, in the order of the ranks. */
    /* Internal. */
    const struct predicate *terms[2][PREDICATE_TERMS_MAX + 1]; /* On shapes, and on times. */
    int64_t min_value, max_value;
    struct keyset hashes[2]; /* As in an entry. An empty one admits all. */
    bool tests_entries;      /* By their times, values or hashes. */
    bool has_saturated;
    bool by_arrival[2], descends[2];
    bool by_value, value_descends; /* The walk then begins with the newest, which win ties. */
    bool by_start;                 /* The ranks begin with the order of the catalog. */
    size_t n_sort;
    uint64_t walk;
    struct entity shape, times;
};

/* Returns whether @p reads only the fields in @tags. */
bool pick_reads_only(const struct predicate *p, row_tags tags);
int pick_order(const struct pick_rank *a, const struct pick_rank *b);

/* @walk is a number that no other picker of the store has had. */
void pick_init(struct picker *p, const struct rowdb_select *q, uint64_t walk);
void pick_deinit(struct picker *p);                   /* One that is all zeros is fine. */
struct pick_rank pick_cursor(const struct picker *p); /* That of statement.after. */
uint64_t pick_count(struct picker *p, const struct catalog *c);
/* Raises @floor past at most @n of the first entries, and returns how many those are. */
uint64_t pick_skip(struct picker *p, const struct catalog *c, uint64_t n, struct pick_rank *floor);
/* Replaces @out with the first @n struct pick from @floor on, and all others of the last rank.
 * Raises @floor past them. */
void pick_next(struct picker *p, const struct catalog *c, size_t n, struct pick_rank *floor,
               struct buf *out);
bool pick_has_groups(const struct picker *p); /* Whether the entries decide the groups. */
/* Returns false if a value is too large for its entry. pick_has_groups() is then false. */
bool pick_groups(struct picker *p, const struct catalog *c, struct buf *out);

#endif /* NODE_TELEMETRY_ROWDB_PICK_H_ */
