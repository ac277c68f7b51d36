#include "client/reconcile/focus_row.h"

#include <ctype.h>

#include "base/clock.h"
#include "base/json.h"
#include "base/text/split.h"
#include "client/reconcile/typed.h"

#define FOCUS_ROW_SHOWN_BYTES   60
#define FOCUS_ROW_NAME_BYTES    128
#define FOCUS_ROW_SERVICE_NAMES (FOCUS_ROW_METER_SUBCATEGORY - FOCUS_ROW_SERVICE + 1)
#define FOCUS_ROW_MARKETPLACE   " (Amazon Bedrock Edition)"

const char *const focus_row_names[FOCUS_ROW_N_] = {
#define X(id, name) name,
    FOCUS_ROW_COLUMNS(X)
#undef X
};

struct slice focus_row_cell(const struct csv_stream_row *row, enum focus_row_column column)
{
    return row->cells[column].n <= 4 && typed_is_null(row->cells[column]) ? SLICE("")
                                                                          : row->cells[column];
}

int focus_row_refuse(const struct csv_stream_row *row, enum focus_row_column column,
                     const char *fault, struct errmsg *err)
{
    const struct slice cell = row->cells[column];

    errmsg_set(err, "%s \"%.*s\" %s", focus_row_names[column],
               (int)(cell.n < FOCUS_ROW_SHOWN_BYTES ? cell.n : FOCUS_ROW_SHOWN_BYTES), cell.p,
               fault);
    return Q_EPROTO;
}

/* --- times --- */

/* Reads the billing period in one @order. Returns false unless it lasts about a month. */
static bool focus_row_period(const struct csv_stream_row *row, enum typed_order order,
                             struct focus_row_times *t)
{
    struct civil next;

    if (!typed_time(row->cells[FOCUS_ROW_PERIOD_START], order, &t->period_start_ms) ||
        !typed_time(row->cells[FOCUS_ROW_PERIOD_END], order, &t->period_end_ms)) {
        return false;
    }
    /* Google's view ends the period on the month's last day, where FOCUS says the day after. */
    civil_from_ms(t->period_end_ms + BILLED_DAY_MS, &next);
    if (next.day == 1 && next.hour < 12) {
        t->period_end_ms += BILLED_DAY_MS;
    } else if (next.minute == 59 && next.second == 59) {
        t->period_end_ms += 1000;
    }
    return t->period_end_ms - t->period_start_ms > 27 * BILLED_DAY_MS &&
           t->period_end_ms - t->period_start_ms < 32 * BILLED_DAY_MS;
}

static bool focus_row_is_inside(const struct focus_row_times *t)
{
    return t->start_ms >= t->period_start_ms && t->start_ms < t->period_end_ms;
}

static int focus_row_refuse_times(const struct csv_stream_row *row, struct errmsg *err)
{
    for (enum focus_row_column c = FOCUS_ROW_PERIOD_START; c <= FOCUS_ROW_START; c++) {
        int64_t ms;

        if (!typed_time(row->cells[c], TYPED_DMY, &ms) &&
            !typed_time(row->cells[c], TYPED_MDY, &ms) &&
            !typed_time(row->cells[c], TYPED_YMD, &ms)) {
            return focus_row_refuse(row, c, "is not a date; save dates as 2026-11-30T00:00:00Z",
                                    err);
        }
    }
    return focus_row_refuse(row, FOCUS_ROW_PERIOD_END, "is not a month after BillingPeriodStart",
                            err);
}

/* 01/11/2026 has two readings, but only in one is 01/12/2026 a month later. */
int focus_row_times(const struct csv_stream_row *row, struct focus_row_times *ret,
                    struct errmsg *err)
{
    bool is_found = false, is_ambiguous = false;

