/* Keys: made, rotated, revoked. A secret is told once, in the answer that made it; the state holds
 * its MAC. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "base/text/mask.h"
#include "node/admin/advice/advice.h"
#include "node/admin/api/listing.h"
#include "node/admin/api/plan.h"
#include "node/gov/child_json.h"
#include "node/resources/key_secrets.h"
#include "node/resources/omitted.h"
#include "raft/state/people/ended_secrets.h"
#include "raft/state/quotas/team_since.h"

struct key_edit { /* What a key's new spec is made of. */
    struct slice id;
    enum { KEY_CREATE, KEY_ROTATE, KEY_REVOKE } what;
    struct slice members;       /* Of a new key's spec, as JSON without braces. */
    struct slice budget, limit; /* The specs of its own, without `match`; "" for none. */
    uint64_t overlap_ms;
    bool is_brought; /* From another gateway: @hash is the SHA-256 of what clients have. */
    bool has_date;   /* `expires` is a time, and not a duration. */
    uint8_t hash[32];
    uint8_t mac[32];
};

static void key_made(struct call *c)
{
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_kslice(&w, "id", c->change.ops[0].name);
    if (c->key_text[0] != 0) {
        jsonw_kstr(&w, "secret", c->key_text);
    }
    if (c->change.n_ops > 1 && c->change.ops[1].kind == KIND_USER) {
        jsonw_kslice(&w, "created_user", c->change.ops[1].name);
    }
    if (c->change.advice != NULL) {
        c->change.advice->newest = gov_newest(c->api->cfg.gov);
        advice_write(consensus_fsm(c->api->cfg.consensus), c->change.advice, c->change.warning, &w);
    } else if (c->change.warning.n > 0) {
        jsonw_karr(&w, "warnings");
        jsonw_slice(&w, c->change.warning);
        jsonw_arr_end(&w);
    }
    call_tell_unconfirmed(c, &w);
    jsonw_obj_end(&w);
    call_answer(c, c->key_text[0] != 0 ? 201 : 200);
}

/* The stored spec with some members replaced. */
static void key_copy_members(struct jsonw *w, yyjson_val *old, const struct key_edit *e)
{
    yyjson_val *key, *val;
    size_t i, n, len;

    yyjson_obj_foreach(old, i, n, key, val)
    {
        struct slice name = json_slice(key);
        char *text;
        if ((e->what == KEY_ROTATE && field_is_word(KEY_SECRET_MEMBERS, name)) ||
            (e->what == KEY_REVOKE && slice_eq(name, SLICE("revoked")))) {
            continue;
        }
        text = yyjson_val_write(val, 0, &len);
        jsonw_key_slice(w, name);
        jsonw_raw(w, slice_of(text, len));
        free(text);
    }
}

/* On false, the error response has been sent. */
static bool key_rotate(struct call *c, const struct key_edit *e, const struct resource *r,
                       struct key_secrets *ret)
{
    const int64_t now_ms = (int64_t)consensus_now_ledger_ms(c->api->cfg.consensus);
    char until[CIVIL_TEXT_BYTES];
    int64_t last_ms = 0;
    struct spec was;

    if (spec_parse(KIND_KEY, r->name, r->spec, &c->arena, &was, NULL) != 0 || was.key.revoked) {
        call_error(c, 409, "conflict", "The key %.*s is revoked; create a new one.",
                   SLICE_FMT(e->id));
        return false;
    }
    *ret = key_secrets_rotated(&was.key, e->mac, now_ms, (int64_t)e->overlap_ms);
    if (ret->n > KEY_SECRETS_MAX) {
        call_error(c, 409, "conflict",
                   "The key %.*s can have only %d valid secrets. Wait until an earlier one has "
                   "expired, or end them all with an overlap of 0.",
                   SLICE_FMT(e->id), KEY_SECRETS_MAX);
        return false;
    }
    for (size_t i = 2; i < ret->n; i++) {
        last_ms = ret->of[i].until_ms > last_ms ? ret->of[i].until_ms : last_ms;
    }
    if (last_ms > 0) {
        civil_text(last_ms, until);
        c->change.warning = slice_str(arena_printf(
            &c->arena,
            "key %.*s: earlier secrets keep their overlap, the last until %s; an overlap of 0 "
            "ends them all",
            SLICE_FMT(e->id), until));
    }
    return true;
}

