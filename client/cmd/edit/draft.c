/* Decides which resources a command means, and what their specs become. */
#include "client/cmd/edit/draft.h"

#include <string.h>

#include "base/check.h"
#include "client/cmd/cmd.h"
#include "client/cmd/edit/scope.h"

int draft_init(struct draft *d, struct cli *cli, enum draft_verb verb, enum kind kind,
               unsigned from)
{
    *d = (struct draft){.cli = cli, .verb = verb, .kind = kind};
    if (from < cli->args.n_words && !changes_is_change(kind, cli->args.words[from])) {
        d->name = cli->args.words[from++];
    }
    return changes_init(&d->changes, kind, &cli->args, from);
}

void draft_deinit(struct draft *d)
{
    changes_deinit(&d->changes);
}

/* --- specs --- */

/* Makes @spec the object in @json. */
static int draft_load(struct update *u, yyjson_mut_val *spec, struct slice json)
{
    yyjson_val *doc = owned_parse(u->cli, json), *name, *value;
    size_t i, n;

    if (doc == NULL) {
        return cli_fail(CLI_USAGE, "a field or value is too long, or is not valid UTF-8");
    }
    (void)yyjson_mut_obj_clear(spec);
    yyjson_obj_foreach(doc, i, n, name, value)
    {
        (void)yyjson_mut_obj_add(spec, yyjson_val_mut_copy(u->doc, name),
                                 yyjson_val_mut_copy(u->doc, value));
    }
    return CLI_OK;
}

/* Returns the fields that a new resource has unless the command changes them. */
static struct slice draft_base(const struct draft *d, enum kind kind)
{
    const struct change *amount = changes_find(&d->changes, kind, "limit");

    if (kind == KIND_BUDGET && amount != NULL && amount->flag.n > 0) {
        return SLICE("{\"unit\":\"usd\",\"window\":{\"every\":\"once\"}}");
    }
    return kind == d->kind && d->base.n > 0 ? d->base : SLICE("{}");
}

int draft_change(struct update *u, yyjson_mut_val *spec, void *arg)
{
    struct draft_part *p = arg;
    const struct changes *changes = &p->draft->changes;
    struct errmsg err = {{0}};

    if (u->item != NULL && p->verb == DRAFT_CREATE) {
        return cli_fail(CLI_REFUSED, "%s %s already exists; nothing was changed",
                        kind_name(u->kind), u->name);
    }
    if (u->item == NULL && draft_load(u, spec, draft_base(p->draft, u->kind)) != CLI_OK) {
        return CLI_USAGE;
    }
    if (changes_apply(changes, u->kind, u->doc, spec, &err) != 0) {
        return cli_fail(CLI_REFUSED, "%s %s: %s\n'quoratectl explain %s' describes the fields.",
                        kind_name(u->kind), u->name, err.text, kind_name(u->kind));
    }
    /* By repeating a key's limit, an admin keeps the team from loosening it. */
    for (const struct change *c = changes->first; c != NULL; c = c->next) {
        if (c->kind == u->kind) {
            (void)yyjson_mut_arr_add_strncpy(u->doc, u->named, c->assign.path.p,
                                             slice_find(c->assign.path, '.'));
        }
    }
    if (update_json(spec, &p->draft->changes.arena).n == 0) {
        return cli_fail(CLI_USAGE, "a field or value is not valid UTF-8");
    }
    p->spec = spec;
    return CLI_OK;
}

/* --- parts --- */

/* A mistyped name must stay an error. So `set` creates nothing that is complete without any field,
 * such as a team, nothing to whose lists it only adds, and no guardrail that lacks a `match`. */
static bool draft_set_may_create(const struct draft *d, enum kind kind)
{
    const struct field_table *t = kind_table(kind);
    bool may = false;

    for (const struct field *f = t->rows; f < t->rows + t->n; f++) {
        const struct change *c = changes_find(&d->changes, kind, f->name);
        if ((f->flags & FIELD_REQUIRED) == 0 && strcmp(f->name, "vendor") != 0) {
            continue;
        }
        may = may || (c != NULL && (c->flag.n > 0 || c->assign.op != ASSIGN_APPEND));
    }
    if (kind == KIND_PROMPT) {
        const struct change *messages = changes_find(&d->changes, kind, "messages");
        return messages != NULL && messages->assign.op != ASSIGN_APPEND;
    }
    if (kind == KIND_GUARDRAIL) {
        return may && changes_find(&d->changes, kind, "match") != NULL;
    }
    return may || kind == KIND_BACKUP; /* It requires one of two fields. */
}

