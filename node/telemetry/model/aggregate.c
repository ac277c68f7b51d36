/* A group's key is its bucket, followed by each value: a byte for its type, and then a number, or a
 * length and a text. */
#include "node/telemetry/model/aggregate.h"

#include <stdlib.h>

#include "node/telemetry/model/keyset.h"
#include "node/telemetry/model/sketch.h"
#include "node/telemetry/model/sort_key.h"

#define KEY_TEXT_BYTES   4096 /* Longer texts are grouped by their beginning. */
#define KEY_BYTES_MAX    (STATEMENT_GROUP_MAX * (KEY_TEXT_BYTES + 32))
#define GROUPS_PER_ITEM  10000
#define AVERAGE_DECIMALS 6 /* For the average of whole numbers. */
#define SUM_MAX          ((i128)1 << 105)

struct aggregate_cell {
    i128 sum, min, max;
    uint64_t n;
    struct keyset distinct;
    struct sketch sketch;
};

void aggregate_init(struct aggregate *a, const struct statement *s)
{
    *a = (struct aggregate){.statement = s};
    strmap_init(&a->groups);
    arena_init(&a->arena, NULL);
    buf_init(&a->key, KEY_BYTES_MAX);
}

void aggregate_deinit(struct aggregate *a)
{
    const struct strmap_entry *e;

    for (size_t at = 0; (e = strmap_next(&a->groups, &at)) != NULL;) {
        struct aggregate_cell *cells = e->value;
        for (size_t i = 0; i < a->statement->n_measures; i++) {
            keyset_clear(&cells[i].distinct);
            sketch_free(&cells[i].sketch);
        }
    }
    strmap_deinit(&a->groups);
    arena_deinit(&a->arena);
    buf_deinit(&a->key);
}

static bool aggregate_has_room(struct aggregate *a)
{
    a->is_full = a->is_full || a->bytes > AGGREGATE_BYTES_MAX;
    return a->bytes <= AGGREGATE_BYTES_MAX;
}

static struct aggregate_cell *aggregate_group(struct aggregate *a, struct slice key)
{
    struct aggregate_cell *cells = strmap_get(&a->groups, key);
    const size_t bytes = a->statement->n_measures * sizeof *cells;

    if (cells == NULL && aggregate_has_room(a)) {
        cells = arena_zalloc(&a->arena, bytes);
        (void)strmap_put(&a->groups, key, cells);
        a->bytes += bytes + key.n + 2 * sizeof(struct strmap_entry);
    }
    return cells;
}

/* --- adding items --- */

static void cell_add_range(struct aggregate_cell *c, uint64_t n, i128 min, i128 max)
{
    c->min = c->n == 0 || min < c->min ? min : c->min;
    c->max = c->n == 0 || max > c->max ? max : c->max;
    c->n += n;
}

static void cell_add_sum(struct aggregate_cell *c, i128 v)
{
    c->sum = i128_max(-SUM_MAX, i128_min(SUM_MAX, c->sum + v));
}

static inline void cell_add_number(struct aggregate *a, const struct measure *m,
                                   struct aggregate_cell *c, i128 v)
{
    cell_add_range(c, 1, v, v);
    if (m->kind == MEASURE_PERCENTILE) {
        a->bytes += sketch_add(&c->sketch, v);
    } else {
        cell_add_sum(c, v);
    }
}

static void cell_add_distinct(struct aggregate *a, struct aggregate_cell *c, const struct value *v)
{
    const uint64_t number = (uint64_t)v->number;
    const uint64_t hash =
        slice_hash(v->text.n > 0 ? v->text : slice_of((const char *)&number, sizeof number), 0);

    a->bytes += keyset_add(&c->distinct, hash) ? 3 * sizeof hash : 0;
}

static void cell_add_values(struct aggregate *a, const struct measure *m, struct aggregate_cell *c,
                            const struct entity *e)
{
    struct operand_values values;

    operand_values(&m->operand, e, &values);
    for (size_t i = 0; i < values.n; i++) {
        const struct value *v = &values.v[i];

        if (m->kind == MEASURE_DISTINCT) {
            cell_add_distinct(a, c, v);
        } else if (v->type == VALUE_NUMBER) {
            cell_add_number(a, m, c, v->number);
        }
    }
    operand_values_end(&values);
}

