/* get, describe, delete: resources of any kind. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "client/cmd/cmd.h"
#include "client/cmd/cmd_applies.h"
#include "client/cmd/cmd_diff.h"
#include "client/cmd/cmd_model.h"
#include "client/cmd/cmd_quota.h"
#include "client/cmd/edit/budget_alert.h"
#include "client/cmd/edit/scope.h"
#include "client/cmd/edit/titles.h"
#include "client/output.h"
#include "client/preview/preview.h"
#include "client/terminal.h"

#define GET_COLUMNS_MAX    6
#define GET_USED_BYTES_MAX 6000 /* Of a URL. */

/* What a table shows of each kind beside name and revision. */
static const struct get_kind {
    const char *kind;
    struct table_column columns[GET_COLUMNS_MAX];
} get_kinds[] = {
    {"team", {{"spec.org", "ORG", false}}},
    {"user", {{"spec.team", "TEAM", false}}},
    {"provider", {{"spec.dialect", "DIALECT", false}, {"spec.base_url", "BASE URL", false}}},
    {"object",
     {{"spec.team", "TEAM", false},
      {"spec.provider", "PROVIDER", false},
      {"spec.customer", "CUSTOMER", false}}},
    {"evaluator",
     {{"spec.team", "TEAM", false},
      {"spec.percent", "PERCENT", true},
      {"spec.prompt", "PROMPT", false},
      {"spec.key", "KEY", false}}},
    {"backup",
     {{"spec.every", "EVERY", false},
      {"spec.keep", "KEEP", true},
      {"spec.directory", "DIRECTORY", false},
      {"spec.url", "URL", false}}},
    {"mcp_server", {{"spec.url", "URL", false}, {"spec.pinned", "PINNED", false}}},
    {"ratecard",
     {{"spec.match", "MATCH", false},
      {"spec.markup_percent", "MARKUP %", true},
      {"spec.discount_percent", "DISCOUNT %", true},
      {"spec.basis", "BASIS", false}}},
    {"authorizer",
     {{"spec.url", "URL", false},
      {"spec.header", "HEADER", false},
      {"spec.prefix", "PREFIX", false},
      {"spec.match", "MATCH", false}}},
    {"toolset", {{"spec.tools", "TOOLS", false}}},
    {"alert",
     {{"spec.measure", "MEASURE", false},
      {"spec.above", "ABOVE", true},
      {"spec.below", "BELOW", true},
      {"spec.filter", "FILTER", false}}},
    {"setting", {{"spec.time_zone", "TIME ZONE", false}}},
    {"pricefeed", {{"spec.every", "EVERY", false}, {"spec.url", "URL", false}}},
    {"pricelist", {{"spec.source", "SOURCE", false}, {"spec.date", "OF", false}}},
    {"budget",
     {{"spec.match", "MATCH", false},
      {"spec.limit", "LIMIT", true},
      {"spec.unit", "UNIT", false},
      {"spec.window.every", "EVERY", false},
      {"spec.mode", "MODE", false}}},
    {"limit",
     {{"spec.match", "MATCH", false},
      {"spec.requests_per_minute", "REQUESTS/MIN", true},
      {"spec.tokens_per_minute", "TOKENS/MIN", true},
      {"spec.concurrency", "CONCURRENCY", true},
      {"spec.on_quorum_loss", "ON QUORUM LOSS", false}}},
    {"key",
     {{"spec.team", "TEAM", false},
      {"spec.name", "LABEL", false},
      {"spec.user", "USER", false},
      {"spec.models", "MODELS", false},
      {"spec.expires", "EXPIRES", false},
      {"spec.revoked", "REVOKED", false}}},
};

/* A pipe gets what applies only on request, because scripts read the rest by word and position. */
static bool get_shows_applies(const struct cli *cli)
{
    const char *format = cli_opt(cli, OPT_OUTPUT);

    return cli_is_brief(cli) || (format != NULL && strcmp(format, "wide") == 0);
}

/* Only in tables, because the JSON and YAML of a resource can be applied again. */
static bool get_shows_status(const struct cli *cli, const char *kind)
{
    return cli->args.output == OUTPUT_TABLE &&
           field_is_word("key provider webhook evaluator", slice_str(kind));
}

