/* Resources: puts and deletes of one command happen all or not at all.
 *
 * The tables are changed as if everything were fine, then looked at as a whole: every name that a
 * changed resource refers to must exist, nothing that was deleted may still be referred to. When
 * something is wrong the clones taken before (which cost nothing) are put back. Budgets touch the
 * ledger only after that. */
#include "base/check.h"
#include "raft/state/changes/fsm_child_aside.h"
#include "raft/state/changes/fsm_match.h"
#include "raft/state/conditions/fsm_condition.h"
#include "raft/state/each/fsm_each_scope.h"
#include "raft/state/each/ledger_raise.h"
#include "raft/state/each/ledger_regroup.h"
#include "raft/state/fsm_annotation.h"
#include "raft/state/fsm_i.h"
#include "raft/state/ledger.h"
#include "raft/state/ledger_loss.h"
#include "raft/state/levels/fsm_compatibility.h"
#include "raft/state/months/month_account.h"
#include "raft/state/months/month_setting.h"
#include "raft/state/people/ended_secrets.h"
#include "raft/state/people/owner.h"
#include "raft/state/people/provenance.h"
#include "raft/state/plan/ledger_plan.h"
#include "raft/state/pool/ledger_pool.h"
#include "raft/state/quotas/team_since.h"
#include "raft/state/usage_flat.h"

static int fsm_resource_read(struct slice key, struct slice value, struct resource *r)
{
    struct record_reader k = {key, false}, v = {value, false};
    uint8_t kind = record_u8(&k);

    if (k.bad || kind >= KIND_N_ || k.rest.n == 0 || k.rest.n > NAME_BYTES_MAX) {
        return Q_EPROTO;
    }
    r->kind = (enum kind)kind;
    r->name = k.rest;
    r->revision = record_var(&v);
    r->changed_ms = (int64_t)record_var(&v);
    r->spec = v.rest;
    return v.bad ? Q_EPROTO : 0;
}

int fsm_resource_bind(void *head, struct slice key, struct slice value)
{
    struct resource r;

    (void)head; /* Records are small and many: they are read when they are asked for. */
    return fsm_resource_read(key, value, &r);
}

static struct slice fsm_resource_key(char out[NAME_BYTES_MAX + 1], enum kind k, struct slice name)
{
    ASSERT(name.n <= NAME_BYTES_MAX);
    out[0] = (char)k;
    if (name.n > 0) {
        memcpy(out + 1, name.p, name.n);
    }
    return slice_of(out, name.n + 1);
}

bool fsm_resource_of(const struct table_rec *rec, struct resource *ret)
{
    struct resource r;
    int rv;

    if (rec == NULL) {
        return false;
    }
    rv = fsm_resource_read(table_key(rec), table_value(rec), ret != NULL ? ret : &r);
    ASSERT(rv == 0); /* It was looked at when it came in. */
    return true;
}

bool fsm_get(const struct fsm *f, enum kind k, struct slice name, struct resource *ret)
{
    char key[NAME_BYTES_MAX + 1];

    return name.n > 0 && name.n <= NAME_BYTES_MAX &&
           fsm_resource_of(
               table_get(&f->tables[FSM_T_RESOURCE],
                         fsm_reads_note(f, FSM_T_RESOURCE, fsm_resource_key(key, k, name))),
               ret);
}

bool fsm_next(const struct fsm *f, enum kind k, struct resource *at)
{
    char key[NAME_BYTES_MAX + 1];

    (void)fsm_reads_note(f, FSM_T_RESOURCE, fsm_resource_key(key, k, SLICE("")));
    return fsm_resource_of(
               table_next(&f->tables[FSM_T_RESOURCE], fsm_resource_key(key, k, at->name), false),
               at) &&
           at->kind == k;
}

/* --- references --- */

struct fsm_refs {
    struct {
        enum kind kind;
        struct slice name;
    } of[2 * ROUTE_TARGETS_MAX + PRICED_CALLS_MAX * PRICED_CALL_TEAMS_MAX + 4];
    size_t n;
};
static_assert(3 * FIELD_SEVERAL_MAX + 16 <= PRICED_CALLS_MAX * PRICED_CALL_TEAMS_MAX,
              "a rule's teams, providers and exceptions have room");

