/* Keys, and what they lead to: followed change by change, on the raft loop.
 *
 *        key ──► its team ──► its org        a budget of one of them is in the view while a key
 *         │         │            │           leads to it; a team while a key belongs to it, an org
 *       budgets  budgets      budgets        while such a team does
 *
 * Budgets that ask for no key, team or org (a user's, a tag's, a model's) are open to any key's
 * request, and in the view from the first. So a team that asks nothing costs a node no more than
 * its records in the state machine.
 *
 * What has changed is found by comparing the resources with those of the last time (fsm_resources):
 * nothing can be missed, whatever brought the state here: entries of the log, or a snapshot. A
 * change costs a few ways down the maps, and what it leads to: that of a key not the other keys,
 * that of a team or org not its keys.
 *
 * A way from one moment to another may be long: the first one leads over all keys, one after a
 * snapshot over all that is different. So it can be gone in slices; the state that it goes to is a
 * copy that does not change meanwhile (fsm_clone), and what has changed since is another way. */
#include <string.h>

#include "base/body/body.h"
#include "base/check.h"
#include "base/mem.h"
#include "node/gov/view/coverage.h"
#include "node/gov/view/view_i.h"
#include "raft/state/quotas/team_since.h"

#define SCOPE_STEPS      32 /* What a change costs, beside one step for a record passed over. */
#define SCOPE_STEPS_IDLE 4  /* A team without keys. */
#define SCOPE_STEP_BYTES 64 /* Of a prompt. */

static void scope_spend(struct view_follow *s, size_t steps)
{
    s->steps -= s->steps < steps ? s->steps : steps;
}

/* --- entries --- */

static void scope_entry_free(struct pmap_entry *e)
{
    mem_free(e);
}

static void scope_list_free(struct pmap_entry *e)
{
    struct view_list *l = CONTAINER_OF(e, struct view_list, e);

    for (size_t i = 0; i < l->n; i++) {
        view_budget_unref(l->budgets[i]);
    }
    view_list_free(e);
}

void view_scope_deinit(struct view_scope *s)
{
    pmap_deinit(&s->children);
    pmap_deinit(&s->keys);
    pmap_deinit(&s->grouped);
    pmap_deinit(&s->macs);
    pmap_deinit(&s->teams);
    pmap_deinit(&s->prompts);
    pmap_deinit(&s->budgets.map);
    pmap_deinit(&s->limits.map);
    pmap_deinit(&s->coverage);
    pmap_deinit(&s->coverage_scopes);
}

/* A team that a change may have brought or taken a key. */
struct scope_touched {
    struct list link;
    size_t n;
    char team[];
};

static void scope_touched_free(struct scope_touched *t)
{
    list_remove(&t->link);
    mem_free(t);
}

void view_follow_init(struct view_follow *s, struct view_builder *b)
{
    *s = (struct view_follow){.builder = b};
    pmap_init(&s->now.keys, scope_entry_free);
    pmap_init(&s->now.children, view_child_free);
    pmap_init(&s->now.grouped, scope_entry_free);
    pmap_init(&s->now.macs, scope_entry_free);
    pmap_init(&s->now.teams, scope_entry_free);
    view_lists_init(&s->now.budgets, view_budget_ref, scope_list_free);
    view_limits_init(&s->now.limits);
    coverage_init(&s->now);
    pmap_init(&s->now.prompts, view_prompts_set_free);
    strmap_init(&s->prompt_drafts);
    strmap_init(&s->orgs);
    list_init(&s->touched);
    arena_pool_init(&s->pool);
}

void view_follow_deinit(struct view_follow *s)
{
    while (!list_empty(&s->touched)) {
        scope_touched_free(LIST_FIRST(&s->touched, struct scope_touched, link));
    }
    fsm_changes_free(s->changes);
    view_child_follow_end(s);
    view_prompts_commit(s); /* The drafts go with the scope. */
    strmap_deinit(&s->prompt_drafts);
    view_scope_deinit(&s->now);
    fsm_resources_free(s->was);
    strmap_deinit(&s->orgs);
    arena_pool_deinit(&s->pool);
}

