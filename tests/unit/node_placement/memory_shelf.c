/* A disk is a log of changes. An open shelf keeps, for each family, the sorted changes that are in
 * force. */
#include "tests/unit/node_placement/memory_shelf.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "storage/shelf.h"

enum family { TAIL, NOTES, HEADS, BLOCKS, EXTRAS, FAMILIES = EXTRAS + SHELF_REFERENCES + 1 };

struct change {
    enum family family;
    uint64_t key;
    struct slice value; /* "" removes the key; in the tail, all keys up to it. */
    bool ends_batch;
};
struct changes {
    struct change *v;
    size_t n;
};
struct shelf {
    struct changes log, live[FAMILIES];
    size_t n_applied, n_synced;
};

static struct shelf disks[MEMORY_DISKS];

static void changes_insert(struct changes *c, size_t i, struct change change)
{
    if ((c->n & (c->n - 1)) == 0) {
        c->v = mem_realloc(c->v, (2 * c->n + 1) * sizeof *c->v);
    }
    memmove(c->v + i + 1, c->v + i, (c->n++ - i) * sizeof *c->v);
    c->v[i] = change;
}

static size_t changes_find(const struct changes *c, uint64_t key)
{
    size_t i = c->n;

    while (i > 0 && c->v[i - 1].key >= key) {
        i--;
    }
    return i;
}

static void shelf_apply(struct shelf *s)
{
    for (; s->n_applied < s->log.n; s->n_applied++) {
        const struct change *c = &s->log.v[s->n_applied];
        struct changes *live = &s->live[c->family];
        size_t from = c->family == TAIL && c->value.n == 0 ? 0 : changes_find(live, c->key);
        size_t to = changes_find(live, c->key + 1);
        if (to > from) {
            memmove(live->v + from, live->v + to, (live->n - to) * sizeof *live->v);
            live->n -= to - from;
        }
        if (c->value.n > 0) {
            changes_insert(live, from, *c);
        }
    }
}

static void shelf_log(struct shelf *s, enum family family, uint64_t key, struct slice value)
{
    value.p = value.n > 0 ? mem_dup(value.p, value.n) : NULL;
    changes_insert(&s->log, s->log.n, (struct change){family, key, value, false});
}

static void shelf_truncate(struct shelf *s, size_t n)
{
    while (s->log.n > n) {
        s->log.n--;
        mem_free((char *)(uintptr_t)s->log.v[s->log.n].value.p);
    }
    s->n_applied = s->n_synced = n;
}

void memory_disk_crash(unsigned disk, struct rng *g)
{
    struct shelf *s = &disks[disk];
    size_t n = s->n_synced + rng_below(g, s->log.n - s->n_synced + 1);

    while (n > s->n_synced && !s->log.v[n - 1].ends_batch) {
        n--;
    }
    shelf_truncate(s, n);
}

void memory_disk_erase(unsigned disk)
{
    shelf_truncate(&disks[disk], 0);
    mem_free(disks[disk].log.v);
    disks[disk].log.v = NULL;
}

int shelf_open(const char *dir, const uint8_t key[32], uint64_t unit, struct shelf **ret,
               struct errmsg *err)
{
    (void)key, (void)unit, (void)err;
    *ret = &disks[strtoul(dir, NULL, 10)];
    (*ret)->n_applied = 0;
    shelf_apply(*ret);
    return 0;
}

void shelf_close(struct shelf *s)
{
    for (size_t i = 0; i < FAMILIES; i++) {
        mem_free(s->live[i].v);
        s->live[i] = (struct changes){0};
    }
}

/* These disks lose writes, but are never damaged. */
const struct errmsg *shelf_damage(const struct shelf *s)
{
    (void)s;
    return NULL;
}

bool shelf_scrub(struct shelf *s, uint64_t bytes)
{
    (void)s, (void)bytes;
    return false;
}

bool shelf_has_aside(const char *dir)
{
    (void)dir;
    return false;
}

void shelf_drop_aside(const char *dir)
{
    (void)dir;
}

int shelf_move_aside(const char *dir, struct errmsg *err)
{
    (void)dir, (void)err;
    return Q_ENOTFOUND;
}

int shelf_open_aside(const char *dir, const uint8_t key[32], uint64_t unit, struct shelf **ret,
                     struct errmsg *err)
{
    (void)dir, (void)key, (void)unit, (void)ret, (void)err;
    return Q_ENOTFOUND;
}

bool shelf_has_room(const char *dir, uint64_t bytes)
{
    (void)dir, (void)bytes;
    return true;
}

int shelf_commit(struct shelf *s, struct errmsg *err)
{
    (void)err;
    if (s->log.n > 0) {
        s->log.v[s->log.n - 1].ends_batch = true;
    }
    shelf_apply(s);
    return 0;
}

