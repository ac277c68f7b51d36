/* cluster set-time: sets the cluster's time by the servers' clocks. */
#include <stdio.h>

#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

int cmd_cluster_set_time(struct cli *cli)
{
    yyjson_doc *doc = NULL;
    yyjson_val *result;
    struct buf body;
    int rc;

    buf_init(&body, 16);
    buf_add_str(&body, "{}");
    rc = cli_call(cli, "POST", "/admin/v1/cluster/set-time", &body, &doc);
    buf_deinit(&body);
    result = yyjson_doc_get_root(doc);
    if (rc == CLI_OK && cli->args.output == OUTPUT_TABLE) {
        terminal_printf("the cluster's time was %s, and is now %s\n",
                        cli_text(result, "before", "?"), cli_text(result, "after", "?"));
    } else if (rc == CLI_OK) {
        output_print(cli->args.output, result);
    }
    yyjson_doc_free(doc);
    return rc;
}
