/* One function a type: what its text may be, and what becomes of it. */
#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/crypto.h"
#include "base/ip/ip.h"
#include "base/limits.h"
#include "base/money.h"
#include "base/spec/field.h"
#include "base/spec/spec.h"
#include "base/tz.h"

#define VALUE_URL_BYTES_MAX 2048

struct slice field_text(yyjson_val *v)
{
    return yyjson_is_raw(v) ? slice_of(yyjson_get_raw(v), yyjson_get_len(v)) : json_slice(v);
}

/* --- one type each --- */

/* "host", "host:port" or "[v6]:port" */
static bool value_authority_ok(struct slice a, uint64_t port_min)
{
    size_t end = slice_starts(a, SLICE("[")) ? slice_find(a, ']') : slice_find(a, ':');
    bool v6 = slice_starts(a, SLICE("["));
    struct slice port;
    uint64_t n;

    if (v6 ? end < 3 || end == a.n : end == 0) {
        return false;
    }
    end += v6;
    port = slice_of(a.p + end, a.n - end);
    return port.n == 0 ||
           (port.p[0] == ':' && scan_u64(slice_of(port.p + 1, port.n - 1), 65535, &n) == 0 &&
            n >= port_min);
}

static bool value_count(const struct field *f, struct slice text, void *to)
{
    uint64_t n;

    if (scan_u64(text, (uint64_t)f->max, &n) != 0 || (n == 0 && (f->flags & FIELD_FILLED) != 0)) {
        return false;
    }
    memcpy(to, &n, sizeof n);
    return true;
}

static bool value_decimal(const struct field *f, struct slice text, void *to)
{
    struct slice unit = f->unit != NULL ? slice_str(f->unit) : SLICE("");
    i128 amount;
    int64_t n;

    if (unit.n > 0 && slice_ends(text, unit)) {
        text.n -= unit.n;
    }
    if (amount_parse(text, f->decimals, &amount) != 0 || amount > f->max ||
        amount < ((f->flags & FIELD_SIGNED) != 0 ? -f->max : 0) ||
        (amount == 0 && (f->flags & FIELD_FILLED) != 0)) {
        return false;
    }
    n = (int64_t)amount;
    memcpy(to, &n, sizeof n);
    return true;
}

static bool value_word(const struct field *f, struct slice text, void *to)
{
    struct slice rest = slice_str(f->values);

    for (int at = 0; rest.n > 0; at++) {
        if (slice_eq(scan_word(&rest), text)) {
            memcpy(to, &at, sizeof at);
            return true;
        }
    }
    return false;
}

static bool value_moment(const struct field *f, struct slice text, void *to)
{
    char zero_terminated[CIVIL_TEXT_BYTES];
    int64_t ms;

    if (!slice_copy_str(text, zero_terminated, sizeof zero_terminated) ||
        civil_parse(zero_terminated, &ms) != 0 || (f->type == FIELD_DATE && text.n != 10)) {
        return false;
    }
    if (f->type == FIELD_TIME) {
        memcpy(to, &ms, sizeof ms);
    }
    return true;
}

static bool value_duration(const struct field *f, struct slice text, void *to)
{
    uint64_t ms;

    if (scan_duration_ms(text, &ms) != 0 || (ms == 0 && (f->flags & FIELD_FILLED) != 0) ||
        ms > (uint64_t)(f->max > 0 ? f->max : INT64_MAX)) {
        return false;
    }
    memcpy(to, &ms, sizeof ms);
    return true;
}

static bool value_size(const struct field *f, struct slice text, void *to)
{
    uint64_t n;

    if (scan_bytes(text, &n) != 0 || (n == 0 && (f->flags & FIELD_FILLED) != 0) ||
        n > (uint64_t)f->max) {
        return false;
    }
    memcpy(to, &n, sizeof n);
    return true;
}

/* HOST:PORT; the host may be an IPv6 address in brackets. */
static bool value_addr_ok(struct slice text)
{
    return value_authority_ok(text, 0) && text.p[text.n - 1] != ']' &&
           slice_find(text, ':') < text.n;
}

/* Texts: the form of each. */
static bool value_text_ok(const struct field *f, struct slice text)
{
    struct errmsg ignored;

    if (f->type == FIELD_NAME) {
        return spec_check_name((enum kind)f->of, text, &ignored) == 0;
    }
    if (f->type == FIELD_URL) {
        return field_url_fault(text) == NULL;
    }
    if (f->type == FIELD_ADDR) {
        return value_addr_ok(text);
    }
    if (f->type == FIELD_ZONE || f->type == FIELD_DATE) {
        return f->type == FIELD_ZONE ? tz_name_ok(text) : value_moment(f, text, NULL);
    }
    return text.n <= (size_t)(f->max > 0 ? f->max : FIELD_TEXT_MAX) &&
           (text.n > 0 || (f->flags & FIELD_FILLED) == 0);
}