static void fsm_refs_add(struct fsm_refs *r, enum kind kind, struct slice name)
{
    bool built_in = kind == KIND_PROVIDER && slice_eq(name, SLICE("sim"));

    if (name.n == 0 || built_in) {
        return;
    }
    ASSERT(r->n < ARRAY_LEN(r->of));
    r->of[r->n].kind = kind;
    r->of[r->n++].name = name;
}

static void fsm_refs_list(struct fsm_refs *r, enum kind kind, struct slice list)
{
    while (list.n > 0) {
        fsm_refs_add(r, kind, split_next(&list, ','));
    }
}

/* Every name of a resource that the table knows of. Its order is that of the rows: which one is
 * missing first is part of the answer. */
static void fsm_refs_fields(struct fsm_refs *r, const struct field_table *t, const char *from)
{
    for (size_t i = 0; i < t->n; i++) {
        const struct field *f = &t->rows[i];
        struct slice name;
        if (f->type == FIELD_NAME) {
            memcpy(&name, from + f->at, sizeof name);
            ((f->flags & FIELD_SEVERAL) != 0 ? fsm_refs_list : fsm_refs_add)(r, (enum kind)f->of,
                                                                             name);
        } else if (f->type == FIELD_OBJECT && strcmp(f->name, "borrow") != 0) {
            /* A budget that refers to a budget is its child, so pool/fsm_pool.c checks that one. */
            fsm_refs_fields(r, f->table, from + f->at);
        }
    }
}

static void fsm_refs_targets(struct fsm_refs *r, const struct spec_targets *t)
{
    for (size_t i = 0; i < t->n; i++) {
        fsm_refs_add(r, KIND_PROVIDER, t->of[i].provider);
        fsm_refs_add(r, KIND_ROUTE, t->of[i].route);
    }
}

static void fsm_refs_of(const struct spec *s, struct fsm_refs *r)
{
    r->n = 0;
    /* All members of the union begin where the first does. */
    fsm_refs_fields(r, kind_table(s->kind), (const char *)s + offsetof(struct spec, provider));
    if ((s->kind == KIND_BUDGET || s->kind == KIND_LIMIT) &&
        match_is_each_team(s->kind == KIND_BUDGET ? s->budget.each : s->limit.each)) {
        fsm_refs_add(r, KIND_TEAM, SLICE(EACH_ALL_TEAMS));
        fsm_refs_list(r, KIND_TEAM,
                      s->kind == KIND_BUDGET ? s->budget.excepted : s->limit.excepted);
    }
    if (s->kind == KIND_MODEL) {
        fsm_refs_add(r, KIND_PROVIDER, s->model.provider);
    }
    if (s->kind == KIND_ROUTE) {
        fsm_refs_targets(r, &s->route.targets);
        fsm_refs_targets(r, &s->route.fallbacks);
    }
    for (size_t i = 0; s->kind == KIND_GUARDRAIL && i < s->guardrail.n_checks; i++) {
        fsm_refs_add(r, KIND_PROVIDER, s->guardrail.checks[i].provider);
    }
    for (size_t i = 0; s->kind == KIND_AUTHORIZER && i < s->authorizer.keys.n; i++) {
        fsm_refs_add(r, KIND_KEY, s->authorizer.keys.of[i]);
    }
    for (size_t i = 0; s->kind == KIND_PROVIDER && i < s->provider.priced_calls.n; i++) {
        for (size_t k = 0; k < s->provider.priced_calls.of[i].n_teams; k++) {
            fsm_refs_add(r, KIND_TEAM, s->provider.priced_calls.of[i].teams[k]);
        }
    }
}

/* FSM_X_REF: kind, name, 0, by-kind, by-name. */
static struct buf *fsm_ref_key(struct fsm *f, enum kind kind, struct slice name)
{
    struct buf *k = fsm_key(f);

    buf_add_u8(k, (uint8_t)kind);
    buf_add_slice(k, name);
    buf_add_u8(k, 0);
    return k;
}

