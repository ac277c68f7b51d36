/* budget status, resolve. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "client/cmd/cmd.h"
#include "client/cmd/cmd_budget_brief.h"
#include "client/cmd/edit/scope.h"
#include "client/output.h"
#include "client/terminal.h"

#define BUDGET_WATCH_MS  2000
#define BUDGET_REPORT_MS 1200 /* Within this time, every node has reported its spending. */
#define BUDGET_LIST      "/admin/v1/status/budgets"
/* How many values of `each` a terminal shows: in the list of all budgets, and of a named one. */
#define BUDGET_VALUES_OF_EACH "5"
#define BUDGET_VALUES_OF_ONE  "20"

static const struct table_column budget_columns[] = {
    {"name", "NAME", false},
    {"mode", "MODE", false},
    {"unit", "UNIT", false},
    {"window", "WINDOW", false},
    {"limit", "LIMIT", true},
    {"spent", "SPENT", true},
    {"held", "HELD", true},
    {"presumed", "PRESUMED", true},
    {"left", "LEFT", true},
    {"used_percent", "%", true},
    {"burn_per_hour", "BURN/H", true},
    {"exhausted_at", "EXHAUSTED AT", false},
    {"resets_at", "RESETS AT", false},
    {"unconfirmed", "UNCONFIRMED", true},
    {"doubt", "DOUBT", true},
    {"set_aside", "SET ASIDE", true}, /* New ones go last: scripts count columns. */
};
static const struct table_column budget_node_columns[] = {
    {"node", "NODE", false},        {"incarnation", "INCARNATION", true},
    {"granted", "LEASED", true},    {"settled", "SETTLED", true},
    {"returned", "RETURNED", true}, {"held", "HELD", true},
    {"presumed", "PRESUMED", true},
};

/* *@ret becomes an array with the status of the budget @name. */
static int budget_get_one(struct cli *cli, const char *name, yyjson_val **ret)
{
    yyjson_val *doc = NULL;
    int rc = CLI_OK;

    /* Only a budget with `each` has values. */
    if (cli_is_brief(cli) && strchr(name, '/') == NULL) {
        (void)cli_peek(
            cli, cli_path(cli, "/admin/v1/budgets/%s/values?limit=" BUDGET_VALUES_OF_ONE, name),
            &doc);
    }
    if (doc == NULL) {
        rc = cli_get(cli, cli_path(cli, "/admin/v1/budgets/%s/status", name), &doc);
    }
    if (rc == CLI_OK) {
        yyjson_mut_doc *list = owned_mut_doc(cli);
        yyjson_mut_val *root = yyjson_mut_arr(list);

        (void)yyjson_mut_arr_append(root, yyjson_val_mut_copy(list, doc));
        *ret = owned_doc(cli, yyjson_mut_val_imut_copy(root, NULL));
    }
    return rc;
}

/* Each page is of one moment. @parent is as for scope_budgets(). */
static int budget_get_all(struct cli *cli, const char *parent, yyjson_val **ret_items)
{
    const bool folds = cli_is_brief(cli) && !cli_opt(cli, OPT_ALL);

    return scope_budgets(cli,
                         folds ? BUDGET_LIST "?each=true&limit=1000&values=" BUDGET_VALUES_OF_EACH
                               : BUDGET_LIST "?limit=1000",
                         parent, ret_items);
}

static bool budget_is_for_each_team(struct cli *cli, const char *name)
{
    yyjson_val *budget = NULL;

    (void)cli_peek(cli, cli_path(cli, "/admin/v1/budgets/%s", name), &budget);
    return yyjson_equals_str(table_at(budget, "spec.each"), "team");
}

static void budget_show_sources(yyjson_val *row)
{
    const char *name = cli_text(row, "name", ""), *carry = cli_text(row, "carry", NULL);
    const char *granted = cli_text(row, "granted", NULL);
    yyjson_val *borrow = yyjson_obj_get(row, "borrow");

    if (carry != NULL || granted != NULL) {
        terminal_printf("\n%s: the limit is %s", name,
                        cli_text(row, "override", cli_text(row, "stated_limit", "")));
        if (carry != NULL) {
            terminal_printf(", plus %s carried over", carry);
        }
        if (granted != NULL) {
            terminal_printf(", %s %s of grants and transfers", granted[0] == '-' ? "less" : "plus",
                            granted + (granted[0] == '-'));
        }
        terminal_printf("\n");
    }
    if (strcmp(cli_text(borrow, "borrowed", "0"), "0") != 0) {
        terminal_printf("\n%s: it has borrowed %s of at most %s from %s\n", name,
                        cli_text(borrow, "borrowed", ""), cli_text(borrow, "max", ""),
                        cli_text(borrow, "from", ""));
    }
}

