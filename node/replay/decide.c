/* One request under one configuration, in the pipeline's order: the key, the model, the route, and
 * then limits and budgets for each candidate. */
#include <math.h>

#include "base/check.h"
#include "node/admission/access.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/models/view_rates.h"
#include "node/gov/view/people/view_user.h"
#include "node/gov/view/view_permits.h"
#include "node/policy/routing/route_gemini.h"
#include "node/policy/routing/route_terms.h"
#include "node/policy/routing/schedule.h"
#include "node/replay/attempt.h"

#define DECIDE_FEW_DRAWS 30

static struct replay_outcome decide_deny(const struct replay_attempt *a, const char *code)
{
    return (struct replay_outcome){CAUSE_ACCESS, code, KIND_KEY, .name = a->call->key};
}

/* --- one candidate --- */

enum decide_next {
    DECIDE_STOP,
    DECIDE_SKIP, /* The next candidate may be tried. */
    DECIDE_RETRY /* The same, but this one has been called. */
};

/* Sets a->budgets, and keeps those of @rules that the replay has accounts for. */
static void decide_scope(struct replay_attempt *a, struct view_rules *rules,
                         struct replay_outcome *ret)
{
    size_t n = 0;

    view_path_clear(&a->budgets);
    for (const struct view_rule *it = rules->v; it < rules->v + rules->n; it++) {
        if (FACT(&a->call->recorded, is_byok) && it->of->spec.unit == UNIT_USD) {
            continue;
        }
        view_path_append(&a->budgets, it->of);
        if (it->of->spec.prepaid) {
            REPLAY_NOTE(a->side->replay, prepaid);
            ret->balances += slice_hash(it->value, slice_hash(it->of->name, 0)) | 1;
        } else if ((a->call->flags & ROW_CACHE_HIT) == 0) {
            rules->v[n++] = *it;
        }
    }
    rules->n = n;
}

static struct replay_outcome decide_unbounded(const struct replay_attempt *a,
                                              enum admission_verdict verdict)
{
    const char *code = admission_is_unpriced(verdict) ? "unpriced_model" : "invalid_request";
    const struct view_budget *by = admission_forbids(&a->admission, ALLOWANCE_TOOLS);

    for (size_t i = 0; i < a->budgets.n && by == NULL; i++) {
        by = a->budgets.budgets[i]->spec.mode == SPEC_MODE_HARD ? a->budgets.budgets[i] : NULL;
    }
    if (by == NULL || verdict == ADMISSION_THINKS_TOO_LONG) {
        return decide_deny(a, code);
    }
    return (struct replay_outcome){CAUSE_BUDGET, code, KIND_BUDGET, .name = by->name};
}

/* A probe takes nothing of budgets and limits. */
static enum decide_next decide_attempt(struct replay_attempt *a, const struct candidate *to,
                                       bool is_probe, struct replay_outcome *ret)
{
    const struct slice provider = to->provider->name;
    struct view_rules budgets, limits;
    enum admission_verdict verdict;
    const char *code;

    if (!view_rules_find(a->side->view, a->key, &a->facts, provider, to->model, KIND_BUDGET,
                         &budgets) ||
        !view_rules_find(a->side->view, a->key, &a->facts, provider, to->model, KIND_LIMIT,
                         &limits) ||
        budgets.n > PATH_BUDGETS_MAX) {
        *ret = decide_deny(a, "invalid_request");
        return DECIDE_SKIP;
    }
    view_rules_take_teams(&budgets);
    view_rules_take_teams(&limits);
    *ret = (struct replay_outcome){.provider = provider, .model = to->model};
    decide_scope(a, &budgets, ret);
    replay_aim(a, to);
    code = replay_unfit(a);
    if (code != NULL) {
        *ret = (struct replay_outcome){CAUSE_ACCESS, code, KIND_PROVIDER, .name = provider};
        return DECIDE_SKIP;
    }
    verdict = replay_bound(a);
    if (verdict != ADMISSION_OK) {
        *ret = decide_unbounded(a, verdict);
        return admission_tries_next(verdict) ? DECIDE_SKIP : DECIDE_STOP;
    }
    code = replay_failure(a);
    if (!replay_reserve(a, &budgets, &limits, code == NULL && !is_probe, ret)) {
        const bool is_of_target =
            ret->cause == CAUSE_LIMIT &&
            (ret->kind != KIND_LIMIT || view_limit_is_of_target(a->side->view, a->key, &a->facts,
                                                                provider, to->model, ret->name));

        return is_of_target ? DECIDE_SKIP : DECIDE_STOP;
    }
    if (code != NULL) {
        *ret = (struct replay_outcome){CAUSE_ACCESS, code, KIND_PROVIDER, .name = provider};
        return replay_had_fault(a, FAULT_SKIPPED) ? DECIDE_SKIP : DECIDE_RETRY;
    }
    ret->timeouts = route_timeouts(&a->plan, to);
    ret->first_token_ms = route_first_token_ms(&a->plan, to);
    a->risk.is_lenient = to->lenient;
    a->risk.may_need_leniency = replay_may_need_leniency(a);
    return DECIDE_STOP;
}

