/* A guardrail's fixed reply, sent as if a model had generated it. It is written as a chat
 * completion and translated for other dialects. */
#include "base/body/bulk.h"
#include "base/json.h"
#include "node/filters/filters.h"
#include "node/filters/guardrails_i.h"

#define REPLY_BYTES_MAX (1u << 20)

static void reply_head(const struct req *r, struct jsonw *w, const char *object)
{
    struct call *call = call_of(r);

    jsonw_obj(w);
    jsonw_kstr(w, "id", r->id);
    jsonw_kstr(w, "object", object);
    jsonw_ki64(w, "created", loop_wall_ms(r->worker->loop) / 1000);
    jsonw_kstr(w, "model", call->facts->model);
    jsonw_key(w, "choices");
    jsonw_arr(w);
    jsonw_obj(w);
    jsonw_ki64(w, "index", 0);
}

static void reply_message(struct jsonw *w, const char *key, struct slice text, const char *finish)
{
    jsonw_key(w, key);
    jsonw_obj(w);
    if (text.n > 0) {
        jsonw_kstr(w, "role", "assistant");
        jsonw_kslice(w, "content", text);
        jsonw_key(w, "refusal");
        jsonw_null(w);
    }
    jsonw_obj_end(w);
    jsonw_key(w, "logprobs");
    jsonw_null(w);
    jsonw_key(w, "finish_reason");
    if (finish != NULL) {
        jsonw_str(w, finish);
    } else {
        jsonw_null(w);
    }
    jsonw_obj_end(w);
    jsonw_arr_end(w);
}

static void reply_write(const struct req *r, struct slice text, struct buf *b)
{
    struct call *call = call_of(r);
    static const char usage[] = "{\"prompt_tokens\":0,\"completion_tokens\":0,\"total_tokens\":0}";
    struct jsonw w;

    jsonw_init(&w, b);
    if (!call->facts->stream) {
        reply_head(r, &w, "chat.completion");
        reply_message(&w, "message", text, "stop");
        jsonw_key(&w, "usage");
        jsonw_raw(&w, SLICE(usage));
        jsonw_obj_end(&w);
        return;
    }
    for (int end = 0; end < 2; end++) {
        buf_add_str(b, "data: ");
        jsonw_init(&w, b);
        reply_head(r, &w, "chat.completion.chunk");
        reply_message(&w, "delta", end ? SLICE("") : text, end ? "stop" : NULL);
        jsonw_obj_end(&w);
        buf_add_str(b, "\n\n");
    }
    buf_add_str(b, "data: [DONE]\n\n");
}

/* A reply depends on messages only if they define tools, so a short one can stand for them. */
static struct slice reply_request(struct call *call)
{
    const char *message = call->req->dialect == DIALECT_GEMINI
                              ? "{\"role\":\"user\",\"parts\":[{\"text\":\".\"}]}"
                              : "{\"role\":\"user\",\"content\":\".\"}";
    struct body_edit e;
    struct slice rest = body_edit_begin(&e, req_body(call->req), BODY_SETTINGS), before;
    const char *text = body_edit_next(&e, &rest, &before) != BODY_NO_PLACEHOLDER
                           ? arena_printf(call->req->arena, "%.*s%s%.*s", SLICE_FMT(before),
                                          message, SLICE_FMT(rest))
                           : arena_strdup(call->req->arena, before);

    body_edit_deinit(&e);
    return slice_str(text);
}

/* Returns false if the request cannot be translated, which the translator needs first. */
static bool reply_translate(struct req *r, struct chunkq *q)
{
    struct call *call = call_of(r);
    static const struct chat_usage none;
    const struct translate_target to = {.dialect = DIALECT_OPENAI,
                                        .model = SLICE("m"),
                                        .stream = call->facts->stream,
                                        .lenient = true,
                                        .stores = call->stores_items,
                                        .previous_response = call->previous_response};
    struct translate_error err = {0};
    const struct slice body = call->facts->inline_tools ? req_body_text(r) : reply_request(call);
    struct translate *t;
    struct chunkq mine;
    struct buf request;
    int rv;

    buf_init(&request, 4 * (body.n + REPLY_BYTES_MAX));
    t = translate_request(r->arena, r->dialect, body, &to, &request, &err);
    buf_deinit(&request);
    if (t == NULL) {
        return false;
    }
    translate_begin_response(t, r->id, &none, loop_wall_ms(r->worker->loop) / 1000);
    chunkq_init(&mine);
    if (call->facts->stream) {
        rv = translate_feed(t, q, &mine);
        rv = rv != 0 ? rv : translate_end(t, &mine);
        chunkq_move(q, &mine);
    } else {
        rv = translate_document(t, q);
    }
    translate_free(t);
    return rv == 0;
}

static void reply_store(struct req *r, struct chunkq *q)
{
    void *state = filter_state(r, &stored_items_filter);
    struct body_document doc = body_document_of(q);

    if (call_of(r)->facts->stream) {
        stored_items_filter.output(state, q, OUTPUT_LAST);
    } else {
        stored_items_filter.document(state, &doc);
    }
    body_document_reset(&doc);
}

enum step_result guardrails_reply(struct call *call, struct slice text)
{
    struct req *r = call->req;
    struct headers h;
    struct chunkq q;
    struct buf b;

    buf_init(&b, REPLY_BYTES_MAX);
    reply_write(r, text, &b);
    chunkq_init(&q);
    chunkq_add_copy(&q, b.p, b.n);
    buf_deinit(&b);
    if (r->dialect != DIALECT_OPENAI && !reply_translate(r, &q)) {
        chunkq_deinit(&q);
        return req_fail(r, 403, "guardrail_blocked", "%.*s", SLICE_FMT(text));
    }
    if (call_is_restarted(call)) {
        seam_pass(call->seam, &q);
    }
    if (call->stores_items) { /* The client's next request may refer to the reply. */
        reply_store(r, &q);
    }
    call_encode_stream(call, &q, true);
    headers_init(&h, r->arena);
    if (call->facts->stream) {
        headers_add_static(&h, SLICE("content-type"), call_stream_type(call));
        call_stream_headers(&h);
    } else {
        headers_add_static(&h, SLICE("content-type"), SLICE("application/json"));
    }
    (void)req_respond(r, 200, &h, &q);
    chunkq_deinit(&q);
    return STEP_RESPONDED;
}
