/* The messages that the gateway answers itself, after asking all servers at once. A server that
 * fails or is late is named in the result's _meta, and its last known tools stay in the list. */
#include <stdlib.h>

#include "base/mem.h"
#include "node/endpoints/mcp/mcp_i.h"

#define APPS_EXTENSION  "io.modelcontextprotocol/ui"
#define TASKS_EXTENSION "io.modelcontextprotocol/tasks"

#define EACH_LEG(leg, x) \
    for (struct mcp_leg *leg = (x)->legs; leg != NULL && leg < (x)->legs + (x)->n_legs; leg++)

static enum mcp_failure_kind leg_failure(const struct mcp_leg *leg)
{
    return leg->query != NULL ? leg->query->failure.kind : MCP_FAILURE_NONE;
}

static bool leg_needs_login(const struct mcp_leg *leg)
{
    return leg_failure(leg) == MCP_FAILURE_LOGIN;
}

/* A server without prompts has not failed. */
static bool leg_has_failed(const struct mcp_leg *leg)
{
    return leg_failure(leg) != MCP_FAILURE_NONE &&
           (leg->x->purpose == MCP_FOR_INITIALIZE || leg->query->error != MCP_METHOD_NOT_FOUND);
}

static void joined_write_value(struct jsonw *w, yyjson_mut_val *v)
{
    jsonw_raw(w, SLICE("")); /* This writes the comma. */
    mcp_json(v, w->out);
}