/* --- coverage --- */

static void scope_cover_budget(struct view_follow *s, struct view_budget *b)
{
    b->coverage = coverage_add(&s->now, KIND_BUDGET, b->name, b->revision, &b->spec.match);
}

/* A limit or guardrail has changed. @was or @is is NULL if it is new or has gone. */
static void scope_cover(struct view_follow *s, const struct resource *was,
                        const struct resource *is)
{
    struct arena arena;
    struct spec spec;

    if (was != NULL) {
        coverage_remove(&s->now, was->kind, was->name);
    }
    arena_init(&arena, &s->pool);
    if (is != NULL && !spec_is_child(is->name) && view_parse(&arena, is, &spec)) {
        (void)coverage_add(&s->now, is->kind, is->name, is->revision,
                           is->kind == KIND_LIMIT ? &spec.limit.match : &spec.guardrail.match);
    }
    arena_deinit(&arena);
}

/* --- budgets --- */

/* Requests that have an older view must know before the next one is out: see worker_skip_gone().
 * One of a value that is idle holds them still: its account goes on counting. */
static void scope_budget_gone(struct view_follow *s, struct slice name, bool gone)
{
    struct account_view a;
    struct gacct *acct =
        fsm_account_by_budget(s->f, name, &a) == 0 ? view_builder_acct(s->builder, a.acct) : NULL;

    if (acct != NULL) {
        gone = a.is_pool || (gone && !fsm_budget_rests(s->f, name));
        atomic_store_explicit(&acct->gone, gone, memory_order_release);
    }
}

/* A budget as it is now; NULL: it is not understood here. One reference, the caller's. */
static struct view_budget_entry *scope_budget_new(struct view_follow *s, struct arena *arena,
                                                  const struct resource *r)
{
    struct view_budget_entry *e;
    struct account_view a;
    struct spec spec;

    if (!view_parse(arena, r, &spec) || spec.budget.is_pool) {
        return NULL;
    }
    if (spec.budget.each.n == 0 && fsm_account_by_budget(s->f, r->name, &a) != 0) {
        return NULL;
    }
    e = view_budget_pack(r->name, &spec.budget,
                         spec.budget.each.n == 0 ? view_builder_acct_ref(s->builder, &a) : NULL);
    e->pub.revision = r->revision;
    return e;
}

/* Puts it on its list, in place of itself if it is there. Takes the reference over. */
static void scope_budget_add(struct view_follow *s, struct view_budget_entry *e)
{
    char text[VIEW_LIST_NAME_BYTES];

    scope_cover_budget(s, &e->pub);
    (void)view_list_edit(&s->now.budgets, view_list_of(&e->pub.spec.match, text), e->pub.name,
                         &e->pub);
    s->changed = true;
    view_budget_unref(&e->pub);
}

/* Whether a key leads to it. */
static bool scope_is_reached(const struct view_follow *s, const struct spec_match *m)
{
    switch (view_list_kind_of(m)) {
    case VIEW_LIST_KEY:
        return pmap_get(&s->now.keys, m->key) != NULL;
    case VIEW_LIST_TEAM:
        return pmap_get(&s->now.teams, m->team) != NULL;
    case VIEW_LIST_ORG:
        return strmap_get(&s->orgs, m->org) != NULL;
    case VIEW_LIST_SESSION:
    case VIEW_LIST_TAG:
    case VIEW_LIST_USER:
    case VIEW_LIST_PROVIDER:
    case VIEW_LIST_MODEL:
    case VIEW_LIST_N_:
        break;
    }
    return true;
}

