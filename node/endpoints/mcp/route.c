/* Decides where a client's message goes, and whether the caller may send it there. */
#include "base/text/split.h"
#include "node/endpoints/mcp/policy.h"

#define RELATED_TASK "io.modelcontextprotocol/related-task"

enum route_era { ERA_BOTH, ERA_SESSIONS, ERA_STATELESS };

static const struct {
    const char *name;
    enum mcp_purpose purpose;
    enum route_era era;
    const char *member;
} route_methods[] = {
    {"tools/call", MCP_FOR_TOOL, ERA_BOTH, NULL},
    {"initialize", MCP_FOR_INITIALIZE, ERA_SESSIONS, NULL},
    {"server/discover", MCP_FOR_DISCOVER, ERA_STATELESS, NULL},
    {"ping", MCP_FOR_PING, ERA_SESSIONS, NULL},
    {"logging/setLevel", MCP_FOR_EVERYONE, ERA_SESSIONS, NULL},
    {"tools/list", MCP_FOR_LIST, ERA_BOTH, "tools"},
    {"prompts/list", MCP_FOR_LIST, ERA_BOTH, "prompts"},
    {"resources/list", MCP_FOR_LIST, ERA_BOTH, "resources"},
    {"resources/templates/list", MCP_FOR_LIST, ERA_BOTH, "resourceTemplates"},
    {"subscriptions/listen", MCP_FOR_LISTEN, ERA_STATELESS, NULL},
    {"prompts/get", MCP_FOR_CONTENT, ERA_BOTH, NULL},
    {"resources/read", MCP_FOR_CONTENT, ERA_BOTH, NULL},
    {"resources/subscribe", MCP_FOR_CONTENT, ERA_SESSIONS, NULL},
    {"resources/unsubscribe", MCP_FOR_CONTENT, ERA_SESSIONS, NULL},
    {"completion/complete", MCP_FOR_CONTENT, ERA_BOTH, NULL},
    {"tasks/get", MCP_FOR_TASK, ERA_BOTH, NULL},
    {"tasks/update", MCP_FOR_TASK, ERA_BOTH, NULL},
    {"tasks/result", MCP_FOR_TASK, ERA_BOTH, NULL},
    {"tasks/cancel", MCP_FOR_TASK, ERA_BOTH, NULL},
};

static enum step_result route_unknown_method(struct mcp_exchange *x)
{
    return mcp_refuse(x, x->stateless ? 404 : 200, MCP_METHOD_NOT_FOUND, "Method %.*s not found.",
                      SLICE_FMT(x->in.method));
}

/* What the caller may not use gets the same error as what does not exist. */
enum step_result mcp_route_not_found(struct mcp_exchange *x, const char *what, struct slice name)
{
    x->rpc_code = MCP_INVALID_PARAMS;
    x->in_band = true;
    return req_fail(x->req, 404, "not_found", "%s %.*s not found, or not available to this key.",
                    what, name.n < 200 ? (int)name.n : 200, name.p);
}

static void route_classify(struct mcp_exchange *x)
{
    if (mcp_is_get(x)) {
        x->purpose = MCP_FOR_LISTEN;
    } else if (x->in.kind == MCP_RESPONSE) {
        x->purpose = MCP_FOR_REPLY;
    } else {
        x->purpose = x->in.kind == MCP_REQUEST ? MCP_FOR_UNKNOWN : MCP_FOR_EVERYONE;
    }
    for (size_t i = 0; x->purpose == MCP_FOR_UNKNOWN && i < ARRAY_LEN(route_methods); i++) {
        const enum route_era other = x->stateless ? ERA_SESSIONS : ERA_STATELESS;
        if (slice_eq(x->in.method, slice_str(route_methods[i].name)) &&
            (mcp_is_proxied(x) || route_methods[i].era != other)) {
            x->purpose = route_methods[i].purpose;
            x->member = route_methods[i].member;
        }
    }
}

