#include "node/policy/guardrails/find.h"

#include <endian.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"

const unsigned char find_class[256] = {
    ['0' ... '9'] = FIND_DIGIT, ['A' ... 'Z'] = FIND_UPPER,
    ['a' ... 'z'] = FIND_LOWER, ['_'] = FIND_LOW,
    ['-'] = FIND_DASH,          ['%'] = FIND_LOCAL,
    ['+'] = FIND_LOCAL,         ['.'] = FIND_LOCAL,
    ['('] = FIND_OPEN,          [0xc3 ... 0xc5] = FIND_LATIN,
};

typedef unsigned char find_bytes __attribute__((vector_size(16)));
typedef char find_marks __attribute__((vector_size(16))); /* All ones, or 0. */

/* A bit for each byte, the lowest for the first. */
FIND_INLINE unsigned find_bits(find_marks is)
{
#ifdef __SSE2__
    return (unsigned)__builtin_ia32_pmovmskb128(is);
#else
    const uint64_t tops = 0x8080808080808080u, gather = 0x0002040810204081u;
    uint64_t half[2];

    memcpy(half, &is, sizeof half);
    return (unsigned)((le64toh(half[0]) & tops) * gather >> 56 |
                      (le64toh(half[1]) & tops) * gather >> 56 << 8);
#endif
}

/* Personal data and secrets have one of these in their first word or right behind it; the others
 * begin with one. @next: the byte after each, 0 at the end of the text. */
FIND_INLINE unsigned find_hints(find_bytes v, find_bytes next, enum find_kind kind)
{
    switch (kind) {
    case FIND_PII:
        return find_bits((find_marks)((v - '0' < 10) | (v == '+') | (v == '(') | (v == '@')));
    case FIND_SECRET: /* Pairs of ghp_, sk-, -----, AKIA, SG., eyJ, ya29., hvs. and password. */
        return find_bits((
            find_marks)(((((v | 0x20) - 'a' < 26) | (v == '-')) & ((next == '_') | (next == '-'))) |
                        (v == ':') | (v - '=' < 2) | ((v == 'A') & (next - 'I' <= 'S' - 'I')) |
                        ((v == 'S') & (next == 'G')) |
                        ((v == 'y') & ((next == 'J') | (next == 'a'))) |
                        ((v == 'h') & (next == 'v')) | ((v == 's') & (next == 'w'))));
    case FIND_URL:
        return find_bits(
            (find_marks)((((v | 0x20) == 'h') & (((next | 0x20) == 't') | (next == 0))) |
                         (((v == 'w') | (v == '/')) & ((next == v) | (next == 0)))));
    case FIND_INVISIBLE:
        return find_bits((find_marks)((v == 0xe1) | (v == 0xe2) | (v == 0xef) | (v == 0xf3)));
    case FIND_MARK:
        break;
    }
    return find_bits((find_marks)((v == '<') | (v == '\\')));
}

/* The last 16 bytes; zeros stand before a shorter text. */
static __attribute__((noinline)) find_bytes find_short(struct slice text)
{
    find_bytes v = {0};

    memcpy((char *)&v + sizeof v - text.n, text.p, text.n);
    return v;
}

FIND_INLINE find_bytes find_load(const char *p)
{
    find_bytes v;

    memcpy(&v, p, sizeof v);
    return v;
}

FIND_INLINE size_t find_hint(struct slice text, size_t at, enum find_kind kind)
{
    find_bytes v, next;
    unsigned bits;

    for (; at + sizeof v < text.n; at += sizeof v) {
        bits = find_hints(find_load(text.p + at), find_load(text.p + at + 1), kind);
        if (bits != 0) {
            return at + (size_t)__builtin_ctz(bits);
        }
    }
    if (at >= text.n) {
        return text.n;
    }
    v = text.n >= sizeof v ? find_load(text.p + text.n - sizeof v) : find_short(text);
    next = __builtin_shufflevector(v, (find_bytes){0}, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13,
                                   14, 15, 16);
    bits = find_hints(v, next, kind) >> (sizeof v - (text.n - at));
    return bits != 0 ? at + (size_t)__builtin_ctz(bits) : text.n;
}

FIND_INLINE find_marks find_alnum(find_bytes v)
{
    return (find_marks)(((v | 0x20) - 'a' < 26) | (v - '0' < 10));
}

size_t find_run_long(struct find *f, size_t at, unsigned kinds, size_t max)
{
    const bool alnum = (kinds & FIND_ALNUM) == FIND_ALNUM;
    size_t n = 0, step = sizeof(find_bytes);

    while (alnum && step > 0 && at + n + sizeof(find_bytes) < f->text.n &&
           n + sizeof(find_bytes) < max) {
        step = (size_t)__builtin_ctz(~find_bits(find_alnum(find_load(f->text.p + at + n))));
        n += step;
        step = find_is(f, at + n, kinds);
        n += step;
    }
    return n + find_run(f, at + n, kinds, max - n);
}

