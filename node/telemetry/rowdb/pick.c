#include "node/telemetry/rowdb/pick.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/telemetry/model/aggregate.h"

#define PICK_TIMES (QUERY_BIT(at_us) | QUERY_BIT(seen_us))

/* --- the statement --- */

/* A row without a trace is its own, but the rows whose shapes have the trace all name one. */
static bool pick_has_operand(const struct operand *o, row_tags tags)
{
    const row_tags needed = o->field->how == HOW_TRACE ? QUERY_BIT(trace) : operand_tags(o);

    return operand_is_local(o) && (needed & ~(tags | QUERY_BIT(joined))) == 0;
}

bool pick_reads_only(const struct predicate *p, row_tags tags)
{
    bool does =
        p->op > PREDICATE_ANY ? pick_has_operand(&p->operand, tags) : p->op != PREDICATE_ANY;

    for (const struct predicate *c = p->first; c != NULL && does; c = c->next) {
        does = pick_reads_only(c, tags);
    }
    return does;
}

static bool pick_is_time(const struct operand *o)
{
    return o->field->how == HOW_MEMBER && pick_has_operand(o, PICK_TIMES);
}

/* Returns whether @term compares a score's value with a number, and then narrows the range. */
static bool pick_takes_bound(struct picker *p, const struct predicate *term)
{
    int64_t bound;

    if (term->op < PREDICATE_IN || term->op > PREDICATE_GTE ||
        term->operand.field->how != HOW_VALUE || term->n_values != 1 ||
        term->values->type != VALUE_NUMBER || term->values->number <= CATALOG_NO_VALUE + 1 ||
        term->values->number >= INT64_MAX) {
        return false;
    }
    bound = (int64_t)term->values->number - (term->op == PREDICATE_LT) + (term->op == PREDICATE_GT);
    p->min_value = p->min_value > CATALOG_NO_VALUE ? p->min_value : CATALOG_NO_VALUE + 1;
    if (term->op <= PREDICATE_LTE && bound < p->max_value) {
        p->max_value = bound;
    }
    if ((term->op == PREDICATE_IN || term->op >= PREDICATE_GT) && bound > p->min_value) {
        p->min_value = bound;
    }
    return true;
}

static void pick_take_hashes(struct picker *p, const struct predicate *term)
{
    static const unsigned tags[] = {QUERY_TAG_ran, QUERY_TAG_parent};

    for (size_t t = 0; t < ARRAY_LEN(tags) && term->op == PREDICATE_IN; t++) {
        const bool takes = term->operand.field->how == HOW_MEMBER &&
                           term->operand.field->tag == tags[t] && p->hashes[t].n == 0;

        for (size_t i = 0; takes && i < term->n_values; i++) {
            (void)keyset_add(&p->hashes[t], catalog_hash(term->values[i].text));
        }
    }
}

static void pick_take_terms(struct picker *p, const struct statement *s)
{
    size_t n[2] = {0, 0}, n_bounds = 0;

    for (size_t i = 0; i < s->n_local; i++) {
        const bool of_shape = pick_reads_only(s->terms[i], catalog_tags(s->kind));

        if ((of_shape || pick_reads_only(s->terms[i], PICK_TIMES)) &&
            n[!of_shape] < PREDICATE_TERMS_MAX) {
            p->terms[!of_shape][n[!of_shape]++] = s->terms[i];
        } else if (s->kind == ROW_SCORE && pick_takes_bound(p, s->terms[i])) {
            n_bounds++;
        } else {
            pick_take_hashes(p, s->terms[i]);
        }
    }
    p->is_exact = n[0] + n[1] + n_bounds == s->n_terms;
    p->tests_entries = n[1] + n_bounds + p->hashes[0].n + p->hashes[1].n > 0;
}

void pick_deinit(struct picker *p)
{
    keyset_clear(&p->hashes[0]);
    keyset_clear(&p->hashes[1]);
}

