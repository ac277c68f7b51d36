/* The commands for requests for more budget: budget ask, requests, approve and decline. */
#include "base/check.h"
#include "client/cmd/cmd.h"
#include "client/output.h"

#define REQUESTS_PATH "/admin/v1/budget_requests"

static void request_print(const struct cli *cli, yyjson_val *request)
{
    static const struct table_column facts[] = {{"id", "id", false},
                                                {"status", "status", false},
                                                {"budget", "budget", false},
                                                {"requester", "requester", false},
                                                {"amount", "amount", false},
                                                {"granted", "granted", false},
                                                {"unit", "unit", false},
                                                {"until", "until", false},
                                                {"approval_url", "link", false}};
    struct buf out;

    if (cli->args.output != OUTPUT_TABLE) {
        output_print(cli->args.output, request);
        return;
    }
    buf_init(&out, OUTPUT_BYTES_MAX);
    table_add_facts(&out, facts, ARRAY_LEN(facts), request);
    output_flush(&out);
    buf_deinit(&out);
}

/* Posts the AMOUNT argument, --reason as the member @reason_key, and @budget unless it is NULL. */
static int request_post(struct cli *cli, const char *path, const char *budget,
                        const char *reason_key)
{
    yyjson_doc *doc = NULL;
    struct buf body;
    struct jsonw w;
    int rc;

    buf_init(&body, CLI_PATH_BYTES_MAX);
    jsonw_init(&w, &body);
    jsonw_obj(&w);
    if (budget != NULL) {
        jsonw_kstr(&w, "budget", budget);
    }
    if (cli->args.n_words > 1) {
        jsonw_kstr(&w, "amount", cli->args.words[1]);
    }
    if (cli_opt(cli, OPT_REASON) != NULL) {
        jsonw_kstr(&w, reason_key, cli_opt(cli, OPT_REASON));
    }
    jsonw_obj_end(&w);
    rc = body.full ? cli_fail(CLI_USAGE, "the name or the reason is too long")
                   : cli_call(cli, "POST", path, &body, &doc);
    if (rc == CLI_OK) {
        request_print(cli, yyjson_doc_get_root(doc));
    }
    yyjson_doc_free(doc);
    buf_deinit(&body);
    return rc;
}

int cmd_budget_ask(struct cli *cli)
{
    if (cli_opt(cli, OPT_REASON) == NULL) {
        return cli_fail(CLI_USAGE, "--reason is required; whoever decides will read it");
    }
    return request_post(cli, "/admin/v1/self/budget_requests", cli->args.words[0], "reason");
}

static int request_decide(struct cli *cli, const char *action)
{
    struct buf path;
    int rc;

    buf_init(&path, CLI_PATH_BYTES_MAX);
    buf_add_str(&path, REQUESTS_PATH);
    http_add_segment(&path, cli->args.words[0]);
    buf_printf(&path, "/%s", action);
    buf_add_u8(&path, 0);
    rc = path.full ? cli_fail(CLI_USAGE, "the id is too long")
                   : request_post(cli, path.p, NULL, "comment");
    buf_deinit(&path);
    return rc;
}

int cmd_budget_approve(struct cli *cli)
{
    return request_decide(cli, "approve");
}

int cmd_budget_decline(struct cli *cli)
{
    return request_decide(cli, "decline");
}

int cmd_budget_requests(struct cli *cli)
{
    static const struct table_column columns[] = {
        {"id", "ID", false},         {"status", "STATUS", false}, {"requester", "REQUESTER", false},
        {"budget", "BUDGET", false}, {"amount", "AMOUNT", true},  {"unit", "UNIT", false},
        {"spent", "SPENT", true},    {"limit", "LIMIT", true},    {"created_at", "CREATED", false},
        {"reason", "REASON", false}};
    const char *path = cli_opt(cli, OPT_ALL) ? REQUESTS_PATH : REQUESTS_PATH "?status=pending";
    yyjson_doc *doc = NULL;
    const int rc = cli_get(cli, path, &doc);

    if (rc == CLI_OK) {
        cli_show(cli, yyjson_obj_get(yyjson_doc_get_root(doc), "items"), columns,
                 ARRAY_LEN(columns));
    }
    yyjson_doc_free(doc);
    return rc;
}
