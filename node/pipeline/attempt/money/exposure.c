#include "node/pipeline/attempt/money/exposure.h"

#define EXPOSURE_TICK_MS 500

static struct stakes *exposure_stakes(const struct exposure *e)
{
    return survey_stakes(e->attempt->worker->gov);
}

static uint64_t exposure_now_us(const struct exposure *e)
{
    return loop_now_us(e->attempt->worker->loop);
}

static void exposure_update(struct exposure *e, uint64_t answered_us, bool is_overdue)
{
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        if (p->stake.group != NULL) {
            stakes_update(exposure_stakes(e), &p->stake, answered_us, is_overdue);
        }
    }
}

/* Other nodes' requests learn of this node's probes only through its stakes. */
static void exposure_on_tick(struct timer *t)
{
    struct exposure *e = CONTAINER_OF(t, struct exposure, tick);
    const struct target_health h = target_health_of(e->attempt);

    exposure_update(e, h.answered_us,
                    risk_is_overdue(exposure_now_us(e) - e->sent_us,
                                    h.is_suspect ? h.early_us : h.late_us, e->is_agent));
    timer_start(t, EXPOSURE_TICK_MS);
}

/* --- before the call --- */

void exposure_add(struct exposure *e, struct attempt *a, const struct view_budget *b, i128 room)
{
    const struct exposure_part part = {b, b->acct, room, .counted = budget_counted(&b->spec)};

    if (e->n_parts == 0) {
        e->attempt = a;
        e->target = slice_hash(a->candidate.model, slice_hash(a->candidate.provider->name, 0));
        e->parts = arena_alloc(&a->arena, 2 * a->req->budgets.n * sizeof part);
        e->is_agent = a->req->caller.agent != NULL;
        timer_init(&e->tick, a->worker->loop, exposure_on_tick);
    }
    e->parts[e->n_parts++] = part;
    if (b->spec.borrow.max > 0) {
        e->parts[e->n_parts++] = (struct exposure_part){b, survey_pool(b), room, .own = INT64_MAX,
                                                        .counted = part.counted};
    }
}

void exposure_set_own(struct exposure *e, const struct view_budget *b, i128 own)
{
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        if (p->budget == b && p->acct != b->acct) {
            p->own = i128_max(0, own);
        }
    }
}

/* Each part returns with the weight and the time that it had. */
static void exposure_return(struct exposure *e)
{
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        if (p->stake.group == NULL && p->stake.weight > 0) {
            stakes_enter(exposure_stakes(e), &p->stake, (struct stake_key){p->acct, e->target},
                         p->stake.weight, e->sent_us);
        }
    }
}

static void exposure_leave(struct exposure *e, enum stake_end end)
{
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        stakes_leave(exposure_stakes(e), &p->stake, end, exposure_now_us(e));
    }
}

void exposure_withdraw(struct exposure *e)
{
    if (e->sent_us == 0) {
        return;
    }
    e->sent_us = 0;
    e->is_flowing = false;
    timer_stop(&e->tick);
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        stakes_leave(exposure_stakes(e), &p->stake, STAKE_WITHDRAWN, exposure_now_us(e));
        stakes_leave(exposure_stakes(e), &p->of_pool, STAKE_WITHDRAWN, exposure_now_us(e));
    }
}

void exposure_enter(struct exposure *e)
{
    if (e->n_parts == 0) {
        return;
    }
    exposure_withdraw(e);
    e->sent_us = exposure_now_us(e);
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        p->stake.weight =
            i128_to_i64_sat(admission_need(&e->attempt->admission, &p->budget->spec) - p->own);
    }
    exposure_return(e);
}

/* --- the response --- */

/* The target's health tells when a stream has become an answer. */
static void exposure_on_output(void *state, const struct chunkq *q)
{
    struct exposure *e = *(struct exposure **)state;
    const struct attempt *a = e->attempt;

    if (!e->is_flowing && e->sent_us != 0 && q->n_bytes > 0 && a->upstream.status / 100 == 2) {
        e->is_flowing = true;
        timer_stop(&e->tick);
        if (!a->stream || a->candidate.health == NULL) {
            exposure_leave(e, STAKE_ANSWERED);
        }
    }
}

static void exposure_count_at_pool(struct exposure *e, struct exposure_part *p, i128 amount)
{
    stakes_enter(exposure_stakes(e), &p->of_pool, (struct stake_key){p->acct, STAKE_OF_POOL},
                 (int64_t)amount, exposure_now_us(e));
}

void exposure_on_reserved(struct exposure *e)
{
    static const struct response_filter filter = {.on_output = exposure_on_output};
    struct exposure **state = response_filter_add(e->attempt, &filter, sizeof(struct exposure *));

    *state = e;
    exposure_enter(e);
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        if (p->acct != p->budget->acct && p->stake.weight > 0) {
            exposure_count_at_pool(e, p, p->stake.weight);
        }
    }
    timer_start(&e->tick, EXPOSURE_TICK_MS);
}

void exposure_set_stalled(struct exposure *e, bool is_stalled)
{
    const struct health_watch *w;
    uint64_t answered_us;

    if (!e->is_flowing) {
        return;
    }
    w = &e->attempt->upstream.health.watch;
    if (is_stalled) { /* It was an answer itself, so only one since its last progress counts. */
        answered_us = target_health_of(e->attempt).answered_us;
        exposure_return(e);
        exposure_update(e, answered_us > w->progress_us ? answered_us : 0, true);
    } else if (w->is_answered) {
        exposure_leave(e, STAKE_WITHDRAWN);
    }
}

static void exposure_on_lost(struct exposure *e, const struct doubt *doubt)
{
    const bool is_targets =
        !e->is_flowing || e->attempt->upstream.verdict.fault == VERDICT_FAULT_PROVIDER;

    exposure_set_stalled(e, is_targets);
    exposure_leave(e, is_targets ? STAKE_LOST : STAKE_WITHDRAWN);
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        if (p->of_pool.group != NULL && doubt->of[p->counted] > 0) {
            stakes_leave(exposure_stakes(e), &p->of_pool, STAKE_WITHDRAWN, exposure_now_us(e));
            exposure_count_at_pool(e, p, i128_min(p->stake.weight, doubt->of[p->counted]));
            stakes_leave(exposure_stakes(e), &p->of_pool, STAKE_LOST, exposure_now_us(e));
        }
        if (p->stake.weight > 0) {
            survey_tell_loss(e->attempt->worker->gov, p->acct);
        }
    }
}

void exposure_on_settle(struct exposure *e, const struct gov_actual *actual)
{
    bool is_lost = false;

    for (size_t i = 0; i < countof(actual->doubt.of); i++) {
        is_lost = is_lost || actual->doubt.of[i] > 0;
    }
    if (is_lost && e->n_parts > 0) {
        exposure_on_lost(e, &actual->doubt);
    } else if (!actual->is_estimate && actual->output_tokens > 0 && !actual->error) {
        exposure_leave(e, STAKE_ANSWERED);
    }
}
