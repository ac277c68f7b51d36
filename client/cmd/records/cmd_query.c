/* The commands for the query language: query, query fields and trace. */
#include <stdio.h>
#include <string.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/strmap.h"
#include "base/text/split.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

#define QUERY_BODY_BYTES (1u << 20)
#define QUERY_PAGE_MAX   10000
#define QUERY_INDENT_MAX 16

/* The columns of items. Each source shows those whose bit it has. */
enum { RECORDS = 1, TRACES = 2, OWNERS = 4, SCORES = 8, ALL = 15 };
static const struct {
    unsigned sources;
    struct table_column column;
} query_columns[] = {
    {ALL, {"at", "AT", false}},
    {ALL, {"id", "ID", false}},
    {ALL, {"team", "TEAM", false}},
    {RECORDS, {"kind", "KIND", false}},
    {RECORDS | TRACES | SCORES, {"name", "NAME", false}},
    {SCORES, {"output", "VALUE", true}},
    {SCORES, {"trace", "TRACE", false}},
    {RECORDS | TRACES | OWNERS, {"user", "USER", false}},
    {RECORDS, {"model", "MODEL", false}},
    {RECORDS, {"code", "CODE", false}},
    {OWNERS, {"traces", "TRACES", true}},
    {TRACES | OWNERS, {"span_count", "SPANS", true}},
    {TRACES | OWNERS, {"errors", "ERRORS", true}},
    {RECORDS | TRACES | OWNERS, {"input_tokens", "IN", true}},
    {RECORDS | TRACES | OWNERS, {"output_tokens", "OUT", true}},
    {RECORDS | TRACES | OWNERS, {"gateway_cost_usd", "GATEWAY USD", true}},
    {RECORDS | TRACES | OWNERS, {"traced_cost_usd", "TRACED USD", true}},
    {RECORDS, {"net_cost_usd", "NET USD", true}},
    {RECORDS | TRACES | OWNERS, {"total_us", "TOTAL US", true}},
};

static void query_add_option(const struct cli *cli, enum args_option o, const char *member,
                             struct jsonw *w)
{
    if (cli_opt(cli, o) != NULL) {
        jsonw_kstr(w, member, cli_opt(cli, o));
    }
}

static bool query_is_bucket(struct slice name)
{
    for (struct slice rest = SLICE("minute hour day week month quarter year"); rest.n > 0;) {
        if (slice_eq(scan_word(&rest), name)) {
            return true;
        }
    }
    return name.n > 0 && name.p[0] >= '0' && name.p[0] <= '9';
}

/* As for `usage`, --by lists fields and at most one period. */
static void query_add_groups(const char *by, struct jsonw *w)
{
    struct slice bucket = SLICE("");

    jsonw_key(w, "group");
    jsonw_arr(w);
    for (struct slice rest = slice_str(by); rest.n > 0;) {
        const struct slice name = slice_trim(split_next(&rest, ','));

        if (bucket.n == 0 && query_is_bucket(name)) {
            bucket = name;
        } else {
            jsonw_slice(w, name);
        }
    }
    jsonw_arr_end(w);
    if (bucket.n > 0) {
        jsonw_kslice(w, "bucket", bucket);
    }
}

/* Returns --limit if it asks for more items than a page has, and otherwise 0. */
static uint64_t query_long_limit(const struct cli *cli)
{
    uint64_t n = 0;

    if (cli_opt(cli, OPT_LIMIT) != NULL && cli_opt(cli, OPT_BY) == NULL &&
        cli_opt(cli, OPT_MEASURE) == NULL) {
        (void)scan_u64(slice_str(cli_opt(cli, OPT_LIMIT)), UINT64_MAX, &n);
    }
    return n > QUERY_PAGE_MAX ? n : 0;
}

/* @left is the number of items that are still wanted, or 0 for --limit as it is. */
static void query_write(const struct cli *cli, uint64_t left, const char *cursor, struct buf *body)
{
    struct jsonw w;

    jsonw_init(&w, body);
    jsonw_obj(&w);
    jsonw_kstr(&w, "from", cli->args.words[0]);
    jsonw_key(&w, "filter");
    jsonw_arr(&w);
    for (unsigned i = 1; i < cli->args.n_words; i++) {
        jsonw_str(&w, cli->args.words[i]);
    }
    jsonw_arr_end(&w);
    query_add_option(cli, OPT_SINCE, "since", &w);
    query_add_option(cli, OPT_UNTIL, "until", &w);
    query_add_option(cli, OPT_TZ, "zone", &w);
    query_add_option(cli, OPT_SORT, "sort", &w);
    if (left > 0) {
        jsonw_ku64(&w, "limit", left < QUERY_PAGE_MAX ? left : QUERY_PAGE_MAX);
        jsonw_kstr(&w, "cursor", cursor);
    } else {
        query_add_option(cli, OPT_LIMIT, "limit", &w);
    }
    query_add_option(cli, OPT_MEASURE, "measures", &w);
    if (cli_opt(cli, OPT_BY) != NULL) {
        query_add_groups(cli_opt(cli, OPT_BY), &w);
    }
    jsonw_obj_end(&w);
}

