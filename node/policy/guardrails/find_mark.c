#include <stdio.h>

#include "node/policy/guardrails/find.h"
#include "node/policy/guardrails/mark.h"

/* How long '<' or '>' is there, which some programs write as "\\u003c" in JSON; 0: it is not. */
static size_t find_bracket(struct find *f, size_t at, char bracket)
{
    int c = find_peek(f, at);

    if (c != '\\') {
        return c == bracket;
    }
    return find_text(f, at, "\\u003") &&
                   (find_peek(f, at + 5) | 0x20) == (bracket == '<' ? 'c' : 'e')
               ? 6
               : 0;
}

bool find_mark(const struct guard_case *c, struct find *f, size_t at, struct guard_mark **ret)
{
    size_t from = find_bracket(f, at, '<'), n, end;
    char name[MARK_BYTES_MAX + 3];

    if (from == 0) {
        return false;
    }
    from += at;
    n = find_run(f, from, FIND_WORD, MARK_BYTES_MAX);
    end = find_bracket(f, from + n, '>');
    if (end == 0) {
        return false;
    }
    (void)snprintf(name, sizeof name, "<%.*s>", (int)n, f->text.p + from);
    *ret = mark_find(c, slice_str(name));
    return *ret != NULL && find_hit(f, at, from + n + end, "mark");
}
