/* Creates, changes and deletes keys, for the routes of both gateways. A new key's name encodes its
 * hash, so that its records still tell the hash after its deletion. */
#include "base/clock.h"
#include "base/crypto.h"
#include "node/admin/api/adapter/tenants.h"

#define KEYS_NAME_PREFIX   "key_"
#define KEYS_SECRET_CHARS  32
#define KEYS_OWN_CHARS_MIN 16 /* Readers see the hash, and could guess a short key. */

static struct slice keys_hex(struct call *c, const void *hash)
{
    char *hex = arena_alloc(&c->arena, 2 * SHA256_BYTES + 1);

    hex_encode(hash, SHA256_BYTES, hex);
    return slice_str(hex);
}

struct slice adapter_hash_in_name(struct call *c, struct slice name)
{
    const size_t n = strlen(KEYS_NAME_PREFIX);
    struct slice hex = SLICE("");
    struct buf hash;

    buf_init(&hash, NAME_BYTES_MAX);
    if (slice_starts(name, SLICE(KEYS_NAME_PREFIX)) &&
        base64url_decode(slice_of(name.p + n, name.n - n), &hash) == 0 && hash.n == SHA256_BYTES) {
        hex = keys_hex(c, hash.p);
    }
    buf_deinit(&hash);
    return hex;
}

bool adapter_next_key(struct call *c, const char *annotation, struct slice value,
                      struct adapter_object *at)
{
    while (value.n > 0 && adapter_next(c, KIND_KEY, annotation, value, at)) {
        if (!yyjson_is_true(litellm_at(at->spec, "revoked"))) {
            return true;
        }
    }
    return false;
}

static struct adapter_object keys_of_hash(struct call *c, const uint8_t hash[SHA256_BYTES])
{
    struct adapter_object key;
    struct buf name;

    buf_init(&name, NAME_BYTES_MAX);
    buf_add_str(&name, KEYS_NAME_PREFIX);
    base64url_encode(slice_of((const char *)hash, SHA256_BYTES), &name);
    (void)adapter_get(c, KIND_KEY, buf_slice(&name), &key);
    key.id = keys_hex(c, hash);
    buf_deinit(&name);
    return key;
}

bool adapter_find_key(struct call *c, struct slice text, struct adapter_object *ret)
{
    uint8_t hash[SHA256_BYTES], mac[SHA256_BYTES];
    struct adapter_object annotated;
    struct slice imported;

    if (text.n != 2 * sizeof hash || hex_decode(text, hash, sizeof hash) != 0) {
        crypto_sha256(text, hash);
    }
    *ret = keys_of_hash(c, hash);
    imported = c->listing == NULL ? plan_key_of_hash(c, hash, mac) : SLICE("");
    if (imported.n > 0 && !slice_eq(imported, ret->name)) {
        (void)adapter_get(c, KIND_KEY, imported, ret);
        ret->id = ret->id.n > 0 ? ret->id : keys_hex(c, hash);
    } else if (ret->spec == NULL && adapter_find(c, KIND_KEY, ret->id, &annotated)) {
        *ret = annotated;
    }
    return ret->spec != NULL && subtree_shows(c, KIND_KEY, ret->name) &&
           !yyjson_is_true(litellm_at(ret->spec, "revoked"));
}

/* Iterates over the budgets and then the limits that match @key. Start with a zeroed @at. */
static bool keys_next_rule(struct call *c, struct slice key, struct adapter_object *at)
{
    if (at->name.n == 0) {
        *at = (struct adapter_object){.kind = KIND_BUDGET, .name = SLICE("")};
    }
    for (;;) {
        if (!plan_affords(c, at->name.n) ||
            !fsm_referrer_next(listing_fsm(c), KIND_KEY, key, at->kind, &at->name)) {
            if (at->kind == KIND_LIMIT) {
                return false;
            }
            *at = (struct adapter_object){.kind = KIND_LIMIT, .name = SLICE("")};
        } else if (!spec_is_child(at->name)) {
            return adapter_get(c, at->kind, at->name, at);
        }
    }
}

