#include "node/admin/advice/advice_overdraft.h"

#include "base/list.h"
#include "node/admin/advice/advice_i.h"

/* A change gets only so much of the raft loop. `doctor` sees all rules. */
#define OVERDRAFT_STEPS_MAX 2000
#define OVERDRAFT_FOUND_MAX 20

struct overdrawn { /* A budget with an overdraft. */
    struct overdrawn *next;
    struct slice name;
    struct spec_match match;
};

/* --- whether two rules can match one request --- */

static bool overdraft_read(const struct fsm *f, enum kind kind, struct slice name, struct arena *a,
                           struct spec *ret)
{
    struct resource r;

    return name.n > 0 && fsm_get(f, kind, name, &r) &&
           spec_parse(kind, name, r.spec, a, ret, NULL) == 0;
}

/* Adds the team of a key and the org of a team. No name equals that of a missing one. */
static struct spec_match overdraft_scope(const struct fsm *f, struct spec_match m, struct arena *a)
{
    const struct slice none = SLICE("(none)");
    struct spec s;

    if (m.team.n == 0 && overdraft_read(f, KIND_KEY, m.key, a, &s)) {
        m.team = s.key.team.n > 0 ? s.key.team : none;
    }
    if (m.org.n == 0 && match_only(m.team).n > 0) {
        m.org = overdraft_read(f, KIND_TEAM, m.team, a, &s) && s.team.org.n > 0 ? s.team.org : none;
    }
    return m;
}

static bool overdraft_differ(struct slice a, struct slice b)
{
    return a.n > 0 && b.n > 0 && !slice_eq(a, b);
}

static bool overdraft_lists_differ(struct slice a, struct slice b)
{
    bool share = a.n == 0;

    while (!share && a.n > 0) {
        share = match_allows(b, split_next(&a, ','));
    }
    return !share;
}

/* Whether all that @a begins with could be the beginning of a model that @b selects. */
static bool overdraft_model_leads_to(const struct fsm *f, struct slice a, struct slice b)
{
    const size_t star = slice_find(a, '*'), slash = slice_find(b, '/');

    if (a.n == 0 || fsm_get(f, KIND_ROUTE, a, NULL) || slice_ends(a, SLICE("/*"))) {
        return true;
    }
    a.n = star;
    return slice_starts(b, a) ||
           (slash < b.n && slice_starts(slice_of(b.p + slash + 1, b.n - slash - 1), a));
}

static bool overdraft_overlap(const struct fsm *f, const struct spec_match *a,
                              const struct spec_match *b)
{
    if (overdraft_lists_differ(a->team, b->team) || overdraft_differ(a->org, b->org) ||
        overdraft_differ(a->key, b->key) || overdraft_differ(a->user, b->user) ||
        overdraft_differ(a->session, b->session) ||
        overdraft_lists_differ(a->provider, b->provider)) {
        return false;
    }
    for (size_t i = 0; i < a->n_tags; i++) {
        for (size_t j = 0; j < b->n_tags; j++) {
            if (slice_eq(a->tags[i].key, b->tags[j].key) &&
                !slice_eq(a->tags[i].value, b->tags[j].value)) {
                return false;
            }
        }
    }
    return a->has_models || b->has_models || overdraft_model_leads_to(f, a->model, b->model) ||
           overdraft_model_leads_to(f, b->model, a->model);
}

/* --- what a rule refuses, and the remedy; NULL if it refuses nothing --- */

static const char *overdraft_budget_refusal(const struct spec_budget *b)
{
    if (b->mode != SPEC_MODE_HARD || b->is_pool || b->on_loss == BUDGET_LOSS_OPEN) {
        return NULL;
    }
    if (b->prepaid) {
        return "requests beyond a node's lease; a balance cannot be overdrawn";
    }
    return "requests beyond a node's lease; give it an overdraft too";
}

static const char *overdraft_refusal(const struct resource *r, const struct spec *s,
                                     struct spec_match *ret)
{
    if (r->kind == KIND_BUDGET) {
        *ret = s->budget.match;
        return overdraft_budget_refusal(&s->budget);
    }
    if (r->kind == KIND_LIMIT) {
        static const char *const texts[] = {
            [SPEC_LOSS_STATIC] = "requests beyond a node's floor, and an idle node has none; set "
                                 "on_quorum_loss=open on the limit",
            [SPEC_LOSS_CLOSED] = "all requests; set on_quorum_loss=open on the limit",
            [SPEC_LOSS_OPEN] = NULL};
        *ret = s->limit.match;
        return texts[s->limit.on_loss];
    }
    *ret = (struct spec_match){.provider = r->name};
    return s->provider.rates.n > 0 || s->provider.learn_limits
               ? "requests beyond a node's floor of its rate limits; replace those by a limit with "
                 "match.provider and on_quorum_loss=open"
               : NULL;
}

