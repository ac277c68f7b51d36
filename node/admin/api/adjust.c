/* Corrections and exceptions by operators; the record of them is in audit.c.
 *
 *   POST budgets/{name}/adjust    {"amount": "+50", "reason": "...", "key": "..."}
 *   POST budgets/{name}/override  {"limit": "500", "until": TIME, "reason": "...", "key": "..."}
 *                                 with "all": true, for all values of a budget with `each`
 *   POST budgets/{name}/grant     {"amount": "+500", "until": TIME, "reason": "...", "key": "..."}
 *   POST budgets/{name}/transfer  {"to": NAME, "amount": "500", "reason": "...", "key": "..."}
 *   POST budgets/{name}/resolve   {"node": "n2", "actual": "1.5", "reason": "...", "key": "..."}
 *                                 without a node: of what is unconfirmed
 *                                 {"doubt": "5.2", ...} frees up to that much doubt
 *
 * A plus gives back: less was spent. `actual` is what was really spent of what is presumed of a
 * node that is gone; without it all of that was. Without a key each call is a change of its own.
 */
#include <string.h>

#include "base/clock.h"
#include "base/limits.h"
#include "base/spec/convert/mend.h"
#include "node/admin/api/api_i.h"
#include "node/admin/api/budgets.h"
#include "raft/command/reason.h"
#include "raft/state/each/fsm_each_read.h"
#include "raft/state/each/ledger_raise.h"
#include "raft/state/ledger.h"

#define TRANSFER_RETRY_MS 100
#define TRANSFER_RETRIES  30

struct adjustment {
    struct call *call;
    struct timer retry; /* Of a transfer, while the leader recalls leases. */
    unsigned n_retries;
    enum cmd_adjust what;
    struct slice budget, amount, key, reason, node, to, until; /* In the call's arena. */
    int64_t until_ms;
    bool is_for_all; /* It raises all values of a budget with `each`. */
    bool is_settled; /* Nothing was presumed of @node when the command was submitted. */
};

static void adjust_done(struct submit *s)
{
    struct call *c = CONTAINER_OF(s, struct call, submit);
    struct adjustment *a = CALL_STATE(c, adjustment);
    struct jsonw w;

    if (s->result.status == Q_EAGAIN && a->what == CMD_ADJUST_TRANSFER) {
        if (a->n_retries++ < TRANSFER_RETRIES) {
            timer_start(&a->retry, TRANSFER_RETRY_MS);
        } else {
            call_error(c, 409, "budget_reserved", "%s", s->result.err.text);
        }
        return;
    }
    /* The state machine says that the amount is too large. It decides all the same, because a
     * repeated key must succeed. */
    if (s->result.status == Q_EINVAL && a->is_settled &&
        reason_of(s->result.err.text).code == REASON_ABOVE_PRESUMED) {
        call_error(c, 400, "invalid_request",
                   "budget %.*s: node %.*s has no presumed spending in this window; if it was "
                   "settled for more than it spent, refund the difference with `budget adjust "
                   "%.*s +AMOUNT`",
                   SLICE_FMT(a->budget), SLICE_FMT(a->node), SLICE_FMT(a->budget));
        return;
    }
    if (s->result.status != 0) {
        call_result(c, &s->result);
        return;
    }
    jsonw_init_obj(&w, &c->out);
    jsonw_ku64(&w, "audit", s->result.revision);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

bool adjust_amount(struct slice text, enum unit u, bool *ret_credit, i128 *ret)
{
    struct slice unit = slice_str(unit_name(u));
    bool minus = slice_starts(text, SLICE("-"));

    if (minus || slice_starts(text, SLICE("+"))) {
        text = slice_of(text.p + 1, text.n - 1);
    }
    if (text.n > unit.n && slice_ieq(slice_of(text.p + text.n - unit.n, unit.n), unit)) {
        text = slice_trim(slice_of(text.p, text.n - unit.n));
    }
    *ret_credit = !minus;
    if (u != UNIT_USD && slice_find(text, '.') < text.n) {
        return false; /* Half a token would be rounded. */
    }
    return text.n > 0 && text.p[0] != '-' && amount_parse(text, unit_decimals(u), ret) == 0 &&
           *ret >= 0;
}

/* Returns false if the call cannot go on. */
static bool adjust_read_amount(struct call *c, const struct adjustment *a, enum unit unit,
                               struct cmd *cmd)
{
    const bool is_signed = a->what == CMD_ADJUST_SPENT || a->what == CMD_ADJUST_GRANT;
    const bool moves = a->what == CMD_ADJUST_GRANT || a->what == CMD_ADJUST_TRANSFER;

    if (a->what == CMD_ADJUST_OVERRIDE ? a->until_ms == 0
                                       : a->what == CMD_ADJUST_RESOLVE && a->amount.n == 0) {
        return true;
    }
    if (!adjust_amount(a->amount, unit, &cmd->adjust.credit, &cmd->adjust.amount) ||
        (!is_signed && !cmd->adjust.credit) || (moves && cmd->adjust.amount == 0)) {
        call_error(c, 400, "invalid_request", "Expected an amount in %s such as \"%s\".",
                   unit_name(unit), is_signed ? "+50" : "50");
        return false;
    }
    cmd->adjust.credit = cmd->adjust.credit && a->what != CMD_ADJUST_TRANSFER;
    return true;
}

/* Gives the account, or only the unit for all values. Returns false if the call cannot go on. */
static bool adjust_find(struct call *c, const struct adjustment *a, struct account_view *ret)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct resource b;
    struct spec s;
    const bool exists = fsm_get(f, KIND_BUDGET, a->budget, &b);
    const bool has_each = exists && budgets_has_each(c, &b, &s);

    if (!a->is_for_all && !(has_each && a->what == CMD_ADJUST_OVERRIDE) &&
        fsm_account_by_budget(f, a->budget, ret) == 0) {
        return true;
    }
    if (!a->is_for_all || !exists) {
        budgets_not_found(c, a->budget);
    } else if (!has_each) {
        call_error(c, 400, "invalid_request", "all: budget %.*s has no `each`.",
                   SLICE_FMT(a->budget));
    } else {
        *ret = (struct account_view){.unit = s.budget.unit};
        return true;
    }
    return false;
}

