#include "node/pipeline/attempt/relay/cutoff.h"

#include "base/check.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/hedge.h"
#include "node/pipeline/attempt/money/cost.h"
#include "node/pipeline/attempt/money/sizing.h"
#include "node/pipeline/attempt/relay/cutoff_note.h"
#include "node/pipeline/attempt/relay/response_id.h"
#include "node/pipeline/attempt/relay/restart.h"
#include "node/pipeline/call/hint.h"
#include "node/pipeline/request/agent.h"
#include "node/pipeline/request/declared.h"
#include "node/pipeline/request/record/held_row.h"

/* A JSON response whose repeat is under way. */
struct cutoff_kept {
    struct chunkq body;
    struct headers headers;
    struct candidate candidate;
    struct delivery_due *due; /* What a customer owes if it is served, or NULL. */
    struct record record;     /* As it was when the repeat began. */
    uint64_t response_key;
};

/* It is attached to a request only once there is something to remember. */
struct cutoff {
    struct req *req;
    uint64_t hint;        /* The limit that has cut off the conversation's last turn, or 0. */
    struct hint_id id;    /* Of that hint. */
    int64_t least_output; /* Of the repeat; 0 if there is none. */
    bool follows_unread;
    struct cutoff_kept *kept;
};

static const struct filter cutoff_filter;

static struct cutoff *cutoff_of(struct req *r)
{
    struct cutoff *c = filter_state(r, &cutoff_filter);

    if (c == nullptr) {
        c = filter_attach(r, &cutoff_filter, sizeof *c);
        c->req = r;
    }
    return c;
}

/* --- the larger limit --- */

/* A request that asks for no more than was cut off, such as an agent's aside, leaves the hint. */
static void cutoff_take_hint(struct attempt *a)
{
    const struct hint_id id = call_conversation_id(a->call);
    const uint64_t limit = hint_get(a->worker, HINT_CUT_OFF, id);

    if (limit != 0 && a->admission.facts.output > (int64_t)limit) {
        struct cutoff *c = cutoff_of(a->req);

        c->id = id;
        c->hint = hint_take(a->worker, HINT_CUT_OFF, id);
    }
}

static bool cutoff_has_cause(const struct cutoff *c)
{
    return c != nullptr && (c->hint != 0 || c->least_output != 0);
}

static enum step_result cutoff_size(struct attempt *a)
{
    const struct cutoff *c;

    if (!a->admission.hard) {
        return STEP_NEXT;
    }
    c = a->req->filters != nullptr ? filter_state(a->req, &cutoff_filter) : nullptr;
    if (!cutoff_has_cause(c) && call_may_have_hint(a->call, HINT_CUT_OFF) &&
        call_generates_text(a->call)) {
        cutoff_take_hint(a);
        c = filter_state(a->req, &cutoff_filter);
    }
    if (c != nullptr) {
        a->admission.takes_all = cutoff_has_cause(c) || c->follows_unread;
        a->admission.least_output = c->least_output;
        a->relay.hold_document = a->relay.hold_document || c->kept != nullptr;
    }
    return STEP_NEXT;
}

const struct attempt_step cutoff_step = {"cutoff", .run = cutoff_size};

/* The hint may still be on its way from that call's node. */
void cutoff_follow_unread(struct attempt *a)
{
    cutoff_of(a->req)->follows_unread = true;
    a->admission.takes_all = true;
    record_why(a->req->record, "The call that its client had left was cut off.");
}

static void cutoff_leave_hint(const struct attempt *a, struct hint_id id, uint64_t limit)
{
    hint_set(a->worker, HINT_CUT_OFF, id, limit, HINT_TTL_MS_MAX);
}

/* The usual limit falls as the budget is spent, so a response that comes near it counts too. */
static bool cutoff_still_needs(uint64_t hint, uint64_t output_tokens)
{
    return hint != 0 && output_tokens >= hint - hint / 4;
}

/* --- a call that is only read for its usage --- */

struct cutoff_watch {
    struct attempt *attempt;
    struct hint_id id;
    uint64_t hint;    /* The one that its request has taken, or 0. */
    bool can_grow;    /* The budgets could pay for more. */
    bool was_stopped; /* Its client wanted no more of it, so nothing is lost. */
    bool is_cut;
};

