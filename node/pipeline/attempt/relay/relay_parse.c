/* The first half of the relay: from the provider's bytes to events in the client's dialect. */
#include "base/body/body.h"
#include "node/http/client/fetch_memory.h"
#include "node/llm/provider/cohere.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/attempt/money/partial_usage.h"
#include "node/pipeline/attempt/prepare/output_limit.h"

/* The usage of a raw response is looked for in this many last bytes. */
#define RAW_TAIL_BYTES 8192

void attempt_relay_begin(struct attempt *a)
{
    const struct vendor *biller = a->candidate.provider->biller;

    a->relay.parser = req_spares_take(&a->worker->answers[a->dialect]);
    if (a->relay.parser == NULL) {
        a->relay.parser = chat_answer_new(a->dialect);
    }
    chat_answer_begin(a->relay.parser, a->stream, a->relay.hide_usage, a->translation.facts->n);
    if (a->translation.facts->n > 1) {
        partial_usage_begin(a);
    }
    if (biller != NULL && biller->cost_member != NULL) {
        answer_cost_told(a->relay.parser, biller->cost_member, biller->cost_decimals);
    }
}

void attempt_relay_end(struct attempt *a)
{
    struct req_worker *w = a->worker;

    relay_borrow_end(a);
    attempt_empty_forget(a);
    if (a->relay.counted_bytes > 0) {
        (void)fetch_memory_hold(&a->relay.counted_bytes, 0);
    }
    chunkq_deinit(&a->relay.piece);
    chunkq_deinit(&a->relay.hold);
    if (body_document_is_parsed(&a->relay.document)) {
        body_document_reset(&a->relay.document);
    }
    chunkq_deinit(&a->relay.last);
    if (a->relay.keeps_untranslated) {
        chunkq_deinit(&a->relay.untranslated);
    }
    if (a->relay.unscreened.cap > 0) {
        buf_deinit(&a->relay.unscreened);
    }
    if (attempt_is_passthrough(a)) {
        buf_deinit(&a->relay.tail);
    }
    if (a->relay.parser == NULL) {
        return;
    }
    chat_answer_over(a->relay.parser);
    if (!req_spares_add(&w->answers[a->dialect], a->relay.parser)) {
        chat_answer_free(a->relay.parser);
    }
}

/* --- raw responses: audio, files and passthrough streams --- */

static int attempt_raw_feed(struct attempt *a, struct block *block, const char *p, size_t n,
                            struct chunkq *out)
{
    size_t last = n < RAW_TAIL_BYTES ? n : RAW_TAIL_BYTES;

    if (a->relay.tail.cap == 0 && n > 0) {
        a->relay.raw_results = a->call != NULL && a->call->may_be_results && p[0] == '{';
    }
    if (a->relay.tail.cap == 0) {
        buf_init(&a->relay.tail, 4 * RAW_TAIL_BYTES);
    }
    buf_add(&a->relay.tail, p + n - last, last);
    if (a->relay.tail.n > 2 * RAW_TAIL_BYTES) {
        buf_consume(&a->relay.tail, a->relay.tail.n - RAW_TAIL_BYTES);
    }
    chunkq_add(out, block, p, n);
    return 0;
}

/* Accepts nothing, so that the search goes on to the last one. */
static bool attempt_on_raw_usage(void *last, struct body usage)
{
    if (body_type(usage) == BODY_OBJECT) {
        *(struct body *)last = usage;
    }
    return false;
}

/* Reads the last `usage` in the tail, which a stream has in its final event. */
static int attempt_raw_end(struct attempt *a)
{
    const struct slice tail = buf_slice(&a->relay.tail);
    struct body usage = {0};

    (void)body_find(body_of_text(tail), "usage", attempt_on_raw_usage, &usage);
    if (body_is_given(usage)) {
        answer_usage_told(a->relay.parser, slice_of(tail.p + body_offset(usage), body_size(usage)));
    }
    buf_deinit(&a->relay.tail);
    return 0;
}

/* --- how much work a piece of a stream is --- */

