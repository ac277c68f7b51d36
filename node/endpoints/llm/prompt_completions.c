/* Portkey's prompt API names a stored prompt in the path. The request is expanded into a chat
 * completion, which is then either made or returned. */
#include "base/crypto.h"
#include "base/json.h"
#include "node/filters/prompts.h"

/* Initializes @ret with the expanded request, unless this returns false after req_fail(). */
static bool prompt_expand_request(struct call *call, struct buf *ret)
{
    struct req *r = call->req;
    int rv = chat_scan_end(call->scan, &call->facts);

    /* Q_EINVAL means that a required field is missing, and the prompt may supply it. */
    if (rv != 0 && rv != Q_EINVAL) {
        (void)call_refuse_body(call);
        return false;
    }
    if (!prompts_filter_expand(r, percent_decode(r->arena, r->params[0]), ret)) {
        buf_deinit(ret);
        return false;
    }
    return true;
}

static enum step_result prompt_completions_parse(struct call *call)
{
    struct buf body;
    bool ok;

    if (!prompt_expand_request(call, &body)) {
        return STEP_REFUSED;
    }
    exchange_set_path(call->req->exchange, SLICE("/v1/chat/completions"));
    ok = call_set_body(call, buf_slice(&body));
    buf_deinit(&body);
    return ok ? STEP_NEXT : STEP_REFUSED;
}

static enum step_result prompt_render_parse(struct call *call)
{
    struct req *r = call->req;
    struct buf request, out;
    struct headers h;
    struct jsonw w;

    if (!prompt_expand_request(call, &request)) {
        return STEP_REFUSED;
    }
    buf_init(&out, request.n + 64);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    jsonw_kbool(&w, "success", true);
    jsonw_key(&w, "data");
    jsonw_raw(&w, buf_slice(&request));
    jsonw_obj_end(&w);
    buf_deinit(&request);
    headers_init(&h, r->arena);
    return req_respond_json(r, 200, &h, &out);
}

static const struct call_api prompt_completions_api = {.parse = prompt_completions_parse};
static const struct call_api render_api = {.parse = prompt_render_parse};

const struct handler prompt_completions_handler =
    CALL_HANDLER(DIALECT_OPENAI, &prompt_completions_api);
const struct handler prompt_render_handler = CALL_HANDLER(DIALECT_OPENAI, &render_api);
