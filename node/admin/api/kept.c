#include "node/admin/api/kept.h"

#include <string.h>

#include "base/json.h"
#include "base/mem.h"
#include "base/net/loop.h"
#include "base/spec/field.h"
#include "base/spec/spec.h"
#include "node/telemetry/query/cluster_query.h"

#define KEPT_MAX       16
#define KEPT_MS        10000
#define KEPT_BYTES_MAX (2u << 20)
#define KEPT_KINDS     "provider model pricelist route org team key budget limit setting"

struct kept {
    struct list link; /* In api.kept, with the oldest first. */
    struct timer expiry;
    struct arena arena;
    struct slice id;
    uint8_t token_hash[32];
    struct fsm *before;
    struct strmap ops; /* The last one for each resource. */
    size_t bytes;
};

static bool kept_differs(const struct fsm *f, const struct cmd_resource_op *op)
{
    struct resource r;

    return fsm_get(f, op->kind, op->name, &r) ? !slice_eq(r.spec, op->spec) : !op->is_delete;
}

static bool kept_affects_requests(const struct cmd_resource_op *op)
{
    return field_is_word(KEPT_KINDS, slice_str(kind_name(op->kind)));
}

static bool kept_locks_out(const struct cmd_resource_op *op)
{
    yyjson_doc *doc = NULL;
    yyjson_val *spec = json_parse(op->spec, &doc, NULL) == 0 ? yyjson_doc_get_root(doc) : NULL;
    const bool does = yyjson_is_true(yyjson_obj_get(spec, "revoked")) ||
                      yyjson_is_true(yyjson_obj_get(spec, "disabled")) ||
                      yyjson_is_true(yyjson_obj_get(spec, "blocked"));

    yyjson_doc_free(doc);
    return does;
}

/* A new key has no requests. Whoever is locked out is meant to be refused, and a script that locks
 * out many must not wait between them. */
static bool kept_may_refuse(const struct fsm *f, const struct cmd_resource_op *op)
{
    if (!kept_differs(f, op) || !kept_affects_requests(op) ||
        (op->kind == KIND_KEY && (op->is_delete || !fsm_get(f, op->kind, op->name, NULL)))) {
        return false;
    }
    return (op->kind != KIND_KEY && op->kind != KIND_TEAM) || !kept_locks_out(op);
}

/* Other calls, such as a key's revocation or rotation, have no preview. */
static bool kept_is_change(const struct call *c)
{
    return c->change.id.n > 0 && c->change.n_ops > 0 && (c->input.row->flags & API_PREVIEWS) != 0;
}

void kept_begin(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);

    if (!kept_is_change(c) || c->api->cfg.finder->records == NULL ||
        !fsm_next(f, KIND_KEY, &(struct resource){0})) {
        return;
    }
    for (size_t i = 0; i < c->change.n_ops && c->change.kept == NULL; i++) {
        c->change.kept = kept_may_refuse(f, &c->change.ops[i]) ? fsm_clone(f) : NULL;
    }
}

static void kept_free(struct kept *k)
{
    list_remove(&k->link);
    timer_stop(&k->expiry);
    fsm_free(k->before);
    strmap_deinit(&k->ops);
    arena_deinit(&k->arena);
    mem_free(k);
}

static void kept_on_expiry(struct timer *t)
{
    kept_free(CONTAINER_OF(t, struct kept, expiry));
}

static struct kept *kept_find(const struct call *c, struct slice id)
{
    LIST_EACH_SAFE (it, &c->api->kept) {
        struct kept *k = LIST_ENTRY(it, struct kept, link);

        if (slice_eq(k->id, id) &&
            memcmp(k->token_hash, c->credential.token_hash, sizeof k->token_hash) == 0) {
            return k;
        }
    }
    return NULL;
}

static struct kept *kept_new(struct call *c)
{
    struct kept *k = mem_zalloc(sizeof *k);
    size_t n = 0;

    LIST_EACH_SAFE (it, &c->api->kept) {
        n++;
    }
    if (n == KEPT_MAX) {
        kept_free(LIST_FIRST(&c->api->kept, struct kept, link));
    }
    list_push_back(&c->api->kept, &k->link);
    timer_init(&k->expiry, c->api->cfg.loop, kept_on_expiry);
    arena_init(&k->arena, NULL);
    k->id = arena_slice(&k->arena, c->change.id);
    memcpy(k->token_hash, c->credential.token_hash, sizeof k->token_hash);
    k->before = c->change.kept;
    c->change.kept = NULL;
    return k;
}