void aggregate_add_to(struct aggregate *a, struct aggregate_cell *cells, const struct entity *e)
{
    const struct statement *s = a->statement;

    for (size_t i = 0; i < s->n_measures && aggregate_has_room(a); i++) {
        const struct measure *m = &s->measures[i];
        uint64_t v;

        if (m->cell != i || (m->skips_own && operand_is_own_call(&e->item.row))) {
            continue;
        }
        if (m->kind == MEASURE_COUNT) {
            cells[i].n++;
        } else if (m->kind == MEASURE_DISTINCT || !operand_is_number(&m->operand)) {
            cell_add_values(a, m, &cells[i], e);
        } else {
            v = (m->kind == MEASURE_SUM ? operand_counted : operand_number)(&m->operand, e);
            if (v > 0 || m->operand.field->how != HOW_OPTIONAL) {
                cell_add_number(a, m, &cells[i], v);
            }
        }
    }
}

int64_t aggregate_bucket(struct aggregate *a, uint64_t at_us)
{
    if (calendar_has_buckets(&a->statement->calendar) &&
        (at_us >= (uint64_t)a->same.to_us || (int64_t)at_us < a->same.from_us)) {
        a->bucket_us = calendar_bucket(&a->statement->calendar, at_us, &a->same);
    }
    return a->bucket_us;
}

static void key_add(struct buf *key, const struct operand *o, const struct value *v)
{
    const size_t n = v->text.n < KEY_TEXT_BYTES ? v->text.n : KEY_TEXT_BYTES;

    buf_add_u8(key, v->type == VALUE_NULL  ? VALUE_NULL
                    : operand_is_number(o) ? VALUE_NUMBER
                                           : VALUE_TEXT);
    if (v->type != VALUE_NULL && operand_is_number(o)) {
        buf_add_u64le(key, (uint64_t)v->number);
    } else if (v->type != VALUE_NULL) {
        buf_add_u32le(key, (uint32_t)n);
        buf_add(key, v->text.p, n);
    }
}

struct spread { /* The groups of one item. */
    const struct entity *entity;
    struct operand_values values[STATEMENT_GROUP_MAX];
    struct keyset seen;
    struct aggregate_cell *cells;
    size_t n;
    bool has_lists;
};

static void aggregate_spread(struct aggregate *a, struct spread *p, size_t depth)
{
    const struct statement *s = a->statement;
    const size_t before = a->key.n;
    struct value none = {.type = VALUE_NULL, .text = SLICE("")};

    if (depth == s->n_group) {
        p->n++;
        if (!p->has_lists || keyset_add(&p->seen, slice_hash(buf_slice(&a->key), 0))) {
            p->cells = aggregate_group(a, buf_slice(&a->key));
            if (p->cells != NULL) {
                aggregate_add_to(a, p->cells, p->entity);
            }
        }
        return;
    }
    none.type = s->group[depth].field->type == OPERAND_TEXT ? VALUE_TEXT : VALUE_NULL;
    for (size_t i = 0; i == 0 || i < p->values[depth].n; i++) {
        if (p->n >= GROUPS_PER_ITEM) {
            a->is_full = true;
            return;
        }
        key_add(&a->key, &s->group[depth], p->values[depth].n > 0 ? &p->values[depth].v[i] : &none);
        aggregate_spread(a, p, depth + 1);
        a->key.n = before;
    }
}

struct aggregate_cell *aggregate_add(struct aggregate *a, const struct entity *e)
{
    const struct statement *s = a->statement;
    struct spread p;

    p.entity = e;
    p.seen = (struct keyset){.n = 0};
    p.cells = NULL;
    p.n = 0;
    p.has_lists = false;
    for (size_t i = 0; i < s->n_group; i++) {
        operand_values(&s->group[i], e, &p.values[i]);
        p.has_lists = p.has_lists || p.values[i].n > 1;
    }
    buf_clear(&a->key);
    buf_add_u64le(&a->key, (uint64_t)aggregate_bucket(a, e->item.row.at_us));
    aggregate_spread(a, &p, 0);
    for (size_t i = 0; i < s->n_group; i++) {
        operand_values_end(&p.values[i]);
    }
    keyset_clear(&p.seen);
    return p.has_lists ? NULL : p.cells;
}

/* --- merging --- */

struct aggregate_cell *aggregate_find(struct aggregate *a, uint64_t at_us, const struct value *keys)
{
    buf_clear(&a->key);
    buf_add_u64le(&a->key, (uint64_t)aggregate_bucket(a, at_us));
    for (size_t i = 0; i < a->statement->n_group; i++) {
        key_add(&a->key, &a->statement->group[i], &keys[i]);
    }
    return aggregate_has_room(a) ? aggregate_group(a, buf_slice(&a->key)) : NULL;
}

