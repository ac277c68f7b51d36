#include "client/reconcile/focus_bill.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/mem.h"
#include "client/reconcile/focus_row.h"

#define FOCUS_BILL_HELD_MAX          100000 /* Rows that wait until the decimal mark is known. */
#define FOCUS_BILL_SAMPLES           32 /* Rows of each file that are looked for in later files. */
#define FOCUS_BILL_NAMES_SHOWN       12
#define FOCUS_BILL_SHEET_ROWS        1048576 /* A spreadsheet drops the rows after these. */
#define FOCUS_BILL_QUANTITY_DECIMALS 9
#define FOCUS_BILL_QUANTITY_UNIT     1000000000

/* Why a row is or is not part of the bill. */
enum focus_bill_use {
    FOCUS_BILL_USED,
    FOCUS_BILL_OTHER_MONTH,
    FOCUS_BILL_OTHER_PROJECT,
    FOCUS_BILL_OTHER_SERVICE,
    FOCUS_BILL_OTHER_TAX, /* Tax or a credit that names another service, or none. */
    FOCUS_BILL_NO_CHARGE, /* A total or a remark that somebody has added. */
    FOCUS_BILL_USES,
};

enum focus_bill_number {
    FOCUS_BILL_BILLED,
    FOCUS_BILL_EFFECTIVE,
    FOCUS_BILL_BILLED_USD, /* These two are read only in place of a rate. */
    FOCUS_BILL_EFFECTIVE_USD,
    FOCUS_BILL_TOKENS,
    FOCUS_BILL_NUMBERS,
};
static const enum focus_row_column focus_bill_columns[FOCUS_BILL_NUMBERS] = {
    FOCUS_ROW_COST, FOCUS_ROW_EFFECTIVE, FOCUS_ROW_COST_USD, FOCUS_ROW_EFFECTIVE_USD,
    FOCUS_ROW_QUANTITY};

/* A row's numbers for each decimal mark. */
struct focus_bill_charge {
    struct focus_bill_charge *next;
    enum focus_bill_use use;
    struct billed_item item;
    i128 numbers[FOCUS_BILL_NUMBERS][2];
    bool has_effective, is_purchase;
};

struct focus_bill_file {
    const char *name;
    unsigned n_samples, n_repeated;
};

struct focus_bill {
    struct billed *bill;
    struct focus_bill_options options;
    struct civil month;
    struct arena arena;
    struct arena_pool pool; /* For the texts of one row. */
    size_t n_rows[FOCUS_BILL_USES];
    i128 pusd[FOCUS_BILL_USES];
    struct strmap services, months; /* Some of those that were left out. */
    struct strmap samples;          /* From a row's text to its struct focus_bill_file. */

    struct focus_bill_file *file; /* NULL between files. */
    struct csv_stream stream;
    unsigned marks; /* Those that fit all numbers so far. */
    struct focus_bill_charge *held, **held_end;
    size_t n_held;
    struct errmsg objection; /* About the first held row. */
};

const char *focus_bill_services(struct slice vendor)
{
    static const struct {
        const char *vendor, *services;
    } known[] = {
        {"bedrock", "*Bedrock*"},
        {"azure", "!*Bedrock*,!Google*,*OpenAI*,Foundry Models,Azure * Models,*Claude*"},
        {"vertex", "!*Bedrock*,!Microsoft*,Vertex AI*,*Agent Platform*,Claude*"},
        {"gemini", "Gemini API,Generative Language*"},
    };

    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        if (slice_starts(vendor, slice_str(known[i].vendor))) {
            return known[i].services;
        }
    }
    return NULL;
}

struct focus_bill *focus_bill_new(struct billed *bill, const struct focus_bill_options *options)
{
    struct focus_bill *f = mem_zalloc(sizeof *f);

    f->bill = bill;
    f->options = *options;
    civil_from_ms(bill->start_ms, &f->month);
    arena_init(&f->arena, NULL);
    arena_pool_init(&f->pool);
    strmap_init(&f->services);
    strmap_init(&f->months);
    strmap_init(&f->samples);
    return f;
}

void focus_bill_free(struct focus_bill *f)
{
    if (f->file != NULL) {
        csv_stream_deinit(&f->stream);
    }
    strmap_deinit(&f->services);
    strmap_deinit(&f->months);
    strmap_deinit(&f->samples);
    arena_pool_deinit(&f->pool);
    arena_deinit(&f->arena);
    mem_free(f);
}

