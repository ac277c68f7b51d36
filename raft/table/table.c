/* Tables: trees of pages. */
#include "raft/table/table.h"

#include "base/check.h"
#include "base/err.h"
#include "raft/table/table_i.h"

/* Splits the page of *@pp when it is too large; gives the upper part. Keys often come in rising
 * order: then the lower one stays full. @at: the entry that came last. */
static struct table_page *table_page_split(struct table_page **pp, uint32_t at, uint32_t spare)
{
    struct table_page *p = *pp, *upper;
    uint32_t from = p->n - 1u;

    if (p->n < 2 || p->used + p->n * sizeof(uint16_t) <= TABLE_PAGE_BYTES) {
        return NULL;
    }
    if (at < from) {
        for (from = 1; from + 1u < p->n && table_page_place(p, from) < p->used / 2; from++) {
        }
    }
    upper = table_page_new(p->is_leaf);
    table_page_move(p, from, &upper);
    table_page_resize(pp, TABLE_PAGE_ROOM(p->used + p->n * (uint32_t)sizeof(uint16_t) + spare));
    return upper;
}

/* What is put, and what it replaced. */
struct table_change {
    const struct table_type *type;
    struct slice key, value;
    uint64_t key_hash;
    struct table_box *box;           /* Of the new record; NULL: it lies in the page. */
    const struct table_place *place; /* Where it goes. */
    unsigned level;                  /* On the way there. */
    uint64_t old_hash;               /* 0: it replaced none. */
    bool moves;                      /* Other records, to other places. */
};

static void table_leaf_write(struct table_page **pp, uint32_t at, struct table_change *c)
{
    bool is_new = !c->place->equal;
    struct table_box *old = NULL;
    struct table_rec *r;

    if (!is_new) {
        r = table_page_entry(*pp, at);
        ASSERT(slice_eq(table_key(r), c->key)); /* A place is of one key. */
        old = r->head_units == TABLE_BOXED ? table_entry_pointer(r) : NULL;
        c->old_hash = slice_hash(table_value(table_page_rec(*pp, at)), c->key_hash);
    }
    if (c->box != NULL) {
        table_page_point(pp, at, is_new, c->key, c->box, TABLE_BOXED);
    } else {
        r = table_page_open(pp, at, is_new, sizeof *r + c->key.n + c->value.n);
        table_rec_write(r, 0, c->key, c->value);
    }
    if (old != NULL) {
        table_box_unref(old);
    }
}

/* Puts below *@pp, which is ours alone. Gives a new page to put after it, or NULL. */
static struct table_page *table_page_put(struct table_page **pp, struct table_change *c)
{
    struct table_page *child, *upper;
    uint32_t at = c->place->way[c->level++];

    if ((*pp)->is_leaf) {
        table_leaf_write(pp, at, c);
        return table_page_split(pp, at, c->type->spare);
    }
    child = table_page_own(table_page_child(*pp, at));
    upper = table_page_put(&child, c);
    table_entry_set_pointer(table_page_entry(*pp, at), child);
    if (upper == NULL) {
        return NULL;
    }
    c->moves = true;
    table_page_point(pp, at + 1, true, table_key(table_page_entry(upper, 0)), upper, 0);
    return table_page_split(pp, at + 1, 0);
}

/* Puts all of child @at + 1 into child @at. The first key of an inner page says nothing: the one by
 * which the page was found does. */
static void table_page_join(struct table_page **pp, uint32_t at)
{
    struct table_page *low = table_page_own(table_page_child(*pp, at));
    struct table_page *high = table_page_own(table_page_child(*pp, at + 1));

    if (!high->is_leaf) {
        table_page_point(&high, 0, false, table_key(table_page_entry(*pp, at + 1)),
                         table_page_child(high, 0), 0);
    }
    table_page_move(high, 0, &low);
    table_page_unref(high);
    table_entry_set_pointer(table_page_entry(*pp, at), low);
    table_page_cut(*pp, at + 1);
}

