#include "node/admin/api/budget_alerts.h"

#include <string.h>

#include "base/body/body.h"
#include "base/jsonw.h"
#include "node/admin/api/plan.h"
#include "node/admin/api/rights/admin_set.h"

struct percent_set {
    bool has[SPEC_ALERT_PERCENT_MAX + 1];
};

static void percent_set_add(struct percent_set *s, const struct spec_percents *p)
{
    for (unsigned i = 0; i < p->n; i++) {
        s->has[p->of[i]] = true;
    }
}

static struct slice percent_set_json(const struct percent_set *s, struct arena *a)
{
    const char *list = "";

    for (unsigned t = 1; t <= SPEC_ALERT_PERCENT_MAX; t++) {
        list = s->has[t] ? arena_printf(a, "%s%s%u", list, list[0] != 0 ? "," : "", t) : list;
    }
    return slice_str(arena_printf(a, "[%s]", list));
}

static struct cmd_resource_op *budget_alerts_op(struct call *c, enum kind k, struct slice name)
{
    (void)plan_affords(c, c->change.n_ops);
    for (size_t i = 0; i < c->change.n_ops; i++) {
        if (c->change.ops[i].kind == k && slice_eq(c->change.ops[i].name, name)) {
            return &c->change.ops[i];
        }
    }
    return NULL;
}

/* Gives an empty spec for a deletion, and for an invalid one, which is refused later. */
static struct spec budget_alerts_parse(struct call *c, enum kind k, struct slice name,
                                       struct slice json)
{
    struct spec s;

    (void)plan_affords(c, json.n);
    if (json.n == 0 || spec_parse(k, name, json, &c->arena, &s, NULL) != 0) {
        memset(&s, 0, sizeof s);
    }
    return s;
}

static struct resource budget_alerts_stored(struct call *c, enum kind k, struct slice name)
{
    struct resource r;

    return name.n > 0 && fsm_get(plan_fsm(c), k, name, &r) ? r : (struct resource){.kind = k};
}

/* Returns an empty alert unless @json is one on @budget. */
static struct spec_alert budget_alerts_on(struct call *c, struct slice budget, struct slice name,
                                          struct slice json)
{
    const bool may_be =
        plan_affords(c, json.n) && json.n > 0 && slice_search(json, budget) < json.n;
    const struct spec s = budget_alerts_parse(c, KIND_ALERT, name, may_be ? json : SLICE(""));

    return slice_eq(s.alert.budget, budget) ? s.alert : (struct spec_alert){0};
}

/* Collects the thresholds that the stored alerts have added to @budget, and those that any alert
 * names after the change. */
static void budget_alerts_collect(struct call *c, struct slice budget, struct percent_set *added,
                                  struct percent_set *named)
{
    for (struct resource r = {0}; fsm_next(plan_fsm(c), KIND_ALERT, &r) && plan_affords(c, 1);) {
        const struct spec_alert a = budget_alerts_on(c, budget, r.name, r.spec);

        percent_set_add(added, &a.added.thresholds);
        if (a.budget.n > 0 && budget_alerts_op(c, KIND_ALERT, r.name) == NULL) {
            percent_set_add(named, &a.thresholds);
        }
    }
    for (const struct cmd_resource_op *op = c->change.ops; op < c->change.ops + c->change.n_ops;
         op++) {
        if (op->kind == KIND_ALERT) {
            const struct spec_alert a = budget_alerts_on(c, budget, op->name, op->spec);
            percent_set_add(named, &a.thresholds);
        }
    }
}

/* Reads the thresholds of @budget as the change leaves them. Returns false if it has no budget. */
static bool budget_alerts_get(struct call *c, struct slice budget, struct percent_set *ret)
{
    const struct cmd_resource_op *op = budget_alerts_op(c, KIND_BUDGET, budget);
    const struct slice json =
        op != NULL ? op->spec : budget_alerts_stored(c, KIND_BUDGET, budget).spec;
    const struct spec s = budget_alerts_parse(c, KIND_BUDGET, budget, json);

    percent_set_add(ret, &s.budget.alerts);
    return json.n > 0 && !spec_is_child(budget) &&
           (op != NULL || subtree_shows(c, KIND_BUDGET, budget));
}

