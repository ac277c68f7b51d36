/* What a team admin may see and change. A kind that is not named here is neither.
 *
 *   seen:    the team; its users, keys and datasets; budgets and limits that match it or one of its
 *            keys; its prompts, and the shared ones
 *   changed: users and keys; budgets and limits for a part of the team
 *
 * The team itself, and what holds for all of it, is set from above. Thread: raft. */
#include "node/admin/api/api_i.h"

static bool subtree_find(const struct call *c, enum kind k, struct slice name, struct resource *ret)
{
    return name.n > 0 && fsm_get(consensus_fsm(c->api->cfg.consensus), k, name, ret);
}

/* NULL: it is neither a budget nor a limit. */
static const struct spec_match *subtree_match(const struct spec *s)
{
    return s->kind == KIND_BUDGET  ? &s->budget.match
           : s->kind == KIND_LIMIT ? &s->limit.match
                                   : NULL;
}

static struct slice subtree_team(const struct spec *s)
{
    const struct spec_match *m = subtree_match(s);

    return m != NULL                 ? m->team
           : s->kind == KIND_KEY     ? s->key.team
           : s->kind == KIND_USER    ? s->user.team
           : s->kind == KIND_DATASET ? s->dataset.team
           : s->kind == KIND_PROMPT  ? s->prompt.team
                                     : SLICE("");
}

/* Whether @test holds of the parsed resource. Lists are long: nothing stays in the call's arena. */
static bool subtree_test(const struct call *c, const struct resource *r,
                         bool (*test)(const struct call *c, const struct spec *s))
{
    struct errmsg err = {{0}};
    struct arena arena;
    struct spec spec;
    bool holds;

    arena_init(&arena, NULL);
    holds = spec_parse(r->kind, r->name, r->spec, &arena, &spec, &err) == 0 && test(c, &spec);
    arena_deinit(&arena);
    return holds;
}

static bool subtree_is_own(const struct call *c, const struct spec *s)
{
    const struct spec_match *m = subtree_match(s);

    return slice_eq(subtree_team(s), c->within) ||
           (s->kind == KIND_PROMPT && s->prompt.team.n == 0) ||
           (m != NULL && m->team.n == 0 && subtree_shows(c, KIND_KEY, m->key));
}

bool subtree_shows(const struct call *c, enum kind k, struct slice name)
{
    struct resource r;

    if (c->within.n == 0) {
        return true;
    }
    if (k == KIND_TEAM) {
        return slice_eq(name, c->within);
    }
    if (k == KIND_BUDGET || k == KIND_LIMIT) {
        name.n = slice_find(name, '/'); /* What `each` has made belongs where its pattern does. */
    }
    return subtree_find(c, k, name, &r) && subtree_test(c, &r, subtree_is_own);
}

/* --- changes --- */

/* What is not there yet is made by the same change, and checked then; or the change fails. */
static bool subtree_may_name(const struct call *c, enum kind k, struct slice name)
{
    struct resource r;

    return !subtree_find(c, k, name, &r) || subtree_shows(c, k, name);
}

static bool subtree_may_replace(const struct call *c, const struct spec *s)
{
    const struct spec_match *m = subtree_match(s);

    if (!slice_eq(subtree_team(s), c->within)) {
        return false;
    }
    if (m != NULL) {
        struct slice each = s->kind == KIND_BUDGET ? s->budget.each : s->limit.each;
        return m->key.n + m->user.n + each.n > 0 && subtree_may_name(c, KIND_KEY, m->key);
    }
    return s->kind == KIND_KEY || s->kind == KIND_USER;
}

/* Some rights of a key reach beyond its team: to the shared prompts, the sums of the organisation,
 * the logins of a group, a vendor without a budget. Such a key can only be revoked or deleted. */
static bool subtree_may_write(const struct call *c, const struct spec *s)
{
    const struct spec_key *k = &s->key;

    return subtree_may_replace(c, s) &&
           (s->kind != KIND_KEY ||
            (!k->can_prompts && !k->see_amounts && k->oidc_group.n == 0 &&
             k->byok == SPEC_BYOK_REFUSE && subtree_may_name(c, KIND_USER, k->user)));
}

