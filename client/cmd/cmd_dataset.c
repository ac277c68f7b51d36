/* The dataset import and dataset export commands. The node reads and writes the files. */
#include <stdio.h>
#include <string.h>

#include "client/cmd/cmd.h"
#include "client/output.h"

static void dataset_begin_path(struct buf *path, const struct cli *cli, const char *action)
{
    buf_init(path, CLI_PATH_BYTES_MAX);
    buf_add_str(path, "/admin/v1/datasets");
    http_add_segment(path, cli->args.words[0]);
    buf_add_str(path, action);
}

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

static void dataset_report(const struct cli *cli, yyjson_val *result)
{
    struct buf out;

    cli_warn(result);
    buf_init(&out, OUTPUT_BYTES_MAX);
    if (cli->args.output == OUTPUT_TABLE) {
        dataset_add_columns(&out, result, "input");
        dataset_add_columns(&out, result, "expected");
        dataset_add_columns(&out, result, "metadata");
        buf_printf(&out, "%s added, %s updated, %s unchanged", cli_text(result, "added", "0"),
                   cli_text(result, "updated", "0"), cli_text(result, "unchanged", "0"));
    } else {
        cli_add_json(&out, result);
    }
    buf_add_u8(&out, '\n');
    output_flush(&out);
    buf_deinit(&out);
}

int cmd_dataset_import(struct cli *cli)
{
    const char *input = cli_opt(cli, OPT_INPUT), *expected = cli_opt(cli, OPT_EXPECTED);
    yyjson_doc *doc = NULL;
    struct buf path, file;
    int rc = cli_read_file(cli->args.words[1], CLI_FILE_BYTES_MAX, &file);

    dataset_begin_path(&path, cli, "/import?input=");
    http_add_query(&path, input != NULL ? input : "");
    buf_add_str(&path, "&expected=");
    http_add_query(&path, expected != NULL ? expected : "");
    buf_add_u8(&path, 0);
    if (rc == CLI_OK && file.n == 0) {
        rc = cli_fail(CLI_REFUSED, "%s: the file is empty", cli->args.words[1]);
    } else if (rc == CLI_OK) {
        rc = path.full ? cli_fail(CLI_USAGE, "the arguments are too long")
                       : cli_call(cli, "POST", path.p, &file, &doc);
    }
    if (rc == CLI_OK) {
        dataset_report(cli, yyjson_doc_get_root(doc));
    }
    yyjson_doc_free(doc);
    buf_deinit(&path);
    buf_deinit(&file);
    return rc;
}

int cmd_dataset_export(struct cli *cli)
{
    struct http_call call = {.method = "GET"};
    struct errmsg err = {{0}};
    struct buf path;
    int rc;

    if (cli->args.output == OUTPUT_YAML) {
        return cli_fail(CLI_USAGE, "dataset export prints JSON Lines, or CSV with -o csv");
    }
    dataset_begin_path(&path, cli, "/export?format=");
    buf_add_str(&path, cli->args.output == OUTPUT_CSV ? "csv" : "jsonl");
    buf_add_u8(&path, 0);
    if (path.full) {
        buf_deinit(&path);
        return cli_fail(CLI_USAGE, "the arguments are too long");
    }
    call.path = path.p;
    rc = http_call(&cli->http, &call, &err);
    if (rc != 0) {
        rc = cli_fail_err(rc, &err);
    } else if (call.status != 200) {
        rc = cli_fail_reply(cli, &call);
    } else {
        output_flush(&call.reply);
    }
    http_call_deinit(&call);
    buf_deinit(&path);
    return rc;
}
