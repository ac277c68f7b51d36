/* A budget or limit with `each` has a separate instance for every value, such as every user. The
 * first request with a new value waits until the cluster has created the instance, so that it is
 * limited like all later ones. */
#include "node/gov/lease/each.h"
#include "base/json.h"
#include "base/limits.h"
#include "node/gov/view/view_free.h"
#include "node/pipeline/request/key_cure.h"
#include "node/pipeline/request/req.h"

/* Older levels create one instance at a time, and one may end before the request comes back. */
#define EACH_ASKS_MAX (2 * VIEW_EACH_MAX + 2)

struct each_wait {
    struct req *req;
    struct gov_each *pending;              /* The request to the cluster, or NULL. */
    struct view_each asked[VIEW_EACH_MAX]; /* Of r->view. */
    unsigned n_asks;
    struct timer deadline;
};

static enum step_result each_fail_unavailable(struct req *r)
{
    (void)req_fail(r, 503, "budget_unavailable",
                   "Cannot create a budget or limit for this caller: the cluster has no "
                   "leader or did not respond in time. Retry shortly.");
    r->error.retry_after_s = 1;
    r->error.should_retry = 1;
    return STEP_REFUSED;
}

static enum step_result each_fail(struct req *r, const struct view_each *what, int status,
                                  const char *why)
{
    if (status == Q_ENOSPC && what->prepaid != NULL) {
        (void)req_fail(r, (int)what->prepaid->spec.status, "budget_exceeded",
                       "The %.*s %.*s has no credit left in the prepaid budget %.*s. Add credit to "
                       "continue.",
                       SLICE_FMT(what->prepaid->spec.each), SLICE_FMT(what->value),
                       SLICE_FMT(what->name));
        gov_credit_refused(r->worker->gov, fsm_each_name(r->arena, what->name, what->value));
        r->error.cure = key_cure_credit(r, what->name, what->value,
                                        cure_round(i128_max(1, 2 * what->bound), PUSD_PER_USD));
        r->error.http_is_set = true;
        r->error.should_retry = 0;
        return STEP_REFUSED;
    }
    if (status == Q_EPERM && what->prepaid != NULL) {
        return req_fail(r, 503, "budget_unavailable", REQ_CREDIT_SUSPENDED);
    }
    if (status == Q_ENOMEM) {
        return req_fail(r, 503, "overloaded", "%s", why);
    }
    if (status == Q_ETOOBIG || status == Q_EQUOTA) {
        (void)req_fail(r, 429, what->kind == KIND_LIMIT ? "rate_limit_exceeded" : "budget_exceeded",
                       "%s%s", why, status == Q_ETOOBIG ? ". Ask your operator." : "");
        r->error.cure = key_cure_quota(r, "each_values", why, " has ");
        r->error.should_retry = 0;
        return STEP_REFUSED;
    }
    return each_fail_unavailable(r);
}

static void each_on_created(void *owner, const struct gov_each_result *result)
{
    struct each_wait *w = owner;
    enum step_result next = STEP_AGAIN;

    w->pending = NULL;
    timer_stop(&w->deadline);
    if (result->status != 0) {
        next = each_fail(w->req, &w->asked[result->failed], result->status, result->why);
    }
    req_resume(w->req, next);
}

static void each_on_deadline(struct timer *t)
{
    struct each_wait *w = CONTAINER_OF(t, struct each_wait, deadline);

    gov_each_cancel(w->pending);
    w->pending = NULL;
    req_resume(w->req, each_fail_unavailable(w->req));
}

/* Switches the request to the newest view, and looks up its key and budgets there. */
static bool each_renew(struct req *r)
{
    struct view *view = gov_view(r->worker->gov);
    const struct view_key *key;

    if (view == r->view) {
        return true;
    }
    if (view_key_again(view, r->caller.key, loop_expiry_ms(r->worker->loop), &key) != KEY_OK) {
        (void)req_fail(r, 401, "key_revoked", "This key has been revoked.");
        return false;
    }
    req_switch_view(r, view);
    r->caller.key = key;
    return req_attribute(r);
}

/* The value becomes part of a JSON spec. Writing it replaces what is not UTF-8. */
static bool each_is_text(struct slice value)
{
    yyjson_doc *doc = NULL;
    struct jsonw w;
    struct buf b;
    bool is_text;

    buf_init(&b, 8 * NAME_BYTES_MAX);
    jsonw_init(&w, &b);
    jsonw_slice(&w, value);
    is_text = slice_find(value, 0) == value.n && json_parse(buf_slice(&b), &doc, NULL) == 0 &&
              slice_eq(json_slice(yyjson_doc_get_root(doc)), value);
    yyjson_doc_free(doc);
    buf_deinit(&b);
    return is_text;
}