void aggregate_add_part(struct aggregate_cell *cells, size_t i, const struct aggregate_part *p)
{
    if (p->n > 0) {
        cell_add_range(&cells[i], p->n, p->min, p->max);
        cell_add_sum(&cells[i], p->sum);
    }
}

void aggregate_add_value(struct aggregate *a, struct aggregate_cell *cells, size_t i,
                         const struct value *v, uint64_t n)
{
    if (!aggregate_has_room(a)) {
        return;
    }
    if (a->statement->measures[i].kind == MEASURE_DISTINCT) {
        cell_add_distinct(a, &cells[i], v);
    } else {
        a->bytes += n > 0 ? sketch_add_many(&cells[i].sketch, v->number, n)
                          : sketch_add(&cells[i].sketch, v->number);
    }
}

void aggregate_write(const struct aggregate *a, struct buf *out)
{
    const struct strmap_entry *e;

    buf_add_u8(out, a->is_full);
    for (size_t at = 0; (e = strmap_next(&a->groups, &at)) != NULL;) {
        const struct aggregate_cell *c = e->value;

        buf_add_u32le(out, (uint32_t)e->key_n);
        buf_add(out, e->key, e->key_n);
        for (size_t i = 0; i < a->statement->n_measures; i++, c++) {
            buf_add_u64le(out, c->n);
            sketch_write_number(c->sum, out);
            sketch_write_number(c->min, out);
            sketch_write_number(c->max, out);
            buf_add_u32le(out, (uint32_t)(c->distinct.n * sizeof(uint64_t)));
            keyset_write(&c->distinct, out);
            sketch_write(&c->sketch, out);
        }
    }
}

static bool cell_merge(struct aggregate *a, struct aggregate_cell *c, struct slice *written)
{
    const size_t n_distinct = c->distinct.n;
    struct aggregate_part p;
    struct slice distinct;
    bool ok = true;

    if (!row_numbers(written, &p.n, 1) || !sketch_read_number(written, &p.sum) ||
        !sketch_read_number(written, &p.min) || !sketch_read_number(written, &p.max) ||
        row_next(written, &distinct) != 1) {
        return false;
    }
    aggregate_add_part(c, 0, &p);
    keyset_add_written(&c->distinct, distinct);
    a->bytes += (c->distinct.n - n_distinct) * 3 * sizeof(uint64_t);
    a->bytes += sketch_merge(&c->sketch, written, &ok);
    return ok;
}

bool aggregate_merge(struct aggregate *a, struct slice written)
{
    struct slice key;
    bool ok = written.n > 0;

    if (ok) {
        a->is_full = a->is_full || written.p[0] != 0;
        written = slice_of(written.p + 1, written.n - 1);
    }
    while (ok && written.n > 0 && aggregate_has_room(a)) {
        struct aggregate_cell *cells;

        if (row_next(&written, &key) != 1 || key.n < sizeof(uint64_t)) {
            return false;
        }
        cells = aggregate_group(a, key);
        for (size_t i = 0; ok && i < a->statement->n_measures; i++) {
            ok = cell_merge(a, &cells[i], &written);
        }
    }
    return ok;
}

/* --- the result --- */

static struct value cell_value(const struct measure *m, struct aggregate_cell *c)
{
    struct value v = {.type = VALUE_NUMBER};

    if (m->kind <= MEASURE_DISTINCT) {
        v.number = m->kind == MEASURE_COUNT ? c->n : c->distinct.n;
        return v;
    }
    v.decimals = operand_decimals(&m->operand);
    if (m->kind == MEASURE_SUM) {
        v.number = c->sum;
    } else if (c->n == 0 || (m->kind == MEASURE_PERCENTILE && c->sketch.n == 0)) {
        v.type = VALUE_NULL;
    } else if (m->kind == MEASURE_AVG) {
        const i128 scaled = v.decimals == 0 ? c->sum * 1000000 : c->sum;
        v.number = (scaled + (scaled < 0 ? -1 : 1) * (i128)(c->n / 2)) / (i128)c->n;
        v.decimals = v.decimals == 0 ? AVERAGE_DECIMALS : v.decimals;
    } else if (m->kind == MEASURE_MIN || (m->kind == MEASURE_PERCENTILE && m->rank == 0)) {
        v.number = c->min;
    } else if (m->kind == MEASURE_MAX || m->rank == 1000000) {
        v.number = c->max;
    } else {
        v.number = i128_max(c->min, i128_min(c->max, sketch_percentile(&c->sketch, m->rank)));
    }
    return v;
}

