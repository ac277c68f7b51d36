/* Guardrails, prepaid balances, timeouts, rules for failover, stored objects and MCP calls are not
 * replayed. This finds the requests for which that matters. */
#include "base/check.h"
#include "node/gov/view/models/view_identity.h"
#include "node/replay/replay_i.h"

#define UNREPLAYED_JITTER_MS 500

struct unreplayed_scope { /* Whose a request is and where it goes, on one side. */
    const struct view_key *key;
    const struct view_team *team;
    const struct replay_outcome *outcome;
};

static bool unreplayed_find_scopes(const struct replay *r, const struct replay_call *c,
                                   const struct replay_outcome o[2], struct unreplayed_scope s[2])
{
    for (size_t i = 0; i < 2; i++) {
        const struct view *v = r->sides[i].view;

        if (view_key_of_id(v, c->key, (int64_t)(c->at_us / 1000), &s[i].key) != KEY_OK) {
            return false;
        }
        s[i].team = view_team_find(v, s[i].key);
        s[i].outcome = &o[i];
    }
    return true;
}

static bool unreplayed_allows(struct slice wanted, struct slice value)
{
    return wanted.n == 0 || slice_eq(wanted, value);
}

static bool unreplayed_may_match(const struct spec_match *m, const struct unreplayed_scope *s)
{
    return unreplayed_allows(m->key, s->key->id) && match_allows(m->team, s->key->spec.team) &&
           unreplayed_allows(m->org, s->team != NULL ? s->team->org : SLICE("")) &&
           match_allows(m->provider, s->outcome->provider);
}

