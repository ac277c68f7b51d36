#include "base/wording/cure.h"

#include <string.h>

#include "base/check.h"
#include "base/text/percent.h"

#define CURE_BYTES_MAX 1024

bool cure_is_plain(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        const char c = text.p[i];
        if (!(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9') &&
            (c == 0 || strchr("._-/:@+,", c) == NULL)) {
            return false;
        }
    }
    return text.n > 0;
}

/* A spent budget refuses every request, so the usual cure is made without a format string. */
static const char *cure_join(struct arena *a, const struct slice *parts, size_t n)
{
    size_t bytes = 1;
    char *text, *p;

    for (size_t i = 0; i < n; i++) {
        bytes += parts[i].n;
    }
    p = text = arena_alloc(a, bytes);
    for (size_t i = 0; i < n; i++) {
        p = slice_put(p, parts[i]);
    }
    *p = 0;
    return text;
}

const char *cure_quote(struct arena *a, struct slice text)
{
    const char *plain = arena_strdup(a, text);
    char *quoted, *p;

    if (cure_is_plain(text)) {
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
    const struct slice parts[] = {
        SLICE("quoratectl set "),       slice_str(kind), SLICE(" "),
        slice_str(cure_quote(a, name)), SLICE(" "),      slice_str(changes)};

    if (slice_starts(name, SLICE("-"))) {
        return NULL; /* It would be read as a flag. */
    }
    return cure_join(a, parts, ARRAY_LEN(parts));
}

const char *cure_both(struct arena *a, const char *first, const char *second)
{
    if (first == NULL || second == NULL) {
        return first != NULL ? first : second;
    }
    return arena_printf(a, "%s && %s", first, second);
}

/* A header carries only ASCII, and a backtick would end the command early. */
static inline slice_vector cure_stops(slice_vector v)
{
    return (v < ' ') | (v == 0x7f) | (v == '`');
}

const char *cure_sentence(struct arena *a, const char *who, const char *command)
{
    const struct slice text = slice_str(command != NULL ? command : "");

    if (text.n > 0 && text.n <= CURE_BYTES_MAX && slice_has_none(text, cure_stops)) {
        const struct slice parts[] = {SLICE(" "), slice_str(who), SLICE(" can run: `"), text,
                                      SLICE("`.")};
        return cure_join(a, parts, ARRAY_LEN(parts));
    }
    return "";
}

char *cure_disarm(char *text)
{
    for (char *p = text; (p = strchr(p, '`')) != NULL;) {
        *p = '\'';
    }
    return text;
}

bool cure_is_imitated(const char *text)
{
    return strchr(text, '`') != NULL && strstr(text, "can run") != NULL;
}

const char *cure_approval_url(struct arena *a, const char *admin_url, struct slice budget)
{
    return arena_printf(a, "%s/ui/#/approve/%s", admin_url,
                        percent_encode_copy(a, budget, PERCENT_UNRESERVED).p);
}

i128 cure_round(i128 amount, i128 step)
{
    while (amount > 100 * step) {
        step *= 10;
    }
    return (amount + step - 1) / step * step;
}
