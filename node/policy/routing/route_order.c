/* The load-balancing strategies. The weighted strategy draws targets at random; the others give
 * each target a score, and the lowest goes first. */
#include <math.h>

#include "base/check.h"
#include "node/gov/lease/reserve.h"
#include "node/gov/permit/permit_hold.h"
#include "node/gov/view/models/view_rates.h"
#include "node/llm/bound/conversation.h"
#include "node/policy/routing/route_i.h"
#include "node/policy/routing/route_quality.h"
#include "node/pricing/guess.h"
#include "node/pricing/likely.h"
#include "node/pricing/tariff.h"

#define ORDER_MEAN_OF       1000     /* Means are priced as sums, to keep their fractions. */
#define ORDER_EXPLORE_EVERY 32       /* One request in this many tries a stale target. */
#define ORDER_STALE_US      2000000  /* The age at which a latency measurement is stale. */
#define ORDER_UNKNOWN_US    100000   /* The latency assumed before a first response. */
#define ORDER_LAST          INFINITY /* Sorts after every other score. */
#define ORDER_BLOCK         16       /* As many counters as fit in registers. */
#define ORDER_FEW           8        /* Longer lists are presorted without branches. */
#define ORDER_WARM_MS       300000   /* The shortest usual lifetime of a prompt cache. */

static const struct spec_target *order_spec(const struct view_route *r, size_t i)
{
    return &r->spec.targets.of[i];
}

/* A client may choose the order, unless the operator fixed it by priority or stickiness. */
static unsigned order_strategy(const struct route_walk *w, const struct view_route *r)
{
    if (w->q->sort == ROUTE_AS_CONFIGURED || r->spec.strategy == SPEC_ROUTE_PRIORITY ||
        r->spec.sticky != SPEC_STICKY_NONE) {
        return r->spec.strategy;
    }
    return w->q->sort == ROUTE_BY_COST ? SPEC_ROUTE_COST : SPEC_ROUTE_LATENCY;
}

/* --- by weight --- */

/* Draws without replacement. Targets with weight 0 go last, in the listed order. */
static void order_draw(const struct view_route *r, struct rng *rng, uint8_t *order)
{
    size_t n = r->spec.targets.n;
    uint64_t total = 0;

    for (size_t i = 0; i < n; i++) {
        total += (uint64_t)order_spec(r, i)->weight;
    }
    for (size_t k = 0; k + 1 < n && total > 0; k++) {
        uint64_t at = rng_below(rng, total);
        size_t i = k;
        uint8_t drawn;
        while (at >= (uint64_t)order_spec(r, order[i])->weight) {
            at -= (uint64_t)order_spec(r, order[i++])->weight;
        }
        drawn = order[i];
        memmove(&order[k + 1], &order[k], i - k);
        order[k] = drawn;
        total -= (uint64_t)order_spec(r, drawn)->weight;
    }
}

/* Weighted rendezvous hashing: the same key always gets the same order, and a change of weights
 * moves as few keys as possible. */
static void order_hash(const struct view_route *r, struct slice sticky_key, double *ret)
{
    const uint64_t key_hash = slice_hash(sticky_key, 0);

    for (size_t i = 0; i < r->spec.targets.n; i++) {
        const struct view_target *t = &r->targets[i];
        uint64_t x = key_hash + t->hash;
        float u = ((float)(uint32_t)(rng_splitmix(&x) >> 41) + 0.5f) / (1 << 23);
        ret[i] = t->spec->weight > 0 ? -logf(u) / (float)t->spec->weight : ORDER_LAST;
    }
}

/* --- by measurements --- */

static inline uint64_t order_output(struct route_walk *w, const struct view_target *t)
{
    const struct route_request *q = w->q;

    if (w->output > 0) {
        return w->output;
    }
    if (q->gov != NULL) {
        w->output = gov_output_usual(q->gov, q->key->id, t->spec->model);
    }
    w->output = w->output > 0 ? w->output : LIKELY_SHORT_TOKENS;
    if (q->chat->max_output > 0 && (uint64_t)q->chat->max_output < w->output) {
        w->output = (uint64_t)q->chat->max_output;
    }
    return w->output;
}

struct health *route_health_of(const struct route_request *q)
{
    return q->health != NULL ? q->health : gov_health(q->gov);
}

/* Scores the expected response time multiplied by the requests in flight. A target that slows down
 * thus loses traffic as soon as requests pile up, before they finish, and load shifts gradually. */