    for (enum typed_order order = 0; order < TYPED_ORDERS; order++) {
        struct focus_row_times t;

        if (!focus_row_period(row, order, &t) ||
            !typed_time(row->cells[FOCUS_ROW_START], order, &t.start_ms)) {
            continue;
        }
        if (!typed_time(row->cells[FOCUS_ROW_END], order, &t.end_ms)) {
            t.end_ms = t.start_ms;
        }
        if (!is_found || (focus_row_is_inside(&t) && !focus_row_is_inside(ret))) {
            *ret = t;
            is_ambiguous = false;
        } else if (focus_row_is_inside(&t) == focus_row_is_inside(ret)) {
            is_ambiguous = is_ambiguous || t.period_start_ms != ret->period_start_ms ||
                           (focus_row_is_inside(&t) && t.start_ms != ret->start_ms);
        }
        is_found = true;
        if (slice_find(row->cells[FOCUS_ROW_PERIOD_START], '-') == 4 &&
            slice_find(row->cells[FOCUS_ROW_START], '-') == 4) {
            break; /* ISO 8601 has one reading. */
        }
    }
    if (is_ambiguous) {
        return focus_row_refuse(row, FOCUS_ROW_START,
                                "may start with the day or the month; save dates as 2026-11-30",
                                err);
    }
    return is_found ? 0 : focus_row_refuse_times(row, err);
}

/* --- scope --- */

static struct slice focus_row_lower(struct slice text, char out[FOCUS_ROW_NAME_BYTES])
{
    const size_t n = text.n < FOCUS_ROW_NAME_BYTES ? text.n : FOCUS_ROW_NAME_BYTES;

    for (size_t i = 0; i < n; i++) {
        out[i] = (char)tolower((uint8_t)text.p[i]);
    }
    return slice_of(out, n);
}

bool focus_row_has_service(const struct csv_stream_row *row, struct slice services)
{
    char spaces[FOCUS_ROW_SERVICE_NAMES][FOCUS_ROW_NAME_BYTES], space[FOCUS_ROW_NAME_BYTES];
    struct slice names[FOCUS_ROW_SERVICE_NAMES], pattern;

    for (size_t i = 0; i < FOCUS_ROW_SERVICE_NAMES; i++) {
        names[i] = focus_row_lower(row->cells[FOCUS_ROW_SERVICE + i], spaces[i]);
    }
    while (split_next_trimmed(&services, ',', &pattern)) {
        const bool excludes = slice_starts(pattern, SLICE("!"));

        pattern = focus_row_lower(slice_of(pattern.p + excludes, pattern.n - excludes), space);
        for (size_t i = 0; i < FOCUS_ROW_SERVICE_NAMES; i++) {
            if (slice_glob(pattern, names[i])) {
                return !excludes;
            }
        }
    }
    return false;
}

/* Azure writes "/subscriptions/ID", and a spreadsheet drops the zeros before an AWS account. */
static struct slice focus_row_id(struct slice id)
{
    for (size_t slash; (slash = slice_find(id, '/')) < id.n;) {
        id = slice_of(id.p + slash + 1, id.n - slash - 1);
    }
    while (id.n > 1 && (id.p[0] == '0' || id.p[0] == '\'')) {
        id = slice_of(id.p + 1, id.n - 1);
    }
    return id;
}

bool focus_row_has_project(const struct csv_stream_row *row, struct slice projects)
{
    struct slice rest = projects, wanted;

    while (split_next_trimmed(&rest, ',', &wanted)) {
        for (enum focus_row_column c = FOCUS_ROW_ACCOUNT; c <= FOCUS_ROW_RESOURCE; c++) {
            if (row->cells[c].n > 0 &&
                slice_ieq(focus_row_id(row->cells[c]), focus_row_id(wanted))) {
                return true;
            }
        }
    }
    return projects.n == 0;
}

/* --- meters --- */

/* Returns the most specific name of the charge that says what kind it is. */
static struct slice focus_row_meter(const struct csv_stream_row *row, enum sku_kind *ret_kind)
{
    struct slice first = SLICE("");

    for (enum focus_row_column c = FOCUS_ROW_METER_NAME; c <= FOCUS_ROW_DESCRIPTION; c++) {
        const struct slice name = focus_row_cell(row, c);

        *ret_kind = sku_kind_of(name);
        if (*ret_kind != SKU_OTHER) {
            return name;
        }
        first = first.n > 0 ? first : name;
    }
    return first.n > 0 ? first : row->cells[FOCUS_ROW_SERVICE];
}

/* A usage type of AWS starts with its region, as in "USE1-NovaLite-input-tokens". */
static struct slice focus_row_without_region(const struct csv_stream_row *row, struct slice meter)
{
    const struct slice service = row->cells[FOCUS_ROW_SERVICE];
    struct slice rest = meter;
    const struct slice region = split_next(&rest, '-');

    for (size_t i = 0; i < region.n; i++) {
        if (!isupper((uint8_t)region.p[i]) && !isdigit((uint8_t)region.p[i])) {
            return meter;
        }
    }
    return rest.n > 0 && slice_search(service, SLICE("Bedrock")) < service.n ? rest : meter;
}

