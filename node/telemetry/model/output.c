#include "node/telemetry/model/output.h"

#include "base/jsonw.h"
#include "base/text/split.h"

static void output_row(const struct output *o, const struct row *r, bool content, struct jsonw *w)
{
    content = content || r->kind == ROW_SCORE; /* Its output is its value. */
    if (o->row != NULL) {
        o->row(o->arg, w, r, content);
    } else {
        row_json(w, r, content);
    }
}

static void output_rows(const struct output *o, const char *key, const struct row *rows, size_t n,
                        struct jsonw *w)
{
    jsonw_key(w, key);
    jsonw_arr(w);
    for (size_t i = 0; i < n; i++) {
        output_row(o, &rows[i], o->statement->with_content, w);
    }
    jsonw_arr_end(w);
}

void output_net(const struct item *item, struct jsonw *w)
{
    char amount[AMOUNT_TEXT_BYTES];

    jsonw_ku64(w, "net_input_tokens", item->net.input);
    jsonw_ku64(w, "net_output_tokens", item->net.output);
    jsonw_ku64(w, "net_cached_tokens", item->net.cached);
    jsonw_kstr(w, "net_cost_usd", amount_text(item->net.pusd, 12, amount));
}

void output_item(const struct output *o, const struct item *item, struct jsonw *w)
{
    const struct statement *s = o->statement;
    char amount[AMOUNT_TEXT_BYTES];

    output_row(o, &item->row, s->with_content, w);
    if (s->source == FROM_AUTHORED || w->out->full) {
        return;
    }
    jsonw_reopen(w);
    if (item->row.kind != ROW_ATTEMPT) { /* An attempt has this member wherever it is listed. */
        jsonw_kbool(w, "error", operand_has_error(item));
    }
    jsonw_kstr(w, "gateway_cost_usd", amount_text(item->gateway_pusd, 12, amount));
    jsonw_kstr(w, "traced_cost_usd",
               amount_text(row_cost(&item->row) - item->gateway_pusd, 12, amount));
    if ((s->source & FROM_TOTALS) != 0) {
        jsonw_ku64(w, "traces", item->n_traces);
        jsonw_ku64(w, "span_count", item->n_spans);
        jsonw_ku64(w, "errors", item->n_errors);
    } else {
        output_net(item, w);
    }
    if (s->with_spans) {
        output_rows(o, "spans", item->spans, item->n_listed, w);
    }
    if (s->with_scores) {
        output_rows(o, "scores", item->scores, item->n_scores, w);
    }
    jsonw_obj_end(w);
}

void output_value(const struct value *v, enum operand_type type, struct jsonw *w)
{
    char text[AMOUNT_TEXT_BYTES];

    if (v->type == VALUE_NULL) {
        jsonw_null(w);
    } else if (v->type == VALUE_TEXT) {
        jsonw_slice(w, v->text);
    } else if (type == OPERAND_BOOLEAN) {
        jsonw_bool(w, v->number != 0);
    } else if (type == OPERAND_AMOUNT) {
        jsonw_str(w, amount_text(v->number, v->decimals, text));
    } else {
        jsonw_raw(w, slice_str(amount_text(v->number, v->decimals, text)));
    }
}

static void output_group(const struct statement *s, const struct result_group *g, struct jsonw *w)
{
    char time[CALENDAR_TEXT_BYTES];

    jsonw_obj(w);
    if (calendar_has_buckets(&s->calendar)) {
        calendar_text(&s->calendar, g->time_us, time);
        jsonw_kstr(w, "time", time);
        jsonw_ki64(w, "time_us", g->time_us);
    }
    for (size_t i = 0; i < s->n_group; i++) {
        jsonw_key_slice(w, s->group[i].name);
        output_value(&g->keys[i], s->group[i].field->type, w);
    }
    for (size_t i = 0; i < s->n_measures; i++) {
        const struct measure *m = &s->measures[i];
        const bool is_amount =
            m->kind > MEASURE_DISTINCT && m->operand.field->type == OPERAND_AMOUNT;

        jsonw_key_slice(w, m->name);
        output_value(&g->measures[i], is_amount ? OPERAND_AMOUNT : OPERAND_COUNT, w);
    }
    jsonw_obj_end(w);
}

void output_caveats(const struct result *r, struct jsonw *w)
{
    jsonw_kbool(w, "partial", r->warning != NULL);
    if (r->warning != NULL) {
        jsonw_kstr(w, "warning", r->warning);
    }
    jsonw_key(w, "missing");
    jsonw_arr(w);
    for (struct slice rest = r->missing; rest.n > 0;) {
        jsonw_slice(w, slice_trim(split_next(&rest, ',')));
    }
    jsonw_arr_end(w);
}

void output_result(const struct output *o, const struct result *r, struct jsonw *w)
{
    const struct statement *s = o->statement;

    jsonw_key(w, s->has_groups ? "groups" : "items");
    jsonw_arr(w);
    for (size_t i = 0; i < r->n_groups; i++) {
        output_group(s, &r->groups[i], w);
    }
    for (size_t i = 0; i < r->n_items; i++) {
        output_item(o, &r->items[i], w);
    }
    jsonw_arr_end(w);
    if (r->next.n > 0) {
        jsonw_kslice(w, "next", r->next);
    }
    if (s->has_groups || s->wants_total) {
        jsonw_ku64(w, "total", r->total);
    }
    output_caveats(r, w);
}

void output_fields(enum query_source source, struct jsonw *w)
{
    jsonw_arr(w);
    for (const struct operand_field *f = NULL; (f = operand_next(f, source)) != NULL;) {
        jsonw_obj(w);
        jsonw_kstr(w, "name", f->name);
        jsonw_kstr(w, "type", operand_type_name(f->type));
        jsonw_key(w, "ops");
        jsonw_arr(w);
        predicate_write_ops(f->type, w);
        jsonw_arr_end(w);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}
