/* What a change of a budget does to its override, its grants and its rollover. No command visits
 * the values of `each`: an idle one follows when it is opened, or when the sweep comes to it.
 * In FSM_T_QUOTA, for as long as the values of a budget that was deleted have accounts:
 *
 *   'D' 0, budget with `each`  -> the revision that deleted it */
#include "base/check.h"
#include "raft/state/each/fsm_each_scope.h"
#include "raft/state/each/ledger_raise.h"
#include "raft/state/ledger_import.h"
#include "raft/state/ledger_loss.h"
#include "raft/state/plan/ledger_plan.h"
#include "raft/state/quotas/quota_keys.h"

/* An idle value keeps its carry for so long after its last window. */
#define EDIT_CARRY_KEPT_MS (400 * 86400000ll)

static struct slice edit_parent_name(struct slice value)
{
    return slice_of(value.p, slice_find(value, '/'));
}

/* --- the spec --- */

/* Whether it matters to @a, before its next request, what @ret_parent has become. */
static bool edit_follows(const struct fsm *f, const struct ledger_account *a,
                         struct resource *ret_parent)
{
    return f->s.level >= LEVEL_GRANTS && spec_is_child(a->budget) &&
           fsm_get(f, KIND_BUDGET, edit_parent_name(a->budget), ret_parent) &&
           (ledger_has_plan(a) ||
            slice_search(ret_parent->spec, SLICE("rollover")) < ret_parent->spec.n);
}

static void edit_remove(struct ledger_grants *all, size_t i)
{
    all->n--;
    memmove(&all->of[i], &all->of[i + 1], (all->n - i) * sizeof all->of[0]);
}

/* Returns what the present window has used of @was, if @s moves it out of that window. */
static i128 edit_postponed(const struct fsm *f, const struct ledger_at *at,
                           const struct ledger_grant *was, const struct spec_grant *s)
{
    const struct ledger_window *w = &at->w;
    const i128 beyond =
        w->posted + w->held + w->presumed + at->a.plan.cuts - at->a.plan.stated - w->terms.carry;

    return !was->is_cut && was->from_ms <= f->s.now_ms && s->from_ms > f->s.now_ms &&
                   (s->from_ms >= w->end_ms || at->a.every == WINDOW_ROLLING)
               ? i128_max(0, i128_min(beyond, ledger_grant_left(was)))
               : 0;
}

/* Makes @s one of @all. If it was there before, it keeps what it has spent. */
static void edit_declare(const struct fsm *f, const struct ledger_at *at, struct ledger_grants *all,
                         const struct spec_grant *s)
{
    const bool is_cut = s->amount < 0;
    struct ledger_grant g = {.source = GRANT_FILE,
                             .is_cut = is_cut,
                             .size = is_cut ? -s->amount : s->amount,
                             .from_ms = f->s.now_ms,
                             .until_ms = s->until_ms,
                             .name = s->name,
                             .who = f->applying != NULL ? f->applying->who : SLICE(""),
                             .reason = s->reason};
    bool has_room;

    g.lapsed = g.until_ms <= f->s.now_ms ? g.size : 0;
    for (size_t i = 0; i < all->n; i++) {
        const struct ledger_grant *was = &all->of[i];

        if (was->source == GRANT_FILE && was->is_cut == is_cut && slice_eq(was->name, s->name)) {
            g.from_ms = was->from_ms < f->s.now_ms ? was->from_ms : f->s.now_ms;
            g.spent = was->spent + edit_postponed(f, at, was, s);
            g.lapsed = g.lapsed > 0 ? i128_max(0, g.size - g.spent - ledger_grant_left(was)) : 0;
            g.who = was->size == g.size && was->until_ms == g.until_ms ? was->who : g.who;
            edit_remove(all, i);
            break;
        }
    }
    g.from_ms = s->from_ms > g.from_ms ? s->from_ms : g.from_ms;
    for (size_t i = 0; all->n == LEDGER_GRANTS_MAX; i++) {
        ASSERT(i < all->n);
        if (all->of[i].source == GRANT_FILE && all->of[i].is_revoked) {
            edit_remove(all, i);
        }
    }
    has_room = ledger_grants_add(all, &g);
    ASSERT(has_room);
}

