/* The commands mcp add, test, tools, approve, login, logins and logout. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/spec/spec.h"
#include "base/text/split.h"
#include "client/cmd/cmd.h"
#include "client/cmd/edit/draft.h"
#include "client/login/gateway.h"
#include "client/terminal.h"

#define MCP_BODY_BYTES_MAX (4u << 20)
#define DIGEST_SHOWN_CHARS 12

static int mcp_call(struct cli *cli, const char *method, const char *action, const struct buf *body,
                    yyjson_val **ret)
{
    const char *path = cli_path(cli, "/admin/v1/mcp_servers/%s/%s", cli->args.words[0], action);

    if (strcmp(action, "tools") == 0) {
        path = cmd_add_login_filter(cli, NULL, path);
    }
    return cli_call(cli, method, path, body, ret);
}

/* --- add --- */

static int mcp_write_server(struct cli *cli, struct buf *body)
{
    struct jsonw w;
    int rc = CLI_OK;

    jsonw_init_obj(&w, body);
    jsonw_kstr(&w, "url", cli->args.words[1]);
    if (cli_opt(cli, OPT_KEY_FILE)) {
        rc = cmd_write_key_file(&w, cli_opt(cli, OPT_KEY_FILE));
    } else if (cli_opt(cli, OPT_KEY_ENV)) {
        jsonw_key(&w, "api_key");
        cmd_write_key_variable(&w, cli_opt(cli, OPT_KEY_ENV));
    }
    if (cli_opt(cli, OPT_USER_OAUTH)) {
        jsonw_key(&w, "user_oauth");
        jsonw_raw(&w, SLICE("{}"));
    }
    if (cli_opt(cli, OPT_TOOLS)) {
        cmd_write_list(&w, "tools", cli_opt(cli, OPT_TOOLS));
    }
    jsonw_obj_end(&w);
    return rc;
}

int cmd_mcp_add(struct cli *cli)
{
    const char *name = cli->args.words[0];
    struct draft d;
    struct buf *body = owned_buf(cli, MCP_BODY_BYTES_MAX);
    int rc;

    if (cli_opt(cli, OPT_KEY_FILE) && cli_opt(cli, OPT_KEY_ENV)) {
        return cli_fail(CLI_USAGE, "use only one of --key-env and --key-file");
    }
    rc = draft_init(&d, cli, DRAFT_CREATE, KIND_MCP_SERVER, cli->args.n_words);
    rc = rc ? rc : cli_refuse_existing(cli, "mcp_server", name);
    rc = rc ? rc : mcp_write_server(cli, body);
    d.name = name;
    d.base = buf_slice(body);
    rc = rc ? rc
            : draft_write(&d, arena_printf(&d.changes.arena, ", served at /mcp and /mcp/%s", name));
    if (rc == CLI_OK) {
        terminal_eprintf("No key may use it until %s is in the tools of its team. To check the "
                         "connection, run: quoratectl mcp test %s\n",
                         name, name);
    }
    draft_deinit(&d);
    return rc;
}

/* --- test and tools --- */

int cmd_mcp_test(struct cli *cli)
{
    static const struct table_column columns[] = {{"good", "GOOD", false},
                                                  {"name", "SERVER", false},
                                                  {"revisions", "REVISIONS", false},
                                                  {"says", "IT SAYS", false}};
    yyjson_val *doc = NULL, *rows = NULL;
    struct buf *text = owned_buf(cli, MCP_BODY_BYTES_MAX);
    int rc;

    buf_add_str(text, "{}");
    rc = mcp_call(cli, "POST", "test", text, &doc);
    if (rc == CLI_OK) {
        struct jsonw w;
        buf_clear(text);
        jsonw_init(&w, text);
        jsonw_arr(&w);
        jsonw_val(&w, doc);
        jsonw_arr_end(&w);
        rows = owned_parse(cli, buf_slice(text));
        cli_show(cli, rows, columns, ARRAY_LEN(columns));
        rc = yyjson_is_true(yyjson_obj_get(doc, "good")) ? rc : CLI_REFUSED;
    }
    return rc;
}