/* --- sessions and legs --- */

static enum mcp_access route_access(const struct mcp_exchange *x, struct slice server,
                                    struct slice tool)
{
    return mcp_is_prefixed(x) || slice_eq(server, x->endpoint)
               ? mcp_policy_access(x, x->req->view, x->req->caller.key, server, tool)
               : MCP_ACCESS_NONE;
}

enum mcp_access mcp_route_access(const struct mcp_exchange *x, struct slice server)
{
    return route_access(x, server, SLICE(""));
}

bool mcp_route_leg(struct mcp_exchange *x, struct slice name, struct mcp_leg *ret)
{
    const struct req *r = x->req;
    const struct view_mcp_server *server = view_mcp_find(r->view, name);
    const enum mcp_access access =
        server != NULL ? route_access(x, name, SLICE("")) : MCP_ACCESS_NONE;

    if (access == MCP_ACCESS_NONE) {
        return false;
    }
    *ret = (struct mcp_leg){.x = x,
                            .link = {.loop = r->worker->loop,
                                     .upstream = r->worker->upstream,
                                     .server = server,
                                     .user = mcp_login_user(x, server),
                                     .host = r->worker->mcp_host,
                                     .view = r->view},
                            .access = access};
    mcp_policy_introduce(x, &ret->link);
    return mcp_session_bind(x, &ret->link);
}

static bool route_to_one(struct mcp_exchange *x, struct slice name)
{
    x->legs = arena_alloc(x->req->arena, sizeof *x->legs);
    x->n_legs = mcp_route_leg(x, name, x->legs);
    return x->n_legs == 1;
}

static enum step_result route_to_all(struct mcp_exchange *x, enum mcp_access least)
{
    const struct view_mcp_server *s;
    struct mcp_leg leg;
    size_t n = 0;

    for (size_t at = 0; (s = view_mcp_next(x->req->view, &at)) != NULL;) {
        n += route_access(x, s->link.name, SLICE("")) >= least;
    }
    if (n > MCP_SERVERS_MAX) {
        return req_fail(x->req, 400, "invalid_request",
                        "This key may use more than %d MCP servers, which is the most that /mcp "
                        "joins. Use /mcp/NAME, or narrow the key's tools.",
                        MCP_SERVERS_MAX);
    }
    x->legs = arena_alloc(x->req->arena, (n + 1) * sizeof *x->legs);
    x->n_legs = 0;
    for (size_t at = 0; (s = view_mcp_next(x->req->view, &at)) != NULL;) {
        if (mcp_route_access(x, s->link.name) >= least && mcp_route_leg(x, s->link.name, &leg)) {
            x->legs[x->n_legs++] = leg;
        }
    }
    x->with_own = route_access(x, SLICE(MCP_OWN_SERVER), SLICE("")) >= least;
    return STEP_NEXT;
}

/* --- one server --- */

/* Takes the server off a name or URI of the message. */
static bool route_unprefix(struct mcp_exchange *x, yyjson_mut_val *v, bool is_uri,
                           struct slice *ret_server)
{
    struct slice rest;

    *ret_server = x->endpoint;
    if (!mcp_is_prefixed(x)) {
        return true;
    }
    if (is_uri ? !mcp_split_uri(mcp_text(v), ret_server, &rest, x->req->arena)
               : !mcp_split(mcp_text(v), ret_server, &rest)) {
        return false;
    }
    mcp_set_text(&x->in, v, rest);
    return true;
}

bool mcp_route_may_call(const struct mcp_exchange *x, const struct view_mcp_server *s,
                        struct slice tool)
{
    return route_access(x, s->link.name, tool) != MCP_ACCESS_NONE &&
           mcp_server_allows(&s->spec, tool);
}

static enum step_result route_finish(struct mcp_exchange *x);

