/* The end of a JSON response that has been held back:
 *
 *   page -> settle -> filter by owner -> screen errors, translate, filter -> review (relay.c)
 *        -> cache -> record, store -> edit for this client -> send
 *
 * The steps work on a->relay.hold, and run on another thread if that is large. From the filters on
 * they share one tree of it, a->relay.document. */
#include "node/llm/translate/response.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/attempt/relay/cutoff.h"

/* --- sending --- */

static const struct response_error *document_edit_for_client(struct attempt *a)
{
    call_filter_document(a->call, &a->relay.document);
    return NULL;
}

static void document_on_edited(struct attempt *a, const struct response_error *unused)
{
    (void)unused;
    attempt_record_left_out(a);
    attempt_respond(a, (int64_t)a->relay.hold.n_bytes, true);
    (void)exchange_send(a->req->exchange, &a->relay.hold);
    exchange_end(a->req->exchange, NULL);
    attempt_done(a, CHARGE_NOTHING, ATTEMPT_OK); /* It has already been settled. */
}

void attempt_send_document(struct attempt *a)
{
    static const struct relay_step step = {.run = document_edit_for_client,
                                           .next = document_on_edited};
    bool has_work;

    if (a->delivery.is_tentative) {
        cutoff_keep(a);
        return;
    }
    delivery_end(a, false);
    attempt_show_last_output(a, &a->relay.hold);
    /* Even freeing a large tree is too much for the worker. */
    has_work = call_filters_output(a->call) || body_document_is_parsed(&a->relay.document);
    relay_borrow_run(a, &step, &a->relay.hold, has_work ? a->relay.hold.n_bytes : 0);
}

/* --- translating and filtering --- */

/* A stored object, or each in a list, may have the error with which it has failed. */
static bool document_may_have_error(const struct attempt *a)
{
    return chat_answer_may_have_error(a->relay.parser) || a->api->finish_document != NULL;
}

static void document_screen_errors(struct attempt *a)
{
    const struct error_screen screen = attempt_error_screen(a);
    struct buf json, out;

    buf_init(&json, INT32_MAX);
    buf_init(&out, INT32_MAX);
    for (const struct chunk *c = a->relay.hold.first; c != NULL; c = c->next) {
        buf_add(&json, c->p, c->n);
    }
    if (error_screen_json(&screen, buf_slice(&json), &out)) {
        body_document_replace(&a->relay.document, buf_slice(&out));
    }
    buf_deinit(&json);
    buf_deinit(&out);
}

static const struct response_error *document_convert(struct attempt *a)
{
    if (document_may_have_error(a)) {
        document_screen_errors(a);
    }
    /* A later step may run on another thread, which must not share the provider's blocks. */
    for (const struct chunk *c = a->relay.hold.first; c != NULL && a->relay.keeps_untranslated;
         c = c->next) {
        chunkq_add_copy(&a->relay.untranslated, c->p, c->n);
    }
    if (a->translation.translator != NULL &&
        translate_document(a->translation.translator, &a->relay.hold) != 0) {
        return &attempt_malformed;
    }
    RESPONSE_FILTER_EACH (it, a, on_document) {
        const struct response_error *e = it->filter->on_document(it->state, &a->relay.document);
        if (e != NULL) {
            return e;
        }
    }
    body_document_write(&a->relay.document);
    return NULL;
}

static void document_on_converted(struct attempt *a, const struct response_error *e)
{
    if (e == NULL) {
        attempt_review(a, a->filters);
    } else if (!e->is_fault) {
        attempt_on_stopped(a, e);
    } else if (!attempt_was_refused(a) || !attempt_on_error_event(a, attempt_end_charge(a))) {
        attempt_conclude(a, VERDICT_END_UNUSABLE, NULL);
        attempt_unusable_error(a);
        attempt_done(a, attempt_end_charge(a), ATTEMPT_FAILED);
    }
}

static size_t document_convert_bytes(const struct attempt *a)
{
    if (a->translation.translator != NULL) {
        return a->relay.hold.n_bytes + translate_held_bytes(a->translation.translator);
    }
    RESPONSE_FILTER_EACH (it, a, on_document) {
        return a->relay.hold.n_bytes;
    }
    return document_may_have_error(a) ? a->relay.hold.n_bytes : 0;
}

static void document_add_cost(struct attempt *a)
{
    char text[AMOUNT_TEXT_BYTES];

    if (a->call->include_cost && record_has_charge(a->req->record)) {
        a->call->included_pusd = record_charged(a->req->record);
        chat_answer_add_cost(a->relay.parser,
                             slice_str(amount_text(a->call->included_pusd, 12, text)),
                             &a->relay.hold);
    }
}

/* A JSON response is settled before it is sent, so that its cost can go into a header. */
static void document_settle(struct attempt *a)
{
    static const struct relay_step step = {.run = document_convert, .next = document_on_converted};
    const struct response_error *e;

    attempt_settle(a, attempt_end_charge(a), verdict_is_failure(&a->upstream.verdict));
    document_add_cost(a);
    a->relay.document = body_document_of(&a->relay.hold);
    e = a->api->finish_document != NULL ? a->api->finish_document(a, &a->relay.hold) : NULL;
    if (e != NULL) {
        document_on_converted(a, e);
    } else {
        relay_borrow_run(a, &step, &a->relay.hold, document_convert_bytes(a));
    }
}

/* --- pages --- */

static const struct response_error *document_read_page(struct attempt *a)
{
    RESPONSE_FILTER_EACH (it, a, on_page) {
        it->filter->on_page(it->state, &a->relay.hold);
    }
    return NULL;
}

static void document_on_page(struct attempt *a, const struct response_error *unused)
{
    (void)unused;
    if (!a->api->next_page(a, &a->relay.hold)) {
        document_settle(a);
        return;
    }
    chunkq_consume(&a->relay.hold, a->relay.hold.n_bytes);
    chat_answer_over(a->relay.parser);
    chat_answer_begin(a->relay.parser, false, false, 1);
    a->upstream.status = 0;
    a->upstream.verdict = (struct verdict){.outcome = VERDICT_PENDING};
    sm_move(&a->sm, ATTEMPT_SENDING);
    attempt_send_now(a);
}

void attempt_end_document(struct attempt *a)
{
    static const struct relay_step step = {.run = document_read_page, .next = document_on_page};
    size_t bytes = 0;

    if (a->api->next_page == NULL) {
        document_settle(a);
        return;
    }
    RESPONSE_FILTER_EACH (it, a, on_page) {
        bytes = a->relay.hold.n_bytes;
    }
    relay_borrow_run(a, &step, &a->relay.hold, bytes);
}