static void fsm_ref_write(struct fsm *f, const struct fsm_refs *refs, enum kind by,
                          struct slice by_name, bool add)
{
    for (size_t i = 0; i < refs->n; i++) {
        struct buf *k = fsm_ref_key(f, refs->of[i].kind, refs->of[i].name);
        buf_add_u8(k, (uint8_t)by);
        buf_add_slice(k, by_name);
        if (add) {
            (void)fsm_value(f);
            fsm_put(f, FSM_X_REF);
        } else {
            (void)table_remove(&f->tables[FSM_X_REF], buf_slice(k));
        }
    }
}

/* Somebody who refers to (kind, name): "key ci". False when nobody does. A child of a budget or
 * limit with `each` does not count: either its parent refers to the same, or it is behind and
 * about to follow. */
static bool fsm_ref_by(struct fsm *f, enum kind kind, struct slice name, enum kind *ret_by,
                       struct slice *ret_name)
{
    struct buf *k = fsm_ref_key(f, kind, name);
    const size_t n = k->n;
    char past[NAME_BYTES_MAX + 1];
    const struct table_rec *rec;

    while ((rec = table_next(&f->tables[FSM_X_REF], buf_slice(k), true)) != NULL &&
           slice_starts(table_key(rec), slice_of(k->p, n))) {
        const struct slice key = table_key(rec);

        *ret_by = (enum kind)key.p[n];
        *ret_name = slice_of(key.p + n + 1, key.n - n - 1);
        if (f->s.level < EACH_LEVEL_SLICES || (*ret_by != KIND_BUDGET && *ret_by != KIND_LIMIT) ||
            !spec_is_child(*ret_name)) {
            return true;
        }
        k->n = n;
        buf_add_u8(k, (uint8_t)*ret_by);
        buf_add_slice(k, fsm_each_past(*ret_name, past));
    }
    return false;
}

int fsm_resource_index(struct fsm *f, const struct resource *r, struct errmsg *err)
{
    struct fsm_refs refs;
    struct arena arena;
    struct spec s;
    int rv;

    arena_init(&arena, NULL);
    rv = spec_parse(r->kind, r->name, r->spec, &arena, &s, err);
    if (rv == 0) {
        fsm_refs_of(&s, &refs);
        fsm_ref_write(f, &refs, r->kind, r->name, true);
        fsm_quota_count(f, r, &s, true);
        fsm_annotation_index(f, r, &s, true);
    }
    if (rv == 0 && r->kind == KIND_BUDGET) {
        fsm_budget_index(f, r->name, &s.budget);
    }
    arena_deinit(&arena);
    return rv;
}

/* --- one operation --- */

/* Whether it is a budget or limit whose children may follow it late: see fsm_each.c. */
static bool fsm_resource_may_lag(const struct fsm *f, enum kind kind)
{
    return f->s.level >= QUOTA_EACH_LEVEL && (kind == KIND_BUDGET || kind == KIND_LIMIT);
}

static void fsm_resource_unindex(struct fsm *f, const struct resource *old)
{
    struct fsm_refs refs;
    struct errmsg err;
    struct spec s;
    int rv = spec_parse(old->kind, old->name, old->spec, &f->arena, &s, &err);

    ASSERT(rv == 0); /* It was parsed when it came in. */
    fsm_refs_of(&s, &refs);
    fsm_ref_write(f, &refs, old->kind, old->name, false);
    fsm_quota_count(f, old, &s, false);
    fsm_annotation_index(f, old, &s, false);
}

