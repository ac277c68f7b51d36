/* Finds and orders the rules of a team, key or user. The candidates come from the search that
 * requests use, and from a bounded number of the rules that name the key, the team or its org. */
#include "base/check.h"
#include "node/admin/api/api_i.h"
#include "node/admin/api/applies.h"
#include "node/admin/self/caller.h"
#include "node/admission/access.h"
#include "node/gov/view/view_rules.h"
#include "raft/state/credit/credit.h"
#include "raft/state/each/fsm_each_read.h"
#include "raft/state/each/ledger_raise.h"

#define APPLIES_REFERRERS_MAX 512

bool applies_read(const struct applies *a, enum kind k, struct slice name, struct spec *ret)
{
    struct resource r;

    return fsm_get(a->report->fsm, k, name, &r) &&
           spec_parse(k, name, r.spec, a->arena, ret, NULL) == 0;
}

/* Removes the conditions that some of the requests can meet, because nothing fixes them. */
static void applies_widen(const struct applies *a, struct spec_match *m)
{
    const struct view_key *k = view_key_find(a->view, m->key);
    const struct spec_kv *tags = m->tags;
    const size_t n_tags = m->n_tags;

    if (a->key.id.n == 0 && (k == NULL || k->user.n == 0 || a->facts.user.n == 0 ||
                             view_user_is_same(a->view, k->user, a->facts.user))) {
        m->key.n = 0;
    }
    if (a->key.id.n + a->team.n == 0) {
        m->team.n = m->org.n = 0;
    }
    m->user.n = a->facts.user.n > 0 ? m->user.n : 0;
    m->session.n = a->facts.session.n > 0 ? m->session.n : 0;
    m->tags = arena_alloc(a->arena, (n_tags + 1) * sizeof *tags);
    m->n_tags = 0;
    for (size_t i = 0; i < n_tags; i++) {
        if (access_find_tag(a->facts.tags, a->facts.n_tags, tags[i].key) != NULL) {
            m->tags[m->n_tags++] = tags[i];
        }
    }
}

/* Whether @m names somebody, but nothing that is known of these requests. */
static bool applies_is_of_others(const struct applies *a, const struct spec_match *m)
{
    return m->team.n + m->org.n + m->key.n + m->user.n > 0 &&
           !(m->team.n + m->org.n > 0 && a->team.n > 0) && !(m->key.n > 0 && a->key.id.n > 0) &&
           !(m->user.n > 0 && a->facts.user.n > 0);
}

static bool applies_matches(const struct applies *a, struct applies_rule *r)
{
    const struct view_team team = {.name = a->team, .org = a->spec.org};
    const enum kind kind = r->resource.kind;
    struct spec_budget rule = r->spec.budget;
    const struct spec_match *m = &rule.match;
    struct slice value;

    if (kind == KIND_LIMIT) {
        rule = (struct spec_budget){.match = r->spec.limit.match, .each = r->spec.limit.each};
    } else if (kind == KIND_GUARDRAIL) {
        rule = (struct spec_budget){.match = r->spec.guardrail.match};
    }
    if (!view_rule_matches(a->view, &a->key, &team, &a->facts, kind, &rule, &value)) {
        if (!r->is_shown || (kind == KIND_GUARDRAIL && applies_is_of_others(a, m))) {
            return false;
        }
        r->is_partial = true;
        applies_widen(a, &rule.match);
        if (!view_rule_matches(a->view, &a->key, &team, &a->facts, kind, &rule, &value)) {
            return false;
        }
    }
    if (match_is_each_team(rule.each) && value.n == 0 && a->key.id.n > 0) {
        return false; /* The key has no team. */
    }
    r->each = rule.each;
    r->is_partial = r->is_partial || m->provider.n > 0 ||
                    (m->model.n > 0 && !slice_eq(m->model, SLICE("*"))) ||
                    (r->each.n > 0 && value.n == 0 && !slice_eq(r->each, SLICE("key")));
    if (value.n > 0) {
        r->name = fsm_each_name(a->arena, r->name, value);
    }
    return kind != KIND_GUARDRAIL || !r->spec.guardrail.asked;
}

