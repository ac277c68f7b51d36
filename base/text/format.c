#include "base/text/format.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

/* Returns false if the format has another conversion or the text does not fit. */
static bool format_join(char *out, size_t size, const char *fmt, va_list ap, size_t *ret)
{
    size_t n = 0;

    while (*fmt != '\0') {
        const char *part = fmt;
        size_t length;

        if (*fmt != '%') {
            fmt = strchrnul(fmt, '%');
            length = (size_t)(fmt - part);
        } else if (fmt[1] == 's' && (part = va_arg(ap, const char *)) != NULL) {
            fmt += 2;
            length = strlen(part);
        } else if (fmt[1] == '.' && fmt[2] == '*' && fmt[3] == 's') {
            const int most = va_arg(ap, int);

            if ((part = va_arg(ap, const char *)) == NULL || most < 0) {
                return false;
            }
            fmt += 4;
            length = strnlen(part, (size_t)most);
        } else {
            return false;
        }
        if (length >= size - n) {
            return false;
        }
        memcpy(out + n, part, length);
        n += length;
    }
    out[n] = '\0';
    *ret = n;
    return true;
}

size_t format_text(char *out, size_t size, const char *fmt, va_list ap)
{
    va_list copy;
    size_t n = 0;
    bool is_joined;
    int printed;

    ASSERT(size > 0);
    va_copy(copy, ap);
    is_joined = format_join(out, size, fmt, copy, &n);
    va_end(copy);
    if (is_joined) {
        return n;
    }
    printed = vsnprintf(out, size, fmt, ap);
    ASSERT(printed >= 0);
    return (size_t)printed;
}