/* --- the route --- */

bool replay_plan(struct replay_attempt *a, struct slice model, uint64_t seed)
{
    struct rng rng;
    const struct route_request q = {.view = a->side->view,
                                    .model = model,
                                    .dialect = (enum dialect)FACT(&a->call->recorded, dialect),
                                    .key = a->key,
                                    .facts = &a->facts,
                                    .chat = &a->chat,
                                    .health = a->side->health,
                                    .wall_ms = (int64_t)(a->call->at_us / 1000),
                                    .now_us = a->call->at_us,
                                    .rng = &rng};

    rng_init_seed(&rng, seed); /* Both configurations get the same draws. */
    if (route_plan(&q, a->arena, &a->plan) != 0) {
        return false;
    }
    for (size_t i = 0; i < a->plan.n; i++) {
        replay_reach(a->side->replay, KIND_PROVIDER, a->plan.candidates[i].provider->name);
    }
    if (replay_endpoint(a->call) == FACTS_INTERACTION) {
        route_prefer_gemini_api(&a->plan);
    }
    return true;
}

struct slice replay_served_name(const struct replay_attempt *a)
{
    return slice_str(arena_printf(a->arena, "%.*s/%.*s", SLICE_FMT(a->call->provider),
                                  SLICE_FMT(a->call->model)));
}

static bool decide_may_switch(const struct replay_attempt *a)
{
    return a->side->replay->has_near_end && !a->call->is_internal &&
           replay_endpoint(a->call) <= FACTS_COMPLETION && !FACT(&a->call->recorded, is_byok);
}

static bool decide_plan_cheaper(struct replay_attempt *a, const struct spec_budget *b)
{
    if (!replay_plan(a, b->near_end.route, a->call->seed)) {
        return false;
    }
    if (!view_key_allows_name(a->side->view, a->key, b->near_end.route)) {
        route_keep_listed(&a->plan, a->side->view, a->key, a->arena);
    }
    return a->plan.n > 0;
}

/* Plans the cheaper route of a budget that is nearly exhausted. Returns false if there is none. */
static bool decide_near_end(struct replay_attempt *a)
{
    struct view_rules budgets;

    if (!decide_may_switch(a)) {
        return false;
    }
    (void)view_rules_find(a->side->view, a->key, &a->facts, SLICE(""), SLICE(""), KIND_BUDGET,
                          &budgets);
    view_rules_take_teams(&budgets);
    for (const struct view_rule *it = budgets.v; it < budgets.v + budgets.n; it++) {
        const struct spec_budget *b = &it->of->spec;

        if (b->near_end.route.n > 0 && !b->prepaid &&
            view_rules_is_near_end(b, b->limit - replay_account(a->side, it)->spent)) {
            return decide_plan_cheaper(a, b);
        }
    }
    return false;
}

/* The same for the budget that could not pay for the attempt with the outcome @o. */
static bool decide_unpayable(struct replay_attempt *a, const struct replay_outcome *o)
{
    if (o->cause != CAUSE_BUDGET || strcmp(o->code, "budget_exceeded") != 0 ||
        !decide_may_switch(a)) {
        return false;
    }
    for (size_t i = 0; i < a->budgets.n; i++) {
        const struct view_budget *b = a->budgets.budgets[i];

        if (b->spec.near_end.route.n > 0 && slice_eq(b->name, o->name)) {
            return decide_plan_cheaper(a, &b->spec);
        }
    }
    return false;
}

