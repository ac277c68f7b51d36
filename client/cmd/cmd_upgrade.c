/* cluster hold and cluster finalize: whether an upgrade can still be rolled back. */
#include <stdio.h>
#include <string.h>

#include "base/jsonw.h"
#include "base/levels.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

static void upgrade_print(struct cli *cli, unsigned level, bool is_held)
{
    yyjson_val *doc;
    struct buf *json = owned_buf(cli, 96);
    struct jsonw w;

    if (cli->args.output == OUTPUT_TABLE) {
        terminal_printf(
            is_held ? "the feature level is held at %u until 'quoratectl cluster finalize'\n"
                    : "the cluster is at feature level %u, without a hold\n",
            level);
        return;
    }
    jsonw_init_obj(&w, json);
    jsonw_ku64(&w, "feature_level", level);
    jsonw_key(&w, "feature_level_hold");
    if (is_held) {
        jsonw_u64(&w, level);
    } else {
        jsonw_null(&w);
    }
    jsonw_obj_end(&w);
    doc = owned_doc(cli, yyjson_read(json->p, json->n, 0));
    output_print(cli->args.output, doc);
}

/* Reads `feature_level` from a response. Numbers arrive as raw text. */
static unsigned upgrade_level(yyjson_val *doc)
{
    uint64_t level = 0;

    (void)scan_u64(slice_str(cli_text(doc, "feature_level", "")), UINT32_MAX, &level);
    return (unsigned)level;
}

int cmd_cluster_hold(struct cli *cli)
{
    yyjson_val *doc = NULL;
    int rc = cli_get(cli, "/admin/v1/cluster", &doc);
    unsigned level = upgrade_level(doc);

    if (rc == CLI_OK && level < LEVEL_SERVED) {
        return cli_fail(CLI_REFUSED,
                        "a rolling upgrade starts from 0.8.0, and the cluster is at feature level "
                        "%u. First upgrade to 0.8.0 and run 'quoratectl cluster finalize', or stop "
                        "all nodes for the upgrade",
                        level);
    }
    doc = NULL;
    rc = rc ? rc : cli_post(cli, "/admin/v1/cluster/hold", "{}", &doc);
    level = upgrade_level(doc);
    if (rc == CLI_OK) {
        upgrade_print(cli, level, true);
    }
    return rc;
}

int cmd_cluster_finalize(struct cli *cli)
{
    yyjson_val *doc = NULL;
    int rc = cli_post(cli, "/admin/v1/cluster/finalize", "{}", &doc);
    unsigned level = upgrade_level(doc);

    if (rc == CLI_OK) {
        upgrade_print(cli, level, false);
    }
    return rc;
}