static int fsm_resource_expect(const struct fsm *f, const struct cmd_resource_op *op,
                               const struct resource *old, struct fsm_result *ret)
{
    if (op->expect_revision == 0 && old != NULL && old->revision != 0) {
        fsm_result_fail(ret, Q_ECONFLICT, "%s %.*s exists already", kind_name(op->kind),
                        SLICE_FMT(op->name));
    } else if (op->expect_revision >= 0 &&
               (uint64_t)op->expect_revision != (old != NULL ? old->revision : 0)) {
        fsm_result_fail(ret, Q_ECONFLICT, "%s %.*s: its revision is %llu, not %lld",
                        kind_name(op->kind), SLICE_FMT(op->name),
                        (unsigned long long)(old != NULL ? old->revision : 0),
                        (long long)op->expect_revision);
    } else if (old != NULL && old->revision == f->s.revision + 1) {
        fsm_result_fail(ret, Q_EINVAL, "%s %.*s is named twice", kind_name(op->kind),
                        SLICE_FMT(op->name));
    } else if (op->is_delete && old == NULL) {
        fsm_result_fail(ret, Q_ENOTFOUND, "%s %.*s does not exist", kind_name(op->kind),
                        SLICE_FMT(op->name));
    }
    return ret->status;
}

static void fsm_resource_put(struct fsm *f, const struct cmd_resource_op *op, uint64_t revision)
{
    struct buf *v = fsm_value(f);
    char key[NAME_BYTES_MAX + 1];

    buf_add_slice(fsm_key(f), fsm_resource_key(key, op->kind, op->name));
    record_add_var(v, revision);
    record_add_var(v, (uint64_t)f->s.now_ms);
    buf_add_slice(v, op->spec);
    fsm_put(f, FSM_T_RESOURCE);
}

void fsm_resource_preset(struct fsm *f, enum kind kind, struct slice name, struct slice spec)
{
    fsm_resource_put(f, &(struct cmd_resource_op){.kind = kind, .name = name, .spec = spec}, 0);
}

void fsm_resource_redate(struct fsm *f, const struct resource *r, int64_t changed_ms)
{
    struct resource now = *r;
    char key[NAME_BYTES_MAX + 1];
    struct buf *v;
    int rv;

    now.changed_ms = changed_ms;
    fsm_resource_unindex(f, r);
    rv = fsm_resource_index(f, &now, NULL);
    ASSERT(rv == 0);
    buf_add_slice(fsm_key(f), fsm_resource_key(key, r->kind, r->name));
    v = fsm_value(f);
    record_add_var(v, r->revision);
    record_add_var(v, (uint64_t)changed_ms);
    buf_add_slice(v, r->spec);
    fsm_put(f, FSM_T_RESOURCE);
}

void fsm_resource_restate(struct fsm *f, const struct resource *r, struct slice spec)
{
    const struct resource now = {r->kind, r->name, spec, f->s.revision + 1, f->s.now_ms};
    struct spec s;
    int rv;

    if (spec_parse(r->kind, r->name, spec, &f->arena, &s, NULL) != 0) {
        return;
    }
    fsm_resource_unindex(f, r);
    rv = fsm_resource_index(f, &now, NULL);
    ASSERT(rv == 0);
    fsm_resource_put(f, &(struct cmd_resource_op){.kind = r->kind, .name = r->name, .spec = spec},
                     now.revision);
    f->s.kind_revision[r->kind] = ++f->s.revision;
}

static void fsm_resource_delete(struct fsm *f, const struct cmd_resource_op *op)
{
    char key[NAME_BYTES_MAX + 1];

    (void)table_remove(&f->tables[FSM_T_RESOURCE], fsm_resource_key(key, op->kind, op->name));
}

/* @spec is filled for puts; *@ret_changed tells whether anything is different. */
static int fsm_resource_op(struct fsm *f, const struct cmd *c, const struct cmd_resource_op *op,
                           struct spec *spec, bool *ret_changed, struct fsm_result *ret)
{
    struct resource found = {.revision = 0};
    const struct resource *old = fsm_get(f, op->kind, op->name, &found) ? &found : NULL;
    struct fsm_refs refs;
    struct errmsg err = {{0}};