static unsigned query_source(const char *from)
{
    if (strcmp(from, "traces") == 0) {
        return TRACES;
    }
    if (strcmp(from, "sessions") == 0 || strcmp(from, "users") == 0) {
        return OWNERS;
    }
    return strcmp(from, "records") == 0 || strcmp(from, "requests") == 0 ? RECORDS : SCORES;
}

static size_t query_item_columns(const char *from, struct table_column *ret)
{
    const unsigned source = query_source(from);
    size_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(query_columns); i++) {
        if ((query_columns[i].sources & source) != 0) {
            ret[n++] = query_columns[i].column;
        }
    }
    return n;
}

/* Returns how many columns there are, of which @ret gets at most TABLE_COLUMNS_MAX. */
static size_t query_group_columns(yyjson_val *group, struct table_column *ret)
{
    yyjson_val *key, *v;
    size_t i, n, kept = 0;

    yyjson_obj_foreach(group, i, n, key, v)
    {
        const char *name = yyjson_get_str(key);

        if (strcmp(name, "time_us") != 0 && kept++ < TABLE_COLUMNS_MAX) {
            ret[kept - 1] =
                (struct table_column){name, name, yyjson_is_raw(v) || strchr(name, '(') != NULL};
        }
    }
    return kept;
}

static void query_warn(yyjson_val *response)
{
    if (cli_text(response, "warning", NULL) != NULL) {
        (void)cli_fail(CLI_OK, "warning: %s", cli_text(response, "warning", ""));
    }
}

int cmd_query_check_complete(const struct cli *cli, yyjson_val *response)
{
    if (cli->args.output == OUTPUT_TABLE || !yyjson_is_true(yyjson_obj_get(response, "partial"))) {
        return CLI_OK;
    }
    return cli_fail(CLI_REFUSED, "the result is incomplete, so only -o table shows it. %s",
                    cli_text(response, "warning", ""));
}

/* The JSON array of several pages stays open. */
static void query_add_json(yyjson_val *rows, bool is_first, struct buf *out)
{
    yyjson_val *row;
    size_t i, n;

    buf_add_str(out, is_first ? "[" : "");
    yyjson_arr_foreach(rows, i, n, row)
    {
        buf_add_str(out, is_first && i == 0 ? "\n" : ",\n");
        cli_add_json(out, row);
    }
}

static int query_show(struct cli *cli, yyjson_val *response, bool is_first)
{
    yyjson_val *groups = yyjson_obj_get(response, "groups");
    yyjson_val *rows = groups != NULL ? groups : yyjson_obj_get(response, "items");
    struct table_column columns[TABLE_COLUMNS_MAX];
    size_t n = groups != NULL ? query_group_columns(yyjson_arr_get_first(groups), columns)
                              : query_item_columns(cli->args.words[0], columns);
    uint64_t total = 0;
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);

    if (n > TABLE_COLUMNS_MAX && cli->args.output != OUTPUT_JSON) {
        return cli_fail(CLI_USAGE, "more than %d columns need -o json", TABLE_COLUMNS_MAX);
    }
    if (cli->args.output == OUTPUT_CSV) {
        table_add_csv(out, columns, (unsigned)n, rows, n > 0 && is_first);
    } else if (cli->args.output == OUTPUT_JSON && query_long_limit(cli) > 0) {
        query_add_json(rows, is_first, out);
    } else if (n > 0 || cli->args.output != OUTPUT_TABLE) {
        cli_show(cli, rows, columns, (unsigned)n);
    }
    output_flush(out);
    (void)scan_u64(slice_str(cli_text(response, "total", "0")), UINT64_MAX, &total);
    if (cli_opt(cli, OPT_LIMIT) == NULL &&
        (yyjson_obj_get(response, "next") != NULL || total > yyjson_arr_size(rows))) {
        (void)cli_fail(CLI_OK, "showing the first %zu; --limit shows more", yyjson_arr_size(rows));
    }
    query_warn(response);
    return CLI_OK;
}

