/* The answer: held back until the commit point, then relayed as it comes. */
#include <stdio.h>

#include "base/check.h"
#include "base/json.h"
#include "base/metrics.h"
#include "node/pipeline/request/attempt.h"
#include "node/pipeline/request/req_guard.h"

#define ERROR_BODY_BYTES_MAX (64u << 10) /* Of an error answer; more is dropped. */
#define ANSWER_HOLD_BYTES \
    (256u << 10) /* A JSON answer up to this is sent whole, with its cost in a header. */
#define ANSWER_WHOLE_BYTES_MAX (32u << 20) /* What an observer can see whole. */

/* --- towards the client --- */

/* Servers name events in many ways, or not at all. */
static void attempt_stream_headers(const struct req *r, struct headers *h)
{
    if (r->as_list || !slice_starts(headers_get(h, "content-type"), SLICE("text/event-stream"))) {
        headers_set(h, "content-type", req_stream_type(r));
    }
    req_stream_headers(h);
}

static void attempt_respond(struct attempt *a, int64_t length, bool with_cost)
{
    struct req *r = a->req;
    struct headers h;

    ASSERT(!r->answered);
    headers_init(&h, r->arena);
    provider_response_headers(&a->up_headers, attempt_credential(a), &h);
    if (a->stream && a->status < 300) {
        attempt_stream_headers(r, &h);
    } else if (!headers_has(&h, "content-type")) {
        headers_add_static(&h, SLICE("content-type"), SLICE("application/json"));
    }
    if (a->fetch != NULL && fetch_first_us(a->fetch) > fetch_sent_us(a->fetch)) {
        r->upstream_us += fetch_first_us(a->fetch) - fetch_sent_us(a->fetch);
    } else if (a->sim != NULL) {
        r->upstream_us += loop_now_us(a->worker->loop) - a->sent_us;
    }
    req_common_headers(r, &h);
    if (a->translate != NULL && translate_ignored(a->translate)[0] != 0) {
        headers_add_str(&h, "x-quorate-ignored", translate_ignored(a->translate));
    }
    if (with_cost) {
        req_cost_header(r, &h);
    }
    r->answered = true;
    r->record->status = a->status;
    r->record->first_byte_us = loop_now_us(a->worker->loop) - exchange_started_us(r->exchange);
    if (!r->opened) {
        exchange_respond(r->exchange, a->status, &h, length);
    }
}

static void attempt_send_on(struct attempt *a, struct chunkq *out)
{
    if (a->fill != NULL) { /* Asked here, since most have none, for each piece. */
        attempt_cache_add(a, out);
    }
    attempt_outside_add(a, out);
    if (a->req->guard != NULL) {
        req_undo(a->req, out, false);
    }
    if (a->req->as_list) {
        req_gemini_list(a->req, out, false);
    }
    a->req->spoke = a->req->spoke || out->n_bytes > 0;
    if (out->n_bytes > 0 && !exchange_send(a->req->exchange, out) && !a->paused) {
        a->paused = true;
        if (a->fetch != NULL) {
            fetch_pause(a->fetch);
        }
    }
}

bool attempt_may_speak(const struct attempt *a)
{
    return a->sm.state != ATTEMPT_RELAYING || (!a->paused && chat_answer_is_between(a->answer));
}

static void attempt_commit(struct attempt *a)
{
    sm_move(&a->sm, ATTEMPT_RELAYING);
    attempt_was_good(a);
    attempt_was_first(a);
    attempt_respond(a, -1, false);
    attempt_send_on(a, &a->hold);
}

static void attempt_end_response(struct attempt *a)
{
    struct headers trailers;

    headers_init(&trailers, a->req->arena);
    req_cost_header(a->req, &trailers);
    req_late_headers(a->req, &trailers);
    exchange_end(a->req->exchange, &trailers);
}

static void attempt_stop(struct attempt *a)
{
    struct fetch *f = a->fetch;

    a->fetch = NULL;
    if (f != NULL) {
        fetch_cancel(f);
    }
    timer_stop(&a->sim_timer);
}

static void attempt_done(struct attempt *a, enum attempt_charge charge, enum attempt_end end)
{
    if (a->sim_alive != NULL) {
        *a->sim_alive = false;
    }
    if (a->reservation != NULL) {
        attempt_settle(a, charge, end != ATTEMPT_OK);
    }
    if (end != ATTEMPT_OK) {
        metric_inc(METRIC_upstream_failures_total);
    }
    attempt_finish(a, end);
}

