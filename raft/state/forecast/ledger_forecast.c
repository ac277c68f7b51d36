#include "raft/state/forecast/ledger_forecast.h"

#include "base/clock.h"
#include "base/levels.h"
#include "raft/state/child/child.h"
#include "raft/state/ledger.h"

#define RISE_DAY_HOURS 8 /* A rise is faster than a usual day's spending in so many hours. */

/* These apply below FORECAST_LEVEL_DAYS. */
#define WARNING_RISE_MS   3600000
#define WARNING_BUSY_MS   25000
#define WARNING_RISE_PART 20

/* How fast a budget is being spent. Part of the state, so every replica says the same: one number
 * an account, which each SYNC moves.
 *
 *   burn(t + dt) = burn(t) * tau / (tau + dt),  plus what is posted;   rate = burn / tau
 *
 * In integers, with no exponential: under steady posting it is the usual moving average; after a
 * pause of tau half of it is left, after nine a tenth. Error: a rate that changes is seen to 63 %
 * after tau and 95 % after three; posts that come every dt read up to dt / tau too high (0.3 % at
 * one a second); n random requests within 2 tau scatter it by about 1 / sqrt(n) of itself. */

/* Counts are small next to what is lost by rounding down, pico-dollars are not. */
static i128 burn_scale(const struct ledger_account *a)
{
    return a->unit == UNIT_USD ? 1 : (i128)1 << 20;
}

static i128 burn_left(const struct ledger_account *a, int64_t sum, int64_t tau_ms, int64_t now_ms)
{
    int64_t dt_ms = now_ms > a->burn_ms ? now_ms - a->burn_ms : 0;

    if (sum <= INT64_MAX / FORECAST_DAY_MS) { /* The same, without a division of 128 bits. */
        return sum * tau_ms / (tau_ms + dt_ms);
    }
    return (i128)sum * tau_ms / (tau_ms + dt_ms);
}

i128 ledger_burn_per_hour(const struct ledger_account *a, int64_t now_ms)
{
    return burn_left(a, a->burn, LEDGER_BURN_MS, now_ms) * 3600000 / LEDGER_BURN_MS / burn_scale(a);
}

/* Returns INT64_MAX for a calendar month or more. */
static int64_t trend_window_ms(const struct ledger_account *a)
{
    int64_t ms = INT64_MAX;

    if (a->every == WINDOW_ROLLING) {
        ms = a->rolling_ms;
    } else if (a->every == WINDOW_HOUR) {
        ms = FORECAST_DAY_MS / 24;
    } else if (a->every == WINDOW_DAY || a->every == WINDOW_WEEK) {
        ms = (a->every == WINDOW_WEEK ? 7 : 1) * FORECAST_DAY_MS;
    }
    return ms;
}

/* Returns the time constant of the trend at feature level @level. */
static int64_t trend_tau_ms(const struct ledger_account *a, uint32_t level)
{
    int64_t ms = trend_window_ms(a);

    ms = (int64_t)(level >= FORECAST_LEVEL ? i128_min(ms / 4, FORECAST_TREND_MS_MAX)
                                           : i128_min(ms / 30, FORECAST_DAY_MS));
    return level >= TREND_LEVEL && ms > LEDGER_BURN_MS ? ms : LEDGER_BURN_MS;
}

/* Below FORECAST_LEVEL, an account has only the sum of its trend, or only its burn. */
static struct forecast_pace trend_pace(const struct fsm *f, const struct ledger_account *a)
{
    struct forecast_pace p = a->pace;

    if (p.trend.us == 0 && (p.trend.sum > 0 || a->burn > 0)) {
        p.trend.sum = p.trend.sum > 0 ? p.trend.sum : a->burn;
        p.trend.us = 1000 * trend_tau_ms(a, f->s.level < TREND_LEVEL ? f->s.level : TREND_LEVEL);
    }
    return p;
}

static bool trend_has_days(const struct fsm *f, const struct ledger_account *a)
{
    return f->s.level >= FORECAST_LEVEL_DAYS && trend_window_ms(a) >= FORECAST_DAY_MS;
}

/* The first payment only starts the clock, so one batch is no rise. */
static void rise_add(struct ledger_account *a, int64_t dt_ms, i128 amount)
{
    const bool is_fast =
        ledger_burn_per_hour(a, a->burn_ms) * RISE_DAY_HOURS > forecast_active_day(&a->days);

    if (!is_fast || a->rise.us == 0 || dt_ms > FORECAST_PAUSE_MS) {
        a->rise = (struct forecast_mean){0, is_fast};
    } else {
        a->rise.sum = i128_to_i64_sat(a->rise.sum + amount);
        a->rise.us = i128_to_i64_sat(a->rise.us + (i128)dt_ms * 1000);
    }
}

