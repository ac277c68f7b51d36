#include "node/llm/dialect/shape.h"

#include "base/body/jsonscan.h"

/* Returns where the inside of a string that starts at @i ends, or s.n if it does not end on this
 * line. */
static size_t shape_string_end(struct slice s, size_t i, bool *has_escapes)
{
    for (;; i += 2) {
        i += jsonscan_plain_run(s.p + i, s.n - i);
        if (i < s.n && s.p[i] == '"') {
            return i;
        }
        if (s.n - i < 2 || s.p[i] != '\\' || (unsigned char)s.p[i + 1] < ' ') {
            return s.n;
        }
        if (has_escapes != NULL) {
            *has_escapes = true;
        }
    }
}

static size_t shape_filler_end(struct slice s, size_t i, enum shape_filler filler,
                               bool *has_escapes)
{
    if (filler == SHAPE_TEXT || filler == SHAPE_STRING) {
        return shape_string_end(s, i, has_escapes);
    }
    while (i < s.n && (filler == SHAPE_SPACES ? s.p[i] == ' ' : s.p[i] >= '0' && s.p[i] <= '9')) {
        i++;
    }
    return i;
}

static bool shape_add(struct shape *s, size_t *n, struct slice event, size_t from, size_t to)
{
    if (to < from || to > event.n || to - from > sizeof s->bytes - *n) {
        return false;
    }
    memcpy(s->bytes + *n, event.p + from, to - from);
    *n += to - from;
    return true;
}

void shape_learn(struct shape *s, struct slice event, const struct shape_gaps *gaps)
{
    size_t n = 0, i = 0;

    s->n = 0;
    if (gaps->n > SHAPE_GAPS_MAX) {
        return;
    }
    for (size_t k = 0; k < gaps->n; k++) {
        if (!shape_add(s, &n, event, i, gaps->v[k].at)) {
            return;
        }
        s->gaps.v[k] = (struct shape_gap){(uint32_t)n, gaps->v[k].filler};
        i = shape_filler_end(event, gaps->v[k].at, gaps->v[k].filler, NULL);
    }
    s->gaps.n = gaps->n;
    s->n = i < event.n && shape_add(s, &n, event, i, event.n) ? n : 0;
}

static bool shape_has(const struct shape *s, size_t from, size_t to, struct slice input, size_t i)
{
    return to - from <= input.n - i && memcmp(input.p + i, s->bytes + from, to - from) == 0;
}

size_t shape_match(const struct shape *s, struct slice input, struct slice *ret_text,
                   bool *has_escapes)
{
    struct slice text = {NULL, 0};
    size_t from = 0, i = 0;

    for (const struct shape_gap *g = s->gaps.v; g < s->gaps.v + s->gaps.n; g++) {
        size_t start = i + (g->at - from);
        if (!shape_has(s, from, g->at, input, i)) {
            return 0;
        }
        from = g->at;
        i = shape_filler_end(input, start, g->filler, has_escapes);
        text = g->filler == SHAPE_TEXT ? slice_of(input.p + start, i - start) : text;
    }
    if (text.n == 0 || !shape_has(s, from, s->n, input, i)) {
        return 0;
    }
    *ret_text = text;
    return i + (s->n - from);
}