static void scope_budget_drop(struct view_follow *s, struct arena *arena,
                              const struct resource *was)
{
    char text[VIEW_LIST_NAME_BYTES];
    const struct view_list *l;
    struct slice list;
    struct spec spec;

    if (!view_parse(arena, was, &spec)) {
        return;
    }
    list = view_list_of(&spec.budget.match, text);
    l = spec_is_child(was->name) ? view_list_find(&s->now.budgets, list) : NULL;
    for (size_t i = 0; l != NULL && i < l->n; i++) {
        if (slice_eq(l->budgets[i]->name, was->name)) {
            view_builder_tell_changed(s->builder, view_budget_acct(l->budgets[i]));
        }
    }
    if (view_list_edit(&s->now.budgets, list, was->name, NULL)) {
        s->changed = true;
    }
}

/* One budget has changed: @was, @is NULL: it has come, gone. */
static void scope_budget(struct view_follow *s, const struct resource *was,
                         const struct resource *is)
{
    struct view_budget_entry *e;
    struct arena arena;

    arena_init(&arena, &s->pool);
    if (was != NULL) {
        scope_budget_drop(s, &arena, was);
        coverage_remove(&s->now, KIND_BUDGET, was->name);
    }
    scope_budget_gone(s, is != NULL ? is->name : was->name, is == NULL);
    e = is != NULL ? scope_budget_new(s, &arena, is) : NULL;
    if (is != NULL && !spec_is_child(is->name) && is->revision > s->now.budget_revision) {
        s->now.budget_revision = is->revision;
    }
    if (e != NULL && scope_is_reached(s, &e->pub.spec.match)) {
        scope_budget_add(s, e);
    } else if (e != NULL) {
        view_budget_unref(&e->pub);
    }
    arena_deinit(&arena);
}

/* A key, a team or an org is reached now: so are the budgets that ask for it before all else. They
 * are a list, and there is none of that name yet. */
static void scope_enter(struct view_follow *s, enum view_list_kind kind, enum kind of,
                        struct slice name)
{
    const struct view_budget **list = NULL;
    struct slice by = SLICE("");
    char text[VIEW_LIST_NAME_BYTES], past[NAME_BYTES_MAX + 1];
    size_t n = 0, room = 0;
    struct resource r;

    while (fsm_referrer_next(s->f, of, name, KIND_BUDGET, &by)) {
        struct view_budget_entry *e = NULL;
        struct arena arena;
        struct slice budget = by;

        arena_init(&arena, &s->pool);
        /* Children are on their values' lists, and only one of a parent's can be the team's. */
        if (kind != VIEW_LIST_KEY && spec_is_child(by)) {
            budget = kind == VIEW_LIST_TEAM
                         ? fsm_each_name(&arena, slice_of(by.p, slice_find(by, '/')), name)
                         : SLICE("");
            by = fsm_each_past(by, past);
        }
        if (fsm_get(s->f, KIND_BUDGET, budget, &r)) {
            e = scope_budget_new(s, &arena, &r);
        }
        arena_deinit(&arena);
        if (e != NULL && view_list_kind_of(&e->pub.spec.match) != kind) {
            view_budget_unref(&e->pub);
        } else if (e != NULL) {
            if (n == room) {
                room = 2 * room + 4;
                list = mem_realloc(list, room * sizeof *list);
            }
            scope_cover_budget(s, &e->pub);
            list[n++] = &e->pub;
        }
    }
    if (n > 0) {
        view_list_make(&s->now.budgets, view_list_name(text, kind, name, SLICE("")), list, n);
        s->changed = true;
    }
    while (n > 0) {
        view_budget_unref(list[--n]);
    }
    mem_free(list);
}

static void scope_leave(struct view_follow *s, enum view_list_kind kind, struct slice name)
{
    char text[VIEW_LIST_NAME_BYTES];

    if (view_list_drop(&s->now.budgets, view_list_name(text, kind, name, SLICE("")))) {
        s->changed = true;
    }
}

/* --- keys --- */

