#include "base/pmap.h"

#include <string.h>

#include "base/check.h"
#include "base/mem.h"

#define PMAP_BITS   5
#define PMAP_LEVELS 12 /* Of one hash; then the next one's. */

struct pmap_node {
    _Atomic uint32_t refs;
    uint32_t used;   /* One bit for each place in use; */
    uint32_t leaves; /* of these, which hold an entry rather than a node. */
    void *at[];      /* In the order of the bits. */
};

void pmap_entry_init(struct pmap_entry *e, struct slice key)
{
    ASSERT(key.n <= UINT32_MAX);
    atomic_init(&e->refs, 1);
    e->key = key.p;
    e->key_n = (uint32_t)key.n;
    e->hash = slice_hash(key, 0);
}

struct slice pmap_entry_key(const struct pmap_entry *e)
{
    return slice_of(e->key, e->key_n);
}

/* The place of a name in a node @level levels below the root, as one bit. */
static uint32_t pmap_bit(struct slice key, uint64_t hash, unsigned level)
{
    if (level >= PMAP_LEVELS) {
        hash = slice_hash(key, level / PMAP_LEVELS);
        level %= PMAP_LEVELS;
    }
    return (uint32_t)1 << (hash >> PMAP_BITS * level & ((1u << PMAP_BITS) - 1));
}

/* The baseline of x86-64 cannot count bits, and the compiler's substitute is a call. */
static inline unsigned pmap_place(const struct pmap_node *n, uint32_t bit)
{
    uint32_t v = n->used & (bit - 1);

    v -= v >> 1 & 0x55555555u;
    v = (v & 0x33333333u) + (v >> 2 & 0x33333333u);
    return ((v + (v >> 4)) & 0x0f0f0f0fu) * 0x01010101u >> 24;
}

static unsigned pmap_count(const struct pmap_node *n)
{
    return (unsigned)__builtin_popcount(n->used);
}

static bool pmap_is(const struct pmap_entry *e, struct slice key, uint64_t hash)
{
    return e->hash == hash && slice_eq(pmap_entry_key(e), key);
}

/* --- nodes --- */

static struct pmap_node *pmap_node_new(unsigned n)
{
    struct pmap_node *node = mem_alloc(sizeof *node + n * sizeof(void *));

    atomic_init(&node->refs, 1);
    node->used = node->leaves = 0;
    return node;
}

static void pmap_entry_unref(const struct pmap *m, struct pmap_entry *e)
{
    if (atomic_fetch_sub_explicit(&e->refs, 1, memory_order_acq_rel) == 1) {
        m->free(e);
    }
}

/* Recursion is bounded by the depth of the tree: a few levels for each hash that is used up. */
static void pmap_node_unref(const struct pmap *m, struct pmap_node *n)
{
    unsigned i = 0;

    if (n == NULL || atomic_fetch_sub_explicit(&n->refs, 1, memory_order_acq_rel) != 1) {
        return;
    }
    for (uint32_t rest = n->used; rest != 0; rest &= rest - 1, i++) {
        if ((n->leaves & rest & -rest) != 0) {
            pmap_entry_unref(m, n->at[i]);
        } else {
            pmap_node_unref(m, n->at[i]);
        }
    }
    mem_free(n);
}

/* @n itself when nobody else points at it, else a copy; the caller's reference moves over. */
static struct pmap_node *pmap_node_own(const struct pmap *m, struct pmap_node *n)
{
    unsigned count = pmap_count(n), i = 0;
    struct pmap_node *c;

    if (atomic_load_explicit(&n->refs, memory_order_acquire) == 1) {
        return n;
    }
    c = pmap_node_new(count);
    c->used = n->used;
    c->leaves = n->leaves;
    memcpy(c->at, n->at, count * sizeof(void *));
    for (uint32_t rest = n->used; rest != 0; rest &= rest - 1, i++) {
        if ((n->leaves & rest & -rest) != 0) {
            struct pmap_entry *e = n->at[i];
            atomic_fetch_add_explicit(&e->refs, 1, memory_order_relaxed);
        } else {
            struct pmap_node *child = n->at[i];
            atomic_fetch_add_explicit(&child->refs, 1, memory_order_relaxed);
        }
    }
    pmap_node_unref(m, n);
    return c;
}

/* Puts an entry into a place that is free; @n is ours alone. */
static struct pmap_node *pmap_node_insert(struct pmap_node *n, uint32_t bit, struct pmap_entry *e)
{
    unsigned place = pmap_place(n, bit), count = pmap_count(n);

    n = mem_realloc(n, sizeof *n + (count + 1) * sizeof(void *));
    memmove(n->at + place + 1, n->at + place, (count - place) * sizeof(void *));
    n->at[place] = e;
    n->used |= bit;
    n->leaves |= bit;
    return n;
}

static struct pmap_node *pmap_node_cut(struct pmap_node *n, uint32_t bit)
{
    unsigned place = pmap_place(n, bit), count = pmap_count(n);

