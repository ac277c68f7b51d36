/* The commands that write the fields of a resource: create, update and set. */
#include "client/cmd/cmd.h"
#include "client/cmd/edit/budget_alert.h"
#include "client/cmd/edit/budget_facts.h"
#include "client/cmd/edit/draft.h"
#include "client/preview/preview.h"
#include "client/update/flag.h"

/* A guardrail named pii or secrets has that check, unless the command names its checks. */
static int set_check_by_name(struct draft *d)
{
    if (d->name != NULL && field_is_word("block log", slice_str(d->name)) &&
        d->cli->args.n_fields > 0 &&
        changes_find(&d->changes, KIND_GUARDRAIL, FLAG_EVERY_CHECK "action") == NULL) {
        return cli_fail(CLI_USAGE, "'%s' would be the guardrail's name; write NAME --action %s",
                        d->name, d->name);
    }
    for (const struct change *c = d->changes.first; c != NULL; c = c->next) {
        if (slice_starts(c->assign.path, SLICE("checks")) &&
            !slice_starts(c->assign.path, SLICE(FLAG_EVERY_CHECK))) {
            return CLI_OK;
        }
    }
    return d->name != NULL && field_is_word("pii secrets", slice_str(d->name))
               ? changes_add_flag(&d->changes, SLICE("check"), d->name)
               : CLI_OK;
}

/* Supplies what a new resource requires, where the rest of the command implies it. */
static int set_complete(struct draft *d)
{
    const struct change *team = changes_find(&d->changes, d->kind, "match.team");

    if (d->kind == KIND_DATASET && d->name != NULL &&
        changes_find(&d->changes, d->kind, "title") == NULL) {
        changes_add_text(&d->changes, d->kind, "title", d->name);
    } else if (d->kind == KIND_GUARDRAIL && d->name == NULL && team != NULL) {
        d->name = arena_join(&d->changes.arena, team->assign.value, SLICE("-guardrail"));
    }
    return d->kind == KIND_GUARDRAIL ? set_check_by_name(d) : CLI_OK;
}

static int set_report_budget(const struct draft *d)
{
    const bool has_new_owner =
        d->kind != KIND_BUDGET && d->kind != KIND_USER && d->verb == DRAFT_CREATE;

    for (const struct draft_part *p = d->parts; p < d->parts + d->n_parts; p++) {
        if (p->update.kind == KIND_BUDGET && d->kind != KIND_ALERT) {
            return budget_facts_report(d->cli, p->update.name,
                                       has_new_owner            ? BUDGET_WITH_OWNER
                                       : p->update.item == NULL ? BUDGET_NEW
                                                                : BUDGET_CHANGED);
        }
    }
    return CLI_OK;
}

/* With KIND_N_, the first argument is the kind. */
static int set_run(struct cli *cli, enum draft_verb verb, enum kind kind)
{
    const bool names_kind = kind == KIND_N_, counts = cli_opt(cli, OPT_COUNT_SPENT) != NULL;
    const bool is_preview = preview_flag(cli) != NULL;
    struct draft d;
    int rc = preview_check_flags(cli);

    if (rc != CLI_OK) {
        return rc;
    }
    if (names_kind) {
        (void)kind_parse(slice_str(cli->args.words[0]), &kind);
    }
    rc = draft_init(&d, cli, verb, kind, names_kind);
    if (rc == CLI_OK && counts && is_preview) {
        rc =
            cli_fail(CLI_USAGE,
                     "--count-spent cannot be previewed; without it, the command shows the amount");
    } else if (rc == CLI_OK && counts && kind != KIND_BUDGET &&
               (kind == KIND_ALERT || changes_find(&d.changes, KIND_BUDGET, NULL) == NULL)) {
        rc = cli_fail(CLI_USAGE, "--count-spent is for a budget, so it needs --budget");
    } else if (rc == CLI_OK && verb == DRAFT_CREATE) {
        rc = set_complete(&d);
    } else if (rc == CLI_OK && d.changes.first == NULL && !counts) {
        rc = cli_fail(CLI_USAGE,
                      "the command is missing an argument: FIELD=VALUE, or a flag from 'quoratectl "
                      "%s update --help'",
                      kind_name(kind));
    }
    if (rc == CLI_OK) {
        rc = counts && d.changes.first == NULL ? draft_prepare(&d)
                                               : draft_write(&d, names_kind ? NULL : "");
    }
    if (rc == CLI_OK && !is_preview) {
        budget_alert_record(&d);
        rc = set_report_budget(&d);
    }
    draft_deinit(&d);
    return rc;
}

int cmd_create(struct cli *cli)
{
    return set_run(cli, DRAFT_CREATE, KIND_N_);
}

int cmd_update(struct cli *cli)
{
    return set_run(cli, DRAFT_UPDATE, KIND_N_);
}

int cmd_set(struct cli *cli)
{
    return set_run(cli, DRAFT_SET, KIND_N_);
}

int cmd_team_create(struct cli *cli)
{
    return set_run(cli, DRAFT_CREATE, KIND_TEAM);
}

int cmd_budget_create(struct cli *cli)
{
    return set_run(cli, DRAFT_CREATE, KIND_BUDGET);
}
