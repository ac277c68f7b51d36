#include "base/http/target.h"

#include <string.h>

#include "base/err.h"

static int target_hex(char c)
{
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* The character that an escape at @p stands for, if it means the same as itself; 0 otherwise. */
static char target_escaped(struct slice p)
{
    int high = p.n >= 3 ? target_hex(p.p[1]) : -1;
    int low = p.n >= 3 ? target_hex(p.p[2]) : -1;
    char c = high >= 2 && high < 8 && low >= 0 ? (char)(high * 16 + low) : 0;

    return c <= ' ' || c == 0x7f || c == '/' || c == '%' || c == '?' || c == '#' ? 0 : c;
}

static bool target_is_plain(struct slice path)
{
    bool slash = false;

    for (size_t i = 0; i < path.n; i++) {
        if (path.p[i] == '%' || (path.p[i] == '/' && slash)) {
            return false;
        }
        slash = path.p[i] == '/';
    }
    return path.n <= 1 || !slash;
}

/* Whether appending @c to @out would continue an escape that a stray '%' began. "%%32e" must not
 * become "%2e", which the next reader would decode a second time. */
static bool target_continues_escape(struct slice out, char c)
{
    size_t n = out.n > 0 && target_hex(out.p[out.n - 1]) >= 0 ? out.n - 1 : out.n;

    return target_hex(c) >= 0 && n > 0 && out.p[n - 1] == '%';
}

static struct slice target_path(struct slice path, struct arena *arena)
{
    char *out;
    size_t n = 0;

    if (path.n == 0) {
        return SLICE("/");
    }
    if (target_is_plain(path)) {
        return path;
    }
    out = arena_alloc(arena, path.n);
    for (size_t i = 0; i < path.n; i++) {
        char c = path.p[i] == '%' ? target_escaped(slice_of(path.p + i, path.n - i)) : 0;
        if (c != 0 && !target_continues_escape(slice_of(out, n), c)) {
            out[n++] = c;
            i += 2;
        } else if (path.p[i] != '/' || n == 0 || out[n - 1] != '/') {
            out[n++] = path.p[i];
        }
    }
    return slice_of(out, n > 1 && out[n - 1] == '/' ? n - 1 : n);
}

int target_parse(struct slice text, struct arena *arena, struct target *ret)
{
    struct slice rest = text;
    size_t at;

    if (!slice_starts(text, SLICE("/")) && !slice_eq(text, SLICE("*"))) {
        at = slice_search(text, SLICE("://"));
        if (at == text.n || at == 0) {
            return Q_EPROTO;
        }
        rest = slice_of(text.p + at + 3, text.n - at - 3);
        for (at = 0; at < rest.n && rest.p[at] != '/' && rest.p[at] != '?'; at++) {
        }
        rest = slice_of(rest.p + at, rest.n - at);
    }
    at = slice_find(rest, '?');
    ret->path = target_path(slice_of(rest.p, at), arena);
    ret->query = at < rest.n ? slice_of(rest.p + at + 1, rest.n - at - 1) : SLICE("");
    return 0;
}

static bool target_is_port(struct slice port)
{
    uint64_t n;

    return port.n == 0 ||
           (port.p[0] == ':' &&
            (port.n == 1 || scan_u64(slice_of(port.p + 1, port.n - 1), 65535, &n) == 0));
}

bool target_host_ok(struct slice host)
{
    static const char marks[] = "-._~!$&'()*+,;=%"; /* RFC 3986, reg-name */
    size_t end;

    if (host.n == 0) {
        return true;
    }
    if (host.p[0] == '[') {
        end = slice_find(host, ']');
        for (size_t i = 1; i < end; i++) {
            if (target_hex(host.p[i]) < 0 && host.p[i] != ':' && host.p[i] != '.') {
                return false;
            }
        }
        return end > 1 && end < host.n &&
               target_is_port(slice_of(host.p + end + 1, host.n - end - 1));
    }
    end = slice_find(host, ':');
    for (size_t i = 0; i < end; i++) {
        char c = host.p[i], letter = c | 0x20;
        if (!(c >= '0' && c <= '9') && !(letter >= 'a' && letter <= 'z') &&
            (c == 0 || strchr(marks, c) == NULL)) {
            return false;
        }
    }
    return target_is_port(slice_of(host.p + end, host.n - end));
}
