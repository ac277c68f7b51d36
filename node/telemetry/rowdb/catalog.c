#include "node/telemetry/rowdb/catalog.h"

#include <string.h>

#include "base/capacity/memory_budget.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/telemetry/model/score_index.h"
#include "node/telemetry/model/tangle.h"
#include "node/telemetry/rowdb/rowdb_i.h"
#include "node/telemetry/store/erasures.h"

#define CATALOG_SHARE      8   /* Of the memory budget. */
#define CATALOG_SLOT_BYTES 128 /* What a shape costs in the hash table and the allocator. */
#define CATALOG_ROW_WEIGHT 512 /* While loading, so many bytes count as one more row. */

_Static_assert(CATALOG_GROUP_BYTES == ROWDB_GROUP_BYTES &&
                   CATALOG_GROUP_BYTES + CATALOG_ROW_BYTES == ROWDB_KEY_BYTES,
               "an entry and its shape make up the key of a row");

/* --- shapes --- */

row_tags catalog_tags(uint64_t kind)
{
    const row_tags all = QUERY_BIT(kind) | QUERY_BIT(team) | QUERY_BIT(dataset) | QUERY_BIT(name) |
                         QUERY_BIT(code) | QUERY_BIT(model_asked) | QUERY_BIT(queue);

    if (kind == ROW_SCORE) {
        return all | QUERY_BIT(source) | QUERY_BIT(environment) | QUERY_BIT(config) |
               QUERY_BIT(author) | QUERY_BIT(project);
    }
    if (kind == ROW_QUEUE_ITEM || kind == ROW_ASSIGNMENT) {
        return all | QUERY_BIT(parent);
    }
    return kind <= ROW_VERDICT ? all | QUERY_BIT(trace) : all;
}

static size_t catalog_shape_cost(const struct catalog_shape *s)
{
    return sizeof *s + 2 * s->n + CATALOG_SLOT_BYTES;
}

static struct catalog_shape *catalog_hold(struct catalog *c, const char *group, const struct row *r,
                                          uint64_t traits)
{
    const row_tags tags = catalog_tags(r->kind);
    struct row shared = {.kind = r->kind, .status = traits};
    struct catalog_shape *s;
    struct slice bytes;
    struct buf encoded;

#define SHARE_TEXT(tag, member) \
    shared.member = (tags >> (tag) & 1) != 0 ? r->member : shared.member;
#define SHARE_NUM(tag, member)
#define X(tag, type, member) SHARE_##type(tag, member)
#include "node/telemetry/store/row.def"
#undef X
    buf_init(&encoded, ROWDB_VALUE_BYTES);
    row_add(&encoded, &shared);
    bytes = slice_of(encoded.p + 4, encoded.n - 4);
    s = strmap_get(&c->shapes, bytes);
    if (s == NULL) {
        s = mem_zalloc(sizeof *s + bytes.n);
        memcpy(s->group, group, sizeof s->group);
        memcpy(s->bytes, bytes.p, bytes.n);
        s->n = bytes.n;
        s->traits = traits;
        (void)strmap_put(&c->shapes, bytes, s);
        c->bytes += catalog_shape_cost(s);
    }
    buf_deinit(&encoded);
    s->n_rows++;
    return s;
}

static void catalog_release(struct catalog *c, struct catalog_shape *s)
{
    if (--s->n_rows == 0) {
        c->bytes -= catalog_shape_cost(s);
        mem_free(strmap_remove(&c->shapes, slice_of(s->bytes, s->n)));
    }
}

bool catalog_has_indirect(const struct catalog *c, const char *group)
{
    const struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&c->shapes, &i)) != NULL;) {
        const struct catalog_shape *s = e->value;

        if ((s->traits & CATALOG_INDIRECT) != 0 &&
            (group == NULL || memcmp(s->group, group, sizeof s->group) == 0)) {
            return true;
        }
    }
    return false;
}

/* --- chunks --- */