static void joined_write_meta(struct mcp_exchange *x, struct jsonw *w)
{
    size_t failed = 0;

    EACH_LEG(leg, x)
    {
        failed += leg_has_failed(leg);
    }
    if (failed == 0 && !x->stateless) {
        return;
    }
    jsonw_key(w, "_meta");
    jsonw_obj(w);
    if (x->stateless) {
        jsonw_key(w, MCP_META_SERVER);
        jsonw_raw(w, SLICE(MCP_OWN_INFO));
    }
    if (failed > 0) {
        jsonw_key(w, "quorate/unavailable");
        jsonw_obj(w);
        EACH_LEG(leg, x)
        {
            if (leg_has_failed(leg)) {
                jsonw_key_slice(w, mcp_leg_name(leg));
                jsonw_str(w, leg->query->failure.why);
            }
            if (leg_has_failed(leg) && !leg_needs_login(leg)) {
                x->req->log.only_errors = false;
                record_why(x->req->record, "%.*s: %s", SLICE_FMT(mcp_leg_name(leg)),
                           leg->query->failure.why);
            }
        }
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
}

/* --- initialize and server/discover --- */

static void joined_add_capability(struct mcp_message *all, yyjson_mut_val *to, yyjson_mut_val *from,
                                  const char *name)
{
    if (yyjson_mut_is_obj(mcp_get(from, name))) {
        if (mcp_get(to, name) == NULL) {
            mcp_put(all, to, name, yyjson_mut_obj(all->doc));
        }
        mcp_edit_merge(all, mcp_get(to, name), mcp_get(from, name));
    }
}

static void joined_announce(struct mcp_message *all, yyjson_mut_val *root, const char *list)
{
    if (mcp_get(root, list) == NULL) {
        mcp_put(all, root, list, yyjson_mut_obj(all->doc));
    }
    mcp_put(all, mcp_get(root, list), "listChanged", yyjson_mut_true(all->doc));
}

/* Only what the gateway can route is offered. A server that has never responded may turn out to
 * have anything, and capabilities cannot be added later. */
static void joined_write_capabilities(struct mcp_exchange *x, struct jsonw *w)
{
    static const char *const names[] = {"tools",   "logging",   "tasks",
                                        "prompts", "resources", "completions"};
    const size_t n_for_tools = 3;
    struct mcp_message all = {.doc = yyjson_mut_doc_new(NULL)};
    yyjson_mut_val *root = yyjson_mut_obj(all.doc), *extensions = yyjson_mut_obj(all.doc);
    bool has_unknown = false;

    joined_announce(&all, root, "tools");
    EACH_LEG(leg, x)
    {
        yyjson_mut_val *own = mcp_get(mcp_leg_result(leg), "capabilities");
        for (size_t i = 0; i < (leg->access == MCP_ACCESS_ALL ? ARRAY_LEN(names) : n_for_tools);
             i++) {
            joined_add_capability(&all, root, own, names[i]);
        }
        joined_add_capability(&all, extensions, mcp_get(own, "extensions"), TASKS_EXTENSION);
        if (leg->access == MCP_ACCESS_ALL) {
            joined_add_capability(&all, extensions, mcp_get(own, "extensions"), APPS_EXTENSION);
            has_unknown = has_unknown || (own == NULL && leg_has_failed(leg));
        }
    }
    if (has_unknown || mcp_get(root, "prompts") != NULL) {
        joined_announce(&all, root, "prompts");
        x->session.lists |= MCP_LISTS_PROMPTS;
    }
    if (has_unknown || mcp_get(root, "resources") != NULL) {
        joined_announce(&all, root, "resources");
        x->session.lists |= MCP_LISTS_RESOURCES;
    }
    mcp_remove(&all, mcp_get(root, "tasks"), "list");
    if (yyjson_mut_obj_size(extensions) > 0) {
        mcp_put(&all, root, "extensions", extensions);
    }
    jsonw_key(w, "capabilities");
    joined_write_value(w, root);
    mcp_message_deinit(&all);
}

static void joined_write_instructions(struct mcp_exchange *x, struct jsonw *w)
{
    struct buf text;

    buf_init(&text, MCP_MESSAGE_BYTES_MAX);
    EACH_LEG(leg, x)
    {
        struct slice own = mcp_text(mcp_get(mcp_leg_result(leg), "instructions"));
        if (own.n > 0) {
            buf_printf(&text, "%s# For names that start with %.*s__\n\n", text.n > 0 ? "\n\n" : "",
                       SLICE_FMT(mcp_leg_name(leg)));
            buf_add_slice(&text, own);
        }
    }
    if (text.n > 0) {
        jsonw_kslice(w, "instructions", buf_slice(&text));
    }
    buf_deinit(&text);
}

static enum step_result joined_begin_session(struct mcp_exchange *x)
{
    struct mcp_binding *bindings = arena_alloc(x->req->arena, (x->n_legs + 1) * sizeof *bindings);
    size_t n = 0;

    EACH_LEG(leg, x)
    {
        if (leg_needs_login(leg)) {
            bindings[n++] = (struct mcp_binding){.server = mcp_leg_name(leg),
                                                 .version = x->version,
                                                 .url_hash = leg->link.server->url_hash,
                                                 .before_login = true};
        } else if (!leg_has_failed(leg)) {
            bindings[n++] = leg->query->opened;
        }
    }
    return mcp_session_begin(x, bindings, n);
}

/* Questions to the client cannot be translated between revisions, so one server that needs sessions
 * makes the client fall back to them. It does so after a 400 that is not an error of its own.
 * Before its user has logged in, a server is assumed to need them. */
static bool joined_needs_sessions(struct mcp_exchange *x)
{
    EACH_LEG(leg, x)
    {
        if (leg->query->was_misunderstood || leg_needs_login(leg) ||
            (mcp_leg_result(leg) != NULL && !mcp_result_is_stateless(mcp_leg_result(leg)))) {
            return true;
        }
    }
    return false;
}

/* --- lists --- */

struct joined_item {
    struct slice key;
    yyjson_mut_val *value;
};

static int joined_order(const void *a, const void *b)
{
    return slice_cmp(((const struct joined_item *)a)->key, ((const struct joined_item *)b)->key);
}

static void joined_write_items(struct mcp_leg *leg, struct jsonw *w)
{
    yyjson_mut_val *list = mcp_get(mcp_leg_result(leg), leg->x->member);
    struct joined_item *items = mem_alloc((yyjson_mut_arr_size(list) + 1) * sizeof *items);
    yyjson_mut_arr_iter iter;
    struct arena arena;
    size_t n = 0;

    if (strcmp(leg->x->member, "tools") == 0) {
        (void)mcp_filter_tools(leg, leg->query->reply, list);
    }
    arena_init(&arena, leg->x->req->arena->pool);
    iter = yyjson_mut_arr_iter_with(list);
    for (yyjson_mut_val *v; (v = yyjson_mut_arr_iter_next(&iter)) != NULL;) {
        yyjson_mut_val *uri =
            mcp_get(v, "uri") != NULL ? mcp_get(v, "uri") : mcp_get(v, "uriTemplate");
        mcp_edit_item(leg, leg->query->reply, v, &arena);
        items[n++] = (struct joined_item){mcp_text(uri != NULL ? uri : mcp_get(v, "name")), v};
    }
    qsort(items, n, sizeof *items, joined_order); /* A stable list keeps prompt caches warm. */
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || !slice_eq(items[i].key, items[i - 1].key)) {
            joined_write_value(w, items[i].value);
        }
    }
    arena_deinit(&arena);
    mem_free(items);
}

