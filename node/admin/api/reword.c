#include "node/admin/api/reword.h"

#include <string.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/slice.h"

#define REWORD_VALUES_MAX 4

/* Each * in a stored message stands for a value, and $1 to $4 insert those values. A leading
 * "KIND NAME: spec.FIELD:" must stay, because quoratectl finds the line of a file by it. */
static const struct {
    const char *stored, *clear;
} reword_table[] = {
    {"budget *: less than that was spent in this window; use an override to raise its limit",
     "budget $1: the refund exceeds what was spent in this window; use an override to raise the "
     "limit"},
    {"budget *: the time until which is past",
     "budget $1: the end of the override is in the past; choose a later time"},
    {"budget *: all that was spent is confirmed",
     "budget $1: there is no unconfirmed spending to resolve"},
    {"budget *: less than that is unconfirmed",
     "budget $1: the actual amount exceeds the unconfirmed spending and the doubt; charge the "
     "excess with "
     "`budget adjust`"},
    {"budget *: less than that is presumed of * in this window",
     "budget $1: the actual amount exceeds the presumed spending of node $2 in this window; "
     "charge the excess with `budget adjust`"},
    {"budget *: nothing is presumed of *",
     "budget $1: node $2 has no presumed spending to resolve"},
    {"no member was ever called *",
     "node $1 has never been a member of this cluster; `budget status NAME` lists the nodes"},
    {"the key * was used for another change",
     "the idempotency key $1 was already used for a different change; choose a new one"},
    {"budget *: spec.unit: its account counts *; choose another name",
     "budget $1: spec.unit: spending under this name is stored in $2; choose another name"},
    {"budget *: spec.unit: what its values have spent is counted in *; choose another name",
     "budget $1: spec.unit: spending under this name is stored in $2; choose another name"},
    {"budget *: spec.unit: * are counted as spent, which another unit cannot say; choose another "
     "name, or change the unit when a new window has begun",
     "budget $1: spec.unit: cannot change while $2 are spent in this window; choose another name, "
     "or wait for the next window"},
    {"route *: a circle: * leads back to *", "route $1: routes form a cycle: $2 leads back to $3"},
    {"route *: over * routes in each other", "route $1: routes are nested more than $2 deep"},
    {"key * is of team *, and its user * of team *",
     "key $1 belongs to team $2, but its user $3 belongs to team $4; use the same team for both"},
    {"Expected a person as the audit log names one, with an @.",
     "Expected a user's name as the audit log shows it, such as an email address."},
    {"* people have logged out within a day.",
     "The limit of $1 logged-out users per day is reached. Retry later."},
    {"There are * tokens already.", "The limit of $1 admin tokens is reached. Delete one first."},
};

/* Returns whether @text matches @pattern, and stores what each * matched in @values. */
static bool reword_match(const char *pattern, const char *text, struct slice *values)
{
    size_t n = strcspn(pattern, "*");

    if (pattern[n] == 0) {
        return strcmp(pattern, text) == 0;
    }
    if (strncmp(pattern, text, n) != 0) {
        return false;
    }
    for (const char *end = text + n; *end++ != 0;) {
        if (reword_match(pattern + n + 1, end, values + 1)) {
            *values = slice_of(text + n, (size_t)(end - text) - n);
            return true;
        }
    }
    return false;
}

static void reword_fill(const char *clear, const struct slice *values, struct errmsg *ret)
{
    struct buf out;

    buf_init(&out, 4 * sizeof ret->text);
    for (const char *p = clear; *p != 0; p++) {
        buf_add_slice(&out, *p == '$' ? values[*++p - '1'] : slice_of(p, 1));
    }
    errmsg_set(ret, "%.*s", SLICE_FMT(buf_slice(&out)));
    buf_deinit(&out);
}

void reword_error(const char *stored, struct errmsg *ret)
{
    struct slice values[REWORD_VALUES_MAX] = {{0}};

    for (size_t i = 0; i < ARRAY_LEN(reword_table); i++) {
        if (reword_match(reword_table[i].stored, stored, values)) {
            reword_fill(reword_table[i].clear, values, ret);
            return;
        }
    }
    errmsg_set(ret, "%s", stored);
}

struct slice reword_field(const char *message)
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