/* Whether the rise has lasted, and has used both a usual day's spending and a real share. That
 * share is half of a daily budget, a quarter of a weekly one, and a tenth of a monthly one. So
 * under 1,000 USD a month and 30 on a usual day, a rise matters once it has cost 100. */
static bool rise_matters(const struct ledger_account *a, const struct forecast_input *in)
{
    /* The limit of a prepaid account is all the credit that it has ever had. */
    const i128 whole = in->left + (a->prepaid ? a->rise.sum : in->spent);
    const i128 parts = i128_min(10, 2 + trend_window_ms(a) / (3 * FORECAST_DAY_MS));

    return a->rise.us >= FORECAST_RECENT_MS * 1000ll && a->pace.busy_ms >= FORECAST_RECENT_MS &&
           in->now_ms - a->burn_ms <= FORECAST_PAUSE_MS &&
           i128_min(a->rise.sum, in->spent) * parts >= whole &&
           a->rise.sum >= forecast_active_day(&a->days);
}

void ledger_burn_add(const struct fsm *f, struct ledger_account *a, i128 amount)
{
    const int64_t tau_ms = trend_tau_ms(a, f->s.level), now_ms = f->s.now_ms;
    const int64_t dt_ms = now_ms > a->burn_ms ? now_ms - a->burn_ms : 0;
    const i128 more = amount * burn_scale(a);

    if (f->s.level >= FORECAST_LEVEL) {
        a->pace = trend_pace(f, a);
        forecast_pace_add(&a->pace, tau_ms, dt_ms, more);
    } else if (tau_ms > LEDGER_BURN_MS) {
        a->pace.trend.sum =
            i128_to_i64_sat(burn_left(a, trend_pace(f, a).trend.sum, tau_ms, now_ms) + more);
    } else {
        a->pace.trend.sum = 0;
    }
    a->burn = i128_to_i64_sat(burn_left(a, a->burn, LEDGER_BURN_MS, now_ms) + more);
    a->burn_ms = now_ms;
    if (trend_has_days(f, a)) {
        forecast_days_add(&a->days, a->cur.end_ms, now_ms, amount);
        rise_add(a, dt_ms, amount);
    } else {
        a->days.n = 0;
    }
}

static struct forecast_input trend_input(const struct fsm *f, const struct ledger_account *a,
                                         const struct ledger_window *w)
{
    return (struct forecast_input){.pace = trend_pace(f, a),
                                   .scale = (int64_t)burn_scale(a),
                                   .trend_ms = trend_tau_ms(a, f->s.level),
                                   .paid_ms = a->burn_ms,
                                   .now_ms = f->s.now_ms,
                                   .end_ms = w->end_ms == INT64_MAX ? 0 : w->end_ms,
                                   .rolling_ms = a->rolling_ms,
                                   .spent = w->posted,
                                   .left = w->limit - w->posted - w->presumed};
}

static struct forecast trend_forecast(const struct fsm *f, const struct ledger_account *a,
                                      struct forecast_input in)
{
    /* Until there are whole days, the pace stands in if it is older, or has seen a window end. */
    const bool has_pace = in.pace.trend.us / 1000 > a->days.n * FORECAST_DAY_MS ||
                          a->days.n * FORECAST_DAY_MS > trend_window_ms(a);
    struct forecast forecast = forecast_from_days(&in, a->days);

    in.pace.busy_ms = 0;
    if (!trend_has_days(f, a) || (has_pace && forecast.trend_ph < 0)) {
        forecast = forecast_make(&in);
    }
    if (rise_matters(a, &in)) {
        forecast_add_rise(&forecast, &in,
                          i128_max((i128)a->rise.sum * FORECAST_HOUR_MS / (a->rise.us / 1000),
                                   ledger_burn_per_hour(a, in.now_ms)));
        forecast.period_ms = a->rise.us / 1000;
    }
    return forecast;
}

struct forecast ledger_forecast(const struct fsm *f, const struct account_view *v)
{
    const struct ledger_window w = {
        .end_ms = v->ends_at_ms, .limit = v->limit, .posted = v->posted, .presumed = v->presumed};
    struct ledger_account a = {0};

