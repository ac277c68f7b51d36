/* An ordered table of the state machine: byte-string keys, immutable records, copy-on-write pages.
 *
 *            [ page ]             A page is up to 4 KiB of entries in the order of their keys, and
 *           /   |    \            a count of the trees that point at it. table_clone() takes one
 *       [page][page][page]        reference to the root; from then on a write copies the few pages
 *        recs  recs  recs         on its way down that are shared, and nothing else.
 *
 * A record is its key and its value (the encoded bytes that snapshots carry and hashes cover). It
 * lies in the page itself: a million small ones cost little beyond their bytes. A type with a head
 * keeps the decoded form that readers look at, made once by bind(), in a box of its own that the
 * page points at: for tables of few records, or whose readers want them to stay where they are.
 * Records change by put alone, never in a clone. The hash of a table is the sum of the hashes of
 * its records: kept up to date by every write, independent of order and of the shape of the tree.
 *
 * Thread: a table has one owner; a clone may be read and freed on another thread. */
#ifndef RAFT_TABLE_H_
#define RAFT_TABLE_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

#define TABLE_KEY_MAX   3072
#define TABLE_VALUE_MAX ((1u << 24) - 1)

struct table_type {
    const char *name;
    uint64_t seed; /* Of the hash; another for each table. */
    size_t head_n; /* Bytes of the decoded form. */
    /* Fills @head from @key and @value; what it points at is in them. Q_EPROTO when they are not
     * well formed, which only a damaged snapshot can cause. NULL: anything is. With head_n 0 it
     * only looks (at @head NULL). */
    int (*bind)(void *head, struct slice key, struct slice value);
    uint32_t spare; /* Bytes that a full page keeps free, for records that become longer. */
};

struct table_rec; /* Of a page or a box: at no particular alignment. */
struct table_page;
struct table {
    const struct table_type *type;
    struct table_page *root; /* NULL when empty. */
    size_t n;
    uint64_t hash;
    uint64_t moves; /* So far: times that records came, went, or moved to other places. */
};

void table_init(struct table *t, const struct table_type *type);
void table_deinit(struct table *t);
/* The same, a page a step of *@steps, which it counts down. False: there is more; nothing but this
 * and table_deinit() may follow. */
bool table_deinit_some(struct table *t, size_t *steps);
/* A copy that costs nothing until one of the two is written. */
struct table table_clone(const struct table *t);

struct slice table_key(const struct table_rec *r);
struct slice table_value(const struct table_rec *r);
/* The head of a record, or NULL of none. */
const void *table_head(const struct table_rec *r);
/* The record that a head belongs to. */
const struct table_rec *table_of_head(const void *head);

/* Sets. The bytes are copied and well formed (asserted); they are not of this table. */
void table_put(struct table *t, struct slice key, struct slice value);
/* The same with bytes of a snapshot: Q_EPROTO when malformed or there already. */
int table_load(struct table *t, struct slice key, struct slice value);
bool table_remove(struct table *t, struct slice key);
/* NULL when absent. Valid until the next write to this table. */
const struct table_rec *table_get(const struct table *t, struct slice key);
/* The same, and the way to where it is or would be: what is asked or put of that key next goes
 * there without looking for it again. It holds while place.moves is that of the table; other values
 * for records that are there seldom change it. */
#define TABLE_DEPTH_MAX 64 /* Of a tree; asserted. */
struct table_place {
    uint64_t moves;
    uint8_t n; /* Of its pages above the last. */
    bool equal;
    uint16_t way[TABLE_DEPTH_MAX]; /* From the root down. */
};
const struct table_rec *table_find(const struct table *t, struct slice key,
                                   struct table_place *ret);
/* The same for many keys at a time: their ways lie all over a large table, and what is on them is
 * fetched from memory together, where each would be waited for. */
#define TABLE_FIND_MAX 16
void table_find_all(const struct table *t, const struct slice *keys, size_t n,
                    struct table_place *ret);
/* As table_find() where it was found before, @place of @key; when that does not hold any more, or
 * never did (moves is TABLE_NOWHERE), it is looked for. */
#define TABLE_NOWHERE UINT64_MAX
const struct table_rec *table_find_at(const struct table *t, struct slice key,
                                      struct table_place *place);
/* @place: of @key, or NULL; likewise. */
void table_put_at(struct table *t, const struct table_place *place, struct slice key,
                  struct slice value);
/* The first record above @key (@at_or_above: or equal). */
const struct table_rec *table_next(const struct table *t, struct slice key, bool at_or_above);
/* Reads a table that does not change, without a search for each record. */
struct table_cursor {
    const struct table_page *page; /* NULL at the end. */
    uint32_t at;
};
const struct table_rec *table_first(const struct table *t, struct slice key,
                                    struct table_cursor *ret); /* At or above @key. */
const struct table_rec *table_step(const struct table *t, struct table_cursor *c);

/* Tells of each record that is not the same in both, in the order of the keys: @was NULL: it is
 * new; @is NULL: it has gone. Costs what differs, not what is there, when one began as a clone of
 * the other. Both tables stay as they are until the comparison is freed. */
typedef void (*table_diff_cb)(void *arg, const struct table_rec *was, const struct table_rec *is);
struct table_diff;
struct table_diff *table_diff_new(const struct table *was, const struct table *is);
void table_diff_free(struct table_diff *d);
/* Goes on where it stopped, for *@steps pages and records, which it counts down; @cb may take more
 * of them. False: it stopped before the end. */
bool table_diff_some(struct table_diff *d, size_t *steps, table_diff_cb cb, void *arg);

#endif /* RAFT_TABLE_H_ */
