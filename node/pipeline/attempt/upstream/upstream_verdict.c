/* Gathers the facts for an attempt's verdict (node/llm/provider/verdict.h). A failure is concluded
 * before the client hears of it. Any other verdict can still change, and is concluded when the
 * attempt is freed. */
#include "base/check.h"
#include "base/metrics.h"
#include "node/http/client/whole.h"
#include "node/pipeline/attempt/attempt.h"

static bool verdict_has_type(const struct attempt *a, struct slice type)
{
    return slice_starts(headers_get(&a->upstream.headers, "content-type"), type);
}

/* A proxy can report an unfunded account with any status. */
static bool verdict_is_lasting(const struct attempt *a)
{
    const struct attempt_upstream *u = &a->upstream;

    return slice_eq(headers_get(&u->headers, "x-should-retry"), SLICE("false")) ||
           (u->status != 429 &&
            error_classify(attempt_error_vendor(a), 429, u->original.message).kind ==
                ERROR_KIND_QUOTA);
}

/* A stored object may have the error with which it has failed, and is served all the same. */
static bool verdict_has_error_event(const struct attempt *a, enum verdict_ending ending)
{
    if (ending == VERDICT_END_CLOSED || ending == VERDICT_END_UNUSABLE ||
        (ending == VERDICT_END_STOPPED && !a->stream)) {
        return false;
    }
    if (ending == VERDICT_END_COMPLETE) {
        return chat_answer_error(a->relay.parser).n > 0 && !attempt_is_free(a);
    }
    return attempt_stream_has_failed(a) || a->relay.error_event.n > 0;
}

static bool verdict_is_of_media(const struct attempt *a)
{
    return a->api->operation != NULL &&
           (slice_starts(slice_str(a->api->operation), SLICE("images/")) ||
            slice_starts(slice_str(a->api->operation), SLICE("audio/")));
}

/* A job may have started whatever the error says, and priced calls have their own bills. */
static void verdict_add_vendor(const struct attempt *a, struct verdict_facts *f)
{
    const struct attempt_upstream *u = &a->upstream;

    if (f->error == NULL || (a->api->bound != NULL && !verdict_is_of_media(a)) ||
        attempt_is_free(a) || u->drilled) {
        return;
    }
    f->vendor = a->candidate.provider->vendor;
    f->biller = a->candidate.provider->biller;
    f->api = a->dialect == DIALECT_RESPONSES ? BILLING_API_RESPONSES : BILLING_API_ANY;
    f->error_text = u->status >= 300 ? u->error_body : u->error.message;
}

static void verdict_add_failure(struct attempt *a, struct verdict_facts *f)
{
    const struct attempt_upstream *u = &a->upstream;

    if (upstream_has_error(u)) {
        f->error = &u->error;
        f->is_unconfirmed = upstream_must_stay(u);
    } else if (verdict_has_error_event(a, f->ending)) {
        f->is_refusal = attempt_was_refused(a);
        f->error = &u->error;
    }
    verdict_add_vendor(a, f);
    f->has_begun = u->status < 300 && !chat_answer_is_empty(a->relay.parser);
    f->is_json = verdict_has_type(a, SLICE("application/json"));
    f->is_page = verdict_has_type(a, SLICE("text/html")) ||
                 (u->claim == VERDICT_PAGE && a->req != NULL && a->relay.hold.n_bytes == 0 &&
                  !a->relay.truncated);
    f->is_lasting = f->error != NULL && verdict_is_lasting(a);
    f->is_clients_key = a->byok;
    f->is_clients_model = a->candidate.route == NULL || spec_is_pattern(a->candidate.route->name);
}

void attempt_judge(struct attempt *a, enum verdict_ending ending, const struct fetch_failure *why)
{
    struct attempt_upstream *u = &a->upstream;
    struct verdict_facts f = {.ending = ending, .status = u->status, .claim = u->claim};

    if (u->verdict.is_final && !u->has_expired) {
        return;
    }
    f.has_output = u->first_us > 0 || chat_answer_content_sent(a->relay.parser);
    f.was_sent = u->status != 0 || u->sent || u->sim != NULL;
    if (why != NULL) {
        f.failure = why->status;
        f.was_sent = why->maybe_processed || f.has_output;
    }
    if (u->status != 0 && (ending != VERDICT_END_COMPLETE || upstream_has_error(u) ||
                           chat_answer_error(a->relay.parser).n > 0)) {
        verdict_add_failure(a, &f);
    }
    if (u->verdict.is_final) { /* The timeout stays the outcome, but not what decides the bill. */
        const struct verdict now = verdict_of(&f);

        u->verdict.cost = now.cost;
        u->verdict.has_timed_out = now.has_timed_out;
    } else {
        u->verdict = verdict_of(&f);
    }
}

static void verdict_publish(struct attempt *a)
{
    struct verdict *v = &a->upstream.verdict;

    ASSERT(v->outcome != VERDICT_PENDING && !v->is_final);
    v->is_final = true;
    if (verdict_is_failure(v)) {
        metric_inc(METRIC_upstream_failures_total);
    }
    attempt_health_verdict(a);
}

void attempt_conclude(struct attempt *a, enum verdict_ending ending,
                      const struct fetch_failure *why)
{
    if (!a->upstream.verdict.is_final) {
        attempt_judge(a, ending, why);
        verdict_publish(a);
    }
}

/* An error that was not concluded has led to a corrected request, or has not been confirmed. */
static void verdict_judge_closed(struct attempt *a)
{
    struct verdict *v = &a->upstream.verdict;

    if (v->outcome == VERDICT_PENDING || v->outcome == VERDICT_UNANSWERED) {
        attempt_judge(a, VERDICT_END_CLOSED, NULL);
    }
    if (verdict_is_failure(v)) {
        v->fault = VERDICT_FAULT_REQUEST;
    }
}

void attempt_verdict_on_client_gone(struct attempt *a)
{
    if (!a->upstream.verdict.is_final && a->upstream.verdict.outcome != VERDICT_SERVED) {
        verdict_judge_closed(a);
        attempt_health_verdict(a);
    }
}

void attempt_verdict_end(struct attempt *a)
{
    if (a->sm.state != ATTEMPT_RESERVING && !a->upstream.verdict.is_final) {
        verdict_judge_closed(a);
        verdict_publish(a);
    }
}

struct verdict upstream_verdict_of_probe(struct attempt *a, const struct whole_fetch *w,
                                         struct slice error, bool has_output)
{
    struct verdict_facts f = {.failure = w->error,
                              .status = w->status,
                              .claim = w->status >= 300 ? VERDICT_PAGE : VERDICT_PENDING,
                              .was_sent = w->error != Q_EREFUSED && w->error != Q_EDNS &&
                                          w->error != Q_ETLS,
                              .has_output = has_output,
                              .is_json = slice_starts(slice_trim(error), SLICE("{"))};
    struct error_report report;
    struct verdict v;

    f.ending = w->error == Q_ECANCELED ? VERDICT_END_CLOSED
               : w->error != 0         ? VERDICT_END_CUT
               : has_output            ? VERDICT_END_COMPLETE
                                       : VERDICT_END_EMPTY;
    if (w->status >= 400 || (f.claim == VERDICT_PENDING && error.n > 0)) {
        const struct error_class class = attempt_read_report(a, w->status, error, &report);

        f.error = &report;
        f.claim =
            w->status >= 400 ? verdict_claim_of_kind(class.kind) : verdict_claim_of_event(&report);
    }
    v = verdict_of(&f);
    v.is_final = true;
    return v;
}