    memmove(n->at + place, n->at + place + 1, (count - place - 1) * sizeof(void *));
    n->used &= ~bit;
    n->leaves &= ~bit;
    return n;
}

/* --- changing --- */

/* Puts below @n, which is ours alone, @level levels below the root. */
static struct pmap_node *pmap_node_put(struct pmap *m, struct pmap_node *n, unsigned level,
                                       struct pmap_entry *e)
{
    uint32_t bit = pmap_bit(pmap_entry_key(e), e->hash, level);
    unsigned place = pmap_place(n, bit);
    struct pmap_node *child;
    struct pmap_entry *old;

    if ((n->used & bit) == 0) {
        m->n++;
        return pmap_node_insert(n, bit, e);
    }
    if ((n->leaves & bit) == 0) {
        n->at[place] = pmap_node_put(m, pmap_node_own(m, n->at[place]), level + 1, e);
        return n;
    }
    old = n->at[place];
    if (pmap_is(old, pmap_entry_key(e), e->hash)) {
        n->at[place] = e;
        pmap_entry_unref(m, old);
        return n;
    }
    child = pmap_node_insert(pmap_node_new(0), pmap_bit(pmap_entry_key(old), old->hash, level + 1),
                             old);
    n->leaves &= ~bit;
    n->at[place] = pmap_node_put(m, child, level + 1, e);
    return n;
}

/* Takes out below @n, which is ours alone; the entry is there. A node of one entry alone goes: its
 * entry takes its place, so that the shape follows from what is in it. */
static struct pmap_node *pmap_node_remove(struct pmap *m, struct pmap_node *n, unsigned level,
                                          struct slice key, uint64_t hash)
{
    uint32_t bit = pmap_bit(key, hash, level);
    unsigned place = pmap_place(n, bit);
    struct pmap_node *child;

    ASSERT((n->used & bit) != 0);
    if ((n->leaves & bit) != 0) {
        pmap_entry_unref(m, n->at[place]);
        return pmap_node_cut(n, bit);
    }
    child = pmap_node_remove(m, pmap_node_own(m, n->at[place]), level + 1, key, hash);
    n->at[place] = child;
    if (pmap_count(child) == 1 && child->leaves != 0) {
        n->at[place] = child->at[0];
        n->leaves |= bit;
        mem_free(child); /* Ours alone; its entry has moved. */
    }
    return n;
}

/* --- maps --- */

void pmap_init(struct pmap *m, void (*free)(struct pmap_entry *e))
{
    *m = (struct pmap){.free = free};
}

void pmap_deinit(struct pmap *m)
{
    pmap_node_unref(m, m->root);
    m->root = NULL;
    m->n = 0;
}

struct pmap pmap_clone(const struct pmap *m)
{
    if (m->root != NULL) {
        atomic_fetch_add_explicit(&m->root->refs, 1, memory_order_relaxed);
    }
    return *m;
}

struct pmap_entry *pmap_get(const struct pmap *m, struct slice key)
{
    const struct pmap_node *n = m->root;
    const uint64_t hash = n != NULL ? slice_hash(key, 0) : 0;

    for (unsigned level = 0; n != NULL; level++) {
        uint32_t bit = pmap_bit(key, hash, level);
        void *at;
        if ((n->used & bit) == 0) {
            return NULL;
        }
        at = n->at[pmap_place(n, bit)];
        if ((n->leaves & bit) != 0) {
            return pmap_is(at, key, hash) ? at : NULL;
        }
        n = at;
    }
    return NULL;
}

void pmap_put(struct pmap *m, struct pmap_entry *e)
{
    m->root = m->root == NULL ? pmap_node_new(0) : pmap_node_own(m, m->root);
    m->root = pmap_node_put(m, m->root, 0, e);
}

bool pmap_remove(struct pmap *m, struct slice key)
{
    if (pmap_get(m, key) == NULL) {
        return false;
    }
    m->root = pmap_node_remove(m, pmap_node_own(m, m->root), 0, key, slice_hash(key, 0));
    m->n--;
    if (m->root->used == 0) {
        mem_free(m->root);
        m->root = NULL;
    }
    return true;
}

static bool pmap_node_each(const struct pmap_node *n, bool (*each)(void *arg, struct pmap_entry *e),
                           void *arg)
{
    unsigned i = 0;

    for (uint32_t rest = n->used; rest != 0; rest &= rest - 1, i++) {
        if ((n->leaves & rest & -rest) != 0 ? !each(arg, n->at[i])
                                            : !pmap_node_each(n->at[i], each, arg)) {
            return false;
        }
    }
    return true;
}

void pmap_each(const struct pmap *m, bool (*each)(void *arg, struct pmap_entry *e), void *arg)
{
    if (m->root != NULL) {
        (void)pmap_node_each(m->root, each, arg);
    }
}
