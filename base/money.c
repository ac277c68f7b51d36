#include "base/money.h"

#include "base/check.h"
#include "base/err.h"
#include "base/slice.h"

#define AMOUNT_MAX          ((i128)1 << 100)
#define AMOUNT_EXPONENT_MAX 64

/* Adds a digit; false past the maximum. */
static bool amount_digit(i128 *v, char c)
{
    *v = *v * 10 + (c - '0');
    return *v <= AMOUNT_MAX;
}

int amount_parse(struct slice text, int decimals, i128 *ret)
{
    bool minus = text.n > 0 && text.p[0] == '-', dot = false, round_up = false;
    int left = decimals;
    size_t digits = 0;
    i128 v = 0;

    for (size_t i = minus; i < text.n; i++) {
        char c = text.p[i];
        if (c == '.' && !dot && digits > 0) {
            dot = true;
            continue;
        }
        if (c < '0' || c > '9') {
            return Q_EINVAL;
        }
        digits++;
        if (dot && left == 0) { /* Beyond what is kept: any non-zero digit rounds away from zero. */
            round_up = round_up || c != '0';
            continue;
        }
        left -= dot;
        if (!amount_digit(&v, c)) {
            return Q_ETOOBIG;
        }
    }
    if (digits == 0 || text.p[text.n - 1] == '.') {
        return Q_EINVAL;
    }
    for (; left > 0; left--) {
        if (!amount_digit(&v, '0')) {
            return Q_ETOOBIG;
        }
    }
    v += round_up;
    *ret = minus ? -v : v;
    return 0;
}

int amount_parse_number(struct slice text, int decimals, i128 *ret)
{
    size_t e = slice_find(text, 'e');
    int64_t exponent = 0;
    struct slice power;
    int rv;

    e = e < text.n ? e : slice_find(text, 'E');
    if (e < text.n) {
        power = slice_of(text.p + e + 1, text.n - e - 1);
        power = slice_starts(power, SLICE("+")) ? slice_of(power.p + 1, power.n - 1) : power;
        if (scan_i64(power, -AMOUNT_EXPONENT_MAX, AMOUNT_EXPONENT_MAX, &exponent) != 0) {
            return Q_EINVAL;
        }
    }
    decimals += (int)exponent;
    rv = amount_parse(slice_of(text.p, e), decimals > 0 ? decimals : 0, ret);
    for (; rv == 0 && decimals < 0; decimals++) { /* Away from zero. */
        *ret = (*ret + (*ret > 0 ? 9 : *ret < 0 ? -9 : 0)) / 10;
    }
    return rv;
}

char *amount_text(i128 v, int decimals, char out[AMOUNT_TEXT_BYTES])
{
    unsigned __int128 u = v < 0 ? -(unsigned __int128)v : (unsigned __int128)v;
    char digits[AMOUNT_TEXT_BYTES], *end = digits + sizeof digits, *first = end, *point, *to;

    ASSERT(decimals >= 0 && decimals <= 12);
    memset(digits, '0', sizeof digits);
    point = end - decimals;
    for (; u > UINT64_MAX; u /= 10) { /* This is rare, and such a division is a function call. */
        *--first = (char)('0' + (int)(u % 10));
    }
    first -= slice_u64((uint64_t)u, first - SLICE_U64_BYTES).n;
    first = first < point ? first : point - 1;
    while (end > point && end[-1] == '0') {
        end--;
    }
    to = slice_put(out, v < 0 ? SLICE("-") : SLICE(""));
    to = slice_put(to, slice_of(first, (size_t)(point - first)));
    if (end > point) {
        *to++ = '.';
    }
    while (point < end) {
        *to++ = *point++;
    }
    *to = 0;
    return out;
}
