/* `usage --by part` shows what the money bought, and `usage --by turn` how a context grew. */
#include <ctype.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/text/filter_list.h"
#include "base/text/split.h"
#include "base/wording/rounded.h"
#include "client/cmd/cmd.h"
#include "client/terminal.h"

#define PARTS_GROUPS_MAX 10000

static const struct table_column parts_columns[] = {{"part", "PART", false},
                                                    {"tokens", "TOKENS", true},
                                                    {"cost_usd", "ESTIMATED USD", true},
                                                    {"percent", "%", true}};
static const struct table_column parts_turn_columns[] = {
    {"turn", "TURN", true},
    {"subagent", "SUBAGENT", false},
    {"tokens.definitions", "DEFINITIONS", true},
    {"tokens.system", "SYSTEM", true},
    {"tokens.results", "RESULTS", true},
    {"tokens.history", "MESSAGES", true},
    {"tokens.media", "MEDIA", true},
    {"tokens.undivided", "NOT DIVIDED", true},
    {"input_tokens", "INPUT", true},
    {"cached_tokens", "CACHED", true},
    {"output_tokens", "OUTPUT", true},
    {"cost_usd", "COST USD", true}};

struct parts_report {
    struct cli *cli;
    struct arena arena;
    struct table_column columns[TABLE_COLUMNS_MAX]; /* The fields to group by come first. */
    unsigned n_keys;
    bool by_turn, has_undivided;
};

/* --- the question --- */

/* The caller has checked that --by has at most eight names. */
static void parts_add_group(struct parts_report *r, struct buf *path)
{
    for (struct slice rest = slice_str(cli_opt(r->cli, OPT_BY)); rest.n > 0;) {
        const struct slice name = split_next(&rest, ',');
        char *key = arena_strdup(&r->arena, name), *title = arena_strdup(&r->arena, name);

        if (slice_eq(name, SLICE("turn"))) {
            r->by_turn = true;
        } else if (!slice_eq(name, SLICE("part"))) {
            for (char *c = title; *c != 0; c++) {
                *c = (char)toupper((unsigned char)*c);
            }
            buf_add_str(path, r->n_keys == 0 ? "&group=" : ",");
            http_add_query(path, key);
            r->columns[r->n_keys++] = (struct table_column){key, title, false};
        }
    }
    buf_add_str(path, r->by_turn ? "&turns=true" : "");
}

/* A value is quoted, so that it may have spaces. A pattern cannot be. */
const char *cmd_parts_filter(struct cli *cli)
{
    struct slice rest = slice_str(cli_opt(cli, OPT_FILTER));
    struct filter_entry e;
    struct buf *text = owned_buf(cli, SIZE_MAX / 2);
    struct jsonw w;

    while (filter_list_next(&rest, &e)) {
        buf_printf(text, " (%.*s%s", SLICE_FMT(e.name), e.name.n > 0 ? "=" : "");
        if (e.name.n > 0 && slice_find(e.value, '*') == e.value.n) {
            jsonw_init(&w, text);
            jsonw_slice(&w, e.value);
        } else {
            buf_add_slice(text, e.value);
        }
        buf_add_u8(text, ')');
    }
    buf_add_u8(text, 0);
    return text->p;
}

/* --- the report --- */

static i128 parts_number(yyjson_val *object, const char *key, int decimals)
{
    i128 v;

    return amount_parse(slice_str(cli_text(object, key, "0")), decimals, &v) == 0 ? v : 0;
}

/* Scripts get the advice in the row of its part. Only the whole report has any. */
static void parts_write_advice(yyjson_val *report, yyjson_val *part, struct jsonw *w)
{
    yyjson_val *advice;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(report, "advice"), i, n, advice)
    {
        if (strcmp(cli_text(advice, "name", ""), cli_text(part, "name", "")) == 0 &&
            strstr(cli_text(advice, "kind", ""), cli_text(part, "kind", "")) != NULL) {
            jsonw_key(w, "advice");
            jsonw_val(w, advice);
        }
    }
}

/* An estimate does not deserve twelve decimals in a table. Other formats add up exactly. */
static const char *parts_aligned(i128 pusd, i128 total, char out[AMOUNT_TEXT_BYTES])
{
    int decimals = 2;

    for (; decimals < 8 && total > 0 && total < (i128)1e13; total *= 100) {
        decimals += 2;
    }
    (void)snprintf(out, AMOUNT_TEXT_BYTES, "%.*f", decimals, (double)pusd / 1e12);
    return out;
}

static void parts_write_rows(struct parts_report *r, yyjson_val *group, struct jsonw *w)
{
    const i128 total = parts_number(group, "cost_usd", 12);
    const bool is_unknown = total == 0 && parts_number(group, "unpriced_requests", 0) > 0;
    yyjson_val *part, *key, *v;
    char text[AMOUNT_TEXT_BYTES];
    size_t i, n, k, n_members;

    yyjson_arr_foreach(yyjson_obj_get(group, "parts"), i, n, part)
    {
        const i128 pusd = parts_number(part, "cost_usd", 12);

        r->has_undivided |= strcmp(cli_text(part, "kind", ""), "undivided") == 0;
        jsonw_obj(w);
        for (k = 0; k < r->n_keys; k++) {
            jsonw_kstr(w, r->columns[k].key, cli_text(group, r->columns[k].key, ""));
        }
        yyjson_obj_foreach(part, k, n_members, key, v)
        {
            jsonw_key_slice(w, json_slice(key));
            if (r->cli->args.output == OUTPUT_TABLE && yyjson_equals_str(key, "cost_usd")) {
                jsonw_str(w, is_unknown ? "unknown" : parts_aligned(pusd, total, text));
            } else {
                jsonw_val(w, v);
            }
        }
        if (total > 0) {
            jsonw_ku64(w, "percent", (uint64_t)((pusd * 100 + total / 2) / total));
        }
        parts_write_advice(group, part, w);
        jsonw_kbool(w, "estimated", true);
        jsonw_obj_end(w);
    }
}

