#include "base/body/floats.h"

#include <endian.h>

#include "base/body/body_i.h"
#include "base/buf_fixed.h"
#include "base/json.h"

void body_iter_leave(const struct body_iter *inner, struct body_iter *outer)
{
    const struct slice rest = body_piece(&inner->rest_);

    if (rest.n > 0 && (rest.p[0] == '}' || rest.p[0] == ']')) {
        outer->value.end_ = inner->rest_.at_ + 1;
        outer->value.is_measured_ = true;
    }
}

static inline const char *floats_past_space(const char *p)
{
    while (*p == ' ' || *p == '\n' || *p == '\r' || *p == '\t') {
        p++;
    }
    return p;
}

bool body_iter_floats(struct body_iter *it, struct buf *out)
{
    const struct slice text = body_piece(&it->value);
    const size_t last = slice_find(text, ']'); /* It stops every step below. */
    const char *p;

    if (last == text.n || text.p[0] != '[') {
        return false;
    }
    for (p = floats_past_space(text.p + 1); p < text.p + last;) {
        yyjson_val number;
        uint32_t bits;
        float f;

        p = yyjson_read_number(p, &number, 0, NULL, NULL);
        if (p == NULL) {
            return false;
        }
        f = (float)yyjson_get_num(&number);
        memcpy(&bits, &f, sizeof bits);
        bits = htole32(bits);
        buf_add_fixed(out, &bits, sizeof bits);
        p = floats_past_space(p);
        if (*p != ']' && (*p != ',' || *(p = floats_past_space(p + 1)) == ']')) {
            return false;
        }
    }
    it->value.end_ = it->value.at_ + last + 1;
    it->value.is_measured_ = true;
    return true;
}