static bool unreplayed_has_same_pins(const struct view_key *a, const struct view_key *b)
{
    return slice_eq(a->user, b->user) && slice_eq(a->spec.owner, b->spec.owner) &&
           slice_eq(a->spec.pin_user, b->spec.pin_user) &&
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

    if (!unreplayed_find_scopes(r, c, o, s)) {
        return false;
    }
    for (const struct spec_match *m = all; m < all + r->guardrails.n / sizeof *m; m++) {
        const bool selects_pins = m->user.n + m->session.n + m->n_tags > 0;

        if (unreplayed_may_match(m, &s[1]) &&
            (!unreplayed_may_match(m, &s[0]) ||
             (is_moved && m->model.n > 0 && !match_globs(m, c->facts.asked)) ||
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
    /* An authorizer may refuse a key that comes under it, just as a guardrail may. */
    for (struct resource it = {0}; fsm_next(r->cfg.proposed, KIND_AUTHORIZER, &it);) {
        if (spec_parse(it.kind, it.name, it.spec, &r->arena, &spec, &err) == 0 &&
            spec.authorizer.has_match) {
            const struct spec_authorizer_match *m = &spec.authorizer.match;
            const struct spec_match match = {.org = m->org, .team = m->team, .key = m->key};

            buf_add(&r->guardrails, &match, sizeof match);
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

bool replay_may_take_changed_route(const struct replay *r, const struct replay_call *c)
{
    return r->changed[KIND_ROUTE].n_live > 0 &&
           (r->has_near_end || FACT(&c->recorded, is_steered) ||
            unreplayed_is_changed_route(r, view_route_find(r->sides[1].view, c->facts.asked)));
}

static bool unreplayed_may_store(const struct facts *f)
{
    return !FACT(f, has_request) || FACT(f, dialect) == DIALECT_RESPONSES || FACT(f, refers) ||
           FACT(f, files) || FACT(f, endpoint) == FACTS_OTHER ||
           FACT(f, endpoint) == FACTS_INTERACTION;
}

/* Files and stored responses belong to a team, or to a customer within it. */
static bool unreplayed_may_lose_object(const struct replay_outcome *o,
                                       const struct unreplayed_scope s[2])
{
    const struct view_team *was = s[0].team, *is = s[1].team;

    if (was == NULL || is == NULL) {
        return was != is;
    }
    return !slice_eq(was->name, is->name) || is->responses_keep_ms < was->responses_keep_ms ||
           (!is->sets_responses_keep && is->content_keep_ms < was->responses_keep_ms &&
            (was->sets_responses_keep || is->content_keep_ms < was->content_keep_ms)) ||
           is->object_owner != was->object_owner ||
           ((is->object_owner == SPEC_OWNER_USER || o->balances != 0) &&
            !unreplayed_has_same_pins(s[0].key, s[1].key));
}

/* The next response may well take twice as long as the recorded one, or any time elsewhere. */
static bool unreplayed_may_time_out(const struct replay_call *c, const struct replay_outcome o[2])
{
    const struct {
        uint64_t was, is, unset; /* The last is 0 for a default, which may be shorter or longer. */
    } limits[] = {
        {o[0].timeouts.connect_ms, o[1].timeouts.connect_ms, 0},
        {o[0].timeouts.first_byte_ms, o[1].timeouts.first_byte_ms, 0},
        {o[0].timeouts.idle_ms, o[1].timeouts.idle_ms, 0},
        {o[0].timeouts.total_ms, o[1].timeouts.total_ms, UINT64_MAX},
        {o[0].first_token_ms, o[1].first_token_ms, UINT64_MAX},
    };

    for (size_t i = 0; i < ARRAY_LEN(limits); i++) {
        const uint64_t was = limits[i].was > 0 ? limits[i].was : limits[i].unset;
        const uint64_t is = limits[i].is > 0 ? limits[i].is : limits[i].unset;

        if (is != was && (is < was || was == 0) &&
            (is <= 2 * c->usage.total_us / 1000 + UNREPLAYED_JITTER_MS || unreplayed_is_moved(o))) {
            return true;
        }
    }
    return false;
}

unsigned replay_unreplayed(const struct replay *r, const struct replay_call *c,
                           const struct replay_outcome o[2])
{
    const bool may_change_owner =
        r->changed[KIND_TEAM].n_live + r->changed[KIND_USER].n_live + r->changed[KIND_KEY].n_live >
        0;
    struct unreplayed_scope s[2];
    unsigned unknown = 0;

    if (r->guardrails.n > 0 && unreplayed_may_meet_guardrail(r, c, o)) {
        unknown |= REPLAY_UNKNOWN(guardrail);
    }
    if (o[1].balances != 0 &&
        (o[1].balances != o[0].balances || o[1].charged_pusd > o[0].charged_pusd)) {
        unknown |= REPLAY_UNKNOWN(balance);
    }
    if (unreplayed_may_time_out(c, o)) {
        unknown |= REPLAY_UNKNOWN(timeout);
    }
    if (may_change_owner && unreplayed_may_store(&c->recorded) &&
        unreplayed_find_scopes(r, c, o, s) && unreplayed_may_lose_object(&o[1], s)) {
        unknown |= REPLAY_UNKNOWN(stored);
    }
    return unknown;
}

static bool unreplayed_has_changed_rule(const struct replay *r, const struct strmap *changed,
                                        const struct view_key *k, const struct replay_call *c,
                                        enum kind kind)
{
    struct view_rules rules;

    (void)view_rules_find(r->sides[1].view, k, &c->facts, c->provider, c->model, kind, &rules);
    for (size_t i = 0; i < rules.n; i++) {
        const struct view_budget *b = rules.v[i].of;
        const bool takes_nothing = changed == r->tightened && kind == KIND_BUDGET &&
                                   c->cost_pusd == 0 && b->spec.unit != UNIT_REQUESTS &&
                                   b->spec.limit > 0;

        if (!takes_nothing && strmap_get(&changed[kind], b->name) != NULL) {
            return true;
        }
    }
    return false;
}

unsigned replay_unreplayed_tool_call(const struct replay *r, const struct replay_call *c,
                                     bool was_refused)
{
    const struct strmap *changed = was_refused ? r->changed : r->tightened;
    const struct view_key *k = view_key_find(r->sides[1].view, c->key);
    const bool is_affected =
        strmap_get(&changed[KIND_KEY], c->key) != NULL ||
        (k != NULL && (strmap_get(&changed[KIND_TEAM], k->spec.team) != NULL ||
                       replay_is_changed(r, KIND_USER, k->user) ||
                       unreplayed_has_changed_rule(r, changed, k, c, KIND_BUDGET) ||
                       unreplayed_has_changed_rule(r, changed, k, c, KIND_LIMIT)));

    return is_affected ? REPLAY_UNKNOWN(tool_call) : 0;
}
