/* Compares the two outcomes of each request, and groups the differences. */
#include "node/replay/replay_i.h"

#define TALLY_DIFFERENCES_MAX 4096
#define TALLY_NAMES_MAX       65536 /* Of all groups together. Keys have as many again. */
#define TALLY_CHANCE          9     /* Three standard deviations, squared. */

struct tally_request {
    struct replay *replay;
    const struct replay_call *call;
    const struct replay_outcome *outcomes;
    struct arena *arena;
};

struct tally_id {
    uint64_t effect, kind, name, other, code;
};

static struct slice tally_identify(const struct replay_difference *d, enum replay_effect effect,
                                   struct tally_id *id)
{
    *id = (struct tally_id){effect, d->kind, slice_hash(d->name, 0), slice_hash(d->other, 0),
                            d->cause == CAUSE_ACCESS ? slice_hash(slice_str(d->code), 0) : 0};
    return slice_of((const char *)id, sizeof *id);
}

/* Returns NULL if there are too many. Refusals have room of their own, because they matter most. */
static struct replay_difference *tally_find(struct replay *r, const struct replay_difference *like)
{
    struct tally_id id;
    const struct slice key = tally_identify(like, like->effect, &id);
    struct replay_difference *d = strmap_get(&r->tally.differences, key);

    if (d == NULL && r->tally.differences.n_live <
                         TALLY_DIFFERENCES_MAX / (like->effect == EFFECT_REFUSED ? 1 : 2)) {
        d = arena_dup(&r->arena, like, sizeof *like);
        d->name = arena_slice(&r->arena, like->name);
        d->other = arena_slice(&r->arena, like->other);
        (void)strmap_put(&r->tally.differences, key, d);
    }
    return d;
}

static void tally_name(struct replay *r, struct strmap *counts, struct slice name, size_t max)
{
    uint64_t *n = name.n > 0 ? strmap_get(counts, name) : NULL;

    if (n != NULL) {
        ++*n;
    } else if (name.n > 0 && (r->tally.n_names < max || counts->n_live == 0)) {
        (void)strmap_put(counts, name, arena_dup(&r->arena, &(uint64_t){1}, sizeof *n));
        r->tally.n_names++;
    } else if (name.n > 0) {
        REPLAY_NOTE(r, many_differences);
    }
}

static struct slice tally_team(const struct replay *r, const struct replay_call *c)
{
    const struct view_key *k =
        r->cfg.sample != NULL ? view_key_find(r->sides[0].view, c->key) : NULL;

    return k != NULL ? k->spec.team : SLICE("");
}

static void tally_count(struct replay *r, struct replay_difference *d, const struct replay_call *c)
{
    d->first_us = d->requests++ == 0 || c->at_us < d->first_us ? c->at_us : d->first_us;
    d->counted++;
    tally_name(r, &d->keys, c->key, 2 * TALLY_NAMES_MAX);
    tally_name(r, &d->users, c->user, TALLY_NAMES_MAX);
    tally_name(r, &d->models, c->facts.asked, TALLY_NAMES_MAX);
    tally_name(r, &d->teams, tally_team(r, c), TALLY_NAMES_MAX);
}

static void tally_free_names(struct replay_difference *d)
{
    strmap_deinit(&d->keys);
    strmap_deinit(&d->users);
    strmap_deinit(&d->models);
    strmap_deinit(&d->teams);
}

void replay_tally_unknown(struct replay *r, const struct replay_call *c, unsigned unknown)
{
    r->tally.n_unknown += unknown != 0;
    for (size_t i = 0; unknown >> i != 0; i++) {
        if ((unknown >> i & 1) != 0) {
            tally_count(r, &r->tally.unknown[i], c);
        }
    }
}

static void tally_add(const struct tally_request *q, struct replay_difference like)
{
    struct replay_tally *t = &q->replay->tally;
    struct replay_difference *d = tally_find(q->replay, &like);

    t->by_effect[like.effect]++;
    if (d == NULL) {
        REPLAY_NOTE(q->replay, many_differences);
        return;
    }
    tally_count(q->replay, d, q->call);
    d->unpriced += q->outcomes[0].is_unpriced || q->outcomes[1].is_unpriced;
    d->pusd[0] += q->outcomes[0].pusd;
    d->pusd[1] += q->outcomes[1].pusd;
    d->less_pusd += q->outcomes[1].less_pusd;
    d->more_pusd +=
        q->outcomes[1].cause == CAUSE_LIMIT ? q->outcomes[1].retry_pusd : q->outcomes[1].more_pusd;
}