/* Whether @op revokes a key and leaves it whose it is. Another user could not be deleted any more,
 * and the members of another group would be told that their key is revoked. */
static bool subtree_revokes(struct call *c, const struct cmd_resource_op *op)
{
    struct errmsg err = {{0}};
    struct spec was, is;
    struct resource old;

    return op->kind == KIND_KEY && subtree_find(c, KIND_KEY, op->name, &old) &&
           spec_parse(KIND_KEY, op->name, old.spec, &c->arena, &was, &err) == 0 &&
           spec_parse(KIND_KEY, op->name, op->spec, &c->arena, &is, &err) == 0 && is.key.revoked &&
           slice_eq(is.key.team, was.key.team) && slice_eq(is.key.user, was.key.user) &&
           slice_eq(is.key.oidc_group, was.key.oidc_group);
}

static bool subtree_refuse(struct call *c, enum kind k, struct slice name)
{
    const char *hint = k == KIND_KEY ? " Rights beyond it (can: prompts, see_amounts, byok, "
                                       "oidc_group) are given by an admin."
                       : k == KIND_BUDGET || k == KIND_LIMIT
                           ? " It needs match.team, and match.key, match.user or each."
                           : "";

    call_error(c, 403, "forbidden", "%s %.*s: %.*s may only change what is below the team %.*s.%s",
               kind_name(k), SLICE_FMT(name), SLICE_FMT(c->who), SLICE_FMT(c->within), hint);
    return false;
}

bool subtree_may_touch(struct call *c, enum kind k, struct slice name)
{
    struct resource old;

    if (c->within.n == 0) {
        return true;
    }
    if ((k != KIND_KEY && k != KIND_USER && k != KIND_BUDGET && k != KIND_LIMIT) ||
        spec_is_child(name) ||
        (subtree_find(c, k, name, &old) && !subtree_test(c, &old, subtree_may_replace))) {
        return subtree_refuse(c, k, name);
    }
    return true;
}

/* A budget made under the name of a deleted one takes over its account, whoever's that was. */
static bool subtree_inherits(const struct call *c, const struct cmd_resource_op *op)
{
    struct account_view a;

    return op->kind == KIND_BUDGET && !op->is_delete &&
           fsm_account_by_budget(consensus_fsm(c->api->cfg.consensus), op->name, &a) == 0 &&
           (a.posted != 0 || a.held != 0 || a.presumed != 0);
}

bool subtree_may_change(struct call *c)
{
    for (size_t i = 0; i < c->n_ops && c->within.n > 0; i++) {
        struct cmd_resource_op *op = &c->ops[i];
        struct resource old, next = {.kind = op->kind, .name = op->name, .spec = op->spec};
        int64_t checked = subtree_find(c, op->kind, op->name, &old) ? (int64_t)old.revision : 0;
        if (!subtree_may_touch(c, op->kind, op->name)) {
            return false;
        }
        if (!op->is_delete && !subtree_test(c, &next, subtree_may_write) &&
            !subtree_revokes(c, op)) {
            return subtree_refuse(c, op->kind, op->name);
        }
        if (checked == 0 && subtree_inherits(c, op)) {
            call_error(c, 409, "conflict",
                       "budget %.*s: a deleted budget's spending is still kept under this name. "
                       "Choose another, or ask an admin.",
                       SLICE_FMT(op->name));
            return false;
        }
        /* By the time that it is applied, the name may be another team's. */
        if (op->expect_revision >= 0 && op->expect_revision != checked) {
            call_error(c, 409, "conflict", "%s %.*s: its revision is %lld, not %lld",
                       kind_name(op->kind), SLICE_FMT(op->name), (long long)checked,
                       (long long)op->expect_revision);
            return false;
        }
        op->expect_revision = checked;
    }
    return true;
}