/* --- searching --- */

static void overdraft_collect(struct advice_overdraft_search *s, const struct fsm *f,
                              const struct resource *r)
{
    struct spec spec;

    if (r->kind == KIND_BUDGET && slice_search(r->spec, SLICE("overdraft_per_node")) < r->spec.n &&
        spec_parse(r->kind, r->name, r->spec, s->arena, &spec, NULL) == 0 &&
        spec.budget.overdraft > 0) {
        struct overdrawn *b = arena_alloc(s->arena, sizeof *b);

        *b = (struct overdrawn){s->budgets, r->name,
                                overdraft_scope(f, spec.budget.match, s->arena)};
        s->budgets = b;
    }
}

static void overdraft_compare(struct advice_overdraft_search *s, const struct fsm *f,
                              const struct resource *r)
{
    const char *refusal = NULL;
    struct spec_match match = {.n_tags = 0};
    struct arena arena;
    struct spec spec;

    arena_init(&arena, NULL);
    if (spec_parse(r->kind, r->name, r->spec, &arena, &spec, NULL) == 0) {
        refusal = overdraft_refusal(r, &spec, &match);
        match = overdraft_scope(f, match, &arena);
    }
    for (const struct overdrawn *b = s->budgets; b != NULL && refusal != NULL; b = b->next) {
        if ((!s->is_by_team || slice_eq(b->match.team, match.team)) &&
            overdraft_overlap(f, &b->match, &match)) {
            s->found(s, b->name, r,
                     arena_printf(&arena,
                                  "budget %.*s: it has an overdraft, but without a quorum the %s "
                                  "%.*s still refuses %s",
                                  SLICE_FMT(b->name), kind_name(r->kind), SLICE_FMT(r->name),
                                  refusal));
        }
    }
    arena_deinit(&arena);
}

/* The first pass collects the overdrafts. */
bool advice_overdraft_step(struct advice_overdraft_search *s, const struct fsm *f)
{
    static const enum kind passes[] = {KIND_BUDGET, KIND_PROVIDER, KIND_LIMIT, KIND_BUDGET};

    if (!fsm_next(f, passes[s->pass], &s->at)) {
        s->at = (struct resource){0};
        return ++s->pass < ARRAY_LEN(passes) && s->budgets != NULL;
    }
    if (spec_is_child(s->at.name)) {
        s->at.name = fsm_each_past(s->at.name, s->past);
    } else {
        (s->pass == 0 ? overdraft_collect : overdraft_compare)(s, f, &s->at);
    }
    return true;
}

/* --- changes --- */

struct overdraft_advice {
    struct advice_overdraft_search search;
    struct advice *advice;
    size_t n_found;
};

static void overdraft_warn(struct advice_overdraft_search *s, struct slice budget,
                           const struct resource *rule, const char *message)
{
    struct overdraft_advice *o = CONTAINER_OF(s, struct overdraft_advice, search);

    (void)budget;
    (void)rule;
    if (o->n_found++ < OVERDRAFT_FOUND_MAX && advice_is_new(o->advice, message)) {
        advice_say(o->advice, slice_str(message));
    }
}

void advice_overdraft(struct advice *a, const struct advice_change *c)
{
    /* The rules that @c writes meet all overdrafts, and its overdrafts meet all rules. */
    struct overdraft_advice all = {
        {.arena = &a->arena, .found = overdraft_warn, .is_by_team = c->is_by_team}, a, 0};
    struct overdraft_advice written = all;
    size_t steps = 0;
    struct resource r;

    for (size_t i = 0; i < c->n && i < OVERDRAFT_STEPS_MAX; i++) {
        const enum kind k = c->ops[i].kind;

        if ((k != KIND_BUDGET && k != KIND_LIMIT && k != KIND_PROVIDER) ||
            !fsm_get(a->f, k, c->ops[i].name, &r)) {
            continue;
        }
        while (all.search.pass == 0 && steps++ < OVERDRAFT_STEPS_MAX) {
            (void)advice_overdraft_step(&all.search, a->f);
        }
        if (all.search.budgets != NULL && all.n_found < OVERDRAFT_FOUND_MAX) {
            overdraft_compare(&all.search, a->f, &r);
        }
        overdraft_collect(&written.search, a->f, &r);
    }
    written.search.pass = 1;
    for (steps = 0; written.search.budgets != NULL && written.n_found < OVERDRAFT_FOUND_MAX &&
                    steps < OVERDRAFT_STEPS_MAX;
         steps++) {
        if (!advice_overdraft_step(&written.search, a->f)) {
            break;
        }
    }
}
