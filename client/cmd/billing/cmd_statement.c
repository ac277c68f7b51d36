/* statement, and month list, show and close. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "client/cmd/cmd.h"
#include "client/output.h"
#include "client/terminal.h"

static const struct table_column statement_columns[] = {
    {"description", "DESCRIPTION", false},  {"provider", "PROVIDER", false},
    {"requests", "REQUESTS", true},         {"input_tokens", "INPUT", true},
    {"output_tokens", "OUTPUT", true},      {"rounded_usd", "USD", true},
    {"rounded_cost_usd", "OUR COST", true},
};

static const struct table_column statement_payment_columns[] = {
    {"date", "DATE", false},
    {"type", "TYPE", false},
    {"id", "PAYMENT ID", false},
    {"rounded_usd", "USD", true},
};

static const struct table_column month_columns[] = {
    {"month", "MONTH", false},
    {"status", "STATUS", false},
    {"ledger_usd", "LEDGER USD", true},
    {"corrections_usd", "CORRECTIONS", true},
    {"cost_usd", "OUR COST", true},
    {"charged_usd", "CHARGED", true},
    {"unpriced_requests", "UNPRICED", true},
};

static const struct table_column month_provider_columns[] = {
    {"provider", "PROVIDER", false},          {"ledger_usd", "LEDGER USD", true},
    {"unconfirmed_usd", "UNCONFIRMED", true}, {"late_usd", "LATE", true},
    {"corrections_usd", "CORRECTIONS", true}, {"closed", "CLOSED", false},
    {"invoice_id", "INVOICE", false},         {"unpriced_requests", "UNPRICED", true},
};

static const struct table_column month_invoice_columns[] = {
    {"invoice_id", "INVOICE", false},  {"providers", "PROVIDERS", false},
    {"amount_usd", "USD", true},       {"corrections_usd", "CORRECTIONS", true},
    {"currency", "CURRENCY", false},   {"total", "TOTAL", true},
    {"booked_in", "BOOKED IN", false}, {"closed_by", "BY", false},
    {"closed_at", "AT", false},        {"replaced", "REPLACED", false},
};

/* --- statement --- */

static void statement_add_title(struct buf *out, yyjson_val *item)
{
    static const char *const subjects[] = {"team", "budget", "customer"};

    if (yyjson_obj_get(item, "by") != NULL) {
        const bool has_value = yyjson_get_len(yyjson_obj_get(item, "value")) > 0;

        buf_add_str(out, has_value ? "" : "without ");
        table_add_cell(out, yyjson_obj_get(item, "by"));
        if (has_value) {
            buf_add_u8(out, ' ');
            table_add_cell(out, yyjson_obj_get(item, "value"));
        }
        buf_add_str(out, ", ");
    }
    for (size_t i = 0; i < ARRAY_LEN(subjects); i++) {
        yyjson_val *name = yyjson_obj_get(item, subjects[i]);

        if (yyjson_get_len(name) > 0) {
            buf_printf(out, "%s ", subjects[i]);
            table_add_cell(out, name);
            buf_add_str(out, ", ");
        } else if (name != NULL) {
            buf_add_str(out, "not assigned to a team, ");
        }
    }
    table_add_cell(out, yyjson_obj_get(item, "month"));
    buf_add_str(out, strcmp(cli_text(item, "status", ""), "closed") == 0 ? " (final)\n"
                                                                         : " (preliminary)\n");
    if (yyjson_is_true(yyjson_obj_get(item, "may_lack_use"))) {
        buf_add_str(out, "The team had too many users, so some use is under the customer other.\n");
    }
}

/* Adds a line for the member @key, if @item has it. The lines of an address are joined. */
static void statement_add_fact(struct buf *out, const char *label, yyjson_val *item,
                               const char *key)
{
    const char *text = cli_text(item, key, "");

    if (*text != 0) {
        buf_printf(out, "%s: ", label);
    }
    while (*text != 0) {
        const size_t n = strcspn(text, "\r\n");

        table_add_plain(out, text, n);
        text += n + strspn(text + n, "\r\n");
        buf_add_str(out, *text != 0 ? ", " : "\n");
    }
}

static void statement_show(yyjson_val *item, bool first, struct buf *out)
{
    const bool has_cost = yyjson_obj_get(item, "cost_usd") != NULL;
    yyjson_val *payments = yyjson_obj_get(item, "payments");

    buf_add_str(out, first ? "" : "\n");
    statement_add_title(out, item);
    statement_add_fact(out, "Issuer", item, "issuer");
    statement_add_fact(out, "Number", item, "number");
    statement_add_fact(out, "Date", item, "date");
    table_add(out, statement_columns, (unsigned)ARRAY_LEN(statement_columns) - !has_cost,
              yyjson_obj_get(item, "lines"));
    statement_add_fact(out, "Warning", item, "warning");
    if (yyjson_arr_size(payments) > 0) {
        buf_add_u8(out, '\n');
        table_add(out, statement_payment_columns, ARRAY_LEN(statement_payment_columns), payments);
    }
    output_flush(out);
}

