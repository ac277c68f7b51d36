/* The part of the relay that handles a response with status 200 in which the model has said nothing
 * (node/llm/dialect/empty.h). It fails over like an error. If no other target may be tried, the
 * client gets it as it would without the gateway, and the request is logged as failed. */
#include <string.h>

#include "node/gov/view/models/view_profile.h"
#include "node/llm/dialect/empty.h"
#include "node/llm/dialect/error_policy.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/rejection.h"
#include "node/pipeline/attempt/relay/cutoff.h"

/* The events of the Responses API repeat the request's instructions and tools three times. */
#define EMPTY_BYTES_MAX (256u << 10)
#define EMPTY_REASON    "its response has no content"

static bool empty_is_possible(const struct attempt *a)
{
    return chat_answer_output_bytes(a->relay.parser) == 0 &&
           chat_answer_usage(a->relay.parser)->output_tokens == 0 &&
           a->sm.state == ATTEMPT_PEEKING && a->req != NULL && !a->upstream.verdict.is_final &&
           !attempt_is_free(a) && a->api->send == NULL && !attempt_is_passthrough(a) &&
           a->api->output == CALL_OUTPUT_TEXT;
}

static void empty_keep(struct buf *text, const struct chunkq *q)
{
    if (text->cap == 0) {
        buf_init(text, EMPTY_BYTES_MAX);
    }
    for (const struct chunk *c = q->first; c != NULL; c = c->next) {
        buf_add(text, c->p, c->n);
    }
}

void attempt_empty_note(struct attempt *a, const struct chunkq *events)
{
    if (chat_answer_output_bytes(a->relay.parser) == 0) {
        empty_keep(&a->relay.opening, events);
    }
}

void attempt_empty_forget(struct attempt *a)
{
    if (a->relay.opening.cap > 0) {
        buf_deinit(&a->relay.opening);
        a->relay.opening = (struct buf){0};
    }
}

static bool empty_is_stop_list(struct body v)
{
    return body_type(v) == BODY_STRING || body_count(v) > 0;
}

/* Most APIs report a stop sequence, and Claude's end_turn, as a plain stop. A completion of a
 * prompt often has nothing to add. A model of no known family may be Claude. */
static bool empty_turn_is_explained(const struct attempt *a, enum empty_kind kind)
{
    static const char *const lists[] = {"stop", "stop_sequences", "generationConfig.stopSequences",
                                        "generation_config.stop_sequences",
                                        "inferenceConfig.stopSequences"};
    struct model_profile profile;

    for (size_t i = 0; i < ARRAY_LEN(lists) && a->dialect != DIALECT_ANTHROPIC; i++) {
        if (empty_is_stop_list(body_get(attempt_body(a), lists[i]))) {
            return true;
        }
    }
    view_profile(a->view, a->candidate.provider, a->dialect, a->candidate.model, &profile);
    if (profile.maker == PROFILE_ANTHROPIC) {
        return kind == EMPTY_END_TURN || a->dialect != DIALECT_ANTHROPIC;
    }
    return a->api->input == CALL_INPUT_PROMPT ||
           (kind == EMPTY_END_TURN &&
            (profile.family[0] == 0 || strcmp(profile.family, "custom") == 0));
}

static bool empty_has_marked_header(const struct headers *h)
{
    for (size_t i = 0; i < h->n; i++) {
        if (error_has_phrase(h->v[i].name, "block|guardrail|content-filter|moderation")) {
            return true;
        }
    }
    return false;
}

/* A translator or a filter may drop a mark, so their input is examined. */
static enum empty_kind empty_examine(struct attempt *a)
{
    struct buf held = {0};
    const struct buf *text = attempt_reads_events(a) ? &a->relay.opening : &held;
    enum empty_kind kind = EMPTY_NO;

    if (!empty_is_possible(a) || (text == &held && a->relay.hold.n_bytes > EMPTY_BYTES_MAX)) {
        return EMPTY_NO;
    }
    empty_keep(&held, &a->relay.hold);
    empty_keep(&held, &a->relay.piece);
    if (!text->full) {
        kind = empty_kind_of(buf_slice(text), a->stream);
    }
    buf_deinit(&held);
    if (kind == EMPTY_NO || a->translation.facts->max_output == 0 ||
        empty_has_marked_header(&a->upstream.headers) ||
        (kind != EMPTY_VOID && empty_turn_is_explained(a, kind))) {
        return EMPTY_NO;
    }
    return kind;
}

bool attempt_empty_holds(struct attempt *a)
{
    if (!a->stream || !empty_is_possible(a) || chat_answer_is_done(a->relay.parser) ||
        a->relay.hold.n_bytes > EMPTY_BYTES_MAX) {
        return false;
    }
    a->relay.may_be_empty = a->relay.may_be_empty || empty_examine(a) != EMPTY_NO;
    return a->relay.may_be_empty;
}

bool attempt_on_empty(struct attempt *a)
{
    const enum empty_kind kind = empty_examine(a);

    if (kind == EMPTY_NO) {
        return false;
    }
    attempt_conclude(a, VERDICT_END_EMPTY, NULL);
    /* After an error, the client's SDK would repeat the tools too. */
    if (rejection_has_acting_tools(a) || (kind != EMPTY_VOID && !failover_may_retry(a->call) &&
                                          a->call->hedge == NULL && !cutoff_has_kept(a->call))) {
        record_why(a->req->record, "%.*s: " EMPTY_REASON, SLICE_FMT(a->candidate.provider->name));
        (void)slice_copy_str(SLICE("upstream_empty_response"), a->req->record->code,
                             sizeof a->req->record->code);
        attempt_record_failure(a, a->req->record->code, EMPTY_REASON);
        return false;
    }
    attempt_upstream_cancel(a);
    attempt_upstream_error(a, 502, "upstream_empty_response", EMPTY_REASON);
    attempt_done(a, attempt_end_charge(a), ATTEMPT_FAILED);
    return true;
}
