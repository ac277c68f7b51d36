/* Handles keys that are declared in resource files.
 *
 * A new key gets its secret here, and the response to the change shows it once. With `hash`, the
 * key is imported from another gateway by the SHA-256 of its secret, of which the state stores a
 * MAC. An existing key keeps its secrets, unless `hashes` lists others. No file brings back a
 * secret that was revoked or replaced. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/crypto.h"
#include "base/jsonw.h"
#include "base/mem.h"
#include "node/admin/api/plan.h"
#include "node/resources/key_secrets.h"
#include "raft/state/people/ended_secrets.h"

#define DECLARE_WARNING_BYTES 4096

bool declare_name_ok(struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        char ch = s.p[i];
        bool plain =
            (ch >= 'a' && ch <= 'z') || (ch >= 'A' && ch <= 'Z') || (ch >= '0' && ch <= '9');
        if (!plain && (i == 0 || i + 1 == s.n || (ch != '-' && ch != '_' && ch != '.'))) {
            return false;
        }
    }
    return s.n > 0 && s.n <= KEY_NAME_CHARS_MAX;
}

int declare_hash(struct slice text, uint8_t ret[SHA256_BYTES], struct errmsg *err)
{
    static const char head[] = "sha256:";

    if (slice_starts(text, SLICE(head))) {
        text = slice_of(text.p + sizeof head - 1, text.n - (sizeof head - 1));
    }
    if (text.n == 2 * SHA256_BYTES && hex_decode(text, ret, SHA256_BYTES) == 0) {
        return 0;
    }
    errmsg_set(err, "expected the SHA-256 of the key that clients have, 64 hexadecimal digits "
                    "as `printf %%s KEY | sha256sum` prints them");
    return Q_EINVAL;
}

/* Returns a spec with only the secrets, which stands in for the stored one. */
static struct slice declare_stored(struct call *c, const struct key_secrets *s, bool is_revoked)
{
    struct jsonw_object spec;

    key_secrets_write(s, jsonw_begin(&spec));
    if (is_revoked) {
        jsonw_kbool(&spec.w, "revoked", true);
    }
    return jsonw_finish(&spec, &c->arena);
}

static void declare_warn(struct call *c, struct slice key, const char *what)
{
    if (c->change.warning.n < DECLARE_WARNING_BYTES) {
        c->change.warning =
            slice_str(arena_printf(&c->arena, "%.*s%skey %.*s: %s", SLICE_FMT(c->change.warning),
                                   c->change.warning.n > 0 ? "; " : "", SLICE_FMT(key), what));
    }
}

/* --- keys with hashes --- */

struct declare_import {
    struct slice name;
    const struct spec_key *was; /* NULL if the key is new. */
    bool is_list;               /* The field is `hashes`. */
    struct key_secrets listed, ended;
    bool adds_secret, was_disabled;
};

static bool declare_is_replaced(const struct spec_key *k, const uint8_t mac[32])
{
    struct spec_key_secret s;

    for (size_t i = 1; k != NULL && spec_key_secret_at(k, i, &s); i++) {
        if (memcmp(s.mac, mac, sizeof s.mac) == 0) {
            return spec_secret_is_replaced(&s);
        }
    }
    return false;
}

static int declare_read_hash(struct call *c, struct declare_import *d, yyjson_val *text,
                             struct errmsg *err)
{
    uint8_t hash[SHA256_BYTES], mac[32];
    enum secret_end end;
    struct slice other;

