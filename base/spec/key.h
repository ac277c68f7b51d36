#ifndef BASE_SPEC_KEY_H_
#define BASE_SPEC_KEY_H_

#include "base/ip/ip.h"
#include "base/levels.h"
#include "base/limits.h"
#include "base/spec/admin_set.h"
#include "base/spec/annotations.h"
#include "base/spec/labels.h"
#include "base/spec/mcp/mcp_grant.h"
#include "base/spec/pairs.h"

#define KEY_DEPTH_MAX 8 /* Levels of child keys below a key. */

#define SPEC_PERSONAL_TIE_CHARS 16
/* A personal key has no permissions of its own. It authenticates a person as another key. */
struct spec_personal {
    struct slice key; /* "" if this is not a personal key. */
    struct slice user, group, tie, label;
};

#define KEY_SECRETS_MAX        64
#define KEY_IMPORTED_MAC_ZEROS 4
/* The deadline of a secret that no rotation has replaced: the start of the year 9999. Setting the
 * cluster's time back may lower it a little. */
#define KEY_SECRET_LISTED_MS INT64_C(253370764800000)

struct spec_key_secret {
    uint8_t mac[32];
    int64_t until_ms;
};

/* Name is the public id. Only the admin API writes its secrets: "mac" has the current one in 64 hex
 * digits, "old_mac" and "old_until" the next, and the list "older" the rest. */
struct spec_key {
    struct slice team;
    /* `user` is read into one of these. The first is also the user of every request. With
     * `end_users` it is the second, which earlier portals' keys have only as an annotation. */
    struct slice user, owner;
    struct slice oidc_group; /* JWTs that name it stand for this key; "" none. */
    struct slice *models;    /* Globs. */
    size_t n_models;
    struct spec_patterns tools;
    struct ip_ranges allowed_ips;
    bool allows_no_model, allows_no_ip; /* That list is empty, rather than absent. */
    int64_t expires_ms;                 /* Unix; 0 never. */
    bool disabled, see_amounts, revoked, has_end_users;
    bool can_read, can_prompts; /* Of its team: records and prompts, changing prompts. */
    bool can_delete, can_delegate;
    int64_t delegate_depth;             /* Levels of child keys that it may have. */
    int64_t max_output_tokens;          /* 0: none */
    struct slice pin_user, pin_session; /* Instead of what the headers say; "" none. */
    struct spec_kv *pin_tags;
    size_t n_pin_tags;
    bool require_user, require_session; /* A request without is refused. */
    struct slice *require_tags;
    size_t n_require_tags;
    struct spec_labels require; /* Of all who answer it, beside what its team requires. */
    enum { SPEC_BYOK_REFUSE, SPEC_BYOK_ALLOW } byok;
    enum { SPEC_CLIENT_AUTO, SPEC_CLIENT_LITELLM } client;
    struct slice user_header;
    struct spec_annotations annotations;
    struct spec_personal personal;
    uint8_t mac[32]; /* HMAC-SHA256(pepper, secret part). Never shown by the API. */
    struct spec_key_secret old, *older; /* Read them with spec_key_secret_at(). */
    size_t n_older;
};

/* Reads the secret number @i, of which 0 is the current one. Returns false after the last. */
static inline bool spec_key_secret_at(const struct spec_key *k, size_t i,
                                      struct spec_key_secret *ret)
{
    if (i == 0) {
        memcpy(ret->mac, k->mac, sizeof ret->mac);
        ret->until_ms = KEY_SECRET_LISTED_MS;
    } else if (k->old.until_ms != 0 && i - 1 <= k->n_older) {
        *ret = i == 1 ? k->old : k->older[i - 2];
    } else {
        return false;
    }
    return true;
}

static inline bool spec_secret_is_replaced(const struct spec_key_secret *s)
{
    return s->until_ms < KEY_SECRET_LISTED_MS / 2;
}

/* It does not take constant time, so it is not for authentication. */
static inline bool spec_key_has_mac(const struct spec_key *k, const uint8_t mac[32])
{
    struct spec_key_secret s;
    bool has = false;

    for (size_t i = 0; !has && spec_key_secret_at(k, i, &s); i++) {
        has = memcmp(s.mac, mac, sizeof s.mac) == 0;
    }
    return has;
}