void pick_init(struct picker *p, const struct rowdb_select *q, uint64_t walk)
{
    const struct statement *s = q->statement;

    *p = (struct picker){.select = q,
                         .walk = walk,
                         .n_sort = 1,
                         .descends = {true},
                         .min_value = CATALOG_NO_VALUE,
                         .max_value = INT64_MAX};
    pick_take_terms(p, s);
    p->is_ordered = !s->has_groups && !q->takes_all && !s->needs.needs_trace &&
                    s->n_local == s->n_terms && s->n_sort <= ARRAY_LEN(p->descends);
    if (p->is_ordered && s->kind == ROW_SCORE && s->n_sort == 1 &&
        s->sort[0].operand.field->how == HOW_VALUE) {
        p->by_value = true;
        p->value_descends = s->sort[0].descends;
        return;
    }
    for (size_t i = 0; i < s->n_sort && p->is_ordered; i++) {
        p->is_ordered = pick_is_time(&s->sort[i].operand);
    }
    for (size_t i = 0; i < s->n_sort && p->is_ordered; i++) {
        p->by_arrival[i] = s->sort[i].operand.field->tag == QUERY_TAG_seen_us;
        p->descends[i] = s->sort[i].descends;
        p->n_sort = i + 1;
    }
    p->by_start = !p->by_arrival[0];
}

/* --- ranks --- */

int pick_order(const struct pick_rank *a, const struct pick_rank *b)
{
    size_t i = 0;

    while (i + 1 < ARRAY_LEN(a->v) && a->v[i] == b->v[i]) {
        i++;
    }
    return (a->v[i] > b->v[i]) - (a->v[i] < b->v[i]);
}

static int pick_compare(const void *a, const void *b)
{
    return pick_order(a, b);
}

/* An entry has neither a text nor a number that saturates, so each of these kinds is one rank. */
static struct pick_rank pick_rank_value(const struct picker *p, int64_t value, bool is_text,
                                        uint64_t at_us, uint64_t id)
{
    const uint64_t lead = (uint64_t)value ^ 1ull << 63 ^ -(uint64_t)p->value_descends;

    if (is_text) {
        return (struct pick_rank){{p->value_descends ? 0 : 2}};
    }
    if (value == CATALOG_NO_VALUE) {
        return (struct pick_rank){{3, 0, ~at_us, id}};
    }
    return value == INT64_MAX || value == CATALOG_NO_VALUE + 1
               ? (struct pick_rank){{1, lead}}
               : (struct pick_rank){{1, lead, ~at_us, id}};
}

/* See key_add_list() in model/sort_key.c. */
static struct pick_rank pick_value_cursor(const struct picker *p, struct slice key)
{
    const uint64_t flip = -(uint64_t)p->value_descends;
    const bool has_value = key.n > 1 && key.p[0] == 0;
    const size_t head = has_value ? 2 : 1;
    struct slice rest = slice_of(key.p + head, key.n - head);
    int64_t value = CATALOG_NO_VALUE;
    uint64_t v[2], start = 0;

    if (has_value && ((uint8_t)key.p[1] ^ (uint8_t)flip) != 1) {
        return pick_rank_value(p, value, true, 0, 0);
    }
    if (has_value && row_numbers(&rest, v, 2)) {
        const uint64_t high = be64toh(htole64(v[0])) ^ flip ^ 1ull << 63;

        value =
            catalog_number((i128)((unsigned __int128)high << 64 | (be64toh(htole64(v[1])) ^ flip)));
    }
    (void)row_numbers(&rest, &start, 1);
    return pick_rank_value(p, value, false, ~be64toh(htole64(start)), catalog_id(rest));
}

static struct pick_rank pick_rank(const struct picker *p, const struct catalog_entry *e)
{
    struct pick_rank rank = {{0, 0, ~e->at_us, e->id}};

    if (p->by_value) {
        return pick_rank_value(p, e->value, (e->shape->traits & CATALOG_TEXT) != 0, e->at_us,
                               e->id);
    }
    for (size_t i = 0; i < p->n_sort; i++) {
        rank.v[i] = (p->by_arrival[i] ? e->seen_us : e->at_us) ^ -(uint64_t)p->descends[i];
    }
    return rank;
}

struct pick_rank pick_cursor(const struct picker *p)
{
    struct slice rest = p->select->statement->after;
    struct pick_rank rank = {{0}};
    uint64_t v;

    if (p->by_value) {
        return pick_value_cursor(p, rest);
    }
    for (size_t i = 0; i <= p->n_sort && row_numbers(&rest, &v, 1); i++) {
        rank.v[i < p->n_sort ? i : 2] = be64toh(htole64(v));
    }
    rank.v[3] = catalog_id(rest);
    return rank;
}

/* --- walking --- */

static bool pick_matches(const struct predicate *const *terms, const struct entity *e)
{
    while (*terms != NULL && predicate_matches(*terms, e)) {
        terms++;
    }
    return *terms == NULL;
}