static uint32_t focus_row_block(const struct csv_stream_row *row, bool is_marketplace)
{
    const struct slice unit = focus_row_cell(row, FOCUS_ROW_UNIT);

    /* Azure counts single tokens, also where its unit names the block in which they are priced. */
    if (focus_row_cell(row, FOCUS_ROW_METER_CATEGORY).n > 0) {
        return 1;
    }
    /* AWS Marketplace counts "Units", and only its description says how large they are. */
    if (is_marketplace && slice_ieq(unit, SLICE("Units"))) {
        const uint32_t block = sku_block_of(row->cells[FOCUS_ROW_DESCRIPTION]);

        return block > 1 ? block : 0;
    }
    return sku_block_of(unit);
}

/* Returns the model if the row names it apart from its meter, as newer files and our own do. */
static struct slice focus_row_model(const struct csv_stream_row *row, struct arena *arena)
{
    const struct slice details = row->cells[FOCUS_ROW_PRICE_DETAILS];
    struct slice model = focus_row_cell(row, FOCUS_ROW_MODEL);
    yyjson_doc *doc;

    if (model.n == 0 && details.n > 0 && json_parse_loose(details, &doc) == 0) {
        model = arena_slice(arena, json_slice(yyjson_obj_get(yyjson_doc_get_root(doc), "ModelId")));
        yyjson_doc_free(doc);
    }
    return model;
}

uint32_t focus_row_describe(const struct csv_stream_row *row, struct arena *arena,
                            struct billed_item *ret)
{
    const struct slice category = focus_row_cell(row, FOCUS_ROW_CATEGORY),
                       offer = focus_row_cell(row, FOCUS_ROW_METER_SUBCATEGORY);
    const bool is_marketplace =
        slice_ends(row->cells[FOCUS_ROW_SERVICE], SLICE(FOCUS_ROW_MARKETPLACE));
    struct slice service = row->cells[FOCUS_ROW_SERVICE], meter, model;

    meter = focus_row_without_region(row, focus_row_meter(row, &ret->kind));
    /* A reservation of capacity is a purchase, and its hours then cost nothing. */
    if (category.n > 0 && !slice_ieq(category, SLICE("Usage")) &&
        !(slice_ieq(category, SLICE("Purchase")) && sku_is_capacity(meter))) {
        ret->kind = SKU_EXTRA;
        ret->category = billed_category_of(category);
        ret->model = category;
        return 0;
    }
    if (slice_ieq(row->cells[FOCUS_ROW_CLASS], SLICE("Correction"))) {
        ret->kind = SKU_EXTRA;
        ret->model = SLICE("Corrections of earlier months");
        return 0;
    }
    service.n -= is_marketplace ? strlen(FOCUS_ROW_MARKETPLACE) : 0;
    ret->tier = sku_tier_of(meter);
    model = focus_row_model(row, arena);
    if (sku_is_capacity(meter)) {
        ret->model = SLICE(SKU_CAPACITY);
    } else if (model.n > 0) {
        const struct slice unit = row->cells[FOCUS_ROW_UNIT];

        ret->model = model;
        if (slice_eq(meter, model) || ret->kind == SKU_OTHER) {
            /* Tokens of all kinds together cannot be compared by their number. */
            ret->kind = slice_ieq(unit, SLICE("Tokens")) ? SKU_INPUT : SKU_OTHER;
            return 0;
        }
    } else if (is_marketplace) {
        ret->kind =
            ret->kind == SKU_TOOL ? SKU_OTHER : ret->kind; /* A reranker's "search units". */
        ret->model = service;
    } else if (slice_eq(row->cells[FOCUS_ROW_METER_CATEGORY], SLICE("SaaS")) && offer.n > 0) {
        ret->model = offer; /* Azure Marketplace names a meter "OFFER - PLAN - DIMENSION". */
        if (slice_ends(meter, SLICE("consumption-units"))) {
            ret->kind = SKU_INPUT; /* They stand for tokens of any kind, which are not counted. */
            return 0;
        }
    } else if (ret->kind < SKU_TOKEN_KINDS) {
        ret->model = sku_model_of(meter, arena);
        ret->model = ret->model.n > 0 ? ret->model : service;
    } else {
        ret->model = meter;
    }
    return focus_row_block(row, is_marketplace);
}
