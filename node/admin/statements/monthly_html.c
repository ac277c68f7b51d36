/* Statements as a printable page, one to a sheet. It has no scripts and loads nothing. */
#include <string.h>

#include "base/text/html.h"
#include "base/text/split.h"
#include "node/admin/statements/monthly.h"

#define MONTHLY_STYLE                                                                              \
    "body{font:14px/1.45 system-ui,sans-serif;color:#111;background:#fff;margin:0}"                \
    "section{max-width:50rem;margin:2.5rem auto;padding:0 1rem}section+section{break-before:page}" \
    "h1{font-size:1.5rem;margin:0;overflow-wrap:anywhere}p{color:#555;margin:.25rem 0 1.5rem}"     \
    "table{width:100%;border-collapse:collapse;font-variant-numeric:tabular-nums}"                 \
    "th,td{padding:.4rem .5rem;border-bottom:1px solid #ddd;text-align:right;white-space:nowrap}"  \
    "th{font-size:.8rem;color:#555;border-color:#111}tr{break-inside:avoid}small{color:#555}"      \
    "tr>:first-child{text-align:left;white-space:normal;overflow-wrap:anywhere;width:100%}"        \
    ".opening,.total,.closing{font-weight:600}.total td{border-top:2px solid #111}"                \
    ".closing td{background:#f3f3f3}.presumed{color:#555}table+p{margin-top:1rem;color:#111}"      \
    "header{display:flex;flex-wrap:wrap;gap:1rem;justify-content:space-between;margin:0 0 2rem}"   \
    "address{font-style:normal;overflow-wrap:anywhere}"                                            \
    "address::first-line{font-weight:600}h2{font-size:1rem;margin:2rem 0 .25rem}"                  \
    "dl{display:grid;grid-template-columns:auto auto;gap:0 1rem;align-content:start;margin:0}"     \
    "dt{color:#555}dd{margin:0}"                                                                   \
    "@media screen and (max-width:40rem){th{white-space:normal}"                                   \
    ".lines "                                                                                      \
    "tr>:is(:nth-child(3),:nth-child(4)){display:none}}"

void monthly_html_begin(uint32_t month, struct buf *out)
{
    char name[MONTH_TEXT_BYTES];

    buf_printf(out,
               "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\">"
               "<meta http-equiv=\"content-security-policy\" "
               "content=\"default-src 'none'; style-src 'unsafe-inline'\">"
               "<meta name=\"viewport\" content=\"width=device-width\">"
               "<title>Statement for %s</title><style>%s</style>\n",
               month_text(month, name), MONTHLY_STYLE);
}

/* Writes a cell, with commas between the thousands of @number. */
static void monthly_html_number(struct buf *out, bool is_shown, const char *number)
{
    const size_t n_whole = strcspn(number, ".");

    buf_add_str(out, "<td>");
    for (size_t i = 0; is_shown && number[i] != 0; i++) {
        if (i > 0 && i < n_whole && (n_whole - i) % 3 == 0 && number[i - 1] != '-' &&
            number[i - 1] != '+') {
            buf_add_u8(out, ',');
        }
        buf_add_u8(out, (uint8_t)number[i]);
    }
    buf_add_str(out, "</td>");
}

/* Writes the cell of an amount that leaves out so many @unpriced requests. Unless @sign is 0, the
 * amount changes a balance in that direction. */
static void monthly_html_amount(struct buf *out, struct monthly_amount a, int sign, i128 unpriced)
{
    char text[1 + AMOUNT_TEXT_BYTES] = "+";

    if (unpriced > 0 && a.exact == 0) {
        buf_add_str(out, "<td>Unknown</td>");
        return;
    }
    (void)monthly_cents(sign < 0 ? -a.rounded : a.rounded, text + 1);
    monthly_html_number(out, true, sign * a.rounded > 0 ? text : text + 1);
}

static int monthly_html_sign(const struct monthly *s, const struct monthly_line *l)
{
    if (s->budget.n == 0 || l->type == MONTHLY_OPENING || l->type > MONTHLY_TOTAL) {
        return 0;
    }
    return l->type == MONTHLY_CREDIT ? 1 : -1;
}

static void monthly_html_line(const struct monthly *s, const struct monthly_line *l,
                              struct buf *out)
{
    const bool is_use = l->type == MONTHLY_USE;
    char text[AMOUNT_TEXT_BYTES];

