/* Each candidate makes an offer: its grade, when it is ready, and what it costs. A move takes the
 * best offer among those that the request's open calls leave it. */
#include "node/policy/routing/schedule.h"

#include "base/lang.h"

enum schedule_grade {
    GRADE_CHOSEN,
    GRADE_WELL,
    GRADE_SPILLED,
    GRADE_OUT,
    GRADE_FAILED_LAST,
    GRADE_FAILED_EARLIER,
    GRADE_SILENT,
    GRADE_OUT_FAILED_LAST,
    GRADE_OUT_FAILED_EARLIER
};

struct schedule_offer {
    struct schedule_move move; /* A FAIL if there is no offer. @until_us is when it is ready. */
    enum schedule_grade grade;
};

/* Which offers a move may take. */
struct schedule_choice {
    bool is_now;      /* It does not wait. */
    bool is_beside;   /* A call is open, or waits to be admitted. */
    bool has_call;    /* It has been sent. */
    bool is_race;     /* The allowance for races pays, or nobody does. */
    bool spares_same; /* No other model may answer. */
    bool needs_other;
    bool needs_well;
    const struct candidate *without; /* It counts as not tried. */
};

/* --- limits on attempts --- */

struct schedule_tally {
    unsigned all, in_group;
    bool same_provider;
};

static struct schedule_tally schedule_tally(const struct route_plan *p, const struct candidate *c,
                                            const struct candidate *without)
{
    struct schedule_tally t = {0};

    for (const struct candidate *was = p->candidates; was < p->candidates + p->n; was++) {
        if (was->is_tried && was != without) {
            t.all++;
            t.in_group += was->group == c->group;
            /* Another service tier has capacity of its own. */
            t.same_provider |= was->provider == c->provider &&
                               slice_eq(route_variant_of(was), route_variant_of(c));
        }
    }
    return t;
}

/* Moves are counted for each group, so the first attempt at a fallback is within any limit. */
bool schedule_allows(const struct route_plan *p, const struct candidate *c,
                     const struct candidate *without, unsigned n_retries)
{
    const struct schedule_tally t = schedule_tally(p, c, without);

    return t.in_group <= (c->group == 0 ? p->retries_max : c->retries) &&
           (p->attempts_max == 0 || t.all + n_retries < p->attempts_max);
}

/* The innermost route that has retries decides. Outside any route, they are left to the client's
 * SDK for as long as it will make them. */
unsigned schedule_retries_max(const struct schedule *s, const struct candidate *c)
{
    const struct route_chain own = {c->route, c->outer};

    for (const struct route_chain *r = &own; r != NULL; r = r->outer) {
        if (r->route != NULL && r->route->spec.last_retries >= 0) {
            return (unsigned)r->route->spec.last_retries;
        }
    }
    return c->route != NULL || c->outer != NULL || s->needs_retries ? ROUTE_RETRIES_DEFAULT : 0;
}

/* The limits of the client and of the whole request, which a queue does not lift. */
static bool schedule_has_tries(const struct schedule *s)
{
    const struct route_plan *p = s->plan;
    const unsigned n = s->n_retries + s->n_queued;

    return (s->client_tries == 0 || n + 1 < s->client_tries) &&
           (p->attempts_max == 0 ||
            schedule_tally(p, p->candidates, NULL).all + n < p->attempts_max);
}

/* A move to a well provider that has not been tried adds no load to an outage, if it is the first
 * move or the first attempt at a fallback. Invalid requests must not use up others' moves. */
static bool schedule_is_free(const struct schedule *s, const struct candidate *c)
{
    const struct schedule_tally t = schedule_tally(s->plan, c, NULL);

    return t.all == 0 || s->was_refused || s->is_move_free ||
           (!c->is_out && !t.same_provider && (t.all == 1 || t.in_group == 0));
}

/* --- offers --- */

uint64_t schedule_last_us(const struct schedule *s, const struct candidate *c)
{
    const uint64_t usual_us =
        s->usual_most_us != 0 ? MIN(c->usual_us, s->usual_most_us) : c->usual_us;

    return s->leaves_us - MIN(s->leaves_us, usual_us + s->timeout_us / 10);
}

static enum schedule_grade schedule_grade(const struct schedule *s, const struct candidate *c)
{
    const enum candidate_block why = c->standing == CANDIDATE_BLOCKED ? c->block : BLOCK_NEVER;

