#include "node/pipeline/attempt/upstream/late_outcome.h"

#include "node/pipeline/request/record/held_row.h"

struct late_outcome {
    struct record_call *call;   /* Valid until the request is logged, */
    struct buf row;             /* which fills this. */
    struct record_call outcome; /* Its texts are in the attempt's arena. */
    uint64_t started_us;        /* Of the request. */
};

void late_outcome_begin(struct attempt *a)
{
    struct attempt_upstream *u = &a->upstream;
    struct late_outcome *l;

    if (!u->sent || u->progress.at_us == 0 || u->progress.has_output || u->reported ||
        u->verdict.is_final || u->status >= 300 || a->sm.state == ATTEMPT_RELAYING) {
        attempt_record_call(a);
        return;
    }
    l = u->late = arena_zalloc(&a->arena, sizeof *l);
    attempt_record_call(a);
    l->started_us = a->req->record->started_us;
    l->call = a->req->record->calls;
    l->outcome = *l->call;
    l->call->held = &l->row;
    late_outcome_set_error(a, l->call->code, l->call->reason);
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
    if (o->failed || u->status >= 300) {
        o->code = o->code[0] != 0 ? o->code : "upstream_error";
    } else if (!u->reported && !u->progress.has_output) {
        o->failed = u->progress.is_waiting && silence_is_confirmed(&a->candidate.health->silence);
        o->code = HELD_ROW_UNANSWERED;
        o->reason = o->reason[0] != 0 ? o->reason : "it had sent no content when the client left";
    }
}

void late_outcome_end(struct attempt *a)
{
    struct late_outcome *l = a->upstream.late;

    late_outcome_judge(a, &l->outcome);
    l->outcome.end_us = loop_now_us(a->worker->loop) - l->started_us;
    if (a->late.req != NULL) {
        *l->call = l->outcome;
        l->call->code = arena_strdup(a->late.req->arena, slice_str(l->outcome.code));
        l->call->reason = arena_strdup(a->late.req->arena, slice_str(l->outcome.reason));
    } else {
        held_row_set_outcome(&l->row, &l->outcome);
        held_row_store(&l->row, a->worker);
    }
}
