/* The forecast of spending, for budgets, teams and previews. README.md describes the method.
 * Pure, and in integers. */
#ifndef RAFT_STATE_FORECAST_FORECAST_H_
#define RAFT_STATE_FORECAST_FORECAST_H_

#include "base/jsonw.h"
#include "base/money.h"

#define FORECAST_TREND_MS_MAX (7 * 86400000ll) /* A week evens out nights and weekends. */
#define FORECAST_RECENT_MS    60000            /* After this pause, a rise fades. */
#define FORECAST_PAYMENT_MS   3000             /* What a frequent payment can add to `busy_ms`. */
#define FORECAST_PAUSE_MS     180000           /* One call of an agent can take this long. */
#define FORECAST_HOUR_MS      3600000ll
#define FORECAST_DAY_MS       (24 * FORECAST_HOUR_MS)
#define FORECAST_DAYS         16 /* Today, two weeks, and a day that may be partial. */

struct forecast_days {
    int64_t spent[FORECAST_DAYS]; /* Today comes first. */
    uint32_t today_minute;        /* When it began, counted from 1970. */
    uint8_t n;                    /* The days since the first payment, including that one. */
};
/* Days begin at the time of day of @end_ms, the window's end. */
void forecast_days_add(struct forecast_days *d, int64_t end_ms, int64_t now_ms, i128 amount);
/* Returns the mean of the past days that had spending, or 0. */
i128 forecast_active_day(const struct forecast_days *d);

/* An amount and the time in which it was spent. Both fade alike, so their ratio is right from the
 * start. */
struct forecast_mean {
    int64_t sum, us;
};
struct forecast_pace {
    struct forecast_mean trend, recent;
    uint16_t busy_ms; /* For how long payments have come without a pause; 0 after one. */
};
/* Adds @amount, which was paid @dt_ms after the previous call. @trend_ms is the time constant. */
void forecast_pace_add(struct forecast_pace *p, int64_t trend_ms, int64_t dt_ms, i128 amount);

struct forecast_input {
    struct forecast_pace pace;
    int64_t scale; /* The pace counts this many for one of the unit. */
    int64_t trend_ms, paid_ms, now_ms;
    int64_t end_ms;     /* 0 if the window has no end. */
    int64_t rolling_ms; /* 0 unless it rolls. */
    i128 spent, left;   /* Nothing runs out unless `left` is positive. */
};
struct forecast {
    i128 trend_ph, rise_ph; /* Per hour; -1 with too little data, and without a rise. */
    int64_t period_ms;      /* What the present rate is an average of. */
    int64_t rise_until_ms;
    i128 total;          /* At the window's end, if nothing is refused; -1 if unknown. */
    int64_t runs_out_ms; /* 0 if not in this window, or unknown. */
};
/* Continues whole days and weeks. It does not read the pace. */
struct forecast forecast_from_days(const struct forecast_input *in, struct forecast_days d);
/* Continues the pace, with its last minute unless `busy_ms` is 0. */
struct forecast forecast_make(const struct forecast_input *in);
/* Adds a rise, which can bring the time of running out forward, but leaves the total alone. */
void forecast_add_rise(struct forecast *f, const struct forecast_input *in, i128 per_hour);
/* Writes the member `forecast`. */
void forecast_write(const struct forecast *f, int decimals, struct jsonw *w);

#endif /* RAFT_STATE_FORECAST_FORECAST_H_ */