static void parts_show_parts(struct parts_report *r, yyjson_val *report)
{
    yyjson_val *rows, *group;
    struct buf *json = owned_buf(r->cli, SIZE_MAX / 2);
    struct jsonw w;
    size_t i, n;

    jsonw_init(&w, json);
    jsonw_arr(&w);
    if (r->n_keys == 0) {
        parts_write_rows(r, report, &w);
    }
    yyjson_arr_foreach(yyjson_obj_get(report, "groups"), i, n, group)
    {
        parts_write_rows(r, group, &w);
    }
    jsonw_arr_end(&w);
    rows = owned_doc(r->cli, yyjson_read(json->p, json->n, YYJSON_READ_NUMBER_AS_RAW));
    memcpy(r->columns + r->n_keys, parts_columns, sizeof parts_columns);
    cli_show(r->cli, rows, r->columns, r->n_keys + (unsigned)ARRAY_LEN(parts_columns));
}

static void parts_show_advice(yyjson_val *report, bool has_undivided)
{
    char usd[AMOUNT_TEXT_BYTES];
    yyjson_val *advice;
    size_t i, n;

    if (has_undivided) {
        terminal_printf("\nNot divided: fees, failed and tiny requests, other endpoints, and "
                        "context that the provider keeps.\n");
    }
    if (parts_number(report, "cost_usd", 12) > 0) {
        terminal_printf(
            "\nThe parts add up to %s USD, for the requests in the log, which begin at %s.%s\n",
            rounded_usd_text(cli_text(report, "cost_usd", ""), usd),
            cli_text(report, "first_request_at", "an unknown time"),
            yyjson_arr_size(yyjson_obj_get(report, "advice")) > 1 ? " These savings can overlap:"
                                                                  : "");
    }
    yyjson_arr_foreach(yyjson_obj_get(report, "advice"), i, n, advice)
    {
        yyjson_val *largest = yyjson_obj_get(advice, "largest");
        const char *field = cli_text(largest, "session", "")[0] != 0 ? "session" : "key";

        terminal_printf("\n%s\n  %s That would have saved about %s USD.\n",
                        cli_text(advice, "finding", ""), cli_text(advice, "fix", ""),
                        rounded_usd_text(cli_text(advice, "saving_usd", ""), usd));
        if (largest != NULL) {
            terminal_printf("  The largest case: team=%s,%s=%s\n", cli_text(largest, "team", ""),
                            field, cli_text(largest, field, ""));
        }
    }
}

static int parts_show_report(struct parts_report *r, yyjson_val *report)
{
    const bool is_table = r->cli->args.output == OUTPUT_TABLE;
    const char *list = r->by_turn ? "turns" : "groups";
    const size_t n = yyjson_arr_size(yyjson_obj_get(report, list));
    int rc = cmd_query_check_complete(r->cli, report);

    if (rc == CLI_OK && parts_number(report, r->by_turn ? "total_turns" : "total", 0) > n) {
        rc = cli_fail(is_table ? CLI_OK : CLI_REFUSED,
                      "only %zu %s can be listed; narrow --filter or the period", n, list);
    }
    if (rc != CLI_OK) {
        return rc;
    }
    if (r->by_turn) {
        cli_show(r->cli, yyjson_obj_get(report, list), parts_turn_columns,
                 ARRAY_LEN(parts_turn_columns));
    } else {
        parts_show_parts(r, report);
    }
    if (is_table && r->by_turn) {
        terminal_printf("\nThe division of the input tokens is an estimate. Even a part that has "
                        "not changed can\nvary by a few percent between turns.\n");
    } else if (is_table) {
        parts_show_advice(report, r->has_undivided);
    }
    if (parts_number(report, "unpriced_requests", 0) > 0) {
        (void)cli_fail(CLI_OK, "warning: requests without a price, whose cost is unknown: %s",
                       cli_text(report, "unpriced_requests", ""));
    }
    if (cli_text(report, "warning", NULL) != NULL) {
        (void)cli_fail(CLI_OK, "warning: %s", cli_text(report, "warning", ""));
    }
    return CLI_OK;
}

int cmd_parts(struct cli *cli, struct slice period)
{
    struct parts_report r = {.cli = cli};
    yyjson_val *doc = NULL;
    struct buf *path = owned_buf(cli, CLI_PATH_BYTES_MAX);
    int rc;

    arena_init(&r.arena, NULL);
    buf_printf(path, "/admin/v1/usage/parts?limit=%d%.*s", PARTS_GROUPS_MAX, SLICE_FMT(period));
    parts_add_group(&r, path);
    if (cli_opt(cli, OPT_FILTER) != NULL) {
        buf_add_str(path, "&filter=");
        http_add_query(path, cmd_parts_filter(cli));
    }
    buf_add_u8(path, 0);
    if (r.by_turn && (r.n_keys > 0 || cli_opt(cli, OPT_FILTER) == NULL)) {
        rc = cli_fail(CLI_USAGE,
                      "--by turn lists parts without other dimensions, and needs a filter such as "
                      "--filter session=ID");
    } else {
        rc = path->full ? cli_fail(CLI_USAGE, "the flag values are too long")
                        : cli_get(cli, path->p, &doc);
    }
    rc = rc == CLI_OK ? parts_show_report(&r, doc) : rc;
    arena_deinit(&r.arena);
    return rc;
}
