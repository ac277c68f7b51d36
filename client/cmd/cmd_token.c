/* The token create, list and delete commands for named admin tokens. A secret is printed once and
 * never stored. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

#define TOKEN_BODY_BYTES_MAX 4096

int cmd_token_create(struct cli *cli)
{
    static const struct table_column facts[] = {{"name", "name", false},
                                                {"role", "role", false},
                                                {"expires", "expires", false},
                                                {"secret", "secret", false}};
    yyjson_doc *doc = NULL;
    struct buf body, out;
    struct jsonw w;
    int rc;

    buf_init(&body, TOKEN_BODY_BYTES_MAX);
    jsonw_init(&w, &body);
    jsonw_obj(&w);
    jsonw_kstr(&w, "name", cli->args.words[0]);
    if (cli_opt(cli, OPT_ROLE)) {
        jsonw_kstr(&w, "role", cli_opt(cli, OPT_ROLE));
    }
    if (cli_opt(cli, OPT_TEAM)) {
        jsonw_kstr(&w, "team", cli_opt(cli, OPT_TEAM));
    }
    if (cli_opt(cli, OPT_EXPIRES)) {
        jsonw_kstr(&w, "expires", cli_opt(cli, OPT_EXPIRES));
    }
    jsonw_obj_end(&w);
    rc = cli_call(cli, "POST", "/admin/v1/tokens", &body, &doc);
    if (rc == CLI_OK && cli->args.output != OUTPUT_TABLE) {
        output_print(cli->args.output, yyjson_doc_get_root(doc));
    } else if (rc == CLI_OK) {
        buf_init(&out, OUTPUT_BYTES_MAX);
        table_add_facts(&out, facts, ARRAY_LEN(facts), yyjson_doc_get_root(doc));
        output_flush(&out);
        buf_deinit(&out);
        terminal_eprintf(
            "Save the secret now, in a file for --token-file: it will not be shown again.\n");
    }
    yyjson_doc_free(doc);
    buf_deinit(&body);
    return rc;
}

int cmd_token_list(struct cli *cli)
{
    static const struct table_column columns[] = {{"name", "NAME", false},
                                                  {"role", "ROLE", false},
                                                  {"created", "CREATED", false},
                                                  {"expires", "EXPIRES", false},
                                                  {"team", "TEAM", false}};
    yyjson_doc *doc = NULL;
    int rc = cli_get(cli, "/admin/v1/tokens", &doc);

    if (rc == CLI_OK) {
        cli_show(cli, yyjson_obj_get(yyjson_doc_get_root(doc), "items"), columns,
                 ARRAY_LEN(columns));
    }
    yyjson_doc_free(doc);
    return rc;
}

static int token_delete_at(struct cli *cli, const char *collection, yyjson_doc **ret)
{
    struct buf path;
    int rc;

    buf_init(&path, CLI_PATH_BYTES_MAX);
    buf_add_str(&path, collection);
    http_add_segment(&path, cli->args.words[0]);
    buf_add_u8(&path, 0);
    rc = path.full ? cli_fail(CLI_USAGE, "the name is too long")
                   : cli_call(cli, "DELETE", path.p, NULL, ret);
    buf_deinit(&path);
    return rc;
}

/* Revoking a person deletes the token of that name too. Older nodes know only addresses. */
int cmd_token_delete(struct cli *cli)
{
    const char *name = cli->args.words[0];
    const bool is_address = strchr(name, '@') != NULL;
    yyjson_doc *doc = NULL;
    yyjson_val *key;
    size_t i, n;
    int rc;

    cli->probes = !is_address;
    rc = token_delete_at(cli, "/admin/v1/logins", &doc);
    cli->probes = false;
    if (rc == CLI_OK) {
        terminal_printf("%s: logged out\n", name);
    } else if (!is_address && (rc == CLI_NO_MATCH || rc == CLI_REFUSED)) {
        rc = token_delete_at(cli, "/admin/v1/tokens", &doc);
        if (rc == CLI_OK) {
            terminal_printf("token %s: deleted\n", name);
        }
    }
    yyjson_arr_foreach(yyjson_obj_get(yyjson_doc_get_root(doc), "issued_keys"), i, n, key)
    {
        (void)cli_fail(CLI_OK,
                       "warning: the key %s was issued to this user, and stays valid until "
                       "`quoratectl key revoke %s`",
                       yyjson_get_str(key), yyjson_get_str(key));
    }
    yyjson_doc_free(doc);
    return rc;
}
