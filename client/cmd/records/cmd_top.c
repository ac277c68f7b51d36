/* The top command shows live traffic. It refreshes in a terminal and prints once otherwise.
 *
 * Every sample queries usage from the same starting hour, so the totals only grow. The difference
 * between two samples gives the rate. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

#define TOP_INTERVAL_MS 2000
#define TOP_ROWS        20 /* The most teams that the table shows. */
#define TOP_ROWS_MIN    3
#define TOP_FRAME_LINES 6 /* Three headings, two blank lines and the cursor's line. */
#define TOP_HOUR_MS     3600000

struct top_sample { /* The responses of one poll. */
    yyjson_val *nodes, *teams, *cluster, *health;
    yyjson_val *recorded; /* NULL if the node keeps no records. */
    uint64_t at_ms;
};
struct top_row {
    yyjson_val *sums;
    uint64_t rate; /* Requests per ten seconds. */
};

static int top_usage(struct cli *cli, const char *by, int64_t from_ms, yyjson_val **ret)
{
    char path[128];

    /* A stale read works without a quorum, which is when this view is needed most. */
    (void)snprintf(path, sizeof path, "/admin/v1/usage?by=%s&from=%lld&limit=10000&stale=true", by,
                   (long long)from_ms);
    return cli_get(cli, path, ret);
}

/* Usage counts attempts, so it has those that a fallback rescued and lacks refusals. The records
 * have what clients saw. */
static yyjson_val *top_recorded(struct cli *cli, int64_t from_ms)
{
    char path[128];
    yyjson_val *doc = NULL;

    (void)snprintf(path, sizeof path, "/admin/v1/requests/sums?by=team&errors=1&since=%lld",
                   (long long)from_ms);
    (void)cli_peek(cli, path, &doc);
    return doc;
}

static int top_take_sample(struct cli *cli, int64_t from_ms, struct top_sample *ret)
{
    int rc = top_usage(cli, "node", from_ms, &ret->nodes);

    rc = rc != CLI_OK ? rc : top_usage(cli, "team", from_ms, &ret->teams);
    rc = rc != CLI_OK ? rc : cli_get(cli, "/admin/v1/cluster", &ret->cluster);
    rc = rc != CLI_OK ? rc : cli_get(cli, "/admin/v1/health", &ret->health);
    ret->recorded = rc == CLI_OK ? top_recorded(cli, from_ms) : NULL;
    ret->at_ms = clock_mono_ms(clock_system());
    return rc;
}

/* --- rates --- */

static uint64_t top_requests(yyjson_val *row)
{
    uint64_t n = 0;

    (void)scan_u64(slice_str(cli_text(row, "requests", "0")), UINT64_MAX, &n);
    return n;
}

static yyjson_val *top_rows(yyjson_val *doc)
{
    return yyjson_obj_get(doc, "rows");
}

static int top_by_rate(const void *a, const void *b)
{
    const struct top_row *x = a, *y = b;
    uint64_t nx, ny;

    if (x->rate != y->rate) {
        return x->rate < y->rate ? 1 : -1;
    }
    nx = top_requests(x->sums);
    ny = top_requests(y->sums);
    return nx < ny ? 1 : nx > ny ? -1 : 0;
}

/* Returns the number of rows and stores them, busiest first, in *ret, which the caller frees. Both
 * responses must be sorted by @key. */
static size_t top_rates(yyjson_val *now, yyjson_val *before, const char *key, uint64_t ms,
                        struct top_row **ret)
{
    yyjson_val *rows = top_rows(now), *row, *old;
    yyjson_arr_iter past = yyjson_arr_iter_with(top_rows(before));
    struct top_row *list = mem_alloc((yyjson_arr_size(rows) + 1) * sizeof *list);
    size_t i, n;

    old = yyjson_arr_iter_next(&past);
    yyjson_arr_foreach(rows, i, n, row)
    {
        const char *name = cli_text(row, key, "");
        uint64_t previous = 0, current = top_requests(row);
        while (old != NULL && strcmp(cli_text(old, key, ""), name) < 0) {
            old = yyjson_arr_iter_next(&past);
        }
        if (old != NULL && strcmp(cli_text(old, key, ""), name) == 0) {
            previous = top_requests(old);
        }
        list[i] = (struct top_row){row, current > previous ? (current - previous) * 10000 / ms : 0};
    }
    qsort(list, yyjson_arr_size(rows), sizeof *list, top_by_rate);
    *ret = list;
    return yyjson_arr_size(rows);
}