/* --- what the source says --- */

void attempt_on_head(struct attempt *a, int status, const struct headers *h)
{
    const struct provider *p = a->provider != NULL ? a->provider : provider_by_dialect(a->dialect);

    a->status = status;
    headers_init(&a->up_headers, &a->arena);
    for (size_t i = 0; i < h->n; i++) {
        headers_add(&a->up_headers, h->v[i].name, h->v[i].value);
    }
    a->verdict = provider_classify(p, status, h, SLICE(""));
    if (a->verdict == PROVIDER_OK && !provider_content_ok(h)) {
        a->verdict = PROVIDER_BAD;
    }
    attempt_pass_heard(a);
    a->raw = a->passes && a->verdict == PROVIDER_OK &&
             (!slice_starts(headers_get(h, "content-type"), SLICE("application/json")) ||
              (a->req != NULL && req_files_is_content(a->req)));
    a->framed = a->framed || a->raw || (a->stream && a->dialect == DIALECT_BEDROCK);
    attempt_learn(a);
    if (a->sm.state == ATTEMPT_SENDING) {
        sm_move(&a->sm, ATTEMPT_PEEKING);
    }
}

/* An error in place of content: as if the status had said so. */
static bool attempt_error_first(const struct attempt *a)
{
    return chat_answer_error(a->answer).n > 0 && !a->keeps && /* A job that failed has one. */
           (a->stream ? !chat_answer_content_sent(a->answer) : chat_answer_is_empty(a->answer));
}

/* Something that other candidates cannot take back goes to the client now. */
static bool attempt_is_due(const struct attempt *a)
{
    if (a->stream || a->raw) {
        return !a->holds && (a->raw || chat_answer_content_sent(a->answer) ||
                             chat_answer_terminal_seen(a->answer));
    }
    return a->hold.n_bytes > ANSWER_HOLD_BYTES && a->translate == NULL && a->req->files == NULL &&
           a->guard == NULL && !req_undoes(a->req) && !chat_answer_is_wanted(a->answer, CHAT_WHOLE);
}

static void attempt_was_filtered(struct attempt *a)
{
    attempt_stop(a);
    attempt_was_good(a);
    attempt_upstream_error(a, 502, "no_healthy_upstream", "its content filter refused");
    attempt_done(a, attempt_end_charge(a), ATTEMPT_FAILED);
}

static void attempt_peek(struct attempt *a)
{
    if (attempt_error_first(a)) {
        attempt_was_bad(a);
        attempt_upstream_error(a, 502, "no_healthy_upstream", "it answered with an error event");
        attempt_stop(a);
        attempt_done(a, attempt_end_charge(a), ATTEMPT_FAILED);
        return;
    }
    if (attempt_is_due(a)) {
        if (attempt_is_filtered(a)) {
            attempt_was_filtered(a);
            return;
        }
        attempt_commit(a);
    } else if (a->hold.n_bytes > ANSWER_WHOLE_BYTES_MAX) {
        (void)attempt_end_answer(a, 502, "upstream_bad_response", "The answer is too long.");
        attempt_stopped(a);
    }
}

static void attempt_bad_body(struct attempt *a)
{
    attempt_stop(a);
    attempt_was_bad(a);
    if (a->sm.state == ATTEMPT_RELAYING) {
        enum attempt_charge charge = attempt_cut_charge(a);
        attempt_break(a, 502, "upstream_bad_response", "The provider's stream is malformed.");
        attempt_done(a, charge, ATTEMPT_CUT);
        return;
    }
    a->hold_cut = true; /* Something has come. */
    attempt_upstream_error(a, 502, "upstream_bad_response", "its answer is malformed");
    attempt_done(a, attempt_unread_charge(a), ATTEMPT_FAILED);
}

int attempt_end_answer(struct attempt *a, int http, const char *code, const char *message)
{
    a->stop = (struct req_error){.http = http, .code = code, .message = message};
    return Q_EPERM;
}

