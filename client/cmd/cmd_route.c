/* The route explain and drill commands. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "client/cmd/cmd.h"
#include "client/cmd/route_quality.h"
#include "client/output.h"
#include "client/terminal.h"

static const struct table_column route_columns[] = {
    {"target", "TARGET", false},
    {"why", "WHY", false},
};

static int route_show(struct cli *cli, yyjson_val *items, yyjson_val *quality)
{
    if (cli_opt(cli, OPT_QUALITY) == NULL) {
        cli_show(cli, items, route_columns, ARRAY_LEN(route_columns));
        if (quality == NULL || cli->args.output != OUTPUT_TABLE) {
            return CLI_OK;
        }
        terminal_printf("\n");
    } else if (quality == NULL) {
        return cli_fail(CLI_USAGE, "%s is not a route with strategy quality", cli->args.words[0]);
    }
    if (cli->args.output == OUTPUT_TABLE) {
        route_quality_print(quality);
    } else {
        output_print(cli->args.output, quality);
    }
    cli_warn(quality);
    return CLI_OK;
}

int cmd_route_explain(struct cli *cli)
{
    static const struct {
        enum args_option option;
        const char *name;
    } params[] = {{OPT_MODEL, "model"}, {OPT_TEAM, "team"}, {OPT_KEY, "key"},
                  {OPT_USER, "user"},   {OPT_TAG, "tag"},   {OPT_PROMPT, "prompt"},
                  {OPT_SINCE, "since"}};
    yyjson_val *doc = NULL, *items;
    const char *path = cli_path(cli, "/admin/v1/routes/%s/explain", cli->args.words[0]);
    int rc;

    for (size_t i = 0; i < ARRAY_LEN(params); i++) {
        path = cli_param(cli, path, params[i].name, cli_opt(cli, params[i].option));
    }
    rc = path == NULL ? cli_fail(CLI_USAGE, "the arguments are too long")
                      : cli_pages(cli, path, &doc, &items);
    if (rc == CLI_OK) {
        rc = route_show(cli, items, yyjson_obj_get(doc, "quality"));
    }
    return rc;
}

/* Returns the value of the argument NAME=VALUE, or NULL if there is none. */
static const char *drill_argument(const struct cli *cli, const char *name)
{
    size_t n = strlen(name);

    for (unsigned i = 0; i < cli->args.n_words; i++) {
        if (strncmp(cli->args.words[i], name, n) == 0 && cli->args.words[i][n] == '=') {
            return cli->args.words[i] + n + 1;
        }
    }
    return NULL;
}

int cmd_drill(struct cli *cli)
{
    const char *provider = drill_argument(cli, "provider"), *fault = drill_argument(cli, "fault");
    const char *percent = drill_argument(cli, "percent"), *duration = drill_argument(cli, "for");
    int known = (provider != NULL) + (fault != NULL) + (percent != NULL) + (duration != NULL);
    bool ends = fault != NULL && strcmp(fault, "none") == 0;
    const char *path;
    struct buf *body = owned_buf(cli, CLI_PATH_BYTES_MAX);
    struct jsonw w;
    int rc;

    if (provider == NULL || fault == NULL || (duration == NULL && !ends) ||
        known != (int)cli->args.n_words) {
        return cli_fail(CLI_USAGE, "expected provider=NAME fault=FAULT [percent=N] for=DURATION, "
                                   "or provider=NAME fault=none");
    }
    path = cli_path(cli, "/admin/v1/providers/%s/drill", provider);
    jsonw_init(&w, body);
    jsonw_obj(&w);
    jsonw_kstr(&w, "fault", fault);
    jsonw_kstr(&w, "percent", percent != NULL ? percent : "100");
    jsonw_kstr(&w, "for", duration != NULL ? duration : "");
    jsonw_obj_end(&w);
    rc = path == NULL || body->full ? cli_fail(CLI_USAGE, "the arguments are too long")
                                    : cli_call(cli, "POST", path, body, NULL);
    if (rc == CLI_OK && ends) {
        terminal_printf("provider %s: drill ended\n", provider);
    } else if (rc == CLI_OK) {
        terminal_printf("provider %s: %s%% of its requests get the fault %s for %s\n", provider,
                        percent != NULL ? percent : "100", fault, duration);
    }
    return rc;
}