static void applies_read_account(const struct applies *a, struct applies_rule *r)
{
    const struct spec_budget *b = &r->spec.budget;
    const struct fsm *f = a->report->fsm;
    struct account_view stored;
    bool is_stored = false;

    r->account = (struct account_view){.unit = b->unit, .limit = b->limit, .stated = b->limit};
    if (r->each.n > 0 && !spec_is_child(r->name)) {
        r->account = ledger_raise_unused(f, r->name, b);
        return;
    }
    r->name = fsm_each_read_name(f, r->name, a->arena);
    r->has_account = true;
    if (fsm_account_by_budget(f, r->name, &stored) == 0) {
        r->account = stored;
        is_stored = true;
    }
    if (spec_is_child(r->name)) { /* A value that is idle, or new, has yet to follow its parent. */
        (void)fsm_each_read_account(f, r->name, &r->account);
    }
    r->account.prepaid = b->prepaid;
    r->is_refusing = is_stored && stored.acct == r->account.acct
                         ? budgets_is_refusing(a->report, &r->account)
                         : b->mode == SPEC_MODE_HARD && applies_left(&r->account) <= 0;
    r->is_refusing = r->is_refusing || (b->prepaid && credit_suspended_ms(f) > 0);
}

static void applies_consider(void *arg, enum kind kind, struct slice name)
{
    struct applies *a = arg;
    struct applies_rules *all = kind == KIND_BUDGET  ? &a->budgets
                                : kind == KIND_LIMIT ? &a->limits
                                                     : &a->guardrails;
    struct applies_rule r = {.name = slice_of(name.p, slice_find(name, '/'))};
    struct resource own;

    a->n_considered++;
    if (a->partial != NULL && strmap_get(a->partial, r.name) != NULL) {
        return;
    }
    for (size_t i = 0; i < all->n; i++) {
        if (slice_eq(all->v[i]->resource.name, r.name)) {
            return;
        }
    }
    if (all->n == APPLIES_RULES_MAX) {
        a->is_truncated = true;
        return;
    }
    r.is_shown = subtree_shows(a->report->call, kind, r.name);
    if (!fsm_get(a->report->fsm, kind, r.name, &r.resource) ||
        spec_parse(kind, r.name, r.resource.spec, a->arena, &r.spec, NULL) != 0 ||
        !applies_matches(a, &r)) {
        return;
    }
    /* A team's own has its exception, and the team may read it. */
    if (match_is_each_team(r.each) && fsm_get(a->report->fsm, kind, r.name, &own) &&
        applies_read(a, kind, r.name, &r.spec)) {
        r.resource.spec = own.spec;
        r.is_shown = subtree_shows(a->report->call, kind, r.name);
    }
    if (a->partial != NULL && r.is_partial) {
        (void)strmap_put(a->partial, r.resource.name, a->partial);
        return;
    }
    if (kind == KIND_BUDGET) {
        applies_read_account(a, &r);
    }
    all->v[all->n++] = arena_dup(a->arena, &r, sizeof r);
}

static void applies_consider_referrers(struct applies *a, enum kind of, struct slice name,
                                       enum kind kind)
{
    char past[NAME_BYTES_MAX + 1];
    struct slice by = SLICE("");

    for (size_t n = 0; name.n > 0 && fsm_referrer_next(a->report->fsm, of, name, kind, &by); n++) {
        if (n == APPLIES_REFERRERS_MAX) {
            a->is_truncated = true;
            return;
        }
        if (spec_is_child(by)) {
            by = fsm_each_past(by, past);
        } else {
            applies_consider(a, kind, by);
        }
    }
}