/* Nothing of the piece that was seen is passed on. */
void attempt_stopped(struct attempt *a)
{
    enum attempt_charge charge = a->metered ? CHARGE_OBSERVED : attempt_cut_charge(a);
    enum attempt_end end = ATTEMPT_CUT;

    attempt_stop(a);
    attempt_was_good(a);
    if (a->sm.state == ATTEMPT_RELAYING) {
        attempt_break(a, a->stop.http, a->stop.code, a->stop.message);
    } else if (a->sm.state != ATTEMPT_DRAINING) {
        attempt_error(a, a->stop.http, a->stop.code, "%s", a->stop.message);
        end = ATTEMPT_REFUSED;
    }
    attempt_done(a, charge, end);
}

void attempt_on_body(struct attempt *a, struct block *block, const char *p, size_t n)
{
    struct chunkq out;
    int rv;

    if (a->verdict != PROVIDER_OK) {
        a->hold_cut = a->hold_cut || a->hold.n_bytes + n > ERROR_BODY_BYTES_MAX;
        if (!a->hold_cut && a->req != NULL) {
            chunkq_add(&a->hold, block, p, n);
        }
        return;
    }
    chunkq_init(&out);
    rv = a->framed ? attempt_feed(a, block, p, n, &out)
                   : chat_answer_feed(a->answer, block, p, n, &out);
    if (rv == 0 && a->translate != NULL) {
        rv = attempt_translate_some(a, &out, false);
    }
    if (rv == 0 && a->guard != NULL) {
        rv = attempt_guard_some(a, &out, false);
    }
    if (rv != 0) {
        chunkq_deinit(&out);
        if (rv == Q_EPERM) {
            attempt_stopped(a);
        } else {
            attempt_bad_body(a);
        }
        return;
    }
    switch ((enum attempt_state)a->sm.state) {
    case ATTEMPT_PEEKING:
        chunkq_move(&a->hold, &out);
        attempt_peek(a);
        break;
    case ATTEMPT_RELAYING:
        attempt_send_on(a, &out);
        break;
    case ATTEMPT_DRAINING: /* We are here for the usage, and for who reads along. */
        attempt_cache_add(a, &out);
        break;
    case ATTEMPT_RESERVING:
    case ATTEMPT_SENDING:
    case ATTEMPT_DONE:
        break;
    }
    chunkq_deinit(&out);
}

/* --- ends --- */

/* The provider's own error body, unchanged. */
static void attempt_forward_error(struct attempt *a, struct slice body)
{
    char code[32];

    record_why(a->req->record, "%.*s answered %d.", SLICE_FMT(a->candidate.provider->name),
               a->status);
    (void)snprintf(code, sizeof code, "upstream_%d", a->status);
    (void)slice_copy_str(slice_str(code), a->req->record->code, sizeof a->req->record->code);
    if (a->verdict != PROVIDER_CLIENT_ERROR && a->verdict != PROVIDER_TOO_LONG &&
        a->verdict != PROVIDER_FILTERED) {
        req_retry_tell(a->req);
    }
    attempt_settle(a, attempt_error_charge(a), true);
    if (a->translate != NULL) {
        attempt_translate_error(a, body, &a->hold);
        body = slice_of(arena_alloc(&a->arena, a->hold.n_bytes), a->hold.n_bytes);
        (void)chunkq_peek(&a->hold, 0, (char *)(uintptr_t)body.p, body.n);
    }
    attempt_respond(a, (int64_t)a->hold.n_bytes, true);
    if (a->req->opened) {
        req_break(a->req, NULL, body);
    } else {
        (void)exchange_send(a->req->exchange, &a->hold);
        exchange_end(a->req->exchange, NULL);
    }
    attempt_done(a, CHARGE_NOTHING, ATTEMPT_OK);
}

static void attempt_on_error_end(struct attempt *a)
{
    char head[1024];
    size_t n = chunkq_peek(&a->hold, 0, head, sizeof head);
    enum attempt_charge charge;
    struct slice body;
    bool may_forward;

    if (a->status >= 300 &&
        a->verdict != PROVIDER_BAD) { /* The body may say more: out of quota, for one. */
        a->verdict =
            provider_classify(a->provider != NULL ? a->provider : provider_by_dialect(a->dialect),
                              a->status, &a->up_headers, slice_of(head, n));
    }
    if (attempt_pass_next(a)) {
        return;
    }
    attempt_judge(a);
    may_forward = (a->verdict == PROVIDER_CLIENT_ERROR || a->verdict == PROVIDER_TOO_LONG ||
                   a->verdict == PROVIDER_FILTERED || a->verdict == PROVIDER_FAILED ||
                   a->verdict == PROVIDER_OVERLOADED || a->verdict == PROVIDER_FORBIDDEN ||
                   a->verdict == PROVIDER_NO_MODEL || (a->own_key && a->verdict != PROVIDER_BAD)) &&
                  !attempt_may_go_on(a);
    if (a->req != NULL && may_forward && attempt_body_is_fit(a, &body)) {
        attempt_forward_error(a, body);
        return;
    }
    charge = a->verdict == PROVIDER_BAD && a->status < 300 ? attempt_unread_charge(a)
                                                           : attempt_error_charge(a);
    attempt_verdict_error(a);
    attempt_done(a, charge, ATTEMPT_FAILED);
}

