/* Step stream: one attempt after another down the list of candidates, until one commits. */
#include "base/check.h"
#include "base/metrics.h"
#include "node/pipeline/request/attempt.h"

/* When a provider fails, retries of retries are what keeps it down. So the first move to another
 * one that is well is free, and whatever comes after it is paid from a tenth of the requests. */

void req_retry_save(struct req_worker *w)
{
    w->retries_saved += w->retries_saved < REQ_RETRIES_MAX * REQ_RETRY_COSTS;
}

static bool req_retry_is_free(const struct req *r)
{
    const struct candidate *was = &r->plan.candidates[r->next_candidate], *next = was + 1;

    return r->last.useless || r->attempts == r->unasked ||
           (r->attempts - r->unasked == 1 && next->way == HEALTH_FINE &&
            next->provider != was->provider);
}

static bool req_has_next(const struct req *r)
{
    return r->attempts - r->unasked <= r->plan.retries_max && r->next_candidate + 1 < r->plan.n;
}

bool req_may_retry(const struct req *r)
{
    return req_has_next(r) && (req_retry_is_free(r) || r->worker->retries_saved >= REQ_RETRY_COSTS);
}

static void req_retry_pay(struct req *r)
{
    if (!req_retry_is_free(r)) {
        r->worker->retries_saved -= REQ_RETRY_COSTS;
    }
}

void req_retry_tell(struct req *r)
{
    if (req_has_next(r) && !req_may_retry(r)) {
        metric_inc(METRIC_retries_refused_total);
        record_why(r->record, "No other was asked: retries are a tenth of the requests.");
    }
}

/* The client is told of the candidate that came nearest to an answer. */
static const struct req_error *req_reason(const struct req *r)
{
    return r->last.useless && r->said.code != NULL ? &r->said : &r->last;
}

enum step_next req_stream(struct req *r)
{
    enum step_next next;

    ASSERT(r->next_candidate < r->plan.n);
    next = attempt_start(r, r->plan.candidates[r->next_candidate]);
    if (next != STEP_REFUSED) {
        return next; /* It waits for req_attempt_ended(). */
    }
    r->unasked++;
    if ((r->last.http >= 500 || r->last.elsewhere) && req_has_next(r)) {
        r->next_candidate++; /* This one cannot be asked; the next may. */
        return STEP_AGAIN;
    }
    r->error = *req_reason(r);
    return STEP_REFUSED;
}

/* An attempt settles by itself; its cost comes into the usage, not into this record. */
void req_stream_leave(struct req *r)
{
    struct attempt *a = r->attempt;

    r->attempt = NULL;
    if (a != NULL) {
        attempt_leave(a);
    }
}

static void req_stream_failed(struct req *r)
{
    if (r->last.code != NULL && r->last.retry_after_s >= 0 &&
        (r->retry_after_min_s < 0 || r->last.retry_after_s < r->retry_after_min_s)) {
        r->retry_after_min_s = r->last.retry_after_s;
    }
    if (r->last.http != 429) {
        r->all_rate_limited = false;
    }
    if (req_may_retry(r)) {
        req_retry_pay(r);
        r->next_candidate++;
        req_resume(r, STEP_AGAIN);
        return;
    }
    req_retry_tell(r);
    if (r->last.http == 429) {
        r->last.retry_after_s = r->retry_after_min_s;
    }
    req_fail_now(r, req_reason(r));
}

void req_attempt_ended(struct req *r, enum attempt_end end)
{
    r->attempt = NULL;
    switch (end) {
    case ATTEMPT_OK:
    case ATTEMPT_CUT:
        break; /* The exchange's on_close ends the request. */
    case ATTEMPT_FAILED:
        req_stream_failed(r);
        break;
    case ATTEMPT_REFUSED:
        req_fail_now(r, &r->last);
        break;
    }
}
