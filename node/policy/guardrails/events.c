#include "node/policy/guardrails/events.h"

#include <string.h>

#include "base/body/body.h"
#include "base/mem.h"

void events_normalize_newlines(char *p, size_t n, bool end)
{
    for (size_t i = 0; i < n; i++) {
        i += slice_find(slice_of(p + i, n - i), '\r');
        if (i < n && (i + 1 < n ? p[i + 1] != '\n' : end)) {
            p[i] = '\n';
        }
    }
}

size_t events_end(const char *p, size_t n)
{
    for (size_t i = 0; i + 1 < n; i++) {
        const char *lf = memchr(p + i, '\n', n - i - 1);
        if (lf == NULL) {
            return 0;
        }
        i = (size_t)(lf - p);
        if (p[i + 1] == '\n') {
            return i + 2;
        }
        if (p[i + 1] == '\r' && i + 2 < n && p[i + 2] == '\n') {
            return i + 3;
        }
    }
    return 0;
}

struct slice events_data(char *event, size_t n, unsigned *ret_lines)
{
    char *at = NULL, *to = NULL;
    size_t i = 0;

    while (i < n) {
        const char *lf = memchr(event + i, '\n', n - i);
        size_t end = lf != NULL ? (size_t)(lf - event) : n, from;
        /* Skip a BOM. */
        i += slice_starts(slice_of(event + i, end - i), SLICE("\xef\xbb\xbf")) ? 3 : 0;
        from = i + 5;
        if (end - i >= 5 && memcmp(event + i, "data:", 5) == 0) {
            from += from < end && event[from] == ' ';
            if (at == NULL) {
                at = to = event + from;
            }
            ++*ret_lines;
            memmove(to, event + from, end - from);
            to += end - from;
        }
        i = end + 1;
    }
    return at != NULL ? slice_trim(slice_of(at, (size_t)(to - at))) : SLICE("");
}

static struct slice events_type_in(struct slice data, char space[EVENTS_TYPE_BYTES])
{
    return body_string_in(body_get(body_of_text(data), "type"), space, EVENTS_TYPE_BYTES);
}

struct slice events_type(struct slice event, char space[EVENTS_TYPE_BYTES])
{
    struct slice rest = event, line, name = SLICE(""), type = SLICE("");
    unsigned lines = 0;

    while (type.n == 0 && scan_token(&rest, '\n', rest.n, &line) == 0) {
        if (slice_starts(line, SLICE("event:"))) {
            name = slice_trim(slice_of(line.p + 6, line.n - 6));
        } else if (slice_starts(line, SLICE("data:")) && lines++ == 0) {
            type = events_type_in(slice_of(line.p + 5, line.n - 5), space);
        }
    }
    if (type.n == 0 && lines > 1) { /* Joining the lines changes the event. */
        char *copy = mem_dup(event.p, event.n);
        type = events_type_in(events_data(copy, event.n, &lines), space);
        mem_free(copy);
    }
    return type.n > 0 ? type : name;
}
