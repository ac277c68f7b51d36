/* The built-in price list, so that budgets work before anybody has written a `model` resource.
 *
 * The list is text, sorted by name, and stays so: a row is read when it is needed. */
#include "base/prices/catalogue.h"

#include "base/check.h"

static const struct catalogue_vendor {
    const char *name;
    struct slice rows;     /* "gpt-4o ctx=128000 in=2.5 out=10\n" */
    struct slice profiles; /* "gpt-4o retirement_date=2027-01-14\n" */
} catalogue[] = {
#define X(name_, rows_, profiles_) \
    {name_, {rows_, sizeof(rows_) - 1}, {profiles_, sizeof(profiles_) - 1}},
#include "base/prices/catalogue.def"
#undef X
};

const char *catalogue_date(void)
{
    return CATALOGUE_DATE;
}

static const struct catalogue_vendor *catalogue_vendor(struct slice vendor)
{
    static const struct catalogue_vendor unknown = {"", {"", 0}, {"", 0}};

    for (size_t i = 0; i < ARRAY_LEN(catalogue); i++) {
        if (slice_eq(slice_str(catalogue[i].name), vendor)) {
            return &catalogue[i];
        }
    }
    return &unknown;
}

void catalogue_read(struct slice text, bool in_region, struct arena *arena, struct spec_model *ret)
{
    int rv = pricelist_read(text, in_region, arena, ret);

    ASSERT(rv == 0); /* Built in, or checked before it was stored. */
}

/* --- finding one --- */

/* OpenRouter accepts these after any name, and the model stays the same. Variants that have their
 * own prices, such as ":free", are rows. */
static struct slice catalogue_without_variant(struct slice model)
{
    static const char *const variants[] = {":nitro", ":floor", ":exacto", ":online"};

    for (size_t i = 0; i < ARRAY_LEN(variants); i++) {
        if (slice_ends(model, slice_str(variants[i]))) {
            return slice_of(model.p, model.n - strlen(variants[i]));
        }
    }
    return model;
}

struct slice catalogue_undated(struct slice model)
{
    static const char *const forms[] = {"-dddd-dd-dd", "-dddddddd"};

    for (size_t f = 0; f < ARRAY_LEN(forms); f++) {
        size_t n = strlen(forms[f]);
        bool fits = model.n > n;
        for (size_t i = 0; fits && i < n; i++) {
            char c = model.p[model.n - n + i];
            fits = forms[f][i] == 'd' ? c >= '0' && c <= '9' : c == forms[f][i];
        }
        if (fits) {
            return slice_of(model.p, model.n - n);
        }
    }
    return model;
}

static struct slice catalogue_without_edition(struct slice model)
{
    static const char latest[] = "-latest";

    return slice_ends(model, SLICE(latest)) ? slice_of(model.p, model.n - (sizeof latest - 1))
                                            : catalogue_undated(model);
}

struct slice catalogue_family(struct slice model)
{
    struct slice rest;
    size_t n;

    if (slice_find(model, ':') == model.n) {
        return catalogue_without_edition(model);
    }
    if (slice_starts(model, SLICE("ft:"))) { /* ft:FAMILY:ORG:NAME:ID */
        rest = slice_of(model.p + 3, model.n - 3);
        n = slice_find(rest, ':');
        if (n < rest.n) {
            return slice_of(model.p, 3 + n);
        }
    }
    if (slice_starts(model, SLICE("arn:"))) {
        n = slice_find(model, '/');
        rest = slice_of(model.p, n);
        if (n < model.n && (slice_ends(rest, SLICE(":foundation-model")) ||
                            slice_ends(rest, SLICE(":inference-profile")))) {
            return slice_of(model.p + n + 1, model.n - n - 1);
        }
    }
    rest = catalogue_without_variant(model);
    return rest.n < model.n ? rest : catalogue_without_edition(model);
}

/* The whole row of @rows that byte @at is in. */
static struct slice catalogue_row(struct slice rows, size_t at)
{
    while (at > 0 && rows.p[at - 1] != '\n') {
        at--;
    }
    rows = slice_of(rows.p + at, rows.n - at);
    return slice_of(rows.p, slice_find(rows, '\n'));
}

struct slice catalogue_text(struct slice rows, struct slice model)
{
    size_t from = 0, to = rows.n;

    while (from < to) {
        struct slice row = catalogue_row(rows, from + (to - from) / 2);
        int order = slice_cmp(scan_word(&row), model);
        if (order == 0) {
            return row;
        }
        if (order < 0) {
            from = (size_t)(row.p - rows.p) + row.n + 1;
        } else {
            to = (size_t)(catalogue_row(rows, (size_t)(row.p - rows.p) - 1).p - rows.p);
        }
    }
    return slice_of("", 0);
}

struct slice catalogue_find_in(struct slice rows, struct slice model)
{
    const struct slice text = catalogue_text(rows, model), family = catalogue_family(model);

    return text.n == 0 && family.n < model.n ? catalogue_find_in(rows, family) : text;
}

bool catalogue_find(struct slice vendor, struct slice model, struct arena *arena,
                    struct spec_model *ret)
{
    const struct slice text = catalogue_find_in(catalogue_vendor(vendor)->rows, model);

    if (text.n > 0) {
        catalogue_read(text, false, arena, ret);
    }
    return text.n > 0;
}

struct spec_pricelist catalogue_built_in(struct slice vendor)
{
    return (struct spec_pricelist){.source = SLICE("built in"),
                                   .date = SLICE(CATALOGUE_DATE),
                                   .prices = catalogue_vendor(vendor)->rows,
                                   .profiles = catalogue_vendor(vendor)->profiles};
}
