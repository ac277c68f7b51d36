/* What goes to the client: documents, events, errors and session ids. */
#include <stdarg.h>
#include <stdio.h>

#include "base/jsonw.h"
#include "node/endpoints/mcp/policy.h"

#define ERROR_BYTES_MAX (MCP_MESSAGE_BYTES_MAX + 4096)

static void respond_headers(struct mcp_exchange *x, struct headers *h)
{
    headers_init(h, x->req->arena);
    if (x->new_session.n > 0) {
        headers_add_static(h, SLICE("mcp-session-id"), x->new_session);
    }
    if (x->retry_after.n > 0) {
        headers_add_static(h, SLICE("retry-after"), x->retry_after);
    }
}

/* --- streams --- */

void mcp_stream_open(struct mcp_exchange *x)
{
    struct req *r = x->req;
    struct headers h;

    if (r->head_sent) {
        return;
    }
    respond_headers(x, &h);
    headers_add_static(&h, SLICE("content-type"), SLICE("text/event-stream"));
    headers_add_static(&h, SLICE("cache-control"), SLICE("no-cache"));
    headers_add_static(&h, SLICE("x-accel-buffering"), SLICE("no"));
    req_response_headers(r, &h);
    r->head_sent = r->record->stream = true;
    r->record->status = 200;
    x->output_ms = loop_now_ms(r->worker->loop);
    exchange_respond(r->exchange, 200, &h, -1);
}

void mcp_stream_take(struct mcp_exchange *x, struct chunkq *bytes)
{
    mcp_stream_open(x);
    x->blocked = !exchange_send(x->req->exchange, bytes);
    x->output_ms = loop_now_ms(x->req->worker->loop);
}

void mcp_stream_send(struct mcp_exchange *x, struct slice bytes)
{
    struct chunkq q;

    chunkq_init(&q);
    chunkq_add_copy(&q, bytes.p, bytes.n);
    mcp_stream_take(x, &q);
}

/* --- the last message --- */

static enum step_result respond_take(struct mcp_exchange *x, int status, struct headers *h,
                                     struct chunkq *json)
{
    struct req *r = x->req;
    const bool as_event = r->head_sent && json->n_bytes > 0;
    struct chunkq body;

    chunkq_init(&body);
    if (as_event) {
        chunkq_add_copy(&body, "event: message\ndata: ", sizeof "event: message\ndata: " - 1);
    }
    if (json->n_bytes > 0) {
        headers_add_static(h, SLICE("content-type"), SLICE("application/json"));
        chunkq_move(&body, json);
    }
    if (as_event) {
        chunkq_add_copy(&body, "\n\n", 2);
    }
    if (r->record->attempts > 0) {
        req_cost_headers(r, h);
    }
    (void)req_respond(r, r->head_sent ? 200 : status, h, &body);
    chunkq_deinit(&body);
    return STEP_RESPONDED;
}

static enum step_result respond_with(struct mcp_exchange *x, int status, struct headers *h,
                                     struct slice json)
{
    struct chunkq q;

    chunkq_init(&q);
    chunkq_add_copy(&q, json.p, json.n);
    return respond_take(x, status, h, &q);
}

enum step_result mcp_respond(struct mcp_exchange *x, int status, struct slice json)
{
    struct headers h;

    respond_headers(x, &h);
    return respond_with(x, status, &h, json);
}

enum step_result mcp_respond_error(struct mcp_exchange *x, int status, int code, const char *text)
{
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    jsonw_kstr(w, "jsonrpc", "2.0");
    jsonw_kraw(w, "id", x->id);
    jsonw_kobj(w, "error");
    jsonw_ki64(w, "code", code);
    jsonw_kstr(w, "message", text);
    jsonw_obj_end(w);
    return mcp_respond(x, status, jsonw_finish(&o, x->req->arena));
}

enum step_result mcp_respond_take(struct mcp_exchange *x, int status, struct chunkq *json)
{
    struct headers h;

    respond_headers(x, &h);
    return respond_take(x, status, &h, json);
}