    if (declare_hash(json_slice(text), hash, err) != 0) {
        return Q_EINVAL;
    }
    other = plan_key_of_hash(c, hash, mac);
    end = ended_secrets_find(ended_secrets_of(plan_fsm(c)), mac);
    if (d->was == NULL || !spec_key_has_mac(d->was, mac)) {
        if (c->within.n > 0 && c->adapter == NULL && (d->was == NULL || end != SECRET_REVOKED)) {
            errmsg_set(err, KEY_HASH_BY_ADMIN);
            return Q_EINVAL;
        }
        if (other.n > 0 && !slice_eq(other, d->name)) {
            errmsg_set(err, "already used by the key %.*s", SLICE_FMT(other));
            return Q_EINVAL;
        }
        d->adds_secret = d->adds_secret || end != SECRET_REVOKED;
    }
    for (size_t i = 0; i < d->listed.n; i++) {
        if (memcmp(d->listed.of[i].mac, mac, sizeof mac) == 0) {
            errmsg_set(err, "a hash is listed twice");
            return Q_EINVAL;
        }
    }
    d->was_disabled = d->was_disabled || end == SECRET_DISABLED;
    key_secrets_add(end == SECRET_REVOKED || declare_is_replaced(d->was, mac) ? &d->ended
                                                                              : &d->listed,
                    mac, KEY_SECRET_LISTED_MS);
    return 0;
}

static int declare_read_hashes(struct call *c, struct declare_import *d, yyjson_val *v,
                               struct errmsg *err)
{
    yyjson_val *item;
    size_t i, n;
    int rv = 0;

    if (!d->is_list) {
        return declare_read_hash(c, d, v, err);
    }
    if (yyjson_arr_size(v) == 0 || yyjson_arr_size(v) > KEY_SECRETS_MAX) {
        errmsg_set(err, "expected a list of 1 to %d hashes", KEY_SECRETS_MAX);
        return Q_EINVAL;
    }
    yyjson_arr_foreach(v, i, n, item)
    {
        rv = rv != 0 ? rv : declare_read_hash(c, d, item, err);
    }
    return rv;
}

/* A key that returns with a file comes back as it was deleted, so that the rest of the file still
 * applies. Leaves *@stored as it is if the key keeps its secrets. */
static int declare_choose_secrets(struct call *c, struct declare_import *d, struct slice *stored,
                                  struct errmsg *err)
{
    struct key_secrets s = d->listed;

    if (d->was == NULL && s.n == 0 && c->adapter != NULL) {
        errmsg_set(err, KEY_HASH_REVOKED);
        return Q_EINVAL;
    }
    if (d->was != NULL && d->adds_secret && (d->was->revoked || !d->is_list)) {
        errmsg_set(err, d->was->revoked ? "the key is revoked; create a new one"
                                        : "the key now has a different secret; remove hash, or "
                                          "rotate the key with hashes: [NEW, OLD]");
        return Q_EINVAL;
    }
    if (d->was == NULL && s.n == 0) {
        declare_warn(c, d->name, "its secret was revoked or replaced, so the key is revoked");
        d->ended.n = 1;
        *stored = declare_stored(c, &d->ended, true);
        return 0;
    }
    if (d->was != NULL && d->was->revoked) {
        return 0;
    }
    if (d->ended.n > 0) {
        declare_warn(c, d->name,
                     "the hash of a revoked or replaced secret has no effect; remove it");
    }
    if (s.n == 0) {
        return 0;
    }
    if (d->was != NULL) {
        s = key_secrets_listed(d->was, &d->listed, clock_expiry_ms(clock_system()));
    }
    if (s.n > KEY_SECRETS_MAX) {
        errmsg_set(err, "a key can have only %d valid secrets", KEY_SECRETS_MAX);
        return Q_EINVAL;
    }
    *stored = declare_stored(c, &s, false);
    return 0;
}

/* Returns @spec without its hashes, which are never stored. */
static struct slice declare_without_hashes(struct call *c, yyjson_val *spec, bool disables)
{
    struct jsonw_object rest;
    yyjson_val *name, *value;
    size_t i, n;

    (void)jsonw_begin(&rest);
    yyjson_obj_foreach(spec, i, n, name, value)
    {
        if (!field_is_word("hash hashes", json_slice(name))) {
            jsonw_key_slice(&rest.w, json_slice(name));
            jsonw_val(&rest.w, value);
        }
    }
    if (disables) {
        jsonw_kbool(&rest.w, "disabled", true);
    }
    return jsonw_finish(&rest, &c->arena);
}