/* Joins child @at with a neighbour when it has become small; drops it when it is empty. */
static void table_page_shrink(struct table_page **pp, uint32_t at)
{
    const struct table_page *p = *pp, *child = table_page_child(p, at), *other;

    if (child->n == 0) {
        table_page_unref(table_page_child(p, at));
        table_page_cut(*pp, at);
        return;
    }
    if (child->used >= TABLE_PAGE_BYTES / 4 || p->n < 2) {
        return;
    }
    at = at == 0 ? 0 : at - 1;
    child = table_page_child(p, at);
    other = table_page_child(p, at + 1);
    if (child->used + other->used + (child->n + other->n) * sizeof(uint16_t) <
        TABLE_PAGE_BYTES - TABLE_KEY_MAX / 4) {
        table_page_join(pp, at);
    }
}

/* Takes the record at @way out; *@pp is ours alone. Gives its hash. */
static uint64_t table_page_remove(struct table_page **pp, const uint16_t *way, uint64_t key_hash)
{
    const struct table_rec *r;
    struct table_page *child;
    uint32_t at = *way;
    uint64_t hash;

    if ((*pp)->is_leaf) {
        r = table_page_entry(*pp, at);
        hash = slice_hash(table_value(table_page_rec(*pp, at)), key_hash);
        if (r->head_units == TABLE_BOXED) {
            table_box_unref(table_entry_pointer(r));
        }
        table_page_cut(*pp, at);
        return hash;
    }
    child = table_page_own(table_page_child(*pp, at));
    hash = table_page_remove(&child, way + 1, key_hash);
    table_entry_set_pointer(table_page_entry(*pp, at), child);
    table_page_shrink(pp, at);
    return hash;
}

/* --- tables --- */

void table_init(struct table *t, const struct table_type *type)
{
    *t = (struct table){.type = type};
}

void table_deinit(struct table *t)
{
    table_page_unref(t->root);
    t->root = NULL;
    t->n = 0;
    t->hash = 0;
}

bool table_deinit_some(struct table *t, size_t *steps)
{
    if (t->root != NULL && !table_page_unref_some(t->root, steps)) {
        return false;
    }
    t->root = NULL;
    table_deinit(t);
    return true;
}

struct table table_clone(const struct table *t)
{
    if (t->root != NULL) {
        atomic_fetch_add_explicit(&t->root->refs, 1, memory_order_relaxed);
    }
    return *t;
}

/* Most values that change stay as long as they were: they are written over where they lie. False:
 * the record lies in a box, or is of another length. */
static bool table_rewrite(struct table *t, const struct table_place *place, struct slice key,
                          struct slice value)
{
    struct table_page *p = t->root = table_page_own(t->root);
    const uint16_t *way = place->way;
    struct table_rec *r = table_page_entry(p, *way);
    uint64_t key_hash;
    char *old;

    while (!p->is_leaf) {
        p = table_page_own(table_entry_pointer(r));
        table_entry_set_pointer(r, p);
        r = table_page_entry(p, *++way);
    }
    ASSERT(slice_eq(table_key(r), key)); /* A place is of one key. */
    if (r->head_units == TABLE_BOXED || table_rec_value_n(r) != value.n) {
        return false;
    }
    old = r->bytes + key.n;
    key_hash = table_key_hash(t->type, key);
    t->hash += slice_hash(value, key_hash) - slice_hash(slice_of(old, value.n), key_hash);
    if (value.n > 0) {
        memcpy(old, value.p, value.n);
    }
    return true;
}

static void table_insert(struct table *t, struct table_change *c)
{
    struct table_page *upper, *root;

    t->root = t->root == NULL ? table_page_new(true) : table_page_own(t->root);
    upper = table_page_put(&t->root, c);
    if (upper != NULL) {
        root = table_page_new(false);
        table_page_point(&root, 0, true, SLICE(""), t->root, 0);
        table_page_point(&root, 1, true, table_key(table_page_entry(upper, 0)), upper, 0);
        t->root = root;
        c->moves = true;
    }
}