    *ret_changed = false;
    if ((!op->is_delete && spec_parse(op->kind, op->name, op->spec, &f->arena, spec, &err) != 0) ||
        (f->s.level >= LEVEL_ONE_BEHAVIOR && fsm_compatibility_check(op, spec, &err) != 0)) {
        fsm_result_fail(ret, Q_EINVAL, "%s %.*s: %s", kind_name(op->kind), SLICE_FMT(op->name),
                        err.text);
        return Q_EINVAL;
    }
    if (fsm_resource_expect(f, op, old, ret) != 0) {
        return ret->status;
    }
    /* A child gets a new revision in any case, which shows that it has followed its parent. */
    if (!op->is_delete && old != NULL && slice_eq(old->spec, op->spec) &&
        !(fsm_resource_may_lag(f, op->kind) && spec_is_child(op->name))) {
        return 0;
    }
    if (!op->is_delete && op->kind == KIND_BUDGET &&
        ledger_budget_check(f, op->name, &spec->budget, &ret->err) != 0) {
        ret->status = Q_EINVAL;
        return Q_EINVAL;
    }
    if (!op->is_delete && op->kind == KIND_OBJECT) {
        ledger_job_check(f, c, &found, &spec->object, ret);
    }
    if (ret->status != 0) {
        return ret->status;
    }
    *ret_changed = true;
    if (old != NULL) {
        fsm_resource_unindex(f, old);
    }
    if (op->is_delete) {
        fsm_resource_delete(f, op);
        return 0;
    }
    fsm_refs_of(spec, &refs);
    fsm_ref_write(f, &refs, op->kind, op->name, true);
    fsm_resource_put(f, op, f->s.revision + 1);
    found = (struct resource){op->kind, op->name, op->spec, 0, f->s.now_ms};
    fsm_quota_count(f, &found, spec, true);
    fsm_annotation_index(f, &found, spec, true);
    return 0;
}

/* --- users and their keys --- */

bool fsm_spec_of(struct fsm *f, enum kind kind, struct slice name, struct spec *ret)
{
    struct errmsg err;
    struct resource r;

    return fsm_get(f, kind, name, &r) && spec_parse(kind, name, r.spec, &f->arena, ret, &err) == 0;
}

static void fsm_user_check_key(struct fsm *f, struct slice user, struct slice user_team,
                               struct slice key, struct slice key_team, struct fsm_result *ret)
{
    if (user_team.n > 0 && !slice_eq(user_team, key_team) && fsm_level(f) >= CMD_LEVEL_USER_TEAM) {
        fsm_result_fail(ret, Q_EINVAL, "key %.*s is of team %.*s, and its user %.*s of team %.*s",
                        SLICE_FMT(key), SLICE_FMT(key_team.n > 0 ? key_team : SLICE("(none)")),
                        SLICE_FMT(user), SLICE_FMT(user_team));
    }
}

/* A user's keys are of the user's team: what one spends is spent by the other. */
static void fsm_user_check(struct fsm *f, const struct cmd_resource_op *op, const struct spec *s,
                           struct fsm_result *ret)
{
    const struct people people = people_of(f);
    struct slice key = SLICE("");
    struct spec other;

    /* The request may have been under way when the lockout deleted the other personal keys. */
    if (op->kind == KIND_KEY && !s->key.revoked &&
        people_is_locked_out(&people, s->key.personal.user)) {
        fsm_result_fail(ret, Q_EINVAL, "key %.*s: its user has been deactivated",
                        SLICE_FMT(op->name));
    }
    if (op->kind == KIND_KEY && s->key.user.n > 0 &&
        fsm_spec_of(f, KIND_USER, s->key.user, &other)) {
        fsm_user_check_key(f, s->key.user, other.user.team, op->name, s->key.team, ret);
    }
    while (op->kind == KIND_USER && s->user.team.n > 0 && ret->status == 0 &&
           fsm_referrer_next(f, KIND_USER, op->name, KIND_KEY, &key)) {
        if (fsm_spec_of(f, KIND_KEY, key, &other)) {
            fsm_user_check_key(f, op->name, s->user.team, key, other.key.team, ret);
        }
    }
}

/* --- the command --- */

/* With @fault, which may be NULL, it reports all that are missing. */
static int fsm_resource_check_refs(struct fsm *f, const struct cmd_resource_op *op,
                                   const struct spec *s, fsm_fault_cb fault, void *arg,
                                   struct fsm_result *ret)
{
    struct fsm_refs refs;
    struct slice by_name;
    enum kind by;

