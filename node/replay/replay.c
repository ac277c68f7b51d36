/* The life of a replay: two private views, and one or two passes over the records. */
#include <stdlib.h>

#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/mem.h"
#include "node/gov/view/view_builder.h"
#include "node/replay/attempt.h"

#define REPLAY_PRICES_PERCENT   2  /* A larger gap to the recorded cost gets a note. */
#define REPLAY_REFUSALS_PERCENT 5  /* Likewise for the recorded refusals, of all requests. */
#define REPLAY_REJECTED_PERCENT 2  /* Every route has a few, which would hardly add to the cost. */
#define REPLAY_BOUNDED_PERCENT  10 /* The bounds of more requests would make the range useless. */
#define REPLAY_RESOURCE_BYTES   2048 /* About what two views take for a key, budget or limit. */
#define REPLAY_SMALL_BYTES      (1u << 20)   /* Such views are built even if memory is short. */
#define REPLAY_SAMPLE_BYTES     (100u << 20) /* Every change asks for a sample. */

struct replay *replay_new(const struct replay_cfg *cfg)
{
    struct replay *r = mem_zalloc(sizeof *r);

    ASSERT(cfg->since_us < cfg->until_us);
    r->cfg = *cfg;
    arena_pool_init(&r->pool);
    arena_init(&r->arena, NULL);
    arena_init(&r->batch_arena, NULL);
    strmap_init(&r->zones);
    strmap_init(&r->openings);
    buf_init(&r->batch, SIZE_MAX / 2);
    buf_init(&r->unjudged, SIZE_MAX / 2);
    buf_init(&r->guardrails, SIZE_MAX / 2);
    return r;
}

void replay_free(struct replay *r)
{
    replay_tally_clear(&r->tally);
    for (size_t i = 0; i < KIND_N_; i++) {
        strmap_deinit(&r->changed[i]);
        strmap_deinit(&r->tightened[i]);
        strmap_deinit(&r->reached[i]);
    }
    buf_deinit(&r->guardrails);
    buf_deinit(&r->unjudged);
    buf_deinit(&r->batch);
    strmap_deinit(&r->openings);
    strmap_deinit(&r->zones);
    arena_deinit(&r->batch_arena);
    arena_deinit(&r->arena);
    arena_pool_deinit(&r->pool);
    mem_free(r);
}

void replay_set_partial(struct replay *r)
{
    REPLAY_NOTE(r, partial);
}

void replay_set_covered(struct replay *r, uint64_t since_us)
{
    if (r->tally.covered_us == 0 || since_us < r->tally.covered_us) {
        r->tally.covered_us = since_us;
    }
}

static int replay_call_order(const void *left, const void *right)
{
    const struct replay_call *a = *(struct replay_call *const *)left,
                             *b = *(struct replay_call *const *)right;

    if (a->at_us != b->at_us) {
        return a->at_us < b->at_us ? -1 : 1;
    }
    return (a->seed > b->seed) - (a->seed < b->seed);
}

void replay_end_batch(struct replay *r)
{
    struct replay_call **calls = (void *)r->batch.p;
    const size_t n = r->batch.n / sizeof(struct replay_call *);

    if (n > 0) {
        qsort(calls, n, sizeof(struct replay_call *), replay_call_order);
    }
    for (size_t i = 0; i < n; i++) {
        if (calls[i]->is_estimated) {
            replay_estimate(r, calls[i]);
        }
        replay_submit(r, calls[i]);
    }
    replay_wake(&r->sides[0], UINT64_MAX);
    replay_wake(&r->sides[1], UINT64_MAX);
    buf_clear(&r->batch);
    arena_deinit(&r->batch_arena);
    arena_init(&r->batch_arena, NULL);
}

static void replay_open_side(struct replay *r, struct replay_side *s, const struct fsm *f)
{
    static const uint8_t no_key[32];

    *s = (struct replay_side){.replay = r,
                              .fsm = f,
                              .names_users = s != r->sides && replay_names_users(r),
                              .memo = mem_zalloc(sizeof *s->memo),
                              .builder = view_builder_new(NULL, no_key, no_key),
                              .health = health_new()};
    s->view = view_build(s->builder, f);
    list_init(&s->waiting);
    replay_accounts_init(s);
}

static void replay_close_side(struct replay_side *s)
{
    replay_accounts_deinit(s);
    view_unref(s->view);
    view_builder_free(s->builder);
    health_free(s->health);
    mem_free(s->memo);
}

