#include "raft/table/table_i.h"

#include <endian.h>

#include "base/capacity/memory_count.h"
#include "base/check.h"
#include "base/mem.h"

/* --- records --- */

void table_rec_write(struct table_rec *r, uint8_t head_units, struct slice key, struct slice value)
{
    char *at = r->bytes;

    r->key_n[0] = (uint8_t)key.n;
    r->key_n[1] = (uint8_t)(key.n >> 8);
    r->value_n[0] = (uint8_t)value.n;
    r->value_n[1] = (uint8_t)(value.n >> 8);
    r->value_n[2] = (uint8_t)(value.n >> 16);
    r->head_units = head_units;
    at += table_rec_head_n(r);
    if (key.n > 0) {
        memcpy(at, key.p, key.n);
    }
    if (value.n > 0) {
        memcpy(at + key.n, value.p, value.n);
    }
}

struct slice table_key(const struct table_rec *r)
{
    return slice_of(r->bytes + table_rec_head_n(r), table_rec_key_n(r));
}

struct slice table_value(const struct table_rec *r)
{
    return slice_of(r->bytes + table_rec_head_n(r) + table_rec_key_n(r), table_rec_value_n(r));
}

const void *table_head(const struct table_rec *r)
{
    ASSERT(r == NULL || r->head_units > 0);
    return r == NULL ? NULL : r->bytes;
}

uint64_t table_key_hash(const struct table_type *type, struct slice key)
{
    return slice_hash(key, type->seed) + key.n;
}

const struct table_rec *table_of_head(const void *head)
{
    return (const struct table_rec *)(const void *)((const char *)head -
                                                    offsetof(struct table_rec, bytes));
}

/* --- boxes --- */

struct table_box *table_box_new(const struct table_type *type, struct slice key, struct slice value)
{
    size_t units = (type->head_n + TABLE_HEAD_UNIT - 1) / TABLE_HEAD_UNIT;
    struct table_box *b =
        memory_count_in(METRIC_memory_state_bytes,
                        mem_alloc(sizeof *b + units * TABLE_HEAD_UNIT + key.n + value.n));

    ASSERT(units < TABLE_BOXED);
    atomic_init(&b->refs, 1);
    b->has_spill = false;
    memset(b->rec.bytes, 0, units * TABLE_HEAD_UNIT);
    table_rec_write(&b->rec, (uint8_t)units, key, value);
    return b;
}

void table_box_unref(struct table_box *b)
{
    if (atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel) == 1) {
        if (b->has_spill) {
            spill_free(table_rec_spill(&b->rec));
        }
        mem_free(memory_count_out(METRIC_memory_state_bytes, b));
    }
}

/* --- pages --- */

static void table_page_set_place(struct table_page *p, uint32_t i, uint32_t to)
{
    uint16_t at = (uint16_t)to;

    memcpy(p->bytes + p->room - (i + 1) * sizeof at, &at, sizeof at);
}

/* The end of entry i - 1. */
static uint32_t table_page_begin(const struct table_page *p, uint32_t i)
{
    return i == p->n ? p->used : table_page_place(p, i);
}

struct table_page *table_page_new(bool is_leaf)
{
    struct table_page *p =
        memory_count_in(METRIC_memory_state_bytes, mem_alloc(sizeof *p + TABLE_PAGE_STEP));

    atomic_init(&p->refs, 1);
    p->is_leaf = is_leaf;
    p->n = 0;
    p->used = 0;
    p->room = TABLE_PAGE_STEP;
    return p;
}

/* Recursion is bounded by the depth of the tree. */
void table_page_unref(struct table_page *p)
{
    if (p == NULL || atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) != 1) {
        return;
    }
    for (uint32_t i = 0; i < p->n; i++) {
        const struct table_rec *r = table_page_entry(p, i);
        if (!p->is_leaf) {
            table_page_unref(table_entry_pointer(r));
        } else if (r->head_units == TABLE_BOXED) {
            table_box_unref(table_entry_pointer(r));
        }
    }
    mem_free(memory_count_out(METRIC_memory_state_bytes, p));
}

bool table_page_unref_some(struct table_page *p, size_t *steps)
{
    /* Ours alone: nobody else comes to it any more. */
    while (!p->is_leaf && p->n > 0 && atomic_load_explicit(&p->refs, memory_order_acquire) == 1) {
        if (!table_page_unref_some(table_page_child(p, p->n - 1u), steps)) {
            return false;
        }
        p->n--;
    }
    if (*steps == 0) {
        return false;
    }
    --*steps;
    table_page_unref(p);
    return true;
}

/* One more reference to everything that the entries from @from on point at. */
static void table_page_ref_from(const struct table_page *p, uint32_t from)
{
    for (uint32_t i = from; i < p->n; i++) {
        const struct table_rec *r = table_page_entry(p, i);
        if (!p->is_leaf) {
            struct table_page *child = table_entry_pointer(r);
            atomic_fetch_add_explicit(&child->refs, 1, memory_order_relaxed);
        } else if (r->head_units == TABLE_BOXED) {
            struct table_box *box = table_entry_pointer(r);
            atomic_fetch_add_explicit(&box->refs, 1, memory_order_relaxed);
        }
    }
}

