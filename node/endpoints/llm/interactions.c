/* Google's Interactions API. A request becomes a Responses request before any policy sees it. It is
 * always translated, so the gateway stores the conversation whichever provider serves it. */
#include "node/llm/translate/interactions/interactions.h"
#include "base/http/sse.h"
#include "base/jsonw.h"
#include "base/limits.h"
#include "base/mem.h"
#include "node/endpoints/llm/llm.h"
#include "node/filters/responses_body.h"
#include "node/filters/stored_items.h"
#include "node/pipeline/request/offload/borrow.h"
#include "node/policy/items/stored_id.h"

/* The call has this once its body has been converted. */
struct interaction {
    struct req *req;
    const char *ignored;
    struct sse events;
    struct interactions_stream stream;
    struct buf out; /* What the current piece of the response has been converted to. */
};

/* --- the request --- */

static bool interaction_begin(struct call *call)
{
    if (call->api_state == NULL) {
        chat_scan_plain(call->scan);
    }
    return true;
}

static enum step_result interaction_check_previous(struct req *r, struct slice id)
{
    if (id.n == 0 || (stored_id_request(id).n > 0 && stored_items_keep_ms(r) > 0)) {
        return STEP_NEXT;
    }
    (void)req_fail(r, 400, "previous_response_not_found",
                   "The interaction \"%.*s\" was not found, because %s. Send the whole "
                   "conversation instead.",
                   SLICE_FMT(id),
                   stored_items_keep_ms(r) > 0 ? "it was not created through this gateway"
                                               : "the gateway stores none for this team");
    r->error.param = "previous_interaction_id";
    return STEP_REFUSED;
}

static enum step_result interaction_convert(struct req *r)
{
    struct call *call = call_of(r);
    struct interactions_request read;
    const struct chat_facts *unused;
    struct interaction *x;
    struct body_edit e;

    (void)chat_scan_end(call->scan, &unused); /* It completes the index even without a model. */
    if (interactions_read(r->arena, body_edit_begin(&e, req_body(r), BODY_WHOLE), &e.out, &read) !=
        0) {
        body_edit_deinit(&e);
        (void)req_fail(r, 400, read.unsupported ? "unsupported_parameter" : "invalid_request", "%s",
                       read.error.text);
        r->error.param = read.param;
        return STEP_REFUSED;
    }
    x = call->api_state = arena_zalloc(r->arena, sizeof *x);
    x->req = r;
    x->ignored = read.ignored;
    sse_init(&x->events, INT32_MAX);
    if (x->ignored[0] != 0) {
        record_why(r->record, "Ignored in the interaction: %s.", x->ignored);
    }
    return call_edit_end(call, &e, true) ? interaction_check_previous(r, read.previous)
                                         : STEP_REFUSED;
}

static enum step_result interaction_parse(struct call *call)
{
    return borrow_step(call->req, call->req->body.data.n_bytes, interaction_convert, req_resume);
}

/* --- the response --- */

static void interaction_store(struct interaction *x, yyjson_val *response)
{
    struct jsonw_object summary;

    interactions_write_summary(jsonw_begin(&summary), response);
    stored_items_put_summary(x->req, jsonw_finish_members(&summary, x->req->arena));
}

static void interaction_on_event(void *arg, const struct sse_event *e)
{
    struct interaction *x = arg;
    yyjson_doc *doc = NULL;

    if (e->is_comment) {
        buf_add_str(&x->out, ": waiting\n\n");
    } else if (json_parse_loose_raw(e->data, &doc) == 0) {
        yyjson_val *event = yyjson_doc_get_root(doc);
        if (responses_body_final(event) != NULL) {
            interaction_store(x, responses_body_final(event));
        }
        interactions_write_event(&x->stream, event, &x->out);
    }
    yyjson_doc_free(doc);
}

static void interaction_encode_document(struct interaction *x, const struct chunkq *bytes)
{
    char *text = mem_alloc(bytes->n_bytes + JSON_ROOM);
    yyjson_doc *doc = NULL;
    yyjson_val *response;
    struct jsonw w;

    (void)json_parse_in_place(text, chunkq_peek(bytes, 0, text, bytes->n_bytes), &doc);
    response = yyjson_doc_get_root(doc);
    interaction_store(x, response);
    jsonw_init_obj(&w, &x->out);
    interactions_write_summary(&w, response);
    interactions_write_steps(&w, yyjson_obj_get(response, "output"));
    jsonw_obj_end(&w);
    yyjson_doc_free(doc);
    mem_free(text);
}

static void interaction_encode(struct call *call, struct chunkq *piece, bool end)
{
    struct interaction *x = call->api_state;

    (void)end;
    buf_init(&x->out, INT32_MAX);
    if (call->facts->stream) {
        for (const struct chunk *c = piece->first; c != NULL; c = c->next) {
            (void)sse_feed(&x->events, c->p, c->n, interaction_on_event, x);
        }
    } else {
        interaction_encode_document(x, piece);
    }
    chunkq_consume(piece, piece->n_bytes);
    if (x->out.n > 0) {
        chunkq_add_copy(piece, x->out.p, x->out.n);
    }
    buf_deinit(&x->out);
}

static void interaction_headers(struct req *r, struct headers *h)
{
    const struct interaction *x = call_of(r)->api_state;

    call_headers(r, h);
    if (x != NULL && x->ignored[0] != 0) {
        headers_add_str(h, "x-quorate-ignored", x->ignored);
    }
}

static void interaction_end(struct req *r)
{
    struct interaction *x = call_of(r)->api_state;

    if (x != NULL) {
        sse_deinit(&x->events);
    }
    call_end(r);
}

static const struct call_api interactions_api = {.always_translates = true,
                                                 .begin = interaction_begin,
                                                 .parse = interaction_parse,
                                                 .encode_stream = interaction_encode};

/* The errors of this API are {"error": {"code", "message"}} with a string as the code, which is
 * what those of the Responses API contain. */
const struct handler interactions_handler = {.has_dialect = true,
                                             .dialect = DIALECT_RESPONSES,
                                             .data = &interactions_api,
                                             .run = call_start,
                                             .send_error = call_send_error,
                                             .on_wait = call_keepalive_start,
                                             .headers = interaction_headers,
                                             .end = interaction_end};