/* A NULL @name stands for a resource that the node creates together with a key. */
static int draft_add(struct draft *d, enum kind kind, const char *name, enum draft_verb verb)
{
    struct draft_part *p = &d->parts[d->n_parts++];
    const bool may_create =
        verb == DRAFT_CREATE || (verb == DRAFT_SET && draft_set_may_create(d, kind));
    struct update *u = &p->update;
    int rc;

    ASSERT(d->n_parts <= DRAFT_PARTS_MAX);
    *p = (struct draft_part){.draft = d, .verb = verb};
    update_init(u, d->cli, kind, may_create);
    rc = name != NULL ? update_open(u, name, verb != DRAFT_CREATE) : CLI_OK;
    return rc != CLI_OK ? rc : draft_change(u, yyjson_mut_val_mut_copy(u->doc, u->spec), p);
}

static int draft_check_amount(const struct draft *d, enum kind kind)
{
    const struct change *first = changes_find(&d->changes, kind, NULL);

    if (kind != KIND_BUDGET || changes_find(&d->changes, kind, "limit") != NULL ||
        changes_find(&d->changes, kind, "prepaid") != NULL) {
        return CLI_OK;
    }
    return d->kind == KIND_BUDGET
               ? cli_fail(CLI_USAGE, "--budget is required, such as --budget 500usd/month")
               : cli_fail(CLI_USAGE, "--%.*s is a setting of the budget, so it needs --budget",
                          SLICE_FMT(first->flag));
}

/* Adds a budget or limit. Without a @name, it is the one with the scope that the changes set. */
static int draft_add_scoped(struct draft *d, enum kind kind, const char *name, enum draft_verb verb)
{
    bool has_match = changes_find(&d->changes, kind, "match") != NULL, is_team = false;
    const struct change *each = changes_find(&d->changes, kind, "each");
    int rc = CLI_OK;

    if (name != NULL && verb != DRAFT_CREATE) {
        rc = has_match ? CLI_OK : scope_is_team(d->cli, kind, name, &is_team);
        if (!is_team) {
            return rc != CLI_OK ? rc : draft_add(d, kind, name, verb);
        }
        changes_add_text(&d->changes, kind, "match.team", name);
        has_match = true;
        name = NULL;
    }
    if (!has_match && changes_find(&d->changes, kind, "pool") == NULL &&
        (each == NULL || !slice_eq(each->assign.value, SLICE("team")))) {
        return cli_fail(
            CLI_USAGE,
            "--team, --key, --user or --org is required; for all requests, write 'match={}'");
    }
    if (verb != DRAFT_CREATE) {
        rc = scope_find(d->cli, &d->changes, kind, &name);
        if (rc != CLI_OK || name != NULL) {
            return rc != CLI_OK ? rc : draft_add(d, kind, name, DRAFT_UPDATE);
        }
    }
    if (verb == DRAFT_UPDATE) {
        return cli_fail(CLI_REFUSED,
                        "such a %s does not exist; 'quoratectl %s list' shows those that do",
                        kind_name(kind), kind_name(kind));
    }
    rc = draft_check_amount(d, kind);
    if (rc == CLI_OK && name == NULL) {
        rc = scope_name(d->cli, &d->changes, kind, &name);
    }
    return rc != CLI_OK ? rc : draft_add(d, kind, name, DRAFT_CREATE);
}

static bool draft_is_new_key(const struct draft *d)
{
    return d->kind == KIND_KEY && d->verb == DRAFT_CREATE;
}

/* Adds the budget or limit of the team, key, user or organization that the command names. */
static int draft_attach(struct draft *d, enum kind kind)
{
    const char *team = yyjson_mut_get_str(yyjson_mut_obj_get(d->parts->spec, "team"));

    if (kind == d->kind || changes_find(&d->changes, kind, NULL) == NULL) {
        return CLI_OK;
    }
    if (draft_is_new_key(d)) {
        return draft_check_amount(d, kind) != CLI_OK ? CLI_USAGE
                                                     : draft_add(d, kind, NULL, DRAFT_CREATE);
    }
    changes_add_text(&d->changes, kind,
                     arena_printf(&d->changes.arena, "match.%s", kind_name(d->kind)), d->name);
    if (d->kind == KIND_KEY && team != NULL) { /* The team's admins can then manage it. */
        changes_add_text(&d->changes, kind, "match.team", team);
    }
    return draft_add_scoped(d, kind, NULL, d->verb == DRAFT_CREATE ? DRAFT_CREATE : DRAFT_SET);
}

