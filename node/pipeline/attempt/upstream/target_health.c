#include "node/pipeline/attempt/upstream/target_health.h"

#include "node/pipeline/attempt/upstream/upstream_health.h"

static struct target_health target_read(const struct candidate *c, struct health_scope of,
                                        bool ignores_silence, uint64_t now_us)
{
    struct health_record *r = c->health;
    const struct health_standing s = health_ask(r, of, ignores_silence, now_us);
    const struct usual_times t = health_usual_first(r, of.class);

    return (struct target_health){.p80_us = t.p80_us,
                                  .p99_us = t.p99_us,
                                  .n_samples = t.n,
                                  .answered_us = atomic_load(&r->answered_us),
                                  .is_suspect = s.is_suspect,
                                  .is_out = s.cause != INCIDENT_NONE,
                                  .is_trial = c->way == HEALTH_PROBE,
                                  .has_failing_probes = s.has_lost_probes};
}

struct target_health target_health_of(const struct attempt *a)
{
    const struct health_watch *w = &a->upstream.health.watch;
    struct health_scope of = a->call != NULL ? call_health_scope(a->call) : w->of;
    struct target_health t = {0};

    if (a->candidate.health != NULL) {
        of.credential = attempt_health_account(a->candidate.provider, a->credential.current);
        t = target_read(&a->candidate, of,
                        a->call != NULL ? route_ignores_silence(&a->candidate) : w->ignores_silence,
                        loop_now_us(a->worker->loop));
        t.is_trial = t.is_trial || a->credential.is_trial;
    }
    return t;
}

struct target_health target_health_of_candidate(const struct call *call, const struct candidate *c)
{
    return c->health != NULL ? target_read(c, call_health_scope(call), route_ignores_silence(c),
                                           loop_now_us(call->req->worker->loop))
                             : (struct target_health){0};
}

bool target_health_is_suspect(const struct attempt *a)
{
    return a->candidate.health != NULL && atomic_load(&a->candidate.health->is_uneasy) &&
           target_health_of(a).is_suspect;
}

void target_health_on_race_lost(struct attempt *a)
{
    struct health_watch *w = attempt_health_watch(a);

    if (w != NULL) {
        health_watch_on_strike(w, (struct health_strike){INCIDENT_HANGING, true, false},
                               loop_now_us(a->worker->loop));
        attempt_health_tell(a->worker, w->record);
    }
}
