/* The part of the relay that handles a provider's errors: it retries, fails over, or passes the
 * error on to the client. */
#include <stdio.h>

#include "base/check.h"
#include "node/llm/dialect/error_policy.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/issuer.h"
#include "node/pipeline/attempt/failover/rejection.h"
#include "node/pipeline/attempt/money/added_limit.h"
#include "node/pipeline/attempt/prepare/output_limit.h"
#include "node/pipeline/attempt/prepare/repair.h"
#include "node/pipeline/attempt/relay/cutoff.h"

/* Sends the provider's own error to the client. @status is the one that the provider returned. */
static void attempt_forward_error(struct attempt *a, int status, struct slice body)
{
    char code[32];

    record_why(a->req->record, "%.*s returned status %d%s.", SLICE_FMT(a->candidate.provider->name),
               status, attempt_error_quote(a));
    (void)snprintf(code, sizeof code, "upstream_%d", status);
    (void)slice_copy_str(slice_str(code), a->req->record->code, sizeof a->req->record->code);
    attempt_record_failure(
        a, code,
        arena_printf(&a->arena, "it returned status %d%s", status, attempt_error_quote(a)));
    if (!a->upstream.verdict.may_be_content) {
        failover_give_up(a->call);
    }
    attempt_settle(a, attempt_error_charge(a), true);
    attempt_respond(a, (int64_t)body.n, true);
    if (a->req->head_sent) {
        call_abort_stream(a->call, NULL, body);
    } else {
        chunkq_consume(&a->relay.hold, a->relay.hold.n_bytes);
        chunkq_add_copy(&a->relay.hold, body.p, body.n);
        (void)exchange_send(a->req->exchange, &a->relay.hold);
        exchange_end(a->req->exchange, NULL);
    }
    attempt_done(a, CHARGE_NOTHING, ATTEMPT_OK);
}

static bool attempt_may_forward(const struct attempt *a)
{
    return a->req != NULL && a->upstream.claim != VERDICT_PAGE && !cutoff_has_kept(a->call) &&
           (a->byok || !verdict_has(a->upstream.claim, VERDICT_IS_PRIVATE));
}

/* Ends the attempt, and leaves it to failover.c whether the client gets its error. */
static void attempt_end_with_error(struct attempt *a, struct slice body, enum attempt_charge charge)
{
    const int status = a->upstream.status;

    if (a->upstream.claim != VERDICT_INVALID &&
        (a->upstream.claim != VERDICT_FAILED || status >= 400)) {
        attempt_class_error(a);
    } else if (status < 400 && a->upstream.error.status != 0 &&
               !upstream_is_suspect(&a->upstream)) {
        attempt_upstream_error(a, 400, "upstream_error", "it returned an error event%s",
                               attempt_error_quote(a));
    } else if (status < 400) {
        attempt_upstream_error(a, 502, "no_healthy_upstream", "it returned an error event%s",
                               attempt_error_quote(a));
    } else if (a->req != NULL && (a->upstream.error.message.n > 0 || a->upstream.serves_others)) {
        /* The record has the same code as if the error had been forwarded. */
        const char *code = arena_printf(a->req->arena, "upstream_%d", status);
        attempt_upstream_error(a, status, code, "it returned status %d%s", status,
                               attempt_error_quote(a));
    } else {
        attempt_class_error(a);
    }
    if (a->req != NULL) {
        /* The outcome of a repair is more useful than the error that has caused it. */
        best_error_offer(a, a->call->repairs ? BEST_ERROR_SKIPPED : rejection_kind(a),
                         &a->call->last_error, attempt_may_forward(a) ? body : SLICE(""));
    }
    attempt_done(a, charge, ATTEMPT_FAILED);
}

static void attempt_on_error_confirmed(struct attempt *a)
{
    struct slice body = a->upstream.error_body;
    const int status = a->upstream.status;

    if (attempt_credential_renew(a, attempt_on_error_confirmed) || attempt_credential_retry(a)) {
        return;
    }
    if (a->req != NULL && a->api->on_error != NULL && a->api->on_error(a, body)) {
        attempt_done(a, CHARGE_NOTHING, ATTEMPT_OK);
        return;
    }
    attempt_conclude(a, VERDICT_END_COMPLETE, NULL);
    if (!failover_after_error(a) && attempt_may_forward(a) && a->call->hedge == NULL &&
        !best_error_outranks(a->call, rejection_kind(a)) && attempt_error_for_client(a, &body)) {
        attempt_forward_error(a, status, body);
    } else {
        attempt_end_with_error(a, a->upstream.error_body, attempt_error_charge(a));
    }
}

