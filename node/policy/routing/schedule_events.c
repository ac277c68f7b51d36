/* What changes the standing of candidates: health, the scheduler's moves, and their outcomes. */
#include "base/check.h"
#include "base/lang.h"
#include "node/gov/health/blame.h"
#include "node/policy/routing/route_i.h"
#include "node/policy/routing/schedule.h"

#define SCHEDULE_DOUBLINGS 4
#define SCHEDULE_SPREAD    10 /* Requests come back over this part of a pause. */

struct extra_allowance schedule_allowance(const struct schedule *s, enum extra_kind kind,
                                          struct candidate *c)
{
    if (kind == EXTRA_MOVE) {
        return extra_of(s->extra, kind, s->worker);
    }
    if (c->key == 0) {
        c->key = c->target != NULL ? c->target->hash
                                   : slice_hash(c->model, slice_hash(c->provider->name, 0));
    }
    return extra_of(s->extra, kind, kind == EXTRA_RACE ? c->key ^ s->plan->caller : c->key);
}

static uint64_t schedule_step_us(const struct schedule *s)
{
    return (uint64_t)SCHEDULE_STEP_US << MIN(s->n_delays, SCHEDULE_DOUBLINGS);
}

static void schedule_block(struct candidate *c, enum candidate_block why, uint64_t until_us)
{
    if (c->standing == CANDIDATE_OPEN) {
        c->standing = CANDIDATE_BLOCKED;
        c->block = why;
        c->ready_us = 0;
    }
    c->ready_us = MAX(c->ready_us, until_us);
}

static void schedule_ask_health(const struct schedule *s, struct candidate *c, uint64_t now_us)
{
    const struct health_scope of = {0, s->plan->caller, s->plan->class};
    const bool ignores_silence = route_ignores_silence(c);
    const struct target_health t = health_of_target(c->health, of, ignores_silence, now_us);
    const struct health_standing h = health_ask(c->health, of, ignores_silence, now_us);

    c->usual_us = t.p80_us;
    c->has_failing_probes = t.has_failing_probes;
    if (c->is_claimed || !candidate_is_live(c)) {
        return;
    }
    c->is_out = t.is_out;
    c->way = c->is_tried ? c->way : h.way;
    if (h.way == HEALTH_COOLING) {
        schedule_block(c, BLOCK_PAUSE, h.cool_until_us);
    }
}

void schedule_refresh(struct schedule *s, uint64_t now_us)
{
    s->affords_move = extra_left(schedule_allowance(s, EXTRA_MOVE, NULL)) > 0;
    for (struct candidate *c = s->plan->candidates; c < s->plan->candidates + s->plan->n; c++) {
        if (c->standing == CANDIDATE_BLOCKED && !c->is_tried &&
            (c->block == BLOCK_PAUSE || c->block == BLOCK_CROWD)) {
            c->standing = CANDIDATE_OPEN;
        }
        if (c->is_crowded && c->is_claimed) { /* Another team's request may test it. */
            c->is_claimed = false;
            health_feed(c->health, (struct health_event){.input = HEALTH_TRIAL_UNSENT,
                                                         .of = {0, s->plan->caller, s->plan->class},
                                                         .now_us = now_us});
        }
        if (s->health != NULL && c->provider->spec.dialect != SPEC_DIALECT_SIM &&
            (c->health != NULL || (c->health = route_record(s->health, c)) != NULL) &&
            c->standing != CANDIDATE_CLOSED) {
            schedule_ask_health(s, c, now_us);
        }
        if (c->is_crowded && candidate_is_live(c)) {
            schedule_block(c, BLOCK_CROWD, now_us + SCHEDULE_STEP_US);
        }
        c->affords_retry = c->is_tried && extra_left(schedule_allowance(s, EXTRA_RETRY, c)) > 0;
    }
}

/* --- moves --- */

static void schedule_commit_wait(struct schedule *s, struct schedule_move *m, struct rng *rng,
                                 uint64_t now_us)
{
    const uint64_t spread_us = MAX(schedule_step_us(s), (m->until_us - now_us) / SCHEDULE_SPREAD);

    m->until_us += rng_below(rng, MIN(spread_us, (m->last_us - m->until_us) / 2) + 1);
    s->n_delays += m->to->block != BLOCK_CROWD;
    s->waited_us += m->is_queued ? 0 : m->until_us - now_us;
}