bool attempt_reads_events(const struct attempt *a)
{
    RESPONSE_FILTER_EACH (it, a, on_events) {
        return a->stream;
    }
    return a->stream && a->translation.translator != NULL;
}

/* @may_close is false if the piece can only continue a text. */
static size_t attempt_events_work(const struct attempt *a, bool may_close)
{
    size_t bytes = a->relay.completed_bytes;

    if (!attempt_reads_events(a)) {
        return 0;
    }
    RESPONSE_FILTER_EACH (it, a, on_events) {
        bytes += a->relay.completed_bytes; /* Checking a text takes longer than parsing it. */
    }
    /* The events that close a text in the Responses API repeat all of it, several times. */
    if (may_close && a->translation.translator != NULL && a->req != NULL &&
        a->req->dialect == DIALECT_RESPONSES) {
        bytes += 2 * chat_answer_output_bytes(a->relay.parser);
    }
    return bytes;
}

/* A burst of small events that are relayed as they came is not worth another thread. */
size_t attempt_output_work(const struct attempt *a, const struct chunkq *q)
{
    const size_t completed = a->relay.completed_bytes;
    const size_t bytes = completed > q->n_bytes ? completed : q->n_bytes;

    return borrow_is_large(bytes) && a->stream && call_filters_output(a->call) &&
                   (completed > q->n_bytes || attempt_reads_events(a) || a->relay.keeps_scan)
               ? bytes
               : 0;
}

/* --- all responses --- */

/* Turns @rv, the result of the parser, into the error. */
static const struct response_error *attempt_parser_error(const struct attempt *a, int rv)
{
    static const struct response_error cut_off = {.http = 502,
                                                  .code = "upstream_bad_response",
                                                  .message = "its response ended too early",
                                                  .is_fault = true};
    static const struct response_error no_stream = {
        .http = 502,
        .code = "upstream_bad_response",
        .message = "it returned a complete response instead of a stream",
        .is_fault = true};

    if (rv == 0 || chat_answer_stop(a->relay.parser) != NULL) {
        return rv == 0 ? NULL : chat_answer_stop(a->relay.parser);
    }
    return rv == Q_EPROTO ? &no_stream : &cut_off;
}

/* A held document is screened when it is complete. */
static void attempt_screen_errors(struct attempt *a, struct chunkq *q, bool end)
{
    struct attempt_relay *relay = &a->relay;

    if (relay->raw_results) {
        const struct error_screen screen = attempt_error_screen(a);
        error_screen_results(&screen, &relay->unscreened, q, end);
    } else if (relay->raw_events || (chat_answer_may_have_error(relay->parser) &&
                                     (a->stream || a->sm.state == ATTEMPT_RELAYING))) {
        const struct error_screen screen = attempt_error_screen(a);
        attempt_keep_error_event(a, q);
        error_screen_events(&screen, &relay->unscreened, q, end);
    }
}

static const struct response_error *attempt_filter_events(struct attempt *a, bool end)
{
    struct chunkq *q = &a->relay.piece;
    const struct response_error *e = NULL;

    if (a->relay.discards) {
        chunkq_deinit(q);
        return NULL;
    }
    if (a->sm.state == ATTEMPT_PEEKING && attempt_reads_events(a)) {
        attempt_empty_note(a, q);
    }
    attempt_screen_errors(a, q, end);
    if (a->translation.translator != NULL && attempt_translate_stream(a, q, end) != 0) {
        return &attempt_malformed;
    }
    RESPONSE_FILTER_EACH (it, a, on_events) {
        e = e == NULL && a->stream ? it->filter->on_events(it->state, q, end) : e;
    }
    return e;
}

static const struct response_error *attempt_filter_piece(struct attempt *a)
{
    return attempt_filter_events(a, false);
}

static const struct response_error *attempt_filter_end(struct attempt *a)
{
    return attempt_filter_events(a, true);
}

/* A long event is forwarded in pieces, of which @unfinished bytes had gone before this one. */
static void attempt_count_completed(struct attempt *a, size_t unfinished)
{
    a->relay.completed_bytes =
        unfinished + a->relay.piece.n_bytes - chat_answer_unfinished_bytes(a->relay.parser);
}

