#include "node/admin/api/rights/key_limits.h"

#include "base/jsonw.h"
#include "base/text/utf8.h"

/* A spec is not valid without a MAC. */
#define KEY_LIMITS_ANY_MAC "ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff"

#define KEY_LIMITS_SHOWN_BYTES 120

static const char *const key_limits_names[KEY_LIMIT_N_] = {
    [KEY_LIMIT_ALLOWED_IPS] = "allowed_ips",
    [KEY_LIMIT_DELEGATE_DEPTH] = "delegate_depth",
    [KEY_LIMIT_DISABLED] = "disabled",
    [KEY_LIMIT_EXPIRES] = "expires",
    [KEY_LIMIT_MAX_OUTPUT_TOKENS] = "max_output_tokens",
    [KEY_LIMIT_MODELS] = "models",
    [KEY_LIMIT_PIN] = "pin",
    [KEY_LIMIT_REQUIRE] = "require",
    [KEY_LIMIT_REQUIRE_TARGETS] = "require_targets",
    [KEY_LIMIT_TOOLS] = "tools",
    [KEY_LIMIT_USER] = "user"};

const char *key_limits_name(enum key_limit field)
{
    return key_limits_names[field];
}

/* --- as JSON --- */

struct key_limits key_limits_read(struct slice text, struct arena *a)
{
    struct key_limits l;
    yyjson_doc *doc = NULL;
    struct buf b;

    (void)json_parse_raw_numbers(text, &doc, NULL);
    l.is_team_made = yyjson_is_true(yyjson_obj_get(yyjson_doc_get_root(doc), "team_made"));
    l.has_end_users = yyjson_is_true(yyjson_obj_get(yyjson_doc_get_root(doc), "end_users"));
    buf_init(&b, SPEC_BYTES_MAX);
    for (size_t i = 0; i < KEY_LIMIT_N_; i++) {
        yyjson_val *v = yyjson_obj_get(yyjson_doc_get_root(doc), key_limits_names[i]);
        struct jsonw w;
        l.of[i] = SLICE("");
        if (v != NULL && !yyjson_is_null(v) && spec_shallow(v, 1)) {
            buf_clear(&b);
            jsonw_init(&w, &b);
            spec_write(&w, v);
            l.of[i] = arena_slice(a, buf_slice(&b));
        }
    }
    buf_deinit(&b);
    yyjson_doc_free(doc);
    return l;
}

static struct slice key_limits_write(const struct key_limits *l, bool as_spec, struct arena *a)
{
    struct slice text;
    struct jsonw w;
    struct buf b;

    buf_init(&b, 2 * SPEC_BYTES_MAX);
    jsonw_init_obj(&w, &b);
    for (size_t i = 0; i < KEY_LIMIT_N_; i++) {
        if (l->of[i].n > 0) {
            jsonw_kraw(&w, key_limits_names[i], l->of[i]);
        }
    }
    if (as_spec) {
        jsonw_kstr(&w, "mac", KEY_LIMITS_ANY_MAC);
        jsonw_kbool(&w, "end_users", l->of[KEY_LIMIT_USER].n > 0); /* An owner is any text. */
    } else if (l->is_team_made) {
        jsonw_kbool(&w, "team_made", true);
    }
    jsonw_obj_end(&w);
    text = arena_slice(a, buf_slice(&b));
    buf_deinit(&b);
    return text;
}

struct slice key_limits_text(const struct key_limits *l, struct arena *a)
{
    return key_limits_write(l, false, a);
}

const char *key_limits_show(const struct key_limits *l, enum key_limit field, struct arena *a)
{
    const struct slice value = l->of[field];
    const size_t n = utf8_cut(value, KEY_LIMITS_SHOWN_BYTES).n;

    return arena_printf(a, "%.*s%s", (int)n, value.p, n < value.n ? "..." : "");
}

struct spec_key key_limits_parse(const struct key_limits *l, struct arena *a)
{
    struct spec s;

    if (spec_parse(KIND_KEY, SLICE("key"), key_limits_write(l, true, a), a, &s, NULL) != 0) {
        return (struct spec_key){.disabled = true};
    }
    return s.key;
}

/* --- comparing --- */

/* Whether @outer matches every name that @inner does. A "?" cannot stand for a "*". */
static bool key_limits_covers(struct slice outer, struct slice inner)
{
    const bool is_unsure = slice_find(outer, '?') < outer.n && slice_find(inner, '*') < inner.n;

    return is_unsure ? slice_eq(outer, inner) : slice_glob(outer, inner);
}

