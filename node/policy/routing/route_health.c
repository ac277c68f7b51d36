/* Candidates that answer come first; one that is asked to show whether it does again goes before
 * them: should it fail, the next is there. */
#include "node/gov/health/blame.h"
#include "node/policy/routing/route_i.h"

enum route_rank { RANK_TRIED, RANK_FINE, RANK_ILL, RANK_SILENT, RANK_COOLING };

static const enum route_rank route_ranks[] = {
    [HEALTH_PROBE] = RANK_TRIED,     [HEALTH_FINE] = RANK_FINE,
    [HEALTH_ILL] = RANK_ILL,         [HEALTH_SILENT] = RANK_SILENT,
    [HEALTH_DEGRADED] = RANK_SILENT, [HEALTH_COOLING] = RANK_COOLING};

/* By rank; the order of the strategy stays within one. Returns where the first one is now. */
static size_t route_sort(struct route_plan *p)
{
    size_t first = 0;

    for (size_t i = 1; i < p->n; i++) {
        struct candidate c = p->candidates[i];
        size_t at = i;
        for (; at > 0 && route_ranks[p->candidates[at - 1].way] > route_ranks[c.way]; at--) {
            p->candidates[at] = p->candidates[at - 1];
        }
        p->candidates[at] = c;
        first += at <= first;
    }
    return first;
}

/* Looked up once for a target of a view. */
struct health_record *route_record(struct health *h, const struct candidate *c)
{
    _Atomic(struct health_record *) *at = c->target != NULL ? &c->target->health : NULL;
    struct health_record *r = at != NULL ? atomic_load_explicit(at, memory_order_acquire) : NULL;

    if (r == NULL) {
        r = health_find_variant(h, c->provider->name, c->model, route_variant_of(c), false);
        if (r != NULL && at != NULL) {
            atomic_store_explicit(at, r, memory_order_release);
        }
    }
    return r;
}

/* A conversation does not leave its prompt cache only to probe another target. */
static bool route_may_probe(const struct route_plan *p, const struct candidate *c, uint64_t now_us)
{
    const struct candidate *first = p->candidates;

    return c == first || !p->affinity.is_warm || !first->is_home ||
           (first->health != NULL && !health_is_fine(first->health, now_us));
}

bool route_ignores_silence(const struct candidate *c)
{
    const struct route_chain own = {c->route, c->outer};

    for (const struct route_chain *r = &own; r != NULL; r = r->outer) {
        if (r->route != NULL && r->route->spec.silence == SPEC_SILENCE_IGNORE) {
            return true;
        }
    }
    return false;
}

static struct health_scope route_scope(const struct route_plan *p)
{
    return (struct health_scope){0, p->caller, p->class};
}

bool route_is_out_for_all(const struct route_plan *p, const struct candidate *c, uint64_t now_us)
{
    return health_ask(c->health, route_scope(p), false, now_us).is_shared;
}

/* Sets the way of @c, and returns true if a trial is due. */
static bool route_ask_way(const struct route_plan *p, struct candidate *c, uint64_t now_us)
{
    const struct health_standing s =
        health_ask(c->health, route_scope(p), route_ignores_silence(c), now_us);

    c->way = s.way;
    return s.is_due && s.way != HEALTH_COOLING;
}

/* One of those that are due, at most, is tried by this request. False: all are fine. */
static bool route_ask_ways(struct route_plan *p, struct health *h, uint64_t now_us)
{
    bool tries = false, troubled = false;

    for (struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        c->health = c->provider->spec.dialect != SPEC_DIALECT_SIM ? route_record(h, c) : NULL;
        if (c->health == NULL || !atomic_load(&c->health->diverts)) {
            continue;
        }
        troubled = true;
        if (route_ask_way(p, c, now_us) && !tries && route_may_probe(p, c, now_us) &&
            health_claim(c->health, route_scope(p), route_ignores_silence(c), now_us)) {
            c->way = HEALTH_PROBE;
            tries = true;
        }
    }
    return troubled;
}

/* Every one has said "too many requests": some request finds out whether that is over. Returns
 * where the first candidate is now. */
static size_t route_all_cool(struct route_plan *p, uint64_t now_us)
{
    uint64_t soonest_us = UINT64_MAX;

    for (size_t i = 0; i < p->n; i++) {
        struct candidate c = p->candidates[i];
        uint64_t until_us = atomic_load(&c.health->cool_until_us);
        if (health_claim(c.health, route_scope(p), route_ignores_silence(&c), now_us)) {
            p->candidates[i] = p->candidates[0];
            p->candidates[0] = c;
            p->n = 1;
            return i;
        }
        soonest_us = until_us < soonest_us ? until_us : soonest_us;
    }
    p->n = 0;
    p->cool_us = soonest_us > now_us ? soonest_us - now_us : 1;
    return 0;
}

