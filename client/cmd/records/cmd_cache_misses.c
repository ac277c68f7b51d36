/* `cache misses` ranks the causes of prompt cache misses by their loss, each with its fix. */
#include <string.h>

#include "base/arena.h"
#include "base/jsonw.h"
#include "base/text/split.h"
#include "base/wording/cache_fix.h"
#include "client/cmd/cmd.h"
#include "client/output.h"

#define MISSES_BODY_BYTES (1u << 20)
#define MISSES_KEYS_MAX   5 /* A query groups by six fields at most, and one is the detail. */

struct misses_report {
    struct arena arena;
    const char *keys[MISSES_KEYS_MAX]; /* The fields to group by. The first is the cause. */
    size_t n_keys;
    bool by_detail;
};

static int misses_read_keys(const struct cli *cli, struct misses_report *r)
{
    struct slice rest = slice_str(cli_opt(cli, OPT_BY) != NULL ? cli_opt(cli, OPT_BY) : "");

    r->keys[r->n_keys++] = "cache_miss";
    while (rest.n > 0) {
        const char *name = arena_strdup(&r->arena, slice_trim(split_next(&rest, ',')));
        if (strcmp(name, "detail") == 0 || strcmp(name, "cache_miss_detail") == 0) {
            r->by_detail = true;
        } else if (strcmp(name, "cause") != 0 && strcmp(name, "cache_miss") != 0) {
            if (r->n_keys == MISSES_KEYS_MAX) {
                return cli_fail(CLI_USAGE, "--by takes at most %d fields besides cause and detail",
                                MISSES_KEYS_MAX - 1);
            }
            r->keys[r->n_keys++] = name;
        }
    }
    return CLI_OK;
}