/* A pattern without "__" names servers, and covers all their tools. */
static bool key_limits_covers_tool(struct slice outer, struct slice inner)
{
    if (mcp_is_exclusion(inner) || mcp_is_exclusion(outer)) {
        return mcp_is_exclusion(inner);
    }
    if (slice_search(outer, SLICE("__")) == outer.n) {
        inner.n = slice_search(inner, SLICE("__"));
    }
    return key_limits_covers(outer, inner);
}

/* Whether each of @inner is covered by one of @outer. */
static bool key_limits_all(const struct slice *inner, size_t n_inner, const struct slice *outer,
                           size_t n_outer, bool (*covers)(struct slice outer, struct slice inner))
{
    bool found = true;

    for (size_t i = 0; i < n_inner && found; i++) {
        found = false;
        for (size_t o = 0; o < n_outer && !found; o++) {
            found = covers(outer[o], inner[i]);
        }
    }
    return found;
}

static bool key_limits_tools_within(const struct spec_patterns *key,
                                    const struct spec_patterns *bound)
{
    for (size_t i = 0; i < bound->n && key->n > 0; i++) {
        if (mcp_is_exclusion(bound->of[i]) &&
            !key_limits_all(&bound->of[i], 1, key->of, key->n, slice_eq)) {
            return false;
        }
    }
    return !bound->given || (key->given && key_limits_all(key->of, key->n, bound->of, bound->n,
                                                          key_limits_covers_tool));
}

static bool key_limits_ips_within(const struct ip_ranges *key, const struct ip_ranges *bound)
{
    bool found = true;

    for (size_t i = 0; i < key->n && found; i++) {
        found = false;
        for (size_t b = 0; b < bound->n && !found; b++) {
            found = bound->v[b].bits <= key->v[i].bits &&
                    ip_ranges_contain(&(struct ip_ranges){&bound->v[b], 1}, &key->v[i].first);
        }
    }
    return found;
}

/* 0 stands for no limit. */
static bool key_limits_at_most(int64_t value, int64_t bound)
{
    return bound == 0 || (value != 0 && value <= bound);
}

static bool key_limits_keeps(struct slice value, struct slice bound)
{
    return bound.n == 0 || slice_eq(value, bound);
}

bool key_limits_within(const struct spec_key *key, const struct spec_key *bound,
                       enum key_limit field)
{
    switch (field) {
    case KEY_LIMIT_ALLOWED_IPS:
        return !spec_key_limits_ips(bound) ||
               (spec_key_limits_ips(key) &&
                key_limits_ips_within(&key->allowed_ips, &bound->allowed_ips));
    case KEY_LIMIT_DELEGATE_DEPTH:
        return key->delegate_depth <= bound->delegate_depth;
    case KEY_LIMIT_DISABLED:
        return key->disabled || !bound->disabled;
    case KEY_LIMIT_EXPIRES:
        return key_limits_at_most(key->expires_ms, bound->expires_ms);
    case KEY_LIMIT_MAX_OUTPUT_TOKENS:
        return key_limits_at_most(key->max_output_tokens, bound->max_output_tokens);
    case KEY_LIMIT_MODELS:
        return !spec_key_limits_models(bound) ||
               (spec_key_limits_models(key) &&
                key_limits_all(key->models, key->n_models, bound->models, bound->n_models,
                               key_limits_covers));
    case KEY_LIMIT_PIN:
        return key_limits_keeps(key->pin_user, bound->pin_user) &&
               key_limits_keeps(key->pin_session, bound->pin_session) &&
               spec_key_pins_tags(key, bound->pin_tags, bound->n_pin_tags);
    case KEY_LIMIT_REQUIRE:
        return (key->require_user || !bound->require_user) &&
               (key->require_session || !bound->require_session) &&
               key_limits_all(bound->require_tags, bound->n_require_tags, key->require_tags,
                              key->n_require_tags, slice_eq);
    case KEY_LIMIT_REQUIRE_TARGETS:
        return key_limits_all(bound->require.of, bound->require.n, key->require.of, key->require.n,
                              slice_eq);
    case KEY_LIMIT_TOOLS:
        return key_limits_tools_within(&key->tools, &bound->tools);
    case KEY_LIMIT_USER:
        return key_limits_keeps(key->owner, bound->owner);
    case KEY_LIMIT_N_:
        break;
    }
    return false;
}