    if (c->is_claimed) {
        return GRADE_CHOSEN;
    }
    if (why == BLOCK_SPILL) {
        return GRADE_SPILLED;
    }
    if (c->is_out && c->is_tried) {
        return c == s->last_failed ? GRADE_OUT_FAILED_LAST : GRADE_OUT_FAILED_EARLIER;
    }
    if (c->is_out && c->has_failing_probes) {
        return GRADE_SILENT;
    }
    if (why == BLOCK_PERMIT || why == BLOCK_MONEY || (c->is_tried && why != BLOCK_PAUSE)) {
        return c == s->last_failed ? GRADE_FAILED_LAST : GRADE_FAILED_EARLIER;
    }
    return c->is_out ? GRADE_OUT : GRADE_WELL;
}

/* Whether the request may call @c at all, which may depend on its queue. */
static bool schedule_may_call(const struct schedule *s, const struct candidate *without,
                              const struct candidate *c, bool is_queued)
{
    if (!c->is_tried) {
        return schedule_allows(s->plan, c, without, s->n_retries + s->n_queued);
    }
    return schedule_has_tries(s) &&
           (is_queued || s->n_retries < (c->block == BLOCK_LOST ? SCHEDULE_LOST_MAX
                                                                : schedule_retries_max(s, c)));
}

/* Returns until when the request waits for the blocked @c outside any queue. Who allows no retry
 * does not want to wait for a pause either. */
static uint64_t schedule_patience_us(const struct schedule *s, const struct candidate *c,
                                     uint64_t now_us)
{
    const bool waits =
        c->block == BLOCK_CROWD || c->block == BLOCK_BACKOFF ||
        (c->block == BLOCK_PAUSE && schedule_retries_max(s, c) > 0 && s->client_tries != 1);

    if (c->block == BLOCK_PAUSE && c->queue_us > 0 && s->queued_us != 0) {
        return now_us; /* Its queue is over. */
    }
    return waits ? now_us + SCHEDULE_PATIENCE_US - MIN(s->waited_us, SCHEDULE_PATIENCE_US) : now_us;
}

static bool schedule_suits(const struct schedule *s, const struct schedule_choice *how,
                           const struct candidate *c)
{
    if (!candidate_is_live(c) || (c->is_other ? how->spares_same : how->needs_other)) {
        return false;
    }
    if (how->is_beside && (c->has_failing_probes || c->is_unlisted ||
                           (c->is_out && (how->needs_well || (how->is_race && c->is_tried))))) {
        return false;
    }
    /* Two lines must not hand a request back and forth. */
    return how->has_call || c->standing == CANDIDATE_OPEN ||
           (c->block != BLOCK_PERMIT && c->block != BLOCK_MONEY) ||
           c->refused_after < s->n_failures;
}

static struct schedule_offer schedule_offer(const struct schedule *s,
                                            const struct schedule_choice *how, struct candidate *c,
                                            uint64_t now_us)
{
    const bool is_blocked = c->standing == CANDIDATE_BLOCKED;
    struct schedule_offer o = {.move = {.to = c, .price = EXTRA_NONE, .until_us = now_us}};
    struct schedule_move *m = &o.move;

    if (!schedule_suits(s, how, c)) {
        return o;
    }
    if (is_blocked) {
        const uint64_t queue_end_us = (s->queued_us != 0 ? s->queued_us : now_us) + c->queue_us;

        m->until_us = MAX(now_us, c->ready_us);
        m->is_queued = c->block == BLOCK_PAUSE && c->queue_us > 0 &&
                       MAX(now_us, c->ready_us + SCHEDULE_STEP_US) < queue_end_us;
        m->last_us = MIN(m->is_queued ? queue_end_us : schedule_patience_us(s, c, now_us),
                         schedule_last_us(s, c));
    }
    if (!schedule_may_call(s, how->without, c, m->is_queued) ||
        (m->until_us > now_us && how->is_now)) {
        return o;
    }
    if (m->until_us > now_us && m->until_us > m->last_us) {
        m->obstacle = c->is_tried ? SCHEDULE_NO_TIME : SCHEDULE_NOTHING;
        return o;
    }
    if (!c->is_paid && !how->is_race && !c->is_tried && !schedule_is_free(s, c)) {
        m->price = EXTRA_MOVE;
        m->obstacle = s->affords_move ? SCHEDULE_NOTHING : SCHEDULE_NO_MOVE;
    } else if (!c->is_paid && !how->is_race && c->is_tried && !m->is_queued &&
               c->block != BLOCK_LOST) {
        m->price = EXTRA_RETRY;
        m->obstacle = c->affords_retry ? SCHEDULE_NOTHING : SCHEDULE_NO_RETRY;
    }
    if (m->obstacle == SCHEDULE_NOTHING) {
        m->kind = m->until_us > now_us ? SCHEDULE_WAIT : SCHEDULE_SEND;
        o.grade = schedule_grade(s, c);
    }
    return o;
}

