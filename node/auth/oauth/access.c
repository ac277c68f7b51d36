#include "node/auth/oauth/access.h"

#include <ctype.h>

#include "base/err.h"
#include "base/limits.h"

#define ACCESS_PURPOSE "access token"
#define ACCESS_FIELDS  6

struct slice access_seal(const struct oauth_sealer *by, const struct access_token *t,
                         int64_t expires_ms, struct arena *a)
{
    const struct slice fields[ACCESS_FIELDS] = {t->person, t->login, t->user,
                                                t->key,    t->group, t->audience};

    return slice_str(
        arena_join(a, SLICE(ACCESS_PREFIX),
                   oauth_seal(by, ACCESS_PURPOSE, expires_ms, fields, ACCESS_FIELDS, a)));
}

int access_open(const struct oauth_sealer *by, struct slice text, struct access_token *ret,
                struct arena *a)
{
    const size_t skip = sizeof ACCESS_PREFIX - 1;
    struct slice f[ACCESS_FIELDS];
    int64_t expires_ms;
    int rv;

    if (!access_is_token(text)) {
        return Q_EPERM;
    }
    rv = oauth_open_until(by, ACCESS_PURPOSE, slice_of(text.p + skip, text.n - skip), f,
                          ACCESS_FIELDS, &expires_ms, a);
    *ret = (struct access_token){f[0], f[1], f[2], f[3], f[4], f[5], expires_ms};
    return rv;
}

bool access_is_audience(struct slice path)
{
    const struct slice prefix = SLICE("/mcp/");

    for (size_t i = prefix.n; i < path.n; i++) {
        const char c = path.p[i];
        if (!isalnum((unsigned char)c) && c != '.' && c != '_' && c != '-') {
            return false;
        }
    }
    return slice_eq(path, SLICE("/mcp")) ||
           (slice_starts(path, prefix) && path.n <= prefix.n + NAME_BYTES_MAX);
}

bool access_covers(struct slice audience, struct slice path)
{
    return audience.n == 0 ||
           (slice_starts(path, audience) && (path.n == audience.n || path.p[audience.n] == '/'));
}