    buf_printf(out, "<tr class=\"%s\"><td>", monthly_type_name(l->type));
    html_add_text(out, l->description);
    if (l->source.provider.n > 0) {
        buf_add_str(out, " <small>");
        html_add_text(out, l->source.provider);
        buf_add_str(out, "</small>");
    }
    buf_add_str(out, "</td>");
    monthly_html_number(out, is_use, amount_text(l->source.sums.requests, 0, text));
    monthly_html_number(out, is_use, amount_text(l->source.sums.input_tokens, 0, text));
    monthly_html_number(out, is_use, amount_text(l->source.sums.output_tokens, 0, text));
    if (s->shows_cost && (monthly_is_charge(l) || l->type == MONTHLY_TOTAL)) {
        monthly_html_amount(out, l->cost, 0, l->source.sums.unpriced);
    } else if (s->shows_cost) {
        buf_add_str(out, "<td></td>");
    }
    monthly_html_amount(out, l->amount, monthly_html_sign(s, l), l->source.sums.uncharged);
    buf_add_str(out, "</tr>\n");
}

static void monthly_html_heading(const struct monthly *s, struct buf *out)
{
    static const char *const months[] = {"January",   "February", "March",    "April",
                                         "May",       "June",     "July",     "August",
                                         "September", "October",  "November", "December"};
    static const char *const states[] = {
        [MONTHLY_CURRENT] = "Preliminary: the month has not ended.",
        [MONTHLY_ENDED] = "Preliminary: the month has not been closed.",
        [MONTHLY_CLOSED] = "Final."};
    struct buf title;

    buf_init(&title, 4096);
    monthly_add_title(s, &title);
    buf_add_str(out, "<header><address>");
    for (struct slice rest = monthly_issue(s)->issuer; rest.n > 0;) {
        html_add_text(out, split_next(&rest, '\n'));
        buf_add_str(out, "<br>");
    }
    buf_printf(out,
               "</address><dl><dt>Statement number</dt><dd>%s</dd><dt>Date</dt><dd>%s</dd></dl>"
               "</header>\n<h1>",
               monthly_number(s), monthly_date(s, monthly_issue(s)->at_ms));
    html_add_text(out, buf_slice(&title));
    buf_printf(out, "</h1><p>Statement for %s %u. %s</p>\n", months[s->month % 12], s->month / 12,
               states[s->status]);
    buf_deinit(&title);
}

static void monthly_html_payments(const struct monthly *s, struct buf *out)
{
    static const char *const kinds[CREDIT_KIND_N_] = {
        [CREDIT_TOP_UP] = "Top-up", [CREDIT_REFUND] = "Refund", [CREDIT_CHARGEBACK] = "Chargeback"};

    buf_add_str(out, "<h2>Payments</h2><table><thead><tr><th>Payment id</th><th>Date</th>"
                     "<th>Type</th><th>Amount (USD)</th></tr></thead><tbody>\n");
    for (const struct monthly_payment *p = s->payments; p < s->payments + s->n_payments; p++) {
        buf_add_str(out, "<tr><td>");
        html_add_text(out, p->entry.id);
        buf_printf(out, "</td><td>%s</td><td>%s</td>", monthly_date(s, p->entry.t_ms),
                   kinds[p->entry.kind]);
        monthly_html_amount(out, p->amount, 1, 0);
        buf_add_str(out, "</tr>\n");
    }
    buf_add_str(out, "</tbody></table>");
}

void monthly_html(const struct monthly *s, struct buf *out)
{
    const char *warning = monthly_warning(s);

    buf_add_str(out, "<section>");
    monthly_html_heading(s, out);
    buf_printf(out,
               "<table class=\"lines\"><thead><tr><th>Description</th><th>Requests</th>"
               "<th>Input tokens</th><th>Output tokens</th>%s<th>Amount (USD)</th>"
               "</tr></thead><tbody>\n",
               s->shows_cost ? "<th>Cost (USD)</th>" : "");
    for (const struct monthly_line *l = s->lines; l < s->lines + s->n_lines; l++) {
        const bool is_optional = l->type == MONTHLY_REFUND || l->source.kind == MONTH_ROUNDING;

        if (!is_optional || l->amount.rounded != 0 || (s->shows_cost && l->cost.rounded != 0)) {
            monthly_html_line(s, l, out);
        }
    }
    buf_add_str(out, "</tbody></table>");
    if (warning != NULL) {
        buf_printf(out, "<p>%s</p>", warning);
    }
    if (s->n_payments > 0) {
        monthly_html_payments(s, out);
    }
    buf_add_str(out, "</section>\n");
}
