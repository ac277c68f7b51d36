#include "node/admin/statements/invoice_body.h"

#include <stdlib.h>

#include "base/limits.h"
#include "base/spec/field.h"

#define INVOICE_RATE_ONE  ((i128)1000000000) /* 1, with MONTH_RATE_DECIMALS. */
#define INVOICE_RATE_MAX  (1000 * INVOICE_RATE_ONE)
#define INVOICE_TOTAL_MAX ((i128)PUSD_PER_USD * 10000000000000)

struct invoice_body {
    struct month_cmd cmd;
    bool recovered, replace;
};

/* The row's member is an i128, which no type of field has. */
static void invoice_read_usd(struct field_reader *r, const struct field_at *at,
                             const struct field *f, yyjson_val *v, void *to)
{
    i128 pusd;

    if (amount_parse_number(field_text(v), unit_decimals(UNIT_USD), &pusd) != 0) {
        field_refuse(r, at, f, v);
    } else {
        memcpy((char *)to + f->at, &pusd, sizeof pusd);
    }
}

#define INVOICE_USD .read = invoice_read_usd, .values = "an amount in USD, such as -3.09"

static const struct field invoice_correction_rows[] = {
    {"kind", FIELD_WORD, FIELD_REQUIRED, FIELD_AT(month_correction, kind),
     .values = "outside price unconfirmed other purchase tax credit"},
    {"amount_usd", FIELD_DECIMAL, FIELD_REQUIRED, FIELD_AT(month_correction, pusd), INVOICE_USD},
    {"team", FIELD_TEXT, FIELD_AT(month_correction, team), NAME_BYTES_MAX},
    {"provider", FIELD_TEXT, FIELD_AT(month_correction, provider), NAME_BYTES_MAX},
    {"model", FIELD_TEXT, FIELD_AT(month_correction, model), USAGE_TEXT_BYTES_MAX},
    {"note", FIELD_TEXT, FIELD_AT(month_correction, note), MONTH_NOTE_BYTES_MAX},
};
static const struct field_table invoice_correction_table = {FIELD_ROWS(invoice_correction_rows)};

static void invoice_read_corrections(struct field_reader *r, const struct field_at *at,
                                     const struct field *f, yyjson_val *v, void *to)
{
    struct month_cmd *m = &((struct invoice_body *)to)->cmd;
    yyjson_val *item;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > MONTH_CORRECTIONS_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    m->corrections = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof *m->corrections);
    yyjson_arr_foreach(v, i, n, item)
    {
        struct month_correction *k = &m->corrections[m->n_corrections++];

        field_read(r, &(struct field_at){at, NULL, i}, &invoice_correction_table, item, k);
        k->kind += MONTH_OUTSIDE;
        k->kind += k->kind >= MONTH_ROUNDING; /* That one is not for callers. */
    }
}

static const struct field invoice_provider = {"", FIELD_TEXT, FIELD_FILLED, .max = NAME_BYTES_MAX};

