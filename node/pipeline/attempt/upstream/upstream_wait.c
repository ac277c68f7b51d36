/* The waits for a provider's first content, and for the rest of a stream that has stalled. The
 * fetch's own timeouts count bytes, so a provider that sends only keep-alives would pass them for
 * ever. The client's own timeout counts the gateway's keep-alives, so it is applied here. */
#include "node/gov/health/blame.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/attempt/failover/hedge.h"
#include "node/pipeline/attempt/money/closing.h"
#include "node/pipeline/attempt/money/recount.h"
#include "node/pipeline/attempt/relay/restart.h"
#include "node/pipeline/request/agent.h"
#include "node/pipeline/request/declared.h"

#define WAIT_AGAIN_MS 5
constexpr uint64_t WAIT_STALL_US = 10 * HEALTH_SECOND_US; /* No shorter silence ends a stream. */
/* Claude Code, and Node's fetch(), leave a response that has been silent for so long. */
constexpr uint64_t WAIT_SILENT_BODY_MS = 300000;

/* A stream can have content and still be held, for a guardrail. */
static bool wait_is_over(const struct attempt *a)
{
    return a->upstream.probe != NULL ||
           (a->sm.state != ATTEMPT_SENDING && a->sm.state != ATTEMPT_PEEKING &&
            a->standby == NULL) ||
           a->relay.reviewer != NULL || (a->stream && chat_answer_content_sent(a->relay.parser));
}

/* The provider is not read during a step on another thread, so it gets time after that. */
static bool wait_has_expired(struct attempt *a)
{
    if (a->reservation.meter_wait_until_ms != 0) { /* It has sent output, which is waiting. */
        a->upstream.was_paused = true;
    } else if (a->relay.offloaded) {
        a->upstream.was_paused =
            a->req != NULL && borrow_postpones_timer(a->req, &a->upstream.first_timer);
        return false;
    }
    if (a->upstream.was_paused) {
        a->upstream.was_paused = false;
        timer_start(&a->upstream.first_timer, WAIT_AGAIN_MS);
        return false;
    }
    return !wait_is_over(a);
}

/* Only usage lowers what a call counts, and closing it seldom lowers its bill. After its final
 * event, a stream has nothing more to tell. */
static bool wait_reads_on(const struct attempt *a)
{
    return a->upstream.fetch != NULL && a->upstream.sent && a->reservation.open != NULL &&
           a->reservation.billing != BILLING_FIXED && !attempt_is_free(a) &&
           (a->sm.state != ATTEMPT_RELAYING ||
            (a->stream && !chat_answer_terminal_seen(a->relay.parser))) &&
           !a->relay.may_be_empty &&
           (a->upstream.status == 0 ||
            (!upstream_has_error(&a->upstream) && !attempt_stream_has_failed(a))) &&
           !closing_stops_billing(a);
}

void attempt_wait_on_late(struct attempt *a, const struct fetch_failure *why)
{
    enum attempt_end end = ATTEMPT_FAILED;

    if (a->upstream.has_expired) {
        return;
    }
    if (!wait_reads_on(a)) {
        attempt_upstream_cancel(a);
        attempt_on_fail(a, why);
        return;
    }
    attempt_conclude(a, VERDICT_END_CUT, why);
    if (a->sm.state == ATTEMPT_RELAYING) {
        end = restart_or_abort(a, why->why, "The provider's stream was cut off.");
        recount_begin(a); /* It needs the request, and the usage may never come. */
    } else {
        attempt_failure_error(a, why);
    }
    a->upstream.has_expired = true;
    if (a->call != NULL) { /* The client neither pays nor waits for the rest. */
        a->upstream.has_rival = true;
    }
    attempt_abandon(a, end);
}

static void wait_on_timer(struct timer *t)
{
    struct attempt *a = CONTAINER_OF(t, struct attempt, upstream.first_timer);
    const struct fetch_failure late = {
        .status = Q_ETIMEDOUT,
        .stage = FETCH_SENT,
        .maybe_processed = a->upstream.sent || a->upstream.sim != NULL,
        .why = "it sent no content within the route's first_token timeout"};

    if (wait_has_expired(a)) {
        attempt_wait_on_late(a, &late);
    }
}

/* A client's impatience is not the provider's fault, and does not stop its bill. */
static void wait_on_client_timer(struct timer *t)
{
    struct attempt *a = CONTAINER_OF(t, struct attempt, upstream.first_timer);

    if (!wait_has_expired(a)) {
        return;
    }
    if (a->upstream.status != 0 && upstream_has_error(&a->upstream)) {
        wait_on_timer(t); /* The status is the outcome, and only its body is late. */
        return;
    }
    attempt_upstream_error(a, 504, "upstream_timeout",
                           "it sent no content within the timeout that the request sets");
    attempt_abandon(a, ATTEMPT_FAILED);
}

