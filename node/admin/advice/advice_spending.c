#include "node/admin/advice/advice_spending.h"

#include "base/arena.h"
#include "base/clock.h"
#include "base/json.h"
#include "raft/state/each/ledger_raise.h"
#include "raft/state/ledger_loss.h"
#include "raft/usage/budget_history.h"

#define SPENDING_WARNINGS_MAX 20
#define SPENDING_VALUES_MAX   5000 /* For one change, because the raft loop reads them. */

/* Deleting one value's budget leaves its account. A team must not learn what a deleted budget has
 * spent, which may have been another's. */
static struct ledger_loss spending_loss(const struct fsm *f, const struct cmd_resource_op *op,
                                        bool is_by_team, size_t *room)
{
    struct ledger_loss loss = {.unit = UNIT_USD};
    struct spec was, is;
    struct resource old;
    struct arena a;
    bool exists;

    if (op->kind != KIND_BUDGET || spec_is_child(op->name)) {
        return loss;
    }
    exists = fsm_get(f, KIND_BUDGET, op->name, &old);
    if (exists ? !op->is_delete && slice_eq(old.spec, op->spec) : op->is_delete || is_by_team) {
        return loss;
    }
    arena_init(&a, NULL);
    if ((!exists || spec_parse(KIND_BUDGET, op->name, old.spec, &a, &was, NULL) == 0) &&
        (op->is_delete || spec_parse(KIND_BUDGET, op->name, op->spec, &a, &is, NULL) == 0)) {
        loss = ledger_loss_of(f, op->name, exists ? &was.budget : NULL,
                              op->is_delete ? NULL : &is.budget, room);
    }
    arena_deinit(&a);
    return loss;
}

/* Values that were not read may have spent something, but presumed credit is rare. */
static bool spending_is_lost(const struct ledger_loss *loss, enum ledger_fate fate)
{
    return loss->amount[fate] > 0 ||
           (loss->is_partial && loss->occurs[fate] && fate != LEDGER_FATE_CARRIED);
}

static const char *spending_amount(const struct ledger_loss *loss, enum ledger_fate fate,
                                   struct arena *a)
{
    char digits[AMOUNT_TEXT_BYTES];

    if (loss->amount[fate] == 0) {
        return "an unknown amount";
    }
    return arena_printf(a, "%s%s %s", loss->is_partial ? "at least " : "",
                        amount_text(loss->amount[fate], unit_decimals(loss->unit), digits),
                        loss->unit == UNIT_USD ? "USD" : unit_name(loss->unit));
}

static const char *spending_effect(const struct cmd_resource_op *op, const struct ledger_loss *loss,
                                   enum ledger_fate fate, struct arena *a)
{
    const char *amount = spending_amount(loss, fate, a);
    const char *whose = loss->is_of_values ? "its values have" : "it has";
    const char *cause = fate == LEDGER_FATE_RESET ? "the window" : "prepaid";

    if (fate == LEDGER_FATE_CARRIED) {
        return arena_printf(a,
                            "the new window keeps what is spent, but forgets %s that lost nodes "
                            "are presumed to have spent",
                            amount);
    }
    if (fate == LEDGER_FATE_DEFERRED) {
        return arena_printf(a,
                            "the new window forgets %s that idle values have spent, unless they "
                            "are used before the old window ends",
                            amount);
    }
    if (loss->is_regrouped) {
        return arena_printf(a,
                            "of %s that %s spent, each new value takes over what usage shows for "
                            "it; this change of each forgets the rest, such as adjustments",
                            amount, whose);
    }
    if (op->is_delete) {
        return arena_printf(a,
                            "deleting it stops counting %s that %s spent; a budget with another "
                            "name starts at zero",
                            amount, whose);
    }
    return arena_printf(a, "this change of %s forgets %s that %s spent, and starts again at zero",
                        fate == LEDGER_FATE_DETACHED ? "each" : cause, amount, whose);
}