static int statement_list(struct cli *cli, const char *path)
{
    yyjson_val *items = NULL, *item, *doc = NULL;
    const int rc = cli_pages(cli, path, &doc, &items);
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);
    size_t i, n;

    if (rc == CLI_OK && cli->args.output != OUTPUT_TABLE) {
        output_print(cli->args.output, items);
    } else if (rc == CLI_OK && yyjson_arr_size(items) == 0) {
        (void)cli_fail(CLI_OK, "nothing was used or credited in this month");
    } else if (rc == CLI_OK) {
        yyjson_arr_foreach(items, i, n, item)
        {
            statement_show(item, i == 0, out);
        }
    }
    return rc;
}

static bool statement_on_bytes(void *arg, const char *p, size_t n)
{
    (void)arg;
    return terminal_write(slice_of(p, n));
}

static int statement_download(struct cli *cli, const char *path)
{
    struct http_call c = {.method = "GET", .path = path, .on_bytes = statement_on_bytes};
    struct errmsg err = {{0}};
    int rc = http_call(&cli->http, &c, &err);

    if (rc != 0) {
        rc = cli_fail_err(rc, &err);
    } else if (c.status != 200) {
        rc = cli_fail_reply(cli, &c);
    }
    http_call_deinit(&c);
    return rc;
}

int cmd_statement(struct cli *cli)
{
    static const struct {
        enum args_option option;
        const char *name;
    } params[] = {{OPT_MONTH, "month"},       {OPT_TEAM, "team"}, {OPT_BUDGET, "budget"},
                  {OPT_CUSTOMER, "customer"}, {OPT_KEY, "key"},   {OPT_USER, "user"},
                  {OPT_TAG, "tag"},           {OPT_BY, "by"}};
    const bool is_file = cli->args.output == OUTPUT_CSV;
    const char *format = "json";
    const char *path;
    int rc = CLI_OK;

    if (is_file) {
        format = strcmp(cli_opt(cli, OPT_OUTPUT), "html") == 0 ? "html" : "csv";
    }
    path = cli_path(cli, "/admin/v1/statements?format=%s", format);
    path = cli_param(cli, path, "cost", cli_opt(cli, OPT_WITH_COST) ? "true" : NULL);
    for (size_t i = 0; i < ARRAY_LEN(params) && rc == CLI_OK; i++) {
        const char *value = cli_opt(cli, params[i].option);

        /* An unset variable in a script must not send one customer everyone's statements. */
        if (value != NULL && value[0] == 0) {
            rc = cli_fail(CLI_USAGE, "%s is empty", args_option_name(params[i].option));
        }
        path = cli_param(cli, path, params[i].name, value);
    }
    if (rc == CLI_OK && path == NULL) {
        rc = cli_fail(CLI_USAGE, "the name is too long");
    } else if (rc == CLI_OK) {
        rc = is_file ? statement_download(cli, path) : statement_list(cli, path);
    }
    return rc;
}

/* --- month --- */

int cmd_month_list(struct cli *cli)
{
    return cli_show_items(cli, "/admin/v1/months", month_columns, ARRAY_LEN(month_columns));
}

static void month_show(struct cli *cli, yyjson_val *month)
{
    yyjson_val *providers = yyjson_obj_get(month, "providers");
    yyjson_val *invoices = yyjson_obj_get(month, "invoices");
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);

    table_add_facts(out, month_columns, ARRAY_LEN(month_columns), month);
    statement_add_fact(out, "Warning", month, "warning");
    if (yyjson_arr_size(providers) > 0) {
        buf_add_u8(out, '\n');
        table_add(out, month_provider_columns, ARRAY_LEN(month_provider_columns), providers);
    }
    if (yyjson_arr_size(invoices) > 0) {
        buf_add_u8(out, '\n');
        table_add(out, month_invoice_columns, ARRAY_LEN(month_invoice_columns), invoices);
    }
    output_flush(out);
}

static int month_call(struct cli *cli, const char *method, const char *path)
{
    yyjson_val *doc = NULL;
    const int rc = path == NULL ? cli_fail(CLI_USAGE, "expected a month such as 2026-11")
                                : cli_call(cli, method, path, NULL, &doc);

    if (rc == CLI_OK && cli->args.output == OUTPUT_TABLE) {
        month_show(cli, doc);
    } else if (rc == CLI_OK) {
        output_print(cli->args.output, doc);
    }
    return rc;
}

int cmd_month_show(struct cli *cli)
{
    return month_call(cli, "GET", cli_path(cli, "/admin/v1/months/%s", cli->args.words[0]));
}

/* The warning has to come before the close, which cannot be undone. */
static int month_confirm_close(struct cli *cli)
{
    yyjson_val *doc = NULL;
    int rc = cli_get(cli, "/admin/v1/months", &doc);
    yyjson_val *months = yyjson_obj_get(doc, "items"), *month;
    size_t i, n;

    yyjson_arr_foreach(months, i, n, month)
    {
        const char *warning = cli_text(month, "warning", "");

        if (warning[0] != 0 && strcmp(cli_text(month, "month", ""), cli->args.words[0]) == 0 &&
            strcmp(cli_text(month, "status", ""), "ended") == 0) {
            (void)cli_fail(CLI_OK, "warning: %s", warning);
            rc = terminal_confirm() ? CLI_OK : cli_fail(CLI_REFUSED, "the month was not closed");
        }
    }
    return rc;
}

int cmd_month_close(struct cli *cli)
{
    const int rc = month_confirm_close(cli);

    if (rc != CLI_OK) {
        return rc;
    }
    return month_call(cli, "POST", cli_path(cli, "/admin/v1/months/%s/close", cli->args.words[0]));
}