static void cutoff_on_watched(void *state)
{
    struct cutoff_watch *w = state;
    const struct attempt *a = w->attempt;

    w->is_cut = a->admission.lowered_for != nullptr && cutoff_note_is_due(a);
    if (w->is_cut && w->can_grow) {
        cutoff_leave_hint(a, w->id, (uint64_t)a->admission.facts.output);
    } else if (cutoff_still_needs(w->hint, chat_answer_usage(a->relay.parser)->output_tokens)) {
        cutoff_leave_hint(a, w->id, w->hint);
    }
}

/* No retry gets such a response, so each pays for it again. */
static void cutoff_end_watch(void *state)
{
    const struct cutoff_watch *w = state;
    struct req_late_cost *late = &w->attempt->late;
    struct buf old = late->row;
    struct row row;

    if (!w->is_cut || w->was_stopped) {
        return;
    }
    late->cost.is_twice = late->cost.is_twice || !w->attempt->stream;
    if (late->req != nullptr) {
        late->req->record->marks |= MARK_CUT_OFF;
    } else if (held_row_decode(&old, &row)) {
        row.marks |= MARK_CUT_OFF;
        held_row_init(&late->row, &row);
        buf_deinit(&old);
    }
}

static void cutoff_watch(struct attempt *a, const struct cutoff *c)
{
    static const struct response_filter filter = {.on_complete = cutoff_on_watched,
                                                  .end = cutoff_end_watch};
    const uint64_t hint = c != nullptr ? c->hint : 0;

    if (a->reservation.open != nullptr && (a->admission.lowered_for != nullptr || hint != 0) &&
        response_filter_state(a, &filter) == nullptr) {
        *(struct cutoff_watch *)response_filter_add(a, &filter, sizeof(struct cutoff_watch)) =
            (struct cutoff_watch){.attempt = a,
                                  .id = call_conversation_id(a->call),
                                  .hint = hint,
                                  .can_grow = sizing_larger_output(a) > 0,
                                  .was_stopped = a->stream && a->req->record->client_left};
    }
}

/* --- the end of a response --- */

void cutoff_on_head(struct attempt *a)
{
    a->relay.holds_end = a->stream;
    a->relay.hold_document = true;
    if (a->req != nullptr) {
        cutoff_note_expect(a->req);
    }
}

/* A longer response takes longer, and a client that leaves meanwhile would get neither. */
static bool cutoff_has_time(const struct attempt *a)
{
    const struct req *r = a->req;
    const uint64_t now_us = loop_now_us(a->worker->loop);
    const uint64_t end_ms =
        (now_us - r->record->started_us + (now_us - a->upstream.sent_us) * 5 / 4) / 1000;
    const uint64_t declared_ms = declared_timeout_ms(&exchange_request(r->exchange)->headers);

    return (declared_ms == 0 || end_ms < declared_ms) &&
           (r->timeout_ms == 0 || end_ms < r->timeout_ms);
}

static bool cutoff_may_repeat(const struct attempt *a)
{
    if (a->sm.state == ATTEMPT_RELAYING) {
        return restart_is_possible(a);
    }
    return restart_is_harmless(a) && (a->stream || cutoff_has_time(a));
}

/* The AI SDK is a library, and passes an error in a stream on to its caller. */
static bool cutoff_may_invite(const struct attempt *a)
{
    return a->sm.state == ATTEMPT_RELAYING && a->req->caller.agent != nullptr &&
           !agent_is(a->req, AGENT_AI_SDK) && restart_is_harmless(a);
}

static void cutoff_repeat(struct attempt *a)
{
    a->req->record->marks |= MARK_REPEATED;
    failover_repeat(a->call, !a->stream);
    attempt_done(a, CHARGE_NOTHING, ATTEMPT_FAILED); /* It has already been settled. */
}

static void cutoff_repeat_stream(struct attempt *a)
{
    hedge_on_win(a);
    attempt_error(a, 502, "response_cut_off", "%s", cutoff_note_text(a, &a->arena));
    if (a->sm.state == ATTEMPT_RELAYING) {
        restart_begin(a);
    }
    delivery_discard(a);
    cutoff_repeat(a);
}

