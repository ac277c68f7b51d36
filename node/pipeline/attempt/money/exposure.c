#include "node/pipeline/attempt/money/exposure.h"

#define EXPOSURE_TICK_MS 500
#define EXPOSURE_CUT_MS  3600000 /* After so long, the next request is no retry. */
#define EXPOSURE_NEWS_MS 10000   /* Other nodes hear of an account's losses at most this often. */

static struct stakes *exposure_stakes(const struct attempt *a)
{
    return survey_stakes(a->worker->gov);
}

static uint64_t exposure_history_id(const struct attempt *a)
{
    const struct view_key *key = a->req->caller.key;

    return slice_hash(a->candidate.model,
                      slice_hash(key->spec.team.n > 0 ? key->spec.team : key->id, 0));
}

int64_t exposure_floor(const struct attempt *a)
{
    const struct risk_history h = stakes_history(exposure_stakes(a), exposure_history_id(a));

    return risk_floor(&h, a->admission.in.chat->thinking);
}

struct risk_target exposure_target(const struct target_health *h)
{
    return (struct risk_target){.p80_ms = (int64_t)((h->p80_us + 999) / 1000),
                                .p99_ms = (int64_t)((h->p99_us + 999) / 1000),
                                .is_suspect = h->is_suspect,
                                .has_failing_probes = h->has_failing_probes,
                                .has_lost_calls = h->has_lost_calls};
}

/* --- the stakes --- */

/* Other nodes' requests learn of this node's probes only through its stakes. */
static void exposure_on_tick(struct timer *t)
{
    struct exposure *e = CONTAINER_OF(t, struct exposure, tick);
    const struct attempt *a = e->attempt;
    const int64_t age_ms = (int64_t)(loop_now_us(a->worker->loop) - e->sent_us) / 1000;
    const struct target_health h = target_health_of(a);
    const struct risk_target target = exposure_target(&h);

    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        stakes_update(exposure_stakes(a), &p->stake, h.answered_us,
                      age_ms >= risk_overdue_ms(&target));
    }
    timer_start(t, EXPOSURE_TICK_MS);
}

void exposure_init(struct exposure *e, struct attempt *a, size_t n_parts)
{
    e->attempt = a;
    e->target = slice_hash(a->candidate.model, slice_hash(a->candidate.provider->name, 0));
    e->history = exposure_history_id(a);
    e->parts = arena_zalloc(&a->arena, n_parts * sizeof *e->parts);
    timer_init(&e->tick, a->worker->loop, exposure_on_tick);
}

static void exposure_leave(struct exposure *e, enum stake_end end)
{
    if (e->sent_us == 0) {
        return;
    }
    e->sent_us = 0;
    timer_stop(&e->tick);
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        stakes_leave(exposure_stakes(e->attempt), &p->stake, end,
                     loop_now_us(e->attempt->worker->loop));
    }
}

/* A stream that flows is itself an answer, so only one since its last progress counts. */
static uint64_t exposure_later_answer_us(const struct attempt *a)
{
    const uint64_t answered_us = target_health_of(a).answered_us;

    return answered_us > a->upstream.health.watch.progress_us ? answered_us : 0;
}

void exposure_set_stalled(struct exposure *e, bool is_stalled)
{
    if (!e->is_flowing || e->is_stalled == is_stalled) {
        return;
    }
    e->is_stalled = is_stalled;
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        struct stakes *t = exposure_stakes(e->attempt);
        struct stake *s = &p->stake;

        if (is_stalled) { /* It is unanswered again, or overdue after a later answer. */
            stakes_enter(t, s, (struct stake_key){p->acct, e->target}, s->weight, s->sent_us);
            stakes_update(t, s, exposure_later_answer_us(e->attempt), true);
        } else {
            stakes_leave(t, s, STAKE_WITHDRAWN, loop_now_us(e->attempt->worker->loop));
        }
    }
}

void exposure_withdraw(struct exposure *e)
{
    if (e->is_stalled) {
        exposure_set_stalled(e, false);
    }
    e->is_flowing = false;
    exposure_leave(e, STAKE_WITHDRAWN);
}

void exposure_set_left(struct exposure *e, const struct view_budget *b, i128 left)
{
    for (size_t i = 0; i < e->n_parts; i++) {
        e->parts[i].left = e->parts[i].budget == b ? left : e->parts[i].left;
    }
}

void exposure_enter(struct exposure *e)
{
    const struct attempt *a = e->attempt;

    if (e->n_parts == 0) {
        return;
    }
    exposure_withdraw(e);
    e->sent_us = loop_now_us(a->worker->loop);
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        stakes_enter(exposure_stakes(a), &p->stake, (struct stake_key){p->acct, e->target},
                     risk_weight(admission_need(&a->admission, &p->budget->spec), p->left),
                     e->sent_us);
    }
}

