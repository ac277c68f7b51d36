/* `usage --protections` counts the requests that the gateway has cut off, repeated, delayed or
 * moved, and what it has paid twice. */
#include "base/check.h"
#include "base/jsonw.h"
#include "client/cmd/cmd.h"
#include "client/output.h"

#define PROTECTIONS_BY_MAX 6 /* As in a query. */

static const struct {
    const char *measure;
    struct table_column column;
} protections_sums[] = {{"sum(cut_off)", {"cut_off", "CUT OFF", true}},
                        {"sum(repeated)", {"repeated", "REPEATED", true}},
                        {"sum(delayed)", {"delayed", "DELAYED", true}},
                        {"sum(moved)", {"moved", "MOVED", true}},
                        {"sum(paid_twice)", {"paid_twice_usd", "PAID TWICE USD", true}}};

static int protections_query(struct cli *cli, const struct table_column *by, unsigned n_by,
                             yyjson_val **ret)
{
    struct buf *body = owned_buf(cli, OUTPUT_BYTES_MAX);
    struct jsonw w;
    int rc;

    jsonw_init_obj(&w, body);
    jsonw_kstr(&w, "from", "requests");
    jsonw_kstr(&w, "since", cli_opt(cli, OPT_SINCE) != nullptr ? cli_opt(cli, OPT_SINCE) : "7d");
    if (cli_opt(cli, OPT_UNTIL) != nullptr) {
        jsonw_kstr(&w, "until", cli_opt(cli, OPT_UNTIL));
    }
    jsonw_ku64(&w, "limit", 10000);
    jsonw_kstr(&w, "sort", "-sum(cut_off),-sum(paid_twice)");
    jsonw_karr(&w, "filter");
    jsonw_str(&w, "cut_off=true or repeated=true or delayed=true or moved=true or paid_twice>0");
    if (cli_opt(cli, OPT_FILTER) != nullptr) {
        jsonw_str(&w, cmd_parts_filter(cli));
    }
    jsonw_arr_end(&w);
    jsonw_karr(&w, "group");
    for (unsigned i = 0; i < n_by; i++) {
        jsonw_str(&w, by[i].key);
    }
    jsonw_arr_end(&w);
    jsonw_karr(&w, "measures");
    for (size_t i = 0; i < countof(protections_sums); i++) {
        jsonw_str(&w, protections_sums[i].measure);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    rc = cli_call(cli, "POST", "/admin/v1/query", body, ret);
    return rc == CLI_OK ? cmd_query_check_complete(cli, *ret) : rc;
}

/* Gives the measures of each group the names of their columns. */
static yyjson_val *protections_rows(struct cli *cli, const struct table_column *columns,
                                    unsigned n_by, yyjson_val *groups)
{
    struct buf *json = owned_buf(cli, OUTPUT_BYTES_MAX);
    yyjson_val *group;
    struct jsonw w;
    size_t i, n;

    jsonw_init(&w, json);
    jsonw_arr(&w);
    yyjson_arr_foreach(groups, i, n, group)
    {
        jsonw_obj(&w);
        for (unsigned k = 0; k < n_by + countof(protections_sums); k++) {
            jsonw_key(&w, columns[k].key);
            jsonw_val(&w, yyjson_obj_get(group, k < n_by ? columns[k].key
                                                         : protections_sums[k - n_by].measure));
        }
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    return owned_parse(cli, buf_slice(json));
}

int cmd_protections(struct cli *cli, const struct table_column *by, unsigned n_by)
{
    struct table_column columns[PROTECTIONS_BY_MAX + countof(protections_sums)];
    yyjson_val *response = nullptr, *rows;
    int rc;

    if (n_by > PROTECTIONS_BY_MAX) {
        return cli_fail(CLI_USAGE, "with --protections, --by takes at most %d fields",
                        PROTECTIONS_BY_MAX);
    }
    if ((rc = protections_query(cli, by, n_by, &response)) != CLI_OK) {
        return rc;
    }
    for (unsigned k = 0; k < n_by + countof(protections_sums); k++) {
        columns[k] = k < n_by ? by[k] : protections_sums[k - n_by].column;
    }
    rows = protections_rows(cli, columns, n_by, yyjson_obj_get(response, "groups"));
    if (yyjson_arr_size(rows) == 0 && cli->args.output == OUTPUT_TABLE) {
        (void)cli_fail(CLI_OK, "no request was cut off, repeated, delayed or moved in this period");
    } else {
        cli_show(cli, rows, columns, n_by + (unsigned)countof(protections_sums));
    }
    return cli_text(response, "warning", nullptr) != nullptr
               ? cli_fail(CLI_OK, "warning: %s", cli_text(response, "warning", ""))
               : CLI_OK;
}