static double order_latency(struct route_walk *w, const struct view_target *t)
{
    struct health_record *r = atomic_load_explicit(&t->health, memory_order_acquire);
    uint64_t first_us;
    double open;

    if (r == NULL) { /* This node has not called it yet, but others may have reported on it. */
        r = health_find_variant(route_health_of(w->q), t->spec->provider, t->spec->model,
                                t->spec->variant, false);
    }
    if (r == NULL) {
        return 0;
    }
    if (!atomic_load(&r->ranked)) {
        atomic_store(&r->ranked, true);
    }
    first_us = atomic_load(&r->first_us);
    open = atomic_load(&r->open);
    return first_us == 0 ? open * ORDER_UNKNOWN_US
                         : (open + 1) * ((double)first_us +
                                         (double)(order_output(w, t) * atomic_load(&r->token_us)));
}

/* Returns the tokens of the prompt that @t has in its cache. */
static uint64_t order_warm_tokens(struct route_walk *w, const struct view_target *t)
{
    const uint64_t bytes = w->q->chat->body_bytes;
    const struct placement *p;

    if (!conversation_is_cacheable(w->q->chat)) {
        return 0;
    }
    p = route_placement(w);
    w->plan->affinity.is_placed = true; /* The cheapest target can change as the prompt grows. */
    if (p->place != route_place_of(t) || w->q->now_us / 1000 > p->used_ms + ORDER_WARM_MS) {
        return 0;
    }
    return (p->bytes < bytes ? p->bytes : bytes) / LIKELY_BYTES_PER_TOKEN;
}

/* Returns the service tier that the target sets, or else the one that was @asked for. */
static enum usage_tier order_tier(const struct spec_members *set, enum usage_tier asked)
{
    for (const struct spec_member *it = set->of; it != NULL && it < set->of + set->n; it++) {
        if (slice_eq(it->name, SLICE("speed")) && body_is(body_of_text(it->json), SLICE("fast"))) {
            return USAGE_TIER_FAST;
        }
        if (slice_eq(it->name, SLICE("service_tier")) && it->json.n > 2) {
            asked = usage_tier_named(slice_of(it->json.p + 1, it->json.n - 2), USAGE_TIER_STANDARD);
        }
    }
    return asked;
}

/* Sets all but the tokens of @ret. */
static void order_set_terms(const struct view_target *t, enum usage_tier asked, int64_t wall_ms,
                            struct likely_usage *ret)
{
    ret->tier = order_tier(&t->spec->set, asked);
    ret->sent_ms = ret->ended_ms = wall_ms;
    ret->searches = t->searches;
}

/* Returns what we pay at @t for the list price @list. */
static double order_bill(const struct view_target *t, i128 list)
{
    const struct tariff tariff = {.terms.discount_ppm =
                                      view_discount_ppm(&t->provider->spec, t->spec->model)};

    return (double)i128_to_i64_sat(tariff_cost(&tariff, list));
}

static double order_cost(struct route_walk *w, const struct view_target *t)
{
    const struct spec_model *m = view_model_now(t->price, w->q->wall_ms);
    const struct chat_facts *chat = w->q->chat;
    struct likely_usage u = {.tokens = {0}};

    if (m == NULL) {
        return ORDER_LAST; /* Its price is unknown. */
    }
    order_set_terms(t, chat->likely_tier, w->q->wall_ms, &u);
    likely_set_prompt(&u, chat->body_bytes / LIKELY_BYTES_PER_TOKEN,
                      m->price.cache_read_pusd >= 0 ? order_warm_tokens(w, t) : 0, 0);
    u.tokens[chat->thinking > 0 ? BUCKET_REASONING : BUCKET_OUTPUT] = order_output(w, t);
    return order_bill(t, likely_price(m, &u));
}

static uint64_t order_sum_of(double mean)
{
    return (uint64_t)llround(fmin(fmax(mean, 0), UINT32_MAX) * ORDER_MEAN_OF);
}

double route_price(const struct view_target *t, const struct quality_usage *usage, int64_t wall_ms)
{
    const struct spec_model *m = view_model_now(t->price, wall_ms);
    const uint64_t input = order_sum_of(usage->input);
    struct likely_usage u = {.tokens[BUCKET_OUTPUT] = order_sum_of(usage->output)};
    double cheapest = ORDER_LAST;

    for (size_t i = 0; t->route != NULL && i < t->route->spec.targets.n; i++) {
        if (t->route->targets[i].spec->weight > 0) {
            cheapest = fmin(cheapest, route_price(&t->route->targets[i], usage, wall_ms));
        }
    }
    if (m == NULL) {
        return cheapest;
    }
    order_set_terms(t, USAGE_TIER_STANDARD, wall_ms, &u);
    likely_set_prompt(&u, input, order_sum_of(usage->cached), 0);
    return order_bill(t, likely_price_of_sum(m, &u, ORDER_MEAN_OF, input / ORDER_MEAN_OF)) /
           ORDER_MEAN_OF;
}

/* Returns a random number in [0, 1). */
static double order_tiebreak(const struct route_walk *w)
{
    return (double)(rng_u64(w->q->rng) >> 11) / 9007199254740992.0;
}

