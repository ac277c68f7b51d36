#include "node/pipeline/attempt/relay/restart.h"

#include "base/check.h"
#include "base/levels.h"
#include "node/llm/dialect/finish.h"
#include "node/llm/translate/seam/seam.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/rejection.h"
#include "node/pipeline/call/broken.h"

/* --- what may be repeated --- */

/* An earlier response or a stored prompt is only read. */
static bool restart_changes_state(const struct attempt *a)
{
    const struct chat_facts *f = a->call->facts;

    return f->background || f->thread || f->begins_thread ||
           (f->state && (body_is_given(body_get(req_body(a->req), "conversation")) ||
                         body_is_given(body_get(req_body(a->req), "container"))));
}

bool restart_is_harmless(const struct attempt *a)
{
    const struct seam *seam = a->call->seam;

    if (a->sm.state == ATTEMPT_RELAYING && !restart_needs_scan(a)) {
        return false;
    }
    return (seam == NULL || seam_stage(seam) != SEAM_UNSAFE) && !restart_changes_state(a) &&
           !rejection_has_acting_tools(a);
}

/* Whether the id that the client has got leads to the abandoned response at its provider. */
static bool restart_needs_link(const struct attempt *a)
{
    return seam_is_stored_by_provider(a->call->seam) &&
           body_type(body_get(req_body(a->req), "store")) != BODY_FALSE;
}

/* Whether the stream could go on with another response. Only the gateway's own store can lead from
 * one id to the other, and every node must know that. */
static bool restart_has_seam(const struct attempt *a)
{
    const struct seam *seam = a->call->seam;

    return seam != NULL && seam_can_restart(seam) &&
           (!restart_needs_link(a) ||
            (a->call->stores_items && view_feature_level(a->req->view) >= LEVEL_HEALTHY_DAY));
}

bool restart_is_possible(const struct attempt *a)
{
    return a->sm.state == ATTEMPT_RELAYING && restart_has_seam(a) && restart_is_harmless(a);
}

bool restart_needs_scan(const struct attempt *a)
{
    return a->call->seam != NULL && seam_stage(a->call->seam) != SEAM_UNSAFE;
}

/* --- the two ways on --- */

void restart_begin(struct attempt *a)
{
    struct req *r = a->req;

    ASSERT(a->sm.state == ATTEMPT_RELAYING);
    seam_restart(a->call->seam, restart_needs_link(a));
    chunkq_deinit(&a->relay.piece);
    chunkq_deinit(&a->relay.last);
    r->responded = false;
    r->head_sent = true;
    r->log.sent_us = a->upstream.first_us; /* The time since then was the provider's too. */
    /* A customer pays for the response that takes its place. */
    a->delivery.text_bytes = 0;
    a->delivery.has_media = false;
    r->record->marks |= MARK_REPEATED;
    record_why(r->record, "The client had seen only reasoning, so its stream was restarted.");
}

/* Each API's type of error for a 502 is one that clients take as transient. */
void restart_invite(struct attempt *a, const char *code, const char *message)
{
    attempt_abort(a, 502, code, message);
}

/* --- breaks --- */

/* A filter's block, or what may be one, must take the content to no other vendor. */
static bool restart_may_be_block(struct attempt *a)
{
    return attempt_was_refused(a) || a->upstream.verdict.may_be_content ||
           (attempt_stream_has_failed(a) && chat_answer_error(a->relay.parser).n == 0) ||
           chat_answer_finish(a->relay.parser) == FINISH_FILTERED;
}

static bool restart_has_target(const struct attempt *a)
{
    return restart_has_seam(a) && failover_may_retry(a->call) && restart_is_harmless(a);
}

enum attempt_end restart_or_abort(struct attempt *a, const char *why, const char *message)
{
    if (a->stream && !restart_may_be_block(a)) {
        if (restart_has_target(a)) {
            attempt_upstream_error(a, 502, "upstream_bad_response", "%s", why);
            restart_begin(a);
            return ATTEMPT_FAILED;
        }
        broken_note(a->call, &a->candidate);
    }
    restart_invite(a, "upstream_bad_response", message);
    return ATTEMPT_CUT;
}

static void restart_forget(struct call *call)
{
    seam_free(call->seam);
    call->seam = NULL;
}

/* The provider's error event has not been sent. Returns true if that has freed the attempt. */
static bool restart_after_error(struct attempt *a)
{
    if (restart_may_be_block(a)) {
        return false;
    }
    if (!restart_has_target(a)) {
        broken_note(a->call, &a->candidate);
        return false;
    }
    attempt_upstream_cancel(a);
    attempt_conclude(a, VERDICT_END_COMPLETE, NULL);
    attempt_upstream_error(a, 502, "upstream_bad_response", "it ended its stream with an error%s",
                           attempt_error_quote(a));
    if (a->sm.state == ATTEMPT_RELAYING) {
        restart_begin(a);
    } else {
        restart_forget(a->call);
    }
    attempt_done(a, attempt_end_charge(a), ATTEMPT_FAILED);
    return true;
}

/* --- following a stream --- */

/* Only an agent is invited to retry after visible output. */
static struct seam *restart_new_seam(const struct attempt *a)
{
    const struct req *r = a->req;
    const bool follows_calls = a->relay.holds_end && r->caller.agent != NULL;

    return call_is_chat(a->call) && a->call->facts->n == 1 &&
                   (follows_calls || seam_may_reason(r->dialect, &a->relay.hold))
               ? seam_new(r->dialect, slice_str(r->id), follows_calls)
               : NULL;
}

bool restart_on_commit(struct attempt *a)
{
    struct call *call = a->call;
    const bool is_first = call->seam == NULL;

    if (is_first && (call->plan.n > 1 || a->relay.holds_end)) {
        call->seam = restart_new_seam(a);
    }
    if (!is_first || chat_answer_error(a->relay.parser).n == 0) {
        return false;
    }
    /* The error has come with the first reasoning, so the client need not see either. */
    if (call->seam != NULL && !borrow_is_large(a->relay.hold.n_bytes)) {
        seam_pass(call->seam, &a->relay.hold);
    } else {
        restart_forget(call);
    }
    if (restart_after_error(a)) {
        return true;
    }
    restart_forget(call);
    return false;
}

bool restart_holds_end(const struct attempt *a)
{
    return a->relay.holds_end && chat_answer_finish(a->relay.parser) == FINISH_LENGTH;
}

/* Half an event would rule out both a restart and an error event. */
static bool restart_holds(const struct attempt *a)
{
    return restart_needs_scan(a) && !attempt_stream_has_failed(a) &&
           (!chat_answer_is_between(a->relay.parser) || restart_holds_end(a));
}

bool restart_intercepts(struct attempt *a)
{
    if (a->stream && chat_answer_error(a->relay.parser).n > 0 && restart_after_error(a)) {
        return true;
    }
    if (!restart_holds(a)) {
        return false;
    }
    chunkq_move_compact(&a->relay.last, &a->relay.piece);
    return true;
}
