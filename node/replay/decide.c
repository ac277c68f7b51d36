/* One request under one configuration, in the pipeline's order: the key, the model, the route, and
 * then limits and budgets for each candidate. */
#include "base/check.h"
#include "base/ip/ip.h"
#include "node/gov/permit/permit_hold.h"
#include "node/gov/view/view_names.h"
#include "node/gov/view/view_rates.h"
#include "node/policy/routing/route_terms.h"
#include "node/replay/replay_i.h"

#define DECIDE_TEXT_BYTES_PER_TOKEN 16 /* A large request with more than this has media. */
#define DECIDE_MEDIA_BYTES_MIN      16384

struct decide_permits {
    struct replay_flight v[PERMIT_PATH_MAX];
    size_t n;
};

static struct replay_outcome decide_deny(const struct replay_attempt *a, const char *code)
{
    return (struct replay_outcome){CAUSE_ACCESS, code, KIND_KEY, .name = a->call->key};
}

/* Returns false, for the caller to pass on. */
static bool decide_refuse(const struct view_rule *by, const char *code, struct replay_outcome *ret)
{
    *ret = (struct replay_outcome){by->owner == KIND_BUDGET ? CAUSE_BUDGET : CAUSE_LIMIT, code,
                                   by->owner, .name = by->of->name, .retry_pusd = ret->pusd};
    return false;
}

/* --- limits --- */

static bool decide_take(struct replay_attempt *a, struct replay_flight *f)
{
    const enum unit unit = permit_unit(f->permit->meter);

    f->used = i128_to_i64_sat(a->cost.amount[unit]);
    if (!a->is_free &&
        permit_exempts_cache_reads(f->permit, a->candidate->dialect == DIALECT_ANTHROPIC)) {
        f->used -= (int64_t)a->call->usage.cached;
    }
    do {
        f->amount = replay_permit_amount(a, f->permit);
        if (permit_take(f->permit, f->amount, a->side->now_us, true)) {
            return true;
        }
    } while (replay_tighten(a));
    return false;
}

static bool decide_limit(struct replay_attempt *a, const struct view_rule *rule, bool is_last,
                         struct decide_permits *taken, struct replay_outcome *ret)
{
    const struct spec_provider *provider = &a->candidate->provider->spec;
    struct replay_account *account = replay_account(a->side, rule);

    for (size_t i = 0; i < account->n_permits; i++) {
        struct replay_flight f = {a->side->now_us + a->call->usage.total_us, account,
                                  .permit = account->permits[i]};

        if (taken->n == PERMIT_PATH_MAX) {
            return decide_refuse(rule, "invalid_request", ret);
        }
        if (decide_take(a, &f)) {
            taken->v[taken->n++] = f;
            continue;
        }
        if (rule->owner == KIND_LIMIT) {
            return decide_refuse(rule,
                                 f.permit->meter == METER_CONCURRENCY ? "concurrency_exceeded"
                                                                      : "rate_limit_exceeded",
                                 ret);
        }
        if (provider->queue_ms > 0 || provider->shares.n > 0) {
            REPLAY_NOTE(a->side->replay, provider_queue);
        }
        if (!is_last || provider->queue_ms == 0 || f.amount > atomic_load(&f.permit->limit) ||
            permit_next_us(f.permit, f.amount - atomic_load(&f.permit->free), a->side->now_us) /
                    1000 >
                provider->queue_ms) {
            return decide_refuse(rule, "upstream_rate_limited", ret);
        }
    }
    return true;
}

static void decide_end_permits(struct replay_attempt *a, struct decide_permits *taken, bool is_sent)
{
    for (struct replay_flight *f = taken->v; f < taken->v + taken->n; f++) {
        if (!is_sent) {
            permit_untake(f->permit, f->amount);
            continue;
        }
        f->bucket = permit_send(f->permit, f->amount, a->side->now_us);
        if (f->used != f->amount || f->permit->meter == METER_CONCURRENCY) {
            replay_hold(a->side, f);
        }
    }
}

/* --- budgets --- */

static bool decide_lacks_price(const struct replay_attempt *a, enum counted what)
{
    const bool has_own = a->prices.tariff != NULL && a->prices.tariff->own != NULL;

    return a->is_unpriced && (what == COUNTED_COST || (what == COUNTED_CHARGED && !has_own));
}

/* Keeps the budgets that count the attempt. Returns false if one needs a price that is missing. */
static bool decide_scope(const struct replay_attempt *a, struct view_rules *budgets,
                         struct replay_outcome *ret)
{
    size_t n = 0;

