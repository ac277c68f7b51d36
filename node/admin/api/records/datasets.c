/* Finds datasets and changes their items.
 *
 *   PUT    datasets/NAME/items        ?id= creates or replaces one item
 *   DELETE datasets/NAME/items        ?id= deletes one */
#include <stdlib.h>

#include "base/clock.h"
#include "base/text/split.h"
#include "node/admin/api/records/datasets.h"
#include "node/telemetry/authored/write.h"
#include "node/telemetry/formats/item.h"
#include "node/telemetry/formats/report.h"
#include "node/telemetry/query/paged_query.h"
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

bool datasets_name(struct call *c, struct slice *name)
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