static bool pick_passes(struct picker *p, struct catalog_shape *s)
{
    if (s->seen.walk != p->walk) {
        ASSERT(row_read(slice_of(s->bytes, s->n), &p->shape.item.row) == 0);
        s->seen.walk = p->walk;
        s->seen.cells = NULL;
        s->seen.passes =
            (s->traits & CATALOG_ERASED) == 0 &&
            (p->select->all_teams || slice_eq(p->shape.item.row.team, p->select->team)) &&
            pick_matches(p->terms[0], &p->shape);
    }
    return s->seen.passes;
}

static bool pick_admits(struct picker *p, const struct catalog_entry *e)
{
    if (e->value < p->min_value || e->value > p->max_value ||
        (p->hashes[0].n > 0 && !keyset_has(&p->hashes[0], e->hashes[0])) ||
        (p->hashes[1].n > 0 && !keyset_has(&p->hashes[1], e->hashes[1]))) {
        return false;
    }
    p->times.item.row.at_us = e->at_us;
    p->times.item.row.seen_us = e->seen_us;
    return pick_matches(p->terms[1], &p->times);
}

struct pick_walk {
    uint64_t first_us, last_us; /* Of the starts, both included. each() may narrow them. */
    uint64_t n, max;            /* The entries that have passed, and with how many it ends. */
    uint64_t at_us;             /* The start of the last of them. */
    void (*each)(struct pick_walk *w, const struct catalog_entry *e); /* NULL only counts. */
    struct picker *picker;
};

static struct pick_walk pick_walk_of(struct picker *p)
{
    const struct statement *s = p->select->statement;

    return (struct pick_walk){.first_us = s->until_us > 0 ? s->since_us : 1,
                              .last_us = s->until_us > 0 ? s->until_us - 1 : 0,
                              .max = UINT64_MAX,
                              .picker = p};
}

/* These narrow a walk in the order of the starts to the ranks from or up to @lead. */
static void pick_walk_from(struct pick_walk *w, uint64_t lead)
{
    if (w->picker->descends[0]) {
        w->last_us = ~lead < w->last_us ? ~lead : w->last_us;
    } else {
        w->first_us = lead > w->first_us ? lead : w->first_us;
    }
}

static void pick_walk_to(struct pick_walk *w, uint64_t lead)
{
    if (w->picker->descends[0]) {
        w->first_us = ~lead > w->first_us ? ~lead : w->first_us;
    } else {
        w->last_us = lead < w->last_us ? lead : w->last_us;
    }
}

static void pick_walk_chunk(struct pick_walk *w, const struct catalog_chunk *k)
{
    struct picker *p = w->picker;
    const uint64_t since_us = p->select->since_us;

    if (w->each == NULL && k->shape != NULL && !p->tests_entries && k->first_seen_us >= since_us &&
        k->v[0].at_us >= w->first_us && k->v[k->n - 1].at_us <= w->last_us &&
        k->n < w->max - w->n) {
        w->n += k->n;
        return;
    }
    for (size_t i = 0; i < k->n && w->n < w->max; i++) {
        const struct catalog_entry *e = &k->v[p->descends[0] ? k->n - 1 - i : i];

        if (e->at_us >= w->first_us && e->at_us <= w->last_us && e->seen_us >= since_us &&
            pick_passes(p, e->shape) && (!p->tests_entries || pick_admits(p, e))) {
            w->n++;
            w->at_us = e->at_us;
            if (w->each != NULL) {
                w->each(w, e);
            }
        }
    }
}

static void pick_walk(struct pick_walk *w, const struct catalog *c)
{
    for (size_t i = 0; i < c->n_chunks && w->n < w->max; i++) {
        const struct catalog_chunk *k = c->chunks[w->picker->descends[0] ? c->n_chunks - 1 - i : i];

        if (k->v[0].at_us <= w->last_us && k->v[k->n - 1].at_us >= w->first_us &&
            (k->shape == NULL || pick_passes(w->picker, k->shape))) {
            pick_walk_chunk(w, k);
        }
    }
}

/* --- counting --- */

/* Returns whether only some rows of a shape may match. */
static bool pick_splits_shapes(const struct picker *p)
{
    const struct statement *s = p->select->statement;

    return s->since_us > 0 || s->until_us < UINT64_MAX || p->select->since_us > 0 ||
           p->tests_entries;
}

uint64_t pick_count(struct picker *p, const struct catalog *c)
{
    struct pick_walk w = pick_walk_of(p);
    const struct strmap_entry *e;

    if (pick_splits_shapes(p) || c->shapes.n_live > c->n_chunks) {
        pick_walk(&w, c);
        return w.n;
    }
    for (size_t i = 0; (e = strmap_next(&c->shapes, &i)) != NULL;) {
        w.n += pick_passes(p, e->value) ? ((const struct catalog_shape *)e->value)->n_rows : 0;
    }
    return w.n;
}

