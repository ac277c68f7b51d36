/* A call goes through stages. Each either returns at once, or starts a lookup or a write whose
 * completion runs the next one. */
#include "base/check.h"
#include "base/crypto.h"
#include "node/telemetry/annotations/annotations_i.h"
#include "node/telemetry/authored/write.h"
#include "node/telemetry/formats/report.h"
#include "node/telemetry/formats/url_params.h"
#include "node/telemetry/query/cluster_query.h"
#include "node/telemetry/query/row_list.h"

#define ANNOTATIONS_WRITE_BYTES (64u << 20)
#define ANNOTATIONS_TERMS_BYTES (64u << 10)
#define ANNOTATIONS_FOUND_MAX   10000
#define ANNOTATIONS_ID_BYTES    12

static void annotations_go_on(struct annotations_call *c);

enum annotations_action annotations_action_of(struct slice method, struct slice id)
{
    return slice_eq(method, SLICE("POST"))     ? ANNOTATIONS_CREATE
           : slice_eq(method, SLICE("PATCH"))  ? ANNOTATIONS_UPDATE
           : slice_eq(method, SLICE("DELETE")) ? ANNOTATIONS_DELETE
           : id.n > 0                          ? ANNOTATIONS_GET
                                               : ANNOTATIONS_LIST;
}

/* --- lookups --- */

static void annotations_on_found(struct trace_query *q)
{
    struct annotations_lookup *l = CONTAINER_OF(q, struct annotations_lookup, query);
    struct annotations_call *c = l->call;

    if (row_list_trouble(q) != NULL) {
        annotations_fail(c, q->status == Q_EINVAL ? 400 : 503, "%s", row_list_trouble(q));
    } else {
        l->rows = arena_alloc(&c->arena, (q->result.n_items + 1) * sizeof *l->rows);
        for (; l->n < q->result.n_items; l->n++) {
            l->rows[l->n] = q->result.items[l->n].row;
        }
        c->missing = q->result.missing.n > 0     ? q->result.missing
                     : q->result.warning != NULL ? SLICE("(limit)")
                                                 : c->missing;
    }
    annotations_go_on(c);
}

/* Finds the team's rows that have the kind and the other fields of @like, into c->lookups. Comments
 * come oldest first, and everything else newest first. Returns false after annotations_fail(). */
static bool annotations_find_page(struct annotations_call *c, const struct row *like, size_t offset,
                                  size_t limit)
{
    struct annotations_lookup *l = arena_alloc(&c->arena, sizeof *l);

    if (like->id.n + like->trace.n + like->parent.n + like->name.n > ANNOTATIONS_TERMS_BYTES) {
        annotations_fail(c, 400, "An id or a filter is too long.");
        return false;
    }
    *l = (struct annotations_lookup){.query = {.by = c->by,
                                               .reply = c->reply,
                                               .done = annotations_on_found,
                                               .client_left = c->client_left,
                                               .all_teams = c->is_admin && c->row.team.n == 0,
                                               .team = c->row.team},
                                     .call = c,
                                     .earlier = c->lookups};
    c->lookups = l;
    row_list_begin(&l->query,
                   &(struct row_list){.kind = (enum row_kind)like->kind,
                                      .terms = {{"dataset", .value = SLICE(ROW_ANNOTATIONS)},
                                                {"id", .value = like->id},
                                                {"trace", .value = like->trace},
                                                {"parent", .value = like->parent},
                                                {"name", .value = like->name},
                                                {"model_asked", .value = like->model_asked},
                                                {"code", .value = like->code}},
                                      .sort = like->kind == ROW_COMMENT ? "start" : "-start",
                                      .offset = offset,
                                      .limit = limit,
                                      .total = true});
    return true;
}

static bool annotations_find(struct annotations_call *c, const struct row *like)
{
    return annotations_find_page(c, like, 0, ANNOTATIONS_FOUND_MAX);
}

/* --- the stages, which return true if the call waits --- */

static bool annotations_find_queue(struct annotations_call *c)
{
    return c->queue.n > 0 && annotations_find(c, &(struct row){.kind = ROW_QUEUE, .id = c->queue});
}

static bool annotations_take_queue(struct annotations_call *c)
{
    if (c->queue.n > 0 && c->lookups->n == 0) {
        annotations_fail(c, 404, "Annotation queue not found.");
    } else if (c->queue.n > 0) {
        c->row.team = c->lookups->rows[0].team;
        c->row.parent = c->row.queue = c->queue;
    }
    return false;
}

/* Returns the field of @like that the parameter @name filters by, or NULL. */
static struct slice *annotations_filter(const struct annotations_call *c, struct slice name,
                                        struct row *like)
{
    const bool is_item = like->kind == ROW_QUEUE_ITEM, is_comment = like->kind == ROW_COMMENT;
    const struct {
        const char *name;
        bool applies;
        struct slice *field;
    } filters[] = {{"objectType", is_item || is_comment, &like->model_asked},
                   {"objectId", is_item || is_comment, &like->trace},
                   {"status", is_item, &like->code},
                   {"authorUserId", is_comment, &like->name},
                   {"name", !is_item && !is_comment, &like->name}};

