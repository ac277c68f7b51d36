/* The two endpoints of a realtime session: the WebSocket upgrade, and the model call that the
 * session makes for each turn. */
#include "base/crypto.h"
#include "base/text/split.h"
#include "node/endpoints/llm/media.h"
#include "node/endpoints/llm/responses_websocket.h"
#include "node/endpoints/realtime/realtime.h"

static enum step_result realtime_accept(struct req *r)
{
    for (struct slice query = exchange_request(r->exchange)->query; query.n > 0;) {
        if (slice_eq(percent_decode(r->arena, split_next(&query, '&')),
                     SLICE("intent=transcription"))) {
            (void)req_fail(r, 400, "unsupported_parameter",
                           "Realtime transcription sessions are not supported. Send the audio to "
                           "/v1/audio/transcriptions.");
            r->error.param = "intent";
            return STEP_REFUSED;
        }
    }
    return realtime_upgrade(r);
}

const struct handler realtime_upgrade_handler = {.accepts = responses_websocket_is_upgrade,
                                                 .shares_path = true,
                                                 .has_dialect = true,
                                                 .dialect = DIALECT_OPENAI,
                                                 .run = realtime_accept};

/* The opening turn is routed like any call. Later turns go to the session's target, and their
 * prompt is the whole conversation. */
static enum step_result realtime_parse(struct call *call)
{
    struct req *r = call->req;
    const struct realtime_turn *t = exchange_turn(r->exchange);
    struct chat_facts *f = media_parse_body(call);
    const struct view_provider *p;
    const struct realtime *s;

    if (f == NULL) {
        return media_without_facts(call);
    }
    if (t == NULL) {
        return req_fail(r, 400, "invalid_request",
                        "The Realtime API requires a WebSocket connection.");
    }
    s = t->session;
    f->max_output = t->opens ? 1 : t->event.max_output > 0 ? (int64_t)t->event.max_output : -1;
    if (t->opens) {
        return STEP_NEXT;
    }
    call_rename(call, (struct call_name){s->asked, SLICE("")});
    f->media = true;
    f->hosted_tools = s->voice.extras;
    f->body_bytes = s->voice.tokens;
    f->refers = s->voice.refers ||
                (s->context > 0 && (s->n_turns > 1 || s->voice.tokens > (uint64_t)s->context));
    p = view_provider_find(r->view, s->provider_name);
    call_pin_target(call, (struct candidate){.provider = p, .model = s->model, .continues = true});
    call->byok = s->own_key;
    return p != NULL ? STEP_NEXT
                     : req_fail(r, 403, "model_not_allowed",
                                "The provider of this session was removed. Open a new session.");
}

static enum step_result realtime_check_guardrail(struct call *call, const struct spec_guardrail *g,
                                                 struct slice name)
{
    (void)g;
    return passthrough_refuse_guardrail(call, name, "files, batches and realtime sessions");
}

static const struct call_api turn_api = {.input = CALL_INPUT_PASSTHROUGH,
                                         .output = CALL_OUTPUT_OTHER,
                                         .billing = BILLING_ESTIMATE,
                                         .operation = "realtime",
                                         .parse = realtime_parse,
                                         .check_guardrail = realtime_check_guardrail,
                                         .prepare = passthrough_prepare,
                                         .write_body = media_write_body,
                                         .send = realtime_send};

const struct handler realtime_turn_handler = CALL_HANDLER(DIALECT_OPENAI, &turn_api);