/* --- numbers --- */

/* Returns a cell without the sign or code of a currency other than the dollar. */
static struct slice focus_bill_bare(const struct csv_stream_row *row, enum focus_row_column column)
{
    const struct slice code = row->cells[FOCUS_ROW_CURRENCY];
    const struct slice signs[] = {code, SLICE("€"), SLICE("£"), SLICE("¥"), SLICE("₹")};
    struct slice text = focus_row_cell(row, column);

    for (size_t i = 0; i < ARRAY_LEN(signs) && !slice_ieq(code, SLICE("USD")); i++) {
        if (slice_starts(text, signs[i])) {
            text = slice_of(text.p + signs[i].n, text.n - signs[i].n);
        }
        text.n -= slice_ends(text, signs[i]) ? signs[i].n : 0;
    }
    return text;
}

/* Reads a cell with each decimal mark that is still possible, and rules out those that fail. */
static int focus_bill_number(struct focus_bill *f, const struct csv_stream_row *row,
                             enum focus_row_column column, int decimals, i128 ret[2],
                             struct errmsg *err)
{
    const struct slice text = focus_bill_bare(row, column);
    unsigned fitting = 0;

    ret[TYPED_POINT] = ret[TYPED_COMMA] = 0;
    if (text.n == 0 && column != FOCUS_ROW_COST) {
        return 0;
    }
    for (enum typed_mark mark = TYPED_POINT; mark <= TYPED_COMMA; mark++) {
        if ((f->marks >> mark & 1) != 0 && typed_number(text, mark, decimals, &ret[mark]) == 0) {
            fitting |= 1u << mark;
        }
    }
    if (fitting != 0) {
        f->marks = fitting;
        return 0;
    }
    if (typed_number(text, f->marks == FOCUS_BILL_POINT ? TYPED_COMMA : TYPED_POINT, decimals,
                     ret) == 0) {
        return focus_row_refuse(row, column,
                                f->marks == FOCUS_BILL_POINT
                                    ? "does not fit the file's decimal mark, which is the point"
                                    : "does not fit the file's decimal mark, which is the comma",
                                err);
    }
    return focus_row_refuse(row, column, "is not a number", err);
}

/* Use counts by its effective cost. What is billed beyond or below that belongs to a purchase: the
 * prepayment that it is, or the one that it draws on. */
static int focus_bill_add(struct focus_bill *f, const struct focus_bill_charge *c,
                          struct billed_item item, i128 effective, struct errmsg *err)
{
    struct billed_item rest = {.model = SLICE("Purchase"),
                               .api_key = SLICE(""),
                               .day = item.day,
                               .category = BILLED_PURCHASE};
    int rv;

    /* Some exports leave 0 where they do not amortize. */
    if (c->has_effective && item.kind != SKU_EXTRA && (effective != 0 || c->is_purchase)) {
        rest.pusd = item.pusd - effective;
        rest.model = c->is_purchase ? rest.model : SLICE("Use that a purchase has paid for");
        item.pusd = effective;
    }
    rv = billed_add(f->bill, &item, err);
    return rv != 0 ? rv : billed_add(f->bill, &rest, err);
}

static int focus_bill_count(struct focus_bill *f, const struct focus_bill_charge *c,
                            struct errmsg *err)
{
    const enum typed_mark mark = f->marks == FOCUS_BILL_COMMA ? TYPED_COMMA : TYPED_POINT;
    struct billed *bill = f->bill;
    const bool has_usd = bill->currency[0] != 0 && bill->rate == 0;
    struct billed_item item = c->item;

    item.tokens = c->numbers[FOCUS_BILL_TOKENS][mark];
    item.pusd = c->numbers[FOCUS_BILL_BILLED][mark];
    if (c->use != FOCUS_BILL_USED) {
        f->pusd[c->use] += item.pusd;
        return 0;
    }
    bill->foreign_total += item.pusd;
    item.pusd = has_usd ? c->numbers[FOCUS_BILL_BILLED_USD][mark] : billed_to_pusd(bill, item.pusd);
    return focus_bill_add(f, c, item,
                          has_usd ? c->numbers[FOCUS_BILL_EFFECTIVE_USD][mark]
                                  : billed_to_pusd(bill, c->numbers[FOCUS_BILL_EFFECTIVE][mark]),
                          err);
}