/* The same team may be there twice: looking again finds nothing new. */
static void scope_touch(struct view_follow *s, struct slice team)
{
    struct scope_touched *t;

    if (team.n == 0 || s->was == NULL) { /* The first time all teams are looked at. */
        return;
    }
    if (!list_empty(&s->touched)) {
        t = LIST_ENTRY(s->touched.prev, struct scope_touched, link);
        if (slice_eq(slice_of(t->team, t->n), team)) {
            return;
        }
    }
    t = mem_alloc(sizeof *t + team.n);
    t->n = team.n;
    memcpy(t->team, team.p, team.n);
    list_push_back(&s->touched, &t->link);
}

/* Where the MACs of a key from another gateway lead to: all of them, after a rotation. */
static void scope_macs(struct view_follow *s, const struct view_key *k, bool is_here)
{
    struct spec_key_secret secret;

    for (size_t i = 0; spec_key_secret_at(&k->spec, i, &secret); i++) {
        if (spec_mac_is_imported(secret.mac) && is_here) {
            pmap_put(&s->now.macs, &view_mac_pack(secret.mac, k->id)->e);
        } else if (spec_mac_is_imported(secret.mac)) {
            struct slice mac = slice_of((const char *)secret.mac, 32);
            const struct view_mac_entry *e = (const void *)pmap_get(&s->now.macs, mac);
            if (e != NULL && slice_eq(slice_of(e->id, e->id_n), k->id)) {
                (void)pmap_remove(&s->now.macs, mac);
            }
        }
    }
}

static void scope_key(struct view_follow *s, struct slice id, const struct resource *is)
{
    const struct view_key_entry *old = (const void *)pmap_get(&s->now.keys, id);
    bool was_here = old != NULL, is_here;
    struct arena arena;
    struct spec spec;

    arena_init(&arena, &s->pool);
    is_here = is != NULL && view_parse(&arena, is, &spec);
    if (was_here) {
        scope_touch(s, old->pub.spec.team);
        scope_macs(s, &old->pub, false);
        (void)pmap_remove(&s->now.grouped, id);
    }
    if (is_here && spec.key.oidc_group.n > 0 && !spec.key.revoked) {
        pmap_put(&s->now.grouped, &view_key_pack(id, &spec.key)->e);
    }
    if (is_here) {
        struct view_key_entry *e = view_key_pack(id, &spec.key);
        scope_touch(s, spec.key.team);
        scope_macs(s, &e->pub, true);
        pmap_put(&s->now.keys, &e->e);
    } else if (was_here) {
        (void)pmap_remove(&s->now.keys, id);
        scope_leave(s, VIEW_LIST_KEY, id);
    }
    if (is_here && !was_here) {
        scope_enter(s, VIEW_LIST_KEY, KIND_KEY, id);
    }
    view_child_follow_root(s, id);
    s->changed = s->changed || was_here || is_here;
    arena_deinit(&arena);
}

/* --- teams and orgs --- */

static void scope_org_count(struct view_follow *s, struct slice org, bool more)
{
    uintptr_t n = (uintptr_t)strmap_get(&s->orgs, org);

    if (org.n == 0) {
        return;
    }
    ASSERT(more || n > 0);
    n = more ? n + 1 : n - 1;
    if (n > 0) {
        (void)strmap_put(&s->orgs, org, (void *)n);
    } else {
        (void)strmap_remove(&s->orgs, org);
        scope_leave(s, VIEW_LIST_ORG, org);
    }
    if (more && n == 1) {
        scope_enter(s, VIEW_LIST_ORG, KIND_ORG, org);
    }
}

/* Another team's key can send the datasets of a team that has no key of its own. */
static bool scope_team_is_needed(const struct view_follow *s, const struct resource *team)
{
    struct slice key = SLICE("");

    return fsm_referrer_next(s->f, KIND_TEAM, team->name, KIND_KEY, &key) ||
           body_may_have(body_of_text(team->spec), "require_targets");
}

static struct view_team_entry *scope_team_new(struct view_follow *s, const struct resource *r)
{
    struct view_team_entry *e = NULL;
    struct arena arena;
    struct spec spec;

