/* cluster set-time: sets the cluster's time by the servers' clocks. */
#include <stdio.h>

#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

int cmd_cluster_set_time(struct cli *cli)
{
    yyjson_val *result = NULL;
    int rc = cli_post(cli, "/admin/v1/cluster/set-time", "{}", &result);

    if (rc == CLI_OK && cli->args.output == OUTPUT_TABLE) {
        terminal_printf("the cluster's time was %s, and is now %s\n",
                        cli_text(result, "before", "?"), cli_text(result, "after", "?"));
    } else if (rc == CLI_OK) {
        output_print(cli->args.output, result);
    }
    return rc;
}
