#include "base/text/filter_list.h"

#include <string.h>

#define FILTER_OPERATORS "=<>~"

/* Returns the index of the first character from @from on that is in @set, or text.n. */
static size_t filter_find(struct slice text, size_t from, const char *set)
{
    while (from < text.n && (text.p[from] == 0 || strchr(set, text.p[from]) == NULL)) {
        from++;
    }
    return from;
}

/* A value is literal unless it is quoted, is a set, or is followed by another comparison. */
static bool filter_is_literal(struct slice value)
{
    if (value.n == 0 || filter_find(value, 0, "<>~") == 0) {
        return true;
    }
    return filter_find(value, 0, "=(\"") > 0 &&
           filter_find(value, filter_find(value, 0, " "), FILTER_OPERATORS) == value.n;
}

/* Returns the index of the first comma outside parentheses and quotes, or text.n. */
static size_t filter_text_end(struct slice text)
{
    bool is_quoted = false;
    size_t depth = 0;

    for (size_t i = 0; i < text.n; i++) {
        const char c = text.p[i];

        if (is_quoted && c == '\\') {
            i++;
        } else if (c == '"') {
            is_quoted = !is_quoted;
        } else if (!is_quoted && c == ',' && depth == 0) {
            return i;
        } else if (!is_quoted) {
            depth += c == '(';
            depth -= c == ')' && depth > 0;
        }
    }
    return text.n;
}

bool filter_list_next(struct slice *rest, struct filter_entry *ret)
{
    const struct slice text = *rest;
    size_t end = slice_find(text, ',');
    const size_t eq = filter_find(text, 0, FILTER_OPERATORS "! (\",");

    if (text.n == 0) {
        return false;
    }
    if (eq > 0 && eq < end && text.p[eq] == '=' &&
        filter_is_literal(slice_of(text.p + eq + 1, end - eq - 1))) {
        *ret = (struct filter_entry){slice_of(text.p, eq), slice_of(text.p + eq + 1, end - eq - 1)};
    } else {
        end = filter_text_end(text);
        *ret = (struct filter_entry){SLICE(""), slice_of(text.p, end)};
    }
    *rest = end < text.n ? slice_of(text.p + end + 1, text.n - end - 1) : SLICE("");
    return true;
}