/* --- the JSON document behind both -o json and the tables --- */

static void top_add_rate(struct jsonw *w, uint64_t rate)
{
    char text[32];

    (void)snprintf(text, sizeof text, "%llu.%llu", (unsigned long long)(rate / 10),
                   (unsigned long long)(rate % 10));
    jsonw_key(w, "requests_per_second");
    jsonw_raw(w, slice_str(text));
}

static void top_add_nodes(struct jsonw *w, const struct top_sample *now,
                          const struct top_row *rates, size_t n_rates)
{
    yyjson_val *root = now->cluster, *m;
    const char *leader = cli_text(root, "leader", "");
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(root, "members"), i, n, m)
    {
        const char *name = cli_text(m, "name", "");
        uint64_t rate = 0;
        for (size_t k = 0; k < n_rates; k++) {
            rate = strcmp(cli_text(rates[k].sums, "node", ""), name) == 0 ? rates[k].rate : rate;
        }
        jsonw_obj(w);
        jsonw_kstr(w, "name", name);
        jsonw_kstr(w, "role", strcmp(name, leader) == 0 ? "leader" : cli_text(m, "role", ""));
        jsonw_kstr(w, "state", yyjson_is_true(yyjson_obj_get(m, "connected")) ? "answers" : "away");
        top_add_rate(w, rate);
        jsonw_obj_end(w);
    }
}

static void top_add_team(struct jsonw *w, const struct top_row *row, const char *errors)
{
    static const char *const sums[] = {"requests", "errors", "input_tokens", "output_tokens",
                                       "cost_usd"};

    jsonw_obj(w);
    jsonw_kstr(w, "name", cli_text(row->sums, "team", ""));
    top_add_rate(w, row->rate);
    for (size_t k = 0; k < ARRAY_LEN(sums); k++) {
        const bool is_recorded = errors != NULL && strcmp(sums[k], "errors") == 0;

        jsonw_key(w, sums[k]);
        jsonw_raw(w, slice_str(is_recorded ? errors : cli_text(row->sums, sums[k], "0")));
    }
    jsonw_obj_end(w);
}

/* A team whose requests were all refused has no usage, and comes last. */
static void top_add_teams(struct jsonw *w, const struct top_row *rates, size_t n_rates,
                          yyjson_val *recorded, size_t max)
{
    const struct strmap_entry *e;
    struct strmap failed;
    yyjson_val *row;
    size_t i, n;

    strmap_init(&failed);
    yyjson_arr_foreach(yyjson_obj_get(recorded, "items"), i, n, row)
    {
        (void)strmap_put(&failed, slice_str(cli_text(row, "team", "")), row);
    }
    (void)strmap_remove(&failed, SLICE("")); /* Requests without a valid key. */
    for (n = 0; n < n_rates && n < max; n++) {
        row = strmap_remove(&failed, slice_str(cli_text(rates[n].sums, "team", "")));
        top_add_team(w, &rates[n], recorded != NULL ? cli_text(row, "errors", "0") : NULL);
    }
    for (i = 0; n < max && (e = strmap_next(&failed, &i)) != NULL; n++) {
        top_add_team(w, &(struct top_row){e->value, 0}, NULL);
    }
    strmap_deinit(&failed);
}

static void top_add_providers(struct buf *out, const struct top_sample *now)
{
    yyjson_val *items = yyjson_obj_get(now->health, "items");

    cli_add_json(out, items);
}

