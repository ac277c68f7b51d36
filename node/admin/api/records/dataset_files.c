/*   POST datasets/NAME/import   ?input= &expected= &dry_run= adds the items of the file in the body
 *   GET  datasets/NAME/export   ?format=jsonl|csv
 *
 * Both read the stored items first. A file can be large, so a separate thread then works on it. */

#include "base/check.h"
#include "base/clock.h"
#include "base/jsonw.h"
#include "base/strmap.h"
#include "base/threads/thread.h"
#include "node/admin/api/api_i.h"
#include "node/telemetry/authored/write.h"
#include "node/telemetry/formats/item.h"
#include "node/telemetry/formats/item_file.h"
#include "node/telemetry/formats/report.h"
#include "node/telemetry/query/paged_query.h"

#define FILES_ROWS_BYTES_MAX (256u << 20)
#define FILES_PREVIEWED      3

struct files { /* In the call's arena. */
    struct paged_query look;
    struct records_ingest write;
    struct letter worked;
    struct errmsg err;
    struct call *call;
    struct row common; /* What all new items have. */
    struct item_file file;
    int rv;
};

static bool files_is_import(const struct call *c)
{
    return slice_eq(c->method, SLICE("POST"));
}

/* --- on the thread --- */

static void files_write_columns(struct jsonw *w, const struct item_file *file)
{
    jsonw_karr(w, "columns");
    for (size_t i = 0; i < file->table.n_columns; i++) {
        jsonw_obj(w);
        jsonw_kslice(w, "name", file->table.columns[i]);
        jsonw_kstr(w, "use", item_file_use_name(file->uses[i]));
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    jsonw_karr(w, "warnings");
    for (size_t i = 0; i < file->table.n_warnings; i++) {
        jsonw_str(w, file->table.warnings[i]);
    }
    jsonw_arr_end(w);
}

/* Builds the rows, and writes how many items they add and change. */
static void files_merge(struct files *f, size_t n_items, struct jsonw *w)
{
    const size_t n_stored = report_items(f->look.rows, f->look.n);
    size_t added = 0, updated = 0;
    struct strmap stored;

    strmap_init(&stored);
    for (size_t i = 0; i < n_stored; i++) {
        (void)strmap_put(&stored, f->look.rows[i].id, &f->look.rows[i]);
    }
    for (size_t i = 0; i < n_items; i++) {
        struct row item = f->file.items[i];
        const struct row *old = strmap_get(&stored, item.id);

        row_fill(&item, &f->common);
        item.at_us = f->common.seen_us + i;
        if (old != NULL && slice_eq(old->input, item.input) && slice_eq(old->output, item.output) &&
            slice_eq(old->meta, item.meta)) {
            continue;
        }
        if (old != NULL) { /* As after an edit, it keeps its status and origin. */
            item.code = old->code;
            item.ran = item.ran.n > 0 ? item.ran : old->ran;
            item.parent = item.parent.n > 0 ? item.parent : old->parent;
        }
        item_replace(&f->write.rows, old, &item);
        added += old == NULL;
        updated += old != NULL;
    }
    strmap_deinit(&stored);
    jsonw_ku64(w, "added", added);
    jsonw_ku64(w, "updated", updated);
    jsonw_ku64(w, "unchanged", n_items - added - updated);
    if (f->write.rows.full || n_stored + added > PAGED_QUERY_ROWS_MAX) {
        errmsg_set(&f->err, "The dataset would have over %d items, or the change is too large.",
                   PAGED_QUERY_ROWS_MAX);
        f->rv = Q_EINVAL;
    }
}

/* A dry run without an input column succeeds, so that a form can offer the columns. */
static void files_import(struct files *f)
{
    struct call *c = f->call;
    struct arena arena;
    struct jsonw w;
    int rv;

    arena_init(&arena, NULL);
    rv = item_file_read(&f->file, &c->body, &arena, &f->err);
    f->rv = rv == Q_ENOTFOUND && c->input.dry_run ? 0 : rv;
    if (f->rv == 0) {
        const size_t n = rv == 0 ? f->file.table.n : 0;

        jsonw_init_obj(&w, &c->out);
        files_merge(f, n, &w);
        files_write_columns(&w, &f->file);
        jsonw_karr(&w, "first_items");
        for (size_t i = 0; i < n && i < FILES_PREVIEWED; i++) {
            item_file_write_item(&w, &f->file.items[i]);
        }
        jsonw_arr_end(&w);
        jsonw_obj_end(&w);
    }
    arena_deinit(&arena);
}

static void files_export(struct files *f)
{
    const size_t n = report_items(f->look.rows, f->look.n);
    struct call *c = f->call;

    (slice_starts(slice_str(c->content_type), SLICE("text/csv"))
         ? item_file_write_csv
         : item_file_write_jsonl)(&c->out, f->look.rows, n);
    if (c->out.full) {
        errmsg_set(&f->err, "The file would be larger than 64 MiB. Read the items page by page.");
        f->rv = Q_EINVAL;
    }
}

static void files_work(void *arg)
{
    struct files *f = arg;

    (files_is_import(f->call) ? files_import : files_export)(f);
    mailbox_send(f->call->api->mailbox, &f->worked);
}

/* --- on the worker --- */

static void files_refuse(struct files *f, int status, const char *code, const char *why)
{
    f->call->content_type = NULL;
    buf_clear(&f->call->out);
    call_refuse(f->call, status, code, "%s", why);
}

static void files_on_stored(struct records_ingest *k)
{
    struct files *f = CONTAINER_OF(k, struct files, write);

    buf_deinit(&k->rows);
    if (k->status == 0) {
        call_reply(f->call, 200);
        return;
    }
    buf_clear(&f->call->out);
    datasets_refuse(f->call, k->status,
                    f->err.text[0] != 0 ? f->err.text
                                        : "Not all items could be stored. Import the file again.");
}

static void files_on_worked(struct letter *l)
{
    struct files *f = CONTAINER_OF(l, struct files, worked);
    struct call *c = f->call;

    paged_query_end(&f->look);
    if (f->rv == 0 && !c->input.dry_run && f->write.rows.n > 0) {
        f->write.reply = c->api->mailbox;
        f->write.done = files_on_stored;
        authored_ingest(c->api->cfg.finder->authored, &f->write, &f->err);
        return;
    }
    buf_deinit(&f->write.rows);
    if (f->rv == 0) {
        call_reply(c, 200);
    } else {
        files_refuse(f, 400, "invalid_request", f->err.text);
    }
}

static void files_on_found(struct paged_query *l)
{
    struct files *f = CONTAINER_OF(l, struct files, look);
    const char *why = NULL;

    buf_init(&f->write.rows, FILES_ROWS_BYTES_MAX);
    f->worked.deliver = files_on_worked;
    if (l->unavailable != NULL) {
        why = l->unavailable;
    } else if (l->more) {
        why = "Not all items could be read. A dataset can have 50,000, and 128 MiB in all.";
    } else if (thread_run_detached("dataset", files_work, f) != 0) {
        why = "This node could not start a thread. Try another node.";
    }
    if (why != NULL) {
        paged_query_end(l);
        files_refuse(f, 503, "overloaded", why);
    }
}

/* Runs on the Raft loop, which can look up the dataset. */
void dataset_files_serve(struct call *c)
{
    struct files *f = arena_zalloc(&c->arena, sizeof *f);
    const bool is_csv = slice_eq(call_param(c, "format"), SLICE("csv"));
    const char *query;
    struct spec spec;

    if (!datasets_find(c, &spec)) {
        return;
    }
    f->call = c;
    f->file.input = call_param(c, "input");
    f->file.expected = call_param(c, "expected");
    f->common = (struct row){.kind = ROW_ITEM,
                             .trace = c->wanted,
                             .dataset = c->wanted,
                             .name = spec.dataset.title,
                             .team = spec.dataset.team,
                             .node = slice_str(c->api->cfg.node_name),
                             .seen_us = (uint64_t)clock_cluster_ms(clock_system()) * 1000};
    if (!files_is_import(c)) {
        c->content_type = is_csv ? "text/csv; charset=utf-8" : "application/x-ndjson";
    }
    query = arena_printf(&c->arena, "content=1&kind=item&dataset=%.*s&team=%.*s",
                         SLICE_FMT(c->wanted), SLICE_FMT(spec.dataset.team));
    paged_query_begin(&f->look, c->api->cfg.finder, slice_str(query), 0, &c->client_left,
                      c->api->mailbox, files_on_found);
}