/* The catalog orders the entries of one start unlike the statement, so all of them stay. */
uint64_t pick_skip(struct picker *p, const struct catalog *c, uint64_t n, struct pick_rank *floor)
{
    struct pick_walk w = pick_walk_of(p);

    if (n == 0 || !p->by_start) {
        return 0;
    }
    w.max = n + 1;
    pick_walk(&w, c);
    if (w.n < w.max) {
        memset(floor, UINT8_MAX, sizeof *floor);
        return w.n;
    }
    *floor = (struct pick_rank){{p->descends[0] ? ~w.at_us : w.at_us}};
    if (floor->v[0] == 0) {
        return 0;
    }
    w = pick_walk_of(p);
    pick_walk_to(&w, floor->v[0] - 1);
    pick_walk(&w, c);
    return w.n;
}

/* --- picking --- */

struct pick_gather {
    struct pick_walk walk;
    struct pick_rank floor, bar;
    size_t wanted, room;
    struct buf *out;
};

/* Sorts the picks, and drops those that are no longer among the first. */
static void pick_cut(struct pick_gather *g)
{
    struct pick *v = (struct pick *)(void *)g->out->p;
    const size_t n = g->out->n / sizeof *v;
    size_t kept = g->wanted;

    if (n > 1) {
        qsort(v, n, sizeof *v, pick_compare);
    }
    if (n < kept) {
        return;
    }
    g->bar = v[kept - 1].rank;
    while (kept < n && pick_order(&v[kept].rank, &g->bar) == 0) {
        kept++;
    }
    g->out->n = kept * sizeof *v;
    g->room = 2 * kept;
    if (g->walk.picker->by_start) {
        pick_walk_to(&g->walk, g->bar.v[0]);
    }
}

static void pick_gather(struct pick_walk *w, const struct catalog_entry *e)
{
    struct pick_gather *g = CONTAINER_OF(w, struct pick_gather, walk);
    struct pick one = {.rank = pick_rank(w->picker, e)};

    if (pick_order(&one.rank, &g->bar) > 0 || pick_order(&one.rank, &g->floor) < 0) {
        return;
    }
    memcpy(one.row.key, e->shape->group, CATALOG_GROUP_BYTES);
    memcpy(one.row.key + CATALOG_GROUP_BYTES, e->row, sizeof e->row);
    buf_add(g->out, &one, sizeof one);
    if (g->out->n >= g->room * sizeof one) {
        pick_cut(g);
    }
}

void pick_next(struct picker *p, const struct catalog *c, size_t n, struct pick_rank *floor,
               struct buf *out)
{
    struct pick_gather g = {pick_walk_of(p), *floor, .wanted = n, .room = n, .out = out};

    memset(&g.bar, UINT8_MAX, sizeof g.bar);
    g.walk.each = pick_gather;
    if (p->by_start) {
        pick_walk_from(&g.walk, floor->v[0]);
    }
    buf_clear(out);
    pick_walk(&g.walk, c);
    pick_cut(&g);
    *floor = g.bar;
    for (size_t i = ARRAY_LEN(floor->v); i-- > 0 && ++floor->v[i] == 0;) {
        if (i == 0) { /* There were fewer than @n, and no rank is higher than this. */
            *floor = g.bar;
        }
    }
}

/* --- groups --- */

static bool pick_is_value(const struct measure *m)
{
    return m->kind >= MEASURE_SUM && m->kind <= MEASURE_MAX && m->operand.field->how == HOW_VALUE;
}

/* Returns whether the rows of a shape and a bucket are in one group, and add only their numbers. */
static bool pick_groups_shapes(const struct statement *s)
{
    bool does = true;

    for (const struct operand *o = s->group; o < s->group + s->n_group && does; o++) {
        does = o->field->type == OPERAND_TEXT;
    }
    for (const struct measure *m = s->measures; m < s->measures + s->n_measures && does; m++) {
        does = m->kind == MEASURE_COUNT || pick_is_value(m) ||
               ((m->kind == MEASURE_MIN || m->kind == MEASURE_MAX) && pick_is_time(&m->operand));
    }
    return does;
}