static void applies_search(struct applies *a, enum kind kind)
{
    const struct slice user = a->key.id.n == 0 ? a->facts.user : SLICE("");
    struct slice id = SLICE("");

    if (!view_rules_each(a->view, &a->key, &a->facts, kind, applies_consider, a)) {
        a->is_truncated = true;
    }
    if (a->partial == NULL || a->is_truncated || view_team_find(a->view, &a->key) == NULL) {
        applies_consider_referrers(a, KIND_KEY, a->key.id, kind);
        applies_consider_referrers(a, KIND_TEAM, a->team, kind);
        applies_consider_referrers(a, KIND_ORG, a->spec.org, kind);
    }
    for (size_t n = 0;
         user.n > 0 && fsm_referrer_next(a->report->fsm, KIND_USER, user, KIND_KEY, &id); n++) {
        const struct view_key *k = view_key_find(a->view, id);

        if (n == SELF_KEYS_MAX) {
            a->is_truncated = true;
            return;
        }
        if (k != NULL && !k->spec.revoked && (a->team.n == 0 || slice_eq(a->team, k->spec.team))) {
            a->is_truncated |= !view_rules_each(a->view, k, &a->facts, kind, applies_consider, a);
        }
    }
}

/* --- the order of budgets --- */

static int applies_rank(const struct applies_rule *r)
{
    if (r->is_refusing) {
        return r->is_partial;
    }
    return 2 + 4 * (r->spec.budget.mode != SPEC_MODE_HARD) + 2 * r->is_partial +
           !(r->has_account && r->is_shown);
}

/* The order must not reveal the amounts that the caller cannot read. */
static bool applies_is_tighter(const struct applies_rule *a, const struct applies_rule *b)
{
    const struct account_view *x = &a->account, *y = &b->account;
    i128 order = applies_rank(a) - applies_rank(b);

    order = order != 0 ? order : b->is_shown - a->is_shown;
    if (order == 0 && a->is_shown) {
        order = x->unit == y->unit ? applies_left(x) - applies_left(y)
                                   : (i128)budgets_percent(y) - budgets_percent(x);
    }
    return order != 0 ? order < 0 : slice_cmp(a->name, b->name) < 0;
}

/* Amounts of different units cannot be compared. So of the tightest budget of each unit, the one
 * with the largest share used goes next. */
static void applies_sort(struct applies_rules *all)
{
    for (size_t i = 0; i < all->n; i++) {
        struct applies_rule **heads[UNIT_N_] = {NULL}, **next = NULL, *first = all->v[i];

        for (struct applies_rule **r = all->v + i; r < all->v + all->n; r++) {
            const enum unit u = (*r)->account.unit;

            heads[u] = heads[u] == NULL || applies_is_tighter(*r, *heads[u]) ? r : heads[u];
        }
        for (size_t u = 0; u < UNIT_N_; u++) {
            if (heads[u] != NULL && (next == NULL || applies_is_tighter(*heads[u], *next))) {
                next = heads[u];
            }
        }
        ASSERT(next != NULL);
        all->v[i] = *next;
        *next = first;
    }
}

void applies_find_budgets(struct applies *a, struct strmap *partial)
{
    a->partial = partial;
    applies_search(a, KIND_BUDGET);
    a->partial = NULL;
    applies_sort(&a->budgets);
}

void applies_find(struct applies *a)
{
    struct strmap partial;

    strmap_init(&partial);
    /* Those that cover all requests go first, so that partial ones cannot displace them. The second
     * search adds the partial ones. */
    a->partial = &partial;
    applies_search(a, KIND_BUDGET);
    a->partial = NULL;
    strmap_deinit(&partial);
    applies_search(a, KIND_BUDGET);
    applies_sort(&a->budgets);
    applies_search(a, KIND_LIMIT);
    for (struct resource r = {0}; fsm_next(a->report->fsm, KIND_GUARDRAIL, &r);) {
        applies_consider(a, KIND_GUARDRAIL, r.name);
    }
}
