#include "base/spec/routing/when.h"

#include "base/text/split.h"

#define WHEN_DAY_MIN (24 * 60)

/* "08:00"; 24:00 is the end of a day. */
static bool when_minute(struct slice text, int *ret)
{
    uint64_t h, m;

    if (text.n != 5 || text.p[2] != ':' || scan_u64(slice_of(text.p, 2), 24, &h) != 0 ||
        scan_u64(slice_of(text.p + 3, 2), 59, &m) != 0 || h * 60 + m > WHEN_DAY_MIN) {
        return false;
    }
    *ret = (int)(h * 60 + m);
    return true;
}

bool when_read_hours(struct slice text, struct spec_when *ret)
{
    size_t dash = slice_find(text, '-');

    return dash < text.n && when_minute(slice_trim(slice_of(text.p, dash)), &ret->from_min) &&
           when_minute(slice_trim(slice_of(text.p + dash + 1, text.n - dash - 1)),
                       &ret->until_min) &&
           ret->from_min != ret->until_min && ret->from_min < WHEN_DAY_MIN;
}

static int when_day(struct slice text)
{
    static const char names[] = "montuewedthufrisatsun";

    for (int d = 0; d < 7 && text.n == 3; d++) {
        if (slice_ieq(text, slice_of(&names[3 * d], 3))) {
            return d;
        }
    }
    return -1;
}

bool when_read_days(struct slice text, unsigned *ret)
{
    *ret = 0;
    while (text.n > 0) {
        struct slice part = slice_trim(split_next(&text, ','));
        size_t dash = slice_find(part, '-');
        int first = when_day(slice_of(part.p, dash)), last = first;
        if (dash < part.n) {
            last = when_day(slice_of(part.p + dash + 1, part.n - dash - 1));
        }
        if (first < 0 || last < 0) {
            return false;
        }
        for (int d = first;; d = (d + 1) % 7) { /* fri-mon goes over the weekend. */
            *ret |= 1u << d;
            if (d == last) {
                break;
            }
        }
    }
    return *ret != 0;
}