static void get_show(struct cli *cli, const char *kind, yyjson_val *items)
{
    struct table_column columns[GET_COLUMNS_MAX + 5] = {{"name", "NAME", false}};
    const bool is_teams = strcmp(kind, "team") == 0 && get_shows_applies(cli);
    yyjson_val *teams = is_teams ? cmd_applies_to_teams(cli, items) : NULL;
    unsigned n = 1;

    for (size_t i = 0; i < ARRAY_LEN(get_kinds); i++) {
        if (strcmp(get_kinds[i].kind, kind) != 0) {
            continue;
        }
        for (unsigned c = 0; c < GET_COLUMNS_MAX && get_kinds[i].columns[c].key; c++) {
            columns[n++] = get_kinds[i].columns[c];
        }
    }
    columns[n++] = (struct table_column){"revision", "REVISION", true};
    /* The names that SDKs use come last, so that scripts find the revision where it was. */
    if (strcmp(kind, "dataset") == 0) {
        columns[n++] = (struct table_column){"spec.team", "TEAM", false};
        columns[n++] = (struct table_column){"spec.title", "TITLE", false};
    } else if (strcmp(kind, "prompt") == 0) {
        columns[n++] = (struct table_column){"spec.team", "TEAM", false};
        columns[n++] = (struct table_column){"spec.aliases", "ALIASES", false};
    } else if (strcmp(kind, "alert") == 0) {
        columns[n++] = (struct table_column){"spec.budget", "BUDGET", false};
        columns[n++] = (struct table_column){"spec.thresholds", "AT %", false};
    } else if (strcmp(kind, "key") == 0) {
        columns[n++] = (struct table_column){"created_by", "CREATOR", false};
    } else if (teams != NULL) {
        columns[n++] = (struct table_column){"status", "STATUS", false};
        columns[n++] = (struct table_column){"$spent", "SPENT", true};
        columns[n++] = (struct table_column){"$limit", "BUDGET", false};
    }
    if (get_shows_status(cli, kind)) {
        columns[n++] = (struct table_column){"status.state", "STATUS", false};
        columns[n++] = (struct table_column){"status.reason", "REASON", false};
    }
    cli_show(cli, teams != NULL ? teams : items, columns, n);
}

/* What models cost, and who says so. */
static int get_prices(struct cli *cli, yyjson_val *used)
{
    static const struct table_column columns[] = {{"name", "NAME", false},
                                                  {"input_usd_per_mtok", "INPUT USD/M", true},
                                                  {"output_usd_per_mtok", "OUTPUT USD/M", true},
                                                  {"max_input_tokens", "CONTEXT", true},
                                                  {"max_output_tokens", "OUTPUT", true},
                                                  {"source", "SOURCE", false},
                                                  {"date", "OF", false},
                                                  {"age_days", "DAYS OLD", true}};
    yyjson_val *doc = NULL, *row;
    struct buf *path = owned_buf(cli, CLI_PATH_BYTES_MAX);
    size_t i, n;
    int rc;

    buf_add_str(path, "/admin/v1/prices?used=");
    yyjson_arr_foreach(used, i, n, row)
    {
        size_t before = path->n;
        http_add_query(path, cli_text(row, "provider", ""));
        buf_add_str(path, "/");
        http_add_query(path, cli_text(row, "model", ""));
        buf_add_str(path, ",");
        if (path->n > GET_USED_BYTES_MAX) {
            path->n = before;
            break;
        }
    }
    buf_add_u8(path, 0);
    rc = cli_get(cli, path->p, &doc);
    if (rc == CLI_OK) {
        cli_show(cli, yyjson_obj_get(doc, "items"), columns, ARRAY_LEN(columns));
        yyjson_arr_foreach(yyjson_obj_get(doc, "items"), i, n, row)
        {
            if (cli->args.output == OUTPUT_TABLE && cli_text(row, "unit", NULL) != NULL) {
                terminal_printf("%s costs %s USD per %s\n", cli_text(row, "name", ""),
                                cli_text(row, "usd_per_unit", ""), cli_text(row, "unit", ""));
            }
        }
    }
    return rc;
}

/* All that somebody has spoken of, or asked lately. Those without a price are told apart: what they
 * cost is in no sum. */
static int get_models(struct cli *cli)
{
    yyjson_val *doc = NULL, *row, *rows;
    size_t i, n;
    int rc = cli_get(cli, "/admin/v1/usage?by=provider,model&since=7d", &doc);

    if (rc == CLI_OK) {
        rows = yyjson_obj_get(doc, "rows");
        rc = get_prices(cli, rows);
        yyjson_arr_foreach(rows, i, n, row)
        {
            const char *requests = cli_text(row, "unpriced_requests", "0");
            if (strcmp(requests, "0") != 0) {
                terminal_printf(
                    "%s/%s has no price: %s requests in the last 7 days have an unknown cost\n",
                    cli_text(row, "provider", ""), cli_text(row, "model", ""), requests);
            }
        }
    }
    return rc;
}