static bool value_keep(const struct field *f, struct slice text, struct arena *arena, void *to)
{
    struct slice kept = arena_slice(arena, text);
    char *zero_terminated;

    if ((f->flags & FIELD_CSTR) == 0) {
        memcpy(to, &kept, sizeof kept);
        return true;
    }
    zero_terminated = arena_strdup(arena, text);
    memcpy(to, &zero_terminated, sizeof zero_terminated);
    return slice_find(text, 0) == text.n;
}

bool field_scalar(const struct field *f, struct slice text, struct arena *arena, void *to)
{
    bool yes = slice_eq(text, SLICE("true"));

    switch (f->type) {
    case FIELD_BOOL:
        memcpy(to, &yes, sizeof yes);
        return yes || slice_eq(text, SLICE("false"));
    case FIELD_COUNT:
        return value_count(f, text, to);
    case FIELD_DECIMAL:
        return value_decimal(f, text, to);
    case FIELD_WORD:
        return value_word(f, text, to);
    case FIELD_TIME:
        return value_moment(f, text, to);
    case FIELD_DURATION:
        return value_duration(f, text, to);
    case FIELD_SIZE:
        return value_size(f, text, to);
    case FIELD_HEX:
        return text.n == 0 || (text.n == 64 && hex_decode(text, to, 32) == 0);
    case FIELD_TEXT:
    case FIELD_NAME:
    case FIELD_URL:
    case FIELD_ZONE:
    case FIELD_DATE:
    case FIELD_ADDR:
    case FIELD_FILE:
    case FIELD_FOLDER:
        return value_text_ok(f, text) && value_keep(f, text, arena, to);
    case FIELD_OBJECT:
    case FIELD_LIST:
    case FIELD_TAGS:
    case FIELD_MAP:
    case FIELD_LATER:
        break;
    }
    return false;
}

bool field_json_fits(const struct field *f, yyjson_val *v)
{
    switch (f->type) {
    case FIELD_BOOL:
        return yyjson_is_bool(v);
    case FIELD_COUNT:
        return yyjson_is_raw(v);
    case FIELD_DECIMAL:
    case FIELD_SIZE:
        return yyjson_is_raw(v) || yyjson_is_str(v);
    case FIELD_OBJECT:
    case FIELD_TAGS:
    case FIELD_MAP:
        return yyjson_is_obj(v);
    case FIELD_LIST:
        return yyjson_is_arr(v);
    case FIELD_WORD:
    case FIELD_TEXT:
    case FIELD_NAME:
    case FIELD_URL:
    case FIELD_ZONE:
    case FIELD_DATE:
    case FIELD_ADDR:
    case FIELD_FILE:
    case FIELD_FOLDER:
    case FIELD_TIME:
    case FIELD_DURATION:
    case FIELD_HEX:
    case FIELD_LATER:
        break;
    }
    return yyjson_is_str(v);
}

static bool value_is_later(const struct field *f, struct slice text)
{
    struct slice rest = f->later != NULL ? slice_str(f->later) : SLICE("");

    while (rest.n > 0) {
        if (slice_eq(scan_word(&rest), text)) {
            return true;
        }
    }
    return false;
}

static void value_several(struct field_reader *r, const struct field_at *at, const struct field *f,
                          yyjson_val *list, void *to)
{
    struct field one = *f;
    yyjson_val *item;
    struct buf all;
    size_t i, n;

    if (yyjson_arr_size(list) == 0 || yyjson_arr_size(list) > FIELD_SEVERAL_MAX) {
        field_fail(r, at, "expected a list of 1 to %d names", FIELD_SEVERAL_MAX);
        return;
    }
    one.flags &= ~(unsigned)FIELD_SEVERAL;
    buf_init(&all, SPEC_BYTES_MAX);
    yyjson_arr_foreach(list, i, n, item)
    {
        const struct field_at here = {at, NULL, i};
        struct slice text = SLICE("");

        field_value(r, &here, &one, item, &text);
        if (slice_find(text, ',') < text.n) {
            field_fail(r, &here, "expected one name, without a comma");
        } else if (r->is_new && match_lists(buf_slice(&all), text)) {
            field_fail(r, &here, "%.*s is listed twice", SLICE_FMT(text));
        }
        buf_add_str(&all, i > 0 ? "," : "");
        buf_add_slice(&all, text);
    }
    (void)value_keep(f, buf_slice(&all), r->arena, to);
    buf_deinit(&all);
}

