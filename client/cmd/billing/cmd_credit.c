/* The credit commands, except for credit import: balances of prepaid budgets, and their entries. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/wording/rounded.h"
#include "client/cmd/cmd.h"
#include "client/terminal.h"

static const struct table_column credit_budget_columns[] = {
    {"budget", "BUDGET", false},  {"each", "EACH", false},       {"accounts", "ACCOUNTS", true},
    {"credit", "CREDIT", true},   {"charges", "CHARGES", true},  {"presumed", "PRESUMED", true},
    {"balance", "BALANCE", true}, {"deleted", "DELETED", false}, {"released", "RELEASED", true},
    {"loss", "LOSS", true},
};

static const struct table_column account_columns[] = {
    {"budget", "BUDGET", false},  {"customer", "CUSTOMER", false}, {"credit", "CREDIT", true},
    {"charges", "CHARGES", true}, {"presumed", "PRESUMED", true},  {"balance", "BALANCE", true},
    {"low", "LOW", false},        {"held", "HELD BY JOBS", true},
};

static const struct table_column entry_columns[] = {
    {"at", "TIME", false},           {"type", "TYPE", false},     {"budget", "BUDGET", false},
    {"customer", "CUSTOMER", false}, {"amount", "AMOUNT", true},  {"id", "ID", false},
    {"who", "WHO", false},           {"reason", "REASON", false},
};

/* --- reading --- */

int cmd_credit_status(struct cli *cli)
{
    yyjson_val *doc = NULL, *items;
    const int rc = cli_list(cli, "/admin/v1/credit", &doc, &items);
    const char *restored = cli_text(yyjson_obj_get(doc, "suspended"), "restored_from", NULL);

    if (rc == CLI_OK) {
        cli_show(cli, items, credit_budget_columns, ARRAY_LEN(credit_budget_columns));
    }
    if (rc == CLI_OK && restored != NULL) {
        (void)cli_fail(CLI_OK,
                       "prepaid budgets refuse requests, because the cluster was restored to %s. "
                       "Book what happened later with 'credit import', then run 'credit resume'",
                       restored);
    }
    return rc;
}

static int credit_show_csv(struct cli *cli, yyjson_val *items, const struct table_column *columns,
                           unsigned n)
{
    struct buf *out = owned_buf(cli, SIZE_MAX);
    int rc = CLI_OK;

    table_add_csv(out, columns, n, items, true);
    if (!terminal_write(buf_slice(out))) {
        rc = cli_fail(CLI_REFUSED, "cannot write to standard output");
    }
    return rc;
}

static int credit_show(struct cli *cli, const char *what, const struct table_column *columns,
                       unsigned n)
{
    yyjson_val *doc = NULL, *items = NULL;
    const char *path = cli_path(cli, "/admin/v1/credit/%s?budget=%s", what, cli->args.words[0]);
    int rc;

    path = cli_param(cli, path, "customer", cli_opt(cli, OPT_CUSTOMER));
    rc = cli_pages(cli, path, &doc, &items);
    if (rc == CLI_OK && cli->args.output == OUTPUT_CSV) {
        rc = credit_show_csv(cli, items, columns, n);
    } else if (rc == CLI_OK) {
        cli_show(cli, items, columns, n);
    }
    return rc;
}

int cmd_credit_list(struct cli *cli)
{
    return credit_show(cli, "accounts", account_columns, ARRAY_LEN(account_columns));
}

int cmd_credit_history(struct cli *cli)
{
    return credit_show(cli, "entries", entry_columns, ARRAY_LEN(entry_columns));
}

/* --- changing --- */

/* Posts the members whose value is not NULL. The list ends with a NULL name. */
static int credit_post(struct cli *cli, const char *path, const char *const (*members)[2],
                       yyjson_val **ret)
{
    struct buf *body = owned_buf(cli, CLI_PATH_BYTES_MAX);
    struct jsonw w;

    jsonw_init_obj(&w, body);
    for (; (*members)[0] != NULL; members++) {
        if ((*members)[1] != NULL) {
            jsonw_kstr(&w, (*members)[0], (*members)[1]);
        }
    }
    jsonw_obj_end(&w);
    return body->full ? cli_fail(CLI_USAGE, "an argument is too long")
                      : cli_call(cli, "POST", path, body, ret);
}