/* Counts the rows that have waited. With commas between the columns, the file is as FOCUS defines
 * it unless it shows otherwise. */
static int focus_bill_release(struct focus_bill *f, struct errmsg *err)
{
    int rv = 0;

    if (f->held != NULL && f->marks == (FOCUS_BILL_POINT | FOCUS_BILL_COMMA)) {
        if (f->objection.text[0] != 0) {
            *err = f->objection;
            return Q_EPROTO;
        }
        f->marks = FOCUS_BILL_POINT;
    }
    for (; rv == 0 && f->held != NULL; f->held = f->held->next) {
        rv = focus_bill_count(f, f->held, err);
    }
    return rv;
}

/* 1.234 has two readings, until another row has a number such as 0.5. */
static int focus_bill_settle(struct focus_bill *f, const struct csv_stream_row *row,
                             struct focus_bill_charge *c, struct errmsg *err)
{
    enum focus_row_column column;
    struct slice text;
    size_t i = 0;
    int rv;

    if (f->marks != (FOCUS_BILL_POINT | FOCUS_BILL_COMMA)) {
        rv = focus_bill_release(f, err);
        return rv != 0 ? rv : focus_bill_count(f, c, err);
    }
    while (i < FOCUS_BILL_NUMBERS && c->numbers[i][TYPED_POINT] == c->numbers[i][TYPED_COMMA]) {
        i++;
    }
    if (i == FOCUS_BILL_NUMBERS) {
        return focus_bill_count(f, c, err);
    }
    column = focus_bill_columns[i];
    text = row->cells[column];
    if (f->objection.text[0] == 0 &&
        (f->stream.reader.separator != ',' || slice_find(text, ',') < text.n)) {
        (void)focus_row_refuse(row, column,
                               "may have a decimal mark or a thousands separator; pass --decimal "
                               "point or --decimal comma",
                               &f->objection);
        errmsg_wrap(&f->objection, "line %zu", row->line);
    }
    c->item.model = arena_slice(&f->arena, c->item.model);
    *f->held_end = arena_dup(&f->arena, c, sizeof *c);
    f->held_end = &(*f->held_end)->next;
    return ++f->n_held == FOCUS_BILL_HELD_MAX ? focus_bill_release(f, err) : 0;
}

/* --- rows --- */

static void focus_bill_remember(struct strmap *names, struct slice name)
{
    if (names->n_live <= FOCUS_BILL_NAMES_SHOWN && name.n > 0) {
        (void)strmap_put(names, name, names);
    }
}

static enum focus_bill_use focus_bill_use(struct focus_bill *f, const struct csv_stream_row *row,
                                          const struct focus_row_times *t)
{
    const struct slice category = row->cells[FOCUS_ROW_CATEGORY];
    char text[CIVIL_TEXT_BYTES];
    struct civil month;

    civil_from_ms(t->period_start_ms + BILLED_DAY_MS, &month); /* It may start east of UTC. */
    if (month.year != f->month.year || month.month != f->month.month) {
        civil_text(t->period_start_ms + BILLED_DAY_MS, text);
        focus_bill_remember(&f->months, slice_of(text, strlen("2026-11")));
        return FOCUS_BILL_OTHER_MONTH;
    }
    if (!focus_row_has_service(row, f->options.services)) {
        focus_bill_remember(&f->services, row->cells[FOCUS_ROW_SERVICE]);
        return slice_ieq(category, SLICE("Tax")) || slice_ieq(category, SLICE("Credit"))
                   ? FOCUS_BILL_OTHER_TAX
                   : FOCUS_BILL_OTHER_SERVICE;
    }
    return focus_row_has_project(row, f->options.projects) ? FOCUS_BILL_USED
                                                           : FOCUS_BILL_OTHER_PROJECT;
}

/* Clouds write a new copy of the month so far each day. Two copies would double the bill. */
static int focus_bill_check_overlap(struct focus_bill *f, const struct csv_stream_row *row,
                                    struct errmsg *err)
{
    struct focus_bill_file *first = strmap_get(&f->samples, row->text);

