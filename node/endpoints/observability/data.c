#include "node/endpoints/observability/data.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/endpoints/observability/name.h"
#include "node/telemetry/formats/item.h"

#define DATA_SLUG_CHARS 40
#define DATA_LIST_MAX   10000

struct data_txn { /* It lives in the transaction's arena. */
    enum { DATA_FIND, DATA_PUT, DATA_CREATE, DATA_DROP, DATA_LIST } what;
    struct slice id, team;
    struct spec_dataset spec;
    struct fsm *clone; /* For a list, which the worker reads. */
    uint64_t now_us;
};

/* --- on the raft loop --- */

/* What the request leaves out stays as it is in @s. */
static void data_write(struct jsonw *w, const struct spec_dataset *s, const struct data_txn *q)
{
    const struct slice description =
        q->spec.description.n > 0 ? q->spec.description : s->description;
    const struct {
        const char *key;
        struct slice now, old;
    } parts[] = {{"metadata", q->spec.metadata, s->metadata},
                 {"input_schema", q->spec.input_schema, s->input_schema},
                 {"output_schema", q->spec.output_schema, s->output_schema}};
    char created[CIVIL_TEXT_BYTES];

    civil_text(s->created_ms > 0 ? s->created_ms : (int64_t)(q->now_us / 1000), created);
    jsonw_obj(w);
    jsonw_kslice(w, "team", q->team);
    jsonw_kslice(w, "title", q->spec.title);
    if (description.n > 0) {
        jsonw_kslice(w, "description", description);
    }
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        if (parts[i].now.n + parts[i].old.n > 0) {
            sdk_write_raw(w, parts[i].key, parts[i].now.n > 0 ? parts[i].now : parts[i].old, "{}");
        }
    }
    jsonw_kstr(w, "created", created);
    jsonw_obj_end(w);
}

static void data_update(struct txn *c, const struct data_txn *q, const struct spec_dataset *old)
{
    struct jsonw w;
    struct buf out;

    c->writes = true;
    c->op = (struct cmd_resource_op){
        .kind = KIND_DATASET, .name = q->id, .is_delete = q->what == DATA_DROP};
    if (!c->op.is_delete) {
        buf_init(&out, SPEC_BYTES_MAX);
        jsonw_init(&w, &out);
        data_write(&w, old, q);
        c->op.spec = arena_slice(&c->arena, buf_slice(&out));
        buf_deinit(&out);
    }
}

static bool data_is_ours(struct txn *c, const struct data_txn *q, const struct resource *r,
                         struct spec *ret)
{
    return spec_parse(KIND_DATASET, r->name, r->spec, &c->arena, ret, NULL) == 0 &&
           slice_eq(ret->dataset.team, q->team);
}

/* Iterates over the candidates for the team's datasets, with the title if there is one. */
static bool data_next(const struct data_txn *q, const struct fsm *f, struct slice *name,
                      struct resource *ret)
{
    return q->team.n > 0 && fsm_annotation_next_dataset(f, q->team, q->spec.title, name) &&
           fsm_get(f, KIND_DATASET, *name, ret);
}

/* Also finds a dataset that was applied under another name, and then sets q->id to that. */
static bool data_lookup(struct txn *c, struct data_txn *q, const struct fsm *f,
                        struct resource *ret, struct spec *ret_spec)
{
    if (fsm_get(f, KIND_DATASET, q->id, ret) && data_is_ours(c, q, ret, ret_spec)) {
        return true;
    }
    for (struct slice name = SLICE(""); q->spec.title.n > 0 && data_next(q, f, &name, ret);) {
        if (data_is_ours(c, q, ret, ret_spec) && slice_eq(ret_spec->dataset.title, q->spec.title)) {
            q->id = arena_slice(&c->arena, name);
            return true;
        }
    }
    *ret_spec = (struct spec){.dataset = {.created_ms = 0}};
    return false;
}

static void data_free_clone(struct txn *c)
{
    fsm_free(((struct data_txn *)c->arg)->clone);
}

