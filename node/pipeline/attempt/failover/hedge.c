#include "node/pipeline/attempt/failover/hedge.h"

#include <string.h>

#include "base/check.h"
#include "base/http/status_lists.h"
#include "base/metrics.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/failover/issuer.h"
#include "node/pipeline/attempt/failover/rejection.h"
#include "node/pipeline/attempt/failover/retry.h"
#include "node/pipeline/attempt/upstream/target_health.h"
#include "node/pipeline/attempt/upstream/upstream_health.h"
#include "node/pipeline/call/backoff.h"
#include "node/pipeline/request/record/held_row.h"
#include "node/policy/routing/race.h"
#include "node/policy/routing/route_terms.h"

/* An idle call asks again after a pause that grows by the first, up to the second. */
#define HEDGE_PAUSE_MS     250
#define HEDGE_PAUSE_MS_MAX 3000
#define HEDGE_LOAN_MS      2
#define HEDGE_SLOTS        16384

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
    uint8_t entry;      /* That of the first standby's candidate. */
    struct timer timer; /* Runs exactly while the call is idle. */
    uint64_t pause_ms;
    uint64_t refused; /* A bit for each candidate whose refusal may pass. */
    bool has_waited;
    /* Who has paid for the latest race, or NULL, and the request's calls when that began. */
    struct race_allowance *payer;
    const struct record_call *calls;
    /* The record and the error before the latest try, which leaves no trace if it is refused. */
    struct record before;
    struct req_error error_before;
};
static_assert(ROUTE_PLAN_MAX <= 64, "each candidate has a bit");

/* One for each team at each target, so that nobody's long jobs use up the races of others. Those
 * whose hashes collide share one. */
static struct race_allowance hedge_allowances[HEDGE_SLOTS];

static struct race_allowance *hedge_allowance(const struct attempt *a)
{
    const struct view_target *t = a->candidate.target;

    return &hedge_allowances[((t != NULL ? t->hash : 0) ^ a->call->plan.caller) % HEDGE_SLOTS];
}

/* --- the next attempt --- */

/* Another target would lack the state, or do the work a second time. */
static bool hedge_is_safe(const struct attempt *a)
{
    const struct call *call = a->call;
    const struct chat_facts *f = call->facts;

    return !f->state && !f->thread && !f->begins_thread && call->object == NULL &&
           call->previous_response.n == 0 &&
           (call->issuer == NULL || call->issuer->needed.n == 0) && !f->background &&
           !a->must_drain && !attempt_is_passthrough(a) && !rejection_has_acting_tools(a);
}

/* Without a route, backoff_limit() allows that only once keep-alives have begun, which keep the
 * client from timing out and trying again by itself. */
static bool hedge_may_repeat_directly(const struct attempt *a)
{
    return a->candidate.route == NULL && a->candidate.outer == NULL && a->call->plan.n == 1;
}

/* Images, audio and jobs are too dear to make twice, and their times vary too much. */
static bool hedge_applies(const struct attempt *a)
{
    return (a->api->output == CALL_OUTPUT_TEXT || a->api->output == CALL_OUTPUT_EMBEDDINGS) &&
           a->reservation.billing != BILLING_FIXED &&
           (route_hedges(&a->candidate) || hedge_may_repeat_directly(a));
}

static bool hedge_has_no_output(const struct attempt *a)
{
    const struct chat_answer *parser = a->relay.parser;

    return a->sm.state != ATTEMPT_RELAYING && !upstream_has_error(&a->upstream) &&
           !chat_answer_content_sent(parser) && !chat_answer_terminal_seen(parser) &&
           chat_answer_output_bytes(parser) == 0;
}

static struct target_health hedge_health_of(const struct call *call, const struct candidate *c)
{
    return c->health != NULL
               ? health_of_target(c->health, call_health_scope(call), route_ignores_silence(c),
                                  loop_now_us(call->req->worker->loop))
               : (struct target_health){0};
}

static bool hedge_may_follow(const struct call *call, uint8_t entry, const struct candidate *c)
{
    const struct route_plan *p = &call->plan;

    return !hedge_health_of(call, c).has_failing_probes &&
           status_lists_allow(p->statuses, p->n_statuses, entry, c->entry, FAILOVER_STATUS_TIMEOUT);
}