    if (first == NULL && f->file->n_samples < FOCUS_BILL_SAMPLES) {
        f->file->n_samples++;
        (void)strmap_put(&f->samples, row->text, f->file);
    } else if (first != NULL && first != f->file) {
        (void)strmap_remove(&f->samples, row->text);
        if (2 * ++first->n_repeated > first->n_samples) {
            errmsg_set(err, "the rows of %s are repeated here; pass only the parts of one export",
                       first->name);
            return Q_EPROTO;
        }
    }
    return 0;
}

/* The first row names the currency, unless the user has. */
static int focus_bill_currency(struct focus_bill *f, const struct csv_stream_row *row,
                               struct errmsg *err)
{
    const struct slice code = row->cells[FOCUS_ROW_CURRENCY];
    struct billed *bill = f->bill;

    if (f->n_rows[FOCUS_BILL_USED] == 1 && bill->currency[0] == 0 &&
        !billed_set_currency(bill, code)) {
        return focus_row_refuse(row, FOCUS_ROW_CURRENCY, "is not a code such as USD", err);
    }
    if (!slice_ieq(code, slice_str(bill->currency[0] != 0 ? bill->currency : "USD"))) {
        return focus_row_refuse(row, FOCUS_ROW_CURRENCY,
                                "differs from --currency or from earlier rows; an invoice has one "
                                "currency, so choose its rows with --project",
                                err);
    }
    return 0;
}

static int focus_bill_amounts(struct focus_bill *f, const struct csv_stream_row *row,
                              struct focus_bill_charge *c, struct errmsg *err)
{
    int rv = focus_bill_currency(f, row, err);
    const bool needs_usd = f->bill->currency[0] != 0 && f->bill->rate == 0;
    const size_t last = needs_usd ? FOCUS_BILL_EFFECTIVE_USD : FOCUS_BILL_EFFECTIVE;

    c->is_purchase = billed_category_of(row->cells[FOCUS_ROW_CATEGORY]) == BILLED_PURCHASE;
    c->has_effective = focus_row_cell(row, FOCUS_ROW_EFFECTIVE).n > 0;
    if (rv == 0 && needs_usd && focus_row_cell(row, FOCUS_ROW_COST_USD).n == 0) {
        return focus_row_refuse(row, FOCUS_ROW_CURRENCY,
                                "is not USD; pass --rate with the dollars for one unit of it", err);
    }
    for (size_t i = FOCUS_BILL_EFFECTIVE; rv == 0 && i <= last; i++) {
        rv = focus_bill_number(f, row, focus_bill_columns[i], EXACT_DECIMALS, c->numbers[i], err);
    }
    if (rv == 0 && needs_usd && c->has_effective &&
        focus_row_cell(row, FOCUS_ROW_EFFECTIVE_USD).n == 0) {
        c->has_effective = false;
        if (!slice_eq(row->cells[FOCUS_ROW_EFFECTIVE], row->cells[FOCUS_ROW_COST])) {
            return focus_row_refuse(row, FOCUS_ROW_EFFECTIVE, "has no amount in USD; pass --rate",
                                    err);
        }
    }
    return rv;
}

static int focus_bill_describe(struct focus_bill *f, const struct csv_stream_row *row,
                               const struct focus_row_times *t, struct arena *scratch,
                               struct focus_bill_charge *c, struct errmsg *err)
{
    const uint32_t block = focus_row_describe(row, scratch, &c->item);
    const i128 *billed = c->numbers[FOCUS_BILL_BILLED],
               *effective = c->numbers[FOCUS_BILL_EFFECTIVE];
    i128 *tokens = c->numbers[FOCUS_BILL_TOKENS];
    struct billed *bill = f->bill;

