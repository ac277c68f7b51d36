#include "node/pipeline/attempt/upstream/late_outcome.h"

#include "node/pipeline/attempt/money/closing.h"
#include "node/pipeline/attempt/upstream/target_health.h"
#include "node/pipeline/request/record/held_row.h"

/* Without other evidence, a client that leaves sooner is taken to be impatient. */
#define LATE_PATIENT_US 20000000
#define LATE_WAITED_US  1000000
#define LATE_CROWD      3 /* So many silent calls at once are hardly all long jobs. */

/* The request's arena may be on loan for a later attempt when the outcome becomes known. */
struct late_texts {
    char code[sizeof((struct record *)NULL)->code], reason[RECORD_WHY_BYTES];
};

struct late_outcome {
    struct record_call *call;   /* Valid until the request is logged, */
    struct buf row;             /* which fills this. */
    struct record_call outcome; /* Its texts are in the attempt's arena. */
    struct late_texts *texts;   /* For @call, and as long valid. */
    uint64_t started_us;        /* Of the request. */
};

/* --- the request --- */

static bool late_target_is_failing(const struct attempt *a)
{
    const struct health_record *r = a->candidate.health;

    return r != NULL && !health_is_fine(r, loop_now_us(a->worker->loop));
}

/* The request is logged before its call has an outcome, so this judges by what is known now. A call
 * that is closed never shows whether waiting would have helped, so it need not be late. */
static bool late_seems_lost(const struct attempt *a)
{
    const struct health_record *r = a->candidate.health;
    const uint64_t now_us = loop_now_us(a->worker->loop), waited_us = now_us - a->upstream.sent_us;
    const struct target_health t = target_health_of(a);

    if (!a->upstream.sent) {
        return false;
    }
    if (r != NULL && t.answered_us < a->upstream.sent_us &&
        (t.is_suspect || (atomic_load(&r->waiting) >= LATE_CROWD &&
                          (t.n_samples == 0 || waited_us >= t.late_us)))) {
        return true;
    }
    return waited_us >= LATE_PATIENT_US && (r == NULL || !health_is_serving(r, now_us)) &&
           (waited_us >= t.late_us || closing_is_better(a));
}

static bool late_has_met_failure(const struct req *r, const struct attempt *a)
{
    for (const struct record_call *c = r->record->calls; c != NULL; c = c->next) {
        if (c->failed) {
            return true;
        }
    }
    if (loop_now_us(r->worker->loop) < r->record->started_us + LATE_WAITED_US || a == NULL) {
        return false;
    }
    if (a->sm.state == ATTEMPT_RESERVING) {
        return r->log.avoided != NULL || late_target_is_failing(a);
    }
    return !chat_answer_content_sent(a->relay.parser) &&
           (late_target_is_failing(a) || late_seems_lost(a));
}

/* Whether other calls have held the money that it needs. */
static bool late_has_waited_for_money(const struct req *r, const struct attempt *a)
{
    return a != NULL && a->sm.state == ATTEMPT_RESERVING && a->admission.hard &&
           loop_now_us(r->worker->loop) >= r->record->started_us + LATE_WAITED_US &&
           (r->log.waits.current == REQ_WAIT_BUDGET ||
            r->log.waits.us[REQ_WAIT_BUDGET - 1] >= LATE_WAITED_US);
}

void late_outcome_on_cancel(struct req *r, const struct attempt *a)
{
    struct record *rec = r->record;

    if (!rec->client_left || r->responded || rec->code[0] != 0) {
        return;
    }
    if (late_has_met_failure(r, a)) {
        record_why(rec, "The client left without a response from a failing provider.");
    } else if (late_has_waited_for_money(r, a)) {
        record_why(rec, "The client left while the request waited for its budget.");
    } else {
        return;
    }
    (void)slice_copy_str(SLICE("upstream_unanswered"), rec->code, sizeof rec->code);
}

void late_outcome_on_unsent(struct req *r)
{
    struct record *rec = r->record;
    const struct record_call *last = rec->calls;

    (void)slice_copy_str(slice_str(last != NULL ? last->provider : ""), rec->provider,
                         sizeof rec->provider);
    if (last != NULL) {
        (void)slice_copy_str(slice_str(last->model), rec->model, sizeof rec->model);
    }
}

/* --- the attempt --- */

void late_outcome_begin(struct attempt *a)
{
    struct attempt_upstream *u = &a->upstream;
    struct late_outcome *l;

    if (u->verdict.outcome != VERDICT_UNANSWERED || !u->sent || !u->health.is_watched) {
        attempt_record_call(a);
        return;
    }
    l = u->late = arena_zalloc(&a->arena, sizeof *l);
    attempt_record_call(a);
    l->started_us = a->req->record->started_us;
    l->call = a->req->record->calls;
    l->texts = arena_alloc(a->req->arena, sizeof *l->texts);
    l->outcome = *l->call;
    l->call->held = &l->row;
    late_outcome_set_error(a, l->call->code, l->call->reason);
}

void late_outcome_cancel(struct attempt *a)
{
    struct record_call **at = &a->req->record->calls;

    if (a->upstream.late == NULL) {
        return;
    }
    while (*at != a->upstream.late->call) {
        at = &(*at)->next;
    }
    a->upstream.as_standby = *at;
    a->upstream.late = NULL;
    *at = (*at)->next;
}

void late_outcome_set_error(struct attempt *a, const char *code, const char *reason)
{
    a->upstream.late->outcome.code = arena_strdup(&a->arena, slice_str(code));
    a->upstream.late->outcome.reason = arena_strdup(&a->arena, slice_str(reason));
}

/* A closed attempt has no outcome. Only a probe shows whether waiting would have helped. */
static void late_outcome_judge(const struct attempt *a, struct record_call *o)
{
    const struct attempt_upstream *u = &a->upstream;

    o->status = u->status;
    o->failed = verdict_is_failure(&u->verdict);
    if (o->failed || upstream_has_error(u)) {
        o->code = o->code[0] != 0 ? o->code : "upstream_error";
    } else if (u->verdict.outcome == VERDICT_UNANSWERED) {
        o->failed = u->health.watch.is_waiting && target_health_of(a).is_out;
        o->code = HELD_ROW_UNANSWERED;
        if (o->reason[0] == 0) {
            o->reason = u->has_rival ? "it had sent no content when it was given up"
                                     : "it had sent no content when the client left";
        }
    }
}

void late_outcome_end(struct attempt *a)
{
    struct late_outcome *l = a->upstream.late;

    late_outcome_judge(a, &l->outcome);
    l->outcome.end_us = loop_now_us(a->worker->loop) - l->started_us;
    if (a->late.req != NULL) {
        l->outcome.next = l->call->next; /* late_outcome_cancel() may have changed it. */
        *l->call = l->outcome;
        (void)slice_copy_str(slice_str(l->outcome.code), l->texts->code, sizeof l->texts->code);
        (void)slice_copy_str(slice_str(l->outcome.reason), l->texts->reason,
                             sizeof l->texts->reason);
        l->call->code = l->texts->code;
        l->call->reason = l->texts->reason;
    } else {
        held_row_set_outcome(&l->row, &l->outcome);
        held_row_store(&l->row, a->worker);
    }
}