bool hedge_may_use(const struct call *call, const struct candidate *c)
{
    return hedge_may_follow(call, call->hedge->entry, c);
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

static enum race_next hedge_next(const struct attempt *a)
{
    const struct call *call = a->call;
    const struct route_plan *p = &call->plan;
    const uint8_t entry = call->hedge != NULL ? call->hedge->entry : a->candidate.entry;

    for (const struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        if (route_is_within_limits(p, c, NULL) && hedge_may_follow(call, entry, c)) {
            return hedge_health_of(call, c).is_out ? RACE_TO_OUT : RACE_TO_WELL;
        }
    }
    return RACE_TO_SAME;
}

/* Returns a target that has failed the request earlier and may be retried now, or NULL. */
static const struct candidate *hedge_way_back(const struct attempt *a)
{
    const struct call *call = a->call;
    const struct candidate *c = retry_overdue(call);
    const uint8_t entry = call->hedge != NULL ? call->hedge->entry : a->candidate.entry;

    return c != NULL && !hedge_health_of(call, c).is_out && hedge_may_follow(call, entry, c) ? c
                                                                                             : NULL;
}

/* Otherwise it would take the money that calls which hang have just released, and hang too. */
bool hedge_skips(struct attempt *a)
{
    const struct target_health t = target_health_of(a);

    if (!t.is_out || t.is_trial || !hedge_applies(a) || hedge_next(a) != RACE_TO_WELL ||
        !hedge_is_safe(a)) {
        return false;
    }
    attempt_upstream_error(a, 502, "no_healthy_upstream",
                           "its outage was confirmed while the request waited for a budget");
    a->call->last_error.try_next = true;
    failover_note_diversion(a);
    return true;
}

/* The allowance takes the place of the retry budget. */
static void hedge_try(struct hedge *h)
{
    h->before = *h->call->req->record;
    h->error_before = h->call->last_error;
    if (!failover_try_next(h->call, false) && !retry_start(h->call)) {
        (void)hedge_wait(h->call);
    }
}

static void hedge_on_timer(struct timer *t)
{
    hedge_try(CONTAINER_OF(t, struct hedge, timer));
}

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
        call->hedge->entry = a->candidate.entry;
        list_init(&call->hedge->standbys);
        timer_init(&call->hedge->timer, a->worker->loop, hedge_on_timer);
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

/* @again is the target to call a second time, or NULL for the next one. */
static void hedge_begin(struct attempt *a, const struct race_facts *f, enum race_move move,
                        const struct candidate *again)
{
    struct call *call = a->call;
    struct req *r = a->req;
    const size_t failures_n = r->record->failures.n;
    struct standby *s = arena_alloc(r->arena, sizeof *s);

    ASSERT(call->attempt == a && !borrow_is_pending(r) && !r->responded);
    metric_inc(METRIC_upstream_hedges_total);
    hedge_record(a, "so the request was hedged");
    a->race.allowance = hedge_allowance(a);
    a->race.loses_us = a->upstream.sent_us + race_loses_after_us(f);
    *s = (struct standby){.call = call,
                          .attempt = a,
                          .latest = {call->candidate_index, r->body.version, *r->record, r->log,
                                     r->budgets, r->limits, r->caller.attribution.listed,
                                     failures_n}};
    hedge_note_error(s, 502, "upstream_bad_response", "its response has no content");
    timer_init(&s->end_timer, a->worker->loop, hedge_on_end_timer);
    list_push_back(&hedge_of(a)->standbys, &s->link);
    failover_note_diversion(a);
    call->attempt = NULL;
    call->retry = NULL;
    permit_hold_free_slots(&a->permits); /* The client still has only one request open. */
    attempt_stand_by(a, s);
    call->hedge->payer = move != RACE_FREE ? a->race.allowance : NULL;
    call->hedge->calls = r->record->calls;
    if (again != NULL) {
        retry_at_once(call, again);
    }
    hedge_try(call->hedge);
}

static struct race_facts hedge_facts(const struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;
    const struct target_health t = target_health_of(a);
    struct race_facts f = {.waited_us = loop_now_us(a->worker->loop) - a->upstream.sent_us,
                           .target = t,
                           .is_silent = t.answered_us < a->upstream.sent_us,
                           .is_shielded = (p->is_own_server && p->biller == NULL) ||
                                          a->race.is_guarded || route_sets_guardrail(&a->candidate),
                           .next = hedge_next(a)};

    if (a->call->hedge != NULL) {
        LIST_EACH (it, &a->call->hedge->standbys) {
            const struct attempt *earlier = LIST_ENTRY(it, struct standby, link)->attempt;

            if (earlier != NULL && f.n_earlier++ == 0) {
                f.first_is_suspect = target_health_is_suspect(earlier);
            }
        }
    }
    return f;
}

/* @a may have lost a race, which counts once it is late too. */
static void hedge_judge_loser(struct attempt *a)
{
    if (a->race.has_lost && loop_now_us(a->worker->loop) >= a->race.loses_us) {
        a->race.has_lost = false;
        race_earn(a->race.allowance, RACE_WIN);
        attempt_health_on_race_lost(a);
    }
}

void hedge_on_tick(struct attempt *a)
{
    struct call *call = a->call;
    const struct candidate *again = NULL;
    struct race_facts f;
    enum race_move move;

    if (!a->upstream.sent || !hedge_has_no_output(a)) {
        return;
    }
    hedge_judge_loser(a);
    if (call == NULL || a->race.must_wait || borrow_is_pending(a->req) || !hedge_applies(a)) {
        return;
    }
    route_readmit(&call->plan, loop_now_us(a->worker->loop));
    f = hedge_facts(a);
    if (f.next == RACE_TO_SAME && (again = hedge_way_back(a)) != NULL) {
        f.next = RACE_TO_WELL;
    } else if (f.next == RACE_TO_SAME) {
        again = &call->plan.candidates[call->candidate_index];
    }
    move = race_decide(&f);
    if (move == RACE_WAIT ||
        (f.next == RACE_TO_SAME && !backoff_has_tries(call, backoff_limit(call, &a->candidate)))) {
        return;
    }
    if (!hedge_is_safe(a)) {
        a->race.must_wait = true;
        record_why(a->req->record, "It was not hedged, because it has state at the provider, runs "
                                   "in the background or has hosted tools that act.");
    } else if (race_pay(hedge_allowance(a), move)) {
        hedge_begin(a, &f, move, again);
    }
}

/* --- when nothing can be sent --- */

void hedge_on_refused(struct call *call)
{
    const struct req_error *e = &call->last_error;

    if (!e->unusable && (e->budget != NULL || e->http == 429 || e->http == 503)) {
        call->hedge->refused |= 1ull << call->candidate_index;
    }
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

static void hedge_reopen(struct hedge *h)
{
    for (size_t i = 0; i < h->call->plan.n; i++) {
        if ((h->refused >> i & 1) != 0) {
            h->call->plan.candidates[i].standing = CANDIDATE_OPEN;
        }
    }
    h->refused = 0;
}

enum step_result hedge_wait(struct call *call)
{
    struct hedge *h = call->hedge;
    const bool is_for_budget = h->refused != 0 && call->last_error.budget != NULL;

    ASSERT(call->attempt == NULL && !list_empty(&h->standbys));
    if (h->refused != 0 && call->req->record->calls == h->before.calls) {
        hedge_forget_try(h);
    }
    hedge_reopen(h);
    h->pause_ms = (uint64_t)i128_min(h->pause_ms + HEDGE_PAUSE_MS, HEDGE_PAUSE_MS_MAX);
    timer_start(&h->timer, h->pause_ms);
    return req_wait(call->req, is_for_budget ? REQ_WAIT_BUDGET : REQ_WAIT_RETRY);
}

/* --- the end of the race --- */

void hedge_end(struct call *call)
{
    struct hedge *h = call->hedge;

    if (h->payer != NULL && call->req->record->calls == h->calls &&
        (call->attempt == NULL || call->attempt->sm.state == ATTEMPT_RESERVING)) {
        race_earn(h->payer, RACE_PRICE); /* Nothing was sent. */
    }
    call->hedge = NULL;
    timer_stop(&h->timer);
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
            earlier->race.has_lost = true;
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
    if (a->candidate.target != NULL && !a->race.has_earned) {
        a->race.has_earned = true;
        race_earn(hedge_allowance(a), RACE_ANSWER);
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
    s->call->plan.candidates[was->candidate_index].standing = CANDIDATE_TRIED;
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
        struct slice name;

        if (one.permits[0]->meter == METER_CONCURRENCY &&
            permit_owner(one.permits[0], &name) == KIND_LIMIT &&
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
    hedge_reopen(call->hedge);
    hedge_end(call);
    backoff_cancel(call->req);
    call->attempt = NULL;
    call->retry = NULL;
    call->repairs = NULL;
    call->rejection = NULL;
    if (loser != NULL && loser->sm.state == ATTEMPT_RESERVING) {
        call->plan.candidates[call->candidate_index].standing = CANDIDATE_OPEN;
    }
    if (loser != NULL && loser->upstream.sent) {
        hedge_record(loser, "and lost the race");
    }
    if (loser != NULL) {
        permit_hold_free_slots(&loser->permits);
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
            ? failover_is_blocked(a) || timer_is_running(&call->hedge->timer)
            : failover_is_blocked(a) && !a->race.is_guarded) {
        hedge_take_over(s);
    }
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
    const bool is_idle = timer_is_running(&h->timer);
    struct slice provider;

    s->attempt = NULL;
    if (borrow_is_pending(call->req)) {
        timer_start(&s->end_timer, HEDGE_LOAN_MS);
        return;
    }
    list_remove(&s->link);
    if (!list_empty(&h->standbys)) {
        return;
    }
    hedge_end(call);
    if (!is_idle) {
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
