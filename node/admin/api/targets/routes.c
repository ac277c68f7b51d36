/* GET routes/NAME/explain shows how a route would plan a request, without sending one. */
#include "base/text/split.h"
#include "node/admin/api/api_i.h"
#include "node/admin/api/targets/route_report.h"
#include "node/admission/admission.h"
#include "node/gov/view/models/view_rates.h"
#include "node/gov/view/people/view_personal.h"
#include "node/gov/view/view_rules.h"
#include "node/policy/routing/route.h"
#include "node/policy/routing/route_terms.h"

#define ROUTES_OUTPUT_TOKENS 1024 /* Any limit will do: without one, the client can add it. */
#define ROUTES_BUDGETS_MAX   1000

struct routes_query { /* The hypothetical request that the query describes. */
    struct view_key key;
    struct view_facts facts;
    struct chat_facts chat;
};

/* Parses tags such as "app=chat,tier=gold". */
static bool routes_tags(struct call *c, struct slice text, struct view_facts *f)
{
    struct spec_kv *tags = arena_zalloc(&c->arena, TAGS_MAX * sizeof *tags);

    f->tags = tags;
    while (text.n > 0) {
        struct slice one = slice_trim(split_next(&text, ','));
        size_t eq = slice_find(one, '=');
        if (eq == 0 || eq == one.n || f->n_tags == TAGS_MAX) {
            return false;
        }
        tags[f->n_tags++] =
            (struct spec_kv){slice_of(one.p, eq), slice_of(one.p + eq + 1, one.n - eq - 1)};
    }
    return true;
}

/* Returns the key named in the query, or a stand-in with the team's requirements. On false, a 404
 * response has been sent. */
static bool routes_key(struct call *c, const struct view *v, struct view_key *ret)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct slice id = call_param(c, "key"), team = call_param(c, "team");
    const struct view_key *k = id.n > 0 ? view_key_find(v, id) : NULL;
    struct resource r;
    struct errmsg err;
    struct spec s;

    *ret = k != NULL ? *k : (struct view_key){.id = SLICE("")};
    if (id.n > 0 && k == NULL) {
        call_error(c, 404, "not_found", "Key %.*s not found. `quoratectl get keys` lists them.",
                   SLICE_FMT(id));
        return false;
    }
    if (team.n > 0 && (!fsm_get(f, KIND_TEAM, team, &r) ||
                       spec_parse(KIND_TEAM, team, r.spec, &c->arena, &s, &err) != 0)) {
        call_error(c, 404, "not_found", "Team %.*s not found. `quoratectl get teams` lists them.",
                   SLICE_FMT(team));
        return false;
    }
    if (team.n > 0) {
        ret->spec.team = team;
        ret->spec.require = k != NULL ? ret->spec.require : s.team.require;
    }
    return true;
}

static bool routes_read(struct call *c, const struct view *v, struct routes_query *ret)
{
    struct slice asked = call_param(c, "model");

    ret->facts.user = call_param(c, "user");
    ret->facts.session = call_param(c, "session");
    ret->facts.asked = asked.n > 0 ? asked : c->wanted;
    ret->chat = (struct chat_facts){.max_output = -1, .n = 1};
    ret->chat.n_tools = call_flag(c, "tools");
    ret->chat.media = call_flag(c, "media");
    ret->chat.body_bytes = call_number(c, "prompt", 0) * 4;
    if (!routes_tags(c, call_param(c, "tag"), &ret->facts)) {
        call_error(c, 400, "invalid_request", "tag: expected name=value pairs, such as app=chat.");
        return false;
    }
    return routes_key(c, v, &ret->key);
}

/* Whether the hard budgets in @budgets would refuse @to, because its cost has no bound. */
static enum admission_verdict routes_admit(struct arena *a, const struct route_request *q,
                                           const struct candidate *to,
                                           const struct view_path *budgets)
{
    const struct spec_ratecard *card =
        view_card_find(q->view, q->key, view_personal_user(q->key), q->facts);
    const struct spec_model *m =
        view_model_find(q->view, to->provider->name, to->model, q->wall_ms);
    const struct chat_facts chat = {.max_output = ROUTES_OUTPUT_TOKENS, .n = 1};
    struct admission x = {
        .in = {.to = {q->view, to->provider, to->model, to->dialect, m},
               .tariff = route_has_tariff(to, card) ? route_tariff(to, card, m, a) : NULL,
               .key = q->key,
               .budgets = budgets,
               .chat = &chat,
               .is_chat = true,
               .generates_text = true},
        .arena = a,
        .hard = budgets->hard_bounds};
    struct chat_tools tools = {.hidden_tokens = 0};

    if (!admission_needs_bound(&x)) {
        return ADMISSION_OK;
    }
    (void)admission_measure(&x, -1);
    return admission_bound(&x, &tools);
}

static bool routes_has_hard_budget(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    size_t n = 0;
    struct spec s;

    for (struct resource r = {0}; n++ < ROUTES_BUDGETS_MAX && fsm_next(f, KIND_BUDGET, &r);) {
        if (spec_parse(KIND_BUDGET, r.name, r.spec, &c->arena, &s, NULL) == 0 &&
            s.budget.mode == SPEC_MODE_HARD && s.budget.unit == UNIT_USD) {
            return true;
        }
    }
    return false;
}

