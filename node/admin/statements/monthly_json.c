#include "node/admin/statements/month_json.h"
#include "node/admin/statements/monthly.h"

static void monthly_json_marks(const struct monthly *s, const struct monthly_line *l,
                               struct jsonw *w)
{
    month_json_unpriced(w, monthly_unpriced(s, l));
    if (l->unconfirmed_pusd > 0) {
        month_json_usd(w, "unconfirmed_usd", l->unconfirmed_pusd);
    }
}

static void monthly_json_line(const struct monthly *s, const struct monthly_line *l,
                              struct jsonw *w)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_obj(w);
    jsonw_kstr(w, "type", monthly_type_name(l->type));
    jsonw_kslice(w, "description", l->description);
    if (l->type == MONTHLY_USE || l->type == MONTHLY_CORRECTION) {
        month_json_source(&l->source, w);
    }
    monthly_json_marks(s, l, w);
    month_json_usd(w, "amount_usd", l->amount.exact);
    jsonw_kstr(w, "rounded_usd", monthly_cents(l->amount.rounded, text));
    if (s->shows_cost && (monthly_is_charge(l) || l->type == MONTHLY_TOTAL)) {
        month_json_usd(w, "cost_usd", l->cost.exact);
        jsonw_kstr(w, "rounded_cost_usd", monthly_cents(l->cost.rounded, text));
    }
    jsonw_obj_end(w);
}

static void monthly_json_payments(const struct monthly *s, struct jsonw *w)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_key(w, "payments");
    jsonw_arr(w);
    for (size_t i = 0; i < s->n_payments; i++) {
        const struct monthly_payment *p = &s->payments[i];

        jsonw_obj(w);
        jsonw_kstr(w, "date", monthly_date(s, p->entry.t_ms));
        jsonw_kstr(w, "type", credit_kind_name(p->entry.kind));
        jsonw_kslice(w, "id", p->entry.id);
        month_json_usd(w, "amount_usd", p->amount.exact);
        jsonw_kstr(w, "rounded_usd", monthly_cents(p->amount.rounded, text));
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

static void monthly_json_heading(const struct monthly *s, struct jsonw *w)
{
    const struct monthly_issue *issue = monthly_issue(s);
    const char *warning = monthly_warning(s);

    month_json_month(w, "month", s->month);
    jsonw_kstr(w, "status", monthly_status_name(s->status));
    jsonw_kstr(w, "number", monthly_number(s));
    jsonw_kstr(w, "date", monthly_date(s, issue->at_ms));
    if (issue->issuer.n > 0) {
        jsonw_kslice(w, "issuer", issue->issuer);
    }
    if (warning != NULL) {
        jsonw_kstr(w, "warning", warning);
    }
}

void monthly_json(const struct monthly *s, struct jsonw *w)
{
    static const char *const sums[MONTHLY_TYPE_N_] = {
        [MONTHLY_OPENING] = "opening_usd", [MONTHLY_CREDIT] = "credit_usd",
        [MONTHLY_REFUND] = "refunds_usd",  [MONTHLY_TOTAL] = "total_usd",
        [MONTHLY_CLOSING] = "closing_usd", [MONTHLY_PRESUMED] = "presumed_usd"};
    const struct monthly_line *end = s->lines + s->n_lines;

    jsonw_obj(w);
    monthly_json_heading(s, w);
    if (s->by.n > 0) {
        jsonw_kslice(w, "by", s->by);
        jsonw_kslice(w, "value", s->value);
    }
    if (s->by.n > 0 ? s->team.n > 0 : s->is_team || s->budget.n == 0) {
        jsonw_kslice(w, "team", s->team);
    }
    if (s->budget.n > 0) {
        jsonw_kslice(w, "budget", s->budget);
    }
    if (s->customer.n > 0) {
        jsonw_kslice(w, "customer", s->customer);
    }
    if (s->may_lack_use) {
        jsonw_kbool(w, "may_lack_use", true);
    }
    for (const struct monthly_line *l = s->lines; l < end; l++) {
        if (sums[l->type] != NULL) {
            month_json_usd(w, sums[l->type], l->amount.exact);
        }
        if (l->type == MONTHLY_TOTAL) {
            monthly_json_marks(s, l, w);
        }
        if (l->type == MONTHLY_TOTAL && s->shows_cost) {
            month_json_usd(w, "cost_usd", l->cost.exact);
        }
    }
    jsonw_key(w, "lines");
    jsonw_arr(w);
    for (const struct monthly_line *l = s->lines; l < end; l++) {
        monthly_json_line(s, l, w);
    }
    jsonw_arr_end(w);
    if (s->budget.n > 0) {
        monthly_json_payments(s, w);
    }
    jsonw_obj_end(w);
}