static enum step_result route_on_tool_located(struct mcp_exchange *x, struct slice server)
{
    if (server.n == 0 || !route_to_one(x, server)) {
        return mcp_route_not_found(x, "Tool", x->asked);
    }
    x->subject = x->asked;
    return route_finish(x);
}

static enum step_result route_on_resource_located(struct mcp_exchange *x, struct slice server)
{
    return server.n > 0 && route_to_one(x, server) ? route_finish(x)
                                                   : mcp_route_not_found(x, "Resource", x->asked);
}

/* Whether @uri is as its server has it. An app's page looks like a joined one. */
static bool route_is_plain_uri(const struct mcp_exchange *x, struct slice uri)
{
    struct slice server, rest;

    return uri.n > 0 &&
           (!mcp_split_uri(uri, &server, &rest, x->req->arena) ||
            (slice_starts(uri, SLICE("ui:")) && (view_mcp_find(x->req->view, server) == NULL ||
                                                 mcp_route_access(x, server) == MCP_ACCESS_NONE)));
}

static enum step_result route_tool(struct mcp_exchange *x)
{
    yyjson_mut_val *name = mcp_message_name(&x->in);
    struct slice asked = mcp_text(name), server;

    if (name == NULL) {
        return mcp_refuse(x, 200, MCP_INVALID_PARAMS, "params.name: expected a tool's name.");
    }
    x->asked = asked;
    if (!route_unprefix(x, name, false, &server)) {
        return route_to_all(x, MCP_ACCESS_TOOLS) == STEP_NEXT ? mcp_locate(x, route_on_tool_located)
                                                              : STEP_REFUSED;
    }
    if (!mcp_tool_name_ok(mcp_text(name))) {
        return mcp_route_not_found(x, "Tool", asked);
    }
    x->subject = mcp_text(name);
    if (slice_eq(server, SLICE(MCP_OWN_SERVER)) ? !mcp_own_has_tool(x, x->subject)
                                                : !route_to_one(x, server)) {
        return mcp_route_not_found(x, "Tool", asked);
    }
    return STEP_NEXT;
}

static enum step_result route_content(struct mcp_exchange *x)
{
    yyjson_mut_val *holder = slice_eq(x->in.method, SLICE("completion/complete"))
                                 ? mcp_get(x->in.params, "ref")
                                 : x->in.params;
    const bool is_uri = slice_starts(x->in.method, SLICE("resources/")) ||
                        yyjson_mut_equals_str(mcp_get(holder, "type"), "ref/resource");
    yyjson_mut_val *name = mcp_get(holder, is_uri ? "uri" : "name");
    struct slice asked = mcp_text(name), server;

    x->asked = asked;
    if (mcp_is_prefixed(x) && slice_eq(x->in.method, SLICE("resources/read")) &&
        route_is_plain_uri(x, asked)) {
        return route_to_all(x, MCP_ACCESS_ALL) == STEP_NEXT
                   ? mcp_locate(x, route_on_resource_located)
                   : STEP_REFUSED;
    }
    if (!route_unprefix(x, name, is_uri, &server) || !route_to_one(x, server) ||
        x->legs->access != MCP_ACCESS_ALL) {
        return mcp_route_not_found(x, is_uri ? "Resource" : "Prompt", asked);
    }
    return STEP_NEXT;
}

/* The grant may have been withdrawn since @h was issued. */
static bool route_to_earlier_call(struct mcp_exchange *x, const struct mcp_handle *h)
{
    return route_to_one(x, h->server) && route_access(x, h->server, h->subject) != MCP_ACCESS_NONE;
}

static enum step_result route_task(struct mcp_exchange *x)
{
    yyjson_mut_val *id = mcp_message_name(&x->in);
    struct slice asked = mcp_text(id);
    struct mcp_handle task;

    if (!mcp_edit_open(x, MCP_HANDLE_TASK, id, &task) || task.subject.n == 0 ||
        !route_to_earlier_call(x, &task)) {
        return mcp_route_not_found(x, "Task", asked);
    }
    x->subject = task.subject; /* Its result passes the guardrails of the tool. */
    return STEP_NEXT;
}