/* The MAC of a secret that was imported by its hash begins with zeros. */
static inline bool spec_mac_is_imported(const uint8_t mac[32])
{
    static const uint8_t zeros[32];

    return memcmp(mac, zeros, KEY_IMPORTED_MAC_ZEROS) == 0 && memcmp(mac, zeros, sizeof zeros) != 0;
}

static inline bool spec_key_limits_models(const struct spec_key *k)
{
    return k->n_models > 0 || k->allows_no_model;
}

static inline bool spec_key_limits_ips(const struct spec_key *k)
{
    return k->allowed_ips.n > 0 || k->allows_no_ip;
}

static inline bool spec_is_owner_id(struct slice id)
{
    return id.n > 0 && id.n <= NAME_BYTES_MAX && slice_find(id, 0) == id.n;
}

/* Returns the person to whom @k belongs, or "". A key may also pin another user than its owner. */
static inline struct slice spec_key_owner(const struct spec_key *k)
{
    return k->user.n > 0            ? k->user
           : k->owner.n > 0         ? k->owner
           : k->personal.user.n > 0 ? k->personal.user
                                    : k->pin_user;
}

static inline bool spec_key_pins_tags(const struct spec_key *k, const struct spec_kv *tags,
                                      size_t n)
{
    bool found = true;

    for (size_t i = 0; i < n && found; i++) {
        found = false;
        for (size_t p = 0; p < k->n_pin_tags && !found; p++) {
            found = slice_eq(k->pin_tags[p].key, tags[i].key) &&
                    slice_eq(k->pin_tags[p].value, tags[i].value);
        }
    }
    return found;
}

#ifdef SPEC_TABLES
#define KEY_GLOBS_MAX 256

/* Another gateway's id may be any text, and needs no resource. */
static void key_read_user(struct field_reader *r, const struct field_at *at, const struct field *f,
                          yyjson_val *v, void *to)
{
    static const struct field id = {"", FIELD_TEXT, FIELD_FILLED, .max = NAME_BYTES_MAX};
    struct spec_key *k = to;

    field_value(r, at, k->has_end_users ? &id : f, v, k->has_end_users ? &k->owner : &k->user);
}

static void key_check_owner(struct field_reader *r, const struct field_at *at, struct spec_key *k)
{
    const struct slice noted = annotations_get(&k->annotations, ANNOTATION_USER);

    if (k->has_end_users && (k->owner.n == 0 || k->oidc_group.n > 0)) {
        field_fail(r, &(struct field_at){at, "end_users", 0},
                   "it is only for a key with a user and without oidc_group; remove it");
    } else if (k->user.n + k->owner.n + k->oidc_group.n == 0 && spec_is_owner_id(noted)) {
        k->owner = noted;
    }
}

static void key_read_models(struct field_reader *r, const struct field_at *at,
                            const struct field *f, yyjson_val *v, void *to)
{
    struct spec_key *k = to;
    yyjson_val *glob;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > KEY_GLOBS_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    k->models = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof *k->models);
    yyjson_arr_foreach(v, i, n, glob)
    {
        struct field_at here = {at, NULL, i};
        field_value(r, &here, f->item, glob, &k->models[k->n_models++]);
    }
}

static void key_read_pin_tags(struct field_reader *r, const struct field_at *at,
                              const struct field *f, yyjson_val *v, void *to)
{
    struct spec_key *k = to;

    (void)f;
    pairs_tags(r, at, v, &k->pin_tags, &k->n_pin_tags);
}

static void key_read_require(struct field_reader *r, const struct field_at *at,
                             const struct field *f, yyjson_val *v, void *to)
{
    struct spec_key *k = to;
    yyjson_val *word;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > TAGS_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    k->require_tags = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof(struct slice));
    yyjson_arr_foreach(v, i, n, word)
    {
        struct slice text = json_slice(word);
        if (slice_eq(text, SLICE("user"))) {
            k->require_user = true;
        } else if (slice_eq(text, SLICE("session"))) {
            k->require_session = true;
        } else if (slice_starts(text, SLICE("tag.")) && text.n > 4 &&
                   text.n <= 4 + NAME_BYTES_MAX) {
            k->require_tags[k->n_require_tags++] =
                arena_slice(r->arena, slice_of(text.p + 4, text.n - 4));
        } else {
            field_fail(r, at, "expected one or more of user, session, tag.<k>");
            return;
        }
    }
}

