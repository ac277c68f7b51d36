#include "node/telemetry/formats/csv.h"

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

int csv_next(struct slice *rest, struct buf *out, bool *ret_last)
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
    } else {
        while (n < rest->n && rest->p[n] != ',' && rest->p[n] != '\n' && rest->p[n] != '\r') {
            n++;
        }
        buf_add(out, rest->p, n);
        *rest = slice_of(rest->p + n, rest->n - n);
    }
    if (slice_starts(*rest, SLICE(","))) {
        *ret_last = false;
        *rest = slice_of(rest->p + 1, rest->n - 1);
        if (rest->n == 0) { /* A trailing comma is followed by an empty field. */
            *rest = SLICE("\n");
        }
        return 0;
    }
    *ret_last = true;
    n = slice_starts(*rest, SLICE("\r\n")) ? 2 : rest->n > 0 ? 1 : 0;
    if (n == 1 && rest->p[0] != '\n' && rest->p[0] != '\r') {
        return Q_EPROTO;
    }
    *rest = slice_of(rest->p + n, rest->n - n);
    return 0;
}

void csv_write(struct buf *out, struct slice field, bool last)
{
    buf_add_u8(out, '"');
    for (size_t i = 0; i < field.n; i++) {
        if (field.p[i] == '"') {
            buf_add_u8(out, '"');
        }
        buf_add_u8(out, (uint8_t)field.p[i]);
    }
    buf_add_str(out, last ? "\"\n" : "\",");
}