    for (size_t i = 0; i < ARRAY_LEN(filters); i++) {
        const struct annotations_name own = annotations_name(c, filters[i].name);
        if (filters[i].applies && slice_eq(name, slice_str(own.text))) {
            return filters[i].field;
        }
    }
    return NULL;
}

static bool annotations_find_rows(struct annotations_call *c)
{
    const struct url_params params = url_params_read(c->query, &c->arena);
    struct row like = {.kind = c->row.kind, .id = c->row.id, .parent = c->queue};

    for (size_t i = 0; i < params.n; i++) {
        const struct url_param *p = &params.v[i];
        struct slice *field =
            c->action == ANNOTATIONS_LIST ? annotations_filter(c, p->name, &like) : NULL;

        if (field != NULL && !p->is_repeat) {
            *field = p->value;
        } else if (!url_params_is_listed(slice_str(c->others), p->name)) {
            annotations_fail(c, 400, "The parameter \"%.*s\" is not supported here, or repeated.",
                             SLICE_FMT(p->name));
        }
    }
    like.model_asked = annotations_word(c, "objectType", like.model_asked, ANNOTATIONS_OBJECTS);
    like.code = annotations_word(c, "status", like.code, ANNOTATIONS_STATUSES);
    if (like.kind == ROW_DOCUMENT) { /* Documents of other types must stay out of reach. */
        like.model_asked = c->row.model_asked;
    }
    if (c->action == ANNOTATIONS_LIST) {
        return c->http == 200 && annotations_find_page(c, &like, c->offset, c->limit);
    }
    return c->http == 200 && c->row.id.n > 0 && annotations_find(c, &like);
}

static bool annotations_take_rows(struct annotations_call *c)
{
    const uint64_t now_us = c->row.seen_us;
    uint8_t random[ANNOTATIONS_ID_BYTES];
    char id[2 * sizeof random + 1];

    if (c->action == ANNOTATIONS_LIST) {
        c->rows = c->lookups->rows;
        c->n = c->lookups->n;
        c->total = c->lookups->query.result.total;
    } else if (c->row.id.n == 0) {
        crypto_random(random, sizeof random);
        hex_encode(random, sizeof random, id);
        c->row.id = arena_slice(&c->arena, slice_str(id));
        c->row.at_us = now_us;
    } else if (c->lookups->n == 0) {
        annotations_fail(c, 404, "There is no %s with this id.", row_kind_text(c->row.kind));
    } else {
        c->row = c->lookups->rows[0];
        c->row.seen_us = c->action == ANNOTATIONS_GET ? c->row.seen_us : now_us;
    }
    return false;
}

static bool annotations_stores(const struct annotations_call *c)
{
    return c->action == ANNOTATIONS_CREATE || c->action == ANNOTATIONS_UPDATE;
}

static bool annotations_needs_configs(const struct annotations_call *c)
{
    return annotations_stores(c) && (c->row.kind == ROW_QUEUE || c->row.kind == ROW_SCORE);
}

static bool annotations_find_configs(struct annotations_call *c)
{
    return annotations_needs_configs(c) &&
           annotations_find(c, &(struct row){.kind = ROW_SCORE_CONFIG});
}

static bool annotations_read_body(struct annotations_call *c)
{
    if (annotations_needs_configs(c)) {
        c->configs = c->lookups->rows;
        c->n_configs = c->lookups->n;
    }
    if (annotations_stores(c) || (c->row.kind == ROW_ASSIGNMENT && c->action != ANNOTATIONS_LIST)) {
        annotations_parse(c);
    }
    return false;
}

static bool annotations_find_namesakes(struct annotations_call *c)
{
    return c->row.kind == ROW_QUEUE && annotations_stores(c) &&
           annotations_find(c, &(struct row){.kind = ROW_QUEUE, .name = c->row.name});
}

static bool annotations_check_name(struct annotations_call *c)
{
    for (size_t i = 0; c->row.kind == ROW_QUEUE && annotations_stores(c) && i < c->lookups->n;
         i++) {
        if (!slice_eq(c->lookups->rows[i].id, c->row.id)) {
            annotations_fail(c, 400, "name: a queue with this name exists already.");
        }
    }
    return false;
}

/* Langfuse's API adds an object as often as it is asked to. */
static bool annotations_enqueues_once(const struct annotations_call *c)
{
    return c->is_admin && c->row.kind == ROW_QUEUE_ITEM && c->action == ANNOTATIONS_CREATE;
}

static bool annotations_find_repeats(struct annotations_call *c)
{
    return annotations_enqueues_once(c) &&
           annotations_find(
               c, &(struct row){.kind = ROW_QUEUE_ITEM, .parent = c->queue, .trace = c->row.trace});
}

