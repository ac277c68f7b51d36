/* The experiment commands and dataset show. They use the admin API under datasets/NAME, or under
 * experiments for those without a dataset. */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/text/split.h"
#include "base/text/utf8.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

#define EXPERIMENT_POLL_MS    500
#define EXPERIMENT_CELL_BYTES 100

static const struct table_column experiment_columns[] = {
    {"id", "ID", false},          {"name", "NAME", false},     {"state", "STATE", false},
    {"runs", "RUNS", true},       {"failed", "FAILED", true},  {"cost_usd", "COST USD", true},
    {"mean_ms", "MEAN MS", true}, {"scores", "SCORES", false},
};

/* Calls the experiments of @dataset, which may be NULL, if @ids is NULL. Otherwise fetches a page
 * of items with the runs of the experiments in @ids. */
static int experiment_call(struct cli *cli, const char *dataset, const char *ids, const char *page,
                           const struct buf *body, yyjson_val **ret)
{
    struct buf *path = owned_buf(cli, CLI_PATH_BYTES_MAX);

    buf_add_str(path, dataset != NULL ? "/admin/v1/datasets" : "/admin/v1/experiments");
    if (dataset != NULL) {
        http_add_segment(path, dataset);
    }
    if (ids != NULL) {
        buf_printf(path, "/items?%s&experiments=", page);
        http_add_query(path, ids);
    } else if (dataset != NULL) {
        buf_add_str(path, "/experiments");
    }
    if (cli_opt(cli, OPT_TEAM) != NULL) {
        buf_add_str(path, ids != NULL ? "&team=" : "?team=");
        http_add_query(path, cli_opt(cli, OPT_TEAM));
    }
    buf_add_u8(path, 0);
    *ret = NULL;
    return path->full ? cli_fail(CLI_USAGE, "the arguments are too long")
                      : cli_call(cli, body != NULL ? "POST" : "GET", path->p, body, ret);
}

static void experiment_warn(yyjson_val *response)
{
    if (yyjson_is_true(yyjson_obj_get(response, "incomplete"))) {
        (void)cli_fail(CLI_OK, "warning: not all results could be read, so some are missing");
    }
}

static void experiment_scores(struct buf *out, yyjson_val *scores, const char *member)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(scores, i, n, one)
    {
        buf_add_str(out, out->n > 0 ? "  " : "");
        table_add_cell(out, yyjson_obj_get(one, "name"));
        buf_add_u8(out, '=');
        table_add_cell(out, yyjson_obj_get(one, member));
    }
}

static void experiment_show(struct cli *cli, yyjson_val *all)
{
    yyjson_mut_doc *copy = owned_mut_doc(cli);
    yyjson_mut_val *rows = yyjson_mut_arr(copy);
    yyjson_val *table, *one;
    struct buf *text = owned_buf(cli, OUTPUT_BYTES_MAX);
    size_t i, n;

    yyjson_arr_foreach(all, i, n, one)
    {
        yyjson_mut_val *row = yyjson_val_mut_copy(copy, one);

        buf_clear(text);
        experiment_scores(text, yyjson_obj_get(one, "scores"), "mean");
        experiment_scores(text, yyjson_obj_get(one, "experiment_scores"), "mean");
        (void)yyjson_mut_obj_put(row, yyjson_mut_str(copy, "scores"),
                                 yyjson_mut_strncpy(copy, text->p, text->n));
        (void)yyjson_mut_arr_append(rows, row);
    }
    table = owned_doc(cli, yyjson_mut_val_imut_copy(rows, NULL));
    cli_show(cli, cli->args.output == OUTPUT_TABLE ? table : all, experiment_columns,
             ARRAY_LEN(experiment_columns));
}

int cmd_experiment_list(struct cli *cli)
{
    yyjson_val *doc;
    int rc = experiment_call(cli, cli->args.n_words > 0 ? cli->args.words[0] : NULL, NULL, NULL,
                             NULL, &doc);

    if (rc == CLI_OK) {
        experiment_warn(doc);
        experiment_show(cli, table_at(doc, "items"));
    }
    return rc;
}

