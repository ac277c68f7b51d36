/* limit status. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

/* How many values of `each` a terminal shows: in the list of all limits, and of a named one. */
#define LIMIT_VALUES_OF_EACH 5
#define LIMIT_VALUES_OF_ONE  20

static const struct table_column limit_columns[] = {
    {"name", "NAME", false},  {"of", "OF", false},    {"rate", "RATE", false},
    {"limit", "LIMIT", true}, {"held", "HELD", true}, {"free", "FREE", true},
};
static const struct table_column limit_node_columns[] = {
    {"node", "NODE", false},  {"incarnation", "INCARNATION", true}, {"held", "HELD", true},
    {"floor", "FLOOR", true}, {"closing", "CLOSING", false},
};
static const struct table_column limit_share_columns[] = {
    {"name", "SHARE", false},           {"priority", "PRIORITY", true},
    {"guaranteed", "GUARANTEED", true}, {"used", "USED", true},
    {"borrowed", "BORROWED", true},     {"waiting", "WAITING", true},
    {"spilled", "SPILLED", true},       {"rejected", "REJECTED", true},
};

static void limit_show_shares(struct cli *cli, yyjson_val *item)
{
    yyjson_val *shares = yyjson_obj_get(item, "shares"), *node;
    size_t i, n;

    if (shares == NULL) {
        return;
    }
    terminal_printf("\nShares of %s %s, %s%s\n", cli_text(item, "of", ""),
                    cli_text(item, "name", ""), cli_text(item, "rate", ""),
                    yyjson_is_true(yyjson_obj_get(item, "queues"))
                        ? ""
                        : " (no queue: requests wait at most a second)");
    cli_show(cli, shares, limit_share_columns, ARRAY_LEN(limit_share_columns));
    yyjson_arr_foreach(yyjson_obj_get(item, "missing_nodes"), i, n, node)
    {
        terminal_printf("Node %.*s did not respond, and is not included.\n",
                        SLICE_FMT(json_slice(node)));
    }
}

static void limit_show_nodes(struct cli *cli, yyjson_val *items)
{
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(items, i, n, item)
    {
        yyjson_val *nodes = yyjson_obj_get(item, "nodes");
        if (yyjson_arr_size(nodes) > 0) {
            terminal_printf("\n%s\n", cli_text(item, "rate", ""));
            cli_show(cli, nodes, limit_node_columns, ARRAY_LEN(limit_node_columns));
        }
    }
}

/* Shows the values that each summary of a limit with `each` lists, and below them its totals. */
static void limit_show_brief(struct cli *cli, yyjson_val *items)
{
    yyjson_mut_doc *flat = owned_mut_doc(cli);
    yyjson_mut_val *list = yyjson_mut_arr(flat);
    bool has_more = false;
    struct buf *notes = owned_buf(cli, OUTPUT_BYTES_MAX);
    yyjson_val *rows, *item;
    size_t i, n;

    yyjson_mut_doc_set_root(flat, list);
    yyjson_arr_foreach(items, i, n, item)
    {
        yyjson_val *values = yyjson_obj_get(item, "items");
        const size_t n_shown = yyjson_arr_size(values);

        for (size_t k = 0; k < (values != NULL ? n_shown : 1); k++) {
            yyjson_val *row = values != NULL ? yyjson_arr_get(values, k) : item;
            (void)yyjson_mut_arr_append(list, yyjson_val_mut_copy(flat, row));
        }
        if (strtoull(cli_text(item, "values", "0"), NULL, 10) > n_shown) {
            buf_printf(notes,
                       "%s, %s: %s values hold %s in all. The %zu that hold the most are shown.\n",
                       cli_text(item, "name", ""), cli_text(item, "rate", ""),
                       cli_text(item, "values", ""), cli_text(item, "held", ""), n_shown);
            has_more = true;
        }
    }
    rows = owned_doc(cli, yyjson_mut_doc_imut_copy(flat, NULL));
    cli_show(cli, rows, limit_columns, ARRAY_LEN(limit_columns));
    if (has_more) {
        terminal_printf(
            "\n%.*sFor others, run 'quoratectl limit status NAME/VALUE', or 'quoratectl "
            "limit status --all'.\n",
            SLICE_FMT(buf_slice(notes)));
    }
}

static bool limit_has_each(struct cli *cli, const char *name)
{
    yyjson_val *limit = NULL;

    (void)cli_peek(cli, cli_path(cli, "/admin/v1/limits/%s", name), &limit);
    return yyjson_is_str(table_at(limit, "spec.each"));
}

/* A value of `each` has a status only while something of it counts. */
static int limit_fail_missing(struct cli *cli, const char *name)
{
    const char *slash = strchr(name, '/');
    char limit[NAME_BYTES_MAX + 1];

    (void)snprintf(limit, sizeof limit, "%.*s", (int)strcspn(name, "/"), name);
    if (slash != NULL && slash[1] != 0 && limit_has_each(cli, limit)) {
        return cli_fail(CLI_REFUSED,
                        "nothing of %s counts against the limit %s now; 'quoratectl limit status "
                        "%s' lists the values in use",
                        slash + 1, limit, limit);
    }
    return cli_fail(
        CLI_REFUSED,
        "no limit or rate-limited provider is named %s; 'quoratectl limit status' lists them",
        name);
}

int cmd_limit_status(struct cli *cli)
{
    const bool one = cli->args.n_words == 1, folds = cli_is_brief(cli) && !cli_opt(cli, OPT_ALL);
    yyjson_val *doc = NULL, *items = NULL;
    const char *path;
    int rc;

    if (one && cli_opt(cli, OPT_ALL)) {
        return cli_fail(CLI_USAGE, "--all lists all limits, and takes no name");
    }
    path = cli_path(cli, "/admin/v1/status/limits?limit=%d", CLI_PAGE);
    if (folds) {
        path = cli_path(cli, "/admin/v1/status/limits?limit=%d&each=true&values=%d", CLI_PAGE,
                        one ? LIMIT_VALUES_OF_ONE : LIMIT_VALUES_OF_EACH);
    }
    path = cli_param(cli, path, "name", one ? cli->args.words[0] : NULL);
    rc = cli_pages(cli, path, &doc, &items);
    if (rc == CLI_OK && one && yyjson_arr_size(items) == 0) {
        rc = limit_fail_missing(cli, cli->args.words[0]);
    }
    if (rc == CLI_OK) {
        if (folds) {
            limit_show_brief(cli, items);
        } else {
            cli_show(cli, items, limit_columns, ARRAY_LEN(limit_columns));
        }
        if (one && cli->args.output == OUTPUT_TABLE) {
            limit_show_nodes(cli, items);
        }
    }
    if (rc == CLI_OK && cli->args.output == OUTPUT_TABLE) {
        yyjson_val *item;
        size_t i, n;
        yyjson_arr_foreach(items, i, n, item)
        {
            limit_show_shares(cli, item);
        }
    }
    if (items != NULL) {
        cmd_coverage_notes(cli, "limit");
    }
    return rc;
}