static void adjust_run(struct call *c)
{
    struct adjustment *a = CALL_STATE(c, adjustment);
    struct consensus *k = c->api->cfg.consensus;
    struct cmd cmd = {.type = CMD_ADJUST};
    struct account_view v;

    if (a->what == CMD_ADJUST_TRANSFER && fsm_account_by_budget(consensus_fsm(k), a->to, &v) != 0) {
        budgets_not_found(c, a->to);
        return;
    }
    if (!adjust_find(c, a, &v) || !adjust_read_amount(c, a, v.unit, &cmd)) {
        return;
    }
    if (a->what == CMD_ADJUST_RESOLVE && a->node.n > 0) {
        const struct fsm_member *m = fsm_member_find(consensus_fsm(k), a->node);
        a->is_settled =
            m != NULL && ledger_presumed_of(consensus_fsm(k), v.acct, v.wid, m->node) == 0;
    }
    cmd.adjust.what = a->what;
    cmd.adjust.budget = a->budget;
    cmd.adjust.until_ms = a->until_ms;
    cmd.adjust.key = a->key;
    cmd.adjust.reason = a->reason;
    cmd.adjust.node = a->what == CMD_ADJUST_TRANSFER ? a->to : a->node;
    cmd.adjust.who = c->who;
    if (call_submit(c, &cmd, adjust_done) != 0) {
        call_error(c, 400, "invalid_request", "The change is too large.");
    }
}

static void adjust_on_retry(struct timer *t)
{
    adjust_run(CONTAINER_OF(t, struct adjustment, retry)->call);
}

static void adjust_start(struct call *c)
{
    struct adjustment *a = CALL_STATE(c, adjustment);
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct resource b;
    struct spec s;

    a->call = c;
    a->to = fsm_each_read_name(f, a->to, &c->arena);
    if (a->what == CMD_ADJUST_TRANSFER && slice_eq(a->to, a->budget)) {
        call_error(c, 400, "invalid_request", "to: expected another budget than %.*s itself.",
                   SLICE_FMT(a->to));
        return;
    }
    if (a->until.n > 0 &&
        fsm_get(f, KIND_BUDGET, slice_of(a->budget.p, slice_find(a->budget, '/')), &b) &&
        spec_parse(KIND_BUDGET, b.name, b.spec, &c->arena, &s, NULL) == 0) {
        (void)mend_day_start(a->until, s.budget.window.tz, &a->until_ms);
    }
    timer_init(&a->retry, c->api->cfg.finder->confirmer->loop, adjust_on_retry);
    adjust_run(c);
}