static struct value key_next(struct slice *key, const struct operand *o)
{
    struct value v = {.type = VALUE_NULL, .decimals = operand_decimals(o)};
    const char type = key->n > 0 ? key->p[0] : (char)VALUE_NULL;
    uint64_t number;

    *key = key->n > 0 ? slice_of(key->p + 1, key->n - 1) : *key;
    if (type == VALUE_NUMBER && row_numbers(key, &number, 1)) {
        v.type = VALUE_NUMBER;
        v.number = number;
    } else if (type == VALUE_TEXT && row_next(key, &v.text) == 1) {
        v.type = VALUE_TEXT;
    }
    return v;
}

struct sorted_group {
    struct slice order, key;
    struct result_group group;
};

static int group_order(const void *a, const void *b)
{
    const struct sorted_group *x = a, *y = b;
    int by = slice_cmp(x->order, y->order);

    return by != 0 ? by : slice_cmp(x->key, y->key);
}

/* Ties go by time, then by the first measure with the largest first, and then by the keys. */
static struct slice group_place(struct aggregate *a, const struct value *columns)
{
    const struct statement *s = a->statement;

    buf_clear(&a->key);
    for (size_t i = 0; i < s->n_sort; i++) {
        const struct value *v = &columns[s->sort[i].column];
        const bool is_mixed = v->type == VALUE_TEXT && v->decimals > 0;
        const struct value sorted = is_mixed ? operand_mixed(v->text) : *v;

        buf_add_u8(&a->key, v->type == VALUE_NULL);
        sort_key_add_value(&sorted, s->sort[i].descends, &a->key);
    }
    sort_key_add_value(&columns[0], false, &a->key);
    sort_key_add_value(&columns[1 + s->n_group], true, &a->key);
    for (size_t i = 0; i < s->n_group; i++) {
        sort_key_add_value(&columns[1 + i], false, &a->key);
    }
    return arena_slice(&a->arena, buf_slice(&a->key));
}

static struct sorted_group group_finish(struct aggregate *a, const struct strmap_entry *e)
{
    const struct statement *s = a->statement;
    struct value *v = arena_zalloc(&a->arena, (1 + s->n_group + s->n_measures) * sizeof *v);
    struct aggregate_cell *cells = e->value;
    struct slice key = slice_of(e->key, e->key_n);
    uint64_t bucket = 0;

    (void)row_numbers(&key, &bucket, 1);
    v[0] = (struct value){.type = VALUE_NUMBER, .number = (int64_t)bucket};
    for (size_t i = 0; i < s->n_group; i++) {
        v[1 + i] = key_next(&key, &s->group[i]);
    }
    for (size_t i = 0; i < s->n_measures; i++) {
        v[1 + s->n_group + i] = cell_value(&s->measures[i], &cells[s->measures[i].cell]);
    }
    return (struct sorted_group){group_place(a, v),
                                 slice_of(e->key, e->key_n),
                                 {(int64_t)bucket, v + 1, v + 1 + s->n_group}};
}

void aggregate_finish(struct aggregate *a, struct result *ret)
{
    static const char whole[sizeof(uint64_t)] = {0};
    const struct statement *s = a->statement;
    const struct strmap_entry *e;
    struct result_group *groups;
    struct sorted_group *sorted;
    size_t n = 0;

    if (s->n_group == 0 && !calendar_has_buckets(&s->calendar)) {
        (void)aggregate_group(a, slice_of(whole, sizeof whole));
    }
    sorted = arena_alloc(&a->arena, (a->groups.n_live + 1) * sizeof *sorted);
    for (size_t at = 0; (e = strmap_next(&a->groups, &at)) != NULL;) {
        sorted[n++] = group_finish(a, e);
    }
    qsort(sorted, n, sizeof *sorted, group_order);
    ret->total = n;
    ret->n_groups = n > s->offset ? n - s->offset : 0;
    ret->n_groups = ret->n_groups < s->limit ? ret->n_groups : s->limit;
    ret->groups = groups = arena_alloc(&a->arena, (ret->n_groups + 1) * sizeof *groups);
    for (size_t i = 0; i < ret->n_groups; i++) {
        groups[i] = sorted[s->offset + i].group;
    }
}
