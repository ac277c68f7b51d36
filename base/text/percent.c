#include "base/text/percent.h"

#define PERCENT_ESCAPE_BYTES 3

static bool percent_keeps(char c, const char *keep)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           (c != 0 && strchr(keep, c) != NULL);
}

static size_t percent_put_escape(char *to, char c, enum percent_case digits)
{
    const char *hex = digits == PERCENT_UPPER ? "0123456789ABCDEF" : "0123456789abcdef";

    to[0] = '%';
    to[1] = hex[(unsigned char)c >> 4];
    to[2] = hex[c & 15];
    return PERCENT_ESCAPE_BYTES;
}

static size_t percent_put(char *to, char c, const char *keep)
{
    *to = c;
    return percent_keeps(c, keep) ? 1 : percent_put_escape(to, c, PERCENT_UPPER);
}

void percent_encode(struct buf *out, struct slice text, const char *keep)
{
    char one[PERCENT_ESCAPE_BYTES];

    for (size_t i = 0; i < text.n && !out->full; i++) {
        buf_add(out, one, percent_put(one, text.p[i], keep));
    }
}

struct slice percent_encode_copy(struct arena *a, struct slice text, const char *keep)
{
    char *out = arena_alloc(a, PERCENT_ESCAPE_BYTES * text.n + 1);
    size_t n = 0;

    for (size_t i = 0; i < text.n; i++) {
        n += percent_put(out + n, text.p[i], keep);
    }
    out[n] = 0;
    return slice_of(out, n);
}

void percent_encode_all(struct buf *out, struct slice text, enum percent_case digits)
{
    char one[PERCENT_ESCAPE_BYTES];

    for (size_t i = 0; i < text.n; i++) {
        buf_add(out, one, percent_put_escape(one, text.p[i], digits));
    }
}

void percent_add_param(struct buf *out, const char *name, struct slice value)
{
    buf_printf(out, "%s%s=", out->n > 0 ? "&" : "", name);
    percent_encode(out, value, PERCENT_UNRESERVED);
}
