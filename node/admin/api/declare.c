/* Handles keys that are declared in resource files.
 *
 * A new key gets its secret here, and the response to the change shows it once. With `hash`, the
 * key is imported from another gateway by the SHA-256 of its secret, of which the state stores a
 * MAC. An existing key keeps its secret; only `key rotate` changes it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crypto.h"
#include "base/jsonw.h"
#include "base/mem.h"
#include "node/admin/api/plan.h"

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

/* Returns a spec with only the MAC, which stands in for the stored spec of a new key. */
static struct slice declare_stored(struct call *c, const uint8_t mac[32])
{
    char hex[65];

    hex_encode(mac, 32, hex);
    return jsonw_single(&c->arena, "mac", slice_str(hex));
}

/* Returns whether @mac is the MAC of @old, now or before its last rotation. */
static bool declare_mac_matches(const struct resource *old, const uint8_t mac[32])
{
    yyjson_doc *doc = NULL;
    char hex[65];
    bool its = false;

    hex_encode(mac, 32, hex);
    if (json_parse_raw_numbers(old->spec, &doc, NULL) == 0) {
        yyjson_val *spec = yyjson_doc_get_root(doc);
        its = slice_eq(json_slice(yyjson_obj_get(spec, "mac")), slice_str(hex)) ||
              slice_eq(json_slice(yyjson_obj_get(spec, "old_mac")), slice_str(hex));
    }
    yyjson_doc_free(doc);
    return its;
}

static int declare_imported(struct call *c, const struct cmd_resource_op *op,
                            const struct resource *old, struct slice text, struct slice *ret_stored,
                            struct errmsg *err)
{
    uint8_t hash[SHA256_BYTES], mac[32];
    struct slice other;

    if (declare_hash(text, hash, err) != 0) {
        errmsg_wrap(err, "spec.hash");
        return Q_EINVAL;
    }
    if (old == NULL && c->within.n > 0 && c->adapter == NULL) {
        errmsg_set(err, "spec.hash: " KEY_HASH_BY_ADMIN);
        return Q_EINVAL;
    }
    other = plan_key_of_hash(c, hash, mac);
    if (old != NULL && !declare_mac_matches(old, mac)) {
        errmsg_set(
            err,
            "spec.hash: the key now has a different secret; remove hash, or delete the key first");
        return Q_EINVAL;
    }
    if (old == NULL && other.n > 0 && !slice_eq(other, op->name)) {
        errmsg_set(err, "spec.hash: already used by the key %.*s", SLICE_FMT(other));
        return Q_EINVAL;
    }
    *ret_stored = old != NULL ? old->spec : declare_stored(c, mac);
    return 0;
}

static struct slice declare_generate(struct call *c, struct slice name, bool reveal)
{
    struct key_secret *k = arena_zalloc(&c->arena, sizeof *k);
    uint8_t mac[32];

    k->id = arena_strdup(&c->arena, name);
    gov_key_make(gov_pepper(c->api->cfg.gov), k->id, k->text, mac);
    if (reveal) {
        k->next = c->change.new_secrets;
        c->change.new_secrets = k;
    }
    return declare_stored(c, mac);
}

/* Returns @spec without `hash`, which is never stored. */
static struct slice declare_without_hash(struct call *c, yyjson_doc *spec)
{
    yyjson_mut_doc *doc = yyjson_doc_mut_copy(spec, NULL);
    struct slice rest = SLICE("{}");
    size_t n = 0;
    char *text;

    (void)yyjson_mut_obj_remove_key(yyjson_mut_doc_get_root(doc), "hash");
    text = yyjson_mut_write(doc, 0, &n);
    if (text != NULL) {
        rest = arena_slice(&c->arena, slice_of(text, n));
    }
    free(text);
    yyjson_mut_doc_free(doc);
    return rest;
}

int declare_key(struct call *c, struct cmd_resource_op *op, const struct resource *old,
                struct slice *ret_stored, struct errmsg *err)
{
    yyjson_doc *doc = NULL;
    yyjson_val *spec, *hash;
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
    hash = yyjson_obj_get(spec, "hash");
    if (hash != NULL) {
        rv = declare_imported(c, op, old, json_slice(hash), ret_stored, err);
        op->spec = declare_without_hash(c, doc);
    } else if (old != NULL) {
        *ret_stored = old->spec;
    } else {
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
