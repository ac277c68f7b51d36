/* The wait for a provider's first content. The fetch's own timeouts count bytes, so a provider that
 * sends only keep-alives would pass them for ever. */
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/attempt/money/closing.h"
#include "node/pipeline/attempt/money/recount.h"

#define WAIT_AGAIN_MS 5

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
    const bool has_begun = a->sm.state == ATTEMPT_RELAYING;

    if (a->upstream.has_expired) {
        return;
    }
    if (!wait_reads_on(a)) {
        attempt_upstream_cancel(a);
        attempt_on_fail(a, why);
        return;
    }
    attempt_conclude(a, VERDICT_END_CUT, why);
    if (has_begun) {
        attempt_abort(a, 502, "upstream_bad_response", "The provider's stream was cut off.");
        recount_begin(a); /* It needs the request, and the usage may never come. */
    } else {
        attempt_failure_error(a, why);
    }
    a->upstream.has_expired = true;
    if (a->call != NULL) { /* The client neither pays nor waits for the rest. */
        a->upstream.has_rival = true;
    }
    attempt_abandon(a, has_begun ? ATTEMPT_CUT : ATTEMPT_FAILED);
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
