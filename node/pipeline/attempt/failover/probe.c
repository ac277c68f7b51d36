/* Limits probes. The requests of a node share one that is in flight, and its result. */
#include "node/pipeline/attempt/failover/probe.h"

#include <pthread.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/net/wakeup.h"
#include "node/llm/dialect/error_policy.h"
#include "node/pipeline/attempt/money/sizing.h"

#define PROBE_SLOTS      1024
#define PROBE_WINDOW_US  3000000
#define PROBE_PER_WINDOW 2 /* The second is for a target whose behavior has changed. */

struct probe {
    struct probe_request request;
    struct attempt *attempt;
    probe_cb done;
    uint64_t target, wording;
    struct timer timer; /* It runs while it waits for another attempt's probe. */
};

static struct probe_slot {
    uint64_t target;
    uint64_t wording; /* Of the error that has caused the latest probe. */
    uint64_t at_us, until_us;
    unsigned n;
    enum probe_result result;
    const struct probe *flight; /* It has the slot until it lands; or NULL. */
} probe_slots[PROBE_SLOTS];
static pthread_mutex_t probe_lock = PTHREAD_MUTEX_INITIALIZER;

/* The hash has a key, because clients choose models and must not forge another target's result.
 * Errors that need different evidence do not share a probe. */
static uint64_t probe_target(const struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;
    const struct slice parts[] = {
        p->name,
        p->spec.base_url,
        a->candidate.model,
        a->credential.current != NULL ? slice_str(a->credential.current->account) : SLICE(""),
        a->byok ? attempt_secret(a) : SLICE(""),
        slice_str(a->api->operation != NULL ? a->api->operation : ""),
        upstream_is_suspect(&a->upstream) ? SLICE("transient") : SLICE(""),
        a->upstream.evidence == EVIDENCE_TOOLS_RAN ? SLICE("tools") : SLICE("")};
    struct sip_id id = {{a->dialect * 2u + a->stream, a->api->input * 16u + a->api->output}};

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        id = crypto_sip_id(survey_counts(a->worker->gov)->key, id.v, parts[i]);
    }
    return id.v[0];
}

/* Returns what the @result of a probe after an error with @wording means for @p. A filter can stand
 * in front of a dead account, so an error that hints at one needs a probe of its own. */
static enum probe_result probe_share(const struct probe *p, enum probe_result result,
                                     uint64_t wording)
{
    if (result == PROBE_REJECTED && wording != p->wording && probe_needs_same_words(p->attempt)) {
        return PROBE_UNKNOWN;
    }
    return result;
}

/* Whether the attempt's account has served a request since @at_us. */
static bool probe_is_outdated(struct attempt *a, uint64_t at_us)
{
    const struct health_record *r = a->byok ? NULL : attempt_health_record(a);

    if (r == NULL || atomic_load(&r->served_us) <= at_us) {
        return false;
    }
    return a->candidate.provider->n_passes <= 1 || a->credential.current == NULL ||
           atomic_load(&a->credential.current->served_us) > at_us;
}

static struct probe_slot probe_read(const struct probe *p)
{
    struct probe_slot s;

    pthread_mutex_lock(&probe_lock);
    s = probe_slots[p->target % PROBE_SLOTS];
    pthread_mutex_unlock(&probe_lock);
    return s.target == p->target ? s : (struct probe_slot){.result = PROBE_UNKNOWN};
}

/* Returns false if a new probe is needed and allowed. */
static bool probe_recall(const struct probe *p, enum probe_result *ret)
{
    const struct probe_slot s = probe_read(p);

    if (s.result != PROBE_REJECTED || !probe_is_outdated(p->attempt, s.at_us)) {
        *ret = probe_share(p, s.result, s.wording);
    }
    return loop_now_us(p->attempt->worker->loop) < s.until_us &&
           (s.n >= PROBE_PER_WINDOW || (s.wording == p->wording && *ret != PROBE_UNKNOWN));
}

/* Returns false if its target has one in flight. If another target's has the slot, @p has none. */
static bool probe_take_off(const struct probe *p)
{
    struct probe_slot *s = &probe_slots[p->target % PROBE_SLOTS];
    bool is_first;

    pthread_mutex_lock(&probe_lock);
    is_first = s->flight == NULL || s->target != p->target;
    if (s->flight == NULL) {
        *s = s->target == p->target ? *s : (struct probe_slot){.target = p->target};
        s->flight = p;
    }
    pthread_mutex_unlock(&probe_lock);
    return is_first;
}

static enum probe_result probe_land(struct probe *p)
{
    const enum probe_result result = probe_request_end(p->attempt);
    const uint64_t now_us = loop_now_us(p->attempt->worker->loop);
    struct probe_slot *s = &probe_slots[p->target % PROBE_SLOTS];

    pthread_mutex_lock(&probe_lock);
    if (s->flight == p) {
        const bool is_open = now_us < s->until_us;

        *s = (struct probe_slot){.target = p->target,
                                 .wording = p->wording,
                                 .at_us = now_us,
                                 .until_us = is_open ? s->until_us : now_us + PROBE_WINDOW_US,
                                 .n = is_open ? s->n + 1 : 1,
                                 .result = result};
    }
    pthread_mutex_unlock(&probe_lock);
    wakeup_all();
    return result;
}

static void probe_deliver(struct probe *p, enum probe_result result)
{
    p->attempt->upstream.probe = NULL;
    p->done(p->attempt, result);
}

static void probe_on_response(struct whole_fetch *f)
{
    struct probe *p = CONTAINER_OF(f, struct probe, request.fetch);

    probe_deliver(p, probe_land(p));
}

static void probe_on_wake(struct timer *t)
{
    struct probe *p = CONTAINER_OF(t, struct probe, timer);
    const struct probe_slot s = probe_read(p);

    if (s.flight != NULL) {
        wakeup_wait(t, loop_now_ms(p->attempt->worker->loop) + PROBE_WINDOW_US / 1000);
    } else {
        probe_deliver(p, probe_share(p, s.result, s.wording));
    }
}

void probe_ask(struct attempt *a, probe_cb done)
{
    struct probe *p = arena_alloc(&a->arena, sizeof *p);
    enum probe_result result = PROBE_UNKNOWN;

    ASSERT(a->upstream.probe == NULL && a->upstream.probe_bill == NULL);
    *p = (struct probe){.request.fetch.done = probe_on_response,
                        .attempt = a,
                        .done = done,
                        .target = probe_target(a),
                        .wording = error_wording(a->upstream.original.message)};
    if (!probe_is_possible(a) || probe_recall(p, &result)) {
        done(a, result);
        return;
    }
    timer_init(&p->timer, a->worker->loop, probe_on_wake);
    a->upstream.probe = &p->request;
    if (probe_take_off(p)) {
        probe_request_send(a);
    } else {
        wakeup_wait(&p->timer, WAKEUP_NOW);
    }
}

void probe_cancel(struct attempt *a)
{
    struct probe *p = CONTAINER_OF(a->upstream.probe, struct probe, request);

    if (p->request.fetch.fetch != NULL) {
        whole_fetch_cancel(&p->request.fetch, "the attempt has ended");
        (void)probe_land(p);
    }
    timer_stop(&p->timer);
    a->upstream.probe = NULL;
}