static void key_read_can(struct field_reader *r, const struct field_at *at, const struct field *f,
                         yyjson_val *v, void *to)
{
    struct spec_key *k = to;
    yyjson_val *word;
    size_t i, n;

    if (!yyjson_is_arr(v)) {
        field_refuse(r, at, f, v);
        return;
    }
    yyjson_arr_foreach(v, i, n, word)
    {
        const struct slice right = json_slice(word);
        const bool prompts = slice_eq(right, SLICE("prompts"));
        const bool deletes = slice_eq(right, SLICE("delete"));
        if (slice_eq(right, SLICE("delegate"))) {
            k->can_delegate = true;
            continue;
        }
        if (!prompts && !deletes && !slice_eq(right, SLICE("read"))) {
            field_fail(r, at, "expected one or more of read, prompts, delete, delegate");
            return;
        }
        k->can_read = true;
        k->can_prompts = k->can_prompts || prompts;
        k->can_delete = k->can_delete || deletes;
    }
}

/* node/admin/api/declare.c has taken it out of what is stored. */
static void key_read_hash(struct field_reader *r, const struct field_at *at, const struct field *f,
                          yyjson_val *v, void *to)
{
    (void)f;
    (void)v;
    (void)to;
    field_fail(r, at, "is accepted only when a key is applied, and is never stored");
}

static void key_read_older(struct field_reader *r, const struct field_at *at, const struct field *f,
                           yyjson_val *v, void *to)
{
    struct spec_key *k = to;
    yyjson_val *one;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > KEY_SECRETS_MAX - 2) {
        field_refuse(r, at, f, v);
        return;
    }
    k->older = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof *k->older);
    yyjson_arr_foreach(v, i, n, one)
    {
        field_read(r, &(struct field_at){at, NULL, i}, f->item->table, one,
                   &k->older[k->n_older++]);
    }
}

/* Every other field would be without effect, because that of personal.key applies. */
static void key_check_personal(struct field_reader *r, const struct field_at *at, yyjson_val *obj)
{
    static const char *const own[] = {"personal", "team",    "expires",   "disabled", "revoked",
                                      "mac",      "old_mac", "old_until", "older"};
    yyjson_val *name, *value;
    size_t i, n;

    yyjson_obj_foreach(obj, i, n, name, value)
    {
        bool is_own = false;
        for (size_t k = 0; k < sizeof own / sizeof *own; k++) {
            is_own = is_own || yyjson_equals_str(name, own[k]);
        }
        if (!is_own && !yyjson_is_null(value)) {
            field_fail(r, &(struct field_at){at, yyjson_get_str(name), 0},
                       "a personal key takes this from personal.key; set it there");
        }
    }
}

static void key_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj, void *to)
{
    struct field_at pin = {at, "pin", 0}, user = {&pin, "user", 0};
    static const uint8_t none[32];
    struct spec_key *k = to;

    k->allows_no_model = k->n_models == 0 && yyjson_is_arr(yyjson_obj_get(obj, "models"));
    k->allows_no_ip = k->allowed_ips.n == 0 && yyjson_is_arr(yyjson_obj_get(obj, "allowed_ips"));
    key_check_owner(r, at, k);
    if (k->personal.key.n > 0) {
        key_check_personal(r, at, obj);
    }
    if (k->user.n > 0 && k->pin_user.n > 0) {
        field_fail(r, &user, "the key already has a user; remove user or pin.user");
    }
    if (k->user_header.n > 0 &&
        (k->client != SPEC_CLIENT_LITELLM || pairs_is_credential(k->user_header))) {
        field_fail(r, &(struct field_at){at, "user_header", 0},
                   "it needs client: litellm, and a header that cannot hold a credential");
    }
    if (k->oidc_group.n > 0 && k->user.n + k->pin_user.n > 0) {
        field_fail(r, at,
                   "with oidc_group the user comes from the token; remove user and pin.user");
    }
    if (memcmp(k->mac, none, sizeof none) == 0) {
        field_fail(r, at,
                   "create new keys with `quoratectl key create`, which generates the secret");
    }
}

static const struct field key_glob = {
    "", FIELD_TEXT, FIELD_FILLED, 0, 2 * NAME_BYTES_MAX, .values = "patterns such as \"openai/*\""};
