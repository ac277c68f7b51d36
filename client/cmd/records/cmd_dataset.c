/* The dataset import and dataset export commands. The node reads and writes the files. */
#include <stdio.h>
#include <string.h>

#include "client/cmd/cmd.h"
#include "client/output.h"

/* Prints a line such as "input: question, context", unless no column has that use. */
static void dataset_add_columns(struct buf *out, yyjson_val *result, const char *use)
{
    const size_t start = out->n;
    yyjson_val *column;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(result, "columns"), i, n, column)
    {
        if (strcmp(cli_text(column, "use", ""), use) == 0) {
            buf_printf(out, "%s%s", out->n == start ? use : "", out->n == start ? ": " : ", ");
            table_add_cell(out, yyjson_obj_get(column, "name"));
        }
    }
    buf_add_str(out, out->n > start ? "\n" : "");
}

static void dataset_report(struct cli *cli, yyjson_val *result)
{
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);

    cli_warn(result);
    if (cli->args.output == OUTPUT_TABLE) {
        dataset_add_columns(out, result, "input");
        dataset_add_columns(out, result, "expected");
        dataset_add_columns(out, result, "metadata");
        buf_printf(out, "%s added, %s updated, %s unchanged", cli_text(result, "added", "0"),
                   cli_text(result, "updated", "0"), cli_text(result, "unchanged", "0"));
    } else {
        cli_add_json(out, result);
    }
    buf_add_u8(out, '\n');
    output_flush(out);
}

int cmd_dataset_import(struct cli *cli)
{
    const char *input = cli_opt(cli, OPT_INPUT), *expected = cli_opt(cli, OPT_EXPECTED);
    yyjson_val *doc = NULL;
    const char *path =
        cli_path(cli, "/admin/v1/datasets/%s/import?input=%s&expected=%s", cli->args.words[0],
                 input != NULL ? input : "", expected != NULL ? expected : "");
    struct buf *file = owned_buf(cli, CLI_FILE_BYTES_MAX);
    int rc = cli_read_file(cli->args.words[1], CLI_FILE_BYTES_MAX, file);

    if (rc == CLI_OK && file->n == 0) {
        rc = cli_fail(CLI_REFUSED, "%s: the file is empty", cli->args.words[1]);
    } else if (rc == CLI_OK) {
        rc = path == NULL ? cli_fail(CLI_USAGE, "the arguments are too long")
                          : cli_call(cli, "POST", path, file, &doc);
    }
    if (rc == CLI_OK) {
        dataset_report(cli, doc);
    }
    return rc;
}

int cmd_dataset_export(struct cli *cli)
{
    const char *path;

    if (cli->args.output == OUTPUT_YAML) {
        return cli_fail(CLI_USAGE, "dataset export prints JSON Lines, or CSV with -o csv");
    }
    path = cli_path(cli, "/admin/v1/datasets/%s/export?format=%s", cli->args.words[0],
                    cli->args.output == OUTPUT_CSV ? "csv" : "jsonl");
    if (path == NULL) {
        return cli_fail(CLI_USAGE, "the arguments are too long");
    }
    return cli_download(cli, path);
}