static double order_busy(const struct route_walk *w, const struct view_target *t)
{
    const struct health_record *r = atomic_load_explicit(&t->health, memory_order_relaxed);
    double open = r != NULL ? atomic_load(&r->open) : 0;

    return t->spec->weight > 0 ? (open + order_tiebreak(w)) / (double)t->spec->weight : ORDER_LAST;
}

/* Limits learned from responses change independently of routes, so they are looked up each time. */
static int64_t order_learned_ppm(const struct route_walk *w, const struct view_target *t)
{
    struct permit_path path;
    struct slice name;
    int64_t used = 0;

    (void)view_permits_find(w->q->view, w->q->key, w->q->facts, t->spec->provider, t->spec->model,
                            &path);
    for (size_t i = 0; i < path.n; i++) {
        int64_t one = permit_used_ppm(path.permits[i]);
        used = one > used && permit_owner(path.permits[i], &name) == KIND_MODEL ? one : used;
    }
    return used;
}

/* Scores the utilization of the target's most used rate limit. */
static double order_headroom(const struct route_walk *w, const struct view_target *t)
{
    int64_t used = t->provider->spec.learn_limits ? order_learned_ppm(w, t) : 0;

    for (size_t i = 0; i < t->n_permits; i++) {
        int64_t one = permit_used_ppm(t->permits[i]);
        used = one > used ? one : used;
    }
    return (double)used + order_tiebreak(w);
}

/* Scores each target of @r, and returns the lowest score. A nested route gets its best target's. */
static double order_scores(struct route_walk *w, unsigned strategy, const struct view_route *r,
                           double *ret)
{
    double best = ORDER_LAST, inner[ROUTE_TARGETS_MAX];

    for (size_t i = 0; i < r->spec.targets.n; i++) {
        const struct view_target *t = &r->targets[i];
        if (r->spec.strategy == SPEC_ROUTE_WEIGHTED && t->spec->weight == 0) {
            ret[i] = ORDER_LAST; /* Even if the client chose another strategy. */
        } else if (t->provider == NULL) {
            ret[i] = t->route != NULL ? order_scores(w, strategy, t->route, inner) : ORDER_LAST;
        } else {
            ret[i] = strategy == SPEC_ROUTE_LATENCY      ? order_latency(w, t)
                     : strategy == SPEC_ROUTE_COST       ? order_cost(w, t)
                     : strategy == SPEC_ROUTE_LEAST_BUSY ? order_busy(w, t)
                                                         : order_headroom(w, t);
        }
        best = ret[i] < best ? ret[i] : best;
    }
    return best;
}

/* Sorts approximately, by the leading bits of the scores. A target's rank is the number of smaller
 * keys, which the compiler counts with vector instructions. */
static void order_presort(const double *score, size_t n, uint8_t *order)
{
    int32_t keys[ROUTE_TARGETS_MAX] = {0}, ranks[ROUTE_TARGETS_MAX] = {0};
    uint8_t before[ROUTE_TARGETS_MAX];

    static_assert((ROUTE_TARGETS_MAX & (ROUTE_TARGETS_MAX - 1)) == 0, "the last bits of a key");
    for (size_t i = 0; i < n; i++) {
        float rough = (float)score[order[i]];
        memcpy(&keys[i], &rough, sizeof rough);
        keys[i] = (keys[i] & -ROUTE_TARGETS_MAX) | (int32_t)i;
        before[i] = order[i];
    }
    for (size_t from = 0; from < n; from += ORDER_BLOCK) {
        int32_t smaller[ORDER_BLOCK] = {0};
        for (size_t k = 0; k < n; k++) {
#pragma GCC unroll 4
            for (size_t i = 0; i < ORDER_BLOCK; i++) {
                smaller[i] += keys[k] < keys[from + i];
            }
        }
        memcpy(ranks + from, smaller, sizeof smaller);
    }
    for (size_t i = 0; i < n; i++) {
        order[ranks[i]] = before[i];
    }
}

/* The sort is stable. */
static void order_sort(const double *score, size_t n, uint8_t *order)
{
    if (n > ORDER_FEW) {
        order_presort(score, n, order);
    }
    for (size_t i = 1; i < n; i++) {
        uint8_t one = order[i];
        size_t at = i;
        for (; at > 0 && score[order[at - 1]] > score[one]; at--) {
            order[at] = order[at - 1];
        }
        order[at] = one;
    }
}

