#include "node/admin/self/personal_key.h"

#include "base/clock.h"
#include "base/crypto.h"
#include "base/json.h"
#include "node/auth/person.h"
#include "raft/state/people/fsm_person.h"

#define PERSONAL_PREFIX      "me-"
#define PERSONAL_OWNER_BYTES 8
#define PERSONAL_SPEC_BYTES  8192

/* A key's name has no colon, so two owners never have the same text. Like a logout, the name
 * ignores the letter case of an address. */
static struct slice personal_key_name(struct arena *a, const struct self_caller *who, size_t slot)
{
    char hex[2 * PERSONAL_OWNER_BYTES + 1];
    uint8_t hash[SHA256_BYTES];

    crypto_sha256(slice_str(arena_printf(a, "%.*s:%.*s", SLICE_FMT(who->key),
                                         SLICE_FMT(person_fold(who->user, a)))),
                  hash);
    hex_encode(hash, PERSONAL_OWNER_BYTES, hex);
    return slice_str(arena_printf(a, PERSONAL_PREFIX "%s-%zu", hex, slot + 1));
}

/* Returns false if the slot holds nothing, or a key that somebody else has put under its name. */
static bool personal_key_read(const struct self_world *w, const struct self_caller *who,
                              size_t slot, struct personal_key *ret)
{
    struct errmsg err = {{0}};
    struct resource r;
    struct spec s;

    *ret = (struct personal_key){.name = personal_key_name(w->arena, who, slot)};
    if (!fsm_get(w->fsm, KIND_KEY, ret->name, &r)) {
        return false;
    }
    ret->revision = r.revision;
    if (spec_parse(KIND_KEY, r.name, r.spec, w->arena, &s, &err) != 0) {
        return false;
    }
    ret->spec = s.key;
    return s.key.personal.key.n > 0 && slice_ieq(s.key.personal.user, who->user) &&
           (who->key.n == 0 || slice_eq(s.key.team, who->team));
}

struct personal_keys *personal_keys_find(const struct self_world *w, const struct self_caller *who)
{
    struct personal_keys *keys = arena_zalloc(w->arena, sizeof *keys);
    struct self_caller as = *who;

    for (size_t i = 0; i <= who->n_aliases && who->user.n > 0; i++) {
        bool is_new = true;

        as.user = self_caller_name(who, i);
        for (size_t k = 0; k < i && is_new; k++) {
            is_new = !slice_ieq(as.user, self_caller_name(who, k));
        }
        for (size_t slot = 0; is_new && slot < PERSONAL_KEYS_MAX && keys->n < PERSONAL_KEYS_MAX;
             slot++) {
            keys->n += personal_key_read(w, &as, slot, &keys->v[keys->n]);
        }
    }
    return keys;
}

/* There may be very many personal keys, so this reads only their user. */
static bool personal_key_is_of(const struct fsm *f, const struct resource *r, struct slice person)
{
    yyjson_doc *doc = NULL;
    struct slice user;
    bool is;

    (void)json_parse(r->spec, &doc, NULL);
    user = json_slice(yyjson_obj_get(yyjson_obj_get(yyjson_doc_get_root(doc), "personal"), "user"));
    is = user.n > 0 && slice_ieq(fsm_person_of(f, user), person);
    yyjson_doc_free(doc);
    return is;
}

bool personal_keys_exist(const struct self_world *w, struct slice person)
{
    const struct slice prefix = SLICE(PERSONAL_PREFIX), name = self_person_of(w, person);

    for (struct resource r = {.name = prefix};
         fsm_next(w->fsm, KIND_KEY, &r) && slice_starts(r.name, prefix);) {
        if (personal_key_is_of(w->fsm, &r, name)) {
            return true;
        }
    }
    return false;
}

const char *personal_keys_refusal(const struct self_caller *who)
{
    if (who->is_personal) { /* It could otherwise renew itself forever. */
        return "A personal key cannot manage keys. Log in the way you did to create it.";
    }
    if (who->user.n == 0) {
        return "This key belongs to no user, so it cannot have personal keys. Ask an admin to set "
               "its user.";
    }
    return who->has_old_secret ? "This secret has been rotated. Log in with the new one." : NULL;
}

const struct view_key *personal_key_source(const struct self_world *w,
                                           const struct self_caller *who, struct slice team)
{
    struct self_keys keys;

    self_caller_keys(w, who, &keys);
    for (size_t i = 0; i < keys.n; i++) {
        const struct slice own = keys.v[i]->spec.team;
        const bool is_named_alike =
            keys.v[i]->spec.oidc_group.n > 0 || slice_eq(view_personal_user(keys.v[i]), who->user);

        /* Without a team, no quota would bound the keys and their audit entries. */
        if (own.n > 0 && is_named_alike && (team.n == 0 || slice_eq(own, team))) {
            return keys.v[i];
        }
    }
    return NULL;
}

bool personal_key_slot(const struct self_world *w, const struct self_caller *who, size_t n_slots,
                       struct cmd_resource_op *op)
{
    const struct personal_keys *own = personal_keys_find(w, who);
    size_t n_valid = 0, n_former = 0;

