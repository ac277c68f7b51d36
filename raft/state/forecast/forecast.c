#include "raft/state/forecast/forecast.h"

#include "base/check.h"
#include "base/clock.h"

#define FORECAST_RISE_MS       (24 * FORECAST_HOUR_MS)
#define FORECAST_HORIZON_MS    (3650 * FORECAST_RISE_MS)
#define FORECAST_RECENT_TAU_MS 20000 /* A new rate is seen to 95 % after a minute. */
#define FORECAST_BUSY_MS_MIN   9000  /* One burst has no rate. */
#define FORECAST_TREND_PART    8     /* The trend needs this part of its time constant. */
/* More than any budget can spend within the horizon. A product with a duration still fits i128. */
#define FORECAST_LEFT_MAX ((i128)1 << 80)

/* A pace is a fading sum of money divided by a fading sum of time. A step of dt multiplies both by
 * tau / (tau + dt), which stands in for exp(-dt / tau) in integers. With a tau of 60 s, a sum of 90
 * is 60 after 30 s. Fading the time too makes the rate right long before a whole tau has passed. */
static int64_t forecast_fade(i128 value, int64_t tau_ms, int64_t dt_ms)
{
    return i128_to_i64_sat(value * tau_ms / (tau_ms + dt_ms));
}

void forecast_pace_add(struct forecast_pace *p, int64_t trend_ms, int64_t dt_ms, i128 amount)
{
    const i128 more = i128_to_i64_sat(amount), dt_us = (i128)dt_ms * 1000;

    ASSERT(amount >= 0 && dt_ms >= 0 && trend_ms > 0);
    if (p->trend.us == 0) {
        p->trend = (struct forecast_mean){(int64_t)more, more > 0};
    } else {
        p->trend.sum = i128_to_i64_sat(forecast_fade(p->trend.sum, trend_ms, dt_ms) + more);
        p->trend.us = forecast_fade(p->trend.us + dt_us, trend_ms, dt_ms);
    }
    /* The first payment after a pause only starts the clock: it was run up in an unknown time. */
    if (p->busy_ms == 0 || dt_ms > FORECAST_PAUSE_MS) {
        p->recent = (struct forecast_mean){0, 0};
        p->busy_ms = more > 0;
    } else {
        /* Slow payments count for more, but it still takes three to make a rate. */
        const i128 most_ms =
            i128_min(i128_max(dt_ms / 4, FORECAST_PAYMENT_MS), FORECAST_BUSY_MS_MIN - 2);

        p->recent.sum = forecast_fade(p->recent.sum + more, FORECAST_RECENT_TAU_MS, dt_ms);
        p->recent.us = forecast_fade(p->recent.us + dt_us, FORECAST_RECENT_TAU_MS, dt_ms);
        p->busy_ms =
            (uint16_t)MIN(p->busy_ms + i128_min(dt_ms, more > 0 ? most_ms : 0), FORECAST_RECENT_MS);
    }
}

static i128 forecast_per_hour(struct forecast_mean m, int64_t least_us)
{
    return m.us >= least_us ? (i128)m.sum * FORECAST_HOUR_MS * 1000 / m.us : -1;
}

static i128 forecast_unscale(const struct forecast_input *in, i128 value)
{
    return value < 0 ? -1 : (value + in->scale / 2) / in->scale;
}

/* Returns whether a rolling window frees as much as this rate spends. */
static bool forecast_is_sustainable(const struct forecast_input *in, i128 per_hour)
{
    return in->rolling_ms > 0 &&
           per_hour * in->rolling_ms / FORECAST_HOUR_MS / in->scale <= in->spent + in->left;
}

static i128 forecast_rest_ms(const struct forecast_input *in)
{
    return in->end_ms > 0 ? i128_min(i128_max(0, in->end_ms - in->now_ms), FORECAST_HORIZON_MS)
                          : FORECAST_HORIZON_MS;
}

