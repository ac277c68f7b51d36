/* The end of a JSON response that has been held back:
 *
 *   page -> settle -> translate, filter -> review (relay.c) -> edit for this client -> send
 *
 * The steps that read a large response run on another thread. The request is not a stream, so
 * nothing else happens to it meanwhile, and they may use all of its memory and the attempt's. */
#include "node/llm/translate/response.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/request/body_work.h"

struct document_step {
    int (*run)(struct attempt *a);               /* It works on a->relay.hold, on any thread. */
    void (*next)(struct attempt *a, int status); /* It may free the attempt. */
};

struct document_job {
    struct attempt *attempt;
    const struct document_step *step;
    int status;
};

/* Other queues may share the blocks of the response, so they wait in `last` while the thread edits
 * a copy. */
static void document_on_thread(void *owner, struct arena *unused)
{
    struct document_job *j = owner;
    struct attempt_relay *relay = &j->attempt->relay;
    struct block *copy = block_new(relay->last.n_bytes);

    (void)unused;
    chunkq_add(&relay->hold, copy, copy->data,
               chunkq_peek(&relay->last, 0, copy->data, relay->last.n_bytes));
    block_unref(copy);
    j->status = j->step->run(j->attempt);
}

static void document_on_done(void *owner)
{
    const struct document_job *j = owner;
    struct attempt *a = j->attempt;

    a->relay.offloaded = false;
    chunkq_deinit(&a->relay.last);
    j->step->next(a, j->status);
}

/* @bytes is how much the step has to process. */
static void document_run(struct attempt *a, const struct document_step *step, size_t bytes)
{
    struct document_job *j;

    if (!body_work_is_large(bytes)) {
        step->next(a, step->run(a));
        return;
    }
    j = arena_dup(&a->arena, &(struct document_job){.attempt = a, .step = step}, sizeof *j);
    a->arena.pool = a->req->arena->pool = NULL; /* The pool is the worker's. */
    a->relay.offloaded = true;
    chunkq_move(&a->relay.last, &a->relay.hold);
    if (body_work_run(a->req, &(struct body_work){.bytes = bytes,
                                                  .run = document_on_thread,
                                                  .done = document_on_done,
                                                  .owner = j})) {
        document_on_done(j);
    }
}

/* --- sending --- */

static int document_edit_for_client(struct attempt *a)
{
    call_filter_output(a->call, &a->relay.hold, OUTPUT_DOCUMENT);
    return 0;
}

static void document_on_edited(struct attempt *a, int status)
{
    (void)status;
    attempt_record_left_out(a);
    attempt_respond(a, (int64_t)a->relay.hold.n_bytes, true);
    (void)exchange_send(a->req->exchange, &a->relay.hold);
    exchange_end(a->req->exchange, NULL);
    attempt_done(a, CHARGE_NOTHING, ATTEMPT_OK); /* It has already been settled. */
}

void attempt_send_document(struct attempt *a)
{
    static const struct document_step step = {document_edit_for_client, document_on_edited};
    size_t bytes = 0;

    if (a->api->finish_document != NULL) {
        a->api->finish_document(a, &a->relay.hold);
    }
    attempt_show_last_output(a, &a->relay.hold);
    FILTER_EACH (it, a->req, output) {
        bytes = a->relay.hold.n_bytes;
    }
    document_run(a, &step, bytes);
}

/* --- translating and filtering --- */

/* Returns Q_EPERM after attempt_stop_response(), and another error if it cannot be translated. */
static int document_convert(struct attempt *a)
{
    if (a->translation.translator != NULL &&
        translate_document(a->translation.translator, &a->relay.hold) != 0) {
        return Q_EPROTO;
    }
    RESPONSE_FILTER_EACH (it, a, on_document) {
        if (it->filter->on_document(it->state, &a->relay.hold) != 0) {
            return Q_EPERM;
        }
    }
    return 0;
}

static void document_on_converted(struct attempt *a, int status)
{
    if (status == Q_EPERM) {
        attempt_on_stopped(a);
    } else if (status != 0) {
        attempt_unusable_error(a);
        attempt_done(a, CHARGE_NOTHING, ATTEMPT_FAILED);
    } else {
        attempt_review(a, a->filters);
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
    return 0;
}

static void document_add_cost(struct attempt *a)
{
    char text[AMOUNT_TEXT_BYTES];

    if (a->call->include_cost) {
        chat_answer_add_cost(a->relay.parser,
                             slice_str(amount_text(a->req->record->cost_pusd, 12, text)),
                             &a->relay.hold);
    }
}

/* A JSON response is settled before it is sent, so that its cost can go into a header. */
static void document_settle(struct attempt *a)
{
    static const struct document_step step = {document_convert, document_on_converted};

    attempt_settle(a, attempt_end_charge(a), false);
    document_add_cost(a);
    if (chat_answer_show(a->relay.parser, &a->relay.hold) != 0) {
        attempt_on_stopped(a);
    } else {
        document_run(a, &step, document_convert_bytes(a));
    }
}

/* --- pages --- */

static int document_read_page(struct attempt *a)
{
    RESPONSE_FILTER_EACH (it, a, on_page) {
        it->filter->on_page(it->state, &a->relay.hold);
    }
    return 0;
}

static void document_on_page(struct attempt *a, int status)
{
    (void)status;
    if (!a->api->next_page(a, &a->relay.hold)) {
        document_settle(a);
        return;
    }
    chunkq_consume(&a->relay.hold, a->relay.hold.n_bytes);
    chat_answer_over(a->relay.parser);
    chat_answer_begin(a->relay.parser, false, false, 1);
    a->upstream.status = 0;
    sm_move(&a->sm, ATTEMPT_SENDING);
    attempt_send_now(a);
}

void attempt_end_document(struct attempt *a)
{
    static const struct document_step step = {document_read_page, document_on_page};
    size_t bytes = 0;

    if (a->api->next_page == NULL) {
        document_settle(a);
        return;
    }
    RESPONSE_FILTER_EACH (it, a, on_page) {
        bytes = a->relay.hold.n_bytes;
    }
    document_run(a, &step, bytes);
}