    for (const struct view_rule *it = budgets->v; it < budgets->v + budgets->n; it++) {
        const struct spec_budget *b = &it->of->spec;

        if (b->mode == SPEC_MODE_HARD && a->prices.listed == NULL &&
            decide_lacks_price(a, budget_counted(b))) {
            return decide_refuse(it, "unpriced_model", ret);
        }
        if (b->prepaid) {
            REPLAY_NOTE(a->side->replay, prepaid);
            ret->balances += slice_hash(it->value, slice_hash(it->of->name, 0)) | 1;
        } else if ((a->call->flags & ROW_CACHE_HIT) == 0 && !(a->is_byok && b->unit == UNIT_USD)) {
            budgets->v[n++] = *it;
        }
    }
    budgets->n = n;
    return true;
}

/* With `clamp`, a request waits long enough for what others have reserved. */
static bool decide_reserve(struct replay_attempt *a, struct replay_flight *f,
                           struct replay_outcome *ret)
{
    const struct spec_budget *b = &f->account->rule.of->spec;
    const i128 left = b->limit - f->account->spent,
               most = i128_min(left, view_rules_share(b, b->limit));

    do {
        f->amount = i128_to_i64_sat(replay_need(a, b));
        if (f->amount == 0 ||
            (f->amount <= most && (b->clamp || f->amount <= left - f->account->held))) {
            return true;
        }
    } while (replay_tighten(a));
    (void)decide_refuse(&f->account->rule, "budget_exceeded", ret);
    ret->awaited = f->amount <= most ? f->account : NULL;
    ret->need = f->amount;
    return false;
}

/* The cost is spent at once. The rest of the reservation is held until the request ends. */
static bool decide_budgets(struct replay_attempt *a, const struct view_rules *budgets,
                           struct replay_outcome *ret)
{
    const uint64_t end_us = a->side->now_us + a->call->usage.total_us;
    struct replay_flight held[ARRAY_LEN(budgets->v)];
    const size_t n = budgets->n;

    for (size_t i = 0; i < n; i++) {
        held[i] =
            (struct replay_flight){end_us, .account = replay_account(a->side, &budgets->v[i])};
        if (budgets->v[i].of->spec.mode == SPEC_MODE_HARD && !decide_reserve(a, &held[i], ret)) {
            return false;
        }
    }
    ret->exceeded = arena_alloc(a->arena, (n + 1) * sizeof *ret->exceeded);
    for (size_t i = 0; i < n; i++) {
        const struct view_budget *b = budgets->v[i].of;
        const i128 cost = bound_for_budget(&a->cost, &b->spec);

        replay_spend(a->side, held[i].account, cost);
        if (held[i].amount > cost && end_us > a->side->now_us) {
            held[i].amount -= (int64_t)cost;
            replay_hold(a->side, &held[i]);
        }
        if (b->spec.mode != SPEC_MODE_HARD && held[i].account->spent > b->spec.limit) {
            ret->exceeded[ret->n_exceeded++] = b->name;
        }
    }
    return true;
}

/* --- candidates --- */

/* Returns whether the next candidate may be tried. */
static bool decide_attempt(struct replay_attempt *a, bool is_last, struct replay_outcome *ret)
{
    const enum counted shown = a->side->replay->cfg.team.n > 0 ? COUNTED_CHARGED : COUNTED_COST;
    const struct slice provider = a->candidate->provider->name, model = a->candidate->model;
    struct view_rules budgets, limits;
    struct decide_permits taken;
    bool ok = true;

    replay_price(a);
    *ret = (struct replay_outcome){.provider = provider,
                                   .model = model,
                                   .list_pusd = a->cost.amount[UNIT_USD],
                                   .is_unpriced = decide_lacks_price(a, shown)};
    ret->charged_pusd = bound_counted(&a->cost, COUNTED_CHARGED);
    ret->pusd = ret->is_unpriced ? 0 : bound_counted(&a->cost, shown);
    if (!view_rules_find(a->side->view, a->key, &a->facts, provider, model, KIND_BUDGET,
                         &budgets) ||
        !view_rules_find(a->side->view, a->key, &a->facts, provider, model, KIND_LIMIT, &limits)) {
        *ret = decide_deny(a, "invalid_request");
        return true;
    }
    if (!decide_scope(a, &budgets, ret)) {
        return true;
    }
    taken.n = 0;
    for (const struct view_rule *it = limits.v; it < limits.v + limits.n && ok; it++) {
        ok = (a->is_byok && it->owner != KIND_LIMIT) || decide_limit(a, it, is_last, &taken, ret);
    }
    decide_end_permits(a, &taken, ok && decide_budgets(a, &budgets, ret));
    return ret->cause == CAUSE_LIMIT && ret->kind != KIND_LIMIT;
}

/* Plans the cheaper route of a budget that is nearly exhausted. Returns false if there is none. */
static bool decide_near_end(struct replay_attempt *a, struct route_request q,
                            struct route_plan *ret)
{
    struct view_rules budgets;

