#include "node/pipeline/attempt/failover/hedge.h"

#include <string.h>

#include "base/check.h"
#include "base/metrics.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/issuer.h"
#include "node/pipeline/attempt/failover/rejection.h"
#include "node/pipeline/attempt/upstream/target_health.h"
#include "node/pipeline/attempt/upstream/upstream_health.h"
#include "node/pipeline/call/queue.h"
#include "node/pipeline/request/record/held_row.h"
#include "node/policy/routing/route_terms.h"

#define HEDGE_LOAN_MS 2

/* What the request says about its latest attempt, and the next one overwrites. */
struct hedge_latest {
    unsigned candidate_index, body_version;
    struct record record;
    struct req_log log;
    struct view_path budgets;
    struct permit_path limits;
    struct slice listed;
    size_t failures_n; /* The size of record.failures without the attempt's own entry. */
};

/* Both are in the request's arena. */
struct standby {
    struct list link;
    struct call *call;
    struct attempt *attempt; /* NULL once it has ended, */
    struct timer end_timer;  /* which the call learns when it is not on loan. */
    struct hedge_latest latest;
    /* Its error. The arena may be on loan to another thread when that becomes known. */
    int http;
    char code[sizeof((struct record *)NULL)->code], text[RECORD_WHY_BYTES];
};
struct hedge {
    struct call *call;
    struct list standbys;
    const struct candidate *first;
    bool has_waited;
    /* Who has paid for the latest race, if anybody, and the request's calls when that began. */
    struct extra_allowance payer;
    const struct record_call *calls;
    /* The record and the error before the latest try, which leaves no trace if it is refused. */
    struct record before;
    struct req_error error_before;
};

static struct extra_allowance hedge_allowance(struct call *call)
{
    return schedule_allowance(&call->schedule, EXTRA_RACE, call->schedule.current);
}

/* --- what the scheduler knows of open calls --- */

/* Another target would lack the state, or do the work a second time. */
bool hedge_is_safe(struct attempt *a)
{
    const struct call *call = a->call;
    const struct chat_facts *f = call->facts;

    a->race.must_wait = f->state || f->thread || f->begins_thread || call->object != NULL ||
                        call->previous_response.n > 0 ||
                        (call->issuer != NULL && call->issuer->needed.n > 0) || f->background ||
                        a->must_drain || attempt_is_passthrough(a) || rejection_has_acting_tools(a);
    if (a->race.must_wait) {
        record_why(a->req->record, "It was not hedged, because it has state at the provider, runs "
                                   "in the background or has hosted tools that act.");
    }
    return !a->race.must_wait;
}

/* Images, audio and jobs are too dear to make twice, and their times vary too much. Without a
 * route, a call can only be repeated, and only once keep-alives keep its client from doing so. */
static bool hedge_applies(const struct attempt *a)
{
    const struct candidate *c = &a->candidate;

    return (a->api->output == CALL_OUTPUT_TEXT || a->api->output == CALL_OUTPUT_EMBEDDINGS) &&
           a->reservation.billing != BILLING_FIXED && !a->race.must_wait &&
           (route_hedge(c) != SPEC_HEDGE_NEVER ||
            (c->route == NULL && c->outer == NULL && a->call->plan.n == 1));
}

static bool hedge_has_no_output(const struct attempt *a)
{
    const struct chat_answer *parser = a->relay.parser;

    return a->sm.state != ATTEMPT_RELAYING && !upstream_has_error(&a->upstream) &&
           !chat_answer_content_sent(parser) && !chat_answer_terminal_seen(parser) &&
           chat_answer_output_bytes(parser) == 0;
}

static struct schedule_call hedge_call_of(const struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;
    const struct target_health t = target_health_of(a);
    const uint64_t sent_us =
        a->sm.state == ATTEMPT_RESERVING ? a->race.joined_us : a->upstream.sent_us;

    return (struct schedule_call){.phase = SCHEDULE_SENT,
                                  .sent_us = sent_us,
                                  .target = t,
                                  .is_silent = t.answered_us < sent_us,
                                  .is_shielded = (p->is_own_server && p->biller == NULL) ||
                                                 a->race.is_guarded ||
                                                 route_sets_guardrail(&a->candidate)};
}

void hedge_describe(const struct call *call, struct schedule_calls *ret)
{
    *ret = (struct schedule_calls){};
    if (call->hedge == NULL) {
        return;
    }
    ret->races_any = route_hedge(call->hedge->first) == SPEC_HEDGE_ANY;
    LIST_EACH (it, &call->hedge->standbys) {
        const struct attempt *a = LIST_ENTRY(it, struct standby, link)->attempt;

        ret->n_raced++; /* One that has ended counts until the call learns of that. */
        if (a != NULL && ret->first.phase == SCHEDULE_NO_CALL) {
            ret->first = hedge_call_of(a);
        }
    }
}

