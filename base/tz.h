/* Time zones as data: a reader of TZif files (RFC 9636), 64-bit times and the rule at their end.
 * Nothing global is touched, unlike tzset(): any number of zones at once, on any thread. */
#ifndef BASE_TZ_H_
#define BASE_TZ_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/slice.h"

#define TZ_NAME_BYTES_MAX 64
#define TZ_CHANGES_MAX    4096
#define TZ_FILE_BYTES_MAX (256u << 10)
#define TZ_YEAR_MAX       2200 /* The rule at the end of a file is written out so far. */

struct tz_change {
    int64_t at_s; /* Unix time; from then on */
    int32_t offset_s;
};
struct tz {
    int32_t first_offset_s; /* Before the first change. */
    const struct tz_change *changes;
    size_t n;
};

/* "Europe/Paris": letters, digits, _ + - and / between parts. */
bool tz_name_ok(struct slice name);
/* In @arena. Q_EPROTO with a sentence. */
[[nodiscard]] int tz_parse(struct slice file, struct arena *arena, struct tz *ret,
                           struct errmsg *err);
/* From the zone files of the system ($TZDIR or /usr/share/zoneinfo); "UTC" needs none.
 * Q_ENOTFOUND. */
[[nodiscard]] int tz_load(struct slice name, struct arena *arena, struct tz *ret,
                          struct errmsg *err);
/* The name as the zone files spell it: "europe/berlin" gives "Europe/Berlin". False: no such zone.
 */
bool tz_find(struct slice name, char out[TZ_NAME_BYTES_MAX + 1]);
int32_t tz_offset_s(const struct tz *t, int64_t unix_s);
/* The next instant after @unix_s at which the offset changes; INT64_MAX: none. */
int64_t tz_next_s(const struct tz *t, int64_t unix_s);
/* The first instant whose local time is @local_s (seconds since 1970 on the local clock) or later:
 * what a clock skips begins where it jumps to, of what it shows twice the first counts. */
int64_t tz_from_local_s(const struct tz *t, int64_t local_s);

#endif /* BASE_TZ_H_ */
