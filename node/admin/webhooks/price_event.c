#include "node/admin/webhooks/price_event.h"

#include "base/check.h"
#include "base/jsonw.h"
#include "base/spec/field.h"
#include "base/text/split.h"

#define TEXT_MODELS_MAX 10
#define TEXT_TEAMS_MAX  10
#define TEXT_PRICES_MAX 3
#define TEXT_CENT       (PUSD_PER_USD / 100)

static struct slice price_event_get(yyjson_val *obj, const char *key)
{
    return field_text(yyjson_obj_get(obj, key));
}

/* --- for a webhook with names --- */

static bool price_event_matches(yyjson_val *model, struct slice patterns)
{
    yyjson_val *old = yyjson_obj_get(model, "old");

    if (old != NULL && yyjson_equals(old, yyjson_obj_get(model, "new"))) {
        return false; /* Only the discount has changed. */
    }
    for (struct slice pattern; split_next_trimmed(&patterns, ',', &pattern);) {
        if (slice_glob(pattern, price_event_get(model, "provider"))) {
            return true;
        }
    }
    return false;
}

static void price_event_write_public(yyjson_val *model, struct jsonw *w)
{
    static const char *const keys[] = {"provider", "model",           "source",    "old",
                                       "new",      "retirement_date", "days_left", "successor"};
    /* A `model` resource may state a negotiated price. It may have been the old or the new one. */
    const bool is_custom = yyjson_is_true(yyjson_obj_get(model, "custom"));

    jsonw_obj(w);
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        yyjson_val *v = yyjson_obj_get(model, keys[i]);
        if (v != NULL && !(is_custom && yyjson_is_obj(v))) {
            jsonw_key(w, keys[i]);
            jsonw_val(w, v);
        }
    }
    jsonw_obj_end(w);
}

