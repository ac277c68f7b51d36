#include "base/http/date.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/err.h"

static const char date_months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";

void http_date_text(int64_t unix_ms, char out[static HTTP_DATE_BYTES])
{
    static const char *const days[] = {"Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"};
    struct civil c;

    civil_from_ms(unix_ms, &c);
    (void)snprintf(out, HTTP_DATE_BYTES, "%s, %02d %.3s %04d %02d:%02d:%02d GMT",
                   days[unix_ms / 86400000 % 7], c.day, date_months + (c.month - 1) * 3,
                   c.year % 10000, c.hour, c.minute, c.second);
}

/* The parts of a date, separated by blanks, commas, hyphens and colons. */
struct date_parts {
    struct slice v[8];
    size_t n;
};

static bool date_cut(struct slice text, struct date_parts *ret)
{
    ret->n = 0;
    for (size_t i = 0; i < text.n; i++) {
        bool part = strchr(" ,-:", text.p[i]) == NULL && text.p[i] != 0;
        if (part && (i == 0 || strchr(" ,-:", text.p[i - 1]) != NULL)) {
            if (ret->n == sizeof ret->v / sizeof ret->v[0]) {
                return false;
            }
            ret->v[ret->n++] = slice_of(text.p + i, 0);
        }
        if (part) {
            ret->v[ret->n - 1].n++;
        }
    }
    return true;
}

static bool date_month(struct slice text, int *ret)
{
    for (int m = 0; text.n == 3 && m < 12; m++) {
        if (memcmp(date_months + m * 3, text.p, 3) == 0) {
            *ret = m + 1;
            return true;
        }
    }
    return false;
}

static bool date_number(struct slice text, uint64_t max, int *ret)
{
    uint64_t v;

    if (text.n > 4 || scan_u64(text, max, &v) != 0) {
        return false;
    }
    *ret = (int)v;
    return true;
}

int http_date_parse(struct slice text, int64_t now_ms, int64_t *ret_unix_ms)
{
    struct date_parts p;
    struct civil c = {0}, now;
    bool asctime, ok;
    struct slice day, month, year, *clock;

    /* Weekday, day, month, year, hour, minute, second, GMT.
     * asctime: weekday, month, day, hour, minute, second, year. */
    if (!date_cut(text, &p) || p.n < 7) {
        return Q_EPROTO;
    }
    asctime = p.n == 7;
    if (!asctime && !slice_eq(p.v[7], SLICE("GMT"))) {
        return Q_EPROTO;
    }
    day = asctime ? p.v[2] : p.v[1];
    month = asctime ? p.v[1] : p.v[2];
    year = asctime ? p.v[6] : p.v[3];
    clock = asctime ? &p.v[3] : &p.v[4];
    ok = date_number(day, 31, &c.day) && c.day > 0 && date_month(month, &c.month) &&
         date_number(year, 9999, &c.year) && date_number(clock[0], 23, &c.hour) &&
         date_number(clock[1], 59, &c.minute) && date_number(clock[2], 60, &c.second);
    if (!ok) {
        return Q_EPROTO;
    }
    if (year.n == 2) {
        civil_from_ms(now_ms, &now);
        c.year += now.year / 100 * 100;
        c.year -= c.year > now.year + 50 ? 100 : 0;
    }
    if (c.year < 1970) {
        return Q_EPROTO;
    }
    *ret_unix_ms = civil_to_ms(&c);
    return 0;
}

int64_t http_delay_ms(struct slice text, uint64_t unit_ms)
{
    const size_t dot = slice_find(text, '.');
    uint64_t ms;
    bool has_rest = false;

    if (scan_u64(slice_of(text.p, dot), 1ull << 40, &ms) != 0 || dot + 1 == text.n) {
        return -1;
    }
    ms *= unit_ms;
    for (size_t i = dot + 1; i < text.n; i++) {
        if (text.p[i] < '0' || text.p[i] > '9') {
            return -1;
        }
        unit_ms /= 10;
        ms += unit_ms * (uint64_t)(text.p[i] - '0');
        has_rest = has_rest || (unit_ms == 0 && text.p[i] != '0');
    }
    return (int64_t)ms + has_rest;
}
