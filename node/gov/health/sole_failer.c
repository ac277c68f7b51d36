#include "node/gov/health/sole_failer.h"

#include "node/gov/health/vitals_i.h"
#include "raft/policy/health_policy.h"

#define SOLE_FAILER_WAIT_US (5 * VITALS_SECOND_US) /* For a probe, beyond the usual wait. */
#define SOLE_FAILER_PROBE   UINT32_MAX             /* The probe's hash as a caller. */

/* Whether one caller's failures are about to open the breaker. */
static bool sole_failer_exists(const struct health_record *r, uint64_t now_us)
{
    struct health_sums sums;
    uint64_t bad;

    if (atomic_load(&r->vitals.losses.only_failer) == 0 || atomic_load(&r->gate) != HEALTH_CLOSED ||
        now_us < atomic_load(&r->vitals.blind_us)) {
        return false;
    }
    sums = health_sums(r, now_us);
    bad = atomic_load(&r->bad);
    return atomic_load(&r->row) >= HEALTH_TRIP_ROW ||
           (bad > 0 && bad + sums.bad >= vitals_max(HEALTH_TRIP_ROW, sums.good));
}

bool sole_failer_needs_probe(const struct health_record *r, uint64_t now_us)
{
    const struct vitals *v = &r->vitals;

    return sole_failer_exists(r, now_us) && !vitals_is_failing(v) &&
           now_us >= atomic_load(&v->claimed_us) &&
           vitals_age(atomic_load(&v->own[HEALTH_SIGN_PROBED].at_us), now_us) >=
               vitals_probe_wait_us(v);
}

/* The wait is bounded, because a probe may hang, and only a request can start one. */
bool sole_failer_is_pending(const struct health_record *r, uint64_t now_us)
{
    return sole_failer_exists(r, now_us) && atomic_load(&r->trips) <= HEALTH_TRIP_ALONE &&
           vitals_age(atomic_load(&r->vitals.losses.failed.at_us), now_us) <
               SOLE_FAILER_WAIT_US + vitals_usual_us(&r->vitals);
}

void sole_failer_on_probe(struct health_record *r, bool has_passed, uint64_t now_us)
{
    struct losses *l = &r->vitals.losses;

    if (!sole_failer_exists(r, now_us)) {
        return;
    }
    if (!has_passed) {
        (void)losses_on_failure(l, 0, false, now_us);
        return;
    }
    losses_on_useful(l, SOLE_FAILER_PROBE, false, now_us);
    atomic_store(&r->bad, 0);
    atomic_store(&r->row, 0);
    atomic_store(&r->trips, 0);
    atomic_store(&r->ill_until_us, 0);
}