    if (!fsm_get(f, op->kind, op->name, NULL)) {
        bool built_in = op->kind == KIND_PROVIDER && slice_eq(op->name, SLICE("sim"));
        if (!built_in && !fsm_resource_may_lag(f, op->kind) &&
            fsm_ref_by(f, op->kind, op->name, &by, &by_name)) {
            fsm_result_fail(ret, Q_EINVAL, "%s %.*s: %s %.*s still refers to it",
                            kind_name(op->kind), SLICE_FMT(op->name), kind_name(by),
                            SLICE_FMT(by_name));
        }
        return ret->status;
    }
    if (op->is_delete) {
        return 0;
    }
    fsm_refs_of(s, &refs);
    for (size_t i = 0; i < refs.n; i++) {
        if (!fsm_get(f, refs.of[i].kind, refs.of[i].name, NULL) &&
            !slice_eq(refs.of[i].name, SLICE(EACH_ALL_TEAMS))) {
            fsm_result_fail(ret, Q_EINVAL, "%s %.*s: it refers to %s %.*s, which does not exist",
                            kind_name(op->kind), SLICE_FMT(op->name), kind_name(refs.of[i].kind),
                            SLICE_FMT(refs.of[i].name));
            if (fault == NULL) {
                return ret->status;
            }
            fault(arg, ret->err.text);
        }
    }
    fsm_user_check(f, op, s, ret);
    return ret->status;
}

/* What an accepted change means to the ledger and to the pools of permits. */
static void fsm_resource_effect(struct fsm *f, const struct cmd_resource_op *op,
                                const struct spec *s)
{
    if (op->is_delete && (op->kind == KIND_BUDGET || op->kind == KIND_LIMIT)) {
        fsm_each_team_release(f, op->kind, op->name, EACH_LIVE);
    }
    if (op->kind == KIND_BUDGET) {
        ledger_pool_set_terms(f, op->name, op->is_delete ? NULL : &s->budget);
    }
    if (op->kind == KIND_BUDGET && op->is_delete) {
        ledger_budget_drop(f, op->name);
        fsm_budget_index(f, op->name, NULL);
    } else if (op->kind == KIND_BUDGET && s->budget.each.n > 0) {
        ledger_budget_drop(f, op->name); /* Its children hold what it would. */
        fsm_budget_index(f, op->name, &s->budget);
    } else if (op->kind == KIND_BUDGET) {
        ledger_budget_set(f, op->name, &s->budget);
        fsm_budget_index(f, op->name, &s->budget);
    } else if (op->kind == KIND_LIMIT) {
        permit_set(f, KIND_LIMIT, op->name,
                   op->is_delete || s->limit.each.n > 0 ? NULL : &s->limit.rates);
    } else if (op->kind == KIND_PROVIDER) {
        permit_set(f, KIND_PROVIDER, op->name, op->is_delete ? NULL : &s->provider.rates);
        if (op->is_delete || !s->provider.learn_limits) {
            permit_forget(f, op->name);
        }
        if (op->is_delete) {
            incident_drop_provider(f, op->name); /* Its events depend on the breakers. */
            breaker_drop_provider(f, op->name);
        }
    } else if (op->kind == KIND_WEBHOOK && op->is_delete) {
        fsm_hook_drop(f, op->name);
    } else if (op->kind == KIND_WEBHOOK) {
        fsm_hook_set(f, op->name, s->webhook.audit);
        fsm_hook_set_usage(f, op->name, s->webhook.usage);
    } else if (op->kind == KIND_BACKUP && op->is_delete) {
        fsm_backup_drop(f, op->name);
    } else if (op->kind == KIND_TEAM && op->is_delete) {
        fsm_note_drop_team(f, op->name);
        team_since_note_deletion(f, op->name);
    } else if (op->kind == KIND_KEY) {
        fsm_child_follow_root(f, op->name, op->is_delete ? NULL : &s->key);
    }
    if (op->kind == KIND_BUDGET) {
        month_account_follow(f, op->name, op->is_delete ? NULL : &s->budget);
        ledger_raise_follow(f, op->name, op->is_delete ? NULL : &s->budget);
    }
    if (op->kind == KIND_BUDGET && !op->is_delete && s->budget.each.n > 0) {
        fsm_child_review_values(f, op->name, &s->budget);
    }
    if (op->is_delete && f->tables[FSM_T_CONDITION].n > 0) {
        fsm_condition_drop(f, op->kind, op->name);
        if (op->kind == KIND_PROVIDER) { /* See fsm_unknown.h. */
            fsm_condition_drop(f, KIND_MODEL, op->name);
        }
    }
}