static void table_put_rec(struct table *t, struct table_change *c)
{
    bool is_new = !c->place->equal;

    c->key_hash = table_key_hash(t->type, c->key);
    c->moves = is_new;
    table_insert(t, c);
    t->hash += slice_hash(c->value, c->key_hash) - c->old_hash;
    t->n += is_new;
    t->moves += c->moves;
}

/* The box of a record that needs one, bound; Q_EPROTO when the bytes are malformed. Our own bytes
 * without a head are not looked at again. */
static int table_bind(struct table_change *c, bool own)
{
    const struct table_type *type = c->type;
    struct table_rec *r;
    int rv = 0;

    if (type->head_n == 0 && c->key.n + c->value.n <= TABLE_BOX_BYTES) {
        return type->bind != NULL && !own ? type->bind(NULL, c->key, c->value) : 0;
    }
    c->box = table_box_new(type, c->key, c->value);
    r = &c->box->rec;
    if (type->bind != NULL) {
        rv = type->bind(type->head_n > 0 ? r->bytes : NULL, table_key(r), table_value(r));
    }
    if (rv != 0) {
        table_box_unref(c->box);
    }
    return rv;
}

void table_put(struct table *t, struct slice key, struct slice value)
{
    table_put_at(t, NULL, key, value);
}

void table_put_at(struct table *t, const struct table_place *place, struct slice key,
                  struct slice value)
{
    struct table_change c;
    struct table_place found;
    int rv;

    ASSERT(key.n <= TABLE_KEY_MAX && value.n <= TABLE_VALUE_MAX);
    if (place == NULL || place->moves != t->moves) {
        (void)table_find(t, key, &found);
        place = &found;
    }
    if (place->equal && t->type->head_n == 0 && table_rewrite(t, place, key, value)) {
        return;
    }
    c = (struct table_change){.type = t->type, .key = key, .value = value, .place = place};
    rv = table_bind(&c, true);
    ASSERT(rv == 0);
    table_put_rec(t, &c);
}

int table_load(struct table *t, struct slice key, struct slice value)
{
    struct table_place place;
    struct table_change c = {.type = t->type, .key = key, .value = value, .place = &place};

    if (key.n > TABLE_KEY_MAX || value.n > TABLE_VALUE_MAX || table_find(t, key, &place) != NULL ||
        table_bind(&c, false) != 0) {
        return Q_EPROTO;
    }
    table_put_rec(t, &c);
    return 0;
}

bool table_remove(struct table *t, struct slice key)
{
    struct table_place place;
    struct table_page *child;

    if (table_find(t, key, &place) == NULL) {
        return false;
    }
    t->root = table_page_own(t->root);
    t->hash -= table_page_remove(&t->root, place.way, table_key_hash(t->type, key));
    t->n--;
    t->moves++;
    while (!t->root->is_leaf && t->root->n == 1) {
        child = table_page_child(t->root, 0);
        atomic_fetch_add_explicit(&child->refs, 1, memory_order_relaxed);
        table_page_unref(t->root);
        t->root = child;
    }
    if (t->root->n == 0) {
        table_page_unref(t->root);
        t->root = NULL;
    }
    return true;
}

/* --- finding --- */

static void table_find_begin(const struct table *t, struct table_place *ret)
{
    ret->moves = t->moves;
    ret->equal = false;
    ret->way[0] = 0; /* Of the page that an empty table will have. */
    ret->n = 0;
}

static void table_find_down(struct table_seek *s, struct table_place *ret)
{
    ASSERT(ret->n < TABLE_DEPTH_MAX - 1);
    ret->way[ret->n++] = (uint16_t)table_seek_down(s);
}

static void table_find_end(const struct table_seek *s, struct table_place *ret)
{
    ret->way[ret->n] = (uint16_t)table_seek_find(s, &ret->equal);
}