static bool decide_is_changed(const struct replay_attempt *a, enum kind kind, struct slice name)
{
    return a->side != a->side->replay->sides && replay_is_changed(a->side->replay, kind, name);
}

/* Whether the order of the candidates depends on something that the record lacks. */
static bool decide_lacks_order(const struct replay_attempt *a)
{
    const struct route_plan *p = &a->plan;
    bool lacks = FACT(&a->call->recorded, is_steered) || !FACT(&a->call->recorded, has_request);

    for (const struct candidate *c = p->candidates; c < p->candidates + p->n && p->n > 1; c++) {
        lacks = lacks || c->provider->spec.region.n > 0 ||
                (c->target != NULL && c->target->spec->region.n > 0);
    }
    return lacks;
}

static bool decide_has_changed_route(const struct replay_attempt *a)
{
    const struct route_plan *p = &a->plan;
    bool has = p->route != NULL && decide_is_changed(a, KIND_ROUTE, p->route->name);

    for (const struct candidate *c = p->candidates; c < p->candidates + p->n && !has; c++) {
        has = c->route != NULL && decide_is_changed(a, KIND_ROUTE, c->route->name);
    }
    return has;
}

/* The measurements and wishes of the time are gone, but the record shows which target they
 * favored. */
static void decide_follow_record(struct replay_attempt *a)
{
    const struct candidate first = a->plan.candidates[0];
    const unsigned strategy =
        first.route != NULL ? first.route->spec.strategy : SPEC_ROUTE_PRIORITY;
    const bool is_measured = strategy == SPEC_ROUTE_LATENCY || strategy == SPEC_ROUTE_HEADROOM ||
                             strategy == SPEC_ROUTE_QUALITY;
    struct candidate *c = NULL;

    if (is_measured || strategy == SPEC_ROUTE_LEAST_BUSY) {
        REPLAY_NOTE(a->side->replay, live_routing);
    }
    if (is_measured || FACT(&a->call->recorded, is_steered)) {
        c = replay_find_candidate(&a->plan, a->call->first_tried);
    }
    if (c != NULL && c->group == first.group) {
        a->plan.candidates[0] = *c;
        *c = first;
    }
    if (decide_lacks_order(a) && decide_has_changed_route(a)) {
        a->unknown |= replay_why_unknown(a->call, REPLAY_UNKNOWN(routing));
    }
}

/* Returns the part of its requests that @r, which may be NULL, draws @t for. */
static double decide_share(const struct view_route *r, const struct view_target *t, int depth)
{
    double own = 0, all = 0;

    for (size_t i = 0; r != NULL && depth <= ROUTE_DEPTH_MAX && i < r->spec.targets.n; i++) {
        const struct view_target *it = &r->targets[i];
        const double weight =
            r->spec.strategy == SPEC_ROUTE_WEIGHTED ? (double)it->spec->weight : i == 0;

        all += weight;
        own += weight * (it->hash == t->hash ? 1 : decide_share(it->route, t, depth + 1));
    }
    return own > 0 ? own / all : 0;
}

struct decide_chance { /* That a request goes to a target where it costs so much. */
    int64_t ppm;
    i128 pusd;
};

/* Draws can miss a target that gains weight. So each kind of request meets every such target once,
 * and while a route has had few requests, their cost is uncertain. Returns the dearest chance. */
static struct decide_chance decide_probe_others(struct replay_attempt *a)
{
    const struct route_plan *p = &a->plan;
    const uint64_t route = slice_hash(a->facts.asked, 0),
                   kind = replay_kind(a->call, (uint64_t)__builtin_clzll(a->call->usage.input | 1));
    const struct view_route *was = view_route_find(a->side->replay->sides[0].view, p->route->name);
    struct replay_memo *memo = a->side->memo;
    struct replay_draws *draws = &memo->draws[route % ARRAY_LEN(memo->draws)];
    uint64_t *probed = &memo->probed[kind % ARRAY_LEN(memo->probed)];
    struct decide_chance most = {0};

