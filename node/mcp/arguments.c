#include "node/mcp/arguments.h"

#include <ctype.h>

#include "base/check.h"
#include "base/text/split.h"

#define EXPONENT_MAX     100000000 /* It exceeds the digits of any message. */
#define BOUND_DIGITS     19
#define LISTED_BYTES_MAX 600

/* --- numbers --- */

static int64_t number_exponent(struct slice text)
{
    int64_t exponent = 0;

    for (size_t i = 0; i < text.n && exponent < EXPONENT_MAX; i++) {
        exponent = isdigit((unsigned char)text.p[i]) ? 10 * exponent + (text.p[i] - '0') : exponent;
    }
    return slice_find(text, '-') < text.n ? -exponent : exponent;
}

/* Compares the digits as they are written, because a double would round 100.00000000000000001 down
 * for a server that does not. */
static bool number_is_allowed(const struct spec_mcp_rule *rule, struct slice text)
{
    const bool is_negative = slice_starts(text, SLICE("-"));
    size_t end = is_negative, point = SIZE_MAX;
    uint64_t units = 0; /* Millionths, rounded down. */
    bool has_rest = false;
    int64_t place;

    for (; end < text.n && text.p[end] != 'e' && text.p[end] != 'E'; end++) {
        point = text.p[end] == '.' ? end : point;
    }
    place = (int64_t)((point < end ? point : end) - is_negative) + MCP_RULE_DECIMALS +
            number_exponent(slice_of(text.p + end, text.n - end));
    for (size_t i = is_negative; i < end; i++) {
        uint64_t digit = (uint64_t)(text.p[i] - '0');
        if (i == point || (place--, digit == 0)) {
            continue;
        }
        if (is_negative || place >= BOUND_DIGITS) {
            return !is_negative && rule->max < 0;
        }
        for (int64_t k = 0; k < place; k++) {
            digit *= 10;
        }
        units += place >= 0 ? digit : 0;
        has_rest = has_rest || place < 0;
    }
    return (rule->min < 0 || units >= (uint64_t)rule->min) &&
           (rule->max < 0 || units + has_rest <= (uint64_t)rule->max);
}

/* --- paths --- */

static bool path_is_separator(char c)
{
    return c == '/' || c == '\\';
}

/* Whether @rest starts with what a server may decode or normalize to a dot, a separator or
 * nothing. */
static bool path_is_disguised(struct slice rest)
{
    static const char *const forms[] = {
        "%2e",    "%2f",    "%5c",    "%25",    "%0",     "%1",     "%c0",    "%c1",    "%u",
        "%%",     "%2%",    "%5%",    "\u2024", "\u2025", "\u2026", "\ufe30", "\ufe52", "\ufe68",
        "\uff0e", "\uff0f", "\uff3c", "\u200c", "\u200d", "\ufeff", "\u2215"};

    if ((unsigned char)rest.p[0] < ' ') { /* URL parsers drop tabs, and C stops at NUL. */
        return true;
    }
    for (size_t i = 0; i < ARRAY_LEN(forms) && (rest.p[0] == '%' || (rest.p[0] & 0x80) != 0); i++) {
        const struct slice form = slice_str(forms[i]);
        if (rest.n >= form.n && slice_ieq(slice_of(rest.p, form.n), form)) {
            return true;
        }
    }
    return false;
}

/* ".." is refused and not resolved, because after a symbolic link it leads elsewhere. Servers also
 * take ".. ", "..;" and "..?" for it. */
static bool path_stays_below(struct slice rest)
{
    bool starts_name = true;

    for (size_t i = 0; i < rest.n; i++) {
        const struct slice here = slice_of(rest.p + i, rest.n - i);
        if (path_is_disguised(here) || (starts_name && slice_starts(here, SLICE("..")))) {
            return false;
        }
        starts_name = path_is_separator(rest.p[i]) || (starts_name && rest.p[i] == ' ');
    }
    return true;
}

static bool path_is_within(struct slice prefix, struct slice path)
{
    /* On POSIX, "/data\x" is no file in "/data". */
    const char separator = slice_find(prefix, '\\') < prefix.n ? '\\' : '/';

    prefix.n -= prefix.p[prefix.n - 1] == separator;
    if (path.n == 0 || !slice_starts(path, prefix)) {
        return false;
    }
    return path.n == prefix.n || (path.p[prefix.n] == separator &&
                                  path_stays_below(slice_of(path.p + prefix.n, path.n - prefix.n)));
}