/* The agent's retry generates all of it again. */
static void cutoff_invite(struct attempt *a)
{
    struct record *rec = a->req->record;

    attempt_settle(a, attempt_end_charge(a), true);
    rec->finish_reason = finish_name(FINISH_LENGTH);
    cost_replace_calls(rec);
    restart_invite(
        a, "response_cut_off",
        arena_printf(&a->arena, "%s A retry gets a higher limit.", cutoff_note_text(a, &a->arena)));
    attempt_done(a, CHARGE_NOTHING, ATTEMPT_CUT);
}

/* Returns sizing_larger_output(), and leaves the hint if there is one. */
static int64_t cutoff_look_ahead(struct attempt *a)
{
    const int64_t larger = sizing_larger_output(a);

    if (larger > 0) {
        cutoff_leave_hint(a, call_conversation_id(a->call), (uint64_t)a->admission.facts.output);
    }
    return larger;
}

void cutoff_on_leave(struct attempt *a)
{
    const struct cutoff *c = filter_state(a->req, &cutoff_filter);
    const bool is_relaying = a->sm.state == ATTEMPT_RELAYING;
    struct record *rec = a->req->record;

    /* At a deadline, a kept response takes the place of its repeat. */
    if (a->sm.state == ATTEMPT_RESERVING || !call_generates_text(a->call) ||
        (cutoff_has_kept(a->call) && !rec->client_left)) {
        return;
    }
    if (rec->attempts > 1 && a->reservation.open != nullptr &&
        (is_relaying || (c != nullptr && c->least_output != 0))) {
        cost_replace_calls(rec); /* Its own cost will arrive as a late one. */
    }
    if (is_relaying) {
        rec->finish_reason = finish_name(chat_answer_finish(a->relay.parser));
    }
    if ((rec->marks & MARK_CUT_OFF) != 0) {
        return;
    }
    if (a->relay.parser == nullptr || (!a->stream && !is_relaying) || !cutoff_note_is_due(a)) {
        cutoff_watch(a, c);
        return;
    }
    rec->marks |= MARK_CUT_OFF;
    (void)cutoff_look_ahead(a);
    record_why(rec, "%s", cutoff_note_text(a, &a->arena));
}

bool cutoff_on_end(struct attempt *a)
{
    struct cutoff *c;
    int64_t larger;

    if (a->req == nullptr || attempt_stream_has_failed(a) || !cutoff_note_is_due(a)) {
        return false;
    }
    c = cutoff_of(a->req);
    larger = cutoff_look_ahead(a);
    cutoff_note_prepare(a);
    if (larger > 0 && c->least_output == 0 && cutoff_may_repeat(a)) {
        c->least_output = larger;
        if (!a->stream) {
            a->delivery.is_tentative = true;
            return false;
        }
        cutoff_repeat_stream(a);
        return true;
    }
    a->req->record->marks |= MARK_CUT_OFF;
    /* A request that had all that was free is not invited again, so no agent pays in a loop. */
    if (larger > 0 && !a->admission.takes_all && cutoff_may_invite(a)) {
        cutoff_invite(a);
        return true;
    }
    record_why(a->req->record, "%s", cutoff_note_text(a, &a->arena));
    return false;
}

static bool cutoff_is_whole(const struct attempt *a)
{
    return chat_answer_terminal_seen(a->relay.parser) &&
           cost_is_reported(a, chat_answer_usage(a->relay.parser));
}

bool cutoff_on_block(struct attempt *a)
{
    if (a->req == nullptr) {
        return false;
    }
    if (a->delivery.is_tentative) { /* It is not kept, so no client ever gets it. */
        attempt_error(a, 502, "response_cut_off", "%s", cutoff_note_text(a, &a->arena));
        delivery_end(a, true);
        cutoff_repeat(a);
        return true;
    }
    if (!a->stream || !cutoff_is_whole(a)) {
        cutoff_on_leave(a);
        return false;
    }
    if ((a->req->record->marks & MARK_CUT_OFF) != 0 || !cutoff_note_is_due(a)) {
        return false;
    }
    attempt_upstream_cancel(a);
    attempt_judge(a, VERDICT_END_COMPLETE, nullptr);
    return cutoff_on_end(a);
}

