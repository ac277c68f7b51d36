#include "client/cmd/edit/budget_facts.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/spec/spec.h"
#include "client/cmd/cmd_budget_brief.h"
#include "client/file.h"
#include "client/terminal.h"

#define FACTS_BUDGETS_MAX 5
#define FACTS_FILE_MAX    20 /* A file with more resources is applied without any further call. */

struct facts {
    struct cli *cli;
    const char *name;
    yyjson_val *spec, *status; /* A budget with `each` has no status. */
    struct spec parsed;
};

static i128 facts_amount(const struct facts *f, yyjson_val *obj, const char *key)
{
    const struct slice text = field_text(yyjson_obj_get(obj, key));
    i128 v;

    return amount_parse(text, unit_decimals(f->parsed.budget.unit), &v) == 0 ? v : 0;
}

static yyjson_val *facts_get(const struct facts *f, const char *what)
{
    yyjson_val *doc = NULL;

    (void)cli_peek(f->cli, cli_path(f->cli, "/admin/v1/budgets/%s/%s", f->name, what), &doc);
    return doc;
}

/* --- earlier spending --- */

/* Says why --count-spent may have charged too little. It began with @was_spent. */
static void facts_explain_gaps(const struct facts *f, i128 was_spent, i128 earlier,
                               const char *since)
{
    if (facts_amount(f, f->status, "spent") != was_spent + earlier) {
        terminal_eprintf("  Requests went on meanwhile, so the count may lack a few seconds' "
                         "worth.\n  Repeating it when the budget is idle adds the rest.\n");
    }
    if (was_spent > 0) {
        terminal_eprintf("  Any charges by hand are deducted.\n");
    }
    if (strstr(since, ":00:00Z") == NULL) {
        terminal_eprintf("  Usage is stored by the hour, so the window's first minutes may be "
                         "missing.\n");
    }
}

static int facts_spending(struct facts *f, enum budget_age age)
{
    const struct spec_budget *b = &f->parsed.budget;
    const char *path = cli_path(f->cli, "/admin/v1/budgets/%s/earlier-spending", f->name);
    const bool counts = cli_opt(f->cli, OPT_COUNT_SPENT) != NULL;
    const i128 was_spent = facts_amount(f, f->status, "spent");
    const char *text, *since, *unit = unit_name(b->unit);
    yyjson_val *doc = NULL;
    i128 earlier;
    int rc;

    if (counts && (rc = cli_call(f->cli, "POST", path, NULL, &doc)) != CLI_OK) {
        return cli_fail(rc, "budget %s is set, but --count-spent has charged nothing", f->name);
    }
    if (!counts && cli_peek(f->cli, path, &doc) != 200) {
        if (age == BUDGET_NEW && !b->prepaid && b->window.every != WINDOW_ONCE) {
            terminal_eprintf(
                "  It counts from now on; 'quoratectl usage' shows earlier spending.\n");
        }
        return CLI_OK;
    }
    f->status = facts_get(f, "status");
    earlier = facts_amount(f, doc, "amount");
    text = cli_text(doc, "amount", "");
    since = cli_text(doc, "since", "");
    if (yyjson_obj_get(doc, "warning") != NULL) {
        terminal_eprintf("  The usage report warns: %s\n", cli_text(doc, "warning", ""));
    }
    if (counts) {
        facts_explain_gaps(f, was_spent, earlier, since);
    }
    if (counts && earlier == 0) {
        terminal_eprintf("  It already counts as much as was spent since %s.\n", since);
    } else if (counts) {
        terminal_eprintf("  It now counts the %s %s that was spent earlier, since %s.\n", text,
                         unit, since);
    } else if (earlier > (age == BUDGET_NEW ? 0 : b->limit / 100)) {
        /* Under traffic, the report and the status of an older budget differ a little. */
        terminal_eprintf("  %s does not count %s %s that was spent earlier, since %s.\n"
                         "  To count that: quoratectl budget update %s --count-spent\n",
                         f->name, text, unit, since, f->name);
    }
    return CLI_OK;
}

/* --- the budgets that apply --- */