static const struct field key_right = {"", FIELD_TEXT,
                                       .values = "read, prompts, delete or delegate"};
static const struct field key_word = {"", FIELD_TEXT, .values = "user, session or tag.<k>"};
static const struct field key_hash = {"", FIELD_TEXT, .values = "64 hexadecimal digits"};

static const struct field key_secret_rows[] = {
    {"mac", FIELD_HEX, FIELD_HIDDEN, FIELD_AT(spec_key_secret, mac)},
    {"until", FIELD_TIME, FIELD_HIDDEN, FIELD_AT(spec_key_secret, until_ms)},
};
static const struct field_table key_secret_table = {FIELD_ROWS(key_secret_rows)};
static const struct field key_older = {"", FIELD_OBJECT, .table = &key_secret_table};

static const struct field key_pin_rows[] = {
    {"user", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_key, pin_user), NAME_BYTES_MAX,
     .doc = "The user of every request. It overrides x-quorate-user."},
    {"session", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_key, pin_session), NAME_BYTES_MAX,
     .doc = "The session of every request. It overrides x-quorate-session."},
    {"tag.<k>", FIELD_TAGS, .read = key_read_pin_tags, .values = "a text",
     .doc = "The value of tag <k> for every request. It overrides x-quorate-metadata."},
};
static const struct field_table key_pin_table = {
    .doc = "Fixes the user, session or tags of this key's requests, overriding their headers.",
    FIELD_ROWS(key_pin_rows)};

/* personal.key is not a reference, so that nobody's personal key can block its deletion. */
static const struct field key_personal_rows[] = {
    {"key", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(spec_personal, key), NAME_BYTES_MAX,
     .doc = "The key whose models, budgets, limits and permissions apply."},
    {"user", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(spec_personal, user),
     NAME_BYTES_MAX, .doc = "The person who owns this key, and the user of all its requests."},
    {"group", FIELD_TEXT, FIELD_AT(spec_personal, group), 256,
     .doc = "The oidc_group through which the person had access. If that of personal.key changes, "
            "this key stops working."},
    {"tie", FIELD_TEXT, FIELD_REQUIRED, FIELD_AT(spec_personal, tie), SPEC_PERSONAL_TIE_CHARS,
     .doc = "Identifies the secret that personal.key had. This key stops working when that does."},
    {"label", FIELD_TEXT, FIELD_AT(spec_personal, label), NAME_BYTES_MAX,
     .doc = "The owner's description of the key."},
};
static const struct field_table key_personal_table = {
    .doc = "Marks a key that its owner created through self-service.",
    FIELD_ROWS(key_personal_rows)};

