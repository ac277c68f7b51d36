#include "base/text/csv.h"

#include <stdlib.h>

#include "base/check.h"

static int csv_quoted(struct slice *rest, struct buf *out)
{
    size_t at = 1;

    for (;;) {
        size_t end = at + slice_find(slice_of(rest->p + at, rest->n - at), '"');
        if (end == rest->n) {
            return Q_EPROTO;
        }
        buf_add(out, rest->p + at, end - at);
        at = end + 1;
        if (at == rest->n || rest->p[at] != '"') { /* A doubled quote is a literal one. */
            break;
        }
        buf_add_u8(out, '"');
        at++;
    }
    *rest = slice_of(rest->p + at, rest->n - at);
    return 0;
}

int csv_next_by(struct slice *rest, char separator, struct buf *out, bool *ret_last)
{
    size_t n = 0;

    buf_clear(out);
    if (rest->n == 0) {
        return Q_ENOTFOUND;
    }
    if (rest->p[0] == '"') {
        if (csv_quoted(rest, out) != 0) {
            return Q_EPROTO;
        }
        while (rest->n > 0 && rest->p[0] == ' ') {
            *rest = slice_of(rest->p + 1, rest->n - 1);
        }
    } else {
        while (n < rest->n && rest->p[n] != separator && rest->p[n] != '\n' && rest->p[n] != '\r') {
            n++;
        }
        buf_add(out, rest->p, n);
        *rest = slice_of(rest->p + n, rest->n - n);
    }
    if (separator != '\n' && rest->n > 0 && rest->p[0] == separator) {
        *ret_last = false;
        *rest = slice_of(rest->p + 1, rest->n - 1);
        if (rest->n == 0) { /* A trailing comma is followed by an empty field. */
            *rest = SLICE("\n");
        }
        return 0;
    }
    *ret_last = true;
    n = slice_starts(*rest, SLICE("\r\n")) ? 2 : (size_t)(rest->n > 0);
    if (n == 1 && rest->p[0] != '\n' && rest->p[0] != '\r') {
        return Q_EPROTO;
    }
    *rest = slice_of(rest->p + n, rest->n - n);
    return 0;
}

/* In some countries, a spreadsheet splits a line at semicolons. */
static bool csv_needs_quotes(struct slice s)
{
    return slice_find(s, ',') < s.n || slice_find(s, '"') < s.n || slice_find(s, '\n') < s.n ||
           slice_find(s, '\r') < s.n || slice_find(s, ';') < s.n || slice_find(s, '\t') < s.n;
}

/* Spreadsheets skip white space, and take the full-width signs too. A text that is guarded already
 * is guarded again, so that csv_unguard() restores it. */
static bool csv_needs_guard(struct slice text)
{
    static const char *const signs[] = {
        "=", "+", "-", "@", "\xef\xbc\x9d", "\xef\xbc\x8b", "\xef\xbc\x8d", "\xef\xbc\xa0"};

    while (slice_starts(text, SLICE("'"))) {
        text = slice_of(text.p + 1, text.n - 1);
    }
    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        if (slice_starts(slice_trim(text), slice_str(signs[i]))) {
            return true;
        }
    }
    return slice_starts(text, SLICE("\t")) || slice_starts(text, SLICE("\r"));
}

struct slice csv_unguard(struct slice field)
{
    return slice_starts(field, SLICE("'")) && csv_needs_guard(field)
               ? slice_of(field.p + 1, field.n - 1)
               : field;
}

static void csv_add(struct buf *out, enum csv_style style, const char *prefix, struct slice s,
                    bool last)
{
    /* A reader takes spaces around a value for layout, unless they are within quotes. */
    const bool is_padded =
        slice_ends(s, SLICE(" ")) || (prefix[0] == 0 && slice_starts(s, SLICE(" ")));
    const char *quote = style == CSV_QUOTED || is_padded || csv_needs_quotes(s) ? "\"" : "";
    const char *row_end = style == CSV_QUOTED ? "\n" : "\r\n";

    buf_add_str(out, quote);
    buf_add_str(out, prefix);
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '"') {
            buf_add_u8(out, '"');
        }
        buf_add_u8(out, (uint8_t)s.p[i]);
    }
    buf_add_str(out, quote);
    buf_add_str(out, last ? row_end : ",");
}

void csv_add_text(struct buf *out, enum csv_style style, struct slice text, bool last)
{
    csv_add(out, style, csv_needs_guard(text) ? "'" : "", text, last);
}

void csv_add_value(struct buf *out, enum csv_style style, struct slice value, bool last)
{
    csv_add(out, style, "", value, last);
}

void csv_add_json(struct buf *out, enum csv_style style, yyjson_val *v, bool last)
{
    char *json;
    size_t n;

    if (v == NULL || yyjson_is_null(v) || yyjson_is_str(v)) {
        csv_add_text(out, style, json_slice(v), last);
        return;
    }
    json = yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE | YYJSON_WRITE_ALLOW_INF_AND_NAN,
                            &n);
    ASSERT(json != NULL);
    csv_add_value(out, style, slice_of(json, n), last);
    free(json);
}

void csv_add_figure(struct buf *out, yyjson_val *v, bool last)
{
    const struct slice text = json_slice(v);
    size_t n = 1;

    while (n < text.n && ((text.p[n] >= '0' && text.p[n] <= '9') || text.p[n] == '.')) {
        n++;
    }
    if (n > 1 && n == text.n && text.p[0] == '-') {
        csv_add_value(out, CSV_STANDARD, text, last);
    } else {
        csv_add_json(out, CSV_STANDARD, v, last);
    }
}
