#include "tests/unit/gov_health/tally.h"

#include "base/check.h"
#include "base/rng.h"

static void tally_add(struct tally *t, enum measure m, double part, double whole)
{
    t->part[m] += part;
    t->whole[m] += whole;
}

static void tally_run(struct tally *t, const struct day *d, uint64_t seed)
{
    const struct day_result r = region_play(d, seed);

    tally_add(t, d->has_no_fallback ? MEASURE_LOST_ALONE : MEASURE_LOST, r.n_lost, r.n_requests);
    if (d->load == LOAD_QUICK && !d->has_no_fallback) {
        tally_add(t, MEASURE_LOST_QUICK, r.n_lost - r.n_broken, r.n_requests);
    }
    tally_add(t, MEASURE_MOVED, r.n_other, r.n_requests);
    tally_add(t, MEASURE_TWICE, r.n_twice, r.n_requests);
    tally_add(t, MEASURE_ANY_CUT, r.n_cut_off, r.n_requests);
    tally_add(t, MEASURE_CUT_OFF, r.n_cut_off, r.n_long);
    tally_add(t, MEASURE_STILL_CUT, r.n_cut_off - r.n_repaired, r.n_long);
    tally_add(t, MEASURE_INCIDENTS, r.causes != 0, 1);
    tally_add(t, MEASURE_WAIT_S, (double)r.waited_ms / 1e5, r.n_requests);
    for (unsigned i = 0; i < d->n_teams && d->limit_usd != 0; i++) {
        tally_add(t, MEASURE_FROZEN, (double)r.teams[i].frozen, d->limit_usd * 1e6);
        tally_add(t, MEASURE_LOCKED, r.teams[i].is_locked, 1);
    }
}

void tally_play(struct tally *t, struct day day, unsigned n_runs, uint64_t seed)
{
    for (unsigned i = 0; i < n_runs; i++) {
        struct day d = day;
        uint64_t mixed = seed + i;

        d.n_teams = d.n_teams != 0 ? d.n_teams : 1;
        if (d.traits & DAY_ANY_LOAD) {
            d.load = (enum day_load)(i % LOAD_N_);
            d.n_teams = 1 + (unsigned)(rng_splitmix(&mixed) % REGION_TEAMS);
        }
        tally_run(t, &d, seed + i);
    }
}

double tally_of(const struct tally *t, enum measure m)
{
    ASSERT(t->whole[m] > 0); /* A bar on nothing could not be missed. */
    return 100 * t->part[m] / t->whole[m];
}