    if (!a->side->replay->has_near_end || a->call->is_internal || a->call->usage.output == 0) {
        return false;
    }
    (void)view_rules_find(q.view, q.key, q.facts, SLICE(""), SLICE(""), KIND_BUDGET, &budgets);
    for (const struct view_rule *it = budgets.v; it < budgets.v + budgets.n; it++) {
        const struct spec_budget *b = &it->of->spec;

        q.model = b->near_end.route;
        if (q.model.n > 0 && !b->prepaid &&
            view_rules_is_near_end(b, b->limit - replay_account(a->side, it)->spent)) {
            if (route_plan(&q, a->arena, ret) == 0 &&
                !view_key_allows_name(q.view, q.key, q.model)) {
                route_keep_listed(ret, q.view, q.key, a->arena);
            }
            for (size_t i = 0; i < ret->n; i++) {
                ret->candidates[i].named = SLICE("");
            }
            return ret->n > 0;
        }
    }
    return false;
}

/* The measurements of the time are gone, but the record shows which target they favored. */
static void decide_follow_record(const struct replay_attempt *a, struct route_plan *p)
{
    const struct candidate first = p->candidates[0];
    const unsigned strategy =
        first.route != NULL ? first.route->spec.strategy : SPEC_ROUTE_PRIORITY;
    const bool follows = strategy == SPEC_ROUTE_LATENCY || strategy == SPEC_ROUTE_HEADROOM ||
                         strategy == SPEC_ROUTE_QUALITY;

    if (follows || strategy == SPEC_ROUTE_LEAST_BUSY) {
        REPLAY_NOTE(a->side->replay, live_routing);
    }
    for (struct candidate *c = p->candidates; follows && c < p->candidates + p->n; c++) {
        if (c->group == first.group && slice_eq(c->provider->name, a->call->provider) &&
            slice_eq(c->model, a->call->model)) {
            p->candidates[0] = *c;
            *c = first;
            return;
        }
    }
}

static struct replay_outcome decide_route(struct replay_attempt *a)
{
    struct rng rng;
    const struct route_request q = {.view = a->side->view,
                                    .model = a->facts.asked,
                                    .dialect = DIALECT_OPENAI,
                                    .key = a->key,
                                    .facts = &a->facts,
                                    .chat = &a->chat,
                                    .health = a->side->health,
                                    .wall_ms = (int64_t)(a->call->at_us / 1000),
                                    .now_us = a->call->at_us,
                                    .rng = &rng};
    struct replay_outcome outcome;
    struct route_plan plan;
    size_t i = 0;

    rng_init_seed(&rng, a->call->seed); /* Both configurations get the same draws. */
    if (!decide_near_end(a, q, &plan) && route_plan(&q, a->arena, &plan) != 0) {
        return decide_deny(a, "model_not_found");
    }
    if (plan.n == 0) {
        return decide_deny(a, plan.unmet.n > 0 ? "model_not_allowed" : "invalid_request");
    }
    decide_follow_record(a, &plan);
    do {
        a->candidate = &plan.candidates[i++];
    } while (decide_attempt(a, i == plan.n, &outcome) && i < plan.n);
    return outcome;
}

/* A record does not say who named its user. Under a key for logins, that was the JWT. */
static struct slice decide_own_user(const struct replay_attempt *a)
{
    if (a->key->user.n > 0) {
        return a->key->user;
    }
    return a->key->spec.oidc_group.n > 0 ? a->facts.user : a->key->spec.pin_user;
}

struct replay_outcome replay_decide(struct replay_side *s, const struct replay_call *c,
                                    struct arena *arena)
{
    struct replay_attempt a = {
        .side = s,
        .call = c,
        .arena = arena,
        .facts = c->facts,
        .chat = {.max_output = c->output_limit > 0 ? (int64_t)c->output_limit : -1,
                 .n = 1,
                 .n_messages = 1,
                 .body_bytes = c->usage.bytes,
                 .media = c->usage.bytes >
                          DECIDE_MEDIA_BYTES_MIN + c->usage.input * DECIDE_TEXT_BYTES_PER_TOKEN}};
    const enum key_verdict verdict =
        view_key_of_id(s->view, c->key, (int64_t)(c->at_us / 1000), &a.key);
    struct ip address;

    if (verdict == KEY_UNKNOWN) {
        return decide_deny(&a, "invalid_api_key");
    }
    if (verdict != KEY_OK) {
        return decide_deny(&a, verdict == KEY_EXPIRED ? "key_expired" : "key_revoked");
    }
    if (a.key->spec.allowed_ips.n > 0 && ip_parse(c->client_ip, &address) &&
        !ip_ranges_contain(&a.key->spec.allowed_ips, &address)) {
        return decide_deny(&a, "ip_not_allowed");
    }
    if (!c->is_internal && !view_key_allows_name(s->view, a.key, c->facts.asked)) {
        return decide_deny(&a, "model_not_allowed");
    }
    a.facts.card = view_card_find(s->view, a.key, decide_own_user(&a), &a.facts);
    return decide_route(&a);
}
