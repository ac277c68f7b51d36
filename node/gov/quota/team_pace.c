#include "node/gov/quota/team_pace.h"

#include <time.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/gov/quota/quota_meter.h"
#include "raft/state/quotas/fsm_quota.h"

/* Preparing a change is measured. Committing and applying it takes about twice as long again. */
#define PACE_TIMES       10
#define PACE_BURST_US    500000 /* The credit of a team that has been idle. */
#define PACE_DEBT_US_MAX 5000000
#define PACE_WAIT_MS_MAX 10000

/* CPU time, so that a busy machine does not count against the team. */
static uint64_t team_pace_cpu_us(void)
{
    struct timespec ts = {0};

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &ts);
    return (uint64_t)ts.tv_sec * 1000000 + (uint64_t)ts.tv_nsec / 1000;
}

static void team_pace_try(struct timer *t)
{
    struct team_pace *p = CONTAINER_OF(t, struct team_pace, timer);
    uint64_t *due_us = quota_meter_due_us(p->meter);
    const uint64_t began_us = clock_mono_us(clock_system()) + PACE_BURST_US;
    uint64_t cost_us;

    if (*due_us > began_us && loop_now_ms(p->loop) >= p->until_ms) {
        p->run(p, true);
    } else if (*due_us > began_us) {
        timer_start(&p->timer, (*due_us - began_us) / 1000 + 1);
    } else {
        cost_us = team_pace_cpu_us();
        p->run(p, false);
        cost_us = (team_pace_cpu_us() - cost_us) * PACE_TIMES;
        *due_us = *due_us > began_us - PACE_BURST_US ? *due_us : began_us - PACE_BURST_US;
        *due_us += cost_us < PACE_DEBT_US_MAX ? cost_us : PACE_DEBT_US_MAX;
    }
}

void team_pace_run(struct team_pace *p, struct loop *l, const struct fsm *f)
{
    if (p->meter == NULL || !fsm_quota_enforced(f)) {
        p->run(p, false);
        return;
    }
    p->loop = l;
    p->until_ms = loop_now_ms(l) + PACE_WAIT_MS_MAX;
    timer_init(&p->timer, l, team_pace_try);
    team_pace_try(&p->timer);
}
