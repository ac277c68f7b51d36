#include "node/telemetry/model/assembly.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/telemetry/formats/pairing.h"
#include "node/telemetry/model/joined.h"
#include "node/telemetry/model/summary.h"

#define ASSEMBLY_BYTES_MAX (1u << 30)

struct stored { /* A row that is not decoded yet. */
    uint64_t trace;
    struct slice bytes;
};
struct record {
    struct entity entity;
    uint64_t trace;
    const struct row *parts[2]; /* Its row, and the request that has joined it or NULL. */
};
struct part { /* The traces that are decoded together. */
    const struct assembly *assembly;
    struct arena arena;
};

row_tags assembly_tags(const struct statement *s)
{
    const row_tags tags = summary_tags(s->needs.tags) | TANGLE_LINK_TAGS | QUERY_BIT(id) |
                          QUERY_BIT(trace) | QUERY_BIT(parent) | QUERY_BIT(seen_us) |
                          QUERY_BIT(model) | QUERY_BIT(model_asked) | QUERY_BIT(source) |
                          QUERY_BIT(status) | QUERY_BIT(code) | QUERY_BIT(flags) |
                          QUERY_BIT(cached_tokens) | QUERY_BIT(cost_pusd) |
                          QUERY_BIT(estimated_pusd) | QUERY_BIT(discount_pusd) |
                          QUERY_BIT(markup_pusd) | QUERY_BIT(dataset) | QUERY_BIT(first_byte_us);

    /* Sessions and users are made of these, and erasures name them. */
    return tags | QUERY_BIT(session) | QUERY_BIT(user) | QUERY_BIT(environment) |
           QUERY_BIT(project) | QUERY_BIT(owners);
}

/* --- traces --- */

static void record_find_scores(struct score_index *x, const struct record *r)
{
    for (size_t i = 0; i < ARRAY_LEN(r->parts) && r->parts[i] != NULL; i++) {
        const uint64_t key = tangle_key(r->parts[i]->team, r->parts[i]->id);

        if (r->parts[i]->kind == ROW_REQUEST) {
            score_index_of_request(x, key);
        } else {
            score_index_of_span(x, key, r->trace);
        }
    }
}

static void assembly_pass_score(const struct assembly *a, const struct score_cell *c,
                                const struct entity *trace)
{
    struct entity score = {.trace = trace};
    size_t n;
    bool *scored = &a->scored[c - score_index_cells(a->collector->scores, &n)];

    if (!*scored) {
        *scored = true;
        score_index_row(c, &score.item.row);
        collector_add(a->collector, &score);
    }
}

/* A score of a request that has joined a span is shown with that span. */
static void trace_attach_scores(struct part *p, struct entity *trace, struct record *const *records,
                                size_t n)
{
    struct score_index *x = p->assembly->collector->scores;
    struct row *scores;

    for (size_t i = 0; i < n; i++) {
        struct item *item = &records[i]->entity.item;

        buf_clear(&x->found);
        record_find_scores(x, records[i]);
        scores = score_index_attach(x, &p->arena, item);
        for (size_t k = 0; records[i]->parts[1] != NULL && k < item->n_scores; k++) {
            scores[k].parent = item->row.id;
            scores[k].trace = item->row.trace;
        }
    }
    buf_clear(&x->found);
    score_index_of_trace(x, tangle_trace(&trace->item.row));
    for (size_t i = 0; i < n; i++) {
        record_find_scores(x, records[i]);
    }
    scores = score_index_attach(x, &p->arena, &trace->item);
    for (size_t i = 0; i < trace->item.n_scores; i++) {
        for (size_t k = 0;
             k < n && scores[i].trace.n > 0 && !slice_eq(scores[i].trace, trace->item.row.trace);
             k++) {
            if (records[k]->parts[1] != NULL &&
                slice_eq(records[k]->parts[1]->id, scores[i].trace)) {
                scores[i].parent = records[k]->entity.item.row.id;
                scores[i].trace = trace->item.row.trace;
            }
        }
    }
}

static void trace_list(struct part *p, struct item *trace, struct entity *const *records, size_t n)
{
    struct row *spans = arena_alloc(&p->arena, (n + 1) * sizeof *spans);

    for (size_t i = 0; i < n; i++) {
        spans[i] = records[i]->item.row;
    }
    trace->spans = spans;
    trace->n_listed = n;
}

static const struct row *record_request(const struct record *r)
{
    return r->parts[0]->kind == ROW_REQUEST ? r->parts[0] : r->parts[1];
}