void mcp_result_begin_as(const struct mcp_exchange *x, const char *type, struct jsonw *w,
                         struct buf *out)
{
    buf_init(out, MCP_OUTPUT_BYTES_MAX);
    jsonw_init(w, out);
    jsonw_obj(w);
    jsonw_kstr(w, "jsonrpc", "2.0");
    jsonw_key(w, "id");
    jsonw_raw(w, x->id);
    jsonw_key(w, "result");
    jsonw_obj(w);
    if (x->stateless) {
        jsonw_kstr(w, "resultType", type);
    }
    if (x->stateless && (x->purpose == MCP_FOR_LIST || x->purpose == MCP_FOR_DISCOVER)) {
        jsonw_ki64(w, "ttlMs", 0);
        jsonw_kstr(w, "cacheScope", "private");
    }
}

void mcp_result_begin(const struct mcp_exchange *x, struct jsonw *w, struct buf *out)
{
    mcp_result_begin_as(x, "complete", w, out);
}

void mcp_result_end(struct mcp_exchange *x, struct jsonw *w)
{
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    chunkq_add_copy(&x->out, w->out->p, w->out->full ? 0 : w->out->n);
    buf_deinit(w->out);
}

enum step_result mcp_result_respond(struct mcp_exchange *x)
{
    return chunkq_empty(&x->out)
               ? req_fail(x->req, 502, "upstream_bad_response",
                          "The joined list exceeds 64 MiB. Use /mcp/NAME instead.")
               : mcp_respond_take(x, 200, &x->out);
}

enum step_result mcp_result_send(struct mcp_exchange *x, struct jsonw *w)
{
    mcp_result_end(x, w);
    return mcp_result_respond(x);
}

/* --- errors --- */

enum step_result mcp_refuse(struct mcp_exchange *x, int http, enum mcp_error code, const char *fmt,
                            ...)
{
    char text[512];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    x->rpc_code = code;
    x->in_band = http == 200;
    return req_fail(x->req, http == 200 ? 400 : http, "invalid_request", "%s", text);
}

enum step_result mcp_refuse_session(struct mcp_exchange *x)
{
    return req_fail(x->req, 404, "not_found",
                    "The session is unknown or has ended. Start a new one with initialize.");
}

enum step_result mcp_refuse_failure(struct mcp_leg *leg, const struct mcp_failure *f)
{
    struct mcp_exchange *x = leg->x;
    const char *text = arena_printf(x->req->arena, "The MCP server %.*s failed: %s.",
                                    SLICE_FMT(mcp_leg_name(leg)), f->why);

    if (f->kind == MCP_FAILURE_SESSION || f->kind == MCP_FAILURE_ENDED) {
        return mcp_refuse_session(x);
    }
    if (f->kind == MCP_FAILURE_LOGIN) {
        return mcp_login_require(leg);
    }
    /* Some clients give up a whole session after an HTTP error, and with it the other servers. */
    x->in_band = !mcp_is_proxied(x);
    if (f->kind == MCP_FAILURE_TIMEOUT) {
        return req_fail(x->req, 504, "upstream_timeout", "%s", text);
    }
    return req_fail(x->req, 502,
                    f->kind == MCP_FAILURE_AUTH          ? "upstream_auth"
                    : f->kind == MCP_FAILURE_UNREACHABLE ? "upstream_unreachable"
                                                         : "upstream_bad_response",
                    "%s", text);
}

static void respond_write_error(const struct mcp_exchange *x, struct buf *out)
{
    const struct req_error *e = &x->req->error;
    const char *more = x->rpc_data != NULL ? x->rpc_data : e->extra;
    struct jsonw w;

    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_kstr(&w, "jsonrpc", "2.0");
    jsonw_key(&w, "id");
    jsonw_raw(&w, x->id.n > 0 ? x->id : SLICE("null"));
    jsonw_key(&w, "error");
    jsonw_obj(&w);
    jsonw_ki64(&w, "code", x->rpc_code != 0 ? x->rpc_code : e->http);
    jsonw_kstr(&w, "message", req_error_text(x->req));
    jsonw_key(&w, "data");
    jsonw_obj(&w);
    jsonw_kstr(&w, "code", e->code);
    jsonw_kstr(&w, "request_id", x->req->id);
    if (more != NULL) {
        jsonw_items(&w, slice_str(more));
    }
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
}