/* --- dataset show --- */

/* Appends @v as JSON, which escapes control characters. Long values are truncated at a character
 * boundary. */
static void experiment_value(struct buf *out, yyjson_val *v)
{
    size_t end = out->n + EXPERIMENT_CELL_BYTES;

    cli_add_json(out, v);
    if (out->n > end) {
        out->n = utf8_cut(buf_slice(out), end).n;
        buf_add_str(out, "...");
    }
}

static void experiment_item(struct buf *out, yyjson_val *item, yyjson_val *experiments)
{
    yyjson_val *run;
    size_t i, n;

    experiment_value(out, yyjson_obj_get(item, "input"));
    buf_add_str(out, "\n  expected: ");
    experiment_value(out, yyjson_obj_get(item, "expected"));
    yyjson_arr_foreach(yyjson_obj_get(item, "runs"), i, n, run)
    {
        bool failed = cli_text(run, "error", "")[0] != 0;

        buf_add_str(out, "\n  ");
        table_add_cell(out, yyjson_obj_get(yyjson_arr_get(experiments, i), "name"));
        buf_add_str(out, failed ? " failed: " : ": ");
        experiment_value(out, yyjson_is_obj(run) ? yyjson_obj_get(run, failed ? "error" : "output")
                                                 : run);
        experiment_scores(out, yyjson_obj_get(run, "scores"), "value");
    }
}

static int experiment_items(struct cli *cli, const char *dataset, const char *ids)
{
    const char *first = dataset != NULL ? "limit=1000&summaries=false" : "limit=1000";
    char page[96];
    yyjson_val *item, *root;
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);
    int rc = CLI_OK;
    size_t i, n;
    const size_t mark = owned_mark(cli);

    (void)snprintf(page, sizeof page, "%s", first);
    for (bool more = true; more;) {
        rc = experiment_call(cli, dataset, ids, page, NULL, &root);
        yyjson_arr_foreach(yyjson_obj_get(root, "items"), i, n, item)
        {
            if (cli->args.output == OUTPUT_TABLE) {
                experiment_item(out, item, yyjson_obj_get(root, "experiments"));
            } else {
                cli_add_json(out, item);
            }
            buf_add_u8(out, '\n');
        }
        output_flush(out);
        more = yyjson_obj_get(root, "next") != NULL && !output_is_closed();
        if (!more) {
            experiment_warn(root);
        }
        (void)snprintf(page, sizeof page, "%s&after=%s", first, cli_text(root, "next", ""));
        owned_release(cli, mark);
    }
    return rc;
}

int cmd_dataset_show(struct cli *cli)
{
    return experiment_items(cli, cli->args.words[0],
                            cli->args.n_words > 1 ? cli->args.words[1] : "");
}

int cmd_experiment_show(struct cli *cli)
{
    return experiment_items(cli, NULL, cli->args.words[0]);
}

/* --- experiment stop and delete --- */

static int experiment_end(struct cli *cli, bool deletes)
{
    const char *call = cli_path(cli,
                                deletes ? "/admin/v1/datasets/%s/experiments?id=%s"
                                        : "/admin/v1/datasets/%s/experiments/stop?id=%s",
                                cli->args.words[0], cli->args.words[1]);
    const char *path = cli_param(cli, call, "team", cli_opt(cli, OPT_TEAM));
    yyjson_val *doc = NULL;
    const int rc = path == NULL ? cli_fail(CLI_USAGE, "the arguments are too long")
                                : cli_call(cli, deletes ? "DELETE" : "POST", path, NULL, &doc);
    const char *done = deletes ? "deleted" : "stopped";

    if (rc == CLI_OK) {
        terminal_printf("experiment %s %s\n", cli->args.words[1],
                        yyjson_is_true(yyjson_obj_get(doc, "repeated")) ? "had ended already"
                                                                        : done);
    }
    return rc;
}

int cmd_experiment_stop(struct cli *cli)
{
    return experiment_end(cli, false);
}

