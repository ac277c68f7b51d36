#include "node/gov/view/view_margin.h"

#include "base/check.h"
#include "node/gov/permit/permit_hold.h"
#include "node/gov/view/view_i.h"
#include "node/pricing/quote.h"
#include "raft/state/conditions/fsm_allowance.h"
#include "raft/state/conditions/fsm_condition.h"

#define MARGIN_NAME_BYTES (NAME_BYTES_MAX + 1 + CMD_CONDITION_KEY_BYTES_MAX)

static struct slice margin_name(char out[MARGIN_NAME_BYTES], struct slice provider,
                                struct slice model)
{
    memcpy(out, provider.p, provider.n);
    out[provider.n] = '/';
    memcpy(out + provider.n + 1, model.p, model.n);
    return slice_of(out, provider.n + 1 + model.n);
}

struct view_table *view_build_margins(const struct fsm *f, uint64_t stamp)
{
    struct view_table *t = view_table_new(stamp);
    char name[MARGIN_NAME_BYTES];

    for (struct margin m = {0}; fsm_margin_next(f, &m);) {
        struct bound *b = arena_alloc(&t->arena, sizeof *b);
        memcpy(b->amount, m.amount, sizeof b->amount);
        (void)strmap_put(&t->map, margin_name(name, m.provider, m.model), b);
    }
    /* No provider has an empty name, so allowances can share the table. */
    for (struct raised_allowance r = {0}; fsm_allowance_next(f, &r);) {
        (void)strmap_put(&t->map, margin_name(name, SLICE(""), r.key),
                         arena_dup(&t->arena, &r.amount, sizeof r.amount));
    }
    return t;
}

const struct bound *view_margin_find(const struct view *v, struct slice provider,
                                     struct slice model)
{
    char name[MARGIN_NAME_BYTES];

    if (v->margins->map.n_live == 0 || model.n == 0 || provider.n + 1 + model.n > sizeof name) {
        return NULL;
    }
    return strmap_get(&v->margins->map, margin_name(name, provider, model));
}

/* The fewer callers share @b, the lower its rank. A balance goes first, because its customer could
 * otherwise start afresh with each session or child key. */
static size_t margin_rank(const struct view_budget *b)
{
    const struct spec_match *m = &b->spec.match;
    const struct gacct *acct = view_budget_acct(b); /* In a replay, one with `each` has none. */
    const bool is[] = {b->spec.prepaid && spec_is_child(b->name),
                       acct != NULL && acct->policy->is_in_tree,
                       m->user.n > 0,
                       m->session.n > 0,
                       m->key.n > 0,
                       m->n_tags > 0 && (m->team.n > 0 || spec_is_child(b->name)),
                       match_only(m->team).n > 0,
                       m->org.n > 0};
    size_t rank = 0;

    while (rank < ARRAY_LEN(is) && !is[rank]) {
        rank++;
    }
    return rank;
}

/* Names break ties, so that all nodes choose the same budget. */
static bool margin_is_narrower(const struct view_budget *b, const struct view_budget *than)
{
    if (margin_rank(b) != margin_rank(than)) {
        return margin_rank(b) < margin_rank(than);
    }
    return slice_cmp(b->name, than->name) < 0;
}

struct view_allowance view_margin_allowance(const struct view *v, const struct view_path *path,
                                            struct slice provider, struct slice model,
                                            enum unit unit)
{
    struct view_allowance x = {.account = NULL};
    char name[MARGIN_NAME_BYTES];
    char text[CMD_CONDITION_KEY_BYTES_MAX];
    const i128 *raised = NULL;

    for (size_t i = 0; i < path->n; i++) {
        const struct view_budget *b = path->budgets[i];
        if (b->spec.unit != unit || b->spec.mode != SPEC_MODE_HARD) {
            continue;
        }
        x.configured = i128_max(x.configured, b->spec.allowance);
        if (x.account == NULL || margin_is_narrower(b, x.account)) {
            x.account = b;
        }
    }
    if (x.account == NULL || x.configured == 0) {
        return (struct view_allowance){.account = NULL};
    }
    if (v->margins->map.n_live > 0) {
        const struct slice key = fsm_allowance_key(x.account->name, provider, model, text);
        raised = strmap_get(&v->margins->map, margin_name(name, SLICE(""), key));
    }
    x.most = MARGIN_TIMES_MAX * x.configured;
    x.amount = i128_max(x.configured, raised != NULL ? i128_min(*raised, x.most) : 0);
    return x;
}
