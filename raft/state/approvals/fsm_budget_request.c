/* CMD_BUDGET_REQUEST: someone asks for more of a budget, or a pending request is decided. An
 * approval raises the limit and closes the request in one command, so it takes effect exactly once,
 * however many admins approve it at the same time. A step that the user approves names the limit
 * that it leads to, and so takes effect once too. */
#include "base/check.h"
#include "base/levels.h"
#include "raft/state/approvals/budget_request.h"
#include "raft/state/approvals/budget_step.h"
#include "raft/state/ledger.h"

const struct table *fsm_budget_requests(const struct fsm *f)
{
    return &f->tables[FSM_T_BUDGET_REQUEST];
}

static struct slice request_parent(const struct budget_request *r)
{
    return slice_of(r->budget.p, slice_find(r->budget, '/'));
}

/* Emits the event and writes the audit entry. It stores @r last, which may point into its old
 * record. */
static void request_publish(struct fsm *f, const struct cmd *c, const struct budget_request *r)
{
    static const char *const verbs[BUDGET_REQUEST_STATUS_N_] = {"create", "approve", "decline",
                                                                "withdraw"};
    const struct slice id = slice_str(arena_printf(&f->arena, "%llu", (unsigned long long)r->id));
    struct fsm_note note;
    struct buf details;
    struct jsonw w;

    buf_init(&details, 2 * (size_t)CMD_CONDITION_DETAILS_BYTES_MAX);
    jsonw_init(&w, &details);
    jsonw_obj(&w);
    jsonw_kslice(&w, "request", id);
    budget_request_write(r, &w);
    jsonw_obj_end(&w);
    ledger_event_condition(
        f, r->status == BUDGET_REQUEST_PENDING ? EVENT_BUDGET_REQUESTED : EVENT_BUDGET_DECIDED,
        r->budget, buf_slice(&details));
    buf_deinit(&details);
    if (fsm_note_begin(f, &note, c, r->is_self_approved ? "self_approve" : verbs[r->status],
                       "budget_request", id)) {
        jsonw_key(&note.w, "after");
        jsonw_obj(&note.w);
        jsonw_kslice(&note.w, "budget", r->budget);
        budget_request_write(r, &note.w);
        jsonw_obj_end(&note.w);
        fsm_note_end(f, &note);
    }
    budget_request_put(&f->tables[FSM_T_BUDGET_REQUEST], r);
}

/* Describes the new request that @c makes, and reads its budget into @s. */
static bool request_draft(struct fsm *f, const struct cmd *c, struct budget_request *r,
                          struct spec *s, struct fsm_result *ret)
{
    const struct cmd_budget_request *asked = &c->budget_request;

    *r = (struct budget_request){.id = f->s.event_next + 1, /* The id of its first event. */
                                 .value = asked->value,
                                 .requester = c->who,
                                 .team = c->team,
                                 .reason = asked->reason,
                                 .amount = asked->amount,
                                 .created_ms = f->s.now_ms,
                                 .decided_by = SLICE(""),
                                 .comment = SLICE("")};
    r->budget = r->value.n > 0 ? fsm_each_name(&f->arena, asked->budget, r->value) : asked->budget;
    if (!fsm_spec_of(f, KIND_BUDGET, asked->budget, s) || spec_is_child(asked->budget) ||
        (s->budget.each.n > 0) != (r->value.n > 0) || r->budget.n > NAME_BYTES_MAX) {
        fsm_result_fail(ret, Q_ENOTFOUND, "budget %.*s does not exist", SLICE_FMT(r->budget));
        return false;
    }
    if (s->budget.prepaid) {
        fsm_result_fail(ret, Q_EINVAL, "This budget is prepaid. Only a top-up raises its balance.");
        return false;
    }
    r->unit = s->budget.unit;
    return true;
}

static bool request_admit(struct fsm *f, const struct budget_request *r, struct fsm_result *ret)
{
    switch (budget_request_admit(&f->tables[FSM_T_BUDGET_REQUEST], r)) {
    case BUDGET_REQUEST_FITS:
        return true;
    case BUDGET_REQUEST_REPEATS:
        fsm_result_fail(ret, Q_ECONFLICT, "Your earlier request for this budget is still pending.");
        break;
    case BUDGET_REQUEST_TOO_OFTEN:
        fsm_result_fail(ret, Q_EQUOTA, "You can make at most %d budget requests in 24 hours.",
                        BUDGET_REQUESTS_DAY_MAX);
        break;
    case BUDGET_REQUEST_TOO_MANY:
        fsm_result_fail(ret, Q_EQUOTA,
                        "Too many budget requests are pending. Ask an admin to decide them.");
        break;
    }
    return false;
}

static void request_create(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    struct budget_request r;
    struct spec s;

    if (request_draft(f, c, &r, &s, ret) && request_admit(f, &r, ret)) {
        request_publish(f, c, &r);
        ret->revision = r.id;
    }
}

static bool request_open_account(struct fsm *f, const struct budget_request *r,
                                 struct account_view *a, struct fsm_result *ret)
{
    const struct cmd revive = {
        .type = CMD_EACH, .team = r->team, .each = {KIND_BUDGET, request_parent(r), r->value}};

    if (r->value.n > 0) { /* The value may have been idle since, and have no account. */
        fsm_each_apply(f, &revive, ret);
    }
    if (ret->status != 0) {
        return false;
    }
    if (fsm_account_by_budget(f, r->budget, a) != 0 || !a->live || a->unit != r->unit) {
        fsm_result_fail(ret, Q_ECONFLICT,
                        "The budget was deleted or has another unit now. Decline this request.");
        return false;
    }
    if (a->pending) {
        fsm_result_fail(ret, Q_EBUSY, "The budget's window is being set up. Try again.");
        return false;
    }
    return true;
}

