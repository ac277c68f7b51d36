/* margin list and margin reset: what the cluster reserves in addition after an overrun. */
#include <stdio.h>

#include "base/check.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

static const struct table_column margin_columns[] = {
    {"provider", "PROVIDER", false},
    {"model", "MODEL", false},
    {"margin.usd", "USD", true},
    {"margin.tokens", "TOKENS", true},
    {"margin.input_tokens", "INPUT", true},
    {"margin.output_tokens", "OUTPUT", true},
    {"key", "KEY", false},
    {"expires_at", "EXPIRES", false},
};

int cmd_margin_list(struct cli *cli)
{
    yyjson_doc *doc = NULL;
    yyjson_val *items;
    const int rc = cli_list(cli, "/admin/v1/margins", &doc, &items);

    if (rc == CLI_OK) {
        cli_show(cli, items, margin_columns, ARRAY_LEN(margin_columns));
    }
    yyjson_doc_free(doc);
    return rc;
}

int cmd_margin_reset(struct cli *cli)
{
    yyjson_doc *doc = NULL;
    struct buf path;
    int rc;

    buf_init(&path, CLI_PATH_BYTES_MAX);
    buf_add_str(&path, "/admin/v1/margins?name=");
    http_add_query(&path, cli->args.words[0]);
    buf_add_u8(&path, 0);
    rc = path.full ? cli_fail(CLI_USAGE, "the name is too long")
                   : cli_call(cli, "DELETE", path.p, NULL, &doc);
    if (rc == CLI_OK) {
        terminal_printf("margin of %s: reset\n", cli->args.words[0]);
    }
    yyjson_doc_free(doc);
    buf_deinit(&path);
    return rc;
}
