#include "node/resources/prepaid.h"

#include "base/body/body.h"

struct prepaid_match {
    struct prepaid_match *next;
    struct spec_match match;
};

/* Adds the budget @name to @list if it is prepaid, could match a request of the team, and names
 * @key, which may be "". */
static void prepaid_add(const struct prepaid_team *t, struct slice name, struct slice key,
                        struct arena *a, struct prepaid_match **list)
{
    const struct spec_match *m;
    struct resource r;
    struct spec s;

    if (spec_is_child(name) || !fsm_get(t->fsm, KIND_BUDGET, name, &r) ||
        body_type(body_get(body_of_text(r.spec), "prepaid")) != BODY_TRUE ||
        spec_parse(KIND_BUDGET, name, r.spec, a, &s, NULL) != 0) {
        return;
    }
    m = &s.budget.match;
    if (s.budget.prepaid && slice_eq(m->key, key) &&
        (m->team.n == 0 || slice_eq(m->team, t->name)) &&
        (m->org.n == 0 || slice_eq(m->org, t->org))) {
        *list = arena_dup(a, &(struct prepaid_match){*list, *m}, sizeof **list);
    }
}

/* Moves the cursor @at past the values of a budget with `each`, which can be very many. */
static void prepaid_skip_values(struct slice *at, struct arena *a)
{
    if (spec_is_child(*at)) {
        const struct slice parent = slice_of(at->p, slice_find(*at, '/'));
        *at = slice_str(arena_join(a, parent, SLICE("/\xff")));
    }
}

void prepaid_team_read(const struct fsm *f, struct slice team, struct arena *a,
                       struct prepaid_team *ret)
{
    struct slice at = SLICE(""), of;
    struct resource r;
    struct spec s;

    *ret = (struct prepaid_team){.fsm = f, .name = team, .org = SLICE("")};
    if (fsm_get(f, KIND_TEAM, team, &r) && spec_parse(KIND_TEAM, team, r.spec, a, &s, NULL) == 0) {
        ret->org = s.team.org;
    }
    while (fsm_prepaid_next(f, false, &at, &of)) {
        if (of.n == 0 || slice_eq(of, team)) {
            prepaid_add(ret, at, SLICE(""), a, &ret->shared);
        }
    }
    for (const struct prepaid_match *p = ret->shared; p != NULL; p = p->next) {
        ret->is_whole = ret->is_whole || spec_match_is_bound(&p->match);
    }
}

static bool prepaid_matches(const struct prepaid_match *list, const struct spec_key *k)
{
    const struct slice user = k->user.n > 0 ? k->user : k->pin_user;

    for (; list != NULL; list = list->next) {
        const struct spec_match *m = &list->match;
        if ((m->user.n == 0 || slice_eq(m->user, user)) &&
            (m->session.n == 0 || slice_eq(m->session, k->pin_session)) &&
            spec_key_pins_tags(k, m->tags, m->n_tags)) {
            return true;
        }
    }
    return false;
}

bool prepaid_key_pays(const struct prepaid_team *t, struct slice id, struct slice spec)
{
    struct prepaid_match *list = t->shared;
    struct arena arena;
    struct spec s;
    bool pays;

    if (t->is_whole) {
        return true;
    }
    arena_init(&arena, NULL);
    for (struct slice at = SLICE(""); fsm_referrer_next(t->fsm, KIND_KEY, id, KIND_BUDGET, &at);
         prepaid_skip_values(&at, &arena)) {
        prepaid_add(t, at, id, &arena, &list);
    }
    pays = list != NULL && spec_parse(KIND_KEY, id, spec, &arena, &s, NULL) == 0 &&
           prepaid_matches(list, &s.key);
    arena_deinit(&arena);
    return pays;
}

static bool prepaid_stored_key_pays(const struct prepaid_team *t, struct slice id)
{
    char team[NAME_BYTES_MAX + 1];
    struct resource r;

    return fsm_get(t->fsm, KIND_KEY, id, &r) &&
           slice_eq(body_string_in(body_get(body_of_text(r.spec), "team"), team, sizeof team),
                    t->name) &&
           prepaid_key_pays(t, id, r.spec);
}

/* Without a shared budget, a key that pays is both one of the team's and one that a prepaid budget
 * names. Either list can be long, so both are walked until the shorter one ends. */
bool prepaid_team_pays(const struct prepaid_team *t)
{
    struct slice id = SLICE(""), budget = SLICE(""), named;

    while (fsm_referrer_next(t->fsm, KIND_TEAM, t->name, KIND_KEY, &id)) {
        if (t->shared == NULL && !fsm_prepaid_next(t->fsm, true, &budget, &named)) {
            return false;
        }
        if (prepaid_stored_key_pays(t, id) ||
            (t->shared == NULL && prepaid_stored_key_pays(t, named))) {
            return true;
        }
    }
    return false;
}
