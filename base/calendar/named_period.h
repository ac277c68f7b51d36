/* Periods of the calendar by their names: today, yesterday, this-UNIT and last-UNIT for a week,
 * month, quarter or year, 2026-11 and 2026-Q4. Weeks start on Monday. Pure. */
#ifndef BASE_CALENDAR_NAMED_PERIOD_H_
#define BASE_CALENDAR_NAMED_PERIOD_H_

#include "base/clock.h"
#include "base/tz.h"

#define NAMED_PERIOD_EXAMPLES "a period such as last-quarter, 2026-Q4 or 2026-11"
#define NAMED_PERIOD_EMPTY    "The period is empty: it ends where `until` begins."

bool named_period_is(struct slice text);
bool named_period_is_day_or_week(struct slice text);
/* Replaces each name by the time at which its period starts, in RFC 3339. Other texts stay. A name
 * in @since without an @until stands for its whole period. Returns false if two names leave no time
 * between them. */
bool named_period_resolve(struct slice *since, struct slice *until, int64_t now_ms,
                          const struct tz *zone, struct arena *a);
/* Returns the month that @text names, such as "2026-11", or else @text. */
struct slice named_period_month(struct slice text, int64_t now_ms, const struct tz *zone,
                                char out[CIVIL_TEXT_BYTES]);

#endif /* BASE_CALENDAR_NAMED_PERIOD_H_ */