static void invoice_read_providers(struct field_reader *r, const struct field_at *at,
                                   const struct field *f, yyjson_val *v, void *to)
{
    struct month_cmd *m = &((struct invoice_body *)to)->cmd;
    yyjson_val *item;
    size_t i, n;

    if (yyjson_arr_size(v) == 0 || yyjson_arr_size(v) > MONTH_PROVIDERS_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    yyjson_arr_foreach(v, i, n, item)
    {
        field_value(r, &(struct field_at){at, NULL, i}, &invoice_provider, item,
                    &m->providers[m->n_providers++]);
    }
}

static const struct field invoice_rows[] = {
    {"invoice_id", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(invoice_body, cmd.id),
     MONTH_ID_BYTES_MAX},
    {"providers", FIELD_LIST, FIELD_REQUIRED, .read = invoice_read_providers,
     .item = &invoice_provider, .values = "a list of 1 to 64 providers"},
    {"recovered", FIELD_BOOL, FIELD_AT(invoice_body, recovered)},
    {"amount_usd", FIELD_DECIMAL, FIELD_REQUIRED, FIELD_AT(invoice_body, cmd.amount_pusd),
     INVOICE_USD},
    {"ledger_usd", FIELD_DECIMAL, FIELD_REQUIRED, FIELD_AT(invoice_body, cmd.ledger_pusd),
     INVOICE_USD},
    {"corrections", FIELD_LIST, .read = invoice_read_corrections,
     .item = &(const struct field){"", FIELD_OBJECT, .table = &invoice_correction_table},
     .values = "a list of at most 4096 corrections"},
    {"replace", FIELD_BOOL, FIELD_AT(invoice_body, replace)},
    {"additional", FIELD_BOOL, FIELD_AT(invoice_body, cmd.terms.is_additional)},
    {"currency", FIELD_TEXT, FIELD_AT(invoice_body, cmd.terms.currency), 3},
    {"total", FIELD_DECIMAL, FIELD_AT(invoice_body, cmd.terms.total), .read = invoice_read_usd,
     .values = "an amount in the currency, such as 1200.50"},
    {"rate", FIELD_DECIMAL, FIELD_AT(invoice_body, cmd.terms.rate), .read = invoice_read_usd,
     .values = "the USD for one unit of the currency, such as 1.08"},
};
static const struct field_table invoice_table = {FIELD_ROWS(invoice_rows)};

static int invoice_name_cmp(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

/* The amount in USD is what is booked. It must be the total at the rate, but for the roundings of
 * both to their last digits. */
static void invoice_check_currency(struct field_reader *r, const struct field_at *at,
                                   struct month_cmd *m)
{
    struct month_terms *t = &m->terms;
    const i128 size = i128_max(t->total, -t->total);
    bool is_code = t->currency.n == strlen("EUR") && !slice_eq(t->currency, SLICE("USD"));
    i128 gap;

    if (t->currency.n == 0 && t->total == 0 && t->rate == 0) {
        return;
    }
    for (size_t i = 0; i < t->currency.n; i++) {
        is_code = is_code && t->currency.p[i] >= 'A' && t->currency.p[i] <= 'Z';
    }
    t->rate /= PUSD_PER_USD / INVOICE_RATE_ONE;
    if (!is_code || t->rate <= 0 || t->rate > INVOICE_RATE_MAX || size > INVOICE_TOTAL_MAX) {
        field_fail(r, at,
                   "expected a currency other than USD, such as EUR, with its total and rate");
        return;
    }
    gap = t->total * t->rate / INVOICE_RATE_ONE - m->amount_pusd;
    if (i128_max(gap, -gap) > PUSD_PER_CENT + (size + t->rate * PUSD_PER_CENT) / INVOICE_RATE_ONE) {
        field_fail(r, at, "amount_usd is not the total at that rate");
    }
}

/* Fills in the defaults, and sorts the providers as the command needs them. */
static void invoice_complete(struct field_reader *r, const struct field_at *at,
                             struct invoice_body *b)
{
    struct month_cmd *m = &b->cmd;
    const struct slice first = m->providers[0];

    m->op = b->replace ? MONTH_OP_REPLACE : MONTH_OP_INVOICE;
    invoice_check_currency(r, at, m);
    if (b->recovered) {
        m->providers[m->n_providers++] = SLICE("");
    }
    qsort(m->providers, m->n_providers, sizeof *m->providers, invoice_name_cmp);
    for (size_t i = 1; i < m->n_providers; i++) {
        if (slice_eq(m->providers[i - 1], m->providers[i])) {
            field_fail(r, at, "the provider %.*s is named twice", SLICE_FMT(m->providers[i]));
        }
    }
    for (size_t i = 0; i < m->n_corrections; i++) {
        struct slice *name = &m->corrections[i].provider;

        *name = name->n > 0 ? *name : first;
        if (bsearch(name, m->providers, m->n_providers, sizeof *name, invoice_name_cmp) == NULL) {
            field_fail(r, at, "a correction names %.*s, which is not among the providers",
                       SLICE_FMT(*name));
        }
    }
}

int invoice_body_read(struct slice json, struct arena *arena, struct month_cmd *ret,
                      struct errmsg *err)
{
    struct field_reader r = {.arena = arena, .err = err, .is_new = true, .name = SLICE("")};
    const struct field_at at = {NULL, "body", 0};
    struct invoice_body b = {0};
    yyjson_doc *doc = NULL;

    if (json_parse_raw_numbers(json, &doc, err) != 0) {
        errmsg_wrap(err, "expected a JSON object");
        return Q_EINVAL;
    }
    field_read(&r, &at, &invoice_table, yyjson_doc_get_root(doc), &b);
    yyjson_doc_free(doc);
    if (r.rv == 0) {
        invoice_complete(&r, &at, &b);
    }
    *ret = b.cmd;
    return r.rv == 0 ? 0 : Q_EINVAL;
}
