#include "client/cmd/cmd_applies.h"

#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/strmap.h"
#include "client/cmd/cmd_budget_brief.h"
#include "client/output.h"

#define APPLIES_MODELS_SHOWN 10

static bool applies_is(yyjson_val *obj, const char *key)
{
    return yyjson_is_true(yyjson_obj_get(obj, key));
}

static const char *applies_scope(struct arena *a, yyjson_val *rule)
{
    const char *text = yyjson_obj_get(rule, "match") != NULL ? "everyone" : "set by an admin";
    const char *each = cli_text(rule, "each", NULL);
    yyjson_val *name, *value;
    size_t i, n;

    yyjson_obj_foreach(yyjson_obj_get(rule, "match"), i, n, name, value)
    {
        text =
            arena_printf(a, "%s%s%s %s", i > 0 ? text : "", i > 0 ? ", " : "", yyjson_get_str(name),
                         yyjson_is_str(value) ? yyjson_get_str(value) : "?");
    }
    return arena_printf(a, "%s%s%s%s", text, each ? ", each " : "", each ? each : "",
                        applies_is(rule, "partial") ? " (some requests)" : "");
}

/* Adds a table of the list @key, or says that it is empty. Keys with "$" are computed. */
static void applies_add_table(struct cli *cli, struct buf *out, yyjson_val *applies,
                              const char *key, const struct table_column *columns,
                              unsigned n_columns)
{
    struct buf *rows = owned_buf(cli, TABLE_BYTES_MAX);
    struct arena *a = owned_arena(cli);
    yyjson_val *rule;
    struct jsonw w;
    size_t i, n;

    jsonw_init(&w, rows);
    jsonw_arr(&w);
    yyjson_arr_foreach(yyjson_obj_get(applies, key), i, n, rule)
    {
        jsonw_val(&w, rule);
        jsonw_reopen(&w);
        jsonw_kstr(&w, "$scope", applies_scope(a, rule));
        if (strcmp(key, "budgets") == 0) {
            cmd_budget_brief_cells(&w, rule, a);
        } else if (yyjson_obj_get(rule, "percent") != NULL) {
            jsonw_kstr(&w, "measure", arena_printf(a, "budget %s", cli_text(rule, "budget", "")));
            jsonw_kstr(&w, "above", arena_printf(a, "%s%%", cli_text(rule, "percent", "")));
        }
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    if (n == 0) {
        buf_printf(out, "\nNo %s apply.\n", key);
    } else {
        buf_add_str(out, "\n");
        table_add(out, columns, n_columns, owned_parse(cli, buf_slice(rows)));
    }
}

static void applies_add_models(struct buf *out, yyjson_val *models)
{
    static const struct table_column facts[] = {{"key", "  the key allows", false},
                                                {"team", "  the team allows", false},
                                                {"max_output_tokens", "  output tokens", false}};
    yyjson_val *items = yyjson_obj_get(models, "items");
    const size_t n = yyjson_arr_size(items);

    buf_printf(out, "\nModels: %s",
               applies_is(models, "all") ? "all"
               : n == 0                  ? "none that is known"
                                         : "");
    for (size_t i = 0; i < n && i < APPLIES_MODELS_SHOWN; i++) {
        buf_add_str(out, i > 0 ? ", " : "");
        table_add_member(out, yyjson_arr_get(items, i), "id");
    }
    if (n > APPLIES_MODELS_SHOWN) {
        buf_printf(out, " and %zu more", n - APPLIES_MODELS_SHOWN);
    }
    buf_add_str(out, "\n");
    table_add_facts(out, facts, ARRAY_LEN(facts), models);
}

void cmd_applies_show(struct cli *cli, yyjson_val *applies)
{
    static const struct table_column budgets[] = {{"name", "BUDGET", false},
                                                  {"$limit", "LIMIT", false},
                                                  {"$spent", "SPENT", true},
                                                  {"$left", "LEFT", true},
                                                  {"$status", "STATUS", false},
                                                  {"$scope", "APPLIES TO", false}},
                                     limits[] = {{"name", "RATE LIMIT", false},
                                                 {"limit", "LIMIT", true},
                                                 {"rate", "RATE", false},
                                                 {"$scope", "APPLIES TO", false}},
                                     guardrails[] = {{"name", "GUARDRAIL", false},
                                                     {"only_logs", "ONLY LOGS", false},
                                                     {"$scope", "APPLIES TO", false}},
                                     alerts[] = {{"name", "ALERT", false},
                                                 {"measure", "MEASURE", false},
                                                 {"above", "ABOVE", true},
                                                 {"below", "BELOW", true},
                                                 {"filter", "FILTER", false}};
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);
    const char *reason = cli_text(yyjson_obj_get(applies, "status"), "reason", NULL);

    if (reason != NULL) {
        buf_printf(out, "\nRequests are refused: %s.\n", reason);
    }
    if (cli_text(applies, "team", NULL) == NULL && cli_text(applies, "key", NULL) == NULL) {
        buf_add_str(out, "\nThis user has no team. Add --team to include the rules of one.\n");
    }
    applies_add_table(cli, out, applies, "budgets", budgets, ARRAY_LEN(budgets));
    applies_add_table(cli, out, applies, "limits", limits, ARRAY_LEN(limits));
    applies_add_table(cli, out, applies, "guardrails", guardrails, ARRAY_LEN(guardrails));
    applies_add_table(cli, out, applies, "alerts", alerts, ARRAY_LEN(alerts));
    applies_add_models(out, yyjson_obj_get(applies, "models"));
    if (applies_is(applies, "truncated")) {
        buf_add_str(out,
                    "\nThere are more rules than these. 'quoratectl get KIND' lists them all.\n");
    }
    output_flush(out);
}

yyjson_val *cmd_applies_to_teams(struct cli *cli, yyjson_val *teams)
{
    struct buf *rows = owned_buf(cli, TABLE_BYTES_MAX);
    yyjson_val *doc = NULL, *statuses = NULL, *item;
    struct arena *a = owned_arena(cli);
    struct strmap by_name;
    struct jsonw w;
    size_t i, n;

    if (cli_peek(cli, "/admin/v1/status/teams?limit=1", NULL) != 200 ||
        cli_list(cli, "/admin/v1/status/teams", &doc, &statuses) != CLI_OK) {
        return NULL;
    }
    strmap_init(&by_name);
    yyjson_arr_foreach(statuses, i, n, item)
    {
        (void)strmap_put(&by_name, slice_str(cli_text(item, "name", "")), item);
    }
    jsonw_init(&w, rows);
    jsonw_arr(&w);
    yyjson_arr_foreach(teams, i, n, item)
    {
        yyjson_val *status = strmap_get(&by_name, slice_str(cli_text(item, "name", "")));

        jsonw_val(&w, item);
        jsonw_reopen(&w);
        jsonw_kstr(&w, "status", cli_text(yyjson_obj_get(status, "status"), "state", ""));
        if (yyjson_obj_get(status, "budget") != NULL) {
            cmd_budget_brief_cells(&w, yyjson_obj_get(status, "budget"), a);
        } else if (status != NULL) {
            jsonw_kstr(&w, "$limit", "none");
        }
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    strmap_deinit(&by_name);
    return owned_parse(cli, buf_slice(rows));
}
