/* Whatever a resource has is an admin's, unless its hidden field `admin_set` says otherwise. A team
 * admin's first change adds that field.
 *
 *   in a key:                  the limits that an admin has set, as JSON. The team's admins may
 *                              tighten those, return to them, and do as they like with the others.
 *   in a key's budget or limit: "{}", for as long as no admin has changed it.
 *
 * Keys from before version 0.4.0 lack the field. The audit log then shows what the team's admins
 * have set, for as far back as its chain reaches. */
#include "node/admin/api/rights/admin_set.h"

#include "base/body/body.h"
#include "base/jsonw.h"
#include "base/strmap.h"
#include "node/admin/api/listing.h"
#include "node/admin/api/rights/second_key.h"
#include "raft/state/fsm_annotation.h"
#include "raft/state/quotas/fsm_quota.h"

#define ADMIN_SET_NOTHING     SLICE("{}")
#define ADMIN_SET_TEAM_MADE   ((uintptr_t)1 << KEY_LIMIT_N_) /* And no admin has changed it. */
#define ADMIN_SET_TEAM_ALL    (2 * ADMIN_SET_TEAM_MADE - 1)
#define ADMIN_SET_UNREAD      (2 * ADMIN_SET_TEAM_MADE) /* The team has written it. */
#define ADMIN_SET_ENTRY_BYTES (2 * NAME_BYTES_MAX)

static const struct fsm *admin_set_fsm(const struct call *c)
{
    return listing_fsm(c);
}

/* --- the field --- */

/* Returns "" if @spec lacks the field. */
static struct slice admin_set_read(struct slice spec, struct arena *a)
{
    struct slice text = SLICE("");
    yyjson_doc *doc = NULL;

    if (slice_search(spec, SLICE(ADMIN_SET)) < spec.n &&
        json_parse_raw_numbers(spec, &doc, NULL) == 0) {
        text = arena_slice(a, json_slice(yyjson_obj_get(yyjson_doc_get_root(doc), ADMIN_SET)));
    }
    yyjson_doc_free(doc);
    return text;
}

struct slice admin_set_member(struct call *c, struct slice spec, const char *name,
                              struct slice value)
{
    yyjson_doc *doc = NULL;
    yyjson_val *key, *member;
    struct jsonw w;
    struct buf b;
    size_t i, n;

    buf_init(&b, 4 * SPEC_BYTES_MAX);
    jsonw_init_obj(&w, &b);
    (void)json_parse_raw_numbers(spec, &doc, NULL);
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, key, member)
    {
        if (value.n > 0 && slice_cmp(json_slice(key), slice_str(name)) >= 0) {
            jsonw_kraw(&w, name, value); /* Specs are stored with their members in order. */
            value = SLICE("");
        }
        if (!yyjson_equals_str(key, name)) {
            jsonw_key_slice(&w, json_slice(key));
            spec_write(&w, member);
        }
    }
    if (value.n > 0) {
        jsonw_kraw(&w, name, value);
    }
    jsonw_obj_end(&w);
    spec = arena_slice(&c->arena, buf_slice(&b));
    yyjson_doc_free(doc);
    buf_deinit(&b);
    return spec;
}

/* Returns @spec with @text in the field, or without the field if that is "". */
static struct slice admin_set_write(struct call *c, struct slice spec, struct slice text)
{
    struct jsonw w;
    struct buf b;

    buf_init(&b, 2 * SPEC_BYTES_MAX);
    jsonw_init(&w, &b);
    if (text.n > 0) {
        jsonw_slice(&w, text);
    }
    spec = admin_set_member(c, spec, ADMIN_SET, buf_slice(&b));
    buf_deinit(&b);
    return spec;
}

/* --- the audit log --- */

static struct slice admin_set_entry(char out[ADMIN_SET_ENTRY_BYTES], struct slice kind,
                                    struct slice name)
{
    (void)snprintf(out, ADMIN_SET_ENTRY_BYTES, "%.*s/%.*s", SLICE_FMT(kind), SLICE_FMT(name));
    return slice_str(out);
}

static struct slice admin_set_subject(char out[ADMIN_SET_ENTRY_BYTES], struct body entry)
{
    char kind[NAME_BYTES_MAX + 1], name[NAME_BYTES_MAX + 1];

    return admin_set_entry(out, body_string_in(body_get(entry, "kind"), kind, sizeof kind),
                           body_string_in(body_get(entry, "name"), name, sizeof name));
}

