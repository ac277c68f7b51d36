/* cluster hold and cluster finalize: whether an upgrade can still be rolled back. */
#include <stdio.h>

#include "base/jsonw.h"
#include "base/levels.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

static int upgrade_post(struct cli *cli, const char *path, const char *json, yyjson_doc **ret)
{
    struct buf body;
    int rc;

    buf_init(&body, CLI_PATH_BYTES_MAX);
    buf_add_str(&body, json);
    rc = cli_call(cli, "POST", path, &body, ret);
    buf_deinit(&body);
    return rc;
}

static void upgrade_print(struct cli *cli, unsigned level, bool is_held)
{
    yyjson_doc *doc;
    struct buf json;
    struct jsonw w;

    if (cli->args.output == OUTPUT_TABLE) {
        terminal_printf(
            is_held ? "the feature level is held at %u until 'quoratectl cluster finalize'\n"
                    : "the cluster is at feature level %u, without a hold\n",
            level);
        return;
    }
    buf_init(&json, 96);
    jsonw_init_obj(&w, &json);
    jsonw_ku64(&w, "feature_level", level);
    jsonw_key(&w, "feature_level_hold");
    if (is_held) {
        jsonw_u64(&w, level);
    } else {
        jsonw_null(&w);
    }
    jsonw_obj_end(&w);
    doc = yyjson_read(json.p, json.n, 0);
    buf_deinit(&json);
    output_print(cli->args.output, yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
}

/* Reads `feature_level` from a response, and frees it. Numbers arrive as raw text. */
static unsigned upgrade_take_level(yyjson_doc *doc)
{
    uint64_t level = 0;

    (void)scan_u64(slice_str(cli_text(yyjson_doc_get_root(doc), "feature_level", "")), UINT32_MAX,
                   &level);
    yyjson_doc_free(doc);
    return (unsigned)level;
}

int cmd_cluster_hold(struct cli *cli)
{
    yyjson_doc *doc = NULL;
    int rc = cli_get(cli, "/admin/v1/cluster", &doc);
    unsigned level = upgrade_take_level(doc);

    if (rc == CLI_OK && level < LEVEL_SERVED) {
        return cli_fail(CLI_REFUSED,
                        "the cluster is at feature level %u, and this version rolls only from "
                        "level %d on. First upgrade to 0.3.0 and finalize, or stop all nodes for "
                        "the upgrade",
                        level, LEVEL_SERVED);
    }
    doc = NULL;
    rc = rc ? rc : upgrade_post(cli, "/admin/v1/cluster/hold", "{}", &doc);
    level = upgrade_take_level(doc);
    if (rc == CLI_OK) {
        upgrade_print(cli, level, true);
    }
    return rc;
}

int cmd_cluster_finalize(struct cli *cli)
{
    yyjson_doc *doc = NULL;
    int rc = upgrade_post(cli, "/admin/v1/cluster/finalize", "{}", &doc);
    unsigned level = upgrade_take_level(doc);

    if (rc == CLI_OK) {
        upgrade_print(cli, level, false);
    }
    return rc;
}