static void schedule_commit_send(struct schedule *s, const struct schedule_move *m)
{
    struct candidate *c = m->to;

    if (s->again == NULL) {
        s->was_tried = c->is_tried;
        s->counted = NULL;
        if (c->is_tried) {
            s->counted = m->is_queued ? &s->n_queued : &s->n_retries;
            ++*s->counted;
            c->why = "as a retry";
            c->way = c->is_out || c->way == HEALTH_PROBE ? HEALTH_ILL : HEALTH_FINE;
        }
    }
    extra_earn(schedule_allowance(s, EXTRA_RETRY, c));
    c->standing = CANDIDATE_RUNNING;
    c->is_tried = true;
    c->is_claimed = false;
    s->current = c;
    s->again = NULL;
    s->was_refused = false;
}

/* A wait is paid when it begins, so that no request waits only to find the allowance empty. */
void schedule_commit(struct schedule *s, struct schedule_move *m, struct rng *rng, uint64_t now_us)
{
    if (m->kind == SCHEDULE_FAIL || m->to == NULL) {
        return;
    }
    if (m->price != EXTRA_NONE) {
        extra_add(schedule_allowance(s, m->price, m->price == EXTRA_RACE ? s->current : m->to), -1);
    }
    m->to->is_paid |= !m->is_queued;
    s->queued_us = m->is_queued && s->queued_us == 0 ? now_us : s->queued_us;
    if (m->kind == SCHEDULE_WAIT) {
        schedule_commit_wait(s, m, rng, now_us);
        return;
    }
    if (s->current == NULL) {
        extra_earn(schedule_allowance(s, EXTRA_MOVE, NULL));
    }
    schedule_commit_send(s, m);
}

/* --- outcomes --- */

static void schedule_set_block(struct schedule *s, enum candidate_block why, uint64_t after_us,
                               uint64_t now_us)
{
    struct candidate *c = s->current;

    c->standing = why == BLOCK_NEVER || s->is_closed ? CANDIDATE_CLOSED : CANDIDATE_BLOCKED;
    c->block = why;
    c->ready_us =
        why == BLOCK_LOST || why == BLOCK_SPILL ? 0 : now_us + MAX(after_us, schedule_step_us(s));
}

void schedule_on_failure(struct schedule *s, enum candidate_block why, uint64_t after_us,
                         uint64_t now_us)
{
    if (s->current->standing == CANDIDATE_RUNNING) {
        s->n_failures++;
        s->last_failed = s->current;
        s->current->is_paid = false;
        schedule_set_block(s, why, after_us, now_us);
    }
}

void schedule_on_withdrawal(struct schedule *s)
{
    struct candidate *c = s->current;

    if (s->counted != NULL) {
        --*s->counted;
        s->counted = NULL;
    }
    c->is_tried = s->was_tried;
    c->standing = c->is_tried ? CANDIDATE_BLOCKED : CANDIDATE_OPEN;
    s->was_refused = true;
}

void schedule_on_refusal(struct schedule *s, enum candidate_block why, uint64_t after_us,
                         uint64_t now_us)
{
    schedule_on_withdrawal(s);
    schedule_set_block(s, why, after_us, now_us);
    s->current->refused_after = (uint8_t)MIN(s->n_failures, UINT8_MAX);
    s->n_delays += why == BLOCK_MONEY;
}

/* The call that has ended may have held what a limit or a budget lacked. */
static void schedule_forget_refusals(struct schedule *s)
{
    for (struct candidate *c = s->plan->candidates; c < s->plan->candidates + s->plan->n; c++) {
        if (c->standing == CANDIDATE_BLOCKED &&
            (c->block == BLOCK_MONEY || c->block == BLOCK_PERMIT)) {
            c->ready_us = c->refused_after = 0;
        }
    }
}

void schedule_on_raced_failure(struct schedule *s, struct candidate *c)
{
    s->n_failures++;
    c->standing = c != s->current ? CANDIDATE_CLOSED : c->standing;
    schedule_forget_refusals(s);
}

void schedule_on_race_end(struct schedule *s, struct candidate *c)
{
    for (struct candidate *it = s->plan->candidates; it < s->plan->candidates + s->plan->n; it++) {
        it->standing = it->standing == CANDIDATE_RUNNING ? CANDIDATE_CLOSED : it->standing;
    }
    schedule_forget_refusals(s);
    c->standing = CANDIDATE_RUNNING;
    c->is_tried = true;
    s->current = c;
    s->again = NULL;
    s->counted = NULL;
    s->was_tried = s->was_refused = false;
}

void schedule_close(struct schedule *s)
{
    s->is_closed = true;
    for (struct candidate *c = s->plan->candidates; c < s->plan->candidates + s->plan->n; c++) {
        c->standing = c->standing == CANDIDATE_RUNNING ? c->standing : CANDIDATE_CLOSED;
    }
}