struct table_page *table_page_copy(struct table_page *p)
{
    struct table_page *c =
        memory_count_in(METRIC_memory_state_bytes, mem_alloc(sizeof *c + p->room));

    atomic_init(&c->refs, 1);
    c->is_leaf = p->is_leaf;
    c->n = p->n;
    c->used = p->used;
    c->room = p->room;
    memcpy(c->bytes, p->bytes, p->used);
    memcpy(c->bytes + c->room - c->n * sizeof(uint16_t),
           p->bytes + p->room - p->n * sizeof(uint16_t), p->n * sizeof(uint16_t));
    table_page_ref_from(c, 0);
    table_page_unref(p);
    return c;
}

void table_page_resize(struct table_page **pp, uint32_t room)
{
    struct table_page *p = *pp;
    uint32_t places = p->n * (uint32_t)sizeof(uint16_t);

    ASSERT(room >= p->used + places && room <= TABLE_PAGE_ROOM_MAX);
    if (room < p->room) {
        memmove(p->bytes + room - places, p->bytes + p->room - places, places);
    }
    p = memory_count_in(
        METRIC_memory_state_bytes,
        mem_realloc(memory_count_out(METRIC_memory_state_bytes, p), sizeof *p + room));
    if (room > p->room) {
        memmove(p->bytes + room - places, p->bytes + p->room - places, places);
    }
    p->room = (uint16_t)room;
    *pp = p;
}

struct table_rec *table_page_open(struct table_page **pp, uint32_t i, bool is_new, size_t n)
{
    struct table_page *p = *pp;
    uint32_t begin = table_page_begin(p, i);
    uint32_t old = is_new ? 0 : table_page_begin(p, i + 1) - begin;
    uint32_t need = p->used - old + (uint32_t)n + (p->n + is_new) * (uint32_t)sizeof(uint16_t);

    if (need > p->room) {
        table_page_resize(pp, (need + TABLE_PAGE_STEP - 1) / TABLE_PAGE_STEP * TABLE_PAGE_STEP);
        p = *pp;
    }
    if (old != n) {
        memmove(p->bytes + begin + n, p->bytes + begin + old, p->used - begin - old);
    }
    if (is_new) {
        char *places = p->bytes + p->room - p->n * sizeof(uint16_t);
        memmove(places - sizeof(uint16_t), places, (p->n - i) * sizeof(uint16_t));
        p->n++;
        table_page_set_place(p, i, begin);
    }
    for (uint32_t k = i + 1; old != n && k < p->n; k++) {
        table_page_set_place(p, k, table_page_place(p, k) - old + (uint32_t)n);
    }
    p->used = (uint16_t)(p->used - old + n);
    return table_page_entry(p, i);
}

void table_page_cut(struct table_page *p, uint32_t i)
{
    uint32_t begin = table_page_place(p, i);
    uint32_t n = table_page_begin(p, i + 1) - begin;
    char *places = p->bytes + p->room - p->n * sizeof(uint16_t);

    memmove(p->bytes + begin, p->bytes + begin + n, p->used - begin - n);
    for (uint32_t k = i + 1; k < p->n; k++) {
        table_page_set_place(p, k, table_page_place(p, k) - n);
    }
    memmove(places + sizeof(uint16_t), places, (p->n - i - 1) * sizeof(uint16_t));
    p->n--;
    p->used = (uint16_t)(p->used - n);
}

/* --- searching --- */

static uint64_t table_prefix_short(const char *key, size_t n)
{
    uint64_t v = 0;

    for (size_t i = 0; i < n; i++) {
        v |= (uint64_t)(uint8_t)key[i] << (56 - 8 * i);
    }
    return v;
}

/* The first 8 bytes of a key, or 0 after its end, as a number. Where two differ, the keys are in
 * the same order. */
static inline uint64_t table_prefix(const char *key, size_t n)
{
    uint64_t v;

    if (n < sizeof v) {
        return table_prefix_short(key, n);
    }
    memcpy(&v, key, sizeof v);
    return be64toh(v);
}

static inline uint64_t table_entry_prefix(const struct table_page *p, uint32_t i)
{
    const struct table_rec *r = table_page_entry(p, i);

    return table_prefix(r->bytes, table_rec_key_n(r));
}

struct table_seek table_seek(const struct table *t, struct slice key)
{
    return (struct table_seek){
        .page = t->root, .key = key, .prefix = table_prefix(key.p, key.n), .to = UINT64_MAX};
}