FIND_INLINE size_t find_word_end(struct slice text, size_t at)
{
    if (at + sizeof(find_bytes) <= text.n) {
        at += (size_t)__builtin_ctz(~find_bits(find_alnum(find_load(text.p + at))));
    }
    while (at < text.n && (find_class[(unsigned char)text.p[at]] & FIND_WORD) != 0) {
        at++;
    }
    return at;
}

/* Most texts hold nothing: on to the word of the next hint. The end of the text is one, too. */
FIND_INLINE size_t find_pass(struct find *f, size_t at, enum find_kind kind)
{
    const unsigned char *p = (const unsigned char *)f->text.p;
    size_t to = find_hint(f->text, at, kind);

    f->hint = to;
    if (kind == FIND_SECRET && to < f->text.n && find_among(p[to], ":=>")) {
        return to;
    }
    while (to > at && ((find_class[p[to - 1]] & (FIND_TOKEN | FIND_LOCAL | FIND_LATIN)) != 0 ||
                       p[to - 1] == '\'' || (to > 1 && find_class[p[to - 2]] == FIND_LATIN))) {
        to--;
    }
    return to;
}

FIND_INLINE size_t find_word(struct find *f, size_t at, enum find_kind kind)
{
    const unsigned char *p = (const unsigned char *)f->text.p;
    unsigned first = kind == FIND_SECRET ? FIND_UPPER | FIND_LOWER | FIND_DASH : ~0u;
    size_t n = f->text.n;

    while (at < n) {
        if (find_begins(f, at)) {
            at = f->hint <= at ? find_pass(f, at, kind) : at;
            if (at == n || (find_class[p[at]] & first) != 0) {
                return at;
            }
        }
        at = find_word_end(f->text, at);
        if (kind == FIND_SECRET && at < n && find_among(p[at], ":=>")) {
            return at;
        }
        at++;
    }
    return n;
}

size_t find_start_pii(struct find *f, size_t at)
{
    return find_word(f, at, FIND_PII);
}

size_t find_start_secret(struct find *f, size_t at)
{
    return find_word(f, at, FIND_SECRET);
}

size_t find_start_other(struct find *f, size_t at, enum find_kind kind)
{
    return kind == FIND_URL         ? find_hint(f->text, at, FIND_URL)
           : kind == FIND_INVISIBLE ? find_hint(f->text, at, FIND_INVISIBLE)
                                    : find_hint(f->text, at, FIND_MARK);
}

bool find_text(struct find *f, size_t at, const char *text)
{
    for (size_t i = 0; text[i] != 0; i++) {
        if (find_peek(f, at + i) != (unsigned char)text[i]) {
            return false;
        }
    }
    return true;
}

/* --- addresses --- */

static bool url_ends(int c)
{
    return c <= ' ' || strchr("\"'<>`)]}|", c) != NULL;
}

static bool url_is_allowed(struct slice host, const struct slice *hosts, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct slice own = hosts[i];
        if (slice_starts(own, SLICE("*."))) {
            own = slice_of(own.p + 1, own.n - 1);
            if (host.n > own.n && slice_ieq(slice_of(host.p + host.n - own.n, own.n), own)) {
                return true;
            }
        } else if (slice_ieq(host, own)) {
            return true;
        }
    }
    return false;
}

/* Up to its path; browsers take a backslash for a slash. */
static struct slice url_authority(struct slice s)
{
    size_t n = 0;

    while (n < s.n && strchr("/\\?#", s.p[n]) == NULL) {
        n++;
    }
    return slice_of(s.p, n);
}

/* "user@host:80" -> "host", as browsers read it. */
static struct slice url_host(struct slice s)
{
    size_t at;

    while ((at = slice_find(s, '@')) < s.n) {
        s = slice_of(s.p + at + 1, s.n - at - 1);
    }
    s.n = slice_find(s, ':');
    return s.n > 0 && s.p[s.n - 1] == '.' ? slice_of(s.p, s.n - 1) : s;
}

/* The character at @i if it is one of ASCII or of three bytes; else 0. */
static unsigned url_char(struct slice s, size_t i)
{
    const unsigned char *p = (const unsigned char *)s.p + i;

    if (i + 2 < s.n && (p[0] & 0xf0) == 0xe0) {
        return (p[0] & 15u) << 12 | (p[1] & 63u) << 6 | (p[2] & 63u);
    }
    return i < s.n && p[0] < 0x80 ? p[0] : 0;
}

/* A letter of Chinese, Japanese or Korean. */
static bool url_is_wide(unsigned c)
{
    return (c >= 0x3041 && c <= 0x30ff) || (c >= 0x4e00 && c <= 0xd7a3);
}

