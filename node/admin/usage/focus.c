#include "node/admin/usage/focus.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/spec/spec.h"

#define FOCUS_TAGS_BYTES_MAX 4096

/* FOCUS forbids empty texts as placeholders. */
static void focus_text(struct jsonw *w, const char *key, struct slice text)
{
    jsonw_key(w, key);
    if (text.n > 0) {
        jsonw_slice(w, text);
    } else {
        jsonw_null(w);
    }
}

static void focus_usd(struct jsonw *w, const char *key, i128 pusd)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, key, amount_text(pusd, unit_decimals(UNIT_USD), text));
}

/* FOCUS has all times in UTC. @local_ms is midnight on the clock of the charge's zone. */
static void focus_time(const struct focus *f, struct jsonw *w, const char *key, int64_t local_ms)
{
    char text[CIVIL_TEXT_BYTES];
    const int64_t ms = 1000 * tz_from_local_s(&f->tz, local_ms / 1000);

    civil_text(ms > 0 ? ms : 0, text);
    jsonw_kstr(w, key, text);
}

/* An entry of a closed month is dated to one day, but is about its whole month of use. */
static void focus_periods(struct focus *f, const struct slice *v, uint32_t used_in, struct jsonw *w)
{
    char date[CIVIL_TEXT_BYTES];
    struct errmsg err = {{0}};
    struct civil month;
    int64_t day_ms = 0;

    if (!slice_eq(f->zone, v[FOCUS_ZONE])) {
        f->zone = arena_slice(f->arena, v[FOCUS_ZONE]);
        if (tz_load(f->zone, f->arena, &f->tz, &err) != 0) {
            f->tz = (struct tz){.n = 0}; /* This machine lacks the zone, so its date is kept. */
        }
    }
    (void)slice_copy_str(v[FOCUS_DAY], date, sizeof date);
    (void)civil_parse(date, &day_ms);
    civil_from_ms(day_ms, &month);
    month.day = 1;
    focus_time(f, w, "BillingPeriodStart", civil_to_ms(&month));
    month.year += month.month / 12;
    month.month = month.month % 12 + 1;
    focus_time(f, w, "BillingPeriodEnd", civil_to_ms(&month));
    focus_time(f, w, "ChargePeriodStart", used_in != 0 ? month_start_ms(used_in) : day_ms);
    focus_time(f, w, "ChargePeriodEnd",
               used_in != 0 ? month_start_ms(used_in + 1) : day_ms + 86400000);
}

/* Reads the form of usage_dims_tags(). Tags that were merged into "other" have no value. */
static bool focus_tag_next(struct slice *tags, struct slice *ret_name, struct slice *ret_value)
{
    return scan_token(tags, '\x1f', USAGE_TEXT_BYTES_MAX, ret_name) == 0 &&
           scan_token(tags, '\x1f', USAGE_TEXT_BYTES_MAX, ret_value) == 0;
}

/* The column is a text that holds a JSON object. */
static void focus_tags(struct slice tags, struct jsonw *w)
{
    struct slice name, value;
    struct jsonw object;
    struct buf text;
    bool any = false;

    buf_init(&text, FOCUS_TAGS_BYTES_MAX);
    jsonw_init(&object, &text);
    jsonw_obj(&object);
    for (; focus_tag_next(&tags, &name, &value);) {
        if (!slice_eq(name, SLICE(USAGE_MARK))) {
            jsonw_key_slice(&object, name);
            jsonw_slice(&object, value);
            any = true;
        }
    }
    jsonw_obj_end(&object);
    focus_text(w, "Tags", any ? buf_slice(&text) : SLICE(""));
    buf_deinit(&text);
}

static struct slice focus_describe(const struct slice *v, const struct usage_booking *b)
{
    switch (b->entry) {
    case USAGE_ENTRY_MOVED_OUT:
        return SLICE("Reported late, and moved to the next open month");
    case USAGE_ENTRY_MOVED_IN:
        return SLICE("Late charge for a closed month");
    case USAGE_ENTRY_CORRECTION:
        return slice_str(month_kind_title(b->kind));
    case USAGE_ENTRY_USE:
        break;
    }
    return v[FOCUS_MODEL].n > 0 ? v[FOCUS_MODEL] : SLICE("Charges recovered after a crash");
}

static const char *focus_category(const struct usage_booking *b)
{
    static const char *const own[MONTH_KIND_N_] = {
        [MONTH_PURCHASE] = "Purchase", [MONTH_TAX] = "Tax", [MONTH_CREDIT] = "Credit"};

    if (b->entry == USAGE_ENTRY_USE) {
        return "Usage";
    }
    return b->kind < MONTH_KIND_N_ && own[b->kind] != NULL ? own[b->kind] : "Adjustment";
}

