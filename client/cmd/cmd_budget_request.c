/* The commands for requests for more budget: budget ask, requests, approve and decline. */
#include "base/check.h"
#include "client/cmd/cmd.h"

#define REQUESTS_PATH "/admin/v1/budget_requests"

static void request_print(struct cli *cli, yyjson_val *request)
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

    cli_show_facts(cli, request, facts, ARRAY_LEN(facts));
}

/* Posts the AMOUNT argument, --reason as the member @reason_key, and @budget unless it is NULL. */
static int request_post(struct cli *cli, const char *path, const char *budget,
                        const char *reason_key)
{
    yyjson_val *doc = NULL;
    struct buf *body = owned_buf(cli, CLI_PATH_BYTES_MAX);
    struct jsonw w;
    int rc;

    jsonw_init(&w, body);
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
    rc = body->full ? cli_fail(CLI_USAGE, "the name or the reason is too long")
                    : cli_call(cli, "POST", path, body, &doc);
    if (rc == CLI_OK) {
        request_print(cli, doc);
    }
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
    const char *path = cli_path(cli, REQUESTS_PATH "/%s/%s", cli->args.words[0], action);

    return path == NULL ? cli_fail(CLI_USAGE, "the id is too long")
                        : request_post(cli, path, NULL, "comment");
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

    return cli_show_items(cli, path, columns, ARRAY_LEN(columns));
}