/* --- values --- */

static bool value_is_listed(struct slice pattern, yyjson_mut_val *v)
{
    /* To JavaScript and Python, the string "false" is true. */
    if (slice_eq(pattern, SLICE("true")) || slice_eq(pattern, SLICE("false"))) {
        return yyjson_mut_is_bool(v) && yyjson_mut_is_true(v) == (pattern.p[0] == 't');
    }
    if (yyjson_mut_is_raw(v)) {
        return slice_eq(pattern, slice_of(yyjson_mut_get_raw(v), yyjson_mut_get_len(v)));
    }
    if (!yyjson_mut_is_str(v) || !slice_glob(pattern, mcp_text(v))) {
        return false;
    }
    /* A wildcard must not cover a second address, or the way to another repository. */
    for (size_t i = 0; i < sizeof ",;<>( " - 1; i++) {
        const char c = ",;<>( "[i];
        if (slice_find(mcp_text(v), c) < mcp_text(v).n && slice_find(pattern, c) == pattern.n) {
            return false;
        }
    }
    return slice_eq(pattern, mcp_text(v)) || path_stays_below(mcp_text(v));
}

static enum mcp_argument_fault value_check(const struct spec_mcp_rule *rule, yyjson_mut_val *v)
{
    bool allowed = false;

    if (rule->allow.n > 0) {
        if (yyjson_mut_is_ctn(v)) {
            return MCP_ARGUMENT_MISTYPED;
        }
        for (size_t i = 0; i < rule->allow.n && !allowed; i++) {
            allowed = value_is_listed(rule->allow.of[i], v);
        }
    } else if (rule->path_prefix.n > 0) {
        if (!yyjson_mut_is_str(v)) {
            return MCP_ARGUMENT_MISTYPED;
        }
        for (size_t i = 0; i < rule->path_prefix.n && !allowed; i++) {
            allowed = path_is_within(rule->path_prefix.of[i], mcp_text(v));
        }
    } else if (yyjson_mut_is_raw(v)) {
        allowed = number_is_allowed(rule, slice_of(yyjson_mut_get_raw(v), yyjson_mut_get_len(v)));
    } else {
        return MCP_ARGUMENT_MISTYPED;
    }
    return allowed ? MCP_ARGUMENT_OK : MCP_ARGUMENT_NOT_ALLOWED;
}

/* --- names --- */

/* Returns the next character of @name as lenient decoders compare it, or 0 at the end. Go's ignores
 * case, folds two letters outside ASCII, and may skip "_" and "-"; C stops at NUL. */
static int name_fold_next(struct slice *name)
{
    while (name->n > 0) {
        int c = tolower((unsigned char)name->p[0]);
        size_t n = 1;
        if (slice_starts(*name, SLICE("\u017f"))) {
            c = 's';
            n = 2;
        } else if (slice_starts(*name, SLICE("\u212a"))) {
            c = 'k';
            n = 3;
        }
        *name = slice_of(name->p + n, name->n - n);
        if (c != '_' && c != '-') {
            return c;
        }
    }
    return 0;
}

static bool name_is_alike(struct slice a, struct slice b)
{
    int c;

    do {
        c = name_fold_next(&a);
        if (c != name_fold_next(&b)) {
            return false;
        }
    } while (c != 0);
    return true;
}

static enum mcp_argument_fault arguments_walk(const struct spec_mcp_rule *rule, struct slice path,
                                              yyjson_mut_val *v);

static enum mcp_argument_fault arguments_items(const struct spec_mcp_rule *rule, struct slice rest,
                                               yyjson_mut_val *list)
{
    yyjson_mut_arr_iter items = yyjson_mut_arr_iter_with(list);
    /* To many tools an empty list means everything, as an absent one does. */
    enum mcp_argument_fault fault =
        items.max > 0 ? MCP_ARGUMENT_OK : arguments_walk(rule, rest, NULL);

    for (yyjson_mut_val *item;
         fault == MCP_ARGUMENT_OK && (item = yyjson_mut_arr_iter_next(&items)) != NULL;) {
        fault = arguments_walk(rule, rest, item);
    }
    return fault;
}

