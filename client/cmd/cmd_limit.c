/* limit status. */
#include <stdio.h>

#include "base/check.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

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

int cmd_limit_status(struct cli *cli)
{
    bool one = cli->args.n_words == 1;
    yyjson_doc *doc = NULL;
    yyjson_val *items = NULL;
    struct buf path;
    int rc;

    buf_init(&path, CLI_PATH_BYTES_MAX);
    buf_add_str(&path, "/admin/v1/status/limits");
    if (one) {
        buf_add_str(&path, "?name=");
        http_add_query(&path, cli->args.words[0]);
    }
    buf_add_u8(&path, 0);
    rc = path.full ? cli_fail(CLI_USAGE, "the name is too long")
                   : cli_list(cli, path.p, &doc, &items);
    if (rc == CLI_OK && one && yyjson_arr_size(items) == 0) {
        rc = cli_fail(
            CLI_REFUSED,
            "no limit or rate-limited provider is named %s; 'quoratectl limit status' lists them",
            cli->args.words[0]);
    }
    if (rc == CLI_OK) {
        cli_show(cli, items, limit_columns, ARRAY_LEN(limit_columns));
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
    yyjson_doc_free(doc);
    buf_deinit(&path);
    return rc;
}