/* What clients' requests make would push operators' changes out of the audit log. */
static bool fsm_resource_is_noted(const struct cmd *c, const struct cmd_resource_op *op)
{
    if (op->kind == KIND_OBJECT) {
        return c->who.n > 0;
    }
    return (op->kind != KIND_BUDGET && op->kind != KIND_LIMIT) || !spec_is_child(op->name);
}

/* @was: the resources before the command. */
static void fsm_resource_commit(struct fsm *f, const struct cmd *c, const struct spec *specs,
                                const bool *changed, const struct table *was)
{
    char key[NAME_BYTES_MAX + 1];
    bool any = false, teams_gone = false;

    for (size_t i = 0; i < c->resources.n; i++) {
        const struct cmd_resource_op *op = &c->resources.ops[i];
        struct resource old = {.revision = 0};
        if (!changed[i]) {
            continue;
        }
        any = true;
        (void)fsm_resource_of(table_get(was, fsm_resource_key(key, op->kind, op->name)), &old);
        if (op->kind == KIND_PROVIDER) {
            usage_flat_change(f, op->name, &old, op->is_delete ? 0 : specs[i].provider.flat_pusd);
        }
        if (op->kind == KIND_SETTING && slice_eq(op->name, SLICE(SETTING_REPORTING))) {
            month_setting_keep(f, &old);
        }
        if (op->kind == KIND_OBJECT) {
            ledger_job_follow(f, &old, op->is_delete ? NULL : &specs[i].object);
        }
        if (op->kind == KIND_OBJECT && !op->is_delete) {
            ledger_job_settle(f, c, &old, &specs[i].object);
        }
        if (op->kind == KIND_DATASET && (op->is_delete || old.revision == 0)) {
            fsm_authored_dataset(f, op->name, op->is_delete);
        }
        if (op->is_delete && f->tables[FSM_T_MCP_LOGIN].n > 0) {
            fsm_mcp_login_drop(f, &old);
        }
        if (fsm_resource_is_noted(c, op)) {
            fsm_note_resource(f, c, op, old.spec);
        }
        if (op->kind == KIND_KEY) {
            provenance_follow_key(f, c, op->name, &old, op->is_delete ? NULL : &specs[i].key);
            ended_secrets_follow_key(f, &old, op->is_delete ? NULL : &specs[i].key);
        }
        if (op->kind == KIND_KEY && old.revision != 0) {
            fsm_child_follow_personal(f, &old);
        }
        if (op->is_delete && op->kind == KIND_BUDGET) {
            fsm_budget_request_drop(f, c, op->name);
        } else if (op->kind == KIND_BUDGET && old.revision != 0) {
            ledger_budget_continue(f, &old, &specs[i].budget);
        }
        f->s.kind_revision[op->kind] = f->s.revision + 1;
        if (op->kind == KIND_BUDGET && !op->is_delete) {
            ledger_regroup_begin(f, op->name, &old, &specs[i].budget);
        }
        fsm_resource_effect(f, op, &specs[i]);
        if (op->kind == KIND_BUDGET) {
            ledger_plan_edited(f, c, op->name, &old, op->is_delete ? NULL : &specs[i].budget);
        }
        teams_gone = teams_gone || (op->kind == KIND_TEAM && op->is_delete);
    }
    if (teams_gone) {
        fsm_token_drop_orphans(f, c);
    }
    fsm_quota_begin(f);
    f->s.revision += any;
    if (any && f->s.kind_revision[KIND_BUDGET] == f->s.revision) {
        ledger_regroup_hurry(f);
    }
}

