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
    yyjson_val *doc = NULL, *items;
    const int rc = cli_list(cli, "/admin/v1/margins", &doc, &items);

    if (rc == CLI_OK) {
        cli_show(cli, items, margin_columns, ARRAY_LEN(margin_columns));
    }
    return rc;
}

int cmd_margin_reset(struct cli *cli)
{
    const char *path = cli_path(cli, "/admin/v1/margins?name=%s", cli->args.words[0]);
    int rc = cli_call(cli, "DELETE", path, NULL, NULL);

    if (rc == CLI_OK) {
        terminal_printf("margin of %s: reset\n", cli->args.words[0]);
    }
    return rc;
}