/* Reads the body; false: refused. */
static bool adjust_read(struct call *c, struct adjustment *a, const char *amount)
{
    const struct slice until = call_member(c, "until");

    a->until = until;
    a->amount = call_member(c, amount);
    a->key = call_member(c, "key");
    a->reason = call_member(c, "reason");
    a->node = call_member(c, "node");
    a->to = call_member(c, "to");
    a->is_for_all = yyjson_is_true(yyjson_obj_get(c->input.body, "all"));
    if (a->reason.n == 0 || a->reason.n > CMD_REASON_BYTES_MAX || a->key.n > NAME_BYTES_MAX) {
        call_refuse(c, 400, "invalid_request",
                    "Expected a reason of 1 to %d bytes and a key of at most %d.",
                    CMD_REASON_BYTES_MAX, NAME_BYTES_MAX);
        return false;
    }
    if (a->what == CMD_ADJUST_RESOLVE && a->node.n > NAME_BYTES_MAX) {
        call_refuse(c, 400, "invalid_request", "node: no node has that name.");
        return false;
    }
    if (a->what == CMD_ADJUST_TRANSFER && (a->to.n == 0 || a->to.n > NAME_BYTES_MAX)) {
        call_refuse(c, 400, "invalid_request", "to: expected the name of a budget.");
        return false;
    }
    if (a->what == CMD_ADJUST_OVERRIDE && a->amount.n > 0 &&
        (a->amount.p[0] == '+' || a->amount.p[0] == '-')) {
        call_refuse(c, 400, "invalid_request",
                    "limit: expected the whole limit, without a sign. To add or take an amount, "
                    "make a grant.");
        return false;
    }
    if (a->what == CMD_ADJUST_OVERRIDE && a->amount.n > 0 && until.n == 0) {
        call_refuse(c, 400, "invalid_request",
                    "until: required with limit. To end an override, omit both limit and until.");
        return false;
    }
    if (until.n > 0 &&
        (civil_parse_any(arena_strdup(&c->arena, until), &a->until_ms) != 0 || a->until_ms <= 0)) {
        call_refuse(c, 400, "invalid_request",
                    "until: expected a time such as 2026-12-31T00:00:00Z.");
        return false;
    }
    return true;
}

static void adjust_begin(struct call *c, enum cmd_adjust what, const char *amount)
{
    struct adjustment *a = CALL_STATE_NEW(c, adjustment);

    c->wanted = fsm_each_read_name(consensus_fsm(c->api->cfg.consensus), c->wanted, &c->arena);
    a->what = what;
    a->budget = c->wanted;
    if (c->wanted.n > NAME_BYTES_MAX) {
        call_refuse(c, 404, "not_found", "Budget not found. `quoratectl get budgets` lists them.");
    } else if (adjust_read(c, a, amount)) {
        call_to_raft(c, adjust_start, true);
    }
}

void adjust_post(struct call *c)
{
    adjust_begin(c, CMD_ADJUST_SPENT, "amount");
}

/* Without `until`, the override ends, or if there is none, operators' grants. */
void adjust_override(struct call *c)
{
    adjust_begin(c, CMD_ADJUST_OVERRIDE, "limit");
}

void adjust_grant(struct call *c)
{
    adjust_begin(c, CMD_ADJUST_GRANT, "amount");
}

void adjust_transfer(struct call *c)
{
    adjust_begin(c, CMD_ADJUST_TRANSFER, "amount");
}

void adjust_resolve(struct call *c)
{
    yyjson_val *body = c->input.body;

    if (yyjson_obj_get(body, "doubt") == NULL) {
        adjust_begin(c, CMD_ADJUST_RESOLVE, "actual");
    } else if (yyjson_obj_get(body, "actual") != NULL || yyjson_obj_get(body, "node") != NULL) {
        call_refuse(c, 400, "invalid_request", "doubt: it cannot be combined with actual or node.");
    } else {
        adjust_begin(c, CMD_ADJUST_DOUBT, "doubt");
    }
}