    *draws = (struct replay_draws){route, draws->route == route ? draws->n + 1 : 1};
    if (draws->n > DECIDE_FEW_DRAWS && *probed == kind) {
        return most;
    }
    *probed = kind;
    for (const struct candidate *to = p->candidates + 1; to < p->candidates + p->n; to++) {
        const double share = decide_share(p->route, to->target, 1);
        /* Over all of these requests, that adds three standard deviations. */
        const int64_t ppm =
            (int64_t)(SPEC_PPM * fmin(1, share + 1.5 * sqrt(share / (double)draws->n)));
        struct replay_outcome o;

        if (to->group > 0 || to->tight || share <= decide_share(was, to->target, 1)) {
            continue;
        }
        if (decide_attempt(a, to, true, &o) == DECIDE_STOP && o.cause != CAUSE_SERVED &&
            o.awaited == NULL) {
            a->unknown |= REPLAY_UNKNOWN(rare_target);
        }
        a->unknown |= o.is_unpriced ? REPLAY_UNKNOWN(unpriced) : 0;
        if (draws->n <= DECIDE_FEW_DRAWS && o.pusd + o.more_pusd > most.pusd) {
            most = (struct decide_chance){MAX(most.ppm, ppm), o.pusd + o.more_pusd};
        }
    }
    return most;
}

static void decide_try_plan(struct replay_attempt *a, struct replay_outcome *outcome)
{
    const struct route_plan *p = &a->plan;
    enum decide_next next = DECIDE_SKIP;

    for (struct candidate *to = p->candidates; to < p->candidates + p->n && next != DECIDE_STOP;
         to++) {
        if (to->standing == CANDIDATE_OPEN && schedule_allows(p, to, NULL, 0)) {
            next = decide_attempt(a, to, false, outcome);
            to->is_tried = next != DECIDE_SKIP;
        }
    }
}

static struct replay_outcome decide_route(struct replay_attempt *a)
{
    const struct replay_call *c = a->call;
    const bool has_own_target = FACT(&c->recorded, is_steered) && c->is_off_route;
    const struct slice name = has_own_target ? replay_served_name(a) : c->facts.asked;
    const struct route_plan *p = &a->plan;
    struct replay_outcome outcome;
    struct decide_chance most = {0};
    bool is_near_end;

    if (has_own_target && (!view_key_allows_name(a->side->view, a->key, name) ||
                           decide_is_changed(a, KIND_ROUTE, c->facts.asked))) {
        a->unknown |= REPLAY_UNKNOWN(routing);
    }
    is_near_end = decide_near_end(a);
    if (!is_near_end && !replay_plan(a, name, c->seed)) {
        return decide_deny(a, "model_not_found");
    }
    outcome = decide_deny(a, p->unmet.n > 0 ? "model_not_allowed" : "invalid_request");
    if (p->n > 0) {
        decide_follow_record(a);
    }
    if (p->n > 1 && c->at_us >= a->side->replay->cfg.since_us && decide_has_changed_route(a)) {
        most = decide_probe_others(a);
    }
    decide_try_plan(a, &outcome);
    if (!is_near_end && decide_unpayable(a, &outcome)) {
        decide_try_plan(a, &outcome);
    }
    if (outcome.cause == CAUSE_SERVED) {
        outcome.more_pusd =
            i128_max(outcome.more_pusd, (most.pusd - outcome.pusd) * most.ppm / SPEC_PPM);
    }
    return outcome;
}

/* --- the key --- */

/* A record does not say who named its user. Under a key for logins, that was the JWT. */
static struct slice decide_own_user(const struct view_key *k, const struct replay_call *c)
{
    if (k->user.n > 0) {
        return k->user;
    }
    return k->spec.oidc_group.n > 0 ? c->facts.user : k->spec.pin_user;
}

/* Whether the record lacks something of the client's that only the proposed key looks at. */
static bool decide_lacks_attribution(const struct replay_attempt *a)
{
    const struct replay_call *c = a->call;
    const struct view_key *was = view_key_find(a->side->replay->sides[0].view, c->key);
    const struct spec_key *is = &a->key->spec;
    bool lacks = (decide_own_user(was, c).n > 0 && decide_own_user(a->key, c).n == 0) ||
                 (was->spec.pin_session.n > 0 && is->pin_session.n == 0) ||
                 (spec_key_limits_ips(is) && c->client_ip.n == 0 && !c->is_internal);

    for (size_t i = 0; i < was->spec.n_pin_tags && !lacks; i++) {
        lacks = access_find_tag(is->pin_tags, is->n_pin_tags, was->spec.pin_tags[i].key) == NULL;
    }
    return lacks;
}

