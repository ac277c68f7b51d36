#include "node/pipeline/attempt/upstream/upstream_progress.h"

#include "node/pipeline/attempt/upstream/silence_probe.h"

/* A wait that began this long ago says nothing about a target that serves now. */
#define PROGRESS_STALE_US 120000000

static void progress_set_waiting(struct attempt *a, bool is_waiting)
{
    if (a->upstream.progress.is_waiting != is_waiting) {
        a->upstream.progress.is_waiting = is_waiting;
        atomic_fetch_add(&a->candidate.health->silence.waiting, is_waiting ? 1 : (uint32_t)-1);
    }
}

void upstream_progress_on_output(struct attempt *a)
{
    struct upstream_progress *p = &a->upstream.progress;
    struct health_record *r = a->candidate.health;
    const uint64_t now_us = loop_now_us(a->worker->loop);

    if (p->at_us == 0 || r == NULL) {
        return;
    }
    if (!p->has_output) {
        silence_learn(&r->silence, p->at_us, now_us);
    }
    silence_on_output(&r->silence, now_us);
    progress_set_waiting(a, false);
    p->has_output = true;
    p->at_us = now_us;
}

/* The attempt may also be waiting for a guardrail, another thread or its client. */
static bool progress_is_up_to_provider(const struct attempt *a)
{
    return a->upstream.fetch != NULL && a->upstream.sent && !a->relay.offloaded &&
           !a->relay.paused && !a->relay.raw && (a->req == NULL || !borrow_is_pending(a->req));
}

static void progress_on_tick(struct timer *t)
{
    struct attempt *a = CONTAINER_OF(t, struct attempt, upstream.progress.timer);
    struct upstream_progress *p = &a->upstream.progress;

    timer_start(t, SILENCE_TICK_MS);
    if (!progress_is_up_to_provider(a) || attempt_health_record(a) == NULL) {
        progress_set_waiting(a, false);
    } else if (a->stream && chat_answer_output_bytes(a->relay.parser) > p->bytes) {
        p->bytes = chat_answer_output_bytes(a->relay.parser);
        upstream_progress_on_output(a);
    } else {
        progress_set_waiting(a, true);
        if (upstream_progress_is_stale(a)) {
            return;
        }
        silence_on_wait(&a->candidate.health->silence, loop_now_us(a->worker->loop));
        /* One probe is enough for a long job, because new requests send their own. */
        if (a->call != NULL && a->call->plan.n > 1 && !p->has_probed) {
            p->has_probed = silence_probe_if_due(a, &a->candidate);
        }
    }
}

void upstream_progress_begin(struct attempt *a)
{
    const struct route_plan *plan = &a->call->plan;
    struct upstream_progress *p = &a->upstream.progress;

    /* A session may rest, and a token count does not show that the model runs. */
    if (a->api->send != NULL || attempt_is_free(a) || a->api->output == CALL_OUTPUT_TOKEN_COUNT) {
        return;
    }
    if (a->provider != NULL) {
        p->at_us = loop_now_us(a->worker->loop);
        timer_init(&p->timer, a->worker->loop, progress_on_tick);
        timer_start(&p->timer, SILENCE_TICK_MS);
    }
    for (size_t i = 0; plan->n > 1 && i < plan->n; i++) {
        if (plan->candidates[i].health != NULL &&
            plan->candidates[i].standing != CANDIDATE_SKIPPED) {
            (void)silence_probe_if_due(a, &plan->candidates[i]);
        }
    }
}

bool upstream_progress_is_stale(const struct attempt *a)
{
    const struct upstream_progress *p = &a->upstream.progress;
    const struct health_record *r = a->candidate.health;
    const uint64_t now_us = loop_now_us(a->worker->loop);

    return p->is_waiting &&
           (p->at_us < atomic_load(&r->silence.recovered_us) ||
            (now_us > p->at_us + PROGRESS_STALE_US && health_is_serving(r, now_us)));
}

void upstream_progress_end(struct attempt *a)
{
    if (a->upstream.progress.at_us != 0) {
        timer_stop(&a->upstream.progress.timer);
        progress_set_waiting(a, false);
    }
}
