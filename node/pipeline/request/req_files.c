/* Step files: OpenAI's files, batches, responses and videos. They lie with a provider, in an
 * account that all teams share; whose each is, the cluster knows (node/gov/lease/kept.c). A team is
 * asked for its own alone; of others it is not even told that they are there.
 *
 *   POST /v1/files            to the provider that `x-quorate-provider` names, else the one called
 *                             openai; what it makes is the team's, on all nodes a moment later
 *   GET, DELETE .../ID        to who keeps it; 404 unless it is the team's
 *   GET /v1/files             what the provider lists, less what is others' */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/json.h"
#include "node/pipeline/request/attempt.h"
#include "node/policy/guardrails/text.h"

#define KEEP_LOOK_MS 20  /* What was made on another node a moment ago comes to be known, */
#define KEEP_WAIT_MS 500 /* until then. */

#define KEEP_SETTLE_MS 15000 /* A job that is over has its bill by then. */
#define KEEP_PAGES_MAX 500   /* Of other teams' things, passed over for one page of a list. */

static const struct keep_kind {
    const char *name, *one;
    const char *methods;          /* Of .../ID */
    const char *content, *action; /* GET and POST below it; "" none. */
} keep_kinds[] = {
    [JOB_NONE] = {"files", "file", "GET, DELETE", "/content", ""},
    [JOB_BATCH] = {"batches", "batch", "GET", "", "/cancel"},
    [JOB_RESPONSE] = {"responses", "response", "GET, DELETE", "/input_items", "/cancel"},
    [JOB_VIDEO] = {"videos", "video", "GET, DELETE", "/content", "/remix"},
};

struct req_files {
    enum job_kind kind; /* JOB_NONE: files. */
    bool lists, content, acts, creates, deletes;
    struct spec_object upload; /* What was counted of a new file. */
    bool native;               /* None of them: it goes to r->native as it is. */
    struct slice id;           /* Of the path, "" none; or the file of a new batch. */
    struct slice provider;
    struct slice own;         /* Of a list: what is the team's, a line each. */
    size_t pages, page_items; /* Passed over; the length of the first of them. */
    struct gov_kept *asked;
    struct timer timer;
    uint64_t until_ms;
    struct req *req;
};

/* "files/file-1/content" */
static bool keep_path(struct slice path, struct req_files *ret)
{
    struct slice tail;
    size_t n;

    if (!slice_starts(path, SLICE("/v1/"))) {
        return false;
    }
    path = slice_of(path.p + 4, path.n - 4);
    n = slice_find(path, '/');
    while (!slice_eq(slice_of(path.p, n), slice_str(keep_kinds[ret->kind].name))) {
        if (ret->kind++ == JOB_VIDEO) {
            return false;
        }
    }
    tail = n < path.n ? slice_of(path.p + n + 1, path.n - n - 1) : SLICE("");
    ret->id = slice_of(tail.p, slice_find(tail, '/'));
    tail = slice_of(tail.p + ret->id.n, tail.n - ret->id.n);
    ret->content = tail.n > 0 && slice_eq(tail, slice_str(keep_kinds[ret->kind].content));
    ret->acts = tail.n > 0 && slice_eq(tail, slice_str(keep_kinds[ret->kind].action));
    if (ret->kind == JOB_RESPONSE && (ret->id.n == 0 || slice_eq(ret->id, SLICE("input_tokens")) ||
                                      slice_eq(ret->id, SLICE("compact")))) {
        return false;
    }
    return (ret->id.n > 0 || n == path.n) && (tail.n == 0 || ret->content || ret->acts);
}

const char *req_files_methods(struct slice path)
{
    struct req_files k = {.kind = JOB_NONE};

    if (!keep_path(path, &k)) {
        return NULL;
    }
    return k.id.n == 0 ? "GET, POST"
           : k.acts    ? "POST"
           : k.content ? "GET"
                       : keep_kinds[k.kind].methods;
}

