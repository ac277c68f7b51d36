/* Phoenix's datasets. An upload makes a version: the time of the newest item, in milliseconds. */
#include <stdlib.h>

#include "base/crypto.h"
#include "base/http/form.h"
#include "base/strmap.h"
#include "node/endpoints/observability/calls.h"
#include "node/endpoints/observability/data.h"
#include "node/endpoints/observability/phoenix.h"

#define PDATA_HEX_CHARS 16

/* --- what a dataset looks like --- */

static void pset_write(struct jsonw *w, const struct data_set *d, size_t n)
{
    jsonw_obj(w);
    phoenix_write_id(w, "id", "Dataset", d->name);
    jsonw_kslice(w, "name", d->spec.title);
    told_opt(w, "description", d->spec.description);
    told_raw(w, "metadata", d->spec.metadata, "{}");
    row_json_time(w, "created_at", (uint64_t)d->spec.created_ms * 1000);
    row_json_time(w, "updated_at", d->changed_us);
    jsonw_ku64(w, "example_count", n);
    jsonw_obj_end(w);
}

static void pset_write_version(struct told *t, struct jsonw *w, const char *key,
                               const struct row *rows, size_t n)
{
    uint64_t newest = 0;

    for (size_t i = 0; i < n; i++) {
        newest = rows[i].seen_us > newest ? rows[i].seen_us : newest;
    }
    phoenix_write_id(w, key, "DatasetVersion", slice_str(arena_u64(t->req->arena, newest / 1000)));
}

/* --- reading --- */

static enum step_next pset_counted(struct told *t)
{
    struct row *rows;
    struct jsonw w;
    struct buf out;

    phoenix_open_data(&w, &out);
    pset_write(&w, t->own, data_items_found(t, &rows));
    return phoenix_close_data(t, &w, 200);
}

static void pexample_write(struct jsonw *w, const struct row *r)
{
    jsonw_obj(w);
    phoenix_write_id(w, "id", "DatasetExample", r->id);
    phoenix_write_id(w, "node_id", "DatasetExample", r->id);
    told_raw(w, "input", r->input, "{}");
    told_raw(w, "output", r->output, "{}");
    told_raw(w, "metadata", r->meta, "{}");
    row_json_time(w, "updated_at", r->seen_us);
    jsonw_key(w, "source");
    jsonw_null(w);
    jsonw_obj_end(w);
}

static enum step_next pexamples_found(struct told *t)
{
    const struct data_set *d = t->own;
    struct row *rows;
    size_t n = data_items_found(t, &rows);
    struct jsonw w;
    struct buf out;

    phoenix_open_data(&w, &out);
    jsonw_obj(&w);
    phoenix_write_id(&w, "dataset_id", "Dataset", d->name);
    pset_write_version(t, &w, "version_id", rows, n);
    jsonw_key(&w, "filtered_splits");
    jsonw_raw(&w, SLICE("[]"));
    jsonw_key(&w, "examples");
    jsonw_arr(&w);
    for (size_t i = 0; i < n; i++) {
        pexample_write(&w, &rows[i]);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    return phoenix_close_data(t, &w, 200);
}

/* Items as they were at a version. */
static enum step_next pset_items(struct told *t, told_fn then)
{
    struct slice version = phoenix_id_of(t, told_param(t, "version_id"), "DatasetVersion");
    struct data_set *d = arena_zalloc(t->req->arena, sizeof *d);
    enum step_next next;
    struct buf query;
    uint64_t ms;

    if (!data_found(t, d)) {
        return STEP_REFUSED;
    }
    t->own = d;
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&kind=item");
    told_escape(&query, "trace", d->name);
    if (scan_u64(version, UINT64_MAX / 2000, &ms) == 0 && ms > 0) {
        buf_printf(&query, "&until=%llu", (unsigned long long)ms + 1);
    }
    next = told_look(t, &query, 0, then);
    buf_deinit(&query);
    return next;
}

static enum step_next pset_count(struct told *t)
{
    return pset_items(t, pset_counted);
}

static enum step_next pset_examples(struct told *t)
{
    return pset_items(t, pexamples_found);
}

/* One for each time at which items came, the newest first. */
static enum step_next pversions_found(struct told *t)
{
    const struct look *l = t->look;
    uint64_t last_ms = 0;
    struct jsonw w;
    struct buf out;

