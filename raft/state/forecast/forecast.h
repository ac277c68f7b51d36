/* The forecast of spending, for budgets and for teams. It continues the long average, the trend.
 * If the last minute is well above that, this rise is assumed to last for a day first. So a runaway
 * shows at once, and a busy hour does not decide the month. Pure, and in integers. */
#ifndef RAFT_STATE_FORECAST_FORECAST_H_
#define RAFT_STATE_FORECAST_FORECAST_H_

#include "base/jsonw.h"
#include "base/money.h"

#define FORECAST_TREND_MS_MAX (7 * 86400000ll) /* A week evens out nights and weekends. */
#define FORECAST_RECENT_MS    60000            /* After this pause, a rise fades. */
#define FORECAST_PAYMENT_MS   3000             /* What a frequent payment can add to `busy_ms`. */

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
struct forecast forecast_make(const struct forecast_input *in);
/* Writes the member `forecast`. */
void forecast_write(const struct forecast *f, int decimals, struct jsonw *w);

#endif /* RAFT_STATE_FORECAST_FORECAST_H_ */
