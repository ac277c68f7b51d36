/* Reads the genai-prices format:
 * [{"id": "openai", "models": [{"id": "gpt-4o", "match": {"equals": "gpt-4o"}, "prices": ...}]}] */
#include <stdio.h>

#include "base/check.h"
#include "base/prices/price_kinds.h"
#include "base/prices/price_row.h"
#include "base/spec/field.h"

#define GENAI_DEPTH_MAX 8
#define GENAI_SETS_MAX  64

static const struct {
    const char *theirs, *ours;
} genai_vendors[] = {
    {"aws", "bedrock"},         {"google", "gemini"}, {"x-ai", "xai"},
    {"moonshotai", "moonshot"}, {"zhipuai", "zhipu"}, {"voyageai", "voyage"},
    {"github-copilot", NULL},   {"cursor", NULL},     {"openai-decisions", NULL},
};

/* Reads a plain price, or {"base": 1.25, "tiers": [{"start": 200000, "price": 2.5}]}. */
static void genai_price(struct price_row_set *s, enum price_row_price which, yyjson_val *v)
{
    yyjson_val *tiers = yyjson_obj_get(v, "tiers"), *tier;
    size_t i, n;
    i128 start;

    (void)price_row_amount(yyjson_is_obj(v) ? yyjson_obj_get(v, "base") : v, 6, &s->base.of[which]);
    for (size_t k = 0; k < s->n_longer; k++) {
        s->longer[k].prices.of[which] = s->base.of[which];
    }
    yyjson_arr_foreach(tiers, i, n, tier)
    {
        if (!price_row_amount(yyjson_obj_get(tier, "start"), 0, &start)) {
            continue;
        }
        (void)price_row_longer(s, (uint64_t)start);
        /* The price also applies to all longer prompts. */
        for (size_t k = 0; k < s->n_longer; k++) {
            if (s->longer[k].above >= (uint64_t)start) {
                (void)price_row_amount(yyjson_obj_get(tier, "price"), 6,
                                       &s->longer[k].prices.of[which]);
            }
        }
    }
}

/* Returns the row's word for a key, or "". */
static struct slice genai_word(struct prices *p, struct slice key)
{
    const struct slice word = price_kind_word(PRICE_LIST_GENAI, key, SLICE(""));

    if (word.n == 0 && !price_kind_is_ignored(PRICE_LIST_GENAI, key)) {
        prices_add_unknown(p, key);
    }
    return word;
}

static void genai_set(struct prices *p, yyjson_val *prices, struct price_row_set *s)
{
    yyjson_val *key, *v;
    size_t i, n;

    price_row_set_init(s);
    yyjson_obj_foreach(prices, i, n, key, v)
    {
        const int which = price_row_price_of(genai_word(p, json_slice(key)));
        if (which >= 0 && !yyjson_is_null(v)) {
            genai_price(s, (enum price_row_price)which, v);
        }
    }
}

/* Reads the prices that are not for tokens: for a thousand, a million characters, or an hour. */
static void genai_extras(struct prices *p, yyjson_val *prices, struct price_row *r)
{
    yyjson_val *key, *v;
    size_t i, n;
    i128 amount;

    yyjson_obj_foreach(prices, i, n, key, v)
    {
        const int which = price_row_extra_of(genai_word(p, json_slice(key)));
        const i128 units = which == ROW_CHAR ? 1000000 : which == ROW_SECOND ? 3600 : 1000;
        if (which >= 0 && which < ROW_PRIORITY && price_row_amount(v, 12, &amount)) {
            r->extra[which] = (amount + units - 1) / units;
        }
    }
}

/* Reads dated prices: the latest that has started is current, and the next one is kept for later.
 * Of prices that depend on the time of day, the highest is the model's price. */
static void genai_dated_prices(struct prices *p, yyjson_val *sets, const char *today,
                               struct price_row *r)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(sets, i, n, one)
    {
        yyjson_val *when = yyjson_obj_get(one, "constraint");
        struct slice from = json_slice(yyjson_obj_get(when, "start_date"));
        struct price_row_set s;
        genai_set(p, yyjson_obj_get(one, "prices"), &s);
        if (yyjson_obj_get(when, "start_time") != NULL) {
            r->now = s.base.of[ROW_IN] > r->now.base.of[ROW_IN] ? s : r->now;
        } else if (slice_cmp(from, slice_str(today)) <= 0) {
            r->now = s;
        } else if (r->later_from[0] == 0 &&
                   slice_copy_str(from, r->later_from, sizeof r->later_from)) {
            r->later = s;
        }
    }
}

/* Reads "01:30:00Z", or "01-30" as script/prices converts the list's Python form. */
static bool genai_minute(yyjson_val *time, int *ret)
{
    const struct slice text = json_slice(time);
    char plain[5];

    if (!slice_glob(SLICE("*:*:00Z"), text) && !slice_glob(SLICE("*:*:00+00:00"), text) &&
        !(text.n == sizeof plain && text.p[2] == '-')) {
        return false;
    }
    memcpy(plain, text.p, sizeof plain);
    plain[2] = ':';
    return peak_hours_minute(slice_of(plain, sizeof plain), ret);
}

/* Sets the minutes of the constraint @when, on every day. */
static bool genai_set_hours(yyjson_val *when, bool is_peak, struct peak_week *week)
{
    int at[2];

    if (!genai_minute(yyjson_obj_get(when, "start_time"), &at[0]) ||
        !genai_minute(yyjson_obj_get(when, "end_time"), &at[1])) {
        return false;
    }
    for (int m = 0; m < PEAK_WEEK_MINUTES; m++) {
        const int minute = m % PEAK_DAY_MINUTES;
        if (at[0] <= at[1] ? minute >= at[0] && minute < at[1]
                           : minute >= at[0] || minute < at[1]) {
            week->is_peak[m] = is_peak;
        }
    }
    return true;
}