static const char *spending_cure(struct slice name, const struct ledger_loss *loss,
                                 enum ledger_fate fate, struct arena *a)
{
    char digits[AMOUNT_TEXT_BYTES];

    if (fate != LEDGER_FATE_RESET || loss->is_of_values) {
        return "";
    }
    return arena_printf(a,
                        "; to count that again afterwards, run `quoratectl budget adjust %.*s -%s "
                        "--reason 'window changed'`",
                        SLICE_FMT(name),
                        amount_text(loss->amount[fate], unit_decimals(loss->unit), digits));
}

static const char *spending_override_text(struct slice name, struct ledger_override o,
                                          enum unit unit, bool ends, struct arena *a)
{
    char digits[AMOUNT_TEXT_BYTES], until[CIVIL_TEXT_BYTES];

    civil_text(o.until_ms < FSM_TIME_MS_MAX ? o.until_ms : FSM_TIME_MS_MAX, until);
    return arena_printf(a, "budget %.*s: its override of %s %s %s", SLICE_FMT(name),
                        amount_text(o.limit, unit_decimals(unit), digits),
                        unit == UNIT_USD ? "USD" : unit_name(unit),
                        ends ? "ends with this change"
                             : arena_printf(a,
                                            "stays%s%s in place of the new limit; `quoratectl "
                                            "budget override --clear` ends it",
                                            o.until_ms < FSM_TIME_MS_MAX ? " until " : "",
                                            o.until_ms < FSM_TIME_MS_MAX ? until : ""));
}

/* Adds what becomes of the overrides of a budget whose limit @op edits, or which it deletes. */
static void spending_overrides(const struct fsm *f, const struct cmd_resource_op *op, size_t *room,
                               const char **texts, size_t *n, struct arena *a)
{
    struct account_view v = {.acct = 0};
    struct ledger_override whole;
    struct ledger_account own;
    struct slice prefix;
    struct spec was, is;
    struct resource old;

    if (op->kind != KIND_BUDGET || spec_is_child(op->name) ||
        !fsm_get(f, KIND_BUDGET, op->name, &old) || slice_eq(old.spec, op->spec) ||
        spec_parse(KIND_BUDGET, op->name, old.spec, a, &was, NULL) != 0 ||
        (!op->is_delete &&
         (spec_parse(KIND_BUDGET, op->name, op->spec, a, &is, NULL) != 0 ||
          (is.budget.limit == was.budget.limit && !match_is_each_team(is.budget.each))))) {
        return;
    }
    whole = ledger_raise_of(f, op->name, &was.budget);
    if (whole.until_ms > 0 && (*n)++ < SPENDING_WARNINGS_MAX) {
        const bool ends = op->is_delete ||
                          ledger_raise_ends(whole, was.budget.limit, is.budget.limit) ||
                          (was.budget.each.n > 0 && whole.limit <= is.budget.limit);

        texts[*n - 1] = spending_override_text(op->name, whole, was.budget.unit, ends, a);
    }
    prefix = slice_str(arena_join(a, op->name, SLICE("/")));
    for (; !op->is_delete && *room > 0 && budget_history_next(f, prefix, &v); (*room)--) {
        if (v.override_until_ms > 0 && ledger_account(f, v.acct, &own) &&
            own.ovr_until_ms > fsm_now_ms(f) && (*n)++ < SPENDING_WARNINGS_MAX) {
            texts[*n - 1] = spending_override_text(
                v.budget, (struct ledger_override){own.ovr_limit, own.ovr_until_ms}, v.unit, false,
                a);
        }
    }
}