static int data_make(struct txn *c, const struct fsm *f)
{
    struct data_txn *q = c->arg;
    struct spec s = {.dataset = {.created_ms = 0}};
    struct resource r;
    bool found;

    if (q->what == DATA_LIST) {
        q->clone = fsm_clone(f);
        c->deinit = data_free_clone;
        return 0;
    }
    found = data_lookup(c, q, f, &r, &s);
    if (q->what == DATA_CREATE && found) {
        errmsg_set(&c->err, "Dataset \"%.*s\" already exists. Use the action update or append.",
                   SLICE_FMT(q->spec.title));
        return Q_EEXIST;
    }
    if (q->what == DATA_PUT || q->what == DATA_CREATE) {
        data_update(c, q, &s.dataset);
        return 0;
    }
    if (!found) {
        errmsg_set(&c->err, "Dataset \"%.*s\" not found.",
                   SLICE_FMT(q->spec.title.n > 0 ? q->spec.title : q->id));
        return Q_ENOTFOUND;
    }
    if (q->what == DATA_DROP) {
        data_update(c, q, &s.dataset);
        return 0;
    }
    c->op = (struct cmd_resource_op){.name = arena_slice(&c->arena, r.name),
                                     .spec = arena_slice(&c->arena, r.spec)};
    q->now_us = (uint64_t)r.changed_ms * 1000;
    return 0;
}

/* --- for endpoints --- */

static enum step_result data_begin(struct sdk_request *t, const struct data_txn *args, sdk_fn then)
{
    struct txn *c = sdk_txn_new(t);
    struct data_txn *q = arena_dup(&c->arena, args, sizeof *args);
    struct slice *const texts[] = {&q->spec.title, &q->spec.description, &q->spec.metadata,
                                   &q->spec.input_schema, &q->spec.output_schema};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        *texts[i] = arena_slice(&c->arena, *texts[i]);
    }
    q->team = arena_slice(&c->arena, slice_str(t->req->record->team));
    q->id = q->id.n > 0 ? arena_slice(&c->arena, q->id)
                        : name_for_team(&c->arena, q->team, q->spec.title, DATA_SLUG_CHARS);
    q->now_us = (uint64_t)loop_cluster_ms(t->req->worker->loop) * 1000;
    c->arg = q;
    c->make = data_make;
    return sdk_txn_run(t, c, then);
}

enum step_result data_find(struct sdk_request *t, struct slice title, struct slice id, sdk_fn then)
{
    return data_begin(t, &(struct data_txn){.what = DATA_FIND, .id = id, .spec = {.title = title}},
                      then);
}

enum step_result data_put(struct sdk_request *t, const struct spec_dataset *spec, sdk_fn then)
{
    return data_begin(t, &(struct data_txn){.what = DATA_PUT, .spec = *spec}, then);
}

enum step_result data_create(struct sdk_request *t, const struct spec_dataset *spec, sdk_fn then)
{
    return data_begin(t, &(struct data_txn){.what = DATA_CREATE, .spec = *spec}, then);
}

enum step_result data_drop(struct sdk_request *t, struct slice id, sdk_fn then)
{
    return data_begin(t, &(struct data_txn){.what = DATA_DROP, .id = id}, then);
}

enum step_result data_list(struct sdk_request *t, struct slice title, sdk_fn then)
{
    return data_begin(t, &(struct data_txn){.what = DATA_LIST, .spec = {.title = title}}, then);
}

static bool data_read(struct sdk_request *t, struct slice name, struct slice json,
                      uint64_t changed_us, struct data_set *ret)
{
    struct spec spec;

    if (spec_parse(KIND_DATASET, name, json, t->req->arena, &spec, NULL) != 0) {
        return false;
    }
    *ret = (struct data_set){arena_slice(t->req->arena, name), spec.dataset, changed_us};
    return true;
}

bool data_found(struct sdk_request *t, struct data_set *ret)
{
    const struct txn *c = t->txn;
    const struct data_txn *q = c->arg;

    if (!sdk_txn_ok(t)) {
        return false;
    }
    if (!data_read(t, c->op.name, c->op.spec, q->now_us, ret)) {
        (void)req_fail(t->req, 404, "not_found", "The dataset has been deleted.");
        return false;
    }
    return true;
}

/* The time of creation is stored in whole seconds. */
static int data_newer_cmp(const void *a, const void *b)
{
    const struct data_set *x = a, *y = b;

    if (x->spec.created_ms != y->spec.created_ms) {
        return x->spec.created_ms > y->spec.created_ms ? -1 : 1;
    }
    return row_order(x->changed_us, x->name, y->changed_us, y->name);
}

