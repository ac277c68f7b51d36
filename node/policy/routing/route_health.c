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
    c->is_out = s.cause != INCIDENT_NONE;
    c->ready_us = s.cool_until_us;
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
            c->is_out = false;
            c->is_claimed = tries = true;
        }
        if (c->way == HEALTH_COOLING && c->standing == CANDIDATE_OPEN) {
            c->standing = CANDIDATE_BLOCKED;
            c->block = BLOCK_PAUSE;
        }
    }
    return troubled;
}

/* Every one has said "too many requests": some request finds out whether that is over. */
static void route_test_pause(struct route_plan *p, uint64_t now_us)
{
    for (struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        if (c->standing == CANDIDATE_BLOCKED &&
            health_claim(c->health, route_scope(p), route_ignores_silence(c), now_us)) {
            c->standing = CANDIDATE_OPEN;
            c->is_claimed = true;
            return;
        }
    }
}

static struct health_record *route_record_or_new(struct health *h, const struct candidate *c)
{
    return c->health != NULL ? c->health
                             : health_find_variant(h, c->provider->name, c->model,
                                                   route_variant_of(c), health_has_room(h));
}

void route_note_diversion(struct health *h, const struct candidate *from,
                          const struct candidate *to, uint64_t now_us)
{
    struct health_record *left, *next;

    if (from->provider->spec.dialect == SPEC_DIALECT_SIM) {
        return;
    }
    left = route_record_or_new(h, from);
    next = route_record_or_new(h, to);
    if (left != NULL && next != NULL && left != next) {
        if (!from->is_tried) {
            atomic_store(&left->avoided_us, now_us);
        }
        health_divert(left, next, now_us);
    }
}

void route_by_health(struct route_plan *p, struct health *h, uint64_t now_us)
{
    bool was_home;

    if (!route_ask_ways(p, h, now_us)) {
        return;
    }
    was_home = p->candidates[0].is_home && p->candidates[0].way != HEALTH_FINE;
    p->preferred = route_sort(p);
    if (was_home && !p->candidates[0].is_home) {
        p->candidates[0].why = "because the conversation's target is failing or paused";
    }
    if (p->candidates[0].way == HEALTH_COOLING) {
        route_test_pause(p, now_us);
    } else if (p->n > 1 && p->candidates[0].way == HEALTH_PROBE) {
        p->retries_max++; /* Who finds out for the others gets an answer too. */
        p->attempts_max += p->attempts_max > 0;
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
}