/* Returns the name of a grant in @is that is over, and that @was lacks; or NULL. */
static const char *spending_lapsed_grant(yyjson_val *was, yyjson_val *is, int64_t now_ms)
{
    yyjson_val *grant, *old;
    size_t i, n, k, n_old;
    int64_t until_ms;

    yyjson_arr_foreach(yyjson_obj_get(is, "grants"), i, n, grant)
    {
        const char *until = yyjson_get_str(yyjson_obj_get(grant, "until"));
        yyjson_val *name = yyjson_obj_get(grant, "name");
        bool is_new = true;

        yyjson_arr_foreach(yyjson_obj_get(was, "grants"), k, n_old, old)
        {
            is_new = is_new && !yyjson_equals(yyjson_obj_get(old, "name"), name);
        }
        if (is_new && until != NULL && civil_parse(until, &until_ms) == 0 && until_ms <= now_ms) {
            return yyjson_get_str(name);
        }
    }
    return NULL;
}

/* A file keeps its grants after they end, but a new one that has ended has a wrong date. */
static const char *spending_lapsed(const struct fsm *f, const struct cmd_resource_op *op,
                                   struct arena *a)
{
    yyjson_doc *old_doc = NULL, *doc = NULL;
    yyjson_val *was, *is, *team, *exception;
    const char *name, *text = NULL;
    struct resource old;
    size_t i, n;

    if (op->kind != KIND_BUDGET || op->is_delete ||
        json_parse_raw_numbers(op->spec, &doc, NULL) != 0) {
        return NULL;
    }
    if (fsm_get(f, KIND_BUDGET, op->name, &old)) {
        (void)json_parse_raw_numbers(old.spec, &old_doc, NULL);
    }
    was = yyjson_doc_get_root(old_doc);
    is = yyjson_doc_get_root(doc);
    name = spending_lapsed_grant(was, is, fsm_now_ms(f));
    yyjson_obj_foreach(yyjson_obj_get(is, "exceptions"), i, n, team, exception)
    {
        if (name == NULL) {
            name = spending_lapsed_grant(
                yyjson_obj_get(yyjson_obj_get(was, "exceptions"), yyjson_get_str(team)), exception,
                fsm_now_ms(f));
        }
    }
    if (name != NULL) {
        text = arena_printf(a,
                            "budget %.*s: the new grant %s has no effect, because its `until` "
                            "is in the past",
                            SLICE_FMT(op->name), name);
    }
    yyjson_doc_free(old_doc);
    yyjson_doc_free(doc);
    return text;
}

const char **advice_spending(const struct fsm *before, const struct advice_change *change,
                             struct arena *a)
{
    const char **texts = arena_zalloc(a, (SPENDING_WARNINGS_MAX + 2) * sizeof *texts);
    size_t n = 0, room = SPENDING_VALUES_MAX;

    for (size_t i = 0; i < change->n; i++) {
        const struct cmd_resource_op *op = &change->ops[i];
        const struct ledger_loss loss = spending_loss(before, op, change->is_by_team, &room);

        for (enum ledger_fate fate = 0; fate < LEDGER_FATE_N_; fate++) {
            if (spending_is_lost(&loss, fate) && n++ < SPENDING_WARNINGS_MAX) {
                texts[n - 1] =
                    arena_printf(a, "budget %.*s: %s%s", SLICE_FMT(op->name),
                                 spending_effect(op, &loss, fate, a),
                                 change->is_by_team ? "" : spending_cure(op->name, &loss, fate, a));
            }
        }
    }
    room = SPENDING_VALUES_MAX;
    for (size_t i = 0; i < change->n; i++) {
        const char *lapsed = spending_lapsed(before, &change->ops[i], a);

        if (lapsed != NULL && n++ < SPENDING_WARNINGS_MAX) {
            texts[n - 1] = lapsed;
        }
        spending_overrides(before, &change->ops[i], &room, texts, &n, a);
    }
    if (n > SPENDING_WARNINGS_MAX) {
        texts[SPENDING_WARNINGS_MAX] = arena_printf(
            a, "only %d of %zu warnings about forgotten spending and overrides are shown",
            SPENDING_WARNINGS_MAX, n);
    }
    return texts;
}