/* What a provider is told of the query: never a key. @paged: nor `limit` and `after`. */
static void keep_add_query(struct slice query, bool paged, struct buf *out)
{
    static const char *const known[] = {"limit=",   "after=",  "order=",          "purpose=",
                                        "variant=", "stream=", "starting_after=", "include"};

    while (query.n > 0) {
        size_t end = slice_find(query, '&');
        for (size_t i = paged ? 2 : 0; i < ARRAY_LEN(known); i++) {
            if (slice_starts(query, slice_str(known[i]))) {
                buf_printf(out, "%s%.*s", slice_find(buf_slice(out), '?') < out->n ? "&" : "?",
                           (int)end, query.p);
            }
        }
        end += end < query.n;
        query = slice_of(query.p + end, query.n - end);
    }
}

bool req_files_begin(struct req *r)
{
    const struct exchange_request *q = exchange_request(r->exchange);
    struct req_files *k;
    struct buf plain;
    bool post;

    if (r->usual || req_files_methods(q->path) == NULL) {
        return false;
    }
    k = arena_zalloc(r->arena, sizeof *k);
    post = slice_eq(q->method, SLICE("POST"));
    (void)keep_path(q->path, k);
    if (k->kind == JOB_VIDEO && k->id.n == 0 && post) {
        return false;
    }
    k->deletes = slice_eq(q->method, SLICE("DELETE"));
    k->req = r;
    k->lists = k->id.n == 0 && !post;
    k->creates = k->id.n == 0 && post;
    r->files = k;
    r->job = k->creates || (k->kind == JOB_VIDEO && k->acts) ? k->kind : JOB_NONE;
    buf_init(&plain, HTTP_URL_BYTES_MAX);
    buf_add(&plain, q->path.p + 4, q->path.n - 4);
    keep_add_query(q->query, false, &plain);
    r->plain = arena_strdup(r->arena, buf_slice(&plain));
    buf_deinit(&plain);
    req_pass_begin(r, OPENAI_FILES);
    return true;
}

void req_files_native(struct req *r)
{
    r->files = arena_zalloc(r->arena, sizeof *r->files);
    r->files->req = r;
    r->files->content = r->files->native = true;
    r->files->provider = r->native;
    req_pass_begin(r, OPENAI_FILES);
}

bool req_files_read(struct req *r)
{
    struct req_files *k = r->files;
    yyjson_doc *doc = NULL;
    size_t n = r->body.n_bytes;
    char *body;

    if (!k->creates) {
        return true;
    }
    body = arena_alloc(r->arena, n + 1);
    n = chunkq_peek(&r->body, 0, body, n);
    if (k->kind == JOB_NONE) {
        attempt_job_count(r, slice_of(body, n), &k->upload);
        return true;
    }
    if (json_parse(slice_of(body, n), &doc, NULL) == 0) {
        k->id = arena_slice(r->arena,
                            json_slice(yyjson_obj_get(yyjson_doc_get_root(doc), "input_file_id")));
    }
    yyjson_doc_free(doc);
    return k->id.n > 0;
}

const char *req_files_name(const struct req *r)
{
    return r->files->native ? "native" : keep_kinds[r->files->kind].name;
}

const struct spec_object *req_files_upload(const struct req *r)
{
    return r->files != NULL && r->files->creates && r->job == JOB_NONE ? &r->files->upload : NULL;
}

bool req_files_is_result(const struct req *r)
{
    return r->files != NULL && r->files->kind >= JOB_RESPONSE && r->job == JOB_NONE;
}

/* --- whose it is --- */

struct slice req_owner(const struct req *r)
{
    return r->key->spec.team.n > 0 ? r->key->spec.team
                                   : slice_str(arena_join(r->arena, SLICE("key:"), r->key->id));
}

const struct spec_object *req_kept(struct req *r, struct slice id, struct slice spec)
{
    struct spec s;
    int rv = spec_parse(KIND_OBJECT, id, spec, r->arena, &s, NULL);

    ASSERT(rv == 0); /* It was parsed when it came into the state. */
    return arena_dup(r->arena, &s.object, sizeof s.object);
}

static enum step_next keep_unknown(struct req *r)
{
    return req_fail(r, 404, "not_found", "There is no %s of that id.",
                    keep_kinds[r->files->creates ? JOB_NONE : r->files->kind].one);
}

