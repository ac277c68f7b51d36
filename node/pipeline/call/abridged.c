#include "node/pipeline/call/abridged.h"

#include "base/body/jsonscan.h"

/* Takes the bytes of the current string, and returns their number. A line break ends it too,
 * because a comment in a stream may have an unpaired quote. */
static size_t abridged_add_string(struct abridged *a, const char *p, size_t n)
{
    size_t i = 0;

    while (i < n) {
        i += a->escaped ? 0 : jsonscan_plain_run(p + i, n - i);
        if (i == n || (!a->escaped && p[i] == '"') || p[i] == '\n' || p[i] == '\r') {
            break;
        }
        a->escaped = !a->escaped && p[i] == '\\';
        i++;
    }
    a->string_bytes += i;
    if (a->string_bytes <= ABRIDGED_STRING_BYTES_MAX) {
        buf_add(&a->text, p, i);
    } else {
        a->text.n = a->string_at;
    }
    return i;
}

void abridged_add(struct abridged *a, struct slice more)
{
    while (more.n > 0 && !a->text.full) {
        size_t n =
            a->string_at > 0 ? abridged_add_string(a, more.p, more.n) : slice_find(more, '"');
        buf_add(&a->text, more.p, a->string_at > 0 ? 0 : n);
        if (n == more.n) {
            return;
        }
        buf_add(&a->text, more.p + n, 1);
        a->escaped = false;
        a->string_at = a->string_at > 0 ? 0 : a->text.n;
        a->string_bytes = 0;
        more = slice_of(more.p + n + 1, more.n - n - 1);
    }
}

void abridged_add_events(struct abridged *a, struct slice more, struct sse *events, sse_cb cb,
                         void *arg)
{
    size_t n;

    abridged_add(a, more);
    n = a->string_at > 0 ? a->string_at - 1 : a->text.n; /* An unfinished string stays. */
    if (n > 0) {
        (void)sse_feed(events, a->text.p, n, cb, arg);
        buf_consume(&a->text, n);
        a->string_at = a->string_at > 0;
    }
}
