/* Serves score configs, annotation queues, comments, saved views, and the scores that people give.
 * docs/reference/admin-api.md describes the requests. */
#include "node/telemetry/annotations/annotations.h"

#include "base/clock.h"
#include "node/admin/api/api_i.h"

#define NOTES_LIMIT 100

struct notes { /* In the call's arena. */
    struct annotations_call op;
    struct call *call;
};

static void notes_write_page(struct jsonw *w, struct call *c, const struct annotations_call *op)
{
    jsonw_karr(w, "items");
    for (size_t i = 0; i < op->n; i++) {
        jsonw_obj(w);
        annotations_write(w, op, &op->rows[i]);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    jsonw_ku64(w, "total", op->total);
    jsonw_kbool(w, "partial", op->missing.n > 0);
    if (op->offset + op->n < op->total) {
        jsonw_kstr(w, "next", arena_u64(&c->arena, op->offset + op->n));
    }
}

static void notes_on_done(struct annotations_call *op)
{
    struct call *c = CONTAINER_OF(op, struct notes, op)->call;
    struct jsonw w;

    if (op->http != 200) {
        annotations_end(op);
        call_refuse(c, op->http, op->code, "%s", op->err.text);
        return;
    }
    jsonw_init_obj(&w, &c->out);
    if (op->action == ANNOTATIONS_LIST) {
        notes_write_page(&w, c, op);
    } else {
        annotations_write(&w, op, &op->rows[0]);
    }
    if (op->is_repeat) {
        jsonw_kbool(&w, "repeated", true);
    }
    jsonw_obj_end(&w);
    annotations_end(op);
    call_reply(c, op->action == ANNOTATIONS_CREATE && !op->is_repeat ? 201 : 200);
}

/* Sets the kind, and the id or the queue that the path names. */
static void notes_read_path(const struct call *c, struct annotations_call *op)
{
    const bool in_queue = slice_starts(c->path, SLICE("queues/")) && c->wanted.n > 0;
    const bool is_items = in_queue && slice_ends(c->path, SLICE("/items"));
    const bool is_people = in_queue && slice_ends(c->path, SLICE("/assignments"));

    op->row.kind = is_people                                                 ? ROW_ASSIGNMENT
                   : is_items || slice_starts(c->path, SLICE("queue_items")) ? ROW_QUEUE_ITEM
                   : slice_starts(c->path, SLICE("queues"))                  ? ROW_QUEUE
                   : slice_starts(c->path, SLICE("score_configs"))           ? ROW_SCORE_CONFIG
                   : slice_starts(c->path, SLICE("comments"))                ? ROW_COMMENT
                                                                             : ROW_SCORE;
    if (slice_starts(c->path, SLICE("views"))) {
        op->row.kind = ROW_DOCUMENT;
        op->row.model_asked = SLICE("view");
    }
    *(is_items || is_people ? &op->queue : &op->row.id) = c->wanted;
    op->action = annotations_action_of(c->method, op->row.id);
}

/* Runs on the Raft loop, which can look up the team. Returns false after responding. */
static bool notes_read_team(struct call *c, struct annotations_call *op)
{
    const struct slice asked = call_param(c, "team");
    struct spec spec;

    op->row.team = asked.n > 0 ? asked : c->within;
    if (op->row.team.n == 0 && op->action == ANNOTATIONS_CREATE && op->queue.n == 0 &&
        op->row.kind != ROW_DOCUMENT) {
        call_error(c, 400, "invalid_request",
                   "Name the team with --team, or in the API with the parameter `team`.");
        return false;
    }
    return asked.n == 0 || datasets_spec(c, KIND_TEAM, asked, &spec);
}

void annotations_serve(struct call *c)
{
    struct notes *n = arena_zalloc(&c->arena, sizeof *n);
    const struct slice after = call_param(c, "after");
    uint64_t offset = 0;

    if (after.n > 0 && scan_u64(after, UINT32_MAX, &offset) != 0) {
        call_error(c, 400, "invalid_request",
                   "after: expected the value of `next` from the previous page.");
        return;
    }
    n->call = c;
    n->op = (struct annotations_call){
        .by = c->api->cfg.finder,
        .reply = c->api->mailbox,
        .done = notes_on_done,
        .client_left = &c->client_left,
        .row = {.node = slice_str(c->api->cfg.node_name),
                .author = c->who,
                .seen_us = (uint64_t)clock_cluster_ms(clock_system()) * 1000},
        .body = buf_slice(&c->body),
        .query = c->input.query,
        .others = "team limit after stale",
        .offset = offset,
        .is_admin = true};
    notes_read_path(c, &n->op);
    if (notes_read_team(c, &n->op) && page_limit(c, NOTES_LIMIT, &n->op.limit)) {
        annotations_begin(&n->op);
    }
}
