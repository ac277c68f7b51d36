#include "node/mcp/cookie.h"

#include "base/text/split.h"
#include "node/mcp/token.h"

/* Returns "NAME=VALUE", or an empty slice if @h sets no valid cookie. */
static struct slice cookie_pair(const struct header *h)
{
    const struct slice pair = slice_trim(slice_of(h->value.p, slice_find(h->value, ';')));
    const size_t at = slice_find(pair, '=');

    return slice_eq(h->name, SLICE("set-cookie")) && at > 0 && at < pair.n &&
                   header_is_printable(pair)
               ? pair
               : SLICE("");
}

/* Servers delete a cookie with an empty value, or with a Max-Age that is not positive. */
static bool cookie_is_deleted(struct slice pair, struct slice attributes)
{
    bool deleted = slice_find(pair, '=') + 1 == pair.n;

    (void)split_next(&attributes, ';');
    while (attributes.n > 0 && !deleted) {
        struct slice value = split_next(&attributes, ';');
        int64_t seconds;
        deleted = slice_ieq(slice_trim(split_next(&value, '=')), SLICE("max-age")) &&
                  scan_i64(slice_trim(value), INT32_MIN, 0, &seconds) == 0;
    }
    return deleted;
}

static bool cookie_is_replaced(const struct headers *h, size_t at, struct slice pair)
{
    const struct slice name = slice_of(pair.p, slice_find(pair, '=') + 1);
    bool replaced = false;

    for (size_t i = at + 1; i < h->n && !replaced; i++) {
        replaced = slice_starts(cookie_pair(&h->v[i]), name);
    }
    return replaced;
}

struct slice mcp_cookie_read(const struct headers *h, struct arena *a)
{
    struct slice text;
    struct buf out;

    buf_init(&out, MCP_COOKIE_BYTES_MAX);
    for (size_t i = 0; i < h->n; i++) {
        const struct slice pair = cookie_pair(&h->v[i]);
        if (pair.n > 0 && out.n + 2 + pair.n <= MCP_COOKIE_BYTES_MAX &&
            !cookie_is_deleted(pair, h->v[i].value) && !cookie_is_replaced(h, i, pair)) {
            buf_add_str(&out, out.n > 0 ? "; " : "");
            buf_add_slice(&out, pair);
        }
    }
    text = arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    return text;
}
