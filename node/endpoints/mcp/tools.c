/* Filters and remembers the tools that servers list, and checks a call against them. */
#include "base/jsonw.h"
#include "base/metrics.h"
#include "node/endpoints/mcp/policy.h"
#include "node/mcp/pins.h"

/* How long a call relies on the last list in which this node saw its tool. */
#define TOOL_FRESH_MS        300000
#define PINNED_TOOL_FRESH_MS 10000

/* A server may show each of its users other tools. */
static struct slice tools_cache_key(const struct mcp_leg *leg, struct slice alias, struct arena *a)
{
    const struct mcp_user *u = leg->link.user;
    char room[MCP_LOGIN_KEY_BYTES_MAX];

    if (leg->link.audience.n > 0 && leg->link.server->spec.pinned) {
        return slice_str(arena_printf(a, "%.*s\n%.*s\n%.*s\n%.*s", SLICE_FMT(leg->link.audience),
                                      SLICE_FMT(u != NULL ? u->id.realm : SLICE("")),
                                      SLICE_FMT(u != NULL ? u->id.user : SLICE("")),
                                      SLICE_FMT(alias)));
    }
    if (u == NULL) {
        return alias;
    }
    return arena_slice(
        a, mcp_logins_key(&(struct mcp_login_id){u->id.realm, u->id.user, alias}, room));
}

/* Remembers a listed tool, and returns whether it is approved. */
static bool tools_note(struct mcp_leg *leg, yyjson_mut_val *tool, struct slice name,
                       struct arena *a)
{
    const struct view_mcp_server *s = leg->link.server;
    const struct cluster_query_env *node = leg->x->req->worker->finder;
    struct mcp_pin_report report = {.server = s->link.name, .tool = name, .revision = s->revision};
    struct view_mcp_tool seen = {.seen_ms = borrow_now_ms(leg->x->req)};
    const struct slice alias = mcp_tool_alias(s->link.name, name, a);
    struct mcp_exchange *x = leg->x;
    /* A remembered list says nothing about what the server has now. */
    const bool is_fresh = leg->query == NULL || leg->query->recalled.n == 0;
    bool news;

    if (s->spec.pinned) {
        mcp_tool_digest(tool, report.digest);
    }
    report.pin = mcp_tool_pin(s, name, report.digest);
    seen.approved = report.pin == MCP_PIN_UNPINNED || report.pin == MCP_PIN_APPROVED;
    (void)slice_copy_str(name, seen.name, sizeof seen.name);
    mcp_guard_note_params(mcp_get(tool, "inputSchema"), 0, &seen.params, a);
    news = is_fresh && view_mcp_note_tool(s, tools_cache_key(leg, alias, a), &seen);
    /* Other workers change and clear what the node remembers, so a call keeps its own copy. */
    if (x->purpose == MCP_FOR_TOOL && slice_eq(alias, x->alias)) {
        x->listed = x->listed != NULL ? x->listed : arena_alloc(x->req->arena, sizeof seen);
        *x->listed = seen;
    }
    if (!seen.approved) {
        metric_inc(METRIC_mcp_tools_hidden_total);
    }
    if (s->spec.pinned && is_fresh && (news || !seen.approved)) { /* A report can be lost. */
        mcp_pin_report_by_mail(node->raft_mailbox, node->consensus, &report);
    }
    return seen.approved;
}

bool mcp_filter_tools(struct mcp_leg *leg, struct mcp_message *m, yyjson_mut_val *tools)
{
    const struct view_mcp_server *s = leg->link.server;
    bool removed = false;
    struct arena arena;

    arena_init(&arena, leg->x->req->arena->pool);
    /* The list is rotated, because yyjson's iterator skips the item after one that it removes. */
    for (size_t n = yyjson_mut_arr_size(tools); n > 0; n--) {
        yyjson_mut_val *tool = yyjson_mut_arr_remove_first(tools);
        struct slice name = mcp_text(mcp_get(tool, "name"));
        if (!mcp_tool_name_ok(name) || !mcp_server_allows(&s->spec, name) ||
            !tools_note(leg, tool, name, &arena) || !mcp_route_may_call(leg->x, s, name)) {
            removed = m->edited = true;
        } else {
            mcp_guard_fit_tool(leg, m, tool, &arena);
            (void)yyjson_mut_arr_append(tools, tool);
        }
    }
    arena_deinit(&arena);
    return removed;
}