static void trace_write(struct part *p, const struct entity *trace, struct record *const *records,
                        size_t n)
{
    const struct assembly_output *o = p->assembly->output;
    struct item summary = trace->item;
    struct slice of_trace;

    if (!joined_describe(&trace->item.row, &p->arena, &of_trace)) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        joined_add_record(&records[i]->entity, record_request(records[i]), of_trace, o->revision,
                          o->rows);
    }
    summary.row.request_us =
        o->arrivals != NULL ? keymap_get(o->arrivals, tangle_trace(&summary.row)) : 0;
    joined_add_summary(&summary, o->revision,
                       keymap_get(o->span_sums, tangle_trace(&trace->item.row)), o->rows);
}

/* Often only one span names the user and the session, but all calls and costs are theirs. */
static void trace_adopt(struct part *p, const struct row *trace, struct record *const *records,
                        size_t n)
{
    const struct assembly *a = p->assembly;
    const uint64_t key = tangle_trace(trace);

    for (size_t i = 0; i < n; i++) {
        const struct row *request = record_request(records[i]);
        struct row *r = &records[i]->entity.item.row;

        if (request != NULL || pairing_is_call(r) || pairing_has_tokens(r) || row_cost(r) > 0) {
            const bool yields = row_yields_user(r, trace);

            r->joined = (yields && !slice_eq(r->user, trace->user) ? JOINED_TRACE_USER : 0) |
                        (r->session.n == 0 ? JOINED_TRACE_SESSION : 0);
            r->user = yields ? trace->user : r->user;
            r->session = r->session.n > 0 ? r->session : trace->session;
        }
        if (request != NULL && a->claims != NULL && key != 0) {
            keymap_put(a->claims, tangle_request(request), key);
        }
        if (request != NULL && a->consumed != NULL) {
            (void)keyset_add(a->consumed, tangle_request(request));
        }
    }
    if (a->consumed != NULL) {
        (void)keyset_add(a->consumed, key);
    }
}

/* @records are the earliest first. */
static void trace_pass(struct part *p, const struct row *own, struct record *const *records,
                       size_t n)
{
    struct collector *c = p->assembly->collector;
    struct entity **entities = arena_alloc(&p->arena, (n + 1) * sizeof(struct entity *));
    struct entity trace = {.any = 0};
    bool has_spans = own != NULL;
    const struct statement *s;

    for (size_t i = 0; i < n; i++) {
        entities[i] = &records[i]->entity;
        entities[i]->trace = &trace;
        has_spans = has_spans || records[i]->parts[0]->kind != ROW_REQUEST;
    }
    summary_link(entities, n, &p->arena);
    summary_make(own, entities, n, &p->arena, &trace.item);
    if (has_spans) {
        trace_adopt(p, &trace.item.row, records, n);
    }
    if (c == NULL) {
        if (has_spans) {
            trace_write(p, &trace, records, n);
        }
        return;
    }
    s = c->statement;
    if (c->scores->cells.n > 0) {
        trace_attach_scores(p, &trace, records, n);
    }
    if (s->source == FROM_AUTHORED) {
        for (const struct score_cell **found = score_index_found(c->scores, &n); n > 0; n--) {
            assembly_pass_score(p->assembly, *found++, &trace);
        }
        return;
    }
    for (size_t i = 0; i < n; i++) {
        if ((s->source & FROM_TOTALS) != 0) {
            statement_test_any(s, FROM_TRACES, entities[i], &trace.any);
        } else {
            collector_add(c, entities[i]);
        }
    }
    if (s->with_spans && c->is_completing) {
        trace_list(p, &trace.item, entities, n);
    }
    if ((s->source & FROM_TOTALS) != 0) {
        collector_add(c, &trace);
    }
}

/* --- records --- */

/* Clients choose span ids, so a span must not merge with a request or with a trace's own row. */
static int row_class(const struct row *r)
{
    return r->kind == ROW_REQUEST ? 0 : r->kind == ROW_TRACE ? 1 : 2;
}

static int identity_order(const struct row *x, const struct row *y)
{
    int by = slice_cmp(x->id, y->id);

    by = by != 0 ? by : slice_cmp(x->trace, y->trace);
    by = by != 0 ? by : slice_cmp(x->team, y->team);
    return by != 0 ? by : row_class(x) - row_class(y);
}

/* Sorts by identity, and the newest version first. */
static int version_order(const void *a, const void *b)
{
    const struct row *x = *(const struct row *const *)a, *y = *(const struct row *const *)b;
    int by = identity_order(x, y);

    return by != 0 ? by : (x->seen_us < y->seen_us) - (x->seen_us > y->seen_us);
}