static bool key_spec(struct call *c, const struct key_edit *e, struct buf *out)
{
    struct resource found;
    const struct resource *r =
        fsm_get(consensus_fsm(c->api->cfg.consensus), KIND_KEY, e->id, &found) ? &found : NULL;
    struct key_secrets secrets = {.n = 0};
    yyjson_doc *doc = NULL;
    struct jsonw w;

    jsonw_init_obj(&w, out);
    if (e->what == KEY_CREATE) {
        key_secrets_add(&secrets, e->mac, KEY_SECRET_LISTED_MS);
        key_secrets_write(&secrets, &w);
        if (e->members.n > 0) {
            buf_add_str(out, ",");
            buf_add_slice(out, e->members);
        }
    } else {
        if (r == NULL || json_parse_raw_numbers(r->spec, &doc, NULL) != 0) {
            call_error(c, 404, "not_found", "Key %.*s not found. `quoratectl get keys` lists them.",
                       SLICE_FMT(e->id));
            return false;
        }
        if (e->what == KEY_ROTATE && !key_rotate(c, e, r, &secrets)) {
            yyjson_doc_free(doc);
            return false;
        }
        key_copy_members(&w, yyjson_doc_get_root(doc), e);
        if (e->what == KEY_ROTATE) {
            key_secrets_write(&secrets, &w);
        } else {
            jsonw_kbool(&w, "revoked", true);
        }
        yyjson_doc_free(doc);
    }
    jsonw_obj_end(&w);
    return true;
}

static struct cmd_resource_op key_new_user(struct call *c, const struct spec_key *key)
{
    struct cmd_resource_op op = {.kind = KIND_USER, .name = key->user, .expect_revision = 0};
    struct jsonw w;
    struct buf text;

    buf_init(&text, SPEC_BYTES_MAX);
    jsonw_init_obj(&w, &text);
    if (key->team.n > 0) {
        jsonw_kslice(&w, "team", key->team);
    }
    jsonw_obj_end(&w);
    op.spec = arena_slice(&c->arena, buf_slice(&text));
    buf_deinit(&text);
    return op;
}

/* Adds a budget or limit for the key c->change.ops[0] alone, so that the key never exists without
 * it. On false, the error response has been sent. */
static bool key_add_cap(struct call *c, enum kind kind, struct slice members,
                        const struct spec_key *key)
{
    const struct slice id = c->change.ops[0].name;
    struct cmd_resource_op *op = &c->change.ops[c->change.n_ops];
    struct jsonw w;
    struct buf text;

    if (members.n == 0) {
        return true;
    }
    buf_init(&text, 2 * SPEC_BYTES_MAX);
    jsonw_init_obj(&w, &text);
    jsonw_kobj(&w, "match");
    if (key->team.n > 0) {
        jsonw_kslice(&w, "team", key->team);
    }
    jsonw_kslice(&w, "key", id);
    jsonw_obj_end(&w);
    buf_printf(&text, ",%.*s", SLICE_FMT(members));
    jsonw_obj_end(&w);
    *op = (struct cmd_resource_op){
        .kind = kind, .name = slice_str(arena_printf(&c->arena, "key-%.*s", SLICE_FMT(id)))};
    op->spec = resources_mend(c, kind, arena_slice(&c->arena, buf_slice(&text)));
    buf_deinit(&text);
    c->change.n_ops++;
    omitted_complete(&c->arena, plan_fsm(c), op, 1);
    return resources_prepare(c, op);
}

/* Whoever has found a leaked secret may not know its key's name. Returns @text if it is none. */
static struct slice key_name_of_secret(struct call *c, struct slice text)
{
    uint8_t hash[SHA256_BYTES], mac[SHA256_BYTES];
    struct slice name = mask_key_id(text);

    if (name.n == 0) {
        crypto_sha256(text, hash);
        name = gov_key_of_hash(c->api->cfg.gov, hash, mac);
    }
    return name.n > 0 ? arena_slice(&c->arena, name) : text;
}

