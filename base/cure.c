#include "base/cure.h"

#include <string.h>

#define CURE_BYTES_MAX 1024
#define CURE_PLAIN     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:@+,"

const char *cure_quote(struct arena *a, struct slice text)
{
    const char *plain = arena_strdup(a, text);
    char *quoted, *p;

    if (text.n > 0 && strspn(plain, CURE_PLAIN) == text.n) {
        return plain;
    }
    p = quoted = arena_alloc(a, 4 * text.n + sizeof "''");
    *p++ = '\'';
    for (; *plain != 0; plain++) {
        *p++ = *plain;
        if (*plain == '\'') {
            *p++ = '\\';
            *p++ = '\'';
            *p++ = '\'';
        }
    }
    memcpy(p, "'", sizeof "'");
    return quoted;
}

const char *cure_set(struct arena *a, const char *kind, struct slice name, const char *changes)
{
    if (slice_starts(name, SLICE("-"))) {
        return NULL; /* It would be read as a flag. */
    }
    return arena_printf(a, "quoratectl set %s %s %s", kind, cure_quote(a, name), changes);
}

const char *cure_both(struct arena *a, const char *first, const char *second)
{
    if (first == NULL || second == NULL) {
        return first != NULL ? first : second;
    }
    return arena_printf(a, "%s && %s", first, second);
}

const char *cure_sentence(struct arena *a, const char *who, const char *command)
{
    size_t n = 0;

    if (command == NULL) {
        return "";
    }
    /* A header carries only ASCII, and a backtick would end the command early. */
    while (command[n] >= ' ' && command[n] <= '~' && command[n] != '`') {
        n++;
    }
    return command[n] == 0 && n <= CURE_BYTES_MAX
               ? arena_printf(a, " %s can run: `%s`.", who, command)
               : "";
}

i128 cure_round(i128 amount, i128 step)
{
    while (amount > 100 * step) {
        step *= 10;
    }
    return (amount + step - 1) / step * step;
}