uint64_t catalog_id(struct slice id)
{
    const size_t n = slice_find(id, 0);
    uint64_t v = 0;

    for (size_t i = 0; i < sizeof v; i++) {
        v = v << 8 | (i < n ? (uint8_t)id.p[i] : 0);
    }
    return v;
}

static int catalog_order(const struct catalog_entry *e, uint64_t at_us, const char *key)
{
    int by = (e->at_us > at_us) - (e->at_us < at_us);

    by = by != 0 ? by : memcmp(e->row, key + CATALOG_GROUP_BYTES, sizeof e->row);
    return by != 0 ? by : memcmp(e->shape->group, key, CATALOG_GROUP_BYTES);
}

/* Returns the chunk in which the row belongs, and its place there. There must be a chunk. */
static size_t catalog_find(const struct catalog *c, uint64_t at_us, const char *key, size_t *ret_at)
{
    size_t chunk = 0, high = c->n_chunks - 1;

    while (chunk < high) {
        const size_t middle = chunk + (high - chunk + 1) / 2;

        if (catalog_order(c->chunks[middle]->v, at_us, key) <= 0) {
            chunk = middle;
        } else {
            high = middle - 1;
        }
    }
    for (*ret_at = 0, high = c->chunks[chunk]->n; *ret_at < high;) {
        const size_t middle = *ret_at + (high - *ret_at) / 2;

        if (catalog_order(&c->chunks[chunk]->v[middle], at_us, key) < 0) {
            *ret_at = middle + 1;
        } else {
            high = middle;
        }
    }
    return chunk;
}

static void catalog_note(struct catalog_chunk *k, const struct catalog_entry *e, bool is_first)
{
    k->shape = is_first || k->shape == e->shape ? e->shape : NULL;
    k->first_seen_us = is_first || e->seen_us < k->first_seen_us ? e->seen_us : k->first_seen_us;
}

static void catalog_note_all(struct catalog_chunk *k)
{
    for (size_t i = 0; i < k->n; i++) {
        catalog_note(k, &k->v[i], i == 0);
    }
}

static struct catalog_chunk *catalog_open(struct catalog *c, size_t at)
{
    if (c->n_chunks == c->alloc) {
        c->alloc = 2 * c->alloc + 1;
        c->chunks = mem_realloc(c->chunks, c->alloc * sizeof(struct catalog_chunk *));
    }
    memmove(c->chunks + at + 1, c->chunks + at,
            (c->n_chunks++ - at) * sizeof(struct catalog_chunk *));
    c->chunks[at] = mem_alloc(sizeof(struct catalog_chunk));
    c->chunks[at]->n = 0;
    c->bytes += sizeof(struct catalog_chunk);
    return c->chunks[at];
}

static void catalog_close(struct catalog *c, size_t at)
{
    mem_free(c->chunks[at]);
    memmove(c->chunks + at, c->chunks + at + 1,
            (--c->n_chunks - at) * sizeof(struct catalog_chunk *));
    c->bytes -= sizeof(struct catalog_chunk);
}

/* Closes the chunk @at if it is empty, or if the one before has plenty of room for its entries. */
static void catalog_tidy(struct catalog *c, size_t at)
{
    const struct catalog_chunk *k = c->chunks[at];

    if (k->n == 0) {
        catalog_close(c, at);
    } else if (at > 0 && c->chunks[at - 1]->n + k->n <= CATALOG_CHUNK_ENTRIES / 2) {
        struct catalog_chunk *before = c->chunks[at - 1];

        memcpy(before->v + before->n, k->v, k->n * sizeof *k->v);
        before->n += k->n;
        catalog_note_all(before);
        catalog_close(c, at);
    }
}

int64_t catalog_number(i128 number)
{
    return i128_to_i64_sat(i128_max(number, CATALOG_NO_VALUE + 1));
}