static int get_list(struct cli *cli, const char *kind)
{
    yyjson_val *doc = NULL, *items;
    char path[96];
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);
    size_t i, n;
    yyjson_val *item;
    int rc;

    if (strcmp(kind, "model") == 0 && cli->args.output == OUTPUT_TABLE) {
        return get_models(cli);
    }
    (void)snprintf(path, sizeof path, "/admin/v1/%ss?%s%slimit=%d", kind,
                   get_shows_status(cli, kind) ? "status=true&" : "",
                   strcmp(kind, "key") == 0 && cli->args.output == OUTPUT_TABLE ? "creator=true&"
                                                                                : "",
                   CLI_PAGE);
    rc = scope_list(cli, path, &doc, &items);
    if (rc) {
        return rc;
    }
    if (cli->args.output == OUTPUT_YAML) {
        yyjson_arr_foreach(items, i, n, item)
        {
            output_add_resource(out, item);
        }
        output_flush(out);
    } else {
        get_show(cli, kind, items);
    }
    if (strcmp(kind, "alert") == 0 && cli->args.output == OUTPUT_TABLE) {
        budget_alert_note_unnamed(cli, items);
    }
    return CLI_OK;
}

/* Quotas rarely matter, so a person sees them only if one needs attention. */
static bool get_shows_quotas(const struct cli *cli, yyjson_val *quotas)
{
    bool shows = quotas != NULL && !cli_is_brief(cli);
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(quotas, "items"), i, n, item)
    {
        shows = shows || !yyjson_equals_str(yyjson_obj_get(item, "state"), "ok");
    }
    return shows;
}

static int get_one(struct cli *cli, const char *kind, const char *name, bool with_quotas,
                   enum output how)
{
    static const struct table_column facts[] = {{"kind", "kind", false},
                                                {"name", "name", false},
                                                {"revision", "revision", false},
                                                {"status.state", "status", false},
                                                {"status.reason", "reason", false}};
    yyjson_val *item = NULL;
    struct titles_name found;
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);
    int rc = titles_resolve(cli, kind, &name, &found);
    const char *path = cli_path(cli, "/admin/v1/%ss/%s", kind, name);

    path = cli_param(cli, path, "quotas", with_quotas ? "true" : NULL);
    path = cli_param(cli, path, "status",
                     how == OUTPUT_TABLE && get_shows_status(cli, kind) ? "true" : NULL);
    rc = rc != CLI_OK ? rc : cli_get(cli, path, &item);
    if (rc) {
        return rc;
    }
    if (how == OUTPUT_JSON) {
        output_add_json(out, item);
    } else if (how == OUTPUT_YAML) {
        output_add_resource(out, item);
    } else {
        table_add_facts(out, facts, ARRAY_LEN(facts), item);
        buf_add_str(out, "spec\n");
        output_add_yaml(out, yyjson_obj_get(item, "spec"));
        if (get_shows_quotas(cli, yyjson_obj_get(item, "quotas"))) {
            buf_add_str(out, "\n");
            cmd_quota_add(out, yyjson_obj_get(item, "quotas"), false);
        }
    }
    output_flush(out);
    return CLI_OK;
}

static bool get_has_team(const char *name)
{
    enum kind kind;

    return kind_parse(slice_str(name), &kind) == 0 &&
           (field_find(kind_table(kind), SLICE("team")) != NULL ||
            field_find(kind_table(kind), SLICE("match")) != NULL);
}

int cmd_get(struct cli *cli)
{
    const char *kind = cli_kind(cli->args.words[0]);

    if (!kind) {
        return CLI_USAGE;
    }
    if (cli_opt(cli, OPT_TEAM) != NULL && (cli->args.n_words > 1 || !get_has_team(kind))) {
        return cli_fail(CLI_USAGE, "--team only narrows the list of a kind that has a team");
    }
    if (cli->args.n_words == 1) {
        const int rc = get_list(cli, kind);
        if (rc == CLI_OK && cli_is_brief(cli) && strcmp(kind, "budget") == 0) {
            terminal_eprintf("'quoratectl budget status' shows what has been spent.\n");
        } else if (rc == CLI_OK && cli_is_brief(cli) && strcmp(kind, "model") == 0) {
            terminal_eprintf("'quoratectl models' lists all that your key can call.\n");
        }
        return rc;
    }
    return get_one(cli, kind, cli->args.words[1], false,
                   cli->args.output == OUTPUT_TABLE ? OUTPUT_YAML : cli->args.output);
}

/* A model can be described without a resource. The JSON and YAML of a resource stay as they are,
 * so that they can be applied again. */
