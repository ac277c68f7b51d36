#include "base/tz.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bundled/bundled.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/text/split.h"
#include "base/threads/fileread.h"

#define TZ_HEAD_BYTES   44
#define TZ_DAY_S        86400
#define TZ_OFFSET_MAX_S (26 * 3600)
#define TZ_TIME_MAX_S   (1ll << 60) /* Zone files mark the beginning of time with -2^59. */
#define TZ_RULE_END_S   (1ll << 37) /* After TZ_YEAR_MAX, and still a valid civil time. */

bool tz_name_ok(struct slice name)
{
    if (name.n == 0 || name.n > TZ_NAME_BYTES_MAX || name.p[0] == '/' ||
        name.p[name.n - 1] == '/') {
        return false;
    }
    for (size_t i = 0; i < name.n; i++) {
        char c = name.p[i];
        bool ok = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                  c == '_' || c == '+' || c == '-' || (c == '/' && name.p[i + 1] != '/');
        if (!ok) {
            return false;
        }
    }
    return true;
}

/* --- the rule at the end: "CET-1CEST,M3.5.0,M10.5.0/3" --- */

struct tz_day { /* When a year's change is. */
    char kind;  /* 'M' month.week.weekday, 'J' day 1..365 without leap days, 'N' day 0..365 */
    int month, week, weekday, day;
    int64_t time_s; /* After midnight of the local clock before the change. */
};
struct tz_rule {
    int32_t std_s, dst_s;
    bool has_dst;
    struct tz_day start, end;
};
struct tz_text {
    struct slice rest;
    bool bad;
};

static char tz_peek(const struct tz_text *t)
{
    return t->rest.n > 0 ? t->rest.p[0] : 0;
}

static bool tz_eat(struct tz_text *t, char c)
{
    if (tz_peek(t) != c) {
        return false;
    }
    t->rest = slice_of(t->rest.p + 1, t->rest.n - 1);
    return true;
}

static int tz_number(struct tz_text *t, int max)
{
    int v = 0, digits = 0;

    while (tz_peek(t) >= '0' && tz_peek(t) <= '9' && digits++ < 4) {
        v = v * 10 + (tz_peek(t) - '0');
        (void)tz_eat(t, tz_peek(t));
    }
    t->bad = t->bad || digits == 0 || v > max;
    return t->bad ? 0 : v;
}

/* [+-]hh[:mm[:ss]] */
static int64_t tz_hms(struct tz_text *t, int hours_max)
{
    bool minus = tz_eat(t, '-');
    int64_t s;

    (void)(minus || tz_eat(t, '+'));
    s = tz_number(t, hours_max) * 3600ll;
    if (tz_eat(t, ':')) {
        s += tz_number(t, 59) * 60ll;
        if (tz_eat(t, ':')) {
            s += tz_number(t, 59);
        }
    }
    return minus ? -s : s;
}

static void tz_abbreviation(struct tz_text *t)
{
    bool quoted = tz_eat(t, '<');
    size_t n = 0;

    for (;;) {
        char c = tz_peek(t);
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        bool more = quoted ? c != '>' && c != 0 : letter;
        if (!more) {
            break;
        }
        (void)tz_eat(t, c);
        n++;
    }
    t->bad = t->bad || n == 0 || (quoted && !tz_eat(t, '>'));
}

static void tz_read_day(struct tz_text *t, struct tz_day *d)
{
    t->bad = t->bad || !tz_eat(t, ',');
    d->kind = tz_eat(t, 'M') ? 'M' : tz_eat(t, 'J') ? 'J' : 'N';
    if (d->kind == 'M') {
        d->month = tz_number(t, 12);
        t->bad = t->bad || d->month == 0 || !tz_eat(t, '.');
        d->week = tz_number(t, 5);
        t->bad = t->bad || d->week == 0 || !tz_eat(t, '.');
        d->weekday = tz_number(t, 6);
    } else {
        d->day = tz_number(t, 365);
        t->bad = t->bad || (d->kind == 'J' && d->day == 0);
    }
    d->time_s = 2 * 3600;
    if (tz_eat(t, '/')) {
        d->time_s = tz_hms(t, 167);
    }
}