/* Raises the account @a by r->granted. */
static void request_grant(struct fsm *f, const struct cmd *c, struct budget_request *r,
                          const struct account_view *a, struct fsm_result *ret)
{
    struct cmd raise = {.type = CMD_ADJUST, .who = c->who, .team = c->team};

    raise.adjust.credit = fsm_level(f) >= LEVEL_GRANTS;
    raise.adjust.what = raise.adjust.credit ? CMD_ADJUST_GRANT : CMD_ADJUST_OVERRIDE;
    raise.adjust.budget = r->budget;
    raise.adjust.amount = r->granted;
    raise.adjust.until_ms = budget_step_end_ms(a, f->s.now_ms);
    if (!raise.adjust.credit) { /* An admin's approval never prolonged an override. */
        raise.adjust.amount = i128_min(a->limit + r->granted, (i128)1 << 100);
        raise.adjust.until_ms = a->override_until_ms > 0 && !r->is_self_approved
                                    ? a->override_until_ms
                                    : raise.adjust.until_ms;
    }
    raise.adjust.key = SLICE("");
    raise.adjust.who = c->who;
    raise.adjust.reason =
        slice_str(arena_printf(&f->arena, "budget request %llu", (unsigned long long)r->id));
    ledger_adjust_apply(f, &raise, ret);
    r->until_ms = raise.adjust.until_ms < FSM_TIME_MS_MAX ? raise.adjust.until_ms : 0;
}

static void request_decide(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    const struct cmd_budget_request *asked = &c->budget_request;
    struct budget_request r;
    struct account_view a;

    if (asked->what >= BUDGET_REQUEST_STATUS_N_ ||
        !budget_request_get(fsm_budget_requests(f), f->s.now_ms, asked->id, &r)) {
        fsm_result_fail(ret, Q_ENOTFOUND, "This budget request does not exist, or has expired.");
        return;
    }
    if (r.status != BUDGET_REQUEST_PENDING) {
        fsm_result_fail(ret, Q_ECONFLICT, "This budget request was already %s by %.*s.",
                        budget_request_status_name(r.status), SLICE_FMT(r.decided_by));
        return;
    }
    r.status = (enum budget_request_status)asked->what;
    r.decided_by = c->who;
    r.decided_ms = f->s.now_ms;
    r.comment = asked->reason;
    if (r.status == BUDGET_REQUEST_APPROVED && request_open_account(f, &r, &a, ret)) {
        r.granted = asked->amount > 0 ? asked->amount : r.amount;
        request_grant(f, c, &r, &a, ret);
    }
    if (ret->status == 0) {
        request_publish(f, c, &r);
        ret->revision = r.id;
    }
}

/* Replaces the step @r with a pending request that it covers. A larger one waits for an admin. */
static bool request_find_covered(const struct fsm *f, struct budget_request *r)
{
    for (struct budget_request at = {0};
         budget_request_next(fsm_budget_requests(f), f->s.now_ms, &at);) {
        if (at.status == BUDGET_REQUEST_PENDING && slice_eq(at.budget, r->budget) &&
            at.unit == r->unit && at.amount <= r->amount) {
            *r = at;
            return true;
        }
    }
    return false;
}

static void request_take_step(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    struct budget_request r;
    struct budget_step step;
    struct account_view a;
    struct spec s;
    bool was_pending;

    if (!request_draft(f, c, &r, &s, ret) || !request_open_account(f, &r, &a, ret)) {
        return;
    }
    step = budget_step_next(&s.budget, &a, f->s.now_ms);
    if (step.refusal != NULL) {
        fsm_result_fail(ret, Q_ECONFLICT, "%s", step.refusal);
        return;
    }
    if (step.limit != c->budget_request.amount) {
        fsm_result_fail(ret, Q_ECONFLICT,
                        "This step was already approved, or the limit has changed.");
        return;
    }
    ASSERT(step.amount > 0 &&
           a.stated + a.terms.grants + step.amount <= s.budget.limit + s.budget.steps_max);
    r.amount = step.amount;
    was_pending = request_find_covered(f, &r);
    r.status = BUDGET_REQUEST_APPROVED;
    r.is_self_approved = true;
    r.decided_by = c->who;
    r.decided_ms = f->s.now_ms;
    r.granted = step.amount;
    if (was_pending || request_admit(f, &r, ret)) {
        request_grant(f, c, &r, &a, ret);
    }
    if (ret->status == 0) {
        request_publish(f, c, &r);
        ret->revision = r.id;
    }
}

void fsm_budget_request_drop(struct fsm *f, const struct cmd *c, struct slice budget)
{
    if (fsm_level(f) < REQUEST_DROP_LEVEL || spec_is_child(budget)) {
        return; /* The budget of a value is deleted while it is idle, and an approval revives it. */
    }
    for (struct budget_request r = {0};
         budget_request_next(fsm_budget_requests(f), f->s.now_ms, &r);) {
        if (r.status == BUDGET_REQUEST_PENDING && slice_eq(request_parent(&r), budget)) {
            r.status = BUDGET_REQUEST_DECLINED;
            r.decided_by = c->who;
            r.decided_ms = f->s.now_ms;
            r.comment = SLICE("The budget was deleted.");
            request_publish(f, c, &r);
        }
    }
}

void fsm_budget_request_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    if (c->budget_request.what == BUDGET_REQUEST_PENDING) {
        request_create(f, c, ret);
    } else if (c->budget_request.what == CMD_BUDGET_STEP) {
        request_take_step(f, c, ret);
    } else {
        request_decide(f, c, ret);
    }
}