/* Among equals, the order of the plan decides. */
static bool schedule_is_better(const struct schedule_offer *a, const struct schedule_offer *b)
{
    const struct candidate *x = a->move.to, *y = b->move.to;

    if (a->grade != b->grade) {
        return a->grade < b->grade;
    }
    if (a->move.until_us != b->move.until_us) {
        return a->move.until_us < b->move.until_us;
    }
    return x->is_tried != y->is_tried ? y->is_tried : !x->is_out && x->likeness < y->likeness;
}

static struct schedule_offer schedule_choose(const struct schedule *s,
                                             const struct schedule_choice *how, uint64_t now_us)
{
    struct candidate *const begin = s->plan->candidates, *const end = begin + s->plan->n;
    struct schedule_offer best = {.move.price = EXTRA_NONE};
    uint64_t soonest_us = UINT64_MAX, queued_us = 0;

    for (struct candidate *c = begin; c < end; c++) {
        const struct schedule_offer o = schedule_offer(s, how, c, now_us);

        /* Trials come first in the plan, so nothing can beat this. */
        if (o.move.kind == SCHEDULE_SEND && o.grade <= GRADE_WELL && !c->is_tried &&
            c->likeness == 0 && soonest_us > now_us) {
            return o;
        }
        if (o.move.kind != SCHEDULE_FAIL) {
            soonest_us = MIN(soonest_us, o.move.until_us);
            queued_us = o.move.is_queued && o.grade == GRADE_WELL ? MAX(queued_us, o.move.until_us)
                                                                  : queued_us;
        } else if (best.move.obstacle == SCHEDULE_NOTHING) {
            best.move.obstacle = o.move.obstacle;
        }
    }
    for (struct candidate *c = begin; c < end && soonest_us != UINT64_MAX; c++) {
        const struct schedule_offer o = schedule_offer(s, how, c, now_us);

        if (o.move.kind != SCHEDULE_FAIL &&
            o.move.until_us <= MAX(soonest_us + SCHEDULE_SHORT_US, queued_us) &&
            (best.move.kind == SCHEDULE_FAIL || schedule_is_better(&o, &best))) {
            best = o;
        }
    }
    return best;
}

const struct candidate *schedule_fallback(const struct schedule *s, bool is_skipped, bool is_race,
                                          uint64_t now_us)
{
    const struct route_plan *p = s->plan;
    const struct candidate *out = NULL;

    for (const struct candidate *c = p->candidates; c < p->candidates + p->n; c++) {
        if (!c->is_tried && c != s->current &&
            (c->standing == CANDIDATE_OPEN || (c->standing == CANDIDATE_BLOCKED &&
                                               c->block == BLOCK_PAUSE && c->ready_us <= now_us)) &&
            !(is_race && (c->has_failing_probes || c->is_unlisted)) &&
            schedule_allows(p, c, is_skipped && !s->was_tried ? s->current : NULL,
                            s->n_retries + s->n_queued) &&
            (is_skipped || s->affords_move || schedule_is_free(s, c))) {
            if (!c->is_out) {
                return c;
            }
            out = out != NULL ? out : c;
        }
    }
    return out;
}

/* --- moves beside open calls --- */

static struct schedule_move schedule_stay(uint64_t until_us)
{
    return (struct schedule_move){
        .kind = SCHEDULE_WAIT, .price = EXTRA_NONE, .until_us = until_us, .last_us = until_us};
}

static struct race_facts schedule_race_facts(const struct schedule *s,
                                             const struct schedule_call *call, uint64_t now_us)
{
    return (struct race_facts){
        .waited_us = now_us - call->sent_us,
        .timeout_us = MIN(s->timeout_us, s->leaves_us - MIN(s->leaves_us - 1, call->sent_us)),
        .target = call->target,
        .is_silent = call->is_silent,
        .is_shielded = call->is_shielded};
}

/* While the request's first call may be only a hard question, no other model answers. */
static bool schedule_spares_same(const struct schedule *s, const struct schedule_calls *open,
                                 uint64_t now_us)
{
    const bool is_sent = open->latest.phase == SCHEDULE_SENT;
    const struct schedule_call *first = open->n_raced > 0 ? &open->first : &open->latest;
    const struct race_facts f = schedule_race_facts(s, is_sent ? &open->latest : first, now_us);

    return first->phase == SCHEDULE_SENT && !open->races_any && !race_is_wary(&first->target) &&
           !race_is_overdue(&f);
}