int cmd_mcp_tools(struct cli *cli)
{
    static const struct table_column columns[] = {{"name", "TOOL", false},
                                                  {"allowed", "ALLOWED", false},
                                                  {"pin", "PIN", false},
                                                  {"price_usd", "USD", true},
                                                  {"digest", "DIGEST", false}};
    yyjson_val *doc = NULL, *items, *item;
    int rc = mcp_call(cli, "GET", "tools", NULL, &doc);
    size_t i, n;

    items = yyjson_obj_get(doc, "items");
    yyjson_arr_foreach(items, i, n, item)
    {
        yyjson_val *digest = yyjson_obj_get(item, "digest");
        if (cli->args.output == OUTPUT_TABLE && yyjson_get_len(digest) > DIGEST_SHOWN_CHARS) {
            (void)yyjson_set_strn(digest, yyjson_get_str(digest), DIGEST_SHOWN_CHARS);
        }
    }
    if (rc == CLI_OK) {
        cli_show(cli, items, columns, ARRAY_LEN(columns));
    }
    return rc;
}

/* --- approve --- */

/* @wanted is TOOL, or TOOL@DIGEST with at least the start of the digest. */
static bool mcp_is_wanted(yyjson_val *item, struct slice wanted)
{
    struct slice name = json_slice(yyjson_obj_get(item, "name"));

    return slice_eq(wanted, name) ||
           (wanted.n > name.n + 1 && slice_starts(wanted, name) && wanted.p[name.n] == '@' &&
            slice_starts(json_slice(yyjson_obj_get(item, "digest")),
                         slice_of(wanted.p + name.n + 1, wanted.n - name.n - 1)));
}

/* Writes the pins of the tools that @wanted selects, or of all if it is empty. Returns how many. */
static size_t mcp_write_pins(struct jsonw *w, yyjson_val *items, struct slice wanted)
{
    yyjson_val *item;
    size_t i, n, found = 0;

    yyjson_arr_foreach(items, i, n, item)
    {
        if (wanted.n > 0 ? mcp_is_wanted(item, wanted)
                         : yyjson_is_true(yyjson_obj_get(item, "allowed"))) {
            jsonw_key_slice(w, json_slice(yyjson_obj_get(item, "name")));
            jsonw_slice(w, json_slice(yyjson_obj_get(item, "digest")));
            found++;
        }
    }
    return found;
}

int cmd_mcp_approve(struct cli *cli)
{
    struct slice rest = slice_str(cli->args.n_words > 1 ? cli->args.words[1] : "");
    yyjson_val *list = NULL, *doc = NULL;
    int rc = mcp_call(cli, "GET", "tools", NULL, &list);
    yyjson_val *items = yyjson_obj_get(list, "items");
    size_t approved = 0;
    struct buf *body = owned_buf(cli, MCP_BODY_BYTES_MAX);
    struct jsonw w;

    jsonw_init(&w, body);
    jsonw_obj(&w);
    jsonw_key(&w, "tools");
    jsonw_obj(&w);
    if (cli->args.n_words == 1) {
        approved = mcp_write_pins(&w, items, SLICE(""));
    }
    while (rc == CLI_OK && rest.n > 0) {
        const struct slice tool = slice_trim(split_next(&rest, ','));
        if (tool.n == 0 || mcp_write_pins(&w, items, tool) == 0) {
            rc = cli_fail(CLI_REFUSED,
                          "the server has no tool '%.*s' now; see 'quoratectl mcp tools %s'",
                          SLICE_FMT(tool), cli->args.words[0]);
        }
        approved++;
    }
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    rc = rc ? rc : mcp_call(cli, "POST", "approve", body, &doc);
    if (rc == CLI_OK) {
        terminal_printf("mcp_server %s: pinned, %zu tool%s approved\n", cli->args.words[0],
                        approved, approved == 1 ? "" : "s");
    }
    return rc;
}

/* --- users' logins --- */

static const char *mcp_server_name(const struct cli *cli)
{
    return cli->args.n_words > 0 ? cli->args.words[0] : NULL;
}

static bool mcp_is_for_others(const struct cli *cli)
{
    return cli_opt(cli, OPT_ALL) || cli_opt(cli, OPT_USER) || cli_opt(cli, OPT_TEAM);
}

static int mcp_call_as_admin(struct cli *cli, const char *method, yyjson_val **ret)
{
    const char *path;
    int rc;

    *ret = NULL;
    if (cli_opt(cli, OPT_URL) || cli_opt(cli, OPT_KEY_FILE)) {
        return cli_fail(CLI_USAGE, "--url and --key-file are only for your own logins");
    }
    path = cmd_add_login_filter(cli, mcp_server_name(cli), "/admin/v1/mcp-logins");
    rc = path == NULL ? cli_fail(CLI_USAGE, "the name is too long") : cli_connect(cli);
    return rc ? rc : cli_call(cli, method, path, NULL, ret);
}