static void attempt_on_cut(struct attempt *a, enum attempt_charge charge, const char *why)
{
    attempt_was_bad(a);
    if (a->sm.state == ATTEMPT_RELAYING) {
        attempt_break(a, 502, "upstream_bad_response", "The provider's stream was cut.");
        attempt_done(a, charge, ATTEMPT_CUT);
        return;
    }
    attempt_upstream_error(a, 502, "upstream_bad_response", "%s", why);
    attempt_done(a, charge, ATTEMPT_FAILED);
}

static void attempt_add_cost(struct attempt *a)
{
    char text[AMOUNT_TEXT_BYTES];

    if (a->req->include_cost) {
        chat_answer_add_cost(a->answer, slice_str(amount_text(a->req->cost_pusd, 12, text)),
                             &a->hold);
    }
}

/* @rv of chat_answer_end(). */
static const char *attempt_end_fault(const struct attempt *a, int rv)
{
    return chat_answer_error(a->answer).n > 0 ? "it answered with an error"
           : rv == Q_EPROTO                   ? "it answered in one piece, not with a stream"
                                              : "its answer ended too early";
}

static void attempt_tell_whole(struct attempt *a)
{
    if (a->job != NULL && attempt_job_wait(a, attempt_tell_whole)) {
        return;
    }
    if (a->keeps && a->req->files != NULL) {
        req_files_answer(a->req, a, &a->hold);
    }
    attempt_cache_add(a, &a->hold);
    attempt_cache_whole(a);
    req_undo(a->req, &a->hold, true);
    req_habit_answer(a->req, &a->hold);
    attempt_respond(a, (int64_t)a->hold.n_bytes, true);
    (void)exchange_send(a->req->exchange, &a->hold);
    exchange_end(a->req->exchange, NULL);
    attempt_done(a, CHARGE_NOTHING, ATTEMPT_OK); /* Settled by now. */
}

/* A JSON answer, whole: its cost goes into a header. */
static void attempt_end_whole(struct attempt *a)
{
    if (a->keeps && req_files_turn_page(a)) {
        chunkq_consume(&a->hold, a->hold.n_bytes);
        chat_answer_over(a->answer);
        chat_answer_begin(a->answer, false, false, 1);
        a->status = 0;
        sm_move(&a->sm, ATTEMPT_SENDING);
        attempt_send_now(a);
        return;
    }
    attempt_settle(a, attempt_end_charge(a), false);
    attempt_add_cost(a);
    if (chat_answer_show(a->answer, &a->hold) != 0) {
        attempt_stopped(a);
        return;
    }
    if (a->translate != NULL && translate_whole(a->translate, &a->hold) != 0) {
        attempt_upstream_error(a, 502, "upstream_bad_response", "its answer is malformed");
        attempt_done(a, CHARGE_NOTHING, ATTEMPT_FAILED);
        return;
    }
    if (attempt_guard_whole(a, &a->hold) != 0) {
        attempt_stopped(a);
    } else if (!attempt_outside(a, &a->hold, attempt_tell_whole)) {
        attempt_tell_whole(a);
    }
}

static void attempt_end_stream(struct attempt *a, struct chunkq *out)
{
    bool broken = chat_answer_error(a->answer).n > 0;
    bool ended = a->req->dialect == DIALECT_RESPONSES; /* It has an event for that end. */

    attempt_settle(a, attempt_end_charge(a), broken);
    req_undo(a->req, out, true);
    req_gemini_list(a->req, out, true);
    (void)exchange_send(a->req->exchange, out);
    if (broken && !ended) {
        exchange_abort(a->req->exchange); /* The error event went through as it came. */
    } else {
        attempt_end_response(a);
    }
}

