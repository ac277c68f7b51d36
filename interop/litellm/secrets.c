/* Keeps the secrets of the environment out of the result. A credential refers to its variable, and
 * a secret in a field that nodes store in the clear is left out. */
#include "base/jsonw.h"
#include "base/text/split.h"
#include "interop/litellm/litellm_i.h"

#define SECRETS_OPAQUE_BYTES 20 /* A value of this length is taken for a token. */

void litellm_put_key(struct litellm *l, struct jsonw *w, struct slice key)
{
    struct slice name;

    key = litellm_resolve(l, key, &name);
    if (key.n + name.n == 0) {
        return;
    }
    jsonw_kobj(w, "api_key");
    litellm_put(w, name.n > 0 ? "env" : "value", name.n > 0 ? name : key);
    jsonw_obj_end(w);
    if (l->from->stores_credentials) {
        return;
    }
    if (name.n == 0) {
        litellm_note(l, "the cluster file contains plaintext credentials from the configuration; "
                        "delete it after you apply it");
    }
    if (name.n > 0 && !slice_ends(name, SLICE("_API_KEY"))) {
        litellm_note(l, "nodes read the variable %.*s only if secrets.env_prefix allows it",
                     SLICE_FMT(name));
    }
}

struct slice litellm_combined_key(struct litellm *l, struct slice key, struct slice part,
                                  const char *form)
{
    struct slice name;

    (void)litellm_resolve(l, part, &name);
    if (name.n == 0 || l->from->stores_credentials) {
        return key;
    }
    key = slice_str(arena_printf(&l->arena, "os.environ/%.*s_COMBINED_API_KEY", SLICE_FMT(name)));
    litellm_note(l,
                 "%.*s is part of a credential, which is not printed; import with --apply, or "
                 "set %.*s_COMBINED_API_KEY on each node to %s",
                 SLICE_FMT(name), SLICE_FMT(name), form);
    return key;
}

/* Hosted MCP servers have tokens in their paths. A provider's path has long ids that are public. */
static bool secrets_in_url(struct slice query, bool checks_path)
{
    struct slice path = split_next(&query, '?');
    bool found = false;

    for (int i = 0; path.n > 0; i++) {
        const struct slice part = split_next(&path, '/');
        found = found || (i <= 2 ? slice_find(part, '@') < part.n
                                 : checks_path && part.n >= SECRETS_OPAQUE_BYTES);
    }
    while (query.n > 0 && !found) {
        found = !slice_starts(split_next(&query, '&'), SLICE("api-version="));
    }
    return found;
}

struct slice litellm_public(struct litellm *l, struct slice field, struct slice text)
{
    struct slice name;
    const struct slice value = litellm_resolve(l, text, &name);
    const bool is_url =
        slice_ends(field, SLICE("api_base")) || slice_glob(SLICE("http*://*"), value);
    const bool is_secret = is_url ? secrets_in_url(value, slice_eq(field, SLICE("url")))
                                  : pairs_is_credential(field) || pairs_is_credential(name) ||
                                        value.n >= SECRETS_OPAQUE_BYTES;

    if (name.n == 0 || value.n == 0 || !is_secret) {
        return value;
    }
    litellm_differs(l, arena_strdup(&l->arena, field), SLICE(""),
                    "left out, because the variable %.*s may hold a secret, which would be stored "
                    "in the clear; to accept that, write its value into the configuration",
                    SLICE_FMT(name));
    return SLICE("");
}