/* A member's own name may have dots, so each way of reading @path is checked. */
static enum mcp_argument_fault arguments_members(const struct spec_mcp_rule *rule,
                                                 struct slice path, yyjson_mut_val *obj)
{
    yyjson_mut_obj_iter members = yyjson_mut_obj_iter_with(obj);
    enum mcp_argument_fault fault = MCP_ARGUMENT_OK;
    struct slice rest = path;
    const struct slice first = split_next(&rest, '.');
    bool found = false;

    for (yyjson_mut_val *key;
         fault == MCP_ARGUMENT_OK && (key = yyjson_mut_obj_iter_next(&members)) != NULL;) {
        const struct slice name = mcp_text(key);
        if (slice_eq(name, first) || slice_eq(name, path)) {
            found = true;
            fault = arguments_walk(rule, name.n == path.n ? SLICE("") : rest,
                                   yyjson_mut_obj_iter_get_val(key));
        } else if (name_is_alike(name, first) || name_is_alike(name, path)) {
            fault = MCP_ARGUMENT_AMBIGUOUS;
        }
    }
    return found || fault != MCP_ARGUMENT_OK ? fault : arguments_walk(rule, rest, NULL);
}

static enum mcp_argument_fault arguments_walk(const struct spec_mcp_rule *rule, struct slice path,
                                              yyjson_mut_val *v)
{
    struct slice rest = path;

    if (v == NULL || yyjson_mut_is_null(v)) {
        return rule->optional ? MCP_ARGUMENT_OK : MCP_ARGUMENT_MISSING;
    }
    if (path.n == 0) {
        return value_check(rule, v);
    }
    /* Some servers parse a string that holds JSON, so a wrong type is never taken for absence. */
    if (slice_eq(split_next(&rest, '.'), SLICE("*"))) {
        return yyjson_mut_is_arr(v) ? arguments_items(rule, rest, v) : MCP_ARGUMENT_MISTYPED;
    }
    return yyjson_mut_is_obj(v) ? arguments_members(rule, path, v) : MCP_ARGUMENT_MISTYPED;
}

enum mcp_argument_fault mcp_arguments_check(const struct spec_mcp_rule *rule,
                                            yyjson_mut_val *arguments)
{
    return arguments_walk(rule, rule->argument, arguments);
}

/* --- messages --- */

static void explain_list(const struct spec_patterns *list, struct buf *out)
{
    const size_t start = out->n;
    size_t i = 0;

    for (; i < list->n && out->n - start < LISTED_BYTES_MAX; i++) {
        buf_printf(out, "%s%.*s", i > 0 ? " or " : "", SLICE_FMT(list->of[i]));
    }
    if (i < list->n) {
        buf_printf(out, " or %zu more", list->n - i);
    }
}

static void explain_bound(int64_t units, struct buf *out)
{
    int64_t fraction = units % 1000000;
    int decimals = MCP_RULE_DECIMALS;

    for (; fraction > 0 && fraction % 10 == 0; fraction /= 10) {
        decimals--;
    }
    buf_printf(out, "%lld", (long long)(units / 1000000));
    if (fraction > 0) {
        buf_printf(out, ".%0*lld", decimals, (long long)fraction);
    }
}

void mcp_arguments_explain(const struct spec_mcp_rule *rule, enum mcp_argument_fault fault,
                           struct buf *out)
{
    static const char *const faults[] = {[MCP_ARGUMENT_OK] = "is allowed",
                                         [MCP_ARGUMENT_MISSING] = "is missing",
                                         [MCP_ARGUMENT_AMBIGUOUS] = "is given in another spelling",
                                         [MCP_ARGUMENT_MISTYPED] = "has the wrong type",
                                         [MCP_ARGUMENT_NOT_ALLOWED] = "is not allowed"};

    buf_printf(out, "The argument %.*s %s. It must be ", SLICE_FMT(rule->argument), faults[fault]);
    if (rule->allow.n > 0) {
        explain_list(&rule->allow, out);
    } else if (rule->path_prefix.n > 0) {
        buf_add_str(out, "a path without \"..\" that starts with ");
        explain_list(&rule->path_prefix, out);
    } else {
        buf_add_str(out, "a number of at least ");
        explain_bound(rule->min > 0 ? rule->min : 0, out);
        if (rule->max >= 0) {
            buf_add_str(out, " and at most ");
            explain_bound(rule->max, out);
        }
    }
    buf_add_str(out, ".");
}