    if (focus_bill_amounts(f, row, c, err) != 0) {
        return Q_EPROTO;
    }
    if (f->n_rows[FOCUS_BILL_USED] == 1) {
        bill->start_ms = t->period_start_ms;
        bill->end_ms = t->period_end_ms;
    } else if (exact_abs(t->period_start_ms - bill->start_ms) >= BILLED_DAY_MS) {
        return focus_row_refuse(row, FOCUS_ROW_PERIOD_START,
                                "differs from that of earlier rows; choose one with --project",
                                err);
    }
    c->item.day = billed_day(bill, t->start_ms);
    if (c->item.kind != SKU_EXTRA && (t->start_ms < bill->start_ms - BILLED_DAY_MS ||
                                      t->start_ms >= bill->end_ms + BILLED_DAY_MS)) {
        c->item.kind = SKU_EXTRA;
        c->item.model = SLICE("Usage of other months");
    }
    if (c->item.kind < SKU_TOKEN_KINDS && t->end_ms - t->start_ms > 2 * BILLED_DAY_MS) {
        bill->lacks_days = true;
    }
    c->item.is_uncounted = c->item.kind < SKU_TOKEN_KINDS &&
                           (block == 0 || focus_row_cell(row, FOCUS_ROW_QUANTITY).n == 0);
    /* Other quantities do not matter, and some are huge, such as byte-seconds. */
    if (c->item.kind < SKU_TOKEN_KINDS &&
        focus_bill_number(f, row, FOCUS_ROW_QUANTITY, FOCUS_BILL_QUANTITY_DECIMALS, tokens, err) !=
            0) {
        return Q_EPROTO;
    }
    for (size_t mark = 0; mark <= TYPED_COMMA; mark++) {
        tokens[mark] =
            exact_round(tokens[mark] * block, FOCUS_BILL_QUANTITY_UNIT) / FOCUS_BILL_QUANTITY_UNIT;
    }
    return (billed[0] | billed[1] | effective[0] | effective[1]) != 0
               ? focus_bill_check_overlap(f, row, err)
               : 0;
}

static bool focus_bill_is_charge(const struct csv_stream_row *row)
{
    unsigned filled = 0;

    for (enum focus_row_column c = FOCUS_ROW_PERIOD_START; c <= FOCUS_ROW_SERVICE; c++) {
        filled += focus_row_cell(row, c).n > 0;
    }
    return filled > 1;
}

/* Rows of any service show how far the export reaches. */
static void focus_bill_cover(struct billed *bill, const struct focus_row_times *t)
{
    const int64_t last_ms = t->end_ms > t->start_ms ? t->end_ms - 1 : t->start_ms;
    const i128 days = last_ms / BILLED_DAY_MS - t->period_start_ms / BILLED_DAY_MS + 1;

    bill->n_days_covered = (unsigned)MAX(bill->n_days_covered, MIN(days, BILLED_DAYS));
}

static int focus_bill_on_row(void *arg, const struct csv_stream_row *row, struct errmsg *err)
{
    const struct slice account = row->cells[FOCUS_ROW_ACCOUNT];
    struct focus_bill *f = arg;
    struct focus_bill_charge c = {.item = {.model = SLICE(""), .api_key = SLICE("")}};
    struct focus_row_times t;
    struct arena scratch;
    int rv;

    if (!focus_bill_is_charge(row)) {
        f->n_rows[FOCUS_BILL_NO_CHARGE]++;
        return 0;
    }
    rv = focus_row_times(row, &t, err);
    rv = rv != 0 ? rv
                 : focus_bill_number(f, row, FOCUS_ROW_COST, EXACT_DECIMALS,
                                     c.numbers[FOCUS_BILL_BILLED], err);
    if (rv != 0) {
        return rv;
    }
    c.use = focus_bill_use(f, row, &t);
    f->n_rows[c.use]++;
    if (c.use == FOCUS_BILL_OTHER_PROJECT && slice_search(account, SLICE("E+")) < account.n) {
        return focus_row_refuse(row, FOCUS_ROW_ACCOUNT,
                                "was rounded by a spreadsheet, so --project cannot select it; use "
                                "the original file",
                                err);
    }
    if (c.use != FOCUS_BILL_OTHER_MONTH &&
        slice_ieq(row->cells[FOCUS_ROW_CATEGORY], SLICE("Usage"))) {
        focus_bill_cover(f->bill, &t);
    }
    arena_init(&scratch, &f->pool);
    if (c.use == FOCUS_BILL_USED) {
        rv = focus_bill_describe(f, row, &t, &scratch, &c, err);
    } else if (!slice_ieq(row->cells[FOCUS_ROW_CURRENCY], SLICE("USD"))) {
        memset(c.numbers, 0, sizeof c.numbers);
    }
    rv = rv != 0 ? rv : focus_bill_settle(f, row, &c, err);
    arena_deinit(&scratch);
    return rv;
}

/* --- files --- */

