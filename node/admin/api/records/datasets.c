/* Finds datasets and changes their items.
 *
 *   POST   datasets/NAME/items        ?FILTER turns the team's matching records into items
 *   PUT    datasets/NAME/items        ?id= creates or replaces one item
 *   DELETE datasets/NAME/items        ?id= deletes one */
#include <stdlib.h>

#include "base/clock.h"
#include "base/text/split.h"
#include "node/admin/api/api_i.h"
#include "node/admin/api/records/queries.h"
#include "node/telemetry/authored/write.h"
#include "node/telemetry/formats/conversation_request.h"
#include "node/telemetry/formats/item.h"
#include "node/telemetry/formats/report.h"
#include "node/telemetry/query/paged_query.h"
#include "node/telemetry/query/request_list.h"
#include "node/telemetry/store/query.h"
#include "raft/state/fsm_annotation.h"

#define EDIT_ID_BYTES_MAX 255

bool datasets_spec(struct call *c, enum kind kind, struct slice name, struct spec *ret)
{
    struct resource r;

    if (!subtree_shows(c, kind, name) ||
        !fsm_get(consensus_fsm(c->api->cfg.consensus), kind, name, &r) ||
        spec_parse(kind, r.name, r.spec, &c->arena, ret, NULL) != 0) {
        call_error(c, 404, "not_found", "The %s %.*s does not exist.%s", kind_name(kind),
                   SLICE_FMT(name),
                   kind == KIND_DATASET
                       ? " Create it in the dashboard, or apply a resource of kind dataset."
                       : "");
        return false;
    }
    return true;
}

/* Counts the caller's datasets with this title, in @team unless that is empty, up to two. */
static size_t datasets_titled(struct call *c, struct slice title, struct slice team,
                              struct slice *ret_name)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    size_t n = 0;
    struct resource r;
    struct spec s;

    for (struct slice name = SLICE("");
         n < 2 && title.n > 0 && fsm_annotation_next_dataset(f, team, title, &name);) {
        if (fsm_get(f, KIND_DATASET, name, &r) &&
            spec_parse(KIND_DATASET, r.name, r.spec, &c->arena, &s, NULL) == 0 &&
            slice_eq(s.dataset.title, title) && (team.n == 0 || slice_eq(s.dataset.team, team)) &&
            subtree_shows(c, KIND_DATASET, r.name)) {
            *ret_name = arena_slice(&c->arena, r.name);
            n++;
        }
    }
    return n;
}

/* Replaces a title in @name with the dataset's name. On false, an error response has been sent. */
static bool datasets_name(struct call *c, struct slice *name)
{
    const struct slice team = c->within.n > 0 ? c->within : call_param(c, "team");
    const struct slice title = *name;
    struct resource r;
    struct spec s;

    if (fsm_get(consensus_fsm(c->api->cfg.consensus), KIND_DATASET, title, &r) &&
        spec_parse(KIND_DATASET, r.name, r.spec, &c->arena, &s, NULL) == 0 &&
        (team.n == 0 || slice_eq(s.dataset.team, team))) {
        return true;
    }
    if (datasets_titled(c, title, team, name) > 1) {
        call_error(c, 400, "invalid_request",
                   "Several datasets have the title %.*s. Name the team too, or use the dataset's "
                   "resource name.",
                   SLICE_FMT(title));
        return false;
    }
    return true;
}

bool datasets_find(struct call *c, struct spec *ret)
{
    const struct slice team = call_param(c, "team");

    if (!datasets_name(c, &c->wanted) || !datasets_spec(c, KIND_DATASET, c->wanted, ret)) {
        return false;
    }
    if (team.n > 0 && !slice_eq(ret->dataset.team, team)) {
        call_error(c, 404, "not_found", "The team %.*s has no dataset %.*s.", SLICE_FMT(team),
                   SLICE_FMT(c->wanted));
        return false;
    }
    return true;
}

void datasets_refuse(struct call *c, int status, const char *why)
{
    if (status == Q_EQUOTA) {
        call_refuse(c, 403, "quota_exceeded", "%s", why);
    } else if (status == Q_ENOTFOUND) {
        call_refuse(c, 404, "not_found", "%s", why);
    } else {
        call_refuse(c, 503, "overloaded", "%s", why);
    }
}

/* --- items from records --- */

struct fill { /* In the call's arena. */
    struct request_list list;
    struct records_ingest keep;
    struct errmsg err;
    struct call *call;
    struct slice name;
    struct spec_dataset set;
    size_t n, n_left;
};

/* Returns a JSON object or array unchanged, and anything else as a JSON string. */
static struct slice fill_json(struct call *c, struct slice text)
{
    yyjson_doc *doc;
    struct slice json;
    struct jsonw w;
    struct buf b;

    if (text.n > 0 && (text.p[0] == '{' || text.p[0] == '[') &&
        json_parse_raw_numbers(text, &doc, NULL) == 0) {
        yyjson_doc_free(doc);
        return text;
    }
    buf_init(&b, 6 * text.n + 16);
    jsonw_init(&w, &b);
    jsonw_slice(&w, text);
    json = arena_slice(&c->arena, buf_slice(&b));
    buf_deinit(&b);
    return json;
}