void forecast_days_add(struct forecast_days *d, int64_t end_ms, int64_t now_ms, i128 amount)
{
    const int64_t offset_ms = end_ms < INT64_MAX ? end_ms % FORECAST_DAY_MS : 0;
    const int64_t today_ms = now_ms - (now_ms + FORECAST_DAY_MS - offset_ms) % FORECAST_DAY_MS;
    /* This is rounded, because daylight saving time moves the offset. */
    const int64_t passed =
        (today_ms - d->today_minute * 60000ll + FORECAST_DAY_MS / 2) / FORECAST_DAY_MS;

    ASSERT(amount >= 0);
    if (passed > 0 && d->n > 0) {
        for (int i = FORECAST_DAYS - 1; i >= 0; i--) {
            d->spent[i] = i >= passed ? d->spent[i - passed] : 0;
        }
        d->n = (uint8_t)MIN(d->n + passed, FORECAST_DAYS);
    }
    if (amount > 0 && d->spent[0] == 0 && forecast_active_day(d) == 0) {
        d->n = 1; /* Idle weeks say nothing about new traffic. */
    }
    d->today_minute = (uint32_t)(today_ms / 60000);
    d->spent[0] = i128_to_i64_sat(d->spent[0] + amount);
}

i128 forecast_active_day(const struct forecast_days *d)
{
    i128 sum = 0;
    int n = 0;

    for (int i = 1; i < d->n; i++) {
        sum += d->spent[i];
        n += d->spent[i] > 0;
    }
    return n > 0 ? sum / n : 0;
}

/* Each remaining day is expected to cost what its weekday has cost on average. spent[i] is the day
 * i days ago, and the last n of them count: whole weeks, or all days during the first week, when
 * every day gets their mean. The day i days ago has the weekday of the day (14 - i) % 7 days ahead.
 * The loop adds up these rates from now until the window ends, which gives the total, and notes
 * when they pass what is left.
 *
 * Say that the last two Tuesdays cost 10 and 14, and the Wednesdays 20 each. At noon on a Tuesday
 * with 16 left, the rest of the day needs 6. The other 10 last for half of Wednesday. */
struct forecast forecast_from_days(const struct forecast_input *in, struct forecast_days d)
{
    const int64_t end_ms = in->now_ms + (int64_t)forecast_rest_ms(in);
    struct forecast f = {.trend_ph = -1, .rise_ph = -1, .total = -1};
    /* These count in units of 1 / (n * FORECAST_DAY_MS), so that small counts are not rounded. */
    i128 weekday_per_ms[7] = {0}, left, needed = 0;
    i128 sum = 0;
    int n;

    forecast_days_add(&d, in->end_ms, in->now_ms, 0);
    n = d.n - 1;
    if (n < 2) {
        return f;
    }
    for (int i = 1; i < n; i++) {
        sum += d.spent[i];
    }
    d.spent[n] = (int64_t)MAX(d.spent[n], sum / (n - 1)); /* The first day is partial. */
    n -= n > 7 ? n % 7 : 0;
    sum = 0;
    for (int i = 1; i <= n; i++) {
        sum += d.spent[i];
        weekday_per_ms[(14 - i) % 7] += (i128)7 * d.spent[i];
    }
    f.period_ms = n * FORECAST_DAY_MS;
    f.trend_ph = (sum + 12ll * n) / (24ll * n);
    left = i128_min(in->left, FORECAST_LEFT_MAX) * f.period_ms;
    if (forecast_is_sustainable(in, sum * in->scale / (24ll * n))) {
        return f;
    }
    for (int64_t day = 0, at_ms = in->now_ms; at_ms < end_ms; day++) {
        const i128 rate = n < 7 ? sum : weekday_per_ms[day % 7];
        const int64_t next_ms = MIN(end_ms, d.today_minute * 60000ll + (day + 1) * FORECAST_DAY_MS);
        const i128 more = rate * (next_ms - at_ms);

        if (left > 0 && needed <= left && left < needed + more) {
            f.runs_out_ms = at_ms + (int64_t)((left - needed) / rate);
        }
        needed += more;
        at_ms = next_ms;
        if (in->end_ms == 0 && (needed > left || sum * FORECAST_HORIZON_MS <= left)) {
            break;
        }
    }
    f.total = in->end_ms > 0 ? in->spent + needed / f.period_ms : -1;
    return f;
}

/* A rise is assumed to go on for half of the trend's time constant. If it uses up what is left by
 * then, it brings the end forward: 30 left at 60 an hour run out in half an hour. */
void forecast_add_rise(struct forecast *f, const struct forecast_input *in, i128 per_hour)
{
    const i128 at_ms = in->now_ms + i128_min(in->left, FORECAST_LEFT_MAX) * FORECAST_HOUR_MS /
                                        i128_max(per_hour, 1);

    f->rise_ph = per_hour;
    f->rise_until_ms = in->now_ms + (int64_t)MIN(forecast_rest_ms(in), in->trend_ms / 2);
    if (in->left > 0 && at_ms < f->rise_until_ms &&
        (f->runs_out_ms == 0 || at_ms < f->runs_out_ms) &&
        !forecast_is_sustainable(in, per_hour * in->scale)) {
        f->runs_out_ms = (int64_t)at_ms;
    }
}