    arena_init(&arena, &s->pool);
    if (view_parse(&arena, r, &spec)) {
        e = view_team_pack(r->name, &spec.team);
        e->pub.since_ms = (uint64_t)team_since_ms(s->f, r->name);
    }
    arena_deinit(&arena);
    return e;
}

/* @is: the team as it is now, or NULL when it is not needed. */
static void scope_team(struct view_follow *s, struct slice name, const struct resource *is)
{
    const struct view_team_entry *old = (const void *)pmap_get(&s->now.teams, name);
    struct view_team_entry *e = is != NULL ? scope_team_new(s, is) : NULL;
    bool was_here = old != NULL, is_here = e != NULL;

    if (view_team_same(old, e)) {
        mem_free(e);
        return;
    }
    s->changed = true;
    s->now.n_requiring += is_here && e->pub.require.n > 0;
    s->now.n_requiring -= was_here && old->pub.require.n > 0;
    s->now.n_limiting += is_here && view_team_has_limits(&e->pub);
    s->now.n_limiting -= was_here && view_team_has_limits(&old->pub);
    if (is_here) { /* First: an org that stays is not left and entered again. */
        scope_org_count(s, e->pub.org, true);
    }
    if (was_here) {
        scope_org_count(s, old->pub.org, false);
    }
    if (is_here) {
        pmap_put(&s->now.teams, &e->e);
    } else {
        (void)pmap_remove(&s->now.teams, name);
        scope_leave(s, VIEW_LIST_TEAM, name);
    }
    if (is_here && !was_here) {
        scope_enter(s, VIEW_LIST_TEAM, KIND_TEAM, name);
    }
}

/* --- the ways: each part goes on where it stopped; true: it has come to its end --- */

/* The first time: the keys lead to all that counts, whatever else there is. */
static bool scope_first_keys(struct view_follow *s)
{
    while (s->steps > 0) {
        if (!fsm_next(s->f, KIND_KEY, &s->at)) {
            return true;
        }
        scope_key(s, s->at.name, &s->at);
        scope_spend(s, SCOPE_STEPS);
    }
    return false;
}

static bool scope_first_teams(struct view_follow *s)
{
    while (s->steps > 0) {
        if (!fsm_next(s->f, KIND_TEAM, &s->at)) {
            return true;
        }
        if (scope_team_is_needed(s, &s->at)) {
            scope_team(s, s->at.name, &s->at);
            scope_spend(s, SCOPE_STEPS);
        } else {
            scope_spend(s, SCOPE_STEPS_IDLE);
        }
    }
    return false;
}

static bool scope_first_budgets(struct view_follow *s)
{
    while (s->steps > 0) {
        struct resource r;
        if (!fsm_open_budget_next(s->f, &s->at.name)) {
            return true;
        }
        if (fsm_get(s->f, KIND_BUDGET, s->at.name, &r)) {
            scope_budget(s, NULL, &r);
        }
        scope_spend(s, SCOPE_STEPS);
    }
    return false;
}

static bool scope_first_limits(struct view_follow *s)
{
    while (s->steps > 0) {
        if (!fsm_next(s->f, KIND_LIMIT, &s->at)) {
            return true;
        }
        view_limits_change(s, NULL, &s->at);
        scope_cover(s, NULL, &s->at);
        scope_spend(s, SCOPE_STEPS);
    }
    return false;
}

static bool scope_first_guardrails(struct view_follow *s)
{
    while (s->steps > 0) {
        if (!fsm_next(s->f, KIND_GUARDRAIL, &s->at)) {
            return true;
        }
        scope_cover(s, NULL, &s->at);
        scope_spend(s, SCOPE_STEPS);
    }
    return false;
}

static void scope_prompt(struct view_follow *s, const struct resource *was,
                         const struct resource *is)
{
    view_prompts_change(s, was, is);
    scope_spend(s, SCOPE_STEPS + (is != NULL ? is : was)->spec.n / SCOPE_STEP_BYTES);
}

