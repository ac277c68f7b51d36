/* Warns of a budget whose limit exceeds that of a budget above it, which it can never reach. */
#include "node/admin/advice/advice_i.h"

#define ABOVE_LOOKS_MAX   2000 /* Budgets that one change reads. */
#define ABOVE_PER_SCOPE   64
#define ABOVE_BELOW_LOOKS 200 /* Stored budgets that are compared with a wide one that changes. */

struct above {
    struct advice *advice;
    struct strmap read;    /* Of struct above_budget, by name. */
    struct strmap written; /* The budgets that the change names. */
    size_t n_looks;
};

struct above_budget {
    struct slice name;
    struct spec_budget spec; /* Its match has the team of its key, and the org of its team. */
    bool is_written;
};

/* Returns NULL unless @name is a hard budget with a limit. */
static const struct above_budget *above_read(struct above *s, struct slice name)
{
    struct advice *a = s->advice;
    struct above_budget *b = strmap_get(&s->read, name);
    struct spec spec;

    if (b == NULL && s->n_looks++ < ABOVE_LOOKS_MAX && advice_read(a, KIND_BUDGET, name, &spec)) {
        const struct slice parent = slice_of(name.p, slice_find(name, '/'));
        struct spec_match *m;

        b = arena_alloc(&a->arena, sizeof *b);
        *b = (struct above_budget){arena_slice(&a->arena, name), spec.budget,
                                   strmap_get(&s->written, parent) != NULL};
        m = &b->spec.match;
        m->team = advice_read(a, KIND_KEY, m->key, &spec) ? spec.key.team : m->team;
        m->org = advice_read(a, KIND_TEAM, m->team, &spec) ? spec.team.org : m->org;
        (void)strmap_put(&s->read, name, b);
    }
    return b != NULL && b->spec.mode == SPEC_MODE_HARD && b->spec.limit > 0 ? b : NULL;
}

static bool above_has_all(struct slice wide, struct slice narrow)
{
    bool has = wide.n == 0 || narrow.n > 0;

    while (has && narrow.n > 0) {
        has = match_allows(wide, split_next(&narrow, ','));
    }
    return has;
}

static bool above_is_wide(const struct spec_budget *b)
{
    const struct spec_match *m = &b->match;

    return b->each.n + m->key.n + m->user.n + m->session.n + m->n_tags == 0 &&
           m->org.n + m->team.n + m->provider.n + m->model.n > 0;
}

/* Whether all that @b counts in one window, @wide counts in one too. */
static bool above_covers(const struct spec_budget *wide, const struct spec_budget *b)
{
    const struct spec_match *w = &wide->match, *m = &b->match;

    return above_is_wide(wide) && wide->unit == b->unit && wide->window.every == b->window.every &&
           wide->window.rolling_ms >= b->window.rolling_ms && above_has_all(w->org, m->org) &&
           above_has_all(w->team, m->team) && above_has_all(w->provider, m->provider) &&
           (slice_eq(w->model, SLICE("*")) || above_has_all(w->model, m->model));
}

static void above_consider(struct above *s, const struct above_budget *b, struct slice name,
                           const struct above_budget **lowest)
{
    const struct above_budget *wide = above_read(s, name);

    if (wide != NULL && (wide->is_written || b->is_written) &&
        wide->spec.limit < (*lowest)->spec.limit && above_covers(&wide->spec, &b->spec)) {
        *lowest = wide;
    }
}

/* With an empty @owner, it searches the budgets that name no key, team or org. */
static void above_search(struct above *s, const struct above_budget *b, enum kind of,
                         struct slice owner, const struct above_budget **lowest)
{
    const struct slice team = match_only(b->spec.match.team);
    struct advice *a = s->advice;
    char past[NAME_BYTES_MAX + 1];
    struct slice name = SLICE("");

    for (size_t n = 0; n < ABOVE_PER_SCOPE &&
                       (owner.n > 0 ? fsm_referrer_next(a->f, of, owner, KIND_BUDGET, &name)
                                    : fsm_open_budget_next(a->f, &name));
         n++) {
        if (!spec_is_child(name)) {
            above_consider(s, b, name, lowest);
            continue;
        }
        if (of == KIND_TEAM) { /* Of all children, only the team's own can be above. */
            above_consider(s, b,
                           fsm_each_name(&a->arena, slice_of(name.p, slice_find(name, '/')), team),
                           lowest);
        }
        name = fsm_each_past(name, past);
    }
}

static void above_check(struct above *s, struct slice name)
{
    const struct above_budget *b = above_read(s, name), *lowest = b;
    char own[AMOUNT_TEXT_BYTES], other[AMOUNT_TEXT_BYTES];
    const char *text;

    if (b == NULL) {
        return;
    }
    if (match_only(b->spec.match.team).n > 0) {
        above_search(s, b, KIND_TEAM, b->spec.match.team, &lowest);
    }
    if (b->spec.match.org.n > 0) {
        above_search(s, b, KIND_ORG, b->spec.match.org, &lowest);
    }
    above_search(s, b, KIND_N_, SLICE(""), &lowest);
    text =
        arena_printf(&s->advice->arena,
                     "budget %.*s: its limit of %s %s exceeds the %s of the budget %.*s, which "
                     "counts the same requests and refuses them first",
                     SLICE_FMT(name), amount_text(b->spec.limit, unit_decimals(b->spec.unit), own),
                     unit_name(b->spec.unit),
                     amount_text(lowest->spec.limit, unit_decimals(b->spec.unit), other),
                     SLICE_FMT(lowest->name));
    if (lowest != b && advice_is_new(s->advice, text)) {
        advice_say(s->advice, slice_str(text));
    }
    for (struct slice rest = b->spec.excepted; rest.n > 0;) {
        const struct slice child = fsm_each_name(&s->advice->arena, name, split_next(&rest, ','));

        above_check(s, child);
    }
}

static void above_check_stored(struct above *s, struct slice team)
{
    const struct fsm *f = s->advice->f;
    struct resource at = {.name = SLICE("")};
    char past[NAME_BYTES_MAX + 1];

    for (size_t n = 0; n < ABOVE_BELOW_LOOKS &&
                       (team.n > 0 ? fsm_referrer_next(f, KIND_TEAM, team, KIND_BUDGET, &at.name)
                                   : fsm_next(f, KIND_BUDGET, &at));
         n++) {
        if (spec_is_child(at.name)) {
            at.name = fsm_each_past(at.name, past);
        } else if (strmap_get(&s->written, at.name) == NULL) {
            above_check(s, at.name);
        }
    }
}

void advice_above(struct advice *a, const struct advice_change *c)
{
    struct above s = {.advice = a};
    bool has_seen_all = false;

    strmap_init(&s.read);
    strmap_init(&s.written);
    for (const struct cmd_resource_op *op = c->ops; op < c->ops + c->n; op++) {
        if (op->kind == KIND_BUDGET) {
            (void)strmap_put(&s.written, op->name, a);
        }
    }
    for (const struct cmd_resource_op *op = c->ops; op < c->ops + c->n; op++) {
        const struct above_budget *b = op->kind == KIND_BUDGET ? above_read(&s, op->name) : NULL;

        if (b != NULL) {
            above_check(&s, op->name);
        }
        if (b != NULL && !has_seen_all &&
            (above_is_wide(&b->spec) || match_is_each_team(b->spec.each))) {
            above_check_stored(&s, match_only(b->spec.match.team));
            has_seen_all = match_only(b->spec.match.team).n == 0;
        }
    }
    strmap_deinit(&s.written);
    strmap_deinit(&s.read);
}
