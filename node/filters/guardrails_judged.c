/* An evaluator's judge often has a key of another team, and reads spans and responses that have
 * passed no check of the input. So its request also gets the guardrails of the team that it judges,
 * in the variant that checks every text. */
#include "node/filters/guardrails_i.h"
#include "node/gov/view/view_guards.h"
#include "node/http/server/subrequest.h"

static bool judged_applies_anyway(const struct guard_rules *g, struct guard_rules *const *own,
                                  size_t n)
{
    const struct spec_guardrail *spec = guard_rules_spec(g);
    const struct spec_match *m = &spec->match;

    if (spec->roles != 0 || spec->turns != SPEC_TURNS_ALL) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        if (own[i] == g) {
            return true;
        }
    }
    /* A guardrail for everybody's calls to a provider or model is checked for each attempt. */
    return m->provider.n + m->model.n > 0 &&
           m->org.n + m->team.n + m->key.n + m->user.n + m->session.n + m->n_tags == 0;
}

bool guardrails_add_judged(struct req *r, struct guard_rules *rules[GUARD_RULES_MAX], size_t *n)
{
    const struct slice team = req_own_header(r, SUBREQUEST_JUDGED_TEAM);
    const size_t n_own = *n;
    struct guard_rules **found;
    size_t n_found;

    if (team.n == 0 || !subrequest_is_internal(r->exchange)) {
        return true;
    }
    found = view_guards_of_team(r->view, team, r->arena, &n_found);
    for (size_t i = 0; i < n_found; i++) {
        const struct spec_guardrail *g = guard_rules_spec(found[i]);

        if ((g->on & SPEC_ON_INPUT) == 0 || (g->applies_to & SPEC_APPLIES_MODELS) == 0 ||
            judged_applies_anyway(found[i], rules, n_own)) {
            continue;
        }
        if (*n == GUARD_RULES_MAX) {
            (void)req_fail(r, 400, "invalid_request",
                           "More than %d guardrails apply to the judge. Merge some.",
                           GUARD_RULES_MAX);
            return false;
        }
        rules[(*n)++] = guard_rules_withholding(found[i]);
    }
    return true;
}
