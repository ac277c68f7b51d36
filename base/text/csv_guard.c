#include "base/text/csv_guard.h"

/* The full-width signs start with the last of these bytes. */
static bool csv_guard_is_sign(char c)
{
    return c == '=' || c == '+' || c == '-' || c == '@' || c == '\xEF';
}

static bool csv_guard_may_start(bool did_before, char c)
{
    return c == ';' || c == '\t' || c == '\r' || c == '\n' ||
           (did_before && (c == ' ' || c == '"'));
}

void csv_guard_add(struct csv_guard *g, struct slice piece, struct buf *out)
{
    for (size_t i = 0; i < piece.n; i++) {
        const char c = piece.p[i];

        if (g->may_start_cell && csv_guard_is_sign(c)) {
            buf_add_str(out, CSV_GUARD);
        }
        buf_add_u8(out, (uint8_t)c);
        g->is_quoted = g->is_quoted != (c == '"');
        g->may_start_cell = (g->is_quoted || c == '"') && csv_guard_may_start(g->may_start_cell, c);
    }
}

struct slice csv_guard_remove(struct slice field, struct arena *a)
{
    const struct slice guard = SLICE(CSV_GUARD);
    bool may_start_cell = false;
    size_t n = 0;
    char *text;

    if (slice_search(field, guard) == field.n) {
        return field;
    }
    text = arena_alloc(a, field.n);
    for (size_t i = 0; i < field.n; i++) {
        if (may_start_cell && i + guard.n < field.n &&
            slice_eq(slice_of(field.p + i, guard.n), guard) &&
            csv_guard_is_sign(field.p[i + guard.n])) {
            i += guard.n;
        }
        text[n++] = field.p[i];
        may_start_cell = csv_guard_may_start(may_start_cell, field.p[i]);
    }
    return slice_of(text, n);
}
