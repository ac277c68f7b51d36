/* Prices of a vendor's models, as `quoratectl prices import` writes them: newer than the built-in
 * ones, which have the same form. A row a model, sorted by name:
 *
 *   gpt-4o ctx=128000 in=2.5 out=10 >272000 in=5 out=20 @2027-01-01 in=2 out=8
 *
 * Its words are explained in base/prices/catalogue.def. Pure; fuzzed. */
#ifndef BASE_SPEC_PRICING_PRICELIST_H_
#define BASE_SPEC_PRICING_PRICELIST_H_

#include "base/buf.h"
#include "base/err.h"
#include "base/spec/field.h"

struct spec_pricelist { /* name is the vendor's. */
    struct slice source, date, prices;
    struct slice profiles; /* Rows of settings for profile_apply(). */
    /* Rows that a feed has proposed. One without words stands for the model's removal. */
    struct slice held, rejected;
};
struct spec_pricefeed { /* A published list that the cluster imports by itself (node/prices). */
    struct slice url, ca;
    uint64_t every_ms;
    bool allow_private;
    int64_t hold_above; /* In percent; -1: nothing is held. */
};
struct spec_model;

/* What the words after a name say. @in_region: the provider is asked at the address of a region.
 * Further lengths and later prices are in @arena. Q_EINVAL when it makes no sense. */
[[nodiscard]] int pricelist_read(struct slice text, bool in_region, struct arena *arena,
                                 struct spec_model *ret);
/* Appends the words for what @m costs now, which pricelist_read() reads with @in_region. Limits
 * and later prices are left out, so equal prices have equal words. */
void pricelist_write(const struct spec_model *m, struct buf *out);
/* Cuts the next row; gives the model's name. */
struct slice pricelist_next(struct slice *rows, struct slice *ret_words);
int pricelist_check(struct slice rows, struct errmsg *err);
int pricelist_check_profiles(struct slice rows, struct errmsg *err);

#ifdef SPEC_TABLES
static void pricelist_check_rows(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                                 void *to)
{
    struct field_at here = {at, "prices", 0};
    const struct spec_pricelist *p = to;
    struct errmsg err = {{0}};

    (void)obj;
    if (pricelist_check(p->prices, &err) != 0) {
        field_fail(r, &here, "%s", err.text);
    } else if (pricelist_check_profiles(p->profiles, &err) != 0) {
        here.name = "profiles";
        field_fail(r, &here, "%s", err.text);
    } else if (pricelist_check(p->held, &err) != 0) {
        here.name = "held";
        field_fail(r, &here, "%s", err.text);
    } else if (pricelist_check(p->rejected, &err) != 0) {
        here.name = "rejected";
        field_fail(r, &here, "%s", err.text);
    }
}

static const struct field pricelist_rows[] = {
    {"source", FIELD_TEXT, FIELD_AT(spec_pricelist, source), NAME_BYTES_MAX,
     .doc = "The source from which the prices were imported."},
    {"date", FIELD_DATE, FIELD_REQUIRED, FIELD_AT(spec_pricelist, date),
     .doc = "The date on which the prices were fetched. The newer of this list and the built-in "
            "one is used."},
    {"prices", FIELD_TEXT, FIELD_REQUIRED, FIELD_AT(spec_pricelist, prices), SPEC_BYTES_MAX,
     .values = "rows that `quoratectl prices import` writes",
     .doc = "The prices, one row per model, sorted by model name."},
    {"profiles", FIELD_TEXT, FIELD_AT(spec_pricelist, profiles), SPEC_BYTES_MAX,
     .values = "rows that `quoratectl prices import` writes",
     .doc = "What the list states about the models' profiles, one row per model."},
    {"held", FIELD_TEXT, FIELD_AT(spec_pricelist, held), SPEC_BYTES_MAX,
     .values = "rows that a pricefeed writes",
     .doc = "New prices that await approval. `quoratectl prices held` shows them."},
    {"rejected", FIELD_TEXT, FIELD_AT(spec_pricelist, rejected), SPEC_BYTES_MAX,
     .values = "rows that a pricefeed writes",
     .doc = "New prices that were rejected, which the feed does not propose again."},
    MANAGED_BY_ROW,
};
static const struct field_table pricelist_table = {
    .doc = "The prices of a vendor's models, created by `quoratectl prices import`.",
    FIELD_ROWS(pricelist_rows),
    .check = pricelist_check_rows};

static void pricefeed_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                            void *to)
{
    const struct spec_pricefeed *f = to;

    (void)obj;
    if (f->every_ms < 1000) {
        field_fail(r, &(struct field_at){at, "every", 0}, "expected at least 1s");
    }
}

static const struct field pricefeed_rows[] = {
    {"url", FIELD_URL, FIELD_REQUIRED, FIELD_AT(spec_pricefeed, url),
     .doc = "The URL of LiteLLM's model_prices_and_context_window.json or genai-prices' data.json. "
            "Redirects are not followed."},
    {"every", FIELD_DURATION, FIELD_AT(spec_pricefeed, every_ms), 366 * 86400000ll,
     .otherwise = "1d", .values = "a duration from 1s to 366d, such as \"6h\"",
     .doc = "The time between two downloads."},
    {"hold_above", FIELD_COUNT, FIELD_AT(spec_pricefeed, hold_above), 100000, .unset = -1,
     .unit = "percent",
     .doc = "Holds a model's new prices for approval if one of them rises or falls by more than "
            "this percentage, or if the model would lose its price. A model's first price applies "
            "at once, as do the prices of vendors that no provider uses. By default nothing is "
            "held."},
    {"allow_private", FIELD_BOOL, FIELD_AT(spec_pricefeed, allow_private), .otherwise = "false",
     .doc = "Allows a public host name to resolve to a private address, which SSRF protection "
            "otherwise rejects."},
    {"ca", FIELD_TEXT, FIELD_AT(spec_pricefeed, ca), .when = "url=https://",
     .effect = "only for an https url",
     .doc = "A custom CA certificate for verifying the server: the path of a file on each node."},
    MANAGED_BY_ROW,
};
static const struct field_table pricefeed_table = {
    .doc = "A published price list that the cluster imports on a schedule.",
    FIELD_ROWS(pricefeed_rows),
    .check = pricefeed_check};
#endif

#endif /* BASE_SPEC_PRICING_PRICELIST_H_ */
