/* Statements as CSV. Charges, credit and balances have a column each, and there is no row of
 * totals, so that the sum of a column means what a spreadsheet's user expects. */
#include "base/check.h"
#include "base/text/csv.h"
#include "node/admin/statements/monthly.h"

void monthly_csv_begin(bool shows_cost, bool of_subjects, struct buf *out)
{
    buf_add_str(out, of_subjects ? CSV_BOM "month,team,by,value,"
                                 : CSV_BOM "month,team,budget,customer,");
    buf_add_str(out, "type,description,provider,model,used_in,"
                     "requests,input_tokens,output_tokens,charged_usd,credit_usd,"
                     "balance_usd,exact_usd");
    buf_add_str(out, shows_cost ? ",cost_usd,exact_cost_usd\r\n" : "\r\n");
}

static void monthly_csv_value(struct buf *out, bool is_shown, const char *text, bool last)
{
    csv_add_value(out, CSV_STANDARD, slice_str(is_shown ? text : ""), last);
}

static void monthly_csv_line(const struct monthly *s, const struct monthly_line *l, struct buf *out)
{
    const struct slice texts[] = {s->team,
                                  s->by.n > 0 ? s->by : s->budget,
                                  s->by.n > 0 ? s->value : s->customer,
                                  slice_str(monthly_type_name(l->type)),
                                  l->description,
                                  l->source.provider,
                                  l->source.model};
    const bool is_use = l->type == MONTHLY_USE, is_charge = monthly_is_charge(l);
    const bool is_credit = l->type == MONTHLY_CREDIT || l->type == MONTHLY_REFUND;
    const int sign = l->type == MONTHLY_REFUND ? -1 : 1;
    char text[AMOUNT_TEXT_BYTES];

    monthly_csv_value(out, true, month_text(s->month, text), false);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        csv_add_text(out, CSV_STANDARD, texts[i], false);
    }
    monthly_csv_value(out, l->source.used_in != 0, month_text(l->source.used_in, text), false);
    monthly_csv_value(out, is_use, amount_text(l->source.sums.requests, 0, text), false);
    monthly_csv_value(out, is_use, amount_text(l->source.sums.input_tokens, 0, text), false);
    monthly_csv_value(out, is_use, amount_text(l->source.sums.output_tokens, 0, text), false);
    (void)monthly_cents(sign * l->amount.rounded, text);
    monthly_csv_value(out, is_charge, text, false);
    monthly_csv_value(out, is_credit, text, false);
    monthly_csv_value(out, !is_charge && !is_credit, text, false);
    monthly_csv_value(out, true, amount_text(sign * l->amount.exact, 12, text), !s->shows_cost);
    if (s->shows_cost) {
        monthly_csv_value(out, is_charge, monthly_cents(l->cost.rounded, text), false);
        monthly_csv_value(out, is_charge, amount_text(l->cost.exact, 12, text), true);
    }
}

void monthly_csv(const struct monthly *s, struct buf *out)
{
    for (const struct monthly_line *l = s->lines; l < s->lines + s->n_lines; l++) {
        const bool is_credit = l->type == MONTHLY_CREDIT || l->type == MONTHLY_REFUND;

        if (l->type != MONTHLY_TOTAL && (!is_credit || l->amount.exact != 0)) {
            monthly_csv_line(s, l, out);
        }
    }
}