/* Returns why a request would skip @to, or NULL. */
static const char *routes_obstacle(struct call *c, const struct route_request *q,
                                   const struct candidate *to)
{
    enum admission_verdict verdict;
    struct view_rules rules;
    struct view_path path;

    (void)view_rules_find(q->view, q->key, q->facts, to->provider->name, to->model, KIND_BUDGET,
                          &rules);
    view_path_clear(&path);
    for (size_t i = 0; i < rules.n && i < PATH_BUDGETS_MAX; i++) {
        view_path_append(&path, rules.v[i].of);
    }
    verdict = routes_admit(&c->arena, q, to, &path);
    if (verdict == ADMISSION_OK || !admission_tries_next(verdict)) {
        return NULL;
    }
    return verdict == ADMISSION_NO_PRICE ? "it has no price, which a hard budget needs"
                                         : "its cost has no bound, which a hard budget needs";
}

/* Takes those out of @p that an attempt would skip. Without a team, it is not known whether a hard
 * budget applies. */
static void routes_skip_unbounded(struct call *c, const struct route_request *q,
                                  struct route_plan *p)
{
    const bool may_be_hard = q->key->spec.team.n == 0 && routes_has_hard_budget(c);
    struct route_notes *notes = q->notes;
    size_t n = 0;

    for (struct candidate *to = p->candidates; to < p->candidates + p->n; to++) {
        const char *obstacle = routes_obstacle(c, q, to);

        if (obstacle == NULL && may_be_hard && to->why != NULL &&
            view_model_find(q->view, to->provider->name, to->model, q->wall_ms) == NULL) {
            to->why = arena_printf(&c->arena,
                                   "%s, but skipped under a hard budget: it has no price", to->why);
        }
        if (obstacle == NULL) {
            p->candidates[n++] = *to;
        } else if (notes->n < ARRAY_LEN(notes->of)) {
            notes->of[notes->n++] = (struct route_note){
                arena_printf(&c->arena, "%.*s/%.*s%.*s", SLICE_FMT(to->provider->name),
                             SLICE_FMT(to->model), SLICE_FMT(route_variant_of(to))),
                arena_printf(&c->arena, "skipped: %s", obstacle)};
        }
    }
    p->n = n;
}

static void routes_write(struct call *c, const struct route_notes *notes)
{
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_karr(&w, "items");
    for (size_t i = 0; i < notes->n; i++) {
        jsonw_obj(&w);
        jsonw_kstr(&w, "target", notes->of[i].name);
        jsonw_kstr(&w, "why", notes->of[i].why);
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}

/* A team sees no plan, because that reveals the providers' settings and health. */
static void routes_answer_team(struct call *c, const struct view *v)
{
    const struct view_route *r = view_route_find(v, c->wanted);

    if (r == NULL || !route_report_follows(r, c->within)) {
        call_error(c, 403, "forbidden",
                   "A team can view only routes with strategy quality that name it in "
                   "quality.teams. Ask an admin to add it there.");
        return;
    }
    buf_add_str(&c->out, "{\"items\":[]}");
    route_report_answer(c, v, r);
}

void routes_explain(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    const struct member *me = fsm_member(f, slice_str(c->api->cfg.node_name));
    const struct view *v = gov_newest(c->api->cfg.gov);
    struct clock *clock = loop_clock(c->api->cfg.loop);
    struct route_notes *notes = arena_zalloc(&c->arena, sizeof *notes);
    struct routes_query ask = {.facts = {.n_tags = 0}};
    struct route_plan plan;
    struct route_request q;
    struct rng rng;

    if (v == NULL) {
        call_error(c, 503, "no_quorum",
                   "This node has not joined the cluster yet. Retry later, or use another node.");
        return;
    }
    if (c->within.n > 0) {
        call_ignore(c, "team key model user session tools media tag prompt");
        routes_answer_team(c, v);
        return;
    }
    if (!routes_read(c, v, &ask)) {
        return;
    }
    rng_init_system(&rng);
    notes->arena = &c->arena;
    q = (struct route_request){.view = v,
                               .model = c->wanted,
                               .dialect = DIALECT_OPENAI,
                               .key = &ask.key,
                               .facts = &ask.facts,
                               .chat = &ask.chat,
                               .region = me != NULL ? me->region : SLICE(""),
                               .wall_ms = clock_cluster_ms(clock),
                               .now_us = clock_mono_us(clock),
                               .health = gov_health_of(c->api->cfg.gov),
                               .is_preview = true,
                               .rng = &rng,
                               .notes = notes};
    if (route_plan(&q, &c->arena, &plan) != 0) {
        call_error(c, 404, "not_found", "Route %.*s not found. `quoratectl get routes` lists them.",
                   SLICE_FMT(c->wanted));
        return;
    }
    routes_skip_unbounded(c, &q, &plan);
    route_preview_health(&plan, gov_health_of(c->api->cfg.gov), q.now_us);
    route_explain(&plan, notes);
    routes_write(c, notes);
    if (plan.route != NULL && plan.route->spec.strategy == SPEC_ROUTE_QUALITY) {
        route_report_answer(c, v, plan.route);
    } else {
        call_answer(c, 200);
    }
}
