/* Guardrails, prepaid balances and MCP calls are not replayed. This finds the requests for which
 * that matters, although the changed fields themselves are judged. */
#include "node/replay/replay_i.h"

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

/* A guardrail's model also selects the routes on the way, so any move may be into its scope. */
static bool unreplayed_may_meet_guardrail(const struct replay *r, const struct replay_call *c,
                                          const struct replay_outcome o[2])
{
    const struct spec_match *all = (const void *)r->guardrails.p;
    const bool is_moved =
        !slice_eq(o[0].provider, o[1].provider) || !slice_eq(o[0].model, o[1].model);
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

bool replay_affects_tool_call(const struct replay *r, const struct replay_call *c)
{
    const struct view_key *k = view_key_find(r->sides[1].view, c->key);

    return replay_is_changed(r, KIND_KEY, c->key) ||
           (k != NULL && (replay_is_changed(r, KIND_TEAM, k->spec.team) ||
                          replay_is_changed(r, KIND_USER, k->user) ||
                          unreplayed_has_changed_rule(r, k, c, KIND_BUDGET) ||
                          unreplayed_has_changed_rule(r, k, c, KIND_LIMIT)));
}
