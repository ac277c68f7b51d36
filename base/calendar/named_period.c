#include "base/calendar/named_period.h"

#include "base/check.h"
#include "base/text/split.h"

#define NAMED_DAY_S    86400ll
#define NAMED_MONDAY   4 /* The first one of 1970. */
#define NAMED_YEAR_MIN 1970
#define NAMED_YEAR_MAX 9998

struct named_period {
    bool is_in_days;   /* Otherwise it is in months. */
    int first, length; /* The first counts from 1970. */
};

static bool named_read_relative(struct slice text, int today, struct named_period *ret)
{
    static const struct {
        const char *present, *previous;
        bool is_in_days;
        int length;
    } units[] = {{"today", "yesterday", true, 1},
                 {"this-week", "last-week", true, 7},
                 {"this-month", "last-month", false, 1},
                 {"this-quarter", "last-quarter", false, 3},
                 {"this-year", "last-year", false, 12}};
    struct civil date;

    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        const bool is_previous = slice_ieq(text, slice_str(units[i].previous));
        const int n = units[i].length;

        if (is_previous || slice_ieq(text, slice_str(units[i].present))) {
            civil_from_ms(today * NAMED_DAY_S * 1000, &date);
            *ret = (struct named_period){.is_in_days = units[i].is_in_days, .length = n};
            ret->first = ret->is_in_days
                             ? today - (today + 7 - NAMED_MONDAY) % n
                             : (date.year - NAMED_YEAR_MIN) * 12 + (date.month - 1) / n * n;
            ret->first -= is_previous ? n : 0;
            return true;
        }
    }
    return false;
}

static bool named_read_absolute(struct slice text, struct named_period *ret)
{
    const struct slice digits = split_next(&text, '-');
    uint64_t year, number;
    unsigned months = 1;

    if (digits.n != 4 || text.n != 2 || scan_u64(digits, NAMED_YEAR_MAX, &year) != 0 ||
        year < NAMED_YEAR_MIN) {
        return false;
    }
    if (text.p[0] == 'Q' || text.p[0] == 'q') {
        months = 3;
    }
    if (months == 3 || text.p[0] == '0') {
        text = slice_of(text.p + 1, 1);
    }
    if (scan_u64(text, 12, &number) != 0 || number == 0 || number * months > 12) {
        return false;
    }
    *ret =
        (struct named_period){.first = (int)((year - NAMED_YEAR_MIN) * 12 + (number - 1) * months),
                              .length = (int)months};
    return true;
}

static bool named_read(struct slice text, int64_t now_ms, const struct tz *zone,
                       struct named_period *ret)
{
    const int64_t local_s = now_ms / 1000 + tz_offset_s(zone, now_ms / 1000);

    return text.n > 0 && (named_read_absolute(text, ret) ||
                          named_read_relative(text, (int)(local_s / NAMED_DAY_S), ret));
}

/* Returns what the local clock shows @offset days or months into @p. */
static int64_t named_local_s(const struct named_period *p, int offset)
{
    const int n = p->first + offset > 0 ? p->first + offset : 0;
    const struct civil month = {.year = NAMED_YEAR_MIN + n / 12, .month = n % 12 + 1, .day = 1};

    return p->is_in_days ? n * NAMED_DAY_S : civil_to_ms(&month) / 1000;
}

static struct slice named_time(int64_t local_s, const struct tz *zone, struct arena *a)
{
    const int64_t unix_s = tz_from_local_s(zone, local_s);
    char *text = arena_alloc(a, CIVIL_TEXT_BYTES);

    civil_text(unix_s > 0 ? unix_s * 1000 : 0, text);
    return slice_str(text);
}

bool named_period_is(struct slice text)
{
    struct named_period unused;

    return named_read(text, 0, &(struct tz){0}, &unused);
}

bool named_period_is_day_or_week(struct slice text)
{
    struct named_period p;

    return named_read_relative(text, 0, &p) && p.is_in_days;
}

bool named_period_resolve(struct slice *since, struct slice *until, int64_t now_ms,
                          const struct tz *zone, struct arena *a)
{
    struct named_period from = {0}, to = {0};
    const bool has_from = named_read(*since, now_ms, zone, &from);
    const bool has_to = named_read(*until, now_ms, zone, &to);

    if (has_from) {
        *since = named_time(named_local_s(&from, 0), zone, a);
    }
    if (has_to) {
        *until = named_time(named_local_s(&to, 0), zone, a);
    } else if (has_from && until->n == 0) {
        *until = named_time(named_local_s(&from, from.length), zone, a);
    }
    return !has_from || !has_to || slice_cmp(*since, *until) < 0;
}

struct slice named_period_month(struct slice text, int64_t now_ms, const struct tz *zone,
                                char out[CIVIL_TEXT_BYTES])
{
    struct named_period p;

    if (!named_read(text, now_ms, zone, &p) || p.is_in_days || p.length != 1) {
        return text;
    }
    civil_text(named_local_s(&p, 0) * 1000, out);
    return slice_of(out, sizeof "2026-11" - 1);
}