int cmd_query(struct cli *cli)
{
    uint64_t left = query_long_limit(cli);
    const char *cursor = "";
    yyjson_val *doc = NULL;
    struct buf *body = owned_buf(cli, QUERY_BODY_BYTES);
    int rc = CLI_OK;
    const size_t mark = owned_mark(cli);

    for (bool is_first = true;
         is_first || (rc == CLI_OK && left > 0 && cursor != NULL && !output_is_closed());
         is_first = false) {
        buf_clear(body);
        query_write(cli, left, cursor, body);
        owned_release(cli, mark);
        doc = NULL;
        rc = body->full ? cli_fail(CLI_USAGE, "the query is too long")
                        : cli_call(cli, "POST", "/admin/v1/query", body, &doc);
        rc = rc == CLI_OK ? cmd_query_check_complete(cli, doc) : rc;
        rc = rc == CLI_OK ? query_show(cli, doc, is_first) : rc;
        cursor = cli_text(doc, "next", NULL);
        left -= left < QUERY_PAGE_MAX ? left : QUERY_PAGE_MAX;
    }
    if (rc == CLI_OK && cli->args.output == OUTPUT_JSON && query_long_limit(cli) > 0) {
        terminal_printf("\n]\n");
    }
    return rc;
}

int cmd_query_fields(struct cli *cli)
{
    static const struct table_column columns[] = {
        {"name", "FIELD", false}, {"type", "TYPE", false}, {"ops", "OPERATORS", false}};
    const char *path = cli_path(cli, "/admin/v1/query/fields?from=%s",
                                cli->args.n_words > 0 ? cli->args.words[0] : "records");

    return path == NULL ? cli_fail(CLI_USAGE, "the source is too long")
                        : cli_show_items(cli, path, columns, ARRAY_LEN(columns));
}

/* --- trace --- */

/* Indents each span's kind by its depth. Spans are in the order of their start. */
static void trace_indent(yyjson_val *spans, struct arena *a)
{
    struct strmap ids;
    yyjson_val *span;
    size_t i, n;

    strmap_init(&ids);
    yyjson_arr_foreach(spans, i, n, span)
    {
        (void)strmap_put(&ids, slice_str(cli_text(span, "id", "")), span);
    }
    yyjson_arr_foreach(spans, i, n, span)
    {
        const char *kind = cli_text(span, "kind", "");
        yyjson_val *above = strmap_get(&ids, slice_str(cli_text(span, "parent", "")));

        for (int depth = 0; above != NULL && depth < QUERY_INDENT_MAX; depth++) {
            kind = arena_printf(a, "  %s", kind);
            above = strmap_get(&ids, slice_str(cli_text(above, "parent", "")));
        }
        (void)yyjson_set_str(yyjson_obj_get(span, "kind"), kind);
    }
    strmap_deinit(&ids);
}

static void trace_show(struct cli *cli, yyjson_val *trace)
{
    static const struct table_column scores[] = {
        {"name", "SCORE", false}, {"output", "VALUE", true}, {"why", "COMMENT", false}};
    static const struct table_column spans[] = {{"kind", "KIND", false},
                                                {"name", "NAME", false},
                                                {"model", "MODEL", false},
                                                {"code", "CODE", false},
                                                {"input_tokens", "IN", true},
                                                {"output_tokens", "OUT", true},
                                                {"total_us", "TOTAL US", true},
                                                {"at", "AT", false},
                                                {"id", "ID", false}};
    struct table_column facts[TABLE_COLUMNS_MAX];
    struct arena *arena = owned_arena(cli);
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);

    table_add_facts(out, facts, (unsigned)query_item_columns("traces", facts), trace);
    buf_add_u8(out, '\n');
    trace_indent(yyjson_obj_get(trace, "spans"), arena);
    table_add(out, spans, ARRAY_LEN(spans), yyjson_obj_get(trace, "spans"));
    if (yyjson_arr_size(yyjson_obj_get(trace, "scores")) > 0) {
        buf_add_u8(out, '\n');
        table_add(out, scores, ARRAY_LEN(scores), yyjson_obj_get(trace, "scores"));
    }
    if (cli_text(trace, "content_dropped", NULL) != NULL) {
        buf_printf(out, "\nInputs and outputs were not stored. %s\n",
                   cli_text(trace, "content_dropped", ""));
    }
    output_flush(out);
}

int cmd_trace(struct cli *cli)
{
    const bool is_table = cli->args.output == OUTPUT_TABLE;
    yyjson_val *doc = NULL;
    const char *call = cli_path(cli,
                                is_table ? "/admin/v1/traces/%s?with=spans,scores"
                                         : "/admin/v1/traces/%s?with=spans,scores,content",
                                cli->args.words[0]);
    const char *path = cli_param(cli, call, "team", cli_opt(cli, OPT_TEAM));
    int rc;

    rc = path == NULL ? cli_fail(CLI_USAGE, "the ID is too long") : cli_get(cli, path, &doc);
    if (rc == CLI_OK && is_table) {
        trace_show(cli, doc);
    } else if (rc == CLI_OK) {
        output_print(cli->args.output, doc);
    }
    query_warn(doc);
    return rc;
}