/* The limit in the table is the one that holds. */
static void budget_show_notes(yyjson_val *rows)
{
    yyjson_val *row;
    size_t i, n;

    yyjson_arr_foreach(rows, i, n, row)
    {
        if (yyjson_obj_get(row, "override_until")) {
            terminal_printf("\n%s: the limit is overridden to %s until %s, then returns to %s\n",
                            cli_text(row, "name", ""),
                            cli_text(row, "override", cli_text(row, "limit", "")),
                            cli_text(row, "override_until", ""), cli_text(row, "stated_limit", ""));
        }
        budget_show_sources(row);
    }
}

static void budget_show_brief(struct cli *cli, yyjson_val *rows)
{
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);

    cmd_budget_brief(out, rows, clock_wall_ms(clock_system()));
    output_flush(out);
}

/* A request that was pasted into the terminal together with this command may not be reported yet,
 * and "$0.00" would then look as if the budget did not count it. */
static int budget_await_report(struct cli *cli)
{
    yyjson_val *doc = NULL;
    const int rc = budget_get_one(cli, cli->args.words[0], &doc);

    if (strcmp(cli_text(yyjson_arr_get_first(doc), "spent", ""), "0") == 0) {
        (void)poll(NULL, 0, BUDGET_REPORT_MS);
    }
    return rc;
}

static void budget_show(struct cli *cli, yyjson_val *rows, bool one)
{
    yyjson_val *nodes = yyjson_obj_get(yyjson_arr_get_first(rows), "nodes");

    if (cli_is_brief(cli)) {
        budget_show_brief(cli, rows);
        return;
    }
    if (one && cli->args.output != OUTPUT_TABLE) {
        output_print(cli->args.output, yyjson_arr_get_first(rows));
        return;
    }
    cli_show(cli, rows, budget_columns, ARRAY_LEN(budget_columns));
    if (cli->args.output == OUTPUT_TABLE) {
        budget_show_notes(rows);
    }
    if (one && yyjson_arr_size(nodes)) {
        terminal_printf("\n");
        cli_show(cli, nodes, budget_node_columns, ARRAY_LEN(budget_node_columns));
    }
}

/* @clear: the screen, once there is something new to show on it. With @parent, it lists the values
 * of that budget. */
static int budget_status_once(struct cli *cli, const char *parent, bool clear)
{
    const size_t mark = owned_mark(cli);
    const bool one = cli->args.n_words == 1 && parent == NULL;
    yyjson_val *rows = NULL;
    const int rc =
        one ? budget_get_one(cli, cli->args.words[0], &rows) : budget_get_all(cli, parent, &rows);

    if (rc == CLI_OK) {
        if (clear) {
            terminal_control(stdout, "\033[H\033[2J");
        }
        budget_show(cli, rows, one);
    }
    if (rc == CLI_OK || rc == CLI_REFUSED) { /* A budget with `each` has no status of its own. */
        cmd_coverage_notes(cli, "budget");
    }
    owned_release(cli, mark);
    return rc;
}

int cmd_budget_status(struct cli *cli)
{
    bool watch = cli_opt(cli, OPT_WATCH);
    bool clear = watch && cli->args.output == OUTPUT_TABLE && isatty(STDOUT_FILENO);
    const char *parent = NULL;
    bool is_team = false;
    int rc = CLI_OK;

    if (cli->args.n_words == 1 && cli_opt(cli, OPT_TEAM)) {
        return cli_fail(CLI_USAGE, "--team lists a team's budgets, and takes no name");
    }
    if (cli->args.n_words == 1 && cli_opt(cli, OPT_ALL)) {
        return cli_fail(CLI_USAGE, "--all lists all budgets, and takes no name");
    }
    cli->probes = cli->args.n_words == 1;
    if (!watch && cli->args.n_words == 1 && cli_is_brief(cli)) {
        rc = budget_await_report(cli);
    }
    rc = rc != CLI_OK ? rc : budget_status_once(cli, parent, clear);
    cli->probes = false;
    if (rc == CLI_NO_MATCH && budget_is_for_each_team(cli, cli->args.words[0])) {
        parent = cli->args.words[0];
        rc = budget_status_once(cli, parent, clear);
    } else if (rc == CLI_NO_MATCH) {
        /* Unless the name is a team's, the second call reports the error. */
        rc = scope_is_team(cli, KIND_BUDGET, cli->args.words[0], &is_team);
        if (is_team) {
            cli->args.value[OPT_TEAM] = cli->args.words[--cli->args.n_words];
        }
        rc = rc != CLI_OK ? rc : budget_status_once(cli, parent, clear);
    }
    /* Until Ctrl-C, or until the reader of the pipe has gone. A node that is down for a while is
     * waited for; a refusal ends the watch. */
    while (watch && (rc == CLI_OK || rc == CLI_UNREACHABLE) && !ferror(stdout)) {
        (void)poll(NULL, 0, BUDGET_WATCH_MS);
        rc = budget_status_once(cli, parent, clear);
    }
    return rc;
}
