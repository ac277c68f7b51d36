/* Converts priority_reservation into the shares of providers. A key's priority becomes a pinned
 * tag, and the rpm and tpm of deployments become the limits that the shares divide. */
#include "base/jsonw.h"
#include "base/money.h"
#include "interop/litellm/litellm_i.h"

#define RESERVATION      "litellm_settings.priority_reservation"
#define SETTINGS         RESERVATION "_settings"
#define WHOLE            1000000 /* Fractions have six decimals. */
#define DEFAULT_WEIGHT   250000  /* LiteLLM's default_priority, */
#define DEFAULT_SATURATE 500000  /* and its saturation_threshold. */

/* Takes a number that is not negative, in millionths. */
static bool priorities_number(struct litellm *l, yyjson_val *v, i128 *ret)
{
    i128 n;

    if (amount_parse_number(litellm_value(l, v), 6, &n) != 0 || n < 0 ||
        n > (i128)RATES_MAX * WHOLE) {
        return false;
    }
    (void)litellm_take(l, v);
    *ret = n;
    return true;
}

/* The `rpm` or `tpm` of a model_name is the sum over its deployments. */
static i128 priorities_group_rate(struct litellm *l, struct slice name, const char *rate)
{
    i128 sum = 0;

    for (const struct deployment *d = l->deployments; d < l->deployments + l->n_deployments; d++) {
        yyjson_val *v = slice_eq(d->name, name) ? litellm_param(l, d, rate) : NULL;
        uint64_t n;
        if (slice_eq(d->name, name) &&
            litellm_rate(l, field_text(v != NULL ? v : litellm_at(d->item, rate)), &n)) {
            sum += n;
        }
    }
    return sum;
}

/* A share has one percentage for all models. The smallest capacity gives each at least the amount.
 */
static i128 priorities_capacity(struct litellm *l, const char *rate)
{
    i128 least = 0, most = 0;

    for (const struct deployment *d = l->deployments; d < l->deployments + l->n_deployments; d++) {
        const i128 sum = priorities_group_rate(l, d->name, rate);
        least = sum > 0 && (least == 0 || sum < least) ? sum : least;
        most = i128_max(most, sum);
    }
    if (least != most && litellm_first_time(l, slice_str(rate))) {
        litellm_note(l,
                     RESERVATION ": amounts in %s became percentages of the smallest %s, %lld; "
                                 "models with more are guaranteed more",
                     rate, rate, (long long)least);
    }
    return least;
}

/* Reads 0.9, {type: percent, value: 0.9}, {type: rpm, value: 900} or {type: tpm, value: 9000}. */
static bool priorities_weight(struct litellm *l, yyjson_val *v, i128 *ret)
{
    const struct slice type = litellm_text(v, "type");
    i128 capacity = 1;

    if (!yyjson_is_obj(v)) {
        return priorities_number(l, v, ret);
    }
    if (slice_eq(type, SLICE("rpm")) || slice_eq(type, SLICE("tpm"))) {
        capacity = priorities_capacity(l, slice_eq(type, SLICE("rpm")) ? "rpm" : "tpm");
    } else if (type.n > 0 && !slice_eq(type, SLICE("percent"))) {
        return false;
    }
    if (capacity == 0 || !priorities_number(l, litellm_at(v, "value"), ret)) {
        return false;
    }
    (void)litellm_take_text(l, v, "type");
    *ret /= capacity;
    return true;
}

static bool priorities_is_name(struct slice name)
{
    return name.n > 0 && name.n <= NAME_BYTES_MAX && !slice_eq(name, SLICE("*")) &&
           !slice_starts(name, SLICE(SHARE_LOWERED));
}

static void priorities_take_callback(struct litellm *l)
{
    yyjson_val *callbacks = litellm_at(l->config, "litellm_settings.callbacks"), *v;
    bool found = slice_starts(json_slice(callbacks), SLICE("dynamic_rate_limiter"));
    size_t i, n;

    (void)litellm_take(l, found ? callbacks : NULL);
    yyjson_arr_foreach(callbacks, i, n, v)
    {
        if (slice_starts(json_slice(v), SLICE("dynamic_rate_limiter"))) {
            (void)litellm_take(l, v);
            found = true;
        }
    }
    if (!found) {
        litellm_note(l, RESERVATION ": imported, although LiteLLM enforces it only with the "
                                    "callback dynamic_rate_limiter_v3");
    }
}