static bool route_take_generation(struct slice *id, uint64_t *ret)
{
    struct slice digits;

    if (!slice_starts(*id, SLICE("@"))) {
        return true;
    }
    digits = split_next(id, ':');
    return scan_u64(slice_of(digits.p + 1, digits.n - 1), UINT64_MAX, ret) == 0;
}

/* At /mcp the id of a server's request is "SERVER__" and the JSON of its own id. Between them is
 * "@GENERATION:" if the cluster stores the server's session. */
static enum step_result route_reply(struct mcp_exchange *x)
{
    struct slice server = x->endpoint, own;
    uint64_t generation = 0;
    yyjson_doc *doc = NULL;
    bool ok = true;

    if (mcp_is_prefixed(x)) {
        ok = mcp_split(mcp_text(x->in.id), &server, &own) &&
             route_take_generation(&own, &generation) &&
             json_parse_raw_numbers(own, &doc, NULL) == 0 &&
             !yyjson_is_ctn(yyjson_doc_get_root(doc));
    }
    if (ok && doc != NULL) {
        mcp_set(&x->in, x->in.id, yyjson_val_mut_copy(x->in.doc, yyjson_doc_get_root(doc)));
    }
    yyjson_doc_free(doc);
    if (!ok || !route_to_one(x, server)) {
        return mcp_refuse(x, 400, MCP_INVALID_REQUEST,
                          "No server has sent a request with this id.");
    }
    mcp_session_pin(&x->legs->link, generation);
    return STEP_NEXT;
}

/* The server gets back its own values in place of the handles that the client was given. */
static enum step_result route_open_handles(struct mcp_exchange *x)
{
    yyjson_mut_val *body = x->in.result != NULL ? x->in.result : x->in.params;
    yyjson_mut_val *task = mcp_get(mcp_get(mcp_get(body, "_meta"), RELATED_TASK), "taskId");
    yyjson_mut_val *state = mcp_get(x->in.params, "requestState");
    struct mcp_handle h;

    if (state != NULL && !yyjson_mut_is_null(state) &&
        (!mcp_edit_open(x, MCP_HANDLE_STATE, state, &h) || x->n_legs == 0 ||
         !slice_eq(h.server, mcp_leg_name(x->legs)))) {
        return mcp_refuse(x, 200, MCP_INVALID_PARAMS,
                          "params.requestState was not issued to this caller by this server.");
    }
    /* In a response, it can also be a task that the client runs for the server. */
    if (task != NULL && !mcp_edit_open(x, MCP_HANDLE_TASK, task, &h) &&
        x->purpose != MCP_FOR_REPLY) {
        return mcp_route_not_found(x, "Task", mcp_text(task));
    }
    return STEP_NEXT;
}

static bool route_open_event(struct mcp_exchange *x, struct slice id, struct mcp_handle *ret,
                             uint64_t *ret_generation)
{
    if (mcp_handle_open(&x->sealer, MCP_HANDLE_CALL_EVENT, id, x->req->arena, ret)) {
        (void)scan_u64(split_next(&ret->value, '\n'), UINT64_MAX, ret_generation);
        x->call_id = split_next(&ret->value, '\n');
        return true;
    }
    return mcp_handle_open(&x->sealer, MCP_HANDLE_EVENT, id, x->req->arena, ret);
}

/* An event of a call's stream resumes only that. One of the standing stream reopens all. */
static enum step_result route_listen(struct mcp_exchange *x)
{
    struct req *r = x->req;
    struct slice last = headers_get(&exchange_request(r->exchange)->headers, "last-event-id");
    struct mcp_handle event = {.subject = SLICE("")};
    uint64_t generation = 0;