/* @bits has one for each limit that is the team's own. Returns them as they are after @entry. */
static uintptr_t admin_set_replay(struct body entry, bool is_by_team, uintptr_t bits)
{
    const struct body before = body_get(entry, "before"), after = body_get(entry, "after");

    if (body_type(before) == BODY_NULL) {
        return is_by_team ? ADMIN_SET_TEAM_ALL : 0;
    }
    if (body_type(before) != BODY_OBJECT || body_type(after) != BODY_OBJECT) {
        return is_by_team && body_type(after) != BODY_NULL ? bits : 0;
    }
    for (size_t i = 0; i < KEY_LIMIT_N_; i++) {
        const char *name = key_limits_name((enum key_limit)i);
        if (body_type(body_get(after, name)) == BODY_ABSENT) {
            continue;
        }
        if (!is_by_team) {
            bits &= ~((uintptr_t)1 << i);
        } else if (body_type(body_get(before, name)) == BODY_ABSENT) {
            bits |= (uintptr_t)1 << i;
        }
    }
    return is_by_team ? bits : bits & ~ADMIN_SET_TEAM_MADE;
}

/* Only the team's own entries can make anything the team's, and its share of the log is small. */
static void admin_set_read_share(struct call *c)
{
    const struct fsm *f = admin_set_fsm(c);
    char bytes[ADMIN_SET_ENTRY_BYTES];
    struct chain_link l;

    c->change.team_set = arena_alloc(&c->arena, sizeof *c->change.team_set);
    strmap_init(c->change.team_set);
    for (uint64_t no = 0; (no = fsm_quota_note_after(f, no, c->within)) != 0;) {
        if (fsm_note_next(f, no - 1, &l) && l.no == no) {
            (void)strmap_put(c->change.team_set, admin_set_subject(bytes, body_of_text(l.text)),
                             (void *)ADMIN_SET_UNREAD);
        }
    }
}

static void admin_set_read_log(struct call *c)
{
    const struct fsm *f = admin_set_fsm(c);
    const uint64_t first = fsm_quota_note_after(f, 0, c->within);

    strmap_deinit(c->change.team_set);
    strmap_init(c->change.team_set);
    for (struct chain_link l = {.no = first - 1}; fsm_note_next(f, l.no, &l);) {
        const bool is_by_team = fsm_quota_note_is_of(f, l.no, c->within);
        const struct body entry = body_of_text(l.text);
        char bytes[ADMIN_SET_ENTRY_BYTES];
        const struct slice of = admin_set_subject(bytes, entry);
        const uintptr_t bits = (uintptr_t)strmap_get(c->change.team_set, of);
        if (is_by_team || bits != 0) {
            (void)strmap_put(c->change.team_set, of,
                             (void *)admin_set_replay(entry, is_by_team, bits));
        }
    }
}

/* Returns the bits of admin_set_replay() for @r. The log is read at most once for a call. */
static uintptr_t admin_set_logged(struct call *c, const struct resource *r)
{
    char bytes[ADMIN_SET_ENTRY_BYTES];
    const struct slice of = admin_set_entry(bytes, slice_str(kind_name(r->kind)), r->name);

    if (c->change.team_set == NULL) {
        admin_set_read_share(c);
    }
    if ((uintptr_t)strmap_get(c->change.team_set, of) == ADMIN_SET_UNREAD) {
        admin_set_read_log(c);
    }
    return (uintptr_t)strmap_get(c->change.team_set, of);
}

/* --- what is stored --- */

struct key_limits admin_set_limits(struct call *c, const struct resource *key, struct arena *a)
{
    const struct slice text = admin_set_read(key->spec, a);
    struct key_limits l = key_limits_read(text.n > 0 ? text : key->spec, a);

    if (text.n == 0) {
        const uintptr_t bits = admin_set_logged(c, key);
        l.is_team_made = (bits & ADMIN_SET_TEAM_MADE) != 0;
        for (size_t i = 0; i < KEY_LIMIT_N_; i++) {
            l.of[i] = (bits >> i & 1) != 0 ? SLICE("") : l.of[i];
        }
    }
    return l;
}

static bool admin_set_names_key(enum kind kind, struct slice spec)
{
    return (kind == KIND_BUDGET || kind == KIND_LIMIT) &&
           body_type(body_get(body_get(body_of_text(spec), "match"), "key")) == BODY_STRING;
}

bool admin_set_is_counter(const struct resource *r)
{
    return admin_set_names_key(r->kind, r->spec) && fsm_annotation_is_counter(r);
}

bool admin_set_is_cap(struct call *c, const struct resource *r)
{
    return admin_set_names_key(r->kind, r->spec) && !spec_is_child(r->name) &&
           body_type(body_get(body_of_text(r->spec), ADMIN_SET)) == BODY_ABSENT &&
           !admin_set_is_counter(r) && (admin_set_logged(c, r) & ADMIN_SET_TEAM_MADE) == 0;
}

/* --- changes --- */