/* A team that was not made through this API is known by its name. */
static void keys_put_team(struct call *c, const struct adapter_object *key, struct slice id)
{
    struct adapter_object team;

    if (id.n == 0) {
        team.name = adapter_default_team(c);
    } else if (!adapter_find(c, KIND_TEAM, id, &team) &&
               !(subtree_shows(c, KIND_TEAM, id) && adapter_get(c, KIND_TEAM, id, &team) &&
                 team.id.n == 0)) {
        adapter_fail(c, 404, "Team not found, passed team_id=%.*s.", SLICE_FMT(id));
    }
    adapter_put(c, KIND_KEY, key->name, jsonw_single(&c->arena, "team", team.name));
    adapter_set_text(c, key, ANNOTATIONS, LITELLM_TEAM, id);
    for (struct adapter_object rule = {0}; keys_next_rule(c, key->name, &rule);) {
        if (litellm_at(rule.spec, "match.team") != NULL) {
            adapter_set_text(c, &rule, "match", "team", team.name);
        }
    }
}

static void keys_put_expiry(struct call *c, const struct adapter_object *key, struct slice duration)
{
    uint64_t n;

    if (!litellm_duration_ms(duration, &n)) {
        adapter_fail(c, 400,
                     "duration: expected null, or a duration such as 30s, 12h, 30d or 1mo.");
    } else if (n == UINT64_MAX) {
        adapter_set(c, key, "expires", NULL);
    } else {
        adapter_put(c, KIND_KEY, key->name,
                    jsonw_single(&c->arena, "expires",
                                 adapter_time(c, clock_expiry_ms(clock_system()) + (int64_t)n)));
    }
}

/* Sets @ret to what the field @name will be, and returns whether that is new. */
static bool keys_changes(const struct adapter_object *key, const char *annotation,
                         yyjson_val *field, struct slice *ret)
{
    *ret = field != NULL ? field_text(field) : adapter_note(key, annotation);
    return key->spec == NULL || !slice_eq(*ret, adapter_note(key, annotation));
}

void adapter_update_key(struct call *c, const struct adapter_object *key, yyjson_val *fields)
{
    struct adapter_owner owner = {.id = ADAPTER_FORMAT(c, "key/%.*s", SLICE_FMT(key->id)),
                                  .team = c->within,
                                  .key = key->name};
    struct slice team, user;
    const bool moves = keys_changes(key, LITELLM_TEAM, litellm_at(fields, "team_id"), &team);

    if (key->spec != NULL) {
        defaults_check_key(c, key, fields);
    }
    adapter_put_object(c, key, fields);
    team = team.n == 0 && c->within.n > 0 ? adapter_id_of(c, KIND_TEAM, c->within) : team;
    if (moves) {
        keys_put_team(c, key, team);
    }
    if (keys_changes(key, LITELLM_USER, litellm_at(fields, "user_id"), &user) || moves) {
        pins_put_key(c, key, team, user);
    }
    allowed_put_key(c, key, litellm_at(fields, "models"), team, user);
    c->within = SLICE(""); /* An alias is unique in the whole cluster. */
    if (keys_changes(key, LITELLM_ALIAS, litellm_at(fields, "key_alias"), &owner.alias) &&
        adapter_next_key(c, LITELLM_ALIAS, owner.alias, &(struct adapter_object){0})) {
        adapter_fail(c, 400,
                     "Key with alias '%.*s' already exists. Unique key aliases across all keys are "
                     "required.",
                     SLICE_FMT(owner.alias));
    }
    c->within = owner.team;
    if (litellm_text(fields, "duration").n == 0 && litellm_text(fields, "expires").n > 0) {
        adapter_set(c, key, "expires", litellm_at(fields, "expires"));
    } else if (litellm_at(fields, "duration") != NULL) {
        keys_put_expiry(c, key, litellm_text(fields, "duration"));
    }
    (void)adapter_put_caps(c, &owner, fields);
}