/* FOCUS reserves the class Correction for charges that correct an earlier billing period. */
static void focus_charge(const struct slice *v, const struct usage_booking *b,
                         const struct usage_sums *s, struct jsonw *w)
{
    const uint64_t tokens = s->input_tokens + s->output_tokens;
    const bool is_use = b->entry == USAGE_ENTRY_USE;
    char digits[AMOUNT_TEXT_BYTES], used_in[MONTH_TEXT_BYTES];
    const bool is_later =
        !is_use && !slice_starts(v[FOCUS_DAY], slice_str(month_text(b->used_in, used_in)));
    struct slice quantity = SLICE(""), unit = SLICE("");

    if (is_use) {
        /* FOCUS requires decimals, and readers of CSV infer a column's type from its values. */
        (void)snprintf(digits, sizeof digits, "%" PRIu64 ".0", tokens > 0 ? tokens : s->requests);
        quantity = slice_str(digits);
        unit = slice_str(tokens > 0 ? "Tokens" : "Requests");
    }
    jsonw_kstr(w, "ChargeCategory", focus_category(b));
    focus_text(w, "ChargeClass", slice_str(is_later ? "Correction" : ""));
    focus_text(w, "ChargeDescription", focus_describe(v, b));
    jsonw_kstr(w, "ChargeFrequency", is_use ? "Usage-Based" : "One-Time");
    focus_text(w, "ConsumedQuantity", quantity);
    focus_text(w, "ConsumedUnit", unit);
    focus_text(w, "PricingQuantity", b->kind == MONTH_PURCHASE ? SLICE("1.0") : quantity);
    focus_text(w, "PricingUnit", b->kind == MONTH_PURCHASE ? SLICE("Units") : unit);
}

static void focus_service(const struct slice *v, struct slice invoice, struct jsonw *w)
{
    static const char *const sellers[] = {"InvoiceIssuerName", "ProviderName", "PublisherName",
                                          "ServiceName"};
    const struct slice provider = v[FOCUS_PROVIDER].n > 0 ? v[FOCUS_PROVIDER] : SLICE("unknown");

    for (size_t i = 0; i < ARRAY_LEN(sellers); i++) {
        focus_text(w, sellers[i], provider);
    }
    focus_text(w, "InvoiceId", invoice);
    jsonw_kstr(w, "ServiceCategory", "AI and Machine Learning");
    jsonw_kstr(w, "ServiceSubcategory", "Generative AI");
}

void focus_write(struct focus *f, const struct slice values[FOCUS_VALUES],
                 const struct usage_group *g, struct jsonw *w)
{
    const struct usage_sums *s = &g->sums;
    const struct usage_booking booking = usage_booking_read(values[FOCUS_BOOKING]);

    jsonw_obj(w);
    focus_text(w, "BillingAccountId", f->account);
    jsonw_kstr(w, "BillingAccountName", "Quorate");
    jsonw_kstr(w, "BillingCurrency", "USD");
    focus_periods(f, values, booking.used_in, w);
    /* All three have a negotiated discount. A purchase takes effect as the use that it buys. */
    focus_usd(w, "BilledCost", s->cost_pusd);
    focus_usd(w, "EffectiveCost", booking.kind == MONTH_PURCHASE ? 0 : s->cost_pusd);
    focus_usd(w, "ContractedCost", s->cost_pusd);
    focus_usd(w, "ListCost", usage_sums_list(s));
    focus_service(values, booking.invoice, w);
    focus_charge(values, &booking, s, w);
    focus_text(w, "SubAccountId", values[FOCUS_TEAM]);
    focus_text(w, "SubAccountName", values[FOCUS_TEAM]);
    focus_tags(values[FOCUS_TAGS], w);
    focus_text(w, "x_Organization", values[FOCUS_ORG]);
    focus_text(w, "x_Key", values[FOCUS_KEY]);
    focus_text(w, "x_User", values[FOCUS_USER]);
    focus_text(w, "x_Model", values[FOCUS_MODEL]);
    focus_text(w, "x_ServiceTier", values[FOCUS_TIER]);
    jsonw_ku64(w, "x_Requests", s->requests);
    jsonw_ku64(w, "x_InputTokens", s->input_tokens);
    jsonw_ku64(w, "x_CacheReadTokens", s->cached_tokens);
    jsonw_ku64(w, "x_CacheWriteTokens", s->cache_write_tokens);
    jsonw_ku64(w, "x_OutputTokens", s->output_tokens);
    focus_usd(w, "x_CacheWriteCost", s->cache_write_pusd);
    focus_usd(w, "x_ToolFees", s->tool_fees_pusd);
    focus_usd(w, "x_UnconfirmedCost", g->bound_pusd);
    jsonw_ku64(w, "x_UnpricedRequests", g->unpriced);
    focus_usd(w, "x_ChargedAmount", usage_sums_charged(s));
    focus_usd(w, "x_FlatCost", g->flat_pusd);
    jsonw_obj_end(w);
}