    phoenix_open_data(&w, &out);
    jsonw_arr(&w);
    for (size_t i = 0; i < l->n; i++) {
        uint64_t ms = l->rows[i].seen_us / 1000;
        if (i == 0 || ms != last_ms) {
            jsonw_obj(&w);
            pset_write_version(t, &w, "version_id", &l->rows[i], 1);
            jsonw_key(&w, "description");
            jsonw_null(&w);
            jsonw_key(&w, "metadata");
            jsonw_raw(&w, SLICE("{}"));
            row_json_time(&w, "created_at", l->rows[i].seen_us);
            jsonw_obj_end(&w);
        }
        last_ms = ms;
    }
    return phoenix_close_list(t, &w, NULL);
}

static enum step_next pset_versions(struct told *t)
{
    return pset_items(t, pversions_found);
}

enum step_next phoenix_versions(struct told *t)
{
    return data_find(t, SLICE(""), phoenix_id_of(t, t->part[0], "Dataset"), pset_versions);
}

enum step_next phoenix_dataset(struct told *t)
{
    return data_find(t, SLICE(""), phoenix_id_of(t, t->part[0], "Dataset"), pset_count);
}

enum step_next phoenix_examples(struct told *t)
{
    return data_find(t, SLICE(""), phoenix_id_of(t, t->part[0], "Dataset"), pset_examples);
}

struct psets {
    struct data_set *all;
    size_t n;
};

static enum step_next psets_counted(struct told *t)
{
    const struct psets *s = t->own;
    struct row *rows;
    size_t n = data_items_found(t, &rows);
    struct jsonw w;
    struct buf out;
    struct groups items;

    phoenix_open_data(&w, &out);
    jsonw_arr(&w);
    groups_init(&items, rows, n, GROUPS_BY(trace), GROUPS_ANY);
    for (size_t i = 0; i < s->n; i++) {
        pset_write(&w, &s->all[i], groups_get(&items, s->all[i].name).n);
    }
    groups_deinit(&items);
    return phoenix_close_list(t, &w, NULL);
}

static enum step_next psets_listed(struct told *t)
{
    struct psets *s = arena_zalloc(t->req->arena, sizeof *s);
    enum step_next next;
    struct buf query;

    if (!told_changed(t)) {
        return STEP_REFUSED;
    }
    s->n = data_listed(t, &s->all);
    t->own = s;
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "&kind=item&content=0");
    next = told_look(t, &query, 0, psets_counted);
    buf_deinit(&query);
    return next;
}

enum step_next phoenix_datasets(struct told *t)
{
    return data_list(t, told_param(t, "name"), psets_listed);
}

static enum step_next pset_dropped(struct told *t)
{
    return told_changed(t) ? told_say(t, 204, "application/json", SLICE("")) : STEP_REFUSED;
}

enum step_next phoenix_dataset_gone(struct told *t)
{
    return data_drop(t, phoenix_id_of(t, t->part[0], "Dataset"), pset_dropped);
}

/* --- an upload --- */

struct pupload {
    struct row *rows;
    size_t n, n_created, n_updated, n_deleted;
    bool syncs; /* "update": what is not in it goes. */
    struct data_set set;
};

/* Two examples of one text are two. */
static struct slice pupload_id(struct told *t, const struct row *r, size_t same)
{
    char hex[2 * SHA256_BYTES + 1];
    uint8_t digest[SHA256_BYTES];
    struct buf b;

    buf_init(&b, 4 * ROW_TEXT_BYTES_MAX);
    buf_printf(&b, "%zu\n", same);
    buf_add_slice(&b, r->input);
    buf_add_u8(&b, '\n');
    buf_add_slice(&b, r->output);
    buf_add_u8(&b, '\n');
    buf_add_slice(&b, r->meta);
    crypto_sha256(buf_slice(&b), digest);
    buf_deinit(&b);
    hex_encode(digest, sizeof digest, hex);
    return arena_slice(t->req->arena, slice_of(hex, PDATA_HEX_CHARS));
}

static struct slice pupload_part(struct told *t, yyjson_val *list, size_t i)
{
    yyjson_val *v = yyjson_arr_get(list, i);
    struct slice json = SLICE("");
    size_t n = 0;
    char *text;

    if (v != NULL && !yyjson_is_null(v)) {
        text = yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
        json = text != NULL ? arena_slice(t->req->arena, slice_of(text, n)) : json;
        free(text);
    }
    return json;
}

/* False: refused. */
static bool pupload_read(struct told *t, yyjson_val *root, struct pupload *u)
{
    yyjson_val *ids = yyjson_obj_get(root, "example_ids"),
               *spans = yyjson_obj_get(root, "span_ids");
    yyjson_val *lists[] = {yyjson_obj_get(root, "inputs"), yyjson_obj_get(root, "outputs"),
                           yyjson_obj_get(root, "metadata")};
    size_t *repeats;
    struct strmap seen;
    bool good = true;
    char id[25];

    u->n = yyjson_arr_size(lists[0]);
    u->rows = arena_zalloc(t->req->arena, (u->n + 1) * sizeof *u->rows);
    repeats = arena_zalloc(t->req->arena, (u->n + 1) * sizeof *repeats);
    strmap_init(&seen);
    for (size_t i = 0; i < u->n && good; i++) {
        struct row *r = &u->rows[i];
        req_row_like(t->req, r);
        r->kind = ROW_ITEM;
        r->at_us = r->seen_us + i; /* They stay in order. */
        r->input = pupload_part(t, lists[0], i);
        r->output = pupload_part(t, lists[1], i);
        r->meta = pupload_part(t, lists[2], i);
        r->parent = arena_slice(t->req->arena, json_slice(yyjson_arr_get(spans, i)));
        r->id = arena_slice(t->req->arena, json_slice(yyjson_arr_get(ids, i)));
        good = data_fits(t, r);
        if (r->id.n == 0 && good && u->syncs) { /* Equal examples are numbered. */
            const struct row *first = strmap_get(&seen, pupload_id(t, r, 0));
            r->id = pupload_id(t, r, first != NULL ? ++repeats[first - u->rows] : 0);
        }
        if (r->id.n == 0) {
            data_id(t, id);
            r->id = arena_slice(t->req->arena, slice_str(id));
        }
        (void)strmap_put(&seen, r->id, r);
    }
    strmap_deinit(&seen);
    return good;
}

