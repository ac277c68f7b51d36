/* The copy of a response that is made as it arrives. */
#include "base/body/bulk.h"
#include "base/body/jsonscan.h"

/* Takes the bytes of the current string, and returns their number. A line break ends it too,
 * because a comment in a stream may have an unpaired quote. */
static size_t incoming_add_string(struct body_incoming *a, const char *p, size_t n)
{
    size_t i = 0;

    while (i < n) {
        i += a->escaped_ ? 0 : jsonscan_plain_run(p + i, n - i);
        if (i == n || (!a->escaped_ && p[i] == '"') || p[i] == '\n' || p[i] == '\r') {
            break;
        }
        a->escaped_ = !a->escaped_ && p[i] == '\\';
        i++;
    }
    a->string_bytes_ += i;
    if (a->string_bytes_ <= BODY_INCOMING_STRING_BYTES_MAX) {
        buf_add(&a->text, p, i);
    } else {
        a->text.n = a->string_at_;
    }
    return i;
}

void body_incoming_add(struct body_incoming *a, struct slice more)
{
    while (more.n > 0 && !a->text.full) {
        size_t n =
            a->string_at_ > 0 ? incoming_add_string(a, more.p, more.n) : slice_find(more, '"');
        buf_add(&a->text, more.p, a->string_at_ > 0 ? 0 : n);
        if (n == more.n) {
            return;
        }
        buf_add(&a->text, more.p + n, 1);
        a->escaped_ = false;
        a->string_at_ = a->string_at_ > 0 ? 0 : a->text.n;
        a->string_bytes_ = 0;
        more = slice_of(more.p + n + 1, more.n - n - 1);
    }
}

struct slice body_incoming_pass(struct body_incoming *a, struct slice more)
{
    if (a->taken_ > 0) {
        buf_consume(&a->text, a->taken_);
        a->string_at_ = a->string_at_ > 0;
    }
    body_incoming_add(a, more);
    a->taken_ = a->string_at_ > 0 ? a->string_at_ - 1 : a->text.n; /* An unfinished string stays. */
    return slice_of(a->text.p, a->taken_);
}
