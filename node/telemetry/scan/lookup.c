#include "base/mem.h"
#include "node/telemetry/scan/scan_i.h"

#define LOOKUP_BITS_PER_KEY 16
#define LOOKUP_LOG_MIN      17 /* 16 KiB fit the first cache, and with few keys are mostly zero. */

void lookup_begin(struct scan *c)
{
    unsigned log = LOOKUP_LOG_MIN;
    uint64_t key;

    keyset_add_written(&c->keys, c->request.keys);
    while ((1ull << log) < c->keys.n * LOOKUP_BITS_PER_KEY) {
        log++;
    }
    c->bits_shift = 64 - log;
    c->bits = mem_zalloc((size_t)1 << (log - 3));
    for (struct slice rest = c->request.keys; row_numbers(&rest, &key, 1);) {
        c->bits[key >> c->bits_shift >> 6] |= 1ull << (key >> c->bits_shift & 63);
    }
}

/* Returns the index of the first of the request's keys in @keys from @i up to @end, or @end. */
static size_t lookup_next(const struct scan *c, const uint64_t *keys, size_t i, size_t end)
{
    const uint64_t *bits = c->bits;
    const unsigned shift = c->bits_shift;

    for (; i < end; i++) {
        const uint64_t bit = keys[i] >> shift;

        if ((bits[bit >> 6] >> (bit & 63) & 1) != 0 && keyset_has(&c->keys, keys[i])) {
            break;
        }
    }
    return i;
}

/* Keeps the rows whose number in the array at @at is one of the request's keys. Few rows have one,
 * so the array is searched without regard to the selection. */
static void lookup_keep(struct scan *c, uint32_t at)
{
    struct selection *s = &c->selection;
    const uint64_t *keys = columns_numbers(s->columns, at);
    const size_t end = at > 0 && s->n > 0 ? s->v[s->n - 1] + 1u : 0;
    size_t k = 0, kept = 0;

    for (size_t i = 0; (i = lookup_next(c, keys, i, end)) < end; i++) {
        while (s->v[k] < i) {
            k++;
        }
        if (s->v[k] == i) {
            s->v[kept++] = s->v[k++];
        }
    }
    s->n = kept;
}

void lookup_keys(struct scan *c)
{
    const struct selection *s = &c->selection;
    const struct columns *t = s->columns;
    const uint64_t *identities = columns_numbers(t, t->identities_at);

    for (size_t k = 0; k < s->n && t->identities_at > 0; k++) {
        if (identities[s->v[k]] != 0) {
            buf_add_u64le(&c->data, identities[s->v[k]]);
        }
    }
    for (size_t i = 0; i < t->n_families; i++) {
        buf_add_u64le(&c->data, columns_numbers(t, t->families_at)[i]);
    }
    for (size_t i = 0; i < t->n_minutes; i++) {
        (void)keyset_add(&c->found, columns_numbers(t, t->minutes_at)[i]);
    }
}

void lookup_probe(struct scan *c)
{
    const struct selection *s = &c->selection;
    const struct columns *t = s->columns;
    const uint64_t *families = columns_numbers(t, t->families_at);

    lookup_keep(c, t->identities_at);
    for (size_t k = 0; k < s->n; k++) {
        (void)keyset_add(&c->found, columns_numbers(t, t->identities_at)[s->v[k]]);
    }
    for (size_t i = 0; (i = lookup_next(c, families, i, t->n_families)) < t->n_families; i++) {
        (void)keyset_add(&c->found, families[i]);
    }
}

static bool lookup_is_partner(const void *arg, const struct entity *e)
{
    return tangle_is_partner(arg, &e->item.row);
}

/* Returns whether the block has a call from one of the minutes in which partners are wanted. */
static bool lookup_has_minute(const struct scan *c)
{
    const struct columns *t = c->selection.columns;

    for (size_t i = 0; i < t->n_minutes; i++) {
        if (keyset_has(&c->keys, columns_numbers(t, t->minutes_at)[i])) {
            return true;
        }
    }
    return false;
}

static void lookup_add(struct scan *c, struct row *r)
{
    const row_tags tags = c->request.tags | ROW_TAGS_ALL << 64;

#define DROP_TEXT(member) r->member.n = 0
#define DROP_NUM(member)  r->member = 0
#define X(tag, type, member)      \
    if ((tags >> (tag)&1) == 0) { \
        DROP_##type(member);      \
    }
#include "node/telemetry/store/row.def"
#undef X
    row_add(&c->data, r);
}

bool lookup_rows(struct scan *c, struct scan_range *range)
{
    struct selection *s = &c->selection;
    const struct column *positions = &s->columns->v[COLUMNS_POSITION];

    match_source(c);
    if (c->request.op == SCAN_FETCH) {
        lookup_keep(c, s->columns->traces_at);
    } else if (!lookup_has_minute(c)) {
        return true;
    }
    match_scope(c);
    if (c->request.op == SCAN_PARTNERS) {
        selection_keep(s, TANGLE_LINK_TAGS, lookup_is_partner, &c->keys);
    }
    for (size_t k = s->n; k-- > 0;) {
        if (c->data.n >= SCAN_DATA_BYTES && range->segment != 0) {
            range->to = positions->min + columns_code(s->columns, positions, s->v[k]) + 1;
            return false;
        }
        lookup_add(c, selection_stored(s, s->v[k], (c->request.tags & OPERAND_CONTENT) != 0));
    }
    return true;
}