void ledger_plan_declare(struct fsm *f, struct ledger_at *at, const struct spec_budget *b)
{
    struct ledger_grants all;
    struct resource parent;

    ledger_grants_load(f, &at->a, &all);
    for (size_t i = 0; i < all.n; i++) {
        all.of[i].is_revoked |= all.of[i].source == GRANT_FILE;
    }
    for (size_t i = 0; i < b->n_grants; i++) {
        edit_declare(f, at, &all, &b->grants[i]);
    }
    at->a.plan.rollover = b->rollover;
    at->w.terms.carry = i128_min(at->w.terms.carry, b->rollover);
    ledger_plan_save(f, &at->a, &at->w, &all);
    if (edit_follows(f, &at->a, &parent)) {
        at->a.plan.revision = parent.revision;
    }
}

/* --- edits and deletions --- */

void ledger_plan_end(struct ledger_account *a, struct ledger_grants *all)
{
    a->ovr_limit = a->ovr_until_ms = 0;
    a->plan.rollover = 0;
    for (struct ledger_grant *g = all->of; g < all->of + all->n; g++) {
        g->is_revoked |= g->source != GRANT_TRANSFER || !g->is_cut;
    }
}

uint64_t ledger_plan_orphaned(const struct fsm *f, const struct ledger_account *a)
{
    const struct table_rec *rec;
    struct quota_key k;
    uint64_t revision;

    if ((a->ovr_until_ms == 0 && !ledger_has_plan(a)) || !spec_is_child(a->budget)) {
        return 0;
    }
    k = fsm_quota_key(QUOTA_KEY_DELETED, 0, edit_parent_name(a->budget));
    rec = table_get(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));
    revision = rec != NULL ? record_var(&(struct record_reader){table_value(rec), false}) : 0;
    return revision > a->plan.revision ? revision : 0;
}

void ledger_plan_forget_parent(struct fsm *f, struct slice name)
{
    const struct quota_key k = fsm_quota_key(QUOTA_KEY_DELETED, 0, name);

    (void)table_remove(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));
}

static void edit_end_own(struct fsm *f, struct slice name)
{
    struct ledger_grants all;
    struct ledger_at at;

    if (ledger_account(f, ledger_budget_account(f, name), &at.a) &&
        (at.a.ovr_until_ms > 0 || ledger_has_plan(&at.a))) {
        ledger_open_present(f, at.a.id, &at);
        ledger_grants_load(f, &at.a, &all);
        ledger_plan_end(&at.a, &all);
        ledger_plan_save(f, &at.a, &at.w, &all);
        at.a.cur = at.w;
        ledger_account_put(f, &at.a); /* Saving would raise alerts for a budget that is gone. */
        ledger_import_forget_limit(f, name);
    }
}

static void edit_end_values(struct fsm *f, struct slice name)
{
    const struct quota_key k = fsm_quota_key(QUOTA_KEY_DELETED, 0, name);
    char value[RECORD_VAR_BYTES];

    if (table_get(&f->tables[FSM_X_EACH], name) != NULL) {
        table_put(&f->tables[FSM_T_QUOTA], quota_key_slice(&k),
                  slice_of(value, (size_t)(record_put_var(value, f->s.revision + 1) - value)));
    }
}

/* A temporary raise stood in for a higher limit, so it would hide the one that was now chosen. */
static void edit_end_raise(struct fsm *f, const struct cmd *c, const struct resource *old,
                           const struct spec_budget *b)
{
    struct cmd end = {.type = CMD_ADJUST, .who = c->who, .team = c->team};
    struct ledger_override now = ledger_raise_of(f, old->name, b);
    struct spec was;

    if (now.until_ms == 0 ||
        spec_parse(KIND_BUDGET, old->name, old->spec, &f->arena, &was, NULL) != 0 ||
        !ledger_raise_ends(now, was.budget.limit, b->limit)) {
        return;
    }
    end.adjust.what = CMD_ADJUST_OVERRIDE;
    end.adjust.credit = true;
    end.adjust.budget = old->name;
    end.adjust.key = SLICE("");
    end.adjust.who = c->who;
    end.adjust.reason = SLICE("the limit was edited");
    ledger_adjust_apply(f, &end, &(struct fsm_result){.status = 0});
}

