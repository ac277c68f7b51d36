#include "client/reconcile/invoice.h"

#include "base/text/split.h"

#define INVOICE_RATE_MAX ((i128)1000 * BILLED_RATE_ONE)

static struct slice invoice_opt(const struct cli *cli, enum args_option option)
{
    return slice_str(cli_opt(cli, option) != NULL ? cli_opt(cli, option) : "");
}

static bool invoice_cents(struct slice text, i128 *ret)
{
    return exact_read(slice_trim(text), EXACT_DECIMALS, ret) == 0 && *ret % EXACT_CENT == 0;
}

static int invoice_read_payers(struct slice rest, struct variance_options *options)
{
    for (struct slice entry; split_next_trimmed(&rest, ',', &entry);) {
        const bool has_team = slice_find(entry, '=') < entry.n;
        const enum billed_category c = billed_category_of(slice_trim(split_next(&entry, '=')));

        if (c == BILLED_USE || (has_team && slice_trim(entry).n == 0)) {
            return cli_fail(CLI_USAGE, "--assign takes purchase, tax or credit, each with or "
                                       "without a team, such as tax,purchase=platform");
        }
        options->payers[c] = has_team ? slice_trim(entry) : SLICE(VARIANCE_BY_USE);
    }
    return CLI_OK;
}

int invoice_begin(const struct cli *cli, struct billed *bill, struct variance_options *options)
{
    const bool has_rate = cli_opt(cli, OPT_RATE) != NULL;
    struct slice total = invoice_opt(cli, OPT_TOTAL);

    options->has_total = cli_opt(cli, OPT_TOTAL) != NULL;
    total.n -= slice_ends(total, SLICE("usd")) && !has_rate ? strlen("usd") : 0;
    if (options->has_total && !invoice_cents(total, &options->total_pusd)) {
        return cli_fail(CLI_USAGE,
                        "--total takes an amount with at most two decimals, such as 18402.11");
    }
    if (cli_opt(cli, OPT_CURRENCY) != NULL &&
        !billed_set_currency(bill, invoice_opt(cli, OPT_CURRENCY))) {
        return cli_fail(CLI_USAGE, "--currency takes a code such as EUR");
    }
    if (has_rate &&
        (exact_read(invoice_opt(cli, OPT_RATE), BILLED_RATE_DECIMALS, &bill->rate) != 0 ||
         bill->rate <= 0 || bill->rate > INVOICE_RATE_MAX)) {
        return cli_fail(CLI_USAGE,
                        "--rate takes the dollars for one unit of the currency, such as 1.08");
    }
    if (bill->currency[0] != 0 && cli_opt(cli, OPT_FILE) == NULL &&
        (!has_rate || !options->has_total)) {
        return cli_fail(CLI_USAGE, "--currency needs --rate and --total, or a file");
    }
    return invoice_read_payers(invoice_opt(cli, OPT_ASSIGN), options);
}

static int invoice_add_lines(struct slice rest, struct billed *bill)
{
    for (struct slice entry; split_next_trimmed(&rest, ',', &entry);) {
        struct billed_item item = {.model = slice_trim(split_next(&entry, '=')),
                                   .api_key = SLICE("")};
        struct errmsg err;

        item.category = billed_category_of(item.model);
        if (item.category == BILLED_USE || !invoice_cents(entry, &item.pusd)) {
            return cli_fail(CLI_USAGE, "--lines takes amounts of purchase, tax or credit, such as "
                                       "tax=9.72,credit=-20");
        }
        /* Invoices print a credit with either sign. */
        item.pusd = billed_to_pusd(bill, item.category == BILLED_CREDIT ? -exact_abs(item.pusd)
                                                                        : item.pusd);
        if (billed_add(bill, &item, &err) != 0) {
            return cli_fail(CLI_USAGE, "%s", err.text);
        }
    }
    return CLI_OK;
}

int invoice_finish(const struct cli *cli, struct billed *bill, struct variance_options *options)
{
    char total[AMOUNT_TEXT_BYTES], rate[AMOUNT_TEXT_BYTES];

    if (bill->currency[0] == 0 && bill->rate != 0) {
        return cli_fail(CLI_USAGE, "--rate needs a --currency, or a file, that is not in USD");
    }
    if (bill->currency[0] != 0) {
        if (bill->rate == 0) { /* The file had its amounts in USD too. */
            bill->rate = exact_scale(bill->pusd, BILLED_RATE_ONE, bill->foreign_total);
        }
        if (options->has_total && (bill->rate <= 0 || bill->rate > INVOICE_RATE_MAX)) {
            return cli_fail(CLI_USAGE, "the file does not show the rate for --total; pass --rate");
        }
        bill->foreign_total = options->has_total ? options->total_pusd : bill->foreign_total;
        options->total_pusd = exact_round(billed_to_pusd(bill, options->total_pusd), EXACT_CENT);
        billed_note(bill,
                    arena_printf(&bill->arena, "The invoice is %s %s, at %s USD for each.",
                                 exact_cents(bill->foreign_total, false, total), bill->currency,
                                 amount_text(bill->rate, BILLED_RATE_DECIMALS, rate)));
    }
    return invoice_add_lines(invoice_opt(cli, OPT_LINES), bill);
}