void keys_find_hash(struct call *c)
{
    uint8_t hash[SHA256_BYTES], mac[SHA256_BYTES];
    struct errmsg err = {{0}};
    struct slice name;
    struct jsonw w;

    if (declare_hash(c->wanted, hash, &err) != 0) {
        call_error(c, 400, "invalid_request", "%s.", err.text);
        return;
    }
    name = gov_key_of_hash(c->api->cfg.gov, hash, mac);
    if (name.n == 0) {
        call_error(c, 404, "not_found", "No imported key has this hash.");
        return;
    }
    jsonw_init_obj(&w, &c->out);
    if (subtree_shows(c, KIND_KEY, name)) {
        jsonw_kslice(&w, "id", name);
    }
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

static void key_run(struct call *c)
{
    struct key_edit e = *CALL_STATE(c, key_edit);
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct resource r = {.revision = 0};
    struct errmsg err = {{0}};
    struct slice other;
    struct spec spec;
    struct buf text;

    if (e.what == KEY_REVOKE && !fsm_get(f, KIND_KEY, e.id, NULL)) {
        e.id = key_name_of_secret(c, e.id);
    }
    if (!subtree_may_touch(c, KIND_KEY, e.id)) {
        return;
    }
    if (e.is_brought) {
        other = gov_key_of_hash(c->api->cfg.gov, e.hash, e.mac);
        if (other.n > 0) {
            call_error(c, 409, "conflict", "hash: already used by the key %.*s.", SLICE_FMT(other));
            return;
        }
        if (ended_secrets_find(ended_secrets_of(f), e.mac) == SECRET_REVOKED) {
            call_error(c, 409, "conflict", "hash: " KEY_HASH_REVOKED ".");
            return;
        }
    }
    buf_init(&text, SPEC_BYTES_MAX);
    if (!key_spec(c, &e, &text)) {
        buf_deinit(&text);
        return;
    }
    c->change.ops = arena_zalloc(&c->arena, 4 * sizeof *c->change.ops);
    c->change.n_ops = 1;
    c->change.ops[0].kind = KIND_KEY;
    c->change.ops[0].name = e.id;
    c->change.ops[0].spec = resources_mend(c, KIND_KEY, buf_slice(&text));
    buf_deinit(&text);
    (void)fsm_get(f, KIND_KEY, e.id, &r);
    c->change.ops[0].expect_revision = e.what == KEY_CREATE ? 0 : (int64_t)r.revision;
    if (spec_parse(KIND_KEY, e.id, c->change.ops[0].spec, &c->arena, &spec, &err) != 0 ||
        (e.what == KEY_CREATE && level_check_key(f, e.id, c->change.ops[0].spec, &err) != 0)) {
        call_error(c, 400, "invalid_request", "key: %s", err.text);
        return;
    }
    if (e.what == KEY_CREATE && !e.is_brought && e.has_date && spec.key.expires_ms != 0 &&
        spec.key.expires_ms <= clock_expiry_ms(clock_system())) {
        call_error(c, 400, "invalid_request", "expires: that time has passed.");
        return;
    }
    if (e.what == KEY_CREATE && spec.key.user.n > 0 &&
        !fsm_get(f, KIND_USER, spec.key.user, NULL)) {
        c->change.ops[c->change.n_ops++] = key_new_user(c, &spec.key);
    }
    if (e.what == KEY_CREATE && advice_concerns_key(c->change.ops[0].spec)) {
        c->change.advice = arena_alloc(&c->arena, sizeof *c->change.advice);
        *c->change.advice = (struct advice_change){.ops = c->change.ops,
                                                   .n = 1,
                                                   .secrets = gov_secrets(c->api->cfg.gov),
                                                   .is_by_team = c->within.n > 0};
    }
    if (key_add_cap(c, KIND_BUDGET, e.budget, &spec.key) &&
        key_add_cap(c, KIND_LIMIT, e.limit, &spec.key)) {
        call_change(c, key_made);
    }
}

/* On false, the error response has been sent. */
static bool key_read_cap(struct call *c, yyjson_val *root, const char *name, struct slice *ret)
{
    yyjson_val *spec = yyjson_obj_get(root, name);
    size_t n;
    char *text;

    if (spec == NULL) {
        return true;
    }
    if (yyjson_obj_size(spec) == 0 || yyjson_obj_get(spec, "match") != NULL) {
        call_refuse(c, 400, "invalid_request", "%s: expected the spec of a %s, without match.",
                    name, name);
        return false;
    }
    text = yyjson_val_write(spec, 0, &n);
    *ret = arena_slice(&c->arena, slice_of(text + 1, n - 2));
    free(text);
    return true;
}

/* The body's members become the spec's, but for `name`, `budget`, `limit` and a relative
 * `expires`. */
static bool key_members(struct call *c, struct key_edit *e, yyjson_val *root)
{
    yyjson_val *key, *val;
    size_t i, n, len;
    struct jsonw w;
    struct buf b;

    buf_init(&b, SPEC_BYTES_MAX);
    jsonw_init_obj(&w, &b);
    yyjson_obj_foreach(root, i, n, key, val)
    {
        struct slice name = json_slice(key);
        uint64_t ms;
        char *text;
        if (field_is_word("name hash budget limit " KEY_SECRET_MEMBERS, name)) {
            continue;
        }
        jsonw_key_slice(&w, name);
        if (slice_eq(name, SLICE("expires")) && scan_duration_ms(json_slice(val), &ms) == 0) {
            char at[CIVIL_TEXT_BYTES];
            civil_text(loop_cluster_ms(c->api->cfg.loop) + (int64_t)ms, at);
            jsonw_str(&w, at);
            continue;
        }
        e->has_date = e->has_date || slice_eq(name, SLICE("expires"));
        text = yyjson_val_write(val, 0, &len);
        jsonw_raw(&w, slice_of(text, len));
        free(text);
    }
    jsonw_obj_end(&w);
    e->members = arena_slice(&c->arena, slice_of(b.p + 1, b.n - 2));
    buf_deinit(&b);
    return key_read_cap(c, root, "budget", &e->budget) && key_read_cap(c, root, "limit", &e->limit);
}

/* False: refused. */
static bool key_read_hash(struct call *c, struct key_edit *e, yyjson_val *hash)
{
    struct errmsg err = {{0}};

    e->is_brought = hash != NULL;
    if (hash != NULL && c->within.n > 0) {
        call_refuse(c, 400, "invalid_request", "hash: " KEY_HASH_BY_ADMIN ".");
        return false;
    }
    if (hash != NULL && declare_hash(json_slice(hash), e->hash, &err) != 0) {
        call_refuse(c, 400, "invalid_request", "hash: %s.", err.text);
        return false;
    }
    return true;
}

/* The public id: what the caller named, or ten random characters. */
static bool key_new_id(struct call *c, struct key_edit *e, struct slice name)
{
    char id[16];

    if (name.n > 0 && !declare_name_ok(name)) {
        call_refuse(c, 400, "invalid_request", "name: " KEY_NAME_EXPECTED ".");
        return false;
    }
    gov_key_id_make(id);
    e->id = arena_slice(&c->arena, name.n > 0 ? name : slice_str(id));
    return true;
}

static void key_begin(struct call *c, struct key_edit *e)
{
    if (c->body.n > 0 && !yyjson_is_obj(c->input.body)) {
        call_refuse(c, 400, "invalid_request", "Expected a JSON object.");
        return;
    }
    if (e->what == KEY_ROTATE && e->id.n > KEY_NAME_CHARS_MAX) { /* It would not fit a secret. */
        call_refuse(c, 404, "not_found", "key \"%.*s\" not found.", SLICE_FMT(e->id));
        return;
    }
    if (e->what != KEY_REVOKE && !e->is_brought) {
        gov_key_make(gov_pepper(c->api->cfg.gov), arena_strdup(&c->arena, e->id), c->key_text,
                     e->mac);
    }
    call_to_raft(c, key_run, false);
}

void keys_create(struct call *c)
{
    struct key_edit *e = CALL_STATE_NEW(c, key_edit);

    e->what = KEY_CREATE;
    if (key_new_id(c, e, call_member(c, "name")) &&
        key_read_hash(c, e, yyjson_obj_get(c->input.body, "hash")) &&
        key_members(c, e, c->input.body)) {
        key_begin(c, e);
    }
}

void keys_rotate(struct call *c)
{
    struct key_edit *e = CALL_STATE_NEW(c, key_edit);

    *e = (struct key_edit){.id = c->wanted, .what = KEY_ROTATE, .overlap_ms = KEY_OVERLAP_MS};
    (void)scan_duration_ms(call_member(c, "overlap"), &e->overlap_ms);
    key_begin(c, e);
}

void keys_revoke(struct call *c)
{
    struct key_edit *e = CALL_STATE_NEW(c, key_edit);

    *e = (struct key_edit){.id = c->wanted, .what = KEY_REVOKE};
    key_begin(c, e);
}

/* --- child keys --- */

static struct child_tree keys_children(const struct call *c)
{
    return fsm_children(listing_fsm(c));
}

/* The start of the keys of all records that `under` or `key` selects. */
static struct slice keys_children_prefix(struct call *c, char out[CHILD_KEY_BYTES])
{
    const struct slice under = call_param(c, "under");
    struct child top = {.root = call_param(c, "key")};

    if (under.n == 0 && top.root.n == 0) {
        return SLICE("");
    }
    if (top.root.n > NAME_BYTES_MAX ||
        (under.n > 0 && !child_tree_find(keys_children(c), under, &top))) {
        top = (struct child){.root = SLICE("")}; /* No child has that root. */
    }
    return child_key(&top, out);
}

struct keys_child_list {
    struct listing listing;
    struct slice root, team, prefix;
    bool only_top;
    const struct table_rec *rec; /* The next one to look at. */
    char bytes[CHILD_KEY_BYTES]; /* Of @prefix. */
};

/* A cursor is a record's key, since its child may have gone by the next page. */
static bool keys_child_list_step(struct call *c)
{
    struct keys_child_list *l = CONTAINER_OF(c->listing, struct keys_child_list, listing);
    const struct child_tree tree = keys_children(c);
    struct child child;

    if (l->rec == NULL || !slice_starts(table_key(l->rec), l->prefix)) {
        return false;
    }
    if (child_of_rec(l->rec, &child) && child.status == CHILD_ACTIVE &&
        (!l->only_top || child.n_path <= 1) && (l->team.n == 0 || slice_eq(child.team, l->team)) &&
        (l->root.n == 0 || slice_eq(child.root, l->root)) &&
        subtree_shows(c, KIND_KEY, child.root) && page_take(&l->listing.page, table_key(l->rec))) {
        jsonw_obj(&l->listing.w);
        child_json_members(&l->listing.w, tree, &child);
        jsonw_obj_end(&l->listing.w);
    }
    l->rec = table_next(tree.records, table_key(l->rec), false);
    return !l->listing.page.more;
}

void keys_list_children(struct call *c)
{
    struct keys_child_list *l = arena_zalloc(&c->arena, sizeof *l);
    const struct table *records = keys_children(c).records;
    struct page *page = &l->listing.page;

    if (!page_begin(c, CHILD_KEY_BYTES, page)) {
        return;
    }
    page->left = page->left != SIZE_MAX ? page->left : CHILD_JSON_KEYS_MAX;
    l->root = call_param(c, "key");
    l->team = call_param(c, "team");
    l->only_top = call_flag(c, "top");
    l->prefix = keys_children_prefix(c, l->bytes);
    l->rec = slice_cmp(page->after, l->prefix) < 0 ? table_next(records, l->prefix, true)
                                                   : table_next(records, page->after, false);
    listing_open(c, &l->listing);
    listing_start(c, &l->listing, keys_child_list_step, listing_close);
}

/* On false, the error response has been sent. */
static bool keys_find_child(struct call *c, struct child *ret)
{
    if (child_tree_find(keys_children(c), c->wanted, ret) &&
        subtree_shows(c, KIND_KEY, ret->root) &&
        ret->created_ms >= team_since_ms(listing_fsm(c), c->within)) {
        return true;
    }
    call_error(c, 404, "not_found", "There is no such child key. It may have ended.");
    return false;
}

void keys_get_child(struct call *c)
{
    struct child child;
    struct jsonw w;

    if (keys_find_child(c, &child)) {
        jsonw_init_obj(&w, &c->out);
        child_json_tree(&w, keys_children(c), &child);
        jsonw_obj_end(&w);
        call_answer(c, 200);
    }
}

void keys_revoke_child(struct call *c)
{
    struct cmd cmd = {.type = CMD_CHILD};
    struct child child;
    struct buf body;

    if (!keys_find_child(c, &child)) {
        return;
    }
    buf_init(&body, CMD_CHILD_BYTES_MAX);
    child_cmd_add(&body, &(struct child_cmd){.op = CHILD_REVOKE, .id = c->wanted});
    cmd.child = buf_slice(&body);
    call_commit(c, &cmd, keys_get_child);
    buf_deinit(&body);
}