static void joined_write_list(struct mcp_exchange *x, struct jsonw *w)
{
    jsonw_key(w, x->member);
    jsonw_arr(w);
    EACH_LEG(leg, x)
    {
        if (mcp_leg_result(leg) != NULL) {
            joined_write_items(leg, w);
        } else if (leg_needs_login(leg) && strcmp(x->member, "tools") == 0) {
            mcp_login_write_tool(leg, w);
        }
    }
    if (x->with_own && strcmp(x->member, "tools") == 0) {
        mcp_own_write_tools(x, w);
    }
    jsonw_arr_end(w);
}

/* --- the response --- */

/* A session that the gateway cannot replace is for the client to replace, when it next needs it. */
static bool leg_ends_session(const struct mcp_leg *leg)
{
    return leg_failure(leg) == MCP_FAILURE_ENDED ||
           (leg_failure(leg) == MCP_FAILURE_SESSION && leg->x->purpose == MCP_FOR_LIST &&
            strcmp(leg->x->member, "tools") == 0 &&
            (leg->query->recalled.n == 0 || leg->link.binding.before_login));
}

/* Whether the server works, or may be expected to work later in the session. */
static bool leg_is_of_use(const struct mcp_leg *leg)
{
    const struct mcp_exchange *x = leg->x;

    if (!leg_has_failed(leg) || leg_needs_login(leg)) {
        return true;
    }
    if (x->purpose == MCP_FOR_INITIALIZE && !mcp_session_can_reconnect(x)) {
        return false;
    }
    return leg->query->recalled.n > 0 || (leg->query->is_late && x->purpose != MCP_FOR_LIST);
}

/* Returns the leg whose failure becomes the client's error, or NULL. */
static struct mcp_leg *joined_fatal_leg(struct mcp_exchange *x)
{
    bool has_some = x->with_own || x->n_legs == 0 || x->purpose == MCP_FOR_EVERYONE;

    EACH_LEG(leg, x)
    {
        if (leg_ends_session(leg)) {
            return leg;
        }
        if (x->purpose == MCP_FOR_INITIALIZE &&
            !mcp_version_has_sessions(leg->query->opened.version)) {
            mcp_failure_set(&leg->query->failure, MCP_FAILURE_BAD_RESPONSE,
                            "it speaks no known revision of MCP");
        }
        has_some = has_some || leg_is_of_use(leg);
    }
    return has_some ? NULL : x->legs;
}

/* All servers have finished, so nothing else uses the request meanwhile. */
static void joined_write(void *owner, struct arena *unused)
{
    struct mcp_exchange *x = owner;
    struct jsonw w;
    struct buf out;

    (void)unused;
    EACH_LEG(leg, x)
    {
        mcp_query_read(leg->query);
    }
    mcp_result_begin(x, &w, &out);
    if (x->purpose == MCP_FOR_INITIALIZE) {
        jsonw_kslice(&w, "protocolVersion", x->version);
        jsonw_key(&w, "serverInfo");
        jsonw_raw(&w, SLICE(MCP_OWN_INFO));
    } else if (x->purpose == MCP_FOR_DISCOVER) {
        jsonw_key(&w, "supportedVersions");
        jsonw_raw(&w, SLICE("[\"" MCP_VERSION_STATELESS "\"]"));
    } else if (x->purpose == MCP_FOR_LIST) {
        joined_write_list(x, &w);
    }
    if (x->purpose <= MCP_FOR_DISCOVER) {
        joined_write_capabilities(x, &w);
        joined_write_instructions(x, &w);
    }
    joined_write_meta(x, &w);
    mcp_result_end(x, &w);
}

static enum step_result joined_send(struct mcp_exchange *x)
{
    return x->purpose == MCP_FOR_INITIALIZE ? joined_begin_session(x) : mcp_result_respond(x);
}

static void joined_resume(struct mcp_exchange *x, enum step_result result)
{
    if (result != STEP_WAIT) {
        req_resume(x->req, result);
    }
}

static void joined_on_written(void *owner)
{
    joined_resume(owner, joined_send(owner));
}

static enum step_result joined_respond(struct mcp_exchange *x)
{
    struct mcp_leg *fatal = x->http == METHOD_POST ? joined_fatal_leg(x) : NULL;
    struct borrow w = {.run = joined_write, .done = joined_on_written, .owner = x};