    for (const struct personal_key *k = own->v; k < own->v + own->n; k++) {
        n_valid += k->spec.expires_ms == 0 || k->spec.expires_ms > w->now_ms;
        n_former += !slice_ieq(k->spec.personal.user, who->user);
    }
    for (size_t slot = 0; slot < n_slots && (n_former == 0 || n_valid < n_slots); slot++) {
        struct personal_key k;
        const bool is_own = personal_key_read(w, who, slot, &k);

        if (k.revision == 0 ||
            (is_own && k.spec.expires_ms > 0 && k.spec.expires_ms <= w->now_ms)) {
            op->name = k.name;
            op->expect_revision = (int64_t)k.revision;
            return true;
        }
    }
    return false;
}

static void personal_key_write_time(struct jsonw *out, const char *key, int64_t ms)
{
    char text[CIVIL_TEXT_BYTES];

    if (ms > 0) {
        civil_text(ms, text);
        jsonw_kstr(out, key, text);
    }
}

struct slice personal_key_spec(const struct self_world *w, const struct self_caller *who,
                               const struct personal_key_draft *d)
{
    char mac[2 * sizeof d->mac + 1], tie[SPEC_PERSONAL_TIE_CHARS + 1];
    struct slice text;
    struct jsonw out;
    struct buf b;

    hex_encode(d->mac, sizeof d->mac, mac);
    view_personal_tie(d->source->spec.mac, tie);
    buf_init(&b, PERSONAL_SPEC_BYTES);
    jsonw_init(&out, &b);
    jsonw_obj(&out); /* Stored specs have their members in alphabetical order. */
    personal_key_write_time(&out, "expires", d->expires_ms);
    jsonw_kstr(&out, "mac", mac);
    jsonw_key(&out, "personal");
    jsonw_obj(&out);
    if (who->key.n == 0 && d->source->spec.oidc_group.n > 0) {
        jsonw_kslice(&out, "group", d->source->spec.oidc_group);
    }
    jsonw_kslice(&out, "key", d->source->id);
    jsonw_kslice(&out, "label", d->label);
    /* The key may have been rotated since the caller showed its secret. */
    jsonw_kstr(&out, "tie", who->key.n > 0 ? who->tie : tie);
    jsonw_kslice(&out, "user", who->user);
    jsonw_obj_end(&out);
    jsonw_kslice(&out, "team", d->source->spec.team);
    jsonw_obj_end(&out);
    text = arena_slice(w->arena, buf_slice(&b));
    buf_deinit(&b);
    return text;
}

const char *personal_key_state(enum key_verdict v)
{
    static const char *const states[] = {[KEY_OK] = "active",           [KEY_MALFORMED] = "unknown",
                                         [KEY_UNKNOWN] = "unknown",     [KEY_EXPIRED] = "expired",
                                         [KEY_REVOKED] = "revoked",     [KEY_DISABLED] = "disabled",
                                         [KEY_TEAM_BLOCKED] = "blocked"};

    return states[v];
}

/* The view may still lack a key that has just been created. */
static const char *personal_key_status(const struct self_world *w, const struct personal_key *k)
{
    const struct view_key own = {.id = k->name, .spec = k->spec}, *found;
    const enum key_verdict v = view_key_of_id(w->view, k->name, w->now_ms, &found);

    return personal_key_state(v != KEY_OK && v != KEY_UNKNOWN
                                  ? v
                                  : view_personal_source(w->view, &own, w->now_ms, &found));
}

void personal_keys_write(const struct self_world *w, const struct self_caller *who,
                         personal_key_refuses_fn *refuses, void *arg, struct jsonw *out)
{
    const struct personal_keys *own = personal_keys_find(w, who);
    struct self_keys keys;

    self_caller_keys(w, who, &keys);
    jsonw_arr(out);
    for (size_t i = 0; i < keys.n; i++) {
        const bool is_shared = keys.v[i]->spec.oidc_group.n > 0;
        const struct slice person = is_shared ? who->user : SLICE("");

        jsonw_obj(out);
        jsonw_kslice(out, "id", keys.v[i]->id);
        jsonw_kstr(out, "type", is_shared ? "group" : "issued");
        jsonw_kslice(out, "team", keys.v[i]->spec.team);
        jsonw_kstr(out, "status", refuses(arg, keys.v[i]->id, person) ? "refusing" : "active");
        personal_key_write_time(out, "expires_at", keys.v[i]->spec.expires_ms);
        jsonw_obj_end(out);
    }
    for (const struct personal_key *k = own->v; k < own->v + own->n; k++) {
        jsonw_obj(out);
        jsonw_kslice(out, "id", k->name);
        jsonw_kstr(out, "type", "personal");
        jsonw_kslice(out, "team", k->spec.team);
        jsonw_kstr(out, "status",
                   refuses(arg, k->name, SLICE("")) ? "refusing" : personal_key_status(w, k));
        jsonw_kslice(out, "label", k->spec.personal.label);
        personal_key_write_time(out, "expires_at", k->spec.expires_ms);
        jsonw_obj_end(out);
    }
    jsonw_arr_end(out);
}
