/* Inside a table: records, boxes and pages (table_page.c), of which table.c makes a tree.
 *
 * A page is a run of entries and, from its end down, where each of them begins:
 *
 *   | entry 0 | entry 1 | ... | free |  ... at[1] at[0] |
 *   entry of a leaf: a record, or a record whose value is the pointer to its box
 *   entry of an inner page: a key and the pointer to a child, whose keys are not below it
 *
 * The key of the first entry of an inner page says nothing: whatever is below the second is there.
 */
#ifndef RAFT_TABLE_I_H_
#define RAFT_TABLE_I_H_

#include <assert.h>
#include <stdatomic.h>
#include <string.h>

#include "raft/table/spill.h"
#include "raft/table/table.h"

#define TABLE_PAGE_BYTES 4064 /* With what malloc adds a whole number of cache lines. */
#define TABLE_PAGE_STEP  256  /* By which pages grow. */
/* For @n bytes as much room as malloc gives all the same. */
#define TABLE_PAGE_ROOM(n) (((n) + 3) / 16 * 16 + 12)
#define TABLE_BOX_BYTES    1024 /* Longer records have a box, so that pages stay small. */
#define TABLE_HEAD_UNIT    16
#define TABLE_BOXED        255

struct table_rec {
    uint8_t key_n[2], value_n[3];
    uint8_t head_units; /* Of 16 bytes. TABLE_BOXED: only of a page; the value is a pointer. */
    char bytes[];       /* The head, the key, the value. */
};

struct table_box {
    _Atomic uint32_t refs;
    bool has_spill; /* Its head points to a value that it owns: table_spill.h. */
    char pad[TABLE_HEAD_UNIT - sizeof(_Atomic uint32_t) - sizeof(bool) - sizeof(struct table_rec)];
    struct table_rec rec; /* Its head begins at a multiple of 16. */
};
static_assert(offsetof(struct table_box, rec) + sizeof(struct table_rec) == TABLE_HEAD_UNIT,
              "heads are aligned");

struct table_page {
    _Atomic uint32_t refs;
    uint16_t is_leaf;
    uint16_t n;    /* Entries. */
    uint16_t used; /* Their bytes. */
    uint16_t room; /* Of entries and places. */
    char bytes[];
};
#define TABLE_PAGE_ROOM_MAX (4u * TABLE_PAGE_BYTES) /* Places have 16 bits. */

/* Of no particular alignment: read byte by byte. */
static inline size_t table_rec_key_n(const struct table_rec *r)
{
    return r->key_n[0] | (size_t)r->key_n[1] << 8;
}
static inline size_t table_rec_value_n(const struct table_rec *r)
{
    return r->value_n[0] | (size_t)r->value_n[1] << 8 | (size_t)r->value_n[2] << 16;
}
static inline size_t table_rec_head_n(const struct table_rec *r)
{
    return r->head_units == TABLE_BOXED ? 0 : (size_t)r->head_units * TABLE_HEAD_UNIT;
}
static inline struct spill *table_rec_spill(const struct table_rec *r)
{
    void *spill;

    memcpy((void *)&spill, r->bytes, sizeof spill);
    return spill;
}
void table_rec_write(struct table_rec *r, uint8_t head_units, struct slice key, struct slice value);
/* The hash of a record is that of its value, begun with that of its key. */
uint64_t table_key_hash(const struct table_type *type, struct slice key);

struct table_box *table_box_new(const struct table_type *type, struct slice key,
                                struct slice value);
void table_box_unref(struct table_box *b);

/* --- entries --- */

static inline uint16_t table_page_place(const struct table_page *p, uint32_t i)
{
    uint16_t at;

    memcpy(&at, p->bytes + p->room - (i + 1) * sizeof at, sizeof at);
    return at;
}
static inline struct table_rec *table_page_entry(const struct table_page *p, uint32_t i)
{
    return (struct table_rec *)(void *)(p->bytes + table_page_place(p, i));
}
static inline void *table_entry_pointer(const struct table_rec *r)
{
    void *to;

    memcpy(&to, r->bytes + table_rec_key_n(r), sizeof to);
    return to;
}
static inline void table_entry_set_pointer(struct table_rec *r, void *to)
{
    memcpy(r->bytes + table_rec_key_n(r), &to, sizeof to);
}
static inline struct table_page *table_page_child(const struct table_page *p, uint32_t i)
{
    return table_entry_pointer(table_page_entry(p, i));
}
/* The record of a leaf's entry. */
static inline const struct table_rec *table_page_rec(const struct table_page *p, uint32_t i)
{
    const struct table_rec *r = table_page_entry(p, i);

    return r->head_units == TABLE_BOXED ? &((struct table_box *)table_entry_pointer(r))->rec : r;
}

/* --- pages --- */

struct table_page *table_page_new(bool is_leaf);
/* Recursion is bounded by the depth of the tree. */
void table_page_unref(struct table_page *p);
/* The same, a page a step, which it counts down. False: there is more, good for nothing else. */
bool table_page_unref_some(struct table_page *p, size_t *steps);
struct table_page *table_page_copy(struct table_page *p);
/* @p itself when nobody else points at it, else a copy; the caller's reference moves over. */
static inline struct table_page *table_page_own(struct table_page *p)
{
    return atomic_load_explicit(&p->refs, memory_order_acquire) == 1 ? p : table_page_copy(p);
}
/* Gives the page of *@pp, which is ours alone, @room bytes. */
void table_page_resize(struct table_page **pp, uint32_t room);
/* Makes entry @i, new or there already, @n bytes long; its old bytes are gone. */
struct table_rec *table_page_open(struct table_page **pp, uint32_t i, bool is_new, size_t n);
/* Takes entry @i out; what it points at is the caller's. @p is ours alone. */
void table_page_cut(struct table_page *p, uint32_t i);
/* Writes an entry of @key that points at @to. */
void table_page_point(struct table_page **pp, uint32_t i, bool is_new, struct slice key, void *to,
                      uint8_t head_units);
/* Moves the entries from @from on of @p to the end of *@to. */
void table_page_move(struct table_page *p, uint32_t from, struct table_page **to);

/* --- searching --- */

/* The way down to a key. Numbers that were given in order are spread evenly between what is known
 * of a page from those above: then the first entry that is looked at is the right one or beside it,
 * and the others stay out of the caches. */
struct table_seek {
    const struct table_page *page; /* Where it has come to. */
    struct slice key;
    uint64_t prefix;   /* The first 8 bytes of the key, as a number. */
    uint64_t from, to; /* Those of the page's keys are between them; UINT64_MAX: nobody knows. */
    uint32_t near;     /* The entry to look at first. */
};
#define TABLE_ANYWHERE UINT32_MAX
#define TABLE_LINE     64 /* Bytes of the cache. */

struct table_seek table_seek(const struct table *t, struct slice key); /* At the root. */
/* Goes from an inner page to the child that the key belongs to, and gives its number. */
uint32_t table_seek_down(struct table_seek *s);
/* In a leaf: first the guess, then the number of entries below the key; *@ret_equal: whether the
 * next one is the key itself. */
void table_seek_guess(struct table_seek *s);
uint32_t table_seek_find(const struct table_seek *s, bool *ret_equal);
/* Fetches into the cache what the guess needs, and, with it, what table_seek_find() does. */
void table_seek_warm_places(const struct table_seek *s);
void table_seek_warm_entry(const struct table_seek *s);

#endif /* RAFT_TABLE_I_H_ */
