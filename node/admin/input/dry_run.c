#include "node/admin/input/dry_run.h"

#include <ctype.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/text/split.h"
#include "node/admin/input/input.h"

#define DRY_RUN_NAME_BYTES_MAX 32

bool dry_run_is_name(struct slice name)
{
    static const char *const names[] = {"dryrun",   "xdryrun",       "xquoratedryrun",
                                        "isdryrun", "optionsdryrun", "dry",
                                        "preview",  "validateonly",  "whatif"};
    char letters[DRY_RUN_NAME_BYTES_MAX];
    size_t n = 0;
    bool is = false;

    for (size_t i = 0; i < name.n && n < sizeof letters; i++) {
        letters[n] = name.p[i];
        n += isalnum((unsigned char)name.p[i]) != 0;
    }
    for (size_t i = 0; i < ARRAY_LEN(names) && n > 0 && !is; i++) {
        is = slice_ieq(slice_of(letters, n), slice_str(names[i]));
    }
    return is;
}

/* Kubernetes has dryRun=All, and kubectl has `server`, `client` and `none`. */
static unsigned dry_run_of(struct slice value)
{
    if (slice_eq(input_boolean(value), SLICE("false")) || slice_ieq(value, SLICE("none"))) {
        return 0;
    }
    return input_boolean(value).n > 0 || slice_ieq(value, SLICE("all")) ||
                   slice_ieq(value, SLICE("server")) || slice_ieq(value, SLICE("client"))
               ? DRY_RUN_ASKED
               : DRY_RUN_UNCLEAR;
}

/* Appending ?dry_run=true to a URL that has a query is a common slip. */
unsigned dry_run_in_pairs(struct slice text, struct arena *a)
{
    unsigned found = 0;

    for (size_t from = 0, to = 0; from < text.n; from = ++to) {
        while (to < text.n && strchr("&?;", text.p[to]) == NULL) {
            to++;
        }
        struct slice value = slice_of(text.p + from, to - from);
        const struct slice name = split_next(&value, '=');
        if (name.n >= strlen("dry") && dry_run_is_name(percent_decode(a, name))) {
            found |= name.n == to - from ? DRY_RUN_ASKED : dry_run_of(percent_decode(a, value));
        }
    }
    return found;
}

unsigned dry_run_in_headers(const struct headers *h, struct arena *a)
{
    unsigned found = 0;

    for (size_t i = 0; i < h->n; i++) {
        struct slice rest = h->v[i].value, one;

        found |= dry_run_is_name(h->v[i].name) ? dry_run_of(rest) : 0;
        while (slice_eq(h->v[i].name, SLICE("prefer")) && split_next_trimmed(&rest, ',', &one)) {
            found |= dry_run_in_pairs(one, a);
        }
    }
    return found;
}

unsigned dry_run_in_json(yyjson_val *v, unsigned levels)
{
    yyjson_val *key, *item;
    unsigned found = 0;
    size_t i, n;

    yyjson_arr_foreach(v, i, n, item)
    {
        found |= dry_run_in_json(item, levels);
    }
    yyjson_obj_foreach(v, i, n, key, item)
    {
        if (dry_run_is_name(json_slice(key)) && !yyjson_is_null(item)) {
            found |=
                dry_run_of(input_text(yyjson_arr_size(item) == 1 ? yyjson_arr_get(item, 0) : item));
        } else if (levels > 1 && !yyjson_equals_str(key, "spec")) {
            found |= dry_run_in_json(item, levels - 1);
        }
    }
    return found;
}

unsigned dry_run_in_text(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        for (size_t n = strlen("dryrun"); n <= strlen("dry_run") && i + n <= text.n; n++) {
            if (tolower((unsigned char)text.p[i]) == 'd' &&
                tolower((unsigned char)text.p[i + n - 1]) == 'n' &&
                dry_run_is_name(slice_of(text.p + i, n))) {
                return DRY_RUN_UNCLEAR;
            }
        }
    }
    return 0;
}