static void budget_alerts_set(struct call *c, struct slice budget, const struct percent_set *s)
{
    const struct resource r = budget_alerts_stored(c, KIND_BUDGET, budget);
    const struct slice list = percent_set_json(s, &c->arena);
    struct cmd_resource_op *op = budget_alerts_op(c, KIND_BUDGET, budget);

    if (op == NULL) {
        op = &c->change.ops[c->change.n_ops++];
        *op = (struct cmd_resource_op){.kind = KIND_BUDGET,
                                       .name = budget,
                                       .spec = r.spec,
                                       .expect_revision = (int64_t)r.revision};
    }
    op->spec = admin_set_member(c, op->spec, "alerts", list.n > 2 ? list : SLICE(""));
}

/* Returns the webhook that came with the alert @name, unless it now has another use. An alert on a
 * query has no `added`, so its webhook is known by its name, which a budget's can have too. */
static struct resource budget_alerts_own_webhook(struct call *c, struct slice name,
                                                 const struct spec_alert *a)
{
    const bool is_on_query = a->budget.n == 0;
    const struct slice of = is_on_query ? name : a->budget;
    const struct resource r = budget_alerts_stored(
        c, KIND_WEBHOOK,
        is_on_query ? slice_str(arena_join(&c->arena, name, SLICE("-slack"))) : a->added.webhook);
    const struct spec_webhook w = budget_alerts_parse(c, KIND_WEBHOOK, r.name, r.spec).webhook;
    const char *with_values = arena_printf(&c->arena, "%.*s,%.*s/*", SLICE_FMT(of), SLICE_FMT(of));
    bool is_own = r.revision != 0 &&
                  (slice_eq(w.names, of) || slice_eq(w.names, slice_str(with_values))) &&
                  budget_alerts_op(c, KIND_WEBHOOK, r.name) == NULL;

    for (struct slice by = SLICE("");
         is_own && fsm_referrer_next(plan_fsm(c), KIND_WEBHOOK, r.name, KIND_ALERT, &by);) {
        is_own = slice_eq(by, name);
    }
    if (is_own && is_on_query) {
        is_own = w.format == WEBHOOK_SLACK && c->within.n == 0 &&
                 !fsm_get(plan_fsm(c), KIND_BUDGET, name, NULL) &&
                 !fsm_get(plan_fsm(c), KIND_PROVIDER, name, NULL) &&
                 !body_is_given(body_get(body_of_text(r.spec), "managed_by"));
    }
    return is_own ? r : (struct resource){.kind = KIND_WEBHOOK};
}

/* Removes the thresholds that @was has added, unless an alert still names them. */
static void budget_alerts_withdraw(struct call *c, const struct spec_alert *was)
{
    struct percent_set has = {0}, named = {0};
    bool changes = false;

    if (!budget_alerts_get(c, was->budget, &has)) {
        return;
    }
    budget_alerts_collect(c, was->budget, &(struct percent_set){0}, &named);
    for (unsigned i = 0; i < was->added.thresholds.n; i++) {
        const unsigned t = was->added.thresholds.of[i];
        changes = changes || (has.has[t] && !named.has[t]);
        has.has[t] = has.has[t] && named.has[t];
    }
    if (changes) {
        budget_alerts_set(c, was->budget, &has);
    }
}

/* Gives the budget the thresholds of @is, and notes in @op what has been added for it. */
static bool budget_alerts_install(struct call *c, struct cmd_resource_op *op,
                                  const struct spec_alert *was, const struct spec_alert *is,
                                  bool has_new_thresholds)
{
    struct percent_set has = {0}, of_alerts = {0}, added = {0};
    struct slice webhook = is->added.webhook.n > 0 ? is->added.webhook : was->added.webhook;
    struct jsonw_object o;
    bool changes = false;

    if (!budget_alerts_get(c, is->budget, &has)) {
        call_error(c, 400, "invalid_request", "alert %.*s: spec.budget: budget %.*s does not exist",
                   SLICE_FMT(op->name), SLICE_FMT(is->budget));
        return false;
    }
    percent_set_add(&of_alerts, &is->added.thresholds);
    percent_set_add(&of_alerts, &was->added.thresholds);
    if (has_new_thresholds) {
        budget_alerts_collect(c, is->budget, &of_alerts, &(struct percent_set){0});
    }
    for (unsigned i = 0; i < is->thresholds.n; i++) {
        const unsigned t = is->thresholds.of[i];
        added.has[t] = of_alerts.has[t] || !has.has[t];
        changes = changes || !has.has[t];
        has.has[t] = true;
    }
    if (changes) {
        budget_alerts_set(c, is->budget, &has);
    }
    if (budget_alerts_op(c, KIND_WEBHOOK, op->name) != NULL &&
        !fsm_get(plan_fsm(c), KIND_WEBHOOK, op->name, NULL)) {
        webhook = op->name;
    }
    struct jsonw *w = jsonw_begin(&o);
    jsonw_kraw(w, "thresholds", percent_set_json(&added, &c->arena));
    if (webhook.n > 0) {
        jsonw_kslice(w, "webhook", webhook);
    }
    op->spec = admin_set_member(c, op->spec, "added", jsonw_finish(&o, &c->arena));
    return true;
}