/* LiteLLM scales weights down if they add up to more than 1. */
static void priorities_round(struct litellm *l, const i128 *weights)
{
    struct litellm_priorities *p = &l->priorities;
    i128 total = 0, sum = 0, usual = DEFAULT_WEIGHT, saturation = DEFAULT_SATURATE;
    int given = 0;

    for (size_t i = 0; i < p->n; i++) {
        total += weights[i];
    }
    if (total > WHOLE) {
        litellm_note(l, RESERVATION ": the weights add up to more than 1, and were scaled down");
    }
    total = i128_max(total, WHOLE);
    for (size_t i = 0; i < p->n; i++) {
        sum += weights[i];
        p->of[i].percent = (int)((sum * 100 + total / 2) / total) - given;
        given += p->of[i].percent;
        if ((i128)p->of[i].percent * total != weights[i] * 100) {
            litellm_note(l, RESERVATION ".%.*s: rounded to %d %%", SLICE_FMT(p->of[i].name),
                         p->of[i].percent);
        }
    }
    (void)priorities_number(l, litellm_look(l, l->config, SETTINGS ".default_priority"), &usual);
    (void)priorities_number(l, litellm_look(l, l->config, SETTINGS ".saturation_threshold"),
                            &saturation);
    usual = (usual * 100 + WHOLE / 2) / WHOLE;
    p->default_percent = (int)MIN(usual, 100 - given);
    if (p->default_percent < usual) {
        litellm_note(l,
                     SETTINGS ".default_priority: keys without a priority are guaranteed only "
                              "the %d %% that is left, and borrow idle capacity",
                     p->default_percent);
    }
    /* LiteLLM stops lending at that saturation, which keeps the rest of the capacity free. */
    p->unlent = 100 - (int)(i128_min(saturation, WHOLE) * 100 / WHOLE);
}

void litellm_priorities(struct litellm *l)
{
    yyjson_val *all = litellm_look(l, l->config, RESERVATION), *key, *v;
    struct litellm_priorities *p = &l->priorities;
    i128 weights[SHARES_MAX] = {0};
    size_t i, n;

    yyjson_obj_foreach(all, i, n, key, v)
    {
        const struct slice name = json_slice(key);
        if (p->n < SHARES_MAX - 1 && priorities_is_name(name) && !litellm_is_priority(l, name) &&
            priorities_weight(l, v, &weights[p->n])) {
            p->of[p->n++].name = name;
        } else {
            (void)litellm_take(l, v);
            litellm_note(l,
                         RESERVATION ".%.*s: not imported; expected one of at most %d names, with "
                                     "a fraction or with an rpm or tpm that deployments have",
                         SLICE_FMT(name), SHARES_MAX - 1);
        }
    }
    if (p->n > 0) {
        priorities_take_callback(l);
        priorities_round(l, weights);
        litellm_note(l, RESERVATION ": became the providers' `shares`; give new keys a priority "
                                    "with `pin: {tag.priority: NAME}` (docs/guides/priorities.md)");
    }
}

bool litellm_is_priority(const struct litellm *l, struct slice name)
{
    for (size_t i = 0; i < l->priorities.n; i++) {
        if (slice_eq(l->priorities.of[i].name, name)) {
            return true;
        }
    }
    return false;
}

static void priorities_put_guarantee(struct jsonw *w, int percent, int unlent)
{
    if (percent > 0) {
        jsonw_ki64(w, "guaranteed", percent);
        jsonw_ki64(w, "unlent", unlent);
    }
}

void litellm_put_shares(struct litellm *l, struct jsonw *w)
{
    const struct litellm_priorities *p = &l->priorities;
    const char *usual = "default";

    if (p->n == 0) {
        return;
    }
    jsonw_karr(w, "shares");
    for (size_t i = 0; i < p->n; i++) {
        jsonw_obj(w);
        jsonw_kslice(w, "name", p->of[i].name);
        jsonw_kobj(w, "match");
        jsonw_kslice(w, "tag.priority", p->of[i].name);
        jsonw_obj_end(w);
        priorities_put_guarantee(w, p->of[i].percent, p->unlent);
        jsonw_obj_end(w);
    }
    while (litellm_is_priority(l, slice_str(usual))) {
        usual = arena_printf(&l->arena, "%s-pool", usual);
    }
    jsonw_obj(w);
    jsonw_kstr(w, "name", usual);
    priorities_put_guarantee(w, p->default_percent, p->unlent);
    jsonw_obj_end(w);
    jsonw_arr_end(w);
}