bool hedge_describe_latest(const struct attempt *a, struct schedule_calls *open)
{
    if (!hedge_applies(a)) {
        return false;
    }
    open->latest = hedge_call_of(a);
    open->n_races = extra_left(hedge_allowance(a->call));
    open->races_any |= route_hedge(&a->candidate) == SPEC_HEDGE_ANY;
    return true;
}

const struct candidate *hedge_first_candidate(const struct call *call)
{
    return call->hedge->first;
}

bool hedge_may_be_answered(const struct call *call)
{
    LIST_EACH (it, &call->hedge->standbys) {
        const struct attempt *a = LIST_ENTRY(it, struct standby, link)->attempt;

        if (a != NULL && !target_health_of(a).is_out) {
            return true;
        }
    }
    return false;
}

/* --- the start of a race --- */

static void hedge_on_end_timer(struct timer *t)
{
    hedge_on_standby_end(CONTAINER_OF(t, struct standby, end_timer));
}

static struct hedge *hedge_of(struct attempt *a)
{
    struct call *call = a->call;

    if (call->hedge == NULL) {
        call->hedge = arena_zalloc(a->req->arena, sizeof *call->hedge);
        call->hedge->call = call;
        call->hedge->first = call->schedule.current;
        list_init(&call->hedge->standbys);
    }
    return call->hedge;
}

/* Lists the attempt among the record's failures, although its outcome is still open. */
static void hedge_record(struct attempt *a, const char *what)
{
    attempt_upstream_error(a, 504, HELD_ROW_UNANSWERED, "it had sent no output after %.1f s, %s",
                           (double)(loop_now_us(a->worker->loop) - a->upstream.sent_us) / 1e6,
                           what);
    a->upstream.code = a->upstream.reason = NULL;
}

void hedge_begin(struct attempt *a, const struct schedule_move *m)
{
    struct call *call = a->call;
    struct req *r = a->req;
    const size_t failures_n = r->record->failures.n;
    struct standby *s = arena_alloc(r->arena, sizeof *s);

    ASSERT(call->attempt == a && !borrow_is_pending(r) && !r->responded);
    metric_inc(METRIC_upstream_hedges_total);
    r->record->marks |= call->hedge != NULL ? MARK_REPEATED : 0;
    hedge_record(a, "so the request was hedged");
    a->race.allowance = hedge_allowance(call);
    a->race.loses_us = m->loses_us;
    a->race.wins_within_us = m->wins_within_us;
    *s = (struct standby){.call = call,
                          .attempt = a,
                          .latest = {call->candidate_index, r->body.version, *r->record, r->log,
                                     r->budgets, r->limits, r->caller.attribution.listed,
                                     failures_n}};
    hedge_note_error(s, 502, "upstream_bad_response", "its response has no content");
    timer_init(&s->end_timer, a->worker->loop, hedge_on_end_timer);
    list_push_back(&hedge_of(a)->standbys, &s->link);
    call->hedge->payer = m->price == EXTRA_RACE ? a->race.allowance : (struct extra_allowance){};
    call->attempt = NULL;
    attempt_stand_by(a, s);
    call->hedge->calls = r->record->calls;
}

/* @a may have lost a race, which counts once it is late too. */
static void hedge_judge_loser(struct attempt *a)
{
    if (a->race.has_lost && loop_now_us(a->worker->loop) >= a->race.loses_us) {
        a->race.has_lost = false;
        extra_add(a->race.allowance, RACE_REWARD);
        attempt_health_on_race_lost(a);
    }
}

void hedge_on_tick(struct attempt *a)
{
    if (!a->upstream.sent || !hedge_has_no_output(a)) {
        return;
    }
    hedge_judge_loser(a);
    if (a->call != NULL && !borrow_is_pending(a->req)) {
        failover_on_tick(a);
    }
}

/* --- tries that are refused --- */

void hedge_on_send(struct call *call)
{
    call->hedge->before = *call->req->record;
    call->hedge->error_before = call->last_error;
}

static void hedge_restore_target(struct record *rec, const struct record *was)
{
    memcpy(rec->provider, was->provider, sizeof rec->provider);
    memcpy(rec->model, was->model, sizeof rec->model);
    rec->reserved_pusd = was->reserved_pusd;
    rec->lowered_output = was->lowered_output;
}

/* Returns the link to the entry of attempt @number among those that another has followed. */
static struct record_attempt **hedge_earlier(struct record *rec, unsigned number)
{
    struct record_attempt **at = &rec->earlier;

    for (unsigned i = 1; i < number; i++) {
        at = &(*at)->next;
    }
    return at;
}

