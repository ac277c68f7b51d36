#include "base/http/form.h"

#include <stdio.h>

#define FORM_BOUNDARY_BYTES_MAX 200
#define FORM_HEAD_BYTES_MAX     8192

static struct slice form_skip(struct slice s, size_t n)
{
    return slice_of(s.p + n, s.n - n);
}

/* The next `; key=value` of a header, the value without its quotes. False: there is none. */
static bool form_param(struct slice *rest, struct slice *ret_key, struct slice *ret_value)
{
    struct slice s = slice_trim(*rest);
    size_t n;

    if (!slice_starts(s, SLICE(";"))) {
        return false;
    }
    s = slice_trim(form_skip(s, 1));
    n = slice_find(s, '=');
    *ret_key = slice_trim(slice_of(s.p, n));
    s = form_skip(s, n < s.n ? n + 1 : n);
    if (slice_starts(s, SLICE("\""))) {
        for (n = 1; n < s.n && s.p[n] != '"'; n++) {
            n += s.p[n] == '\\' && n + 1 < s.n;
        }
        *ret_value = slice_of(s.p + 1, n - 1);
        n += n < s.n;
    } else {
        n = slice_find(s, ';');
        *ret_value = slice_trim(slice_of(s.p, n));
    }
    *rest = form_skip(s, n);
    return true;
}

struct slice form_boundary(struct slice content_type)
{
    size_t n = slice_find(content_type, ';');
    struct slice rest = form_skip(content_type, n), key, value, found = SLICE("");

    if (!slice_ieq(slice_trim(slice_of(content_type.p, n)), SLICE("multipart/form-data"))) {
        return SLICE("");
    }
    while (form_param(&rest, &key, &value)) {
        if (slice_ieq(key, SLICE("boundary"))) {
            found = value;
        }
    }
    return found.n <= FORM_BOUNDARY_BYTES_MAX ? found : SLICE("");
}

/* `form-data; name="model"`. One that only some readers would understand is none. */
static bool form_disposition(struct slice value, struct form_part *ret)
{
    size_t n = slice_find(value, ';');
    struct slice rest = form_skip(value, n), key, text;
    bool named = false;

    if (!slice_ieq(slice_trim(slice_of(value.p, n)), SLICE("form-data"))) {
        return false;
    }
    while (form_param(&rest, &key, &text)) {
        if (slice_ieq(key, SLICE("filename")) || slice_ieq(key, SLICE("filename*"))) {
            ret->is_file = true;
        } else if (!slice_ieq(key, SLICE("name")) || named || slice_find(text, '\\') < text.n) {
            return false;
        } else {
            ret->name = text;
            named = true;
        }
    }
    return named && slice_trim(rest).n == 0;
}

/* Its lines, each ended by CR LF. */
static bool form_head(struct slice head, struct form_part *ret)
{
    bool found = false;

    while (head.n > 0) {
        size_t end = slice_search(head, SLICE("\r\n"));
        struct slice line = slice_of(head.p, end);
        size_t colon = slice_find(line, ':');
        if (colon == line.n || line.p[0] == ' ' || line.p[0] == '\t') {
            return false;
        }
        if (slice_ieq(slice_trim(slice_of(line.p, colon)), SLICE("content-disposition"))) {
            if (found || !form_disposition(form_skip(line, colon + 1), ret)) {
                return false;
            }
            found = true;
        }
        head = form_skip(head, end < head.n ? end + 2 : end);
    }
    return found;
}

int form_parse(struct slice *rest, struct slice boundary, struct form_part *ret)
{
    char text[FORM_BOUNDARY_BYTES_MAX + 8];
    struct slice s = *rest, mark, head;
    size_t n;

    if (boundary.n == 0 || boundary.n > FORM_BOUNDARY_BYTES_MAX) {
        return Q_EPROTO;
    }
    (void)snprintf(text, sizeof text, "\r\n--%.*s", SLICE_FMT(boundary));
    mark = slice_of(text, boundary.n + 4);
    if (!slice_starts(s, slice_of(mark.p + 2, mark.n - 2))) {
        return Q_EPROTO;
    }
    s = form_skip(s, mark.n - 2);
    if (slice_starts(s, SLICE("--"))) {
        return slice_trim(form_skip(s, 2)).n == 0 ? Q_ENOTFOUND : Q_EPROTO;
    }
    n = slice_search(s, SLICE("\r\n\r\n"));
    if (!slice_starts(s, SLICE("\r\n")) || n == s.n || n < 2 || n > FORM_HEAD_BYTES_MAX) {
        return Q_EPROTO;
    }
    *ret = (struct form_part){.is_file = false};
    head = slice_of(s.p + 2, n - 2);
    s = form_skip(s, n + 4);
    n = slice_search(s, mark);
    if (n == s.n || !form_head(head, ret)) {
        return Q_EPROTO;
    }
    ret->value = slice_of(s.p, n);
    *rest = form_skip(s, n + 2);
    return 0;
}