/* A good end, of which a->late has not gone on. */
static void attempt_end_good(struct attempt *a)
{
    if (a->sm.state == ATTEMPT_PEEKING) {
        attempt_commit(a);
    }
    attempt_cache_add(a, &a->late);
    attempt_cache_whole(a);
    if (a->sm.state == ATTEMPT_RELAYING) {
        attempt_end_stream(a, &a->late);
    }
    attempt_done(a, attempt_end_charge(a), ATTEMPT_OK);
}

void attempt_on_end(struct attempt *a)
{
    struct chunkq out;
    int rv;

    if (a->verdict != PROVIDER_OK) {
        attempt_on_error_end(a);
        return;
    }
    chunkq_init(&out);
    rv = a->framed ? attempt_feed_end(a, &out) : chat_answer_end(a->answer, &out);
    if (rv == 0) {
        rv = attempt_translate_some(a, &out, true);
    }
    if (rv == 0) {
        rv = attempt_guard_some(a, &out, true);
    }
    if (rv == Q_EPERM) {
        chunkq_deinit(&out);
        attempt_stopped(a);
        return;
    }
    if (rv != 0 || (a->sm.state == ATTEMPT_PEEKING && attempt_error_first(a))) {
        chunkq_deinit(&out);
        attempt_on_cut(a, chat_answer_is_empty(a->answer) ? CHARGE_NOTHING : attempt_cut_charge(a),
                       attempt_end_fault(a, rv));
        return;
    }
    if (chat_answer_error(a->answer).n > 0 && !a->keeps) {
        attempt_was_bad(a);
    } else {
        attempt_was_good(a); /* Also when the client has left. */
        attempt_was_whole(a);
    }
    if (a->sm.state == ATTEMPT_PEEKING && attempt_is_filtered(a)) {
        chunkq_deinit(&out);
        attempt_was_filtered(a);
        return;
    }
    if (a->sm.state == ATTEMPT_PEEKING && !a->stream && !a->raw) {
        chunkq_move(&a->hold, &out);
        attempt_end_whole(a);
        return;
    }
    chunkq_move(a->holds && a->sm.state == ATTEMPT_PEEKING ? &a->hold : &a->late, &out);
    if (!attempt_outside(a, a->holds ? &a->hold : &a->late, attempt_end_good)) {
        attempt_end_good(a);
    }
}

static void attempt_failure_error(struct attempt *a, const struct fetch_failure *why)
{
    if (why->status == Q_ETIMEDOUT && why->stage != FETCH_CONNECTING) {
        attempt_upstream_error(a, 504, "upstream_timeout", "%s", why->why);
    } else if (why->status == Q_ETLS) {
        attempt_upstream_error(a, 502, "upstream_tls", "%s", why->why);
    } else if (why->status == Q_EPROTO || why->status == Q_ETOOBIG ||
               why->stage == FETCH_STREAMING) {
        attempt_upstream_error(a, 502, "upstream_bad_response", "%s", why->why);
    } else if (why->status == Q_EBUSY) {
        attempt_error(a, 503, "overloaded", "This node cannot reach the provider %.*s now: %s.",
                      SLICE_FMT(a->candidate.provider->name), why->why);
    } else {
        attempt_upstream_error(a, 502, "upstream_unreachable", "%s", why->why);
    }
}

void attempt_on_fail(struct attempt *a, const struct fetch_failure *why)
{
    enum attempt_charge charge = why->maybe_processed ? attempt_cut_charge(a) : CHARGE_NOTHING;

    if (a->sm.state == ATTEMPT_RELAYING && chat_answer_terminal_seen(a->answer)) {
        attempt_on_end(a); /* A dirty close after the terminal event is a success. */
        return;
    }
    if (a->verdict != PROVIDER_OK && a->status != 0) { /* An error answer that was cut. */
        a->hold_cut = true;
        attempt_on_error_end(a);
        return;
    }
    if (a->sm.state == ATTEMPT_RELAYING) {
        attempt_on_cut(a, attempt_cut_charge(a), why->why);
        return;
    }
    if (why->status != Q_EBUSY) { /* That is our own. */
        attempt_was_bad(a);
    }
    attempt_failure_error(a, why);
    attempt_done(a, charge, ATTEMPT_FAILED);
}