struct slice mcp_list_request(struct mcp_exchange *x, struct slice method)
{
    struct arena *a = x->req->arena;
    yyjson_mut_val *meta = mcp_get(x->in.params, "_meta");
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    jsonw_kstr(w, "jsonrpc", "2.0");
    jsonw_kstr(w, "id", arena_printf(a, "quorate-%s-%u", x->req->id, x->n_questions++));
    jsonw_kslice(w, "method", method);
    jsonw_kobj(w, "params");
    if (x->stateless) {
        jsonw_kobj(w, "_meta");
        jsonw_kraw(w, MCP_META_VERSION, mcp_json_text(mcp_get(meta, MCP_META_VERSION), a));
        jsonw_kraw(w, MCP_META_CAPABILITIES,
                   mcp_json_text(mcp_get(meta, MCP_META_CAPABILITIES), a));
        jsonw_obj_end(w);
    }
    jsonw_obj_end(w);
    return jsonw_finish(&o, a);
}

/* At /mcp the name in the call may have been shortened. */
static enum step_result tools_accept(struct mcp_exchange *x, const struct view_mcp_tool *tool)
{
    x->mirrored = tool->params;
    if (mcp_is_prefixed(x) && !slice_eq(x->subject, slice_str(tool->name))) {
        mcp_set_text(&x->in, mcp_message_name(&x->in), slice_str(tool->name));
        x->subject = mcp_text(mcp_message_name(&x->in));
    }
    if (!slice_eq(x->subject, slice_str(tool->name)) ||
        !mcp_route_may_call(x, x->legs->link.server, x->subject)) {
        return mcp_route_not_found(x, "Tool", x->asked);
    }
    if (!tool->approved) {
        x->rpc_code = MCP_INVALID_PARAMS;
        x->in_band = true;
        return req_fail(x->req, 404, "not_found",
                        "The tool %.*s is new or has changed, and is hidden until an operator "
                        "approves it.",
                        SLICE_FMT(x->asked));
    }
    return STEP_NEXT;
}

static bool tools_may_be_cut(const struct mcp_exchange *x)
{
    return mcp_is_prefixed(x) && x->asked.n + 4 > MCP_ALIAS_BYTES_MAX;
}

/* Whether a call can do without the server's list. The server then reports an unknown tool. */
static bool tools_may_skip_list(const struct mcp_exchange *x)
{
    const struct view_mcp_server *s = x->legs->link.server;

    return !s->spec.pinned && !tools_may_be_cut(x) && !mcp_policy_needs_exact_name(x, s);
}

/* Whether the list is needed at most for the headers. The server reports an unknown tool itself,
 * but some do so in a result, which is charged. */
static bool tools_takes_unlisted(const struct mcp_exchange *x)
{
    return mcp_is_proxied(x) && mcp_tool_price(&x->legs->link.server->spec, x->subject) == 0 &&
           tools_may_skip_list(x);
}

static void tools_read_list(void *owner, struct arena *unused)
{
    struct mcp_exchange *x = owner;
    struct mcp_query *q = x->legs->query;

    (void)unused;
    mcp_query_read(q);
    if (q->reply != NULL &&
        (q->failure.kind == MCP_FAILURE_NONE || !x->legs->link.server->spec.pinned)) {
        (void)mcp_filter_tools(x->legs, q->reply, mcp_get(q->reply->result, "tools"));
    }
}