static enum step_next pupload_keep(struct told *t)
{
    struct pupload *u = t->own;
    struct req_keep *k = told_keep_new(t);
    struct jsonw w;

    for (size_t i = 0; i < u->n; i++) {
        u->rows[i].trace = u->rows[i].dataset = u->set.name;
        u->rows[i].name = u->set.spec.title;
        if (u->rows[i].id.n > 0) {
            row_add(&k->keep.rows, &u->rows[i]);
        }
    }
    jsonw_init(&w, &k->answer);
    jsonw_obj(&w);
    jsonw_key(&w, "data");
    jsonw_obj(&w);
    phoenix_write_id(&w, "dataset_id", "Dataset", u->set.name);
    pset_write_version(t, &w, "version_id", u->rows, u->n);
    jsonw_ku64(&w, "num_created_examples", u->n_created);
    jsonw_ku64(&w, "num_updated_examples", u->n_updated);
    jsonw_ku64(&w, "num_deleted_examples", u->n_deleted);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    return told_keep(t, k);
}

static bool pupload_same(const struct row *a, const struct row *b)
{
    return slice_eq(a->input, b->input) && slice_eq(a->output, b->output) &&
           slice_eq(a->meta, b->meta);
}

/* What is there already stays as it is; what is not in the upload goes. */
static enum step_next pupload_compare(struct told *t)
{
    struct pupload *u = t->own;
    struct strmap now;
    struct row *old, *all;
    size_t n_old = data_items_found(t, &old), n = u->n;

    all = arena_zalloc(t->req->arena, (n + n_old + 1) * sizeof *all);
    strmap_init(&now);
    for (size_t i = 0; i < n; i++) {
        all[i] = u->rows[i];
        (void)strmap_put(&now, u->rows[i].id, &all[i]);
    }
    u->n_created = n;
    for (size_t i = 0; i < n_old; i++) {
        struct row *r = strmap_get(&now, old[i].id);
        if (r != NULL) {
            u->n_created--;
            u->n_updated += !pupload_same(r, &old[i]);
            r->at_us = old[i].at_us;
        } else if (u->syncs) {
            req_row_like(t->req, &all[n]);
            all[n].kind = ROW_ITEM;
            all[n].code = SLICE(DATA_GONE);
            all[n++].id = arena_slice(t->req->arena, old[i].id);
            u->n_deleted++;
        }
    }
    strmap_deinit(&now);
    u->rows = all;
    u->n = n;
    return pupload_keep(t);
}

static enum step_next pupload_put(struct told *t)
{
    struct pupload *u = t->own;

    return data_found(t, &u->set) ? data_items(t, u->set.name, pupload_compare) : STEP_REFUSED;
}

/* A table becomes what lists are. False: refused. */
static bool pupload_form(struct told *t, struct slice boundary)
{
    struct buf json;
    int rv;

    if (boundary.n == 0) {
        return true;
    }
    buf_init(&json, TOLD_ANSWER_MAX);
    rv = phoenix_read_table(t->body, boundary, &json);
    if (rv == 0) {
        t->body = arena_slice(t->req->arena, buf_slice(&json));
    } else {
        (void)req_fail(t->req, rv == Q_ETOOBIG ? 413 : 422, "invalid_request",
                       "The file is not read: expected a CSV of at most 256 columns and 32 MiB.");
    }
    buf_deinit(&json);
    return rv == 0;
}

enum step_next phoenix_upload(struct told *t)
{
    struct slice type = headers_get(&exchange_request(t->req->exchange)->headers, "content-type");
    struct pupload *u = arena_zalloc(t->req->arena, sizeof *u);
    struct spec_dataset s = {.created_ms = 0};
    yyjson_val *root;
    yyjson_doc *doc;
    bool good;

    if (!pupload_form(t, form_boundary(type)) || !told_json(t, &doc)) {
        return STEP_REFUSED;
    }
    root = yyjson_doc_get_root(doc);
    s.title = told_text(t, root, "name");
    s.description = told_text(t, root, "description");
    u->syncs = !slice_eq(json_slice(yyjson_obj_get(root, "action")), SLICE("append"));
    good = pupload_read(t, root, u);
    yyjson_doc_free(doc);
    t->own = u;
    return good ? data_put(t, &s, pupload_put) : STEP_REFUSED;
}