/* @server is the last segment of the path, or NULL. */
static int mcp_call_as_user(struct cli *cli, const char *method, const char *server,
                            yyjson_val **ret)
{
    struct gateway_call call = {.method = method};
    struct gateway gateway;
    struct arena *arena = owned_arena(cli);
    const char *path = server != NULL ? cli_path(cli, "/v1/quorate/mcp-logins/%s", server)
                                      : "/v1/quorate/mcp-logins";
    int rc;

    call.path = path;
    rc = path == NULL ? cli_fail(CLI_USAGE, "the name is too long")
                      : gateway_open(&gateway, cli, arena);
    if (rc == CLI_OK && (rc = gateway_call(&gateway, &call)) != CLI_OK) {
        (void)cli_fail(rc, "%s", call.err.text);
    }
    *ret = call.doc;
    return rc;
}

int cmd_mcp_login(struct cli *cli)
{
    const char *name = mcp_server_name(cli);
    yyjson_val *url = NULL, *doc = NULL;
    int rc = mcp_call_as_user(cli, "GET", NULL, &doc);
    yyjson_val *item;
    struct buf *line = owned_buf(cli, CLI_PATH_BYTES_MAX);
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(doc, "data"), i, n, item)
    {
        url = strcmp(cli_text(item, "server", ""), name) == 0 ? yyjson_obj_get(item, "login_url")
                                                              : url;
    }
    if (url != NULL) {
        terminal_eprintf("Open this link in your browser within an hour:\n");
        table_add_cell(line, url);
        terminal_printf("%.*s\n", SLICE_FMT(buf_slice(line)));
    } else if (rc == CLI_OK) {
        rc = cli_fail(CLI_REFUSED, "%s is not among the servers that 'quoratectl mcp logins' lists",
                      name);
    }
    return rc;
}

int cmd_mcp_logins(struct cli *cli)
{
    static const struct table_column own[] = {{"server", "SERVER", false},
                                              {"logged_in", "LOGGED IN", false},
                                              {"created_at", "SINCE", false},
                                              {"scope", "SCOPE", false}};
    static const struct table_column all[] = {
        {"server", "SERVER", false},     {"user", "USER", false},
        {"via", "VIA", false},           {"team", "TEAM", false},
        {"created_at", "SINCE", false},  {"refreshed_at", "REFRESHED", false},
        {"created_by", "CREATOR", false}};
    yyjson_val *doc = NULL;
    int rc;

    if (mcp_is_for_others(cli)) {
        rc = mcp_call_as_admin(cli, "GET", &doc);
    } else if (mcp_server_name(cli) != NULL) {
        rc = cli_fail(CLI_USAGE, "NAME needs --all, --user or --team");
    } else {
        rc = mcp_call_as_user(cli, "GET", NULL, &doc);
    }
    if (rc == CLI_OK && mcp_is_for_others(cli)) {
        cli_show(cli, yyjson_obj_get(doc, "items"), all, ARRAY_LEN(all));
    } else if (rc == CLI_OK) {
        cli_show(cli, yyjson_obj_get(doc, "data"), own, ARRAY_LEN(own));
    }
    return rc;
}

int cmd_mcp_logout(struct cli *cli)
{
    const char *name = mcp_server_name(cli);
    yyjson_val *doc = NULL;
    int rc;

    if (name == NULL && !cli_opt(cli, OPT_USER) && !cli_opt(cli, OPT_TEAM)) {
        return cli_fail(CLI_USAGE, "name a server, or pass --user or --team");
    }
    rc = mcp_is_for_others(cli) ? mcp_call_as_admin(cli, "DELETE", &doc)
                                : mcp_call_as_user(cli, "DELETE", name, &doc);
    if (rc == CLI_OK && mcp_is_for_others(cli)) {
        terminal_printf("logins deleted: %s\n", cli_text(doc, "deleted", "0"));
    } else if (rc == CLI_OK) {
        terminal_printf("mcp_server %s: %s\n", name,
                        yyjson_is_true(yyjson_obj_get(doc, "deleted")) ? "logged out"
                                                                       : "you were not logged in");
    }
    return rc;
}