/* Lists @own, which may be NULL, and the other budgets in @applies, if that tells anything. */
static void facts_list(struct cli *cli, yyjson_val *own, yyjson_val *applies, bool only_refusing)
{
    yyjson_mut_doc *doc = owned_mut_doc(cli);
    yyjson_mut_val *rows = yyjson_mut_arr(doc);
    struct buf *out = owned_buf(cli, CLI_FILE_BYTES_MAX);
    yyjson_val *budget, *refusing = yyjson_is_true(yyjson_obj_get(own, "refusing")) ? own : NULL;
    size_t i, n, shown = yyjson_mut_arr_append(rows, yyjson_val_mut_copy(doc, own)), more = 0;

    yyjson_arr_foreach(yyjson_obj_get(applies, "budgets"), i, n, budget)
    {
        if (yyjson_equals(yyjson_obj_get(budget, "name"), yyjson_obj_get(own, "name"))) {
            continue;
        }
        more += shown == FACTS_BUDGETS_MAX;
        shown += more == 0 && yyjson_mut_arr_append(rows, yyjson_val_mut_copy(doc, budget));
        if (refusing == NULL && yyjson_is_true(yyjson_obj_get(budget, "refusing"))) {
            refusing = budget;
        }
    }
    if (refusing == NULL &&
        (only_refusing || (shown < 2 && strcmp(cli_text(own, "spent", "0"), "0") == 0))) {
        return;
    }
    cmd_budget_brief(out, owned_doc(cli, yyjson_mut_val_imut_copy(rows, NULL)),
                     clock_wall_ms(clock_system()));
    terminal_eprintf("\n%s%.*s",
                     shown > 1 ? "A request must fit every budget that covers it:\n" : "",
                     SLICE_FMT(buf_slice(out)));
    if (more > 0) {
        terminal_eprintf("'quoratectl describe' lists %zu more.\n", more);
    }
    if (refusing != NULL) {
        const char *name = cli_text(refusing, "name", "");
        const bool is_stopped = strcmp(cli_text(refusing, "override", ""), "0") == 0;
        const char *resets = cli_text(refusing, is_stopped ? "override_until" : "resets_at", NULL);
        const bool needs_override =
            strchr(name, '/') != NULL || yyjson_obj_get(refusing, "override_until") != NULL;

        terminal_eprintf("%s refuses requests until %s%s'quoratectl %s' raises it.\n", name,
                         resets != NULL ? resets : "", resets != NULL ? ", or until " : "",
                         yyjson_is_true(yyjson_obj_get(refusing, "prepaid")) ? "credit add"
                         : needs_override                                    ? "budget override"
                                                                             : "budget update");
    }
}

/* Returns the question of what applies to the budget's subject, or NULL if it names none. */
static const char *facts_path(const struct facts *f)
{
    static const char *const subjects[] = {"team", "key", "user"};
    const char *const none = "/admin/v1/applies", *path = none, *value = strchr(f->name, '/');

    for (size_t i = 0; i < ARRAY_LEN(subjects); i++) {
        const bool is_value = value != NULL && value[1] != '~' && /* That begins a hash. */
                              slice_eq(f->parsed.budget.each, slice_str(subjects[i]));

        path = cli_param(f->cli, path, subjects[i],
                         is_value ? value + 1
                                  : cli_text(yyjson_obj_get(f->spec, "match"), subjects[i], NULL));
    }
    return path != none ? path : NULL;
}

/* With a @revision, it reports only a budget that has that one. */
static int facts_report(struct cli *cli, const char *name, enum budget_age age,
                        const char *revision)
{
    struct facts f = {.cli = cli, .name = name};
    struct buf *json = owned_buf(cli, CLI_FILE_BYTES_MAX);
    yyjson_val *item = NULL;
    const char *parent;
    struct arena a;
    int rc = CLI_OK;

    (void)fflush(stdout); /* The notes follow their resource, also in a pipe. */
    arena_init(&a, NULL);
    parent = arena_printf(&a, "%.*s", (int)strcspn(name, "/"), name);
    (void)cli_peek(cli, cli_path(cli, "/admin/v1/budgets/%s", parent), &item);
    if ((f.spec = yyjson_obj_get(item, "spec")) != NULL) {
        cli_add_json(json, f.spec);
    }
    if (spec_parse(KIND_BUDGET, slice_str(parent), buf_slice(json), &a, &f.parsed, NULL) != 0) {
        rc = cli_opt(cli, OPT_COUNT_SPENT) == NULL
                 ? CLI_OK
                 : cli_fail(CLI_REFUSED, "budget %s cannot be read, so nothing was counted", name);
    } else if (revision == NULL || strcmp(cli_text(item, "revision", ""), revision) == 0) {
        const char *path = facts_path(&f);
        yyjson_val *applies = NULL;

        f.status = facts_get(&f, "status");
        rc = age != BUDGET_WITH_OWNER || cli_opt(cli, OPT_COUNT_SPENT) != NULL
                 ? facts_spending(&f, age)
                 : CLI_OK;
        if ((path == NULL || cli_peek(cli, path, &applies) != 200) && revision == NULL) {
            terminal_eprintf("  Other budgets apply as before; 'budget status' lists all.\n");
        }
        facts_list(cli, f.status, applies, revision != NULL);
    }
    arena_deinit(&a);
    return rc;
}

int budget_facts_report(struct cli *cli, const char *name, enum budget_age age)
{
    return facts_report(cli, name, age, NULL);
}

void budget_facts_of_key(struct cli *cli, const char *id)
{
    yyjson_val *applies = NULL;

    (void)cli_peek(cli, cli_path(cli, "/admin/v1/applies?key=%s", id), &applies);
    facts_list(cli, NULL, applies, false);
}

void budget_facts_of_file(struct cli *cli, const struct file *f, yyjson_val *reply)
{
    for (unsigned i = 0; f->n <= FACTS_FILE_MAX && i < f->n; i++) {
        if (strcmp(cli_text(f->resources[i].val, "kind", ""), "budget") == 0) {
            (void)facts_report(cli, cli_text(f->resources[i].val, "name", ""), BUDGET_CHANGED,
                               cli_text(reply, "revision", ""));
        }
    }
}
