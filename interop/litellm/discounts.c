/* Converts cost_discount_config into providers' discounts, and cost_margin_config into rate cards.
 * What this file does not take is reported by unused.c. */
#include "base/jsonw.h"
#include "base/money.h"
#include "interop/litellm/litellm_i.h"

#define FRACTION_DECIMALS 6
#define PERCENT_DECIMALS  4
#define MARKUP_PPM_MAX    (100 * SPEC_PPM)

/* Takes a fraction such as 0.05, and returns it as a percentage in @space, or else NULL. */
static const char *discounts_take_percent(struct litellm *l, yyjson_val *v, i128 max_ppm,
                                          char space[AMOUNT_TEXT_BYTES])
{
    i128 ppm;

    if (amount_parse_number(litellm_value(l, v), FRACTION_DECIMALS, &ppm) != 0 || ppm < 0 ||
        ppm > max_ppm) {
        return NULL;
    }
    (void)litellm_take(l, v);
    return amount_text(ppm, PERCENT_DECIMALS, space);
}

void litellm_put_discount(struct litellm *l, struct jsonw *w, struct slice theirs)
{
    yyjson_val *all = litellm_at(l->config, "litellm_settings.cost_discount_config");
    char space[AMOUNT_TEXT_BYTES];
    const char *percent =
        discounts_take_percent(l, yyjson_obj_getn(all, theirs.p, theirs.n), SPEC_PPM, space);

    if (percent != NULL) {
        jsonw_key(w, "discount_percent");
        jsonw_raw(w, slice_str(percent));
    }
}

/* LiteLLM adds its margin after the discount. */
void litellm_add_card(struct litellm *l, struct slice team)
{
    yyjson_val *margin = litellm_at(l->config, "litellm_settings.cost_margin_config.global");
    yyjson_val *fraction = yyjson_is_obj(margin) ? litellm_at(margin, "percentage") : margin;
    char space[AMOUNT_TEXT_BYTES];
    const char *percent = discounts_take_percent(l, fraction, MARKUP_PPM_MAX, space);
    struct jsonw *w;

    if (percent == NULL) {
        return;
    }
    w = litellm_open(l, KIND_RATECARD, litellm_name(l, KIND_RATECARD, team));
    jsonw_kobj(w, "match");
    jsonw_kslice(w, "team", team);
    jsonw_obj_end(w);
    jsonw_key(w, "markup_percent");
    jsonw_raw(w, slice_str(percent));
    jsonw_kstr(w, "basis", "cost");
    (void)litellm_close(l);
    if (litellm_first_time(l, SLICE("cost_margin_config"))) {
        litellm_note(l, "litellm_settings.cost_margin_config.global: became a rate card for each "
                        "team; a new team needs one too (docs/guides/negotiated-prices.md)");
    }
}