/* A request outside any trace is both a span and a trace, under one id. */
static bool annotations_take_repeat(struct annotations_call *c)
{
    for (size_t i = 0; annotations_enqueues_once(c) && i < c->lookups->n; i++) {
        if (slice_eq(c->lookups->rows[i].model_asked, SLICE("SESSION")) ==
            slice_eq(c->row.model_asked, SLICE("SESSION"))) {
            c->rows = &c->lookups->rows[i];
            c->is_repeat = true;
        }
    }
    return false;
}

static void annotations_on_stored(struct records_ingest *k)
{
    struct annotations_call *c = CONTAINER_OF(k, struct annotations_call, write);
    const struct errmsg why = c->err;

    buf_clear(&k->rows);
    if (k->status != 0) {
        annotations_fail(c,
                         k->status == Q_EQUOTA    ? 403
                         : k->status == Q_ETOOBIG ? 400
                                                  : 503,
                         "%s",
                         why.text[0] != 0 ? why.text : "It could not be stored. Retry later.");
    }
    annotations_go_on(c);
}

static void annotations_remove(struct annotations_call *c, const struct row *r)
{
    row_add(&c->write.rows, &(struct row){.kind = r->kind,
                                          .id = r->id,
                                          .trace = r->trace,
                                          .team = r->team,
                                          .dataset = SLICE(ROW_ANNOTATIONS),
                                          .code = SLICE(DATA_DELETED),
                                          .seen_us = c->row.seen_us});
}

static bool annotations_submit(struct annotations_call *c)
{
    c->write.reply = c->reply;
    c->write.done = annotations_on_stored;
    authored_ingest(c->by->authored, &c->write, &c->err);
    return true;
}

static bool annotations_drops_queue(const struct annotations_call *c)
{
    return c->row.kind == ROW_QUEUE && c->action == ANNOTATIONS_DELETE;
}

static bool annotations_find_items(struct annotations_call *c)
{
    return annotations_drops_queue(c) &&
           annotations_find(c, &(struct row){.kind = ROW_QUEUE_ITEM, .parent = c->row.id});
}

static bool annotations_find_assignments(struct annotations_call *c)
{
    return annotations_drops_queue(c) &&
           annotations_find(c, &(struct row){.kind = ROW_ASSIGNMENT, .parent = c->row.id});
}

/* Deletes what the previous stage has found, and repeats both until that is nothing. */
static bool annotations_drop_found(struct annotations_call *c)
{
    if (!annotations_drops_queue(c) || c->lookups->n == 0) {
        return false;
    }
    for (size_t i = 0; i < c->lookups->n; i++) {
        annotations_remove(c, &c->lookups->rows[i]);
    }
    c->stage -= c->lookups->query.result.total > c->lookups->n ? 2 : 0;
    return annotations_submit(c);
}

static bool annotations_store(struct annotations_call *c)
{
    if (c->action == ANNOTATIONS_DELETE) {
        annotations_remove(c, &c->row);
    } else if (annotations_stores(c) && !c->is_repeat) {
        row_add(&c->write.rows, &c->row);
    }
    return c->write.rows.n > 0 && annotations_submit(c);
}

static void annotations_go_on(struct annotations_call *c)
{
    static bool (*const stages[])(struct annotations_call *c) = {
        annotations_find_queue,       annotations_take_queue,   annotations_find_rows,
        annotations_take_rows,        annotations_find_configs, annotations_read_body,
        annotations_find_namesakes,   annotations_check_name,   annotations_find_repeats,
        annotations_take_repeat,      annotations_find_items,   annotations_drop_found,
        annotations_find_assignments, annotations_drop_found,   annotations_store};

    while (c->http == 200 && c->stage < ARRAY_LEN(stages)) {
        if (stages[c->stage++](c)) {
            return;
        }
    }
    c->done(c);
}

static void annotations_on_begun(struct letter *l)
{
    annotations_go_on(CONTAINER_OF(l, struct annotations_call, letter));
}

void annotations_begin(struct annotations_call *c)
{
    struct slice *const texts[] = {&c->row.id,     &c->row.team, &c->row.node, &c->row.key,
                                   &c->row.author, &c->queue,    &c->body,     &c->query};

    arena_init(&c->arena, NULL);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        *texts[i] = arena_slice(&c->arena, *texts[i]);
    }
    c->row.dataset = c->row.kind != ROW_SCORE ? SLICE(ROW_ANNOTATIONS) : SLICE("");
    c->http = 200;
    c->rows = &c->row;
    c->n = 1;
    buf_init(&c->write.rows, ANNOTATIONS_WRITE_BYTES);
    c->letter.deliver = annotations_on_begun;
    mailbox_send(c->reply, &c->letter);
}

void annotations_end(struct annotations_call *c)
{
    for (struct annotations_lookup *l = c->lookups; l != NULL; l = l->earlier) {
        trace_query_end(&l->query);
    }
    buf_deinit(&c->write.rows);
    arena_deinit(&c->arena);
}