static void fill_reply(struct fill *f)
{
    struct call *c = f->call;
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_ku64(&w, "added", f->n);
    jsonw_ku64(&w, "left_out", f->n_left);
    jsonw_obj_end(&w);
    call_reply(c, 200);
}

static void fill_stored(struct records_ingest *k)
{
    struct fill *f = CONTAINER_OF(k, struct fill, keep);

    buf_deinit(&k->rows);
    if (k->status != 0) {
        datasets_refuse(f->call, k->status,
                        f->err.text[0] != 0 ? f->err.text
                                            : "The items could not be stored. Retry later.");
    } else {
        fill_reply(f);
    }
}

/* Returns false for a score, and if the row's content is missing, truncated or too large. */
static bool fill_add(struct fill *f, const struct row *r, uint64_t now_us)
{
    struct row item = {.kind = ROW_ITEM,
                       .id = r->id,
                       .trace = f->name,
                       .dataset = f->name,
                       .name = f->set.title,
                       .team = f->set.team,
                       .node = slice_str(f->call->api->cfg.node_name),
                       .parent = r->id,
                       .ran = r->trace,
                       .seen_us = now_us,
                       .at_us = now_us + f->n};

    if (r->input.n == 0 || (r->flags & ROW_CUT) != 0 || r->kind == ROW_SCORE) {
        return false;
    }
    item.input = fill_json(f->call, conversation_request_of(r, &f->call->arena));
    item.output = r->output.n > 0 ? fill_json(f->call, r->output) : SLICE("");
    if (!item_fits(&item, NULL)) {
        return false;
    }
    item_replace(&f->keep.rows, NULL, &item);
    return true;
}

static void fill_found(struct request_list *l)
{
    struct fill *f = CONTAINER_OF(l, struct fill, list);
    uint64_t now_us = (uint64_t)loop_cluster_ms(f->call->api->cfg.loop) * 1000;

    if (l->status != 0) {
        request_list_end(l);
        queries_refuse(f->call, l->status, &l->err);
        return;
    }
    buf_init(&f->keep.rows, 256u << 20);
    for (size_t i = 0; i < l->result.n_items; i++) {
        bool added = fill_add(f, &l->result.items[i].row, now_us);
        f->n += added;
        f->n_left += !added;
    }
    request_list_end(l);
    if (f->n == 0) {
        buf_deinit(&f->keep.rows);
        fill_reply(f);
        return;
    }
    f->keep.reply = f->call->api->mailbox;
    f->keep.done = fill_stored;
    authored_ingest(f->call->api->cfg.finder->authored, &f->keep, &f->err);
}

/* Runs on the Raft loop, which can look up the dataset. */
void datasets_fill(struct call *c)
{
    struct fill *f = arena_zalloc(&c->arena, sizeof *f);
    struct spec spec;

    /* Here `team` is also a filter, so another team is no error but matches nothing. */
    if (!datasets_name(c, &c->wanted) || !datasets_spec(c, KIND_DATASET, c->wanted, &spec)) {
        return;
    }
    f->call = c;
    f->name = c->wanted;
    f->set = spec.dataset;
    f->list = (struct request_list){.by = c->api->cfg.finder,
                                    .reply = c->api->mailbox,
                                    .done = fill_found,
                                    .team = f->set.team};
    if (list_params_read(c->input.query, &c->arena, &f->list.params, &f->err) != 0) {
        call_error(c, 400, "invalid_request", "%s", f->err.text);
        return;
    }
    f->err = (struct errmsg){{0}};
    f->list.params.content = true;
    request_list_begin(&f->list);
}

/* --- one item --- */

struct edit { /* In the call's arena. */
    struct paged_query look;
    struct records_ingest write;
    struct errmsg err;
    struct call *call;
    struct row item;
};

static void edit_stored(struct records_ingest *k)
{
    struct edit *e = CONTAINER_OF(k, struct edit, write);
    struct jsonw w;

    buf_deinit(&k->rows);
    if (k->status != 0) {
        datasets_refuse(e->call, k->status,
                        e->err.text[0] != 0 ? e->err.text
                                            : "The item could not be stored. Retry later.");
        return;
    }
    jsonw_init_obj(&w, &e->call->out);
    jsonw_kslice(&w, "id", e->item.id);
    jsonw_obj_end(&w);
    call_reply(e->call, 200);
}

static void edit_found(struct paged_query *l)
{
    struct edit *e = CONTAINER_OF(l, struct edit, look);
    const struct row *old = l->n > 0 && !item_is_deleted(&l->rows[0]) ? &l->rows[0] : NULL;
    struct call *c = e->call;

    if (l->unavailable != NULL) {
        paged_query_end(l);
        call_refuse(c, 503, "overloaded", "%s", l->unavailable);
        return;
    }
    if (old == NULL && item_is_deleted(&e->item)) {
        paged_query_end(l);
        call_refuse(c, 404, "not_found", "The dataset has no item with this id.");
        return;
    }
    if (old != NULL && !item_is_deleted(&e->item)) { /* An edit keeps its status and origin. */
        e->item.code = old->code;
        e->item.ran = e->item.ran.n > 0 ? e->item.ran : old->ran;
        e->item.parent = e->item.parent.n > 0 ? e->item.parent : old->parent;
    }
    buf_init(&e->write.rows, 2 * ROW_LONG_BYTES_MAX);
    item_replace(&e->write.rows, old, &e->item);
    paged_query_end(l);
    e->write.reply = c->api->mailbox;
    e->write.done = edit_stored;
    authored_ingest(c->api->cfg.finder->authored, &e->write, &e->err);
}