void catalog_add(struct catalog *c, const char *key, const struct row *r, bool is_erased)
{
    const struct value v = operand_mixed(r->kind == ROW_SCORE ? r->output : SLICE(""));
    const uint64_t traits =
        (r->kind == ROW_SCORE && score_index_is_indirect(r) ? CATALOG_INDIRECT : 0) |
        (v.type == VALUE_TEXT && v.text.n > 0 ? CATALOG_TEXT : 0) |
        (is_erased ? CATALOG_ERASED : 0);
    struct catalog_entry e = {tangle_start_us(r),
                              r->seen_us,
                              catalog_id(r->id),
                              .shape = catalog_hold(c, key, r, traits),
                              .value = v.type == VALUE_NUMBER ? catalog_number(v.number)
                                                              : CATALOG_NO_VALUE,
                              .hashes = {catalog_hash(r->ran), catalog_hash(r->parent)}};
    size_t at = 0;
    const size_t chunk = c->n_chunks > 0 ? catalog_find(c, e.at_us, key, &at) : 0;
    struct catalog_chunk *k = c->n_chunks > 0 ? c->chunks[chunk] : catalog_open(c, 0);

    memcpy(e.row, key + CATALOG_GROUP_BYTES, sizeof e.row);
    if (k->n ==
        CATALOG_CHUNK_ENTRIES) { /* Rows mostly come in order, and then fill their chunks. */
        const size_t kept = at == k->n && chunk + 1 == c->n_chunks ? k->n : k->n / 2;
        struct catalog_chunk *next = catalog_open(c, chunk + 1);

        next->n = k->n - kept;
        memcpy(next->v, k->v + kept, next->n * sizeof e);
        k->n = kept;
        catalog_note_all(k);
        catalog_note_all(next);
        k = at >= kept ? next : k;
        at -= at >= kept ? kept : 0;
    }
    memmove(k->v + at + 1, k->v + at, (k->n - at) * sizeof e);
    k->v[at] = e;
    catalog_note(k, &e, k->n++ == 0);
}

void catalog_remove(struct catalog *c, const char *key, const struct row *r)
{
    struct catalog_chunk *k;
    size_t chunk, at;

    ASSERT(c->n_chunks > 0);
    chunk = catalog_find(c, tangle_start_us(r), key, &at);
    k = c->chunks[chunk];
    ASSERT(at < k->n && catalog_order(&k->v[at], tangle_start_us(r), key) == 0);
    catalog_release(c, k->v[at].shape);
    memmove(k->v + at, k->v + at + 1, (--k->n - at) * sizeof *k->v);
    catalog_tidy(c, chunk);
}

void catalog_remove_group(struct catalog *c, const char *group)
{
    for (size_t chunk = 0; chunk < c->n_chunks;) {
        struct catalog_chunk *k = c->chunks[chunk];
        const size_t n_chunks = c->n_chunks, n = k->n;

        if (k->shape == NULL || memcmp(k->shape->group, group, CATALOG_GROUP_BYTES) == 0) {
            k->n = 0;
            for (size_t i = 0; i < n; i++) {
                if (memcmp(k->v[i].shape->group, group, CATALOG_GROUP_BYTES) == 0) {
                    catalog_release(c, k->v[i].shape);
                } else {
                    k->v[k->n++] = k->v[i];
                }
            }
            catalog_note_all(k);
        }
        catalog_tidy(c, chunk);
        chunk += c->n_chunks == n_chunks;
    }
}

void catalog_clear(struct catalog *c)
{
    while (c->n_chunks > 0) {
        mem_free(c->chunks[--c->n_chunks]);
    }
    mem_free(c->chunks);
    rowdb_free_values(&c->shapes);
    *c = (struct catalog){.shapes = c->shapes};
}

/* --- the catalogs of a store --- */

void rowdb_catalogs_clear(struct rowdb *db)
{
    for (size_t kind = 0; kind < ARRAY_LEN(db->catalogs.of); kind++) {
        catalog_clear(&db->catalogs.of[kind]);
    }
    db->catalogs.next = rowdb_key(ROWDB_ROW, "", 0);
    db->catalogs.dropped = 0;
}