static void tally_refusal(const struct tally_request *q, enum replay_effect effect,
                          const struct replay_outcome *o)
{
    const struct slice team = tally_team(q->replay, q->call);
    const bool by_team = o->cause == CAUSE_ACCESS && team.n > 0; /* Rather than for each key. */

    tally_add(q, (struct replay_difference){effect, o->cause, o->code,
                                            by_team ? KIND_TEAM : o->kind, by_team ? team : o->name,
                                            .other = o->cause == CAUSE_ACCESS ? q->call->facts.asked
                                                                              : SLICE("")});
}

static struct slice tally_target(const struct tally_request *q, const struct replay_outcome *o)
{
    return slice_str(
        arena_join(q->arena, slice_str(arena_join(q->arena, o->provider, SLICE("/"))), o->model));
}

/* Returns whether the request is served differently. */
static bool tally_served(const struct tally_request *q)
{
    const struct replay_outcome *was = &q->outcomes[0], *is = &q->outcomes[1];
    const struct slice asked = q->call->facts.asked;
    const bool is_shortened = is->is_shortened && (!was->is_shortened || is->pusd < was->pusd);

    if (is_shortened) {
        tally_add(q, (struct replay_difference){EFFECT_SHORTENED, .kind = is->kind,
                                                .name = is->name, .other = SLICE("")});
    }
    if (!slice_eq(was->provider, is->provider) || !slice_eq(was->model, is->model)) {
        const bool is_route = view_route_find(q->replay->sides[1].view, asked) != NULL;

        tally_add(q, (struct replay_difference){EFFECT_MOVED,
                                                .kind = is_route ? KIND_ROUTE : KIND_MODEL,
                                                .name = asked, .other = tally_target(q, is)});
        return true;
    }
    if (is_shortened) {
        return true;
    }
    if (was->pusd != is->pusd || was->is_unpriced != is->is_unpriced ||
        is->less_pusd + is->more_pusd > 0) {
        tally_add(q, (struct replay_difference){EFFECT_REPRICED, .kind = KIND_MODEL,
                                                .name = tally_target(q, is), .other = SLICE("")});
        return true;
    }
    if (was->charged_pusd != is->charged_pusd) {
        REPLAY_NOTE(q->replay, charges);
    }
    return false;
}

static void tally_exceeded(const struct tally_request *q, struct slice budget)
{
    for (size_t i = 0; i < q->outcomes[0].n_exceeded; i++) {
        if (slice_eq(q->outcomes[0].exceeded[i], budget)) {
            return;
        }
    }
    tally_add(q, (struct replay_difference){EFFECT_EXCEEDED, .kind = KIND_BUDGET, .name = budget,
                                            .other = SLICE("")});
}

static void tally_present(struct replay_tally *t, const struct replay_call *c,
                          const struct replay_outcome *o)
{
    struct replay_model *m = strmap_get(&t->models, c->facts.asked);

    if (m != NULL) {
        m->n_served++;
    }
    if (!c->is_estimated && slice_eq(o->provider, c->provider) && slice_eq(o->model, c->model)) {
        t->recorded_pusd += c->list_pusd;
        t->modelled_pusd += o->list_pusd;
    }
}

void replay_tally(struct replay *r, const struct replay_call *c, const struct replay_outcome o[2],
                  struct arena *arena)
{
    const struct tally_request q = {r, c, o, arena};
    struct replay_tally *t = &r->tally;
    unsigned unknown = o[1].unknown;
    bool may_cost_more = false;