static bool tz_read_rule(struct slice text, struct tz_rule *ret)
{
    struct tz_text t = {text, false};

    *ret = (struct tz_rule){0};
    tz_abbreviation(&t);
    ret->std_s = (int32_t)-tz_hms(&t, 24);
    if (t.bad || t.rest.n == 0) {
        return !t.bad;
    }
    ret->has_dst = true;
    tz_abbreviation(&t);
    ret->dst_s = ret->std_s + 3600;
    if (tz_peek(&t) != ',') {
        ret->dst_s = (int32_t)-tz_hms(&t, 24);
    }
    tz_read_day(&t, &ret->start);
    tz_read_day(&t, &ret->end);
    return !t.bad && t.rest.n == 0;
}

static int64_t tz_year_start_s(int year)
{
    const struct civil c = {.year = year, .month = 1, .day = 1};

    return civil_to_ms(&c) / 1000;
}

static bool tz_is_leap(int year)
{
    return (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
}

/* Local seconds since 1970 at which that year's change is, on the clock before it. */
static int64_t tz_day_s(const struct tz_day *d, int year)
{
    struct civil c = {.year = year, .month = d->month, .day = 1};
    int64_t first, day, next;
    int weekday;

    if (d->kind != 'M') {
        day = d->day;
        if (d->kind == 'J') { /* 29 February is never counted. */
            day = d->day - 1 + (tz_is_leap(year) && d->day >= 60 ? 1 : 0);
        }
        return tz_year_start_s(year) + day * TZ_DAY_S + d->time_s;
    }
    first = civil_to_ms(&c) / 1000 / TZ_DAY_S;
    weekday = (int)((first + 4) % 7); /* 1970-01-01 was a Thursday; Sunday is 0. */
    day = first + (d->weekday - weekday + 7) % 7 + 7ll * (d->week - 1);
    c.month = d->month == 12 ? 1 : d->month + 1;
    c.year = d->month == 12 ? year + 1 : year;
    next = civil_to_ms(&c) / 1000 / TZ_DAY_S;
    while (day >= next) { /* Week 5 is the last one. */
        day -= 7;
    }
    return day * TZ_DAY_S + d->time_s;
}

struct tz_list {
    struct tz_change *of;
    size_t n;
};

static void tz_list_add(struct tz_list *l, int64_t at_s, int32_t offset_s)
{
    if (l->n < TZ_CHANGES_MAX && (l->n == 0 || l->of[l->n - 1].at_s < at_s)) {
        l->of[l->n++] = (struct tz_change){at_s, offset_s};
    }
}

static void tz_apply_rule(struct tz_list *l, const struct tz_rule *r)
{
    int64_t last_s = l->n > 0 ? l->of[l->n - 1].at_s : 0;
    struct civil c;

    if (!r->has_dst || last_s > TZ_RULE_END_S) {
        return;
    }
    civil_from_ms(last_s > 0 ? last_s * 1000 : 0, &c);
    for (int year = c.year; year <= TZ_YEAR_MAX; year++) {
        int64_t to_dst = tz_day_s(&r->start, year) - r->std_s;
        int64_t to_std = tz_day_s(&r->end, year) - r->dst_s;
        if (to_dst < to_std) {
            tz_list_add(l, to_dst, r->dst_s);
            tz_list_add(l, to_std, r->std_s);
        } else {
            tz_list_add(l, to_std, r->std_s);
            tz_list_add(l, to_dst, r->dst_s);
        }
    }
}

/* --- the file --- */

struct tz_cursor {
    const uint8_t *p;
    size_t n;
    bool bad;
};

static int64_t tz_be(struct tz_cursor *c, size_t bytes)
{
    uint64_t v = 0;

    if (c->n < bytes) {
        c->bad = true;
        return 0;
    }
    for (size_t i = 0; i < bytes; i++) {
        v = v << 8 | c->p[i];
    }
    c->p += bytes;
    c->n -= bytes;
    return bytes == 4 ? (int32_t)(uint32_t)v : (int64_t)v;
}

static void tz_skip(struct tz_cursor *c, size_t n)
{
    if (c->n < n) {
        c->bad = true;
        n = c->n;
    }
    c->p += n;
    c->n -= n;
}

struct tz_head {
    uint8_t version;
    size_t isut, isstd, leap, time, type, chars;
};

static void tz_read_head(struct tz_cursor *c, struct tz_head *h)
{
    size_t *const counts[] = {&h->isut, &h->isstd, &h->leap, &h->time, &h->type, &h->chars};

    if (c->n < TZ_HEAD_BYTES || memcmp(c->p, "TZif", 4) != 0) {
        c->bad = true;
        return;
    }
    h->version = c->p[4];
    tz_skip(c, 20);
    for (size_t i = 0; i < ARRAY_LEN(counts); i++) {
        int64_t v = tz_be(c, 4);
        c->bad = c->bad || v < 0 || v > (1 << 20);
        *counts[i] = c->bad ? 0 : (size_t)v;
    }
}

static void tz_read_block(struct tz_cursor *c, const struct tz_head *h, struct tz_list *l,
                          int32_t *ret_first_s)
{
    const uint8_t *times = c->p, *index;
    struct tz_cursor at = {times, c->n, false}, type;

    tz_skip(c, h->time * 8);
    index = c->p;
    tz_skip(c, h->time);
    type = *c;
    tz_skip(c, h->type * 6 + h->chars + h->leap * 12 + h->isstd + h->isut);
    c->bad = c->bad || h->type == 0 || h->time > TZ_CHANGES_MAX;
    if (c->bad) {
        return;
    }
    *ret_first_s = (int32_t)tz_be(&type, 4);
    for (size_t i = 0; i < h->time && !c->bad; i++) {
        struct tz_cursor one = type;
        int64_t at_s = tz_be(&at, 8);
        if (index[i] >= h->type || at_s < -TZ_TIME_MAX_S || at_s > TZ_TIME_MAX_S) {
            c->bad = true;
            return;
        }
        one = (struct tz_cursor){type.p - 4 + 6u * index[i], 4, false};
        tz_list_add(l, at_s, (int32_t)tz_be(&one, 4));
    }
}

int tz_parse(struct slice file, struct arena *arena, struct tz *ret, struct errmsg *err)
{
    struct tz_cursor c = {(const uint8_t *)file.p, file.n, false};
    struct tz_list l = {arena_alloc(arena, TZ_CHANGES_MAX * sizeof *l.of), 0};
    struct tz_head h = {0};
    struct slice footer;
    struct tz_rule rule;

    *ret = (struct tz){0};
    tz_read_head(&c, &h);
    if (!c.bad && h.version < '2') {
        errmsg_set(err, "a zone file of version 1, without 64-bit times");
        return Q_EPROTO;
    }
    tz_skip(&c, h.time * 5 + h.type * 6 + h.chars + h.leap * 8 + h.isstd + h.isut);
    tz_read_head(&c, &h);
    tz_read_block(&c, &h, &l, &ret->first_offset_s);
    footer = slice_of((const char *)c.p, c.bad ? 0 : c.n);
    if (c.bad || footer.n < 2 || footer.p[0] != '\n' || footer.p[footer.n - 1] != '\n') {
        errmsg_set(err, "a zone file that is not well formed");
        return Q_EPROTO;
    }
    footer = slice_of(footer.p + 1, footer.n - 2);
    if (footer.n > 0 && !tz_read_rule(footer, &rule)) {
        errmsg_set(err, "a zone file whose rule is not understood");
        return Q_EPROTO;
    }
    if (footer.n > 0) {
        tz_apply_rule(&l, &rule);
    }
    for (size_t i = 0; i < l.n; i++) {
        if (llabs(l.of[i].offset_s) > TZ_OFFSET_MAX_S) {
            errmsg_set(err, "a zone file with an offset of more than a day");
            return Q_EPROTO;
        }
    }
    ret->first_offset_s = llabs(ret->first_offset_s) > TZ_OFFSET_MAX_S ? 0 : ret->first_offset_s;
    ret->changes = l.of;
    ret->n = l.n;
    return 0;
}

/* Ignores case, and takes ' ' for '_'. */
static bool tz_name_matches(struct slice typed, struct slice name)
{
    size_t same = 0;

    while (name.n == typed.n && same < name.n &&
           (tolower((unsigned char)typed.p[same]) == tolower((unsigned char)name.p[same]) ||
            (typed.p[same] == ' ' && name.p[same] == '_'))) {
        same++;
    }
    return typed.n > 0 && same == typed.n;
}

/* NULL if there is none, or if $TZDIR says where the zones are. */
static const struct bundled_zone *tz_bundled(struct slice typed)
{
    for (const struct bundled_zone *z = bundled_zones; z->name != NULL; z++) {
        if (tz_name_matches(typed, slice_str(z->name))) {
            return getenv("TZDIR") == NULL ? z : NULL;
        }
    }
    return NULL;
}

int tz_load(struct slice name, struct arena *arena, struct tz *ret, struct errmsg *err)
{
    const char *dir = getenv("TZDIR");
    const struct bundled_zone *bundled = tz_bundled(name);
    char path[512];
    struct buf bytes;
    int rv;

    *ret = (struct tz){0};
    if (slice_eq(name, SLICE("UTC"))) {
        return 0;
    }
    if (!tz_name_ok(name) ||
        snprintf(path, sizeof path, "%s/%.*s", dir != NULL ? dir : "/usr/share/zoneinfo",
                 SLICE_FMT(name)) >= (int)sizeof path) {
        errmsg_set(err, "expected the name of a time zone such as Europe/Paris");
        return Q_ENOTFOUND;
    }
    buf_init(&bytes, TZ_FILE_BYTES_MAX);
    if (fileread_get(FILEREAD_STATIC, path, &bytes) == 0) {
        rv = tz_parse(buf_slice(&bytes), arena, ret, err);
    } else if (errno == ENOENT && bundled != NULL && slice_eq(name, slice_str(bundled->name))) {
        rv = tz_parse(slice_of(bundled->file.p, bundled->file.n), arena, ret, err);
    } else if (errno == ENOENT || errno == ENOTDIR || errno == EISDIR) {
        errmsg_set(
            err,
            "time zone %.*s is not installed on this machine; check the name, or install tzdata",
            SLICE_FMT(name));
        rv = Q_ENOTFOUND;
    } else {
        errmsg_set(err, "time zone %.*s cannot be read: %s", SLICE_FMT(name), strerror(errno));
        rv = Q_ENOTFOUND;
    }
    buf_deinit(&bytes);
    return rv;
}

/* One part of a name; ' ' for '_'. Appends what is there. */
static bool tz_find_part(char *path, size_t cap, struct slice part)
{
    struct buf names;
    bool found = false;

    buf_init(&names, FILEREAD_BYTES_MAX);
    (void)fileread_get(FILEREAD_NAMES, path, &names);
    for (size_t at = 0; !found && at < names.n; at += strlen(names.p + at) + 1) {
        struct slice name = slice_str(names.p + at);
        size_t n = strlen(path);
        found = tz_name_matches(part, name) && n + 1 + name.n < cap;
        if (found) {
            path[n] = '/';
            memcpy(path + n + 1, name.p, name.n + 1);
        }
    }
    buf_deinit(&names);
    return found;
}

static bool tz_find_installed(struct slice name, char out[TZ_NAME_BYTES_MAX + 1])
{
    const char *dir = getenv("TZDIR");
    char path[512];
    size_t root;

    dir = dir != NULL ? dir : "/usr/share/zoneinfo";
    root = strlen(dir);
    if (!slice_copy_str(slice_str(dir), path, sizeof path)) {
        return false;
    }
    while (name.n > 0) {
        const struct slice part = split_next(&name, '/');
        if (slice_starts(part, SLICE(".")) || !tz_find_part(path, sizeof path, part)) {
            return false;
        }
    }
    return path[root] == '/' &&
           slice_copy_str(slice_str(path + root + 1), out, TZ_NAME_BYTES_MAX + 1);
}

bool tz_find(struct slice name, char out[TZ_NAME_BYTES_MAX + 1])
{
    const struct bundled_zone *bundled = tz_bundled(name);

    return tz_find_installed(name, out) ||
           (bundled != NULL &&
            slice_copy_str(slice_str(bundled->name), out, TZ_NAME_BYTES_MAX + 1));
}

/* --- asking --- */

/* How many changes are at or before @unix_s. */
static size_t tz_index(const struct tz *t, int64_t unix_s)
{
    size_t low = 0, high = t->n;

    while (low < high) {
        size_t mid = (low + high) / 2;
        if (t->changes[mid].at_s <= unix_s) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

int32_t tz_offset_s(const struct tz *t, int64_t unix_s)
{
    size_t i = tz_index(t, unix_s);

    return i == 0 ? t->first_offset_s : t->changes[i - 1].offset_s;
}

int64_t tz_next_s(const struct tz *t, int64_t unix_s)
{
    size_t i = tz_index(t, unix_s);

    return i < t->n ? t->changes[i].at_s : INT64_MAX;
}

int64_t tz_from_local_s(const struct tz *t, int64_t local_s)
{
    int64_t from_s = local_s - TZ_OFFSET_MAX_S;

    for (;;) {
        int64_t at_s = local_s - tz_offset_s(t, from_s), next_s = tz_next_s(t, from_s);
        at_s = at_s < from_s ? from_s : at_s;
        if (at_s < next_s) {
            return at_s;
        }
        from_s = next_s;
    }
}