static int credit_book(struct cli *cli, const char *type, const char *done)
{
    const char *const members[][2] = {{"type", type},
                                      {"budget", cli->args.words[0]},
                                      {"amount", cli->args.words[1]},
                                      {"customer", cli_opt(cli, OPT_CUSTOMER)},
                                      {"id", cli_opt(cli, OPT_ID)},
                                      {"reason", cli_opt(cli, OPT_REASON)},
                                      {NULL, NULL}};
    yyjson_val *account, *root = NULL;
    int rc;

    if (cli_opt(cli, OPT_ID) == NULL) {
        return cli_fail(CLI_USAGE, "--id is required; with the payment's id, repeating the command "
                                   "books it only once");
    }
    rc = credit_post(cli, "/admin/v1/credit/entries", members, &root);
    account = yyjson_obj_get(root, "account");
    if (rc == CLI_OK) {
        char usd[AMOUNT_TEXT_BYTES];

        terminal_printf("%s USD %s%s; the balance is %s USD\n",
                        cli_text(yyjson_obj_get(root, "entry"), "amount", "?"),
                        yyjson_is_true(yyjson_obj_get(root, "repeated")) ? "already " : "", done,
                        rounded_usd_text(cli_text(account, "balance", "?"), usd));
    }
    if (rc == CLI_OK && yyjson_obj_get(account, "alias_of") != NULL) {
        (void)cli_fail(CLI_OK, "this customer is an alias, and the person's logins do not use its "
                               "credit; 'credit list -o json' names the person");
    }
    return rc;
}

int cmd_credit_add(struct cli *cli)
{
    return credit_book(cli, "top_up", "added");
}

int cmd_credit_refund(struct cli *cli)
{
    return credit_book(cli, "refund", "refunded");
}

int cmd_credit_chargeback(struct cli *cli)
{
    return credit_book(cli, "chargeback", "charged back");
}

int cmd_credit_charge(struct cli *cli)
{
    return credit_book(cli, "charge", "charged");
}

int cmd_credit_reverse(struct cli *cli)
{
    return credit_book(cli, "reversal", "of charges reversed");
}

int cmd_credit_release(struct cli *cli)
{
    const char *const members[][2] = {{"node", cli_opt(cli, OPT_NODE)},
                                      {"budget", cli->args.n_words > 0 ? cli->args.words[0] : NULL},
                                      {"reason", cli_opt(cli, OPT_REASON)},
                                      {NULL, NULL}};
    yyjson_val *doc = NULL;
    int rc;

    if (cli_opt(cli, OPT_NODE) == NULL || cli_opt(cli, OPT_REASON) == NULL) {
        return cli_fail(CLI_USAGE, "--node and --reason are required");
    }
    rc = credit_post(cli, "/admin/v1/credit/release", members, &doc);
    if (rc == CLI_OK) {
        terminal_printf("accounts released: %s\n", yyjson_get_raw(yyjson_obj_get(doc, "accounts")));
    }
    return rc;
}

int cmd_credit_resume(struct cli *cli)
{
    const char *const members[][2] = {{"reason", cli_opt(cli, OPT_REASON)}, {NULL, NULL}};
    yyjson_val *doc = NULL;
    int rc;

    if (cli_opt(cli, OPT_REASON) == NULL) {
        return cli_fail(CLI_USAGE, "--reason is required; the reason is recorded in the audit log");
    }
    rc = credit_post(cli, "/admin/v1/credit/resume", members, &doc);
    if (rc == CLI_OK) {
        terminal_printf("%s\n", yyjson_is_true(yyjson_obj_get(doc, "resumed"))
                                    ? "prepaid budgets accept requests again"
                                    : "prepaid credit was not suspended");
    }
    return rc;
}