/* --- a JSON response during its repeat --- */

void cutoff_keep(struct attempt *a)
{
    struct req *r = a->req;
    struct cutoff_kept *k = arena_zalloc(r->arena, sizeof *k);
    struct headers h;

    headers_init(&h, &a->arena);
    attempt_own_headers(a, &h);
    headers_init(&k->headers, r->arena);
    headers_copy(&k->headers, &h);
    response_id_note(a);
    k->response_key = r->log.response_key;
    k->candidate = a->candidate;
    k->candidate.model = arena_slice(r->arena, a->candidate.model);
    k->due = delivery_set_aside(a);
    k->record = *r->record;
    chunkq_init(&k->body);
    chunkq_move(&k->body, &a->relay.hold);
    cutoff_of(r)->kept = k;
    attempt_error(a, 502, "response_cut_off", "%s", cutoff_note_text(a, &a->arena));
    cutoff_repeat(a);
}

bool cutoff_has_kept(const struct call *call)
{
    const struct cutoff *c = filter_state(call->req, &cutoff_filter);

    return c != nullptr && c->kept != nullptr;
}

/* The record describes the kept response again, and the repeat is what was paid twice. */
static void cutoff_restore_record(struct req *r, const struct cutoff_kept *k)
{
    const struct record *was = &k->record;
    struct record *rec = r->record;

    memcpy(rec->provider, was->provider, sizeof rec->provider);
    memcpy(rec->model, was->model, sizeof rec->model);
    rec->code[0] = 0;
    rec->lowered_output = was->lowered_output;
    rec->reserved_pusd = was->reserved_pusd;
    rec->twice_pusd = was->twice_pusd + i128_to_i64_sat(rec->cost_pusd - was->cost_pusd);
    rec->twice_markup_pusd =
        was->twice_markup_pusd + i128_to_i64_sat(rec->markup_pusd - was->markup_pusd);
    rec->finish_reason = finish_name(FINISH_LENGTH);
    rec->marks |= MARK_CUT_OFF;
    rec->first_byte_us = loop_now_us(r->worker->loop) - rec->started_us;
    r->log.response_key = k->response_key;
    record_why(rec, "The repeat failed, so the first response was served.");
}

bool cutoff_serve_kept(struct call *call)
{
    struct req *r = call->req;
    struct cutoff *c = filter_state(r, &cutoff_filter);
    struct cutoff_kept *k = c != nullptr ? c->kept : nullptr;
    struct body_document doc;

    if (k == nullptr) {
        return false;
    }
    c->kept = nullptr;
    cutoff_restore_record(r, k);
    /* A customer whose repeat a guardrail has blocked has paid for that one. */
    delivery_resolve(r, k->due, record_charged(r->record) == record_charged(&k->record));

    /* The filters expect an attempt. As for a cache hit, it has sent nothing. */
    call->attempt = attempt_new(call, k->candidate);
    doc = body_document_of(&k->body);
    call_filter_document(call, &doc);
    attempt_free(call->attempt);
    call->attempt = nullptr;
    req_cost_headers(r, &k->headers);
    (void)req_respond(r, 200, &k->headers, &k->body);
    chunkq_deinit(&k->body);
    return true;
}

static void cutoff_on_request_end(void *state)
{
    struct cutoff *c = state;
    struct record *rec = c->req->record;

    if (c->least_output != 0 && !rec->client_left &&
        (c->req->error.http != 0 || rec->status >= 400)) {
        rec->marks |=
            MARK_CUT_OFF; /* Its repeat has failed, so the cut has cost it the response. */
    }
    if (c->kept != nullptr) {
        delivery_resolve(c->req, c->kept->due, false);
        chunkq_deinit(&c->kept->body);
    }
    /* A request that made no call passes its turn on. */
    if (cutoff_still_needs(c->hint, rec->output_tokens) ||
        (c->hint != 0 &&
         ((rec->calls == nullptr && !rec->is_one_call) || (rec->marks & MARK_REJOINED) != 0))) {
        hint_set(c->req->worker, HINT_CUT_OFF, c->id, c->hint, HINT_TTL_MS_MAX);
    }
}

static const struct filter cutoff_filter = {"cutoff", .end = cutoff_on_request_end};