static int replay_pass(struct replay *r, uint64_t since_us, bool finds_openings)
{
    int rv;

    replay_tally_clear(&r->tally);
    replay_open_side(r, &r->sides[0], r->cfg.present);
    replay_open_side(r, &r->sides[1], r->cfg.proposed);
    rv = r->cfg.read(r->cfg.arg, r, since_us, r->cfg.until_us);
    if (rv == 0 && finds_openings) {
        replay_find_openings(r);
    }
    replay_find_shortfalls(r);
    replay_close_side(&r->sides[0]);
    replay_close_side(&r->sides[1]);
    return rv;
}

static void replay_conclude(struct replay_tally *t)
{
    const i128 gap = t->recorded_pusd - t->modelled_pusd;
    const i128 refusals = (i128)t->requests - t->totals[0].by_cause[CAUSE_SERVED] - t->estimated;
    uint64_t *rejected = &t->unknown[REPLAY_UNKNOWN_rejected].requests;

    if (*rejected * 100 < t->requests * REPLAY_REJECTED_PERCENT) {
        t->n_unknown -= *rejected;
        *rejected = 0;
    }
    if (t->n_bounded > 0 && t->n_bounded == t->unknown[REPLAY_UNKNOWN_price].requests &&
        t->n_bounded * 100 <= t->requests * REPLAY_BOUNDED_PERCENT) {
        t->n_unknown -= t->n_bounded;
        t->unknown[REPLAY_UNKNOWN_price].requests = 0;
        t->totals[1].more_pusd += t->bounded_pusd;
        t->notes[REPLAY_NOTE_bounded_cost] = true;
    }
    t->notes[REPLAY_NOTE_other_refusals] =
        i128_max(refusals, -refusals) * 100 > (i128)t->requests * REPLAY_REFUSALS_PERCENT;
    t->notes[REPLAY_NOTE_no_records] = t->requests + t->skipped == 0;
    t->notes[REPLAY_NOTE_estimated_usage] = t->estimated > 0;
    t->notes[REPLAY_NOTE_unpriced] = t->totals[0].unpriced + t->totals[1].unpriced > 0;
    t->notes[REPLAY_NOTE_moved_usage] = t->by_effect[EFFECT_MOVED] > 0;
    t->notes[REPLAY_NOTE_other_prices] =
        i128_max(gap, -gap) * 100 > t->recorded_pusd * REPLAY_PRICES_PERCENT;
}

static uint64_t replay_view_bytes(const struct fsm *f, uint64_t max)
{
    static const enum kind kinds[] = {KIND_KEY, KIND_BUDGET, KIND_LIMIT};
    uint64_t bytes = 0;

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        for (struct resource it = {0}; bytes <= max && fsm_next(f, kinds[i], &it);) {
            bytes += REPLAY_RESOURCE_BYTES;
        }
    }
    return bytes;
}

/* A change that cannot affect a request costs no query. */
static int replay_sample(struct replay *r)
{
    for (size_t i = 0; i < KIND_N_; i++) {
        if (r->changed[i].n_live > 0) {
            return r->cfg.sample(r->cfg.arg, &r->cfg.since_us, r->cfg.until_us);
        }
    }
    return Q_ENOTFOUND;
}

int replay_run(struct replay *r, struct errmsg *err)
{
    const uint64_t max = r->cfg.sample != NULL ? REPLAY_SAMPLE_BYTES : UINT64_MAX,
                   bytes = replay_view_bytes(r->cfg.proposed, max);
    uint64_t since_us;
    int rv;

    if (bytes > max) {
        errmsg_set(err, "This cluster has too many keys, budgets and limits for a quick replay.");
        return Q_EBUSY;
    }
    if (bytes > REPLAY_SMALL_BYTES && !memory_has_room(bytes)) {
        errmsg_set(
            err,
            "This node has too little free memory for a replay. Retry, or raise limits.memory.");
        return Q_EBUSY;
    }
    replay_find_changes(r);
    rv = r->cfg.sample != NULL ? replay_sample(r) : 0;
    if (rv != 0) {
        return rv == Q_ENOTFOUND ? 0 : rv;
    }
    since_us = MIN(replay_lead_in_us(r, r->cfg.present), replay_lead_in_us(r, r->cfg.proposed));
    since_us = r->cfg.sample != NULL ? r->cfg.since_us : since_us;
    replay_find_guardrails(r);
    rv = replay_pass(r, since_us, r->cfg.is_until_now);
    if (rv == 0 && r->openings.n_live > 0) {
        rv = replay_pass(r, since_us, false);
    }
    replay_find_changes(r); /* It is now known which new resources are reached. */
    replay_tally_net(&r->tally);
    replay_conclude(&r->tally);
    r->tally.notes[REPLAY_NOTE_time_zone] = r->lacks_zone;
    return rv;
}