bool pick_has_groups(const struct picker *p)
{
    const struct statement *s = p->select->statement;
    const row_tags tags = catalog_tags(s->kind) | PICK_TIMES;
    const bool has_values = s->kind == ROW_SCORE && !p->has_saturated && pick_groups_shapes(s);
    bool has = s->has_groups && p->is_exact;

    for (const struct operand *o = s->group; o < s->group + s->n_group && has; o++) {
        has = pick_has_operand(o, tags);
    }
    for (const struct measure *m = s->measures; m < s->measures + s->n_measures && has; m++) {
        has = m->kind == MEASURE_COUNT || (has_values && pick_is_value(m)) ||
              pick_has_operand(&m->operand, tags);
    }
    return has;
}

struct pick_sum {
    struct pick_walk walk;
    struct aggregate aggregate;
    const struct catalog_shape *shape; /* The one in `entity`. */
    struct entity entity;
};

/* Adds all of @e but its value, and returns the cells of its group. */
static struct aggregate_cell *pick_add(struct pick_sum *sum, const struct catalog_entry *e)
{
    struct row *r = &sum->entity.item.row;

    if (sum->shape != e->shape) {
        sum->shape = e->shape;
        ASSERT(row_read(slice_of(e->shape->bytes, e->shape->n), r) == 0);
    }
    r->at_us = e->at_us;
    r->seen_us = e->seen_us;
    return aggregate_add(&sum->aggregate, &sum->entity);
}

static void pick_add_entry(struct pick_walk *w, const struct catalog_entry *e)
{
    (void)pick_add(CONTAINER_OF(w, struct pick_sum, walk), e);
}

/* A shape remembers its group for as long as the bucket stays the same. */
static void pick_add_numbers(struct pick_walk *w, const struct catalog_entry *e)
{
    struct pick_sum *sum = CONTAINER_OF(w, struct pick_sum, walk);
    const struct statement *s = sum->aggregate.statement;
    const int64_t bucket_us = aggregate_bucket(&sum->aggregate, e->at_us);
    struct catalog_shape *shape = e->shape;
    const bool is_first = shape->seen.cells == NULL || shape->seen.bucket_us != bucket_us;

    if (is_first) {
        shape->seen.cells = pick_add(sum, e);
        shape->seen.bucket_us = bucket_us;
    }
    for (size_t i = 0; i < s->n_measures && shape->seen.cells != NULL; i++) {
        const struct measure *m = &s->measures[i];
        struct aggregate_part one = {.n = !is_first};

        if (pick_is_value(m)) {
            one =
                (struct aggregate_part){e->value != CATALOG_NO_VALUE, e->value, e->value, e->value};
            w->picker->has_saturated |= e->value == INT64_MAX || e->value == CATALOG_NO_VALUE + 1;
        } else if (m->kind != MEASURE_COUNT) {
            one.min = one.max = m->operand.field->tag == QUERY_TAG_seen_us ? e->seen_us : e->at_us;
        }
        aggregate_add_part(shape->seen.cells, i, &one);
    }
}

static void pick_count_shapes(struct pick_sum *sum, const struct catalog *c)
{
    const struct strmap_entry *e;

    for (size_t at = 0; (e = strmap_next(&c->shapes, &at)) != NULL;) {
        struct catalog_shape *shape = e->value;
        struct aggregate_cell *cells = pick_passes(sum->walk.picker, shape)
                                           ? pick_add(sum, &(struct catalog_entry){.shape = shape})
                                           : NULL;

        for (size_t i = 0; i < sum->aggregate.statement->n_measures && cells != NULL; i++) {
            aggregate_add_part(cells, i, &(struct aggregate_part){.n = shape->n_rows - 1});
        }
    }
}

bool pick_groups(struct picker *p, const struct catalog *c, struct buf *out)
{
    const struct statement *s = p->select->statement;
    struct pick_sum sum = {.walk = pick_walk_of(p)};
    bool walks =
        !pick_groups_shapes(s) || pick_splits_shapes(p) || calendar_has_buckets(&s->calendar);

    for (size_t i = 0; i < s->n_measures; i++) {
        walks = walks || s->measures[i].kind != MEASURE_COUNT;
    }
    aggregate_init(&sum.aggregate, s);
    sum.walk.each = pick_groups_shapes(s) ? pick_add_numbers : pick_add_entry;
    if (walks) {
        pick_walk(&sum.walk, c);
    } else {
        pick_count_shapes(&sum, c);
    }
    if (!p->has_saturated) {
        aggregate_write(&sum.aggregate, out);
    }
    aggregate_deinit(&sum.aggregate);
    return !p->has_saturated;
}