/* Sorts by trace, with the trace's own row first and then the earliest record. */
static int record_order(const void *a, const void *b)
{
    const struct record *x = *(const struct record *const *)a,
                        *y = *(const struct record *const *)b;
    const struct row *r = &x->entity.item.row, *s = &y->entity.item.row;

    if (x->trace != y->trace) {
        return x->trace < y->trace ? -1 : 1;
    }
    if ((r->kind == ROW_TRACE) != (s->kind == ROW_TRACE)) {
        return r->kind == ROW_TRACE ? -1 : 1;
    }
    return row_order(s->at_us, s->id, r->at_us, r->id);
}

/* Returns one row for each identity. */
static struct row *part_merge(struct part *p, const struct stored *v, size_t *n)
{
    struct row *rows = arena_alloc(&p->arena, *n * sizeof *rows);
    struct row **order = arena_alloc(&p->arena, *n * sizeof(struct row *));
    size_t kept = 0;

    for (size_t i = 0; i < *n; i++) {
        (void)row_read(v[i].bytes, &rows[i]);
        order[i] = &rows[i];
    }
    qsort(order, *n, sizeof(struct row *), version_order);
    for (size_t i = 0, end = 0; i < *n; i = end) {
        for (end++; end < *n && identity_order(order[i], order[end]) == 0; end++) {
        }
        row_merge_all(order + i, end - i, &p->arena);
        while (++i < end) {
            order[i]->kind = ROW_KIND_N_; /* It has been merged. */
        }
    }
    for (size_t i = 0; i < *n; i++) {
        if (rows[i].kind != ROW_KIND_N_) {
            rows[i].at_us = tangle_start_us(&rows[i]);
            rows[kept++] = rows[i];
        }
    }
    *n = kept;
    return rows;
}

static bool part_wants(const struct part *p, uint64_t trace)
{
    return p->assembly->traces == NULL || keyset_has(p->assembly->traces, trace);
}

static struct record *part_record(struct part *p, const struct row *row, const struct row *request)
{
    struct record *r = arena_zalloc(&p->arena, sizeof *r);
    struct item *item = &r->entity.item;

    r->trace = tangle_trace(row);
    r->parts[0] = row;
    r->parts[1] = request;
    item->row = request != NULL ? pairing_join(request, row, p->assembly->as_span) : *row;
    item->gateway_pusd = operand_gateway_pusd(request != NULL ? request : row);
    if (request != NULL && request->source.n == 0) {
        item->row.estimated_pusd = 0; /* The gateway's cost stands even if it is 0. */
    }
    return r;
}

/* Points the children of either partner at the joined record. */
static void part_reparent(struct record *const *records, size_t n)
{
    struct strmap renamed;

    strmap_init(&renamed);
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < 2 && records[i]->parts[1] != NULL; k++) {
            (void)strmap_put(&renamed, records[i]->parts[k]->id, records[i]);
        }
    }
    for (size_t i = 0; i < n && renamed.n_live > 0; i++) {
        struct row *r = &records[i]->entity.item.row;
        const struct record *parent = r->parent.n > 0 ? strmap_get(&renamed, r->parent) : NULL;

        r->parent = parent != NULL ? parent->entity.item.row.id : r->parent;
    }
    strmap_deinit(&renamed);
}

static void part_pass(struct part *p, struct record **records, size_t n)
{
    qsort(records, n, sizeof(struct record *), record_order);
    for (size_t i = 0, end; i < n; i = end) {
        const struct row *own = NULL;

        for (end = i; end < n && records[end]->trace == records[i]->trace;) {
            end++;
        }
        for (; i < end && records[i]->entity.item.row.kind == ROW_TRACE; i++) {
            own = &records[i]->entity.item.row;
        }
        part_reparent(records + i, end - i);
        trace_pass(p, own, records + i, end - i);
    }
}

/* Returns the trace that @request has joined earlier, or 0. */
static uint64_t assembly_holder(const struct assembly *a, const struct row *request)
{
    const uint64_t key = a->claims != NULL ? tangle_request(request) : 0;
    const uint64_t trace = a->claims != NULL ? keymap_get(a->claims, key) : 0;

    return trace == 0 && a->holder != NULL ? a->holder(a->holder_arg, key) : trace;
}

static uint64_t assembly_trace_of(const void *arg, const struct row *r)
{
    return r->kind == ROW_REQUEST ? assembly_holder(arg, r) : tangle_trace(r);
}