static const struct relay_step attempt_filter_step = {attempt_filter_piece, attempt_on_parsed,
                                                      .drains = true};

/* The piece goes on when its reservation has caught up with it. */
static void attempt_await_meter(struct attempt *a, const struct response_error *unused)
{
    static const struct relay_step again = {.next = attempt_await_meter, .drains = true};
    const struct response_error *cut = attempt_meter_check(a);

    (void)unused;
    if (cut != NULL) {
        attempt_on_parsed(a, cut);
    } else if (a->reservation.meter_wait_until_ms != 0) {
        relay_borrow_wait(a, &again);
    } else {
        relay_borrow_run(a, &attempt_filter_step, &a->relay.piece, attempt_events_work(a, true));
    }
}

void attempt_parse(struct attempt *a, struct block *block, const char *p, size_t n)
{
    const size_t unfinished = chat_answer_unfinished_bytes(a->relay.parser);
    const unsigned parsed = chat_answer_parsed_events(a->relay.parser);
    const struct response_error *cut;
    struct chunkq *out = &a->relay.piece;
    int rv;

    if (n > 0 && p[0] == '<') {
        attempt_keep_block_page(a, slice_of(p, n));
    }
    if (a->relay.raw || !a->translation.framed) {
        RESPONSE_FILTER_EACH (it, a, on_upstream) {
            it->filter->on_upstream(it->state, p, n);
        }
    }
    rv = a->relay.raw            ? attempt_raw_feed(a, block, p, n, out)
         : a->translation.framed ? attempt_unpack(a, p, n, out)
                                 : chat_answer_feed(a->relay.parser, block, p, n, out);
    if (rv != 0) {
        attempt_on_parsed(a, attempt_parser_error(a, rv));
        return;
    }
    attempt_count_completed(a, unfinished);
    if (a->stream && a->admission.hard) {
        if (a->dialect == DIALECT_ANTHROPIC && !a->relay.has_paused) {
            a->relay.read_ms = loop_now_ms(a->worker->loop);
        }
        if ((cut = output_limit_check_stream(a)) != NULL) {
            attempt_on_parsed(a, cut);
            return;
        }
        if (a->reservation.meter_wait_until_ms != 0) {
            attempt_await_meter(a, NULL);
            return;
        }
    }
    relay_borrow_run(a, &attempt_filter_step, out,
                     attempt_events_work(a, chat_answer_parsed_events(a->relay.parser) != parsed));
}

static const struct response_error *attempt_read_end(struct attempt *a)
{
    const size_t unfinished = chat_answer_unfinished_bytes(a->relay.parser);
    const int rv = a->relay.raw            ? attempt_raw_end(a)
                   : a->translation.framed ? attempt_unpack_end(a, &a->relay.piece)
                                           : chat_answer_end(a->relay.parser, &a->relay.piece);

    attempt_count_completed(a, unfinished);
    a->relay.is_broken = a->relay.is_broken || rv == Q_ERESET;
    return attempt_parser_error(a, rv);
}

/* Clients disconnect after the final event, so an end that follows it must not wait. Gemini and
 * Bedrock have no such event. */
static void attempt_on_end_read(struct attempt *a, const struct response_error *e)
{
    static const struct relay_step step = {attempt_filter_end, attempt_on_parsed_end,
                                           .drains = true};
    const bool closes =
        a->relay.piece.n_bytes > 0 || a->dialect == DIALECT_GEMINI || a->dialect == DIALECT_BEDROCK;

    if (e != NULL) {
        attempt_on_parsed_end(a, e);
    } else {
        relay_borrow_run(a, &step, &a->relay.piece, attempt_events_work(a, closes));
    }
}

/* Cohere's JSON response can be converted only once it is complete. */
void attempt_parse_end(struct attempt *a)
{
    static const struct relay_step step = {attempt_read_end, attempt_on_end_read, .drains = true};
    const struct cohere *cohere = a->stream ? NULL : a->translation.cohere;

    relay_borrow_run(a, &step, &a->relay.piece, cohere != NULL ? cohere->whole.n : 0);
}