const struct table_rec *table_find(const struct table *t, struct slice key, struct table_place *ret)
{
    struct table_seek s = table_seek(t, key);

    table_find_begin(t, ret);
    if (s.page == NULL) {
        return NULL;
    }
    while (!s.page->is_leaf) {
        table_find_down(&s, ret);
    }
    table_seek_guess(&s);
    table_find_end(&s, ret);
    return ret->equal ? table_page_rec(s.page, ret->way[ret->n]) : NULL;
}

void table_find_all(const struct table *t, const struct slice *keys, size_t n,
                    struct table_place *ret)
{
    struct table_seek s[TABLE_FIND_MAX];

    ASSERT(n <= TABLE_FIND_MAX);
    for (size_t i = 0; i < n; i++) {
        s[i] = table_seek(t, keys[i]);
        table_find_begin(t, &ret[i]);
    }
    if (n == 0 || t->root == NULL) {
        return;
    }
    while (!s[0].page->is_leaf) { /* All leaves are at the same depth. */
        for (size_t i = 0; i < n; i++) {
            table_find_down(&s[i], &ret[i]);
        }
    }
    for (size_t i = 0; i < n; i++) { /* Nothing else between them: then they wait together. */
        __builtin_prefetch(s[i].page);
    }
    for (size_t i = 0; i < n; i++) {
        table_seek_warm_places(&s[i]);
    }
    for (size_t i = 0; i < n; i++) {
        table_seek_guess(&s[i]);
        table_seek_warm_entry(&s[i]);
    }
    for (size_t i = 0; i < n; i++) {
        table_find_end(&s[i], &ret[i]);
    }
}

const struct table_rec *table_find_at(const struct table *t, struct slice key,
                                      struct table_place *place)
{
    const struct table_page *p = t->root;
    const uint16_t *way = place->way;

    if (place->moves != t->moves) {
        return table_find(t, key, place);
    }
    if (!place->equal) {
        return NULL;
    }
    for (; !p->is_leaf; way++) {
        p = table_page_child(p, *way);
    }
    return table_page_rec(p, *way);
}

const struct table_rec *table_get(const struct table *t, struct slice key)
{
    struct table_place place;

    return table_find(t, key, &place);
}

static struct table_cursor table_above(const struct table *t, struct slice key, bool at_or_above)
{
    struct table_seek s = table_seek(t, key);
    const struct table_page *right = NULL; /* What is next to the way down. */
    bool equal;
    uint32_t at;

    if (s.page == NULL) {
        return (struct table_cursor){NULL, 0};
    }
    while (!s.page->is_leaf) {
        const struct table_page *p = s.page;
        at = table_seek_down(&s);
        right = at + 1 < p->n ? table_page_child(p, at + 1) : right;
    }
    table_seek_guess(&s);
    at = table_seek_find(&s, &equal);
    if (equal && !at_or_above) {
        at++;
    }
    if (at < s.page->n) {
        return (struct table_cursor){s.page, at};
    }
    while (right != NULL && !right->is_leaf) {
        right = table_page_child(right, 0);
    }
    return (struct table_cursor){right, 0};
}

static const struct table_rec *table_at(struct table_cursor c)
{
    return c.page != NULL ? table_page_rec(c.page, c.at) : NULL;
}

const struct table_rec *table_next(const struct table *t, struct slice key, bool at_or_above)
{
    return table_at(table_above(t, key, at_or_above));
}

const struct table_rec *table_first(const struct table *t, struct slice key,
                                    struct table_cursor *ret)
{
    *ret = table_above(t, key, true);
    return table_at(*ret);
}

const struct table_rec *table_step(const struct table *t, struct table_cursor *c)
{
    if (c->at + 1 < c->page->n) {
        c->at++;
    } else {
        *c = table_above(t, table_key(table_at(*c)), false);
    }
    return table_at(*c);
}