/* The limits that an admin changes become the admin's, and so do those that a patch repeats. */
static void admin_set_by_admin(struct call *c, struct cmd_resource_op *op, struct slice old,
                               struct slice text)
{
    struct key_limits set, was, is, patch;

    if (op->kind != KIND_KEY) {
        op->spec = slice_eq(admin_set_write(c, op->spec, text), old) ? old : op->spec;
        return;
    }
    set = key_limits_read(text, &c->arena);
    was = key_limits_read(old, &c->arena);
    is = key_limits_read(op->spec, &c->arena);
    patch = key_limits_read(c->change.is_patch ? buf_slice(&c->body) : SLICE(""), &c->arena);
    for (size_t i = 0; i < KEY_LIMIT_N_; i++) {
        if (!slice_eq(was.of[i], is.of[i]) || patch.of[i].n > 0) {
            set.of[i] = is.of[i];
            set.is_team_made = false;
        }
    }
    op->spec = admin_set_write(c, op->spec, key_limits_text(&set, &c->arena));
}

/* A limit that stays as it is passes, so that a key can always be revoked. */
static bool admin_set_by_team(struct call *c, struct cmd_resource_op *op,
                              const struct resource *old)
{
    const struct key_limits set = admin_set_limits(c, old, &c->arena);
    const struct key_limits was = key_limits_read(old->spec, &c->arena);
    const struct key_limits is = key_limits_read(op->spec, &c->arena);
    const struct spec_key bound = key_limits_parse(&set, &c->arena);
    const struct spec_key key = key_limits_parse(&is, &c->arena);

    for (enum key_limit i = 0; i < KEY_LIMIT_N_; i++) {
        const bool unbinds = i == KEY_LIMIT_USER && is.has_end_users && !was.has_end_users;

        if (set.of[i].n == 0 ||
            (!unbinds && (slice_eq(was.of[i], is.of[i]) || key_limits_within(&key, &bound, i)))) {
            continue;
        }
        if (!set.is_team_made || c->change.is_patch || is.of[i].n > 0) {
            call_error(c, 403, "forbidden",
                       "key %.*s: an admin has set its %s to %s. A team admin can tighten that, "
                       "but cannot loosen or remove it.",
                       SLICE_FMT(op->name), key_limits_name(i),
                       key_limits_show(&set, i, &c->arena));
            return false;
        }
        /* The spec that created the key omits what it inherits, and can be applied again. */
        op->spec = admin_set_member(c, op->spec, key_limits_name(i), set.of[i]);
    }
    if (!slice_eq(op->spec, old->spec)) {
        op->spec = admin_set_write(c, op->spec, key_limits_text(&set, &c->arena));
    }
    return true;
}

static bool admin_set_op(struct call *c, struct second_key *second, struct cmd_resource_op *op)
{
    struct resource old = {.spec = SLICE("")};
    const bool exists = fsm_get(admin_set_fsm(c), op->kind, op->name, &old);
    const struct slice stored = exists ? admin_set_read(old.spec, &c->arena) : SLICE("");
    const struct slice written = admin_set_read(op->spec, &c->arena);
    struct key_limits inherited;

    if (written.n > 0 && !slice_eq(written, stored)) { /* A rotation copies it. */
        call_error(c, 400, "invalid_request", "%s %.*s: spec." ADMIN_SET ": cannot be set directly",
                   kind_name(op->kind), SLICE_FMT(op->name));
        return false;
    }
    if (c->within.n == 0) {
        if (stored.n > 0) {
            admin_set_by_admin(c, op, arena_slice(&c->arena, old.spec), stored);
        }
    } else if (op->kind != KIND_KEY) {
        if (admin_set_names_key(op->kind, op->spec)) {
            op->spec = admin_set_write(c, op->spec, ADMIN_SET_NOTHING);
        }
    } else if (exists) {
        return admin_set_by_team(c, op, &old) && second_key_may_rebind(second, op, &old);
    } else if (second_key_create(second, op, &inherited)) {
        inherited.is_team_made = true;
        op->spec = admin_set_write(c, op->spec, key_limits_text(&inherited, &c->arena));
    } else {
        return false;
    }
    return true;
}

bool admin_set_change(struct call *c)
{
    struct second_key second = {.call = c};

    if (c->change.is_own) {
        return true;
    }
    for (struct cmd_resource_op *op = c->change.ops; op < c->change.ops + c->change.n_ops; op++) {
        if (op->is_delete && op->kind == KIND_KEY && c->within.n > 0 &&
            !second_key_may_delete(&second, op->name)) {
            return false;
        }
        if (!op->is_delete &&
            (op->kind == KIND_KEY || op->kind == KIND_BUDGET || op->kind == KIND_LIMIT) &&
            !admin_set_op(c, &second, op)) {
            return false;
        }
    }
    return true;
}