void focus_bill_begin_file(struct focus_bill *f, const char *name)
{
    ASSERT(f->file == NULL);
    f->file = arena_zalloc(&f->arena, sizeof *f->file);
    f->file->name = arena_strdup(&f->arena, slice_str(name));
    f->stream = (struct csv_stream){.names = focus_row_names,
                                    .n_names = FOCUS_ROW_N_,
                                    .n_required = FOCUS_ROW_REQUIRED,
                                    .on_row = focus_bill_on_row,
                                    .arg = f};
    csv_stream_init(&f->stream);
    f->marks = f->options.marks;
    f->held_end = &f->held;
    f->n_held = 0;
    f->objection.text[0] = 0;
}

int focus_bill_feed(struct focus_bill *f, struct slice bytes, struct errmsg *err)
{
    return csv_stream_feed(&f->stream, bytes, err);
}

int focus_bill_end_file(struct focus_bill *f, struct errmsg *err)
{
    int rv = csv_stream_end(&f->stream, err);

    rv = rv != 0 ? rv : focus_bill_release(f, err);
    if (rv == 0 && f->stream.n_rows + 1 == FOCUS_BILL_SHEET_ROWS) {
        errmsg_set(err,
                   "it has exactly as many rows as a spreadsheet holds, so it was probably cut "
                   "off; use the original file");
        rv = Q_EPROTO;
    }
    csv_stream_deinit(&f->stream);
    f->file = NULL;
    return rv;
}

static const char *focus_bill_list(struct focus_bill *f, const struct strmap *names)
{
    const struct strmap_entry *e;
    const char *list = "";

    for (size_t i = 0, n = 0; (e = strmap_next(names, &i)) != NULL; n++) {
        const struct slice name =
            n < FOCUS_BILL_NAMES_SHOWN ? slice_of(e->key, e->key_n) : SLICE("...");

        list = arena_printf(&f->arena, "%s%s%.*s", list, n > 0 ? ", " : "", SLICE_FMT(name));
    }
    return list;
}

static int focus_bill_refuse_empty(struct focus_bill *f, struct errmsg *err)
{
    if (f->n_rows[FOCUS_BILL_OTHER_PROJECT] > 0) {
        errmsg_set(err, "no row of the service has the account or project %.*s",
                   SLICE_FMT(f->options.projects));
    } else if (f->n_rows[FOCUS_BILL_OTHER_SERVICE] + f->n_rows[FOCUS_BILL_OTHER_TAX] > 0) {
        errmsg_set(err, "no row belongs to the provider's service; choose with --service from: %s",
                   focus_bill_list(f, &f->services));
    } else if (f->n_rows[FOCUS_BILL_OTHER_MONTH] > 0) {
        errmsg_set(err, "no row is billed in %04d-%02d; the rows are for %s", f->month.year,
                   f->month.month, focus_bill_list(f, &f->months));
    } else {
        errmsg_set(err, "there are no charges below the header");
    }
    return Q_ENOTFOUND;
}

int focus_bill_finish(struct focus_bill *f, struct errmsg *err)
{
    static const char *const reasons[FOCUS_BILL_USES] = {
        [FOCUS_BILL_OTHER_MONTH] = "of other billing periods",
        [FOCUS_BILL_OTHER_PROJECT] = "of other accounts or projects",
        [FOCUS_BILL_OTHER_SERVICE] = "of other services",
        [FOCUS_BILL_OTHER_TAX] = "of tax or credit that is not for this service",
        [FOCUS_BILL_NO_CHARGE] = "without dates, such as totals",
    };
    char usd[AMOUNT_TEXT_BYTES];

    if (f->n_rows[FOCUS_BILL_USED] == 0) {
        return focus_bill_refuse_empty(f, err);
    }
    for (enum focus_bill_use use = FOCUS_BILL_OTHER_MONTH; use < FOCUS_BILL_USES; use++) {
        const char *amount = f->pusd[use] != 0 ? arena_printf(&f->arena, " (%s USD)",
                                                              exact_cents(f->pusd[use], false, usd))
                                               : "";

        if (f->n_rows[use] > 0) {
            billed_note(f->bill,
                        arena_printf(&f->bill->arena, "Left out %zu %s %s%s.", f->n_rows[use],
                                     f->n_rows[use] == 1 ? "row" : "rows", reasons[use], amount));
        }
    }
    return 0;
}
