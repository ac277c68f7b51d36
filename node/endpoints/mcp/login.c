/* What a client sees of a server at which its user has yet to log in: a tool in place of the
 * server's own, and the link in the form that the client can show. */
#include "node/endpoints/mcp/link.h"
#include "node/endpoints/mcp/mcp_i.h"

#define TOOLS_CHANGED        \
    "event: message\ndata: " \
    "{\"jsonrpc\":\"2.0\",\"method\":\"notifications/tools/list_changed\"}\n\n"
#define LOGIN_SCHEMA                                                                          \
    "{\"type\":\"object\",\"properties\":{\"as_text\":{\"type\":\"boolean\",\"description\":" \
    "\"Returns the link as text. Set it if the client could not show or open the link.\"}}}"

struct mcp_user *mcp_login_user(struct mcp_exchange *x, const struct view_mcp_server *s)
{
    struct req *r = x->req;
    struct mcp_user user = {
        .host = r->worker->mcp_host, .view = r->view, .id.server = s->link.name, .arena = r->arena};

    return s->spec.user_oauth.enabled && mcp_link_user(r, &user.id)
               ? arena_dup(r->arena, &user, sizeof user)
               : NULL;
}

void mcp_login_read_message(struct mcp_exchange *x)
{
    yyjson_mut_val *params = x->in.params, *responses = mcp_get(params, "inputResponses");
    yyjson_mut_val *capabilities = x->stateless
                                       ? mcp_get(mcp_get(params, "_meta"), MCP_META_CAPABILITIES)
                                       : mcp_get(params, "capabilities");

    if (x->stateless || x->purpose == MCP_FOR_INITIALIZE) {
        x->session.opens_urls = mcp_get(mcp_get(capabilities, "elicitation"), "url") != NULL;
    }
    if (x->n_legs != 1 || x->legs->link.user == NULL) {
        return;
    }
    x->logs_in = x->purpose == MCP_FOR_TOOL && slice_eq(x->subject, SLICE(MCP_LOGIN_TOOL));
    x->has_seen_link = mcp_get(responses, MCP_LOGIN_TOOL) != NULL;
    /* Without a terminal, Claude Code announces the capability, but shows the link to nobody. */
    if (x->logs_in && yyjson_mut_is_true(mcp_get(mcp_get(params, "arguments"), "as_text"))) {
        x->session.opens_urls = false;
    }
    if (x->has_seen_link) {
        mcp_remove(&x->in, params, "inputResponses");
    }
}

/* --- the link --- */

static void login_write_elicitation(struct mcp_leg *leg, const char *url, struct jsonw *w)
{
    struct req *r = leg->x->req;

    jsonw_obj(w);
    jsonw_kstr(w, "mode", "url");
    if (!leg->x->stateless) {
        jsonw_kstr(w, "elicitationId", r->id);
    }
    jsonw_kstr(w, "url", url);
    jsonw_kstr(w, "message",
               arena_printf(r->arena, "Log in to %.*s with your own account.",
                            SLICE_FMT(mcp_leg_name(leg))));
    jsonw_obj_end(w);
}

/* The client would repeat a call that is under way without its state, and one that has already
 * shown the link without end. */
static bool login_may_ask(const struct mcp_exchange *x)
{
    return x->stateless && x->session.opens_urls && !x->has_seen_link &&
           mcp_get(x->in.params, "requestState") == NULL &&
           mcp_get(x->in.params, "inputResponses") == NULL &&
           (x->purpose == MCP_FOR_TOOL || slice_eq(x->in.method, SLICE("prompts/get")) ||
            slice_eq(x->in.method, SLICE("resources/read")));
}

static enum step_result login_ask(struct mcp_leg *leg, const char *url)
{
    struct mcp_exchange *x = leg->x;
    struct jsonw w;
    struct buf out;

    (void)slice_copy_str(SLICE("login_required"), x->req->record->code,
                         sizeof x->req->record->code);
    mcp_result_begin_as(x, "input_required", &w, &out);
    jsonw_key(&w, "inputRequests");
    jsonw_obj(&w);
    jsonw_key(&w, MCP_LOGIN_TOOL);
    jsonw_obj(&w);
    jsonw_kstr(&w, "method", "elicitation/create");
    jsonw_key(&w, "params");
    login_write_elicitation(leg, url, &w);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    return mcp_result_send(x, &w);
}

