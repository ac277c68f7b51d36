/* The hours of the week, in UTC, in which a model has its full price:
 *
 *   mon-fri 01:00-04:00 06:00-10:00 sat 06:00-08:00
 *
 * Days apply to the times after them, and times before any day apply daily. Commas can replace the
 * spaces. The functions are pure. */
#ifndef BASE_SPEC_PRICING_PEAK_HOURS_H_
#define BASE_SPEC_PRICING_PEAK_HOURS_H_

#include "base/buf.h"

#define PEAK_HOURS_BYTES_MAX 400
#define PEAK_DAY_MINUTES     1440
#define PEAK_WEEK_MINUTES    (7 * PEAK_DAY_MINUTES)

bool peak_hours_are_valid(struct slice text);
/* Whether the Unix time @ms is in a peak hour. Without valid hours, every time is. */
bool peak_hours_include(struct slice text, int64_t ms);

struct peak_week {
    bool is_peak[PEAK_WEEK_MINUTES]; /* From Monday, 00:00. */
};
/* Returns the number of peak minutes in a week. */
int peak_hours_minutes(struct slice text);
/* Appends @week as one word. */
void peak_hours_write(const struct peak_week *week, struct buf *out);
/* Parses "06:30" as the minute of the day. "24:00" is valid. */
bool peak_hours_minute(struct slice text, int *ret);

#endif /* BASE_SPEC_PRICING_PEAK_HOURS_H_ */