int cmd_experiment_delete(struct cli *cli)
{
    return experiment_end(cli, true);
}

/* --- experiment run --- */

static struct slice experiment_list(const struct cli *cli, enum args_option option)
{
    return slice_str(cli_opt(cli, option) != NULL ? cli_opt(cli, option) : "");
}

/* Writes one variant for each combination of prompt and model. */
static void experiment_body(const struct cli *cli, struct buf *body)
{
    struct slice prompts = experiment_list(cli, OPT_PROMPT);
    struct jsonw w;

    jsonw_init(&w, body);
    jsonw_obj(&w);
    jsonw_kstr(&w, "key", cli_opt(cli, OPT_KEY));
    jsonw_key(&w, "variants");
    jsonw_arr(&w);
    do {
        struct slice prompt = slice_trim(split_next(&prompts, ','));
        struct slice models = experiment_list(cli, OPT_MODEL);

        do {
            jsonw_obj(&w);
            jsonw_kslice(&w, "prompt", prompt);
            jsonw_kslice(&w, "model", slice_trim(split_next(&models, ',')));
            jsonw_obj_end(&w);
        } while (models.n > 0);
    } while (prompts.n > 0 && !body->full);
    jsonw_arr_end(&w);
    jsonw_key(&w, "evaluators");
    jsonw_arr(&w);
    for (struct slice rest = experiment_list(cli, OPT_EVALUATOR); rest.n > 0;) {
        jsonw_slice(&w, slice_trim(split_next(&rest, ',')));
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}

static int experiment_wait(struct cli *cli, const char *ids)
{
    bool running = true, failed = false;
    yyjson_val *all, *one, *doc;
    size_t i, n;
    const size_t mark = owned_mark(cli);

    /* Each poll reads all runs so far, so the pauses grow. */
    for (int ms = EXPERIMENT_POLL_MS; running; ms += ms < 10 * EXPERIMENT_POLL_MS ? ms / 2 : 0) {
        int rc;

        (void)poll(NULL, 0, ms);
        rc = experiment_call(cli, cli->args.words[0], ids, "limit=1", NULL, &doc);
        if (rc != CLI_OK) {
            return rc;
        }
        running = false;
        all = table_at(doc, "experiments");
        yyjson_arr_foreach(all, i, n, one)
        {
            running = running || yyjson_equals_str(yyjson_obj_get(one, "state"), "running");
            failed = failed || yyjson_equals_str(yyjson_obj_get(one, "state"), "stopped") ||
                     strcmp(cli_text(one, "failed", "0"), "0") != 0;
        }
        if (!running) {
            experiment_show(cli, all);
        }
        owned_release(cli, mark);
    }
    return failed
               ? cli_fail(
                     CLI_REFUSED,
                     "some items failed or were not run; 'quoratectl dataset show' has the details")
               : CLI_OK;
}

int cmd_experiment_run(struct cli *cli)
{
    yyjson_val *id, *doc;
    struct buf *text = owned_buf(cli, CLI_PATH_BYTES_MAX);
    size_t i, n;
    int rc;

    if (cli_opt(cli, OPT_KEY) == NULL ||
        (cli_opt(cli, OPT_PROMPT) == NULL && cli_opt(cli, OPT_MODEL) == NULL)) {
        return cli_fail(CLI_USAGE, "--key (the name of the key to charge) and at least one of "
                                   "--prompt and --model are required");
    }
    experiment_body(cli, text);
    rc = experiment_call(cli, cli->args.words[0], NULL, NULL, text, &doc);
    if (rc == CLI_OK) {
        buf_clear(text);
        yyjson_arr_foreach(table_at(doc, "ids"), i, n, id)
        {
            buf_add_str(text, i > 0 ? "," : "");
            table_add_cell(text, id);
        }
        buf_add_u8(text, 0);
        terminal_eprintf("For the results of each item, run: quoratectl dataset show %s %s\n",
                         cli->args.words[0], text->p);
        rc = experiment_wait(cli, text->p);
    }
    return rc;
}