static yyjson_val *top_join(struct cli *cli, const struct top_sample *now,
                            const struct top_sample *before, size_t max_teams)
{
    uint64_t ms = now->at_ms > before->at_ms ? now->at_ms - before->at_ms : 1;
    struct top_row *nodes, *teams;
    size_t n_nodes = top_rates(now->nodes, before->nodes, "node", ms, &nodes);
    size_t n_teams = top_rates(now->teams, before->teams, "team", ms, &teams);
    yyjson_val *doc = NULL;
    struct buf *text = owned_buf(cli, OUTPUT_BYTES_MAX);
    struct buf *health = owned_buf(cli, OUTPUT_BYTES_MAX);
    struct jsonw w;

    jsonw_init(&w, text);
    jsonw_obj(&w);
    jsonw_key(&w, "nodes");
    jsonw_arr(&w);
    top_add_nodes(&w, now, nodes, n_nodes);
    jsonw_arr_end(&w);
    jsonw_key(&w, "teams");
    jsonw_arr(&w);
    top_add_teams(&w, teams, n_teams, now->recorded, max_teams);
    jsonw_arr_end(&w);
    jsonw_key(&w, "providers");
    top_add_providers(health, now);
    jsonw_raw(&w, buf_slice(health));
    jsonw_obj_end(&w);
    doc = owned_parse(cli, buf_slice(text));
    ASSERT(doc != NULL);
    mem_free(nodes);
    mem_free(teams);
    return doc;
}

/* --- display --- */

/* Returns how many teams can be shown without scrolling the nodes off the screen. */
static size_t top_max_teams(const struct cli *cli, const struct top_sample *l)
{
    size_t taken = TOP_FRAME_LINES + yyjson_arr_size(yyjson_obj_get(l->cluster, "members")) +
                   yyjson_arr_size(yyjson_obj_get(l->health, "items"));
    struct winsize size = {0};

    if (cli->args.output != OUTPUT_TABLE) {
        return SIZE_MAX;
    }
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0 ||
        size.ws_row >= taken + TOP_ROWS) {
        return TOP_ROWS;
    }
    return size.ws_row > taken + TOP_ROWS_MIN ? size.ws_row - taken : TOP_ROWS_MIN;
}

static void top_show(struct cli *cli, yyjson_val *root, bool clear)
{
    static const struct table_column nodes[] = {{"name", "NODE", false},
                                                {"role", "ROLE", false},
                                                {"state", "STATE", false},
                                                {"requests_per_second", "REQUESTS/S", true}};
    static const struct table_column teams[] = {{"name", "TEAM", false},
                                                {"requests_per_second", "REQUESTS/S", true},
                                                {"requests", "REQUESTS", true},
                                                {"errors", "ERRORS", true},
                                                {"input_tokens", "TOKENS IN", true},
                                                {"output_tokens", "OUT", true},
                                                {"cost_usd", "COST USD", true}};
    static const struct table_column providers[] = {{"name", "PROVIDER", false},
                                                    {"state", "STATE", false},
                                                    {"good", "GOOD IN 10 S", true},
                                                    {"bad", "BAD", true}};

    if (cli->args.output != OUTPUT_TABLE) {
        output_print(cli->args.output, root);
        return;
    }
    if (clear) {
        terminal_control(stdout, "\033[H\033[2J");
    }
    cli_show(cli, yyjson_obj_get(root, "nodes"), nodes, ARRAY_LEN(nodes));
    terminal_printf("\n");
    cli_show(cli, yyjson_obj_get(root, "teams"), teams, ARRAY_LEN(teams));
    terminal_printf("\n");
    cli_show(cli, yyjson_obj_get(root, "providers"), providers, ARRAY_LEN(providers));
    (void)fflush(stdout);
}

int cmd_top(struct cli *cli)
{
    bool is_live = cli->args.output == OUTPUT_TABLE && isatty(STDOUT_FILENO);
    int64_t from_ms = clock_wall_ms(clock_system()) / TOP_HOUR_MS * TOP_HOUR_MS;
    struct top_sample before = {0}, now = {0};
    const size_t start = owned_mark(cli);
    int rc = top_take_sample(cli, from_ms, &before);

    /* In a terminal, an unreachable node is retried. Any other error ends the command. */
    while (rc == CLI_OK || (is_live && rc == CLI_UNREACHABLE && !ferror(stdout))) {
        const size_t mark = owned_mark(cli);

        (void)poll(NULL, 0, TOP_INTERVAL_MS);
        rc = top_take_sample(cli, from_ms, &now);
        if (rc != CLI_OK) {
            owned_release(cli, mark);
            continue;
        }
        top_show(cli, top_join(cli, &now, &before, top_max_teams(cli, &now)), is_live);
        owned_release_between(cli, start, mark);
        before = now;
        if (!is_live) {
            break;
        }
    }
    return rc;
}