/* --- a limit that was too low --- */

bool exposure_was_cut(const struct attempt *a, struct stake_events events)
{
    return events.cut > 0 && events.cut % 2 == 0 &&
           loop_cluster_ms(a->worker->loop) - events.cut / 2 < EXPOSURE_CUT_MS;
}

void exposure_use_cut(const struct attempt *a, uint64_t acct, struct stake_events events)
{
    survey_tell_events(a->worker->gov, acct, (struct stake_events){.cut = events.cut | 1});
}

/* This comes before the client has the response, so that its retry finds the mark. */
static void exposure_check_cut(struct exposure *e, uint64_t output_tokens)
{
    const struct attempt *a = e->attempt;

    if (e->lowered_acct != 0 && clamp_has_cut(&a->admission, output_tokens)) {
        const struct stake_events was =
            stakes_events(exposure_stakes(a), e->lowered_acct, (struct stake_events){0});
        const i128 cut = i128_max(2 * (i128)loop_cluster_ms(a->worker->loop), (was.cut | 1) + 1);

        survey_tell_events(a->worker->gov, e->lowered_acct,
                           (struct stake_events){.cut = (int64_t)cut});
        e->lowered_acct = 0;
    }
}

/* --- the response --- */

static void exposure_on_output(void *state, const struct chunkq *q)
{
    struct exposure *e = *(struct exposure **)state;

    if (e->sent_us != 0 && q->n_bytes > 0 && e->attempt->upstream.status / 100 == 2) {
        /* A first token answers no other call. The target's health tells when the stream has. */
        exposure_leave(e, e->attempt->stream && e->attempt->candidate.health != NULL
                              ? STAKE_WITHDRAWN
                              : STAKE_ANSWERED);
        e->is_flowing = true;
    }
    if (e->lowered_acct != 0) {
        exposure_check_cut(e, chat_answer_usage(e->attempt->relay.parser)->output_tokens);
    }
}

void exposure_on_reserved(struct exposure *e)
{
    static const struct response_filter filter = {.on_output = exposure_on_output};
    struct attempt *a = e->attempt;
    struct exposure **state = response_filter_add(a, &filter, sizeof(struct exposure *));

    *state = e;
    e->lowered_acct =
        a->admission.lowered_for != NULL && e->leaves_more ? a->admission.lowered_for->acct : 0;
    exposure_enter(e);
    timer_start(&e->tick, EXPOSURE_TICK_MS);
}

static void exposure_note_loss(const struct exposure *e)
{
    const struct attempt *a = e->attempt;
    const int64_t now_ms = loop_cluster_ms(a->worker->loop);

    for (const struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        if (now_ms - stakes_events(exposure_stakes(a), p->acct, (struct stake_events){0}).lost_ms >
            EXPOSURE_NEWS_MS) {
            survey_tell_events(a->worker->gov, p->acct, (struct stake_events){.lost_ms = now_ms});
        }
    }
}

/* The first token has ended the stream's stake, so it has to return in order to count as lost. */
static void exposure_lose_stream(struct exposure *e)
{
    exposure_set_stalled(e, true);
    e->is_flowing = e->is_stalled = false;
    for (struct exposure_part *p = e->parts; p < e->parts + e->n_parts; p++) {
        stakes_leave(exposure_stakes(e->attempt), &p->stake, STAKE_LOST,
                     loop_now_us(e->attempt->worker->loop));
    }
}

void exposure_on_settle(struct exposure *e, const struct gov_actual *actual)
{
    const struct attempt *a = e->attempt;
    bool is_lost = false;

    for (size_t i = 0; i < ARRAY_LEN(actual->doubt.of); i++) {
        is_lost = is_lost || actual->doubt.of[i] > 0;
    }
    if (e->n_parts == 0) {
        return;
    }
    if (is_lost) {
        if (e->is_flowing && a->upstream.verdict.fault == VERDICT_FAULT_PROVIDER) {
            exposure_lose_stream(e);
        }
        exposure_leave(e, STAKE_LOST);
        exposure_note_loss(e);
    } else if (!actual->is_estimate && actual->output_tokens > 0 && !actual->error) {
        exposure_leave(e, STAKE_ANSWERED);
        exposure_check_cut(e, actual->output_tokens);
        survey_note_output(a->worker->gov, e->history,
                           actual->output_tokens /
                               (uint64_t)i128_max(1, a->admission.facts.choices));
    }
}