/* Moves the target with the stalest measurement to the front, because it may have recovered. */
static void order_explore(const struct view_route *r, uint64_t now_us, double *score)
{
    uint64_t oldest_us = now_us > ORDER_STALE_US ? now_us - ORDER_STALE_US : 0;
    size_t at = r->spec.targets.n;

    for (size_t i = 0; i < r->spec.targets.n; i++) {
        const struct health_record *h =
            atomic_load_explicit(&r->targets[i].health, memory_order_relaxed);
        uint64_t heard_us = h != NULL ? atomic_load(&h->heard_us) : UINT64_MAX;
        if (heard_us < oldest_us && order_spec(r, i)->weight > 0) {
            oldest_us = heard_us;
            at = i;
        }
    }
    if (at < r->spec.targets.n) {
        score[at] = -1;
    }
}

static struct slice order_conversation(struct route_walk *w)
{
    const uint64_t *key = &w->plan->affinity.cached;

    (void)route_placement(w);
    return slice_of((const char *)key, *key != 0 ? sizeof *key : 0);
}

static struct slice order_sticky_key(struct route_walk *w, const struct view_route *r)
{
    switch (r->spec.sticky) {
    case SPEC_STICKY_USER:
        return w->q->facts->user;
    case SPEC_STICKY_SESSION:
        if (w->q->facts->session.n > 0) {
            (void)route_placement(w);
        }
        return w->q->facts->session;
    case SPEC_STICKY_PREFIX:
        return order_conversation(w);
    case SPEC_STICKY_NONE:
        break;
    }
    return SLICE("");
}

/* Orders by distance, starting with this region. Targets with weight 0 stay last in any region. */
static void order_by_region(const struct route_walk *w, const struct view_route *r, uint8_t *order)
{
    bool shares = order_strategy(w, r) != SPEC_ROUTE_PRIORITY;
    double score[ROUTE_TARGETS_MAX];

    for (size_t i = 0; i < r->spec.targets.n; i++) {
        const struct view_target *t = &r->targets[i];
        struct slice region = t->spec->region;
        if (region.n == 0 && t->provider != NULL) {
            region = t->provider->spec.region;
        }
        score[i] = shares && t->spec->weight == 0 ? ORDER_LAST
                   : region.n > 0 && !slice_eq(region, w->q->region)
                       ? (double)distance_to(&route_health_of(w->q)->distances, region)
                       : 0;
    }
    order_sort(score, r->spec.targets.n, order);
}

void route_order(struct route_walk *w, const struct view_route *r, uint8_t order[ROUTE_TARGETS_MAX])
{
    struct slice sticky_key = order_sticky_key(w, r);
    unsigned strategy = order_strategy(w, r);
    size_t n = r->spec.targets.n;
    double score[ROUTE_TARGETS_MAX];
    uint64_t random_key;

    for (size_t i = 0; i < n; i++) {
        order[i] = (uint8_t)i;
    }
    if (sticky_key.n > 0 && w->plan->affinity.sticky == 0) {
        w->plan->affinity.sticky = slice_hash(sticky_key, 0) | 1;
    }
    if (n > ORDER_FEW && sticky_key.n == 0 && strategy == SPEC_ROUTE_WEIGHTED) {
        random_key = rng_u64(w->q->rng); /* Drawing is quadratic, so hash a random key. */
        sticky_key = slice_of((const char *)&random_key, sizeof random_key);
    }
    if (strategy == SPEC_ROUTE_WEIGHTED && sticky_key.n == 0) {
        order_draw(r, w->q->rng, order);
    } else if (strategy != SPEC_ROUTE_PRIORITY) {
        if (sticky_key.n > 0) {
            order_hash(r, sticky_key, score);
        } else {
            (void)order_scores(w, strategy, r, score);
        }
        if (strategy == SPEC_ROUTE_LATENCY && rng_below(w->q->rng, ORDER_EXPLORE_EVERY) == 0) {
            order_explore(r, w->q->now_us, score);
        }
        order_sort(score, n, order);
    }
    if (r->picky && w->q->region.n > 0) {
        order_by_region(w, r, order);
    }
}

const char *route_order_name(struct route_walk *w, const struct view_route *r)
{
    static const char *const names[] = {
        [SPEC_ROUTE_WEIGHTED] = "by weight",
        [SPEC_ROUTE_PRIORITY] = "by priority",
        [SPEC_ROUTE_LATENCY] = "by latency",
        [SPEC_ROUTE_COST] = "by cost",
        [SPEC_ROUTE_LEAST_BUSY] = "by requests in flight",
        [SPEC_ROUTE_HEADROOM] = "by headroom",
    };

    static const char *const sticky[] = {[SPEC_STICKY_NONE] = "",
                                         [SPEC_STICKY_USER] = "by user",
                                         [SPEC_STICKY_SESSION] = "by session",
                                         [SPEC_STICKY_PREFIX] = "by prompt prefix"};

    if (order_sticky_key(w, r).n > 0) {
        return sticky[r->spec.sticky];
    }
    return names[order_strategy(w, r)];
}
