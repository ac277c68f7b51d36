/* The import litellm command prints a cluster file on stdout, and notes about differences on
 * stderr. It contacts no node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/litellm/litellm.h"
#include "base/spec/spec.h"
#include "base/yaml.h"
#include "client/cli.h"
#include "client/import/cmd_import.h"
#include "client/output.h"
#include "client/terminal.h"

#define IMPORT_DUMP_BYTES_MAX  (256u << 20)
#define IMPORT_NOTES_BYTES_MAX (1u << 20)

/* A yaml_doc_cb that keeps the first document. */
static int import_on_doc(void *arg, struct slice json, unsigned line, struct errmsg *err)
{
    struct buf *config = arg;

    (void)line;
    (void)err;
    if (config->n == 0) {
        buf_add_slice(config, json);
    }
    return 0;
}

static int import_read_config(struct cli *cli, const char *name, struct buf *ret_json)
{
    struct errmsg err = {{0}};
    struct buf *text = owned_buf(cli, CLI_FILE_BYTES_MAX);
    int rc = cli_read_file(name, CLI_FILE_BYTES_MAX, text);

    if (rc == CLI_OK &&
        yaml_to_json_expanded(buf_slice(text), import_on_doc, ret_json, &err) != 0) {
        rc = cli_fail(CLI_REFUSED, "%s: %s", name, err.text);
    }
    if (rc == CLI_OK && ret_json->n == 0) {
        rc = cli_fail(CLI_REFUSED, "%s is empty; name LiteLLM's config.yaml", name);
    }
    return rc;
}

static void import_print(struct cli *cli, struct slice resources, const struct buf *notes)
{
    yyjson_doc *doc = NULL;
    yyjson_val *item;
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);
    size_t i, n;

    if (json_parse_loose_raw(resources, &doc) == 0) {
        yyjson_val *all = owned_doc(cli, doc);
        yyjson_arr_foreach(all, i, n, item)
        {
            output_add_resource(out, item);
        }
    }
    output_flush(out);
    if (notes->n > 0) {
        terminal_eprintf("Review these notes before you apply the file:\n");
        for (struct slice rest = buf_slice(notes); rest.n > 0;) {
            size_t end = slice_find(rest, '\n');
            terminal_eprintf("  %.*s\n", (int)end, rest.p);
            rest = slice_of(rest.p + end + 1, rest.n - end - 1);
        }
    }
}

int cmd_import_litellm(struct cli *cli)
{
    struct errmsg err = {{0}};
    struct buf *config = owned_buf(cli, CLI_FILE_BYTES_MAX);
    struct buf *resources = owned_buf(cli, OUTPUT_BYTES_MAX);
    struct buf *notes = owned_buf(cli, IMPORT_NOTES_BYTES_MAX);
    struct buf *dump = owned_buf(cli, IMPORT_DUMP_BYTES_MAX);
    int rc;

    rc = import_read_config(cli, cli->args.words[0], config);
    if (rc == CLI_OK && cli_opt(cli, OPT_DB) != NULL) {
        rc = cli_read_file(cli_opt(cli, OPT_DB), IMPORT_DUMP_BYTES_MAX, dump);
        if (rc == CLI_OK && dump->n == 0) {
            rc = cli_fail(CLI_REFUSED, "%s is empty; check that pg_dump succeeded",
                          cli_opt(cli, OPT_DB));
        }
    }
    if (rc == CLI_OK) {
        const struct litellm_source from = {.config = buf_slice(config),
                                            .dump = buf_slice(dump),
                                            .now_ms = clock_wall_ms(clock_system()),
                                            .variable = getenv};
        if (litellm_read(&from, resources, notes, &err) != 0) {
            rc = cli_fail(CLI_REFUSED, "%s: %s", cli->args.words[0], err.text);
        } else {
            import_print(cli, buf_slice(resources), notes);
        }
    }
    return rc;
}