/* The model reads the text, and a program the rest. */
static void respond_write_refusal(const struct mcp_exchange *x, const char *text, struct buf *out)
{
    const struct req_error *e = &x->req->error;
    const char *more = x->rpc_data != NULL ? x->rpc_data : e->extra;
    struct jsonw w;

    mcp_result_begin(x, &w, out);
    jsonw_karr(&w, "content");
    jsonw_obj(&w);
    jsonw_kstr(&w, "type", "text");
    jsonw_kstr(&w, "text", text);
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    jsonw_kbool(&w, "isError", true);
    jsonw_kobj(&w, "_meta");
    jsonw_kobj(&w, "quorate/error");
    jsonw_kstr(&w, "code", e->code);
    jsonw_kstr(&w, "request_id", x->req->id);
    if (e->retry_after_s >= 0) {
        jsonw_ki64(&w, "retry_after", e->retry_after_s);
    }
    if (more != NULL) {
        jsonw_items(&w, slice_str(more));
    }
    for (int open = 4; open > 0; open--) {
        jsonw_obj_end(&w);
    }
}

enum error_form {
    ERROR_WITH_STATUS,
    ERROR_IN_BAND, /* A JSON-RPC error with status 200. */
    ERROR_AS_RESULT
};

/* Whether the error concerns one call, and not the protocol, the session or this node. */
static bool respond_is_outcome(const struct mcp_exchange *x)
{
    const struct req_error *e = &x->req->error;

    return x->rpc_code == 0 && x->purpose >= MCP_FOR_TOOL && strcmp(e->code, "not_found") != 0 &&
           strcmp(e->code, "invalid_request") != 0 && strcmp(e->code, "disk_low") != 0;
}

static enum error_form respond_error_form(const struct mcp_exchange *x, const char *answer)
{
    const char *code = x->req->error.code;

    if (x->id.n == 0) {
        return ERROR_WITH_STATUS;
    }
    if (respond_is_outcome(x) && (answer != NULL || mcp_policy_wants_results(x))) {
        return mcp_takes_tool_result(x) ? ERROR_AS_RESULT : ERROR_IN_BAND;
    }
    /* A 403 would send a client to an OAuth login, and the model would never learn the reason. */
    return x->in_band || strcmp(code, "guardrail_blocked") == 0 ||
                   strcmp(code, "argument_not_allowed") == 0
               ? ERROR_IN_BAND
               : ERROR_WITH_STATUS;
}

bool mcp_send_error(struct req *r)
{
    struct mcp_exchange unparsed = {.req = r}, *x = r->ctx != NULL ? r->ctx : &unparsed;
    const struct req_error *e = &r->error;
    const char *answer = guardrails_data_answer(x->guard);
    const enum error_form form = respond_error_form(x, answer);
    struct headers h;
    struct buf body;

    if (e->http == 401) { /* Authentication is the same for all endpoints. */
        return false;
    }
    respond_headers(x, &h);
    if (e->retry_after_s >= 0) {
        headers_add_str(&h, "retry-after", arena_u64(r->arena, (uint64_t)e->retry_after_s));
    }
    if (e->allow != NULL) {
        headers_add_str(&h, "allow", e->allow);
    }
    buf_init(&body, ERROR_BYTES_MAX);
    if (form == ERROR_AS_RESULT && !mcp_is_complete(x)) {
        respond_write_refusal(x, answer != NULL ? answer : req_error_text(x->req), &body);
    } else if (!r->head_sent || (x->id.n > 0 && !mcp_is_complete(x))) {
        respond_write_error(x, &body);
    }
    r->responded = false; /* The close step has set it ahead of this response. */
    (void)respond_with(x, form != ERROR_WITH_STATUS ? 200 : e->http, &h, buf_slice(&body));
    buf_deinit(&body);
    return true;
}