/* A request may ask a hundred times, and its record says so once. */
static void hedge_forget_try(struct hedge *h)
{
    struct call *call = h->call;
    struct record *rec = call->req->record;

    rec->attempts = h->before.attempts;
    rec->failures = h->before.failures;
    *hedge_earlier(rec, rec->attempts) = NULL;
    memcpy(rec->why, h->before.why, sizeof rec->why);
    hedge_restore_target(rec, &h->before);
    if (!h->has_waited) {
        record_why(rec, "The hedge had to wait (%s).", call->last_error.code);
    }
    h->has_waited = true;
    call->last_error = h->error_before;
}

void hedge_on_refusal(struct call *call)
{
    if (call->schedule.current->standing == CANDIDATE_BLOCKED &&
        call->req->record->calls == call->hedge->before.calls) {
        hedge_forget_try(call->hedge);
    }
}

/* --- the end of the race --- */

void hedge_end(struct call *call)
{
    struct hedge *h = call->hedge;

    if (call->req->record->calls != h->calls ||
        (call->attempt != NULL && call->attempt->sm.state != ATTEMPT_RESERVING)) {
        call->req->record->marks |= MARK_REPEATED;
    } else if (h->payer.gained != NULL) {
        extra_add(h->payer, 1); /* Nothing was sent. */
    }
    call->hedge = NULL;
    while (!list_empty(&h->standbys)) {
        struct standby *s = LIST_FIRST(&h->standbys, struct standby, link);

        list_remove(&s->link);
        timer_stop(&s->end_timer);
        if (s->attempt != NULL) {
            attempt_stand_down(s->attempt);
        }
    }
}

/* @a has output before the standbys that were sent earlier. */
static void hedge_judge(struct hedge *h, struct attempt *a)
{
    LIST_EACH (it, &h->standbys) {
        struct attempt *earlier = LIST_ENTRY(it, struct standby, link)->attempt;

        if (earlier == a) {
            break;
        }
        if (earlier != NULL) {
            earlier->race.has_lost =
                loop_now_us(a->worker->loop) - a->upstream.sent_us <= earlier->race.wins_within_us;
            hedge_judge_loser(earlier);
        }
    }
    record_why(h->call->req->record, "%.*s had output first.",
               SLICE_FMT(a->candidate.provider->name));
}

void hedge_on_win(struct attempt *a)
{
    if (a->call->hedge != NULL) {
        hedge_judge(a->call->hedge, a);
        hedge_end(a->call);
    }
    if (!a->race.has_earned) {
        a->race.has_earned = true;
        extra_earn(hedge_allowance(a->call));
    }
}

/* Makes the attempt of @s the request's latest again. @code is the outcome of the present one. */
static void hedge_restore(const struct standby *s, const char *code)
{
    const struct hedge_latest *was = &s->latest;
    struct req *r = s->call->req;

    req_wait_end(r);
    if (r->record->attempts > was->record.attempts) {
        struct record_attempt **own;

        record_retry(r->record, r->arena, code, loop_now_us(r->worker->loop));
        own = hedge_earlier(r->record, was->record.attempts);
        if (own == &r->record->earlier && r->log.avoided == NULL) {
            r->log.avoided = *own; /* It remains the first choice. */
        }
        *own = (*own)->next;
    }
    hedge_restore_target(r->record, &was->record);
    s->call->candidate_index = was->candidate_index;
    schedule_on_race_end(&s->call->schedule, &s->call->plan.candidates[was->candidate_index]);
    call_queue_leave(s->call);
    r->budgets = was->budgets;
    r->limits = was->limits;
    r->caller.attribution.listed = was->listed;
    r->log.route_targets = was->log.route_targets;
    r->log.share = was->log.share;
    r->log.priority = was->log.priority;
    r->log.waits = was->log.waits; /* All the time since then was the provider's. */
    r->log.upstream_us = was->log.upstream_us;
    r->log.sent_us = was->log.sent_us;
}

/* Until its bound is computed, an attempt may be in the middle of replacing the request's body. */
static bool hedge_is_busy(const struct call *call)
{
    return borrow_is_pending(call->req) ||
           (call->attempt != NULL && call->attempt->admission.in.budgets == NULL);
}

/* Takes again what permit_hold_free_slots() has given back of @limits. If another request has got
 * a slot meanwhile, the response goes on without it. */
static void hedge_retake_slots(struct permit_hold *h, const struct permit_path *limits)
{
    for (size_t i = 0; i < limits->n && h->step == HOLD_SENT; i++) {
        const struct permit_path one = {{limits->permits[i]}, 1};
        struct permit_hold slot = {.step = HOLD_NONE};
        struct permit_refusal why;

        if (permit_is_callers_slot(one.permits[0]) &&
            permit_hold_take(h->desk, &slot, &one, &(struct bound){.amount[UNIT_REQUESTS] = 1}, 0,
                             &why) == PERMIT_TAKEN) {
            ASSERT(h->path.n < PERMIT_PATH_MAX);
            permit_hold_sent(&slot);
            h->amounts[h->path.n] = slot.amounts[0];
            h->buckets[h->path.n] = slot.buckets[0];
            h->path.permits[h->path.n++] = one.permits[0];
        }
        ASSERT(slot.step != HOLD_PARKED);
    }
}