static void keys_make_secret(struct call *c, const char *prefix, struct slice own)
{
    ASSERT(strlen(prefix) + KEYS_SECRET_CHARS < sizeof c->key_text);
    memset(c->key_text, 0, sizeof c->key_text);
    base62_random(stpcpy(c->key_text, prefix), KEYS_SECRET_CHARS);
    if (own.n > 0 && c->within.n > 0) {
        adapter_fail(c, 403, "key: " KEY_HASH_BY_ADMIN ".");
    } else if (own.n >= KEYS_OWN_CHARS_MIN && own.n < sizeof c->key_text && header_value_ok(own) &&
               slice_starts(own, SLICE("sk-"))) {
        (void)slice_copy_str(own, c->key_text, sizeof c->key_text);
    } else if (own.n > 0) {
        adapter_fail(c, 400, "key: it must start with 'sk-', and have %d to %zu characters.",
                     KEYS_OWN_CHARS_MIN, sizeof c->key_text - 1);
    }
}

void adapter_new_key(struct call *c, const char *prefix, yyjson_val *fields)
{
    uint8_t hash[SHA256_BYTES];
    struct adapter_object key, master;

    keys_make_secret(c, prefix, litellm_text(fields, "key"));
    crypto_sha256(slice_str(c->key_text), hash);
    key = keys_of_hash(c, hash);
    if (key.spec != NULL) {
        adapter_fail(c, 400, "key: this key already exists.");
    }
    c->adapter->new_key = key.id;
    adapter_put(c, KIND_KEY, key.name,
                ADAPTER_FORMAT(c, "{\"hash\":\"%s\",\"client\":\"litellm\"}", key.id.p));
    adapter_set_text(c, &key, ANNOTATIONS, LITELLM_KEY_NAME,
                     ADAPTER_FORMAT(c, "sk-...%s", strchr(c->key_text, 0) - 4));
    /* The imported master key has what LiteLLM's configuration demands of all keys. */
    if (strcmp(prefix, "sk-") == 0 && adapter_get(c, KIND_KEY, SLICE("master"), &master) &&
        slice_starts(master.id, SLICE("master/"))) {
        adapter_set(c, &key, "require", litellm_at(master.spec, "require"));
        adapter_set(c, &key, "user_header", litellm_at(master.spec, "user_header"));
    }
    adapter_update_key(c, &key, fields);
}

void adapter_delete_key(struct call *c, const struct adapter_object *key)
{
    bool stays = adapter_hash_in_name(c, key->name).n == 0 || adapter_note(key, LITELLM_USER).n > 0;

    for (struct adapter_object rule = {0}; keys_next_rule(c, key->name, &rule);) {
        stays = !adapter_delete_if_allowed(c, rule.kind, rule.name) || stays;
    }
    for (enum kind k = 0; k < KIND_N_ && !stays; k++) {
        stays = k != KIND_BUDGET && k != KIND_LIMIT &&
                fsm_referrer_next(listing_fsm(c), KIND_KEY, key->name, k, &(struct slice){"", 0});
    }
    if (stays || !adapter_delete_if_allowed(c, KIND_KEY, key->name)) {
        adapter_put(c, KIND_KEY, key->name, SLICE("{\"revoked\":true}"));
    }
}

void adapter_write_key(struct call *c, struct jsonw *w, const struct adapter_object *key)
{
    const struct slice abbreviation = adapter_note(key, LITELLM_KEY_NAME);

    adapter_write_object(c, w, key);
    jsonw_kslice(w, "key_name", abbreviation.n > 0 ? abbreviation : key->name);
    adapter_write_text(w, "expires", litellm_text(key->spec, "expires"));
    adapter_write_caps(c, w, ADAPTER_FORMAT(c, "key/%.*s", SLICE_FMT(key->id)));
}
