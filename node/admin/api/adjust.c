/* Corrections and exceptions by operators; the record of them is in audit.c.
 *
 *   POST budgets/{name}/adjust    {"amount": "+50", "reason": "...", "key": "..."}
 *   POST budgets/{name}/override  {"limit": "500", "until": TIME, "reason": "...", "key": "..."}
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
#include "node/admin/api/api_i.h"
#include "node/admin/api/budgets.h"
#include "raft/state/ledger.h"

struct adjustment {
    enum cmd_adjust what;
    struct slice budget, amount, key, reason, node; /* In the call's arena. */
    int64_t until_ms;
    bool is_settled; /* Nothing was presumed of @node when the command was submitted. */
};

static void adjust_done(struct submit *s)
{
    struct call *c = CONTAINER_OF(s, struct call, submit);
    const struct adjustment *a = (struct adjustment *)(void *)c->ops;
    struct jsonw w;

    /* The state machine says that the amount is too large. It decides all the same, because a
     * repeated key must succeed. */
    if (s->result.status == Q_EINVAL && a->is_settled &&
        strstr(s->result.err.text, "less than that is presumed") != NULL) {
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
    jsonw_init(&w, &c->out);
    jsonw_obj(&w);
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
    if (slice_ends(text, unit)) {
        text.n -= unit.n;
    }
    *ret_credit = !minus;
    if (u != UNIT_USD && slice_find(text, '.') < text.n) {
        return false; /* Half a token would be rounded. */
    }
    return text.n > 0 && text.p[0] != '-' && amount_parse(text, unit_decimals(u), ret) == 0 &&
           *ret >= 0;
}

static bool adjust_wants_amount(const struct adjustment *a)
{
    return a->what == CMD_ADJUST_SPENT || a->what == CMD_ADJUST_DOUBT ||
           (a->what == CMD_ADJUST_OVERRIDE && a->until_ms != 0) ||
           (a->what == CMD_ADJUST_RESOLVE && a->amount.n > 0);
}

static void adjust_run(struct call *c)
{
    struct adjustment *a = (struct adjustment *)(void *)c->ops;
    struct consensus *k = c->api->cfg.consensus;
    struct cmd cmd = {.type = CMD_ADJUST};
    struct account_view v;

    if (fsm_account_by_budget(consensus_fsm(k), a->budget, &v) != 0) {
        budgets_not_found(c, a->budget);
        return;
    }
    if (a->what == CMD_ADJUST_DOUBT && fsm_level(consensus_fsm(k)) < BUDGET_LEVEL_BREAKS) {
        if (!call_awaits_level(c, adjust_run)) {
            call_error(c, 409, "conflict",
                       "Doubt alone can be cleared once the upgrade is finalized. Until then, use "
                       "`quoratectl budget resolve NAME --actual AMOUNT`.");
        }
        return;
    }
    if (adjust_wants_amount(a) &&
        (!adjust_amount(a->amount, v.unit, &cmd.adjust.credit, &cmd.adjust.amount) ||
         (a->what != CMD_ADJUST_SPENT && !cmd.adjust.credit))) {
        call_error(c, 400, "invalid_request", "Expected an amount in %s such as \"%s\".",
                   unit_name(v.unit), a->what == CMD_ADJUST_SPENT ? "+50" : "50");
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
    cmd.adjust.node = a->node;
    cmd.adjust.who = c->who;
    if (call_submit(c, &cmd, adjust_done) != 0) {
        call_error(c, 400, "invalid_request", "The change is too large.");
    }
}

static struct slice adjust_text(struct call *c, yyjson_val *root, const char *field)
{
    yyjson_val *v = yyjson_obj_get(root, field);

    if (yyjson_is_raw(v)) {
        return arena_slice(&c->arena, slice_of(yyjson_get_raw(v), yyjson_get_len(v)));
    }
    return arena_slice(&c->arena, json_slice(v));
}

/* A misspelt `key` would be a change that is made twice, a misspelt `until` an override that
 * ends. */
static bool adjust_is_known(struct call *c, yyjson_val *root, const struct adjustment *a,
                            const char *amount)
{
    const char *more = a->what == CMD_ADJUST_OVERRIDE  ? "until"
                       : a->what == CMD_ADJUST_RESOLVE ? "node"
                                                       : "";
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(root, i, n, key, value)
    {
        struct slice name = json_slice(key);
        if (!slice_eq(name, slice_str(amount)) && !slice_eq(name, SLICE("key")) &&
            !slice_eq(name, SLICE("reason")) && (!more[0] || !slice_eq(name, slice_str(more)))) {
            call_refuse(c, 400, "invalid_request",
                        "%.*s: unknown field; valid fields: %s reason key %s", SLICE_FMT(name),
                        amount, more);
            return false;
        }
    }
    return true;
}

/* Reads the body; false: refused. */
static bool adjust_read(struct call *c, struct adjustment *a, const char *amount)
{
    yyjson_doc *doc;
    yyjson_val *root;
    struct slice until;

    if (json_parse_raw_numbers(buf_slice(&c->body), &doc, NULL) != 0) {
        call_refuse(c, 400, "invalid_request", "Expected a JSON object with %s and reason.",
                    amount);
        return false;
    }
    root = yyjson_doc_get_root(doc);
    if (a->what == CMD_ADJUST_RESOLVE && yyjson_obj_get(root, "doubt") != NULL) {
        a->what = CMD_ADJUST_DOUBT;
        amount = "doubt";
    }
    if (!adjust_is_known(c, root, a, amount)) {
        yyjson_doc_free(doc);
        return false;
    }
    a->amount = adjust_text(c, root, amount);
    a->key = adjust_text(c, root, "key");
    a->reason = adjust_text(c, root, "reason");
    a->node = adjust_text(c, root, "node");
    until = adjust_text(c, root, "until");
    yyjson_doc_free(doc);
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

static void adjust_begin(struct call *c, struct slice name, enum cmd_adjust what,
                         const char *amount)
{
    struct adjustment *a = arena_zalloc(&c->arena, sizeof *a);

    a->what = what;
    a->budget = name;
    if (name.n > NAME_BYTES_MAX) {
        call_refuse(c, 404, "not_found", "Budget not found. `quoratectl get budgets` lists them.");
        return;
    }
    if (!adjust_read(c, a, amount)) {
        return;
    }
    c->ops = (struct cmd_resource_op *)(void *)a;
    call_to_raft(c, adjust_run, true);
}

void adjust_post(struct call *c, struct slice name)
{
    adjust_begin(c, name, CMD_ADJUST_SPENT, "amount");
}

/* Without `until` an override that holds is taken back. */
void adjust_override(struct call *c, struct slice name)
{
    adjust_begin(c, name, CMD_ADJUST_OVERRIDE, "limit");
}

void adjust_resolve(struct call *c, struct slice name)
{
    adjust_begin(c, name, CMD_ADJUST_RESOLVE, "actual");
}
