#include "node/admin/advice/advice_prepaid.h"

#include "node/resources/prepaid.h"

static bool advice_prepaid_read(const struct fsm *f, enum kind kind, struct slice name,
                                struct arena *a, struct spec *ret)
{
    struct resource r;

    return fsm_get(f, kind, name, &r) && spec_parse(kind, name, r.spec, a, ret, NULL) == 0;
}

struct slice advice_prepaid_team(const struct fsm *f, struct slice budget, struct arena *a)
{
    struct spec s, key;

    if (!advice_prepaid_read(f, KIND_BUDGET, budget, a, &s) || !s.budget.prepaid) {
        return SLICE("");
    }
    return s.budget.match.key.n > 0 && advice_prepaid_read(f, KIND_KEY, s.budget.match.key, a, &key)
               ? key.key.team
               : s.budget.match.team;
}

const char *advice_prepaid(const struct fsm *f, struct slice team, struct arena *a)
{
    struct slice id = SLICE("");
    struct prepaid_team t;
    struct resource r;
    struct spec s;

    prepaid_team_read(f, team, a, &t);
    while (!t.is_whole && fsm_referrer_next(f, KIND_TEAM, team, KIND_KEY, &id)) {
        if (fsm_get(f, KIND_KEY, id, &r) && !prepaid_key_pays(&t, id, r.spec) &&
            advice_prepaid_read(f, KIND_KEY, id, a, &s) && !s.key.revoked &&
            s.key.personal.key.n == 0) {
            return arena_printf(a,
                                "team %.*s: its key %.*s can call models without credit, because "
                                "no prepaid budget covers all its requests; match only the team, "
                                "or revoke the key",
                                SLICE_FMT(team), SLICE_FMT(id));
        }
    }
    return NULL;
}