static int get_model(struct cli *cli, const char *name)
{
    yyjson_val *doc = NULL, *model;
    int rc = cmd_model_fetch(cli, name, &doc, &model);
    bool has_resource = model == NULL || yyjson_is_true(yyjson_obj_get(model, "has_resource"));
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);

    if (rc == CLI_OK && (has_resource || cli->args.output == OUTPUT_YAML)) {
        rc = get_one(cli, "model", name, false, cli->args.output);
    } else if (rc == CLI_OK && cli->args.output == OUTPUT_JSON) {
        output_add_json(out, model);
        output_flush(out);
    }
    if (rc == CLI_OK && model != NULL && cli->args.output == OUTPUT_TABLE) {
        terminal_printf("%s", has_resource ? "\n" : "");
        cmd_model_show(cli, model);
    }
    return rc;
}

/* A user whom clients name needs no resource, and may be in several teams. */
static int get_user_in_team(struct cli *cli, const char *name, const char *team)
{
    yyjson_val *applies = NULL;
    const int rc =
        cli_get(cli, cli_path(cli, "/admin/v1/applies?user=%s&team=%s", name, team), &applies);

    if (rc == CLI_OK && cli->args.output == OUTPUT_TABLE) {
        terminal_printf("user %s in team %s\n", name, team);
        cmd_applies_show(cli, applies);
    } else if (rc == CLI_OK) {
        output_print(cli->args.output, applies);
    }
    return rc;
}

int cmd_describe(struct cli *cli)
{
    const char *kind = cli_kind(cli->args.words[0]), *name = cli->args.words[1];
    yyjson_val *applies = NULL;
    int rc;

    if (!kind) {
        return CLI_USAGE;
    }
    if (cli_opt(cli, OPT_TEAM) != NULL) {
        return strcmp(kind, "user") == 0 ? get_user_in_team(cli, name, cli_opt(cli, OPT_TEAM))
                                         : cli_fail(CLI_USAGE, "--team is only for a user");
    }
    if (strcmp(kind, "model") == 0) {
        return get_model(cli, cli->args.words[1]);
    }
    rc = get_one(cli, kind, name, strcmp(kind, "team") == 0, cli->args.output);
    /* A team's spec is followed by tables anyway. */
    if (rc != CLI_OK || cli->args.output != OUTPUT_TABLE ||
        !field_is_word(get_shows_applies(cli) ? "team key user" : "team", slice_str(kind))) {
        return rc;
    }
    if (cli_peek(cli, cli_path(cli, "/admin/v1/applies?%s=%s", kind, name), &applies) == 200) {
        cmd_applies_show(cli, applies);
    } else if (cli_is_brief(cli)) {
        terminal_eprintf("The budgets and limits that apply could not be read.\n");
    }
    return CLI_OK;
}

static int get_preview_deletion(struct cli *cli, const char *kind, const char *name)
{
    struct buf *body = owned_buf(cli, CLI_FILE_BYTES_MAX);
    struct jsonw w;
    int rc;

    jsonw_init_obj(&w, body);
    jsonw_karr(&w, "resources");
    jsonw_arr_end(&w);
    jsonw_karr(&w, "delete");
    jsonw_obj(&w);
    jsonw_kstr(&w, "kind", kind);
    jsonw_kstr(&w, "name", name);
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    rc = cmd_diff_run(cli, body);
    (void)fflush(stdout); /* The note follows the forecast, also in a pipe. */
    return rc != CLI_OK
               ? rc
               : cli_fail(CLI_OK, "nothing was deleted; omit %s to delete it", preview_flag(cli));
}

int cmd_delete(struct cli *cli)
{
    const char *kind = cli_kind(cli->args.words[0]);
    const char *name = cli->args.words[1];
    struct titles_name found;
    yyjson_val *doc = NULL;
    const char *path;
    int rc;

    if (!kind || preview_check_flags(cli) != CLI_OK) {
        return CLI_USAGE;
    }
    /* A title is not enough, or repeating the command would delete another team's resource. */
    rc = titles_resolve(cli, kind, &name, &found);
    if (rc != CLI_OK) {
        return rc;
    }
    if (name != cli->args.words[1]) {
        return cli_fail(CLI_REFUSED, "%s %s has the resource name %s; use that name to delete it",
                        kind, cli->args.words[1], name);
    }
    if (preview_flag(cli) != NULL) {
        return get_preview_deletion(cli, kind, name);
    }
    path = cli_path(cli, "/admin/v1/%ss/%s", kind, name);
    rc = cli_call(cli, "DELETE", path, NULL, &doc);
    if (rc == CLI_OK) {
        terminal_printf("%s %s: deleted\n", kind, cli->args.words[1]);
        cli_warn(doc);
    }
    return rc;
}