uint64_t route_short_pause_us(const struct route_plan *p, const struct candidate *c,
                              uint64_t now_us)
{
    uint64_t us;

    if (c->way != HEALTH_COOLING || atomic_load(&c->health->is_ejected)) {
        return UINT64_MAX;
    }
    us = (uint64_t)i128_max(
        1, (i128)health_ask(c->health, route_scope(p), false, now_us).cool_until_us - now_us);
    return us <= p->patience_ms * UINT64_C(1000) ? us : UINT64_MAX;
}

/* Empties the sorted @p if its best candidate is ejected, and a pause is about to end. */
static bool route_outwaits(struct route_plan *p, uint64_t now_us)
{
    const enum route_rank best = route_ranks[p->candidates[0].way];
    uint64_t soonest_us = UINT64_MAX;

    if (best != RANK_ILL && best != RANK_SILENT) {
        return false;
    }
    for (const struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        soonest_us = (uint64_t)i128_min(soonest_us, route_short_pause_us(p, c, now_us));
    }
    if (soonest_us == UINT64_MAX) {
        return false;
    }
    p->n = 0;
    p->cool_us = soonest_us;
    return true;
}

/* The candidate at @first has lost its place. Its incident shows where the request goes instead. */
static void route_note_diversion(const struct route_plan *p, struct health *h, size_t first,
                                 uint64_t now_us)
{
    const struct candidate *from = &p->candidates[first], *to = &p->candidates[0];
    struct health_record *r = to->health;

    if (first == 0 || from->way == HEALTH_FINE || from->health == NULL) {
        return;
    }
    if (r == NULL) {
        r = health_find_variant(h, to->provider->name, to->model, route_variant_of(to),
                                health_has_room(h));
    }
    if (r != NULL) {
        atomic_store(&from->health->avoided_us, now_us);
        health_divert(from->health, r, now_us);
    }
}

size_t route_by_health(struct route_plan *p, struct health *h, uint64_t now_us)
{
    bool was_home;
    size_t first;

    p->n_all = p->n;
    if (!route_ask_ways(p, h, now_us)) {
        return 0;
    }
    was_home = p->candidates[0].is_home && p->candidates[0].way != HEALTH_FINE;
    first = route_sort(p);
    if (route_outwaits(p, now_us)) {
        return 0;
    }
    route_note_diversion(p, h, first, now_us);
    if (was_home && !p->candidates[0].is_home) {
        p->candidates[0].why = "because the conversation's target is failing or paused";
    }
    if (p->n > 0 && p->candidates[0].way == HEALTH_COOLING) {
        return route_all_cool(p, now_us);
    }
    while (p->n > 0 && p->candidates[p->n - 1].way == HEALTH_COOLING) {
        p->n--; /* It would say no. */
    }
    if (p->n > 1 && p->candidates[0].way == HEALTH_PROBE) {
        p->retries_max++; /* Who finds out for the others gets an answer too. */
        p->attempts_max += p->attempts_max > 0;
    }
    return first;
}

struct candidate *route_admit(struct route_plan *p, struct candidate *omitted)
{
    struct candidate c = *omitted;

    c.way = HEALTH_FINE;
    *omitted = p->candidates[p->n];
    p->candidates[p->n] = c;
    return &p->candidates[p->n++];
}

void route_readmit(struct route_plan *p, uint64_t now_us)
{
    for (size_t i = p->n; i < p->n_all; i++) {
        struct candidate c = p->candidates[i];

        if (c.health != NULL) {
            (void)route_ask_way(p, &c, now_us);
        }
        if (c.way == HEALTH_FINE) {
            (void)route_admit(p, &p->candidates[i]);
        }
    }
}

void route_preview_health(struct route_plan *p, struct health *h, uint64_t now_us)
{
    for (size_t i = 0; i < p->n; i++) {
        struct candidate *c = &p->candidates[i];
        c->health = c->provider->spec.dialect != SPEC_DIALECT_SIM ? route_record(h, c) : NULL;
        if (c->health != NULL && route_ask_way(p, c, now_us)) {
            c->way = HEALTH_PROBE;
        }
    }
    (void)route_sort(p);
    p->n_all = p->n;
}