void kept_finish(struct call *c, struct headers *h)
{
    struct kept *k = NULL;

    /* A harmless write joins its change too, because the next one may depend on it. */
    if (c->status < 300 && kept_is_change(c) && (c->revision > 0 || c->change.kept != NULL)) {
        k = kept_find(c, c->change.id);
        k = k == NULL && c->change.kept != NULL ? kept_new(c) : k;
    }
    headers_add_str(h, KEPT_HEADER, k != NULL ? "kept" : "none");
    for (size_t i = 0; k != NULL && i < c->change.n_ops && k->bytes <= KEPT_BYTES_MAX; i++) {
        struct cmd_resource_op *op = arena_dup(&k->arena, &c->change.ops[i], sizeof *op);

        op->name = arena_slice(&k->arena, op->name);
        op->spec = op->is_delete ? SLICE("") : arena_slice(&k->arena, op->spec);
        op->expect_revision = -1;
        k->bytes += sizeof *op + op->name.n + op->spec.n;
        (void)strmap_put(&k->ops,
                         slice_str(arena_join(&k->arena, slice_str(kind_name(op->kind)), op->name)),
                         op);
    }
    if (k != NULL && k->bytes > KEPT_BYTES_MAX) { /* A long import must not hold an old state. */
        fsm_free(k->before);
        k->before = NULL;
    }
    if (k != NULL) {
        timer_start(&k->expiry, KEPT_MS);
    }
}

bool kept_take(struct call *c, struct slice id)
{
    struct kept *k = kept_find(c, id);
    const struct strmap_entry *e;

    if (k == NULL || k->before == NULL) {
        return false;
    }
    c->change.ops = arena_alloc(&c->arena, k->ops.n_live * sizeof *c->change.ops);
    for (size_t at = 0; (e = strmap_next(&k->ops, &at)) != NULL;) {
        if (kept_differs(k->before, e->value)) {
            c->change.ops[c->change.n_ops++] = *(struct cmd_resource_op *)e->value;
        }
    }
    c->change.kept = k->before;
    k->before = NULL;
    arena_adopt(&c->arena, &k->arena);
    kept_free(k);
    return true;
}

/* Returns the only team that a resource applies to, or "". */
static struct slice kept_team_of(const struct fsm *f, const struct resource *r, struct arena *a)
{
    const struct spec_match *m;
    struct resource key;
    struct spec s;

    if (r->kind == KIND_TEAM) {
        return r->name;
    }
    if ((r->kind != KIND_KEY && r->kind != KIND_BUDGET && r->kind != KIND_LIMIT) ||
        spec_parse(r->kind, r->name, r->spec, a, &s, NULL) != 0) {
        return SLICE("");
    }
    if (r->kind == KIND_KEY) {
        return s.key.team;
    }
    m = r->kind == KIND_BUDGET ? &s.budget.match : &s.limit.match;
    return m->key.n > 0 && fsm_get(f, KIND_KEY, m->key, &key) ? kept_team_of(f, &key, a)
                                                              : match_only(m->team);
}

struct slice kept_team(const struct fsm *before, const struct fsm *after,
                       const struct call_change *change, struct arena *a)
{
    const struct fsm *const sides[] = {before, after};
    struct slice only = SLICE("");
    struct resource r;

    for (const struct cmd_resource_op *op = change->ops; op < change->ops + change->n_ops; op++) {
        for (size_t i = 0; i < ARRAY_LEN(sides) && kept_affects_requests(op); i++) {
            if (fsm_get(sides[i], op->kind, op->name, &r)) {
                const struct slice team = kept_team_of(sides[i], &r, a);

                if (team.n == 0 || (only.n > 0 && !slice_eq(team, only))) {
                    return SLICE("");
                }
                only = team;
            }
        }
    }
    return only;
}

void kept_clear(struct api *a)
{
    LIST_EACH_SAFE (it, &a->kept) {
        kept_free(LIST_ENTRY(it, struct kept, link));
    }
}
