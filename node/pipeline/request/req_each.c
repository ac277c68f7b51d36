/* Step each: a budget or limit with `each` has one of its own for every value. The first request
 * of a value waits until the cluster has agreed on it, and is held to it as all that follow. */
#include "base/limits.h"
#include "node/pipeline/request/req.h"

#define EACH_LOOK_MS 2 /* A view follows the answer as soon as the raft loop has turned. */

static enum step_next each_fail(struct req *r, int status, const char *why)
{
    if (status == Q_ETOOBIG) {
        (void)req_fail(r, 429,
                       r->each_kind == KIND_LIMIT ? "rate_limit_exceeded" : "budget_exceeded",
                       "%s. Ask your operator.", why);
        r->error.should_retry = 0;
        return STEP_REFUSED;
    }
    (void)req_fail(r, 503, "budget_unavailable",
                   "The gateway has no leader that could begin a budget for this request.");
    r->error.retry_after_s = 1;
    r->error.should_retry = 1;
    return STEP_REFUSED;
}

static void each_answered(void *owner, int status, const char *why)
{
    struct req *r = owner;

    r->each = NULL;
    timer_stop(&r->each_timer);
    if (status != 0) {
        req_resume(r, each_fail(r, status, why));
    } else {
        r->each_told = true;
        timer_start(&r->each_timer, EACH_LOOK_MS);
    }
}

/* The time is over, or a new view may have come. */
static void each_look(struct timer *t)
{
    struct req *r = CONTAINER_OF(t, struct req, each_timer);

    if (r->each != NULL) {
        gov_each_cancel(r->each);
        r->each = NULL;
        req_resume(r, each_fail(r, Q_ENOQUORUM, ""));
    } else {
        req_resume(r, STEP_AGAIN);
    }
}

/* The newest view in place of the request's own, and all that was found in that one anew. */
static bool each_renew(struct req *r)
{
    struct view *view = gov_view(r->worker->gov), *old = r->view;
    const struct view_key *key;

    if (view == old) {
        return true;
    }
    key = view_key_find(view, arena_slice(r->arena, r->key->id));
    if (key == NULL) {
        (void)req_fail(r, 401, "key_revoked", "This key has been revoked.");
        return false;
    }
    r->each_told = false;
    r->view = view_ref(view);
    r->key = key;
    view_unref(old);
    return req_facts(r);
}

enum step_next req_each(struct req *r)
{
    struct view_each lacking[VIEW_EACH_MAX];
    uint64_t now_ms = loop_now_ms(r->worker->loop);

    if (view_each_lacking(r->view, r->key, &r->facts_of, lacking) == 0) {
        return STEP_ON;
    }
    if (!each_renew(r)) {
        return STEP_REFUSED;
    }
    if (view_each_lacking(r->view, r->key, &r->facts_of, lacking) == 0) {
        return STEP_ON;
    }
    if (r->each_until_ms == 0) {
        r->each_until_ms = now_ms + PARK_MS;
        timer_init(&r->each_timer, r->worker->loop, each_look);
    }
    if (now_ms >= r->each_until_ms) {
        return each_fail(r, Q_ENOQUORUM, "");
    }
    if (r->each_told) { /* It is there, and this node's view is not there yet. */
        timer_start(&r->each_timer, EACH_LOOK_MS);
        return STEP_WAIT;
    }
    r->each_kind = lacking[0].kind;
    r->each = gov_each(r->worker->gov, &lacking[0], each_answered, r);
    timer_start(&r->each_timer, r->each_until_ms - now_ms);
    return STEP_WAIT;
}

void req_each_leave(struct req *r)
{
    if (r->each != NULL) {
        gov_each_cancel(r->each);
        r->each = NULL;
    }
    if (r->each_until_ms > 0) {
        timer_stop(&r->each_timer);
    }
}