/* The caller has written the operations before @written_end, and a budget among them stands. */
static bool budget_alerts_follow(struct call *c, struct cmd_resource_op *op,
                                 const struct cmd_resource_op *written_end)
{
    const struct slice stored = budget_alerts_stored(c, KIND_ALERT, op->name).spec;
    const struct spec_alert was = budget_alerts_parse(c, KIND_ALERT, op->name, stored).alert;
    struct spec_alert is = budget_alerts_parse(c, KIND_ALERT, op->name, op->spec).alert;
    const bool stays = was.budget.n > 0 && slice_eq(was.budget, is.budget);
    const bool differs =
        !stays || memcmp(&was.thresholds, &is.thresholds, sizeof is.thresholds) != 0;
    const struct cmd_resource_op *budget = budget_alerts_op(c, KIND_BUDGET, was.budget);
    const struct resource hook = stored.n > 0 && (op->is_delete || (was.budget.n > 0 && !stays))
                                     ? budget_alerts_own_webhook(c, op->name, &was)
                                     : (struct resource){.kind = KIND_WEBHOOK};

    if (hook.revision != 0 && op->is_delete) {
        c->change.ops[c->change.n_ops++] =
            (struct cmd_resource_op){.kind = KIND_WEBHOOK,
                                     .name = arena_slice(&c->arena, hook.name),
                                     .spec = SLICE(""),
                                     .expect_revision = (int64_t)hook.revision,
                                     .is_delete = true};
    } else if (hook.revision != 0 && is.budget.n > 0) {
        call_error(c, 400, "invalid_request",
                   "alert %.*s: spec.budget: its webhook reports on the budget %.*s. Delete the "
                   "alert, and create it again.",
                   SLICE_FMT(op->name), SLICE_FMT(was.budget));
        return false;
    }
    if (was.budget.n > 0 && differs && (budget == NULL || budget >= written_end)) {
        budget_alerts_withdraw(c, &was);
    }
    if (was.added.thresholds.n > 0 && !stays &&
        memcmp(&was.added.thresholds, &is.added.thresholds, sizeof is.added.thresholds) == 0) {
        is.added.thresholds.n = 0; /* They were added to the earlier budget. */
    } else if (body_type(body_get(body_of_text(op->spec), "added")) != BODY_ABSENT) {
        /* Only an export has `added`. It stays valid if the alert has outlived its budget, and the
         * budget's own list stands unless the alert has been edited. */
        budget = budget_alerts_op(c, KIND_BUDGET, is.budget);
        if (!budget_alerts_get(c, is.budget, &(struct percent_set){0}) ||
            (budget != NULL && budget < written_end && !(stays && differs))) {
            return true;
        }
    }
    return is.budget.n == 0 ||
           budget_alerts_install(c, op, stays ? &was : &(struct spec_alert){0}, &is, differs);
}

bool budget_alerts_extend(struct call *c)
{
    const size_t n = c->change.n_ops;
    struct cmd_resource_op *ops = NULL;

    for (size_t i = 0; i < n; i++) {
        if (c->change.ops[i].kind != KIND_ALERT) {
            continue;
        }
        if (ops == NULL) { /* Each alert adds at most two operations. */
            ops = arena_alloc(&c->arena, 3 * n * sizeof *ops);
            c->change.ops = memcpy(ops, c->change.ops, n * sizeof *ops);
        }
        if (!subtree_may_touch(c, KIND_ALERT, ops[i].name) ||
            !budget_alerts_follow(c, &ops[i], ops + n)) {
            return false;
        }
    }
    return true;
}
