#include "base/spec/pricing/peak_hours.h"

#include <string.h>

#include "base/text/split.h"

#define PEAK_EPOCH_DAY 3 /* 1970 began on a Thursday. */

static const char *const peak_days[] = {"mon", "tue", "wed", "thu", "fri", "sat", "sun"};

struct peak_reader {
    struct slice rest, word;
    int first, last; /* Days; @last is before @first if they include the end of the week. */
    int from, to;    /* Minutes. */
    bool is_bad;
};

bool peak_hours_minute(struct slice text, int *ret)
{
    uint64_t hour, minute;

    if (text.n != 5 || text.p[2] != ':' || scan_u64(slice_of(text.p, 2), 24, &hour) != 0 ||
        scan_u64(slice_of(text.p + 3, 2), 59, &minute) != 0) {
        return false;
    }
    *ret = (int)(hour * 60 + minute);
    return *ret <= PEAK_DAY_MINUTES;
}

static bool peak_day(struct slice text, int *ret)
{
    for (int day = 0; day < 7; day++) {
        if (slice_ieq(text, slice_str(peak_days[day]))) {
            *ret = day;
            return true;
        }
    }
    return false;
}

static struct peak_reader peak_begin(struct slice text)
{
    return (struct peak_reader){.rest = text, .word = SLICE(""), .last = 6};
}

/* Reads the next range of times. Returns false at the end, or after setting is_bad. */
static bool peak_next(struct peak_reader *r)
{
    bool has_days = false;

    while (r->word.n > 0 || split_next_trimmed(&r->rest, ',', &r->word)) {
        const struct slice item = split_next(&r->word, ' ');
        struct slice end = item;
        const struct slice start = split_next(&end, '-');
        if (item.n == 0) {
            continue;
        }
        if (!has_days && peak_day(start, &r->first) &&
            peak_day(start.n < item.n ? end : start, &r->last)) {
            has_days = true;
            continue;
        }
        r->is_bad = !peak_hours_minute(start, &r->from) || !peak_hours_minute(end, &r->to) ||
                    r->from >= r->to;
        return !r->is_bad;
    }
    r->is_bad = has_days;
    return false;
}

static bool peak_has_day(const struct peak_reader *r, int day)
{
    return (day - r->first + 7) % 7 <= (r->last - r->first + 7) % 7;
}

bool peak_hours_are_valid(struct slice text)
{
    struct peak_reader r = peak_begin(text);
    bool has_any = false;

    while (text.n <= PEAK_HOURS_BYTES_MAX && peak_next(&r)) {
        has_any = true;
    }
    return has_any && !r.is_bad;
}

bool peak_hours_include(struct slice text, int64_t ms)
{
    const int64_t minutes = ms / 60000;
    const int day = (int)((minutes / PEAK_DAY_MINUTES + PEAK_EPOCH_DAY) % 7);
    const int minute = (int)(minutes % PEAK_DAY_MINUTES);
    struct peak_reader r = peak_begin(text);

    while (peak_next(&r)) {
        if (peak_has_day(&r, day) && minute >= r.from && minute < r.to) {
            return true;
        }
    }
    return r.is_bad || r.to == 0 || ms < 0;
}

int peak_hours_minutes(struct slice text)
{
    struct peak_reader r = peak_begin(text);
    struct peak_week week = {{false}};
    int n = 0;

    while (peak_next(&r)) {
        for (int day = 0; day < 7; day++) {
            for (int m = r.from; peak_has_day(&r, day) && m < r.to; m++) {
                n += !week.is_peak[day * PEAK_DAY_MINUTES + m];
                week.is_peak[day * PEAK_DAY_MINUTES + m] = true;
            }
        }
    }
    return r.is_bad || n == 0 ? PEAK_WEEK_MINUTES : n;
}

static void peak_write_day(const bool *is_peak, size_t start, struct buf *out)
{
    for (int from = 0, to; from < PEAK_DAY_MINUTES; from = to + 1) {
        for (to = from; to < PEAK_DAY_MINUTES && is_peak[to];) {
            to++;
        }
        if (to > from) {
            buf_printf(out, "%s%02d:%02d-%02d:%02d", out->n > start ? "," : "", from / 60,
                       from % 60, to / 60, to % 60);
        }
    }
}

void peak_hours_write(const struct peak_week *week, struct buf *out)
{
    const size_t start = out->n;

    for (size_t first = 0, last; first < 7; first = last + 1) {
        const bool *day = week->is_peak + first * PEAK_DAY_MINUTES;
        for (last = first; last < 6 && memcmp(day, week->is_peak + (last + 1) * PEAK_DAY_MINUTES,
                                              PEAK_DAY_MINUTES) == 0;) {
            last++;
        }
        if (last - first < 6 && memchr(day, true, PEAK_DAY_MINUTES) != NULL) {
            buf_printf(out, "%s%s%s%s", out->n > start ? "," : "", peak_days[first],
                       last > first ? "-" : "", last > first ? peak_days[last] : "");
        }
        peak_write_day(day, start, out);
    }
}
