/* budget history: what each window could spend, and what it did. */
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/money.h"
#include "client/cmd/cmd.h"
#include "client/cmd/edit/scope.h"

static const struct table_column history_columns[] = {
    {"budget", "BUDGET", false},  {"ends_at", "ENDS AT", false},  {"current", "CURRENT", false},
    {"unit", "UNIT", false},      {"limit", "LIMIT", true},       {"carry", "CARRY", true},
    {"granted", "GRANTED", true}, {"borrowed", "BORROWED", true}, {"spent", "SPENT", true},
    {"unused", "UNUSED", true},
};

/* @window is an item of the budget's history, or else its @status. */
static void history_write_row(struct jsonw *w, yyjson_val *status, yyjson_val *window)
{
    const bool is_current = window == status;
    const char *end = cli_text(window, is_current ? "resets_at" : "ends_at", NULL);
    char text[AMOUNT_TEXT_BYTES];
    i128 limit = 0, spent = 0;

    (void)amount_parse(slice_str(cli_text(window, "limit", "0")), 12, &limit);
    (void)amount_parse(slice_str(cli_text(window, "spent", "0")), 12, &spent);
    jsonw_obj(w);
    jsonw_kstr(w, "budget", cli_text(status, "name", ""));
    /* A rolling window frees its spending bit by bit, and never ends. */
    if (end != NULL && !slice_starts(slice_str(cli_text(window, "window", "")), SLICE("rolling"))) {
        jsonw_kstr(w, "ends_at", end);
    }
    jsonw_kbool(w, "current", is_current);
    jsonw_kstr(w, "unit", cli_text(status, "unit", ""));
    jsonw_kstr(w, "limit", cli_text(window, "limit", "0"));
    jsonw_kstr(w, "carry", cli_text(window, "carry", "0"));
    jsonw_kstr(w, "granted", cli_text(window, "granted", "0"));
    jsonw_kstr(w, "borrowed",
               cli_text(is_current ? yyjson_obj_get(status, "borrow") : window, "borrowed", "0"));
    jsonw_kstr(w, "spent", cli_text(window, "spent", "0"));
    jsonw_kstr(w, "unused", amount_text(i128_max(0, limit - spent), 12, text));
    jsonw_obj_end(w);
}

static int history_write_budget(struct cli *cli, struct jsonw *w, yyjson_val *status)
{
    const size_t mark = owned_mark(cli);
    yyjson_val *history = NULL, *window;
    size_t i, n;
    const int rc = cli_get(
        cli, cli_path(cli, "/admin/v1/budgets/%s/history", cli_text(status, "name", "")), &history);

    yyjson_arr_foreach(yyjson_obj_get(history, "windows"), i, n, window)
    {
        history_write_row(w, status, window);
    }
    history_write_row(w, status, status);
    owned_release(cli, mark);
    return rc;
}

/* A budget with `each` stands for all its values. Prepaid credit has no windows. */
static int history_write_all(struct cli *cli, struct jsonw *w, const char *parent)
{
    yyjson_val *items = NULL, *status;
    int rc = scope_budgets(cli, "/admin/v1/status/budgets?limit=1000", parent, &items);
    size_t i, n;

    yyjson_arr_foreach(items, i, n, status)
    {
        if (rc == CLI_OK && !yyjson_is_true(yyjson_obj_get(status, "prepaid"))) {
            rc = history_write_budget(cli, w, status);
        }
    }
    return rc;
}

static int history_write_named(struct cli *cli, struct jsonw *w, const char *name)
{
    yyjson_val *status = NULL;
    int rc = CLI_OK;

    if (cli_peek(cli, cli_path(cli, "/admin/v1/budgets/%s/values?limit=1", name), &status) != 200) {
        rc = cli_get(cli, cli_path(cli, "/admin/v1/budgets/%s/status", name), &status);
    }
    if (rc != CLI_OK) {
        return rc;
    }
    if (yyjson_is_true(yyjson_obj_get(status, "prepaid"))) {
        return cli_fail(CLI_REFUSED, "%s is prepaid, and has no windows; use 'credit history'",
                        name);
    }
    return yyjson_obj_get(status, "each") != NULL ? history_write_all(cli, w, name)
                                                  : history_write_budget(cli, w, status);
}

int cmd_budget_history(struct cli *cli)
{
    struct buf *rows = owned_buf(cli, TABLE_BYTES_MAX);
    yyjson_doc *doc = NULL;
    struct jsonw w;
    int rc;

    if (cli->args.n_words == 1 && cli_opt(cli, OPT_TEAM)) {
        return cli_fail(CLI_USAGE, "--team lists a team's budgets, and takes no name");
    }
    jsonw_init(&w, rows);
    jsonw_arr(&w);
    rc = cli->args.n_words == 1 ? history_write_named(cli, &w, cli->args.words[0])
                                : history_write_all(cli, &w, NULL);
    jsonw_arr_end(&w);
    if (rc == CLI_OK && (rows->full || json_parse(buf_slice(rows), &doc, NULL) != 0)) {
        return cli_fail(CLI_REFUSED, "the history is too large; name a budget, or use --team");
    }
    if (rc == CLI_OK) {
        cli_show(cli, owned_doc(cli, doc), history_columns, ARRAY_LEN(history_columns));
    }
    return rc;
}
