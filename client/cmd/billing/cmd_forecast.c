/* forecast: what each team will have spent at the end of the month. */
#include "base/check.h"
#include "base/jsonw.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

static void outlook_add_row(struct jsonw *w, const char *team, yyjson_val *item)
{
    yyjson_val *forecast = yyjson_obj_get(item, "forecast");

    jsonw_obj(w);
    jsonw_kstr(w, "team", team);
    jsonw_kstr(w, "spent", cli_text(item, "spent", ""));
    jsonw_kstr(w, "total", cli_text(forecast, "estimated_total", "unknown"));
    jsonw_kstr(w, "trend", cli_text(forecast, "trend_per_hour", "unknown"));
    jsonw_kstr(w, "rise", cli_text(forecast, "rise_per_hour", ""));
    jsonw_obj_end(w);
}

static void outlook_show(struct cli *cli, yyjson_val *report)
{
    static const struct table_column columns[] = {
        {"team", "TEAM", false},    {"spent", "SPENT", true}, {"total", "ESTIMATE", true},
        {"trend", "TREND/H", true}, {"rise", "RISE/H", true},
    };
    const char *n_unpriced = cli_text(report, "unpriced_requests", "0");
    yyjson_val *items = yyjson_obj_get(report, "items"), *item;
    yyjson_val *doc = NULL;
    struct buf *rows = owned_buf(cli, OUTPUT_BYTES_MAX);
    struct jsonw w;
    size_t i, n;

    jsonw_init(&w, rows);
    jsonw_arr(&w);
    yyjson_arr_foreach(items, i, n, item)
    {
        outlook_add_row(&w, cli_text(item, "team", ""), item);
    }
    if (n != 1) {
        outlook_add_row(&w, "(total)", report);
    }
    jsonw_arr_end(&w);
    doc = owned_parse(cli, buf_slice(rows));
    if (doc != NULL) {
        cli_show(cli, doc, columns, ARRAY_LEN(columns));
    }
    terminal_printf("\nUSD until the end of %s (%s). An estimate needs a whole day of usage.\n",
                    cli_text(report, "month", ""), cli_text(report, "time_zone", ""));
    if (n_unpriced[0] != '0') {
        terminal_printf("Requests without a price are left out: %s so far.\n", n_unpriced);
    }
}

int cmd_forecast(struct cli *cli)
{
    yyjson_val *report = NULL;
    const char *path = cli_param(cli, "/admin/v1/usage/forecast", "team", cli_opt(cli, OPT_TEAM));
    const int rc = cli_get(cli, path, &report);

    if (rc == CLI_OK && cli->args.output == OUTPUT_TABLE) {
        outlook_show(cli, report);
    } else if (rc == CLI_OK) {
        output_print(cli->args.output, report);
    }
    if (rc == CLI_OK && yyjson_obj_get(report, "warning") != NULL) {
        terminal_eprintf("quoratectl: warning: %s\n", cli_text(report, "warning", ""));
    }
    return rc;
}
