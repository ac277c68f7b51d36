/* cluster settle, and the part of cluster remove --lost that concerns money. */
#include "client/cmd/billing/cmd_settle.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "client/cmd/cmd.h"
#include "client/terminal.h"

static const struct table_column settle_columns[] = {
    {"budget", "BUDGET", false}, {"prepaid", "PREPAID", false}, {"leases", "LEASES", true},
    {"unit", "UNIT", false},     {"held", "HELD", true},        {"spent", "COUNTS AS SPENT", true},
    {"freed", "FREED", true},
};

/* A lease looks idle until the node reports its use, which a lost node may never have done. */
static void settle_warn_of_freed(yyjson_val *budgets, const char *name)
{
    bool frees = false, could_count = false;
    yyjson_val *row;
    size_t i, n;

    yyjson_arr_foreach(budgets, i, n, row)
    {
        if (strcmp(cli_text(row, "freed", "0"), "0") != 0) {
            frees = true;
            could_count = could_count || !yyjson_is_true(yyjson_obj_get(row, "prepaid"));
        }
    }
    if (frees) {
        (void)fflush(stdout);
        (void)cli_fail(
            CLI_OK, "warning: %s's last, unreported requests on freed leases are not counted%s",
            name,
            could_count ? "; --spent all counts every lease as spent, except prepaid ones" : "");
    }
}

int cmd_settle_preview(struct cli *cli, const char *name, bool with_open)
{
    const char *spent = cli_opt(cli, OPT_SPENT), *reason = cli_opt(cli, OPT_REASON);
    yyjson_val *items, *budgets, *doc = NULL;
    const char *path;
    int rc;

    if (name[0] == 0 || (reason != NULL && reason[0] == 0)) {
        return cli_fail(CLI_USAGE, "the node's name and --reason cannot be empty");
    }
    path = cli_path(cli, "/admin/v1/status/presumed?open=%s&node=%s&spent=%s",
                    with_open ? "true" : "false", name, spent != NULL ? spent : "active");
    rc = cli_get(cli, path, &doc);
    items = yyjson_obj_get(doc, "items");
    budgets = yyjson_obj_get(yyjson_arr_get_first(items), "budgets");
    if (rc == CLI_OK && budgets == NULL) {
        terminal_printf("nothing is presumed of %s\n", name);
    } else if (rc == CLI_OK) {
        cli_show(cli, budgets, settle_columns, ARRAY_LEN(settle_columns));
        settle_warn_of_freed(budgets, name);
    }
    if (rc == CLI_OK && budgets != NULL && !cli_opt(cli, OPT_DRY_RUN) && !terminal_confirm()) {
        rc = cli_fail(CLI_REFUSED, "nothing was changed");
    }
    return rc;
}

int cmd_settle_node(struct cli *cli, const char *name)
{
    const char *spent = cli_opt(cli, OPT_SPENT), *reason = cli_opt(cli, OPT_REASON);
    struct buf *body = owned_buf(cli, CLI_PATH_BYTES_MAX);
    struct jsonw w;
    int rc;

    jsonw_init_obj(&w, body);
    jsonw_kstr(&w, "name", name);
    jsonw_kstr(&w, "spent", spent != NULL ? spent : "active");
    jsonw_kstr(&w, "reason", reason != NULL ? reason : "node lost");
    jsonw_obj_end(&w);
    rc = body->full ? cli_fail(CLI_USAGE, "the reason is too long")
                    : cli_call(cli, "POST", "/admin/v1/cluster/settle", body, NULL);
    if (rc == CLI_OK) {
        terminal_printf("%s is settled\n", name);
    }
    return rc;
}

int cmd_cluster_settle(struct cli *cli)
{
    const char *name = cli->args.words[0];
    const int rc = cmd_settle_preview(cli, name, false);

    return rc != CLI_OK || cli_opt(cli, OPT_DRY_RUN) ? rc : cmd_settle_node(cli, name);
}