/* The provider is the only candidate. */
static enum step_next keep_route(struct req *r, struct slice provider)
{
    const struct view_provider *p = view_provider_find(r->view, provider);
    struct candidate *c = arena_zalloc(r->arena, sizeof *c);

    if (p == NULL || (p->spec.dialect != SPEC_DIALECT_OPENAI && !r->files->native)) {
        return req_fail(r, 400, "invalid_request",
                        "Files and batches need a provider with the dialect openai: name one in "
                        "x-quorate-provider.");
    }
    *c = (struct candidate){
        .provider = p, .model = slice_str(r->facts->model), .dialect = route_own_dialect(p)};
    if (r->job != JOB_NONE && r->kept->model.n > 0) {
        c->model = r->kept->model;
    }
    r->plan = (struct route_plan){.candidates = c, .n = 1, .n_all = 1};
    r->all_rate_limited = true;
    return STEP_ON;
}

static bool keep_has_hard_budget(const struct req *r)
{
    struct view_path all;

    return !view_budgets_of(r->view, r->key, &r->facts_of, &all) || all.n_hard > 0;
}

/* Only now is the model known: its guardrails hold for a new job and for a result that is fetched,
 * and the budgets and limits of its route for a new job. */
static bool keep_passes_rules(struct req *r)
{
    const struct spec_object *o = r->kept;
    struct guard_rules *found[GUARD_RULES_MAX];
    struct view_facts facts = r->facts_of;
    size_t n = 0;

    if (r->job == JOB_NONE && (!req_files_is_result(r) || r->files->deletes)) {
        return true;
    }
    facts.asked = o->asked.n > 0
                      ? o->asked
                      : slice_str(arena_printf(r->arena, "%.*s/%.*s", SLICE_FMT(o->provider),
                                               SLICE_FMT(o->model)));
    if (r->job != JOB_NONE && o->asked.n > 0) {
        r->facts_of.asked = o->asked;
    }
    if (!view_guards_find(r->view, r->key, &facts, found, GUARD_RULES_MAX, &n)) {
        (void)req_fail(r, 403, "guardrail_blocked", "Too many guardrails match its model.");
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        if (req_pass_guard(r, guard_rules_spec(found[i]), guard_rules_name(found[i])) != STEP_ON) {
            return false;
        }
    }
    return true;
}

static void keep_ask(struct req *r);

static void keep_look(struct timer *t)
{
    keep_ask(CONTAINER_OF(t, struct req_files, timer)->req);
}

/* Deleting a job before it has its bill would lose what it cost. */
static void keep_found(struct req *r, struct slice spec)
{
    struct req_files *k = r->files;

    r->kept = req_kept(r, k->id, spec);
    r->work = &r->kept->work;
    if (r->job != JOB_NONE && r->kept->model.n == 0 && keep_has_hard_budget(r)) {
        /* Without a model, not even the budgets that it comes under are known. */
        req_resume(
            r, req_fail(r, 400, "invalid_request", "This %s cannot run under a hard budget: %.*s.",
                        keep_kinds[k->kind].one,
                        SLICE_FMT(r->work->unbounded.n > 0
                                      ? r->work->unbounded
                                      : SLICE("its input was not counted here; upload it again"))));
    } else if (!keep_passes_rules(r)) {
        req_resume(r, STEP_REFUSED);
    } else if (!k->deletes || r->kept->job.kind == JOB_NONE) {
        req_resume(r, keep_route(r, r->kept->provider));
    } else if (loop_now_ms(r->worker->loop) < k->until_ms + KEEP_SETTLE_MS) {
        timer_start(&k->timer, KEEP_WAIT_MS);
    } else {
        req_resume(r, req_fail(r, 409, "invalid_request",
                               "This %s is not settled yet; delete it when it has ended.",
                               keep_kinds[k->kind].one));
    }
}