void attempt_wait_begin(struct attempt *a)
{
    uint64_t route_ms = a->stream ? route_first_token_ms(&a->call->plan, &a->candidate) : 0;
    uint64_t client_ms = a->candidate.client_timeout_ms;
    bool by_client = client_ms > 0 && (route_ms == 0 || client_ms < route_ms);

    if (by_client || route_ms > 0) {
        timer_init(&a->upstream.first_timer, a->worker->loop,
                   by_client ? wait_on_client_timer : wait_on_timer);
        timer_start(&a->upstream.first_timer, by_client ? client_ms : route_ms);
    }
}

/* --- stalls --- */

/* Returns how long the client would wait for the provider's next byte without the gateway, or 0 if
 * that is not known. Most SDKs that declare no read timeout apply theirs only to the head. Claude
 * Code declares twice what it waits. */
static uint64_t wait_patience_ms(const struct attempt *a, const struct req *r)
{
    const struct headers *h = &exchange_request(r->exchange)->headers;
    const bool is_claude = agent_is(r, AGENT_CLAUDE_CODE);
    const uint64_t ms = declared_timeout_ms(h);
    const uint64_t body_ms = MAX(is_claude ? ms / 2 : ms, WAIT_SILENT_BODY_MS);

    if (ms == 0) {
        return is_claude ? body_ms : 0;
    }
    if (a->upstream.status == 0) {
        return MIN(ms, body_ms);
    }
    return headers_has(h, "x-stainless-read-timeout") || headers_has(h, "x-server-timeout")
               ? ms
               : body_ms;
}

/* Whether the target has been ejected during this silence, which is also unusual there. It may be
 * back by then, but this stream is not. */
static bool wait_is_stalled(struct attempt *a, uint64_t now_us)
{
    const struct health_watch *w = &a->upstream.health.watch;

    if (w->record == NULL || w->first_us == 0 || w->ignores_silence ||
        chat_answer_output_bytes(a->relay.parser) > w->bytes) {
        a->upstream.saw_ejection = false;
        return false;
    }
    if (atomic_load(&w->record->diverts)) {
        const enum incident_cause cause = health_ask(w->record, w->of, false, now_us).cause;

        a->upstream.saw_ejection |=
            cause == INCIDENT_HANGING || cause == INCIDENT_STALLED || cause == INCIDENT_SILENT;
    }
    return a->upstream.saw_ejection && w->is_struck &&
           health_age(w->output_us, now_us) >= WAIT_STALL_US;
}

/* As with a timeout that the request sets, the provider's health is not affected. */
static void wait_on_client_impatient(struct attempt *a)
{
    static const char why[] = "it sent nothing for as long as the client's own timeout";
    enum attempt_end end = ATTEMPT_FAILED;

    if (a->sm.state == ATTEMPT_RELAYING) {
        end = restart_or_abort(a, why, "The provider's stream has stalled.");
    } else {
        attempt_upstream_error(a, 504, "upstream_timeout", why);
    }
    a->upstream.has_rival = true;
    attempt_abandon(a, end);
}

bool attempt_wait_on_tick(struct attempt *a, bool is_up_to_provider)
{
    static const struct fetch_failure stall = {.status = Q_ETIMEDOUT,
                                               .stage = FETCH_STREAMING,
                                               .maybe_processed = true,
                                               .why = "its stream stalled, and it was ejected"};
    const struct call *call = a->standby != NULL ? hedge_idle_call(a->standby) : a->call;
    struct attempt_upstream *u = &a->upstream;
    uint64_t ms;

    u->silent_ticks = is_up_to_provider ? u->silent_ticks + 1 : 0;
    if (!is_up_to_provider || !a->stream || call == NULL || upstream_has_error(u) ||
        chat_answer_terminal_seen(a->relay.parser) || attempt_stream_has_failed(a)) {
        return false;
    }
    if (a->call != NULL && wait_is_stalled(a, loop_now_us(a->worker->loop))) {
        attempt_wait_on_late(a, &stall);
        return true;
    }
    /* The first tick may come just after a byte. Before the head, the client times out itself. */
    if (u->silent_ticks < 2 || !(call->req->head_sent || call->req->responded) ||
        (ms = wait_patience_ms(a, call->req)) == 0 ||
        (u->silent_ticks - 1) * (uint64_t)HEALTH_TICK_MS < ms) {
        return false;
    }
    wait_on_client_impatient(a);
    return true;
}

void attempt_wait_keepalive(struct attempt *a, struct slice piece)
{
    bool relayed = a->sm.state == ATTEMPT_RELAYING && a->translation.translator == NULL;

    if (a->call == NULL || upstream_has_error(&a->upstream) || relayed ||
        !(slice_starts(piece, SLICE(":")) || slice_starts(piece, SLICE("event: ping")) ||
          slice_trim(piece).n == 0)) {
        return;
    }
    /* Anthropic sends one ping just before its first token. That is no reason to send the head
     * early, without the provider's headers. */
    if (a->upstream.kept_alive) {
        call_keepalive_forward(a->call);
    }
    a->upstream.kept_alive = true;
}