/* Adds a webhook that gets the events of the draft's budget or alert. @name may be NULL. */
static int draft_attach_webhook(struct draft *d, const char *name)
{
    const struct draft_part *of = NULL;
    struct arena *a = &d->changes.arena;
    const struct update *hook;
    const char *names;
    int rc;

    if (d->kind == KIND_WEBHOOK || changes_find(&d->changes, KIND_WEBHOOK, NULL) == NULL) {
        return CLI_OK;
    }
    for (const struct draft_part *p = d->parts; p < d->parts + d->n_parts; p++) {
        of = p->update.kind == KIND_BUDGET || p->update.kind == KIND_ALERT ? p : of;
    }
    if (of == NULL || draft_is_new_key(d) || yyjson_mut_obj_get(of->spec, "budget") != NULL) {
        return cli_fail(CLI_USAGE, "--slack reports on a budget; use 'quoratectl budget update "
                                   "NAME --alert 80 --slack URL'");
    }
    names = of->update.name;
    if (yyjson_mut_obj_get(of->spec, "each") != NULL) {
        names = arena_printf(a, "%s,%s/*", names, names);
    }
    changes_add_text(&d->changes, KIND_WEBHOOK, "names", names);
    rc = draft_add(d, KIND_WEBHOOK,
                   name != NULL ? name : arena_printf(a, "%s-slack", of->update.name),
                   d->verb == DRAFT_CREATE ? DRAFT_CREATE : DRAFT_SET);
    hook = &d->parts[d->n_parts - 1].update;
    if (rc == CLI_OK && hook->item != NULL &&
        !yyjson_mut_equals_str(yyjson_mut_obj_get(hook->spec, "names"), names)) {
        rc =
            cli_fail(CLI_REFUSED, "webhook %s already exists for other events; nothing was changed",
                     hook->name);
    }
    return rc;
}

/* With --budget or --team, --at changes the budget itself. */
static bool draft_is_budget_alert(const struct draft *d)
{
    const struct change *budget = changes_find(&d->changes, KIND_ALERT, "budget");
    const struct change *at = changes_find(&d->changes, KIND_ALERT, "thresholds");

    if (budget != NULL) {
        return budget->flag.n > 0;
    }
    return at != NULL && at->flag.n > 0 &&
           (d->verb == DRAFT_CREATE || changes_find(&d->changes, KIND_ALERT, "team") != NULL);
}

/* Such an alert is one more threshold of that budget, and a webhook that takes the alert's name.
 * budget_alert.h then makes them one resource. */
static int draft_prepare_budget_alert(struct draft *d)
{
    const struct change *named = changes_find(&d->changes, KIND_ALERT, "budget");
    const char *budget = named ? arena_strdup(&d->changes.arena, named->assign.value) : NULL;
    int rc;

    for (struct change **at = &d->changes.first, *c; (c = *at) != NULL;) {
        const bool is_threshold = slice_eq(c->assign.path, SLICE("thresholds"));

        if (c == named || (is_threshold && c->assign.op == ASSIGN_SET)) {
            *at = c->next; /* The budget keeps its other thresholds. */
            continue;
        }
        if (is_threshold) {
            c->kind = KIND_BUDGET;
            c->assign.path = SLICE("alerts");
        } else if (slice_eq(c->assign.path, SLICE("team")) && budget == NULL) {
            c->kind = KIND_BUDGET;
            c->assign.path = SLICE("match.team");
        } else if (slice_eq(c->assign.path, SLICE("webhook"))) {
            c->kind = KIND_WEBHOOK;
            c->assign.path = SLICE("url");
        }
        at = &c->next;
    }
    if (changes_find(&d->changes, KIND_ALERT, NULL) != NULL ||
        changes_find(&d->changes, KIND_BUDGET, "alerts") == NULL ||
        (budget == NULL && changes_find(&d->changes, KIND_BUDGET, "match") == NULL)) {
        return cli_fail(CLI_USAGE, "an alert on a budget takes either --budget NAME or --team "
                                   "NAME, with --at PERCENT and --slack URL; "
                                   "an alert on a query takes --measure, with --above or --below");
    }
    rc = draft_add_scoped(d, KIND_BUDGET, budget, DRAFT_UPDATE);
    rc = rc != CLI_OK ? rc : draft_attach_webhook(d, d->name);
    d->verb = DRAFT_UPDATE; /* Only now, so that `create` replaces no webhook's URL. */
    return rc;
}

int draft_prepare(struct draft *d)
{
    int rc;

    if (draft_is_budget_alert(d)) {
        return draft_prepare_budget_alert(d);
    }
    if (d->kind == KIND_BUDGET || d->kind == KIND_LIMIT) {
        rc = draft_add_scoped(d, d->kind, d->name, d->verb);
    } else if (d->name != NULL || draft_is_new_key(d)) {
        rc = draft_add(d, d->kind, draft_is_new_key(d) ? NULL : d->name, d->verb);
    } else {
        rc = cli_fail(CLI_USAGE, "the %s needs a name", kind_name(d->kind));
    }
    rc = rc != CLI_OK ? rc : draft_attach(d, KIND_BUDGET);
    rc = rc != CLI_OK ? rc : draft_attach(d, KIND_LIMIT);
    return rc != CLI_OK ? rc : draft_attach_webhook(d, NULL);
}
