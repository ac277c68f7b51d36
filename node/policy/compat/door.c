/* Paths under which other gateways answer. */
#include "node/policy/compat/habit.h"

static bool door_cut(struct slice *path, struct slice prefix)
{
    if (!slice_starts(*path, prefix)) {
        return false;
    }
    *path = slice_of(path->p + prefix.n, path->n - prefix.n);
    return true;
}

/* The first part of "openai/chat/completions"; the rest begins with its slash. */
static struct slice door_part(struct slice *path)
{
    size_t n = slice_find(*path, '/');
    struct slice part = slice_of(path->p, n);

    *path = slice_of(path->p + n, path->n - n);
    return part;
}

static bool door_is_account(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        bool digit = text.p[i] >= '0' && text.p[i] <= '9';
        if (!digit && (text.p[i] < 'a' || text.p[i] > 'f')) {
            return false;
        }
    }
    return text.n == 32;
}

/* /v1/ACCOUNT/GATEWAY/PROVIDER/..., or `compat` in place of a provider. */
static bool door_cloudflare(struct slice path, struct arena *a, struct slice *ret_path,
                            struct slice *ret_provider)
{
    struct slice account, provider;

    if (!door_cut(&path, SLICE("/v1/"))) {
        return false;
    }
    account = door_part(&path);
    if (!door_is_account(account) || !door_cut(&path, SLICE("/"))) {
        return false;
    }
    (void)door_part(&path); /* The gateway's name. */
    if (!door_cut(&path, SLICE("/"))) {
        return false;
    }
    provider = door_part(&path);
    if (path.n < 2) {
        return false;
    }
    *ret_provider = slice_eq(provider, SLICE("compat")) ? SLICE("") : habit_vendor(provider);
    *ret_path =
        slice_starts(path, SLICE("/v1")) ? path : slice_str(arena_join(a, SLICE("/v1"), path));
    return true;
}

bool habit_door(struct slice path, struct arena *a, struct slice *ret_path,
                struct slice *ret_provider, enum habit_of *ret)
{
    static const char *const bare[] = {"/chat/completions", "/completions", "/embeddings",
                                       "/messages",         "/models",      "/responses"};

    *ret_provider = SLICE("");
    if (slice_starts(path, SLICE("/v1/"))) {
        if (path.n < 37 || path.p[36] != '/' || !door_cloudflare(path, a, ret_path, ret_provider)) {
            return false;
        }
        *ret = HABIT_CLOUDFLARE;
        return true;
    }
    if (slice_starts(path, SLICE("/api/v1/"))) {
        *ret_path = slice_of(path.p + 4, path.n - 4);
        *ret = HABIT_OPENROUTER;
        return true;
    }
    for (size_t i = 0; i < sizeof bare / sizeof *bare; i++) {
        struct slice name = slice_str(bare[i]);
        if (slice_starts(path, name) && (path.n == name.n || path.p[name.n] == '/')) {
            *ret_path = slice_str(arena_join(a, SLICE("/v1"), path));
            *ret = HABIT_LITELLM;
            return true;
        }
    }
    return false;
}