static void keep_answered(void *owner, int status, struct slice text)
{
    struct req *r = owner;
    struct req_files *k = r->files;

    k->asked = NULL;
    status = status == Q_EPERM ? Q_ENOTFOUND : status; /* Nobody learns that it is there. */
    if (status == Q_ENOTFOUND && loop_now_ms(r->worker->loop) < k->until_ms) {
        timer_start(&k->timer, KEEP_LOOK_MS);
        return;
    }
    text = arena_slice(r->arena, text);
    if (status == Q_EVERSION) {
        req_resume(r, req_fail(r, 503, "overloaded",
                               "Files and batches are there once all nodes run this version."));
    } else if (status != 0) {
        req_resume(r, keep_unknown(r));
    } else if (k->lists) {
        k->own = text;
        req_resume(r, keep_route(r, k->provider));
    } else if (k->id.n > 0) {
        keep_found(r, text);
    } else {
        req_resume(r, keep_route(r, k->provider));
    }
}

static void keep_ask(struct req *r)
{
    struct req_files *k = r->files;
    struct gov_kept_ask q = {.what = k->id.n > 0 ? GOV_KEPT_WHOSE : GOV_KEPT_LIST,
                             .id = k->id,
                             .team = req_owner(r),
                             .provider = k->provider};

    k->asked = gov_kept(r->worker->gov, &q, keep_answered, r);
}

enum step_next req_files(struct req *r)
{
    struct req_files *k = r->files;
    struct slice named;

    if (k == NULL) {
        return STEP_ON;
    }
    if (k->native) {
        return !keep_has_hard_budget(r)
                   ? keep_route(r, k->provider)
                   : req_fail(r, 400, "invalid_request",
                              "Under a hard budget no request passes whose cost has no bound.");
    }
    named = headers_get(&exchange_request(r->exchange)->headers, "x-quorate-provider");
    k->provider = named.n > 0 ? named : SLICE("openai");
    if (k->id.n > NAME_BYTES_MAX || k->provider.n > NAME_BYTES_MAX) {
        return keep_unknown(r);
    }
    timer_init(&k->timer, r->worker->loop, keep_look);
    k->until_ms = loop_now_ms(r->worker->loop) + KEEP_WAIT_MS;
    keep_ask(r);
    return STEP_WAIT;
}

void req_files_leave(struct req *r)
{
    if (r->files == NULL) {
        return;
    }
    if (r->files->asked != NULL) {
        gov_kept_cancel(r->files->asked);
        r->files->asked = NULL;
    }
    timer_stop(&r->files->timer);
}

/* --- what comes back --- */

bool req_files_is_content(const struct req *r)
{
    return r->files != NULL && r->files->content;
}

bool req_files_costs(const struct req *r)
{
    return r->files->native || r->job != JOB_NONE;
}

static void keep_tell(struct req *r, enum gov_kept_what what, struct slice id,
                      const struct attempt *a)
{
    struct spec_object *o = &r->files->upload;
    const struct gov_kept_ask q = {what, id, req_owner(r), a->candidate.provider->name, o};

    o->team = q.team;
    o->provider = q.provider;
    o->account = a->pass != NULL ? slice_str(a->pass->account) : SLICE("");
    if (id.n > 0 && id.n <= NAME_BYTES_MAX) {
        (void)gov_kept(r->worker->gov, &q, NULL, NULL);
    }
}

static bool keep_is_own(struct slice own, struct slice id)
{
    while (own.n > 0) {
        size_t n = slice_find(own, '\n');
        if (slice_eq(slice_of(own.p, n), id)) {
            return true;
        }
        own = slice_of(own.p + n + 1, own.n - n - 1);
    }
    return false;
}

/* SDKs take an empty page for the end of the list. */
bool req_files_turn_page(struct attempt *a)
{
    struct req *r = a->req;
    struct req_files *k = r->files;
    struct slice id = SLICE("");
    yyjson_val *root, *item;
    yyjson_doc *doc = NULL;
    struct buf text;
    size_t i, n;
    bool turns;

    if (k == NULL || !k->lists || k->own.n == 0 || k->pages == KEEP_PAGES_MAX) {
        return false;
    }
    buf_init(&text, INT32_MAX);
    for (const struct chunk *c = a->hold.first; c != NULL; c = c->next) {
        buf_add(&text, c->p, c->n);
    }
    (void)json_parse_loose(buf_slice(&text), &doc);
    root = yyjson_doc_get_root(doc);
    turns = yyjson_is_true(yyjson_obj_get(root, "has_more"));
    yyjson_arr_foreach(yyjson_obj_get(root, "data"), i, n, item)
    {
        id = json_slice(yyjson_obj_get(item, "id"));
        turns = turns && !keep_is_own(k->own, id);
    }
    turns = turns && spec_object_is_id(id);
    if (turns) {
        k->page_items = k->pages++ == 0 ? n : k->page_items;
        buf_clear(&text);
        buf_printf(&text, "%s?limit=100&after=%.*s", keep_kinds[k->kind].name, SLICE_FMT(id));
        keep_add_query(exchange_request(r->exchange)->query, true, &text);
        turns = !slice_eq(buf_slice(&text), slice_str(r->plain)); /* It ignores `after`. */
        r->plain = arena_strdup(r->arena, buf_slice(&text));
    }
    yyjson_doc_free(doc);
    buf_deinit(&text);
    return turns;
}