/* Returns whether @request is a record by itself. @span is its partner, or NULL. */
static bool part_keeps_request(const struct part *p, const struct row *request,
                               const struct row *span)
{
    const struct assembly *a = p->assembly;
    const uint64_t holder = span != NULL ? tangle_trace(span) : assembly_holder(a, request);

    if (span == NULL && (holder == 0 || holder == tangle_trace(request))) {
        return true;
    }
    if (a->claims != NULL && holder != 0) {
        keymap_put(a->claims, tangle_request(request), holder);
    }
    if (a->joined != NULL && !part_wants(p, holder)) {
        (void)keyset_add(a->joined, holder);
    }
    return false;
}

static void part_run(const struct assembly *a, const struct stored *v, size_t n,
                     struct arena_pool *pool)
{
    struct part p = {.assembly = a};
    struct pairing pairing = {.holder = assembly_trace_of, .arg = a};
    struct record **records;
    size_t n_records = 0;
    struct row *rows;

    arena_init(&p.arena, pool);
    rows = part_merge(&p, v, &n);
    records = arena_alloc(&p.arena, n * sizeof(struct record *));
    pairing_find(&pairing, rows, n, &p.arena);
    for (size_t i = 0; i < n; i++) {
        if (part_wants(&p, tangle_trace(&rows[i])) &&
            (rows[i].kind != ROW_REQUEST || part_keeps_request(&p, &rows[i], pairing.other[i]))) {
            records[n_records] = part_record(&p, &rows[i], pairing.other[i]);
            records[n_records++]->entity.is_echo = pairing.is_echo[i];
        }
    }
    part_pass(&p, records, n_records);
    arena_deinit(&p.arena);
}

static int stored_order(const void *a, const void *b)
{
    const struct stored *x = a, *y = b;

    return (x->trace > y->trace) - (x->trace < y->trace);
}

struct stock { /* Rows in the order of their traces. */
    struct buf index;
    const struct stored *v;
    size_t n;
    bool has_requests, has_calls;
};

/* With @requests, it takes only the rows of that statement, which is FROM_REQUESTS. */
static void stock_init(struct stock *k, struct slice rows, const struct statement *requests)
{
    struct stored one;
    struct row r;

    *k = (struct stock){.n = 0};
    buf_init(&k->index, ASSEMBLY_BYTES_MAX);
    while (row_next(&rows, &one.bytes) == 1) {
        if (row_read(one.bytes, &r) == 0 &&
            (requests != NULL ? r.kind == ROW_REQUEST || r.kind == requests->kind
                              : r.kind <= ROW_TRACE)) {
            one.trace = tangle_trace(&r);
            k->has_requests = k->has_requests || r.kind == ROW_REQUEST;
            k->has_calls = k->has_calls || pairing_is_call(&r);
            buf_add(&k->index, &one, sizeof one);
        }
    }
    k->v = (const struct stored *)(void *)k->index.p;
    k->n = k->index.n / sizeof *k->v;
    if (k->n > 0) {
        qsort(k->index.p, k->n, sizeof *k->v, stored_order);
    }
}

static size_t stock_trace_end(const struct stock *k, size_t i)
{
    size_t end = i;

    while (end < k->n && k->v[end].trace == k->v[i].trace) {
        end++;
    }
    return end;
}

void assembly_each(struct slice rows, void (*each)(void *arg, const struct row *r), void *arg)
{
    struct arena_pool pool;
    struct stock k;

    stock_init(&k, rows, NULL);
    arena_pool_init(&pool);
    for (size_t i = 0, end; i < k.n; i = end) {
        struct part p = {.assembly = NULL};
        const struct row *merged;
        size_t n;

        end = stock_trace_end(&k, i);
        n = end - i;
        arena_init(&p.arena, &pool);
        for (merged = part_merge(&p, k.v + i, &n); n > 0; n--) {
            each(arg, merged++);
        }
        arena_deinit(&p.arena);
    }
    arena_pool_deinit(&pool);
    buf_deinit(&k.index);
}

/* Decoded rows are large, so traces are decoded one by one unless calls can pair across them. */
void assembly_run(const struct assembly *a, struct slice rows)
{
    const struct statement *s = a->collector != NULL ? a->collector->statement : NULL;
    struct arena_pool pool;
    struct stock k;

    stock_init(&k, rows, s != NULL && s->source == FROM_REQUESTS ? s : NULL);
    arena_pool_init(&pool);
    for (size_t i = 0, end; i < k.n; i = end) {
        end = k.has_requests && k.has_calls ? k.n : stock_trace_end(&k, i);
        part_run(a, k.v + i, end - i, &pool);
    }
    arena_pool_deinit(&pool);
    buf_deinit(&k.index);
}

void assembly_finish_scores(const struct assembly *a)
{
    size_t n;

    for (const struct score_cell *c = score_index_cells(a->collector->scores, &n); n > 0; n--) {
        assembly_pass_score(a, c++, NULL);
    }
}