size_t data_listed(struct sdk_request *t, struct data_set **ret)
{
    const struct data_txn *q = t->txn->arg;
    size_t n = 0, room = 0;
    struct resource r;

    for (struct slice name = SLICE("");
         q->clone != NULL && room < DATA_LIST_MAX && data_next(q, q->clone, &name, &r);) {
        room++;
    }
    *ret = arena_alloc(t->req->arena, (room + 1) * sizeof **ret);
    for (struct slice name = SLICE(""); n < room && data_next(q, q->clone, &name, &r);) {
        struct data_set *set = &(*ret)[n];

        n += data_read(t, r.name, r.spec, (uint64_t)r.changed_ms * 1000, set) &&
             slice_eq(set->spec.team, q->team) &&
             (q->spec.title.n == 0 || slice_eq(set->spec.title, q->spec.title));
    }
    qsort(*ret, n, sizeof **ret, data_newer_cmp);
    return n;
}

/* --- items --- */

bool data_fits(struct sdk_request *t, struct row *r)
{
    struct errmsg err;
    bool fits = item_fits(r, &err);

    if (!fits) {
        (void)req_fail(t->req, 413, "request_too_large", "%s", err.text);
    }
    item_keep_whole(r);
    return fits;
}

enum step_result data_survey(struct sdk_request *t, struct slice set, sdk_fn then)
{
    return sdk_find_rows(t,
                         &(struct row_list){.kind = ROW_ITEM,
                                            .terms = {{"dataset", .value = set}},
                                            .group = "code",
                                            .measures = "count max(received)"},
                         then);
}

struct data_survey data_surveyed(const struct sdk_request *t)
{
    struct data_survey s = {0, 0};

    for (size_t i = 0; i < t->found->n_groups; i++) {
        const struct result_group *g = &t->found->groups[i];
        const uint64_t ms = (uint64_t)g->measures[1].number / 1000;

        s.n_items +=
            slice_eq(g->keys->text, SLICE(DATA_DELETED)) ? 0 : (uint64_t)g->measures->number;
        s.version_ms = ms > s.version_ms ? ms : s.version_ms;
    }
    return s;
}

static enum step_result data_items(struct sdk_request *t, struct slice set, sdk_fn then)
{
    enum step_result next;
    struct buf query;

    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&kind=item");
    sdk_query_add(&query, "trace", set);
    next = sdk_query(t, &query, 0, then);
    buf_deinit(&query);
    return next;
}

size_t data_items_found(struct sdk_request *t, struct row **ret)
{
    *ret = t->result->rows;
    return report_items(t->result->rows, t->result->n);
}

void data_newest_first(struct row *rows, size_t n)
{
    for (size_t i = 0; i < n / 2; i++) {
        const struct row newer = rows[n - 1 - i];

        rows[n - 1 - i] = rows[i];
        rows[i] = newer;
    }
}

/* --- rows that outlive their query --- */

struct data_load {
    void *ctx; /* The caller's. */
    struct data_rows *ret;
    sdk_fn then;
};

struct data_rows data_rows_copy(struct arena *a, struct data_rows from)
{
    struct data_rows to = {arena_alloc(a, (from.n + 1) * sizeof *to.v), 0, from.more};
    struct slice rest, bytes;
    struct buf copy;

    buf_init(&copy, ROW_LONG_BYTES_MAX);
    for (size_t i = 0; i < from.n; i++) {
        buf_clear(&copy);
        row_add(&copy, &from.v[i]);
        rest = arena_slice(a, buf_slice(&copy));
        to.n += row_next(&rest, &bytes) == 1 && row_read(bytes, &to.v[to.n]) == 0;
    }
    buf_deinit(&copy);
    return to;
}

static enum step_result data_on_loaded(struct sdk_request *t)
{
    const struct paged_query *l = t->result;
    const struct data_load *load = t->ctx;

    *load->ret = data_rows_copy(t->req->arena, (struct data_rows){l->rows, l->n, l->more});
    t->ctx = load->ctx;
    return load->then(t);
}

enum step_result data_load(struct sdk_request *t, struct buf *query, struct data_rows *ret,
                           sdk_fn then)
{
    const struct data_load load = {t->ctx, ret, then};
    enum step_result next;

    t->ctx = arena_dup(t->req->arena, &load, sizeof load);
    next = sdk_query(t, query, 0, data_on_loaded);
    buf_deinit(query);
    return next;
}

/* --- history, from the revisions of node/telemetry/formats/item.h --- */

struct data_history {
    void *ctx;              /* The caller's. */
    sdk_fn then, otherwise; /* The second is set if only changed items are wanted. */
    struct slice set;
    uint64_t end_us;
    struct data_rows items, revisions;
    bool asked_store;
    struct paged_query result;
};