bool replay_names_users(const struct replay *r)
{
    for (const struct cmd_resource_op *op = r->cfg.ops; op < r->cfg.ops + r->cfg.n_ops; op++) {
        if (op->kind != KIND_KEY && op->spec.n > 0 && replay_is_changed(r, op->kind, op->name) &&
            body_is_given(body_find(body_of_text(op->spec), "user", NULL, NULL))) {
            return true;
        }
    }
    return false;
}

static void decide_pin_tags(const struct spec_key *k, struct view_facts *f, struct arena *arena)
{
    size_t n = k->n_pin_tags;
    struct spec_kv *tags;

    if (n == 0) {
        return;
    }
    tags = arena_alloc(arena, (n + f->n_tags) * sizeof *tags);
    memcpy(tags, k->pin_tags, n * sizeof *tags);
    for (size_t i = 0; i < f->n_tags && n < TAGS_MAX; i++) {
        if (access_find_tag(tags, n, f->tags[i].key) == NULL) {
            tags[n++] = f->tags[i];
        }
    }
    f->tags = tags;
    f->n_tags = n;
}

static void decide_pin(struct replay_attempt *a)
{
    const struct spec_key *k = &a->key->spec;
    const struct slice user = decide_own_user(a->key, a->call);
    const size_t n_inferred = FACT(&a->call->recorded, inferred_tags);
    struct view_facts *f = &a->facts;

    f->user = user.n > 0 ? user : f->user;
    f->session = k->pin_session.n > 0 ? k->pin_session : f->session;
    if (a->call->user.n + user.n + k->owner.n + n_inferred > 0) {
        const bool is_owner = (a->call->flags & ROW_USER_IS_OWNER) != 0;
        struct view_facts *counted = view_user_counted(
            a->side->view, a->key, f, user, is_owner ? SLICE("") : a->call->user, a->arena);

        decide_pin_tags(k, counted, a->arena);
        f->counted = counted;
    }
    f->n_tags -= n_inferred < f->n_tags ? n_inferred : f->n_tags;
    decide_pin_tags(k, f, a->arena);
    f->card = view_card_find(a->side->view, a->key, user, f);
}

const char *replay_begin(struct replay_attempt *a, struct replay_side *s,
                         const struct replay_call *c, struct arena *arena)
{
    enum key_verdict verdict;

    *a = (struct replay_attempt){s, c, arena, .facts = c->facts, .risk.room = REPLAY_ROOM_AMPLE};
    facts_get_request(&c->recorded, &a->chat);
    a->chat.stream = (c->flags & ROW_STREAM) != 0;
    a->chat.max_output = c->output_limit > 0 ? (int64_t)c->output_limit : -1;
    a->chat.body_bytes = c->usage.bytes;
    verdict = view_key_of_id(s->view, c->key, (int64_t)(c->at_us / 1000), &a->key);
    if (verdict == KEY_UNKNOWN) {
        return "invalid_api_key";
    }
    if (verdict != KEY_OK) {
        return verdict == KEY_EXPIRED ? "key_expired" : "key_revoked";
    }
    if (!access_allows_address(&a->key->spec, c->client_ip)) {
        return "ip_not_allowed";
    }
    decide_pin(a);
    if ((s->names_users && FACT(&c->recorded, has_aliases)) ||
        (decide_is_changed(a, KIND_KEY, c->key) && decide_lacks_attribution(a))) {
        a->unknown |= REPLAY_UNKNOWN(attribution);
    }
    if (a->key->spec.byok != SPEC_BYOK_ALLOW &&
        (FACT(&c->recorded, is_byok) || (!FACT(&c->recorded, has_request) && c->list_pusd == 0))) {
        a->unknown |= REPLAY_UNKNOWN(routing); /* The operator's account would have to serve it. */
    }
    if (access_missing(&a->key->spec, &a->facts, arena) != NULL) {
        return "invalid_request";
    }
    return c->is_internal || view_key_allows_name(s->view, a->key, c->facts.asked)
               ? NULL
               : "model_not_allowed";
}

struct replay_outcome replay_decide(struct replay_side *s, const struct replay_call *c,
                                    struct arena *arena)
{
    struct replay_attempt a;
    const char *code = replay_begin(&a, s, c, arena);
    struct replay_outcome outcome = code != NULL ? decide_deny(&a, code) : decide_route(&a);

    outcome.unknown = a.unknown;
    outcome.risk = a.risk;
    return outcome;
}
