/* The guardrail test command. */
#include <stdio.h>

#include "base/check.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

#define GUARDRAIL_TEXT_BYTES_MAX (1u << 20)

/* Shows the lines of @text, with other control characters as '?'. */
static void guardrail_print_text(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        unsigned char c = (unsigned char)text.p[i];
        terminal_printf("%c", (c < ' ' && c != '\n' && c != '\t') || c == 0x7f ? '?' : c);
    }
    terminal_printf("\n");
}

static void guardrail_print_tags(yyjson_val *tags)
{
    yyjson_val *name, *value;
    size_t i, n;

    yyjson_obj_foreach(tags, i, n, name, value)
    {
        terminal_printf("tag.%.*s: ", SLICE_FMT(json_slice(name)));
        guardrail_print_text(json_slice(value));
    }
}

static int guardrail_show(struct cli *cli, yyjson_val *root)
{
    static const struct table_column columns[] = {{"check", "CHECK", false},
                                                  {"found", "FOUND", false},
                                                  {"count", "COUNT", true},
                                                  {"action", "ACTION", false}};
    yyjson_val *findings = yyjson_obj_get(root, "findings");
    const char *result = cli_text(root, "result", "failed");

    cli_warn(root);
    if (cli->args.output == OUTPUT_JSON || cli->args.output == OUTPUT_YAML) {
        output_print(cli->args.output, root);
    } else {
        if (yyjson_arr_size(findings) > 0) {
            cli_show(cli, findings, columns, ARRAY_LEN(columns));
        }
        terminal_printf("result: %s\n", result);
        guardrail_print_tags(yyjson_obj_get(root, "tags"));
        if (strcmp(result, "redacted") == 0) {
            guardrail_print_text(json_slice(yyjson_obj_get(root, "text")));
        }
    }
    return yyjson_obj_get(root, "text") != NULL ? CLI_OK : CLI_REFUSED;
}

int cmd_guardrail_test(struct cli *cli)
{
    const char *file = cli_opt(cli, OPT_FILE);
    const char *path;
    struct buf *text = owned_buf(cli, GUARDRAIL_TEXT_BYTES_MAX);
    struct buf *body = owned_buf(cli, CLI_FILE_BYTES_MAX);
    yyjson_val *doc = NULL;
    struct jsonw w;
    int rc = CLI_OK;

    if (file != NULL && cli->args.n_words > 1) {
        return cli_fail(CLI_USAGE, "give TEXT or -f FILE, not both");
    }
    if (cli->args.n_words > 1) {
        buf_add_str(text, cli->args.words[1]);
    } else {
        rc = cli_read_file(file != NULL ? file : "-", GUARDRAIL_TEXT_BYTES_MAX, text);
    }
    path = cli_path(cli, "/admin/v1/guardrails/%s/test", cli->args.words[0]);
    jsonw_init(&w, body);
    jsonw_obj(&w);
    jsonw_kslice(&w, "text", buf_slice(text));
    jsonw_kstr(&w, "role", cli_opt(cli, OPT_ROLE) != NULL ? cli_opt(cli, OPT_ROLE) : "user");
    if (cli_opt(cli, OPT_KEY) != NULL) {
        jsonw_kstr(&w, "key", cli_opt(cli, OPT_KEY));
    }
    jsonw_obj_end(&w);
    if (rc == CLI_OK) {
        rc = path == NULL || text->full ? cli_fail(CLI_USAGE, "the arguments are too long")
                                        : cli_call(cli, "POST", path, body, &doc);
    }
    return rc == CLI_OK ? guardrail_show(cli, doc) : rc;
}