static struct schedule_move schedule_race(const struct schedule *s,
                                          const struct schedule_calls *open, uint64_t now_us)
{
    struct schedule_choice how = {.is_now = true,
                                  .is_beside = true,
                                  .has_call = true,
                                  .is_race = true,
                                  .spares_same = schedule_spares_same(s, open, now_us)};
    struct schedule_move m = schedule_choose(s, &how, now_us).move;
    struct race_facts f = schedule_race_facts(s, &open->latest, now_us);
    enum race_move move;

    f.n_earlier = open->n_raced;
    f.first_is_suspect = open->first.target.is_suspect;
    if (m.kind == SCHEDULE_SEND) {
        f.next = m.to->is_out ? RACE_TO_OUT : RACE_TO_WELL;
        /* An overdue call could go to another model for nothing, and so it can to its own. */
        how.needs_other = true;
        f.next_is_other =
            m.to->is_other ||
            (race_is_overdue(&f) && schedule_choose(s, &how, now_us).move.kind == SCHEDULE_SEND);
    } else if (!s->is_closed && schedule_has_tries(s) &&
               s->n_retries < schedule_retries_max(s, s->current)) {
        m = (struct schedule_move){.kind = SCHEDULE_SEND, .to = s->current};
    }
    move = m.kind == SCHEDULE_SEND ? race_decide(&f, open->n_races) : RACE_WAIT;
    if (move == RACE_WAIT) {
        return schedule_stay(now_us + SCHEDULE_LOOK_US);
    }
    f.next_is_other = m.to->is_other;
    m.price = move == RACE_FREE ? EXTRA_NONE : EXTRA_RACE;
    m.loses_us = open->latest.sent_us + race_loses_after_us(&f);
    m.wins_within_us = race_wins_within_us(&f);
    return m;
}

/* A call leaves its line if its target has been ejected: it would take the money that calls which
 * hang have just released, and hang too. A target that has failed earlier may be back before a
 * suspect one answers. And a queue for the last target is left when it is no longer the last. */
static struct schedule_move schedule_leave_line(const struct schedule *s,
                                                const struct schedule_calls *open, uint64_t now_us)
{
    const struct schedule_call *call = &open->latest;
    const struct schedule_choice how = {.is_now = true,
                                        .is_beside = true,
                                        .spares_same = schedule_spares_same(s, open, now_us),
                                        .has_call = open->n_raced > 0,
                                        .needs_well = true,
                                        .without = s->was_tried ? NULL : s->current};
    struct schedule withdrawn = *s;
    struct schedule_offer o;

    withdrawn.n_retries -= s->counted == &s->n_retries;
    o = schedule_choose(&withdrawn, &how, now_us);
    if (o.move.kind == SCHEDULE_SEND && !call->target.is_trial &&
        (call->target.is_out ||
         (call->phase == SCHEDULE_FOR_MONEY ? call->target.is_suspect && o.move.to->is_tried
                                            : call->is_last && o.grade <= GRADE_WELL))) {
        return o.move;
    }
    return schedule_stay(now_us + SCHEDULE_LOOK_US / 2);
}

/* Only raced calls are open. Waiting costs the request nothing, so it has no patience. */
static struct schedule_move schedule_idle(const struct schedule *s,
                                          const struct schedule_calls *open, uint64_t now_us)
{
    const struct schedule_choice how = {.is_now = true,
                                        .is_beside = true,
                                        .has_call = true,
                                        .spares_same = schedule_spares_same(s, open, now_us)};
    const struct schedule_move m = schedule_choose(s, &how, now_us).move;
    uint64_t until_us = now_us + SCHEDULE_LOOK_US;

    for (size_t i = 0; i < s->plan->n; i++) {
        const struct candidate *c = &s->plan->candidates[i];

        if (c->standing == CANDIDATE_BLOCKED && c->ready_us > now_us) {
            until_us = MIN(until_us, c->ready_us);
        }
    }
    return m.kind == SCHEDULE_SEND ? m : schedule_stay(until_us);
}

struct schedule_move schedule_next(const struct schedule *s, const struct schedule_calls *open,
                                   uint64_t now_us)
{
    if (open->latest.phase == SCHEDULE_SENT) {
        return schedule_race(s, open, now_us);
    }
    if (open->latest.phase != SCHEDULE_NO_CALL) {
        return schedule_leave_line(s, open, now_us);
    }
    if (s->again != NULL) {
        return (struct schedule_move){.kind = SCHEDULE_SEND, .to = s->again, .price = EXTRA_NONE};
    }
    if (open->n_raced > 0) {
        return schedule_idle(s, open, now_us);
    }
    return schedule_choose(s, &(struct schedule_choice){.is_now = false}, now_us).move;
}
