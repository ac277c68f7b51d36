/* What applies to a caller, whatever the model: its rules, and the tags that they name. */
#include "node/gov/view/view_rules.h"

#include "base/text/split.h"
#include "node/gov/view/view_search.h"
#include "node/gov/view/view_tags.h"
#include "node/policy/guardrails/rules.h"

/* --- what applies to a caller --- */

void view_rules_take_teams(struct view_rules *rules)
{
    for (struct view_rule *r = rules->v; r < rules->v + rules->n; r++) {
        const struct view_limit *l = (const void *)r->of_team;

        if (r->of_team != NULL && r->owner == KIND_LIMIT) {
            *r = (struct view_rule){&l->pub, KIND_LIMIT, SLICE(""), l->permits, l->n, NULL};
        } else if (r->of_team != NULL) {
            *r = (struct view_rule){r->of_team, KIND_BUDGET, .value = SLICE("")};
        }
    }
}

bool view_rules_each(const struct view *v, const struct view_key *k, const struct view_facts *f,
                     enum kind kind, void (*each)(void *arg, enum kind kind, struct slice name),
                     void *arg)
{
    const struct slice user = view_facts_counted(f)->user;
    char name[VIEW_LIST_NAME_BYTES];
    const struct view_list *own;
    struct view_path found;
    struct view_search s = {.lists = kind == KIND_BUDGET ? &v->scope.budgets : &v->limits->lists,
                            .key = k,
                            .facts = f,
                            .path = &found,
                            .any_model = true};

    view_search_all(&s, v);
    if (kind == KIND_LIMIT) {
        view_search_values(&s, v);
    }
    for (size_t i = 0; i < found.n + s.n_eaches; i++) {
        const struct view_budget *b = i < found.n ? found.budgets[i] : s.eaches[i - found.n];

        if (kind == KIND_BUDGET || ((const struct view_limit *)(const void *)b)->owner == kind) {
            each(arg, kind, b->name);
        }
    }
    own = user.n > NAME_BYTES_MAX
              ? NULL
              : view_list_find(s.lists, view_list_name(name, VIEW_LIST_USER, user, SLICE("")));
    for (size_t i = 0; own != NULL && i < own->n; i++) {
        each(arg, kind, own->budgets[i]->name);
    }
    return !s.full;
}

bool view_rule_matches(const struct view *v, const struct view_key *k, const struct view_team *team,
                       const struct view_facts *f, enum kind kind, const struct spec_budget *rule,
                       struct slice *ret_value)
{
    const struct view_search s = {.view = v, .key = k, .team = team, .facts = f};
    const struct view_budget b = {.spec = *rule};

    *ret_value = rule->each.n > 0 ? view_each_value(&b, &s) : SLICE("");
    if (kind == KIND_GUARDRAIL) {
        return view_guards_caller(&(struct spec_guardrail){.match = rule->match}, &s, f);
    }
    return view_matches_key(&rule->match, &s) && view_matches_caller(&s, &b, view_facts_for(&b, f));
}

/* --- tags that rules name --- */

static_assert(TAGS_MAX <= 32, "each tag has a bit");

static uint32_t view_tags_in_rule(const struct spec_match *m, struct slice each,
                                  const struct view_facts *f)
{
    const bool is_each_tag = slice_eq(split_next(&each, '.'), SLICE("tag"));
    uint32_t bits = 0;

    for (size_t i = 0; i < f->n_tags; i++) {
        bool is_named = is_each_tag && slice_eq(each, f->tags[i].key);

        for (size_t k = 0; k < m->n_tags; k++) {
            is_named = is_named || slice_eq(m->tags[k].key, f->tags[i].key);
        }
        bits |= (uint32_t)is_named << i;
    }
    return bits;
}

uint32_t view_tags_in_rules(const struct view *v, const struct view_key *k,
                            const struct view_facts *f)
{
    const struct view_lists *lists[] = {&v->scope.budgets, &v->limits->lists};
    const struct view_search caller = {.view = v, .key = k, .team = view_team_find(v, k)};
    const struct view_facts *who = view_facts_counted(f);
    struct strmap_entry *e;
    uint32_t bits = 0;

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        struct view_path found;
        struct view_search s = {
            .lists = lists[i], .key = k, .facts = f, .path = &found, .any_model = true};

        view_search_all(&s, v);
        if (s.full) { /* A rule that did not fit may name any of them. */
            return UINT32_MAX;
        }
        for (size_t n = 0; n < found.n + s.n_eaches; n++) {
            const struct view_budget *b = n < found.n ? found.budgets[n] : s.eaches[n - found.n];

            bits |= view_tags_in_rule(&b->spec.match, b->spec.each.n > 0 ? b->spec.each : SLICE(""),
                                      who);
        }
    }
    for (size_t i = 0; (e = strmap_next(&v->guards->map, &i)) != NULL;) {
        const struct spec_guardrail *g = guard_rules_spec(e->value);

        if (g->match.n_tags > 0 && view_guards_caller(g, &caller, f)) {
            bits |= view_tags_in_rule(&g->match, SLICE(""), who);
        }
    }
    return bits;
}