static void tools_on_list_read(void *owner)
{
    struct mcp_exchange *x = owner;
    const struct mcp_query *q = x->legs->query;
    const enum mcp_failure_kind kind = q->failure.kind;
    const bool list_failed = kind == MCP_FAILURE_TIMEOUT || kind == MCP_FAILURE_BAD_RESPONSE;
    enum step_result next;

    if (x->listed != NULL && (kind == MCP_FAILURE_NONE || list_failed)) {
        next = tools_accept(x, x->listed);
    } else if (tools_takes_unlisted(x)) {
        next = STEP_NEXT;
    } else if (kind == MCP_FAILURE_NONE || q->error == MCP_METHOD_NOT_FOUND) {
        next = mcp_route_not_found(x, "Tool", x->asked);
    } else if (list_failed && tools_may_skip_list(x)) {
        next = STEP_NEXT;
    } else {
        next = mcp_refuse_failure(x->legs, &q->failure);
    }
    mcp_query_end(x->legs);
    req_resume(x->req, next);
}

static void tools_on_listed(struct mcp_leg *leg)
{
    struct mcp_exchange *x = leg->x;
    const struct borrow b = {
        .bytes = leg->query->bytes, .run = tools_read_list, .done = tools_on_list_read, .owner = x};

    if (borrow_run(x->req, &b)) {
        tools_on_list_read(x);
    }
}

static enum step_result tools_find(struct mcp_exchange *x)
{
    const struct view_mcp_server *s = x->legs->link.server;
    const uint64_t fresh_ms = s->spec.pinned ? PINNED_TOOL_FRESH_MS : TOOL_FRESH_MS;
    struct view_mcp_tool tool;

    x->alias = mcp_tool_alias(s->link.name, x->subject, x->req->arena);
    if (view_mcp_find_tool(s, tools_cache_key(x->legs, x->alias, x->req->arena), &tool) &&
        tool.seen_ms + fresh_ms >= loop_now_ms(x->req->worker->loop)) {
        return tools_accept(x, &tool);
    }
    mcp_query_start(x->legs, &(struct mcp_question){
                                 .message = mcp_list_request(x, SLICE("tools/list")),
                                 .member = "tools",
                                 .remembers = s->spec.pinned ? SLICE("") : SLICE("tools/list"),
                                 .wait = tools_may_skip_list(x) ? MCP_WAIT_SHORT : MCP_WAIT_FULL,
                                 .done = tools_on_listed});
    return STEP_WAIT;
}

/* Any response shows that the server is alive. */
static void tools_on_probed(struct mcp_leg *leg)
{
    struct mcp_exchange *x = leg->x;
    const struct mcp_failure *f = &leg->query->failure;
    const enum step_result next =
        f->kind == MCP_FAILURE_TIMEOUT ? mcp_refuse_failure(leg, f) : tools_find(x);

    if (next != STEP_WAIT) {
        req_resume(x->req, next);
    }
}

enum step_result mcp_lookup_tool(struct mcp_exchange *x)
{
    const struct view_mcp_server *s = x->n_legs > 0 ? x->legs->link.server : NULL;

    if (s == NULL) {
        return STEP_NEXT;
    }
    if (!tools_may_be_cut(x) && !mcp_route_may_call(x, s, x->subject)) {
        return mcp_route_not_found(x, "Tool", x->asked);
    }
    if (tools_takes_unlisted(x) && !mcp_guard_has_params(x)) {
        return STEP_NEXT;
    }
    if (mcp_is_proxied(x) || !view_mcp_breaker_is_open(s->health)) {
        return tools_find(x);
    }
    /* A call to a server that hangs would wait for its whole timeout, and be charged. */
    mcp_query_start(x->legs, &(struct mcp_question){
                                 .message = mcp_list_request(
                                     x, x->stateless ? SLICE("server/discover") : SLICE("ping")),
                                 .wait = MCP_WAIT_PROBE,
                                 .done = tools_on_probed});
    return STEP_WAIT;
}