/* Of a page of which nothing is known, its own entries say where the keys lie. */
static uint32_t table_page_guess(const struct table_page *p, uint64_t prefix, uint64_t from,
                                 uint64_t to)
{
    uint32_t first = 0, n = p->n;
    unsigned shift;

    if (to == UINT64_MAX && n > 3) { /* The key of an inner page's first entry says nothing. */
        first = 1;
        n -= 2;
        from = table_entry_prefix(p, first);
        to = table_entry_prefix(p, first + n);
    }
    if (from >= to) {
        return TABLE_ANYWHERE;
    }
    if (prefix < from || prefix >= to) {
        return prefix < from ? 0 : p->n - 1u;
    }
    shift = (to - from) >> 48 != 0 ? 16 : 0; /* A page has fewer than 2^16 entries. */
    return first + (uint32_t)(((prefix - from) >> shift) * n / ((to - from) >> shift));
}

/* The number of entries below the key: from @near on with longer and longer steps, never past half
 * of what is left. The key of an inner page's first entry says nothing: it is below. */
static uint32_t table_page_find(const struct table_page *p, const struct table_seek *s,
                                uint32_t near, bool *ret_equal)
{
    uint32_t low = !p->is_leaf, high = p->n;
    bool guessed = near >= low && near < high;
    uint32_t mid = guessed ? near : (low + high) / 2;

    *ret_equal = false;
    for (uint32_t step = guessed ? 1 : high; low < high; step *= 2) {
        const struct table_rec *r = table_page_entry(p, mid);
        size_t n = table_rec_key_n(r);
        uint64_t own = table_prefix(r->bytes, n);
        int order = own != s->prefix ? (own < s->prefix ? -1 : 1)
                                     : slice_cmp(slice_of(r->bytes, n), s->key);
        if (order == 0) {
            *ret_equal = true;
            return mid;
        }
        if (order < 0) {
            low = mid + 1;
            mid = (low + high) / 2;
            mid = low + step - 1 < mid ? low + step - 1 : mid;
        } else {
            high = mid;
            mid = (low + high) / 2;
            mid = high > mid + step ? high - step : mid;
        }
    }
    return low;
}

static void table_seek_span(struct table_seek *s, uint32_t at, uint64_t *ret_from, uint64_t *ret_to)
{
    *ret_from = at > 0 ? table_entry_prefix(s->page, at) : s->from;
    *ret_to = at + 1u < s->page->n ? table_entry_prefix(s->page, at + 1) : s->to;
}

uint32_t table_seek_down(struct table_seek *s)
{
    uint32_t at = table_page_guess(s->page, s->prefix, s->from, s->to);
    uint64_t from = 0, to = 0;
    bool equal;

    if (at < s->page->n) {
        table_seek_span(s, at, &from, &to);
    }
    if (from >= s->prefix || to <= s->prefix) { /* Not there, or not to be told by 8 bytes. */
        at = table_page_find(s->page, s, at, &equal);
        at -= !equal;
        table_seek_span(s, at, &from, &to);
    }
    s->from = from;
    s->to = to;
    s->page = table_page_child(s->page, at);
    return at;
}

void table_seek_guess(struct table_seek *s)
{
    s->near = table_page_guess(s->page, s->prefix, s->from, s->to);
}

uint32_t table_seek_find(const struct table_seek *s, bool *ret_equal)
{
    return table_page_find(s->page, s, s->near, ret_equal);
}

void table_seek_warm_places(const struct table_seek *s)
{
    const struct table_page *p = s->page;

    __builtin_prefetch(p->bytes + p->room - 1);
    __builtin_prefetch(p->bytes + p->room - p->n * sizeof(uint16_t));
}

void table_seek_warm_entry(const struct table_seek *s)
{
    const struct table_page *p = s->page;
    const char *at = (const char *)table_page_entry(p, s->near < p->n ? s->near : p->n / 2u);

    __builtin_prefetch(at);
    __builtin_prefetch(at + TABLE_LINE);
}

void table_page_point(struct table_page **pp, uint32_t i, bool is_new, struct slice key, void *to,
                      uint8_t head_units)
{
    struct table_rec *r =
        table_page_open(pp, i, is_new, sizeof(struct table_rec) + key.n + sizeof to);

    table_rec_write(r, head_units, key, slice_of((const char *)&to, sizeof to));
}

void table_page_move(struct table_page *p, uint32_t from, struct table_page **to)
{
    for (uint32_t i = from; i < p->n; i++) {
        size_t n = table_page_begin(p, i + 1) - table_page_place(p, i);
        struct table_rec *r = table_page_open(to, (*to)->n, true, n);
        memcpy(r, table_page_entry(p, i), n);
    }
    p->used = (uint16_t)table_page_begin(p, from);
    if (from < p->n) { /* The places of those that stay are at the end already. */
        p->n = (uint16_t)from;
    }
}

#ifndef __has_feature /* Of clang. */
#define __has_feature(x) 0
#endif
#if defined(__SANITIZE_ADDRESS__) || __has_feature(address_sanitizer)
/* The pointers of a page are at any address; the leak checker looks at aligned ones unless told. */
const char *__lsan_default_options(void);
const char *__lsan_default_options(void)
{
    return "use_unaligned=1";
}
#endif