/* The rest of the window is spent at the trend. If the recent rate exceeds 1.5 times the trend, it
 * applies first, for up to a day. With a trend of 1 an hour, a recent rate of 4 and 30 hours to go,
 * the total grows by 24 * 4 + 6 * 1, and 50 that are left run out after 12.5 hours. */
struct forecast forecast_make(const struct forecast_input *in)
{
    const int64_t idle_ms = in->now_ms > in->paid_ms ? in->now_ms - in->paid_ms : 0;
    const i128 rest_ms = forecast_rest_ms(in);
    const i128 left = i128_min(i128_max(0, in->left), FORECAST_LEFT_MAX) * in->scale;
    struct forecast_pace now = in->pace;
    struct forecast f = {.rise_ph = -1, .total = -1};
    i128 trend, rise = -1, rise_ms = 0, in_rise = 0, after_rise;

    forecast_pace_add(&now, in->trend_ms, idle_ms, 0);
    trend = forecast_per_hour(now.trend, in->trend_ms * 1000 / FORECAST_TREND_PART);
    f.trend_ph = forecast_unscale(in, trend);
    f.period_ms = trend >= 0 ? now.trend.us / 1000 : 0;
    if (now.busy_ms >= FORECAST_BUSY_MS_MIN) {
        rise = forecast_per_hour(in->pace.recent, FORECAST_PAYMENT_MS * 1000ll);
        rise = rise * FORECAST_RECENT_MS / i128_max(idle_ms, FORECAST_RECENT_MS);
    }
    if (rise > 0 && 2 * rise > 3 * trend) {
        rise_ms = i128_min(rest_ms, FORECAST_RISE_MS);
        in_rise = rise * rise_ms / FORECAST_HOUR_MS;
        f.rise_ph = forecast_unscale(in, rise);
        f.rise_until_ms = in->now_ms + (int64_t)rise_ms;
        f.period_ms = FORECAST_RECENT_MS;
    }
    after_rise = i128_max(0, trend) * (rest_ms - rise_ms) / FORECAST_HOUR_MS;
    if (in->end_ms > 0 && trend >= 0) {
        f.total = in->spent + forecast_unscale(in, in_rise + after_rise);
    }
    if (left > 0 && left < in_rise && !forecast_is_sustainable(in, rise)) {
        f.runs_out_ms = in->now_ms + (int64_t)(left * FORECAST_HOUR_MS / rise);
    } else if (left > 0 && trend > 0 && left >= in_rise && left < in_rise + after_rise &&
               !forecast_is_sustainable(in, trend)) {
        f.runs_out_ms =
            in->now_ms + (int64_t)(rise_ms + (left - in_rise) * FORECAST_HOUR_MS / trend);
    }
    return f;
}

/* An estimate has no use for picodollars, so it keeps four significant digits of a fraction. */
static void forecast_write_amount(struct jsonw *w, const char *key, i128 value, int decimals)
{
    char text[AMOUNT_TEXT_BYTES];

    for (; decimals > 2 && value >= 10000; decimals--) {
        value = (value + 5) / 10;
    }
    jsonw_key(w, key);
    if (value >= 0) {
        jsonw_str(w, amount_text(value, decimals, text));
    } else {
        jsonw_null(w);
    }
}

void forecast_write(const struct forecast *f, int decimals, struct jsonw *w)
{
    const char *without_rise = f->trend_ph >= 0 ? "trend" : "unknown";
    char until[CIVIL_TEXT_BYTES];

    jsonw_key(w, "forecast");
    jsonw_obj(w);
    jsonw_kstr(w, "basis", f->rise_ph >= 0 ? "rise" : without_rise);
    forecast_write_amount(w, "estimated_total", f->total, decimals);
    forecast_write_amount(w, "trend_per_hour", f->trend_ph, decimals);
    if (f->rise_ph >= 0) {
        forecast_write_amount(w, "rise_per_hour", f->rise_ph, decimals);
        civil_text(f->rise_until_ms, until);
        jsonw_kstr(w, "rise_until", until);
    }
    jsonw_obj_end(w);
}
