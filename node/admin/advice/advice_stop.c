#include "node/admin/advice/advice_stop.h"

#include "base/arena.h"

static bool stop_has_keys(const struct fsm *f, struct slice team)
{
    struct slice key = SLICE("");

    return fsm_referrer_next(f, KIND_TEAM, team, KIND_KEY, &key);
}

static const char *stop_requests(const struct spec_match *m, struct arena *a)
{
    const struct {
        const char *what;
        struct slice name;
    } owners[] = {{"user", m->user}, {"key", m->key}, {"team", m->team}, {"organization", m->org}};
    const bool is_part = m->session.n + m->provider.n + m->model.n + m->n_tags > 0 ||
                         (m->user.n > 0 && m->key.n + m->team.n + m->org.n > 0);

    for (size_t i = 0; i < sizeof owners / sizeof *owners; i++) {
        if (owners[i].name.n > 0) {
            return arena_printf(a, "%srequests of the %s %.*s", is_part ? "matching " : "",
                                owners[i].what, SLICE_FMT(owners[i].name));
        }
    }
    return "matching requests";
}

static const char *stop_budget(const struct fsm *f, struct slice name, const struct spec_budget *b,
                               struct arena *a)
{
    struct account_view account;
    const bool has_account = b->each.n == 0 && fsm_account_by_budget(f, name, &account) == 0;
    const i128 left = has_account ? account_left(&account) : b->limit;

    if (b->mode != SPEC_MODE_HARD || b->is_pool || left > 0 ||
        (match_only(b->match.team).n > 0 && !stop_has_keys(f, b->match.team))) {
        return NULL;
    }
    const char *requests = stop_requests(&b->match, a);
    if (!b->prepaid) {
        return arena_printf(a, "nothing is left of this limit, so %s will be rejected", requests);
    }
    if (b->each.n > 0) {
        return arena_printf(a, "%s will be rejected unless their %.*s has credit", requests,
                            SLICE_FMT(b->each));
    }
    return arena_printf(a, "it has no credit, so %s will be rejected until it is topped up",
                        requests);
}

static const char *stop_team(const struct spec_team *t)
{
    if (t->blocked) {
        return "it is blocked, so all requests with its keys will be rejected";
    }
    return t->models.given && t->models.n == 0
               ? "its list of models is empty, so its keys cannot call any model"
               : NULL;
}

const char *advice_stop(const struct fsm *f, enum kind kind, struct slice name, struct arena *a)
{
    const char *why = NULL;
    struct resource r;
    struct spec s;

    if (!fsm_get(f, kind, name, &r) || spec_parse(kind, name, r.spec, a, &s, NULL) != 0) {
        return NULL;
    }
    if (kind == KIND_BUDGET) {
        why = stop_budget(f, name, &s.budget, a);
    } else if (kind == KIND_TEAM && stop_has_keys(f, name)) {
        why = stop_team(&s.team);
    }
    return why != NULL ? arena_printf(a, "%s %.*s: %s", kind_name(kind), SLICE_FMT(name), why)
                       : NULL;
}