/* The source is `records`, because a write that was never read is an event of its own. */
static int misses_query(struct cli *cli, const struct misses_report *r, bool with_detail,
                        const char *limit, yyjson_val **ret)
{
    struct buf *body = owned_buf(cli, MISSES_BODY_BYTES);
    struct jsonw w;
    int rc;

    jsonw_init(&w, body);
    jsonw_obj(&w);
    jsonw_kstr(&w, "from", "records");
    jsonw_kstr(&w, "since", cli_opt(cli, OPT_SINCE) != NULL ? cli_opt(cli, OPT_SINCE) : "7d");
    if (cli_opt(cli, OPT_UNTIL) != NULL) {
        jsonw_kstr(&w, "until", cli_opt(cli, OPT_UNTIL));
    }
    jsonw_kstr(&w, "limit", limit);
    jsonw_kstr(&w, "measures", "count,sum(cache_loss)");
    jsonw_kstr(&w, "sort", "-sum(cache_loss),-count");
    jsonw_key(&w, "filter");
    jsonw_arr(&w);
    jsonw_str(&w, "cache_miss=*");
    for (unsigned i = 0; i < cli->args.n_words; i++) {
        jsonw_str(&w, cli->args.words[i]);
    }
    jsonw_arr_end(&w);
    jsonw_key(&w, "group");
    jsonw_arr(&w);
    for (size_t i = 0; i < r->n_keys; i++) {
        jsonw_str(&w, r->keys[i]);
    }
    if (with_detail) {
        jsonw_str(&w, "cache_miss_detail");
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    rc = body->full ? cli_fail(CLI_USAGE, "the filter is too long")
                    : cli_call(cli, "POST", "/admin/v1/query", body, ret);
    return rc == CLI_OK ? cmd_query_check_complete(cli, *ret) : rc;
}

/* Returns the detail that has lost most in @group. @details is in that order. */
static const char *misses_top_detail(const struct misses_report *r, yyjson_val *group,
                                     yyjson_val *details)
{
    yyjson_val *other;
    size_t i, n;

    yyjson_arr_foreach(details, i, n, other)
    {
        size_t k = 0;
        while (k < r->n_keys && yyjson_equals(yyjson_obj_get(group, r->keys[k]),
                                              yyjson_obj_get(other, r->keys[k]))) {
            k++;
        }
        if (k == r->n_keys) {
            return cli_text(other, "cache_miss_detail", "");
        }
    }
    return "";
}

static void misses_copy(struct jsonw *w, const char *key, yyjson_val *v)
{
    jsonw_key(w, key);
    jsonw_val(w, v);
}

static void misses_write_rows(const struct misses_report *r, yyjson_val *groups,
                              yyjson_val *details, struct buf *out)
{
    yyjson_val *group;
    struct jsonw w;
    size_t i, n;

    jsonw_init(&w, out);
    jsonw_arr(&w);
    yyjson_arr_foreach(groups, i, n, group)
    {
        const char *cause = cli_text(group, "cache_miss", "");
        jsonw_obj(&w);
        jsonw_kstr(&w, "cause", cause);
        for (size_t k = 1; k < r->n_keys; k++) {
            misses_copy(&w, r->keys[k], yyjson_obj_get(group, r->keys[k]));
        }
        misses_copy(&w, "requests", yyjson_obj_get(group, "count"));
        misses_copy(&w, "loss_usd", yyjson_obj_get(group, "sum(cache_loss)"));
        jsonw_kstr(&w, "detail",
                   r->by_detail ? cli_text(group, "cache_miss_detail", "")
                                : misses_top_detail(r, group, details));
        jsonw_kstr(&w, "fix", cache_fix(cause));
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
}

static void misses_show(struct cli *cli, struct misses_report *r, yyjson_val *rows)
{
    struct table_column columns[MISSES_KEYS_MAX + 4] = {{"cause", "CAUSE", false}};
    unsigned n = 1;

    for (; n < r->n_keys; n++) {
        char *title = arena_strdup(&r->arena, slice_str(r->keys[n]));
        for (char *c = title; *c != 0; c++) {
            *c = *c >= 'a' && *c <= 'z' ? (char)(*c - 'a' + 'A') : *c;
        }
        columns[n] = (struct table_column){r->keys[n], title, false};
    }
    columns[n++] = (struct table_column){"requests", "REQUESTS", true};
    columns[n++] = (struct table_column){"loss_usd", "LOST USD", true};
    columns[n++] = (struct table_column){"detail", r->by_detail ? "DETAIL" : "TOP DETAIL", false};
    columns[n++] = (struct table_column){"fix", "FIX", false};
    if (yyjson_arr_size(rows) == 0 && cli->args.output == OUTPUT_TABLE) {
        (void)cli_fail(CLI_OK, "no prompt cache misses in this period");
    } else {
        cli_show(cli, rows, columns, n);
    }
}

static void misses_report(struct cli *cli, struct misses_report *r, yyjson_val *response,
                          yyjson_val *details)
{
    yyjson_val *groups = yyjson_obj_get(response, "groups");
    yyjson_val *rows = NULL;
    uint64_t total = 0;
    struct buf *json = owned_buf(cli, OUTPUT_BYTES_MAX);

    misses_write_rows(r, groups, yyjson_obj_get(details, "groups"), json);
    rows = owned_parse(cli, buf_slice(json));
    misses_show(cli, r, rows);
    (void)scan_u64(slice_str(cli_text(response, "total", "0")), UINT64_MAX, &total);
    if (cli_opt(cli, OPT_LIMIT) == NULL && total > yyjson_arr_size(groups)) {
        (void)cli_fail(CLI_OK, "showing the first %zu; --limit shows more",
                       yyjson_arr_size(groups));
    }
    if (cli_text(response, "warning", NULL) != NULL) {
        (void)cli_fail(CLI_OK, "warning: %s", cli_text(response, "warning", ""));
    }
}

int cmd_cache_misses(struct cli *cli)
{
    const char *limit = cli_opt(cli, OPT_LIMIT) != NULL ? cli_opt(cli, OPT_LIMIT) : "50";
    struct misses_report r = {.n_keys = 0};
    yyjson_val *groups = NULL, *details = NULL;
    int rc;

    arena_init(&r.arena, NULL);
    rc = misses_read_keys(cli, &r);
    rc = rc == CLI_OK ? misses_query(cli, &r, r.by_detail, limit, &groups) : rc;
    if (rc == CLI_OK && !r.by_detail) {
        rc = misses_query(cli, &r, true, "10000", &details);
    }
    if (rc == CLI_OK) {
        misses_report(cli, &r, groups, details);
    }
    arena_deinit(&r.arena);
    return rc;
}