void field_value(struct field_reader *r, const struct field_at *at, const struct field *f,
                 yyjson_val *v, void *to)
{
    struct slice text =
        yyjson_is_bool(v) ? (yyjson_is_true(v) ? SLICE("true") : SLICE("false")) : field_text(v);

    if (f->type == FIELD_OBJECT) {
        field_read(r, at, f->table, v, to);
        return;
    }
    if ((f->flags & FIELD_SEVERAL) != 0 && yyjson_is_arr(v)) {
        value_several(r, at, f, v, to);
        return;
    }
    if (r->rv != 0 || (field_json_fits(f, v) && field_scalar(f, text, r->arena, to))) {
        return;
    }
    if (f->type == FIELD_WORD && value_is_later(f, text)) {
        field_fail(r, at, "%.*s: not enforced by this version", SLICE_FMT(text));
    } else if (f->type == FIELD_URL && yyjson_is_str(v)) {
        field_fail(r, at, "expected %s", field_url_fault(text));
    } else {
        field_refuse(r, at, f, v);
    }
}

/* --- addresses --- */

const char *field_url_fault(struct slice url)
{
    size_t scheme = slice_starts(url, SLICE("https://"))  ? 8
                    : slice_starts(url, SLICE("http://")) ? 7
                                                          : 0;
    struct slice rest = scheme > 0 ? slice_of(url.p + scheme, url.n - scheme) : SLICE("");

    for (size_t i = 0; i < rest.n; i++) {
        unsigned char c = (unsigned char)rest.p[i];
        if (c <= ' ' || c >= 0x7f || c == '?' || c == '#' || c == '@') {
            return "no spaces, '?', '#' or '@' in it";
        }
    }
    if (rest.n == 0 || rest.p[0] == '/' || url.n > VALUE_URL_BYTES_MAX) {
        return "http://host... or https://host...";
    }
    return value_authority_ok(slice_of(rest.p, slice_find(rest, '/')), 1)
               ? NULL
               : "HOST, HOST:PORT or [IPv6]:PORT after ://";
}

/* --- what is expected --- */

static void value_expects_text(const struct field *f, struct buf *out)
{
    long long max = f->max > 0 ? f->max : FIELD_TEXT_MAX;

    if (f->type == FIELD_COUNT) {
        buf_printf(out, "a whole number from %d to %lld", (f->flags & FIELD_FILLED) != 0, max);
    } else if (f->type == FIELD_DURATION) {
        buf_printf(out, "a duration such as \"3s\"%s", max == 86400000 ? ", at most a day" : "");
    } else if ((f->flags & FIELD_FILLED) != 0) {
        buf_printf(out, "a text of 1 to %lld bytes", max);
    } else {
        buf_printf(out, "a text of at most %lld bytes", max);
    }
}

void field_expects(const struct field *f, struct buf *out)
{
    static const char *const texts[] = {
        [FIELD_BOOL] = "true or false",
        [FIELD_DECIMAL] = "a decimal number such as 12.5, not negative, no exponent",
        [FIELD_URL] = "http://host... or https://host...",
        [FIELD_ZONE] = "a time zone such as Europe/Paris",
        [FIELD_DATE] = "a date such as 2026-01-15",
        [FIELD_TIME] = "a time such as \"2026-12-31T00:00:00Z\"",
        [FIELD_ADDR] = "HOST:PORT",
        [FIELD_FILE] = "the name of a file",
        [FIELD_FOLDER] = "the name of a directory",
        [FIELD_SIZE] = "a size, like 32MiB",
        [FIELD_HEX] = "64 hex digits",
        [FIELD_OBJECT] = "an object",
    };
    const char *kind = f->type == FIELD_NAME ? kind_name((enum kind)f->of) : "";

    if (f->type == FIELD_WORD) {
        buf_printf(out, "one of: %s", f->values);
    } else if (f->values != NULL) {
        buf_add_str(out, f->values);
    } else if (f->type == FIELD_NAME) {
        buf_printf(out, "the name of %s %s", kind[0] == 'o' ? "an" : "a", kind);
    } else if ((size_t)f->type < ARRAY_LEN(texts) && texts[f->type] != NULL) {
        buf_add_str(out, texts[f->type]);
    } else {
        value_expects_text(f, out);
    }
    if ((f->flags & FIELD_SEVERAL) != 0) {
        buf_add_str(out, ", or a list of them");
    }
}

const struct field field_range = {
    "", FIELD_TEXT,
    .values = "an IP address, or a CIDR range such as 192.0.2.0/24 with no bits set after its "
              "prefix"};

void field_read_ranges(struct field_reader *r, const struct field_at *at, const struct field *f,
                       yyjson_val *v, void *to)
{
    struct ip_ranges *ranges = (struct ip_ranges *)((char *)to + f->at);
    yyjson_val *item;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > FIELD_RANGES_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    ranges->v = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof *ranges->v);
    yyjson_arr_foreach(v, i, n, item)
    {
        if (!ip_range_parse(json_slice(item), &ranges->v[ranges->n++])) {
            field_refuse(r, &(struct field_at){at, NULL, i}, f->item, item);
        }
    }
}