/* Returns a member as JSON in the call's arena, or "" for null. */
static struct slice edit_json(struct call *c, const char *name)
{
    yyjson_val *v = yyjson_obj_get(c->input.body, name);
    size_t n = 0;
    char *text = yyjson_is_null(v) ? NULL : yyjson_val_write(v, 0, &n);
    struct slice json = text != NULL ? arena_slice(&c->arena, slice_of(text, n)) : SLICE("");

    free(text);
    return json;
}

/* On false, the error response has been sent. */
static bool edit_read(struct call *c, struct row *item)
{
    item->input = edit_json(c, "input");
    item->output = edit_json(c, "expected");
    item->meta = edit_json(c, "metadata");
    item->ran = call_member(c, "trace");
    item->parent = call_member(c, "span");
    if (item->input.n > ITEM_PART_BYTES_MAX || item->output.n > ITEM_PART_BYTES_MAX ||
        item->meta.n > ITEM_PART_BYTES_MAX) {
        call_error(c, 400, "invalid_request",
                   "expected, metadata and input: expected at most 320 KiB each.");
    } else if (item->ran.n > EDIT_ID_BYTES_MAX || item->parent.n > EDIT_ID_BYTES_MAX) {
        call_error(c, 400, "invalid_request",
                   "trace and span: expected an id of at most 255 bytes.");
    } else if (item->input.n == 0) {
        call_error(c, 400, "invalid_request", "Expected a JSON object with the item's input.");
    } else {
        return true;
    }
    return false;
}

void datasets_edit(struct call *c)
{
    const uint64_t now_us = (uint64_t)clock_cluster_ms(clock_system()) * 1000;
    struct edit *e = arena_zalloc(&c->arena, sizeof *e);
    struct spec spec;
    struct buf query;

    if (call_param(c, "id").n > EDIT_ID_BYTES_MAX) {
        call_error(c, 400, "invalid_request", "id: expected at most 255 bytes.");
        return;
    }
    if (!datasets_find(c, &spec)) {
        return;
    }
    e->call = c;
    e->item = (struct row){.kind = ROW_ITEM,
                           .id = call_param(c, "id"),
                           .trace = c->wanted,
                           .dataset = c->wanted,
                           .name = spec.dataset.title,
                           .team = spec.dataset.team,
                           .node = slice_str(c->api->cfg.node_name),
                           .seen_us = now_us,
                           .at_us = now_us};
    if (slice_eq(c->method, SLICE("DELETE"))) {
        e->item.code = SLICE(DATA_DELETED);
    } else if (!edit_read(c, &e->item)) {
        return;
    }
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "content=1&kind=item");
    query_add_param(&query, "team", e->item.team);
    query_add_param(&query, "trace", c->wanted);
    query_add_param(&query, "id", e->item.id);
    paged_query_begin(&e->look, c->api->cfg.finder, buf_slice(&query), 0, NULL, c->api->mailbox,
                      edit_found);
    buf_deinit(&query);
}

/* --- titles, by which SDKs know datasets, while their spans carry the name --- */

struct resolving {
    void (*then)(struct call *c);
};

static void resolve_on_worker(struct letter *l)
{
    struct call *c = CONTAINER_OF(l, struct call, letter);

    CALL_STATE(c, resolving)->then(c);
}

static void resolve_rewrite(struct call *c, struct slice name)
{
    struct slice rest = c->input.query;
    struct buf query;

    buf_init(&query, rest.n + name.n + 16);
    buf_printf(&query, "dataset=%.*s", SLICE_FMT(name));
    while (rest.n > 0) {
        const struct slice one = split_next(&rest, '&');
        if (!slice_starts(one, SLICE("dataset="))) {
            buf_printf(&query, "&%.*s", SLICE_FMT(one));
        }
    }
    c->input.query = arena_slice(&c->arena, buf_slice(&query));
    buf_deinit(&query);
}

static void resolve_run(struct call *c)
{
    const struct slice title = call_param(c, "dataset");
    struct slice name = title;

    if (!datasets_name(c, &name)) {
        return;
    }
    if (!slice_eq(name, title)) {
        resolve_rewrite(c, name);
    }
    c->letter.deliver = resolve_on_worker;
    mailbox_send(c->api->mailbox, &c->letter);
}

void datasets_resolve(struct call *c, void (*then)(struct call *c))
{
    if (call_param(c, "dataset").n == 0) {
        then(c);
        return;
    }
    CALL_STATE_NEW(c, resolving)->then = then;
    call_to_raft(c, resolve_run, false);
}