/* Only the largest kind gives way, so that many scores do not slow down the reading of datasets. */
static void catalog_limit(struct rowdb *db)
{
    uint64_t bytes = 0;
    size_t largest = 0;

    for (size_t kind = 0; kind < ARRAY_LEN(db->catalogs.of); kind++) {
        bytes += db->catalogs.of[kind].bytes;
        largest = db->catalogs.of[kind].bytes > db->catalogs.of[largest].bytes ? kind : largest;
    }
    if (bytes > memory_budget_bytes() / CATALOG_SHARE) {
        LOG_WARN("there is too little memory to keep these rows in order, so their lists are slow; "
                 "raise limits.memory",
                 LOG_STR("kind", row_kind_text(largest)));
        catalog_clear(&db->catalogs.of[largest]);
        db->catalogs.dropped |= 1u << largest;
        db->catalogs.dropped_at_rows = db->rows;
    }
}

struct catalog *rowdb_catalog(struct rowdb *db, uint64_t kind)
{
    return ROWDB_HOLDS(kind) && (db->catalogs.dropped >> kind & 1) == 0 ? &db->catalogs.of[kind]
                                                                        : NULL;
}

static void catalog_enter(struct rowdb *db, struct slice key, const struct row *r)
{
    struct catalog *c = rowdb_catalog(db, r->kind);

    if (c != NULL) {
        const uint64_t bytes = c->bytes;

        catalog_add(c, key.p + 1, r, erasures_cover(db->cfg.erasures, r));
        if (c->bytes > bytes) {
            catalog_limit(db);
        }
    }
}

/* A row that loading has not reached yet will be found as it is then. */
void rowdb_catalogs_replace(struct rowdb *db, struct slice key, const struct row *old,
                            const struct row *now)
{
    if (db->catalogs.next.n > 0 && slice_cmp(key, rowdb_key_slice(&db->catalogs.next)) >= 0) {
        return;
    }
    if (old != NULL && rowdb_catalog(db, old->kind) != NULL) {
        catalog_remove(rowdb_catalog(db, old->kind), key.p + 1, old);
    }
    if (now != NULL) {
        catalog_enter(db, key, now);
    }
}

int rowdb_catalogs_load(struct rowdb *db, size_t rows, struct errmsg *err)
{
    const struct rowdb_key all = rowdb_key(ROWDB_ROW, "", 0);
    struct rowdb_record r;
    struct kv_iter *it;
    int rv = 0, ended;
    bool more;

    if (db->catalogs.dropped != 0 && db->rows < db->catalogs.dropped_at_rows / 2) {
        rowdb_catalogs_clear(db);
    }
    if (db->kv == NULL || db->catalogs.next.n == 0) {
        db->catalogs.next.n = 0;
        return 0;
    }
    it = kv_iter_new(db->kv, NULL);
    more = kv_iter_seek(it, rowdb_key_slice(&all), rowdb_key_slice(&db->catalogs.next));
    for (size_t done = 0; more && rv == 0 && done < rows; more = kv_iter_next(it)) {
        const struct slice key = kv_iter_key(it);

        if (key.n != 1 + ROWDB_KEY_BYTES ||
            rowdb_unseal(db, key, kv_iter_value(it), &db->value, err) != 0 ||
            !rowdb_record_read(buf_slice(&db->value), &r)) {
            errmsg_set(err, "a row cannot be read");
            rv = Q_ECORRUPT;
        } else {
            catalog_enter(db, key, &r.row);
            db->catalogs.next = rowdb_key_end(rowdb_key(ROWDB_ROW, key.p + 1, key.n - 1));
            done += 1 + db->value.n / CATALOG_ROW_WEIGHT;
        }
    }
    ended = kv_iter_end(it, err);
    rv = rv != 0 ? rv : ended;
    db->catalogs.next.n = rv != 0 || more ? db->catalogs.next.n : 0;
    return rv != 0 ? rv : more;
}