/* A hosted tool's own error can also speak of a signature. */
static bool attempt_may_be_tool_error(const struct attempt *a, struct slice body)
{
    return a->req != NULL && error_is_about_reasoning(body) &&
           !error_has_phrase(body, "thinking|thought|Thought|reasoning|encrypted|bound to|'rs_") &&
           rejection_has_hosted_tools(a);
}

/* The same target gets the request with a lowered limit, under a new reservation. */
static void attempt_repeat_lowered(struct attempt *a, enum attempt_charge charge)
{
    a->call->repairs = arena_dup(a->req->arena, a->translation.plan, sizeof(struct repair_plan));
    attempt_end_with_error(a, SLICE(""), charge);
}

/* Returns true if the same target gets a corrected request, or another account is asked. */
static bool attempt_correct(struct attempt *a, struct slice body)
{
    const bool is_billed = verdict_is_billed_refusal(&a->upstream.verdict);

    if (!is_billed && (attempt_issuer_retry(a, body) || output_limit_retry(a, body) ||
                       (!attempt_may_be_tool_error(a, body) && attempt_reasoning_retry(a, body)))) {
        return true;
    }
    rejection_judge(a);
    if (added_limit_lower(a)) {
        if (is_billed) {
            attempt_repeat_lowered(a, CHARGE_NOTHING);
        } else {
            attempt_send_again(a);
        }
        return true;
    }
    if (a->upstream.evidence != EVIDENCE_TOOLS_RAN && repair_after_error(a, body)) {
        attempt_end_with_error(a, body, CHARGE_NOTHING);
        return true;
    }
    return false;
}

void attempt_on_error_end(struct attempt *a)
{
    a->upstream.error_body = attempt_read_error(a);
    attempt_judge(a, VERDICT_END_COMPLETE, NULL);
    if (a->upstream.claim == VERDICT_BLOCKED || upstream_is_suspect(&a->upstream) ||
        a->upstream.verdict.may_have_run) {
        rejection_judge(a);
    } else if (attempt_correct(a, a->upstream.error_body)) {
        return;
    }
    rejection_confirm(a, attempt_on_error_confirmed);
}

static void attempt_on_event_confirmed(struct attempt *a)
{
    attempt_conclude(a, VERDICT_END_COMPLETE, NULL);
    (void)failover_after_error(a);
    attempt_end_with_error(a, SLICE(""), attempt_error_charge(a));
}

bool attempt_on_error_event(struct attempt *a, enum attempt_charge charge)
{
    attempt_read_error_event(a);
    a->upstream.claim = verdict_claim_of_event(&a->upstream.error);
    a->relay.has_error_event = true;
    a->relay.event_charge = charge;
    if (!upstream_has_error(&a->upstream)) {
        return false;
    }
    attempt_judge(a, VERDICT_END_COMPLETE, NULL);
    attempt_upstream_cancel(a);
    relay_borrow_forget_end(a);
    rejection_judge(a);
    /* The parser and the filters have seen this response, so it takes a new attempt. */
    if (attempt_error_charge(a) == CHARGE_NOTHING && added_limit_lower(a)) {
        attempt_repeat_lowered(a, charge);
    } else {
        rejection_confirm(a, attempt_on_event_confirmed);
    }
    return true;
}

bool attempt_was_refused(struct attempt *a)
{
    const struct error_report *e = &a->upstream.error;

    if (a->relay.error_event.n == 0 && !attempt_stream_has_failed(a)) {
        return false;
    }
    attempt_read_error_event(a);
    return error_is_block(e->suspicion, e->transient_status) ||
           (a->upstream.unexplained && (e->status != 0 || e->blames_content));
}

void attempt_send_again(struct attempt *a)
{
    ASSERT(a->upstream.probe_bill == NULL); /* The reservation pays for one response. */
    chunkq_consume(&a->relay.hold, a->relay.hold.n_bytes);
    a->relay.truncated = false;
    a->upstream.status = 0;
    a->upstream.unexplained = a->upstream.drilled = false;
    a->upstream.error = (struct error_report){0};
    a->upstream.verdict = (struct verdict){.outcome = VERDICT_PENDING};
    attempt_drop_early(a); /* A drill leaves it unsent, and the body may have changed since. */
    sm_move(&a->sm, ATTEMPT_SENDING);
    attempt_send_now(a);
}