/* The last set that applies wins. Returns false if the sets cannot be told as two prices. */
static bool genai_off_peak(struct prices *p, yyjson_val *sets, const char *today,
                           struct price_row *r)
{
    struct price_row_set s, low = {.n_longer = 0};
    struct peak_week week = {{false}};
    bool is_timed = false, good = true;
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(sets, i, n, one)
    {
        yyjson_val *when = yyjson_obj_get(one, "constraint");
        bool is_peak;
        genai_set(p, yyjson_obj_get(one, "prices"), &s);
        is_peak = s.base.of[ROW_IN] >= r->now.base.of[ROW_IN];
        if (yyjson_obj_get(when, "start_time") != NULL) {
            is_timed = true;
            good = good && i < GENAI_SETS_MAX && genai_set_hours(when, is_peak, &week) &&
                   (is_peak || low.base.of[ROW_IN] == 0 ||
                    memcmp(&low.base, &s.base, sizeof s.base) == 0);
            low = is_peak ? low : s;
        } else if (slice_cmp(json_slice(yyjson_obj_get(when, "start_date")), slice_str(today)) <=
                   0) {
            memset(&week, is_peak, sizeof week);
            low = is_peak ? (struct price_row_set){.n_longer = 0} : s;
            is_timed = false;
        }
    }
    return !is_timed || (good && price_row_add_off_peak(r, &week, &low.base));
}

/* Returns the service tier that the conditions @when select, or -1. */
static int genai_tier(struct prices *p, yyjson_val *when)
{
    yyjson_val *key, *value;
    char condition[96];
    int tier = -1;
    size_t i, n;

    yyjson_obj_foreach(when, i, n, key, value)
    {
        (void)snprintf(condition, sizeof condition, "%.*s=%.*s", SLICE_FMT(json_slice(key)),
                       SLICE_FMT(json_slice(value)));
        tier = price_row_extra_of(genai_word(p, slice_str(condition)));
    }
    return yyjson_obj_size(when) == 1 && tier >= ROW_PRIORITY ? tier : -1;
}

/* The newest variant of a tier comes first. */
static void genai_variants(struct prices *p, yyjson_val *model, const char *today,
                           struct price_row *r)
{
    yyjson_val *variant;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(model, "price_variants"), i, n, variant)
    {
        const struct slice from = json_slice(yyjson_ptr_get(variant, "/constraint/start_date"));
        const int tier = genai_tier(p, yyjson_obj_get(variant, "when"));
        struct price_row_set s;
        genai_set(p, yyjson_obj_get(variant, "prices"), &s);
        if (tier >= 0 && slice_cmp(from, slice_str(today)) <= 0) {
            price_row_add_tier(r, (enum price_row_extra)tier, &s);
        }
    }
}

static void genai_row(struct prices *p, yyjson_val *model, struct slice vendor, const char *today,
                      struct price_row *r)
{
    yyjson_val *prices = yyjson_obj_get(model, "prices");
    i128 n;

    price_row_init(r);
    if (yyjson_is_arr(prices)) {
        genai_dated_prices(p, prices, today, r);
        if (!genai_off_peak(p, prices, today, r)) {
            prices_add_unknown(p, SLICE("start_time"));
        }
        prices = yyjson_obj_get(yyjson_arr_get_last(prices), "prices");
    } else {
        genai_set(p, prices, &r->now);
    }
    genai_extras(p, prices, r);
    genai_variants(p, model, today, r);
    price_row_settle_units(r);
    if (r->later.base.of[ROW_IN] < 0 || r->later.base.of[ROW_OUT] < 0) {
        r->later_from[0] = 0; /* A row without these would make the model free from that day on. */
    }
    r->context = price_row_amount(yyjson_obj_get(model, "context_window"), 0, &n) ? (uint64_t)n : 0;
    r->bounded = slice_eq(vendor, SLICE("openai")) || slice_eq(vendor, SLICE("anthropic"));
}

/* Adds a row for each exact name in a match rule: {"or": [{"equals": "a"}, ...]}. */
static void genai_names(struct prices *p, struct slice vendor, yyjson_val *rule,
                        const struct price_row *r, int depth)
{
    yyjson_val *one;
    size_t i, n;

    if (yyjson_is_str(yyjson_obj_get(rule, "equals"))) {
        prices_add(p, vendor, json_slice(yyjson_obj_get(rule, "equals")), r);
    }
    yyjson_arr_foreach(yyjson_obj_get(rule, "or"), i, n, one)
    {
        if (depth < GENAI_DEPTH_MAX) {
            genai_names(p, vendor, one, r, depth + 1);
        }
    }
}

void genai_read(struct prices *p, yyjson_val *providers, const char *today)
{
    yyjson_val *provider, *model;
    size_t i, n, k, m;

    yyjson_arr_foreach(providers, i, n, provider)
    {
        struct slice vendor = json_slice(yyjson_obj_get(provider, "id"));
        for (size_t v = 0; v < ARRAY_LEN(genai_vendors); v++) {
            if (slice_eq(vendor, slice_str(genai_vendors[v].theirs))) {
                vendor = slice_str(genai_vendors[v].ours != NULL ? genai_vendors[v].ours : "");
            }
        }
        yyjson_arr_foreach(yyjson_obj_get(provider, "models"), k, m, model)
        {
            struct price_row r;
            if (vendor.n > 0) {
                genai_row(p, model, vendor, today, &r);
                prices_add(p, vendor, json_slice(yyjson_obj_get(model, "id")), &r);
                genai_names(p, vendor, yyjson_obj_get(model, "match"), &r, 0);
            }
        }
    }
}