    if (mcp_is_get(x) && last.n > 0 &&
        (!route_open_event(x, last, &event, &generation) ||
         (event.subject.n > 0 && !route_to_earlier_call(x, &event)))) {
        return mcp_refuse(x, 400, MCP_INVALID_REQUEST, "Last-Event-ID is not known.");
    }
    x->subject = event.subject;
    x->redacted = event.redacted;
    if (event.subject.n > 0) {
        mcp_session_pin(&x->legs->link, generation);
    }
    if (event.subject.n == 0 && route_to_all(x, MCP_ACCESS_TOOLS) != STEP_NEXT) {
        return STEP_REFUSED;
    }
    for (size_t i = 0; i < x->n_legs; i++) {
        if (slice_eq(mcp_leg_name(&x->legs[i]), event.server)) {
            x->legs[i].last_event = event.value;
        }
    }
    return STEP_NEXT;
}

/* An unknown method about tools or tasks would escape their grants, prices and owners. For example,
 * tasks/list would show the tasks of other callers. */
static bool route_is_governed(struct slice method)
{
    const struct slice family = slice_of(method.p, slice_find(method, '/'));

    return slice_ieq(family, SLICE("tools")) || slice_ieq(family, SLICE("tasks"));
}

static enum step_result route_by_purpose(struct mcp_exchange *x)
{
    switch (x->purpose) {
    case MCP_FOR_TOOL:
        return route_tool(x);
    case MCP_FOR_CONTENT:
        return route_content(x);
    case MCP_FOR_TASK:
        return route_task(x);
    case MCP_FOR_REPLY:
        return route_reply(x);
    case MCP_FOR_LISTEN:
        return route_listen(x);
    case MCP_FOR_UNKNOWN:
        return mcp_is_proxied(x) && !route_is_governed(x->in.method) &&
                       route_to_one(x, x->endpoint) && x->legs->access == MCP_ACCESS_ALL
                   ? STEP_NEXT
                   : route_unknown_method(x);
    case MCP_FOR_LIST:
        return route_to_all(x, strcmp(x->member, "tools") == 0 ? MCP_ACCESS_TOOLS : MCP_ACCESS_ALL);
    case MCP_FOR_INITIALIZE:
    case MCP_FOR_DISCOVER:
    case MCP_FOR_PING:
    case MCP_FOR_EVERYONE:
        break;
    }
    return route_to_all(x, MCP_ACCESS_TOOLS);
}

static enum step_result route_finish(struct mcp_exchange *x)
{
    mcp_login_read_message(x);
    return x->purpose >= MCP_FOR_TOOL ? route_open_handles(x) : STEP_NEXT;
}

enum step_result mcp_route(struct mcp_exchange *x)
{
    struct req *r = x->req;
    enum step_result result;

    if (!mcp_is_prefixed(x) &&
        (route_access(x, x->endpoint, SLICE("")) == MCP_ACCESS_NONE ||
         (mcp_is_proxied(x) && view_mcp_find(r->view, x->endpoint) == NULL))) {
        return req_fail(r, 404, "not_found",
                        "MCP server %.*s not found, or not among the tools of this key.",
                        SLICE_FMT(x->endpoint));
    }
    if (x->stateless && x->http != METHOD_POST) {
        (void)req_fail(r, 405, "invalid_request", "This protocol version only uses POST.");
        r->error.allow = "POST";
        return STEP_REFUSED;
    }
    /* Without an id, a tools/call would escape every check. */
    if (x->in.kind == MCP_NOTIFICATION && !slice_starts(x->in.method, SLICE("notifications/"))) {
        return mcp_refuse(x, 400, MCP_INVALID_REQUEST, "The request %.*s has no id.",
                          SLICE_FMT(x->in.method));
    }
    route_classify(x);
    x->subject = x->purpose >= MCP_FOR_TOOL ? x->in.method : SLICE("");
    result = mcp_session_resume(x) == STEP_NEXT ? route_by_purpose(x) : STEP_REFUSED;
    return result == STEP_NEXT && x->locate == NULL ? route_finish(x) : result;
}
