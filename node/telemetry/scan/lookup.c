#include <endian.h>

#include "base/mem.h"
#include "node/telemetry/scan/scan_i.h"

#define LOOKUP_BITS_PER_KEY  16
#define LOOKUP_LOG_MIN       17 /* 16 KiB fit the first cache, and with few keys are mostly zero. */
#define LOOKUP_RESPONSE_ROWS 16

void lookup_begin(struct scan *c)
{
    const bool is_match = c->request.op == SCAN_AGGREGATE || c->request.op == SCAN_SEEDS;
    struct slice keys = is_match ? c->request.tangle : c->request.keys;
    const struct predicate *driver = c->statement.driver;
    unsigned log = LOOKUP_LOG_MIN;
    uint64_t key;

    c->names_traces = c->request.op == SCAN_SEEDS &&
                      (c->request.flags & (SCAN_JOINED | SCAN_ALL_TEAMS)) == 0 && driver != NULL &&
                      driver->operand.field->how == HOW_TRACE;
    if (c->names_traces) {
        uint64_t *named = arena_alloc(&c->arena, (driver->n_values + 1) * sizeof *named);

        for (size_t i = 0; i < driver->n_values; i++) {
            named[i] = htole64(tangle_key(c->request.team, driver->values[i].text));
        }
        keys = slice_of((const char *)named, driver->n_values * sizeof *named);
    }
    keyset_add_written(&c->keys, keys);
    while ((1ull << log) < c->keys.n * LOOKUP_BITS_PER_KEY) {
        log++;
    }
    c->bits_shift = 64 - log;
    c->bits = mem_zalloc((size_t)1 << (log - 3));
    while (row_numbers(&keys, &key, 1)) {
        c->bits[key >> c->bits_shift >> 6] |= 1ull << (key >> c->bits_shift & 63);
    }
}

static inline bool lookup_has(const struct scan *c, uint64_t key)
{
    const uint64_t bit = key >> c->bits_shift;

    return (c->bits[bit >> 6] >> (bit & 63) & 1) != 0 && keyset_has(&c->keys, key);
}

void lookup_keep(struct scan *c, uint32_t at, bool is_key)
{
    struct selection *s = &c->selection;
    const uint64_t *keys = columns_numbers(s->columns, at);
    uint32_t *v = s->v;
    size_t kept = 0;

    if (c->keys.n == 0 && !is_key) {
        return;
    }
    for (size_t k = 0, n = s->n; k < n; k++) {
        if (lookup_has(c, keys[v[k]]) == is_key) {
            v[kept++] = v[k];
        }
    }
    s->n = kept;
}

static bool lookup_has_any(const struct scan *c, const uint64_t *keys, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (lookup_has(c, keys[i])) {
            return true;
        }
    }
    return false;
}

bool lookup_has_trace(const struct scan *c, const struct columns *t)
{
    return lookup_has_any(c, columns_numbers(t, t->traces_at), t->n);
}

/* A server that gives every response the same id would otherwise make all its rows partners. */
static bool lookup_has_response(struct scan *c, size_t i)
{
    const struct columns *t = c->selection.columns;
    const uint64_t response = columns_number(t, QUERY_TAG_response_key, i);
    const uint64_t key =
        tangle_response(response, columns_number(t, QUERY_TAG_kind, i) != ROW_REQUEST);

    if (response == 0 || !lookup_has(c, key)) {
        return false;
    }
    keymap_put(&c->responses, key, keymap_get(&c->responses, key) + 1);
    return keymap_get(&c->responses, key) <= LOOKUP_RESPONSE_ROWS;
}

static bool lookup_resembles(struct scan *c, size_t i)
{
    uint64_t keys[TANGLE_LINKS_MAX];
    bool does = false;

    selection_load(&c->selection, i);
    for (size_t n = tangle_usage(&c->selection.entity.item.row, keys); n-- > 0 && !does;) {
        does = lookup_has(c, keys[n]);
    }
    return does;
}

/* Resemblance takes longer to test, so it is only tried in the blocks of the wanted minutes. */
static void lookup_keep_partners(struct scan *c)
{
    struct selection *s = &c->selection;
    const struct columns *t = s->columns;
    const uint64_t *requests = columns_numbers(t, t->requests_at);
    const bool has_minute = lookup_has_any(c, columns_numbers(t, t->minutes_at), t->n_minutes);
    size_t kept = 0;

    selection_view(s, TANGLE_LINK_TAGS);
    for (size_t k = 0; k < s->n; k++) {
        const uint32_t i = s->v[k];

        if (lookup_has(c, requests[i]) || lookup_has_response(c, i) ||
            (has_minute && lookup_resembles(c, i))) {
            s->v[kept++] = i;
        }
    }
    s->n = kept;
}

static void lookup_add(struct scan *c, struct row *r)
{
    const row_tags tags = c->request.tags | ROW_TAGS_ALL << 64;

#define DROP_TEXT(member) r->member.n = 0
#define DROP_NUM(member)  r->member = 0
#define X(tag, type, member)        \
    if ((tags >> (tag) & 1) == 0) { \
        DROP_##type(member);        \
    }
#include "node/telemetry/store/row.def"
#undef X
    row_add(&c->data, r);
}

bool lookup_rows(struct scan *c, struct scan_range *range)
{
    struct selection *s = &c->selection;
    const struct column *positions = &s->columns->v[COLUMNS_POSITION];

    if (c->request.op == SCAN_FETCH && !lookup_has_trace(c, s->columns)) {
        return true;
    }
    if (c->request.op == SCAN_FETCH) {
        scope_source(c);
        lookup_keep(c, s->columns->traces_at, true);
        scope_team(c);
    } else {
        scope_kinds(c, ROW_REQUEST,
                    (c->request.flags & SCAN_JOINED) != 0 ? ROW_REQUEST : ROW_EMBEDDING);
        scope_team(c);
        lookup_keep_partners(c);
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