    if (x->purpose == MCP_FOR_DISCOVER && joined_needs_sessions(x)) {
        return mcp_respond_error(x, 400, MCP_INVALID_REQUEST,
                                 "A joined server needs sessions. Start with initialize.");
    }
    if (fatal != NULL) {
        return mcp_refuse_failure(fatal, &fatal->query->failure);
    }
    if (x->id.n == 0) {
        return x->http == METHOD_POST ? mcp_respond(x, 202, SLICE("")) : mcp_session_end(x);
    }
    EACH_LEG(leg, x)
    {
        w.bytes += leg->query != NULL ? leg->query->bytes : 0;
    }
    return borrow_run(x->req, &w) ? joined_send(x) : STEP_WAIT;
}

static void joined_on_done(struct mcp_leg *leg)
{
    if (--leg->x->n_asking == 0) {
        joined_resume(leg->x, joined_respond(leg->x));
    }
}

/* --- asking --- */

/* Returns what every server is sent. */
static struct slice joined_message(struct mcp_exchange *x)
{
    yyjson_mut_val *version = mcp_get(x->in.params, "protocolVersion");

    if (x->purpose == MCP_FOR_LIST) {
        return mcp_list_request(x, x->in.method);
    }
    if (x->purpose == MCP_FOR_INITIALIZE) {
        if (!mcp_version_has_sessions(mcp_text(version))) {
            mcp_set_text(&x->in, version, SLICE(MCP_VERSION_SESSIONS));
        }
        x->version = mcp_text(version);
        return mcp_json_text(yyjson_mut_doc_get_root(x->in.doc), x->req->arena);
    }
    return x->in.text;
}

static enum step_result joined_check(struct mcp_exchange *x)
{
    if (x->purpose == MCP_FOR_INITIALIZE &&
        !yyjson_mut_is_str(mcp_get(x->in.params, "protocolVersion"))) {
        return mcp_refuse(x, 200, MCP_INVALID_PARAMS, "params.protocolVersion is missing.");
    }
    if (x->purpose == MCP_FOR_LIST && yyjson_mut_is_str(mcp_get(x->in.params, "cursor"))) {
        return mcp_refuse(x, 200, MCP_INVALID_PARAMS,
                          "params.cursor is not valid: this list has only one page.");
    }
    return STEP_NEXT;
}

enum step_result mcp_joined_stand_in(struct mcp_leg *leg, const struct mcp_failure *f)
{
    if (joined_check(leg->x) != STEP_NEXT) {
        return STEP_REFUSED;
    }
    (void)joined_message(leg->x); /* It chooses the revision. */
    mcp_query_fail(leg, f);
    return joined_respond(leg->x);
}

static enum mcp_wait joined_wait(const struct mcp_exchange *x)
{
    if (x->purpose == MCP_FOR_EVERYONE) {
        return MCP_WAIT_NOTICE;
    }
    if (x->n_legs == 1 && !x->with_own) { /* It keeps no other server from the client. */
        return MCP_WAIT_FULL;
    }
    return x->purpose == MCP_FOR_LIST ||
                   (x->purpose == MCP_FOR_INITIALIZE && !mcp_session_can_reconnect(x))
               ? MCP_WAIT_LONG
               : MCP_WAIT_SHORT;
}

/* Prompts and resources may be private to a session. A server that cannot join later is awaited. */
static bool joined_remembers(const struct mcp_exchange *x)
{
    return x->purpose == MCP_FOR_DISCOVER ||
           (x->purpose == MCP_FOR_INITIALIZE && mcp_session_can_reconnect(x)) ||
           (x->purpose == MCP_FOR_LIST && strcmp(x->member, "tools") == 0);
}

enum step_result mcp_joined_start(struct mcp_exchange *x)
{
    struct mcp_question q = {.member = x->member,
                             .remembers = joined_remembers(x) ? x->in.method : SLICE(""),
                             .wait = joined_wait(x),
                             .done = joined_on_done};

    if (joined_check(x) != STEP_NEXT) {
        return STEP_REFUSED;
    }
    if (x->purpose == MCP_FOR_PING) {
        return mcp_session_ping(x);
    }
    q.message = joined_message(x);
    EACH_LEG(leg, x)
    {
        if (x->http != METHOD_DELETE || leg->link.binding.session.n > 0) {
            x->n_asking++;
            mcp_query_start(leg, &q);
        }
    }
    return x->n_asking > 0 ? STEP_WAIT : joined_respond(x);
}