static bool scope_first_prompts(struct view_follow *s)
{
    while (s->steps > 0) {
        if (!fsm_next(s->f, KIND_PROMPT, &s->at)) {
            return true;
        }
        scope_prompt(s, NULL, &s->at);
    }
    return false;
}

static void scope_look_at_key(void *arg, const struct resource *was, const struct resource *is)
{
    const struct resource *r = is != NULL ? is : was;
    struct view_follow *s = arg;

    if (r->kind == KIND_KEY) {
        scope_key(s, r->name, is);
        scope_spend(s, SCOPE_STEPS);
    } else if (r->kind == KIND_TEAM) {
        scope_touch(s, r->name);
    } else if (r->kind == KIND_PROMPT) {
        scope_prompt(s, was, is);
    }
}

static void scope_look_at_budget(void *arg, const struct resource *was, const struct resource *is)
{
    struct view_follow *s = arg;

    if ((is != NULL ? is : was)->kind == KIND_BUDGET) {
        scope_budget(s, was, is);
        scope_spend(s, SCOPE_STEPS);
    } else if ((is != NULL ? is : was)->kind == KIND_LIMIT) {
        scope_cover(s, was, is); /* First, because the limit points to its new counters. */
        view_limits_change(s, was, is);
        scope_spend(s, SCOPE_STEPS);
    } else if ((is != NULL ? is : was)->kind == KIND_GUARDRAIL) {
        scope_cover(s, was, is);
        scope_spend(s, SCOPE_STEPS);
    }
}

static bool scope_changed(struct view_follow *s, fsm_changed_cb cb)
{
    if (s->changes == NULL) {
        s->changes = fsm_changes_new(s->was, s->f);
    }
    if (!fsm_changes_some(s->changes, &s->steps, cb, s)) {
        return false;
    }
    fsm_changes_free(s->changes);
    s->changes = NULL;
    return true;
}

static bool scope_changed_keys(struct view_follow *s)
{
    return scope_changed(s, scope_look_at_key);
}

static bool scope_touched_teams(struct view_follow *s)
{
    while (s->steps > 0 && !list_empty(&s->touched)) {
        struct scope_touched *t = LIST_FIRST(&s->touched, struct scope_touched, link);
        struct slice name = slice_of(t->team, t->n);
        struct resource r;
        bool is_here = fsm_get(s->f, KIND_TEAM, name, &r) && scope_team_is_needed(s, &r);
        scope_team(s, name, is_here ? &r : NULL);
        scope_touched_free(t);
        scope_spend(s, SCOPE_STEPS);
    }
    return list_empty(&s->touched);
}

static bool scope_changed_budgets(struct view_follow *s)
{
    return scope_changed(s, scope_look_at_budget);
}

void view_follow_begin(struct view_follow *s, struct fsm *f)
{
    static bool (*const first[])(struct view_follow *s) = {
        scope_first_keys,   view_child_follow,      scope_first_teams,   scope_first_budgets,
        scope_first_limits, scope_first_guardrails, scope_first_prompts, NULL};
    static bool (*const next[])(struct view_follow *s) = {
        scope_changed_keys, view_child_follow, scope_touched_teams, scope_changed_budgets, NULL};

    ASSERT(s->f == NULL);
    s->f = f;
    s->part = s->was == NULL ? first : next;
    s->at = (struct resource){0};
}

bool view_follow_some(struct view_follow *s, size_t steps)
{
    ASSERT(s->f != NULL && steps > 0);
    for (s->steps = steps; *s->part != NULL; s->part++) {
        if (!(*s->part)(s)) {
            return false;
        }
        s->at = (struct resource){0};
    }
    view_prompts_commit(s);
    return true;
}

void view_follow_end(struct view_follow *s)
{
    ASSERT(*s->part == NULL);
    fsm_resources_swap(&s->was, s->f);
    s->f = NULL;
}
