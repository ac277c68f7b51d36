#include "raft/command/reason.h"

#include <string.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/slice.h"

static const struct {
    const char *stored, *clear;
} reason_table[] = {
#define X(code, stored, clear) {stored, clear},
#include "raft/command/reason.def"
#undef X
};

/* Returns whether @text matches @pattern, and stores what each * matched in @values. */
static bool reason_match(const char *pattern, const char *text, struct slice *values)
{
    size_t n = strcspn(pattern, "*");

    if (pattern[n] == 0) {
        return strcmp(pattern, text) == 0;
    }
    if (strncmp(pattern, text, n) != 0) {
        return false;
    }
    for (const char *end = text + n; *end++ != 0;) {
        if (reason_match(pattern + n + 1, end, values + 1)) {
            *values = slice_of(text + n, (size_t)(end - text) - n);
            return true;
        }
    }
    return false;
}

static void reason_fill(const char *clear, const struct slice *values, struct errmsg *ret)
{
    struct buf out;

    buf_init(&out, 4 * sizeof ret->text);
    for (const char *p = clear; *p != 0; p++) {
        buf_add_slice(&out, *p == '$' ? values[*++p - '1'] : slice_of(p, 1));
    }
    errmsg_set(ret, "%.*s", SLICE_FMT(buf_slice(&out)));
    buf_deinit(&out);
}

struct reason reason_of(const char *stored)
{
    struct reason r = {.code = REASON_OTHER};

    for (size_t i = 0; i < ARRAY_LEN(reason_table); i++) {
        if (reason_match(reason_table[i].stored, stored, r.values)) {
            r.code = (enum reason_code)i;
            break;
        }
    }
    return r;
}

void reason_reword(const char *stored, struct errmsg *ret)
{
    const struct reason r = reason_of(stored);

    if (r.code != REASON_OTHER && reason_table[r.code].clear != NULL) {
        reason_fill(reason_table[r.code].clear, r.values, ret);
    } else {
        errmsg_set(ret, "%s", stored);
    }
}

struct slice reason_field(const char *message)
{
    struct slice rest = slice_str(message);

    /* The path is the first part of the message, or follows the resource's kind and name. */
    for (int part = 0; part < 2; part++) {
        const struct slice path = slice_of(rest.p, slice_search(rest, SLICE(": ")));
        if (path.n == rest.n) {
            break;
        }
        if (slice_eq(path, SLICE("name")) || slice_eq(path, SLICE("spec")) ||
            slice_starts(path, SLICE("spec."))) {
            return path;
        }
        rest = slice_of(rest.p + path.n + 2, rest.n - path.n - 2);
    }
    return SLICE("");
}