bool price_event_narrow(struct slice details, struct slice patterns, struct buf *out)
{
    yyjson_doc *doc = NULL;
    yyjson_val *model;
    bool any = false;
    struct jsonw w;
    size_t i, n;

    (void)json_parse_raw_numbers(details, &doc, NULL);
    jsonw_init_obj(&w, out);
    jsonw_karr(&w, "models");
    yyjson_arr_foreach(yyjson_obj_get(yyjson_doc_get_root(doc), "models"), i, n, model)
    {
        if (price_event_matches(model, patterns)) {
            price_event_write_public(model, &w);
            any = true;
        }
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    yyjson_doc_free(doc);
    return any;
}

/* --- as text --- */

/* Returns the size of the amount @key. */
static i128 text_amount(yyjson_val *obj, const char *key, bool *ret_is_negative)
{
    struct slice text = price_event_get(obj, key);
    i128 pusd = 0;

    *ret_is_negative = slice_starts(text, SLICE("-"));
    text = *ret_is_negative ? slice_of(text.p + 1, text.n - 1) : text;
    return amount_parse(text, 12, &pusd) == 0 ? pusd : 0;
}

/* Rounds to cents, unless that would leave nothing. */
static void text_money(i128 pusd, struct buf *out)
{
    const i128 cents = (pusd + TEXT_CENT / 2) / TEXT_CENT;
    char text[AMOUNT_TEXT_BYTES];

    if (pusd > 0 && pusd < TEXT_CENT) {
        buf_printf(out, "$%s", amount_text((pusd + 500000) / 1000000, 6, text));
    } else {
        buf_printf(out, "$%s.%02d", amount_text(cents / 100, 0, text), (int)(cents % 100));
    }
}

static void text_change(yyjson_val *obj, struct buf *out)
{
    bool is_negative;
    const i128 pusd = text_amount(obj, "change_usd", &is_negative);

    buf_add_str(out, yyjson_is_true(yyjson_obj_get(obj, "estimate")) ? "about " : "");
    buf_add_str(out, is_negative ? "-" : "+");
    text_money(pusd, out);
}

/* Returns the length of the list @key, with the entries that the event has left out. */
static size_t text_count(yyjson_val *obj, const char *key, const char *more_key)
{
    uint64_t more = 0;

    (void)scan_u64(price_event_get(obj, more_key), UINT32_MAX, &more);
    return yyjson_arr_size(yyjson_obj_get(obj, key)) + (size_t)more;
}

static void text_total(yyjson_val *event, bool is_held, struct buf *out)
{
    bool is_negative, unused;
    const i128 pusd = text_amount(event, "change_usd", &is_negative);
    const bool is_estimate = yyjson_is_true(yyjson_obj_get(event, "estimate"));

    if (pusd == 0) {
        buf_add_str(out, is_estimate ? " The effect on last week's usage is not known."
                                     : " Last week's usage would cost the same.");
        return;
    }
    buf_printf(out, " At last week's usage, that %s %s", is_held ? "would be" : "is",
               is_estimate ? "an estimated " : "");
    text_money(pusd, out);
    buf_printf(out, " %s a week (", is_negative ? "less" : "more");
    text_money(text_amount(event, "old_cost_usd", &unused), out);
    buf_add_str(out, " → ");
    text_money(text_amount(event, "new_cost_usd", &unused), out);
    buf_add_str(out, ").");
}

/* Appends the price @key if it differs, such as "input $2.5 → $7.5/Mtok", and counts it. */
static void text_price(yyjson_val *old, yyjson_val *now, const char *key, size_t *n,
                       struct buf *out)
{
    const struct slice was = price_event_get(old, key), is = price_event_get(now, key);
    const struct slice name = slice_str(key);
    const size_t end = slice_search(name, SLICE("_usd"));
    const char *dollar = end < name.n ? "$" : "";

    if (slice_eq(was, is) || (*n)++ > TEXT_PRICES_MAX) {
        return;
    }
    if (*n > TEXT_PRICES_MAX) {
        buf_add_str(out, ", and more");
        return;
    }
    buf_printf(out, "%s%.*s ", *n > 1 ? ", " : "", (int)end, name.p);
    if (was.n > 0) {
        buf_printf(out, "%s%.*s → ", dollar, SLICE_FMT(was));
    }
    buf_printf(out, "%s%.*s%s", dollar, SLICE_FMT(is),
               slice_ends(name, SLICE("_per_mtok")) ? "/Mtok" : "");
}

/* Returns how many prices differ. Members are in alphabetical order, but these two matter most. */
static size_t text_prices(yyjson_val *old, yyjson_val *now, struct buf *out)
{
    static const char input[] = "input_usd_per_mtok", output[] = "output_usd_per_mtok";
    yyjson_val *key, *value;
    size_t i, n, changed = 0;

    text_price(old, now, input, &changed, out);
    text_price(old, now, output, &changed, out);
    yyjson_obj_foreach(now, i, n, key, value)
    {
        (void)value;
        if (!yyjson_equals_str(key, input) && !yyjson_equals_str(key, output)) {
            text_price(old, now, yyjson_get_str(key), &changed, out);
        }
    }
    return changed;
}

static void text_changed_model(yyjson_val *model, struct buf *out)
{
    const struct slice was = price_event_get(model, "old_discount_percent");
    const struct slice is = price_event_get(model, "new_discount_percent");
    yyjson_val *old = yyjson_obj_get(model, "old"), *now = yyjson_obj_get(model, "new");
    size_t n;

    if (yyjson_is_null(now)) {
        buf_add_str(out, "no price any more, so hard budgets refuse it");
        return;
    }
    buf_add_str(out, yyjson_is_null(old) ? "its first price, " : "");
    buf_add_str(out, now == NULL ? "a custom price" : "");
    n = text_prices(old, now, out);
    if (!slice_eq(was, is)) {
        buf_printf(out, "%sdiscount %.*s%% → %.*s%%", n > 0 ? ", " : "", SLICE_FMT(was),
                   SLICE_FMT(is));
    }
    if (yyjson_obj_get(model, "change_usd") != NULL) {
        buf_add_str(out, " (");
        text_change(model, out);
        buf_add_u8(out, ')');
    }
}

static void text_names(yyjson_val *model, const char *key, const char *more_key, const char *title,
                       struct buf *out)
{
    const size_t n = text_count(model, key, more_key);

    for (size_t i = 0; i < n && i < TEXT_TEAMS_MAX; i++) {
        buf_add_str(out, i == 0 ? title : ", ");
        buf_add_slice(out, field_text(yyjson_arr_get(yyjson_obj_get(model, key), i)));
    }
    if (n > TEXT_TEAMS_MAX) {
        buf_printf(out, " and %zu more", n - TEXT_TEAMS_MAX);
    }
    buf_add_str(out, n > 0 ? "." : "");
}

static void text_retiring_model(yyjson_val *model, struct buf *out)
{
    const struct slice days = price_event_get(model, "days_left");
    const struct slice successor = price_event_get(model, "successor");

    buf_printf(out, "on %.*s, in %.*s day%s.", SLICE_FMT(price_event_get(model, "retirement_date")),
               SLICE_FMT(days), slice_eq(days, SLICE("1")) ? "" : "s");
    if (successor.n > 0) {
        buf_printf(out, " Successor: %.*s.", SLICE_FMT(successor));
    }
    text_names(model, "teams", "more_teams", " Teams: ", out);
    text_names(model, "routes", "more_routes", " Routes: ", out);
}

static void text_models(yyjson_val *event, void (*describe)(yyjson_val *model, struct buf *out),
                        struct buf *out)
{
    yyjson_val *models = yyjson_obj_get(event, "models");
    const size_t n = text_count(event, "models", "more_models");
    size_t i;

    for (i = 0; i < yyjson_arr_size(models) && i < TEXT_MODELS_MAX; i++) {
        yyjson_val *model = yyjson_arr_get(models, i);
        buf_printf(out, "\n• %.*s/%.*s: ", SLICE_FMT(price_event_get(model, "provider")),
                   SLICE_FMT(price_event_get(model, "model")));
        describe(model, out);
    }
    if (i < n) {
        buf_printf(out, "\n• and %zu more", n - i);
    }
}

static void text_teams(yyjson_val *event, struct buf *out)
{
    const size_t n = text_count(event, "teams", "more_teams");

    for (size_t i = 0; i < n && i < TEXT_TEAMS_MAX; i++) {
        yyjson_val *team = yyjson_arr_get(yyjson_obj_get(event, "teams"), i);
        const struct slice name = price_event_get(team, "team");
        buf_printf(out, "%s%.*s ", i == 0 ? "\nBy team: " : ", ",
                   SLICE_FMT(name.n > 0 ? name : SLICE("(no team)")));
        text_change(team, out);
    }
    if (n > TEXT_TEAMS_MAX) {
        buf_printf(out, " and %zu more", n - TEXT_TEAMS_MAX);
    }
}

static void text_losses(yyjson_val *event, bool is_held, struct buf *out)
{
    const struct slice more = price_event_get(event, "more_losses");
    yyjson_val *loss;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(event, "losses"), i, n, loss)
    {
        buf_printf(
            out, "\nRate card %.*s %s %.*s/%.*s at a loss: %.*s $%.*s/Mtok, which costs $%.*s.",
            SLICE_FMT(price_event_get(loss, "ratecard")), is_held ? "would sell" : "sells",
            SLICE_FMT(price_event_get(loss, "provider")), SLICE_FMT(price_event_get(loss, "model")),
            SLICE_FMT(price_event_get(loss, "tokens")),
            SLICE_FMT(price_event_get(loss, "charged_usd_per_mtok")),
            SLICE_FMT(price_event_get(loss, "cost_usd_per_mtok")));
    }
    if (more.n > 0) {
        buf_printf(out, " There are %.*s more such losses.", SLICE_FMT(more));
    }
}

bool price_event_text(yyjson_val *event, struct buf *out)
{
    const struct slice type = price_event_get(event, "type");
    const bool is_held = slice_eq(type, SLICE("price.held"));
    const size_t n = text_count(event, "models", "more_models");
    const char *s = n == 1 ? "" : "s";

    if (slice_eq(type, SLICE("model.retiring"))) {
        buf_printf(out, "%zu model%s in use will be retired.", n, s);
        text_models(event, text_retiring_model, out);
        return true;
    }
    if (!is_held && !slice_eq(type, SLICE("price.changed"))) {
        return false;
    }
    buf_printf(out, "Prices have changed for %zu model%s in use%s.", n, s,
               is_held ? ", and are held for approval" : "");
    if (yyjson_obj_get(event, "change_usd") != NULL) {
        text_total(event, is_held, out);
    }
    text_models(event, text_changed_model, out);
    text_teams(event, out);
    text_losses(event, is_held, out);
    buf_add_str(out,
                is_held ? "\nDecide in the dashboard, or start with: quoratectl prices held" : "");
    return true;
}