static const struct field key_rows[] = {
    {"team", FIELD_NAME, FIELD_AT(spec_key, team), .of = KIND_TEAM,
     .doc = "The team that owns the key and is charged for its requests."},
    {"end_users", FIELD_BOOL, FIELD_AT(spec_key, has_end_users), .otherwise = "false",
     .doc = "Lets requests name their end users although the key has a user. That user may then be "
            "any text, such as a portal's id, and needs no resource."},
    {"user", FIELD_NAME, FIELD_AT(spec_key, user), .of = KIND_USER, .read = key_read_user,
     .doc = "The user who owns the key."},
    {"hash", FIELD_TEXT, .read = key_read_hash, .values = "64 hexadecimal digits",
     .doc = "Imports a key from another gateway by its SHA-256, so that clients can keep using it. "
            "The hash is never shown again."},
    {"hashes", FIELD_LIST, .read = key_read_hash, .item = &key_hash,
     .values = "a list of at most 64 hashes",
     .doc = "Like hash, but for several secrets. To rotate the key, add the new hash at the front, "
            "and remove the old one once clients have switched."},
    {"oidc_group", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_key, oidc_group), 256,
     .doc = "Members of this group may authenticate with a JWT from the nodes' oidc.issuer instead "
            "of the key's secret."},
    {"models", FIELD_LIST, .read = key_read_models, .item = &key_glob,
     .values = "a list of at most 256 patterns",
     .doc = "The allowlist of models and routes, as names or patterns such as openai/*. By default "
            "all are allowed, and an empty list allows none."},
    MCP_GRANT_ROW(spec_key, "The MCP servers and tools that the key may use, within those of its "
                            "team. By default it has its team's, or none if it has no team."),
    FIELD_RANGES_ROW("allowed_ips", spec_key, allowed_ips,
                     .doc = "The allowlist of client addresses, as IP addresses or CIDR ranges. By "
                            "default all are allowed, and an empty list allows none."),
    {"expires", FIELD_TIME, FIELD_AT(spec_key, expires_ms),
     .doc = "The time at which the key expires. By default it never does."},
    {"disabled", FIELD_BOOL, FIELD_KEPT, FIELD_AT(spec_key, disabled), .otherwise = "false",
     .doc = "Rejects the key's requests until this is set to false again. A file that omits it "
            "leaves it as it is."},
    {"see_amounts", FIELD_BOOL, FIELD_AT(spec_key, see_amounts), .otherwise = "false",
     .doc = "Shows the amounts of shared budgets, too, in this key's budget errors and quota "
            "reports."},
    {"can", FIELD_LIST, .read = key_read_can, .item = &key_right,
     .values = "a list of read, prompts, delete, delegate",
     .doc = "Permissions beyond calling models: read allows reading the team's records, "
            "prompts also allows changing prompts and datasets, delete allows reading and "
            "deleting the team's traces and scores, and delegate allows creating child keys."},
    {"delegate_depth", FIELD_COUNT, FIELD_FILLED, FIELD_AT(spec_key, delegate_depth), KEY_DEPTH_MAX,
     .otherwise = "4",
     .doc = "The number of levels of child keys that may be created below this key."},
    {"revoked", FIELD_BOOL, FIELD_AT(spec_key, revoked), .otherwise = "false",
     .doc = "Rejects the key permanently. Revocation cannot be undone."},
    {"max_output_tokens", FIELD_COUNT, FIELD_AT(spec_key, max_output_tokens), INT32_MAX,
     .doc = "The maximum number of output tokens that a request may ask for."},
    {"pin", FIELD_OBJECT, .table = &key_pin_table,
     .doc = "Fixes the user, session or tags of this key's requests, overriding their headers."},
    {"require", FIELD_LIST, .read = key_read_require, .item = &key_word,
     .values = "a list of at most 32 of user, session, tag.<k>",
     .doc = "The attributes that every request must have, from a header or from pin."},
    LABELS_WANTED_ROW(spec_key),
    {"byok", FIELD_WORD, FIELD_AT(spec_key, byok), .values = "refuse allow", .otherwise = "refuse",
     .doc = "Bring your own key: allow lets a client send its own provider credential and be "
            "billed by that provider."},
    {"client", FIELD_WORD, FIELD_AT(spec_key, client), .values = "auto litellm",
     .otherwise = "auto",
     .doc = "The gateway for which the key's clients were written. With litellm, its headers and "
            "fields work on every path. With auto, each request's path and headers decide."},
    {"user_header", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_key, user_header), NAME_BYTES_MAX,
     .doc = "With client litellm: a further header that names the user, such as "
            "X-OpenWebUI-User-Email. x-quorate-user and x-litellm-end-user-id take precedence."},
    {"personal", FIELD_OBJECT, FIELD_AT(spec_key, personal), .table = &key_personal_table,
     .doc = "Marks a key that its owner created through self-service."},
    {"mac", FIELD_HEX, FIELD_HIDDEN, FIELD_AT(spec_key, mac)},
    {"old_mac", FIELD_HEX, FIELD_HIDDEN, FIELD_AT(spec_key, old.mac)},
    {"old_until", FIELD_TIME, FIELD_HIDDEN, FIELD_AT(spec_key, old.until_ms)},
    {"older", FIELD_LIST, FIELD_HIDDEN, .read = key_read_older, .item = &key_older,
     .values = "a list of secrets"},
    FIELD_INSTEAD("priority", "give the key a share in the provider's `shares` instead"),
    FIELD_INSTEAD("org", "set org on the key's team instead"),
    ADMIN_SET_ROW,
    ANNOTATIONS_ROW(FIELD_AT(spec_key, annotations)),
    MANAGED_BY_ROW,
};
static const struct field_table key_table = {
    .doc = "An API key for clients, named by its public id. Its secret is shown once, when it "
           "is created.",
    FIELD_ROWS(key_rows),
    .check = key_check};
_Static_assert(TAGS_MAX == 32, "what `require` expects says so");
#endif

#endif /* BASE_SPEC_KEY_H_ */