    (void)ledger_account(f, v->acct, &a); /* A value of `each` may have no account yet. */
    return trend_forecast(f, &a, trend_input(f, &a, &w));
}

static void warning_emit(struct fsm *f, const struct ledger_at *at, const struct forecast *forecast)
{
    const int decimals = unit_decimals(at->a.unit);
    char amount[AMOUNT_TEXT_BYTES], time[CIVIL_TEXT_BYTES];
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    jsonw_kstr(w, "unit", unit_name(at->a.unit));
    jsonw_kstr(w, "mode", spec_mode_name(at->a.mode));
    jsonw_kstr(w, "spent", amount_text(at->w.posted, decimals, amount));
    jsonw_kstr(w, "limit", amount_text(at->w.limit, decimals, amount));
    civil_text(forecast->runs_out_ms, time);
    jsonw_kstr(w, "exhausted_at", time);
    forecast_write(forecast, decimals, w);
    ledger_event_condition(f, EVENT_RUNNING_OUT, at->a.budget, jsonw_finish(&o, &f->arena));
}

/* A warning is not repeated within the time that it looks ahead. */
static bool warning_is_due(const struct forecast_input *in, int64_t warned_ms, int64_t ahead_ms)
{
    const int64_t at_ms = in->now_ms - warned_ms >= ahead_ms ? forecast_make(in).runs_out_ms : 0;

    return at_ms > 0 && at_ms - in->now_ms <= ahead_ms;
}

/* A rise is reported once, and the trend once in the time that it looks ahead. */
static void warning_check(struct fsm *f, struct ledger_at *at, const struct forecast_input *in)
{
    struct ledger_account *a = &at->a;
    /* Whole days do not show when today's work ends, so a daily budget looks less far ahead. */
    const int64_t ahead_ms =
        trend_window_ms(a) == FORECAST_DAY_MS ? FORECAST_HOUR_MS : in->trend_ms / 2;
    const int64_t ago_ms = in->now_ms - a->warned_ms;
    const bool is_new_rise =
        rise_matters(a, in) && ((a->warned_ms & 1) == 0 || ago_ms > a->rise.us / 1000);
    /* No trend spends more in that time, so most reports need no forecast. */
    const i128 most =
        FORECAST_DAYS * forecast_active_day(&a->days) + (i128)a->pace.trend.sum / in->scale * 4 + 4;

    if (is_new_rise || (ago_ms >= ahead_ms && most >= in->left)) {
        const struct forecast forecast = trend_forecast(f, a, *in);

        if (forecast.runs_out_ms > 0 && forecast.runs_out_ms - in->now_ms <= ahead_ms) {
            a->warned_ms = (in->now_ms & ~1ll) + (forecast.rise_ph >= 0);
            warning_emit(f, at, &forecast);
        }
    }
}

void ledger_forecast_warn(struct fsm *f, struct ledger_at *at)
{
    struct ledger_account *a = &at->a;
    /* An odd time marks an urgent warning, which an early one must not silence. */
    const bool was_urgent = (a->warned_ms & 1) != 0;
    struct forecast_input in, calm;

    /* Child keys are too many to have events. So are values of `each`, unless they have alerts. */
    if (f->s.level < FORECAST_LEVEL || !at->is_cur || !a->live ||
        (was_urgent && f->s.now_ms - a->warned_ms < WARNING_RISE_MS) ||
        child_is_account(a->budget) || (a->n_alerts == 0 && spec_is_child(a->budget))) {
        return;
    }
    in = calm = trend_input(f, a, &at->w);
    if (f->s.level >= FORECAST_LEVEL_DAYS) {
        warning_check(f, at, &in);
        return;
    }
    calm.pace.busy_ms = 0;
    /* No trend that is known spends more than four times its sum in the time looked ahead. */
    if (((i128)a->pace.trend.sum / in.scale * 4 + 4 >= in.left &&
         warning_is_due(&calm, was_urgent ? 0 : a->warned_ms, in.trend_ms / 2)) ||
        (a->pace.busy_ms >= WARNING_BUSY_MS && a->burn / in.scale >= in.left / WARNING_RISE_PART &&
         warning_is_due(&in, 0, WARNING_RISE_MS))) {
        const struct forecast forecast = forecast_make(&in);

        a->warned_ms = (in.now_ms & ~1ll) + (forecast.runs_out_ms - in.now_ms <= WARNING_RISE_MS);
        warning_emit(f, at, &forecast);
    }
}