    t->first_us = t->requests++ == 0 || c->at_us < t->first_us ? c->at_us : t->first_us;
    t->last_us = c->at_us > t->last_us ? c->at_us : t->last_us;
    t->estimated += c->is_estimated;
    for (size_t i = 0; i < 2; i++) {
        t->totals[i].by_cause[o[i].cause]++;
        t->totals[i].unpriced += o[i].is_unpriced;
        t->totals[i].pusd += o[i].pusd;
    }
    t->totals[1].less_pusd += o[1].less_pusd;
    t->totals[1].more_pusd += o[1].more_pusd;
    t->notes[REPLAY_NOTE_cost_range] |= o[1].more_pusd > 0;
    if (o[0].cause == CAUSE_SERVED) {
        tally_present(t, c, &o[0]);
    }
    if (o[0].cause == CAUSE_SERVED && o[1].cause == CAUSE_SERVED) {
        may_cost_more = tally_served(&q);
        unknown |= replay_unreplayed(r, c, o);
    } else if (o[0].cause == CAUSE_SERVED) {
        tally_refusal(&q, EFFECT_REFUSED, &o[1]);
    } else if (o[1].cause == CAUSE_SERVED) {
        tally_refusal(&q, EFFECT_ADMITTED, &o[0]);
        may_cost_more = true;
    }
    if (may_cost_more && (o[0].is_unpriced || o[1].is_unpriced)) {
        unknown |= REPLAY_UNKNOWN(unpriced);
    }
    if (c->failed != NULL && r->changes_failover && replay_may_take_changed_route(r, c)) {
        unknown |= REPLAY_UNKNOWN(failover);
    }
    if (unknown == REPLAY_UNKNOWN(price) && o[1].bound_pusd > 0) {
        t->n_bounded++;
        t->bounded_pusd += i128_max(0, o[1].bound_pusd - o[1].pusd - o[1].more_pusd);
    }
    replay_tally_unknown(r, c, unknown);
    for (size_t i = 0; i < o[1].n_exceeded; i++) {
        tally_exceeded(&q, o[1].exceeded[i]);
    }
}

/* Returns the refusals that have only shifted: those that the same key's admissions make up for,
 * exactly or within chance. What one key loses to another is a real refusal. */
static uint64_t tally_shifted(const struct replay_difference *refused,
                              const struct replay_difference *admitted)
{
    const struct strmap_entry *e;
    i128 n = 0;

    for (size_t at = 0; (e = strmap_next(&refused->keys, &at)) != NULL;) {
        const uint64_t *won = strmap_get(&admitted->keys, slice_of(e->key, e->key_n));
        const i128 lost = *(uint64_t *)e->value;

        if (won != NULL) {
            n += (lost - *won) * (lost - *won) <= TALLY_CHANCE * (lost + *won)
                     ? lost
                     : i128_min(lost, *won);
        }
    }
    return (uint64_t)MIN(n, admitted->requests);
}

static void tally_deduct(struct replay_tally *t, struct replay_difference *d, uint64_t n)
{
    struct tally_id id;

    d->pusd[0] -= d->pusd[0] * n / d->requests;
    d->pusd[1] -= d->pusd[1] * n / d->requests;
    d->less_pusd -= d->less_pusd * n / d->requests;
    d->more_pusd -= d->more_pusd * n / d->requests;
    d->requests -= n;
    d->unpriced = d->unpriced < d->requests ? d->unpriced : d->requests;
    t->by_effect[d->effect] -= n;
    if (d->requests == 0) {
        tally_free_names(d);
        (void)strmap_remove(&t->differences, tally_identify(d, d->effect, &id));
    }
}

/* Any change to a saturated limit shifts which requests it refuses, even a raise. */
void replay_tally_net(struct replay_tally *t)
{
    const struct strmap_entry *e;
    struct tally_id id;

    for (size_t at = 0; (e = strmap_next(&t->differences, &at)) != NULL;) {
        struct replay_difference *d = e->value;
        struct replay_difference *admitted =
            strmap_get(&t->differences, tally_identify(d, EFFECT_ADMITTED, &id));

        if (d->effect == EFFECT_REFUSED && d->cause != CAUSE_ACCESS && admitted != NULL) {
            const uint64_t n = tally_shifted(d, admitted);

            tally_deduct(t, d, n);
            tally_deduct(t, admitted, n);
            t->notes[REPLAY_NOTE_net_refusals] |= n > 0;
        }
        /* A client that retries is only delayed by a rate limit, so the saving may not happen. */
        if (d->effect == EFFECT_REFUSED && d->cause == CAUSE_LIMIT) {
            t->totals[1].more_pusd += d->more_pusd;
        }
    }
}

void replay_tally_clear(struct replay_tally *t)
{
    const struct strmap_entry *e;

    for (size_t at = 0; (e = strmap_next(&t->differences, &at)) != NULL;) {
        tally_free_names(e->value);
    }
    for (size_t i = 0; i < REPLAY_UNKNOWN_N_; i++) {
        tally_free_names(&t->unknown[i]);
    }
    strmap_deinit(&t->differences);
    strmap_deinit(&t->shortfalls);
    strmap_deinit(&t->models);
    *t = (struct replay_tally){0};
}
