/* Reads when LiteLLM's off-peak prices apply:
 * {"hours_utc": "13:00-00:00"}, or {"windows": [{"hours_utc": [...], "weekdays": [1, 2]}]}. */
#include "base/prices/price_row.h"
#include "base/text/split.h"
#include "base/tz.h"

#define HOURS_RANGES_MAX 64

struct hours {
    struct peak_week *week;
    int offset; /* In minutes, of the zone in which weekdays count. */
    int n_ranges;
};

/* @days has a bit for each weekday. A range that ends where it begins is the whole day. */
static bool hours_range(struct hours *h, struct slice text, unsigned days)
{
    const struct slice start = split_next(&text, '-');
    int from, to, length;

    if (h->n_ranges++ == HOURS_RANGES_MAX || !peak_hours_minute(start, &from) ||
        !peak_hours_minute(text, &to)) {
        return false;
    }
    length = (to - from + 2 * PEAK_DAY_MINUTES - 1) % PEAK_DAY_MINUTES + 1;
    for (int day = 0; day < 7; day++) {
        for (int i = 0; i < length; i++) {
            const int at = day * PEAK_DAY_MINUTES + (from + i) % PEAK_DAY_MINUTES;
            const int weekday = (at + h->offset + PEAK_WEEK_MINUTES) / PEAK_DAY_MINUTES % 7;
            h->week->is_peak[at] = h->week->is_peak[at] && (days >> weekday & 1) == 0;
        }
    }
    return true;
}

static bool hours_window(struct hours *h, yyjson_val *window)
{
    yyjson_val *ranges = yyjson_obj_get(window, "hours_utc"), *item;
    yyjson_val *weekdays = yyjson_obj_get(window, "weekdays");
    unsigned days = weekdays != NULL ? 0 : 0x7f;
    bool good = !yyjson_is_str(ranges);
    size_t i, n;
    i128 day;

    yyjson_arr_foreach(weekdays, i, n, item)
    {
        if (!price_row_amount(item, 0, &day) || day < 1 || day > 7) {
            return false;
        }
        days |= 1u << (day - 1);
    }
    yyjson_arr_foreach(ranges, i, n, item)
    {
        good = good && hours_range(h, json_slice(item), days);
    }
    return days != 0 && (yyjson_is_str(ranges) ? hours_range(h, json_slice(ranges), days) : good);
}

/* Hours in UTC can follow only a zone that has no more changes ahead. */
static bool hours_zone(struct slice name, int *ret_offset)
{
    struct errmsg ignored;
    struct arena arena;
    struct tz tz;
    bool is_fixed;

    arena_init(&arena, NULL);
    is_fixed = tz_load(name, &arena, &tz, &ignored) == 0 && tz_next_s(&tz, INT32_MAX) == INT64_MAX;
    *ret_offset = is_fixed ? tz_offset_s(&tz, INT32_MAX) / 60 : 0;
    arena_deinit(&arena);
    return is_fixed;
}

bool litellm_hours_read(yyjson_val *off_peak, struct peak_week *ret)
{
    const struct slice zone = json_slice(yyjson_obj_get(off_peak, "weekday_timezone"));
    struct hours h = {.week = ret};
    yyjson_val *window;
    size_t i, n;
    bool good;

    memset(ret, true, sizeof *ret);
    good = (zone.n == 0 || hours_zone(zone, &h.offset)) && hours_window(&h, off_peak);
    yyjson_arr_foreach(yyjson_obj_get(off_peak, "windows"), i, n, window)
    {
        good = good && hours_window(&h, window);
    }
    return good && h.n_ranges > 0;
}