static void hedge_take_over(struct standby *s)
{
    struct call *call = s->call;
    struct attempt *a = s->attempt, *loser = call->attempt;

    if (loser != NULL && loser->sm.state == ATTEMPT_RESERVING &&
        call->req->record->calls == call->hedge->before.calls) {
        call->hedge->has_waited = true; /* Nothing has refused it, so there is no cause to name. */
        hedge_forget_try(call->hedge);
    }
    list_remove(&s->link);
    hedge_end(call);
    call_queue_cancel(call);
    call->attempt = NULL;
    call->repairs = NULL;
    call->rejection = NULL;
    if (loser != NULL && loser->sm.state == ATTEMPT_RESERVING) {
        schedule_on_withdrawal(&call->schedule);
    }
    if (loser != NULL && loser->upstream.sent) {
        hedge_record(loser, "and lost the race");
    }
    if (loser != NULL) {
        attempt_lose(loser);
    }
    hedge_retake_slots(&a->permits, &s->latest.limits);
    hedge_restore(s, loser != NULL ? HELD_ROW_UNANSWERED : call->last_error.code);
    record_list_cut(&call->req->record->failures, call->req->arena, s->latest.failures_n,
                    s->latest.record.failures.n);
    attempt_take_over(a, call);
}

bool hedge_on_output(struct attempt *a, const struct relay_step *again)
{
    struct standby *s = a->standby;
    const struct req *r = s->call->req;

    if (hedge_is_busy(s->call)) {
        if (again != NULL) {
            relay_borrow_wait(a, again);
        }
        return again == NULL;
    }
    /* The cache may be serving the client. Further pages must not come from a body that has since
     * been redacted for another target. */
    if (!r->responded && (a->api->next_page == NULL || r->body.version == s->latest.body_version)) {
        hedge_judge(s->call->hedge, a);
        hedge_take_over(s);
    }
    return true;
}

/* A race must not carry a request past a refusal that would have ended it. And if no other call is
 * under way, the error deserves all that usually follows one, such as a repair. */
void hedge_on_error(struct attempt *a)
{
    struct standby *s = a->standby;
    const struct call *call = s->call;

    if (hedge_is_busy(call) || call->req->responded) {
        return;
    }
    (void)attempt_read_error(a);
    /* The request may be sent again, so it must not have lost this target's redactions. */
    if (call->req->body.version == s->latest.body_version
            ? failover_is_blocked(a) || call->attempt == NULL
            : failover_is_blocked(a) && !a->race.is_guarded) {
        hedge_take_over(s);
    }
}

const struct call *hedge_idle_call(const struct standby *s)
{
    return !borrow_is_pending(s->call->req) && s->call->attempt == NULL ? s->call : NULL;
}

void hedge_note_error(struct standby *s, int http, const char *code, const char *text)
{
    s->http = http;
    (void)slice_copy_str(slice_str(code), s->code, sizeof s->code);
    (void)slice_copy_str(slice_str(text), s->text, sizeof s->text);
}

void hedge_on_standby_end(struct standby *s)
{
    struct call *call = s->call;
    struct hedge *h = call->hedge;
    const bool is_idle = call->attempt == NULL;
    struct slice provider;

    s->attempt = NULL;
    if (borrow_is_pending(call->req)) {
        timer_start(&s->end_timer, HEDGE_LOAN_MS);
        return;
    }
    list_remove(&s->link);
    schedule_on_raced_failure(&call->schedule, &call->plan.candidates[s->latest.candidate_index]);
    if (!list_empty(&h->standbys)) {
        return;
    }
    hedge_end(call);
    if (!is_idle) {
        call->attempt->terms = failover_terms(call);
        return;
    }
    hedge_restore(s, call->last_error.code);
    call->req->log.upstream_us += loop_now_us(call->req->worker->loop) - call->req->log.sent_us;
    call->req->log.sent_us = 0;
    provider = call->plan.candidates[call->candidate_index].provider->name;
    call->last_error = (struct req_error){.http = s->http,
                                          .code = s->code,
                                          .message = arena_printf(call->req->arena,
                                                                  "The provider %.*s failed: %s.",
                                                                  SLICE_FMT(provider), s->text),
                                          .retry_after_s = -1,
                                          .should_retry = -1};
    failover_on_attempt_end(call, ATTEMPT_FAILED);
}