/* The list without what is others'. */
static void keep_filter(const struct req *r, yyjson_doc *doc, struct chunkq *body)
{
    yyjson_mut_doc *mine = yyjson_doc_mut_copy(doc, NULL);
    yyjson_mut_val *root = yyjson_mut_doc_get_root(mine), *data, *item;
    yyjson_mut_val *first = NULL, *last = NULL, *left = yyjson_mut_arr(mine);
    yyjson_mut_arr_iter it;
    size_t n = 0, shown = 0;
    char *text;

    data = yyjson_mut_obj_get(root, "data");
    yyjson_mut_arr_iter_init(data, &it);
    while (data != NULL && (item = yyjson_mut_arr_iter_next(&it)) != NULL) {
        yyjson_mut_val *id = yyjson_mut_obj_get(item, "id");
        bool own =
            keep_is_own(r->files->own, slice_of(yyjson_mut_get_str(id), yyjson_mut_get_len(id)));
        if (own && r->files->pages > 0 && ++shown > r->files->page_items) {
            (void)yyjson_mut_set_bool(yyjson_mut_obj_get(root, "has_more"), true);
            own = false;
        }
        if (own) {
            first = first != NULL ? first : id;
            last = id;
            (void)yyjson_mut_arr_append(left, yyjson_mut_val_mut_copy(mine, item));
        }
    }
    (void)yyjson_mut_obj_replace(root, yyjson_mut_str(mine, "data"), left);
    (void)yyjson_mut_obj_remove_key(root, "first_id");
    (void)yyjson_mut_obj_remove_key(root, "last_id");
    if (last != NULL) {
        (void)yyjson_mut_obj_add_val(mine, root, "first_id", yyjson_mut_val_mut_copy(mine, first));
        (void)yyjson_mut_obj_add_val(mine, root, "last_id", yyjson_mut_val_mut_copy(mine, last));
    }
    text = yyjson_mut_write(mine, 0, &n);
    chunkq_consume(body, body->n_bytes);
    chunkq_add_copy(body, text != NULL ? text : "{}", text != NULL ? n : 2);
    free(text);
    yyjson_mut_doc_free(mine);
}

void req_files_answer(struct req *r, const struct attempt *a, struct chunkq *body)
{
    static const char *const made[] = {"id", "output_file_id", "error_file_id"};
    struct req_files *k = r->files;
    size_t n = body->n_bytes;
    char *text = arena_alloc(r->arena, n + 1);
    yyjson_doc *doc = NULL;
    yyjson_val *root;

    n = chunkq_peek(body, 0, text, n);
    if (json_parse_loose(slice_of(text, n), &doc) != 0) {
        chunkq_consume(body, body->n_bytes); /* Nobody can tell whose that is. */
        return;
    }
    root = yyjson_doc_get_root(doc);
    if (k->lists) {
        keep_filter(r, doc, body);
    } else if (yyjson_is_true(yyjson_obj_get(root, "deleted"))) {
        keep_tell(r, GOV_KEPT_GONE, k->id, a);
    } else {
        for (size_t i = 0; i < (k->kind == JOB_BATCH ? ARRAY_LEN(made) : 1); i++) {
            keep_tell(r, GOV_KEPT_NEW, json_slice(yyjson_obj_get(root, made[i])), a);
        }
    }
    yyjson_doc_free(doc);
}
