/* Rewrites the URL paths of other gateways to Quorate's. */
#include "node/policy/compat/compat.h"

static bool path_strip(struct slice *path, struct slice prefix)
{
    if (!slice_starts(*path, prefix)) {
        return false;
    }
    *path = slice_of(path->p + prefix.n, path->n - prefix.n);
    return true;
}

/* Removes and returns the first segment of "openai/chat/completions". The rest keeps its slash. */
static struct slice path_segment(struct slice *path)
{
    size_t n = slice_find(*path, '/');
    struct slice part = slice_of(path->p, n);

    *path = slice_of(path->p + n, path->n - n);
    return part;
}

static bool path_is_account(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        bool digit = text.p[i] >= '0' && text.p[i] <= '9';
        if (!digit && (text.p[i] < 'a' || text.p[i] > 'f')) {
            return false;
        }
    }
    return text.n == 32;
}

/* Rewrites /v1/ACCOUNT/GATEWAY/PROVIDER/..., where PROVIDER may also be `compat`. */
static bool path_cloudflare(struct slice path, struct arena *a, struct slice *ret_path,
                            struct slice *ret_provider)
{
    struct slice account, provider;

    if (!path_strip(&path, SLICE("/v1/"))) {
        return false;
    }
    account = path_segment(&path);
    if (!path_is_account(account) || !path_strip(&path, SLICE("/"))) {
        return false;
    }
    (void)path_segment(&path); /* Skip the gateway's name. */
    if (!path_strip(&path, SLICE("/"))) {
        return false;
    }
    provider = path_segment(&path);
    if (path.n < 2) {
        return false;
    }
    *ret_provider = slice_eq(provider, SLICE("compat")) ? SLICE("") : compat_vendor_name(provider);
    *ret_path =
        slice_starts(path, SLICE("/v1")) ? path : slice_str(arena_join(a, SLICE("/v1"), path));
    return true;
}

bool compat_rewrite_path(struct slice path, struct arena *a, struct slice *ret_path,
                         struct slice *ret_provider, enum compat_gateway *ret)
{
    *ret_provider = SLICE("");
    if (slice_starts(path, SLICE("/v1/"))) {
        if (path.n < 37 || path.p[36] != '/' || !path_cloudflare(path, a, ret_path, ret_provider)) {
            return false;
        }
        *ret = COMPAT_CLOUDFLARE;
        return true;
    }
    if (slice_starts(path, SLICE("/api/v1/"))) {
        *ret_path = slice_of(path.p + 4, path.n - 4);
        *ret = COMPAT_OPENROUTER;
        return true;
    }
    if (slice_eq(path, SLICE("/v2/rerank"))) { /* Cohere's SDK sends it there. */
        *ret_path = SLICE("/v1/rerank");
        *ret = COMPAT_LITELLM;
        return true;
    }
    return false;
}