void ledger_plan_edited(struct fsm *f, const struct cmd *c, struct slice name,
                        const struct resource *old, const struct spec_budget *b)
{
    struct resource parent;

    if (f->s.level < LEVEL_GRANTS || old->revision == 0) {
        return;
    }
    if (spec_is_child(name)) { /* Only that of a team never ends for being idle. */
        if (b == NULL && fsm_get(f, KIND_BUDGET, edit_parent_name(name), &parent) &&
            fsm_each_scope_is_teams(parent.spec)) {
            edit_end_own(f, name);
        }
        return;
    }
    if (b == NULL || b->each.n > 0) {
        edit_end_own(f, name);
    }
    if (b == NULL) {
        edit_end_values(f, name);
    } else {
        edit_end_raise(f, c, old, b);
    }
}

/* --- values of `each` --- */

void ledger_plan_follow_parent(struct fsm *f, struct slice name)
{
    struct ledger_account a;
    struct spec parent;

    fsm_each_refresh(f, KIND_BUDGET, name);
    if (fsm_budget_rests(f, name) && ledger_account(f, ledger_budget_account(f, name), &a) &&
        fsm_spec_of(f, KIND_BUDGET, edit_parent_name(name), &parent) && parent.budget.each.n > 0 &&
        !match_is_each_team(parent.budget.each) && !a.prepaid &&
        ledger_fate_of(f, &a, &parent.budget) != LEDGER_FATE_REPLACED) {
        ledger_budget_set(f, name, &parent.budget);
        ledger_budget_drop(f, name);
    }
}

bool ledger_plan_sweep(struct fsm *f, const struct ledger_account *a)
{
    struct ledger_account now;
    struct ledger_grant last;
    struct resource parent;
    struct slice name;

    if (!edit_follows(f, a, &parent)) {
        return false;
    }
    if (a->plan.revision < parent.revision) {
        name = arena_slice(&f->arena, a->budget);
        ledger_plan_follow_parent(f, name);
        if (ledger_account(f, ledger_budget_account(f, name), &now) &&
            now.plan.revision < parent.revision) {
            now.plan.revision = parent.revision; /* It cannot follow, or need not. */
            now.plan.rollover = 0;
            ledger_account_put(f, &now);
        }
        return true;
    }
    return (a->plan.rollover > 0 && f->s.now_ms - EDIT_CARRY_KEPT_MS < a->cur.end_ms) ||
           (ledger_grant(f, a->id, a->plan.n_grants - 1, &last) && last.until_ms > f->s.now_ms);
}

/* Both have the same grants in their spec, and both have earned the same carry. */
void ledger_plan_merge(struct fsm *f, uint64_t from, uint64_t to)
{
    struct ledger_grants moved, all;
    struct ledger_at at;
    i128 carry;

    if (from == to || !ledger_account(f, from, &at.a) || !ledger_has_plan(&at.a)) {
        return;
    }
    ledger_open_present(f, from, &at);
    ledger_grants_load(f, &at.a, &moved);
    ledger_grants_store(f, &at.a, &moved); /* This copies their texts. */
    carry = at.w.terms.carry;
    at.w.terms.carry = at.a.plan.rollover = 0;
    all.n = 0;
    ledger_plan_save(f, &at.a, &at.w, &all);
    at.a.cur = at.w;
    ledger_account_put(f, &at.a);

    ledger_open_present(f, to, &at);
    ledger_grants_load(f, &at.a, &all);
    for (const struct ledger_grant *g = moved.of; g < moved.of + moved.n; g++) {
        for (struct ledger_grant *same = all.of; same < all.of + all.n; same++) {
            if (g->source == GRANT_FILE && same->source == GRANT_FILE &&
                slice_eq(g->name, same->name)) {
                same->spent = i128_min(same->size, same->spent + g->spent);
            }
        }
        if (g->source != GRANT_FILE) {
            (void)ledger_grants_add(&all, g);
        }
    }
    at.w.terms.carry = i128_min(i128_max(at.w.terms.carry, carry), at.a.plan.rollover);
    ledger_plan_save(f, &at.a, &at.w, &all);
    ledger_save(f, &at);
}