/* A resource that is wrong exists all the same, so that those which refer to it are not blamed. */
void fsm_find_faults(const struct fsm *f, const struct cmd *c, const bool *is_invalid,
                     fsm_fault_cb fault, void *arg)
{
    struct fsm *copy = fsm_clone(f);
    const struct cmd_resource_op *ops = c->resources.ops;
    struct spec *specs = arena_zalloc(&copy->arena, (c->resources.n + 1) * sizeof *specs);
    bool *changed = arena_zalloc(&copy->arena, (c->resources.n + 1) * sizeof *changed);

    for (size_t i = 0; i < c->resources.n; i++) {
        struct fsm_result result = {.status = 0};

        if ((is_invalid == NULL || !is_invalid[i]) &&
            fsm_resource_op(copy, c, &ops[i], &specs[i], &changed[i], &result) != 0) {
            fault(arg, result.err.text);
        }
    }
    for (size_t i = 0; i < c->resources.n; i++) {
        if (!ops[i].is_delete && !fsm_get(copy, ops[i].kind, ops[i].name, NULL) &&
            ops[i].name.n > 0 && ops[i].name.n <= NAME_BYTES_MAX) {
            fsm_resource_preset(copy, ops[i].kind, ops[i].name, SLICE("{}"));
        }
    }
    for (size_t i = 0; i < c->resources.n; i++) {
        struct fsm_result result = {.status = 0};

        if (changed[i] && !ops[i].is_delete &&
            fsm_resource_check_refs(copy, &ops[i], &specs[i], fault, arg, &result) == 0 &&
            is_invalid == NULL) {
            fsm_match_check(copy, &ops[i], &specs[i], true, &result);
            ledger_pool_check_change(copy, &ops[i], &specs[i], &result);
        }
        if (result.status != 0) {
            fault(arg, result.err.text);
        }
    }
    fsm_free(copy);
}

void fsm_resource_apply(struct fsm *f, const struct cmd *asked, struct fsm_result *ret)
{
    const struct cmd with_rules = fsm_match_expand(f, asked);
    const struct cmd all = fsm_each_expand(f, &with_rules), *c = &all;
    struct table resources = table_clone(&f->tables[FSM_T_RESOURCE]);
    struct table refs = table_clone(&f->tables[FSM_X_REF]);
    struct table use = table_clone(&f->tables[FSM_X_QUOTA]);
    struct spec *specs = arena_zalloc(&f->arena, (c->resources.n + 1) * sizeof *specs);
    bool *changed = arena_zalloc(&f->arena, (c->resources.n + 1) * sizeof *changed);

    fsm_quota_check(f, asked, ret);
    for (size_t i = 0; i < c->resources.n && ret->status == 0; i++) {
        (void)fsm_resource_op(f, c, &c->resources.ops[i], &specs[i], &changed[i], ret);
    }
    for (size_t i = 0; i < c->resources.n && ret->status == 0; i++) {
        if (fsm_resource_check_refs(f, &c->resources.ops[i], &specs[i], NULL, NULL, ret) == 0) {
            fsm_match_check(f, &c->resources.ops[i], &specs[i], changed[i], ret);
        }
    }
    for (size_t i = 0; i < c->resources.n && ret->status == 0; i++) {
        ledger_pool_check_change(f, &c->resources.ops[i], &specs[i], ret);
    }
    if (ret->status == 0) {
        fsm_route_check(f, c, specs, ret);
    }
    if (ret->status == 0) {
        fsm_resource_commit(f, c, specs, changed, &resources);
        table_deinit(&resources);
        table_deinit(&refs);
        table_deinit(&use);
        if (f->s.kind_revision[KIND_SETTING] == f->s.revision) {
            people_follow_compatibility(f);
            owner_follow_compatibility(f);
        }
    } else {
        table_deinit(&f->tables[FSM_T_RESOURCE]);
        table_deinit(&f->tables[FSM_X_REF]);
        table_deinit(&f->tables[FSM_X_QUOTA]);
        f->tables[FSM_X_QUOTA] = use;
        f->tables[FSM_T_RESOURCE] = resources;
        f->tables[FSM_X_REF] = refs;
    }
    ret->revision = f->s.revision;
}