static int declare_imported(struct call *c, struct cmd_resource_op *op, const struct resource *old,
                            yyjson_val *spec, struct slice *stored, struct errmsg *err)
{
    yyjson_val *hash = yyjson_obj_get(spec, "hash"), *hashes = yyjson_obj_get(spec, "hashes");
    struct declare_import d = {.name = op->name, .is_list = hashes != NULL};
    bool disables;
    struct spec was;

    if (hash != NULL && hashes != NULL) {
        errmsg_set(err, "spec.hashes: set either hash or hashes");
        return Q_EINVAL;
    }
    if (old != NULL && spec_parse(KIND_KEY, op->name, old->spec, &c->arena, &was, err) != 0) {
        return Q_EINVAL;
    }
    d.was = old != NULL ? &was.key : NULL;
    if (declare_read_hashes(c, &d, d.is_list ? hashes : hash, err) != 0 ||
        declare_choose_secrets(c, &d, stored, err) != 0) {
        errmsg_wrap(err, "spec.%s", d.is_list ? "hashes" : "hash");
        return Q_EINVAL;
    }
    disables = d.was_disabled && c->adapter == NULL && yyjson_obj_get(spec, "disabled") == NULL;
    if (disables) {
        declare_warn(c, d.name,
                     "its secret was disabled before it was deleted, and stays so until "
                     "you set disabled: false");
    }
    op->spec = declare_without_hashes(c, spec, disables);
    return 0;
}

/* --- any key --- */

static struct slice declare_generate(struct call *c, struct slice name, bool reveal)
{
    struct key_secret *k = arena_zalloc(&c->arena, sizeof *k);
    struct key_secrets s = {.n = 1};

    k->id = arena_strdup(&c->arena, name);
    gov_key_make(gov_pepper(c->api->cfg.gov), k->id, k->text, s.of[0].mac);
    if (reveal) {
        k->next = c->change.new_secrets;
        c->change.new_secrets = k;
    }
    return declare_stored(c, &s, false);
}

int declare_key(struct call *c, struct cmd_resource_op *op, const struct resource *old,
                struct slice *ret_stored, struct errmsg *err)
{
    yyjson_doc *doc = NULL;
    yyjson_val *spec;
    int rv = 0;

    if (old == NULL && !declare_name_ok(op->name)) {
        errmsg_set(err, "name: " KEY_NAME_EXPECTED);
        return Q_EINVAL;
    }
    if (json_parse_raw_numbers(op->spec, &doc, err) != 0) {
        errmsg_wrap(err, "spec");
        return Q_EINVAL;
    }
    spec = yyjson_doc_get_root(doc);
    *ret_stored = old != NULL ? old->spec : SLICE("");
    if (yyjson_obj_get(spec, "hash") != NULL || yyjson_obj_get(spec, "hashes") != NULL) {
        rv = declare_imported(c, op, old, spec, ret_stored, err);
    } else if (old == NULL) {
        *ret_stored =
            declare_generate(c, op->name, !yyjson_is_true(yyjson_obj_get(spec, "revoked")));
    }
    yyjson_doc_free(doc);
    return rv;
}

void declare_write_secrets(const struct call *c, struct jsonw *w)
{
    if (c->change.new_secrets == NULL) {
        return;
    }
    jsonw_karr(w, "keys");
    for (const struct key_secret *k = c->change.new_secrets; k != NULL; k = k->next) {
        jsonw_obj(w);
        jsonw_kstr(w, "id", k->id);
        jsonw_kstr(w, "secret", k->text);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

void declare_wipe_secrets(struct call *c)
{
    for (struct key_secret *k = c->change.new_secrets; k != NULL; k = k->next) {
        mem_wipe(k->text, sizeof k->text);
    }
}