int shelf_sync(struct shelf *s, struct errmsg *err)
{
    (void)err;
    s->n_synced = s->n_applied;
    return 0;
}

int shelf_add(struct shelf *s, uint64_t no, struct slice bytes, bool sync, struct errmsg *err)
{
    shelf_log(s, TAIL, no, bytes);
    (void)shelf_commit(s, err);
    return sync ? shelf_sync(s, err) : 0;
}

void shelf_drop_tail(struct shelf *s, uint64_t last_no)
{
    shelf_log(s, TAIL, last_no, SLICE(""));
}

void shelf_put(struct shelf *s, uint64_t at, struct slice head, struct slice block)
{
    shelf_log(s, HEADS, at, head);
    shelf_log(s, BLOCKS, at, head.n > 0 ? block : head);
}

void shelf_note(struct shelf *s, uint64_t id, struct slice bytes)
{
    shelf_log(s, NOTES, id, bytes);
}

void shelf_pack(struct shelf *s, struct slice plain, struct buf *out)
{
    (void)s;
    buf_add_slice(out, plain);
}

int shelf_unpack(struct shelf *s, struct slice packed, struct buf *out)
{
    shelf_pack(s, packed, out);
    return 0;
}

void shelf_reclaim(struct shelf *s, uint64_t from, uint64_t to)
{
    (void)s, (void)from, (void)to;
}

/* The callback may change the shelf, so each step seeks again. */
static int shelf_walk(const struct changes *live, uint64_t from, shelf_each each, void *arg)
{
    for (size_t i; (i = changes_find(live, from)) < live->n;) {
        from = live->v[i].key + 1;
        if (!each(arg, live->v[i].key, live->v[i].value)) {
            break;
        }
    }
    return 0;
}

int shelf_tail(struct shelf *s, shelf_each each, void *arg, struct errmsg *err)
{
    (void)err;
    return shelf_walk(&s->live[TAIL], 0, each, arg);
}

int shelf_notes(struct shelf *s, shelf_each each, void *arg, struct errmsg *err)
{
    (void)err;
    return shelf_walk(&s->live[NOTES], 0, each, arg);
}

int shelf_heads_old(struct shelf *s, uint64_t from, shelf_each each, void *arg, struct errmsg *err)
{
    (void)err;
    return shelf_walk(&s->live[HEADS], from, each, arg);
}

int shelf_heads(struct shelf *s, uint64_t below, shelf_each each, void *arg, struct errmsg *err)
{
    const struct changes *live = &s->live[HEADS];

    (void)err;
    for (size_t i; (i = changes_find(live, below)) > 0;) {
        below = live->v[i - 1].key;
        if (!each(arg, below, live->v[i - 1].value)) {
            break;
        }
    }
    return 0;
}

static int shelf_get(const struct changes *live, uint64_t key, struct buf *out)
{
    size_t i = changes_find(live, key);

    if (i == live->n || live->v[i].key != key) {
        return Q_ENOTFOUND;
    }
    buf_add_slice(out, live->v[i].value);
    return 0;
}

int shelf_read_note(struct shelf *s, uint64_t id, struct buf *out, struct errmsg *err)
{
    (void)err;
    return shelf_get(&s->live[NOTES], id, out);
}

int shelf_head(struct shelf *s, uint64_t at, struct buf *out, struct errmsg *err)
{
    (void)err;
    return shelf_get(&s->live[HEADS], at, out);
}

int shelf_packed(struct shelf *s, uint64_t at, struct buf *out, struct errmsg *err)
{
    (void)err;
    return shelf_get(&s->live[BLOCKS], at, out);
}

int shelf_block(struct shelf *s, uint64_t at, struct buf *out, struct errmsg *err)
{
    return shelf_packed(s, at, out, err);
}

void shelf_put_extra(struct shelf *s, enum shelf_extra kind, uint64_t id, struct slice bytes)
{
    shelf_log(s, (enum family)(EXTRAS + (int)kind), id, bytes);
}

int shelf_extra(struct shelf *s, enum shelf_extra kind, uint64_t id, struct buf *out)
{
    return shelf_get(&s->live[EXTRAS + (int)kind], id, out);
}

int shelf_extras(struct shelf *s, enum shelf_extra kind, shelf_each each, void *arg,
                 struct errmsg *err)
{
    (void)err;
    return shelf_walk(&s->live[EXTRAS + (int)kind], 0, each, arg);
}

void shelf_reclaim_extras(struct shelf *s, enum shelf_extra kind, uint64_t from, uint64_t to)
{
    (void)s, (void)kind, (void)from, (void)to;
}
