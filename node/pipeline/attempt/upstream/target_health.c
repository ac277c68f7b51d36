#include "node/pipeline/attempt/upstream/target_health.h"

#include "node/pipeline/attempt/upstream/upstream_health.h"

struct target_health target_health_of(const struct attempt *a)
{
    const struct health_watch *w = &a->upstream.health.watch;
    struct health_scope of = a->call != NULL ? call_health_scope(a->call) : w->of;
    struct target_health t;

    if (a->candidate.health == NULL) {
        t = health_of_target(NULL, of, false, 0);
    } else {
        of.credential = attempt_health_account(a->candidate.provider, a->credential.current);
        t = health_of_target(a->candidate.health, of,
                             a->call != NULL ? route_ignores_silence(&a->candidate)
                                             : w->ignores_silence,
                             loop_now_us(a->worker->loop));
        t.is_trial = a->candidate.way == HEALTH_PROBE || a->credential.is_trial;
    }
    return t;
}

bool target_health_is_suspect(const struct attempt *a)
{
    return a->candidate.health != NULL && atomic_load(&a->candidate.health->is_uneasy) &&
           target_health_of(a).is_suspect;
}