enum step_result mcp_login_require(struct mcp_leg *leg)
{
    struct mcp_exchange *x = leg->x;
    struct req *r = x->req;
    const char *url = mcp_link_url(r, &leg->link.user->id);
    struct jsonw w;
    struct buf data;

    if (login_may_ask(x)) {
        return login_ask(leg, url);
    }
    buf_init(&data, MCP_MESSAGE_BYTES_MAX);
    jsonw_init(&w, &data);
    jsonw_obj(&w);
    jsonw_kstr(&w, "url", url);
    if (x->session.opens_urls && !x->stateless) {
        x->rpc_code = MCP_URL_REQUIRED;
        jsonw_key(&w, "elicitations");
        jsonw_arr(&w);
        login_write_elicitation(leg, url, &w);
        jsonw_arr_end(&w);
    }
    x->rpc_data = arena_strdup(r->arena, slice_of(data.p + 1, data.n - 1)); /* Only the members. */
    buf_deinit(&data);
    x->in_band = true; /* After a 403, a client would begin a login at the gateway. */
    (void)req_fail(r, 403, "login_required", "The user has not logged in to the MCP server %.*s.",
                   SLICE_FMT(mcp_leg_name(leg)));
    record_why(r->record, "%s", r->error.message);
    r->error.logged = true;
    r->error.message =
        arena_printf(r->arena, "%s Ask them to open this link, and then repeat the call: %s",
                     r->error.message, url);
    return STEP_REFUSED;
}

/* --- the tool --- */

void mcp_login_write_tool(struct mcp_leg *leg, struct jsonw *w)
{
    struct arena *a = leg->x->req->arena;
    const struct slice name = SLICE(MCP_LOGIN_TOOL);

    jsonw_obj(w);
    jsonw_kslice(w, "name", mcp_is_prefixed(leg->x) ? mcp_join(mcp_leg_name(leg), name, a) : name);
    jsonw_kstr(w, "description",
               arena_printf(a,
                            "The tools of %.*s are hidden until the user logs in there. Call this "
                            "to get the link for the user, and again after they have logged in.",
                            SLICE_FMT(mcp_leg_name(leg))));
    jsonw_key(w, "inputSchema");
    jsonw_raw(w, SLICE(LOGIN_SCHEMA));
    jsonw_key(w, "annotations");
    jsonw_raw(w, SLICE("{\"readOnlyHint\":true}"));
    jsonw_obj_end(w);
}

static enum step_result login_confirm(struct mcp_exchange *x)
{
    struct jsonw w;
    struct buf out;

    if (!x->buffered) {
        mcp_stream_send(x, SLICE(TOOLS_CHANGED));
    }
    mcp_result_begin(x, &w, &out);
    jsonw_key(&w, "content");
    jsonw_arr(&w);
    jsonw_obj(&w);
    jsonw_kstr(&w, "type", "text");
    jsonw_kstr(&w, "text",
               arena_printf(x->req->arena,
                            "The user is logged in to %.*s. If its tools do not appear, ask the "
                            "user to reconnect to the gateway.",
                            SLICE_FMT(mcp_leg_name(x->legs))));
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    return mcp_result_send(x, &w);
}

static void login_on_listed(struct mcp_leg *leg)
{
    const struct mcp_query *q = leg->query;

    req_resume(leg->x->req, q->reply != NULL || q->error == MCP_METHOD_NOT_FOUND
                                ? login_confirm(leg->x)
                                : mcp_refuse_failure(leg, &q->failure));
}

/* Only the server can tell whether it accepts the login, and whether it needs a new session. */
enum step_result mcp_login_call_tool(struct mcp_exchange *x)
{
    mcp_query_start(x->legs,
                    &(struct mcp_question){.message = mcp_list_request(x, SLICE("tools/list")),
                                           .wait = MCP_WAIT_FULL,
                                           .done = login_on_listed});
    return STEP_WAIT;
}