/* Finds the instances that the request lacks. Prepaid ones are first, so that a customer without
 * credit gets no other. */
static size_t each_lacking(const struct req *r, bool is_charged, struct view_each *ret)
{
    struct view_each all[VIEW_EACH_MAX];
    const size_t n_all = view_each_lacking(r->view, r->caller.key, &r->caller.attribution, all);
    size_t n = 0;

    for (size_t i = 0; is_charged && i < n_all; i++) {
        if (all[i].prepaid != NULL) {
            ret[n++] = all[i];
        }
    }
    for (size_t i = 0; i < n_all; i++) {
        if (all[i].prepaid == NULL) {
            ret[n++] = all[i];
        }
    }
    return n;
}

static enum step_result each_refuse_anonymous(struct req *r, const struct view_budget *prepaid)
{
    const struct slice each = prepaid->spec.each;
    const bool is_tag = slice_starts(each, SLICE("tag."));

    return req_fail(r, 400, "invalid_request",
                    "The prepaid budget %.*s needs to know whom to charge. Send the %.*s in the "
                    "header x-quorate-%.*s.",
                    SLICE_FMT(prepaid->name), SLICE_FMT(each),
                    SLICE_FMT(is_tag ? SLICE("metadata") : each));
}

static enum step_result each_check(struct req *r, const struct view_each *lacking)
{
    if (lacking->value.n == 0) {
        return each_refuse_anonymous(r, lacking->prepaid);
    }
    if (!each_is_text(lacking->value)) {
        return req_fail(r, 400, "invalid_request",
                        "The %s %.*s applies to each user, session or tag, so that value must be "
                        "UTF-8 without NUL characters. Check the request's headers.",
                        kind_name(lacking->kind), SLICE_FMT(lacking->name));
    }
    return STEP_NEXT;
}

static void each_size(struct req *r, req_each_estimate estimate, struct view_each *lacking,
                      size_t n)
{
    /* A free model needs no credit. The instance still refuses whatever does have a price. */
    const bool is_free =
        lacking->prepaid != NULL && view_free_model(r->view, r->caller.key, &r->caller.attribution,
                                                    loop_cluster_ms(r->worker->loop), r->arena);
    struct bound most;
    const bool is_known = estimate != NULL && estimate(r, &most);

    for (struct view_each *e = lacking; e < lacking + n; e++) {
        e->prepaid = is_free ? NULL : e->prepaid;
        if (is_known && e->kind == KIND_BUDGET) {
            e->bound = bound_for_budget(&most, &e->parent->spec);
        } else if (is_known) {
            e->bound = most.amount[UNIT_TOKENS];
        }
    }
}

static enum step_result each_await(struct req *r, bool is_charged, req_each_estimate estimate)
{
    struct each_wait *w = r->step_state;
    struct view_each lacking[VIEW_EACH_MAX];
    size_t n;

    if (each_lacking(r, is_charged, lacking) == 0) {
        return STEP_NEXT;
    }
    if (!each_renew(r)) {
        return STEP_REFUSED;
    }
    n = each_lacking(r, is_charged, lacking);
    if (n == 0) {
        return STEP_NEXT;
    }
    for (size_t i = 0; i < n; i++) {
        if (each_check(r, &lacking[i]) != STEP_NEXT) {
            return STEP_REFUSED;
        }
    }
    if (w == NULL) {
        w = r->step_state = arena_zalloc(r->arena, sizeof *w);
        w->req = r;
        timer_init(&w->deadline, r->worker->loop, each_on_deadline);
    }
    if (++w->n_asks > EACH_ASKS_MAX || gov_leader_is_overdue(r->worker->gov)) {
        return each_fail_unavailable(r);
    }
    each_size(r, estimate, lacking, n);
    memcpy(w->asked, lacking, n * sizeof lacking[0]);
    w->pending = gov_each(r->worker->gov, lacking, n, each_on_created, w);
    timer_start(&w->deadline, gov_leader_wait_ms(r->worker->gov));
    return STEP_WAIT;
}

static enum step_result each_run(struct req *r)
{
    return each_await(r, true, NULL);
}

enum step_result req_each_sized(struct req *r, req_each_estimate estimate)
{
    return each_await(r, true, estimate);
}

static bool each_estimate_nothing(struct req *r, struct bound *ret)
{
    (void)r;
    *ret = (struct bound){.to_cost = 0};
    return true;
}

enum step_result req_each_unpaid(struct req *r)
{
    return each_await(r, false, each_estimate_nothing);
}

static void each_cancel(struct req *r)
{
    struct each_wait *w = r->step_state;

    if (w->pending != NULL) {
        gov_each_cancel(w->pending);
        w->pending = NULL;
    }
    timer_stop(&w->deadline);
}

const struct req_step req_each_step = {"each", .run = each_run, .cancel = each_cancel};
