/* Guardrails, prepaid balances, timeouts, rules for failover, stored objects and MCP calls are not
 * replayed. This finds the requests for which that matters. */
#include "node/replay/replay_i.h"

#define UNREPLAYED_JITTER_US 500000

struct unreplayed_scope { /* What a guardrail can select a request by, on one side. */
    const struct view_key *key;
    const struct view_team *team;
    const struct replay_outcome *outcome;
};

static bool unreplayed_allows(struct slice wanted, struct slice value)
{
    return wanted.n == 0 || slice_eq(wanted, value);
}

static bool unreplayed_may_match(const struct spec_match *m, const struct unreplayed_scope *s)
{
    return unreplayed_allows(m->key, s->key->id) && unreplayed_allows(m->team, s->key->spec.team) &&
           unreplayed_allows(m->org, s->team != NULL ? s->team->org : SLICE("")) &&
           unreplayed_allows(m->provider, s->outcome->provider);
}

static bool unreplayed_has_same_pins(const struct view_key *a, const struct view_key *b)
{
    return slice_eq(a->user, b->user) && slice_eq(a->spec.pin_user, b->spec.pin_user) &&
           slice_eq(a->spec.pin_session, b->spec.pin_session) &&
           spec_key_pins_tags(&a->spec, b->spec.pin_tags, b->spec.n_pin_tags);
}

static bool unreplayed_is_moved(const struct replay_outcome o[2])
{
    return !slice_eq(o[0].provider, o[1].provider) || !slice_eq(o[0].model, o[1].model);
}

/* A guardrail's model also selects the routes on the way, so any move may be into its scope. */
static bool unreplayed_may_meet_guardrail(const struct replay *r, const struct replay_call *c,
                                          const struct replay_outcome o[2])
{
    const struct spec_match *all = (const void *)r->guardrails.p;
    const bool is_moved = unreplayed_is_moved(o);
    struct unreplayed_scope s[2];

    for (size_t i = 0; i < 2; i++) {
        const struct view *v = r->sides[i].view;

        if (view_key_of_id(v, c->key, (int64_t)(c->at_us / 1000), &s[i].key) != KEY_OK) {
            return false;
        }
        s[i].team = view_team_find(v, s[i].key);
        s[i].outcome = &o[i];
    }
    for (const struct spec_match *m = all; m < all + r->guardrails.n / sizeof *m; m++) {
        const bool selects_pins = m->user.n + m->session.n + m->n_tags > 0;

        if (unreplayed_may_match(m, &s[1]) &&
            (!unreplayed_may_match(m, &s[0]) ||
             (is_moved && m->model.n > 0 && !slice_glob(m->model, c->facts.asked)) ||
             (selects_pins && !unreplayed_has_same_pins(s[0].key, s[1].key)))) {
            return true;
        }
    }
    return false;
}

void replay_find_guardrails(struct replay *r)
{
    struct errmsg err;
    struct spec spec;

    for (struct resource it = {0}; fsm_next(r->cfg.proposed, KIND_GUARDRAIL, &it);) {
        if (spec_parse(it.kind, it.name, it.spec, &r->arena, &spec, &err) == 0) {
            buf_add(&r->guardrails, &spec.guardrail.match, sizeof spec.guardrail.match);
        }
    }
}

static bool unreplayed_is_changed_route(const struct replay *r, const struct view_route *route)
{
    bool is = route != NULL && replay_is_changed(r, KIND_ROUTE, route->name);

    for (size_t i = 0; route != NULL && i < route->n && !is; i++) {
        is = unreplayed_is_changed_route(r, route->targets[i].route);
    }
    return is;
}

static bool unreplayed_may_take_changed_route(const struct replay *r, const struct replay_call *c)
{
    return r->has_near_end || FACT(&c->recorded, is_steered) ||
           unreplayed_is_changed_route(r, view_route_find(r->sides[1].view, c->facts.asked));
}

unsigned replay_unreplayed_failure(const struct replay *r, const struct replay_call *c)
{
    return r->changes_failover && unreplayed_may_take_changed_route(r, c) ? REPLAY_UNKNOWN(failover)
                                                                          : 0;
}

static bool unreplayed_may_lose_object(const struct replay *r, const struct replay_call *c)
{
    const struct view_team *t[2];

    if (r->changed[KIND_TEAM].n_live == 0 ||
        (FACT(&c->recorded, has_request) && FACT(&c->recorded, dialect) != DIALECT_RESPONSES &&
         FACT(&c->recorded, endpoint) != FACTS_OTHER &&
         FACT(&c->recorded, endpoint) != FACTS_INTERACTION && !FACT(&c->recorded, refers) &&
         !FACT(&c->recorded, files))) {
        return false;
    }
    for (size_t i = 0; i < 2; i++) {
        const struct view_key *k = view_key_find(r->sides[i].view, c->key);

        t[i] = k != NULL ? view_team_find(r->sides[i].view, k) : NULL;
    }
    return t[0] != NULL && t[1] != NULL &&
           (t[1]->responses_keep_ms < t[0]->responses_keep_ms ||
            t[1]->object_owner != t[0]->object_owner);
}

unsigned replay_unreplayed(const struct replay *r, const struct replay_call *c,
                           const struct replay_outcome o[2])
{
    unsigned unknown = 0;

    if (r->guardrails.n > 0 && unreplayed_may_meet_guardrail(r, c, o)) {
        unknown |= REPLAY_UNKNOWN(guardrail);
    }
    if (o[1].balances != 0 &&
        (o[1].balances != o[0].balances || o[1].charged_pusd > o[0].charged_pusd)) {
        unknown |= REPLAY_UNKNOWN(balance);
    }
    /* The next response may well take twice as long as the recorded one. */
    if (r->timeout_ms > 0 &&
        (2 * c->usage.total_us + UNREPLAYED_JITTER_US >= r->timeout_ms * 1000 ||
         unreplayed_is_moved(o)) &&
        unreplayed_may_take_changed_route(r, c)) {
        unknown |= REPLAY_UNKNOWN(timeout);
    }
    if (unreplayed_may_lose_object(r, c)) {
        unknown |= REPLAY_UNKNOWN(stored);
    }
    return unknown;
}

static bool unreplayed_has_changed_rule(const struct replay *r, const struct view_key *k,
                                        const struct replay_call *c, enum kind kind)
{
    struct view_rules rules;

    (void)view_rules_find(r->sides[1].view, k, &c->facts, c->provider, c->model, kind, &rules);
    for (size_t i = 0; i < rules.n; i++) {
        if (replay_is_changed(r, kind, rules.v[i].of->name)) {
            return true;
        }
    }
    return false;
}

unsigned replay_unreplayed_tool_call(const struct replay *r, const struct replay_call *c)
{
    const struct view_key *k = view_key_find(r->sides[1].view, c->key);
    const bool is_affected = replay_is_changed(r, KIND_KEY, c->key) ||

                             (k != NULL && (replay_is_changed(r, KIND_TEAM, k->spec.team) ||
                                            replay_is_changed(r, KIND_USER, k->user) ||
                                            unreplayed_has_changed_rule(r, k, c, KIND_BUDGET) ||
                                            unreplayed_has_changed_rule(r, k, c, KIND_LIMIT)));

    return is_affected ? REPLAY_UNKNOWN(tool_call) : 0;
}