static enum step_result data_history_load(struct sdk_request *t, const char *what,
                                          struct data_rows *ret, sdk_fn then)
{
    const struct data_history *h = t->ctx;
    struct buf query;

    buf_init(&query, QUERY_BYTES_MAX);
    sdk_query_add(&query, "dataset", h->set);
    buf_add_str(&query, what);
    return data_load(t, &query, ret, then);
}

static const char *data_history_since(struct sdk_request *t, const char *what)
{
    const struct data_history *h = t->ctx;

    return arena_printf(t->req->arena, "%s&since=%llu", what, (unsigned long long)h->end_us / 1000);
}

/* Returns false if an item existed at the time, but its revision from then is missing. */
static bool data_history_select(struct data_history *h, struct arena *a)
{
    struct row *v = arena_alloc(a, (h->items.n + h->revisions.n + 1) * sizeof *v);
    struct strmap ids;
    bool whole = true;
    size_t n = 0;

    strmap_init(&ids);
    for (size_t i = 0; i < h->revisions.n; i++) {
        struct row r = h->revisions.v[i];

        if (r.kind == ROW_DOCUMENT && r.seen_us >= h->end_us) {
            r.kind = ROW_ITEM;
            r.id = r.identifier;
            r.trace = r.dataset;
            r.seen_us = r.end_us;
        }
        if (r.kind == ROW_ITEM && r.seen_us < h->end_us && strmap_put(&ids, r.id, h) == NULL) {
            v[n++] = r;
        }
    }
    for (size_t i = 0; i < h->items.n; i++) {
        const struct row *r = &h->items.v[i];

        if (strmap_get(&ids, r->id) == NULL && r->seen_us < h->end_us) {
            v[n++] = *r;
        } else if (strmap_get(&ids, r->id) == NULL && r->at_us > 0 && r->at_us < h->end_us) {
            whole = false;
        }
    }
    strmap_deinit(&ids);
    h->result = (struct paged_query){.rows = v, .n = n, .more = h->items.more || h->revisions.more};
    return whole;
}

static enum step_result data_history_respond(struct sdk_request *t)
{
    struct data_history *h = t->ctx;

    if (data_history_select(h, t->req->arena)) {
        t->result = &h->result;
        t->ctx = h->ctx;
        return h->then(t);
    }
    if (h->otherwise != NULL) {
        t->ctx = h->ctx;
        return h->otherwise(t);
    }
    if (!h->asked_store) { /* Rows that were never migrated are in the record store. */
        h->asked_store = true;
        return data_history_load(t,
                                 arena_printf(t->req->arena, "&kind=item&until=%llu",
                                              (unsigned long long)h->end_us / 1000),
                                 &h->revisions, data_history_respond);
    }
    return req_fail(t->req, 404, "not_found",
                    "This version of the dataset was not kept. Replaced items are kept only while "
                    "the team uses less than half of its quota dataset_size.");
}

static enum step_result data_history_revisions(struct sdk_request *t)
{
    struct data_history *h = t->ctx;

    if (h->items.n == 0 || h->items.v[0].seen_us < h->end_us) {
        return data_history_respond(t);
    }
    return data_history_load(t, data_history_since(t, "&kind=document&model_asked=" DATA_REVISION),
                             &h->revisions, data_history_respond);
}

enum step_result data_items_at(struct sdk_request *t, struct slice set, uint64_t at_ms, sdk_fn then)
{
    struct data_history *h;

    if (at_ms == 0) {
        return data_items(t, set, then);
    }
    h = arena_alloc(t->req->arena, sizeof *h);
    *h = (struct data_history){.ctx = t->ctx, .then = then, .set = set};
    h->end_us = (at_ms + 1) * 1000;
    t->ctx = h;
    return data_history_load(t, "&kind=item", &h->items, data_history_revisions);
}

enum step_result data_items_changed(struct sdk_request *t, struct slice set, uint64_t at_ms,
                                    sdk_fn then, sdk_fn otherwise)
{
    struct data_history *h = arena_alloc(t->req->arena, sizeof *h);

    *h = (struct data_history){.ctx = t->ctx, .then = then, .otherwise = otherwise, .set = set};
    h->end_us = (at_ms + 1) * 1000;
    t->ctx = h;
    return data_history_load(t, data_history_since(t, "&kind=item"), &h->items,
                             data_history_revisions);
}

void data_id(struct sdk_request *t, char ret[25])
{
    base62_rng(&t->req->worker->rng, ret, 24);
}