/* Emphasis, typeset punctuation, or a script that has no spaces. */
static bool url_is_beside(unsigned c)
{
    return c == '*' || (c >= 0x2013 && c <= 0x201e) || (c >= 0x3000 && c <= 0x301f) ||
           (c >= 0xff01 && c <= 0xff0f) || (c >= 0xff1a && c <= 0xff1f) || url_is_wide(c);
}

/* The host without the prose that follows it with no space between. Browsers take a wide full stop
 * for a dot: it stays whole if what follows one may be a top-level domain. Those of wide letters
 * have at most four. */
static struct slice url_without_prose(struct slice host, bool has_path)
{
    size_t end = 0, dots = 0, letters = 0;

    while (end < host.n && !url_is_beside(url_char(host, end))) {
        end++;
    }
    for (size_t i = end; i < host.n; i++) {
        unsigned c = url_char(host, i);
        size_t next = i + (c < 0x80 ? 1 : 3);
        bool dot = c == '.' || c == 0x3002 || c == 0xff0e || c == 0xff61;
        if ((dot || c == '%') && next < host.n) {
            if (!url_is_wide(url_char(host, next))) {
                return host;
            }
            dots++;
            letters = 0;
        }
        letters += url_is_wide(c);
    }
    return dots == 0 || letters > 4 || (dots == 1 && !has_path) ? slice_of(host.p, end) : host;
}

static bool url_scheme(struct find *f, size_t at, size_t *ret)
{
    static const char http[] = "http";
    size_t i = 0;

    while (i < 4 && (find_peek(f, at + i) | 0x20) == http[i]) {
        i++;
    }
    if (i < 4) {
        return false;
    }
    i += (find_peek(f, at + i) | 0x20) == 's';
    *ret = at + i + 3;
    return find_text(f, at + i, "://");
}

/* Browsers and Markdown also follow "www.host", "](//host" and `src="//host`. */
static bool url_begins(struct find *f, size_t at, size_t *ret_host)
{
    const char *p = f->text.p + at;

    if (*p == 'w') {
        *ret_host = at;
        return find_text(f, at, "www.") && !find_follows(f, at, FIND_TOKEN | FIND_LOCAL) &&
               (at == 0 || !find_among(p[-1], "/@")) && find_is(f, at + 4, FIND_ALNUM);
    }
    if (*p == '/') {
        *ret_host = at + 2;
        return at > 1 &&
               ((p[-2] == ']' && p[-1] == '(') || (p[-2] == '=' && find_among(p[-1], "\"'"))) &&
               find_text(f, at, "//") && find_is(f, at + 2, FIND_ALNUM);
    }
    return url_scheme(f, at, ret_host);
}

bool find_url(struct find *f, size_t at, const struct slice *hosts, size_t n_hosts)
{
    struct slice authority, host;
    size_t from, to;

    if (!url_begins(f, at, &from)) {
        return false;
    }
    for (to = from; !url_ends(find_peek(f, to)); to++) {
    }
    while (to > from && strchr(".,;:!?*_~", f->text.p[to - 1]) != NULL) {
        to--;
    }
    authority = url_authority(slice_of(f->text.p + from, to - from));
    host = url_host(authority);
    return !url_is_allowed(host, hosts, n_hosts) &&
           !url_is_allowed(url_without_prose(host, authority.n < to - from), hosts, n_hosts) &&
           find_hit(f, at, to, "url");
}

/* --- invisible characters --- */

static bool invisible_is(unsigned c)
{
    return (c >= 0x200b && c <= 0x200f) || (c >= 0x202a && c <= 0x202e) ||
           (c >= 0x2060 && c <= 0x2069) || c == 0xfeff || c == 0x180e ||
           (c >= 0xe0000 && c <= 0xe01ef);
}

bool find_invisible(struct find *f, size_t at)
{
    unsigned char lead = (unsigned char)f->text.p[at];
    size_t n = lead >= 0xf0 ? 4 : 3;
    unsigned c = lead & (lead >= 0xf0 ? 7u : 15u);

    if (lead != 0xe1 && lead != 0xe2 && lead != 0xef && lead != 0xf3) {
        return false;
    }
    for (size_t i = 1; i < n; i++) {
        int next = find_peek(f, at + i);
        if (next < 0 || (next & 0xc0) != 0x80) {
            return false;
        }
        c = c << 6 | ((unsigned)next & 63);
    }
    if (c == 0x200c || c == 0x200d) { /* They join letters of some scripts, and emoji. */
        int next = find_peek(f, at + n);
        if (at > 0 && (unsigned char)f->text.p[at - 1] >= 0x80 && next >= 0x80) {
            return false;
        }
    }
    return invisible_is(c) && find_hit(f, at, at + n, "invisible");
}
