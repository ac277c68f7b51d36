#include "node/pipeline/attempt/money/added_limit.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/check.h"
#include "node/pipeline/attempt/prepare/output_limit.h"
#include "node/pipeline/attempt/prepare/repair.h"

#define ADDED_SLOTS         1024
#define ADDED_KEEP_US       60000000 /* A server may be restarted with a larger window. */
#define ADDED_RESPONSES_MIN 16       /* The Responses API takes no lower limit. */
/* If the prompt seems to leave less than this part of the window, the server is left to judge. */
#define ADDED_WINDOW_PARTS 4

/* A target that loses its slot refuses one more request. */
static struct added_sizes {
    uint64_t target, until_us;
    int64_t window, ceiling;
} added_sizes[ADDED_SLOTS];
static pthread_mutex_t added_lock = PTHREAD_MUTEX_INITIALIZER;
static _Atomic uint64_t added_until_us; /* Of the latest entry, so that most nodes never lock. */

/* Returns the limit that the provider gets although the client has set none, or -1. */
static int64_t added_limit_of(const struct attempt *a)
{
    if (a->call->facts->max_output >= 0 || a->api->output != CALL_OUTPUT_TEXT ||
        attempt_is_passthrough(a) ||
        (added_limit_is_optional(a) && a->price != NULL &&
         a->admission.facts.output == a->price->max_output_tokens)) {
        return -1;
    }
    return admission_is_bounded(&a->admission) ? a->admission.facts.output
                                               : a->translation.facts->max_output;
}

static void added_limit_set(struct attempt *a, int64_t limit)
{
    struct admission *r = &a->admission;

    ASSERT(limit > 0 && (!r->hard || limit < r->facts.output)); /* The reservation still holds. */
    r->facts.output = limit;
    r->limit_rule = LIMIT_FITTED;
}

/* Returns @limit, or less if the target is known to refuse that. */
static int64_t added_limit_recall(const struct attempt *a, int64_t limit)
{
    const uint64_t target = output_limit_target(a);
    struct added_sizes s;

    (void)pthread_mutex_lock(&added_lock);
    s = added_sizes[target % ADDED_SLOTS];
    (void)pthread_mutex_unlock(&added_lock);
    if (s.target != target || s.until_us <= a->req->record->started_us) {
        return limit;
    }
    if (s.window > 0 && !a->translation.facts->refers) { /* The bytes of media say nothing. */
        limit = MIN(limit, MAX(s.window - admission_likely_prompt(&a->admission),
                               s.window / ADDED_WINDOW_PARTS));
    }
    return s.ceiling > 0 && s.ceiling < limit ? s.ceiling : limit;
}

void added_limit_fit(struct attempt *a)
{
    const struct repair_plan *plan = a->translation.plan;
    int64_t limit;

    if (plan != NULL && plan->limit.next > 0) {
        limit = plan->limit.next;
    } else if (atomic_load(&added_until_us) > a->req->record->started_us && added_limit_of(a) > 0) {
        limit = added_limit_recall(a, added_limit_of(a));
    } else {
        return;
    }
    if (limit < added_limit_of(a) && limit > i128_max(0, a->translation.facts->thinking)) {
        added_limit_set(a, limit);
        record_why(a->req->record, "The output limit was lowered to %lld tokens to fit the model.",
                   (long long)limit);
    }
}

void added_limit_report(struct attempt *a)
{
    const int64_t limit = added_limit_of(a);

    if (limit > 0) {
        a->req->record->lowered_output = a->reservation.added_output = limit;
    }
}

bool added_limit_lower(struct attempt *a)
{
    const struct attempt_upstream *u = &a->upstream;
    const int64_t sent = a->reservation.added_output;
    struct repair_plan plan = {0};
    struct error_limit said;

    if (a->req == NULL || sent == 0 || a->provider == NULL || a->sm.state != ATTEMPT_PEEKING ||
        u->evidence == EVIDENCE_TOOLS_RAN ||
        (u->claim != VERDICT_TOO_LONG && !verdict_has(u->claim, VERDICT_IS_FORM))) {
        return false;
    }
    if (a->translation.plan != NULL) {
        plan = *a->translation.plan;
    }
    said = error_limit_read(&u->original, sent, plan.limit_tries++);
    if (said.next < (a->dialect == DIALECT_RESPONSES ? ADDED_RESPONSES_MIN : 1) ||
        said.next <= a->translation.facts->thinking) {
        return false;
    }
    plan.limit = said;
    plan.may_be_blocked = upstream_must_stay(u) && u->unexplained;
    a->translation.plan = arena_dup(a->req->arena, &plan, sizeof plan);
    if (plan.limit_tries == 1) {
        record_why(a->req->record,
                   "%.*s refused the added output limit of %lld tokens, so it was lowered.",
                   SLICE_FMT(a->candidate.provider->name), (long long)sent);
    }
    added_limit_set(a, said.next);
    added_limit_report(a);
    return true;
}

/* Only a success shows that the limit was the cause, because an error can quote a client's text. */
void added_limit_learn(const struct attempt *a)
{
    const struct repair_plan *plan = a->translation.plan;
    struct added_sizes s;

    /* Another account, or another model that the client has named, may have other sizes. */
    if (plan == NULL || a->req == NULL || plan->limit.window + plan->limit.ceiling == 0 ||
        a->byok || a->admission.facts.other_models) {
        return;
    }
    s = (struct added_sizes){output_limit_target(a), loop_now_us(a->worker->loop) + ADDED_KEEP_US,
                             plan->limit.window, plan->limit.ceiling};
    (void)pthread_mutex_lock(&added_lock);
    added_sizes[s.target % ADDED_SLOTS] = s;
    atomic_store(&added_until_us, s.until_us);
    (void)pthread_mutex_unlock(&added_lock);
}
