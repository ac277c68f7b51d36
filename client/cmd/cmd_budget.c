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
#include "client/output.h"
#include "client/terminal.h"

#define BUDGET_WATCH_MS  2000
#define BUDGET_REPORT_MS 1200 /* Within this time, every node has reported its spending. */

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
    {"doubt", "DOUBT", true}, /* New ones go last: scripts count columns. */
};
static const struct table_column budget_node_columns[] = {
    {"node", "NODE", false},        {"incarnation", "INCARNATION", true},
    {"granted", "GRANTED", true},   {"settled", "SETTLED", true},
    {"returned", "RETURNED", true}, {"held", "HELD", true},
    {"presumed", "PRESUMED", true},
};

static void budget_path(struct buf *path, const char *name, const char *verb)
{
    buf_init(path, CLI_PATH_BYTES_MAX);
    buf_add_str(path, "/admin/v1/budgets");
    http_add_segment(path, name);
    buf_printf(path, "/%s", verb);
    buf_add_u8(path, 0);
}

/* Appends the status object of one budget to the array. */
static int budget_add_status(struct cli *cli, const char *name, struct jsonw *w)
{
    yyjson_doc *doc = NULL;
    struct buf path;
    struct buf one;
    int rc;

    budget_path(&path, name, "status");
    rc = path.full ? cli_fail(CLI_USAGE, "the name is too long") : cli_get(cli, path.p, &doc);
    if (rc == CLI_OK) {
        buf_init(&one, OUTPUT_BYTES_MAX);
        cli_add_json(&one, yyjson_doc_get_root(doc));
        jsonw_raw(w, buf_slice(&one));
        buf_deinit(&one);
    }
    yyjson_doc_free(doc);
    buf_deinit(&path);
    return rc;
}

/* All of them; a page of them as of one moment. */
static int budget_add_all(struct cli *cli, struct jsonw *w)
{
    yyjson_doc *doc = NULL;
    yyjson_val *item, *items;
    size_t i, n;
    int rc = cli_list(cli, "/admin/v1/status/budgets", &doc, &items);

    if (rc == CLI_OK) {
        yyjson_arr_foreach(items, i, n, item)
        {
            struct buf one;
            buf_init(&one, OUTPUT_BYTES_MAX);
            cli_add_json(&one, item);
            jsonw_raw(w, buf_slice(&one));
            buf_deinit(&one);
        }
    }
    yyjson_doc_free(doc);
    return rc;
}

/* The limit in the table is the one that holds. */
static void budget_show_overrides(yyjson_val *rows)
{
    yyjson_val *row;
    size_t i, n;

    yyjson_arr_foreach(rows, i, n, row)
    {
        if (yyjson_obj_get(row, "override_until")) {
            terminal_printf("\n%s: the limit is overridden to %s until %s, then returns to %s\n",
                            cli_text(row, "name", ""), cli_text(row, "limit", ""),
                            cli_text(row, "override_until", ""), cli_text(row, "stated_limit", ""));
        }
    }
}

/* Scripts read the full table, so only a terminal gets the brief one. */
static bool budget_is_brief(const struct cli *cli)
{
    const char *format = cli_opt(cli, OPT_OUTPUT);

    return (format == NULL || strcmp(format, "table") == 0) && isatty(STDOUT_FILENO);
}

static void budget_show_brief(yyjson_val *rows)
{
    struct buf out;

    buf_init(&out, OUTPUT_BYTES_MAX);
    cmd_budget_brief(&out, rows, clock_wall_ms(clock_system()));
    output_flush(&out);
    buf_deinit(&out);
}

/* A request that was pasted into the terminal together with this command may not be reported yet,
 * and "$0.00" would then look as if the budget did not count it. */
static int budget_await_report(struct cli *cli)
{
    yyjson_doc *doc = NULL;
    struct buf path;
    int rc;

    budget_path(&path, cli->args.words[0], "status");
    rc = path.full ? cli_fail(CLI_USAGE, "the name is too long") : cli_get(cli, path.p, &doc);
    if (rc == CLI_OK && strcmp(cli_text(yyjson_doc_get_root(doc), "spent", ""), "0") == 0) {
        (void)poll(NULL, 0, BUDGET_REPORT_MS);
    }
    yyjson_doc_free(doc);
    buf_deinit(&path);
    return rc;
}

static void budget_show(struct cli *cli, yyjson_val *rows, bool one)
{
    yyjson_val *nodes = yyjson_obj_get(yyjson_arr_get_first(rows), "nodes");

    if (budget_is_brief(cli)) {
        budget_show_brief(rows);
        return;
    }
    if (one && cli->args.output != OUTPUT_TABLE) {
        output_print(cli->args.output, yyjson_arr_get_first(rows));
        return;
    }
    cli_show(cli, rows, budget_columns, ARRAY_LEN(budget_columns));
    if (cli->args.output == OUTPUT_TABLE) {
        budget_show_overrides(rows);
    }
    if (one && yyjson_arr_size(nodes)) {
        terminal_printf("\n");
        cli_show(cli, nodes, budget_node_columns, ARRAY_LEN(budget_node_columns));
    }
}

/* @clear: the screen, once there is something new to show on it. */
static int budget_status_once(struct cli *cli, bool clear)
{
    bool one = cli->args.n_words == 1;
    yyjson_doc *doc = NULL;
    struct errmsg err = {0};
    struct buf text;
    struct jsonw w;
    int rc;

    buf_init(&text, OUTPUT_BYTES_MAX);
    jsonw_init(&w, &text);
    jsonw_arr(&w);
    rc = one ? budget_add_status(cli, cli->args.words[0], &w) : budget_add_all(cli, &w);
    jsonw_arr_end(&w);
    if (rc == CLI_OK && json_parse_raw_numbers(buf_slice(&text), &doc, &err) != 0) {
        rc = cli_fail(CLI_REFUSED, "the budget status is not valid JSON: %s", err.text);
    }
    if (rc == CLI_OK) {
        if (clear) {
            terminal_control(stdout, "\033[H\033[2J");
        }
        budget_show(cli, yyjson_doc_get_root(doc), one);
    }
    yyjson_doc_free(doc);
    buf_deinit(&text);
    return rc;
}

int cmd_budget_status(struct cli *cli)
{
    bool watch = cli_opt(cli, OPT_WATCH);
    bool clear = watch && cli->args.output == OUTPUT_TABLE && isatty(STDOUT_FILENO);
    int rc = !watch && cli->args.n_words == 1 && budget_is_brief(cli) ? budget_await_report(cli)
                                                                      : CLI_OK;

    rc = rc != CLI_OK ? rc : budget_status_once(cli, clear);
    /* Until Ctrl-C, or until the reader of the pipe has gone. A node that is down for a while is
     * waited for; a refusal ends the watch. */
    while (watch && (rc == CLI_OK || rc == CLI_UNREACHABLE) && !ferror(stdout)) {
        (void)poll(NULL, 0, BUDGET_WATCH_MS);
        rc = budget_status_once(cli, clear);
    }
    return rc;
}
